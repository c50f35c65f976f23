//! The mempool: pending transactions by sender and nonce, and their eviction order.
//!
//! Included transactions are removed only on finalization, as other blocks may be dropped. When the
//! mempool is over a limit, the sender with the lowest [`Rank`] loses its highest nonce, so that
//! eviction leaves no gap. Local commands and a validator's first few are never evicted.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::ops::Bound;

use super::{
    Item, Nonce, Operation, Rejection, SignedTransaction, Transaction, TransactionId,
    VerifiedTransaction,
};
use crate::block::Height;
use crate::collections::{SortedMap, SortedSet};
use crate::craps::Chips;
use crate::identity::PeerId;
use crate::ledger::Account;
use crate::wire::{Hash, limits};

/// Maximum number of pending transactions.
pub(super) const TRANSACTIONS: usize = 4096;

/// Maximum total weight. This limits memory, as a transaction weighs at least its size in KiB.
const WEIGHT: u64 = 16 * 1024;

/// Maximum weight of senders that are not [`Readiness::Ready`]. Every block retries them.
pub(super) const DEFERRED_WEIGHT: u64 = 1024;

/// The pending weight of one sender from which its further transactions are rejected.
pub(super) const SENDER_WEIGHT: u64 = 1024;

/// Maximum transactions per sender: twice the limit of its own node, which may be a block ahead.
const PER_SENDER: usize = 2 * limits::BLOCK_TRANSACTIONS_PER_ACCOUNT;

/// The number of mempool slots reserved for each validator.
pub(super) const RESERVED: usize = 4;

/// The number of executable transactions and unfinished signature checks that counts as congestion.
/// It includes those in blocks that are not final yet, so fewer would keep blocks small. More would
/// make everyone wait, on a slow network for longer than drivers hold frames back.
pub(crate) const CONGESTED: usize = limits::BLOCK_TRANSACTIONS;

/// The number of blocks that a transaction waits for a missing earlier nonce, which may still be in
/// transit.
const GAP_BLOCKS: u64 = 4;

/// The reason why a transaction was not added to the mempool, which is left unchanged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MempoolError {
    /// It is already pending.
    #[error("it is already pending")]
    Known,
    /// It conflicts with the finalized state or with a pending transaction.
    #[error(transparent)]
    Rejected(Rejection),
    /// Too many transactions are pending, in total or from this sender.
    #[error("too many transactions are pending")]
    Full,
}

/// Whether a sender could have a transaction in the next block, as of the last check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Readiness {
    /// It could, or it has not been checked.
    Ready,
    /// It could, but only from the shared allowance.
    Shared,
    /// It has used up its allowance, and the shared one is used up, too.
    Paced,
    /// A transaction will be valid at a later time, and none is now.
    Early,
    /// None of its transactions is valid.
    Blocked,
}

/// The properties of a sender that decide how much room it gets.
#[derive(Clone, Copy, Debug)]
pub(super) struct Claim {
    pub(super) peer: PeerId,
    /// Its balance in the finalized state.
    pub(super) chips: Chips,
    /// Whether it is a validator, or its only transaction approves that it becomes one.
    pub(super) is_validator: bool,
}

/// A sender's position in the eviction order, lowest first. Splitting a flood over many accounts
/// lowers the size of each, but also its chips.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    is_ready: bool,
    size: Reverse<u64>,
    chips: Chips,
}

/// Totals over senders. Those within their reserved room do not count, so they cannot use up that
/// of others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Load {
    count: usize,
    weight: u64,
    /// The number of transactions of ready senders, and the weight of all others.
    ready: usize,
    deferred_weight: u64,
    /// The number of senders that have reached their own limit.
    full_senders: usize,
}

/// The pending transactions.
#[derive(Clone, Debug, Default)]
pub(super) struct Mempool {
    by_sender: SortedMap<PeerId, Sender>,
    by_id: SortedMap<TransactionId, (PeerId, Nonce)>,
    /// Transaction ids by Merkle leaf, for reconstructing bodies from outlines.
    by_leaf: SortedMap<Hash, TransactionId>,
    /// The senders whose last transaction may be evicted.
    evictable: SortedSet<(Rank, PeerId)>,
    load: Load,
    evictions: u64,
    /// The last relayed and the last pinned transaction that were re-announced.
    offered: [Option<TransactionId>; 2],
}

