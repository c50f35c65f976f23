//! A driver for one node that checks after every event that the node obeys its interface contract.

use std::collections::VecDeque;
use std::sync::{LazyLock, OnceLock};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Genesis, rules};
use bitcraps_protocol::chat::{Line, Room};
use bitcraps_protocol::cluster::{Disk, Machine};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::consensus::Vote;
use bitcraps_protocol::event::{
    Action, Command, CommandError, CommandId, Event, LinkId, Notice, Record, RecordKey,
};
use bitcraps_protocol::identity::{Keypair, ProofOfWork};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::keyring::{NetworkKey, StoredKeys};
use bitcraps_protocol::mesh;
use bitcraps_protocol::node::{Config, Node, Setup, SnapshotConfig, StartError};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::{Observation, Outgoing, Shared, Signatures, Simulation};
pub(super) use bitcraps_protocol::testing::START_MS;
use bitcraps_protocol::testing::{CHIPS, GenesisBuilder, keypairs};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::Hash;
use bitcraps_protocol::wire::limits::MESSAGE_BYTES;
use bytes::Bytes;

/// Largest frame of all links, in bytes.
pub(super) const MTU: u32 = 65_535;
/// Keyed hashes instead of signatures: real ones would take most of the time.
pub(super) const SIGNATURES: Signatures = Signatures::StandIn([7; 32]);
/// Maximum number of actions that one event may cause.
const ACTIONS_PER_EVENT: usize = 4_096;
const BITS: u8 = 1;
/// The faulty dealer in [`Shape::FaultyDealer`].
pub(super) const DEALER: usize = 3;

/// The validators of a network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    Alone,
    Four,
    /// Four validators with a network key.
    Private,
    /// Four validators. The node of [`DEALER`] generates no dice key, so that a script can.
    FaultyDealer,
}

/// A network, the identities of its validators, who have chips, and one more identity without
/// chips.
#[derive(Debug)]
pub(super) struct Founded {
    pub(super) shape: Shape,
    /// The rules with which its nodes start. Rules 1 have a dealt dice key.
    pub(super) rules: u32,
    pub(super) genesis: Genesis,
    pub(super) identities: Vec<(Keypair, ProofOfWork)>,
    /// The key of a private network. Only the validators have it.
    pub(super) key: Option<NetworkKey>,
}

/// A network of each shape under each version of the rules.
fn networks() -> &'static [Founded] {
    // A `LazyLock` would point to this code, and `fuzz/rustc` would then compile it for `peer` too.
    static NETWORKS: OnceLock<Vec<Founded>> = OnceLock::new();
    NETWORKS.get_or_init(|| {
        let shapes = [Shape::Alone, Shape::Four, Shape::Private, Shape::FaultyDealer];
        let under = |version| shapes.map(|shape| Founded::new(shape, version));
        (rules::FIRST..=rules::NEWEST).flat_map(under).collect()
    })
}

/// Caches the peers' cryptography across inputs. The node under test computes everything itself.
static SHARED: LazyLock<Shared> = LazyLock::new(Shared::new);

/// A node and the state of its driver, and a second node that gets the same events.
#[derive(Debug)]
pub(super) struct Driver {
    founded: &'static Founded,
    index: usize,
    machine: Machine<Node>,
    /// Must do exactly the same as `node`.
    double: Option<Node>,
    links: SortedMap<LinkId, Link>,
    /// Own votes in the journal, by position.
    votes: Vec<(usize, Vote)>,
    /// Requests for records that have not been answered.
    pub(super) loads: VecDeque<RecordKey>,
    halted: bool,
    /// The height and root of the last state whose chips were counted.
    counted: Option<(Height, Hash)>,
}

#[derive(Debug, Default)]
struct Link {
    /// Sizes of the frames that have not been sent.
    unsent: VecDeque<usize>,
}

/// The outputs of one step of the node.
#[derive(Debug, Default)]
pub(super) struct Seen {
    /// Sent frames, in order.
    pub(super) frames: Vec<(LinkId, Bytes)>,
    /// Links that the node closed.
    pub(super) closed: Vec<LinkId>,
    /// Received chat lines.
    pub(super) heard: Vec<(Room, Line)>,
}

