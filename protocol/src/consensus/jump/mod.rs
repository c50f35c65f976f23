//! Jumps past the views that validators may have used (`docs/going-back.md`).
//!
//! A validator cannot tell its journal from an old copy of it. If every member of a quorum has gone
//! back, views would repeat, and so would their coins. These validators therefore nullify all views
//! up to the time in microseconds: a [`sole`] validator at every start, and several in a [`joint`]
//! jump. If nothing was lost, the jump contradicts nothing.
//!
//! # States
//!
//! | state | predicate | entered by | it casts |
//! |---|---|---|---|
//! | Restarted | [`Doubt::Restart`] | any start but the first | two or three: no vote for rolls; else nothing |
//! | Restored | [`Doubt::Copy`], [`Doubt::Loss`] | a lost vote or block, or the operator | nothing |
//! | Jumping | `is_jumping` | the jump | a higher jump |
//! | Resuming | `is_between_branches` | the jump's certificate | any vote, but it filters messages (J6) |
//! | Voting | | f + 1 that vouch; a final block, or 30 s | any vote |
//!
//! A sole validator jumps when its wait is over, and others once a quorum offers (J3). A doubt
//! outlasts a jump below the validator's own target, and a restart can add one to Jumping. An
//! epoch's end that undoes a jump leads back to Restarted or Restored.
//!
//! # Invariants
//!
//! These are asserted where a step becomes irreversible. Each restates a check that this node has
//! made on its own state, so no message can break one.
//!
//! 1. A validator that awaits a jump casts no other vote.
//! 2. Only a validator that knows its votes, or has recovered, jumps.
//! 3. A jump leads to a higher view, and its vote is cast in the same step.
//! 4. A validator is never among the others that offer to it.

mod ancestors;
mod joint;
#[cfg(test)]
mod model;
mod offers;
mod policy;
mod sole;

use core::time::Duration;

use super::amnesia::Memory;
use super::branches::{MIN_JUMP, is_jump};
use super::diagnosis::Finding;
use super::{Certificate, Consensus, Entry, Notarization, Statement};
use crate::block::View;
use crate::collections::SortedMap;
use crate::hooks::flaw;
use crate::identity::PeerId;
use crate::link::LinkId;
use crate::time::Time;
pub(crate) use joint::JumpWait;
use joint::{COMMITMENT, Joint};

/// The highest view that a clock can select. JavaScript still reads the views above it exactly.
const MAX_TARGET: u64 = 7 << 50;
/// The range of the random part of a jump whose clock is wrong.
const SPREAD: u64 = 1 << 28;
/// How far the views may be ahead of a correct clock.
const MAX_LEAD: Duration = Duration::from_secs(60);

/// How long a jump waits for the driver to report the wall clock.
const CLOCK_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a restored validator waits for nodes with lost blocks. They redial within 15 s.
const MIN_WAIT: Duration = Duration::from_secs(20);
/// How long it waits for the next lost block.
const BLOCK_TIMEOUT: Duration = Duration::from_secs(10);
/// The limit of its wait, and what each fetched block adds to that.
const MAX_WAIT: Duration = Duration::from_secs(30);
const WAIT_PER_BLOCK: Duration = Duration::from_millis(20);
/// The longest time that several validators are given to finalize a block after their jump.
const JOINT_TIMEOUT: Duration = Duration::from_secs(30);

/// The reason why a validator's next views may have been used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Doubt {
    /// Its journal looks complete, but may be an old copy.
    Restart,
    /// It is one of four or more, and has seen a vote of its own that its journal lacks.
    Copy,
    /// It is the only validator and has fetched a lost block, or its operator has overridden a
    /// loss.
    Loss,
}

/// The state of this process's jump. It outlasts epochs.
#[derive(Clone, Debug)]
pub(super) struct Jump {
    /// `None` once the validator has jumped, or needs no jump.
    doubt: Option<Doubt>,
    joint: Joint,
    /// Until when its operator lets it follow a single validator's jump.
    follows_until: Time,
    /// Whether the driver knew of no lost journal at this start.
    pub(super) has_complete_journal: bool,
    /// During replay: the notarization of the final block.
    pub(super) final_notarization: Option<Notarization>,
    made_at: Option<Time>,
    resumed_at: Time,
    /// The number of lost blocks that each peer has sent, and when the last one arrived.
    fetched: SortedMap<PeerId, u64>,
    fetched_at: Time,
}

