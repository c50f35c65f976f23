//! The commands that a host types while `host` runs. They are the subcommands of `game` and a few
//! others, with the same arguments and output.

use std::io::{self, BufRead as _, IsTerminal as _, Read as _};
use std::thread;

use bitcraps_tokio::data_dir::DataDir;
use clap::{Parser, Subcommand};
use tokio::sync::mpsc;

use super::{game, invite, standings};
use crate::cli::args::game::{Game, Standings};
use crate::cli::args::{Confirm, Invite, Network};
use crate::cli::exit::{self, Usage};
use crate::cli::network;
use crate::cli::network::change;
use crate::cli::operate::status;
use crate::cli::output::{Output, aside, plain};
use crate::cli::session::Session;

/// The maximum length of a line; the rest is read as another line.
const LINE_BYTES: u64 = 4096;

#[derive(Debug, Parser)]
#[command(name = "", no_binary_name = true, help_template = "{subcommands}", max_term_width = 100)]
struct Line {
    /// Print JSON instead of text
    #[arg(long, global = true)]
    json: bool,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Show buy-ins, chips and net results
    Standings(Standings),
    #[command(flatten)]
    Game(Game),
    /// Make players validators who joined with --validate
    Confirm(Confirm),
    #[command(subcommand, hide = true)]
    Network(Network),
    /// Renew the link or replace it, with other terms; see invite --help
    Invite(Invite),
    /// Print the link again
    Link,
    /// Show the state of the node and the network
    Status,
    /// Stop hosting; all chips are kept
    #[command(aliases = ["exit", "stop"])]
    Quit,
}

/// Executes lines from standard input until `quit`. Without input, it never returns.
pub(super) async fn run(
    session: &Session,
    data_dir: &DataDir,
    print_link: impl AsyncFn() -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let mut lines = read_lines();
    while let Some(line) = lines.recv().await {
        let line = parse(&line);
        let json = session.output.json || matches!(line, Some(Ok(Line { json: true, .. })));
        let output = Output { json, ..session.output };
        let session = &Session { client: session.client.clone(), output };
        let result = match line.map(|line| line.map(|line| line.command)) {
            None => continue,
            Some(Err(error)) if error.use_stderr() => Err(Usage(explain(&error)).into()),
            Some(Err(help)) => {
                aside(help.to_string().trim_end());
                continue;
            }
            Some(Ok(Command::Standings(arguments))) => standings::run(session, arguments).await,
            Some(Ok(Command::Game(command))) => game::run(session, command).await,
            Some(Ok(Command::Confirm(arguments))) => change::confirm(session, arguments).await,
            // A prompt would compete with this console for the input.
            Some(Ok(Command::Network(Network::Rotate { dry_run: false, yes: false, .. }))) => {
                Err(Usage("check the members with --dry-run, then add --yes".into()).into())
            }
            Some(Ok(Command::Invite(arguments))) => {
                match session.client.invite_group(&invite::group_request(&arguments)).await {
                    Ok(_) => print_link().await,
                    Err(error) => Err(error.into()),
                }
            }
            Some(Ok(Command::Network(command))) => {
                network::run(data_dir, session, command, change::Consent::Flag).await
            }
            Some(Ok(Command::Link)) => print_link().await,
            Some(Ok(Command::Status)) => status::run(session).await,
            Some(Ok(Command::Quit)) => return Ok(()),
        };
        if let Err(error) = result {
            exit::report(&error, session.output);
        }
    }
    std::future::pending().await
}

