//! Tells once more what final blocks did, for readers who were away.

use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::{Notice, Position};

use super::replay::{Executed, Next, Replay};
use super::{History, HistoryError};

/// Final blocks from a height on, executed once more.
pub struct Past {
    replay: Replay,
    next: u64,
}

/// What comes next.
pub enum Told {
    /// The notices of the block at this height, in the order in which the node had them.
    Block(u64, Vec<Notice>),
    /// The blocks from the first height to the last are no longer here.
    Missing(u64, u64),
    /// A block that nobody asked for, which the next ones build on.
    Nothing,
}

impl Told {
    /// The height of the last block that this is about.
    pub fn last(&self) -> Option<u64> {
        match self {
            Self::Block(last, _) | Self::Missing(_, last) => Some(*last),
            Self::Nothing => None,
        }
    }
}

impl History {
    /// The blocks from `height` on. Executes up to a checkpoint's distance of blocks before them.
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
    /// What comes next; `None` if the node has not written it yet.
    #[expect(clippy::should_implement_trait, reason = "it can fail, and resume after `None`")]
    pub fn next(&mut self) -> Result<Option<Told>, HistoryError> {
        let told = match self.replay.next()? {
            None => return Ok(None),
            Some(Next::State { slot, .. }) if slot.height.0 >= self.next => {
                let first = std::mem::replace(&mut self.next, slot.height.0 + 1);
                Told::Missing(first, slot.height.0)
            }
            Some(Next::Block(executed)) if executed.decided.block.header.height.0 >= self.next => {
                let height = executed.decided.block.header.height.0;
                self.next = height + 1;
                Told::Block(height, notices(*executed))
            }
            Some(Next::State { .. } | Next::Block(_) | Next::Checkpoint(..)) => Told::Nothing,
        };
        Ok(Some(told))
    }
}

/// What the node said when the block became final, as far as the chain tells.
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
