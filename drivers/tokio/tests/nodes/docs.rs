//! Checks the repository's documentation: links and their anchors, the pages that source files
//! cite, the code and tests that the specification cites, and its list of hash contexts. Also
//! checks that `bitcraps manual` leads to every page, searches, and shows the book.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use bitcraps_protocol::collections::{SortedMap, SortedSet};

use crate::cli::blocking::{answer, json, run};

/// The searched directories. Anything else in the root may be a user's own.
const SOURCES: [&str; 7] = [".ci", ".github", "benches", "drivers", "fuzz", "protocol", "sim"];
const ROOT_FILES: [&str; 3] = ["CHANGELOG.md", "Cargo.toml", "README.md"];
const GENERATED: [&str; 6] = ["api.d.ts", "artifacts", "built", "corpus", "node_modules", "target"];

static ROOT: LazyLock<PathBuf> =
    LazyLock::new(|| Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").canonicalize().unwrap());

/// Every text file, by its canonical path.
static FILES: LazyLock<SortedMap<PathBuf, String>> = LazyLock::new(|| {
    let mut files = SortedMap::new();
    let mut pending: Vec<_> =
        SOURCES.iter().chain(&ROOT_FILES).map(|name| ROOT.join(name)).collect();
    while let Some(path) = pending.pop() {
        if path.is_symlink() || GENERATED.iter().any(|name| path.ends_with(name)) {
            continue;
        }
        if path.is_dir() {
            pending.extend(fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path()));
        } else if path.is_file()
            && let Ok(text) = fs::read_to_string(&path)
        {
            files.insert(path, text);
        }
    }
    files
});

pub(crate) fn files(extension: &str) -> impl Iterator<Item = (&'static PathBuf, &'static String)> {
    FILES.iter().filter(move |(path, _)| path.extension().is_some_and(|own| own == extension))
}

/// The lines of a page outside its fenced code blocks.
fn prose(page: &str) -> impl Iterator<Item = &str> {
    page.split("```").step_by(2).flat_map(str::lines)
}

fn code_spans(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}

/// The targets of a page's relative links, images and link definitions.
fn links(page: &str) -> Vec<&str> {
    let mut targets = Vec::new();
    for line in prose(page) {
        targets.extend(line.split("](").skip(1).filter_map(|rest| rest.split(')').next()));
        if line.starts_with('[') {
            targets.extend(line.split_once("]: ").map(|(_, target)| target));
        }
    }
    targets.retain(|target| !target.contains("://"));
    targets
}

/// The anchors that GitHub gives a page's headings, without the suffixes of repeated ones, and the
/// explicit anchors.
fn anchors(page: &str) -> impl Iterator<Item = String> {
    let explicit = page.split("<a id=\"").skip(1).filter_map(|rest| rest.split('"').next());
    let headings = prose(page).filter(|line| line.starts_with('#')).map(|heading| {
        let mut anchor = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        anchor.retain(|c| c.is_alphanumeric() || "-_".contains(c));
        anchor
    });
    headings.chain(explicit.map(str::to_owned))
}

/// The file that a link in `page` leads to, if it exists and has the link's anchor.
fn resolve(page: &Path, link: &str) -> Option<PathBuf> {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = match file {
        "" => page.to_owned(),
        _ => page.parent()?.join(file).canonicalize().ok()?,
    };
    let has_anchor = anchor.is_empty() || anchors(FILES.get(&target)?).any(|own| own == anchor);
    has_anchor.then_some(target)
}

/// Whether a cited page exists, relative to any directory above the citing file. A bare file name
/// may be anywhere.
fn is_page(source: &Path, cited: &str) -> bool {
    if !cited.contains('/') {
        return files("md").any(|(page, _)| resolve(page, cited).is_some());
    }
    let above = source.ancestors().take_while(|path| *path != *ROOT);
    // The OpenAPI description copies the core's doc comments.
    let core = ROOT.join("protocol/src");
    let copied = source.ends_with("openapi.json").then_some(core.as_path());
    above.chain(copied).any(|path| resolve(path, cited).is_some())
}

fn defines(source: &str, function: &str) -> bool {
    ['(', '<'].iter().any(|next| source.contains(&format!("fn {function}{next}")))
}

