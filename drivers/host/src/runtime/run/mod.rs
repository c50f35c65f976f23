//! The event loop: passes events to the node and performs its actions.
//!
//! Each turn takes a batch from the inbox, handles each input, and then requests one journal sync
//! for the whole batch. Only a full node has a journal. Background threads sync it and read its
//! blocks, so that messages are relayed meanwhile. [`Workers`] verify signatures and encode snapshots.

mod actions;
mod inputs;

use std::cell::OnceCell;
use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::time::{Duration, Instant};

use bitcraps_api::gateway::IrohEndpoint;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::{CommandId, Endpoint, Event, LinkId};
use bitcraps_protocol::light::RequestId;
use bitcraps_protocol::node::{AnyNode, Status};
use bitcraps_protocol::time::Time;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::history::Indexer;
use bitcraps_store::journal::{self, Background, Journal};
use bitcraps_store::lock::Lock;

use crate::runtime::condition::{observation, standing};
use crate::runtime::contacts;
use crate::runtime::diagnosis::{DiskCalls, Recorder, SHORT_OF_CPU, Watchdog, is_sync_blocked};
use crate::runtime::displacement::Displacement;
use crate::runtime::faults::Faults;
use crate::runtime::host::Exit;
use crate::runtime::inbox::{
    Dialer, HeldFrames, Inbox, Input, Observer, Priority, ProofReply, Reply, Shared, Taken,
};
use crate::runtime::known_validators::KnownValidators;
use crate::runtime::links::LinkSink;
use crate::runtime::lost_blocks::LostBlocks;
use crate::runtime::metrics::Metrics;
use crate::runtime::state_file::StateFile;
use crate::runtime::status::StatusCell;
use crate::runtime::supply::SupplyCheck;
use crate::runtime::workers::Workers;
use crate::sys::clock::{self, Clock};
use crate::sys::memory;
use crate::sys::sync::{Arc, StdArc};

/// The interval of wall clock events and of the watchers' probes. Also bounds how late a deadline
/// fires after a suspend, during which timed waits do not advance.
const WALL_CLOCK_INTERVAL: Duration = Duration::from_secs(1);

/// The time after which a turn leaves the rest of its batch to the next one, so that timers, jobs
/// and journal syncs do not wait for a batch of expensive inputs.
const TURN_BUDGET: Duration = Duration::from_millis(4);

/// The minimum interval between two published statuses.
const STATUS_INTERVAL: Duration = Duration::from_millis(4);
/// A status lists peers and validators, so the interval is applied once per this many entries.
const STATUS_LINES: usize = 4;

/// The interval for measuring memory, journal size and free disk space.
const MEASURE_INTERVAL: Duration = Duration::from_secs(10);

/// The interval at which the failed writes of state files are repeated.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Everything that the node's thread owns.
pub(crate) struct Loop {
    node: AnyNode,
    /// Peer penalties, persisted for the next run.
    faults: Faults,
    clock: Clock,
    inbox: Inbox,
    /// The inputs of the current batch that are not handled yet, with their times of arrival.
    batch: VecDeque<(Instant, Input)>,
    workers: Workers,
    shared: Arc<Shared>,
    /// Only a full node has one.
    journal: Option<Background>,
    /// The latest header. Only a light node writes it.
    header_file: StateFile,
    known_validators: KnownValidators,
    data_dir: DataDir,
    status: Arc<StatusCell>,
    metrics: StdArc<Metrics>,
    recorder: Recorder,
    /// Marks each use of the disk on this thread, for the watchdog.
    disk: DiskCalls,
    _watchdog: Watchdog,
    measure_at: Time,
    retry_at: Time,
    supply_check: SupplyCheck,
    lost_blocks: LostBlocks,
    /// When to publish the status, if it may have changed.
    publish_at: Option<Time>,
    /// The earliest time for the next publication.
    publish_from: Time,
    wall_clock_at: Time,
    /// Whether a tick was due when the last turn ran out of time. A tick may execute a block.
    is_tick_postponed: bool,
    sinks: SortedMap<LinkId, Box<dyn LinkSink>>,
    /// Outbound links whose handshake is incomplete.
    opening: SortedMap<LinkId, Endpoint>,
    /// Only the first run of a restored node has one.
    displacement: Option<Displacement>,
    held: HeldFrames,
    dialers: SortedMap<u8, Dialer>,
    observers: Vec<Observer>,
    proof_replies: SortedMap<RequestId, ProofReply>,
    /// Callbacks of the commands that have no result yet. A transaction may be submitted twice.
    submit_replies: Vec<(CommandId, Reply)>,
    /// Results of actions performed on this thread, handled in the next turn. Bounded by the
    /// node's requests.
    completions: Vec<Event>,
    /// The link of the frame that is being handled, and when the frame arrived.
    arrived: Option<(LinkId, Instant)>,
    /// Reads the journal on a thread of its own, which ends before the lock is released.
    history: Option<Indexer>,
    _lock: Lock,
}

