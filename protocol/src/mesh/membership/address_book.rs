//! The address book: peers' endpoints and their redial backoff. This is HyParView's passive view.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::vec::Vec;
use core::time::Duration;

use super::Contact;
use crate::collections::{SortedMap, SortedSet};
use crate::identity::PeerId;
use crate::link::{CloseReason, Endpoint, LinkId};
use crate::rng::Rng;
use crate::time::Time;

/// Maximum number of endpoints.
const PLACES: usize = 256;
/// The size of one entry in bytes, without the address itself.
const ENTRY_BYTES: usize = size_of::<(Endpoint, Entry)>();
/// The size of a full address book, in bytes.
pub(in crate::mesh) const ADDRESS_BOOK_BYTES: usize =
    PLACES * (super::ENDPOINT_BYTES + ENTRY_BYTES);

/// Maximum endpoints per peer and transport.
const PLACES_OF_ONE: usize = 4;

/// Maximum endpoints that a light node keeps from one reporter.
const PLACES_OF_REPORTER: usize = 32;

/// The backoff after the first failure.
const FIRST: Duration = Duration::from_millis(100);
/// The maximum backoff after failures, and the backoff after a refusal for lack of room.
const LONGEST: Duration = Duration::from_secs(15);
/// The maximum backoff between validators that all have room for each other. After a partition the
/// network waits for a quorum, and this backoff would dominate that wait. Not used on radios,
/// where every dial is expensive.
const LONGEST_OF_VALIDATORS: Duration = Duration::from_secs(2);
/// How long a guest without a link to a validator has that backoff too. Its host may be off for
/// days.
const HURRY_PERIOD: Duration = Duration::from_secs(15 * 60);
/// The refusals after which a guest with enough other links does without a validator's. A single
/// one may have been a crash.
const MAX_REFUSALS: u32 = 2;
/// The maximum backoff after repeated refusals, for nodes with enough links, so that a full node
/// is not constantly dialled by everyone.
const LONGEST_REST: Duration = Duration::from_secs(240);
/// A link that lasted this long resets the count of failures.
const SUCCESS: Duration = Duration::from_secs(10);
/// The backoff after a duplicate link was closed.
const DUPLICATE: Duration = Duration::from_secs(10);
/// The backoff after a protocol violation, which the peer will probably repeat.
const FAULT: Duration = Duration::from_secs(60);
/// The dial timeout.
const DIAL: Duration = Duration::from_secs(30);

/// How a link, or an attempt at one, ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::mesh) enum Ending {
    /// The dial failed.
    Unreachable,
    /// It broke, or the other side closed it.
    Lost,
    /// This node closed it.
    Closed(CloseReason),
}

/// The best that a node reaches over a link that works.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reach {
    Nobody,
    /// Only nodes that are not validators.
    Guests,
    /// A validator, which may be the node itself.
    Validator,
}

/// At most [`PLACES`] endpoints. Second-hand ones that failed or were never verified are evicted
/// first.
#[derive(Clone, Debug)]
pub(super) struct AddressBook {
    entries: SortedMap<Endpoint, Entry>,
    /// Peers with the short backoff; see [`LONGEST_OF_VALIDATORS`].
    urgent: SortedSet<PeerId>,
    validators: SortedSet<PeerId>,
    reach: Reach,
    /// When `reach` last changed.
    reach_since: Time,
    /// Transports on which dials are expensive.
    radios: SortedSet<u8>,
}

#[derive(Clone, Debug)]
pub(super) struct Entry {
    /// The peer there: proven by the last handshake, or else reported by others.
    pub(super) peer: Option<PeerId>,
    /// Whether this node's driver discovered it.
    pub(super) is_own: bool,
    /// In a light node's book, the neighbour that named `peer` there.
    reporter: Option<PeerId>,
    /// Whether a handshake has ever proven `peer` there.
    is_proven: bool,
    /// Whether the last link's handshake succeeded, so that its end is not a failed dial.
    was_met: bool,
    state: State,
    failures: u32,
    /// The number of consecutive refusals for lack of room.
    refusals: u32,
    /// Not dialled before this, unless this node needs links.
    pub(super) rests_until: Time,
}

/// The backoff that applies to an endpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Pace {
    Normal,
    /// Short, also after a short-lived link, which cannot be a refusal.
    BetweenValidators,
    /// Short, except after a refusal.
    Alone,
    /// Like `Alone`, but counted from the start of a dial, so that no pause follows a connect
    /// timeout.
    LostValidator,
}

