//! How many blocks do validators finalize per CPU time, and how soon? Compares BitCraps with the
//! Simplex of commonware: honest validators, a full mesh with links of 10 ms, and Ed25519
//! signatures. An argument selects one number of validators.
//!
//! The first four rows do the same work: consensus alone, on tiny blocks, with journals in memory.
//! Every validator signs, verifies and decodes for itself, and the network is a bare queue. The
//! rival's time includes its deterministic runtime, which a sans-IO core does not need. Its blocks
//! travel outside the network, whereas ours are part of the proposal. Finality lasts from the
//! proposal until the last validator knows that the block is final. When pipelined, the rival's
//! leaders propose before the parent is notarized, and so trust the previous leader.
//!
//! The rival verifies only a quorum's votes, in batches and with vector instructions. BitCraps
//! also verifies only a quorum's votes here, since none needs relaying. It checks the equation of
//! each, with curve25519-dalek's serial point addition, the only public one.
//!
//! The other rows are whole nodes in the simulator, which build, send, execute and journal blocks
//! and throw dice, with all checks on. Unless a row says otherwise, the simulator verifies each
//! signature once for all nodes. Their times count from the start of a view, and leaders collect
//! transactions for up to 10 ms after a block of 1 KiB.

mod network;
mod simplex;

use std::io::Write as _;
use std::time::Duration;

use bitcraps_benches::agreement::{self, Measured};
use bitcraps_benches::networks::{
    Delays, delays, final_blocks, final_blocks_checked_by_all, network,
};
use commonware_consensus::Handoff;

/// The number of validators, the blocks of consensus alone, and the simulated milliseconds of whole
/// nodes.
const CASES: [(u16, u64, u64); 3] = [(4, 2_000, 20_000), (31, 60, 2_000), (100, 12, 400)];

fn main() {
    let asked = std::env::args().nth(1);
    let is_wanted = |nodes: u16| asked.as_ref().is_none_or(|asked| *asked == nodes.to_string());
    if !CASES.iter().any(|(nodes, ..)| is_wanted(*nodes)) {
        eprintln!("agreement: the number of validators must be 4, 31 or 100 [default: all three]");
        std::process::exit(2);
    }
    print("| n | engine | final | CPU s | final per CPU second | finality | dice | block time |");
    print("|---|---|---|---|---|---|---|---|");
    for (nodes, blocks, ms) in CASES.into_iter().filter(|case| is_wanted(case.0)) {
        consensus_alone(nodes, blocks);
        whole_nodes(nodes, ms);
    }
}

fn consensus_alone(nodes: u16, blocks: u64) {
    let engines: [(_, fn(u16, u64) -> Measured); 4] = [
        ("commonware simplex 2026.10.0", |nodes, blocks| {
            simplex::measure(nodes, blocks, Handoff::Wait)
        }),
        ("commonware, pipelined", |nodes, blocks| {
            simplex::measure(nodes, blocks, Handoff::Vote(()))
        }),
        ("BitCraps, consensus alone", |nodes, blocks| agreement::measure(nodes, blocks, false)),
        ("BitCraps, votes gathered", |nodes, blocks| agreement::measure(nodes, blocks, true)),
    ];
    for (name, measure) in engines {
        let Measured { time, finality, block_time } = measure(nodes, blocks);
        row(nodes, name, blocks, time, Delays { block: block_time, finality, dice: f64::NAN });
    }
}

fn whole_nodes(nodes: u16, ms: u64) {
    let latency = delays(network(nodes, true, false), ms);
    let done = final_blocks_checked_by_all(network(nodes, false, false), ms);
    row(nodes, "whole nodes, each verifying for itself", done.blocks, done.time, latency);
    let done = final_blocks(network(nodes, false, false), ms);
    row(nodes, "whole nodes", done.blocks, done.time, latency);
    let latency = delays(network(nodes, true, true), ms);
    let done = final_blocks(network(nodes, false, true), ms);
    row(nodes, "whole nodes, votes gathered", done.blocks, done.time, latency);
}

fn row(nodes: u16, name: &str, blocks: u64, time: Duration, latency: Delays) {
    let Delays { block, finality, dice } = latency;
    let dice = if dice.is_nan() { String::from("–") } else { format!("{dice:.2} δ") };
    let seconds = time.as_secs_f64();
    let rate = blocks as f64 / seconds;
    print(&format!(
        "| {nodes} | {name} | {blocks} | {seconds:.2} | {rate:.2} | {finality:.2} δ | {dice} | \
         {block:.2} δ |"
    ));
}

/// Ignores write errors: standard output may be closed.
fn print(line: &str) {
    let _ = writeln!(std::io::stdout(), "{line}");
}
