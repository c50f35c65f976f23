//! A guest's check of a tournament: it scores verified receipts itself, and compares the result
//! with the host's record. It does no I/O.
//!
//! A [`NightGuest`](super::NightGuest) passes on each new [`Dossier`] and the table's round, and fetches the receipts that
//! [`Audit::wanted_roll`] names. The audit may run ahead of the record, so the scores go on while the
//! host is away.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::tournament::MAX_PLAYERS;
use super::{
    Alarm, Award, Check, Claim, Dossier, Record, Roll, Ruling, RulingKind, Stage, Story, Tournament,
};
use crate::collections::{SortedMap, SortedSet};
use crate::identity::PeerId;
use crate::wire::Hash;

/// The most rolls that are scored. The longest tournament has about a tenth as many.
const MAX_ROLLS: usize = 10_000;

/// The scores to show, and the verdict on them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Report {
    /// The terms and scores: this node's own if [`Check::is_computed`], and else the host's.
    pub tournament: Tournament,
    /// The verdict.
    pub check: Check,
    /// An award for each player, once the tournament has ended and this node has all its rolls.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub awards: Vec<Award>,
}

impl Report {
    /// Combines the parts of a stored report.
    pub const fn new(tournament: Tournament, check: Check) -> Self {
        Self { tournament, check, awards: Vec::new() }
    }
}

/// The check of one night.
#[derive(Clone, Debug)]
pub struct Audit {
    dossier: Dossier,
    /// The verified rolls, by round.
    rolls: SortedMap<u64, Roll>,
    /// The result of scoring `rolls` under the latest record.
    own: Tournament,
    story: Story,
    /// The players whose bets did not count for lack of an entry, each with the first such roll.
    unlisted: SortedMap<PeerId, u64>,
    comparison: Comparison,
    /// The differences in the latest comparison that was possible.
    differences: Vec<Alarm>,
    /// The table's round; `None` once it has closed.
    round: Option<u64>,
    /// Whether the closed table has had no roll after ours.
    has_all_rolls: bool,
    /// Whether the closed table lacks the wanted roll, although the record has it.
    lacks_signed_roll: bool,
    /// Whether the rolls were fetched again because they did not match the latest record.
    has_refetched: bool,
}

/// The relation between the latest record's rolls and ours.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Comparison {
    /// We lack some of them.
    Pending,
    Same,
    /// One side has rolls that a restore has undone.
    Different,
}

impl Audit {
    /// Starts the check of a verified dossier. `round` is as in [`Self::set_round`].
    pub fn new(dossier: Dossier, round: Option<u64>) -> Self {
        let mut audit = Self {
            own: before_first_roll(&dossier),
            story: Story::default(),
            unlisted: SortedMap::new(),
            dossier,
            rolls: SortedMap::new(),
            comparison: Comparison::Pending,
            differences: Vec::new(),
            round,
            has_all_rolls: false,
            lacks_signed_roll: false,
            has_refetched: false,
        };
        audit.score_again();
        audit
    }

    /// Keeps the rolls even if they do not match the record, because they have only one source.
    pub(super) const fn without_refetch(mut self) -> Self {
        self.has_refetched = true;
        self
    }

    /// Returns the records that are being checked.
    pub const fn dossier(&self) -> &Dossier {
        &self.dossier
    }

    /// Replaces the dossier with a later one of the same night.
    pub fn set_dossier(&mut self, dossier: &Dossier) {
        if dossier.has_same_scores(&self.dossier) {
            self.dossier = dossier.clone();
            return;
        }
        let (before, now) = (binding(&self.dossier), binding(dossier));
        if before.table != now.table {
            self.rolls.clear();
        }
        // A restore may have replaced the rolls from a new restart on.
        let restarts = now.restarts.iter().filter(|restart| !before.restarts.contains(restart));
        if let Some(first) = restarts.map(|restart| restart.roll).min() {
            self.rolls.split_off(&first);
            self.has_refetched = false;
        }
        // The final record decides the verdict, so it earns one more refetch. During the previous
        // refetch, this node may still have had the chain from before a restore.
        self.has_refetched &= before.is_final() || !now.is_final();
        self.dossier = dossier.clone();
        self.has_all_rolls = false;
        self.score_again();
    }

