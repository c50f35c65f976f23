//! Checks when validators release their shares of a coin: with their own finalize vote (R1), or
//! once the block of the view is final (R2). So nobody can know the dice before enough sound
//! validators have voted for the block with the bets.

use bitcraps_protocol::block::{BlockHash, View};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::consensus::{Statement, Vote};

use super::{Check, Known, Verdict};

/// The shares that sound validators have released.
#[derive(Clone, Debug)]
pub(super) struct Shares {
    threshold: usize,
    faulty: usize,
    /// Number of sound validators that must have voted to finalize before a coin may be known.
    /// Every quorum then contains one of them.
    behind: usize,
    finalize: Known<(View, usize), BlockHash>,
    settled: SortedSet<(usize, View)>,
    /// Views whose block is final at some node: a quorum has finalized it or a descendant.
    final_for_some: SortedSet<View>,
    /// Nodes whose state includes blocks that the checks have not seen them finalize.
    heirs: SortedSet<usize>,
    given: SortedSet<(View, usize)>,
}

impl Shares {
    /// The shares of an epoch with `validators` of which `faulty` are hostile or lose records.
    pub(super) const fn new(validators: usize, faulty: usize, threshold: usize) -> Self {
        let tolerated = validators.saturating_sub(1) / 3;
        Self {
            threshold,
            faulty,
            behind: tolerated + 1,
            finalize: Known::new(),
            settled: SortedSet::new(),
            final_for_some: SortedSet::new(),
            heirs: SortedSet::new(),
            given: SortedSet::new(),
        }
    }

    /// Records that a sound validator's vote has become durable.
    pub(super) fn promised(&mut self, node: usize, vote: &Vote) {
        if let Statement::Finalize { view, block } = vote.statement {
            self.finalize.insert((view, node), block);
        }
    }

    /// Records that a sound node reports the block of a view as final.
    pub(super) fn finalized(&mut self, node: usize, view: View) {
        self.settled.insert((node, view));
        self.final_for_some.insert(view);
    }

    /// Records that a node fetched its state or started from it, instead of computing it.
    pub(super) fn inherits(&mut self, node: usize) {
        self.heirs.insert(node);
    }

    /// The final state of a node has a roll that waits for the coin of this view. If the node did
    /// not compute the state itself, this shows that the block of the view is final for it.
    pub(super) fn rolls_in_state(&mut self, node: usize, view: View) {
        if self.heirs.contains(&node) {
            self.settled.insert((node, view));
        }
    }

    /// Checks a sound validator's share, sent `with` its finalize vote for a block or alone.
    pub(super) fn given(&mut self, node: usize, view: View, with: Option<BlockHash>) -> Verdict {
        let is_final = self.settled.contains(&(node, view));
        let voted = self.finalize.get(&(view, node)).copied();
        let allowed = match with {
            Some(block) => voted == Some(block),
            None => is_final || voted.is_some(),
        };
        if !allowed {
            let message = format!(
                "a share of view {view} is sent, although the node has neither finalized its block \
                 nor voted to"
            );
            return Err(Check::Dice.broken(message));
        }
        self.given.insert((view, node));
        let nodes = (view, 0)..=(view, usize::MAX);
        let known_to_some = self.given.range(nodes.clone()).count() + self.faulty >= self.threshold;
        let behind = self.finalize.range(nodes).count();
        let is_final_for_some = is_final || self.final_for_some.contains(&view);
        if known_to_some && !is_final_for_some && behind < self.behind {
            let message = format!(
                "the coin of view {view} can be known, although only {behind} sound validators have \
                 voted to finalize its block"
            );
            return Err(Check::Dice.broken(message));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::block::ValidatorIndex;
    use bitcraps_protocol::identity::Signature;
    use bitcraps_protocol::wire::Hash;

    use super::*;

    const BLOCK: BlockHash = Hash([1; 32]);

    fn shares(threshold: usize) -> Shares {
        Shares::new(4, 1, threshold)
    }

    fn finalize(voter: u16) -> Vote {
        let statement = Statement::Finalize { view: View(5), block: BLOCK };
        Vote { voter: ValidatorIndex(voter), statement, signature: Signature([0; 64]) }
    }

    #[test]
    fn share_is_released_only_with_finalize_vote_or_finality() {
        let mut shares = shares(3);
        assert!(shares.given(0, View(5), None).is_err());
        shares.promised(0, &finalize(0));
        assert_eq!(shares.given(0, View(5), Some(BLOCK)), Ok(()));
        assert!(shares.given(0, View(5), Some(Hash([2; 32]))).is_err());
        assert_eq!(shares.given(0, View(5), None), Ok(()), "who asks may have it too");
        assert!(shares.given(1, View(5), None).is_err());
        shares.finalized(1, View(5));
        assert_eq!(shares.given(1, View(5), None), Ok(()));
        shares.rolls_in_state(2, View(5));
        assert!(shares.given(2, View(5), None).is_err(), "it computed that state by itself");
        shares.inherits(2);
        shares.rolls_in_state(2, View(5));
        assert_eq!(shares.given(2, View(5), None), Ok(()));
    }

    #[test]
    fn threshold_reached_by_one_honest_share_is_caught() {
        let mut low = shares(2);
        low.promised(0, &finalize(0));
        assert!(low.given(0, View(5), Some(BLOCK)).is_err());
        let mut right = shares(3);
        for voter in [0, 1] {
            right.promised(usize::from(voter), &finalize(voter));
            assert_eq!(right.given(usize::from(voter), View(5), Some(BLOCK)), Ok(()));
        }
    }

    #[test]
    fn coin_may_be_known_after_indirect_finalization() {
        let mut shares = shares(2);
        shares.promised(0, &finalize(0));
        assert!(shares.given(0, View(5), Some(BLOCK)).is_err(), "one stands behind it");
        shares.finalized(1, View(5));
        assert_eq!(shares.given(0, View(5), Some(BLOCK)), Ok(()));
    }
}
