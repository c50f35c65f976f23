//! Why views fail, how catch-up proceeds, and how long consensus has waited. Nothing here affects
//! an output or a deadline.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use super::Consensus;
use super::probation::SkipCause;
use super::round::Kind;
use crate::block::{BlockHash, Height, ValidatorIndex, View};
use crate::collections::SortedSet;
use crate::identity::{Epoch, PeerId};
use crate::link::LinkId;
use crate::time::Time;

/// Why a view failed, as far as this node can tell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum ViewFailure {
    /// No block arrived from the leader in time.
    NoProposal,
    /// The block did not get a quorum of votes in time.
    MissingVotes,
    /// The leader has been silent, so its view was skipped without a timeout.
    LeaderAbsent,
    /// The leader nullified its own view instead of proposing.
    LeaderGaveUp,
    /// The block is invalid.
    InvalidBlock,
    /// The block is valid, but against this node's policy.
    UnwantedBlock,
    /// This validator's own vote was not durable in time.
    SlowDisk,
    /// The leader's earlier views have timed out, so this one was skipped without a timeout.
    LeaderOnProbation,
}

/// A step in catching up with peers that are ahead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CatchUpStep {
    /// A peer was asked for the final blocks from this height on.
    Requested(PeerId, Height),
    /// A peer has sent the blocks up to this height.
    Received(PeerId, Height),
    /// A peer has sent no usable blocks from this height on in time.
    TimedOut(PeerId, Height),
    /// A peer no longer has the block at this height.
    Unavailable(PeerId, Height),
    /// The node looks for a snapshot, because a peer claims this height.
    SnapshotWanted(Height),
    /// The node continues from a downloaded snapshot at this height.
    SnapshotAdopted(Height),
    /// The node has entered this epoch.
    EpochEntered(Epoch),
}

/// A diagnostic from consensus.
#[derive(Clone, Debug)]
pub(crate) enum Finding {
    ViewFailed {
        view: View,
        leader: ValidatorIndex,
        reason: ViewFailure,
        waited: Duration,
        missing_votes: Vec<ValidatorIndex>,
    },
    /// A proposal does not follow from its certificates, or leaves the final chain.
    Unjustified {
        view: View,
        leader: ValidatorIndex,
        block: BlockHash,
    },
    Jumped {
        from: View,
        to: View,
    },
    ViewsAhead {
        lead: Duration,
    },
    CatchUp(CatchUpStep),
}

#[derive(Clone, Debug, Default)]
pub(super) struct Diagnosis {
    /// `None` unless enabled. The node empties it before it returns to its driver.
    findings: Option<VecDeque<Finding>>,
    /// The state of the view when this validator last cast a nullify vote. A block that arrives
    /// later would hide the reason.
    nullified: Option<NullifiedView>,
    /// Since when there has been something to order, without a final block.
    pub(super) demand_since: Option<Time>,
}

/// A view that this validator has voted to nullify.
#[derive(Clone, Copy, Debug)]
struct NullifiedView {
    epoch: Epoch,
    view: View,
    reason: ViewFailure,
}

impl Consensus {
    pub(crate) fn enable_findings(&mut self) {
        self.diagnosis.findings.get_or_insert_default();
    }

    pub(crate) fn poll_finding(&mut self) -> Option<Finding> {
        self.diagnosis.findings.as_mut()?.pop_front()
    }

    pub(super) fn report(&mut self, finding: Finding) {
        if let Some(findings) = &mut self.diagnosis.findings {
            findings.push_back(finding);
        }
    }

    pub(super) fn report_fetch(
        &mut self,
        step: fn(PeerId, Height) -> CatchUpStep,
        link: LinkId,
        height: Height,
    ) {
        if let Some(peer) = self.sync.peer(link) {
            self.report(Finding::CatchUp(step(peer, height)));
        }
    }

    /// Records why this validator is about to nullify its view.
    pub(super) fn diagnose_nullify(&mut self) {
        if self.diagnosis.findings.is_none() {
            return;
        }
        let view = self.view;
        self.diagnosis.nullified =
            Some(NullifiedView { epoch: self.epoch(), view, reason: self.view_failure() });
        if let Some(block) = self.block_of_view()
            && self.is_unjustified(&block)
        {
            let leader = self.validators.leader(view);
            self.report(Finding::Unjustified { view, leader, block: block.hash() });
        }
    }

