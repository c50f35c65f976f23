//! Replays the blocks in which one table was open. That costs those blocks, and at most one
//! checkpoint interval before them.

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Body, Effects, State, TableId};

use super::entry::{EntryKind, Owner};
use super::pages::{book, entry};
use super::replay::{Next, Replay};
use super::store::ENTRIES;
use super::{History, HistoryError};
use crate::journal::newest_before;

/// A replay of one table's blocks.
pub struct TableReplay {
    replay: Replay,
    table: TableId,
    /// The first block that is returned, if the table has opened by then.
    from: Height,
    work: usize,
}

/// An item of a [`TableReplay`].
pub enum TableItem {
    /// A block in which the table was open for some time.
    Block(Height, Box<(Body, Effects)>),
    /// The journal lacks some of the table's blocks, up to this one.
    Missing(Height),
    /// An item before those.
    Nothing,
}

impl History {
    /// Replays the blocks of `table` from the height `from` on.
    pub fn table_replay(&self, table: TableId, from: Height) -> Result<TableReplay, HistoryError> {
        // The index only saves time here: without it, the replay looks for the opening itself.
        let from = from.max(self.opening(table).unwrap_or_default());
        let position = newest_before(&self.journal, &|block| block.height < from)?;
        let replay = Replay::new(&self.journal, &self.genesis, position);
        Ok(TableReplay { replay, table, from, work: 0 })
    }

    /// Returns a height that is not above the block in which `table` opened.
    fn opening(&self, table: TableId) -> Result<Height, HistoryError> {
        self.store.read(|reading| {
            let bank = book(reading, Owner::Bank(table.0))?;
            let Some(bank) = bank.filter(|bank| bank.entries > 0) else { return Ok(Height(0)) };
            let (_, first) = entry(&reading.open_table(ENTRIES)?, &bank, 1)?;
            Ok(Height(match first.what {
                EntryKind::Opened => first.height,
                EntryKind::Carried { missing: Some((lowest, _)) } => lowest,
                _ => 0,
            }))
        })
    }
}

impl TableReplay {
    /// Returns the state after the last item.
    pub const fn state(&self) -> &State {
        self.replay.state()
    }

    /// Returns the height of that state.
    pub const fn height(&self) -> Height {
        self.replay.tip().0.height
    }

    /// Returns the number of blocks and transactions so far, without those that led up to its start.
    pub const fn work(&self) -> usize {
        self.work
    }

    /// Returns whether the table has closed by then.
    pub fn has_closed(&self) -> bool {
        self.has_opened() && self.state().table(self.table).is_none()
    }

    fn has_opened(&self) -> bool {
        self.table < self.state().meta().next_table
    }

    /// Returns the next item, which must exist. Publish nothing of it before a [`check`](Self::check).
    #[expect(clippy::should_implement_trait, reason = "it has no end, and can fail")]
    pub fn next(&mut self) -> Result<TableItem, HistoryError> {
        let next = self.replay.next_unchecked()?.ok_or_else(|| {
            HistoryError::Journal(format!("block {} cannot be read", self.height().next()))
        })?;
        let height = self.height();
        if let Next::Block(block) = &next
            && height >= self.from
        {
            self.work += 1 + block.body.transactions.len();
        }
        Ok(match next {
            _ if height < self.from || !self.has_opened() => TableItem::Nothing,
            Next::Block(block) => TableItem::Block(height, Box::new((block.body, block.effects))),
            Next::State { .. } if height > Height(0) => TableItem::Missing(height),
            Next::State { .. } | Next::Checkpoint(..) => TableItem::Nothing,
        })
    }

    /// Compares the state root with the last block's header, which confirms all items so far.
    pub fn check(&mut self) -> Result<(), HistoryError> {
        self.replay.check()
    }
}
