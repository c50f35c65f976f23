//! The zones of link-local peers, and warnings about address patterns that cannot match.

use std::net::{Ipv6Addr, SocketAddr, SocketAddrV6};

use super::{AddressRange, Settings};

/// Parses a link-local peer, such as `[fe80::1%eth0]:7711`, into its address and optional zone.
pub(crate) fn link_local(peer: &str) -> Option<(SocketAddrV6, Option<&str>)> {
    let (host, port) = peer.strip_prefix('[')?.rsplit_once("]:")?;
    let mut parts = host.splitn(2, '%');
    let ip = parts.next()?.parse().ok().filter(Ipv6Addr::is_unicast_link_local)?;
    let port = port.parse().ok().filter(|port| *port != 0)?;
    let zone = parts.next();
    let is_plain = |symbol: char| symbol.is_ascii_alphanumeric() || "-._".contains(symbol);
    let is_valid = zone.is_none_or(|zone| !zone.is_empty() && zone.chars().all(is_plain));
    is_valid.then_some((SocketAddrV6::new(ip, port, 0, 0), zone))
}

/// Returns `HOST:PORT` without a zone, which means nothing on other machines.
pub(crate) fn without_zone(peer: &str) -> String {
    link_local(peer).map_or_else(|| peer.to_owned(), |(address, _)| address.to_string())
}

/// Examines the address patterns of `allow` and `deny`.
pub(super) fn warnings(config: &Settings) -> Vec<String> {
    let mut warnings = Vec::new();
    for (name, patterns) in [("allow", &config.allow), ("deny", &config.deny)] {
        for pattern in patterns.value.iter().map(ToString::to_string) {
            if let Some(advice) = pattern.strip_prefix("address:").and_then(correction) {
                let source = &patterns.source;
                warnings.push(format!(
                    "{name}: {pattern:?} matches no incoming TCP connection; {advice} ({source})"
                ));
            }
        }
    }
    warnings
}

/// Returns advice for a pattern that looks like an IP address or a range, but is neither.
fn correction(host: &str) -> Option<&'static str> {
    if host.parse::<SocketAddr>().is_ok() || host.contains("]:") {
        return Some("omit the port");
    }
    if let Some((_, zone)) = host.split_once('%') {
        return zone.contains(char::is_alphabetic).then_some("omit the zone, or use its number");
    }
    let is_numeric = |text: &str| text.chars().all(|it| it.is_ascii_digit() || ".-*".contains(it));
    let is_meant_as_ip = match host.split_once('/') {
        Some((address, _)) => is_numeric(address) || address.contains(':'),
        None => is_numeric(host) && !host.contains('*'),
    };
    (is_meant_as_ip && host.parse::<AddressRange>().is_err())
        .then_some("write an IP address, or a range such as 10.0.0.0/8")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_link_local_peer_has_a_zone() {
        for peer in ["[fe80::1%eth0.5]:7", "[FE80::1%2]:7", "[fe80::1]:7"] {
            assert_eq!(without_zone(peer), "[fe80::1]:7");
        }
        for peer in ["[fe80::1%]:7", "[fe80::1%a b]:7", "[fe80::1%a]:0", "[fd00::1%a]:7", "a:7"] {
            assert_eq!(link_local(peer), None, "{peer}");
        }
    }

    #[test]
    fn only_patterns_that_cannot_match_get_advice() {
        for host in "* 10.* 10.0.0.0/8 [fd00::]/8 ::1 fe80::1%2 a.example hci0/dev_AA".split(' ') {
            assert_eq!(correction(host), None, "{host}");
        }
        for host in "10.0.0.0/33 10.*/8 10.0.0 10.0.0.1-9 10.0.0.1:7 ::/129 fe80::1%en0".split(' ')
        {
            assert!(correction(host).is_some(), "{host}");
        }
    }
}
