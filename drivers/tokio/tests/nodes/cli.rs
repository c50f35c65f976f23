//! Runs `bitcraps` with a data directory and an empty environment. Tests without a runtime use
//! [`blocking`].

use std::path::Path;
use std::process::Output;

use serde_json::Value;
use tokio::process::Command;

pub(crate) const BITCRAPS: &str = env!("CARGO_BIN_EXE_bitcraps");

/// Builds a command whose process is killed on drop.
pub(crate) fn command(data_dir: &Path, arguments: &[&str]) -> Command {
    command_for(Path::new(BITCRAPS), data_dir, arguments)
}

/// Like [`command`], for another program with the same flags.
pub(crate) fn command_for(program: &Path, data_dir: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new(program);
    command.env_clear().arg("--data-dir").arg(data_dir).args(arguments).kill_on_drop(true);
    command
}

/// Runs a command that may fail.
pub(crate) async fn run(data_dir: &Path, arguments: &[&str]) -> Output {
    command(data_dir, arguments).output().await.unwrap()
}

/// Runs a command that must succeed, and returns its standard output.
pub(crate) async fn answer(data_dir: &Path, arguments: &[&str]) -> String {
    expect_success(run(data_dir, arguments).await, &arguments)
}

/// Like [`answer`], with `--json`.
pub(crate) async fn json(data_dir: &Path, arguments: &[&str]) -> Value {
    serde_json::from_str(&answer(data_dir, &[arguments, &["--json"]].concat()).await).unwrap()
}

/// Runs a command that must fail, and returns its standard error.
pub(crate) async fn fails(data_dir: &Path, arguments: &[&str]) -> String {
    let output = run(data_dir, arguments).await;
    assert!(!output.status.success(), "{arguments:?}");
    text(&output.stderr)
}

pub(crate) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn expect_success(output: Output, command: &dyn std::fmt::Debug) -> String {
    let stderr = text(&output.stderr);
    assert!(output.status.success(), "{command:?}: {}{stderr}", text(&output.stdout));
    String::from_utf8(output.stdout).unwrap().trim_end().to_owned()
}

/// The same functions, blocking the thread.
pub(crate) mod blocking {
    use std::path::Path;
    use std::process::{Command, Output, Stdio};

    use serde_json::Value;

    use super::{BITCRAPS, expect_success};

    /// Builds a command without standard input.
    pub(crate) fn command(data_dir: &Path, arguments: &[&str]) -> Command {
        let mut command = Command::new(BITCRAPS);
        command.env_clear().arg("--data-dir").arg(data_dir).args(arguments).stdin(Stdio::null());
        command
    }

    pub(crate) fn run(data_dir: &Path, arguments: &[&str]) -> Output {
        command(data_dir, arguments).output().unwrap()
    }

    pub(crate) fn answer(data_dir: &Path, arguments: &[&str]) -> String {
        expect_success(run(data_dir, arguments), &arguments)
    }

    pub(crate) fn json(data_dir: &Path, arguments: &[&str]) -> Value {
        json_of(&mut command(data_dir, arguments))
    }

    /// Like [`json`], for a command with more settings, such as environment variables.
    pub(crate) fn json_of(command: &mut Command) -> Value {
        let output = command.arg("--json").output().unwrap();
        serde_json::from_str(&expect_success(output, command)).unwrap()
    }
}
