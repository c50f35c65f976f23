//! Tests the deprecated interface and the files of earlier releases against their successors.

#![expect(deprecated, reason = "these tests are about deprecated items")]

use bitcraps_protocol::time::Time;
use bitcraps_sim::config::{Config, RunConfig, Scaled, Script};
use bitcraps_sim::failure::{FailedRun, Failure, Replayed, SavedRun};
use bitcraps_sim::run::{Report, Watch, run};
use bitcraps_sim::scenario::{NetworkOptions, Options, Scenario};
use bitcraps_sim::swarm::{self, Summary, Swarm};
use bitcraps_sim::world::World;
use bitcraps_sim::{RunOptions, shrink};
use serde_json::{Value, json};

use crate::shell::Shell;

const SHORT: &str = "--profile lan --stand-in --clear --until 200ms --blocks 1 --rolls 1";

fn short(flaws: &[&str]) -> Config {
    Config {
        flaws: flaws.iter().map(|name| (*name).to_owned()).collect(),
        faulty_ms: 300,
        stabilises_ms: 300,
        blocks: 1,
        stand_in: true,
        ..RunConfig::dealt().into()
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_configuration_survives_the_round_trip() {
    for seed in 0..300 {
        let mut new = RunConfig::drawn(seed);
        new.flaws.push("unpaced".to_owned());
        let old = Config::from(new.clone());
        assert_eq!(old.flaws.len(), 1 + new.scaled.len() + new.scripts.len());
        assert_eq!(RunConfig::from(old.clone()), new);

        let old_json = serde_json::to_value(&old).unwrap();
        for json in [&old_json, &serde_json::to_value(&new).unwrap()] {
            assert_eq!(serde_json::from_value::<RunConfig>(json.clone()).unwrap(), new);
            let read: Config = serde_json::from_value(json.clone()).unwrap();
            assert_eq!(serde_json::to_value(read).unwrap(), old_json);
        }
        let bytes = postcard::to_vec(&old).unwrap();
        assert_eq!(postcard::from_bytes::<Config>(&bytes).unwrap(), old);
    }
}

#[test]
fn names_among_the_flaws_become_limits_and_scripts() {
    let old = short(&["rollback", "quorum-2f", "short-timers"]);
    let new = RunConfig::from(old.clone());
    assert_eq!(new.flaws, ["quorum-2f"]);
    assert_eq!((&new.scaled, &new.scripts), (&[Scaled::Timers].into(), &[Script::Rollback].into()));
    assert_eq!(Config::from(new), old);
    assert_ne!(old, short(&["rollback", "quorum-2f"]));
    assert!(old.is_flawed() && !short(&["rollback"]).is_flawed());
    assert_eq!(short(&["typo"]).check().unwrap_err().to_string(), "there is no flaw \"typo\"");
}

#[test]
fn options_survive_the_round_trip() {
    let scenario = "byzantine = 1\nflaw = 'unpaced'\nscale = 'small-blocks'\nscript = 'overload'";
    let scenario = Scenario::parse(scenario).unwrap();
    let new = scenario.apply(&NetworkOptions::default()).unwrap().config(1).unwrap();
    let old = scenario.options(&Options::default()).unwrap();
    assert_eq!(old.flaws, ["unpaced", "small-blocks", "overload"]);
    assert_eq!(old.config(1).unwrap(), new.clone().into());
    assert_eq!(NetworkOptions::from(old).config(1).unwrap(), new);
}

#[test]
fn options_give_the_same_run_as_a_config_and_a_list_of_decisions() {
    let mut config = short(&[]);
    config.faults.loss_ppm = 100_000;
    let options = RunOptions::new().scale(Scaled::Timers);
    let drawn = options.run(&config);
    let listed = options.decisions(&[]).run(&config).report;
    assert_ne!(listed.digest, drawn.report.digest);
    config.flaws = vec!["short-timers".to_owned()];
    assert_eq!(listed.config, config);
    assert_eq!(listed.digest, run(&config, Some(&[]), Watch::default()).report.digest);
    assert_eq!(drawn.report.digest, RunConfig::from(config).run().report.digest);
}

#[test]
fn a_failure_is_found_shrunk_saved_and_replayed() {
    let swarm = Swarm { first: 1, last: 1, shard: (0, 1), jobs: 1, budget: None };
    let mut failures = Vec::new();
    let config = short(&["quorum-2f", "short-timers"]);
    let reports = swarm.run(|_| config.clone(), |_, failure| failures.extend(failure.cloned()));
    assert_eq!((&reports[0].config, Summary::of(&reports).exit_code()), (&config, 10));
    let shrunk = shrink::shrink(failures.remove(0), 3, |_| {});

    let shell = Shell::new();
    let path = shell.path("fail.sim");
    shrunk.write(&path).unwrap();
    assert_eq!(Failure::read(&path).unwrap(), shrunk);
    assert_eq!(FailedRun::read(&path).unwrap().config.scaled, [Scaled::Timers].into());
    shell.expect(0, "shrink fail.sim --attempts 1").says("scaled limits: short-timers");
    serde_json::from_str::<Failure>(&shell.read("fail.sim")).unwrap();
    let saved = SavedRun::read(&path).unwrap().into_failure().unwrap();
    assert_eq!(saved.replay(Watch::default()).0, Replayed::Same);
}

#[test]
fn a_change_to_the_field_of_a_world_applies() {
    let mut world = World::new(short(&[]), None);
    world.config.workload.every_ms = 7;
    world.run_until(Time::ZERO).unwrap();
    assert_eq!(world.config().workload.every_ms, 7);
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

    let old: Report = serde_json::from_value(report.clone()).unwrap();
    assert_eq!(old.config.flaws, ["short-timers", "first-roll"]);
    shell.write("old.json", serde_json::to_string(&old).unwrap());
    let flawed = format!("run {SHORT} --flaw first-roll --flaw short-timers");
    for (line, flaws) in [
        (flawed.as_str(), json!(["first-roll", "short-timers"])),
        ("run --config old.json", json!(["short-timers", "first-roll"])),
    ] {
        let same = shell.expect(0, &format!("{line} --json")).json();
        assert_eq!((&same["config"]["flaws"], &same["digest"]), (&flaws, &report["digest"]));
    }
}

#[test]
fn a_limit_among_the_flaws_of_the_successor_is_applied() {
    let mut config = RunConfig::from(short(&[]));
    config.flaws.push("short-timers".into());
    config.check().unwrap();
    assert!(!config.is_flawed());
    let world = World::create(config, None, Default::default());
    assert_eq!(world.config().scaled, [Scaled::Timers].into());
    assert!(!world.config().is_flawed());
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
    line["config"] = json!(swarm::read(&shell.path("0")).unwrap()[0].config);
    // As 0.5.0 records it for `--flaw short-timers --flaw first-roll`.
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
