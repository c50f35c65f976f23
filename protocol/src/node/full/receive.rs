//! The receive path, from a link to the component that handles the message.
//!
//! 1. The mesh reassembles a message from frames: [`Full::on_mesh`].
//! 2. A private network decrypts it: [`Full::unseal_event`].
//! 3. [`Full::receive`] decodes it, expands a compact proposal, applies the packet's
//!    [routing rules](Packet::traits) and charges the link.
//! 4. [`Full::dispatch`] passes it to its handler.
//! 5. If it is gossip and the handler finds it valid, [`Full::relay`] forwards it.
//!
//! Light nodes and relays share the first step, then handle only the few packets that they need.

use bytes::Bytes;

use super::Full;
use crate::consensus::{self, Message, Vote};
use crate::event::{Fault, LinkId, Notice};
use crate::hooks;
use crate::identity::{Epoch, PeerId};
use crate::keyring::KeyId;
use crate::light::PushMessage;
use crate::mesh::{self, Attempt, Lane, Serial, Work, direct};
use crate::node::common::compact::{expand, shorten};
use crate::node::common::extension::is_extension;
use crate::node::common::mesh_io::{Delivery, FromMesh, FromPeer, suspicion};
use crate::node::common::packet::{Agreement, Author, Packet, Traits};
#[cfg(feature = "simulation")]
use crate::node::simulated::To;

/// The work charged for a fault that a relay is not penalised for: one signature check.
const EXCUSED_FAULT_COST: u64 = 2;

/// The gossip message being handled, held so that it can be relayed if it is valid.
#[derive(Clone, Debug)]
pub(crate) struct Gossip {
    link: LinkId,
    attempt: Attempt,
    author: Option<PeerId>,
    message: Bytes,
    lane: Lane,
    serial: Option<Serial>,
    /// The key that sealed it, which also seals the relayed copy.
    key: Option<KeyId>,
}

impl Gossip {
    pub(super) const fn set_author(&mut self, author: PeerId) {
        self.author = Some(author);
    }

    /// Relays `packet` instead of the message received.
    pub(super) fn replace(&mut self, packet: &Packet) {
        self.message = packet.encode();
    }
}

impl Full {
    pub(crate) fn on_mesh(&mut self, output: mesh::Output) {
        // The previous message has been handled, and relayed if it was valid.
        self.gossip = None;
        match output.into() {
            FromMesh::ForDriver(action) => {
                let suspicion = suspicion(&action);
                self.actions.push(action);
                if let Some(suspicion) = suspicion {
                    self.actions.push(suspicion);
                }
            }
            FromMesh::Peer(event) => {
                if let Some(event) = self.unseal_event(event) {
                    self.admit(event);
                }
            }
        }
    }

    /// Handles an event from a member, unless a simulation intercepts it. In an open network, every
    /// peer is a member.
    pub(super) fn admit(&mut self, event: FromPeer) {
        #[cfg(feature = "simulation")]
        let Some(event) = self.hold_incoming(event) else { return };
        self.on_peer_event(event);
    }

    pub(crate) fn on_peer_event(&mut self, event: FromPeer) {
        match event {
            FromPeer::Up { link, peer } => {
                self.on_member_up(link, peer.peer);
                self.ask_for_directory(link);
                // A private network has done this already, when the peer was still a stranger.
                if !self.privacy.is_private() {
                    self.on_link_up(link, peer.peer);
                }
            }
            FromPeer::Down { link, peer } => {
                self.on_member_down(link);
                if !self.privacy.is_private() {
                    self.on_link_down(link, peer);
                }
            }
            FromPeer::Message(delivery) => self.receive(delivery),
        }
    }

    /// Handles a new link to any peer, member or not.
    pub(super) fn on_link_up(&mut self, link: LinkId, peer: PeerId) {
        self.messenger.handle(self.now, direct::Input::LinkUp { link, peer });
        self.notify(Notice::PeerUp { peer, link });
    }

    pub(super) fn on_link_down(&mut self, link: LinkId, peer: PeerId) {
        self.messenger.handle(self.now, direct::Input::LinkDown { link });
        if !self.mesh.is_linked(peer) {
            self.notify(Notice::PeerDown { peer });
        }
    }