/// The state of an entry before its link stalled.
#[derive(Clone, Debug)]
pub(super) struct Released {
    endpoint: Endpoint,
    since: Time,
    failures: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Idle { until: Time },
    Dialled { until: Time },
    Linked { link: LinkId, since: Time },
    Oneself,
}

impl AddressBook {
    pub(super) const fn new() -> Self {
        Self {
            entries: SortedMap::new(),
            urgent: SortedSet::new(),
            validators: SortedSet::new(),
            reach: Reach::Validator,
            reach_since: Time::ZERO,
            radios: SortedSet::new(),
        }
    }

    pub(super) fn set_validators(&mut self, peers: SortedSet<PeerId>) {
        self.validators = peers;
    }

    /// Has no effect on a relay, which does not know the validators.
    pub(super) fn set_reach(&mut self, now: Time, reach: Reach) {
        if reach != self.reach && !self.validators.is_empty() {
            (self.reach, self.reach_since) = (reach, now);
        }
    }

    /// Whether this is a validator's endpoint to which a guest without one should return, however
    /// many other links it has. Those may all lead to guests that have lost the same host.
    pub(super) fn is_lost_validator(&self, endpoint: &Endpoint, entry: &Entry) -> bool {
        self.reach != Reach::Validator
            && entry.refusals < MAX_REFUSALS
            && entry.peer.is_some_and(|peer| self.validators.contains(&peer))
            && self.is_cheap_and_trusted(endpoint, entry)
    }

    fn is_cheap_and_trusted(&self, endpoint: &Endpoint, entry: &Entry) -> bool {
        // A transport is marked only by its first link.
        let is_radio =
            endpoint.transport == Endpoint::BLUETOOTH || self.is_expensive(endpoint.transport);
        !is_radio && (entry.is_own || entry.is_proven)
    }

    /// Uses the short backoff for these peers, none of which refuses this node for lack of room.
    pub(super) fn hurry(&mut self, peers: SortedSet<PeerId>) {
        self.urgent = peers;
    }

    /// Notes that dials on this transport are expensive.
    pub(super) fn mark_expensive(&mut self, transport: u8) {
        self.radios.insert(transport);
    }

    /// Whether dials on this transport are expensive.
    pub(super) fn is_expensive(&self, transport: u8) -> bool {
        self.radios.contains(&transport)
    }

    /// Notes the end of a link or of a dial.
    fn end(&mut self, now: Time, endpoint: &Endpoint, ending: Ending, rng: &mut Rng) {
        let Some(entry) = self.entries.get(endpoint) else { return };
        let pace = self.pace(now, endpoint, entry);
        let is_host = self.validators.len() == 1 && self.validators.first() == entry.peer.as_ref();
        let may_forgive = is_host
            && ending == Ending::Lost
            && entry.refusals == 0
            && self.is_cheap_and_trusted(endpoint, entry);
        if let Some(entry) = self.entries.get_mut(endpoint) {
            entry.end(now, ending, pace, rng);
            // One short-lived link to the only validator is more likely a second outage than a refusal.
            if may_forgive && entry.refusals == 1 {
                entry.rests_until = now;
                entry.state = State::Idle { until: now + jittered(LONGEST_OF_VALIDATORS, rng) };
            }
        }
    }

    fn pace(&self, now: Time, endpoint: &Endpoint, entry: &Entry) -> Pace {
        let is_urgent = entry.peer.is_some_and(|peer| self.urgent.contains(&peer));
        let is_recent = now.since(self.reach_since) < HURRY_PERIOD;
        if is_urgent && !self.is_expensive(endpoint.transport) {
            Pace::BetweenValidators
        } else if is_recent && self.is_lost_validator(endpoint, entry) {
            Pace::LostValidator
        } else if is_recent
            && self.reach == Reach::Nobody
            && self.is_cheap_and_trusted(endpoint, entry)
        {
            Pace::Alone
        } else {
            Pace::Normal
        }
    }

    /// The endpoints whose entries satisfy `predicate`.
    fn endpoints_where(&self, predicate: impl Fn(&Entry) -> bool) -> Vec<Endpoint> {
        let matching = self.entries.iter().filter(|(_, entry)| predicate(entry));
        matching.map(|(endpoint, _)| endpoint.clone()).collect()
    }

