//! The subset of HTTP/1.1 that the local API needs: one request and one response per connection. A
//! request body must have a `Content-Length`. Everything else is refused.

use std::io;
use std::pin::pin;

use bitcraps_api::{CauseCode, Code, RequestError};
use bitcraps_host::api::route::{
    BODY_BYTES, BODY_TIMEOUT, HEAD_TIMEOUT, KEEP_ALIVE_INTERVAL, STREAM_HEADERS, oversized_body,
    slow_body, truncated_body,
};
use bitcraps_host::api::{Answer, ApiResponse, Body, Head};
use smol::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use crate::tasks::timeout;

pub(crate) const HEAD_BYTES: usize = 16 * 1024;
const HEADERS: usize = 64;

/// A request's head, and the part of its body that was received with it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Request {
    pub(crate) method: String,
    /// Path and query.
    pub(crate) target: String,
    headers: Vec<(String, Vec<u8>)>,
    /// Whether the response may be chunked, which HTTP/1.0 does not support.
    allows_chunked: bool,
    /// The length of the body.
    length: u64,
    /// Whether the client waits for `100 Continue` before it sends the body.
    expects_continue: bool,
    buffered: Vec<u8>,
}

/// The reason why no request was read.
pub(crate) enum NoRequest {
    /// The client disconnected or timed out.
    Gone,
    /// The request is invalid; this is the error response.
    Bad(Answer),
}

impl Request {
    /// Reads a request head, with a size limit and a timeout.
    pub(crate) async fn read(stream: &mut (impl AsyncRead + Unpin)) -> Result<Self, NoRequest> {
        let head = timeout(HEAD_TIMEOUT, Self::read_head(stream)).await;
        head.unwrap_or(Err(NoRequest::Gone))
    }

    async fn read_head(stream: &mut (impl AsyncRead + Unpin)) -> Result<Self, NoRequest> {
        let mut head = Vec::new();
        let mut piece = [0; 1024];
        loop {
            let room = piece.len().min(HEAD_BYTES - head.len());
            let count = stream.read(&mut piece[..room]).await.map_err(|_| NoRequest::Gone)?;
            if count == 0 {
                return Err(NoRequest::Gone);
            }
            head.extend_from_slice(&piece[..count]);
            match parse(&head) {
                Ok(Some(request)) => return Ok(request),
                Ok(None) if head.len() < HEAD_BYTES => {}
                Ok(None) => {
                    let failure = RequestError::new(
                        Code::TooLarge,
                        CauseCode::REQUEST_TOO_LARGE,
                        "the request's head is too long",
                    );
                    return Err(NoRequest::Bad(Answer { status: 431, ..failure.into() }));
                }
                Err(failure) => return Err(NoRequest::Bad(failure.into())),
            }
        }
    }

    /// Routes the request.
    pub(crate) fn head(&self) -> Result<Head, Answer> {
        let headers = self.headers.iter().map(|(name, value)| (name.as_str(), value.as_slice()));
        Head::parse(&self.method, &self.target, &Vec::from_iter(headers))
    }

    /// Reads the body, with a size limit and a timeout.
    pub(crate) async fn body(
        &mut self,
        stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    ) -> Result<Vec<u8>, RequestError> {
        let length = usize::try_from(self.length).unwrap_or(usize::MAX);
        if length > BODY_BYTES {
            return Err(oversized_body());
        }
        let mut body = std::mem::take(&mut self.buffered);
        body.truncate(length);
        let expects_continue = self.expects_continue && body.len() < length;
        let rest = async {
            if expects_continue {
                stream.write_all(b"HTTP/1.1 100 Continue\r\n\r\n").await?;
            }
            let buffered = body.len();
            body.resize(length, 0);
            stream.read_exact(&mut body[buffered..]).await
        };
        let read = timeout(BODY_TIMEOUT, rest).await.map_err(|_| slow_body())?;
        read.map_err(|_| truncated_body())?;
        Ok(body)
    }

    pub(crate) async fn answer(
        &self,
        stream: &mut (impl AsyncWrite + Unpin),
        response: ApiResponse,
    ) -> io::Result<()> {
        write(stream, response, self.allows_chunked).await
    }
}

/// Sends the response to an invalid request.
pub(crate) async fn refuse(
    stream: &mut (impl AsyncWrite + Unpin),
    answer: Answer,
) -> io::Result<()> {
    write(stream, answer.into(), false).await
}

