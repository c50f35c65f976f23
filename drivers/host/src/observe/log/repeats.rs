//! Rate-limits repeated warnings, so that peers cannot fill the disk with them.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use tracing::callsite::Identifier;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

use crate::observe::token_bucket::TokenBucket;

/// The maximum burst per call site.
const BURST: u64 = 10;
/// The interval at which one more event is allowed after a burst.
const REFILL_SECONDS: u64 = 10;

/// A token bucket for each call site that logs a warning or error.
#[derive(Default)]
pub(super) struct Repeats(Mutex<HashMap<Identifier, TokenBucket>>);

impl Repeats {
    fn admits(&self, event: &Event<'_>) -> bool {
        let (bucket, now) = (event.metadata().callsite(), Instant::now());
        let mut buckets = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        buckets
            .entry(bucket)
            .or_insert_with(|| TokenBucket::new(BURST, REFILL_SECONDS, now))
            .admits(now)
    }

    /// Returns and resets the number of suppressed events from the call site of `event`.
    pub(super) fn take_suppressed(&self, event: &Event<'_>) -> u64 {
        let mut buckets = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let bucket = buckets.get_mut(&event.metadata().callsite());
        bucket.map_or(0, |bucket| std::mem::take(&mut bucket.suppressed))
    }
}

/// A layer that drops warnings and errors above the rate limit.
pub(super) struct RateLimit(pub(super) Arc<Repeats>);

impl<S: Subscriber> Layer<S> for RateLimit {
    fn event_enabled(&self, event: &Event<'_>, _context: Context<'_, S>) -> bool {
        *event.metadata().level() > Level::WARN || self.0.admits(event)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn burst_of_ten_then_one_every_ten_seconds() {
        let begin = Instant::now();
        let mut bucket = TokenBucket::new(BURST, REFILL_SECONDS, begin);
        let mut admitted = |seconds| {
            let now = begin + Duration::from_secs(seconds);
            (0..100).filter(|_| bucket.admits(now)).count()
        };
        assert_eq!([0, 9, 10, 15, 40, 1000].map(&mut admitted), [10, 0, 1, 0, 3, 10]);
        assert_eq!(bucket.suppressed, 90 + 100 + 99 + 100 + 97 + 90);
    }
}
