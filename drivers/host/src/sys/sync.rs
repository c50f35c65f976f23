//! The locks and condition variables of this crate. With the feature `loom` they are those of loom,
//! for the models in `runtime/models.rs`. No code from outside this crate ever runs while one of
//! these locks is held.

/// For closures, which the `Arc` of loom cannot hold.
pub(crate) use std::sync::Arc as StdArc;
use std::sync::PoisonError;
use std::time::Duration;

#[cfg(feature = "loom")]
pub(crate) use loom::sync::{Arc, Condvar, Mutex, MutexGuard};
#[cfg(not(feature = "loom"))]
pub(crate) use std::sync::{Arc, Condvar, Mutex, MutexGuard};

/// Locks even if another thread panicked while it held the lock: the state is consistent between
/// any two statements of this crate, and whoever joins that thread reports the panic.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(not(feature = "loom"))]
pub(crate) fn wait_while<'a, T>(
    condvar: &Condvar,
    guard: MutexGuard<'a, T>,
    timeout: Duration,
    is_idle: impl FnMut(&mut T) -> bool,
) -> MutexGuard<'a, T> {
    let waited = condvar.wait_timeout_while(guard, timeout, is_idle);
    waited.unwrap_or_else(PoisonError::into_inner).0
}

/// Waits while `is_idle`, unless `timeout` is zero. Time does not pass in a model, so a missed
/// wakeup is a deadlock, which loom reports.
#[cfg(feature = "loom")]
pub(crate) fn wait_while<'a, T>(
    condvar: &Condvar,
    mut guard: MutexGuard<'a, T>,
    timeout: Duration,
    mut is_idle: impl FnMut(&mut T) -> bool,
) -> MutexGuard<'a, T> {
    while !timeout.is_zero() && is_idle(&mut guard) {
        guard = condvar.wait(guard).unwrap_or_else(PoisonError::into_inner);
    }
    guard
}

/// A bug injected to check that a model detects it. Each variant changes one line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Bug {
    /// Adding an input does not wake the loop.
    InputWakesNobody,
    /// Telling the loop to stop does not wake it.
    StopWakesNobody,
    /// A link that lacks credit is not remembered.
    StarvedForgotten,
    /// Dropping the inbox does not close it.
    NeverClosed,
    /// The final status is lost if a reader still uses the previous one.
    FinalStatusLost,
    /// Queueing a job does not wake a worker.
    JobWakesNobody,
    /// A job's result does not wake the loop.
    ResultWakesNobody,
    /// Closing the job queue does not wake its workers.
    CloseWakesNobody,
    /// Queueing output does not wake the writer.
    OutputWakesNobody,
    /// Writing output does not wake a thread that flushes.
    WriteWakesNobody,
}

/// Whether the running model has this bug; never outside a model.
#[cfg(not(feature = "loom"))]
pub(crate) const fn has(_: Bug) -> bool {
    false
}

#[cfg(feature = "loom")]
pub(crate) fn has(bug: Bug) -> bool {
    INJECTED.get() == Some(bug)
}

#[cfg(feature = "loom")]
std::thread_local! {
    /// Thread-local, because all threads of a model run on one thread of the operating system.
    pub(crate) static INJECTED: std::cell::Cell<Option<Bug>> = const { std::cell::Cell::new(None) };
}