    /// Notes the round of the record's table; `None` once it has closed, or another night has begun.
    pub fn set_round(&mut self, round: Option<u64>) {
        self.has_all_rolls &= round == self.round;
        self.lacks_signed_roll &= round.is_none();
        self.round = round;
        let Some(round) = round else { return };
        // Only a restore can take the table back to a round whose roll is known.
        let undone = self.rolls.split_off(&round);
        if !undone.is_empty() {
            self.score_again();
        }
    }

    /// Drops the rolls from `round` on, if that of this round has another `id`.
    pub(super) fn drop_unless(&mut self, round: u64, id: Hash) {
        if self.rolls.get(&round).is_some_and(|roll| roll.id != id) {
            self.rolls.split_off(&round);
            self.score_again();
        }
    }

    /// Returns the round whose receipt is needed next, at the record's table.
    pub fn wanted_roll(&self) -> Option<u64> {
        let next = self.own.next_roll?;
        let is_done = self.own.is_over() || self.has_all_rolls || self.rolls.len() >= MAX_ROLLS;
        let may_exist = self.round.is_none_or(|round| next < round);
        (!is_done && may_exist && self.counts(next)).then_some(next)
    }

    /// Adds the wanted roll, from a verified receipt. Any other is ignored.
    pub fn add_roll(&mut self, roll: Roll) {
        if self.wanted_roll() != Some(roll.round) {
            return;
        }
        self.lacks_signed_roll = false;
        self.score(roll);
        self.refetch_if_different();
    }

    /// Notes that the wanted roll was not found. If it should exist, it stays wanted, and the caller
    /// tries again later.
    pub fn note_missing_roll(&mut self) {
        let is_signed = self.comparison == Comparison::Pending;
        self.has_all_rolls = self.round.is_none() && !is_signed;
        self.lacks_signed_roll = self.round.is_none() && is_signed;
    }

    /// Whether the latest record's rolls are all verified, and are those that the host has scored.
    pub fn has_same_rolls(&self) -> bool {
        self.comparison == Comparison::Same
    }

    pub(super) fn has_no_rolls(&self) -> bool {
        self.rolls.is_empty()
    }

    /// Lists the verified rolls that count, in order.
    pub(super) fn rolls(&self) -> impl Iterator<Item = &Roll> {
        self.rolls.values()
    }

    /// Returns the record whose scores are checked.
    pub(super) fn record(&self) -> &Record {
        binding(&self.dossier)
    }

    /// Whether the first roll, if there is one, is from the night that the record names.
    pub(super) fn is_of_its_night(&self) -> bool {
        self.rolls().next().is_none_or(|first| self.record().begins_with(first))
    }

