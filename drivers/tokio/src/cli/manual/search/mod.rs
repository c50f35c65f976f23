//! Searches the manual's sections for some words or a question.
//!
//! There is no stored index: one pass over the text finds the question's terms quickly enough, and
//! editing a page rebuilds nothing else. The crate `bm25` scores what that pass finds.

mod query;
mod ranking;
mod sections;
mod spelling;
#[cfg(test)]
mod tests;
mod words;

use bitcraps_protocol::collections::SortedMap;

use self::query::{Query, Rules};
use self::ranking::{Match, Ranking};
use self::sections::{Keywords, plain};
use super::pages::Page;

const MAX_RESULTS: usize = 6;
const MAX_RESULTS_PER_PAGE: usize = 2;
/// A result needs this share of the best score.
const MIN_SCORE_SHARE: f32 = 0.25;
/// Each correction takes a pass over the manual, so further unknown words are ignored.
const MAX_CORRECTIONS: usize = 4;
const CONTEXT_CHARS: usize = 88;

/// The result of a search.
#[derive(Default)]
pub(super) struct Found<'a> {
    /// The best sections first.
    pub(super) hits: Vec<Hit<'a>>,
    /// The words that the manual lacks, each with the similar one that was searched for instead.
    pub(super) corrected: SortedMap<String, String>,
    /// The other words that the manual lacks.
    pub(super) ignored: Vec<String>,
}

/// A section that matches a query.
pub(super) struct Hit<'a> {
    pub(super) page: &'a Page,
    /// `None` for the text below the page's title.
    pub(super) heading: Option<String>,
    /// The line of the section that matches best.
    pub(super) context: String,
}

pub(super) fn search<'a>(pages: &'a [Page], text: &str) -> Found<'a> {
    let rules = Rules::load();
    let keywords = Keywords::load();
    let sections: Vec<_> = pages.iter().flat_map(|page| sections::split(page, &keywords)).collect();
    let mut query = Query::parse(&rules, text, &SortedMap::new());
    let mut ranking = Ranking::new(&query, &sections);
    let correct = |word: String| {
        let spelling = spelling::nearest(&word, &sections, &rules.words())?;
        (spelling != word).then_some((word, spelling))
    };
    let unknown = ranking
        .unknown_words()
        .into_iter()
        .filter(|word| !word.contains(' '))
        .take(MAX_CORRECTIONS);
    let corrected: SortedMap<_, _> = unknown.filter_map(correct).collect();
    if !corrected.is_empty() {
        query = Query::parse(&rules, text, &corrected);
        ranking = Ranking::new(&query, &sections);
    }

    let matches = ranking.best_first(&rules);
    let mut hits: Vec<Hit> = Vec::new();
    for found @ Match { section, score, .. } in &matches {
        if hits.len() == MAX_RESULTS || *score < matches[0].score * MIN_SCORE_SHARE {
            break;
        }
        let page = section.page;
        if hits.iter().filter(|hit| hit.page.path == page.path).count() < MAX_RESULTS_PER_PAGE {
            let context = context(&query, found);
            hits.push(Hit { page, heading: section.heading.map(plain), context });
        }
    }
    Found { hits, corrected, ignored: ranking.unknown_words() }
}

/// Returns the line's worth of a section that matches best, from a sentence's start if it can.
fn context(query: &Query, found: &Match) -> String {
    let passage = plain(found.section.passages[found.best_of(query, &found.section.passages)]);
    let words: Vec<_> = passage.split(' ').collect();
    let line_from = |start: usize| {
        let mut length = 0;
        let fitting = words[start..].iter().take_while(|word| {
            length += word.chars().count() + 1;
            length <= CONTEXT_CHARS
        });
        start..start + fitting.count().max(1)
    };
    let starts_sentence = |&at: &usize| at == 0 || words[at - 1].ends_with(['.', '|']);
    let starts = (0..words.len()).filter(starts_sentence).chain((0..words.len()).step_by(5));
    let lines: Vec<_> = starts.map(line_from).collect();
    let texts: Vec<_> = lines.iter().map(|line| words[line.clone()].join(" ")).collect();
    let line = lines[found.best_of(query, &texts)].clone();
    let before = if starts_sentence(&line.start) { "" } else { "... " };
    let after = if line.end == words.len() || starts_sentence(&line.end) { "" } else { " ..." };
    format!("{before}{}{after}", words[line].join(" "))
}

/// Returns the pages that contain `text`, whatever its case and its line breaks.
pub(super) fn pages_with_phrase<'a>(pages: &'a [Page], text: &str) -> Vec<&'a Page> {
    let unwrap = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let phrase = unwrap(&text.to_lowercase());
    let has_phrase = |page: &&Page| {
        let text = words::lowercase(page.text);
        // Unwrapping is slow, and few pages have all the words.
        phrase.len() <= text.len()
            && phrase.split(' ').all(|word| text.contains(word))
            && (text.contains(&phrase) || unwrap(&text).contains(&phrase))
    };
    pages.iter().filter(has_phrase).collect()
}