impl Loop {
    pub(crate) fn new(
        (node, faults): (AnyNode, Faults),
        storage: Option<(Journal, Indexer)>,
        clock: Clock,
        inbox: Inbox,
        (status, metrics): (Arc<StatusCell>, StdArc<Metrics>),
        data_dir: DataDir,
        lock: Lock,
    ) -> io::Result<Self> {
        let now = clock.now();
        let (journal, history) = storage.unzip();
        let shared = inbox.shared();
        let on_synced = move |position| shared.complete(Event::Persisted { position });
        let journal = journal.map(|journal| Background::new(journal, on_synced)).transpose()?;
        let disk = status.diagnosis.disk.clone();
        let name = status.read().peer.short();
        status.currency.observe(observation(&node, now, &status.read()));
        Ok(Self {
            recorder: Recorder::new(status.diagnosis.clone(), metrics.clone()),
            _watchdog: Watchdog::start(name, status.diagnosis.clone())?,
            disk,
            node,
            faults,
            clock,
            batch: VecDeque::new(),
            workers: Workers::new(&inbox.shared()),
            shared: inbox.shared(),
            inbox,
            journal,
            header_file: StateFile::of_headers(data_dir.directory()),
            known_validators: KnownValidators::load(&data_dir),
            data_dir,
            status,
            metrics,
            measure_at: now,
            retry_at: now,
            supply_check: SupplyCheck::default(),
            lost_blocks: LostBlocks::default(),
            publish_at: None,
            publish_from: now,
            wall_clock_at: now,
            is_tick_postponed: false,
            sinks: SortedMap::new(),
            opening: SortedMap::new(),
            displacement: None,
            held: HeldFrames::default(),
            dialers: SortedMap::new(),
            observers: Vec::new(),
            proof_replies: SortedMap::new(),
            submit_replies: Vec::new(),
            completions: Vec::new(),
            arrived: None,
            history,
            _lock: lock,
        })
    }

    /// Runs the node. If it `is_restored`, its original may be running too.
    pub(crate) fn run(mut self, is_restored: bool) -> Exit {
        self.displacement = is_restored.then(Displacement::default);
        let Err(exit) = self.turn_until_exit();
        self.shared.phase.set_exited(match &exit {
            Exit::Stopped => None,
            Exit::Failed { reason, .. } => Some(reason.clone()),
        });
        let status = self.diagnose(self.clock.now());
        self.status.publish_now(status, standing(&self.node));
        self.remember_validators();
        let _call = self.disk.begin();
        self.header_file.write(&self.shared.writes);
        self.faults.write(&self.node, &self.shared.writes);
        self.shared.writes.retry(&self.shared.services);
        if let (Exit::Stopped, Some(journal)) = (&exit, self.journal.take())
            && let Err(error) = journal.finish()
        {
            return error.into();
        }
        exit
    }

    fn turn_until_exit(&mut self) -> Result<Infallible, Exit> {
        self.perform()?;
        let (mut cpu, mut longest) = (clock::thread_cpu_time(), Duration::ZERO);
        loop {
            if let Some(journal) = &mut self.journal {
                let _call = self.disk.begin();
                journal.sync()?;
            }
            if std::mem::take(&mut self.is_tick_postponed) {
                self.tick_turn()?;
            } else {
                self.turn()?;
            }
            let before = std::mem::replace(&mut cpu, clock::thread_cpu_time());
            if let Some(used) = cpu.zip(before).map(|(now, before)| now.saturating_sub(before)) {
                self.metrics.counted.turned(used, used > longest);
                longest = longest.max(used);
            }
        }
    }

