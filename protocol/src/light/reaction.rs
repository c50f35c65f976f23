//! What a full node says of a transaction that a light node told it.
//!
//! Only light nodes tell their neighbours transactions directly, and those that do understand the
//! answer, so it needs no negotiation.

use alloc::collections::VecDeque;

use serde::{Deserialize, Serialize};

use crate::block::Height;
use crate::chain::{Item, Leaves, Proof, Rejection, SignedTransaction};
use crate::wire::{List, decode, encode};

/// Bytes of the longest reason.
const REASON_BYTES: usize = 256;

/// Blocks whose transactions a full node can still prove to be final.
const BLOCKS: usize = 64;

/// Entries of these blocks; beyond that the oldest block goes. They take a megabyte.
const LEAVES: usize = 16 * 1024;

/// What became of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reaction {
    /// The full node holds it, and has passed it on.
    Taken,
    /// It is final.
    Final {
        /// The height of its block.
        height: Height,
        /// Proves that it is in that block's body.
        proof: Proof,
    },
    /// The full node does not hold it, or does no longer. Nobody can prove that.
    Refused(Reason),
}

/// Why a full node does not hold a transaction. A reason that this version does not know is no
/// fault of the neighbour that names it, so it is decoded apart from its message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reason(List<u8, REASON_BYTES>);

/// A reason that is known.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Objection {
    /// The transaction is invalid after those of its sender that are already pending.
    Rejected(Rejection),
    /// Too many transactions are pending.
    MempoolFull,
    /// Its sender opens tables too often.
    TooManyTables,
}

impl Reason {
    /// The form in which it is sent.
    pub fn of(objection: &Objection) -> Self {
        Self(List::new(encode(objection)).expect("the longest rejection has fewer bytes"))
    }

    /// The reason, if this version knows it.
    pub fn read(&self) -> Option<Objection> {
        decode(&self.0, REASON_BYTES).ok()
    }
}

/// The entries of the newest final blocks, by which a full node proves that transactions are final.
#[derive(Clone, Debug, Default)]
pub struct Settled {
    /// Oldest first.
    blocks: VecDeque<(Height, Leaves)>,
    leaves: usize,
}

impl Settled {
    /// A block with this body is final.
    pub fn note(&mut self, height: Height, leaves: Leaves) {
        self.leaves += leaves.len();
        self.blocks.push_back((height, leaves));
        while self.blocks.len() > BLOCKS || self.leaves > LEAVES {
            let Some((_, oldest)) = self.blocks.pop_front() else { return };
            self.leaves -= oldest.len();
        }
    }

    /// That a transaction is final, if it is in one of these blocks.
    pub fn find(&self, signed: &SignedTransaction) -> Option<Reaction> {
        let leaf = Item::Transaction(signed).leaf();
        let mut blocks = self.blocks.iter().rev();
        blocks.find_map(|(height, leaves)| {
            Some(Reaction::Final { height: *height, proof: leaves.prove_leaf(&leaf)? })
        })
    }
}
