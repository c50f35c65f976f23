//! Why a node has stopped for good. The place that halts names the cause, and everything above
//! passes it on.

use alloc::string::String;

use super::branches::RESTORED_GAME;
use crate::block::Milestone;

/// The cause of a halt, and its description.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Halt {
    /// The machine-readable cause.
    pub cause: HaltCause,
    /// A human-readable description, which says what to do.
    pub reason: String,
}

/// The machine-readable cause of a halt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum HaltCause {
    /// The validators went back in time, as after a restore, and abandoned blocks that this node
    /// has. It can continue with the restored game once its data is reset.
    GameRestored,
    /// An unknown cause. Only a simulator's injected flaw halts a node with it.
    Other,
    /// Quorums finalized two conflicting chains.
    ConflictingChains,
    /// A quorum finalized a block that this node finds invalid.
    InvalidBlock,
    /// A quorum finalized a block that ends one epoch and begins another than the next, or
    /// finalized it in another view than its own.
    InvalidEpochEnd,
    /// The chain contradicts the start of the epoch that this node's ticket names.
    TicketContradicted,
    /// The network has moved to rules that this release does not know.
    UnknownRules,
}

impl Halt {
    pub(crate) const fn new(cause: HaltCause, reason: String) -> Self {
        Self { cause, reason }
    }

    pub(crate) fn game_restored() -> Self {
        Self::new(HaltCause::GameRestored, RESTORED_GAME.into())
    }

    pub(crate) fn contradicted(milestone: &Milestone) -> Self {
        Self::new(HaltCause::TicketContradicted, milestone.contradiction())
    }
}

impl HaltCause {
    /// Returns the cause's stable name, such as `game_restored`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::GameRestored => "game_restored",
            Self::Other => "other",
            Self::ConflictingChains => "conflicting_chains",
            Self::InvalidBlock => "invalid_block",
            Self::InvalidEpochEnd => "invalid_epoch_end",
            Self::TicketContradicted => "ticket_contradicted",
            Self::UnknownRules => "unknown_rules",
        }
    }
}
