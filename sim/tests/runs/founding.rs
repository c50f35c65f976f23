//! New networks get their rules, and their first block in time, without an operator.

use bitcraps_protocol::testing::sampling::sample;
use bitcraps_protocol::time::Time;
use bitcraps_sim::config::RunConfig;
use bitcraps_sim::extension::Extensions;
use bitcraps_sim::world::World;

use crate::shell::Shell;

const RUN: &str = "run --stand-in --clear --until 1s --blocks 1 --scale short-key-wait";

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn slow_links_and_hostile_founders_need_no_operator() {
    for network in [
        "--nodes 2 --latency 1s --every 5s",
        "--byzantine 1 --strategy censor --script older-rules",
        "--byzantine 1 --strategy censor --script false-greetings",
    ] {
        for seed in sample(1..=12, 6) {
            let report = Shell::new()
                .expect(0, &format!("{RUN} --rolls 1 {network} --seed {seed} --json"))
                .json();
            assert_eq!(report["diagnosis"]["operator_steps"], serde_json::json!({}), "{network}");
            assert_eq!(report["counters"]["first block in time"], 1, "{network}");
        }
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_pause_without_a_known_fault_fails_within_ten_seconds() {
    for start_us in [0, 1_000_000] {
        let mut config = RunConfig::default();
        config.stand_in = true;
        let mut world = World::create(config, None, Extensions::default());
        world.run_until(Time::from_micros(start_us)).unwrap();
        (2..4).for_each(|node| world.nodes[node].process = None);
        let violation = world.run_until(Time::from_micros(start_us + 10_000_000)).unwrap_err();
        assert!(violation.message.contains("is not final after"), "{violation}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn slow_links_are_not_reported_as_absent_validators() {
    let run = format!("{RUN} --rolls 1 --nodes 2 --latency 3s --every 20s --json");
    let pause = &Shell::new().expect(0, &run).json()["diagnosis"]["longest_pause"];
    assert_eq!(pause["cause"], "failed_views", "{pause}");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn an_upgrade_is_reported_as_an_operators_step() {
    let ran = Shell::new().expect(0, &format!("{RUN} --rolls 1 --rules 4 --upgrade 500ms"));
    assert!(ran.stdout.contains("operators' steps: "), "{}", ran.stdout);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn steady_play_without_faults_has_no_timeout() {
    let run = format!("{RUN} --rolls 20 --tables 1 --latency 5 --seed 3 --json");
    let play = &Shell::new().expect(0, &run).json()["steady_play"];
    assert!(play["longest_pause_us"].as_u64().unwrap() < 250_000, "{play}");
}
