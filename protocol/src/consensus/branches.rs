//! Branches of a chain whose only validator was restored from a backup (`docs/consensus.md`,
//! "Restoring the only validator").
//!
//! That validator first fetches the blocks that its peers still have. Then it jumps past every view
//! that it can have used, so that no coin repeats, and the branch with the higher views is the
//! current one. A node halts on a finalized header of a newer branch, and ignores older branches.

use alloc::format;
use alloc::string::String;

use super::{Consensus, Decided, Message, Request, Status, ValidatorSet, Vote};
use crate::block::{Header, Height, View};
use crate::identity::{Context, Epoch};
use crate::link::{Fault, LinkId};
use crate::time::Time;

/// The reason with which a node halts when the network's only validator has abandoned its blocks.
pub const RESTORED_GAME: &str = "the game was probably restored from a backup: its host no longer \
    has blocks that this node saw, so recent bets and payments may be undone. Ask the host. To \
    continue with the restored game, run `bitcraps store reset` and start the node again";

/// The minimum number of views in a jump. Timeouts never skip as many.
const MIN_JUMP: u64 = 1 << 20;
/// The highest view that a clock can select. JavaScript still reads the views above it exactly.
const MAX_TARGET: u64 = 7 << 50;

/// Whether there may be a jump between these views.
pub(crate) const fn is_jump(from: View, to: View) -> bool {
    to.0.saturating_sub(from.0) >= MIN_JUMP
}

/// Whether no chain contains both headers. Neither may be that of the genesis.
pub(crate) fn conflicts(own: &Header, other: &Header) -> bool {
    own.height.cmp(&other.height) != own.view.cmp(&other.view)
        || (other.height == own.height && other != own)
        || (other.height == own.height.next() && other.parent.hash != own.hash())
}

/// Explains why a node halts when `validators` have finalized two chains.
pub(crate) fn conflict_reason(validators: &ValidatorSet, height: Height) -> String {
    match validators.len() {
        1 => RESTORED_GAME.into(),
        n => format!(
            "two conflicting chains were finalized at height {height}: at least {} of the {n} \
             validators signed both, so this network cannot be trusted",
            n - 2 * validators.faults()
        ),
    }
}

impl Consensus {
    pub(super) fn is_only_validator(&self) -> bool {
        self.signer.is_some() && self.validators.len() == 1
    }

    /// When the jump is due, if one is pending. Each fetched block postpones it.
    pub(super) fn jump_at(&self) -> Option<Time> {
        let is_pending = self.must_jump && self.overridden && self.is_only_validator();
        is_pending.then(|| self.pacemaker.idle_until(false))
    }

    /// Nullifies all views up to the time in microseconds. Views advance more slowly than that, so
    /// this also passes the views of earlier restores, which the backup may not show.
    pub(super) fn try_jump(&mut self) {
        if self.jump_at().is_some_and(|at| at <= self.now) {
            let micros = self.clock(self.now).0.saturating_mul(1_000).min(MAX_TARGET);
            self.restore_view(View(micros.max(self.view.0 + MIN_JUMP)), None);
            self.nullify();
        }
    }

    /// Whether this is a restored sole validator, to which peers can only send an abandoned branch.
    pub(super) fn has_jumped(&self) -> bool {
        self.overridden && self.is_only_validator() && !self.must_jump
    }

    /// Whether a restored sole validator drops this message. Its old votes would be evidence
    /// against it, and its old certificates would make it wait for blocks that may never come.
    pub(super) fn ignores(&self, message: &Message) -> bool {
        if !self.overridden || !self.is_only_validator() {
            return false;
        }
        match message {
            Message::Decided(blocks) => self.has_jumped() || !self.is_extended_by(blocks),
            Message::Proposal(_)
            | Message::Vote(_)
            | Message::Certificate(_)
            | Message::Block(_)
            | Message::Gathered(_) => true,
            Message::Status(_)
            | Message::Request(_)
            | Message::Holdings(_)
            | Message::Inquiry(_)
            | Message::Testimony(_)
            | Message::Answer(_) => false,
        }
    }

    fn is_extended_by(&self, blocks: &[Decided]) -> bool {
        let mut previous = None;
        blocks.iter().all(|Decided { block, .. }| {
            let parent = block.closing().map_or(block.header.parent, |it| it.last).hash;
            previous.replace(block.hash()) == Some(parent) || self.tree.header(&parent).is_some()
        })
    }

    /// Returns a neighbour's status without the progress that it made on an older branch. If it
    /// claims a newer branch that block sync would not fetch, requests the proof.
    pub(super) fn compare_status(&mut self, link: LinkId, status: Status) -> Status {
        let Header { view, height, .. } = *self.tree.root();
        if self.has_jumped() || is_jump(status.view, view) {
            let finalized = status.finalized.min(height);
            return Status { view: status.view.min(self.view), finalized };
        }
        if is_jump(view, status.view) && status.finalized <= height {
            self.ask(link, Request::Decided { from: status.finalized });
        }
        status
    }

    /// Handles received blocks if they are of another branch. Returns whether they are.
    pub(super) fn on_other_branch(&mut self, link: LinkId, blocks: &[Decided]) -> bool {
        let root = *self.tree.root();
        if self.signer.is_some() || root.height == Height(0) {
            return false;
        }
        let other = blocks.iter().find_map(|Decided { block, finalization, .. }| {
            let header = &block.header;
            let is_old_end = block.is_closing() && is_jump(header.view, root.view);
            let is_other = header.epoch == self.epoch() && (is_old_end || conflicts(&root, header));
            Some((header, finalization.as_ref().filter(|_| is_other)?))
        });
        let Some((header, finalization)) = other else { return false };
        let is_final = (finalization.view, finalization.block) == (header.view, header.hash())
            && finalization.verify(&self.validators, &self.context, |_| false).is_ok();
        if !is_final {
            self.blame(link, Fault::BadBlock);
        } else if header.view >= root.view || self.validators.len() > 1 {
            self.halt(conflict_reason(&self.validators, header.height));
        }
        true
    }

    /// Halts if the only validator has jumped in an earlier epoch, and so has lost this one.
    pub(super) fn check_earlier_vote(&mut self, link: LinkId, epoch: Epoch, vote: Vote) {
        let root = self.tree.root();
        let is_suspect = self.signer.is_none()
            && self.validators.len() == 1
            && root.epoch == self.epoch()
            && is_jump(root.view, vote.view());
        // The earlier epoch may have had other validators, so a bad signature is not a fault.
        if is_suspect && self.sync.may_be_sent_votes(link, self.now, self.config.answer_timeout) {
            let context = Context { epoch, ..self.context };
            if vote.verify(&self.validators, &context).is_some() {
                self.halt(RESTORED_GAME.into());
            }
        }
    }
}
