//! Identifies and compares chains by their final blocks. Heights alone are not enough: a sole
//! validator that continues from an older state finalizes other blocks at the same heights.

use std::path::Path;

use bitcraps_protocol::block::{BlockHash, Header, Height};
use bitcraps_protocol::event::{Label, Record};
use bitcraps_protocol::identity::{Epoch, NetworkId};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::time::BlockTime;

use super::{JournalError, Origin, Scanner};

/// The last block of a chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Tip {
    pub(crate) height: Height,
    pub(crate) hash: BlockHash,
    pub(crate) epoch: Epoch,
    pub(crate) time: BlockTime,
}

/// The effect of replacing a journal with another chain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Loss {
    /// The number of the journal's final blocks that the other chain does not lead to.
    pub(crate) blocks: u64,
    /// Whether the two are different branches.
    pub(crate) is_fork: bool,
}

impl Tip {
    pub(crate) const fn genesis(network: NetworkId) -> Self {
        Self { height: Height(0), hash: network, epoch: Epoch(0), time: BlockTime(0) }
    }

    pub(crate) fn of_header(header: &Header) -> Self {
        Self { height: header.height, hash: header.hash(), epoch: header.epoch, time: header.time }
    }

    /// Returns the block that `entry` proves final, if any.
    pub(crate) fn of_entry(entry: &Entry) -> Option<Self> {
        if let Entry::Decided(decided) = entry {
            return Some(Self::of_header(&decided.block.header));
        }
        let Entry::Snapshot(certified) = entry else { return None };
        Some(Self::of_header(&certified.header))
    }

    pub(crate) fn of_record(record: &Record) -> Option<Self> {
        final_height(record)?;
        Self::of_entry(&Entry::from_bytes(&record.bytes).ok()?)
    }

    /// Returns the block of the checkpoint that `record` is, if it is one.
    pub(crate) fn of_checkpoint(record: &Record) -> Option<Self> {
        let (Entry::Base { header, .. } | Entry::BaseInEpoch { header, .. }) =
            Entry::from_bytes(&record.bytes).ok()?
        else {
            return None;
        };
        Some(Self::of_header(&header))
    }

    /// Returns the final block at `height`, if the journal at `directory` has it.
    pub(crate) fn find(
        directory: &Path,
        origin: Origin,
        height: Height,
    ) -> Result<Option<Self>, JournalError> {
        let mut scanner = Scanner::open(directory, origin)?.near(height);
        let record = scanner.find(|record| final_height(record) == Some(height));
        scanner.finish()?;
        Ok(record.as_ref().and_then(Self::of_record))
    }
}

/// Returns the height of the block that `record` proves final, if any.
pub(crate) const fn final_height(record: &Record) -> Option<Height> {
    match record.label {
        Label::Block(height) | Label::Whole(height) => Some(height),
        Label::Plain | Label::Base { .. } => None,
    }
}

/// Returns the final blocks among `records`, by increasing height.
pub(crate) fn tips(records: impl Iterator<Item = Record>) -> impl Iterator<Item = Tip> {
    let mut highest = Height(0);
    records.filter_map(move |record| {
        highest = final_height(&record).filter(|height| *height > highest)?;
        Tip::of_record(&record)
    })
}

impl Loss {
    /// Compares the readable blocks of the journal at `directory` with the `new` ones. Both may
    /// have gaps.
    pub(crate) fn of(
        directory: &Path,
        origin: Origin,
        new: impl Iterator<Item = Tip>,
    ) -> Result<Self, JournalError> {
        let mut scanner = Scanner::open(directory, origin)?;
        let loss = Self::between(tips(scanner.by_ref()), new);
        scanner.finish().map(|()| loss)
    }

    fn between(old: impl Iterator<Item = Tip>, new: impl Iterator<Item = Tip>) -> Self {
        let mut new = new.peekable();
        let mut common = 0;
        let mut loss = Self::default();
        let mut below = None;
        for tip in old {
            while let Some(next) = new.next_if(|next| next.height <= tip.height) {
                below = Some(next);
            }
            if below == Some(tip) {
                common = tip.height.0;
            } else {
                // Block times never decrease along a chain, which reveals a fork inside a gap.
                loss.is_fork |= new.peek().is_some_and(|above| above.time < tip.time)
                    || below
                        .is_some_and(|below| below.height == tip.height || below.time > tip.time);
            }
            loss.blocks = match new.peek() {
                _ if loss.is_fork => tip.height.0 - common,
                Some(_) => 0,
                None => tip.height.0 - below.map_or(0, |below| below.height.0),
            };
        }
        loss
    }
}

/// Returns the height of the newest readable block in the journal at `directory`.
pub fn highest_block(directory: &Path, origin: Origin) -> Result<Height, JournalError> {
    let mut scanner = Scanner::open(directory, origin)?.near(Height(u64::MAX));
    let height = |record: Record| match record.label {
        Label::Base { height, .. } => Some(height),
        Label::Plain | Label::Block(_) | Label::Whole(_) => final_height(&record),
    };
    let highest = scanner.by_ref().filter_map(height).max();
    scanner.finish().map(|()| highest.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::wire::Hash;

    use super::*;

    /// The blocks at `heights` of a branch that left the main one, much later, after block `fork`.
    fn branch(fork: u64, heights: &[u64]) -> impl Iterator<Item = Tip> {
        heights.iter().map(move |&height| {
            let id = if height > fork { height + 100 } else { height };
            let hash = Hash([id as u8; 32]);
            Tip { height: Height(height), hash, epoch: Epoch(0), time: BlockTime(id) }
        })
    }

    #[test]
    fn loss_counts_the_blocks_that_the_new_chain_does_not_lead_to() {
        let cases: [(u64, &[u64], u64, bool); 7] = [
            (9, &[1, 2, 3, 4, 5], 0, false),
            (9, &[1, 2], 2, false),
            (9, &[], 4, false),
            (9, &[1, 8], 0, false),
            (1, &[1, 2], 3, true),
            (3, &[1, 2, 3, 4, 5], 1, true),
            (1, &[1, 8], 3, true),
        ];
        for (fork, new, blocks, is_fork) in cases {
            let loss = Loss::between(branch(fork, &[1, 2, 3, 4]), branch(9, new));
            assert_eq!(loss, Loss { blocks, is_fork }, "{fork} {new:?}");
        }
    }
}
