//! The transactions of a light node on their way to the chain: signed with the next nonce, told to
//! every neighbour, and followed to their end.
//!
//! The account is proved when there is something to sign and nothing is pending, and further nonces
//! count on from there. A transaction is signed once its predecessor is known to be pending at a
//! neighbour, or is over: so no gap in the nonces can arise, and neighbours of an older version, which
//! do not react to transactions, get one at a time.
//!
//! A transaction is final if a neighbour proves that it is in a final block. Where none does, the
//! proved nonce of the account tells: it is the transaction's own if that was executed last, and only
//! one was signed with it. That something was refused cannot be proved. If it was a lie, the next
//! transaction has the same nonce, so that at most one of the two can take effect.

pub(crate) mod effects;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::time::Duration;

use crate::block::Height;
use crate::chain::{
    Item, Meta, Nonce, Operation, Proof, Rejection, SignedTransaction, StateEntry, StateKey,
    Transaction, TransactionId, VerifiedTransaction,
};
use crate::craps::Chips;
use crate::event::{Fault, LinkId, Notice, Refusal};
use crate::identity::{Address, Keypair, NetworkId, PeerId};
use crate::ledger::Account;
use crate::light::{Follower, Objection, Proven, Reaction, Reason, Subject};
use crate::node::EXPIRES_AFTER_BLOCKS;
use crate::node::common::output::{NoProof, NotTaken, SubmissionId};
use crate::node::light::outbox::effects::Aftermath;
use crate::time::Time;
use crate::wire::limits;

/// Transactions that are on their way at one time; further ones are refused.
const PENDING: usize = 64;
/// How often to look whether anything is due while something is on its way.
pub(crate) const LOOK_EVERY: Duration = Duration::from_millis(250);
/// How long neighbours may take to react to a transaction.
const SILENCE: Duration = Duration::from_secs(2);
/// How long neighbours that say nothing may take to put a transaction into a block.
const LONGEST_SILENCE: Duration = Duration::from_secs(25);
/// Blocks in that time without which they may have had no chance.
const CHANCES: u64 = 2;
/// How long an operation may wait to be signed.
const PATIENCE: Duration = Duration::from_secs(20);
/// The pause before a transaction is told again to neighbours that did not react; doubled each time.
const FIRST_PAUSE: Duration = Duration::from_secs(2);
/// The longest of these pauses.
const LONGEST_PAUSE: Duration = Duration::from_secs(16);
/// The pause before anything is asked again after nobody proved something.
const PAUSE: Duration = Duration::from_secs(1);
/// How often the account is looked up in case a neighbour forgets to report the end.
const DOUBT: Duration = Duration::from_secs(5);

/// What the outbox wants done.
#[derive(Debug)]
pub(crate) enum Output {
    /// Tell a neighbour this transaction.
    Tell(LinkId, SignedTransaction),
    /// Have this proved.
    Prove(Subject),
    /// Ask this neighbour for newer headers.
    AskForHeaders(LinkId),
    /// Tell the owner whether the transaction was taken.
    Submitted(SubmissionId, Result<TransactionId, NotTaken>),
    /// Tell the owner what became of it.
    Notify(Notice),
    /// A neighbour proved something wrong.
    Blame(LinkId, Fault),
}

/// The outbox of one light node.
#[derive(Debug)]
pub(crate) struct Outbox {
    address: Address,
    keypair: Keypair,
    network: NetworkId,
    now: Time,
    neighbours: BTreeSet<LinkId>,
    /// Operations that are not signed yet, oldest first.
    unsigned: VecDeque<Unsigned>,
    sent: BTreeMap<TransactionId, Sent>,
    /// The senders' accounts as last proved, only while something of theirs is on its way.
    accounts: BTreeMap<PeerId, Known>,
    /// What is being proved.
    asked: BTreeSet<Subject>,
    aftermath: Aftermath,
    /// Why the last proof failed, and when to ask for others.
    why: NoProof,
    ask_at: Time,
    /// When to ask for headers that a proof needs.
    headers_at: Time,
    /// As in [`Node`](crate::node::Node).
    nonce_gap: u64,
    /// The highest nonce that was signed here.
    last_signed: Nonce,
    /// The highest nonce that the process before this one may have left pending; known from the first
    /// own transaction on.
    inherited: Option<Nonce>,
    /// The highest one whose transaction was given up. It is not used again: without a neighbour's
    /// proof, nothing would tell which of two transactions had it.
    given_up: Nonce,
    /// Tests let neighbours be as old as if they never reacted.
    #[cfg(test)]
    pub(crate) is_deaf: bool,
    next: SubmissionId,
    outputs: VecDeque<Output>,
}

