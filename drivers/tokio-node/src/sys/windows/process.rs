//! A plugin's job object. Windows ends its processes when the node's handle closes, even if the node
//! is killed.

use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::Duration;

use process_wrap::tokio::{ChildWrapper, CommandWrap, CreationFlags, JobObject, KillOnDrop};
use tokio::process::{ChildStderr, ChildStdin, ChildStdout, Command};
use tokio::time::timeout;

/// The time between the end of a plugin's input and its own. A node has only five seconds to stop
/// when its window is closed.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);
const BELOW_NORMAL_PRIORITY_CLASS: u32 = 0x0000_4000;
/// Without the node's console, Ctrl-C reaches only the node, which then stops the plugin.
const CREATE_NO_WINDOW: u32 = 0x0800_0000;
/// The extensions of the files that [`Command`] can run, best first.
const EXTENSIONS: [&str; 4] = ["exe", "com", "bat", "cmd"];

/// A process at a low priority, and its descendants. They end with this value or with the node.
pub(crate) struct ProcessGroup(Box<dyn ChildWrapper>);

impl ProcessGroup {
    /// Starts `command`.
    pub(crate) fn spawn(command: Command, _plugin: &str) -> io::Result<Self> {
        let flags = CreationFlags(BELOW_NORMAL_PRIORITY_CLASS | CREATE_NO_WINDOW);
        CommandWrap::from(command).wrap(flags).wrap(KillOnDrop).wrap(JobObject).spawn().map(Self)
    }

    pub(crate) fn take_stdin(&mut self) -> Option<ChildStdin> {
        self.0.stdin().take()
    }

    pub(crate) fn take_output(&mut self) -> Option<(ChildStdout, ChildStderr)> {
        self.0.stdout().take().zip(self.0.stderr().take())
    }

    /// Waits for the first process only. Cancel-safe.
    pub(crate) async fn wait(&mut self) -> io::Result<ExitStatus> {
        self.0.inner_mut().wait().await
    }

    /// Waits briefly for the first process. There is no signal to send, so close its input first.
    pub(crate) async fn request_stop(&mut self) {
        let _ = timeout(STOP_TIMEOUT, self.wait()).await;
    }

    /// Kills all remaining processes.
    pub(crate) fn kill(&mut self) {
        // Dropping the job kills them too.
        let _ = self.0.start_kill();
    }
}

/// Returns the files that `program` can stand for, best first.
pub(crate) fn executables(program: PathBuf) -> Vec<PathBuf> {
    let extended = EXTENSIONS.map(|extension| {
        let mut path = program.clone().into_os_string();
        path.push(format!(".{extension}"));
        path.into()
    });
    [program].into_iter().chain(extended).collect()
}

/// Fails with advice if `file` cannot be run.
pub(crate) fn check_executable(file: &Path) -> Result<(), String> {
    let extension = file.extension().unwrap_or_default();
    if EXTENSIONS.iter().any(|known| extension.eq_ignore_ascii_case(known)) {
        return Ok(());
    }
    let file = file.display();
    Err(format!("Windows cannot run {file} directly; put its interpreter first, such as python"))
}
