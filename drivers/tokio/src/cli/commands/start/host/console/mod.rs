//! The commands that a host types while `host` runs. They are the subcommands of `game` and a few
//! others, with the same arguments and output.
//!
//! Commands run in order, but one that waits for the network continues in the background, so that
//! the console always responds.

mod input;

use std::env::consts::EXE_SUFFIX;
use std::io::{self, IsTerminal as _};
use std::pin::pin;
use std::time::Duration;

use anyhow::{anyhow, ensure};
use bitcraps_host::api::Consistency;
use bitcraps_store::data_dir::DataDir;
use clap::error::ContextKind;
use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::sync::watch;
use tokio::time::sleep;

use crate::cli::args::game::{Game, OTHER_RULES, Standings, join_name};
use crate::cli::args::{Chat, Confirm, Invite, Network};
use crate::cli::commands::hosting::{self, invite, standings};
use crate::cli::commands::network::{self, change};
use crate::cli::commands::operate::status;
use crate::cli::commands::play::chat;
use crate::cli::exit::{self, Usage};
use crate::cli::game;
use crate::cli::night::announce::ABOUT_HOSTING;
use crate::cli::output::{Output, aside, plain};
use crate::cli::session::Session;

/// The minimum time for which a command holds back the next one.
const COMMAND_WAIT: Duration = Duration::from_secs(2);
/// The maximum number of commands that wait for the network.
const MAX_PENDING: usize = 16;
/// Words that hosts know from elsewhere, and their commands.
const SYNONYMS: [(&str, &str); 9] = [
    ("?", "help"),
    ("pass-dice", "skip"),
    ("kick", "remove"),
    ("ban", "remove"),
    ("unban", "readmit"),
    ("players", "show"),
    ("who", "show"),
    ("rules", "show"),
    ("chat", "say"),
];
const UNFINISHED: &str = "a command has not finished. What it has sent may still take effect, also \
                          after the next start";

#[derive(Debug, Parser)]
#[command(name = "", no_binary_name = true, max_term_width = 100)]
#[command(help_template = "{subcommands}{after-help}", after_help = ABOUT_HOSTING)]
struct Line {
    /// Print JSON instead of text
    #[arg(long, global = true)]
    json: bool,
    /// Show the last known figures while play has stopped
    #[arg(long, global = true)]
    stale: bool,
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
    /// Send a message to the table's chat; without one, show the recent messages
    Say {
        /// The message
        text: Vec<String>,
    },
    /// Print the link again
    Link,
    /// Show the state of the node and the network
    Status,
    /// Stop hosting; all chips are kept
    #[command(visible_aliases = ["exit", "stop"])]
    Quit,
}

impl Command {
    /// Returns whether the command shows the chain's state, which must then be current.
    const fn shows_figures(&self) -> bool {
        matches!(
            self,
            Self::Standings(_)
                | Self::Game(Game::Show(_))
                | Self::Network(Network::Changes | Network::Header)
        )
    }

    /// Returns whether the command works without new blocks, and before the night has started.
    const fn is_local(&self) -> bool {
        matches!(
            self,
            Self::Standings(_)
                | Self::Game(Game::Show(_))
                | Self::Say { .. }
                | Self::Link
                | Self::Status
                | Self::Quit
        )
    }
}

/// The console of a running `host`.
pub(super) struct Console<'a, F> {
    pub(super) session: &'a Session,
    pub(super) data_dir: &'a DataDir,
    pub(super) print_link: F,
    pub(super) has_started: watch::Receiver<bool>,
    pub(super) is_halted: watch::Receiver<bool>,
}

