//! Amnesia recovery: for a validator that does not know all its votes, because its journal was lost
//! or restored from a backup, or because another process votes with its key.
//!
//! Until it has recovered, it counts among the f faulty validators, and the others form a quorum
//! without it. It asks every other validator for its current view. Among n − q + f responses, at
//! least one comes from an honest validator that voted in the view before the last forgotten vote
//! (`docs/consensus.md`, "Amnesia recovery"). A response counts once this validator has reached the
//! view that it reports. Views are only entered by certificate, so nobody can make it wait for a
//! view that never comes, and responses need no certificate.
//!
//! It journals the highest of these views as `maximum` and votes only above `maximum + 1`. It
//! nullifies and answers view requests only once it holds a notarization from such a view. With f =
//! 0 no response can be trusted, and only the operator can decide.

use alloc::collections::BTreeMap;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use super::abstention::Abstention;
use super::jump::Doubt;
use super::{Consensus, Entry, Message, Output, Vote};
use crate::block::{ValidatorIndex, View};
use crate::identity::{Context, Domain, Keypair, Signature};
use crate::link::{Fault, LinkId};
use crate::time::Time;
use crate::wire::signal::JumpOffer;
use crate::wire::{Hash, encode};

/// The state of this node's journal at startup, as reported by the driver.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum JournalState {
    /// The journal is complete, or the node is new.
    #[default]
    Known,
    /// An earlier journal was lost: this one is newer than the node's key. Pass it at every start
    /// with this journal.
    Lost,
    /// An earlier journal was lost, and the operator has allowed the validator to vote anyway.
    /// Pass it only at the start for which the operator chose it, and `Lost` afterwards.
    Overridden,
    /// The journal looks complete, but may be an old copy or record that votes are missing. The
    /// operator has allowed the validator to vote anyway. Pass it only at the start for which the
    /// operator chose it.
    Accepted,
}

/// The `maximum` journaled by a validator that has detected missing votes and not yet recovered.
/// Replaying it restarts recovery.
pub(super) const UNKNOWN: View = View(u64::MAX);

/// Whether this validator knows its own votes, and so whether it may vote.
#[derive(Clone, Debug, Default)]
pub(super) enum Memory {
    /// It knows all its votes.
    #[default]
    Intact,
    /// It is querying the other validators' views, and stores the first response of each.
    Asking { nonce: Hash, answers: BTreeMap<ValidatorIndex, View>, ask_at: Time, attempt: u8 },
    /// It may vote in views above `maximum + 1`.
    Barred { maximum: View },
}

/// A recovering validator's request for the other validators' current views.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ViewRequest {
    pub(super) requester: ValidatorIndex,
    pub(super) nonce: Hash,
    signature: Signature,
}

/// A validator's signed response to a [`ViewRequest`], stating its current view.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ViewResponse {
    pub(super) requester: ValidatorIndex,
    pub(super) nonce: Hash,
    pub(super) voter: ValidatorIndex,
    view: View,
    signature: Signature,
}

/// Maximum number of doublings of the delay between view requests, or responses to one validator.
const DOUBLINGS: u32 = 5;

/// The delay after `times` attempts, with exponential backoff.
pub(super) fn pause(first: Duration, times: u32) -> Duration {
    first * (1 << times.min(DOUBLINGS))
}

/// The signed payload of a view request or response, in [`Domain::Recovery`].
#[derive(Serialize)]
enum Signed {
    ViewRequest(ValidatorIndex, Hash),
    ViewResponse(ValidatorIndex, Hash, View),
}

impl ViewRequest {
    pub(super) const fn author(&self) -> ValidatorIndex {
        self.requester
    }
}

impl ViewResponse {
    /// Signs an offer to jump to `target`, by a validator whose final block has the view
    /// `finalized`. It is encoded as a response to the validator itself.
    pub fn offer(
        voter: ValidatorIndex,
        key: &Keypair,
        context: &Context,
        finalized: View,
        target: View,
    ) -> Self {
        let nonce = JumpOffer { finalized: finalized.0 }.nonce();
        let bytes = encode(&Signed::ViewResponse(voter, nonce, target));
        let signature = key.sign(Domain::Recovery, context, &bytes);
        Self { requester: voter, nonce, voter, view: target, signature }
    }

