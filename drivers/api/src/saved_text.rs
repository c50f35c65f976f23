//! Lenient parsing of text and JSON files saved by editors and spreadsheets. Accepts byte order
//! marks, UTF-16, pretty-printed or line-delimited values, an optional enclosing array, comments,
//! trailing commas, typographic spaces and quotes, Markdown fences, and `10.0` for 10.

mod document;
mod keys;
mod pasted;
mod values;

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use std::io::{self, BufRead, Read as _};

use encoding_rs_io::DecodeReaderBytesBuilder;
use serde_json::Value;
use zeroize::Zeroizing;

pub use document::single_value;
pub(crate) use keys::is_note;
pub use keys::{blank_notes, check, grouped_decimal};
pub use pasted::{plain, without_fence};
pub use values::{Piece, Values};

pub(crate) const NOT_TEXT: &str = "it is not a text file: check the file name, or save it as UTF-8";

/// Returns the whole number or boolean that `value` spells in another way: `"7"`, `7e0`, `"True"`.
pub fn scalar(value: &Value) -> Option<Value> {
    /// Below this, `f64` represents every integer exactly.
    const EXACT: u64 = 1 << 53;
    if let Some(text) = value.as_str() {
        let text = text.trim().to_lowercase();
        let number = text.parse::<u64>().map(Value::from);
        return number.or_else(|_| text.parse::<bool>().map(Value::from)).ok();
    }
    let float = value.as_f64().filter(|_| value.is_f64())?;
    let whole = float as u64;
    (whole as f64 == float && whole < EXACT).then(|| whole.into())
}

/// Reads lines as they arrive, without their endings. Binary data, or a line of more than
/// `max_bytes`, ends the input with an error.
pub fn lines(
    mut input: impl BufRead,
    max_bytes: usize,
) -> impl Iterator<Item = io::Result<String>> {
    // `decoding` waits for three bytes, and so would delay a first line such as `1`.
    let mut decoder = encoding_rs::UTF_8.new_decoder();
    let (mut text, mut has_ended) = (String::new(), false);
    core::iter::from_fn(move || {
        while !has_ended && !text.contains('\n') && text.len() <= max_bytes {
            let bytes = match input.fill_buf() {
                Ok(bytes) => bytes,
                Err(error) => {
                    (text, has_ended) = (String::new(), true);
                    return Some(Err(error));
                }
            };
            has_ended = bytes.is_empty();
            text.reserve(decoder.max_utf8_buffer_length(bytes.len()).expect("it fits in memory"));
            let (_, length, _) = decoder.decode_to_string(bytes, &mut text, has_ended);
            input.consume(length);
        }
        let end = text.split_inclusive('\n').next()?.len();
        let line = String::from(text.drain(..end).as_str().trim_end_matches(['\r', '\n']));
        let cause = if line.contains('\0') {
            NOT_TEXT.into()
        } else if line.len() > max_bytes {
            format!("a line is longer than {max_bytes} bytes")
        } else {
            return Some(Ok(line));
        };
        (text, has_ended) = (String::new(), true);
        Some(Err(io::Error::new(io::ErrorKind::InvalidData, cause)))
    })
}

/// Converts a whole text file to UTF-8 without a byte order mark. Only the mark selects UTF-16.
/// Invalid UTF-8 stays as it is.
pub fn decoded(file: &[u8]) -> Vec<u8> {
    // The text may be secret, and reallocation would leave copies in memory.
    let mut text = Vec::with_capacity(2 * file.len());
    let mut buffer = Zeroizing::new([0; 256]);
    let input = decoding().build_with_buffer(file, &mut buffer[..]);
    input.and_then(|mut input| input.read_to_end(&mut text)).expect("reading memory cannot fail");
    text
}

fn decoding() -> DecodeReaderBytesBuilder {
    let mut builder = DecodeReaderBytesBuilder::new();
    builder.utf8_passthru(true).strip_bom(true);
    builder
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endless_line_is_refused() {
        for byte in [0, b'9'] {
            let read = lines(io::BufReader::new(io::repeat(byte)), 100);
            assert_eq!(read.map(|line| line.is_ok()).collect::<Vec<_>>(), [false]);
        }
    }

    #[test]
    fn scalars_are_converted_only_if_exact() {
        use serde_json::json;
        let typed = [json!(" 7"), json!(2e4), json!("True")];
        assert_eq!(typed.map(|it| scalar(&it)), [json!(7), json!(20_000), json!(true)].map(Some));
        for value in [json!("1.000"), json!("20s"), json!(1.5), json!(-1.0), json!(1e17)] {
            assert_eq!(scalar(&value), None, "{value}");
        }
    }

    proptest::proptest! {
        #[test]
        fn valid_json_keeps_its_value(key in ".{0,9}", text in "[ -/:,\\]}“”\u{a0}\\\\a]{0,20}") {
            let value = serde_json::json!({"a": [&text, {"b": []}], format!("k{key}"): &text});
            let json = single_value(format!("{value:#}").as_bytes(), 1000).unwrap().unwrap();
            assert_eq!(serde_json::from_slice::<Value>(&json).unwrap(), value);
        }
    }

    #[test]
    fn lines_are_decoded_and_do_not_wait_for_more_input() {
        struct Blocked;

        impl io::Read for Blocked {
            fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
                Err(io::ErrorKind::WouldBlock.into())
            }
        }

        let saved = "\u{feff}sit\r\n\r\nsay é";
        for file in [saved.into(), Vec::from_iter(saved.encode_utf16().flat_map(u16::to_le_bytes))]
        {
            assert_eq!(
                Vec::from_iter(lines(&file[..], 9).map(Result::unwrap)),
                ["sit", "", "say é"]
            );
        }
        for typed in ["\n", "q\n"] {
            let input = io::BufReader::new(typed.as_bytes().chain(Blocked));
            assert_eq!(lines(input, 9).next().unwrap().unwrap(), typed.trim());
        }
    }

    #[test]
    fn the_byte_order_mark_selects_the_encoding() {
        let text = "é 😀\r\n".repeat(100);
        let units = |bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect();
        let (little, big): (Vec<u8>, Vec<u8>) = (units(u16::to_le_bytes), units(u16::to_be_bytes));
        let files = [
            text.as_bytes().to_vec(),
            [b"\xef\xbb\xbf", text.as_bytes()].concat(),
            [b"\xff\xfe", &little[..]].concat(),
            [b"\xfe\xff", &big[..]].concat(),
        ];
        for file in files {
            assert_eq!(String::from_utf8(decoded(&file)).unwrap(), text);
        }
    }
}
