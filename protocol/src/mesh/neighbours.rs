//! Neighbour announcements: the neighbour lists received from peers, and this node's own.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::time::Duration;

use bytes::Bytes;

use super::CircuitRole;
use super::packet::{LIST_OVERHEAD_BYTES, Packet, Shorthand};
use crate::collections::{SortedMap, SortedSet};
use crate::hooks::{self, Hint};
use crate::identity::PeerId;
use crate::link::LinkId;
use crate::time::{Time, earliest};
use crate::wire::List;
use crate::wire::limits::NEIGHBOURS;

/// The number of links up to which a frame for each is cheap.
pub(super) const FEW_LINKS: usize = 16;
/// The number of links above which a node accepts delays to save frames and wake-ups.
pub(super) const MANY_LINKS: usize = 64;

/// A peer and its neighbours, sorted; at most [`NEIGHBOURS`] and itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Neighbourhood {
    /// Compared first, because the lists of a dense mesh have long common prefixes.
    checksum: u64,
    peers: Arc<[Shorthand]>,
}

impl Ord for Neighbourhood {
    fn cmp(&self, other: &Self) -> Ordering {
        // Equal lists usually share their memory.
        if Arc::ptr_eq(&self.peers, &other.peers) {
            return Ordering::Equal;
        }
        self.checksum.cmp(&other.checksum).then_with(|| self.peers.cmp(&other.peers))
    }
}

impl PartialOrd for Neighbourhood {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Neighbourhood {
    pub(super) fn of(peers: impl IntoIterator<Item = Shorthand>) -> Self {
        let mut peers: Vec<Shorthand> = peers.into_iter().collect();
        // Nearly sorted, because peers announce theirs in order.
        peers.sort();
        peers.dedup();
        let checksum = peers.iter().fold(0, |sum, peer| sum ^ peer.number());
        let hint = Hint { checksum, bytes: peers.len() * Shorthand::BYTES };
        Self { checksum, peers: hooks::once(&peers, |_| hint, |peers| Arc::from(&peers[..])) }
    }

    #[cfg(any(test, feature = "fuzzing"))]
    pub(super) fn held(&self) -> usize {
        self.peers.len() * Shorthand::BYTES
    }

    pub(super) fn as_slice(&self) -> &[Shorthand] {
        &self.peers
    }

    pub(super) fn contains(&self, peer: Shorthand) -> bool {
        self.peers.binary_search(&peer).is_ok()
    }
}

/// Links grouped by their peers' neighbourhoods. In a full mesh all are in the same group.
#[derive(Clone, Debug)]
pub(super) struct Neighbourhoods {
    links: SortedMap<Neighbourhood, SortedSet<LinkId>>,
    /// Caches for each author which links may need a relay. Cleared when a neighbourhood changes or
    /// the cache has [`AUTHORS`] entries.
    without: SortedMap<Option<Shorthand>, Vec<LinkId>>,
}

/// Maximum number of authors in that cache.
pub(super) const AUTHORS: usize = NEIGHBOURS;

impl Neighbourhoods {
    pub(super) const fn new() -> Self {
        Self { links: SortedMap::new(), without: SortedMap::new() }
    }

    /// Adds a link. The returned neighbourhood shares its memory with other links.
    pub(super) fn add(&mut self, link: LinkId, neighbourhood: Neighbourhood) -> Neighbourhood {
        self.without.clear();
        let entry = self.links.entry(neighbourhood);
        let shared = entry.key().clone();
        entry.or_default().insert(link);
        shared
    }

    pub(super) fn remove(&mut self, link: LinkId, neighbourhood: &Neighbourhood) {
        self.without.clear();
        if let Some(links) = self.links.get_mut(neighbourhood) {
            links.remove(&link);
            if links.is_empty() {
                self.links.remove(neighbourhood);
            }
        }
    }

