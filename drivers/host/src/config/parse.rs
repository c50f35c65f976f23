//! Parsers for the values of settings. An error is a phrase that follows the quoted value; for a
//! list, it is a message for each invalid item.

use std::fmt::Display;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::str::FromStr;
use std::time::Duration;

use bitcraps_api::duration;
use bitcraps_api::endpoint::is_endpoint;
use bitcraps_api::gateway::{Gateway, IrohEndpoint, TICKET_GATEWAYS};
use bitcraps_protocol::chain::rules;
use bitcraps_protocol::mesh::Pattern;
use tracing_subscriber::EnvFilter;

use super::OFF;
use super::addresses::without_zone;

/// The maximum number of patterns in each of `allow` and `deny`. Every link is matched against
/// all.
const MAX_PATTERNS: usize = 256;

/// The relays of iroh's makers that `via = "public"` stands for, in North America and Europe.
const PUBLIC_RELAYS: [&str; 2] = ["use1-1.relay.n0.iroh.link", "euc1-1.relay.n0.iroh.link"];

pub(super) fn switch(text: &str) -> Result<bool, &'static str> {
    match text {
        "on" | "true" => Ok(true),
        OFF | "false" => Ok(false),
        _ => Err("is neither on nor off"),
    }
}

pub(super) fn number<T: FromStr + PartialOrd>(text: &str, range: RangeInclusive<T>) -> Option<T> {
    text.parse().ok().filter(|number| range.contains(number))
}

/// A version of the rules, or `auto`.
pub(super) fn first_rules(text: &str) -> Result<Option<u32>, &'static str> {
    if text == "auto" {
        return Ok(None);
    }
    number(text, rules::FIRST..=rules::NEWEST).map(Some).ok_or("is neither auto nor 1 to 5")
}

/// A number in `range`, or `off`.
pub(super) fn limit<T: FromStr + PartialOrd>(
    text: &str,
    range: RangeInclusive<T>,
) -> Result<Option<T>, &'static str> {
    if text == OFF {
        return Ok(None);
    }
    number(text, range)
        .map(Some)
        .ok_or("is neither off nor a positive integer within this setting's range")
}

pub(super) fn duration_or_off(text: &str) -> Result<Option<Duration>, &'static str> {
    match text {
        OFF => Ok(None),
        text => seconds(text).map(Some).ok_or("is neither a duration such as 3600 or 12h, nor off"),
    }
}

/// Parses a positive number of whole seconds, without a unit or with units: `90`, `1h30m`, `7d`.
pub fn seconds(text: &str) -> Option<Duration> {
    let seconds = duration::seconds(text)?;
    (seconds > 0).then(|| Duration::from_secs(seconds))
}

pub(super) fn address_or_off(text: &str) -> Result<Option<SocketAddr>, &'static str> {
    match text {
        OFF => Ok(None),
        text => socket_address(text).map(Some).ok_or("is neither IP:PORT nor off"),
    }
}

/// An address, `on` for the address `default`, or `off`.
pub(super) fn listener(text: &str, default: &str) -> Result<Option<SocketAddr>, &'static str> {
    let text = if text == "on" { default } else { text };
    address_or_off(text).map_err(|_| "is neither IP:PORT, on nor off")
}

pub(super) fn loopback(text: &str) -> Result<SocketAddr, &'static str> {
    let address = socket_address(text).ok_or("is not IP:PORT")?;
    if address.ip().is_loopback() { Ok(address) } else { Err("is not a loopback address") }
}

/// Parses `IP:PORT`, and converts an IPv4-mapped address to IPv4.
fn socket_address(text: &str) -> Option<SocketAddr> {
    let mut address: SocketAddr = text.parse().ok()?;
    address.set_ip(address.ip().to_canonical());
    Some(address)
}

pub(super) fn log_filter(text: &str) -> Result<String, &'static str> {
    EnvFilter::try_new(text).map(|_| text.to_owned()).map_err(|_| "is not a log filter")
}

pub(super) fn endpoints(items: Vec<String>) -> Result<Vec<String>, Vec<String>> {
    let invalid = items.iter().filter(|item| !is_endpoint(item));
    let errors: Vec<_> = invalid.map(|item| format!("{item:?} is not HOST:PORT")).collect();
    if errors.is_empty() { Ok(items) } else { Err(errors) }
}

/// Peer addresses. A `KEY@GATEWAY` is normalized, which drops any token.
pub(super) fn peers(items: Vec<String>) -> Result<Vec<String>, Vec<String>> {
    let (mut peers, mut errors) = (Vec::new(), Vec::new());
    for item in items {
        match item.parse::<IrohEndpoint>() {
            Ok(endpoint) => peers.push(endpoint.to_string()),
            Err(_) if is_endpoint(&without_zone(&item)) => peers.push(item),
            Err(error) if item.contains('@') => errors.push(format!("{item:?} {error}")),
            Err(_) => errors.push(format!("{item:?} is not HOST:PORT")),
        }
    }
    if errors.is_empty() { Ok(peers) } else { Err(errors) }
}

