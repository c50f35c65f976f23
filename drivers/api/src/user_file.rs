//! The reader for files that users name: settings, strategies, keys, receipts and the like.
//!
//! Every read has a size limit. A regular file over the limit is refused before it is read, and a
//! pipe or device as soon as it exceeds the limit. Text may be UTF-8, or UTF-16 with a byte
//! order mark, and have any line ending. The module does not know what a file should contain.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

use serde::de::DeserializeOwned;
use zeroize::Zeroizing;

use crate::house::{self, BadField, field_name};
use crate::saved_text::{NOT_TEXT, Piece, Values, check, decoded};

/// A size limit that suits any text file written by hand.
pub const TEXT_BYTES: usize = 1 << 20;
/// The buffer allocated before reading. Secrets are smaller, so no reallocation leaves a copy.
const FIRST_BUFFER_BYTES: usize = 64 << 10;

/// A file that could not be read.
#[derive(Debug, thiserror::Error)]
#[error("cannot read {name}: {cause}")]
pub struct FileError {
    /// The path, or "standard input".
    pub name: String,
    /// The cause, which does not name the file. Its kind is `FileTooLarge` for a file over the
    /// limit, and `InvalidData` for one that is not text.
    pub cause: io::Error,
}

/// The payload of the error for a file over the limit.
#[derive(Debug, thiserror::Error)]
#[error("it is larger than {0}, too large for such a file: check the file name")]
struct OverLimit(String);

/// Returns whether `error` is this module's refusal of a large file. The system's errors of the
/// same kind mean that a file cannot grow.
pub fn is_over_limit(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|cause| cause.is::<OverLimit>())
}

/// Reads a binary file of at most `limit` bytes.
pub fn read(path: &Path, limit: usize) -> Result<Vec<u8>, FileError> {
    let bytes = open(path, limit).and_then(|file| bytes_from(file, limit));
    bytes.map_err(|cause| FileError { name: path.display().to_string(), cause })
}

/// Like [`read`], but returns only what follows `magic`. Returns `None`, without reading further,
/// if the file starts with anything else.
pub fn read_after(magic: &[u8], path: &Path, limit: usize) -> Result<Option<Vec<u8>>, FileError> {
    let bytes = open(path, limit).and_then(|mut file| {
        let mut start = Vec::new();
        file.by_ref().take(magic.len() as u64).read_to_end(&mut start)?;
        (start == magic).then(|| bytes_from(file, limit)).transpose()
    });
    bytes.map_err(|cause| FileError { name: path.display().to_string(), cause })
}

/// Reads a file of JSON values in a format of [`crate::saved_text`]. Stops at the first invalid
/// value, so a wrong file is refused early even if `limit` is high.
pub fn read_values<T: DeserializeOwned>(path: &Path, limit: usize) -> Result<Vec<T>, FileError> {
    let all = open(path, limit).and_then(|file| {
        let mut input = file.take((limit as u64).saturating_add(1));
        let all = parse_values(Values::new(&mut input, limit));
        if input.limit() == 0 { Err(too_large(limit)) } else { all }
    });
    all.map_err(|cause| FileError { name: path.display().to_string(), cause })
}

/// Reads a text file of at most `limit` bytes, and converts it as [`text`] does.
pub fn read_text(path: &Path, limit: usize) -> Result<String, FileError> {
    let bytes = Zeroizing::new(read(path, limit)?);
    text(&bytes).map_err(|cause| FileError { name: path.display().to_string(), cause })
}

/// Like [`read_text`], for standard input.
pub fn read_stdin(limit: usize) -> Result<String, FileError> {
    let bytes = bytes_from(io::stdin().lock(), limit).map(Zeroizing::new);
    let read = bytes.and_then(|bytes| text(&bytes));
    read.map_err(|cause| FileError { name: "standard input".into(), cause })
}

/// Reads `input` to its end, failing as soon as it exceeds `limit` bytes.
pub fn bytes_from(input: impl Read, limit: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(limit.min(FIRST_BUFFER_BYTES) + 1);
    input.take((limit as u64).saturating_add(1)).read_to_end(&mut bytes)?;
    if bytes.len() > limit { Err(too_large(limit)) } else { Ok(bytes) }
}

/// Converts a file's content to UTF-8 without a byte order mark, with `\n` as the line ending.
pub fn text(file: &[u8]) -> io::Result<String> {
    let invalid = |cause: &str| io::Error::new(ErrorKind::InvalidData, cause);
    let bytes = Zeroizing::new(decoded(file));
    if bytes.contains(&0) {
        return Err(invalid(NOT_TEXT));
    }
    let cut = "it is incomplete: it ends in the middle of a character. Copy it again";
    // The decoder replaces half a character of UTF-16.
    if bytes.ends_with("\u{fffd}".as_bytes()) && !file.ends_with("\u{fffd}".as_bytes()) {
        return Err(invalid(cut));
    }
    let source = str::from_utf8(&bytes).map_err(|error| {
        let before = &bytes[..error.valid_up_to()];
        let line = 1 + before.iter().filter(|byte| **byte == b'\n').count();
        match error.error_len() {
            None => invalid(cut),
            Some(_) => invalid(&format!("line {line} is not valid UTF-8: save the file as UTF-8")),
        }
    })?;
    let mut text = String::with_capacity(source.len());
    let mut symbols = source.trim_start_matches('\u{feff}').chars().peekable();
    while let Some(symbol) = symbols.next() {
        if symbol == '\r' {
            // Converting CRLF a second time gives CR CR LF.
            let mut returns = 1;
            while symbols.next_if_eq(&'\r').is_some() {
                returns += 1;
            }
            let breaks = if symbols.next_if_eq(&'\n').is_some() { 1 } else { returns };
            text.extend(core::iter::repeat_n('\n', breaks));
        } else {
            text.push(symbol);
        }
    }
    Ok(text)
}

