//! What light nodes submit through this node: it tells them at once what it thinks of a transaction,
//! and later what became of it.
//!
//! A light node repeats a transaction to ask about it again, so nothing that is forgotten here is lost.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use crate::chain::{Nonce, NotAuthentic, Rejection, SignedTransaction, Transaction, TransactionId};
use crate::event::{Fault, LinkId, Refusal};
use crate::identity::PeerId;
use crate::light::{Objection, Reaction, Reason};
use crate::mesh::{Bucket, Rate};
use crate::node::Node;
use crate::node::common::packet::Packet;
use crate::node::full::pending::CONGESTED_SHARE;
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

/// The refusals for load that one link gets. Beyond that, answering costs too much, and it has to wait.
const REFUSALS: Rate = Rate { burst: 16, per_second: 12 };

/// How long a link stays flow-controlled after it last had no room.
const CONTROLLED_FOR: Duration = Duration::from_secs(3);

/// The submissions of one light node.
#[derive(Debug)]
pub(crate) struct Submissions {
    /// Those whose end it is to be told: at most [`REPORTED`].
    pending: BTreeMap<TransactionId, SignedTransaction>,
    /// The nonce that each sender is expected to retry after a refusal for load, and until when.
    /// At most [`REPORTED`] senders.
    refused: BTreeMap<PeerId, (Nonce, Time)>,
    refusals: Bucket,
    /// Until when the link is flow-controlled, because it has exceeded [`REFUSALS`].
    controlled_until: Time,
}

impl Submissions {
    pub(crate) fn new(now: Time) -> Self {
        let (pending, refused) = (BTreeMap::new(), BTreeMap::new());
        Self { pending, refused, refusals: Bucket::new(now, REFUSALS), controlled_until: now }
    }

    /// Whether a transaction would overtake one that was refused and is about to be retried.
    fn overtakes(&self, now: Time, transaction: &Transaction) -> bool {
        let refused = self.refused.get(&transaction.sender.peer);
        refused.is_some_and(|(nonce, until)| transaction.nonce > *nonce && now < *until)
    }

    /// Expects the next nonce, which may have been refused behind this one.
    fn admit(&mut self, transaction: &Transaction) {
        if let Some((nonce, _)) = self.refused.get_mut(&transaction.sender.peer) {
            *nonce = Nonce(transaction.nonce.0.saturating_add(1)).max(*nonce);
        }
    }

    fn refuse(&mut self, now: Time, transaction: &Transaction) {
        if !self.refusals.take(now, 1) {
            self.controlled_until = now + CONTROLLED_FOR;
        }
        if self.refused.len() >= REPORTED {
            self.refused.retain(|_, (_, until)| now < *until);
        }
        if self.refused.len() < REPORTED && !self.overtakes(now, transaction) {
            self.refused.insert(transaction.sender.peer, (transaction.nonce, now + RETRY_WINDOW));
        }
    }
}

impl Node {
    /// Whether a driver should keep this link's frames waiting: the link keeps submitting in spite of
    /// refusals, and there is no room for its next transaction. A driver that delivers them anyway
    /// only spends time on refusals.
    pub fn should_hold_frames(&mut self, link: LinkId) -> bool {
        let Some(submissions) = self.light_links.get_mut(&link) else { return false };
        let share = if self.chain.is_congested() { CONGESTED_SHARE } else { REPORTED };
        let must_wait =
            self.now < submissions.controlled_until && submissions.pending.len() >= share;
        if must_wait {
            submissions.controlled_until = self.now + CONTROLLED_FOR;
        }
        must_wait
    }

    /// A light node told this one a transaction.
    pub(crate) fn on_submission(&mut self, link: LinkId, signed: SignedTransaction) {
        let id = signed.id();
        let claimed = match signed.read() {
            Ok(claimed) => claimed,
            Err(malformed) => return self.penalise(link, malformed.into()),
        };
        let account = self.chain.state().account(&claimed.sender.peer);
        if let Some(account) = account.filter(|account| claimed.nonce <= account.nonce) {
            let next = Nonce(account.nonce.0.saturating_add(1));
            let used = Objection::Rejected(Rejection::NonceUsed { next });
            let reaction = self.settled.find(&signed);
            self.spend(link, if reaction.is_some() { REPETITION } else { TRIAL });
            return self.react(link, id, reaction.unwrap_or(Reaction::Refused(Reason::of(&used))));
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
        submissions.admit(&claimed);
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
    pub(crate) fn report_final(&mut self, id: &TransactionId) {
        for (link, signed) in self.close_submission(id) {
            if let Some(reaction) = self.settled.find(&signed) {
                self.react(link, *id, reaction);
            }
        }
    }

    /// A transaction is no longer pending here: tells the light nodes that submitted it.
    pub(crate) fn report_dropped(&mut self, id: &TransactionId, objection: &Objection) {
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
