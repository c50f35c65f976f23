//! `GET /v1/tables/{id}/dice`: the dice of a table's rolls, in pages.

use bitcraps_api::RequestError;
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::TableId;
use bitcraps_store::history::TableItem;
use serde::{Deserialize, Serialize};

use super::blocking::spawn_blocking;
use super::reads::reader::Reader;
use super::table_blocks::TableBlocks;

/// The number of blocks and transactions after which a page ends: about a second of work. Each page
/// starts at a checkpoint, so smaller ones would repeat more blocks.
const PAGE_ITEMS: usize = 100_000;

/// A page of a table's rolls.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct TableDiceView {
    /// The first and the last block that were read, or `None` if the table was open in none. Blocks
    /// that the node has pruned, or skipped by a snapshot, are left out.
    pub heights: Option<[u64; 2]>,
    /// The dice of the rolls that those blocks settled, oldest first.
    pub dice: Vec<[u8; 2]>,
    /// The height at which the next page starts, or `None` on the last page.
    pub next: Option<u64>,
}

pub(super) async fn find(
    reader: &Reader<'_>,
    table: TableId,
    from: Height,
) -> Result<TableDiceView, RequestError> {
    let mut blocks = TableBlocks::of(reader, table, from).await?;
    spawn_blocking(move || {
        let mut page = TableDiceView::default();
        let next = blocks.advance(PAGE_ITEMS, &mut |item, _| {
            if let TableItem::Block(Height(height), block) = item {
                page.heights.get_or_insert([height; 2])[1] = height;
                let own = block.1.settled.iter().filter(|(at, ..)| *at == table);
                page.dice.extend(own.map(|(.., dice)| <[u8; 2]>::from(dice.faces())));
            }
            Ok(())
        })?;
        Ok(TableDiceView { next: next.map(|height| height.0), ..page })
    })
    .await
}
