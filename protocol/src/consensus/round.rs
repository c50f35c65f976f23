//! The votes received for one view, and the certificates built from them. Votes are counted here
//! and nowhere else.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::vec::Vec;

use super::{Finalization, Notarization, Nullification, Statement, Verified, Vote, evidence};
use crate::block::{BlockHash, ValidatorIndex, View};
use crate::collections::SortedMap;
use crate::link::{LinkId, Suspicion};

/// The kind of a vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Notarize,
    Nullify,
    Finalize,
}

impl Kind {
    pub(super) const ALL: [Self; 3] = [Self::Notarize, Self::Nullify, Self::Finalize];

    pub(super) const fn of(vote: &Vote) -> Self {
        match vote.statement {
            Statement::Notarize { .. } => Self::Notarize,
            Statement::Nullify { .. } => Self::Nullify,
            Statement::Finalize { .. } => Self::Finalize,
        }
    }
}

/// The votes and certificates of one view: for each validator the first vote of each kind.
#[derive(Clone, Debug, Default)]
pub(super) struct Round {
    /// Each of these is sorted by voter.
    notarize: Vec<Vote>,
    nullify: Vec<Vote>,
    finalize: Vec<Vote>,
    /// Unverified votes by kind, each with its link, sorted by voter. They take the places that
    /// their authors have not filled above.
    deferred: [Vec<(LinkId, Vote)>; 3],
    /// The block of the leader's first proposal, which is in the tree.
    pub(super) proposal: Option<BlockHash>,
    /// The leader signed two proposals, so this node does not finalize the view.
    pub(super) equivocated: bool,
    pub(super) notarization: Option<Notarization>,
    pub(super) nullification: Option<Nullification>,
    pub(super) finalization: Option<Finalization>,
    /// The number of verified messages per author in this view.
    usage: SortedMap<ValidatorIndex, Usage>,
}

/// Maximum number of verified messages per author and view. An honest author signs at most four.
/// Only messages with a valid signature count, so nobody else can exhaust the budget.
pub(super) const MESSAGES_PER_VIEW: u8 = 10;
/// Maximum number of proposals among them. An honest leader signs one, a second proves
/// equivocation, and a third shows that it continues.
pub(super) const PROPOSALS_PER_VIEW: u8 = 3;

/// The number of verified messages of one author about one view.
#[derive(Clone, Copy, Debug, Default)]
struct Usage {
    messages: u8,
    proposals: u8,
}

impl Round {
    /// Whether `author` has exhausted its message budget or, if it `proposes`, its proposal budget.
    pub(super) fn is_over_budget(&self, author: ValidatorIndex, proposes: bool) -> bool {
        let usage = self.usage.get(&author).copied().unwrap_or_default();
        usage.messages >= MESSAGES_PER_VIEW || proposes && usage.proposals >= PROPOSALS_PER_VIEW
    }

    /// Charges a verified message to its author. Returns a suspicion if this exhausts a budget.
    pub(super) fn charge(&mut self, author: ValidatorIndex, proposes: bool) -> Option<Suspicion> {
        let usage = self.usage.entry(author).or_default();
        usage.messages += 1;
        usage.proposals += u8::from(proposes);
        if proposes && usage.proposals == PROPOSALS_PER_VIEW {
            return Some(Suspicion::ProposalBurst);
        }
        (usage.messages == MESSAGES_PER_VIEW).then_some(Suspicion::Flooding)
    }

    /// The stored vote of the same kind and voter.
    pub(super) fn kept(&self, vote: &Vote) -> Option<&Vote> {
        find(self.verified(Kind::of(vote)), vote.voter)
    }

    fn verified(&self, kind: Kind) -> &[Vote] {
        [&self.notarize, &self.nullify, &self.finalize][kind as usize]
    }

    const fn verified_mut(&mut self, kind: Kind) -> &mut Vec<Vote> {
        match kind {
            Kind::Notarize => &mut self.notarize,
            Kind::Nullify => &mut self.nullify,
            Kind::Finalize => &mut self.finalize,
        }
    }

