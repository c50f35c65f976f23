//! Sustained load from light nodes, in runs with [small budgets](Scaled::Budgets).

use std::time::Duration;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Nonce, Operation, Transaction};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::event::Command;
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::limits;

use crate::config::Scaled;
use crate::world::World;

/// The transfers in one light node's burst: nearly as many as it may have pending.
const BURST: u64 = 60;
/// The interval between bursts, for each light node. The total is 200 transfers per second.
const INTERVAL: Duration = Duration::from_millis(300);

/// The schedule of the bursts.
#[derive(Debug, Default)]
pub(super) struct Load {
    next_at: Option<Time>,
}

impl Load {
    /// If a burst is due, has every light node send one to all its peers.
    pub(super) fn play(&mut self, world: &mut World) {
        if Some(world.now) < self.next_at || !is_active(world) {
            return;
        }
        let nodes = world.run_config.full_node_count()..world.run_config.member_count();
        // Their players know no nonces before the first final block.
        if nodes.clone().all(|node| world.state_seen_by(node).is_none()) {
            return;
        }
        self.next_at = Some(world.now + INTERVAL * u32::from(world.run_config.light));
        for node in nodes {
            if !world.is_waiting(node) {
                burst(world, node);
            }
        }
    }
}

/// Whether a node sends bursts. Its player does nothing else, which would compete for nonces.
pub(super) fn occupies(world: &World, node: usize) -> bool {
    node >= world.run_config.full_node_count() && is_active(world)
}

fn is_active(world: &World) -> bool {
    // A light node accepts presigned transactions with real signatures only.
    world.network.faulty
        && world.run_config.is_scaled(Scaled::Budgets)
        && !world.run_config.stand_in
}

fn burst(world: &mut World, node: usize) {
    let sender = world.address(node);
    let account = world.state_seen_by(node).and_then(|state| state.account(&sender.peer));
    let Some(account) = account else { return };
    let expires = Height(world.nodes[node].height.0 + limits::EXPIRY_BLOCKS / 2);
    for nonce in (1..=BURST).map(|step| Nonce(account.nonce.0 + step)) {
        let operation = Operation::Transfer { to: world.address(0), amount: Chips(1) };
        let transaction = Transaction { sender, nonce, expires, operation };
        let verified = transaction.sign(&world.nodes[node].keypair, world.genesis().network());
        world.submit(node, Command::Submit(verified.signed().clone()));
    }
    world.count("light node sent a burst");
}
