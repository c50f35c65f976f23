//! Repairs TOML that was copied from a web page, a chat or a word processor.

use bitcraps_api::saved_text::without_fence;

/// Removes a Markdown fence, and replaces typographic spaces and quotes outside of strings and
/// comments. Line numbers stay the same.
pub(super) fn plain(text: &str) -> String {
    let text = without_fence(text);
    let mut plain = String::with_capacity(text.len());
    let mut rest = text.as_str();
    // Repeating a failed search for a closing quote would take quadratic time.
    let mut unclosed = Vec::new();
    while let Some(symbol) = rest.chars().next() {
        let after = &rest[symbol.len_utf8()..];
        let kept = match symbol {
            '#' => rest.find('\n').unwrap_or(rest.len()),
            '"' | '\'' => string_length(rest),
            '“' | '”' | '„' | '‘' | '’' => {
                let (quote, ends) = match symbol {
                    '‘' | '’' => ('\'', ['‘', '’', '\'']),
                    _ => ('"', ['“', '”', '"']),
                };
                plain.push(quote);
                rest = after;
                if unclosed.contains(&quote) {
                    continue;
                }
                if let Some((content, after)) = after.split_once(ends) {
                    plain.push_str(content);
                    plain.push(quote);
                    rest = after;
                } else {
                    unclosed.push(quote);
                }
                continue;
            }
            _ if symbol == '\u{200b}' || symbol.is_whitespace() && !symbol.is_ascii() => {
                plain.push(' ');
                rest = after;
                continue;
            }
            _ => symbol.len_utf8(),
        };
        plain.push_str(&rest[..kept]);
        rest = &rest[kept..];
    }
    plain
}

/// Returns the length of the string that `text` starts with, including its quotes.
fn string_length(text: &str) -> usize {
    let quotes = ["\"\"\"", "'''", "\"", "'"].into_iter().find(|quotes| text.starts_with(quotes));
    let quotes = quotes.expect("the text starts with a quote").as_bytes();
    let (bytes, mut at) = (text.as_bytes(), quotes.len());
    while at < bytes.len() {
        if bytes[at..].starts_with(quotes) {
            return at + quotes.len();
        }
        at += if bytes[at] == b'\\' && quotes[0] == b'"' { 2 } else { 1 };
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_text_outside_of_strings_and_comments_changes() {
        assert_eq!(
            plain("```toml\na\u{a0}=\u{202f}“it’s” # “b\nc = [‘d’]\n```\n"),
            "\na = \"it’s\" # “b\nc = ['d']\n\n"
        );
        let valid = "a = \"\\\"\u{a0}“\"\nb = 'D:\\'\nc = '''\n'\u{a0}’'''\n# it's\u{a0}\n";
        assert_eq!(plain(valid), valid);
        assert!(plain(&"„".repeat(300_000)) == "\"".repeat(300_000));
        assert_eq!(plain("a = \"\\é"), "a = \"\\é");
    }
}
