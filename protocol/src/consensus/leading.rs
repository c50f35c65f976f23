//! The facts from which the caller decides when this node proposes, and how much. All of that is
//! local policy, on which safety does not depend.

use core::iter::successors;

use super::round::Kind;
use super::{Consensus, Demand, Statement};
use crate::block::{BlockHash, Header, View};
use crate::link::LinkId;
use crate::time::Time;

impl Consensus {
    /// Whether this node leads the current view.
    pub(crate) fn is_leader(&self) -> bool {
        self.index() == Some(self.validators.leader(self.view))
    }

    /// Whether this node leads one of the next `views` views, including the current one.
    pub(crate) fn leads_within(&self, views: u64) -> bool {
        let leader = |ahead: u64| self.validators.leader(View(self.view.0 + ahead));
        (0..views).any(|ahead| self.index() == Some(leader(ahead)))
    }

    /// Whether this demand for a block on `tip` would change anything.
    pub(crate) fn is_new_demand(&self, tip: BlockHash, demand: Demand) -> bool {
        self.halted.is_none() && (self.demand_on, self.demand) != (Some(tip), demand)
    }

    /// The headers from the tip down to the latest finalized block, as far as they are known.
    pub(crate) fn headers_from_tip(&self) -> impl Iterator<Item = &Header> {
        let root = self.tree.root().height;
        successors(self.tree.header(&self.tip().hash), move |header| {
            if header.height > root { self.tree.header(&header.parent.hash) } else { None }
        })
    }

    /// The size of an unfinalized block's body.
    pub(crate) fn body_bytes(&self, block: &BlockHash) -> Option<usize> {
        self.tree.block(block).map(|block| block.body.len())
    }

    /// Whether the tip should get a successor at once, even an empty one.
    ///
    /// Where votes are aggregated, a coin is recorded only two views later. After a nullify vote or
    /// an equivocation, the tip may not get its own finalization. A nullify vote for the current
    /// view also means that the view may be unable to succeed, which is better found out now than
    /// with the next transaction.
    pub(crate) fn wants_successor(&self) -> bool {
        let tip = self.tip();
        let first = if tip.hash == self.tree.root_hash() { self.view } else { tip.view };
        let mut rounds = self.rounds.range(first..).take_while(|(view, _)| **view <= self.view);
        self.gathers() || rounds.any(|(_, round)| round.is_contested())
    }

    /// How far this validator's clock was ahead of the median when it voted for the tip, in
    /// milliseconds, if that exceeds a view timeout.
    pub(crate) fn clock_lead_ms(&self) -> Option<u64> {
        let (tip, me) = self.highest.as_ref().zip(self.index())?;
        let own = tip.votes().find(|vote| vote.voter == me)?;
        let Statement::Notarize { time, .. } = own.statement else { return None };
        let lead_ms = time.0.saturating_sub(tip.median_time().0);
        (u128::from(lead_ms) > self.pacemaker.base_timeout().as_millis()).then_some(lead_ms)
    }

    /// While this voter has something to order and lacks the proposal: when that is due, and the
    /// route to the leader. A radio link cannot spare the time for a reminder.
    pub(crate) fn awaited_proposal(&self) -> Option<(Time, LinkId)> {
        let is_waiting = self.demand.content
            && self.signer.is_some()
            && !self.sync.has_radio
            && self.rounds.get(&self.view).is_none_or(|round| round.proposal.is_none());
        let due_at = self.pacemaker.proposal_due_at().filter(|_| is_waiting)?;
        Some((due_at, self.route_to_validator(self.validators.leader(self.view))?))
    }

    /// Whether any validator has nullified the current view.
    pub(crate) fn has_nullify_vote(&self) -> bool {
        let round = self.rounds.get(&self.view);
        round.is_some_and(|round| round.heard_from(Kind::Nullify).next().is_some())
    }

    /// Until when the leader may collect transactions without putting the view at risk.
    pub(crate) fn batch_until(&self) -> Time {
        self.pacemaker.batch_until()
    }

    /// Whether views succeed so quickly that one with twice the work would, too.
    pub(crate) fn has_headroom(&self) -> bool {
        self.pacemaker.has_headroom()
    }
}
