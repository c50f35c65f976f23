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
use tracing_subscriber::EnvFilter;

use super::OFF;
use super::addresses::without_zone;
use super::paths::{is_off, is_on};

const LOG_LEVELS: [&str; 6] = [OFF, "error", "warn", "info", "debug", "trace"];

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

/// A [`duration()`], or `off`.
pub(super) fn duration_or_off(text: &str, needs_unit: u64) -> Result<Option<Duration>, String> {
    if text == OFF { Ok(None) } else { duration(text, needs_unit).map(Some) }
}

/// Like [`seconds`], but a bare number up to `needs_unit` could be meant as minutes or hours.
pub(super) fn duration(text: &str, needs_unit: u64) -> Result<Duration, String> {
    if let Some(count) = number(text.trim(), 1..=needs_unit) {
        return Err(format!("needs a unit: write {count}s, {count}m or {count}h"));
    }
    seconds(text).ok_or_else(|| "is not a duration such as 90s, 5m or 12h".into())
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

/// A log filter. To `EnvFilter`, any word but a level names a module, and hides all others.
pub(super) fn log_filter(text: &str) -> Result<String, String> {
    EnvFilter::try_new(text).map_err(|_| "is not a log filter")?;
    let levels = LOG_LEVELS.join(", ");
    // The commas of a filter on spans do not separate directives.
    let directives = text.split(',').map(str::trim).filter(|part| !part.is_empty());
    let directives: Vec<&str> = if text.contains('[') { vec![text] } else { directives.collect() };
    if directives.is_empty() {
        return Err(format!("is empty: write one of {levels}"));
    }
    for directive in directives.into_iter().filter(|directive| !directive.contains('[')) {
        let target = directive.split('=').next().unwrap_or_default();
        let is_level = LOG_LEVELS.iter().any(|level| directive.eq_ignore_ascii_case(level));
        let is_module = target == "bitcraps" || target.contains(['_', ':']);
        if target.contains('-') {
            return Err(format!("names no module: write {}", target.replace('-', "_")));
        }
        if !is_level && !is_module && (target == directive || target == "level") {
            return Err(format!(
                "is not a level: write one of {levels}, or MODULE=debug for a module"
            ));
        }
    }
    Ok(text.to_owned())
}

/// The names of Bluetooth adapters; none for `all`.
pub(super) fn adapters(items: Vec<String>) -> Result<Vec<String>, Vec<String>> {
    if matches!(&items[..], [only] if only.eq_ignore_ascii_case("all")) {
        return Ok(Vec::new());
    }
    // An adapter's name may be a number.
    match items.iter().find(|item| is_keyword(item) && item.contains(char::is_alphabetic)) {
        Some(word) => Err(vec![format!(
            "{word:?} is not an adapter: write all, or names such as hci0, or set bluetooth to off"
        )]),
        None => Ok(items),
    }
}

/// Whether a word is meant as a choice, and not as a name.
fn is_keyword(word: &str) -> bool {
    is_on(word) || is_off(word) || ["all", "auto", "default"].contains(&&*word.to_lowercase())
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
    if matches!(&items[..], [only] if is_off(only)) {
        return Ok(None);
    }
    let (mut gateways, mut errors) = (Vec::<Gateway>::new(), Vec::new());
    let expanded = items.iter().flat_map(|item| match item.as_str() {
        item if item.eq_ignore_ascii_case("public") => PUBLIC_RELAYS.to_vec(),
        item => vec![item],
    });
    for item in expanded {
        match item.parse::<Gateway>() {
            _ if is_off(item) => errors.push(format!("{item:?} cannot be combined with gateways")),
            _ if is_keyword(item) => errors.push(format!(
                "{item:?} names no gateway: write public for the public relays, or https://{item} \
                 for a host of that name"
            )),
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
        assert_eq!([hosts("off"), hosts("OFF"), hosts("none")], [None, None, None]);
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
    fn setting_with_two_meanings_is_refused_with_their_spellings() {
        use crate::config::{Overrides, load::explain_with};

        let load = |file: &str| explain_with(Overrides::in_dir("node"), [], &|_| Ok(file.into())).0;
        for (file, advice) in [
            ("log = 'verbose'", "write one of off, error, warn"),
            ("log = 'warn,debgu'", "or MODULE=debug"),
            ("log = 'level=debug'", "is not a level"),
            ("log = 1", "is not a level"),
            ("log = ''", "is empty"),
            ("log = 'info,bitcraps-host=debug'", "write bitcraps_host"),
            ("session_timeout = 30", "write 30s, 30m or 30h"),
            ("backup_every = 5", "write 5s, 5m"),
            ("via = 'on'", "write public for the public relays, or https://on"),
            ("adapters = 'none'", "set bluetooth to off"),
            ("max_bandwidth_mbps = 1.000", "could be 1 or 1000"),
            ("[[plugin]]\nname = 'a'\nrun = 'a'\nrights = 'play'\nbudget = 5.000", "5 or 5000"),
        ] {
            let problems = load(file).expect_err(file).problems;
            assert!(matches!(&problems[..], [only] if only.contains(advice)), "{problems:?}");
        }
        for file in [
            "log = 'INFO'",
            "log = 'warn,bitcraps=debug,h2=off'",
            "log = 'bitcraps_host::runtime'",
            "log = '[peer{a=1}]=debug'",
            "session_timeout = 3600\nlisten_wait = 30\nbackup_every = '5s'",
            "via = 'https://on'\nadapters = '0'",
            "links = 10.0 # 1.000",
        ] {
            assert_eq!(load(file).err(), None, "{file}");
        }
        assert_eq!(load("adapters = 'all'").unwrap().settings.adapters.value, [""; 0]);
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
