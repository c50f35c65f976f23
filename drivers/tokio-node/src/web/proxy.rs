//! Reverse proxies in front of the page: which ones may report a client's address, and what is wrong
//! with their configuration.
//!
//! A fault is reported as the service `proxy`, so the log, `status` and `doctor` show it. Reports
//! rest on headers that anybody can send, so they never grant access, and only a peer that could be
//! the owner's proxy causes one.

use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};

use bitcraps_api::user_text;
use bitcraps_host::Links;
use bitcraps_host::net::forwarded;
use bitcraps_protocol::mesh::AddressRange;
use hyper::header::{HOST, HeaderMap, HeaderName, ORIGIN};

use super::guard::{is_local, is_nearby, is_same_origin, single_header};
use crate::api::is_loopback;

const SERVICE: &str = "proxy";
const FORWARDED_FOR: &str = "x-forwarded-for";
/// Headers that only proxies add.
const PROXY_HEADERS: [&str; 6] =
    [FORWARDED_FOR, "x-forwarded-host", "x-forwarded-proto", "x-real-ip", "forwarded", "via"];
/// The maximum number of characters of a header's value in a report.
const QUOTED_CHARACTERS: usize = 80;

/// The proxies whose `X-Forwarded-For` is believed.
pub(super) enum TrustedProxies {
    None,
    Loopback,
    Listed(Vec<AddressRange>),
}

impl TrustedProxies {
    /// Trusts `listed`, or if it is empty and the page `is_proxied`, this machine.
    pub(super) fn new(listed: Vec<AddressRange>, is_proxied: bool) -> Self {
        match (listed.is_empty(), is_proxied) {
            (false, _) => Self::Listed(listed),
            (true, true) => Self::Loopback,
            (true, false) => Self::None,
        }
    }

    fn contains(&self, address: IpAddr) -> bool {
        match self {
            Self::None => false,
            Self::Loopback => address.to_canonical().is_loopback(),
            Self::Listed(ranges) => ranges.iter().any(|range| range.contains(address)),
        }
    }

    /// Whether `peer` could be the owner's proxy, even if it is not trusted yet.
    fn could_be_proxy(&self, peer: IpAddr) -> bool {
        is_nearby(peer) || self.contains(peer)
    }

    /// Returns the client's address, for limits and bans: the nearest hop that is not a trusted
    /// proxy. The client may have made up the entries before that one.
    pub(super) fn client(&self, headers: &HeaderMap, peer: IpAddr) -> IpAddr {
        let values = headers.get_all(FORWARDED_FOR).into_iter();
        let values = values.map(|value| value.to_str().unwrap_or_default());
        forwarded::client(peer, values, |hop| self.contains(hop))
    }
}

/// Whether a request looks like that of a browser on this machine. `peer` is the address of the
/// connection, never one from a header.
fn looks_local(headers: &HeaderMap, peer: IpAddr) -> bool {
    let host = single_header(headers, &HOST).unwrap_or_default();
    peer.to_canonical().is_loopback()
        && !is_forwarded(headers)
        && is_loopback(host)
        && is_same_origin(headers, host)
}

/// Whether a request for `host` looks like that of a browser on the local network. A forwarded port
/// or a tunnel shows in the `peer`'s address, in `host` or in a proxy's header.
pub(super) fn looks_nearby(headers: &HeaderMap, host: &str, peer: IpAddr) -> bool {
    is_nearby(peer) && is_local(host) && !is_forwarded(headers)
}

/// Whether a request from the page at `web_url` came through a proxy on this machine that adds no
/// header. Such a proxy also forwards requests that look local.
fn reveals_hidden_proxy(headers: &HeaderMap, peer: IpAddr) -> bool {
    let origin = single_header(headers, &ORIGIN).and_then(|origin| origin.split_once("://"));
    peer.to_canonical().is_loopback()
        && !is_forwarded(headers)
        && origin.is_some_and(|(_, host)| !is_loopback(host))
}

fn is_forwarded(headers: &HeaderMap) -> bool {
    PROXY_HEADERS.iter().any(|name| headers.contains_key(*name))
}

/// The header for which a request was refused.
#[derive(Clone, Copy)]
pub(super) enum WrongHeader {
    Host,
    Origin,
    Upgrade,
    Connection,
}

