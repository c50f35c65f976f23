//! A plugin's process group.

use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group, setpriority_process};
use tokio::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command};
use tokio::time::timeout;

use super::reaper::Reaper;

/// The time between SIGTERM and SIGKILL.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);
const NICE: i32 = 10;

/// A process at a low priority, and its descendants. They end with this value or with the node.
pub(crate) struct ProcessGroup {
    _reaper: Option<Reaper>,
    child: Child,
    id: Option<Pid>,
}

impl ProcessGroup {
    /// Starts `command`. `plugin` is its name in the log.
    pub(crate) fn spawn(mut command: Command, plugin: &str) -> io::Result<Self> {
        // With a separate process group, Ctrl-C reaches only the node, which then stops the plugin.
        let child = command.process_group(0).kill_on_drop(true).spawn()?;
        let id = child.id().and_then(|id| Pid::from_raw(id.cast_signed()));
        let reaper = id.and_then(|id| start_reaper(id, plugin));
        // If this fails, the plugin runs at the node's priority.
        let _ = setpriority_process(id, NICE);
        Ok(Self { _reaper: reaper, child, id })
    }

    pub(crate) fn take_stdin(&mut self) -> Option<ChildStdin> {
        self.child.stdin.take()
    }

    pub(crate) fn take_output(&mut self) -> Option<(ChildStdout, ChildStderr)> {
        self.child.stdout.take().zip(self.child.stderr.take())
    }

    /// Waits for the first process only. Cancel-safe.
    pub(crate) async fn wait(&mut self) -> io::Result<ExitStatus> {
        self.child.wait().await
    }

    /// Asks the processes to exit, and waits briefly for the first one.
    pub(crate) async fn request_stop(&mut self) {
        self.signal(Signal::TERM);
        let _ = timeout(STOP_TIMEOUT, self.wait()).await;
    }

    /// Kills all remaining processes.
    pub(crate) fn kill(&mut self) {
        self.signal(Signal::KILL);
    }

    /// Signals the group, which may already be gone.
    fn signal(&self, signal: Signal) {
        if let Some(id) = self.id {
            let _ = kill_process_group(id, signal);
        }
    }
}

fn start_reaper(group: Pid, plugin: &str) -> Option<Reaper> {
    // The kernel ends a container's processes with its first one, and images may have no shell.
    if rustix::process::getpid().is_init() {
        return None;
    }
    let warn = |error: &io::Error| {
        tracing::warn!(
            plugin, %error,
            "cannot start /bin/sh; if the node is killed, stop the plugin yourself"
        );
    };
    Reaper::start(group).inspect_err(warn).ok()
}

/// Returns the files that `program` can stand for, best first.
pub(crate) fn executables(program: PathBuf) -> Vec<PathBuf> {
    vec![program]
}

/// Fails with advice if `file` cannot be run.
pub(crate) fn check_executable(file: &Path) -> Result<(), String> {
    if file.metadata().is_ok_and(|file| file.permissions().mode() & 0o111 != 0) {
        return Ok(());
    }
    Err(format!("{0} is not executable; run: chmod +x {0}", file.display()))
}
