//! The backlog of transactions from which the network counts as congested.
//!
//! The same backlog means a longer wait on slower machines, so the threshold follows the measured
//! throughput: by Little's law, it is the number of transactions that become final within the wait
//! that is acceptable.

use core::time::Duration;

use crate::time::Time;
use crate::wire::limits::BLOCK_TRANSACTIONS;

/// The threshold of a fast network. The backlog includes blocks that are not final yet, so a lower
/// one would keep blocks small.
const MAX_THRESHOLD: usize = BLOCK_TRANSACTIONS;

/// Below this, the fixed cost of blocks would take over.
const MIN_THRESHOLD: usize = BLOCK_TRANSACTIONS / 4;

/// How much longer than on an idle network a transaction may wait. The real wait is about three
/// times as long: nodes admit concurrently, and every client retains its share.
const QUEUEING_DELAY: Duration = Duration::from_millis(300);

/// The wait on an idle network, in views. A shorter queue does not help against slow links.
const IDLE_WAIT_VIEWS: u32 = 4;

/// The shortest time over which throughput is measured, and after which a backlog counts as gone.
const PERIOD: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct Congestion {
    threshold: usize,
    /// The length of a view when there last was no backlog.
    idle_view: Duration,
    /// When a final block last had a backlog of at least [`MIN_THRESHOLD`], including its own
    /// transactions.
    backlog_at: Option<Time>,
    /// When the measurement began, and the transactions finalized since.
    period: Option<(Time, usize)>,
}

impl Congestion {
    pub(super) const fn new() -> Self {
        Self { threshold: MAX_THRESHOLD, idle_view: Duration::ZERO, backlog_at: None, period: None }
    }

    pub(super) const fn threshold(&self) -> usize {
        self.threshold
    }

    /// Records that a block with `executed` transactions is final, and that `ready` executable ones
    /// remain. The latest view took `view`.
    pub(super) fn on_final(&mut self, now: Time, executed: usize, ready: usize, view: Duration) {
        if executed + ready >= MIN_THRESHOLD {
            self.backlog_at = Some(now);
        }
        // Not at once: several blocks can become final before the clients refill the mempool.
        if self.backlog_at.is_none_or(|at| now.since(at) >= PERIOD) {
            *self = Self { idle_view: view, ..Self::new() };
            return;
        }
        let (start, count) =
            self.period.map_or((now, 0), |(start, count)| (start, count + executed));
        let elapsed = now.since(start);
        let is_complete = elapsed >= PERIOD;
        if is_complete {
            let wait = QUEUEING_DELAY + self.idle_view * IDLE_WAIT_VIEWS;
            let served = count as u128 * wait.as_micros() / elapsed.as_micros();
            self.threshold = served.clamp(MIN_THRESHOLD as u128, MAX_THRESHOLD as u128) as usize;
        }
        // While nothing waits, the throughput says nothing about the capacity.
        self.period = (ready > 0).then_some(if is_complete { (now, 0) } else { (start, count) });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VIEW: Duration = Duration::from_millis(250);

    /// Returns the state after an idle view of `view_ms`, and eight views under a backlog.
    fn loaded(view_ms: u64, per_second: usize) -> Congestion {
        let mut congestion = Congestion::new();
        congestion.on_final(Time::ZERO, 1, 0, Duration::from_millis(view_ms));
        for block in 1..=8 {
            congestion.on_final(Time::ZERO + VIEW * block, per_second / 4, 2000, VIEW);
        }
        congestion
    }

    #[test]
    fn threshold_follows_throughput_within_limits() {
        let thresholds = [0, 100, 1400, 10_000].map(|rate| loaded(0, rate).threshold());
        assert_eq!(thresholds, [256, 256, 420, 1024]);
    }

    #[test]
    fn latency_does_not_lower_it() {
        assert_eq!(loaded(125, 1400).threshold(), 1024);
    }

    #[test]
    fn it_resets_a_second_after_the_backlog() {
        let mut congestion = loaded(0, 100);
        let thresholds = [8, 11, 12].map(|views| {
            congestion.on_final(Time::ZERO + VIEW * views, 25, 0, VIEW);
            congestion.threshold()
        });
        assert_eq!(thresholds, [256, 256, 1024]);
    }

    #[test]
    fn pauses_between_bursts_do_not_lower_it() {
        let mut congestion = Congestion::new();
        for burst in 0..4 {
            congestion.on_final(Time::ZERO + VIEW * 32 * burst, 300, 0, VIEW);
        }
        assert_eq!(congestion.threshold(), 1024);
    }
}