/// Fails with every invalid reference, or if there is none to check.
#[track_caller]
fn assert_valid(references: &[(&PathBuf, &str, bool)]) {
    assert!(!references.is_empty(), "found nothing to check");
    let invalid = references.iter().filter(|(_, _, is_valid)| !is_valid);
    let lines: Vec<_> =
        invalid.map(|(file, text, _)| format!("{}: {text}", file.display())).collect();
    assert!(lines.is_empty(), "not found:\n{}", lines.join("\n"));
}

#[test]
fn links_and_anchors_resolve() {
    let mut references = Vec::new();
    for (page, text) in files("md") {
        for link in links(text) {
            references.push((page, link, resolve(page, link).is_some()));
        }
    }
    assert_valid(&references);
}

#[test]
fn index_lists_every_page() {
    let index = ROOT.join("drivers/docs/README.md");
    let listed: SortedSet<_> =
        links(&FILES[&index]).into_iter().filter_map(|link| resolve(&index, link)).collect();
    for (page, _) in files("md") {
        let is_index = *page == index || page.ends_with("SUMMARY.md");
        if page.starts_with(ROOT.join("drivers/docs")) && !is_index {
            assert!(listed.contains(page), "the index lacks {}", page.display());
        }
    }
}

#[test]
fn program_prints_every_page_under_its_listed_topic() {
    let home = tempfile::tempdir().unwrap();
    let contents = answer(home.path(), &["manual"]);
    let topics: Vec<_> =
        contents.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next()).collect();
    let summary = ROOT.join("drivers/docs/book/SUMMARY.md");
    let pages = links(&FILES[&summary]);
    assert_eq!(topics.len(), pages.len(), "{contents}");
    for (topic, page) in topics.into_iter().zip(pages) {
        let printed = answer(home.path(), &["manual", topic]);
        let text = &FILES[&resolve(&summary, page).unwrap()];
        assert_eq!(printed.lines().next(), text.lines().next(), "{topic}");
    }
}

#[test]
fn program_finds_parts_links_and_phrases_despite_invalid_settings() {
    let home = tempfile::tempdir().unwrap();
    fs::write(home.path().join("bitcraps.toml"), "listen = [").unwrap();
    let manual = |topic| answer(home.path(), &["manual", topic]);
    for part in ["Play", "Host", "Operate", "Simulate", "Fuzz", "Embed"] {
        assert_eq!(manual(part).lines().next(), Some(part));
    }
    let install = include_str!("../../../docs/play/install.md").trim_end();
    assert_eq!(manual("../docs/play/install.md#platforms"), install);
    let found = manual("smart app control");
    assert!(found.contains("\n  install ") && !found.contains("\n  craps "), "{found}");
    assert_eq!(run(home.path(), &["manual", "xyzzy"]).status.code(), Some(2));
}

#[test]
fn search_leads_with_a_guide_and_shows_its_context() {
    let home = tempfile::tempdir().unwrap();
    for query in ["forgot password", "uninstall", "lost laptop", "retry payment", "tournament"] {
        let found = json(home.path(), &["manual", query]);
        let field = |name: &str| found["results"][0][name].as_str().unwrap();
        assert!(["Start", "Play", "Host", "Operate"].contains(&field("part")), "{query}: {found}");
        assert_ne!(field("topic"), "upgrading", "{query}");
        let lines: Vec<_> = found["text"].as_str().unwrap().lines().collect();
        assert_eq!(lines[2].split_whitespace().next(), Some(field("topic")));
        assert_eq!(lines[3].trim(), field("context"));
        assert_eq!(found.get("book"), Some(&serde_json::Value::Null));
    }
}

#[test]
fn search_takes_options_and_names_corrected_and_ignored_words() {
    let home = tempfile::tempdir().unwrap();
    let found = json(home.path(), &["manual", "xyzzy", "--aprove"]);
    assert_eq!(found["corrected"], serde_json::json!({ "aprove": "approve" }));
    assert_eq!(found["ignored"], serde_json::json!(["xyzzy"]));
    let printed = answer(home.path(), &["manual", "xyzzy", "--aprove", "--text"]);
    let header = [
        r#"Searched for "approve" instead of "aprove"."#,
        r#"Ignored "xyzzy", which the manual lacks."#,
        r#"The best matches for "xyzzy --aprove":"#,
    ];
    assert_eq!(printed.lines().take(3).collect::<Vec<_>>(), header);
}

