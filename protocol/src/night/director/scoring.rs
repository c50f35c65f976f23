//! The director's scoring of a tournament, and its [`Record`].
//!
//! Before each step, the driver feeds the rolls that [`Director::wanted_roll`] names. After it, the
//! driver stores the director, and only then signs [`Director::records`]. It also hands back what
//! other nodes have kept, in case a restore has lost it: see [`Director::hear`].

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Director, Lobby, Scene, Table};
use crate::chain::TableId;
use crate::identity::PeerId;
use crate::night::record::MAX_RESTARTS;
use crate::night::{
    Audit, NightId, NightResults, Record, Restart, Roll, Ruling, RulingKind, Stage, Terms,
    Tournament, parse_peer,
};
use crate::time::BlockTime;
use crate::wire::{Hash, List};

/// The parts of a night's record beside its tournament. A night from release 0.7.0 has none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Recording {
    number: u32,
    table: u32,
    /// The latest terms, which a cancelled tournament keeps.
    terms: Terms,
    /// 0 until the first record.
    revision: u64,
    /// The start of that record's hash, for noticing changes.
    content: u32,
    restarts: Vec<Restart>,
    /// The rolls before this one have their rulings, and are only being scored again.
    ruled_until: u64,
    is_abandoned: bool,
    /// The highest revision that this state includes, by the id of the restart that made it.
    known: BTreeMap<u64, u64>,
}

impl Director {
    /// Returns the table and round of the next roll to score. The driver answers with
    /// [`add_roll`](Self::add_roll) or [`note_missing_roll`](Self::note_missing_roll), until there
    /// is none. If its node is busy, it can take the step first.
    pub fn wanted_roll(&mut self, scene: &Scene) -> Option<(TableId, u64)> {
        self.note_restart(scene);
        let is_tonight = scene.started_ms == self.tonight.results.started_ms;
        let recording = &mut self.tonight.recording;
        let tournament = self.tonight.results.tournament.as_mut()?;
        let table = match recording {
            Some(recording) if !is_tonight && recording.table != scene.table_id => recording.table,
            // The next night has kept the table, so its rolls cannot be told apart.
            _ if !is_tonight => return None,
            _ => scene.table_id,
        };
        let round = if is_tonight { scene.table.as_ref().map(|table| table.round) } else { None };
        // A restore has undone a roll, or the close.
        if let Some(round) = round
            && (tournament.next_roll > Some(round) || tournament.has_ended)
        {
            tournament.rewind(self.tonight.first_round, round);
            if let Some(recording) = recording {
                recording.restart(scene.now_ms, round);
                recording.ruled_until = round;
                // The rolls may yet come back from a friend's node, with the rulings just dropped.
                recording.known.clear();
            }
        }
        let next = tournament.next_roll?;
        if tournament.is_over() && round.is_none() && recording.is_some() {
            tournament.has_ended = true;
        }
        let is_due = !tournament.is_over() && !tournament.has_ended;
        (is_due && round.is_none_or(|round| next < round)).then_some((TableId(table), next))
    }

    /// Scores the wanted roll, from a verified receipt.
    pub fn add_roll(&mut self, scene: &Scene, roll: &Roll) {
        let may_rule = self.may_rule();
        let Some(tournament) = &mut self.tonight.results.tournament else { return };
        if may_rule {
            for key in roll.turns.keys() {
                tournament.set_excluded(key, !scene.may_compete(key));
            }
        }
        tournament.add_roll(roll);
    }

    /// Notes that the node has no receipt for the wanted roll. Returns whether the roll is lost,
    /// which the host should be told; otherwise the table has closed before it.
    pub fn note_missing_roll(&mut self, scene: &Scene) -> bool {
        let is_open = scene.table.is_some() && scene.started_ms == self.tonight.results.started_ms;
        let may_rule = self.may_rule();
        let Some(tournament) = &mut self.tonight.results.tournament else { return false };
        let roll = tournament.next_roll.unwrap_or_default();
        if is_open {
            // Waiting for blocks that this node never had would stop the tournament for good.
            tournament.lose_roll();
        } else {
            tournament.has_ended = true;
        }
        if !may_rule && let Some(recording) = &mut self.tonight.recording {
            // Earlier records have scored this roll.
            recording.restart(scene.now_ms, roll);
            recording.ruled_until = roll;
        }
        is_open
    }

    /// Returns the records to sign: those of the latest night and of the one before it.
    pub fn records(&self, host: PeerId) -> impl Iterator<Item = Record> {
        let previous = self.previous.as_ref().zip(self.earlier.back());
        let tonight = self.tonight.recording.as_ref().zip(Some(&self.tonight.results));
        let nights = previous.into_iter().chain(tonight).filter(|(own, _)| own.revision > 0);
        nights.filter_map(move |(recording, results)| recording.record(host, results))
    }

