//! The jump of a sole validator, and its defences against its own lost votes.

use super::Doubt;
use crate::consensus::{Certificate, Consensus, Decided, Entry, Message, Request, Vote};
use crate::link::{Fault, LinkId};
use crate::time::Time;

impl Consensus {
    pub(in crate::consensus) fn is_only_validator(&self) -> bool {
        self.signer.is_some() && self.validators.len() == 1
    }

    /// When a sole validator's jump is due, if one is pending.
    pub(in crate::consensus) fn jump_at(&self) -> Option<Time> {
        let doubt = self.jump.doubt?;
        if !self.is_only_validator() || !self.is_intact() {
            return None;
        }
        let is_needed = self.demand.content || self.tip().hash != self.tree.root_hash();
        let at = match doubt {
            Doubt::Copy | Doubt::Loss => self.jump.wait_until(),
            Doubt::Restart if is_needed => self.jump.resumed_at,
            // Until a block is needed, a peer can still show that the journal is old.
            Doubt::Restart => self.pacemaker.idle_until(self.demand.brisk),
        };
        Some(at.max(self.clock_ready_at()))
    }

    /// Whether this is a sole validator that has voted, to which peers can only send an abandoned
    /// branch.
    pub(crate) fn has_jumped(&self) -> bool {
        self.is_only_validator() && self.is_intact() && self.jump.doubt.is_none()
    }

    /// Whether this is a sole validator that waits for the blocks that its journal lacks.
    pub(crate) fn awaits_lost_blocks(&self) -> bool {
        self.jump.doubt >= Some(Doubt::Copy) && self.jump_at().is_some()
    }

    /// Whether a sole validator may take these blocks: it has not jumped, and they extend its tip.
    pub(in crate::consensus) fn may_fetch(&self, blocks: &[Decided]) -> bool {
        let is_above_tip = |Decided { block, .. }: &Decided| {
            block.header.view > self.highest_view() || self.tree.header(&block.hash()).is_some()
        };
        !self.has_jumped() && self.is_connected(blocks) && blocks.iter().all(is_above_tip)
    }

    /// Stops a sole validator that is shown a vote of its own from a view that it has not passed.
    /// Another process has its key, or its jump fell short because the clock was set back.
    pub(in crate::consensus) fn check_for_copy(&mut self, link: LinkId, message: Message) {
        let vote = match &message {
            Message::Vote(vote) => Some(*vote),
            Message::Certificate(Certificate::Notarization(notarization)) => {
                notarization.votes().next()
            }
            Message::Certificate(Certificate::Nullification(nullification, _)) => {
                nullification.votes().next()
            }
            Message::Proposal(_)
            | Message::Block(_)
            | Message::Aggregate(_)
            | Message::Decided(_)
            | Message::Status(_)
            | Message::Request(_)
            | Message::VoteSummary(_)
            | Message::ViewRequest(_)
            | Message::BroadcastViewResponse(_)
            | Message::ViewResponse(_) => None,
        };
        let is_unknown = |vote: &Vote| {
            self.has_jumped() && vote.view() >= self.oldest_kept_view() && !self.is_counted(vote)
        };
        let Some(vote) = vote.filter(is_unknown) else { return };
        // Only a certificate can be journaled. Replay takes just its view, which the jump after the
        // operator's override then passes.
        let Message::Certificate(mut certificate) = message else {
            return self.request_lost_notarization(link);
        };
        if vote.verify(&self.validators, &self.context).is_none() {
            return self.blame(link, Fault::BadSignature);
        }
        if let Certificate::Nullification(_, highest) = &mut certificate {
            *highest = None;
        }
        self.persist(Entry::Certificate(certificate));
        self.on_impersonation();
    }

    /// Asks for the proof that this sole validator has voted in a view that it has not passed.
    /// Unlike the certificate of its view, a neighbour keeps that across restarts.
    pub(in crate::consensus) fn request_lost_notarization(&mut self, link: LinkId) {
        self.ask(link, Request::Notarization { at_least: self.view });
    }
}
