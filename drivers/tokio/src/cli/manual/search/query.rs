//! Turns a question into the terms to look for, and finds those terms in a text.

use std::cell::RefCell;

use bitcraps_protocol::collections::SortedMap;
use serde::Deserialize;

use super::words;

/// Later words of a question are left out.
const MAX_WORDS: usize = 40;

/// The contents of `rules.toml`, which describes them.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Rules {
    stop_words: String,
    pub(super) synonyms: Vec<String>,
    pub(super) weights: SortedMap<String, f32>,
}

/// The stems of consecutive words.
type Phrase = Vec<String>;

impl Rules {
    pub(super) fn load() -> Self {
        toml::from_str(include_str!("rules.toml")).expect("the tests load the same file")
    }

    /// Returns the stop words and the synonyms as one text.
    pub(super) fn words(&self) -> String {
        self.synonyms.join(" ") + " " + &self.stop_words
    }

    pub(super) fn is_stop_word(&self, word: &str) -> bool {
        self.stop_words.split_ascii_whitespace().any(|stop_word| stop_word == word)
    }

    /// Returns the synonyms of the phrases that may occur in `stems`.
    fn thesaurus(&self, stems: &[String]) -> SortedMap<Phrase, Vec<&str>> {
        let may_occur = |text: &&str| stems.iter().any(|stem| text.starts_with(prefix(stem)));
        let mut thesaurus = SortedMap::<_, Vec<_>>::new();
        for line in &self.synonyms {
            let (typed, meant) = line.split_once(" => ").unwrap_or((line, line));
            for text in typed.split(", ").filter(may_occur) {
                thesaurus.entry(words::stems(text)).or_default().extend(meant.split(", "));
            }
        }
        thesaurus
    }
}

