//! Executes a node's own final blocks again, on a copy of the state, to obtain their effects.
//!
//! It trusts the signatures of transactions, coin shares and epoch ends, which the node verified
//! before it stored the blocks. The state root is computed only on request, once for any number of
//! blocks. Blocks from any other source need [`Chain::check`].

use alloc::vec::Vec;

use super::execute::{Effects, Execution, Slot};
use super::overlay::Overlay;
use super::{BlockError, Body, Chain, Genesis, State, StateKey};
use crate::block::{BlockHash, Commitments, Header};
use crate::wire::Hash;

/// The number of stale keys from which duplicates are removed.
const COMPACTED_KEYS: usize = 1 << 15;

/// The state after a sequence of trusted final blocks.
#[derive(Debug)]
pub struct Replica {
    /// Supplies the settings and caches that execution needs. It stays at genesis.
    chain: Chain,
    state: State,
    /// The hash of the newest block.
    tip: BlockHash,
    slot: Slot,
    /// The state root in the newest header.
    root: Hash,
    /// The keys that were written since the tree was last updated, with duplicates.
    stale: Vec<StateKey>,
    /// The length of `stale` after duplicates were last removed.
    distinct: usize,
}

impl Replica {
    /// Starts at `genesis`.
    pub fn new(genesis: &Genesis) -> Self {
        let mut chain = Chain::new(genesis);
        chain.memo.is_replaying = true;
        let state = chain.state().clone();
        let (tip, slot) = chain.finalized();
        Self { chain, root: state.root(), state, tip, slot, stale: Vec::new(), distinct: 0 }
    }

    /// Continues from the state after the final block with this header.
    pub fn adopt(&mut self, header: &Header, state: State) {
        (self.stale, self.distinct, self.state) = (Vec::new(), 0, state);
        self.tip = header.hash();
        self.slot = slot(header);
        self.root = header.commitments.state;
    }

    /// The slot of the newest block.
    pub const fn slot(&self) -> Slot {
        self.slot
    }

    /// The state after the newest block. Its root and proofs are valid only after
    /// [`check_root`](Self::check_root).
    pub const fn state(&self) -> &State {
        &self.state
    }

    /// Executes the next block, and returns its decoded body and its effects.
    ///
    /// # Errors
    ///
    /// If the block does not follow the previous one, or is invalid. The state is then unchanged.
    pub fn execute(
        &mut self,
        header: &Header,
        bytes: &[u8],
    ) -> Result<(Body, Effects), BlockError> {
        if header.parent.hash != self.tip {
            return Err(BlockError::UnknownParent);
        }
        if Header::body_hash(bytes) != header.body {
            return Err(BlockError::WrongBody);
        }
        let body = Body::decode_executed(bytes).map_err(|_| BlockError::WrongBody)?;
        let below = Overlay { base: &self.state, deltas: Vec::new() };
        let mut block = Execution::new(&self.chain.terms, slot(header), below);
        block.writes.defers_hashing = true;
        if let Some((end, _)) = Body::after_end(bytes).map_err(|_| BlockError::WrongBody)? {
            block.open_epoch(&end.as_end().ok_or(BlockError::BadEnd)?, end);
        }
        let Commitments { transactions, state, .. } = header.commitments;
        let outcome = block.run(&body, transactions, &self.chain.mempool, &mut self.chain.memo)?;
        // Hashing is deferred, so the state root is left to `check_root`.
        if (Commitments { state, ..outcome.commitments }) != header.commitments {
            return Err(BlockError::WrongCommitments);
        }
        self.stale.extend(outcome.delta.entries.keys());
        if self.stale.len() > COMPACTED_KEYS.max(2 * self.distinct) {
            self.compact();
        }
        self.state.apply_unhashed(outcome.delta);
        self.tip = header.hash();
        self.slot = slot(header);
        self.root = state;
        Ok((body, outcome.effects))
    }

    /// Updates the state's tree, and compares its root with the newest header's.
    ///
    /// # Errors
    ///
    /// If they differ. No effects since the previous check may then be used.
    pub fn check_root(&mut self) -> Result<(), BlockError> {
        if !self.stale.is_empty() {
            self.compact();
            self.state.rehash(core::mem::take(&mut self.stale).into_iter());
            self.distinct = 0;
        }
        if self.state.root() == self.root { Ok(()) } else { Err(BlockError::WrongCommitments) }
    }

    fn compact(&mut self) {
        // The stable sort merges the blocks' sorted runs.
        self.stale.sort();
        self.stale.dedup();
        self.distinct = self.stale.len();
    }
}

const fn slot(header: &Header) -> Slot {
    Slot { view: header.view, height: header.height, time: header.time }
}
