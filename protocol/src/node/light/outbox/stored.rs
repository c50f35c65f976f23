//! Lets a driver store transactions, and have their outcomes proved after a restart.

use super::{MAX_PENDING, Outbox};
use crate::block::Height;
use crate::chain::{SignedTransaction, TransactionId, VerifiedTransaction};

impl Outbox {
    pub(super) fn note_signed(&mut self, transaction: &VerifiedTransaction) {
        let Some(known) = self.accounts.get(&self.signer.peer()) else { return };
        self.signed.truncate(2 * MAX_PENDING - 1);
        self.signed.push_front((transaction.clone(), known.height));
    }

    pub(crate) fn recently_signed(&self, id: TransactionId) -> Option<(SignedTransaction, Height)> {
        let (transaction, after) =
            self.signed.iter().find(|(transaction, _)| transaction.id() == id)?;
        Some((transaction.signed().clone(), *after))
    }

    pub(crate) fn note_absent(&mut self, id: TransactionId, height: Height) {
        if let Some(sent) = self.sent.get_mut(&id) {
            sent.note_unused(height);
        }
    }
}
