//! Tests that every kind of report names its version, and the requested faults that did not act.

use bitcraps_sim::VERSION;
use serde_json::{Value, json};

use crate::shell::Shell;

const SHORT: &str = "--stand-in --clear --until 500ms --blocks 1 --rolls 1";

/// Returns the warnings about faults of a run that exits with `code`.
fn ineffective(shell: &Shell, code: i32, options: &str) -> Value {
    let mut report = shell.expect(code, &format!("run {SHORT} {options} --json")).json();
    assert_eq!(report["workload_happened"], true, "{options}");
    report["ineffective_faults"].take()
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn scripted_faults_act_or_are_reported() {
    let no_cut =
        "the partition at 0.200 s had no effect: it never separated two running neighbours";
    for (timeline, expected) in [
        ("at 0.1s disk full 1 for 1s; at 0.1s partition 2 for 0.1s; at 1.2s crash 3", &[][..]),
        (
            "at 0.1s crash 1; at 0.2s disk full 1; at 0.3s crash 1",
            &[
                "the full disk of node 1 at 0.200 s had no effect: the node was down",
                "the crash of node 1 at 0.300 s found the node already down",
            ],
        ),
        (
            "at 0.2s disk full 4; at 0.3s clock jump 0 by 5us",
            &[
                "the full disk of node 4 at 0.200 s had no effect: no disk operation failed before \
                 it ended",
                "the clock jump of node 0 at 0.300 s had no effect: it is less than a millisecond",
            ],
        ),
        ("at 0.1s crash 1; at 0.2s partition 1", &[no_cut]),
        ("at 0.2s partition 1 for 0s", &[no_cut]),
    ] {
        let options = format!("--light 1 --timeline '{timeline}'");
        let code = if expected.is_empty() { 0 } else { 14 };
        assert_eq!(ineffective(&Shell::new(), code, &options), json!(expected), "{timeline}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn an_outage_that_another_option_ends_is_reported() {
    let options = "--absent 300ms --timeline 'at 0s crash 3'";
    let found = ineffective(&Shell::new(), 0, options);
    assert_eq!(found[0], "the crash of node 3 at 0.000 s ended early, with an overlapping fault");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn configured_faults_that_cannot_act_are_reported() {
    let shell = Shell::new();
    let config =
        json!({"upgrade_ms": 900_000, "absent_ms": 900_000, "faults": {"duplicate_ppm": 9000}});
    shell.write("config.json", config.to_string());
    let expected = json!([
        "the upgrade lies after the fault phase, so it was made without faults: raise --until",
        "the absence ended early, with the fault phase: raise --until",
        "no frame was duplicated: use --datagram, and raise the rate or --until",
    ]);
    assert_eq!(ineffective(&shell, 14, "--config config.json"), expected);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn every_output_names_the_version_and_an_ineffective_fault() {
    let shell = Shell::new();
    let options = format!("{SHORT} --profile lan --timeline 'at 0s crash 1; at 0s disk full 1'");
    let warning = "the full disk of node 1 at 0.000 s had no effect";
    for line in [
        &format!("run {options} --save run.sim --html run.html"),
        "replay run.sim",
        &format!("swarm {options} --seeds 1..1 --json runs"),
        "merge runs",
        &format!("sweep nodes 4 {options} --seeds 1..1"),
    ] {
        let ran = shell.expect(14, &format!("{line} --junit junit.xml"));
        ran.says(&format!("\nversion: {VERSION}\n")).says(warning);
        let junit = shell.read("junit.xml");
        assert!(junit.contains(&format!(r#"name="version" value="{VERSION}""#)), "{junit}");
        assert!(junit.contains(warning), "{junit}");
    }
    for file in ["run.sim", "runs"] {
        assert_eq!(serde_json::from_str::<Value>(&shell.read(file)).unwrap()["version"], VERSION);
    }
    let page = shell.read("run.html");
    assert!(page.contains(&format!(r#""version":"{VERSION}""#)) && page.contains(warning));
    assert!(shell.read("sweep.svg").contains(&format!("version {VERSION}")));

    for file in ["run.sim", "runs"] {
        shell.write(file, shell.read(file).replace(VERSION, "9.8.7"));
    }
    shell.expect(14, "replay run.sim").says("It was saved by 9.8.7.");
    let merged = shell.expect(14, "merge runs --json").json();
    assert_eq!(merged["version"], VERSION);
    assert_eq!(merged["tested"]["versions"], json!(["9.8.7"]));
    assert_eq!(merged["tested"]["runs_with_ineffective_faults"], 1);
}