    /// Returns the scores and the verdict; `None` unless a tournament has started on this chain.
    pub fn report(&self) -> Option<Report> {
        let record = binding(&self.dossier);
        let conflict = self.dossier.conflict();
        let is_cancelled = !self.dossier.latest().has_started();
        let was_played = record.has_rolls() && self.has_same_rolls();
        if is_cancelled && !was_played && conflict.is_none() {
            return None;
        }
        let mut alarms = Vec::from_iter(conflict.map(|change| Alarm::Conflict { change }));
        alarms.extend(self.differences.iter().cloned());
        let mut claims = self.rulings();
        // A closed table has no round to catch up with, so only the last come-out shows the end.
        let is_up_to_date =
            self.own.is_over() || self.own.next_roll >= self.round.or(Some(u64::MAX));
        // A host that withholds receipts must not choose the roll after which a result is checked.
        let is_computed =
            self.comparison != Comparison::Pending || is_up_to_date || !self.differences.is_empty();
        let mut tournament = if is_computed { self.own.clone() } else { record.as_signed() };
        tournament.has_ended = record.is_final() || self.has_all_rolls;
        claims.extend(self.doubts(&tournament, alarms.is_empty()));
        let is_final = record.is_final()
            && !is_cancelled
            && self.has_same_rolls()
            && self.own.next_roll == Some(record.next_roll)
            && self.wanted_roll().is_none();
        let rolls = self.rolls.len() as u64;
        let has_all_rolls = is_computed && (is_final || is_up_to_date || self.has_all_rolls);
        let awards = if has_all_rolls { self.story.awards(&tournament) } else { Vec::new() };
        let is_old_record = !(record.terms.has_entry_list && record.terms.is_fair);
        let check = Check { is_computed, rolls, is_final, alarms, claims, is_old_record };
        Some(Report { tournament, check, awards })
    }

    /// Returns the course of the verified rolls. It fits a report's scores if those are
    /// [computed](Check::is_computed).
    pub const fn story(&self) -> &Story {
        &self.story
    }

    /// Lists the rulings that affect a score.
    fn rulings(&self) -> Vec<Claim> {
        let record = binding(&self.dossier);
        let mut claims = Vec::new();
        let mut unlisted = self.unlisted.clone();
        // The host lists a player at the latest when it scores their first roll.
        unlisted.retain(|_, roll| *roll < record.next_roll || record.is_final());
        for &Ruling { roll, kind } in record.rulings.iter() {
            match kind {
                RulingKind::FreedSeat { .. } | RulingKind::LostRoll
                    if record.terms.has_entry_list => {}
                RulingKind::FreedSeat { player, line } => {
                    if !self.rolls.get(&roll).is_some_and(|roll| roll.has_line_bet(&player)) {
                        claims.push(Claim::FreedSeat { roll, player, line });
                    }
                }
                RulingKind::Excluded(player) => {
                    claims.push(Claim::Excluded { roll, player });
                    if unlisted.get(&player) >= Some(&roll) {
                        unlisted.remove(&player);
                    }
                }
                RulingKind::Included(_) => {}
                RulingKind::LostRoll => claims.push(Claim::LostRoll { roll }),
            }
        }
        claims.extend(unlisted.into_iter().map(|(player, roll)| Claim::Excluded { roll, player }));
        claims.extend(record.banned.iter().map(|key| Claim::Banned { player: *key }));
        claims
    }

    /// Lists what is unproved about the end and the record as a whole.
    fn doubts(&self, shown: &Tournament, has_no_alarm: bool) -> Vec<Claim> {
        let record = binding(&self.dossier);
        let mut claims = Vec::new();
        if record.terms.first_roll > 1 {
            claims.push(Claim::LateStart { roll: record.terms.first_roll });
        }
        if self.lacks_signed_roll && self.comparison == Comparison::Pending {
            claims.extend(self.own.next_roll.map(|roll| Claim::MissingRolls { roll }));
        }
        if record.is_final() && !shown.is_over() {
            claims.push(Claim::EarlyEnd { played: shown.played });
        }
        if record.is_final() && self.own.next_roll > Some(record.next_roll) {
            claims.push(Claim::UnsignedRolls { roll: record.next_roll });
        }
        if self.comparison == Comparison::Different {
            claims.push(Claim::OtherRolls);
        }
        let latest = self.dossier.latest();
        let change = self.dossier.superseded().and_then(|earlier| latest.change_from(earlier));
        // A change that is already reported as a conflict is not listed twice.
        if has_no_alarm || change != self.dossier.conflict() {
            claims.extend(change.map(|change| Claim::Changed { change }));
        }
        claims
    }

