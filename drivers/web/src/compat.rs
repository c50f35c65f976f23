//! Deprecated items, which the crate root re-exports.

#![allow(deprecated, reason = "this module defines them")]

use alloc::string::String;

use bitcraps_api::{
    Cause, CauseCode, Code, EventView, Failure, RequestError, TrustedVerdict, VerdictView,
};
use bitcraps_protocol::event::LinkId;
use bitcraps_protocol::time::Time;
use bytes::Bytes;
use serde_json::Value;

pub use crate::request::PageRequest as Question;
use crate::{Page, PageOutput, PageRequest, Setup};

/// An action for the page's script.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `PageOutput`")]
#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    /// Send a frame as one message.
    Send {
        /// The link.
        link: LinkId,
        /// The frame.
        frame: Bytes,
    },
    /// Close the WebSocket, and open another.
    Close {
        /// The link.
        link: LinkId,
        /// The cause.
        reason: String,
    },
    /// Deliver the response to a request.
    #[doc(alias = "Response")]
    Answer {
        /// The request's id.
        #[doc(alias = "request_id")]
        question: u32,
        /// The response.
        answer: Result<Value, Failure>,
    },
    /// Deliver an event, as in `GET /v1/events`.
    Event(EventView),
    /// The displayed state may have changed.
    Changed,
    /// Store a value for the next start, replacing any value with the same name.
    Keep {
        /// The field of [`Setup`](crate::Setup), or `directory` for a peer's list of routes.
        name: &'static str,
        /// Its value.
        value: Value,
    },
}

impl Page {
    /// The predecessor of `start`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `start`")]
    pub fn new(setup: Setup, now: Time) -> Result<Self, Failure> {
        Ok(Self::start(setup, now)?)
    }

    /// The predecessor of `request`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `request`")]
    pub fn ask(&mut self, now: Time, number: u32, request: PageRequest) -> Result<(), Failure> {
        Ok(self.request(now, number, request)?)
    }

    /// The predecessor of `verify`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `verify`")]
    pub fn check(&self, receipt: &[u8]) -> Result<VerdictView, Failure> {
        Ok(self.verify(receipt)?.verdict)
    }

    /// The predecessor of `verify`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `verify`")]
    pub fn check_with_trust(&self, receipt: &[u8]) -> Result<TrustedVerdict, Failure> {
        Ok(self.verify(receipt)?)
    }

    /// The predecessor of `poll_output`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `poll_output`")]
    pub fn poll(&mut self) -> Option<Output> {
        self.poll_with_cause().map(|(output, _)| output)
    }

    /// The predecessor of `poll_output`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `poll_output`")]
    pub fn poll_with_cause(&mut self) -> Option<(Output, Option<Cause>)> {
        let output = match self.poll_output()? {
            PageOutput::Send { link, frame } => Output::Send { link, frame },
            PageOutput::Close { link, reason } => Output::Close { link, reason },
            PageOutput::Answer { question, answer } => {
                let refusal = answer.as_ref().err().filter(|error| is_refusal(error));
                let cause = refusal.map(|error| error.cause.clone());
                let answer = answer.map_err(Failure::from);
                return Some((Output::Answer { question, answer }, cause));
            }
            PageOutput::Event(event) => Output::Event(event),
            PageOutput::Changed => Output::Changed,
            PageOutput::Keep { name, value } => Output::Keep { name, value },
        };
        Some((output, None))
    }
}

/// Whether the node or the chain has refused a command. Only those errors had a cause.
fn is_refusal(error: &RequestError) -> bool {
    const OTHERS: [CauseCode; 7] = [
        CauseCode::MEMPOOL_FULL,
        CauseCode::TABLE_RATE_LIMIT,
        CauseCode::CHAT_RATE_LIMIT,
        CauseCode::TOO_MANY_UNDELIVERED,
        CauseCode::NOT_AUTHENTIC,
        CauseCode::TO_ONESELF,
        CauseCode::HALTED,
    ];
    error.code == Code::Refused || OTHERS.into_iter().any(|code| error.cause.is(code))
}

/// The predecessor of `parse_phrase`.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `parse_phrase`")]
pub fn seed_of(words: &str) -> Result<String, Failure> {
    Ok(crate::parse_phrase(words)?)
}

/// The predecessor of `call_tool`.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `call_tool`")]
pub fn run_tool(call: &[u8]) -> Result<Value, Failure> {
    Ok(crate::call_tool(call)?)
}
