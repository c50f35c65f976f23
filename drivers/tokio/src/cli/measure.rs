//! Measurements: samples of durations, memory use and program size.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::Serialize;

/// The maximum number of samples per kind; the oldest is evicted first.
const MAX_SAMPLES: usize = 65_536;

#[derive(Debug, Default)]
pub(super) struct Measurements {
    /// From submitting a bet until it is final.
    pub(super) bet_to_final: Samples,
    /// From submitting a roll until its dice are known.
    pub(super) roll_to_dice: Samples,
    /// From a roll's block becoming final until its dice are known, on the first node.
    pub(super) final_to_dice: Samples,
    /// From one final block to the next, on the first node.
    pub(super) block_time: Samples,
    /// From starting a node until it is ready.
    pub(super) start: Samples,
    /// Creating an identity with its proof of work.
    pub(super) identity: Samples,
    /// Rolls that were settled.
    pub(super) rolls: u64,
    /// Bets that became final.
    pub(super) bets: u64,
    /// Bets and rolls that were rejected, which is normal in play.
    pub(super) refusals: u64,
    /// The ids of all transactions reported as final; collected only for `--chaos`.
    pub(super) acknowledged: Option<Vec<String>>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Shared(Arc<Mutex<Measurements>>);

/// The newest samples of one kind.
#[derive(Debug, Default)]
pub(super) struct Samples(VecDeque<Duration>);

/// Summary statistics of samples, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub(super) struct Figure {
    pub(super) median_ms: f64,
    pub(super) p95_ms: f64,
    pub(super) samples: usize,
}

impl Shared {
    pub(super) fn lock(&self) -> MutexGuard<'_, Measurements> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Samples {
    pub(super) fn add(&mut self, sample: Duration) {
        if self.0.len() == MAX_SAMPLES {
            self.0.pop_front();
        }
        self.0.push_back(sample);
    }

    pub(super) fn figure(&self) -> Option<Figure> {
        let mut sorted = self.0.iter().copied().collect::<Vec<_>>();
        sorted.sort_unstable();
        let last = sorted.len().checked_sub(1)?;
        let at = |percent: usize| sorted[(last * percent).div_ceil(100)].as_secs_f64() * 1000.0;
        Some(Figure { median_ms: at(50), p95_ms: at(95), samples: sorted.len() })
    }
}

/// Whether this is a debug build, whose times and sizes say little about an installed program.
pub(super) fn is_debug_build() -> bool {
    env!("BUILD_PROFILE") == "debug"
}

pub(super) fn binary_bytes() -> Option<u64> {
    let path = std::env::current_exe().ok()?;
    Some(std::fs::metadata(path).ok()?.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_the_median_and_the_95th_percentile() {
        let mut samples = Samples::default();
        assert_eq!(samples.figure(), None);
        for millis in (1..=101).rev() {
            samples.add(Duration::from_millis(millis));
        }
        let figure = Figure { median_ms: 51.0, p95_ms: 96.0, samples: 101 };
        assert_eq!(samples.figure(), Some(figure));
    }
}
