//! API errors.

use alloc::format;
use alloc::string::{String, ToString as _};

use core::time::Duration;

use bitcraps_protocol::chain::Rejection;
use bitcraps_protocol::chain::game::GameRejection;
use bitcraps_protocol::event::CommandError;
use bitcraps_protocol::keyring::RotationError;
use bitcraps_protocol::light::Unavailable;
use bitcraps_protocol::node::{HaltCause, QueryError, SubmitError};
use serde::ser::SerializeStruct as _;
use serde::{Deserialize, Serialize, Serializer};

/// The message for a transaction refused because of load.
const NETWORK_BUSY: &str = "the network is busy and nothing was spent: retry in a second";
/// The delay before a client should retry a request that was refused because of load.
const RETRY_AFTER_MS: u64 = 1000;

/// An API error. The request had no effect, unless the code is `failed`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, thiserror::Error)]
#[error("{message}")]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schema", schemars(transform = crate::schema::add_retry_after))]
pub struct Failure {
    /// The machine-readable error code.
    pub code: Code,
    /// A human-readable description, which may change between releases.
    pub message: String,
}

/// A machine-readable error code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Code {
    /// The request is invalid.
    BadRequest,
    /// The request lacks a valid token.
    Unauthorized,
    /// The `Host` or `Origin` header is not allowed, or a plugin lacks the required right.
    Forbidden,
    /// The resource does not exist.
    NotFound,
    /// The path does not support this method.
    MethodNotAllowed,
    /// The request was not received in time.
    TimedOut,
    /// The request exceeds the size limit.
    TooLarge,
    /// The content type is not `application/json`.
    UnsupportedMediaType,
    /// The node or the chain rejects the request in the current state.
    Refused,
    /// The transaction was accepted but can no longer be finalized.
    Failed,
    /// The node is busy; retry later.
    Busy,
    /// The node has halted.
    Halted,
    /// The node cannot be reached. Only clients report this.
    Unreachable,
}

/// A cause of a [`Failure`] that programs handle specially, beyond its [`Code`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FailureCause {
    /// The node, or its account, has too many pending transactions. A retry may succeed.
    NetworkBusy,
    /// The node has halted with [`HaltCause::GameRestored`].
    GameRestored,
    /// The game's invitation has expired.
    InvitationExpired,
    /// The game has the maximum number of members.
    TooManyMembers,
}

impl Failure {
    /// Creates an error.
    pub fn new(code: Code, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    /// Returns the error for a node that no longer responds.
    pub fn halted() -> Self {
        Self::new(Code::Halted, "the node has stopped working")
    }

    /// Returns the cause, if it is one of those in [`FailureCause`].
    pub fn cause(&self) -> Option<FailureCause> {
        // Released nodes send only a code and a message, and this type cannot gain a field. The
        // test below therefore pins these messages.
        let message = self.message.as_str();
        if message == NETWORK_BUSY {
            Some(FailureCause::NetworkBusy)
        } else if HaltCause::of(message) == HaltCause::GameRestored {
            Some(FailureCause::GameRestored)
        } else if message.ends_with(&GameRejection::Expired.to_string()) {
            Some(FailureCause::InvitationExpired)
        } else if message.ends_with(&GameRejection::TooManyMembers.to_string()) {
            Some(FailureCause::TooManyMembers)
        } else {
            None
        }
    }

    /// Returns the delay before a retry, if the error is temporary.
    pub fn retry_after(&self) -> Option<Duration> {
        let is_temporary =
            self.code == Code::Busy || self.cause() == Some(FailureCause::NetworkBusy);
        is_temporary.then_some(Duration::from_millis(RETRY_AFTER_MS))
    }
}

impl Serialize for Failure {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let has_hint = self.retry_after().is_some();
        let mut fields = serializer.serialize_struct("Failure", 2 + usize::from(has_hint))?;
        fields.serialize_field("code", &self.code)?;
        fields.serialize_field("message", &self.message)?;
        if has_hint {
            fields.serialize_field("retry_after_ms", &RETRY_AFTER_MS)?;
        }
        fields.end()
    }
}

impl From<CommandError> for Failure {
    fn from(refusal: CommandError) -> Self {
        let code = match refusal {
            CommandError::MempoolFull => return Self::new(Code::Busy, NETWORK_BUSY),
            // The node chooses the nonces, so both mean that its account has too much pending.
            CommandError::Rejected(Rejection::NoRoom | Rejection::NonceTooFar) => {
                return Self::new(Code::Refused, NETWORK_BUSY);
            }
            CommandError::Rejected(Rejection::OldRules) => {
                let message = format!("{refusal}, with `bitcraps network upgrade`");
                return Self::new(Code::Refused, message);
            }
            CommandError::Rejected(_) | CommandError::NotAtTable | CommandError::Muted => {
                Code::Refused
            }
            CommandError::NotAuthentic | CommandError::ToOneself => Code::BadRequest,
            CommandError::NoRotation(RotationError::Unknown) => Code::NotFound,
            CommandError::NoRotation(_) => Code::Refused,
            CommandError::TooManyTables
            | CommandError::TooMuchTalk
            | CommandError::TooManyLetters => Code::Busy,
            CommandError::Halted => Code::Halted,
        };
        Self::new(code, refusal.to_string())
    }
}

impl From<QueryError> for Failure {
    fn from(none: QueryError) -> Self {
        let code = match none {
            QueryError::Lack(Unavailable::Unknown | Unavailable::NoBet) => Code::NotFound,
            QueryError::NoNeighbour
            | QueryError::Lack(
                Unavailable::Behind
                | Unavailable::Unsettled
                | Unavailable::Unsigned
                | Unavailable::TooLarge,
            )
            | QueryError::TooSlow
            | QueryError::Lied
            | QueryError::Full => Code::Busy,
            QueryError::Halted => Code::Halted,
        };
        Self::new(code, none.to_string())
    }
}

impl From<SubmitError> for Failure {
    fn from(why: SubmitError) -> Self {
        match why {
            SubmitError::Refused(refusal) => refusal.into(),
            SubmitError::Unproven(none) => none.into(),
            SubmitError::Unnamed | SubmitError::Silence => {
                Self::new(Code::Refused, why.to_string())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_of_released_nodes_have_their_cause() {
        let restored = "the game was probably restored from a backup: its host no longer has \
            blocks that this node saw, so recent bets and payments may be undone. Ask the host. To \
            continue with the restored game, run `bitcraps store reset` and start the node again";
        let busy = "the network is busy and nothing was spent: retry in a second";
        let expired = "this invitation has expired: ask the host for a new link";
        let full = "this game already has 128 members: the host must forget one first";
        for (code, message, cause) in [
            (Code::Refused, busy, Some(FailureCause::NetworkBusy)),
            (Code::Halted, restored, Some(FailureCause::GameRestored)),
            (Code::Refused, expired, Some(FailureCause::InvitationExpired)),
            (Code::Failed, full, Some(FailureCause::TooManyMembers)),
            (Code::Halted, "the node has stopped working", None),
        ] {
            let failure = Failure::new(code, message);
            assert_eq!(failure.cause(), cause, "{message}");
            assert_eq!(failure.retry_after().is_some(), message == busy, "{message}");
        }
    }
}
