//! The jump of several validators (`docs/consensus.md`, J1 to J3).
//!
//! A validator in doubt offers a jump, and asks the others for their views. In any quorum, either
//! more than f are in doubt, and all jump, or more than f are not, and vouch for the rest.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use super::Doubt;
use super::offers::{Budget, LIFETIME, Offers, Received};
use super::older::{FALLBACK_WAIT, Fallback};
use super::policy::{Offer, Stance, is_agreed};
use crate::block::{ValidatorIndex, View};
use crate::consensus::branches::is_jump;
use crate::consensus::{Consensus, Message, Output};
use crate::link::LinkId;
use crate::time::Time;
use crate::wire::Hash;

/// How long a validator stands by an offer that it no longer repeats, or by its operator's consent.
pub(super) const COMMITMENT: Duration = LIFETIME.saturating_mul(2);
/// The first interval between the repetitions of an offer, and how often it is doubled.
const REPEAT: Duration = Duration::from_millis(250);
const REPEAT_DOUBLINGS: u32 = 4;
/// How long a restored validator gives its peers to connect. They may have more blocks.
const GRACE: Duration = Duration::from_secs(2);
/// The age at which a jump without a certificate is overdue. Until then, a single validator cannot
/// raise its target, or a faulty one would do so for ever.
const OVERDUE: Duration = Duration::from_secs(2);
/// How long after a new link a validator in doubt refuses rolls. The doubt never ends where only an
/// older release connects the validators.
const ROLL_TIMEOUT: Duration = Duration::from_secs(10);
/// The age at which the status asks the operator for help.
const ADVICE_AFTER: Duration = Duration::from_secs(10);

/// The state of a joint jump in this epoch.
#[derive(Clone, Debug, Default)]
pub(super) struct Joint {
    pub(super) offers: Offers,
    /// This validator's target, and until when it stands by that.
    pub(super) target: Option<(View, Time)>,
    /// The offer that it repeats: the view of its final block, and the target.
    announced: Option<(View, View)>,
    is_withheld: bool,
    repeat_at: Time,
    repetitions: u32,
    raises: Budget,
    /// The nonce of its view requests, and each validator's first response.
    nonce: Option<Hash>,
    pub(super) responses: BTreeMap<ValidatorIndex, View>,
    /// The last view in which it may have cast a lost vote, according to the responses.
    pub(super) last_used: View,
    /// J7: the wait after which its doubt ends although at most f validators vouch for it.
    fallback: Option<Fallback>,
    /// J7: the end of the pause in which it echoes offers only if another validator has jumped.
    pub(super) echoes_from: Time,
    jumped_at: Time,
    linked_at: Time,
}

/// The validators that a joint jump waits for.
#[derive(Debug)]
pub(crate) enum JumpWait {
    /// This validator was restored, and these have neither offered a jump nor vouched for it.
    Quorum(Vec<ValidatorIndex>),
    /// It was restored, and fetches later blocks.
    Blocks,
    /// It was restored, and soon votes without a jump, which an older release would not join.
    Fallback,
    /// It has jumped, and these have not.
    Votes(Vec<ValidatorIndex>),
    /// It has jumped, and fetches the blocks on which the next one builds.
    Ancestors,
}

impl Joint {
    /// Brings the next repetition forward, for a new neighbour or validator.
    pub(super) fn hurry(&mut self, now: Time) {
        self.repeat_at = self.repeat_at.min(now + REPEAT);
        self.repetitions = 0;
    }
}

impl Consensus {
    /// J1: whether this is one of several validators, and its next views may have been used. Where
    /// faults are tolerated, a restart is no reason to think so.
    pub(in crate::consensus) fn is_in_doubt(&self) -> bool {
        self.jump.doubt.is_some_and(|doubt| doubt == Doubt::Loss || self.validators.faults() == 0)
            && self.signer.is_some()
            && self.validators.len() > 1
            && self.is_intact()
    }

    /// Whether it is in doubt after a known loss, and so casts no vote but the jump.
    pub(in crate::consensus) fn is_restored(&self) -> bool {
        self.jump.doubt == Some(Doubt::Loss) && self.is_in_doubt()
    }

