//! The workload of tournaments: the machines that ship, beside the nodes of a [`World`], with
//! commands, crashes, restores, absent guests and a lying host (`docs/simulated-nights.md`).
//!
//! `draw` makes a [`Plan`], `game` plays it, and `verdict` judges it.

mod draw;
mod game;
mod guest;
mod host;
mod hosting;
mod liar;
mod plan;
mod verdict;

use std::fmt;

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::identity::Keypair;
use serde::{Deserialize, Serialize};

use self::game::Game;
pub(crate) use self::plan::GuestPlan;
pub use self::plan::Plan;
use crate::checks::Violation;
use crate::config::RunConfig;
use crate::diagnosis::ScriptEvent;
use crate::plan::Roles;
use crate::world::World;

const HOST_CHIPS: u64 = 10_000_000;
const STRANGER_CHIPS: u64 = 2_000;

/// The results and events of a run's tournaments.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NightsReport {
    /// The host's node.
    pub host: u16,
    /// The result of each tournament, once the oracle has confirmed it.
    pub results: Vec<NightResult>,
    /// The incidents, the host's steps and the signed records.
    pub log: Vec<ScriptEvent>,
    /// The reasons why a tournament tested less than its plan and the timeline ask for.
    pub warnings: Vec<String>,
    /// Whether the last tournament has ended without a violation.
    pub is_over: bool,
}

/// The result of one tournament.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NightResult {
    /// When its lobby opened, in microseconds.
    pub opened_us: u64,
    /// When every guest had the final result, in microseconds.
    pub ended_us: u64,
    /// The number of decided come-outs.
    pub come_outs: u32,
    /// The number of rolls that count.
    pub rolls: u64,
    /// The node and the score of each entrant, in the order of the standings.
    pub scores: Vec<(u16, i64)>,
}

impl fmt::Display for NightResult {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { opened_us, ended_us, come_outs, rolls, scores } = self;
        let [opened, ended] = [opened_us, ended_us].map(|micros| *micros as f64 / 1e6);
        write!(formatter, "{opened:.1} s to {ended:.1} s, ")?;
        write!(formatter, "{come_outs} come-outs in {rolls} rolls, {} entrants", scores.len())?;
        let leader = scores.first();
        leader.map_or(Ok(()), |(node, score)| write!(formatter, "; node {node} leads with {score}"))
    }
}

/// The counter of games that end without a result to check.
pub const LOST: &str = "tournament lost with its rolls and its state";

/// The counters that a few hundred games must reach.
pub const GOALS: &[&str] = &[
    "usual game",
    "several validators",
    "tournament on a faulty network",
    "tournament with a hostile validator",
    "host's node failed",
    "guest's node failed",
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

/// Plays the tournaments of a run's configuration, if it has any.
pub(crate) fn play(world: &mut World) -> Result<(), Violation> {
    world.run_config.tournament.clone().map_or(Ok(()), |plan| Game::new(world, plan).play())
}

/// Returns the node that hosts: the first validator that is not faulty.
pub(crate) fn host_of(roles: &Roles) -> usize {
    let faulty = roles.faulty();
    (0..).take_while(|node| faulty.contains(node)).count()
}

/// Changes the genesis's `balances` for a tournament. The roles can depend on the genesis, so every
/// validator gets enough to host.
pub(crate) fn fund(config: &RunConfig, balances: &mut SortedMap<usize, u64>) {
    if config.tournament.is_some() {
        balances.extend((0..config.nodes.into()).map(|node| (node, HOST_CHIPS)));
    }
    for (node, guest) in config.guests() {
        balances.remove(&node);
        balances.extend(guest.is_stranger.then_some((node, STRANGER_CHIPS)));
    }
}

/// Returns the secret key of the host's link, which no other player knows.
fn link() -> Keypair {
    crate::workload::games::link(u64::MAX)
}
