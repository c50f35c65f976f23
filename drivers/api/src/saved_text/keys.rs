//! What a JSON parser would lose: notes, which are removed, and repeated keys and numbers such as
//! `1.000`, which are refused.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;

use bitcraps_protocol::collections::SortedSet;

use crate::house::BadField;
use crate::user_text;

/// The keys that hold a note for the reader. Any other unknown key may be a misspelt one.
const NOTES: [&str; 11] = [
    "comment",
    "comments",
    "note",
    "notes",
    "remark",
    "remarks",
    "description",
    "_comment",
    "$comment",
    "$schema",
    "//",
];

/// Replaces notes such as `"comment": "for Fridays"` with spaces, which preserves positions.
pub fn blank_notes(json: &mut [u8]) {
    let mut at = 0;
    // The position of the comma before the current token, if only notes are between them.
    let mut comma = None;
    while let Some(key) = token(json, at) {
        let Some(end) = note_end(json, &key) else {
            comma = (json[key.start] == b',').then_some(key.start);
            at = key.end;
            continue;
        };
        let own_comma = token(json, end).filter(|next| json[next.start] == b',');
        if let (None, Some(comma)) = (&own_comma, comma) {
            json[comma] = b' ';
        }
        at = own_comma.map_or(end, |comma| comma.end);
        for byte in json[key.start..at].iter_mut().filter(|byte| !byte.is_ascii_whitespace()) {
            *byte = b' ';
        }
    }
}

/// Returns whether `key` is one of those that hold a note.
pub(crate) fn is_note(key: &[u8]) -> bool {
    NOTES.iter().any(|note| note.as_bytes().eq_ignore_ascii_case(key))
}

/// Returns the end of the note whose key is `key`, if it is one. Its value is a text, a whole
/// number or `null`, but `"notes": 7` is more likely a misspelt `nodes`.
fn note_end(json: &[u8], key: &Range<usize>) -> Option<usize> {
    let name = content(&json[key.clone()]).filter(|name| is_note(name))?;
    let colon = token(json, key.end).filter(|colon| json[colon.start] == b':')?;
    let value = token(json, colon.end)?;
    let written = &json[value.clone()];
    let text = content(written).unwrap_or(written);
    let is_valid = if !text.is_empty() && text.iter().all(u8::is_ascii_digit) {
        !name.eq_ignore_ascii_case(b"notes")
    } else {
        written.starts_with(b"\"") || written == b"null"
    };
    is_valid.then_some(value.end)
}

/// An object or list that is open.
enum Level {
    Object { seen: SortedSet<String>, key: String },
    List { index: usize },
}

/// Refuses JSON with two meanings: a key that occurs twice in one object, or a number such as
/// `1.000`. An error has its line, from 1. Syntax errors are left to the parser.
pub fn check(json: &[u8]) -> Result<(), (BadField, u64)> {
    let mut levels = Vec::new();
    let mut before = 0..0;
    while let Some(current) = token(json, before.end) {
        let mut problem = None;
        match (json[current.start], levels.last_mut()) {
            (b'{', _) => levels.push(Level::Object { seen: SortedSet::new(), key: String::new() }),
            (b'[', _) => levels.push(Level::List { index: 0 }),
            (b'}' | b']', _) => drop(levels.pop()),
            (b',', Some(Level::List { index })) => *index += 1,
            (b':', Some(Level::Object { seen, key })) => {
                let Ok(name) = serde_json::from_slice(&json[before]) else { break };
                *key = name;
                if !seen.insert(key.clone()) {
                    problem = Some("this key is repeated: write it once, with all it sets".into());
                }
            }
            (b'0'..=b'9', _) => {
                problem = str::from_utf8(&json[current.clone()]).ok().and_then(grouped_decimal);
            }
            _ => {}
        }
        if let Some(reason) = problem {
            let line = json[..current.start].split(|byte| *byte == b'\n').count() as u64;
            return Err((BadField { field: user_text::line(&path(&levels)), reason }, line));
        }
        before = current;
    }
    Ok(())
}

/// Replaces an all-zero fraction, as in `10.0`, with spaces, which preserves column numbers.
/// `1.000` stays, so that [`check`] refuses it.
pub(super) fn blank_zero_decimals(json: &mut [u8]) {
    let mut at = 0;
    while let Some(current) = token(json, at) {
        at = current.end;
        if json[current.start].is_ascii_digit()
            && let Ok(number) = str::from_utf8(&json[current.clone()])
            && let Some((whole, fraction)) = number.split_once('.')
            && !fraction.is_empty()
            && fraction.bytes().all(|digit| digit == b'0')
            && grouped_decimal(number).is_none()
        {
            let dot = current.start + whole.len();
            json[dot..at].fill(b' ');
        }
    }
}

