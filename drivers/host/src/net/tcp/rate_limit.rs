//! A bandwidth limit shared by all connections.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// The burst allowance after an idle period, as a duration at the full rate.
const BURST: Duration = Duration::from_millis(200);

/// A byte rate limiter. Clones share the limit.
#[derive(Clone, Debug, Default)]
pub struct RateLimiter(Option<Arc<Limit>>);

#[derive(Debug)]
struct Limit {
    bytes_per_second: f64,
    /// The time at which all counted bytes would have been transferred at the full rate.
    done: Mutex<Instant>,
}

impl RateLimiter {
    /// Creates a limiter for `limit` megabits per second, or an unlimited one for `None`.
    pub fn megabits(limit: Option<u32>) -> Self {
        Self(limit.map(|limit| {
            let bytes_per_second = f64::from(limit) * 1e6 / 8.0;
            Arc::new(Limit { bytes_per_second, done: Mutex::new(Instant::now()) })
        }))
    }

    /// Counts `bytes` and returns how long to wait before transferring more.
    pub fn pass(&self, bytes: usize) -> Duration {
        self.pass_at(Instant::now(), bytes)
    }

    fn pass_at(&self, now: Instant, bytes: usize) -> Duration {
        let Some(limit) = &self.0 else { return Duration::ZERO };
        let takes = Duration::from_secs_f64(bytes as f64 / limit.bytes_per_second);
        let mut done = limit.done.lock().unwrap_or_else(PoisonError::into_inner);
        *done = (*done).max(now.checked_sub(BURST).unwrap_or(now)) + takes;
        done.saturating_duration_since(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn throughput_stays_within_the_limit_except_for_a_short_burst() {
        let pace = RateLimiter::megabits(Some(8));
        let begin = Instant::now() + Duration::from_secs(10);
        let (mut now, mut bytes) = (begin, 0);
        while now < begin + Duration::from_secs(10) {
            now += pace.clone().pass_at(now, 16_384);
            bytes += 16_384;
        }
        assert!((9_900_000..10_300_000).contains(&bytes), "{bytes} bytes in ten seconds");
        assert_eq!(RateLimiter::default().pass(1 << 40), Duration::ZERO);
    }
}
