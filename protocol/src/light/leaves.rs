//! The Merkle leaves of final blocks, in which a light node looks for its own transactions.

use serde::{Deserialize, Serialize};

use super::{HeaderChain, MAX_HEADERS};
use crate::block::{Header, Height};
use crate::chain::{BODY_COINS, BODY_RECORDS, BODY_ROLLS, Body};
use crate::wire::{Hash, List, limits};

/// The maximum number of entries in a block's body.
const BODY_ENTRIES: usize = BODY_COINS + BODY_RECORDS + limits::BLOCK_TRANSACTIONS + BODY_ROLLS;

/// The hash of each entry of a block's body.
pub(crate) type LeafList = List<Hash, BODY_ENTRIES>;

/// Consecutive final blocks, with hashes in place of their entries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BlockLeaves {
    pub(crate) header_chain: HeaderChain,
    /// One list for each header.
    pub(crate) leaves: List<LeafList, MAX_HEADERS>,
}

impl BlockLeaves {
    pub(crate) fn blocks(&self) -> impl Iterator<Item = (&Header, &LeafList)> {
        self.header_chain.headers.iter().zip(self.leaves.iter())
    }

    /// Whether the blocks begin at `from`, and each header commits to exactly its leaves.
    pub(super) fn is_complete(&self, from: Height) -> bool {
        let headers = &self.header_chain.headers;
        headers.first().is_some_and(|first| first.height == from)
            && headers.len() == self.leaves.len()
            && self
                .blocks()
                .all(|(header, leaves)| Body::root_of(leaves) == header.commitments.transactions)
    }
}
