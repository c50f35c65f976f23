//! Checks the votes of one view, its certificates, and its authors' budgets.

use super::{Kind, Round, find, quorum_block};
use crate::block::View;
use crate::self_check::{Checked, at_most, ensure};

const MAX_MESSAGES: usize = 10;
const MAX_PROPOSALS: usize = 3;

impl Round {
    pub(crate) fn self_check(&self, view: View) -> Checked {
        for usage in self.usage.values() {
            // One deferred vote of each kind may have been admitted within the budget.
            let limit = MAX_MESSAGES + Kind::ALL.len();
            at_most("verified messages of a validator in a view", usage.messages.into(), limit)?;
            at_most("verified proposals in a view", usage.proposals.into(), MAX_PROPOSALS)?;
        }
        Kind::ALL.into_iter().try_for_each(|kind| self.check_votes(view, kind))
    }

    /// Checks that the votes make no further certificate.
    pub(crate) fn check_certificates(&self, quorum: usize) -> Checked {
        for kind in Kind::ALL.into_iter().filter(|kind| !self.is_certified(*kind)) {
            let (verified, deferred) = self.counts(kind);
            let may_wait = deferred == 0 || verified + deferred < quorum;
            ensure!(may_wait, "unverified {kind:?} votes may complete a certificate");
            // Nullify votes have no block, and may wait for the notarization that they state.
            let has_quorum = quorum_block(self.verified(kind), quorum).is_some();
            ensure!(!has_quorum, "a quorum of {kind:?} votes has no certificate");
        }
        Ok(())
    }

    fn check_votes(&self, view: View, kind: Kind) -> Checked {
        let (verified, deferred) = (self.verified(kind), &self.deferred[kind as usize]);
        let deferred = || deferred.iter().map(|(_, vote)| vote);
        let is_sorted = verified.is_sorted_by(|one, next| one.voter < next.voter)
            && deferred().is_sorted_by(|one, next| one.voter < next.voter);
        ensure!(is_sorted, "the {kind:?} votes of a view are out of order, or repeat a voter");
        let is_doubled = deferred().any(|vote| find(verified, vote.voter).is_some());
        ensure!(!is_doubled, "a validator has a verified and an unverified {kind:?} vote");
        for vote in verified.iter().chain(deferred()) {
            let is_in_place = (vote.view(), Kind::of(vote)) == (view, kind);
            ensure!(is_in_place, "a vote is stored under another view or kind");
        }
        Ok(())
    }
}
