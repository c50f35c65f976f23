//! Files that hold one JSON value, such as house rules.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::de::IgnoredAny;

use super::{Piece, Values, blank_notes, check};

/// Returns the only JSON value of a file, without [notes](blank_notes), or `None` if it has none.
/// The value keeps its line numbers, and has passed [`check`].
pub fn single_value(file: &[u8], max_bytes: usize) -> Result<Option<Vec<u8>>, String> {
    let memory = "reading memory cannot fail";
    let mut values = Values::new(file, max_bytes);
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
    check(&json).map_err(|(bad, line)| format!("{bad} (line {line})"))?;
    Ok(Some(json))
}

fn is_valid(json: &[u8]) -> bool {
    serde_json::from_slice::<IgnoredAny>(json).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn single(file: &str) -> Result<Option<Vec<u8>>, String> {
        single_value(file.as_bytes(), 100)
    }

    #[test]
    fn single_value_keeps_its_lines_and_stands_alone() {
        assert_eq!(single("```\n\n{/*\n*/}\n```"), Ok(Some(b"\n\n{  \n  }".to_vec())));
        assert_eq!(single("# nothing"), Ok(None));
        assert_eq!(single("{}\n{}"), Err("unexpected text after the JSON (line 2)".into()));
    }

    #[test]
    fn value_may_share_a_line_with_its_fence() {
        for file in ["\n```{}```", "\n`{}`", "\n```json {}\n```", "~~~json\n{}\n~~~"] {
            assert_eq!(single(file), Ok(Some(b"\n{}".to_vec())), "{file}");
        }
    }
}
