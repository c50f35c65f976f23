//! The group Shell: `completions` and `man`.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap_complete::Shell;

use crate::cli::args::Cli;
use crate::cli::output::{Output, file, write_stdout};
use crate::cli::shell::NAME;

pub(crate) fn completions(shell: Shell) -> std::io::Result<()> {
    // The generator panics if a write fails, as it does on a closed pipe.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::definition(), NAME, &mut script);
    write_stdout(&script)
}

pub(crate) fn manual(directory: Option<PathBuf>, output: Output) -> anyhow::Result<()> {
    let Some(directory) = directory else {
        return Ok(clap_mangen::Man::new(Cli::definition()).render(&mut std::io::stdout())?);
    };
    let path = directory.display();
    let mut command = Cli::definition().disable_help_subcommand(true);
    command.build();
    std::fs::create_dir_all(&directory)
        .and_then(|()| write_pages(&command, &directory))
        .with_context(|| format!("cannot write man pages to {path}"))?;
    Ok(output.words(&format!("man pages written to {path}"))?)
}

/// Writes the man pages of `command` and its subcommands.
fn write_pages(command: &clap::Command, directory: &Path) -> std::io::Result<()> {
    let page = clap_mangen::Man::new(command.clone());
    let is_page = |start: &[u8]| file::has_marks(start, &[".", "\n.TH "]);
    file::preserve(&directory.join(page.get_filename()), is_page)?;
    page.generate_to(directory)?;
    let mut visible = command.get_subcommands().filter(|command| !command.is_hide_set());
    visible.try_for_each(|command| write_pages(command, directory))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn completions_and_man_pages_cover_every_command() {
        for shell in [Shell::Bash, Shell::Zsh, Shell::Fish] {
            let mut text = Vec::new();
            clap_complete::generate(shell, &mut Cli::definition(), NAME, &mut text);
            let text = String::from_utf8(text).unwrap();
            for command in Cli::definition().get_subcommands() {
                assert!(text.contains(command.get_name()), "{shell}: {}", command.get_name());
            }
        }
        let directory = tempfile::tempdir().unwrap();
        manual(Some(directory.path().join("man1")), Output { json: true, plain: false }).unwrap();
        assert!(directory.path().join("man1/bitcraps-table-open.1").exists());
    }
}
