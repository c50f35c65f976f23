//! A tournament's terms and scores (`docs/nights.md`).
//!
//! The scores are a pure function of the terms and of what final blocks show: the table at each
//! roll, and the seats that the host has freed. Balances are no input, so transfers and re-buys
//! cannot change a score.

mod notice;
#[cfg(test)]
mod tests;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::craps::{Bar, Bet, Dice, Moment, Player, Rules, Settlement, Table};
use crate::identity::PeerId;

const ROUNDS: u32 = 3;
/// The first stake is the starting score divided by this.
const STAKE_DIVISOR: u64 = 50;
/// Each round's stake, in halves of the first.
const STAKE_HALVES: [u64; ROUNDS as usize] = [2, 5, 10];
/// The number of players that are scored: as many as a game has members and guests.
const MAX_PLAYERS: usize = 160;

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
    /// The table's round of the first roll that the scores lack. Only the host's node knows it.
    pub next_roll: Option<u64>,
    /// The players who have entered, by key. Other nodes than the host's have only its first digits.
    pub scores: BTreeMap<String, Score>,
    /// The seats that the host has freed before a come-out. Only the host's node knows them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    freed: Vec<FreedSeat>,
}

/// A seat that the host has freed. That returns a line bet, which still counts for the score.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
struct FreedSeat {
    /// The table's round of the come-out.
    roll: u64,
    /// The player's key.
    player: String,
    /// The stake on the pass line, minus that on don't pass.
    line: i64,
    /// Whether the come-out is decided, or the player has bet on it again.
    is_over: bool,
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

/// One player's bets on one roll.
#[derive(Clone, Copy, Default)]
struct Turn {
    /// The stake on the pass line, minus that on don't pass.
    side: i128,
    line: Bets,
    others: Bets,
}

#[derive(Clone, Copy, Default)]
struct Bets {
    stakes: u64,
    net: i128,
}

impl Tournament {
    /// The usual number of come-outs in a round. That makes 81 rolls on average.
    pub const COME_OUTS: u32 = 8;
    /// The maximum number of come-outs in a round.
    pub const MAX_COME_OUTS: u32 = 100;

    /// Returns a tournament that starts with the table's round `first_roll`. The stakes are 2, 5 and
    /// 10 % of `chips`, as far as the house `rules` allow.
    pub fn new(chips: u64, come_outs: u32, rules: &Rules, first_roll: u64) -> Self {
        let limit = &rules.limits.line;
        let first = (chips / STAKE_DIVISOR).max(limit.min.0).max(1);
        let most = limit.max.0.min(limit.max_win.0);
        let stakes = STAKE_HALVES.map(|halves| (first.saturating_mul(halves) / 2).min(most));
        let next_roll = Some(first_roll);
        Self {
            chips,
            stakes,
            come_outs,
            played: 0,
            next_roll,
            scores: BTreeMap::new(),
            freed: Vec::new(),
        }
    }

    /// Notes that the host frees a player's seat before the come-out in the table's round `roll`.
    /// `line` is the player's stake on the pass line, minus that on don't pass.
    pub fn free_seat(&mut self, roll: u64, player: &str, line: i64) {
        match self.freed.iter_mut().find(|it| it.roll == roll && it.player == player) {
            Some(seat) if line != 0 => seat.line = line,
            Some(_) => {}
            None => {
                self.freed.push(FreedSeat { roll, player: player.into(), line, is_over: false })
            }
        }
    }

    /// Clears the scores after a restore has set the table back to `round`, so that the rolls can
    /// be scored again from `first_roll`.
    pub fn rewind(&mut self, first_roll: u64, round: u64) {
        (self.played, self.next_roll) = (0, Some(first_roll));
        self.scores.clear();
        self.freed.retain(|seat| seat.roll <= round);
        self.freed.iter_mut().for_each(|seat| seat.is_over = false);
    }

