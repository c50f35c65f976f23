//! Vote sync: fetching votes that a neighbour holds and this node does not.
//!
//! Votes spread by gossip, and their authors retransmit them while they are relevant. On networks
//! with many slow, short-lived links some are lost anyway. A stalled node therefore sends its vote
//! summary to each neighbour in turn, which responds with the missing votes. A vote that one
//! honest node holds thus reaches every node connected to it, over any number of hops. Between
//! neighbours with the same votes, this costs one bit per validator and kind of vote.

use alloc::vec;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Consensus, Message, Output, Vote};
use crate::block::{ValidatorIndex, View};
use crate::link::LinkId;
use crate::wire::{List, limits};

/// Maximum number of views in one message: the current view, and the latest ones in which this node
/// voted to finalize a block that is not finalized yet.
pub const VIEWS_HELD: usize = 4;
/// Maximum number of votes in one response; the rest follow on the next request.
const VOTES_PER_ANSWER: usize = 128;
/// The size in bytes of a bit field with one bit per validator.
const BITS: usize = limits::VALIDATORS.div_ceil(8);

/// The votes that a node holds for one view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoteSummary {
    /// The view.
    pub view: View,
    /// The voters of the notarize, nullify and finalize votes.
    pub voters: [Voters; 3],
}

/// A set of validators as a bit field, the lowest index first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Voters(List<u8, BITS>);

impl Voters {
    pub(crate) fn of(voters: impl Iterator<Item = ValidatorIndex>) -> Self {
        let mut bits: Vec<u8> = Vec::new();
        for ValidatorIndex(voter) in voters {
            let byte = usize::from(voter / 8);
            if bits.len() <= byte {
                bits.resize(byte + 1, 0);
            }
            bits[byte] |= 1 << (voter % 8);
        }
        Self(List::new(bits).expect("indexes are within the validator limit"))
    }

    pub(crate) fn contains(&self, ValidatorIndex(voter): ValidatorIndex) -> bool {
        self.0.get(usize::from(voter / 8)).is_some_and(|byte| byte >> (voter % 8) & 1 == 1)
    }
}

impl Consensus {
    /// Sends the next neighbour this node's vote summary for the current view and for views with an
    /// own finalize vote whose block is not finalized yet.
    pub(super) fn send_vote_summary(&mut self) {
        let Some(link) = self.sync.next_to_ask() else { return };
        let mut views = vec![self.view];
        views.extend(self.unfinalized.keys().rev().filter(|view| **view != self.view));
        views.truncate(VIEWS_HELD);
        views.iter().for_each(|view| self.verify_all_deferred(*view));
        let held = views.into_iter().map(|view| {
            let voters = match self.rounds.get(&view) {
                Some(round) => round.voters().map(Voters::of),
                None => [const { core::iter::empty() }; 3].map(Voters::of),
            };
            VoteSummary { view, voters }
        });
        let held = List::new(held.collect()).expect("truncated above");
        self.outputs.push_back(Output::Send { link, message: Message::VoteSummary(held) });
    }

    /// Sends a neighbour the votes that it lacks.
    pub(super) fn on_vote_summary(&mut self, link: LinkId, held: List<VoteSummary, VIEWS_HELD>) {
        if held.iter().any(|held| held.view < self.view) {
            self.send_status_to_lagging(link);
        }
        if !self.sync.may_be_sent_votes(link, self.now, self.pacemaker.reply_timeout() / 2) {
            return;
        }
        held.iter().for_each(|held| self.verify_all_deferred(held.view));
        let lacked = held.iter().flat_map(|held| {
            let round = self.rounds.get(&held.view);
            round.into_iter().flat_map(|round| round.lacked_by(&held.voters)).copied()
        });
        let lacked: Vec<Vote> = lacked.take(VOTES_PER_ANSWER).collect();
        let send = |vote| Output::Send { link, message: Message::Vote(vote) };
        self.outputs.extend(lacked.into_iter().map(send));
    }
}

impl super::round::Round {
    /// The stored votes that are not in `held`.
    fn lacked_by<'a>(&'a self, held: &'a [Voters; 3]) -> impl Iterator<Item = &'a Vote> {
        let kinds = self.votes().into_iter().zip(held);
        kinds.flat_map(|(votes, held)| votes.filter(|vote| !held.contains(vote.voter)))
    }
}
