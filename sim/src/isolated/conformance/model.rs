//! A model of what one validator knows, and so of the votes that it may cast and that it must cast
//! (`protocol/docs/consensus.md`). It sees only valid messages.

use std::time::Duration;

use bitcraps_protocol::block::{BlockHash, Parent, ValidatorIndex, View};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::consensus::{
    Block, Certificate, Entry, Input, Justification, Message, Notarization, Nullification, Output,
    Quorum, Statement, Vote,
};
use bitcraps_protocol::time::{BlockTime, Time};

use super::harness::{Harness, Outputs, own_vote};
use super::timers::Timers;
use super::{Outcome, expect, require};
use crate::oracle::{self, contradict};

/// The wall clock at time zero. The other validators' clocks are far behind it.
pub(super) const WALL_CLOCK: BlockTime = BlockTime(1 << 40);

/// The number of views after which a silent leader is skipped.
const SILENT_VIEWS: u64 = 10;

/// The longest interval between retransmissions, and the shortest for each validator in the set.
const LONGEST_REPEAT: Duration = Duration::from_secs(5);
const REPEAT_EACH: Duration = Duration::from_millis(100);

const ROUNDING: Duration = Duration::from_millis(1);

/// The view of each validator's newest vote.
type LastVotes = SortedMap<ValidatorIndex, View>;

/// A defect of a proposed block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Defect {
    /// Its header or body. It is nullified at once.
    Invalid,
    /// Its justification. The validator need not fetch its parent, so it may wait for the timeout.
    Unjustified,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Notarize,
    Nullify,
    Finalize,
}

/// The journalled state of the current epoch.
#[derive(Debug, Default)]
pub(super) struct Journalled {
    pub(super) view: View,
    pub(super) highest: Parent,
    pub(super) root: Parent,
    /// Own votes, with their positions.
    pub(super) votes: Vec<(usize, Vote)>,
}

/// The knowledge of one process.
#[derive(Debug)]
pub(super) struct Model {
    pub(super) view: View,
    pub(super) highest: Parent,
    pub(super) root: Parent,
    pub(super) timers: Timers,
    pub(super) defects: SortedMap<BlockHash, Defect>,
    /// The newest block with a finalization.
    finalized: Parent,
    notarized: SortedSet<Parent>,
    /// The first vote of each kind.
    votes: SortedMap<(View, Kind, ValidatorIndex), Vote>,
    proposals: SortedMap<View, BlockHash>,
    /// The views that it has left by the certificate of a later one.
    overtaken: SortedSet<View>,
    /// The last votes that it may have stored, and those that it must have stored.
    last_received: LastVotes,
    last_stored: LastVotes,
    /// The last view of each leader that it has left by a nullification.
    last_failed: SortedMap<ValidatorIndex, View>,
    /// The number of views of each leader that it has seen time out.
    timeouts: SortedMap<ValidatorIndex, u32>,
    guilty: SortedSet<ValidatorIndex>,
    accused: SortedSet<ValidatorIndex>,
    /// Own votes, with their positions in the journal.
    cast: Vec<(usize, Vote)>,
    /// Finalize votes that are due.
    due: Vec<Statement>,
    /// When each own vote was last sent, and with which attempt number.
    sent: SortedMap<Statement, (Time, Option<u8>)>,
    /// When it last entered a view, or cast or first sent a vote.
    active: Time,
    /// The view in which the process started. It may or may not store the notarize and nullify
    /// votes of earlier views, depending on the certificates that it has replayed.
    resumed_in: View,
}

impl Journalled {
    /// Reads the whole journal, ignoring checkpoints.
    pub(super) fn of(it: &Harness, records: usize) -> Self {
        let base = it.peers.base;
        let mut state = Self { view: base.view.next(), highest: base, root: base, votes: vec![] };
        let journal = &it.journal[..records];
        let ended = journal.iter().rposition(|entry| matches!(entry, Entry::Ended(_)));
        for (position, entry) in journal.iter().enumerate().skip(ended.unwrap_or(0)) {
            match entry {
                Entry::Certificate(Certificate::Notarization(it)) => state.hold(it),
                Entry::Certificate(Certificate::Nullification(it, _)) => {
                    state.view = state.view.max(it.view.next());
                }
                Entry::Decided(decided) => {
                    state.hold(&decided.notarization);
                    state.root = block_of(&decided.notarization);
                }
                Entry::Vote(vote) => state.votes.push((position, *vote)),
                _ => {}
            }
        }
        state
    }

