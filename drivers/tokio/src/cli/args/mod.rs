//! Command-line definitions: commands, arguments, flags and help text.

pub(crate) mod deferred;
mod dev;
#[cfg(test)]
mod docs;
pub(crate) mod game;
pub(crate) mod gateway;
mod help;
mod history;
mod host;
mod layout;
mod manual;
mod network;
mod node;
mod node_flags;
mod play;
mod reads;
mod table;
mod words;

use std::path::PathBuf;

use bitcraps_host::api::{Consistency, IdempotencyKey};
use bitcraps_host::config::Overrides;
use bitcraps_protocol::chain::TransactionId;
use clap::error::ErrorKind;
use clap::{Args, CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
pub(crate) use dev::{Dev, Fault};
use help::{
    CHAT_HELP, COMPLETIONS_HELP, EXAMPLES, ODDS_EXAMPLES, PLAY_HELP, RECEIPT_EXAMPLES,
    VERIFY_EXAMPLES,
};
pub(crate) use history::History;
pub(crate) use host::Host;
pub(crate) use network::{
    Confirm, FoundSuccessor, Invite, JoinSuccessor, Network, NewNetwork, Successor, SuccessorFile,
};
pub(crate) use node::{
    Audit, Backup, BackupTarget, ConfigCommand, Join, JoinAs, Key, NewPassphrase, NodeArgs, Store,
};
pub(crate) use play::{Call, Play, RoundAction, Screen, Seating};
pub(crate) use table::{
    Hand, HandPlay, HandSimulate, HouseOptions, Odds, OpenTable, Receipt, Table, Verify,
};
pub(crate) use words::{BetName, PartialStake, Roll, Stake, TableNames, TicketText};
use words::{any_chips, chips};

use super::exit;

const GLOBAL: &str = "Options for every command";

/// A peer-to-peer craps table: nodes agree on bets, dice and chips without trusting each other
#[derive(Debug, Parser)]
#[command(name = "bitcraps", version, after_help = EXAMPLES, max_term_width = 100)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) global: Global,
    #[command(subcommand)]
    pub(crate) command: Command,
    /// The consistency level of the command's reads, if it shows the chain's state once.
    #[arg(skip)]
    pub(crate) demand: Option<Consistency>,
}

impl Cli {
    /// Parses the command line, or exits with a usage error. Unknown table names resolve to 0.
    pub(crate) fn read(names: &TableNames) -> Self {
        let words = host::join_length(std::env::args_os());
        let typed = words.clone();
        let define = || Self::define(&|name| typed.iter().any(|word| word == name), Some(names));
        let mut command = define();
        let words = manual::escape_options(&command, words);
        let matches =
            command.try_get_matches_from_mut(&words).or_else(|error| match error.kind() {
                ErrorKind::DisplayVersion => Err(error),
                // Only now is the layout of the help worth its time.
                _ => layout::arrange(define()).try_get_matches_from(&words),
            });
        let matches =
            matches.unwrap_or_else(|error| exit::with_usage(&layout::with_simulator_tip(error)));
        Self::of(matches).unwrap_or_else(|error| exit::with_usage(&error.format(&mut command)))
    }

    /// Returns the definition of all commands. Use it instead of `command`, which lacks arguments.
    pub(crate) fn definition() -> clap::Command {
        Self::define(&|_| true, None)
    }

    /// Returns a definition in which only the wanted commands have arguments. Without `names`,
    /// tables must be numbers.
    fn define(is_wanted: &dyn Fn(&str) -> bool, names: Option<&TableNames>) -> clap::Command {
        deferred::expand(Self::command(), is_wanted, &|path, command| {
            let command = match path {
                "bet" => command.after_long_help(help::bets()),
                _ => reads::add_options(path, command),
            };
            match names {
                Some(names) => names.attach_to(command),
                None => command,
            }
        })
    }

    /// Parses a line that was typed in a running program, in which tables must be numbers.
    pub(crate) fn of_words(words: &[&str]) -> Result<Self, clap::Error> {
        let command = Self::define(&|name| words.contains(&name), None);
        command.try_get_matches_from(words).and_then(Self::of)
    }

    /// Converts a parsed command line.
    pub(crate) fn of(mut matches: clap::ArgMatches) -> Result<Self, clap::Error> {
        let typed = matches.subcommand_matches("host").map(host::typed);
        let demand = reads::demand(&matches);
        let mut cli = Self { demand, ..Self::from_arg_matches_mut(&mut matches)? };
        if let (Command::Host(host), Some(typed)) = (&mut cli.command, typed) {
            host.typed = typed;
        }
        Ok(cli)
    }