    /// Returns the final view and the target, if this is an [`offer`](Self::offer).
    pub fn as_offer(&self) -> Option<(View, View)> {
        let finalized = View(JumpOffer::of_nonce(self.nonce).finalized);
        (self.requester == self.voter).then_some((finalized, self.view))
    }

    pub(super) const fn author(&self) -> ValidatorIndex {
        self.voter
    }
}

impl Consensus {
    /// Applies the journal state that the host reported, after replay.
    pub(super) fn apply_past(&mut self, journal_state: JournalState) {
        let lacks_votes = matches!(self.memory, Memory::Barred { maximum: UNKNOWN });
        let is_barred = matches!(self.memory, Memory::Barred { .. }) && !lacks_votes;
        // The journal holds all votes of this epoch, whatever was lost before it.
        let is_covered = self.ended().is_some_and(|ended| ended.remembers);
        if journal_state == JournalState::Lost && !is_covered && !self.overridden {
            self.is_unsure = true;
        }
        self.jump.has_complete_journal =
            matches!(journal_state, JournalState::Known | JournalState::Accepted);
        if matches!(journal_state, JournalState::Overridden | JournalState::Accepted) {
            self.jump.consent(self.now);
            if self.may_be_unnoticed_copy() {
                return self.override_loss();
            }
        }
        // The blocks that an observer lacks may make it a validator.
        if self.overridden || self.signer.is_none() && journal_state != JournalState::Overridden {
            return;
        }
        match journal_state {
            JournalState::Overridden => self.override_loss(),
            JournalState::Accepted if lacks_votes => self.override_loss(),
            JournalState::Lost if !is_barred && !is_covered => self.start_recovery(),
            JournalState::Known | JournalState::Lost if lacks_votes => self.start_recovery(),
            JournalState::Known | JournalState::Lost | JournalState::Accepted => {}
        }
    }

    /// J1: whether this validator would vote at once, even if its journal were an old copy. One of
    /// up to three doubts every restart, and one that is recovering keeps its bar.
    fn may_be_unnoticed_copy(&self) -> bool {
        let is_free = match self.memory {
            Memory::Intact => true,
            Memory::Asking { .. } | Memory::Barred { maximum: UNKNOWN } => false,
            Memory::Barred { maximum } => self.tree.root().view > maximum.next(),
        };
        is_free && self.signer.is_some() && self.validators.faults() > 0 && self.jump.is_restart()
    }

    fn override_loss(&mut self) {
        self.overridden = true;
        self.jump.require(Doubt::Loss);
        self.is_unsure = false;
        self.memory = Memory::Intact;
        self.persist(Entry::Overridden);
    }

    /// Checks a received vote that is signed with this node's key. Own votes are journaled and
    /// counted before they are sent, so an unknown one was cast by another process or before the
    /// journal was lost, and starts recovery. Votes that a known loss explains are ignored, as are
    /// all votes after an operator override, unless that may have been a mere precaution.
    pub(super) fn check_own_vote(&mut self, vote: &Vote) {
        let mine = self.index() == Some(vote.voter);
        let is_precaution = self.jump.has_complete_journal && self.validators.faults() > 0;
        let is_excused = self.overridden && !is_precaution;
        if mine && !is_excused && self.may_vote_in(vote.view()) && !self.is_counted(vote) {
            self.on_impersonation();
        }
    }

    /// Starts recovery, because a vote with this node's key is missing from its journal.
    pub(super) fn on_impersonation(&mut self) {
        // A restart must not forget the loss: the journal looks complete to the host.
        self.persist(Entry::Barred { maximum: UNKNOWN });
        self.overridden = false;
        self.is_impersonated = true;
        self.start_recovery();
    }

