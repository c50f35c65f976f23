//! Parsers for the values of settings. An error is a phrase that follows the quoted value; for a
//! list, it is a message for each invalid item.

use std::fmt::Display;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::str::FromStr;
use std::time::Duration;

use bitcraps_api::endpoint::is_endpoint;
use bitcraps_protocol::mesh::Pattern;
use tracing_subscriber::EnvFilter;

use super::OFF;

/// The maximum number of patterns in each of `allow` and `deny`. Every link is matched against
/// all.
const MAX_PATTERNS: usize = 256;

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

pub(super) fn duration_or_off(text: &str) -> Result<Option<Duration>, &'static str> {
    match text {
        OFF => Ok(None),
        text => seconds(text).map(Some).ok_or("is neither a duration such as 3600 or 12h, nor off"),
    }
}

/// Parses a duration in seconds or with a unit: `90`, `30m`, `12h`, `7d`.
pub fn seconds(text: &str) -> Option<Duration> {
    let units = [("s", 1), ("m", 60), ("h", 60 * 60), ("d", 24 * 60 * 60)];
    let unit = units
        .iter()
        .find_map(|(unit, unit_seconds)| Some((text.strip_suffix(unit)?, *unit_seconds)));
    let (number, unit_seconds) = unit.unwrap_or((text, 1));
    let seconds = number.trim().parse::<u64>().ok()?.checked_mul(unit_seconds)?;
    (seconds > 0).then(|| Duration::from_secs(seconds))
}

pub(super) fn address_or_off(text: &str) -> Result<Option<SocketAddr>, &'static str> {
    match text {
        OFF => Ok(None),
        text => text.parse().map(Some).map_err(|_| "is neither IP:PORT nor off"),
    }
}

/// An address, `on` for the address `default`, or `off`.
pub(super) fn listener(text: &str, default: &str) -> Result<Option<SocketAddr>, &'static str> {
    let text = if text == "on" { default } else { text };
    address_or_off(text).map_err(|_| "is neither IP:PORT, on nor off")
}

pub(super) fn loopback(text: &str) -> Result<SocketAddr, &'static str> {
    let address = text.parse::<SocketAddr>().map_err(|_| "is not IP:PORT")?;
    if address.ip().is_loopback() { Ok(address) } else { Err("is not a loopback address") }
}

pub(super) fn log_filter(text: &str) -> Result<String, &'static str> {
    EnvFilter::try_new(text).map(|_| text.to_owned()).map_err(|_| "is not a log filter")
}

pub(super) fn endpoints(items: Vec<String>) -> Result<Vec<String>, Vec<String>> {
    let invalid = items.iter().filter(|item| !is_endpoint(item));
    let errors: Vec<_> = invalid.map(|item| format!("{item:?} is not HOST:PORT")).collect();
    if errors.is_empty() { Ok(items) } else { Err(errors) }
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
    fn page_url_is_validated_and_ends_with_a_slash() {
        let url = |text| page_url(text);
        assert_eq!(url("https://craps.example").as_deref(), Some("https://craps.example/"));
        assert_eq!(url("http://[::1]:80/a").as_deref(), Some("http://[::1]:80/a/"));
        for bad in ["craps.example", "ftp://a/", "https://", "https://a/#b", "https://a b/"] {
            assert_eq!(url(bad), None, "{bad}");
        }
    }
}
