//! The manual's pages: their text, the topics that name them, and their files in the book.

use std::path::PathBuf;
use std::sync::LazyLock;
use std::{env, io};

/// The pages in the order of the book. The first is its front page.
pub(super) static PAGES: &[Page] = include!(concat!(env!("OUT_DIR"), "/pages.rs"));

/// The book's directory, relative to the parent of the program's directory.
const BOOK: [&str; 4] = ["share", "doc", "bitcraps", "manual"];
const FRONT_PAGE: &str = "index.html";

/// A page of the manual.
pub(super) struct Page {
    /// The heading under which the summary lists the page.
    pub(super) part: &'static str,
    pub(super) title: &'static str,
    /// The path in the repository.
    pub(super) path: &'static str,
    pub(super) text: &'static str,
}

impl Page {
    /// Returns the page's topic: the name of its file, or else its title.
    pub(super) fn topic(&self) -> String {
        let name = key(self.path.rsplit('/').next().unwrap_or_default());
        if name != "readme" && self.is_found_by(&name) { name } else { key(self.title) }
    }

    /// Returns the page's URL in the book, as `drivers/docs/book/build` names it.
    pub(super) fn url(&self) -> String {
        if PAGES.first().is_some_and(|front| front.path == self.path) {
            return FRONT_PAGE.into();
        }
        format!("{}.html", self.path.trim_start_matches('.').trim_end_matches(".md"))
    }

    /// Returns the page's file, if a package has installed the book.
    pub(super) fn installed_file(&self) -> Option<PathBuf> {
        let mut file = book_directory().ok()?;
        file.extend(self.url().split('/'));
        file.is_file().then_some(file)
    }

    /// Returns the text, in which every link to a page is also that page's topic. A relative link
    /// that several pages share, such as one to a README, becomes the path in the repository.
    pub(super) fn text_with_unambiguous_links(&self) -> String {
        let mut text = self.text.to_owned();
        for opening in ["](", "]: "] {
            let mut pieces: Vec<_> = text.split(opening).map(str::to_owned).collect();
            for piece in &mut pieces[1..] {
                let end = piece.find([')', '#', '\n']).unwrap_or(piece.len());
                if let Some(target) = self.follow(&piece[..end])
                    && !target.is_found_by(&piece[..end])
                {
                    piece.replace_range(..end, target.path);
                }
            }
            text = pieces.join(opening);
        }
        text
    }

    /// Returns the page to which a relative link in this page leads.
    fn follow(&self, link: &str) -> Option<&'static Page> {
        let mut path: Vec<_> = self.path.split('/').collect();
        path.pop();
        for name in link.split('/') {
            if name == ".." {
                path.pop();
            } else {
                path.push(name);
            }
        }
        let path = path.join("/");
        PAGES.iter().find(|page| page.path == path)
    }

    fn is_found_by(&self, topic: &str) -> bool {
        find(topic).is_some_and(|page| page.path == self.path)
    }
}

/// Finds a page by its path, the end of its path or its title, so a link's target is a topic too.
pub(super) fn find(topic: &str) -> Option<&'static Page> {
    static PATHS: LazyLock<Vec<String>> =
        LazyLock::new(|| PAGES.iter().map(|page| key(page.path)).collect());
    // Whoever types this means the game's rules. Links to the specification's index end in `.md`.
    let is_rules = ["rules", "the rules"].iter().any(|rules| topic.eq_ignore_ascii_case(rules));
    let wanted = key(if is_rules { "learn-craps" } else { topic });
    let suffix = format!("/{wanted}");
    let exact = PATHS.iter().position(|path| *path == wanted);
    let index = exact
        .or_else(|| PATHS.iter().position(|path| path.ends_with(&suffix)))
        .or_else(|| PAGES.iter().position(|page| key(page.title) == wanted))?;
    Some(&PAGES[index])
}

/// Normalizes a topic, title or path for comparison.
fn key(text: &str) -> String {
    let text = text.split('#').next().unwrap_or_default().to_lowercase().replace(' ', "-");
    let text = text.trim_start_matches(['.', '/']).trim_start_matches("the-");
    text.trim_end_matches(".md").to_owned()
}

/// Returns the directory in which a package installs the book. It need not exist.
pub(super) fn book_directory() -> io::Result<PathBuf> {
    let mut path = env::current_exe()?;
    // uv and pipx link to the program. Browsers cannot open the canonical paths of Windows.
    if cfg!(unix) {
        path = path.canonicalize()?;
    } else if let Ok(target) = path.read_link() {
        path.pop();
        path.push(target);
    }
    path.pop();
    path.pop();
    path.extend(BOOK);
    Ok(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn links(text: &str) -> impl Iterator<Item = &str> {
        text.split("](").skip(1).filter_map(|rest| rest.split([')', '#']).next())
    }

    #[test]
    fn name_that_several_pages_share_keeps_its_released_page() {
        assert_eq!(find("nights").map(|page| page.path), Some("drivers/docs/reference/nights.md"));
    }

    #[test]
    fn rules_are_those_of_craps_except_as_a_link() {
        let title = |topic| find(topic).map(|page| page.title);
        assert_eq!(title("Rules"), Some("Learn craps"));
        assert_eq!(title("rules.md#index-of-rules"), Some("Index of rules"));
    }

    #[test]
    fn printed_links_are_topics_of_their_targets() {
        for page in PAGES {
            let printed = page.text_with_unambiguous_links();
            for (written, printed) in links(page.text).zip(links(&printed)) {
                match page.follow(written) {
                    Some(target) => {
                        assert!(target.is_found_by(printed), "{}: {printed}", page.path)
                    }
                    None => assert_eq!(printed, written),
                }
            }
        }
    }
}
