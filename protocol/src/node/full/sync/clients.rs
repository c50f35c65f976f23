//! The connected light nodes, their pending submissions, and admission control for new ones.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::vec::Vec;
use core::time::Duration;

use crate::block::Height;
use crate::chain::{Chain, Nonce, SignedTransaction, Transaction, TransactionId};
use crate::collections::{SortedMap, SortedSet};
use crate::event::LinkId;
use crate::identity::PeerId;
use crate::light::Request;
use crate::mesh::{Bucket, Rate};
use crate::node::full::pending::{CONGESTED_SHARE, admits};
use crate::time::Time;

/// The maximum number of pending transactions per light node.
const MAX_PENDING: usize = 64;
/// The maximum number of deferred queries per light node. Further ones are dropped.
const MAX_DEFERRED: usize = 128;
/// How long after an overload refusal the sender's later nonces are refused too: the retry hint.
const RETRY_WINDOW: Duration = Duration::from_secs(1);
/// The rate of overload refusals above which a link is throttled, because responding costs too
/// much.
const REFUSAL_RATE: Rate = Rate { burst: 16, per_second: 12 };
/// The rate of overload refusals on all links together, above which each has the higher cost.
const TOTAL_REFUSAL_RATE: Rate = Rate { burst: 64, per_second: 48 };
/// The cost of a refusal above that rate. It leaves a link a burst of four, so that others cannot
/// get it throttled at its first refusal.
const HIGH_REFUSAL_COST: u64 = 4;
/// A final block makes room at all nodes at once. A node assumes that this many others fill it from
/// their throttled links too.
const CONCURRENT_NODES: usize = 3;
/// How long a link stays throttled after it last had no room.
const THROTTLE_DURATION: Duration = Duration::from_secs(3);

#[derive(Clone, Debug)]
pub(super) struct LightClients {
    /// Bounded by the mesh's link limits.
    clients: SortedMap<LinkId, Client>,
    /// The clients' pending transactions, so that resolving one does not visit every client.
    submitters: SortedSet<(TransactionId, LinkId)>,
    /// The overload refusals of all links.
    refusals: Bucket,
}

impl Default for LightClients {
    fn default() -> Self {
        let refusals = Bucket::new(Time::ZERO, TOTAL_REFUSAL_RATE);
        Self { clients: SortedMap::new(), submitters: SortedSet::new(), refusals }
    }
}

#[derive(Clone, Debug)]
struct Client {
    /// Transactions whose result is still to be reported. At most [`MAX_PENDING`].
    pending: SortedMap<TransactionId, SignedTransaction>,
    /// The nonce that each sender is expected to retry after an overload refusal, and until when.
    /// At most [`MAX_PENDING`] senders.
    refused: SortedMap<PeerId, (Nonce, Time)>,
    refusals: Bucket,
    throttled_until: Time,
    /// Whether it has had a pending transaction since its last push.
    needs_headers: bool,
    /// Queries that wait for the block above the first one's height. At most [`MAX_DEFERRED`].
    deferred: Vec<Request>,
}

impl LightClients {
    /// Registers a link. Returns whether it is new.
    pub(super) fn add(&mut self, now: Time, link: LinkId) -> bool {
        if self.contains(link) {
            return false;
        }
        let (pending, refused) = (SortedMap::new(), SortedMap::new());
        let refusals = Bucket::new(now, REFUSAL_RATE);
        let client = Client {
            pending,
            refused,
            refusals,
            throttled_until: now,
            needs_headers: false,
            deferred: Vec::new(),
        };
        self.clients.insert(link, client).is_none()
    }

    pub(super) fn remove(&mut self, link: LinkId) {
        let Some(client) = self.clients.remove(&link) else { return };
        for id in client.pending.into_keys() {
            self.submitters.remove(&(id, link));
        }
    }

    pub(super) fn contains(&self, link: LinkId) -> bool {
        self.clients.contains_key(&link)
    }

    pub(super) fn links(&self) -> impl Iterator<Item = LinkId> {
        self.clients.keys().copied()
    }

    pub(super) fn has_deferred(&self, link: LinkId) -> bool {
        self.clients.get(&link).is_some_and(|client| !client.deferred.is_empty())
    }

    pub(super) fn defer(&mut self, link: LinkId, query: Request) {
        if let Some(client) = self.clients.get_mut(&link)
            && client.deferred.len() < MAX_DEFERRED
        {
            client.deferred.push(query);
        }
    }

    /// Removes the queries that wait for the block at `height`.
    pub(super) fn take_deferred(&mut self, height: Height) -> Vec<(LinkId, Vec<Request>)> {
        let waits = |client: &Client| {
            client.deferred.first().is_some_and(|query| query.above.next() == height)
        };
        let clients = self.clients.iter_mut().filter(|(_, client)| waits(client));
        clients.map(|(link, client)| (*link, core::mem::take(&mut client.deferred))).collect()
    }

    pub(super) fn note_submission(&mut self, link: LinkId) {
        self.clients.entry(link).and_modify(|client| client.needs_headers = true);
    }

    /// Whether a link's next push must not skip headers: the proof that its transaction is final
    /// may refer to any of them.
    pub(super) fn take_needs_headers(&mut self, link: LinkId) -> bool {
        let Some(client) = self.clients.get_mut(&link) else { return false };
        core::mem::replace(&mut client.needs_headers, !client.pending.is_empty())
    }

