//! The countdown of the betting window or of the shooter: its seconds, its bar, and the moments at
//! which they change. Does no I/O.

use std::time::Duration;

use super::{Game, Mode, Screen};
use crate::cli::output::seat;

/// The width of the bar, in columns.
pub(in crate::cli::screen) const BAR_WIDTH: u64 = 20;
/// The bar of a short countdown skips columns rather than move more often.
const MIN_BAR_INTERVAL_MS: u64 = 250;

/// A running countdown.
#[derive(Clone, Copy)]
pub(in crate::cli::screen) struct Countdown {
    left_ms: u64,
    total_ms: u64,
    /// Once betting is over, the shooter sees only the bar.
    shows_seconds: bool,
}

impl Countdown {
    pub(in crate::cli::screen) fn of(game: &Game) -> Option<Self> {
        let left_ms = seat::countdown_ms(&game.seat, game.age_ms)?;
        let is_betting = game.seat.betting_left_ms.is_some_and(|end| end > game.age_ms);
        let rules = &game.table.rules;
        let total_ms = if is_betting { rules.window_ms } else { rules.shooter_ms };
        let shows_seconds = is_betting || game.seat.shooter.as_ref() != Some(&game.seat.player);
        Some(Self { left_ms, total_ms, shows_seconds })
    }

    /// Returns the number of the bar's columns that are filled.
    pub(in crate::cli::screen) fn columns(self) -> u64 {
        (self.left_ms.min(self.total_ms) * BAR_WIDTH).div_ceil(self.total_ms.max(1))
    }

    /// Returns the time until the seconds or the bar change.
    fn next_frame_ms(self) -> u64 {
        let shorter_at = self.columns().saturating_sub(1) * self.total_ms / BAR_WIDTH;
        let bar_ms = self.left_ms.saturating_sub(shorter_at).max(MIN_BAR_INTERVAL_MS);
        if self.shows_seconds { seat::next_second_ms(self.left_ms).min(bar_ms) } else { bar_ms }
    }
}

impl Screen {
    /// Advances the countdown if its next frame is due. `age` is the time since the table was fetched.
    pub(in crate::cli::screen) fn advance(&mut self, age: Duration) {
        if self.next_frame().is_some_and(|due| age >= due)
            && let Some(game) = &mut self.game
        {
            game.age_ms = u64::try_from(age.as_millis()).unwrap_or(u64::MAX);
        }
    }

    /// Returns the age of the table at which the next frame is due, if a countdown is on display.
    pub(in crate::cli::screen) fn next_frame(&self) -> Option<Duration> {
        if matches!(self.mode, Mode::Help { .. } | Mode::Night(_)) {
            return None;
        }
        let game = self.game.as_ref()?;
        Some(Duration::from_millis(game.age_ms + Countdown::of(game)?.next_frame_ms()))
    }
}
