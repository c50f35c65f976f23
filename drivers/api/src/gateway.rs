//! Gateways, and the endpoints of nodes that are reached through them.
//!
//! A gateway is an iroh relay, usually a `bitcraps gateway`. A node connects to each of its
//! gateways under two keys: its *link key*, which other nodes dial over iroh, and its *page key*,
//! to which pages send datagrams. Neither proves an identity; the Noise handshake does. This module
//! only parses and encodes, and does not depend on iroh.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

use bitcraps_protocol::event::Endpoint;
use bitcraps_protocol::wire::{Hash, List};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::endpoint::is_endpoint;

/// The transport number of an [`IrohEndpoint`].
pub const IROH_TRANSPORT: u8 = Endpoint::IROH;
/// The transport number of a [`PageEndpoint`].
pub const PAGE_TRANSPORT: u8 = Endpoint::PAGE;
/// The maximum length of a gateway's host name, in bytes, so that every endpoint fits in 128.
pub const HOST_BYTES: usize = 80;
/// The maximum length of an access token, in bytes.
pub const TOKEN_BYTES: usize = 128;
/// The maximum number of gateways in a ticket.
pub const TICKET_GATEWAYS: usize = 4;
/// The maximum number of nodes whose keys are in a ticket.
pub const TICKET_NODES: usize = 3;

const HTTPS_PORT: u16 = 443;
const HTTP_PORT: u16 = 80;
/// The first byte of a [`PageEndpoint::Gateway`].
const GATEWAY: u8 = 0;
/// The first byte of a [`PageEndpoint::Local`].
const LOCAL: u8 = 1;

/// The address of a gateway and, optionally, its access token.
///
/// It parses from `example.org`, `https://example.org:8443/?token=T` and, on loopback only,
/// `http://127.0.0.1:PORT`. `Display` and `Debug` hide the token; serialization includes it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Gateway {
    host: String,
    port: u16,
    is_plain: bool,
    token: Option<String>,
}

/// An error from parsing a [`Gateway`] or an [`IrohEndpoint`]. It never contains the token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadGateway {
    /// The host or port is invalid, or a path follows.
    #[error("is not a gateway: write example.org or https://example.org:8443/?token=TOKEN")]
    Address,
    /// The host name is longer than [`HOST_BYTES`].
    #[error("has a host name of more than 80 characters: use a shorter one")]
    LongHost,
    /// The scheme is `http`, and the host is not a loopback address.
    #[error("uses http://, which works only on 127.0.0.1: use https://")]
    Plain,
    /// The token is empty, too long, or has a character that needs escaping in a URL.
    #[error("has an invalid token: a token is 1 to 128 letters, digits and -._~")]
    Token,
    /// The text does not start with a key and `@`.
    #[error("is not KEY@GATEWAY, where KEY is 64 hex digits")]
    Key,
}

impl Gateway {
    /// Returns the lowercase host name or IP address. An IPv6 address is in brackets.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// Returns the TCP port, which defaults to that of the scheme.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Whether the gateway speaks HTTP without TLS, which only loopback gateways may.
    pub fn is_plain(&self) -> bool {
        self.is_plain
    }

    /// Whether the host is this machine.
    pub fn is_loopback(&self) -> bool {
        let is_numeric = self.host.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        matches!(self.host.as_str(), "localhost" | "[::1]")
            || (is_numeric && self.host.starts_with("127."))
    }

    /// Whether the gateway serves the web page. The public relays of iroh's makers do not.
    pub fn serves_page(&self) -> bool {
        !self.host.trim_end_matches('.').ends_with(".iroh.link")
    }

    /// Returns the access token.
    pub fn token(&self) -> Option<&str> {
        self.token.as_deref()
    }

    /// Returns the same address without a token.
    pub fn without_token(&self) -> Self {
        Self { token: None, ..self.clone() }
    }

    /// Whether `other` has the same address, whatever its token.
    pub fn is_same(&self, other: &Self) -> bool {
        (&self.host, self.port, self.is_plain) == (&other.host, other.port, other.is_plain)
    }

    /// Returns the base URL, such as `https://example.org/`, without the token.
    pub fn url(&self) -> String {
        format!("{}{self}/", if self.is_plain { "" } else { "https://" })
    }

    /// Returns the text that parses to this value. It reveals the token.
    pub fn with_token(&self) -> String {
        match &self.token {
            Some(token) => format!("{self}?token={token}"),
            None => self.to_string(),
        }
    }
}

impl FromStr for Gateway {
    type Err = BadGateway;