    /// Whether this is its author's first vote of its kind, and within the author's budget.
    pub(super) fn has_room_for(&self, vote: &Vote) -> bool {
        self.kept(vote).is_none()
            && self.find_deferred(Kind::of(vote), vote.voter).is_err()
            && !self.is_over_budget(vote.voter, false)
    }

    /// Holds an unverified vote, unless there is one of its kind and voter.
    pub(super) fn defer(&mut self, link: LinkId, vote: Vote) {
        let kind = Kind::of(&vote);
        if let Err(position) = self.find_deferred(kind, vote.voter) {
            self.deferred[kind as usize].insert(position, (link, vote));
        }
    }

    /// Drops the unverified vote of the same kind and voter.
    pub(super) fn remove_deferred(&mut self, vote: &Vote) {
        let kind = Kind::of(vote);
        if let Ok(position) = self.find_deferred(kind, vote.voter) {
            self.deferred[kind as usize].remove(position);
        }
    }

    pub(super) fn take_deferred(&mut self, kind: Kind) -> Vec<(LinkId, Vote)> {
        core::mem::take(&mut self.deferred[kind as usize])
    }

    /// All unverified votes of this validator.
    pub(super) fn deferred_of(
        &self,
        voter: ValidatorIndex,
    ) -> impl Iterator<Item = (LinkId, Vote)> {
        let of =
            move |kind| Some(self.deferred[kind as usize][self.find_deferred(kind, voter).ok()?]);
        Kind::ALL.into_iter().filter_map(of)
    }

    fn find_deferred(&self, kind: Kind, voter: ValidatorIndex) -> Result<usize, usize> {
        self.deferred[kind as usize].binary_search_by_key(&voter, |(_, vote)| vote.voter)
    }

    /// The numbers of verified and of unverified votes of a kind.
    pub(super) fn counts(&self, kind: Kind) -> (usize, usize) {
        (self.verified(kind).len(), self.deferred[kind as usize].len())
    }

    /// The validators that have sent a vote of this kind, verified or not.
    pub(super) fn heard_from(&self, kind: Kind) -> impl Iterator<Item = ValidatorIndex> {
        let deferred = self.deferred[kind as usize].iter().map(|(_, vote)| vote);
        self.verified(kind).iter().chain(deferred).map(|vote| vote.voter)
    }

    /// Whether there is a certificate of this kind of votes.
    pub(super) const fn is_certified(&self, kind: Kind) -> bool {
        match kind {
            Kind::Notarize => self.notarization.is_some(),
            Kind::Nullify => self.nullification.is_some(),
            Kind::Finalize => self.finalization.is_some(),
        }
    }

    /// Marks the voters with a stored vote that may contradict their vote in a certificate. Of the
    /// certificate's votes, `widest` must state the lowest notarized view.
    pub(super) fn mark_suspects(&self, widest: &Vote, suspects: &mut [bool]) {
        for kind in Kind::ALL {
            let deferred = self.deferred[kind as usize].iter().map(|(_, vote)| vote);
            for held in self.verified(kind).iter().chain(deferred) {
                let has_same_slot = kind == Kind::of(widest) && held.view() == widest.view();
                if has_same_slot || evidence::contradicts(&held.statement, &widest.statement) {
                    suspects[usize::from(held.voter.0)] = true;
                }
            }
        }
    }

    /// Makes room for `total` votes of a kind.
    pub(super) fn reserve(&mut self, kind: Kind, total: usize) {
        let votes = self.verified_mut(kind);
        votes.reserve_exact(total.saturating_sub(votes.len()));
    }

    /// All votes of this validator.
    pub(super) fn votes_of(&self, voter: ValidatorIndex) -> impl Iterator<Item = &Vote> {
        [&self.notarize, &self.nullify, &self.finalize]
            .into_iter()
            .filter_map(move |votes| find(votes, voter))
    }

