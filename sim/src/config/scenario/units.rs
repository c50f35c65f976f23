//! Parsers for the values of options: times, rates, counts and latencies with human units. They
//! are case-insensitive, allow a space before a unit, and use integers only.

use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use bitcraps_api::duration;

use crate::config::MILLION;
use crate::latency::Latency;

/// A number of validators, absolute or relative to the size of the network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Amount {
    /// This many.
    Count(u16),
    /// This share, in parts per million.
    Share(u32),
}

impl Amount {
    /// Returns the number among `total` validators, rounded down.
    pub fn of(self, total: u16) -> u16 {
        match self {
            Self::Count(count) => count,
            Self::Share(ppm) => (u64::from(total) * u64::from(ppm) / u64::from(MILLION)) as u16,
        }
    }
}

/// Parses a time such as `500ms`, `1.5s`, `10m`, `2h` or `1h30m`.
pub fn duration(text: &str) -> anyhow::Result<Duration> {
    let compact = compact(text)?;
    let time = duration::parse(&compact).filter(|time| {
        time.subsec_nanos().is_multiple_of(1_000) && u64::try_from(time.as_micros()).is_ok()
    });
    let text = text.trim();
    let time = time
        .with_context(|| format!("{text:?} is not a time: write it as 500ms, 1.5s, 10m or 2h"))?;
    let units = compact.split(|symbol: char| !symbol.is_alphabetic());
    let sizes = units.filter_map(|unit| duration::parse(&format!("1{unit}")));
    ensure!(
        sizes.is_sorted_by(|larger, smaller| larger > smaller),
        "{text:?} has two times: write their sum, {time:?}, or a range of latencies as 20ms..80ms"
    );
    Ok(time)
}

/// Parses a time like [`duration`], or a plain number of milliseconds.
pub fn milliseconds(text: &str) -> anyhow::Result<Duration> {
    let micros = scaled(&compact(text)?, 1_000);
    micros.map_or_else(|| duration(text), |micros| Ok(Duration::from_micros(micros)))
}

/// Parses a latency: constant (`5ms`), uniform (`20ms..80ms`) or log-normal with a median
/// (`~40ms`). A plain number is in milliseconds.
pub fn latency(text: &str) -> anyhow::Result<Latency> {
    let micros = |text| milliseconds(text).map(|time| time.as_micros() as u64);
    if let Some(median) = text.trim().strip_prefix('~') {
        return Ok(Latency::LogNormal { median: micros(median)? });
    }
    let Some((least, most)) = text.split_once("..") else {
        return Ok(Latency::Constant { micros: micros(text)? });
    };
    let range = Latency::Uniform { least: micros(least)?, most: micros(most)? };
    let (least, most) = (compact(least)?, compact(most)?);
    let unit = most.trim_start_matches(|symbol: char| !symbol.is_alphabetic());
    ensure!(
        ["", "ms"].contains(&unit) || scaled(&least, 1_000).is_none_or(|micros| micros == 0),
        "{least} needs a unit: write {least}{unit}..{most} or {least}ms..{most}"
    );
    Ok(range)
}

/// Parses a rate such as `2%`, `0.5%` or `100ppm`, and returns it in parts per million.
pub fn rate(text: &str) -> anyhow::Result<u32> {
    let compact = compact(text)?;
    let ppm = match (compact.strip_suffix('%'), compact.strip_suffix("ppm")) {
        (Some(percent), _) => scaled(percent, 10_000),
        (None, Some(ppm)) => scaled(ppm, 1),
        (None, None) => (compact == "0").then_some(0),
    };
    let text = text.trim();
    let ppm = ppm.with_context(|| format!("{text:?} is not a rate: write it as 2% or 100ppm"))?;
    ensure!(ppm <= u64::from(MILLION), "{text} is more than 100%");
    Ok(ppm as u32)
}

/// Parses a number of validators (`3`) or a share of them (`33%`).
pub fn amount(text: &str) -> anyhow::Result<Amount> {
    if text.contains('%') {
        return rate(text).map(Amount::Share);
    }
    let count = number(text).ok().map(Amount::Count);
    count.with_context(|| format!("{text:?} is neither a number such as 3 nor a share such as 33%"))
}

/// Parses a whole number that fits into `T`.
pub fn number<T: TryFrom<u64>>(text: &str) -> anyhow::Result<T> {
    let text = text.trim();
    let Ok(number) = text.strip_suffix(".0").unwrap_or(text).parse::<u64>() else {
        bail!("{text:?} is not a whole number of 0 or more");
    };
    T::try_from(number).ok().with_context(|| format!("{number} is too large"))
}

