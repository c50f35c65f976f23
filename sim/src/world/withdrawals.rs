//! Checks that a full node's command that has become invalid gets a result without a cancel.

use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::event::CommandId;

use super::World;
use super::deadline::{Deadline, LOOK_EVERY_US};
use crate::checks::{Check, Violation};

/// The time for which a node keeps invalid commands, and a tenth more for a slow clock.
const WITHDRAWAL_US: u64 = 5_500_000;

/// Requires that the core's invalid commands are withdrawn in time, and then get a result.
pub(super) fn require_results(world: &mut World, core: &SortedSet<usize>) -> Result<(), Violation> {
    let invalid = |node: &usize| Some((*node, invalid_command(world, *node)?));
    let found: Vec<(usize, CommandId)> = core.iter().filter_map(invalid).collect();
    let mut stuck = found.clone();
    let end_us = world.now.as_micros() + WITHDRAWAL_US;
    while let Some(&(node, id)) = stuck.first() {
        if world.now.as_micros() > end_us {
            let message = format!("its invalid command {} stays pending", id.short());
            return Err(world.failure(Check::Liveness, Some(node), message));
        }
        world.run_for(LOOK_EVERY_US)?;
        stuck.retain(|(node, id)| invalid_command(world, *node) == Some(*id));
    }
    for (node, id) in found {
        if world.node(node).is_some_and(|node| node.is_replaced(&id)) {
            Deadline::new(world, core, 0).wait(world, core, |world| {
                let is_open = world.nodes[node].commands.contains_key(&id);
                is_open.then(|| format!("node {node} has no result for {}", id.short()))
            })?;
        }
        world.count("invalid command after recovery");
    }
    Ok(())
}

/// Returns a full node's oldest pending command, if it is invalid and the node can pay for the
/// no-op.
fn invalid_command(world: &World, index: usize) -> Option<CommandId> {
    let node = world.node(index)?;
    node.pending_rejection()?;
    let account = node.state().account(&world.address(index).peer)?;
    let (id, _) = node.withdrawals().into_iter().next()?;
    let is_open = world.nodes[index].commands.contains_key(&id);
    (is_open && account.balance > Chips(0) && node.is_blocked()).then_some(id)
}
