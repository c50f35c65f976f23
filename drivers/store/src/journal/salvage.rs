//! Extracts the chain from a journal that may be damaged: its final blocks, ends of epochs and
//! snapshots, in an order that replays. Backups and repairs both store this.
//!
//! Where a block is missing, the chain continues at the next intact snapshot, which is recorded like
//! a downloaded one. Votes are omitted.

use std::collections::VecDeque;

use bitcraps_protocol::block::{BlockHash, Height};
use bitcraps_protocol::chain::{Part, State};
use bitcraps_protocol::consensus::{Certified, Decided, Ended};
use bitcraps_protocol::event::{Label, Record};
use bitcraps_protocol::identity::Epoch;
use bitcraps_protocol::journal::Entry;

use super::{JournalError, Scanner, Tip};

/// An iterator over the records that extend a given block.
#[derive(Debug)]
pub(crate) struct Salvage {
    scanner: Scanner,
    tip: Tip,
    /// The epoch of the next block.
    epoch: Epoch,
    /// Checkpoints and snapshots up to this height were returned already, or are not wanted.
    covered: Height,
    /// Whether a search for a snapshot above `tip` has failed.
    is_exhausted: bool,
    /// The last block before the first ones that damage has cost, as opposed to a recorded gap.
    pub(crate) damaged_after: Option<Height>,
    snapshots: SnapshotFilter,
    ready: VecDeque<Record>,
}

/// Collects the parts of snapshots, and compares each snapshot with its block. Earlier releases left
/// oversized parts out of backups and repairs.
#[derive(Debug, Default)]
pub(crate) struct SnapshotFilter {
    block: BlockHash,
    parts: Vec<Part>,
}

/// A snapshot that matches its block.
pub(crate) struct Snapshot {
    certified: Certified,
    parts: Vec<Part>,
    /// The end of the previous epoch.
    end: Option<Decided>,
}

impl Salvage {
    /// Reads the records that follow `tip`.
    pub(crate) fn after(tip: Tip, scanner: Scanner) -> Self {
        Self {
            scanner: if tip.height > Height(0) { scanner.near(tip.height) } else { scanner },
            tip,
            epoch: tip.epoch,
            covered: tip.height,
            is_exhausted: false,
            damaged_after: None,
            snapshots: SnapshotFilter::default(),
            ready: VecDeque::new(),
        }
    }

    /// Reads the first intact snapshot at or above `height`, if there is one, and what follows it.
    pub(crate) fn from_snapshot(
        height: Height,
        scanner: Scanner,
    ) -> Result<Option<Self>, JournalError> {
        let below = Height(height.0.saturating_sub(1));
        let tip = Tip { height: below, ..Tip::genesis(scanner.origin.network) };
        let mut records = Self::after(tip, scanner);
        records.skip_to_snapshot();
        if records.ready.is_empty() { records.finish().map(|_| None) } else { Ok(Some(records)) }
    }

    /// Reads the newest intact snapshot and what follows it, or else all blocks.
    pub(crate) fn from_newest_snapshot(scanner: Scanner) -> Result<Self, JournalError> {
        for height in scanner.checkpoints() {
            if let Some(records) = Self::from_snapshot(height, scanner.rewound())? {
                return Ok(records);
            }
        }
        Ok(Self::after(Tip::genesis(scanner.origin.network), scanner))
    }

    /// Returns the block after which the records begin: that of a snapshot, if one comes first.
    /// Call it before the iteration.
    pub(crate) fn base(&mut self) -> Tip {
        let before = self.tip;
        self.fill();
        match self.ready.front().map(|record| record.label) {
            Some(Label::Base { .. }) => Tip::of_checkpoint(&self.ready[0]).unwrap_or(before),
            Some(_) | None => before,
        }
    }

    /// Returns the last block that was read, or the error that ended the iteration.
    pub(crate) fn finish(self) -> Result<Tip, JournalError> {
        self.scanner.finish().map(|()| self.tip)
    }

    fn add_block(&mut self, height: Height, record: Record) {
        if height <= self.tip.height {
            return;
        }
        // The journal treats records as opaque; a trial start finds those that do not decode.
        let header = match Entry::from_bytes(&record.bytes) {
            Ok(Entry::Decided(decided)) => Some(decided.block.header),
            Ok(_) | Err(_) => None,
        };
        let follows = |this: &Self| {
            height == this.tip.height.next()
                && header.is_none_or(|header| {
                    header.parent.hash == this.tip.hash && header.epoch == this.epoch
                })
        };
        while !follows(self) && height > self.tip.height && !self.is_exhausted {
            self.damaged_after.get_or_insert(self.tip.height);
            self.skip_to_snapshot();
        }
        if follows(self) {
            self.tip = header.as_ref().map_or(Tip { height, ..self.tip }, Tip::of_header);
            self.ready.push_back(record);
        }
    }

