//! The summary of a run of `dev`.

use serde::Serialize;

use super::volume::BytesPerBlock;
use crate::cli::measure::{Figure, is_debug_build};
use crate::cli::output::grouped;
use crate::cli::output::names::short;
use crate::cli::output::words::INSECURE;

#[derive(Clone, Debug, Serialize)]
pub(super) struct Report {
    pub(super) validators: u16,
    pub(super) bots: u16,
    pub(super) processes: bool,
    /// Whether the dice key came from a trusted dealer, who could predict every roll.
    pub(super) insecure_dealer: bool,
    pub(super) rolls: u64,
    pub(super) bets: u64,
    pub(super) refusals: u64,
    pub(super) seconds: f64,
    /// The first node's view at the end of the run.
    pub(super) view: u64,
    pub(super) height: u64,
    pub(super) state_root: String,
    /// Whether every node reached this height with this state root.
    pub(super) roots_equal: bool,
    /// The number of matching block hashes reported by the nodes.
    pub(super) blocks_compared: u64,
    pub(super) chips: u64,
    /// Whether every node reported the correct chip supply.
    pub(super) chips_conserved: bool,
    pub(super) figures: Figures,
    /// The failed checks; empty on success.
    pub(super) problems: Vec<String>,
}

#[derive(Clone, Debug, Serialize)]
pub(super) struct Figures {
    pub(super) bet_to_final: Option<Figure>,
    pub(super) roll_to_dice: Option<Figure>,
    /// The time from a roll's block becoming final until its dice are known.
    pub(super) final_to_dice: Option<Figure>,
    pub(super) block_time: Option<Figure>,
    /// Measured while the bots played.
    pub(super) bytes_per_block: Option<BytesPerBlock>,
    /// The startup time of a node whose identity exists.
    pub(super) start: Option<Figure>,
    /// The time to create an identity with a 16-bit proof of work.
    pub(super) identity: Option<Figure>,
    /// The largest node's resident memory; without `--processes`, the average per node.
    pub(super) resident_bytes_per_node: Option<u64>,
    pub(super) binary_bytes: Option<u64>,
    /// Whether these figures come from a debug build.
    pub(super) debug_build: bool,
}

impl Report {
    pub(super) fn words(&self) -> String {
        let bytes = |bytes: Option<u64>| {
            bytes.map_or("-".into(), |bytes| format!("{:.1} MB", bytes as f64 / 1e6))
        };
        let volume = self.figures.bytes_per_block.map_or("-".into(), |bytes| {
            format!("{} sent, {} stored per validator", grouped(bytes.sent), grouped(bytes.journal))
        });
        let lines = [
            ("rolls settled", format!("{} in {:.1} s", grouped(self.rolls), self.seconds)),
            ("bets", format!("{} final, {} refused", grouped(self.bets), grouped(self.refusals))),
            ("views", grouped(self.view)),
            equal_states(self.roots_equal, &self.state_root, self.height, self.blocks_compared),
            ("chips conserved", format!("{}: {}", yes(self.chips_conserved), grouped(self.chips))),
            ("bet to final", figure(&self.figures.bet_to_final)),
            ("roll to dice", figure(&self.figures.roll_to_dice)),
            ("final to dice", figure(&self.figures.final_to_dice)),
            ("block time", figure(&self.figures.block_time)),
            ("bytes per block", volume),
            ("start to ready", figure(&self.figures.start)),
            ("new identity", figure(&self.figures.identity)),
            ("memory per node", bytes(self.figures.resident_bytes_per_node)),
            ("binary size", bytes(self.figures.binary_bytes)),
        ];
        let dice = self.insecure_dealer.then(|| ("dice", INSECURE.to_owned()));
        table(lines.into_iter().chain(dice), &self.problems)
    }
}

/// A label and its value.
type Row = (&'static str, String);

const DEBUG_BUILD: &str = "for real figures, use `cargo bitcraps dev …`, which optimises";

/// Formats `rows`, followed by a note on a debug build, and by the `problems`.
pub(super) fn table(rows: impl IntoIterator<Item = Row>, problems: &[String]) -> String {
    let problems = problems.iter().map(|problem| ("PROBLEM", problem.clone()));
    let build = is_debug_build().then(|| ("debug build", DEBUG_BUILD.to_owned()));
    let rows = rows.into_iter().chain(build).chain(problems);
    rows.map(|(label, value)| format!("{label:<16} {value}\n")).collect()
}

pub(super) fn equal_states(are_equal: bool, root: &str, height: u64, compared: u64) -> Row {
    let (equal, root) = (yes(are_equal), short(root));
    let (height, compared) = (grouped(height), grouped(compared));
    ("equal states", format!("{equal}: {root} at height {height}, {compared} blocks compared"))
}

pub(super) fn figure(figure: &Option<Figure>) -> String {
    figure
        .map_or("-".into(), |it| format!("median {:.1} ms, p95 {:.1} ms", it.median_ms, it.p95_ms))
}

pub(super) const fn yes(holds: bool) -> &'static str {
    if holds { "yes" } else { "NO" }
}
