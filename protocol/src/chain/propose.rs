//! Builds the body that a leader proposes: valid content only, with senders taking turns.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::body::{BODY_COINS, BODY_RECORDS_TARGET_BYTES, BODY_ROLLS, Body};
use super::execute::Execution;
use super::memo::Memo;
use super::mempool::Mempool;
use super::{Rejection, SignedTransaction, TableId, VerifiedTransaction};
use crate::beacon::CoinProof;
use crate::beacon::generation::{SignedRecord, VerifiedRecord};
use crate::block::{BlockHash, Commitments};
use crate::identity::PeerId;
use crate::wire::{List, encode, limits};

/// Bytes of the lengths of a body's four lists, at most.
const LENGTHS_BYTES: usize = 8;

/// Bytes of the length of a transaction or a record in a body, at most.
const LENGTH_BYTES: usize = 2;

/// Builds a body on `parent`: those of `coins` that rolls wait for and, with `waiting`, also
/// records of the key generation, transactions, and rolls of the tables where the house has to throw.
pub(super) fn propose(
    mut block: Execution<'_>,
    parent: &BlockHash,
    coins: Vec<CoinProof>,
    waiting: Option<(Vec<&VerifiedRecord>, &Mempool, Vec<TableId>)>,
    memo: &mut Memo,
) -> (Body, Commitments) {
    let fits = "counted while they were chosen";
    let (coins, size) = record(&mut block, coins, memo);
    let (records, transactions, rolls) = match waiting {
        Some((records, mempool, due)) => {
            let (records, size) = generate(&mut block, &records, size, memo);
            (records, fill(&mut block, mempool, parent, size), roll(&mut block, due))
        }
        None => (Vec::new(), Vec::new(), Vec::new()),
    };
    let body = Body {
        coins: List::new(coins).expect(fits),
        key_generation: List::new(records).expect(fits),
        transactions: List::new(transactions).expect(fits),
        rolls: List::new(rolls).expect(fits),
    };
    let outcome = block.finish(body.root(), memo);
    (body, outcome.commitments)
}

/// Records the coins that rolls wait for: always one, and more while there is room.
fn record(
    block: &mut Execution<'_>,
    coins: Vec<CoinProof>,
    memo: &mut Memo,
) -> (Vec<CoinProof>, usize) {
    let (mut chosen, mut size) = (Vec::new(), LENGTHS_BYTES);
    for coin in coins {
        let after = size + encode(&coin).len();
        let room =
            chosen.is_empty() || (after <= limits::BODY_TARGET_BYTES && chosen.len() < BODY_COINS);
        if room && block.record(&coin, memo).is_ok() {
            chosen.push(coin);
            size = after;
        }
    }
    (chosen, size)
}

/// Takes records of the key generation: always one, and more while there is room. The rest comes
/// first in the next block.
fn generate(
    block: &mut Execution<'_>,
    records: &[&VerifiedRecord],
    mut size: usize,
    memo: &mut Memo,
) -> (Vec<SignedRecord>, usize) {
    let (mut chosen, mut bytes) = (Vec::new(), 0);
    for record in records {
        let more = record.signed().size() + LENGTH_BYTES;
        let room = chosen.is_empty() || bytes + more <= BODY_RECORDS_TARGET_BYTES;
        if room && block.include_record(record, memo) {
            chosen.push(record.signed().clone());
            bytes += more;
            size += more;
        }
    }
    (chosen, size)
}

/// Takes transactions from the senders in turn. The first sender differs from block to block.
fn fill(
    block: &mut Execution<'_>,
    mempool: &Mempool,
    parent: &BlockHash,
    mut size: usize,
) -> Vec<SignedTransaction> {
    let mut chosen = Vec::new();
    let mut turns: VecDeque<VecDeque<&VerifiedTransaction>> = mempool
        .senders(PeerId(parent.0))
        .filter_map(|peer| {
            let used = block.nonce(&peer)?;
            let (queue, _) = mempool.queue(&peer, used, block.slot().height);
            Some(VecDeque::from(queue))
        })
        .collect();
    while let Some(mut queue) = turns.pop_front() {
        let Some(transaction) = queue.pop_front() else { continue };
        let after = size + transaction.signed().size() + LENGTH_BYTES;
        if after > limits::BODY_TARGET_BYTES {
            // Drop the sender's whole queue: a later nonce would invalidate this one for ever.
            continue;
        }
        match block.transaction(transaction) {
            Ok(()) => {
                chosen.push(transaction.signed().clone());
                size = after;
            }
            Err(Rejection::NoRoom) => continue,
            Err(_) => {}
        }
        turns.push_back(queue);
    }
    chosen
}

/// Throws the dice of the tables where the house has to.
fn roll(block: &mut Execution<'_>, due: Vec<TableId>) -> Vec<TableId> {
    due.into_iter().filter(|table| block.roll(*table, None).is_ok()).take(BODY_ROLLS).collect()
}
