//! The director's scoring of a tournament, and its [`Record`].
//!
//! Before each step, the driver feeds the rolls that [`Director::wanted_roll`] names. After it, the
//! driver stores the director, and only then signs [`Director::records`]. It also hands back what
//! other nodes have kept, in case a restore has lost it: see [`Director::hear`].

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Director, Lobby, Scene, Table, Tonight};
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
        self.note_restore(scene);
        if let Some((recording, tournament)) = self.unfinished() {
            if !tournament.is_over() {
                return Some((TableId(recording.table), tournament.next_roll?));
            }
            tournament.has_ended = true;
        }
        let (is_tonight, round) = (self.is_tonight(scene), self.open_round(scene));
        let Tonight { recording, results, is_scored, .. } = &mut self.tonight;
        let tournament = results.tournament.as_mut()?;
        let table = match recording {
            Some(recording) if !is_tonight && recording.table != scene.table_id => recording.table,
            // The next night has kept the table, so its rolls cannot be told apart.
            _ if !is_tonight => return None,
            _ => scene.table_id,
        };
        let next = tournament.next_roll?;
        if tournament.is_over() && round.is_none() && recording.is_some() {
            tournament.has_ended = true;
        }
        *is_scored &= round.is_none();
        let is_due = !tournament.is_over() && !tournament.has_ended && !*is_scored;
        (is_due && round.is_none_or(|round| next < round)).then_some((TableId(table), next))
    }

    /// Scores the wanted roll, from a verified receipt.
    pub fn add_roll(&mut self, scene: &Scene, roll: &Roll) {
        let Some((recording, tournament)) = self.being_scored() else { return };
        if may_rule(recording.as_deref(), tournament) {
            // A restore can undo a player's joining, and with it the seat that was freed.
            tournament.retain_freed_seats(|key| scene.may_compete(key));
            for key in roll.turns.keys() {
                tournament.set_excluded(key, !scene.may_compete(key));
            }
        }
        tournament.add_roll(roll);
    }

    /// Notes that the node has no receipt for the wanted roll. Returns whether the roll is lost,
    /// which the host should be told; otherwise the table has closed before it.
    pub fn note_missing_roll(&mut self, scene: &Scene) -> bool {
        let is_open = self.open_round(scene).is_some() && self.unfinished().is_none();
        let Some((mut recording, tournament)) = self.being_scored() else { return false };
        if let Some(recording) = &mut recording {
            recording.stop_scoring_again(scene.now_ms, tournament);
        }
        if is_open {
            // Waiting for blocks that this node never had would stop the tournament for good.
            tournament.lose_roll();
        } else if recording.is_some() {
            tournament.has_ended = true;
        } else {
            // A night from release 0.7.0 keeps its places, which `has_ended` could change.
            self.tonight.is_scored = true;
        }
        is_open
    }

    /// Returns the records to sign: those of the latest night and of the one before it.
    pub fn records(&self, host: PeerId) -> impl Iterator<Item = Record> {
        let previous = self.previous.as_ref().zip(self.earlier.back());
        let tonight =
            self.tonight.recording.as_ref().map(|recording| (recording, &self.tonight.results));
        let nights = previous.into_iter().chain(tonight).filter(|(own, _)| own.revision > 0);
        nights.filter_map(move |(recording, results)| recording.record(host, results))
    }

    /// Takes note of a verified record of this host that its node holds. Returns whether it has
    /// something that this state has lost. The driver then runs an [`Audit`] of that record alone,
    /// and passes it to [`recover_from`](Self::recover_from).
    pub fn hear(&mut self, scene: &Scene, record: &Record) -> bool {
        if record.night.started.as_millis() != scene.started_ms || !self.is_tonight(scene) {
            return false;
        }
        let has_rolls = scene.table.as_ref().is_none_or(|table| table.round >= record.next_roll);
        let Some(recording) = &mut self.tonight.recording else { return has_rolls };
        if recording.known.get(&author(&record.restarts)) >= Some(&record.revision) {
            return false;
        }
        recording.pass(record.revision);
        has_rolls
    }

    /// Takes over the terms and rulings of a record that [`hear`](Self::hear) has asked for, unless
    /// a restore has undone its rolls. The audit must want no further roll of that record.
    pub fn recover_from(&mut self, scene: &Scene, audit: &Audit) {
        let record = audit.dossier().latest();
        // Without a roll, the host may have chosen other terms since.
        let is_binding = record.has_rolls() || self.tonight.recording.is_none();
        // A host without its file starts the tournament again, which must not replace the first.
        let is_second_start =
            self.tournament().is_some() && self.tonight.first_round < record.terms.first_roll;
        let is_usable =
            audit.has_same_rolls() && record.stage != Stage::Cancelled && !is_second_start;
        if is_usable && (is_binding || self.has_terms(record.terms)) {
            self.adopt(scene, record);
        } else if self.lacks_blocks(scene, audit) {
            // Nothing can be scored again, and the host can trust its own signature.
            let mut tournament = record.as_signed();
            tournament.has_ended = true;
            self.continue_with(scene, record.terms, tournament, 0);
        }
        let recording = self.tonight.recording.get_or_insert_with(|| {
            // The night is an ordinary one now, which cancels that tournament.
            let mut recording = Recording::new(scene, record.terms);
            recording.restart(scene.now_ms, record.terms.first_roll);
            recording
        });
        recording.pass(record.revision);
        recording.remember(author(&record.restarts), record.revision);
    }

    /// Notes new terms, before the first roll.
    pub(super) fn record_terms(&mut self, scene: &Scene) {
        let Tonight { recording, results, first_round, .. } = &mut self.tonight;
        let terms = results.tournament.as_ref().map(|tournament| tournament.terms(*first_round));
        if recording.is_none() {
            *recording = terms.map(|terms| Recording::new(scene, terms));
        }
        let Some(recording) = recording else { return };
        // The earlier terms may have had another first roll.
        recording.restart(scene.now_ms, recording.terms.first_roll.min(*first_round));
        recording.terms = terms.unwrap_or(recording.terms);
        recording.ruled_until = 0;
    }

    /// Drops the scores of those who are no longer invited, and notes who is banned.
    pub(super) fn follow_members(&mut self, scene: &Scene, table: &Table) {
        let Some(tournament) = &mut self.tonight.results.tournament else { return };
        if !may_rule(self.tonight.recording.as_ref(), tournament) || tournament.has_ended {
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

    /// Ends the tournament of a night whose table the next one has kept. At another table, the
    /// remaining rolls can still be scored.
    pub(super) fn abandon_tournament(&mut self, scene: &Scene) {
        if let Some(tournament) = &mut self.tonight.results.tournament
            && let Some(recording) = &mut self.tonight.recording
            && recording.table == scene.table_id
            && !tournament.has_ended
        {
            recording.stop_scoring_again(scene.now_ms, tournament);
            (recording.is_abandoned, tournament.has_ended) = (true, true);
        }
        self.revise();
    }

    /// Takes over the tournament of the latest night from `lost`, which has closed too.
    pub(super) fn recover_tournament(&mut self, lost: Option<&Tournament>) {
        let own = &mut self.tonight.results.tournament;
        if let Some(recording) = &mut self.tonight.recording {
            // The record must stay about the rolls of this chain.
            let hash = own.as_ref().map(Tournament::rolls_hash);
            if own.as_ref() == lost || hash != lost.map(Tournament::rolls_hash) {
                return;
            }
            recording.restart(author(&recording.restarts), recording.terms.first_roll);
        }
        *own = lost.cloned();
    }

    /// Gives each record that has changed a new revision. A night in its lobby has none yet.
    pub(super) fn revise(&mut self) {
        if let Some(recording) = &mut self.previous
            && let Some(results) = self.earlier.back()
            && recording.revision > 0
        {
            recording.revise(results);
        }
        let has_started = self.lobby() != Lobby::Waiting && self.tournament().is_some();
        if let Some(recording) = &mut self.tonight.recording
            && (recording.revision > 0 || has_started)
        {
            recording.revise(&self.tonight.results);
        }
    }

    /// Notes a start of the program, whose stored state may be from a backup.
    pub(super) fn note_restart(&mut self, scene: &Scene) {
        if !core::mem::take(&mut self.is_restarted) {
            return;
        }
        let previous = self.previous.as_mut().zip(self.earlier.back());
        let tonight =
            self.tonight.recording.as_mut().map(|recording| (recording, &self.tonight.results));
        for (recording, results) in previous.into_iter().chain(tonight) {
            if let Some(Tournament { has_ended: false, next_roll: Some(roll), .. }) =
                results.tournament
            {
                recording.restart(scene.now_ms, roll);
            }
        }
    }

    /// Scores again if a restore has undone a roll, or the close.
    pub(super) fn note_restore(&mut self, scene: &Scene) {
        let Some(round) = self.open_round(scene) else { return };
        let Tonight { recording, results, first_round, .. } = &mut self.tonight;
        let Some(tournament) = &mut results.tournament else { return };
        let ruled_until = recording.as_ref().map_or(0, |recording| recording.ruled_until);
        let reached = ruled_until.max(tournament.next_roll.unwrap_or_default());
        // Seats are freed even while the scores lag behind the table.
        let is_ahead = reached > round.max(*first_round) || tournament.has_freed_seat_after(round);
        if !is_ahead && !tournament.has_ended {
            return;
        }
        tournament.rewind(*first_round, round);
        if let Some(recording) = recording {
            // A table can have rolled on after the last come-out.
            recording.ruled_until = reached.min(round);
            recording.restart(scene.now_ms, recording.ruled_until);
            // The rolls may yet come back from a friend's node, with the rulings just dropped.
            recording.known.clear();
        }
    }

    const fn is_tonight(&self, scene: &Scene) -> bool {
        scene.started_ms == self.tonight.results.started_ms
    }

    /// Returns the round of the latest night's table, unless it has closed.
    fn open_round(&self, scene: &Scene) -> Option<u64> {
        if !self.is_tonight(scene) {
            return None;
        }
        Some(scene.table.as_ref()?.round)
    }

    /// Returns the tournament of the night before, if the next began before its rolls were scored.
    fn unfinished(&mut self) -> Option<(&mut Recording, &mut Tournament)> {
        let tournament = self.earlier.back_mut()?.tournament.as_mut()?;
        if tournament.has_ended {
            return None;
        }
        Some((self.previous.as_mut()?, tournament))
    }

    /// Returns the tournament of the wanted roll.
    fn being_scored(&mut self) -> Option<(Option<&mut Recording>, &mut Tournament)> {
        if self.unfinished().is_some() {
            return self.unfinished().map(|(recording, tournament)| (Some(recording), tournament));
        }
        Some((self.tonight.recording.as_mut(), self.tonight.results.tournament.as_mut()?))
    }

    fn has_terms(&self, terms: Terms) -> bool {
        self.tournament().is_some_and(|own| own.terms(self.tonight.first_round) == terms)
    }

    /// Whether a record is ahead of this state, at a closed table whose blocks the node lacks.
    fn lacks_blocks(&self, scene: &Scene, audit: &Audit) -> bool {
        let record = audit.dossier().latest();
        // Otherwise a restore may have undone the roll that is not found.
        let had_first_roll =
            record.terms.first_roll == 1 && scene.members.values().any(|member| member.has_bet);
        let is_behind = self.tournament().is_none_or(|own| own.next_roll <= Some(record.next_roll));
        let is_unverifiable = scene.table.is_none() && record.has_rolls() && audit.has_no_rolls();
        is_unverifiable && had_first_roll && is_behind
    }

    /// Combines the record's rulings with the later ones of this state, and scores again. Even with
    /// equal rulings, this state's scores may be from rolls that a restore has undone.
    fn adopt(&mut self, scene: &Scene, record: &Record) {
        let continued = if self.has_terms(record.terms) { self.tournament() } else { None };
        let own = continued.and_then(Tournament::rulings).unwrap_or_default();
        let kept = Vec::from_iter(record.rulings.iter().filter(|ruling| is_kept(record, ruling)));
        let later = own.iter().filter(|own| own.roll >= record.next_roll && !kept.contains(own));
        let mut rulings = Vec::from_iter(kept.iter().copied().chain(later).copied());
        // A restore has undone the rounds that the table has not reached.
        let round = self.open_round(scene).unwrap_or(u64::MAX);
        rulings.retain(|ruling| ruling.roll <= round);
        let mut tournament = Tournament::on(record.terms).with_rulings(&rulings);
        tournament.banned = record.before_first_roll().banned;
        let mut ruled_until = record.next_roll;
        if let Some(own) = continued {
            let earlier = self.tonight.recording.as_ref().map_or(0, |own| own.ruled_until);
            ruled_until = ruled_until.max(earlier).max(own.next_roll.unwrap_or_default());
            // A closed table no longer shows the bans that are later than the record.
            // Neither did it to a host who signed the same end without its file.
            let has_same_end = own.has_ended && own.rolls_hash() == record.rolls_hash;
            if !record.is_final() || has_same_end {
                tournament.banned.extend(own.banned.iter().cloned());
            }
        }
        self.continue_with(scene, record.terms, tournament, ruled_until);
    }

    fn continue_with(&mut self, scene: &Scene, terms: Terms, scores: Tournament, ruled_until: u64) {
        self.settings.tournament = Some(terms.come_outs);
        self.tonight.first_round = terms.first_roll;
        self.tonight.contest.set_level(Some(terms.chips));
        self.tonight.results.tournament = Some(scores);
        self.record_terms(scene);
        if let Some(recording) = &mut self.tonight.recording {
            recording.ruled_until = ruled_until;
        }
    }
}

/// Whether the next roll is scored for the first time.
fn may_rule(recording: Option<&Recording>, tournament: &Tournament) -> bool {
    let is_new = |own: &Recording| tournament.next_roll >= Some(own.ruled_until);
    tournament.is_over() || recording.is_none_or(is_new)
}

/// Returns the id of the restart that made a record.
fn author(restarts: &[Restart]) -> u64 {
    restarts.last().map_or(0, |restart| restart.id)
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
        // The clock may repeat a value, but ids must be unique.
        let mut id = now_ms;
        while self.restarts.iter().any(|restart| restart.id == id) {
            id = id.wrapping_add(1);
        }
        self.restarts.push(Restart { id, roll });
    }

    /// Notes that the next roll will not be scored, although earlier records may have it.
    fn stop_scoring_again(&mut self, now_ms: u64, tournament: &Tournament) {
        if !may_rule(Some(self), tournament) {
            self.ruled_until = tournament.next_roll.unwrap_or_default();
            self.restart(now_ms, self.ruled_until);
        }
    }

    fn revise(&mut self, results: &NightResults) {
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
    const fn pass(&mut self, revision: u64) {
        if self.revision <= revision {
            // Clearing the hash makes the next `revise` see a change.
            (self.revision, self.content) = (revision, 0);
        }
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
        if !may_rule(Some(self), tournament) {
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
