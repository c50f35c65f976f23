//! Decides whether a node is current, or knows that it is cut off or behind. Readiness, reads of the
//! chain and the status all use this one answer.
//!
//! A node that starts, loses its peers or falls behind is not current until it has evidence: a
//! quorum of validators that report no later block, or a new block. A wrong wall clock can delay
//! that by one block, but never makes a current node stale. A node notices an outage only after
//! some seconds; a fresh read closes that gap.

use std::time::Duration;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::node::NeighbourHeights;
use bitcraps_protocol::time::Time;
use futures_channel::oneshot;

use crate::sys::clock::Clock;
use crate::sys::sync::{Mutex, lock};

/// The longest time without a block. An idle network finalizes one every ten seconds, and a light
/// node polls at least every 16.
const MAX_SILENCE: Duration = Duration::from_secs(45);
/// The age up to which a block shows by its time that the network is live. An idle network dates
/// a block by its parent's votes.
const RECENT_BLOCK: Duration = Duration::from_secs(25);
/// How long a node may take to reach a height that the validators claim. Claims race with votes.
const MAX_DELAY: Duration = Duration::from_secs(3);
/// How long a claim that no validators vouch for outweighs recent blocks.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a node that has just started or lost its network can expect to get it back.
const RECONNECT_TIME: Duration = Duration::from_secs(5);
/// How long a node that has peers can expect to catch up. It covers a restored validator's wait.
const CATCH_UP_TIME: Duration = Duration::from_secs(25);
/// The maximum number of waiting reads. Further ones fail, so that `status` finds a connection.
const MAX_WAITING: usize = 64;

/// Why a node is not current.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lag {
    /// No neighbour can send blocks.
    NoPeer,
    /// It has neighbours, but blocks have stopped.
    NoBlocks,
    /// It lacks blocks, or cannot rule that out yet.
    CatchingUp,
    /// It is the only validator, and its journal may lack blocks.
    Restored,
}

/// The state of a node that is not current.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Stale {
    pub(crate) lag: Lag,
    /// The time since the node was last current, or else since its start.
    pub(crate) duration: Duration,
    /// Whether it is likely to end so soon that a read should wait.
    pub(crate) is_transient: bool,
}

/// What a node knows at one moment.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Observation {
    pub(super) position: Position,
    pub(super) height: Height,
    /// The age of the latest block, by this machine's wall clock.
    pub(super) block_age: Duration,
    pub(super) neighbours: NeighbourHeights,
    /// Whether a block is overdue because too many validators are absent.
    pub(super) lacks_quorum: bool,
}

/// Whether other nodes can be ahead of this one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Position {
    #[default]
    Follows,
    SoleValidator,
    /// A sole validator that may have lost blocks.
    Restored,
}

/// A node's [`Tracker`], shared between threads. Each call reads the clock, so the answer is right
/// also while the node's thread has yet to notice that the machine was suspended.
pub(crate) struct Currency {
    clock: Clock,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    tracker: Tracker,
    /// Dropping a sender wakes its read.
    waiting: Vec<oneshot::Sender<()>>,
}

#[derive(Default)]
struct Tracker {
    seen: Observation,
    /// Whether the node has had evidence since it last started, was cut off or fell behind.
    is_confirmed: bool,
    /// When it got its first neighbour, and its height then.
    linked: Option<(Time, Height)>,
    /// The height at which it has caught up with its neighbours' claims, while it is unconfirmed.
    level_at: Option<Height>,
    /// A vouched height that it lacks, and since when.
    target: Option<(Height, Time)>,
    /// The last new block, first neighbour or contact with a quorum.
    progress_at: Time,
    stale_since: Option<Time>,
}

impl Default for Currency {
    fn default() -> Self {
        Self { clock: Clock::start(), state: Mutex::default() }
    }
}

impl Currency {
    /// Records what the node knows now, and wakes the waiting reads if the answer changes.
    pub(super) fn observe(&self, seen: Observation) {
        let (mut state, now) = (lock(&self.state), self.clock.now());
        let before = state.tracker.stale(now);
        state.tracker.observe(now, seen);
        if state.tracker.stale(now) != before {
            state.waiting.clear();
        }
    }

    /// Returns why the node is not current, or `None` if it is.
    pub(crate) fn stale(&self) -> Option<Stale> {
        lock(&self.state).tracker.stale(self.clock.now())
    }