/// Gateways, where `public` stands for iroh's public relays; `None` for `off`.
pub(super) fn gateways(items: Vec<String>) -> Result<Option<Vec<Gateway>>, Vec<String>> {
    if matches!(&items[..], [only] if only.eq_ignore_ascii_case(OFF)) {
        return Ok(None);
    }
    let (mut gateways, mut errors) = (Vec::<Gateway>::new(), Vec::new());
    let expanded = items.iter().flat_map(|item| match item.as_str() {
        item if item.eq_ignore_ascii_case("public") => PUBLIC_RELAYS.to_vec(),
        item => vec![item],
    });
    for item in expanded {
        match item.parse::<Gateway>() {
            _ if item == OFF => errors.push("\"off\" cannot be combined with gateways".into()),
            Ok(gateway) if gateways.iter().any(|it| it.is_same(&gateway)) => {
                errors.push(format!("{item:?} is listed twice"));
            }
            Ok(gateway) => gateways.push(gateway),
            Err(error) => errors.push(format!("{item:?} {error}")),
        }
    }
    if gateways.len() > TICKET_GATEWAYS {
        errors.push(format!("more than {TICKET_GATEWAYS} gateways; public counts as two"));
    }
    if errors.is_empty() { Ok(Some(gateways)) } else { Err(errors) }
}

/// Replaces the query of each URL in `text` with `…`, because a gateway's holds its token.
pub(super) fn hide_tokens(text: &str) -> String {
    let mut is_query = false;
    let mut hidden = String::new();
    for symbol in text.chars() {
        is_query &= !symbol.is_whitespace() && !"\"',".contains(symbol);
        if !is_query {
            hidden.push(symbol);
            is_query = symbol == '?';
        } else if hidden.ends_with('?') {
            hidden.push('…');
        }
    }
    hidden
}

pub(super) fn patterns(items: Vec<String>) -> Result<Vec<Pattern>, Vec<String>> {
    if items.len() > MAX_PATTERNS {
        return Err(vec![format!("more than {MAX_PATTERNS} patterns")]);
    }
    each(items)
}

pub(super) fn each<T: FromStr<Err: Display>>(items: Vec<String>) -> Result<Vec<T>, Vec<String>> {
    let (mut values, mut errors) = (Vec::new(), Vec::new());
    for item in items {
        match item.parse() {
            Ok(value) => values.push(value),
            Err(error) => errors.push(format!("{item:?} {error}")),
        }
    }
    if errors.is_empty() { Ok(values) } else { Err(errors) }
}

/// Normalizes a page URL so that a ticket can be appended. Returns `None` if it is invalid.
pub(super) fn page_url(text: &str) -> Option<String> {
    let (scheme, rest) = text.split_once("://")?;
    let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
    let has_port = host.rsplit_once(':').is_some_and(|(_, port)| !port.contains(']'));
    let is_host = if has_port { is_endpoint(host) } else { is_endpoint(&format!("{host}:1")) };
    let is_plain = |symbol: char| symbol.is_ascii_alphanumeric() || "-._~/".contains(symbol);
    let is_valid = matches!(scheme, "http" | "https") && is_host && path.chars().all(is_plain);
    let end = if path.is_empty() || path.ends_with('/') { "" } else { "/" };
    is_valid.then(|| format!("{scheme}://{host}/{path}{end}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gateways_are_listed_public_or_off() {
        let parse = |text: &str| gateways(crate::config::layer::items(text));
        let hosts = |text| parse(text).unwrap().map(|all| format!("{all:?}"));
        assert_eq!([hosts("off"), hosts("OFF")], [None, None]);
        assert_eq!(hosts("Public"), hosts("public"));
        assert_eq!(hosts("").as_deref(), Some("[]"));
        assert_eq!(
            hosts("a.org?token=T, public").unwrap(),
            "[Gateway(a.org), Gateway(use1-1.relay.n0.iroh.link), \
             Gateway(euc1-1.relay.n0.iroh.link)]"
        );
        for invalid in ["off,a.org", "a.org,https://a.org/", "http://a.org", "a,b,c,public"] {
            assert_eq!(parse(invalid).unwrap_err().len(), 1, "{invalid}");
        }
    }

    #[test]
    fn tokens_appear_in_no_listing_or_error() {
        use crate::config::{Overrides, load::explain_with};

        let peer = format!("peers = ['{}@a.org?token=SECRET']", "ab".repeat(32));
        let files = [
            "via = ['a.org?token=SECRET', 'https://b.org/?token=SECRET']",
            "via = 'a.org/path?tokn=SECRET'",
            "via = [a.org?token=SECRET]",
            "advertise = 'a.org?token=SECRET'",
            &peer,
        ];
        for file in files {
            let flags = Overrides { data_dir: Some("somewhere".into()), ..Overrides::default() };
            let shown = format!("{:?}", explain_with(flags, [], &|_| Ok(file.into())));
            assert!(shown.contains("?…") && !shown.contains("SECRET"), "{shown}");
        }
    }

    #[test]
    fn mapped_listen_address_is_ipv4_and_a_zone_is_kept() {
        assert_eq!(loopback("[::ffff:127.0.0.1]:1"), Ok(([127, 0, 0, 1], 1).into()));
        assert!(loopback("[::ffff:10.0.0.1]:1").is_err());
        assert_eq!(socket_address("[fe80::1%2]:1").unwrap().to_string(), "[fe80::1%2]:1");
    }

    #[test]
    fn page_url_is_validated_and_ends_with_a_slash() {
        let url = |text| page_url(text);
        assert_eq!(url("https://craps.example").as_deref(), Some("https://craps.example/"));
        assert_eq!(url("http://[::1]:80/a").as_deref(), Some("http://[::1]:80/a/"));
        for bad in ["craps.example", "ftp://a/", "https://", "https://a/#b", "https://a b/"] {
            assert_eq!(url(bad), None, "{bad}");
        }
    }
}
