//! The checks of a night: the scores against the [oracle](crate::oracle::nights), the guests' alarms
//! against what the host has done, and the pace of the table.

use std::time::Duration;

use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::craps::Phase;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::{
    Alarm, ChangeKind, Claim, GuestInput, NightId, NightProof, ProofError, Record, Report,
    RulingKind, Stage, Tournament,
};
use bitcraps_protocol::receipt::{Receipt, Trust};
use bitcraps_protocol::time::Time;

use super::NightResult;
use super::game::{Game, Person};
use super::host::fetch_receipt;
use super::liar::{self, EXTRA};
use super::plan::LieKind;
use crate::checks::{Check, Violation};
use crate::oracle::nights::{Entrant, Night, Results, line_bet};

/// The time in which the table must rest: four seconds until a player is offline, and three to react.
const REST_TIMEOUT: Duration = Duration::from_secs(7);
/// The further time that pages get after a start of the host.
const RESTART_GRACE: Duration = Duration::from_secs(10);

/// The time in which the director must notice a page that reads, and restart the betting time.
const RESTART_TIMEOUT: Duration = Duration::from_secs(5);

/// The events of the night as the simulator has caused or seen them, independent of any record.
#[derive(Default)]
pub(super) struct Facts {
    pub(super) night: Option<(NightId, TableId)>,
    pub(super) opened_at: Option<Time>,
    /// The line bets that were up before a come-out, by round and player.
    pub(super) line_bets: SortedMap<(u64, PeerId), i64>,
    /// The first roll that the machine's latest record lacks.
    pub(super) scored_until: u64,
    /// The players whom the host has chosen to ban.
    pub(super) expelled: SortedSet<PeerId>,
    /// Those of them who were removed, or about to be, when the machine last showed the open table.
    pub(super) banned: SortedSet<PeerId>,
    /// The players whom the host has chosen to readmit, which a close can hide from the machine.
    pub(super) readmitted: SortedSet<PeerId>,
    /// Whether a restore may have left no state or record with a ban, which a closed table hides.
    pub(super) may_lose_ban: bool,
    pub(super) forgotten: SortedSet<PeerId>,
    pub(super) has_restarted: bool,
    pub(super) is_restored: bool,
    /// Whether the machine has signed no end since a restore, before another night began.
    pub(super) is_end_unsigned: bool,
    /// Whether the host has ended a pause, which waives a rest.
    pub(super) has_resumed: bool,
    pub(super) has_undone_rolls: bool,
    /// Whether a restore has left the director without tonight's state.
    pub(super) has_lost_state: bool,
    /// Whether a guest has lost its stored records.
    pub(super) has_dropped_records: bool,
    /// Whether a restore may have left no state or record that fits the chain. If the table has
    /// closed, the tournament is then lost.
    pub(super) may_be_lost: bool,
    /// Whether a guest has held a true record that the liar's later ones contradict.
    has_seen_truth: bool,
    /// The time at which each player was last linked to the host, while seated or entered.
    linked_at: SortedMap<PeerId, Time>,
    /// The come-out for which the table was last seen taking bets.
    come_out: Option<u64>,
    /// The time since which over half of the entrants have been without a link.
    deserted_at: Option<Time>,
    /// The time since which each linked and seated page has been reading before its first stake.
    readers: SortedMap<PeerId, Time>,
}