    #[cfg(any(test, feature = "fuzzing"))]
    pub(super) fn held(&self) -> usize {
        self.entries.keys().map(|endpoint| endpoint.bytes.len() + ENTRY_BYTES).sum()
    }

    /// Whether an endpoint is in the address book.
    pub(super) fn knows(&self, endpoint: &Endpoint) -> bool {
        self.entries.contains_key(endpoint)
    }

    /// The endpoints that this node's driver discovered, with the peer that is there.
    pub(super) fn discovered(&self) -> impl Iterator<Item = (&Endpoint, PeerId)> {
        let own = self.entries.iter().filter(|(_, entry)| entry.is_own);
        own.filter_map(|(endpoint, entry)| Some((endpoint, entry.peer?)))
    }

    /// Adds an endpoint that this node's driver discovered.
    pub(super) fn found(&mut self, now: Time, endpoint: Endpoint, rng: &mut Rng) {
        match self.entries.get_mut(&endpoint) {
            Some(entry) => entry.is_own = true,
            None => self.add(now, endpoint, None, true, rng),
        }
    }

    /// Adds an endpoint that others report for `peer`.
    pub(super) fn heard(&mut self, now: Time, endpoint: Endpoint, peer: PeerId, rng: &mut Rng) {
        match self.entries.get_mut(&endpoint) {
            Some(entry) if entry.peer.is_none() => entry.peer = Some(peer),
            Some(_) => {}
            None if endpoint.transport == Endpoint::PAGE => {}
            None => {
                if self.has_room_for(peer, endpoint.transport) {
                    self.add(now, endpoint, Some(peer), false, rng);
                }
            }
        }
    }

    /// Like [`heard`](Self::heard), for a light node, to which no peer announces itself unasked.
    /// Stale or false reports must therefore not keep a true one out: each `reporter` has its own
    /// places, and can replace only its own endpoints.
    pub(super) fn reported(
        &mut self,
        now: Time,
        Contact { peer, endpoint }: Contact,
        reporter: PeerId,
        is_linked: impl Fn(PeerId) -> bool,
        rng: &mut Rng,
    ) {
        // Endpoints of linked peers are never dialled, and those of other players rarely.
        let priority = |peer: Option<PeerId>| {
            let unlinked = peer.filter(|peer| !is_linked(*peer));
            unlinked.map(|peer| self.validators.contains(&peer))
        };
        let is_new = self.entries.get(&endpoint).is_none_or(|entry| {
            !entry.is_own && !entry.is_proven && priority(entry.peer) < priority(Some(peer))
        });
        if !is_new || endpoint.transport == Endpoint::PAGE {
            return;
        }
        let is_held = |(other, entry): &(&Endpoint, &Entry)| {
            entry.reporter == Some(reporter) && !entry.is_own && **other != endpoint
        };
        let held = self.entries.iter().filter(is_held);
        let of_peer = held.clone().filter(|(other, entry)| {
            entry.peer == Some(peer) && other.transport == endpoint.transport
        });
        let is_idle =
            |(_, entry): &(&Endpoint, &Entry)| !matches!(entry.state, State::Linked { .. });
        if of_peer.clone().count() >= PLACES_OF_ONE {
            let failed = of_peer.filter(is_idle).find(|(_, entry)| entry.failures > 0);
            let Some((victim, _)) = failed else { return };
            self.entries.remove(&victim.clone());
        } else if held.clone().count() >= PLACES_OF_REPORTER {
            let worth = |entry: &Entry| (priority(entry.peer), entry.failures == 0);
            let least = held.filter(is_idle).min_by_key(|(_, entry)| worth(entry));
            let Some((victim, entry)) = least else { return };
            if worth(entry) >= (priority(Some(peer)), true) {
                return;
            }
            self.entries.remove(&victim.clone());
        }
        if !self.knows(&endpoint) {
            self.add(now, endpoint.clone(), Some(peer), false, rng);
        }
        if let Some(entry) = self.entries.get_mut(&endpoint) {
            (entry.peer, entry.reporter) = (Some(peer), Some(reporter));
        }
    }

    /// Whether a link leads to an endpoint that only a [report](Self::reported) has named.
    pub(super) fn is_reported(&self, link: LinkId) -> bool {
        let is_hearsay = |entry: &Entry| entry.reporter.is_some() && !entry.is_own;
        self.entries.values().any(|entry| is_hearsay(entry) && entry.holds(link))
    }

