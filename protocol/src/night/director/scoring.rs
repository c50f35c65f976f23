//! The director's scoring of a tournament, and its [`Record`].
//!
//! Before each step, the host's machine feeds the rolls that [`Director::wanted_roll`] names. After it,
//! it stores the director, and only then signs [`Director::records`]. It also hands back what other
//! nodes have kept, in case a restore has lost it: see [`Director::hear`].

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::recording::{Recording, author, may_rule};
use super::tournament::entrants;
use super::{Director, Lobby, Scene, Table, Tonight};
use crate::chain::TableId;
use crate::identity::PeerId;
use crate::night::{Anchor, Audit, Record, Roll, Ruling, RulingKind, Stage, Terms, Tournament};

impl Director {
    /// Returns the table and round of the next roll to score. The caller answers with
    /// [`add_roll`](Self::add_roll) or [`note_missing_roll`](Self::note_missing_roll), until there
    /// is none. If its node is busy, it can take the step first.
    pub(crate) fn wanted_roll(&mut self, scene: &Scene) -> Option<(TableId, u64)> {
        self.note_restart(scene);
        self.note_restore(scene);
        let (recording, tournament, _) = self.being_scored(scene)?;
        let table = recording.map_or(scene.table_id, |recording| recording.table);
        Some((TableId(table), tournament.next_roll?))
    }

    /// Scores the wanted roll, from a verified receipt. A night's first roll has an `anchor`.
    pub(crate) fn add_roll(&mut self, scene: &Scene, roll: &Roll, anchor: Option<Anchor>) {
        let Some((mut recording, tournament, started_ms)) = self.being_scored(scene) else {
            return;
        };
        if let Some(recording) = recording.as_deref_mut()
            && roll.round == recording.terms.first_roll
            && tournament.has_entry_list
        {
            match roll.block {
                // A fast program has rolled before the night began.
                Some((time, _)) if time.as_millis() < started_ms => {
                    recording.restart(scene.now_ms, roll.round);
                    recording.terms.first_roll += 1;
                    tournament.rewind(roll.round + 1, 0);
                    if started_ms == self.tonight.results.started_ms {
                        self.tonight.first_round = roll.round + 1;
                    }
                    return;
                }
                // Another night had begun by then.
                Some(_)
                    if !recording.is_proved_by(anchor.as_ref(), scene.host, started_ms, roll) =>
                {
                    tournament.has_ended = true;
                    return;
                }
                Some(_) | None => recording.anchor = anchor,
            }
        }
        if may_rule(recording.as_deref(), tournament) {
            for (key, turn) in &roll.turns {
                // Somebody who has left before the start does not enter with an empty seat.
                let is_absent = !turn.has_stakes() && scene.offline.contains(key);
                if !is_absent || !scene.may_compete(key) {
                    tournament.set_excluded(key, !scene.may_compete(key));
                }
            }
        }
        tournament.add_roll(roll);
    }

    /// Notes that the node has no receipt for the wanted roll. Returns whether the roll was thrown,
    /// and so stays wanted; otherwise the table has closed before it.
    pub(crate) fn note_missing_roll(&mut self, scene: &Scene) -> bool {
        let Some((recording, tournament, _)) = self.being_scored(scene) else { return false };
        let Some(recording) = recording else {
            // A night stored by 0.7.0 keeps its places, which `has_ended` could change.
            self.tonight.is_scored = scene.table.is_none();
            return !self.tonight.is_scored;
        };
        let is_open = scene.round_of(recording.table).is_some();
        if !is_open {
            recording.stop_scoring_again(scene.now_ms, tournament);
            tournament.has_ended = true;
        }
        is_open
    }

    /// Returns the records to sign: those of the latest night and of the one before it.
    pub(crate) fn records(&self, host: PeerId) -> impl Iterator<Item = Record> {
        let previous = self.previous.as_ref().zip(self.earlier.back());
        let tonight =
            self.tonight.recording.as_ref().map(|recording| (recording, &self.tonight.results));
        let nights = previous.into_iter().chain(tonight).filter(|(own, _)| own.revision > 0);
        nights.filter_map(move |(recording, results)| recording.record(host, results))
    }

