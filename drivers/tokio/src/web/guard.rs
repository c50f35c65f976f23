//! Which requests the page's listener answers: those for a name that no other site can have made its
//! own, and WebSockets of this page alone.

use std::net::IpAddr;

use hyper::header::{HOST, HeaderMap, HeaderName, ORIGIN};

use crate::api::host_name;

/// The names under which the page is served.
#[derive(Clone, Debug)]
pub(super) struct Names {
    /// The host of the page's address.
    own: Option<String>,
}

/// Endings of names that only a local network gives: RFC 6762, RFC 8375, and what ICANN and routers
/// reserve.
const LOCAL: [&str; 5] = [".local", ".home.arpa", ".internal", ".lan", ".localhost"];

impl Names {
    /// Those of a page that others find at `url`.
    pub(super) fn of(url: &str) -> Self {
        let host = url.split_once("://").map_or(url, |(_, rest)| rest).split('/').next();
        Self { own: host.and_then(host_name) }
    }

    /// The host for which a request is, with its port. A page of another site may lead a browser here
    /// under a name of its own (DNS rebinding), and would then count as this page: such names are
    /// refused.
    pub(super) fn host<'a>(&self, headers: &'a HeaderMap) -> Result<&'a str, &'static str> {
        let host = only(headers, &HOST).ok_or("the request names no host")?;
        // The host is echoed in the content security policy, where `;` and `'` are syntax.
        let is_safe = |byte: u8| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte);
        let name = host_name(host).filter(|name| !name.is_empty() && name.bytes().all(is_safe));
        if name.is_some_and(|name| self.has(&name)) {
            Ok(host)
        } else {
            Err("this page is not served under this name; its owner can set `web_url` to it")
        }
    }

    fn has(&self, name: &str) -> bool {
        let bare = name.strip_prefix('[').and_then(|name| name.strip_suffix(']')).unwrap_or(name);
        bare.parse::<IpAddr>().is_ok()
            // A name without a dot is one of the local network.
            || !name.contains('.')
            || LOCAL.iter().any(|ending| name.ends_with(ending))
            || self.own.as_deref() == Some(name)
    }
}

/// Whether a WebSocket is asked for by a page of `host` itself. Browsers always say.
pub(super) fn is_own_page(headers: &HeaderMap, host: &str) -> bool {
    let origin = only(headers, &ORIGIN).and_then(|origin| origin.split_once("://"));
    origin.is_some_and(|(scheme, from)| {
        matches!(scheme, "http" | "https") && from.eq_ignore_ascii_case(host)
    })
}

/// The header's value if it is there, once, in ASCII.
pub(super) fn only<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    let mut values = headers.get_all(name).iter();
    let first = values.next()?.to_str().ok()?;
    values.next().is_none().then_some(first)
}

#[cfg(test)]
mod tests {
    use hyper::header::HeaderValue;

    use super::*;

    fn headers(pairs: &[(HeaderName, &'static str)]) -> HeaderMap {
        let mut headers = HeaderMap::new();
        for (name, value) in pairs {
            headers.append(name, HeaderValue::from_static(value));
        }
        headers
    }

    #[test]
    fn names_that_a_stranger_can_register_are_refused() {
        let plain = Names::of("http://192.0.2.1:7713/");
        let admits = |names: &Names, host| names.host(&headers(&[(HOST, host)])).is_ok();
        for host in ["192.0.2.1:7713", "[2001:db8::1]:7713", "localhost:1", "kitchen", "pi.local"] {
            assert!(admits(&plain, host), "{host}");
        }
        for host in ["", "evil.example", "192.0.2.1.evil.example:7713", "a b", "x:y", "local.evil"]
        {
            assert!(!admits(&plain, host), "{host}");
        }
        for host in [":7713", "a;b", "a'b", "a@localhost", "[::1];a", "localhost:1;a"] {
            assert!(!admits(&plain, host), "{host}");
        }
        let named = Names::of("https://Craps.example/");
        assert!(admits(&named, "craps.example") && admits(&named, "craps.EXAMPLE:443"));
        assert!(!admits(&named, "evil.example"));
        let twice = headers(&[(HOST, "192.0.2.1"), (HOST, "evil.example")]);
        assert!(plain.host(&twice).is_err());
    }

    #[test]
    fn only_the_page_itself_opens_its_websocket() {
        let asks = |origin| is_own_page(&headers(&[(ORIGIN, origin)]), "192.0.2.1:7713");
        assert!(asks("http://192.0.2.1:7713"));
        for origin in ["http://192.0.2.1", "http://evil.example", "null", "file://192.0.2.1:7713"] {
            assert!(!asks(origin), "{origin}");
        }
        assert!(!is_own_page(&headers(&[]), "192.0.2.1:7713"));
    }
}
