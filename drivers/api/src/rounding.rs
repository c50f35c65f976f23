//! Integers that JavaScript rounds.
//!
//! JavaScript and jq 1.6 read every JSON number as an `f64`, which is exact only below 2^53. They
//! write it back with the fewest digits that identify it, padded with zeros. A rounded integer is
//! therefore recognizable, but cannot be told from one that had these digits to begin with. So
//! an integer is read as it is written, and output quotes those that would not survive.

use alloc::format;
use alloc::string::{String, ToString as _};

use serde::ser::Error as _;
use serde::{Serialize, Serializer};
use serde_json::{Number, Value};

/// The smallest integer that is the rounded form of another.
const INEXACT: u64 = 1 << 53;

/// The house rules in which `u64::MAX` means unlimited.
const MAXIMA: [&str; 3] = ["max", "max_win", "max_win_of_all"];

/// The other fields of house rules, hand files and requests that hold chips, and so accept strings.
const AMOUNTS: [&str; 7] = ["min", "minimum", "amount", "bank", "bankroll", "buy_in", "chips"];

/// Whether `number` could be what JavaScript writes after reading a different integer.
pub fn may_be_rounded(number: &Number) -> bool {
    match number.as_u64() {
        Some(whole) => whole >= INEXACT && (whole as f64).to_string() == whole.to_string(),
        None => number.as_f64().is_some_and(|float| float >= INEXACT as f64),
    }
}

/// Serializes house rules or a hand, with strings for the numbers of chips that would not survive
/// JavaScript.
pub fn serialize<T: Serialize, S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
    let mut json = serde_json::to_value(value).map_err(S::Error::custom)?;
    // A `Value` has sorted keys, so it is written only if necessary.
    if quote("", &mut json) { json.serialize(serializer) } else { value.serialize(serializer) }
}

/// Quotes the large numbers in the field `name`, and returns whether there were any.
fn quote(name: &str, value: &mut Value) -> bool {
    match value {
        Value::Object(fields) => {
            fields.iter_mut().fold(false, |any, (name, field)| any | quote(name, field))
        }
        Value::Array(items) => items.iter_mut().fold(false, |any, item| any | quote(name, item)),
        Value::Number(number) if is_chips(name) => {
            let Some(whole) = number.as_u64() else { return false };
            let survives = whole < INEXACT
                || (whole == u64::MAX && MAXIMA.contains(&name))
                || (is_round(whole) && may_be_rounded(number));
            if !survives {
                *value = whole.to_string().into();
            }
            !survives
        }
        _ => false,
    }
}

/// Restores the rounded "unlimited" in the house rule `name`. Fails, with the path of the rule, if
/// another number of chips is a floating-point number too large to be exact.
pub(crate) fn restore(name: &str, value: &mut Value) -> Result<(), String> {
    match value {
        Value::Object(fields) => fields.iter_mut().try_for_each(|(inner, field)| {
            restore(inner, field).map_err(|error| format!("{name}.{error}"))
        }),
        Value::Number(number) if is_chips(name) => {
            let is_unlimited = number.is_f64() && number.as_f64() == Some(u64::MAX as f64);
            if is_unlimited && MAXIMA.contains(&name) {
                *value = u64::MAX.into();
            } else if number.is_f64() && may_be_rounded(number) {
                return Err(format!(
                    "{name}: {number} looks rounded by JavaScript or jq: write the exact number as \
                     a string"
                ));
            }
            Ok(())
        }
        _ => Ok(()),
    }
}

pub(crate) fn is_chips(name: &str) -> bool {
    MAXIMA.contains(&name) || AMOUNTS.contains(&name)
}

/// Whether a number has more trailing zeros than the padding of a rounded one, as 10^18 has.
const fn is_round(number: u64) -> bool {
    number.is_multiple_of(1_000_000)
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::craps::{Chips, Rules};

    use super::*;
    use crate::OperationRequest;
    use crate::house::House;

    /// Integers, and what `JSON.stringify(JSON.parse(…))` makes of them.
    const THROUGH_JAVASCRIPT: [(u64, &str); 6] = [
        (9_007_199_254_740_991, "9007199254740991"),
        (9_007_199_254_740_993, "9007199254740992"),
        (1_000_000_000_000_000_000, "1000000000000000000"),
        (7_310_582_946_120_483_917, "7310582946120484000"),
        (9_223_372_036_854_775_807, "9223372036854776000"),
        (u64::MAX, "18446744073709552000"),
    ];

    /// Returns the limit that a rules file with `json` sets.
    fn read_limit(json: &str) -> Result<u64, String> {
        let file = format!(r#"{{"limits":{{"line":{{"max_win":{json}}}}}}}"#);
        let rules = House::read(file.as_bytes()).map_err(|error| error.to_string())?;
        Ok(rules.limits.line.max_win.0)
    }

    #[test]
    fn rounded_integers_are_recognized() {
        for (exact, rounded) in THROUGH_JAVASCRIPT.into_iter().skip(1) {
            assert!(may_be_rounded(&rounded.parse().unwrap()), "{rounded}");
            assert_eq!(read_limit(&exact.to_string()), Ok(exact));
        }
        assert!(!may_be_rounded(&THROUGH_JAVASCRIPT[0].0.into()));
    }

    #[test]
    fn only_unlimited_survives_as_a_float() {
        for unlimited in ["18446744073709552000", "1.8446744073709552e+19"] {
            assert_eq!(read_limit(unlimited), Ok(u64::MAX));
        }
        let error = read_limit("1e20").unwrap_err();
        assert!(error.starts_with("limits.line.max_win: 1e"), "{error}");
        assert!(error.contains("looks rounded"), "{error}");
    }

    #[test]
    fn every_integer_limit_is_used_as_written() {
        for limit in [INEXACT - 1, INEXACT, INEXACT + 1, 9_223_372_036_854_776_000, u64::MAX - 1] {
            assert_eq!(read_limit(&limit.to_string()), Ok(limit));
            assert_eq!(read_limit(&format!("\"{limit}\"")), Ok(limit));
        }
    }

    #[test]
    fn request_quotes_only_the_limits_that_would_not_survive() {
        let limits = [u64::MAX, 10_u64.pow(18), INEXACT - 1, INEXACT, INEXACT + 1];
        let quoted = limits.map(|limit| {
            let mut rules = Rules::default();
            rules.limits.line.max_win = Chips(limit);
            let rules = Some(rules.into());
            let request = OperationRequest::OpenTable { name: "t".into(), rules, bank: 1 };
            let json = serde_json::to_string(&request).unwrap();
            assert_eq!(serde_json::from_str::<OperationRequest>(&json).unwrap(), request);
            json.contains(&format!("\"{limit}\""))
        });
        assert_eq!(quoted, [false, false, false, true, true]);
    }
}
