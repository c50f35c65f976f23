//! Lets `manual` take an option of another command as a word to search for.

use std::ffi::OsString;

use clap::{Arg, Command};

/// Puts a space before each such option, which makes it a value. With clap's
/// `allow_hyphen_values`, a `--json` after the first word would be one too.
pub(super) fn escape_options(root: &Command, mut words: Vec<OsString>) -> Vec<OsString> {
    let mut known: Vec<&Arg> = root.get_arguments().collect();
    let mut is_manual = false;
    let mut at = 1;
    while let Some(word) = words.get(at).map(|word| word.to_string_lossy().into_owned()) {
        let name = word.strip_prefix("--").and_then(|rest| rest.split('=').next());
        match known.iter().find(|option| name.is_some() && option.get_long() == name) {
            Some(option) if !option.get_action().takes_values() || word.contains('=') => {}
            // As in "what does --data-dir do".
            Some(_) if is_manual && words.get(at + 1).is_none_or(is_end_of_question) => {
                words[at] = format!(" {word}").into();
            }
            Some(_) => at += 1,
            None if !is_manual && word == "manual" => {
                is_manual = true;
                known.extend(
                    root.find_subcommand(word).into_iter().flat_map(Command::get_arguments),
                );
            }
            None if !is_manual || word == "--" => break,
            None if word.starts_with('-') && !matches!(&*word, "-h" | "--help") => {
                words[at] = format!(" {word}").into();
            }
            None => {}
        }
        at += 1;
    }
    words
}

fn is_end_of_question(word: &OsString) -> bool {
    word.to_str().is_some_and(|word| matches!(word.trim_end_matches('?'), "do" | "mean"))
}

#[cfg(test)]
mod tests {
    use super::super::Cli;
    use super::*;

    #[test]
    fn only_options_that_manual_cannot_use_become_words() {
        // An underscore marks the added space.
        for expected in [
            "manual _--fair",
            "manual what does _--approve do --text --json",
            "--json --data-dir manual manual _-x _--tournament=3 --log=off",
            "manual restore --data-dir games --help -h",
            "manual what does _--data-dir do?",
            "manual _--config",
            "manual -- --json --fair",
            "host manual --fair",
            "--data-dir manual host --fair",
        ] {
            let line = format!("bitcraps {expected}");
            let typed = line.split(' ').map(|word| word.replace('_', "").into()).collect();
            let escaped: Vec<OsString> =
                line.split(' ').map(|word| word.replace('_', " ").into()).collect();
            assert_eq!(escape_options(&Cli::definition(), typed), escaped);
        }
    }
}
