//! A validator's request for the views of the others (`docs/going-back.md`, "The survey").
//!
//! A response *vouches* once this validator has itself reached the reported view. Views are only
//! entered by certificate, so nobody can make it wait for a view that never comes, and a response
//! needs no proof. [Amnesia recovery](super::amnesia) takes 2f of them, and a [doubt](super::jump)
//! f + 1.

use core::time::Duration;

use super::amnesia::Memory;
use super::branches::is_jump;
use super::{Consensus, Output, ViewResponse};
use crate::block::{ValidatorIndex, View};
use crate::collections::SortedMap;
use crate::link::LinkId;
use crate::time::Time;
use crate::wire::Hash;

/// How often the interval between requests is doubled.
const DOUBLINGS: u32 = 4;

/// A request that is repeated until it is no longer needed, and its responses.
#[derive(Clone, Debug)]
pub(super) struct Survey {
    /// A replayed response to an earlier request could report a view below the lost votes.
    nonce: Hash,
    responses: SortedMap<ValidatorIndex, Response>,
    ask_at: Time,
    doublings: u32,
    attempt: u8,
}

/// The views that one validator has reported.
#[derive(Clone, Copy, Debug)]
struct Response {
    /// A later one could stay out of reach while the chain grows.
    first: View,
    highest: View,
}

impl Consensus {
    fn needs_survey(&self) -> bool {
        match self.memory {
            // With f = 0, no response could be trusted.
            Memory::Asking => self.validators.faults() > 0,
            Memory::Intact | Memory::Barred { .. } => {
                (self.is_in_doubt() || self.may_have_missed_jump())
                    && (self.survey.is_some() || self.sync.links().next().is_some())
            }
        }
    }

    /// J6: without links to the validators, only their responses can confirm a jump.
    fn may_have_missed_jump(&self) -> bool {
        let is_beyond =
            |link| self.sync.announced_view(link).is_some_and(|view| is_jump(self.view, view));
        self.is_stuck() && self.sync.links().any(is_beyond)
    }

    /// Starts or ends the survey, and broadcasts its request when that is due.
    pub(super) fn drive_survey(&mut self) {
        if !self.needs_survey() {
            self.survey = None;
            return;
        }
        let survey = self.survey.get_or_insert_with(|| Survey {
            nonce: Hash(self.rng.bytes32()),
            responses: SortedMap::new(),
            ask_at: self.now,
            doublings: 0,
            attempt: 0,
        });
        if survey.ask_at > self.now {
            return;
        }
        let Survey { nonce, attempt, .. } = *survey;
        survey.ask_at = self.now + self.pacemaker.reply_timeout() / 2 * (1 << survey.doublings);
        survey.doublings = (survey.doublings + 1).min(DOUBLINGS);
        survey.attempt = attempt.wrapping_add(1);
        if let Some(message) = self.view_request(nonce) {
            self.outputs.push_back(Output::Broadcast { message, attempt });
        }
    }

    /// When the request is next repeated.
    pub(super) fn survey_deadline(&self) -> Option<Time> {
        self.survey.as_ref().map(|survey| survey.ask_at)
    }

    /// Brings the next request forward, because more validators may be able to respond.
    pub(super) fn hurry_survey(&mut self, delay: Duration) {
        if let Some(survey) = &mut self.survey {
            survey.ask_at = survey.ask_at.min(self.now + delay);
            survey.doublings = 0;
        }
    }

    /// Asks a new neighbour: a validator at once, and those behind another node soon.
    pub(super) fn extend_survey(&mut self, link: LinkId) {
        let Some(Survey { nonce, .. }) = self.survey else { return };
        let index = self.sync.peer(link).and_then(|peer| self.validators.index(&peer));
        if index.is_some() {
            let request = self.view_request(nonce);
            self.outputs.extend(request.map(|message| Output::Send { link, message }));
        }
        self.hurry_survey(self.config.answer_timeout / 2);
    }

    /// Stores a verified response, if it is another validator's to this one's request.
    pub(super) fn count_response(&mut self, response: ViewResponse) {
        let ViewResponse { requester, nonce, voter, view, .. } = response;
        let is_mine = self.index() == Some(requester) && voter != requester;
        if let Some(survey) = self.survey.as_mut().filter(|it| is_mine && it.nonce == nonce) {
            let known = survey.responses.entry(voter);
            let known = known.or_insert(Response { first: view, highest: view });
            known.highest = known.highest.max(view);
        }
    }

    /// Whether any validator has responded.
    pub(super) fn has_response(&self) -> bool {
        self.survey.as_ref().is_some_and(|survey| !survey.responses.is_empty())
    }

    /// The highest view with which a validator has responded.
    pub(super) fn responded_view(&self, voter: ValidatorIndex) -> Option<View> {
        Some(self.survey.as_ref()?.responses.get(&voter)?.highest)
    }

    /// The highest view among the responses that vouch, if there are `enough` of them.
    pub(super) fn vouched_view(&self, enough: usize) -> Option<View> {
        let views = self.survey.as_ref()?.responses.values().map(|response| response.first);
        let reached = views.filter(|view| *view <= self.view);
        if reached.clone().count() < enough { None } else { reached.max() }
    }
}
