//! The first accusation of each validator, with the two votes that prove it.
//!
//! A node's notice names only the offence. The votes are found among those that the accuser has
//! received, which only the nodes of small networks report, or else in an accusation on the chain.

use std::collections::VecDeque;

use bitcraps_protocol::chain::{self, Body, Operation};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::consensus::{Block, Evidence, Vote};
use bitcraps_protocol::identity::PeerId;

use crate::oracle::contradict;

/// Number of distinct votes that are remembered of each faulty validator.
const RECENT_VOTES: usize = 256;

/// The accusations of a run.
#[derive(Clone, Debug, Default)]
pub struct Accusations {
    /// By the accused node.
    pub(crate) first: SortedMap<u16, Accusation>,
    /// The latest votes of each faulty validator.
    heard: SortedMap<u16, VecDeque<(Vote, Arrivals)>>,
}

/// When each node first received a vote, in microseconds.
type Arrivals = SortedMap<u16, u64>;

/// A node's claim that it has evidence against a validator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Accusation {
    /// In microseconds.
    pub(crate) at: u64,
    pub(crate) accuser: u16,
    pub(crate) accused: PeerId,
    pub(crate) offence: &'static str,
    /// `None` for an offence in the key generation, or if the votes were not found.
    pub(crate) votes: Option<Evidence>,
    /// When the accuser received the first vote; `None` if the votes come from the chain.
    pub(crate) first_vote_at: Option<u64>,
}

impl Accusations {
    /// Records that `node` has received and handled a vote in the name of the faulty node `voter`.
    pub(super) fn heard(
        &mut self,
        now: u64,
        node: u16,
        (voter, vote): (u16, Vote),
        mut is_signed: impl FnMut(&Vote) -> bool,
    ) {
        let accusation = self.first.get_mut(&voter);
        if accusation.as_ref().is_some_and(|accusation| accusation.votes.is_some()) {
            return;
        }
        let recent = self.heard.entry(voter).or_default();
        if let Some(accusation) = accusation.filter(|accusation| accusation.accuser == node) {
            for (first, receivers) in recent.iter() {
                let votes = Evidence { first: *first, second: vote };
                if receivers.contains_key(&node) && accusation.accept(votes, &mut is_signed) {
                    accusation.first_vote_at = receivers.get(&node).copied();
                    return;
                }
            }
        }
        if let Some((_, receivers)) = recent.iter_mut().rev().find(|(known, _)| *known == vote) {
            receivers.entry(node).or_insert(now);
            return;
        }
        if recent.len() == RECENT_VOTES {
            recent.pop_front();
        }
        recent.push_back((vote, SortedMap::from([(node, now)])));
    }

    /// Takes the missing votes from the accusations in a final block.
    pub(super) fn decided(&mut self, block: &Block, mut is_signed: impl FnMut(&Vote) -> bool) {
        if self.first.values().all(|accusation| accusation.votes.is_some()) {
            return;
        }
        let Ok(body) = Body::decode(&block.body) else { return };
        for transaction in body.transactions.iter().filter_map(|signed| signed.read().ok()) {
            if let Operation::Accuse { validator, accusation } = transaction.operation
                && let chain::Accusation::Votes { votes, .. } = *accusation
                && let Some(first) = self.first.values_mut().find(|it| it.accused == validator)
                && first.votes.is_none()
            {
                first.accept(*votes, &mut is_signed);
            }
        }
    }
}

impl Accusation {
    /// Keeps `votes` if they prove this offence. Returns whether they do.
    fn accept(&mut self, votes: Evidence, is_signed: &mut impl FnMut(&Vote) -> bool) -> bool {
        let Evidence { first, second } = &votes;
        let is_proof = contradict(&first.statement, &second.statement)
            && votes.what() == self.offence
            && is_signed(first)
            && is_signed(second);
        if is_proof {
            self.votes = Some(votes);
        }
        is_proof
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::block::{ValidatorIndex, View};
    use bitcraps_protocol::consensus::Statement;
    use bitcraps_protocol::identity::{Context, Epoch, Keypair};
    use bitcraps_protocol::wire::Hash;

    use super::*;

    #[test]
    fn the_votes_of_an_accusation_are_signed_and_reached_the_accuser() {
        let keypair = Keypair::from_seed([1; 32]);
        let context = Context { network: Hash([7; 32]), epoch: Epoch(0) };
        let vote = |view, block| {
            let statement = Statement::Finalize { view: View(view), block: Hash([block; 32]) };
            *statement.sign(ValidatorIndex(0), &keypair, &context).get()
        };
        let (elsewhere, forged, other_view) = (vote(5, 1), vote(5, 2), vote(4, 3));
        let votes = Evidence { first: vote(5, 4), second: vote(5, 5) };
        let is_signed = |vote: &Vote| *vote != forged;
        let mut accusations = Accusations::default();
        for (at, node, vote) in
            [(1, 2, elsewhere), (2, 1, forged), (3, 1, other_view), (4, 2, votes.first)]
        {
            accusations.heard(at, node, (0, vote), is_signed);
        }
        accusations.heard(5, 1, (0, votes.first), is_signed);
        let accusation = Accusation {
            at: 6,
            accuser: 1,
            accused: keypair.peer(),
            offence: votes.what(),
            votes: None,
            first_vote_at: None,
        };
        accusations.first.insert(0, accusation.clone());
        accusations.heard(6, 1, (0, votes.second), is_signed);
        let expected = Accusation { votes: Some(votes), first_vote_at: Some(5), ..accusation };
        assert_eq!(accusations.first[&0], expected);
    }
}
