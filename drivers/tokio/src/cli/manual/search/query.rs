//! Turns a question into the terms to look for, and finds those terms in a text.

use std::collections::BTreeMap;

use serde::Deserialize;

/// Later words of a query are ignored.
const MAX_WORDS: usize = 40;
/// The weight of a synonym, relative to the typed word.
const SYNONYM_WEIGHT: f32 = 0.75;

/// The rules that this search shares with the book's. The book's README describes them.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(in crate::cli::manual) struct Rules {
    pub(super) weights: BTreeMap<String, f32>,
    suffixes: Vec<SuffixStep>,
    stop_words: String,
    synonyms: Vec<String>,
}

/// Removes the first of `endings` that leaves at least `keep` letters.
#[derive(Deserialize)]
struct SuffixStep {
    endings: Vec<String>,
    keep: usize,
}

/// The stems of consecutive words.
type Phrase = Vec<String>;

impl Rules {
    /// Returns the start of a lowercase word that its plural and its tenses share.
    pub(super) fn stem<'a>(&self, word: &'a str) -> &'a str {
        let mut stem = word;
        for SuffixStep { endings, keep } in &self.suffixes {
            let mut rests = endings.iter().filter_map(|ending| stem.strip_suffix(ending.as_str()));
            stem = rests.find(|rest| rest.len() >= *keep).unwrap_or(stem);
        }
        match stem.as_bytes() {
            // "betting" and "bet".
            [_, _, .., a, b] if a == b && a.is_ascii_alphabetic() => &stem[..stem.len() - 1],
            _ => stem,
        }
    }

    fn phrase(&self, text: &str) -> Phrase {
        words(text).into_iter().map(|word| self.stem(word).to_owned()).collect()
    }

    /// Returns the synonyms of every phrase that has some.
    fn thesaurus(&self) -> BTreeMap<Phrase, Vec<Phrase>> {
        let phrases =
            |list: &str| list.split(',').map(|text| self.phrase(text)).collect::<Vec<_>>();
        let mut thesaurus = BTreeMap::<_, Vec<_>>::new();
        for line in &self.synonyms {
            let (typed, meant) = line.split_once("=>").unwrap_or((line, line));
            let meant = phrases(meant);
            for phrase in phrases(typed) {
                thesaurus.entry(phrase).or_default().extend_from_slice(&meant);
            }
        }
        thesaurus
    }

    fn is_stop_word(&self, word: &str) -> bool {
        self.stop_words.split(' ').any(|stop_word| stop_word == word)
    }
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Role {
    /// A word, or a phrase of the list of synonyms.
    Word,
    /// Two words of the query, side by side.
    Pair,
    Quotation,
}

/// One way to write a term.
pub(super) struct Variant {
    /// The index of the term in [`Query::roles`].
    pub(super) term: usize,
    pub(super) weight: f32,
    /// Indices into [`Query::stems`].
    phrase: Vec<usize>,
}

pub(super) struct Query<'a> {
    rules: &'a Rules,
    /// The role of each term.
    pub(super) roles: Vec<Role>,
    /// The variants of all terms. Each term's first is the one that was typed.
    pub(super) variants: Vec<Variant>,
    stems: Vec<String>,
    /// Indices into `stems` by [`initials`], so that few words of a text need stemming.
    by_initials: Vec<Vec<usize>>,
}

