//! A tournament's terms and scores (`docs/nights.md`).
//!
//! The scores are a pure function of the terms, the rolls and the host's [rulings](Ruling).
//! Balances are no input, so transfers and re-buys cannot change a score.

mod awards;
mod fair;
mod player;
mod roll;
mod rulings;
mod story;
#[cfg(test)]
mod tests;

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::collections::{SortedMap, SortedSet};

pub use self::awards::{Award, AwardKind};
pub use self::fair::{fair_rules, has_fair_limits};
pub use self::player::{Chase, Position, Risk, Standing};
pub use self::roll::Roll;
use self::roll::Turn;
use self::rulings::{Admission, FreedSeat};
pub use self::rulings::{Ruling, RulingKind};
pub use self::story::{ScoreChange, Story, StoryEvent, Totals};
use crate::craps::{Dice, Table};
use crate::identity::PeerId;
use crate::wire::Hash;

const ROUNDS: u32 = 3;
/// The number of players that are scored: as many as a game has members and guests.
pub(super) const MAX_PLAYERS: usize = 160;

/// A night of three rounds, in which a rising stake is due at every come-out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Tournament {
    /// The score with which everybody starts.
    pub chips: u64,
    /// The line bet that is due in each round.
    pub stakes: [u64; 3],
    /// The number of come-outs in each round.
    pub come_outs: u32,
    /// The number of come-outs whose line bets are decided.
    pub played: u32,
    /// The table's round of the first roll that the scores lack.
    pub next_roll: Option<u64>,
    /// The players who have entered.
    pub scores: SortedMap<PeerId, Score>,
    /// Whether it has the fair terms: limits on the bets, a latecomer's start that ignores the other
    /// scores, and a roll-off between equal scores. Only a tournament that began under 0.8.0 or
    /// earlier can lack them.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_fair: bool,
    /// Whether only the players whom the host has listed compete, and every roll and bet counts as
    /// its receipt shows it. Only a tournament that began under 0.8.0 or earlier lacks that.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub has_entry_list: bool,
    /// Whether the table has closed. A place then needs half of the come-outs that were played.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub has_ended: bool,
    /// The keys of the players who are banned from the table, and so get no place.
    #[serde(default, skip_serializing_if = "SortedSet::is_empty")]
    pub banned: SortedSet<PeerId>,
    /// The hash of the scored rolls, in hexadecimal. It also decides a roll-off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    rolls_hash: Option<String>,
    /// The seats that the host has freed before a come-out, as stored by 0.8.0.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    freed: Vec<FreedSeat>,
    /// The changes of who may compete, in the order of their rolls.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    admissions: Vec<Admission>,
    /// The rolls that do not count, as stored by 0.8.0.
    #[serde(default, skip_serializing_if = "SortedSet::is_empty")]
    lost_rolls: SortedSet<u64>,
}

/// One player's result in a [`Tournament`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Score {
    /// The starting score, plus the winnings that count, minus losses and `missed`.
    pub score: i64,
    /// The stakes that were due and not bet.
    pub missed: u64,
    /// The number of come-outs without any stake. With more than half, a player gets no place.
    pub skipped: u32,
}

/// The terms of a [`Tournament`], which its first roll fixes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Terms {
    /// The score with which everybody starts.
    pub chips: u64,
    /// The line bet that is due in each round.
    pub stakes: [u64; 3],
    /// The number of come-outs in each round.
    pub come_outs: u32,
    /// The table's round of the first roll.
    pub first_roll: u64,
    /// As [`Tournament::is_fair`].
    pub is_fair: bool,
    /// As [`Tournament::has_entry_list`].
    #[serde(default)]
    pub has_entry_list: bool,
}

impl Tournament {
    /// The usual number of come-outs in a round. That makes 81 rolls on average.
    pub const COME_OUTS: u32 = 8;
    /// The maximum number of come-outs in a round.
    pub const MAX_COME_OUTS: u32 = 100;

    /// Returns a tournament before its first roll.
    pub(super) const fn on(terms: Terms) -> Self {
        Self {
            chips: terms.chips,
            stakes: terms.stakes,
            come_outs: terms.come_outs,
            played: 0,
            next_roll: Some(terms.first_roll),
            scores: SortedMap::new(),
            is_fair: terms.is_fair,
            has_entry_list: terms.has_entry_list,
            has_ended: false,
            banned: SortedSet::new(),
            rolls_hash: None,
            freed: Vec::new(),
            admissions: Vec::new(),
            lost_rolls: SortedSet::new(),
        }
    }

    pub(super) const fn terms(&self, first_roll: u64) -> Terms {
        let Self { chips, stakes, come_outs, is_fair, has_entry_list, .. } = *self;
        Terms { chips, stakes, come_outs, first_roll, is_fair, has_entry_list }
    }

    /// Clears the scores after a restore has set the table back to `round`, so that the rolls can
    /// be scored again from `first_roll`.
    pub fn rewind(&mut self, first_roll: u64, round: u64) {
        (self.played, self.rolls_hash, self.has_ended) = (0, None, false);
        self.scores.clear();
        self.freed.retain(|seat| seat.roll <= round);
        self.freed.iter_mut().for_each(|seat| seat.is_over = false);
        self.admissions.retain(|admission| admission.roll < round);
        self.lost_rolls.retain(|roll| *roll < round);
        self.advance_to(first_roll);
    }

    /// Settles the roll in progress at `table` with `dice`, and scores it. A receipt proves both.
    /// Rolls after the last come-out change no score.
    ///
    /// # Panics
    ///
    /// If no roll is in progress.
    pub fn settle(&mut self, table: &mut Table, dice: Dice) {
        self.add_roll(&Roll::settle(table, dice));
    }

