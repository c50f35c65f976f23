//! The way of a message from a link to the machine that handles it, from top to bottom.
//!
//! 1. The mesh puts a neighbour's message together from frames: [`Node::on_mesh`].
//! 2. In a private network its seal is opened: [`Node::open`], in `private.rs`.
//! 3. It is decoded, where a compact proposal gets its transactions back, and checked against its row in the [table of packets](Packet::traits), and its
//!    link pays for it: [`Node::receive`].
//! 4. It goes to its machine: [`Node::hand_over`].
//! 5. Gossip that this machine finds valid goes on to other neighbours: [`Node::relay`].
//!
//! Light nodes and relays share the first step, and then handle only the few packets that they need.

use bytes::Bytes;

use crate::chain::download;
use crate::consensus;
use crate::event::{Action, Fault, LinkId, Notice};
use crate::identity::{Address, Epoch, PeerId};
use crate::keyring::KeyId;
use crate::mesh::{self, Attempt, Lane, Serial, direct};
use crate::node::Node;
use crate::node::common::compact::shorten;
use crate::node::common::packet::{Author, Packet};
#[cfg(feature = "simulation")]
use crate::node::simulated::To;

/// What the mesh hands out.
pub(crate) enum FromMesh {
    /// Something for the driver to do, whatever kind of node this is.
    ForDriver(Action),
    /// Something about a neighbour.
    Peer(FromPeer),
}

/// Something about a neighbour whose handshake succeeded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum FromPeer {
    /// A link to it is up.
    Up { link: LinkId, peer: Address },
    /// A link to it is down.
    Down { link: LinkId, peer: PeerId },
    /// It sent a message.
    Message(Delivery),
}

/// A message of a neighbour.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Delivery {
    pub(crate) link: LinkId,
    pub(crate) peer: PeerId,
    pub(crate) message: Bytes,
    /// Set if it came as gossip.
    pub(crate) gossip: Option<Attempt>,
    /// The key of the private network that its seal was opened with.
    pub(crate) key: Option<KeyId>,
}

/// The gossip that is being handled, to be relayed if its machine finds it valid.
#[derive(Debug)]
pub(crate) struct Gossip {
    link: LinkId,
    attempt: Attempt,
    pub(crate) author: Option<PeerId>,
    pub(crate) message: Bytes,
    lane: Lane,
    serial: Option<Serial>,
    /// The key that it was sealed with, and is sealed with again.
    key: Option<KeyId>,
}

impl From<mesh::Output> for FromMesh {
    fn from(output: mesh::Output) -> Self {
        match output {
            mesh::Output::Send { link, frame } => Self::ForDriver(Action::Send { link, frame }),
            mesh::Output::Dial { endpoint } => Self::ForDriver(Action::Dial { endpoint }),
            mesh::Output::Close { link, reason } => Self::ForDriver(Action::Close { link, reason }),
            mesh::Output::Misbehaved { link, peer, fault, response } => {
                let notice = Notice::Misbehaved { link, peer, fault, response };
                Self::ForDriver(Action::Notify(notice))
            }
            mesh::Output::PeerUp { link, peer } => Self::Peer(FromPeer::Up { link, peer }),
            mesh::Output::PeerDown { link, peer } => Self::Peer(FromPeer::Down { link, peer }),
            mesh::Output::Deliver { link, peer, message, gossip } => {
                let delivery = Delivery { link, peer, message, gossip, key: None };
                Self::Peer(FromPeer::Message(delivery))
            }
        }
    }
}

/// A second notice, if `action` reports a fault that looks like an attack.
pub(crate) fn suspicion(action: &Action) -> Option<Action> {
    let Action::Notify(Notice::Misbehaved { peer, fault, response, .. }) = action else {
        return None;
    };
    let (suspicion, peer, response) = (fault.suspicion()?, *peer, *response);
    let severity = suspicion.severity();
    Some(Action::Notify(Notice::Suspicious { suspicion, peer, severity, response }))
}

impl Node {
    /// Takes what the mesh hands out.
    pub(crate) fn on_mesh(&mut self, output: mesh::Output) {
        match output.into() {
            FromMesh::ForDriver(action) => {
                let suspicion = suspicion(&action);
                self.actions.push_back(action);
                self.actions.extend(suspicion);
            }
            FromMesh::Peer(event) => {
                if let Some(event) = self.open(event) {
                    self.admit(event);
                }
            }
        }
    }

    /// Takes a member's message, or what happened to its link. In an open network, every peer is a
    /// member.
    pub(crate) fn admit(&mut self, event: FromPeer) {
        #[cfg(feature = "simulation")]
        let Some(event) = self.hold_incoming(event) else { return };
        self.take_in(event);
    }

    pub(crate) fn take_in(&mut self, event: FromPeer) {
        match event {
            FromPeer::Up { link, peer } => {
                let peer = peer.peer;
                self.meet_node(link, peer);
                if !self.is_private() {
                    self.meet(link, peer);
                }
            }
            FromPeer::Down { link, peer } => {
                self.consensus.handle(self.now, consensus::Input::LinkDown { link });
                self.tell_download(download::Input::LinkDown { link });
                self.light_links.remove(&link);
                self.greeted.remove(&link);
                if !self.is_private() {
                    self.part(link, peer);
                }
            }
            FromPeer::Message(delivery) => self.receive(delivery),
        }
    }

