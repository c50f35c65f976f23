//! Responding to another validator's [survey](super::survey).
//!
//! Every validator responds, but only the requester needs the response. A response therefore
//! follows the request's path in reverse; each hop forwards one response per validator each time it
//! receives the request. A hostile neighbour may drop responses, so repeated requests are also
//! answered by broadcast. Broadcasts are expensive, so each of n validators broadcasts a response
//! at most every n · 200 ms, for the requester that has had the fewest so far. Thus f hostile
//! validators that keep inquiring can delay an honest one but not starve it.
//!
//! Only each validator's latest request is stored. Anybody who has recorded earlier ones can replay
//! them and disrupt the responses, so a request on its author's own link bypasses the backoff.

use core::time::Duration;

use super::amnesia::{ViewRequest, ViewResponse};
use super::{Consensus, Message, Output};
use crate::block::ValidatorIndex;
use crate::collections::{SortedMap, SortedSet};
use crate::link::LinkId;
use crate::time::Time;
use crate::wire::Hash;

/// Minimum interval between a node's broadcast responses, per validator in the set. Together they
/// therefore broadcast at most five a second.
const BROADCAST_INTERVAL: Duration = Duration::from_millis(200);

/// The average interval between responses that a node relays, after a burst of one per validator.
/// It limits the traffic that replayed requests can cause.
const RELAY_INTERVAL: Duration = Duration::from_millis(200);

/// Minimum interval between relayed requests of one validator. Neighbours charge this node's link
/// for each one, and a faulty validator can sign any number of them.
const VIEW_REQUEST_INTERVAL: Duration = Duration::from_millis(200);

/// Maximum number of doublings of the delay between responses to one validator.
const DOUBLINGS: u32 = 5;

/// The delay after `times` responses, with exponential backoff.
fn pause(first: Duration, times: u32) -> Duration {
    first * (1 << times.min(DOUBLINGS))
}

/// Each validator's latest request, and the rate limits on responses.
#[derive(Clone, Debug)]
pub(super) struct ViewResponses {
    asked: SortedMap<ValidatorIndex, Asked>,
    /// When each validator's next request may be relayed.
    next_view_request: SortedMap<ValidatorIndex, Time>,
    /// When each validator may next be answered on its own link in spite of the backoff.
    next_direct: SortedMap<ValidatorIndex, Time>,
    /// When the next response may be broadcast.
    broadcast_at: Time,
    /// When the last response would have been relayed at an even rate.
    relays_at: Time,
    /// Counts broadcasts, since gossip drops a repeated response with the same attempt number.
    attempt: u8,
}

/// A validator's latest request.
#[derive(Clone, Debug)]
struct Asked {
    nonce: Hash,
    /// The link on which it arrived.
    link: LinkId,
    /// The validators whose responses have been forwarded since.
    forwarded: SortedSet<ValidatorIndex>,
    /// The validators whose broadcast responses have been relayed since.
    relayed: SortedSet<ValidatorIndex>,
    /// The time of this node's last response, and the number of earlier ones. Responses back off,
    /// since one request makes all validators respond.
    answered: Option<(Time, u32)>,
    /// The nonce of that response, until a request with another one has been answered early.
    answered_nonce: Option<Hash>,
    /// The number of responses that were broadcast.
    broadcasts: u32,
}

/// Whether to reset the backoff: the last response is at least twice the longest delay old.
fn is_new_request(now: Time, answered: Time, reply_timeout: Duration) -> bool {
    now.since(answered) >= pause(reply_timeout * 4, u32::MAX)
}

/// Whether a requester's interval has passed. If so, starts a new one.
fn take_turn(
    next: &mut SortedMap<ValidatorIndex, Time>,
    now: Time,
    requester: ValidatorIndex,
) -> bool {
    let next = next.entry(requester).or_insert(now);
    let is_due = *next <= now;
    if is_due {
        *next = now + VIEW_REQUEST_INTERVAL;
    }
    is_due
}

impl ViewResponses {
    pub(super) const fn new(attempt: u8) -> Self {
        Self {
            asked: SortedMap::new(),
            next_view_request: SortedMap::new(),
            next_direct: SortedMap::new(),
            broadcast_at: Time::ZERO,
            relays_at: Time::ZERO,
            attempt,
        }
    }

    /// Whether a validator's request may be relayed now. If so, starts a new interval.
    pub(super) fn may_relay_view_request(&mut self, now: Time, requester: ValidatorIndex) -> bool {
        take_turn(&mut self.next_view_request, now, requester)
    }

    /// Lets a validator that has just connected have a response at once.
    pub(super) fn reset_backoff(&mut self, requester: ValidatorIndex) {
        self.asked.entry(requester).and_modify(|asked| asked.answered = None);
    }

    /// Records a request received on `link`.
    fn note(&mut self, requester: ValidatorIndex, nonce: Hash, link: LinkId) {
        let (forwarded, relayed) = Default::default();
        let (answered, answered_nonce, broadcasts) = match self.asked.get(&requester) {
            Some(before) => (before.answered, before.answered_nonce, before.broadcasts),
            None => (None, None, 0),
        };
        let asked = Asked { nonce, link, forwarded, relayed, answered, answered_nonce, broadcasts };
        self.asked.insert(requester, asked);
    }

    /// Whether to respond now. If so, returns the number of earlier responses, or 0 for an early
    /// one.
    fn answer(
        &mut self,
        now: Time,
        requester: ValidatorIndex,
        reply_timeout: Duration,
    ) -> Option<u32> {
        let asked = self.asked.get_mut(&requester)?;
        let times = match asked.answered {
            None => 0,
            Some((at, times)) if now.since(at) < pause(reply_timeout, times) => {
                // A requester that has restarted has a new nonce, and has lost the last response.
                // One early response per pause at most doubles what a faulty one can cause.
                let is_restarted =
                    asked.answered_nonce.take_if(|old| *old != asked.nonce).is_some();
                return is_restarted.then_some(0);
            }
            Some((at, _)) if is_new_request(now, at, reply_timeout) => 0,
            Some((_, times)) => times.saturating_add(1),
        };
        (asked.answered, asked.answered_nonce) = (Some((now, times)), Some(asked.nonce));
        Some(times)
    }

