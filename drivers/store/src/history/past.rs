//! Replays the notices of past blocks, for clients that reconnect.

use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::{Notice, Position};

use super::replay::{Executed, Next, Replay};
use super::{History, HistoryError};

/// A replay of the final blocks from a given height.
pub struct Past {
    replay: Replay,
    next: u64,
}

/// An item of a [`Past`] replay.
pub enum PastItem {
    /// The notices of the block at this height, in their original order.
    Block(u64, Vec<Notice>),
    /// The blocks in this inclusive range are no longer available.
    Missing(u64, u64),
    /// An item before the requested height, which later blocks build on.
    Nothing,
}

impl PastItem {
    /// Returns the height of the last block that this item covers.
    pub fn last(&self) -> Option<u64> {
        match self {
            Self::Block(last, _) | Self::Missing(_, last) => Some(*last),
            Self::Nothing => None,
        }
    }
}

impl History {
    /// Replays from `height`, after executing up to one checkpoint interval of earlier blocks.
    pub fn past(&self, height: u64) -> Result<Past, HistoryError> {
        let begins = match self.store.facts()? {
            Some(_) => self.checkpoint_before(height)?,
            None => None,
        };
        let position = begins.map_or(Position(0), |(_, position)| position);
        Ok(Past { replay: Replay::new(&self.journal, &self.genesis, position), next: height })
    }
}

impl Past {
    /// Returns the next item, or `None` if the node has not written it yet.
    #[expect(clippy::should_implement_trait, reason = "it can fail, and resume after `None`")]
    pub fn next(&mut self) -> Result<Option<PastItem>, HistoryError> {
        let item = match self.replay.next()? {
            None => return Ok(None),
            Some(Next::State { slot, .. }) if slot.height.0 >= self.next => {
                let first = std::mem::replace(&mut self.next, slot.height.0 + 1);
                PastItem::Missing(first, slot.height.0)
            }
            Some(Next::Block(executed)) if executed.decided.block.header.height.0 >= self.next => {
                let height = executed.decided.block.header.height.0;
                self.next = height + 1;
                PastItem::Block(height, notices(*executed))
            }
            Some(Next::State { .. } | Next::Block(_) | Next::Checkpoint(..)) => PastItem::Nothing,
        };
        Ok(Some(item))
    }
}

/// Reconstructs the notices of a block's finalization, as far as the chain determines them.
fn notices(executed: Executed) -> Vec<Notice> {
    let header = &executed.decided.block.header;
    let height: Height = header.height;
    let finalized = Notice::Finalized {
        height,
        view: header.view,
        hash: header.hash(),
        time: header.time,
        transactions: executed.effects.executed.len() as u32,
    };
    let settled = executed.effects.settled.into_iter();
    let settled = settled.map(|(table, round, dice)| Notice::Settled { table, round, dice });
    [finalized].into_iter().chain(settled).collect()
}
