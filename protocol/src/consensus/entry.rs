//! The entries that consensus journals and replays after a crash.

use alloc::boxed::Box;

use super::{Block, Certificate, Certified, Decided, Ended, Promises, Vote};
use crate::block::{Header, View};
use crate::hooks::Hint;
use crate::record::Record;

/// A consensus journal entry. It is encoded as a [`journal::Entry`](crate::journal::Entry).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Entry {
    /// A block this node voted for or proposed.
    Block(Block),
    /// The certificate by which this node entered a view, or the highest notarization that it held.
    Certificate(Certificate),
    /// One of this node's own votes.
    Vote(Vote),
    /// A finalized block.
    Decided(Decided),
    /// After journal loss: this validator does not vote in views up to `maximum + 1`.
    Barred {
        /// The highest view that other validators had reached.
        maximum: View,
    },
    /// After journal loss: the operator has allowed this validator to vote anyway.
    Overridden,
    /// A part of a snapshot. Consensus writes it in order and does not read it.
    Part(Record),
    /// Completes a snapshot: the block whose state the preceding parts hold.
    Snapshot(Certified),
    /// A checkpoint at the latest finalized block, where replay may start.
    #[doc(alias = "Checkpoint")]
    Base {
        /// The block's header.
        header: Header,
        /// Whether that block is the last one recorded before the checkpoint. If not, its state was
        /// fetched.
        follows: bool,
    },
    /// The epoch has ended.
    Ended(Box<Ended>),
    /// A checkpoint in epoch 1 or later.
    #[doc(alias = "CheckpointInEpoch")]
    BaseInEpoch {
        /// As in [`Base`](Self::Base).
        header: Header,
        /// As in [`Base`](Self::Base).
        follows: bool,
        /// The end of the previous epoch.
        ended: Box<Ended>,
    },
    /// The rest of a checkpoint: all votes and promises for views above its block.
    Promises(Promises),
}

impl Entry {
    /// Summarizes an entry that many nodes write alike. Others count as too small to cache.
    pub(crate) fn hint(&self) -> Hint {
        match self {
            Self::Block(block) => block.hint(),
            Self::Certificate(Certificate::Notarization(notarization)) => notarization.hint(),
            Self::Certificate(Certificate::Nullification(nullification, highest)) => {
                nullification.hint().and(highest.as_ref().map(|highest| highest.hint()))
            }
            Self::Decided(Decided { block, notarization, finalization }) => {
                let finalization = finalization.as_ref().map(|finalization| finalization.hint());
                block.hint().and(Some(notarization.hint())).and(finalization)
            }
            Self::Vote(_)
            | Self::Barred { .. }
            | Self::Overridden
            | Self::Part(_)
            | Self::Snapshot(_)
            | Self::Base { .. }
            | Self::Promises(_)
            | Self::Ended(_)
            | Self::BaseInEpoch { .. } => Hint::default(),
        }
    }
}
