//! Collects the data for receipts from a journal, without a node or its index. The journal is only
//! read.

use std::path::Path;

use bitcraps_protocol::chain::{Genesis, TableId};
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::event::Position;
use bitcraps_protocol::receipt::{BuildReceiptError, Material, Rolls};
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::List;

use super::HistoryError;
use super::replay::{Next, Replay};
use crate::journal::newest_before;

/// One pass over a journal's rolls, oldest first.
pub struct StoredRolls<'a> {
    genesis: &'a Genesis,
    replay: Replay,
    rolls: Rolls,
}

impl<'a> StoredRolls<'a> {
    /// Starts at the last checkpoint before the block time `since`.
    pub fn new(
        directory: &Path,
        genesis: &'a Genesis,
        since: BlockTime,
    ) -> Result<Self, HistoryError> {
        Ok(Self::at(directory, genesis, newest_before(directory, &|block| block.time < since)?))
    }

    /// Starts at the checkpoint at `position`.
    pub(super) fn at(directory: &Path, genesis: &'a Genesis, position: Position) -> Self {
        Self {
            genesis,
            replay: Replay::new(directory, genesis, position),
            rolls: no_rolls(genesis),
        }
    }

    /// Executes blocks until they prove a roll. Returns `None` if the table closes or the journal
    /// ends before that.
    pub fn material(
        &mut self,
        table: TableId,
        round: Round,
    ) -> Result<Option<Material>, HistoryError> {
        loop {
            let state = self.replay.state();
            let has_closed = table < state.meta().next_table && state.table(table).is_none();
            match self.rolls.material(table, round) {
                Ok(material) => return Ok(Some(material)),
                Err(BuildReceiptError::Unknown) if has_closed => return Ok(None),
                Err(_) => {}
            }
            match self.replay.next()? {
                None => return Ok(None),
                // The blocks before this state are missing.
                Some(Next::State { .. }) => self.rolls = no_rolls(self.genesis),
                Some(Next::Checkpoint(..)) => {}
                Some(Next::Block(executed)) => {
                    let (block, finalization) =
                        (&executed.decided.block, executed.decided.finalization.as_ref());
                    self.rolls.note(&block.header, &block.body, finalization, self.replay.state());
                }
            }
        }
    }
}

fn no_rolls(genesis: &Genesis) -> Rolls {
    let validators = genesis.validators.iter().map(|card| card.address.peer).collect();
    Rolls::new(List::new(validators).expect("as many as the genesis lists"))
}
