//! Branches of a chain whose validators have gone back in time (`docs/going-back.md`).
//!
//! Those validators [jump](super::jump) past every view that they can have used, so the branch with
//! the higher views is the current one. A node halts on a block of a newer branch, and ignores
//! older branches.

use alloc::format;
use core::time::Duration;

use super::halt::{Halt, HaltCause};
use super::round::stated_highest;
use super::{Certificate, Consensus, Decided, Message, Request, Status, ValidatorSet, Vote};
use crate::block::{Header, Height, ValidatorIndex, View};
use crate::collections::SortedSet;
use crate::identity::{Context, Epoch};
use crate::link::{Fault, LinkId};

/// The reason with which a node halts when the network's only validator has abandoned its blocks.
///
/// Programs built against a release compare this text, so it must not change. New code uses
/// [`HaltCause`](crate::node::HaltCause).
pub const RESTORED_GAME: &str = "the game was probably restored from a backup: its host no longer \
    has blocks that this node saw, so recent bets and payments may be undone. Ask the host. To \
    continue with the restored game, run `bitcraps store reset` and start the node again";

/// The minimum number of views in a jump. Timeouts never skip as many.
pub(super) const MIN_JUMP: u64 = 1 << 20;

/// How long a node below a jump relies on its validators alone. A former validator may never
/// answer.
pub(crate) const DISTRUST_TIMEOUT: Duration = Duration::from_secs(30);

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

/// Whether a block of view `other` that conflicts with one of view `own` is on an older branch.
pub(crate) fn is_older(validators: &ValidatorSet, own: View, other: View) -> bool {
    is_jump(other, own) || (validators.len() == 1 && other < own)
}

/// Explains why a node in view `own` halts on a conflicting block.
pub(crate) fn conflict_halt(validators: &ValidatorSet, own: View, other: &Header) -> Halt {
    let n = validators.len();
    if n == 1 || is_jump(own, other.view) || is_jump(other.view, own) {
        return Halt::game_restored();
    }
    let reason = format!(
        "two conflicting chains were finalized at height {}: at least {} of the {n} validators \
         signed both, so this network cannot be trusted",
        other.height,
        n - 2 * validators.faults()
    );
    Halt::new(HaltCause::ConflictingChains, reason)
}

/// Whether `decided` claims to be on its validators' chain. A sole validator builds on every block
/// that it notarizes, but may jump before it has finalized one.
pub(crate) fn claims_finality(decided: &Decided, validators: &ValidatorSet) -> bool {
    decided.finalization.is_some() || validators.len() == 1
}

/// Verifies the certificate with which `decided` [claims finality](claims_finality).
pub(crate) fn is_certified(
    decided: &Decided,
    validators: &ValidatorSet,
    context: &Context,
) -> bool {
    let Decided { block, notarization, finalization } = decided;
    let own = (block.header.view, block.hash());
    match finalization {
        Some(finalization) => {
            (finalization.view, finalization.block) == own
                && finalization.verify(validators, context, |_| false).is_ok()
        }
        None => {
            (notarization.view, notarization.block) == own
                && notarization.verify(validators, context, |_| false).is_ok()
        }
    }
}

/// The epoch whose end names the validators of `epoch`. The first end changes only the rules.
pub(crate) const fn naming_epoch(epoch: Epoch) -> Epoch {
    Epoch(epoch.0.saturating_sub(1))
}

/// The validators that `end` names, if their return to an earlier epoch stops the `current` ones.
/// Where faults are tolerated, former validators must not be able to halt anybody.
pub(crate) fn indispensable(
    end: &Decided,
    current: &ValidatorSet,
    context: &Context,
) -> Option<ValidatorSet> {
    let members = end.as_end()?.validators.into_vec();
    let overlaps = members.iter().any(|peer| current.index(peer).is_some());
    let earlier = ValidatorSet::new(members, context);
    (overlaps && current.faults() == 0 && earlier.faults() == 0).then_some(earlier)
}

