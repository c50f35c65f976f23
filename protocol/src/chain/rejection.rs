//! Why transactions are rejected, and why blocks are invalid.

use core::fmt;

use serde::{Deserialize, Serialize};

use super::{BadChange, Nonce, NotAuthentic, TableId};
use crate::beacon::generation::{BadRecord, Untrue};
use crate::block::{Height, View};
use crate::craps::{self, Chips};
use crate::ledger::Insufficient;
use crate::time::BlockTime;
use crate::wire::limits;

/// Why a transaction cannot be in the next block. Light nodes are told it by number: add new reasons
/// at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rejection {
    /// The sender has no account, because nobody has paid it yet.
    NoAccount,
    /// This nonce or a later one is already used. A node that has skipped blocks, or a light node
    /// that gets no proof, cannot tell whether the transaction itself used it.
    NonceUsed {
        /// The next free nonce.
        next: Nonce,
    },
    /// The nonce is more than [`limits::NONCE_GAP`] above the last one used.
    NonceTooFar,
    /// The last height at which it could be included has passed.
    Expired {
        /// That height.
        expires: Height,
    },
    /// It expires more than [`limits::EXPIRY_BLOCKS`] blocks ahead.
    ExpiryTooFar,
    /// The block is full, for everybody or for this sender, or the chain has too many unsettled
    /// rolls.
    NoRoom,
    /// A transfer of zero chips.
    NothingToTransfer,
    /// The sender's balance is too small.
    InsufficientFunds {
        /// The balance.
        have: Chips,
        /// What the operation costs.
        need: Chips,
    },
    /// The payee has no account yet, and its address has too little proof of work for one.
    TooLittleWork {
        /// The zero bits that the network requires.
        bits: u8,
    },
    /// No table with this number is open.
    NoSuchTable {
        /// The number.
        table: TableId,
    },
    /// Only the account that opened a table may close it.
    NotOwner,
    /// The sender has too many open tables, or the chain has.
    TooManyTables,
    /// There is no dice key yet: the validators are generating one.
    NoDiceKey,
    /// Its sender put a transaction that does nothing in its place.
    Withdrawn,
    /// The table refuses it.
    Table(craps::Refusal),
    /// The network's rules do not have this operation.
    OldRules,
    /// Only validators may do this.
    NotAValidator,
    /// There is no such proposal, or it is over.
    NoSuchProposal,
    /// The change that is proposed cannot be made.
    BadChange(BadChange),
    /// The validators change, and no dice are thrown until they have.
    DiceRest,
    /// A name is kept for a day.
    NameKept {
        /// Until then.
        until: BlockTime,
    },
    /// Whoever is accused is no validator, or is marked already.
    NothingToProve,
    /// The accusation does not prove that the validator broke the rules in this epoch or the last one.
    NotProved,
}

/// Why a block is invalid, so that no validator may vote for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Invalid {
    /// Its parent was not executed here, so the block cannot be checked.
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
    /// It records a coin whose shares do not prove it.
    BadCoin {
        /// The coin's view.
        view: View,
    },
    /// A record of the key generation is invalid by itself.
    Untrue {
        /// Its index among them, from 0.
        index: usize,
        /// Why.
        why: Untrue,
    },
    /// A record of the key generation is not allowed at this point.
    BadRecord {
        /// Its index among them, from 0.
        index: usize,
        /// Why.
        why: BadRecord,
    },
    /// The sender of a transaction did not sign it.
    NotAuthentic {
        /// Its index among the transactions, from 0.
        index: usize,
        /// Why.
        why: NotAuthentic,
    },
    /// A transaction is rejected at this point.
    Rejected {
        /// Its index among the transactions, from 0.
        index: usize,
        /// Why.
        why: Rejection,
    },
    /// The house throws the dice of a table where it may not.
    SystemRoll {
        /// The table.
        table: TableId,
        /// Why.
        why: Rejection,
    },
    /// The header's commitments are not what executing the body gives.
    WrongCommitments,
    /// Only a block that closes the epoch may stand on this parent.
    EpochIsOver,
    /// It closes an epoch that is not over, or says something else than it must.
    NotOver,
    /// It opens an epoch without proving that the one before has ended.
    BadEnd,
}

impl Rejection {
    /// Whether time alone may make the transaction valid.
    pub const fn is_early(&self) -> bool {
        matches!(self, Self::Table(craps::Refusal::BettingOpen { .. }) | Self::DiceRest)
    }

    /// Whether the mempool may accept the transaction later, because this node may be behind.
    pub const fn may_pass(&self) -> bool {
        matches!(self, Self::NoAccount | Self::NonceTooFar | Self::ExpiryTooFar)
    }
}