    /// Whether `peer` is in any neighbourhood.
    pub(super) fn hear(&self, peer: PeerId) -> bool {
        self.links.keys().any(|hears| hears.contains(Shorthand::of(peer)))
    }

    /// The links whose peers are not neighbours of `author`, in order; all links if the author is
    /// unknown. This runs for every message, so the results are cached.
    pub(super) fn without(&mut self, author: Option<PeerId>) -> &[LinkId] {
        let author = author.map(Shorthand::of);
        if self.without.len() >= AUTHORS && !self.without.contains_key(&author) {
            self.without.clear();
        }
        self.without.entry(author).or_insert_with(|| {
            let needs = |hears: &Neighbourhood| author.is_none_or(|author| !hears.contains(author));
            let groups = self.links.iter().filter(|(hears, _)| needs(hears));
            let mut links: Vec<LinkId> = groups.flat_map(|(_, links)| links).copied().collect();
            links.sort_unstable();
            links
        })
    }

    /// The size of the cache, in bytes.
    #[cfg(any(test, feature = "fuzzing"))]
    pub(super) fn held(&self) -> usize {
        self.without.values().map(|links| links.len() * size_of::<LinkId>()).sum()
    }
}

/// This node's announcement of its neighbours.
#[derive(Debug)]
pub(super) struct Announcement {
    peers: Vec<Shorthand>,
    /// Encoded packets, cached by the number of neighbours that they list.
    packets: SortedMap<usize, Bytes>,
}

impl Announcement {
    pub(super) fn of(peers: impl Iterator<Item = PeerId>, role: Option<CircuitRole>) -> Self {
        let role = role.map(Shorthand::of_role);
        let peers: SortedSet<Shorthand> = peers.map(Shorthand::of).chain(role).collect();
        Self { peers: peers.into_iter().collect(), packets: SortedMap::new() }
    }

    /// Whether it lists only this peer.
    pub(super) fn names_nobody_but(&self, peer: PeerId) -> bool {
        self.peers == [Shorthand::of(peer)]
    }

    /// The packet for a link with messages of at most `capacity` bytes. It names as many neighbours
    /// as fit, lowest keys first. Leaving some out only causes duplicate messages.
    pub(super) fn within(&mut self, capacity: usize) -> Bytes {
        let room = capacity.saturating_sub(LIST_OVERHEAD_BYTES) / Shorthand::BYTES;
        let count = self.peers.len().min(room).min(NEIGHBOURS);
        let encode = || {
            let named = List::new(self.peers[..count].to_vec()).expect("the count is capped");
            Packet::Neighbours(named).encode()
        };
        self.packets.entry(count).or_insert_with(encode).clone()
    }
}

/// Schedules this node's neighbour announcements. Each lists n neighbours and goes to all n, so
/// the delay backs off exponentially while they keep changing, up to one interval for every
/// [`NEIGHBOURS_AN_INTERVAL`], and one more for every neighbour above [`MANY_NEIGHBOURS`].
#[derive(Clone, Debug)]
pub(super) struct Schedule {
    interval: Duration,
    /// The last announcement, and the intervals to wait after it.
    last: Option<(Time, u32)>,
    due: Option<Time>,
    /// Penalised peers, each with whether it is listed until `frozen_until`, regardless of its
    /// links. At most [`MOST_FROZEN`]; further ones are announced like any peer.
    frozen: SortedMap<PeerId, bool>,
    frozen_until: Option<Time>,
}

const NEIGHBOURS_AN_INTERVAL: usize = 8;
const MANY_NEIGHBOURS: usize = 128;
/// The maximum delay, in intervals. Until then, peers do not relay to cover for a lost link.
const MOST_INTERVALS: usize = 100;
/// The maximum delay, in intervals, if the lost link is a validator's.
const MOST_URGENT_INTERVALS: u32 = 16;
const MOST_FROZEN: usize = 64;

impl Schedule {
    pub(super) const fn new(interval: Duration) -> Self {
        Self { interval, last: None, due: None, frozen: SortedMap::new(), frozen_until: None }
    }

