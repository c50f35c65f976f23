//! A strategy and a check from outside the simulator:
//! `cargo run --release -p bitcraps-sim --example custom`.
//! A swarm finds a violation of the check, which is then shrunk. See `docs/extending.md`.

use std::time::Duration;

use bitcraps_protocol::block::View;
use bitcraps_protocol::consensus::{Message, Statement};
use bitcraps_protocol::event::Notice;
use bitcraps_protocol::simulation::Packet;
use bitcraps_sim::Runner;
use bitcraps_sim::config::RunConfig;
use bitcraps_sim::extension::{Attacker, CustomCheck, CustomStrategy, Extensions, Original};
use bitcraps_sim::failure::FailedRun;
use bitcraps_sim::swarm::Swarm;
use bitcraps_sim::world::World;

/// Now and then replaces its own proposal by a vote to skip the view.
struct SkipOwnView;

impl CustomStrategy for SkipOwnView {
    fn on_send(&mut self, attacker: &mut Attacker<'_>, packet: &Packet) -> Original {
        let Packet::Consensus(Message::Proposal(proposal)) = packet else { return Original::Send };
        if !attacker.chance(300) {
            return Original::Send;
        }
        let nullify =
            attacker.sign(Statement::Nullify { view: proposal.vote.view(), highest: View(0) });
        attacker.broadcast(Packet::Consensus(Message::Vote(nullify)), Duration::ZERO);
        Original::Drop
    }
}

/// Claims that at most one view ends without a block. The protocol does not promise it.
struct FewFailedViews;

impl CustomCheck for FewFailedViews {
    fn on_notice(&mut self, _: &World, _: usize, notice: &Notice) -> Result<(), String> {
        match notice {
            Notice::Finalized { height, view, .. } if view.0 > height.0 + 1 => {
                Err(format!("block {height} is from view {view}"))
            }
            _ => Ok(()),
        }
    }
}

fn runner() -> Runner<'static> {
    Runner::new().extensions(|| Extensions::default().strategy(SkipOwnView).check(FewFailedViews))
}

fn config(seed: u64) -> RunConfig {
    let mut config = RunConfig::default();
    config.seed = seed;
    config.nodes = 5;
    config.byzantine = 1;
    config.faulty_ms = 1_000;
    config.stand_in = true;
    config.faults.loss_ppm = 10_000;
    config
}

/// Returns the failure with the lowest seed, before and after shrinking.
fn find_and_shrink() -> Option<(FailedRun, FailedRun)> {
    let swarm = Swarm { first: 1, last: 6, shard: (0, 1), jobs: 2, budget: None };
    let mut failures = Vec::new();
    runner().swarm(&swarm, config, |_, failure| failures.extend(failure.cloned()));
    let found = failures.into_iter().min_by_key(|failure| failure.config.seed)?;
    Some((found.clone(), runner().shrink(found, 20, |_| {})))
}

#[expect(clippy::print_stdout, reason = "an example")]
fn main() {
    let Some((found, shrunk)) = find_and_shrink() else { return println!("no run failed") };
    for (label, FailedRun { config, check, message, decisions, .. }) in
        [("found", found), ("shrunk", shrunk)]
    {
        let RunConfig { seed, nodes, .. } = config;
        let count = decisions.len();
        println!("{label}: seed {seed}, {nodes} validators, {count} decisions: {check}: {message}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_swarm_finds_a_violation_that_shrinks_and_replays() {
    use bitcraps_sim::{checks::Check, failure::Replayed};

    let (found, shrunk) = find_and_shrink().unwrap();
    assert_eq!(shrunk.check, Check::Custom);
    assert!(shrunk.decisions.len() < found.decisions.len());
    assert_eq!(runner().replay(&shrunk).0, Replayed::Same);
}
