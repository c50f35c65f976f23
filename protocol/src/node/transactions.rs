//! Transactions on their way to the chain: those of the local player, and those of others.

use alloc::vec::Vec;

use super::packet::Packet;
#[cfg(feature = "simulation")]
use super::simulated::Variant as _;
use super::{Config, EXPIRES_AFTER_BLOCKS, Node, OFFER_INTERVAL};
use crate::block::Height;
use crate::chain::{
    Evicted, Nonce, NotAuthentic, Operation, Rejection, SignedTransaction, SubmitRefusal, TableId,
    Transaction, TransactionId, VerifiedTransaction,
};
use crate::event::{CommandId, Fault, LinkId, Notice, Refusal};
use crate::identity::PeerId;
use crate::light::Objection;
use crate::mesh::{Attempt, Bucket, Rate};
use crate::rng::Rng;
use crate::time::Time;
use crate::wire::limits;

/// The fewest nonces that the first own transaction after a start leaves free. Others may still hold
/// so many that the process before signed shortly before it ended. They wait for the missing ones for
/// a few blocks only.
const LEAST_NONCE_GAP: u64 = limits::NONCE_GAP / 4;

/// The transactions that each client may have pending while the network is congested.
pub(super) const CONGESTED_SHARE: usize = 3;

/// The cost to a link of an accusation that proves nothing, which takes long to find out.
const FALSE_ACCUSATION: u64 = 50;

/// A random gap, so that the first transactions after two starts in a row hardly ever meet.
pub(super) fn nonce_gap(rng: &mut Rng) -> u64 {
    LEAST_NONCE_GAP + rng.below(LEAST_NONCE_GAP)
}

/// Rate limits for relaying transactions, in KiB rounded up. Eviction always makes room for more, so
/// without them junk would spread freely, and neighbours would take this node for the flooder. What is
/// not relayed is offered later, unless it is invalid.
#[derive(Debug)]
pub(super) struct RelayLimits {
    ready: Bucket,
    deferred: Bucket,
}

impl RelayLimits {
    pub(super) const fn new(now: Time) -> Self {
        Self {
            ready: Bucket::new(now, Rate { burst: 8192, per_second: 4000 }),
            deferred: Bucket::new(now, Rate { burst: 256, per_second: 32 }),
        }
    }

    fn take(&mut self, now: Time, bytes: usize, is_ready: bool) -> bool {
        let bucket = if is_ready { &mut self.ready } else { &mut self.deferred };
        bucket.take(now, bytes.div_ceil(1024) as u64)
    }
}

impl Node {
    pub(super) fn sign(&self, operation: Operation) -> Result<VerifiedTransaction, Refusal> {
        let nonce: Nonce = self
            .chain
            .next_nonce(&self.address.peer)
            .ok_or(Refusal::Rejected(Rejection::NoAccount))?;
        let nonce = Nonce(nonce.0.saturating_add(self.nonce_gap));
        let (_, slot) = self.chain.finalized();
        let expires = Height(slot.height.0.saturating_add(EXPIRES_AFTER_BLOCKS));
        let transaction = Transaction { sender: self.address, nonce, expires, operation };
        Ok(transaction.sign(&self.keypair, self.chain.network()))
    }

    /// Takes a transaction of the local player, or refuses it. It is never evicted, so that
    /// [`Notice::Failed`] always means that it cannot become final.
    pub(super) fn submit_transaction(
        &mut self,
        transaction: VerifiedTransaction,
    ) -> Result<CommandId, Refusal> {
        let is_own = transaction.transaction().sender.peer == self.address.peer;
        // The nonce window limits this node's own account, so it is not refused for congestion.
        let own = self.chain.waiting_of(&self.address.peer).count();
        let pending = if is_own { 0 } else { self.commands.len().saturating_sub(own) };
        if !self.admits(transaction.transaction(), pending) {
            return Err(Refusal::MempoolFull);
        }
        let id = self.pass_on(transaction)?;
        self.chain.pin(&id);
        self.commands.insert(id);
        if is_own {
            self.nonce_gap = 0;
        }
        Ok(id)
    }

    /// Whether to accept a transaction from a client that has `pending` ones here. Overload is refused
    /// where it enters the network, so that relays have room for everything that was accepted.
    pub(super) fn admits(&self, transaction: &Transaction, pending: usize) -> bool {
        let is_crowding = self.chain.is_congested() && pending >= CONGESTED_SHARE;
        self.chain.has_room(transaction)
            && (!is_crowding || self.chain.bypasses_congestion(transaction))
    }

    /// Adds a transaction to the pending ones and tells it to everybody, or refuses it.
    pub(super) fn pass_on(
        &mut self,
        transaction: VerifiedTransaction,
    ) -> Result<TransactionId, Refusal> {
        self.try_out(&transaction)?;
        if !self.may_open(&transaction) {
            return Err(Refusal::TooManyTables);
        }
        let (id, signed) = (transaction.id(), transaction.signed().clone());
        // Later transactions must not keep postponing the offer of earlier ones.
        if !self.has_something_to_offer() {
            self.offer_at = self.offer_at.max(self.now + OFFER_INTERVAL);
        }
        match self.chain.submit(transaction) {
            Ok(displaced) => self.displace(id, displaced),
            Err(SubmitRefusal::Known) => {}
            Err(SubmitRefusal::Rejected(rejection)) => return Err(Refusal::Rejected(rejection)),
            Err(SubmitRefusal::Full) => return Err(Refusal::MempoolFull),
        }
        self.broadcast(&Packet::Transaction(signed), Attempt::default());
        Ok(id)
    }

