//! A mesh or a node whose neighbours the test plays, at the level of the mesh's packets.

use std::collections::VecDeque;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow};
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::diagnostic::Diagnostic;
use bitcraps_protocol::event::{
    Action, CloseReason, Direction, Endpoint, Event, Fault, Job, Label, LinkId, LinkKind, Notice,
    Record, RecordKey,
};
use bitcraps_protocol::identity::NetworkId;
use bitcraps_protocol::keyring::StoredKeys;
use bitcraps_protocol::mesh::{self, Input, Mesh, Output};
use bitcraps_protocol::node::{Light, Node, Relay, Setup};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::session::{LocalIdentity, Outcome, Session};
use bitcraps_protocol::simulation::{Packet, Simulation};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::{Hash, decode, encode};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::fixture::{Identity, NETWORK, STAND_IN, START, WORK_BITS};
use super::same;
use crate::isolated::rng::TestRng;
use crate::report::transcript;

pub(super) const MTU: u32 = 65_535;
/// The number of the packet that belongs to the membership protocol, which the tests ignore.
const MEMBERSHIP: u8 = 7;
/// The interval at which neighbours keep their links alive.
const PING_INTERVAL: Duration = Duration::from_secs(20);

/// The digest of a gossip message, and the attempt.
pub(super) type MessageId = ([u8; 16], u8);

/// The id whose request announces that the sender reads batches.
pub(super) const READS_BATCHES: MessageId = ([0; 16], 0);

/// A packet of the mesh.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Wire {
    Ping,
    Neighbours(Vec<[u8; 8]>),
    Payload(Bytes),
    Gossip {
        attempt: u8,
        hops: u8,
        tree: u8,
        body: Bytes,
    },
    Announce(Vec<MessageId>),
    Graft(Vec<MessageId>),
    Prune(u8),
    /// Never decoded; see [`MEMBERSHIP`].
    Membership,
    Batch(Vec<Bytes>),
}

impl Wire {
    /// The first attempt at a message, as its author sends it.
    pub(super) const fn gossip(body: Bytes) -> Self {
        Self::Gossip { attempt: 0, hops: 0, tree: 0, body }
    }
}

pub(super) fn message_id(body: &[u8]) -> MessageId {
    let Hash(hash) = Hash::of_bytes("bitcraps 2026 gossip message", body);
    (*hash.first_chunk().expect("half of a hash"), 0)
}

/// A state machine with links.
pub(super) trait Machine {
    /// Its outputs other than frames, closed links and journal records.
    type Report;
    fn give(&mut self, now: Time, event: Event);
    fn take(&mut self) -> Option<Result<Action, Self::Report>>;
    fn due(&self) -> Option<Time>;
}

impl Machine for Mesh {
    type Report = Output;

    fn give(&mut self, now: Time, event: Event) {
        let input = match event {
            Event::LinkUp { link, kind, mtu, direction, endpoint } => {
                Input::LinkUp { link, kind, mtu, direction, endpoint }
            }
            Event::LinkDown { link } => Input::LinkDown { link },
            Event::Received { link, frame } => Input::Received { link, frame },
            Event::Sent { link } => Input::Sent { link },
            _ => Input::Tick,
        };
        self.handle(now, input);
    }

    fn take(&mut self) -> Option<Result<Action, Output>> {
        Some(match self.poll()? {
            Output::Send { link, frame } => Ok(Action::Send { link, frame }),
            Output::Close { link, reason } => Ok(Action::Close { link, reason }),
            other => Err(other),
        })
    }

    fn due(&self) -> Option<Time> {
        self.deadline()
    }
}

impl Machine for Node {
    type Report = Notice;

    fn give(&mut self, now: Time, event: Event) {
        self.handle(now, event);
    }

    fn take(&mut self) -> Option<Result<Action, Notice>> {
        Some(match self.poll()? {
            action @ Action::Notify(Notice::Accepted { .. } | Notice::Diagnosed(_)) => Ok(action),
            Action::Notify(notice) => Err(notice),
            other => Ok(other),
        })
    }

    fn due(&self) -> Option<Time> {
        self.deadline()
    }
}

impl Machine for Node<Light> {
    type Report = Action;

