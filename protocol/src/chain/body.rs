//! A block's body: coins for earlier rolls, records of the key generation, transactions, and rolls
//! by the house. They are executed in this order. A dice key that the records make or retire
//! changes from the next block on.

use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::merkle::{self, Proof};
use super::{SignedTransaction, TableId};
use crate::beacon::CoinProof;
use crate::beacon::generation::SignedRecord;
use crate::block::Header;
use crate::consensus::Decided;
use crate::wire::{Hash, List, Malformed, decode, encode, limits};

/// Coins in one block.
pub const BODY_COINS: usize = 16;

/// Records of the key generation in one block.
pub const BODY_RECORDS: usize = 64;

/// Bytes of records of the key generation above which an honest leader adds no more: transactions
/// get the other half of a block.
pub const BODY_RECORDS_TARGET_BYTES: usize = limits::BODY_TARGET_BYTES / 2;

/// Rolls by the house in one block.
pub const BODY_ROLLS: usize = 256;

/// The first bytes of the body of a block that opens an epoch. No ordinary body begins like this: it
/// would hold 127 coins.
const OPENING: [u8; 2] = [127, 1];

/// The content of a block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Body {
    /// Coins of earlier views. Their rolls are settled before anything else happens.
    pub coins: List<CoinProof, BODY_COINS>,
    /// Records with which validators generate a dice key.
    pub key_generation: List<SignedRecord, BODY_RECORDS>,
    /// Transactions of accounts.
    pub transactions: List<SignedTransaction, { limits::BLOCK_TRANSACTIONS }>,
    /// Tables where the house throws. They need no signature: the state shows whether it may.
    pub rolls: List<TableId, BODY_ROLLS>,
}

/// A body with the Merkle leaves of its transactions instead of the transactions. The header proves
/// it, and whoever has the transactions can restore the body.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outline {
    coins: List<CoinProof, BODY_COINS>,
    key_generation: List<SignedRecord, BODY_RECORDS>,
    transactions: List<Hash, { limits::BLOCK_TRANSACTIONS }>,
    rolls: List<TableId, BODY_ROLLS>,
}

/// The Merkle leaves of a body's entries. They prove its transactions without the body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leaves {
    count: usize,
    /// The whole tree, which a proof would otherwise have to rebuild.
    levels: Vec<Vec<Hash>>,
}

/// One entry of a body.
#[derive(Clone, Copy, Debug, Serialize)]
pub enum Item<'a> {
    /// A coin.
    Coin(&'a CoinProof),
    /// A record of the key generation.
    KeyGeneration(&'a SignedRecord),
    /// A transaction.
    Transaction(&'a SignedTransaction),
    /// A roll by the house.
    Roll(TableId),
}

impl Body {
    /// The encoded body.
    pub fn encode(&self) -> Bytes {
        Bytes::from(encode(self))
    }

    /// Decodes a body of at most [`limits::BODY_BYTES`] bytes. That of a block that opens an epoch
    /// comes without the end that it begins with.
    pub fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        match Self::after_end(bytes)? {
            Some((_, body)) => Ok(body),
            None => decode(bytes, limits::BODY_BYTES),
        }
    }

    /// The encoded body of a block that opens an epoch, which shows how the one before ended.
    pub(super) fn encode_after(&self, end: &Decided) -> Bytes {
        [&OPENING[..], &encode(&(end, self))].concat().into()
    }

    /// The body of a block that opens an epoch, with the end that it shows; `None` if the block opens
    /// none.
    pub(super) fn after_end(bytes: &[u8]) -> Result<Option<(Decided, Self)>, Malformed> {
        let rest = bytes.strip_prefix(&OPENING);
        rest.map(|rest| decode(rest, limits::BODY_BYTES)).transpose()
    }

    /// Whether these are the bytes of an ordinary body, which neither ends an epoch nor opens one.
    pub fn is_ordinary(bytes: &[u8]) -> bool {
        bytes.first() != OPENING.first()
    }

    /// Decodes `bytes` if they are the body that `header` commits to. Needs no state, so a copy
    /// from anybody can be checked.
    pub fn of(header: &Header, bytes: &[u8]) -> Option<Self> {
        let body = Self::decode(bytes).ok()?;
        (body.root() == header.commitments.transactions).then_some(body)
    }

    /// Its entries: coins, then records of the key generation, then transactions, then rolls.
    pub fn items(&self) -> impl Iterator<Item = Item<'_>> {
        let coins = self.coins.iter().map(Item::Coin);
        let records = self.key_generation.iter().map(Item::KeyGeneration);
        let transactions = self.transactions.iter().map(Item::Transaction);
        coins.chain(records).chain(transactions).chain(self.rolls.iter().copied().map(Item::Roll))
    }

    /// The Merkle root over its entries, which its header carries as `transactions`.
    pub fn root(&self) -> Hash {
        merkle::root(&self.leaves())
    }

    /// Proves that the entry at `index`, counted over [`Body::items`], is in the body.
    pub fn prove(&self, index: usize) -> Option<Proof> {
        merkle::prove(&self.leaves(), index)
    }

    /// The body with leaves instead of transactions.
    pub fn outline(&self) -> Outline {
        let named = self.transactions.iter().map(|signed| Item::Transaction(signed).leaf());
        Outline {
            coins: self.coins.clone(),
            key_generation: self.key_generation.clone(),
            transactions: List::new(named.collect()).expect("as many as there are transactions"),
            rolls: self.rolls.clone(),
        }
    }

    /// The Merkle leaves of its entries.
    pub fn to_leaves(&self) -> Leaves {
        let leaves = self.leaves();
        Leaves { count: leaves.len(), levels: merkle::levels(leaves) }
    }

    fn leaves(&self) -> Vec<Hash> {
        self.items().map(|item| item.leaf()).collect()
    }
}

