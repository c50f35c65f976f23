//! How fast are whole networks? δ is the latency of a link.
//!
//! * `final blocks`: final blocks per second of CPU time, with 4, 31 and 100 validators, with
//!   Ed25519 signatures and with keyed hashes instead, and with broadcast and aggregated votes.
//!   Nodes share their verdicts on signatures, except in the `every node` cases.
//! * `scenarios`: Twins scenarios of four validators per second of CPU time. Each has five
//!   views in which the twins are heard by different peers, and then three more final blocks.
//! * `finality`: time between blocks, and time until a block is final, in δ.
//! * `dice`: time from when a node knows that a throw is final until it knows the dice, in δ.
//!
//! All nodes are full nodes, which build, execute and journal blocks, and all checks of the
//! simulator are on.

use std::io::Write as _;

use bitcraps_benches::cpu_time;
use bitcraps_benches::networks::{
    DELTA, delays, final_blocks, final_blocks_checked_by_all, network, run_until, warm_up,
};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_sim::adversary;
use bitcraps_sim::config::RunConfig;
use bitcraps_sim::extension::Extensions;
use bitcraps_sim::recorder::Kind;
use bitcraps_sim::world::World;

fn main() {
    // `cargo bench -- WORD` runs only the benchmarks whose names contain the word.
    let filter = std::env::args().skip(1).find(|argument| !argument.starts_with("--"));
    let asked = |name: &str| filter.as_ref().is_none_or(|word| name.contains(word.as_str()));
    for (nodes, ms) in [(4, 20_000), (31, 2_000), (100, 400)] {
        for (stand_in, gathers) in [(false, false), (true, false), (false, true), (true, true)] {
            let signed = if stand_in { "keyed hashes" } else { "Ed25519" };
            let votes = if gathers { ", votes gathered" } else { "" };
            let name = format!("final blocks, {nodes} validators, {signed}{votes}");
            if asked(&name) {
                let done = final_blocks(network(nodes, stand_in, gathers), ms);
                say(&format!(
                    "{name}: {:.1} per CPU second; {:.0} frames per CPU second, {} a block",
                    done.per_second(done.blocks),
                    done.per_second(done.frames),
                    done.frames / done.blocks.max(1)
                ));
            }
        }
        let name = format!("final blocks, {nodes} validators, every node checks every signature");
        if asked(&name) {
            let done = final_blocks_checked_by_all(network(nodes, false, false), ms);
            say(&format!("{name}: {:.2} per CPU second", done.per_second(done.blocks)));
        }
    }
    for stand_in in [false, true] {
        let signed = if stand_in { "keyed hashes" } else { "Ed25519" };
        let name = format!("scenarios of four, {signed}");
        if asked(&name) {
            say(&format!("{name}: {:.0} per CPU second", scenarios(stand_in)));
        }
    }
    let name = "scenarios of four, consensus machines alone";
    if asked(name) {
        let scenarios = adversary::scenarios(3, 5, 1_000);
        let start = cpu_time();
        scenarios.iter().for_each(|rounds| assert!(adversary::bare_twins(4, 1, rounds) > 0));
        let seconds = (cpu_time() - start).as_secs_f64();
        say(&format!("{name}: {:.0} per CPU second", scenarios.len() as f64 / seconds));
    }
    if asked("finality") {
        let soon = delays(network(4, true, false), 10_000);
        let (block, finality) = (soon.block, soon.finality);
        say(&format!(
            "finality: {finality:.2} δ after the start of a view, {block:.2} δ between blocks"
        ));
    }
    for nodes in [4, 31] {
        let name = format!("dice, {nodes} validators");
        if asked(&name) {
            let delays = dice(nodes);
            let mean = delays.iter().sum::<f64>() / delays.len() as f64;
            let most = delays.iter().copied().fold(0., f64::max);
            say(&format!(
                "{name}: known {mean:.2} δ after finality, at most {most:.2} δ, in {} cases",
                delays.len()
            ));
        }
    }
}

fn scenarios(stand_in: bool) -> f64 {
    let scenarios = adversary::scenarios(3, 5, 200);
    let (count, start) = (scenarios.len(), cpu_time());
    for rounds in scenarios {
        let mut config = RunConfig::with_twins(4, 1, rounds);
        (config.stand_in, config.link.clear) = (stand_in, true);
        // Enough for five views, even if all of them time out.
        (config.faulty_ms, config.stabilises_ms) = (500, 500);
        let outcome = config.run();
        assert_eq!(outcome.report.violation, None);
    }
    count as f64 / (cpu_time() - start).as_secs_f64()
}

/// Returns the times from when nodes knew that a throw was final until they knew the dice, in δ.
fn dice(nodes: u16) -> Vec<f64> {
    let mut world = World::create(network(nodes, true, false), None, Extensions::default());
    world.recorder.keep_timeline((0, 0));
    let start_ms = warm_up(&mut world);
    run_until(&mut world, start_ms + 5_000);
    let happenings = world.recorder.take_timeline().expect("it was kept").happenings;
    let mut decided = SortedMap::new();
    let mut delays = Vec::new();
    for it in happenings {
        if it.kind == Kind::Finalized {
            decided.insert((it.node, it.what), it.at);
        } else if it.kind == Kind::Rolled {
            // Nodes report only the dice of final throws.
            delays.push((it.at - decided[&(it.node, it.what)]) as f64 / DELTA as f64);
        }
    }
    assert!(!delays.is_empty(), "nobody rolled");
    delays
}

fn say(line: &str) {
    // Write errors are ignored: standard output may be closed.
    let _ = writeln!(std::io::stdout().lock(), "{line}");
}