#[derive(Debug)]
struct Unsigned {
    submission: SubmissionId,
    operation: Operation,
    ends: Time,
}

/// An account as it was proved.
#[derive(Clone, Copy, Debug)]
struct Known {
    /// For the state after this block.
    height: Height,
    at: Time,
    account: Option<Account>,
}

#[derive(Debug)]
struct Sent {
    transaction: VerifiedTransaction,
    /// Set until the owner knows whether it was taken.
    submission: Option<SubmissionId>,
    since: Time,
    /// The height that was known then.
    height: Height,
    /// What each neighbour that was told said of it, if it has said anything.
    told: BTreeMap<LinkId, Option<Result<(), Reason>>>,
    tell_at: Time,
    pause: Duration,
    /// Whether no other transaction was signed here with its nonce.
    is_sole: bool,
    /// Neighbours' proofs that it is final, until the block's header is known.
    found: BTreeMap<LinkId, (Height, Proof)>,
    /// Since when its nonce is known to be used, while a neighbour may still prove by what.
    passed: Option<Time>,
}

impl Outbox {
    pub(crate) fn new(
        keypair: Keypair,
        address: Address,
        network: NetworkId,
        nonce_gap: u64,
        now: Time,
    ) -> Self {
        Self {
            address,
            keypair,
            network,
            now,
            neighbours: BTreeSet::new(),
            unsigned: VecDeque::new(),
            sent: BTreeMap::new(),
            accounts: BTreeMap::new(),
            asked: BTreeSet::new(),
            aftermath: Aftermath::default(),
            why: NoProof::TooSlow,
            ask_at: now,
            headers_at: now,
            nonce_gap,
            last_signed: Nonce(0),
            inherited: None,
            given_up: Nonce(0),
            #[cfg(test)]
            is_deaf: false,
            next: SubmissionId(0),
            outputs: VecDeque::new(),
        }
    }

    /// Whether anything is on its way, for which news of the chain matter.
    pub(crate) fn is_busy(&self) -> bool {
        !(self.unsigned.is_empty() && self.sent.is_empty() && self.aftermath.is_empty())
    }

    /// When to [`advance`](Self::advance) if nothing else happens.
    pub(crate) fn deadline(&self) -> Option<Time> {
        self.is_busy().then(|| self.now + LOOK_EVERY)
    }