impl Game<'_> {
    /// Requires that no guest accuses a host who has told no lie.
    pub(super) fn check_alarms(&mut self) -> Result<(), Violation> {
        if self.liar.as_ref().is_some_and(|liar| liar.first.is_some()) {
            return Ok(());
        }
        for person in &self.people {
            let Some(report) = self.report_of(person) else { continue };
            if !report.check.alarms.is_empty() {
                let message = format!("an honest host is accused: {:?}", report.check.alarms);
                return Err(self.failure(Check::Accountability, person.machine, message));
            }
        }
        let records = self.people.iter().filter_map(|person| self.record_at(person.machine));
        let newest = records.map(|record| record.next_roll).max();
        self.facts.has_seen_truth = newest > Some(1);
        Ok(())
    }

    /// Requires that the first roll is not thrown while a page reads, unless the host was away.
    pub(super) fn check_first_stakes(&mut self) -> Result<(), Violation> {
        let now = self.world.now;
        let is_directed = self.host.as_ref().is_some_and(|host| !host.is_blocked(now));
        let is_directed = is_directed && self.world.is_undisturbed();
        let is_undisturbed = is_directed && !self.facts.has_restarted && !self.facts.is_restored;
        let Some(table) = self.table().filter(|table| is_undisturbed && !table.is_closing()) else {
            self.facts.readers.clear();
            return Ok(());
        };
        let is_thrown = table.round().0 > 1 || !matches!(table.phase(), Phase::Betting { .. });
        let mut readers = SortedMap::new();
        for person in self.people.iter().filter(|person| self.competes(person)) {
            let Person { machine, key, guest, is_light, .. } = person;
            // A guest who has reloaded may have acted before.
            let is_awaited = table.seats().iter().any(|seat| {
                seat.player.0 == key.0 && !seat.leaving && !seat.ready && line_bet(table, *key) == 0
            });
            let is_reading = guest.as_ref().is_some_and(|guest| guest.is_reading(now));
            if !(*is_light && self.is_linked(*machine) && is_awaited && is_reading) {
                continue;
            }
            let since = self.facts.readers.get(key).copied().unwrap_or(now);
            if is_thrown && now > since + RESTART_TIMEOUT {
                let message = "the first roll is thrown while this page reads".to_owned();
                return Err(self.failure(Check::Prediction, *machine, message));
            }
            if !is_thrown {
                readers.insert(*key, since);
            }
        }
        self.facts.readers = readers;
        Ok(())
    }

    /// Requires that a tournament throws no come-out while over half of the entrants are offline. On a
    /// disturbed network, the host's pause may come too late.
    pub(super) fn check_pace(&mut self) -> Result<(), Violation> {
        let now = self.world.now;
        let host = self.host.as_ref().and_then(|host| Some((host.began_at?, host.shown.as_ref()?)));
        let host = host.and_then(|(at, shown)| Some((at, shown.view.plan.tournament.as_ref()?)));
        let table = self.table().filter(|_| self.world.is_undisturbed());
        let Some(((began_at, tournament), table)) = host.zip(table) else {
            (self.facts.come_out, self.facts.deserted_at) = (None, None);
            return Ok(());
        };
        let (mut linked, mut entrants, mut offline) = (Vec::new(), 0, 0);
        for person in self.people.iter().filter(|own| self.competes(own)) {
            let Person { machine, key, is_light, .. } = person;
            let is_seated = table.seats().iter().any(|own| own.player.0 == key.0 && !own.leaving);
            let is_present = is_seated && self.is_linked(*machine);
            if !is_present && !tournament.scores.contains_key(key) {
                continue;
            }
            entrants += 1;
            if self.is_linked(*machine) {
                linked.push(*key);
                continue;
            }
            // A program that a new process has not met may play through another node.
            let is_remembered = *is_light && !self.facts.is_restored;
            let linked_at = self.facts.linked_at.get(key);
            offline += usize::from(linked_at.is_some_and(|at| is_remembered || *at > began_at));
        }
        let round = table.round().0;
        let is_open = matches!(table.phase(), Phase::Betting { .. }) && table.point().is_none();
        let is_thrown =
            self.facts.come_out.is_some_and(|own| own < round || own == round && !is_open);
        // A host who ends the night wants the rest to be played.
        let is_ending = table.is_last_hand() || table.is_closing() || tournament.is_over();
        let is_blocked = self.host.as_ref().is_some_and(|host| host.is_blocked(now));
        let is_deserted =
            2 * offline > entrants && !is_ending && !is_blocked && !self.facts.has_resumed;
        self.facts.linked_at.extend(linked.into_iter().map(|key| (key, now)));
        self.facts.come_out = is_open.then_some(round);
        self.facts.deserted_at = is_deserted.then(|| self.facts.deserted_at.unwrap_or(now));
        let due = self.facts.deserted_at.map(|at| at.max(began_at + RESTART_GRACE) + REST_TIMEOUT);
        if is_thrown && due.is_some_and(|due| now > due) {
            let message = format!("a come-out is thrown while {offline} of {entrants} are offline");
            return Err(self.failure(Check::Prediction, self.host_node, message));
        }
        Ok(())
    }

    /// Describes what a guest has yet to show, now that the table has closed.
    pub(super) fn missing_verdict(&mut self) -> Option<Violation> {
        let (night, _) = self.facts.night.filter(|_| !self.is_abandoned())?;
        for guest in self.people.iter_mut().filter_map(|person| person.guest.as_mut()) {
            let _hooks = guest.simulation.enter();
            guest.nights.handle(self.world.now, GuestInput::Export(night));
        }
        let Some(truth) = self.true_record().filter(|record| record.is_final()) else {
            let stage = self.true_record().map(|record| record.stage);
            let message = format!("the host signs no end, but {stage:?}");
            let is_lost = matches!(stage, None | Some(Stage::Ordinary)) && self.facts.may_be_lost;
            return (!is_lost).then(|| self.failure(Check::Liveness, self.host_node, message));
        };
        let lie = self.lie();
        self.followers().find_map(|person| {
            let (report, held) = (self.report_of(person), self.record_at(person.machine));
            let has_latest = lie == Some(LieKind::HiddenRolls)
                || held.is_some_and(|held| held.revision == truth.revision);
            let is_complete = report.is_some_and(|report| match lie {
                Some(LieKind::HiddenRolls) => report.check.rolls + 1 == truth.next_roll,
                Some(_) | None => report.check.is_final,
            });
            let check = report.map(|report| &report.check);
            let proof = person.guest.as_ref()?.nights.proof(night, self.world.genesis(), []);
            let lacks_receipts = matches!(proof, Err(ProofError::MissingRoll(_)));
            if !has_latest || !is_complete || lacks_receipts {
                let revision = held.map(|held| held.revision);
                let message =
                    format!("a guest has revision {revision:?}, and no verdict: {check:?}");
                return Some(self.failure(Check::Liveness, person.machine, message));
            }
            let is_caught = self.is_caught(lie?, report?, truth)?;
            let message = format!("a guest has not caught the lie {lie:?}: {check:?}");
            (!is_caught).then(|| self.failure(Check::Accountability, person.machine, message))
        })
    }

    /// Compares the host's, the guests' and the exported results with the oracle's.
    pub(super) fn check_results(&mut self) -> Result<(), Violation> {
        let truth = self.true_record().filter(|record| record.is_final() && !self.is_abandoned());
        let Some(truth) = truth.cloned() else {
            self.count(super::LOST);
            self.warn("was lost with the host's state, so its result was not checked");
            return Ok(());
        };
        let wrong = |message| self.failure(Check::Prediction, self.host_node, message);
        let receipts = self.receipts();
        let (night, results) = self.ask_oracle(&truth, &receipts).map_err(wrong)?;
        let own = &truth.as_signed();
        self.compare(&night, &results, own).map_err(|why| wrong(format!("the host {why}")))?;
        // The other lies change the inputs of the guests' scores.
        let has_true_inputs = matches!(self.lie(), None | Some(LieKind::Score));
        for person in self.followers().filter(|_| has_true_inputs) {
            let Report { tournament, check, .. } = self.report_of(person).expect("it is final");
            let wrong = |message| self.failure(Check::Prediction, person.machine, message);
            self.compare(&night, &results, tournament)
                .map_err(|why| wrong(format!("a guest {why}")))?;
            if tournament.standings() != own.standings() {
                return Err(wrong("a guest has another roll-off than the host".to_owned()));
            }
            let is_doubt = |claim: &&Claim| {
                matches!(claim, Claim::OtherRolls | Claim::UnsignedRolls { .. })
                    || matches!(claim, Claim::Changed { .. })
                        && !self.facts.is_restored
                        && self.chosen_come_outs.len() == 1
            };
            if let Some(claim) = check.claims.iter().find(is_doubt).filter(|_| self.lie().is_none())
            {
                return Err(wrong(format!("a guest doubts an honest host: {claim:?}")));
            }
        }
        for person in self.followers() {
            let wrong =
                |why| self.failure(Check::Prediction, person.machine, format!("the export {why}"));
            if let Some(report) =
                self.check_export(person, &truth).map_err(wrong)?.filter(|_| has_true_inputs)
            {
                self.compare(&night, &results, &report.tournament).map_err(wrong)?;
            }
        }
        self.check_forged_file(&truth, receipts).map_err(|why| {
            self.failure(Check::Accountability, self.host_node, format!("the liar's file {why}"))
        })?;
        self.count_results(&truth, &night, &results);
        let scores = own
            .standings()
            .into_iter()
            .filter_map(|row| Some((self.world.node_of_peer(&row.key)? as u16, row.result.score)));
        let result = NightResult {
            opened_us: self.facts.opened_at.unwrap_or_default().as_micros(),
            ended_us: self.world.now.as_micros(),
            come_outs: results.played,
            rolls: results.rolls,
            scores: scores.collect(),
        };
        self.report().results.push(result);
        Ok(())
    }

    /// Whether a restored host has left the night unfinished. Its machine takes back records only of
    /// the latest night.
    fn is_abandoned(&self) -> bool {
        let mut held = self.people.iter().filter_map(|person| self.record_at(person.machine));
        let revision = self.true_record().map(|record| record.revision);
        let is_behind = self.facts.is_restored && held.any(|own| Some(own.revision) > revision);
        (self.facts.is_end_unsigned || is_behind) && self.has_next_night()
    }

    /// Lists the guests who have seen the night. One can arrive after the next has begun.
    fn followers(&self) -> impl Iterator<Item = &Person> {
        let follows = |person: &&Person| {
            let mut nights = person.guest.iter().flat_map(|guest| guest.nights.nights());
            !self.has_next_night()
                || nights.any(|night| Some(night) == self.facts.night.map(|own| own.0))
        };
        self.people.iter().filter(follows)
    }

    fn report_of<'a>(&self, person: &'a Person) -> Option<&'a Report> {
        person.guest.as_ref()?.reports.get(&self.facts.night?.0)
    }

    pub(super) fn record_at(&self, machine: usize) -> Option<&Record> {
        let (night, _) = self.facts.night?;
        Some(self.world.dossiers(machine).find(|dossier| dossier.night() == night)?.latest())
    }

    /// Returns the machine's latest record of tonight, whatever the host has signed.
    fn true_record(&self) -> Option<&Record> {
        self.host.as_ref()?.published.get(&self.facts.night?.0)
    }

    /// Returns the lie that the host has told, if any.
    fn lie(&self) -> Option<LieKind> {
        self.liar.as_ref().filter(|liar| liar.first.is_some()).map(|liar| liar.lie.kind)
    }

    fn is_linked(&self, machine: usize) -> bool {
        self.world.linked_with(machine).any(|other| other == self.host_node)
    }

    fn competes(&self, person: &Person) -> bool {
        let host = self.world.address(self.host_node).peer;
        let game = self.world.node(self.host_node).and_then(|node| node.state().game(&host));
        let member = game.and_then(|game| game.members.get(&person.key));
        member.is_some_and(|member| !member.is_guest) && !self.facts.banned.contains(&person.key)
    }

    fn receipts(&self) -> Vec<Receipt> {
        let Some((node, (_, table))) = self.world.node(self.host_node).zip(self.facts.night) else {
            return Vec::new();
        };
        (1..).map_while(|round| fetch_receipt(node, table, round).ok().flatten()).collect()
    }

    /// Whether a report shows the lie. Returns `None` if it need not.
    fn is_caught(&self, lie: LieKind, report: &Report, truth: &Record) -> Option<bool> {
        let (alarms, claims) = (&report.check.alarms, &report.check.claims);
        let has_conflict = |kind| {
            let is_alarm =
                |alarm: &Alarm| matches!(alarm, Alarm::Conflict { change } if change.kind == kind);
            let is_claim =
                |claim: &Claim| matches!(claim, Claim::Changed { change } if change.kind == kind);
            // A host that has restarted may put the change down to that.
            let is_listed = self.facts.has_restarted && claims.iter().any(is_claim);
            let has_evidence = self.facts.has_seen_truth && !self.facts.has_dropped_records;
            has_evidence.then(|| alarms.iter().any(is_alarm) || is_listed)
        };
        match lie {
            LieKind::Score => {
                let (key, real) = truth.scores.first()?;
                let mut false_score = *real;
                false_score.score += EXTRA;
                let (signed, computed) = (Some(false_score), Some(*real));
                Some(*alarms == [Alarm::WrongScore { player: *key, signed, computed }])
            }
            // Guests fetch the records of an earlier night, but do not pass them on.
            LieKind::TwoFaces if self.has_next_night() => None,
            LieKind::Terms | LieKind::TwoFaces => has_conflict(ChangeKind::Terms),
            // A guest without the earlier record still sees whose bets do not count.
            LieKind::DroppedEntrant | LieKind::Unlisted => {
                let target = self.liar.as_ref()?.target?;
                let is_listed = claims
                    .iter()
                    .any(|own| matches!(own, Claim::Excluded { player, .. } if *player == target));
                let is_shown = is_listed || has_conflict(ChangeKind::Admission) == Some(true);
                let has_lost_nothing = truth
                    .scores
                    .iter()
                    .all(|(key, own)| *key != target || own.skipped >= truth.played);
                (!has_lost_nothing)
                    .then_some(is_shown || report.tournament.scores.contains_key(&target))
            }
            LieKind::OtherNight => truth.has_rolls().then(|| alarms.contains(&Alarm::OtherNight)),
            LieKind::OldForm => Some(report.check.is_old_record),
            LieKind::HiddenRolls => {
                let roll = self.liar.as_ref()?.first.as_ref()?.next_roll;
                (roll < truth.next_roll).then(|| claims.contains(&Claim::UnsignedRolls { roll }))
            }
        }
    }

    /// Returns the oracle's inputs and results. It takes the rounds of the entry list from the record,
    /// and fails if that does not match the facts.
    fn ask_oracle(
        &self,
        record: &Record,
        receipts: &[Receipt],
    ) -> Result<(Night, Results), String> {
        let (plan, facts, terms) = (&self.plan, &self.facts, record.terms);
        let stakes = [2, 5, 10].map(|percent| plan.buy_in * percent / 100);
        let signed =
            (terms.chips, terms.stakes, terms.first_roll, terms.is_fair && terms.has_entry_list);
        if signed != (plan.buy_in, stakes, 1, true)
            || !self.chosen_come_outs.contains(&terms.come_outs)
            || record.stage != Stage::Ended
        {
            return Err(format!("the record is {:?} on {terms:?}", record.stage));
        }
        let mut night = Night {
            buy_in: plan.buy_in as i64,
            stakes: stakes.map(|stake| stake as i64),
            come_outs: terms.come_outs,
            line_bets: facts.line_bets.clone(),
            banned: facts.banned.clone(),
            admissions: Vec::new(),
        };
        // A close can hide the last change, and a restore can lose any.
        let is_unsure = |player: &PeerId| facts.may_lose_ban || facts.readmitted.contains(player);
        night.banned.retain(|player| !is_unsure(player) || record.banned.contains(player));
        for ruling in record.rulings.iter() {
            let (player, competes) = match ruling.kind {
                RulingKind::Included(player) if !self.is_stranger(player) => (player, true),
                RulingKind::Excluded(player) if facts.forgotten.contains(&player) => {
                    (player, false)
                }
                _ => return Err(format!("the record has the false ruling {ruling:?}")),
            };
            night.admissions.push((ruling.roll, player, competes));
        }
        let rolls = receipts.iter().map(|own| (own.table.table.clone(), own.claim.dice));
        let results = night.score(&Vec::from_iter(rolls));
        let is_member = |key: &&PeerId| !self.is_stranger(**key) && !facts.forgotten.contains(key);
        match results.ignored.iter().find(is_member) {
            Some(player) => {
                Err(format!("the member {player} has bet, and is not on the entry list"))
            }
            None => Ok((night, results)),
        }
    }

    fn is_stranger(&self, key: PeerId) -> bool {
        let mut guests = self.people.iter().zip(&self.plan.guests);
        !guests.any(|(person, plan)| person.key == key && !plan.is_stranger)
    }

    fn compare(&self, night: &Night, results: &Results, shown: &Tournament) -> Result<(), String> {
        let rows = shown.standings();
        let scores = rows.iter().map(|row| {
            let (score, missed, skipped) =
                (row.result.score, row.result.missed, row.result.skipped);
            (row.key, Entrant { score, missed: missed as i64, skipped })
        });
        let actual = (shown.played, SortedMap::from_iter(scores));
        let expected = (results.played, results.players.clone());
        if actual != expected {
            return Err(format!("has the come-outs and scores {actual:?}, expected {expected:?}"));
        }
        let mut taken = SortedSet::new();
        for key in results.players.keys() {
            let place = rows.iter().find(|row| row.key == *key).and_then(|row| row.place);
            let is_right = match (place, night.places(results, *key)) {
                (Some(place), Some((best, worst))) => {
                    (best..=worst).contains(&place) && taken.insert(place)
                }
                (place, expected) => place.is_none() && expected.is_none(),
            };
            if !is_right {
                let expected = night.places(results, *key);
                return Err(format!("gives {key} the place {place:?}, expected {expected:?}"));
            }
        }
        Ok(())
    }

    /// Has a guest's machine export the night, and verifies the file. Returns the report, unless a lie
    /// leaves no valid file.
    fn check_export(&self, person: &Person, truth: &Record) -> Result<Option<Report>, String> {
        let nights = &person.guest.as_ref().expect("everybody has arrived").nights;
        let proof = nights.proof(truth.night, self.world.genesis(), []);
        let report = match (proof.and_then(|proof| verify(&proof)), self.lie()) {
            (Err(ProofError::OtherNight), Some(LieKind::OtherNight)) => return Ok(None),
            (Err(error), _) => return Err(format!("is refused: {error}")),
            (Ok(report), _) => report,
        };
        let is_right = match self.lie() {
            None => report.check.alarms.is_empty() && report.check.is_final,
            Some(lie) => self.is_caught(lie, &report, truth) != Some(false),
        };
        if is_right { Ok(Some(report)) } else { Err(format!("has the verdict {:?}", report.check)) }
    }

    /// Verifies the file that suits a liar best: its last false record, and only the rolls in it.
    fn check_forged_file(&self, truth: &Record, mut receipts: Vec<Receipt>) -> Result<(), String> {
        let Some((lie, record)) =
            self.lie().zip(self.liar.as_ref().and_then(|own| own.latest.clone()))
        else {
            return Ok(());
        };
        receipts.truncate(record.next_roll as usize - 1);
        let dossier = liar::sign(self.world, self.host_node, record.clone());
        let report =
            match verify(&NightProof::new(self.world.genesis().clone(), dossier, receipts, [])) {
                Err(ProofError::OtherNight) if lie == LieKind::OtherNight => return Ok(()),
                Err(error) => return Err(format!("is refused: {error}")),
                Ok(report) => report,
            };
        let is_shown = match lie {
            // The file has no earlier record, and states the terms to those who have played.
            LieKind::Terms | LieKind::TwoFaces => report.tournament.stakes == record.terms.stakes,
            LieKind::HiddenRolls => {
                let early_end = Claim::EarlyEnd { played: record.played };
                record.next_roll == truth.next_roll || report.check.claims.contains(&early_end)
            }
            _ => self.is_caught(lie, &report, truth) != Some(false),
        };
        if is_shown { Ok(()) } else { Err(format!("has the verdict {:?}", report.check)) }
    }

    fn count_results(&mut self, truth: &Record, night: &Night, results: &Results) {
        results.applied.iter().for_each(|rule| self.count(rule));
        *self.world.counters.entry("roll scored").or_default() += results.rolls;
        self.count_if(
            results.ignored.iter().any(|key| self.is_stranger(*key)),
            "stranger excluded",
        );
        self.count_if(night.admissions.iter().any(|(.., competes)| !competes), "member forgotten");
        let is_banned = night.banned.iter().any(|key| results.players.contains_key(key));
        self.count_if(is_banned, "banned player has no place");
        self.count_if(results.played < 3 * night.come_outs, "early end");
        let is_recovered = self.facts.has_lost_state && !self.facts.may_be_lost;
        self.count_if(is_recovered, "tournament recovered from a record");
        let mut places = results.players.keys().filter_map(|key| night.places(results, *key));
        self.count_if(places.any(|(best, worst)| best < worst), "roll-off");
        if self.liar.is_some() && self.lie().is_none() {
            self.warn("ended before the host could tell its lie");
        }
        let Some(lie) = self.lie() else { return };
        let mut reports = self.people.iter().filter_map(|person| self.report_of(person));
        let is_seen = reports.any(|report| self.is_caught(lie, report, truth).is_some());
        self.count(match lie {
            _ if !is_seen => "lie that no guest had to see",
            LieKind::Score => "false score caught",
            LieKind::Terms => "changed terms caught",
            LieKind::DroppedEntrant => "dropped entrant caught",
            LieKind::Unlisted => "unlisted player listed",
            LieKind::OtherNight => "other night caught",
            LieKind::OldForm => "old form listed",
            LieKind::HiddenRolls => "hidden rolls listed",
            LieKind::TwoFaces => "two records caught",
        });
    }
}

/// Verifies a file as a computer does that knows nothing of the game.
fn verify(proof: &NightProof) -> Result<Report, ProofError> {
    let proof = NightProof::decode(&proof.encode())?;
    proof.verify(Trust::Genesis(proof.genesis().expect("the file has its genesis")))
}
