//! Lenient parsing of text and JSON files saved by editors and spreadsheets. Accepts byte order
//! marks, UTF-16, pretty-printed or line-delimited values, an optional enclosing array, comments,
//! trailing commas, typographic spaces and quotes, Markdown fences, and `10.0` for 10.

mod document;
mod keys;

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use std::io::{self, BufRead, BufReader, Read};

use encoding_rs_io::DecodeReaderBytesBuilder;
use serde_json::Value;
use zeroize::Zeroizing;

pub use document::single_value;
pub(crate) use keys::is_note;
pub use keys::{blank_notes, check, grouped_decimal};

/// The most bytes that are skipped between two values, so that an endless input is refused.
const GAP_BYTES: usize = 4 << 20;
pub(crate) const NOT_TEXT: &str = "it is not a text file: check the file name, or save it as UTF-8";
/// Typographic spaces and the byte order mark.
const SPACES: [&str; 5] = ["\u{a0}", "\u{2009}", "\u{200b}", "\u{202f}", "\u{feff}"];
const QUOTES: [&str; 4] = ["\"", "“", "”", "„"];

/// A reader that splits a file into JSON values.
pub struct Values<R> {
    input: Decoded<R>,
    /// The 1-based line number of the next byte.
    line: u64,
    /// The line on which the enclosing array starts, if one is open.
    list: Option<u64>,
    max_bytes: usize,
    rest: RestOfLine,
    /// Whether the input was refused as a whole.
    is_refused: bool,
}

/// The meaning of the rest of the current line, between values.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RestOfLine {
    Values,
    /// A line comment, or part of a value that is too long.
    Ignored,
    /// Text after a fence or a block comment, which is ignored up to the next object.
    Prose,
}

/// The unparsed text of one value.
pub struct Piece {
    /// The line on which the value starts.
    pub line: u64,
    /// The text, or the reason why it could not be read.
    pub text: Result<Vec<u8>, String>,
}

impl<R: BufRead> Values<R> {
    /// Creates a reader that limits each value to `max_bytes`.
    pub fn new(input: R, max_bytes: usize) -> io::Result<Self> {
        let input = Decoded::new(input)?;
        let rest = RestOfLine::Values;
        Ok(Self { input, line: 1, list: None, max_bytes, rest, is_refused: false })
    }

    /// Reads the next value, or returns `None` at the end of the input. Binary data, or megabytes
    /// without a value, end the input with an error piece.
    pub fn next_piece(&mut self) -> io::Result<Option<Piece>> {
        if self.is_refused {
            return Ok(None);
        }
        let start = self.input.position;
        loop {
            match self.input.peek()? {
                None => {
                    let cut = "the array that starts here is not closed: the file is incomplete";
                    return Ok(self.list.take().map(|line| Piece { line, text: Err(cut.into()) }));
                }
                Some(0) => return Ok(Some(self.refuse(NOT_TEXT))),
                Some(_) if self.input.position - start >= GAP_BYTES as u64 => {
                    return Ok(Some(self.refuse("no JSON value in 4 MiB: check the file name")));
                }
                Some(b'\n' | b'\r') => {
                    self.rest = RestOfLine::Values;
                }
                Some(_) if self.rest == RestOfLine::Ignored => {}
                Some(b'/' | b'#') if self.input.eat(&["//", "#"])? => {
                    self.rest = RestOfLine::Ignored;
                    continue;
                }
                Some(b'[') if self.list.is_none() => self.list = Some(self.line),
                Some(b']') if self.list.is_some() => self.list = None,
                Some(b'/') if self.block_comment()?.is_some() => {
                    self.rest = RestOfLine::Prose;
                    continue;
                }
                Some(b'/') if self.input.eat(&["/*"])? => {
                    let unclosed = "this comment is not closed: end it with */, or write // to \
                                    leave out one line";
                    return Ok(Some(self.refuse(unclosed)));
                }
                Some(b'`' | b'~') if self.input.eat(&["`", "~~~"])? => {
                    self.rest = RestOfLine::Prose;
                    continue;
                }
                Some(0x80..) if self.input.eat(&SPACES)? => continue,
                Some(byte) if byte.is_ascii_whitespace() || byte == b',' => {}
                Some(byte) if self.rest == RestOfLine::Prose && byte != b'{' => {}
                Some(_) => break,
            }
            self.bump()?;
        }
        let line = self.line;
        let mut text = self.value()?;
        blank_zero_decimals(&mut text);
        let fits = text.len() <= self.max_bytes;
        self.rest = if fits { RestOfLine::Values } else { RestOfLine::Ignored };
        let too_long = || format!("longer than {} bytes", self.max_bytes);
        Ok(Some(Piece { line, text: if fits { Ok(text) } else { Err(too_long()) } }))
    }

