//! The tree of unfinalized blocks, with their validation results.

use alloc::sync::Arc;
use alloc::vec::Vec;

use super::{Block, Notarization};
use crate::block::{BlockHash, Header, View};
use crate::collections::{SortedMap, SortedSet};

/// The result of validating a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Not executed yet.
    Unknown,
    /// Its execution matched the header's commitments.
    Valid,
    /// Its execution failed or did not match the commitments.
    Invalid,
}

#[derive(Clone, Debug)]
struct Entry {
    block: Arc<Block>,
    verdict: Verdict,
    /// The notarization, if a quorum notarized it.
    notarization: Option<Notarization>,
}

/// The unfinalized blocks, rooted at the latest finalized block.
#[derive(Clone, Debug)]
pub(super) struct Tree {
    root: Header,
    root_hash: BlockHash,
    /// The root's block, unless this tree began with its header.
    root_block: Option<Arc<Block>>,
    entries: SortedMap<BlockHash, Entry>,
}

impl Tree {
    /// A tree with only its root. Genesis is identified by the network id, not by the hash of its
    /// header.
    pub(super) const fn new(root: Header, root_hash: BlockHash) -> Self {
        Self { root, root_hash, root_block: None, entries: SortedMap::new() }
    }

    pub(super) const fn root(&self) -> &Header {
        &self.root
    }

    pub(super) const fn root_hash(&self) -> BlockHash {
        self.root_hash
    }

    /// Adds a block, unless it is known or not above the root.
    pub(super) fn insert(&mut self, block: Arc<Block>) {
        if block.header.height > self.root.height {
            let entry =
                Entry { block: block.clone(), verdict: Verdict::Unknown, notarization: None };
            self.entries.entry(block.hash()).or_insert(entry);
        }
    }

    /// All blocks above the root.
    pub(super) fn blocks(&self) -> impl Iterator<Item = &Arc<Block>> {
        self.entries.values().map(|entry| &entry.block)
    }

    pub(super) fn block(&self, hash: &BlockHash) -> Option<&Arc<Block>> {
        self.entries.get(hash).map(|entry| &entry.block)
    }

    /// Like [`block`](Self::block), but also finds the root's.
    pub(super) fn block_or_root(&self, hash: &BlockHash) -> Option<&Arc<Block>> {
        if *hash == self.root_hash { self.root_block.as_ref() } else { self.block(hash) }
    }

    /// The header of a block or of the root.
    pub(super) fn header(&self, hash: &BlockHash) -> Option<&Header> {
        if *hash == self.root_hash {
            return Some(&self.root);
        }
        self.entries.get(hash).map(|entry| &entry.block.header)
    }

    /// Whether the state after this block is known.
    pub(super) fn is_executed(&self, hash: &BlockHash) -> bool {
        *hash == self.root_hash || self.verdict(hash) == Some(Verdict::Valid)
    }

    pub(super) fn verdict(&self, hash: &BlockHash) -> Option<Verdict> {
        self.entries.get(hash).map(|entry| entry.verdict)
    }

    /// Stores a block's notarization, which protects it from [`prune`](Self::prune).
    pub(super) fn certify(&mut self, notarization: &Notarization) {
        if let Some(entry) = self.entries.get_mut(&notarization.block) {
            entry.notarization.get_or_insert_with(|| notarization.clone());
        }
    }

    /// A block's notarization, if one is stored.
    pub(super) fn notarization(&self, hash: &BlockHash) -> Option<&Notarization> {
        self.entries.get(hash)?.notarization.as_ref()
    }

    pub(super) fn set_verdict(&mut self, hash: &BlockHash, verdict: Verdict) {
        if let Some(entry) = self.entries.get_mut(hash) {
            entry.verdict = verdict;
        }
    }

    /// The path from the root's child to `hash`, or the hash of a missing block on it. Closing
    /// blocks change nothing, so those that are missing between the last ordinary block and `hash`
    /// are left out.
    pub(super) fn path(&self, hash: &BlockHash) -> Result<Vec<BlockHash>, BlockHash> {
        let mut path = Vec::new();
        let mut next = *hash;
        while next != self.root_hash {
            let entry = self.entries.get(&next).ok_or(next)?;
            path.push(next);
            next = entry.block.header.parent.hash;
            if self.header(&next).is_none()
                && let Some(closing) = entry.block.closing()
            {
                next = closing.last.hash;
            }
        }
        path.reverse();
        Ok(path)
    }

    /// The hash of the missing block that is nearest to `hash` on its path to the root, if one is
    /// missing.
    pub(super) fn missing(&self, hash: &BlockHash) -> Option<BlockHash> {
        let mut next = *hash;
        while next != self.root_hash {
            match self.entries.get(&next) {
                Some(entry) => next = entry.block.header.parent.hash,
                None => return Some(next),
            }
        }
        None
    }

    /// The height of `hash` above the root; 0 if it is unknown.
    pub(super) fn depth(&self, hash: &BlockHash) -> u64 {
        self.header(hash).map_or(0, |header| header.height.0.saturating_sub(self.root.height.0))
    }

    /// Makes a child of the root the new root, and drops the blocks that do not descend from it.
    pub(super) fn finalize(&mut self, hash: &BlockHash) -> Arc<Block> {
        let entry = self.entries.remove(hash).expect("a block is finalized once, with its body");
        assert_eq!(entry.block.header.parent.hash, self.root_hash, "finalized in order");
        self.root = entry.block.header;
        self.root_hash = *hash;
        self.root_block = Some(entry.block.clone());
        let mut ordered: Vec<_> = self
            .entries
            .iter()
            .map(|(hash, entry)| (entry.block.header.height, *hash, entry.block.header.parent.hash))
            .collect();
        ordered.sort_unstable();
        let mut kept = SortedSet::from([*hash]);
        for (height, hash, parent) in ordered {
            // A block whose parent is not known may still descend from the root.
            let unrooted = height > self.root.height.next() && !self.entries.contains_key(&parent);
            if height > self.root.height && (kept.contains(&parent) || unrooted) {
                kept.insert(hash);
            } else {
                self.entries.remove(&hash);
            }
        }
        entry.block
    }

    /// Makes a block the root although its ancestors are not known, and drops everything up to its
    /// height.
    pub(super) fn adopt(&mut self, root: Header) {
        self.root_hash = root.hash();
        self.root_block = None;
        self.entries.retain(|_, entry| entry.block.header.height > root.height);
        for entry in self.entries.values_mut() {
            // The state on which the verdict rested is gone.
            entry.verdict = Verdict::Unknown;
        }
        self.root = root;
    }

    /// Drops blocks of views before `view` that are not notarized, except `voted`: after a jump,
    /// its notarization may still arrive when no other node has the block.
    pub(super) fn prune(&mut self, view: View, voted: Option<BlockHash>) {
        self.entries.retain(|hash, entry| {
            entry.block.header.view >= view || entry.notarization.is_some() || voted == Some(*hash)
        });
    }
}