    /// Takes note of a verified record of this host that its node holds. Returns whether it has
    /// something that this state has lost. The driver then runs an [`Audit`] of that record alone,
    /// and passes it to [`recover_from`](Self::recover_from).
    pub fn hear(&mut self, scene: &Scene, record: &Record) -> bool {
        let started_ms = record.night.started.as_millis();
        if started_ms != scene.started_ms || started_ms != self.tonight.results.started_ms {
            return false;
        }
        let has_rolls = scene.table.as_ref().is_none_or(|table| table.round >= record.next_roll);
        let Some(recording) = &mut self.tonight.recording else { return has_rolls };
        let author = record.restarts.last().map_or(0, |restart| restart.id);
        if recording.known.get(&author) >= Some(&record.revision) {
            return false;
        }
        // Nodes keep the highest revision, so the next one must be above this.
        if recording.revision <= record.revision {
            (recording.revision, recording.content) = (record.revision, 0);
        }
        has_rolls
    }

    /// Takes over the terms and rulings of a record that [`hear`](Self::hear) has asked for, unless
    /// a restore has undone its rolls. The audit must want no further roll of that record.
    pub fn recover_from(&mut self, scene: &Scene, audit: &Audit) {
        let record = audit.dossier().latest();
        let first_roll = record.terms.first_roll;
        // Without a roll, the host may have chosen other terms since.
        let is_binding = record.next_roll > first_roll || self.tonight.recording.is_none();
        let is_usable = audit.has_same_rolls() && record.stage != Stage::Cancelled;
        if is_usable && (is_binding || self.has_terms(record.terms)) {
            self.adopt(scene, record);
        }
        let recording = self.tonight.recording.get_or_insert_with(|| {
            // The night is an ordinary one now, which cancels that tournament.
            let mut recording = Recording::new(scene, record.terms);
            recording.restart(scene.now_ms, first_roll);
            recording
        });
        if recording.revision <= record.revision {
            (recording.revision, recording.content) = (record.revision, 0);
        }
        recording.remember(record.restarts.last().map_or(0, |restart| restart.id), record.revision);
    }

    /// Notes new terms, before the first roll.
    pub(super) fn record_terms(&mut self, scene: &Scene) {
        let first_roll = self.tonight.first_round;
        let recording = &mut self.tonight.recording;
        if let Some(tournament) = &self.tonight.results.tournament {
            let terms = tournament.terms(first_roll);
            recording.get_or_insert_with(|| Recording::new(scene, terms)).terms = terms;
        }
        if let Some(recording) = recording {
            recording.restart(scene.now_ms, first_roll);
        }
    }

    /// Drops the scores of those who are no longer invited, and notes who is banned.
    pub(super) fn follow_members(&mut self, scene: &Scene, table: &Table) {
        let may_rule = self.may_rule();
        let Some(tournament) = &mut self.tonight.results.tournament else { return };
        if !may_rule || tournament.has_ended {
            return;
        }
        let outsiders = tournament.scores.keys().filter(|key| !scene.may_compete(key));
        for key in Vec::from_iter(outsiders.cloned()) {
            tournament.set_excluded(&key, true);
        }
        let is_banned =
            |key: &&String| table.removed.contains(*key) && !self.tonight.unseating.contains(key);
        tournament.banned = tournament.scores.keys().filter(is_banned).cloned().collect();
    }

    /// Ends the tournament of a night that another has followed.
    pub(super) fn abandon_tournament(&mut self) {
        if let Some(tournament) = &mut self.tonight.results.tournament
            && let Some(recording) = &mut self.tonight.recording
        {
            recording.is_abandoned = !core::mem::replace(&mut tournament.has_ended, true);
            recording.ruled_until = 0;
        }
        self.revise();
    }

    /// Gives the record a new revision if it has changed. A night in its lobby has none yet.
    pub(super) fn revise(&mut self) {
        let is_waiting = self.lobby() == Lobby::Waiting;
        let results = &self.tonight.results;
        let Some(recording) = &mut self.tonight.recording else { return };
        if recording.revision == 0 && (is_waiting || results.tournament.is_none()) {
            return;
        }
        let Some(record) = recording.record(PeerId([0; 32]), results) else { return };
        let Hash([first, second, third, fourth, ..]) =
            Hash::of("bitcraps 2026 night revision", &Record { revision: 0, ..record });
        let content = u32::from_le_bytes([first, second, third, fourth]);
        if core::mem::replace(&mut recording.content, content) != content {
            recording.revision = recording.revision.saturating_add(1);
            let own = recording.restarts.last().map_or(0, |restart| restart.id);
            recording.remember(own, recording.revision);
        }
    }

    /// Notes a start of the program, whose stored state may be from a backup.
    pub(super) fn note_restart(&mut self, scene: &Scene) {
        let tournament = self.tonight.results.tournament.as_ref();
        if core::mem::take(&mut self.is_restarted)
            && !tournament.is_some_and(|tournament| tournament.has_ended)
            && let Some(recording) = &mut self.tonight.recording
        {
            let next = tournament.and_then(|tournament| tournament.next_roll);
            let roll = next.unwrap_or(recording.terms.first_roll).max(recording.ruled_until);
            recording.restart(scene.now_ms, roll);
        }
    }