    fn hold(&mut self, notarization: &Notarization) {
        self.view = self.view.max(notarization.view.next());
        self.highest = self.highest.max(block_of(notarization));
    }
}

/// Inputs.
impl Model {
    /// Returns the model of a process that has just replayed the durable records.
    pub(super) fn new(it: &Harness) -> Self {
        let Journalled { view, highest, root, votes } = Journalled::of(it, it.durable);
        let slot = |(_, vote): &(usize, Vote)| ((vote.view(), kind(vote), vote.voter), *vote);
        let validators = it.peers.keys.len();
        Self {
            view,
            highest,
            root,
            timers: Timers::new(it.now, validators, validators >= it.config.gathers_from),
            defects: SortedMap::new(),
            finalized: root,
            notarized: [highest].into(),
            votes: votes.iter().map(slot).collect(),
            proposals: SortedMap::new(),
            overtaken: SortedSet::new(),
            last_received: SortedMap::new(),
            last_stored: SortedMap::new(),
            last_failed: SortedMap::new(),
            timeouts: SortedMap::new(),
            guilty: SortedSet::new(),
            accused: SortedSet::new(),
            cast: votes,
            due: Vec::new(),
            sent: SortedMap::new(),
            active: it.now,
            resumed_in: view,
        }
    }

    /// Applies an input before the validator handles it.
    pub(super) fn input(&mut self, it: &Harness, input: &Input) {
        match input {
            Input::Received { message, .. } => self.message(it, message),
            Input::Proposed { compact_proposal, .. } => {
                self.justification(it, &compact_proposal.justification);
                self.vote(it, compact_proposal.vote);
            }
            Input::Persisted(_) => {
                let is_new = |(position, vote): &&(usize, Vote)| {
                    *position < it.durable && !self.sent.contains_key(&vote.statement)
                };
                let new: Vec<_> = self.cast.iter().filter(is_new).copied().collect();
                new.into_iter().for_each(|(_, vote)| self.vote(it, vote));
            }
            Input::Demand(demand) => self.timers.demand = *demand,
            _ => {}
        }
        if self.timers.demand.content || self.proposal().is_some() && self.may_notarize() {
            self.timers.start(it.now);
        }
    }

    /// Whether the validator has this vote, or would store it.
    pub(super) fn has_room_for(&self, vote: &Vote) -> bool {
        self.votes.get(&(vote.view(), kind(vote), vote.voter)).is_none_or(|first| first == vote)
    }

    fn message(&mut self, it: &Harness, message: &Message) {
        match message {
            Message::Vote(vote) => self.vote(it, *vote),
            Message::Proposal(proposal) => {
                let block = &proposal.block;
                self.justification(it, &block.justification);
                self.proposals.entry(block.header.view).or_insert(block.hash());
                self.vote(it, proposal.vote);
            }
            Message::Block(block) => {
                self.justification(it, &block.justification);
                let view = block.header.view;
                if self.signed_by_leader(it, view) == Some(block.hash()) {
                    self.proposals.entry(view).or_insert(block.hash());
                }
            }
            Message::Certificate(Certificate::Notarization(notarization)) => {
                self.notarization(it, notarization);
            }
            Message::Certificate(Certificate::Nullification(nullification, highest)) => {
                highest.iter().for_each(|highest| self.notarization(it, highest));
                self.nullification(it, nullification);
            }
            Message::Aggregate(aggregate) => match &aggregate.quorum {
                Quorum::Notarization(notarization) => self.notarization(it, notarization),
                Quorum::Finalization(finalization) => {
                    finalization.votes().for_each(|vote| _ = self.store(vote));
                    let block = Parent { view: finalization.view, hash: finalization.block };
                    self.finalized = self.finalized.max(block);
                }
            },
            _ => {}
        }
    }

    fn justification(&mut self, it: &Harness, justification: &Justification) {
        justification.parent.iter().for_each(|parent| self.notarization(it, parent));
        justification.skipped.iter().for_each(|skipped| self.nullification(it, skipped));
    }

