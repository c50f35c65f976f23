//! `manual`: shows a page in the book that a package installs, prints its text, which is compiled
//! in, or searches that text.

mod browser;
mod pages;
mod search;
mod server;

use std::fmt::Write as _;

use serde_json::json;

use self::pages::{PAGES, Page};
use self::search::{Found, Hit};
use super::exit::Usage;
use super::output::{Output, aside, write_stdout};

const HOW_TO_READ: &str = "\nRead a page with: bitcraps manual TOPIC\n";
/// The most characters of a query that a message repeats.
const MAX_QUOTED_CHARS: usize = 100;

/// The result of looking up a topic or a query.
struct Answer {
    text: String,
    /// The page at which the book opens. A search has none.
    page: Option<&'static Page>,
    found: Found<'static>,
}

pub(super) fn run(words: &[String], wants_text: bool, output: Output) -> anyhow::Result<()> {
    if server::is_requested() {
        return server::run(&pages::book_directory()?);
    }
    anyhow::ensure!(
        !PAGES.is_empty(),
        "this build has no manual; install from a wheel, an archive or the repository"
    );
    let topic = words.iter().map(|word| word.trim()).collect::<Vec<_>>().join(" ");
    let Answer { text, page, found } = look_up(topic.trim(), output.is_screen())?;
    if output.json {
        let file = page.and_then(Page::installed_file);
        let book = file.as_ref().map(|file| file.to_string_lossy());
        let results: Vec<_> = found.hits.iter().map(hit_json).collect();
        let answer = json!({
            "text": text,
            "book": book,
            "results": results,
            "corrected": found.corrected,
            "ignored": found.ignored,
        });
        return output.answer(&answer, String::new);
    }
    let mut notice = None;
    if let Some(page) = page
        && output.is_screen()
        && !wants_text
    {
        let anchor = topic.trim().split_once('#').map(|(_, anchor)| anchor);
        match browser::show(page, anchor) {
            Ok(Some(place)) => {
                aside(&format!("opening {place}\nto read the manual here instead, add --text"));
                return Ok(());
            }
            Ok(None) => {}
            Err(error) => notice = Some(format!("printed the text, because {error:#}")),
        }
    }
    // Not `answer`, which would adapt the manual's commands to this installation.
    write_stdout(text.as_bytes())?;
    // Before the text, it would scroll out of sight.
    if let Some(notice) = notice {
        aside(&notice);
    }
    Ok(())
}

/// Looks for a part of the manual, then for a page, and otherwise searches.
fn look_up(topic: &str, is_screen: bool) -> anyhow::Result<Answer> {
    let is_in_part = |page: &&Page| topic.is_empty() || page.part.eq_ignore_ascii_case(topic);
    if let Some(first) = PAGES.iter().find(is_in_part) {
        let text = list(PAGES.iter().filter(is_in_part))
            + HOW_TO_READ
            + "Search with:      bitcraps manual WORDS\n";
        return Ok(Answer { text, page: Some(first), found: Found::default() });
    }
    if let Some(page) = pages::find(topic) {
        let text = page.text_with_unambiguous_links();
        return Ok(Answer { text, page: Some(page), found: Found::default() });
    }
    let found = search::search(PAGES, topic);
    let mut others = search::pages_with_phrase(PAGES, topic);
    others.retain(|page| found.hits.iter().all(|hit| hit.page.path != page.path));
    let query = quote(topic);
    if found.hits.is_empty() && others.is_empty() {
        let advice = "try other words, or list its topics with: bitcraps manual --text";
        return Err(Usage(format!("the manual does not mention {query}; {advice}")).into());
    }
    Ok(Answer { text: describe(&query, &found, &others, is_screen), page: None, found })
}

fn quote(query: &str) -> String {
    match query.char_indices().nth(MAX_QUOTED_CHARS) {
        Some((end, _)) => format!("{:?}...", &query[..end]),
        None => format!("{query:?}"),
    }
}

/// Lists a search's results, and then the other pages that have the query as it was typed.
fn describe(query: &str, found: &Found, others: &[&'static Page], is_screen: bool) -> String {
    let Found { hits: results, corrected, ignored } = found;
    let mut blocks = Vec::new();
    if !results.is_empty() {
        let mut header = String::new();
        for (typed, spelling) in corrected {
            let _ = writeln!(header, "Searched for {spelling:?} instead of {typed:?}.");
        }
        if !ignored.is_empty() {
            let words: Vec<_> = ignored.iter().map(|word| quote(word)).collect();
            let _ = writeln!(header, "Ignored {}, which the manual lacks.", words.join(", "));
        }
        blocks.push(format!("{header}The best matches for {query}:\n"));
    }
    for Hit { page, heading, context } in results {
        let heading = heading.as_ref().map(|text| format!(" > {text}")).unwrap_or_default();
        blocks.push(format!("  {:21} {}{heading}\n\t{context}\n", page.topic(), page.title));
    }
    if is_screen && !results.is_empty() && !others.is_empty() {
        // A line for each page would scroll the best result out of sight.
        let topics: Vec<_> = others.iter().map(|page| page.topic()).collect();
        blocks.push(format!("Also mentioned in: {}\n", topics.join(", ")));
    } else if !others.is_empty() {
        let also = if results.is_empty() { "" } else { "also " };
        blocks.push(format!("These pages {also}mention {query}.\n"));
        blocks.push(list(others.iter().copied()));
    }
    blocks.join("\n") + HOW_TO_READ
}

fn hit_json(Hit { page, heading, context }: &Hit) -> serde_json::Value {
    json!({
        "topic": page.topic(),
        "part": page.part,
        "title": page.title,
        "heading": heading,
        "context": context,
    })
}

fn list(pages: impl IntoIterator<Item = &'static Page>) -> String {
    let mut text = String::new();
    let mut part = "";
    for page in pages {
        if page.part != part {
            part = page.part;
            let _ = writeln!(text, "{part}");
        }
        let _ = writeln!(text, "  {:21} {}", page.topic(), page.title);
    }
    text
}
