//! Compares a mempool with a model of `protocol/docs/mempool.md`: admission, replacement, eviction,
//! congestion, offers, and the transactions that a leader takes.
//!
//! The model reads one thing from the core: which senders are ready, because that is updated
//! lazily. It is checked wherever it must be current.

use std::cmp::Reverse;

use anyhow::{Context as _, Result, ensure};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{
    Body, Change, MempoolError, Nonce, Operation, Transaction, TransactionId, ValidatorCard,
};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::wire::List;

use super::fixture::{Identity, Leader, RICH, genesis};
use super::{one_in, pick, same};
use crate::isolated::rng::TestRng;
use crate::report::transcript;

const VALIDATORS: usize = 2;
const RESERVED: usize = 4;
/// The limits on the number and the weight of pending transactions.
const TOTAL: (usize, u64) = (4_096, 16_384);
const PER_SENDER: (usize, u64) = (128, 1_024);
const DEFERRED_WEIGHT: u64 = 1_024;
const CONGESTED: usize = 1_024;
const STUCK_BLOCKS: u64 = 32;
const GAP_BLOCKS: u64 = 4;
/// The limit on a nonce's distance from the last used one, and on a sender's share of a block.
const NONCES: u64 = 64;
/// The weight of earlier transactions beyond which only a withdrawal replaces a transaction.
const CONFLICT_WEIGHT: u64 = 32;
const BLOCK_BYTES: usize = 64 * 1024;
const BLOCK_ATTEMPTS: usize = 2_048;
const LIGHT_WEIGHT: u64 = 8;
const BLOCK_HEAVY_WEIGHT: u64 = 4_096;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Payment,
    /// A valid transfer to its own sender.
    NoOp,
    Overdraft,
    /// An invalid proposal of this many validators, which is heavy.
    Proposal(usize),
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    id: TransactionId,
    kind: Kind,
    bytes: usize,
    weight: u64,
    expires: u64,
    /// The final height when it arrived.
    since: u64,
    is_pinned: bool,
}

#[derive(Debug, Default)]
struct Sender {
    used: u64,
    pending: SortedMap<u64, Entry>,
    weight: u64,
    is_ready: bool,
    is_validator: bool,
}

/// The outcome of a submission.
#[derive(Debug, PartialEq, Eq)]
enum Admission {
    Added,
    Replaces(TransactionId),
    Known,
    Rejected,
    Full,
}

/// A position in the eviction order. A sender's index stands for its chips.
type Rank = (bool, Reverse<u64>, usize);

struct Test {
    leader: Leader,
    identities: Vec<Identity>,
    senders: Vec<Sender>,
    card: ValidatorCard,
}

/// Few senders and many blocks. One sender has only invalid transactions.
pub(super) fn sparse(rng: &mut TestRng) -> Result<()> {
    let mut test = Test::new(6, rng)?;
    let stuck = pick(rng, &[0, 3, 5]);
    for _ in rng.steps(48) {
        for _ in 0..pick(rng, &[0, 1, 3, 12]) {
            let from = rng.below(6) as usize;
            let kinds = [Kind::Payment, Kind::Payment, Kind::NoOp, Kind::Overdraft];
            let kind = if from == stuck { Kind::Overdraft } else { pick(rng, &kinds) };
            test.submit_drawn(from, kind, rng)?;
        }
        if one_in(rng, 24) {
            let from = pick(rng, &[1, 2, 4]);
            (0..=PER_SENDER.0).try_for_each(|_| test.append(from, Kind::Payment))?;
        }
        test.block()?;
    }
    test.offers()
}

/// Reaches the limit on the number of transactions, and fills blocks.
pub(super) fn full(rng: &mut TestRng) -> Result<()> {
    let mut test = Test::new(44, rng)?;
    for from in VALIDATORS..44 {
        (0..90 + rng.below(16)).try_for_each(|_| test.append(from, Kind::Payment))?;
    }
    for _ in 0..2 {
        for _ in rng.steps(240) {
            let from = rng.below(44) as usize;
            match one_in(rng, 4) {
                true => test.submit_drawn(from, Kind::Payment, rng)?,
                false => test.append(from, Kind::Payment)?,
            }
        }
        test.block()?;
    }
    Ok(())
}