    pub(crate) fn poll(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// Takes an operation to sign with this node's key.
    pub(crate) fn operate(
        &mut self,
        now: Time,
        operation: Operation,
    ) -> Result<SubmissionId, Refusal> {
        let submission = self.number()?;
        self.unsigned.push_back(Unsigned { submission, operation, ends: now + PATIENCE });
        Ok(submission)
    }

    /// Takes a transaction that is signed.
    pub(crate) fn take(
        &mut self,
        now: Time,
        height: Height,
        transaction: VerifiedTransaction,
    ) -> Result<SubmissionId, Refusal> {
        let submission = self.number()?;
        if self.sent.contains_key(&transaction.id()) {
            self.outputs.push_back(Output::Submitted(submission, Ok(transaction.id())));
            return Ok(submission);
        }
        self.send(now, height, submission, transaction);
        Ok(submission)
    }

    /// Numbers something that is no transaction, and is done.
    pub(crate) fn note(&mut self, id: TransactionId) -> SubmissionId {
        let submission = self.next;
        self.next = SubmissionId(submission.0 + 1);
        self.outputs.push_back(Output::Submitted(submission, Ok(id)));
        submission
    }

    fn number(&mut self) -> Result<SubmissionId, Refusal> {
        if self.unsigned.len() + self.sent.len() + self.aftermath.openings() >= PENDING {
            return Err(Refusal::MempoolFull);
        }
        let submission = self.next;
        self.next = SubmissionId(submission.0 + 1);
        Ok(submission)
    }

    /// This node's own transactions that are not final yet, as
    /// [`Node::withdrawals`](crate::node::Node::withdrawals).
    pub(crate) fn withdrawals(&self) -> Vec<(TransactionId, VerifiedTransaction)> {
        let own = self.sent.values().map(|sent| &sent.transaction).filter(|it| {
            it.transaction().sender.peer == self.address.peer && !it.transaction().does_nothing()
        });
        let in_its_place = |own: &VerifiedTransaction| {
            let operation = Operation::Transfer { to: self.address, amount: Chips(1) };
            Transaction { operation, ..own.transaction().clone() }.sign(&self.keypair, self.network)
        };
        own.map(|own| (own.id(), in_its_place(own))).collect()
    }

    /// Whether a neighbour says that it holds this transaction.
    #[cfg(test)]
    pub(crate) fn is_taken(&self, id: &TransactionId) -> bool {
        self.sent.get(id).is_some_and(Sent::is_taken)
    }

    /// A full node is linked.
    pub(crate) fn link_up(&mut self, link: LinkId) {
        self.neighbours.insert(link);
    }

    /// A full node is gone, and with it what it said.
    pub(crate) fn link_down(&mut self, link: LinkId) {
        self.neighbours.remove(&link);
        for sent in self.sent.values_mut() {
            sent.told.remove(&link);
            sent.found.remove(&link);
        }
    }

    /// A neighbour said what became of a transaction.
    pub(crate) fn on_reaction(&mut self, link: LinkId, id: &TransactionId, reaction: Reaction) {
        let Some(sent) = self.sent.get_mut(id) else { return };
        let Some(said) = sent.told.get_mut(&link) else { return };
        #[cfg(test)]
        if self.is_deaf {
            return;
        }
        match reaction {
            Reaction::Taken => *said = Some(Ok(())),
            Reaction::Refused(reason) => *said = Some(Err(reason)),
            Reaction::Final { height, proof } => {
                *said = Some(Ok(()));
                sent.found.insert(link, (height, proof));
            }
        }
    }

    /// What the outbox wanted to have proved, or why nobody does.
    pub(crate) fn on_proof(&mut self, subject: &Subject, answer: &Result<Proven, NoProof>) {
        self.asked.remove(subject);
        let Subject::Entry(key) = subject else { return };
        let proven = match answer {
            Ok(Proven::Entry(header, entry)) => Ok((header.height, entry.as_deref())),
            Ok(Proven::Headers(_) | Proven::Receipt(..)) => return,
            Err(reason) => {
                (self.why, self.ask_at) = (*reason, self.now + PAUSE);
                Err(())
            }
        };
        match (key, proven) {
            (StateKey::Account(peer), Ok((height, entry))) => {
                let account = match entry {
                    Some(StateEntry::Account(account)) => Some(*account),
                    _ => None,
                };
                self.accounts.insert(*peer, Known { height, at: self.now, account });
            }
            (StateKey::Meta, Ok((_, Some(StateEntry::Meta(Meta { next_table, .. }))))) => {
                self.aftermath.on_next_table(*next_table);
            }
            (StateKey::Table(table), Ok((height, entry))) => {
                let entry = match entry {
                    Some(StateEntry::Table(entry)) => Some(&**entry),
                    _ => None,
                };
                let notices = self.aftermath.on_table(*table, height, entry);
                self.outputs.extend(notices.into_iter().map(Output::Notify));
            }
            (
                StateKey::Account(_)
                | StateKey::Meta
                | StateKey::Table(_)
                | StateKey::Generation
                | StateKey::DiceKey(..)
                | StateKey::Deal(..)
                | StateKey::Council
                | StateKey::Proposal(_)
                | StateKey::NextGeneration
                | StateKey::End(_)
                | StateKey::Name(_),
                _,
            ) => {}
        }
    }

    /// Does all that is due, with what is known of the chain.
    pub(crate) fn advance(&mut self, now: Time, follower: &Follower) {
        self.now = now;
        self.check_proofs(follower);
        self.compare_nonces();
        self.weigh_reactions(follower.height());
        self.sign(follower);
        self.tell();
        self.look_up(follower);
    }

    /// The node has halted: nothing is submitted any more.
    pub(crate) fn halt(&mut self) {
        let unsigned = core::mem::take(&mut self.unsigned).into_iter().map(|it| it.submission);
        let sent = core::mem::take(&mut self.sent).into_values().filter_map(|it| it.submission);
        for submission in unsigned.chain(sent) {
            let answer = Err(NotTaken::Refused(Refusal::Halted));
            self.outputs.push_back(Output::Submitted(submission, answer));
        }
        self.aftermath = Aftermath::default();
    }

    /// Checks the proofs that transactions are final, once the headers are there.
    fn check_proofs(&mut self, follower: &Follower) {
        let (mut proved, mut behind, outputs) = (Vec::new(), None, &mut self.outputs);
        for (id, sent) in &mut self.sent {
            sent.found.retain(|link, (height, proof)| {
                let Some(header) = follower.header(*height) else {
                    // Of what is too long ago, the nonce tells.
                    let is_ahead = *height > follower.height();
                    behind = behind.or(is_ahead.then_some(*link));
                    return is_ahead;
                };
                let item = Item::Transaction(sent.transaction.signed());
                if item.is_in(&header.commitments.transactions, proof) {
                    proved.push((*id, *height));
                } else {
                    outputs.push_back(Output::Blame(*link, Fault::BadBlock));
                }
                false
            });
        }
        if let Some(link) = behind.filter(|_| self.now >= self.headers_at) {
            self.headers_at = self.now + LOOK_EVERY;
            outputs.push_back(Output::AskForHeaders(link));
        }
        proved.into_iter().for_each(|(id, height)| self.finish(&id, height));
    }

    /// Finds out from the proved nonces what is over.
    fn compare_nonces(&mut self) {
        for id in self.sent.keys().copied().collect::<Vec<_>>() {
            let Some(sent) = self.sent.get_mut(&id) else { continue };
            let Transaction { sender, nonce, expires, .. } = sent.transaction.transaction();
            let (nonce, expires) = (*nonce, *expires);
            let Some(Known { height, account: Some(account), .. }) =
                self.accounts.get(&sender.peer)
            else {
                continue;
            };
            let (height, used) = (*height, account.nonce);
            if used < nonce {
                if height > expires {
                    self.fail(&id, Rejection::Expired { expires });
                }
                continue;
            }
            let is_last = used == nonce && sent.is_sole;
            let may_collide = sender.peer == self.address.peer && Some(nonce) <= self.inherited;
            if is_last && sent.found.is_empty() && !may_collide {
                self.finish(&id, height);
                continue;
            }
            // Another transaction has used the nonce, or one above it: a neighbour can prove which.
            let passed = *sent.passed.get_or_insert_with(|| {
                sent.told.clear();
                self.now
            });
            if self.now < passed + SILENCE {
                continue;
            }
            if is_last && !(may_collide && sent.objection().is_some()) {
                self.finish(&id, height);
            } else {
                self.fail(&id, Rejection::NonceUsed { next: Nonce(used.0.saturating_add(1)) });
            }
        }
    }

    /// Tells the owner what neighbours think of the transactions.
    fn weigh_reactions(&mut self, height: Height) {
        for id in self.sent.keys().copied().collect::<Vec<_>>() {
            let Some(sent) = self.sent.get_mut(&id) else { continue };
            let is_late = self.now >= sent.since + SILENCE;
            let is_heard =
                self.neighbours.iter().all(|it| matches!(sent.told.get(it), Some(Some(_))));
            if sent.is_taken() {
                self.accept(&id);
            } else if let Some(objection) = sent.objection().filter(|_| is_heard || is_late) {
                match (objection, sent.submission) {
                    // The proved nonce tells whether it was used by this very transaction.
                    (NotTaken::Refused(Refusal::Rejected(Rejection::NonceUsed { .. })), _)
                        if !is_late || sent.submission.is_none() => {}
                    (objection, Some(submission)) => {
                        self.sent.remove(&id);
                        self.outputs.push_back(Output::Submitted(submission, Err(objection)));
                    }
                    (NotTaken::Refused(Refusal::Rejected(rejection)), None)
                        if rejection != Rejection::NoRoom =>
                    {
                        self.fail(&id, rejection);
                    }
                    // Others may still take it.
                    (
                        NotTaken::Refused(_)
                        | NotTaken::Unproven(_)
                        | NotTaken::Unnamed
                        | NotTaken::Silence,
                        None,
                    ) => {}
                }
            } else if self.now >= sent.since + LONGEST_SILENCE {
                // Neighbours of an older version say nothing, also of what they refuse.
                let had_chances = height.0 >= sent.height.0.saturating_add(CHANCES);
                match sent.submission {
                    Some(submission) if had_chances && !sent.told.is_empty() => {
                        self.give_up(&id);
                        let answer = Err(NotTaken::Silence);
                        self.outputs.push_back(Output::Submitted(submission, answer));
                    }
                    Some(_) | None => self.accept(&id),
                }
            }
        }
    }

    fn give_up(&mut self, id: &TransactionId) {
        let Some(sent) = self.sent.remove(id) else { return };
        let Transaction { sender, nonce, .. } = sent.transaction.transaction();
        if sender.peer == self.address.peer {
            self.given_up = self.given_up.max(*nonce);
        }
    }

    fn accept(&mut self, id: &TransactionId) {
        let Some(sent) = self.sent.get_mut(id) else { return };
        let Some(submission) = sent.submission.take() else { return };
        if sent.transaction.transaction().sender.peer == self.address.peer {
            self.nonce_gap = 0;
        }
        self.outputs.push_back(Output::Submitted(submission, Ok(*id)));
    }

    /// A transaction is final.
    fn finish(&mut self, id: &TransactionId, height: Height) {
        self.accept(id);
        let Some(sent) = self.sent.remove(id) else { return };
        let Transaction { sender, nonce, operation, .. } = sent.transaction.transaction();
        if let Some(Known { account: Some(account), .. }) = self.accounts.get_mut(&sender.peer) {
            account.nonce = account.nonce.max(*nonce);
        }
        if let Operation::OpenTable { name, .. } = operation {
            self.aftermath.open(*id, height, sender.peer, name.clone());
        } else {
            self.outputs.push_back(Output::Notify(Notice::Done { id: *id, height, table: None }));
        }
        if let Operation::Roll { table, round } = operation {
            self.aftermath.roll(*table, *round);
        }
        // Those with the same nonce have lost their place.
        let rivals = self.sent.iter().filter(|(_, other)| {
            let other = other.transaction.transaction();
            (other.sender.peer, other.nonce) == (sender.peer, *nonce)
        });
        let rejection = if sent.transaction.transaction().does_nothing() {
            Rejection::Withdrawn
        } else {
            Rejection::NonceUsed { next: Nonce(nonce.0.saturating_add(1)) }
        };
        for rival in rivals.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.fail(&rival, rejection.clone());
        }
    }

