//! The time that a tournament has taken, by which the house keeps it within three minutes.
//!
//! Each roll counts only up to a limit, so a visitor who thinks, leaves the tab or stops the
//! validators does not use up the time.

use core::time::Duration;

use bitcraps_protocol::night::director::Scene;
use bitcraps_protocol::time::Time;

/// The most that a come-out roll counts, and any other.
const MAX_COME_OUT: Duration = Duration::from_secs(7);
const MAX_ROLL: Duration = Duration::from_millis(4_500);
/// The time from which the bots hurry.
const LATE: Duration = Duration::from_secs(80);
/// The time from which no further come-out begins.
const LAST_CALL: Duration = Duration::from_secs(135);
/// The time at which the table closes even during a point, which the house then rolls out at once.
const CLOSE: Duration = Duration::from_secs(150);

#[derive(Default)]
pub(crate) struct Schedule {
    /// The next roll.
    turn: Option<Turn>,
    /// The counted time of the rolls before it.
    spent: Duration,
}

#[derive(Clone, Copy)]
struct Turn {
    table: u32,
    round: u64,
    has_point: bool,
    since: Time,
}

impl Schedule {
    pub(crate) fn observe(&mut self, scene: &Scene, now: Time) {
        let Some(table) = &scene.table else { return };
        self.spent = match self.turn.filter(|turn| turn.table == scene.table_id) {
            Some(turn) if turn.round == table.round => return,
            Some(turn) => {
                let most = if turn.has_point { MAX_ROLL } else { MAX_COME_OUT };
                self.spent + now.since(turn.since).min(most)
            }
            None => Duration::ZERO,
        };
        let (round, has_point) = (table.round, table.has_point);
        self.turn = Some(Turn { table: scene.table_id, round, has_point, since: now });
    }

    /// Returns the time since the last roll or, before the first, since the table opened.
    pub(crate) fn waited(&self, now: Time) -> Duration {
        self.turn.map_or(Duration::ZERO, |turn| now.since(turn.since))
    }

    pub(crate) fn is_late(&self) -> bool {
        self.spent >= LATE
    }

    pub(crate) fn must_close(&self, has_point: bool) -> bool {
        self.spent >= if has_point { CLOSE } else { LAST_CALL }
    }
}
