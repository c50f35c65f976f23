//! Proofs within one bucket of the state tree.
//!
//! A player can generate any number of keys that hash to the same bucket. Large buckets therefore
//! have a [`BucketIndex`], so that a proof costs the same few hashes at any size.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::ops::Range;

use super::merkle::{self, RangeProof};
use super::state::StateKey;
use crate::wire::Hash;

/// The lowest level of a bucket's Merkle tree that is cached.
const GROUP_LEVEL: usize = 6;
/// Leaves below one node of that level.
const GROUP: usize = 1 << GROUP_LEVEL;

/// The upper levels of a bucket's Merkle tree, under 2 bytes per entry.
#[derive(Clone, Debug)]
pub(super) struct BucketIndex {
    /// The first key of each group of leaves.
    firsts: Vec<StateKey>,
    /// From [`GROUP_LEVEL`] up, without the top.
    levels: Vec<Vec<Hash>>,
}

/// A bucket's leaves, with its index if it has more than one group.
#[derive(Clone, Copy)]
pub(super) struct Bucket<'a> {
    pub(super) leaves: &'a BTreeMap<StateKey, Hash>,
    pub(super) index: Option<&'a BucketIndex>,
}

/// Computes the root of a bucket, and its index if it needs one.
pub(super) fn hash(leaves: &BTreeMap<StateKey, Hash>) -> (Hash, Option<BucketIndex>) {
    let hashes: Vec<Hash> = leaves.values().copied().collect();
    if hashes.len() <= GROUP {
        return (merkle::root(&hashes), None);
    }
    let mut level: Vec<Hash> = hashes.chunks(GROUP).map(merkle::top).collect();
    let mut levels = Vec::new();
    while level.len() > 1 {
        let above = merkle::above(&level);
        levels.push(core::mem::replace(&mut level, above));
    }
    let firsts = leaves.keys().step_by(GROUP).copied().collect();
    (merkle::seal(merkle::count(&hashes), &level[0]), Some(BucketIndex { firsts, levels }))
}

impl<'a> Bucket<'a> {
    /// The leaves from position `start` on.
    pub(super) fn leaves_from(
        self,
        start: usize,
    ) -> impl Iterator<Item = (&'a StateKey, &'a Hash)> {
        let firsts = self.firsts();
        let group = (start / GROUP).min(firsts.len().saturating_sub(1));
        let leaves = match firsts.get(group) {
            Some(first) => self.leaves.range(*first..),
            None => self.leaves.range(..),
        };
        leaves.skip(start - group * GROUP)
    }

    /// The number of keys below `key`.
    pub(super) fn rank(self, key: &StateKey) -> usize {
        let start = self.firsts().partition_point(|first| first <= key).saturating_sub(1) * GROUP;
        start + self.leaves_from(start).take_while(|(other, _)| *other < key).count()
    }

    /// Proves a non-empty range of leaves.
    pub(super) fn prove(self, range: Range<usize>) -> RangeProof {
        RangeProof::new(range, self.leaves.len(), |level, at| match self.index {
            Some(index) if level >= GROUP_LEVEL => index.levels[level - GROUP_LEVEL][at],
            _ => {
                let below = self.leaves_from(at << level).take(1 << level);
                merkle::top(&below.map(|(_, leaf)| *leaf).collect::<Vec<_>>())
            }
        })
    }

    fn firsts(self) -> &'a [StateKey] {
        self.index.map_or(&[], |index| &index.firsts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chain::TableId;

    #[test]
    fn indexed_roots_and_proofs_equal_those_of_the_plain_list() {
        for size in [1, 2, 3, 63, 64, 65, 128, 129, 321] {
            let key = |number: usize| StateKey::Table(TableId(number as u32));
            let hashes: Vec<Hash> = (0..size).map(|at| Hash::of("test", &key(at))).collect();
            let leaves = (0..size).map(|at| (key(2 * at), hashes[at])).collect();
            let (root, index) = hash(&leaves);
            assert_eq!(root, merkle::root(&hashes));
            let bucket = Bucket { leaves: &leaves, index: index.as_ref() };
            for at in 0..size {
                assert_eq!(
                    (bucket.rank(&key(2 * at)), bucket.rank(&key(2 * at + 1))),
                    (at, at + 1)
                );
                assert_eq!(bucket.prove(at..at + 1).into_single(at), merkle::prove(&hashes, at));
                for end in [at + 2, at + 67, size].map(|end| end.min(size)) {
                    let (proof, start) = (bucket.prove(at..end), at as u32);
                    assert_eq!(proof.root(start, hashes[at..end].to_vec()), Some(root));
                    assert_ne!(proof.root(start + 1, hashes[at..end].to_vec()), Some(root));
                    assert_ne!(proof.root(start, hashes[at..end - 1].to_vec()), Some(root));
                }
            }
        }
    }
}
