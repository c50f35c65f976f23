//! The kinds of checks, their exit codes, and the report of a failed one.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::report::transcript;

/// The kinds of checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Check {
    /// There is one final block for each height.
    Agreement,
    /// Final blocks form a chain with rising views, and none is in a nullified range of views.
    /// Each epoch is followed by the next one.
    Linkage,
    /// Every stored certificate is valid.
    Certificate,
    /// No sound validator casts conflicting votes, or nullifies a view without a reason.
    VoteDiscipline,
    /// No vote is sent before it is durable.
    Durability,
    /// The number of chips never changes, standings add up to zero, and an escrow covers exactly its
    /// free places.
    Conservation,
    /// No nonce is used twice.
    DoubleSpend,
    /// All nodes have the same state at the same height.
    StateRoot,
    /// The dice of a roll depend on its view alone, are the same everywhere, and are never drawn
    /// again.
    Dice,
    /// The dice are fair over many runs.
    FairDice,
    /// No honest validator is accused, and a node that receives conflicting votes has evidence of
    /// them.
    Accountability,
    /// No honest node is blamed for its messages.
    Blame,
    /// One event causes a limited number of actions. Transactions that cannot be executed do not
    /// stay in the mempool, and accounts with one chip cannot fill the chain.
    Bounds,
    /// Deadlines are in the future.
    Deadline,
    /// Every frame is accounted for, and none is accepted twice.
    Accounting,
    /// A node can restart from its journal, and loses no block, view or vote.
    Recovery,
    /// No honest node halts.
    Halted,
    /// After the faults, blocks and transfers become final in time. No sound leader builds an
    /// invalid block. A closing table is deleted.
    Liveness,
    /// Nothing panics.
    Panic,
    /// The same seed gives the same digest.
    Determinism,
    /// Every enabled fault happened, and a large swarm reached every rare state.
    Vacuous,
    /// Every transaction in a final block is signed by its sender.
    Signature,
    /// Everything in a final block is legal.
    Execution,
    /// Accounts, tables and names are what the oracle predicts.
    Prediction,
    /// Proposals, marks and the validators of each epoch are what the oracle predicts.
    Validators,
    /// A block's time is the median of its parent's votes, and lies between honest clocks.
    BlockTime,
    /// Sound validators vote only for blocks that the leader of the view proposed.
    Proposer,
    /// A node's notices to its client match the chain.
    Client,
    /// The core and the oracle agree on drawn actions that continue from a final state. Single
    /// components follow their documented rules.
    Differential,
    /// After the grace period, an excluded member is ignored and learns nothing.
    Exclusion,
    /// A [check from another crate](crate::extension::CustomCheck).
    Custom,
}

/// A violated check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    /// Simulated time, in microseconds.
    pub at: u64,
    /// The check.
    pub check: Check,
    /// The node, if it concerns one.
    #[serde(rename = "place")]
    pub node: Option<u16>,
    /// A description of the violation.
    pub message: String,
}

impl Check {
    /// Returns a finding of this check, which a fuzz target's failure locates at the caller.
    #[track_caller]
    pub(crate) fn broken(self, message: String) -> (Self, String) {
        transcript::rule(&message);
        (self, message)
    }

    /// Returns the exit code of the program if this check fails.
    pub const fn exit_code(self) -> u8 {
        match self {
            Self::Liveness => 11,
            Self::Panic => 12,
            Self::Determinism => 13,
            Self::Vacuous => 14,
            Self::Agreement
            | Self::Linkage
            | Self::Certificate
            | Self::VoteDiscipline
            | Self::Durability
            | Self::Conservation
            | Self::DoubleSpend
            | Self::StateRoot
            | Self::Dice
            | Self::FairDice
            | Self::Accountability
            | Self::Blame
            | Self::Bounds
            | Self::Deadline
            | Self::Accounting
            | Self::Recovery
            | Self::Signature
            | Self::Execution
            | Self::Prediction
            | Self::Validators
            | Self::BlockTime
            | Self::Proposer
            | Self::Client
            | Self::Differential
            | Self::Exclusion
            | Self::Custom
            | Self::Halted => 10,
        }
    }
}

impl fmt::Display for Check {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = serde_json::to_string(self).map_err(|_| fmt::Error)?;
        formatter.pad(name.trim_matches('"'))
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "{} at {}.{:06} s",
            self.check,
            self.at / 1_000_000,
            self.at % 1_000_000
        )?;
        if let Some(node) = self.node {
            write!(formatter, " at node {node}")?;
        }
        write!(formatter, ": {}", self.message)
    }
}

impl std::error::Error for Violation {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checks_are_named_and_belong_to_a_class() {
        assert_eq!(Check::VoteDiscipline.to_string(), "vote-discipline");
        assert_eq!(Check::VoteDiscipline.exit_code(), 10);
        assert_eq!(Check::Liveness.exit_code(), 11);
    }
}
