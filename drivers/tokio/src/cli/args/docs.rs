//! Checks that the commands in the repository's documentation parse.

use std::fs;
use std::path::{Path, PathBuf};

use clap::Command;
use clap::error::{ContextKind, ErrorKind};

use super::{Cli, TableNames};

/// The searched pages and directories. In the manual, prose also cites commands without `bitcraps`.
const SOURCES: [&str; 5] =
    [MANUAL, "README.md", ".github", "benches/README.md", "drivers/README.md"];
const MANUAL: &str = "drivers/docs";

fn pages(path: PathBuf) -> Vec<PathBuf> {
    if path.is_dir() {
        return fs::read_dir(path)
            .unwrap()
            .flat_map(|entry| pages(entry.unwrap().path()))
            .collect();
    }
    Vec::from_iter(path.extension().is_some_and(|it| it == "md").then_some(path))
}

/// Returns a page's commands, and whether each is in a shell block and so must be complete.
fn cited(root: &Command, page: &str, is_manual: bool) -> Vec<(String, bool)> {
    let mut commands = Vec::new();
    for block in page.split("```").skip(1).step_by(2).filter(|block| block.starts_with("sh\n")) {
        let block = block.replace("\\\n", " ");
        let lines = block.lines().map(str::trim).filter(|line| line.starts_with("bitcraps "));
        commands.extend(lines.map(|line| (line.to_owned(), true)));
    }
    for span in page.split("```").step_by(2).flat_map(|prose| prose.split('`').skip(1).step_by(2)) {
        let Some((first, rest)) = span.split_once(char::is_whitespace) else { continue };
        let fits = |command: &Command| {
            rest.starts_with("--")
                || command.has_subcommands() && rest.starts_with(char::is_lowercase)
        };
        if first == "bitcraps" {
            commands.push((span.to_owned(), false));
        } else if is_manual && root.find_subcommand(first).is_some_and(fits) {
            commands.push((format!("bitcraps {span}"), false));
        }
    }
    commands
}

/// Returns the errors of a page's commands. Values may be placeholders, such as `N` or `$N`.
fn errors(root: &mut Command, page: &str, is_manual: bool) -> Vec<String> {
    let commands = cited(root, page, is_manual).into_iter();
    let errors = commands.filter_map(|(line, is_complete)| {
        let words =
            shlex::Shlex::new(&line).take_while(|word| !word.starts_with(['|', '&', '<', '>']));
        let words = super::manual::escape_options(root, words.map(Into::into).collect());
        let error = root.try_get_matches_from_mut(words).err()?;
        let value = error.get(ContextKind::InvalidValue).map(ToString::to_string);
        let is_fine = match (error.kind(), value.as_deref()) {
            (ErrorKind::DisplayHelp | ErrorKind::DisplayVersion, _) => true,
            (
                ErrorKind::MissingRequiredArgument
                | ErrorKind::MissingSubcommand
                | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand,
                _,
            )
            | (_, Some("")) => !is_complete,
            (_, Some(value)) => value.chars().all(|it| it.is_uppercase() || "$_…".contains(it)),
            (_, None) => false,
        };
        (!is_fine).then(|| format!("{line}: {}", error.kind()))
    });
    errors.collect()
}

#[test]
fn cited_commands_parse() {
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut root = Cli::define(&|_| true, Some(&TableNames::default()));
    let mut found = Vec::new();
    for source in SOURCES {
        let pages = pages(repository.join(source));
        assert!(!pages.is_empty(), "{source} has no pages");
        for page in pages {
            let errors = errors(&mut root, &fs::read_to_string(&page).unwrap(), source == MANUAL);
            found.extend(errors.iter().map(|error| format!("{}: {error}", page.display())));
        }
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[test]
fn stale_commands_are_found() {
    let mut root = Cli::definition();
    for page in [
        "`network blocks`",
        "`host --rols 5`",
        "`bitcraps health alive`",
        "```sh\nbitcraps table close # the table is missing\n```",
    ] {
        assert_eq!(errors(&mut root, page, true).len(), 1, "{page}");
    }
}