    /// Adds the endpoints that `peer` announced for itself. They replace older ones if there is no
    /// room, so that stale or false reports cannot hide a peer's address.
    pub(super) fn announced(
        &mut self,
        now: Time,
        endpoints: &[Endpoint],
        peer: PeerId,
        rng: &mut Rng,
    ) {
        for endpoint in endpoints {
            if !self.knows(endpoint) && !self.has_room_for(peer, endpoint.transport) {
                self.entries.retain(|other, entry| {
                    let is_in_use = entry.is_own || !matches!(entry.state, State::Idle { .. });
                    let is_rival =
                        entry.peer == Some(peer) && other.transport == endpoint.transport;
                    !is_rival || is_in_use || endpoints.contains(other)
                });
            }
            self.heard(now, endpoint.clone(), peer, rng);
        }
    }

    fn has_room_for(&self, peer: PeerId, transport: u8) -> bool {
        let of_peer = self.entries.iter().filter(|(_, entry)| entry.peer == Some(peer));
        of_peer.filter(|(endpoint, _)| endpoint.transport == transport).count() < PLACES_OF_ONE
    }

    fn add(
        &mut self,
        now: Time,
        endpoint: Endpoint,
        peer: Option<PeerId>,
        is_own: bool,
        rng: &mut Rng,
    ) {
        if self.entries.len() >= PLACES && !self.make_room(is_own, rng) {
            return;
        }
        let state = State::Idle { until: now };
        let entry = Entry {
            peer,
            is_own,
            reporter: None,
            is_proven: false,
            was_met: false,
            state,
            failures: 0,
            refusals: 0,
            rests_until: now,
        };
        self.entries.insert(endpoint, entry);
    }

    /// Evicts the least useful endpoint. Second-hand reports never displace discovered ones.
    fn make_room(&mut self, for_own: bool, rng: &mut Rng) -> bool {
        let worth = |entry: &Entry| {
            let linked = matches!(entry.state, State::Linked { .. } | State::Dialled { .. });
            (linked, entry.is_own, entry.is_proven, entry.failures == 0)
        };
        let Some(least) = self.entries.values().map(worth).min() else { return true };
        let (is_in_use, is_own, ..) = least;
        if is_in_use || (is_own && !for_own) {
            return false;
        }
        let worst: Vec<Endpoint> = self
            .entries
            .iter()
            .filter(|(_, entry)| worth(entry) == least)
            .map(|(endpoint, _)| endpoint.clone())
            .collect();
        let victim = &worst[rng.below(worst.len() as u64) as usize];
        self.entries.remove(victim);
        true
    }

    /// The peer at an endpoint, if known.
    pub(super) fn peer_at(&self, endpoint: &Endpoint) -> Option<PeerId> {
        self.entries.get(endpoint)?.peer
    }

    /// Notes that a dial started.
    pub(super) fn dialled(&mut self, now: Time, endpoint: &Endpoint) {
        if let Some(entry) = self.entries.get_mut(endpoint) {
            entry.state = State::Dialled { until: now + DIAL };
        }
    }

    /// Notes that a dial succeeded.
    pub(super) fn linked(&mut self, now: Time, endpoint: &Endpoint, link: LinkId) {
        if let Some(entry) = self.entries.get_mut(endpoint) {
            entry.state = State::Linked { link, since: now };
            entry.was_met = false;
        }
    }

    /// Notes the peer that a handshake proved.
    pub(super) fn met(&mut self, link: LinkId, peer: PeerId) {
        if let Some(entry) = self.entries.values_mut().find(|entry| entry.holds(link)) {
            entry.peer = Some(peer);
            (entry.is_proven, entry.was_met) = (true, true);
        }
    }

    /// Notes that a link went down.
    pub(super) fn unlinked(&mut self, now: Time, link: LinkId, ending: Ending, rng: &mut Rng) {
        for endpoint in self.endpoints_where(|entry| entry.holds(link)) {
            self.end(now, &endpoint, ending, rng);
        }
    }

    /// Whether the link leads to an endpoint in the address book.
    pub(super) fn holds(&self, link: LinkId) -> bool {
        self.entries.values().any(|entry| entry.holds(link))
    }

