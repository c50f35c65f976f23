//! The summary of a run of `dev`.

use std::fmt::Write as _;

use serde::Serialize;

use super::measure::Figure;
use super::volume::BytesPerBlock;
use crate::cli::output::grouped;
use crate::cli::output::words::{INSECURE, short};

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
}

impl Report {
    pub(super) fn words(&self) -> String {
        let mut text = String::new();
        let yes = |holds| if holds { "yes" } else { "NO" };
        let figure = |figure: &Option<Figure>| {
            figure.map_or("-".into(), |figure| {
                format!("median {:.1} ms, p95 {:.1} ms", figure.median_ms, figure.p95_ms)
            })
        };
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
            (
                "equal states",
                format!(
                    "{}: {} at height {}, {} blocks compared",
                    yes(self.roots_equal),
                    short(&self.state_root),
                    grouped(self.height),
                    grouped(self.blocks_compared)
                ),
            ),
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
        for (label, value) in lines {
            writeln!(text, "{label:<16} {value}").expect("writing to a string cannot fail");
        }
        if self.insecure_dealer {
            writeln!(text, "dice             {INSECURE}").expect("writing to a string cannot fail");
        }
        for problem in &self.problems {
            writeln!(text, "PROBLEM          {problem}").expect("writing to a string cannot fail");
        }
        text
    }
}
