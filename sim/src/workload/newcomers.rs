//! Funds the players of a network that has more of them than a genesis can hold.
//!
//! A block creates at most 64 accounts, so paying ten thousand players in advance would take longer
//! than most runs. Regulars are paid at once, and the others when their first turn comes.

use std::time::Duration;

use bitcraps_protocol::chain::Operation;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::Time;

use super::ask;
use crate::world::World;

/// The payment with which a player joins.
pub(crate) const NEWCOMER_CHIPS: Chips = Chips(5_000);

/// Time after which a payment that has not arrived may be repeated.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// Number of pending commands at which a node pays nobody else.
const MAX_PENDING: usize = 32;

/// The payments to players without an account.
#[derive(Debug, Default)]
pub(super) struct Newcomers {
    /// The players who have had no turn since they were paid, with the time of the payment.
    paid: SortedMap<usize, Time>,
    /// The node that was last asked to pay.
    payer: usize,
}

impl Newcomers {
    /// Returns the player who takes the turn that was `drawn`. One without an account is paid, and
    /// leaves the turn to one whose payment has arrived.
    pub(super) fn assign_turn(&mut self, world: &mut World, drawn: usize, rng: &mut Rng) -> usize {
        // Otherwise the few full nodes, and so all hostile players, would hardly ever act.
        let full = world.run_config.full_node_count();
        let node = if rng.below(2) == 0 { drawn % full } else { drawn };
        if has_account(world, node) {
            return node;
        }
        self.fund(world, node);
        let next = self.paid.keys().copied().find(|paid| has_account(world, *paid));
        next.and_then(|next| self.paid.remove_entry(&next)).map_or(node, |(next, _)| next)
    }

    /// Asks the next full node to pay a player, unless that one has an account or was just paid.
    pub(super) fn fund(&mut self, world: &mut World, node: usize) {
        let is_pending = self.paid.get(&node).is_some_and(|at| world.now < *at + RETRY_INTERVAL);
        if is_pending || world.state_seen_by(node).is_none() || has_account(world, node) {
            return;
        }
        self.payer = (self.payer + 1) % world.run_config.full_node_count();
        let can_pay = world.is_sound(self.payer)
            && has_account(world, self.payer)
            && world.nodes[self.payer].commands.len() < MAX_PENDING;
        if can_pay {
            self.paid.insert(node, world.now);
            world.count("newcomer joined");
            let to = world.address(node);
            ask(world, self.payer, Operation::Transfer { to, amount: NEWCOMER_CHIPS });
        }
    }
}

fn has_account(world: &World, node: usize) -> bool {
    let peer = world.address(node).peer;
    world.state_seen_by(node).is_some_and(|state| state.account(&peer).is_some())
}