/// Parses one JSON value in any encoding, such as the body of a request. It must pass [`check`].
/// An error names the invalid field and its position.
pub fn json<T: DeserializeOwned>(file: &[u8]) -> Result<T, String> {
    let text = Zeroizing::new(decoded(file));
    check(&text).map_err(|(bad, _)| bad.to_string())?;
    let mut json = serde_json::Deserializer::from_slice(&text);
    let value = serde_path_to_error::deserialize(&mut json).map_err(|error| {
        BadField { field: field_name(error.path()), reason: error.inner().to_string() }.to_string()
    })?;
    json.end().map_err(|error| error.to_string())?;
    Ok(value)
}

fn open(path: &Path, limit: usize) -> io::Result<File> {
    let file = File::open(path)?;
    let metadata = file.metadata()?;
    if metadata.is_file() && metadata.len() > limit as u64 {
        return Err(too_large(limit));
    }
    Ok(file)
}

fn parse_values<T: DeserializeOwned>(mut values: Values<impl Read>) -> io::Result<Vec<T>> {
    let mut all = Vec::new();
    while let Some(Piece { line, text }) = values.next_piece()? {
        let invalid = |line: u64, cause: String| {
            io::Error::new(ErrorKind::InvalidData, format!("line {line}: {cause}"))
        };
        let text = text.map_err(|cause| invalid(line, cause))?;
        let value = house::parse(&text);
        all.push(value.map_err(|(bad, at)| invalid(line + at.saturating_sub(1), bad.to_string()))?);
    }
    Ok(all)
}

fn too_large(limit: usize) -> io::Error {
    let size = match limit {
        0..1024 => format!("{limit} bytes"),
        1024..0x10_0000 => format!("{} KiB", limit >> 10),
        _ => format!("{} MiB", limit >> 20),
    };
    io::Error::new(ErrorKind::FileTooLarge, OverLimit(size))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf16(text: &str) -> Vec<u8> {
        text.encode_utf16().flat_map(u16::to_le_bytes).collect()
    }

    #[test]
    fn encodings_and_line_endings_give_the_same_text() {
        for ending in ["\n", "\r\n", "\r", "\r\r\n"] {
            let saved = "a = 1\n\n# é 😀\n".replace('\n', ending);
            let marked = format!("\u{feff}{saved}");
            for file in [utf16(&marked), saved.into_bytes(), marked.into_bytes()] {
                assert_eq!(text(&file).unwrap(), "a = 1\n\n# é 😀\n", "{file:?}");
            }
        }
    }

    #[test]
    fn errors_name_the_cause() {
        let cause = |file: &[u8]| text(file).unwrap_err().to_string();
        assert_eq!(cause(b"a\n\xe9 b"), "line 2 is not valid UTF-8: save the file as UTF-8");
        assert_eq!(cause(b"PK\x03\x04\0\0"), NOT_TEXT);
        assert_eq!(cause(&utf16("no byte order mark")), NOT_TEXT);
        let cut = "it is incomplete: it ends in the middle of a character. Copy it again";
        assert_eq!(cause(&"abé".as_bytes()[..3]), cut);
        assert_eq!(cause(&utf16("\u{feff}abc")[..7]), cut);
    }

    #[test]
    fn json_may_have_any_encoding_and_errors_name_the_field() {
        type Object = alloc::collections::BTreeMap<String, bool>;
        for file in [utf16("\u{feff}{\"a\":true}\r\n"), "\u{feff}{\"a\":true}".into()] {
            assert_eq!(json(&file), Ok(Object::from([("a".into(), true)])));
        }
        let error = json::<Object>(b"{\"a\":1}").unwrap_err();
        assert_eq!(error, "a: invalid type: integer `1`, expected a boolean at line 1 column 6");
    }

    #[test]
    fn a_wrong_file_is_refused_at_its_start() {
        let path = Path::new("Cargo.toml");
        assert_eq!(read_after(b"trace", path, TEXT_BYTES).unwrap(), None);
        assert!(
            read_after(b"[package]", path, TEXT_BYTES).unwrap().unwrap().starts_with(b"\nname")
        );
        let values = |file: &[u8]| parse_values::<u8>(Values::new(file, 9));
        assert_eq!(values(&utf16("\u{feff}1\r\n\r\n2\r\n")).unwrap(), [1, 2]);
        let error = values(b"1\ntrue").unwrap_err().to_string();
        assert_eq!(error, "line 2: invalid type: boolean `true`, expected u8");
    }

    #[test]
    fn the_limit_is_exact_and_ends_an_endless_input() {
        assert_eq!(bytes_from(&b"abcd"[..], 4).unwrap(), b"abcd");
        assert_eq!(bytes_from(&b"abcde"[..], 4).unwrap_err().kind(), ErrorKind::FileTooLarge);
        assert_eq!(bytes_from(io::repeat(1), 4).unwrap_err().kind(), ErrorKind::FileTooLarge);
        assert_eq!(
            read(Path::new("Cargo.toml"), 4).unwrap_err().to_string(),
            "cannot read Cargo.toml: it is larger than 4 bytes, too large for such a file: check \
             the file name"
        );
    }
}