    /// Reads up to the bracket that closes the value, or to the end of the line if none is open.
    /// Comments and trailing commas become spaces, and typographic spaces and quotes plain ones.
    fn value(&mut self) -> io::Result<Vec<u8>> {
        let (mut text, mut last) = (Vec::new(), b' ');
        let mut depth = 0_usize;
        // The position of the last comma, if it follows a value and nothing follows it.
        let mut comma = None;
        while text.len() <= self.max_bytes
            && let Some(mut byte) = self.input.peek()?
        {
            match byte {
                b'\n' if depth == 0 => break,
                b'#' | b'/' if depth > 0 && self.comment(&mut text)? => continue,
                0x80.. if self.input.eat(&SPACES)? => {
                    text.push(b' ');
                    continue;
                }
                b'"' | 0x80.. if self.input.eat(&QUOTES)? => {
                    if !self.string(&mut text, byte != b'"')? {
                        break;
                    }
                    byte = b'"';
                }
                _ => {
                    self.bump()?;
                    text.push(byte);
                }
            }
            match byte {
                b'{' | b'[' => depth += 1,
                b'}' | b']' => {
                    if let Some(comma) = comma {
                        text[comma] = b' ';
                    }
                    depth = depth.saturating_sub(1);
                    if depth == 0 {
                        break;
                    }
                }
                // A `{` where no nested value is allowed starts a new value: this one is truncated.
                b'\n' if !b":,[".contains(&last) && self.input.peek()? == Some(b'{') => break,
                _ => {}
            }
            if !byte.is_ascii_whitespace() {
                comma = (byte == b',' && !b":,[{".contains(&last)).then(|| text.len() - 1);
                last = byte;
            }
        }
        Ok(text)
    }

    /// Appends the string whose opening quote was just read, and returns whether it is closed on
    /// its line. Only a string that opens with a typographic quote can close with one.
    fn string(&mut self, text: &mut Vec<u8>, is_typographic: bool) -> io::Result<bool> {
        text.push(b'"');
        let mut is_escaped = false;
        while text.len() <= self.max_bytes
            && let Some(byte) = self.input.peek()?.filter(|byte| *byte != b'\n')
        {
            if !is_escaped && (byte == b'"' || is_typographic) && self.input.eat(&QUOTES)? {
                text.push(b'"');
                return Ok(true);
            }
            self.bump()?;
            text.push(byte);
            is_escaped = !is_escaped && byte == b'\\';
        }
        Ok(false)
    }

    /// Appends a blank for the comment that starts here, and returns whether there is one.
    fn comment(&mut self, text: &mut Vec<u8>) -> io::Result<bool> {
        if let Some(blank) = self.block_comment()? {
            text.extend(blank);
            return Ok(true);
        }
        if !self.input.eat(&["//", "#"])? {
            return Ok(false);
        }
        text.push(b' ');
        while text.len() <= self.max_bytes
            && self.input.peek()?.is_some_and(|byte| !b"\r\n".contains(&byte))
        {
            self.bump()?;
            text.push(b' ');
        }
        Ok(true)
    }

    /// Reads a `/* … */` comment and returns a blank with the same lines. Reads nothing unless it
    /// is closed before the next one opens.
    fn block_comment(&mut self) -> io::Result<Option<Vec<u8>>> {
        if !self.input.eat(&["/*"])? {
            return Ok(None);
        }
        let (line, mut read) = (self.line, Vec::new());
        while !read.ends_with(b"*/") {
            let has_room = read.len() < self.max_bytes.min(GAP_BYTES) && !read.ends_with(b"/*");
            let Some(byte) = self.input.peek()?.filter(|_| has_room) else {
                self.input.unread(&read);
                self.input.unread(b"/*");
                self.line = line;
                return Ok(None);
            };
            self.bump()?;
            read.push(byte);
        }
        read.iter_mut().filter(|byte| **byte != b'\n').for_each(|byte| *byte = b' ');
        Ok(Some(read))
    }

    fn refuse(&mut self, reason: &str) -> Piece {
        self.is_refused = true;
        Piece { line: self.line, text: Err(reason.into()) }
    }

    fn bump(&mut self) -> io::Result<()> {
        let byte = self.input.peek()?;
        self.input.bump();
        // CR, LF and CRLF each count as one line break.
        if byte == Some(b'\n') || byte == Some(b'\r') && self.input.peek()? != Some(b'\n') {
            self.line += 1;
        }
        Ok(())
    }
}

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

