//! Crashes a validator at every moment of a run. One run is recorded, then repeated for every
//! moment at which the validator did something. There it crashes, keeps none, half or all of its
//! records that are not durable, and restarts. All checks of the simulator must pass: no
//! contradicting votes, no lost transfers, the same state everywhere.

use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::testing::sampling;
use bitcraps_sim::Runner;
use bitcraps_sim::config::RunConfig;
use bitcraps_sim::decision::{Decision, TimedFault};
use bitcraps_sim::latency::Latency;
use bitcraps_sim::run::Watch;

/// The validator that crashes.
const NODE: u16 = 1;

/// Time until it restarts, in microseconds.
const AWAY_US: u64 = 40_000;

/// Crashes at each of these moments, in a run in which the validators change.
const CHANGE_MOMENTS: usize = 40;

/// Four validators that make a snapshot every four blocks, so that restarts begin at a checkpoint.
fn config() -> RunConfig {
    let mut config = RunConfig::dealt();
    config.players = 1;
    config.stand_in = true;
    config.snapshot_blocks = 4;
    config.link.latency = Latency::Uniform { least: 1_000, most: 4_000 };
    config.link.clear = true;
    config.disk = Latency::Uniform { least: 200, most: 3_000 };
    config.workload.every_ms = 10;
    config.faulty_ms = 500;
    config.stabilises_ms = 500;
    config.blocks = 3;
    config
}

/// Returns every moment at which the validator does something.
fn moments(config: &RunConfig) -> SortedSet<u64> {
    let watch = Watch { timeline: Some((0, u64::MAX)), ..Watch::default() };
    let outcome = Runner::new().decisions(&[]).watch(watch).run(config);
    assert_eq!(outcome.report.violation, None);
    let timeline = outcome.timeline.expect("it was asked for");
    let sent = timeline.flights.iter().filter(|flight| flight.from == NODE).map(|it| it.sent);
    let done = timeline.happenings.iter().filter(|it| it.node == NODE).map(|it| it.at);
    let end = config.faulty_ms * 1_000 - AWAY_US;
    sent.chain(done).filter(|at| *at < end).collect()
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn validator_change_survives_one_or_all_nodes_crashing() {
    let mut config = config();
    config.players = 3;
    config.changes = 1;
    config.snapshot_blocks = 0;
    config.faulty_ms = 1_200;
    let calm = Runner::new().decisions(&[]).run(&config).report;
    assert_eq!(calm.violation, None);
    let nodes = config.node_count() as u64;
    assert_eq!(calm.counters.get("epoch ended"), Some(&(2 * nodes)), "the upgrade and a change");
    let all: Vec<u16> = (0..config.node_count() as u16).collect();
    let moments: Vec<u64> = moments(&config).into_iter().collect();
    let moments = moments.iter().step_by(moments.len() / CHANGE_MOMENTS).enumerate();
    for (nth, moment) in sampling::sample(moments, 7) {
        let kept_permille = [0, 500, 1_000][nth % 3];
        let indexes = if nth % 2 == 0 { &all[1..2] } else { &all[..] };
        let timed = |at, fault| Decision::Timed { at, fault };
        let crash = |node: &u16| {
            let (node, lied) = (*node, 0);
            timed(moment + 1, TimedFault::Crash { node, kept_permille, lied })
        };
        let restart = |node: &u16| timed(moment + AWAY_US, TimedFault::Restart { node: *node });
        let decisions: Vec<Decision> =
            indexes.iter().map(crash).chain(indexes.iter().map(restart)).collect();
        let report = Runner::new().decisions(&decisions).run(&config).report;
        assert_eq!(report.violation, None, "{indexes:?} at {moment} µs");
        assert!(
            report.counters.get("epoch ended") >= Some(&(2 * nodes)),
            "{indexes:?} at {moment} µs"
        );
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn crash_after_any_action_causes_no_violation() {
    let config = config();
    let moments = moments(&config);
    assert!(moments.len() > 100, "{} moments", moments.len());
    let (mut lost, mut from_checkpoints) = (0, 0);
    for (nth, moment) in sampling::sample(moments.iter().enumerate(), 11) {
        let kept_permille = [0, 500, 1_000][nth % 3];
        let timed = |at, fault| Decision::Timed { at, fault };
        let decisions = [
            timed(moment + 1, TimedFault::Crash { node: NODE, kept_permille, lied: 0 }),
            timed(moment + AWAY_US, TimedFault::Restart { node: NODE }),
        ];
        let report = Runner::new().decisions(&decisions).run(&config).report;
        assert_eq!(report.violation, None, "crash {nth}, at {moment} µs");
        let count = |name: &str| report.counters.get(name).copied().unwrap_or_default();
        assert_eq!(count("restarted"), 1, "crash {nth}, at {moment} µs");
        lost += u64::from(count("records lost in a crash") > 0);
        from_checkpoints += u64::from(count("restarted from a base") > 0);
    }
    let step = sampling::step(11) as u64;
    assert!(
        lost * step > 10 && from_checkpoints * step > 40,
        "{lost} lost records, {from_checkpoints} started from a checkpoint"
    );
}
