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

struct Snapshot {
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
            snapshots: SnapshotFilter::default(),
            ready: VecDeque::new(),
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
        } else if let Label::Base { height, .. } = record.label {
            if height == self.tip.height && height > self.covered {
                self.push(entry);
            } else if height > self.tip.height && !self.is_exhausted {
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

    fn add_snapshot(&mut self, Snapshot { certified, parts, end }: Snapshot) {
        let header = certified.header;
        if header.height <= self.covered {
            return;
        }
        self.covered = header.height;
        if header.height > self.tip.height {
            self.tip = Tip::of_header(&header);
            self.epoch = header.epoch;
            self.push(match end.map(|end| Box::new(Ended { end, remembers: false })) {
                None => Entry::Base { header, follows: false },
                Some(ended) => Entry::BaseInEpoch { header, follows: false, ended },
            });
        }
        let block = header.hash();
        for part in parts {
            self.push(Entry::Part { block, part });
        }
        self.push(Entry::Snapshot(certified));
    }

    fn push(&mut self, entry: Entry) {
        self.ready.push_back(entry.without_votes().to_record());
    }
}

impl Iterator for Salvage {
    type Item = Record;

    fn next(&mut self) -> Option<Record> {
        while self.ready.is_empty() {
            let record = self.scanner.next()?;
            match record.label {
                Label::Block(height) => self.add_block(height, record),
                Label::Plain | Label::Base { .. } | Label::Whole(_) => self.add_other(&record),
            }
        }
        self.ready.pop_front()
    }
}

impl SnapshotFilter {
    /// Returns `false` for the closing record of a snapshot that does not match its block, so that
    /// a start falls back to the previous one. Call it for every entry, in order.
    pub(crate) fn keeps(&mut self, entry: &Entry) -> bool {
        self.add(entry).is_some() || !matches!(entry, Entry::Snapshot(_))
    }

    /// Returns the intact snapshot that `entry` completes, if any.
    fn add(&mut self, entry: &Entry) -> Option<Snapshot> {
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
