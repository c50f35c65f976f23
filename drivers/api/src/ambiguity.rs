//! Warnings about input that has two plausible meanings.
//!
//! A released form keeps its meaning, so a reader can neither refuse it nor choose the other one.
//! Every reader words its warning with [`read_as`]. The checks here are those that several readers
//! share. Each returns `None` for clear input, and none affects what is read.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use bitcraps_protocol::craps::{Bet, Number, Rules, spoken};

use crate::user_text;

/// The maximum number of characters that a warning quotes.
pub(crate) const QUOTE_CHARS: usize = 60;
/// The largest lifetime in seconds that is as likely to be meant in minutes or hours.
const SHORT_LIFETIME: u64 = 120;

/// Returns the warning that `text` has the meaning `taken`. `advice` says how to write the other.
pub fn read_as(text: &str, taken: &str, advice: &str) -> String {
    let mut quoted: String = text.chars().take(QUOTE_CHARS).collect();
    if quoted.len() < text.len() {
        quoted.push('…');
    }
    user_text::line(&format!("{quoted:?} is read as {taken}: {advice}"))
}

/// Checks a decimal number, whose dot could separate thousands: `1.000`.
pub fn decimal(text: &str) -> Option<String> {
    let (whole, fraction) = text.split_once('.')?;
    let is_grouped = (1..=3).contains(&whole.len())
        && !whole.starts_with('0')
        && fraction.len() == 3
        && whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit());
    is_grouped.then(|| {
        let taken = text.trim_end_matches('0').trim_end_matches('.');
        read_as(text, taken, &format!("write {whole}{fraction} if the dot separates thousands"))
    })
}

/// Checks the lifetime of a link or connection, which is in seconds unless it has a unit.
pub fn lifetime(text: &str) -> Option<String> {
    let count = text.trim().parse().ok().filter(|it| (1..=SHORT_LIFETIME).contains(it))?;
    let advice = format!("write {count}m for minutes, {count}h for hours, or {count}s");
    Some(read_as(text, "seconds", &advice))
}

/// Checks the multiples of odds, such as `2 1/2x` or `123x`. `fraction_advice` says how to write
/// a fraction, if the reader does not accept `2.5x`.
pub fn odds(text: &str, fraction_advice: Option<&str>) -> Option<String> {
    let odds = spoken::odds_multiples(text)?;
    let [outer, middle, inner] =
        [odds.four_ten, odds.five_nine, odds.six_eight].map(|times| times.terms().0);
    if [123, 234, 456].contains(&outer) && [middle, inner] == [outer; 2] {
        let list = format!("{}-{}-{}x", outer / 100, outer / 10 % 10, outer % 10);
        let advice = format!("write {list} for a multiple per number");
        return Some(read_as(text, &format!("{outer} times the flat bet"), &advice));
    }
    let is_fraction = middle < inner
        && text.matches('/').count() == 1
        && text.replace(' ', "").contains(&format!("{middle}/{inner}"));
    let advice = if is_fraction {
        fraction_advice.unwrap_or("write a fraction with decimals, as in 2.5x").into()
    } else if text.contains(",000") {
        format!("write one multiple without commas, up to {}x", Rules::MAX_ODDS)
    } else {
        return None;
    };
    let taken = format!("{outer}x on 4 and 10, {middle}x on 5 and 9, and {inner}x on 6 and 8");
    Some(read_as(text, &taken, &advice))
}

/// Checks the name or call `text`, which was read as `bet`. At a casino, `no 4` is a lay.
pub fn bet(text: &str, bet: Bet) -> Option<String> {
    let Bet::No(number) = bet else { return None };
    (Number::POINTS.contains(&number) && !text.to_lowercase().contains("no:")).then(|| {
        let taken = format!("{bet}, which has no commission and pays less than true odds");
        let advice = format!(
            "write \"lay {number}\" and the stake without commission for a lay bet, or {bet} to \
             keep this one"
        );
        read_as(text, &taken, &advice)
    })
}