    /// Whether a roll belongs to the tournament.
    fn counts(&self, roll: u64) -> bool {
        let record = binding(&self.dossier);
        match record.stage {
            Stage::Running | Stage::Ended => true,
            Stage::Abandoned => roll < record.next_roll || record.terms.has_entry_list,
            Stage::Ordinary | Stage::Lobby => self.dossier.conflict().is_some(),
        }
    }

    /// Scores the known rolls under the latest record, and drops those that do not count.
    fn score_again(&mut self) {
        self.own = before_first_roll(&self.dossier);
        self.story = Story::default();
        self.unlisted.clear();
        self.comparison = Comparison::Pending;
        self.compare();
        let mut known = core::mem::take(&mut self.rolls);
        while let Some(roll) = self.own.next_roll.and_then(|next| known.remove(&next))
            && !self.own.is_over()
            && self.counts(roll.round)
        {
            self.score(roll);
        }
        self.refetch_if_different();
    }

    fn score(&mut self, roll: Roll) {
        for (key, turn) in &roll.turns {
            // Strangers must not be able to fill the screen.
            if turn.has_stakes() && self.own.is_excluded(key) && self.unlisted.len() < MAX_PLAYERS {
                self.unlisted.entry(*key).or_insert(roll.round);
            }
        }
        self.story.add_roll(&mut self.own, &roll);
        self.rolls.insert(roll.round, roll);
        self.compare();
    }

    /// Compares our scores with the host's, once we have scored the same number of rolls.
    fn compare(&mut self) {
        let record = binding(&self.dossier);
        let has_arrived = self.own.next_roll >= Some(record.next_roll) || self.own.is_over();
        if self.comparison != Comparison::Pending || !has_arrived {
            return;
        }
        if self.own.rolls_hash() == record.rolls_hash {
            self.comparison = Comparison::Same;
            self.differences = differences(record, &self.own);
        } else {
            self.comparison = Comparison::Different;
        }
    }

    /// Our own rolls may be the undone ones, if we have missed a restore.
    fn refetch_if_different(&mut self) {
        if self.comparison == Comparison::Different && !self.has_refetched {
            self.has_refetched = true;
            self.rolls.clear();
            self.score_again();
        }
    }
}

/// Returns the record to check. Cancelling does not undo a tournament that has been played.
pub(super) fn binding(dossier: &Dossier) -> &Record {
    match dossier.superseded() {
        Some(played) if !dossier.latest().has_started() && played.has_rolls() => played,
        Some(_) | None => dossier.latest(),
    }
}

/// Returns the tournament to score. After a conflict, what the host had signed first still holds, or
/// the scores would follow the lie.
fn before_first_roll(dossier: &Dossier) -> Tournament {
    let record = binding(dossier);
    let Some(first) = dossier.contradicted().filter(|first| first.table == record.table) else {
        return record.before_first_roll();
    };
    if first.is_final() {
        return first.before_first_roll();
    }
    let settled = first.rulings.iter().filter(|ruling| ruling.roll < first.next_roll);
    let later = record.rulings.iter().filter(|ruling| ruling.roll >= first.next_roll);
    let rulings = Vec::from_iter(settled.chain(later).copied());
    let mut tournament = Tournament::on(first.terms).with_rulings(&rulings);
    // Bans may change until a record is final, so the later ones hold.
    tournament.banned = record.before_first_roll().banned;
    tournament
}

fn differences(record: &Record, own: &Tournament) -> Vec<Alarm> {
    let signed = record.as_signed().scores;
    let players = SortedSet::from_iter(signed.keys().chain(own.scores.keys()));
    let wrong = players.into_iter().filter_map(|player| {
        let (signed, computed) = (signed.get(player).copied(), own.scores.get(player).copied());
        if signed == computed {
            return None;
        }
        Some(Alarm::WrongScore { player: *player, signed, computed })
    });
    let mut alarms = Vec::from_iter(wrong);
    if record.played != own.played {
        alarms.push(Alarm::WrongCount { signed: record.played, computed: own.played });
    }
    alarms
}