    /// A transaction can no longer become final.
    fn fail(&mut self, id: &TransactionId, rejection: Rejection) {
        let Some(sent) = self.sent.remove(id) else { return };
        self.outputs.push_back(match sent.submission {
            Some(submission) => {
                Output::Submitted(submission, Err(NotTaken::Refused(rejection.into())))
            }
            None => Output::Notify(Notice::Failed { id: *id, rejection }),
        });
    }

    /// Signs what can be signed.
    fn sign(&mut self, follower: &Follower) {
        let own = self.address.peer;
        while let Some(Unsigned { submission, ends, .. }) = self.unsigned.front() {
            let (submission, ends) = (*submission, *ends);
            let of_own = |sent: &&Sent| sent.transaction.transaction().sender.peer == own;
            let is_clear = self
                .sent
                .values()
                .filter(of_own)
                .all(|it| it.is_taken() || it.submission.is_none());
            let known = self.accounts.get(&own).filter(|_| is_clear && !self.neighbours.is_empty());
            let Some(Known { account, .. }) = known else {
                if self.now < ends {
                    return;
                }
                self.unsigned.pop_front();
                let answer = Err(NotTaken::Unproven(self.why));
                self.outputs.push_back(Output::Submitted(submission, answer));
                continue;
            };
            let Some(Unsigned { operation, .. }) = self.unsigned.pop_front() else { return };
            let Some(account) = account else {
                let answer = Err(NotTaken::Refused(Rejection::NoAccount.into()));
                self.outputs.push_back(Output::Submitted(submission, answer));
                continue;
            };
            self.inherited.get_or_insert(Nonce(account.nonce.0.saturating_add(limits::NONCE_GAP)));
            let expires = Height(follower.height().0.saturating_add(EXPIRES_AFTER_BLOCKS));
            let transaction = self.sign_with(operation, self.next_nonce(account.nonce), expires);
            self.send(self.now, follower.height(), submission, transaction);
        }
    }

