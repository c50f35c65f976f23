//! A tournament from one player's side: the limit, the stake that is due, and the place.

use alloc::string::ToString as _;
use alloc::vec::Vec;

use serde::Serialize;

use super::{Score, Tournament};
use crate::craps::Dice;
use crate::identity::PeerId;
use crate::night::NightResults;
use crate::night::places::rank;
use crate::wire::{Hash, encode};

/// The most throws of a roll-off. Two players tie in all of them once in 10¹⁵ nights.
const ROLL_OFF_THROWS: usize = 16;
/// The share of the starting score from which an amount is big. It is the fair terms' line maximum.
const BIG_PERCENT: u128 = 15;

/// A player's figures for the next roll.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Position {
    /// The player's result or, before they have entered, the one with which they would.
    #[serde(flatten)]
    pub result: Score,
    /// The chips that the player can have on the table with winnings that count in full.
    pub limit: u64,
    /// Whether the player can get a place.
    pub has_place: bool,
    /// Whether the player has not bet on any come-out so far.
    pub is_new: bool,
}

/// How much of a score is on the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Risk {
    /// The stake, or little more.
    Usual,
    /// More than the stake, and at least 15 % of the starting score or half of the player's own.
    Big,
    /// The whole score.
    AllIn,
}

impl Position {
    /// Returns the limit without the stake that a broke player is given, which counts only on the
    /// line.
    pub fn own_limit(&self) -> u64 {
        self.result.limit(0)
    }
}

/// One row of a tournament's standings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Standing {
    /// The player.
    pub key: PeerId,
    /// The player's result.
    #[serde(flatten)]
    pub result: Score,
    /// The position among those who can win, from 1.
    pub place: Option<u64>,
    /// The totals that the player threw in a roll-off, if one has decided the place.
    pub roll_off: Vec<u8>,
}

/// The line bet with which a player can pass a rival on the last come-out. It assumes that the
/// rival bets only the stake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "type", content = "bet", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Chase {
    /// The player leads, even after losing the stake while the rival wins it.
    Safe,
    /// The player leads, and stays ahead by betting as the rival does.
    Cover,
    /// This bet is enough if it wins, whatever the rival's does.
    Outbid(u64),
    /// This bet is enough if it wins on the other side than the rival's.
    Oppose(u64),
    /// No line bet is enough.
    LongShot,
}

impl Tournament {
    /// Returns a player's figures. While the table `has_point`, a latecomer has missed the current
    /// come-out too.
    pub fn position(&self, key: &PeerId, has_point: bool) -> Position {
        let come_outs = self.played.saturating_add(has_point.into());
        let result = self.score(key).unwrap_or_else(|| self.entry(come_outs));
        let has_place = self.has_place(result) && !self.banned.contains(key);
        let is_new = result.skipped >= come_outs;
        Position { result, limit: result.limit(self.stake()), has_place, is_new }
    }

    /// Classifies the chips that a player with this `score` has `on_table`.
    pub fn risk(&self, score: i64, on_table: u64) -> Risk {
        if score > 0 && on_table >= score.unsigned_abs() {
            Risk::AllIn
        } else if self.is_big(score, on_table) {
            Risk::Big
        } else {
            Risk::Usual
        }
    }

    /// Whether an `amount` that is bet, won or lost is [big](Risk::Big) for this `score`.
    pub(super) fn is_big(&self, score: i64, amount: u64) -> bool {
        let is_big_for_all = u128::from(amount) * 100 >= u128::from(self.chips) * BIG_PERCENT;
        amount > self.stake() && (is_big_for_all || i128::from(amount) * 2 >= score.into())
    }

    /// Returns the players in first place.
    pub fn leaders(&self) -> Vec<PeerId> {
        let first = self.standings().into_iter().filter(|row| row.place == Some(1));
        first.map(|row| row.key).collect()
    }

    /// Returns the part of the stake that a player has yet to bet on the next roll. `line` is their
    /// stake on the pass line, minus that on don't pass.
    pub fn due(&self, line: i64, has_point: bool) -> u64 {
        if has_point || self.is_over() {
            return 0;
        }
        self.stake().saturating_sub(line.unsigned_abs())
    }

    /// Returns the number of the current come-out in its round, from 1.
    pub fn come_out(&self) -> u32 {
        self.played.min(self.length().saturating_sub(1)) % self.come_outs.max(1) + 1
    }

    /// Returns the number of come-outs that are not decided, including the current one.
    pub const fn come_outs_left(&self) -> u32 {
        self.length().saturating_sub(self.played)
    }

    /// Lists the players who have entered, by place. Those without one come last.
    pub fn standings(&self) -> Vec<Standing> {
        let rows = rank(None, Vec::new(), &NightResults::default(), Some(self)).into_iter();
        let standings = rows.map(|row| Standing {
            key: row.key,
            result: self.scores[&row.key],
            place: row.place,
            roll_off: row.roll_off,
        });
        standings.collect()
    }

    /// Returns the totals of a player's throws in a roll-off, until no rival with the same score has
    /// thrown the same. It is empty unless the fair terms have ended with such a tie.
    pub fn roll_off(&self, key: &PeerId) -> Vec<u8> {
        let is_decided = self.is_fair && (self.has_ended || self.is_over());
        let competes = |key: &PeerId| self.position(key, false).has_place;
        let Some(own) = self.scores.get(key) else { return Vec::new() };
        if !is_decided || !competes(key) {
            return Vec::new();
        }
        let rivals = self
            .scores
            .iter()
            .filter(|(rival, other)| *rival != key && other.score == own.score && competes(rival));
        let mut rivals = Vec::from_iter(rivals.map(|(rival, _)| rival));
        // The last roll's coin is in the hash, so nobody can choose a key that wins.
        let seed = self.rolls_hash();
        let throw = |key: &PeerId, number: usize| {
            let mut hasher = Hash::hasher("bitcraps 2026 night roll-off");
            hasher.update(&encode(&(seed, key.to_string(), number as u32)));
            let mut output = hasher.finalize_xof();
            let bytes = core::iter::repeat_with(|| {
                let mut byte = [0];
                output.fill(&mut byte);
                byte[0]
            });
            Dice::from_bytes(bytes).total()
        };
        let mut totals = Vec::new();
        while !rivals.is_empty() && totals.len() < ROLL_OFF_THROWS {
            let total = throw(key, totals.len());
            rivals.retain(|rival| throw(rival, totals.len()) == total);
            totals.push(total);
        }
        totals
    }

    /// Returns what a player with this `score` needs against a `rival`'s on the last come-out.
    /// `maximum` is the largest line bet that they can make, and that counts in full.
    pub fn chase(&self, score: i64, rival: i64, maximum: u64, has_dont_pass: bool) -> Chase {
        let (gap, stake) = (score.abs_diff(rival), self.stake());
        if score > rival {
            return if gap > stake.saturating_mul(2) { Chase::Safe } else { Chase::Cover };
        }
        let outbid = gap.saturating_add(stake).saturating_add(1);
        let oppose = gap.saturating_add(1).saturating_sub(stake).max(stake);
        if outbid <= maximum {
            Chase::Outbid(outbid)
        } else if oppose <= maximum && has_dont_pass {
            Chase::Oppose(oppose)
        } else {
            Chase::LongShot
        }
    }
}
