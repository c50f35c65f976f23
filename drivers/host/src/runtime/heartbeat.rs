//! The heartbeat of a page in a tournament. A locked phone keeps its connection open, and the
//! node's own pings take too long to notice. Heartbeats end here, and never reach the node.

use std::time::{Duration, Instant};

/// No frame of an encrypted link is this short.
pub(super) const FRAME: &[u8] = &[0];
/// The limit per [`WINDOW`]. A page sends five, but they arrive together after an outage.
const MAX_BEATS: u32 = 64;
const WINDOW: Duration = Duration::from_secs(10);

/// The heartbeats on one link.
#[derive(Default)]
pub(crate) struct Heartbeat {
    last: Option<Instant>,
    window_start: Option<Instant>,
    beats: u32,
}

impl Heartbeat {
    /// Returns `false` above the limit. The node then gets the frame, and closes the link for it.
    pub(super) fn record(&mut self, now: Instant) -> bool {
        if self.window_start.is_none_or(|start| now >= start + WINDOW) {
            (self.window_start, self.beats) = (Some(now), 0);
        }
        self.last = Some(now);
        self.beats = self.beats.saturating_add(1);
        self.beats <= MAX_BEATS
    }

    pub(super) const fn last(&self) -> Option<Instant> {
        self.last
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flood_is_refused_until_the_window_ends() {
        let (mut heartbeat, start) = (Heartbeat::default(), Instant::now());
        assert_eq!((0..1_000).filter(|_| heartbeat.record(start)).count(), 64);
        assert!(heartbeat.record(start + WINDOW));
        assert_eq!(heartbeat.last(), Some(start + WINDOW));
    }
}
