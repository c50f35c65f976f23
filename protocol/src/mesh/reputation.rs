//! Peer reputation: penalty points that decay over time, and temporary bans.
//!
//! A fault penalizes the identity and, because identities are cheap, the address to a lesser
//! degree. An address that several peers may share is not banned while a fault-free peer is linked
//! from it. Frames that fail to decrypt penalize only the address, because an on-path attacker
//! could have altered them.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::string::{String, ToString as _};
use core::cmp::Ordering;
use core::fmt;
use core::time::Duration;

use bytes::Bytes;

use super::access::Access;
use crate::collections::SortedMap;
use crate::identity::PeerId;
use crate::link::{Endpoint, Fault, Response};
use crate::time::Time;

/// The number of penalty points at which a peer or address is banned.
pub const BANNED_AT: u32 = 100;
/// Maximum number of penalized peers tracked, and likewise of addresses. Unbanned entries with the
/// fewest points are evicted first, then those whose bans end soonest.
pub const CULPRITS: usize = 1024;

/// The size of one entry in bytes, with room for an address's name.
const CULPRIT_BYTES: usize = size_of::<(Host, Record)>() + 256;
/// The size of all entries and of the per-address dial limits, in bytes.
pub(super) const REPUTATION_BYTES: usize = 3 * CULPRITS * CULPRIT_BYTES;

/// The time in which one point decays.
pub(super) const FADES: Duration = Duration::from_secs(6);
/// The duration of the first ban; it doubles with each further one.
const FIRST_BAN: Duration = Duration::from_secs(60);
/// The maximum ban duration. The ban count resets after the same time without a ban.
pub(super) const LONGEST_BAN: Duration = Duration::from_secs(3600);

/// An identity's penalty for a deliberate fault: two within three minutes cause a ban.
const GRAVE: u32 = 65;
/// An identity's penalty for a fault that a buggy implementation might commit.
const CARELESS: u32 = 25;
/// An address's penalty for a fault by a peer at that address.
const OF_ADDRESS: u32 = 10;
/// An address's penalty for a likely accident.
const ACCIDENT: u32 = 2;

/// An address that can be banned: an endpoint without its port. An IPv4 address equals the mapped
/// form in which a dual-stack socket reports it.
#[derive(Clone, Debug)]
pub(super) struct Host {
    transport: u8,
    name: Bytes,
}

impl Host {
    pub(super) fn of(endpoint: &Endpoint) -> Self {
        let Endpoint { transport, bytes } = endpoint;
        let has_port = *transport == Endpoint::TCP;
        let port = if has_port { bytes.iter().rposition(|byte| *byte == b':') } else { None };
        Self { transport: *transport, name: bytes.slice(..port.unwrap_or(bytes.len())) }
    }

    /// The inverse of [`endpoint`](Self::endpoint).
    pub(super) fn without_port(endpoint: Endpoint) -> Self {
        Self { transport: endpoint.transport, name: endpoint.bytes }
    }

    /// The address as an endpoint that lacks its port.
    pub(super) fn endpoint(&self) -> Endpoint {
        Endpoint { transport: self.transport, bytes: self.name.clone() }
    }

    pub(super) fn name(&self) -> &[u8] {
        &self.name
    }

    /// The value by which hosts are compared.
    fn key(&self) -> (u8, &[u8]) {
        let mapped = self.name.strip_prefix(b"[::ffff:").and_then(|rest| rest.strip_suffix(b"]"));
        (self.transport, mapped.unwrap_or(&self.name))
    }
}

impl Ord for Host {
    fn cmp(&self, other: &Self) -> Ordering {
        self.key().cmp(&other.key())
    }
}

impl PartialOrd for Host {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Host {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Host {}

/// The subject of a ban.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Culprit {
    /// An identity.
    Peer(PeerId),
    /// An address, as its transport names it, without a port.
    Address(String),
}

/// An active ban.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ban {
    /// The peer or the address.
    pub culprit: Culprit,
    /// The time until it expires.
    pub remaining: Duration,
}

/// The record of one peer or address.
#[derive(Clone, Copy, Debug)]
pub(super) struct Record {
    pub(super) points: u32,
    /// The time of the last decay.
    pub(super) faded: Time,
    pub(super) bans: u32,
    pub(super) until: Time,
}

