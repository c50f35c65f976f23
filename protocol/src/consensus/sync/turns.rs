//! Decides how long block sync stays with one neighbour.
//!
//! Neighbours take turns, and one that is much faster than its predecessor gets a much longer turn.
//! Only relative speed counts and no request is cancelled, so equally slow links lose nothing.

use core::mem;
use core::time::Duration;

use crate::link::LinkId;

/// The limits of a turn, in time spent waiting for responses.
const MIN_TURN: Duration = Duration::from_secs(1);
const MAX_TURN: Duration = Duration::from_secs(120);
/// The turn of a neighbour that is twice as fast as its predecessor, as a multiple of that one's.
const FAST_TURN_FACTOR: u32 = 8;

#[derive(Clone, Debug)]
pub(super) struct Turns {
    link: Option<LinkId>,
    current: Transfer,
    previous: Transfer,
}

#[derive(Clone, Copy, Debug)]
struct Transfer {
    waited: Duration,
    bytes: u128,
}

impl Transfer {
    const NONE: Self = Self { waited: Duration::ZERO, bytes: 0 };
}

impl Turns {
    pub(super) const fn new() -> Self {
        Self { link: None, current: Transfer::NONE, previous: Transfer::NONE }
    }

    /// Whether any request has ended.
    pub(super) const fn have_begun(&self) -> bool {
        self.link.is_some()
    }

    /// Records a request that has ended.
    pub(super) fn record(&mut self, link: LinkId, waited: Duration) {
        if self.link.replace(link) != Some(link) {
            let mut ended = mem::replace(&mut self.current, Transfer::NONE);
            // Consecutive failures count as one turn.
            if ended.bytes == 0 && self.previous.bytes == 0 {
                ended.waited += self.previous.waited;
            }
            self.previous = ended;
        }
        self.current.waited += waited;
    }

    /// Counts a valid block of the last response.
    pub(super) const fn add_bytes(&mut self, bytes: usize) {
        self.current.bytes += bytes as u128;
    }

    /// Whether the neighbour of the last request has used up its turn.
    pub(super) fn is_over(&self) -> bool {
        let Self { current, previous, .. } = self;
        // Compares the two rates by cross-multiplying, because a wait may be zero.
        let is_fast = current.bytes * previous.waited.as_micros()
            > 2 * previous.bytes * current.waited.as_micros();
        let turn = if is_fast { previous.waited * FAST_TURN_FACTOR } else { MIN_TURN };
        current.waited >= turn.clamp(MIN_TURN, MAX_TURN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of responses in one turn.
    fn turn(turns: &mut Turns, link: u64, millis: u64, bytes: usize) -> Option<u32> {
        (1..1_000).find(|_| {
            turns.record(LinkId(link), Duration::from_millis(millis));
            turns.add_bytes(bytes);
            turns.is_over()
        })
    }

    #[test]
    fn a_fast_neighbour_gets_most_of_the_time() {
        let mut turns = Turns::new();
        for _ in 0..3 {
            assert_eq!(turn(&mut turns, 1, 100, 500), Some(10));
            assert_eq!(turn(&mut turns, 2, 100, 40_000), Some(80));
        }
    }

    #[test]
    fn a_slow_neighbour_gets_most_of_the_time_among_silent_ones() {
        let mut turns = Turns::new();
        (1..=3).for_each(|link| turns.record(LinkId(link), Duration::from_secs(2)));
        assert_eq!(turn(&mut turns, 4, 4_000, 500), Some(12));
    }
}