impl Consensus {
    /// Whether this message is dropped, because it may be of an abandoned branch.
    ///
    /// A sole validator's lost votes would be evidence against it, and their certificates would
    /// make it wait for blocks that may never come.
    pub(super) fn ignores(&self, link: LinkId, message: &Message) -> bool {
        let view = match message {
            Message::Decided(blocks) if self.is_only_validator() => return !self.may_fetch(blocks),
            Message::Decided(_) if self.needs_proof_from(link) => return false,
            Message::Decided(blocks) => {
                let is_new = |decided: &&Decided| self.tree.header(&decided.block.hash()).is_none();
                let views = blocks.iter().filter(is_new).map(|decided| decided.block.header.view);
                views.filter(|view| is_jump(*view, self.view)).max().unwrap_or(self.view)
            }
            Message::Proposal(proposal) => proposal.vote.view(),
            Message::Vote(vote) => vote.view(),
            Message::Certificate(certificate) => certificate.view(),
            Message::Block(block) => block.header.view,
            Message::Aggregate(aggregate) => aggregate.quorum.view(),
            Message::Status(_)
            | Message::Request(_)
            | Message::VoteSummary(_)
            | Message::ViewRequest(_)
            | Message::BroadcastViewResponse(_)
            | Message::ViewResponse(_) => return false,
        };
        match self.signer {
            Some(_) => self.is_only_validator() || self.may_be_lost(link, message, view),
            None if matches!(message, Message::Decided(_)) => self.distrusts(link),
            // The validators may depend on this node to relay their votes after a jump.
            None => {
                self.distrusts(link)
                    && !(is_jump(self.tree.root().view, view) && self.is_validator_near(view))
            }
        }
    }

    /// Whether each of these blocks follows the one before it, or one that this node holds.
    pub(super) fn is_connected(&self, blocks: &[Decided]) -> bool {
        let mut previous = None;
        blocks.iter().all(|Decided { block, .. }| {
            // A closing block needs only the last ordinary block, not the closing blocks between.
            let parent = block.closing().map_or(block.header.parent, |closing| closing.last).hash;
            previous.replace(block.hash()) == Some(parent) || self.tree.header(&parent).is_some()
        })
    }

    /// J6: whether a message of this view could lead one of several validators onto a lost branch.
    fn may_be_lost(&self, link: LinkId, message: &Message, view: View) -> bool {
        let has_blocks = matches!(message, Message::Decided(_) | Message::Block(_));
        if is_jump(self.view, view) {
            // After a fast clock, a lost branch may have the higher views.
            let is_certificate = matches!(message, Message::Certificate(_) | Message::Aggregate(_));
            // Until the chain's first jump, the views stay close to the heights.
            let is_first = !is_jump(View(self.tree.root().height.0), self.view);
            let is_from_tip = matches!(
                message,
                Message::Certificate(Certificate::Nullification(nullification, Some(highest)))
                    if nullification.highest() == highest.view
                        && highest.block == self.tip().hash
                        && !is_jump(highest.view, self.view)
            );
            let is_harmless = (is_first || is_from_tip) && !self.is_in_doubt();
            return is_certificate && !is_harmless && !self.is_confirmed_ahead(view);
        }
        if !self.is_between_branches() {
            return self.takes_only_final_blocks() && !has_blocks;
        }
        if !is_jump(view, self.view) || self.is_jumping() && self.is_validator_link(link) {
            return false;
        }
        // Of the views before the jump, it needs only those on which the next block builds.
        let votes = self.rounds.values().flat_map(|round| round.votes().into_iter().flatten());
        let kept = votes.map(stated_highest).fold(self.highest_view(), View::max);
        let is_complete = self.tree.path(&self.tip().hash).is_ok();
        view > kept || matches!(message, Message::Decided(_)) && is_complete
    }

    /// The number of validators that are known to be in one of these views.
    fn validators_in(&self, views: impl Fn(View) -> bool) -> usize {
        let announced =
            |index| self.sync.announced_view(self.sync.link_to(self.validators.peer(index)?)?);
        let view_of = |index| announced(index).max(self.responded_view(index));
        self.validators.indexes().filter_map(view_of).filter(|view| views(*view)).count()
    }