impl Shape {
    /// Describes the network.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Alone => "one validator",
            Self::Four => "four validators",
            Self::Private => "four validators in a private network",
            Self::FaultyDealer => "four validators with a faulty dealer",
        }
    }
}

impl Founded {
    /// Returns the network of this shape that starts with these rules.
    pub(super) fn get(shape: Shape, rules: u32) -> &'static Self {
        let network =
            networks().iter().find(|network| (network.shape, network.rules) == (shape, rules));
        network.expect("the rules exist")
    }

    fn new(shape: Shape, rules: u32) -> Self {
        let validators = if shape == Shape::Alone { 1 } else { 4 };
        let keys = keypairs(validators + 1);
        let genesis = GenesisBuilder::new(&keys[..validators]).fund(&keys[..validators], CHIPS);
        let genesis = genesis.name("fuzz").work_bits(BITS);
        let genesis = if rules == rules::FIRST { genesis.dealt(9) } else { genesis }.build();
        let identity = |key: &Keypair| (key.clone(), ProofOfWork::mine(key.peer(), BITS));
        let identities = keys.iter().map(identity).collect();
        let key = (shape == Shape::Private).then(|| NetworkKey::first(&mut Rng::new([8; 32])));
        Self { shape, rules, genesis, identities, key }
    }
}

bitcraps_protocol::cluster_host!(Driver, Node);

impl Driver {
    /// Starts the node with identity `index` on a journal, without saved keys. If `checked`, a
    /// second node runs beside it; otherwise its messages wait to be released.
    pub(super) fn start(
        founded: &'static Founded,
        index: usize,
        checked: bool,
        now: Time,
        journal: Vec<Record>,
    ) -> Result<Self, StartError> {
        let is_validator = index < founded.genesis.validators.len();
        let key = founded.key.clone().filter(|_| is_validator);
        let kept = key.map_or_else(StoredKeys::nothing, StoredKeys::of);
        Self::start_with(founded, index, checked, now, journal, kept)
    }

    fn start_with(
        founded: &'static Founded,
        index: usize,
        checked: bool,
        now: Time,
        journal: Vec<Record>,
        kept: StoredKeys,
    ) -> Result<Self, StartError> {
        let (keypair, proof) = &founded.identities[index];
        let simulation = Simulation {
            signatures: SIGNATURES,
            shared: if checked { Shared::default() } else { SHARED.clone() },
            clear_links: true,
            observed: checked,
            holds_outgoing: !checked,
            makes_no_key: founded.shape == Shape::FaultyDealer && index == DEALER,
            ..Simulation::default()
        };
        // Every few blocks, so that journals have checkpoints in the middle to start from.
        let snapshots = SnapshotConfig { interval: 8, threshold: 16, ..SnapshotConfig::default() };
        let config = Config { snapshots, ..Config::default() };
        let mut disk = Disk::default();
        (disk.durable, disk.records) = (journal.len(), journal);
        let begins = disk.checkpoint();
        let node = || {
            let setup = Setup {
                config: config.clone(),
                begins,
                keys: kept.clone(),
                ..Setup::new(founded.genesis.clone(), keypair.clone(), *proof, [index as u8; 32])
            };
            let records = disk.since(begins.0 as usize).iter().cloned();
            let mut node = Node::simulated(setup, &simulation, now, records)?;
            node.begin_with_rules(founded.rules);
            Ok(node)
        };
        let votes =
            (0..).zip(&disk.records).flat_map(|(position, record)| votes_in(position, record));
        let mut driver = Self {
            founded,
            index,
            double: checked.then(&node).transpose()?,
            links: SortedMap::new(),
            votes: votes.collect(),
            machine: Machine { process: Some(node()?), disk, keys: kept, ..Machine::default() },
            loads: VecDeque::new(),
            halted: false,
            counted: None,
        };
        let seen = driver.drain_actions(now);
        assert!(seen.frames.is_empty() && seen.closed.is_empty(), "there is no link yet");
        Ok(driver)
    }

