//! Responses with Merkle proofs: entries, parts of a state, receipts and inclusions
//! (`protocol/docs/formats.md`, "The chain").

use std::sync::LazyLock;

use bitcraps_protocol::beacon::{CoinProof, DiceKeyId};
use bitcraps_protocol::block::{BlockHash, Height};
use bitcraps_protocol::chain::{
    Item, Part, PendingRoll, Proof, SignedTransaction, StateEntry, StateKey, StateProof,
    TransactionId,
};
use bitcraps_protocol::light::{EntryProof, Found, HeaderChain, Push, Query, Response};
use bitcraps_protocol::receipt::{Receipt, Throw};
use bitcraps_protocol::wire::{Hash, encode};
use serde::de::DeserializeOwned;

use super::{Validity, Verdict, any, recode};
use crate::oracle::crypto::{self, hash, merkle_node, merkle_root, merkle_seal};
use crate::oracle::require;
use crate::oracle::state::{BUCKETS, bucket_of};

const DEPTH: usize = BUCKETS.ilog2() as usize;
/// Replaces the depth in the id of a slice.
const SLICE: u8 = 0x81;

/// The index of a leaf, the number of leaves, and the siblings from the bottom up.
type Path = (u32, u32, Vec<Hash>);

/// The fields of a [`Part`].
struct Subtree {
    depth: usize,
    index: usize,
    entries: Vec<(StateKey, StateEntry)>,
    siblings: Vec<Hash>,
    /// For a slice, its path within the bucket.
    range: Option<Path>,
}

impl Validity {
    pub(super) fn response(&self, Response { query, header_chain, found }: &Response) -> Verdict {
        let last = header_chain
            .as_ref()
            .map(|header_chain| self.header_chain(header_chain))
            .transpose()?;
        let root = last.map(|header| header.commitments.state).ok_or("a proof has no header");
        match (*query, found) {
            (_, Found::Nothing(_)) | (Query::Headers, Found::Headers) => Ok(()),
            (Query::Entry(key), Found::Entry(value, proof)) => entry(root?, key, value, proof),
            (Query::Entry(key), Found::Absent(part)) => absence(root?, key, part),
            (Query::Receipt { table, round, player }, Found::Receipt(receipt)) => {
                let claim = &receipt.claim;
                let is_asked = (claim.table, claim.round, claim.player) == (table, round, player);
                require(is_asked, "a receipt is for another roll or player")?;
                self.receipt(receipt)
            }
            (Query::Headers | Query::Entry(_) | Query::Receipt { .. }, _) => {
                Err("a result is for another kind of query")
            }
        }
    }

    pub(super) fn push(&self, push: &Push) -> Verdict {
        let root = self.header_chain(&push.header_chain)?.commitments.state;
        for proof in push.entries.iter() {
            let verdicts = self.subscribed.iter().map(|key| match proof {
                EntryProof::Entry(value, proof) => entry(root, *key, value, proof),
                EntryProof::Absent(part) => absence(root, *key, part),
                // Only the subscriber knows the previous push.
                EntryProof::SameState | EntryProof::SameEntry(_) => Ok(()),
            });
            any(verdicts, "a push has entries without a subscription")?;
        }
        push.receipts.iter().try_for_each(|receipt| self.receipt(receipt))
    }

    /// The payouts are not checked: they follow from the table and the dice.
    fn receipt(&self, receipt: &Receipt) -> Verdict {
        let Receipt { claim, header, dice_key, .. } = receipt;
        self.final_by(header, &receipt.header_chain, &receipt.finalization)?;
        let has_signers = receipt.validators[..] == *self.validators(header.epoch);
        require(has_signers, "a receipt names other validators")?;
        let (root, epoch, version) = (header.commitments.state, header.epoch, dice_key.version);
        let table = StateEntry::Table(receipt.table.clone().into());
        entry(root, StateKey::Table(claim.table), &table, &receipt.table_proof)?;
        let key = StateEntry::DiceKey(dice_key.clone());
        entry(root, StateKey::DiceKey(epoch, version), &key, &receipt.dice_key_proof)?;
        let throw = match &receipt.throw {
            Throw::Shooter(signed) => transaction_leaf(signed),
            Throw::House => hash("body entry", &Item::Roll(claim.table)),
        };
        let body = path_root(&recode(&receipt.throw_proof), vec![throw]);
        require(body == Some(header.commitments.transactions), "a throw is not in its block")?;

        let (view, table, round) = (header.view, claim.table, claim.round);
        let shares = CoinProof { view, shares: receipt.shares.clone() };
        let is_enough = shares.shares.len() == usize::from(dice_key.threshold);
        require(is_enough, "a receipt has more or fewer shares than its key needs")?;
        self.coin(DiceKeyId { epoch, version }, &shares)?;
        let roll = PendingRoll { epoch, view, key_version: version, table, round };
        let coin = Hash(claim.coin.0);
        let is_drawn = crypto::coin(self.verifier.network, &roll, &shares) == Some(coin)
            && crypto::dice(coin, &roll) == claim.dice
            && receipt.table.table.round() == round;
        require(is_drawn, "a receipt's dice are not those of its shares")
    }

    pub(super) fn part(&self, block: &BlockHash, part: &Part) -> Verdict {
        let block = self.blocks.get(block).ok_or("a part is of no final block")?;
        let root = Subtree::of(part).root();
        require(root == Some(block.header.commitments.state), "a part is not of its state")
    }

