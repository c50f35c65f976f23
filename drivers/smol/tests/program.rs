//! Tests the output and exit codes of the `bitcraps-smol` binary.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::process::{Command, Output};

fn smol(arguments: &[&str]) -> Output {
    let directory = tempfile::tempdir().unwrap();
    let mut program = Command::new(env!("CARGO_BIN_EXE_bitcraps-smol"));
    program.args(arguments).env_clear().env("HOME", directory.path());
    program.output().unwrap()
}

#[test]
fn help_and_version_exit_with_0() {
    for (flag, expected) in
        [("--help", "Usage: bitcraps-smol node"), ("--version", "bitcraps-smol")]
    {
        let output = smol(&[flag]);
        assert_eq!(output.status.code(), Some(0));
        assert!(String::from_utf8(output.stdout).unwrap().contains(expected), "{flag}");
    }
}

#[test]
fn usage_errors_and_a_missing_network_exit_with_2() {
    for (arguments, expected) in [
        (&["node", "--frobnicate"][..], "frobnicate"),
        (&["node", "--listen", "nowhere"], "listen"),
        (&["node", "--listen", "127.0.0.1:0", "--lan", "off"], "no network yet"),
    ] {
        let output = smol(arguments);
        let error = String::from_utf8(output.stderr).unwrap();
        assert!(error.contains("error: ") && error.contains(expected), "{arguments:?}: {error}");
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {error}");
    }
}
