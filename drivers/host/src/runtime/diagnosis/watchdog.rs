//! The thread that logs stalls, and notices when the disk blocks the node's thread.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::time::Duration;
use std::{io, thread};

use super::disk::HUNG_AFTER;
use super::stall::{self, StallLog};
use super::{Diagnosis, DiskCalls};
use crate::sys::clock::Clock;
use crate::sys::sync::lock;

pub(super) const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

/// The watchdog's thread, which ends when this is dropped.
pub(crate) struct Watchdog {
    _stop: Sender<Infallible>,
}

impl Watchdog {
    /// Starts the thread. `node` is the node's name in the log.
    pub(crate) fn start(
        node: String,
        diagnosis: Arc<Diagnosis>,
        calls: DiskCalls,
    ) -> io::Result<Self> {
        let (stop, stopped) = mpsc::channel();
        let watch = move || {
            let clock = Clock::start();
            let mut log = StallLog::new(node);
            let mut call = None;
            let mut waited = Duration::ZERO;
            while stopped.recv_timeout(SAMPLE_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                let previous = std::mem::replace(&mut call, calls.current());
                // Counts samples, because the clock also advances while the process is suspended.
                let is_same = call.is_some() && call == previous;
                waited = if is_same { waited + SAMPLE_INTERVAL } else { Duration::ZERO };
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
