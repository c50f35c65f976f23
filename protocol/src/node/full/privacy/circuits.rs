//! Circuits: virtual links between members of a private network that are connected only by a relay.
//!
//! A relay forwards gossip but, having no key, serves no requests. A node that missed something
//! requests it from a member through the relay. Each message is sealed for its recipient and
//! wrapped in a `Packet::Relayed`. Other components see a circuit as an ordinary link, with an ID
//! that no driver assigns.
//!
//! A node opens a few circuits itself, to the relay's peers that are validators or, failing that,
//! players. It accepts more from others. A relay can drop and replay messages, and members can
//! impersonate each other, so everything received is verified by hash or signature, or is a hint.
//!
//! Status messages keep a circuit open indefinitely. Accepted circuits therefore never take the
//! place of a node's own, and at their limit a new one replaces an old one. Otherwise the members
//! that came first could shut all others out.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::vec::Vec;
use core::time::Duration;

use super::KeySync;
use crate::collections::SortedMap;
use crate::event::LinkId;
use crate::hooks::{self, Limit, LimitGroup};
use crate::identity::PeerId;
use crate::mesh::{Buckets, Mesh, Rate};
use crate::time::Time;

/// The number of circuits that a node opens itself.
const TARGET_CIRCUITS: usize = 3;
/// The number of circuits that it accepts besides.
const MAX_CIRCUITS: Limit<usize> = Limit::capacity(128, 2, "circuit limit reached");
/// The rate at which the peers of one relay may replace accepted circuits. A hostile relay can name
/// any number of peers, and each starts with a full work budget.
const REPLACEMENT_RATE: Rate = Rate { burst: 64, per_second: 16 };
/// The time after connecting to a relay by which its peers are known.
const FIRST_REFRESH: Duration = Duration::from_millis(250);
const REFRESH_INTERVAL: Duration = Duration::from_secs(2);
/// A circuit that receives nothing for this long is replaced.
const IDLE_TIMEOUT: Limit<Duration> = Limit {
    real: Duration::from_secs(20),
    scaled: Duration::from_secs(3),
    group: LimitGroup::Timers,
    counter: "idle circuit closed",
};
/// The key sync messages that one peer may send through one relay. They cost a few percent of the
/// work budget of the relay's link, which all of its peers share.
const KEY_SYNC_RATE: Rate = Rate { burst: 64, per_second: 4 };

#[derive(Clone, Debug)]
pub(crate) struct Circuits {
    own: PeerId,
    circuits: SortedMap<LinkId, Circuit>,
    /// Counts down, whereas drivers count up.
    next_id: LinkId,
    refresh_at: Time,
    /// The round-robin cursor: the last peer that this node opened a circuit to.
    last_target: PeerId,
    /// Each peer's work budget, as for a link.
    work: Buckets<PeerId>,
    /// Each relay's budget for replacing circuits.
    replacements: Buckets<LinkId>,
    /// The requests for the newest key, without which there are no circuits.
    key_sync: KeySync,
    /// Per relay too, because a hostile relay can name any peer as the sender.
    key_sync_limits: Buckets<(LinkId, PeerId)>,
}

#[derive(Clone, Copy, Debug)]
struct Circuit {
    relay: LinkId,
    peer: PeerId,
    last_received: Time,
    /// Whether this node has opened it.
    is_own: bool,
}

/// The circuit of a received message.
#[derive(Clone, Copy, Debug)]
pub(super) enum Accepted {
    Existing(LinkId),
    /// The caller must close the `replaced` circuit to make room.
    New {
        link: LinkId,
        replaced: Option<LinkId>,
    },
}

impl Circuits {
    pub(crate) fn new(own: PeerId, work: Rate) -> Self {
        Self {
            own,
            circuits: SortedMap::new(),
            next_id: LinkId(u64::MAX),
            refresh_at: Time::ZERO,
            last_target: own,
            work: Buckets::new(work, MAX_CIRCUITS.real),
            replacements: Buckets::new(REPLACEMENT_RATE, MAX_CIRCUITS.real),
            key_sync: KeySync::default(),
            key_sync_limits: Buckets::new(KEY_SYNC_RATE, MAX_CIRCUITS.real),
        }
    }

