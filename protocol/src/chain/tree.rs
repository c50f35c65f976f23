//! The Merkle map behind the state root. The hash of every entry is in one of 2^12 buckets, chosen
//! by the hash of its key. Each bucket is a Merkle list in key order, and a binary tree over the
//! buckets leads to the root. So the root depends only on the content. A change recomputes only the
//! paths above the entries that it touches.

use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};

use super::bucket::{Bucket, Change};
use super::merkle::{self, Proof, join, seal};
use super::state::StateKey;
use crate::collections::SortedMap;
use crate::wire::Hash;

/// Levels between the root and the buckets.
pub(super) const DEPTH: u8 = 12;
pub(super) const BUCKETS: u16 = 1 << DEPTH;

/// The topmost node. The children of node `i` are `2i` and `2i + 1`; bucket `b` is at
/// `BUCKETS + b`.
const TOP: u16 = 1;

/// The leaves and nodes of a whole state. Clones share their buckets.
#[derive(Clone)]
pub(super) struct Tree {
    buckets: Vec<Arc<Bucket>>,
    nodes: Vec<Hash>,
}

/// A block's changes to a [`Tree`]. Both lists are in descending order of their indexes.
#[derive(Clone, Debug, Default)]
pub(super) struct TreeDelta {
    buckets: Vec<(u16, Arc<Bucket>)>,
    nodes: Vec<(u16, Hash)>,
}

/// A tree with the deltas of some blocks on top, newest first.
pub(super) struct TreeView<'a> {
    pub(super) base: &'a Tree,
    pub(super) deltas: Vec<&'a TreeDelta>,
}

/// Proof that an entry is in the state with a given root.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateProof {
    entry: Proof,
    bucket: Proof,
}

impl StateProof {
    /// The state root for which this proves `leaf` at `key`; `None` if the proof is invalid.
    pub(super) fn root(&self, key: &StateKey, leaf: Hash) -> Option<Hash> {
        if self.bucket.index() != u32::from(bucket_of(key)) {
            return None;
        }
        self.bucket.root(self.entry.root(leaf)?)
    }
}

impl Tree {
    /// The tree of a state without entries.
    pub(super) fn empty() -> Self {
        let mut nodes = vec![Hash::default(); 2 * usize::from(BUCKETS)];
        // All nodes of one level are the same.
        let (mut level, mut hash) = (usize::from(BUCKETS), merkle::root(&[]));
        while level >= usize::from(TOP) {
            nodes[level..2 * level].fill(hash);
            (level, hash) = (level / 2, join(&hash, &hash));
        }
        let empty = Arc::new(Bucket::default());
        Self { buckets: vec![empty; usize::from(BUCKETS)], nodes }
    }

    pub(super) fn root(&self) -> Hash {
        seal(u32::from(BUCKETS), &self.nodes[usize::from(TOP)])
    }

    pub(super) fn leaf(&self, key: &StateKey) -> Option<Hash> {
        self.bucket(bucket_of(key)).leaf(key)
    }

    pub(super) fn bucket(&self, bucket: u16) -> &Bucket {
        &self.buckets[usize::from(bucket)]
    }

    /// The keys in a bucket, in order.
    pub(super) fn keys(&self, bucket: u16) -> impl Iterator<Item = &StateKey> {
        self.bucket(bucket).keys().iter()
    }

    /// The siblings of the path from `node` to the top, from the bottom up.
    pub(super) fn siblings(&self, node: u16) -> Vec<Hash> {
        let path = core::iter::successors(Some(node), |node| Some(node / 2));
        let below_top = path.take_while(|node| *node > TOP);
        below_top.map(|node| self.nodes[usize::from(node ^ 1)]).collect()
    }

