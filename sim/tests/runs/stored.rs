//! Tests the JSON of configurations, and the files that earlier releases stored.

use bitcraps_sim::config::{RunConfig, Scaled, Script};
use serde_json::{Value, json};

use crate::shell::Shell;

const SHORT: &str = "--profile lan --stand-in --clear --until 200ms --blocks 1 --rolls 1";

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_configuration_survives_the_round_trip() {
    for seed in 0..300 {
        let mut config = RunConfig::drawn(seed);
        config.flaws.push("unpaced".to_owned());
        let json = serde_json::to_value(&config).unwrap();
        let names = json["flaws"].as_array().unwrap();
        assert_eq!(names.len(), 1 + config.scaled.len() + config.scripts.len());
        assert_eq!(serde_json::from_value::<RunConfig>(json).unwrap(), config);
    }
}

#[test]
fn names_among_the_flaws_become_limits_and_scripts() {
    let mut json = serde_json::to_value(RunConfig::dealt()).unwrap();
    json["flaws"] = json!(["rollback", "quorum-2f", "short-timers"]);
    let config: RunConfig = serde_json::from_value(json).unwrap();
    assert_eq!(config.flaws, ["quorum-2f"]);
    assert_eq!(config.scaled, [Scaled::Timers].into());
    assert_eq!(config.scripts, [Script::Rollback].into());
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_command_line_names_limits_and_scripts_however_they_were_given() {
    let shell = Shell::new();
    let own = format!("run {SHORT} --scale short-timers --script first-roll");
    shell.expect(0, &own).says("\nscaled limits: short-timers; scripts: first-roll\n");
    let report = shell.expect(0, &format!("{own} --json")).json();
    let lists = ["flaws", "scaled", "scripts"].map(|key| report["config"][key].clone());
    assert_eq!(lists, [json!(["short-timers", "first-roll"]), json!(null), json!(null)]);

    shell.write("report.json", report.to_string());
    let flawed = format!("run {SHORT} --flaw first-roll --flaw short-timers");
    for (line, flaws) in [
        (flawed.as_str(), json!(["first-roll", "short-timers"])),
        ("run --config report.json", json!(["short-timers", "first-roll"])),
    ] {
        let same = shell.expect(0, &format!("{line} --json")).json();
        assert_eq!((&same["config"]["flaws"], &same["digest"]), (&flaws, &report["digest"]));
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn shards_of_0_5_0_and_of_this_release_complete_each_other() {
    let shell = Shell::new();
    let swarm = format!("swarm {SHORT} --seeds 1..2 --scale short-timers --script first-roll");
    for index in 0..2 {
        shell.expect(0, &format!("{swarm} --shard {index}/2 --json {index}"));
    }
    let mut line: Value = serde_json::from_str(&shell.read("0")).unwrap();
    // As stored by 0.5.0 for `--flaw short-timers --flaw first-roll`.
    line["swarm"]["scenario"] = json!("142d464a408275f9");
    line.as_object_mut().unwrap().remove("version").unwrap();
    shell.write("0", line.to_string());
    assert_eq!(shell.expect(0, "merge 0 1 --json").json()["runs"], 2);
}

#[test]
fn a_failure_of_an_earlier_release_keeps_its_exit_code_despite_another_digest() {
    let shell = Shell::new();
    shell.expect(10, "run --flaw nonce-reused");
    let mut saved: Value = serde_json::from_str(&shell.read("fail.sim")).unwrap();
    saved["digest"] = json!("0000000000000000");
    shell.write("fail.sim", saved.to_string());
    shell.expect(13, "replay fail.sim");
    saved.as_object_mut().unwrap().remove("version").unwrap();
    shell.write("fail.sim", saved.to_string());
    shell.expect(10, "replay fail.sim").says("The same check fails");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn shards_with_other_default_rules_are_joined_only_across_releases() {
    let shell = Shell::new();
    let swarm = format!("swarm {SHORT} --seeds 1..2");
    shell.expect(0, &format!("{swarm} --shard 0/2 --json old --rules 4 --dice-key chain"));
    shell.expect(0, &format!("{swarm} --shard 1/2 --json new"));
    shell.expect(14, "merge old new");
    let mut line: Value = serde_json::from_str(&shell.read("old")).unwrap();
    line.as_object_mut().unwrap().remove("version").unwrap();
    shell.write("old", line.to_string());
    shell.expect(0, "merge old new").says("count as one swarm");
    line["config"]["nodes"] = json!(9);
    shell.write("old", line.to_string());
    shell.expect(14, "merge old new");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_run_of_an_earlier_release_replays_although_its_seed_looks_rounded() {
    let shell = Shell::new();
    shell.expect(0, &format!("run {SHORT} --seed 7310582946120484000 --save old.sim"));
    let mut saved: Value = serde_json::from_str(&shell.read("old.sim")).unwrap();
    saved["digest"] = json!("0000000000000000");
    saved.as_object_mut().unwrap().remove("version").unwrap();
    shell.write("old.sim", saved.to_string());
    for line in ["replay old.sim", "run --config old.sim"] {
        shell.expect(0, line).says("looks rounded");
    }
}
