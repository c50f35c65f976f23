//! Checks the stored votes against the limits of `docs/consensus.md`, and that no certificate and
//! no evidence in them has been overlooked.

use super::Consensus;
use super::round::{Kind, Round};
use crate::block::View;
use crate::link::LinkId;
use crate::self_check::{Checked, ensure};

/// The distance from the current view up to which votes are stored.
const VIEW_WINDOW: u64 = 64;

impl Consensus {
    pub(crate) fn self_check(&self) -> Checked {
        if self.halted.is_some() {
            return Ok(());
        }
        for (view, round) in &self.rounds {
            round.self_check(*view)?;
            if *view > self.finalized().view {
                round.check_certificates(self.validators.quorum())?;
            }
            self.check_window(*view, round)?;
            self.check_evidence(round)?;
        }
        if let Some(parked) = self.parked.front() {
            ensure!(!self.journal.is_durable(parked.position), "a durable vote is not sent");
        }
        for block in self.tree.blocks() {
            let is_above = block.header.height > self.finalized().height;
            ensure!(is_above, "a block is kept at a height that is final");
        }
        self.sync.self_check(&self.tree)
    }

    /// The links with which statuses and blocks are exchanged.
    pub(crate) fn sync_links(&self) -> impl Iterator<Item = LinkId> {
        self.sync.links()
    }

    /// Certificates may be of any view, and so may the own votes from the journal.
    fn check_window(&self, View(view): View, round: &Round) -> Checked {
        let View(current) = self.view;
        if view.abs_diff(current) > VIEW_WINDOW {
            let mut voters = Kind::ALL.into_iter().flat_map(|kind| round.heard_from(kind));
            let is_own = voters.all(|voter| Some(voter) == self.index());
            ensure!(is_own, "votes of view {view} are stored in view {current}");
        }
        Ok(())
    }

    /// A round has one vote of each kind per voter, so any conflict involves a finalize vote.
    fn check_evidence(&self, round: &Round) -> Checked {
        let [_, _, finalize] = round.votes();
        // Own votes may come from the journal of an abandoned branch.
        for vote in finalize.filter(|vote| Some(vote.voter) != self.index()) {
            let is_reported = self.accused.contains(&vote.voter);
            ensure!(
                is_reported || self.contradicted_by(vote).is_none(),
                "conflicting votes of validator {} are stored without an accusation",
                vote.voter.0
            );
        }
        Ok(())
    }
}
