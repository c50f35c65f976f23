//! Scores the sections for a query's terms, with the crate `bm25`.
//!
//! The library gets only the terms that were found in a section. Indexing every word would take
//! several times as long as the whole search.

use bm25::{EmbedderBuilder, Embedding, Scorer, TokenEmbedder, TokenEmbedding, Tokenizer};

use super::query::{Query, Role, Rules};
use super::sections::Section;

/// BM25's k1: how slowly repeating a word stops raising the score. High, so that headings tell.
const SATURATION: f32 = 3.0;
/// BM25's b: how much a long section's words are discounted.
const LENGTH_DISCOUNT: f32 = 0.6;
/// How many words of the text a word of the heading, or of the keywords, counts for.
const HEADING_REPEATS: usize = 6;
const KEYWORD_REPEATS: usize = 4;
/// What the repeated heading adds to a section's length, in bytes.
const HEADING_LENGTH: usize = 200;
/// The bonuses for the typed word rather than a synonym, and for two words side by side.
const WORDING_BONUS: f32 = 0.3;
const PAIR_BONUS: f32 = 0.35;
/// The bonus for an option as it was typed, which outweighs a heading with the same word.
const OPTION_BONUS: f32 = 4.0;
/// The highest weight of a section about one release, such as upgrade notes.
const RELEASE_NOTES_WEIGHT: f32 = 0.5;

/// A section with at least one of the query's terms.
pub(super) struct Match<'a, 'p> {
    pub(super) section: &'a Section<'p>,
    pub(super) score: f32,
    /// Each term's part of the score.
    term_scores: Vec<f32>,
}

impl Match<'_, '_> {
    /// Returns the index of the first text with the most valuable terms.
    pub(super) fn best_of(&self, query: &Query, texts: &[impl AsRef<str>]) -> usize {
        let mut best = (0, 0.0);
        for (index, text) in texts.iter().enumerate() {
            let terms = distinct(query.find_in(text.as_ref()));
            let value = terms.into_iter().map(|term| self.term_scores[term]).sum();
            if value > best.1 {
                best = (index, value);
            }
        }
        best.0
    }
}

/// The occurrences of a query's terms in the manual.
pub(super) struct Ranking<'a, 'p> {
    query: &'a Query,
    /// Each section, with the index of a term for each time that it counts there.
    sections: Vec<(&'a Section<'p>, Vec<usize>)>,
}

impl<'a, 'p> Ranking<'a, 'p> {
    pub(super) fn new(query: &'a Query, sections: &'a [Section<'p>]) -> Self {
        let find = |section: &'a Section<'p>| {
            let mut terms = query.find_in(section.page.title);
            terms.extend(query.find_in(section.name()).repeat(HEADING_REPEATS));
            terms.extend(query.find_in(&section.keywords).repeat(KEYWORD_REPEATS));
            terms.extend(section.passages.iter().flat_map(|passage| query.find_in(passage)));
            (section, terms)
        };
        Self { query, sections: sections.iter().map(find).collect() }
    }

    /// Returns the question's words that the manual has neither as typed nor as a synonym.
    pub(super) fn unknown_words(&self) -> Vec<String> {
        let unknown = self.terms(Role::Meaning).filter(|&term| !self.is_known(term));
        unknown.map(|term| self.query.terms[term].typed.clone()).collect()
    }

    pub(super) fn best_first(&self, rules: &Rules) -> Vec<Match<'a, 'p>> {
        let scorer = self.scorer();
        // People also quote what they only half remember, so an absent quotation is just its words.
        let required: Vec<_> =
            self.terms(Role::Quotation).filter(|&term| self.is_known(term)).collect();
        let mut matches = Vec::new();
        for (id, (section, terms)) in self.sections.iter().enumerate() {
            if terms.is_empty() || !required.iter().all(|term| terms.contains(term)) {
                continue;
            }
            let mut term_scores = vec![0.0; self.query.terms.len()];
            for index in distinct(terms.clone()) {
                let weight = match self.query.terms[index].role {
                    Role::Meaning | Role::Quotation => 1.0,
                    Role::Option => OPTION_BONUS,
                    Role::Wording => WORDING_BONUS,
                    Role::Pair => PAIR_BONUS,
                };
                let term = Embedding(vec![TokenEmbedding { index, value: 1.0 }]);
                term_scores[index] = weight * scorer.score(&id, &term).unwrap_or_default();
            }
            // Otherwise one rare word would outweigh all the others.
            let words = self.terms(Role::Meaning).filter(|&term| term_scores[term] > 0.0).count();
            let factor = (words as f32 + 1.0).sqrt() * weight(section, rules);
            let score = factor * term_scores.iter().sum::<f32>();
            matches.push(Match { section, score, term_scores });
        }
        matches.sort_by(|a, b| b.score.total_cmp(&a.score));
        matches
    }

    fn scorer(&self) -> Scorer<usize, usize> {
        let total: f32 = self.sections.iter().map(|(section, _)| length(section)).sum();
        let average_length = total / self.sections.len() as f32;
        let mut scorer = Scorer::new();
        for (id, (section, terms)) in self.sections.iter().enumerate() {
            // The library divides the number of tokens by this to get the relative length.
            let average = terms.len() as f32 * average_length / length(section);
            let builder = EmbedderBuilder::<Tokens, _>::with_avgdl(average);
            let embedder = builder.k1(SATURATION).b(LENGTH_DISCOUNT).tokenizer(Tokens(terms));
            scorer.upsert(&id, embedder.build().embed(""));
        }
        scorer
    }

    fn terms(&self, role: Role) -> impl Iterator<Item = usize> {
        (0..self.query.terms.len()).filter(move |&term| self.query.terms[term].role == role)
    }

    fn is_known(&self, term: usize) -> bool {
        self.sections.iter().any(|(_, terms)| terms.contains(&term))
    }
}

fn distinct(mut terms: Vec<usize>) -> Vec<usize> {
    terms.sort_unstable();
    terms.dedup();
    terms
}

fn length(section: &Section) -> f32 {
    (HEADING_LENGTH + section.passages.iter().map(|passage| passage.len()).sum::<usize>()) as f32
}

/// Returns the factor that puts guides first.
fn weight(section: &Section, rules: &Rules) -> f32 {
    let listed = rules.weights.get(section.page.title).or(rules.weights.get(section.page.part));
    let weight = listed.copied().unwrap_or(1.0);
    let is_version = |text: &[u8]| matches!(text, [b'0'..=b'9', b'.', b'0'..=b'9']);
    if section.name().as_bytes().windows(3).any(is_version) {
        return weight.min(RELEASE_NOTES_WEIGHT);
    }
    weight
}

/// Hands the terms that were found in a section to the library.
#[derive(Default)]
struct Tokens<'a>(&'a [usize]);

impl Tokenizer for Tokens<'_> {
    fn tokenize(&self, _text: &str) -> Vec<String> {
        self.0.iter().map(usize::to_string).collect()
    }
}

impl TokenEmbedder for Tokens<'_> {
    type EmbeddingSpace = usize;

    fn embed(token: &str) -> usize {
        token.parse().expect("`tokenize` writes numbers")
    }
}
