//! The event queue: a priority queue by time and, at equal times, by order of insertion.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::time::Time;

/// A queue that returns its items by time and, within one microsecond, in the order of insertion.
pub trait Queue<T> {
    /// Adds an item. One in the past is returned next.
    fn push(&mut self, at: Time, item: T);

    /// Adds an item, grouped with others of the same `turn` in its future microsecond. Handling
    /// one node's events together improves cache locality.
    fn push_in_turn(&mut self, at: Time, turn: u16, item: T);

    /// Removes the next item and returns it with its time.
    fn pop(&mut self) -> Option<(Time, T)>;
}

/// Length of a bucket of the ring, in microseconds.
const BUCKET_MICROS: u64 = 64;

/// Number of buckets of the ring. Items within the next 65.5 ms are in it.
const BUCKETS: usize = 1024;

/// Capacity that an empty bucket retains, in items. Without a limit, every bucket ends up as large
/// as the largest burst.
const KEPT_ROOM: usize = 128;

#[derive(Debug)]
struct Entry<T> {
    at: u64,
    /// Its turn in the highest bits, and the number of items added earlier.
    order: u64,
    item: T,
}

/// Number of bits of [`Entry::order`] below the turn: enough for 10^14 items.
const SEQUENCE_BITS: u32 = 48;

/// A calendar queue: a ring of short buckets for the near future, a map for the rest.
#[derive(Debug)]
pub struct Calendar<T> {
    /// Time of the last item that was returned, in microseconds.
    now: u64,
    /// Items added for exactly that time since then. They come after all others of that time, and
    /// sorting them into `current` would be slow.
    at_once: VecDeque<T>,
    /// The current bucket in descending order, so that the next item is at its end.
    current: Vec<Entry<T>>,
    /// Number of the current bucket, counted from time zero.
    bucket: u64,
    ring: Vec<Vec<Entry<T>>>,
    in_ring: usize,
    /// Items beyond the ring, by bucket.
    far: SortedMap<u64, Vec<Entry<T>>>,
    sequence: u64,
    length: usize,
}

impl<T> Default for Calendar<T> {
    fn default() -> Self {
        Self {
            now: 0,
            at_once: VecDeque::new(),
            current: Vec::new(),
            bucket: 0,
            ring: (0..BUCKETS).map(|_| Vec::new()).collect(),
            in_ring: 0,
            far: SortedMap::new(),
            sequence: 0,
            length: 0,
        }
    }
}

impl<T> Calendar<T> {
    /// Returns the number of items.
    pub const fn len(&self) -> usize {
        self.length
    }

    /// Whether the queue is empty.
    pub const fn is_empty(&self) -> bool {
        self.length == 0
    }

    /// Returns all items, in no particular order.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        let rest = self.ring.iter().chain(self.far.values()).flatten();
        self.current.iter().chain(rest).map(|entry| &entry.item).chain(&self.at_once)
    }

    /// Makes the next nonempty bucket the current one.
    fn refill(&mut self) {
        while self.current.is_empty() && self.length > 0 {
            self.bucket = self.next_bucket();
            let slot = (self.bucket % BUCKETS as u64) as usize;
            if self.current.capacity() > KEPT_ROOM {
                self.current = Vec::new();
            }
            std::mem::swap(&mut self.current, &mut self.ring[slot]);
            self.in_ring -= self.current.len();
            self.current.extend(self.far.remove(&self.bucket).into_iter().flatten());
            self.current.sort_unstable_by_key(|entry| Reverse((entry.at, entry.order)));
        }
    }

    fn next_bucket(&self) -> u64 {
        let far = self.far.first_key_value().map(|(bucket, _)| *bucket);
        let near = (self.in_ring > 0).then(|| {
            let mut ahead = (1..=BUCKETS as u64).map(|step| self.bucket + step);
            let filled = |bucket: &u64| !self.ring[(*bucket % BUCKETS as u64) as usize].is_empty();
            ahead.find(filled).expect("the ring holds something")
        });
        near.into_iter().chain(far).min().expect("the queue is not empty")
    }
}

impl<T> Queue<T> for Calendar<T> {
    fn push(&mut self, at: Time, item: T) {
        self.push_in_turn(at, 0, item);
    }

