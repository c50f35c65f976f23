//! A cache of recent messages, for peers that request them.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::vec::Vec;

use bytes::Bytes;

use super::message::{MessageId, Tree};
use crate::collections::{SortedMap, SortedSet};
use crate::identity::PeerId;
use crate::mesh::{Lane, Serial};
use crate::time::Time;

/// Overhead counted per cached message, in bytes; it bounds the number of small messages.
const MESSAGE_COST_BYTES: usize = 128;

/// A cached message.
#[derive(Clone, Debug)]
pub(super) struct Cached {
    /// The encoded packet.
    pub(super) packet: Bytes,
    pub(super) lane: Lane,
    pub(super) tree: Tree,
    pub(super) author: Option<PeerId>,
    pub(super) serial: Option<Serial>,
    pub(super) at: Time,
}

/// Holds at most `most_bytes`, or one message. The oldest are evicted first.
#[derive(Clone, Debug)]
pub(super) struct Cache {
    most_bytes: usize,
    bytes: usize,
    /// Each message with its insertion sequence number ("turn").
    messages: SortedMap<MessageId, (u64, Cached)>,
    turns: SortedMap<u64, MessageId>,
    next_turn: u64,
    /// The series, number and turn of each message that can become obsolete.
    serials: SortedSet<(u8, u64, u64)>,
}

impl Cache {
    pub(super) const fn new(most_bytes: usize) -> Self {
        Self {
            most_bytes,
            bytes: 0,
            messages: SortedMap::new(),
            turns: SortedMap::new(),
            next_turn: 0,
            serials: SortedSet::new(),
        }
    }

    pub(super) fn insert(&mut self, id: MessageId, cached: Cached) {
        self.forget(id);
        let turn = self.next_turn;
        self.next_turn += 1;
        self.bytes += cached.packet.len() + MESSAGE_COST_BYTES;
        if let Some(Serial { series, number }) = cached.serial {
            self.serials.insert((series, number, turn));
        }
        self.turns.insert(turn, id);
        self.messages.insert(id, (turn, cached));
        while self.bytes > self.most_bytes && self.messages.len() > 1 {
            let Some(oldest) = self.turns.first_key_value().map(|(_, id)| *id) else { break };
            self.forget(oldest);
        }
    }

    #[cfg(any(test, feature = "fuzzing"))]
    pub(super) const fn held(&self) -> usize {
        self.bytes
    }

    pub(super) fn get(&self, id: MessageId) -> Option<&Cached> {
        self.messages.get(&id).map(|(_, cached)| cached)
    }

    /// All messages, the newest first.
    pub(super) fn newest(&self) -> impl Iterator<Item = (MessageId, &Cached)> {
        self.turns.values().rev().filter_map(|id| Some((*id, self.get(*id)?)))
    }

    /// Drops messages of `series` before `below`.
    pub(super) fn pass(&mut self, series: u8, below: u64) {
        let past = self.serials.range((series, 0, 0)..(series, below, 0));
        let past: Vec<MessageId> = past.map(|(_, _, turn)| self.turns[turn]).collect();
        past.into_iter().for_each(|id| self.forget(id));
    }

    fn forget(&mut self, id: MessageId) {
        let Some((turn, cached)) = self.messages.remove(&id) else { return };
        self.bytes -= cached.packet.len() + MESSAGE_COST_BYTES;
        self.turns.remove(&turn);
        if let Some(Serial { series, number }) = cached.serial {
            self.serials.remove(&(series, number, turn));
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;
    use alloc::vec::Vec;

    use super::*;
    use crate::mesh::Attempt;

    fn id(number: u64) -> MessageId {
        MessageId::of(Attempt(0), &number.to_le_bytes())
    }

    fn cached(number: u64, bytes: usize) -> Cached {
        Cached {
            packet: Bytes::from(vec![0; bytes]),
            lane: Lane::Votes,
            tree: Tree::of(None),
            author: None,
            serial: Some(Serial { series: (number % 2) as u8, number }),
            at: Time::ZERO,
        }
    }

    fn held(cache: &Cache) -> Vec<MessageId> {
        cache.newest().map(|(id, _)| id).collect()
    }

    #[test]
    fn full_cache_evicts_oldest_but_keeps_one_entry() {
        let mut cache = Cache::new(1000);
        (0..20).for_each(|number| cache.insert(id(number), cached(number, 122)));
        assert_eq!(held(&cache), [id(19), id(18), id(17), id(16)]);
        cache.insert(id(20), cached(20, 5000));
        assert_eq!(held(&cache), [id(20)]);
        cache.insert(id(20), cached(20, 10));
        assert_eq!(cache.bytes, 138);
    }

    #[test]
    fn obsolete_messages_are_evicted() {
        let mut cache = Cache::new(10_000);
        (0..8).for_each(|number| cache.insert(id(number), cached(number, 10)));
        cache.pass(1, 6);
        assert_eq!(held(&cache), [7, 6, 4, 2, 0].map(id));
        assert_eq!(cache.bytes, 5 * 138);
    }
}