#[derive(Clone, Debug)]
struct Sender {
    claim: Claim,
    readiness: Readiness,
    /// Boxed, because most senders have one, and a map allocates room for eleven.
    pending: SortedMap<Nonce, Box<Pending>>,
    weight: u64,
}

#[derive(Clone, Debug)]
struct Pending {
    /// Shared with the cache of verified transactions.
    transaction: Arc<VerifiedTransaction>,
    leaf: Hash,
    /// The finalized height when it arrived.
    since: Height,
    weight: u64,
    is_pinned: bool,
    /// Whether it has caused demand for a block.
    was_content: bool,
    /// Whether it arrived by unicast, and has not been relayed since.
    awaits_relay: bool,
}

impl Mempool {
    pub(super) fn len(&self) -> usize {
        self.by_id.len()
    }

    /// The number of transactions of ready senders.
    pub(super) const fn ready_count(&self) -> usize {
        self.load.ready
    }

    pub(super) fn contains(&self, id: &TransactionId) -> bool {
        self.by_id.contains_key(id)
    }

    pub(super) fn get(&self, id: &TransactionId) -> Option<&VerifiedTransaction> {
        let (peer, nonce) = self.by_id.get(id)?;
        self.at(peer, *nonce)
    }

    /// The transaction with this Merkle leaf.
    pub(super) fn named(&self, leaf: &Hash) -> Option<&SignedTransaction> {
        self.get(self.by_leaf.get(leaf)?).map(VerifiedTransaction::signed)
    }

    /// The pending transaction with this nonce.
    pub(super) fn at(&self, peer: &PeerId, nonce: Nonce) -> Option<&VerifiedTransaction> {
        self.by_sender.get(peer)?.pending.get(&nonce).map(|pending| &*pending.transaction)
    }

    /// The total weight of a sender's transactions.
    pub(super) fn weight_of(&self, peer: &PeerId) -> u64 {
        self.by_sender.get(peer).map_or(0, |sender| sender.weight)
    }

    pub(super) fn readiness(&self, peer: &PeerId) -> Option<Readiness> {
        self.by_sender.get(peer).map(|sender| sender.readiness)
    }

    /// Whether this sender's next transaction would use the room that is reserved for validators.
    pub(super) fn is_reserved(&self, claim: &Claim) -> bool {
        claim.is_validator
            && self.by_sender.get(&claim.peer).is_none_or(|sender| sender.pending.len() < RESERVED)
    }

    /// Whether a transaction changes the validators and comes from one, so that it gets a turn
    /// even if it cannot be paid for.
    pub(super) fn is_urgent(&self, transaction: &VerifiedTransaction) -> bool {
        let Transaction { sender, operation, .. } = transaction.transaction();
        matches!(
            operation,
            Operation::Propose { .. }
                | Operation::Approve { .. }
                | Operation::WithdrawApproval { .. }
                | Operation::Accuse { .. }
        ) && self.by_sender.get(&sender.peer).is_some_and(|sender| sender.claim.is_validator)
    }

    /// Whether [`has_room`](Self::has_room) holds for every sender and a weight of 1.
    pub(super) const fn has_room_for_anyone(&self) -> bool {
        self.load.full_senders == 0 && self.load.count < TRANSACTIONS && self.load.weight < WEIGHT
    }

    /// Whether another transaction of this sender and weight fits, if necessary by evicting a lower
    /// rank.
    pub(super) fn has_room(&self, claim: &Claim, more: u64) -> bool {
        let sender = self.by_sender.get(&claim.peer);
        if sender.is_some_and(Sender::is_full) {
            return false;
        }
        if self.is_reserved(claim)
            || (self.load.count < TRANSACTIONS && self.load.weight + more <= WEIGHT)
        {
            return true;
        }
        let is_ready = sender.is_none_or(|sender| sender.readiness == Readiness::Ready);
        let (count, weight) = sender.map_or((0, 0), |sender| (sender.pending.len(), sender.weight));
        let rank = Rank::new(is_ready, count + 1, weight + more, claim.chips);
        !self.is_overfull() && self.evictable.first().is_some_and(|(lowest, _)| *lowest < rank)
    }