    /// Whether it is restored, and no validator has claimed to remember. The blocks of a
    /// certificate may then be lost for good.
    pub(in crate::consensus) fn takes_only_final_blocks(&self) -> bool {
        self.is_restored() && self.jump.joint.responses.is_empty()
    }

    /// J1: whether it notarizes no block with rolls, because players may know this view's coin.
    pub(crate) fn refuses_rolls(&self) -> bool {
        self.is_in_doubt()
            && self.now < self.jump.joint.linked_at.max(self.jump.resumed_at) + ROLL_TIMEOUT
    }

    /// Offers a jump, makes it, or finds that none is needed.
    pub(super) fn drive_joint_jump(&mut self) {
        let now = self.now;
        self.jump.joint.offers.expire(now);
        self.try_to_end_doubt();
        // Drivers report the wall clock before the first link.
        let is_ready = self.sync.links().next().is_some() && now >= self.clock_ready_at();
        if self.signer.is_none() || !is_ready || !(self.is_intact() || self.has_recovered()) {
            self.jump.joint.announced = None;
            return;
        }
        let offers: Vec<Offer> =
            self.jump.joint.offers.all().map(|received| received.offer).collect();
        let stance = self.stance();
        let may_offer = now >= self.jump.joint.echoes_from
            || stance.is_seeking
            || offers.iter().any(|offer| offer.has_jumped);
        let target = if may_offer { stance.offer(&offers, self.validators.faults()) } else { None };
        let Some(target) = target else {
            // Until its jump has a certificate, it keeps offering the view that it has jumped to.
            return self.announce(self.is_jumping().then_some(self.view));
        };
        self.announce(Some(target));
        self.jump.joint.target = Some((target, now + COMMITMENT));
        if self.may_jump_to(target) {
            self.answer_open_offers();
            self.jump.joint.jumped_at = now;
            self.jump_to(target);
            // The jump votes that arrived earlier can be counted only now, in their view.
            let votes = self.jump.joint.offers.all().filter_map(|received| received.vote);
            for vote in votes.filter(|vote| vote.get().view() == target).collect::<Vec<_>>() {
                self.count(vote);
                if let Some(link) = self.route_to_validator(vote.get().voter) {
                    self.request_its_notarization(link, vote.get());
                }
            }
        }
    }

    /// Draws a target if it is in doubt and has none.
    fn stance(&mut self) -> Stance {
        let standing = self.jump.joint.target.filter(|(_, until)| self.now < *until);
        let mut target = standing.map(|(target, _)| target);
        if self.is_in_doubt() && target.is_none_or(|target| !is_jump(self.view, target)) {
            target = Some(self.draw_target());
        }
        let is_trusting = self.validators.faults() == 0;
        let is_overdue = is_trusting || self.now >= self.jumped_at() + OVERDUE;
        Stance {
            view: self.view,
            target,
            is_seeking: self.is_in_doubt() || self.is_jumping() && is_overdue,
            follows_one: is_trusting || self.now < self.jump.follows_until,
        }
    }

    fn jumped_at(&self) -> Time {
        self.jump.joint.jumped_at.max(self.jump.resumed_at)
    }

    /// J3: the offers whose authors need not exchange blocks with this validator first.
    pub(super) fn level_offers(&self) -> Vec<Offer> {
        let level =
            self.jump.joint.offers.all().filter(|received| !self.has_other_blocks(received));
        level.map(|received| received.offer).collect()
    }

    /// J3: whether a quorum has offered `target`, and this validator is ready to jump.
    fn may_jump_to(&self, target: View) -> bool {
        let offers = self.level_offers();
        let tip = self.tip().hash;
        // Votes that are on their way could give the epoch a second end, unless a voter is gone.
        let may_end = self.tree.block(&tip).is_some_and(|tip| tip.is_closing())
            && self.validators.faults() == 0
            && !self.is_restored()
            && offers.iter().all(|offer| !offer.has_jumped);
        is_agreed(target, &offers, self.validators.quorum())
            // The next block builds on the highest tip of all voters, so each must hold its own.
            && self.tree.path(&tip).is_ok()
            && !may_end
            && !self.withholds_offer()
    }

