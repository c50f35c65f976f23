//! Splits a file of any size into its JSON values, in bounded memory. `json_strip_comments` removes
//! comments and trailing commas, and `serde_json` finds the end of each value.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use std::io::{self, Read};

use encoding_rs_io::DecodeReaderBytes;
use serde::de::IgnoredAny;

use super::keys::blank_zero_decimals;
use super::{NOT_TEXT, decoding, plain};

/// The most bytes between two values, so that an endless input is refused.
const GAP_BYTES: usize = 4 << 20;
/// The length of the first text in which a value is looked for. It doubles until the value fits.
const FIRST_WINDOW_BYTES: usize = 256;
const READ_BYTES: usize = 8 << 10;

/// A reader that splits a file into JSON values, which may be inside one array.
pub struct Values<R> {
    input: DecodeReaderBytes<R, Vec<u8>>,
    /// The text that was read. Values before `start` have been returned.
    text: Vec<u8>,
    start: usize,
    /// The 1-based line number at `start`.
    line: u64,
    /// The line on which the enclosing array starts, if one is open.
    list: Option<u64>,
    max_bytes: usize,
    is_all_read: bool,
    is_finished: bool,
}

/// The unparsed text of one value.
pub struct Piece {
    /// The line on which the value starts.
    pub line: u64,
    /// The text, or the reason why it could not be read. A value with a syntax error ends with the
    /// line of that error.
    pub text: Result<Vec<u8>, String>,
}

impl<R: Read> Values<R> {
    /// Creates a reader that limits each value to `max_bytes`.
    pub fn new(input: R, max_bytes: usize) -> Self {
        Self {
            input: decoding().build(input),
            text: Vec::new(),
            start: 0,
            line: 1,
            list: None,
            max_bytes,
            is_all_read: false,
            is_finished: false,
        }
    }

    /// Reads the next value, or returns `None` at the end of the input. A piece without a text is
    /// the last one.
    pub fn next_piece(&mut self) -> io::Result<Option<Piece>> {
        let mut size = FIRST_WINDOW_BYTES;
        while !self.is_finished {
            self.fill(size)?;
            let rest = &self.text[self.start..];
            let is_all = self.is_all_read && rest.len() <= size;
            let window = &rest[..size.min(rest.len())];
            // A token or character that is cut in two would look like a syntax error.
            let whole = window.iter().rposition(|byte| b",]}\r\n".contains(byte));
            let (mut json, has_open_comment) = strict(&window[..whole.map_or(0, |at| at + 1)]);
            let (first, line, list) = self.skip_gap(&json);
            let span = span(&json[first..], is_all && !has_open_comment);
            let length = span.map_or(window.len() - first, |span| span.length);
            let is_too_long = first < json.len() && length > self.max_bytes;
            let is_exhausted = size >= self.max_bytes.saturating_add(GAP_BYTES);

            let (line, cause) = if let Some(Span { length, next }) = span
                && !is_too_long
                && !json[first..first + length].contains(&0)
            {
                self.start += first + next;
                (self.line, self.list) = (line + line_breaks(&json[first..first + next]), list);
                json.truncate(first + length);
                json.drain(..first);
                blank_zero_decimals(&mut json);
                return Ok(Some(Piece { line, text: Ok(json) }));
            } else if window.contains(&0) {
                (line, NOT_TEXT.into())
            } else if has_open_comment && (is_all || is_exhausted) {
                let cause = "this comment is not closed: end it with */, or write // to leave out \
                             one line";
                (self.line + line_breaks(&json), cause.into())
            } else if is_too_long || is_exhausted && first < json.len() {
                (line, format!("longer than {} bytes", self.max_bytes))
            } else if is_exhausted {
                (line, "no JSON value in megabytes of text: check the file name".into())
            } else if !is_all {
                size = size.saturating_mul(2);
                continue;
            } else if let Some(line) = list {
                (line, "the array that starts here is not closed: the file is incomplete".into())
            } else {
                break;
            };
            self.is_finished = true;
            return Ok(Some(Piece { line, text: Err(cause) }));
        }
        Ok(None)
    }

