//! Keeps a tournament's stake from being bet twice, by accident, or at the last round's amount.
//! Does no I/O.

use std::time::{Duration, Instant};

use super::position::Position;

/// The longest wait for a notice of the scores, or for the table to show a final bet.
const UPDATE_TIMEOUT: Duration = Duration::from_millis(3500);
/// The time in which a key may still be meant for what the screen showed before.
const REACTION_TIME: Duration = Duration::from_millis(700);

/// Counts the come-outs that the table decides, because the host's scores arrive later.
#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::cli::screen) struct ComeOuts {
    /// The table's round, and the number of come-outs that were decided before it.
    counted: Option<(u64, u32)>,
    /// Since when the scores have had another number.
    differs_since: Option<Instant>,
}

impl ComeOuts {
    pub(in crate::cli::screen) fn observe(&mut self, position: &Position, now: Instant) {
        let (round, played) = self.counted.get_or_insert((position.round, position.played()));
        if position.round > *round {
            *round = position.round;
            *played = played.saturating_add(u32::from(position.is_come_out));
            self.differs_since = None;
        }
        let since = *self.differs_since.get_or_insert(now);
        if *played == position.played() || now.duration_since(since) >= UPDATE_TIMEOUT {
            *played = position.played();
            self.differs_since = None;
        }
    }

    /// Returns whether `position` has the stake of a round that has ended.
    pub(in crate::cli::screen) fn is_stale(&self, position: &Position) -> bool {
        self.counted.is_some_and(|(_, played)| position.is_round_over_after(played))
    }
}

/// The moments in which the screen's keys must not bet the stake.
#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::cli::screen) struct KeyGuard {
    /// The table's round in which the space bar bets the stake, and since when.
    offered: Option<(u64, Instant)>,
    /// Whether the space bar may still be meant as Ready or Roll.
    pub(in crate::cli::screen) is_offer_new: bool,
    /// The round and line bets on display when a stake was sent, until they change.
    sent: Option<(u64, [u64; 2])>,
    /// Since when no request has been pending.
    idle_since: Option<Instant>,
}

impl KeyGuard {
    /// Notes whether the space bar bets the stake, and whether all requests have ended.
    pub(super) fn observe(
        &mut self,
        position: &Position,
        is_offered: bool,
        is_idle: bool,
        now: Instant,
    ) {
        let known = self.offered.filter(|(round, _)| *round == position.round);
        self.offered = is_offered.then(|| known.unwrap_or((position.round, now)));
        self.is_offer_new = self.offered.is_some_and(|(_, since)| now < since + REACTION_TIME);
        self.idle_since = is_idle.then(|| self.idle_since.unwrap_or(now));
        // A stake that was taken down at once never shows.
        let is_overdue = self.idle_since.is_some_and(|since| now >= since + UPDATE_TIMEOUT);
        if is_overdue || !self.is_stake_unseen(position) {
            self.sent = None;
        }
    }

    pub(super) const fn on_stake(&mut self, position: &Position) {
        self.sent = Some((position.round, position.line));
        self.idle_since = None;
    }

    pub(super) const fn on_stake_failed(&mut self) {
        self.sent = None;
    }

    /// Returns whether a stake was sent that `position` does not include yet.
    pub(super) fn is_stake_unseen(&self, position: &Position) -> bool {
        self.sent == Some((position.round, position.line))
    }
}
