//! Files that hold one JSON value, such as house rules.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::de::IgnoredAny;

use super::{Piece, Values, blank_notes, decoded, repeated_key_warning};

/// The only JSON value of a file.
#[doc(hidden)]
pub struct Document {
    /// The value, without [notes](blank_notes). It keeps its line numbers.
    pub json: Vec<u8>,
    /// Warnings about a repeated key and about ambiguous text.
    pub warnings: Vec<String>,
}

impl Document {
    /// Reads a file, or returns `None` if it has no value.
    pub fn read(file: &[u8], max_bytes: usize) -> Result<Option<Self>, String> {
        // The rest of a fence's line can also be a title, so it counts only if it is the value.
        let inline = without_fence_marks(file).map(|text| Self::parse(text.as_bytes(), max_bytes));
        match inline {
            Some(Ok(Some(document))) if is_valid(&document.json) => Ok(Some(document)),
            inline => match Self::parse(file, max_bytes)? {
                None => inline.unwrap_or(Ok(None)),
                document => Ok(document),
            },
        }
    }

    fn parse(file: &[u8], max_bytes: usize) -> Result<Option<Self>, String> {
        let memory = "reading memory cannot fail";
        let mut values = Values::new(file, max_bytes).expect(memory).with_warnings();
        let Some(Piece { line, text }) = values.next_piece().expect(memory) else {
            return Ok(None);
        };
        let mut json: Vec<u8> = (1..line).map(|_| b'\n').chain(text?).collect();
        blank_notes(&mut json);
        // An error in the value is the more likely cause of what seems to follow it.
        if let Some(next) = values.next_piece().expect(memory).filter(|_| is_valid(&json)) {
            let cause = next.text.err().unwrap_or_else(|| "unexpected text after the JSON".into());
            return Err(format!("{cause} (line {})", next.line));
        }
        let mut warnings = values.take_warnings();
        warnings.extend(repeated_key_warning(&json));
        Ok(Some(Self { json, warnings }))
    }
}

/// Returns the only JSON value of a file, without [notes](blank_notes), or `None` if it has none.
/// The value keeps its line numbers.
pub fn single_value(file: &[u8], max_bytes: usize) -> Result<Option<Vec<u8>>, String> {
    Ok(Document::read(file, max_bytes)?.map(|document| document.json))
}

fn is_valid(json: &[u8]) -> bool {
    serde_json::from_slice::<IgnoredAny>(json).is_ok()
}

/// Removes the opening marks and the language of a Markdown fence, if `file` starts with one.
fn without_fence_marks(file: &[u8]) -> Option<String> {
    const MARKS: [char; 2] = ['`', '~'];
    let text = String::from_utf8(decoded(file)).ok()?;
    let (blank, fenced) = text.split_once(MARKS).filter(|(before, _)| before.trim().is_empty())?;
    let content = fenced.trim_start_matches(MARKS).trim_start_matches(char::is_alphanumeric);
    Some(format!("{blank}{content}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn single(file: &str) -> Result<Option<Vec<u8>>, String> {
        single_value(file.as_bytes(), 100)
    }

    #[test]
    fn single_value_keeps_its_lines_and_stands_alone() {
        assert_eq!(single("```\n\n{/*\n*/}\n```"), Ok(Some(b"\n\n{\n  }".to_vec())));
        assert_eq!(single("# nothing"), Ok(None));
        assert_eq!(single("{}\n{}"), Err("unexpected text after the JSON (line 2)".into()));
    }

    #[test]
    fn value_may_share_a_line_with_its_fence() {
        for file in ["\n```{}```", "\n`{}`", "\n```json {}\n```", "~~~json\n{}\n~~~", "```{r}\n{}"]
        {
            assert_eq!(single(file), Ok(Some(b"\n{}".to_vec())), "{file}");
        }
    }
}
