//! Matches a host against the text of an `address:` pattern, comparing IP addresses by value.

use alloc::format;
use alloc::string::ToString as _;
use core::net::IpAddr;

use super::AddressRange;

/// Whether the host `name` matches `pattern`: as text, or as an IP address in any spelling.
pub(super) fn matches_host(pattern: &str, name: &[u8]) -> bool {
    if glob(pattern.as_bytes(), name) {
        return true;
    }
    let Some((ip, zone)) = str::from_utf8(name).ok().and_then(parse_ip) else {
        return glob(pattern.to_ascii_lowercase().as_bytes(), &name.to_ascii_lowercase());
    };
    let ip = ip.to_canonical();
    match parse_range(pattern) {
        Some((range, wanted)) => range.contains(ip) && (wanted.is_none() || wanted == zone),
        None => matches_standard_form(&pattern.to_ascii_lowercase(), ip),
    }
}

/// Whether a pattern with stars matches `ip`, written in the style of that pattern.
fn matches_standard_form(pattern: &str, ip: IpAddr) -> bool {
    let bare = without_brackets(pattern);
    let (pattern, text) = match ip {
        IpAddr::V4(ip) => (bare.strip_prefix("::ffff:").unwrap_or(pattern), ip.to_string()),
        // Without the colon, `20*` would match `2001:db8::1`. `*:9000` was meant as a port.
        IpAddr::V6(ip) if pattern.contains(':') && !pattern.starts_with('*') => {
            (bare, ip.to_string())
        }
        IpAddr::V6(ip) => (pattern, format!("[{ip}]")),
    };
    glob(pattern.as_bytes(), text.as_bytes())
}

/// Parses an IP address or a range, and returns it with its zone.
fn parse_range(text: &str) -> Option<(AddressRange, Option<&str>)> {
    let (address, prefix) = text.split_at(text.find('/').unwrap_or(text.len()));
    let (ip, zone) = parse_ip(address)?;
    Some((format!("{ip}{prefix}").parse().ok()?, zone))
}

/// Parses an IP address with optional brackets, and returns it with its zone.
fn parse_ip(text: &str) -> Option<(IpAddr, Option<&str>)> {
    let mut parts = without_brackets(text).splitn(2, '%');
    Some((parts.next()?.parse().ok()?, parts.next()))
}

fn without_brackets(text: &str) -> &str {
    text.trim_matches(['[', ']'])
}

/// Whether `text` matches `pattern`. Takes at most the product of their lengths, since only the
/// last star is ever retried.
pub(super) fn glob(pattern: &[u8], text: &[u8]) -> bool {
    let (mut at, mut here) = (0, 0);
    let mut star: Option<(usize, usize)> = None;
    while here < text.len() {
        match pattern.get(at) {
            Some(b'*') => {
                star = Some((at, here));
                at += 1;
            }
            Some(byte) if *byte == text[here] => {
                at += 1;
                here += 1;
            }
            Some(_) | None => {
                // Backtrack: the last star takes one more byte.
                let Some((star_at, star_end)) = star else { return false };
                star = Some((star_at, star_end + 1));
                (at, here) = (star_at + 1, star_end + 1);
            }
        }
    }
    pattern[at..].iter().all(|byte| *byte == b'*')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn star_matches_any_text_and_the_rest_is_literal() {
        for (pattern, text, expected) in [
            ("", "", true),
            ("*", "", true),
            ("*", "anything", true),
            ("10.*", "10.1.2.3", true),
            ("10.*", "110.1.2.3", false),
            ("*.example.com", "a.example.com", true),
            ("*.example.com", "a.example.com.org", false),
            ("a*b*c", "a1b2b3c", true),
            ("a*b*c", "a1b2b3", false),
            ("ab", "a", false),
        ] {
            assert_eq!(glob(pattern.as_bytes(), text.as_bytes()), expected, "{pattern} {text}");
        }
    }

    #[test]
    fn ip_addresses_match_by_value_and_range() {
        for (pattern, inside, outside) in [
            ("10.0.0.1", "[::ffff:10.0.0.1]", "[::10.0.0.1]"),
            ("10.*", "[::ffff:10.0.0.1]", "[::ffff:110.0.0.1]"),
            ("10.*", "[::FFFF:a00:1]", "[10::1]"),
            ("*:9000", "name:9000", "[2001:db8::9000]"),
            ("20*", "203.0.113.1", "[2001:db8::1]"),
            ("[::ffff:10.0.0.1]", "10.0.0.1", "10.0.0.2"),
            ("[::ffff:10.*", "10.0.0.1", "11.0.0.1"),
            ("[::ffff:10.*]", "[::ffff:10.0.0.1]", "[::ffff:11.0.0.1]"),
            ("[*", "[::ffff:10.0.0.1]", "10.0.0.1"),
            ("172.16.0.0/12", "172.31.255.255", "172.32.0.0"),
            ("172.16.0.9/12", "[::ffff:172.16.0.0]", "172.15.255.255"),
            ("10.0.0.1/32", "10.0.0.1", "10.0.0.0"),
            ("::ffff:10.0.0.0/104", "10.255.0.1", "11.0.0.1"),
            ("::ffff:10.0.0.0/8", "10.255.0.1", "11.0.0.1"),
            ("0.0.0.0/0", "255.0.0.1", "[::1]"),
            ("0.0.0.0/0", "1.0.0.1", "a.example"),
            ("::/0", "[fd00::1]", "[::ffff:10.0.0.1]"),
            ("2001:DB8:0:0::01", "[2001:db8::1]", "[2001:db8::2]"),
            ("2001:db8::/32", "[2001:db8:ffff::1]", "[2001:db9::]"),
            ("[2001:db8::]/32", "[2001:db8::1]", "[2001:db9::]"),
            ("[2001:db8::/32]", "[2001:db8::1]", "[2001:db9::]"),
            ("2001:DB8:*", "[2001:0db8::1]", "[2001:db80::1]"),
            ("fe80::/10", "[fe80::1%2]", "[fec0::1%2]"),
            ("[fe80::1]", "[fe80::1%eth0]", "[fe80::2%eth0]"),
            ("fe80::1%2", "[fe80::1%2]", "[fe80::1%3]"),
            ("*.Example", "a.EXAMPLE", "a.example.org"),
        ] {
            assert!(matches_host(pattern, inside.as_bytes()), "{pattern} {inside}");
            assert!(!matches_host(pattern, outside.as_bytes()), "{pattern} {outside}");
        }
    }

    #[test]
    fn malformed_range_matches_no_address() {
        for pattern in ["10.0.0.0/33", "10.0.0.0/", "10.0.0.0/-1", "10/8", "::ffff:10.0.0.0/64"] {
            assert!(!matches_host(pattern, b"10.0.0.0"), "{pattern}");
        }
    }
}
