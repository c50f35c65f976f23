//! This validator's past votes, as far as they restrict later ones. The rules S1 to S3
//! (`docs/consensus.md`) are checked here and nowhere else.

use serde::{Deserialize, Serialize};

use super::branches::is_jump;
use super::{Statement, Vote};
use crate::block::{BlockHash, View};
use crate::collections::SortedMap;
use crate::hooks::flaw;
use crate::wire::limits::VIEW_WINDOW;

/// One validator's own votes.
#[derive(Clone, Debug, Default)]
pub(super) struct Ballot {
    cast: Cast,
    /// The views that this process has left by a later view's certificate and has not finalized
    /// since, each with the block that it has notarized there.
    overtaken: SortedMap<View, Option<BlockHash>>,
}

/// The persistent state of a ballot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Cast {
    notarized: Option<(View, BlockHash)>,
    nullified: Option<(View, View)>,
    finalized: Option<(View, BlockHash)>,
    /// Ranges `(h, v]` that nullify votes promised never to finalize, as v by h. Promises with the
    /// same h are merged, so there are at most as many as notarized views.
    promises: SortedMap<View, View>,
}

impl Cast {
    /// Whether the validator has notarized a block or jumped in this epoch.
    pub(super) fn has_taken_part(&self) -> bool {
        self.notarized.is_some() || self.nullified.is_some_and(|(view, from)| is_jump(from, view))
    }
}

impl Ballot {
    /// Creates an empty ballot.
    /// Whether S1 to S3 allow a vote.
    pub(super) fn allows(&self, statement: &Statement) -> bool {
        match *statement {
            Statement::Notarize { view, .. } => self.may_notarize(view),
            Statement::Nullify { view, highest } => {
                self.may_nullify(view, highest) || flaw!(HighestTooLow)
            }
            Statement::Finalize { view, block } => self.may_finalize(view, block),
        }
    }

    /// Whether S1 allows `notarize(view, ·)`: not twice, and not if this view or a later one was
    /// nullified or finalized.
    pub(super) fn may_notarize(&self, view: View) -> bool {
        self.cast.notarized.is_none_or(|(last, _)| last < view)
            && self.cast.nullified.is_none_or(|(last, _)| last < view)
            && self.cast.finalized.is_none_or(|(last, _)| last < view)
    }

    /// Whether S1 and S2 allow `nullify(view, highest)`: not twice, and not if a view in its range
    /// was finalized.
    pub(super) fn may_nullify(&self, view: View, highest: View) -> bool {
        self.cast.nullified.is_none_or(|(last, _)| last < view)
            && self.cast.notarized.is_none_or(|(last, _)| last <= view)
            // S2: a lower h would let the next block skip a view that this node has finalized.
            && (self.cast.finalized.is_none_or(|(last, _)| last <= highest)
                || flaw!(NullifyAfterFinalize))
            && highest < view
    }

    /// Whether S1 and S3 allow `finalize(view, block)`: not twice, not against a promise, and not
    /// after notarizing another block of that view.
    pub(super) fn may_finalize(&self, view: View, block: BlockHash) -> bool {
        // S2: this node's nullify vote may already justify a block that skips `view` (S4).
        // Finalizing that view as well could fork the chain.
        let promised_not_to = self.cast.promises.range(..view).any(|(_, last)| view <= *last);
        // S3: one validator must not count both towards the notarization of one block and towards
        // the lock on another.
        let notarized = self.overtaken.get(&view).copied().unwrap_or(self.notarized_in(view));
        let other = notarized.is_some_and(|voted| voted != block) && !flaw!(FinalizeOther);
        let is_first = self.is_overtaken(view) || self.is_above_finalized(view);
        is_first && !promised_not_to && !other
    }

    fn notarized_in(&self, view: View) -> Option<BlockHash> {
        self.cast.notarized.filter(|(of, _)| *of == view).map(|(_, block)| block)
    }

    fn is_above_finalized(&self, view: View) -> bool {
        self.cast.finalized.is_none_or(|(last, _)| last < view)
    }

    /// Notes that a certificate of the view `certified` ends the `current` one and those between.
    /// Their notarizations may still arrive, and their finalization may need this validator's vote.
    pub(super) fn overtake(&mut self, current: View, certified: View) {
        let oldest = certified.0.saturating_sub(VIEW_WINDOW);
        for view in (current.0.max(oldest)..certified.0).map(View) {
            if self.is_above_finalized(view) {
                self.overtaken.insert(view, self.notarized_in(view));
            }
        }
        self.overtaken.retain(|view, _| view.0 >= oldest);
    }

    /// Whether it has [passed](Self::overtake) this view, and has not finalized it since.
    pub(super) fn is_overtaken(&self, view: View) -> bool {
        self.overtaken.contains_key(&view)
    }

    /// The block for which this validator last voted to notarize.
    pub(super) fn last_notarized(&self) -> Option<BlockHash> {
        self.cast.notarized.map(|(_, block)| block)
    }

    /// The view that this validator last voted to nullify.
    pub(super) fn last_nullified(&self) -> Option<View> {
        self.cast.nullified.map(|(view, _)| view)
    }

    /// The view of this validator's last notarize or nullify vote.
    pub(super) fn last_view(&self) -> View {
        self.cast.notarized.map(|(view, _)| view).max(self.last_nullified()).unwrap_or_default()
    }

