//! Access control for the API over TCP: a bearer token from a file that only the node's owner can
//! read, and checks of `Host` and `Origin` against DNS rebinding and cross-site requests.

use std::io;
use std::net::IpAddr;
use std::path::Path;

use bitcraps_api::{CauseCode, Code, RequestError, user_file};
use bitcraps_protocol::wire::Hash;
use data_encoding::HEXLOWER;
use hyper::header::{AUTHORIZATION, HOST, HeaderMap, HeaderName, ORIGIN};
use hyper::http::uri::Authority;
use hyper::{Method, Uri};
use subtle::ConstantTimeEq as _;

const TOKEN_BYTES: usize = 32;

/// Reads the token from `path`, creating the file if it does not exist.
pub(super) fn token(path: &Path) -> io::Result<String> {
    if path.symlink_metadata().is_err_and(|error| error.kind() == io::ErrorKind::NotFound) {
        let mut secret = [0; TOKEN_BYTES];
        getrandom::fill(&mut secret).map_err(io::Error::other)?;
        // A partial token would prevent every later start.
        bitcraps_store::files::create_whole(path, HEXLOWER.encode(&secret).as_bytes())?;
    }
    let token = user_file::read_text(path, 1024).map_err(|error| error.cause)?;
    let token = token.trim();
    if token.len() < 2 * TOKEN_BYTES {
        let path = path.display();
        return Err(io::Error::other(format!(
            "{path} contains no valid token; delete it and restart to generate a new one"
        )));
    }
    Ok(token.to_owned())
}

/// Checks a request's `Host`, `Origin` and `Authorization` headers.
pub(super) fn admit(headers: &HeaderMap, token: &str) -> Result<(), RequestError> {
    let host = loopback_host(headers)?;
    if let Some(origin) = single_header(headers, &ORIGIN)?
        && origin.strip_prefix("http://") != Some(host)
    {
        return Err(RequestError::new(
            Code::Forbidden,
            CauseCode::WRONG_ORIGIN,
            "cross-origin requests are not allowed",
        ));
    }
    let given = single_header(headers, &AUTHORIZATION)?.and_then(bearer);
    if !given.is_some_and(|given| given.as_bytes().ct_eq(token.as_bytes()).into()) {
        return Err(RequestError::new(
            Code::Unauthorized,
            CauseCode::INVALID_TOKEN,
            "send the header \"Authorization: Bearer TOKEN\" with the token in api.token",
        ));
    }
    Ok(())
}

/// Derives the token that only reads events. It goes into URLs, because a browser's `EventSource`
/// cannot set headers, so it must not reveal the API's `token`.
pub(super) fn events_token(token: &str) -> String {
    Hash::of_bytes("bitcraps 2026 events token", token.as_bytes()).to_string()
}

/// Splits `GET /v1/events?token=…` into the token and the target without it.
pub(super) fn split_events_token(method: &Method, uri: &Uri) -> Option<(String, String)> {
    const PATH: &str = "/v1/events";
    let query = uri.query().filter(|_| method == Method::GET && uri.path() == PATH)?;
    let mut rest: Vec<_> = form_urlencoded::parse(query.as_bytes()).collect();
    // A second token stays, for the router to refuse.
    let (_, token) = rest.remove(rest.iter().position(|(name, _)| name == "token")?);
    let rest = form_urlencoded::Serializer::new(String::new()).extend_pairs(rest).finish();
    Some((token.into_owned(), format!("{PATH}?{rest}")))
}

/// Checks a request for events that has the token `given` in its URL.
pub(super) fn admit_reader(
    headers: &HeaderMap,
    given: &str,
    token: &str,
) -> Result<(), RequestError> {
    loopback_host(headers)?;
    if given.as_bytes().ct_eq(events_token(token).as_bytes()).into() {
        return Ok(());
    }
    Err(RequestError::new(
        Code::Unauthorized,
        CauseCode::INVALID_TOKEN,
        "the parameter token must be the token in events.token",
    ))
}

/// Returns the `Host` header. Another site can point its own name at this address (DNS rebinding).
fn loopback_host(headers: &HeaderMap) -> Result<&str, RequestError> {
    let host = single_header(headers, &HOST)?.filter(|host| is_loopback(host));
    host.ok_or_else(|| {
        RequestError::new(
            Code::Forbidden,
            CauseCode::WRONG_ORIGIN,
            "the Host header is not a loopback address",
        )
    })
}

/// Extracts the token from an `Authorization` header. The scheme is case-insensitive and may be
/// followed by several spaces (RFC 9110, section 11).
fn bearer(value: &str) -> Option<&str> {
    let (scheme, token) = value.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim_start_matches(' '))
}

/// Returns a header's value, if present. Fails if the header is repeated or not ASCII.
fn single_header<'a>(
    headers: &'a HeaderMap,
    name: &HeaderName,
) -> Result<Option<&'a str>, RequestError> {
    let mut values = headers.get_all(name).iter();
    let first = values.next();
    let text = first.map(|value| value.to_str()).transpose();
    match (text, values.next()) {
        (Ok(text), None) => Ok(text),
        (Ok(_) | Err(_), _) => {
            Err(RequestError::invalid(format!("the header {name} is repeated or not ASCII")))
        }
    }
}