impl Leaves {
    /// How many entries the body has.
    pub const fn len(&self) -> usize {
        self.count
    }

    /// Whether the body has no entries.
    pub const fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Proves that a transaction is in the body, if it is.
    pub fn prove(&self, signed: &SignedTransaction) -> Option<Proof> {
        self.prove_leaf(&Item::Transaction(signed).leaf())
    }

    pub(crate) fn prove_leaf(&self, leaf: &Hash) -> Option<Proof> {
        let index = self.levels.first()?.iter().position(|other| other == leaf)?;
        merkle::prove_in(&self.levels, index)
    }
}

impl Outline {
    /// The Merkle leaves of its transactions.
    pub fn transactions(&self) -> &[Hash] {
        &self.transactions
    }

    /// The Merkle root of its body.
    pub fn root(&self) -> Hash {
        let coins = self.coins.iter().map(|coin| Item::Coin(coin).leaf());
        let records = self.key_generation.iter().map(|record| Item::KeyGeneration(record).leaf());
        let rolls = self.rolls.iter().map(|table| Item::Roll(*table).leaf());
        let named = self.transactions.iter().copied();
        merkle::root(&coins.chain(records).chain(named).chain(rolls).collect::<Vec<_>>())
    }

    /// The body, if all its transactions are found and it is not too long.
    pub(super) fn fill<'a>(
        &self,
        find: impl Fn(&Hash) -> Option<&'a SignedTransaction>,
    ) -> Option<Body> {
        let (mut transactions, mut room) = (Vec::new(), limits::BODY_BYTES);
        for name in self.transactions.iter() {
            let signed = find(name)?;
            room = room.checked_sub(signed.size())?;
            transactions.push(signed.clone());
        }
        Some(Body {
            coins: self.coins.clone(),
            key_generation: self.key_generation.clone(),
            transactions: List::new(transactions).ok()?,
            rolls: self.rolls.clone(),
        })
    }
}

impl Item<'_> {
    /// Whether `proof` shows this entry to be in the body behind `root`.
    pub fn is_in(&self, root: &Hash, proof: &Proof) -> bool {
        proof.root(self.leaf()) == Some(*root)
    }

    /// Its leaf in the Merkle tree.
    pub(crate) fn leaf(&self) -> Hash {
        Hash::of("bitcraps 2026 body entry", self)
    }
}