/// Points and bans of identities and addresses.
#[derive(Clone, Debug)]
pub(super) struct Reputation {
    access: Access,
    pub(super) peers: SortedMap<PeerId, Record>,
    pub(super) hosts: SortedMap<Host, Record>,
}

impl Reputation {
    pub(super) const fn new(access: Access) -> Self {
        Self { access, peers: SortedMap::new(), hosts: SortedMap::new() }
    }

    /// Records a fault and returns the response. `peer` is the identity that is provably
    /// responsible; `is_shared` is whether a fault-free peer is linked from the same address.
    pub(super) fn blame(
        &mut self,
        now: Time,
        peer: Option<PeerId>,
        host: &Host,
        is_shared: bool,
        fault: Fault,
    ) -> Response {
        let (of_peer, of_host) = weight(fault);
        let peer = peer.filter(|peer| !self.access.allows_peer(*peer));
        let banned = peer.and_then(|peer| count(&mut self.peers, now, &peer, of_peer, true));
        let is_allowed = self.access.allows_host(host);
        let host_banned =
            if is_allowed { None } else { count(&mut self.hosts, now, host, of_host, !is_shared) };
        match (host_banned, banned) {
            (Some(time), _) => Response::AddressBanned(time),
            (None, Some(time)) => Response::Banned(time),
            (None, None) => Response::Disconnected,
        }
    }

    /// Whether links from and to this address are refused.
    pub(super) fn refuses_host(&self, now: Time, host: &Host) -> bool {
        self.access.denies_host(host) || is_banned(self.hosts.get(host), now)
    }

    /// Whether links with this peer are refused.
    pub(super) fn refuses_peer(&self, now: Time, peer: PeerId) -> bool {
        self.access.denies_peer(peer) || is_banned(self.peers.get(&peer), now)
    }

    /// An identity's current points.
    pub(super) fn points(&self, now: Time, peer: PeerId) -> u32 {
        self.peers.get(&peer).map_or(0, |record| record.faded_by(now).points)
    }

    /// Whether a peer has penalty points, or a ban that is not forgotten.
    pub(super) fn has_record(&self, now: Time, peer: PeerId) -> bool {
        self.peers.get(&peer).is_some_and(|record| !record.is_over(now))
    }

    /// The active bans.
    pub(super) fn bans(&self, now: Time) -> impl Iterator<Item = Ban> + '_ {
        let peers = self.peers.iter().map(|(peer, record)| (Culprit::Peer(*peer), record));
        let hosts = self
            .hosts
            .iter()
            .map(|(host, record)| (Culprit::Address(host.endpoint().to_string()), record));
        let banned = peers.chain(hosts).filter(move |(_, record)| record.until > now);
        banned.map(move |(culprit, record)| Ban { culprit, remaining: record.until.since(now) })
    }

    #[cfg(any(test, feature = "fuzzing"))]
    pub(super) fn held(&self) -> usize {
        (self.peers.len() + self.hosts.len()) * CULPRIT_BYTES
    }

    /// The operator's allow and deny lists.
    pub(super) const fn access(&self) -> &Access {
        &self.access
    }
}

/// A fault's penalties: for the identity, if it is provably responsible, and for the address.
const fn weight(fault: Fault) -> (u32, u32) {
    match fault {
        Fault::Malformed
        | Fault::TooLarge
        | Fault::BadSignature
        | Fault::BadCertificate
        | Fault::BadShare
        | Fault::BadBlock
        | Fault::NotAValidator
        | Fault::ForgedTransaction
        | Fault::Flooding => (GRAVE, OF_ADDRESS),
        Fault::Unsolicited | Fault::Unsealed => (CARELESS, OF_ADDRESS),
        Fault::Handshake | Fault::TooLittleWork | Fault::WrongIdentity | Fault::Replay => {
            (0, OF_ADDRESS)
        }
        // A node of another network, or a bad connection.
        Fault::WrongNetwork | Fault::Decryption => (0, ACCIDENT),
    }
}

