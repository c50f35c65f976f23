//! The checks of a night: the scores against the [oracle](crate::oracle::nights), the guests' alarms
//! against what the host has done, and the pace of the table.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::craps::Phase;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::{
    Alarm, ChangeKind, Claim, NightId, NightProof, Record, Report, RulingKind, Stage, Tournament,
};
use bitcraps_protocol::receipt::{Receipt, Trust};
use bitcraps_protocol::time::Time;

use super::game::{Game, Person};
use super::host::fetch_receipt;
use super::liar::EXTRA;
use super::network::HOST;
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
    /// The round, the player and the line bet of each seat that was freed before a come-out.
    pub(super) freed: BTreeSet<(u64, PeerId, i64)>,
    /// The players whom the host has chosen to ban.
    pub(super) expelled: BTreeSet<PeerId>,
    /// Those of them who were removed when the director last saw the table.
    pub(super) banned: BTreeSet<PeerId>,
    /// Whether a restore may have left no state or record with a ban, which a closed table hides.
    pub(super) may_lose_ban: bool,
    pub(super) forgotten: BTreeSet<PeerId>,
    pub(super) has_restarted: bool,
    pub(super) is_restored: bool,
    pub(super) has_undone_rolls: bool,
    /// Whether a restore has left the director without tonight's state.
    pub(super) has_lost_state: bool,
    /// Whether a guest has lost its stored records.
    pub(super) has_dropped_records: bool,
    /// Whether a restore may have left no state or record that fits the chain. The tournament may
    /// then start again.
    pub(super) may_be_lost: bool,
    /// Whether a guest has held a true record that the liar's later ones contradict.
    has_seen_truth: bool,
    /// The time at which each player was last linked to the host, while seated or entered.
    linked_at: BTreeMap<PeerId, Time>,
    /// The come-out for which the table was last seen taking bets.
    come_out: Option<u64>,
    /// The time since which over half of the entrants have been without a link.
    deserted_at: Option<Time>,
    /// The time since which each linked and seated page has been reading before its first stake.
    readers: BTreeMap<PeerId, Time>,
}

