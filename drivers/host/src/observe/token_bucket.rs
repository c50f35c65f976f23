//! A token bucket that counts what it suppresses.

use std::time::Instant;

#[derive(Debug)]
pub(super) struct TokenBucket {
    burst: u64,
    refill_seconds: u64,
    left: u64,
    refilled: Instant,
    pub(super) suppressed: u64,
}

impl TokenBucket {
    pub(super) const fn new(burst: u64, refill_seconds: u64, now: Instant) -> Self {
        Self { burst, refill_seconds, left: burst, refilled: now, suppressed: 0 }
    }

    /// Takes a token, or counts a suppressed event if none is left at `now`.
    pub(super) fn admits(&mut self, now: Instant) -> bool {
        let earned = now.duration_since(self.refilled).as_secs() / self.refill_seconds;
        if earned > 0 {
            self.left = self.burst.min(self.left + earned);
            self.refilled = now;
        }
        let admits = self.left > 0;
        self.left -= u64::from(admits);
        self.suppressed += u64::from(!admits);
        admits
    }
}