    /// The next free nonce after `used` and the pending ones.
    pub(crate) fn next_nonce(&self, used: Nonce) -> Nonce {
        let pending = self.sent.values().map(|it| it.transaction.transaction());
        let own = pending.filter(|it| it.sender.peer == self.address.peer);
        let last = own.map(|it| it.nonce).max().unwrap_or_default().max(used);
        let is_near = self.given_up.0 <= used.0.saturating_add(limits::NONCE_GAP / 2);
        let last = if is_near { last.max(self.given_up) } else { last };
        Nonce(last.0.saturating_add(1).saturating_add(self.nonce_gap))
    }

    pub(crate) fn sign_with(
        &self,
        operation: Operation,
        nonce: Nonce,
        expires: Height,
    ) -> VerifiedTransaction {
        Transaction { sender: self.address, nonce, expires, operation }
            .sign(&self.keypair, self.network)
    }

    fn send(
        &mut self,
        now: Time,
        height: Height,
        submission: SubmissionId,
        transaction: VerifiedTransaction,
    ) {
        let Transaction { sender, nonce, .. } = transaction.transaction();
        let of_nonce = |other: &Sent| {
            let other = other.transaction.transaction();
            (other.sender.peer, other.nonce) == (sender.peer, *nonce)
        };
        let mut is_sole = true;
        for other in self.sent.values_mut().filter(|other| of_nonce(other)) {
            (other.is_sole, is_sole) = (false, false);
        }
        if sender.peer == self.address.peer {
            is_sole &= *nonce > self.last_signed;
            self.last_signed = self.last_signed.max(*nonce);
        }
        if let Operation::OpenTable { name, .. } = &transaction.transaction().operation {
            let table = (sender.peer, name.clone());
            self.aftermath.expect(transaction.id(), table, |id| self.sent.contains_key(id));
        }
        let sent = Sent {
            submission: Some(submission),
            since: now,
            height,
            told: BTreeMap::new(),
            tell_at: now,
            pause: FIRST_PAUSE,
            is_sole,
            found: BTreeMap::new(),
            passed: None,
            transaction,
        };
        self.sent.insert(sent.transaction.id(), sent);
    }

