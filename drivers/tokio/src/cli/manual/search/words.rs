//! Splits Markdown into words, and reduces a word to the stem that its other forms share.

use rust_stemmers::{Algorithm, Stemmer};

/// The word that stands for the dashes of an option, so that `--fair` differs from "fair".
pub(super) const DASHES: &str = "--";

/// Returns the words of lowercase Markdown.
pub(super) fn split(text: &str) -> Vec<&str> {
    let mut words = Vec::new();
    for_each(text, |word| words.push(word));
    words
}

/// Returns the stems of the words of lowercase Markdown.
pub(super) fn stems(text: &str) -> Vec<String> {
    split(text).into_iter().map(stem).collect()
}

pub(super) fn stem(word: &str) -> String {
    Stemmer::create(Algorithm::English).stem(word).into_owned()
}

/// Visits the words of lowercase Markdown, except articles and the targets of links.
///
/// Every byte of the manual passes through here, and this crate is not optimised: a plain loop is
/// several times faster than `split`.
pub(super) fn for_each<'a>(text: &'a str, mut visit: impl FnMut(&'a str)) {
    let mut visit = |word: &'a str| {
        // Without them, "end my game" and "End the game" are the same phrase.
        if !matches!(word.as_bytes(), b"a" | b"an" | b"the" | b"my" | b"your") {
            visit(word);
        }
    };
    let bytes = text.as_bytes();
    let (mut start, mut at, mut is_in_target) = (0, 0, false);
    let length = bytes.len();
    while at < length {
        let byte = bytes[at];
        if !matches!(byte, b'a'..=b'z' | b'0'..=b'9') {
            if start < at && !is_in_target {
                visit(&text[start..at]);
            }
            match byte {
                b'(' => is_in_target = at > 0 && bytes[at - 1] == b']',
                b')' | b' ' => is_in_target = false,
                b'-' if !is_in_target && matches!(bytes[at..], [_, b'-', b'a'..=b'z', ..]) => {
                    visit(DASHES);
                }
                _ => {}
            }
            start = at + 1;
        }
        at += 1;
    }
    if start < length {
        visit(&text[start..]);
    }
}
