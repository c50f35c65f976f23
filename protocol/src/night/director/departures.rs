//! The seats that the host frees: those of a tournament's players who are offline, of a shooter who is
//! skipped, and of those who are banned.
//!
//! A removal returns a line bet before its come-out roll, and no receipt would show that stake. In a
//! tournament, such a seat therefore stays until the roll is thrown.

use alloc::vec::Vec;
use core::mem;

use serde::{Deserialize, Serialize};

use super::{Action, ChoiceError, Director, Scene, Table, Tonight, tournament};
use crate::collections::{SortedMap, SortedSet};
use crate::identity::PeerId;

/// The removals that the host has chosen, and those that wait for a roll.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Departures {
    /// The banned players whom the table does not list yet.
    pub(super) bans: SortedSet<PeerId>,
    /// The shooter to skip, and the round for which that holds.
    #[serde(skip)]
    skip: Option<(PeerId, u64)>,
    /// The offline players for whose stake the table waits, each with its round.
    awaited: SortedMap<PeerId, u64>,
    /// Whether the table is paused so that no bet can overtake a removal.
    is_pausing: bool,
}

impl Departures {
    pub(super) fn is_unused(&self) -> bool {
        *self == Self::default()
    }

    pub(super) fn ban(&mut self, player: PeerId) {
        self.bans.insert(player);
    }

    /// Notes that the table is paused for another reason, or is about to be. That pause must stay.
    pub(super) const fn yield_pause(&mut self) {
        self.is_pausing = false;
    }

    /// Returns the offline players whose seats can go. A line bet that has stayed up after its roll
    /// is not waited for again.
    fn absent(&mut self, scene: &Scene, table: &Table) -> Vec<PeerId> {
        let offline = tournament::people(scene, table).filter(|key| scene.offline.contains(*key));
        let mut offline = Vec::from_iter(offline.copied());
        self.awaited.retain(|key, round| offline.contains(key) && *round <= table.round);
        offline.retain(|key| {
            !table.holds_stake(key)
                || *self.awaited.entry(*key).or_insert(table.round) < table.round
        });
        offline
    }
}

impl Director {
    /// Has the dice passed on from `player`. If a tournament's stake holds the seat, the table does
    /// that itself, once the shooter's time is up.
    pub(super) fn choose_skip(
        &mut self,
        table: Option<&Table>,
        player: PeerId,
    ) -> Result<(), ChoiceError> {
        let table = table.filter(|table| table.shooter == Some(player));
        let table = table.ok_or(ChoiceError::NotShooter)?;
        if table.is_rolling {
            return Err(ChoiceError::Rolling);
        }
        if table.seats.iter().all(|(key, seat)| seat.is_leaving || *key == player) {
            return Err(ChoiceError::NobodyElse);
        }
        self.tonight.departures.skip = Some((player, table.round));
        Ok(())
    }

    /// Notes that the host itself removes or readmits a player, which overrules the director.
    pub(in crate::night) fn leave_seat_to_host(&mut self, player: &PeerId) {
        self.tonight.unseating.remove(player);
        self.tonight.departures.bans.remove(player);
    }

    /// Whether a removal would return a stake of the running tournament.
    pub(in crate::night) fn protects_stake(&self, table: &Table, player: &PeerId) -> bool {
        self.tournament().is_some_and(|own| !own.is_over()) && table.holds_stake(player)
    }

    /// Whether a ban waits for a roll.
    pub(in crate::night) fn is_leaving(&self, player: &PeerId) -> bool {
        self.tonight.departures.bans.contains(player)
    }

    pub(super) fn follow_departures(&mut self, scene: &Scene, table: &Table) -> Vec<Action> {
        let mut departures = mem::take(&mut self.tonight.departures);
        departures.skip.take_if(|(key, round)| {
            (table.shooter, table.round) != (Some(*key), *round) || self.protects_stake(table, key)
        });
        self.tonight.unseating.retain(|key| !departures.bans.contains(key));
        departures.bans.retain(|key| !table.removed.contains(key));
        // A removal that was only meant to free the seat must not outlast a crash.
        self.tonight.unseating.retain(|key| table.removed.contains(key));
        let mut actions =
            Vec::from_iter(self.tonight.unseating.iter().copied().map(Action::Readmit));
        let mut absent = departures.absent(scene, table);
        match self.tournament() {
            Some(scores) if !table.is_paused && !table.is_rolling => {
                // The table is about to rest, and their seats can wait for them.
                let keeps_seats = tournament::is_everybody_offline(scene, table)
                    || tournament::needs_rest(scores, scene, table)
                        && !self.tonight.is_rest_waived
                        && !table.is_last_hand;
                absent.retain(|_| !keeps_seats);
            }
            Some(_) | None => absent.clear(),
        }
        let bans = departures.bans.iter().filter(|key| !self.protects_stake(table, key));
        let bans = Vec::from_iter(bans.copied());
        let mut chosen = bans.iter().chain(departures.skip.iter().map(|(key, _)| key));
        let may_bet = self.tournament().is_some()
            && !table.is_paused
            && chosen.any(|key| table.seated(key).is_some() && !scene.offline.contains(key));
        let Tonight { unseating, hold, .. } = &mut self.tonight;
        departures.is_pausing &= hold.is_none();
        if may_bet && !departures.is_pausing {
            departures.is_pausing = true;
            actions.push(Action::Pause);
        } else {
            // A table that refuses the pause must not keep the host from its tools.
            let skipped = departures.skip.take().map(|(key, _)| key);
            absent.retain(|key| !departures.bans.contains(key) && Some(*key) != skipped);
            for key in absent.into_iter().chain(skipped) {
                unseating.insert(key);
                actions.push(Action::Unseat(key));
            }
            actions.extend(bans.into_iter().map(Action::Ban));
            departures.is_pausing &= table.is_paused;
            actions.extend(departures.is_pausing.then_some(Action::Resume));
        }
        self.tonight.departures = departures;
        actions
    }
}
