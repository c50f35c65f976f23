//! A tournament's commentary: the latest roll's news, each player's totals, and the awards
//! (`docs/nights.md`, The story). None of it affects a score.

use alloc::vec::Vec;

use serde::Serialize;

use super::awards::{Award, Feats, distribute};
use super::{Roll, Tournament};
use crate::collections::SortedMap;
use crate::identity::PeerId;

/// The course of a tournament, up to its latest scored roll.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Story {
    /// The table's round of the latest roll.
    pub round: Option<u64>,
    /// That roll's effect on each score.
    pub changes: SortedMap<PeerId, ScoreChange>,
    /// That roll's news, most important first.
    pub events: Vec<StoryEvent>,
    /// The parts of each score.
    pub totals: SortedMap<PeerId, Totals>,
    #[serde(skip)]
    feats: SortedMap<PeerId, Feats>,
}

/// One roll's effect on a score.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ScoreChange {
    /// The result of the bets, as far as it counts.
    pub bets: i64,
    /// The part of the stake that was not bet.
    pub missed: u64,
}

/// The parts of a score, which is `start + won - lost - missed`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Totals {
    /// The starting score. A latecomer's is lower if the terms have capped it.
    pub start: i64,
    /// The sum of the rolls whose bets gained.
    pub won: u64,
    /// The sum of the rolls whose bets lost.
    pub lost: u64,
    /// The stakes that were not bet, including those before the player's arrival.
    pub missed: u64,
}

/// A result of a roll that is worth announcing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
#[non_exhaustive]
pub enum StoryEvent {
    /// A score has fallen to zero or below.
    Bust {
        /// The player.
        key: PeerId,
    },
    /// The first place has changed, and not everybody shares it.
    Lead {
        /// The players who have it now.
        keys: Vec<PeerId>,
    },
    /// A player has won a [big](super::Risk::Big) amount.
    BigWin {
        /// The player.
        key: PeerId,
        /// The chips.
        amount: u64,
    },
    /// A player has lost a big amount, and still has a score above zero.
    BigLoss {
        /// The player.
        key: PeerId,
        /// The chips.
        amount: u64,
    },
    /// The next come-out is the last.
    LastComeOut,
    /// The next come-out begins a round.
    Round {
        /// Its number, from 1.
        round: u32,
        /// Its stake.
        stake: u64,
    },
    /// A player has not bet the whole stake.
    Missed {
        /// The player.
        key: PeerId,
        /// The missing chips.
        amount: u64,
    },
}

impl Story {
    /// Has `tournament` score its next roll, and notes the effects.
    pub(in crate::night) fn add_roll(&mut self, tournament: &mut Tournament, roll: &Roll) {
        if tournament.is_over() {
            return;
        }
        let (before, roll) = (tournament.clone(), &*roll.counted_by(tournament));
        tournament.add_roll(roll);
        let leaders = tournament.leaders();
        // Nobody leads while everybody is level.
        let has_leader = !leaders.is_empty() && leaders.len() < tournament.scores.len();
        self.round = Some(roll.round);
        self.changes.clear();
        // An excluded player who returns starts afresh.
        self.totals.retain(|key, _| before.scores.contains_key(key));
        self.feats.retain(|key, _| before.scores.contains_key(key));
        let (mut busts, mut big, mut missed) = (Vec::new(), Vec::new(), Vec::new());
        for (key, now) in &tournament.scores {
            let old = before.position(key, !roll.is_come_out).result;
            let mut change = ScoreChange { bets: 0, missed: now.missed.saturating_sub(old.missed) };
            change.bets =
                now.score.saturating_sub(old.score).saturating_add_unsigned(change.missed);
            self.changes.insert(*key, change);
            let start = old.score.saturating_add_unsigned(old.missed);
            let totals = self.totals.entry(*key);
            totals.or_insert(Totals { start, missed: old.missed, won: 0, lost: 0 }).add(change);
            let feats = self.feats.entry(*key).or_insert_with(|| Feats::new(old.score));
            feats.add_roll(key, roll, change, now.score, has_leader && leaders.contains(key));

            let (key, amount) = (*key, change.bets.unsigned_abs());
            if change.missed > 0 {
                missed.push(StoryEvent::Missed { key, amount: change.missed });
            }
            let is_big = before.is_big(old.score, amount);
            if old.score > 0 && now.score <= 0 {
                busts.push(StoryEvent::Bust { key });
            } else if is_big && change.bets > 0 {
                big.push(StoryEvent::BigWin { key, amount });
            } else if is_big {
                big.push(StoryEvent::BigLoss { key, amount });
            }
        }
        self.events = busts;
        if has_leader && leaders != before.leaders() {
            self.events.push(StoryEvent::Lead { keys: leaders });
        }
        self.events.extend(big);
        if roll.ends_come_out && tournament.come_outs_left() == 1 {
            self.events.push(StoryEvent::LastComeOut);
        }
        if tournament.round() != before.round() {
            let (round, stake) = (tournament.round(), tournament.stake());
            self.events.push(StoryEvent::Round { round, stake });
        }
        self.events.extend(missed);
    }

    /// Returns one award for each player of `tournament`, by place. It is empty until the end.
    pub fn awards(&self, tournament: &Tournament) -> Vec<Award> {
        if !tournament.has_ended && !tournament.is_over() {
            return Vec::new();
        }
        let rows = tournament.standings().into_iter();
        let players = rows.filter_map(|row| self.feats.get_key_value(&row.key));
        distribute(&Vec::from_iter(players))
    }
}

impl Totals {
    const fn add(&mut self, change: ScoreChange) {
        let sum = if change.bets > 0 { &mut self.won } else { &mut self.lost };
        *sum = sum.saturating_add(change.bets.unsigned_abs());
        self.missed = self.missed.saturating_add(change.missed);
    }
}