/// Adds points. If they reach [`BANNED_AT`] and `may_ban` is set, returns the ban's duration.
fn count<K: Ord + Clone>(
    records: &mut SortedMap<K, Record>,
    now: Time,
    culprit: &K,
    points: u32,
    may_ban: bool,
) -> Option<Duration> {
    if points == 0 {
        return None;
    }
    if !records.contains_key(culprit) {
        make_room(records, now);
    }
    let fresh = Record { points: 0, faded: now, bans: 0, until: Time::ZERO };
    let record = records.entry(culprit.clone()).or_insert(fresh);
    *record = record.faded_by(now);
    record.points = (record.points + points).min(2 * BANNED_AT);
    if record.points < BANNED_AT || !may_ban {
        return None;
    }
    let ban = FIRST_BAN.saturating_mul(1 << record.bans.min(16)).min(LONGEST_BAN);
    (record.points, record.until) = (0, now + ban);
    record.bans = record.bans.saturating_add(1);
    Some(ban)
}

fn make_room<K: Ord + Clone>(records: &mut SortedMap<K, Record>, now: Time) {
    if records.len() < CULPRITS {
        return;
    }
    records.retain(|_, record| !record.is_over(now));
    if records.len() >= CULPRITS {
        let worth = |record: &Record| (record.until.max(now), record.faded_by(now).points);
        let least = records.iter().min_by_key(|(_, record)| worth(record));
        if let Some(culprit) = least.map(|(culprit, _)| culprit.clone()) {
            records.remove(&culprit);
        }
    }
}

fn is_banned(record: Option<&Record>, now: Time) -> bool {
    record.is_some_and(|record| record.until > now)
}

impl Record {
    pub(super) fn faded_by(mut self, now: Time) -> Self {
        let steps = now.since(self.faded).as_micros() / FADES.as_micros();
        let steps = u32::try_from(steps).unwrap_or(u32::MAX);
        self.points = self.points.saturating_sub(steps);
        self.faded = if self.points == 0 { now } else { self.faded + FADES.saturating_mul(steps) };
        if now.since(self.until) >= LONGEST_BAN && now > self.until {
            self.bans = 0;
        }
        self
    }

    pub(super) fn is_over(&self, now: Time) -> bool {
        let faded = self.faded_by(now);
        faded.points == 0 && faded.bans == 0 && self.until <= now
    }
}

