//! API errors.

use alloc::format;
use alloc::string::{String, ToString as _};

use core::time::Duration;

use bitcraps_protocol::chain::Rejection;
use bitcraps_protocol::event::Refusal;
use bitcraps_protocol::keyring::NoRotation;
use bitcraps_protocol::light::Lack;
use bitcraps_protocol::node::{NoProof, NotTaken};
use serde::ser::SerializeStruct as _;
use serde::{Deserialize, Serialize, Serializer};

/// The message for a transaction refused because of load. Clients compare it to decide on a retry.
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

impl Failure {
    /// Creates an error.
    pub fn new(code: Code, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    /// Returns the error for a node that no longer responds.
    pub fn halted() -> Self {
        Self::new(Code::Halted, "the node has stopped working")
    }

    /// Returns the delay before a retry, if the error is temporary.
    pub fn retry_after(&self) -> Option<Duration> {
        let is_temporary = self.code == Code::Busy || self.message == NETWORK_BUSY;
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

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        let code = match refusal {
            Refusal::MempoolFull => return Self::new(Code::Busy, NETWORK_BUSY),
            // The node chooses the nonces, so both mean that its account has too much pending.
            Refusal::Rejected(Rejection::NoRoom | Rejection::NonceTooFar) => {
                return Self::new(Code::Refused, NETWORK_BUSY);
            }
            Refusal::Rejected(Rejection::OldRules) => {
                let message = format!("{refusal}, with `bitcraps network upgrade`");
                return Self::new(Code::Refused, message);
            }
            Refusal::Rejected(_) | Refusal::NotAtTable | Refusal::Muted => Code::Refused,
            Refusal::NotAuthentic | Refusal::ToOneself => Code::BadRequest,
            Refusal::NoRotation(NoRotation::Unknown) => Code::NotFound,
            Refusal::NoRotation(_) => Code::Refused,
            Refusal::TooManyTables | Refusal::TooMuchTalk | Refusal::TooManyLetters => Code::Busy,
            Refusal::Halted => Code::Halted,
        };
        Self::new(code, refusal.to_string())
    }
}

impl From<NoProof> for Failure {
    fn from(none: NoProof) -> Self {
        let code = match none {
            NoProof::Lack(Lack::Unknown | Lack::NoBet) => Code::NotFound,
            NoProof::NoNeighbour
            | NoProof::Lack(Lack::Behind | Lack::Unsettled | Lack::Unsigned | Lack::TooLarge)
            | NoProof::TooSlow
            | NoProof::Lied
            | NoProof::Full => Code::Busy,
            NoProof::Halted => Code::Halted,
        };
        Self::new(code, none.to_string())
    }
}

impl From<NotTaken> for Failure {
    fn from(why: NotTaken) -> Self {
        match why {
            NotTaken::Refused(refusal) => refusal.into(),
            NotTaken::Unproven(none) => none.into(),
            NotTaken::Unnamed | NotTaken::Silence => Self::new(Code::Refused, why.to_string()),
        }
    }
}
