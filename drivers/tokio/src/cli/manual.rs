//! `manual`: opens the book that a package installs, or prints its text, which is compiled in.

use std::env;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use serde_json::json;

use super::environment::start_runtime;
use super::exit::Usage;
use super::output::{Output, aside, write_stdout};
use super::sys;

/// The pages in the order of the book. The first is its front page.
static PAGES: &[Page] = include!(concat!(env!("OUT_DIR"), "/pages.rs"));

/// The book's directory, relative to the parent of the program's directory.
const BOOK: [&str; 4] = ["share", "doc", "bitcraps", "manual"];
const FRONT_PAGE: &str = "index.html";

/// A page of the manual.
struct Page {
    /// The heading under which the summary lists the page.
    part: &'static str,
    title: &'static str,
    /// The path in the repository.
    path: &'static str,
    text: &'static str,
}

impl Page {
    /// Returns the page's topic: the name of its file, or else its title.
    fn topic(&self) -> String {
        let name = key(self.path.rsplit('/').next().unwrap_or_default());
        let is_own = name != "readme" && find(&name).is_some_and(|page| page.path == self.path);
        if is_own { name } else { key(self.title) }
    }

    /// Returns the page's file in the book, as `drivers/docs/book/build` names it.
    fn file(&self) -> PathBuf {
        if PAGES.first().is_some_and(|front| front.path == self.path) {
            return FRONT_PAGE.into();
        }
        self.path.trim_start_matches('.').split('/').collect::<PathBuf>().with_extension("html")
    }
}

pub(super) fn run(words: &[String], wants_text: bool, output: Output) -> anyhow::Result<()> {
    anyhow::ensure!(
        !PAGES.is_empty(),
        "this build has no manual; install from a wheel, an archive or the repository"
    );
    let (text, page) = look_up(words.join(" ").trim())?;
    let file = page.and_then(|page| installed(&page.file()));
    if let Some(file) = file.as_ref().filter(|_| output.is_screen() && !wants_text) {
        let file = file.to_string_lossy();
        // Only a runtime can spawn the browser. A server without a browser gets the text.
        if start_runtime()?.block_on(async { sys::open_link(&file) }).is_ok() {
            aside(&format!("opening {file}\nto read the manual here instead, add --text"));
            return Ok(());
        }
    }
    if output.json {
        let book = file.as_deref().map(Path::to_string_lossy);
        return output.answer(&json!({ "text": text, "book": book }), String::new);
    }
    // Not `answer`, which would adapt the manual's commands to this installation.
    Ok(write_stdout(text.as_bytes())?)
}

/// Returns the text for a topic, and the page at which the book opens for it.
fn look_up(topic: &str) -> Result<(String, Option<&'static Page>), Usage> {
    let is_in_part = |page: &&Page| topic.is_empty() || page.part.eq_ignore_ascii_case(topic);
    if let Some(first) = PAGES.iter().find(is_in_part) {
        return Ok((list(PAGES.iter().filter(is_in_part)), Some(first)));
    }
    if let Some(page) = find(topic) {
        return Ok((page.text.to_owned(), Some(page)));
    }
    let unwrapped =
        |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ").to_lowercase();
    let phrase = unwrapped(topic);
    let found: Vec<_> = PAGES.iter().filter(|it| unwrapped(it.text).contains(&phrase)).collect();
    if found.is_empty() {
        return Err(Usage(format!(
            "the manual does not mention {topic:?}; list its topics with: bitcraps manual --text"
        )));
    }
    Ok((format!("These pages mention {topic:?}.\n\n{}", list(found)), None))
}

/// Finds a page by its path, the end of its path or its title, so a link's target is a topic too.
fn find(topic: &str) -> Option<&'static Page> {
    let wanted = key(topic);
    let suffix = format!("/{wanted}");
    let exact = PAGES.iter().find(|page| key(page.path) == wanted);
    exact
        .or_else(|| PAGES.iter().find(|page| key(page.path).ends_with(&suffix)))
        .or_else(|| PAGES.iter().find(|page| key(page.title) == wanted))
}

/// Normalizes a topic, title or path for comparison.
fn key(text: &str) -> String {
    let text = text.split('#').next().unwrap_or_default().to_lowercase().replace(' ', "-");
    let text = text.trim_start_matches(['.', '/']).trim_start_matches("the-");
    text.trim_end_matches(".md").to_owned()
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
    text + "\nRead a page with: bitcraps manual TOPIC\n"
}

/// Returns the path of a file of the book, if a package has installed it.
fn installed(file: &Path) -> Option<PathBuf> {
    let mut program = env::current_exe().ok()?;
    // uv and pipx link to the program. Browsers cannot open the canonical paths of Windows.
    if cfg!(unix) {
        program = program.canonicalize().ok()?;
    } else if let Ok(target) = program.read_link() {
        program = program.parent()?.join(target);
    }
    let path = program.parent()?.parent()?.join(PathBuf::from_iter(BOOK)).join(file);
    path.is_file().then_some(path)
}