#[test]
fn search_names_every_page_with_a_substring() {
    let home = tempfile::tempdir().unwrap();
    let summary = ROOT.join("drivers/docs/book/SUMMARY.md");
    let pages = links(&FILES[&summary]).into_iter().map(|link| resolve(&summary, link).unwrap());
    let expected = pages.filter(|page| FILES[page].to_lowercase().contains("ournamen")).count();
    let found = answer(home.path(), &["manual", "OURNAMEN"]);
    assert_eq!(found.lines().filter(|line| line.starts_with("  ")).count(), expected, "{found}");
}

#[test]
fn long_query_is_not_repeated_in_full() {
    let home = tempfile::tempdir().unwrap();
    let output = run(home.path(), &["manual", &"xyzzy ".repeat(4_000)]);
    assert_eq!(output.status.code(), Some(2));
    assert!(output.stderr.len() < 1_000, "{} bytes", output.stderr.len());
}

/// `manual` on a terminal, with the book in a hidden folder and a script for `xdg-open`.
#[cfg(target_os = "linux")]
mod on_a_terminal {
    use std::fs::{self, File};
    use std::io::{Read as _, Write as _};
    use std::net::TcpStream;
    use std::process::{Command, Stdio};

    use tempfile::TempDir;

    use crate::cluster::block_until;
    use crate::process::Process;

    const PAGE: &str = "<h1>The tour</h1>";
    /// It opens at the tour. Its text starts with its name, and fits the terminal's buffer.
    const PART: &str = "Design";

    struct Installation {
        /// Removing it also ends the book's server.
        prefix: TempDir,
        program: Process,
        terminal: File,
    }

    impl Installation {
        fn show(topic: &str, opener: &str, display: &str) -> Self {
            let prefix = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
            let bin = prefix.path().join("bin");
            let page = prefix.path().join("share/doc/bitcraps/manual/protocol/docs/tour.html");
            for directory in [&bin, page.parent().unwrap()] {
                fs::create_dir_all(directory).unwrap();
            }
            fs::write(page, PAGE).unwrap();
            fs::hard_link(crate::cli::BITCRAPS, bin.join("bitcraps")).unwrap();
            // A shell writes the script: another test's child could inherit our open file, which
            // would make the script busy.
            let write = r#"printf '#!/bin/sh\n%s\n' "$0" >xdg-open && chmod +x xdg-open"#;
            let written = Command::new("sh").args(["-c", write, opener]).current_dir(&bin).status();
            assert!(written.unwrap().success());
            // The master of a pseudo-terminal reads back the echo of what is written to it.
            let terminal = File::options().read(true).write(true).open("/dev/ptmx").unwrap();
            let mut command = Command::new(bin.join("bitcraps"));
            command.args(["manual", topic]).current_dir(&bin);
            command.env_clear().env("PATH", &bin).env("DISPLAY", display);
            command.stdout(terminal.try_clone().unwrap()).stderr(Stdio::piped());
            Self { program: Process::spawn(&mut command), prefix, terminal }
        }

        fn opened_link(&self) -> Option<String> {
            let link = fs::read_to_string(self.prefix.path().join("bin/opened")).ok()?;
            link.strip_suffix('\n').map(str::to_owned)
        }

        /// Returns the program's notices, and whether it has printed the text of [`PART`].
        fn finish(&mut self) -> (String, bool) {
            let notices = self.program.read_stderr();
            assert!(self.program.child.wait().unwrap().success(), "{notices}");
            self.terminal.write_all(b"END").unwrap();
            let mut screen = Vec::new();
            while !screen.ends_with(b"END") && screen.len() < PART.len() {
                let mut byte = [0];
                self.terminal.read_exact(&mut byte).unwrap();
                screen.extend(byte);
            }
            (notices, screen == PART.as_bytes())
        }
    }

    fn get(address: &str, path: &str) -> String {
        let mut stream = TcpStream::connect(address).unwrap();
        stream.write_all(format!("GET /{path} HTTP/1.1\r\n\r\n").as_bytes()).unwrap();
        std::io::read_to_string(stream).unwrap()
    }