    /// The root of a tree with exactly these leaves in `buckets`, which are all the buckets below
    /// `node`, and these hashes beside the path from there to the top. The number of buckets is a
    /// power of two.
    pub(super) fn subtree(
        buckets: core::ops::Range<u16>,
        leaves: &SortedMap<StateKey, Hash>,
        siblings: &[Hash],
        node: u16,
    ) -> Hash {
        let mut contents = vec![Vec::new(); buckets.len()];
        for (key, leaf) in leaves {
            contents[usize::from(bucket_of(key) - buckets.start)].push(*leaf);
        }
        let mut level: Vec<Hash> = contents.iter().map(|leaves| merkle::root(leaves)).collect();
        while level.len() > 1 {
            level = level.chunks(2).map(|pair| join(&pair[0], &pair[1])).collect();
        }
        Self::root_above(level[0], siblings, node)
    }

    /// The root of a tree with `hash` at `node` and these hashes beside the path to the top.
    pub(super) fn root_above(mut hash: Hash, siblings: &[Hash], mut node: u16) -> Hash {
        for sibling in siblings {
            let is_left = node.is_multiple_of(2);
            hash = if is_left { join(&hash, sibling) } else { join(sibling, &hash) };
            node /= 2;
        }
        seal(u32::from(BUCKETS), &hash)
    }

    /// Applies `delta`, which was computed on this tree.
    pub(super) fn apply(&mut self, delta: TreeDelta) {
        for (index, bucket) in delta.buckets {
            self.buckets[usize::from(index)] = bucket;
        }
        for (node, hash) in delta.nodes {
            self.nodes[usize::from(node)] = hash;
        }
    }

    /// The proof for the entry at `key`, if there is one.
    pub(super) fn prove(&self, key: &StateKey) -> Option<StateProof> {
        let bucket = bucket_of(key);
        let content = self.bucket(bucket);
        let index = content.keys().binary_search(key).ok()?;
        Some(StateProof {
            entry: content.prove(index..index + 1).into_single(index)?,
            bucket: Proof::of(bucket, BUCKETS, self.siblings(BUCKETS + bucket)),
        })
    }
}

impl TreeDelta {
    /// The root after these changes; `None` if there are none.
    pub(super) fn root(&self) -> Option<Hash> {
        Some(seal(u32::from(BUCKETS), &self.nodes.last()?.1))
    }
}

impl fmt::Debug for Tree {
    /// The root stands for the 8,192 nodes, which would fill most of a node's description.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Tree").field("root", &self.root()).finish_non_exhaustive()
    }
}

impl TreeView<'_> {
    /// The delta of a block with these changes on top of this view, and the root after it.
    pub(super) fn change(&self, changes: &SortedMap<StateKey, Option<Hash>>) -> (TreeDelta, Hash) {
        self.change_buckets(
            changes.iter().map(|(key, leaf)| (bucket_of(key), (*key, *leaf))).collect(),
        )
    }

    /// Like [`Self::change`], given the bucket of each key. No key may appear twice.
    pub(super) fn change_buckets(&self, mut changes: Vec<(u16, Change)>) -> (TreeDelta, Hash) {
        changes.sort_unstable();
        let TreeDelta { mut buckets, mut nodes } = TreeDelta::default();
        for changes in changes.chunk_by(|one, next| one.0 == next.0).rev() {
            let index = changes[0].0;
            let bucket = self.bucket(index).changed(changes.iter().map(|(_, change)| *change));
            nodes.push((BUCKETS + index, bucket.root()));
            buckets.push((index, Arc::new(bucket)));
        }
        // `nodes` is also a queue: a parent has a lower index than all nodes that precede it.
        let mut next = 0;
        while let Some((node, hash)) = nodes.get(next).copied()
            && node > TOP
        {
            let changed = nodes.get(next + 1).filter(|(other, _)| *other == node ^ 1);
            next += 1 + usize::from(changed.is_some());
            let sibling = changed.map_or_else(|| self.node(node ^ 1), |(_, hash)| *hash);
            let is_left = node.is_multiple_of(2);
            let parent = if is_left { join(&hash, &sibling) } else { join(&sibling, &hash) };
            nodes.push((node / 2, parent));
        }
        let top = nodes.last().map_or_else(|| self.node(TOP), |(_, hash)| *hash);
        (TreeDelta { buckets, nodes }, seal(u32::from(BUCKETS), &top))
    }

    pub(super) fn bucket(&self, index: u16) -> &Bucket {
        let changed = self.deltas.iter().find_map(|delta| find(&delta.buckets, index));
        changed.unwrap_or(&self.base.buckets[usize::from(index)])
    }

    fn node(&self, node: u16) -> Hash {
        let changed = self.deltas.iter().find_map(|delta| find(&delta.nodes, node));
        *changed.unwrap_or(&self.base.nodes[usize::from(node)])
    }
}

