//! Runs with windows, compared across threads and with sequential runs.

use std::path::Path;

use crate::Runner;
use crate::checks::Check;
use crate::compare;
use crate::config::{DiceKeySource, Faults, RunConfig, Scheduler};
use crate::failure::{FailedRun, RecordedRun};
use crate::recorder::Kind;
use crate::run::{RunOutcome, Watch};

fn config(seed: u64) -> RunConfig {
    let mut config = RunConfig {
        seed,
        nodes: 7,
        byzantine: 2,
        players: 3,
        light: 2,
        strategies: ["equivocate", "replay-flood"].map(String::from).into(),
        dice_key: DiceKeySource::Chain,
        faults: Faults { crashes: 2, cuts: 1, full_disks: 1, drift_ppm: 500, ..Faults::default() },
        faulty_ms: 1_000,
        stabilises_ms: 1_000,
        offloading: seed == 1,
        scheduler: Scheduler::Windows,
        ..RunConfig::dealt()
    };
    if seed == 2 {
        config.link.datagram = true;
        config.link.kilobits_per_second = 50_000;
        config.faults.duplicate_ppm = 10_000;
    }
    config
}

/// Returns everything about a run that must not depend on the threads.
fn result(mut outcome: RunOutcome) -> serde_json::Value {
    outcome.report.real_us = 0;
    serde_json::json!([outcome.report, outcome.decisions])
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn threads_change_neither_the_report_nor_the_replay() {
    for config in [1, 2, 3].map(config) {
        let alone = config.run();
        assert_eq!(alone.report.violation, None);
        assert!(!alone.report.followed.is_empty() && alone.report.counters["crash"] > 0);
        let saved = serde_json::to_string(&RecordedRun::of(&alone)).unwrap();
        let saved = serde_json::from_str(&saved).unwrap();
        let replayed = Runner::new().threads(2).replay_saved(&saved);
        assert_eq!(replayed.report.digest, alone.report.digest);
        assert_eq!(result(Runner::new().threads(8).run(&config)), result(alone));
    }
}

#[test]
fn a_violation_is_the_same_on_any_number_of_threads() {
    let config = RunConfig { flaws: vec!["nonce-reused".into()], ..config(3) };
    let alone = config.run();
    assert_ne!(FailedRun::of(&alone).unwrap().check, Check::Panic);
    assert_eq!(result(Runner::new().threads(3).run(&config)), result(alone));
}

/// Returns the times at which each node receives frames, syncs and finalizes blocks.
fn history(scheduler: Scheduler, trace: &Path) -> (String, Vec<(u16, u64, Kind, u64)>) {
    let config = RunConfig { scheduler, faulty_ms: 1_000, ..RunConfig::dealt() };
    let outcome =
        Runner::new().watch(Watch { trace: Some(trace), ..Watch::default() }).run(&config);
    let kinds = [Kind::Received, Kind::Persisted, Kind::Finalized];
    let events = compare::read(trace).unwrap().into_iter().filter(|it| kinds.contains(&it.kind));
    let mut events: Vec<_> = events.map(|it| (it.node, it.at, it.kind, it.what)).collect();
    events.retain(|(_, at, ..)| *at < 500_000);
    events.sort_unstable();
    (outcome.report.digest, events)
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn nodes_see_the_same_events_at_the_same_times_as_in_a_sequential_run() {
    let trace = tempfile::NamedTempFile::new().unwrap();
    let (one_digest, sequential) = history(Scheduler::Sequential, trace.path());
    let (other_digest, windows) = history(Scheduler::Windows, trace.path());
    assert_ne!(one_digest, other_digest, "the nodes take turns in another order");
    assert!(sequential.iter().any(|(_, _, kind, _)| *kind == Kind::Finalized));
    assert_eq!(windows, sequential);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_timeline_is_in_the_order_of_time() {
    let watch = Watch { timeline: Some((0, u64::MAX)), ..Watch::default() };
    let timeline = Runner::new().watch(watch).run(&config(3)).timeline.unwrap();
    assert!(timeline.happenings.is_sorted_by_key(|it| it.at));
    assert!(timeline.votes.is_sorted_by_key(|it| it.at));
    assert!(timeline.frames.list.iter().is_sorted_by_key(|it| it.sent));
}
