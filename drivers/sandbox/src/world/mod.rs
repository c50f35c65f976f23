//! The cluster of the validators' nodes. It does not know why a machine is down or cut off.

mod links;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Genesis, ValidatorCard};
use bitcraps_protocol::cluster::{
    Arrival, Cluster, Crash, Delays, Disk, EventQueue, Machine, Step,
};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::diagnostic::Diagnostic;
use bitcraps_protocol::event::{Action, Command, Event, Label, LinkId, Notice, Record};
use bitcraps_protocol::identity::{Address, Epoch};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::night::Dossier;
use bitcraps_protocol::node::{JournalState, Node, Setup};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::{BlockTime, Time};
use bitcraps_protocol::wire::Text;

use self::links::PageLink;
use crate::Output;
use crate::wallet::{Identity, WORK_BITS};

/// The number of validators. They tolerate one fault.
pub const VALIDATORS: usize = 4;
/// The machine for a second node with a validator's key.
const COPY: usize = VALIDATORS;
/// The number of blocks between snapshots: an eighth of the default, for quick restarts.
const SNAPSHOT_INTERVAL: u64 = 128;
/// The records kept for peers: those of twice as many blocks as one fetches before it prefers a
/// snapshot. A block takes about eight.
const KEPT_RECORDS: usize = 8 * 4 * SNAPSHOT_INTERVAL as usize;
/// Each link has its own delay.
const DELAYS: Delays = Delays { sync: Duration::from_millis(2), ..Delays::all(Duration::ZERO) };
const REDIAL_DELAY: Duration = Duration::from_secs(1);
/// The block interval without transactions: a tenth of the default, so that faults show at once.
const IDLE_INTERVAL: Duration = Duration::from_secs(1);
/// A notarize vote contains the voter's clock, so this makes a copy's votes differ.
const COPY_CLOCK_SKEW_MS: u64 = 7;
/// An account's balance sets its rate limit, and validators submit accusations from theirs.
const VALIDATOR_CHIPS: Chips = Chips(1_000);

pub(crate) struct World {
    cluster: Cluster<Host, EventQueue<Step<Redial>>>,
    /// Unix time minus `now`, in milliseconds, modulo 2^64.
    unix_offset_ms: u64,
    rng: Rng,
    start_node: StartNode,
    genesis: Genesis,
    identities: [Identity; VALIDATORS],
    /// While there is a copy: the one validator that stays linked to the original instead.
    witness: Option<usize>,
    /// The one-way delay of each pair's link.
    delays: Vec<Duration>,
    /// By the id that the validator knows.
    page_links: SortedMap<LinkId, PageLink>,
    last_page_link: u32,
    reports: VecDeque<Report>,
}

struct Host {
    machine: Machine<Node>,
    validator: usize,
    /// `Lost` at every start with a journal that replaces a lost one.
    past: JournalState,
    /// The number of durable records that have been reported.
    reported: usize,
    /// The epoch of the latest of them. Votes do not state theirs.
    epoch: Epoch,
    /// The height of the latest durable block or snapshot.
    height: Height,
    is_cut_off: bool,
}

bitcraps_protocol::cluster_host!(Host, Node);

impl Host {
    fn new(validator: usize) -> Self {
        Self {
            machine: Machine { disk: Disk::keeping(KEPT_RECORDS), ..Machine::default() },
            validator,
            past: JournalState::Known,
            reported: 0,
            epoch: Epoch(0),
            height: Height(0),
            is_cut_off: false,
        }
    }
}

/// The task that opens the missing links.
struct Redial;

/// An output of the world.
pub(crate) enum Report {
    Page(Output),
    Durable { from: Source, entry: Box<Entry> },
    Notice { from: Source, notice: Notice },
    Diagnostic { from: Source, diagnostic: Box<Diagnostic> },
}

/// The node from which a report comes.
#[derive(Clone, Copy)]
pub(crate) struct Source {
    pub(crate) validator: usize,
    pub(crate) is_copy: bool,
    pub(crate) is_cut_off: bool,
    pub(crate) epoch: Epoch,
}

