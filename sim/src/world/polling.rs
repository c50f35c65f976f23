//! Checks that a light node refuses a repeated command quickly, and without a block each time.

use bitcraps_protocol::chain::{Nonce, Operation};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::event::Command;

use super::World;
use super::deadline::{Deadline, LOOK_EVERY_US};
use super::stranded::newest;
use crate::checks::{Check, Violation};

const POLLS: usize = 6;

/// Messages in a row: the proof of the account, the peers' capabilities and the dry run.
const MESSAGES: u64 = 6;

/// The highest latency at which the responses to a dry run arrive within its timeout.
const MAX_LATENCY_US: u64 = 100_000;

/// Allowance for the pause between dry runs, and for a proof that has to wait for a header.
const SLACK_US: u64 = 500_000;

/// Lets a light node whose peers are sound overdraw its account repeatedly. The first refusal may
/// take a block, and use a nonce.
pub(super) fn require_cheap_refusals(
    world: &mut World,
    core: &SortedSet<usize>,
) -> Result<(), Violation> {
    let (config, latency_us) = (&world.run_config, world.run_config.link.latency.most());
    // A dry run that is delayed or throttled times out, and the operation is signed after all.
    let is_limited = config.link.kilobits_per_second > 0
        || config.link.channels.is_some()
        || !config.scaled.is_empty();
    let player = core.iter().copied().find(|node| is_suitable(world, core, *node));
    let Some(player) = player else { return Ok(()) };
    if is_limited || latency_us > MAX_LATENCY_US {
        return Ok(());
    }
    let overdraft = Operation::Transfer { to: world.address(0), amount: Chips(u64::MAX) };
    let allowed_us = MESSAGES * latency_us + SLACK_US + LOOK_EVERY_US;
    let mut nonces = SortedSet::from([nonce_of(world, player)]);
    for poll in 0..POLLS {
        world.submit(player, Command::Operate(overdraft.clone()));
        let start_us = world.now.as_micros();
        let mut has_sound_peers = true;
        Deadline::new(world, core, 0).wait(world, core, |world| {
            has_sound_peers &= is_linked_only_to(world, core, player);
            world.is_waiting(player).then(|| format!("light node {player} does not refuse"))
        })?;
        // A hostile peer that has returned can accept a dry run, or let it time out.
        if !has_sound_peers {
            return Ok(());
        }
        nonces.insert(nonce_of(world, player));
        let took_us = world.now.as_micros() - start_us;
        if nonces.len() > 2 {
            let message = "a light node uses a nonce for each repeat of a refused command";
            return Err(world.failure(Check::Bounds, Some(player), message.to_owned()));
        }
        if poll > 0 && took_us > allowed_us {
            let message = format!("a light node takes {} ms to refuse again", took_us / 1_000);
            return Err(world.failure(Check::Liveness, Some(player), message));
        }
    }
    world.count("light node was polled with a refused command");
    Ok(())
}

/// Whether a node is an idle light node with an account, and linked only to the core.
fn is_suitable(world: &World, core: &SortedSet<usize>, node: usize) -> bool {
    world.light_node(node).is_some()
        && !world.is_waiting(node)
        && nonce_of(world, node).is_some()
        && is_linked_only_to(world, core, node)
}

fn is_linked_only_to(world: &World, core: &SortedSet<usize>, node: usize) -> bool {
    let pairs = world.pairs.of(node).iter().map(|pair| &world.pairs[*pair]);
    pairs.filter(|pair| pair.is_up()).flat_map(|pair| pair.ends).all(|end| core.contains(&end))
}

fn nonce_of(world: &World, node: usize) -> Option<Nonce> {
    Some(newest(world)?.account(&world.address(node).peer)?.nonce)
}
