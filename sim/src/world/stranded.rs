//! The recovery step for rolls that wait for a retired dice key: they must not stop other tables,
//! and only a quorum may have them redrawn.

use std::collections::BTreeSet;

use bitcraps_protocol::chain::{Operation, State};
use bitcraps_protocol::event::Command;

use super::World;
use super::deadline::Deadline;
use crate::checks::{Check, Violation};
use crate::oracle::FREEZE_VIEWS;
use crate::owners::{chief, empty_change};

/// Waits until every stranded roll is settled or frozen. If the owners want no change, the hostile
/// validators meanwhile propose their own removal, which must not make the next epoch ready.
pub(super) fn require_containment(
    world: &mut World,
    core: &BTreeSet<usize>,
) -> Result<(), Violation> {
    let Some(state) = newest(world).filter(|_| has_stranded_rolls(world)) else { return Ok(()) };
    let epoch = state.meta().epoch;
    let is_calm = !world.owners.waits(world) && state.next_generation().is_none();
    for place in world.roles.byzantine.clone().into_iter().filter(|_| is_calm) {
        world.submit(place, Command::Operate(Operation::Propose { change: empty_change().into() }));
    }
    while is_freezing(world) {
        let height = world.checks.tally.height;
        Deadline::new(world, core, 0).wait(world, core, |world| {
            let is_stuck = world.checks.tally.height == height;
            is_stuck.then(|| "no block is made while a roll is stranded".to_owned())
        })?;
        let stops_dice = newest(world).is_some_and(|state| {
            let is_ready = state.council().is_some_and(|it| it.is_ready(state.next_generation()));
            is_ready && state.meta().epoch == epoch
        });
        if is_calm && stops_dice && has_stranded_rolls(world) {
            let message = "a faulty dealer has stopped the dice at every table".to_owned();
            return Err(world.failure(Check::Liveness, None, message));
        }
    }
    Ok(())
}

/// Whether a roll is stranded in the newest state of any sound node.
pub(crate) fn has_stranded_rolls(world: &World) -> bool {
    newest(world).is_some_and(|state| state.stranded_rolls().next().is_some())
}

/// Whether a stranded roll is not frozen yet.
fn is_freezing(world: &World) -> bool {
    chief(world).and_then(|place| world.node(place)).is_some_and(|node| {
        node.state().stranded_rolls().any(|it| node.header().view.0 < it.view.0 + FREEZE_VIEWS)
    })
}

/// Returns the newest state of any sound node.
pub(super) fn newest(world: &World) -> Option<&State> {
    Some(world.node(chief(world)?)?.state())
}
