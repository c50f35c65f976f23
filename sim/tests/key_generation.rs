//! Validators make their dice key on the chain in spite of crashes, partitions and bad dealers, and
//! consensus does not wait for it. The two large networks run in `.ci/long keys`.

use bitcraps_sim::checks::Check;
use bitcraps_sim::config::{DiceKeySource, Faults, RunConfig};
use bitcraps_sim::latency::Latency;
use bitcraps_sim::run::RunReport;

/// A network with these hostile strategies, in which crashes and partitions keep other validators
/// from taking part in time.
fn config(nodes: u16, strategies: &[&str]) -> RunConfig {
    let mut config = RunConfig::dealt();
    config.nodes = nodes;
    config.dice_key = DiceKeySource::Chain;
    config.byzantine = if strategies.is_empty() { 0 } else { (nodes - 1) / 3 };
    config.strategies = strategies.iter().map(|name| (*name).to_owned()).collect();
    config.link.latency = Latency::Uniform { least: 2_000, most: 10_000 };
    config.link.clear = true;
    config.faults = Faults { crashes: 3, cuts: 2, ..Faults::default() };
    config.faulty_ms = 3_000;
    config.stabilises_ms = 3_000;
    config
}

fn counter(report: &RunReport, name: &str) -> u64 {
    report.counters.get(name).copied().unwrap_or(0)
}

/// Runs a network, and checks that a key was made and that blocks became final before.
fn makes_a_key(config: &RunConfig) -> RunReport {
    let report = config.run().report;
    let name = format!("{} nodes, {:?}, seed {}", config.nodes, config.strategies, config.seed);
    assert_eq!(report.violation, None, "{name}");
    assert!(counter(&report, "dice key made") > 0, "{name}: {:?}", report.counters);
    assert!(counter(&report, "block final before there was a dice key") > 1, "{name}");
    report
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn small_networks_make_a_key_while_processes_crash_and_links_are_cut() {
    for nodes in [1, 2, 3, 4, 7] {
        let mut config = config(nodes, &[]);
        for seed in 1..=2 {
            config.seed = seed;
            makes_a_key(&config);
        }
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_key_is_made_although_dealers_and_attesters_are_missing() {
    for nodes in [4, 7] {
        let report = makes_a_key(&config(nodes, &["no-deal"]));
        assert!(counter(&report, "dice key made without every dealer") > 0);
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn key_generation_survives_every_bad_dealer_strategy() {
    let strategies = [
        "bad-shares",
        "wrong-degree",
        "copied-key",
        "rogue-key",
        "two-deals",
        "false-complaints",
        "late-dealer",
    ];
    for strategy in strategies {
        makes_a_key(&config(4, &[strategy]));
    }
    makes_a_key(&config(7, &strategies));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn without_the_check_of_the_one_time_key_a_copied_one_opens_an_honest_deal() {
    let mut config = config(4, &["copied-key"]);
    config.faults = Faults::default();
    makes_a_key(&config);
    config.flaws = vec!["honest-shares-published".to_owned()];
    let broken = config.run().report;
    assert_eq!(broken.violation.map(|violation| violation.check), Some(Check::Dice));
}

#[test]
#[ignore = "takes a minute in a release build"]
fn thirty_one_validators_make_a_key() {
    makes_a_key(&config(31, &[]));
    makes_a_key(&config(31, &["no-deal", "bad-shares", "false-complaints"]));
}

#[test]
#[ignore = "takes some minutes in a release build"]
fn a_hundred_validators_make_a_key() {
    makes_a_key(&config(100, &["no-deal", "bad-shares"]));
}
