//! Admits new links, closes duplicates, and penalizes faults.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::cmp::Reverse;

use super::datagrams::{self, Datagrams};
use super::link::Link;
use super::membership::{self, Ending};
use super::reputation::Host;
use super::{Mesh, Output, broadcast};
use crate::collections::{Entry, SortedMap};
use crate::identity::{Address, PeerId};
use crate::link::{CloseReason, Direction, Endpoint, Fault, LinkId, LinkKind, Response};
use crate::rng::Rng;
use crate::session::Session;
use crate::time::Time;

impl Mesh {
    pub(super) fn link_up(
        &mut self,
        now: Time,
        link: LinkId,
        kind: LinkKind,
        mtu: u32,
        direction: Direction,
        endpoint: Endpoint,
    ) {
        assert!(!self.links.contains_key(&link), "the driver reused a link id");
        let host = Host::of(&endpoint);
        if self.reputation.refuses_host(now, &host) {
            return self.outputs.push_back(Output::Close { link, reason: CloseReason::Banned });
        }
        let is_inbound = direction == Direction::Inbound;
        let exceeds_dial_rate = is_inbound && !self.dials.take(now, &host, 1);
        if exceeds_dial_rate || !self.has_room(now) {
            return self.outputs.push_back(Output::Close { link, reason: CloseReason::Full });
        }
        let min_mtu = match kind {
            LinkKind::Stream => LinkKind::MIN_STREAM_MTU,
            LinkKind::Datagram => LinkKind::MIN_DATAGRAM_MTU,
        };
        if mtu < min_mtu {
            let reason = CloseReason::Fault(Fault::TooLarge);
            return self.outputs.push_back(Output::Close { link, reason });
        }
        let rng = Rng::new(self.rng.bytes32());
        // Below the session, a datagram link becomes a stream of longer frames.
        let datagrams = match kind {
            LinkKind::Stream => None,
            LinkKind::Datagram => Some(Datagrams::new(mtu as usize)),
        };
        let mtu = if datagrams.is_some() { datagrams::FRAME_BYTES as u32 } else { mtu };
        let carried = LinkKind::Stream;
        let (session, first) = match direction {
            Direction::Outbound => {
                let (session, first) = Session::initiate(&self.identity, rng, mtu, carried);
                (session, Some(first))
            }
            Direction::Inbound => (Session::accept(&self.identity, rng, mtu, carried), None),
        };
        let is_radio = datagrams.is_some() && self.config.radios.contains(&endpoint.transport);
        let known =
            Link::new(now, session, datagrams, is_radio, direction, endpoint.clone(), &self.config);
        self.links.insert(link, Box::new(known));
        self.schedule_check(link);
        self.tell_membership(
            now,
            membership::Input::LinkUp { link, is_radio, direction, endpoint },
        );
        if let Some(frame) = first {
            self.send(now, link, frame);
        }
    }

    /// Whether there is room for one more link. At the limit, the address with the most pending
    /// handshakes loses its oldest, so that idle connections cannot lock other peers out.
    fn has_room(&mut self, now: Time) -> bool {
        if self.links.len() < self.config.links + self.config.extra_links + self.client_limit {
            return true;
        }
        let mut waiting: SortedMap<Host, (usize, (Time, LinkId))> = SortedMap::new();
        for (&link, known) in self.links.iter() {
            if known.peer().is_none() && known.direction == Direction::Inbound {
                let handshake = (known.since(), link);
                let (count, oldest) =
                    waiting.entry(Host::of(&known.endpoint)).or_insert((0, handshake));
                *count += 1;
                *oldest = handshake.min(*oldest);
            }
        }
        let crowded = waiting.into_values().filter(|(count, _)| *count > 1);
        let Some((_, (_, victim))) = crowded.max_by_key(|(count, _)| *count) else { return false };
        self.close(now, victim, CloseReason::Full);
        true
    }

