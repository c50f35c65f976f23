//! The sanitiser for text that users wrote, such as names, chat and titles, for terminals, logs,
//! spreadsheets and XML.
//!
//! It removes the characters that act instead of being shown: control characters, bidirectional
//! controls and line separators. All scripts, emoji and joiners stay as they are.

use alloc::format;
use alloc::string::String;

/// Returns whether a terminal or viewer would act on `symbol` instead of showing it.
pub fn is_unsafe(symbol: char) -> bool {
    symbol.is_control()
        || matches!(
            u32::from(symbol),
            0x61c | 0x200e | 0x200f | 0x2028..=0x202e | 0x2066..=0x2069 | 0xfffe | 0xffff
        )
}

/// Returns `text` as one line without unsafe characters. Tabs and line breaks become spaces.
pub fn line(text: &str) -> String {
    let safe = |symbol: char| match symbol {
        _ if !is_unsafe(symbol) => Some(symbol),
        _ if symbol.is_whitespace() => Some(' '),
        _ => None,
    };
    text.chars().filter_map(safe).collect()
}

/// Removes unsafe characters from `text`, except `\n` and tabs.
pub fn lines(text: &str) -> String {
    text.chars().filter(|symbol| matches!(symbol, '\n' | '\t') || !is_unsafe(*symbol)).collect()
}

/// Like [`lines`], but replaces each unsafe character with one visible character, for errors that
/// quote a file and point at a column.
pub fn excerpt(text: &str) -> String {
    let replace = |symbol: char| match symbol {
        '\n' => symbol,
        '\t' | '\r' => ' ',
        _ if is_unsafe(symbol) => char::REPLACEMENT_CHARACTER,
        _ => symbol,
    };
    text.chars().map(replace).collect()
}

/// Returns the content of a CSV field: a [`line()`], with an apostrophe before text that a
/// spreadsheet would evaluate as a formula. Quoting is up to the CSV writer.
pub fn cell(text: &str) -> String {
    let text = line(text);
    let is_formula = text.trim_start().starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']);
    if is_formula { format!("'{text}") } else { text }
}

/// Returns a [`line()`] escaped for the content or an attribute of an SVG, XML or HTML element.
pub fn xml(text: &str) -> String {
    let entities = [('&', "&amp;"), ('<', "&lt;"), ('>', "&gt;"), ('"', "&quot;"), ('\'', "&#39;")];
    entities.iter().fold(line(text), |text, (symbol, entity)| text.replace(*symbol, entity))
}

/// Escapes the unsafe characters that JSON allows in strings. The value stays the same.
pub fn json(json: &str) -> String {
    let mut text = String::with_capacity(json.len());
    for symbol in json.chars() {
        if symbol >= ' ' && is_unsafe(symbol) {
            text.push_str(&format!("\\u{:04x}", u32::from(symbol)));
        } else {
            text.push(symbol);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOSTILE: &str = "a\u{202e}b\u{1b}[2J\u{9b}\u{61c}\tc\nd";

    #[test]
    fn unsafe_characters_never_reach_the_output() {
        assert_eq!(line(HOSTILE), "ab[2J c d");
        assert_eq!(lines(HOSTILE), "ab[2J\tc\nd");
        assert_eq!(excerpt(HOSTILE), "a\u{fffd}b\u{fffd}[2J\u{fffd}\u{fffd} c\nd");
        assert_eq!(xml("<a b=\"\u{1b}\">&\u{ffff}"), "&lt;a b=&quot;&quot;&gt;&amp;");
    }

    #[test]
    fn scripts_and_emoji_are_unchanged() {
        for text in ["שלום", "می\u{200c}خواهم", "今天", "👩\u{200d}👧❤\u{fe0f}", "e\u{301}"]
        {
            assert_eq!(line(text), text);
        }
    }

    #[test]
    fn a_formula_is_escaped_even_behind_invisible_characters() {
        let cells = ["=1+1", "\u{202e}@a", "\t-1", "a=1"].map(cell);
        assert_eq!(cells, ["'=1+1", "'@a", "' -1", "a=1"]);
    }

    #[test]
    fn json_keeps_its_value() {
        let escaped = json(&serde_json::to_string(HOSTILE).unwrap());
        assert!(!escaped.contains(is_unsafe), "{escaped}");
        assert_eq!(serde_json::from_str::<String>(&escaped).unwrap(), HOSTILE);
    }
}
