//! A minimal blocking client for a node's local HTTP API.

use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde::de::DeserializeOwned;

/// An overloaded node responds slowly, and a retry would only add to its queue.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Well above the largest response, a page of 2 MiB of blocks in hexadecimal.
const RESPONSE_BYTES: u64 = 16 << 20;

/// Sends `GET /v1/{route}` to the API socket and parses the JSON response.
pub(crate) fn get<T: DeserializeOwned>(socket: &Path, route: &str) -> Result<T> {
    let body = request(socket, "GET", route)?;
    serde_json::from_str(&body).with_context(|| format!("invalid response to GET /v1/{route}"))
}

/// Sends a request without a body, and returns the body of a successful response.
pub(crate) fn request(socket: &Path, method: &str, route: &str) -> Result<String> {
    receive(send(socket, method, route)?).with_context(|| format!("{method} /v1/{route} failed"))
}

/// Sends a request without a body on a new connection.
pub(crate) fn send(socket: &Path, method: &str, route: &str) -> Result<UnixStream> {
    let mut stream = UnixStream::connect(socket).context("cannot connect to the API")?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.set_write_timeout(Some(TIMEOUT))?;
    // With HTTP/1.0 the body is not chunked and ends with the connection.
    let head = format!("{method} /v1/{route} HTTP/1.0\r\nHost: localhost\r\n\r\n");
    stream.write_all(head.as_bytes())?;
    Ok(stream)
}

/// Returns the body of a successful response.
pub(crate) fn receive(stream: UnixStream) -> Result<String> {
    let mut response = String::new();
    stream.take(RESPONSE_BYTES).read_to_string(&mut response)?;

    let (head, body) = response.split_once("\r\n\r\n").context("incomplete HTTP response")?;
    let is_success = head.split(' ').nth(1).is_some_and(|status| status.starts_with('2'));
    ensure!(is_success, "{body}");
    Ok(body.to_owned())
}