/// Checks a member of house rules, a hand, a request or a simulator's configuration. `value` is
/// the JSON of a string or number.
pub(crate) fn member(key: &[u8], value: &[u8]) -> Option<String> {
    let check: fn(&str) -> Option<String> = match key {
        _ if value.ends_with(b".000") => decimal,
        b"odds" => |text| odds(text, None),
        b"dont_odds" => laid_odds,
        b"dice" => dice,
        // Parsing every bet twice would slow down long hand files.
        b"bet" if value.windows(2).any(|pair| pair.eq_ignore_ascii_case(b"no")) => {
            |text| bet(text, spoken::whole_bet(text).ok()?)
        }
        _ => return None,
    };
    if value.starts_with(b"\"") {
        check(&serde_json::from_slice::<String>(value).ok()?)
    } else {
        check(str::from_utf8(value).ok()?)
    }
}

/// Checks the limit on odds laid. At a 3-4-5x table, those multiples limit their win.
fn laid_odds(text: &str) -> Option<String> {
    if spoken::odds_multiples(text) != spoken::odds_multiples("3-4-5x") {
        return odds(text, None);
    }
    Some(read_as(text, "a limit on the stake", "write 6x to let odds laid win 3-4-5x"))
}

/// Checks dice in a string, where the first number of `2x3` or `2d6` could count them.
fn dice(text: &str) -> Option<String> {
    let symbols: Vec<char> = text.chars().filter(|symbol| !symbol.is_whitespace()).collect();
    let ['2', 'x' | 'X' | '×' | '*' | 'd' | 'D', face @ ('1' | '3'..='6')] = symbols[..] else {
        return None;
    };
    let advice = format!("write both faces, as in [{face}, {face}]");
    Some(read_as(text, &format!("a 2 and a {face}"), &advice))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warning_is_one_short_printable_line() {
        assert_eq!(read_as("a\u{1b}", "b\u{202e}", "c\nd"), r#""a\u{1b}" is read as b: c d"#);
        let long = read_as(&"é".repeat(1000), "b", "c");
        assert_eq!(long, format!("\"{}…\" is read as b: c", "é".repeat(QUOTE_CHARS)));
    }

    #[test]
    fn ambiguous_member_names_the_meaning_taken() {
        for (key, value, taken) in [
            ("max", "10.000", "10: write 10000 if"),
            ("odds", r#""2 1/2x""#, "2x on 4 and 10, 1x on 5 and 9, and 2x on 6 and 8:"),
            ("dont_odds", r#""1-1\/2 odds""#, "1x on 4 and 10, 1x on 5 and 9, and 2x on"),
            ("odds", r#""1,000,000x""#, "1x on 4 and 10, 0x on 5 and 9"),
            ("odds", "123", "123 times the flat bet: write 1-2-3x"),
            ("dont_odds", r#""345x""#, "a limit on the stake: write 6x"),
            ("bet", r#""No Four""#, "no:4,"),
            ("dice", r#""2 x 3""#, "a 2 and a 3:"),
        ] {
            let warning = member(key.as_bytes(), value.as_bytes()).expect(value);
            assert!(warning.contains(&format!(" is read as {taken}")), "{warning}");
        }
    }

    #[test]
    fn clear_member_causes_no_warning() {
        for (key, values) in [
            ("max", r#"1000|10.0|10.00|1.0000|0.000|1000.000|"1,000""#),
            ("odds", r#""3-4-5x"|"3/4/5x"|"3x 4x 5x"|"345x"|"2-1-2x"|"2.5x"|100|"double""#),
            ("dont_odds", r#""6x"|"plenty""#),
            ("bet", r#""no:4"|"no pass"|"no 2"|"lay 4""#),
            ("dice", r#""2-3"|"2 and 3"|"2x2""#),
            ("note", r#""no 4"|"1.000""#),
        ] {
            for value in values.split('|') {
                assert_eq!(member(key.as_bytes(), value.as_bytes()), None, "{key}: {value}");
            }
        }
    }

    #[test]
    fn only_a_short_lifetime_needs_a_unit() {
        assert_eq!(
            lifetime("12").unwrap(),
            r#""12" is read as seconds: write 12m for minutes, 12h for hours, or 12s"#
        );
        assert_eq!(["12s", "3600", "off"].map(lifetime), [None, None, None]);
    }
}
