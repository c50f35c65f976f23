//! The relay: a node that forwards messages between the members of a private network without having
//! its key.
//!
//! It knows only the network's ID, follows no chain and serves no requests. It forwards sealed
//! gossip unchecked, within a rate limit per link, and forwards direct messages like any other
//! node. A malicious relay can drop, delay and replay messages, as any network can, but nothing
//! more.
//!
//! A newcomer needs the genesis before it can run a node. The relay names a few members to it, and
//! forwards its sealed request and their responses.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::collections::VecDeque;
use alloc::string::ToString;
use alloc::vec::Vec;

use bytes::Bytes;

use super::common::extension::is_extension;
use super::common::mesh_io::{FromMesh, FromPeer, mesh_input};
use super::common::own::Own;
use super::common::packet::Packet;
use super::common::status::{DiceStatus, RelayStatus, Status};
use crate::collections::SortedSet;
use crate::event::{Action, Event, Fault, LinkId, Notice};
use crate::identity::{Address, NetworkId, PeerId};
use crate::mesh::direct::{self, DirectMessages};
use crate::mesh::{self, Attempt, Buckets, CircuitRole, Lane, Mesh, Rate, Work};
use crate::rng::Rng;
use crate::time::Time;

/// The rate limit for gossip from one link, in bytes. A network of four sends 35 kB per roll.
const GOSSIP_RATE: Rate = Rate { burst: 1024 * 1024, per_second: 128 * 1024 };
/// The minimum size charged for gossip, so that tiny messages from one link cannot use up the
/// outbound quota of the others.
const MIN_GOSSIP_BYTES: usize = 128;
/// The rate limit for circuit messages from one link, in bytes.
const CIRCUIT_RATE: Rate = Rate { burst: 4 * 1024 * 1024, per_second: 512 * 1024 };
/// The minimum size charged for a circuit message, so that tiny ones from one link cannot use up
/// the outbound quota of the others.
const MIN_CIRCUIT_BYTES: usize = 256;
/// The maximum number of links tracked for the rate limits.
const MAX_LINKS: usize = 128;

/// The number of members that a newcomer is told about.
const INTRODUCED_MEMBERS: usize = 3;
/// The work charged for that.
const INTRODUCTION_COST: u64 = 500;

/// What a [`Relay`] knows of the genesis.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GenesisSummary {
    /// Its hash, which is the network's id.
    pub network: NetworkId,
    /// The proof of work required of peers' identities, in bits.
    pub work_bits: u8,
}

/// The role of a [`Node`](super::Node) that forwards the sealed messages of a private network. It
/// has no journal and no player.
///
/// # Examples
///
/// A relay needs only the network's id, and no genesis or network key. It starts the handshake on a
/// link that its driver has opened:
///
/// ```
/// use bitcraps_protocol::event::{Action, Direction, Endpoint, Event, LinkId, LinkKind};
/// use bitcraps_protocol::identity::{Keypair, ProofOfWork};
/// use bitcraps_protocol::node::{Node, Setup};
/// use bitcraps_protocol::time::Time;
///
/// # let network = bitcraps_protocol::wire::Hash([7; 32]);
/// let keypair = Keypair::from_seed([1; 32]);
/// let work_bits = 8;
/// let proof = ProofOfWork::mine(keypair.peer(), work_bits);
/// let setup = Setup::relay(network, work_bits, keypair, proof, [2; 32]);
/// let mut relay = Node::new(setup, Time::ZERO, [])?;
///
/// relay.handle(Time::ZERO, Event::LinkUp {
///     link: LinkId(1),
///     kind: LinkKind::Stream,
///     mtu: 65_535,
///     direction: Direction::Outbound,
///     endpoint: Endpoint { transport: 0, bytes: "192.0.2.1:7000".into() },
/// });
/// assert!(matches!(relay.poll(), Some(Action::Send { link: LinkId(1), .. })));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
#[cfg_attr(feature = "simulation", derive(Clone))]
pub struct Relay {
    address: Address,
    network: NetworkId,
    now: Time,
    pub(super) mesh: Mesh,
    direct: DirectMessages,
    gossip_budgets: Buckets<LinkId>,
    circuit_budgets: Buckets<LinkId>,
    /// The links whose peers have asked for the genesis.
    newcomers: SortedSet<LinkId>,
    rng: Rng,
    carried: u64,
    refused: u64,
    in_the_clear: u64,
    outputs: VecDeque<Action>,
}

