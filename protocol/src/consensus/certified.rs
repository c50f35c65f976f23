//! Finality proofs that can be verified without earlier blocks, used to anchor snapshots.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::pacemaker::Ending;
use super::{Certificate, Consensus, Entry, Finalization, Notarization, ValidatorSet};
use crate::block::{BlockHash, Header, Height};
use crate::identity::Context;
use crate::record::Record;
use crate::wire::List;

/// Maximum number of blocks between a block and the finalization that covers it.
const DESCENDANTS: usize = 64;

/// A header with a proof of finality. A block may lack a finalization of its own, but one of its
/// descendants soon has one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certified {
    /// The block's header.
    pub header: Header,
    /// The block's own notarization.
    pub notarization: Notarization,
    /// The headers of its descendants, each the parent of the next, up to the one that was
    /// finalized.
    pub descendants: List<Header, DESCENDANTS>,
    /// The finalization of the last of them, or of the block itself.
    pub finalization: Finalization,
}

impl Certified {
    /// Whether the headers and certificates belong together. Does not verify votes.
    fn is_linked(&self) -> bool {
        let mut tip = self.header;
        for header in self.descendants.iter() {
            if header.parent.hash != tip.hash() || header.height != tip.height.next() {
                return false;
            }
            tip = *header;
        }
        let own = (self.notarization.view, self.notarization.block);
        own == (self.header.view, self.header.hash())
            && (self.finalization.view, self.finalization.block) == (tip.view, tip.hash())
    }

    /// Verifies that a quorum of `validators` finalized this block.
    pub fn is_by(&self, validators: &ValidatorSet, context: &Context) -> bool {
        let Self { header, notarization, finalization, .. } = self;
        let known = |_: &_| false;
        (header.network, header.epoch) == (context.network, context.epoch)
            && self.is_linked()
            && notarization.verify(validators, context, known).is_ok()
            && finalization.verify(validators, context, known).is_ok()
    }
}

impl Consensus {
    /// Verifies that a quorum of this epoch's validators finalized the block.
    pub fn is_final(&self, certified: &Certified) -> bool {
        certified.is_by(&self.validators, &self.context)
    }

    /// Whether the view is so far above the finalized block that finalizations may soon be pruned.
    pub(crate) fn is_lagging(&self) -> bool {
        self.view.0 > self.tree.root().view.0 + crate::wire::limits::VIEW_WINDOW / 2
    }

    /// The highest finalized height that any neighbour claims, or this node's own if that is
    /// higher.
    pub fn finalized_elsewhere(&self) -> Height {
        let own = self.tree.root().height;
        self.sync.claimed().map_or(own, |claimed| claimed.max(own))
    }

    /// Journals a snapshot: its `parts`, then its finality proof, which the caller has verified. If
    /// the block is ahead of the latest finalized block, it replaces that block.
    ///
    /// The promises in this validator's own votes stay in force.
    pub(super) fn take_snapshot(&mut self, certified: Certified, parts: Vec<Record>) {
        let is_ahead = certified.header.height > self.tree.root().height;
        if is_ahead {
            self.write_checkpoint(certified.header, false, &[]);
        }
        self.persist_parts(parts);
        self.persist(Entry::Snapshot(certified.clone()));
        if is_ahead {
            self.repeat_override();
            let by = self.adopt(certified);
            if by.view().next() > self.view {
                self.enter(by.view().next(), by, Ending::Notarized);
            }
        }
    }

    /// Journals some parts of a snapshot ahead of the rest.
    pub(crate) fn persist_parts(&mut self, parts: Vec<Record>) {
        for part in parts {
            self.persist(Entry::Part(part));
        }
    }

    /// Whether consensus still waits for the verdict on this block.
    pub(crate) fn is_validating(&self, block: &BlockHash) -> bool {
        self.validating == Some(*block)
    }

    /// Adopts a certified block as the latest finalized one. Returns its notarization.
    pub(super) fn adopt(&mut self, certified: Certified) -> Certificate {
        let Certified { header, notarization, .. } = certified;
        self.tree.adopt(header);
        self.leaders.forget_absences();
        self.validating = None;
        if notarization.view > self.highest_view() {
            self.highest = Some(notarization.clone());
        }
        self.settle(header.view);
        self.sync.skip_to(header.height);
        Certificate::Notarization(notarization)
    }
}
