//! The exchange of offers to jump (`docs/going-back.md`, J2 and J4). An offer is a validator's
//! [`ViewResponse`] to itself.

use core::cmp::Ordering;
use core::mem;
use core::time::Duration;

use super::policy::Offer;
use super::{MAX_TARGET, SPREAD};
use crate::block::{ValidatorIndex, View};
use crate::collections::SortedMap;
use crate::consensus::branches::{MIN_JUMP, is_jump};
use crate::consensus::{Consensus, Message, Output, Statement, Verified, ViewResponse, Vote};
use crate::link::LinkId;
use crate::time::Time;
use crate::wire::limits::VIEW_WINDOW;

/// How long an offer counts unless it is repeated.
pub(super) const LIFETIME: Duration = Duration::from_secs(30);
/// The average interval between one validator's relayed offers and jump votes, and their burst.
const RELAY_INTERVAL: Duration = Duration::from_millis(200);
const RELAY_BURST: u32 = 8;

/// Limits the rate of one validator's offers and jump votes.
#[derive(Clone, Debug, Default)]
pub(super) struct Budget {
    /// When the last one would have been sent at an even rate.
    spent_until: Time,
}

impl Budget {
    fn is_spent(&self, now: Time) -> bool {
        self.spent_until >= now + RELAY_INTERVAL * RELAY_BURST
    }

    /// Counts a message, if there is room for it.
    pub(super) fn take(&mut self, now: Time) -> bool {
        let has_room = !self.is_spent(now);
        if has_room {
            self.spent_until = self.spent_until.max(now) + RELAY_INTERVAL;
        }
        has_room
    }
}

/// Another validator's latest offer.
#[derive(Clone, Debug, Default)]
pub(super) struct Received {
    pub(super) offer: Offer,
    /// The view of its final block, according to its signed offer.
    pub(super) finalized: Option<View>,
    /// Its highest jump vote, which can be counted only in that view.
    pub(super) vote: Option<Verified<Vote>>,
    /// When it first and last arrived.
    since: Time,
    renewed: Time,
    /// Anybody can repeat a message, which must not crowd out the others.
    news: Budget,
    repeated_offers: Budget,
    repeated_votes: Budget,
}

impl Received {
    /// Raises the target. A lower one may be a replay, and does not renew the offer.
    fn raise(&mut self, now: Time, target: View) {
        if target >= self.offer.target {
            self.offer.target = target;
            self.renewed = now;
        }
    }

    fn is_valid(&self, now: Time) -> bool {
        now < self.renewed + LIFETIME
    }

    /// For how long it has been repeated.
    pub(super) fn age(&self) -> Duration {
        self.renewed.since(self.since)
    }
}

/// The other validators' offers.
#[derive(Clone, Debug, Default)]
pub(super) struct Offers(SortedMap<ValidatorIndex, Received>);

impl Offers {
    fn expire(&mut self, now: Time) {
        if !self.0.is_empty() {
            self.0.retain(|_, received| received.is_valid(now));
        }
    }

    pub(super) fn get(&self, author: ValidatorIndex) -> Option<&Received> {
        self.0.get(&author)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Received> {
        self.0.values()
    }
}

impl Consensus {
    /// The entry of a validator that has just made an offer. A new one soon gets this node's.
    fn offer_of(&mut self, author: ValidatorIndex) -> &mut Received {
        self.jump.joint.offers.expire(self.now);
        if self.jump.joint.offers.get(author).is_none() {
            self.jump.joint.hurry(self.now);
        }
        let new = Received { since: self.now, renewed: self.now, ..Received::default() };
        self.jump.joint.offers.0.entry(author).or_insert(new)
    }

    /// Whether another validator can be about to jump to `target`.
    fn is_possible_target(&self, author: ValidatorIndex, target: View) -> bool {
        // No clock selects a higher view, and an unbounded one could exhaust the view numbers.
        let highest = self.view.0.max(MAX_TARGET) + MIN_JUMP + SPREAD;
        self.validators.len() > 1
            && self.index() != Some(author)
            && (self.view.0..=highest).contains(&target.0)
    }

    /// Whether an offer that names this final view can be current. Anybody can replay one from
    /// another time or branch, but a validator that may have lost blocks cannot tell.
    fn is_recent(&self, finalized: View) -> bool {
        finalized.0.abs_diff(self.tree.root().view.0) <= VIEW_WINDOW
            || self.is_restored()
            || self.is_in_doubt() && self.validators.faults() == 0
    }