/// Parses a request; `None` if its head is incomplete.
fn parse(head: &[u8]) -> Result<Option<Request>, RequestError> {
    let mut headers = [httparse::EMPTY_HEADER; HEADERS];
    let mut parsed = httparse::Request::new(&mut headers);
    let bad = |what: String| RequestError::invalid(what);
    let read = parsed.parse(head).map_err(|error| bad(format!("invalid HTTP request: {error}")))?;
    let httparse::Status::Complete(end) = read else { return Ok(None) };
    let (Some(method), Some(target), Some(version)) = (parsed.method, parsed.path, parsed.version)
    else {
        return Err(bad("invalid HTTP request".into()));
    };
    let single = |name: &str| {
        let mut values = parsed.headers.iter().filter(|it| it.name.eq_ignore_ascii_case(name));
        let first = values.next().map(|it| std::str::from_utf8(it.value));
        match (first.transpose(), values.next()) {
            (Ok(value), None) => Ok(value.map(str::trim_ascii)),
            (Ok(_) | Err(_), _) => Err(bad(format!("the header {name} is invalid"))),
        }
    };
    if single("transfer-encoding")?.is_some() {
        return Err(bad("Transfer-Encoding is not supported: send Content-Length".into()));
    }
    let length = match single("content-length")? {
        None => 0,
        Some(digits) if !digits.is_empty() && digits.bytes().all(|it| it.is_ascii_digit()) => {
            // A number that does not fit is too large anyway.
            digits.parse().unwrap_or(u64::MAX)
        }
        Some(_) => return Err(bad("the header content-length is invalid".into())),
    };
    let headers = parsed.headers.iter();
    Ok(Some(Request {
        method: method.to_owned(),
        target: target.to_owned(),
        headers: headers
            .map(|header| (header.name.into(), header.value.trim_ascii().into()))
            .collect(),
        allows_chunked: version == 1,
        length,
        expects_continue: single("expect")?
            .is_some_and(|it| it.eq_ignore_ascii_case("100-continue")),
        buffered: head[end..].to_vec(),
    }))
}

async fn write(
    stream: &mut (impl AsyncWrite + Unpin),
    response: ApiResponse,
    allows_chunked: bool,
) -> io::Result<()> {
    let (headers, retry_after) = (response.headers(), response.answer.retry_after());
    let Answer { status, allow, body } = response.answer;
    let (reason, kind) = (reason(status), body.content_type());
    let mut head =
        format!("HTTP/1.1 {status} {reason}\r\nConnection: close\r\nContent-Type: {kind}\r\n");
    if let Some(allow) = allow {
        head.push_str(&format!("Allow: {allow}\r\n"));
    }
    if let Some(delay) = retry_after {
        head.push_str(&format!("Retry-After: {}\r\n", delay.as_secs()));
    }
    for (name, value) in headers {
        head.push_str(&format!("{name}: {value}\r\n"));
    }
    match body {
        Body::Json(text) | Body::Metrics(text) => {
            head.push_str(&format!("Content-Length: {}\r\n\r\n", text.len()));
            stream.write_all(&[head.as_bytes(), &text].concat()).await?;
        }
        Body::Lines(mut lines) => {
            for (name, value) in STREAM_HEADERS {
                head.push_str(&format!("{name}: {value}\r\n"));
            }
            head.push_str(if allows_chunked {
                "Transfer-Encoding: chunked\r\n\r\n"
            } else {
                "\r\n"
            });
            stream.write_all(head.as_bytes()).await?;
            let chunk = |line: &[u8]| match allows_chunked {
                true => [format!("{:x}\r\n", line.len()).as_bytes(), line, b"\r\n"].concat(),
                false => line.to_vec(),
            };
            let keep_alive = lines.keep_alive();
            loop {
                let mut next = pin!(lines.next());
                let line = loop {
                    let Some(comment) = &keep_alive else { break next.await };
                    match timeout(KEEP_ALIVE_INTERVAL, &mut next).await {
                        Ok(line) => break line,
                        Err(_) => stream.write_all(&chunk(comment)).await?,
                    }
                };
                let Some(line) = line else { break };
                stream.write_all(&chunk(&line)).await?;
            }
            if allows_chunked {
                stream.write_all(b"0\r\n\r\n").await?;
            }
        }
    }
    stream.close().await
}