    pub(super) const fn key_sync(&self) -> &KeySync {
        &self.key_sync
    }

    pub(super) const fn key_sync_mut(&mut self) -> &mut KeySync {
        &mut self.key_sync
    }

    /// Counts a key sync message. Returns `false` if it exceeds [`KEY_SYNC_RATE`].
    pub(super) fn admit_key_sync(&mut self, now: Time, relay: LinkId, peer: PeerId) -> bool {
        self.key_sync_limits.take(now, &(relay, peer), 1)
    }

    /// Returns a circuit's remote peer and the link to its relay.
    pub(crate) fn route(&self, link: LinkId) -> Option<(PeerId, LinkId)> {
        self.circuits.get(&link).map(|circuit| (circuit.peer, circuit.relay))
    }

    pub(crate) fn links(&self) -> impl Iterator<Item = LinkId> {
        self.circuits.keys().copied()
    }

    /// Returns up to [`TARGET_CIRCUITS`] circuits: those to validators before those to players, and
    /// within each group its own before the newest accepted ones.
    pub(crate) fn preferred(&self, is_validator: impl Fn(PeerId) -> bool) -> Vec<LinkId> {
        let groups = [(true, true), (true, false), (false, true), (false, false)];
        let members =
            |group| self.select(|circuit| (is_validator(circuit.peer), circuit.is_own) == group);
        groups.into_iter().flat_map(members).take(TARGET_CIRCUITS).collect()
    }

    /// Charges a circuit's peer for work. Returns `false` if `link` is not a circuit.
    pub(crate) fn charge(&mut self, now: Time, link: LinkId, work: u64) -> bool {
        let Some((peer, _)) = self.route(link) else { return false };
        self.work.charge(now, &peer, work);
        true
    }

    /// Returns when to refresh next. Only a non-member can be a relay.
    pub(crate) fn deadline(&self, has_strangers: bool) -> Option<Time> {
        (has_strangers || !self.circuits.is_empty()).then_some(self.refresh_at)
    }

    /// Schedules an early refresh after a new link, which may lead to a relay.
    pub(super) fn refresh_soon(&mut self, now: Time) {
        self.refresh_at = now + FIRST_REFRESH;
    }

    /// Schedules the next refresh. Returns the circuits that are broken, redundant or idle.
    pub(super) fn refresh(&mut self, now: Time, mesh: &Mesh) -> Vec<LinkId> {
        self.refresh_at = now + REFRESH_INTERVAL;
        self.select(|circuit| {
            !mesh.is_next_to(circuit.relay, circuit.peer)
                || mesh.is_linked(circuit.peer)
                || hooks::exceeds(now.since(circuit.last_received), IDLE_TIMEOUT)
        })
    }

    pub(super) fn through(&self, relay: LinkId) -> Vec<LinkId> {
        self.select(|circuit| circuit.relay == relay)
    }

    /// If it has too few circuits of its own, opens one to the next of `candidates` that is
    /// connected to one of `relays` but not to this node.
    pub(super) fn open_next(
        &mut self,
        now: Time,
        mesh: &Mesh,
        relays: &[LinkId],
        candidates: impl Iterator<Item = PeerId>,
    ) -> Option<(LinkId, PeerId)> {
        if self.circuits.values().filter(|circuit| circuit.is_own).count() >= TARGET_CIRCUITS {
            return None;
        }
        let is_new =
            |peer: &PeerId| *peer != self.own && !mesh.is_linked(*peer) && self.to(*peer).is_none();
        let route =
            |peer| Some((*relays.iter().find(|relay| mesh.is_next_to(**relay, peer))?, peer));
        let routes = candidates.filter(is_new).filter_map(route);
        // Round robin: the peers after the last target sort first.
        let (relay, peer) = routes.min_by_key(|(_, peer)| (*peer <= self.last_target, *peer))?;
        self.last_target = peer;
        Some((self.open(Circuit { relay, peer, last_received: now, is_own: true }), peer))
    }