    /// Returns the node's options, if the command runs one.
    fn node_flags(&self) -> Option<&node_flags::NodeFlags> {
        match &self.command {
            Command::Host(arguments) => Some(&arguments.flags),
            Command::Node(arguments) => Some(&arguments.flags),
            Command::Join(JoinAs { join, .. }) | Command::Relay(join) => Some(&join.flags),
            _ => None,
        }
    }

    /// Returns the settings given on the command line.
    pub(crate) fn flags(&self) -> Overrides {
        let mut flags = Overrides::default();
        flags.without_data_dir = matches!(
            self.command,
            Command::Dev(_)
                | Command::Nearby { .. }
                | Command::ExportPage { .. }
                | Command::Odds(_)
                | Command::Hand(Hand::Play(_) | Hand::Simulate(_))
                | Command::Completions { .. }
                | Command::Man { .. }
        ) || matches!(&self.command, Command::Verify(verify) if verify.has_trust_anchor());
        flags.data_dir = self.global.data_dir.clone();
        flags.config = self.global.config.clone();
        flags.layer = self.node_flags().map(|flags| flags.0.clone()).unwrap_or_default();
        flags.layer.log = self.global.log.clone();
        flags.layer.log_format = self.global.log_format.clone();
        flags
    }
}

#[derive(Debug, Args)]
pub(crate) struct Global {
    /// Data directory of the node: identity, network and journal [env: BITCRAPS_DATA_DIR=]
    #[cfg_attr(not(windows), doc = "[default: ~/.local/share/bitcraps]")]
    #[cfg_attr(windows, doc = r"[default: %LOCALAPPDATA%\bitcraps]")]
    #[arg(long, global = true, help_heading = GLOBAL, value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
    /// Configuration file [env: BITCRAPS_CONFIG=] [default: bitcraps.toml in the data directory]
    #[arg(long, global = true, help_heading = GLOBAL, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// Print JSON instead of text
    #[arg(long, global = true, help_heading = GLOBAL)]
    pub(crate) json: bool,
    /// Log filter, such as `debug` or `bitcraps=trace`; logs go to stderr [env: BITCRAPS_LOG=]
    #[arg(long, global = true, help_heading = GLOBAL, value_name = "FILTER")]
    pub(crate) log: Option<String>,
    /// Log format [env: BITCRAPS_LOG_FORMAT=] [default: text]
    #[arg(long, global = true, help_heading = GLOBAL, value_name = "text|json|logfmt")]
    pub(crate) log_format: Option<String>,
}