    /// Allows the endpoint of a stalled link to be dialled again: at once, unless its links keep
    /// stalling early.
    pub(super) fn release(&mut self, now: Time, link: LinkId) -> Option<Released> {
        let (endpoint, entry) = self.entries.iter_mut().find(|(_, entry)| entry.holds(link))?;
        let State::Linked { since, .. } = entry.state else { return None };
        let is_early = now.since(since) < SUCCESS;
        let failures = if is_early { entry.failures } else { 0 };
        let is_urgent = entry.peer.is_some_and(|peer| self.urgent.contains(&peer));
        let longest = if is_urgent { LONGEST_OF_VALIDATORS } else { LONGEST };
        let delay = FIRST.saturating_mul((1 << failures.min(16)) - 1).min(longest);
        (entry.state, entry.rests_until) = (State::Idle { until: now + delay }, now);
        entry.failures = failures.saturating_add(u32::from(is_early));
        Some(Released { endpoint: endpoint.clone(), since, failures })
    }

    /// Gives an endpoint back to its link that has recovered, unless a newer link has it.
    pub(super) fn relink(&mut self, link: LinkId, released: Released) {
        let Released { endpoint, since, failures } = released;
        if let Some(entry) = self.entries.get_mut(&endpoint)
            && matches!(entry.state, State::Idle { .. } | State::Dialled { .. })
        {
            entry.state = State::Linked { link, since };
            (entry.failures, entry.was_met) = (failures, true);
        }
    }

    /// Notes that a dial failed. That has no effect if a stalled link has recovered meanwhile.
    pub(super) fn failed(&mut self, now: Time, endpoint: &Endpoint, rng: &mut Rng) {
        if self
            .entries
            .get(endpoint)
            .is_some_and(|entry| !matches!(entry.state, State::Linked { .. }))
        {
            self.end(now, endpoint, Ending::Unreachable, rng);
        }
    }

    /// Counts dials without a result as failed.
    pub(super) fn give_up(&mut self, now: Time, rng: &mut Rng) {
        let is_late =
            |entry: &Entry| matches!(entry.state, State::Dialled { until } if until <= now);
        for endpoint in self.endpoints_where(is_late) {
            self.end(now, &endpoint, Ending::Unreachable, rng);
        }
    }

    /// The number of dials in progress.
    pub(super) fn dials(&self) -> usize {
        self.entries.values().filter(|entry| matches!(entry.state, State::Dialled { .. })).count()
    }

    /// The number of dials in progress to endpoints that have not failed.
    pub(super) fn first_dials(&self) -> usize {
        let dialled = self.entries.values().filter(|entry| entry.failures == 0);
        dialled.filter(|entry| matches!(entry.state, State::Dialled { .. })).count()
    }

    /// Endpoints that are neither linked nor being dialled, with the time from which they may be.
    pub(super) fn idle(&self) -> impl Iterator<Item = (&Endpoint, &Entry, Time)> {
        self.entries.iter().filter_map(|(endpoint, entry)| match entry.state {
            State::Idle { until } => Some((endpoint, entry, until)),
            State::Dialled { .. } | State::Linked { .. } | State::Oneself => None,
        })
    }

    /// When the next dial times out.
    pub(super) fn gives_up_at(&self) -> Option<Time> {
        let dialled = self.entries.values().filter_map(|entry| match entry.state {
            State::Dialled { until } => Some(until),
            State::Idle { .. } | State::Linked { .. } | State::Oneself => None,
        });
        dialled.min()
    }

    /// The contacts worth sharing with peers: those without recent failures.
    pub(super) fn known(&self) -> impl Iterator<Item = (PeerId, &Endpoint)> {
        let worth_telling = self.entries.iter().filter(|(_, entry)| entry.failures == 0);
        worth_telling.filter_map(|(endpoint, entry)| Some((entry.peer?, endpoint)))
    }
}

impl Entry {
    fn holds(&self, link: LinkId) -> bool {
        matches!(self.state, State::Linked { link: own, .. } if own == link)
    }

