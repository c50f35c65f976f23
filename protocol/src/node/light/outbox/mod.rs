//! A light node's transactions in flight. The outbox signs each with the next nonce, sends it to
//! every peer, and tracks it until its result is known (`results.rs`, `refusals.rs`, `search.rs`,
//! `effects.rs`). An operation that is likely to be refused is first tried unsigned (`dry_runs.rs`).
//!
//! The account is queried when there is something to sign and nothing is pending; later nonces
//! count up from it. A transaction is signed only after its predecessor has been accepted by a peer
//! or is resolved. This prevents nonce gaps.

mod dry_runs;
mod effects;
mod refusals;
mod results;
mod search;
#[cfg(any(test, feature = "simulation"))]
mod self_check;
mod sent;
mod stored;
#[cfg(test)]
mod tests;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use crate::block::Height;
use crate::chain::{
    Meta, Nonce, Operation, Rejection, SignedTransaction, StateEntry, StateKey, TransactionId,
    VerifiedTransaction,
};
use crate::collections::{SortedMap, SortedSet};
use crate::craps::Chips;
use crate::event::{CommandError, CommandId, Fault, LinkId, Notice};
use crate::identity::PeerId;
use crate::ledger::Account;
use crate::light::{Follower, Proven, Query, QueryError};
use crate::node::common::extension::{BLOCK_LEAVES, Extension, PeerCapabilities};
use crate::node::common::signer::{EXPIRES_AFTER_BLOCKS, Signer};
use crate::time::Time;
use crate::wire::Hash;
pub(super) use dry_runs::SubmissionId;
use dry_runs::{DryRuns, Verdict};
use effects::Effects;
use search::Search;
use sent::{MAX_RESEND_INTERVAL, Report, Sent};

/// The maximum number of transactions in flight.
const MAX_PENDING: usize = 64;
/// The interval at which the outbox is polled while it is busy.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The time that an operation may wait to be signed.
const SIGNING_TIMEOUT: Duration = Duration::from_secs(20);
/// The time that peers have to accept or refuse a transaction.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// The delay of all queries after one has failed.
const QUERY_RETRY_DELAY: Duration = Duration::from_secs(1);
/// The interval for rechecking the account, in case a peer never reports the result.
const ACCOUNT_REFRESH_INTERVAL: Duration = Duration::from_secs(5);

/// An action for the light node to perform.
#[derive(Clone, Debug)]
pub(crate) enum Output {
    /// Send a transaction to a peer.
    Send(LinkId, SignedTransaction),
    /// Start a query.
    Prove(Query),
    /// Request newer headers from a peer.
    RequestHeaders(LinkId),
    /// Ask a peer for its capabilities.
    Probe(LinkId),
    /// Send a request to a peer that has the capability for it.
    Request(LinkId, Extension),
    /// Report a command's result, or a roll's dice.
    Notify(Notice),
    /// Penalise a peer for an invalid proof.
    Penalise(LinkId, Fault),
}

/// The outbox of one light node.
#[derive(Clone, Debug)]
pub(crate) struct Outbox {
    signer: Signer,
    now: Time,
    peers: SortedMap<LinkId, Peer>,
    /// Operations that are not signed yet, oldest first.
    unsigned: VecDeque<Unsigned>,
    sent: SortedMap<TransactionId, Sent>,
    /// The latest operations that were signed here, each with a height at which its nonce was unused.
    signed: VecDeque<(VerifiedTransaction, Height)>,
    /// The last proven account of each sender that has something in flight.
    accounts: SortedMap<PeerId, ProvenAccount>,
    /// The pending queries.
    queries: SortedSet<Query>,
    effects: Effects,
    search: Search,
    dry_runs: DryRuns,
    /// Why the last query failed, and when to start new ones.
    last_error: QueryError,
    query_at: Time,
    /// The earliest time to request the headers that a proof needs.
    headers_at: Time,
    /// The number of nonces to skip until the first own transaction is accepted.
    nonce_gap: u64,
    /// The height of the newest own transaction that is known to be final.
    last_final: Height,
    /// Simulates the loss of every response to a transaction.
    #[cfg(test)]
    pub(crate) ignores_statuses: bool,
    /// Simulates peers without capabilities.
    #[cfg(test)]
    pub(crate) ignores_capabilities: bool,
    /// The id of the last operation. It has no transaction id before it is signed.
    last_id: CommandId,
    next: SubmissionId,
    outputs: VecDeque<Output>,
}

