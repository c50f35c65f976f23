//! The persistent form of penalty points and bans. Times are stored as durations, so they do not
//! depend on the process's clock.

use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use super::reputation::{BANNED_AT, CULPRITS, FADES, Host, LONGEST_BAN, Record, Reputation};
use crate::collections::SortedMap;
use crate::identity::PeerId;
use crate::link::Endpoint;
use crate::time::Time;
use crate::wire::{self, DecodeError, List};

/// Maximum length of a stored address name, in bytes.
const NAME_BYTES: usize = 255;
/// Maximum size of the encoding, in bytes.
const FAULTS_BYTES: usize = 2 * CULPRITS * (NAME_BYTES + 64);

#[derive(Serialize, Deserialize)]
struct Faults {
    peers: List<(PeerId, StoredRecord), CULPRITS>,
    /// Addresses without their ports.
    hosts: List<(Endpoint, StoredRecord), CULPRITS>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct StoredRecord {
    points: u32,
    bans: u32,
    /// The time until the ban expires.
    remaining_ms: u64,
    /// The time since the last ban expired.
    over_ms: u64,
}

impl Reputation {
    /// Serializes the current points and bans.
    pub(super) fn encode(&self, now: Time) -> Vec<u8> {
        let hosts = self.hosts.iter().filter(|(host, _)| host.name().len() <= NAME_BYTES);
        let hosts = hosts.map(|(host, record)| (host.endpoint(), StoredRecord::of(record, now)));
        let peers = self.peers.iter().map(|(peer, record)| (*peer, StoredRecord::of(record, now)));
        let faults = Faults {
            peers: List::new(peers.collect()).expect("records are bounded"),
            hosts: List::new(hosts.collect()).expect("records are bounded"),
        };
        wire::encode(&faults)
    }

    /// Restores the state that [`encode`](Self::encode) returned `elapsed` ago, in this process or
    /// another. Existing records take precedence.
    pub(super) fn recall(
        &mut self,
        now: Time,
        bytes: &[u8],
        elapsed: Duration,
    ) -> Result<(), DecodeError> {
        let Faults { peers, hosts } = wire::decode(bytes, FAULTS_BYTES)?;
        let hosts = hosts.into_vec().into_iter();
        let hosts = hosts.map(|(endpoint, kept)| (Host::without_port(endpoint), kept));
        // The operator may have allowed them since.
        let access = self.access().clone();
        let peers = peers.into_vec().into_iter().filter(|(peer, _)| !access.allows_peer(*peer));
        add(&mut self.peers, peers, now, elapsed);
        add(&mut self.hosts, hosts.filter(|(host, _)| !access.allows_host(host)), now, elapsed);
        Ok(())
    }
}

fn add<K: Ord>(
    records: &mut SortedMap<K, Record>,
    kept: impl IntoIterator<Item = (K, StoredRecord)>,
    now: Time,
    elapsed: Duration,
) {
    for (culprit, kept) in kept {
        let record = kept.record(now, elapsed);
        if records.len() < CULPRITS && !record.is_over(now) {
            records.entry(culprit).or_insert(record);
        }
    }
}

impl StoredRecord {
    fn of(record: &Record, now: Time) -> Self {
        let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let Record { points, bans, until, .. } = record.faded_by(now);
        Self { points, bans, remaining_ms: ms(until.since(now)), over_ms: ms(now.since(until)) }
    }

