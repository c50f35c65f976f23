//! Threads for work that takes milliseconds or more and must not block other requests.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use bitcraps_api::{CauseCode, Code, RequestError};
use futures_channel::oneshot;

/// The maximum number of threads, including those of cancelled requests. Further requests are
/// refused.
const MAX_THREADS: usize = 64;

static ACTIVE_THREADS: AtomicUsize = AtomicUsize::new(0);

/// A permit for one thread, released on drop.
struct Permit;

impl Permit {
    fn take() -> Option<Self> {
        let one_more = |working| (working < MAX_THREADS).then_some(working + 1);
        let taken = ACTIVE_THREADS.try_update(Ordering::Relaxed, Ordering::Relaxed, one_more);
        taken.ok().map(|_| Self)
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        ACTIVE_THREADS.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Runs `work` on a thread of its own and returns its result.
pub(super) async fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, RequestError> + Send + 'static,
) -> Result<T, RequestError> {
    let busy = || {
        RequestError::new(
            Code::Busy,
            CauseCode::TOO_MANY_REQUESTS,
            "too many concurrent requests; try again",
        )
    };
    let permit = Permit::take().ok_or_else(busy)?;
    let (sender, done) = oneshot::channel();
    let thread = thread::Builder::new().name("bitcraps-answer".to_owned());
    let spawned = thread.spawn(move || {
        // Fails only if the request was cancelled.
        let _ = sender.send(work());
        drop(permit);
    });
    spawned.map_err(|_| busy())?;
    done.await.map_err(|_| {
        RequestError::new(
            Code::Failed,
            CauseCode::INTERNAL_ERROR,
            "internal error: the request handler panicked",
        )
    })?
}
