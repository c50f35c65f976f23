//! ASCII armor: a text encoding for bytes that users copy and paste. It consists of a type prefix,
//! base32 data, and a checksum that catches typos.

use alloc::string::String;
use alloc::vec::Vec;

use data_encoding::BASE32_NOPAD;
use percent_encoding::percent_decode;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Hash, decode};

const CHECKSUM_BYTES: usize = 4;
/// The maximum number of base32 digits decoded; far more than any valid string has.
const MAX_DIGITS: usize = 16 * 1024;
/// The maximum number of whitespace positions tried as the end of the string.
const MAX_BREAKS: usize = 64;
/// The maximum number of redirect URLs around a link, each of which percent-encodes it again.
const MAX_ENCODINGS: usize = 3;

/// An error from decoding an armored string.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ArmorError {
    /// The string lacks this prefix, so it is of a different type.
    #[error("does not begin with \"{0}\"")]
    Prefix(&'static str),
    /// The string has a character or a length that is invalid in base32.
    #[error("contains invalid characters")]
    Characters,
    /// The checksum does not match: the string was mistyped or truncated.
    #[error("was mistyped or cut off (wrong checksum): copy it again")]
    Checksum,
    /// The checksum matches, but the content is invalid.
    #[error("was copied correctly, but its content is invalid")]
    Content,
    /// The string is truncated.
    #[error("is incomplete: only its first {characters} characters are there. Copy all of it")]
    Incomplete {
        /// The number of characters present.
        characters: usize,
    },
}

/// Encodes `bytes` as a lower-case string that begins with `prefix`.
pub fn armor(prefix: &'static str, bytes: &[u8]) -> String {
    let mut sealed = bytes.to_vec();
    sealed.extend_from_slice(&checksum(prefix, bytes));
    let mut text = String::from(prefix);
    text.push_str(&BASE32_NOPAD.encode(&sealed).to_ascii_lowercase());
    text
}

/// Decodes a string produced by [`armor`] with the same prefix. Decoding is case-insensitive and
/// tolerates line breaks, quotes, percent-encoding, a trailing full stop and surrounding text.
pub fn dearmor(prefix: &'static str, text: &str) -> Result<Vec<u8>, ArmorError> {
    let text = unescaped(text);
    match after_prefix(prefix, &text) {
        Ok(rest) => decoded(prefix, rest),
        // Only the checksum tells a broken prefix from ordinary words.
        Err(error) => after_broken_prefix(prefix, &text)
            .and_then(|rest| decoded(prefix, rest).ok())
            .ok_or(error),
    }
}

/// Decodes the digits at the start of `text`.
fn decoded(prefix: &'static str, text: &str) -> Result<Vec<u8>, ArmorError> {
    let (digits, breaks) = leading_digits(text);
    if digits.len() > MAX_DIGITS {
        return Err(ArmorError::Characters);
    }
    let whole = decode_digits(prefix, &digits);
    // Text after a space or line break may belong to the surrounding message.
    let parts = breaks.iter().rev().filter(|end| **end < digits.len()).take(MAX_BREAKS);
    whole.or_else(|error| {
        parts.into_iter().find_map(|end| decode_digits(prefix, &digits[..*end]).ok()).ok_or(error)
    })
}

/// Decodes a value of at most `limit` bytes from an armored string, like [`dearmor`], and
/// distinguishes truncated input from mistyped input.
pub fn read_armored<T: Serialize + DeserializeOwned>(
    prefix: &'static str,
    text: &str,
    limit: usize,
) -> Result<T, ArmorError> {
    let error = match dearmor(prefix, text) {
        Ok(bytes) => return decode(&bytes, limit).map_err(|_| ArmorError::Content),
        Err(ArmorError::Prefix(prefix)) => return Err(ArmorError::Prefix(prefix)),
        Err(error) => error,
    };
    let (mut digits, _) = leading_digits(after_prefix(prefix, &unescaped(text))?);
    let characters = prefix.len() + digits.len();
    let whole_bytes = digits.len() * 5 / 8;
    // Base32 decodes groups of eight digits, so a truncated one is padded with zeros.
    digits.resize(digits.len().next_multiple_of(8), b'A');
    let Ok(mut bytes) = BASE32_NOPAD.decode(&digits) else { return Err(error) };
    bytes.truncate(whole_bytes.min(limit + CHECKSUM_BYTES));
    let is_cut = trailing_bytes::<T>(&bytes).is_none_or(|rest| rest < CHECKSUM_BYTES);
    Err(if is_cut { ArmorError::Incomplete { characters } } else { error })
}

/// Whether `bytes` are a truncated encoding of a value.
pub fn is_cut_short<T: DeserializeOwned>(bytes: &[u8]) -> bool {
    trailing_bytes::<T>(bytes).is_none()
}

/// The number of bytes after a value; `None` if the value itself is incomplete.
fn trailing_bytes<T: DeserializeOwned>(bytes: &[u8]) -> Option<usize> {
    match postcard::take_from_bytes::<T>(bytes) {
        Ok((_, rest)) => Some(rest.len()),
        Err(postcard::DeserializerError::Decode(postcard::DecodeError::Pop(_))) => None,
        Err(_) => Some(usize::MAX),
    }
}