    /// Adds a transaction with an unused nonce, for which there [is room](Self::has_room).
    /// [`victim`](Self::victim) then yields the transactions to evict for it.
    pub(super) fn insert(
        &mut self,
        transaction: Arc<VerifiedTransaction>,
        claim: Claim,
        weight: u64,
        finalized: Height,
    ) {
        let (id, nonce) = (transaction.id(), transaction.transaction().nonce);
        let leaf = Item::Transaction(transaction.signed()).leaf();
        self.by_id.insert(id, (claim.peer, nonce));
        self.by_leaf.insert(leaf, id);
        self.by_sender.entry(claim.peer).or_insert_with(|| Sender {
            claim,
            readiness: Readiness::Ready,
            pending: SortedMap::new(),
            weight: 0,
        });
        self.update(&claim.peer, |sender| {
            sender.claim = claim;
            sender.weight += weight;
            let pending = Pending {
                transaction,
                leaf,
                since: finalized,
                weight,
                is_pinned: false,
                was_content: false,
                awaits_relay: false,
            };
            sender.pending.insert(nonce, Box::new(pending));
        });
    }

    pub(super) fn remove(&mut self, id: &TransactionId) -> Option<Arc<VerifiedTransaction>> {
        let (peer, nonce) = self.by_id.remove(id)?;
        let pending = self.update(&peer, |sender| {
            let pending = sender.pending.remove(&nonce)?;
            sender.weight -= pending.weight;
            Some(pending)
        })??;
        self.by_leaf.remove(&pending.leaf);
        Some(pending.transaction)
    }

    /// Removes a transaction that could still be included.
    pub(super) fn evict(&mut self, id: &TransactionId) -> Option<VerifiedTransaction> {
        let transaction = self.remove(id)?;
        self.evictions += 1;
        Some(Arc::unwrap_or_clone(transaction))
    }

    pub(super) const fn evictions(&self) -> u64 {
        self.evictions
    }

    /// Protects a transaction from eviction.
    pub(super) fn pin(&mut self, id: &TransactionId) {
        let Some((peer, nonce)) = self.by_id.get(id).copied() else { return };
        self.update(&peer, |sender| {
            sender.pending.entry(nonce).and_modify(|pending| pending.is_pinned = true);
        });
    }

    /// Records that a transaction has caused demand for a block.
    pub(super) fn note_content(&mut self, peer: &PeerId, nonce: Nonce) {
        if let Some(pending) =
            self.by_sender.get_mut(peer).and_then(|sender| sender.pending.get_mut(&nonce))
        {
            pending.was_content = true;
        }
    }

    /// Sets whether this very copy of a transaction still has to be relayed. Returns whether it
    /// had.
    pub(super) fn set_awaits_relay(&mut self, signed: &SignedTransaction, awaits: bool) -> bool {
        let Some((peer, nonce)) = self.by_id.get(&signed.id()) else { return false };
        let pending = self.by_sender.get_mut(peer).and_then(|sender| sender.pending.get_mut(nonce));
        let Some(pending) = pending else { return false };
        // An id does not cover the signature, so this may be another copy.
        if pending.transaction.signed() != signed {
            return false;
        }
        core::mem::replace(&mut pending.awaits_relay, awaits)
    }

    /// The sender of a transaction, if the transaction has caused demand for a block.
    pub(super) fn sender_if_content(&self, id: &TransactionId) -> Option<PeerId> {
        let (peer, nonce) = self.by_id.get(id)?;
        self.by_sender.get(peer)?.pending.get(nonce)?.was_content.then_some(*peer)
    }

    pub(super) fn set_readiness(&mut self, peer: &PeerId, readiness: Readiness) {
        if self.readiness(peer) != Some(readiness) {
            self.update(peer, |sender| sender.readiness = readiness);
        }
    }