impl From<Insufficient> for Rejection {
    fn from(Insufficient { have, need }: Insufficient) -> Self {
        Self::InsufficientFunds { have, need }
    }
}

impl From<craps::Refusal> for Rejection {
    fn from(refusal: craps::Refusal) -> Self {
        Self::Table(refusal)
    }
}

impl fmt::Display for Rejection {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoAccount => formatter.write_str(
                "the sender has no account yet: it gets one when somebody pays its address",
            ),
            Self::NonceUsed { next } => write!(
                formatter,
                "this nonce is already used, perhaps by this transaction: check your balance before \
                 you send it again with nonce {}",
                next.0
            ),
            Self::NonceTooFar => write!(
                formatter,
                "the nonce is more than {} above the last one used: use the next free one",
                limits::NONCE_GAP
            ),
            Self::Expired { expires } => {
                write!(
                    formatter,
                    "it expired at height {expires} without being included: send it again"
                )
            }
            Self::ExpiryTooFar => {
                write!(formatter, "it may expire at most {} blocks from now", limits::EXPIRY_BLOCKS)
            }
            Self::NoRoom => formatter.write_str("the next block is full: try again after it"),
            Self::NothingToTransfer => formatter.write_str("a transfer needs at least one chip"),
            Self::InsufficientFunds { have, need } => {
                Insufficient { have: *have, need: *need }.fmt(formatter)
            }
            Self::TooLittleWork { bits } => write!(
                formatter,
                "the payee has no account yet, and its address has less than the {bits} bits of \
                 proof of work that a new one needs"
            ),
            Self::NoSuchTable { table } => write!(formatter, "no table {} is open", table.0),
            Self::NotOwner => formatter.write_str("only the table's owner may close it"),
            Self::TooManyTables => formatter.write_str("too many tables are open: close one first"),
            Self::NoDiceKey => formatter
                .write_str("the validators are still making the dice key: roll again in a moment"),
            Self::Withdrawn => formatter.write_str("its sender has taken it back"),
            Self::Table(refusal) => refusal.fmt(formatter),
            Self::OldRules => formatter.write_str(
                "this network still has the first rules: its validators have to upgrade it first",
            ),
            Self::NotAValidator => {
                formatter.write_str("only validators of the network may do this")
            }
            Self::NoSuchProposal => formatter.write_str(
                "there is no such proposal: it was replaced, or it is older than 14 days",
            ),
            Self::BadChange(bad) => bad.fmt(formatter),
            Self::DiceRest => formatter.write_str("the validators change: roll again in a moment"),
            Self::NameKept { .. } => {
                formatter.write_str("a name can be changed once a day: try again tomorrow")
            }
            Self::NothingToProve => formatter
                .write_str("whoever is accused is no validator, or is marked for it already"),
            Self::NotProved => formatter.write_str(
                "this does not prove that the validator broke the rules in this epoch or the last one",
            ),
        }
    }
}

impl core::error::Error for Rejection {}

impl fmt::Display for Invalid {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownParent => formatter.write_str("its parent was not executed here"),
            Self::WrongBody => formatter.write_str("its body is not the one in its header"),
            Self::WrongNetwork => formatter.write_str("it belongs to another network or epoch"),
            Self::OutOfOrder => {
                formatter.write_str("its height, view or time does not follow its parent's")
            }
            Self::NoPendingRoll { view } => {
                write!(formatter, "it records the coin of view {view}, but no roll waits for it")
            }
            Self::BadCoin { view } => {
                write!(formatter, "its shares do not prove the coin of view {view}")
            }
            Self::Untrue { index, why } => {
                write!(formatter, "its key generation record {index} is invalid: {why}")
            }
            Self::BadRecord { index, why } => {
                write!(formatter, "its key generation record {index} is not allowed here: {why}")
            }
            Self::NotAuthentic { index, why } => {
                let why = match why {
                    NotAuthentic::Malformed(_) => "malformed",
                    NotAuthentic::BadSignature => "not signed by its sender",
                };
                write!(formatter, "its transaction {index} is {why}")
            }
            Self::Rejected { index, why } => {
                write!(formatter, "its transaction {index} is rejected: {why}")
            }
            Self::SystemRoll { table, why } => {
                write!(formatter, "the house may not throw the dice of table {}: {why}", table.0)
            }
            Self::WrongCommitments => {
                formatter.write_str("its header's commitments do not match its body")
            }
            Self::EpochIsOver => formatter.write_str("its epoch is over"),
            Self::NotOver => formatter.write_str("it ends an epoch that is not over"),
            Self::BadEnd => {
                formatter.write_str("it does not prove that the epoch before it has ended")
            }
        }
    }
}

impl core::error::Error for Invalid {}
