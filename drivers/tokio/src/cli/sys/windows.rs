//! Windows 10 and later.

use std::io::{self, IsTerminal as _, Read};
use std::path::Path;
use std::sync::mpsc;
use std::{fs, thread};

use bitcraps_host::sys::powershell;
pub(crate) use bitcraps_host::sys::powershell::{call, split};
pub(crate) use bitcraps_host::sys::windows::resident_bytes;
use tokio::process::{Child, Command};
use tokio::signal::windows::{self, CtrlBreak, CtrlC, CtrlClose, CtrlShutdown};
use tokio::sync::oneshot;

use super::parent::{self, Parent};

/// Gives a child process a hidden console of its own.
const CREATE_NO_WINDOW: u32 = 0x0800_0000;

/// Receives requests to stop from the moment it is created: Ctrl-C, Ctrl-Break, the closing of the
/// window and a shutdown. After the last two, Windows ends the process within five seconds.
pub(crate) struct Signals {
    interrupt: CtrlC,
    quit: CtrlBreak,
    close: CtrlClose,
    shutdown: CtrlShutdown,
    parent: Parent,
}

impl Signals {
    pub(crate) fn new() -> io::Result<Self> {
        Ok(Self {
            interrupt: windows::ctrl_c()?,
            quit: windows::ctrl_break()?,
            close: windows::ctrl_close()?,
            shutdown: windows::ctrl_shutdown()?,
            parent: Parent::watch(),
        })
    }

    /// Like [`new`](Self::new), because no program outlives its window.
    pub(crate) fn with_hangup() -> io::Result<Self> {
        Self::new()
    }

    /// Waits for the next request.
    pub(crate) async fn recv(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.quit.recv() => {}
            _ = self.close.recv() => {}
            _ = self.shutdown.recv() => {}
            () = self.parent.closed() => {}
        }
    }
}

/// Prepares a `bitcraps` child process for [`request_stop`], and keeps Ctrl-C from reaching it. It
/// also stops if this process is killed.
pub(crate) fn supervise(command: &mut Command) {
    parent::tie(command).creation_flags(CREATE_NO_WINDOW);
}

/// Asks a child process that was prepared with [`supervise`] to stop.
pub(crate) fn request_stop(child: &mut Child) -> io::Result<()> {
    drop(child.stdin.take());
    Ok(())
}

/// Always fails.
pub(crate) fn set_paused(_process: u32, _is_paused: bool) -> io::Result<()> {
    suspend()
}

/// Always fails.
pub(crate) fn suspend() -> io::Result<()> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "Windows cannot suspend a program"))
}

/// Always `false`: Windows has no job control.
pub(crate) fn is_suspended(_process: u32) -> bool {
    false
}

/// Creates a new directory in the temporary directory, which is this user's own. Fails if it exists.
pub(crate) fn create_temporary_directory(path: &Path) -> io::Result<()> {
    fs::create_dir(path)
}

/// Standard input.
pub(crate) struct Input;

impl Read for Input {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        io::stdin().read(buffer)
    }
}

/// Makes the console interpret escape sequences, which the classic one does only on request.
pub(crate) fn prepare_terminal() {
    if io::stdout().is_terminal() || io::stderr().is_terminal() {
        crossterm::ansi_support::supports_ansi();
    }
}

/// Returns whether output goes to a console. A shell decodes redirected output with a code page.
pub(crate) fn has_unicode() -> bool {
    io::stdout().is_terminal()
}

/// Returns `text` as one argument for PowerShell. Version 5 cannot pass on a double quote.
pub(crate) fn quote(text: &str) -> Option<String> {
    (!text.contains(['"', '\0'])).then(|| powershell::quote(text))
}

/// Whether any browser can read an installed file.
pub(crate) const BROWSERS_READ_FILES: bool = true;

/// Returns whether a browser's window would appear in front of the user.
pub(crate) fn has_desktop() -> bool {
    std::env::var_os("SSH_CONNECTION").is_none()
}

/// Opens a link in the default browser. Windows reports a failure at once.
pub(crate) async fn open_link(link: &str) -> anyhow::Result<()> {
    Ok(open::that_detached(link)?)
}

/// Keeps a child from receiving the console's Ctrl-C.
pub(crate) fn run_in_background(command: &mut Command) {
    const CREATE_NEW_PROCESS_GROUP: u32 = 0x200;
    command.creation_flags(CREATE_NEW_PROCESS_GROUP);
}

/// Keeps the machine from sleeping when idle, until it is dropped or the process ends.
pub(crate) struct SleepLock {
    /// Keeps alive the thread to which Windows ties the lock.
    _thread: mpsc::Sender<()>,
}

impl SleepLock {
    /// Takes the lock. Returns `None` if Windows refuses.
    pub(crate) async fn acquire() -> Option<Self> {
        let (sender, dropped) = mpsc::channel();
        let (report, acquired) = oneshot::channel();
        thread::spawn(move || {
            // A laptop with Modern Standby starts to sleep when its display turns off.
            match keepawake::Builder::default().idle(true).display(true).create() {
                Ok(_lock) => {
                    let _ = report.send(());
                    let _ = dropped.recv();
                }
                Err(error) => tracing::debug!(%error, "cannot prevent sleep"),
            }
        });
        acquired.await.ok().map(|()| Self { _thread: sender })
    }

    /// Whether the system respects this lock, as Windows always does.
    pub(crate) const fn is_effective(&self) -> bool {
        true
    }
}

/// The reports to systemd, which Windows does not have.
pub(crate) mod supervisor {
    pub(crate) async fn watch(_handle: bitcraps_host::Handle) {
        std::future::pending().await
    }

    #[cfg(feature = "internet")]
    pub(crate) fn notify_ready() {}

    pub(crate) fn notify_stopping() {}
}