fn find<T>(descending: &[(u16, T)], index: u16) -> Option<&T> {
    let at = descending.binary_search_by(|(other, _)| index.cmp(other)).ok()?;
    Some(&descending[at].1)
}

pub(super) fn bucket_of(key: &StateKey) -> u16 {
    #[cfg(test)]
    if super::tests::is_crowded(key) {
        return super::tests::CROWDED_BUCKET;
    }
    let Hash([high, low, ..]) = Hash::of("bitcraps 2026 state bucket", key);
    u16::from_be_bytes([high, low]) % BUCKETS
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::chain::TableId;

    fn key(number: u32) -> StateKey {
        StateKey::Table(TableId(number))
    }

    fn leaf(value: u8) -> Hash {
        Hash::of("bitcraps test leaf", &value)
    }

    /// Computes the root from the content alone.
    fn root_of(content: &SortedMap<StateKey, Hash>) -> Hash {
        let mut buckets = vec![Vec::new(); usize::from(BUCKETS)];
        for (key, leaf) in content {
            buckets[usize::from(bucket_of(key))].push(*leaf);
        }
        let roots: Vec<Hash> = buckets.iter().map(|leaves| merkle::root(leaves)).collect();
        merkle::root(&roots)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(16))]
        #[test]
        fn the_root_depends_on_the_content_only(
            blocks in prop::collection::vec(
                prop::collection::btree_map(0u32..40, prop::option::of(any::<u8>()), 0..20), 1..6),
            folded in 0usize..6,
        ) {
            let mut content = SortedMap::new();
            let mut base = Tree::empty();
            let mut deltas: Vec<TreeDelta> = Vec::new();
            for (height, block) in blocks.into_iter().enumerate() {
                let changes = block.into_iter().map(|(number, value)| (key(number), value.map(leaf)));
                let changes: SortedMap<StateKey, Option<Hash>> = changes.collect();
                content.retain(|key, _| !changes.contains_key(key));
                content.extend(changes.iter().filter_map(|(key, leaf)| Some((*key, (*leaf)?))));
                let view = TreeView { base: &base, deltas: deltas.iter().rev().collect() };
                let (delta, root) = view.change(&changes);
                prop_assert_eq!(root, root_of(&content));
                deltas.push(delta);
                if height < folded {
                    base.apply(deltas.remove(0));
                }
            }
            let view = TreeView { base: &base, deltas: deltas.iter().rev().collect() };
            prop_assert_eq!(view.change(&SortedMap::new()).1, root_of(&content));
            for number in 0..40 {
                let found = view.bucket(bucket_of(&key(number))).leaf(&key(number));
                prop_assert_eq!(found, content.get(&key(number)).copied());
            }
            deltas.into_iter().for_each(|delta| base.apply(delta));
            prop_assert_eq!(base.root(), root_of(&content));
            for (key, leaf) in &content {
                let proof = base.prove(key).unwrap();
                prop_assert_eq!(proof.root(key, *leaf), Some(base.root()));
                prop_assert_ne!(proof.root(key, Hash::default()), Some(base.root()));
            }
            prop_assert_eq!(base.prove(&key(40)), None);
        }
    }
}