impl Game {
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
        let now = self.network.now;
        let is_directed = self.host.as_ref().is_some_and(|host| !host.is_blocked(now));
        let is_undisturbed = is_directed && !self.facts.has_restarted && !self.facts.is_restored;
        let Some(table) = self.table().filter(|table| is_undisturbed && !table.is_closing()) else {
            self.facts.readers.clear();
            return Ok(());
        };
        let is_thrown = table.round().0 > 1 || !matches!(table.phase(), Phase::Betting { .. });
        let is_page = |machine: usize| {
            self.network.machines[machine].is_light
                && self.network.machines[HOST].links.contains_key(&machine)
        };
        let mut readers = BTreeMap::new();
        for person in self.people.iter().filter(|person| self.competes(person)) {
            let Person { machine, key, guest, .. } = person;
            // A guest who has reloaded may have acted before.
            let is_awaited = table.seats().iter().any(|seat| {
                seat.player.0 == key.0 && !seat.leaving && !seat.ready && line_bet(table, *key) == 0
            });
            let is_reading = guest.as_ref().is_some_and(|guest| guest.is_reading(now));
            if !(is_page(*machine) && is_awaited && is_reading) {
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

    /// Requires that a tournament throws no come-out while over half of the entrants are offline.
    pub(super) fn check_pace(&mut self) -> Result<(), Violation> {
        let now = self.network.now;
        let host =
            self.host.as_ref().and_then(|host| Some((host.began_at?, host.director.tournament()?)));
        let Some(((began_at, tournament), table)) = host.zip(self.table()) else {
            (self.facts.come_out, self.facts.deserted_at) = (None, None);
            return Ok(());
        };
        let (mut linked, mut entrants, mut offline) = (Vec::new(), 0, 0);
        for Person { machine, key, .. } in self.people.iter().filter(|own| self.competes(own)) {
            let is_seated = table.seats().iter().any(|own| own.player.0 == key.0 && !own.leaving);
            if !is_seated && !tournament.scores.contains_key(&key.to_string()) {
                continue;
            }
            entrants += 1;
            if self.network.machines[HOST].links.contains_key(machine) {
                linked.push(*key);
                continue;
            }
            // A program that a new process has not met may play through another node.
            let is_remembered = self.network.machines[*machine].is_light && !self.facts.is_restored;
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
        let is_deserted = 2 * offline > entrants && !is_ending && !is_blocked;
        self.facts.linked_at.extend(linked.into_iter().map(|key| (key, now)));
        self.facts.come_out = is_open.then_some(round);
        self.facts.deserted_at = is_deserted.then(|| self.facts.deserted_at.unwrap_or(now));
        let due = self.facts.deserted_at.map(|at| at.max(began_at + RESTART_GRACE) + REST_TIMEOUT);
        if is_thrown && due.is_some_and(|due| now > due) {
            let message = format!("a come-out is thrown while {offline} of {entrants} are offline");
            return Err(self.failure(Check::Prediction, HOST, message));
        }
        Ok(())
    }

    /// Describes what a guest has yet to show, now that the table has closed.
    pub(super) fn missing_verdict(&self) -> Option<Violation> {
        let Some(truth) = self.true_record().filter(|record| record.is_final()) else {
            let tournament = self.host.as_ref().and_then(|host| host.director.tournament());
            let message = format!("the host signs no end of {tournament:?}");
            let is_lost = tournament.is_none() && self.facts.may_be_lost;
            return (!is_lost).then(|| self.failure(Check::Liveness, HOST, message));
        };
        let lie = self.lie();
        self.people.iter().find_map(|person| {
            let (report, held) = (self.report_of(person), self.record_at(person.machine));
            let has_latest = lie == Some(LieKind::HiddenRolls)
                || held.is_some_and(|held| held.revision == truth.revision);
            let is_complete = report.is_some_and(|report| match lie {
                Some(LieKind::HiddenRolls) => report.check.rolls + 1 == truth.next_roll,
                Some(_) | None => report.check.is_final,
            });
            let check = report.map(|report| &report.check);
            if !has_latest || !is_complete {
                let revision = held.map(|held| held.revision);
                let message =
                    format!("a guest has revision {revision:?}, and no verdict: {check:?}");
                return Some(self.failure(Check::Liveness, person.machine, message));
            }
            let is_caught = self.is_caught(lie?, person, report?, truth)?;
            let message = format!("a guest has not caught the lie {lie:?}: {check:?}");
            (!is_caught).then(|| self.failure(Check::Accountability, person.machine, message))
        })
    }

    /// Compares the host's, the guests' and the exported results with the oracle's.
    pub(super) fn check_results(&mut self) -> Result<(), Violation> {
        let Some(truth) = self.true_record().filter(|record| record.is_final()).cloned() else {
            self.count(super::LOST);
            return Ok(());
        };
        let wrong = |message| self.failure(Check::Prediction, HOST, message);
        let night = self.oracle_night(&truth).map_err(wrong)?;
        let receipts = self.receipts(night.first_roll);
        let rolls = receipts.iter().map(|own| (own.table.table.clone(), own.claim.dice));
        let results = night.score(&Vec::from_iter(rolls));
        let own = self.host.as_ref().and_then(|host| host.director.tournament());
        let own = own.expect("its record is final");
        self.compare(&night, &results, own).map_err(|why| wrong(format!("the host {why}")))?;
        // The other lies change the inputs of the guests' scores.
        let has_true_inputs = matches!(self.lie(), None | Some(LieKind::Score));
        for person in self.people.iter().filter(|_| has_true_inputs) {
            let Report { tournament, check, .. } = self.report_of(person).expect("it is final");
            let wrong = |message| self.failure(Check::Prediction, person.machine, message);
            self.compare(&night, &results, tournament)
                .map_err(|why| wrong(format!("a guest {why}")))?;
            if tournament.standings() != own.standings() {
                return Err(wrong("a guest has another roll-off than the host".to_owned()));
            }
            let is_doubt = |claim: &&Claim| {
                matches!(claim, Claim::OtherRolls | Claim::UnsignedRolls { .. })
                    || matches!(claim, Claim::Changed { .. }) && !self.facts.is_restored
            };
            if let Some(claim) = check.claims.iter().find(is_doubt).filter(|_| self.lie().is_none())
            {
                return Err(wrong(format!("a guest doubts an honest host: {claim:?}")));
            }
        }
        if has_true_inputs {
            let receipts = receipts[..results.rolls as usize].to_vec();
            self.check_proof(&night, &results, receipts)
                .map_err(|why| wrong(format!("the export {why}")))?;
        }
        self.count_results(&truth, &night, &results);
        Ok(())
    }

    fn report_of<'a>(&self, person: &'a Person) -> Option<&'a Report> {
        let (night, report) = person.guest.as_ref()?.report.as_ref()?;
        (*night == self.facts.night?.0).then_some(report)
    }

    pub(super) fn record_at(&self, machine: usize) -> Option<&Record> {
        Some(self.network.machines[machine].records(self.facts.night?.0)?.latest())
    }

    /// Returns the director's latest record of tonight, whatever the host has signed.
    fn true_record(&self) -> Option<&Record> {
        let (night, _) = self.facts.night?;
        self.host.as_ref()?.published.iter().find(|record| record.night == night)
    }

    /// Returns the lie that the host has told, if any.
    fn lie(&self) -> Option<LieKind> {
        self.liar.as_ref().filter(|liar| liar.first.is_some()).map(|liar| liar.lie.kind)
    }

    fn competes(&self, person: &Person) -> bool {
        let host = self.network.machines[HOST].address.peer;
        let game = self.network.node(HOST).and_then(|node| node.state().game(&host));
        let member = game.and_then(|game| game.members.get(&person.key));
        member.is_some_and(|member| !member.is_guest) && !self.facts.banned.contains(&person.key)
    }

    fn receipts(&self, first_roll: u64) -> Vec<Receipt> {
        let Some((node, (_, table))) = self.network.node(HOST).zip(self.facts.night) else {
            return Vec::new();
        };
        (first_roll..).map_while(|round| fetch_receipt(node, table, round).ok().flatten()).collect()
    }

    /// Whether a guest's report shows the lie. Returns `None` if the guest need not see it.
    fn is_caught(
        &self,
        lie: LieKind,
        person: &Person,
        report: &Report,
        truth: &Record,
    ) -> Option<bool> {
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
                Some(*alarms == [Alarm::WrongScore { player: key.to_string(), signed, computed }])
            }
            LieKind::Terms | LieKind::TwoFaces => has_conflict(ChangeKind::Terms),
            LieKind::InventedSeat => has_conflict(ChangeKind::FreedSeat),
            LieKind::HiddenRolls => {
                let roll = self.liar.as_ref()?.first.as_ref()?.next_roll;
                (roll < truth.next_roll).then(|| claims.contains(&Claim::UnsignedRolls { roll }))
            }
            LieKind::FalseSeat => {
                let seats = self.false_seats(truth);
                let is_shown = |&(roll, player, line): &(u64, PeerId, i64)| {
                    let signed = line + EXTRA;
                    let claim = Claim::FreedSeat { roll, player: player.to_string(), line: signed };
                    let must_object =
                        player == person.key && person.certain_line == Some((roll, line));
                    let objects = alarms.contains(&Alarm::WrongSeat { roll, signed, seen: line });
                    (signed == 0 || claims.contains(&claim)) && (objects || !must_object)
                };
                (!seats.is_empty()).then(|| seats.iter().all(is_shown))
            }
        }
    }

    /// Lists the true freed seats that count, because their players had no line bet on the roll.
    fn false_seats(&self, truth: &Record) -> Vec<(u64, PeerId, i64)> {
        let node = self.network.node(HOST).expect("the host runs at the end");
        let seats = truth.rulings.iter().filter_map(|ruling| {
            let RulingKind::FreedSeat { player, line } = ruling.kind else { return None };
            let receipt = fetch_receipt(node, truth.table, ruling.roll).ok()??;
            let table = &receipt.table.table;
            let has_bet =
                line_bet(table, player) != 0 || table.bets().any(|own| own.0.0 == player.0);
            (ruling.roll < truth.next_roll && !has_bet).then_some((ruling.roll, player, line))
        });
        seats.collect()
    }

    /// Returns the oracle's inputs. It takes the rounds of the host's decisions from the record, and
    /// fails if that does not match the facts.
    fn oracle_night(&self, record: &Record) -> Result<Night, String> {
        let (plan, facts, terms) = (&self.plan, &self.facts, record.terms);
        let stakes = [2, 5, 10].map(|percent| plan.buy_in * percent / 100);
        let first_roll = if facts.may_be_lost { terms.first_roll } else { 1 };
        let signed = (terms.chips, terms.stakes, terms.come_outs, terms.is_fair, terms.first_roll);
        if signed != (plan.buy_in, stakes, plan.come_outs, true, first_roll)
            || record.stage != Stage::Ended
        {
            return Err(format!("the record is {:?} on {terms:?}", record.stage));
        }
        let mut night = Night {
            buy_in: plan.buy_in as i64,
            stakes: stakes.map(|stake| stake as i64),
            come_outs: plan.come_outs,
            first_roll,
            banned: facts.banned.clone(),
            ..Night::default()
        };
        night.banned.retain(|player| !facts.may_lose_ban || record.banned.contains(player));
        for ruling in record.rulings.iter() {
            let is_true = match ruling.kind {
                RulingKind::FreedSeat { player, line } => {
                    night.freed.insert((ruling.roll, player), line);
                    facts.freed.contains(&(ruling.roll, player, line))
                }
                RulingKind::Excluded(player) => {
                    night.admissions.push((ruling.roll, player, false));
                    self.is_stranger(player) || facts.forgotten.contains(&player)
                }
                RulingKind::Included(player) => {
                    night.admissions.push((ruling.roll, player, true));
                    !self.is_stranger(player)
                }
                // The host's node keeps every block.
                _ => false,
            };
            if !is_true {
                return Err(format!("the record has the false ruling {ruling:?}"));
            }
        }
        let is_missing = |&&(round, player, _): &&(u64, PeerId, i64)| {
            let is_member = !self.is_stranger(player) && !facts.forgotten.contains(&player);
            is_member && !night.freed.contains_key(&(round, player))
        };
        if let Some(seat) = facts.freed.iter().find(is_missing).filter(|_| !facts.is_restored) {
            return Err(format!("the record lacks the freed seat {seat:?}"));
        }
        match record.scores.iter().find(|(player, _)| self.is_stranger(*player)) {
            Some((player, _)) => Err(format!("the stranger {player} has a score")),
            None => Ok(night),
        }
    }

    fn is_stranger(&self, key: PeerId) -> bool {
        let mut guests = self.people.iter().zip(&self.plan.guests);
        guests.any(|(person, plan)| person.key == key && plan.is_stranger)
    }

    fn compare(&self, night: &Night, results: &Results, shown: &Tournament) -> Result<(), String> {
        let rows = shown.standings();
        let scores = rows.iter().map(|row| {
            let (score, missed, skipped) =
                (row.result.score, row.result.missed, row.result.skipped);
            (row.key.clone(), Entrant { score, missed: missed as i64, skipped })
        });
        let actual = (shown.played, BTreeMap::from_iter(scores));
        let scores = results.players.iter().map(|(key, entrant)| (key.to_string(), *entrant));
        let expected = (results.played, BTreeMap::from_iter(scores));
        if actual != expected {
            return Err(format!("has the come-outs and scores {actual:?}, expected {expected:?}"));
        }
        let mut taken = BTreeSet::new();
        for key in results.players.keys() {
            let place =
                rows.iter().find(|row| row.key == key.to_string()).and_then(|row| row.place);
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

    /// Exports the night with a guest's records, and verifies the file.
    fn check_proof(
        &self,
        night: &Night,
        results: &Results,
        receipts: Vec<Receipt>,
    ) -> Result<(), String> {
        let machine = &self.network.machines[self.people[0].machine];
        let dossier = self.facts.night.and_then(|(id, _)| machine.records(id));
        let file = NightProof::new(dossier.expect("it is final").clone(), receipts, []).encode();
        let report = NightProof::decode(&file)
            .and_then(|proof| proof.verify(Trust::Genesis(&self.network.genesis)))
            .map_err(|error| format!("is refused: {error}"))?;
        let is_wrong = match self.lie() {
            None => !report.check.alarms.is_empty(),
            Some(lie) => {
                lie == LieKind::Score
                    && report.check.alarms.is_empty()
                    && !results.players.is_empty()
            }
        };
        if is_wrong || !report.check.is_final {
            return Err(format!("has the verdict {:?}", report.check));
        }
        self.compare(night, results, &report.tournament)
    }

    fn count_results(&mut self, truth: &Record, night: &Night, results: &Results) {
        results.applied.iter().for_each(|rule| self.count(rule));
        *self.counters.entry("roll scored").or_default() += results.rolls;
        let excluded = Vec::from_iter(night.admissions.iter().map(|(_, player, _)| *player));
        self.count_if(excluded.iter().any(|key| self.is_stranger(*key)), "stranger excluded");
        self.count_if(excluded.iter().any(|key| !self.is_stranger(*key)), "member forgotten");
        let is_banned = night.banned.iter().any(|key| results.players.contains_key(key));
        self.count_if(is_banned, "banned player has no place");
        self.count_if(results.played < 3 * night.come_outs, "early end");
        self.count_if(night.first_roll > 1, "tournament started again");
        let is_recovered = self.facts.has_lost_state && !self.facts.may_be_lost;
        self.count_if(is_recovered, "tournament recovered from a record");
        let mut places = results.players.keys().filter_map(|key| night.places(results, *key));
        self.count_if(places.any(|(best, worst)| best < worst), "roll-off");
        let Some(lie) = self.lie() else { return };
        let reports = || self.people.iter().filter_map(|own| Some((own, self.report_of(own)?)));
        let is_seen =
            reports().any(|(own, report)| self.is_caught(lie, own, report, truth).is_some());
        let mut alarms = reports().flat_map(|(_, report)| &report.check.alarms);
        let has_objection = alarms.any(|alarm| matches!(alarm, Alarm::WrongSeat { .. }));
        self.count_if(
            has_objection && lie == LieKind::FalseSeat,
            "false seat caught by its player",
        );
        self.count(match lie {
            _ if !is_seen => "lie that no guest had to see",
            LieKind::Score => "false score caught",
            LieKind::Terms => "changed terms caught",
            LieKind::InventedSeat => "invented seat caught",
            LieKind::FalseSeat => "false seat listed",
            LieKind::HiddenRolls => "hidden rolls listed",
            LieKind::TwoFaces => "two records caught",
        });
    }
}
