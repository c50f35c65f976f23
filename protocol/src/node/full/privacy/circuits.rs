//! Circuits: how members of a private network talk to each other when nobody but a relay links them.
//!
//! A relay carries gossip to everybody, but it answers no questions, as it has no key. Whoever missed
//! something asks a member through it. Each message is sealed for its receiver, and travels in a
//! [`Packet::Relayed`](crate::node::common::packet::Packet::Relayed). To the machines behind, a circuit is a link like any other, with a number that
//! no driver gives.
//!
//! A node opens a few circuits itself, to the relay's neighbours that are validators or else players,
//! and others when somebody opens them to it. A relay can drop and repeat messages, and members can
//! pretend to be one another: what is said here is checked by hash or signature, or is a hint.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use crate::chain::download;
use crate::consensus;
use crate::event::{Fault, LinkId};
use crate::identity::PeerId;
use crate::mesh::{Buckets, CircuitRole, Rate};
use crate::node::Node;
use crate::node::common::sealing::{Place, Unsealed, unseal};
use crate::node::full::receive::{Delivery, FromPeer};
use crate::time::Time;

/// Circuits that a node opens itself.
const OPENED: usize = 3;
/// All circuits of a node.
const MOST: usize = 128;
/// How soon after a relay is linked its neighbours are known.
const FIRST_LOOK: Duration = Duration::from_millis(250);
/// How often to look for members to talk to.
const INTERVAL: Duration = Duration::from_secs(2);
/// A circuit on which nothing was heard for so long is closed, and another one opened.
const SILENCE: Duration = Duration::from_secs(20);

/// A node's circuits.
#[derive(Debug)]
pub(crate) struct Circuits {
    circuits: BTreeMap<LinkId, Circuit>,
    /// Counts down, where drivers count up.
    next: LinkId,
    look_at: Time,
    /// The last peer to whom a circuit was opened: those with higher keys are next.
    last: PeerId,
    /// The work that each peer may cause, as over a link.
    work: Buckets<PeerId>,
}

#[derive(Clone, Copy, Debug)]
struct Circuit {
    relay: LinkId,
    peer: PeerId,
    heard: Time,
}

impl Circuits {
    pub(crate) const fn new(own: PeerId, work: Rate) -> Self {
        Self {
            circuits: BTreeMap::new(),
            next: LinkId(u64::MAX),
            look_at: Time::ZERO,
            last: own,
            work: Buckets::new(work, MOST),
        }
    }

    /// The peer at the other end, and the relay between.
    pub(crate) fn ends(&self, link: LinkId) -> Option<(PeerId, LinkId)> {
        self.circuits.get(&link).map(|circuit| (circuit.peer, circuit.relay))
    }

    pub(crate) fn links(&self) -> impl Iterator<Item = LinkId> {
        self.circuits.keys().copied()
    }

    /// The newest ones, as many as a node opens itself.
    pub(crate) fn few(&self) -> Vec<LinkId> {
        self.links().take(OPENED).collect()
    }

    fn to(&self, peer: PeerId) -> Option<LinkId> {
        self.circuits.iter().find(|(_, circuit)| circuit.peer == peer).map(|(link, _)| *link)
    }

    /// A link to a relay may be up: its neighbours will be known soon.
    pub(crate) fn expect_relay(&mut self, now: Time) {
        self.look_at = now + FIRST_LOOK;
    }

    /// Charges a peer for work; whether the link is a circuit.
    pub(crate) fn charge(&mut self, now: Time, link: LinkId, work: u64) -> bool {
        let Some((peer, _)) = self.ends(link) else { return false };
        self.work.charge(now, &peer, work);
        true
    }
}

impl Node {
    /// The peer at the other end of a link or a circuit.
    pub(crate) fn peer_at(&self, link: LinkId) -> Option<PeerId> {
        self.mesh.peer(link).or_else(|| self.circuits.ends(link).map(|(peer, _)| peer))
    }

    /// When to look after circuits next.
    pub(crate) fn circuits_deadline(&self) -> Option<Time> {
        let is_needed = self.privacy.has_strangers() || !self.circuits.circuits.is_empty();
        is_needed.then_some(self.circuits.look_at)
    }

