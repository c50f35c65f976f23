//! Gives a newcomer the time to read before the first stake is due.
//!
//! The betting time starts with anybody's bet, and no operation extends it. Resuming restarts it,
//! so the director pauses and resumes the table shortly before it ends.

use serde::{Deserialize, Serialize};

use super::{Action, Scene, Table};
use crate::night::Tournament;

/// The most time that is added in one night. It bounds the delay by a player who never bets.
const MAX_ADDED_MS: u64 = 90_000;
/// The time before the end at which the betting time restarts, if that is at most half of it.
const MARGIN_MS: u64 = 5_000;
/// A shorter betting time could end between two steps. A host who chooses it wants no waiting.
const MIN_WINDOW_MS: u64 = 4_000;
/// The time within which another pause shows on the chain. A restart would undo it meanwhile.
const OTHER_PAUSE_MS: u64 = 3_000;

/// The restarts of one night's betting time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct FirstStakes {
    added_ms: u64,
    /// The end of the betting time that is being restarted. Until a scene shows another, a pause
    /// may be ours, and a crash before its resume must not stop the table.
    restarting: Option<u64>,
    /// The wall clock when the table last had another reason to pause.
    #[serde(skip)]
    yielded_ms: Option<u64>,
    /// The latest block's time, and the wall clock when it was first seen. Set only while somebody
    /// reads.
    #[serde(skip)]
    clock: Option<(u64, u64)>,
}

impl FirstStakes {
    pub(super) fn is_unused(&self) -> bool {
        self.added_ms == 0
    }

    /// Notes that the table is paused for another reason, or is about to be. That pause must stay.
    pub(super) const fn yield_pause(&mut self, now_ms: u64) {
        (self.restarting, self.yielded_ms) = (None, Some(now_ms));
    }

    /// Restarts the betting time if it is about to run out for a newcomer.
    pub(super) fn follow(
        &mut self,
        tournament: &Tournament,
        scene: &Scene,
        table: &Table,
    ) -> Option<Action> {
        if table.is_paused {
            self.yielded_ms = None;
            return self.restarting.map(|_| Action::Resume);
        }
        self.restarting.take_if(|ends_ms| Some(*ends_ms) != table.betting_ends_ms);
        self.yielded_ms.take_if(|at_ms| scene.now_ms.abs_diff(*at_ms) >= OTHER_PAUSE_MS);
        let window_ms = table.rules.window_ms;
        let may_add = self.added_ms < MAX_ADDED_MS && window_ms >= MIN_WINDOW_MS;
        if !may_add || self.yielded_ms.is_some() || !has_reader(tournament, scene, table) {
            self.clock = None;
            return None;
        }
        let ends_ms = table.betting_ends_ms?;
        // A restart adds the time that has passed since betting opened, also to the shooter's.
        let passed_ms = self.block_time_ms(scene).saturating_sub(ends_ms.saturating_sub(window_ms));
        let is_due = passed_ms >= window_ms - MARGIN_MS.min(window_ms / 2);
        if !is_due || passed_ms > MAX_ADDED_MS - self.added_ms {
            return None;
        }
        self.added_ms += passed_ms;
        self.restarting = Some(ends_ms);
        Some(Action::RestartBetting)
    }

    /// Estimates the time of a block made now. The game's time can be ahead of the wall clock.
    fn block_time_ms(&mut self, scene: &Scene) -> u64 {
        self.clock.take_if(|(block_ms, _)| *block_ms != scene.block_ms);
        let (block_ms, seen_ms) = *self.clock.get_or_insert((scene.block_ms, scene.now_ms));
        scene.now_ms.max(block_ms.saturating_add(scene.now_ms.saturating_sub(seen_ms)))
    }
}

/// Whether a connected page has yet to bet its first stake, and has not chosen to skip it.
fn has_reader(tournament: &Tournament, scene: &Scene, table: &Table) -> bool {
    let is_scored = tournament.next_roll == Some(table.round) && !tournament.is_over();
    is_scored
        && !table.has_point
        && table.seats.iter().any(|(key, seat)| {
            let is_present = seat.is_page == Some(true) && !scene.offline.contains(key);
            let is_deciding = seat.line == 0 && !(seat.is_ready || seat.is_away || seat.is_leaving);
            is_present
                && is_deciding
                && scene.may_compete(key)
                && tournament.position(key, false).is_new
        })
}