    /// Whether more than f validators have made the jumps before `view`.
    fn is_confirmed_ahead(&self, view: View) -> bool {
        self.validators_in(|theirs| !is_jump(theirs, view)) > self.validators.faults()
    }

    /// Whether a validator is between the same two jumps as `view`.
    fn is_validator_near(&self, view: View) -> bool {
        self.validators_in(|theirs| !is_jump(theirs, view) && !is_jump(view, theirs)) > 0
    }

    /// Whether blocks and snapshots from this link could lead the node onto an abandoned branch.
    pub(crate) fn distrusts(&self, link: LinkId) -> bool {
        self.has_jumped() || self.trusts_only_validators() && !self.is_validator_link(link)
    }

    /// Whether this node is below a jump, and can get the branch after it from its validators.
    pub(super) fn trusts_only_validators(&self) -> bool {
        if self.signer.is_some() {
            return self.is_between_branches();
        }
        self.distrusts_until.is_none_or(|until| self.now < until) && self.is_below_jump()
    }

    /// Starts the timeout of [`trusts_only_validators`](Self::trusts_only_validators), or resets it
    /// once this node has caught up with all its neighbours.
    pub(super) fn update_distrust_timer(&mut self) {
        if self.signer.is_none() && self.is_below_jump() {
            self.distrusts_until.get_or_insert(self.now + DISTRUST_TIMEOUT);
        } else if self.sync.claimed() <= Some(self.tree.root().height) {
            self.distrusts_until = None;
        }
    }

    fn is_below_jump(&self) -> bool {
        self.may_have_jumped(&self.validators, self.tree.root().view)
    }

    /// Whether a neighbour is one of at most three `validators`, and may have jumped after `view`.
    fn may_have_jumped(&self, validators: &ValidatorSet, view: View) -> bool {
        let is_beyond =
            |link| self.sync.announced_view(link).is_none_or(|theirs| is_jump(view, theirs));
        let peers = validators.indexes().filter_map(|index| validators.peer(index));
        validators.faults() == 0 && peers.filter_map(|peer| self.sync.link_to(peer)).any(is_beyond)
    }

    /// Like [`distrusts`](Self::distrusts), for a snapshot of `view` in a later epoch with these
    /// `validators`. The present ones may have left by then, and not know of a restore.
    pub(crate) fn distrusts_later(
        &self,
        link: LinkId,
        validators: &ValidatorSet,
        view: View,
    ) -> bool {
        let peer = self.sync.authenticated_peer(link);
        let is_validator = peer.is_some_and(|peer| validators.index(&peer).is_some());
        !is_validator && self.may_have_jumped(validators, view)
    }

    pub(super) fn is_validator_link(&self, link: LinkId) -> bool {
        self.validator_on(link).is_some()
    }

    /// J4: the validator that the handshake of this link has proved.
    pub(super) fn validator_on(&self, link: LinkId) -> Option<ValidatorIndex> {
        self.validators.index(&self.sync.authenticated_peer(link)?)
    }