impl Relay {
    pub(super) fn assemble(
        genesis: GenesisSummary,
        own: Own,
        mesh: mesh::Config,
        now: Time,
    ) -> Self {
        let GenesisSummary { network, work_bits } = genesis;
        let Own { keypair, proof, identity, rng } = own;
        let address = Address { peer: keypair.peer(), proof };
        let author = direct::Author { keypair, address, network, work_bits };
        let mut mesh = Mesh::new(identity, rng.fork("mesh"), mesh);
        mesh.take_role(CircuitRole::Relay);
        Self {
            address,
            network,
            now,
            mesh,
            direct: DirectMessages::new(now, author, rng.fork("post")),
            gossip_budgets: Buckets::new(GOSSIP_RATE, MAX_LINKS),
            circuit_budgets: Buckets::new(CIRCUIT_RATE, MAX_LINKS),
            newcomers: SortedSet::new(),
            rng: rng.fork("introductions"),
            carried: 0,
            refused: 0,
            in_the_clear: 0,
            outputs: VecDeque::new(),
        }
    }

    pub(super) fn handle(&mut self, now: Time, event: Event) {
        self.now = now;
        if let Event::WallClock { unix_ms } = event {
            self.direct.handle(now, direct::Input::WallClock { unix_ms });
        }
        if let Some(input) = mesh_input(event) {
            self.mesh.handle(now, input);
        }
        self.run_until_idle();
    }

    pub(super) fn poll(&mut self) -> Option<Action> {
        self.outputs.pop_front()
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        self.mesh.deadline().into_iter().chain(self.direct.deadline()).min()
    }

    pub(super) fn status(&self) -> Status {
        let waiting_for = match (self.mesh.peers().next(), self.in_the_clear, self.carried) {
            (None, ..) => "no peer is connected, so there is nothing to relay",
            (Some(_), 1.., 0) => {
                "peers send unsealed messages: this network is not private and needs no relays"
            }
            (Some(_), ..) => "",
        };
        let status = Status::new(self.address, self.network, &self.mesh, |_| None);
        Status {
            dice: DiceStatus {
                state: "a relay does not know the state of the dice key".to_string(),
                ..status.dice
            },
            waiting_for: waiting_for.to_string(),
            relay: Some(RelayStatus {
                carried: self.carried,
                refused: self.refused,
                in_the_clear: self.in_the_clear,
            }),
            ..status
        }
    }

    fn run_until_idle(&mut self) {
        loop {
            if let Some(output) = self.direct.poll() {
                self.on_direct(output);
            } else if let Some(output) = self.mesh.poll() {
                self.on_mesh(output);
            } else if self.mesh.deadline().is_some_and(|deadline| deadline <= self.now) {
                self.mesh.handle(self.now, mesh::Input::Tick);
            } else if self.direct.deadline().is_some_and(|deadline| deadline <= self.now) {
                self.direct.handle(self.now, direct::Input::Tick);
            } else {
                break;
            }
        }
        let now = self.now;
        assert!(
            self.deadline().is_none_or(|deadline| deadline > now),
            "the next deadline is in the future"
        );
    }

    fn on_mesh(&mut self, output: mesh::Output) {
        match output.into() {
            FromMesh::ForDriver(action) => self.act(action),
            FromMesh::Peer(FromPeer::Up { link, peer }) => {
                let peer = peer.peer;
                self.direct.handle(self.now, direct::Input::LinkUp { link, peer });
                self.act(Action::Notify(Notice::PeerUp { peer, link }));
            }
            FromMesh::Peer(FromPeer::Down { link, peer }) => {
                self.direct.handle(self.now, direct::Input::LinkDown { link });
                self.newcomers.remove(&link);
                if !self.mesh.is_linked(peer) {
                    self.act(Action::Notify(Notice::PeerDown { peer }));
                }
            }
            FromMesh::Peer(FromPeer::Message(delivery)) => {
                self.on_message(delivery.link, delivery.message, delivery.gossip);
            }
        }
    }

