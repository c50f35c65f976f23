//! Rate limits: integer token buckets.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use core::time::Duration;

use crate::collections::SortedMap;
use crate::time::Time;

/// A rate limit: the size and the refill rate of a token bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rate {
    /// The bucket's capacity: the largest burst.
    pub burst: u64,
    /// The refill rate, in tokens per second.
    pub per_second: u64,
}

/// A link's inbound rate limits. Senders pace themselves to stay within the first three, so
/// exceeding one of those is a flooding fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Allowance {
    /// Bytes of frames.
    pub bytes: Rate,
    /// Frames. Each message in a batch counts as one, or as a quarter if a validator sends it.
    pub frames: Rate,
    /// Announcements of messages and requests for them.
    pub digests: Rate,
    /// Work that benefits only the neighbour, or no one: serving requests, and verifying messages
    /// that turn out to be useless. The unit is one signature check, about 50 µs. Votes and other
    /// messages that advance a view are exempt: they are limited per author and view.
    /// Excess work is a fault only if the neighbour alone causes it. Otherwise it is skipped.
    pub work: Rate,
}

/// The token buckets of a link's [`Allowance`].
#[derive(Clone, Debug)]
pub(super) struct Budget {
    bytes: Bucket,
    frames: Bucket,
    digests: Bucket,
    work: Bucket,
}

impl Budget {
    pub(super) fn new(now: Time, allowance: &Allowance) -> Self {
        Self {
            bytes: Bucket::new(now, allowance.bytes),
            frames: Bucket::new(now, allowance.frames),
            digests: Bucket::new(now, allowance.digests),
            work: Bucket::new(now, allowance.work),
        }
    }

    /// Charges for one frame of `bytes`; returns whether it is within the limits.
    pub(super) fn spend(&mut self, now: Time, bytes: usize) -> bool {
        let bytes = u64::try_from(bytes).unwrap_or(u64::MAX);
        self.frames.take(now, 1) && self.bytes.take(now, bytes)
    }

    /// Charges for this many further frames; returns whether it is within the limit.
    pub(super) fn spend_frames(&mut self, now: Time, frames: usize) -> bool {
        self.frames.take(now, u64::try_from(frames).unwrap_or(u64::MAX))
    }

    /// Charges for this many digests; returns whether it is within the limit.
    pub(super) fn spend_digests(&mut self, now: Time, digests: usize) -> bool {
        self.digests.take(now, u64::try_from(digests).unwrap_or(u64::MAX))
    }

    /// Charges for work; returns whether it is within the limit.
    pub(super) fn spend_work(&mut self, now: Time, work: u64) -> bool {
        self.work.take(now, work)
    }
}

/// At most `most` token buckets, by key. The fullest is evicted first, so that a key cannot reset
/// its bucket by forcing its own eviction.
#[derive(Clone, Debug)]
pub(crate) struct Buckets<K> {
    rate: Rate,
    most: usize,
    buckets: SortedMap<K, Bucket>,
}

impl<K: Ord + Clone> Buckets<K> {
    pub(crate) const fn new(rate: Rate, most: usize) -> Self {
        Self { rate, most, buckets: SortedMap::new() }
    }

    /// Takes `amount` from the bucket of `key`; returns whether there was enough.
    pub(crate) fn take(&mut self, now: Time, key: &K, amount: u64) -> bool {
        if let Some(bucket) = self.buckets.get_mut(key) {
            return bucket.take(now, amount);
        }
        self.make_room(now);
        self.buckets.entry(key.clone()).or_insert(Bucket::new(now, self.rate)).take(now, amount)
    }

    /// Takes `amount` from the bucket of `key`, or all that is left.
    pub(crate) fn charge(&mut self, now: Time, key: &K, amount: u64) {
        if !self.take(now, key, amount)
            && let Some(bucket) = self.buckets.get_mut(key)
        {
            bucket.level = 0;
        }
    }

    /// Whether the bucket of `key` has `amount` left.
    pub(crate) fn affords(&mut self, now: Time, key: &K, amount: u64) -> bool {
        match self.buckets.get_mut(key) {
            Some(bucket) => bucket.affords(now, amount),
            None => amount <= self.rate.burst,
        }
    }

    fn make_room(&mut self, now: Time) {
        if self.buckets.len() < self.most {
            return;
        }
        // Evicting a full bucket loses no information.
        let rate = self.rate;
        self.buckets.retain(|_, bucket| !bucket.affords(now, rate.burst));
        if self.buckets.len() >= self.most {
            let fullest = self.buckets.iter().max_by_key(|(_, bucket)| bucket.level);
            if let Some(key) = fullest.map(|(key, _)| key.clone()) {
                self.buckets.remove(&key);
            }
        }
    }
}

const MICROS: u64 = 1_000_000;

/// A token bucket with a [`Rate`].
#[derive(Clone, Debug)]
pub(crate) struct Bucket {
    rate: Rate,
    /// In millionths, so that the refill of a microsecond is a whole number.
    level: u64,
    updated: Time,
}

