//! Plays a [`Plan`]: runs the programs of the host and the guests, and inflicts the incidents.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use bitcraps_protocol::chain::game::GameOperation;
use bitcraps_protocol::chain::{Operation, TableAction};
use bitcraps_protocol::craps::Table;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::night::director::{Action, Input, Scene};
use bitcraps_protocol::night::{NightId, Record};
use bitcraps_protocol::node::{HaltCause, JournalState};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::Flaws;
use bitcraps_protocol::time::{BlockTime, Time};

use super::guest::Guest;
use super::host::Host;
use super::liar::{self, Forgery, Liar};
use super::network::{HOST, Network, Process, Storage};
use super::plan::{ChainCopy, DirectorCopy, Incident, Plan, millis};
use super::verdict::Facts;
use crate::checks::{Check, Violation};
use crate::oracle::nights::line_bet;

/// The interval between the steps of the programs.
const TICK: Duration = Duration::from_millis(50);
const DIAL_INTERVAL: Duration = Duration::from_millis(500);
/// The time for which the host waits in the lobby.
const LOBBY_TIME: Duration = Duration::from_secs(3);
/// The longest time that an aimed absence waits for its line bet.
const AIM_TIMEOUT: Duration = Duration::from_secs(15);
/// The longest time from the last incident to the close of the table.
const PLAY_TIMEOUT: Duration = Duration::from_secs(600);
/// The longest time from the close, with everybody connected, to every guest's final verdict.
const VERDICT_TIMEOUT: Duration = Duration::from_secs(60);
/// The most events in a game, which is some fifty times the usual number.
const MAX_EVENTS: u64 = 2_000_000;

pub(super) struct Game {
    pub(super) plan: Plan,
    pub(super) network: Network,
    /// The host's program, while it runs.
    pub(super) host: Option<Host>,
    pub(super) people: Vec<Person>,
    pub(super) liar: Option<Liar>,
    pub(super) facts: Facts,
    pub(super) counters: BTreeMap<&'static str, u64>,
    pub(super) log: Vec<String>,
    /// The number of the current night, from 1.
    number: u32,
    /// The content of the file `nights`.
    stored: Option<String>,
    backup: Option<(Storage, Option<String>)>,
    incidents: VecDeque<(Duration, Incident)>,
    /// The time of the latest incident, or of the lobby's opening.
    incident_at: Option<Time>,
    /// The time since which the table has waited for the host's start.
    waiting_since: Option<Time>,
    host_returns_at: Time,
    /// The time for which the host will be down after it has stored its next change.
    crash_after_store: Option<Duration>,
    /// The host's own operations, which wait for its program.
    orders: Vec<Operation>,
    /// The round that the table had before a restore whose result is not known yet.
    round_before_restore: Option<u64>,
    /// Whether the chain has gone back on any night. A guest may be told only on the next.
    has_gone_back: bool,
    next_dial: Time,
    rng: Rng,
    flaws: Flaws,
}

/// A guest, across the runs of their program.
pub(super) struct Person {
    pub(super) machine: usize,
    pub(super) key: PeerId,
    /// The program, once the guest has arrived.
    pub(super) guest: Option<Guest>,
    /// The round and the line bet that the guest saw last before an absence. It is dropped once the
    /// guest may be unsure of it.
    pub(super) certain_line: Option<(u64, i64)>,
    joins: bool,
    returns_at: Time,
}

impl Game {
    pub(super) fn new(rng: &Rng, flaws: Flaws) -> Self {
        let plan = Plan::draw(&mut rng.fork("plan"));
        let network = Network::new(&plan, rng.fork("network"));
        let people = (plan.validators..network.machines.len()).map(|machine| Person {
            machine,
            key: network.machines[machine].address.peer,
            guest: None,
            certain_line: None,
            joins: false,
            returns_at: Time::ZERO,
        });
        Self {
            people: people.collect(),
            log: vec![format!("{plan:?}")],
            plan,
            network,
            host: None,
            liar: None,
            facts: Facts::default(),
            counters: BTreeMap::new(),
            number: 0,
            stored: None,
            backup: None,
            incidents: VecDeque::new(),
            incident_at: None,
            waiting_since: None,
            host_returns_at: Time::ZERO,
            crash_after_store: None,
            orders: Vec::new(),
            round_before_restore: None,
            has_gone_back: false,
            next_dial: Time::ZERO,
            rng: rng.fork("game"),
            flaws,
        }
    }