/// Returns how all words with this stem start. Stemming may change the last letter: "retri".
fn prefix(stem: &str) -> &str {
    if stem.len() > 2 { &stem[..stem.len() - 1] } else { stem }
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Role {
    /// A word or a phrase of the question, or any of its synonyms.
    Meaning,
    /// The same without the synonyms.
    Wording,
    /// Two words of the question, side by side.
    Pair,
    /// An option with its dashes.
    Option,
    /// A phrase in double quotes.
    Quotation,
}

/// Something that a text may have.
pub(super) struct Term {
    pub(super) role: Role,
    /// The question's words, in lowercase.
    pub(super) typed: String,
    /// The ways to write it, as indices into [`Query::stems`].
    phrases: Vec<Vec<usize>>,
}

pub(super) struct Query {
    pub(super) terms: Vec<Term>,
    stems: Vec<Stem>,
    /// Indices into `stems` by [`initials`], so that few words of a text need stemming.
    by_initials: Box<[Vec<usize>]>,
    /// The words of the texts so far that start like a stem, and the index of their stem.
    stemmed: RefCell<SortedMap<String, Option<usize>>>,
}

struct Stem {
    text: String,
    /// The terms with a phrase that ends in this stem.
    ends: Vec<usize>,
}

impl Query {
    /// Parses a question, with other words in the place of the keys of `corrections`.
    pub(super) fn parse(
        rules: &Rules,
        text: &str,
        corrections: &SortedMap<String, String>,
    ) -> Self {
        let mut query = Self {
            terms: Vec::new(),
            stems: Vec::new(),
            by_initials: vec![Vec::new(); INITIALS].into(),
            stemmed: RefCell::default(),
        };
        let text = text.to_ascii_lowercase().replace(['“', '”'], "\"");
        let read = |text| -> Vec<&str> {
            let correct = |word| corrections.get(word).map_or(word, String::as_str).split(' ');
            words::split(text).into_iter().flat_map(correct).take(MAX_WORDS).collect()
        };
        let quotations = text.split('"').skip(1).step_by(2).map(read);
        for quotation in quotations.filter(|words| !words.is_empty()).take(MAX_WORDS) {
            query.add(Role::Quotation, &quotation, &[]);
        }
        let mut in_options = Vec::new();
        for word in text.split_whitespace().take(MAX_WORDS) {
            let option = read(word.split_once('=').map_or(word, |(name, _value)| name));
            if option.first() == Some(&words::DASHES) {
                query.add(Role::Option, &option, &[]);
                in_options.extend(option);
            }
        }
        let mut typed = read(&text);
        typed.retain(|&word| word != words::DASHES);
        query.add_words(rules, &typed, &in_options);
        for pair in typed.windows(2) {
            if !pair.iter().all(|word| rules.is_stop_word(word)) {
                query.add(Role::Pair, pair, &[]);
            }
        }
        query
    }

    /// Adds each word or known phrase. The name of an option is exact, so it gets no synonyms.
    fn add_words(&mut self, rules: &Rules, typed: &[&str], in_options: &[&str]) {
        let stems: Phrase = typed.iter().copied().map(words::stem).collect();
        let thesaurus = rules.thesaurus(&stems);
        let mut start = 0;
        while start < stems.len() {
            // "Back up" is one term, although "up" is a stop word.
            let mut ends = (start + 2..=stems.len()).rev();
            let end = ends.find(|&end| thesaurus.contains_key(&stems[start..end]));
            let end = end.unwrap_or(start + 1);
            if end > start + 1 || !rules.is_stop_word(typed[start]) {
                let synonyms = match thesaurus.get(&stems[start..end]) {
                    Some(synonyms) if !in_options.contains(&typed[start]) => &synonyms[..],
                    Some(_) | None => &[],
                };
                self.add(Role::Meaning, &typed[start..end], synonyms);
                if !typed[start..end].iter().all(|word| rules.is_stop_word(word)) {
                    self.add(Role::Wording, &typed[start..end], &[]);
                }
            }
            start = end;
        }
    }

    fn add(&mut self, role: Role, typed: &[&str], synonyms: &[&str]) {
        let mut term = Term { role, typed: typed.join(" "), phrases: Vec::new() };
        if self.terms.iter().any(|known| known.role == role && known.typed == term.typed) {
            return;
        }
        for words in synonyms.iter().map(|text| words::split(text)).chain([typed.to_vec()]) {
            let phrase: Vec<_> = words.iter().map(|word| self.intern(words::stem(word))).collect();
            let ends = &mut self.stems[phrase[phrase.len() - 1]].ends;
            if !ends.contains(&self.terms.len()) {
                ends.push(self.terms.len());
            }
            term.phrases.push(phrase);
        }
        self.terms.push(term);
    }

    fn intern(&mut self, text: String) -> usize {
        self.stems.iter().position(|known| known.text == text).unwrap_or_else(|| {
            self.by_initials[initials(text.as_bytes())].push(self.stems.len());
            self.stems.push(Stem { text, ends: Vec::new() });
            self.stems.len() - 1
        })
    }

    /// Returns the index of a term for each time that it occurs in `text`.
    pub(super) fn find_in(&self, text: &str) -> Vec<usize> {
        let mut found = Vec::new();
        // The stems of the latest words, since the last word that the query lacks.
        let mut run = Vec::new();
        words::for_each(&words::lowercase(text), |word| {
            let Some(stem) = self.stem_index(word) else { return run.clear() };
            run.push(stem);
            for &term in &self.stems[stem].ends {
                if self.terms[term].phrases.iter().any(|phrase| run.ends_with(phrase)) {
                    found.push(term);
                }
            }
        });
        found
    }

    fn stem_index(&self, word: &[u8]) -> Option<usize> {
        let candidates = &self.by_initials[initials(word)];
        let starts_like = |&at: &usize| word.starts_with(prefix(&self.stems[at].text).as_bytes());
        if candidates.is_empty() || !candidates.iter().any(starts_like) {
            return None;
        }
        let word = words::as_text(word);
        if let Some(&index) = self.stemmed.borrow().get(word) {
            return index;
        }
        let stem = words::stem(word);
        let index = candidates.iter().copied().find(|&at| self.stems[at].text == stem);
        self.stemmed.borrow_mut().insert(word.to_owned(), index);
        index
    }
}

const INITIALS: usize = 1 << 10;

/// Hashes a word's first two letters, which its stem shares.
fn initials(word: &[u8]) -> usize {
    let hash = match *word {
        [first, second, ..] => first as usize * 31 + second as usize,
        [first] => first as usize,
        [] => 0,
    };
    hash % INITIALS
}