    /// Refuses what the chain would reject after everything that is pending. What is only too early
    /// may wait.
    fn try_out(&self, transaction: &VerifiedTransaction) -> Result<(), Refusal> {
        let tip = self.consensus.tip().hash;
        let on = if self.chain.knows(&tip) { tip } else { self.chain.finalized().0 };
        match self.chain.trial(&on, self.wall_clock(), transaction) {
            Err(rejection) if !rejection.is_early() => Err(Refusal::Rejected(rejection)),
            Err(_) | Ok(()) => Ok(()),
        }
    }

    /// A neighbour sent a transaction.
    pub(super) fn on_transaction(&mut self, link: LinkId, signed: SignedTransaction) {
        if self.gossip.is_none() && self.light_links.contains_key(&link) {
            return self.on_submission(link, signed);
        }
        if self.chain.vouches_for(&signed) {
            return self.relay();
        }
        if signed.read().is_ok_and(|claimed| !self.chain.has_room(&claimed)) {
            return self.forget();
        }
        let transaction = match self.chain.verify(signed) {
            Ok(transaction) => transaction,
            Err(NotAuthentic::Malformed(malformed)) => {
                return self.penalise(link, malformed.into());
            }
            Err(NotAuthentic::BadSignature) => {
                return self.penalise(link, Fault::ForgedTransaction);
            }
        };
        // Nobody's fault; it is offered again when there is room.
        if !self.may_open(&transaction) {
            self.forget();
            return self.spend(link, 1);
        }
        let (id, sender) = (transaction.id(), transaction.transaction().sender.peer);
        if let Some(gossip) = &mut self.gossip {
            gossip.author = Some(sender);
        }
        let size = transaction.signed().size();
        match self.chain.submit_relayed(transaction) {
            Ok(displaced) => {
                self.displace(id, displaced);
                if self.relay_limits.take(self.now, size, self.chain.is_ready(&sender)) {
                    self.relay();
                }
            }
            Err(SubmitRefusal::Known) => self.relay(),
            Err(SubmitRefusal::Rejected(Rejection::NotProved)) => {
                self.spend(link, FALSE_ACCUSATION)
            }
            // The transaction is stale, or this node is behind: nobody's fault, and not relayed.
            Err(SubmitRefusal::Rejected(rejection)) if !rejection.may_pass() => self.spend(link, 1),
            Err(SubmitRefusal::Rejected(_) | SubmitRefusal::Full) => self.forget(),
        }
    }

    /// A transaction has taken the place of another. One that was taken back may still become final,
    /// because others hold it, so the player hears of its end once the nonce is used.
    fn displace(&mut self, by: TransactionId, displaced: Option<(TransactionId, Rejection)>) {
        // A withdrawal that has become invalid can be replaced in turn.
        if let Some(id) = displaced.as_ref().and_then(|(old, _)| self.withdrawn.remove(old)) {
            self.chain.pin(&by);
            self.withdrawn.insert(by, id);
        }
        match displaced {
            Some((id, Rejection::Withdrawn)) => {
                if self.commands.contains(&id) {
                    self.chain.pin(&by);
                    self.withdrawn.insert(by, id);
                }
            }
            other => self.failed(other),
        }
    }

    /// A transaction is final, or can no longer become final: the one in whose place it stands has
    /// failed, unless that became final itself.
    pub(super) fn end_withdrawal(&mut self, by: &TransactionId) {
        if let Some(id) = self.withdrawn.remove(by) {
            self.failed([(id, Rejection::Withdrawn)]);
        }
    }

    /// Tells the player which of their commands were dropped, and why.
    pub(super) fn failed(&mut self, dropped: impl IntoIterator<Item = (TransactionId, Rejection)>) {
        for (id, rejection) in dropped {
            self.report_dropped(&id, &Objection::Rejected(rejection.clone()));
            if self.commands.remove(&id) {
                self.notify(Notice::Failed { id, rejection });
            }
        }
    }

    /// Tells light nodes of evicted transactions, and lets the mesh deliver them again later.
    pub(super) fn report_evicted(&mut self, evicted: Vec<Evicted>) {
        for Evicted { transaction, rejection } in evicted {
            #[cfg(feature = "simulation")]
            rejection.iter().for_each(|why| why.count(&self.hooks.coverage));
            // Released light nodes ignore `MempoolFull` for a transaction that was accepted.
            let objection = Objection::Rejected(rejection.unwrap_or(Rejection::NoRoom));
            self.report_dropped(&transaction.id(), &objection);
            let packet = Packet::Transaction(transaction.signed().clone());
            let message = self.seal_gossip(None, packet.traits().lane, packet.encode());
            self.mesh.discard(self.now, message);
        }
    }

    /// Whether a transaction's sender may open one more table after those that are pending. Always
    /// true if the transaction opens none.
    fn may_open(&mut self, transaction: &VerifiedTransaction) -> bool {
        let Some(opener) = opener(transaction) else { return true };
        let pending = self.chain.waiting_of(&opener);
        let openings = pending.filter(|it| self::opener(it).is_some()).count();
        let costs = Config::OPENING_COSTS * (openings as u64 + 1);
        self.openings.affords(self.now, &opener, costs)
    }

    /// Charges a table's owner for opening it, whichever node took the transaction in.
    pub(super) fn count_opening(&mut self, table: TableId) {
        let opened = self.chain.state().table(table);
        if let Some(owner) = opened.map(|entry| entry.owner) {
            self.openings.charge(self.now, &owner, Config::OPENING_COSTS);
        }
    }
}

/// The sender, if the transaction opens a table.
fn opener(transaction: &VerifiedTransaction) -> Option<PeerId> {
    let Transaction { sender, operation, .. } = transaction.transaction();
    matches!(operation, Operation::OpenTable { .. }).then_some(sender.peer)
}
