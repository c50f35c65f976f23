//! Kills a plugin's process group when the node's process ends, even by SIGKILL.
//!
//! A shell joins the group and reads a pipe that only the node can write to. The kernel closes the
//! pipe with the node. Unlike `PR_SET_PDEATHSIG`, this is portable, reaches the plugin's child
//! processes, and needs no unsafe code between `fork` and `exec`.

use std::io;
use std::process::Stdio;

use rustix::process::Pid;
use tokio::process::{Child, Command};

/// Ignores the SIGTERM of an orderly stop, because the node may be killed during one.
const SCRIPT: &str = "trap '' HUP INT TERM; read -r line; kill -s KILL 0";

/// Kills a process group once it is dropped or the process ends.
pub(super) struct Reaper {
    /// Owns the pipe.
    _shell: Child,
}

impl Reaper {
    /// Starts watching over `group`.
    pub(super) fn start(group: Pid) -> io::Result<Self> {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", SCRIPT, "bitcraps-plugin-reaper"]).env_clear().current_dir("/");
        shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        Ok(Self { _shell: shell.process_group(group.as_raw_nonzero().get()).spawn()? })
    }
}
