//! The rules of a game night that are not on the chain: its goal, breaks and lobby, and a
//! tournament's stakes, scores and places (`docs/nights.md`).
//!
//! The host's program runs a [`Director`](director::Director), which decides what the host's account
//! does. Other nodes learn its [`NightPlan`] from notices in the table's chat. Players are given by
//! their key in hexadecimal, as in the released JSON.

pub mod director;
mod places;
mod plan;
mod results;
mod term;
mod tournament;

use alloc::format;
use alloc::string::String;

pub use self::places::{Contestant, Place, rank};
pub use self::plan::{
    BACK, BREAK, BREAKS_OFF, BREAKS_ON, Hold, HoldKind, HostChat, NextBreak, NightGoal, NightPlan,
    RebuyLimit, STOPPED,
};
#[doc(hidden)]
pub use self::results::NightResults;
#[doc(hidden)]
pub use self::term::{Term, is_signal};
pub use self::tournament::{Score, Tournament};
use crate::craps::{Bet, Player, Table};

/// Returns a player's stake on the pass line, minus that on don't pass.
pub fn line_of(table: &Table, player: Player) -> i64 {
    let stake = |line| {
        let bet = table.bets().find(|(owner, bet, _)| (*owner, *bet) == (player, line));
        bet.map_or(0, |(.., stake)| i64::try_from(stake.0).unwrap_or(i64::MAX))
    };
    stake(Bet::Pass) - stake(Bet::DontPass)
}

/// Formats a number with a noun, which gets an `s` unless the number is 1.
#[doc(hidden)]
pub fn counted(number: impl Into<u64>, noun: &str) -> String {
    let number = number.into();
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}
