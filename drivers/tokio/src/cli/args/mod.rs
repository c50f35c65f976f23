//! What can be typed: commands, arguments, flags and their help.

mod dev;
mod help;
mod history;
mod network;
mod node;
mod play;
mod table;
mod words;

use std::path::PathBuf;

use bitcraps_host::api::IdempotencyKey;
use bitcraps_tokio::config::{Flags, Layer};
use clap::{Args, CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use help::{
    CHAT_HELP, COMPLETIONS_HELP, EXAMPLES, ODDS_EXAMPLES, PLAY_HELP, RECEIPT_EXAMPLES,
    VERIFY_EXAMPLES,
};

pub(crate) use dev::{Dev, Fault};
pub(crate) use history::History;
pub(crate) use network::{Invite, Network, NewNetwork};
pub(crate) use node::{Audit, Backup, Join, Key, NewPassphrase, NodeArgs, Place, Settings, Store};
pub(crate) use play::{Call, Play, Screen};
pub(crate) use table::{
    Hand, HandPlay, HandSimulate, Odds, OpenTable, Receipt, Roll, Table, Verify,
};
pub(crate) use words::{BetName, Part, Stake, TableNames, TicketText};
use words::{any_chips, chips};

const GLOBAL: &str = "Options for every command";

/// A craps table that nobody owns: nodes that need not trust each other agree on bets, dice and
/// chips
#[derive(Debug, Parser)]
#[command(name = "bitcraps", version, after_help = EXAMPLES, max_term_width = 100)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) global: Global,
    #[command(subcommand)]
    pub(crate) command: Command,
}

impl Cli {
    /// Reads the command line, or prints what is wrong with it and exits. Tables whose numbers are not
    /// among `names` get 0.
    pub(crate) fn read(names: &TableNames) -> Self {
        let mut command = names.read_by(Self::command());
        let mut matches = command.get_matches_mut();
        Self::from_arg_matches_mut(&mut matches)
            .unwrap_or_else(|error| error.format(&mut command).exit())
    }

    /// What the command line says about configuration.
    pub(crate) fn flags(&self) -> Flags {
        let layer = match &self.command {
            Command::Node(arguments) => arguments.flags.layer(),
            Command::Join(arguments) | Command::Relay(arguments) => arguments.flags.layer(),
            _ => Layer::default(),
        };
        let without_data_dir = matches!(
            self.command,
            Command::Dev(_)
                | Command::Nearby { .. }
                | Command::Completions { .. }
                | Command::Man { .. }
        ) || matches!(&self.command, Command::Verify(verify) if verify.names_what_to_trust());
        Flags {
            data_dir: self.global.data_dir.clone(),
            config: self.global.config.clone(),
            without_data_dir,
            layer: Layer {
                log: self.global.log.clone(),
                log_format: self.global.log_format.clone(),
                ..layer
            },
        }
    }
}

