//! Splits a page's Markdown into sections and passages.

/// A heading and the text up to the next one.
pub(super) struct Section {
    /// `None` for the text below the page's title.
    pub(super) heading: Option<&'static str>,
    /// Paragraphs, list items, table rows and lines of code.
    pub(super) passages: Vec<&'static str>,
}

/// Returns the sections that have text. A picture is none.
pub(super) fn split(page: &'static str) -> Vec<Section> {
    let mut sections = Vec::new();
    let mut section = Section { heading: None, passages: Vec::new() };
    let mut is_code = false;
    let (mut start, mut end) = (0, 0);
    // The empty line ends the last passage.
    for line in page.split_inclusive('\n').chain([""]) {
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
                section.passages.push(&page[start..end]);
            }
            start = if is_skipped { end + line.len() } else { end };
        }
        end += line.len();
        is_code ^= is_fence;
        if is_heading && line.starts_with("##") {
            let heading = Some(line.trim_start_matches('#').trim());
            sections.push(section);
            section = Section { heading, passages: Vec::new() };
        }
    }
    sections.push(section);
    sections.retain(|section| !section.passages.is_empty());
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