    pub(super) fn inclusion(&self, id: &TransactionId, height: Height, proof: &Proof) -> Verdict {
        let blocks = self.blocks.values().filter(|block| block.header.height == height);
        let verdicts = blocks.map(|block| {
            let leaf = block.leaves.get(id).ok_or("a transaction is not in the named block")?;
            let root = path_root(&recode(proof), vec![*leaf]);
            require(root == Some(block.header.commitments.transactions), "an inclusion is unproven")
        });
        any(verdicts, "a transaction is included in no final block")
    }

    pub(super) fn leaves(&self, chain: &HeaderChain, leaves: Vec<Vec<Hash>>) -> Verdict {
        self.header_chain(chain)?;
        let roots = chain.headers.iter().map(|header| header.commitments.transactions);
        require(roots.eq(leaves.into_iter().map(merkle_root)), "leaves are not their headers'")
    }
}

pub(super) fn transaction_leaf(signed: &SignedTransaction) -> Hash {
    hash("body entry", &Item::Transaction(signed))
}

fn entry(root: Hash, key: StateKey, value: &StateEntry, proof: &StateProof) -> Verdict {
    let (in_bucket, in_state): (Path, Path) = recode(proof);
    require(in_state.0 as usize == bucket_of(&key), "an entry is in another key's bucket")?;
    let bucket = path_root(&in_bucket, vec![hash("state entry", &(key, value))]);
    let proven = bucket.and_then(|bucket| path_root(&in_state, vec![bucket]));
    require(proven == Some(root), "an entry is not in its state")
}

fn absence(root: Hash, key: StateKey, part: &Part) -> Verdict {
    let part = Subtree::of(part);
    let is_its_bucket = (part.depth, part.index) == (DEPTH, bucket_of(&key));
    require(is_its_bucket, "an absence is shown in another bucket")?;
    let keys = || part.entries.iter().map(|(key, _)| *key);
    require(keys().all(|other| other != key), "an absent entry is present")?;
    if let Some((start, leaves, _)) = part.range {
        let is_last = start as usize + part.entries.len() == leaves as usize;
        let surrounds = (start == 0 || keys().any(|other| other < key))
            && (is_last || keys().any(|other| other > key));
        require(surrounds, "a slice does not surround the absent key")?;
    }
    require(part.root() == Some(root), "an absence is not shown in its state")
}

/// Returns the root of a tree that has these consecutive `nodes` as leaves.
fn path_root((start, leaves, siblings): &Path, mut nodes: Vec<Hash>) -> Option<Hash> {
    let (mut start, mut width, mut siblings) = (*start as usize, *leaves as usize, siblings.iter());
    if nodes.is_empty() || start + nodes.len() > width {
        return None;
    }
    while width > 1 {
        if start % 2 == 1 {
            nodes.insert(0, *siblings.next()?);
            start -= 1;
        }
        if nodes.len() % 2 == 1 && start + nodes.len() < width {
            nodes.push(*siblings.next()?);
        }
        (nodes, start, width) = (crypto::merkle_level(&nodes), start / 2, width.div_ceil(2));
    }
    siblings.next().is_none().then(|| merkle_seal(*leaves as usize, nodes[0]))
}

impl Subtree {
    fn of(part: &Part) -> Self {
        fn take<T: DeserializeOwned>(bytes: &mut &[u8]) -> T {
            let (value, rest) = postcard::take_from_bytes(bytes).expect("it encodes a part");
            *bytes = rest;
            value
        }
        let bytes = &mut &encode(part)[..];
        let (depth, index): (u8, u16) = take(bytes);
        let start = (depth == SLICE).then(|| take(bytes));
        let (entries, siblings) = take(bytes);
        let range = start.map(|start| (start, take(bytes), take(bytes)));
        let depth = if range.is_some() { DEPTH } else { depth.into() };
        Self { depth, index: index.into(), entries, siblings, range }
    }

    /// Returns the state root that it proves.
    fn root(&self) -> Option<Hash> {
        let height = DEPTH.checked_sub(self.depth)?;
        let leaves = self.entries.iter().map(|(key, value)| Leaf {
            bucket: bucket_of(key),
            key: *key,
            hash: hash("state entry", &(key, value)),
        });
        let mut leaves = Vec::from_iter(leaves);
        let is_inside = leaves.iter().all(|leaf| leaf.bucket >> height == self.index);
        if !is_inside || self.index >> self.depth != 0 || self.siblings.len() != self.depth {
            return None;
        }
        let mut node = match &self.range {
            Some(range) => path_root(range, leaves.iter().map(|leaf| leaf.hash).collect())?,
            None => {
                leaves.sort_by_key(|leaf| (leaf.bucket, leaf.key));
                node_above(&leaves, height)
            }
        };
        for (level, sibling) in self.siblings.iter().enumerate() {
            let is_left = self.index >> level & 1 == 0;
            node = if is_left { merkle_node(node, *sibling) } else { merkle_node(*sibling, node) };
        }
        Some(merkle_seal(BUCKETS, node))
    }
}

struct Leaf {
    bucket: usize,
    key: StateKey,
    hash: Hash,
}

/// Returns the node at this height above the buckets of sorted leaves.
fn node_above(leaves: &[Leaf], height: usize) -> Hash {
    static EMPTY: LazyLock<Vec<Hash>> = LazyLock::new(crate::oracle::state::empty_subtrees);
    if leaves.is_empty() {
        return EMPTY[height];
    }
    let Some(below) = height.checked_sub(1) else {
        return merkle_root(leaves.iter().map(|leaf| leaf.hash).collect());
    };
    let (left, right) =
        leaves.split_at(leaves.partition_point(|leaf| leaf.bucket >> below & 1 == 0));
    merkle_node(node_above(left, below), node_above(right, below))
}
