//! A strategy and a check from outside the simulator: `cargo run -p bitcraps-sim --example custom`.

use std::time::Duration;

use bitcraps_protocol::block::View;
use bitcraps_protocol::consensus::{Message, Statement};
use bitcraps_protocol::event::Notice;
use bitcraps_protocol::simulation::Packet;
use bitcraps_sim::config::Config;
use bitcraps_sim::extension::{Attacker, CustomCheck, CustomStrategy, Extensions, Original};
use bitcraps_sim::run::{Report, Watch, run_with};
use bitcraps_sim::world::World;

/// Sends a vote to skip the view in place of each proposal and each vote for a block.
struct Naysayer;

impl CustomStrategy for Naysayer {
    fn on_send(&mut self, attacker: &mut Attacker<'_>, packet: &Packet) -> Original {
        let vote = match packet {
            Packet::Consensus(Message::Vote(vote)) => vote,
            Packet::Consensus(Message::Proposal(proposal)) => &proposal.vote,
            _ => return Original::Send,
        };
        let Statement::Notarize { view, .. } = vote.statement else { return Original::Send };
        let nullify = attacker.sign(Statement::Nullify { view, highest: View(0) });
        attacker.broadcast(Packet::Consensus(Message::Vote(nullify)), Duration::ZERO);
        Original::Drop
    }
}

/// Requires that at most so many views fail.
struct FailedViews(u64);

impl CustomCheck for FailedViews {
    fn on_notice(&mut self, _: &World, _: usize, notice: &Notice) -> Result<(), String> {
        match notice {
            Notice::Finalized { height, view, .. } if view.0 - height.0 > self.0 => {
                Err(format!("block {height} is of view {view}"))
            }
            _ => Ok(()),
        }
    }
}

fn simulate(failed_views: u64) -> Report {
    let config = Config { byzantine: 1, faulty_ms: 1_000, ..Config::default() };
    let extensions = Extensions::default().strategy(Naysayer).check(FailedViews(failed_views));
    run_with(&config, None, Watch::default(), &extensions).report
}

#[expect(clippy::print_stdout, reason = "an example")]
fn main() {
    for failed_views in [100, 0] {
        let report = simulate(failed_views);
        let result = report.violation.map_or("passed".to_owned(), |it| it.to_string());
        println!("at most {failed_views} failed views, {:?}: {result}", report.followed);
    }
}

#[test]
fn the_strategy_is_followed_and_the_check_can_fail() {
    let report = simulate(100);
    assert_eq!(report.violation, None);
    assert!(report.followed["custom"] > 0 && report.counters["evidence found"] > 0);
    let violation = simulate(0).violation.map(|it| it.check);
    assert_eq!(violation, Some(bitcraps_sim::checks::Check::Custom));
}
