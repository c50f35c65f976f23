//! The address of a client behind reverse proxies.

use std::net::{IpAddr, SocketAddr};

/// Returns the nearest hop that is not a trusted proxy, starting at `peer` and going back through
/// the `values` of `X-Forwarded-For`. The client may have made up the entries before that one. If
/// the entries end or one is malformed, the result is a trusted proxy.
pub fn client<'a>(
    peer: IpAddr,
    values: impl DoubleEndedIterator<Item = &'a str>,
    is_trusted: impl Fn(IpAddr) -> bool,
) -> IpAddr {
    let mut hops = values.rev().flat_map(|value| value.rsplit(','));
    let mut client = peer;
    while is_trusted(client)
        && let Some(hop) = hops.next().and_then(hop_address)
    {
        client = hop;
    }
    client
}

/// Parses an entry of `X-Forwarded-For`, to which some proxies add brackets or the port.
fn hop_address(hop: &str) -> Option<IpAddr> {
    let hop = hop.trim();
    let bare = hop.trim_matches(['[', ']']);
    bare.parse().ok().or_else(|| hop.parse::<SocketAddr>().ok().map(|address| address.ip()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ipv6_hop_may_have_brackets_and_a_port() {
        for hop in [" 2001:db8::1", "[2001:DB8::1]", "[2001:db8::1]:80"] {
            assert_eq!(hop_address(hop), Some("2001:db8::1".parse().unwrap()), "{hop}");
        }
    }
}
