//! Finds the manual's spelling of a word that it lacks.

use std::cmp::Reverse;

use bitcraps_protocol::collections::SortedMap;

use super::sections::Section;
use super::words;

/// Returns the nearest of the words in the sections and in `also_known`, or two words that were
/// typed as one. Of equally near ones, it returns the most frequent.
pub(super) fn nearest(typed: &str, sections: &[Section], also_known: &str) -> Option<String> {
    let max_edits = match typed.len() {
        // One edit turns most short words, and any number, into another.
        _ if typed.contains(|letter: char| letter.is_ascii_digit()) => return None,
        ..4 => return None,
        4..8 => 1,
        8.. => 2,
    };
    // People rarely mistype the first letter.
    let initial = typed.as_bytes()[0];
    let mut counts = SortedMap::<String, usize>::new();
    let mut count_in = |text: &str| {
        let text = words::lowercase(text);
        // What follows the previous word in `typed`, if that starts with it.
        let mut rest = None;
        words::for_each(&text, |word| {
            if rest.take() == Some(word) {
                let first = &typed[..typed.len() - word.len()];
                *counts.entry(format!("{first} {}", words::as_text(word))).or_default() += 1;
            }
            if word[0] == initial {
                let word = words::as_text(word);
                rest = typed.strip_prefix(word).map(str::as_bytes);
                if word.len().abs_diff(typed.len()) <= max_edits {
                    *counts.entry(word.to_owned()).or_default() += 1;
                }
            }
        });
    };
    count_in(also_known);
    for section in sections {
        count_in(section.name());
        count_in(&section.keywords);
        section.passages.iter().copied().for_each(&mut count_in);
    }
    let candidates = counts.into_iter().filter_map(|(word, count)| {
        let edits = strsim::osa_distance(typed, &word);
        // Replaced letters more likely make a word that the manual lacks: "wife" is not "wire".
        let is_other_word =
            strsim::hamming(typed, &word) == Ok(edits) && (edits > 1 || typed.len() <= 5);
        (edits <= max_edits && !is_other_word).then_some((edits, Reverse(count), word))
    });
    candidates.min().map(|(_, _, word)| word)
}
