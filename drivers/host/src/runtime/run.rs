//! The event loop: passes events to the node and performs its actions.
//!
//! Each turn takes a batch from the inbox, handles each input, and then requests one journal sync
//! for the whole batch. Only a full node has a journal. A background thread waits for the disk, so
//! that messages are relayed meanwhile. [`Workers`] verify its signatures and encode its snapshots.

use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;
use std::io;
use std::path::Path;
use std::time::{Duration, Instant};

use bitcraps_api::gateway::IrohEndpoint;
use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::{
    Action, CloseReason, Command, Direction, Endpoint, Event, LinkId, Notice, RecordKey,
};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::light::Subject;
use bitcraps_protocol::node::{LightOutput, NotTaken, QuestionId, RESTORED_GAME, SubmissionId};
use bitcraps_protocol::time::Time;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::history::Indexer;
use bitcraps_store::journal::{self, Background, Journal};
use bitcraps_store::lock::Lock;
use bytes::Bytes;

use crate::runtime::contacts;
use crate::runtime::endpoint::lasting_address;
use crate::runtime::faults::Faults;
use crate::runtime::handle::{PAGE_BLOCKS, PAGE_BYTES};
use crate::runtime::host::{Exit, FailureKind};
use crate::runtime::inbox::{
    Dialer, HeldFrames, Inbox, Input, LightReply, LinkUp, Observer, Priority, ProofReply, Reply,
    Shared, Taken,
};
use crate::runtime::known_validators::KnownValidators;
use crate::runtime::links::LinkSink;
use crate::runtime::machine::Machine;
use crate::runtime::metrics::Metrics;
use crate::runtime::old_branch;
use crate::runtime::status::StatusCell;
use crate::runtime::supply::SupplyCheck;
use crate::runtime::trail::StateFile;
use crate::runtime::workers::Workers;
use crate::sys::clock::{self, Clock};
use crate::sys::memory;
use crate::sys::sync::{Arc, StdArc};

/// The interval of wall clock events. Also bounds how late a deadline fires after a suspend,
/// during which timed waits do not advance.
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

/// The maximum number of observers. Further ones are dropped.
const MAX_OBSERVERS: usize = 256;

/// Everything that the node's thread owns.
pub(crate) struct Loop {
    machine: Machine,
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
    measure_at: Time,
    supply_check: SupplyCheck,
    /// When to publish the status, if it may have changed.
    publish_at: Option<Time>,
    /// The earliest time for the next publication.
    publish_from: Time,
    wall_clock_at: Time,
    /// Whether a tick was due when the last turn ran out of time. A tick may execute a block.
    is_tick_postponed: bool,
    sinks: BTreeMap<LinkId, Box<dyn LinkSink>>,
    /// Outbound links whose handshake is incomplete.
    opening: BTreeMap<LinkId, Endpoint>,
    held: HeldFrames,
    dialers: BTreeMap<u8, Dialer>,
    observers: Vec<Observer>,
    proof_replies: BTreeMap<QuestionId, ProofReply>,
    /// Callbacks of light node commands that no peer has accepted yet.
    submit_replies: BTreeMap<SubmissionId, LightReply>,
    /// Results of actions performed on this thread, handled in the next turn. Bounded by the
    /// node's requests.
    completions: Vec<Event>,
    /// The link of the frame that is being handled, and when the frame arrived.
    arrived: Option<(LinkId, Instant)>,
    /// Reads the journal on a thread of its own, which ends before the lock is released.
    _history: Option<Indexer>,
    _lock: Lock,
}

impl Loop {
    pub(crate) fn new(
        (machine, faults): (Machine, Faults),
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
        Ok(Self {
            machine,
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
            supply_check: SupplyCheck::default(),
            publish_at: None,
            publish_from: now,
            wall_clock_at: now,
            is_tick_postponed: false,
            sinks: BTreeMap::new(),
            opening: BTreeMap::new(),
            held: HeldFrames::default(),
            dialers: BTreeMap::new(),
            observers: Vec::new(),
            proof_replies: BTreeMap::new(),
            submit_replies: BTreeMap::new(),
            completions: Vec::new(),
            arrived: None,
            _history: history,
            _lock: lock,
        })
    }