    fn give(&mut self, now: Time, event: Event) {
        self.handle(now, event);
    }

    fn take(&mut self) -> Option<Result<Action, Action>> {
        Some(match self.poll()? {
            action @ (Action::Send { .. } | Action::Close { .. }) => Ok(action),
            other => Err(other),
        })
    }

    fn due(&self) -> Option<Time> {
        self.deadline()
    }
}

impl Machine for Node<Relay> {
    type Report = Action;

    fn give(&mut self, now: Time, event: Event) {
        self.handle(now, event);
    }

    fn take(&mut self) -> Option<Result<Action, Action>> {
        self.poll().map(Ok)
    }

    fn due(&self) -> Option<Time> {
        self.deadline()
    }
}

pub(super) fn mesh(own: &Identity, config: mesh::Config) -> Mesh {
    let identity = LocalIdentity::in_the_clear(own.address, NETWORK, WORK_BITS);
    Mesh::new(identity, Rng::new(own.peer().0), config)
}

/// A full node with unencrypted links and stand-in signatures, whose wall clock shows [`START`] at
/// time zero.
pub(super) fn node(genesis: &Genesis, own: &Identity, keys: StoredKeys, now: Time) -> Result<Node> {
    let seed = Hash::of("bitcraps-sim 2026 process", &(own.peer(), now)).0;
    let setup = Setup::new(genesis.clone(), own.keypair.clone(), own.address.proof, seed);
    let simulation = Simulation { signatures: STAND_IN, clear_links: true, ..Default::default() };
    let mut node = Node::simulated(Setup { keys, ..setup }, &simulation, now, [])?;
    // The tests script the blocks of epoch 0.
    node.begin_with_rules(bitcraps_protocol::chain::rules::FIRST);
    node.handle(now, Event::WallClock { unix_ms: START.0 + now.as_micros() / 1_000 });
    Ok(node)
}

/// A machine and its neighbours. Frames and journal writes take no time.
pub(super) struct Rig<M: Machine> {
    pub(super) machine: M,
    pub(super) now: Time,
    pub(super) reports: Vec<M::Report>,
    pub(super) journal: Vec<Record>,
    pub(super) jobs: VecDeque<Job>,
    pub(super) diagnostics: Vec<Diagnostic>,
    /// The network keys that a full node has stored last.
    pub(super) keys: Option<StoredKeys>,
    network: NetworkId,
    neighbours: SortedMap<LinkId, Neighbour>,
    ping_at: Time,
}

pub(super) struct Neighbour {
    session: Session,
    pub(super) inbox: Vec<Wire>,
    pub(super) closed: Option<CloseReason>,
    /// The number of acknowledgements that it has received.
    pub(super) acknowledgements: usize,
    /// Whether it sends no pings.
    pub(super) is_silent: bool,
    /// While the link is stalled, the number of frames that the driver has not completed.
    pub(super) stalled: Option<usize>,
}

impl<M: Machine> Rig<M> {
    pub(super) fn new(machine: M, network: NetworkId) -> Self {
        let (now, neighbours) = (Time::ZERO, SortedMap::new());
        let (reports, journal) = (Vec::new(), Vec::new());
        let (jobs, diagnostics) = Default::default();
        Self {
            machine,
            now,
            reports,
            journal,
            jobs,
            diagnostics,
            keys: None,
            network,
            neighbours,
            ping_at: now,
        }
    }

    /// Opens a link from an address of its own.
    pub(super) fn connect(&mut self, peer: &Identity) -> Result<LinkId> {
        self.connect_from(peer, &format!("host{}", self.neighbours.len()))
    }

    /// Opens a link from `host` and completes the handshake, unless the machine closes the link.
    pub(super) fn connect_from(&mut self, peer: &Identity, host: &str) -> Result<LinkId> {
        let (link, frame) = self.open(peer, host)?;
        self.send_frame(link, frame)?;
        Ok(link)
    }

