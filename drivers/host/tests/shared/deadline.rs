//! The limit of a test's wait, which grows on a busy machine. Each crate that needs it includes
//! this file.
//!
//! Neither blocks nor CPU time show whether the awaited thing makes progress, because idle nodes
//! produce both. So a wait counts only the time in which a thread could have run: 60 seconds last
//! ten minutes on a tenth of a core. A hang fails on time on an idle machine, and after about 20
//! times the limit on any.

use std::time::{Duration, Instant};

/// The number of times that an idle machine is measured before a limit is reached.
const MEASUREMENTS: u32 = 10;
/// The duration of a measurement. It spans two periods of a container's CPU quota.
const MEASUREMENT_TIME: Duration = Duration::from_millis(200);
/// The gap between two readings of the clock from which the thread counts as descheduled.
const MIN_GAP: Duration = Duration::from_micros(200);
/// The share of a core that a busier machine is taken to have, so that every wait ends.
const MIN_SHARE: f64 = 0.05;

/// The end of a wait, in time that was available to the test.
pub(crate) struct Deadline {
    left: Duration,
    interval: Duration,
    measured_at: Instant,
}

impl Deadline {
    pub(crate) fn after(limit: Duration) -> Self {
        Self { left: limit, interval: limit / MEASUREMENTS, measured_at: Instant::now() }
    }

    /// Returns whether the time is up. During a long wait, some calls block for a measurement.
    pub(crate) fn has_passed(&mut self) -> bool {
        self.has_passed_at(Instant::now(), cpu_share)
    }

    /// Like [`has_passed`](Self::has_passed), with a given time and measurement.
    pub(crate) fn has_passed_at(&mut self, now: Instant, measure: impl FnOnce() -> f64) -> bool {
        let elapsed = now.duration_since(self.measured_at);
        if elapsed >= self.interval {
            self.left = self.left.saturating_sub(elapsed.mul_f64(measure().max(MIN_SHARE)));
            self.measured_at = now;
        }
        self.left.is_zero()
    }
}

/// Measures the share of a core that a busy thread gets now, from 0 to 1.
pub(crate) fn cpu_share() -> f64 {
    let start = Instant::now();
    let (mut now, mut running) = (start, Duration::ZERO);
    while now - start < MEASUREMENT_TIME {
        let before = std::mem::replace(&mut now, Instant::now());
        if now - before < MIN_GAP {
            running += now - before;
        }
    }
    running.div_duration_f64(now - start)
}
