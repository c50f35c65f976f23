//! The waits that stop play.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

use super::Validators;
use crate::block::ValidatorIndex;

/// A wait for a block or for the journal that has lasted too long. It displays as one line.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Stall {
    /// The cause.
    pub cause: StallCause,
    /// How long it has lasted.
    pub waited: Duration,
    /// The absent or dissenting validators, or the leader of the invalid block or failed view.
    pub validators: Vec<ValidatorIndex>,
    pub(crate) description: String,
}

/// The cause of a [`Stall`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum StallCause {
    /// This validator's votes wait for its journal.
    Disk,
    /// Votes or a block of other validators do not arrive.
    AbsentValidators,
    /// This node finds the latest blocks invalid.
    InvalidBlock,
    /// Something else, which the description names.
    Other,
    /// The founders of a new network want different rules.
    FirstRules,
    /// A quorum votes, but its views fail.
    FailedViews,
}

impl StallCause {
    /// Returns the cause's stable name, such as `absent_validators`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Disk => "disk",
            Self::AbsentValidators => "absent_validators",
            Self::InvalidBlock => "invalid_block",
            Self::Other => "other",
            Self::FirstRules => "first_rules",
            Self::FailedViews => "failed_views",
        }
    }
}

impl fmt::Display for Stall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.description)
    }
}

/// Why no table can roll, although bets and payments may work. It displays as one line.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DiceWait {
    /// The cause.
    pub cause: DiceWaitCause,
    /// The validators that are awaited.
    pub validators: Vec<ValidatorIndex>,
    /// When the dice roll without them; `None` while that depends on other validators.
    pub remaining: Option<Duration>,
    /// When the current stage of the key generation ends without them, if its timer runs.
    pub stage_remaining: Option<Duration>,
}

/// The cause of a [`DiceWait`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DiceWaitCause {
    /// The dice key is being generated.
    KeyGeneration,
    /// The dice key lacks attestations (`docs/epochs.md`, F6).
    Confirmation,
}

impl DiceWaitCause {
    /// Returns the cause's stable name, such as `confirmation`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::KeyGeneration => "key_generation",
            Self::Confirmation => "confirmation",
        }
    }
}

impl fmt::Display for DiceWait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let awaited = Validators(&self.validators);
        match self.cause {
            _ if self.validators.is_empty() => f.write_str("the dice wait for a new dice key")?,
            DiceWaitCause::KeyGeneration => {
                write!(f, "the dice wait for {awaited} to help generate the dice key")?;
                if let Some(remaining) = self.stage_remaining {
                    write!(f, " (this step ends in {} s)", remaining.as_millis().div_ceil(1_000))?;
                }
            }
            DiceWaitCause::Confirmation => {
                write!(f, "the dice wait up to a minute for {awaited} to confirm the new dice key")?
            }
        }
        let seconds = self.remaining.map(|remaining| remaining.as_millis().div_ceil(1_000));
        seconds.map_or(Ok(()), |seconds| write!(f, " ({seconds} s left)"))
    }
}