/// Whether `host` (`NAME` or `NAME:PORT`) is `localhost` or a loopback address.
pub(crate) fn is_loopback(host: &str) -> bool {
    let Some(name) = host_name(host) else { return false };
    let address = name.strip_prefix('[').and_then(|name| name.strip_suffix(']')).unwrap_or(&name);
    name == "localhost" || address.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// Returns the lowercase name in a `Host` header, or `None` unless it is `NAME` or `NAME:PORT`.
pub(crate) fn host_name(host: &str) -> Option<String> {
    let authority: Authority = host.parse().ok()?;
    // `Authority` also accepts user info, and any text after the name.
    let rest = host.strip_prefix(authority.host())?;
    let is_valid = rest.is_empty() || rest.strip_prefix(':')?.bytes().all(|it| it.is_ascii_digit());
    is_valid.then(|| authority.host().to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use hyper::header::HeaderValue;

    use super::*;

    fn code(pairs: &[(HeaderName, &'static str)]) -> Option<Code> {
        let pairs =
            pairs.iter().map(|(name, value)| (name.clone(), HeaderValue::from_static(value)));
        admit(&pairs.collect(), "secret").err().map(|failure| failure.code)
    }

    #[test]
    fn requires_the_token_a_loopback_host_and_the_same_origin() {
        let token = (AUTHORIZATION, "Bearer secret");
        let host = (HOST, "127.0.0.1:80");
        let cases = [
            (vec![host.clone(), token.clone()], None),
            (vec![(HOST, "localhost"), token.clone()], None),
            (vec![(HOST, "[::1]:8080"), token.clone()], None),
            (vec![host.clone(), token.clone(), (ORIGIN, "http://127.0.0.1:80")], None),
            (vec![host.clone(), (AUTHORIZATION, "bearer secret")], None),
            (vec![host.clone(), (AUTHORIZATION, "BEARER  secret")], None),
            (vec![host.clone()], Some(Code::Unauthorized)),
            (vec![host.clone(), (AUTHORIZATION, "Bearersecret")], Some(Code::Unauthorized)),
            (vec![host.clone(), (AUTHORIZATION, "Bearer secre")], Some(Code::Unauthorized)),
            (vec![host.clone(), (AUTHORIZATION, "Bearer secrets")], Some(Code::Unauthorized)),
            (vec![host.clone(), (AUTHORIZATION, "Basic secret")], Some(Code::Unauthorized)),
            (vec![host.clone(), token.clone(), token.clone()], Some(Code::BadRequest)),
            (vec![token.clone()], Some(Code::Forbidden)),
            (vec![(HOST, "evil.example:80"), token.clone()], Some(Code::Forbidden)),
            (vec![(HOST, "127.0.0.1.evil.example"), token.clone()], Some(Code::Forbidden)),
            (vec![(HOST, "evil.example@localhost"), token.clone()], Some(Code::Forbidden)),
            (vec![(HOST, "localhost:1@localhost"), token.clone()], Some(Code::Forbidden)),
            (vec![(HOST, "localhost:evil.example"), token.clone()], Some(Code::Forbidden)),
            (vec![(HOST, "[::1].evil.example"), token.clone()], Some(Code::Forbidden)),
            (vec![(HOST, "192.0.2.1"), token.clone()], Some(Code::Forbidden)),
            (
                vec![host.clone(), token.clone(), (ORIGIN, "http://evil.example")],
                Some(Code::Forbidden),
            ),
            (vec![host, token, (ORIGIN, "null")], Some(Code::Forbidden)),
        ];
        for (headers, expected) in cases {
            assert_eq!(code(&headers), expected, "{headers:?}");
        }
    }

    #[test]
    fn events_token_opens_the_event_stream_and_nothing_else() {
        let split = |method, target: &str| {
            let uri = target.parse().unwrap();
            split_events_token(&method, &uri).map(|(token, rest)| format!("{token} {rest}"))
        };
        let events = "/v1/events?after=1&token=t&snapshot";
        assert_eq!(split(Method::GET, events).unwrap(), "t /v1/events?after=1&snapshot=");
        let encoded = "/v1/events?after=+1%26token=x&token=%74&token=u";
        assert_eq!(
            split(Method::GET, encoded).unwrap(),
            "t /v1/events?after=+1%26token%3Dx&token=u"
        );
        assert_eq!(split(Method::POST, events), None);
        assert_eq!(split(Method::GET, "/v1/status?token=t"), None);

        let host = |host| HeaderMap::from_iter([(HOST, HeaderValue::from_static(host))]);
        let (mut local, reader) = (host("localhost"), events_token("secret"));
        assert_eq!(admit_reader(&local, &reader, "secret"), Ok(()));
        assert!(admit_reader(&local, "secret", "secret").is_err());
        assert!(admit_reader(&host("evil.example"), &reader, "secret").is_err());
        local.insert(AUTHORIZATION, format!("Bearer {reader}").parse().unwrap());
        assert!(admit(&local, "secret").is_err());
    }

    #[test]
    #[cfg(unix)]
    fn token_is_created_once_with_owner_only_permissions() {
        use std::os::unix::fs::PermissionsExt as _;
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("api.token");
        let created = token(&path).unwrap();
        assert_eq!(created.len(), 2 * TOKEN_BYTES);
        assert_eq!(token(&path).unwrap(), created);
        assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        std::fs::write(&path, "").unwrap();
        assert!(token(&path).is_err());
    }
}
