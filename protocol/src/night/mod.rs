//! The rules of a game night that are not on the chain: its goal, breaks and lobby, and a
//! tournament's stakes, scores and places (`docs/nights.md`).
//!
//! ```text
//!  host:   Scene, Roll ──► Director ──► Action (a transaction), NightPlan (notices), Record
//!  guest:  Dossier (signed records), Roll (a verified receipt) ──► Audit ──► Report
//! ```
//!
//! The host's program runs a [`Director`](director::Director), which decides what the host's account
//! does, and scores a [`Tournament`]. It signs a [`Record`], which nodes pass on
//! ([`Node::follow_night`](crate::node::Node::follow_night)). Every guest runs an [`Audit`], and a
//! [`NightProof`] does the same offline. Players are given by their key in hexadecimal, as in the
//! released JSON.

mod audit;
mod check;
pub mod director;
mod dossier;
mod places;
mod plan;
mod proof;
mod record;
mod results;
mod term;
#[cfg(test)]
pub(crate) mod tests;
mod tournament;
mod witness;

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

pub use self::audit::{Audit, Report};
pub use self::check::{Alarm, Check, Claim, Namer};
pub use self::dossier::Dossier;
pub use self::places::{Contestant, Place, rank};
pub use self::plan::{
    BACK, BREAK, BREAKS_OFF, BREAKS_ON, Hold, HoldKind, HostChat, NextBreak, NightGoal, NightPlan,
    REMATCH, RebuyLimit, STOPPED,
};
pub use self::proof::{NightProof, ProofError};
pub use self::record::{
    Change, ChangeKind, MAX_RULINGS, NightId, Record, Restart, SignedRecord, Stage,
};
#[doc(hidden)]
pub use self::results::NightResults;
#[doc(hidden)]
pub use self::term::{Term, is_signal};
pub use self::tournament::{
    Award, AwardKind, Chase, Position, Risk, Roll, Ruling, RulingKind, Score, ScoreChange,
    Standing, Story, StoryEvent, Terms, Totals, Tournament, fair_rules,
};
pub use self::witness::SeatWitness;
use crate::craps::{Bet, Dice, Outcome, Player, Table};
use crate::identity::PeerId;
use crate::wire::Hash;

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

fn parse_peer(key: &str) -> Option<PeerId> {
    key.parse::<Hash>().ok().map(|hash| PeerId(hash.0))
}

/// Formats a number with a noun, which gets an `s` unless the number is 1.
#[doc(hidden)]
pub fn counted(number: impl Into<u64>, noun: &str) -> String {
    let number = number.into();
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}
