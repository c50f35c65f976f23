//! The reader for files that users name: settings, strategies, keys, receipts and the like.
//!
//! Every read has a size limit. A regular file over the limit is refused before it is read, and a
//! pipe or device as soon as it exceeds the limit. Text may be UTF-8 or UTF-16, with or without a
//! byte order mark, and with any line ending. The module does not know what a file should contain.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

use zeroize::Zeroizing;

use crate::saved_text::{Encoding, decoded};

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

/// Reads a binary file of at most `limit` bytes.
pub fn read(path: &Path, limit: usize) -> Result<Vec<u8>, FileError> {
    let bytes = File::open(path).and_then(|file| {
        let metadata = file.metadata()?;
        if metadata.is_file() && metadata.len() > limit as u64 {
            return Err(too_large(limit));
        }
        bytes_from(file, limit)
    });
    bytes.map_err(|cause| FileError { name: path.display().to_string(), cause })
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
        return Err(invalid("it is not a text file: check the file name"));
    }
    let cut = "it is incomplete: it ends in the middle of a character. Copy it again";
    if Encoding::detect(file).0 != Encoding::Utf8 && !file.len().is_multiple_of(2) {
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

fn too_large(limit: usize) -> io::Error {
    let size = match limit {
        0..1024 => format!("{limit} bytes"),
        1024..0x10_0000 => format!("{} KiB", limit >> 10),
        _ => format!("{} MiB", limit >> 20),
    };
    let cause = format!("it is larger than {size}, too large for such a file: check the file name");
    io::Error::new(ErrorKind::FileTooLarge, cause)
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
            for file in [utf16(&saved), utf16(&marked), saved.into_bytes(), marked.into_bytes()] {
                assert_eq!(text(&file).unwrap(), "a = 1\n\n# é 😀\n", "{file:?}");
            }
        }
    }

    #[test]
    fn errors_name_the_cause() {
        let cause = |file: &[u8]| text(file).unwrap_err().to_string();
        assert_eq!(cause(b"a\n\xe9 b"), "line 2 is not valid UTF-8: save the file as UTF-8");
        assert_eq!(cause(b"PK\x03\x04\0\0"), "it is not a text file: check the file name");
        let cut = "it is incomplete: it ends in the middle of a character. Copy it again";
        assert_eq!(cause(&"abé".as_bytes()[..3]), cut);
        assert_eq!(cause(&utf16("abc")[..5]), cut);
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
