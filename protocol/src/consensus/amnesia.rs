//! Amnesia recovery: for a validator that does not know all its votes, because its journal was lost
//! or restored from a backup, or because another process votes with its key.
//!
//! Until it has recovered, it counts among the f faulty validators, and the others form a quorum
//! without it. It takes a [survey](super::survey) of their views. Among n − q + f responses, at
//! least one comes from an honest validator that voted in the view before the last forgotten vote
//! (`docs/going-back.md`, "Amnesia recovery").
//!
//! It journals the highest of these views as `maximum` and votes only above `maximum + 1`. It
//! nullifies and answers view requests only once it holds a notarization from such a view. With f =
//! 0 no response can be trusted, and only the operator can decide.

use serde::{Deserialize, Serialize};

use super::abstention::Abstention;
use super::jump::Doubt;
use super::{Consensus, Entry, Message, Output, Vote};
use crate::block::{ValidatorIndex, View};
use crate::identity::{Context, Domain, Keypair, Signature};
use crate::link::{Fault, LinkId};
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
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum Memory {
    /// It knows all its votes.
    #[default]
    Intact,
    /// It is asking the other validators for their views.
    Asking,
    /// It may vote in views above `maximum + 1`.
    Barred { maximum: View },
}

/// A validator's request for the other validators' current views.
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
    pub(super) view: View,
    signature: Signature,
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
            // J1: a journal that looks complete may be an old copy, and a recovery may lack a
            // quorum.
            if self.signer.is_some() && self.validators.faults() > 0 && self.jump.is_restart() {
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
        if !mine || is_excused || self.is_counted(vote) {
            return;
        }
        if self.may_vote_in(vote.view()) {
            self.on_impersonation();
        } else if self.is_in_doubt() && !self.is_barred_from(vote.view()) {
            // A whole quorum may have gone back, and could not recover one by one.
            self.jump.require(Doubt::Copy);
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
        if matches!(self.memory, Memory::Asking) {
            return;
        }
        // Votes that still wait for the disk may contradict forgotten ones, so they are not sent.
        self.parked.clear();
        self.survey = None;
        self.memory = Memory::Asking;
        self.outputs.push_back(Output::Forgotten);
    }

    /// Whether this validator may notarize, propose or finalize in `view`.
    pub(super) fn may_vote_in(&self, view: View) -> bool {
        !self.is_barred_from(view) && !self.awaits_jump() && !self.may_have_used(view)
    }

    /// Whether this validator may nullify and answer others.
    pub(super) fn has_recovered(&self) -> bool {
        self.knows_its_votes() && !self.awaits_jump()
    }

    fn is_barred_from(&self, view: View) -> bool {
        match self.memory {
            Memory::Intact => false,
            Memory::Asking => true,
            // The responses only show the view before the last forgotten vote, hence the extra one.
            Memory::Barred { maximum } => view <= maximum.next(),
        }
    }

    /// Whether no forgotten vote can matter any more. A nullify vote covers every view above the
    /// highest notarization (S2), and that range must not include a forgotten finalize vote.
    pub(super) fn knows_its_votes(&self) -> bool {
        !self.is_barred_from(self.highest_view())
    }

    /// A human-readable reason why this validator is not voting; `None` if it is.
    pub fn abstains(&self) -> Option<&'static str> {
        self.abstention().map(Abstention::reason)
    }

    pub(crate) fn abstention(&self) -> Option<Abstention> {
        let needs_operator = self.validators.faults() == 0;
        match self.memory {
            Memory::Intact => None,
            Memory::Asking if self.is_impersonated && needs_operator => Some(Abstention::KeyInUse),
            Memory::Asking | Memory::Barred { .. }
                if self.is_impersonated && !self.knows_its_votes() =>
            {
                Some(Abstention::KeyInUseAsking)
            }
            Memory::Asking if needs_operator => Some(Abstention::JournalLost),
            Memory::Asking => Some(Abstention::JournalLostAsking),
            Memory::Barred { .. } if self.knows_its_votes() => None,
            Memory::Barred { .. } => Some(Abstention::JournalLostWaiting),
        }
    }

    /// Signs a request for the other validators' views.
    pub(super) fn view_request(&self, nonce: Hash) -> Option<Message> {
        let signer = self.signer.as_ref()?;
        let bytes = encode(&Signed::ViewRequest(signer.index, nonce));
        let signature = signer.key.sign(Domain::Recovery, &self.context, &bytes);
        Some(Message::ViewRequest(ViewRequest { requester: signer.index, nonce, signature }))
    }

    /// Handles another validator's view request.
    pub(super) fn on_view_request(&mut self, link: LinkId, view_request: ViewRequest) {
        let ViewRequest { requester, nonce, signature } = view_request;
        let bytes = encode(&Signed::ViewRequest(requester, nonce));
        if !self.is_signed(link, requester, &bytes, &signature) {
            return;
        }
        // Its own request can only be a replay, which the others would take for its present one.
        if self.index() != Some(requester)
            && self.view_responses.may_relay_view_request(self.now, requester)
        {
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
            self.count_response(view_response);
        }
    }

    /// Handles a response that is forwarded hop by hop to the requester.
    pub(super) fn on_answer(&mut self, link: LinkId, view_response: ViewResponse) {
        if !self.is_signed_view_response(link, &view_response) {
            return;
        }
        if self.index() == Some(view_response.requester) {
            self.count_response(view_response);
        } else {
            self.forward_answer(view_response);
        }
    }

    fn is_signed_view_response(&mut self, link: LinkId, view_response: &ViewResponse) -> bool {
        let ViewResponse { requester, nonce, voter, view, signature } = view_response;
        let bytes = encode(&Signed::ViewResponse(*requester, *nonce, *view));
        self.is_signed(link, *voter, &bytes, signature)
    }

    /// Sets the views in which it may vote, once it has reached the views of enough responses.
    pub(super) fn try_to_recover(&mut self) {
        let Memory::Asking = self.memory else { return };
        // 2f responders share at least f validators with the other signers of the last certificate
        // by which this one entered a view. It is faulty itself, so one of those is honest.
        let enough = self.validators.len() - self.validators.quorum() + self.validators.faults();
        let Some(maximum) = self.vouched_view(enough) else { return };
        self.memory = Memory::Barred { maximum };
        // These are more responses than a doubt needs.
        self.jump.end_doubt();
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
