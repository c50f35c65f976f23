//! Parses bet names and their aliases.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::super::{Bet, Number, UnknownBetError};
use super::{ErrorKind, ParseError};

/// Filler words, which are ignored: `a bet on the 6`.
const FILLERS: [&str; 9] = ["a", "and", "behind", "bet", "bets", "my", "number", "on", "the"];

/// Longer words first: none may be found inside another one.
const NUMBERS: [(&str, &str); 11] = [
    ("eleven", "11"),
    ("twelve", "12"),
    ("seven", "7"),
    ("three", "3"),
    ("eight", "8"),
    ("four", "4"),
    ("five", "5"),
    ("nine", "9"),
    ("six", "6"),
    ("ten", "10"),
    ("two", "2"),
];

/// Aliases of bets, normalized by [`key`].
const SYNONYMS: [(&str, Bet); 36] = [
    ("passline", Bet::Pass),
    ("frontline", Bet::Pass),
    ("dontpassline", Bet::DontPass),
    ("donotpass", Bet::DontPass),
    ("donotpassline", Bet::DontPass),
    ("nopass", Bet::DontPass),
    ("backline", Bet::DontPass),
    ("comeline", Bet::Come),
    ("donotcome", Bet::DontCome),
    ("dontcomeline", Bet::DontCome),
    ("nocome", Bet::DontCome),
    ("7", Bet::AnySeven),
    ("7s", Bet::AnySeven),
    ("any7s", Bet::AnySeven),
    ("red", Bet::AnySeven),
    ("bigred", Bet::AnySeven),
    ("craps", Bet::AnyCraps),
    ("anycrap", Bet::AnyCraps),
    ("crapscheck", Bet::AnyCraps),
    ("aces", Bet::Two),
    ("snakeeyes", Bet::Two),
    ("acedeuce", Bet::Three),
    ("aceydeucey", Bet::Three),
    ("yo11", Bet::Yo),
    ("yoleven", Bet::Yo),
    ("boxcar", Bet::Boxcars),
    ("midnight", Bet::Boxcars),
    ("craps11", Bet::CAndE),
    ("anycraps11", Bet::CAndE),
    ("whirl", Bet::World),
    ("3waycraps", Bet::ThreeWay),
    ("highlow", Bet::HiLo),
    ("hop7", Bet::HopSevens),
    ("hopping7s", Bet::HopSevens),
    ("over", Bet::OverSeven),
    ("under", Bet::UnderSeven),
];

/// Aliases of bet families.
const STEMS: [(&str, &str); 7] = [
    ("hardway", "hard"),
    ("hardways", "hard"),
    ("dontplace", "placetolose"),
    ("placelose", "placetolose"),
    ("hornhi", "hornhigh"),
    ("hopping", "hop"),
    ("hops", "hop"),
];

/// Keys that could mean two bets.
const EITHER: [(&str, [&str; 2]); 7] = [
    ("2", ["two (on the next roll)", "place:2"]),
    ("3", ["three (on the next roll)", "place:3"]),
    ("11", ["yo (on the next roll)", "place:11"]),
    ("12", ["boxcars (on the next roll)", "place:12"]),
    ("dont", ["dont_pass", "dont_come"]),
    ("hop11", ["hop:1-1", "yo, which is any 11"]),
    ("hop12", ["hop:1-2", "boxcars, which is 6-6"]),
];

/// Parses a bet name. Odds are parsed in `odds`.
pub(super) fn read(text: &str) -> Result<Bet, ParseError> {
    let lower = text.trim().to_lowercase();
    match lower.as_str() {
        // As words these name the one-roll bets. `key` would turn them into ambiguous digits.
        "eleven" => return Ok(Bet::Yo),
        "twelve" => return Ok(Bet::Boxcars),
        lower => {
            if let Ok(bet) = lower.parse() {
                return Ok(bet);
            }
        }
    }
    let typed = key(text);
    if let Some((_, [one, other])) = EITHER.iter().find(|(key, _)| *key == typed) {
        return Err(ParseError::new(format!("this could be {one} or {other}: specify which")));
    }
    if let Some(number) = number(&typed) {
        return Ok(Bet::Place(number));
    }
    let family = renamed(&typed);
    match find(&typed).or_else(|| find(family.as_deref()?)) {
        // At a casino, `no 4` calls a lay, and its amount includes the commission.
        Some(Bet::No(on)) if Number::POINTS.contains(&on) && !lower.contains("no:") => {
            let message = format!(
                "this could be a lay or the bet no:{on}: write \"lay {on}\" with the stake less \
                 its commission, or \"no:{on}\""
            );
            Err(ParseError { message, kind: ErrorKind::TwoBets })
        }
        Some(bet) => Ok(bet),
        None => Err(unknown(family.as_deref().unwrap_or(&typed))),
    }
}

/// The bet with this key.
fn find(typed: &str) -> Option<Bet> {
    let synonym = SYNONYMS.iter().find(|(key, _)| *key == typed).map(|(_, bet)| *bet);
    let is_typed = |name: String| {
        key(&name) == typed
            || name.chars().filter(|symbol| symbol.is_alphanumeric()).eq(typed.chars())
    };
    synonym.or_else(|| candidates(typed).find(|bet| is_typed(bet.to_string())))
}

/// The bets whose key may begin like `typed`. Formatting every name would take most of a look-up.
fn candidates(typed: &str) -> impl Iterator<Item = Bet> {
    // A name that begins with a number word has a digit there.
    let start = typed.get(..2).filter(|start| start.bytes().all(|byte| byte.is_ascii_lowercase()));
    Bet::all().filter(move |bet| {
        let letters = bet.stem().bytes().filter(u8::is_ascii_alphabetic).take(2);
        // `c_and_e` loses its filler word in its key, so its first two letters do not match.
        let has_initial = bet.stem().as_bytes().get(1) == Some(&b'_');
        has_initial || start.is_none_or(|start| letters.eq(start.bytes()))
    })
}