    /// Restarts the node after a crash, with its durable records.
    pub(super) fn restart(&self, now: Time) -> Result<Self, StartError> {
        let (journal, keys) = (self.journal().to_vec(), self.keys.clone());
        Self::start_with(self.founded, self.index, self.double.is_some(), now, journal, keys)
    }

    /// Returns the node.
    pub(super) fn node(&self) -> &Node {
        self.process.as_ref().expect("it always runs")
    }

    fn node_mut(&mut self) -> &mut Node {
        self.process.as_mut().expect("it always runs")
    }

    /// Returns the durable records.
    pub(super) fn journal(&self) -> &[Record] {
        &self.disk.records[..self.disk.durable]
    }

    /// Whether it waits for no completion of a write, a read or a send.
    pub(super) fn is_idle(&self) -> bool {
        self.disk.durable == self.disk.end()
            && self.loads.is_empty()
            && self.links.values().all(|link| link.unsent.is_empty())
    }

    /// Whether a link is up.
    pub(super) fn has(&self, link: LinkId) -> bool {
        self.links.contains_key(&link)
    }

    /// Passes an event to the node.
    pub(super) fn give(&mut self, now: Time, event: Event) -> Seen {
        match &event {
            Event::LinkUp { link, .. } => {
                self.links.insert(*link, Link::default());
            }
            Event::LinkDown { link } => {
                self.links.remove(link);
            }
            Event::Received { .. }
            | Event::Sent { .. }
            | Event::Persisted { .. }
            | Event::Loaded { .. }
            | Event::WallClock { .. }
            | Event::DialFailed { .. }
            | Event::Discovered { .. }
            | Event::Reachable { .. }
            | Event::Ran(_)
            | Event::SnapshotWanted
            | Event::Tick => {}
        }
        if let Some(double) = &mut self.double {
            double.handle(now, event.clone());
        }
        self.node_mut().handle(now, event);
        let deadline = self.node().deadline();
        assert!(deadline.is_none_or(|deadline| deadline > now), "deadlines lie ahead");
        self.drain_actions(now)
    }

    /// Submits a command.
    pub(super) fn submit(
        &mut self,
        now: Time,
        command: Command,
    ) -> (Result<CommandId, CommandError>, Seen) {
        let before = (self.node().state().root(), self.node().status());
        if let Some(double) = &mut self.double {
            _ = double.submit(now, command.clone());
        }
        let outcome = self.node_mut().submit(now, command);
        if outcome.is_err() {
            let after = (self.node().state().root(), self.node().status());
            assert_eq!(before.0, after.0, "a refusal changes nothing");
            assert_eq!(before.1.waiting_transactions, after.1.waiting_transactions);
        }
        (outcome, self.drain_actions(now))
    }

    /// Sends a message in the name of this node.
    pub(super) fn release(&mut self, now: Time, outgoing: Outgoing) -> Seen {
        self.node_mut().release(now, outgoing);
        self.drain_actions(now)
    }

    /// Returns the next message that waits to be released.
    pub(super) fn outgoing(&mut self) -> Option<Outgoing> {
        self.node_mut().outgoing()
    }

    /// Reports all frames as sent.
    pub(super) fn send_all(&mut self, now: Time) -> Seen {
        let mut seen = Seen::default();
        let links: Vec<LinkId> = self.links.keys().copied().collect();
        for link in links {
            while let Some(unsent) = self.links.get_mut(&link).map(|it| &mut it.unsent) {
                if unsent.pop_front().is_none() {
                    break;
                }
                seen.add(self.give(now, Event::Sent { link }));
            }
        }
        seen
    }

    /// Makes at most this many more records durable.
    pub(super) fn persist(&mut self, now: Time, most: usize) -> Seen {
        let durable = self.disk.end().min(self.disk.durable.saturating_add(most));
        let Some(position) = self.disk.synced(durable) else { return Seen::default() };
        self.give(now, Event::Persisted { position })
    }