    /// Takes note of a verified record of this host that its node holds. Returns whether it has
    /// something that this state has lost. The caller then runs an [`Audit`] of that record alone,
    /// and passes it to [`recover_from`](Self::recover_from).
    pub(crate) fn hear(&mut self, scene: &Scene, record: &Record) -> bool {
        if record.night.started.as_millis() != scene.started_ms || !self.is_tonight(scene) {
            return false;
        }
        let has_rolls = scene.table.as_ref().is_none_or(|table| table.round >= record.next_roll);
        if let Some(recording) = &mut self.tonight.recording {
            if recording.known.get(&author(&record.restarts)) >= Some(&record.revision) {
                return false;
            }
            recording.pass(record.revision);
        }
        if let Some(view) = &record.view {
            // A restore may have undone the rolls that led to that close.
            let net = |key| scene.members.get(key).map(|member| member.net);
            let mut nets = view.results.nets.iter();
            let is_same_close =
                nets.all(|(key, own)| net(key).is_none_or(|net| net == i128::from(*own)));
            self.tonight.results.recover(&view.results, scene.table.is_none() && is_same_close);
        }
        if record.stage == Stage::Ordinary {
            if let Some(recording) = &mut self.tonight.recording {
                recording.remember(author(&record.restarts), record.revision);
            }
            return false;
        }
        has_rolls
    }

    /// Takes over the terms and rulings of a record that [`hear`](Self::hear) has asked for, unless
    /// a restore has undone its rolls. The audit must want no further roll of that record.
    pub(crate) fn recover_from(&mut self, scene: &Scene, audit: &Audit) {
        let record = audit.dossier().latest();
        // Without a roll, the host may have chosen other terms since.
        let is_binding = record.has_rolls() || self.tournament().is_none();
        // A host of 0.8.0 without its file started the tournament again, which must not replace the
        // first.
        let is_second_start = !record.terms.has_entry_list
            && self.tournament().is_some_and(|own| !own.has_entry_list)
            && self.tonight.first_round < record.terms.first_roll;
        let is_usable = !record.has_started() || audit.has_same_rolls() && !is_second_start;
        if is_usable && (is_binding || self.has_terms(record.terms)) {
            self.adopt(scene, record);
        } else if self.lacks_blocks(scene, audit) {
            // Nothing can be scored again, and the host can trust its own signature.
            let mut tournament = record.as_signed();
            tournament.has_ended = scene.table.is_none();
            self.continue_with(scene, record, tournament, 0);
        }
        self.begin_recording(scene);
        if let Some(recording) = &mut self.tonight.recording {
            recording.pass(record.revision);
            recording.remember(author(&record.restarts), record.revision);
        }
    }

    /// Gives the night a record, unless it has one.
    pub(super) fn begin_recording(&mut self, scene: &Scene) {
        if self.tonight.recording.is_none() {
            self.record_terms(scene);
        }
    }

    /// Updates the plan in tonight's record.
    pub(super) fn record_view(&mut self, scene: &Scene) {
        let mut view = self.view(scene);
        // The record takes the results from the state.
        (view.plan.tournament, view.results) = Default::default();
        if let Some(recording) = &mut self.tonight.recording {
            recording.view = Some(Box::new(view));
        }
    }

    /// Notes that the program stops, after the block of this time.
    pub(in crate::night) fn note_stop(&mut self, block_ms: u64) {
        if let Some(view) = self.tonight.recording.as_mut().and_then(|own| own.view.as_mut()) {
            view.plan.stopped_ms = Some(block_ms);
        }
        self.revise();
    }

    /// Notes new terms, before the first roll.
    pub(super) fn record_terms(&mut self, scene: &Scene) {
        let Tonight { recording, results, first_round, .. } = &mut self.tonight;
        let terms = results.tournament.as_ref().map(|tournament| tournament.terms(*first_round));
        let terms = terms.unwrap_or_default();
        let recording = recording.get_or_insert_with(|| Recording::new(scene, terms));
        // The earlier terms may have had another first roll.
        recording.restart(scene.now_ms, recording.terms.first_roll.min(*first_round));
        recording.terms = terms;
        recording.ruled_until = 0;
    }