/// The number that a text consists of.
pub(super) fn number(text: &str) -> Option<Number> {
    key(text).parse().ok()
}

/// Whether a text contains a number, in digits or as a word.
pub(super) fn has_number(text: &str) -> bool {
    key(text).contains(|symbol: char| symbol.is_ascii_digit())
}

/// Splits a text into lower-case words, dropping apostrophes and filler words.
pub(super) fn words(text: &str) -> Vec<String> {
    // U+FFFD is what an apostrophe becomes when decoded with the wrong code page.
    let is_apostrophe =
        |symbol: &char| matches!(symbol, '\'' | '’' | '‘' | 'ʼ' | '`' | '´' | '′' | '\u{fffd}');
    let plain: String = text.chars().filter(|symbol| !is_apostrophe(symbol)).collect();
    let plain = plain.to_lowercase();
    let all = plain.split(|symbol: char| !symbol.is_alphanumeric()).filter(|word| !word.is_empty());
    let all: Vec<&str> = all.collect();
    let needed: Vec<&str> = all.iter().copied().filter(|word| !FILLERS.contains(word)).collect();
    let kept = if needed.is_empty() { all } else { needed };
    kept.into_iter().map(String::from).collect()
}

/// Normalizes a text into a lookup key: `Place: six` becomes `place6`.
fn key(text: &str) -> String {
    let mut key = String::new();
    for word in words(text) {
        let word = NUMBERS.iter().fold(word, |word, (name, digits)| {
            if word.contains(name) { word.replace(name, digits) } else { word }
        });
        let ends = |text: &str| text.ends_with(|symbol: char| symbol.is_ascii_digit());
        if ends(&key) && word.starts_with(|symbol: char| symbol.is_ascii_digit()) {
            key.push('-');
        }
        key.push_str(&word);
    }
    key
}

/// Rewrites the key of a bet on a number with the canonical family name first, and a hop's faces
/// in ascending order; `None` if it has no number.
fn renamed(typed: &str) -> Option<String> {
    let is_digit = |symbol: char| symbol.is_ascii_digit();
    let is_name = |symbol: char| !is_digit(symbol) && symbol != '-';
    let (stem, number) = match typed.find(is_digit)? {
        // `8 the hard way`
        0 => {
            let (number, stem) = typed.split_at(typed.find(is_name)?);
            (stem, number)
        }
        at => typed.split_at(at),
    };
    if stem.contains(is_digit) || number.contains(is_name) {
        return None;
    }
    let stem = STEMS.iter().find(|(other, _)| *other == stem).map_or(stem, |(_, stem)| *stem);
    let mut faces: Vec<char> = number.chars().filter(|symbol| is_digit(*symbol)).collect();
    faces.sort_unstable();
    Some(match faces[..] {
        [low, high] if stem == "hop" => format!("{stem}{low}-{high}"),
        _ => format!("{stem}{number}"),
    })
}

/// Builds the error for an unknown name, with suggestions.
fn unknown(typed: &str) -> ParseError {
    let of_family = |bet: &Bet| {
        let name = bet.to_string();
        let (stem, _) = name.rsplit_once(':')?;
        (key(stem) == typed.trim_end_matches(|symbol: char| "-0123456789".contains(symbol)))
            .then_some(name)
    };
    let family: Vec<String> = candidates(typed).filter_map(|bet| of_family(&bet)).collect();
    if let [first, .., last] = &family[..] {
        return ParseError::new(format!("this bet needs one of its numbers: {first} to {last}"));
    }
    let names = Bet::all().map(|bet| (key(&bet.to_string()), bet));
    let synonyms = SYNONYMS.iter().map(|(key, bet)| (String::from(*key), *bet));
    let mut near: Vec<(usize, Bet)> =
        names.chain(synonyms).map(|(key, bet)| (distance(typed, &key), bet)).collect();
    near.sort_unstable();
    near.dedup_by_key(|(_, bet)| *bet);
    let nearest = near.first().map_or(usize::MAX, |(distance, _)| *distance);
    if nearest > typed.len() / 3 {
        return ParseError { message: UnknownBetError.to_string(), kind: ErrorKind::UnknownBet };
    }
    let near = near.iter().filter(|(distance, _)| *distance == nearest).take(3);
    let near: Vec<String> = near.map(|(_, bet)| bet.to_string()).collect();
    ParseError::new(format!("not a bet: did you mean {}?", near.join(" or ")))
}

/// The Levenshtein distance between two strings.
fn distance(one: &str, other: &str) -> usize {
    let mut row: Vec<usize> = (0..=other.chars().count()).collect();
    for (index, letter) in one.chars().enumerate() {
        let mut diagonal = row[0];
        row[0] = index + 1;
        for (column, expected) in other.chars().enumerate() {
            let replaced = diagonal + usize::from(letter != expected);
            diagonal = row[column + 1];
            row[column + 1] = replaced.min(diagonal + 1).min(row[column] + 1);
        }
    }
    row.last().copied().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bet_is_a_candidate_for_each_form_of_its_name() {
        for bet in Bet::all() {
            let name = bet.to_string();
            let bare = name.replace(|symbol: char| !symbol.is_alphanumeric(), "");
            for typed in [key(&name), key(bet.stem()), bare] {
                assert!(candidates(&typed).any(|it| it == bet), "{name} as {typed}");
            }
        }
    }
}
