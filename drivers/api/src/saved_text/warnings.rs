//! The [ambiguities](crate::ambiguity) of a JSON text, with their lines.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::keys::members;
use crate::ambiguity::{self, QUOTE_CHARS, read_as};
use crate::user_text;

/// The maximum number of warnings about one text. Later ones are dropped.
const MAX_WARNINGS: usize = 20;

/// Returns the warnings about the values of plain JSON, such as the body of a request.
#[doc(hidden)]
pub fn ambiguities(json: &[u8]) -> Vec<String> {
    let mut warnings = Warnings::default();
    warnings.check_value(1, json);
    warnings.take()
}

/// A collector that reports each warning once, at its first line.
#[derive(Default)]
pub(super) struct Warnings {
    seen: Vec<String>,
    pending: Vec<String>,
    /// The start of the JSON in the line that is being skipped, from its first `{`.
    skipped: Vec<u8>,
}

impl Warnings {
    /// Checks the members of a value that starts on `line`.
    pub(super) fn check_value(&mut self, mut line: u64, json: &[u8]) {
        let mut counted = 0;
        for (key, value) in members(json) {
            if let Some(warning) = ambiguity::member(key, &json[value.clone()]) {
                let lines = json[counted..value.start].split(|byte| *byte == b'\n');
                line += lines.skip(1).count() as u64;
                counted = value.start;
                let key = user_text::line(&String::from_utf8_lossy(key));
                self.add(line, format!("{key}: {warning}"));
            }
        }
    }

    /// Records a byte that is skipped, although it is not marked as a comment.
    pub(super) fn skip(&mut self, byte: u8) {
        let has_room = self.skipped.len() <= QUOTE_CHARS * size_of::<char>();
        if has_room && (byte == b'{' || !self.skipped.is_empty()) {
            self.skipped.push(byte);
        }
    }

    /// Warns if the bytes that were skipped on `line` look like an object.
    pub(super) fn end_line(&mut self, line: u64) {
        let skipped = core::mem::take(&mut self.skipped);
        if skipped.contains(&b':') {
            let text = String::from_utf8_lossy(&skipped);
            let taken = "part of the comment or fence before it";
            self.add(line, read_as(text.trim_end(), taken, "move it to its own line to use it"));
        }
    }

    pub(super) fn unclosed_comment(&mut self, line: u64) {
        let advice = "close it with */ to leave out the lines below, or write //";
        self.add(line, read_as("/*", "a comment of one line", advice));
    }

    pub(super) fn take(&mut self) -> Vec<String> {
        core::mem::take(&mut self.pending)
    }

    fn add(&mut self, line: u64, warning: String) {
        if self.seen.len() < MAX_WARNINGS && !self.seen.contains(&warning) {
            self.pending.push(format!("line {line}: {warning}"));
            self.seen.push(warning);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::Values;
    use super::*;

    /// Returns the number of values, and the warnings.
    fn read(file: &str) -> (usize, Vec<String>) {
        let mut values = Values::new(file.as_bytes(), 100).unwrap().with_warnings();
        let count = core::iter::from_fn(|| values.next_piece().unwrap()).count();
        (count, values.take_warnings())
    }

    #[test]
    fn value_after_a_comment_is_read() {
        for file in ["[{} /* a */, {}]", "[{}, {} /* a */ ,]", "{} /* a */\u{a0}{}"] {
            assert_eq!(read(file), (2, Vec::new()), "{file}");
        }
    }

    #[test]
    fn skipped_object_causes_a_warning_unless_it_is_marked_as_a_comment() {
        let warning = "line 2: \"{\\\"a\\\": 1}\" is read as part of the comment or fence before \
                       it: move it to its own line to use it";
        for start in ["/* a */ then", "/* a */,", "```json", "~~~", "/"] {
            for end in ["", "\r\n"] {
                let file = format!("{{}}\n{start} {{\"a\": 1}}{end}");
                assert_eq!(read(&file), (1, [warning.into()].into()), "{file}");
            }
        }
        for start in ["//", "#", "/* a */ #", "/* a */ //", "/* a */, //", "```{json}\n#"] {
            assert_eq!(read(&format!("{start} {{\"a\": 1.000}}")), (0, Vec::new()), "{start}");
        }
    }

    #[test]
    fn unclosed_comment_causes_a_warning() {
        let warning = "line 1: \"/*\" is read as a comment of one line: close it with */ to leave \
                       out the lines below, or write //";
        assert_eq!(read("/* not yet\n{}"), (1, [warning.into()].into()));
    }

    #[test]
    fn warnings_name_their_first_line_and_are_bounded() {
        let warning =
            r#"line 3: max: "1.000" is read as 1: write 1000 if the dot separates thousands"#;
        assert_eq!(read(&"\n{\"a\": {\n\"max\": 1.000}}".repeat(3)).1, [warning]);
        let many: Vec<_> = (1..99).map(|max| format!("{{\"max\": {max}.000}}")).collect();
        assert_eq!(read(&many.concat()).1.len(), MAX_WARNINGS);
    }
}
