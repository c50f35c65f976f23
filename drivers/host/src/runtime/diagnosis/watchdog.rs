//! The thread that logs stalls, and notices when the disk blocks the node's thread.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::time::Duration;
use std::{io, thread};

use super::Diagnosis;
use super::activity::JOURNAL_THREADS;
use super::disk::HUNG_AFTER;
use super::stall::{self, StallLog};
use crate::sys::clock::Clock;
use crate::sys::sync::lock;
use crate::sys::threads::Runnable;

pub(super) const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

/// The watchdog's thread, which ends when this is dropped.
pub(crate) struct Watchdog {
    _stop: Sender<Infallible>,
}

impl Watchdog {
    /// Starts the thread. `node` is the node's name in the log.
    pub(crate) fn start(node: String, diagnosis: Arc<Diagnosis>) -> io::Result<Self> {
        let (stop, stopped) = mpsc::channel();
        let watch = move || {
            let clock = Clock::start();
            let mut log = StallLog::new(node);
            let mut call = None;
            let mut waited = Duration::ZERO;
            while stopped.recv_timeout(SAMPLE_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                let previous = std::mem::replace(&mut call, diagnosis.disk.current());
                // Counts samples, because the clock also advances while the process is suspended.
                if call.is_none() || call != previous {
                    waited = Duration::ZERO;
                } else if !Runnable::now().is_some_and(|threads| threads.has_any(&JOURNAL_THREADS))
                {
                    waited += SAMPLE_INTERVAL;
                }
                *lock(&diagnosis.blocked) = (waited >= HUNG_AFTER).then(|| stall::blocked(waited));
                if !diagnosis.is_muted() {
                    log.sample(clock.now(), diagnosis.findings().stall.as_ref());
                }
            }
        };
        thread::Builder::new().name("bitcraps-watchdog".to_owned()).spawn(watch)?;
        Ok(Self { _stop: stop })
    }
}
