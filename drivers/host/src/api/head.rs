//! Checks a request's head, and whether it may have a body, for every driver.
//!
//! Proxies and libraries add headers of their own, so unknown ones are ignored. The exception is a
//! header that resembles a guard: its sender would rely on a protection that the node does not give.

use bitcraps_api::RequestError;

use super::query_string::Query;
use super::route::POST;
use super::{Answer, ApiRequest, IdempotencyKey};

/// The header with which a client resumes an event stream.
const LAST_EVENT_ID: &str = "last-event-id";

/// The name and the value of a header.
pub type Header<'a> = (&'a str, &'a [u8]);

/// What the head of a request asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Head {
    /// The route, with its parameters.
    pub request: ApiRequest,
    /// The `Idempotency-Key` header.
    pub key: Option<IdempotencyKey>,
}

/// What a header may be meant to protect its sender from.
#[derive(Clone, Copy)]
enum Guard {
    /// A repeated payment.
    Key,
    /// An old response.
    Consistency,
    /// Missed events.
    Cursor,
    /// Any effect.
    DryRun,
    /// An effect on a state that has changed.
    Precondition,
}

impl Head {
    /// Routes a request by its `method`, its `target` (path and query) and all its `headers`.
    ///
    /// # Errors
    ///
    /// Returns the error response to send, also for a guard that the node would not obey.
    pub fn parse(method: &str, target: &str, headers: &[Header<'_>]) -> Result<Self, Answer> {
        let request = ApiRequest::parse(method, target)?;
        check_guards(Some(&request), method, headers)?;
        let first = |name| values(headers, name).next().map(String::from_utf8_lossy);
        if values(headers, LAST_EVENT_ID).count() > 1 {
            return Err(RequestError::invalid("send only one Last-Event-ID header").into());
        }
        let request =
            request.with_headers(first("accept").as_deref(), first(LAST_EVENT_ID).as_deref())?;
        let key = IdempotencyKey::parse_headers(values(headers, IdempotencyKey::HEADER))?;
        request.takes_body(first("content-type").as_deref())?;
        Ok(Self { request, key })
    }

    /// Checks a request to a route outside `/v1`, which has neither parameters nor guards.
    ///
    /// # Errors
    ///
    /// If the request has either.
    pub fn check_plain(
        method: &str,
        target: &str,
        headers: &[Header<'_>],
    ) -> Result<(), RequestError> {
        Query::split(target).1.finish()?;
        check_guards(None, method, headers)
    }

    /// Checks the body that has followed this head.
    ///
    /// # Errors
    ///
    /// If the route would ignore it. Many clients send `{}` with every `POST`, which asks for nothing.
    pub fn check_body(&self, body: &[u8]) -> Result<(), RequestError> {
        let is_empty = matches!(body.trim_ascii(), b"" | b"{}");
        if is_empty || self.request.policy().has_body {
            Ok(())
        } else if self.request == ApiRequest::Cancel {
            let message = "this route takes no body: it cancels all of the node's pending \
                           transactions, and cannot select one";
            Err(RequestError::invalid(message))
        } else {
            Err(unexpected_body())
        }
    }
}

/// Returns the error for a body that the route does not take.
pub fn unexpected_body() -> RequestError {
    RequestError::invalid("this route takes no body: send the request without one")
}

/// Returns the error for a write that would ignore its idempotency key.
pub(super) fn unused_key() -> RequestError {
    RequestError::invalid(
        "an idempotency key cannot keep this request from being repeated: send it without one. \
         Keys cover transactions, invitations with chips and group invitations",
    )
}

fn values<'a>(headers: &[Header<'a>], name: &str) -> impl Iterator<Item = &'a [u8]> {
    let named = headers.iter().filter(move |(given, _)| given.eq_ignore_ascii_case(name));
    named.map(|(_, value)| *value)
}