/// The reason phrase of a status, which is only informative.
const fn reason(status: u16) -> &'static str {
    match status {
        200 => "OK",
        202 => "Accepted",
        400 => "Bad Request",
        404 => "Not Found",
        405 => "Method Not Allowed",
        408 => "Request Timeout",
        409 => "Conflict",
        413 => "Content Too Large",
        415 => "Unsupported Media Type",
        431 => "Request Header Fields Too Large",
        503 => "Service Unavailable",
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use smol::io::Cursor;

    use super::*;

    fn request(head: &str) -> Result<Request, u16> {
        let mut stream = head.as_bytes();
        smol::block_on(Request::read(&mut stream)).map_err(|none| match none {
            NoRequest::Gone => 0,
            NoRequest::Bad(answer) => answer.status,
        })
    }

    #[test]
    fn request_is_parsed_however_it_is_split() {
        let text = "POST /v1/transactions?x HTTP/1.1\r\nHost: localhost\r\n\
                    content-TYPE: application/json\r\nContent-Length: 4\r\n\r\nbodymore";
        let end = text.len() - "bodymore".len();
        for cut in 0..end {
            assert_eq!(parse(&text.as_bytes()[..cut]), Ok(None), "{cut}");
        }
        let mut read = request(text).unwrap();
        let expected = Request {
            method: "POST".into(),
            target: "/v1/transactions?x".into(),
            headers: [
                ("Host", "localhost"),
                ("content-TYPE", "application/json"),
                ("Content-Length", "4"),
            ]
            .map(|(name, value)| (name.into(), value.into()))
            .into(),
            allows_chunked: true,
            length: 4,
            expects_continue: false,
            buffered: b"bodymore".to_vec(),
        };
        assert_eq!(read, expected);
        let body = smol::block_on(read.body(&mut Cursor::new(Vec::new())));
        assert_eq!(body, Ok(b"body".to_vec()));
        let mut cut = request(&text[..end + 2]).unwrap();
        let mut rest = Cursor::new(b"dy".to_vec());
        assert_eq!(smol::block_on(cut.body(&mut rest)), Ok(b"body".to_vec()));
        let mut broken = request(&text[..end + 2]).unwrap();
        let failure = smol::block_on(broken.body(&mut Cursor::new(b"d".to_vec())));
        assert_eq!(failure, Err(truncated_body()));
    }

    #[test]
    fn malformed_requests_are_refused() {
        assert_eq!(request(""), Err(0));
        assert_eq!(request("GET / HTTP/1.1\r\n"), Err(0), "truncated head");
        for bad in [
            "GET\r\n\r\n",
            "\x16\x03\x01\x02",
            "GET / HTTP/1.1\r\nContent-Length: 1\r\nContent-Length: 1\r\n\r\n",
            "GET / HTTP/1.1\r\nContent-Length: +1\r\n\r\n",
            "GET / HTTP/1.1\r\nContent-Length: \r\n\r\n",
            "GET / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n",
        ] {
            assert_eq!(request(bad), Err(400), "{bad:?}");
        }
        let many = format!("GET / HTTP/1.1\r\n{}\r\n", "a: b\r\n".repeat(HEADERS + 1));
        assert_eq!(request(&many), Err(400));
        let long = format!("GET / HTTP/1.1\r\na: {}\r\n\r\n", "b".repeat(HEAD_BYTES));
        assert_eq!(request(&long), Err(431));
        let huge = "POST / HTTP/1.1\r\nContent-Length: 99999999999999999999999\r\n\r\n";
        let body = smol::block_on(request(huge).unwrap().body(&mut Cursor::new(Vec::new())));
        assert_eq!(body, Err(oversized_body()));
    }

    #[test]
    fn response_has_content_length_and_closes_the_connection() {
        let mut written = Vec::new();
        let failure = RequestError::new(Code::NotFound, CauseCode::NO_SUCH_PATH, "no");
        smol::block_on(refuse(&mut written, failure.into())).unwrap();
        assert_eq!(
            String::from_utf8(written).unwrap(),
            "HTTP/1.1 404 Not Found\r\nConnection: close\r\nContent-Type: application/json\r\n\
             Content-Length: 93\r\n\r\n{\"error\":{\"code\":\"not_found\",\"message\":\"no\",\
             \"cause\":{\"code\":\"no_such_path\"},\"effect\":\"none\"}}"
        );
    }
}
