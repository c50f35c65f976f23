//! Agreed time as a node estimates it between two blocks.
//!
//! Validators state their wall clocks in their votes. The median becomes the time of the next block,
//! by which tables open and close their windows. A validator whose wall clock lies behind agreed time
//! counts on from that, see `consensus/clock.rs`. A node whose driver never tells it the wall clock
//! counts on from the time of its newest final block, so that tables go on even if no node knows the
//! date.

use core::time::Duration;

use crate::consensus;
use crate::node::Node;
use crate::time::{BlockTime, Time};

/// How long after its start a node waits for [`Event::WallClock`](crate::event::Event::WallClock).
const PATIENCE: Duration = Duration::from_secs(1);

/// What a node knows of the wall clock.
#[derive(Debug)]
pub(crate) struct Clock {
    started: Time,
    /// A reading, and when it was taken.
    reading: Option<(BlockTime, Time)>,
    /// Whether the driver gave that reading.
    is_told: bool,
}

impl Clock {
    pub(crate) const fn new(started: Time) -> Self {
        Self { started, reading: None, is_told: false }
    }

    fn read(&self, now: Time) -> Option<BlockTime> {
        let (time, at) = self.reading?;
        let elapsed = u64::try_from(now.since(at).as_millis()).unwrap_or(u64::MAX);
        Some(time.plus_millis(elapsed))
    }
}

impl Node {
    /// The driver tells the wall clock.
    pub(crate) fn set_clock(&mut self, time: BlockTime) {
        self.clock.is_told = true;
        self.take_reading(time);
    }

    /// If the driver has not told the wall clock, sets the clock to the time of the newest final block,
    /// unless it is ahead of that already.
    pub(crate) fn estimate_clock(&mut self) {
        if self.clock.is_told || self.now < self.clock.started + PATIENCE {
            return;
        }
        let finalized = self.consensus.finalized().time;
        if self.clock.read(self.now).is_none_or(|time| time < finalized) {
            self.take_reading(finalized);
        }
    }

    fn take_reading(&mut self, time: BlockTime) {
        self.clock.reading = Some((time, self.now));
        self.consensus.handle(self.now, consensus::Input::WallClock(time));
    }

    /// Agreed time by this node's clock, to tell what is too early.
    pub fn wall_clock(&self) -> BlockTime {
        match self.clock.reading {
            Some(_) => self.consensus.clock(self.now),
            None => self.chain.finalized().1.time,
        }
    }
}
