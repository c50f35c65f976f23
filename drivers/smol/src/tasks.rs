//! Groups of tasks that are stopped together.

use std::convert::Infallible;
use std::future::Future;
use std::io;
use std::time::Duration;

use smol::Timer;
use smol::channel::{Receiver, Sender, WeakSender, bounded};
use smol::future::or;

/// The executor on which all tasks run. It needs a thread that calls `run`.
pub type Executor = smol::Executor<'static>;

/// Stops a group of tasks, at the latest when dropped.
pub(crate) struct Stop {
    signal: Sender<Infallible>,
    /// Closed once all tasks have ended, because each holds a sender.
    running: Receiver<Infallible>,
    group: Group,
}

/// Membership in a group. Each task holds one.
#[derive(Clone)]
pub(crate) struct Group {
    stopped: Receiver<Infallible>,
    running: Sender<Infallible>,
}

/// Like [`Group`], but [`Stop::stop`] does not wait for it.
pub(crate) struct WeakGroup {
    stopped: Receiver<Infallible>,
    running: WeakSender<Infallible>,
}

impl Stop {
    pub(crate) fn new() -> Self {
        let (signal, stopped) = bounded(1);
        let (holding, running) = bounded(1);
        Self { signal, running, group: Group { stopped, running: holding } }
    }

    /// Returns a membership for a task.
    pub(crate) fn group(&self) -> Group {
        self.group.clone()
    }

    /// Stops all tasks and waits until they have ended.
    pub(crate) async fn stop(self) {
        self.stop_after(Duration::ZERO).await;
    }

    /// Stops all tasks that have not ended within `grace`, and waits until they have.
    pub(crate) async fn stop_after(self, grace: Duration) {
        let Self { signal, running, group } = self;
        drop(group);
        // Nothing is ever sent: this ends when all senders are dropped.
        if timeout(grace, running.recv()).await.is_err() {
            signal.close();
            let _ = running.recv().await;
        }
    }
}

impl Group {
    /// Runs `work` until it is done or the group is stopped.
    pub(crate) async fn during(self, work: impl Future<Output = ()>) {
        or(work, self.stopped()).await;
    }

    pub(crate) async fn stopped(&self) {
        // Nothing is ever sent: this ends when the channel is closed.
        let _ = self.stopped.recv().await;
    }

    pub(crate) fn downgrade(&self) -> WeakGroup {
        WeakGroup { stopped: self.stopped.clone(), running: self.running.downgrade() }
    }
}

impl WeakGroup {
    /// The group, unless it was stopped.
    pub(crate) fn upgrade(&self) -> Option<Group> {
        let running = self.running.upgrade().filter(|_| !self.stopped.is_closed())?;
        Some(Group { stopped: self.stopped.clone(), running })
    }
}

/// Runs `work` with a timeout.
pub(crate) async fn timeout<T>(duration: Duration, work: impl Future<Output = T>) -> io::Result<T> {
    let late = async {
        Timer::after(duration).await;
        Err(io::ErrorKind::TimedOut.into())
    };
    or(async { Ok(work.await) }, late).await
}

pub(crate) async fn sleep(duration: Duration) {
    Timer::after(duration).await;
}