    /// Whether some validator may refuse to finalize this view.
    pub(super) fn is_contested(&self) -> bool {
        self.equivocated || !self.nullify.is_empty()
    }

    /// The block for which this validator cast its notarize vote.
    pub(super) fn notarized_by(&self, voter: ValidatorIndex) -> Option<BlockHash> {
        match find(&self.notarize, voter)?.statement {
            Statement::Notarize { block, .. } => Some(block),
            Statement::Nullify { .. } | Statement::Finalize { .. } => None,
        }
    }

    /// The notarize, nullify and finalize votes.
    pub(super) fn votes(&self) -> [impl Iterator<Item = &Vote>; 3] {
        [&self.notarize, &self.nullify, &self.finalize].map(|votes| votes.iter())
    }

    /// Stores a vote, unless there is one of its kind and voter. Returns whether it is new.
    pub(super) fn keep(&mut self, vote: Verified<Vote>) -> bool {
        let vote = vote.into_inner();
        self.remove_deferred(&vote);
        let votes = self.verified_mut(Kind::of(&vote));
        // A certificate's votes come in order.
        if votes.last().is_none_or(|last| last.voter < vote.voter) {
            votes.push(vote);
            return true;
        }
        let Err(position) = votes.binary_search_by_key(&vote.voter, |kept| kept.voter) else {
            return false;
        };
        votes.insert(position, vote);
        true
    }

    /// Assembles the notarization, if a quorum notarized the same block.
    pub(super) fn notarization(&self, view: View, quorum: usize) -> Option<Notarization> {
        let block = quorum_block(&self.notarize, quorum)?;
        Notarization::assemble(view, block, self.notarize.iter(), quorum)
    }

    /// Assembles a nullification from votes that state `highest` or less. S2 counts a nullify vote
    /// only if this node holds a notarization of the view that it states, or above.
    pub(super) fn nullification(
        &self,
        view: View,
        highest: View,
        quorum: usize,
    ) -> Option<Nullification> {
        if self.nullify.len() < quorum {
            return None;
        }
        let shown = self.nullify.iter().filter(|vote| stated_highest(vote) <= highest);
        Nullification::assemble(view, shown, quorum)
    }

    /// Assembles the finalization, if a quorum finalized the same block.
    pub(super) fn finalization(&self, view: View, quorum: usize) -> Option<Finalization> {
        let block = quorum_block(&self.finalize, quorum)?;
        Finalization::assemble(view, block, self.finalize.iter(), quorum)
    }

    /// The voters of the notarize, nullify and finalize votes.
    pub(super) fn voters(&self) -> [impl Iterator<Item = ValidatorIndex> + '_; 3] {
        [&self.notarize, &self.nullify, &self.finalize]
            .map(|votes| votes.iter().map(|vote| vote.voter))
    }
}

/// The highest notarized view that a nullify vote states; 0 for other votes.
pub(super) const fn stated_highest(vote: &Vote) -> View {
    match vote.statement {
        Statement::Nullify { highest, .. } => highest,
        Statement::Notarize { .. } | Statement::Finalize { .. } => View(0),
    }
}

fn find(votes: &[Vote], voter: ValidatorIndex) -> Option<&Vote> {
    votes.get(votes.binary_search_by_key(&voter, |vote| vote.voter).ok()?)
}

fn quorum_block(votes: &[Vote], quorum: usize) -> Option<BlockHash> {
    if votes.len() < quorum {
        return None;
    }
    let mut counts: SortedMap<BlockHash, usize> = SortedMap::new();
    for vote in votes {
        if let Statement::Notarize { block, .. } | Statement::Finalize { block, .. } =
            vote.statement
        {
            *counts.entry(block).or_default() += 1;
        }
    }
    counts.into_iter().find(|(_, count)| *count >= quorum).map(|(block, _)| block)
}