    /// Whether to broadcast a response. If so, returns the attempt number.
    fn may_broadcast(
        &mut self,
        now: Time,
        requester: ValidatorIndex,
        reply_timeout: Duration,
        pause: Duration,
    ) -> Option<u8> {
        let waits = |asked: &&Asked| {
            asked.answered.is_some_and(|(at, _)| !is_new_request(now, at, reply_timeout))
        };
        let least = self.asked.values().filter(waits).map(|asked| asked.broadcasts).min()?;
        let asked = self.asked.get_mut(&requester)?;
        // The requester with the fewest broadcasts goes first, so that others cannot starve it.
        if asked.broadcasts > least || now < self.broadcast_at {
            return None;
        }
        asked.broadcasts += 1;
        self.broadcast_at = now + pause;
        let attempt = self.attempt;
        self.attempt = attempt.wrapping_add(1);
        Some(attempt)
    }

    /// Whether to relay a response: its request is known, no response of this voter has been
    /// relayed yet, and the rate limit allows it. If so, returns the request.
    fn may_relay(
        &mut self,
        now: Time,
        view_response: &ViewResponse,
        validators: u32,
        passed: impl Fn(&mut Asked) -> &mut SortedSet<ValidatorIndex>,
    ) -> Option<&Asked> {
        let asked = self.asked.get_mut(&view_response.requester)?;
        let begins = self.relays_at.max(now);
        let is_within_rate = begins.since(now) <= RELAY_INTERVAL * validators;
        let is_allowed = asked.nonce == view_response.nonce && is_within_rate;
        if !is_allowed || !passed(asked).insert(view_response.voter) {
            return None;
        }
        self.relays_at = begins + RELAY_INTERVAL;
        Some(asked)
    }
}

impl Consensus {
    /// Responds to a request received on `link`, unless this validator is unsure of its view.
    pub(super) fn answer_view_request(&mut self, link: LinkId, view_request: &ViewRequest) {
        let ViewRequest { requester, nonce, .. } = *view_request;
        self.view_responses.note(requester, nonce, link);
        let is_able = self.index().is_some_and(|index| index != requester)
            && self.has_recovered()
            && !self.is_in_doubt()
            && !self.is_jumping();
        if !is_able {
            return;
        }
        let (now, reply_timeout) = (self.now, self.pacemaker.reply_timeout());
        let is_direct = self.validator_on(link) == Some(requester)
            && take_turn(&mut self.view_responses.next_direct, now, requester);
        let times = self.view_responses.answer(now, requester, reply_timeout);
        let Some(times) = times.or(is_direct.then_some(0)) else { return };
        let Some(view_response) = self.send_view_response(requester, nonce) else { return };
        let neighbour = self.route_to_validator(requester);
        let (link, message) = (neighbour.unwrap_or(link), Message::ViewResponse(view_response));
        self.outputs.push_back(Output::Send { link, message });
        // A broadcast is only for a repeated request whose response others could have dropped.
        if times == 0 || neighbour.is_some_and(|link| self.is_validator_link(link)) {
            return;
        }
        let pause = BROADCAST_INTERVAL * self.validator_count();
        if let Some(attempt) =
            self.view_responses.may_broadcast(now, requester, reply_timeout, pause)
        {
            let message = Message::BroadcastViewResponse(view_response);
            self.outputs.push_back(Output::Broadcast { message, attempt });
        }
    }

    fn validator_count(&self) -> u32 {
        u32::try_from(self.validators.len()).expect("validator indexes fit in 16 bits")
    }

    pub(crate) fn route_to_validator(&self, index: ValidatorIndex) -> Option<LinkId> {
        self.sync.route_to(self.validators.peer(index)?)
    }

    /// Forwards another validator's response to the requester, directly or back along the path of
    /// the request.
    pub(super) fn forward_answer(&mut self, view_response: ViewResponse) {
        let direct = self.route_to_validator(view_response.requester);
        let (now, validators) = (self.now, self.validator_count());
        let asked = self
            .view_responses
            .may_relay(now, &view_response, validators, |asked| &mut asked.forwarded);
        if let Some(asked) = asked {
            let (link, message) =
                (direct.unwrap_or(asked.link), Message::ViewResponse(view_response));
            self.outputs.push_back(Output::Send { link, message });
        }
    }

    /// Relays a broadcast response to a known request.
    pub(super) fn relay_answer(&mut self, view_response: &ViewResponse) {
        let (now, validators) = (self.now, self.validator_count());
        let passes = self
            .view_responses
            .may_relay(now, view_response, validators, |asked| &mut asked.relayed);
        if passes.is_some() {
            self.outputs.push_back(Output::Relay);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_new_nonce_per_pause_is_answered_early() {
        let (mut responses, requester) = (ViewResponses::new(0), ValidatorIndex(1));
        let requests = [(0, 1), (1, 1), (2, 2), (3, 3), (500, 3), (501, 3), (502, 4)];
        let is_answered = requests.map(|(millis, nonce)| {
            let now = Time::ZERO + Duration::from_millis(millis);
            responses.note(requester, Hash([nonce; 32]), LinkId(0));
            responses.answer(now, requester, Duration::from_millis(500)).is_some()
        });
        assert_eq!(is_answered, [true, false, true, false, true, false, true]);
    }
}
