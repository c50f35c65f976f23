//! Checks the votes of sound validators: each passes the guards of the proof
//! (`protocol/docs/proof.md`), also across restarts and lost journals, and none is sent before it
//! is durable.

mod guards;
#[cfg(test)]
mod tests;

use bitcraps_protocol::block::{Parent, ValidatorIndex, View};
use bitcraps_protocol::consensus::{Block, Statement, Vote};
use bitcraps_protocol::identity::Signature;

use super::{Check, Known, Verdict};
use guards::{Ballot, Facts};

/// All votes of an epoch seen so far.
#[derive(Clone, Debug)]
pub(super) struct Votes {
    known: Known<(ValidatorIndex, Statement), Signature>,
    durable: Known<(ValidatorIndex, Statement), ()>,
    ballots: Known<ValidatorIndex, Ballot>,
    facts: Facts,
}

impl Votes {
    /// Starts an epoch on `root`, in which `needed` sound validators complete a quorum.
    pub(super) const fn new(root: Parent, needed: usize) -> Self {
        let facts = Facts::new(root, needed);
        Self { known: Known::new(), durable: Known::new(), ballots: Known::new(), facts }
    }

    /// Whether this vote has been checked before.
    pub(super) fn is_known(&self, vote: &Vote) -> bool {
        self.known.get(&(vote.voter, vote.statement)) == Some(&vote.signature)
    }

    /// Records a block that a sound validator has journaled.
    pub(super) fn stored(&mut self, block: &Block) {
        self.facts.add_block(block.hash(), block.header.parent, block.closing());
    }

    /// Checks a vote that a sound validator has cast, once it is durable. A lost vote that comes
    /// back from the network may be retransmitted, but is not cast again.
    pub(super) fn durable(&mut self, Vote { voter, statement, .. }: Vote) -> Verdict {
        self.durable.insert((voter, statement), ());
        let ballot = self.ballots.entry(voter).or_default();
        let broken = ballot.broken_by(statement, &self.facts);
        ballot.record(statement);
        self.facts.count(statement);
        broken.first().map_or(Ok(()), |(rule, check)| {
            let message = format!(
                "{voter} casts {statement:?} against rule {rule} of protocol/proof/steps.py"
            );
            Err(check.broken(message))
        })
    }

    /// Records that a validator has lost the record of its votes so far.
    pub(super) fn lose(&mut self, voter: ValidatorIndex) {
        self.ballots.entry(voter).or_default().lose();
    }

    /// Records the highest view among the responses to a validator's amnesia recovery.
    pub(super) fn recover(&mut self, voter: ValidatorIndex, maximum: View) {
        self.ballots.entry(voter).or_default().recover(maximum);
    }

    /// Checks a vote with a valid signature that some node has (`S5-send`).
    pub(super) fn seen(&mut self, vote: &Vote, sound: bool) -> Verdict {
        self.known.insert((vote.voter, vote.statement), vote.signature);
        if sound && !self.durable.contains_key(&(vote.voter, vote.statement)) {
            let message =
                format!("{:?} of {} was sent before it was durable", vote.statement, vote.voter);
            return Err(Check::Durability.broken(message));
        }
        Ok(())
    }
}
