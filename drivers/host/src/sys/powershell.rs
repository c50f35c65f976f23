//! PowerShell's quoting, for commands that people paste on Windows.

/// PowerShell treats the typographic single quotes like the ASCII one.
const SINGLE_QUOTES: [char; 5] = ['\'', '\u{2018}', '\u{2019}', '\u{201a}', '\u{201b}'];

/// Returns `text` as one argument.
pub fn quote(text: &str) -> String {
    let is_plain = |symbol: char| symbol.is_alphanumeric() || r"\/:._-".contains(symbol);
    // PowerShell splits an argument such as `-a.b`.
    if !text.is_empty() && !text.starts_with('-') && text.chars().all(is_plain) {
        return text.into();
    }
    let mut quoted = String::from('\'');
    for symbol in text.chars() {
        if SINGLE_QUOTES.contains(&symbol) {
            quoted.push(symbol);
        }
        quoted.push(symbol);
    }
    quoted + "'"
}

/// Returns the start of a command that runs the program at `path`.
pub fn call(path: &str) -> String {
    let quoted = quote(path);
    // A quoted string alone would only be printed.
    if quoted == path { quoted } else { format!("& {quoted}") }
}

/// Splits a command into words, without its call operator. Returns `None` if a quote is not closed.
pub fn split(line: &str) -> Option<Vec<String>> {
    let line = line.trim_start();
    let mut symbols = line.strip_prefix("& ").unwrap_or(line).chars().peekable();
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    while let Some(symbol) = symbols.next() {
        let quotes: &[char] = match symbol {
            '\'' => &SINGLE_QUOTES,
            '"' => &['"'],
            _ if symbol.is_whitespace() => {
                words.extend(word.take());
                continue;
            }
            _ => {
                word.get_or_insert_default().push(symbol);
                continue;
            }
        };
        let word = word.get_or_insert_default();
        loop {
            let symbol = symbols.next()?;
            if quotes.contains(&symbol) && symbols.next_if(|next| quotes.contains(next)).is_none() {
                break;
            }
            word.push(symbol);
        }
    }
    words.extend(word);
    Some(words)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_are_quoted_only_if_necessary() {
        assert_eq!(quote(r"C:\Users\Zoë\night-1"), r"C:\Users\Zoë\night-1");
        assert_eq!(quote(r"C:\Users\Pat O'Neil\$x"), r"'C:\Users\Pat O''Neil\$x'");
        assert_eq!(quote("a’; b"), "'a’’; b'");
        assert_eq!(call(r"C:\bin\bitcraps.exe"), r"C:\bin\bitcraps.exe");
        assert_eq!(call(r"C:\my bin\bitcraps.exe"), r"& 'C:\my bin\bitcraps.exe'");
    }

    #[test]
    fn a_quoted_command_splits_into_its_words() {
        let words =
            [r"C:\my bin\bitcraps.exe", r"D:\a\", "", "O'Neil’s", "anna#1", "\"x\"", "-a.b"];
        let line = format!("{} {}\r\n", call(words[0]), words.map(quote)[1..].join(" "));
        assert_eq!(split(&line).unwrap(), words);
        assert_eq!(split(r#"admit "anna b""#).unwrap(), ["admit", "anna b"]);
        assert_eq!(split("admit O'Neil"), None);
    }
}
