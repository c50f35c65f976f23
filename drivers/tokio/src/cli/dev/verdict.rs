//! The summary of a run of `dev --chaos`.

use serde::Serialize;

use super::faults::Counts;
use super::report::{equal_states, figure, table, yes};
use crate::cli::args::Dev;
use crate::cli::measure::Figure;
use crate::cli::output::{grouped, quantity};

/// The summary of a run with faults.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Verdict {
    pub(super) seed: u64,
    pub(super) validators: u16,
    pub(super) bots: u16,
    pub(super) rounds: u64,
    #[serde(skip)]
    wanted: u64,
    pub(super) faults: Counts,
    /// Journal bytes dropped or corrupted by power cuts.
    pub(super) lost_bytes: u64,
    pub(super) seconds: f64,
    pub(super) rolls: u64,
    /// The longest gap between two final blocks while there was a quorum.
    pub(super) longest_pause_ms: f64,
    /// The time from restarting a killed node until it is ready.
    pub(super) restart: Option<Figure>,
    pub(super) height: u64,
    pub(super) state_root: String,
    pub(super) roots_equal: bool,
    pub(super) blocks_compared: u64,
    /// The number of transactions that a node reported as final.
    pub(super) acknowledged: u64,
    /// The number of those that are missing from some node's journal.
    pub(super) missing: u64,
    pub(super) chips_conserved: bool,
    /// The failed checks; empty on success.
    pub(super) problems: Vec<String>,
}

impl Verdict {
    /// Creates an empty summary.
    pub(super) fn new(seed: u64, arguments: &Dev) -> Self {
        let Dev { nodes: validators, bots, rounds: wanted, .. } = *arguments;
        Self { seed, validators, bots, wanted, ..Self::default() }
    }

    /// Stores `problems` and adds any that follow from the figures.
    pub(super) fn judge(&mut self, problems: Vec<String>, missing: Option<&String>) {
        self.problems = problems;
        let mut must = |holds: bool, problem: String| {
            if !holds {
                self.problems.push(problem);
            }
        };
        must(self.rounds > 0, "no round was completed".into());
        must(self.roots_equal, "the nodes did not reach the same state".into());
        must(self.chips_conserved, "the nodes do not account for all chips".into());
        must(self.rolls > 0, "no roll was settled".into());
        must(self.acknowledged > 0, "no transaction was confirmed".into());
        if let Some(missing) = missing {
            must(false, format!("a confirmed transaction was lost: {missing}"));
        }
    }

    pub(super) fn words(&self) -> String {
        let faults = self.faults.words();
        let lines = [
            (
                "rounds",
                format!(
                    "{} of {} in {:.1} s: {faults} ({} bytes lost)",
                    grouped(self.rounds),
                    grouped(self.wanted),
                    self.seconds,
                    grouped(self.lost_bytes)
                ),
            ),
            ("rolls settled", grouped(self.rolls)),
            ("longest pause", format!("{:.1} ms without a final block", self.longest_pause_ms)),
            ("start to ready", figure(&self.restart)),
            equal_states(self.roots_equal, &self.state_root, self.height, self.blocks_compared),
            (
                "confirmed",
                format!(
                    "{}, {} missing from some journal",
                    quantity(self.acknowledged, "transaction"),
                    grouped(self.missing)
                ),
            ),
            ("chips conserved", yes(self.chips_conserved).into()),
            ("seed", self.seed.to_string()),
        ];
        table(lines, &self.problems)
    }
}