impl<F: AsyncFn() -> anyhow::Result<()>> Console<'_, F> {
    /// Executes lines from standard input until `quit`. Without input, it never returns.
    pub(super) async fn run(&self) -> anyhow::Result<()> {
        let mut lines = input::read_lines();
        let mut pending = FuturesUnordered::new();
        tokio::select! {
            () = until_set(&self.has_started) => {}
            () = self.wait_limit(false) => {}
        }
        for number in 0u64.. {
            let line = loop {
                tokio::select! {
                    Some(line) = lines.recv() => break line,
                    Some(_) = pending.next() => {}
                    else => std::future::pending().await,
                }
            };
            let Some((command, session)) = self.read(&line) else { continue };
            if matches!(command, Command::Quit) {
                break;
            }
            if pending.len() >= MAX_PENDING && !command.is_local() {
                let text = "too many commands are waiting for the network; type status to see why";
                exit::print_error(&anyhow!(text), session.output);
                continue;
            }
            let mut limit = pin!(self.wait_limit(command.is_local()));
            pending.push(async move {
                if let Err(error) = self.execute(command, &session).await {
                    exit::print_error(&error, session.output);
                }
                number
            });
            loop {
                tokio::select! {
                    done = pending.next() => if done == Some(number) { break },
                    () = &mut limit => {
                        aside("this command continues in the background; you can type others");
                        break;
                    }
                }
            }
        }
        if !pending.is_empty() {
            // A script must learn that its commands were not all executed.
            ensure!(io::stdin().is_terminal(), UNFINISHED);
            aside(&format!("warning: {UNFINISHED}"));
        }
        Ok(())
    }

    /// Waits as long as one command may hold back the next. A script relies on their order, so its
    /// commands overlap only if they need a block while play has stopped.
    async fn wait_limit(&self, is_local: bool) {
        sleep(COMMAND_WAIT).await;
        match (io::stdin().is_terminal(), is_local) {
            (true, _) => {}
            (false, true) => std::future::pending().await,
            (false, false) => until_set(&self.is_halted).await,
        }
    }

    /// Returns a line's command and its session, or prints the help or the usage error.
    fn read(&self, line: &str) -> Option<(Command, Session)> {
        let output = self.session.output;
        match parse(line)? {
            Ok(Line { json, stale, command }) => {
                let mut demand = Consistency::default();
                demand.stale = stale || !command.shows_figures();
                let client = self.session.client.with_consistency(demand);
                let output = Output { json: json || output.json, ..output };
                return Some((command, Session { client, output }));
            }
            Err(error) if error.use_stderr() => {
                exit::print_error(&Usage(explain(&error)).into(), output);
            }
            Err(help) => aside(help.to_string().trim_end()),
        }
        None
    }

    async fn execute(&self, command: Command, session: &Session) -> anyhow::Result<()> {
        if !command.is_local() {
            until_set(&self.has_started).await;
        }
        match command {
            Command::Standings(arguments) => standings::run(session, arguments).await,
            Command::Game(command) => hosting::game::run(session, command).await,
            Command::Confirm(arguments) => change::confirm(session, arguments).await,
            // A prompt would compete with this console for the input.
            Command::Network(Network::Rotate { dry_run: false, yes: false, .. }) => {
                Err(Usage("check the members with --dry-run, then add --yes".into()).into())
            }
            Command::Network(command) => {
                network::run(self.data_dir, session, command, change::Consent::Flag).await
            }
            Command::Invite(arguments) => {
                invite::renew(&session.client, &arguments).await?;
                (self.print_link)().await
            }
            Command::Say { text } => {
                let room = Some(game::find::game(&session.client, None).await?.table.to_string());
                let message = Chat { room, text, follow: false, no_wait: false };
                chat::run(&session.client, message, session.output).await
            }
            Command::Link => (self.print_link)().await,
            Command::Status => status::run(session).await,
            Command::Quit => Ok(()),
        }
    }
}

async fn until_set(flag: &watch::Receiver<bool>) {
    // The sender outlives the console.
    let _ = flag.clone().wait_for(|is_set| *is_set).await;
}

