//! Follows a node's final blocks: when each arrived, and which reads wait for one.

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::time::Duration;

use bitcraps_protocol::block::{BlockHash, Header, Height};
use bitcraps_protocol::event::Notice;
use bitcraps_protocol::node::Status;
use bitcraps_protocol::time::{BlockTime, Time};
use futures_channel::oneshot;

use super::BlockStamp;
use crate::runtime::Handle;
use crate::sys::clock::{Clock, unix_ms};
use crate::sys::sync::{Mutex, StdArc, lock};

/// The number of blocks that are remembered. The oldest is evicted.
const RECENT_BLOCKS: usize = 256;

/// Identifies and dates a final block.
#[derive(Clone, Copy)]
pub(in crate::api) struct BlockRef {
    pub(in crate::api) height: Height,
    hash: BlockHash,
    time: BlockTime,
}

impl From<&Header> for BlockRef {
    fn from(header: &Header) -> Self {
        Self { height: header.height, hash: header.hash(), time: header.time }
    }
}

impl From<&Status> for BlockRef {
    fn from(status: &Status) -> Self {
        Self { height: status.height, hash: status.block, time: status.time }
    }
}

/// The recent final blocks of one node.
pub(in crate::api) struct Progress {
    clock: Clock,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Blocks with their times of arrival, oldest first.
    recent: VecDeque<(BlockRef, Time)>,
    /// Dropping a sender wakes the read that waits for this height.
    waiting: Vec<(Height, oneshot::Sender<()>)>,
}

impl Progress {
    pub(in crate::api) fn start(handle: &Handle) -> StdArc<Self> {
        let progress = StdArc::new(Self { clock: Clock::start(), state: Mutex::default() });
        lock(&progress.state).add(BlockRef::from(&*handle.status()), Time::ZERO);
        let weak = StdArc::downgrade(&progress);
        handle.subscribe(move |notice| {
            if let Notice::Finalized { height, hash, time, .. } = *notice {
                let Some(progress) = weak.upgrade() else { return ControlFlow::Break(()) };
                lock(&progress.state).add(BlockRef { height, hash, time }, progress.clock.now());
            }
            ControlFlow::Continue(())
        });
        progress
    }

    /// Returns a future that completes when the next block of at least `height` arrives, or at the
    /// next [`wake`](Self::wake).
    pub(super) fn watch(&self, height: Height) -> oneshot::Receiver<()> {
        let (sender, receiver) = oneshot::channel();
        lock(&self.state).waiting.push((height, sender));
        receiver
    }

    /// Makes all waiting reads check again, and forgets the cancelled ones.
    pub(in crate::api) fn wake(&self) {
        lock(&self.state).waiting.clear();
    }

    /// Returns the height of the latest block that the node has announced.
    pub(super) fn height(&self) -> Height {
        lock(&self.state).recent.back().map_or(Height(0), |(block, _)| block.height)
    }

    pub(super) fn find(&self, height: Height) -> Option<BlockRef> {
        lock(&self.state).recent.iter().map(|(block, _)| *block).rfind(|it| it.height == height)
    }

    pub(super) fn stamp(&self, block: BlockRef) -> BlockStamp {
        let age = lock(&self.state).age(block, self.clock.now(), unix_ms());
        BlockStamp { height: block.height.0, hash: block.hash, age }
    }
}

impl State {
    fn add(&mut self, block: BlockRef, now: Time) {
        if self.recent.len() == RECENT_BLOCKS {
            self.recent.pop_front();
        }
        self.recent.push_back((block, now));
        self.waiting.retain(|(height, _)| *height > block.height);
    }

    fn age(&self, block: BlockRef, now: Time, unix_ms: u64) -> Duration {
        let by_time = Duration::from_millis(unix_ms.saturating_sub(block.time.as_millis()));
        // Block time that is ahead would make an old block look recent.
        let arrival = self.recent.iter().find(|(known, _)| known.height >= block.height);
        arrival.map_or(by_time, |(_, arrived)| by_time.max(now.since(*arrived)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_a_late_arrival_nor_a_slow_clock_hides_the_age() {
        let block =
            BlockRef { height: Height(3), hash: BlockHash::default(), time: BlockTime(100_000) };
        let mut state = State::default();
        state.add(block, Time::ZERO);
        let now = Time::ZERO + Duration::from_secs(30);
        let ages = [190_000, 0].map(|unix_ms| state.age(block, now, unix_ms).as_secs());
        assert_eq!(ages, [90, 30]);
    }
}
