//! The write-ahead journal: what must be durable before a vote is sent.
//!
//! Records form one total order: when a record is durable, so is every earlier one. A vote is
//! appended after the block and the certificates it rests on, and is sent once its own position is
//! durable; writing ahead takes no more than that. Recovery is a fold over the records.
//!
//! Reading may also begin at a checkpoint: an [`Entry::Base`] names the newest final block, the
//! records after it repeat what was promised above that block, and the snapshot of its state follows,
//! soon but among other records. What comes before a checkpoint whose snapshot is complete is only
//! history.

use alloc::boxed::Box;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::block::{BlockHash, Header, Height, View};
use crate::chain::Part;
use crate::consensus::{self, Block, Certificate, Certified, Decided, Ended, Promises, Vote};
#[cfg_attr(not(feature = "simulation"), doc(hidden))]
pub use crate::record::Journal;
use crate::record::{Label, Position, Record};
use crate::wire::{Malformed, decode, encode_exact, limits};

/// What a record says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Entry {
    /// A block this node voted for or proposed.
    Block(Block),
    /// A certificate by which it entered a view, or the highest notarization it holds.
    Certificate(Certificate),
    /// A vote of its own: a promise.
    Vote(Vote),
    /// A final block.
    Decided(Decided),
    /// After a lost journal: nothing is voted for up to the view after this one.
    Barred {
        /// The highest view that the others had reached.
        maximum: View,
    },
    /// After a lost journal: a human has decided that this validator votes all the same.
    Overridden,
    /// A part of a snapshot: of the state after a final block.
    Part {
        /// The block.
        block: BlockHash,
        /// Some of the state's entries.
        part: Part,
    },
    /// The parts of this block's state are all before this.
    Snapshot(Certified),
    /// A checkpoint: the newest final block, where reading may begin.
    Base {
        /// Its header.
        header: Header,
        /// Whether its record is the last one of a block before this; otherwise its state was
        /// fetched.
        follows: bool,
    },
    /// Follows a checkpoint: everything promised about views above its block.
    Promises(Promises),
    /// The epoch of the blocks before this is over.
    Ended(Box<Ended>),
    /// A checkpoint in a later epoch than 0.
    BaseInEpoch {
        /// As in [`Base`](Self::Base).
        header: Header,
        /// As in [`Base`](Self::Base).
        follows: bool,
        /// How the epoch before the block's ended.
        ended: Box<Ended>,
    },
}

impl Entry {
    /// The record to persist.
    pub fn to_record(&self) -> Record {
        let label = match self {
            Self::Decided(decided) => Label::Block(decided.block.header.height),
            Self::Base { header, follows } | Self::BaseInEpoch { header, follows, .. } => {
                Label::Base { height: header.height, follows: *follows }
            }
            Self::Snapshot(certified) => Label::Whole(certified.header.height),
            Self::Block(_)
            | Self::Certificate(_)
            | Self::Vote(_)
            | Self::Barred { .. }
            | Self::Overridden
            | Self::Part { .. }
            | Self::Promises(_)
            | Self::Ended(_) => Label::Plain,
        };
        Record { label, bytes: encode_exact(self) }
    }

    /// Whether it proves itself, so that it may come from a backup, without the promises that were
    /// made beside it.
    pub const fn proves_itself(&self) -> bool {
        match self {
            Self::Decided(_) | Self::Part { .. } | Self::Snapshot(_) | Self::Ended(_) => true,
            // Its header is that of a snapshot or of a block, which are compared with it.
            Self::Base { .. } | Self::BaseInEpoch { .. } => true,
            Self::Block(_)
            | Self::Certificate(_)
            | Self::Vote(_)
            | Self::Barred { .. }
            | Self::Overridden
            | Self::Promises(_) => false,
        }
    }