    /// Stops voting, and asks the others for their views.
    pub(super) fn start_recovery(&mut self) {
        if matches!(self.memory, Memory::Asking { .. }) {
            return;
        }
        // Votes that still wait for the disk may contradict forgotten ones, so they are not sent.
        self.parked.clear();
        // A replayed response to an earlier request could report a view below the forgotten votes.
        let nonce = Hash(self.rng.bytes32());
        let (answers, ask_at) = (BTreeMap::new(), self.now);
        self.memory = Memory::Asking { nonce, answers, ask_at, attempt: 0 };
        self.outputs.push_back(Output::Forgotten);
    }

    /// Whether this validator may notarize, propose or finalize in `view`.
    pub(super) fn may_vote_in(&self, view: View) -> bool {
        match self.memory {
            Memory::Intact => !self.awaits_jump() && !self.may_have_used(view),
            Memory::Asking { .. } => false,
            // The responses only show the view before the last forgotten vote, hence the extra one.
            Memory::Barred { maximum } => view > maximum.next(),
        }
    }

    /// Whether this validator has recovered, so that it may nullify and answer others.
    pub(super) fn has_recovered(&self) -> bool {
        match self.memory {
            Memory::Intact => !self.awaits_jump(),
            Memory::Asking { .. } => false,
            // A nullify vote covers every view above the highest notarization (S2), and that range
            // must not include a forgotten finalize vote.
            Memory::Barred { maximum } => self.highest_view() > maximum.next(),
        }
    }

