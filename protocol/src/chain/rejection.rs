//! Errors for rejected transactions and invalid blocks.

use core::fmt;

use serde::{Deserialize, Serialize};

use super::game::GameRejection;
use super::{AuthenticationError, ChangeError, Nonce, TableId};
use crate::beacon::generation::{InclusionError, RecordError};
use crate::block::{Height, View};
use crate::craps::{self, Chips};
use crate::ledger::BalanceError;
use crate::time::BlockTime;
use crate::wire::limits;

/// The reason why a transaction cannot be in the next block. It is sent to light nodes by index:
/// append new variants.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Rejection {
    /// The sender has no account, because nobody has paid it yet.
    #[error("the sender has no account yet: it gets one when somebody pays its address")]
    NoAccount,
    /// This nonce or a later one is already used. A node that has skipped blocks, or a light node
    /// that gets no proof, cannot tell whether the transaction itself used it.
    #[error(
        "this nonce is already used, perhaps by this transaction: check your balance before you \
         send it again with nonce {}",
        .next.0
    )]
    NonceUsed {
        /// The next free nonce.
        next: Nonce,
    },
    /// The nonce is more than [`limits::NONCE_GAP`] above the last one used.
    #[error(
        "the nonce is more than {} above the last one used: use the next free one",
        limits::NONCE_GAP
    )]
    NonceTooFar,
    /// The last height at which it could be included has passed.
    #[error("it expired at height {expires} without being included: send it again")]
    Expired {
        /// That height.
        expires: Height,
    },
    /// It expires more than [`limits::EXPIRY_BLOCKS`] blocks ahead.
    #[error("it may expire at most {} blocks from now", limits::EXPIRY_BLOCKS)]
    ExpiryTooFar,
    /// The block is full, for everybody or for this sender, or the chain has too many unsettled
    /// rolls.
    #[error("the next block is full: try again after it")]
    NoRoom,
    /// A transfer of zero chips.
    #[error("a transfer needs at least one chip")]
    NothingToTransfer,
    /// The sender's balance is too small.
    #[error("{}", BalanceError { have: *have, need: *need })]
    InsufficientFunds {
        /// The balance.
        have: Chips,
        /// The cost of the operation.
        need: Chips,
    },
    /// The payee has no account yet, and its address has too little proof of work for one.
    #[error(
        "the payee has no account yet, and its address has less than the {bits} bits of proof of \
         work that a new one needs"
    )]
    TooLittleWork {
        /// The zero bits that the network requires.
        bits: u8,
    },
    /// No table with this number is open.
    #[error("no table {} is open", .table.0)]
    NoSuchTable {
        /// The number.
        table: TableId,
    },
    /// Only the account that opened a table may close or manage it.
    #[error("only the table's owner may close or manage it")]
    NotOwner,
    /// The sender has too many open tables, or the chain has.
    #[error("too many tables are open: close one first")]
    TooManyTables,
    /// There is no dice key yet: the validators are generating one.
    #[error("the validators are still generating the dice key: roll again shortly")]
    NoDiceKey,
    /// Its sender replaced it with a no-op transaction.
    #[error("it was withdrawn by its sender")]
    Withdrawn,
    /// The table rejects it.
    #[error(transparent)]
    Table(craps::TableError),
    /// The network's rules version does not support this operation.
    #[error("this network uses older rules: its validators must upgrade it first")]
    OldRules,
    /// Only validators may do this.
    #[error("only validators of the network may do this")]
    NotAValidator,
    /// The proposal does not exist or has expired.
    #[error("there is no such proposal: it was replaced, or it is older than 14 days")]
    NoSuchProposal,
    /// The proposed change is invalid.
    #[error(transparent)]
    BadChange(ChangeError),
    /// Rolls are paused while the validator set changes, or confirms a new dice key.
    #[error("validators are changing, or confirming the dice key: roll again shortly")]
    DiceRest,
    /// The sender changed its name less than a day ago.
    #[error("a name can be changed once a day: try again tomorrow")]
    NameKept {
        /// The earliest time of the next change.
        until: BlockTime,
    },
    /// The accused is not a validator, or is already marked.
    #[error("the accused is not a validator, or is already marked")]
    NothingToProve,
    /// The accusation does not prove that the validator broke the rules in this epoch or the last
    /// one.
    #[error("this does not prove that the validator broke the rules in this epoch or the last one")]
    NotProved,
    /// A hosted game, or the list of applicants, rejects it.
    #[error(transparent)]
    Game(GameRejection),
    /// The change is being prepared, so its approvals can no longer be withdrawn.
    #[error("this change is already being prepared: to stop it, a quorum must approve another one")]
    AlreadyPreparing,
    /// The sender has no approval of this proposal to withdraw.
    #[error("you have not approved this proposal, or a later change has cleared your approval")]
    NotApproved,
}