    /// Reports the current view, which a nullification is about to end.
    pub(super) fn report_failed_view(&mut self) {
        if self.diagnosis.findings.is_none() || self.is_jumping() {
            return;
        }
        let view = self.view;
        let reason = match self.diagnosis.nullified {
            Some(own) if own.epoch == self.epoch() && own.view == view => own.reason,
            Some(_) | None => self.view_failure(),
        };
        let missing_votes = match reason {
            // Only gatherers see all votes.
            _ if self.gathers() => Vec::new(),
            ViewFailure::LeaderOnProbation => Vec::new(),
            ViewFailure::MissingVotes | ViewFailure::SlowDisk => self.lacking(&[Kind::Notarize]),
            ViewFailure::NoProposal
            | ViewFailure::LeaderAbsent
            | ViewFailure::LeaderGaveUp
            | ViewFailure::InvalidBlock
            | ViewFailure::UnwantedBlock => self.silent_validators(),
        };
        let leader = self.validators.leader(view);
        let waited = self.view_wait(self.now);
        self.report(Finding::ViewFailed { view, leader, reason, waited, missing_votes });
    }

    fn view_failure(&self) -> ViewFailure {
        if let Some(refusal) = self.proposal_refusal() {
            refusal
        } else if self.skip_cause().is_some_and(|cause| cause != SkipCause::Absent) {
            ViewFailure::LeaderOnProbation
        } else if self.disk_wait(self.now) > self.pacemaker.timeout() / 2 {
            ViewFailure::SlowDisk
        } else if self.block_of_view().is_some() {
            ViewFailure::MissingVotes
        } else if self.leader_gave_up() {
            ViewFailure::LeaderGaveUp
        } else if self.leader_is_absent() {
            ViewFailure::LeaderAbsent
        } else {
            ViewFailure::NoProposal
        }
    }

    /// The other validators from which no vote for this view has arrived.
    pub(crate) fn silent_validators(&self) -> Vec<ValidatorIndex> {
        let mut silent = self.lacking(&Kind::ALL);
        silent.retain(|index| Some(*index) != self.index());
        silent
    }

    /// The other validators whose votes would end this view.
    pub(crate) fn awaited_validators(&self, now: Time) -> Vec<ValidatorIndex> {
        let has_timed_out = self.overtime(now).is_some();
        let mut awaited = if has_timed_out {
            self.lacking(&[Kind::Nullify])
        } else if self.block_of_view().is_some() {
            self.lacking(&Kind::ALL)
        } else {
            Vec::from([self.validators.leader(self.view)])
        };
        awaited.retain(|index| Some(*index) != self.index());
        awaited
    }

    /// The time since this view's timeout, if that has passed.
    pub(crate) fn overtime(&self, now: Time) -> Option<Duration> {
        self.view_wait(now).checked_sub(self.pacemaker.timeout())
    }

    /// The validators without a vote of any of these kinds in this view.
    fn lacking(&self, kinds: &[Kind]) -> Vec<ValidatorIndex> {
        let round = self.rounds.get(&self.view);
        let heard_from =
            |kind: Kind| round.into_iter().flat_map(move |round| round.heard_from(kind));
        let heard: SortedSet<_> = kinds.iter().copied().flat_map(heard_from).collect();
        self.validators.indexes().filter(|index| !heard.contains(index)).collect()
    }

    /// How long this validator's oldest unsent vote has waited for the journal.
    pub(crate) fn disk_wait(&self, now: Time) -> Duration {
        self.parked.front().map_or(Duration::ZERO, |parked| now.since(parked.cast_at))
    }

    /// How long a final block has been due, if that is longer than a view usually may take.
    pub(crate) fn block_wait(&self, now: Time) -> Option<Duration> {
        let demanded = self.diagnosis.demand_since.map(|since| now.since(since));
        let waited = self.view_wait(now).max(demanded.unwrap_or_default());
        (waited >= self.pacemaker.base_timeout()).then_some(waited)
    }

    /// Whether only this node may expect a block, as with a fast clock or a transaction that the
    /// validators lack: no other has nullified since the last block, and no idle block is due.
    pub(crate) fn waits_alone(&self, now: Time) -> bool {
        let round = self.rounds.get(&self.view);
        let mut nullifiers = round.iter().flat_map(|round| round.heard_from(Kind::Nullify));
        nullifiers.all(|voter| Some(voter) == self.index())
            && self.tip().view.next() == self.view
            && now < self.pacemaker.idle_until(false) + self.pacemaker.timeout()
    }

    /// How long this view's timer has run.
    fn view_wait(&self, now: Time) -> Duration {
        now.since(self.pacemaker.starts_at(self.demand.brisk))
    }
}
