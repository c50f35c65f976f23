//! Tests the advice on input that does not mean what its author intended.

use bitcraps_api::user_file::TEXT_BYTES;
use bitcraps_protocol::chain::rules::{FIRST, NEWEST};
use serde_json::json;

use crate::shell::Shell;

const SHORT: &str = "--stand-in --clear --until 100ms --blocks 1";

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_hostile_share_that_is_nobody_causes_a_warning() {
    let shell = Shell::new();
    let warning = "no validator is hostile, because 20% of 4 is rounded down to 0: use --byzantine \
                   1, or at least 5 validators";
    for (options, warnings) in [("20%", 1), ("20% --nodes 5", 0), ("0%", 0)] {
        let ran = shell.run(&format!("run {SHORT} --json --byzantine {options}"));
        assert_eq!(ran.stderr.matches(warning).count(), warnings, "{options}");
        assert_eq!(ran.json()["ineffective_faults"], json!([]), "{options}");
    }
    for command in ["swarm --profile lan --nodes 4", "sweep nodes 4,5"] {
        let ran = shell.run(&format!("{command} --seeds 1..2 {SHORT} --byzantine 20%"));
        assert_eq!(ran.stderr.matches(warning).count(), 1, "{}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn the_help_and_the_errors_name_the_valid_values() {
    let shell = Shell::new();
    assert!(shell.expect(0, "run --help").stdout.contains(&format!("{FIRST} to {NEWEST}")));
    for (line, advice) in [
        ("run --flaw quorum-2", "did you mean quorum-2f?"),
        ("canary quorum-2", "did you mean quorum-2f?"),
        ("run --flaw x", ", no-jump-fallback, "),
    ] {
        let said = shell.expect(2, line).stderr;
        assert!(said.contains(advice), "{said}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_setting_beside_the_configuration_of_a_report_causes_a_warning() {
    let shell = Shell::new();
    let mut report = shell.expect(0, &format!("run {SHORT} --json")).json();
    report["rolls"] = json!(3);
    report["seed"] = json!(9);
    for padding in [0, TEXT_BYTES] {
        shell.write("edited.json", report.to_string() + &" ".repeat(padding));
        let said = shell.expect(0, "run --config edited.json").stderr;
        let warnings: Vec<_> = said.lines().filter_map(|it| it.split(".json: ").nth(1)).collect();
        let expected = [
            r#"rolls: ignored beside "config": use --rolls"#,
            r#"seed: ignored beside "config": set it inside "config""#,
        ];
        assert_eq!(warnings, expected);
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_network_that_exceeds_the_memory_causes_a_warning_before_it_starts() {
    for (players, warns) in [(10, false), (60_000, true)] {
        // The page cannot be written, which ends the command before the run.
        let line = format!("ulimit -v 4000000; exec \"$0\" run --light {players} --html /");
        let mut command = std::process::Command::new("sh");
        let output =
            command.args(["-c", &line, env!("CARGO_BIN_EXE_bitcraps-sim")]).output().unwrap();
        let said = String::from_utf8(output.stderr).unwrap();
        assert_eq!(
            (output.status.code(), said.contains("MB of memory")),
            (Some(2), warns),
            "{said}"
        );
    }
}