impl fmt::Display for Culprit {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Peer(peer) => write!(formatter, "peer:{peer}"),
            Self::Address(address) => write!(formatter, "address:{address}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;
    use alloc::vec::Vec;

    use super::*;

    const PEER: PeerId = PeerId([1; 32]);

    fn at(seconds: u64) -> Time {
        Time::from_micros(seconds * 1_000_000)
    }

    fn host(text: &str) -> Host {
        Host::of(&Endpoint {
            transport: Endpoint::TCP,
            bytes: Bytes::copy_from_slice(text.as_bytes()),
        })
    }

    fn minutes(count: u64) -> Duration {
        Duration::from_secs(60 * count)
    }

    #[test]
    fn host_name_drops_only_the_port() {
        assert_eq!(host("10.0.0.1:80").name(), b"10.0.0.1");
        assert_eq!(host("[::1]:80").name(), b"[::1]");
        assert_eq!(host("nowhere").name(), b"nowhere");
        let radio = Endpoint { transport: 1, bytes: Bytes::from_static(b"aa:bb:cc") };
        assert_eq!(Host::of(&radio).name(), b"aa:bb:cc");
    }

    #[test]
    fn the_second_grave_fault_bans_and_each_further_ban_is_twice_as_long() {
        let mut reputation = Reputation::new(Access::default());
        let mut now = at(0);
        let blame = |reputation: &mut Reputation, now| {
            reputation.blame(now, Some(PEER), &host("a:1"), true, Fault::BadSignature)
        };
        for ban in [1, 2, 4, 8, 16, 32, 60, 60].map(minutes) {
            assert_eq!(blame(&mut reputation, now), Response::Disconnected);
            assert!(!reputation.refuses_peer(now, PEER));
            assert_eq!(blame(&mut reputation, now), Response::Banned(ban));
            assert!(reputation.refuses_peer(now, PEER));
            assert!(!reputation.refuses_host(now, &host("a:2")), "somebody else is there");
            let [banned] = &reputation.bans(now).collect::<Vec<_>>()[..] else { panic!() };
            assert_eq!((&banned.culprit, banned.remaining), (&Culprit::Peer(PEER), ban));
            now = now + ban;
            assert!(!reputation.refuses_peer(now, PEER));
        }
        // After an hour without a ban the count starts again.
        now = now + minutes(60);
        blame(&mut reputation, now);
        assert_eq!(blame(&mut reputation, now), Response::Banned(minutes(1)));
    }

    #[test]
    fn identity_churn_bans_the_address_unless_it_is_shared() {
        let mut reputation = Reputation::new(Access::default());
        let mut blame = |number: u8, address: &str, is_shared| {
            let peer = Some(PeerId([number; 32]));
            reputation.blame(at(0), peer, &host(address), is_shared, Fault::Malformed)
        };
        let responses: Vec<Response> = (0..10).map(|it| blame(it, "a:1", false)).collect();
        let mut expected = vec![Response::Disconnected; 9];
        expected.push(Response::AddressBanned(minutes(1)));
        assert_eq!(responses, expected);
        for number in 100..150 {
            assert_eq!(blame(number, "b:1", true), Response::Disconnected);
        }
        assert!(reputation.refuses_host(at(59), &host("a:9")));
        assert!(!reputation.refuses_host(at(60), &host("a:9")));
        assert!(!reputation.refuses_host(at(0), &host("b:9")));
    }

    #[test]
    fn ipv4_address_and_its_mapped_form_share_points_and_bans() {
        let mut reputation = Reputation::new(Access::default());
        let forms = ["10.0.0.1:1", "[::ffff:10.0.0.1]:2"].map(host);
        for form in forms.iter().cycle().take(10) {
            reputation.blame(at(0), None, form, false, Fault::Handshake);
        }
        assert!(forms.iter().all(|form| reputation.refuses_host(at(0), form)));
        assert!(!reputation.refuses_host(at(0), &host("[::ffff:10.0.0.2]:2")));
    }

    #[test]
    fn allowed_range_overrides_a_denied_one_on_a_dual_stack_listener() {
        let allow = vec!["address:10.1.0.0/16".parse().unwrap()];
        let deny = vec!["address:10.*".parse().unwrap()];
        let reputation = Reputation::new(Access { allow, deny });
        assert!(reputation.refuses_host(at(0), &host("[::ffff:10.2.0.1]:1")));
        assert!(!reputation.refuses_host(at(0), &host("[::ffff:10.1.0.1]:1")));
    }

    #[test]
    fn decryption_faults_do_not_ban_the_identity() {
        let mut reputation = Reputation::new(Access::default());
        for _ in 0..49 {
            let response =
                reputation.blame(at(0), Some(PEER), &host("a:1"), false, Fault::Decryption);
            assert_eq!(response, Response::Disconnected);
        }
        assert_eq!(reputation.points(at(0), PEER), 0);
        assert!(!reputation.refuses_peer(at(0), PEER));
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn records_are_bounded_and_bans_are_evicted_last() {
        let mut reputation = Reputation::new(Access::default());
        for _ in 0..2 {
            reputation.blame(at(0), Some(PEER), &host("a:1"), true, Fault::Malformed);
        }
        for number in 0..5000_u32 {
            let mut key = [7; 32];
            key[..4].copy_from_slice(&number.to_le_bytes());
            let address = number.to_string() + ":1";
            reputation.blame(at(0), Some(PeerId(key)), &host(&address), true, Fault::Malformed);
            assert!(reputation.peers.len() <= CULPRITS && reputation.hosts.len() <= CULPRITS);
        }
        assert!(reputation.refuses_peer(at(1), PEER));
    }

    #[test]
    fn allowlisted_peer_is_never_banned() {
        let allow = vec!["peer:01*".parse().unwrap(), "address:a".parse().unwrap()];
        let mut reputation = Reputation::new(Access { allow, deny: Vec::new() });
        for _ in 0..50 {
            let response =
                reputation.blame(at(0), Some(PEER), &host("a:1"), false, Fault::Flooding);
            assert_eq!(response, Response::Disconnected);
        }
        assert_eq!(reputation.bans(at(0)).count(), 0);
    }
}
