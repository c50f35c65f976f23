//! Detects the disk problems that the core cannot see: a call that blocks the node's thread, a
//! hung sync for which no vote waits, and syncs that all complete, but slowly.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bitcraps_protocol::event::Position;
use bitcraps_protocol::time::Time;

use crate::sys::sync::{Mutex, lock};
use crate::sys::threads::awake_time;

/// The duration from which one wait for the disk is a stall.
pub(super) const HUNG_AFTER: Duration = Duration::from_secs(2);
/// The duration from which a sync is slow. A roll waits for several in a row.
const SLOW_SYNC: Duration = Duration::from_millis(500);
/// The number of consecutive syncs that show a disk to be slow, or fast again.
const STREAK: u32 = 3;
/// The sleep in one call of the node's thread from which that call is slow.
const SLOW_CALL: Duration = Duration::from_millis(50);
/// The age up to which a reading of the scheduler is reused, because most calls are far quicker.
const READING_AGE: Duration = Duration::from_millis(10);

/// The disk calls of the node's thread.
#[derive(Clone, Default)]
pub(crate) struct DiskCalls(Arc<Calls>);

#[derive(Default)]
struct Calls {
    /// Counts the starts and ends, so it is odd during a call.
    count: AtomicU64,
    /// The time of the latest reading of [`awake_time`], and its value.
    reading: Mutex<Option<(Instant, Option<Duration>)>>,
    /// The end of the latest slow call.
    slow_at: Mutex<Option<Instant>>,
}

/// A disk call, which ends when this is dropped.
#[must_use]
pub(crate) struct DiskCall {
    calls: Arc<Calls>,
    began: Instant,
    awake_before: Option<Duration>,
}

impl DiskCalls {
    /// Marks the start of a call. Calls must not overlap.
    pub(crate) fn begin(&self) -> DiskCall {
        let before = self.0.count.fetch_add(1, Ordering::Relaxed);
        // The programs that the tests run have this feature, and no debug assertions.
        if cfg!(any(test, feature = "fuzzing")) {
            assert_eq!(before % 2, 0, "disk calls do not overlap");
        }
        let began = Instant::now();
        let mut reading = lock(&self.0.reading);
        reading.take_if(|(read_at, _)| began - *read_at > READING_AGE);
        let (_, awake_before) = *reading.get_or_insert_with(|| (began, awake_time()));
        DiskCall { calls: self.0.clone(), began, awake_before }
    }

    /// Returns the id of the call in progress, if any.
    pub(crate) fn current(&self) -> Option<u64> {
        Some(self.0.count.load(Ordering::Relaxed)).filter(|count| count % 2 == 1)
    }

    /// Returns whether a slow call has ended recently enough to explain an overdue sync.
    pub(super) fn was_slow(&self) -> bool {
        lock(&self.0.slow_at).is_some_and(|ended| ended.elapsed() < HUNG_AFTER)
    }
}

impl Drop for DiskCall {
    fn drop(&mut self) {
        let took = self.began.elapsed();
        if took >= SLOW_CALL {
            let awake = awake_time().zip(self.awake_before);
            let awake = awake.map_or(Duration::ZERO, |(now, before)| now.saturating_sub(before));
            if took.saturating_sub(awake) >= SLOW_CALL {
                *lock(&self.calls.slow_at) = Some(Instant::now());
            }
        }
        self.calls.count.fetch_add(1, Ordering::Relaxed);
    }
}

/// Decides from the durations of journal syncs whether the disk is slow or hung.
#[derive(Default)]
pub(super) struct SyncTimes {
    /// The latest slow sync, while the disk counts as slow.
    slow: Option<Duration>,
    /// The number of consecutive syncs that contradict `slow`.
    streak: u32,
    /// The newest record that is not durable, and the start of the sync in progress.
    pending: Option<(Position, Time)>,
}

impl SyncTimes {
    pub(super) fn appended(&mut self, now: Time, position: Position) {
        self.pending = Some((position, self.pending.map_or(now, |(_, since)| since)));
    }

    pub(super) fn synced(&mut self, now: Time, position: Position, took: Duration) {
        self.pending =
            self.pending.and_then(|(newest, _)| (newest > position).then_some((newest, now)));
        let slow = (took >= SLOW_SYNC).then_some(took);
        self.streak += 1;
        if slow.is_some() == self.slow.is_some() || self.streak == STREAK {
            self.slow = slow;
            self.streak = 0;
        }
    }

    /// Returns the duration of the sync in progress, if that is too long.
    pub(super) fn hung(&self, now: Time) -> Option<Duration> {
        self.pending.map(|(_, since)| now.since(since)).filter(|waited| *waited >= HUNG_AFTER)
    }

    /// Returns the duration of a recent sync, if the disk is slow.
    pub(super) const fn slow(&self) -> Option<Duration> {
        self.slow
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(target_os = "linux")]
    fn call_is_slow_if_it_sleeps_and_not_if_it_computes() {
        // A virtual machine's host can take the core away unseen, so one quick call is enough.
        let is_quick = |_| {
            let calls = DiskCalls::default();
            let call = calls.begin();
            while call.began.elapsed() < 2 * SLOW_CALL {}
            drop(call);
            !calls.was_slow()
        };
        assert!((0..5).any(is_quick));

        let calls = DiskCalls::default();
        let call = calls.begin();
        std::thread::sleep(4 * SLOW_CALL);
        drop(call);
        assert!(lock(&calls.0.slow_at).is_some());
    }

    #[test]
    fn sync_is_hung_after_two_seconds_without_progress() {
        let at = |seconds| Time::ZERO + Duration::from_secs(seconds);
        let mut times = SyncTimes::default();
        times.appended(at(0), Position(0));
        times.appended(at(1), Position(1));
        assert_eq!([1, 2].map(|it| times.hung(at(it))), [None, Some(HUNG_AFTER)]);
        times.synced(at(2), Position(0), HUNG_AFTER);
        assert_eq!([3, 4].map(|it| times.hung(at(it))), [None, Some(HUNG_AFTER)]);
        times.synced(at(4), Position(1), HUNG_AFTER);
        assert_eq!(times.hung(at(60)), None);
    }

    #[test]
    fn disk_is_slow_from_three_slow_syncs_until_three_fast_ones() {
        let mut times = SyncTimes::default();
        let verdicts = [900, 900, 1, 600, 600, 700, 1, 800, 1, 1, 1].map(|millis| {
            times.synced(Time::ZERO, Position(0), Duration::from_millis(millis));
            times.slow().unwrap_or_default().as_millis()
        });
        assert_eq!(verdicts, [0, 0, 0, 0, 0, 700, 700, 800, 800, 800, 0]);
    }
}