    /// Returns a neighbour's status without the progress that it made on an older branch. If it
    /// claims a newer branch that block sync would not fetch, requests the proof.
    pub(super) fn compare_status(&mut self, link: LinkId, status: Status) -> Status {
        let Header { view, height, .. } = *self.tree.root();
        if self.has_jumped() && status.view > self.view {
            self.request_lost_notarization(link);
        }
        if self.has_jumped() || is_jump(status.view, view) {
            // Several validators ignore a lost branch with higher views, so it has to ask them.
            if self.validators.len() > 1
                && status.finalized >= height
                && self.is_validator_link(link)
            {
                self.ask(link, Request::Decided { from: height });
            }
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
        let is_other = |decided: &&Decided| {
            let (block, header) = (&decided.block, &decided.block.header);
            let is_old_end = block.is_closing() && is_jump(header.view, root.view);
            let is_other_end = is_jump(root.view, header.view)
                && block.closing().is_some_and(|closing| {
                    closing.height <= root.height && closing.last.hash != self.tree.root_hash()
                });
            header.epoch == self.epoch()
                && (is_old_end
                    || is_other_end
                    || root.height > Height(0) && conflicts(&root, header))
                && claims_finality(decided, &self.validators)
        };
        let Some(other) = blocks.iter().find(is_other) else { return false };
        let header = &other.block.header;
        let is_older = is_older(&self.validators, root.view, header.view);
        let is_across_jump = is_older || is_jump(root.view, header.view);
        if self.is_only_validator() || self.signer.is_some() && !is_across_jump {
            return is_older;
        }
        // Validators may return to a branch that a later one had replaced.
        let is_from_authority = self.validators.faults() == 0 && self.is_validator_link(link);
        let near = self.validators_in(|view| view >= header.view && !is_jump(header.view, view));
        let is_current = match (&self.signer, is_older) {
            (None, false) => true,
            (None, true) => is_from_authority || near >= self.validators.quorum(),
            (Some(_), false) => {
                near > self.validators.faults()
                    || self.is_validator_link(link) && self.is_confirmed_ahead(header.view)
            }
            (Some(_), true) => near >= self.validators.quorum(),
        };
        if !is_certified(other, &self.validators, &self.context) {
            self.blame(link, Fault::BadBlock);
        } else if is_current {
            self.halt(conflict_halt(&self.validators, root.view, header));
        } else if self.sync.announced_view(link).is_some_and(|view| is_jump(root.view, view)) {
            self.disputed = Some(root.height);
        }
        true
    }

    /// Whether a neighbour claims that the validators have returned to an older branch. Only they
    /// can confirm that.
    pub(crate) fn is_branch_disputed(&self) -> bool {
        self.disputed == Some(self.tree.root().height)
    }

    /// Whether more than f validators have jumped in an earlier epoch, and may have lost this one.
    pub(crate) fn is_epoch_disputed(&self) -> bool {
        let has_jumped = |link| {
            let end = self.ends.get(&self.sync.announced_epoch(link)?)?;
            let is_beyond = is_jump(end.block.header.view, self.sync.announced_view(link)?);
            if is_beyond { self.validator_on(link) } else { None }
        };
        let jumped: SortedSet<_> = self.sync.links().filter_map(has_jumped).collect();
        jumped.len() > self.validators.faults()
    }

    /// Halts if a validator has jumped in an earlier epoch, and so has lost this one.
    pub(super) fn check_earlier_vote(&mut self, link: LinkId, epoch: Epoch, vote: Vote) {
        let Some((start, end)) = self.ends.get(&naming_epoch(epoch)).zip(self.ends.get(&epoch))
        else {
            return;
        };
        // After a fast clock, the lost epoch may have the higher views. Only the voter itself can
        // then show that its vote is no replay.
        let sender = self.sync.authenticated_peer(link);
        let is_from_voter = || {
            let voters = start.as_end().map(|closing| closing.validators);
            sender.is_some()
                && voters.and_then(|voters| voters.get(usize::from(vote.voter.0)).copied())
                    == sender
        };
        if !is_jump(end.block.header.view, vote.view())
            || !(is_jump(self.tree.root().view, vote.view()) || is_from_voter())
            || !self.sync.may_be_sent_votes(link, self.now, self.config.answer_timeout)
        {
            return;
        }
        let context = Context { epoch, ..self.context };
        let Some(earlier) = indispensable(start, &self.validators, &context) else { return };
        let voter = earlier.peer(vote.voter).and_then(|peer| self.validators.index(&peer));
        // That epoch may have had other validators on the sender's branch, so a bad signature is
        // not a fault.
        if voter.is_some() && voter != self.index() && vote.verify(&earlier, &context).is_some() {
            self.halt(Halt::game_restored());
        }
    }
}
