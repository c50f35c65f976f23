//! Rules versions. Validity is defined by an epoch's rules, not by the release that executes them:
//! any change to a verdict, encoding, limit or payout needs a new version, and old ones remain.

#[doc(hidden)]
pub use crate::compat::names::rules::*;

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