    /// Drops the offers that are not repeated, or have turned out to be old. Those of its own last
    /// jump may still lead to a higher one.
    pub(super) fn expire_offers(&mut self) {
        let mut offers = mem::take(&mut self.jump.joint.offers);
        offers.expire(self.now);
        if self.jump.made_at.is_none_or(|at| self.now >= at + LIFETIME) {
            offers
                .0
                .retain(|_, received| received.finalized.is_none_or(|view| self.is_recent(view)));
        }
        self.jump.joint.offers = offers;
    }

    /// Handles a verified offer.
    pub(in crate::consensus) fn on_offer(
        &mut self,
        author: ValidatorIndex,
        finalized: View,
        target: View,
    ) {
        if !self.is_possible_target(author, target) || !self.is_recent(finalized) {
            return;
        }
        let now = self.now;
        let received = self.offer_of(author);
        let budget =
            match (target, Some(finalized)).cmp(&(received.offer.target, received.finalized)) {
                Ordering::Less => return,
                Ordering::Equal => &mut received.repeated_offers,
                Ordering::Greater => &mut received.news,
            };
        let is_relayed = budget.take(now);
        received.raise(now, target);
        received.finalized = Some(finalized);
        if is_relayed {
            self.outputs.push_back(Output::Relay);
        }
    }

    /// Whether this is a relayed jump vote that has overtaken its voter's offer. It is dropped, but a
    /// later copy may count.
    pub(crate) fn is_early_jump_vote(&self, link: LinkId, vote: &Vote) -> bool {
        let Statement::Nullify { view, highest } = vote.statement else { return false };
        let known = self.jump.joint.offers.get(vote.voter).filter(|known| known.is_valid(self.now));
        view.0 > self.view.0 + VIEW_WINDOW
            && is_jump(highest, view)
            && self.validator_on(link) != Some(vote.voter)
            && known.is_none_or(|known| known.offer.target < view)
    }

    /// Takes a jump vote as an offer, and relays it. Returns false if it is forged.
    pub(in crate::consensus) fn on_jump_vote(&mut self, link: LinkId, vote: &Vote) -> bool {
        let Statement::Nullify { view, highest } = vote.statement else { return true };
        let is_far = view.0 > self.view.0 + VIEW_WINDOW;
        let is_ahead = is_far || view > self.view && self.is_jumping();
        if !is_ahead || !self.is_possible_target(vote.voter, view) {
            return true;
        }
        let now = self.now;
        let known = self.jump.joint.offers.get(vote.voter).filter(|known| known.is_valid(now));
        // Any other vote may be replayed from a lost branch, or be an ordinary one from the views
        // after this validator's jump. One below the offer is kept all the same, since a validator
        // may jump to less than it offers.
        let is_current = known.is_some_and(|known| known.offer.target == view)
            || is_far && is_jump(highest, view) && self.validator_on(link) == Some(vote.voter);
        let kept = known.and_then(|known| known.vote);
        if !is_current && known.is_none_or(|known| known.offer.target < view) {
            return true;
        }
        if kept.is_some_and(|kept| kept.get() == vote) {
            let received = self.offer_of(vote.voter);
            received.raise(now, view);
            if received.repeated_votes.take(now) {
                self.outputs.push_back(Output::Relay);
            }
        } else if kept.is_none_or(|kept| kept.get().view() < view)
            && known.is_none_or(|known| !known.news.is_spent(now))
        {
            let Some(verified) = vote.verify(&self.validators, &self.context) else { return false };
            let received = self.offer_of(vote.voter);
            received.news.take(now);
            received.raise(now, view);
            if is_current {
                received.offer.jumped = view;
            }
            received.vote = Some(verified);
            self.outputs.push_back(Output::Relay);
        }
        true
    }

    pub(super) fn signed_offer(&self, target: View) -> Option<Message> {
        let signer = self.signer.as_ref()?;
        if self.withholds_offer() {
            return None;
        }
        let finalized = self.tree.root().view;
        let offer =
            ViewResponse::offer(signer.index, &signer.key, &self.context, finalized, target);
        Some(Message::BroadcastViewResponse(offer))
    }
}
