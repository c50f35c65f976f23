//! Prevents idle sleep while a game runs. Closing the lid or choosing to sleep still works.
//!
//! The system's own tool holds the lock while it runs a shell, which reads a pipe that only this
//! process can write to. The kernel closes the pipe when this process ends, even by SIGKILL.

use std::process::Stdio;
use std::time::Duration;

use tokio::io::AsyncReadExt as _;
use tokio::process::{Child, Command};
use tokio::time::timeout;

/// How long the tools may take to get the lock. They usually need a few milliseconds.
const ACQUIRE_TIMEOUT: Duration = Duration::from_secs(3);

/// The command that a tool runs once it has the lock. Its output reports that.
const HOLD: [&str; 3] = ["/bin/sh", "-c", "echo; read -r line"];

const CAFFEINATE: &[&str] = &["/usr/bin/caffeinate", "-i"];
const GNOME: &[&str] =
    &["gnome-session-inhibit", "--app-id", "bitcraps", "--reason", REASON, "--inhibit", "suspend"];
const SYSTEMD: &[&str] = &["systemd-inhibit", "--what=idle", "--who=bitcraps", "--why", REASON];
const REASON: &str = "Hosting a game";

/// Keeps the machine from sleeping when idle, until it is dropped or the process ends.
pub(crate) struct SleepLock {
    /// Owns the pipe.
    _tool: Child,
}

impl SleepLock {
    /// Takes the lock. Returns `None` if this system has no tool for it, refuses, or is too slow.
    pub(crate) async fn acquire() -> Option<Self> {
        let desktop = std::env::var("XDG_CURRENT_DESKTOP").unwrap_or_default();
        let first = async {
            for tool in tools(std::env::consts::OS, &desktop) {
                match Self::acquire_with(tool).await {
                    Ok(lock) => return Some(lock),
                    Err(error) => tracing::debug!(?tool, %error, "cannot prevent sleep"),
                }
            }
            None
        };
        timeout(ACQUIRE_TIMEOUT, first).await.ok().flatten()
    }

    async fn acquire_with(tool: &[&str]) -> std::io::Result<Self> {
        let mut command = Command::new(tool[0]);
        command.args(&tool[1..]).args(HOLD).current_dir("/").kill_on_drop(true);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        // Keeps the terminal's Ctrl-C and Ctrl-Z from reaching the tool.
        command.process_group(0);
        let mut child = command.spawn()?;
        child.stdout.take().expect("it is piped").read_u8().await?;
        Ok(Self { _tool: child })
    }
}

/// Returns the tools to try, best first.
fn tools(os: &str, desktop: &str) -> &'static [&'static [&'static str]] {
    match os {
        "macos" => &[CAFFEINATE],
        // GNOME decides by its own inhibitors when to suspend.
        "linux" if desktop.split(':').any(|name| name == "GNOME") => &[GNOME, SYSTEMD],
        "linux" => &[SYSTEMD],
        _ => &[],
    }
}
