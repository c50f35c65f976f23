//! The grammar of durations, for the settings and options of a node and of the simulator.
//!
//! A duration is one or more decimal numbers, each with a unit: `500ms`, `1.5s`, `1h30m`, `7 d`.
//! Spaces are ignored. The reader decides the range, what a number without a unit means, and whether
//! to lowercase the text first.

use alloc::format;
use alloc::string::String;
use core::time::Duration;

const SECOND: u64 = 1_000_000;

/// Parses a duration of whole microseconds. Only `0` needs no unit.
pub fn parse(text: &str) -> Option<Duration> {
    let compact: String = text.split_whitespace().collect();
    if compact == "0" {
        return Some(Duration::ZERO);
    }
    let (mut text, mut total) = (compact.as_str(), Duration::ZERO);
    loop {
        let (number, rest) = text.split_at(text.find(char::is_alphabetic)?);
        let (unit, rest) = rest.split_at(rest.find(char::is_numeric).unwrap_or(rest.len()));
        let micros = scaled(number, unit_micros(unit)?)?;
        let seconds = u64::try_from(micros / u128::from(SECOND)).ok()?;
        let fraction = u64::try_from(micros % u128::from(SECOND)).ok()?;
        total =
            total.checked_add(Duration::from_secs(seconds) + Duration::from_micros(fraction))?;
        if rest.is_empty() {
            return Some(total);
        }
        text = rest;
    }
}

/// Parses whole seconds: a duration, or an integer without a unit.
pub fn seconds(text: &str) -> Option<u64> {
    // Otherwise `1 30m` would be 130 minutes.
    let mut neighbours = text.split_whitespace().zip(text.split_whitespace().skip(1));
    if neighbours.any(|(left, right)| {
        left.ends_with(char::is_numeric) && right.starts_with(char::is_numeric)
    }) {
        return None;
    }
    let duration = text.trim().parse().map(Duration::from_secs).ok().or_else(|| parse(text))?;
    (duration.subsec_nanos() == 0).then_some(duration.as_secs())
}

/// Multiplies a decimal number by `scale`. Returns `None` unless the product is a whole number.
pub fn scaled(number: &str, scale: u64) -> Option<u128> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: u128 = format!("{whole}{fraction}").parse().ok()?;
    let divisor = 10_u128.checked_pow(u32::try_from(fraction.len()).ok()?)?;
    let product = digits.checked_mul(scale.into())?;
    product.is_multiple_of(divisor).then(|| product / divisor)
}

fn unit_micros(unit: &str) -> Option<u64> {
    Some(match unit {
        "us" | "µs" | "μs" => 1,
        "ms" => 1_000,
        "s" | "sec" | "second" | "seconds" => SECOND,
        "m" | "min" | "minute" | "minutes" => 60 * SECOND,
        "h" | "hour" | "hours" => 60 * 60 * SECOND,
        "d" => 24 * 60 * 60 * SECOND,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seconds_are_whole_and_need_no_unit() {
        for (text, expected) in [
            ("90", 90),
            (" +90 ", 90),
            ("1m30s", 90),
            ("1.5 min", 90),
            ("+7 d", 604_800),
            ("2000ms", 2),
            ("0s", 0),
            ("18446744073709551615s", u64::MAX),
        ] {
            assert_eq!(seconds(text), Some(expected), "{text}");
        }
        for text in [
            "",
            "1.000",
            "1 0",
            "1 30m",
            "1h30",
            "1s500ms",
            "-1s",
            "1w",
            "1M",
            "18446744073709551615m",
        ] {
            assert_eq!(seconds(text), None, "{text}");
        }
        assert_eq!(parse("1s500ms"), Some(Duration::from_millis(1500)));
    }
}