/// Reaches the limits on weight: of a sender, of senders that are not ready, and in total.
pub(super) fn heavy(rng: &mut TestRng) -> Result<()> {
    let mut test = Test::new(24, rng)?;
    for _ in 0..2 {
        // The first transaction decides whether its sender is ready.
        for from in VALIDATORS..21 {
            test.append(from, Kind::Payment)?;
        }
        for _ in rng.steps(240) {
            let (from, cards) = (rng.below(24) as usize, pick(rng, &[2, 24, 32, 32, 32]));
            test.append(
                from,
                if from < VALIDATORS { Kind::Payment } else { Kind::Proposal(cards) },
            )?;
        }
        test.block()?;
    }
    Ok(())
}

impl Test {
    fn new(count: usize, rng: &mut TestRng) -> Result<Self> {
        let identities = Identity::cheap(count, rng);
        // No payment changes the order of these balances.
        let genesis = genesis(&identities, VALIDATORS, |at| RICH * (1 + at as u64))?;
        let mut leader = Leader::new(&genesis);
        leader.upgrade(&identities[..VALIDATORS])?;
        let sender = |at| Sender { is_validator: at < VALIDATORS, ..Sender::default() };
        let (senders, card) = ((0..count).map(sender).collect(), genesis.validators[0]);
        let mut test = Self { leader, identities, senders, card };
        test.demand()?;
        Ok(test)
    }

    const fn height(&self) -> u64 {
        self.leader.slot.height.0
    }

    /// Submits a neighbour's transaction with the sender's next nonce.
    fn append(&mut self, from: usize, kind: Kind) -> Result<()> {
        self.submit(from, kind, self.senders[from].next_nonce(), 1_000, false)
    }

    /// Submits a transaction whose nonce and lifetime may be at a limit.
    fn submit_drawn(&mut self, from: usize, kind: Kind, rng: &mut TestRng) -> Result<()> {
        let (used, next) = (self.senders[from].used, self.senders[from].next_nonce());
        let nonce = match rng.below(24) {
            0..5 => used + rng.below(next - used),
            5..8 => next + 1 + rng.below(2),
            8 => used + NONCES + rng.below(2),
            _ => next,
        };
        let lifetime = if one_in(rng, 4) { rng.below(4) } else { 1_000 };
        self.submit(from, kind, nonce, lifetime, one_in(rng, 4))
    }

    fn submit(
        &mut self,
        from: usize,
        kind: Kind,
        nonce: u64,
        lifetime: u64,
        is_local: bool,
    ) -> Result<()> {
        transcript::step(|| format!("sender {from} submits {kind:?} with nonce {nonce}"));
        let (since, own) = (self.height(), &self.identities[from]);
        let payee = &self.identities[(from + 1) % self.identities.len()];
        let (operation, work) = match kind {
            Kind::Payment => (payee.payment(1), 0),
            Kind::NoOp => (own.payment(1), 0),
            Kind::Overdraft => (payee.payment(u64::MAX / 2), 0),
            Kind::Proposal(cards) => {
                let (leave, join) = (List::new(Vec::new())?, List::new(vec![self.card; cards])?);
                let change = Box::new(Change { leave, join, rules: None });
                (Operation::Propose { change }, 4 * cards)
            }
        };
        let (sender, expires) = (own.address, Height(since + lifetime));
        let transaction = Transaction { sender, nonce: Nonce(nonce), expires, operation };
        let signed = transaction.sign(&own.keypair, self.leader.chain.network());
        let (id, bytes, expires) = (signed.id(), signed.signed().size(), expires.0);
        let weight = (1 + bytes / 1024 + work) as u64;
        let entry = Entry { id, kind, bytes, weight, expires, since, is_pinned: is_local };

        let expected = self.admission(from, nonce, &entry);
        let actual = match is_local {
            true => self.leader.chain.submit(signed),
            false => self.leader.mempool().submit_relayed(signed),
        };
        let actual = match actual {
            Ok(None) => Admission::Added,
            Ok(Some((id, _))) => Admission::Replaces(id),
            Err(MempoolError::Known) => Admission::Known,
            Err(MempoolError::Rejected(_)) => Admission::Rejected,
            Err(MempoolError::Full) => Admission::Full,
        };
        same("admission", &actual, &expected).with_context(|| {
            let Sender { used, pending, .. } = &self.senders[from];
            format!("{kind:?} with nonce {nonce} after {used}, with {} pending", pending.len())
        })?;
        if matches!(actual, Admission::Added | Admission::Replaces(_)) {
            self.added(from, nonce, entry)?;
        }
        self.compare(from)
    }

