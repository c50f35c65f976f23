//! The inputs and outputs of a [`Page`](crate::Page).

use alloc::string::String;

use bitcraps_api::{EventView, RequestError};
use bitcraps_protocol::event::LinkId;
use bytes::Bytes;
use serde_json::Value;

/// An input event of a [`Page`](crate::Page).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Happened {
    /// The WebSocket opened.
    Up {
        /// The link.
        link: LinkId,
    },
    /// The WebSocket closed.
    Down {
        /// The link.
        link: LinkId,
    },
    /// A message arrived.
    Received {
        /// The link.
        link: LinkId,
        /// The message, which is one frame.
        frame: Bytes,
    },
    /// The oldest queued frame was sent.
    Sent {
        /// The link.
        link: LinkId,
    },
    /// A reading of the device's wall clock.
    Clock {
        /// The time, in Unix milliseconds.
        unix_ms: u64,
    },
    /// The deadline has passed.
    Tick,
}

/// An action for the page's script.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum PageOutput {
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
    Response {
        /// The request's id.
        request_id: u32,
        /// The response.
        response: Result<Value, RequestError>,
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
