//! Access control for the web page: a `Host` check against DNS rebinding, a same-origin check for
//! its JSON routes, and a check that admits the pages of nearby nodes to its WebSocket.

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

    /// Removes the public URL's path from `path`, if the proxy has not.
    pub(super) fn route<'a>(&self, path: &'a str) -> &'a str {
        path.strip_prefix(&self.base).filter(|rest| rest.starts_with('/')).unwrap_or(path)
    }

    /// Returns the request's `Host` header if it is allowed. Other names are refused because
    /// another site could point its own name here (DNS rebinding) and so become same-origin.
    pub(super) fn host<'a>(&self, headers: &'a HeaderMap) -> Result<&'a str, &'static str> {
        let host = single_header(headers, &HOST).ok_or("the Host header is missing or invalid")?;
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

/// Whether the page that sent the request may open a link: it is at `host`, or comes from the
/// local network, where another node may have served it. The page at the public URL may also link;
/// see [`AllowedHosts::is_own_page`].
///
/// A link carries no cookies or other rights, so the check only stops a site from reaching, through
/// its visitor's browser, a node that it cannot reach itself.
pub(super) fn may_link(headers: &HeaderMap, host: &str) -> bool {
    let origin = single_header(headers, &ORIGIN).and_then(|it| it.strip_prefix("http://"));
    let scope = |host| host_name(host).map_or(Scope::Public, |name| Scope::of(&name));
    is_same_origin(headers, host)
        || origin.is_some_and(|origin| scope(origin) <= scope(host).min(Scope::Local))
}

/// Whether `HOST:PORT` is on this machine or the local network.
pub(super) fn is_local(address: &str) -> bool {
    host_name(address).is_some_and(|name| Scope::of(&name) <= Scope::Local)
}

/// Whether `address` is a loopback, private or link-local address.
pub(super) fn is_nearby(address: IpAddr) -> bool {
    // A browser may use a link-local address when it opens the node by its mDNS name.
    matches!(address, IpAddr::V6(ip) if ip.is_unicast_link_local())
        || Scope::of(&address.to_canonical().to_string()) <= Scope::Local
}

/// The extent of the network in which a host name is valid. `page/node/routes.js` has the same rule.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Scope {
    Loopback,
    Local,
    Public,
}

impl Scope {
    fn of(name: &str) -> Self {
        let (is_loopback, is_local) = match name.trim_matches(['[', ']']).parse() {
            Ok(IpAddr::V4(ip)) => {
                // RFC 6598, which VPNs such as Tailscale use.
                let is_shared = matches!(ip.octets(), [100, 64..128, ..]);
                (ip.is_loopback(), ip.is_private() || ip.is_link_local() || is_shared)
            }
            Ok(IpAddr::V6(ip)) => (ip.is_loopback(), ip.is_unique_local()),
            Err(_) => (
                name == "localhost" || name.ends_with(".localhost"),
                !name.contains('.') || LOCAL_SUFFIXES.iter().any(|it| name.ends_with(it)),
            ),
        };
        match (is_loopback, is_local) {
            (true, _) => Self::Loopback,
            (false, true) => Self::Local,
            (false, false) => Self::Public,
        }
    }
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
    fn public_origin_is_accepted_despite_proxy_rewrites() {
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
    fn links_are_for_pages_from_no_further_away_than_the_node() {
        for (origin, host, is_allowed) in [
            ("https://craps.example", "craps.example", true),
            ("http://192.168.1.2:7713", "192.168.1.3:7713", true),
            ("http://pi.local:7713", "[fd00::1]:7713", true),
            ("http://127.0.0.1:1", "127.0.0.1:2", true),
            ("http://localhost:1", "10.0.0.1:7713", true),
            ("http://192.168.1.2:7713", "127.0.0.1:7713", false),
            ("http://192.0.2.1:7713", "192.168.1.3:7713", false),
            ("http://[2001:db8::1]", "192.168.1.3:7713", false),
            ("http://10.0.0.1.other.example", "10.0.0.1:7713", false),
            ("http://other.example", "craps.example", false),
            ("null", "10.0.0.1:7713", false),
        ] {
            assert_eq!(
                may_link(&headers(&[(ORIGIN, origin)]), host),
                is_allowed,
                "{origin} {host}"
            );
        }
    }

    #[test]
    fn nearby_clients_are_recognized_in_both_families() {
        let nearby = |address: &str| is_nearby(address.parse().unwrap());
        assert_eq!(["::ffff:10.0.0.1", "fe80::1", "fd00::1", "::1"].map(nearby), [true; 4]);
        assert_eq!(["::ffff:192.0.2.1", "2001:db8::1"].map(nearby), [false; 2]);
    }

    #[test]
    fn json_routes_require_the_same_origin() {
        let accepts = |origin| is_same_origin(&headers(&[(ORIGIN, origin)]), "192.0.2.1:7713");
        assert!(accepts("http://192.0.2.1:7713"));
        for origin in ["http://192.0.2.1", "http://evil.example", "null", "file://192.0.2.1:7713"] {
            assert!(!accepts(origin), "{origin}");
        }
        assert!(!is_same_origin(&headers(&[]), "192.0.2.1:7713"));
    }
}
