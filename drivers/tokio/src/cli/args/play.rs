//! Arguments of the commands for playing at a table.

use clap::{Arg, Args, Subcommand};

use super::{Change, Round};

#[derive(Debug, Subcommand)]
pub(crate) enum Play {
    /// Take a seat at a table, or come back after being marked away
    Sit(Seating),
    /// Leave a table: your bets come down, except contract bets, which play out
    Stand(Seating),
    /// Place a bet, or add to one
    #[command(after_help = "`bitcraps bet --help` lists all bets.")]
    #[command(override_usage = "bitcraps bet [OPTIONS] [TABLE] <BET> <AMOUNT>")]
    #[command(mut_arg("words", words("The bet and the number of chips: pass 10, or place 6 12")))]
    Bet(Call),
    /// Take down all or part of a bet
    #[command(override_usage = "bitcraps down [OPTIONS] [TABLE] <BET> [AMOUNT]")]
    #[command(mut_arg("words", words("The bet, and the chips to take down unless you want all")))]
    Down(Call),
    /// Turn a bet on: it works on every roll, including the come-out
    #[command(override_usage = "bitcraps on [OPTIONS] [TABLE] <BET>")]
    #[command(mut_arg("words", words("The bet, such as place 6")))]
    On(Call),
    /// Turn a bet off: it neither wins nor loses until you turn it on again
    #[command(override_usage = "bitcraps off [OPTIONS] [TABLE] <BET>")]
    #[command(mut_arg("words", words("The bet, such as place 6")))]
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
    /// The table's number or name [default: where you sit, or the only table]
    pub(crate) table: Option<u32>,
    #[command(flatten)]
    pub(crate) change: Change,
}

#[derive(Debug, Args)]
pub(crate) struct RoundAction {
    /// The table's number or name [default: where you sit, or the only table]
    pub(crate) table: Option<u32>,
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

/// Arguments of the commands that name a bet.
#[derive(Debug, Args)]
pub(crate) struct Call {
    // Only the node can tell whether the first word is a table.
    #[arg(value_name = "BET", required = true)]
    pub(crate) words: Vec<String>,
    #[command(flatten)]
    pub(crate) round: Round,
    #[command(flatten)]
    pub(crate) change: Change,
}

/// Gives the words of a [`Call`] their help.
fn words(help: &'static str) -> impl FnOnce(Arg) -> Arg {
    let table =
        "A table's number or name can come first [default: where you sit, or the only table]";
    move |words| words.help(format!("{help}.\n{table}"))
}