    fn end(&mut self, now: Time, ending: Ending, pace: Pace, rng: &mut Rng) {
        let waited = match self.state {
            State::Dialled { until } if pace == Pace::LostValidator => {
                DIAL.saturating_sub(until.since(now))
            }
            State::Idle { .. } | State::Dialled { .. } | State::Linked { .. } | State::Oneself => {
                Duration::ZERO
            }
        };
        let lived = match self.state {
            State::Linked { since, .. } => now.since(since),
            State::Idle { .. } | State::Dialled { .. } | State::Oneself => Duration::ZERO,
        };
        if lived >= SUCCESS {
            (self.failures, self.refusals, self.rests_until) = (0, 0, now);
        }
        // A refusal for lack of room shows only as a link that ends soon after its handshake.
        let is_refusal = pace != Pace::BetweenValidators
            && lived > Duration::ZERO
            && lived < SUCCESS
            && self.was_met;
        let longest = if pace == Pace::Normal { LONGEST } else { LONGEST_OF_VALIDATORS };
        if is_refusal && matches!(ending, Ending::Lost | Ending::Closed(CloseReason::Full)) {
            let rest = LONGEST.saturating_mul(1 << self.refusals.min(16)).min(LONGEST_REST);
            self.refusals = self.refusals.saturating_add(1);
            self.rests_until = now + jittered(rest, rng);
        }
        let most = match ending {
            Ending::Lost if is_refusal => {
                self.failures = self.failures.saturating_add(1);
                LONGEST
            }
            Ending::Unreachable | Ending::Lost | Ending::Closed(CloseReason::TimedOut) => {
                let delay = FIRST.saturating_mul(1 << self.failures.min(16));
                self.failures = self.failures.saturating_add(1);
                delay.min(longest)
            }
            Ending::Closed(CloseReason::Full) => LONGEST,
            Ending::Closed(CloseReason::Duplicate) => DUPLICATE,
            Ending::Closed(CloseReason::Fault(_) | CloseReason::Banned) => FAULT,
            Ending::Closed(CloseReason::Oneself) => {
                self.state = State::Oneself;
                return;
            }
        };
        self.state = State::Idle { until: now + jittered(most, rng).saturating_sub(waited) };
    }
}

/// A random time between half of `most` and all of it, so that nodes that lost their links together
/// do not all reconnect together.
fn jittered(most: Duration, rng: &mut Rng) -> Duration {
    let half = most / 2;
    half + Duration::from_micros(rng.below(u64::try_from(half.as_micros()).unwrap_or(u64::MAX)))
}

#[cfg(test)]
mod tests {
    use std::string::ToString;

    use bytes::Bytes;

    use super::*;
    use crate::link::Fault;

    fn endpoint(number: usize) -> Endpoint {
        Endpoint { transport: 0, bytes: Bytes::from(number.to_string()) }
    }

    fn waits(book: &AddressBook, now: Time) -> Option<u128> {
        book.idle().next().map(|(_, _, until)| until.since(now).as_millis())
    }

    #[track_caller]
    fn assert_within(delay: Option<u128>, most: u128) {
        let delay = delay.unwrap();
        assert!((most / 2 - 1..=most).contains(&delay), "{delay} ms for at most {most} ms");
    }

    #[test]
    fn dial_backoff_grows_and_resets_after_a_stable_link() {
        let (mut book, mut rng) = (AddressBook::new(), Rng::new([1; 32]));
        let mut now = Time::ZERO;
        book.found(now, endpoint(0), &mut rng);
        for most in [100, 200, 400, 800, 1600, 3200, 6400, 12_800, 15_000, 15_000] {
            book.dialled(now, &endpoint(0));
            assert_eq!(book.dials(), 1);
            book.failed(now, &endpoint(0), &mut rng);
            assert_within(waits(&book, now), most);
        }
        for (lived, most) in [(1, 15_000), (60, 100), (1, 200)] {
            book.dialled(now, &endpoint(0));
            book.linked(now, &endpoint(0), LinkId(lived));
            now = now + Duration::from_secs(lived);
            book.unlinked(now, LinkId(lived), Ending::Lost, &mut rng);
            assert_within(waits(&book, now), most);
        }
        book.dialled(now, &endpoint(0));
        assert_eq!(book.gives_up_at(), Some(now + DIAL));
        book.give_up(now + DIAL, &mut rng);
        assert_eq!(book.dials(), 0);
    }

