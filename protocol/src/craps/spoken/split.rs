//! Separates the amount from the name of a bet. Both may be numbers, so a text is refused unless
//! its word order or a currency sign shows which is which.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::super::Number;
use super::amount::{chips, is_marked, is_unit};
use super::name::{has_number, number};
use super::{ParseError, bet};

/// Words that introduce a number on the layout, never an amount.
const BEFORE_NUMBER: [&str; 7] = ["a", "and", "behind", "my", "number", "on", "the"];
/// Separators that may introduce one: `place 6 & 8`.
const SEPARATORS: [char; 7] = [',', '&', '+', '/', '@', '#', '>'];

/// Returns the bet and the amount, or `None` if the text has no amount.
pub(super) fn split(text: &str) -> Result<Option<(String, &str)>, ParseError> {
    let text = text.trim();
    if let Some((before, target)) = around_on(text) {
        if chips(before).is_ok() {
            return Ok(Some((target.into(), before)));
        }
        // `place $10 on the 5`
        if let Some((family, amount)) = trailing_amount(before)
            && is_marked(amount)
            && chips(amount).is_ok()
        {
            return Ok(Some((format!("{family} {target}"), amount)));
        }
    }
    let Some((name, amount)) = trailing_amount(text) else { return Ok(None) };
    if !is_marked(amount) && chips(amount).is_ok() {
        if introduces_number(name, amount) {
            return if bet(text).is_err() && bet(name).is_ok() {
                Err(ambiguous())
            } else {
                Ok(None)
            };
        }
        if may_start_with_amount(name, amount) {
            return Err(ambiguous());
        }
        if let (Some(first), Some(second)) = (point(name), point(amount))
            && first != second
        {
            return Err(ParseError::new(format!(
                "either number could be the amount: write \"{second} on the {first}\" or \
                 \"{first} on the {second}\""
            )));
        }
    }
    Ok(Some((name.into(), amount)))
}

/// Whether the supposed name of a bet contains an amount: `place $10`, `hop 5 on 3`.
pub(super) fn has_amount(name: &str) -> bool {
    (is_marked(name) && has_number(name))
        || around_on(name).is_some_and(|(before, after)| has_number(before) && has_number(after))
}

pub(super) fn ambiguous() -> ParseError {
    let message = "cannot tell the amount from the bet's number: name one bet, such as \"place 5\", \
                   or with an amount \"10 on place 5\"";
    ParseError::new(message.into())
}

/// The point whose digits `text` consists of.
fn point(text: &str) -> Option<Number> {
    text.parse().ok().filter(|number| Number::POINTS.contains(number))
}

/// The texts before and after the first word `on`.
fn around_on(text: &str) -> Option<(&str, &str)> {
    text.match_indices(char::is_whitespace).find_map(|(at, space)| {
        let (word, after) = text[at + space.len()..].split_once(char::is_whitespace)?;
        word.eq_ignore_ascii_case("on").then(|| (text[..at].trim(), after.trim()))
    })
}

/// Splits off the last word, or the last two of `place 6 12 chips`.
fn trailing_amount(text: &str) -> Option<(&str, &str)> {
    let (name, last) = text.rsplit_once(char::is_whitespace)?;
    let name = name.trim_end();
    if !is_unit(last) {
        return Some((name, last));
    }
    let (rest, _) = name.rsplit_once(char::is_whitespace)?;
    Some((rest.trim_end(), text[rest.len()..].trim()))
}

/// Whether `last` reads as a number on the layout after `name`: `odds on 6`, `place 6, 8`.
fn introduces_number(name: &str, last: &str) -> bool {
    let word = name.split_whitespace().next_back().unwrap_or_default();
    BEFORE_NUMBER.iter().any(|known| word.eq_ignore_ascii_case(known))
        || (name.ends_with(SEPARATORS) && has_number(name) && number(last).is_some())
}

/// Whether the text is also a bet if its first number is the amount: `10 hard 8`.
fn may_start_with_amount(name: &str, last: &str) -> bool {
    let mut words = name.split_whitespace().skip_while(|word| word.eq_ignore_ascii_case("bet"));
    let starts_with_number = words.next().and_then(number).is_some();
    let family = words.collect::<Vec<_>>().join(" ").to_lowercase();
    // In `8 the hard way`, the number always comes first.
    starts_with_number
        && !matches!(family.as_str(), "" | "the hard way" | "the hardway")
        && bet(&format!("{family} {last}")).is_ok()
}