/// Empties the lines of a Markdown code fence around `text`.
pub fn without_fence(text: &str) -> String {
    let is_fence = |line: &str| {
        let marks = line.trim().trim_end_matches(char::is_alphanumeric).trim_end();
        marks.len() >= 3 && marks.bytes().all(|mark| b"`~".contains(&mark))
    };
    let mut lines: Vec<&str> = text.split('\n').collect();
    let mut filled = lines.iter_mut().filter(|line| !line.trim().is_empty());
    for line in [filled.next(), filled.next_back()].into_iter().flatten() {
        if is_fence(line) {
            *line = "";
        }
    }
    lines.join("\n")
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

/// Replaces an all-zero fraction, as in `10.0`, with spaces, which preserves column numbers.
/// `1.000` stays, so that [`check`] refuses it.
fn blank_zero_decimals(json: &mut [u8]) {
    let (mut in_string, mut is_escaped, mut at) = (false, false, 0);
    while at < json.len() {
        let byte = json[at];
        if in_string {
            in_string = is_escaped || byte != b'"';
            is_escaped = !is_escaped && byte == b'\\';
        } else if byte == b'"' {
            in_string = true;
        } else if byte == b'.' && at > 0 && json[at - 1].is_ascii_digit() {
            let zeros = json[at + 1..].iter().take_while(|digit| **digit == b'0').count();
            let end = at + 1 + zeros;
            let continues = json.get(end).is_some_and(|next| next.is_ascii_alphanumeric());
            let digits = json[..at].iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
            let number = str::from_utf8(&json[at - digits..end]).expect("it is ASCII");
            if zeros > 0 && !continues && grouped_decimal(number).is_none() {
                json[at..end].fill(b' ');
            }
            at = end;
            continue;
        }
        at += 1;
    }
}

/// A reader that can put bytes back.
struct Decoded<R> {
    input: BufReader<encoding_rs_io::DecodeReaderBytes<R, Vec<u8>>>,
    /// Bytes that were read ahead, in reverse order.
    ahead: Vec<u8>,
    /// The number of bytes consumed.
    position: u64,
}

impl<R: BufRead> Decoded<R> {
    fn new(input: R) -> io::Result<Self> {
        Ok(Self { input: BufReader::new(decoding().build(input)), ahead: Vec::new(), position: 0 })
    }

    /// Returns the next byte without consuming it.
    fn peek(&mut self) -> io::Result<Option<u8>> {
        if let Some(byte) = self.ahead.last() {
            return Ok(Some(*byte));
        }
        Ok(self.input.fill_buf()?.first().copied())
    }

    fn bump(&mut self) {
        self.position += 1;
        if self.ahead.pop().is_none() {
            self.input.consume(1);
        }
    }

    /// Consumes one of `texts` if it comes next. Waits for input only after a partial match.
    fn eat(&mut self, texts: &[&str]) -> io::Result<bool> {
        for text in texts.iter().map(|text| text.as_bytes()) {
            let mut matched = 0;
            while matched < text.len() && self.peek()? == Some(text[matched]) {
                self.bump();
                matched += 1;
            }
            if matched == text.len() {
                return Ok(true);
            }
            self.unread(&text[..matched]);
        }
        Ok(false)
    }

    /// Puts back the bytes that were consumed last.
    fn unread(&mut self, bytes: &[u8]) {
        self.position -= bytes.len() as u64;
        self.ahead.extend(bytes.iter().rev());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(file: &[u8]) -> Vec<(u64, String)> {
        let mut values = Values::new(file, 100).unwrap();
        let mut found = Vec::new();
        while let Some(Piece { line, text }) = values.next_piece().unwrap() {
            let text = text.map(|text| String::from_utf8(text).unwrap());
            let text = text.map(|text| text.split_whitespace().collect::<String>());
            found.push((line, text.unwrap_or_else(|error| format!("! {error}"))));
        }
        found
    }

    #[test]
    fn splits_values_in_any_layout() {
        let lines = values(b"{\"a\":1}\n\n{\"b\":[2,\"}\"]}\n");
        assert_eq!(lines, [(1, r#"{"a":1}"#.into()), (3, r#"{"b":[2,"}"]}"#.into())]);
        let laid_out = b"[\n  {\n    \"a\": 1\n  },\n  {\n\"b\": [\n{\"c\":\n2}]\n}\n]\n";
        assert_eq!(values(laid_out), [(2, r#"{"a":1}"#.into()), (5, r#"{"b":[{"c":2}]}"#.into())]);
        assert_eq!(values(b"{\"a\":1}\r{\"b\":2}\r")[1].0, 2);
        assert_eq!(values(b"```json\n// a hand\n{\"a\":1}\n```\n"), [(3, r#"{"a":1}"#.into())]);
        assert_eq!(values(b""), []);
    }

    #[test]
    fn truncated_value_does_not_consume_later_values() {
        let cut = values(b"{\"a\":[1\n{\"b\":2}\n\"x\n{\"c\":3}");
        let texts: Vec<&str> = cut.iter().map(|(_, text)| text.as_str()).collect();
        assert_eq!(texts, [r#"{"a":[1"#, r#"{"b":2}"#, "\"x", r#"{"c":3}"#]);
        let open = values(b"\n[{\"a\":1},\n");
        assert_eq!((open.len(), open[1].0), (2, 2));
        assert!(open[1].1.contains("incomplete"), "{}", open[1].1);
        let long = values(format!("{}\n{{}}", "9".repeat(200)).as_bytes());
        assert_eq!(long, [(1, "! longer than 100 bytes".into()), (2, "{}".into())]);
    }

    #[test]
    fn endless_input_is_refused() {
        let errors = |byte| {
            let mut values = Values::new(io::BufReader::new(io::repeat(byte)), 100).unwrap();
            let pieces = core::iter::from_fn(|| values.next_piece().unwrap());
            pieces.map(|piece| piece.text.unwrap_err()).collect::<Vec<_>>()
        };
        let gap = "no JSON value in 4 MiB: check the file name";
        assert_eq!(errors(0), [NOT_TEXT]);
        assert_eq!(errors(b'9'), ["longer than 100 bytes", gap]);
        for byte in [0, b'9'] {
            let read = lines(io::BufReader::new(io::repeat(byte)), 100);
            assert_eq!(read.map(|line| line.is_ok()).collect::<Vec<_>>(), [false]);
        }
    }

    #[test]
    fn hand_written_json_becomes_plain() {
        for typed in [
            "{\"a\": [1, 2,], \"b\": \"x\",\n}",
            "{ // it's \"a}\n\"a\": [1, # ]\r2], /* \" */ \"b\": \"x\", /**/ // end\n}",
            "\u{a0}{\u{a0}“a”:\u{202f}[1,2],„b“:“x\"}\u{200b}",
            "/* one\n{\"c\": 1} */ {\"a\":[1,2],\"b\":\"x\"} /* two */",
        ] {
            let texts: Vec<_> = values(typed.as_bytes()).into_iter().map(|it| it.1).collect();
            assert_eq!(texts, [r#"{"a":[1,2],"b":"x"}"#], "{typed}");
        }
    }

    #[test]
    fn strings_and_missing_values_are_not_repaired() {
        for json in [r##"{"a":"//#/*,}“é”\",]"}"##, r#"{"a":[,]}"#, r#"{"a":1,,}"#, r#"{"a":,}"#]
        {
            assert_eq!(values(json.as_bytes()), [(1, json.into())]);
        }
    }

    #[test]
    fn object_after_a_comment_or_fence_is_read() {
        for start in ["/* a */", "/* a */ then", "/* a */,", "/* a */ b /* {} */", "```json", "~~~"]
        {
            let file = format!("{start} {{\"a\": 1}}");
            assert_eq!(values(file.as_bytes()), [(1, r#"{"a":1}"#.into())], "{file}");
        }
        for start in ["//", "#", "/* a */ #", "/* a */, //"] {
            assert_eq!(values(format!("{start} {{}}").as_bytes()), [], "{start}");
        }
        assert_eq!(values(b"/* --- */ first hand\n{}"), [(2, "{}".into())]);
        assert_eq!(values(b"[{} /* a */, {} /* b */ ,]").len(), 2);
    }

    #[test]
    fn unclosed_comment_is_refused() {
        let error =
            "! this comment is not closed: end it with */, or write // to leave out one line";
        assert_eq!(values(b"\n/* a\n{}\n/* b */ {}"), [(2, error.into())]);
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

    #[test]
    fn only_an_enclosing_fence_is_removed() {
        assert_eq!(without_fence("\n```toml\na\n```\nb\n ``` \n"), "\n\na\n```\nb\n\n");
        assert_eq!(without_fence("```pass 10\nabc"), "```pass 10\nabc");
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
    fn a_carriage_return_ends_a_comment() {
        assert_eq!(values(b"# a hand\r{}\r"), [(2, "{}".into())]);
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
    fn encodings_and_zero_decimals_are_read() {
        let text = "{\"n\":10.0,\"x\":\"é 1.0 😀\",\"f\":1.50,\"e\":1.0e3}";
        let plain = "{\"n\":10  ,\"x\":\"é 1.0 😀\",\"f\":1.50,\"e\":1.0e3}";
        let mut blanked = text.as_bytes().to_vec();
        blank_zero_decimals(&mut blanked);
        assert_eq!(String::from_utf8(blanked).unwrap(), plain);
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