/// Returns the error for a number that is whole whether its dot starts decimals or separates
/// thousands: `1.000`.
pub fn grouped_decimal(number: &str) -> Option<String> {
    let whole = number.strip_suffix(".000")?;
    let is_grouped = (1..=3).contains(&whole.len())
        && !whole.starts_with('0')
        && whole.bytes().all(|byte| byte.is_ascii_digit());
    is_grouped.then(|| format!("{number} could be {whole} or {whole}000: write it without the dot"))
}

fn path(levels: &[Level]) -> String {
    levels.iter().fold(String::new(), |path, level| match level {
        Level::Object { key, .. } if path.is_empty() => key.clone(),
        Level::Object { key, .. } => format!("{path}.{key}"),
        Level::List { index } => format!("{path}[{index}]"),
    })
}

/// Returns the position of the first string, word, number or other byte from `at` on, except
/// white space.
fn token(json: &[u8], at: usize) -> Option<Range<usize>> {
    let start = at + json.get(at..)?.iter().position(|byte| !byte.is_ascii_whitespace())?;
    let word = json[start..].iter().take_while(|it| it.is_ascii_alphanumeric() || **it == b'.');
    let mut last = start + word.count().saturating_sub(1);
    if json[start] == b'"' {
        last += 1;
        while *json.get(last)? != b'"' {
            last += if json[last] == b'\\' { 2 } else { 1 };
        }
    }
    Some(start..last + 1)
}

/// Returns the text between the quotes, if `token` is a string.
fn content(token: &[u8]) -> Option<&[u8]> {
    token.strip_prefix(b"\"")?.strip_suffix(b"\"")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn without_notes(json: &str) -> String {
        let mut bytes = json.as_bytes().to_vec();
        blank_notes(&mut bytes);
        let blanked = String::from_utf8(bytes).unwrap();
        assert_eq!(blanked.lines().count(), json.lines().count());
        blanked.split_whitespace().collect()
    }

    #[test]
    fn notes_are_removed_with_one_comma() {
        for (json, expected) in [
            (r#"{"comment": "a \" }"}"#, "{}"),
            ("{\"Note\":\n\"é\",\n\"a\": 1}", r#"{"a":1}"#),
            (r#"{"comment": "2026", "notes": null, "a": 1.5, "note": 12}"#, r#"{"a":1.5}"#),
            (r#"{"a": 1, "note": "x", "b": 2}"#, r#"{"a":1,"b":2}"#),
            (r#"{"a": [{"b": 1, "//": "x", "//": ""}], "$schema": "y"}"#, r#"{"a":[{"b":1}]}"#),
        ] {
            assert_eq!(without_notes(json), expected);
        }
    }

    #[test]
    fn possible_mistakes_are_not_notes() {
        for json in [
            r#"{"notes":7}"#,
            r#"{"notes":"7"}"#,
            r#"{"notes":{"odds":"5x"}}"#,
            r#"{"coment":"x"}"#,
            r#"{"player":"note","a":["note","x"]}"#,
            r#"{"note":"cut\"#,
        ] {
            assert_eq!(without_notes(json), json);
        }
    }

    #[test]
    fn repeated_key_is_named_by_its_path() {
        let path = |json: &str| check(json.as_bytes()).err().map(|(bad, _)| bad.field);
        assert_eq!(path(r#"{"a":{"b":1},"c":2,"\u0061":{}}"#).as_deref(), Some("a"));
        assert_eq!(path(r#"{"a":[{"b":1},{"b":[1,2],"b":1}]}"#).as_deref(), Some("a[1].b"));
        assert_eq!(path(r#"{"a":{"a":"a","b":1},"b":[{"b":"{:"},{"b":1}]}"#), None);
    }

    #[test]
    fn dot_that_could_separate_thousands_is_refused() {
        let reason = "500.000 could be 500 or 500000: write it without the dot".into();
        let bad = BadField { field: "a[1].max".into(), reason };
        assert_eq!(check(b"{\"a\": [1,\n{\"max\": 500.000}]}"), Err((bad, 2)));
        assert_eq!(check(br#"[1000, 10.0, 10.00, 1.0000, 0.000, 1000.000, "1.000"]"#), Ok(()));
    }
}
