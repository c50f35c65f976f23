//! The latest messages of the most recently used rooms.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::collections::VecDeque;

use super::{Room, Words};
use crate::collections::SortedMap;
use crate::identity::PeerId;
use crate::time::BlockTime;

/// Maximum messages retained per room.
pub const LINES: usize = 100;
/// Maximum rooms retained. A new room evicts the least recently used one.
pub const ROOMS: usize = 64;

/// A chat message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// Its author.
    pub from: PeerId,
    /// When it arrived, by this node's wall clock.
    pub at: BlockTime,
    /// Its text.
    pub words: Words,
}

/// At most [`LINES`] messages in each of at most [`ROOMS`] rooms.
#[derive(Clone, Debug)]
pub(super) struct History {
    pub(super) rooms: SortedMap<Room, RoomHistory>,
    /// The total number of messages so far.
    said: u64,
}

#[derive(Clone, Debug, Default)]
pub(super) struct RoomHistory {
    lines: VecDeque<Line>,
    newest: u64,
}

impl History {
    pub(super) const fn new() -> Self {
        Self { rooms: SortedMap::new(), said: 0 }
    }

    pub(super) fn lines(&self, room: Room) -> impl Iterator<Item = &Line> {
        self.rooms.get(&room).into_iter().flat_map(|history| &history.lines)
    }

    pub(super) fn note(&mut self, room: Room, line: Line) {
        if !self.rooms.contains_key(&room) && self.rooms.len() >= ROOMS {
            let silent = self.rooms.iter().min_by_key(|(_, history)| history.newest);
            if let Some(victim) = silent.map(|(room, _)| *room) {
                self.rooms.remove(&victim);
            }
        }
        self.said += 1;
        let history = self.rooms.entry(room).or_default();
        history.newest = self.said;
        if history.lines.len() >= LINES {
            history.lines.pop_front();
        }
        history.lines.push_back(line);
    }
}
