//! Raw HTTP requests, for tests that control every byte or call a server other than the API.

use std::io::{self, Read, Write};
use std::path::Path;

use serde_json::Value;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::UnixStream;

use crate::wait::in_time;

pub(crate) const JSON: &str = "Content-Type: application/json\r\n";

pub(crate) struct Response {
    /// Zero if there is no status line.
    pub(crate) status: u16,
    head: String,
    /// `None` if the headers are incomplete.
    pub(crate) body: Option<String>,
}

impl Response {
    fn parse(text: &str) -> Self {
        let status = text.split(' ').nth(1).and_then(|code| code.parse().ok());
        let body = text.split_once("\r\n\r\n").map(|(_, body)| body.to_owned());
        let head = text.split("\r\n\r\n").next().unwrap_or_default().to_owned();
        Self { status: status.unwrap_or(0), head, body }
    }

    /// Returns all values of a header, given its name as the server writes it.
    pub(crate) fn headers(&self, name: &str) -> Vec<&str> {
        self.head.lines().filter_map(|line| line.strip_prefix(name)?.strip_prefix(": ")).collect()
    }

    /// Returns the body, or null if it is not JSON.
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(self.body.as_deref().unwrap_or_default()).unwrap_or_default()
    }
}

/// Sends `request` as it is.
pub(crate) async fn send(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    request: &[u8],
) -> Response {
    // A server may answer and close before it has read everything.
    let _ = stream.write_all(request).await;
    let mut bytes = Vec::new();
    let _ = in_time(stream.read_to_end(&mut bytes)).await.unwrap();
    Response::parse(&String::from_utf8_lossy(&bytes))
}

/// Like [`send`], but returns the status and JSON body of the response.
pub(crate) async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    request: &[u8],
) -> (u16, Value) {
    let response = send(stream, request).await;
    (response.status, response.json())
}

/// Like [`exchange`], on a new connection to a Unix socket.
pub(crate) async fn unix(socket: &Path, request: &[u8]) -> (u16, Value) {
    exchange(UnixStream::connect(socket).await.unwrap(), request).await
}

/// Builds a request from a `line` such as `GET /v1/status`.
pub(crate) fn request(line: &str, headers: &str, body: &str) -> Vec<u8> {
    let length = body.len();
    format!(
        "{line} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: {length}\r\n\
         {headers}\r\n{body}"
    )
    .into_bytes()
}

/// Sends `request` as it is, and blocks until the server closes the connection.
pub(crate) fn blocking_send(mut stream: impl Read + Write, request: &str) -> io::Result<Response> {
    stream.write_all(request.as_bytes())?;
    let mut text = String::new();
    stream.read_to_string(&mut text)?;
    Ok(Response::parse(&text))
}

/// Sends a `GET` request in HTTP/1.0, so that the response is not chunked.
pub(crate) fn blocking_get(stream: impl Read + Write, path: &str) -> io::Result<Response> {
    blocking_send(stream, &format!("GET {path} HTTP/1.0\r\n\r\n"))
}
