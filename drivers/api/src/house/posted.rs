//! House rules as casinos post them and as people type them: `8-for-1`, `2.5x`, `triple`, or a
//! number in quotes. A value that is already valid keeps its meaning.

use alloc::format;
use alloc::string::{String, ToString as _};

use bitcraps_protocol::craps::{PerNumber, Ratio, Rules, spoken};
use serde_json::{Map, Value};

use crate::rounding::is_chips;
use crate::saved_text::scalar;

/// Rewrites each override in the form that its rule takes.
pub(super) fn normalize(overrides: &mut Map<String, Value>) {
    let standard = serde_json::to_value(Rules::default()).expect("rules are plain data");
    for (name, value) in overrides {
        rewrite(name, name, value, &standard[name]);
    }
}

/// Rewrites the field `name` of the top-level rule `rule`, given its value in the standard rules.
fn rewrite(rule: &str, name: &str, value: &mut Value, standard: &Value) {
    let rewritten = match (&mut *value, standard) {
        (Value::Object(fields), Value::Object(known)) => {
            let payout = known.values().next().filter(|_| super::is_pay_table(known));
            for (name, field) in fields {
                rewrite(rule, name, field, payout.unwrap_or(&standard[name]));
            }
            None
        }
        (Value::String(text), Value::String(known)) if known.parse::<Ratio>().is_ok() => {
            ratio(rule, text).ok().map(|ratio| ratio.to_string().into())
        }
        (Value::String(text), Value::String(_)) => Some(text.trim().to_lowercase().into()),
        (Value::Number(times), Value::String(_)) if is_odds(rule) => {
            multiple(&times.to_string()).map(|ratio| ratio.to_string().into())
        }
        // A string of chips is exact, while a large number may have been rounded.
        (value, Value::Number(_) | Value::Bool(_)) if !is_chips(name) => scalar(value),
        _ => None,
    };
    if let Some(rewritten) = rewritten {
        *value = rewritten;
    }
}

fn is_odds(rule: &str) -> bool {
    matches!(rule, "odds" | "dont_odds")
}

/// Parses a ratio in the top-level rule `rule`, or returns why it is not one.
pub(super) fn ratio(rule: &str, text: &str) -> Result<Ratio, String> {
    if let Some(ratio) = spoken::ratio(text) {
        return Ok(ratio);
    }
    if let Some(times) = multiple(text) {
        let (over, under) = times.terms();
        let has_x = text.contains(char::is_alphabetic) || text.contains('×');
        return match rule {
            // "12 pays triple" is 3 to 1 on every layout.
            _ if is_odds(rule) || rule == "field" && has_x => Ok(times),
            "vig" => Err(format!("{text:?} has no unit: write it like \"5%\"")),
            _ => Err(format!(
                "{text:?} could include the stake or not: write \"{over} for {under}\" or \
                 \"{over} to {under}\""
            )),
        };
    }
    let lower = text.to_lowercase().replace(['–', '—'], "-");
    let lower = lower.replace("-for-", "for").replace("-to-", "to");
    let lower = lower.trim().trim_start_matches("pays");
    let terms = |sign: &str| {
        let (over, under) = lower.split_once(sign)?;
        Some((hundredths(over)?, hundredths(under)?))
    };
    let percent = || Some((hundredths(lower.strip_suffix('%')?)?, 10_000));
    let (over, under) = match (terms("for"), ["to", ":", "/", "-"].into_iter().find_map(terms)) {
        (Some((paid, staked)), _) => match paid.checked_sub(staked) {
            Some(profit) => (profit, staked),
            None => {
                return Err(format!("{text:?} pays less than the stake: write \"to\" for \"for\""));
            }
        },
        (None, terms) => terms.or_else(percent).ok_or_else(|| {
            format!("write {text:?} in a form such as \"7:6\", \"8 for 1\" or \"5%\"")
        })?,
    };
    if under == 0 {
        return Err(format!("the second number of {text:?} must not be 0"));
    }
    reduced(over, under)
        .ok_or_else(|| format!("{text:?} needs whole numbers above {}: round it", Ratio::MAX_TERM))
}

/// Parses one multiple for the odds on all numbers.
pub(super) fn odds(text: &str) -> Option<PerNumber<Ratio>> {
    let times = multiple(text)?;
    match times.terms() {
        // Its digits may be a list.
        (whole, 1) => spoken::odds_multiples(&whole.to_string()),
        _ => Some(PerNumber::all(times)),
    }
}

/// Parses a multiple such as `2.5x`, `5` or `triple`.
fn multiple(text: &str) -> Option<Ratio> {
    let lower = text.to_lowercase();
    let times = match lower.trim().trim_start_matches("pays").trim_end_matches("odds").trim() {
        "single" => "1",
        "double" => "2",
        "triple" => "3",
        times => times.strip_suffix(['x', '×']).unwrap_or(times),
    };
    reduced(hundredths(times)?, 100)
}

/// Parses a number as hundredths. Three decimals are refused: in `1.000`, the dot could separate
/// thousands.
fn hundredths(text: &str) -> Option<u32> {
    let text = text.trim().replace('½', ".5");
    let (whole, fraction) = text.split_once('.').unwrap_or((&text, ""));
    let whole = match whole.trim_end().split_once(',') {
        Some((high, low)) if low.len() == 3 && high.parse().is_ok_and(|high: u8| high > 0) => {
            format!("{high}{low}")
        }
        _ => whole.trim_end().into(),
    };
    let digits = format!("{whole}{fraction:0<2}");
    let is_number = fraction.len() < 3 && text.contains(|symbol: char| symbol.is_ascii_digit());
    digits.parse().ok().filter(|_| is_number)
}

fn reduced(over: u32, under: u32) -> Option<Ratio> {
    spoken::ratio(&format!("{over}:{under}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn posted_ratios_have_their_usual_meaning() {
        for (rule, text, expected) in [
            ("hardways", "8-for-1", "7:1"),
            ("hardways", "Pays 9-TO-1", "9:1"),
            ("hardways", "7½ to 1", "15:2"),
            ("props", "7.5:1", "15:2"),
            ("sides", "1,000 for 1", "999:1"),
            ("place", "7–6", "7:6"),
            ("place", "1.4 to 1", "7:5"),
            ("vig", "2.5 %", "1:40"),
            ("odds", "2.5x", "5:2"),
            ("dont_odds", "6", "6:1"),
            ("field", "Triple", "3:1"),
            ("field", "2x", "2:1"),
        ] {
            assert_eq!(ratio(rule, text).map(|it| it.to_string()), Ok(expected.into()), "{text}");
        }
    }

    #[test]
    fn errors_name_the_cause() {
        for (rule, text, cause) in [
            ("props", "30x", r#"write "30 for 1" or "30 to 1""#),
            ("field", "3", r#"write "3 for 1" or "3 to 1""#),
            ("vig", "0.05", r#"has no unit: write it like "5%""#),
            ("big", "3:0", "must not be 0"),
            ("big", "1 for 2", "pays less than the stake"),
            ("sides", "20000:1", "above 10000"),
            ("sides", "1.000 to 1", "in a form such as"),
            ("props", "7,5 to 1", "in a form such as"),
            ("big", "-1:1", "in a form such as"),
            ("big", ":", "in a form such as"),
        ] {
            let error = ratio(rule, text).unwrap_err();
            assert!(error.contains(cause), "{text}: {error}");
        }
    }
}
