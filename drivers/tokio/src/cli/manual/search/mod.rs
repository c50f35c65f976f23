//! Ranks the manual's sections for some words or a question, with BM25F.
//!
//! There is no index: one pass over the text is quick enough, and editing a page rebuilds nothing
//! else. `drivers/docs/book/search.js` ranks in the same way for the book; change both together.

mod query;
mod sections;
#[cfg(test)]
mod tests;

use self::query::{Query, Role, Rules};
use self::sections::{Section, plain};
use super::pages::Page;

const MAX_RESULTS: usize = 6;
const MAX_RESULTS_PER_PAGE: usize = 2;
/// A result needs this share of the best score.
const MIN_SCORE_SHARE: f32 = 0.25;
const CONTEXT_CHARS: usize = 88;

/// BM25's k1: how slowly repeating a word stops raising the score.
const SATURATION: f32 = 1.2;
/// BM25's b: how much a long section's words are discounted.
const LENGTH_DISCOUNT: f32 = 0.6;
/// How many words of the text a word of the heading, or of the page's title, counts for.
const HEADING_WEIGHT: f32 = 5.0;
const TITLE_WEIGHT: f32 = 0.5;
/// The weight of a title's word for the text below it, which has no heading.
const INTRODUCTION_WEIGHT: f32 = 2.0;
/// The bonuses for a word in a heading, for two words side by side, and for words in one passage.
const HEADING_BONUS: f32 = 0.5;
const PAIR_BONUS: f32 = 0.35;
const PASSAGE_BONUS: f32 = 0.3;
/// The weight of a section about one release, such as upgrade notes.
const RELEASE_NOTES_WEIGHT: f32 = 0.4;

/// A section that matches a query.
pub(super) struct Hit<'a> {
    pub(super) page: &'a Page,
    /// `None` for the text below the page's title.
    pub(super) heading: Option<String>,
    /// The line of the section that matches best.
    pub(super) context: String,
}

/// Returns the best sections first, or none if the manual lacks most of the query's words.
pub(super) fn search<'a>(pages: &'a [Page], rules: &Rules, text: &str) -> Vec<Hit<'a>> {
    let query = Query::parse(rules, text);
    let mut candidates: Vec<_> = pages.iter().flat_map(|page| scan(page, &query)).collect();
    let ranking = Ranking::new(&query, &candidates);
    if !ranking.knows_most_words() {
        return Vec::new();
    }
    // People also quote what they only half remember, so an absent quotation is just its words.
    for term in ranking.terms(Role::Quotation).filter(|&term| ranking.is_known(term)) {
        candidates.retain(|candidate| candidate.has_term(&query, term));
    }
    candidates.retain(|candidate| !candidate.counts.is_empty());
    let mut scored: Vec<_> = candidates
        .iter()
        .map(|candidate| (candidate, ranking.score(candidate) * candidate.weight(rules)))
        .collect();
    scored.sort_by(|(_, a), (_, b)| b.total_cmp(a));

    let mut hits: Vec<Hit> = Vec::new();
    for &(candidate, score) in &scored {
        if hits.len() == MAX_RESULTS || score < scored[0].1 * MIN_SCORE_SHARE {
            break;
        }
        let Candidate { page, section, .. } = candidate;
        if hits.iter().filter(|hit| hit.page.path == page.path).count() < MAX_RESULTS_PER_PAGE {
            let passage = section.passages[ranking.best(&candidate.passages).0];
            let context = ranking.context(&plain(passage));
            hits.push(Hit { page, heading: section.heading.map(plain), context });
        }
    }
    hits
}

/// Returns the pages that contain `text`, whatever its case and its line breaks.
pub(super) fn pages_with_phrase<'a>(pages: &'a [Page], text: &str) -> Vec<&'a Page> {
    let unwrap = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let phrase = unwrap(&text.to_lowercase());
    let has_phrase = |page: &&Page| {
        let text = page.text.to_lowercase();
        // Unwrapping is slow, and few pages have all the words.
        phrase.len() <= text.len()
            && phrase.split(' ').all(|word| text.contains(word))
            && (text.contains(&phrase) || unwrap(&text).contains(&phrase))
    };
    pages.iter().filter(has_phrase).collect()
}

/// A section, and the variants of the query's terms that it has.
struct Candidate<'a> {
    page: &'a Page,
    section: Section,
    /// The text's length in bytes.
    length: f32,
    /// The variants in each passage.
    passages: Vec<Vec<usize>>,
    /// The occurrences of each variant that has any.
    counts: Vec<Count>,
}

struct Count {
    variant: usize,
    in_text: f32,
    /// In the heading and the page's title, weighted.
    in_headings: f32,
}

fn scan<'a>(page: &'a Page, query: &Query) -> Vec<Candidate<'a>> {
    let in_title = query.find_in(page.title);
    let scan_section = |section: Section| {
        let passages: Vec<_> = section.passages.iter().map(|text| query.find_in(text)).collect();
        let in_heading = query.find_in(section.heading.unwrap_or(page.title));
        let heading_weight = section.heading.map_or(INTRODUCTION_WEIGHT, |_| HEADING_WEIGHT);
        let in_text = passages.concat();
        let mut variants = [&in_text[..], &in_heading, &in_title].concat();
        variants.sort_unstable();
        variants.dedup();
        let count = |variant| {
            let times = |found: &[usize]| found.iter().filter(|&&at| at == variant).count() as f32;
            let in_headings = heading_weight * times(&in_heading) + TITLE_WEIGHT * times(&in_title);
            Count { variant, in_text: times(&in_text), in_headings }
        };
        let counts = variants.into_iter().map(count).collect();
        let length = section.passages.iter().map(|text| text.len() as f32).sum();
        Candidate { page, section, length, passages, counts }
    };
    sections::split(page.text).into_iter().map(scan_section).collect()
}