/// Refuses the first header that resembles a guard, unless `request` obeys it.
fn check_guards(
    request: Option<&ApiRequest>,
    method: &str,
    headers: &[Header<'_>],
) -> Result<(), RequestError> {
    let is_write = method == POST;
    let takes_key = request.is_some_and(ApiRequest::takes_key);
    let takes_cursor = matches!(request, Some(ApiRequest::Events(_)));
    for (name, value) in headers {
        // A client may send a value under several names, for several kinds of server.
        let is_also = |right| values(headers, right).any(|other| other == *value);
        let advice = match Guard::resembled_by(name) {
            None => continue,
            // A read has no effect to repeat or to prevent.
            Some(Guard::Key | Guard::DryRun | Guard::Precondition) if !is_write => continue,
            Some(Guard::Key) if !takes_key => return Err(unused_key()),
            Some(Guard::Key) if is_also(IdempotencyKey::HEADER) => continue,
            Some(Guard::Key) => "name it Idempotency-Key, so that a retry cannot pay twice",
            Some(Guard::Cursor) if takes_cursor && is_also(LAST_EVENT_ID) => continue,
            Some(Guard::Cursor) => "only /v1/events resumes, with the header Last-Event-ID",
            Some(Guard::Consistency) => {
                "a read of the chain takes the parameters min_height and fresh in its URL"
            }
            Some(Guard::DryRun) => "the API has no dry runs, so send only what should take effect",
            Some(Guard::Precondition) => "the API has no conditional writes",
        };
        return Err(RequestError::invalid(format!("the header {name:?} is not obeyed: {advice}")));
    }
    Ok(())
}

impl Guard {
    /// Compares only letters and digits, without a prefix such as `X-`, and allows for typos.
    fn resembled_by(name: &str) -> Option<Self> {
        let name = name.to_ascii_lowercase();
        let words = || name.split(|symbol: char| !symbol.is_ascii_alphanumeric());
        let letters: String = words().collect();
        let letters = letters.trim_start_matches('x').trim_start_matches("bitcraps");
        let has = |parts: &[&str]| parts.iter().any(|part| letters.contains(part));
        let is_near = |right: &str, typos: usize| {
            letters.len().abs_diff(right.len()) <= typos
                && strsim::osa_distance(letters, right) <= typos
        };
        if words().any(|word| word.starts_with("idem"))
            || has(&["potenc", "dedup", "repeatability"])
            || is_near("idempotencykey", 3)
        {
            Some(Self::Key)
        } else if has(&["minheight", "minimumheight", "minblock", "blockheight"])
            || has(&["consisten", "lineariz", "linearis"])
            || matches!(letters, "height" | "stale")
            || letters.starts_with("fresh")
            || is_near("minheight", 2)
            || is_near("fresh", 1)
        {
            Some(Self::Consistency)
        } else if has(&["dryrun", "validateonly"]) {
            Some(Self::DryRun)
        } else if matches!(letters, "ifmatch" | "ifnonematch" | "ifunmodifiedsince") {
            Some(Self::Precondition)
        } else {
            is_near("lasteventid", 2).then_some(Self::Cursor)
        }
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_api::{Code, Effect};

    use super::super::{Body, ErrorBody};
    use super::*;

    const PAY: &str = "POST /v1/transactions";

    /// Parses a request line with headers of the form `Name` or `Name=value`.
    fn parse(line: &str, headers: &str) -> Result<Head, String> {
        let (method, target) = line.split_once(' ').unwrap();
        let pairs =
            headers.split_whitespace().map(|pair| pair.split_once('=').unwrap_or((pair, "1")));
        let pairs = pairs.chain([("Content-Type", "application/json")]);
        let headers: Vec<_> = pairs.map(|(name, value)| (name, value.as_bytes())).collect();
        Head::parse(method, target, &headers).map_err(|answer| {
            let Body::Json(json) = answer.body else { panic!("an error is JSON") };
            let ErrorBody { error } = serde_json::from_slice(&json).unwrap();
            assert_eq!((error.code, error.effect()), (Code::BadRequest, Effect::None));
            error.message
        })
    }

    #[test]
    fn any_spelling_of_a_guard_is_refused_as_a_header_and_as_a_parameter() {
        let keys = "X-Idempotency-Key idempotency_key IdempotencyKey Idempotence-Key Idempotent \
                    Idempotency-Token Indempotency-Key Idmepotnecy-Key Bitcraps-Idempotency-Id \
                    Repeatability-Request-ID X-Dedup-Id";
        let demands = "min-height minHeight MIN_HEIGHT min_heigth X-Min-Height Bitcraps-Height \
                       height Fresh frehs X-Fresh consistency X-Stale";
        for (line, names, advice) in [
            (PAY, keys, "name it Idempotency-Key"),
            (PAY, "Dry-Run X-DryRun dry_run Validate-Only", "no dry runs"),
            (PAY, "If-Match If-None-Match If-Unmodified-Since", "no conditional writes"),
            ("POST /v1/chat", "Idempotency-Key X-Idempotency-Key", "send it without one"),
            ("GET /v1/tables", demands, "min_height and fresh"),
            ("GET /v1/events", "X-Last-Event-Id", "with the header Last-Event-ID"),
            ("GET /v1/activity", "Last-Event-ID", "only /v1/events"),
        ] {
            for name in names.split_whitespace() {
                let refusal = parse(line, name).unwrap_err();
                assert!(refusal.contains(advice), "{name}: {refusal}");
                let refusal = parse(&format!("{line}?{name}=1"), "").unwrap_err();
                assert!(refusal.starts_with("unknown parameter"), "{name}: {refusal}");
            }
        }
    }

    #[test]
    fn guard_with_two_values_is_refused() {
        for (line, headers) in [
            (PAY, "Idempotency-Key=a X-Idempotency-Key=b"),
            (PAY, "Idempotency-Key=a Idempotency-Key=b"),
            ("GET /v1/events", "Last-Event-ID=1 Last-Event-ID=2"),
        ] {
            assert!(parse(line, headers).is_err(), "{headers}");
        }
    }

    #[test]
    fn other_headers_are_ignored() {
        let usual = "Host User-Agent Accept Accept-Encoding Authorization Expect Refresh \
                     Cache-Control X-Request-Id X-Forwarded-For X-Side-Menu \
                     Sec-CH-Viewport-Height traceparent";
        for (line, headers) in [
            (PAY, usual),
            (PAY, "IDEMPOTENCY-KEY X-Idempotency-Key"),
            ("GET /v1/status", "Idempotency-Key If-None-Match"),
            ("GET /v1/events?after=3", "Last-Event-ID"),
        ] {
            assert_eq!(parse(line, headers).err(), None, "{line}");
        }
    }

    #[test]
    fn body_is_refused_where_it_would_be_ignored() {
        let accepts =
            |line, body: &str| parse(line, "").unwrap().check_body(body.as_bytes()).is_ok();
        for line in ["POST /v1/cancellations", "POST /v1/snapshots", "GET /v1/tables?fresh"] {
            let bodies = ["", "{}\n", r#"{"id":"1f"}"#, "fresh"];
            assert_eq!(bodies.map(|body| accepts(line, body)), [true, true, false, false]);
        }
        assert!(accepts(PAY, r#"{"wait":true}"#));
    }

    #[test]
    fn route_outside_the_api_takes_no_guard() {
        let key = [("idempotency-key", &b"a"[..])];
        assert_eq!(Head::check_plain("POST", "/host/tools?", &[("origin", b"a")]), Ok(()));
        assert_eq!(Head::check_plain("POST", "/host/tools", &key), Err(unused_key()));
        assert!(Head::check_plain("GET", "/health/ready?min_height=9", &[]).is_err());
    }
}