    /// Reads until `size` bytes follow `start`, or the input ends. It then adds a line break.
    fn fill(&mut self, size: usize) -> io::Result<()> {
        if !self.is_all_read && self.text.len() - self.start < size {
            self.text.drain(..core::mem::take(&mut self.start));
            let wanted = (size - self.text.len()).max(READ_BYTES);
            if self.input.by_ref().take(wanted as u64).read_to_end(&mut self.text)? < wanted {
                self.is_all_read = true;
                self.text.push(b'\n');
            }
        }
        Ok(())
    }

    /// Returns the position and line of the first value in `json`, and the next state of `list`.
    fn skip_gap(&self, json: &[u8]) -> (usize, u64, Option<u64>) {
        let (mut line, mut list) = (self.line, self.list);
        for (at, byte) in json.iter().enumerate() {
            match byte {
                b'\n' => line += 1,
                b' ' | b'\t' | b'\r' | b',' => {}
                b'[' if list.is_none() => list = Some(line),
                b']' if list.is_some() => list = None,
                _ => return (at, line, list),
            }
        }
        (json.len(), line, list)
    }
}

/// Returns `text` as strict JSON with the same positions. If it has a block comment without an end
/// of its own, the result stops there, and comes with `true`.
fn strict(text: &[u8]) -> (Vec<u8>, bool) {
    let mut json = plain(text);
    // The library stops at a stray slash, which it has blanked. The parser is to report it.
    if json_strip_comments::strip_slice(&mut json).is_err()
        && let Some(at) = (0..json.len()).rfind(|at| text[*at] == b'/' && json[*at] == b' ')
    {
        json[at] = b'/';
    }
    // It also blanks the line breaks in block comments, which errors must count.
    let mut comment_end = 0;
    for at in (0..text.len()).filter(|at| text[*at] == b'\n') {
        if json[at] != b'\n' && at >= comment_end {
            let mut marks = text[at..].windows(2).enumerate();
            // A comment that runs into the next one would hide the lines between them.
            let Some((end, b"*/")) = marks.find(|(_, mark)| matches!(*mark, b"*/" | b"/*")) else {
                json.truncate(at);
                return (json, true);
            };
            comment_end = at + end;
        }
        json[at] = b'\n';
    }
    (json, false)
}

/// The extent of a value.
#[derive(Clone, Copy)]
struct Span {
    length: usize,
    /// The position from which to look for the next value.
    next: usize,
}

/// Finds the value at the start of `json`. Returns `None` if there is none, or if it is incomplete
/// and more text may follow.
fn span(json: &[u8], is_all: bool) -> Option<Span> {
    let mut values = serde_json::Deserializer::from_slice(json).into_iter::<IgnoredAny>();
    let Err(error) = values.next()? else {
        return Some(Span { length: values.byte_offset(), next: values.byte_offset() });
    };
    let after = |lines: usize| -> usize {
        json.split_inclusive(|byte| *byte == b'\n').take(lines).map(<[u8]>::len).sum()
    };
    let length = json[..after(error.line())].trim_ascii_end().len().max(1);
    // A value that was cut off only fails on the next line, which may be a valid one.
    let next = if error.is_eof() { json.len() } else { after(error.line().max(2) - 1) };
    (is_all || !error.is_eof()).then_some(Span { length, next })
}