    fn receive(&mut self, delivery: Delivery) {
        let Delivery { link, message, gossip, key, .. } = delivery;
        self.privacy.begin_message(link, gossip.is_some() && key.is_some());
        if is_extension(&message) {
            return match gossip {
                Some(_) => self.penalise(link, Fault::Unsolicited),
                None => self.on_extension(link, &message),
            };
        }
        match PushMessage::decode(&message) {
            Some(Ok(_)) if gossip.is_some() => return self.penalise(link, Fault::Unsolicited),
            // An excluded member could otherwise subscribe during the old key's grace period.
            Some(Ok(_)) if key != self.privacy.key_id() => return,
            Some(Ok(message)) => return self.on_push_message(link, message),
            Some(Err(malformed)) => return self.penalise(link, malformed.into()),
            None => {}
        }
        let decoded = match expand(&self.chain, &message) {
            Some(proposal) => Ok(proposal),
            None => Packet::decode_shared(&message),
        };
        let packet = match decoded {
            Ok(packet) => packet,
            Err(malformed) => return self.penalise(link, malformed.into()),
        };
        let (traits, epoch) = (packet.traits(), packet.epoch());
        if gossip.is_some() && !traits.is_gossip {
            return self.penalise(link, Fault::Unsolicited);
        }
        let relayed = gossip.filter(|attempt| traits.is_repeated || *attempt == Attempt::default());
        self.gossip = relayed.map(|attempt| Gossip {
            link,
            attempt,
            author: traits.author.and_then(|author| self.peer_of(author, epoch)),
            message,
            lane: traits.lane,
            serial: traits.serial,
            key,
        });
        if self.privacy.is_excused(link) && self.privacy.is_over_budget(self.now, link) {
            hooks::count("relay's gossip throttled");
            return self.allow_redelivery();
        }
        if matches!(packet, Packet::AskGenesis) {
            self.charge_strictly(link, traits.work);
        } else if let Some(kind) = work_of(&packet, &traits) {
            if self.mesh.is_throttled(self.now, link, kind) {
                hooks::count("link throttled");
                return self.allow_redelivery();
            }
            if traits.work > 0 {
                self.charge_for(kind, link, traits.work);
            }
        }
        #[cfg(feature = "simulation")]
        self.overhear(&packet);
        self.dispatch(link, packet);
    }

    fn peer_of(&self, author: Author, epoch: Epoch) -> Option<PeerId> {
        match author {
            Author::Validator(_) if epoch != self.consensus.epoch() => None,
            Author::Validator(index) => self.consensus.validators().peer(index),
            Author::Peer(peer) => Some(peer),
        }
    }