    /// A human-readable reason why this validator is not voting; `None` if it is.
    pub fn abstains(&self) -> Option<&'static str> {
        self.abstention().map(Abstention::reason)
    }

    pub(crate) fn abstention(&self) -> Option<Abstention> {
        let needs_operator = self.validators.faults() == 0;
        match self.memory {
            Memory::Intact => None,
            Memory::Asking { .. } if self.is_impersonated && needs_operator => {
                Some(Abstention::KeyInUse)
            }
            Memory::Asking { .. } | Memory::Barred { .. }
                if self.is_impersonated && !self.has_recovered() =>
            {
                Some(Abstention::KeyInUseAsking)
            }
            Memory::Asking { .. } if needs_operator => Some(Abstention::JournalLost),
            Memory::Asking { .. } => Some(Abstention::JournalLostAsking),
            Memory::Barred { .. } if self.has_recovered() => None,
            Memory::Barred { .. } => Some(Abstention::JournalLostWaiting),
        }
    }

    pub(super) fn next_view_request_at(&self) -> Option<Time> {
        match self.memory {
            // With f = 0 no response could be trusted, so no request is sent.
            Memory::Asking { ask_at, .. } if self.validators.faults() > 0 => Some(ask_at),
            Memory::Asking { .. } | Memory::Intact | Memory::Barred { .. } => None,
        }
    }

    /// Completes recovery if there are enough responses, or repeats the view request when it is
    /// due.
    pub(super) fn drive_recovery(&mut self) {
        self.try_to_recover();
        if self.next_view_request_at().is_none_or(|at| at > self.now) {
            return;
        }
        let reply_timeout = self.pacemaker.reply_timeout();
        let Memory::Asking { nonce, ask_at, attempt, .. } = &mut self.memory else { return };
        let nonce = *nonce;
        let sent = *attempt;
        *attempt = attempt.wrapping_add(1);
        *ask_at = self.now + pause(reply_timeout * 2, sent.into());
        if let Some(message) = self.view_request(nonce) {
            self.outputs.push_back(Output::Broadcast { message, attempt: sent });
        }
    }

    /// Signs a request for the other validators' views.
    pub(super) fn view_request(&self, nonce: Hash) -> Option<Message> {
        let signer = self.signer.as_ref()?;
        let bytes = encode(&Signed::ViewRequest(signer.index, nonce));
        let signature = signer.key.sign(Domain::Recovery, &self.context, &bytes);
        Some(Message::Inquiry(ViewRequest { requester: signer.index, nonce, signature }))
    }

    /// Handles another validator's view request.
    pub(super) fn on_view_request(&mut self, link: LinkId, view_request: ViewRequest) {
        let ViewRequest { requester, nonce, signature } = view_request;
        let bytes = encode(&Signed::ViewRequest(requester, nonce));
        if !self.is_signed(link, requester, &bytes, &signature) {
            return;
        }
        if self.view_responses.may_relay_view_request(self.now, requester) {
            self.outputs.push_back(Output::Relay);
        }
        self.answer_view_request(link, &view_request);
    }

    /// Signs this validator's response to a view request.
    pub(super) fn send_view_response(
        &self,
        requester: ValidatorIndex,
        nonce: Hash,
    ) -> Option<ViewResponse> {
        let signer = self.signer.as_ref()?;
        // Own votes are journaled and views are entered in order, so the current view is never
        // below that of the highest vote.
        let (voter, view) = (signer.index, self.view);
        let bytes = encode(&Signed::ViewResponse(requester, nonce, view));
        let signature = signer.key.sign(Domain::Recovery, &self.context, &bytes);
        Some(ViewResponse { requester, nonce, voter, view, signature })
    }

    /// Handles a broadcast response, or an offer to jump.
    pub(super) fn on_view_response(&mut self, link: LinkId, view_response: ViewResponse) {
        if !self.is_signed_view_response(link, &view_response) {
            return;
        }
        if let Some((finalized, target)) = view_response.as_offer() {
            self.on_offer(view_response.voter, finalized, target);
        } else {
            self.relay_answer(&view_response);
            self.count_answer(view_response);
        }
    }

    /// Handles a response that is forwarded hop by hop to the requester.
    pub(super) fn on_answer(&mut self, link: LinkId, view_response: ViewResponse) {
        if !self.is_signed_view_response(link, &view_response) {
            return;
        }
        if self.index() == Some(view_response.requester) {
            self.count_answer(view_response);
        } else {
            self.forward_answer(view_response);
        }
    }

    fn is_signed_view_response(&mut self, link: LinkId, view_response: &ViewResponse) -> bool {
        let ViewResponse { requester, nonce, voter, view, signature } = view_response;
        let bytes = encode(&Signed::ViewResponse(*requester, *nonce, *view));
        self.is_signed(link, *voter, &bytes, signature)
    }

    /// Stores a response to this validator's own view request.
    fn count_answer(&mut self, view_response: ViewResponse) {
        let ViewResponse { requester, nonce, voter, view, .. } = view_response;
        let mine = self.index() == Some(requester) && voter != requester;
        if mine {
            self.note_response(nonce, voter, view);
        }
        match &mut self.memory {
            Memory::Asking { nonce: asked, answers, .. } if mine && *asked == nonce => {
                answers.entry(voter).or_insert(view);
            }
            Memory::Asking { .. } | Memory::Intact | Memory::Barred { .. } => {}
        }
    }

    /// Sets the views in which it may vote, once it has reached the views of enough responses.
    fn try_to_recover(&mut self) {
        let Memory::Asking { answers, .. } = &self.memory else { return };
        // 2f responders share at least f validators with the other signers of the last certificate
        // by which this one entered a view. It is faulty itself, so one of those is honest.
        let enough = self.validators.len() - self.validators.quorum() + self.validators.faults();
        let reached = answers.values().filter(|view| **view <= self.view);
        if self.validators.faults() == 0 || reached.clone().count() < enough {
            return;
        }
        let maximum = reached.max().copied().unwrap_or_default();
        self.memory = Memory::Barred { maximum };
        // This record precedes every new vote, so no restart finds such a vote without the bar.
        self.persist(Entry::Barred { maximum });
    }

    fn is_signed(
        &mut self,
        link: LinkId,
        author: ValidatorIndex,
        bytes: &[u8],
        signature: &Signature,
    ) -> bool {
        let Some(peer) = self.validators.peer(author) else {
            self.blame(link, Fault::NotAValidator);
            return false;
        };
        let signed = peer.verify(Domain::Recovery, &self.context, bytes, signature).is_ok();
        if !signed {
            self.blame(link, Fault::BadSignature);
        }
        signed
    }
}
