//! Repairs text that was copied from a web page, a chat or a word processor.

use alloc::string::String;
use alloc::vec::Vec;

/// A space without width, and the byte order mark of a file that was appended to another.
const INVISIBLE: [char; 2] = ['\u{200b}', '\u{feff}'];
/// Typographic quotes, and the plain one that each stands for.
const QUOTES: [(&str, u8); 5] = [("“", b'"'), ("”", b'"'), ("„", b'"'), ("‘", b'\''), ("’", b'\'')];

/// Replaces Markdown fences, and typographic spaces and quotes, in JSON or TOML. A string in plain
/// quotes stays as it is, up to the end of its line. The rest of the text keeps its position.
pub fn plain(text: &[u8]) -> Vec<u8> {
    let mut plain = text.to_vec();
    // The quote that ends the current string, and whether a typographic one does too.
    let (mut open, mut is_typographic) = (None, false);
    let mut at = 0;
    while let rest @ [byte, ..] = &text[at..] {
        let mut length = 1;
        match (*byte, open) {
            (b'\r', _) if !rest.starts_with(b"\r\n") => (plain[at], open) = (b'\n', None),
            (b'\n', _) => open = None,
            (b'\\', Some(b'"')) if matches!(rest.get(1), Some(b'"' | b'\\')) => length = 2,
            (b'"' | b'\'', None) => (open, is_typographic) = (Some(*byte), false),
            (_, Some(quote)) if *byte == quote => open = None,
            (b'`' | b'~', None) if rest.starts_with(&[*byte; 3]) => {
                length = fence_length(rest);
                plain[at..at + length].fill(b' ');
            }
            (b'`', None) => plain[at] = b' ',
            (0x80.., _) => {
                let is_next = |symbol: &str| rest.starts_with(symbol.as_bytes());
                let start = rest[..rest.len().min(4)].utf8_chunks().next();
                let symbol = start.and_then(|chunk| chunk.valid().chars().next());
                let space =
                    symbol.filter(|symbol| symbol.is_whitespace() || INVISIBLE.contains(symbol));
                match (QUOTES.into_iter().find(|(symbol, _)| is_next(symbol)), space, open) {
                    (Some((_, quote)), _, None) => {
                        plain[at..at + 3].copy_from_slice(&[b' ', b' ', quote]);
                        (open, is_typographic) = (Some(quote), true);
                    }
                    (Some((_, quote)), _, Some(end)) if is_typographic && quote == end => {
                        plain[at..at + 3].copy_from_slice(&[quote, b' ', b' ']);
                        open = None;
                    }
                    (None, Some(space), None) => plain[at..at + space.len_utf8()].fill(b' '),
                    _ => {}
                }
            }
            _ => {}
        }
        at += length;
    }
    plain
}

/// The length of the fence at the start of `text`, with the name of its language.
fn fence_length(text: &[u8]) -> usize {
    let marks = text.iter().take_while(|byte| **byte == text[0]).count();
    let name = marks + text[marks..].iter().take_while(|byte| **byte == b' ').count();
    let is_in_name = |byte: &&u8| byte.is_ascii_alphanumeric() || **byte == b'-';
    let end = name + text[name..].iter().take_while(is_in_name).count();
    // After a space, a word that does not end the line belongs to the content.
    let ends_line = matches!(text.get(end), None | Some(b'\r' | b'\n'));
    if name == marks || ends_line { end } else { marks }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_text_outside_of_plain_strings_changes() {
        let plain = |text: &str| String::from_utf8(plain(text.as_bytes())).unwrap();
        assert_eq!(
            plain("```toml\na\u{a0}=“it’s” # it's\rc = [‘d’]\r\n~~~"),
            "       \na  =  \"it’s\"   # it's\nc = [  'd'  ]\r\n   "
        );
        assert_eq!(plain("``` json-lines\n[\u{2003}1]"), "              \n[   1]");
        assert_eq!(plain("``` deny = [`all`]"), "    deny = [ all ]");
        let valid = "a = \"\\\"\u{a0}“`\"\nb = ['D:\\', '’']\nc = \"\\é";
        assert_eq!(plain(valid), valid);
    }

    #[test]
    fn only_an_enclosing_fence_is_removed() {
        assert_eq!(without_fence("\n```toml\na\n```\nb\n ``` \n"), "\n\na\n```\nb\n\n");
        assert_eq!(without_fence("```pass 10\nabc"), "```pass 10\nabc");
    }
}