    /// Scores the next roll, unless the last come-out is decided.
    pub fn add_roll(&mut self, roll: &Roll) {
        if self.is_over() {
            return;
        }
        let roll = &*roll.counted_by(self);
        let mut turns = roll.turns.clone();
        self.add_freed_seats(&mut turns, roll);
        turns.retain(|key, _| !self.is_excluded(key));
        self.score_roll(&turns, roll.is_come_out);
        self.played += u32::from(roll.ends_come_out);
        let hash = Hash::of("bitcraps 2026 night rolls", &(self.rolls_hash(), roll.id));
        self.rolls_hash = Some(hash.to_string());
        self.advance_to(roll.round.saturating_add(1));
    }

    /// Returns the hash of the scored rolls; zero before the first.
    pub(crate) fn rolls_hash(&self) -> Hash {
        self.rolls_hash.as_ref().and_then(|digits| digits.parse().ok()).unwrap_or_default()
    }

    /// Takes over the results that the host has signed, without checking them.
    pub(super) fn assume(&mut self, record: &super::Record) {
        (self.played, self.next_roll) = (record.played, Some(record.next_roll));
        self.scores = record.scores.iter().copied().collect();
        self.rolls_hash = Some(record.rolls_hash.to_string());
        // The record does not say whether the latest come-out is decided.
        self.freed.iter_mut().for_each(|seat| seat.is_over = seat.roll < record.next_roll);
    }

    /// Returns the number of come-outs in all rounds.
    pub const fn length(&self) -> u32 {
        self.come_outs.saturating_mul(ROUNDS)
    }

    /// Whether the last come-out is decided.
    pub const fn is_over(&self) -> bool {
        self.played >= self.length()
    }

    /// Returns the current round, from 1 to 3.
    pub fn round(&self) -> u32 {
        (self.played / self.come_outs.max(1)).min(ROUNDS - 1) + 1
    }

    /// Returns the stake of the current round.
    pub fn stake(&self) -> u64 {
        self.stakes[self.round() as usize - 1]
    }

    /// Returns the sum of the stakes of the first `count` come-outs.
    pub fn stakes_through(&self, count: u32) -> u64 {
        let rounds = self.stakes.iter().zip(0..).map(|(stake, earlier)| {
            let left = count.saturating_sub(self.come_outs.saturating_mul(earlier));
            stake.saturating_mul(left.min(self.come_outs).into())
        });
        rounds.fold(0, u64::saturating_add)
    }

    /// Returns the result of the player with this key, once they have entered.
    pub fn score(&self, key: &PeerId) -> Option<Score> {
        self.scores.get(key).copied()
    }

    /// Returns the chips that a player can have on the table at a come-out, with winnings that
    /// count in full. [`position`](Self::position) also covers a point.
    pub fn limit(&self, key: &PeerId) -> u64 {
        self.position(key, false).limit
    }

    /// Whether a player with this result has played enough for a place.
    pub const fn has_place(&self, score: Score) -> bool {
        let come_outs = if self.has_ended { self.played } else { self.length() };
        score.skipped <= come_outs / 2
    }

    /// Returns the rules as three sentences.
    pub fn rules(&self) -> [String; 3] {
        let [first, second, third] = self.stakes;
        let last = if self.is_fair {
            "A stake that you skip counts as lost, bets are limited, and a roll-off breaks a tie."
        } else {
            "A stake that you skip counts as lost."
        };
        [
            format!(
                "Everybody starts with {}, and the top score after three rounds wins.",
                self.chips
            ),
            format!(
                "Bet the stake on Pass or Don't pass at every come-out: {first}, then {second}, \
                 then {third}."
            ),
            last.into(),
        ]
    }

    fn score_roll(&mut self, turns: &SortedMap<PeerId, Turn>, is_come_out: bool) {
        // A player who enters during a point has missed its come-out too.
        let entry = self.entry(self.played + u32::from(!is_come_out));
        for key in turns.keys() {
            if self.scores.len() < MAX_PLAYERS && !self.scores.contains_key(key) {
                self.scores.insert(*key, entry);
            }
        }
        let stake = self.stake();
        for (key, score) in &mut self.scores {
            let turn = turns.get(key).copied().unwrap_or_default();
            // The stake that a broke player is given counts only on the line.
            let rest = score.limit(0).saturating_sub(turn.line.stakes);
            score.add(turn.line.counted(score.limit(stake)) + turn.others.counted(rest));
            if is_come_out {
                let line = u64::try_from(turn.side.abs()).unwrap_or(u64::MAX);
                let missed = stake.saturating_sub(line);
                score.add(-i128::from(missed));
                score.missed = score.missed.saturating_add(missed);
                score.skipped += u32::from(line == 0);
            }
        }
    }

    /// Returns the start of a player who has `skipped` the first come-outs.
    fn entry(&self, skipped: u32) -> Score {
        let missed = self.stakes_through(skipped);
        let mut entry = Score { score: 0, missed, skipped };
        entry.add(i128::from(self.chips) - i128::from(missed));
        // Nobody may escape their losses with a new key. The fair terms let the host refuse it.
        if !self.is_fair {
            entry.score = self.scores.values().map(|other| other.score).fold(entry.score, i64::min);
        }
        entry
    }
}

impl Score {
    /// A player who is broke can still bet the stake.
    fn limit(self, stake: u64) -> u64 {
        u64::try_from(self.score).unwrap_or(0).max(stake)
    }

    fn add(&mut self, chips: i128) {
        let sum = i128::from(self.score) + chips;
        self.score = i64::try_from(sum).unwrap_or(if sum < 0 { i64::MIN } else { i64::MAX });
    }
}