    fn notarization(&mut self, it: &Harness, notarization: &Notarization) {
        notarization.votes().for_each(|vote| _ = self.store(vote));
        self.hold(it, block_of(notarization));
    }

    fn nullification(&mut self, it: &Harness, nullification: &Nullification) {
        nullification.votes().for_each(|vote| _ = self.store(vote));
        if oracle::highest(nullification) <= self.highest.view.0 {
            self.end_view(it, nullification.view, false);
        }
    }

    fn vote(&mut self, it: &Harness, vote: Vote) {
        if self.store(vote) {
            self.count(it, vote.view());
        }
    }

    /// Returns whether the vote is the first of its kind.
    fn store(&mut self, vote: Vote) -> bool {
        let (view, voter) = (vote.view(), vote.voter);
        let last = self.last_received.entry(voter).or_default();
        *last = view.max(*last);
        if view <= self.root.view || view < self.resumed_in && kind(&vote) != Kind::Finalize {
            return false;
        }
        let last = self.last_stored.entry(voter).or_default();
        *last = view.max(*last);
        let mut earlier = self.votes.values().filter(|earlier| earlier.voter == voter);
        if earlier.any(|earlier| contradict(&earlier.statement, &vote.statement)) {
            self.guilty.insert(voter);
        }
        let is_new = !self.votes.contains_key(&(view, kind(&vote), voter));
        self.votes.entry((view, kind(&vote), voter)).or_insert(vote);
        is_new
    }

    /// Forms the certificates for which a view has enough votes.
    fn count(&mut self, it: &Harness, view: View) {
        let quorum = it.peers.quorum();
        let of_quorum = |model: &Self, kind| {
            let blocks = || model.votes_of(view, kind).filter_map(voted);
            let hash = blocks().find(|hash| blocks().filter(|it| it == hash).count() >= quorum)?;
            Some(Parent { view, hash })
        };
        // S2: a nullify vote counts only with the notarization that it names.
        let counts = |vote: &&Vote| match vote.statement {
            Statement::Nullify { highest, .. } => highest <= self.highest.view,
            Statement::Notarize { .. } | Statement::Finalize { .. } => false,
        };
        let is_nullified = self.votes_of(view, Kind::Nullify).filter(counts).count() >= quorum;
        if let Some(block) = of_quorum(self, Kind::Notarize)
            && !self.notarized.contains(&block)
        {
            self.hold(it, block);
        }
        if is_nullified {
            self.end_view(it, view, false);
        }
        self.finalized = self.finalized.max(of_quorum(self, Kind::Finalize).unwrap_or_default());
    }

    /// Accepts the notarization of a block.
    fn hold(&mut self, it: &Harness, block: Parent) {
        if block.view <= self.root.view {
            return;
        }
        self.notarized.insert(block);
        self.highest = self.highest.max(block);
        let finalize = Statement::Finalize { view: block.view, block: block.hash };
        let is_open = block.view >= self.view || self.overtaken.contains(&block.view);
        if is_open && self.finalized.view < block.view && self.is_consistent(&finalize) {
            self.due.push(finalize);
        }
        self.end_view(it, block.view, true);
        let waiting = self.votes.keys().map(|(view, ..)| *view).filter(|view| *view >= self.view);
        waiting.collect::<SortedSet<_>>().into_iter().for_each(|view| self.count(it, view));
    }

    fn end_view(&mut self, it: &Harness, view: View, has_succeeded: bool) {
        let leader = it.peers.leader(view);
        // The validator may also find evidence in old votes that it does not have to keep.
        let has_equivocated = self.guilty.contains(&leader) || self.accused.contains(&leader);
        let counts = self.timers.is_half_over(it.now) || has_equivocated;
        if view == self.view && !has_succeeded && counts {
            *self.timeouts.entry(leader).or_default() += 1;
        }
        if view >= self.view {
            let has_block = self.proposals.get(&view) == Some(&self.highest.hash)
                || it.node.header(&self.highest.hash).is_some();
            let lags = !has_block || self.finalized.view > self.root.view;
            self.timers.end_view(it.now, it.peers.leader(self.view), has_succeeded, lags);
            self.overtaken.extend((self.view.0..view.0).map(View));
            (self.view, self.active) = (view.next(), it.now);
            self.last_failed.extend((!has_succeeded).then(|| (it.peers.leader(view), view)));
        }
    }
}