    fn admission(&self, from: usize, nonce: u64, new: &Entry) -> Admission {
        let sender = &self.senders[from];
        let rival = sender.pending.get(&nonce);
        let follows = !new.is_pinned && sender.pending.contains_key(&nonce.wrapping_sub(1));
        if rival.is_some_and(|it| it.id == new.id) {
            return Admission::Known;
        }
        let is_near = nonce <= sender.used + NONCES || follows;
        if nonce <= sender.used || !is_near || new.expires <= self.height() {
            return Admission::Rejected;
        }
        match rival {
            Some(old) if sender.replaces(nonce, old, new) => Admission::Replaces(old.id),
            Some(_) => Admission::Rejected,
            None if self.has_room(from, new.weight) => Admission::Added,
            None => Admission::Full,
        }
    }

    fn has_room(&self, from: usize, more: u64) -> bool {
        let (sender, (count, weight)) = (&self.senders[from], self.load(|_| true));
        let own = sender.pending.len();
        if own >= PER_SENDER.0 || sender.weight >= PER_SENDER.1 {
            return false;
        }
        if (sender.is_validator && own < RESERVED) || (count < TOTAL.0 && weight + more <= TOTAL.1)
        {
            return true;
        }
        let rank = rank(sender.is_ready || own == 0, own + 1, sender.weight + more, from);
        !self.is_overfull() && self.lowest().is_some_and(|lowest| lowest < rank)
    }

    fn added(&mut self, from: usize, nonce: u64, entry: Entry) -> Result<()> {
        if entry.is_pinned {
            self.leader.mempool().pin(&entry.id);
        }
        let is_ready = self.leader.mempool().is_ready(&self.identities[from].peer());
        let sender = &mut self.senders[from];
        if sender.pending.is_empty() && entry.weight <= LIGHT_WEIGHT {
            same("a new sender is ready", is_ready, entry.is_valid())?;
        }
        sender.remove(nonce);
        sender.pending.insert(nonce, entry);
        (sender.weight, sender.is_ready) = (sender.weight + entry.weight, is_ready);
        self.evict()
    }

    fn evict(&mut self) -> Result<()> {
        let mut expected = Vec::new();
        while let Some((is_ready, _, victim)) = self.lowest() {
            let is_deferred = !is_ready && self.load(|it| !it.is_ready).1 > DEFERRED_WEIGHT;
            if !is_deferred && !self.is_overfull() {
                break;
            }
            let last = self.senders[victim].next_nonce() - 1;
            expected.extend(self.senders[victim].remove(last));
        }
        same("evicted for lack of room", self.leader.mempool().evict_excess(), expected)
    }

    /// The number and weight of the transactions of these senders, except in reserved space.
    fn load(&self, counts: impl Fn(&Sender) -> bool) -> (usize, u64) {
        let senders = self.senders.iter().filter(|it| !it.is_reserved() && counts(it));
        senders.fold((0, 0), |sum, it| (sum.0 + it.pending.len(), sum.1 + it.weight))
    }

    fn is_overfull(&self) -> bool {
        let (count, weight) = self.load(|_| true);
        count > TOTAL.0 || weight > TOTAL.1
    }

    /// The rank of the sender that would lose a transaction next.
    fn lowest(&self) -> Option<Rank> {
        let evictable = self.senders.iter().enumerate().filter(|(_, it)| {
            !it.is_reserved() && it.pending.last_key_value().is_some_and(|last| !last.1.is_pinned)
        });
        evictable.map(|(at, it)| rank(it.is_ready, it.pending.len(), it.weight, at)).min()
    }

    fn compare(&mut self, from: usize) -> Result<()> {
        let (peer, sender) = (self.identities[from].peer(), &self.senders[from]);
        let (chain, count) = (&self.leader.chain, self.senders.iter().map(|it| it.pending.len()));
        same("pending transactions", chain.mempool_len(), count.sum())?;
        same("a sender's next nonce", chain.next_nonce(&peer), Some(Nonce(sender.next_nonce())))?;
        same("a sender's weight", self.leader.mempool().weight_of(&peer), sender.weight)?;
        let ready = self.load(|it| it.is_ready).0;
        same("congested", self.leader.mempool().is_congested(), ready >= CONGESTED)
    }