#[derive(Debug, Args)]
pub(crate) struct Global {
    /// Data directory of the node: identity, network and journal [env: BITCRAPS_DATA_DIR=]
    /// [default: ~/.local/share/bitcraps]
    #[arg(long, global = true, help_heading = GLOBAL, value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
    /// Configuration file [env: BITCRAPS_CONFIG=] [default: bitcraps.toml in the data directory]
    #[arg(long, global = true, help_heading = GLOBAL, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// Print JSON instead of text
    #[arg(long, global = true, help_heading = GLOBAL)]
    pub(crate) json: bool,
    /// What to log to standard error, such as `debug` or `bitcraps=trace` [env: BITCRAPS_LOG=]
    #[arg(long, global = true, help_heading = GLOBAL, value_name = "FILTER")]
    pub(crate) log: Option<String>,
    /// How to write the log [env: BITCRAPS_LOG_FORMAT=] [default: text]
    #[arg(long, global = true, help_heading = GLOBAL, value_name = "text|json|logfmt")]
    pub(crate) log_format: Option<String>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a test network on this machine, with bots that play
    Dev(Dev),
    /// Join a network with a ticket: run a node there and collect the ticket's chips
    Join(Join),
    /// Run a node
    Node(NodeArgs),
    /// Show the state of the node and its network, and what they are waiting for
    Status,
    /// Check the node for a supervisor: exit code 0 if all is well, 1 if not, 3 if no node answers
    Health {
        /// What to check: whether it runs, is caught up, or has started
        #[arg(value_enum, default_value = "live")]
        probe: Probe,
    },
    /// Look for what is wrong with the node and its machine, and say what to do; exit code 1 if
    /// anything is wrong
    Doctor,
    /// Pack what helps to find a fault into one file, without secrets
    Bugreport {
        /// Where to write it [default: bitcraps-report-TIME.tar.gz in this directory]
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
    /// Find networks on the local network and over Bluetooth; needs no running node
    Nearby {
        /// How long to search
        #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=600))]
        seconds: u64,
    },
    /// Show how many chips an account has
    Balance {
        /// An address or key [default: this node's own]
        address: Option<String>,
    },
    /// Send chips to another account
    Transfer {
        /// The recipient's address, which begins with craps1
        address: String,
        /// How many chips
        #[arg(value_parser = chips)]
        amount: u64,
        #[command(flatten)]
        change: Change,
    },
    /// Choose the name by which other players see you; it can be changed once a day
    Name {
        /// The name
        name: String,
        #[command(flatten)]
        change: Change,
    },
    /// Open, fund, show, watch and close tables
    #[command(subcommand)]
    Table(Table),
    /// Play at a table on one screen: bets, dice, players and chat, by keys that `?` explains
    #[command(name = "play", after_help = PLAY_HELP)]
    Screen(Screen),
    #[command(flatten)]
    Play(Play),
    /// Take back what you have sent and what is not final yet, as far as possible
    Cancel,
    /// Show what happened to your chips: bets, rolls, transfers, and the net of each session
    #[command(after_help = history::EXAMPLES)]
    History(History),
    /// Chat at a table, or with one peer
    #[command(after_help = CHAT_HELP)]
    Chat(Chat),
    /// Show the exact odds and house edge of bets
    #[command(after_help = ODDS_EXAMPLES)]
    Odds(Odds),
    /// Save the receipt of a roll, which proves it to anybody, offline
    #[command(after_help = RECEIPT_EXAMPLES)]
    Receipt(Receipt),
    /// Check a receipt offline, step by step
    #[command(after_help = VERIFY_EXAMPLES)]
    Verify(Verify),
    /// Replay hands from a file, export those of a table, or simulate a strategy
    #[command(subcommand)]
    Hand(Hand),
    /// Print a ticket that lets somebody join the network
    Invite(Invite),
    /// Create networks, and change their validators, rules and keys
    #[command(subcommand)]
    Network(Network),
    /// Relay a private network's encrypted traffic; takes a ticket from `invite --relay`
    Relay(Join),
    /// Manage this node's identity: validator card, passphrase and recovery phrase
    #[command(subcommand)]
    Key(Key),
    /// Check, repair and snapshot the node's journal
    #[command(subcommand)]
    Store(Store),
    /// Make, list, verify and restore encrypted backups
    #[command(subcommand)]
    Backup(Backup),
    /// Show, check and explain the settings
    #[command(subcommand)]
    Config(Settings),
    /// Verify and read the node's signed event log
    #[command(subcommand)]
    Audit(Audit),
    /// Print completions for a shell
    #[command(after_help = COMPLETIONS_HELP)]
    Completions {
        /// The shell
        shell: clap_complete::Shell,
    },
    /// Print the manual page, or write those of all commands
    Man {
        /// Write a page for each command into this directory
        #[arg(long, value_name = "DIR")]
        out: Option<PathBuf>,
    },
}

/// A message to send, or a conversation to read.
#[derive(Debug, Args)]
pub(crate) struct Chat {
    /// A table's number or name, or a peer's address or key
    #[arg(value_name = "TABLE|PEER")]
    pub(crate) room: String,
    /// The message [default: none; show recent messages]
    pub(crate) text: Vec<String>,
    /// Show recent messages, then new ones as they arrive, until Ctrl-C
    #[arg(long)]
    pub(crate) follow: bool,
    /// Do not wait until the message is delivered to the peer
    #[arg(long)]
    pub(crate) no_wait: bool,
}

/// Of a command that submits a transaction.
#[derive(Clone, Debug, Args)]
pub(crate) struct Change {
    /// A name for this request: repeated with the same key within 24 hours, it counts only once
    #[arg(long, value_name = "KEY")]
    pub(crate) idempotency_key: Option<IdempotencyKey>,
    /// Print the transaction's id at once instead of waiting until it is final
    #[arg(long)]
    pub(crate) no_wait: bool,
}

/// Of a command that applies to one roll of a table.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct Round {
    /// The roll this is for; refused if the table is at another one [default: the next roll]
    #[arg(long, value_name = "N")]
    pub(crate) round: Option<u64>,
}