    /// Whether it may still get more blocks, which the others would jump without.
    pub(super) fn withholds_offer(&self) -> bool {
        self.is_in_grace() || self.fetches_lost_blocks()
    }

    fn is_in_grace(&self) -> bool {
        self.is_restored() && self.now < self.jump.resumed_at + GRACE
    }

    /// Whether this restored validator and the author of an offer first exchange their blocks.
    fn has_other_blocks(&self, received: &Received) -> bool {
        self.is_restored()
            && !received.offer.has_jumped
            && received.finalized.is_some_and(|view| view != self.tree.root().view)
    }

    fn fetches_lost_blocks(&self) -> bool {
        self.is_restored()
            && self.finalized_elsewhere() > self.tree.root().height
            && self.now < self.jump.wait_until()
    }

    /// Broadcasts this validator's offer and view request if they are new or due.
    fn announce(&mut self, target: Option<View>) {
        let is_withheld = self.withholds_offer();
        let joint = &mut self.jump.joint;
        let was_withheld = mem::replace(&mut joint.is_withheld, is_withheld);
        let before = joint.announced;
        joint.announced = target.map(|target| (self.tree.root().view, target));
        let Some(target) = target else { return };
        // A faulty validator can raise the target at any rate, so only the first few go at once.
        let is_raised = before.is_some_and(|(_, before)| before != target);
        let is_urgent = (is_raised || was_withheld) && !is_withheld && joint.raises.take(self.now);
        if before != joint.announced || is_urgent {
            joint.hurry(self.now);
        }
        let is_due = before.is_none() || self.now >= joint.repeat_at;
        if is_due {
            joint.repeat_at = self.now + REPEAT * (1 << joint.repetitions);
            joint.repetitions = (joint.repetitions + 1).min(REPEAT_DOUBLINGS);
        } else if !is_urgent {
            return;
        }
        let request = if is_due { self.view_request_in_doubt() } else { None };
        self.attempt = self.attempt.wrapping_add(1).max(1);
        for message in self.signed_offer(target).into_iter().chain(request) {
            self.outputs.push_back(Output::Broadcast { message, attempt: self.attempt });
        }
        self.answer_open_offers();
    }

    /// Tells a new neighbour of this validator's offer: a validator at once, and others soon.
    pub(in crate::consensus) fn offer_jump(&mut self, link: LinkId) {
        self.jump.joint.linked_at = self.now;
        let Some((_, target)) = self.jump.joint.announced else { return };
        self.jump.joint.hurry(self.now);
        if self.sync.peer(link).is_some_and(|peer| self.validators.index(&peer).is_some()) {
            let messages =
                self.signed_offer(target).into_iter().chain(self.view_request_in_doubt());
            self.outputs.extend(messages.map(|message| Output::Send { link, message }));
        }
    }

    fn view_request_in_doubt(&mut self) -> Option<Message> {
        if !self.is_in_doubt() {
            return None;
        }
        let nonce = *self.jump.joint.nonce.get_or_insert_with(|| Hash(self.rng.bytes32()));
        self.view_request(nonce)
    }

    /// Stores a verified response, if it is to this validator's request in doubt.
    pub(in crate::consensus) fn note_response(
        &mut self,
        nonce: Hash,
        voter: ValidatorIndex,
        view: View,
    ) {
        let joint = &mut self.jump.joint;
        // Release 0.5.0, which makes open offers, responds even when it is in doubt.
        if joint.nonce == Some(nonce) && !joint.offers.is_open(voter) {
            joint.responses.entry(voter).or_insert(view);
        }
    }

    /// The view with which a validator has responded to this one's doubt.
    pub(in crate::consensus) fn responded_view(&self, voter: ValidatorIndex) -> Option<View> {
        self.jump.joint.responses.get(&voter).copied()
    }