    /// Tells transactions to neighbours that do not have them: in the order of their nonces, because
    /// each is judged after those before it.
    fn tell(&mut self) {
        let mut order: Vec<&mut Sent> = self.sent.values_mut().collect();
        order.sort_by_key(|sent| sent.transaction.transaction().nonce);
        for sent in order {
            let is_due = self.now >= sent.tell_at;
            for link in &self.neighbours {
                let is_silent = sent.told.get(link).is_some_and(Option::is_none);
                // An accepted transaction that was evicted for lack of room is submitted again.
                let reason =
                    sent.told.get(link).and_then(|said| said.as_ref()?.as_ref().err()?.read());
                let is_evicted = sent.submission.is_none()
                    && matches!(
                        reason,
                        Some(Objection::MempoolFull | Objection::Rejected(Rejection::NoRoom))
                    );
                if !sent.told.contains_key(link) || (is_due && (is_silent || is_evicted)) {
                    sent.told.entry(*link).or_insert(None);
                    self.outputs.push_back(Output::Tell(*link, sent.transaction.signed().clone()));
                }
            }
            if is_due {
                sent.tell_at = self.now + sent.pause;
                sent.pause = (sent.pause * 2).min(LONGEST_PAUSE);
            }
        }
    }

    /// Has proved what is not known, or may have changed.
    fn look_up(&mut self, follower: &Follower) {
        let (own, height) = (self.address.peer, follower.height());
        let mut needed = BTreeSet::new();
        let mut senders = BTreeSet::new();
        for sent in self.sent.values() {
            let sender = sent.transaction.transaction().sender.peer;
            senders.insert(sender);
            let pause = if sent.is_taken() { DOUBT } else { LOOK_EVERY };
            let is_old = |known: &Known| known.height < height && self.now >= known.at + pause;
            let known = self.accounts.get(&sender);
            if known.map_or(self.now >= sent.since + LOOK_EVERY, is_old) {
                needed.insert(Subject::Entry(StateKey::Account(sender)));
            }
        }
        if !self.unsigned.is_empty() {
            senders.insert(own);
            if !self.accounts.contains_key(&own) {
                needed.insert(Subject::Entry(StateKey::Account(own)));
            }
        }
        self.accounts.retain(|peer, _| senders.contains(peer));
        needed.extend(self.aftermath.needs(height).map(Subject::Entry));
        for subject in needed {
            if self.now >= self.ask_at && self.asked.insert(subject) {
                self.outputs.push_back(Output::Prove(subject));
            }
        }
    }
}

impl Sent {
    /// Whether a neighbour holds it.
    fn is_taken(&self) -> bool {
        self.told.values().any(|said| matches!(said, Some(Ok(()))))
    }

    /// Why a neighbour refuses it.
    fn objection(&self) -> Option<NotTaken> {
        let mut reasons = self.told.values().filter_map(|said| said.as_ref()?.as_ref().err());
        let reason = reasons.next()?;
        Some(match reason.read() {
            Some(Objection::Rejected(rejection)) => NotTaken::Refused(rejection.into()),
            Some(Objection::MempoolFull) => NotTaken::Refused(Refusal::MempoolFull),
            Some(Objection::TooManyTables) => NotTaken::Refused(Refusal::TooManyTables),
            None => NotTaken::Unnamed,
        })
    }
}
