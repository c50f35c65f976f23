//! Which validators have voted recently. The views of the others are skipped without a timeout.

use super::{Certificate, Consensus, Vote};
use crate::block::{Header, ValidatorIndex, View};
use crate::link::{Fault, LinkId};

/// After this many views without a vote a validator counts as inactive.
pub(super) const INACTIVE_AFTER: u64 = 10;

/// One validator's activity in this epoch. The views start as the epoch's base.
#[derive(Clone, Copy, Debug)]
pub(super) struct Activity {
    /// The newest view in which it has voted.
    voted: View,
    /// Like `voted`, but includes votes that arrived after their view was final.
    heard: View,
    /// The newest view that it led and that was nullified.
    failed: View,
}

impl Activity {
    pub(super) const fn new(base: View) -> Self {
        Self { voted: base, heard: base, failed: base }
    }

    /// Whether it has voted shortly before `view`.
    pub(super) const fn is_active(&self, view: View) -> bool {
        self.voted.0 + INACTIVE_AFTER >= view.0
    }

    /// Whether it is active, and has voted in or after its last failed view.
    fn is_present(&self, view: View) -> bool {
        self.is_active(view) && self.heard >= self.failed
    }
}

impl Consensus {
    pub(super) fn note_activity(&mut self, vote: &Vote) {
        let activity = &mut self.activity[usize::from(vote.voter.0)];
        activity.voted = activity.voted.max(vote.view());
        self.note_heard(vote);
    }

    /// Handles a vote that is too late to be stored. A distant validator may send no others, so it
    /// is verified if its author is thought to be absent.
    pub(super) fn on_late_vote(&mut self, link: LinkId, vote: Vote) {
        let Activity { heard, failed, .. } = self.activity[usize::from(vote.voter.0)];
        if heard >= failed || vote.view() <= heard {
            return;
        }
        match vote.verify(&self.validators, &self.context) {
            Some(verified) => self.note_heard(verified.get()),
            None => self.blame(link, Fault::BadSignature),
        }
    }

    fn note_heard(&mut self, vote: &Vote) {
        let activity = &mut self.activity[usize::from(vote.voter.0)];
        if vote.view() > activity.heard {
            activity.heard = vote.view();
            if let Some(peer) = self.validators.peer(vote.voter) {
                self.note_contact(peer);
            }
        }
    }

    /// Notes that this node leaves `view` by its nullification.
    pub(super) fn note_failed_leader(&mut self, view: View) {
        self.activity[usize::from(self.validators.leader(view).0)].failed = view;
    }

    /// Returns the validators from which no vote for a recent view has arrived.
    pub(crate) fn inactive(&self) -> impl Iterator<Item = ValidatorIndex> {
        let all = self.validators.indexes().zip(&self.activity);
        all.filter(|(_, activity)| !activity.is_active(self.view)).map(|(index, _)| index)
    }

    /// Whether this view's leader is absent, while a quorum is present.
    pub(super) fn leader_is_absent(&self) -> bool {
        self.is_absent(self.validators.leader(self.view))
    }

    /// Whether a validator has not voted since the start of its last failed view.
    pub(super) fn is_down(&self, validator: ValidatorIndex) -> bool {
        let Activity { heard, failed, .. } = self.activity[usize::from(validator.0)];
        heard < failed
    }

    /// L1: whether another validator is absent, while a quorum is present.
    pub(super) fn is_absent(&self, leader: ValidatorIndex) -> bool {
        let present =
            || self.activity.iter().filter(|activity| activity.is_present(self.view)).count();
        self.index() != Some(leader)
            && !self.activity[usize::from(leader.0)].is_present(self.view)
            && present() >= self.validators.quorum()
    }

    /// The previous view, if it failed although its leader voted in it or just before, and the
    /// header of its proposal. A view that was skipped is no dispute.
    pub(crate) fn disputed_view(&self) -> Option<(View, Option<&Header>)> {
        let Some(Certificate::Nullification(failed, _)) = &self.entered_by else { return None };
        if self.probation.last_skipped == Some(failed.view) {
            return None;
        }
        let voted = self.activity[usize::from(self.validators.leader(failed.view).0)].voted;
        let proposal =
            self.rounds.get(&failed.view).and_then(|round| self.header(&round.proposal?));
        (voted > self.base.view && voted.next() >= failed.view).then_some((failed.view, proposal))
    }
}
