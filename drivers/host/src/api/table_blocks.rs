//! Replays the blocks of one table in batches, for the routes that derive something from them.

use std::time::Duration;

use bitcraps_api::{CauseCode, Code, RequestError};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{State, TableId};
use bitcraps_store::history::{TableItem, TableReplay};

use super::ask;
use super::blocking::spawn_blocking;
use super::reads::reader::Reader;

/// The longest wait for the index, without which the replay starts at the oldest block.
const INDEX_WAIT: Duration = Duration::from_secs(5);

/// The blocks of a table, up to the latest final one at the time of the request.
pub(super) struct TableBlocks {
    replay: TableReplay,
    end: Height,
}

impl TableBlocks {
    /// Starts at the height `from`, or where `table` opens. The table may have closed.
    pub(super) async fn of(
        reader: &Reader<'_>,
        table: TableId,
        from: Height,
    ) -> Result<Self, RequestError> {
        let find = reader.query(|node| (node.state().meta().next_table, node.header().height));
        let (next_table, end) = find.await?;
        check_has_existed(table, next_table)?;
        let history = reader.handle.history().ok_or_else(RequestError::halted)?;
        history.catch_up_within(end.0, INDEX_WAIT).await;
        // The latest block may not have reached the files yet, and this waits for it.
        ask::blocks(reader.handle, end).await?;
        let from = from.min(end.next());
        spawn_blocking(move || Ok(Self { replay: history.table_replay(table, from)?, end })).await
    }

    /// Executes the next blocks, and passes each to `visit` with the state after it. It stops once it
    /// has executed about `items` blocks and transactions. Returns the next height, unless it is done.
    pub(super) fn advance(
        &mut self,
        items: usize,
        visit: &mut dyn FnMut(TableItem, &State) -> Result<(), RequestError>,
    ) -> Result<Option<Height>, RequestError> {
        let limit = self.replay.work() + items;
        while self.replay.work() < limit && !self.is_done() {
            visit(self.replay.next()?, self.replay.state())?;
        }
        self.replay.check()?;
        Ok((!self.is_done()).then(|| self.replay.height().next()))
    }

    fn is_done(&self) -> bool {
        self.replay.height() >= self.end || self.replay.has_closed()
    }
}

pub(super) fn check_has_existed(table: TableId, next_table: TableId) -> Result<(), RequestError> {
    if table > TableId(0) && table < next_table {
        return Ok(());
    }
    let message = format!("there has never been a table {}", table.0);
    Err(RequestError::new(Code::NotFound, CauseCode::NO_SUCH_TABLE.with(table.0), message))
}
