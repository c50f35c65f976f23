//! Receipt files as editors, shells and chats leave them. The web page, which is built without
//! `std`, does not include this module.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use bitcraps_protocol::consensus::Decided;
use bitcraps_protocol::receipt::{MAGIC, ParseReceiptError, Receipt};
use bitcraps_protocol::wire::is_cut_short;
use serde::de::IgnoredAny;

use super::INCOMPLETE;
use crate::saved_text::decoded;
use crate::{ReceiptView, user_file};

/// The start of a binary receipt of any version.
const BINARY: &[u8] = b"bitcraps receipt ";

/// Parses the JSON form. Returns `None` for any other file.
pub(super) fn json(file: &[u8]) -> Result<Option<ReceiptView>, String> {
    if file.starts_with(BINARY) {
        return Ok(None);
    }
    let mut text = decoded(file);
    if text.starts_with(BINARY) {
        let cause = "this binary receipt was saved as text, which damaged it. Copy the file \
                     itself, or use the output of `bitcraps receipt --json`";
        return Err(cause.into());
    }
    // Mail wraps long lines, and JSON never needs a line break.
    text.retain(|byte| !matches!(byte, b'\r' | b'\n'));
    let text = text.trim_ascii();
    let text = text.strip_prefix(b"```json").or(text.strip_prefix(b"```")).unwrap_or(text);
    let text = text.strip_suffix(b"```").unwrap_or(text).trim_ascii();
    if !text.starts_with(b"{") {
        return Ok(None);
    }
    // A chat may mark the cut with an ellipsis.
    let kept = text.strip_suffix("…".as_bytes()).or(text.strip_suffix(b"...")).unwrap_or(text);
    if serde_json::from_slice::<IgnoredAny>(kept).is_err_and(|error| error.is_eof()) {
        return Err(INCOMPLETE.into());
    }
    user_file::json(text).map(Some)
}

/// Explains why `bytes` are not a binary receipt.
pub(super) fn cause(bytes: &[u8], error: ParseReceiptError) -> String {
    let is_cut = match (error, bytes.strip_prefix(MAGIC)) {
        (ParseReceiptError::Magic, _) => {
            bytes.len() < MAGIC.len() && bytes.iter().zip(BINARY).all(|(one, other)| one == other)
        }
        (ParseReceiptError::Malformed(_), Some(fields)) => is_cut_short::<Receipt>(fields),
        (ParseReceiptError::Malformed(_), None) => {
            is_cut_short::<(Vec<Decided>, Receipt)>(&bytes[MAGIC.len()..])
        }
    };
    if is_cut { INCOMPLETE.into() } else { error.to_string() }
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use bitcraps_protocol::chain::Genesis;
    use bitcraps_protocol::receipt::{Asked, Trust};

    use super::*;
    use crate::{VerdictView, check};

    fn golden(name: &str) -> Vec<u8> {
        std::fs::read(format!("../../protocol/src/receipt/golden/{name}")).unwrap()
    }

    fn verdict(file: &[u8]) -> VerdictView {
        let genesis = Genesis::decode(&golden("3.genesis")).unwrap();
        check(file, Trust::Genesis(&genesis), &Asked::default())
    }

    fn golden_json() -> String {
        serde_json::to_string(&verdict(&golden("3.receipt")).shows.unwrap()).unwrap()
    }

    #[test]
    fn json_from_an_editor_or_a_chat_verifies() {
        let json = golden_json();
        let marked = format!("\u{feff}{json}\r\n");
        let lines: Vec<&[u8]> = json.as_bytes().chunks(76).collect();
        for file in [
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.into_bytes(),
            format!("\n ```json\n{json}\n```\n").into_bytes(),
            lines.join(&b"\r\n"[..]),
        ] {
            assert_eq!(verdict(&file), verdict(&golden("3.receipt")));
        }
        assert!(!verdict(format!("{json}\n{json}").as_bytes()).holds);
    }

    #[test]
    fn a_cut_receipt_of_any_form_is_called_incomplete() {
        let why = |file: &[u8]| verdict(file).failed.unwrap().why;
        let json = golden_json();
        for file in [golden("1.receipt"), golden("3.receipt"), json.clone().into_bytes()] {
            for length in (0..file.len()).step_by(97).chain([5, 18, file.len() - 1]) {
                assert_eq!(why(&file[..length]), INCOMPLETE, "{length}");
            }
        }
        assert_eq!(why(format!("{}…\n", &json[..12]).as_bytes()), INCOMPLETE);
        assert_eq!(why(b"pass 10"), ParseReceiptError::Magic.to_string());
        assert!(
            why(&[b"\xef\xbb\xbf", &golden("3.receipt")[..]].concat()).contains("saved as text")
        );
    }
}
