//! Determines the result of each transaction in flight.
//!
//! A transaction is final if a peer proves that a final block includes it. Without such a proof,
//! the account's proven nonce decides: the transaction is final if its nonce was the last one used
//! and no other transaction was signed with it. A refusal cannot be proved. In case it is false,
//! the next transaction reuses the nonce, so at most one of the two can take effect.

use alloc::vec::Vec;
use core::time::Duration;

use super::{Outbox, Output, POLL_INTERVAL, ProvenAccount};
use crate::block::Height;
use crate::chain::{Item, Nonce, Operation, Rejection, Transaction, TransactionId};
use crate::event::{CommandError, Fault, LinkId, Notice};
use crate::ledger::Account;
use crate::light::{Follower, SubmitStatus};
use crate::node::common::output::SubmitError;
use crate::wire::limits;

/// The time that peers have to accept or refuse a transaction.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// The time that peers which never respond have to include a transaction in a block.
const INCLUSION_TIMEOUT: Duration = Duration::from_secs(25);
/// The time that silent peers have to prove which transaction used a nonce. It covers a resend.
const PROOF_TIMEOUT: Duration = Duration::from_secs(20);
/// The number of blocks that must pass in that time before the transaction counts as skipped.
const MIN_MISSED_BLOCKS: u64 = 2;

impl Outbox {
    /// Records a peer's response to a transaction.
    pub(crate) fn on_submit_status(
        &mut self,
        link: LinkId,
        id: &TransactionId,
        status: SubmitStatus,
    ) {
        let Some(sent) = self.sent.get_mut(id) else { return };
        let Some(response) = sent.statuses.get_mut(&link) else { return };
        #[cfg(test)]
        if self.ignores_statuses {
            return;
        }
        self.has_statuses = true;
        match status {
            SubmitStatus::Taken => *response = Some(Ok(())),
            SubmitStatus::Refused(reason) => *response = Some(Err(reason)),
            SubmitStatus::Final { height, proof } => {
                *response = Some(Ok(()));
                sent.proofs.insert(link, (height, proof));
            }
        }
    }

    /// Verifies the proofs of inclusion whose headers have arrived.
    pub(super) fn check_proofs(&mut self, follower: &Follower) {
        let (mut proved, mut behind, outputs) = (Vec::new(), None, &mut self.outputs);
        for (id, sent) in &mut self.sent {
            sent.proofs.retain(|link, (height, proof)| {
                let Some(header) = follower.header(*height) else {
                    // For blocks that are too old, the nonce decides.
                    let is_ahead = *height > follower.height();
                    behind = behind.or(is_ahead.then_some(*link));
                    return is_ahead;
                };
                let item = Item::Transaction(sent.transaction.signed());
                if item.is_in(&header.commitments.transactions, proof) {
                    proved.push((*id, *height));
                } else {
                    outputs.push_back(Output::Penalise(*link, Fault::BadBlock));
                }
                false
            });
        }
        if let Some(link) = behind.filter(|_| self.now >= self.headers_at) {
            self.headers_at = self.now + POLL_INTERVAL;
            outputs.push_back(Output::RequestHeaders(link));
        }
        proved.into_iter().for_each(|(id, height)| self.finish(&id, height));
    }

    /// Resolves transactions from their senders' proven nonces.
    pub(super) fn compare_nonces(&mut self) {
        for id in self.sent.keys().copied().collect::<Vec<_>>() {
            let Some(sent) = self.sent.get_mut(&id) else { continue };
            let Transaction { sender, nonce, expires, operation } = sent.transaction.transaction();
            let (nonce, expires) = (*nonce, *expires);
            let Some(ProvenAccount { height, account, .. }) = self.accounts.get(&sender.peer)
            else {
                continue;
            };
            let created = (!operation.needs_account()).then(Account::default);
            let Some(account) = account.or(created) else { continue };
            let (height, used) = (*height, account.nonce);
            // The transaction may have been signed elsewhere.
            if sender.peer == self.signer.peer() {
                self.inherited.get_or_insert(Nonce(used.0.saturating_add(limits::NONCE_GAP)));
            }
            if used < nonce {
                if height > expires {
                    self.fail(&id, Rejection::Expired { expires });
                }
                continue;
            }
            let is_last = used == nonce && sent.has_unique_nonce;
            let may_collide = sender.peer == self.signer.peer() && Some(nonce) <= self.inherited;
            if is_last && sent.proofs.is_empty() && !may_collide {
                self.finish(&id, height);
                continue;
            }
            // Another transaction may have used this nonce or a later one; a peer can prove which.
            let nonce_used_at = *sent.nonce_used_at.get_or_insert_with(|| {
                sent.statuses.clear();
                self.now
            });
            // An earlier process may have used it. Only peers that never respond leave no choice
            // but to assume that it has not.
            let needs_proof = may_collide && self.has_statuses;
            let is_unanswered = is_last && needs_proof && sent.reject_reason().is_none();
            let timeout = if is_unanswered { PROOF_TIMEOUT } else { STATUS_TIMEOUT };
            if self.now < nonce_used_at + timeout {
                continue;
            }
            if is_last && !needs_proof {
                self.finish(&id, height);
            } else {
                self.fail(&id, Rejection::NonceUsed { next: Nonce(used.0.saturating_add(1)) });
            }
        }
    }

