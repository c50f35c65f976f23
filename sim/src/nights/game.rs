//! Plays a [`Plan`]: runs the programs of the host and the guests, and inflicts the incidents.

use std::collections::VecDeque;
use std::time::Duration;

use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::craps::Table;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::host::{Command, Input};
use bitcraps_protocol::node::{HaltCause, Node};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::Time;

use super::guest::Guest;
use super::host::Host;
use super::liar::Liar;
use super::plan::{ChainCopy, DirectorCopy, GuestPlan, Incident, Order, Plan};
use super::verdict::Facts;
use super::{NightsReport, host_of};
use crate::checks::{Check, Violation};
use crate::config::root;
use crate::decision::TimedFault;
use crate::diagnosis::ScriptEvent;
use crate::oracle::nights::awaits_come_out;
use crate::world::programs::Files;
use crate::world::{Backup, RestoreMethod, World};

/// The interval between the steps of the programs.
const TICK: Duration = Duration::from_millis(50);
/// The time for which the host waits in the lobby.
pub(super) const LOBBY_TIME: Duration = Duration::from_secs(3);
/// The longest time that an aimed incident waits for its line bet.
const AIM_TIMEOUT: Duration = Duration::from_secs(15);
/// The longest time without a roll, after the last incident and the last fault.
const PLAY_TIMEOUT: Duration = Duration::from_secs(300);
/// The time without progress after which the world's faults end, since they may stop play for good.
const FAULT_TIMEOUT: Duration = Duration::from_secs(60);
/// The most rolls for each come-out of a round, which is thirty times the usual number.
const MAX_ROLLS_PER_COME_OUT: u64 = 300;
/// The longest time from the close, with everybody connected, to every guest's final verdict.
const VERDICT_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct Game<'a> {
    pub(super) plan: Plan,
    pub(super) world: &'a mut World,
    pub(super) host_node: usize,
    /// The host's program, while it runs.
    pub(super) host: Option<Host>,
    pub(super) people: Vec<Person>,
    pub(super) liar: Option<Liar>,
    pub(super) facts: Facts,
    /// The number of the current night, from 1.
    pub(super) number: u32,
    /// The number of the night that the host wants, which may be the one after it.
    pub(super) latest_number: u32,
    /// The lengths of a round that the host has chosen at any time.
    pub(super) chosen_come_outs: SortedSet<u32>,
    /// The height at which the host's node last asked for records.
    pub(super) followed_at: u64,
    backup: Option<(Backup, Files)>,
    incidents: VecDeque<(u64, Incident)>,
    /// The time of the latest incident, or of the lobby's opening.
    pub(super) incident_at: Option<Time>,
    /// The time since which the table has waited for the host's start.
    pub(super) waiting_since: Option<Time>,
    /// The time at which the host starts the node again, after an incident.
    host_returns_at: Option<Time>,
    /// Whether the host's program will then begin the next night, even if the table is open.
    starts_next: bool,
    /// The time for which the host will be down after it has stored its next change.
    pub(super) crash_after_store: Option<Duration>,
    /// The orders that wait for the host's program.
    pub(super) orders: Vec<Order>,
    /// The round that the table had before a restore whose result is not known yet.
    pub(super) round_before_restore: Option<u64>,
    rng: Rng,
}

/// A guest, across the runs of their program.
pub(super) struct Person {
    pub(super) machine: usize,
    pub(super) key: PeerId,
    /// The program, once the guest has arrived.
    pub(super) guest: Option<Guest>,
    pub(super) is_light: bool,
    pub(super) joins: bool,
    /// The end of the guest's absence, while that lasts.
    returns_at: Option<Time>,
}

impl<'a> Game<'a> {
    pub(super) fn new(world: &'a mut World, plan: Plan) -> Self {
        let host_node = host_of(&world.roles);
        let people = world.run_config.guests().into_iter().map(|(machine, guest)| Person {
            machine,
            key: world.address(machine).peer,
            guest: None,
            is_light: guest.is_light,
            joins: false,
            returns_at: None,
        });
        Self {
            people: people.collect(),
            chosen_come_outs: SortedSet::from([plan.come_outs]),
            plan,
            host_node,
            host: None,
            liar: None,
            facts: Facts::default(),
            number: 0,
            latest_number: 0,
            followed_at: 0,
            backup: None,
            incidents: VecDeque::new(),
            incident_at: None,
            waiting_since: None,
            host_returns_at: None,
            starts_next: false,
            crash_after_store: None,
            orders: Vec::new(),
            round_before_restore: None,
            rng: root(world.run_config.seed).fork("game"),
            world,
        }
    }