    pub(super) fn play(&mut self) -> Result<(), Violation> {
        let has_phones = self.plan.guests.iter().all(|guest| guest.is_light);
        self.count_if(self.plan.validators == 1 && has_phones, "usual game");
        self.count_if(self.plan.validators > 1, "several validators");
        (1..self.plan.validators).for_each(|index| self.network.start(index));
        for night in self.plan.nights.clone() {
            self.number += 1;
            self.count("tournament");
            self.count_if(self.number > 1, "rematch");
            (self.incidents, self.incident_at) = (night.incidents.into(), None);
            (self.backup, self.crash_after_store) = (None, None);
            (self.liar, self.facts) = (night.lie.map(Liar::new), Facts::default());
            for (person, plan) in self.people.iter_mut().zip(&self.plan.guests) {
                (person.joins, person.certain_line) = (!plan.is_stranger, None);
            }
            self.play_night()?;
        }
        Ok(())
    }

    pub(super) fn count(&mut self, name: &'static str) {
        *self.counters.entry(name).or_default() += 1;
    }

    pub(super) fn count_if(&mut self, condition: bool, name: &'static str) {
        if condition {
            self.count(name);
        }
    }

    pub(super) fn failure(&self, check: Check, machine: usize, message: String) -> Violation {
        Violation { at: self.network.now.as_micros(), check, place: Some(machine as u16), message }
    }

    /// Returns tonight's table on the host's node, unless that is down or the table has closed.
    pub(super) fn table(&self) -> Option<&Table> {
        Some(&self.network.node(HOST)?.state().table(self.facts.night?.1)?.table)
    }

    fn note(&mut self, text: impl std::fmt::Display) {
        self.log.push(format!("{:>8} ms  {text}", self.network.now.as_micros() / 1_000));
    }

    fn play_night(&mut self) -> Result<(), Violation> {
        let (mut troubled_at, mut open_at) = (self.network.now, self.network.now);
        loop {
            self.tick()?;
            let now = self.network.now;
            let is_away = |person: &Person| person.guest.is_none() || now < person.returns_at;
            let is_troubled = !self.incidents.is_empty()
                || self.host.is_none()
                || self.people.iter().any(is_away);
            if is_troubled && self.incident_at.is_some() {
                troubled_at = now;
            }
            let has_begun = self.host.as_ref().is_some_and(|host| host.began_at.is_some());
            if is_troubled || !has_begun || self.facts.night.is_none() || self.table().is_some() {
                open_at = now;
                if now > troubled_at + PLAY_TIMEOUT {
                    let waiting_for = self.network.node(HOST).map(|node| node.waiting_for());
                    let message = format!("the table does not close: {waiting_for:?}");
                    return Err(self.failure(Check::Liveness, HOST, message));
                }
                continue;
            }
            match self.missing_verdict() {
                None => return self.check_results(),
                Some(violation) if now > open_at + VERDICT_TIMEOUT => return Err(violation),
                Some(_) => {}
            }
        }
    }

    fn tick(&mut self) -> Result<(), Violation> {
        let end = self.network.now + TICK;
        while self.network.step(end) {
            if self.network.events > MAX_EVENTS {
                return Err(self.failure(Check::Bounds, HOST, "the nodes never rest".to_owned()));
            }
        }
        self.inflict_next();
        if self.host.is_none() && end >= self.host_returns_at {
            self.note("the host starts");
            self.network.start(HOST);
            self.host = Some(Host::new(self.stored.as_deref(), self.flaws));
        }
        if end >= self.next_dial {
            self.next_dial = end + DIAL_INTERVAL;
            self.network.dial();
        }
        self.step_host();
        (0..self.people.len()).try_for_each(|index| self.step_guest(index))?;
        self.check_alarms()?;
        self.check_first_stakes()?;
        self.check_pace()
    }

