//! The pauses that the director makes: a player's break, and a rest while players are away.

use core::mem;

use super::{Action, BREAK_INTERVAL_MS, BREAK_MS, Director, REST_MS, Scene, Table, tournament};
use crate::identity::PeerId;
use crate::night::{Hold, HoldKind};

/// A pause can be lost in a crash, but a table that has used up its pauses refuses every one.
const PAUSE_ATTEMPTS: u8 = 3;

impl Director {
    /// Drops the hold of a table that is not paused. A rest is then waived if the host or the table
    /// has ended it, or if the table cannot be paused.
    pub(super) fn observe_hold(&mut self, table: &Table) {
        let tonight = &mut self.tonight;
        let is_rest = tonight.hold.as_ref().is_some_and(|hold| hold.kind == HoldKind::Rest);
        let was_seen = mem::replace(&mut tonight.is_rest_seen, is_rest && table.is_paused);
        if table.is_paused {
            tonight.failed_pauses = 0;
            return;
        }
        tonight.hold = None;
        if is_rest && !tonight.is_hold_over {
            tonight.failed_pauses += 1;
            if was_seen || tonight.failed_pauses == PAUSE_ATTEMPTS {
                tonight.is_rest_waived = true;
                tonight.failed_pauses = 0;
            }
        }
    }

    /// Resuming restarts the shooter's time, so there is one break per roll, however many ask.
    pub(super) fn may_have_break(&self, table: &Table, player: &PeerId) -> bool {
        let next = &self.tonight.next_break;
        let is_due = table.round >= next.round && !next.players.contains_key(player);
        is_due && !table.is_paused && !table.is_closing && table.seated(player).is_some()
    }

    pub(super) fn begin_break(&mut self, scene: &Scene, player: PeerId) {
        let next = &mut self.tonight.next_break;
        next.round = scene.table.as_ref().map_or(0, |table| table.round + 1);
        next.players.insert(player, scene.now_ms + BREAK_INTERVAL_MS);
        self.tonight.hold = Some(Hold::new(HoldKind::Break, Some(player), scene.now_ms + BREAK_MS));
        self.tonight.is_hold_over = false;
    }

    pub(super) fn follow_hold(&mut self, scene: &Scene, table: &Table) -> Option<Action> {
        let now_ms = scene.now_ms;
        let is_deserted = match self.tournament() {
            Some(scores) => tournament::needs_rest(scores, scene, table),
            None => self.is_deserted(table),
        };
        let is_tournament = self.tournament().is_some();
        let tonight = &mut self.tonight;
        tonight.is_rest_waived &= is_deserted;
        // A host who calls the last hand wants the night to end.
        let is_ending = table.is_last_hand && tonight.called_in.is_none();
        let may_rest = is_deserted && !is_ending && tonight.plays_on.is_none();
        let Some(hold) = &tonight.hold else {
            if table.is_paused || !may_rest || tonight.is_rest_waived {
                return None;
            }
            tonight.hold = Some(Hold::new(HoldKind::Rest, None, now_ms + REST_MS));
            tonight.is_hold_over = false;
            return Some(Action::Pause);
        };
        // The pause of a new break has not been submitted yet.
        if !table.is_paused {
            return Some(Action::Pause);
        }
        let is_rest = hold.kind == HoldKind::Rest;
        let has_expired = hold.until_ms.is_none_or(|until_ms| now_ms >= until_ms);
        tonight.is_rest_waived |= is_rest && has_expired;
        tonight.is_hold_over |= has_expired || (is_rest && !may_rest);
        // Resuming first would give the remaining guest a roll.
        let must_rest = may_rest && !tonight.is_rest_waived && is_tournament;
        if tonight.is_hold_over && must_rest {
            tonight.hold = Some(Hold::new(HoldKind::Rest, None, now_ms + REST_MS));
            tonight.is_hold_over = false;
        }
        tonight.is_hold_over.then_some(Action::Resume)
    }

    /// Whether a tournament goes on although over half of its players are offline, which the host
    /// should be told. That follows a rest's end or the last hand.
    pub(crate) fn plays_without_majority(&self, scene: &Scene) -> bool {
        let Some((scores, table)) = self.tournament().zip(scene.table.as_ref()) else {
            return false;
        };
        let goes_on = !table.is_paused && !scores.is_over() && self.tonight.hold.is_none();
        goes_on && tournament::is_majority_offline(scores, scene, table)
    }

    /// Whether people have bets up, all of them are away, and no program waits for rolls.
    fn is_deserted(&self, table: &Table) -> bool {
        let at_stake = table.seats.iter().filter(|(key, seat)| {
            self.pages.contains(*key) && !self.bots.contains(*key) && seat.has_bets
        });
        let mut at_stake = at_stake.filter(|(_, seat)| !seat.is_leaving).peekable();
        at_stake.peek().is_some()
            && at_stake.all(|(_, seat)| seat.is_away)
            && !table.seats.iter().any(|(key, seat)| self.is_program(key, seat))
    }
}