impl Jump {
    pub(super) fn new(now: Time) -> Self {
        Self {
            doubt: None,
            joint: Joint::default(),
            follows_until: now,
            has_complete_journal: false,
            final_notarization: None,
            made_at: None,
            resumed_at: now,
            fetched: SortedMap::new(),
            fetched_at: now,
        }
    }

    /// Requires a jump before a sole validator's next vote, and offers one to other validators.
    pub(super) fn require(&mut self, doubt: Doubt) {
        self.doubt = self.doubt.max(Some(doubt));
    }

    pub(super) const fn end_doubt(&mut self) {
        self.doubt = None;
    }

    /// Whether a restart is the only reason for doubt.
    pub(super) fn is_restart(&self) -> bool {
        self.doubt == Some(Doubt::Restart)
    }

    /// J5: notes that the operator has passed `--accept-lost-journal` at this start.
    pub(super) fn consent(&mut self, now: Time) {
        self.follows_until = now + COMMITMENT;
    }

    pub(super) const fn resume(&mut self, now: Time) {
        self.resumed_at = now;
        self.fetched_at = now;
    }

    /// Resets the state for the epoch after a `last` block. Its validators have not jumped with
    /// this one.
    pub(super) fn renewed(mut self, last: View) -> Self {
        if self.joint.was_vouched_for_at(last) {
            self.require(Doubt::Restart);
        }
        Self { made_at: None, joint: Joint::default(), ..self }
    }

    /// The end of the wait for lost blocks. A peer that sends them slowly cannot extend it much.
    fn wait_until(&self) -> Time {
        let blocks = u32::try_from(self.fetched.values().sum::<u64>()).unwrap_or(u32::MAX);
        let latest = self.resumed_at + MAX_WAIT + WAIT_PER_BLOCK * blocks;
        (self.resumed_at + MIN_WAIT).max(self.fetched_at + BLOCK_TIMEOUT).min(latest)
    }
}

impl Consensus {
    /// The peers from which this sole validator has fetched lost blocks, and how many from each.
    pub(crate) fn fetched_blocks(&self) -> impl Iterator<Item = (PeerId, u64)> {
        // One of several validators cannot tell whether the network had lost them.
        let fetched = self.is_only_validator().then_some(&self.jump.fetched);
        fetched.into_iter().flatten().map(|(peer, blocks)| (*peer, *blocks))
    }

    /// Notes a verified block from a peer. A sole validator has signed it, so its journal is old.
    pub(super) fn note_fetched_block(&mut self, link: LinkId) {
        let is_sole = self.jump_at().is_some();
        if (is_sole || self.is_restored())
            && let Some(peer) = self.sync.peer(link)
        {
            self.jump.require(if is_sole { Doubt::Loss } else { Doubt::Copy });
            self.jump.fetched_at = self.now;
            *self.jump.fetched.entry(peer).or_default() += 1;
        }
    }

    /// Takes the steps of a jump that are due.
    pub(super) fn try_jump(&mut self) {
        if self.validators.len() > 1 {
            self.drive_joint_jump();
        } else if self.jump_at().is_some_and(|at| at <= self.now) {
            // A journal stored by 0.4.0 may have finalize votes for lost blocks.
            self.ballot.forget_finalized_above(self.highest_view());
            let target = self.draw_target();
            self.jump_to(target);
        }
    }

    /// Whether this validator casts no vote before its jump.
    pub(super) fn awaits_jump(&self) -> bool {
        self.jump_at().is_some() || self.waits_in_doubt()
    }

    /// J1: whether a lost vote may be for this view, although no jump was needed.
    pub(super) fn may_have_used(&self, view: View) -> bool {
        view <= self.jump.joint.last_used
    }

    /// Notes a new vote. Two or three validators vote while they are in doubt after a restart.
    pub(super) fn note_own_vote(&mut self) {
        let is_allowed = !self.awaits_jump() || flaw!(NullifyAfterFinalize);
        assert!(is_allowed, "J1 forbids a vote before the jump");
        // One that is still recovering keeps its doubt for later.
        if !self.is_in_doubt() && self.knows_its_votes() {
            self.jump.doubt = None;
        }
    }

