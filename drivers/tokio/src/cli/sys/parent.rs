//! Ties a `bitcraps` child process to its parent. The child stops at the end of its standard input,
//! a pipe that the system closes with the parent, even if that is killed.

use std::process::Stdio;
use std::{env, io, thread};

use tokio::process::Command;
use tokio::sync::mpsc;

/// If set, the end of standard input is a request to stop. It lacks the prefix of the settings.
const SUPERVISED: &str = "_BITCRAPS_SUPERVISED";

/// The parent of this process, if it has called [`tie`].
pub(super) struct Parent(Option<mpsc::Receiver<()>>);

/// Makes the process of `command` stop when this one ends, or closes the child's standard input.
pub(super) fn tie(command: &mut Command) -> &mut Command {
    command.env(SUPERVISED, "1").stdin(Stdio::piped())
}

impl Parent {
    pub(super) fn watch() -> Self {
        Self(env::var_os(SUPERVISED).map(|_| {
            let (sender, receiver) = mpsc::channel(1);
            thread::spawn(move || {
                let _ = io::copy(&mut io::stdin(), &mut io::sink());
                drop(sender);
            });
            receiver
        }))
    }

    /// Waits until the parent has closed the pipe; without one, forever.
    pub(super) async fn closed(&mut self) {
        match &mut self.0 {
            Some(pipe) => pipe.recv().await.unwrap_or_default(),
            None => std::future::pending().await,
        }
    }
}
