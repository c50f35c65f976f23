//! Jumps past the views that validators may have used (`docs/consensus.md`, "Going back in time").
//!
//! A validator cannot tell its journal from an old copy of it. If every member of a quorum has gone
//! back, views would repeat, and so would their coins. These validators therefore nullify all views
//! up to the time in microseconds: a sole validator at every start, and several once all of them
//! have restarted. If nothing was lost, the jump contradicts nothing.

use alloc::collections::BTreeMap;
use core::time::Duration;

use super::amnesia::Memory;
use super::branches::{MIN_JUMP, is_jump};
use super::diagnosis::Finding;
use super::{Certificate, Consensus, Decided, Entry, Message, Output, Request, Statement, Vote};
use crate::block::{Header, View};
use crate::identity::PeerId;
use crate::link::{Fault, LinkId};
use crate::time::Time;

/// The highest view that a clock can select. JavaScript still reads the views above it exactly.
const MAX_TARGET: u64 = 7 << 50;
/// The range of the random part of a jump whose clock is wrong.
const SPREAD: u64 = 1 << 28;

/// How long a jump waits for the driver to report the wall clock.
const CLOCK_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a restored sole validator waits for nodes with lost blocks. They redial within 15 s.
const MIN_WAIT: Duration = Duration::from_secs(20);
/// How long it waits for the next lost block.
const BLOCK_TIMEOUT: Duration = Duration::from_secs(10);
/// The limit of its wait, and what each fetched block adds to that.
const MAX_WAIT: Duration = Duration::from_secs(30);
const WAIT_PER_BLOCK: Duration = Duration::from_millis(20);
/// The longest time that several validators are given to finalize a block after their jump.
const JOINT_TIMEOUT: Duration = Duration::from_secs(30);

/// Tells another validator that the sender would join a jump. Older releases do not respond to it.
pub(super) const OFFER: Request = Request::Certificate { above: View(u64::MAX) };

/// The reason why a validator's next views may have been used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Doubt {
    /// Its journal looks complete, but may be an old copy.
    Restart,
    /// Its journal is known to lack blocks or votes.
    Loss,
}

/// The state of this process's jump. It outlasts epochs.
#[derive(Debug)]
pub(super) struct Jump {
    /// `None` once the validator has voted.
    doubt: Option<Doubt>,
    /// Whether this process has yet to jump, and would do so with other validators.
    is_offered: bool,
    /// Whether this process began after a known loss, and has not helped to finalize a block since.
    is_restored: bool,
    made_at: Option<Time>,
    resumed_at: Time,
    /// The number of lost blocks that each peer has sent, and when the last one arrived.
    fetched: BTreeMap<PeerId, u64>,
    fetched_at: Time,
}

impl Jump {
    pub(super) const fn new(now: Time) -> Self {
        Self {
            doubt: None,
            is_offered: false,
            is_restored: false,
            made_at: None,
            resumed_at: now,
            fetched: BTreeMap::new(),
            fetched_at: now,
        }
    }

    /// Requires a jump before a sole validator's next vote, and offers one to other validators.
    pub(super) fn require(&mut self, doubt: Doubt) {
        self.doubt = self.doubt.max(Some(doubt));
        self.is_offered = true;
    }

    pub(super) const fn on_vote(&mut self) {
        self.doubt = None;
    }

    pub(super) const fn on_final_block(&mut self) {
        self.is_restored &= self.doubt.is_some();
    }

    pub(super) const fn resume(&mut self, now: Time) {
        self.is_restored = matches!(self.doubt, Some(Doubt::Loss));
        self.resumed_at = now;
        self.fetched_at = now;
    }

    /// Resets the state for a new epoch, whose validators have not jumped with this one.
    pub(super) fn renewed(self) -> Self {
        Self { made_at: None, ..self }
    }

    /// The end of the wait for lost blocks. A peer that sends them slowly cannot extend it much.
    fn wait_until(&self) -> Time {
        let blocks = u32::try_from(self.fetched.values().sum::<u64>()).unwrap_or(u32::MAX);
        let latest = self.resumed_at + MAX_WAIT + WAIT_PER_BLOCK * blocks;
        (self.resumed_at + MIN_WAIT).max(self.fetched_at + BLOCK_TIMEOUT).min(latest)
    }
}

