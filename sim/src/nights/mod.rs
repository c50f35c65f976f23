//! Whole tournaments: the machines that ship, on real nodes, with commands, crashes, restores,
//! absent guests and a lying host (`docs/simulated-nights.md`). A game depends only on its seed.
//!
//! The checks of the [`world`](crate::world) assume one chain and their own workload, so these games
//! have a network of their own. `plan` draws a game, `game` plays it, and `verdict` judges it.

mod game;
mod guest;
mod host;
mod hosting;
mod liar;
mod network;
mod plan;
mod verdict;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use bitcraps_protocol::simulation::Flaws;
use serde::Serialize;

use self::game::Game;
use crate::checks::Violation;
use crate::config::root;
use crate::run::panicked;

/// The result of one game.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct GameReport {
    /// The seed.
    pub seed: u64,
    /// The first violation, if there was one.
    pub violation: Option<Violation>,
    /// The number of occurrences of each incident and rare state, by name.
    pub counters: BTreeMap<&'static str, u64>,
    /// The incidents, the host's steps and the signed records, each with its time.
    pub log: Vec<String>,
}

/// The counter of games that end without a result to check.
pub const LOST: &str = "tournament lost with its rolls and its state";

/// The counters that a few hundred games must reach.
pub const GOALS: &[&str] = &[
    "usual game",
    "several validators",
    "rematch",
    "host crashed",
    "host crashed before signing",
    "restore undid rolls",
    "friend returned rolls",
    "tournament recovered from a record",
    "guest reloaded",
    "guest reset after a restore",
    "table rested",
    "betting time restarted",
    "seat freed",
    "skip freed a seat",
    "skip left a stake up",
    "ban waited for a roll",
    "break taken",
    "command refused",
    "rolls scored after the next night began",
    "winnings above the limit dropped",
    "latecomer entered",
    "stranger excluded",
    "member forgotten",
    "banned player has no place",
    "early end",
    "false score caught",
    "changed terms caught",
    "dropped entrant caught",
    "unlisted player listed",
    "other night caught",
    "old form listed",
    "hidden rolls listed",
    "two records caught",
];

/// Plays the game of a seed, with the [canaries' flaws](crate::canary) of these names.
pub fn play(seed: u64, flaws: &[String]) -> GameReport {
    let mut game = Game::new(&root(seed).fork("nights"), crate::canary::inject(Flaws::NONE, flaws));
    let violation = match catch_unwind(AssertUnwindSafe(|| game.play())) {
        Ok(result) => result.err(),
        Err(panic) => Some(panicked(game.network.now, panic.as_ref())),
    };
    GameReport { seed, violation, counters: game.counters, log: game.log }
}
