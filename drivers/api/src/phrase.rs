//! Recovery phrases: 24 words that encode a key's seed. Parsing ignores numbering, line breaks and
//! case.

use alloc::borrow::ToOwned as _;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use bip39::{Error, Mnemonic};
use zeroize::Zeroizing;

/// The number of words in a phrase.
const WORDS: usize = 24;

/// Encodes a seed as a recovery phrase.
pub fn of(seed: &[u8; 32]) -> Zeroizing<String> {
    let mnemonic = Mnemonic::from_entropy(seed).expect("32 bytes make 24 words");
    Zeroizing::new(mnemonic.to_string())
}

/// Decodes a recovery phrase. Error messages number the words from 1.
pub fn seed(phrase: &str) -> Result<Zeroizing<[u8; 32]>, String> {
    // `My recovery phrase: …`, but not `1: …`
    let text = match phrase.split_once(':') {
        Some((label, text)) if label.contains(char::is_alphabetic) => text,
        _ => phrase,
    };
    let lower = Zeroizing::new(text.to_lowercase());
    let words = lower.split(|symbol: char| !symbol.is_alphabetic()).filter(|word| !word.is_empty());
    let words: Vec<&str> = words.collect();
    match words.len() {
        WORDS => {}
        fewer if fewer < WORDS => {
            return Err(format!("it is incomplete: {fewer} of {WORDS} words"));
        }
        more => return Err(format!("it is too long: {more} words")),
    }
    let mnemonic = Mnemonic::parse_normalized(&Zeroizing::new(words.join(" ")));
    let mnemonic = mnemonic.map_err(|error| match error {
        Error::UnknownWord(index) => {
            format!("word {} is not in the word list; check its spelling", index + 1)
        }
        Error::InvalidChecksum => "the checksum is wrong; check the words and their order".into(),
        other => other.to_string(),
    })?;
    let entropy = Zeroizing::new(mnemonic.to_entropy());
    let seed = entropy.as_slice().try_into().map_err(|_| "it has the wrong length".to_owned())?;
    Ok(Zeroizing::new(seed))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parsing_ignores_case_numbering_and_punctuation() {
        let phrase = Mnemonic::from_entropy(&[7; 32]).unwrap().to_string();
        let words: Vec<&str> = phrase.split(' ').collect();
        let numbered =
            words.iter().enumerate().map(|(index, word)| format!("{}. {word}\r\n", index + 1));
        let copies = [
            phrase.clone(),
            phrase.to_uppercase(),
            format!("\u{feff}“{phrase}.”\n"),
            format!("Recovery phrase:\n{}", words.join("\n")),
            words.join(", "),
            numbered.collect(),
        ];
        for copy in copies {
            assert_eq!(seed(&copy).map(|seed| *seed), Ok([7; 32]), "{copy}");
        }
    }

    #[test]
    fn errors_number_words_from_one() {
        let phrase = Mnemonic::from_entropy(&[7; 32]).unwrap().to_string();
        let mut words: Vec<&str> = phrase.split(' ').collect();
        let error = |words: &[&str]| seed(&words.join(" ")).unwrap_err();
        assert_eq!(error(&words[..23]), "it is incomplete: 23 of 24 words");
        assert_eq!(error(&[&words[..], &["zoo"]].concat()), "it is too long: 25 words");
        words[0] = "craps";
        assert!(error(&words).starts_with("word 1 is not"), "{}", error(&words));
        words[0] = if phrase.starts_with("zoo") { "abandon" } else { "zoo" };
        assert!(error(&words).starts_with("the checksum is wrong"), "{}", error(&words));
    }
}
