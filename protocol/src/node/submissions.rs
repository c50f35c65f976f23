//! What light nodes submit through this node: it tells them at once what it thinks of a transaction,
//! and later what became of it.
//!
//! A light node repeats a transaction to ask about it again, so nothing that is forgotten here is lost.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use super::Node;
use super::packet::Packet;
use crate::chain::{Nonce, NotAuthentic, SignedTransaction, Transaction, TransactionId};
use crate::event::{Fault, LinkId, Refusal};
use crate::identity::PeerId;
use crate::light::{Objection, Reaction, Reason};
use crate::time::Time;

/// The most pending transactions of one light node. It is told the end of each.
const REPORTED: usize = 64;

/// The least cost to a link of submitting a transaction: a signature, and execution after those of its
/// sender that are pending. Some hundred are tried a second.
const TRIAL: u64 = 50;

/// What it costs to be told again what is known.
const REPETITION: u64 = 5;

/// For how long after a refusal for load the sender's later nonces are refused, too: the retry hint.
const RETRY_WINDOW: Duration = Duration::from_secs(1);

/// The submissions of one light node.
#[derive(Debug, Default)]
pub(super) struct Submissions {
    /// Those whose end it is to be told: at most [`REPORTED`].
    pending: BTreeMap<TransactionId, SignedTransaction>,
    /// The lowest nonce of each sender that was refused for load, and until when it is expected back.
    /// At most [`REPORTED`] senders.
    refused: BTreeMap<PeerId, (Nonce, Time)>,
}

impl Submissions {
    /// Whether a transaction would overtake one that was refused and is about to be retried.
    fn overtakes(&self, now: Time, transaction: &Transaction) -> bool {
        let refused = self.refused.get(&transaction.sender.peer);
        refused.is_some_and(|(nonce, until)| transaction.nonce > *nonce && now < *until)
    }

    fn refuse(&mut self, now: Time, transaction: &Transaction) {
        if self.refused.len() >= REPORTED {
            self.refused.retain(|_, (_, until)| now < *until);
        }
        if self.refused.len() < REPORTED && !self.overtakes(now, transaction) {
            self.refused.insert(transaction.sender.peer, (transaction.nonce, now + RETRY_WINDOW));
        }
    }
}

impl Node {
    /// A light node told this one a transaction.
    pub(super) fn on_submission(&mut self, link: LinkId, signed: SignedTransaction) {
        let id = signed.id();
        let claimed = match signed.read() {
            Ok(claimed) => claimed,
            Err(malformed) => return self.penalise(link, malformed.into()),
        };
        let account = self.chain.state().account(&claimed.sender.peer);
        if account.is_some_and(|account| claimed.nonce <= account.nonce)
            && let Some(reaction) = self.settled.find(&signed)
        {
            self.spend(link, REPETITION);
            return self.react(link, id, reaction);
        }
        let Some(submissions) = self.light_links.get(&link) else { return };
        let (pending, peer) = (submissions.pending.len(), claimed.sender.peer);
        let has_room = pending < REPORTED || submissions.pending.contains_key(&id);
        if has_room && self.chain.vouches_for(&signed) {
            self.spend(link, REPETITION);
            return self.hold_for(link, id, signed);
        }
        // Decided before the signature is verified, so that overload is cheap to refuse.
        let is_admitted = has_room
            && !submissions.overtakes(self.now, &claimed)
            && self.admits(&claimed, pending);
        let Some(submissions) = self.light_links.get_mut(&link) else { return };
        if !is_admitted {
            submissions.refuse(self.now, &claimed);
            self.spend(link, TRIAL);
            return self.react(link, id, Reaction::Refused(Reason::of(&Objection::MempoolFull)));
        }
        submissions.refused.remove(&peer);
        self.spend(link, TRIAL.max(self.chain.pending_weight(&peer) / 2));
        let transaction = match self.chain.verify(signed.clone()) {
            Ok(transaction) => transaction,
            Err(NotAuthentic::Malformed(malformed)) => {
                return self.penalise(link, malformed.into());
            }
            Err(NotAuthentic::BadSignature) => {
                return self.penalise(link, Fault::ForgedTransaction);
            }
        };
        match self.pass_on(transaction) {
            Ok(id) => self.hold_for(link, id, signed),
            Err(refusal) => {
                if let Some(objection) = objection(refusal) {
                    self.react(link, id, Reaction::Refused(Reason::of(&objection)));
                }
            }
        }
    }

    /// Tells a light node that its transaction is pending here, and notes to tell it the end.
    fn hold_for(&mut self, link: LinkId, id: TransactionId, signed: SignedTransaction) {
        let Some(submissions) = self.light_links.get_mut(&link) else { return };
        submissions.pending.insert(id, signed);
        self.react(link, id, Reaction::Taken);
    }

    /// A transaction is final: tells the light nodes that submitted it.
    pub(super) fn report_final(&mut self, id: &TransactionId) {
        for (link, signed) in self.close_submission(id) {
            if let Some(reaction) = self.settled.find(&signed) {
                self.react(link, *id, reaction);
            }
        }
    }

    /// A transaction is no longer pending here: tells the light nodes that submitted it.
    pub(super) fn report_dropped(&mut self, id: &TransactionId, objection: &Objection) {
        for (link, _) in self.close_submission(id) {
            self.react(link, *id, Reaction::Refused(Reason::of(objection)));
        }
    }

    fn close_submission(&mut self, id: &TransactionId) -> Vec<(LinkId, SignedTransaction)> {
        let links = self.light_links.iter_mut();
        links
            .filter_map(|(link, submissions)| Some((*link, submissions.pending.remove(id)?)))
            .collect()
    }

    fn react(&mut self, link: LinkId, id: TransactionId, reaction: Reaction) {
        self.unicast(link, &Packet::Reaction { id, reaction });
    }
}

/// What a refusal to pass a transaction on says of it; `None` if it says nothing of it.
fn objection(refusal: Refusal) -> Option<Objection> {
    match refusal {
        Refusal::Rejected(rejection) => Some(Objection::Rejected(rejection)),
        Refusal::MempoolFull => Some(Objection::MempoolFull),
        Refusal::TooManyTables => Some(Objection::TooManyTables),
        Refusal::NotAtTable
        | Refusal::TooMuchTalk
        | Refusal::TooManyLetters
        | Refusal::ToOneself
        | Refusal::NoRotation(_)
        | Refusal::NotAuthentic
        | Refusal::Halted => None,
    }
}