    /// Whether a vote has finalized or stated a notarization above `view`.
    pub(super) fn relies_on_views_above(&self, view: View) -> bool {
        self.cast.finalized.is_some_and(|(last, _)| last > view)
            || self.cast.nullified.is_some_and(|(_, highest)| highest > view)
    }

    /// Forgets a finalize vote for a lost branch, which a sole validator's jump abandons.
    pub(super) fn forget_finalized_above(&mut self, view: View) {
        self.cast.finalized.take_if(|(last, _)| *last > view);
    }

    /// Records a vote of this validator.
    pub(super) fn record(&mut self, vote: &Vote) {
        match vote.statement {
            Statement::Notarize { view, block, .. } => self.cast.notarized = Some((view, block)),
            Statement::Nullify { view, highest } => {
                self.cast.nullified = Some((view, highest));
                if flaw!(PromiseForgotten) {
                    return;
                }
                if flaw!(PromiseReplaced) {
                    self.cast.promises.clear();
                }
                // S2: promises accumulate. An earlier vote with a lower h stays valid in
                // certificates, so a later one must not release its range.
                let last = self.cast.promises.entry(highest).or_insert(view);
                *last = view.max(*last);
            }
            Statement::Finalize { view, block } => {
                self.overtaken.remove(&view);
                // S2 compares each later nullify vote with the highest finalized view.
                self.cast.finalized = self.cast.finalized.max(Some((view, block)));
            }
        }
    }

    /// Restores the state from a checkpoint.
    pub(super) fn resume(&mut self, cast: Cast) {
        self.cast = cast;
    }

    /// The state to store in a checkpoint.
    pub(super) const fn cast(&self) -> &Cast {
        &self.cast
    }

    /// Drops promises that only cover views up to that of the latest finalized block.
    pub(super) fn settle(&mut self, finalized: View) {
        self.cast.promises.retain(|_, last| *last > finalized);
        self.overtaken.retain(|view, _| *view > finalized);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::block::ValidatorIndex;
    use crate::identity::Signature;
    use crate::time::BlockTime;
    use crate::wire::Hash;

    const X: BlockHash = Hash([1; 32]);
    const Y: BlockHash = Hash([2; 32]);

    fn ballot(statements: &[Statement]) -> Ballot {
        let mut ballot = Ballot::default();
        for statement in statements {
            let signature = Signature([0; 64]);
            ballot.record(&Vote { voter: ValidatorIndex(0), statement: *statement, signature });
        }
        ballot
    }

    #[test]
    fn a_nullify_forbids_finalizing_its_whole_range() {
        let ballot = ballot(&[Statement::Nullify { view: View(9), highest: View(4) }]);
        assert!(ballot.may_finalize(View(4), X));
        assert!((5..=9).all(|view| !ballot.may_finalize(View(view), X)));
        assert!(ballot.may_finalize(View(10), X));
    }

    #[test]
    fn a_later_nullify_does_not_replace_an_earlier_promise() {
        let ballot = ballot(&[
            Statement::Nullify { view: View(5), highest: View(2) },
            Statement::Nullify { view: View(9), highest: View(8) },
        ]);
        assert!(!ballot.may_finalize(View(4), X));
        assert!(ballot.may_finalize(View(8), X));
        assert!(!ballot.may_finalize(View(9), X));
    }

    #[test]
    fn nullify_cannot_cover_a_finalized_view() {
        let ballot = ballot(&[Statement::Finalize { view: View(5), block: X }]);
        assert!(!ballot.may_nullify(View(6), View(4)));
        assert!(ballot.may_nullify(View(6), View(5)));
        assert!(!ballot.may_finalize(View(5), Y));
    }

    #[test]
    fn an_overtaken_view_is_finalized_once_and_only_with_its_own_block() {
        let mut ballot =
            ballot(&[Statement::Notarize { view: View(3), block: X, time: BlockTime(0) }]);
        ballot.overtake(View(3), View(5));
        let finalize = |ballot: &mut Ballot, view, block| {
            let statement = Statement::Finalize { view: View(view), block };
            let is_allowed = ballot.allows(&statement);
            if is_allowed {
                let signature = Signature([0; 64]);
                ballot.record(&Vote { voter: ValidatorIndex(0), statement, signature });
            }
            is_allowed
        };
        let votes = [(5, X), (2, X), (3, Y), (3, X), (3, X), (4, Y), (4, X)];
        let allowed = votes.map(|(view, block)| finalize(&mut ballot, view, block));
        assert_eq!(allowed, [true, false, false, true, false, true, false]);
        assert!(!ballot.may_nullify(View(6), View(4)), "it has finalized view 5");
    }

    #[test]
    fn notarize_once_per_view_and_never_after_nullify() {
        let time = BlockTime(0);
        let voted = ballot(&[Statement::Notarize { view: View(3), block: X, time }]);
        assert!(!voted.may_notarize(View(3)));
        assert!(voted.may_notarize(View(4)));
        assert!(voted.may_nullify(View(3), View(2)));
        assert!(!voted.may_finalize(View(3), Y));
        let gone = ballot(&[Statement::Nullify { view: View(3), highest: View(1) }]);
        assert!(!gone.may_notarize(View(3)));
        assert!(!gone.may_nullify(View(3), View(2)));
    }
}