/// Parses a line, which may be a pasted hint such as `bitcraps game admit anna`. Returns `None` if
/// it is blank.
fn parse(line: &str) -> Option<Result<Line, clap::Error>> {
    // PowerShell may start piped text with a byte order mark.
    let line = line.trim_start_matches('\u{feff}');
    // A message keeps its quotes and dashes.
    if let Some((first, text)) = line.trim().split_once(char::is_whitespace)
        && matches!(first.to_lowercase().as_str(), "say" | "chat")
    {
        let command = Command::Say { text: vec![text.trim_start().into()] };
        return Some(Ok(Line { json: false, stale: false, command }));
    }
    // Unlike a shell, keep the `#` of a label and the apostrophe of a name.
    let quoted = line.contains(['"', '\'']).then(|| crate::cli::sys::split(line)).flatten();
    let words = quoted.unwrap_or_else(|| line.split_whitespace().map(Into::into).collect());
    let is_program =
        |word: &str| word.strip_suffix(EXE_SUFFIX).unwrap_or(word).ends_with("bitcraps");
    let mut words = match &words[..] {
        [program, flag, _, rest @ ..] if is_program(program) && flag == "--data-dir" => {
            rest.to_vec()
        }
        [program, rest @ ..] if is_program(program) => rest.to_vec(),
        all => all.to_vec(),
    };
    if words.len() > 1 && words[0] == "game" {
        words.remove(0);
    }
    words.first_mut()?.make_ascii_lowercase();
    if let Some((_, command)) = SYNONYMS.iter().find(|(synonym, _)| *synonym == words[0]) {
        words[0] = (*command).into();
    } else if words[0] == "invite" && !words.iter().any(|word| word == "--group") {
        words.push("--group".into());
    } else if words[0] == "last" && words.get(1).is_some_and(|word| word == "hand") {
        words.splice(..2, ["last-hand".into()]);
    }
    join_name(&mut words);
    let matches = definition().try_get_matches_from(words);
    Some(matches.and_then(|mut matches| Line::from_arg_matches_mut(&mut matches)))
}

fn definition() -> clap::Command {
    crate::cli::args::deferred::expand(Line::command(), &|_| true, &|_, command| command)
}

/// Returns a usage error without clap's references to the program's own command line.
fn explain(error: &clap::Error) -> String {
    let text = error.to_string();
    let lines = text.lines().map(str::trim).take_while(|line| !line.starts_with("Usage:"));
    let lines: Vec<_> = lines.filter(|line| !line.is_empty() && !line.starts_with("For")).collect();
    let cause = plain(lines.join(" ").trim_start_matches("error: "));
    let usage = error.get(ContextKind::Usage).map(ToString::to_string).unwrap_or_default();
    if usage.split_whitespace().any(|word| word == "again") {
        return format!("{cause}. {OTHER_RULES}");
    }
    format!("{cause}; type help for the commands")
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
        definition().debug_assert();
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
        let skip = parse("pass-dice").unwrap().unwrap().command;
        assert!(matches!(skip, Command::Game(Game::Skip { table: None })));
    }

    #[test]
    fn usual_words_and_names_without_quotes_are_understood() {
        let parsed = |line| format!("{:?}", parse(line).unwrap().unwrap());
        for (typed, meant) in [
            ("kick Mary Ann --table 2", "remove 'Mary Ann' --table 2"),
            ("ban anna", "remove anna"),
            ("players", "show"),
            ("rebuy Mary Ann", "rebuy 'Mary Ann'"),
            ("rebuy Mary Ann 1,000", "rebuy 'Mary Ann' 1000"),
            ("tournament on", "tournament 8"),
        ] {
            assert_eq!(parsed(typed), parsed(meant));
        }
        let said = parse("say -5? It's  \"fine\"\n").unwrap().unwrap().command;
        assert!(matches!(said, Command::Say { text } if text == ["-5? It's  \"fine\""]));
    }

    #[test]
    fn errors_say_what_works() {
        for (line, advice) in [("again --min 5", OTHER_RULES), ("goal 30m", "use last-hand")] {
            let text = explain(&parse(line).unwrap().unwrap_err());
            assert!(text.contains(advice), "{text}");
        }
    }

    #[test]
    fn a_typo_gets_a_suggestion_and_help_lists_the_commands() {
        let text = explain(&parse("standngs").unwrap().unwrap_err());
        assert!(text.contains("'standings'") && text.contains("type help"), "{text}");
        let help = parse("?").unwrap().unwrap_err();
        assert!(!help.use_stderr() && help.to_string().contains("last-hand"), "{help}");
    }
}
