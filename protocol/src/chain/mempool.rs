//! Pending transactions, by sender and nonce, and the order in which they are evicted.
//!
//! Only final blocks remove included transactions, because other blocks may still be dropped. When
//! the mempool is over a limit, the sender with the lowest [`Rank`] loses its highest nonce, so that
//! eviction leaves no gap. The node's own commands and a validator's first few are never evicted.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::fmt;
use core::ops::Bound;

use super::{Item, Nonce, Rejection, SignedTransaction, TransactionId, VerifiedTransaction};
use crate::block::Height;
use crate::craps::Chips;
use crate::identity::PeerId;
use crate::ledger::Account;
use crate::wire::{Hash, limits};

/// The most pending transactions.
pub(super) const TRANSACTIONS: usize = 4096;

/// The most total weight. A weight is at least a transaction's size in KiB, so this limits memory.
const WEIGHT: u64 = 16 * 1024;

/// The most weight of senders that are not [`Readiness::Ready`]. Every block tries them again.
pub(super) const DEFERRED_WEIGHT: u64 = 1024;

/// The weight of one sender's transactions from which further ones are refused.
pub(super) const SENDER_WEIGHT: u64 = 1024;

/// The most transactions of one sender: twice what its own node accepts, which may be a block ahead.
const PER_SENDER: usize = 2 * limits::BLOCK_TRANSACTIONS_PER_ACCOUNT;

/// The transactions of a validator for which there is always room.
pub(super) const RESERVED: usize = 4;

/// Executable transactions from which the network counts as congested: more than a full block.
pub(crate) const CONGESTED: usize = 640;

/// For how many blocks a transaction waits for a missing earlier nonce, which may still be on its
/// way through the mesh.
const GAP_BLOCKS: u64 = 4;

/// Why a transaction was not added to the mempool. Nothing has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SubmitRefusal {
    /// It is already pending.
    Known,
    /// It conflicts with the finalized state or with a pending transaction.
    Rejected(Rejection),
    /// Too many transactions are pending, in total or from this sender.
    Full,
}

/// Whether a sender could have a transaction in the next block, as of the last check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Readiness {
    /// It could, or it has not been checked.
    Ready,
    /// It has used up its allowance.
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
    /// Whether it is a validator, or is proposed as one.
    pub(super) is_validator: bool,
}

/// A sender's place in the eviction order, lowest first. Splitting a flood over many accounts
/// lowers the weight of each, but also its chips.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    is_ready: bool,
    weight: Reverse<u64>,
    chips: Chips,
}

/// The pending transactions.
#[derive(Clone, Debug, Default)]
pub(super) struct Mempool {
    by_sender: BTreeMap<PeerId, Sender>,
    by_id: BTreeMap<TransactionId, (PeerId, Nonce)>,
    /// By Merkle leaf, as outlines name them.
    by_leaf: BTreeMap<Hash, TransactionId>,
    /// The senders whose last transaction may be evicted.
    evictable: BTreeSet<(Rank, PeerId)>,
    weight: u64,
    /// The number of transactions of ready senders, and the weight of all others.
    ready: usize,
    deferred_weight: u64,
    evictions: u64,
    /// The last transactions that were offered again: a relayed one, and a pinned one.
    offered: [Option<TransactionId>; 2],
}

#[derive(Clone, Debug)]
struct Sender {
    claim: Claim,
    readiness: Readiness,
    pending: BTreeMap<Nonce, Pending>,
    weight: u64,
}

#[derive(Clone, Debug)]
struct Pending {
    transaction: VerifiedTransaction,
    leaf: Hash,
    /// The finalized height when it arrived.
    since: Height,
    weight: u64,
    is_pinned: bool,
}

impl Mempool {
    pub(super) fn len(&self) -> usize {
        self.by_id.len()
    }

