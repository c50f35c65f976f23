//! Sampled announcements for dense meshes.
//!
//! If two nodes of a nearly full mesh have no link, each of their common neighbours would announce
//! every message of one to the other. Only a random few of them do. Pushes over the tree are not
//! affected, so the sample matters only until the tree is repaired.
//!
//! The sample is sized by the validators among those neighbours, less the f that may be faulty.
//! Other peers do not count, because anybody can run many of them and keep silent.

use alloc::vec::Vec;

use crate::collections::SortedSet;
use crate::identity::PeerId;
use crate::link::LinkId;
use crate::mesh::neighbours::Neighbourhood;
use crate::mesh::packet::Shorthand;
use crate::time::Time;
use crate::wire::limits::VALIDATORS;

/// The expected number of honest validators in a sample, at least. At worst, one sample in 150 has
/// none, and the message is fetched like any other that was lost.
const SAMPLE: u64 = 5;
/// The period for which a sample is kept, so that announcements still share packets.
const PERIOD_MICROS: u64 = 500_000;

/// The validators, in the order of the bits of a [`Subset`].
#[derive(Clone, Debug)]
pub(super) struct Validators(Vec<Shorthand>);

/// Some of the validators.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Subset([u64; VALIDATORS.div_ceil(64)]);

impl Validators {
    pub(super) const NONE: Self = Self(Vec::new());

    pub(super) fn of(peers: &SortedSet<PeerId>) -> Self {
        Self(peers.iter().take(VALIDATORS).copied().map(Shorthand::of).collect())
    }

    pub(super) fn index(&self, peer: PeerId) -> Option<usize> {
        self.0.binary_search(&Shorthand::of(peer)).ok()
    }

    /// The validators in a neighbourhood.
    pub(super) fn among(&self, neighbourhood: &Neighbourhood) -> Subset {
        let mut subset = Subset::NONE;
        // Both are sorted.
        let mut peers = neighbourhood.as_slice();
        for (index, validator) in self.0.iter().enumerate() {
            while let [first, rest @ ..] = peers
                && first < validator
            {
                peers = rest;
            }
            subset.set(index, peers.first() == Some(validator));
        }
        subset
    }

    /// Whether this node announces a message to the peer at `link`. The `holders` get the message
    /// from its author, and the peer has links to its `neighbours`.
    pub(super) fn announces(
        &self,
        now: Time,
        holders: &Subset,
        link: LinkId,
        neighbours: &Subset,
    ) -> bool {
        !self.are_many(holders, neighbours)
            || draw(now, link) % self.honest(holders, neighbours) < SAMPLE
    }

    /// Whether two subsets have enough honest validators in common for a sample.
    pub(super) fn are_many(&self, one: &Subset, other: &Subset) -> bool {
        self.honest(one, other) > 2 * SAMPLE
    }

    /// The minimum number of honest validators that two subsets have in common.
    fn honest(&self, one: &Subset, other: &Subset) -> u64 {
        let common = one.0.iter().zip(other.0).map(|(word, other)| (word & other).count_ones());
        let faults = self.0.len().saturating_sub(1) as u64 / 3;
        u64::from(common.sum::<u32>()).saturating_sub(faults)
    }
}

impl Subset {
    pub(super) const NONE: Self = Self([0; _]);

    pub(super) const fn set(&mut self, index: usize, is_member: bool) {
        let (word, bit) = (index / 64, 1 << (index % 64));
        self.0[word] = if is_member { self.0[word] | bit } else { self.0[word] & !bit };
    }
}

/// A number that differs between nodes, whose clocks and link ids do (the finalizer of SplitMix64).
pub(super) const fn draw(now: Time, LinkId(link): LinkId) -> u64 {
    let seed = (now.as_micros() / PERIOD_MICROS).wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ link;
    let seed = (seed ^ seed >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let seed = (seed ^ seed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    seed ^ seed >> 31
}

#[cfg(test)]
mod tests {
    use core::ops::Range;

    use super::*;

    /// The number of 67 honest relays that announce, if the peers 0 to 99 are the validators.
    fn announcers(holders: Range<u8>, neighbours: Range<u8>, period: u64) -> usize {
        let peer = |number| PeerId([number; 32]);
        let validators = Validators::of(&(0..100).map(peer).collect());
        let [holders, neighbours] = [holders, neighbours]
            .map(|peers| validators.among(&Neighbourhood::of(peers.map(peer).map(Shorthand::of))));
        let now = Time::from_micros(period * PERIOD_MICROS);
        let announces =
            |link: &u64| validators.announces(now, &holders, LinkId(*link), &neighbours);
        (0..67).filter(announces).count()
    }

    #[test]
    fn a_few_of_many_common_validators_announce() {
        let samples: Vec<usize> = (0..1000).map(|it| announcers(0..100, 0..200, it)).collect();
        assert!((4_700..5_300).contains(&samples.iter().sum::<usize>()));
        assert!(samples.iter().filter(|count| **count == 0).count() < 15);
    }

    #[test]
    fn all_announce_unless_many_honest_validators_link_to_both() {
        assert_eq!(announcers(0..55, 45..100, 0), 67, "two cliques with a bridge");
        assert_eq!(announcers(0..34, 0..100, 0), 67, "all holders but one may be faulty");
        assert_eq!(announcers(90..250, 90..250, 0), 67, "many players in common");
    }
}