    pub(super) fn established(&mut self, now: Time, link: LinkId, address: Address) {
        if address.peer == self.identity.address().peer {
            return self.close(now, link, CloseReason::Oneself);
        }
        if self.reputation.refuses_peer(now, address.peer) {
            return self.close(now, link, CloseReason::Banned);
        }
        let Some(known) = self.links.get_mut(&link) else { return };
        known.admit(now, address, self.admissions);
        // Nobody depends on a light node, and a radio link has only the silence timeout.
        let acknowledges = !self.is_client && !known.is_radio();
        if acknowledges {
            known.liveness.start_acknowledging();
        }
        self.linked.entry(address.peer).or_default().insert(link);
        self.schedule_check(link);
        self.admissions += 1;
        self.outputs.push_back(Output::PeerUp { link, peer: address });
        let (peer, is_extra) = (address.peer, self.neighbour_count() > self.config.links);
        self.tell_plumtree(now, broadcast::Input::LinkUp { link, peer, is_extra });
        self.tell_membership(now, membership::Input::Met { link, peer: address.peer });
        if self.reputation.has_record(now, peer) {
            let is_listed = self.links_to(peer).count() > 1;
            self.announcing.freeze(now, peer, is_listed, self.neighbour_count());
        }
        self.announcing.added(now, self.neighbour_count());
        if acknowledges {
            self.acknowledge(now, link);
        }
    }

    /// Notes that `link`'s peer is alive, and closes duplicate links to it that are now
    /// unnecessary.
    pub(super) fn heard(&mut self, now: Time, link: LinkId) {
        let Some(peer) = self.links.get_mut(&link).and_then(|known| known.peer_mut()) else {
            return;
        };
        peer.heard = self.admissions;
        let peer = peer.address.peer;
        // With as many peers as links there are no duplicates.
        if self.linked.len() == self.links.len() {
            return;
        }
        let stalled = self.links_to(peer).filter(|(_, known)| known.liveness.is_stalled());
        for stalled in stalled.map(|(link, _)| link).collect::<Vec<_>>() {
            self.close(now, stalled, CloseReason::TimedOut);
        }
        for duplicate in self.duplicates(peer) {
            self.close(now, duplicate, CloseReason::Duplicate);
        }
    }

    /// The links to `peer` that this side must close because a better one is alive.
    fn duplicates(&self, peer: PeerId) -> Vec<LinkId> {
        let links = self.linked.get(&peer).filter(|links| links.len() > 1);
        let own = self.identity.address().peer;
        let mut ranked: Vec<_> = links
            .into_iter()
            .flatten()
            .filter_map(|&link| {
                let known = self.links.get(&link)?;
                let there = known.peer()?;
                let initiator = match known.direction {
                    Direction::Inbound => peer,
                    Direction::Outbound => own,
                };
                let is_iroh = known.endpoint.transport == Endpoint::IROH;
                // The lowest rank is the best link, and both ends must agree on it.
                let rank = (known.has_datagrams(), is_iroh, initiator, Reverse(there.admission));
                Some((rank, link, known.direction, there))
            })
            .collect();
        ranked.sort_unstable_by_key(|&(rank, ..)| rank);
        let mut duplicates = Vec::new();
        let mut alive = 0;
        for (_, link, direction, there) in ranked {
            if there.admission < alive {
                duplicates.push(link);
            }
            // Only a better link's responder closes worse ones: it is the last to see it come up.
            match direction {
                Direction::Inbound => alive = alive.max(there.heard),
                Direction::Outbound => {}
            }
        }
        duplicates
    }

    /// Penalizes a link's peer for a fault in a message. The session authenticated the message, so
    /// the identity is to blame.
    pub(super) fn fail(&mut self, now: Time, link: LinkId, fault: Fault) {
        let Some(known) = self.links.get(&link) else { return };
        let peer = known.peer().map(|peer| peer.address.peer);
        self.punish(now, link, peer, fault);
    }

    /// Penalizes a link for a bad frame. Except for flooding a stream, an on-path attacker could
    /// have caused it, so the identity is not blamed.
    pub(super) fn fail_frame(&mut self, now: Time, link: LinkId, fault: Fault) {
        let is_stream = self.links.get(&link).is_some_and(|known| !known.has_datagrams());
        match fault {
            Fault::Flooding if is_stream => self.fail(now, link, fault),
            Fault::Flooding
            | Fault::Malformed
            | Fault::Handshake
            | Fault::WrongNetwork
            | Fault::TooLittleWork
            | Fault::WrongIdentity
            | Fault::Decryption
            | Fault::TooLarge
            | Fault::BadSignature
            | Fault::BadCertificate
            | Fault::BadShare
            | Fault::BadBlock
            | Fault::NotAValidator
            | Fault::Unsolicited
            | Fault::Unsealed
            | Fault::Replay
            | Fault::ForgedTransaction => self.punish(now, link, None, fault),
        }
    }

