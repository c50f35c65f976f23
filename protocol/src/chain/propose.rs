//! Builds the body that a leader proposes: valid content only, round-robin by sender.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::admission::weight;
use super::allowance::{Budget, Funding};
use super::body::{BODY_COINS, BODY_RECORDS_TARGET_BYTES, BODY_ROLLS, Body};
use super::demand::LIGHT_WEIGHT;
use super::execute::Execution;
use super::memo::Memo;
use super::mempool::{Mempool, SENDER_WEIGHT};
use super::{Rejection, SignedTransaction, TableId};
use crate::beacon::CoinProof;
use crate::beacon::generation::{SignedRecord, VerifiedRecord};
use crate::block::{BlockHash, Commitments};
use crate::identity::PeerId;
use crate::wire::{List, encode, limits};

/// Maximum size of the length prefixes of a body's four lists.
const LENGTHS_BYTES: usize = 8;

/// Maximum size of the length prefix of a transaction or record in a body.
const LENGTH_BYTES: usize = 2;

/// A lower bound of a transaction's size: its sender's key and its signature.
const MIN_TRANSACTION_BYTES: usize = 32 + 64;

/// Maximum number of transactions that a leader tries per block, including rejected ones.
const ATTEMPTS: usize = 2048;

/// Maximum weight of the heavy transactions that it tries: about 100 ms. Light ones do not count,
/// so that a crowded table cannot displace them.
pub(super) const HEAVY_WEIGHT: u64 = 4096;

/// The pending content for a block, except coins.
pub(super) struct Content<'a> {
    pub(super) records: Vec<&'a VerifiedRecord>,
    pub(super) mempool: &'a Mempool,
    pub(super) budget: Budget<'a>,
    /// Whether the block's time is stale because the network was idle. Transactions that start a
    /// timer then wait for the next block, so that players get their full time.
    pub(super) is_time_stale: bool,
    /// Whether each validator's first transaction is taken unpaid, if it changes the validators.
    pub(super) takes_urgent: bool,
    /// The tables at which a house roll is due.
    pub(super) due: Vec<TableId>,
    /// The body size, in bytes, up to which transactions are added.
    pub(super) limit: usize,
}

/// Builds a body on `parent` from those of `coins` that rolls wait for, and from `waiting`.
pub(super) fn propose(
    mut block: Execution<'_>,
    parent: &BlockHash,
    coins: Vec<CoinProof>,
    waiting: Option<Content<'_>>,
    memo: &mut Memo,
) -> (Body, Commitments) {
    let fits = "counted while they were chosen";
    let (coins, size) = add_coins(&mut block, coins, memo);
    let (records, transactions, rolls) = match waiting {
        Some(mut content) => {
            let (records, size) = add_records(&mut block, &content.records, size, memo);
            let transactions = add_transactions(&mut block, &mut content, parent, size);
            (records, transactions, add_house_rolls(&mut block, content.due))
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
fn add_coins(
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

/// Selects DKG records: always one, and more while there is room. The rest come first in the next
/// block.
fn add_records(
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
fn add_transactions(
    block: &mut Execution<'_>,
    content: &mut Content<'_>,
    parent: &BlockHash,
    mut size: usize,
) -> Vec<SignedTransaction> {
    let Content { mempool, budget, is_time_stale, takes_urgent, limit, .. } = content;
    let (mut chosen, mut attempts, mut heavy) = (Vec::new(), 0, 0);
    let queues = mempool
        .senders(PeerId(parent.0))
        .into_iter()
        .map(|peer| (peer, mempool.queue(&peer, block.nonce(&peer), block.slot().height), 0));
    let mut turns: VecDeque<_> = queues.collect();
    while let Some((peer, mut queue, mut tried)) = turns.pop_front() {
        if chosen.len() == limits::BLOCK_TRANSACTIONS || size + MIN_TRANSACTION_BYTES > *limit {
            break;
        }
        // A turn lasts until a transaction is valid. If one has to wait, so do all after it: a
        // later nonce would invalidate it for ever.
        while let Some(transaction) = queue.next() {
            let bytes = transaction.signed().size();
            let weight = weight(block.below.base, transaction);
            let is_heavy = weight > LIGHT_WEIGHT;
            let has_room = size + bytes + LENGTH_BYTES <= *limit
                && attempts < ATTEMPTS
                && tried < SENDER_WEIGHT
                && (!is_heavy || heavy < HEAVY_WEIGHT);
            let may_go = match budget.funding(&peer, bytes as u64) {
                Some(Funding::Own) => {
                    !(*is_time_stale && block.starts_timer(transaction.transaction()))
                }
                // It would lose its turn by waiting.
                Some(Funding::Shared) => true,
                None => tried == 0 && *takes_urgent && mempool.is_urgent(transaction),
            };
            if !has_room || !may_go {
                break;
            }
            attempts += 1;
            tried += weight;
            heavy += if is_heavy { weight } else { 0 };
            match block.transaction(transaction) {
                Ok(()) => {
                    chosen.push(transaction.signed().clone());
                    size += bytes + LENGTH_BYTES;
                    budget.charge(peer, bytes as u64, 0);
                    turns.push_back((peer, queue, tried));
                    break;
                }
                Err(Rejection::NoRoom) => break,
                Err(_) => {}
            }
        }
    }
    chosen
}

/// Executes the house rolls that are due. Where their work is limited, the most overdue go first,
/// so that crowded tables cannot starve others.
fn add_house_rolls(block: &mut Execution<'_>, mut due: Vec<TableId>) -> Vec<TableId> {
    if block.has_limits() {
        due.sort_by_cached_key(|id| block.writes.table(*id).map(|entry| entry.table.deadline()));
    }
    due.into_iter().filter(|table| block.house_roll(*table).is_ok()).take(BODY_ROLLS).collect()
}
