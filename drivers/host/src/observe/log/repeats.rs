//! Counts warnings that come again and again, so that nobody can fill a disk with them.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use tracing::callsite::Identifier;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

/// How many of one kind may come at once.
const BURST: u64 = 10;
/// How often one more may come after that.
const THEN_EVERY: Duration = Duration::from_secs(10);

/// How often each warning came. There are as many kinds as places in the program that warn.
#[derive(Default)]
pub(super) struct Repeats(Mutex<HashMap<Identifier, Kind>>);

struct Kind {
    /// How many more may be written at once.
    left: u64,
    renewed: Instant,
    left_out: u64,
}

impl Repeats {
    fn admits(&self, event: &Event<'_>) -> bool {
        let (kind, now) = (event.metadata().callsite(), Instant::now());
        let mut kinds = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        kinds.entry(kind).or_insert_with(|| Kind::new(now)).admits(now)
    }

    /// How many like `event` were left out since the last one.
    pub(super) fn take_left_out(&self, event: &Event<'_>) -> u64 {
        let mut kinds = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let kind = kinds.get_mut(&event.metadata().callsite());
        kind.map_or(0, |kind| std::mem::take(&mut kind.left_out))
    }
}

impl Kind {
    fn new(now: Instant) -> Self {
        Self { left: BURST, renewed: now, left_out: 0 }
    }

    /// Whether one more may be written at `now`.
    fn admits(&mut self, now: Instant) -> bool {
        let earned = now.duration_since(self.renewed).as_secs() / THEN_EVERY.as_secs();
        if earned > 0 {
            self.left = BURST.min(self.left + earned);
            self.renewed = now;
        }
        let admits = self.left > 0;
        if admits {
            self.left -= 1;
        } else {
            self.left_out += 1;
        }
        admits
    }
}

/// Lets pass what does not repeat itself.
pub(super) struct Rest(pub(super) Arc<Repeats>);

impl<S: Subscriber> Layer<S> for Rest {
    fn event_enabled(&self, event: &Event<'_>, _context: Context<'_, S>) -> bool {
        *event.metadata().level() > Level::WARN || self.0.admits(event)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ten_come_at_once_and_then_one_every_ten_seconds() {
        let begin = Instant::now();
        let mut kind = Kind::new(begin);
        let mut admitted = |seconds| {
            let now = begin + Duration::from_secs(seconds);
            (0..100).filter(|_| kind.admits(now)).count()
        };
        assert_eq!([0, 9, 10, 15, 40, 1000].map(&mut admitted), [10, 0, 1, 0, 3, 10]);
        assert_eq!(kind.left_out, 90 + 100 + 99 + 100 + 97 + 90);
    }
}