    /// The record as of `elapsed` later, clamped to valid bounds.
    fn record(self, now: Time, elapsed: Duration) -> Record {
        let remaining = Duration::from_millis(self.remaining_ms).min(LONGEST_BAN);
        let over = Duration::from_millis(self.over_ms).saturating_add(elapsed);
        let is_forgotten = over.saturating_sub(remaining) >= LONGEST_BAN;
        let faded = u32::try_from(elapsed.as_micros() / FADES.as_micros()).unwrap_or(u32::MAX);
        Record {
            points: self.points.min(2 * BANNED_AT).saturating_sub(faded),
            faded: now,
            bans: if is_forgotten { 0 } else { self.bans },
            until: now + remaining.saturating_sub(elapsed),
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::link::{Fault, Response};
    use crate::mesh::Access;

    const PEER: PeerId = PeerId([1; 32]);

    fn minutes(count: u64) -> Duration {
        Duration::from_secs(60 * count)
    }

    fn host(text: &'static str) -> Host {
        Host::of(&Endpoint { transport: 0, bytes: Bytes::from_static(text.as_bytes()) })
    }

    fn blame(reputation: &mut Reputation, now: Time) -> Response {
        reputation.blame(now, Some(PEER), &host("[::1]:80"), true, Fault::BadSignature)
    }

    /// The reputation in a process that starts `elapsed` later, whose clock begins at zero.
    fn restarted(before: &Reputation, now: Time, elapsed: Duration) -> Reputation {
        let mut after = Reputation::new(Access::default());
        after.recall(Time::ZERO, &before.encode(now), elapsed).unwrap();
        after
    }

    #[test]
    fn a_restart_lifts_the_bans_of_newly_allowed_peers_and_addresses() {
        let (mut before, now) = (Reputation::new(Access::default()), Time::ZERO);
        for _ in 0..10 {
            before.blame(now, Some(PEER), &host("10.0.0.1:80"), false, Fault::BadSignature);
        }
        assert_eq!(before.bans(now).count(), 2);
        let allow = ["peer:*", "address:10.*"].map(|pattern| pattern.parse().unwrap()).into();
        let mut after = Reputation::new(Access { allow, deny: Vec::new() });
        after.recall(now, &before.encode(now), Duration::ZERO).unwrap();
        assert_eq!(Vec::from_iter(after.bans(now)), []);
    }

    #[test]
    fn ban_survives_a_restart_with_its_original_expiry() {
        let mut before = Reputation::new(Access::default());
        let now = Time::ZERO + minutes(1000);
        blame(&mut before, now);
        assert_eq!(blame(&mut before, now), Response::Banned(minutes(1)));
        let later = now + Duration::from_secs(10);

        let after = restarted(&before, later, Duration::from_secs(20));
        let at = |seconds| Time::ZERO + Duration::from_secs(seconds);
        assert!(after.refuses_peer(at(29), PEER));
        assert!(!after.refuses_peer(at(30), PEER));

        // The next ban is twice as long, unless an hour has passed.
        for (elapsed, ban) in [(minutes(50), minutes(2)), (minutes(62), minutes(1))] {
            let mut after = restarted(&before, later, elapsed);
            blame(&mut after, Time::ZERO);
            assert_eq!(blame(&mut after, Time::ZERO), Response::Banned(ban), "{elapsed:?}");
        }
    }

    #[test]
    fn points_fade_while_the_node_is_down() {
        let mut before = Reputation::new(Access::default());
        blame(&mut before, Time::ZERO);
        let points = before.points(Time::ZERO, PEER);
        let after = restarted(&before, Time::ZERO, minutes(2));
        assert_eq!(after.points(Time::ZERO, PEER), points - 20);
        let after = restarted(&before, Time::ZERO, minutes(60));
        assert_eq!((after.points(Time::ZERO, PEER), after.held()), (0, 0));
    }

    #[test]
    fn stored_bans_are_clamped_on_load() {
        let kept =
            StoredRecord { points: u32::MAX, bans: u32::MAX, remaining_ms: u64::MAX, over_ms: 0 };
        let peers = List::new(alloc::vec![(PEER, kept)]).unwrap();
        let bytes = wire::encode(&Faults { peers, hosts: List::new(Vec::new()).unwrap() });
        let mut reputation = Reputation::new(Access::default());
        reputation.recall(Time::ZERO, &bytes, Duration::ZERO).unwrap();
        assert!(!reputation.refuses_peer(Time::ZERO + LONGEST_BAN, PEER));
        assert_eq!(reputation.points(Time::ZERO, PEER), 2 * BANNED_AT);
        for length in 0..bytes.len() {
            assert!(reputation.recall(Time::ZERO, &bytes[..length], Duration::ZERO).is_err());
        }
    }
}