    fn step_host(&mut self) {
        let Some(host) = &mut self.host else { return };
        if !host.is_due(&mut self.network) {
            return;
        }
        let Some(node) = self.network.node(HOST) else { return };
        if !host.open_night(node, &self.plan, self.number) {
            return;
        }
        if self.backup.is_none() {
            // The start of a night causes a backup, before the director has seen that night.
            self.backup = Some((self.network.machines[HOST].copy(), self.stored.clone()));
        }
        let (own, now) = (node.address().peer, self.network.now);
        let game = node.state().game(&own).expect("the night has begun");
        let waiting = game.invitation.iter().flat_map(|link| link.waiting.first().copied());
        self.orders.extend(waiting.map(|player| GameOperation::Admit { player }.into()));
        let latest = host.director.results().next_back();
        let is_blank = latest.is_none_or(|own| own.started_ms != game.started.as_millis());
        let is_first_step = host.began_at.is_none();
        let Some(scene) = host.read(&self.network, &self.plan, self.liar.is_none()) else { return };
        let (night, table) =
            (NightId { host: own, started: BlockTime(scene.started_ms) }, game.table);
        self.facts.night = Some((night, table));
        self.incident_at.get_or_insert(now);
        self.facts.opened_at.get_or_insert(now);
        // A restore can undo the start, and a director without its state opens the lobby again.
        let is_paused = scene.table.as_ref().is_some_and(|table| table.is_paused);
        let is_waiting = is_paused && host.director.plan(&scene).hold.is_none();
        self.waiting_since = is_waiting.then(|| self.waiting_since.unwrap_or(now));
        let starts = self.waiting_since.take_if(|since| now >= *since + LOBBY_TIME).is_some();
        let input = if starts { Input::StartChosen } else { Input::Tick };
        // An older state takes a later rest for the host's own pause, which the host then ends.
        let actions = host.director.handle(&scene, input).unwrap_or_else(|_| vec![Action::Resume]);
        let has_tournament = host.director.tournament().is_some();
        // A backup can be from after a loss of the state, and before a guest had returned the record.
        let resumes_loss = is_first_step
            && self.facts.has_lost_state
            && host.director.plan(&scene).first_round > Some(1);
        let json = serde_json::to_string(&host.director).expect("a director is JSON");
        let has_changed = self.stored.as_ref() != Some(&json);
        self.stored = Some(json);
        self.note_step(&scene, &actions);
        if is_blank && self.facts.is_restored || resumes_loss {
            self.note_lost_state();
        }
        if !has_tournament && self.facts.may_be_lost && scene.table.is_some() {
            // Nothing else would end an ordinary night.
            self.orders.push(Operation::CloseTable { table });
        }
        if let Some(span) = self.crash_after_store.take_if(|_| has_changed) {
            self.count("host crashed before signing");
            return self.stop_host(span);
        }
        let Some(host) = &mut self.host else { return };
        for action in actions {
            host.perform(&self.network, &self.plan, table, action);
        }
        self.orders.drain(..).for_each(|operation| host.submit(operation));
        host.new_records(own).into_iter().for_each(|record| self.publish(record));
        self.network.follow_night(HOST, night);
    }

    /// Notes the facts of a step for the verdict.
    fn note_step(&mut self, scene: &Scene, actions: &[Action]) {
        let round = scene.table.as_ref().map(|table| table.round);
        if !actions.is_empty() {
            self.note(format_args!("round {round:?}: {actions:?}"));
        }
        let hold = self.host.as_ref().and_then(|host| host.director.plan(scene).hold);
        self.count_if(actions.contains(&Action::Pause) && hold.is_some(), "table rested");
        self.count_if(actions.contains(&Action::RestartBetting), "betting time restarted");
        if let Some(before) = self.round_before_restore.take() {
            let is_undone = round.is_some_and(|round| round < before);
            self.count(if is_undone { "restore undid rolls" } else { "friend returned rolls" });
            self.facts.has_undone_rolls |= is_undone;
        }
        let Some(table) = self.table() else { return };
        let is_freed = |key: &PeerId| actions.contains(&Action::Unseat(key.to_string()));
        let keys = self.people.iter().map(|person| person.key);
        let freed = keys.filter(|key| is_freed(key) && table.point().is_none());
        let freed = Vec::from_iter(freed.map(|key| (table.round().0, key, line_bet(table, key))));
        let removed = BTreeSet::from_iter(table.removed().iter().map(|player| PeerId(player.0)));
        self.facts.freed.extend(freed);
        self.facts.banned = self.facts.expelled.intersection(&removed).copied().collect();
    }

    /// Notes that the director knows nothing of tonight, and whether a guest's record must restore it.
    fn note_lost_state(&mut self) {
        let mut records = self.people.iter().filter_map(|person| self.record_at(person.machine));
        let has_record = records.any(|record| record.next_roll > record.terms.first_roll);
        self.facts.may_be_lost |= !has_record || self.facts.has_undone_rolls;
        self.facts.has_lost_state = true;
    }

