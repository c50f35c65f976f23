//! The bound of a wait: the messages, blocks and timers on its path.
//!
//! The timers are copies of the documented values, so that a change in the core cannot move a bound.

use std::fmt;
use std::time::Duration;

use crate::config::RunConfig;
use crate::world::jobs::SIGNATURES_MICROS;

/// A name and a duration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Timer(&'static str, pub(super) Duration);

pub(super) const fn timer(name: &'static str, millis: u64) -> Timer {
    Timer(name, Duration::from_millis(millis))
}

// `protocol/docs/timeouts.md`, `messages.md`, `going-back.md` and `dice.md`
pub(super) const FIRST_TIMEOUT: Timer = timer("first view timeout", 1_000);
const SHORTEST_TIMEOUT: Duration = Duration::from_millis(250);
pub(super) const QUIET: Timer = timer("quiet interval", 10_000);
pub(super) const BRISK: Timer = timer("brisk interval", 200);
pub(super) const REVIEW: Timer = timer("interval between a leader's reviews", 30_000);
pub(super) const VOTE_RETRY: Timer = timer("retransmission of votes", 500);
pub(super) const OFFER: Timer = timer("offer of pending transactions", 1_000);
pub(super) const BLOCK_REQUEST: Timer = timer("request for a missed block", 250);
pub(super) const FETCH: Timer = timer("unanswered request for final blocks", 2_000);
pub(super) const DOUBT: Timer = timer("wait before an offer to jump", 2_000);
pub(super) const SURVEY: Timer = timer("repeated request for views", 250);
pub(super) const SHARE_REQUEST: Timer = timer("wait for missing shares", 500);
pub(super) const KEY_STEP: Timer = timer("step of key generation", 1);
pub(super) const KEY_STAGE: Timer = timer("timer of a stage of key generation", 5_000);
// `protocol/docs/epochs.md`
pub(super) const KEY_WAIT: Timer = timer("wait for attestations", 60_000);
// `protocol/docs/mempool.md`
pub(super) const BATCH: Timer = timer("leader's batching", 10);
pub(super) const LINK_BATCH: Timer = timer("link's batching", 4);
// `protocol/docs/subscriptions.md`
pub(super) const PUSH_PAUSE: Timer = timer("pause between pushes", 10);
pub(super) const COALESCING: Timer = timer("coalescing of pushes", 20);
pub(super) const CHANGE_PAUSE: Timer = timer("pause between pushed changes", 100);
pub(super) const HEARTBEAT: Timer = timer("heartbeat of pushes", 8_000);
// `sim/docs/waits.md`
pub(super) const BUSY_POLL: Timer = timer("light node's poll", 250);
pub(super) const GOSSIP_REPAIR: Timer = timer("request for announced gossip", 170);

/// The messages until a new link is usable: three for the handshake, and the greetings.
pub(super) const HANDSHAKE: u32 = 5;

/// A sum of timers, each with the number of times that it may run.
#[derive(Clone, Debug)]
#[must_use]
pub(super) struct Bound {
    message: Duration,
    /// A vote's way to the disk and to the other validators, perhaps through an aggregator.
    vote: Duration,
    terms: Vec<(u32, Timer)>,
}

impl Bound {
    /// An empty bound with the slowest links, disks and signature jobs of `config`.
    pub(super) fn new(config: &RunConfig) -> Self {
        let link = config.link.latency.most();
        let job = u64::from(config.offloading) * SIGNATURES_MICROS;
        let hops = u64::from(config.nodes > 1) + u64::from(config.gathers_from.is_some());
        let vote = config.disk.most() + hops * link;
        Self {
            message: Duration::from_micros(link + job),
            vote: Duration::from_micros(vote),
            terms: Vec::new(),
        }
    }

    /// Adds messages that follow each other.
    pub(super) fn messages(self, count: u32) -> Self {
        let message = Timer("message", self.message);
        self.times(count, message)
    }

    /// Adds blocks that follow each other: a proposal and two rounds of votes each.
    pub(super) fn blocks(self, count: u32) -> Self {
        let block = Timer("block", self.vote * 3);
        self.times(count, block)
    }

    /// Adds view timeouts that have adapted to the network, and their nullify votes.
    pub(super) fn timeouts(self, count: u32) -> Self {
        let timeout = Timer("view timeout", SHORTEST_TIMEOUT.max(self.vote * 8) + self.vote);
        self.times(count, timeout)
    }

    pub(super) fn and(self, timer: Timer) -> Self {
        self.times(1, timer)
    }

    pub(super) fn times(mut self, count: u32, timer: Timer) -> Self {
        match self.terms.iter_mut().find(|(_, known)| *known == timer) {
            Some((sum, _)) => *sum += count,
            None => self.terms.extend((count > 0).then_some((count, timer))),
        }
        self
    }

    /// Returns the sum, with a margin for polling and for the resolution of block time.
    pub(super) fn total(&self) -> Duration {
        let sum: Duration = self.terms.iter().map(|(count, timer)| timer.1 * *count).sum();
        sum + sum / 20 + Duration::from_millis(1)
    }
}

impl fmt::Display for Bound {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:.1?} = ", self.total())?;
        for (count, Timer(name, duration)) in &self.terms {
            write!(formatter, "{count} × {name} ({duration:.1?}) + ")?;
        }
        write!(formatter, "5 % + 1ms")
    }
}
