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

#[test]
fn setting_that_only_bitcraps_implements_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("settings.toml");
    std::fs::write(&file, "profile = 'server'\nbackup = '/backups'").unwrap();
    let output = smol(&["node", "--config", file.to_str().unwrap()]);
    let expected = format!(
        "error: backup: not supported by bitcraps-smol; remove it, or use bitcraps (in {})\n",
        file.display()
    );
    assert_eq!((output.status.code(), output.stderr), (Some(2), expected.into_bytes()));

    std::fs::write(directory.path().join("game-backups.other"), "/backups\n").unwrap();
    let output = smol(&["node", "--data-dir", directory.path().to_str().unwrap()]);
    let is_named = String::from_utf8_lossy(&output.stderr).contains("is backed up to /backups");
    assert!(output.status.code() == Some(2) && is_named, "{output:?}");
}