impl Bucket {
    pub(crate) const fn new(now: Time, rate: Rate) -> Self {
        Self { rate, level: rate.burst.saturating_mul(MICROS), updated: now }
    }

    /// Takes `amount`; returns whether there was enough.
    pub(crate) fn take(&mut self, now: Time, amount: u64) -> bool {
        self.fill(now);
        let left = self.level.checked_sub(amount.saturating_mul(MICROS));
        self.level = left.unwrap_or(self.level);
        left.is_some()
    }

    /// Refunds `amount`.
    pub(super) fn give(&mut self, now: Time, amount: u64) {
        self.fill(now);
        let most = self.rate.burst.saturating_mul(MICROS);
        self.level = self.level.saturating_add(amount.saturating_mul(MICROS)).min(most);
    }

    /// Whether `amount` is left.
    pub(crate) fn affords(&mut self, now: Time, amount: u64) -> bool {
        self.fill(now);
        self.level >= amount.saturating_mul(MICROS)
    }

    /// The remaining tokens, in millionths.
    pub(super) fn left(&self, now: Time) -> u64 {
        let elapsed = now.as_micros().saturating_sub(self.updated.as_micros());
        self.level
            .saturating_add(elapsed.saturating_mul(self.rate.per_second))
            .min(self.rate.burst.saturating_mul(MICROS))
    }

    fn fill(&mut self, now: Time) {
        self.level = self.left(now);
        self.updated = now;
    }
}

/// A rate limit that is charged after the fact, so it can be overdrawn.
#[derive(Clone, Copy, Debug)]
pub(super) struct Meter {
    rate: Rate,
    /// The tokens that were not refilled by `updated`, in millionths.
    used: u64,
    updated: Time,
}

impl Meter {
    pub(super) const fn new(rate: Rate) -> Self {
        Self { rate, used: 0, updated: Time::ZERO }
    }

    /// Charges `amount`. If the limit is now exceeded, returns until when.
    pub(super) fn charge(&mut self, now: Time, amount: u64) -> Option<Time> {
        self.used = self.used_at(now).saturating_add(amount.saturating_mul(MICROS));
        self.updated = now;
        let excess = self.used.saturating_sub(self.rate.burst.saturating_mul(MICROS));
        if excess == 0 {
            return None;
        }
        Some(now + Duration::from_micros(excess.div_ceil(self.rate.per_second.max(1))))
    }

    pub(super) const fn is_exceeded(&self, now: Time) -> bool {
        self.used_at(now) > self.rate.burst.saturating_mul(MICROS)
    }

    const fn used_at(&self, now: Time) -> u64 {
        let elapsed = now.as_micros().saturating_sub(self.updated.as_micros());
        self.used.saturating_sub(elapsed.saturating_mul(self.rate.per_second))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_gives_its_burst_then_its_rate() {
        let rate = Rate { burst: 10, per_second: 2 };
        let mut bucket = Bucket::new(Time::ZERO, rate);
        assert!(bucket.take(Time::ZERO, 10));
        assert!(!bucket.take(Time::ZERO, 1));
        assert!(!bucket.take(Time::from_micros(499_999), 1));
        assert!(bucket.take(Time::from_micros(500_000), 1));
        assert!(!bucket.take(Time::from_micros(500_001), 1));
        assert!(bucket.take(Time::from_micros(u64::MAX), 10));
        assert!(!bucket.take(Time::from_micros(u64::MAX), 1));
    }

    #[test]
    fn frames_and_bytes_are_both_counted() {
        let allowance = Allowance {
            bytes: Rate { burst: 100, per_second: 1 },
            frames: Rate { burst: 3, per_second: 1 },
            digests: Rate { burst: 2, per_second: 1 },
            work: Rate { burst: 5, per_second: 1 },
        };
        let mut budget = Budget::new(Time::ZERO, &allowance);
        assert!(budget.spend(Time::ZERO, 60));
        assert!(!budget.spend(Time::ZERO, 60));
        assert!(budget.spend(Time::ZERO, 40));
        assert!(!budget.spend(Time::ZERO, 0));
        assert!(budget.spend_digests(Time::ZERO, 2));
        assert!(!budget.spend_digests(Time::ZERO, 1));
        assert!(budget.spend_work(Time::ZERO, 5));
        assert!(!budget.spend_work(Time::ZERO, 1));
    }

    #[test]
    fn key_flood_does_not_reset_a_spent_budget() {
        let mut buckets = Buckets::new(Rate { burst: 5, per_second: 1 }, 8);
        assert!(buckets.take(Time::ZERO, &0, 5));
        for key in 1..1000 {
            assert!(buckets.take(Time::ZERO, &key, 1));
            assert!(!buckets.take(Time::ZERO, &0, 1), "spent most, so kept");
            assert!(buckets.buckets.len() <= 8);
        }
        let later = Time::from_micros(1_000_000);
        assert!(buckets.affords(later, &0, 1) && buckets.take(later, &0, 1));
        assert!(!buckets.affords(later, &0, 1));
    }
}
