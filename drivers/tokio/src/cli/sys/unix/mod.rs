//! Linux, macOS and other Unix systems.

mod input;
mod sleep;
pub(crate) mod supervisor;

use std::borrow::Cow;
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;
use std::process::Stdio;

use anyhow::Context as _;
use bitcraps_host::sys::hangup;
use futures_util::future::select_all;
use rustix::process::{Pid, Signal, getpid, kill_process};
use tokio::process::{Child, Command};
use tokio::signal::unix::{self, SignalKind};

pub(crate) use self::input::Input;
pub(crate) use self::sleep::SleepLock;
use super::parent::{self, Parent};

/// Receives requests to stop from the moment it is created.
pub(crate) struct Signals {
    signals: Vec<unix::Signal>,
    parent: Parent,
}

impl Signals {
    /// Receives SIGINT, SIGTERM and, except under `nohup`, the SIGHUP of a closing terminal.
    pub(crate) fn new() -> io::Result<Self> {
        if hangup::is_fatal() {
            return Self::with_hangup();
        }
        Self::of(&[SignalKind::interrupt(), SignalKind::terminate()])
    }

    /// Always receives SIGHUP, for a program that cannot outlive its terminal.
    pub(crate) fn with_hangup() -> io::Result<Self> {
        Self::of(&[SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()])
    }

    fn of(kinds: &[SignalKind]) -> io::Result<Self> {
        let signals = kinds.iter().copied().map(unix::signal).collect::<io::Result<_>>()?;
        Ok(Self { signals, parent: Parent::watch() })
    }

    /// Waits for the next request.
    pub(crate) async fn recv(&mut self) {
        tokio::select! {
            _ = select_all(self.signals.iter_mut().map(|signal| Box::pin(signal.recv()))) => {}
            () = self.parent.closed() => {}
        }
    }
}

/// Prepares a `bitcraps` child process for [`request_stop`], and keeps Ctrl-C from reaching it. It
/// also stops if this process is killed.
pub(crate) fn supervise(command: &mut Command) {
    parent::tie(command).process_group(0);
}

/// Asks a child process that was prepared with [`supervise`] to stop.
pub(crate) fn request_stop(child: &mut Child) -> io::Result<()> {
    child.id().map_or(Ok(()), |id| signal(id, Signal::TERM))
}

/// Pauses or resumes a process.
pub(crate) fn set_paused(process: u32, is_paused: bool) -> io::Result<()> {
    signal(process, if is_paused { Signal::STOP } else { Signal::CONT })
}

/// Returns whether a signal has stopped a process.
pub(crate) fn is_suspended(process: u32) -> bool {
    if cfg!(target_os = "linux") {
        let status = std::fs::read_to_string(format!("/proc/{process}/status"));
        return status.is_ok_and(|status| status.contains("\nState:\tT"));
    }
    let mut ps = std::process::Command::new("/bin/ps");
    let state = ps.args(["-o", "state=", "-p", &process.to_string()]).output();
    state.is_ok_and(|state| state.stdout.trim_ascii().starts_with(b"T"))
}

fn signal(process: u32, signal: Signal) -> io::Result<()> {
    Pid::from_raw(process.cast_signed()).map_or(Ok(()), |id| Ok(kill_process(id, signal)?))
}

/// Suspends this process, as Ctrl-Z does, until the shell resumes it.
pub(crate) fn suspend() -> io::Result<()> {
    Ok(kill_process(getpid(), Signal::TSTP)?)
}

/// Returns a process's resident memory in bytes, on Linux.
pub(crate) fn resident_bytes(process: u32) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kilobytes = line.trim().strip_suffix("kB")?.trim().parse::<u64>().ok()?;
    Some(kilobytes * 1024)
}

/// Creates a new directory for this user in the temporary directory. Fails if it exists.
pub(crate) fn create_temporary_directory(path: &Path) -> io::Result<()> {
    std::fs::DirBuilder::new().mode(0o700).create(path)
}

/// Does nothing: terminals interpret escape sequences by default.
pub(crate) fn prepare_terminal() {}

/// Returns whether the POSIX locale uses UTF-8.
pub(crate) fn has_unicode() -> bool {
    let set = |name| std::env::var(name).ok().filter(|value: &String| !value.is_empty());
    let locale = set("LC_ALL").or_else(|| set("LC_CTYPE")).or_else(|| set("LANG"));
    locale.is_some_and(|locale| {
        let locale = locale.to_lowercase();
        locale.contains("utf-8") || locale.contains("utf8")
    })
}

/// Returns `text` as one argument for the shell, if it can be quoted.
pub(crate) fn quote(text: &str) -> Option<String> {
    shlex::try_quote(text).ok().map(Cow::into_owned)
}

/// Returns the start of a command that runs the program at `path`.
pub(crate) fn call(path: &str) -> String {
    // Paths have no NUL, the one thing that cannot be quoted.
    quote(path).unwrap_or_else(|| path.into())
}

/// Splits a command into words as the shell does. Returns `None` if a quote is not closed.
pub(crate) fn split(line: &str) -> Option<Vec<String>> {
    shlex::split(line)
}

/// Whether any browser can read an installed file. On Linux, a snap or a Flatpak cannot.
pub(crate) const BROWSERS_READ_FILES: bool = cfg!(target_os = "macos");

/// Returns whether a browser's window would appear in front of the user.
pub(crate) fn has_desktop() -> bool {
    let is_set = |name: &str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    if cfg!(target_os = "macos") {
        return !is_set("SSH_CONNECTION");
    }
    // WSL opens the browser of Windows.
    ["DISPLAY", "WAYLAND_DISPLAY", "WSL_DISTRO_NAME"].into_iter().any(is_set)
}

/// Opens a link in the default browser, and waits for the opener's result. `xdg-open` may run for
/// as long as the browser, so callers need a timeout, which leaves the browser running.
pub(crate) async fn open_link(link: &str) -> anyhow::Result<()> {
    let program = if cfg!(target_os = "macos") { "open" } else { "xdg-open" };
    let mut command = Command::new(program);
    command.arg(link).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    let status = command.status().await.context(program)?;
    anyhow::ensure!(status.success(), "{program}: {status}");
    Ok(())
}

/// Keeps a child from receiving the terminal's Ctrl-C, and from holding the current directory.
pub(crate) fn run_in_background(command: &mut Command) {
    command.process_group(0).current_dir("/");
}