impl Candidate<'_> {
    fn has_term(&self, query: &Query, term: usize) -> bool {
        self.counts.iter().any(|count| query.variants[count.variant].term == term)
    }

    /// Returns the factor that puts guides first.
    fn weight(&self, rules: &Rules) -> f32 {
        let listed = rules.weights.get(self.page.title).or(rules.weights.get(self.page.part));
        let weight = listed.copied().unwrap_or(1.0);
        let is_version = |text: &[u8]| matches!(text, [b'0'..=b'9', b'.', b'0'..=b'9']);
        if self.section.heading.unwrap_or_default().as_bytes().windows(3).any(is_version) {
            return weight.min(RELEASE_NOTES_WEIGHT);
        }
        weight
    }
}

/// The weights of a query's terms in this manual.
struct Ranking<'a> {
    query: &'a Query<'a>,
    /// The value of each variant: more for a rare one, and 0 for one that no section has.
    values: Vec<f32>,
    average_length: f32,
}

impl<'a> Ranking<'a> {
    fn new(query: &'a Query, candidates: &[Candidate]) -> Self {
        let total = candidates.len() as f32;
        let rarity = |sections: f32| (1.0 + (total - sections + 0.5) / (sections + 0.5)).ln();
        let mut sections_with = vec![0.0; query.variants.len()];
        for count in candidates.iter().flat_map(|candidate| &candidate.counts) {
            sections_with[count.variant] += 1.0;
        }
        let mut values = Vec::new();
        for variants in query.variants.chunk_by(|a, b| a.term == b.term) {
            let term = variants[0].term;
            let with_any = candidates.iter().filter(|candidate| candidate.has_term(query, term));
            // An everyday word is rare in a manual, but means no more than its common synonyms.
            let limit =
                (rarity(sections_with[values.len()]) + rarity(with_any.count() as f32)) / 2.0;
            let role_weight = if query.roles[term] == Role::Word { 1.0 } else { PAIR_BONUS };
            for variant in variants {
                let sections = sections_with[values.len()];
                let value = role_weight * variant.weight * rarity(sections).min(limit);
                values.push(if sections > 0.0 { value } else { 0.0 });
            }
        }
        let average_length =
            candidates.iter().map(|candidate| candidate.length).sum::<f32>() / total;
        Self { query, values, average_length }
    }

    fn terms(&self, role: Role) -> impl Iterator<Item = usize> {
        (0..self.query.roles.len()).filter(move |&term| self.query.roles[term] == role)
    }

    fn is_known(&self, term: usize) -> bool {
        let mut variants = self.query.variants.iter().zip(&self.values);
        variants.any(|(variant, &value)| variant.term == term && value > 0.0)
    }

    fn knows_most_words(&self) -> bool {
        let known = self.terms(Role::Word).filter(|&term| self.is_known(term)).count();
        2 * known >= self.terms(Role::Word).count()
    }

    fn score(&self, candidate: &Candidate) -> f32 {
        let relative_length = candidate.length / self.average_length;
        let discount = 1.0 - LENGTH_DISCOUNT + LENGTH_DISCOUNT * relative_length;
        let saturate = |frequency: f32| frequency / (frequency + SATURATION);
        let frequencies = candidate.counts.iter().map(|count| {
            // Saturated apart, so that no amount of repetition equals a heading.
            let in_headings = HEADING_BONUS * saturate(count.in_headings);
            (count.variant, saturate(count.in_text / discount + count.in_headings) + in_headings)
        });
        let score = self.sum(frequencies) + PASSAGE_BONUS * self.best(&candidate.passages).1;
        // Otherwise one rare word would outweigh all the others.
        let present = self.terms(Role::Word).filter(|&term| candidate.has_term(self.query, term));
        score * (present.count() as f32 + 1.0).sqrt()
    }

    /// Adds up shares of the variants' values. Only the best variant of each term counts.
    fn sum(&self, shares: impl Iterator<Item = (usize, f32)>) -> f32 {
        let mut by_term = vec![0.0_f32; self.query.roles.len()];
        for (variant, share) in shares {
            let best = &mut by_term[self.query.variants[variant].term];
            *best = best.max(share * self.values[variant]);
        }
        by_term.iter().sum()
    }

    /// Returns the index and the value of the first text with the most valuable variants.
    fn best(&self, texts: &[Vec<usize>]) -> (usize, f32) {
        let mut best = (0, 0.0);
        for (index, variants) in texts.iter().enumerate().filter(|(_, found)| !found.is_empty()) {
            let value = self.sum(variants.iter().map(|&variant| (variant, 1.0)));
            if value > best.1 {
                best = (index, value);
            }
        }
        best
    }

    /// Returns the line's worth of a passage that matches best, from a sentence's start if it can.
    fn context(&self, passage: &str) -> String {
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
        let found: Vec<_> =
            lines.iter().map(|line| self.query.find_in(&words[line.clone()].join(" "))).collect();
        let line = lines[self.best(&found).0].clone();
        let before = if starts_sentence(&line.start) { "" } else { "... " };
        let after = if line.end == words.len() || starts_sentence(&line.end) { "" } else { " ..." };
        format!("{before}{}{after}", words[line].join(" "))
    }
}
