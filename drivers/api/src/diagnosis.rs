//! Why play waits, for `GET /v1/status`, and what has happened recently, for `GET /v1/diagnostics`.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use bitcraps_protocol::diagnostic::{Diagnostic, DiceWait, SkippedLeader, StallCause};
use serde::{Deserialize, Serialize};

/// The reason why no table can roll.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct DiceWaitView {
    /// `key_generation`, or `confirmation` while validators have yet to confirm a new dice key.
    pub cause: String,
    /// The indexes of the validators that the dice wait for.
    pub validators: Vec<u16>,
    /// The longest remaining wait in milliseconds, if known.
    pub remaining_ms: Option<u64>,
    /// A one-line description.
    pub description: String,
}

/// A wait for a block or for the disk that is taking too long.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct StallView {
    /// `disk`, `absent_validators`, `invalid_block`, `first_rules`, `failed_views` or `other`.
    pub cause: String,
    /// The indexes of the validators that the description names.
    pub validators: Vec<u16>,
    /// The length of the wait in milliseconds.
    pub waited_ms: u64,
    /// A one-line description.
    pub description: String,
    /// The suggested fix.
    pub next: String,
}

/// A validator whose turns as leader the node skips.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct SkippedLeaderView {
    /// The validator's index.
    pub validator: u16,
    /// `absent`, `timeouts` or `equivocation`.
    pub cause: String,
    /// The milliseconds until it may lead again, unless it is absent.
    pub remaining_ms: Option<u64>,
    /// A one-line description.
    pub description: String,
}

/// How far block time is ahead of the node's clock, and why.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct TimeAheadView {
    /// `clock_was_ahead` if block time is also ahead of the validators' clocks, `clock_behind` if
    /// it follows them, or `unknown` until the node has measured that.
    pub cause: String,
    /// The difference in milliseconds.
    pub ahead_ms: u64,
    /// A one-line description.
    pub description: String,
    /// The suggested fix.
    pub next: String,
}

/// A failed view, a rejected block, a jump, or a step of catch-up or key generation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct DiagnosticView {
    /// The time on the node's clock, in Unix milliseconds.
    pub time_ms: u64,
    /// `view_failed`, `block_rejected`, `jumped`, `catch_up`, `key_generation`, `rules`, `peer` or
    /// `dropped`.
    pub kind: String,
    /// The reason or step, as in the `bitcraps_diagnostics_total` metric.
    pub reason: String,
    /// Whether something went wrong. A healthy network produces only the others.
    pub fault: bool,
    /// The view that failed, or whose block was rejected.
    pub view: Option<u64>,
    /// The validator index of that view's leader.
    pub leader: Option<u16>,
    /// The indexes of the validators whose votes a failed view lacked.
    pub missing_votes: Vec<u16>,
    /// A one-line description.
    pub description: String,
}

impl StallView {
    /// Whether the node's own disk is the cause.
    pub fn is_disk(&self) -> bool {
        self.cause == StallCause::Disk.name()
    }
}

/// A node's own transactions that may have taken effect, or may still.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct UndecidedView {
    /// Their number.
    pub count: u64,
    /// The id of the oldest.
    pub oldest: String,
    /// When the oldest was submitted, in Unix milliseconds.
    pub since_ms: u64,
}

impl UndecidedView {
    /// Creates a view.
    #[doc(hidden)]
    pub const fn new(count: u64, oldest: String, since_ms: u64) -> Self {
        Self { count, oldest, since_ms }
    }
}

impl DiceWaitView {
    /// Converts the core's description of the wait to its JSON form.
    pub fn of(wait: &DiceWait) -> Self {
        Self {
            cause: wait.cause.name().into(),
            validators: wait.validators.iter().map(|index| index.0).collect(),
            remaining_ms: wait.remaining.map(|remaining| remaining.as_millis() as u64),
            description: wait.to_string(),
        }
    }
}

impl SkippedLeaderView {
    /// Converts the core's description to its JSON form.
    pub fn of(skipped: &SkippedLeader) -> Self {
        Self {
            validator: skipped.validator.0,
            cause: skipped.cause.name().into(),
            remaining_ms: skipped.remaining.map(|remaining| remaining.as_millis() as u64),
            description: skipped.to_string(),
        }
    }
}

impl DiagnosticView {
    /// Converts a diagnostic from the Unix time `time_ms` to its JSON form.
    pub fn of(diagnostic: &Diagnostic, time_ms: u64) -> Self {
        let (attempt, missing_votes) = match diagnostic {
            Diagnostic::ViewFailed { view, leader, missing_votes, .. } => {
                (Some((view, leader)), missing_votes.iter().map(|index| index.0).collect())
            }
            Diagnostic::BlockRejected { view, leader, .. } => (Some((view, leader)), Vec::new()),
            _ => (None, Vec::new()),
        };
        Self {
            time_ms,
            kind: diagnostic.kind().into(),
            reason: diagnostic.reason().into(),
            fault: diagnostic.is_fault(),
            view: attempt.map(|(view, _)| view.0),
            leader: attempt.map(|(_, leader)| leader.0),
            missing_votes,
            description: diagnostic.to_string(),
        }
    }
}