/// Creates a node from the records of its journal.
pub type StartNode = fn(Setup, Time, &mut dyn Iterator<Item = Record>) -> Node;

impl World {
    /// Makes a genesis in which the house has `funds`, and starts its validators.
    pub(crate) fn new(
        mut rng: Rng,
        funds: (Address, Chips),
        now: Time,
        unix_ms: u64,
        start_node: StartNode,
    ) -> Self {
        let identities = [(); VALIDATORS].map(|()| Identity::new(&mut rng));
        let cards = identities.iter().map(|it| ValidatorCard::new(&it.keypair, it.address.proof));
        let accounts = identities.iter().map(|it| (it.address, VALIDATOR_CHIPS)).chain([funds]);
        let name = Text::new("Sandbox").expect("a short name");
        let genesis =
            Genesis::new(name, cards.collect(), accounts.collect(), BlockTime(unix_ms), WORK_BITS);
        let mut cluster = Cluster::new((0..=COPY).map(Host::new).collect());
        cluster.now = now;
        let mut world = Self {
            cluster,
            unix_offset_ms: 0,
            rng,
            start_node,
            genesis: genesis.expect("the keys are distinct"),
            identities,
            witness: None,
            delays: Vec::new(),
            page_links: SortedMap::new(),
            last_page_link: 0,
            reports: VecDeque::new(),
        };
        world.set_wall_clock(now, unix_ms);
        (0..VALIDATORS).for_each(|validator| world.start(validator));
        world
    }

    /// Handles the next event, if it is due by `until`. Returns whether there was one.
    pub(crate) fn step(&mut self, until: Time) -> bool {
        // Without a step, the clock stays.
        let due = self.deadline().filter(|due| *due <= until);
        let Some(step) = due.and_then(|due| self.cluster.pop(due)) else { return false };
        match self.cluster.arrive(step) {
            Arrival::Event(machine, event) => self.deliver(machine, event),
            Arrival::Task(Redial) => self.rewire(),
            Arrival::Stale => {}
        }
        true
    }

    pub(crate) fn poll(&mut self) -> Option<Report> {
        self.reports.pop_front()
    }

    pub(crate) fn deadline(&self) -> Option<Time> {
        self.cluster.queue.deadline()
    }

    /// Moves the clock towards `now`, but not past the next event.
    pub(crate) fn advance(&mut self, now: Time) {
        self.cluster.now = self.cluster.now.max(self.deadline().map_or(now, |due| due.min(now)));
    }

    /// Sets the wall clocks so that they show `unix_ms` at `time`.
    pub(crate) fn set_wall_clock(&mut self, time: Time, unix_ms: u64) {
        self.unix_offset_ms = unix_ms.wrapping_sub(time.as_micros() / 1000);
        (0..self.cluster.nodes.len()).for_each(|machine| self.report_wall_clock(machine));
    }

    pub(crate) fn skip_wall_clock(&mut self, by: Duration) {
        self.unix_offset_ms = self.unix_offset_ms.wrapping_add(by.as_millis() as u64);
        (0..self.cluster.nodes.len()).for_each(|machine| self.report_wall_clock(machine));
    }

    /// Submits a command. A wallet notices a refusal by its unused nonce.
    pub(crate) fn submit(&mut self, validator: usize, command: Command) {
        let Some(node) = &mut self.cluster.nodes[validator].process else { return };
        let _ = node.submit(self.cluster.now, command);
        self.execute(validator);
    }

    /// Gives a signed record to each reachable validator that lacks it, as after a restart.
    pub(crate) fn publish(&mut self, dossier: &Dossier) {
        for validator in 0..VALIDATORS {
            let Host { machine, is_cut_off, .. } = &mut self.cluster.nodes[validator];
            let Some(node) = machine.process.as_mut().filter(|_| !*is_cut_off) else { continue };
            let record = dossier.latest();
            if node.night_records(record.night).is_none_or(|held| held.latest() != record) {
                node.add_night_records(self.cluster.now, dossier).expect("the house has signed it");
                self.execute(validator);
            }
        }
    }

