//! The host's rulings: the inputs of the scores that no receipt shows.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::Tournament;
use super::roll::{Roll, Turn};
use crate::collections::SortedMap;
use crate::identity::PeerId;

/// A decision of the host that affects the scores.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Ruling {
    /// The table's round of the first roll to which it applies.
    pub roll: u64,
    /// The decision.
    pub kind: RulingKind,
}

/// The content of a [`Ruling`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub enum RulingKind {
    /// The player's seat was freed before this come-out, which returned a line bet. Stored by 0.8.0.
    FreedSeat {
        /// The player.
        player: PeerId,
        /// The stake on the pass line, minus that on don't pass.
        line: i64,
    },
    /// The player is no invited member: any score is dropped, and bets do not count.
    Excluded(PeerId),
    /// The player is on the entry list, and enters with a seat at a come-out or a decided bet.
    Included(PeerId),
    /// The roll does not count, because the host's node lacks its block. Stored by 0.8.0.
    LostRoll,
}

/// A seat that the host has freed. That returns a line bet, which still counts for the score.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct FreedSeat {
    /// The table's round of the come-out.
    pub(super) roll: u64,
    /// The player's key.
    player: PeerId,
    /// The stake on the pass line, minus that on don't pass.
    line: i64,
    /// Whether the come-out is decided, or the player has bet on it again.
    pub(super) is_over: bool,
}

/// A change of whether a player may compete.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct Admission {
    /// The table's round from which it applies.
    pub(super) roll: u64,
    /// The player's key.
    player: PeerId,
    /// Whether the player is excluded from then on.
    is_excluded: bool,
}

impl Tournament {
    /// Notes that the host has freed a player's seat before the come-out in the table's round `roll`.
    /// `line` is the player's stake on the pass line, minus that on don't pass.
    pub(super) fn free_seat(&mut self, roll: u64, player: &PeerId, line: i64) {
        match self.freed.iter_mut().find(|seat| seat.roll == roll && seat.player == *player) {
            Some(seat) if line != 0 => seat.line = line,
            Some(_) => {}
            None => self.freed.push(FreedSeat { roll, player: *player, line, is_over: false }),
        }
    }

    pub(in crate::night) fn has_freed_seat_after(&self, roll: u64) -> bool {
        self.freed.iter().any(|seat| seat.roll > roll)
    }

    /// Excludes or includes a player from the next roll on. Repeating it changes nothing.
    pub(in crate::night) fn set_excluded(&mut self, player: &PeerId, is_excluded: bool) {
        let Some(roll) = self.next_roll else { return };
        if self.is_excluded(player) != is_excluded {
            self.add_admission(Admission { roll, player: *player, is_excluded });
        }
        if is_excluded {
            self.scores.remove(player);
        }
    }

    /// Lists the rulings in the order of their rolls.
    pub(in crate::night) fn rulings(&self) -> Vec<Ruling> {
        let mut rulings = Vec::new();
        for Admission { roll, player, is_excluded } in &self.admissions {
            let kind = if *is_excluded { RulingKind::Excluded } else { RulingKind::Included };
            rulings.push(Ruling { roll: *roll, kind: kind(*player) });
        }
        for FreedSeat { roll, player, line, .. } in &self.freed {
            let kind = RulingKind::FreedSeat { player: *player, line: *line };
            rulings.push(Ruling { roll: *roll, kind });
        }
        let lost = self.lost_rolls.iter();
        rulings.extend(lost.map(|roll| Ruling { roll: *roll, kind: RulingKind::LostRoll }));
        rulings.sort_by_key(|ruling| ruling.roll);
        rulings
    }

    /// Adds `rulings` to a tournament that has had no roll.
    pub(in crate::night) fn with_rulings(mut self, rulings: &[Ruling]) -> Self {
        for &Ruling { roll, kind } in rulings {
            match kind {
                RulingKind::FreedSeat { .. } | RulingKind::LostRoll if self.has_entry_list => {}
                RulingKind::FreedSeat { player, line } => self.free_seat(roll, &player, line),
                RulingKind::Excluded(player) | RulingKind::Included(player) => {
                    let is_excluded = kind == RulingKind::Excluded(player);
                    self.add_admission(Admission { roll, player, is_excluded });
                }
                RulingKind::LostRoll => _ = self.lost_rolls.insert(roll),
            }
        }
        self.advance_to(self.next_roll.unwrap_or_default());
        self
    }

    /// Makes `roll` the next, unless it is lost, and drops the scores that are excluded by then.
    pub(super) fn advance_to(&mut self, mut roll: u64) {
        loop {
            for admission in &self.admissions {
                if admission.roll == roll && admission.is_excluded {
                    self.scores.remove(&admission.player);
                }
            }
            if roll == u64::MAX || !self.lost_rolls.contains(&roll) {
                break;
            }
            roll += 1;
        }
        self.next_roll = Some(roll);
    }

    /// Whether a player's bets on the next roll do not count.
    pub(in crate::night) fn is_excluded(&self, key: &PeerId) -> bool {
        let latest = self
            .admissions
            .iter()
            .rfind(|admission| admission.player == *key && Some(admission.roll) <= self.next_roll);
        latest.map_or(self.has_entry_list, |admission| admission.is_excluded)
    }

    /// Plays the returned line bets as if they were up. Charging them as missed would punish a
    /// locked phone, and waiving them would let a leader avoid the risk.
    pub(super) fn add_freed_seats(&mut self, turns: &mut SortedMap<PeerId, Turn>, roll: &Roll) {
        for seat in self.freed.iter_mut().filter(|seat| !seat.is_over && seat.roll <= roll.round) {
            let turn = turns.entry(seat.player).or_default();
            let has_bet_again = turn.line.stakes > 0;
            seat.is_over = has_bet_again || roll.ends_come_out;
            if !has_bet_again {
                roll.play_line(turn, seat.line);
            }
        }
    }

    fn add_admission(&mut self, admission: Admission) {
        let index = self.admissions.partition_point(|other| other.roll <= admission.roll);
        self.admissions.insert(index, admission);
    }
}