    /// Opens a link, and returns the first frame of the handshake without sending it.
    pub(super) fn open(&mut self, peer: &Identity, host: &str) -> Result<(LinkId, Bytes)> {
        let (link, kind) = (LinkId(self.neighbours.len() as u64), LinkKind::Stream);
        let identity = LocalIdentity::in_the_clear(peer.address, self.network, WORK_BITS);
        let (session, first) = Session::initiate(&identity, Rng::new([0; 32]), MTU, kind);
        let neighbour = Neighbour {
            session,
            inbox: Vec::new(),
            closed: None,
            acknowledgements: 0,
            is_silent: false,
            stalled: None,
        };
        transcript::step(|| format!("link {link} opens from {host}"));
        self.neighbours.insert(link, neighbour);
        let endpoint = Endpoint { transport: 0, bytes: format!("{host}:{link}").into() };
        self.give(Event::LinkUp { link, kind, mtu: MTU, direction: Direction::Inbound, endpoint })?;
        Ok((link, first))
    }

    pub(super) fn disconnect(&mut self, link: LinkId) -> Result<()> {
        if self.closed(link).is_some() {
            return Ok(());
        }
        transcript::step(|| format!("link {link} closes"));
        self.neighbour(link).closed = Some(CloseReason::TimedOut);
        self.give(Event::LinkDown { link })
    }

    pub(super) fn neighbour(&mut self, link: LinkId) -> &mut Neighbour {
        self.neighbours.get_mut(&link).expect("the test has opened it")
    }

    pub(super) fn closed(&self, link: LinkId) -> Option<CloseReason> {
        self.neighbours[&link].closed
    }

    pub(super) fn send(&mut self, link: LinkId, packet: &Wire) -> Result<()> {
        let neighbour = self.neighbour(link);
        if let Some(reason) = neighbour.closed {
            return Err(anyhow!("a neighbour within its limits is disconnected: {reason:?}"));
        }
        let frames = neighbour.session.seal(&encode(packet))?;
        frames.into_iter().try_for_each(|frame| self.send_frame(link, frame))
    }

    pub(super) fn send_frame(&mut self, link: LinkId, frame: Bytes) -> Result<()> {
        self.give(Event::Received { link, frame })
    }

    /// Sends a node's packet to the machine alone.
    pub(super) fn unicast(&mut self, link: LinkId, packet: &Packet) -> Result<()> {
        transcript::step(|| format!("link {link} sends {packet:?}"));
        self.send(link, &Wire::Payload(packet.encode()))
    }

    /// Sends a node's packet as gossip.
    pub(super) fn gossip(&mut self, link: LinkId, packet: &Packet) -> Result<()> {
        transcript::step(|| format!("link {link} gossips {packet:?}"));
        self.send(link, &Wire::gossip(packet.encode()))
    }

    /// Takes the packets that a neighbour has received, except neighbour lists.
    pub(super) fn received(&mut self, link: LinkId) -> Vec<Wire> {
        let mut inbox = std::mem::take(&mut self.neighbour(link).inbox);
        inbox.retain(|it| !matches!(it, Wire::Neighbours(_)));
        inbox
    }

    /// Takes the node's packets that a neighbour has received, as gossip or alone.
    pub(super) fn packets(&mut self, link: LinkId) -> Vec<Packet> {
        let packet = |wire| match wire {
            Wire::Payload(body) | Wire::Gossip { body, .. } => Packet::decode(&body).ok(),
            _ => None,
        };
        self.received(link).into_iter().filter_map(packet).collect()
    }

    /// Like [`packets`](Self::packets), but returns only gossip.
    pub(super) fn relayed(&mut self, link: LinkId) -> Vec<Packet> {
        self.neighbour(link).inbox.retain(|it| matches!(it, Wire::Gossip { .. }));
        self.packets(link)
    }

    /// Sends a request, and returns the responses.
    pub(super) fn request(&mut self, link: LinkId, packet: &Packet) -> Result<Vec<Packet>> {
        self.received(link);
        self.unicast(link, packet).map(|()| self.packets(link))
    }

    /// Connects a new identity.
    pub(super) fn join(&mut self, rng: &mut TestRng) -> Result<LinkId> {
        self.connect(&Identity::new(rng))
    }

    /// Requires that the machine has closed a link for `fault`.
    pub(super) fn blames(&self, link: LinkId, fault: Fault, what: &str) -> Result<()> {
        same(&format!("the link of {what}"), self.closed(link), Some(CloseReason::Fault(fault)))
    }