    /// Builds and finalizes a block, and then does what a node does after one.
    fn block(&mut self) -> Result<()> {
        let (_, body) = self.leader.extend(self.leader.slot.time.plus_millis(500))?;
        let rebuilt = self.leader.chain.fill(&body.outline());
        ensure!(rebuilt == Some(body.encode()), "a body cannot be rebuilt from the mempool");
        let mut expected = SortedSet::new();
        let (height, taken) = (self.height(), self.taken(&body)?);
        for (sender, taken) in self.senders.iter_mut().zip(taken) {
            for nonce in taken {
                sender.remove(nonce);
                sender.used = nonce;
            }
            let over =
                sender.pending.iter().filter(|it| *it.0 <= sender.used || it.1.expires <= height);
            let over: Vec<u64> = over.map(|(nonce, _)| *nonce).collect();
            expected.extend(over.into_iter().filter_map(|nonce| sender.remove(nonce)));
        }
        let dropped = self.leader.chain.finalize(&self.leader.tip).dropped;
        same("dropped as impossible", dropped.iter().map(|it| it.0).collect(), expected)?;

        let mut expected = SortedSet::new();
        for sender in self.senders.iter_mut().filter(|it| !it.is_ready) {
            let invalid = sender.trial().take_while(|(_, _, is_valid)| !is_valid);
            let old =
                invalid.filter(|(_, it, _)| !it.is_pinned && it.since + STUCK_BLOCKS <= height);
            let old: Vec<u64> = old.map(|(nonce, ..)| nonce).collect();
            expected.extend(old.into_iter().filter_map(|nonce| sender.remove(nonce)));
        }
        let stuck = self.leader.mempool().evict_stuck();
        same("evicted as invalid for 32 blocks", stuck.into_iter().collect(), expected)?;
        self.demand()?;
        self.evict()?;
        (0..self.senders.len()).try_for_each(|from| self.compare(from))
    }

    /// Checks the transactions of the newest block. Returns the nonces of each sender.
    fn taken(&self, body: &Body) -> Result<Vec<Vec<u64>>> {
        let (mut taken, mut first) = (vec![Vec::new(); self.senders.len()], None);
        for signed in body.transactions.iter() {
            let Transaction { sender, nonce, .. } = signed.read()?;
            let from = self.identities.iter().position(|it| it.address == sender);
            taken[from.context("a block has an unknown sender")?].push(nonce.0);
            first = first.or(from);
        }
        let tried: Vec<_> = self.senders.iter().map(|it| it.tried(self.height())).collect();
        let all = || tried.iter().flatten().map(|(_, entry, _)| entry);
        let heavy: u64 = all().map(|it| it.weight).filter(|it| *it > LIGHT_WEIGHT).sum();
        let fits = heavy < BLOCK_HEAVY_WEIGHT
            && all().count() <= BLOCK_ATTEMPTS
            && all().map(|it| it.bytes + 2).sum::<usize>() + 8 <= BLOCK_BYTES;
        let (bytes, most) = (body.encode().len(), taken.iter().map(Vec::len).max().unwrap_or(0));
        ensure!(bytes <= BLOCK_BYTES, "a leader builds a body of {bytes} bytes");
        for ((sender, tried), taken) in self.senders.iter().zip(&tried).zip(&taken) {
            let valid: Vec<u64> = tried.iter().filter(|it| it.2).map(|it| it.0).collect();
            ensure!(valid.starts_with(taken), "a leader takes nonces {taken:?} of {valid:?}");
            if taken.len() < valid.len() && (fits || heavy == 0) {
                let is_full = !fits && bytes + 1_024 > BLOCK_BYTES;
                ensure!(is_full, "a block with room has only nonces {taken:?} of {valid:?}");
                ensure!(taken.len() + 1 >= most, "one sender gets {most} turns, another {taken:?}");
            }
            let is_first = sender.is_validator && sender.is_ready && !valid.is_empty();
            ensure!(!is_first || first < Some(VALIDATORS), "validators are not served first");
        }
        Ok(taken)
    }