fn line_breaks(text: &[u8]) -> u64 {
    text.iter().filter(|byte| **byte == b'\n').count() as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns each piece's line, and its compact JSON, `?` for a syntax error, or its error.
    fn values(file: impl Read) -> Vec<(u64, String)> {
        let mut values = Values::new(file, 1000);
        let pieces = core::iter::from_fn(|| values.next_piece().unwrap());
        let shown = |text: Result<Vec<u8>, String>| match text {
            Ok(json) => serde_json::from_slice::<serde_json::Value>(&json)
                .map_or("?".into(), |value| format!("{value}")),
            Err(cause) => format!("! {cause}"),
        };
        pieces.map(|Piece { line, text }| (line, shown(text))).collect()
    }

    #[track_caller]
    fn assert_values(file: &str, expected: &[(u64, &str)]) {
        let found = values(file.as_bytes());
        assert_eq!(Vec::from_iter(found.iter().map(|(line, text)| (*line, &**text))), expected);
    }

    #[test]
    fn splits_values_in_any_layout() {
        assert_values("{\"a\":1}\n\n[2,\"}\"]", &[(1, r#"{"a":1}"#), (3, "2"), (3, r#""}""#)]);
        let laid_out = "[\n  {\n    \"a\": 1\n  },\n  {\n\"b\": [\n{\"c\":\n2}]\n}\n]\n";
        assert_values(laid_out, &[(2, r#"{"a":1}"#), (5, r#"{"b":[{"c":2}]}"#)]);
        assert_values("# a hand\r{}\r{}\r", &[(2, "{}"), (3, "{}")]);
        assert_values("```json\n// a hand\n{}\n/* {}\n\n*/ {}\n```\n", &[(3, "{}"), (6, "{}")]);
        assert_values("", &[]);
    }

    #[test]
    fn files_of_notepad_and_powershell_are_read() {
        let saved = "\u{feff}{\"a\": \"é 1.0 😀\"}\r\n{\"b\": 10.0, \"c\": 1.50}\r\n";
        let utf16 = |bytes: fn(u16) -> [u8; 2]| saved.encode_utf16().flat_map(bytes).collect();
        for file in [Vec::from(saved), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
            let expected = [(1, r#"{"a":"é 1.0 😀"}"#.into()), (2, r#"{"b":10,"c":1.5}"#.into())];
            assert_eq!(values(&file[..]), expected);
        }
        assert_eq!(values(&b"{\0}\0"[..]), [(1, format!("! {NOT_TEXT}"))]);
    }

    #[test]
    fn hand_written_json_becomes_plain_wherever_a_window_ends() {
        for typed in [
            "{\"a\": [1, 2,], \"b\": \"x\",\n}",
            "{ // it's \"a}\n\"a\": [1, # ]\r2.0], /* \", \n */ \"b\": \"x\", /**/ // end\n}",
            "\u{a0}{\u{a0}“a”:\u{202f}[1,2],„b“:“x\"}\u{200b}",
            "/* one, {\"c\": 1} */ {\"a\":[1,2],\"b\":\"x\"} /* two */",
        ] {
            for indent in 0..FIRST_WINDOW_BYTES {
                assert_values(&(" ".repeat(indent) + typed), &[(1, r#"{"a":[1,2],"b":"x"}"#)]);
            }
        }
    }

    #[test]
    fn a_long_array_on_one_line_is_split() {
        let file = format!("[{}]", r#"{"a":[1,2]},"#.repeat(READ_BYTES));
        assert_eq!(values(file.as_bytes()), alloc::vec![(1, r#"{"a":[1,2]}"#.into()); READ_BYTES]);
    }

    #[test]
    fn a_broken_value_does_not_consume_later_lines() {
        for broken in ["{\"a\":[1", "{\"a\":\"x", "{\"a\":1,,}", "{\"a\":}", "/ {}", "word"] {
            assert_values(&format!("{broken}\n{{}} // b\n{{}}"), &[(1, "?"), (2, "{}"), (3, "{}")]);
        }
        assert_values("{}\n{\"a\":\n1", &[(1, "{}"), (2, "?")]);
        let open = "! the array that starts here is not closed: the file is incomplete";
        assert_values("\n[{},\n", &[(2, "{}"), (2, open)]);
    }

    #[test]
    fn long_and_endless_input_is_refused() {
        assert_values(&format!("{:?}", "a".repeat(999)), &[(1, "! longer than 1000 bytes")]);
        assert_eq!(values(io::repeat(0)), [(1, format!("! {NOT_TEXT}"))]);
        let gap = "! no JSON value in megabytes of text: check the file name";
        assert_eq!(values(io::repeat(b'9')), [(1, gap.into())]);
    }

    #[test]
    fn unclosed_comment_is_refused() {
        let error =
            "! this comment is not closed: end it with */, or write // to leave out one line";
        for file in ["\n/* a\n{}\n/* b */ {}", "\n/* a", "{\n/* a\n}"] {
            assert_values(file, &[(2, error)]);
        }
    }
}
