//! A relay: a node without the key of a private network, which carries messages between members that
//! it cannot read.
//!
//! It knows the network by its id alone, follows no chain and answers no questions. It relays sealed
//! gossip to everybody, unchecked, as long as the link that brings it stays within a budget, and
//! direct messages like any other node. A malicious relay can drop, delay and repeat messages, as a
//! wire can, and no more.

use alloc::collections::VecDeque;
use alloc::string::ToString;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use crate::event::{Action, Endpoint, Event, Fault, LinkId, Notice};
use crate::identity::{Address, Keypair, NetworkId, PeerId, ProofOfWork};
use crate::mesh::direct::{self, DirectMessages};
use crate::mesh::{self, Attempt, Buckets, CircuitRole, Mesh, Rate};
#[expect(deprecated, reason = "the released form stays")]
use crate::node::common::output::LightAction;
use crate::node::common::output::LightOutput;
use crate::node::common::packet::Packet;
use crate::node::full::receive::{FromMesh, FromPeer};
use crate::node::{DiceStatus, RelayStatus, Status, mesh_input};
use crate::rng::Rng;
use crate::session::LocalIdentity;
use crate::time::Time;
use crate::wire::Malformed;

/// How many bytes are relayed for one link. A network of four sends 35 kB a roll.
const CARRIED: Rate = Rate { burst: 1024 * 1024, per_second: 128 * 1024 };
/// How many bytes one link may send to other neighbours by [circuits](crate::node::full::privacy::circuits).
const CONNECTED: Rate = Rate { burst: 4 * 1024 * 1024, per_second: 512 * 1024 };
/// The least that a circuit message counts for, so that tiny ones from one link cannot push the relay
/// over its neighbours' frame limit.
const MIN_CIRCUIT_BYTES: usize = 256;
/// Links whose bytes are counted.
const LINKS: usize = 128;

/// What a relay is made of.
#[derive(Debug)]
pub struct RelaySetup {
    /// The network whose messages it relays.
    pub network: NetworkId,
    /// The proof of work that its neighbours' identities need, in bits.
    pub work_bits: u8,
    /// Its identity.
    pub keypair: Keypair,
    /// The proof of work of that identity.
    pub proof: ProofOfWork,
    /// Entropy, drawn anew for each process.
    pub seed: [u8; 32],
    /// Links and lanes.
    pub mesh: mesh::Config,
}

/// A relay. It is driven like a [`LightNode`](crate::node::LightNode), and puts out actions only.
#[derive(Debug)]
pub struct Relay {
    address: Address,
    network: NetworkId,
    now: Time,
    mesh: Mesh,
    direct: DirectMessages,
    budgets: Buckets<LinkId>,
    circuits: Buckets<LinkId>,
    carried: u64,
    refused: u64,
    in_the_clear: u64,
    outputs: VecDeque<LightOutput>,
}

impl Relay {
    /// A relay without links.
    pub fn new(setup: RelaySetup, now: Time) -> Self {
        let RelaySetup { network, work_bits, keypair, proof, .. } = &setup;
        let identity = LocalIdentity::new(keypair, *proof, *network, *work_bits);
        Self::assemble(setup, identity, now)
    }