    fn turn(&mut self) -> Result<(), Exit> {
        if self.batch.is_empty() {
            let inputs = match self.inbox.take(self.timeout()) {
                Taken::Inputs(inputs) => inputs,
                Taken::Stop => return Err(Exit::Stopped),
            };
            self.batch.extend(self.inbox.arrivals().into_iter().zip(inputs));
        }
        let end = self.clock.now() + TURN_BUDGET;
        self.workers.collect();
        self.finish_jobs(end)?;
        for event in std::mem::take(&mut self.completions) {
            self.handle(event)?;
        }
        while let Some((arrived, input)) = self.batch.pop_front() {
            self.arrived = link_of_frame(&input).map(|link| (link, arrived));
            match input {
                Input::Event(Event::Received { link, frame })
                    if self.held.contains(link) || self.must_wait(link) =>
                {
                    self.inbox.pause(link);
                    self.held.push(self.clock.now(), link, frame);
                }
                input => self.accept(input)?,
            }
            self.arrived = None;
            if !self.batch.is_empty() && self.clock.now() >= end {
                break;
            }
        }
        self.release_held()?;
        self.check_wall_clock()?;
        self.is_tick_postponed = !self.tick_until(end)?;
        self.finish_jobs(end)?;
        let now = self.clock.now();
        self.write_state_files(now);
        self.publish(now);
        Ok(())
    }

    fn write_state_files(&mut self, now: Time) {
        let _call = self.disk.begin();
        self.header_file.write_if_due(now, &self.shared.writes);
        self.faults.write_if_due(&self.node, now, &self.shared.writes);
        if self.retry_at <= now {
            self.retry_at = now + RETRY_INTERVAL;
            self.shared.writes.retry(&self.shared.services);
        }
    }

    /// A turn for the ticks that the previous one had no time for. Inputs get the next turn.
    fn tick_turn(&mut self) -> Result<(), Exit> {
        let end = self.clock.now() + TURN_BUDGET;
        self.handle(Event::Tick)?;
        self.tick_until(end)?;
        self.finish_jobs(end)?;
        self.publish(self.clock.now());
        Ok(())
    }

    /// Delivers ticks while they are due. Returns `false` if `end` came first.
    fn tick_until(&mut self, end: Time) -> Result<bool, Exit> {
        loop {
            let now = self.clock.now();
            if self.node.deadline().is_none_or(|deadline| deadline > now) {
                return Ok(true);
            }
            if now >= end {
                return Ok(false);
            }
            self.handle(Event::Tick)?;
        }
    }

    /// Gives the node the collected results of its jobs, until `end`.
    fn finish_jobs(&mut self, end: Time) -> Result<(), Exit> {
        while self.clock.now() < end
            && let Some(result) = self.workers.next_result()
        {
            self.handle(Event::Ran(result.map_err(|panic| Exit::of_panic(&*panic))?))?;
        }
        Ok(())
    }

    fn must_wait(&mut self, link: LinkId) -> bool {
        self.node.full_mut().is_some_and(|node| node.should_hold_frames(link))
    }

    /// Delivers held frames round-robin across links, while the node has capacity.
    fn release_held(&mut self) -> Result<(), Exit> {
        let mut links = self.held.links();
        while !links.is_empty() {
            for link in std::mem::take(&mut links) {
                let has_room = !self.must_wait(link);
                let Some(frame) = self.held.pop(self.clock.now(), link, has_room) else { continue };
                self.accept_event(Event::Received { link, frame })?;
                if self.held.contains(link) {
                    links.push(link);
                } else {
                    self.inbox.resume(link);
                }
            }
        }
        Ok(())
    }

    fn timeout(&self) -> Duration {
        if !self.completions.is_empty() || self.workers.has_results() {
            return Duration::ZERO;
        }
        let due =
            [Some(self.wall_clock_at), self.node.deadline(), self.publish_at, self.held.deadline()];
        let next = due.into_iter().flatten().min().unwrap_or(self.wall_clock_at);
        next.since(self.clock.now())
    }