    /// Settles the roll in progress at `table` with `dice`, and scores it. A receipt proves both.
    /// Rolls after the last come-out change no score.
    ///
    /// # Panics
    ///
    /// If no roll is in progress.
    pub fn settle(&mut self, table: &mut Table, dice: Dice) {
        let mut turns = turns(table);
        let settlement = table.settle(dice, Moment::default());
        if self.is_over() {
            return;
        }
        for bet in &settlement.resolved {
            turns.entry(bet.player).or_default().group(bet.bet).net +=
                bet.net(table.rules(), settlement.point_before);
        }
        // The owner's account holds the bank.
        turns.remove(&table.owner());
        let is_come_out = settlement.point_before.is_none();
        let turns = turns
            .into_iter()
            .filter(|(_, turn)| is_come_out || (turn.line.net, turn.others.net) != (0, 0));
        let turns = turns.map(|(player, turn)| (PeerId(player.0).to_string(), turn));
        let mut turns = turns.collect();
        self.add_freed_seats(&mut turns, &settlement, table.rules().bar);
        self.score_roll(&turns, is_come_out);
        self.played += u32::from(settlement.point_after.is_none());
        self.next_roll = Some(table.round().0);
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
    pub fn score(&self, key: &str) -> Option<Score> {
        self.scores.iter().find(|(digits, _)| key.starts_with(*digits)).map(|(_, score)| *score)
    }

    /// Returns the chips that a player can have on the table with winnings that count in full.
    pub fn limit(&self, key: &str) -> u64 {
        self.score(key).unwrap_or_else(|| self.entry(self.played)).limit(self.stake())
    }

    /// Whether a player with this result has played enough for a place.
    pub const fn has_place(&self, score: Score) -> bool {
        score.skipped <= self.length() / 2
    }

    /// Returns the rules as three sentences.
    pub fn rules(&self) -> [String; 3] {
        let [first, second, third] = self.stakes;
        [
            format!(
                "Everybody starts with {}, and the top score after three rounds wins.",
                self.chips
            ),
            format!(
                "Bet the stake on Pass or Don't pass at every come-out: {first}, then {second}, \
                 then {third}."
            ),
            "A stake that you skip counts as lost.".into(),
        ]
    }

    /// Plays the returned line bets as if they were up. Charging them as missed would punish a
    /// locked phone, and waiving them would let a leader avoid the risk.
    fn add_freed_seats(&mut self, turns: &mut BTreeMap<String, Turn>, roll: &Settlement, bar: Bar) {
        for seat in self.freed.iter_mut().filter(|it| !it.is_over && it.roll <= roll.round.0) {
            let turn = turns.entry(seat.player.clone()).or_default();
            seat.is_over = turn.line.stakes > 0 || roll.point_after.is_none();
            if turn.line.stakes > 0 {
                continue;
            }
            turn.side = seat.line.into();
            turn.line.stakes = seat.line.unsigned_abs();
            turn.line.net = match (roll.point_before, roll.dice.total(), bar) {
                _ if roll.point_after.is_some() => 0,
                (None, 2, Bar::Two) | (None, 3, Bar::Three) | (None, 12, Bar::Twelve)
                    if turn.side < 0 =>
                {
                    0
                }
                (None, 2 | 3 | 12, _) | (Some(_), 7, _) => -turn.side,
                _ => turn.side,
            };
        }
    }

    fn score_roll(&mut self, turns: &BTreeMap<String, Turn>, is_come_out: bool) {
        let entry = self.entry(self.played + u32::from(!is_come_out));
        for key in turns.keys() {
            if self.scores.len() < MAX_PLAYERS && !self.scores.contains_key(key) {
                self.scores.insert(key.clone(), entry);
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

    /// Returns the start of a player who has `skipped` the first come-outs. It is no better than
    /// last place, so that nobody escapes their losses with a new key.
    fn entry(&self, skipped: u32) -> Score {
        let missed = self.stakes_through(skipped);
        let mut entry = Score { score: 0, missed, skipped };
        entry.add(i128::from(self.chips) - i128::from(missed));
        entry.score = self.scores.values().map(|it| it.score).fold(entry.score, i64::min);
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

impl Turn {
    const fn group(&mut self, bet: Bet) -> &mut Bets {
        if matches!(bet, Bet::Pass | Bet::DontPass) { &mut self.line } else { &mut self.others }
    }
}

impl Bets {
    /// Returns the part of `net` that counts. Chips above the `limit` can lose, but not win.
    fn counted(self, limit: u64) -> i128 {
        if self.net > 0 && self.stakes > limit {
            self.net.saturating_mul(limit.into()) / i128::from(self.stakes)
        } else {
            self.net
        }
    }
}

/// Returns the stakes of everybody who has a seat.
fn turns(table: &Table) -> BTreeMap<Player, Turn> {
    let seats = table.seats().iter().map(|seat| (seat.player, Turn::default()));
    let mut turns: BTreeMap<_, _> = seats.collect();
    for (player, bet, stake) in table.bets() {
        let turn = turns.entry(player).or_default();
        turn.group(bet).stakes += stake.0;
        if bet == Bet::Pass {
            turn.side += i128::from(stake.0);
        } else if bet == Bet::DontPass {
            turn.side -= i128::from(stake.0);
        }
    }
    turns
}