    pub(crate) fn assemble(setup: RelaySetup, identity: LocalIdentity, now: Time) -> Self {
        let RelaySetup { network, work_bits, keypair, proof, seed, mesh } = setup;
        let rng = Rng::new(seed);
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
            budgets: Buckets::new(CARRIED, LINKS),
            circuits: Buckets::new(CONNECTED, LINKS),
            carried: 0,
            refused: 0,
            in_the_clear: 0,
            outputs: VecDeque::new(),
        }
    }

    /// Handles what happened at `now`, which must not be earlier than at the last call.
    pub fn handle(&mut self, now: Time, event: Event) {
        self.now = now;
        if let Event::WallClock { unix_ms } = event {
            self.direct.handle(now, direct::Input::WallClock { unix_ms });
        }
        if let Some(input) = mesh_input(event) {
            self.mesh.handle(now, input);
        }
        self.settle_down();
    }

    /// See [`Node::faults`](crate::node::Node::faults).
    pub fn faults(&self) -> Vec<u8> {
        self.mesh.faults()
    }

    /// See [`Node::recall_faults`](crate::node::Node::recall_faults).
    pub fn recall_faults(
        &mut self,
        now: Time,
        faults: &[u8],
        elapsed: Duration,
    ) -> Result<(), Malformed> {
        self.mesh.recall_faults(now, faults, elapsed)
    }

    /// The next thing for the driver to do.
    pub fn poll_output(&mut self) -> Option<LightOutput> {
        self.outputs.pop_front()
    }

    /// The same in the form that was released first.
    #[deprecated(since = "0.2.0", note = "use `poll_output`")]
    #[expect(deprecated, reason = "the released form stays")]
    pub fn poll(&mut self) -> Option<LightAction> {
        self.poll_output().and_then(LightAction::of)
    }

    /// When to send a tick if nothing else happens. Lies ahead of the last call.
    pub fn deadline(&self) -> Option<Time> {
        self.mesh.deadline().into_iter().chain(self.direct.deadline()).min()
    }

    /// The endpoints of [`Event::Discovered`] whose node is linked, whoever opened the link.
    pub fn reached(&self) -> impl Iterator<Item = &Endpoint> {
        self.mesh.reached()
    }

    /// The relay's condition now. It knows nothing of the chain.
    pub fn status(&self) -> Status {
        let waiting_for = match (self.mesh.peers().next(), self.in_the_clear, self.carried) {
            (None, ..) => "no neighbour is linked whose messages could be relayed",
            (Some(_), 1.., 0) => {
                "neighbours send unsealed messages: this network is not private and needs no relays"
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

    fn settle_down(&mut self) {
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
        assert!(self.deadline().is_none_or(|deadline| deadline > now), "deadlines lie ahead");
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
                if !self.budgets.take(self.now, &link, message.len() as u64) {
                    self.refused += 1;
                    return;
                }
                self.carried += 1;
                let (author, serial, from) = (None, None, Some(link));
                let input = mesh::Input::Broadcast { lane, author, serial, attempt, message, from };
                self.mesh.handle(self.now, input);
            }
            (Ok(Packet::Letter(parcel)), None) => {
                self.direct.handle(self.now, direct::Input::Received { link, parcel });
            }
            (Ok(Packet::Relayed { peer, message }), None) => self.connect(link, peer, message),
            // Members send questions until they know that this is a relay.
            (Ok(Packet::Sealed { .. }), None) => self.spend(link, 1),
            (Ok(_), _) => {
                self.in_the_clear += 1;
                self.spend(link, 1);
            }
            (Err(malformed), _) => self.penalise(link, malformed.into()),
        }
    }

    /// Passes a sealed message on to the neighbour for whom it is, if it is still there.
    fn connect(&mut self, link: LinkId, to: PeerId, message: Bytes) {
        let Ok(Packet::Sealed { lane, .. }) = Packet::decode(&message) else {
            self.in_the_clear += 1;
            return self.spend(link, 1);
        };
        let is_it = |link: &LinkId| {
            self.mesh.peer(*link) == Some(to) && self.mesh.has_role(*link, CircuitRole::End)
        };
        let there = self.mesh.peers().map(|known| known.link).find(is_it);
        let (Some(there), Some(peer)) = (there, self.mesh.peer(link)) else { return };
        if !self.circuits.take(self.now, &link, message.len().max(MIN_CIRCUIT_BYTES) as u64) {
            self.refused += 1;
            return;
        }
        self.carried += 1;
        let message = Packet::Relayed { peer, message }.encode();
        self.mesh.handle(self.now, mesh::Input::Unicast { link: there, lane, message });
    }

    fn on_direct(&mut self, output: direct::Output) {
        match output {
            direct::Output::Send { link, parcel } => {
                self.carried += 1;
                let packet = Packet::Letter(parcel);
                let (lane, message) = (packet.traits().lane, packet.encode());
                self.mesh.handle(self.now, mesh::Input::Unicast { link, lane, message });
            }
            direct::Output::Blame { link, fault } => self.penalise(link, fault),
            direct::Output::Spend { link, work } => self.spend(link, work),
            // A relay has no player: it sends no messages of its own, and ignores those to it.
            direct::Output::Deliver { .. }
            | direct::Output::Arrived { .. }
            | direct::Output::Lost { .. } => {}
        }
    }

    fn spend(&mut self, link: LinkId, work: u64) {
        self.mesh.handle(self.now, mesh::Input::Spent { link, work });
    }

    fn penalise(&mut self, link: LinkId, fault: Fault) {
        self.mesh.handle(self.now, mesh::Input::Penalise { link, fault });
    }

    fn act(&mut self, action: Action) {
        self.outputs.push_back(LightOutput::Action(action));
    }
}
