//! The zones of link-local peers, and the patterns of `allow` and `deny`.

use std::cmp::Ordering;
use std::net::{Ipv6Addr, SocketAddrV6};

use bitcraps_protocol::mesh::AddressRange;
use bitcraps_protocol::mesh::Pattern;

use super::parse;

/// The number of hexadecimal digits in a key.
const KEY_DIGITS: usize = 64;
/// The number of them that the log prints.
const LOGGED_DIGITS: usize = 8;
/// The maximum number of patterns in each of `allow` and `deny`. Every link is matched against
/// all.
const MAX_PATTERNS: usize = 256;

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

/// Parses `deny`, in which a key may be shortened as the log prints it.
pub(super) fn denied(mut items: Vec<String>) -> Result<Vec<Pattern>, Vec<String>> {
    for item in &mut items {
        if let Some(key) = item.strip_prefix("peer:")
            && (LOGGED_DIGITS..KEY_DIGITS).contains(&key.len())
            && key.bytes().all(|byte| byte.is_ascii_hexdigit())
        {
            item.push('*');
        }
    }
    allowed(items)
}

/// Parses `allow`. A shortened key is refused, because anybody can make one that starts alike.
pub(super) fn allowed(items: Vec<String>) -> Result<Vec<Pattern>, Vec<String>> {
    if items.len() > MAX_PATTERNS {
        return Err(vec![format!("more than {MAX_PATTERNS} patterns")]);
    }
    let patterns: Vec<Pattern> = parse::each(items)?;
    let texts = patterns.iter().map(ToString::to_string);
    let errors = texts.filter_map(|text| Some(format!("{text:?} {}", problem(&text)?)));
    let errors: Vec<String> = errors.collect();
    if errors.is_empty() { Ok(patterns) } else { Err(errors) }
}

/// Says why a pattern cannot match, and what to write instead.
fn problem(pattern: &str) -> Option<String> {
    if let Some(key) = pattern.strip_prefix("peer:") {
        let digits = key.bytes().filter(u8::is_ascii_hexdigit).count();
        let advice = match digits.cmp(&KEY_DIGITS) {
            Ordering::Less if !key.contains('*') => {
                format!(
                    "write the whole key, or \"{pattern}*\" for anybody whose key starts like this"
                )
            }
            Ordering::Less | Ordering::Equal => return None,
            Ordering::Greater => "write one key per pattern".into(),
        };
        return Some(format!("matches nobody, because a key has {KEY_DIGITS} digits; {advice}"));
    }
    let host = pattern.strip_prefix("address:")?;
    let bare = bare_host(host);
    let advice = match correction(bare) {
        Some(advice) => advice.into(),
        None if bare == host => return None,
        None => format!("write \"address:{bare}\""),
    };
    Some(format!("matches no incoming TCP connection; {advice}"))
}

/// Removes what surrounds a host: spaces, quotes or the rest of a URL.
fn bare_host(text: &str) -> &str {
    let text = text.trim_matches(|symbol| !is_host_symbol(symbol));
    let Some((_, rest)) = text.split_once("://") else { return text };
    rest.split_once('/').map_or(rest, |(host, _)| host)
}

fn is_host_symbol(symbol: char) -> bool {
    symbol.is_alphanumeric() || "*.-_:/%[]".contains(symbol)
}

/// Returns advice for a pattern that is no IP address, range or name.
fn correction(host: &str) -> Option<&'static str> {
    if !host.chars().all(is_host_symbol) {
        return Some(
            "write one address per pattern, such as \"address:10.0.0.1\" or \"address:10.*\"",
        );
    }
    let has_port = host.split_once(':').is_some_and(|(name, port)| {
        (name.contains('.') || name == "localhost") && (port == "*" || port.parse::<u16>().is_ok())
    });
    if has_port || host.contains("]:") {
        return Some("omit the port");
    }
    if let Some((_, zone)) = host.split_once('%') {
        return zone.contains(char::is_alphabetic).then_some("omit the zone, or use its number");
    }
    let is_numeric = |text: &str| text.chars().all(|it| it.is_ascii_digit() || ".-*".contains(it));
    if host.ends_with(".x") && is_numeric(host.trim_end_matches(".x")) {
        return Some("write * for any number, as in \"address:10.0.*\"");
    }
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
    fn shortened_key_is_a_prefix_only_in_deny() {
        let items = |text: &str| vec![text.to_owned()];
        assert_eq!(denied(items("peer:1f0c9a2b")), Ok(vec!["peer:1f0c9a2b*".parse().unwrap()]));
        assert!(allowed(items("peer:1f0c9a2b")).unwrap_err()[0].contains("write the whole key"));
        assert!(denied(items("peer:1f")).is_err() && denied(items("address:10.0.0")).is_err());
    }

    #[test]
    fn mistaken_pattern_gets_the_right_form() {
        let whole = format!("peer:{}", bitcraps_protocol::identity::PeerId([1; 32]));
        for pattern in [whole.as_str(), "peer:1f*", "peer:*", "address:[::1]", "address:AA:BB:*"] {
            assert_eq!(problem(pattern), None, "{pattern}");
        }
        for (pattern, advice) in [
            ("peer:1f0c", "\"peer:1f0c*\""),
            (format!("{whole}0*").as_str(), "one key per pattern"),
            ("address: 127.0.0.1", "write \"address:127.0.0.1\""),
            ("address:'10.*'", "write \"address:10.*\""),
            ("address:http://a.example/b", "write \"address:a.example\""),
            ("address:10.0.0.1 10.0.0.2", "one address per pattern"),
            ("address:a.example:7711", "omit the port"),
            ("address:10.0.x.x", "write * for any number"),
        ] {
            assert!(problem(pattern).is_some_and(|it| it.contains(advice)), "{pattern}");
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