    /// Accounts for an authentic message from `peer`. Returns its circuit, or `None` if the peer's
    /// work budget or the relay's budget for replacements is exhausted.
    pub(super) fn accept(&mut self, now: Time, relay: LinkId, peer: PeerId) -> Option<Accepted> {
        if !self.work.take(now, &peer, 1) {
            return None;
        }
        if let Some((link, circuit)) =
            self.circuits.iter_mut().find(|(_, circuit)| circuit.peer == peer)
        {
            circuit.last_received = now;
            return Some(Accepted::Existing(*link));
        }
        let is_full = hooks::exceeds(self.accepted().count() + 1, MAX_CIRCUITS);
        if is_full && !self.replacements.take(now, &relay, 1) {
            return None;
        }
        let replaced = if is_full { self.victim() } else { None };
        let link = self.open(Circuit { relay, peer, last_received: now, is_own: false });
        Some(Accepted::New { link, replaced })
    }

    pub(super) fn close(&mut self, link: LinkId) {
        self.circuits.remove(&link);
    }

    fn open(&mut self, circuit: Circuit) -> LinkId {
        let link = self.next_id;
        self.next_id = LinkId(link.0 - 1);
        self.circuits.insert(link, circuit);
        link
    }

    /// Returns the circuits that peers have opened, newest first, each with its relay.
    fn accepted(&self) -> impl Iterator<Item = (LinkId, LinkId)> {
        self.circuits
            .iter()
            .filter(|(_, circuit)| !circuit.is_own)
            .map(|(link, circuit)| (*link, circuit.relay))
    }

    /// Returns the oldest accepted circuit of the relay that has the most, so that a hostile relay
    /// displaces only its own.
    fn victim(&self) -> Option<LinkId> {
        let mut counts = SortedMap::<LinkId, usize>::new();
        for (_, relay) in self.accepted() {
            *counts.entry(relay).or_default() += 1;
        }
        self.accepted().max_by_key(|(link, relay)| (counts[relay], *link)).map(|(link, _)| link)
    }

    fn to(&self, peer: PeerId) -> Option<LinkId> {
        self.circuits.iter().find(|(_, circuit)| circuit.peer == peer).map(|(link, _)| *link)
    }

    fn select(&self, predicate: impl Fn(&Circuit) -> bool) -> Vec<LinkId> {
        self.circuits
            .iter()
            .filter(|(_, circuit)| predicate(circuit))
            .map(|(link, _)| *link)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_accepted_circuit_to_a_validator_is_preferred_to_own_circuits_to_players() {
        let mut circuits = Circuits::new(PeerId([0; 32]), REPLACEMENT_RATE);
        let links =
            [(1, false), (2, true), (3, true), (4, true), (5, false)].map(|(id, is_own)| {
                let peer = PeerId([id; 32]);
                circuits.open(Circuit { relay: LinkId(1), peer, last_received: Time::ZERO, is_own })
            });
        let preferred = circuits.preferred(|peer| peer == PeerId([1; 32]));
        assert_eq!(preferred, [links[0], links[3], links[2]]);
    }

    /// Whether a message of this peer is accepted. Closes the circuit that it replaces.
    fn accepts(circuits: &mut Circuits, relay: LinkId, id: u8) -> bool {
        let accepted = circuits.accept(Time::ZERO, relay, PeerId([id; 32]));
        if let Some(Accepted::New { replaced: Some(link), .. }) = accepted {
            circuits.close(link);
        }
        accepted.is_some()
    }

    #[test]
    fn messages_beyond_a_peers_work_budget_are_refused() {
        let mut circuits = Circuits::new(PeerId([0; 32]), Rate { burst: 2, per_second: 1 });
        let accepted = [1, 1, 1, 2].map(|id| accepts(&mut circuits, LinkId(1), id));
        assert_eq!(accepted, [true, true, false, true]);
    }

    #[test]
    fn each_relay_replaces_circuits_at_a_limited_rate() {
        let mut circuits = Circuits::new(PeerId([0; 32]), Rate { burst: 2, per_second: 1 });
        let accepted = (1..u8::MAX).filter(|id| accepts(&mut circuits, LinkId(1), *id)).count();
        assert_eq!(accepted, MAX_CIRCUITS.real + REPLACEMENT_RATE.burst as usize);
        assert!(accepts(&mut circuits, LinkId(2), u8::MAX));
    }
}
