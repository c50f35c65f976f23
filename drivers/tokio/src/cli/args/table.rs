//! Arguments of the commands for tables, odds, hands and receipts.

use std::num::NonZero;
use std::path::PathBuf;

use bitcraps_api::duration;
use clap::{Args, Subcommand};

use super::help::{DRAW_HELP, FUND_HELP, HAND_EXAMPLES, OPEN_HELP, SIMULATE_HELP, STATS_HELP};
use super::{Change, Roll, chips};

#[derive(Debug, Args)]
pub(crate) struct Receipt {
    /// The table's number or name, a colon and the roll's number, such as 1:17; 17 alone is a roll
    /// where you sit, or at the only table
    #[arg(value_name = "TABLE:ROLL")]
    pub(crate) roll: Roll,
    /// The player whose bets to prove: a name, address or key [default: this node's account]
    #[arg(long, value_name = "ADDRESS", conflicts_with = "anybody")]
    pub(crate) player: Option<String>,
    /// Prove the bets of all players
    #[arg(long)]
    pub(crate) anybody: bool,
    /// Output file [default: table-TABLE-roll-ROLL.receipt; none with --json]
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct Verify {
    /// A receipt in binary or JSON form, or a tournament from `standings --export`
    pub(crate) file: PathBuf,
    /// The genesis file to trust [default: the one in the data directory, or in a tournament's file]
    #[arg(long, value_name = "FILE", conflicts_with = "header")]
    pub(crate) genesis: Option<PathBuf>,
    /// A block header to trust instead, from `network header`: in hexadecimal or in a file
    #[arg(long, value_name = "HEX|FILE")]
    pub(crate) header: Option<String>,
    /// Fail unless the file proves this roll
    #[arg(long, value_name = "TABLE:ROLL")]
    pub(crate) roll: Option<Roll>,
    /// Fail unless the receipt is for this player, or they have a score (an address or key)
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) player: Option<String>,
}

impl Verify {
    /// Returns whether a genesis file or header was given, so no data directory is needed.
    pub(crate) fn has_trust_anchor(&self) -> bool {
        self.genesis.is_some() || self.header.is_some()
    }
}

#[derive(Debug, Args)]
pub(crate) struct Odds {
    /// The bet, such as place 6 [default: every bet that the rules allow]
    pub(crate) bet: Vec<String>,
    /// House rules: standard, crapless, or a file [default: standard]
    #[arg(long, value_name = "PRESET|FILE")]
    pub(crate) rules: Option<PathBuf>,
}

#[derive(Debug, Subcommand)]
#[command(defer = true)]
pub(crate) enum Hand {
    /// Replay hands from a file, offline
    #[command(after_help = HAND_EXAMPLES)]
    Play(HandPlay),
    /// Simulate a betting strategy over many hands and report the results
    #[command(after_help = SIMULATE_HELP)]
    Simulate(HandSimulate),
    /// Export every hand played at a table, as input for `hand play`
    Export {
        /// The table's number; closed tables work too [default: where you sit, or the only table]
        table: Option<u32>,
    },
}

#[derive(Debug, Args)]
pub(crate) struct HandPlay {
    /// File of hands as JSON objects; - reads standard input
    pub(crate) file: PathBuf,
    /// House rules for hands that specify none: standard, crapless, or a file [default: standard]
    #[arg(long, value_name = "PRESET|FILE")]
    pub(crate) rules: Option<PathBuf>,
    /// Report invalid lines and continue
    #[arg(long)]
    pub(crate) keep_going: bool,
}