    /// Closes circuits that lead nowhere any more, and opens others if there are too few.
    pub(crate) fn tend_circuits(&mut self) {
        if self.circuits_deadline().is_none_or(|at| at > self.now) {
            return;
        }
        self.circuits.look_at = self.now + INTERVAL;
        let is_over = |circuit: &Circuit| {
            !self.mesh.is_next_to(circuit.relay, circuit.peer)
                || self.mesh.is_linked(circuit.peer)
                || self.now.since(circuit.heard) > SILENCE
        };
        let all = self.circuits.circuits.iter();
        let over: Vec<LinkId> = all.filter(|(_, it)| is_over(it)).map(|(link, _)| *link).collect();
        over.into_iter().for_each(|link| self.close_circuit(link));
        while self.circuits.circuits.len() < OPENED
            && let Some((relay, peer)) = self.find_member()
        {
            self.circuits.last = peer;
            self.open_circuit(relay, peer);
        }
        self.drain();
    }

    /// The next of the validators, or else of the players, that a relay is linked with and this node is
    /// not.
    fn find_member(&self) -> Option<(LinkId, PeerId)> {
        let relays: Vec<LinkId> = self
            .privacy
            .strangers()
            .filter(|link| self.mesh.has_role(*link, CircuitRole::Relay))
            .collect();
        let relay_of = |peer: PeerId| {
            let is_new = peer != self.address.peer
                && !self.mesh.is_linked(peer)
                && self.circuits.to(peer).is_none();
            let relay = relays.iter().find(|relay| self.mesh.is_next_to(**relay, peer));
            relay.filter(|_| is_new).map(|relay| (*relay, peer))
        };
        // The keys above the last one come first.
        let turn = |peer: &PeerId| (*peer <= self.circuits.last, *peer);
        let validators = self.consensus.validators();
        let validators = validators.indexes().filter_map(|index| validators.peer(index));
        let players = self.chain.state().accounts().map(|(peer, _)| peer);
        { validators }
            .filter_map(relay_of)
            .min_by_key(|(_, peer)| turn(peer))
            .or_else(|| players.filter_map(relay_of).min_by_key(|(_, peer)| turn(peer)))
    }

    fn open_circuit(&mut self, relay: LinkId, peer: PeerId) -> LinkId {
        let link = self.circuits.next;
        self.circuits.next = LinkId(link.0 - 1);
        self.circuits.circuits.insert(link, Circuit { relay, peer, heard: self.now });
        self.meet_node(link, peer);
        link
    }

    fn close_circuit(&mut self, link: LinkId) {
        self.circuits.circuits.remove(&link);
        self.greeted.remove(&link);
        self.light_links.remove(&link);
        self.consensus.handle(self.now, consensus::Input::LinkDown { link });
        self.tell_download(download::Input::LinkDown { link });
    }

    /// A link to a relay is down.
    pub(crate) fn close_circuits_over(&mut self, relay: LinkId) {
        let all = self.circuits.circuits.iter();
        let over: Vec<LinkId> =
            all.filter(|(_, it)| it.relay == relay).map(|(link, _)| *link).collect();
        over.into_iter().for_each(|link| self.close_circuit(link));
    }

    /// A relay brought a message of another of its neighbours.
    pub(crate) fn on_relayed(&mut self, relay: LinkId, peer: PeerId, message: Bytes) {
        if !self.privacy.is_stranger(relay) || peer == self.address.peer {
            return self.penalise(relay, Fault::Unsolicited);
        }
        let place = Place::Between { from: peer, to: self.address.peer };
        let opened = unseal(self.privacy.keyring(), self.now, place, message);
        if let Unsealed::Open { key: Some(key), .. } | Unsealed::Late { key, .. } = opened
            && self.privacy.keyring().newest().is_some_and(|rotation| rotation.is_for(&peer))
        {
            // A member with an old key may send nothing else that would show it.
            self.remind_of_rotation(key);
        }
        let Unsealed::Open { message, key: Some(key) } = opened else {
            // The relay cannot check it.
            return;
        };
        // Charged only now, so that somebody without the key cannot use up a member's budget.
        if !self.circuits.work.take(self.now, &peer, 1) {
            return;
        }
        let link = match self.circuits.to(peer) {
            Some(link) => link,
            None if self.circuits.circuits.len() < MOST => self.open_circuit(relay, peer),
            None => return,
        };
        if let Some(circuit) = self.circuits.circuits.get_mut(&link) {
            circuit.heard = self.now;
        }
        let delivery = Delivery { link, peer, message, gossip: None, key: Some(key) };
        self.admit(FromPeer::Message(delivery));
    }
}
