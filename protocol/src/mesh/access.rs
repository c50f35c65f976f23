//! The operator's allow and deny lists: patterns for keys and addresses.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

use super::address_pattern::{self, glob};
use super::reputation::Host;
use crate::identity::PeerId;
use crate::link::Endpoint;

/// Maximum length of a pattern, in bytes.
pub const PATTERN_BYTES: usize = 128;

/// A pattern for peers or addresses: `peer:` and the hexadecimal digits of a key, or `address:` and
/// a host in its transport's form, without a port. `*` matches any text.
///
/// A host may also be a range such as `10.0.0.0/8` or `2001:db8::/32`. IP addresses match in any
/// spelling, and an IPv4-mapped address matches as IPv4.
#[derive(Clone)]
pub struct Pattern {
    of: Of,
    text: String,
    /// A pointer, so that a program that parses no patterns, such as the page, omits the matcher.
    matcher: fn(&str, &[u8]) -> bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Of {
    Peer,
    Address,
}

/// An error from parsing a [`Pattern`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("is neither peer:HEX nor address:HOST, with * for any text")]
pub struct PatternError;

/// The operator's allow and deny lists. Addresses are checked when a link comes up, identities
/// after the handshake.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Access {
    /// Never banned, and accepted even if `deny` matches.
    pub allow: Vec<Pattern>,
    /// Never accepted, unless `allow` matches.
    pub deny: Vec<Pattern>,
}

impl Access {
    pub(super) fn allows_peer(&self, peer: PeerId) -> bool {
        self.allow.iter().any(|pattern| pattern.matches_peer(peer))
    }

    pub(super) fn allows_host(&self, host: &Host) -> bool {
        self.allow.iter().any(|pattern| pattern.matches_host(host))
    }

    pub(super) fn denies_peer(&self, peer: PeerId) -> bool {
        self.deny.iter().any(|pattern| pattern.matches_peer(peer)) && !self.allows_peer(peer)
    }

    pub(super) fn denies_host(&self, host: &Host) -> bool {
        self.deny.iter().any(|pattern| pattern.matches_host(host)) && !self.allows_host(host)
    }
}

impl Pattern {
    fn matches_peer(&self, peer: PeerId) -> bool {
        self.of == Of::Peer && (self.matcher)(&self.text, peer.to_string().as_bytes())
    }

    fn matches_host(&self, host: &Host) -> bool {
        // These addresses hold keys, which anyone can grind to look like a host. Only `*` matches.
        let is_keyed = matches!(host.endpoint().transport, Endpoint::IROH | Endpoint::PAGE);
        let name: &[u8] = if is_keyed { &[] } else { host.name() };
        self.of == Of::Address && (self.matcher)(&self.text, name)
    }
}

impl FromStr for Pattern {
    type Err = PatternError;

    fn from_str(text: &str) -> Result<Self, PatternError> {
        let (kind, rest) = text.split_once(':').ok_or(PatternError)?;
        let of = match kind {
            "peer" => Of::Peer,
            "address" => Of::Address,
            _ => return Err(PatternError),
        };
        let is_hex = |byte: u8| byte == b'*' || matches!(byte, b'0'..=b'9' | b'a'..=b'f');
        let has_valid_characters = match of {
            Of::Peer => rest.bytes().all(is_hex),
            Of::Address => true,
        };
        if !has_valid_characters || rest.is_empty() || rest.len() > PATTERN_BYTES {
            return Err(PatternError);
        }
        let matcher: fn(&str, &[u8]) -> bool = match of {
            Of::Peer => |pattern, key| glob(pattern.as_bytes(), key),
            Of::Address => address_pattern::matches_host,
        };
        Ok(Self { of, text: rest.to_string(), matcher })
    }
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Self) -> bool {
        self.of == other.of && self.text == other.text
    }
}

impl Eq for Pattern {}

impl fmt::Debug for Pattern {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Pattern").field("of", &self.of).field("text", &self.text).finish()
    }
}

impl fmt::Display for Pattern {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.of {
            Of::Peer => "peer",
            Of::Address => "address",
        };
        write!(formatter, "{kind}:{}", self.text)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    fn pattern(text: &str) -> Pattern {
        text.parse().unwrap()
    }

    #[test]
    fn only_peer_and_address_patterns_parse() {
        for text in ["peer:1f*", "peer:*", "address:10.*", "address:[::1]"] {
            assert_eq!(pattern(text).to_string(), text);
        }
        for text in ["", "peer", "peer:", "peer:xyz", "address:", "host:a", "10.1.2.3"] {
            assert_eq!(text.parse::<Pattern>(), Err(PatternError), "{text}");
        }
        let long = alloc::format!("address:{}", "a".repeat(PATTERN_BYTES + 1));
        assert_eq!(long.parse::<Pattern>(), Err(PatternError));
    }

    #[test]
    fn only_a_lone_star_matches_an_address_that_holds_a_key() {
        for transport in [Endpoint::IROH, Endpoint::PAGE] {
            let host = Host::of(&Endpoint { transport, bytes: Bytes::from_static(b"10.0.0.1") });
            let patterns = ["address:10.*", "address:*.1", "address:10.0.0.0/8", "address:*"];
            assert_eq!(
                patterns.map(|it| pattern(it).matches_host(&host)),
                [false, false, false, true]
            );
        }
    }
}
