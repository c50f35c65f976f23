//! Key sync: fetches the newest rotation, and the epoch ends that verify it, through a relay.
//!
//! A member that lacks the newest key cannot use a circuit, and its old key does not distinguish it
//! from an excluded member. It therefore seals its requests with a pairwise key, which proves its
//! identity as the handshake of a direct link does, and gets the same responses as over such a
//! link.

use core::time::Duration;

use super::{Route, SUPPLEMENT_COST, UNKNOWN_ROTATION_COST};
use crate::collections::{SortedMap, SortedSet};
use crate::consensus::Decided;
use crate::event::LinkId;
use crate::hooks;
use crate::identity::PeerId;
use crate::keyring::{Endorsed, Envelope, Heard};
use crate::mesh::{Lane, PAYLOAD_BYTES, Work};
use crate::node::common::packet::{Packet, RELAYED_BYTES};
use crate::node::common::sealing::Scope;
use crate::node::full::Full;
use crate::time::Time;
use crate::wire::Hash;

/// The interval between requests. Any stranger can cause them, so it doubles up to a limit.
const FIRST_INTERVAL: Duration = Duration::from_secs(1);
const MAX_DOUBLINGS: u32 = 5;
/// How long a member's responses are accepted after it was asked for the rotation.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
/// The cost to the relay's link of opening a message and sealing the response.
const MESSAGE_COST: u64 = 5;

/// The requests that this node has made since its key last changed.
#[derive(Clone, Debug, Default)]
pub(crate) struct KeySync {
    /// Whether a relay has forwarded a sign of a newer key since the last request.
    is_wanted: bool,
    /// The members of the unverified rotation that was such a sign. This node may know no others
    /// that are connected to the relay.
    hints: SortedSet<PeerId>,
    /// When each open request times out. The interval between requests bounds their number.
    asked: SortedMap<PeerId, Time>,
    /// The round-robin cursor.
    last_asked: Option<PeerId>,
    not_before: Time,
    doublings: u32,
}

impl KeySync {
    pub(super) const fn on_unknown_key(&mut self) {
        self.is_wanted = true;
    }

    pub(super) fn on_unverified_rotation(&mut self, endorsed: &Endorsed) {
        self.is_wanted = true;
        self.hints = endorsed.members().collect();
    }

    fn on_request_sent(&mut self, now: Time, peer: PeerId) {
        self.is_wanted = false;
        self.hints.clear();
        self.asked.retain(|_, until| now < *until);
        self.asked.insert(peer, now + RESPONSE_TIMEOUT);
        self.last_asked = Some(peer);
        self.not_before = now + FIRST_INTERVAL * (1 << self.doublings);
        self.doublings = (self.doublings + 1).min(MAX_DOUBLINGS);
    }

    fn awaits(&self, now: Time, peer: PeerId) -> bool {
        self.asked.get(&peer).is_some_and(|until| now < *until)
    }
}

impl Full {
    /// Asks the next member behind one of `relays` for the newest rotation, if that is due.
    pub(super) fn sync_key(&mut self, relays: &[LinkId]) {
        if !self.circuits.key_sync().is_wanted || self.now < self.circuits.key_sync().not_before {
            return;
        }
        let mut members = self.current_and_next_validators();
        members.extend(&self.circuits.key_sync().hints);
        match self.privacy.keyring().newest() {
            Some(newest) => members.extend(newest.members()),
            // A key from a ticket has no list to tell which accounts are excluded.
            None if self.privacy.keyring().lacks_members() => {}
            None => members.extend(self.chain.state().accounts().map(|(peer, _)| peer)),
        }
        members.retain(|peer| *peer != self.signer.peer() && !self.mesh.is_linked(*peer));
        let routes = members.into_iter().filter_map(|peer| {
            let relay = *relays.iter().find(|relay| self.mesh.is_next_to(**relay, peer))?;
            Some(Route { relay, peer })
        });
        // Round robin: the peers after the last one asked sort first.
        let last_asked = self.circuits.key_sync().last_asked;
        let next = routes.min_by_key(|route| (Some(route.peer) <= last_asked, route.peer));
        if let Some(route) = next {
            self.circuits.key_sync_mut().on_request_sent(self.now, route.peer);
            self.send_pairwise(route, &Packet::AskRotation);
        }
    }