/// Parses a line, which may be a pasted hint such as `bitcraps game admit anna`. Returns `None` if
/// it is blank.
fn parse(line: &str) -> Option<Result<Line, clap::Error>> {
    // Unlike a shell, keep the `#` of a label and the apostrophe of a name.
    let quoted = line.contains(['"', '\'']).then(|| shlex::split(line)).flatten();
    let words = quoted.unwrap_or_else(|| line.split_whitespace().map(Into::into).collect());
    let mut words = match &words[..] {
        [program, flag, _, rest @ ..] if program.ends_with("bitcraps") && flag == "--data-dir" => {
            rest.to_vec()
        }
        [program, rest @ ..] if program.ends_with("bitcraps") => rest.to_vec(),
        all => all.to_vec(),
    };
    if words.len() > 1 && words[0] == "game" {
        words.remove(0);
    }
    words.first_mut()?.make_ascii_lowercase();
    if words[0] == "?" {
        words[0] = "help".into();
    } else if words[0] == "invite" && !words.iter().any(|word| word == "--group") {
        words.push("--group".into());
    } else if words[0] == "last" && words.get(1).is_some_and(|word| word == "hand") {
        words.splice(..2, ["last-hand".into()]);
    }
    Some(Line::try_parse_from(words))
}

/// Returns a usage error without clap's references to the program's own command line.
fn explain(error: &clap::Error) -> String {
    let text = error.to_string();
    let lines = text.lines().map(str::trim).take_while(|line| !line.starts_with("Usage:"));
    let lines: Vec<_> = lines.filter(|line| !line.is_empty() && !line.starts_with("For")).collect();
    let cause = plain(lines.join(" ").trim_start_matches("error: "));
    format!("{cause}; type help for the commands, and put quotes around a name with spaces")
}

/// Reads standard input on a thread, because a blocking read cannot be cancelled.
fn read_lines() -> mpsc::Receiver<String> {
    let (sender, receiver) = mpsc::channel(1);
    if is_background_job() {
        return receiver;
    }
    thread::spawn(move || {
        let mut line = Vec::new();
        while io::stdin().lock().take(LINE_BYTES).read_until(b'\n', &mut line).is_ok_and(|n| n > 0)
            && sender.blocking_send(String::from_utf8_lossy(&line).into_owned()).is_ok()
        {
            line.clear();
        }
    });
    receiver
}

/// Returns whether reading the terminal would suspend the process, as after `bitcraps host &`.
fn is_background_job() -> bool {
    let stdin = io::stdin();
    stdin.is_terminal() && rustix::termios::tcgetpgrp(&stdin) != Ok(rustix::process::getpgrp())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn admitted(line: &str) -> Option<String> {
        match parse(line)?.unwrap().command {
            Command::Game(Game::Admit { player, .. }) => player,
            other => panic!("{line}: {other:?}"),
        }
    }

    #[test]
    fn definitions_pass_clap_assertions() {
        <Line as clap::CommandFactory>::command().debug_assert();
    }

    #[test]
    fn typed_and_pasted_forms_are_the_same_command() {
        for line in [
            "admit anna\n",
            "  Admit   anna \r\n",
            "game admit anna",
            "bitcraps game admit anna",
            "/opt/bin/bitcraps --data-dir '/home/a/my node' game admit anna",
        ] {
            assert_eq!(admitted(line).as_deref(), Some("anna"), "{line}");
        }
        assert_eq!(admitted("admit O'Brien").as_deref(), Some("O'Brien"));
        assert_eq!(admitted("admit anna#3f2a").as_deref(), Some("anna#3f2a"));
        assert_eq!(admitted("admit \"Anna B\"").as_deref(), Some("Anna B"));
        assert_eq!(admitted(" \n"), None);
        let last_hand = parse("last hand").unwrap().unwrap().command;
        assert!(matches!(last_hand, Command::Game(Game::LastHand { .. })));
    }

    #[test]
    fn a_typo_gets_a_suggestion_and_help_lists_the_commands() {
        let text = explain(&parse("standngs").unwrap().unwrap_err());
        assert!(text.contains("'standings'") && text.contains("type help"), "{text}");
        let help = parse("?").unwrap().unwrap_err();
        assert!(!help.use_stderr() && help.to_string().contains("last-hand"), "{help}");
    }
}