    /// Fails the transactions that need later `rules`. The proof of a sender's account shows that
    /// this node knows the current epoch.
    pub(super) fn fail_unsupported(&mut self, rules: u32) {
        let unsupported = self.sent.iter().filter(|(_, sent)| {
            let sender = &sent.transaction.transaction().sender.peer;
            !sent.is_supported(rules) && self.accounts.contains_key(sender)
        });
        for id in unsupported.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.fail(&id, Rejection::OldRules);
        }
    }

    /// Reports the peers' acceptance or refusal of each transaction.
    pub(super) fn apply_statuses(&mut self, height: Height) {
        for id in self.sent.keys().copied().collect::<Vec<_>>() {
            let Some(sent) = self.sent.get_mut(&id) else { continue };
            let is_late = self.now >= sent.since + STATUS_TIMEOUT;
            let all_responded =
                self.peers.iter().all(|it| matches!(sent.statuses.get(it), Some(Some(_))));
            if sent.is_accepted() {
                self.accept(&id);
            } else if let Some(reject_reason) =
                sent.reject_reason().filter(|_| all_responded || is_late)
            {
                match (reject_reason, sent.submission) {
                    // The proven nonce will show whether this transaction itself used it.
                    (
                        SubmitError::Refused(CommandError::Rejected(Rejection::NonceUsed {
                            ..
                        })),
                        _,
                    ) if !is_late || sent.submission.is_none() => {}
                    (reject_reason, Some(submission)) => {
                        self.sent.remove(&id);
                        self.outputs.push_back(Output::Submitted(submission, Err(reject_reason)));
                    }
                    (SubmitError::Refused(CommandError::Rejected(rejection)), None)
                        if rejection != Rejection::NoRoom =>
                    {
                        self.fail(&id, rejection);
                    }
                    // Other peers may still accept it.
                    (
                        SubmitError::Refused(_)
                        | SubmitError::Unproven(_)
                        | SubmitError::Unnamed
                        | SubmitError::Silence,
                        None,
                    ) => {}
                }
            } else if self.now >= sent.since + INCLUSION_TIMEOUT {
                // Peers of an older release never respond, even when they refuse.
                let was_skipped = height.0 >= sent.height.0.saturating_add(MIN_MISSED_BLOCKS);
                match sent.submission {
                    Some(submission) if was_skipped && !sent.statuses.is_empty() => {
                        self.abandon(&id);
                        let answer = Err(SubmitError::Silence);
                        self.outputs.push_back(Output::Submitted(submission, answer));
                    }
                    Some(_) | None => self.accept(&id),
                }
            }
        }
    }

    /// Reports the transactions that opened a table, once the search for it is over.
    pub(super) fn report_openings(&mut self) {
        let notices = self.effects.take_openings(|owner, used| {
            let mut pending = self.sent.values().map(|it| it.transaction.transaction());
            pending.any(|it| it.sender.peer == *owner && it.nonce <= used)
        });
        self.outputs.extend(notices.into_iter().map(Output::Notify));
    }

    fn abandon(&mut self, id: &TransactionId) {
        let Some(sent) = self.sent.remove(id) else { return };
        let Transaction { sender, nonce, .. } = sent.transaction.transaction();
        if sender.peer == self.signer.peer() {
            self.abandoned = self.abandoned.max(*nonce);
        }
    }

    fn accept(&mut self, id: &TransactionId) {
        let Some(sent) = self.sent.get_mut(id) else { return };
        let Some(submission) = sent.submission.take() else { return };
        if sent.transaction.transaction().sender.peer == self.signer.peer() {
            self.nonce_gap = 0;
        }
        self.outputs.push_back(Output::Submitted(submission, Ok(*id)));
    }

    /// Completes a transaction that is final.
    fn finish(&mut self, id: &TransactionId, height: Height) {
        self.accept(id);
        let Some(sent) = self.sent.remove(id) else { return };
        let Transaction { sender, nonce, operation, .. } = sent.transaction.transaction();
        if let Some(ProvenAccount { account, .. }) = self.accounts.get_mut(&sender.peer) {
            // A claim creates its sender's account.
            let account = account.get_or_insert_default();
            account.nonce = account.nonce.max(*nonce);
        }
        let done = self.effects.on_final(*id, height, sent.transaction.transaction());
        self.outputs.extend(done.map(Output::Notify));
        if let Operation::Roll { table, round } = operation {
            self.effects.on_rolled(*table, *round);
        }
        // Transactions with the same nonce can no longer become final.
        let rivals = self.sent.iter().filter(|(_, other)| {
            let other = other.transaction.transaction();
            (other.sender.peer, other.nonce) == (sender.peer, *nonce)
        });
        let rejection = if sent.transaction.transaction().does_nothing() {
            Rejection::Withdrawn
        } else {
            Rejection::NonceUsed { next: Nonce(nonce.0.saturating_add(1)) }
        };
        for rival in rivals.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.fail(&rival, rejection.clone());
        }
    }

    /// Fails a transaction that can no longer become final.
    fn fail(&mut self, id: &TransactionId, rejection: Rejection) {
        let Some(sent) = self.sent.remove(id) else { return };
        self.outputs.push_back(match sent.submission {
            Some(submission) => {
                Output::Submitted(submission, Err(SubmitError::Refused(rejection.into())))
            }
            None => Output::Notify(Notice::Failed { id: *id, rejection }),
        });
    }
}