impl Consensus {
    pub(super) fn is_only_validator(&self) -> bool {
        self.signer.is_some() && self.validators.len() == 1
    }

    /// When a sole validator's jump is due, if one is pending.
    pub(super) fn jump_at(&self) -> Option<Time> {
        let doubt = self.jump.doubt.filter(|_| self.is_only_validator() && self.is_intact())?;
        let is_needed = self.demand.content || self.tip().hash != self.tree.root_hash();
        let at = match doubt {
            Doubt::Loss => self.jump.wait_until(),
            Doubt::Restart if is_needed => self.jump.resumed_at,
            // Until a block is needed, a peer can still show that the journal is old.
            Doubt::Restart => self.pacemaker.idle_until(self.demand.brisk),
        };
        Some(at.max(self.clock_ready_at()))
    }

    /// Whether this is a sole validator that has voted, to which peers can only send an abandoned
    /// branch.
    pub(crate) fn has_jumped(&self) -> bool {
        self.is_only_validator() && self.is_intact() && self.jump.doubt.is_none()
    }

    /// Whether this is a sole validator that waits for the blocks that its journal lacks.
    pub(crate) fn awaits_lost_blocks(&self) -> bool {
        self.jump.doubt == Some(Doubt::Loss) && self.jump_at().is_some()
    }

    /// The peers from which this sole validator has fetched lost blocks, and how many from each.
    pub(crate) fn fetched_blocks(&self) -> impl Iterator<Item = (PeerId, u64)> {
        self.jump.fetched.iter().map(|(peer, blocks)| (*peer, *blocks))
    }

    /// Notes a verified block from a peer. A sole validator has signed it, so its journal is old.
    pub(super) fn note_fetched_block(&mut self, link: LinkId) {
        if let Some(peer) = self.sync.peer(link).filter(|_| self.jump_at().is_some()) {
            self.jump.require(Doubt::Loss);
            self.jump.fetched_at = self.now;
            *self.jump.fetched.entry(peer).or_default() += 1;
        }
    }

    /// Jumps if this sole validator is due to, or if the rest of a quorum has offered to.
    pub(super) fn try_jump(&mut self) {
        let is_due = self.jump_at().is_some_and(|at| at <= self.now);
        let is_agreed = self.jump.is_offered
            && self.offers_jump()
            && self.sync.offers_to_jump(&self.validators) + 1 >= self.validators.quorum()
            && self.can_jump_jointly()
            // Votes that are on their way could give the epoch a second end.
            && self.tree.block(&self.tip().hash).is_none_or(|tip| !tip.is_closing());
        if is_due || is_agreed {
            let target = self.draw_target();
            self.jump_to(target);
        }
    }

    /// Whether this validator sends its [`OFFER`] to the others. Where faults are tolerated, only a
    /// recent override does: one faulty validator's offer could otherwise make a minority jump.
    pub(super) fn offers_jump(&self) -> bool {
        self.signer.is_some()
            && self.validators.len() > 1
            && (self.validators.faults() == 0 || self.overridden && self.jump.is_restored)
            && self.is_intact()
            && (self.jump.is_offered || self.is_jumping())
    }

    /// Joins another validator's jump to a higher view, because a certificate needs all votes in
    /// one view. Returns false if the vote is forged.
    pub(super) fn follow_jump(&mut self, vote: &Vote) -> bool {
        let Statement::Nullify { view, highest } = vote.statement else { return true };
        let is_ahead = view > self.view
            && is_jump(highest, view)
            // No clock selects a higher view, and an unbounded one could exhaust the view numbers.
            && view.0 <= self.view.0.max(MAX_TARGET) + MIN_JUMP + SPREAD
            && self.index().is_some_and(|own| own != vote.voter);
        // Otherwise one faulty validator could lure this one away from the quorum for good.
        let is_trusted =
            self.validators.faults() == 0 || self.is_jumping() || self.is_between_branches();
        if !(is_ahead && is_trusted && self.can_jump_jointly()) {
            return true;
        }
        if vote.verify(&self.validators, &self.context).is_none() {
            return false;
        }
        // The vote may be replayed from a lost branch, which has used the views after it.
        let target = if self.jump.is_offered { view.max(self.draw_target()) } else { view };
        self.jump_to(target);
        true
    }