/// The reason why a block is invalid, so that no validator may vote for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BlockError {
    /// Its parent has not been executed on this node, so the block cannot be checked.
    UnknownParent,
    /// The bytes are not the body that the header commits to. Another copy may be right.
    WrongBody,
    /// Its network or epoch is not its parent's.
    WrongNetwork,
    /// Its height, view or time does not follow its parent's.
    OutOfOrder,
    /// It records a coin that no roll waits for.
    NoPendingRoll {
        /// The coin's view.
        view: View,
    },
    /// It records a coin with an invalid proof.
    BadCoin {
        /// The coin's view.
        view: View,
    },
    /// A DKG record is invalid regardless of the state.
    InvalidRecord {
        /// Its zero-based index among the records.
        index: usize,
        /// The reason.
        why: RecordError,
    },
    /// A DKG record is not allowed at this point.
    BadRecord {
        /// Its zero-based index among the records.
        index: usize,
        /// The reason.
        why: InclusionError,
    },
    /// A transaction is malformed or has an invalid signature.
    NotAuthentic {
        /// Its zero-based index among the transactions.
        index: usize,
        /// The reason.
        why: AuthenticationError,
    },
    /// A transaction is rejected at this point.
    Rejected {
        /// Its zero-based index among the transactions.
        index: usize,
        /// The reason.
        why: Rejection,
    },
    /// It contains a house roll that is not allowed.
    SystemRoll {
        /// The table.
        table: TableId,
        /// The reason.
        why: Rejection,
    },
    /// The header's commitments do not match the result of executing the body.
    WrongCommitments,
    /// Only a closing block may extend this parent.
    EpochIsOver,
    /// It closes an epoch that is not over, or has the wrong closing contents.
    NotOver,
    /// It opens an epoch without proving that the previous one has ended.
    BadEnd,
    /// It records a coin whose rolls exceed the block's limit on settlement work.
    TooManySettlements {
        /// The coin's view.
        view: View,
    },
}

impl Rejection {
    /// Whether time alone may make the transaction valid.
    pub const fn is_early(&self) -> bool {
        matches!(self, Self::Table(craps::TableError::BettingOpen { .. }) | Self::DiceRest)
    }

    /// Whether the mempool may accept the transaction later, because this node may be behind.
    pub const fn may_pass(&self) -> bool {
        matches!(self, Self::NoAccount | Self::NonceTooFar | Self::ExpiryTooFar)
            || matches!(self, Self::Game(GameRejection::NoGame | GameRejection::UnknownInvitation))
    }
}

impl From<BalanceError> for Rejection {
    fn from(BalanceError { have, need }: BalanceError) -> Self {
        Self::InsufficientFunds { have, need }
    }
}

impl From<craps::TableError> for Rejection {
    fn from(refusal: craps::TableError) -> Self {
        Self::Table(refusal)
    }
}

impl fmt::Display for BlockError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownParent => formatter.write_str("its parent has not been executed"),
            Self::WrongBody => formatter.write_str("its body does not match its header"),
            Self::WrongNetwork => formatter.write_str("it belongs to another network or epoch"),
            Self::OutOfOrder => {
                formatter.write_str("its height, view or time does not follow its parent's")
            }
            Self::NoPendingRoll { view } => {
                write!(formatter, "it records the coin of view {view}, but no roll waits for it")
            }
            Self::BadCoin { view } => {
                write!(formatter, "its proof for the coin of view {view} is invalid")
            }
            Self::InvalidRecord { index, why } => {
                write!(formatter, "its key generation record {index} is invalid: {why}")
            }
            Self::BadRecord { index, why } => {
                write!(formatter, "its key generation record {index} is not allowed here: {why}")
            }
            Self::NotAuthentic { index, why } => {
                let why = match why {
                    AuthenticationError::Malformed(_) => "malformed",
                    AuthenticationError::BadSignature => "not signed by its sender",
                };
                write!(formatter, "its transaction {index} is {why}")
            }
            Self::Rejected { index, why } => {
                write!(formatter, "its transaction {index} is rejected: {why}")
            }
            Self::SystemRoll { table, why } => {
                write!(formatter, "the house roll at table {} is not allowed: {why}", table.0)
            }
            Self::WrongCommitments => {
                formatter.write_str("its header's commitments do not match its body")
            }
            Self::EpochIsOver => formatter.write_str("its epoch is over"),
            Self::NotOver => formatter.write_str("it ends an epoch that is not over"),
            Self::TooManySettlements { view } => {
                write!(formatter, "the coin of view {view} exceeds its limit on settlement work")
            }
            Self::BadEnd => {
                formatter.write_str("it does not prove that the previous epoch has ended")
            }
        }
    }
}

impl core::error::Error for BlockError {}