    fn push_in_turn(&mut self, at: Time, turn: u16, item: T) {
        let at = at.as_micros().max(self.now);
        self.length += 1;
        if at == self.now {
            return self.at_once.push_back(item);
        }
        let order = u64::from(turn) << SEQUENCE_BITS | self.sequence;
        let entry = Entry { at, order, item };
        self.sequence += 1;
        let bucket = at / BUCKET_MICROS;
        if bucket == self.bucket {
            // Later ones go towards the front.
            let node = self.current.partition_point(|other| (other.at, other.order) > (at, order));
            self.current.insert(node, entry);
        } else if bucket < self.bucket + BUCKETS as u64 {
            self.ring[(bucket % BUCKETS as u64) as usize].push(entry);
            self.in_ring += 1;
        } else {
            self.far.entry(bucket).or_default().push(entry);
        }
    }

    fn pop(&mut self) -> Option<(Time, T)> {
        let earlier = self.current.last().is_some_and(|entry| entry.at == self.now);
        if !earlier && let Some(item) = self.at_once.pop_front() {
            self.length -= 1;
            return Some((Time::from_micros(self.now), item));
        }
        self.refill();
        let entry = self.current.pop()?;
        self.length -= 1;
        self.now = entry.at;
        Some((Time::from_micros(entry.at), entry.item))
    }
}

/// The same queue with the standard library's heap, as a reference for tests and benchmarks.
#[derive(Debug)]
pub struct Heap<T> {
    heap: BinaryHeap<Reverse<(u64, u16, u64)>>,
    items: VecDeque<Option<T>>,
    first: u64,
}

impl<T> Default for Heap<T> {
    fn default() -> Self {
        Self { heap: BinaryHeap::new(), items: VecDeque::new(), first: 0 }
    }
}

impl<T> Queue<T> for Heap<T> {
    fn push(&mut self, at: Time, item: T) {
        self.push_in_turn(at, 0, item);
    }

    fn push_in_turn(&mut self, at: Time, turn: u16, item: T) {
        self.heap.push(Reverse((at.as_micros(), turn, self.first + self.items.len() as u64)));
        self.items.push_back(Some(item));
    }

    fn pop(&mut self) -> Option<(Time, T)> {
        let Reverse((at, _, sequence)) = self.heap.pop()?;
        let item = self.items[(sequence - self.first) as usize].take();
        while self.items.front().is_some_and(Option::is_none) {
            self.items.pop_front();
            self.first += 1;
        }
        item.map(|item| (Time::from_micros(at), item))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
        fn a_calendar_pops_in_the_order_of_a_binary_heap(
            steps in prop::collection::vec(
                prop_oneof![
                    Just(Some((0, 0))),
                    (0u64..200, 0u16..5).prop_map(Some),
                    (0u64..200_000, 0u16..5).prop_map(Some),
                    (0u64..50_000_000, 0u16..5).prop_map(Some),
                    Just(None),
                    Just(None),
                ],
                0..400,
            ),
        ) {
            let (mut calendar, mut heap) = (Calendar::default(), Heap::default());
            let mut now = Time::ZERO;
            for (index, step) in steps.into_iter().enumerate() {
                match step {
                    Some((delay, turn)) => {
                        let at = Time::from_micros(now.as_micros() + delay);
                        calendar.push_in_turn(at, turn, index);
                        // Items added for the current time come after all earlier ones.
                        heap.push_in_turn(at, if delay == 0 { u16::MAX } else { turn }, index);
                    }
                    None => {
                        let popped = calendar.pop();
                        prop_assert_eq!(popped, heap.pop());
                        now = popped.map_or(now, |(at, _)| at);
                    }
                }
            }
            while let Some(popped) = heap.pop() {
                prop_assert_eq!(calendar.pop(), Some(popped));
            }
            prop_assert!(calendar.is_empty() && calendar.pop().is_none());
        }
    }

    #[test]
    fn item_pushed_into_the_past_pops_next() {
        let mut calendar = Calendar::default();
        calendar.push(Time::from_micros(1_000), 'a');
        calendar.push(Time::from_micros(1_040), 'b');
        assert_eq!(calendar.pop(), Some((Time::from_micros(1_000), 'a')));
        calendar.push(Time::from_micros(1_000), 'c');
        assert_eq!(calendar.pop().map(|(_, item)| item), Some('c'));
        assert_eq!(calendar.len(), 1);
    }
}
