//! Transaction signature checks that run outside the node. A check is requested, handed out in a
//! batch, and finished, which puts the verified transaction into the memo. Requests for the same
//! bytes and signature share one check, and a check that anybody waits for is never cancelled.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::{AuthenticationError, Body, Chain, Item, SignedTransaction, VerifiedTransaction};
use crate::collections::SortedMap;
use crate::identity::{KeyCache, NetworkId};
use crate::wire::Hash;

/// The number of unfinished checks above which those of a block are not queued.
const MAX_UNFINISHED: usize = 4096;

/// Identifies a check: the transaction's Merkle leaf, which covers its signature.
pub(crate) type CheckId = Hash;

/// The checks that are unfinished or held. Callers bound the number of held ones.
#[derive(Clone, Debug, Default)]
pub(super) struct Checks {
    entries: SortedMap<CheckId, Check>,
    /// The order in which checks are handed out. Ids that are no longer queued are skipped.
    queue: VecDeque<CheckId>,
    unfinished: usize,
}

#[derive(Clone, Debug)]
struct Check {
    signed: SignedTransaction,
    stage: Stage,
    /// The number of [`Chain::hold_check`] calls that are not released yet.
    holders: usize,
    is_for_block: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Queued,
    Running,
    Finished(Result<(), AuthenticationError>),
}

/// Transactions to verify, with everything needed for that.
#[derive(Debug)]
pub(crate) struct CheckBatch {
    network: NetworkId,
    transactions: Vec<(CheckId, SignedTransaction)>,
}

/// The results of a [`CheckBatch`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Verdicts {
    network: NetworkId,
    results: Vec<(CheckId, Result<VerifiedTransaction, AuthenticationError>)>,
}

impl Chain {
    /// Like [`verify`](Self::verify), but uses and fills the memo.
    pub(crate) fn verify_once(
        &mut self,
        signed: &SignedTransaction,
    ) -> Result<VerifiedTransaction, AuthenticationError> {
        if let Some(known) = self.memo.verified(signed) {
            return Ok(known.clone());
        }
        // The memo has only valid signatures. The first condition saves hashing the leaf.
        if !self.checks.entries.is_empty()
            && let Some(Check { stage: Stage::Finished(Err(why)), .. }) =
                self.checks.entries.get(&Item::Transaction(signed).leaf())
        {
            return Err(*why);
        }
        self.memo.transaction(signed, self.terms.network, &self.mempool).cloned()
    }

    /// Whether this signature is known to be valid.
    pub(crate) fn is_verified(&self, signed: &SignedTransaction) -> bool {
        self.vouches_for(signed) || self.is_memoised(signed)
    }

    /// Whether this signature was recently found valid.
    pub(crate) fn is_memoised(&self, signed: &SignedTransaction) -> bool {
        self.memo.verified(signed).is_some()
    }

    /// Requests a check, and keeps its verdict until [`release_check`](Self::release_check).
    pub(crate) fn hold_check(&mut self, signed: &SignedTransaction) -> CheckId {
        let (id, check) = self.checks.request(signed);
        check.holders += 1;
        id
    }

    /// Releases a held check, and cancels it if nobody else needs it.
    pub(crate) fn release_check(&mut self, id: &CheckId) {
        let check = self.checks.entries.get_mut(id).expect("a held check is kept");
        check.holders -= 1;
        match check.stage {
            _ if check.holders > 0 => return,
            Stage::Queued if !check.is_for_block => self.checks.unfinished -= 1,
            Stage::Queued | Stage::Running => return,
            Stage::Finished(_) => {}
        }
        self.checks.entries.remove(id);
    }

    /// Requests checks of the unknown signatures in a block body, ahead of all others.
    pub(crate) fn check_signatures_of(&mut self, body: &[u8]) -> Vec<CheckId> {
        if self.checks.unfinished > MAX_UNFINISHED {
            return Vec::new();
        }
        let Ok(body) = Body::decode(body) else { return Vec::new() };
        let mut awaited = Vec::new();
        for signed in body.transactions.iter() {
            if self.is_verified(signed) {
                continue;
            }
            let (id, check) = self.checks.request(signed);
            if !core::mem::replace(&mut check.is_for_block, true) {
                self.checks.queue.push_front(id);
            }
            if self.is_checking(&id) {
                awaited.push(id);
            }
        }
        awaited
    }

    /// Whether a check is requested and not finished.
    pub(crate) fn is_checking(&self, id: &CheckId) -> bool {
        let check = self.checks.entries.get(id);
        check.is_some_and(|check| matches!(check.stage, Stage::Queued | Stage::Running))
    }

    /// The number of checks that are requested and not finished.
    pub(crate) const fn unfinished_checks(&self) -> usize {
        self.checks.unfinished
    }

    /// Hands out at most `count` queued checks.
    pub(crate) fn take_checks(&mut self, count: usize) -> Option<CheckBatch> {
        let mut transactions = Vec::new();
        while transactions.len() < count
            && let Some(id) = self.checks.queue.pop_front()
        {
            let check = self.checks.entries.get_mut(&id);
            if let Some(check) = check.filter(|check| check.stage == Stage::Queued) {
                check.stage = Stage::Running;
                transactions.push((id, check.signed.clone()));
            }
        }
        if transactions.is_empty() {
            return None;
        }
        Some(CheckBatch { network: self.terms.network, transactions })
    }

    /// Records the results of a batch. Those that this chain did not request are ignored.
    pub(crate) fn finish_checks(&mut self, verdicts: Verdicts) {
        if verdicts.network != self.terms.network {
            return;
        }
        for (id, result) in verdicts.results {
            let check = self.checks.entries.get_mut(&id);
            let Some(check) = check.filter(|check| check.stage == Stage::Running) else { continue };
            check.stage = Stage::Finished(result.map(|verified| self.memo.remember(verified)));
            self.checks.unfinished -= 1;
            if check.holders == 0 {
                self.checks.entries.remove(&id);
            }
        }
    }
}

impl Checks {
    /// The transaction with this Merkle leaf, which may be unverified.
    pub(super) fn named(&self, leaf: &Hash) -> Option<&SignedTransaction> {
        self.entries.get(leaf).map(|check| &check.signed)
    }

    fn request(&mut self, signed: &SignedTransaction) -> (CheckId, &mut Check) {
        let id = Item::Transaction(signed).leaf();
        let check = self.entries.entry(id).or_insert_with(|| {
            self.queue.push_back(id);
            self.unfinished += 1;
            Check { signed: signed.clone(), stage: Stage::Queued, holders: 0, is_for_block: false }
        });
        (id, check)
    }
}

impl CheckBatch {
    pub(crate) const fn len(&self) -> usize {
        self.transactions.len()
    }

    pub(crate) fn run(&self, keys: &mut KeyCache) -> Verdicts {
        let Self { network, transactions } = self;
        let results = transactions
            .iter()
            .map(|(id, signed)| (*id, signed.clone().verify_cached(*network, keys)));
        Verdicts { network: *network, results: results.collect() }
    }
}
