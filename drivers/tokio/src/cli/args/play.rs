//! Arguments of the commands for playing at a table.

use clap::{Args, Subcommand};

use super::help::bets;
use super::{BetName, Change, PartialStake, Round, Stake};

#[derive(Debug, Subcommand)]
pub(crate) enum Play {
    /// Take a seat at a table, or come back after being marked away
    Sit(Seating),
    /// Leave a table: your bets come down, except contract bets, which play out
    Stand(Seating),
    /// Place a bet, or add to one
    #[command(after_help = "`bitcraps bet --help` lists all bets.", after_long_help = bets())]
    #[command(override_usage = "bitcraps bet [OPTIONS] <TABLE> <BET> <AMOUNT>")]
    Bet {
        /// The table's number or name
        table: u32,
        #[command(flatten)]
        stake: Stake,
        #[command(flatten)]
        round: Round,
        #[command(flatten)]
        change: Change,
    },
    /// Take down all or part of a bet
    #[command(override_usage = "bitcraps down [OPTIONS] <TABLE> <BET> [AMOUNT]")]
    Down {
        /// The table's number or name
        table: u32,
        #[command(flatten)]
        part: PartialStake,
        #[command(flatten)]
        round: Round,
        #[command(flatten)]
        change: Change,
    },
    /// Turn a bet on: it works on every roll, including the come-out
    On(Call),
    /// Turn a bet off: it neither wins nor loses until you turn it on again
    Off(Call),
    /// Finish betting; once all players are ready, the dice can be rolled early
    Ready(RoundAction),
    /// Roll the dice and show the result (shooter only)
    Roll(RoundAction),
    /// Pass the dice to the next player (shooter only)
    PassDice(RoundAction),
}

#[derive(Debug, Args)]
pub(crate) struct Seating {
    /// The table's number or name
    pub(crate) table: u32,
    #[command(flatten)]
    pub(crate) change: Change,
}

#[derive(Debug, Args)]
pub(crate) struct RoundAction {
    /// The table's number or name
    pub(crate) table: u32,
    #[command(flatten)]
    pub(crate) round: Round,
    #[command(flatten)]
    pub(crate) change: Change,
}

/// Arguments of `play`.
#[derive(Debug, Args)]
pub(crate) struct Screen {
    /// The table's number or name [default: the only open table, or choose from a list]
    pub(crate) table: Option<u32>,
    /// Line mode for screen readers and pipes: print events, read commands such as `bet pass 10`
    #[arg(long)]
    pub(crate) plain: bool,
    /// Use only ASCII characters [default: depends on the locale]
    #[arg(long, conflicts_with = "plain")]
    pub(crate) ascii: bool,
}

/// Arguments of `on` and `off`.
#[derive(Debug, Args)]
pub(crate) struct Call {
    /// The table's number or name
    pub(crate) table: u32,
    #[command(flatten)]
    pub(crate) bet: BetName,
    #[command(flatten)]
    pub(crate) round: Round,
    #[command(flatten)]
    pub(crate) change: Change,
}
