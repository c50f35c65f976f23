//! One run of a plugin: its process, the events on its standard input, and its output.

use std::ffi::OsString;
use std::io;
use std::process::{ExitStatus, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bitcraps_host::api::EventId;
use bitcraps_host::sys::clock::unix_ms;
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWriteExt as _, BufReader,
};
use tokio::process::{ChildStdin, Command};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::{STABLE_AFTER, Supervisor, find_program, program, search_path};
use crate::sys::{INHERITED_VARIABLES, ProcessGroup};

/// How long output is still read after the process exits.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(500);
/// How long a write of an event may block before `status` reports it.
const UNREAD_THRESHOLD: Duration = Duration::from_secs(10);
/// The maximum length of a logged line; longer lines are split.
const MAX_LINE_BYTES: u64 = 1000;
/// The output rate limit: a burst, then one line per interval. Excess output waits in the pipe.
const BURST_LINES: u32 = 100;
const LINE_INTERVAL: Duration = Duration::from_millis(100);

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
        let last_error = Arc::<Mutex<String>>::default();
        let mut printed = JoinSet::new();
        if let Some((out, err)) = child.take_output() {
            printed.spawn(log(out, self.plugin.name.clone(), Arc::default()));
            printed.spawn(log(err, self.plugin.name.clone(), last_error.clone()));
        }
        let stable = async {
            sleep(STABLE_AFTER).await;
            self.works();
            std::future::pending::<()>().await;
        };
        let stdin = child.take_stdin();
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
                child.request_stop().await;
                child.kill();
                let _ = child.wait().await;
                return Ended::Stopped;
            }
        };
        // Kill any child processes that it left behind.
        child.kill();
        let _ =
            timeout(DRAIN_TIMEOUT, async { while printed.join_next().await.is_some() {} }).await;
        let words = last_error.lock().unwrap_or_else(PoisonError::into_inner).clone();
        match ended {
            Ok(status) if status.success() => Ended::Finished,
            Ok(status) => Ended::Failed(reason(status, &words)),
            Err(error) => Ended::Failed(error.to_string()),
        }
    }

    fn start(&self) -> io::Result<ProcessGroup> {
        bitcraps_store::files::create_subdirectory(&self.directory)?;
        // A relative path would be resolved again after the change of directory.
        let directory = std::path::absolute(&self.directory)?;
        let mut command = Command::new(match cfg!(windows) {
            // Its own search would miss batch files, and start in the node's directory.
            true => find_program(&self.plugin, &directory).map_err(io::Error::other)?,
            false => program(&self.plugin, &directory),
        });
        command.args(&self.plugin.run[1..]).current_dir(&directory).env_clear();
        let path = std::env::join_paths(search_path()).unwrap_or_else(|_| OsString::new());
        let known =
            INHERITED_VARIABLES.iter().filter_map(|name| Some((name, std::env::var_os(name)?)));
        command.env("PATH", path).envs(known);
        // Points `bitcraps` commands at the plugin's own socket.
        command.env("BITCRAPS_DATA_DIR", &directory);
        command.envs(&self.plugin.environment);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        ProcessGroup::spawn(command, &self.plugin.name)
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
        let text = bitcraps_api::user_text::line(text.trim_end());
        if text.is_empty() {
            continue;
        }
        tracing::info!(plugin, "{text}");
        *last.lock().unwrap_or_else(PoisonError::into_inner) = text;
        due = due.max(Instant::now()) + LINE_INTERVAL;
        sleep(due.duration_since(Instant::now()).saturating_sub(BURST_LINES * LINE_INTERVAL)).await;
    }
}
