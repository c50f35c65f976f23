//! `GET /v1/tables/{id}/hands`: the hands of a table as a hand file, produced while it is read.

use bitcraps_api::{CauseCode, Code, RequestError};
use bitcraps_practice::hands;
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::TableId;
use bitcraps_store::history::TableItem;
use bytes::Bytes;

use super::answer::{ErrorBody, json_line};
use super::blocking::spawn_blocking;
use super::hands::Hands;
use super::reads::reader::Reader;
use super::table_blocks::TableBlocks;

/// The number of blocks and transactions whose lines are sent together.
const BATCH_ITEMS: usize = 1024;

/// The hands of a table, from its opening to the latest finalized block at the time of the
/// request. If an error occurs midway, the last line is an error body, which is never a valid line
/// of a hand file.
pub struct HandFile {
    /// `None` once all blocks are processed.
    export: Option<Export>,
}

struct Export {
    blocks: TableBlocks,
    hands: Hands,
}

impl HandFile {
    /// Starts exporting the hands of `table`, which may be closed.
    pub(super) async fn of(reader: &Reader<'_>, table: TableId) -> Result<Self, RequestError> {
        let blocks = TableBlocks::of(reader, table, Height(0)).await?;
        Ok(Self { export: Some(Export { blocks, hands: Hands::new(table) }) })
    }

    /// Returns the next lines. Not cancel-safe.
    pub(super) async fn next(&mut self) -> Option<Bytes> {
        loop {
            let export = self.export.take()?;
            let text;
            (self.export, text) = match spawn_blocking(move || export.advance()).await {
                Ok(batch) => batch,
                Err(error) => return Some(json_line(&ErrorBody { error })),
            };
            if !text.is_empty() {
                return Some(text.into());
            }
        }
    }
}

impl Export {
    /// Returns the lines of the next batch of blocks, and the export unless it is complete.
    fn advance(mut self) -> Result<(Option<Self>, Vec<u8>), RequestError> {
        let mut lines = Vec::new();
        let next = self.blocks.advance(BATCH_ITEMS, &mut |item, state| match item {
            TableItem::Block(_, block) => {
                lines.extend(self.hands.apply(&block.0, &block.1, state)?);
                Ok(())
            }
            TableItem::Missing(height) => {
                let message = format!("this node does not keep block {height}: ask another one");
                Err(RequestError::new(Code::NotFound, CauseCode::BLOCKS_MISSING, message))
            }
            TableItem::Nothing => Ok(()),
        })?;
        if next.is_none() {
            lines.extend(self.hands.finish());
        }
        Ok((next.map(|_| self), lines.into_iter().flat_map(hands::line).collect()))
    }
}