    /// Completes the frames of a stalled link, and all later ones.
    pub(super) fn resume(&mut self, link: LinkId) -> Result<()> {
        let frames = self.neighbour(link).stalled.take().unwrap_or(0);
        (0..frames).try_for_each(|_| self.give(Event::Sent { link }))
    }

    pub(super) fn wait_ms(&mut self, millis: u64) -> Result<()> {
        transcript::step(|| format!("wait {millis} ms"));
        let end = self.now + Duration::from_millis(millis);
        while self.now < end {
            self.now = self.machine.due().unwrap_or(end).min(end).min(self.ping_at).max(self.now);
            self.give(Event::Tick)?;
            if self.now >= self.ping_at {
                self.ping_at = self.now + PING_INTERVAL;
                let open = self.neighbours.iter().filter(|it| it.1.closed.is_none());
                let open: Vec<_> = open.filter(|it| !it.1.is_silent).map(|it| *it.0).collect();
                open.into_iter().try_for_each(|link| self.send(link, &Wire::Ping))?;
            }
        }
        Ok(())
    }

    /// Calls the machine, and executes its actions.
    pub(super) fn call<T>(&mut self, call: impl FnOnce(&mut M, Time) -> T) -> Result<T> {
        let result = call(&mut self.machine, self.now);
        while let Some(output) = self.machine.take() {
            match output {
                Ok(Action::Send { link, frame }) => self.carry(link, &frame)?,
                Ok(Action::Close { link, reason }) => self.neighbour(link).closed = Some(reason),
                Ok(Action::Persist { position, record }) => {
                    self.journal.push(record);
                    self.machine.give(self.now, Event::Persisted { position });
                }
                Ok(Action::Load { key: key @ RecordKey::Block(height) }) => {
                    let record = self.journal.iter().find(|it| it.label == Label::Block(height));
                    let bytes = record.map(|it| it.bytes.clone());
                    self.machine.give(self.now, Event::Loaded { key, bytes });
                }
                Ok(Action::KeepKeys(keys)) => self.keys = Some(StoredKeys::decode(&keys)?),
                Ok(Action::Run(job)) => self.jobs.push_back(job),
                Ok(Action::Notify(Notice::Diagnosed(found))) => self.diagnostics.push(found),
                Ok(_) => {}
                Err(report) => self.reports.push(report),
            }
        }
        Ok(result)
    }

    pub(super) fn give(&mut self, event: Event) -> Result<()> {
        self.call(|machine, now| machine.give(now, event))
    }

    fn carry(&mut self, link: LinkId, frame: &Bytes) -> Result<()> {
        let neighbour = self.neighbours.get_mut(&link).context("a frame for an unknown link")?;
        let outcomes = neighbour.session.handle(frame);
        for outcome in outcomes.map_err(|fault| anyhow!("it sends a bad frame: {fault:?}"))? {
            match outcome {
                Outcome::Reply(frame) => {
                    self.machine.give(self.now, Event::Received { link, frame })
                }
                Outcome::Message(bytes) if bytes.first() != Some(&MEMBERSHIP) => {
                    match decode(&bytes, usize::MAX)? {
                        Wire::Announce(ids) if ids.is_empty() => neighbour.acknowledgements += 1,
                        Wire::Graft(ids) if ids.is_empty() || ids == [READS_BATCHES] => {}
                        packet => neighbour.inbox.push(packet),
                    }
                }
                Outcome::Message(_) | Outcome::Established(_) => {}
            }
        }
        match &mut neighbour.stalled {
            Some(frames) => *frames += 1,
            None => self.machine.give(self.now, Event::Sent { link }),
        }
        Ok(())
    }
}

impl Rig<Mesh> {
    pub(super) fn of_mesh(config: mesh::Config, rng: &mut TestRng) -> Self {
        Self::new(mesh(&Identity::new(rng), config), NETWORK)
    }

    pub(super) fn input(&mut self, input: Input) -> Result<()> {
        transcript::step(|| format!("{input:?}"));
        self.call(|mesh, now| mesh.handle(now, input))
    }
}