#[derive(Clone, Debug)]
struct Unsigned {
    id: CommandId,
    submission: SubmissionId,
    operation: Operation,
    deadline: Time,
}

/// A verified account.
#[derive(Clone, Copy, Debug)]
struct ProvenAccount {
    /// The block that the proof refers to.
    height: Height,
    at: Time,
    account: Option<Account>,
}

/// A connected full node.
#[derive(Clone, Debug)]
struct Peer {
    id: PeerId,
    capabilities: PeerCapabilities,
}

impl Outbox {
    pub(crate) fn new(signer: Signer, nonce_gap: u64, id_seed: [u8; 32], now: Time) -> Self {
        Self {
            signer,
            now,
            peers: SortedMap::new(),
            unsigned: VecDeque::new(),
            sent: SortedMap::new(),
            signed: VecDeque::new(),
            accounts: SortedMap::new(),
            queries: SortedSet::new(),
            effects: Effects::default(),
            search: Search::default(),
            dry_runs: DryRuns::default(),
            last_error: QueryError::TooSlow,
            query_at: now,
            headers_at: now,
            nonce_gap,
            last_final: Height(0),
            #[cfg(test)]
            ignores_statuses: false,
            #[cfg(test)]
            ignores_capabilities: false,
            last_id: Hash(id_seed),
            next: SubmissionId(0),
            outputs: VecDeque::new(),
        }
    }

    /// Whether anything in flight depends on new blocks.
    pub(crate) fn is_busy(&self) -> bool {
        !(self.unsigned.is_empty() && self.effects.is_empty())
            || self.sent.values().any(|sent| !sent.is_dormant())
    }

    /// When to [`advance`](Self::advance) if nothing else happens.
    pub(crate) fn deadline(&self) -> Option<Time> {
        let poll = self.now + POLL_INTERVAL;
        let dry_run = self.dry_runs.deadline(self.now);
        self.is_busy().then(|| dry_run.map_or(poll, |deadline| deadline.min(poll)))
    }