    /// Whether this validator has jumped with others, and no block is final since.
    pub(super) fn is_between_branches(&self) -> bool {
        self.jump.made_at.is_some_and(|at| self.now < at + JOINT_TIMEOUT)
            && is_jump(self.tree.root().view, self.view)
    }

    /// Whether this validator has jumped, and has no certificate for that yet.
    pub(super) fn is_jumping(&self) -> bool {
        self.entered_by.is_none() && is_jump(self.highest_view(), self.view)
    }

    /// The next block builds on the highest tip of all voters, so each must hold the blocks of its
    /// own.
    fn can_jump_jointly(&self) -> bool {
        self.is_intact()
            && self.now >= self.clock_ready_at()
            && self.tree.path(&self.tip().hash).is_ok()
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
        // A clock that is behind the chain selects the same view at every start from one copy.
        let is_wrong = self.clock.is_far_behind(self.now, self.tree.root().time);
        let offset = if is_wrong { self.rng.below(SPREAD) } else { 0 };
        View(micros.max(used.0 + MIN_JUMP) + offset)
    }

    fn jump_to(&mut self, view: View) {
        self.jump.is_offered = false;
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
    }

    /// Whether a sole validator may take these blocks: it has not jumped, and they extend its tip.
    pub(super) fn may_fetch(&self, blocks: &[Decided]) -> bool {
        let mut previous = None;
        let extends = |Decided { block, .. }: &Decided| {
            let Header { parent, view, .. } = block.header;
            let parent = block.closing().map_or(parent, |it| it.last).hash;
            let hash = block.hash();
            let has_parent =
                previous.replace(hash) == Some(parent) || self.tree.header(&parent).is_some();
            has_parent && (view > self.highest_view() || self.tree.header(&hash).is_some())
        };
        !self.has_jumped() && blocks.iter().all(extends)
    }

    /// Stops a sole validator that is shown a vote of its own from a view that it has not passed.
    /// Another process has its key, or its jump fell short because the clock was set back.
    pub(super) fn check_for_copy(&mut self, link: LinkId, message: Message) {
        let vote = match &message {
            Message::Vote(vote) => Some(*vote),
            Message::Certificate(Certificate::Notarization(it)) => it.votes().next(),
            Message::Certificate(Certificate::Nullification(it, _)) => it.votes().next(),
            Message::Proposal(_)
            | Message::Block(_)
            | Message::Gathered(_)
            | Message::Decided(_)
            | Message::Status(_)
            | Message::Request(_)
            | Message::Holdings(_)
            | Message::Inquiry(_)
            | Message::Testimony(_)
            | Message::Answer(_) => None,
        };
        let is_unknown = |vote: &Vote| {
            self.has_jumped() && vote.view() >= self.oldest_kept_view() && !self.is_counted(vote)
        };
        let Some(vote) = vote.filter(is_unknown) else { return };
        // Only a certificate can be journaled. Replay takes just its view, which the jump after the
        // operator's override then passes.
        let Message::Certificate(mut certificate) = message else {
            return self.request_lost_notarization(link);
        };
        if vote.verify(&self.validators, &self.context).is_none() {
            return self.blame(link, Fault::BadSignature);
        }
        if let Certificate::Nullification(_, highest) = &mut certificate {
            *highest = None;
        }
        self.persist(Entry::Certificate(certificate));
        self.on_impersonation();
    }

    /// Asks for the proof that this sole validator has voted in a view that it has not passed.
    /// Unlike the certificate of its view, a neighbour keeps that across restarts.
    pub(super) fn request_lost_notarization(&mut self, link: LinkId) {
        self.ask(link, Request::Notarization { at_least: self.view });
    }

    /// Sends this validator's [`OFFER`], if the neighbour is a validator too.
    pub(super) fn offer_jump(&mut self, link: LinkId) {
        if self.offers_jump() && self.is_validator_link(link) {
            self.outputs.push_back(Output::Send { link, message: Message::Request(OFFER) });
        }
    }
}
