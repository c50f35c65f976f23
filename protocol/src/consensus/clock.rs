//! The clock for vote timestamps: the wall clock, unless agreed time is ahead of it.
//!
//! The clocks of a quorum may be set back, for example because they were an hour fast. Agreed time
//! never decreases, so if everybody reported the corrected time, it would stall for that hour and
//! no betting window would close. Instead it keeps advancing, slightly more slowly than real time,
//! until the wall clocks have caught up.

use crate::time::{BlockTime, Time};

/// While agreed time is ahead of the wall clock, it runs slower by one part in this many.
const SLOWER_BY: u64 = 10;

/// A wall clock that is further behind agreed time than this was set back.
const MAX_SKEW_MS: u64 = 60_000;

#[derive(Clone, Debug, Default)]
pub(super) struct Clock {
    /// The last known wall clock, and when it was reported.
    wall: Option<(BlockTime, Time)>,
    /// Agreed time when it was last found ahead of this clock, and when that was.
    ahead: Option<(BlockTime, Time)>,
}

impl Clock {
    /// Sets the wall clock.
    pub(super) fn set(&mut self, now: Time, wall: BlockTime) {
        self.wall = Some((wall, now));
    }

    /// Advances to `agreed`, the time of the latest finalized block, if this clock is behind it.
    pub(super) fn keep_up(&mut self, now: Time, agreed: BlockTime) {
        if self.wall.is_some() && self.read(now) < agreed {
            self.ahead = Some((agreed, now));
        }
    }

    /// The timestamp for a vote; zero while the wall clock is unknown.
    pub(super) fn read(&self, now: Time) -> BlockTime {
        let Some(wall) = self.wall(now) else { return BlockTime::default() };
        self.ahead.map_or(wall, |(agreed, at)| {
            let elapsed = millis_between(at, now);
            wall.max(agreed.plus_millis(elapsed - elapsed / SLOWER_BY))
        })
    }

    pub(super) const fn is_known(&self) -> bool {
        self.wall.is_some()
    }

    /// Whether the wall clock is unknown, or was set back to long before `agreed`.
    pub(super) fn is_far_behind(&self, now: Time, agreed: BlockTime) -> bool {
        self.wall(now).is_none_or(|wall| wall.plus_millis(MAX_SKEW_MS) < agreed)
    }

    fn wall(&self, now: Time) -> Option<BlockTime> {
        self.wall.map(|(wall, at)| wall.plus_millis(millis_between(at, now)))
    }
}

fn millis_between(earlier: Time, later: Time) -> u64 {
    u64::try_from(later.since(earlier).as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use core::time::Duration;

    use super::*;

    const HOUR_MS: u64 = 3_600_000;

    #[test]
    fn lagging_clock_runs_from_agreed_time_until_caught_up() {
        let after = |seconds| Time::ZERO + Duration::from_secs(seconds);
        let mut clock = Clock::default();
        clock.keep_up(after(0), BlockTime(HOUR_MS));
        assert_eq!(clock.read(after(0)), BlockTime(0), "it does not know the time");
        clock.set(after(0), BlockTime(0));
        clock.keep_up(after(0), BlockTime(HOUR_MS));
        assert_eq!(clock.read(after(0)), BlockTime(HOUR_MS));
        assert_eq!(clock.read(after(20)), BlockTime(HOUR_MS + 18_000));
        clock.keep_up(after(20), BlockTime(HOUR_MS + 17_000));
        assert_eq!(clock.read(after(30)), BlockTime(HOUR_MS + 27_000), "it was not behind");
        assert_eq!(clock.read(after(36_000)), BlockTime(10 * HOUR_MS), "it has caught up");
        assert_eq!(clock.read(after(40_000)), BlockTime(40_000_000));
    }
}