    #[test]
    fn browser_gets_the_book_without_reading_its_files() {
        let mut installation = Installation::show("tour#dice", r#"echo "$1" >opened"#, ":0");
        let link = block_until("the browser has a link", || installation.opened_link());
        let (address, path) = link.strip_prefix("http://").unwrap().split_once('/').unwrap();
        assert!(address.starts_with("127.0.0.1:"), "{link}");
        assert_eq!(path, "protocol/docs/tour.html#dice");
        assert!(get(address, "protocol/docs/tour.html").ends_with(PAGE));
        let (notices, has_printed) = installation.finish();
        assert!(notices.starts_with(&format!("opening {link}\n")) && !has_printed, "{notices}");

        // The server outlives the command, but not the book.
        assert!(get(address, "protocol/docs/tour.html").ends_with(PAGE));
        assert!(get(address, "../../../../bin/opened").starts_with("HTTP/1.1 404"));
        drop(installation);
        block_until("the server ends", || TcpStream::connect(address).err());
    }

    #[test]
    fn text_is_printed_if_the_opener_fails() {
        let (notices, has_printed) = Installation::show(PART, "exit 3", ":0").finish();
        assert!(notices.contains("xdg-open: exit status: 3") && has_printed, "{notices}");
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn text_is_printed_if_no_browser_asks_for_the_page() {
        let (notices, has_printed) = Installation::show(PART, "exit 0", ":0").finish();
        assert!(notices.contains("no browser has asked") && has_printed, "{notices}");
    }

    #[test]
    fn text_is_printed_without_a_desktop() {
        let mut installation = Installation::show(PART, r#"echo "$1" >opened"#, "");
        assert_eq!(installation.finish(), (String::new(), true));
        assert_eq!(installation.opened_link(), None);
    }
}

#[test]
fn cited_pages_exist() {
    let mut references = Vec::new();
    for (source, text) in FILES.iter().filter(|(_, text)| text.contains(".md")) {
        for word in text.split(|c: char| !c.is_alphanumeric() && !"./-_#:".contains(c)) {
            let word = word.trim_end_matches(['.', ':']);
            let file = Path::new(word.split('#').next().unwrap());
            if file.extension().is_some_and(|own| own == "md") && !word.contains("://") {
                // A leading slash follows a variable for a directory.
                references.push((source, word, is_page(source, word.trim_start_matches('/'))));
            }
        }
    }
    assert_valid(&references);
}

/// Checks the columns `code` and `test` of the specification's tables. In `code`, each file is
/// followed by its functions.
#[test]
fn cited_code_and_tests_exist() {
    let mut references = Vec::new();
    for (page, text) in files("md").filter(|(page, _)| page.starts_with(ROOT.join("protocol"))) {
        for table in text.split("\n\n").filter(|block| block.starts_with('|')) {
            let header = table.lines().next().unwrap();
            let cells = table.lines().flat_map(|row| header.split('|').zip(row.split('|')));
            for (column, cell) in cells {
                let mut file = None;
                for name in code_spans(cell) {
                    let exists = match column.trim() {
                        "test" | "tests" => files("rs").any(|(_, source)| defines(source, name)),
                        "code" if name.ends_with(".rs") => {
                            file = FILES.get(&ROOT.join("protocol/src").join(name));
                            file.is_some()
                        }
                        "code" => file.is_some_and(|source| defines(source, name)),
                        _ => continue,
                    };
                    references.push((page, name, exists));
                }
            }
        }
    }
    assert_valid(&references);
}

#[test]
fn specification_names_every_hash_context() {
    let page = |name| &FILES[&ROOT.join("protocol/docs").join(name)];
    let pages = format!("{}{}", page("formats.md"), page("hashes.md"));
    let mut references = Vec::new();
    for (source, text) in files("rs").filter(|(path, _)| !path.starts_with(ROOT.join("sim"))) {
        if source.strip_prefix(&*ROOT).unwrap().iter().any(|part| part == "tests") {
            continue;
        }
        for rest in text.split("\"bitcraps 2026 ").skip(1) {
            let name = rest.split('"').next().unwrap();
            let forms = [format!("`{name}`"), format!("(\"{name}\","), format!("2026 {name}`")];
            references.push((source, name, forms.iter().any(|form| pages.contains(form))));
        }
    }
    assert_valid(&references);
}