    /// Handles a relayed message under a pairwise key. The relay cannot check it, so its link is
    /// throttled but never penalised.
    pub(super) fn on_pairwise(&mut self, route: Route, lane: Lane, envelope: &Envelope) {
        let Route { relay, peer } = route;
        let is_entitled = self.is_entitled(peer);
        let is_awaited = self.circuits.key_sync().awaits(self.now, peer);
        if !(is_entitled || is_awaited) || self.mesh.is_throttled(self.now, relay, Work::Requests) {
            return;
        }
        if !self.circuits.admit_key_sync(self.now, relay, peer) {
            return;
        }
        self.charge(relay, MESSAGE_COST);
        let scope = Scope::Between { from: peer, to: self.signer.peer() };
        let message = self.privacy.keyring().open_pairwise(peer, &scope.bytes(lane), envelope);
        match message.and_then(|message| Packet::decode(&message).ok()) {
            Some(Packet::AskRotation) if is_entitled => {
                self.charge(relay, SUPPLEMENT_COST);
                if let Some(newest) = self.privacy.keyring().newest_for(peer) {
                    self.send_pairwise(route, &Packet::Rotation(newest));
                }
            }
            Some(Packet::AskEnds(from)) if is_entitled => {
                self.send_pairwise(route, &Packet::Ends(self.ends_from(from)));
            }
            Some(Packet::Rotation(endorsed)) if is_awaited => {
                self.on_synced_rotation(route, &endorsed);
            }
            Some(Packet::Ends(ends)) if is_awaited => self.on_synced_ends(route, &ends),
            Some(_) | None => {}
        }
    }

    fn on_synced_rotation(&mut self, route: Route, endorsed: &Endorsed) {
        self.charge(route.relay, UNKNOWN_ROTATION_COST);
        match self.privacy.on_rotation(self.now, endorsed) {
            Ok(heard) => self.report_synced(endorsed.id(), heard),
            Err(_) => self.sync_ends(route),
        }
    }

    fn on_synced_ends(&mut self, route: Route, ends: &[Decided]) {
        let Some(wanted) = self.privacy.keyring().wants_end_of() else { return };
        if !ends.iter().any(|end| end.block.header.epoch == wanted) {
            return;
        }
        match self.privacy.learn_ends(self.now, ends) {
            Ok(Some((id, heard))) => {
                hooks::count("epoch ends fetched through a relay");
                self.report_synced(id, heard);
            }
            // There may be another page.
            Ok(None) => self.sync_ends(route),
            // The relay is not to blame, so this member's further responses are ignored instead.
            Err(_) => {
                self.circuits.key_sync_mut().asked.remove(&route.peer);
            }
        }
    }

    fn report_synced(&mut self, id: Hash, heard: Heard) {
        if heard == Heard::Changed {
            hooks::count("key fetched through a relay");
        }
        self.report_rotation(id, heard);
    }

    fn sync_ends(&mut self, route: Route) {
        if let Some(epoch) = self.privacy.keyring().wants_end_of() {
            self.send_pairwise(route, &Packet::AskEnds(epoch));
        }
    }

    fn send_pairwise(&mut self, Route { relay, peer }: Route, packet: &Packet) {
        let lane = packet.traits().lane;
        let scope = Scope::Between { from: self.signer.peer(), to: peer }.bytes(lane);
        let sealed = self.privacy.keyring().seal_pairwise(peer, &scope, &packet.encode());
        let Some(envelope) = sealed else { return };
        let message = Packet::Sealed { lane, envelope }.encode();
        self.charge_bytes(relay, message.len());
        if message.len() + RELAYED_BYTES <= PAYLOAD_BYTES {
            self.send(relay, lane, false, Packet::Relayed { peer, message }.encode());
        }
    }
}
