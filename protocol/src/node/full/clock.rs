//! A node's estimate of agreed time between blocks.
//!
//! Validators put their wall clocks in their votes. The median becomes the next block's time, which
//! opens and closes betting windows. A validator whose wall clock is behind agreed time
//! extrapolates from agreed time; see `consensus/clock.rs`. A node that never gets the wall clock
//! extrapolates from its newest final block, so tables keep running even if no node knows the date.

use core::time::Duration;

use crate::chain::Chain;
use crate::consensus::Consensus;
use crate::time::{BlockTime, Time};

/// How long a starting node waits for [`Event::WallClock`](crate::event::Event::WallClock).
const WALL_CLOCK_TIMEOUT: Duration = Duration::from_secs(1);

/// The source of the wall clock.
#[derive(Clone, Copy, Debug)]
enum Source {
    /// Waiting for the driver until this time.
    Awaited(Time),
    /// Extrapolated from a block's time, which was read at the given instant.
    Block(BlockTime, Time),
    Driver,
}

/// Supplies consensus with a wall clock if the driver does not, and holds the node's next deadline.
#[derive(Clone, Debug)]
pub(super) struct Clock {
    source: Source,
    alarm: Option<Time>,
}

impl Clock {
    pub(super) fn new(now: Time) -> Self {
        Self { source: Source::Awaited(now + WALL_CLOCK_TIMEOUT), alarm: None }
    }

    /// The earliest deadline of all components except the mesh.
    pub(super) const fn alarm(&self) -> Option<Time> {
        self.alarm
    }

    pub(super) const fn set_alarm(&mut self, alarm: Option<Time>) {
        self.alarm = alarm;
    }

    /// Stops estimating, because the driver has supplied the wall clock.
    pub(super) const fn use_driver(&mut self) {
        self.source = Source::Driver;
    }

    /// Advances the estimate to `finalized`, the newest final block's time. Returns whether it did.
    pub(super) fn advance_to(&mut self, now: Time, finalized: BlockTime) -> bool {
        let is_behind = match self.source {
            Source::Awaited(until) => now >= until,
            Source::Block(time, at) => {
                let elapsed = u64::try_from(now.since(at).as_millis()).unwrap_or(u64::MAX);
                time.plus_millis(elapsed) < finalized
            }
            Source::Driver => false,
        };
        if is_behind {
            self.source = Source::Block(finalized, now);
        }
        is_behind
    }

    pub(super) fn agreed_time(&self, now: Time, consensus: &Consensus, chain: &Chain) -> BlockTime {
        match self.source {
            Source::Awaited(_) => chain.finalized().1.time,
            Source::Block(..) | Source::Driver => consensus.clock(now),
        }
    }
}