    /// Closes the link and, on a ban, all other links of the banned peer or address.
    fn punish(&mut self, now: Time, link: LinkId, culprit: Option<PeerId>, fault: Fault) {
        let Some(known) = self.links.get(&link) else { return };
        let peer = known.peer().map(|peer| peer.address.peer);
        let host = Host::of(&known.endpoint);
        // Any peer can name an endpoint, such as another service on an honest node's host.
        let is_misdialled = peer.is_none() && known.direction == Direction::Outbound;
        // A long stall can release paced frames all at once, and a ban could halt the chain.
        let is_busy_validator = fault == Fault::Flooding && self.is_validator(link);
        let response = if is_misdialled || is_busy_validator {
            Response::Disconnected
        } else {
            let is_shared = self.is_shared(now, link, &host);
            self.reputation.blame(now, culprit, &host, is_shared, fault)
        };
        if let Some(culprit) = culprit.filter(|peer| self.reputation.has_record(now, *peer))
            && !self.clients.contains(&link)
        {
            self.announcing.freeze(now, culprit, true, self.neighbour_count());
        }
        self.outputs.push_back(Output::Misbehaved { link, peer, fault, response });
        self.close(now, link, CloseReason::Fault(fault));
        let mut banned: Vec<LinkId> = Vec::new();
        if matches!(response, Response::AddressBanned(_)) {
            banned.extend(self.links_of(&host).map(|(link, _)| link));
        }
        // If both are banned at once, the response names only the address.
        if let Some(culprit) = culprit.filter(|peer| self.reputation.refuses_peer(now, *peer)) {
            banned.extend(self.linked.get(&culprit).into_iter().flatten());
        }
        for link in banned {
            self.close(now, link, CloseReason::Banned);
        }
    }

    fn links_of<'a>(&'a self, host: &'a Host) -> impl Iterator<Item = (LinkId, &'a Link)> + 'a {
        let there = |known: &Link| Host::of(&known.endpoint) == *host;
        self.links
            .iter()
            .filter(move |(_, known)| there(known))
            .map(|(link, known)| (*link, &**known))
    }

    /// Whether another peer without faults is linked from the same address.
    fn is_shared(&self, now: Time, link: LinkId, host: &Host) -> bool {
        let culprit =
            self.links.get(&link).and_then(|known| known.peer()).map(|peer| peer.address.peer);
        self.links_of(host).filter_map(|(_, known)| known.peer()).any(|there| {
            let peer = there.address.peer;
            Some(peer) != culprit && self.reputation.points(now, peer) == 0
        })
    }

    pub(super) fn close(&mut self, now: Time, link: LinkId, reason: CloseReason) {
        if self.remove(now, link, reason.into()) {
            self.outputs.push_back(Output::Close { link, reason });
        }
    }

    /// Removes a link; returns whether it existed.
    pub(super) fn remove(&mut self, now: Time, link: LinkId, ending: Ending) -> bool {
        let Some(mut known) = self.links.remove(&link) else { return false };
        self.clients.remove(&link);
        self.timers.cancel(link, &mut known);
        self.backlogged.remove(&link);
        self.tell_membership(now, membership::Input::LinkDown { link, ending });
        if let Some(peer) = known.peer() {
            if let Entry::Occupied(mut links) = self.linked.entry(peer.address.peer) {
                links.get_mut().remove(&link);
                if links.get().is_empty() {
                    links.remove();
                }
            }
            self.outputs.push_back(Output::PeerDown { link, peer: peer.address.peer });
            let is_lost = matches!(ending, Ending::Lost | Ending::Closed(CloseReason::TimedOut));
            if is_lost && self.plumtree.validator_at(link).is_some() {
                self.announcing.lost_validator(now, peer.address.peer);
            }
            self.tell_plumtree(now, broadcast::Input::LinkDown { link });
            self.announcing.changed(now);
        }
        true
    }
}
