use super::*;
use crate::cli::manual::pages::SEARCH_RULES;

fn rules() -> Rules {
    serde_json::from_str(SEARCH_RULES).unwrap()
}

fn page(part: &'static str, title: &'static str, text: &'static str) -> Page {
    Page { part, title, path: title, text }
}

/// Returns the heading of each result, or else its page's title.
fn found(pages: &[Page], query: &str) -> Vec<String> {
    let hits = search(pages, &rules(), query).into_iter();
    hits.map(|hit| hit.heading.unwrap_or_else(|| hit.page.title.into())).collect()
}

#[test]
fn forms_of_a_word_share_a_stem_that_other_words_lack() {
    let rules = rules();
    let families = [
        "bet bets betting",
        "pass passes passed",
        "retry retries retried retrying",
        "play plays played playing",
        "player players",
        "invite invited invitation invitations",
        "address addresses",
        "use uses",
        "come comes coming",
        "comment comments",
    ];
    let mut stems = std::collections::BTreeSet::new();
    for family in families {
        let mut own: Vec<_> = family.split(' ').map(|word| rules.stem(word)).collect();
        own.dedup();
        assert!(own.len() == 1 && stems.insert(own[0]), "{family}: {own:?}");
    }
}

#[test]
fn question_finds_other_forms_and_synonyms() {
    let text = "## Keys\nA forgotten passphrase.\n## Copies\nA backup.\n## Noise\nHow do I do it?";
    let pages = [page("Host", "Guide", text)];
    assert_eq!(found(&pages, "How do I... I FORGOT my passwords?!"), ["Keys"]);
    assert_eq!(found(&pages, "backing up"), ["Copies"]);
}

#[test]
fn guides_precede_the_reference_the_specification_and_notes_on_releases() {
    let pages = [
        page("Project", "Changelog", "Walrus."),
        page("Operate", "Upgrading", "## To 0.2.0\nWalrus."),
        page("Specification", "Formats", "Walrus."),
        page("Reference", "API", "Walrus."),
        page("Play", "Guide", "Walrus."),
    ];
    assert_eq!(found(&pages, "walrus"), ["Guide", "API", "Formats", "To 0.2.0", "Changelog"]);
}

#[test]
fn headings_and_neighbouring_words_count_more() {
    let cases = [
        ("walrus", "## Worse\nWalrus, walrus, walrus.\n## Walrus\nIt swims.", "Walrus"),
        ("red walrus", "## Worse\nRed old walrus.\n## Better\nOld red walrus.", "Better"),
        ("red walrus", "## Worse\n* Walrus\n* red\n## Better\n* Walrus, red", "Better"),
    ];
    for (query, text, best) in cases {
        assert_eq!(found(&[page("Play", "Guide", text)], query), [best, "Worse"], "{text}");
    }
}

#[test]
fn quotation_is_required_if_any_section_has_it() {
    let pages = [page("Play", "Guide", "## One\nWalrus is red.\n## Two\nOld, red walrus.")];
    assert_eq!(found(&pages, "“red walrus”"), ["Two"]);
    assert_eq!(found(&pages, "\"walrus in red\"").len(), 2);
}

#[test]
fn query_of_mostly_unknown_words_finds_nothing() {
    let pages = [page("Play", "Guide", "A [walrus](narwhal.html).")];
    assert_eq!(found(&pages, "walrus xyzzy"), ["Guide"]);
    for query in ["walrus xyzzy plugh", "narwhal", "what is it?", "\"", "海象"] {
        assert_eq!(found(&pages, query), [""; 0], "{query}");
    }
}

#[test]
fn long_query_is_cut_off() {
    let pages = [page("Play", "Guide", "Walrus.")];
    assert_eq!(found(&pages, &("walrus ".repeat(40) + &"xyzzy ".repeat(10_000))), ["Guide"]);
}

#[test]
fn context_is_the_best_line_without_markup() {
    let text = "# Guide\n\n![Red walrus](a.png)\n\n```sh\n## code\n```\n\n\
        A walrus. This long sentence has nothing at all to do with the question, \
        and only fills the line. The\n**red** [`walrus`](a.html) sleeps.\n";
    let pages = [page("Play", "Guide", text)];
    let hits = search(&pages, &rules(), "red walrus");
    let results: Vec<_> = hits.iter().map(|hit| (&hit.heading, hit.context.as_str())).collect();
    assert_eq!(results, [(&None, "The red walrus sleeps.")]);
}

#[test]
fn any_excerpt_finds_its_page() {
    let pages = [page("Play", "One", "Größe: a `--flag`\n  of  Two (lines)."), page("", "Two", "")];
    let text: Vec<_> = "größe: A `--FLAG` of two (lines).".chars().collect();
    for start in 0..text.len() {
        for end in start + 2..=text.len() {
            let excerpt = String::from_iter(&text[start..end]);
            let found = pages_with_phrase(&pages, &excerpt);
            assert_eq!(Vec::from_iter(found.iter().map(|page| page.title)), ["One"], "{excerpt}");
        }
    }
    assert!(pages_with_phrase(&pages, "two of").is_empty());
}