    pub(crate) fn poll(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// Queues an operation to be signed with this node's key.
    pub(crate) fn submit(
        &mut self,
        now: Time,
        operation: Operation,
    ) -> Result<CommandId, CommandError> {
        let submission = self.next_submission()?;
        self.last_id = Hash::of("bitcraps 2026 command id", &self.last_id);
        if !self.is_busy() {
            // Dormant transactions keep an account that may be outdated.
            self.accounts.clear();
        }
        self.unsigned.push_back(Unsigned {
            id: self.last_id,
            submission,
            operation,
            deadline: now + SIGNING_TIMEOUT,
        });
        Ok(self.last_id)
    }

    /// Submits a transaction that is already signed. One that is tracked keeps its command's id.
    pub(crate) fn submit_signed(
        &mut self,
        now: Time,
        height: Height,
        signed: VerifiedTransaction,
    ) -> Result<CommandId, CommandError> {
        let room = self.next_submission();
        let transaction = signed.id();
        let known = self.sent.get_mut(&transaction);
        let id = known.as_ref().map_or(transaction, |sent| sent.command);
        match known {
            Some(sent) if sent.report == Report::Due => {}
            Some(sent) if !sent.is_dormant() => {
                sent.report = Report::Accepted;
                self.notify(Notice::Accepted { id, transaction });
            }
            Some(_) | None => {
                room?;
                self.track(Sent::new(id, signed, Report::Due, now, height));
            }
        }
        Ok(id)
    }

    /// Reports a command that is not a transaction as accepted.
    pub(crate) fn acknowledge(&mut self, id: CommandId) {
        self.next.0 += 1;
        self.notify(Notice::Accepted { id, transaction: id });
    }

    fn notify(&mut self, notice: Notice) {
        self.outputs.push_back(Output::Notify(notice));
    }

    /// Fails an operation that was never signed.
    fn fail_unsigned(&mut self, id: CommandId, error: CommandError) {
        self.notify(Notice::Failed { id, transaction: None, error });
    }

    fn next_submission(&mut self) -> Result<SubmissionId, CommandError> {
        let sent = self.sent.values().filter(|sent| !sent.is_dormant()).count();
        if self.unsigned.len() + sent + self.effects.openings() >= MAX_PENDING {
            return Err(CommandError::MempoolFull);
        }
        let submission = self.next;
        self.next = SubmissionId(submission.0 + 1);
        Ok(submission)
    }

    /// See [`Node::withdrawals`](crate::node::Node::withdrawals).
    pub(crate) fn withdrawals(&self) -> Vec<(TransactionId, SignedTransaction)> {
        let pending = self.sent.values().filter(|sent| !sent.is_refused());
        pending.filter_map(|sent| self.signer.withdrawal(&sent.transaction)).collect()
    }

    /// Whether a peer has accepted this transaction.
    #[cfg(test)]
    pub(crate) fn is_accepted(&self, id: &TransactionId) -> bool {
        self.sent.get(id).is_some_and(Sent::is_accepted)
    }

    /// Adds a connected full node.
    pub(crate) fn link_up(&mut self, link: LinkId, id: PeerId) {
        self.peers.insert(link, Peer { id, capabilities: PeerCapabilities::default() });
    }

    /// Returns the node's record of a peer's capabilities.
    pub(crate) fn capabilities(&mut self, link: LinkId) -> Option<&mut PeerCapabilities> {
        Some(&mut self.peers.get_mut(&link)?.capabilities)
    }

    /// Removes a peer and its responses.
    pub(crate) fn link_down(&mut self, link: LinkId) {
        self.peers.remove(&link);
        self.on_missing_leaves(self.now, link);
        for sent in self.sent.values_mut() {
            sent.is_exposed |= sent.statuses.remove(&link).is_some();
            sent.proofs.remove(&link);
        }
    }

    /// Handles the result of a query.
    pub(crate) fn on_proof(&mut self, query: &Query, answer: &Result<Proven, QueryError>) {
        self.queries.remove(query);
        if let Query::Receipt { table, round, .. } = *query {
            let dice = match answer {
                Ok(Proven::Receipt(_, proven)) => Some(proven.settlement.dice),
                Ok(Proven::Headers(_) | Proven::Entry(..)) | Err(_) => None,
            };
            self.outputs.extend(self.effects.on_receipt(table, round, dice).map(Output::Notify));
        }
        let Query::Entry(key) = query else { return };
        let proven = match answer {
            Ok(Proven::Entry(header, entry)) => Ok((header.height, entry.as_deref())),
            Ok(Proven::Headers(_) | Proven::Receipt(..)) => return,
            Err(reason) => {
                (self.last_error, self.query_at) = (*reason, self.now + QUERY_RETRY_DELAY);
                Err(())
            }
        };
        match (key, proven) {
            (StateKey::Account(peer), Ok((height, entry))) => {
                let account = match entry {
                    Some(StateEntry::Account(account)) => Some(*account),
                    _ => None,
                };
                self.effects.on_account(peer, height, account.unwrap_or_default().nonce);
                // A slow peer's proof can predate an own transaction, whose nonce it shows as free.
                if *peer != self.signer.peer() || height >= self.last_final {
                    self.accounts.insert(*peer, ProvenAccount { height, at: self.now, account });
                }
            }
            (StateKey::Meta, Ok((height, Some(StateEntry::Meta(Meta { next_table, .. }))))) => {
                self.effects.on_next_table(height, *next_table);
            }
            (StateKey::Table(table), Ok((height, entry))) => {
                let entry = match entry {
                    Some(StateEntry::Table(entry)) => Some(&**entry),
                    _ => None,
                };
                self.check_rounds(*table, height, entry);
                let notices = self.effects.on_table(*table, height, entry);
                self.outputs.extend(notices.into_iter().map(Output::Notify));
            }
            (
                StateKey::Account(_)
                | StateKey::Meta
                | StateKey::Table(_)
                | StateKey::Game(_)
                | StateKey::Applicants
                | StateKey::Generation
                | StateKey::DiceKey(..)
                | StateKey::Deal(..)
                | StateKey::Reconfiguration
                | StateKey::Proposal(_)
                | StateKey::NextGeneration
                | StateKey::EmptyAccounts
                | StateKey::EmptyAccount(_)
                | StateKey::End(_)
                | StateKey::Name(_),
                _,
            ) => {}
        }
    }

    /// Performs all work that is due, given the follower's headers.
    pub(crate) fn advance(&mut self, now: Time, follower: &Follower) {
        self.now = now;
        self.check_proofs(follower);
        self.compare_nonces(follower.height());
        self.drive_search();
        self.overrule_acceptances(follower);
        self.apply_statuses(follower);
        self.report_openings();
        self.sign_queued(follower);
        if !self.sent.is_empty() {
            let rules = follower.rules();
            // A later epoch may have newer rules.
            if !follower.lacks_end() {
                self.fail_unsupported(rules);
            }
            self.send_to_peers(follower, rules);
        }
        self.request_proofs(follower);
    }

    /// Ends the commands that have no result yet, because the node has halted.
    pub(crate) fn halt(&mut self) {
        for Unsigned { id, .. } in core::mem::take(&mut self.unsigned) {
            self.fail_unsigned(id, CommandError::Halted);
        }
        for id in self.ids() {
            if self.sent.get(&id).is_some_and(|sent| sent.report == Report::Due) {
                self.give_up(&id, CommandError::Halted);
            }
        }
        self.sent.clear();
        self.effects = Effects::default();
    }

    /// Signs queued operations once the account is known and their predecessors are accepted.
    fn sign_queued(&mut self, follower: &Follower) {
        let own = self.signer.peer();
        while let Some(&Unsigned { id, deadline, .. }) = self.unsigned.front() {
            let of_own = |sent: &&Sent| sent.transaction.transaction().sender.peer == own;
            let is_clear = self.sent.values().filter(of_own).all(Sent::admits_successor);
            let may_sign = is_clear && !self.peers.is_empty();
            let known = if may_sign { self.accounts.get(&own) } else { None };
            let Some(ProvenAccount { account, .. }) = known else {
                if self.now < deadline {
                    return;
                }
                self.unsigned.pop_front();
                self.fail_unsigned(id, CommandError::Unproven(self.last_error));
                continue;
            };
            let account = *account;
            let Some(next) = self.unsigned.pop_front() else { return };
            match self.check_unsigned(&next, account, follower) {
                Verdict::Pending => return self.unsigned.push_front(next),
                Verdict::Refused(error) => {
                    self.fail_unsigned(id, error);
                    continue;
                }
                Verdict::Sign => {}
            }
            let (operation, account) = (next.operation, account.unwrap_or_default());
            let (nonce, height) = (self.next_nonce(account.nonce), follower.height());
            // A refused operation that is repeated at the same height must be another transaction.
            let refused = self.sent.values().filter(|sent| sent.slot() == (own, nonce));
            let taken: Vec<_> =
                refused.map(|sent| sent.transaction.transaction().expires.0).collect();
            let mut lifetime = EXPIRES_AFTER_BLOCKS;
            while taken.contains(&height.0.saturating_add(lifetime)) && lifetime > 0 {
                lifetime -= 1;
            }
            let transaction = self.signer.sign(operation, nonce, height, lifetime);
            self.note_signed(&transaction);
            self.track(Sent::new(id, transaction, Report::Due, self.now, height));
        }
    }

    /// Decides whether an operation is worth signing.
    fn check_unsigned(
        &mut self,
        next: &Unsigned,
        account: Option<Account>,
        follower: &Follower,
    ) -> Verdict {
        let rejection = match &account {
            Some(account) => self.unaffordable(&next.operation, account, follower),
            None => next.operation.needs_account().then_some(Rejection::NoAccount),
        };
        match (rejection, account) {
            (Some(rejection), _) => Verdict::Refused(rejection.into()),
            (None, Some(account)) => self.drive_dry_run(next, &account, follower),
            (None, None) => Verdict::Sign,
        }
    }

    /// Refuses to spend from an account that has just been proved empty, unless the peers' refusal
    /// would be believed. Such an account cannot sign a valid no-op.
    fn unaffordable(
        &self,
        operation: &Operation,
        account: &Account,
        follower: &Follower,
    ) -> Option<Rejection> {
        let amount = operation.spending()?;
        let known = self.accounts.get(&self.signer.peer())?;
        let is_current =
            known.height == follower.height() && self.sent.values().all(Sent::is_dormant);
        let is_believed = self.peers.values().all(|peer| peer.is_trusted(follower));
        let error = account.covers(amount).err()?;
        (account.balance == Chips(0) && is_current && !is_believed).then(|| error.into())
    }

    /// Returns the next free nonce after `used` and the pending ones.
    pub(crate) fn next_nonce(&self, used: Nonce) -> Nonce {
        let pending = self.sent.values().filter(|sent| !sent.is_refused()).map(Sent::slot);
        let own = pending.filter(|(sender, _)| *sender == self.signer.peer());
        let last = own.map(|(_, nonce)| nonce).max().unwrap_or_default().max(used);
        Nonce(last.0.saturating_add(1).saturating_add(self.nonce_gap))
    }

    fn track(&mut self, mut sent: Sent) {
        let (sender, nonce) = sent.slot();
        if let Some(known) = self.accounts.get(&sender)
            && known.used_nonce() < nonce
        {
            sent.note_unused(known.height);
        }
        let id = sent.transaction.id();
        sent.is_exposed = self.sent.contains_key(&id);
        self.sent.insert(id, sent);
    }

    fn ids(&self) -> Vec<TransactionId> {
        self.sent.keys().copied().collect()
    }

    /// Sends transactions to the peers that lack them, in nonce order, because each is validated
    /// after its predecessors. Those that need later `rules` are held back: a peer on an older
    /// release would ban this node for them.
    fn send_to_peers(&mut self, follower: &Follower, rules: u32) {
        // Once its nonce is used, sending a refused transaction only asks for a proof.
        let is_wanted = |sent: &&mut Sent| {
            sent.is_supported(rules) && (!sent.is_refused() || sent.used.is_some())
        };
        let mut order: Vec<&mut Sent> = self.sent.values_mut().filter(is_wanted).collect();
        order.sort_by_key(|sent| sent.transaction.transaction().nonce);
        for sent in order {
            let is_due = self.now >= sent.resend_at;
            let is_withheld = sent.is_withheld(self.now, &self.peers, follower);
            for (link, peer) in &self.peers {
                if is_withheld && !peer.is_trusted(follower) {
                    continue;
                }
                let (is_sent, is_repeat) = match sent.statuses.get(link) {
                    None => (true, false),
                    Some(None) => (is_due, true),
                    Some(Some(Err(reason))) => (is_due && sent.is_worth_repeating(reason), true),
                    Some(Some(Ok(()))) => continue,
                };
                if is_sent {
                    // A peer may refuse one copy, and accept the next.
                    sent.is_exposed |= is_repeat || !peer.is_trusted(follower);
                    sent.statuses.entry(*link).or_insert(None);
                    self.outputs.push_back(Output::Send(*link, sent.transaction.signed().clone()));
                }
            }
            if is_due {
                sent.resend_at = self.now + sent.interval;
                sent.interval = (sent.interval * 2).min(MAX_RESEND_INTERVAL);
            }
        }
    }

    /// Starts queries for the state that is unknown or may have changed.
    fn request_proofs(&mut self, follower: &Follower) {
        let (own, height) = (self.signer.peer(), follower.height());
        let mut needed = SortedSet::new();
        let mut senders = SortedSet::new();
        for sent in self.sent.values() {
            let sender = sent.transaction.transaction().sender.peer;
            senders.insert(sender);
            let is_patient = sent.is_accepted() || sent.is_dormant();
            let interval = if is_patient { ACCOUNT_REFRESH_INTERVAL } else { POLL_INTERVAL };
            let round_passed = sent.refusal.as_ref().and_then(|refusal| refusal.round_passed);
            let is_old = |known: &ProvenAccount| {
                known.height < height && self.now >= known.at + interval
                    || Some(known.height) < round_passed
            };
            needed.extend(sent.table_to_check(height).map(StateKey::Table).map(Query::Entry));
            let is_due = match self.accounts.get(&sender) {
                Some(known) => is_old(known),
                None => self.now >= sent.since + POLL_INTERVAL,
            };
            if is_due {
                needed.insert(Query::Entry(StateKey::Account(sender)));
            }
        }
        if !self.unsigned.is_empty() {
            senders.insert(own);
            if !self.accounts.contains_key(&own) {
                needed.insert(Query::Entry(StateKey::Account(own)));
            }
        }
        self.accounts.retain(|peer, _| senders.contains(peer));
        needed.extend(self.effects.needs(height));
        for query in needed {
            if self.now >= self.query_at && self.queries.insert(query) {
                self.outputs.push_back(Output::Prove(query));
            }
        }
    }
}

impl Peer {
    /// `None` until it has listed its capabilities.
    fn serves_leaves(&self) -> Option<bool> {
        self.capabilities.has(BLOCK_LEAVES)
    }

    /// Whether it is a validator of a network that tolerates no faulty one.
    fn is_trusted(&self, follower: &Follower) -> bool {
        let validators = follower.validators();
        validators.faults() == 0 && validators.index(&self.id).is_some()
    }
}

impl ProvenAccount {
    fn used_nonce(&self) -> Nonce {
        self.account.unwrap_or_default().nonce
    }
}
