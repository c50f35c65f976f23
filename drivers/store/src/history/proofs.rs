//! Proofs of rolls that the node no longer remembers, made from the blocks in its journal.

use std::time::{Duration, Instant};

use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::event::Position;
use bitcraps_protocol::receipt::{Material, NoReceipt, Rolls};
use bitcraps_protocol::wire::List;
use redb::{ReadableTable as _, TableError};

use super::replay::{Next, Replay};
use super::store::ROLLS;
use super::{History, HistoryError};

/// How long blocks are executed for one proof: many times what those after a checkpoint take.
const PATIENCE: Duration = Duration::from_secs(30);

/// Why there is no proof of a roll.
#[derive(Debug, PartialEq, Eq)]
pub enum NoBlocks {
    /// History has no such roll.
    NoRoll {
        /// The newest roll of the table that it has.
        newest: Option<u64>,
    },
    /// It was thrown in this block, which the node no longer keeps.
    Removed(u64),
    /// The blocks are here, but prove nothing.
    Unproved(NoReceipt),
    /// Executing the blocks took too long.
    TooSlow,
}

impl History {
    /// What proves a roll. Executes up to a checkpoint's distance of blocks.
    pub fn material(
        &self,
        table: TableId,
        round: Round,
    ) -> Result<Result<Material, NoBlocks>, HistoryError> {
        let height = match self.roll(table, round)? {
            Ok(height) => height,
            Err(newest) => return Ok(Err(NoBlocks::NoRoll { newest })),
        };
        let begins = match self.checkpoint_before(height)? {
            Some((_, position)) => position,
            // All blocks since genesis, or none that come before the roll.
            None => Position(0),
        };
        let mut replay = Replay::new(&self.journal, &self.genesis, begins);
        let validators = self.genesis.validators.iter().map(|card| card.address.peer).collect();
        let validators = List::new(validators).expect("as many as the genesis lists");
        let mut rolls = Rolls::new(validators);
        let until = Instant::now() + PATIENCE;
        let mut why = NoReceipt::Unknown;
        while let Some(next) = replay.next()? {
            match next {
                Next::State { slot, .. } if slot.height.0 >= height && rolls.is_empty() => {
                    return Ok(Err(NoBlocks::Removed(height)));
                }
                // The blocks that settle the roll are missing.
                Next::State { .. } if !rolls.is_empty() => break,
                Next::State { .. } | Next::Checkpoint(..) => {}
                Next::Block(executed) => {
                    let decided = &executed.decided;
                    let header = &decided.block.header;
                    if header.height.0 < height {
                        if Instant::now() > until {
                            return Ok(Err(NoBlocks::TooSlow));
                        }
                        continue;
                    }
                    let finalization = decided.finalization.as_ref();
                    rolls.note(header, &decided.block.body, finalization, replay.state());
                    match rolls.material(table, round) {
                        Ok(material) => return Ok(Ok(material)),
                        Err(none @ (NoReceipt::Unsettled | NoReceipt::Unsigned)) => why = none,
                        Err(none) => return Ok(Err(NoBlocks::Unproved(none))),
                    }
                }
            }
        }
        if rolls.is_empty() {
            Ok(Err(NoBlocks::Removed(height)))
        } else {
            Ok(Err(NoBlocks::Unproved(why)))
        }
    }

    /// The height of the block in which a roll was thrown, or the table's newest roll.
    fn roll(&self, table: TableId, round: Round) -> Result<Result<u64, Option<u64>>, HistoryError> {
        if self.store.facts()?.is_none() {
            return Ok(Err(None));
        }
        self.store.read(|reading| {
            let rolls = match reading.open_table(ROLLS) {
                Err(TableError::TableDoesNotExist(_)) => return Ok(Err(None)),
                rolls => rolls?,
            };
            if let Some(height) = rolls.get((table.0, round.0))? {
                return Ok(Ok(height.value()));
            }
            let newest = rolls.range((table.0, 0)..=(table.0, u64::MAX))?.next_back();
            Ok(Err(newest.transpose()?.map(|(key, _)| key.value().1)))
        })
    }
}
