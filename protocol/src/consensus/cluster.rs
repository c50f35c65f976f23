//! A minimal test network: a few consensus state machines, their journals and a message queue. The
//! consensus tests and the `consensus` fuzz target use it; the simulator provides the full network
//! with adversaries.

#![allow(clippy::unwrap_used, reason = "tests and fuzzers look for panics")]
#![cfg_attr(
    not(any(test, feature = "fuzzing")),
    allow(dead_code, reason = "the twins of a simulation need only a part")
)]

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;
use std::sync::LazyLock;

use bytes::Bytes;

use super::Entry;
use crate::block::{BlockHash, Closing, Commitments, Header, Height, Parent, ValidatorIndex, View};
use crate::collections::{SortedMap, SortedSet};
use crate::consensus::{
    Aggregate, Block, Certificate, Config, Consensus, Decided, Demand, Finalization, Input,
    JournalState, Justification, Message, Notarization, Nullification, Output, Proposal, Quorum,
    Request, Statement, Status, ValidatorSet, Vote, VoteSummary, Voters,
};
use crate::hooks::Hooks;
#[cfg(feature = "simulation")]
use crate::hooks::{Signatures, Simulation};
use crate::identity::{Context, Epoch, Keypair, PeerId};
use crate::link::LinkId;
use crate::record::Position;
use crate::rng::Rng;
use crate::self_check::SelfCheckSchedule;
use crate::time::{BlockTime, Time};
use crate::wire::{Hash, List};

pub(crate) fn context() -> Context {
    Context { network: Hash([42; 32]), epoch: Epoch(0) }
}

pub(crate) fn key(index: usize) -> Keypair {
    /// Cached, because most worlds need a few keys thousands of times.
    static FIRST: LazyLock<Vec<Keypair>> = LazyLock::new(|| (0..32).map(make).collect());
    fn make(index: usize) -> Keypair {
        Keypair::from_seed([index as u8 + 1; 32])
    }
    FIRST.get(index).cloned().unwrap_or_else(|| make(index))
}

pub(crate) fn validators(n: usize) -> ValidatorSet {
    ValidatorSet::new((0..n).map(|index| key(index).peer()).collect(), &context())
}

pub(crate) fn genesis() -> Header {
    Header {
        network: context().network,
        epoch: Epoch(0),
        view: View(0),
        height: Height(0),
        parent: Parent::default(),
        time: BlockTime(1_000),
        body: Hash::default(),
        commitments: Commitments::default(),
        justification: Hash::default(),
    }
}

#[cfg(test)]
pub(crate) fn machine(n: usize, index: usize, now: Time) -> Consensus {
    machine_among(validators(n), index, &key(index), Config::default(), now)
}

fn machine_among(
    validators: ValidatorSet,
    index: usize,
    key: &Keypair,
    config: Config,
    now: Time,
) -> Consensus {
    let rng = Rng::new([index as u8; 32]);
    Consensus::new(context(), validators, Some(key), genesis(), config, now, rng)
}

/// The commitments of a fake chain, whose state is a hash of everything before it.
pub(crate) fn commitments(parent: &BlockHash, body: &[u8]) -> Commitments {
    let state = Hash::of("bitcraps test state", &(parent, body));
    Commitments { state, ..Commitments::default() }
}

pub(crate) fn is_valid(block: &Block) -> bool {
    block.header.commitments == commitments(&block.header.parent.hash, &block.body)
}

/// How many earlier votes of a validator a new one is compared with.
const PROMISES: usize = 64;

/// Whether an honest validator may cast both votes.
fn agree(one: &Statement, other: &Statement) -> bool {
    use Statement::{Finalize, Notarize, Nullify};
    match (one, other) {
        (Notarize { view, block, .. }, Notarize { view: of, block: voted, .. }) => {
            view != of || block == voted
        }
        (Finalize { view, block }, Finalize { view: of, block: voted })
        | (Notarize { view, block, .. }, Finalize { view: of, block: voted })
        | (Finalize { view: of, block: voted }, Notarize { view, block, .. }) => {
            view != of || block == voted
        }
        (Finalize { view, .. }, Nullify { view: last, highest })
        | (Nullify { view: last, highest }, Finalize { view, .. }) => {
            view <= highest || view > last
        }
        (Nullify { .. }, Notarize { .. } | Nullify { .. }) | (Notarize { .. }, Nullify { .. }) => {
            true
        }
    }
}