    pub(super) fn play(mut self) -> Result<(), Violation> {
        self.world.nights =
            Some(NightsReport { host: self.host_node as u16, ..Default::default() });
        let guests = self.people.iter().map(|person| person.machine);
        let machines = Vec::from_iter(guests.chain([self.host_node]));
        machines.iter().for_each(|node| self.world.nodes[*node].program = Some(Box::default()));
        for (person, plan) in self.people.iter().zip(&self.plan.guests) {
            if plan.delay_ms.is_some() {
                self.world.stop(person.machine);
            }
        }
        let config = &self.world.run_config;
        let (validators, has_phones) = (config.nodes, config.light == config.players);
        let (is_hostile, is_faulty) = (config.byzantine > 0, config.faults != Default::default());
        self.count_if(validators == 1 && has_phones, "usual game");
        self.count_if(validators > 1, "several validators");
        self.count_if(is_hostile, "tournament with a hostile validator");
        self.count_if(is_faulty, "tournament on a faulty network");
        for night in self.plan.nights.clone() {
            self.number += 1;
            self.latest_number = self.number;
            self.orders.clear();
            self.count("tournament");
            self.count_if(self.number > 1, "rematch");
            (self.incidents, self.incident_at) = (night.incidents.into(), None);
            (self.backup, self.crash_after_store) = (None, None);
            (self.liar, self.facts) = (night.lie.map(Liar::new), Facts::default());
            for (person, plan) in self.people.iter_mut().zip(&self.plan.guests) {
                person.joins = !plan.is_stranger;
            }
            self.play_night()?;
        }
        if self.world.has_branches() {
            self.world.check_branch_of(self.host_node)?;
            self.world.audit_remaining_faults();
        } else if self.world.run_config.has_timeline() && self.world.has_faults_to_come() {
            self.warn("ended before the last faults of the timeline: move them forward");
        }
        machines.iter().for_each(|node| self.world.nodes[*node].program = None);
        self.report().is_over = true;
        Ok(())
    }

    pub(super) fn count(&mut self, name: &'static str) {
        self.world.count(name);
    }

    pub(super) fn count_if(&mut self, condition: bool, name: &'static str) {
        if condition {
            self.count(name);
        }
    }

    pub(super) fn failure(&self, check: Check, machine: usize, message: String) -> Violation {
        self.world.failure(check, Some(machine), message)
    }

    /// Returns tonight's table on the host's node, unless that is down or the table has closed.
    pub(super) fn table(&self) -> Option<&Table> {
        Some(&self.world.node(self.host_node)?.state().table(self.facts.night?.1)?.table)
    }

    pub(super) fn note(&mut self, text: impl std::fmt::Display) {
        let event = ScriptEvent {
            at_us: self.world.now.as_micros(),
            node: None,
            description: text.to_string(),
        };
        self.report().log.push(event);
    }

    /// Adds a warning about the current tournament, which is its subject.
    pub(super) fn warn(&mut self, predicate: impl std::fmt::Display) {
        let warning = format!("tournament {} {predicate}", self.number);
        self.note(&warning);
        self.report().warnings.push(warning);
    }

    pub(super) fn report(&mut self) -> &mut NightsReport {
        self.world.nights.as_mut().expect("the game has begun")
    }