/// Reports faults in a proxy's configuration, and decides which requests are local.
pub(super) struct ProxyMonitor {
    links: Links,
    /// Whether a page has connected through the proxy. From then on, a wrong header is a scanner's
    /// or another site's.
    has_worked: AtomicBool,
    /// Whether a proxy on this machine has forwarded a request without saying so. It is never
    /// reset, because that proxy's clients can send any header themselves.
    has_hidden_proxy: AtomicBool,
}

impl ProxyMonitor {
    pub(super) const fn new(links: Links) -> Self {
        Self { links, has_worked: AtomicBool::new(false), has_hidden_proxy: AtomicBool::new(false) }
    }

    /// Notes a request from `peer` whose `Origin` is that of `web_url`.
    pub(super) fn public_request(&self, headers: &HeaderMap, peer: IpAddr) {
        if reveals_hidden_proxy(headers, peer)
            && !self.has_hidden_proxy.swap(true, Ordering::Relaxed)
        {
            tracing::warn!(
                "a proxy on this machine sends no X-Forwarded-For header, so the local host link \
                 is disabled; let the proxy set that header, then restart the node"
            );
        }
    }

    /// Whether a request comes straight from a browser on this machine.
    pub(super) fn is_local(&self, headers: &HeaderMap, peer: IpAddr) -> bool {
        !self.has_hidden_proxy.load(Ordering::Relaxed) && looks_local(headers, peer)
    }

    /// Notes a request from `peer` that was refused because of `wrong`.
    pub(super) fn refused(
        &self,
        trusted: &TrustedProxies,
        wrong: WrongHeader,
        headers: &HeaderMap,
        peer: IpAddr,
    ) {
        if !trusted.could_be_proxy(peer) || self.has_worked.load(Ordering::Relaxed) {
            return;
        }
        let is_proxy = is_forwarded(headers) || peer.to_canonical().is_loopback();
        let quoted = |name: &HeaderName| {
            single_header(headers, name).map_or("missing".into(), |value| {
                let value: String = value.chars().take(QUOTED_CHARACTERS).collect();
                format!("\"{}\"", user_text::line(&value))
            })
        };
        let (reason, next) = match wrong {
            WrongHeader::Host | WrongHeader::Origin if !is_proxy => return,
            WrongHeader::Host => (
                format!("a request was refused because its Host header is {}", quoted(&HOST)),
                "set `web_url` to the page's public URL, and let the proxy pass on Host (nginx: \
                 `proxy_set_header Host $http_host`)",
            ),
            WrongHeader::Origin => (
                format!(
                    "a WebSocket was refused because its Origin header is {} and its Host is {}",
                    quoted(&ORIGIN),
                    quoted(&HOST)
                ),
                "set `web_url` to the page's public URL, including its scheme and port, and let \
                 the proxy pass on Origin",
            ),
            WrongHeader::Upgrade => (
                "a WebSocket request arrived without its Upgrade header, so its page cannot connect"
                    .into(),
                "enable WebSockets in the proxy (nginx: `proxy_http_version 1.1`, \
                 `proxy_set_header Upgrade $http_upgrade` and `proxy_set_header Connection \
                 $http_connection`)",
            ),
            WrongHeader::Connection => (
                "a WebSocket request arrived without `Connection: upgrade` or over HTTP/1.0, so its \
                 page cannot connect"
                    .into(),
                "let the proxy pass on Connection over HTTP/1.1 (nginx: `proxy_http_version 1.1` \
                 and `proxy_set_header Connection $http_connection`)",
            ),
        };
        self.links.services().fails(SERVICE, reason, next);
    }

    /// Notes a WebSocket that `peer` opened. `is_public` means that its page is at `web_url`.
    pub(super) fn connected(
        &self,
        trusted: &TrustedProxies,
        headers: &HeaderMap,
        peer: IpAddr,
        is_public: bool,
    ) {
        let is_proxied = is_public || is_forwarded(headers);
        if !is_proxied || !trusted.could_be_proxy(peer) {
            return;
        }
        self.has_worked.store(true, Ordering::Relaxed);
        let services = self.links.services();
        // The node has no TLS, so only a proxy can serve an HTTPS page.
        let is_tls = single_header(headers, &ORIGIN).is_some_and(|it| it.starts_with("https:"));
        let has_proxy = is_tls || (is_public && reveals_hidden_proxy(headers, peer));
        match (has_proxy, headers.contains_key(FORWARDED_FOR), trusted.contains(peer)) {
            (true, false, _) => services.fails(
                SERVICE,
                "the proxy sends no X-Forwarded-For header, so all browsers share one address for \
                 limits and bans",
                "let the proxy set it (nginx: `proxy_set_header X-Forwarded-For $remote_addr`); if \
                 the local host link is refused, also restart the node",
            ),
            (true, true, false) => services.fails(
                SERVICE,
                format!(
                    "the X-Forwarded-For header from {peer} is ignored, so its browsers share one \
                     address for limits and bans"
                ),
                "if that address is your proxy, add it to `trusted_proxies`",
            ),
            (true, true, true) | (false, ..) => services.works(SERVICE),
        }
    }
}

