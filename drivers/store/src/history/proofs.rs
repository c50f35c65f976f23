//! Rebuilds the proofs of rolls that are no longer in memory from the blocks in the journal.

use std::time::{Duration, Instant};

use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::event::Position;
use bitcraps_protocol::receipt::{BuildReceiptError, Material, Rolls};
use bitcraps_protocol::wire::List;
use redb::{ReadableTable as _, TableError};

use super::replay::{Next, Replay};
use super::store::ROLLS;
use super::stored_rolls::StoredRolls;
use super::{History, HistoryError};

/// The time limit for one proof: many times what replaying a checkpoint interval takes.
const PROOF_TIMEOUT: Duration = Duration::from_secs(30);

/// The reason why a roll has no proof.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoBlocks {
    /// The history has no such roll.
    #[error("the history has no such roll")]
    NoRoll {
        /// The table's newest indexed roll.
        newest: Option<u64>,
    },
    /// The roll's block, at this height, was pruned.
    #[error("the roll's block {0} was pruned")]
    Removed(u64),
    /// The blocks are available but do not prove the roll.
    #[error(transparent)]
    Unproved(BuildReceiptError),
    /// Executing the blocks timed out.
    #[error("replaying the roll's blocks timed out")]
    TooSlow,
}

impl History {
    /// Collects the material that proves a roll. Executes up to one checkpoint interval of blocks.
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
            // The journal has either all blocks since genesis or none before the roll.
            None => Position(0),
        };
        let mut replay = Replay::new(&self.journal, &self.genesis, begins);
        let validators = self.genesis.validators.iter().map(|card| card.address.peer).collect();
        let validators = List::new(validators).expect("as many as the genesis lists");
        let mut rolls = Rolls::new(validators);
        let until = Instant::now() + PROOF_TIMEOUT;
        let mut why = BuildReceiptError::Unknown;
        while let Some(next) = replay.next_unchecked()? {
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
                    replay.check()?;
                    let finalization = decided.finalization.as_ref();
                    rolls.note(header, &decided.block.body, finalization, replay.state());
                    match rolls.material(table, round) {
                        Ok(material) => return Ok(Ok(material)),
                        Err(
                            none @ (BuildReceiptError::Unsettled | BuildReceiptError::Unsigned),
                        ) => why = none,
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

    /// Begins one pass over a roll and those after it. Returns `None` if the index lacks that roll.
    pub fn rolls_from(
        &self,
        table: TableId,
        round: Round,
    ) -> Result<Option<StoredRolls<'_>>, HistoryError> {
        let Ok(height) = self.roll(table, round)? else { return Ok(None) };
        let begins = self.checkpoint_before(height)?.map_or(Position(0), |(_, position)| position);
        Ok(Some(StoredRolls::at(&self.journal, &self.genesis, begins)))
    }

    /// Returns the height of a roll's block, or else the table's newest roll.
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
