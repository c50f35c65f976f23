//! Long-running child processes, which are killed on drop so that a failed test leaves none behind.
//!
//! Blocking tests use [`Process`]. Async tests use tokio's `Child`, which [`crate::cli::command`]
//! sets to be killed on drop.

use std::io::{self, BufRead as _, BufReader};
use std::process::{Child, Command, ExitStatus, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tokio::io::AsyncBufReadExt as _;

use crate::wait::in_time;

/// The start of the line that a node prints when it accepts commands.
const READY: &str = "ready: ";

/// A child process that is killed on drop.
pub(crate) struct Process {
    pub(crate) child: Child,
    /// The lines of standard output that [`Self::read_until`] has read.
    pub(crate) lines: Vec<String>,
}

impl Process {
    pub(crate) fn spawn(command: &mut Command) -> Self {
        Self { child: command.spawn().unwrap(), lines: Vec::new() }
    }

    /// Spawns a process and discards its output.
    pub(crate) fn spawn_quiet(command: &mut Command) -> Self {
        Self::spawn(command.stdout(Stdio::null()).stderr(Stdio::null()))
    }

    /// Spawns a node and waits until it is ready.
    pub(crate) fn spawn_ready(command: &mut Command) -> Self {
        let mut node = Self::spawn(command.stdout(Stdio::piped()));
        if !node.read_until(|line| line.starts_with(READY)) {
            let stderr = node.read_stderr();
            panic!("{command:?} ended: {:?}\n{stderr}", node.lines);
        }
        node
    }

    /// Reads the piped standard output up to a matching line, and may discard later output. Returns
    /// `false` if the output ends first.
    pub(crate) fn read_until(&mut self, is_match: impl Fn(&str) -> bool) -> bool {
        for line in BufReader::new(self.child.stdout.as_mut().unwrap()).lines() {
            let line = line.unwrap();
            let found = is_match(&line);
            self.lines.push(line);
            if found {
                return true;
            }
        }
        false
    }

    /// Reads standard error until the process exits. Returns an empty string unless it is piped.
    pub(crate) fn read_stderr(&mut self) -> String {
        self.child.stderr.take().map(|pipe| io::read_to_string(pipe).unwrap()).unwrap_or_default()
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).unwrap();
    }

    /// Sends a signal and waits for the process to exit.
    pub(crate) fn stop(mut self, signal: Signal) -> ExitStatus {
        self.signal(signal);
        // A full pipe would keep it from exiting.
        if let Some(stdout) = &mut self.child.stdout {
            io::copy(stdout, &mut io::sink()).unwrap();
        }
        self.child.wait().unwrap()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Sends SIGTERM to the process `id`.
pub(crate) fn send_sigterm(id: u32) {
    kill_process(Pid::from_raw(id.cast_signed()).unwrap(), Signal::TERM).unwrap();
}

/// Spawns a node and waits until it is ready. Also returns the lines that it printed until then.
pub(crate) async fn spawn_ready(
    command: tokio::process::Command,
) -> (tokio::process::Child, Vec<String>) {
    try_spawn_ready(command).await.unwrap()
}

/// Like [`spawn_ready`], but returns an error if the node exits first.
pub(crate) async fn try_spawn_ready(
    mut command: tokio::process::Command,
) -> Result<(tokio::process::Child, Vec<String>), String> {
    let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
    let mut stdout = tokio::io::BufReader::new(child.stdout.take().unwrap()).lines();
    let ready = async {
        let mut lines = Vec::new();
        while let Some(line) = stdout.next_line().await.unwrap() {
            let is_ready = line.starts_with(READY);
            lines.push(line);
            if is_ready {
                return Ok(lines);
            }
        }
        Err(format!("{:?} ended: {lines:?}", command.as_std()))
    };
    let lines = in_time(ready).await.unwrap()?;
    // A full pipe would block the node.
    tokio::spawn(async move { while let Ok(Some(_)) = stdout.next_line().await {} });
    Ok((child, lines))
}