    /// Looks ahead, because a snapshot is completed only after some of the blocks that follow it.
    fn skip_to_snapshot(&mut self) {
        let mut ahead = self.scanner.rewound();
        let mut snapshots = SnapshotFilter::default();
        let found = ahead
            .by_ref()
            .filter(|record| !matches!(record.label, Label::Block(_)))
            .filter_map(|record| snapshots.add(&Entry::from_bytes(&record.bytes).ok()?))
            .find(|snapshot| snapshot.certified.header.height > self.tip.height);
        match found {
            Some(snapshot) => self.add_snapshot(snapshot),
            None => self.is_exhausted = true,
        }
        if let Err(error) = ahead.finish() {
            self.scanner.fail(error);
        }
    }

    fn add_other(&mut self, record: &Record) {
        let Ok(entry) = Entry::from_bytes(&record.bytes) else { return };
        if let Some(snapshot) = self.snapshots.add(&entry) {
            self.add_snapshot(snapshot);
        } else if let Label::Base { height, follows } = record.label {
            if height == self.tip.height && height > self.covered {
                self.push(entry);
            } else if height > self.tip.height && !self.is_exhausted {
                // A journal that prunes its blocks begins with such a checkpoint.
                if follows && self.tip.height > Height(0) {
                    self.damaged_after.get_or_insert(self.tip.height);
                }
                self.skip_to_snapshot();
            }
        } else if let Entry::Ended(ended) = &entry
            && let Some(closing) = ended.end.as_end()
            && closing.last.hash == self.tip.hash
            && closing.epoch.0 == self.epoch.0 + 1
        {
            self.epoch = closing.epoch;
            self.push(entry);
        }
    }

    fn add_snapshot(&mut self, snapshot: Snapshot) {
        let header = snapshot.certified.header;
        if header.height <= self.covered {
            return;
        }
        self.covered = header.height;
        if header.height > self.tip.height {
            self.tip = Tip::of_header(&header);
            self.epoch = header.epoch;
            self.push(snapshot.checkpoint());
        }
        snapshot.into_entries().for_each(|entry| self.push(entry));
    }

    /// Reads on until a record is ready, or the journal ends.
    fn fill(&mut self) {
        while self.ready.is_empty()
            && let Some(record) = self.scanner.next()
        {
            match record.label {
                Label::Block(height) => self.add_block(height, record),
                Label::Plain | Label::Base { .. } | Label::Whole(_) => self.add_other(&record),
            }
        }
    }

    fn push(&mut self, entry: Entry) {
        self.ready.push_back(entry.without_votes().to_record());
    }
}

impl Iterator for Salvage {
    type Item = Record;

    fn next(&mut self) -> Option<Record> {
        self.fill();
        self.ready.pop_front()
    }
}

impl Snapshot {
    /// Returns the checkpoint with which a chain continues at this snapshot after a gap.
    pub(crate) fn checkpoint(&self) -> Entry {
        let header = self.certified.header;
        match self.end.clone().map(|end| Box::new(Ended { end, remembers: false })) {
            None => Entry::Base { header, follows: false },
            Some(ended) => Entry::BaseInEpoch { header, follows: false, ended },
        }
    }

    pub(crate) fn into_entries(self) -> impl Iterator<Item = Entry> {
        let block = self.certified.header.hash();
        let parts = self.parts.into_iter().map(move |part| Entry::Part { block, part });
        parts.chain([Entry::Snapshot(self.certified)])
    }
}

impl SnapshotFilter {
    /// Returns the intact snapshot that `entry` completes, if any. Call it for every entry, in order.
    pub(crate) fn add(&mut self, entry: &Entry) -> Option<Snapshot> {
        if let Entry::Part { block, part } = entry {
            if std::mem::replace(&mut self.block, *block) != *block {
                self.parts.clear();
            }
            self.parts.push(part.clone());
        } else if let Entry::Base { .. } | Entry::BaseInEpoch { .. } = entry {
            // After a crash in the middle of a snapshot, its parts are written again.
            self.parts.clear();
        }
        let Entry::Snapshot(certified) = entry else { return None };
        let parts = std::mem::take(&mut self.parts);
        let state = State::of_parts(parts.clone())?;
        (state.root() == certified.header.commitments.state).then(|| Snapshot {
            certified: certified.clone(),
            parts,
            end: state.ends().last().cloned(),
        })
    }
}