    /// Returns a future that completes when the answer changes, or at the next
    /// [`wake`](Self::wake). `None` if too many reads wait.
    pub(crate) fn watch(&self) -> Option<oneshot::Receiver<()>> {
        let (sender, receiver) = oneshot::channel();
        let waiting = &mut lock(&self.state).waiting;
        waiting.retain(|sender| !sender.is_canceled());
        (waiting.len() < MAX_WAITING).then(|| {
            waiting.push(sender);
            receiver
        })
    }

    /// Makes all waiting reads check again.
    pub(crate) fn wake(&self) {
        lock(&self.state).waiting.clear();
    }
}

impl Tracker {
    fn observe(&mut self, now: Time, seen: Observation) {
        let before = std::mem::replace(&mut self.seen, seen);
        let Observation { height, neighbours, .. } = seen;
        let meets_quorum =
            neighbours.is_level_with_quorum && !before.neighbours.is_level_with_quorum;
        if height > before.height || meets_quorum || self.linked.is_none() {
            self.progress_at = now;
        }
        self.linked = (neighbours.sources > 0).then(|| self.linked.unwrap_or((now, height)));
        let missing = neighbours.vouched.filter(|vouched| *vouched > height);
        self.target.take_if(|(target, _)| *target <= height || missing.is_none());
        self.target = self.target.or(missing.map(|vouched| (vouched, now)));
        if !self.is_confirmed {
            let is_level = neighbours.claimed.is_some_and(|claimed| claimed <= height);
            self.level_at = is_level.then(|| self.level_at.unwrap_or(height));
            self.is_confirmed = self.target.is_none() && self.has_evidence(now);
        }
    }

    fn has_evidence(&self, now: Time) -> bool {
        let Observation { height, block_age, neighbours, .. } = self.seen;
        let Some((linked_at, linked_height)) = self.linked else { return false };
        // Blocks that it has only fetched may be the last ones of a peer that is cut off itself.
        let has_live_block = self.level_at.is_some_and(|level| height > level);
        let has_recent_block = height > linked_height
            && block_age <= RECENT_BLOCK
            && (self.level_at.is_some() || now.since(linked_at) >= CLAIM_TIMEOUT);
        neighbours.is_level_with_quorum || has_live_block || has_recent_block
    }

    fn stale(&mut self, now: Time) -> Option<Stale> {
        let Some(lag) = self.lag(now) else {
            self.stale_since = None;
            return None;
        };
        if std::mem::take(&mut self.is_confirmed) {
            self.level_at = None;
        }
        let since = *self.stale_since.get_or_insert(now);
        let is_transient = match lag {
            Lag::NoPeer | Lag::NoBlocks => now.since(since) < RECONNECT_TIME,
            Lag::CatchingUp => {
                let linked_at = self.linked.map_or(since, |(at, _)| at);
                now.since(since.max(linked_at)) < CATCH_UP_TIME
            }
            Lag::Restored => now.since(since) < CATCH_UP_TIME,
        };
        Some(Stale { lag, duration: now.since(since), is_transient })
    }

    fn lag(&self, now: Time) -> Option<Lag> {
        match self.seen.position {
            Position::SoleValidator => return None,
            Position::Restored => return Some(Lag::Restored),
            Position::Follows => {}
        }
        if self.linked.is_none() {
            Some(Lag::NoPeer)
        } else if self.target.is_some_and(|(_, since)| now.since(since) >= MAX_DELAY) {
            Some(Lag::CatchingUp)
        } else if now.since(self.progress_at) > self.max_silence() {
            Some(Lag::NoBlocks)
        } else {
            (!self.is_confirmed).then_some(Lag::CatchingUp)
        }
    }

    /// The wait for a block that was overdue before a link or a quorum came up starts again then.
    const fn max_silence(&self) -> Duration {
        if self.seen.lacks_quorum { RECONNECT_TIME } else { MAX_SILENCE }
    }
}

#[cfg(test)]
mod tests {
    use super::Lag::{CatchingUp, NoBlocks, NoPeer, Restored};
    use super::*;

    const OLD: Duration = Duration::from_secs(86_400);

    /// A node at `height`, with an old block, whose one neighbour claims `claimed`.
    fn beside(height: u64, claimed: u64) -> Observation {
        let mut seen = alone(height);
        (seen.neighbours.sources, seen.neighbours.claimed) = (1, Some(Height(claimed)));
        seen
    }

