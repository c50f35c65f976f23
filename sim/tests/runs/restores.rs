//! Tests the reports and the saved runs of validators that go back in time.

use bitcraps_sim::config::{RunConfig, Script};
use bitcraps_sim::failure::RecordedRun;
use bitcraps_sim::run::{RunOutcome, Watch};
use bitcraps_sim::show;
use bitcraps_sim::verdict::Requested;

/// Runs the first drawn configuration with this script.
fn drawn_run(script: Script) -> RunOutcome {
    let config = (1..).map(RunConfig::drawn).find(|it| it.scripts.contains(&script));
    let config = config.expect("some seed draws it");
    let outcome = config.run();
    assert_eq!(outcome.report.violation, None, "bitcraps-sim run --draw --seed {}", config.seed);
    outcome
}

/// Replays a run without the decisions whose description has these words.
fn without(outcome: &RunOutcome, words: &str) -> RunOutcome {
    let mut saved = RecordedRun::of(outcome);
    saved.decisions.retain(|decision| !decision.to_string().contains(words));
    saved.replay(Watch { timeline: Some((0, 0)), ..Watch::default() })
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_report_and_the_page_follow_the_listed_steps() {
    let outcome = drawn_run(Script::RestoredQuorum);
    let whole = without(&outcome, "no decision has these words");
    assert_eq!(whole.report.digest, outcome.report.digest);
    let shorter = without(&outcome, "lose their disks");
    for (run, has_restores) in [(whole, true), (shorter, false)] {
        assert_eq!(run.report.violation, None);
        assert_eq!(run.report.tally.view > 1 << 20, has_restores);
        let page = show::render(&run, &Requested::nothing());
        assert!(page.contains("Backup 1 is taken"));
        assert_eq!(page.contains("Restore from backup"), has_restores);
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_saved_run_without_steps_draws_them_from_its_seed() {
    let outcome = drawn_run(Script::FastClock);
    let replayed = without(&outcome, "script: ");
    assert_eq!(replayed.report.digest, outcome.report.digest);
    assert_eq!(replayed.decisions, outcome.decisions);
}
