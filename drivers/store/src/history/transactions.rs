//! Finds the block of a transaction by its id.
//!
//! Lookups are rare and ids are random, so a tree of ids would rewrite a page per transaction for
//! little gain. Instead, each block appends one row, and a lookup scans the rows, newest first.

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Effects, TableId, TransactionId};
use redb::{ReadableTable as _, TableError};

use super::store::TRANSACTIONS;
use super::{History, HistoryError};

/// An item is the start of an id, followed by the table that the transaction opened, or 0.
const PREFIX_BYTES: usize = 8;
const ITEM_BYTES: usize = PREFIX_BYTES + size_of::<u32>();

/// Returns the row for a block's transactions.
pub(super) fn row(effects: &Effects) -> Vec<u8> {
    let mut row = Vec::with_capacity(effects.executed.len() * ITEM_BYTES);
    for (id, _, opened) in &effects.executed {
        row.extend_from_slice(&id.0[..PREFIX_BYTES]);
        row.extend_from_slice(&opened.map_or(0, |table| table.0).to_be_bytes());
    }
    row
}

impl History {
    /// Returns the newest indexed block with a transaction whose id starts like `id`, and the table
    /// that it opened. A sender can make two of its own ids collide, so check the block.
    #[doc(hidden)]
    pub fn locate(
        &self,
        id: TransactionId,
    ) -> Result<Option<(Height, Option<TableId>)>, HistoryError> {
        self.store.read(|reading| {
            let rows = match reading.open_table(TRANSACTIONS) {
                Err(TableError::TableDoesNotExist(_)) => return Ok(None),
                rows => rows?,
            };
            for row in rows.iter()?.rev() {
                let (height, items) = row?;
                let mut items = items.value().as_chunks::<ITEM_BYTES>().0.iter();
                if let Some(item) = items.find(|item| item.starts_with(&id.0[..PREFIX_BYTES])) {
                    let table = item.last_chunk().copied().map_or(0, u32::from_be_bytes);
                    return Ok(Some((
                        Height(height.value()),
                        (table > 0).then_some(TableId(table)),
                    )));
                }
            }
            Ok(None)
        })
    }
}