    /// Checks the demand for a block on the new tip, and reads which senders are ready.
    fn demand(&mut self) -> Result<()> {
        let has_content = self.leader.has_content(self.leader.slot.time);
        let mut is_possible = false;
        for (sender, identity) in self.senders.iter_mut().zip(&self.identities) {
            sender.is_ready = self.leader.mempool().is_ready(&identity.peer());
            is_possible |= sender.trial().any(|(.., is_valid)| is_valid);
            if let Some((_, first, is_valid)) = sender.trial().next()
                && first.weight <= LIGHT_WEIGHT
                && !has_content
            {
                ensure!(!is_valid, "a valid transaction causes no demand for a block");
                ensure!(!sender.is_ready, "a sender without a valid transaction is ready");
            }
        }
        ensure!(is_possible || !has_content, "there is demand without a valid transaction");
        Ok(())
    }

    /// Repeated offers must cover the local transactions and those of ready senders, and no others.
    fn offers(&mut self) -> Result<()> {
        let expected = self.senders.iter().flat_map(|sender| {
            sender.pending.values().filter(|it| it.is_pinned || sender.is_ready).map(|it| it.id)
        });
        let (chain, mut offered) = (&mut self.leader.chain, SortedSet::new());
        for _ in 0..chain.mempool_len() {
            offered.extend(chain.offer(4).iter().map(|it| it.id()));
        }
        same("offered again", offered, expected.collect())
    }
}

/// Heavy transactions count as several.
const fn rank(is_ready: bool, count: usize, weight: u64, sender: usize) -> Rank {
    (is_ready, Reverse(count as u64 + weight / 16), sender)
}

impl Entry {
    const fn is_valid(&self) -> bool {
        matches!(self.kind, Kind::Payment | Kind::NoOp)
    }
}

impl Sender {
    fn next_nonce(&self) -> u64 {
        self.pending.last_key_value().map_or(self.used, |(nonce, _)| *nonce) + 1
    }

    fn is_reserved(&self) -> bool {
        self.is_validator && self.pending.len() <= RESERVED
    }

    fn remove(&mut self, nonce: u64) -> Option<TransactionId> {
        self.pending.remove(&nonce).inspect(|it| self.weight -= it.weight).map(|it| it.id)
    }

    /// The pending transactions in order, each with whether it executes after the earlier ones.
    fn trial(&self) -> impl Iterator<Item = (u64, Entry, bool)> {
        self.pending.iter().scan(self.used, |used, (nonce, entry)| {
            let is_valid = entry.is_valid() && *nonce <= *used + NONCES;
            *used = if is_valid { *nonce } else { *used };
            Some((*nonce, *entry, is_valid))
        })
    }

    /// The part of the trial that a leader with room goes through, for the block at `height`.
    fn tried(&self, height: u64) -> Vec<(u64, Entry, bool)> {
        let (mut tried, mut last, mut weight, mut taken) = (Vec::new(), self.used, 0, 0);
        for (nonce, entry, is_valid) in self.trial() {
            let mut later = self.pending.range(nonce..).map(|(_, it)| it.since);
            let waits = nonce > last + 1 && later.all(|since| height < since + GAP_BLOCKS);
            if waits || weight >= PER_SENDER.1 || taken == NONCES {
                break;
            }
            tried.push((nonce, entry, is_valid));
            (last, weight, taken) = (nonce, weight + entry.weight, taken + u64::from(is_valid));
        }
        tried
    }

    /// A valid transaction replaces an invalid one, and a no-op withdraws any other that it outlasts.
    fn replaces(&self, nonce: u64, old: &Entry, new: &Entry) -> bool {
        let withdraws =
            new.kind == Kind::NoOp && old.kind != Kind::NoOp && new.expires >= old.expires;
        let earlier = || self.trial().take_while(|it| it.0 < nonce);
        if earlier().map(|(_, it, _)| it.weight).sum::<u64>() > CONFLICT_WEIGHT {
            return withdraws;
        }
        let used = earlier().filter(|it| it.2).last().map_or(self.used, |it| it.0);
        new.is_valid() && nonce <= used + NONCES && (withdraws || !old.is_valid())
    }
}
