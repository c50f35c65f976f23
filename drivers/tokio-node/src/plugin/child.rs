//! One run of a plugin: its process, the events on its standard input, and its output.

use std::ffi::OsString;
use std::io;
use std::process::{ExitStatus, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bitcraps_host::api::EventId;
use bitcraps_host::clock::unix_ms;
use rustix::process::{Pid, Signal, kill_process_group, setpriority_process};
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWriteExt as _, BufReader,
};
use tokio::process::{Child, ChildStdin, Command};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::reaper::Reaper;
use super::{STABLE_AFTER, Supervisor, program, search_path};

/// The time between SIGTERM and SIGKILL.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);
/// How long output is still read after the process exits.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(500);
/// How long a write of an event may block before `status` reports it.
const UNREAD_THRESHOLD: Duration = Duration::from_secs(10);
/// The maximum length of a logged line; longer lines are split.
const MAX_LINE_BYTES: u64 = 1000;
/// The output rate limit: a burst, then one line per interval. Excess output waits in the pipe.
const BURST_LINES: u32 = 100;
const LINE_INTERVAL: Duration = Duration::from_millis(100);
const NICE: i32 = 10;
/// The environment variables that a plugin inherits; others may hold secrets.
const INHERITED_VARIABLES: [&str; 16] = [
    "HOME",
    "USER",
    "LANG",
    "LC_ALL",
    "LC_CTYPE",
    "TZ",
    "TMPDIR",
    "SSL_CERT_FILE",
    "SSL_CERT_DIR",
    "HTTP_PROXY",
    "HTTPS_PROXY",
    "NO_PROXY",
    "http_proxy",
    "https_proxy",
    "no_proxy",
    "XDG_RUNTIME_DIR",
];

pub(super) enum Ended {
    /// The node is shutting down.
    Stopped,
    /// The plugin exited successfully.
    Finished,
    /// The plugin failed for this reason.
    Failed(String),
}

impl Supervisor {
    /// Runs the plugin until it exits or the node stops. `seen` is the last event delivered to it.
    pub(super) async fn run(
        &self,
        seen: &mut Option<EventId>,
        stop: &mut watch::Receiver<bool>,
    ) -> Ended {
        let mut child = match self.start() {
            Ok(child) => child,
            Err(error) => {
                return Ended::Failed(format!("cannot start {:?}: {error}", self.plugin.run[0]));
            }
        };
        let group = child.id().and_then(|id| Pid::from_raw(id.cast_signed()));
        let _reaper = group.and_then(|group| self.start_reaper(group));
        // If this fails, the plugin runs at the node's priority.
        let _ = setpriority_process(group, NICE);
        let last_error = Arc::<Mutex<String>>::default();
        let mut printed = JoinSet::new();
        if let (Some(out), Some(err)) = (child.stdout.take(), child.stderr.take()) {
            printed.spawn(log(out, self.plugin.name.clone(), Arc::default()));
            printed.spawn(log(err, self.plugin.name.clone(), last_error.clone()));
        }
        let stable = async {
            sleep(STABLE_AFTER).await;
            self.works();
            std::future::pending::<()>().await;
        };
        let stdin = child.stdin.take();
        let ended = tokio::select! {
            status = child.wait() => Some(status),
            () = self.feed(stdin, seen) => None,
            () = stable => None,
            _ = stop.wait_for(|stopping| *stopping) => None,
        };
        let ended = match ended {
            Some(status) => status,
            None => {
                // Its standard input is closed by now.
                signal(group, Signal::TERM);
                let _ = timeout(STOP_TIMEOUT, child.wait()).await;
                signal(group, Signal::KILL);
                let _ = child.wait().await;
                return Ended::Stopped;
            }
        };
        // Kill any child processes that it left behind.
        signal(group, Signal::KILL);
        let _ =
            timeout(DRAIN_TIMEOUT, async { while printed.join_next().await.is_some() {} }).await;
        let words = last_error.lock().unwrap_or_else(PoisonError::into_inner).clone();
        match ended {
            Ok(status) if status.success() => Ended::Finished,
            Ok(status) => Ended::Failed(reason(status, &words)),
            Err(error) => Ended::Failed(error.to_string()),
        }
    }

