//! A player's own memory of their line bets, which checks the host's claims about a freed seat.
//!
//! A freed seat returns its bet before the roll, so no receipt shows it. The witness objects only
//! if it is certain, provided that no other device plays with the same key.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Alarm, line_of};
use crate::block::Height;
use crate::craps::{Player, Table};
use crate::identity::PeerId;

/// The line bets that one device has seen its player make, at one table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeatWitness {
    player: PeerId,
    /// The latest round that was seen.
    round: Option<u64>,
    /// The line bet at each come-out that was seen, by round; `None` if it is uncertain.
    lines: BTreeMap<u64, Option<i64>>,
    /// The rounds of the operations that may still change a line bet, each with its block once it is
    /// final. Any other stays until its round is over, because a refusal or a timeout can be wrong.
    pending: Vec<(u64, Option<Height>)>,
}

impl SeatWitness {
    /// The number of come-outs that are remembered, which is over three times the longest night's.
    const MAX_LINES: usize = 1024;

    /// Returns a witness that has seen nothing.
    pub const fn new(player: PeerId) -> Self {
        Self { player, round: None, lines: BTreeMap::new(), pending: Vec::new() }
    }

    /// Notes the proved state of the table after the block at `height`.
    pub fn observe(&mut self, table: &Table, height: Height) {
        let (round, player) = (table.round().0, Player(self.player.0));
        self.pending.retain(|(bet_round, included)| {
            *bet_round >= round && included.is_none_or(|included| included > height)
        });
        let is_betting = self.is_betting();
        let before = self.round.replace(round);
        // A restore has undone rolls, and may have undone a bet in this round.
        if before > Some(round) {
            self.lines.split_off(&round);
            self.lines.insert(round, None);
        }
        if table.point().is_some() {
            return;
        }
        let line = line_of(table, player);
        let is_seated = table.seats().iter().any(|seat| seat.player == player);
        // A bet may have been returned already: one from before the witness began, or one that has
        // stayed up from an earlier come-out, as Don't pass does after a push.
        let has_seen_start = is_seated && (before.is_some() || table.is_paused());
        let known = self.lines.entry(round).or_insert(has_seen_start.then_some(0));
        if is_betting {
            *known = None;
        } else if line != 0 {
            *known = Some(line);
        } else if is_seated && *known != Some(0) {
            // The player has taken the bet down, or has sat down again after it was returned.
            *known = None;
        }
        if self.lines.len() > Self::MAX_LINES {
            self.lines.pop_first();
        }
    }

    /// Notes that the player submits an operation that can change the line bet in `round`.
    pub fn note_bet(&mut self, round: u64) {
        self.lines.insert(round, None);
        self.pending.push((round, None));
    }

    /// Notes that one such operation for `round` is in the block at `height`.
    pub fn note_final(&mut self, round: u64, height: Height) {
        if let Some((_, included)) =
            self.pending.iter_mut().find(|pending| **pending == (round, None))
        {
            *included = Some(height);
        }
    }

    /// Whether an operation may still change the line bet, beyond the latest observed state.
    pub const fn is_betting(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Returns the alarm if the host claims another `line` for this witness's player.
    pub(super) fn objection(&self, player: PeerId, roll: u64, line: i64) -> Option<Alarm> {
        let (round, seen) = self.lines.range(..=roll).next_back()?;
        let mut seen = (*seen)?;
        if *round < roll {
            // The device has made no bet since, and only Don't pass can stay up for another come-out.
            if seen < 0 || Some(roll) > self.round {
                return None;
            }
            seen = 0;
        }
        let is_wrong = player == self.player && seen != line;
        is_wrong.then_some(Alarm::WrongSeat { roll, signed: line, seen })
    }
}
