//! The pacing of a phase and the outcomes of its requests, for BitCraps and etcd alike.

use std::time::Duration;

use crate::counts::Counts;
use crate::report::Section;

/// The idle time before a lone request, in which the previous one's after-effects end.
pub(crate) const LONE_PAUSE: Duration = Duration::from_millis(40);

/// The time after which a request without a result counts as lost.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

/// When requests are due.
#[derive(Clone, Copy)]
pub(crate) enum Pacing {
    /// A closed loop: whenever fewer than this many are in flight.
    Window(usize),
    /// An open loop: this many times a second, whatever the servers do.
    Rate(f64),
    /// One at a time, each after [`LONE_PAUSE`] and to a random server.
    Lone,
}

#[derive(Default)]
pub(crate) struct Tally {
    /// The time from when each successful request was due until it was final.
    latencies: Vec<Duration>,
    pub(crate) failed: Counts,
    /// Wall-clock time until the last result.
    pub(crate) elapsed: Duration,
}

impl Tally {
    /// Records a request's latency, or the reason why it failed.
    pub(crate) fn record(&mut self, result: &Result<Duration, String>) {
        match result {
            Ok(latency) => self.latencies.push(*latency),
            Err(reason) => self.failed.add(reason),
        }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        self.latencies.extend(other.latencies);
        self.failed.merge(other.failed);
        self.elapsed += other.elapsed;
    }

    /// The number of successful requests.
    pub(crate) const fn count(&self) -> usize {
        self.latencies.len()
    }

    pub(crate) fn count_within(&self, limit: Duration) -> usize {
        self.latencies.iter().filter(|latency| **latency <= limit).count()
    }

    pub(crate) fn per_second(&self) -> f64 {
        self.count() as f64 / self.elapsed.as_secs_f64()
    }

    /// The nearest-rank percentile of the successful requests' latency; NaN if there are none.
    pub(crate) fn percentile_ms(&self, percent: usize) -> f64 {
        let Some(index) = (self.count() * percent).div_ceil(100).checked_sub(1) else {
            return f64::NAN;
        };
        1e3 * self.latencies.clone().select_nth_unstable(index).1.as_secs_f64()
    }

    /// Adds the number of failures, with a target of none, because they distort other figures.
    pub(crate) fn report_failures(&self, section: &mut Section) {
        section.add("failed", "rejected or lost", self.failed.total() as f64).at_most(0.0);
        section.notes.extend(self.failed.note("failed"));
    }
}