/// The epoch schedule: a repeating list of validator sets, and the number of blocks per epoch.
pub(crate) struct Epochs {
    pub(crate) sets: Vec<Vec<usize>>,
    pub(crate) blocks: u64,
}

impl Epochs {
    /// The validators of an epoch.
    pub(crate) fn set(&self, Epoch(epoch): Epoch) -> &[usize] {
        &self.sets[epoch as usize % self.sets.len()]
    }

    /// The closing contents that a block on `parent` must have; `None` if it must be an ordinary
    /// block. `before` is the parent's contents, if it is a closing block itself.
    fn closing(&self, epoch: Epoch, parent: &Header, before: Option<Closing>) -> Option<Closing> {
        let is_last = parent.height > Height(0)
            && parent.epoch == epoch
            && parent.height.0.is_multiple_of(self.blocks);
        let next = Epoch(epoch.0 + 1);
        let keys = self.set(next).iter().map(|owner| key(*owner).peer());
        if before.is_some() || !is_last {
            return before;
        }
        Some(Closing {
            last: Parent { view: parent.view, hash: parent.hash() },
            height: parent.height,
            epoch: next,
            rules: 1,
            validators: List::new(keys.collect()).unwrap(),
        })
    }
}

enum Delivery {
    Message { from: usize, to: usize, epoch: Epoch, message: Box<Message> },
    Persisted { node: usize, life: u32, count: u64 },
    Restart { node: usize },
}

/// Decides the fate of a message: `None` drops it, a duration delays it.
pub(crate) type Network<'a> = dyn FnMut(usize, usize, &Message, Time) -> Option<Duration> + 'a;

pub(crate) struct ConsensusCluster<'a> {
    n: usize,
    pub(crate) plan: Epochs,
    /// The epoch of each node, according to its outputs.
    pub(crate) epochs: Vec<Epoch>,
    /// The contents of closing blocks, by hash.
    closings: SortedMap<BlockHash, Closing>,
    pub(crate) now: Time,
    /// `slots[i]` runs with the key `owner(i)`; twins are further slots with a key of the first n.
    pub(crate) nodes: Vec<Option<Consensus>>,
    owners: Vec<usize>,
    lives: Vec<u32>,
    journals: Vec<Vec<Entry>>,
    durable: Vec<usize>,
    pub(crate) pasts: Vec<JournalState>,
    pub(crate) decided: Vec<SortedMap<Height, BlockHash>>,
    pub(crate) accused: SortedSet<PeerId>,
    self_checks: SelfCheckSchedule,
    /// Byzantine validators, whose links may be blamed.
    pub(crate) hostile: SortedSet<usize>,
    /// The validator whose journal was lost last.
    pub(crate) wiped: Option<usize>,
    /// The newest blocks that were proposed.
    pub(crate) proposals: Vec<BlockHash>,
    /// The latest votes of each owner in each epoch.
    promises: SortedMap<(Epoch, usize), Vec<Statement>>,
    pub(crate) nullified_most: u64,
    queue: SortedMap<(Time, u64), Delivery>,
    sequence: u64,
    pub(crate) network: Box<Network<'a>>,
    #[cfg_attr(not(test), expect(dead_code, reason = "the tests draw their schedules from it"))]
    pub(crate) rng: Rng,
    /// How long a record takes to become durable.
    pub(crate) disk: Duration,
    config: Config,
    /// The flaws and the signature scheme of the nodes that start from now on.
    #[cfg(feature = "simulation")]
    pub(crate) simulation: Simulation,
    /// The hooks with which each node started.
    hooks: Vec<Hooks>,
}

impl<'a> ConsensusCluster<'a> {
    /// `n` validators in a full mesh, and a second copy of each validator in `twins`.
    #[cfg(test)]
    pub(crate) fn new(n: usize, twins: &[usize], seed: u64) -> Self {
        let plan = Epochs { sets: vec![(0..n).collect()], blocks: u64::MAX };
        Self::with_epochs(n, twins, seed, plan)
    }

    /// Like `new`, with vote aggregation.
    #[cfg(test)]
    pub(crate) fn gathering(n: usize, twins: &[usize], seed: u64) -> Self {
        let plan = Epochs { sets: vec![(0..n).collect()], blocks: u64::MAX };
        let config = Config { gathers_from: 1, gathers_early: true, ..Config::default() };
        Self::configured(n, twins, seed, plan, config)
    }

