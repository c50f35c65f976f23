//! Lists the manual's pages for `bitcraps manual`, from the book's summary, and tells `dev` the
//! kind of build.
//!
//! The program includes the pages itself, so editing one does not rebuild the library. A packaged
//! crate has no summary, and gets an empty list.

use std::error::Error;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{env, fs};

/// The summary, relative to the repository.
const SUMMARY: &str = "drivers/docs/book/SUMMARY.md";

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=build.rs");
    // `debug_assertions` does not tell: the profile `dev` has none.
    println!("cargo::rustc-env=BUILD_PROFILE={}", env::var("PROFILE")?);
    let summary = Path::new("../..").join(SUMMARY);
    let mut pages = String::new();
    if summary.exists() {
        println!("cargo::rerun-if-changed={}", summary.display());
        let mut part = "Start";
        // The first line is the summary's own heading.
        for line in fs::read_to_string(summary)?.lines().skip(1) {
            if let Some(heading) = line.strip_prefix("# ") {
                part = heading;
            } else if let Some((title, path)) = entry(line) {
                let fields = format!("part: {part:?}, title: {title:?}, path: {path:?}");
                writeln!(pages, "Page {{ {fields}, text: {} }},", include_expression(&path))?;
            }
        }
    }
    let directory = PathBuf::from(env::var_os("OUT_DIR").ok_or("OUT_DIR is not set")?);
    Ok(fs::write(directory.join("pages.rs"), format!("&[\n{pages}]\n"))?)
}

/// Returns an expression for the text of a file in the repository.
fn include_expression(path: &str) -> String {
    format!(r#"include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../", {path:?}))"#)
}

/// Parses a line of the summary into a page's title and its path in the repository.
fn entry(line: &str) -> Option<(&str, String)> {
    let (title, link) = line.split_once('[')?.1.trim_end().strip_suffix(')')?.split_once("](")?;
    let mut path: Vec<_> = SUMMARY.split('/').collect();
    path.pop();
    for name in link.split('/') {
        if name == ".." {
            path.pop();
        } else {
            path.push(name);
        }
    }
    Some((title, path.join("/")))
}