    pub(crate) fn run(mut self) -> Exit {
        let Err(exit) = self.turn_until_exit();
        self.shared.phase.set_exited(match &exit {
            Exit::Stopped => None,
            Exit::Failed { reason, .. } => Some(reason.clone()),
        });
        self.status.publish_last(self.machine.status(), self.machine.standing());
        self.header_file.write();
        self.remember_validators();
        self.faults.write(&self.machine);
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
        self.header_file.write_if_due(now);
        self.faults.write_if_due(&self.machine, now);
        self.publish(now);
        Ok(())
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
            if self.machine.deadline().is_none_or(|deadline| deadline > now) {
                return Ok(true);
            }
            if now >= end {
                return Ok(false);
            }
            self.handle(Event::Tick)?;
        }
    }

    /// Starts the node's jobs, and gives it the collected results until `end`.
    fn finish_jobs(&mut self, end: Time) -> Result<(), Exit> {
        while let Some(node) = self.machine.full() {
            let now = self.clock.now();
            self.workers.dispatch(now, node);
            let Some(result) = (now < end).then(|| self.workers.next_result()).flatten() else {
                break;
            };
            node.finish_job(now, result.map_err(|panic| Exit::of_panic(&*panic))?);
            self.perform()?;
        }
        Ok(())
    }

    fn must_wait(&mut self, link: LinkId) -> bool {
        self.machine.full().is_some_and(|node| node.should_hold_frames(link))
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
        let due = [
            Some(self.wall_clock_at),
            self.machine.deadline(),
            self.publish_at,
            self.held.deadline(),
        ];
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
            self.machine.reached().iter().for_each(|it| self.shared.contacts.reaches(it));
            self.measure(now);
            self.remember_validators();
            self.prioritize_links();
        }
        Ok(())
    }

    fn remember_validators(&mut self) {
        let Some(node) = self.machine.full() else { return };
        let announced = node.validator_endpoints();
        for (peer, endpoints) in &announced {
            endpoints.iter().for_each(|endpoint| self.shared.contacts.owns(*peer, endpoint));
        }
        let iroh = announced.values().flatten().filter_map(IrohEndpoint::from_endpoint);
        let keys = iroh.map(|endpoint| endpoint.key).chain(self.known_validators.link_keys());
        self.shared.gateways.set_validators(keys.collect());
        self.known_validators.update(announced);
    }

    fn prioritize_links(&mut self) {
        let Some(node) = self.machine.full() else { return };
        let clients = node.light_links().map(|link| (link, Priority::Client));
        let validators = node.validator_links().map(|link| (link, Priority::Validator));
        self.inbox.prioritize(clients.chain(validators).collect());
    }

    /// Samples the metrics that no event updates.
    fn measure(&mut self, now: Time) {
        let Some(node) = self.machine.full() else { return };
        self.metrics.counted.count_games(node);
        self.supply_check.run_if_due(now, node.state(), &self.metrics);
        if self.measure_at <= now {
            self.measure_at = now + MEASURE_INTERVAL;
            let left = memory::left_bytes(Path::new("/"));
            if left.is_some_and(|left| self.shared.services.check_memory(left)) {
                node.shrink_caches();
            }
            let journal = journal::directory(self.data_dir.directory());
            let free = self.data_dir.free_bytes();
            self.metrics.counted.measured(journal::bytes(&journal), free);
            if let Some(at) = self.data_dir.verified_at() {
                self.metrics.counted.verified(at);
            }
        }
    }

    /// Handles one input. An unsupported request is dropped with its callback, which notifies the
    /// caller.
    fn accept(&mut self, input: Input) -> Result<(), Exit> {
        match input {
            Input::Event(event) => return self.accept_event(event),
            Input::LinkUp(up) => return self.link_up(up),
            Input::Submit(command, reply) => return self.submit(*command, reply),
            Input::SubmitLight(command, reply) => return self.submit_light(*command, reply),
            Input::QueryLight(question) => {
                if let Some(node) = self.machine.light() {
                    question(node);
                }
            }
            Input::Prove(subject, reply) => return self.prove(subject, reply),
            Input::Query(question) => {
                if let Some(node) = self.machine.full() {
                    question(node);
                }
            }
            Input::Blocks(from, readout) => {
                if let Some(journal) = &mut self.journal {
                    readout(read_blocks(journal.whole()?, from));
                }
            }
            Input::Subscribe(observer) => {
                if self.observers.len() < MAX_OBSERVERS {
                    self.observers.push(observer);
                }
            }
            Input::Dialer(transport, dialer) => {
                self.dialers.insert(transport, dialer);
            }
        }
        Ok(())
    }

    /// Handles an event, unless its link was closed by the node.
    fn accept_event(&mut self, event: Event) -> Result<(), Exit> {
        let is_relevant = match &event {
            Event::Received { link, .. } | Event::Sent { link } => self.sinks.contains_key(link),
            Event::LinkDown { link } => {
                self.note_end(*link, None);
                self.sinks.remove(link).is_some()
            }
            Event::Persisted { .. } => {
                let took = self.journal().synced()?;
                self.metrics.counted.synced(took);
                true
            }
            Event::LinkUp { .. }
            | Event::Loaded { .. }
            | Event::WallClock { .. }
            | Event::DialFailed { .. }
            | Event::Discovered { .. }
            | Event::Reachable { .. }
            | Event::SnapshotWanted
            | Event::Tick => true,
        };
        if let (true, Event::Received { frame, .. }) = (is_relevant, &event) {
            self.metrics.counted.received(frame.len());
        }
        if is_relevant { self.handle(event) } else { Ok(()) }
    }

    fn link_up(&mut self, up: LinkUp) -> Result<(), Exit> {
        let LinkUp { link, kind, mtu, direction, endpoint, sink } = up;
        self.sinks.insert(link, sink);
        if direction == Direction::Outbound {
            self.opening.insert(link, endpoint.clone());
        }
        self.handle(Event::LinkUp { link, kind, mtu, direction, endpoint })
    }

    fn submit(&mut self, command: Command, reply: Reply) -> Result<(), Exit> {
        let now = self.clock.now();
        let Some(node) = self.machine.full() else {
            let refused = |answer| match answer {
                Ok(id) => reply(Ok(id)),
                Err(NotTaken::Refused(refusal)) => reply(Err(refusal)),
                Err(_) => {}
            };
            return self.submit_light(command, Box::new(refused));
        };
        let submitted = node.submit(now, command);
        if let Err(refusal) = &submitted {
            self.metrics.counted.refused(refusal);
        }
        reply(submitted);
        self.perform()
    }

    fn submit_light(&mut self, command: Command, reply: LightReply) -> Result<(), Exit> {
        let now = self.clock.now();
        let Some(node) = self.machine.light() else { return Ok(()) };
        match node.submit(now, command) {
            Ok(submission) => {
                self.submit_replies.insert(submission, reply);
            }
            Err(refusal) => {
                self.metrics.counted.refused(&refusal);
                reply(Err(NotTaken::Refused(refusal)));
            }
        }
        self.perform()
    }

    fn prove(&mut self, subject: Subject, reply: ProofReply) -> Result<(), Exit> {
        match self.machine.ask(self.clock.now(), subject) {
            Some(Ok(question)) => {
                self.proof_replies.insert(question, reply);
            }
            Some(Err(reason)) => reply(Err(reason)),
            None => {}
        }
        self.perform()
    }

    fn handle(&mut self, event: Event) -> Result<(), Exit> {
        self.machine.handle(self.clock.now(), event);
        self.perform()
    }

    fn perform(&mut self) -> Result<(), Exit> {
        let mut relayed = None;
        while let Some(output) = self.machine.poll() {
            match output {
                LightOutput::Action(action) => {
                    if let Action::Send { link, .. } = &action {
                        relayed = relayed.or(self.arrived.filter(|(from, _)| from != link));
                    }
                    self.act(action)?;
                }
                LightOutput::Answer { question, answer } => {
                    if let Some(reply) = self.proof_replies.remove(&question) {
                        reply(answer);
                    }
                }
                LightOutput::Submitted { submission, answer } => {
                    if let Some(reply) = self.submit_replies.remove(&submission) {
                        reply(answer);
                    }
                }
                LightOutput::Keep(bytes) => self.header_file.set(bytes),
            }
        }
        if let Some((_, arrived)) = relayed {
            self.metrics.counted.relayed(arrived.elapsed());
        }
        Ok(())
    }

    fn act(&mut self, action: Action) -> Result<(), Exit> {
        match action {
            Action::Send { link, frame } => {
                if let Some(sink) = self.sinks.get_mut(&link) {
                    self.metrics.counted.sent(frame.len());
                    sink.send(frame);
                }
            }
            Action::Persist { position, record } => self.journal().append(position, record)?,
            Action::Load { key } => {
                let bytes = self.journal().whole()?.load(key)?;
                self.completions.push(Event::Loaded { key, bytes });
            }
            Action::Dial { endpoint } => self.dial(endpoint),
            Action::Close { link, reason } => {
                self.inbox.close_link(link);
                self.note_end(link, Some(reason));
                if let Some(mut sink) = self.sinks.remove(&link) {
                    sink.close(reason);
                }
            }
            Action::KeepKeys(keys) => {
                // Not fatal: a peer supplies the keys after the next start.
                if let Err(error) = self.data_dir.keep_keys(&keys) {
                    tracing::warn!(
                        %error,
                        "cannot store the new network key; check the disk. After a restart it is \
                         fetched from a peer"
                    );
                }
            }
            Action::Notify(notice) => return self.notify(notice),
        }
        Ok(())
    }

    fn journal(&mut self) -> &mut Background {
        self.journal.as_mut().expect("only a full node reads and writes records")
    }

    fn dial(&mut self, endpoint: Endpoint) {
        match self.dialers.get_mut(&endpoint.transport) {
            Some(dial) => dial(endpoint),
            None => self.completions.push(Event::DialFailed { endpoint }),
        }
    }

    /// Records that a link was closed by either side.
    fn note_end(&mut self, link: LinkId, closed: Option<CloseReason>) {
        let Some(endpoint) = self.opening.remove(&link) else { return };
        match contacts::refusal(closed) {
            Some(reason) => self.shared.contacts.fails(&endpoint, reason),
            None => self.shared.contacts.reaches(&endpoint),
        }
    }

    /// Records that a link's handshake has completed.
    fn note_peer(&mut self, peer: PeerId, link: LinkId) {
        let Some(endpoint) = self.opening.remove(&link) else {
            return self.metrics.counted.inbound_connected();
        };
        self.shared.contacts.reaches(&endpoint);
        self.shared.contacts.owns(peer, &endpoint);
        if let Some(address) = lasting_address(&endpoint)
            && let Err(error) = self.data_dir.remember_peer(&address)
        {
            tracing::warn!(
                %error,
                "cannot store a peer's address for the next start; check the disk"
            );
        }
    }

    fn notify(&mut self, notice: Notice) -> Result<(), Exit> {
        if let Notice::PeerUp { peer, link } = notice {
            self.note_peer(peer, link);
        }
        if let Notice::Misbehaved { .. } | Notice::Suspicious { .. } = notice {
            self.faults.mark_changed();
        }
        if matches!(&notice, Notice::Halted { reason } if reason == RESTORED_GAME) {
            old_branch::mark(&self.data_dir);
        }
        self.metrics.counted.note(&notice);
        self.observers.retain_mut(|observer| observer(&notice).is_continue());
        let Notice::Halted { reason } = notice else { return Ok(()) };
        Err(Exit::Failed { reason, kind: FailureKind::Halted })
    }

    /// Publishes the status, or schedules that if it was published a moment ago.
    fn publish(&mut self, now: Time) {
        if now < self.publish_from {
            self.publish_at = Some(self.publish_from);
            return;
        }
        let status = self.machine.status();
        let lines = status.peers.len() + usize::from(status.validators);
        if self.status.try_publish(status, self.machine.standing()) {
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

/// Reads a page of final block records. The node itself does not need them, so a read error goes
/// to the caller and does not stop the node.
fn read_blocks(journal: &mut Journal, from: Height) -> Result<Vec<(Height, Bytes)>, String> {
    let (mut blocks, mut size) = (Vec::new(), 0);
    for height in journal.heights(from, PAGE_BLOCKS) {
        let key = RecordKey::Block(height);
        let Some(bytes) = journal.load(key).map_err(|error| error.to_string())? else { break };
        size += bytes.len();
        blocks.push((height, bytes));
        if size > PAGE_BYTES {
            break;
        }
    }
    Ok(blocks)
}