impl<'a> Query<'a> {
    pub(super) fn parse(rules: &'a Rules, text: &str) -> Self {
        let mut query = Self {
            rules,
            roles: Vec::new(),
            variants: Vec::new(),
            stems: Vec::new(),
            by_initials: vec![Vec::new(); INITIALS],
        };
        let text = text.to_ascii_lowercase().replace(['“', '”'], "\"");
        let mut typed = words(&text);
        typed.truncate(MAX_WORDS);
        let stems: Phrase = typed.iter().map(|word| rules.stem(word).to_owned()).collect();
        let thesaurus = rules.thesaurus();
        let mut start = 0;
        while start < stems.len() {
            // "Back up" is one term, although "up" is a stop word.
            let mut ends = (start + 2..=stems.len()).rev();
            let end = ends.find(|&end| thesaurus.contains_key(&stems[start..end]));
            let phrase = &stems[start..end.unwrap_or(start + 1)];
            if phrase.len() > 1 || !rules.is_stop_word(typed[start]) {
                query.add(Role::Word, phrase, thesaurus.get(phrase).map_or(&[], Vec::as_slice));
            }
            start += phrase.len();
        }
        for (pair, stems) in typed.windows(2).zip(stems.windows(2)) {
            if !pair.iter().any(|word| rules.is_stop_word(word)) {
                query.add(Role::Pair, stems, &[]);
            }
        }
        for quotation in text.split('"').skip(1).step_by(2).take(MAX_WORDS) {
            let words = words(quotation).into_iter().take(MAX_WORDS);
            let phrase: Phrase = words.map(|word| rules.stem(word).to_owned()).collect();
            if !phrase.is_empty() {
                query.add(Role::Quotation, &phrase, &[]);
            }
        }
        query
    }

    fn add(&mut self, role: Role, typed: &[String], synonyms: &[Phrase]) {
        let term = self.roles.len();
        self.roles.push(role);
        let synonyms = synonyms.iter().map(|phrase| (phrase.as_slice(), SYNONYM_WEIGHT));
        for (phrase, weight) in [(typed, 1.0)].into_iter().chain(synonyms) {
            let phrase: Vec<_> = phrase.iter().map(|stem| self.intern(stem)).collect();
            if !self.variants.iter().any(|known| known.term == term && known.phrase == phrase) {
                self.variants.push(Variant { term, weight, phrase });
            }
        }
    }

    fn intern(&mut self, stem: &str) -> usize {
        self.stems.iter().position(|known| known == stem).unwrap_or_else(|| {
            self.by_initials[initials(stem.as_bytes())].push(self.stems.len());
            self.stems.push(stem.to_owned());
            self.stems.len() - 1
        })
    }

    /// Returns the index of a variant for each time that it occurs in `text`.
    pub(super) fn find_in(&self, text: &str) -> Vec<usize> {
        let text = text.to_ascii_lowercase();
        let mut found = Vec::new();
        // The stems of the latest words, since the last word that the query lacks.
        let mut run = Vec::new();
        for_each_word(&text, |word| {
            let Some(stem) = self.stem_index(word) else { return run.clear() };
            run.push(stem);
            for (index, Variant { phrase, .. }) in self.variants.iter().enumerate() {
                if phrase[phrase.len() - 1] == stem && run.ends_with(phrase) {
                    found.push(index);
                }
            }
        });
        found
    }

    fn stem_index(&self, word: &str) -> Option<usize> {
        let candidates = &self.by_initials[initials(word.as_bytes())];
        if candidates.is_empty() || !candidates.iter().any(|&at| word.starts_with(&*self.stems[at]))
        {
            return None;
        }
        let stem = self.rules.stem(word);
        candidates.iter().copied().find(|&at| self.stems[at] == stem)
    }
}

const INITIALS: usize = 1 << 12;

/// Hashes a word's first three letters, which stemming never removes.
fn initials(word: &[u8]) -> usize {
    let hash = match *word {
        [a, b, c, ..] => (a as usize * 31 + b as usize) * 31 + c as usize,
        [a, b] => a as usize * 31 + b as usize,
        [a] => a as usize,
        [] => 0,
    };
    hash % INITIALS
}

fn words(text: &str) -> Vec<&str> {
    let mut words = Vec::new();
    for_each_word(text, |word| words.push(word));
    words
}

/// Visits the words of lowercase Markdown, except articles and the targets of links.
///
/// Every byte of the manual passes through here, and this crate is not optimised: a plain loop is
/// several times faster than `split`.
fn for_each_word<'a>(text: &'a str, mut visit: impl FnMut(&'a str)) {
    let mut visit = |word: &'a str| {
        // Without them, "end my game" and "End the game" are the same pair.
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