/// Undoes percent-encoding.
fn unescaped(text: &str) -> String {
    let mut bytes = text.as_bytes().to_vec();
    for _ in 0..MAX_ENCODINGS {
        bytes = percent_decode(&bytes).collect();
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Returns the text after the first word that begins with `prefix`.
fn after_prefix<'a>(prefix: &'static str, text: &'a str) -> Result<&'a str, ArmorError> {
    let lower = text.to_ascii_lowercase();
    let starts = |at: &usize| !lower[..*at].ends_with(|symbol: char| symbol.is_alphanumeric());
    let found = lower.match_indices(prefix).map(|(at, _)| at).find(starts);
    Ok(&text[found.ok_or(ArmorError::Prefix(prefix))? + prefix.len()..])
}

/// Like [`after_prefix`], for a prefix with a line break in it.
fn after_broken_prefix<'a>(prefix: &str, text: &'a str) -> Option<&'a str> {
    let strip = |text: &'a str, start: &str| {
        let (head, rest) = text.split_at_checked(start.len())?;
        head.eq_ignore_ascii_case(start).then_some(rest)
    };
    let is_gap = |symbol: char| symbol.is_whitespace() || is_ignored(symbol);
    text.char_indices().find_map(|(at, _)| {
        (1..prefix.len()).find_map(|split| {
            let (head, tail) = prefix.split_at_checked(split)?;
            strip(strip(&text[at..], head)?.trim_start_matches(is_gap), tail)
        })
    })
}

/// Extracts the digits at the start of `text`, and the positions of whitespace between them.
fn leading_digits(text: &str) -> (Vec<u8>, Vec<usize>) {
    let (mut digits, mut breaks) = (Vec::new(), Vec::new());
    for symbol in text.chars() {
        match symbol {
            _ if symbol.is_ascii_alphanumeric() => digits.push(symbol.to_ascii_uppercase() as u8),
            _ if is_ignored(symbol) => {}
            _ if symbol.is_whitespace() => breaks.push(digits.len()),
            _ => break,
        }
    }
    (digits, breaks)
}

/// Mail programs quote lines with `>` and may end them with `=`; the others are invisible.
const fn is_ignored(symbol: char) -> bool {
    matches!(symbol, '>' | '=' | '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}')
}

/// Decodes digits and checks their checksum.
fn decode_digits(prefix: &'static str, digits: &[u8]) -> Result<Vec<u8>, ArmorError> {
    let mut bytes = BASE32_NOPAD.decode(digits).map_err(|_| ArmorError::Characters)?;
    let content = bytes.len().checked_sub(CHECKSUM_BYTES).ok_or(ArmorError::Checksum)?;
    if bytes[content..] != checksum(prefix, &bytes[..content]) {
        return Err(ArmorError::Checksum);
    }
    bytes.truncate(content);
    Ok(bytes)
}

fn checksum(prefix: &'static str, bytes: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let mut hasher = Hash::hasher("bitcraps 2026 text checksum");
    hasher.update(prefix.as_bytes()).update(bytes);
    let Hash([a, b, c, d, ..]) = Hash::from(&mut hasher);
    [a, b, c, d]
}

#[cfg(test)]
mod tests {
    use alloc::{format, vec};

    use super::super::encode;
    use super::*;

    #[test]
    fn every_changed_character_is_noticed() {
        let text = armor("craps1", &[1, 2, 3, 4, 5, 6]);
        assert_eq!(dearmor("craps1", &text), Ok(vec![1, 2, 3, 4, 5, 6]));
        assert_eq!(dearmor("craps1", &text.to_ascii_uppercase()), Ok(vec![1, 2, 3, 4, 5, 6]));
        assert_eq!(dearmor("card1", &text), Err(ArmorError::Prefix("card1")));
        for position in "craps1".len()..text.len() {
            let mut wrong = text.clone().into_bytes();
            wrong[position] = if wrong[position] == b'a' { b'b' } else { b'a' };
            let wrong = String::from_utf8(wrong).unwrap();
            assert!(dearmor("craps1", &wrong).is_err(), "{wrong}");
        }
        assert!(dearmor("craps1", "é").is_err());
        assert_eq!(dearmor("craps1", "craps1"), Err(ArmorError::Checksum));
    }

    #[test]
    fn a_word_survives_mail_and_chat() {
        let bytes: Vec<u8> = (0..100).collect();
        let text = armor("ticket1", &bytes);
        let lines = |with: &str| {
            let lines: Vec<&str> = [&text[..64], &text[64..128], &text[128..]].into();
            lines.join(with)
        };
        let copies = [
            format!("{text}."),
            format!("<{text}>"),
            format!("“{text}”, see you"),
            format!("ticket: {text}"),
            format!("Ticket:\n\n  {text}\n\nSee you at the table\nBob"),
            format!("`bitcraps join {text}`"),
            lines("\n"),
            lines("\r\n> "),
            lines("=\r\n"),
            lines(" "),
            lines("\u{200b}"),
            lines("\n") + "\nsee you there",
        ];
        for copy in copies {
            assert_eq!(dearmor("ticket1", &copy), Ok(bytes.clone()), "{copy}");
        }
    }

    #[test]
    fn truncation_is_distinguished_from_a_typo() {
        type Pair = (Vec<u8>, u64);
        let value: Pair = ((0..100).collect(), 7);
        let text = armor("card1", &encode(&value));
        let read = |text: &str| read_armored::<Pair>("card1", text, 200);
        assert_eq!(read(&text), Ok(value));
        for length in "card1".len()..text.len() {
            let cut = read(&text[..length]);
            assert_eq!(cut, Err(ArmorError::Incomplete { characters: length }), "{length}");
        }
        let middle = text.len() / 2;
        let other = if text.as_bytes()[middle] == b'a' { "b" } else { "a" };
        let mistyped = [&text[..middle], other, &text[middle + 1..]].concat();
        assert_eq!(read(&mistyped), Err(ArmorError::Checksum));
    }
}
