//! Checkpoints: journal positions at which replay may start. A checkpoint repeats this validator's
//! votes and promises above the latest finalized block, so that it can honour them without any
//! earlier record.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::amnesia::{Memory, UNKNOWN};
use super::ballot::Cast;
use super::jump::Doubt;
use super::restore::ReplayError;
use super::{Certificate, Consensus, Entry, Notarization, Vote};
use crate::block::{BlockHash, Header, View};
use crate::wire::List;
use crate::wire::limits::VIEW_WINDOW;

/// Maximum number of own votes in a checkpoint: three per retained view, plus those that are not
/// durable yet.
const VOTES: usize = 4 * VIEW_WINDOW as usize;

/// A validator's votes and promises for the views above a finalized block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Promises {
    /// The view it was in.
    view: View,
    /// Its last vote of each kind, and the views that it promised not to finalize.
    cast: Cast,
    /// Its votes in those views, which it may have to re-send.
    votes: List<Vote, VOTES>,
    /// The certificate by which it entered that view; none in view 1.
    entered_by: Option<Certificate>,
    /// The highest notarization it held.
    highest: Option<Notarization>,
    /// After journal loss: it votes only in views above this one plus 1.
    barred: Option<View>,
    /// Whether the operator allowed it to vote although an earlier journal was lost.
    overridden: bool,
}

#[cfg(feature = "simulation")]
impl Promises {
    /// The votes that the node may re-send after a restart.
    pub fn votes(&self) -> &[Vote] {
        &self.votes
    }
}

impl Consensus {
    /// Enables a checkpoint at every height that is a multiple of `blocks`. By default, checkpoints
    /// are only written on request.
    pub const fn with_checkpoints_every(mut self, blocks: u64) -> Self {
        self.checkpoint_every = blocks;
        self
    }

    /// Writes a checkpoint at this newly finalized block, if one is due. The blocks that follow on
    /// `path` are about to be finalized too and need not be repeated.
    pub(super) fn write_checkpoint_if_due(&mut self, header: &Header, path: &[BlockHash]) {
        let is_wanted = core::mem::take(&mut self.checkpoint_wanted);
        if is_wanted || header.height.0.is_multiple_of(self.checkpoint_every) {
            self.write_checkpoint(*header, true, path);
            self.repeat_override();
        }
    }

    /// Writes a checkpoint at this finalized block, unless there are too many votes above it. In
    /// that case replay starts at an earlier checkpoint.
    pub(super) fn write_checkpoint(&mut self, header: Header, follows: bool, path: &[BlockHash]) {
        let Some(promises) = self.promises_above(header.view) else { return };
        let blocks: Vec<_> = self
            .tree
            .blocks()
            .filter(|block| block.header.height > header.height && !path.contains(&block.hash()))
            .cloned()
            .collect();
        self.persist(match self.ended.clone() {
            None => Entry::Base { header, follows },
            Some(ended) => Entry::BaseInEpoch { header, follows, ended },
        });
        // S5: replay may start at this checkpoint, and earlier records may be pruned. The bodies
        // that this validator has voted for must survive that.
        for block in blocks {
            self.persist(Entry::Block((*block).clone()));
        }
        self.persist(Entry::Promises(promises));
    }

    fn promises_above(&self, view: View) -> Option<Promises> {
        // S5: parked votes precede the checkpoint, so they are sent once it is durable. A replay
        // that starts there has no other record of them.
        let parked = self.parked.iter().map(|parked| parked.vote);
        let me = self.index();
        let counted = self.rounds.values().flat_map(|round| {
            me.into_iter().flat_map(|me| round.votes_of(me).copied().collect::<Vec<_>>())
        });
        let mut votes: Vec<Vote> = Vec::new();
        for vote in counted.chain(parked).filter(|vote| vote.view() > view) {
            if !votes.contains(&vote) {
                votes.push(vote);
            }
        }
        Some(Promises {
            view: self.view,
            cast: self.ballot.cast().clone(),
            votes: List::new(votes).ok()?,
            entered_by: self.entered_by.clone(),
            highest: self.highest.clone(),
            barred: match self.memory {
                Memory::Barred { maximum } => Some(maximum),
                // A restart from this checkpoint must start the recovery again.
                Memory::Asking => Some(UNKNOWN),
                Memory::Intact => None,
            },
            overridden: self.overridden,
        })
    }

    /// Starts replay at a checkpoint, adopting its block as the latest finalized one. Call it
    /// before restoring any record.
    pub fn begin_at(&mut self, header: Header) {
        self.tree.adopt(header);
        self.settle(header.view);
        self.sync.skip_to(header.height);
        self.restore_view(header.view.next(), None);
    }

    /// Restores the votes and promises in a checkpoint. They are known already unless replay began
    /// there.
    pub(super) fn restore_promises(&mut self, promises: Promises) -> Result<(), ReplayError> {
        let Promises { view, cast, votes, entered_by, highest, barred, overridden } = promises;
        for certificate in highest.map(Certificate::Notarization).iter().chain(&entered_by) {
            self.restore_certificate(certificate.clone());
        }
        self.restore_view(view, None);
        if self.view == view {
            self.entered_by = entered_by;
        }
        for vote in votes.into_vec() {
            self.restore_vote(vote)?;
        }
        if overridden && !cast.has_taken_part() {
            self.jump.require(Doubt::Loss);
        }
        self.is_unsure &= !overridden;
        // The votes alone would miss the promises of views that are no longer retained (S2).
        self.ballot.resume(cast);
        self.overridden = overridden;
        match barred {
            Some(maximum) => self.memory = Memory::Barred { maximum },
            None if overridden => self.memory = Memory::Intact,
            None => {}
        }
        Ok(())
    }
}
