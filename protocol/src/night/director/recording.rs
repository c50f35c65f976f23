//! The state from which the director makes a night's [`Record`], and its revisions.

use alloc::boxed::Box;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::Scene;
use crate::chain::TableId;
use crate::collections::SortedMap;
use crate::identity::PeerId;
use crate::night::record::MAX_RESTARTS;
use crate::night::{
    Anchor, NightId, NightResults, NightView, Record, Restart, Roll, Stage, Terms, Tournament,
};
use crate::time::BlockTime;
use crate::wire::{Hash, List};

/// The parts of a night's record beside its results.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Recording {
    number: u32,
    pub(super) table: u32,
    pub(super) terms: Terms,
    /// 0 until the first record.
    pub(super) revision: u64,
    /// The start of that record's hash, for noticing changes.
    content: u32,
    pub(super) restarts: Vec<Restart>,
    /// The rolls before this one have their rulings, and are only being scored again.
    pub(super) ruled_until: u64,
    /// Whether the next night has cut the tournament short, as stored by 0.8.0.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    is_abandoned: bool,
    /// The highest revision that this state includes, by the id of the restart that made it.
    pub(super) known: SortedMap<u64, u64>,
    #[serde(default)]
    pub(super) anchor: Option<Anchor>,
    /// The night after its latest step, without the results.
    #[serde(default)]
    pub(super) view: Option<Box<NightView>>,
}

impl Recording {
    pub(super) fn new(scene: &Scene, terms: Terms) -> Self {
        Self {
            number: scene.night,
            table: scene.table_id,
            terms,
            revision: 0,
            content: 0,
            restarts: Vec::new(),
            ruled_until: 0,
            is_abandoned: false,
            known: SortedMap::new(),
            anchor: None,
            view: None,
        }
    }

    /// Whether `anchor` shows that `roll` was thrown in this night of `host`.
    pub(super) fn is_proved_by(
        &self,
        anchor: Option<&Anchor>,
        host: PeerId,
        started_ms: u64,
        roll: &Roll,
    ) -> bool {
        let night = NightId { host, started: BlockTime(started_ms) };
        roll.is_of(anchor, night, self.number, TableId(self.table))
    }

    /// Notes that earlier records may differ from `roll` on.
    pub(super) fn restart(&mut self, now_ms: u64, mut roll: u64) {
        if self.restarts.len() == MAX_RESTARTS {
            // The new restart must account for all that the oldest did.
            roll = roll.min(self.restarts.remove(0).roll);
        }
        // The clock may repeat a value, but ids must be unique.
        let mut id = now_ms;
        while self.restarts.iter().any(|restart| restart.id == id) {
            id = id.wrapping_add(1);
        }
        self.restarts.push(Restart { id, roll });
    }

    /// Notes that the next roll will not be scored, although earlier records may have it.
    pub(super) fn stop_scoring_again(&mut self, now_ms: u64, tournament: &Tournament) {
        if !may_rule(Some(self), tournament) {
            self.ruled_until = tournament.next_roll.unwrap_or_default();
            self.restart(now_ms, self.ruled_until);
        }
    }

    pub(super) fn revise(&mut self, results: &NightResults) {
        // The hash only detects changes, so any key can stand for the host.
        let Some(record) = self.record(PeerId([0; 32]), results) else { return };
        let Hash([first, second, third, fourth, ..]) =
            Hash::of("bitcraps 2026 night revision", &Record { revision: 0, ..record });
        let content = u32::from_le_bytes([first, second, third, fourth]);
        if core::mem::replace(&mut self.content, content) != content {
            self.revision = self.revision.saturating_add(1);
            self.remember(author(&self.restarts), self.revision);
        }
    }

    /// Makes the next revision higher than this one, because nodes keep the highest.
    pub(super) const fn pass(&mut self, revision: u64) {
        if self.revision <= revision {
            // Clearing the hash makes the next `revise` see a change.
            (self.revision, self.content) = (revision, 0);
        }
    }

    pub(super) fn remember(&mut self, author: u64, revision: u64) {
        let known = self.known.entry(author).or_default();
        *known = revision.max(*known);
        if self.known.len() > 4 * MAX_RESTARTS {
            self.known.pop_first();
        }
    }

    /// Returns `None` while rolls are being scored again, and if a list is too long.
    pub(super) fn record(&self, host: PeerId, results: &NightResults) -> Option<Record> {
        let is_in_lobby = self.view.as_ref().is_some_and(|view| view.plan.lobby);
        let none = Tournament::on(self.terms);
        let (tournament, stage) = match &results.tournament {
            None => (&none, Stage::Ordinary),
            Some(own) if self.is_abandoned => (own, Stage::Abandoned),
            Some(own) if own.has_ended => (own, Stage::Ended),
            Some(own) if is_in_lobby && own.next_roll == none.next_roll => (own, Stage::Lobby),
            Some(own) => (own, Stage::Running),
        };
        let next_roll = tournament.next_roll?;
        if !may_rule(Some(self), tournament) {
            return None;
        }
        let results = NightResults { tournament: None, ..results.clone() };
        let night = NightId { host, started: BlockTime(results.started_ms) };
        let view = self.view.as_deref().map(|view| NightView { results, ..view.clone() });
        Some(Record {
            night,
            number: self.number,
            table: TableId(self.table),
            revision: self.revision,
            restarts: List::new(self.restarts.clone()).ok()?,
            terms: tournament.terms(self.terms.first_roll),
            rulings: List::new(tournament.rulings()).ok()?,
            banned: List::new(tournament.banned.iter().copied().collect()).ok()?,
            stage,
            next_roll,
            rolls_hash: tournament.rolls_hash(),
            played: tournament.played,
            scores: List::new(tournament.scores.clone().into_iter().collect()).ok()?,
            anchor: self.anchor.clone().filter(|_| next_roll > self.terms.first_roll),
            view: view.map(Box::new),
        })
    }
}

/// Whether the next roll is scored for the first time.
pub(super) fn may_rule(recording: Option<&Recording>, tournament: &Tournament) -> bool {
    let is_new = |own: &Recording| tournament.next_roll >= Some(own.ruled_until);
    tournament.is_over() || recording.is_none_or(is_new)
}

/// Returns the id of the restart that made a record.
pub(super) fn author(restarts: &[Restart]) -> u64 {
    restarts.last().map_or(0, |restart| restart.id)
}