fn positive() -> clap::builder::RangedU64ValueParser<u64> {
    clap::value_parser!(u64).range(1..)
}

/// What `health` checks.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub(crate) enum Probe {
    /// The node runs; only a restart would help one that does not
    Live,
    /// It is caught up, and players can use it
    Ready,
    /// Its start is over
    Startup,
}

impl Probe {
    /// Its name in the API.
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
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn the_definitions_are_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn bets_are_typed_in_words_or_in_one() {
        let bet = |words: &[&str]| {
            let line = ["bitcraps", "bet", "1"].iter().chain(words);
            match Cli::try_parse_from(line).map(|cli| cli.command) {
                Ok(Command::Play(Play::Bet { stake, .. })) => {
                    format!("{} {}", stake.bet, stake.amount)
                }
                Ok(other) => panic!("{other:?} is no bet"),
                Err(error) => error.to_string(),
            }
        };
        for words in [&["pass", "line", "10"][..], &["pass line", "10"], &["Pass Line $10"]] {
            assert_eq!(bet(words), "pass 10", "{words:?}");
        }
        assert_eq!(bet(&["place", "6", "1,200", "--round", "3"]), "place:6 1200");
        assert_eq!(bet(&["pass", "--round", "3", "10"]), "pass 10");
        let unclear = bet(&["place", "6"]);
        assert!(unclear.contains("place:6 without an amount"), "{unclear}");
        assert!(bet(&["hard", "8"]).contains("hard:8 without an amount"));
    }

    #[test]
    fn tables_have_names() {
        let read = |names: &TableNames| {
            let line = ["bitcraps", "table", "show", "kitchen"];
            let mut matches = names.read_by(Cli::command()).get_matches_from(line);
            match Cli::from_arg_matches_mut(&mut matches).unwrap().command {
                Command::Table(Table::Show { table }) => table,
                other => panic!("{other:?} shows no table"),
            }
        };
        let names = TableNames::default();
        assert_eq!((read(&names), names.unknown()), (0, vec!["kitchen".to_owned()]));
        let names = TableNames::new([("kitchen".to_owned(), 7)].into());
        assert_eq!((read(&names), names.unknown()), (7, vec![]));
    }

    #[test]
    fn a_stake_of_nothing_is_a_mistake_of_usage() {
        let parse = |line: &str| Cli::try_parse_from(line.split(' '));
        assert!(parse("bitcraps bet 1 pass 10 --round 3").is_ok());
        assert!(parse("bitcraps bet 1 pass 0").is_err());
        assert!(parse("bitcraps bet 1 pass -5").is_err());
        assert!(parse("bitcraps table open home 1000 --json").is_ok());
        assert!(parse("bitcraps join").is_err());
    }
}