    pub(crate) const fn now(&self) -> Time {
        self.cluster.now
    }

    pub(crate) const fn wall_clock(&self) -> BlockTime {
        BlockTime(self.unix_offset_ms.wrapping_add(self.cluster.now.as_micros() / 1000))
    }

    pub(crate) const fn genesis(&self) -> &Genesis {
        &self.genesis
    }

    pub(crate) fn node(&self, validator: usize) -> Option<&Node> {
        self.cluster.nodes[..VALIDATORS].get(validator)?.process.as_ref()
    }

    /// Returns the reachable validator with the newest state.
    pub(crate) fn best_node(&self) -> Option<(usize, &Node)> {
        let reachable = (0..VALIDATORS).filter(|validator| !self.is_cut_off(*validator));
        let nodes = reachable.filter_map(|validator| Some((validator, self.node(validator)?)));
        nodes.max_by_key(|(_, node)| node.header().height)
    }

    pub(crate) fn height_of(&self, validator: usize) -> Height {
        self.cluster.nodes[validator].height
    }

    pub(crate) fn height(&self) -> Height {
        (0..VALIDATORS).map(|validator| self.height_of(validator)).max().unwrap_or_default()
    }

    pub(crate) fn is_cut_off(&self, validator: usize) -> bool {
        self.cluster.nodes[validator].is_cut_off
    }

    pub(crate) const fn has_copy(&self) -> bool {
        self.witness.is_some()
    }

    pub(crate) fn journal_bytes(&self) -> usize {
        let records = self.cluster.nodes.iter().flat_map(|host| &host.disk.records);
        records.map(|record| record.bytes.len()).sum()
    }
}

/// Machines.
impl World {
    /// Starts a node from its machine's journal.
    pub(crate) fn start(&mut self, index: usize) {
        let machine = &mut self.cluster.nodes[index];
        let Identity { keypair, address } = self.identities[machine.validator].clone();
        let mut setup =
            Setup::new(self.genesis.clone(), keypair, address.proof, self.rng.bytes32());
        setup.past = machine.past;
        setup.begins = machine.disk.checkpoint();
        setup.config.consensus.idle_quiet = IDLE_INTERVAL;
        setup.config.snapshots.interval = SNAPSHOT_INTERVAL;
        setup.config.snapshots.threshold = 2 * SNAPSHOT_INTERVAL;
        let mut records = machine.disk.since(setup.begins.0 as usize).iter().cloned();
        let node = (self.start_node)(setup, self.cluster.now, &mut records);
        machine.run(node);
        self.execute(index);
        self.report_wall_clock(index);
        self.rewire();
    }

    /// Drops a node with its links and its unsynced records.
    pub(crate) fn crash(&mut self, index: usize) {
        let machine = &mut self.cluster.nodes[index];
        machine.process = None;
        machine.disk.crash(Crash::default());
        self.rewire();
    }

    pub(crate) fn wipe(&mut self, validator: usize) {
        self.crash(validator);
        self.replace_disk(validator, Host { past: JournalState::Lost, ..Host::new(validator) });
        self.start(validator);
    }

    pub(crate) fn set_cut_off(&mut self, validator: usize, is_cut_off: bool) {
        self.cluster.nodes[validator].is_cut_off = is_cut_off;
        self.rewire();
    }

    /// Starts a second node with a validator's key and journal. It takes over all links but that to
    /// `witness`, because two validators must vouch for its journal.
    pub(crate) fn start_copy(&mut self, validator: usize, witness: usize) {
        // The original reconnects too. With a head start, it would cast a vote that the copy then
        // receives, and the copy would abstain.
        let disk = &mut self.cluster.nodes[validator].disk;
        if let Some(position) = disk.synced(disk.end()) {
            self.deliver(validator, Event::Persisted { position });
        }
        self.close_links_of(validator);
        let original = &self.cluster.nodes[validator];
        let mut machine = Machine { disk: original.disk.clone(), ..Machine::default() };
        machine.disk.crash(Crash::default());
        self.replace_disk(COPY, Host { machine, ..*original });
        self.witness = Some(witness);
        self.start(COPY);
    }