    fn check_wall_clock(&mut self) -> Result<(), Exit> {
        let now = self.clock.now();
        if self.wall_clock_at <= now {
            self.wall_clock_at = now + WALL_CLOCK_INTERVAL;
            self.status.heartbeat.beat();
            self.handle(Event::WallClock { unix_ms: clock::unix_ms() })?;
            let (status, standing) = self.status.both();
            self.shared.contacts.see(&contacts::Roster::of(&status, &standing));
            self.node.reached().for_each(|endpoint| self.shared.contacts.reaches(endpoint));
            self.measure(now);
            self.check_history();
            self.remember_validators();
            self.prioritize_links();
            self.shared.watchers.run(&self.node);
        }
        Ok(())
    }

    fn check_history(&self) {
        let Some(indexer) = &self.history else { return };
        match indexer.history().outage() {
            Some(outage) => self.shared.services.fails("history", outage.reason, outage.next),
            None => self.shared.services.works("history"),
        }
    }

    fn remember_validators(&mut self) {
        if let AnyNode::Relay(_) = self.node {
            return;
        }
        let announced = self.node.validator_endpoints();
        for (peer, endpoints) in &announced {
            endpoints.iter().for_each(|endpoint| self.shared.contacts.owns(*peer, endpoint));
        }
        let iroh = announced.values().flatten().filter_map(IrohEndpoint::from_endpoint);
        let keys = iroh.map(|endpoint| endpoint.key).chain(self.known_validators.link_keys());
        self.shared.gateways.set_validators(keys.collect());
        let _call = self.disk.begin();
        self.known_validators.update(announced, &self.shared.writes);
    }

    fn prioritize_links(&mut self) {
        let Some(node) = self.node.full() else { return };
        let clients = node.light_links().map(|link| (link, Priority::Client));
        let validators = node.validator_links().map(|link| (link, Priority::Validator));
        self.inbox.prioritize(clients.chain(validators).collect());
    }

    /// Samples the metrics that no event updates.
    fn measure(&mut self, now: Time) {
        let Some(node) = self.node.full_mut() else { return };
        self.metrics.counted.count_games(node);
        self.lost_blocks.report_if_due(node);
        self.supply_check.run_if_due(now, node.state(), &self.metrics);
        if self.measure_at <= now {
            self.measure_at = now + MEASURE_INTERVAL;
            let left = memory::available_bytes();
            if left.is_some_and(|left| self.shared.services.check_memory(left)) {
                node.shrink_caches();
            }
            let _call = self.disk.begin();
            let journal = journal::directory(self.data_dir.directory());
            let free = self.data_dir.free_bytes();
            self.metrics.counted.measured(journal::bytes(&journal), free);
            if let Some(at) = self.data_dir.verified_at() {
                self.metrics.counted.verified(at);
            }
        }
    }

    fn handle(&mut self, event: Event) -> Result<(), Exit> {
        self.node.handle(self.clock.now(), event);
        self.perform()
    }

    /// Updates the diagnosis, and returns the status of the same moment.
    fn diagnose(&mut self, now: Time) -> Status {
        let mut status = self.node.status();
        if let Some(node) = self.node.full() {
            let verdict = OnceCell::new();
            let judge = || {
                self.journal.as_ref().is_some_and(|journal| is_sync_blocked(journal, &self.disk))
            };
            let is_blocked = || *verdict.get_or_init(judge);
            self.recorder.update(now, clock::unix_ms(), node, &status, is_blocked);
            // The core takes every overdue sync for the disk's fault.
            if verdict.get() == Some(&false) {
                status.waiting_for = SHORT_OF_CPU.into();
            }
        }
        status
    }

    /// Publishes the status, or schedules that if it was published a moment ago.
    fn publish(&mut self, now: Time) {
        if now < self.publish_from {
            self.publish_at = Some(self.publish_from);
            return;
        }
        let status = self.diagnose(now);
        let lines = status.peers.len() + usize::from(status.validators);
        let seen = observation(&self.node, now, &status);
        if self.status.try_publish(status, standing(&self.node)) {
            self.status.currency.observe(seen);
            self.publish_from = now + STATUS_INTERVAL * (lines / STATUS_LINES).max(1) as u32;
            self.publish_at = None;
        } else {
            self.publish_at = Some(now + Duration::from_millis(1));
        }
    }
}

/// The link on which a frame arrived, if the input is a frame.
fn link_of_frame(input: &Input) -> Option<LinkId> {
    let Input::Event(Event::Received { link, .. }) = input else { return None };
    Some(*link)
}