    /// Answers the oldest request for a record, or says that there is none.
    pub(super) fn load(&mut self, now: Time, found: bool) -> Seen {
        let Some(key) = self.loads.pop_front() else { return Seen::default() };
        let bytes = self.disk.load(&key).expect("the disk has no fault").filter(|_| found);
        self.give(now, Event::Loaded { key, bytes })
    }

    fn drain_actions(&mut self, now: Time) -> Seen {
        let mut seen = Seen::default();
        let (mut count, was_halted) = (0, self.halted);
        while let Some(action) = self.node_mut().poll() {
            count += 1;
            assert!(count <= ACTIONS_PER_EVENT, "one event causes a limited number of actions");
            // The diagnostics of an event follow its other actions, even a halt.
            let is_trailing = !was_halted && matches!(action, Action::Notify(Notice::Diagnosed(_)));
            assert!(!self.halted || is_trailing, "a halted node does nothing: {action:?}");
            if let Some(double) = &mut self.double {
                assert_eq!(double.poll().as_ref(), Some(&action), "the same inputs, the same node");
            }
            self.execute(action, &mut seen);
        }
        if let Some((double, node)) = self.double.as_mut().zip(self.machine.process.as_ref()) {
            assert_eq!(node.self_check(), Ok(()));
            assert_eq!(double.poll(), None);
            assert_eq!(double.deadline(), node.deadline());
            while double.observation().is_some() {}
        }
        while let Some(observation) = self.node_mut().observation() {
            if let Observation::Vote(vote) = observation {
                let durable = self.votes.iter().rev();
                let durable = durable.filter(|(position, _)| *position < self.disk.durable);
                let mut votes = durable.map(|(_, vote)| vote);
                assert!(votes.any(|it| *it == vote), "{vote:?} leaves before it is durable");
            }
        }
        let current = (self.node().header().height, self.node().state().root());
        if self.counted.replace(current) != Some(current) {
            assert!(self.node().state().conserved(), "chips are conserved at {now:?}");
        }
        seen
    }

    fn execute(&mut self, action: Action, seen: &mut Seen) {
        match action {
            Action::Send { link, frame } => {
                let unsent = &mut self.links.get_mut(&link).expect("the link is up").unsent;
                assert!(frame.len() <= MTU as usize, "a frame fits the link");
                let config = mesh::Config::default();
                let bytes: usize = unsent.iter().sum();
                assert!(bytes <= config.window_bytes + 2 * MESSAGE_BYTES, "{bytes} bytes wait");
                unsent.push_back(frame.len());
                seen.frames.push((link, frame));
            }
            Action::Persist { position, record } => {
                // Only the votes of the node under test are observed.
                if self.double.is_some() {
                    self.votes.extend(votes_in(position.0 as usize, &record));
                }
                self.disk.append(position, record);
            }
            Action::Load { key } => self.loads.push_back(key),
            Action::Close { link, .. } => {
                assert!(self.links.remove(&link).is_some(), "only what is up is closed");
                seen.closed.push(link);
            }
            Action::Dial { .. } => {}
            Action::Notify(Notice::Halted { .. }) => self.halted = true,
            Action::Notify(Notice::Said { room, line }) => seen.heard.push((room, line)),
            Action::KeepKeys(bytes) => {
                self.keys = StoredKeys::decode(&bytes).expect("what it keeps can be read");
            }
            Action::KeepHeaders(_) | Action::Run(_) => unreachable!("it is full, without jobs"),
            Action::Notify(_) => {}
        }
    }
}

impl Seen {
    /// Appends the outputs of a later step.
    pub(super) fn add(&mut self, mut later: Self) {
        self.frames.append(&mut later.frames);
        self.closed.append(&mut later.closed);
        self.heard.append(&mut later.heard);
    }
}

/// Returns the own votes in a record, each with the record's position.
fn votes_in(position: usize, record: &Record) -> Vec<(usize, Vote)> {
    match Entry::from_bytes(&record.bytes) {
        Ok(Entry::Vote(vote)) => vec![(position, vote)],
        Ok(Entry::Promises(promises)) => {
            promises.votes().iter().map(|vote| (position, *vote)).collect()
        }
        _ => Vec::new(),
    }
}
