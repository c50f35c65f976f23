//! An HTTP response: a status and a body of JSON, NDJSON or metrics.

use std::time::Duration;

use bitcraps_api::{Code, RequestError};
use bytes::Bytes;
use futures_channel::mpsc;
use serde::{Deserialize, Serialize};

use super::hand_file::HandFile;
use super::stream::EventStream;
use super::{BlockStamp, HealthView};

/// The body of an error response.
#[derive(Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "FailureBody"))]
#[non_exhaustive]
pub struct ErrorBody {
    /// The error.
    pub error: RequestError,
}

/// The response to a request, for a driver to send.
pub struct Answer {
    /// The HTTP status.
    pub status: u16,
    /// The value of the `Allow` header, for status 405.
    pub allow: Option<&'static str>,
    /// The body.
    pub body: Body,
}

/// An [`Answer`] with the [headers](Self::headers) that only some responses have.
#[non_exhaustive]
pub struct ApiResponse {
    /// The status and the body.
    pub answer: Answer,
    /// The block that a read shows.
    pub block: Option<BlockStamp>,
    /// Whether it is about the transaction of an earlier request with the same idempotency key.
    pub is_replay: bool,
}

/// The body of a response.
pub enum Body {
    /// One JSON value.
    Json(Bytes),
    /// Metrics in the OpenMetrics format.
    Metrics(Bytes),
    /// Newline-delimited JSON, streamed as it becomes available.
    Lines(Lines),
}

/// A stream of lines, produced on demand.
pub enum Lines {
    /// The lines of `GET /v1/life`.
    Events(mpsc::Receiver<Bytes>),
    /// The lines of `GET /v1/events`.
    Stream(Box<EventStream>),
    /// The lines of `GET /v1/events` as server-sent events.
    ServerSent(Box<EventStream>),
    /// The lines of `GET /v1/tables/{id}/hands`.
    Hands(Box<HandFile>),
}

impl From<RequestError> for ErrorBody {
    fn from(error: RequestError) -> Self {
        Self { error }
    }
}

impl From<Answer> for ApiResponse {
    fn from(answer: Answer) -> Self {
        Self { answer, block: None, is_replay: false }
    }
}

impl ApiResponse {
    /// The name of the header that marks a replay, with the value `true`.
    pub const REPLAYED: &str = "idempotent-replayed";

    /// Returns the headers for a driver to send. Names are lowercase, and values printable ASCII.
    pub fn headers(&self) -> Vec<(&'static str, String)> {
        let block = self.block.into_iter().flat_map(BlockStamp::headers);
        let replay = self.is_replay.then(|| (Self::REPLAYED, "true".into()));
        block.chain(replay).collect()
    }
}

impl Answer {
    /// Creates a JSON response with status 200.
    pub fn of(value: &impl Serialize) -> Self {
        Self::json(200, json(value))
    }

    /// Returns the value of the `Retry-After` header, if this is a temporary error.
    pub fn retry_after(&self) -> Option<Duration> {
        let (400.., Body::Json(json)) = (self.status, &self.body) else { return None };
        serde_json::from_slice::<ErrorBody>(json).ok()?.error.retry_after()
    }

    pub(super) const fn json(status: u16, json: Bytes) -> Self {
        Self { status, allow: None, body: Body::Json(json) }
    }

    pub(super) fn metrics(text: String) -> Self {
        Self { status: 200, allow: None, body: Body::Metrics(text.into()) }
    }

    pub(super) fn lines(lines: Lines) -> Self {
        Self { status: 200, allow: None, body: Body::Lines(lines) }
    }
}

impl Body {
    /// Returns the value of the `Content-Type` header.
    pub const fn content_type(&self) -> &'static str {
        match self {
            Self::Json(_) => "application/json",
            Self::Metrics(_) => "application/openmetrics-text; version=1.0.0; charset=utf-8",
            Self::Lines(Lines::ServerSent(_)) => "text/event-stream",
            Self::Lines(Lines::Events(_) | Lines::Stream(_) | Lines::Hands(_)) => {
                "application/x-ndjson"
            }
        }
    }
}

impl Lines {
    /// Returns the next chunk of lines, or `None` at the end of the stream.
    pub async fn next(&mut self) -> Option<Bytes> {
        match self {
            Self::Events(events) => events.recv().await.ok(),
            Self::Stream(events) | Self::ServerSent(events) => events.next().await,
            Self::Hands(hands) => hands.next().await,
        }
    }

    /// Returns the chunk to send after [`KEEP_ALIVE_INTERVAL`](super::route::KEEP_ALIVE_INTERVAL)
    /// of silence, if the format has comments. [`next`](Self::next) is not cancel-safe, so the
    /// driver must keep its future meanwhile.
    pub const fn keep_alive(&self) -> Option<Bytes> {
        match self {
            Self::ServerSent(_) => Some(Bytes::from_static(b": keep-alive\n\n")),
            Self::Events(_) | Self::Stream(_) | Self::Hands(_) => None,
        }
    }
}

impl From<HealthView> for Answer {
    fn from(view: HealthView) -> Self {
        Self::json(if view.ok { 200 } else { 503 }, json(&view))
    }
}

impl From<RequestError> for Answer {
    fn from(error: RequestError) -> Self {
        let status = match error.code {
            Code::BadRequest => 400,
            Code::Unauthorized => 401,
            Code::Forbidden => 403,
            Code::NotFound => 404,
            Code::MethodNotAllowed => 405,
            Code::TimedOut => 408,
            Code::TooLarge => 413,
            Code::UnsupportedMediaType => 415,
            Code::Refused | Code::Failed => 409,
            Code::Busy | Code::Halted | Code::Unreachable => 503,
        };
        Self::json(status, json(&ErrorBody { error }))
    }
}

/// Serializes `value` as one line of NDJSON.
pub(super) fn json_line(value: &impl Serialize) -> Bytes {
    [&json(value)[..], b"\n"].concat().into()
}

pub(super) fn json(value: &impl Serialize) -> Bytes {
    serde_json::to_vec(value).expect("plain data has a JSON form").into()
}
