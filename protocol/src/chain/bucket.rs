//! One bucket of the state tree: a Merkle list in key order, with all its nodes.
//!
//! A proof hashes nothing, and a changed entry costs one hash per level. This matters most in large
//! buckets: a player can generate any number of keys that hash to the same one.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Range;

use super::merkle::{self, RangeProof, join};
use super::state::StateKey;
use crate::wire::Hash;

#[derive(Clone, Debug, Default)]
pub(super) struct Bucket {
    /// In ascending order. Versions of a bucket share them until an entry is added or removed.
    keys: Arc<[StateKey]>,
    /// All levels, from the leaves to the top.
    nodes: Vec<Hash>,
}

/// A new leaf for a key or, with `None`, its removal.
pub(super) type Change = (StateKey, Option<Hash>);

impl Bucket {
    pub(super) fn keys(&self) -> &[StateKey] {
        &self.keys
    }

    pub(super) fn root(&self) -> Hash {
        let leaves = &self.nodes[..self.keys.len()];
        merkle::seal(merkle::count(leaves), &self.nodes.last().copied().unwrap_or_default())
    }

    pub(super) fn leaf(&self, key: &StateKey) -> Option<Hash> {
        Some(self.nodes[self.keys.binary_search(key).ok()?])
    }

    /// The leaves from position `start` on.
    pub(super) fn leaves_from(&self, start: usize) -> impl Iterator<Item = (&StateKey, &Hash)> {
        self.keys.iter().zip(&self.nodes).skip(start)
    }

    /// The number of keys below `key`.
    pub(super) fn rank(&self, key: &StateKey) -> usize {
        self.keys.partition_point(|other| other < key)
    }

    /// Proves a non-empty range of leaves.
    pub(super) fn prove(&self, range: Range<usize>) -> RangeProof {
        let width = |level: usize| self.keys.len().div_ceil(1 << level);
        let node = |level, at: usize| self.nodes[(0..level).map(width).sum::<usize>() + at];
        RangeProof::new(range, self.keys.len(), node)
    }

    /// The bucket after `changes`, which are in key order.
    pub(super) fn changed(&self, changes: impl Iterator<Item = Change> + Clone) -> Self {
        let mut bucket = self.clone();
        let mut stale = Vec::new();
        for (key, leaf) in changes.clone() {
            let (Ok(at), Some(leaf)) = (self.keys.binary_search(&key), leaf) else {
                // An added or removed key shifts the leaves after it.
                return self.rebuilt(changes);
            };
            bucket.nodes[at] = leaf;
            stale.push(at);
        }
        bucket.rehash(stale);
        bucket
    }

    /// Like [`Self::changed`], for changes that add or remove keys.
    fn rebuilt(&self, changes: impl Iterator<Item = Change>) -> Self {
        let (mut keys, mut nodes, mut copied) = (Vec::new(), Vec::new(), 0);
        for (key, leaf) in changes {
            let rank = self.rank(&key);
            keys.extend_from_slice(&self.keys[copied..rank]);
            nodes.extend_from_slice(&self.nodes[copied..rank]);
            copied = rank + usize::from(self.keys.get(rank) == Some(&key));
            keys.extend(leaf.map(|_| key));
            nodes.extend(leaf);
        }
        keys.extend_from_slice(&self.keys[copied..]);
        nodes.extend_from_slice(&self.nodes[copied..self.keys.len()]);
        let mut start = 0;
        while nodes.len() - start > 1 {
            let above = merkle::above(&nodes[start..]);
            start = nodes.len();
            nodes.extend(above);
        }
        nodes.shrink_to_fit();
        Self { keys: keys.into(), nodes }
    }

    /// Recomputes the nodes above the `stale` leaves, which are in ascending order.
    fn rehash(&mut self, mut stale: Vec<usize>) {
        let (mut start, mut width) = (0, self.keys.len());
        while width > 1 {
            for at in &mut stale {
                *at /= 2;
            }
            stale.dedup();
            let (level, above) = self.nodes[start..].split_at_mut(width);
            for at in stale.iter().copied() {
                let left = &level[2 * at];
                above[at] = level.get(2 * at + 1).map_or(*left, |right| join(left, right));
            }
            (start, width) = (start + width, width.div_ceil(2));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chain::TableId;
    use crate::collections::SortedMap;
    use crate::rng::Rng;

    fn key(number: usize) -> StateKey {
        StateKey::Table(TableId(number as u32))
    }

    #[test]
    fn roots_and_proofs_equal_those_of_the_plain_list() {
        for size in [1, 2, 3, 63, 64, 65, 129] {
            let hashes: Vec<Hash> = (0..size).map(|at| Hash::of("test", &key(at))).collect();
            let leaves = (0..size).map(|at| (key(2 * at), Some(hashes[at])));
            let (bucket, root) = (Bucket::default().changed(leaves), merkle::root(&hashes));
            assert_eq!(bucket.root(), root);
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

    #[test]
    fn changes_give_the_nodes_of_the_plain_list() {
        let mut rng = Rng::new([1; 32]);
        let (mut bucket, mut content) = (Bucket::default(), SortedMap::new());
        for _ in 0..500 {
            let mut changes = SortedMap::new();
            for _ in 0..rng.below(4) {
                let leaf = (rng.below(5) > 0).then(|| Hash(rng.bytes32()));
                changes.insert(key(rng.below(24) as usize), leaf);
            }
            content.extend(changes.clone());
            content.retain(|_, leaf| leaf.is_some());
            bucket = bucket.changed(changes.iter().map(|(key, leaf)| (*key, *leaf)));
            let leaves: Vec<Hash> = content.values().flatten().copied().collect();
            assert!(bucket.keys().iter().eq(content.keys()));
            assert_eq!(bucket.root(), merkle::root(&leaves));
            assert_eq!(bucket.nodes, merkle::levels(leaves).concat());
        }
    }
}
