//! Binary Merkle trees over lists of hashes, with the shape of RFC 6962: pairs are joined level by
//! level, and a node without a partner moves up unchanged. The root covers the number of leaves.
//! Callers hash the leaves under domain tags of their own, so that a leaf cannot pass for a node.

use alloc::vec::Vec;
use core::ops::Range;

use serde::{Deserialize, Serialize};

use crate::wire::{Hash, List};

/// The depth of a tree with 2^32 leaves.
const LEVELS: usize = 32;

/// Proof that a leaf is in the list with a given root.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proof {
    index: u32,
    leaves: u32,
    siblings: List<Hash, LEVELS>,
}

/// Proof that consecutive leaves are in the list with a given root.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RangeProof {
    /// The length of the whole list.
    pub(super) leaves: u32,
    /// The sibling nodes of the range, from the bottom up, left before right.
    siblings: List<Hash, { 2 * LEVELS }>,
}

impl Proof {
    /// Builds the proof for the leaf at `index` of a list whose length `leaves` is a power of two.
    /// `siblings` are those of its path, from the bottom up.
    pub(super) fn of(index: u16, leaves: u16, siblings: Vec<Hash>) -> Self {
        let siblings = List::new(siblings).expect("fewer than 2^32 leaves have at most 32 levels");
        Self { index: index.into(), leaves: leaves.into(), siblings }
    }

    /// The leaf's index in the list.
    pub const fn index(&self) -> u32 {
        self.index
    }

    /// The root for which this proves `leaf`; `None` if the proof is invalid.
    pub fn root(&self, leaf: Hash) -> Option<Hash> {
        if self.index >= self.leaves {
            return None;
        }
        let mut siblings = self.siblings.iter();
        let (mut index, mut width, mut node) = (self.index, self.leaves, leaf);
        while width > 1 {
            // The last node of a level of odd width has no sibling, and moves up unchanged.
            if index ^ 1 < width {
                let sibling = siblings.next()?;
                node = if index % 2 == 0 { join(&node, sibling) } else { join(sibling, &node) };
            }
            (index, width) = (index / 2, width.div_ceil(2));
        }
        siblings.next().is_none().then(|| seal(self.leaves, &node))
    }
}

impl RangeProof {
    /// Proves a non-empty `range` of a list of `leaves`. `node` looks up a node by level and index.
    pub(super) fn new(
        range: Range<usize>,
        leaves: usize,
        node: impl Fn(usize, usize) -> Hash,
    ) -> Self {
        let (mut start, mut end, mut width, mut level) = (range.start, range.end, leaves, 0);
        let mut siblings = Vec::new();
        while width > 1 {
            if start % 2 == 1 {
                siblings.push(node(level, start - 1));
            }
            if end % 2 == 1 && end < width {
                siblings.push(node(level, end));
            }
            (start, end, width, level) = (start / 2, end.div_ceil(2), width.div_ceil(2), level + 1);
        }
        Self {
            leaves: u32::try_from(leaves).expect("lists in memory are shorter than 2^32 hashes"),
            siblings: List::new(siblings).expect("at most two for each level"),
        }
    }

    /// Converts the proof of a range that consists of the leaf at `index`.
    pub(super) fn into_single(self, index: usize) -> Option<Proof> {
        let siblings = List::new(self.siblings.into_vec()).ok()?;
        Some(Proof { index: index.try_into().ok()?, leaves: self.leaves, siblings })
    }

    /// The root for which this proves the leaves `nodes` at `start`; `None` if the proof is
    /// invalid.
    pub(super) fn root(&self, mut start: u32, mut nodes: Vec<Hash>) -> Option<Hash> {
        let mut end = start.checked_add(count(&nodes))?;
        if nodes.is_empty() || end > self.leaves {
            return None;
        }
        let (mut siblings, mut width) = (self.siblings.iter(), self.leaves);
        while width > 1 {
            if start % 2 == 1 {
                nodes.insert(0, *siblings.next()?);
            }
            if end % 2 == 1 && end < width {
                nodes.push(*siblings.next()?);
            }
            nodes = above(&nodes);
            (start, end, width) = (start / 2, end.div_ceil(2), width.div_ceil(2));
        }
        siblings.next().is_none().then(|| seal(self.leaves, &nodes[0]))
    }
}

