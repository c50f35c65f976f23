//! What this node sends: to one neighbour, to everybody, and again.

use alloc::vec::Vec;

use crate::event::LinkId;
use crate::identity::PeerId;
use crate::mesh::{self, Attempt, PAYLOAD_BYTES};
use crate::node::common::compact::shorten;
use crate::node::common::packet::{Packet, RELAYED_BYTES};
#[cfg(feature = "simulation")]
use crate::node::simulated::To;
use crate::node::{MOST_OFFER_INTERVAL, Node, OFFERED_AT_ONCE};

/// An offer is a frame for each neighbour, so its pause is waited once for every so many of them.
const LINKS_A_PAUSE: usize = 8;

impl Node {
    /// Sends a packet to one neighbour.
    pub(crate) fn unicast(&mut self, link: LinkId, packet: &Packet) {
        let (traits, message) = (packet.traits(), packet.encode());
        let lane = traits.lane;
        #[cfg(feature = "simulation")]
        self.observe(packet);
        #[cfg(feature = "simulation")]
        let Some(message) = self.hold_outgoing(To::Link(link), message) else { return };
        let circuit = self.circuits.ends(link);
        let is_sealed = traits.is_sealed || circuit.is_some();
        let message = if is_sealed { self.seal_for(link, lane, message) } else { message };
        let (link, message) = match circuit {
            None => (link, message),
            Some((peer, relay)) if message.len() + RELAYED_BYTES <= PAYLOAD_BYTES => {
                (relay, Packet::Relayed { peer, message }.encode())
            }
            // A full block that hundreds of validators signed goes over links alone.
            Some(_) => return,
        };
        self.mesh.handle(self.now, mesh::Input::Unicast { link, lane, message });
    }

    /// Sends a packet of this node to everybody.
    pub(crate) fn broadcast(&mut self, packet: &Packet, attempt: Attempt) {
        let (traits, message) = (packet.traits(), packet.encode());
        let (lane, serial) = (traits.lane, traits.serial);
        #[cfg(feature = "simulation")]
        self.observe(packet);
        #[cfg(feature = "simulation")]
        let Some(message) = self.hold_outgoing(To::Everybody { attempt }, message) else { return };
        let message = self.seal_gossip(None, lane, shorten(message));
        let author = Some(self.address.peer);
        let input = mesh::Input::Broadcast { lane, author, serial, attempt, message, from: None };
        self.mesh.handle(self.now, input);
    }

    /// Whether anything waits to be ordered that neighbours may lack.
    pub(crate) fn has_something_to_offer(&self) -> bool {
        self.chain.mempool_len() > 0 || self.own_records().next().is_some()
    }

    /// Re-offers pending transactions, and this validator's part in making a dice key, with
    /// back-off, which each final block resets: a neighbour may not have been linked when they were
    /// first sent.
    pub(crate) fn offer(&mut self) {
        if !self.has_something_to_offer() || self.now < self.offer_at {
            return;
        }
        let links = self.mesh.peers().map(|known| known.link).chain(self.circuits.links());
        let links = links.filter(|link| !self.light_links.contains_key(link));
        let links: Vec<LinkId> = links.filter(|link| !self.privacy.is_stranger(*link)).collect();
        let pauses = (links.len() / LINKS_A_PAUSE).max(1) as u32;
        self.offer_at = self.now + (self.offer_pause * pauses).min(MOST_OFFER_INTERVAL);
        self.offer_pause = (self.offer_pause * 2).min(MOST_OFFER_INTERVAL);
        links.into_iter().for_each(|link| self.greet_again(link));
        let own: Vec<_> = self.own_records().cloned().collect();
        for signed in own {
            self.remind(&Packet::KeyGeneration(signed), Some(self.address.peer));
        }
        for transaction in self.chain.offer(OFFERED_AT_ONCE) {
            let author = transaction.transaction().sender.peer;
            self.remind(&Packet::Transaction(transaction.signed().clone()), Some(author));
        }
        self.drain();
    }

    fn remind(&mut self, packet: &Packet, author: Option<PeerId>) {
        // A relay passes each message on once, to those who are there at that moment.
        for link in self.circuits.few() {
            self.unicast(link, packet);
        }
        let (lane, message) = (packet.traits().lane, packet.encode());
        #[cfg(feature = "simulation")]
        let Some(message) = self.hold_outgoing(To::Reminder { author }, message) else { return };
        let message = self.seal_gossip(None, lane, message);
        self.mesh.handle(self.now, mesh::Input::Remind { lane, author, message });
    }
}
