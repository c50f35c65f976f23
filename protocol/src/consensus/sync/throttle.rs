//! The rate limit on responses to one neighbour.
//!
//! Exceeding it is not a fault, because an honest node that catches up requests as fast as it is
//! served. Requests for finalized blocks are delayed; others are dropped and retried by the sender.

use core::time::Duration;

use crate::time::Time;

/// 8 MB/s, half of the default byte allowance that the receiver enforces.
const BYTES_PER_MICROSECOND: u64 = 8;

/// The cost of reading one block from the journal, besides its bytes.
const LOAD_COST: Duration = Duration::from_micros(100);

/// The backlog above which requests for finalized blocks are delayed.
const DELAY_ABOVE: Duration = Duration::from_secs(1);

/// The backlog above which other requests are dropped. Catching up alone never reaches it.
const DROP_ABOVE: Duration = Duration::from_secs(2);

/// A leaky bucket that measures responses in time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Throttle {
    /// The time at which the bucket will be empty.
    empty_at: Time,
}

impl Throttle {
    pub(super) const fn new(now: Time) -> Self {
        Self { empty_at: now }
    }

    /// Charges for a response.
    pub(super) fn charge(&mut self, now: Time, bytes: usize) {
        let cost = Duration::from_micros((bytes as u64).div_ceil(BYTES_PER_MICROSECOND));
        self.empty_at = self.empty_at.max(now) + cost;
    }

    /// Charges for a block that was read from the journal.
    pub(super) fn charge_load(&mut self, now: Time, bytes: usize) {
        self.charge(now, bytes);
        self.empty_at = self.empty_at + LOAD_COST;
    }

    /// The earliest time at which finalized blocks may be read.
    pub(super) fn next_load(self) -> Time {
        Time::from_micros(self.empty_at.as_micros().saturating_sub(DELAY_ABOVE.as_micros() as u64))
    }

    /// Whether other requests are dropped.
    pub(super) fn is_exhausted(self, now: Time) -> bool {
        self.empty_at > now + DROP_ABOVE
    }
}
