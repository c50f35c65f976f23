//! Numbers of chips, ratios, and multiples of odds.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::super::ratio::greatest_common_divisor;
use super::super::{Chips, PerNumber, Ratio};
use super::{MAX_TEXT_BYTES, ParseError};

const CURRENCIES: [char; 5] = ['$', '€', '£', '¥', '¢'];
const UNITS: [&str; 6] = ["chips", "chip", "dollars", "dollar", "bucks", "credits"];

/// Whether a word is a unit of chips, such as `dollars`.
pub(super) fn is_unit(word: &str) -> bool {
    UNITS.contains(&word.to_lowercase().as_str())
}

/// Whether a text has a currency sign or a unit, which marks a number as an amount.
pub(super) fn is_marked(text: &str) -> bool {
    let lower = text.to_lowercase();
    text.contains(CURRENCIES) || UNITS.iter().any(|unit| lower.contains(unit))
}

/// Parses a number of chips, such as `10`, `$10`, `1,000`, `10.00` or `20k`.
pub fn chips(text: &str) -> Result<Chips, ParseError> {
    if let Ok(number) = text.parse() {
        return Ok(Chips(number));
    }
    let wrong = || ParseError::new("not a number of chips: write it like 1000".into());
    if text.len() > MAX_TEXT_BYTES {
        return Err(wrong());
    }
    let lower = text.trim().to_lowercase();
    let unit = UNITS.iter().find_map(|unit| lower.strip_suffix(unit));
    let number = unit.unwrap_or(&lower).trim().trim_matches(CURRENCIES).trim();
    let (number, thousands) = match number.strip_suffix('k') {
        Some(thousands) => (thousands.trim_end(), 1000),
        None => (number, 1),
    };
    let digits = whole(number).ok_or_else(wrong)?;
    if let Some((one, other)) = digits.ambiguity {
        return Err(ParseError::new(format!(
            "this could be {one} or {other}: write it without the dot"
        )));
    }
    let value = digits.text.parse::<u64>().ok().and_then(|value| value.checked_mul(thousands));
    value.map(Chips).ok_or_else(|| ParseError::new("the amount is too large".into()))
}

struct Whole {
    text: String,
    /// Both possible values, if its `.` could be a decimal point or a thousands separator.
    ambiguity: Option<(String, String)>,
}

/// Parses a whole number with optional thousands separators and zero decimals.
fn whole(text: &str) -> Option<Whole> {
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let sure = |text: String| Some(Whole { text, ambiguity: None });
    if is_digits(text) {
        return sure(text.into());
    }
    if let Some((before, "0" | "00")) = text.rsplit_once('.') {
        return if before.contains('.') { None } else { whole(before) };
    }
    let separator = text.chars().find(|symbol| !symbol.is_ascii_digit())?;
    if !matches!(separator, ',' | '.' | '\'' | '’' | '_') && !separator.is_whitespace() {
        return None;
    }
    let groups: Vec<&str> = text.split(separator).collect();
    let (first, rest) = groups.split_first()?;
    let sizes = first.len() <= 3 && rest.iter().all(|group| group.len() == 3);
    if !sizes || !groups.iter().all(|group| is_digits(group)) {
        return None;
    }
    let text = groups.concat();
    if separator == '.' && groups.len() == 2 {
        let decimal = format!("{first}.{}", rest[0]);
        let decimal = if rest[0] == "000" { (*first).into() } else { decimal };
        return Some(Whole { ambiguity: Some((decimal, text.clone())), text });
    }
    sure(text)
}

/// Parses a ratio, such as `7:6`, `7 to 6`, `18:10`, `8 for 1` (which is 7:1), `5 %` or `even`.
pub fn ratio(text: &str) -> Option<Ratio> {
    if let Ok(ratio) = text.parse() {
        return Some(ratio);
    }
    if text.len() > MAX_TEXT_BYTES {
        return None;
    }
    let lower = text.trim().to_lowercase();
    if matches!(lower.as_str(), "even" | "even money") {
        return Some(Ratio::EVEN);
    }
    if let Some(percent) = lower.strip_suffix('%') {
        return reduced(percent.trim().parse().ok()?, 100);
    }
    let term = |text: &str| text.trim().parse::<u32>().ok();
    if let Some((over, under)) = lower.split_once("for") {
        let (returned, staked) = (term(over)?, term(under)?);
        return reduced(returned.checked_sub(staked)?, staked);
    }
    let (over, under) = [" to ", ":", "/", "-"].iter().find_map(|sign| lower.split_once(sign))?;
    reduced(term(over)?, term(under)?)
}

fn reduced(over: u32, under: u32) -> Option<Ratio> {
    let common = greatest_common_divisor(over.into(), under.into()) as u32;
    Ratio::new(over.checked_div(common)?, under.checked_div(common)?)
}

/// Parses maximum odds multiples in casino notation: `3-4-5x` (on 4 and 10, 5 and 9, 6 and 8),
/// `10x` or `double`.
///
/// Three multiples have the same separator twice, so `2 1/2x` is no list. A single one of three
/// digits ends in 0, because `123x` could be `1-2-3x`.
pub fn odds_multiples(text: &str) -> Option<PerNumber<Ratio>> {
    if text.len() > MAX_TEXT_BYTES {
        return None;
    }
    let lower = text.trim().to_lowercase();
    let lower = lower.strip_suffix("odds").unwrap_or(&lower).trim_end();
    let times = |times: u32| Ratio::new(times, 1);
    match lower {
        "single" => return times(1).map(PerNumber::all),
        "double" => return times(2).map(PerNumber::all),
        // A common spelling of 3-4-5x; no house offers 345 times odds.
        "345x" | "345" => return odds_multiples("3-4-5x"),
        _ => {}
    }
    let is_sign = |symbol: char| matches!(symbol, 'x' | '×' | '-' | '–' | '/' | ',' | ' ');
    let lower = lower.trim_matches(is_sign);
    let multiple = |part: &str| {
        let digits = part.strip_suffix(":1").unwrap_or(part);
        // In `1,000,000x`, the commas separate thousands.
        digits.parse().ok().filter(|_| digits == "0" || !digits.starts_with('0'))
    };
    let numbers = lower.split(is_sign).filter(|part| !part.is_empty()).map(multiple);
    let numbers = numbers.collect::<Option<Vec<u32>>>()?;
    let separators = lower.split(|symbol| !is_sign(symbol)).filter(|part| !part.is_empty());
    let separators: Vec<&str> = separators.map(|part| part.trim_matches(['x', '×', ' '])).collect();
    match numbers[..] {
        [all @ 100..=999] if !all.is_multiple_of(10) => None,
        [all] => times(all).map(PerNumber::all),
        [four_ten, five_nine, six_eight] if separators[0] == separators[1] => Some(PerNumber {
            four_ten: times(four_ten)?,
            five_nine: times(five_nine)?,
            six_eight: times(six_eight)?,
            ..PerNumber::all(times(four_ten)?)
        }),
        _ => None,
    }
}
