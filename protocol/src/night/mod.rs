//! The rules of a game night that are not on the chain: its goal, breaks and lobby, and a
//! tournament's stakes, scores and places (`docs/nights.md`).
//!
//! ```text
//!  NightHost:   the chain, links, commands, receipts ──► operations, and a signed Record
//!  NightGuest:  the chain, records, receipts ──► a NightView, a Report and a NightProof
//! ```
//!
//! Both are pure machines with `handle`, `poll` and `deadline`, and a driver only executes their
//! steps. Nodes pass the records on ([`Node::follow_night`](crate::node::Node::follow_night)).

mod audit;
mod check;
pub mod director;
mod dossier;
mod guest;
pub mod host;
mod places;
mod plan;
mod proof;
mod record;
mod results;
#[cfg(test)]
pub(crate) mod tests;
mod tournament;

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

pub use self::audit::{Audit, Report};
pub use self::check::{Alarm, Check, Claim, Namer};
pub use self::dossier::Dossier;
pub use self::guest::{ChainNight, GuestInput, GuestSetup, GuestStep, NightGuest};
pub use self::host::NightHost;
pub use self::places::{Row, standings};
pub use self::plan::{
    BACK, BREAK, Hold, HoldKind, NextBreak, NightGoal, NightPlan, NightView, REMATCH, RebuyLimit,
    is_request,
};
pub use self::proof::{NightProof, ProofError};
pub use self::record::{
    Change, ChangeKind, MAX_RULINGS, NightId, Record, Restart, SignedRecord, Stage,
};
pub use self::results::NightResults;
pub use self::tournament::{
    Award, AwardKind, Chase, Position, Risk, Roll, Ruling, RulingKind, Score, ScoreChange,
    Standing, Story, StoryEvent, Terms, Totals, Tournament, fair_rules, has_fair_limits,
};
use crate::craps::{Bet, Dice, Outcome, Player, Table};
use crate::receipt::Anchor;

/// Returns a player's stake on the pass line, minus that on don't pass.
pub fn line_of(table: &Table, player: Player) -> i64 {
    let stake = |line| {
        let bet = table.bets().find(|(owner, bet, _)| (*owner, *bet) == (player, line));
        bet.map_or(0, |(.., stake)| i64::try_from(stake.0).unwrap_or(i64::MAX))
    };
    stake(Bet::Pass) - stake(Bet::DontPass)
}

/// Returns the totals on which a `line` bet wins on the table's next roll.
pub fn winning_totals(table: &Table, line: Bet) -> Vec<u8> {
    let wins = |total: &u8| {
        let dice = Dice::new(total / 2, total.div_ceil(2)).expect("both halves are 1 to 6");
        table.rules().outcome(line, table.point(), dice) == Some(Outcome::Win)
    };
    (2..=12).filter(wins).collect()
}

/// Formats a number with a noun, which gets an `s` unless the number is 1.
#[doc(hidden)]
pub fn counted(number: impl Into<u64>, noun: &str) -> String {
    let number = number.into();
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}