    pub(super) const fn is_congested(&self) -> bool {
        self.ready >= CONGESTED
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
        self.by_sender.get(peer)?.pending.get(&nonce).map(|pending| &pending.transaction)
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

    /// Whether another transaction of this sender fits, if necessary by evicting a lower rank.
    pub(super) fn has_room(&self, claim: &Claim) -> bool {
        let sender = self.by_sender.get(&claim.peer);
        let (count, weight) = sender.map_or((0, 0), |it| (it.pending.len(), it.weight));
        if count >= PER_SENDER || weight >= SENDER_WEIGHT {
            return false;
        }
        if self.is_reserved(claim) || (self.len() < TRANSACTIONS && self.weight < WEIGHT) {
            return true;
        }
        let is_ready = sender.is_none_or(|sender| sender.readiness == Readiness::Ready);
        let rank = Rank { is_ready, weight: Reverse(weight + 1), chips: claim.chips };
        !self.is_overfull() && self.evictable.first().is_some_and(|(lowest, _)| *lowest < rank)
    }

    /// Adds a transaction with an unused nonce, for which there [is room](Self::has_room).
    /// [`victim`](Self::victim) then names those that have to go for it.
    pub(super) fn insert(
        &mut self,
        transaction: VerifiedTransaction,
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
            pending: BTreeMap::new(),
            weight: 0,
        });
        self.update(&claim.peer, |sender| {
            let is_validator = claim.is_validator || sender.claim.is_validator;
            sender.claim = Claim { is_validator, ..claim };
            sender.weight += weight;
            let pending = Pending { transaction, leaf, since: finalized, weight, is_pinned: false };
            sender.pending.insert(nonce, pending);
        });
    }

    pub(super) fn remove(&mut self, id: &TransactionId) -> Option<VerifiedTransaction> {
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
        self.remove(id).inspect(|_| self.evictions += 1)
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

    pub(super) fn set_readiness(&mut self, peer: &PeerId, readiness: Readiness) {
        if self.readiness(peer) != Some(readiness) {
            self.update(peer, |sender| sender.readiness = readiness);
        }
    }

    /// The next transaction to evict, while the mempool is over a limit.
    pub(super) fn victim(&self) -> Option<TransactionId> {
        let (rank, peer) = self.evictable.first()?;
        let is_over =
            self.is_overfull() || (!rank.is_ready && self.deferred_weight > DEFERRED_WEIGHT);
        let last = self.by_sender.get(peer)?.pending.values().next_back()?;
        is_over.then(|| last.transaction.id())
    }

    /// The senders that have no valid transaction, each with its unpinned ones that arrived at or
    /// before the finalized height `until`.
    pub(super) fn stuck(&self, until: Height) -> Vec<(PeerId, BTreeSet<TransactionId>)> {
        let is_stuck = |it: &&Sender| matches!(it.readiness, Readiness::Early | Readiness::Blocked);
        let senders = self.by_sender.values().filter(is_stuck).map(|sender| {
            let old = sender.pending.values().filter(|it| !it.is_pinned && it.since <= until);
            (sender.claim.peer, old.map(|it| it.transaction.id()).collect::<BTreeSet<_>>())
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
        senders.sort_by_key(|it| (it.readiness != Readiness::Ready, !it.claim.is_validator));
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
        pending.scan(used, move |last, (nonce, pending)| {
            let follows_gap = nonce.0 > last.0.saturating_add(1);
            *last = *nonce;
            let waits = follows_gap && height.0 < pending.since.0.saturating_add(GAP_BLOCKS);
            (!waits).then_some(&pending.transaction)
        })
    }

    /// The pending transactions of one sender, by nonce.
    pub(super) fn of(&self, peer: &PeerId) -> impl Iterator<Item = &VerifiedTransaction> + use<'_> {
        let pending = self.by_sender.get(peer).into_iter().flat_map(|it| it.pending.values());
        pending.map(|pending| &pending.transaction)
    }

    /// All pending transactions, by sender and nonce.
    pub(super) fn iter(&self) -> impl Iterator<Item = &VerifiedTransaction> {
        let pending = self.by_sender.values().flat_map(|sender| sender.pending.values());
        pending.map(|pending| &pending.transaction)
    }

    /// The next `count` transactions to offer to neighbours again, pinned ones first. Each call
    /// continues after the last one. Those of blocked senders are left out unless they are pinned:
    /// otherwise neighbours would keep restoring what the others evict.
    pub(super) fn offer(&mut self, count: usize) -> Vec<VerifiedTransaction> {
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
            let pending = sender.pending.get(nonce).filter(|it| it.is_pinned == pinned)?;
            (pinned || sender.readiness != Readiness::Blocked).then(|| pending.transaction.clone())
        });
        let offers: Vec<VerifiedTransaction> = offers.take(count).collect();
        self.offered[usize::from(pinned)] = offers.last().map(VerifiedTransaction::id).or(last);
        offers
    }

    fn is_overfull(&self) -> bool {
        self.len() > TRANSACTIONS || self.weight > WEIGHT
    }

    /// Changes a sender and keeps the totals and the eviction order in step.
    fn update<T>(&mut self, peer: &PeerId, change: impl FnOnce(&mut Sender) -> T) -> Option<T> {
        let sender = self.by_sender.get_mut(peer)?;
        let (ready, deferred) = sender.load();
        self.evictable.remove(&(sender.rank(), *peer));
        self.weight -= sender.weight;
        self.ready -= ready;
        self.deferred_weight -= deferred;
        let result = change(sender);
        let (ready, deferred) = sender.load();
        self.weight += sender.weight;
        self.ready += ready;
        self.deferred_weight += deferred;
        if sender.is_evictable() {
            self.evictable.insert((sender.rank(), *peer));
        } else if sender.pending.is_empty() {
            self.by_sender.remove(peer);
        }
        Some(result)
    }
}

impl Sender {
    fn rank(&self) -> Rank {
        let is_ready = self.readiness == Readiness::Ready;
        Rank { is_ready, weight: Reverse(self.weight), chips: self.claim.chips }
    }

    /// Its contribution to [`Mempool::ready`] and [`Mempool::deferred_weight`].
    fn load(&self) -> (usize, u64) {
        match self.readiness {
            Readiness::Ready => (self.pending.len(), 0),
            Readiness::Paced | Readiness::Early | Readiness::Blocked => (0, self.weight),
        }
    }

    fn is_evictable(&self) -> bool {
        let is_reserved = self.claim.is_validator && self.pending.len() <= RESERVED;
        !is_reserved && self.pending.values().next_back().is_some_and(|last| !last.is_pinned)
    }
}

impl fmt::Display for SubmitRefusal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Known => formatter.write_str("it is already pending"),
            Self::Rejected(rejection) => rejection.fmt(formatter),
            Self::Full => formatter.write_str("too many transactions are pending"),
        }
    }
}

impl core::error::Error for SubmitRefusal {}