    /// Whether the next roll is scored for the first time.
    fn may_rule(&self) -> bool {
        let next = self.tournament().and_then(|tournament| tournament.next_roll);
        self.tonight.recording.as_ref().is_none_or(|own| next >= Some(own.ruled_until))
    }

    fn has_terms(&self, terms: Terms) -> bool {
        self.tournament().is_some_and(|own| own.terms(self.tonight.first_round) == terms)
    }

    /// Combines the record's rulings with the later ones of this state, and scores again.
    fn adopt(&mut self, scene: &Scene, record: &Record) {
        let has_terms = self.has_terms(record.terms);
        let continued = if has_terms { self.tournament() } else { None };
        let scored = continued.and_then(|own| own.next_roll);
        let own = continued.and_then(Tournament::rulings).unwrap_or_default();
        let kept = Vec::from_iter(record.rulings.iter().filter(|ruling| is_kept(record, ruling)));
        let later = own.iter().filter(|own| own.roll >= record.next_roll && !kept.contains(own));
        let rulings = Vec::from_iter(kept.iter().copied().chain(later).copied());
        let mut tournament = Tournament::on(record.terms).with_rulings(&rulings);
        tournament.banned = record.before_first_roll().banned;
        // An open table shows its bans.
        let has_bans =
            scene.table.is_some() || continued.is_some_and(|own| own.banned == tournament.banned);
        if has_terms && has_bans && tournament.rulings() == Some(own) {
            return;
        }
        self.settings.tournament = Some(record.terms.come_outs);
        self.settings.is_fair = record.terms.is_fair;
        self.tonight.first_round = record.terms.first_roll;
        self.tonight.contest.set_level(Some(record.terms.chips));
        self.tonight.results.tournament = Some(tournament);
        self.record_terms(scene);
        if let Some(recording) = &mut self.tonight.recording {
            recording.ruled_until = record.next_roll.max(scored.unwrap_or_default());
        }
    }
}

/// Whether a ruling of a recovered record is taken over. The host decides anew who competes in the
/// roll that it had not scored.
fn is_kept(record: &Record, ruling: &Ruling) -> bool {
    ruling.roll < record.next_roll
        || record.is_final()
        || matches!(ruling.kind, RulingKind::FreedSeat { .. })
}

impl Recording {
    fn new(scene: &Scene, terms: Terms) -> Self {
        Self {
            number: scene.night,
            table: scene.table_id,
            terms,
            revision: 0,
            content: 0,
            restarts: Vec::new(),
            ruled_until: 0,
            is_abandoned: false,
            known: BTreeMap::new(),
        }
    }

    /// Notes that earlier records may differ from `roll` on.
    fn restart(&mut self, now_ms: u64, mut roll: u64) {
        if self.restarts.len() == MAX_RESTARTS {
            // The new restart must account for all that the oldest did.
            roll = roll.min(self.restarts.remove(0).roll);
        }
        let mut id = now_ms;
        while self.restarts.iter().any(|restart| restart.id == id) {
            id = id.wrapping_add(1);
        }
        self.restarts.push(Restart { id, roll });
    }

    fn remember(&mut self, author: u64, revision: u64) {
        let known = self.known.entry(author).or_default();
        *known = revision.max(*known);
        if self.known.len() > 4 * MAX_RESTARTS {
            self.known.pop_first();
        }
    }

    /// Returns `None` while rolls are being scored again, and if a list is too long.
    fn record(&self, host: PeerId, results: &NightResults) -> Option<Record> {
        let cancelled = Tournament::on(self.terms);
        let (tournament, stage) = match &results.tournament {
            None => (&cancelled, Stage::Cancelled),
            Some(tournament) if self.is_abandoned => (tournament, Stage::Abandoned),
            Some(tournament) if tournament.has_ended => (tournament, Stage::Ended),
            Some(tournament) => (tournament, Stage::Running),
        };
        let next_roll = tournament.next_roll?;
        if next_roll < self.ruled_until && !tournament.is_over() {
            return None;
        }
        let scores = tournament.scores.iter().map(|(key, score)| Some((parse_peer(key)?, *score)));
        let banned = tournament.banned.iter().map(|key| parse_peer(key));
        Some(Record {
            night: NightId { host, started: BlockTime(results.started_ms) },
            number: self.number,
            table: TableId(self.table),
            revision: self.revision,
            restarts: List::new(self.restarts.clone()).ok()?,
            terms: tournament.terms(self.terms.first_roll),
            rulings: List::new(tournament.rulings()?).ok()?,
            banned: List::new(banned.collect::<Option<_>>()?).ok()?,
            stage,
            next_roll,
            rolls_hash: tournament.rolls_hash(),
            played: tournament.played,
            scores: List::new(scores.collect::<Option<_>>()?).ok()?,
        })
    }
}
