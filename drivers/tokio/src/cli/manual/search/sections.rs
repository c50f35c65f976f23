//! Splits a page's Markdown into sections and passages.

use bitcraps_protocol::collections::SortedMap;

use super::Page;

/// The title of the page on which each list item is a section, under the term that it defines.
const GLOSSARY: &str = "Glossary";

/// The contents of `keywords.toml`: text by a page's title and a heading.
pub(super) struct Keywords(pub(super) SortedMap<String, SortedMap<String, String>>);

impl Keywords {
    pub(super) fn load() -> Self {
        Self(toml::from_str(include_str!("keywords.toml")).expect("the tests load the same file"))
    }

    fn of(&self, section: &Section) -> Option<&str> {
        if section.page.title == GLOSSARY {
            // The synonym of "what is".
            return Some(GLOSSARY);
        }
        Some(self.0.get(section.page.title)?.get(section.heading.unwrap_or_default())?)
    }
}

/// A heading and the text up to the next one.
pub(super) struct Section<'a> {
    pub(super) page: &'a Page,
    /// `None` for the text below the page's title.
    pub(super) heading: Option<&'static str>,
    pub(super) keywords: String,
    /// Paragraphs, list items, table rows and lines of code.
    pub(super) passages: Vec<&'static str>,
}

impl Section<'_> {
    /// Returns the heading, or else the page's, which may say more than its title in the summary.
    pub(super) fn name(&self) -> &'static str {
        let first_line = || self.page.text.lines().next()?.strip_prefix("# ");
        self.heading.or_else(first_line).unwrap_or(self.page.title)
    }
}

/// Returns the sections that have text. A picture is none.
pub(super) fn split<'a>(page: &'a Page, keywords: &Keywords) -> Vec<Section<'a>> {
    let empty = |heading| Section { page, heading, keywords: String::new(), passages: Vec::new() };
    let mut sections = Vec::new();
    let mut section = empty(None);
    let mut is_code = false;
    let (mut start, mut end) = (0, 0);
    // The empty line ends the last passage.
    for line in page.text.split_inclusive('\n').chain([""]) {
        let text = line.trim_ascii_start();
        let is_fence = text.starts_with("```");
        let is_heading = !is_code && line.starts_with('#');
        let is_skipped = is_fence || is_heading || text.is_empty() || text.starts_with("![");
        let is_item = matches!(
            text.as_bytes(),
            [b'|', ..] | [b'*' | b'-', b' ', ..] | [b'0'..=b'9', b'.', b' ', ..]
        );
        if is_skipped || is_item || is_code {
            if start < end {
                section.passages.push(&page.text[start..end]);
            }
            start = if is_skipped { end + line.len() } else { end };
        }
        end += line.len();
        is_code ^= is_fence;
        let heading = if is_heading && line.starts_with("##") {
            Some(line.trim_start_matches('#').trim())
        } else if is_item && page.title == GLOSSARY {
            line.split("**").nth(1).map(|term| term.trim_end_matches(':'))
        } else {
            None
        };
        if heading.is_some() {
            sections.push(section);
            section = empty(heading);
        }
    }
    sections.push(section);
    sections.retain(|section| !section.passages.is_empty());
    for section in &mut sections {
        section.keywords = keywords.of(section).unwrap_or_default().to_owned();
    }
    sections
}

/// Returns Markdown as one line, without its markup.
pub(super) fn plain(markdown: &str) -> String {
    let mut text = markdown.replace("![", "[");
    for (opening, closing) in [("](", ')'), ("<a id", '>')] {
        let mut pieces = text.split(opening);
        let first = pieces.next().unwrap_or_default();
        let rests = pieces.map(|piece| piece.split_once(closing).map_or(piece, |(_, rest)| rest));
        text = [first].into_iter().chain(rests).collect();
    }
    let text = text.replace("</a>", "").replace("**", "").replace(['[', ']', '`'], "");
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    line.trim_start_matches(['|', '*', '>', ' ']).trim_end_matches(['|', ' ']).to_owned()
}
