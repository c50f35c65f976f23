//! Records of the journal as their keeper sees them, and how far they are durable.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::block::Height;

/// A record's place in the journal: one total order, counted from 0.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Position(pub u64);

/// What a node must still know after a crash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// What its keeper must know of it.
    pub label: Label,
    /// Its content, in the core's own encoding.
    pub bytes: Bytes,
}

/// What the keeper of a journal must know of a record without reading it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Label {
    /// Nothing.
    Plain,
    /// It is the decided block at this height, which will be asked for under [`RecordKey::Block`].
    Block(Height),
    /// A start may begin to read here, without what is before, once the snapshot of this height is
    /// whole. Blocks that are before are still asked for.
    Base {
        /// The height of the newest final block at this place.
        height: Height,
        /// Whether that block is the last one before this record; otherwise its state was fetched,
        /// and the blocks below it may not be here.
        follows: bool,
    },
    /// The last record of the snapshot of the state at this height.
    Whole(Height),
}

/// What the driver must be able to find again in its journal without holding it in memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RecordKey {
    /// The decided block at this height.
    Block(Height),
}

/// Hands out positions and remembers how far the journal is durable.
#[derive(Debug, Default)]
pub struct Journal {
    next: u64,
    durable: u64,
}

impl Journal {
    /// A journal that already holds `records` records, all durable.
    pub const fn holding(records: u64) -> Self {
        Self { next: records, durable: records }
    }

    /// The position of the next record.
    pub const fn append(&mut self) -> Position {
        let position = Position(self.next);
        self.next += 1;
        position
    }

    /// Everything up to `position` is durable. What was never appended cannot be.
    pub fn persisted(&mut self, position: Position) {
        assert!(position.0 < self.next, "only what was appended becomes durable");
        self.durable = self.durable.max(position.0 + 1);
    }

    /// Whether the record at `position` is durable.
    pub const fn is_durable(&self, position: Position) -> bool {
        position.0 < self.durable
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_durable_record_implies_every_earlier_one() {
        let mut journal = Journal::holding(3);
        let (first, second, third) = (journal.append(), journal.append(), journal.append());
        assert_eq!(first, Position(3));
        journal.persisted(second);
        assert!(journal.is_durable(first) && journal.is_durable(second));
        assert!(!journal.is_durable(third));
    }
}