/// The root of the list `leaves`.
pub(super) fn root(leaves: &[Hash]) -> Hash {
    seal(count(leaves), &top(leaves))
}

/// The topmost node above `leaves`.
pub(super) fn top(leaves: &[Hash]) -> Hash {
    match leaves {
        [] => Hash::default(),
        [leaf] => *leaf,
        // The left subtree is the largest complete one, so the recursion is at most `LEVELS` deep.
        _ => {
            let (left, right) = leaves.split_at(leaves.len().next_power_of_two() / 2);
            join(&top(left), &top(right))
        }
    }
}

/// Proves that the leaf at `index` is in `leaves`; `None` if there is no such leaf.
pub(super) fn prove(leaves: &[Hash], index: usize) -> Option<Proof> {
    prove_in(&levels(leaves.to_vec()), index)
}

/// All levels of the tree above `leaves`, from the leaves up.
pub(super) fn levels(leaves: Vec<Hash>) -> Vec<Vec<Hash>> {
    core::iter::successors(Some(leaves), |level| (level.len() > 1).then(|| above(level))).collect()
}

/// As [`prove`], from the [`levels`] of the tree.
pub(super) fn prove_in(levels: &[Vec<Hash>], index: usize) -> Option<Proof> {
    let leaves = levels.first()?;
    if index >= leaves.len() {
        return None;
    }
    let siblings = levels.iter().zip(0..).filter_map(|(level, up)| level.get((index >> up) ^ 1));
    let siblings = List::new(siblings.copied().collect());
    let siblings = siblings.expect("fewer than 2^32 leaves have at most 32 levels");
    let index = u32::try_from(index).expect("the index is below the number of leaves");
    Some(Proof { index, leaves: count(leaves), siblings })
}

/// Hashes two nodes into their parent.
pub(super) fn join(left: &Hash, right: &Hash) -> Hash {
    Hash::of_bytes("bitcraps 2026 merkle node", [left.0, right.0].as_flattened())
}

/// The root of a tree with this topmost node.
pub(super) fn seal(leaves: u32, top: &Hash) -> Hash {
    let mut hasher = Hash::hasher("bitcraps 2026 merkle root");
    Hash::from(hasher.update(&leaves.to_le_bytes()).update(&top.0))
}

pub(super) fn above(level: &[Hash]) -> Vec<Hash> {
    level
        .chunks(2)
        .map(|pair| match pair {
            [left, right] => join(left, right),
            lone => lone[0],
        })
        .collect()
}

pub(super) fn count(leaves: &[Hash]) -> u32 {
    u32::try_from(leaves.len()).expect("lists in memory are shorter than 2^32 hashes")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn leaves(count: u8) -> Vec<Hash> {
        (0..count).map(|number| Hash::of("bitcraps test leaf", &number)).collect()
    }

    #[test]
    fn every_leaf_of_every_size_is_proved_under_its_root_alone() {
        for size in 1..40 {
            let list = leaves(size);
            let top = root(&list);
            for (index, leaf) in list.iter().enumerate() {
                let proof = prove(&list, index).unwrap();
                assert_eq!(proof.root(*leaf), Some(top));
                assert_ne!(proof.root(Hash::default()), Some(top));
                let elsewhere = Proof { index: proof.index ^ 1, ..proof.clone() };
                assert_ne!(elsewhere.root(*leaf), Some(top));
                let shorter = Proof { leaves: proof.leaves - 1, ..proof };
                assert_ne!(shorter.root(*leaf), Some(top));
            }
            assert_eq!(prove(&list, list.len()), None);
        }
    }

    #[test]
    fn the_root_covers_the_number_of_leaves() {
        let roots: crate::collections::SortedSet<Hash> =
            (0..40).map(|size| root(&leaves(size))).collect();
        assert_eq!(roots.len(), 40);
    }
}