    fn start(&self) -> io::Result<Child> {
        bitcraps_host::files::create_subdirectory(&self.directory)?;
        // A relative path would be resolved again after the change of directory.
        let directory = std::path::absolute(&self.directory)?;
        let mut command = Command::new(program(&self.plugin, &directory));
        command.args(&self.plugin.run[1..]).current_dir(&directory).env_clear();
        let path = std::env::join_paths(search_path()).unwrap_or_else(|_| OsString::new());
        let known =
            INHERITED_VARIABLES.iter().filter_map(|name| Some((name, std::env::var_os(name)?)));
        command.env("PATH", path).envs(known);
        // Points `bitcraps` commands at the plugin's own socket.
        command.env("BITCRAPS_DATA_DIR", &directory);
        command.envs(&self.plugin.environment);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        // With a separate process group, Ctrl-C reaches only the node, which then stops the plugin.
        command.process_group(0).kill_on_drop(true).spawn()
    }

    fn start_reaper(&self, group: Pid) -> Option<Reaper> {
        // The kernel ends a container's processes with its first one, and images may have no shell.
        if rustix::process::getpid().is_init() {
            return None;
        }
        let warn = |error: &io::Error| {
            tracing::warn!(
                plugin = self.plugin.name, %error,
                "cannot start /bin/sh; if the node is killed, stop the plugin yourself"
            );
        };
        Reaper::start(group).inspect_err(warn).ok()
    }

    /// Writes events to the plugin's standard input while it runs.
    async fn feed(&self, stdin: Option<ChildStdin>, seen: &mut Option<EventId>) {
        let mut events = self.service.events_for(&self.guest, *seen);
        *seen = Some(events.id());
        if let Some(mut stdin) = stdin {
            while let Some(line) = events.next().await {
                let mut writing = std::pin::pin!(stdin.write_all(&line));
                let written = match timeout(UNREAD_THRESHOLD, &mut writing).await {
                    Ok(written) => written,
                    Err(_) => {
                        let since = unix_ms() - UNREAD_THRESHOLD.as_millis() as u64;
                        self.status.change(|view| view.unread_since_ms = Some(since));
                        let written = writing.await;
                        self.status.change(|view| view.unread_since_ms = None);
                        written
                    }
                };
                if written.is_err() {
                    break;
                }
                *seen = Some(events.id());
            }
        }
        // The plugin closed its input or the stream ended; `run` waits for the exit.
        std::future::pending().await
    }
}

/// Signals a plugin's process group, which may already be gone.
fn signal(group: Option<Pid>, signal: Signal) {
    if let Some(group) = group {
        let _ = kill_process_group(group, signal);
    }
}

fn reason(status: ExitStatus, last_error: &str) -> String {
    if last_error.is_empty() { status.to_string() } else { format!("{status}: {last_error}") }
}

/// Logs a plugin's output and records its last line.
async fn log(stream: impl AsyncRead + Unpin, plugin: String, last: Arc<Mutex<String>>) {
    let mut reader = BufReader::new(stream);
    let mut due = Instant::now();
    loop {
        let mut line = Vec::new();
        match (&mut reader).take(MAX_LINE_BYTES).read_until(b'\n', &mut line).await {
            Ok(0) | Err(_) => return,
            Ok(_) => {}
        }
        let text = String::from_utf8_lossy(&line);
        let text = bitcraps_host::user_text::line(text.trim_end());
        if text.is_empty() {
            continue;
        }
        tracing::info!(plugin, "{text}");
        *last.lock().unwrap_or_else(PoisonError::into_inner) = text;
        due = due.max(Instant::now()) + LINE_INTERVAL;
        sleep(due.duration_since(Instant::now()).saturating_sub(BURST_LINES * LINE_INTERVAL)).await;
    }
}