/// Safety checks of the validator's outputs.
impl Model {
    pub(super) fn outputs(&mut self, it: &Harness, outputs: &Outputs) -> Outcome {
        for output in &outputs.0 {
            if let Some((vote, attempt)) = own_vote(output) {
                self.check_sent(it, vote, attempt)?;
            }
            match output {
                Output::Persist(position, Entry::Vote(vote)) => {
                    let position = position.0 as usize;
                    let checked = self.check_cast(it, position, vote);
                    checked.map_err(|why| format!("it casts {:?}, but {why}", vote.statement))?;
                    self.cast.push((position, *vote));
                    self.active = it.now;
                }
                Output::Decide(block, _) => self.check_final(it, block)?,
                Output::Accuse(evidence) => {
                    let (first, second) = (evidence.first, evidence.second);
                    let is_proof = first.voter == second.voter
                        && contradict(&first.statement, &second.statement);
                    require(is_proof, "its evidence proves nothing")?;
                    require(self.accused.insert(first.voter), "it reports a validator twice")?;
                }
                Output::Forgotten => return Err("it has forgotten one of its votes".into()),
                _ => {}
            }
        }
        Ok(())
    }

    fn check_cast(&mut self, it: &Harness, position: usize, vote: &Vote) -> Outcome {
        require(*vote == it.peers.sign(it.peers.own, vote.statement), "its signature is wrong")?;
        require(
            self.is_consistent(&vote.statement),
            "that conflicts with an earlier vote (S1-S3)",
        )?;
        let journalled = Journalled::of(it, position);
        match vote.statement {
            Statement::Notarize { view, block, time } => {
                require(view == self.view && self.may_notarize(), "it has left that view (S1)")?;
                let clock = WALL_CLOCK.plus_millis(it.now.as_micros() / 1_000);
                require(time.0.abs_diff(clock.0) <= 1, "that is not the time of its clock")?;
                let is_stored = it.journal[..position]
                    .iter()
                    .rev()
                    .any(|entry| matches!(entry, Entry::Block(it) if it.hash() == block));
                require(is_stored, "the block is not in its journal (S5)")?;
                self.timers.start(it.now);
                if it.peers.leader(view) == vote.voter {
                    return self.check_own_block(it, &it.peers.blocks[&block]);
                }
                require(self.proposal() == Some(block), "that is not the leader's first proposal")?;
                require(!self.defects.contains_key(&block), "the block is invalid (S4)")
            }
            Statement::Nullify { view, highest } => {
                expect("its view and h are (S2)", (view, highest), (self.view, self.highest.view))?;
                require(journalled.highest == self.highest, "h is not in its journal (S5)")?;
                let has_reason = it.now + ROUNDING >= self.timers.view_end()
                    || self.defect().is_some()
                    || self.has_leader_given_up(it)
                    || self.have_others_given_up(it)
                    || self.may_be_on_probation(it)
                    || self.is_leader_absent(it, &self.last_stored, &self.last_received);
                require(has_reason, "the view has not timed out, and its leader is not at fault")
            }
            Statement::Finalize { view, block } => {
                let block = Parent { view, hash: block };
                require(self.notarized.contains(&block), "it has no notarization (S3)")?;
                require(journalled.highest >= block, "the notarization is not journalled (S5)")
            }
        }
    }

    fn check_own_block(&self, it: &Harness, block: &Block) -> Outcome {
        let is_due = self.timers.demand.content || it.now + ROUNDING >= self.timers.idle_end();
        require(is_due, "there is nothing to order yet")?;
        let Justification { parent, skipped } = &block.justification;
        let (tip, previous) = (self.highest, View(self.view.0 - 1));
        let is_justified = parent.as_ref().map_or(it.peers.base, block_of) == tip
            && skipped.as_ref().map(|it| it.view) == (tip.view < previous).then_some(previous)
            && skipped.iter().all(|it| oracle::highest(it) <= tip.view.0);
        require(is_justified, "its block is not justified on its highest notarization (S4)")?;
        let (justification, body) = (block.justification.clone(), block.body.clone());
        let expected = it.peers.assemble(self.view, tip, justification, body);
        expect("its header is", block.header, expected.header)
    }

