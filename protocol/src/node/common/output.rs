//! The outputs of light nodes and relays.

use bytes::Bytes;

use crate::chain::Rejection;
use crate::event::{Action, CommandError, CommandId, Notice};
use crate::light::{Proven, Unavailable};

/// An event of a light node, for its driver. Unlike a [`LightOutput`], it says whether a refused
/// transaction can still become final.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LightEvent {
    /// Any other output. A submission that fails here was never signed.
    Output(LightOutput),
    /// A signed transaction was refused.
    #[non_exhaustive]
    Refused {
        /// The submission that this answers; `None` if it was reported as accepted.
        submission: Option<SubmissionId>,
        /// The transaction's ID.
        id: CommandId,
        /// The reason, as a peer gave it.
        error: SubmitError,
        /// Whether the transaction is ruled out. If not, [`Resolved`](Self::Resolved) may follow.
        is_confirmed: bool,
    },
    /// The [`Done`](Notice::Done) or [`Failed`](Notice::Failed) after an unconfirmed refusal.
    Resolved(Notice),
}

impl LightEvent {
    /// Converts it for a driver that takes every refusal as the last word.
    pub fn into_output(self) -> Option<LightOutput> {
        Some(match self {
            Self::Output(output) => output,
            Self::Refused { submission: Some(submission), error, .. } => {
                LightOutput::Submitted { submission, answer: Err(error) }
            }
            Self::Refused { submission: None, id, error, .. } => {
                LightOutput::Action(Action::Notify(error.into_failure(id)))
            }
            Self::Resolved(_) => return None,
        })
    }
}

/// An output of a light node or a relay, for its driver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LightOutput {
    /// An action, as from a full node. Never `Persist` or `Load`, since there is no journal.
    Action(Action),
    /// The result of [`LightNode::ask`](crate::node::LightNode::ask).
    Response {
        /// The query's ID.
        request: RequestId,
        /// The verified answer, or the reason why there is none.
        answer: Result<Proven, QueryError>,
    },
    /// Reports whether a submission was accepted. If a transaction was,
    /// [`Done`](crate::event::Notice::Done) or [`Failed`](crate::event::Notice::Failed) follows.
    Submitted {
        /// The submission.
        submission: SubmissionId,
        /// The transaction's ID, or the reason why it was not accepted.
        answer: Result<CommandId, SubmitError>,
    },
    /// Bytes to store, if storage is cheap, for [`LightSetup::kept`](crate::node::LightSetup::kept)
    /// at the next start. They replace any stored earlier.
    Keep(Bytes),
}

/// Identifies a query to a light node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestId(pub u64);

/// Identifies a submission to a light node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SubmissionId(pub u64);

/// The reason why a light node's transaction was not accepted. [`LightEvent::Refused`] says
/// whether it can still become final.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// Refused for a reason that a full node would give its own player.
    #[error(transparent)]
    Refused(CommandError),
    /// No proof of the sender's account could be obtained.
    #[error(transparent)]
    Unproven(QueryError),
    /// Refused for a reason that this version does not recognise.
    #[error("the peers refused it for a reason unknown to this release: install a newer one")]
    Unnamed,
}

impl SubmitError {
    pub(crate) const fn rejection(&self) -> Option<&Rejection> {
        let Self::Refused(CommandError::Rejected(rejection)) = self else { return None };
        Some(rejection)
    }

    /// Converts it to the result of a transaction. A refusal without a rejection is due to a limit.
    pub(crate) fn into_failure(self, id: CommandId) -> Notice {
        Notice::Failed { id, rejection: self.rejection().cloned().unwrap_or(Rejection::NoRoom) }
    }
}

/// The reason why a query returned no proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum QueryError {
    /// No full node is connected.
    #[error("no full node is linked to query")]
    NoNeighbour,
    /// None of the queried peers had an answer. Holds the last peer's reason.
    #[error("{0}")]
    Unavailable(Unavailable),
    /// The query timed out.
    #[error("no peer answered in time")]
    TooSlow,
    /// The queried peers returned invalid proofs, and no other peer is connected.
    #[error("the queried peers sent invalid proofs, and no other peer is connected")]
    InvalidProofs,
    /// Too many queries are already pending.
    #[error("too many queries are pending; try again later")]
    Full,
    /// The node has halted.
    #[error("the node has halted")]
    Halted,
}