    #[test]
    fn a_validator_is_dialled_again_within_two_seconds_unless_over_a_radio() {
        let (mut book, mut rng) = (AddressBook::new(), Rng::new([1; 32]));
        let (now, peer) = (Time::ZERO, PeerId([1; 32]));
        book.hurry(SortedSet::from([peer]));
        let mut after = |transport: u8, radio: bool| {
            let entry = Endpoint { transport, ..endpoint(0) };
            if radio {
                book.mark_expensive(transport);
            }
            book.heard(now, entry.clone(), peer, &mut rng);
            for _ in 0..20 {
                book.dialled(now, &entry);
                book.failed(now, &entry, &mut rng);
            }
            let idle = book.idle().find(|(endpoint, ..)| **endpoint == entry);
            let unreachable = idle.map(|(.., until)| until.since(now).as_millis());
            book.linked(now, &entry, LinkId(1));
            book.met(LinkId(1), peer);
            let later = now + Duration::from_secs(3);
            book.unlinked(later, LinkId(1), Ending::Lost, &mut rng);
            let idle = book.idle().find(|(endpoint, ..)| **endpoint == entry);
            (unreachable, idle.map(|(.., until)| until.since(later).as_millis()))
        };
        let (unreachable, lost) = after(0, false);
        assert_within(unreachable, 2_000);
        assert_within(lost, 2_000);
        let (unreachable, lost) = after(1, true);
        assert_within(unreachable, 15_000);
        assert_within(lost, 15_000);
    }

    /// A guest's book with the host's endpoint, to which it has dialled in vain.
    fn without_host(at: &Endpoint, reach: Reach, is_own: bool, rng: &mut Rng) -> AddressBook {
        let (mut book, now, host) = (AddressBook::new(), Time::ZERO, PeerId([1; 32]));
        book.set_validators(SortedSet::from([host]));
        book.set_reach(now, reach);
        book.heard(now, at.clone(), host, rng);
        if is_own {
            book.found(now, at.clone(), rng);
        }
        (0..20).for_each(|_| book.failed(now, at, rng));
        book
    }

    #[test]
    fn guest_without_a_validator_hurries_for_a_while_except_on_radios_and_hearsay() {
        let rng = &mut Rng::new([1; 32]);
        for (transport, reach, is_own, most) in [
            (Endpoint::TCP, Reach::Nobody, true, 2_000),
            (Endpoint::TCP, Reach::Guests, true, 2_000),
            (Endpoint::TCP, Reach::Validator, true, 15_000),
            (Endpoint::TCP, Reach::Nobody, false, 15_000),
            (Endpoint::BLUETOOTH, Reach::Nobody, true, 15_000),
        ] {
            let at = Endpoint { transport, ..endpoint(0) };
            let mut book = without_host(&at, reach, is_own, rng);
            assert_within(waits(&book, Time::ZERO), most);
            let later = Time::ZERO + HURRY_PERIOD;
            book.set_reach(later, reach);
            book.failed(later, &at, rng);
            assert_within(waits(&book, later), 15_000);
        }
    }

    #[test]
    fn guest_redials_at_once_after_a_timeout_but_respects_refusals() {
        let (at, rng) = (endpoint(0), &mut Rng::new([1; 32]));
        let mut book = without_host(&at, Reach::Guests, true, rng);
        book.dialled(Time::ZERO, &at);
        let mut now = Time::ZERO + Duration::from_secs(5);
        book.failed(now, &at, rng);
        assert_eq!(waits(&book, now), Some(0));
        for (is_wanted, most) in [(true, 2_000), (false, 15_000)] {
            book.linked(now, &at, LinkId(1));
            book.met(LinkId(1), PeerId([1; 32]));
            now = now + Duration::from_secs(2);
            book.unlinked(now, LinkId(1), Ending::Lost, rng);
            assert_within(waits(&book, now), most);
            assert_eq!(book.is_lost_validator(&at, &book.entries[&at]), is_wanted);
        }
    }

    #[test]
    fn redial_delay_depends_on_the_close_reason() {
        let (mut book, mut rng) = (AddressBook::new(), Rng::new([1; 32]));
        let now = Time::ZERO;
        book.found(now, endpoint(0), &mut rng);
        let mut after = |reason| {
            book.linked(now, &endpoint(0), LinkId(0));
            book.unlinked(now, LinkId(0), Ending::Closed(reason), &mut rng);
            waits(&book, now)
        };
        assert_within(after(CloseReason::Duplicate), 10_000);
        assert_within(after(CloseReason::Full), 15_000);
        assert_within(after(CloseReason::Fault(Fault::Malformed)), 60_000);
        assert_eq!(after(CloseReason::Oneself), None);
    }