    fn check_sent(&mut self, it: &Harness, vote: Vote, attempt: Option<u8>) -> Outcome {
        let is_durable = self.cast.iter().any(|(at, cast)| *cast == vote && *at < it.durable);
        require(is_durable, "it sends a vote that is not durable (S5)")?;
        match self.sent.insert(vote.statement, (it.now, attempt)) {
            Some((at, before @ Some(_))) => {
                require(attempt != before, "it repeats a vote with the same attempt number")?;
                let pause = REPEAT_EACH * it.peers.keys.len() as u32;
                require(it.now.since(at) >= pause, "it repeats a vote within n × 100 ms")
            }
            Some((at, None)) => {
                let has_several_gatherers = matches!(vote.statement, Statement::Nullify { .. });
                let is_repeated = at < it.now || !has_several_gatherers;
                require(attempt.is_some() || !is_repeated, "it does not broadcast a repeated vote")
            }
            None => {
                self.active = it.now;
                Ok(())
            }
        }
    }

    fn check_final(&mut self, it: &Harness, block: &Block) -> Outcome {
        expect("the parent of a final block", block.header.parent.hash, self.root.hash)?;
        let is_final = it.peers.descends(self.finalized.hash, block.hash());
        require(is_final, "it reports a block as final that no quorum has finalized")?;
        require(it.has_due_checkpoint(block.header.height), "it omits a checkpoint")?;
        self.root = block.as_parent();
        let later_views = self.view.0.saturating_sub(self.root.view.0 + 1);
        self.timers.finalize(it.peers.leader(self.root.view), later_views as u32);
        self.votes.retain(|(view, ..), _| *view > self.root.view);
        Ok(())
    }
}

/// Liveness checks of the validator.
impl Model {
    /// Checks the validator once it has handled all inputs and got all blocks that it requested.
    pub(super) fn at_rest(&mut self, it: &Harness) -> Outcome {
        expect("its view", it.node.view(), self.view)?;
        expect("its highest notarization", it.node.tip(), self.highest)?;
        expect("its final block", it.node.finalized().view, self.finalized.view)?;
        if let Some(guilty) = self.guilty.difference(&self.accused).next() {
            return Err(format!("it has conflicting votes of {guilty}, but reports no evidence"));
        }
        for statement in std::mem::take(&mut self.due) {
            let is_cast = self.cast.iter().any(|(_, vote)| vote.statement == statement);
            require(is_cast, &format!("it does not cast {statement:?} in view {}", self.view))?;
        }
        if let Some(why) = self.reason_to_nullify(it).filter(|_| !self.has_cast(Kind::Nullify)) {
            return Err(format!("it does not nullify view {}, although {why}", self.view));
        }
        if let Some(why) = self.reason_to_notarize(it).filter(|_| self.may_notarize()) {
            return Err(format!("it does not vote in view {}, although {why}", self.view));
        }
        self.check_retransmission(it)
    }

    fn reason_to_nullify(&self, it: &Harness) -> Option<&'static str> {
        let is_absent = self.is_leader_absent(it, &self.last_received, &self.last_stored);
        let is_invalid = self.defect() == Some(Defect::Invalid) && self.may_notarize();
        let reasons = [
            (it.now >= self.timers.view_end() + ROUNDING, "it has timed out"),
            (is_invalid, "the proposal is invalid"),
            (self.has_leader_given_up(it), "its leader has"),
            (self.have_others_given_up(it), "f + 1 validators have"),
            (is_absent, "its leader has been silent for ten views or since its failed one"),
        ];
        reasons.into_iter().find_map(|(holds, why)| holds.then_some(why))
    }

    fn reason_to_notarize(&self, it: &Harness) -> Option<&'static str> {
        if it.leads() {
            let is_due = self.timers.demand.content || it.now >= self.timers.idle_end() + ROUNDING;
            return is_due.then_some("it leads and its block is due");
        }
        if self.proposal().is_some() {
            return self.defect().is_none().then_some("it has a valid proposal");
        }
        // A replayed block is not requested again.
        let is_missing = self.signed_by_leader(it, self.view).is_some_and(|hash| {
            it.node.header(&hash).is_none() && it.peers.blocks.contains_key(&hash)
        });
        is_missing.then_some("it could request the block that the leader has voted for")
    }

    fn check_retransmission(&self, it: &Harness) -> Outcome {
        let longest = LONGEST_REPEAT + REPEAT_EACH * it.peers.keys.len() as u32 + ROUNDING;
        let is_needed = |vote: &Vote| match kind(vote) {
            Kind::Notarize | Kind::Nullify => vote.view() == self.view,
            Kind::Finalize => vote.view() > self.root.view,
        };
        for (_, vote) in self.cast.iter().filter(|(at, vote)| *at < it.durable && is_needed(vote)) {
            let sent = self.sent.get(&vote.statement).map(|(at, _)| self.active.max(*at));
            if sent.is_none_or(|at| it.now.since(at) > longest) {
                return Err(format!("it waits, and does not send or repeat {:?}", vote.statement));
            }
        }
        Ok(())
    }
}