    /// Like `new`, with another signature scheme.
    #[cfg(feature = "simulation")]
    pub(crate) fn signed(n: usize, twins: &[usize], seed: u64, signatures: Signatures) -> Self {
        let plan = Epochs { sets: vec![(0..n).collect()], blocks: u64::MAX };
        let mut cluster = Self::asleep(n, twins, seed, plan, Config::default());
        cluster.simulation.signatures = signatures;
        (0..cluster.nodes.len()).for_each(|slot| cluster.start(slot));
        cluster
    }

    /// Like `new`, with changing validator sets.
    #[cfg(test)]
    pub(crate) fn with_epochs(n: usize, twins: &[usize], seed: u64, plan: Epochs) -> Self {
        Self::configured(n, twins, seed, plan, Config::default())
    }

    #[cfg(test)]
    fn configured(n: usize, twins: &[usize], seed: u64, plan: Epochs, config: Config) -> Self {
        let mut cluster = Self::asleep(n, twins, seed, plan, config);
        #[cfg(feature = "simulation")]
        {
            cluster.simulation = crate::testing::shared_verification();
        }
        (0..cluster.nodes.len()).for_each(|slot| cluster.start(slot));
        cluster
    }

    fn asleep(n: usize, twins: &[usize], seed: u64, plan: Epochs, config: Config) -> Self {
        let owners: Vec<usize> = (0..n).chain(twins.iter().copied()).collect();
        let slots = owners.len();
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&seed.to_le_bytes());
        Self {
            n,
            plan,
            epochs: vec![Epoch(0); slots],
            closings: SortedMap::new(),
            now: Time::ZERO,
            nodes: (0..slots).map(|_| None).collect(),
            owners,
            lives: vec![0; slots],
            journals: vec![Vec::new(); slots],
            durable: vec![0; slots],
            pasts: vec![JournalState::Known; slots],
            decided: vec![SortedMap::new(); slots],
            accused: SortedSet::new(),
            self_checks: SelfCheckSchedule::new(11),
            hostile: twins.iter().copied().collect(),
            wiped: None,
            proposals: Vec::new(),
            promises: SortedMap::new(),
            nullified_most: 0,
            queue: SortedMap::new(),
            sequence: 0,
            network: Box::new(|_, _, _, _| Some(Duration::from_millis(10))),
            rng: Rng::new(bytes),
            disk: Duration::from_millis(1),
            config,
            #[cfg(feature = "simulation")]
            simulation: Simulation::default(),
            hooks: vec![Hooks::current(); slots],
        }
    }

    fn start(&mut self, slot: usize) {
        #[cfg(feature = "simulation")]
        let _hooks = self.simulation.enter();
        self.hooks[slot] = Hooks::current();
        let set = self.plan.set(Epoch(0));
        let validators = if set.len() == self.n {
            validators(self.n)
        } else {
            ValidatorSet::new(set.iter().map(|owner| key(*owner).peer()).collect(), &context())
        };
        let owner = self.owners[slot];
        let key = self.keypair(owner);
        let mut node = machine_among(validators, owner, &key, self.config, self.now);
        self.journals[slot].truncate(self.durable[slot]);
        for entry in &self.journals[slot] {
            node.restore(entry.clone()).expect("its own journal");
        }
        node.resume(self.now, self.journals[slot].len() as u64, self.pasts[slot]);
        self.lives[slot] += 1;
        self.epochs[slot] = node.epoch();
        self.nodes[slot] = Some(node);
        self.give(slot, Input::WallClock(BlockTime(2_000_000)));
        self.give(slot, Input::Demand(Demand { content: true, brisk: true }));
        for other in 0..self.nodes.len() {
            // Twins are not linked, as in a mesh, where no node relays a message to its author.
            if self.owners[other] != self.owners[slot] {
                self.link(slot, other);
                self.link(other, slot);
            }
        }
    }

    /// Crashes a node and deletes its journal before it restarts.
    pub(crate) fn crash_and_wipe(&mut self, slot: usize, pause: Duration) {
        self.crash(slot, pause);
        self.journals[slot].clear();
        self.durable[slot] = 0;
        self.pasts[slot] = JournalState::Lost;
        self.wiped = Some(slot);
        self.decided[slot].clear();
    }

    fn link(&mut self, slot: usize, other: usize) {
        let peer = key(self.owners[other]).peer();
        self.give(slot, Input::LinkUp { link: LinkId(other as u64), peer });
    }

    /// Crashes a node, which loses all records that are not durable, and restarts it after `pause`.
    pub(crate) fn crash(&mut self, slot: usize, pause: Duration) {
        self.nodes[slot] = None;
        self.schedule(pause, Delivery::Restart { node: slot });
    }

    fn schedule(&mut self, delay: Duration, delivery: Delivery) {
        self.sequence += 1;
        self.queue.insert((self.now + delay, self.sequence), delivery);
    }

    fn give(&mut self, slot: usize, input: Input) {
        let Some(mut node) = self.nodes[slot].take() else { return };
        let _hooks = self.hooks[slot].enter();
        node.handle(self.now, input);
        while let Some(output) = node.poll() {
            self.execute(slot, &mut node, output);
        }
        if self.self_checks.tick() {
            assert_eq!(node.self_check(), Ok(()), "in slot {slot}");
        }
        self.nodes[slot] = Some(node);
    }

    #[cfg(any(test, feature = "fuzzing"))]
    pub(crate) fn self_check(&self) {
        for (slot, node) in self.nodes.iter().enumerate() {
            let _hooks = self.hooks[slot].enter();
            assert_eq!(
                node.as_ref().map_or(Ok(()), Consensus::self_check),
                Ok(()),
                "in slot {slot}"
            );
        }
    }

    fn execute(&mut self, slot: usize, node: &mut Consensus, output: Output) {
        match output {
            Output::Persist(position, entry) => {
                assert_eq!(position, Position(self.journals[slot].len() as u64));
                if let Entry::Certificate(certificate) = &entry {
                    self.count(slot, certificate);
                }
                self.journals[slot].push(entry);
                let (life, count) = (self.lives[slot], self.journals[slot].len() as u64);
                self.schedule(self.disk, Delivery::Persisted { node: slot, life, count });
            }
            Output::Broadcast { message, .. } => {
                self.note_promise(slot, &message);
                for to in (0..self.nodes.len()).filter(|to| *to != slot) {
                    self.send(slot, to, message.clone());
                }
            }
            Output::Send { link, message } => self.send(slot, link.0 as usize, message),
            Output::Hand { link, vote } => {
                let message = Message::Vote(vote);
                self.note_promise(slot, &message);
                self.send(slot, link.0 as usize, message);
            }
            Output::SendIn { link, epoch, message } => {
                self.send_in(epoch, slot, link.0 as usize, message);
            }
            Output::Build { parent, view, empty, .. } => {
                let body = match self.must_close(slot, node, &parent) {
                    Some(closing) => closing.to_body(),
                    None if empty => Bytes::new(),
                    None => view.0.to_be_bytes().to_vec().into(),
                };
                let commitments = commitments(&parent, &body);
                node.handle(self.now, Input::Built { parent, body, commitments });
            }
            Output::Validate(block) => {
                let closing = block.closing();
                // Closing blocks before this one may be missing.
                let parent = block.header.parent.hash;
                let on = match &closing {
                    Some(closing) if node.header(&parent).is_none() => closing.last.hash,
                    Some(_) | None => parent,
                };
                let valid = is_valid(&block) && closing == self.must_close(slot, node, &on);
                if let Some(closing) = closing {
                    self.closings.insert(block.hash(), closing);
                }
                node.handle(self.now, Input::Validated { block: block.hash(), valid });
            }
            Output::Ended(end) => {
                let closing = end.as_end().unwrap();
                let last = self.decided[slot].last_key_value();
                assert_eq!(last, Some((&closing.height, &closing.last.hash)));
                self.count_votes(slot, end.finalization.unwrap().votes().collect());
                self.epochs[slot] = closing.epoch;
            }
            Output::Load(height) => {
                let decided = self.load(slot, height);
                node.handle(self.now, Input::Loaded { height, decided });
            }
            Output::Decide(block, finalization) => {
                if let Some(finalization) = finalization {
                    self.count_votes(slot, finalization.votes().collect());
                }
                let before = self.decided[slot].insert(block.header.height, block.hash());
                assert!(before.is_none_or(|hash| hash == block.hash()), "decided twice");
            }
            Output::Accuse(evidence) => {
                let set = self.plan.set(self.epochs[slot]);
                self.accused.insert(key(set[usize::from(evidence.validator().0)]).peer());
            }
            Output::Suspect { validator, .. } => {
                let set = self.plan.set(self.epochs[slot]);
                self.accused.insert(key(set[usize::from(validator.0)]).peer());
            }
            Output::Blame { link, fault } => {
                let owner = self.owners[link.0 as usize];
                assert!(self.hostile.contains(&owner), "{slot} blames {link} for {fault:?}");
            }
            Output::Halt(reason) => panic!("{slot} halts: {reason}"),
            Output::Relay | Output::Forgotten => {}
            Output::Entered(view) => self.nullified_most = self.nullified_most.max(view.0),
        }
    }

    fn must_close(&self, slot: usize, node: &Consensus, parent: &BlockHash) -> Option<Closing> {
        let before = self.closings.get(parent).cloned();
        self.plan.closing(self.epochs[slot], node.header(parent).unwrap(), before)
    }

    /// Checks a vote that an honest validator sends: it is durable and contradicts no earlier one.
    /// A validator that lost its journal may receive its earlier votes from others and re-send
    /// them.
    fn note_promise(&mut self, slot: usize, message: &Message) {
        let (Message::Vote(vote) | Message::Proposal(Proposal { vote, .. })) = message else {
            return;
        };
        if let Message::Proposal(proposal) = message {
            self.proposals.push(proposal.block.hash());
        }
        let (owner, epoch) = (self.owners[slot], self.epochs[slot]);
        if self.hostile.contains(&owner) || self.plan.set(epoch)[usize::from(vote.voter.0)] != owner
        {
            return;
        }
        let durable = self.journals[slot][..self.durable[slot]].iter().rev();
        let mut durable = durable.filter(|entry| matches!(entry, Entry::Vote(_)));
        let promises = self.promises.entry((epoch, owner)).or_default();
        let is_heard = self.pasts[slot] == JournalState::Lost && promises.contains(&vote.statement);
        let is_durable = durable.any(|entry| *entry == Entry::Vote(*vote));
        assert!(is_durable || is_heard, "{slot} sent {vote:?} before it was durable");
        for earlier in promises.iter().rev().take(PROMISES) {
            assert!(agree(earlier, &vote.statement), "{earlier:?} and {:?}", vote.statement);
        }
        if promises.last() != Some(&vote.statement) {
            promises.push(vote.statement);
        }
    }

    /// Checks that the votes in a certificate which a node accepts were really cast.
    fn count(&self, slot: usize, certificate: &Certificate) {
        let notarization = match certificate {
            Certificate::Notarization(notarization) => Some(notarization),
            Certificate::Nullification(nullification, highest) => {
                self.count_votes(slot, nullification.votes().collect());
                highest.as_ref()
            }
        };
        if let Some(notarization) = notarization {
            self.count_votes(slot, notarization.votes().collect());
        }
    }

    fn count_votes(&self, slot: usize, votes: Vec<Vote>) {
        let voters: SortedSet<ValidatorIndex> = votes.iter().map(|vote| vote.voter).collect();
        let epoch = self.epochs[slot];
        let n = self.plan.set(epoch).len();
        assert!(3 * voters.len() > 2 * n, "{slot} accepted {} of {n} votes", voters.len());
        for vote in votes {
            let owner = self.plan.set(epoch)[usize::from(vote.voter.0)];
            let is_watched = owner != self.owners[slot] && !self.hostile.contains(&owner);
            let cast = self.promises.get(&(epoch, owner));
            // Most of them were cast recently, so search from the end.
            let mut cast = cast.into_iter().flatten().rev();
            let was_cast = !is_watched || cast.any(|cast| *cast == vote.statement);
            assert!(was_cast, "{slot} counts {vote:?}, which nobody cast");
        }
    }

    /// A forged certificate of a hostile `voter`: votes of others, and its own repeated.
    pub(crate) fn forged_certificate(
        &self,
        voter: usize,
        statement: Statement,
        others: usize,
    ) -> Option<Certificate> {
        let honest = (0..self.n).filter(|owner| {
            let cast = self.promises.get(&(Epoch(0), *owner));
            *owner != voter && cast.is_some_and(|cast| cast.contains(&statement))
        });
        let own = core::iter::repeat(voter);
        let quorum = self.n - (self.n - 1) / 3;
        let mut voters: Vec<usize> = honest.take(others).chain(own).take(quorum).collect();
        voters.sort_unstable();
        let votes: Vec<Vote> =
            voters.into_iter().map(|signer| self.sign(signer, statement)).collect();
        match statement {
            Statement::Notarize { view, block, .. } => {
                Notarization::assemble(view, block, votes.iter(), quorum)
                    .map(Certificate::Notarization)
            }
            Statement::Nullify { view, .. } => {
                let nullification = Nullification::assemble(view, votes.iter(), quorum)?;
                Some(Certificate::Nullification(nullification, None))
            }
            Statement::Finalize { .. } => None,
        }
    }

    /// Signs a vote of validator `index` the way that the nodes of this cluster sign.
    pub(crate) fn sign(&self, index: usize, statement: Statement) -> Vote {
        statement.sign(ValidatorIndex(index as u16), &self.keypair(index), &context()).into_inner()
    }

    fn keypair(&self, index: usize) -> Keypair {
        cfg_select! {
            feature = "simulation" => self.simulation.signatures.equip(&key(index)),
            _ => key(index),
        }
    }

    fn load(&self, slot: usize, height: Height) -> Option<Decided> {
        self.journals[slot].iter().find_map(|entry| match entry {
            Entry::Decided(decided) if decided.block.header.height == height => {
                Some(decided.clone())
            }
            Entry::Decided(_)
            | Entry::Block(_)
            | Entry::Certificate(_)
            | Entry::Vote(_)
            | Entry::Part(_)
            | Entry::Snapshot(_)
            | Entry::Barred { .. }
            | Entry::Overridden
            | Entry::Base { .. }
            | Entry::BaseInEpoch { .. }
            | Entry::Ended(_)
            | Entry::Promises(_) => None,
        })
    }

    fn send(&mut self, from: usize, to: usize, message: Message) {
        self.send_in(self.epochs[from], from, to, message);
    }

    fn send_in(&mut self, epoch: Epoch, from: usize, to: usize, message: Message) {
        if self.owners[from] == self.owners[to] {
            return;
        }
        if let Some(delay) = (self.network)(from, to, &message, self.now) {
            let message = Box::new(message);
            self.schedule(delay, Delivery::Message { from, to, epoch, message });
        }
    }

    /// Sends a message to a node over the link of the twin's owner.
    pub(crate) fn hear(&mut self, from: usize, to: usize, message: Message) {
        self.hostile.insert(self.owners[from]);
        self.give(to, Input::Received { link: LinkId(from as u64), message });
    }

    /// Runs for `span` of simulated time.
    pub(crate) fn run(&mut self, span: Duration) {
        let end = self.now + span;
        loop {
            let queued = self.queue.first_key_value().map(|((time, _), _)| *time);
            let timers = self
                .nodes
                .iter()
                .enumerate()
                .filter_map(|(slot, node)| Some((node.as_ref()?.deadline()?, slot)));
            let timer = timers.min();
            let next = queued.into_iter().chain(timer.map(|(time, _)| time)).min();
            let Some(next) = next.filter(|next| *next <= end) else { break };
            self.now = next;
            if queued == Some(next) {
                let (_, delivery) = self.queue.pop_first().expect("the queue is not empty");
                self.deliver(delivery);
            } else if let Some((_, slot)) = timer {
                self.give(slot, Input::Tick);
            }
        }
        self.now = end;
    }

    /// Runs until `done` holds, for at most `span`. Returns whether it holds.
    pub(crate) fn run_until(&mut self, span: Duration, done: impl Fn(&Self) -> bool) -> bool {
        let end = self.now + span;
        while !done(self) && self.now < end {
            self.run(Duration::from_millis(100));
        }
        done(self)
    }

    fn deliver(&mut self, delivery: Delivery) {
        match delivery {
            Delivery::Message { from, to, epoch, message } => {
                let (link, message) = (LinkId(from as u64), *message);
                let input = if epoch == self.epochs[to] {
                    Input::Received { link, message }
                } else {
                    Input::ReceivedIn { link, epoch, message }
                };
                self.give(to, input);
            }
            Delivery::Persisted { node, life, count } => {
                if self.lives[node] == life && self.nodes[node].is_some() {
                    self.durable[node] = self.durable[node].max(count as usize);
                    self.give(node, Input::Persisted(Position(count - 1)));
                }
            }
            Delivery::Restart { node } => {
                self.start(node);
            }
        }
    }

    /// The lowest finalized height among the first n nodes that are not in `except`.
    pub(crate) fn least_height(&self, except: &[usize]) -> u64 {
        let honest = (0..self.n).filter(|slot| !except.contains(slot));
        honest.map(|slot| self.decided[slot].len() as u64).min().unwrap_or_default()
    }

    /// The highest finalized height of any node.
    pub(crate) fn greatest_height(&self) -> u64 {
        let highest = self.decided.iter().filter_map(SortedMap::last_key_value);
        highest.map(|(height, _)| height.0).max().unwrap_or_default()
    }

    /// The highest view that any node is in.
    pub(crate) fn greatest_view(&self) -> View {
        self.nodes.iter().flatten().map(Consensus::view).max().unwrap_or_default()
    }

    /// Whether this node is up.
    pub(crate) fn runs(&self, slot: usize) -> bool {
        self.nodes[slot].is_some()
    }

    /// Asserts that any two nodes not in `except` have the same block at every height that both
    /// have finalized.
    pub(crate) fn assert_agreement(&self, except: &[usize]) {
        let mut chain: SortedMap<Height, BlockHash> = SortedMap::new();
        for slot in (0..self.n).filter(|slot| !except.contains(slot)) {
            for (height, hash) in &self.decided[slot] {
                assert_eq!(chain.entry(*height).or_insert(*hash), hash, "height {height}");
            }
        }
    }
}

