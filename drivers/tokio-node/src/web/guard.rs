//! Access control for the web page: a `Host` check against DNS rebinding, and a same-origin check
//! for its WebSocket and its JSON routes.

use std::net::IpAddr;

use hyper::header::{HOST, HeaderMap, HeaderName, ORIGIN};

use crate::api::host_name;

/// The host names under which the page is served.
#[derive(Clone, Debug)]
pub(super) struct AllowedHosts {
    /// The host name in the page's public URL.
    own: Option<String>,
    /// The public URL's origin as browsers send it: in lower case, without a default port.
    origin: String,
    /// The public URL's path, without a final slash.
    base: String,
}

/// Suffixes that only resolve on a local network: RFC 6762, RFC 8375, and those reserved by ICANN
/// or used by routers.
const LOCAL_SUFFIXES: [&str; 5] = [".local", ".home.arpa", ".internal", ".lan", ".localhost"];

impl AllowedHosts {
    /// Allows the host of `url`, in addition to IP addresses and local names.
    pub(super) fn of(url: &str) -> Self {
        let (scheme, rest) = url.split_once("://").unwrap_or(("http", url));
        let (host, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let default_port = if scheme == "https" { ":443" } else { ":80" };
        let origin = format!("{scheme}://{}", host.strip_suffix(default_port).unwrap_or(host));
        let base = path.trim_end_matches('/').to_owned();
        Self { own: host_name(host), origin: origin.to_ascii_lowercase(), base }
    }

    /// Whether the request comes from the page: at `host`, or at the public URL, since a proxy may
    /// rewrite `Host`.
    pub(super) fn is_own_page(&self, headers: &HeaderMap, host: &str) -> bool {
        is_same_origin(headers, host) || self.is_public_page(headers)
    }

    /// Whether the request's `Origin` is that of the public URL.
    pub(super) fn is_public_page(&self, headers: &HeaderMap) -> bool {
        single_header(headers, &ORIGIN).is_some_and(|it| it.eq_ignore_ascii_case(&self.origin))
    }

    /// Returns the public URL's origin with the scheme of its WebSocket.
    pub(super) fn public_socket(&self) -> String {
        self.origin.replacen("http", "ws", 1)
    }

    /// Removes the public URL's path from `path`, if the proxy has not.
    pub(super) fn route<'a>(&self, path: &'a str) -> &'a str {
        path.strip_prefix(&self.base).filter(|rest| rest.starts_with('/')).unwrap_or(path)
    }

    /// Returns the request's `Host` header if it is allowed. Other names are refused because
    /// another site could point its own name here (DNS rebinding) and so become same-origin.
    pub(super) fn host<'a>(&self, headers: &'a HeaderMap) -> Result<&'a str, &'static str> {
        let host = single_header(headers, &HOST).ok_or("the Host header is missing or invalid")?;
        // The host is echoed in the content security policy, where `;` and `'` are syntax.
        let is_safe = |byte: u8| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte);
        let name = host_name(host).filter(|name| !name.is_empty() && name.bytes().all(is_safe));
        if name.is_some_and(|name| self.allows(&name)) {
            Ok(host)
        } else {
            Err("this host name is not allowed; the node's owner can set `web_url` to it")
        }
    }

    fn allows(&self, name: &str) -> bool {
        let bare = name.strip_prefix('[').and_then(|name| name.strip_suffix(']')).unwrap_or(name);
        bare.parse::<IpAddr>().is_ok()
            // Single-label names only resolve on a local network.
            || !name.contains('.')
            || LOCAL_SUFFIXES.iter().any(|suffix| name.ends_with(suffix))
            || self.own.as_deref() == Some(name)
    }
}

/// Whether the request's `Origin` is `host`. Browsers send it for WebSockets and `POST` requests.
pub(super) fn is_same_origin(headers: &HeaderMap, host: &str) -> bool {
    let origin = single_header(headers, &ORIGIN).and_then(|origin| origin.split_once("://"));
    origin.is_some_and(|(scheme, from)| {
        matches!(scheme, "http" | "https") && from.eq_ignore_ascii_case(host)
    })
}

/// Returns a header's value if it occurs exactly once and is ASCII.
pub(super) fn single_header<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    let mut values = headers.get_all(name).iter();
    let first = values.next()?.to_str().ok()?;
    values.next().is_none().then_some(first)
}

#[cfg(test)]
mod tests {
    use hyper::header::HeaderValue;

    use super::*;

    fn headers(pairs: &[(HeaderName, &'static str)]) -> HeaderMap {
        pairs.iter().map(|(name, value)| (name.clone(), HeaderValue::from_static(value))).collect()
    }

    #[test]
    fn publicly_registrable_and_malformed_hosts_are_refused() {
        let plain = AllowedHosts::of("http://192.0.2.1:7713/");
        let admits = |names: &AllowedHosts, host| names.host(&headers(&[(HOST, host)])).is_ok();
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
        let named = AllowedHosts::of("https://Craps.example/");
        assert!(admits(&named, "craps.example") && admits(&named, "craps.EXAMPLE:443"));
        assert!(!admits(&named, "evil.example"));
        let twice = headers(&[(HOST, "192.0.2.1"), (HOST, "evil.example")]);
        assert!(plain.host(&twice).is_err());
    }

    #[test]
    fn the_public_origin_is_accepted_whatever_the_proxy_makes_of_host_and_path() {
        let accepts = |url, origin| {
            AllowedHosts::of(url).is_own_page(&headers(&[(ORIGIN, origin)]), "127.0.0.1:7713")
        };
        assert!(accepts("https://craps.example:8443/", "https://craps.example:8443"));
        assert!(accepts("https://Craps.example:443/a/", "https://craps.example"));
        for origin in ["https://craps.example:8443", "http://craps.example", "https://evil.example"]
        {
            assert!(!accepts("https://craps.example/", origin), "{origin}");
        }
        let hosts = AllowedHosts::of("https://craps.example/l/");
        assert_eq!(["/l/link", "/link", "/l/"].map(|it| hosts.route(it)), ["/link", "/link", "/"]);
    }

    #[test]
    fn websocket_requires_the_same_origin() {
        let accepts = |origin| is_same_origin(&headers(&[(ORIGIN, origin)]), "192.0.2.1:7713");
        assert!(accepts("http://192.0.2.1:7713"));
        for origin in ["http://192.0.2.1", "http://evil.example", "null", "file://192.0.2.1:7713"] {
            assert!(!accepts(origin), "{origin}");
        }
        assert!(!is_same_origin(&headers(&[]), "192.0.2.1:7713"));
    }
}