    fn play_night(&mut self) -> Result<(), Violation> {
        // The latest incident, roll or change between play and the wait for verdicts.
        let mut progress_at = self.world.now;
        let (mut round, mut was_playing) = (0, true);
        loop {
            self.tick()?;
            let is_playing = self.is_playing();
            let new_round = self.table().map_or(round, |table| table.round().0);
            let has_incident = self.incident_at.is_some() && self.has_incident();
            if has_incident || new_round != round || was_playing != is_playing {
                progress_at = self.world.now;
            }
            (round, was_playing) = (new_round, is_playing);
            let come_outs = self.chosen_come_outs.last().copied().unwrap_or_default();
            if round > MAX_ROLLS_PER_COME_OUT * u64::from(come_outs) {
                let message = format!("the table is still open in round {round}");
                return Err(self.failure(Check::Liveness, self.host_node, message));
            }
            let (violation, timeout) = if is_playing {
                (None, PLAY_TIMEOUT)
            } else if let Some(violation) = self.missing_verdict() {
                (Some(violation), VERDICT_TIMEOUT)
            } else {
                return self.check_results();
            };
            let waited = self.world.now.since(progress_at.max(self.world.faults_end()));
            if self.world.network.faulty && !self.world.is_undisturbed() && waited > FAULT_TIMEOUT {
                self.end_faults();
                progress_at = self.world.now;
            } else if waited > timeout + FAULT_TIMEOUT * u32::from(!self.world.is_undisturbed()) {
                return Err(violation.unwrap_or_else(|| {
                    let cause = self.world.node(self.host_node).map(|node| node.waiting_for());
                    let message = format!("the table does not roll or close: {cause:?}");
                    self.failure(Check::Liveness, self.host_node, message)
                }));
            }
        }
    }

    /// Whether an incident is yet to come, or still lasts.
    fn has_incident(&self) -> bool {
        let is_away = |(person, plan): (&Person, &GuestPlan)| {
            person.guest.is_none() && plan.delay_ms.is_some() || person.returns_at.is_some()
        };
        !self.incidents.is_empty()
            || self.host_returns_at.is_some()
            || self.people.iter().zip(&self.plan.guests).any(is_away)
    }

    /// Whether the night is not ready to be judged.
    fn is_playing(&self) -> bool {
        let has_begun = self.host.as_ref().is_some_and(|host| host.began_at.is_some());
        let is_down = |node: usize| self.world.nodes[node].process.is_none();
        self.has_incident()
            || !has_begun
            || is_down(self.host_node)
            || self.people.iter().any(|person| person.guest.is_none() || is_down(person.machine))
            || self.facts.night.is_none()
            || self.table().is_some()
            || self.latest_number > self.number && !self.has_next_night()
    }

    /// Heals the links and starts the nodes that the world's faults have left down.
    fn end_faults(&mut self) {
        let seconds = self.world.now.as_micros() / 1_000_000;
        self.warn(format_args!("stalled for a minute, so all faults were ended at {seconds} s"));
        self.count("faults ended for a tournament");
        self.world.audit_remaining_faults();
        self.world.heal_links();
        (0..self.world.nodes.len()).for_each(|node| self.world.start(node));
    }

    fn tick(&mut self) -> Result<(), Violation> {
        self.world.run_until(self.world.now + TICK)?;
        self.inflict_next();
        self.start_host();
        self.step_host();
        (0..self.people.len()).try_for_each(|index| self.step_guest(index))?;
        self.check_alarms()?;
        self.check_first_stakes()?;
        self.check_pace()
    }

    /// Starts the host's program after an incident, and with each new process.
    fn start_host(&mut self) {
        let now = self.world.now;
        if self.host_returns_at.take_if(|at| *at <= now).is_some() {
            self.crash(self.host_node, 0);
            self.restart(self.host_node);
        }
        let machine = &self.world.nodes[self.host_node];
        let life = machine.process.as_ref().map(|_| machine.life);
        if self.host.take_if(|host| Some(host.life) != life).is_some() {
            self.count("host's node failed");
            self.facts.has_restarted = true;
        }
        if self.host.is_none() && self.host_returns_at.is_none() && life.is_some() {
            self.note("the host starts");
            let is_next = std::mem::take(&mut self.starts_next);
            let number = if is_next { self.latest_number } else { self.number };
            self.host = Some(Host::new(self.world, self.host_node, number));
        }
    }

