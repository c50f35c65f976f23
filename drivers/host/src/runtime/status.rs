//! Publishes the node's status, so that other threads can read it without blocking the loop.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bitcraps_protocol::node::{Halt, Status, ValidatorReport};

use crate::runtime::currency::Currency;
use crate::runtime::diagnosis::Diagnosis;
use crate::sys::sync::{Arc, Bug, Mutex, StdArc, has, lock};

/// The latest published status. A reader holds the lock only to clone a pointer, and the writer
/// does not even wait for that.
pub(crate) struct StatusCell {
    newest: Mutex<Published>,
    pub(crate) heartbeat: Heartbeat,
    pub(crate) halt: HaltCell,
    pub(crate) diagnosis: StdArc<Diagnosis>,
    pub(crate) currency: Currency,
}

/// Why the node has halted. It is set before the observers get the notice.
pub(crate) type HaltCell = StdArc<OnceLock<Halt>>;

type Published = (Arc<Status>, Arc<ValidatorReport>);

#[derive(Debug)]
pub(crate) struct Heartbeat {
    origin: Instant,
    /// The last beat, in milliseconds since `origin`.
    last: AtomicU64,
}

impl Heartbeat {
    fn new() -> Self {
        Self { origin: Instant::now(), last: AtomicU64::new(0) }
    }

    pub(crate) fn beat(&self) {
        let after = u64::try_from(self.origin.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.last.store(after, Ordering::Relaxed);
    }

    pub(crate) fn since_heartbeat(&self) -> Duration {
        let last = Duration::from_millis(self.last.load(Ordering::Relaxed));
        self.origin.elapsed().saturating_sub(last)
    }
}

impl StatusCell {
    pub(crate) fn new(first: Status, standing: ValidatorReport) -> Self {
        let newest = Mutex::new((Arc::new(first), Arc::new(standing)));
        Self {
            newest,
            heartbeat: Heartbeat::new(),
            halt: HaltCell::default(),
            diagnosis: StdArc::default(),
            currency: Currency::default(),
        }
    }

    pub(crate) fn read(&self) -> Arc<Status> {
        lock(&self.newest).0.clone()
    }

    pub(crate) fn standing(&self) -> Arc<ValidatorReport> {
        lock(&self.newest).1.clone()
    }

    /// Returns a status and the standing of the same moment.
    pub(crate) fn both(&self) -> Published {
        lock(&self.newest).clone()
    }

    /// Publishes a status. Returns `false` if a reader holds the lock; retry later.
    pub(crate) fn try_publish(&self, status: Status, standing: ValidatorReport) -> bool {
        let (failures, last_failure) =
            (standing.build_failures, standing.last_build_failure.clone());
        let status = (Arc::new(status), Arc::new(standing));
        let Ok(mut newest) = self.newest.try_lock() else { return false };
        let former = std::mem::replace(&mut *newest, status);
        drop(newest);
        if let Some(reason) = last_failure.filter(|_| failures > former.1.build_failures) {
            tracing::error!(reason, "this is a bug: falling back to an empty block; report it");
        }
        drop(former);
        true
    }

    /// Publishes a status that must not be late, such as the last. Waits for a reader, which takes
    /// only an instant.
    pub(crate) fn publish_now(&self, status: Status, standing: ValidatorReport) {
        let mut newest = lock(&self.newest);
        if !has(Bug::FinalStatusLost) || Arc::get_mut(&mut newest.0).is_some() {
            *newest = (Arc::new(status), Arc::new(standing));
        }
    }
}