    fn publish(&mut self, truth: Record) {
        let is_tonight = Some(truth.night) == self.facts.night.map(|(night, _)| night);
        let forgery = match &mut self.liar {
            Some(liar) if is_tonight => liar.forge(&self.network, &truth),
            Some(_) | None => Forgery::Publish(truth.clone()),
        };
        let record = match forgery {
            Forgery::Publish(record) => record,
            Forgery::Replace(record) => {
                self.network.stop(HOST);
                self.network.machines[HOST].storage.dossiers.clear();
                self.network.start(HOST);
                record
            }
            Forgery::Whisper(record) => {
                let dossier = liar::sign(&self.network, record);
                self.network.add_records(self.people[0].machine, &dossier);
                truth
            }
            Forgery::Withhold => return,
        };
        let Record { revision, stage, next_roll, restarts, rulings, banned, .. } = &record;
        self.note(format_args!(
            "signs {revision}: {stage:?} before roll {next_roll}, {restarts:?} {rulings:?} {banned:?}"
        ));
        self.network.call(HOST, |process, now| {
            if let Process::Full(node) = process {
                node.publish_night_record(now, record).expect("it is the host's record");
            }
        });
    }

    fn step_guest(&mut self, index: usize) -> Result<(), Violation> {
        let (now, machine) = (self.network.now, self.people[index].machine);
        if self.people[index].guest.is_none() {
            let delay = self.plan.guests[index].delay;
            let arrival = |delay| Some(self.facts.opened_at? + LOBBY_TIME + delay);
            if delay.map_or(Some(now), arrival).is_none_or(|arrival| now < arrival) {
                return Ok(());
            }
            self.start_guest(index);
        }
        let halt = match &self.network.machines[machine].process {
            Some(Process::Full(node)) => node.halted(),
            Some(Process::Light(node)) => node.halted(),
            None => None,
        };
        if let Some(halt) = halt {
            if halt.cause != HaltCause::GameRestored || !self.has_gone_back {
                return Err(self.failure(Check::Halted, machine, format!("{halt:?}")));
            }
            self.note(format_args!("guest {index} is told of a restore"));
            self.count("guest reset after a restore");
            self.network.stop(machine);
            // Its bets may be undone, so it drops all but the host's records, as the page does.
            self.people[index].guest = None;
            let storage = &mut self.network.machines[machine].storage;
            *storage = Storage { dossiers: storage.dossiers.clone(), ..Storage::default() };
            self.start_guest(index);
        }
        let person = &mut self.people[index];
        let is_online = now >= person.returns_at;
        self.network.machines[machine].is_online = is_online;
        let Some(guest) = &mut person.guest else { return Ok(()) };
        guest.step(&mut self.network, person.joins);
        let is_back = is_online && !self.network.machines[machine].links.is_empty();
        let (round, is_betting) = (guest.round(), guest.is_betting());
        let host_round = self.table().map(|table| table.round().0);
        self.people[index].certain_line.take_if(|(certain, _)| {
            let may_see_seat = is_back && host_round.is_none_or(|own| own == *certain);
            round == Some(*certain) && (is_betting || may_see_seat)
        });
        Ok(())
    }

    /// Starts a guest's program, with the witness of the one before it.
    fn start_guest(&mut self, index: usize) {
        let person = &mut self.people[index];
        let mut guest = Guest::new(person.machine, Rng::new(self.rng.bytes32()), self.flaws);
        guest.witness = person.guest.take().and_then(|earlier| earlier.witness);
        (person.guest, person.certain_line) = (Some(guest), None);
        self.network.start(person.machine);
    }

    fn inflict_next(&mut self) {
        let Some((since, &(delay, incident))) = self.incident_at.zip(self.incidents.front()) else {
            return;
        };
        let now = self.network.now;
        if now < since + delay {
            return;
        }
        if let Incident::Absence { guest, is_aimed: true, .. } = incident
            && self.seen_line(guest).is_none()
            && now < since + delay + AIM_TIMEOUT
        {
            return;
        }
        self.incidents.pop_front();
        self.incident_at = Some(now);
        self.note(format_args!("{incident:?}"));
        self.inflict(incident);
    }