    /// The same, if the neighbour is the only validator.
    fn guest(height: u64, claimed: u64) -> Observation {
        let mut seen = beside(height, claimed);
        seen.neighbours.vouched = seen.neighbours.claimed;
        seen.neighbours.is_level_with_quorum = claimed <= height;
        seen
    }

    fn alone(height: u64) -> Observation {
        Observation { height: Height(height), block_age: OLD, ..Observation::default() }
    }

    fn recent(seen: Observation) -> Observation {
        Observation { block_age: Duration::from_secs(10), ..seen }
    }

    fn at(second: u64) -> Time {
        Time::ZERO + Duration::from_secs(second)
    }

    /// Checks the answer after each observation, which is made at the given second.
    #[track_caller]
    fn check(steps: &[(u64, Observation, Option<Lag>)]) -> Tracker {
        let mut tracker = Tracker::default();
        for (second, seen, expected) in steps {
            tracker.stale(at(*second));
            tracker.observe(at(*second), *seen);
            let lag = tracker.stale(at(*second)).map(|stale| stale.lag);
            assert_eq!(lag, *expected, "at {second} s");
        }
        tracker
    }

    #[test]
    fn sole_validator_is_current_unless_it_may_have_lost_blocks() {
        let sole = |position| Observation { position, lacks_quorum: true, ..beside(12, 99) };
        check(&[
            (0, sole(Position::Restored), Some(Restored)),
            (20, sole(Position::SoleValidator), None),
            (9_999, sole(Position::SoleValidator), None),
        ]);
    }

    #[test]
    fn guest_is_current_while_it_is_level_with_its_host_whatever_its_clock_says() {
        check(&[
            (0, recent(alone(12)), Some(NoPeer)),
            (1, guest(12, 20), Some(CatchingUp)),
            (2, recent(guest(19, 20)), Some(CatchingUp)),
            (2, guest(20, 20), None),
            (40, guest(21, 21), None),
            (41, alone(21), Some(NoPeer)),
            (900, guest(21, 21), None),
        ]);
    }

    #[test]
    fn node_is_behind_only_if_it_stays_below_a_vouched_height() {
        check(&[
            (0, guest(1, 1), None),
            (1, guest(1, 2), None),
            (3, guest(2, 9), None),
            (6, guest(8, 12), Some(CatchingUp)),
            (7, guest(10, 12), Some(CatchingUp)),
            (8, guest(12, 12), None),
        ]);
    }

    #[test]
    fn blocks_of_a_peer_that_is_cut_off_itself_are_no_evidence() {
        check(&[
            (0, recent(beside(12, 12)), Some(CatchingUp)),
            (1, beside(12, 20), Some(CatchingUp)),
            (2, beside(20, 20), Some(CatchingUp)),
            (48, beside(20, 20), Some(NoBlocks)),
            (60, beside(21, 20), None),
        ]);
    }

    #[test]
    fn lying_neighbour_only_delays_the_evidence() {
        check(&[
            (0, beside(12, u64::MAX), Some(CatchingUp)),
            (1, recent(beside(13, u64::MAX)), Some(CatchingUp)),
            (5, recent(beside(13, u64::MAX)), None),
            (30, beside(14, u64::MAX), None),
        ]);
    }

    #[test]
    fn node_is_cut_off_once_its_quorum_is_overdue_or_its_machine_has_slept() {
        let overdue = Observation { lacks_quorum: true, ..guest(1, 1) };
        let mut tracker = check(&[
            (0, guest(1, 1), None),
            (17, overdue, Some(NoBlocks)),
            (18, overdue, Some(NoBlocks)),
            (19, guest(2, 2), None),
        ]);
        assert_eq!(tracker.stale(at(600)).map(|stale| stale.lag), Some(NoBlocks));
    }

    #[test]
    fn reads_wait_only_soon_after_a_start_or_a_first_peer() {
        let waits = |tracker: &mut Tracker, second| tracker.stale(at(second)).unwrap().is_transient;
        let mut tracker = check(&[(0, alone(1), Some(NoPeer))]);
        assert_eq!([4, 5].map(|second| waits(&mut tracker, second)), [true, false]);
        tracker.observe(at(100), guest(1, 500));
        assert_eq!([124, 125].map(|second| waits(&mut tracker, second)), [true, false]);
    }
}
