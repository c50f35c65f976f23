//! The recovery step for rolls that wait for a retired dice key: they must not stop other tables,
//! and only a quorum may have them redrawn. Validators do that by themselves, unless it is turned off.

use bitcraps_protocol::chain::{Operation, Preparation, State, rules};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::event::Command;
use bitcraps_protocol::light::Query;

use super::World;
use super::deadline::Deadline;
use crate::adversary::propose_near_miss;
use crate::checks::{Check, Unattended, Violation};
use crate::config::Script;
use crate::oracle::FREEZE_VIEWS;
use crate::owners::{chief, empty_change};

/// The time for which validators must leave a frozen roll to their owners, if they are told to.
const MANUAL_REMOVAL_US: u64 = 1_000_000;

/// Waits until every stranded roll is settled or frozen. Meanwhile, only a change that the owners want
/// may make the next epoch ready. The hostile validators propose their own removal, unless that could
/// replace such a change, and then a near miss of it.
pub(super) fn require_containment(
    world: &mut World,
    core: &SortedSet<usize>,
) -> Result<(), Violation> {
    let Some(state) = newest(world).filter(|_| has_stranded_rolls(world)) else { return Ok(()) };
    let epoch = state.meta().epoch;
    let is_calm = !world.owners.waits(world) && state.next_generation().is_none();
    // Before rules 4, a complaint does not end a preparation.
    let earlier = preparation(state).filter(|_| state.rules() < rules::REDRAW).map(|it| it.since);
    for node in world.roles.byzantine.clone().into_iter().filter(|_| is_calm) {
        world.submit(node, Command::Operate(Operation::Propose { change: empty_change().into() }));
    }
    for node in world.roles.byzantine.clone() {
        propose_near_miss(world, node, None);
    }
    world.query_stranded_receipts();
    while is_freezing(world) {
        let height = world.checks.tally.height;
        Deadline::new(world, core, 0).wait(world, core, |world| {
            let is_stuck = world.checks.tally.height == height;
            is_stuck.then(|| "no block is made while a roll is stranded".to_owned())
        })?;
        let stops_dice = newest(world).is_some_and(|state| {
            let is_ready =
                state.reconfiguration().is_some_and(|it| it.is_ready(state.next_generation()));
            is_ready && state.meta().epoch == epoch
        });
        let is_removal_due = is_removal_automatic(world) && !is_freezing(world);
        let is_wanted = newest(world).is_some_and(|state| {
            preparation(state).is_some_and(|next| {
                let Unattended { wanted, upgrades, .. } = &world.checks.unattended;
                let is_requested =
                    next.rules > state.rules() && upgrades.iter().any(|it| it.1 == next.rules);
                is_requested || wanted.contains(&next.change) || Some(next.since) == earlier
            })
        });
        let is_excused = is_wanted && !is_calm;
        if !is_excused && stops_dice && has_stranded_rolls(world) && !is_removal_due {
            let message = "a faulty dealer has stopped the dice at every table".to_owned();
            return Err(world.failure(Check::Liveness, None, message));
        }
    }
    Ok(())
}

/// Requires that the validators approve the removal of a frozen roll's dealer by themselves. If that
/// is turned off or needs an upgrade, requires that they do not, and lets the owners act.
pub(super) fn require_removal(world: &mut World, core: &SortedSet<usize>) -> Result<(), Violation> {
    let is_stuck = |world: &World| {
        let is_preparing = newest(world).is_some_and(|it| it.next_generation().is_some());
        has_stranded_rolls(world) && !is_freezing(world) && !is_preparing
    };
    let is_unattended = is_stuck(world) && !world.owners.waits(world);
    let epoch = world.owners.epoch();
    let has_begun = |world: &World| {
        world.owners.epoch() > epoch
            || newest(world).is_some_and(|it| it.next_generation().is_some())
    };
    if !is_removal_automatic(world) {
        if is_unattended && world.run_config.has_script(Script::ManualRemoval) {
            world.run_for(MANUAL_REMOVAL_US)?;
            if has_stranded_rolls(world) && has_begun(world) {
                let message = "validators remove a dealer although that is turned off".to_owned();
                return Err(world.failure(Check::Client, None, message));
            }
            world.count("dealer's removal left to the owners");
        }
        world.allow_redraws();
    } else if is_unattended {
        Deadline::new(world, core, 0).wait(world, core, |world| {
            is_stuck(world).then(|| "the validators do not remove a faulty dealer".to_owned())
        })?;
        if has_begun(world) {
            world.count("dealer's removal approved automatically");
        }
    } else if is_stuck(world) {
        // The owners' own change takes precedence (F7), and has its own deadline.
        world.counters.insert("deadline of a dealer's removal skipped", 1);
    }
    Ok(())
}

fn preparation(state: &State) -> Option<&Preparation> {
    state.reconfiguration()?.preparing.as_ref()
}

fn is_removal_automatic(world: &World) -> bool {
    !world.run_config.has_script(Script::ManualRemoval)
        && newest(world).is_some_and(|state| state.rules() >= rules::REDRAW)
}

impl World {
    /// Lets the light nodes request the receipts of the rolls that are stranded or were redrawn. A
    /// hostile dealer responds with those of their first coins.
    pub(super) fn query_stranded_receipts(&mut self) {
        let stranded = newest(self).into_iter().flat_map(State::stranded_rolls);
        let mut rolls = self.unconfirmed.redrawn.clone();
        rolls.extend(stranded.map(|roll| (roll.table, roll.round)));
        for node in self.run_config.full_node_count()..self.run_config.member_count() {
            for (table, round) in rolls.iter().copied() {
                self.query(node, Query::Receipt { table, round, player: None });
            }
        }
    }
}

/// Whether a roll is stranded in the newest state of any sound node.
pub(crate) fn has_stranded_rolls(world: &World) -> bool {
    newest(world).is_some_and(|state| state.stranded_rolls().next().is_some())
}

/// Whether a stranded roll is not frozen yet.
pub(super) fn is_freezing(world: &World) -> bool {
    chief(world).and_then(|index| world.node(index)).is_some_and(|node| {
        node.state().stranded_rolls().any(|it| node.header().view.0 < it.view.0 + FREEZE_VIEWS)
    })
}

/// Returns the newest state of any sound node.
pub(super) fn newest(world: &World) -> Option<&State> {
    Some(world.node(chief(world)?)?.state())
}
