//! The text of a name: its displayed form, and the forms by which names are compared.
//!
//! Unicode's table of look-alike characters needs the `std` feature. Without it, only ASCII names
//! count as ordinary.

use alloc::string::String;
use alloc::vec::Vec;

use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

/// Words that programs print in place of a player.
const RESERVED: [&str; 13] = [
    "you",
    "me",
    "host",
    "house",
    "bank",
    "others",
    "owner",
    "dealer",
    "shooter",
    "nobody",
    "the host",
    "the house",
    "the bank",
];
/// The start of every address.
pub(super) const ADDRESS_PREFIX: &str = "craps1";
/// Punctuation that programs print next to a name, and symbols that resemble `#`.
const SEPARATORS: &str = "#:,()♯⌗⋕⧣⩨";

/// A name, prepared for display and comparison.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Spelling {
    /// The displayed text; empty if the name is invisible.
    pub(super) text: String,
    /// One or two skeletons. Names that share one can be mistaken for each other.
    pub(super) skeletons: Vec<String>,
    /// Whether the name has separators, which `text` shows as underscores.
    has_separators: bool,
}

impl Spelling {
    pub(super) fn of(name: &str) -> Self {
        // With a leading hyphen, a label would be taken for a command's option.
        let shown = |(at, it)| if is_separator(it) || (at, it) == (0, '-') { '_' } else { it };
        let text: String = visible(name).char_indices().map(shown).collect();
        // Capital Greek nu resembles N but its lower case resembles v, so both forms count.
        let mut skeletons = Vec::from([skeleton(&text), skeleton(&caseless(&text))]);
        skeletons.dedup();
        skeletons.retain(|_| !text.is_empty());
        Self { has_separators: text != visible(name), text, skeletons }
    }

    /// Whether the name can be shown without a suffix if no other name resembles it.
    pub(super) fn is_ordinary(&self) -> bool {
        let is_reserved = |it: &String| {
            RESERVED.iter().any(|word| skeleton(word) == *it)
                || it.starts_with(&skeleton(ADDRESS_PREFIX))
                || self.resembles_key(it)
        };
        !self.has_separators
            && has_ordinary_characters(&self.text)
            && !self.skeletons.iter().any(is_reserved)
    }

    fn resembles_key(&self, skeleton: &str) -> bool {
        // In a skeleton, 0 is o, and both 1 and i are l. "Adelaide" does not resemble a key.
        let is_hex = skeleton.chars().all(|it| it.is_ascii_hexdigit() || matches!(it, 'o' | 'l'));
        let has_digit = self.text.contains(|it: char| it.is_ascii_digit());
        let is_word = self.text.contains(['i', ' ']);
        is_hex && ((has_digit && skeleton.len() >= 6) || (!is_word && skeleton.len() >= 8))
    }
}

/// Returns `name` in NFC, without invisible characters, and with single spaces between its words.
pub fn visible(name: &str) -> String {
    let shown = name.chars().filter(|it| it.is_whitespace() || !is_invisible(*it));
    let shown: String = shown.nfc().collect();
    let words = shown.split(is_blank).map(|word| word.trim_start_matches(is_combining_mark));
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

/// Folds case and width, for comparing a name with typed text.
pub(super) fn caseless(text: &str) -> String {
    text.nfkd().flat_map(char::to_uppercase).flat_map(char::to_lowercase).nfkd().collect()
}

/// Reduces text to its look: the skeleton of UTS 39 without case, accents, spaces and punctuation.
fn skeleton(text: &str) -> String {
    // Prototypes can be capitals, and lower case letters can have prototypes.
    let folded = prototypes(&caseless(&prototypes(text))).to_lowercase();
    // Capital I resembles l, so i has to as well if case is ignored.
    let folded = folded.replace('i', "l");
    // The marks of South and Southeast Asian scripts are vowels, not accents.
    let is_accent = |it: char| is_combining_mark(it) && !('\u{900}'..'\u{1100}').contains(&it);
    let letters: String =
        folded.chars().filter(|it| it.is_alphanumeric() && !is_accent(*it)).collect();
    if letters.is_empty() { folded } else { letters }
}

fn is_separator(symbol: char) -> bool {
    let is_listed = |it: char| SEPARATORS.contains(it);
    if symbol.is_ascii() || (symbol.is_alphabetic() && is_combining_mark(symbol)) {
        return is_listed(symbol);
    }
    let text: String = [symbol].into_iter().nfkd().collect();
    text.contains(is_listed) || prototypes(&text).chars().all(is_listed)
}

fn is_blank(symbol: char) -> bool {
    symbol.is_whitespace() || matches!(symbol, '\u{2800}' | '\u{fffc}' | '\u{1d159}')
}

/// Whether this is a control or annotation character, or a `Default_Ignorable_Code_Point`, which
/// includes the bidirectional controls.
fn is_invisible(symbol: char) -> bool {
    symbol.is_control()
        || matches!(
            u32::from(symbol),
            0xad | 0x34f | 0x61c | 0x115f..=0x1160 | 0x17b4..=0x17b5 | 0x180b..=0x180f
                | 0x200b..=0x200f | 0x202a..=0x202e | 0x2060..=0x206f | 0x3164 | 0xfe00..=0xfe0f
                | 0xfeff | 0xffa0 | 0xfff0..=0xfffb | 0x1_bca0..=0x1_bca3 | 0x1_d173..=0x1_d17a
                | 0xe_0000..=0xe_0fff
        )
}

#[cfg(feature = "std")]
fn prototypes(text: &str) -> String {
    unicode_security::skeleton(text).collect()
}

#[cfg(not(feature = "std"))]
fn prototypes(text: &str) -> String {
    text.replace(['1', 'I', '|'], "l").replace('0', "O").replace('m', "rn")
}

/// Whether the text uses one script, and only characters that UTS 39 allows in identifiers.
#[cfg(feature = "std")]
fn has_ordinary_characters(text: &str) -> bool {
    use unicode_security::{GeneralSecurityProfile as _, MixedScript as _};
    text.chars().all(|it| it.is_ascii() || it.identifier_allowed()) && text.is_single_script()
}

#[cfg(not(feature = "std"))]
const fn has_ordinary_characters(text: &str) -> bool {
    text.is_ascii()
}
