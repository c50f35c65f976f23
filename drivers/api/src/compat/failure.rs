//! [`Failure`], the predecessor of [`RequestError`], and the causes of errors that have only a message.

use alloc::string::{String, ToString as _};
use core::time::Duration;

use bitcraps_protocol::chain::game::GameRejection;
use bitcraps_protocol::event::CommandError;
use bitcraps_protocol::node::{HaltCause, QueryError, SubmitError};
use serde::ser::SerializeStruct as _;
use serde::{Deserialize, Serialize, Serializer};

use crate::error::{NETWORK_BUSY, RETRY_AFTER_MS};
use crate::{Cause, CauseCode, Code, Effect, RequestError};

/// An API error. The request had no effect, unless the code is `failed`.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `RequestError`")]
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

/// A cause of a [`Failure`] that programs handle specially, beyond its [`Code`].
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `RequestError::cause`")]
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
        RequestError::halted().into()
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

impl From<RequestError> for Failure {
    fn from(error: RequestError) -> Self {
        Self::new(error.code, error.message)
    }
}

impl From<Failure> for RequestError {
    fn from(Failure { code, message }: Failure) -> Self {
        Self::new(code, cause_of(code, &message), message).with_effect(Effect::Unknown, None)
    }
}

impl From<CommandError> for Failure {
    fn from(error: CommandError) -> Self {
        RequestError::from(error).into()
    }
}

impl From<QueryError> for Failure {
    fn from(error: QueryError) -> Self {
        RequestError::from(error).into()
    }
}

impl From<SubmitError> for Failure {
    fn from(error: SubmitError) -> Self {
        RequestError::from(error).into()
    }
}

/// Infers the cause of an error from a node before 0.6.0, which sends none.
pub(crate) fn cause_of(code: Code, message: &str) -> Cause {
    match Failure::new(code, message).cause() {
        Some(FailureCause::NetworkBusy) if code == Code::Busy => CauseCode::MEMPOOL_FULL.into(),
        Some(FailureCause::NetworkBusy) => CauseCode::NO_ROOM.into(),
        Some(FailureCause::GameRestored) => HaltCause::GameRestored.into(),
        Some(FailureCause::InvitationExpired) => (&GameRejection::Expired).into(),
        Some(FailureCause::TooManyMembers) => (&GameRejection::TooManyMembers).into(),
        None => CauseCode::UNKNOWN.into(),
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
            let sent = serde_json::json!({ "code": code, "message": message });
            let received: RequestError = serde_json::from_value(sent).unwrap();
            assert_eq!(received.cause.is(CauseCode::UNKNOWN), cause.is_none(), "{message}");
            assert_eq!(received.retry_after(), failure.retry_after(), "{message}");
            assert_eq!(Failure::from(received), failure);
        }
    }
}