    /// Records that a neighbour was added or removed.
    pub(super) fn changed(&mut self, now: Time) {
        let earliest = self.last.map_or(now, |(at, pause)| at + self.interval * pause);
        self.due.get_or_insert(earliest.max(now));
    }

    /// Records that a link was established. Among more than a few, others tend to follow.
    pub(super) fn added(&mut self, now: Time, neighbours: usize) {
        self.changed(if neighbours > FEW_LINKS { now + self.interval } else { now });
    }

    /// Keeps a penalised peer listed or unlisted for up to the maximum delay, if there are many
    /// neighbours. Its disconnections, redials and ban then share one list with those of others.
    pub(super) fn freeze(&mut self, now: Time, peer: PeerId, is_listed: bool, neighbours: usize) {
        if neighbours > MANY_NEIGHBOURS && self.frozen.len() < MOST_FROZEN {
            self.frozen.entry(peer).or_insert(is_listed);
            self.frozen_until.get_or_insert(now + self.interval * MOST_INTERVALS as u32);
        }
    }

    /// The peers to list, given those with a working link.
    pub(super) fn listed(
        &self,
        linked: impl Iterator<Item = PeerId>,
    ) -> impl Iterator<Item = PeerId> {
        let kept = self.frozen.iter().filter(|(_, is_listed)| **is_listed).map(|(peer, _)| *peer);
        linked.filter(|peer| !self.frozen.contains_key(peer)).chain(kept)
    }

    /// Records that a validator's link was lost. Its votes now depend on relays, so players that
    /// keep reconnecting must not delay the announcement for long.
    pub(super) fn lost_validator(&mut self, now: Time, peer: PeerId) {
        self.frozen.entry(peer).and_modify(|is_listed| *is_listed = false);
        self.changed(now);
        let latest = self.last.map_or(now, |(at, _)| at + self.interval * MOST_URGENT_INTERVALS);
        self.due = self.due.min(Some(latest.max(now)));
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        earliest([self.due, self.frozen_until])
    }