    fn inflict(&mut self, incident: Incident) {
        let (_, table) = self.facts.night.expect("incidents follow the lobby's opening");
        let manage = |action| Operation::Manage { table, action };
        match incident {
            Incident::Absence { guest, span, .. } => self.send_away(guest, span),
            Incident::Outage { spared, span } => {
                let others = (0..self.people.len()).filter(|guest| *guest != spared);
                others.for_each(|guest| self.send_away(guest, span));
            }
            Incident::Reload { guest, keeps_data } => {
                let Person { machine, guest: Some(program), .. } = &mut self.people[guest] else {
                    return;
                };
                self.network.stop(*machine);
                if !keeps_data {
                    program.witness = None;
                    let storage = &mut self.network.machines[*machine].storage;
                    (storage.header, storage.dossiers) = (None, Vec::new());
                    self.facts.has_dropped_records = true;
                    self.facts.may_lose_ban |= self.facts.is_restored;
                    // Then a host without its state may find no record.
                    self.facts.may_be_lost |= self.facts.has_lost_state;
                }
                self.start_guest(guest);
                self.count("guest reloaded");
            }
            Incident::Crash { span, is_mid_step: true } => self.crash_after_store = Some(span),
            Incident::Crash { span, is_mid_step: false } => {
                self.count("host crashed");
                self.stop_host(span);
            }
            Incident::Backup => {
                self.backup = Some((self.network.machines[HOST].copy(), self.stored.clone()));
            }
            Incident::Restore { chain, director } => self.restore(chain, director),
            Incident::Ban { guest } => {
                let player = self.people[guest].key;
                self.facts.expelled.insert(player);
                self.orders.push(manage(TableAction::Remove { player }));
            }
            Incident::Forget { guest, rejoins } => {
                let player = self.people[guest].key;
                self.people[guest].joins = rejoins;
                self.facts.forgotten.insert(player);
                self.orders.push(GameOperation::Forget { player }.into());
            }
            Incident::LastHand => self.orders.push(manage(TableAction::LastHand { called: true })),
            Incident::Close => self.orders.push(Operation::CloseTable { table }),
        }
    }

    fn seen_line(&self, guest: usize) -> Option<(u64, i64)> {
        let person = &self.people[guest];
        person.guest.as_ref()?.seen_line(person.key)
    }

    fn send_away(&mut self, guest: usize, span: Duration) {
        let line = self.seen_line(guest);
        let person = &mut self.people[guest];
        if std::mem::take(&mut self.network.machines[person.machine].is_online) {
            person.certain_line = line.or(person.certain_line);
        }
        person.returns_at = person.returns_at.max(self.network.now + span);
        self.network.disconnect(person.machine);
    }

    fn stop_host(&mut self, span: Duration) {
        self.network.stop(HOST);
        self.facts.has_restarted = true;
        (self.host, self.host_returns_at) = (None, self.network.now + span);
    }

    fn restore(&mut self, chain: ChainCopy, director: DirectorCopy) {
        let (mut storage, stored) = self.backup.clone().expect("a night begins with a backup");
        if chain != ChainCopy::Current {
            self.has_gone_back = true;
            let records = self.people.iter().filter_map(|person| self.record_at(person.machine));
            let round = records.map(|record| record.next_roll).max();
            self.round_before_restore = round.max(self.table().map(|table| table.round().0));
        }
        let span = millis(&mut self.rng, 5_000);
        self.stop_host(span);
        self.facts.is_restored = true;
        match chain {
            ChainCopy::Current => {
                let current = &self.network.machines[HOST].storage;
                storage = Storage { dossiers: storage.dossiers, ..current.clone() };
            }
            ChainCopy::Restored => {
                let entries = storage.journal.iter().flat_map(|own| Entry::from_bytes(&own.bytes));
                let blocks = entries.filter(Entry::proves_itself);
                storage.journal = blocks.map(|entry| entry.without_votes().to_record()).collect();
                storage.journal_state = JournalState::Overridden;
            }
            ChainCopy::Unnoticed => {}
        }
        if director != DirectorCopy::Current {
            let mut records = self.people.iter().filter_map(|own| self.record_at(own.machine));
            let is_kept = records.any(|record| !record.banned.is_empty());
            self.facts.may_lose_ban |= !is_kept && !self.facts.banned.is_empty();
        }
        match director {
            DirectorCopy::Current => {}
            DirectorCopy::Backup => self.stored = stored,
            DirectorCopy::Missing => (self.stored, storage.dossiers) = (None, Vec::new()),
        }
        self.network.machines[HOST].storage = storage;
    }
}
