//! Splits Markdown into words, and reduces a word to the stem that its other forms share.

use rust_stemmers::{Algorithm, Stemmer};

/// The word that stands for the dashes of an option, so that `--fair` differs from "fair".
pub(super) const DASHES: &str = "--";

/// Returns the words of lowercase Markdown.
pub(super) fn split(text: &str) -> Vec<&str> {
    let mut words = Vec::new();
    for_each(text, |word| words.push(as_text(word)));
    words
}

/// Returns the stems of the words of lowercase Markdown.
pub(super) fn stems(text: &str) -> Vec<String> {
    split(text).into_iter().map(stem).collect()
}

pub(super) fn stem(word: &str) -> String {
    Stemmer::create(Algorithm::English).stem(word).into_owned()
}

/// Returns a word of [`for_each`] as text.
pub(super) fn as_text(word: &[u8]) -> &str {
    str::from_utf8(word).expect("words are ASCII")
}

/// Returns `text` in lowercase.
///
/// `to_ascii_lowercase` would be compiled into this crate, which is not optimised. `to_lowercase`
/// is fast only up to the first letter that is not ASCII, so it gets short pieces.
pub(super) fn lowercase(mut text: &str) -> String {
    const PIECE_BYTES: usize = 256;
    let mut lowercase = String::with_capacity(text.len());
    while !text.is_empty() {
        let (piece, rest) = text.split_at(text.floor_char_boundary(PIECE_BYTES));
        lowercase.push_str(&piece.to_lowercase());
        text = rest;
    }
    lowercase
}

/// Visits the words of lowercase Markdown, except articles and the targets of links.
///
/// Every byte of the manual passes through here, and this crate is not optimised: a plain loop over
/// bytes is several times faster than `split`, or than slicing text.
pub(super) fn for_each<'a>(text: &'a str, mut visit: impl FnMut(&'a [u8])) {
    let mut visit = |word: &'a [u8]| {
        // Without them, "end my game" and "End the game" are the same phrase.
        if !matches!(word, b"a" | b"an" | b"the" | b"my" | b"your") {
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
                visit(&bytes[start..at]);
            }
            match byte {
                b'(' => is_in_target = at > 0 && bytes[at - 1] == b']',
                b')' | b' ' => is_in_target = false,
                b'-' if !is_in_target && matches!(bytes[at..], [_, b'-', b'a'..=b'z', ..]) => {
                    visit(DASHES.as_bytes());
                }
                _ => {}
            }
            start = at + 1;
        }
        at += 1;
    }
    if start < length {
        visit(&bytes[start..]);
    }
}