/// Removes the spaces. Refuses two numbers in a row, and a dot that may separate thousands.
fn compact(text: &str) -> anyhow::Result<String> {
    let words = || text.split_whitespace();
    let is_digit = |symbol: char| symbol.is_ascii_digit();
    let compact = words().collect::<String>().to_lowercase().replace(['µ', 'μ'], "u");
    ensure!(
        !words()
            .zip(words().skip(1))
            .any(|(left, right)| { left.ends_with(is_digit) && right.starts_with(is_digit) }),
        "{:?} has two numbers: write one, as in {compact}, or a range of latencies as 20ms..80ms",
        text.trim()
    );
    // Three decimals are usual for seconds and percentages, but not for these units.
    let number = compact.trim_end_matches(char::is_alphabetic);
    let unit = &compact[number.len()..];
    if ["", "ms", "us", "ppm"].contains(&unit)
        && let Some((whole, fraction)) = number.split_once('.')
        && matches!((whole.parse::<u16>(), fraction.len()), (Ok(1..1_000), 3))
        && fraction.chars().all(is_digit)
    {
        let short = number.trim_end_matches('0').trim_end_matches('.');
        let decimal = if short == number { format!("{number}0") } else { short.to_owned() };
        bail!("the dot may separate thousands: write {whole}{fraction}{unit} or {decimal}{unit}");
    }
    Ok(compact)
}

/// Multiplies a decimal number by `scale`. Returns `None` unless the product is a whole number.
fn scaled(number: &str, scale: u64) -> Option<u64> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: u128 = format!("{whole}{fraction}").parse().ok()?;
    let divisor = 10_u128.checked_pow(u32::try_from(fraction.len()).ok()?)?;
    let product = digits.checked_mul(scale.into())?;
    product.is_multiple_of(divisor).then(|| product / divisor)?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_have_units() {
        let ms = |text| duration(text).ok().map(|time| time.as_millis());
        let good = ["250ms", "1.5 S", "2m", "2h", "1h30m", "3 seconds", "0", "2d"];
        let expected = [250, 1_500, 120_000, 7_200_000, 5_400_000, 3_000, 0, 172_800_000];
        assert_eq!(good.map(ms), expected.map(Some));
        let bad = ["2", "", "s", "-1s", "1.2.3s", "2x", "1h30", "0.1us", "9999999999h"];
        assert_eq!(bad.map(ms), [None; 9]);
        assert_eq!(milliseconds("60").unwrap(), Duration::from_millis(60));
    }

    #[test]
    fn rates_parse_up_to_100_percent() {
        let ppm = |text| rate(text).ok();
        let expected = [20_000, 5_000, 1_000_000, 7, 0];
        assert_eq!(["2%", "0.5 %", "100%", "7PPM", "0"].map(ppm), expected.map(Some));
        assert_eq!(["101%", "0.02", "2", "%", "1000001ppm"].map(ppm), [None; 5]);
        assert_eq!([4, 7, 300].map(|nodes| amount("33%").unwrap().of(nodes)), [1, 2, 99]);
    }

    #[test]
    fn a_quantity_with_two_meanings_is_refused_with_both_spellings() {
        for (text, advice) in [
            ("1..2s", "write 1s..2s or 1ms..2s"),
            ("20ms 80ms", "write their sum, 100ms, or a range of latencies as 20ms..80ms"),
            ("20 80", "write one, as in 2080, or a range of latencies as 20ms..80ms"),
            ("5ms..1.500ms", "write 1500ms or 1.5ms"),
            ("~1.125", "write 1125 or 1.1250"),
        ] {
            let error = latency(text).unwrap_err().to_string();
            assert!(error.ends_with(advice), "{error}");
        }
        assert!(duration("1 30m").is_err() && rate("1.000ppm").is_err() && rate("1 5%").is_err());
        for text in ["20 .. 80 ms", "0..1s", "1s..2s", "~ 0.125ms", "1.1250", "1.250s", "1m 30s"] {
            assert!(latency(text).is_ok(), "{text}");
        }
        assert_eq!(rate("1.125%").unwrap(), 11_250);
    }

    #[test]
    fn latencies_have_three_forms() {
        assert_eq!(latency("5").unwrap(), Latency::Constant { micros: 5_000 });
        assert_eq!(latency("0.2ms..1s").unwrap(), Latency::Uniform { least: 200, most: 1_000_000 });
        assert_eq!(latency("~40ms").unwrap(), Latency::LogNormal { median: 40_000 });
    }
}
