//! The keys of JSON text: notes, which are removed, and repeated keys, which a parser would drop.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;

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

/// Lists the keys at any depth whose value is neither an object nor a list, with its position.
pub(super) fn members(json: &[u8]) -> impl Iterator<Item = (&[u8], Range<usize>)> {
    let mut before = 0..0;
    core::iter::from_fn(move || {
        loop {
            let current = token(json, before.end)?;
            let key = core::mem::replace(&mut before, current.clone());
            if json[current.start] == b':'
                && let Some(key) = content(&json[key])
            {
                before = token(json, current.end)?;
                if !b"{[".contains(&json[before.start]) {
                    return Some((key, before.clone()));
                }
            }
        }
    })
}

/// An object or list that is open.
enum Level {
    Object { seen: BTreeSet<String>, key: String },
    List { index: usize },
}

/// Returns a warning about the first key that occurs twice in one object of valid JSON.
pub fn repeated_key_warning(json: &[u8]) -> Option<String> {
    let mut levels = Vec::new();
    let mut before = 0..0;
    while let Some(current) = token(json, before.end) {
        match (json[current.start], levels.last_mut()) {
            (b'{', _) => levels.push(Level::Object { seen: BTreeSet::new(), key: String::new() }),
            (b'[', _) => levels.push(Level::List { index: 0 }),
            (b'}' | b']', _) => drop(levels.pop()),
            (b',', Some(Level::List { index })) => *index += 1,
            (b':', Some(Level::Object { seen, key })) => {
                *key = serde_json::from_slice(&json[before]).ok()?;
                if !seen.insert(key.clone()) {
                    return Some(format!(
                        "{}: this key is repeated, and only its last value is used: write it once, \
                         with all of its settings",
                        crate::user_text::line(&path(&levels))
                    ));
                }
            }
            _ => {}
        }
        before = current;
    }
    None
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
        let path = |json: &str| {
            Some(String::from(repeated_key_warning(json.as_bytes())?.split_once(':')?.0))
        };
        assert_eq!(path(r#"{"a":{"b":1},"c":2,"\u0061":{}}"#).as_deref(), Some("a"));
        assert_eq!(path(r#"{"a":[{"b":1},{"b":[1,2],"b":1}]}"#).as_deref(), Some("a[1].b"));
        assert_eq!(path(r#"{"a":{"a":"a","b":1},"b":[{"b":"{:"},{"b":1}]}"#), None);
    }
}