    /// What it says in a journal that was restored or repaired, where the votes around it are missing.
    #[must_use]
    pub fn without_votes(self) -> Self {
        match self {
            Self::Ended(mut ended) => {
                ended.remembers = false;
                Self::Ended(ended)
            }
            Self::BaseInEpoch { header, follows, mut ended } => {
                ended.remembers = false;
                Self::BaseInEpoch { header, follows, ended }
            }
            other => other,
        }
    }

    /// Reads a record back.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, Malformed> {
        decode(bytes, limits::RECORD_BYTES)
    }

    /// What consensus has to restore of it: nothing of a part of a snapshot.
    pub fn into_consensus(self) -> Option<consensus::Entry> {
        Some(match self {
            Self::Block(block) => consensus::Entry::Block(block),
            Self::Certificate(certificate) => consensus::Entry::Certificate(certificate),
            Self::Vote(vote) => consensus::Entry::Vote(vote),
            Self::Decided(decided) => consensus::Entry::Decided(decided),
            Self::Barred { maximum } => consensus::Entry::Barred { maximum },
            Self::Overridden => consensus::Entry::Overridden,
            Self::Part { .. } => return None,
            Self::Snapshot(certified) => consensus::Entry::Snapshot(certified),
            Self::Base { header, follows } => consensus::Entry::Base { header, follows },
            Self::Promises(promises) => consensus::Entry::Promises(promises),
            Self::Ended(ended) => consensus::Entry::Ended(ended),
            Self::BaseInEpoch { header, follows, ended } => {
                consensus::Entry::BaseInEpoch { header, follows, ended }
            }
        })
    }
}

impl From<consensus::Entry> for Record {
    /// The record to persist.
    fn from(entry: consensus::Entry) -> Self {
        let entry = match entry {
            consensus::Entry::Block(block) => Entry::Block(block),
            consensus::Entry::Certificate(certificate) => Entry::Certificate(certificate),
            consensus::Entry::Vote(vote) => Entry::Vote(vote),
            consensus::Entry::Decided(decided) => Entry::Decided(decided),
            consensus::Entry::Barred { maximum } => Entry::Barred { maximum },
            consensus::Entry::Overridden => Entry::Overridden,
            consensus::Entry::Part(record) => return record,
            consensus::Entry::Snapshot(certified) => Entry::Snapshot(certified),
            consensus::Entry::Base { header, follows } => Entry::Base { header, follows },
            consensus::Entry::Promises(promises) => Entry::Promises(promises),
            consensus::Entry::Ended(ended) => Entry::Ended(ended),
            consensus::Entry::BaseInEpoch { header, follows, ended } => {
                Entry::BaseInEpoch { header, follows, ended }
            }
        };
        entry.to_record()
    }
}

/// Whether a record can be read only by programs that know epochs: it ends one, or is a checkpoint in a
/// later one than 0.
pub fn needs_epochs(record: &Record) -> bool {
    record.bytes.first().is_some_and(|variant| *variant >= 10)
}

/// Finds where reading a journal may begin: told all labels, oldest first, from anywhere on.
#[derive(Clone, Debug, Default)]
pub struct Beginnings {
    /// Checkpoints whose snapshots are not complete yet.
    open: Vec<(Position, Height)>,
    newest: Option<Position>,
}

impl Beginnings {
    /// The record at `position` has this label.
    pub fn note(&mut self, position: Position, label: Label) {
        match label {
            Label::Base { height, .. } => {
                // What a crash interrupted was begun again.
                self.open.retain(|(_, of)| *of != height);
                self.open.push((position, height));
            }
            Label::Whole(height) => {
                if let Some(at) = self.open.iter().position(|(_, of)| *of == height) {
                    self.newest = Some(self.open[at].0);
                    self.open.drain(..=at);
                }
            }
            Label::Plain | Label::Block(_) => {}
        }
    }

    /// The newest checkpoint whose snapshot is complete.
    pub const fn newest(&self) -> Option<Position> {
        self.newest
    }
}