    pub(crate) fn remove_copy(&mut self) {
        if self.witness.take().is_some() {
            self.crash(COPY);
            self.replace_disk(COPY, Host::new(COPY));
        }
    }

    /// Gives a stopped machine another host's disk, and what belongs to that.
    fn replace_disk(&mut self, index: usize, mut other: Host) {
        let host = &mut self.cluster.nodes[index];
        (other.life, other.is_cut_off) = (host.life, host.is_cut_off);
        *host = other;
    }

    fn report_wall_clock(&mut self, machine: usize) {
        let skew = if machine == COPY { COPY_CLOCK_SKEW_MS } else { 0 };
        let unix_ms = self.wall_clock().0.wrapping_add(skew);
        self.deliver(machine, Event::WallClock { unix_ms });
    }

    fn deliver(&mut self, machine: usize, event: Event) {
        if matches!(event, Event::Persisted { .. }) {
            self.report_durable(machine);
        }
        self.cluster.handle(machine, event);
        self.execute(machine);
    }

    fn execute(&mut self, index: usize) {
        while let Some(action) = self.cluster.poll(index) {
            let delay = self.delay_of(&action);
            let delays = Delays { frame: delay, close: delay, ..DELAYS };
            if matches!(action, Action::Close { .. }) {
                self.cluster.schedule(self.cluster.now + REDIAL_DELAY, Redial);
            }
            match self.cluster.execute(index, action, delays) {
                Some(Action::Send { link, frame }) => self.send_to_page(link, frame),
                Some(Action::Close { link, .. }) => self.close_page_link(link),
                // Nodes know no addresses, because the world opens their links.
                Some(Action::Dial { endpoint }) => self.tell(index, Event::DialFailed { endpoint }),
                Some(Action::Notify(Notice::Halted { reason })) => {
                    panic!("a node halted: {reason}")
                }
                Some(Action::Notify(Notice::Diagnosed(diagnostic))) => {
                    let (from, diagnostic) = (self.source(index), diagnostic.into());
                    self.reports.push_back(Report::Diagnostic { from, diagnostic });
                }
                Some(Action::Notify(notice)) => {
                    self.reports.push_back(Report::Notice { from: self.source(index), notice });
                }
                Some(_) => unreachable!("the nodes run no jobs"),
                None => {}
            }
        }
    }

    /// Reports the records that have become durable.
    fn report_durable(&mut self, index: usize) {
        for position in self.cluster.nodes[index].reported..self.cluster.nodes[index].disk.durable {
            let host = &mut self.cluster.nodes[index];
            let Record { label, bytes } = &host.machine.disk.since(position)[0];
            let entry = Entry::from_bytes(bytes).expect("the node has encoded it");
            if let Entry::Ended(ended) | Entry::BaseInEpoch { ended, .. } = &entry {
                host.epoch = Epoch(ended.end.block.header.epoch.0 + 1);
            }
            if let Label::Block(height) | Label::Whole(height) = *label {
                host.height = host.height.max(height);
            }
            host.reported += 1;
            self.reports
                .push_back(Report::Durable { from: self.source(index), entry: entry.into() });
        }
    }

    fn source(&self, index: usize) -> Source {
        let Host { validator, is_cut_off, epoch, .. } = self.cluster.nodes[index];
        Source { validator, is_copy: index == COPY, is_cut_off, epoch }
    }

    /// Passes an event to a node, after those that are due.
    fn tell(&mut self, index: usize, event: Event) {
        self.cluster.schedule_event(self.cluster.now, index, event);
    }
}
