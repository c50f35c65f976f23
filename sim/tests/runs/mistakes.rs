//! Tests the advice on input that does not mean what its author intended.

use bitcraps_protocol::chain::rules::{FIRST, NEWEST};

use crate::shell::Shell;

#[test]
fn a_hostile_share_that_is_nobody_is_refused() {
    let shell = Shell::new();
    for command in ["run", "swarm --profile lan", "swarm --nodes 4", "sweep nodes 5,4"] {
        let ran = shell.expect(2, &format!("{command} --byzantine 20%"));
        ran.says("20% of 4 validators is nobody: use --byzantine 1, or --nodes 5");
    }
}

#[test]
fn the_help_and_the_errors_name_the_valid_values() {
    let shell = Shell::new();
    assert!(shell.expect(0, "run --help").stdout.contains(&format!("{FIRST} to {NEWEST}")));
    for (line, advice) in [
        ("run --flaw quorum-2", "did you mean quorum-2f?"),
        ("canary quorum-2", "did you mean quorum-2f?"),
        ("run --flaw x", ", restart-trusted, "),
    ] {
        let said = shell.expect(2, line).stderr;
        assert!(said.contains(advice), "{said}");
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
