//! The HTTP proxy for connections to gateways, from `HTTPS_PROXY` and `NO_PROXY`. iroh's own support
//! for these variables prefers `HTTP_PROXY`, and ignores `NO_PROXY`.

use std::fmt;
use std::net::IpAddr;

use bitcraps_api::gateway::Gateway;
use bitcraps_protocol::mesh::AddressRange;
use url::Url;

/// A proxy, and the hosts that bypass it.
#[derive(Clone)]
pub(crate) struct Proxy {
    /// May contain a password.
    url: Url,
    exceptions: String,
}

impl Proxy {
    /// Reads the variables with `read`. As in curl, the lowercase names take precedence.
    pub(crate) fn from_variables(read: impl Fn(&str) -> Option<String>) -> Option<Self> {
        let first = |names: [&str; 2]| {
            names.into_iter().filter_map(&read).find(|value| !value.trim().is_empty())
        };
        let text = first(["https_proxy", "HTTPS_PROXY"])?;
        let scheme = if text.contains("://") { "" } else { "http://" };
        let url = Url::parse(&format!("{scheme}{}", text.trim())).ok();
        let Some(url) = url.filter(|url| matches!(url.scheme(), "http" | "https")) else {
            tracing::warn!("ignoring HTTPS_PROXY: to use a proxy, set it to http://HOST:PORT");
            return None;
        };
        let exceptions = first(["no_proxy", "NO_PROXY"]).unwrap_or_default().to_ascii_lowercase();
        Some(Self { url, exceptions })
    }

    /// Returns the proxy's URL, unless `gateway` is on this machine or an exception.
    pub(crate) fn url_for(&self, gateway: &Gateway) -> Option<&Url> {
        let mut exceptions = self.exceptions.split([',', ' ']).chain(["localhost"]);
        let is_direct = gateway.is_loopback() || exceptions.any(|entry| covers(entry, gateway));
        (!is_direct).then_some(&self.url)
    }
}

impl fmt::Debug for Proxy {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Proxy({})", name(&self.url))
    }
}

/// Returns a proxy's address without its credentials.
pub(crate) fn name(url: &Url) -> String {
    url.origin().ascii_serialization()
}

/// Whether an entry of `NO_PROXY` is `*`, a range with the gateway's address, or its domain or a
/// parent of that. The gateway's port may follow.
fn covers(entry: &str, gateway: &Gateway) -> bool {
    let entry = entry.strip_suffix(&format!(":{}", gateway.port())).unwrap_or(entry);
    if entry == "*" {
        return true;
    }
    if let Ok(address) = gateway.host().trim_matches(['[', ']']).parse::<IpAddr>() {
        let range = entry.trim_matches(['[', ']']).parse::<AddressRange>();
        return range.is_ok_and(|range| range.contains(address));
    }
    let domain = entry.trim_start_matches('*').trim_matches('.');
    let prefix = gateway.host().trim_end_matches('.').strip_suffix(domain);
    prefix.is_some_and(|prefix| prefix.is_empty() || prefix.ends_with('.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxy(variables: &[(&str, &str)], gateway: &str) -> Option<String> {
        let read = |wanted: &str| {
            variables.iter().find(|(name, _)| *name == wanted).map(|(_, value)| value.to_string())
        };
        Proxy::from_variables(read)?.url_for(&gateway.parse().unwrap()).map(name)
    }

    #[test]
    fn the_proxy_is_read_as_people_write_it() {
        for (variables, expected) in [
            (&[("HTTPS_PROXY", " proxy:3128 ")][..], Some("http://proxy:3128")),
            (&[("HTTPS_PROXY", "https://ann:secret@proxy/")], Some("https://proxy")),
            (&[("HTTPS_PROXY", "upper:1"), ("https_proxy", "lower:1")], Some("http://lower:1")),
            (&[("HTTPS_PROXY", "upper:1"), ("https_proxy", "")], Some("http://upper:1")),
            (&[("HTTPS_PROXY", "socks5://proxy:1080")], None),
            (&[("HTTP_PROXY", "proxy:3128")], None),
        ] {
            assert_eq!(proxy(variables, "a.test").as_deref(), expected, "{variables:?}");
        }
    }

    #[test]
    fn loopback_and_exceptions_bypass_the_proxy() {
        for (exceptions, gateway, is_direct) in [
            ("", "http://127.0.0.2:1", true),
            ("", "[::1]", true),
            ("", "a.localhost", true),
            ("", "a.test", false),
            ("*", "192.0.2.1", true),
            ("b.test, A.test", "a.test", true),
            (".a.test", "www.a.test", true),
            ("*.a.test", "www.a.test", true),
            ("a.test,", "extra.test", false),
            ("a.test:8443", "a.test:8443", true),
            ("a.test:8443", "a.test", false),
            ("192.0.2.0/24", "192.0.2.1", true),
            ("2.1", "192.0.2.1", false),
            ("2001:db8::1", "[2001:db8::1]", true),
        ] {
            let proxy = proxy(&[("HTTPS_PROXY", "proxy:1"), ("NO_PROXY", exceptions)], gateway);
            assert_eq!(proxy.is_none(), is_direct, "{gateway} with {exceptions:?}");
        }
    }
}