    fn step_guest(&mut self, index: usize) -> Result<(), Violation> {
        let (now, machine) = (self.world.now, self.people[index].machine);
        if self.people[index].returns_at.take_if(|at| *at <= now).is_some() {
            self.world.inflict(TimedFault::Heal { id: cut_of(index) });
        }
        match self.people[index].guest.as_ref().map(|guest| guest.life) {
            None => {
                let delay = self.plan.guests[index].delay_ms.map(Duration::from_millis);
                let arrival = |delay: Duration| Some(self.facts.opened_at? + LOBBY_TIME + delay);
                let has_arrived = match delay {
                    Some(delay) => arrival(delay).is_some_and(|at| at <= now),
                    None => self.world.nodes[machine].process.is_some(),
                };
                if !has_arrived {
                    return Ok(());
                }
                self.start_guest(index);
            }
            Some(_) if self.world.nodes[machine].process.is_none() => return Ok(()),
            Some(life) if life != self.world.nodes[machine].life => {
                self.count("guest's node failed");
                if self.world.dossiers(machine).next().is_none() {
                    self.note_dropped_records();
                }
                self.start_guest(index);
            }
            Some(_) => {}
        }
        if let Some(halt) = self.world.honest_node(machine).and_then(Node::halted) {
            // A guest may be told only on a later night.
            if halt.cause != HaltCause::GameRestored || !self.world.has_branches() {
                return Err(self.failure(Check::Halted, machine, format!("{halt:?}")));
            }
            self.note(format_args!("guest {index} is told of a restore"));
            self.count("guest reset after a restore");
            // Its bets may be undone, so it drops all but the host's records, as the page does.
            let Files { dossiers, .. } = self.world.files(machine);
            self.world.inflict(TimedFault::Wipe { node: machine as u16 });
            self.world.program(machine).files.dossiers = dossiers;
            self.start_guest(index);
        }
        let person = &mut self.people[index];
        if let Some(guest) = &mut person.guest {
            guest.step(self.world, person.returns_at.is_none(), person.joins);
        }
        Ok(())
    }

    fn start_guest(&mut self, index: usize) {
        let (machine, rng) = (self.people[index].machine, Rng::new(self.rng.bytes32()));
        if self.world.nodes[machine].process.is_none() {
            self.restart(machine);
        }
        let host = self.world.address(self.host_node).peer;
        self.people[index].guest = Some(Guest::new(self.world, machine, host, rng));
    }

    fn note_dropped_records(&mut self) {
        self.facts.has_dropped_records = true;
        self.facts.may_lose_ban |= self.facts.is_restored;
        // Then a host without its state may find no record.
        self.facts.may_be_lost |= self.facts.has_lost_state;
    }

    fn inflict_next(&mut self) {
        let Some((since, &(delay, incident))) = self.incident_at.zip(self.incidents.front()) else {
            return;
        };
        let (now, delay) = (self.world.now, Duration::from_millis(delay));
        if now < since + delay {
            return;
        }
        let target = match incident {
            Incident::Absence { guest, is_aimed: true, .. } => Some(Some(self.people[guest].key)),
            Incident::Order { order: Order::Ban { guest }, is_aimed: true } => {
                Some(Some(self.people[guest].key))
            }
            Incident::Order { is_aimed: true, .. } => {
                Some(self.table().and_then(Table::shooter).map(|player| PeerId(player.0)))
            }
            _ => None,
        };
        let has_stake = |key: Option<PeerId>| {
            self.table().zip(key).is_some_and(|(table, key)| awaits_come_out(table, key))
        };
        if target.is_some_and(|key| !has_stake(key)) && now < since + delay + AIM_TIMEOUT {
            return;
        }
        self.incidents.pop_front();
        self.incident_at = Some(now);
        self.note(format_args!("{incident:?}"));
        self.inflict(incident);
    }

    fn inflict(&mut self, incident: Incident) {
        let millis = Duration::from_millis;
        match incident {
            Incident::Absence { guest, span_ms, .. } => self.send_away(guest, millis(span_ms)),
            Incident::Outage { spared, span_ms } => {
                let others = (0..self.people.len()).filter(|guest| *guest != spared);
                others.for_each(|guest| self.send_away(guest, millis(span_ms)));
            }
            Incident::Reload { guest, keeps_data } => {
                let Person { machine, guest: Some(_), .. } = self.people[guest] else { return };
                self.crash(machine, 1_000);
                if !keeps_data {
                    self.world.forget_headers(machine);
                    let files = &mut self.world.program(machine).files;
                    (files.dossiers, files.rolls) = Default::default();
                    self.note_dropped_records();
                }
                self.start_guest(guest);
                self.count("guest reloaded");
            }
            Incident::Crash { span_ms, is_mid_step: true } => {
                self.crash_after_store = Some(millis(span_ms));
            }
            Incident::Crash { span_ms, is_mid_step: false } => {
                self.count("host crashed");
                self.stop_host(millis(span_ms));
            }
            Incident::Backup => self.back_up(),
            Incident::Restore { chain, director } => self.restore(chain, director),
            Incident::Stall { span_ms, is_announced } => self.stall(millis(span_ms), is_announced),
            Incident::Order { order, .. } => self.orders.push(order),
            Incident::NextNight { stall_ms } => {
                self.latest_number += 1;
                if let Some(span_ms) = stall_ms {
                    self.stall(millis(span_ms), false);
                    self.starts_next = true;
                }
            }
        }
    }