    fn on_message(&mut self, link: LinkId, message: Bytes, gossip: Option<Attempt>) {
        match (Packet::decode(&message), gossip) {
            (Ok(Packet::Sealed { lane, .. }), Some(attempt)) => {
                let bytes = message.len().max(MIN_GOSSIP_BYTES) as u64;
                if !self.gossip_budgets.take(self.now, &link, bytes) {
                    self.refused += 1;
                    return;
                }
                self.carried += 1;
                let (author, serial, from) = (None, None, Some(link));
                let input = mesh::Input::Broadcast { lane, author, serial, attempt, message, from };
                self.mesh.handle(self.now, input);
            }
            (Ok(Packet::Letter(_)), None)
                if self.mesh.is_throttled(self.now, link, Work::Players) =>
            {
                self.refused += 1
            }
            (Ok(Packet::Letter(direct_message)), None) => {
                self.direct.handle(self.now, direct::Input::Received { link, direct_message });
            }
            (Ok(Packet::Relayed { peer, message }), None) => self.forward(link, peer, message),
            (Ok(Packet::AskGenesis), None) if !self.mesh.has_role(link, CircuitRole::End) => {
                self.introduce(link);
            }
            // Members send requests until they know that this is a relay.
            (Ok(Packet::Sealed { .. }), None) => {}
            (Ok(_), _) => self.in_the_clear += 1,
            (Err(_), None) if is_extension(&message) => self.in_the_clear += 1,
            (Err(malformed), _) => self.penalise(link, malformed.into()),
        }
    }

    /// Names members to a newcomer, each in an empty circuit message. The choice is random, because
    /// a relay cannot tell members from strangers that never respond.
    fn introduce(&mut self, link: LinkId) {
        self.newcomers.insert(link);
        let members =
            self.mesh.peers().filter(|peer| self.mesh.has_role(peer.link, CircuitRole::End));
        let mut members: Vec<PeerId> = members.map(|peer| peer.address.peer).collect();
        while members.len() > INTRODUCED_MEMBERS {
            members.swap_remove(self.rng.below(members.len() as u64) as usize);
        }
        for peer in members {
            let message = Packet::Relayed { peer, message: Bytes::new() }.encode();
            let input = mesh::Input::Unicast { link, lane: Lane::Control, message };
            self.mesh.handle(self.now, input);
        }
        self.mesh.handle(self.now, mesh::Input::Spent { link, work: INTRODUCTION_COST });
    }

    /// Forwards a sealed circuit message to its recipient, if that is still connected.
    fn forward(&mut self, link: LinkId, to: PeerId, message: Bytes) {
        let Ok(Packet::Sealed { lane, .. }) = Packet::decode(&message) else {
            self.in_the_clear += 1;
            return;
        };
        let is_target = |link: &LinkId| {
            self.mesh.peer(*link) == Some(to)
                && (self.mesh.has_role(*link, CircuitRole::End) || self.newcomers.contains(link))
        };
        let target = self.mesh.peers().map(|known| known.link).find(is_target);
        let (Some(target), Some(peer)) = (target, self.mesh.peer(link)) else { return };
        if !self.circuit_budgets.take(self.now, &link, message.len().max(MIN_CIRCUIT_BYTES) as u64)
        {
            self.refused += 1;
            return;
        }
        self.carried += 1;
        let message = Packet::Relayed { peer, message }.encode();
        self.mesh.handle(self.now, mesh::Input::Unicast { link: target, lane, message });
    }

    fn on_direct(&mut self, output: direct::Output) {
        match output {
            direct::Output::Send { link, direct_message } => {
                self.carried += 1;
                let packet = Packet::Letter(direct_message);
                let (lane, message) = (packet.traits().lane, packet.encode());
                self.mesh.handle(self.now, mesh::Input::Unicast { link, lane, message });
            }
            direct::Output::Blame { link, fault } => self.penalise(link, fault),
            direct::Output::Spend { link, work } => {
                self.mesh.charge(self.now, link, Work::Players, work)
            }
            // A relay has no player: it sends no messages of its own, and ignores those to it.
            direct::Output::Deliver { .. }
            | direct::Output::Arrived { .. }
            | direct::Output::Lost { .. } => {}
        }
    }

    fn penalise(&mut self, link: LinkId, fault: Fault) {
        self.mesh.handle(self.now, mesh::Input::Penalise { link, fault });
    }

    fn act(&mut self, action: Action) {
        self.outputs.push_back(action);
    }
}