    fn dispatch(&mut self, link: LinkId, packet: Packet) {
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
                if self.verify_share(key, link, view, index, share) {
                    if self.gossip.is_none() {
                        hooks::count("requested share received");
                    }
                    self.relay();
                }
            }
            Packet::AskShares { view, key, held } => self.serve_shares(link, view, key, &held),
            Packet::KeyGeneration(signed) => self.on_record(link, signed),
            Packet::Transaction(signed) => self.on_transaction(link, signed),
            Packet::AskGenesis => {
                self.unicast(link, &Packet::Genesis(self.genesis.encode().into()))
            }
            Packet::AskSnapshot => self.serve_snapshot(link),
            Packet::Snapshot(certified) => self.on_snapshot(link, certified),
            Packet::AskPart { block, part } => self.serve_part(link, block, part),
            Packet::Part { block, answer } => self.on_part(link, block, answer),
            Packet::AskLight(request) => self.serve_query(link, request),
            // Only newcomers and light nodes request these.
            Packet::Genesis(_) | Packet::Light(_) | Packet::Reaction { .. } => {
                self.penalise(link, Fault::Unsolicited);
            }
            Packet::Letter(direct_message) => {
                self.messenger.handle(self.now, direct::Input::Received { link, direct_message });
            }
            Packet::Chat(line) => self.on_chat(link, &line),
            Packet::Sealed { .. } => self.on_sealed(link),
            // Its only purpose is the seal, which has already proved membership.
            Packet::Hello => {}
            Packet::Rotation(endorsed) => self.on_rotation(link, &endorsed),
            Packet::AskRotation => self.serve_rotation(link),
            Packet::AskEnds(from) => self.serve_ends(link, from),
            Packet::Ends(ends) => self.on_ends(link, &ends),
            Packet::Relayed { peer, message } => self.on_relayed(link, peer, message),
        }
    }

    /// Passes a vote to consensus, which may defer its verification unless it has to be relayed.
    pub(super) fn on_vote(&mut self, link: LinkId, vote: Vote) {
        if self.consensus.is_early_jump_vote(link, &vote) {
            self.allow_redelivery();
        }
        // The mesh does not know circuits, whose far end is not authenticated by a handshake.
        let peer = self.mesh.peer(link);
        if let Some(peer) = peer
            && let Some(Gossip { author, message, .. }) = &self.gossip
            && *author == Some(peer)
            && self.mesh.skip_relay(self.now, link, peer, message.len())
        {
            self.gossip = None;
        }
        if peer.is_some() && self.gossip.is_none() {
            self.consensus.handle_unrelayed_vote(self.now, link, vote);
        } else {
            let message = Message::Vote(vote);
            self.consensus.handle(self.now, consensus::Input::Received { link, message });
        }
    }

    /// Relays the current gossip to the peers that do not get it from its author.
    pub(super) fn relay(&mut self) {
        let Some(gossip) = self.gossip.take() else { return };
        let Gossip { link, attempt, author, message, lane, serial, key } = gossip;
        #[cfg(feature = "simulation")]
        let Some(message) = self.hold_outgoing(To::Others { link, attempt, author }, message)
        else {
            return;
        };
        if let Some(author) = author {
            self.messenger.handle(self.now, direct::Input::Heard { link, author });
        }
        let message = self.seal_gossip(key, lane, shorten(message));
        let from = Some(link);
        let input = mesh::Input::Broadcast { lane, author, serial, attempt, message, from };
        self.mesh.handle(self.now, input);
    }

    /// Removes the current gossip from the mesh's duplicate filter, because it may be valid later.
    pub(super) fn allow_redelivery(&mut self) {
        if let Some(Gossip { message, lane, key, .. }) = self.gossip.take() {
            let message = self.seal_gossip(key, lane, message);
            self.mesh.handle(self.now, mesh::Input::Forget { message });
        }
    }

    /// Charges a link for serving its request.
    pub(super) fn charge(&mut self, link: LinkId, work: u64) {
        self.charge_for(Work::Requests, link, work);
    }

    /// Charges a link for work that does not benefit this node. An excess throttles the link.
    pub(super) fn charge_for(&mut self, kind: Work, link: LinkId, work: u64) {
        if self.privacy.is_excused(link) {
            self.privacy.charge_forwarded(self.now, link, work);
        } else if !self.circuits.charge(self.now, link, work) {
            self.mesh.charge(self.now, link, kind, work);
        }
    }

    /// Charges a link for a unicast message that no third party can make its peer repeat often. An
    /// excess is a fault.
    pub(super) fn charge_strictly(&mut self, link: LinkId, work: u64) {
        if !self.circuits.charge(self.now, link, work) {
            self.mesh.handle(self.now, mesh::Input::Spent { link, work });
        }
    }

    /// Counts a fault against a link. The peer of a circuit is ignored for a while instead.
    pub(super) fn penalise(&mut self, link: LinkId, fault: Fault) {
        if self.privacy.is_excused(link) {
            self.privacy.charge_forwarded(self.now, link, EXCUSED_FAULT_COST);
        } else if !self.circuits.charge(self.now, link, u64::MAX) {
            self.mesh.handle(self.now, mesh::Input::Penalise { link, fault });
        }
    }

    /// Like [`penalise`](Self::penalise), for a block, vote or share that may have arrived earlier.
    /// These are always sealed, so a relay cannot have checked them.
    pub(crate) fn penalise_member(&mut self, link: LinkId, fault: Fault) {
        if self.privacy.is_stranger(link) {
            // All but the last signature of a certificate may have been valid.
            let is_certificate = fault == Fault::BadCertificate;
            let checks = if is_certificate { self.validator_peers().count() } else { 1 };
            self.privacy.charge_forwarded(self.now, link, EXCUSED_FAULT_COST * checks as u64);
        } else {
            self.penalise(link, fault);
        }
    }
}

/// The budget that must have room for a packet to be handled. Votes, whole blocks and shares need
/// none.
const fn work_of(packet: &Packet, traits: &Traits) -> Option<Work> {
    match packet {
        Packet::Transaction(_) | Packet::Chat(_) | Packet::Letter(_) => Some(Work::Players),
        Packet::KeyGeneration(_) | Packet::Rotation(_) => Some(Work::Validators),
        Packet::Compact(_) | Packet::InEpoch { agreement: Agreement::Compact(_), .. } => {
            Some(Work::Proposals)
        }
        Packet::Ends(_) => Some(Work::Requests),
        _ if traits.work == 0 => None,
        _ if traits.is_gossip => Some(Work::Validators),
        _ => Some(Work::Requests),
    }
}