    /// Decodes a message and applies its row in the table.
    fn receive(&mut self, delivery: Delivery) {
        let Delivery { link, message, gossip, key, .. } = delivery;
        let is_forwarded = gossip.is_some() && key.is_some() && self.privacy.is_stranger(link);
        self.privacy.forwarded_by = is_forwarded.then_some(link);
        let whole = self.whole(&message).map(Ok);
        let packet = match whole.unwrap_or_else(|| Packet::decode(&message)) {
            Ok(packet) => packet,
            Err(malformed) => return self.penalise(link, malformed.into()),
        };
        let (traits, epoch) = (packet.traits(), packet.epoch());
        if gossip.is_some() && !traits.is_gossip {
            return self.penalise(link, Fault::Unsolicited);
        }
        let relayed = gossip.filter(|it| traits.is_repeated || *it == Attempt::default());
        self.gossip = relayed.map(|attempt| Gossip {
            link,
            attempt,
            author: traits.author.and_then(|author| self.peer_of(author, epoch)),
            message,
            lane: traits.lane,
            serial: traits.serial,
            key,
        });
        if traits.work > 0 {
            self.spend(link, traits.work);
        }
        #[cfg(feature = "simulation")]
        self.overhear(&packet);
        self.hand_over(link, packet);
    }

    fn peer_of(&self, author: Author, epoch: Epoch) -> Option<PeerId> {
        match author {
            Author::Validator(_) if epoch != self.consensus.epoch() => None,
            Author::Validator(index) => self.consensus.validators().peer(index),
            Author::Peer(peer) => Some(peer),
        }
    }

    /// Gives a packet to the machine that handles it.
    fn hand_over(&mut self, link: LinkId, packet: Packet) {
        let packet = match packet.into_agreement() {
            Ok((epoch, agreement)) => return self.on_agreement(link, epoch, agreement),
            Err(packet) => packet,
        };
        match packet {
            Packet::Consensus(_)
            | Packet::Compact(_)
            | Packet::Finalize { .. }
            | Packet::InEpoch { .. } => unreachable!("handled above"),
            Packet::Share { view, key, index, share } => {
                if self.is_sound(key, link, view, index, share) {
                    self.relay();
                }
            }
            Packet::AskShares { view, key, held } => self.give_shares(link, view, key, &held),
            Packet::KeyGeneration(signed) => self.on_record(link, signed),
            Packet::Transaction(signed) => self.on_transaction(link, signed),
            Packet::AskGenesis => {
                let packet = Packet::Genesis(self.genesis.encode().into());
                self.unicast(link, &packet);
            }
            Packet::AskSnapshot => self.offer_snapshot(link),
            Packet::Snapshot(certified) => self.on_snapshot(link, certified),
            Packet::AskPart { block, part } => self.give_part(link, block, part),
            Packet::Part { block, answer } => {
                self.tell_download(download::Input::Answered { link, block, answer });
            }
            Packet::AskLight(question) => self.show(link, question),
            // A full node asks for none of them: they answer newcomers and light nodes.
            Packet::Genesis(_) | Packet::Light(_) | Packet::Reaction { .. } => {
                self.penalise(link, Fault::Unsolicited);
            }
            Packet::Letter(parcel) => self.tell_direct(direct::Input::Received { link, parcel }),
            Packet::Chat(line) => self.on_chat(link, &line),
            Packet::Sealed { .. } => self.on_sealed(link),
            // Its seal has proved that the neighbour is a member.
            Packet::Hello => {}
            Packet::Rotation(endorsed) => self.on_rotation(link, &endorsed),
            Packet::AskRotation => self.give_rotation(link),
            Packet::AskEnds(from) => self.give_ends(link, from),
            Packet::Ends(ends) => self.on_ends(link, &ends),
            Packet::Relayed { peer, message } => self.on_relayed(link, peer, message),
        }
    }

    /// Relays the gossip that is being handled to neighbours who do not have it from its author.
    pub(crate) fn relay(&mut self) {
        let Some(gossip) = self.gossip.take() else { return };
        let Gossip { link, attempt, author, message, lane, serial, key } = gossip;
        #[cfg(feature = "simulation")]
        let Some(message) = self.hold_outgoing(To::Others { link, attempt, author }, message)
        else {
            return;
        };
        if let Some(author) = author {
            self.tell_direct(direct::Input::Heard { link, author });
        }
        let message = self.seal_gossip(key, lane, shorten(message));
        let from = Some(link);
        let input = mesh::Input::Broadcast { lane, author, serial, attempt, message, from };
        self.mesh.handle(self.now, input);
    }

    /// Lets the mesh deliver the gossip that is being handled once more: it may be valid later.
    pub(crate) fn forget(&mut self) {
        if let Some(Gossip { message, lane, key, .. }) = self.gossip.take() {
            let message = self.seal_gossip(key, lane, message);
            self.mesh.handle(self.now, mesh::Input::Forget { message });
        }
    }

    /// Charges a link for work that brings this node nothing.
    pub(crate) fn spend(&mut self, link: LinkId, work: u64) {
        if !self.circuits.charge(self.now, link, work) {
            self.mesh.handle(self.now, mesh::Input::Spent { link, work });
        }
    }

    /// Counts a fault against a link. Who is at the other end of a circuit is ignored for a while.
    ///
    /// A relay is not blamed for the content of sealed gossip, or one member could get it banned by all.
    pub(crate) fn penalise(&mut self, link: LinkId, fault: Fault) {
        let is_excused = self.privacy.forwarded_by == Some(link);
        if !is_excused && !self.circuits.charge(self.now, link, u64::MAX) {
            self.mesh.handle(self.now, mesh::Input::Penalise { link, fault });
        }
    }

    /// The same for a block, vote or share that may have arrived earlier. These are always sealed.
    pub(crate) fn penalise_member(&mut self, link: LinkId, fault: Fault) {
        if !self.privacy.is_stranger(link) {
            self.penalise(link, fault);
        }
    }
}