    /// The next transaction to evict, while the mempool is over a limit.
    pub(super) fn victim(&self) -> Option<TransactionId> {
        // This runs after every event, so the totals are tested before the tree is read.
        if !self.is_overfull() && self.load.deferred_weight <= DEFERRED_WEIGHT {
            return None;
        }
        let (rank, peer) = self.evictable.first()?;
        if rank.is_ready && !self.is_overfull() {
            return None;
        }
        Some(self.by_sender.get(peer)?.pending.values().next_back()?.transaction.id())
    }

    /// The senders that may have no valid transaction, each with its unpinned ones that arrived at
    /// or before the finalized height `until`.
    pub(super) fn stuck(&self, until: Height) -> Vec<(PeerId, SortedSet<TransactionId>)> {
        let is_stuck = |sender: &&Sender| sender.readiness != Readiness::Ready;
        let senders = self.by_sender.values().filter(is_stuck).map(|sender| {
            let old = sender
                .pending
                .values()
                .filter(|pending| !pending.is_pinned && pending.since <= until);
            (
                sender.claim.peer,
                old.map(|pending| pending.transaction.id()).collect::<SortedSet<_>>(),
            )
        });
        senders.filter(|(_, old)| !old.is_empty()).collect()
    }

    /// The next free nonce after those used and pending.
    pub(super) fn next_nonce(&self, peer: &PeerId, account: &Account) -> Nonce {
        let pending = self.by_sender.get(peer).and_then(|sender| sender.pending.keys().next_back());
        let last = pending.copied().unwrap_or_default().max(account.nonce);
        Nonce(last.0.saturating_add(1))
    }

    /// All senders in the order in which a leader serves them: validators, other ready senders, and
    /// the rest. Each group starts at `first` and wraps around.
    pub(super) fn senders(&self, first: PeerId) -> Vec<PeerId> {
        let (from, before) = (self.by_sender.range(first..), self.by_sender.range(..first));
        let mut senders: Vec<&Sender> = from.chain(before).map(|(_, sender)| sender).collect();
        senders.sort_by_key(|sender| {
            (
                sender.readiness != Readiness::Ready,
                sender.readiness != Readiness::Shared,
                !sender.claim.is_validator,
            )
        });
        senders.into_iter().map(|sender| sender.claim.peer).collect()
    }