/// A vote of validator `index`.
pub(crate) fn vote(index: usize, statement: Statement) -> Vote {
    statement.sign(ValidatorIndex(index as u16), &key(index), &context()).into_inner()
}

/// One of every message, with its name.
pub(crate) fn messages() -> Vec<(&'static str, Message)> {
    let body = Bytes::from_static(b"body");
    let why = Justification::default();
    let genesis = genesis();
    let parent = context().network;
    let header = Header {
        view: View(1),
        height: Height(1),
        parent: Parent { view: View(0), hash: parent },
        time: why.block_time(genesis.time),
        body: Header::body_hash(&body),
        commitments: commitments(&parent, &body),
        justification: why.hash(),
        ..genesis
    };
    let block = Block { header, body, justification: why };
    let hash = block.hash();
    let (view, time) = (View(1), BlockTime(1_234_567));
    let notarize = |index| vote(index, Statement::Notarize { view, block: hash, time });
    let nullify = |index| vote(index, Statement::Nullify { view: View(2), highest: View(1) });
    let finalize = |index| vote(index, Statement::Finalize { view, block: hash });
    let notarizes: Vec<Vote> = (0..3).map(notarize).collect();
    let nullifies: Vec<Vote> = (0..3).map(nullify).collect();
    let finalizes: Vec<Vote> = (0..3).map(finalize).collect();
    let notarization = Notarization::assemble(view, hash, notarizes.iter(), 3).unwrap();
    let nullification = Nullification::assemble(View(2), nullifies.iter(), 3).unwrap();
    let finalization = Finalization::assemble(view, hash, finalizes.iter(), 3);
    let highest = Some(notarization.clone());
    let voters = [vec![0, 2, 300], vec![], vec![7]];
    let voters = voters.map(|indexes| Voters::of(indexes.into_iter().map(ValidatorIndex)));
    let held = VoteSummary { view: View(7), voters };
    let decided =
        Decided { block: block.clone(), notarization: notarization.clone(), finalization };
    let quorum = Quorum::Notarization(notarization.clone());
    let aggregate = Aggregate { by: ValidatorIndex(2), quorum };
    vec![
        ("proposal", Message::Proposal(Proposal { block: block.clone(), vote: notarize(0) })),
        ("notarize", Message::Vote(notarize(1))),
        ("nullify", Message::Vote(nullify(1))),
        ("finalize", Message::Vote(finalize(1))),
        ("notarization", Message::Certificate(Certificate::Notarization(notarization))),
        ("nullification", Message::Certificate(Certificate::Nullification(nullification, highest))),
        ("status", Message::Status(Status { view: View(300), finalized: Height(299) })),
        ("want notarization", Message::Request(Request::Notarization { at_least: View(7) })),
        ("want block", Message::Request(Request::Block { hash })),
        ("want decided", Message::Request(Request::Decided { from: Height(7) })),
        ("want certificate", Message::Request(Request::Certificate { above: View(7) })),
        ("block", Message::Block(block)),
        ("decided", Message::Decided(List::new(vec![decided]).unwrap())),
        ("holdings", Message::VoteSummary(List::new(vec![held]).unwrap())),
        ("gathered", Message::Aggregate(aggregate)),
    ]
}