    /// Ends the doubt if this vote from the journal shows that it was resolved. Other votes
    /// stored by 0.5.0 were cast while it waited for a quorum.
    pub(super) fn replay_own_vote(&mut self, statement: &Statement) {
        let is_resolved = match *statement {
            Statement::Notarize { .. } => true,
            Statement::Nullify { view, highest } => is_jump(highest, view),
            Statement::Finalize { .. } => false,
        };
        if is_resolved || self.is_only_validator() {
            self.jump.doubt = None;
        }
    }

    /// Records the doubt again after a checkpoint, whose earlier votes would end it in a replay.
    pub(super) fn repeat_override(&mut self) {
        if self.jump.doubt == Some(Doubt::Loss)
            && self.is_in_doubt()
            && self.ballot.cast().has_taken_part()
        {
            self.persist(Entry::Overridden);
        }
    }

    /// J6: drops a replayed tip whose blocks may be lost, unless an own vote relies on it.
    pub(super) fn drop_lost_tip(&mut self) {
        let root = self.tree.root().view;
        let own =
            self.jump.final_notarization.take().filter(|notarization| notarization.view == root);
        let is_lost = (self.is_restored() || self.is_jumping())
            && self.tree.path(&self.tip().hash).is_err()
            && !self.ballot.relies_on_views_above(root);
        if is_lost && (own.is_some() || root == self.base.view) {
            // The epoch's base has no notarization in this epoch.
            self.highest = if root > self.base.view { own } else { None };
            self.entered_by = None;
            // In a later view, it would count responses without holding their certificates.
            self.view = root.next().max(self.ballot.last_view());
            for round in self.rounds.values_mut() {
                round.notarization = None;
                round.nullification = None;
            }
        }
    }

    /// Whether this validator has jumped with others, and no block is final since.
    pub(super) fn is_between_branches(&self) -> bool {
        self.jump.made_at.is_some_and(|at| self.now < at + JOINT_TIMEOUT)
            && is_jump(self.tree.root().view, self.view)
    }

    /// Whether this validator has jumped, and has no certificate for that yet.
    pub(super) fn is_jumping(&self) -> bool {
        self.entered_by.is_none()
            && self.highest_view().next() < self.view
            && self.ballot.last_nullified() == Some(self.view)
    }

    const fn is_intact(&self) -> bool {
        matches!(self.memory, Memory::Intact)
    }

    fn clock_ready_at(&self) -> Time {
        self.jump.resumed_at + if self.clock.is_known() { Duration::ZERO } else { CLOCK_TIMEOUT }
    }

    /// Views advance more slowly than microseconds, so the clock also passes the views of earlier
    /// jumps, which the journal may not show.
    fn draw_target(&mut self) -> View {
        let micros = self.clock(self.now).0.saturating_mul(1_000).min(MAX_TARGET);
        let closing = self.ended.as_ref().map(|ended| ended.end.block.header.view);
        let used = self.view.max(closing.unwrap_or_default());
        // Another validator's clock may have chosen the views, which block time does not show.
        let lead = Duration::from_micros(used.0.saturating_sub(micros));
        if lead > MAX_LEAD && self.clock.is_known() {
            self.report(Finding::ViewsAhead { lead });
        }
        // A clock that is behind the chain selects the same view at every start from one copy.
        let is_wrong = lead > MAX_LEAD || self.clock.is_far_behind(self.now, self.tree.root().time);
        let offset = if is_wrong { self.rng.below(SPREAD) } else { 0 };
        View(micros.max(used.0 + MIN_JUMP) + offset)
    }

    fn jump_to(&mut self, view: View) {
        self.jump.doubt = None;
        assert!(self.has_recovered(), "a jump could cover a forgotten vote");
        assert!(view > self.view, "a jump leads to a higher view");
        self.assert_only_others_count();
        if !self.is_between_branches() {
            self.jump.made_at = Some(self.now);
        }
        // S5: fetched blocks are journaled only once they are final, and no peer need send them
        // again.
        for hash in self.tree.path(&self.tip().hash).unwrap_or_default() {
            let block = self.tree.block(&hash).map(|block| Entry::Block((**block).clone()));
            let notarization =
                self.tree.notarization(&hash).cloned().map(Certificate::Notarization);
            for entry in block.into_iter().chain(notarization.map(Entry::Certificate)) {
                self.persist(entry);
            }
        }
        self.candidate = None;
        self.building = false;
        self.report(Finding::Jumped { from: self.view, to: view });
        self.restore_view(view, None);
        self.nullify();
        assert_eq!(self.ballot.last_nullified(), Some(view), "only its vote justifies this view");
    }
}
