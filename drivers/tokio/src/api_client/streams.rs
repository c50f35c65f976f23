//! Responses that are streamed line by line, such as events.

use bitcraps_api::{Cause, EventLine, EventView};
use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt as _;
use hyper::Method;
use hyper::body::Incoming;
use tokio::time::timeout;

use super::error::{broken, failure};
use super::{Client, ClientError, REQUEST_TIMEOUT, collect};

/// The maximum size of a line in a streamed response.
const MAX_LINE_BYTES: usize = 256 * 1024;

/// A stream of events; see [`Client::events`].
pub struct Events {
    lines: Lines,
    last_id: Option<String>,
    last_cause: Option<Cause>,
    last_skipped: u64,
}

/// A response that is streamed line by line.
pub struct Lines {
    body: Incoming,
    rest: BytesMut,
}

impl Client {
    /// Subscribes to events. Every later event is either delivered or reported as missed, except
    /// for the blocks that a light node [skips](Events::last_skipped).
    pub async fn events(&self) -> Result<Events, ClientError> {
        Ok(Events::new(self.lines("/v1/events").await?, None))
    }

    /// Resumes the event stream after `id` (see [`Events::last_id`]), even across a node restart.
    pub async fn events_after(&self, id: &str) -> Result<Events, ClientError> {
        let lines = self.lines(&format!("/v1/events?after={}", event_id(id))).await?;
        Ok(Events::new(lines, Some(id.to_owned())))
    }

    pub(super) async fn lines(&self, path: &str) -> Result<Lines, ClientError> {
        let response = timeout(REQUEST_TIMEOUT, self.send(Method::GET, path, Bytes::new())).await;
        let response = response.map_err(|_| ClientError::Broken("timed out".into()))??;
        if !response.status().is_success() {
            return Err(failure(&collect(response).await?));
        }
        Ok(Lines { body: response.into_body(), rest: BytesMut::new() })
    }
}

impl Events {
    const fn new(lines: Lines, last_id: Option<String>) -> Self {
        Self { lines, last_id, last_cause: None, last_skipped: 0 }
    }

    /// Returns the next event, or `None` when the node has stopped. Cancel-safe.
    pub async fn next(&mut self) -> Result<Option<EventView>, ClientError> {
        let Some(line) = self.lines.next().await? else { return Ok(None) };
        let EventLine { event, event_id, cause, .. } =
            serde_json::from_slice(&line).map_err(broken)?;
        self.last_id = event_id.or_else(|| self.last_id.take());
        self.last_cause = cause;
        self.last_skipped = 0;
        if matches!(event, EventView::Finalized { .. }) {
            let fields: serde_json::Value = serde_json::from_slice(&line).map_err(broken)?;
            self.last_skipped = fields["skipped"].as_u64().unwrap_or(0);
        }
        Ok(Some(event))
    }

    /// Returns the number of blocks that the stream left out before the last event, if that was a
    /// final block. A light node skips blocks, and omits most settlements even of the others.
    pub fn last_skipped(&self) -> u64 {
        self.last_skipped
    }

    /// Returns the cause of the last event, if that was a failure or a halt.
    pub fn last_cause(&self) -> Option<&Cause> {
        self.last_cause.as_ref()
    }

    /// Returns the id of the last event for [`Client::events_after`], or `None` before the first.
    pub fn last_id(&self) -> Option<&str> {
        self.last_id.as_deref()
    }
}

impl Lines {
    /// Returns the next line with its line break, or `None` after the last one. Cancel-safe.
    pub async fn next(&mut self) -> Result<Option<Bytes>, ClientError> {
        loop {
            if let Some(end) = self.rest.iter().position(|byte| *byte == b'\n') {
                let line = self.rest.split_to(end + 1).freeze();
                if line.starts_with(b"{\"error\"") {
                    return Err(failure(&line));
                }
                return Ok(Some(line));
            }
            if self.rest.len() > MAX_LINE_BYTES {
                return Err(ClientError::Broken("a response line is too long".into()));
            }
            let Some(frame) = self.body.frame().await else { return Ok(None) };
            if let Ok(data) = frame.map_err(broken)?.into_data() {
                self.rest.extend_from_slice(&data);
            }
        }
    }
}

/// Sanitizes an event id for a query string. Valid ids are unchanged.
fn event_id(text: &str) -> String {
    text.chars().map(|c| if c.is_ascii_alphanumeric() || c == '-' { c } else { '_' }).collect()
}