    /// Lists the members who have come, drops the scores of those who are no longer invited, and notes
    /// who is banned.
    pub(super) fn follow_members(&mut self, scene: &Scene, table: &Table) {
        let Some(tournament) = &mut self.tonight.results.tournament else { return };
        if !may_rule(self.tonight.recording.as_ref(), tournament) || tournament.has_ended {
            return;
        }
        let outsiders = tournament.scores.keys().filter(|key| !scene.may_compete(key));
        for key in Vec::from_iter(outsiders.copied()) {
            tournament.set_excluded(&key, true);
        }
        // Guests then score these players without waiting for the host's record of the roll.
        if self.tonight.contest.lobby != Lobby::Waiting && tournament.next_roll == Some(table.round)
        {
            let seated = table.seats.keys().filter(|key| table.seated(key).is_some());
            for key in seated.filter(|key| scene.may_compete(key) && !scene.offline.contains(*key))
            {
                tournament.set_excluded(key, false);
            }
        }
        let (unseating, bans) = (&self.tonight.unseating, &self.tonight.departures.bans);
        let is_banned = |key: &PeerId| {
            table.removed.contains(key) && !unseating.contains(key) || bans.contains(key)
        };
        tournament.banned = entrants(tournament, scene).copied().filter(is_banned).collect();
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

    /// Gives each record that has changed a new revision.
    pub(super) fn revise(&mut self) {
        if let Some(recording) = &mut self.previous
            && let Some(results) = self.earlier.back()
            && recording.revision > 0
        {
            recording.revise(results);
        }
        if let Some(recording) = &mut self.tonight.recording
            && (recording.revision > 0 || recording.view.is_some())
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
            match results.tournament {
                Some(Tournament { has_ended: false, next_roll: Some(roll), .. }) => {
                    recording.restart(scene.now_ms, roll);
                }
                Some(_) => {}
                None => recording.restart(scene.now_ms, 0),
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
        // Release 0.8.0 freed seats even while the scores lagged behind the table.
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

    /// Returns the tournament that has a roll to score, with its night's start. That of the night
    /// before goes first, because the next may have begun before its rolls were scored.
    fn being_scored(
        &mut self,
        scene: &Scene,
    ) -> Option<(Option<&mut Recording>, &mut Tournament, u64)> {
        let is_tonight = self.is_tonight(scene);
        let Tonight { recording, results, is_scored, contest, .. } = &mut self.tonight;
        *is_scored &= scene.table.is_none();
        let previous = self.previous.as_mut().zip(self.earlier.back_mut());
        // Without a recording, the table of an earlier night is unknown.
        let is_known = recording.is_some() || is_tonight && !*is_scored;
        // Until the start, a guest may return the terms that a restore has lost.
        let is_waiting = is_tonight
            && contest.lobby == Lobby::Waiting
            && scene.table.as_ref().is_some_and(|table| table.is_paused);
        let tonight = (is_known && !is_waiting).then_some((recording.as_mut(), results));
        let mut nights =
            previous.map(|(own, results)| (Some(own), results)).into_iter().chain(tonight);
        nights.find_map(|(recording, results)| {
            let tournament = results.tournament.as_mut()?;
            let round = scene.round_of(recording.as_ref().map_or(scene.table_id, |own| own.table));
            let is_left = round.is_none() || results.started_ms != scene.started_ms;
            tournament.has_ended |= tournament.is_over() && is_left && recording.is_some();
            let is_thrown = round.is_none_or(|round| tournament.next_roll < Some(round));
            let is_due = is_thrown && !tournament.is_over() && !tournament.has_ended;
            is_due.then_some((recording, tournament, results.started_ms))
        })
    }

    fn has_terms(&self, terms: Terms) -> bool {
        self.tournament().is_some_and(|own| own.terms(self.tonight.first_round) == terms)
    }

    /// Whether a record is ahead of this state, and the node lacks the blocks of its rolls.
    fn lacks_blocks(&self, scene: &Scene, audit: &Audit) -> bool {
        let record = audit.dossier().latest();
        // Otherwise a restore may have undone the roll that is not found.
        let had_first_roll =
            record.terms.first_roll == 1 && scene.members.values().any(|member| member.has_bet);
        let is_behind = self.tournament().is_none_or(|own| own.next_roll <= Some(record.next_roll));
        let is_unverifiable = match scene.table {
            Some(_) => audit.wanted_roll().is_some_and(|roll| roll < record.next_roll),
            None => audit.has_no_rolls() && had_first_roll,
        };
        record.has_rolls() && is_unverifiable && is_behind
    }

    /// Combines the record's rulings with the later ones of this state, and scores again. Even with
    /// equal rulings, this state's scores may be from rolls that a restore has undone.
    fn adopt(&mut self, scene: &Scene, record: &Record) {
        let continued = if self.has_terms(record.terms) { self.tournament() } else { None };
        let own = continued.map(Tournament::rulings).unwrap_or_default();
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
                tournament.banned.extend(&own.banned);
            }
        }
        self.continue_with(scene, record, tournament, ruled_until);
    }

    fn continue_with(
        &mut self,
        scene: &Scene,
        record: &Record,
        scores: Tournament,
        ruled_until: u64,
    ) {
        let terms = record.terms;
        if record.has_rolls() {
            self.tonight.contest.lobby = Lobby::Over;
        }
        self.settings.tournament = Some(terms.come_outs);
        self.tonight.first_round = terms.first_roll;
        self.tonight.contest.set_level(Some(terms.chips));
        self.tonight.results.tournament = Some(scores);
        self.record_terms(scene);
        if let Some(recording) = &mut self.tonight.recording {
            (recording.ruled_until, recording.anchor) = (ruled_until, record.anchor.clone());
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