    /// The validators that have responded with a view that this one has reached, and those views.
    pub(super) fn vouchers(&self) -> impl Iterator<Item = (ValidatorIndex, View)> {
        let responses = self.jump.joint.responses.iter().map(|(voter, view)| (*voter, *view));
        responses.filter(|(_, view)| *view <= self.view)
    }

    /// J1: more than f validators include a member of every quorum, so none has gone back. J7
    /// settles for fewer.
    fn try_to_end_doubt(&mut self) {
        let pending = self.jump.joint.fallback.take();
        if !self.is_in_doubt() {
            return;
        }
        let faults = self.validators.faults();
        let fallback = self.next_fallback(pending);
        if self.vouchers().count() <= faults && fallback.is_none_or(|wait| self.now < wait.due_at())
        {
            self.jump.joint.fallback = fallback;
            return;
        }
        self.assert_only_others_count();
        if faults > 0 {
            let highest = self.vouchers().map(|(_, view)| view).max();
            // J1: a lost vote may be for the view after the highest reported one.
            self.jump.joint.last_used = highest.unwrap_or_default().next();
        }
        // Nobody can count on an offer that was never sent. With f faulty ones, it would be echoed.
        if self.is_in_grace() {
            self.jump.joint.target = None;
        }
        // More than f offers that reach no quorum would keep each other alive for ever.
        if self.has_older_voucher() {
            self.jump.joint.echoes_from = self.now + COMMITMENT;
        }
        self.jump.doubt = None;
    }

    /// Asserts that this validator's own messages, which anybody can replay, are not counted.
    pub(super) fn assert_only_others_count(&self) {
        let Joint { offers, responses, .. } = &self.jump.joint;
        let is_counted = |own| offers.get(own).is_some() || responses.contains_key(&own);
        assert!(!self.index().is_some_and(is_counted), "a validator counts itself twice");
    }

    /// When a joint jump next takes a step by itself. That time may have passed.
    pub(in crate::consensus) fn joint_jump_deadline(&self) -> Option<Time> {
        let is_offering = self.jump.joint.announced.is_some();
        if !is_offering {
            return (self.is_in_doubt() || self.is_jumping()).then(|| self.clock_ready_at());
        }
        let times = [
            self.jump.joint.repeat_at,
            self.jump.resumed_at + GRACE,
            self.jump.wait_until(),
            self.jumped_at() + OVERDUE,
        ];
        let fallback_at = self.jump.joint.fallback.map(Fallback::due_at);
        times.into_iter().chain(fallback_at).filter(|time| *time > self.now).min()
    }

    /// Whether this validator has lost its journal, and the others are slow to respond.
    pub(crate) fn lacks_responses(&self) -> bool {
        self.next_view_request_at().is_some() && self.now >= self.jump.resumed_at + ADVICE_AFTER
    }

    /// Returns why a joint jump keeps this validator from voting.
    pub(crate) fn jump_wait(&self) -> Option<JumpWait> {
        let ancestors = self.lacks_ancestors().then_some(JumpWait::Ancestors);
        if self.is_jumping() && !self.is_only_validator() {
            let silent = self.silent_validators();
            let is_stuck = self.now >= self.jumped_at() + ADVICE_AFTER && !silent.is_empty();
            return if is_stuck { Some(JumpWait::Votes(silent)) } else { ancestors };
        }
        if !self.is_restored() {
            return ancestors;
        }
        let joint = &self.jump.joint;
        let others = || self.validators.indexes().filter(|index| Some(*index) != self.index());
        if self.fetches_lost_blocks() || self.tree.path(&self.tip().hash).is_err() {
            return Some(JumpWait::Blocks);
        }
        if joint.fallback.is_some_and(|wait| wait.due_at() <= self.now + FALLBACK_WAIT) {
            return Some(JumpWait::Fallback);
        }
        let is_silent = |index: &_| {
            joint.offers.get(*index).is_none_or(|offer| self.has_other_blocks(offer))
                && !joint.responses.contains_key(index)
        };
        Some(JumpWait::Quorum(others().filter(is_silent).collect()))
    }
}
