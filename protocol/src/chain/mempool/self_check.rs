//! Recomputes the mempool's indexes, totals and next victim from its transactions, by the rules of
//! `docs/mempool.md`.

use core::cmp::Reverse;

use super::{Load, Mempool, Readiness, Sender};
use crate::chain::TransactionId;
use crate::identity::PeerId;
use crate::self_check::{Checked, at_most, counted, ensure};

const MAX_TRANSACTIONS: usize = 4096;
const MAX_WEIGHT: u64 = 16_384;
const MAX_DEFERRED_WEIGHT: u64 = 1024;
const MAX_SENDER_TRANSACTIONS: usize = 128;
const MAX_SENDER_WEIGHT: u64 = 1024;
const RESERVED_PER_VALIDATOR: usize = 4;

impl Mempool {
    pub(crate) fn self_check(&self) -> Checked {
        let mut transactions = 0;
        for (peer, sender) in &self.by_sender {
            self.check_sender(peer, sender)?;
            transactions += sender.pending.len();
        }
        counted("transactions by id", self.by_id.len(), transactions)?;
        counted("transactions by leaf", self.by_leaf.len(), transactions)?;
        let (recorded, actual) = (self.load, self.actual_load());
        ensure!(recorded == actual, "the mempool records {recorded:?}, but has {actual:?}");
        self.check_eviction_order()
    }

    pub(crate) fn is_pinned(&self, id: &TransactionId) -> bool {
        let pending = |(peer, nonce)| self.by_sender.get(&peer)?.pending.get(&nonce);
        self.by_id.get(id).copied().and_then(pending).is_some_and(|pending| pending.is_pinned)
    }

    fn check_sender(&self, peer: &PeerId, sender: &Sender) -> Checked {
        ensure!(!sender.pending.is_empty(), "a sender outlives its pending transactions");
        at_most("transactions of one sender", sender.pending.len(), MAX_SENDER_TRANSACTIONS)?;
        let weight: u64 = sender.pending.values().map(|pending| pending.weight).sum();
        ensure!(sender.weight == weight, "a sender of weight {weight} counts {}", sender.weight);
        for (nonce, pending) in &sender.pending {
            let id = pending.transaction.id();
            let is_indexed = self.by_id.get(&id) == Some(&(*peer, *nonce))
                && self.by_leaf.get(&pending.leaf) == Some(&id);
            ensure!(is_indexed, "a pending transaction is not indexed by its id and its leaf");
        }
        Ok(())
    }

    fn actual_load(&self) -> Load {
        let mut load = Load::default();
        for sender in self.by_sender.values() {
            let count = sender.pending.len();
            if count >= MAX_SENDER_TRANSACTIONS || sender.weight >= MAX_SENDER_WEIGHT {
                load.full_senders += 1;
            }
            if uses_reserved_room(sender) {
                continue;
            }
            load.count += count;
            load.weight += sender.weight;
            if sender.readiness == Readiness::Ready {
                load.ready += count;
            } else {
                load.deferred_weight += sender.weight;
            }
        }
        load
    }

    fn check_eviction_order(&self) -> Checked {
        let evictable = || self.by_sender.values().filter(|sender| may_lose_last(sender));
        counted("evictable senders", self.evictable.len(), evictable().count())?;
        for sender in evictable() {
            let is_ranked = self.evictable.contains(&(sender.rank(), sender.claim.peer));
            ensure!(is_ranked, "a sender has a stale place in the eviction order");
        }
        let lowest = evictable().min_by_key(|sender| {
            let size = sender.pending.len() as u64 + sender.weight / 16;
            (sender.readiness == Readiness::Ready, Reverse(size), sender.claim.chips)
        });
        let first = self.evictable.first().map(|(_, peer)| *peer);
        let is_in_order = first == lowest.map(|sender| sender.claim.peer);
        ensure!(is_in_order, "the eviction order does not start with the lowest-ranked sender");

        let Load { count, weight, deferred_weight, .. } = self.load;
        let victim = lowest.filter(|sender| {
            count > MAX_TRANSACTIONS
                || weight > MAX_WEIGHT
                || sender.readiness != Readiness::Ready && deferred_weight > MAX_DEFERRED_WEIGHT
        });
        let victim = victim.and_then(|sender| sender.pending.values().next_back());
        let is_expected = self.victim() == victim.map(|pending| pending.transaction.id());
        ensure!(is_expected, "the mempool evicts at other limits, or another transaction");
        Ok(())
    }
}

fn uses_reserved_room(sender: &Sender) -> bool {
    sender.claim.is_validator && sender.pending.len() <= RESERVED_PER_VALIDATOR
}

fn may_lose_last(sender: &Sender) -> bool {
    let last = sender.pending.values().next_back();
    !uses_reserved_room(sender) && last.is_some_and(|last| !last.is_pinned)
}
