//! Rules versions. Validity is defined by an epoch's rules, not by the release that executes them:
//! any change to a verdict, encoding, limit or payout needs a new version, and old ones remain.
//!
//! Only this module names a version. The rest of the core asks `Features` what the rules do.

use super::Operation;
use super::reconfiguration::Reconfiguration;
use super::state::StateKey;
use crate::beacon::generation::MEMBERS;

/// The rules of epoch 0.
pub const FIRST: u32 = 1;

/// Adds validator changes. A network on rules 1 upgrades to these once its validators agree.
pub const RECONFIGURATION: u32 = 2;

/// Adds hosted games, absent players, closing tables, and bounds on state and work.
pub const HOSTED: u32 = 3;

/// Adds the redraw of a roll that a faulty dealer has frozen.
pub const REDRAW: u32 = 4;

/// Adds deadlines in block time to the stages of key generation.
pub const TIMED_STAGES: u32 = 5;

/// The latest rules version that this release supports.
pub const NEWEST: u32 = TIMED_STAGES;

/// What the rules of one version do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Features {
    /// The validators and the rules can be changed by proposals.
    pub(crate) reconfiguration: bool,
    /// Names can be changed at any time, and removed.
    pub(crate) free_names: bool,
    /// Tables are hosted, and players can host games.
    pub(crate) hosting: bool,
    /// The work of a block and the number of empty accounts are limited.
    pub(crate) limits: bool,
    /// Approvals can be withdrawn, and a preparation clears them.
    pub(crate) fresh_approvals: bool,
    /// At most f marked validators are removed without approval (V3).
    pub(crate) bounded_removal: bool,
    /// E11 is a rule of validity, and not only voting policy.
    pub(crate) strict_closing: bool,
    /// Frozen rolls are redrawn.
    pub(crate) redraws: bool,
    /// A stage of key generation also ends by block time.
    pub(crate) stage_timers: bool,
}

impl Features {
    pub(crate) const fn of(version: u32) -> Self {
        Self {
            reconfiguration: version >= RECONFIGURATION,
            free_names: version >= HOSTED,
            hosting: version >= HOSTED,
            limits: version >= HOSTED,
            fresh_approvals: version >= HOSTED,
            bounded_removal: version >= HOSTED,
            strict_closing: version >= HOSTED,
            redraws: version >= REDRAW,
            stage_timers: version >= TIMED_STAGES,
        }
    }

    /// The features of a state with this entry, which epoch 0 lacks.
    pub(crate) fn in_force(reconfiguration: Option<&Reconfiguration>) -> Self {
        Self::of(or_first(reconfiguration.map(|reconfiguration| reconfiguration.rules)))
    }
}

/// The `named` rules, or else those of epoch 0: a genesis names none.
pub(crate) fn or_first(named: Option<u32>) -> u32 {
    named.unwrap_or(FIRST)
}

/// The rules closest to `version` that an epoch after 0 can have.
pub(crate) fn after_first(version: u32) -> u32 {
    version.max(RECONFIGURATION)
}

/// The newest rules for so many founders. After epoch 0 they generate their dice key, which only
/// [`MEMBERS`] of them can do.
pub(crate) const fn newest_for(founders: usize) -> u32 {
    if founders > MEMBERS { FIRST } else { NEWEST }
}

impl Operation {
    /// The first rules version that has it. Releases without that version cannot decode it.
    pub const fn min_rules(&self) -> u32 {
        match self {
            Self::Transfer { .. }
            | Self::OpenTable { .. }
            | Self::CloseTable { .. }
            | Self::Sit { .. }
            | Self::Stand { .. }
            | Self::Bet { .. }
            | Self::TakeDown { .. }
            | Self::Ready { .. }
            | Self::Roll { .. }
            | Self::SetWorking { .. }
            | Self::Fund { .. }
            | Self::Draw { .. }
            | Self::PassDice { .. } => FIRST,
            Self::Propose { .. }
            | Self::Approve { .. }
            | Self::SetName { .. }
            | Self::Accuse { .. } => RECONFIGURATION,
            Self::Game(_) | Self::Manage { .. } | Self::WithdrawApproval { .. } => HOSTED,
        }
    }
}

impl StateKey {
    /// The first rules version whose states can have this key. Releases without that version
    /// cannot decode it.
    pub const fn min_rules(&self) -> u32 {
        match self {
            Self::Meta
            | Self::Generation
            | Self::DiceKey(..)
            | Self::Deal(..)
            | Self::Account(_)
            | Self::Table(_) => FIRST,
            Self::Reconfiguration
            | Self::Proposal(_)
            | Self::NextGeneration
            | Self::End(_)
            | Self::Name(_) => RECONFIGURATION,
            Self::Game(_) | Self::Applicants | Self::EmptyAccounts | Self::EmptyAccount(_) => {
                HOSTED
            }
        }
    }
}