#[derive(Debug, Args)]
pub(crate) struct HandSimulate {
    /// A strategy file, - for standard input, or the name of a built-in strategy
    #[arg(required = true)]
    pub(crate) strategy: Vec<String>,
    /// Number of hands; each ends when the shooter sevens out
    #[arg(long, value_name = "N", default_value = "1,000,000", value_parser = chips)]
    pub(crate) hands: u64,
    /// Chips at the start of each session, for the chances of ruin and of the win goal
    #[arg(long, value_name = "CHIPS", default_value = "500", value_parser = chips)]
    pub(crate) bankroll: u64,
    /// Number of hands per session
    #[arg(long, value_name = "N", default_value = "50", value_parser = chips)]
    pub(crate) session: u64,
    /// Random seed for the dice; the same seed gives the same hands [default: chosen at random]
    #[arg(long, value_name = "N")]
    pub(crate) seed: Option<u64>,
    /// Write the chart to this file as SVG
    #[arg(long, value_name = "FILE")]
    pub(crate) svg: Option<PathBuf>,
    /// House rules: standard, crapless, or a file [default: standard]
    #[arg(long, value_name = "PRESET|FILE")]
    pub(crate) rules: Option<PathBuf>,
    /// Print every roll with its bets before the report; with --json, one object per line
    #[arg(long)]
    pub(crate) trace: bool,
    /// Number of worker threads, up to one per CPU; does not affect the result [default: one per CPU]
    #[arg(long, value_name = "N")]
    pub(crate) threads: Option<NonZero<usize>>,
}

#[derive(Debug, Args)]
pub(crate) struct OpenTable {
    /// The table's name
    pub(crate) name: String,
    /// Initial chips in the table's bank
    #[arg(value_parser = chips)]
    pub(crate) bank: u64,
    #[command(flatten)]
    pub(crate) house: HouseOptions,
    #[command(flatten)]
    pub(crate) change: Change,
}

/// The options that set a table's rules.
#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct HouseOptions {
    /// Minimum stake for every bet [default: 1]
    #[arg(long, value_name = "CHIPS", value_parser = chips)]
    pub(crate) min: Option<u64>,
    /// Maximum stake for every bet [default: 1,000,000]
    #[arg(long, value_name = "CHIPS", value_parser = chips)]
    pub(crate) max: Option<u64>,
    /// Maximum odds as multiples of the flat bet: on 4 and 10, 5 and 9, 6 and 8, or one value for
    /// all, such as 10x [default: 3-4-5x]
    #[arg(long, value_name = "MULTIPLES")]
    pub(crate) odds: Option<String>,
    /// Betting time before each roll; ends early when all players are ready [default: 20]
    #[arg(long, value_name = "SECONDS", value_parser = betting_time)]
    pub(crate) betting_time: Option<u32>,
    /// House rules: standard, crapless, or a file; other options override them [default: standard]
    #[arg(long, value_name = "PRESET|FILE")]
    pub(crate) rules: Option<PathBuf>,
}

#[derive(Debug, Subcommand)]
#[command(defer = true)]
pub(crate) enum Table {
    /// Open a table and fund its bank
    #[command(after_help = OPEN_HELP)]
    Open(OpenTable),
    /// List the open tables
    List,
    /// Add chips to a table's bank
    #[command(after_help = FUND_HELP)]
    Fund {
        /// The table's number or name
        table: u32,
        /// Number of chips
        #[arg(value_parser = chips)]
        amount: u64,
        /// Confirm a gift to a bank that someone else owns
        #[arg(long)]
        gift: bool,
        #[command(flatten)]
        change: Change,
    },
    /// Withdraw unreserved chips from your table's bank
    #[command(after_help = DRAW_HELP)]
    Draw {
        /// The table's number or name
        table: u32,
        /// Number of chips
        #[arg(value_parser = chips)]
        amount: u64,
        #[command(flatten)]
        change: Change,
    },
    /// Show a table: its seats and bets, the last roll, and what you can bet now
    Show {
        /// The table's number or name [default: where you sit, or the only table]
        table: Option<u32>,
    },
    /// Show the house edge of every bet that a table offers
    Odds {
        /// The table's number or name [default: where you sit, or the only table]
        table: Option<u32>,
    },
    /// Follow a table roll by roll, until Ctrl-C
    Watch {
        /// The table's number or name [default: where you sit, or the only table]
        table: Option<u32>,
    },
    /// Test a table's dice for fairness, using all rolls in this node's blocks
    #[command(after_help = STATS_HELP)]
    Stats {
        /// The table's number or name [default: where you sit, or the only table]
        table: Option<u32>,
    },
    /// Close your table: bets are returned or play out, and then the bank returns to you
    Close {
        /// The table's number or name
        table: u32,
        #[command(flatten)]
        change: Change,
    },
}

fn betting_time(text: &str) -> Result<u32, &'static str> {
    let seconds = duration::seconds(text).and_then(|seconds| seconds.try_into().ok());
    seconds.ok_or("expected whole seconds, such as 30 or 1m30s")
}
