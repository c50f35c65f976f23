//! Calm runs, which bound the waits of players.

use bitcraps_protocol::testing::sampling::sample;
use bitcraps_sim::config::RunConfig;

use crate::shell::Shell;

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn play_resumes_within_seconds_of_the_quorums_return() {
    let shell = Shell::new();
    shell.write("outage.toml", include_str!("../../scenarios/outage.toml"));
    for seed in sample(1..=100, 49) {
        let report = shell.expect(0, &format!("run outage.toml --seed {seed} --json")).json();
        assert_eq!(report["counters"]["wait for a roll after the quorum's return"], 1);
        assert_eq!(report["counters"]["wait for a later roll after an outage"], 16);
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn drawn_calm_runs_stay_within_their_bounds() {
    for config in sample((1..=200).filter_map(|seed| RunConfig::drawn(seed).calm_run()), 12) {
        config.check().unwrap();
        let report = config.run().report;
        assert_eq!(report.violation, None, "seed {}", config.seed);
        assert_eq!(report.counters["wait for the first dice key"], 1);
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_usual_game_is_followed_by_a_calm_run() {
    let report = Shell::new().expect(0, "run --draw --seed 1 --json").json();
    assert_eq!(report["counters"]["wait for a roll after a restart"], 3);
}

#[test]
fn a_calm_script_refuses_a_network_for_which_it_has_no_bounds() {
    for (options, advice) in [
        ("--nodes 3", "needs --nodes 4 to 7"),
        ("--latency 3s", "at most 60 ms"),
        ("--crashes 1", "no fault"),
    ] {
        Shell::new().expect(2, &format!("run --script outage {options}")).says(advice);
    }
    Shell::new().expect(2, "run --script kept-shares --byzantine 0").says("needs --byzantine 1");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_latency_above_the_handshake_timeout_is_explained() {
    let ran = Shell::new().run("run --latency 4s --stand-in --blocks 1");
    ran.says("a latency of 4s is too high");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn leaders_that_follow_the_timeout_use_it_up_without_raising_it() {
    let network = "--nodes 7 --byzantine 2 --latency 5ms --rolls 20 --tables 1 --until 1s";
    for strategy in ["adjacent-punctual", "adjacent-overdue"] {
        let run = format!("run {network} --strategy {strategy} --stand-in --clear --seed 3 --json");
        let play = &Shell::new().expect(0, &run).json()["steady_play"];
        assert_eq!(play["longest_timeout_us"], 250_000, "{strategy}");
        assert!(play["timing"]["to_final"]["p90_us"].as_u64().unwrap() > 400_000, "{play}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn leaders_that_delay_the_next_view_do_not_raise_the_timeout() {
    let flags = "--latency 5ms --rolls 30 --tables 1 --until 1s --stand-in --clear --seed 3 --json";
    for network in [
        "--nodes 4 --byzantine 1 --strategy delay-next-leader",
        "--nodes 7 --byzantine 2 --strategy delay-next-leader",
        "--nodes 4 --byzantine 1 --strategy stall-next-voter",
    ] {
        let run = format!("run {network} {flags}");
        let play = &Shell::new().expect(0, &run).json()["steady_play"];
        assert_eq!(play["longest_timeout_us"], 250_000, "{network}");
        assert!(play["longest_pause_us"].as_u64().unwrap() > 200_000, "{play}");
    }
}
