//! Replays the runs in `regressions/`, which once failed. All must pass.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use bitcraps_protocol::testing::sampling;
use bitcraps_sim::config::PartialConfig;
use bitcraps_sim::failure::FailedRun;
use bitcraps_sim::run::Watch;

fn corpus() -> Vec<PathBuf> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("regressions");
    let entries = fs::read_dir(directory).expect("the corpus is there");
    let mut files: Vec<_> = entries.map(|entry| entry.expect("it can be read").path()).collect();
    files.retain(|path| path.extension().is_some_and(|extension| extension == "sim"));
    files.sort();
    files
}

#[test]
fn saved_runs_keep_their_rules_and_dice_key_also_as_a_configuration() {
    for path in corpus() {
        let text = fs::read_to_string(&path).unwrap();
        let stored = &serde_json::from_str::<serde_json::Value>(&text).unwrap()["config"];
        let config = FailedRun::read(&path).unwrap().config;
        assert_eq!(config.rules.map(u64::from), stored["rules"].as_u64(), "{path:?}");
        let dice_key = serde_json::to_value(config.dice_key).unwrap();
        assert_eq!(dice_key, stored["dice_key"].as_str().unwrap_or("dealer"), "{path:?}");
        assert_eq!(PartialConfig::from_json(&text).unwrap().config, config, "{path:?}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn regression_corpus_has_no_violations() {
    let replay = |path: &PathBuf| {
        let failure = FailedRun::read(path).expect("it is a failed run");
        assert!(!failure.config.is_flawed(), "{} is a canary", path.display());
        let (_, outcome) = failure.replay(Watch::default());
        let (once, name) = (failure.message, path.display());
        let violation = outcome.report.violation?;
        Some(format!("{name}, which once failed: {once}\n{violation:?}"))
    };
    let (corpus, next) = (corpus(), AtomicUsize::new(0));
    let work = || -> Vec<String> {
        let paths = std::iter::from_fn(|| corpus.get(next.fetch_add(1, Ordering::Relaxed)));
        paths.filter_map(replay).collect()
    };
    // A thread for each file would leave almost no CPU time to the tests beside this one.
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let violations: Vec<String> = thread::scope(|scope| {
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(work)).collect();
        workers.into_iter().flat_map(|worker| worker.join().expect("no run panics")).collect()
    });
    assert!(violations.is_empty(), "{}", violations.join("\n\n"));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn replay_command_succeeds_on_the_regression_corpus() {
    for path in sampling::sample(corpus().into_iter(), 32) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_bitcraps-sim"));
        let output = command.arg("replay").arg(&path).output().expect("it runs");
        let said = String::from_utf8_lossy(&output.stdout).into_owned();
        assert_eq!(output.status.code(), Some(0), "{}: {said}", path.display());
    }
}