    /// Whether an announcement is due, given the neighbour count. If so, records it as sent.
    pub(super) fn take(&mut self, now: Time, neighbours: usize) -> bool {
        if self.frozen_until.take_if(|until| *until <= now).is_some() {
            self.frozen.clear();
            self.due = Some(now);
        }
        let Some(due) = self.due.take_if(|due| *due <= now) else { return false };
        let most = neighbours / NEIGHBOURS_AN_INTERVAL + neighbours.saturating_sub(MANY_NEIGHBOURS);
        let most = most.clamp(1, MOST_INTERVALS) as u32;
        let recent = self.last.filter(|(at, _)| due.since(*at) <= self.interval * most);
        self.last = Some((now, recent.map_or(1, |(_, pause)| most.min(2 * pause))));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_neighbours_that_keep_changing_are_announced_less_often() {
        let announced = |neighbours, changes: &dyn Fn(u64) -> bool| {
            let mut schedule = Schedule::new(Duration::from_millis(100));
            let is_announced = |millis: &u64| {
                let now = Time::from_micros(millis * 1000);
                if changes(*millis) {
                    schedule.changed(now);
                }
                schedule.take(now, neighbours)
            };
            (0..10_000).filter(is_announced).collect::<Vec<_>>()
        };
        assert_eq!(announced(7, &|at| at < 350), [0, 100, 200, 300, 400]);
        let twice = |at| at < 3000 || (8000..8050).contains(&at);
        assert_eq!(announced(99, &twice), [0, 100, 300, 700, 1500, 2700, 3900, 8000, 8100]);
        assert_eq!(announced(200, &|_| true), [0, 100, 300, 700, 1500, 3100, 6300]);
    }

    #[test]
    fn churn_delays_the_announcement_of_a_lost_validator_by_at_most_16_intervals() {
        let at = |millis: u64| Time::from_micros(millis * 1000);
        let mut schedule = Schedule::new(Duration::from_millis(100));
        for millis in 0..7000 {
            schedule.changed(at(millis));
            schedule.take(at(millis), 200);
        }
        assert_eq!(schedule.deadline(), Some(at(6300 + 6400)));
        schedule.lost_validator(at(7000), peer(1));
        assert_eq!(schedule.deadline(), Some(at(6300 + 1600)));
    }

    #[test]
    fn penalised_peers_change_a_long_list_once_in_100_intervals() {
        let at = |millis: u64| Time::from_micros(millis * 1000);
        let listed = |it: &Schedule| it.listed([3, 4].map(peer).into_iter()).collect::<Vec<_>>();
        let mut schedule = Schedule::new(Duration::from_millis(100));
        schedule.freeze(at(0), peer(0), true, 128);
        for (millis, number, is_listed) in
            [(5, 1, true), (6, 2, true), (7, 1, false), (8, 3, false)]
        {
            schedule.freeze(at(millis), peer(number), is_listed, 129);
        }
        assert_eq!(listed(&schedule), [4, 1, 2].map(peer));
        schedule.lost_validator(at(9), peer(2));
        assert!(schedule.take(at(9), 129));
        assert_eq!(listed(&schedule), [4, 1].map(peer));
        assert_eq!(schedule.deadline(), Some(at(10_005)));
        assert!(schedule.take(at(10_005), 129));
        assert_eq!(listed(&schedule), [3, 4].map(peer));
    }

    fn peer(number: u8) -> PeerId {
        PeerId([number; 32])
    }

    fn of(peers: &[u8]) -> Neighbourhood {
        Neighbourhood::of(peers.iter().map(|number| Shorthand::of(peer(*number))))
    }

    #[test]
    fn relay_targets_are_links_not_adjacent_to_the_author() {
        let mut all = Neighbourhoods::new();
        for link in 0..4 {
            all.add(LinkId(link), of(if link < 3 { &[1, 2, 3] } else { &[3, 4] }));
        }
        for _ in ["asked", "remembered"] {
            assert_eq!(all.without(Some(peer(1))), [LinkId(3)]);
            assert_eq!(all.without(Some(peer(3))), []);
            assert_eq!(all.without(None).len(), 4);
        }
        assert!(all.hear(peer(4)) && !all.hear(peer(5)));
        all.remove(LinkId(3), &of(&[3, 4]));
        assert_eq!(all.without(Some(peer(4))), [0, 1, 2].map(LinkId));
        all.add(LinkId(4), of(&[5]));
        assert_eq!(all.without(Some(peer(4))), [0, 1, 2, 4].map(LinkId));
    }

    #[test]
    fn relay_target_cache_is_bounded() {
        let mut all = Neighbourhoods::new();
        all.add(LinkId(0), of(&[255]));
        for number in 0..2 * AUTHORS as u64 {
            let mut key = [1; 32];
            key[..8].copy_from_slice(&number.to_le_bytes());
            assert_eq!(all.without(Some(PeerId(key))), [LinkId(0)]);
            assert!(all.without.len() <= AUTHORS);
        }
    }

    #[test]
    fn announcement_is_truncated_to_the_lowest_keys() {
        let mut announcement = Announcement::of((0..10).rev().map(peer), None);
        let named = |packet: Bytes| match Packet::decode(&packet) {
            Ok(Packet::Neighbours(named)) => named.into_vec(),
            other => panic!("{other:?}"),
        };
        let lowest: Vec<_> = (0..4).map(|number| Shorthand::of(peer(number))).collect();
        assert_eq!(named(announcement.within(3 + 4 * 8 + 7)), lowest);
        assert_eq!(named(announcement.within(1000)).len(), 10);
    }
}