/// Conditions.
impl Model {
    fn votes_of(&self, view: View, kind: Kind) -> impl Iterator<Item = &Vote> {
        let voters = (view, kind, ValidatorIndex(0))..=(view, kind, ValidatorIndex(u16::MAX));
        self.votes.range(voters).map(|(_, vote)| vote)
    }

    fn signed_by_leader(&self, it: &Harness, view: View) -> Option<BlockHash> {
        self.votes.get(&(view, Kind::Notarize, it.peers.leader(view))).and_then(voted)
    }

    fn proposal(&self) -> Option<BlockHash> {
        self.proposals.get(&self.view).copied()
    }

    fn defect(&self) -> Option<Defect> {
        self.defects.get(&self.proposal()?).copied()
    }

    fn has_cast(&self, wanted: Kind) -> bool {
        self.cast.iter().any(|(_, vote)| (vote.view(), kind(vote)) == (self.view, wanted))
    }

    fn is_consistent(&self, statement: &Statement) -> bool {
        let mut cast = self.cast.iter().map(|(_, vote)| &vote.statement);
        !cast.any(|earlier| earlier == statement || contradict(earlier, statement))
    }

    fn may_notarize(&self) -> bool {
        self.cast.iter().all(|(_, vote)| vote.view() < self.view)
    }

    fn has_leader_given_up(&self, it: &Harness) -> bool {
        self.votes.contains_key(&(self.view, Kind::Nullify, it.peers.leader(self.view)))
    }

    fn have_others_given_up(&self, it: &Harness) -> bool {
        let faults = (it.peers.keys.len() - 1) / 3;
        faults > 0 && self.votes_of(self.view, Kind::Nullify).count() > faults
    }

    /// L2, L4 and L5, without the length of a probation, which calm runs check.
    fn may_be_on_probation(&self, it: &Harness) -> bool {
        let leader = it.peers.leader(self.view);
        let needed = if self.accused.contains(&leader) { 1 } else { 2 };
        let validators = it.peers.keys.len() as u64;
        self.timeouts.get(&leader) >= Some(&needed)
            && validators >= 4
            && self.view.0 <= self.root.view.0 + validators
    }

    /// Whether the leader is silent while a quorum is active, each by its record of the last
    /// votes.
    fn is_leader_absent(&self, it: &Harness, of_leader: &LastVotes, of_all: &LastVotes) -> bool {
        let is_active = |votes: &LastVotes, validator| {
            let last = votes.get(&validator).copied().unwrap_or_default().max(it.peers.base.view);
            self.view.0 <= last.0 + SILENT_VIEWS && self.last_failed.get(&validator) <= Some(&last)
        };
        let all = (0..it.peers.keys.len() as u16).map(ValidatorIndex);
        !it.leads()
            && !is_active(of_leader, it.peers.leader(self.view))
            && all.filter(|validator| is_active(of_all, *validator)).count() >= it.peers.quorum()
    }
}

const fn kind(vote: &Vote) -> Kind {
    match vote.statement {
        Statement::Notarize { .. } => Kind::Notarize,
        Statement::Nullify { .. } => Kind::Nullify,
        Statement::Finalize { .. } => Kind::Finalize,
    }
}

pub(super) const fn voted(vote: &Vote) -> Option<BlockHash> {
    match vote.statement {
        Statement::Notarize { block, .. } | Statement::Finalize { block, .. } => Some(block),
        Statement::Nullify { .. } => None,
    }
}

const fn block_of(notarization: &Notarization) -> Parent {
    Parent { view: notarization.view, hash: notarization.block }
}