    #[test]
    fn repeated_refusals_back_off_optional_dials_only() {
        let (mut book, mut rng) = (AddressBook::new(), Rng::new([1; 32]));
        let mut now = Time::ZERO;
        book.found(now, endpoint(0), &mut rng);
        let mut refused = |book: &mut AddressBook, lived: u64, link: u64| {
            book.linked(now, &endpoint(0), LinkId(link));
            book.met(LinkId(link), PeerId([1; 32]));
            now = now + Duration::from_secs(lived);
            book.unlinked(now, LinkId(link), Ending::Lost, &mut rng);
            assert!(waits(book, now).is_some_and(|wait| wait <= 15_000));
            let (_, entry, _) = book.idle().next().unwrap();
            entry.rests_until.since(now).as_millis()
        };
        for (link, most) in [15_000, 30_000, 60_000, 120_000, 240_000, 240_000].iter().enumerate() {
            assert_within(Some(refused(&mut book, 1, link as u64)), *most);
        }
        assert_eq!(refused(&mut book, 60, 7), 0, "a link that lived is no refusal");
        assert_within(Some(refused(&mut book, 1, 8)), 15_000);
    }

    #[test]
    fn gossiped_addresses_do_not_evict_known_ones() {
        let (mut book, mut rng) = (AddressBook::new(), Rng::new([1; 32]));
        let now = Time::ZERO;
        (0..100).for_each(|number| book.found(now, endpoint(number), &mut rng));
        let peer = |number: usize| PeerId([(number / 4) as u8; 32]);
        book.heard(now, endpoint(999), peer(0), &mut rng);
        book.linked(now, &endpoint(999), LinkId(1));
        book.met(LinkId(1), peer(0));
        book.unlinked(now, LinkId(1), Ending::Closed(CloseReason::Full), &mut rng);
        for number in 1000..2000 {
            book.heard(now, endpoint(number), peer(number), &mut rng);
        }
        assert_eq!(book.entries.len(), PLACES);
        assert!((0..100).chain([999]).all(|it| book.entries.contains_key(&endpoint(it))));
        (2000..3000).for_each(|number| book.found(now, endpoint(number), &mut rng));
        assert_eq!(book.entries.len(), PLACES);
    }

    #[test]
    fn endpoints_are_limited_per_peer() {
        let (mut book, mut rng) = (AddressBook::new(), Rng::new([1; 32]));
        (0..50).for_each(|it| book.heard(Time::ZERO, endpoint(it), PeerId([1; 32]), &mut rng));
        assert_eq!(book.entries.len(), PLACES_OF_ONE);
    }

    #[test]
    fn false_reports_do_not_hide_the_endpoint_that_a_peer_announces() {
        let at = |port: u8| Endpoint { transport: 0, bytes: Vec::from([port]).into() };
        let (mut book, rng, peer) = (AddressBook::new(), &mut Rng::new([1; 32]), PeerId([1; 32]));
        (0..9).for_each(|port| book.heard(Time::ZERO, at(port), peer, rng));
        book.announced(Time::ZERO, &[at(9)], peer, rng);
        assert_eq!(book.known().collect::<Vec<_>>(), [(peer, &at(9))]);
    }

    #[test]
    fn links_that_keep_stalling_early_are_redialled_with_a_backoff() {
        let (mut book, mut now) = (AddressBook::new(), Time::ZERO);
        book.found(now, endpoint(0), &mut Rng::new([1; 32]));
        let delays = [4, 4, 4, 4, 60].map(|lived| {
            book.linked(now, &endpoint(0), LinkId(0));
            now = now + Duration::from_secs(lived);
            book.release(now, LinkId(0));
            waits(&book, now).unwrap()
        });
        assert_eq!(delays, [0, 100, 300, 700, 0]);
    }

    #[test]
    fn recovered_link_gets_its_entry_back_whenever_the_redial_fails() {
        let (mut book, rng, peer) = (AddressBook::new(), &mut Rng::new([1; 32]), PeerId([1; 32]));
        let (now, link, at) = (Time::ZERO, LinkId(0), endpoint(0));
        book.heard(now, at.clone(), peer, rng);
        book.linked(now, &at, link);
        let released = book.release(now, link).unwrap();
        book.dialled(now, &at);
        book.failed(now, &at, rng);
        book.dialled(now, &at);
        book.relink(link, released);
        book.failed(now, &at, rng);
        assert!(book.holds(link));
        assert_eq!(book.known().collect::<Vec<_>>(), [(peer, &at)]);
    }
}
