//! A full node's response to a transaction submitted by a light node.
//!
//! Only light nodes submit transactions directly to neighbours, and all that do understand the
//! response, so it needs no negotiation.

use alloc::collections::VecDeque;

use serde::{Deserialize, Serialize};

use crate::block::Height;
use crate::chain::{Item, Leaves, Proof, Rejection, SignedTransaction};
use crate::wire::{List, decode, encode};

const REASON_BYTES: usize = 256;

/// The number of recent blocks whose transactions a full node can prove final.
const BLOCKS: usize = 64;

/// Maximum total entries of these blocks (one megabyte); the oldest block is evicted.
const LEAVES: usize = 16 * 1024;

/// The status of a submitted transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reaction {
    /// The full node accepted and relayed it.
    Taken,
    /// It was finalized.
    Final {
        /// The height of its block.
        height: Height,
        /// The Merkle proof that it is in that block's body.
        proof: Proof,
    },
    /// The full node rejected or dropped it. This cannot be proven.
    Refused(Reason),
}

/// The encoded reason for rejecting a transaction. It is decoded separately from its message, so
/// that a reason unknown to this version does not count as the neighbour's fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reason(List<u8, REASON_BYTES>);

/// A rejection reason known to this version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Objection {
    /// The transaction is invalid when applied after its sender's pending transactions.
    Rejected(Rejection),
    /// Too many transactions are pending.
    MempoolFull,
    /// Its sender exceeded the rate limit for opening tables.
    TooManyTables,
}

impl Reason {
    /// Encodes an objection.
    pub fn of(objection: &Objection) -> Self {
        Self(List::new(encode(objection)).expect("every rejection fits"))
    }

    /// The reason, if this version knows it.
    pub fn read(&self) -> Option<Objection> {
        decode(&self.0, REASON_BYTES).ok()
    }
}

/// The Merkle leaves of recent finalized blocks, from which a full node builds inclusion proofs.
#[derive(Clone, Debug, Default)]
pub struct Settled {
    /// Oldest first.
    blocks: VecDeque<(Height, Leaves)>,
    leaves: usize,
}

impl Settled {
    /// Records a finalized block's leaves.
    pub fn note(&mut self, height: Height, leaves: Leaves) {
        self.leaves += leaves.len();
        self.blocks.push_back((height, leaves));
        while self.blocks.len() > BLOCKS || self.leaves > LEAVES {
            let Some((_, oldest)) = self.blocks.pop_front() else { return };
            self.leaves -= oldest.len();
        }
    }

    /// Returns an inclusion proof for the transaction, if it is in one of these blocks.
    pub fn find(&self, signed: &SignedTransaction) -> Option<Reaction> {
        let leaf = Item::Transaction(signed).leaf();
        let mut blocks = self.blocks.iter().rev();
        blocks.find_map(|(height, leaves)| {
            Some(Reaction::Final { height: *height, proof: leaves.prove_leaf(&leaf)? })
        })
    }
}