    /// The transactions of a sender to try in the block at `height`, after the last used nonce
    /// `used`. Stops at a gap in the nonces while the missing transaction may still arrive.
    pub(super) fn queue(
        &self,
        peer: &PeerId,
        used: Nonce,
        height: Height,
    ) -> impl Iterator<Item = &VerifiedTransaction> + use<'_> {
        let pending = self.by_sender.get(peer).into_iter().flat_map(move |sender| {
            sender.pending.range((Bound::Excluded(used), Bound::Unbounded))
        });
        let mut rest = pending.clone();
        pending.scan(used, move |last, (nonce, pending)| {
            // A gap is as old as the oldest transaction after it, so new ones cannot prolong the
            // wait.
            let is_recent = |since: Height| height.0 < since.0.saturating_add(GAP_BLOCKS);
            let waits = nonce.0 > last.0.saturating_add(1)
                && rest.clone().all(|(_, later)| is_recent(later.since));
            *last = *nonce;
            rest.next();
            (!waits).then_some(&*pending.transaction)
        })
    }

    /// The pending transactions of one sender, by nonce.
    pub(super) fn of(&self, peer: &PeerId) -> impl Iterator<Item = &VerifiedTransaction> + use<'_> {
        let pending =
            self.by_sender.get(peer).into_iter().flat_map(|sender| sender.pending.values());
        pending.map(|pending| &*pending.transaction)
    }

    /// Each sender with its pending transactions, by nonce.
    pub(super) fn by_sender(
        &self,
    ) -> impl Iterator<Item = (&PeerId, impl Iterator<Item = &VerifiedTransaction>)> {
        let senders = self.by_sender.iter();
        senders.map(|(peer, sender)| {
            (peer, sender.pending.values().map(|pending| &*pending.transaction))
        })
    }

    /// All pending transactions, by sender and nonce.
    pub(super) fn iter(&self) -> impl Iterator<Item = &VerifiedTransaction> {
        let pending = self.by_sender.values().flat_map(|sender| sender.pending.values());
        pending.map(|pending| &*pending.transaction)
    }

    /// The next `count` transactions to re-announce to neighbours, pinned ones first. Each call
    /// continues where the last one stopped. Those of blocked senders are omitted unless pinned:
    /// otherwise neighbours would keep restoring what the others evict.
    pub(super) fn offer(&mut self, count: usize) -> Vec<VerifiedTransaction> {
        // A quarter is left for relayed transactions, so that pinned ones cannot starve them.
        let pinned = self.next_offers(true, count - count / 4);
        let relayed = self.next_offers(false, count - pinned.len());
        pinned.into_iter().chain(relayed).collect()
    }

    fn next_offers(&mut self, pinned: bool, count: usize) -> Vec<VerifiedTransaction> {
        let last = self.offered[usize::from(pinned)];
        let after =
            self.by_id.range((last.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
        let all = after.chain(self.by_id.iter()).take(self.len());
        let offers = all.filter_map(|(_, (peer, nonce))| {
            let sender = self.by_sender.get(peer)?;
            let pending = sender.pending.get(nonce)?;
            if pending.is_pinned != pinned || (!pinned && sender.readiness == Readiness::Blocked) {
                return None;
            }
            Some((*pending.transaction).clone())
        });
        let offers: Vec<VerifiedTransaction> = offers.take(count).collect();
        self.offered[usize::from(pinned)] = offers.last().map(VerifiedTransaction::id).or(last);
        offers
    }

    fn is_overfull(&self) -> bool {
        self.load.count > TRANSACTIONS || self.load.weight > WEIGHT
    }

    /// Changes a sender and keeps the totals and the eviction order in step.
    fn update<T>(&mut self, peer: &PeerId, change: impl FnOnce(&mut Sender) -> T) -> Option<T> {
        let sender = self.by_sender.get_mut(peer)?;
        let before = sender.load();
        if sender.is_evictable() {
            self.evictable.remove(&(sender.rank(), *peer));
        }
        let result = change(sender);
        self.load.replace(before, sender.load());
        if sender.is_evictable() {
            self.evictable.insert((sender.rank(), *peer));
        } else if sender.pending.is_empty() {
            self.by_sender.remove(peer);
        }
        Some(result)
    }
}

impl Rank {
    /// Ordinary transactions count as one each, however many bets are on their table.
    const fn new(is_ready: bool, count: usize, weight: u64, chips: Chips) -> Self {
        Self { is_ready, size: Reverse(count as u64 + weight / 16), chips }
    }
}

impl Load {
    const fn replace(&mut self, before: Self, after: Self) {
        self.count = self.count + after.count - before.count;
        self.weight = self.weight + after.weight - before.weight;
        self.ready = self.ready + after.ready - before.ready;
        self.deferred_weight =
            self.deferred_weight + after.deferred_weight - before.deferred_weight;
        self.full_senders = self.full_senders + after.full_senders - before.full_senders;
    }
}

impl Sender {
    fn rank(&self) -> Rank {
        Rank::new(
            self.readiness == Readiness::Ready,
            self.pending.len(),
            self.weight,
            self.claim.chips,
        )
    }

    fn load(&self) -> Load {
        let (count, weight) =
            if self.is_reserved() { (0, 0) } else { (self.pending.len(), self.weight) };
        let is_ready = self.readiness == Readiness::Ready;
        let (ready, deferred_weight) = if is_ready { (count, 0) } else { (0, weight) };
        Load { count, weight, ready, deferred_weight, full_senders: usize::from(self.is_full()) }
    }

    fn is_full(&self) -> bool {
        self.pending.len() >= PER_SENDER || self.weight >= SENDER_WEIGHT
    }

    fn is_reserved(&self) -> bool {
        self.claim.is_validator && self.pending.len() <= RESERVED
    }

    fn is_evictable(&self) -> bool {
        !self.is_reserved() && self.pending.values().next_back().is_some_and(|last| !last.is_pinned)
    }
}
