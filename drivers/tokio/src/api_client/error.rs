//! The errors of a client, and whether each leaves a write's outcome open.

use std::io;
use std::path::PathBuf;

use bitcraps_api::{Effect, RequestError};
use bitcraps_host::api::ErrorBody;
use bitcraps_host::sys::path_argument;

/// An error from a [`Client`](super::Client) request.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ClientError {
    /// The node's socket cannot be reached.
    #[error(
        "no node is running in {at} ({source}); start one with: bitcraps node --data-dir {argument}",
        at = data_dir.display(),
        argument = path_argument(data_dir)
    )]
    Unreachable {
        /// The data directory.
        data_dir: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// The node rejected the request.
    #[error(transparent)]
    Refused(#[from] RequestError),
    /// The connection failed or timed out, or the response was malformed.
    #[error("request to the node failed: {0}")]
    Broken(String),
}

impl ClientError {
    /// Returns whether a write that ended in this error can have had an effect.
    pub fn effect(&self) -> Effect {
        match self {
            Self::Unreachable { source, .. }
                if source.get_ref().is_some_and(|it| it.is::<AfterSubmission>()) =>
            {
                Effect::Unknown
            }
            Self::Unreachable { .. } => Effect::None,
            Self::Refused(error) => error.effect(),
            Self::Broken(_) => Effect::Unknown,
        }
    }

    /// Converts the error of a request for the outcome of `id` to an error of its submission.
    pub(super) fn after_submitting(mut self, id: &str) -> Self {
        let open = |reason: String| format!("{reason}; transaction {id} may still take effect");
        match &mut self {
            Self::Refused(error) => *error = error.clone().uncertain(id.parse().ok()),
            Self::Unreachable { source, .. } => {
                *source = io::Error::new(source.kind(), AfterSubmission(open(source.to_string())));
            }
            Self::Broken(reason) => *reason = open(reason.clone()),
        }
        self
    }
}

/// The source of a [`ClientError::Unreachable`] whose transaction has already been submitted.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct AfterSubmission(String);

pub(super) fn failure(answer: &[u8]) -> ClientError {
    match serde_json::from_slice::<ErrorBody>(answer) {
        Ok(body) => ClientError::Refused(body.error),
        Err(error) => unreadable(error),
    }
}

/// Returns the error for a response that lacks what every supported node sends.
pub(super) fn unreadable(cause: impl std::fmt::Display) -> ClientError {
    broken(format_args!(
        "{cause}; if the node runs a release before 0.8.0, upgrade it and start it again"
    ))
}

pub(super) fn broken(error: impl std::fmt::Display) -> ClientError {
    ClientError::Broken(error.to_string())
}
