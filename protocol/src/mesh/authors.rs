//! Per-author state for recent messages: route, replay window and rate limit.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::vec::Vec;
use core::cmp::Reverse;

use crate::collections::SortedMap;
use crate::identity::PeerId;
use crate::link::LinkId;
use crate::mesh::budget::{Bucket, Rate};
use crate::session::Window;
use crate::time::Time;

/// Maximum authors tracked. Those with the most tokens left are evicted first, then the least
/// recently heard, so that an author cannot reset their rate limit by forcing their own eviction.
const AUTHORS: usize = 1024;

/// Maximum authors evicted at once, so that a stream of new ones rarely causes a scan.
const EVICTED: usize = AUTHORS / 8;

/// The tracked authors.
#[derive(Clone, Debug)]
pub(crate) struct Authors {
    budget: Rate,
    authors: SortedMap<PeerId, Author>,
}

#[derive(Clone, Debug)]
struct Author {
    /// The sequence numbers that have arrived recently.
    replay_window: Window,
    budget: Bucket,
    /// The link that last delivered a new message of theirs.
    route: Option<LinkId>,
    heard: Time,
}

impl Authors {
    pub(crate) const fn new(budget: Rate) -> Self {
        Self { budget, authors: SortedMap::new() }
    }

    /// The link over which the author was last heard.
    pub(crate) fn route(&self, peer: PeerId) -> Option<LinkId> {
        self.authors.get(&peer)?.route
    }

    /// Whether a message with this number is new; `false` if it is too old to tell.
    pub(crate) fn awaits(&self, peer: PeerId, number: u64) -> bool {
        number != u64::MAX
            && self.authors.get(&peer).is_none_or(|author| author.replay_window.awaits(number))
    }

    /// Whether the author has `cost` tokens left.
    pub(crate) fn affords(&mut self, now: Time, peer: PeerId, cost: u64) -> bool {
        match self.authors.get_mut(&peer) {
            Some(author) => author.budget.affords(now, cost),
            None => cost <= self.budget.burst,
        }
    }

    /// Records a new verified message with this number.
    pub(crate) fn came(&mut self, now: Time, peer: PeerId, link: LinkId, number: u64, cost: u64) {
        let author = self.get_or_insert(now, peer);
        author.replay_window.record(number);
        author.budget.take(now, cost);
        (author.route, author.heard) = (Some(link), now);
    }

    /// Charges for an unnumbered message; returns whether it is within the rate limit.
    pub(crate) fn spend(&mut self, now: Time, peer: PeerId, cost: u64) -> bool {
        self.get_or_insert(now, peer).budget.take(now, cost)
    }

    /// Records the link that was first to deliver an unnumbered message.
    pub(crate) fn heard(&mut self, now: Time, peer: PeerId, link: LinkId) {
        let author = self.get_or_insert(now, peer);
        (author.route, author.heard) = (Some(link), now);
    }

    /// Removes all routes over this link.
    pub(crate) fn link_down(&mut self, link: LinkId) {
        for author in self.authors.values_mut().filter(|author| author.route == Some(link)) {
            author.route = None;
        }
    }

    fn get_or_insert(&mut self, now: Time, peer: PeerId) -> &mut Author {
        if self.authors.len() >= AUTHORS && !self.authors.contains_key(&peer) {
            self.evict(now);
        }
        let budget = self.budget;
        self.authors.entry(peer).or_insert_with(|| Author {
            replay_window: Window::default(),
            budget: Bucket::new(now, budget),
            route: None,
            heard: now,
        })
    }

    /// Evicts the least recently heard of the authors that have the most tokens left.
    fn evict(&mut self, now: Time) {
        let most = self.authors.values().map(|author| author.budget.left(now)).max();
        let fullest =
            self.authors.iter().filter(|(_, author)| Some(author.budget.left(now)) == most);
        let mut victims: Vec<_> =
            fullest.map(|(peer, author)| (author.heard, Reverse(*peer))).collect();
        victims.sort();
        for (_, Reverse(peer)) in victims.into_iter().take(EVICTED) {
            self.authors.remove(&peer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(number: u16) -> PeerId {
        let mut bytes = [0; 32];
        bytes[..2].copy_from_slice(&number.to_le_bytes());
        PeerId(bytes)
    }

    #[test]
    fn author_flood_resets_neither_budget_nor_replay_protection() {
        let mut authors = Authors::new(Rate { burst: 8, per_second: 1 });
        authors.came(Time::ZERO, peer(0), LinkId(7), 5, 8);
        for number in 1..5000 {
            authors.heard(Time::ZERO, peer(number), LinkId(1));
            assert!(authors.authors.len() <= AUTHORS);
        }
        assert!(!authors.affords(Time::ZERO, peer(0), 1) && !authors.awaits(peer(0), 5));
        assert!(authors.awaits(peer(0), 6) && !authors.awaits(peer(0), u64::MAX));
        assert_eq!(authors.route(peer(0)), Some(LinkId(7)));
        authors.link_down(LinkId(7));
        assert_eq!(authors.route(peer(0)), None);
        assert_eq!(authors.route(peer(4999)), Some(LinkId(1)));
    }
}