    fn stall(&mut self, span: Duration, is_announced: bool) {
        if is_announced {
            self.give(Input::Command(0, Command::Stop));
        }
        self.facts.has_restarted = true;
        (self.host, self.host_returns_at) = (None, Some(self.world.now + span));
    }

    fn send_away(&mut self, guest: usize, span: Duration) {
        let person = &mut self.people[guest];
        let was_online = person.returns_at.is_none();
        person.returns_at = person.returns_at.max(Some(self.world.now + span));
        if was_online {
            let left = vec![person.machine as u16];
            let right =
                (0..self.world.nodes.len() as u16).filter(|node| *node != left[0]).collect();
            let id = cut_of(guest);
            self.world.inflict(TimedFault::Cut { id, left, right, one_way: false, breaks: true });
        }
    }

    pub(super) fn stop_host(&mut self, span: Duration) {
        self.crash(self.host_node, 0);
        self.stall(span, false);
    }

    /// Ends a process, if one runs, and keeps this share of the records that are not durable.
    pub(super) fn crash(&mut self, node: usize, kept_permille: u32) {
        if self.world.nodes[node].process.is_some() {
            self.world.inflict(TimedFault::Crash { node: node as u16, kept_permille, lied: 0 });
        }
    }

    pub(super) fn restart(&mut self, node: usize) {
        self.world.inflict(TimedFault::Restart { node: node as u16 });
    }

    /// Makes a backup, unless the host's node is down.
    pub(super) fn back_up(&mut self) {
        if self.world.node(self.host_node).is_some() {
            let disks = Backup::take(self.world, self.host_node, 0);
            self.backup = Some((disks, self.world.files(self.host_node)));
        }
    }

    fn restore(&mut self, chain: ChainCopy, director: DirectorCopy) {
        let (disks, mut files) = self.backup.clone().expect("a night begins with a backup");
        if chain != ChainCopy::Current {
            self.world.begin_branches();
            self.facts.line_bets.clear();
            let records = self.people.iter().filter_map(|person| self.record_at(person.machine));
            let round = records.map(|record| record.next_roll).max();
            self.round_before_restore = round.max(self.table().map(|table| table.round().0));
        }
        let span = Duration::from_millis(self.rng.below(5_000));
        self.stop_host(span);
        (self.facts.is_restored, self.facts.is_end_unsigned) = (true, true);
        let current = self.world.files(self.host_node);
        match chain {
            ChainCopy::Current => files.history = current.history,
            ChainCopy::Restored => {
                disks.put_back(self.world, self.host_node, RestoreMethod::Restore)
            }
            ChainCopy::Unnoticed => disks.put_back(self.world, self.host_node, RestoreMethod::Copy),
        }
        if director != DirectorCopy::Current {
            let mut records = self.people.iter().filter_map(|own| self.record_at(own.machine));
            let is_kept = records.any(|record| !record.banned.is_empty());
            self.facts.may_lose_ban |= !is_kept && !self.facts.banned.is_empty();
        }
        match director {
            DirectorCopy::Current => files.director = current.director,
            DirectorCopy::Backup => {}
            DirectorCopy::Missing => (files.director, files.dossiers) = (None, Vec::new()),
        }
        self.world.program(self.host_node).files = files;
    }
}

/// Returns the id of the partition that keeps a guest away. The world's own ids are lower.
const fn cut_of(guest: usize) -> u16 {
    u16::MAX - guest as u16
}