    fn from_str(text: &str) -> Result<Self, BadGateway> {
        let text = text.trim();
        let text = text.split_once('#').map_or(text, |(url, _)| url);
        let (address, token) = match text.split_once('?') {
            Some((address, query)) => (address, Some(parse_token(query)?)),
            None => (text, None),
        };
        let address = address.to_ascii_lowercase();
        let (is_plain, address) = match address.strip_prefix("http://") {
            Some(address) => (true, address),
            None => (false, address.strip_prefix("https://").unwrap_or(&address)),
        };
        let address = address.strip_suffix('/').unwrap_or(address);
        let (host, port) = match address.rsplit_once(':') {
            Some((host, port)) if !address.ends_with(']') => {
                (host, port.parse().map_err(|_| BadGateway::Address)?)
            }
            _ => (address, if is_plain { HTTP_PORT } else { HTTPS_PORT }),
        };
        if !is_endpoint(&format!("{host}:{port}")) {
            return Err(BadGateway::Address);
        }
        if host.len() > HOST_BYTES {
            return Err(BadGateway::LongHost);
        }
        let gateway = Self { host: host.into(), port, is_plain, token };
        if is_plain && !gateway.is_loopback() { Err(BadGateway::Plain) } else { Ok(gateway) }
    }
}

fn parse_token(query: &str) -> Result<String, BadGateway> {
    let token = query.strip_prefix("token=").ok_or(BadGateway::Address)?;
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    let is_valid = (1..=TOKEN_BYTES).contains(&token.len()) && token.bytes().all(is_allowed);
    if is_valid { Ok(token.into()) } else { Err(BadGateway::Token) }
}

impl fmt::Display for Gateway {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port, is_plain, token: _ } = self;
        match (is_plain, *port) {
            (true, _) => write!(formatter, "http://{host}:{port}"),
            (false, HTTPS_PORT) => formatter.write_str(host),
            (false, _) => write!(formatter, "{host}:{port}"),
        }
    }
}

impl fmt::Debug for Gateway {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Gateway({self})")
    }
}

impl Serialize for Gateway {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.with_token())
    }
}

impl<'de> Deserialize<'de> for Gateway {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}

/// The Ed25519 public key under which a gateway knows a client. Displays as hex.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RelayKey(pub [u8; 32]);

impl fmt::Display for RelayKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&crate::hex(&self.0))
    }
}

impl fmt::Debug for RelayKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "RelayKey({})", Hash(self.0).short())
    }
}

/// The endpoint at which nodes dial a node over iroh. Its text form is `KEY@GATEWAY`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct IrohEndpoint {
    /// The node's link key.
    pub key: RelayKey,
    /// The gateway. Its token is never encoded: look it up among the configured gateways.
    pub gateway: Gateway,
}

impl IrohEndpoint {
    /// Encodes the key, then the gateway's address in UTF-8.
    pub fn to_endpoint(&self) -> Endpoint {
        Endpoint { transport: IROH_TRANSPORT, bytes: keyed(&[], self.key, &self.gateway).into() }
    }

    /// Decodes an endpoint. Returns `None` if it is malformed or of another transport.
    pub fn from_endpoint(endpoint: &Endpoint) -> Option<Self> {
        let (key, gateway) = unkeyed(&endpoint.bytes)?;
        (endpoint.transport == IROH_TRANSPORT).then_some(Self { key, gateway })
    }
}

impl fmt::Display for IrohEndpoint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}@{}", self.key, self.gateway)
    }
}

impl FromStr for IrohEndpoint {
    type Err = BadGateway;

    fn from_str(text: &str) -> Result<Self, BadGateway> {
        let (key, gateway) = text.trim().split_once('@').ok_or(BadGateway::Key)?;
        let Hash(key) = key.parse().map_err(|_| BadGateway::Key)?;
        Ok(Self { key: RelayKey(key), gateway: gateway.parse::<Gateway>()?.without_token() })
    }
}

/// An endpoint at which pages reach a node. Nodes pass it on, and never dial it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PageEndpoint {
    /// Datagrams through a gateway.
    Gateway {
        /// The node's page key.
        key: RelayKey,
        /// The gateway. Its token is never encoded.
        gateway: Gateway,
    },
    /// A WebSocket to the `HOST:PORT` at which the node serves the page on a local network.
    Local(String),
}

impl PageEndpoint {
    /// Encodes a gateway endpoint as 0, the key and the gateway's address, and a local address as 1
    /// and UTF-8.
    pub fn to_endpoint(&self) -> Endpoint {
        let bytes = match self {
            Self::Gateway { key, gateway } => keyed(&[GATEWAY], *key, gateway),
            Self::Local(address) => [&[LOCAL], address.as_bytes()].concat(),
        };
        Endpoint { transport: PAGE_TRANSPORT, bytes: bytes.into() }
    }

    /// Decodes an endpoint. Returns `None` if it is malformed or of another transport.
    pub fn from_endpoint(endpoint: &Endpoint) -> Option<Self> {
        match (endpoint.transport, endpoint.bytes.split_first()?) {
            (PAGE_TRANSPORT, (&GATEWAY, rest)) => {
                unkeyed(rest).map(|(key, gateway)| Self::Gateway { key, gateway })
            }
            (PAGE_TRANSPORT, (&LOCAL, rest)) => {
                let address = str::from_utf8(rest).ok()?;
                is_endpoint(address).then(|| Self::Local(address.into()))
            }
            _ => None,
        }
    }
}

