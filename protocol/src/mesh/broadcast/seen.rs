//! Deduplication of gossip messages, so that each is delivered once.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::boxed::Box;
use core::mem;
use core::time::Duration;

use super::message::{BodyDigest, Hops, MessageId};
use crate::collections::{Entry, SortedMap};
use crate::mesh::Attempt;
use crate::time::Time;

/// Remembers at least the newest `generation` messages and at most twice as many.
#[derive(Clone, Debug)]
pub(super) struct Seen {
    generation: usize,
    /// The minimum interval between the first two accepted attempts at one message, because relays
    /// can forge attempts. It grows by half each time, more slowly than the backoff of honest
    /// retransmissions.
    pause: Duration,
    newer: SortedMap<BodyDigest, Sight>,
    older: SortedMap<BodyDigest, Sight>,
}

/// The upper bound on that interval.
const MOST_PAUSE: Duration = Duration::from_secs(3);

/// Maximum memory per message, in bytes.
pub(in crate::mesh) const SIGHT_BYTES: usize = size_of::<(BodyDigest, Sight, [u64; 4])>();

/// The state stored for one message.
#[derive(Clone, Debug)]
struct Sight {
    /// When an attempt was last accepted.
    at: Time,
    /// The minimum time until the next one, in microseconds.
    pause: u32,
    /// The hops of the last accepted attempt.
    hops: Hops,
    first: Attempt,
    /// A bitmap of all attempts; allocated only in the rare case that there is more than one.
    attempts: Option<Box<[u64; 4]>>,
}

/// Whether a message is new.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Novelty {
    /// It is new and to be delivered.
    News,
    /// Another attempt at the same message was accepted too recently.
    TooSoon,
    /// It is a duplicate.
    Known,
}

impl Seen {
    pub(super) const fn new(generation: usize, pause: Duration) -> Self {
        Self { generation, pause, newer: SortedMap::new(), older: SortedMap::new() }
    }

    /// Records a message that arrived after `hops`.
    pub(super) fn note(&mut self, now: Time, id: MessageId, hops: Hops) -> Novelty {
        let novelty = self.record(now, id, hops);
        // A duplicate moves its message to the newer generation, and may fill that too.
        self.rotate_generations();
        novelty
    }

    fn record(&mut self, now: Time, id: MessageId, hops: Hops) -> Novelty {
        let sight = match self.newer.entry(id.body) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => match self.older.remove(&id.body) {
                Some(recalled) => place.insert(recalled),
                None => {
                    let pause = micros(self.pause);
                    place.insert(Sight { at: now, pause, hops, first: id.attempt, attempts: None });
                    return Novelty::News;
                }
            },
        };
        if !sight.insert(id.attempt) {
            return Novelty::Known;
        }
        if now.since(sight.at) < Duration::from_micros(sight.pause.into()) {
            return Novelty::TooSoon;
        }
        (sight.at, sight.hops) = (now, hops);
        sight.pause = (sight.pause / 2 * 3).min(micros(MOST_PAUSE));
        Novelty::News
    }

    #[cfg(any(test, feature = "fuzzing"))]
    pub(super) fn held(&self) -> usize {
        (self.newer.len() + self.older.len()) * SIGHT_BYTES
    }

    /// Forgets all attempts at a message.
    pub(super) fn forget(&mut self, id: MessageId) {
        self.newer.remove(&id.body);
        self.older.remove(&id.body);
    }

    /// Whether this attempt at a message was seen.
    pub(super) fn contains(&self, id: MessageId) -> bool {
        self.find(id.body).is_some_and(|sight| sight.contains(id.attempt))
    }

    /// The hops of a message's last accepted attempt.
    pub(super) fn hops(&self, id: MessageId) -> Option<Hops> {
        Some(self.find(id.body)?.hops)
    }

    fn find(&self, body: BodyDigest) -> Option<&Sight> {
        self.newer.get(&body).or_else(|| self.older.get(&body))
    }

    fn rotate_generations(&mut self) {
        if self.newer.len() >= self.generation {
            self.older = mem::take(&mut self.newer);
        }
    }
}

fn micros(pause: Duration) -> u32 {
    u32::try_from(pause.as_micros()).expect("pauses are seconds at most")
}

impl Sight {
    fn contains(&self, attempt: Attempt) -> bool {
        let Attempt(number) = attempt;
        let is_among = |all: &[u64; 4]| all[usize::from(number) / 64] >> (number % 64) & 1 == 1;
        attempt == self.first || self.attempts.as_deref().is_some_and(is_among)
    }

    /// Adds an attempt; returns whether it was new.
    fn insert(&mut self, attempt: Attempt) -> bool {
        if self.contains(attempt) {
            return false;
        }
        let Attempt(number) = attempt;
        self.attempts.get_or_insert_default()[usize::from(number) / 64] |= 1 << (number % 64);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(attempt: u8, number: u8) -> MessageId {
        MessageId::of(Attempt(attempt), &[number])
    }

    #[test]
    fn recent_ids_are_kept_in_at_most_two_generations() {
        let mut seen = Seen::new(4, Duration::ZERO);
        let mut note = |id| seen.note(Time::ZERO, id, Hops(0));
        for number in 0..100u8 {
            assert_eq!(note(id(0, number)), Novelty::News);
            for recent in number.saturating_sub(3)..=number {
                assert_eq!(note(id(0, recent)), Novelty::Known);
            }
        }
        assert_eq!(note(id(0, 0)), Novelty::News, "forgotten");
        assert_eq!(note(id(1, 99)), Novelty::News, "another attempt is another message");
        assert!(seen.newer.len() + seen.older.len() <= 8);
    }

    #[test]
    fn repeating_old_messages_does_not_grow_the_generations() {
        let mut seen = Seen::new(4, Duration::ZERO);
        for newest in 0..100 {
            for number in 0..=newest {
                seen.note(Time::ZERO, id(0, number), Hops(0));
                assert!(seen.newer.len() + seen.older.len() <= 8, "after {newest} messages");
            }
        }
    }

    #[test]
    fn attempts_in_quick_succession_count_once() {
        let mut seen = Seen::new(4, Duration::from_millis(100));
        let mut note = |millis: u64, attempt| {
            seen.note(Time::from_micros(millis * 1000), id(attempt, 1), Hops(0))
        };
        assert_eq!(note(0, 0), Novelty::News);
        assert_eq!(note(99, 1), Novelty::TooSoon);
        assert_eq!(note(100, 2), Novelty::News);
        assert_eq!(note(249, 3), Novelty::TooSoon);
        assert_eq!(note(300, 3), Novelty::Known);
        assert_eq!(note(300, 4), Novelty::News);
    }
}