#[derive(Debug, Subcommand)]
#[command(defer = true)]
pub(crate) enum Command {
    /// Host a game night: create or resume a network, open a table, and print one link for all
    #[command(after_help = host::EXAMPLES)]
    Host(Host),
    /// Run a local test network with bot players
    Dev(Dev),
    /// Join with a link, ticket or Bluetooth code: run a node and claim your chips
    Join(JoinAs),
    /// Run a node
    Node(NodeArgs),
    /// Show node and network status, and anything that blocks progress
    Status,
    /// Run a health check: exit code 0 if it passes, 1 if it fails, 3 if the node is unreachable
    Health {
        /// The check to run
        #[arg(value_enum, default_value = "live")]
        probe: Probe,
    },
    /// Diagnose the node and its machine and suggest fixes; exit code 1 if a check fails
    Doctor,
    /// Collect diagnostics for a bug report into one archive, without secrets
    Bugreport {
        /// Output file [default: bitcraps-report-TIME.tar.gz in the current directory]
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
    /// Discover networks on the LAN and over Bluetooth; does not need a running node
    Nearby {
        /// Search duration in seconds
        #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=600))]
        seconds: u64,
    },
    /// Show an account's balance
    Balance {
        /// A name, address or key [default: this node's account]
        address: Option<String>,
    },
    /// Send chips to another account
    Transfer {
        /// The recipient's name, or their address, which starts with craps1
        address: String,
        /// Number of chips
        #[arg(value_parser = chips)]
        amount: u64,
        #[command(flatten)]
        change: Change,
    },
    /// Set the name that other players see; run it again to correct a typo
    Name {
        /// The new name
        #[arg(required_unless_present = "clear")]
        name: Option<String>,
        /// Remove your name
        #[arg(long, conflicts_with = "name")]
        clear: bool,
        #[command(flatten)]
        change: Change,
    },
    /// Open, fund, show, watch and close tables
    #[command(subcommand)]
    Table(Table),
    /// Play in a full-screen terminal UI with bets, dice, players and chat; press ? for help
    #[command(name = "play", after_help = PLAY_HELP)]
    Screen(Screen),
    #[command(flatten)]
    Play(Play),
    /// Ask the game's host for more chips
    Rebuy(game::Rebuy),
    /// Pause the game's table for a break of up to 15 minutes, or end the break
    Break(game::Break),
    /// Show the game's buy-ins, chips and net results, for tonight and overall
    #[command(after_help = game::STANDINGS_HELP)]
    Standings(game::Standings),
    /// Manage your game or table: admit, remove and mute players, pay re-buys, pause and end play
    #[command(subcommand, after_long_help = game::EXAMPLES)]
    Game(game::GameCommand),
    /// Show whether a transaction took effect; exit code 1 if it failed or that is not known yet
    Transaction {
        /// Its id, from an error message or --no-wait
        #[arg(value_parser = transaction_id)]
        id: TransactionId,
    },
    /// Cancel your pending transactions, where still possible
    Cancel,
    /// Show your account history: bets, rolls, transfers and the net result of each session
    #[command(after_help = history::EXAMPLES)]
    History(History),
    /// Chat at a table, or with one peer
    #[command(after_help = CHAT_HELP)]
    Chat(Chat),
    /// Show the exact odds and house edge of bets
    #[command(after_help = ODDS_EXAMPLES)]
    Odds(Odds),
    /// Save a roll's receipt, a proof that anyone can verify offline
    #[command(after_help = RECEIPT_EXAMPLES)]
    Receipt(Receipt),
    /// Verify a receipt or a tournament's result offline
    #[command(after_help = VERIFY_EXAMPLES)]
    Verify(Verify),
    /// Replay hands from a file, export a table's hands, or simulate a strategy
    #[command(subcommand)]
    Hand(Hand),
    /// Create a ticket that lets someone join the network
    Invite(Invite),
    /// Create networks, and change their validators, rules and keys
    #[command(subcommand)]
    Network(Network),
    /// Relay a private network's encrypted traffic; takes a ticket from `invite --relay`
    Relay(Join),
    /// Run a gateway on a public server, so that nodes and browsers behind routers can meet
    #[command(after_help = gateway::EXAMPLES)]
    Gateway(gateway::Gateway),
    /// Write the web page as static files for any HTTPS host
    #[command(after_help = gateway::EXPORT_HELP)]
    ExportPage {
        /// The directory to write to
        directory: PathBuf,
    },
    /// Manage this node's identity: validator card, passphrase and recovery phrase
    #[command(subcommand)]
    Key(Key),
    /// Check, repair and snapshot the node's journal
    #[command(subcommand)]
    Store(Store),
    /// Create, list, verify and restore encrypted backups
    #[command(subcommand)]
    Backup(Backup),
    /// Show or validate the configuration, or print a template
    #[command(subcommand)]
    Config(ConfigCommand),
    /// Verify and read the node's signed audit log
    #[command(subcommand)]
    Audit(Audit),
    /// Read or search the manual, offline
    #[command(after_help = help::MANUAL_HELP)]
    Manual {
        /// A part of the manual, a page, or words to search for [default: the contents]
        topic: Vec<String>,
        /// Print the text instead of opening a browser
        #[arg(long)]
        text: bool,
    },
    /// Print a shell completion script
    #[command(after_help = COMPLETIONS_HELP)]
    Completions {
        /// The shell to generate it for
        shell: clap_complete::Shell,
    },
    /// Print the man page, or write man pages for all commands
    Man {
        /// Write one page per command to this directory
        #[arg(long, value_name = "DIR")]
        out: Option<PathBuf>,
    },
}

fn transaction_id(text: &str) -> Result<TransactionId, &'static str> {
    text.parse().map_err(|_| "an id has 64 hexadecimal digits")
}

/// Arguments of `chat`.
#[derive(Debug, Args)]
pub(crate) struct Chat {
    /// A table's number or name, or a player's name, address or key; a message needs one [default:
    /// where you sit, or the only table]
    #[arg(value_name = "TABLE|PEER")]
    pub(crate) room: Option<String>,
    /// The message to send [default: none; show recent messages]
    pub(crate) text: Vec<String>,
    /// Show recent messages, then new ones as they arrive, until Ctrl-C
    #[arg(long)]
    pub(crate) follow: bool,
    /// Do not wait until the message is delivered to the peer
    #[arg(long)]
    pub(crate) no_wait: bool,
}

/// Options of commands that submit a transaction.
#[derive(Clone, Debug, Args)]
pub(crate) struct Change {
    /// Idempotency key: requests that repeat it within 24 hours are executed only once
    #[arg(long, value_name = "KEY", value_parser = IdempotencyKey::parse)]
    pub(crate) idempotency_key: Option<IdempotencyKey>,
    /// Print the transaction id immediately instead of waiting until it is final
    #[arg(long)]
    pub(crate) no_wait: bool,
}