fn keyed(tag: &[u8], key: RelayKey, gateway: &Gateway) -> Vec<u8> {
    [tag, &key.0, gateway.to_string().as_bytes()].concat()
}

/// Accepts only the canonical address, so that a node has one endpoint for each gateway.
fn unkeyed(bytes: &[u8]) -> Option<(RelayKey, Gateway)> {
    let (key, address) = bytes.split_first_chunk()?;
    let address = str::from_utf8(address).ok()?;
    let gateway: Gateway = address.parse().ok()?;
    (gateway.to_string() == address).then_some((RelayKey(*key), gateway))
}

/// The keys of one node, which are the same at all of its gateways.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeKeys {
    /// The key that nodes dial.
    pub link: RelayKey,
    /// The key that pages dial, if the node admits pages.
    #[serde(rename = "door")]
    pub page: Option<RelayKey>,
}

/// The part of a ticket that reaches nodes from anywhere. Each node is tried at each gateway.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Routes {
    /// The gateways, with their tokens.
    pub gateways: List<Gateway, TICKET_GATEWAYS>,
    /// The nodes, starting with the ticket's maker if it accepts links.
    pub nodes: List<NodeKeys, TICKET_NODES>,
}

impl Routes {
    /// Whether there is no gateway.
    pub fn is_empty(&self) -> bool {
        self.gateways.is_empty()
    }

    /// Returns the iroh endpoint of each node at each gateway, with the gateway's token.
    pub fn iroh_endpoints(&self) -> impl Iterator<Item = IrohEndpoint> {
        self.nodes.iter().flat_map(|node| {
            let gateways = self.gateways.iter().cloned();
            gateways.map(|gateway| IrohEndpoint { key: node.link, gateway })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gateways_parse_leniently_and_hide_their_token() {
        for (text, shown, url, token) in [
            (" Example.ORG ", "example.org", "https://example.org/", None),
            ("HTTPS://example.org:443/#ticket1a", "example.org", "https://example.org/", None),
            (
                "https://a.org:8443/?token=Se-cret",
                "a.org:8443",
                "https://a.org:8443/",
                Some("Se-cret"),
            ),
            ("[2001:db8::1]", "[2001:db8::1]", "https://[2001:db8::1]/", None),
            (
                "http://127.0.0.1:81?token=T",
                "http://127.0.0.1:81",
                "http://127.0.0.1:81/",
                Some("T"),
            ),
        ] {
            let gateway: Gateway = text.parse().unwrap();
            assert_eq!((gateway.to_string(), gateway.url()), (shown.into(), url.into()));
            assert_eq!(format!("{gateway:?}"), format!("Gateway({shown})"));
            assert_eq!(gateway.token(), token);
            assert_eq!(gateway.with_token().parse(), Ok(gateway));
        }
    }

    #[test]
    fn invalid_gateways_are_rejected() {
        for (text, error) in [
            ("", BadGateway::Address),
            ("a.org:0", BadGateway::Address),
            ("a.org/path", BadGateway::Address),
            ("ftp://a.org", BadGateway::Address),
            ("user@a.org", BadGateway::Address),
            ("a.org?key=1", BadGateway::Address),
            ("a.org?token=", BadGateway::Token),
            ("a.org?token=a&b", BadGateway::Token),
            ("http://a.org", BadGateway::Plain),
            ("http://127.a.org", BadGateway::Plain),
            (&"a".repeat(HOST_BYTES + 1), BadGateway::LongHost),
        ] {
            assert_eq!(text.parse::<Gateway>(), Err(error), "{text}");
        }
    }

    #[test]
    fn longest_endpoints_fit_the_mesh_and_lose_their_token() {
        let secret: Gateway = format!("{}:65535?token=T", "a".repeat(HOST_BYTES)).parse().unwrap();
        let (key, gateway) = (RelayKey([7; 32]), secret.without_token());
        let iroh = IrohEndpoint { key, gateway: secret.clone() };
        let page_endpoint = PageEndpoint::Gateway { key, gateway: secret }.to_endpoint();
        assert!(iroh.to_endpoint().bytes.len().max(page_endpoint.bytes.len()) <= 128);
        let public = IrohEndpoint { key, gateway: gateway.clone() };
        assert_eq!(IrohEndpoint::from_endpoint(&iroh.to_endpoint()), Some(public.clone()));
        assert_eq!(iroh.to_string().parse(), Ok(public));
        assert_eq!(
            PageEndpoint::from_endpoint(&page_endpoint),
            Some(PageEndpoint::Gateway { key, gateway })
        );
        assert_eq!(IrohEndpoint::from_endpoint(&page_endpoint), None);
        let local = PageEndpoint::Local("192.0.2.1:7713".into());
        assert_eq!(PageEndpoint::from_endpoint(&local.to_endpoint()), Some(local));
    }
}