    /// Whether a link is throttled and still has no room. If so, extends the throttling. Its
    /// `parked` transactions count as pending.
    pub(super) fn should_throttle(
        &mut self,
        now: Time,
        link: LinkId,
        chain: &Chain,
        parked: usize,
    ) -> bool {
        let Some(client) = self.clients.get_mut(&link) else { return false };
        let is_congested = chain.may_be_congested(CONCURRENT_NODES);
        let limit = if is_congested { CONGESTED_SHARE } else { MAX_PENDING };
        let must_wait = now < client.throttled_until && client.pending.len() + parked >= limit;
        if must_wait {
            client.throttled_until = now + THROTTLE_DURATION;
        }
        must_wait
    }

    pub(super) fn has_room(&self, link: LinkId, id: &TransactionId) -> bool {
        let pending = self.clients.get(&link).map(|client| &client.pending);
        pending.is_some_and(|pending| pending.len() < MAX_PENDING || pending.contains_key(id))
    }

    /// Whether [`admit`](Self::admit) would accept a new transaction after `ahead` others.
    pub(super) fn would_admit(
        &self,
        now: Time,
        link: LinkId,
        chain: &Chain,
        transaction: &Transaction,
        ahead: usize,
    ) -> bool {
        self.clients.get(&link).is_some_and(|client| {
            let pending = client.pending.len() + ahead;
            pending < MAX_PENDING
                && !client.overtakes(now, transaction)
                && admits(chain, transaction, pending)
        })
    }

    /// Decides whether the current load allows a submission, and records the decision. One that
    /// `has_passed_congestion` on arrival is exempt from that limit: a check takes long enough for
    /// congestion to return, and each refusal causes those of the sender's later nonces.
    pub(super) fn admit(
        &mut self,
        now: Time,
        link: LinkId,
        chain: &Chain,
        (id, transaction): (&TransactionId, &Transaction),
        has_passed_congestion: bool,
    ) -> bool {
        let has_room = self.has_room(link, id);
        let Some(client) = self.clients.get_mut(&link) else { return false };
        let pending = if has_passed_congestion { 0 } else { client.pending.len() };
        let is_admitted =
            has_room && !client.overtakes(now, transaction) && admits(chain, transaction, pending);
        if !is_admitted {
            client.refuse(now, transaction, refusal_cost(now, &mut self.refusals));
        } else if let Some((nonce, _)) = client.refused.get_mut(&transaction.sender.peer) {
            // The next nonce may have been refused behind this one.
            *nonce = Nonce(transaction.nonce.0.saturating_add(1)).max(*nonce);
        }
        is_admitted
    }

    /// Records a refusal because the link is over its work budget.
    pub(super) fn refuse(&mut self, now: Time, link: LinkId, transaction: &Transaction) {
        self.clients.entry(link).and_modify(|client| client.refuse(now, transaction, 1));
    }

    /// Records that the result of a transaction is to be reported on `link`.
    pub(super) fn track(&mut self, link: LinkId, id: TransactionId, signed: SignedTransaction) {
        if let Some(client) = self.clients.get_mut(&link) {
            client.pending.insert(id, signed);
            self.submitters.insert((id, link));
        }
    }

    /// Stops tracking a transaction, and returns the links that submitted it.
    pub(super) fn resolve(&mut self, id: &TransactionId) -> Vec<(LinkId, SignedTransaction)> {
        let mut resolved = Vec::new();
        while let Some(&(next, link)) = self.submitters.range((*id, LinkId(0))..).next()
            && next == *id
        {
            self.submitters.remove(&(next, link));
            let signed = self.clients.get_mut(&link).and_then(|client| client.pending.remove(id));
            resolved.push((link, signed.expect("only pending transactions are indexed")));
        }
        resolved
    }
}

/// Counts an overload refusal in the `total` of all links, and returns its cost for its own link.
fn refusal_cost(now: Time, total: &mut Bucket) -> u64 {
    if total.take(now, 1) { 1 } else { HIGH_REFUSAL_COST }
}

impl Client {
    /// Whether a transaction would overtake one that was refused and is about to be retried.
    fn overtakes(&self, now: Time, transaction: &Transaction) -> bool {
        let refused = self.refused.get(&transaction.sender.peer);
        refused.is_some_and(|(nonce, until)| transaction.nonce > *nonce && now < *until)
    }

    fn refuse(&mut self, now: Time, transaction: &Transaction, cost: u64) {
        if !self.refusals.take(now, cost) {
            self.throttled_until = now + THROTTLE_DURATION;
        }
        if self.refused.len() >= MAX_PENDING {
            self.refused.retain(|_, (_, until)| now < *until);
        }
        if self.refused.len() < MAX_PENDING && !self.overtakes(now, transaction) {
            self.refused.insert(transaction.sender.peer, (transaction.nonce, now + RETRY_WINDOW));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chain::{Operation, TableId};
    use crate::identity::{Address, ProofOfWork};

    #[test]
    fn links_are_throttled_sooner_while_many_are_refused() {
        let sender = Address { peer: PeerId([1; 32]), proof: ProofOfWork(0) };
        let operation = Operation::Sit { table: TableId(1) };
        let transaction = Transaction { sender, nonce: Nonce(1), expires: Height(9), operation };
        let mut clients = LightClients::default();
        let mut refusals_until_throttled = |link, now| {
            clients.add(now, LinkId(link));
            let client = clients.clients.get_mut(&LinkId(link)).unwrap();
            (1..100).find(|_| {
                client.refuse(now, &transaction, refusal_cost(now, &mut clients.refusals));
                client.throttled_until > now
            })
        };
        let counts = [1, 2, 3, 4, 5].map(|link| refusals_until_throttled(link, Time::ZERO));
        assert_eq!(counts, [17, 17, 17, 14, 5].map(Some));
        assert_eq!(refusals_until_throttled(6, Time::ZERO + RETRY_WINDOW), Some(17));
    }
}