/// Options of commands that apply to one roll of a table.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct Round {
    /// The roll number; the command fails if the table is on another roll [default: the next roll]
    #[arg(long, value_name = "N")]
    pub(crate) round: Option<u64>,
}

fn positive() -> clap::builder::RangedU64ValueParser<u64> {
    clap::value_parser!(u64).range(1..)
}

/// The check that `health` runs.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub(crate) enum Probe {
    /// The node is running; if this fails, restart it
    Live,
    /// The node is neither cut off nor behind, and can serve players
    Ready,
    /// The node has finished starting
    Startup,
}

impl Probe {
    /// Returns the probe's name in the API.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Live => "live",
            Self::Ready => "ready",
            Self::Startup => "startup",
        }
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_host::config::{RawSettings, Settings};

    use super::*;

    #[test]
    fn definitions_pass_clap_assertions() {
        Cli::definition().debug_assert();
    }

    #[test]
    fn only_the_named_command_gets_its_arguments() {
        fn with_arguments(command: &clap::Command) -> Vec<&str> {
            let own = command.get_arguments().next().map(|_| command.get_name());
            own.into_iter().chain(command.get_subcommands().flat_map(with_arguments)).collect()
        }
        let root = Cli::define(&|name| ["table", "fund"].contains(&name), None);
        let mut found = with_arguments(&root);
        // Their attributes change an argument, which clap cannot defer.
        found.retain(|name| !Play::has_subcommand(name));
        assert_eq!(found, ["bitcraps", "fund"]);
    }

    #[test]
    fn comments_on_arguments_do_not_replace_a_description() {
        let mut root = Cli::definition();
        root.build();
        let about = root.find_subcommand("chat").unwrap().get_about().unwrap();
        assert_eq!(about.to_string(), "Chat at a table, or with one peer");
    }

    #[test]
    fn every_setting_has_a_flag_that_sets_it() {
        let flags = Overrides::without_data_dir();
        for setting in Settings::explain(flags, []).1 {
            let mut expected = RawSettings::default();
            // The data directory and the configuration file are not part of a layer.
            if expected.set(&setting.name, "on".into()) {
                let is_switch = matches!(&*setting.name, "light" | "isolated");
                let value = if is_switch { "" } else { "=on" };
                let flag = format!("--{}{value}", setting.name.replace('_', "-"));
                let cli = Cli::try_parse_from(["bitcraps", "node", &flag]).unwrap();
                assert_eq!(cli.flags().layer, expected, "{flag}");
            }
        }
    }

    #[test]
    fn flags_take_lists_aliases_and_optional_values() {
        let line = "bitcraps host --peer a:1,b:2 --peers c:3 --web --log-format json --monitor";
        let mut expected = RawSettings::default();
        let settings =
            [("peers", "a:1,b:2,c:3"), ("web", "on"), ("monitor", "on"), ("log_format", "json")];
        for (name, value) in settings {
            expected.set(name, value.into());
        }
        assert_eq!(Cli::try_parse_from(line.split(' ')).unwrap().flags().layer, expected);
    }

    #[test]
    fn flags_may_stand_between_the_words_of_a_bet() {
        let cli = Cli::try_parse_from("bitcraps bet 1 --json pass --round 3 10".split(' '));
        let Command::Play(Play::Bet(call)) = cli.unwrap().command else { panic!("not a bet") };
        assert_eq!((call.words.join(" ").as_str(), call.round.round), ("1 pass 10", Some(3)));
    }

    #[test]
    fn table_names_resolve_to_numbers() {
        let read = |names: &TableNames| {
            let line = ["bitcraps", "table", "show", "kitchen"];
            let mut matches = Cli::define(&|_| true, Some(names)).get_matches_from(line);
            match Cli::from_arg_matches_mut(&mut matches).unwrap().command {
                Command::Table(Table::Show { table: Some(table) }) => table,
                other => panic!("{other:?} is not `table show`"),
            }
        };
        let names = TableNames::default();
        assert_eq!((read(&names), names.unknown()), (0, vec!["kitchen".to_owned()]));
        let names = TableNames::new([("kitchen".to_owned(), 7)].into());
        assert_eq!((read(&names), names.unknown()), (7, vec![]));
    }

    #[test]
    fn negative_stakes_and_missing_arguments_are_usage_errors() {
        let parse = |line: &str| Cli::try_parse_from(line.split(' '));
        assert!(parse("bitcraps bet 1 pass 10 --round 3").is_ok());
        assert!(parse("bitcraps bet 1 pass -5").is_err());
        assert!(parse("bitcraps table open home 1000 --json").is_ok());
        assert!(parse("bitcraps join").is_err());
    }
}
