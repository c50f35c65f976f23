//! The fuzz target `http`: requests to the local API, from the socket to their route. See
//! [`bitcraps_protocol::fuzzing`] for how targets work.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use bitcraps_host::api::route::BODY_BYTES;
use bitcraps_host::api::{Answer, ApiRequest, Connections};
pub use bitcraps_host::fuzzing::Target;
use bitcraps_host::fuzzing::assert_printable;
use smol::future::block_on;
use smol::io::{AsyncRead, AsyncWrite};

use crate::api::route_request;
use crate::http::{HEAD_BYTES, NoRequest, Request, refuse};
use crate::tasks::sleep;

/// The target of this crate.
pub const TARGETS: [Target; 1] = [Target { name: "http", body: http, seeds }];

/// From this value on, the second byte of an input pads the head.
const PADDED: u8 = 224;

/// Fuzzes the HTTP server. The first byte chooses how many bytes each read returns, the second may
/// pad the head to about its size limit, and the rest is what the client sends.
///
/// The outcome does not depend on how the request is split into reads. A request that is accepted
/// is within the size limits, and a simple reference parser finds the same method, target and body
/// in it. A refusal is a well-formed HTTP response without control characters.
pub fn http(bytes: &[u8]) {
    let [read_size, padding, sent @ ..] = bytes else { return };
    let (mut sent, mut read_size) = (sent.to_vec(), usize::from(*read_size) + 1);
    if let Some(step) = padding.checked_sub(PADDED) {
        let value = "a".repeat(HEAD_BYTES - 256 + 16 * usize::from(step));
        let at = sent.iter().position(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        sent.splice(at..at, format!("Padding: {value}\r\n").into_bytes());
        // Every read parses the whole head again.
        read_size += 768;
    }
    let outcome = block_on(serve(&sent, read_size));
    assert_eq!(outcome, block_on(serve(&sent, usize::MAX)), "reads of {read_size} bytes");
    match outcome {
        Outcome::Disconnected => {}
        Outcome::Refused(response) => check_refusal(&response),
        Outcome::Accepted { method, target, route: _, body } => {
            check_request(&sent, &method, &target, &body);
        }
    }
}

#[derive(Debug, PartialEq)]
enum Outcome {
    Disconnected,
    /// The response, without a `100 Continue` before it.
    Refused(String),
    Accepted {
        method: String,
        target: String,
        route: ApiRequest,
        body: Vec<u8>,
    },
}

async fn serve(sent: &[u8], read_size: usize) -> Outcome {
    let mut stream = Stream { unread: sent, read_size };
    let mut request = match Request::read(&mut stream).await {
        Ok(request) => request,
        Err(NoRequest::Gone) => return Outcome::Disconnected,
        Err(NoRequest::Bad(answer)) => return refused(answer).await,
    };
    let connections = Connections::new(1);
    let (slot, _evicted) = connections.admit(sleep).await;
    match route_request(&mut request, &mut stream, &slot).await {
        Ok((head, body, _)) => {
            let (method, target) = (request.method, request.target);
            Outcome::Accepted { method, target, route: head.request, body }
        }
        Err(answer) => refused(answer).await,
    }
}

async fn refused(answer: Answer) -> Outcome {
    let mut response = Vec::new();
    refuse(&mut response, answer).await.expect("memory does not fail");
    Outcome::Refused(String::from_utf8(response).expect("a response is text"))
}

fn check_refusal(response: &str) {
    let (head, body) = response.split_once("\r\n\r\n").expect("a response has a head");
    assert!(head.starts_with("HTTP/1.1 4"), "{head}");
    assert!(head.ends_with(&format!("\r\nContent-Length: {}", body.len())), "{response}");
    assert!(body.starts_with(r#"{"error":{"code":"#), "{body}");
    head.split("\r\n").chain([body]).for_each(assert_printable);
}

/// Compares an accepted request with a reference parser, which follows RFC 9112.
fn check_request(sent: &[u8], method: &str, target: &str, body: &[u8]) {
    let is_blank = |line: &[u8]| matches!(line, b"\n" | b"\r\n");
    let mut rest = sent;
    let mut head = Vec::new();
    for line in sent.split_inclusive(|byte| *byte == b'\n') {
        rest = &rest[line.len()..];
        if !is_blank(line) {
            head.push(String::from_utf8_lossy(line));
        } else if !head.is_empty() {
            break;
        }
    }
    assert!(sent.len() - rest.len() <= HEAD_BYTES, "the head is too long");
    assert!(head[0].starts_with(&format!("{method} {target} HTTP/1.")), "{:?}", head[0]);
    let values = |wanted: &str| -> Vec<&str> {
        let headers = head[1..].iter().filter_map(|line| line.split_once(':'));
        let headers = headers.filter(|(name, _)| name.trim().eq_ignore_ascii_case(wanted));
        headers.map(|(_, value)| value.trim_ascii()).collect()
    };
    assert!(values("transfer-encoding").is_empty(), "{head:?}");
    let length = match values("content-length")[..] {
        [] => "0",
        [digits] if digits.bytes().all(|digit| digit.is_ascii_digit()) => digits,
        _ => panic!("{head:?} has no valid Content-Length"),
    };
    assert_eq!(length.parse(), Ok(body.len()));
    assert!(body.len() <= BODY_BYTES && rest.starts_with(body), "{body:?}");
}

/// A connection whose client has sent everything, and discards what it receives.
struct Stream<'a> {
    unread: &'a [u8],
    read_size: usize,
}

impl AsyncRead for Stream<'_> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        let count = buffer.len().min(self.read_size);
        Poll::Ready(io::Read::read(&mut self.unread, &mut buffer[..count]))
    }
}

impl AsyncWrite for Stream<'_> {
    fn poll_write(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_close(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

/// Requests with and without a body, a query and each header that the server reads.
fn seeds() -> Vec<Vec<u8>> {
    let id = "ab".repeat(32);
    let json = "Content-Type: application/json\r\nContent-Length: 2";
    let requests = [
        "GET /v1/status HTTP/1.0\n\n".to_owned(),
        "GET /v1/openapi.json HTTP/1.1\r\n\r\n".to_owned(),
        "GET /v1/history?table=1&last=5 HTTP/1.1\r\nHost: localhost\r\n\r\n".to_owned(),
        "GET /v1/events?snapshot HTTP/1.1\r\nAccept: text/event-stream\r\nLast-Event-ID: 1\r\n\r\n"
            .to_owned(),
        format!("GET /v1/tables/1/rolls/2/receipt?player={id} HTTP/1.1\r\n\r\n"),
        format!("GET /v1/transactions/{id}?wait=true HTTP/1.1\r\n\r\n"),
        format!("POST /v1/transactions HTTP/1.1\r\n{json}\r\nIdempotency-Key: a-1\r\n\r\n{{}}"),
        format!("POST /v1/chat HTTP/1.1\r\n{json}\r\nExpect: 100-continue\r\n\r\n{{}}more"),
    ];
    let mut seeds = Vec::from(requests.map(|request| [&[6, 0], request.as_bytes()].concat()));
    seeds.push([&[6, PADDED], &seeds[2][2..]].concat());
    seeds
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn corpus_matches_the_reference_parser() {
        assert!(TARGETS[0].replay() > 0);
    }
}
