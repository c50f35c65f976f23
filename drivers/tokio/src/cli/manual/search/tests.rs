use super::*;
use crate::cli::manual::pages::PAGES;

fn page(part: &'static str, title: &'static str, text: &'static str) -> Page {
    Page { part, title, path: title, text }
}

/// Returns the heading of each result, or else its page's title.
fn found(pages: &[Page], query: &str) -> Vec<String> {
    let hits = search(pages, query).hits.into_iter();
    hits.map(|hit| hit.heading.unwrap_or_else(|| hit.page.title.into())).collect()
}

/// Returns whether one of the first three results is among `answers`, as in `questions.txt`.
fn is_answered(question: &str, answers: &str) -> bool {
    let is_answer = |hit: &Hit, answer: &str| {
        let (topic, part) = answer.split_once(" > ").unwrap_or((answer, ""));
        let heading = hit.heading.as_deref().unwrap_or("$").to_lowercase();
        hit.page.topic() == topic && heading.contains(&part.to_lowercase())
    };
    let hits = search(PAGES, question).hits;
    hits.iter().take(3).any(|hit| answers.split("; ").any(|answer| is_answer(hit, answer)))
}

#[test]
fn first_questions_options_and_typos_are_answered() {
    for (question, answers) in [
        ("what is bitcraps", "overview > $"),
        ("how to play", "learn-craps > $"),
        ("how do friends join", "game-night > invite your friends"),
        ("what is a validator", "glossary > validator"),
        ("snake eyes", "learn-craps > snake eyes"),
        ("--fair", "nights > fair terms"),
        ("what does --approve do", "game-night > strangers"),
        ("how to start a tournement", "game-night > a tournament"),
        ("rolloff", "game-night > ties"),
        ("lasthand", "game-night > last hand"),
    ] {
        assert!(is_answered(question, answers), "{question}");
    }
}

/// Not all of them, so that an edit of the manual may reorder a few results.
#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn nine_questions_in_ten_are_answered() {
    let lines = include_str!("questions.txt").lines().filter(|line| !line.starts_with('#'));
    let questions: Vec<_> = lines.map(|line| line.split_once(" | ").unwrap()).collect();
    let missed: Vec<_> =
        questions.iter().filter(|(question, answers)| !is_answered(question, answers)).collect();
    assert!(missed.len() * 10 <= questions.len(), "{missed:#?}");
}

#[test]
fn keywords_and_weights_name_what_the_manual_has() {
    let keywords = Keywords::load();
    let sections: Vec<_> = PAGES.iter().flat_map(|page| sections::split(page, &keywords)).collect();
    let mut stale = Vec::new();
    for (title, entries) in &keywords.0 {
        let on_page = || sections.iter().filter(|section| section.page.title == title);
        let exists = |heading| on_page().any(|section| section.heading.unwrap_or("") == heading);
        let absent = entries.keys().filter(|heading| !exists(heading.as_str()));
        stale.extend(absent.map(|heading| format!("keywords.toml: {title} > {heading}")));
    }
    for name in Rules::load().weights.keys() {
        if !PAGES.iter().any(|page| page.title == name || page.part == name) {
            stale.push(format!("rules.toml: {name}"));
        }
    }
    assert_eq!(stale, [""; 0]);
}

#[test]
fn synonyms_are_lowercase_words() {
    for line in Rules::load().synonyms {
        let mut phrases = line.split(" => ").flat_map(|list| list.split(", "));
        assert!(phrases.all(|phrase| !words::split(phrase).is_empty()), "{line}");
        assert_eq!(line, line.to_lowercase());
    }
}

#[test]
fn every_form_of_a_word_finds_the_others() {
    let families = [
        "bet bets betting",
        "pass passes passed",
        "retry retries retried retrying",
        "invite invited invitation invitations",
        "come comes coming",
        "comment comments",
        "visible visibility",
    ];
    let rules = Rules::load();
    for family in families {
        for word in family.split(' ') {
            let query = Query::parse(&rules, word, &SortedMap::new());
            let all = families.iter().flat_map(|family| family.split(' '));
            let found: Vec<_> = all.filter(|other| !query.find_in(other).is_empty()).collect();
            assert_eq!(found.join(" "), family, "{word}");
        }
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
fn option_counts_more_than_its_words() {
    let text = "## Red walrus\nA red-walrus.\n## Options\nAdd `--red-walrus=3`.";
    let pages = [page("Play", "Guide", text)];
    for query in ["--red-walrus", "what does `--red-walrus=5` do?", "--red-walrsu"] {
        assert_eq!(found(&pages, query), ["Options", "Red walrus"], "{query}");
    }
    assert_eq!(found(&pages, "--walrus"), ["Red walrus", "Options"]);
}

#[test]
fn unknown_word_is_corrected_if_it_is_a_slip_and_otherwise_ignored() {
    let text = "## Ice floe\nWalrus, seal, passphrase, connections, 1234.";
    let pages = [page("Play", "Guide", text)];
    for (typed, spelling) in [
        ("walrsu", Some("walrus")),
        ("walrys", Some("walrus")),
        ("seaal", Some("seal")),
        ("pasphrse", Some("passphrase")),
        ("icefloe", Some("ice floe")),
        // A synonym and a stop word.
        ("pasword", Some("password")),
        ("waht", Some("what")),
        ("seam", None),
        ("wlrs", None),
        ("conventions", None),
        ("12345", None),
    ] {
        let Found { hits, corrected, ignored } = search(&pages, &format!("floe {typed}"));
        assert_eq!(hits.len(), 1, "{typed}");
        assert_eq!(corrected.get(typed).map(String::as_str), spelling);
        assert_eq!(ignored, Vec::from_iter(spelling.is_none().then_some(typed)));
    }
}

#[test]
fn glossary_has_a_section_for_each_term() {
    let text = "# Glossary\n## Sea\n* **Seal:** smaller.\n* **[Walrus](#sea):** has\n  tusks.";
    assert_eq!(found(&[page("Design", "Glossary", text)], "tusks"), ["Walrus"]);
}

#[test]
fn query_without_a_known_word_finds_nothing() {
    let pages = [page("Play", "Guide", "A [walrus](narwhal.html).")];
    for query in ["xyzzy plugh", "narwhal", "how is it?", "\"", "--", "海象"] {
        assert_eq!(found(&pages, query), [""; 0], "{query}");
    }
}

#[test]
fn long_query_is_cut_off() {
    let pages = [page("Play", "Guide", "Walrus.")];
    assert_eq!(found(&pages, &("xyzzy ".repeat(39) + "walrus")), ["Guide"]);
    assert_eq!(found(&pages, &("xyzzy ".repeat(40) + "walrus")), [""; 0]);
}

#[test]
fn context_is_the_best_line_without_markup() {
    let text = "# Guide\n\n![Red walrus](a.png)\n\n```sh\n## code\n```\n\n\
        A walrus. This long sentence has nothing at all to do with the question, \
        and only fills the line. The\n**red** [`walrus`](a.html) sleeps.\n";
    let pages = [page("Play", "Guide", text)];
    let hits = search(&pages, "red walrus").hits;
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