#[cfg(test)]
mod tests {
    use hyper::header::HeaderValue;

    use super::*;

    fn headers(pairs: &[(&'static str, &'static str)]) -> HeaderMap {
        let header =
            |&(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value));
        pairs.iter().map(header).collect()
    }

    #[test]
    fn the_client_is_the_nearest_untrusted_hop() {
        let listed = TrustedProxies::new(vec!["10.0.0.0/8".parse().unwrap()], true);
        let [default, none] = [true, false].map(|it| TrustedProxies::new(Vec::new(), it));
        for (trusted, peer, forwarded, expected) in [
            (&listed, "10.0.0.1", "192.0.2.1", "192.0.2.1"),
            (&listed, "10.0.0.1", "127.0.0.1, 192.0.2.1:5000, 10.0.0.2", "192.0.2.1"),
            (&listed, "10.0.0.1", "[2001:db8::1]:1", "2001:db8::1"),
            (&listed, "10.0.0.1", "192.0.2.1, unknown", "10.0.0.1"),
            (&listed, "192.0.2.9", "192.0.2.1", "192.0.2.9"),
            (&listed, "127.0.0.1", "192.0.2.1", "127.0.0.1"),
            (&default, "127.0.0.1", "192.0.2.7, 192.0.2.1", "192.0.2.1"),
            (&none, "127.0.0.1", "192.0.2.1", "127.0.0.1"),
        ] {
            let client =
                trusted.client(&headers(&[(FORWARDED_FOR, forwarded)]), peer.parse().unwrap());
            assert_eq!(client.to_string(), expected, "{forwarded} from {peer}");
        }
    }

    #[test]
    fn only_nearby_and_trusted_peers_could_be_the_proxy() {
        let trusted = TrustedProxies::new(vec!["192.0.2.0/24".parse().unwrap()], true);
        for peer in ["::1", "::ffff:10.0.0.1", "172.17.0.1", "fd00::1", "192.0.2.9"] {
            assert!(trusted.could_be_proxy(peer.parse().unwrap()), "{peer}");
        }
        for peer in ["198.51.100.1", "::ffff:198.51.100.1", "2001:db8::1"] {
            assert!(!trusted.could_be_proxy(peer.parse().unwrap()), "{peer}");
        }
    }

    #[test]
    fn a_public_origin_from_loopback_without_proxy_headers_reveals_a_proxy() {
        let reveals =
            |pairs: &[_], peer: &str| reveals_hidden_proxy(&headers(pairs), peer.parse().unwrap());
        let origin = ("origin", "http://craps.example");
        assert!(reveals(&[origin], "127.0.0.1"));
        assert!(!reveals(&[origin], "10.0.0.1"));
        assert!(!reveals(&[origin, (FORWARDED_FOR, "192.0.2.1")], "127.0.0.1"));
        assert!(!reveals(&[("origin", "http://127.0.0.1:1")], "127.0.0.1"));
    }

    #[test]
    fn proxied_requests_are_not_local() {
        let is_local =
            |pairs: &[_], peer: &str| looks_local(&headers(pairs), peer.parse().unwrap());
        let (host, origin) = (("host", "127.0.0.1:1"), ("origin", "http://127.0.0.1:1"));
        assert!(is_local(&[host, origin], "::ffff:127.0.0.1"));
        assert!(!is_local(&[host, origin], "192.0.2.1"));
        assert!(!is_local(&[host, ("origin", "https://craps.example")], "127.0.0.1"));
        assert!(!is_local(&[("host", "pi"), ("origin", "http://pi")], "127.0.0.1"));
        for name in PROXY_HEADERS {
            assert!(!is_local(&[host, origin, (name, "127.0.0.1")], "127.0.0.1"), "{name}");
        }
    }
}
