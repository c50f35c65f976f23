//! A random walk through views: proposals, votes, certificates, forgeries, delays and crashes in
//! any order. The [`Model`] checks the validator after each step.
//!
//! The other validators may contradict themselves, but never finalize conflicting blocks. They
//! notarize one block per view, build it on the validator's highest notarization, and finalize
//! only blocks whose notarization ended a view.

use std::time::Duration;

use bitcraps_protocol::block::{Parent, ValidatorIndex, View};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::consensus::{
    Aggregate, Block, Certificate, CompactProposal, Config, Demand, Finalization, Input,
    JournalState, Justification, Message, Notarization, Nullification, Proposal, Quorum, Statement,
    Vote,
};
use bitcraps_protocol::identity::{Context, Epoch};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::Hash;
use bytes::Bytes;

use super::harness::{Harness, INVALID, MOST_STEPS, Outputs, UNWANTED, own_vote};
use super::model::{Defect, Journalled, Model, WALL_CLOCK, voted};
use super::peers::weaken;
use super::{Outcome, epochs, expect, pick, require};
use crate::isolated::rng::{TestRng, shuffle};

const STEPS: usize = 160;

/// The walk ends before votes leave the window of 64 views.
const VIEWS: u64 = 56;

/// The messages and proposals of one validator and view that are certain to be handled.
const BUDGET: (u8, u8) = (10, 3);

type Step<'a> = fn(&mut Walk<'a>) -> Outcome;

struct Walk<'a> {
    it: Harness,
    model: Model,
    rng: &'a mut TestRng,
    /// The block that the others notarize in each view.
    chosen: SortedMap<View, Parent>,
    /// The blocks that the others may finalize.
    finalizable: SortedSet<Parent>,
    spent: SortedMap<(View, ValidatorIndex), (u8, u8)>,
    /// Whether records become durable at once.
    is_disk_fast: bool,
}

pub(super) fn in_first_epoch(rng: &mut TestRng) -> Outcome {
    Walk::new(start(rng)?, rng).run()
}

pub(super) fn in_later_epoch(rng: &mut TestRng) -> Outcome {
    let mut it = start(rng)?;
    it.grow(rng.below(3))?;
    epochs::close(&mut it, rng)?;
    Walk::new(it, rng).run()
}

fn start(rng: &mut TestRng) -> Outcome<Harness> {
    let gathers_from = pick(&[1, 64, 64], rng);
    let config = Config { gathers_from, gathers_early: true, ..Config::default() };
    Harness::with(&[4, 4, 5, 6, 7, 7], config, rng)
}

impl<'a> Walk<'a> {
    fn new(mut it: Harness, rng: &'a mut TestRng) -> Self {
        if it.peers.voters.len() > it.peers.quorum() {
            // This one stays silent.
            it.peers.voters.remove(rng.below(it.peers.voters.len() as u64) as usize);
        }
        let (chosen, finalizable, spent) = Default::default();
        Self { model: Model::new(&it), it, rng, chosen, finalizable, spent, is_disk_fast: true }
    }

    fn run(&mut self) -> Outcome {
        self.crash()?;
        let crashes = pick(&[0, 3, 10], self.rng);
        for _ in self.rng.steps(STEPS) {
            if self.model.view.0 > self.it.peers.base.view.0 + VIEWS {
                break;
            }
            match self.rng.below(100 + crashes) {
                0..10 => self.propose(),
                10..16 => self.sequence(),
                16..22 => self.propose_badly(),
                22..36 => self.notarize(),
                36..46 => self.nullify(),
                46..55 => self.finalize(),
                55..57 if crashes > 0 => self.crash_at_checkpoint(),
                55..57 => self.finalize(),
                57..61 => self.notarize_late(),
                61..63 => self.jump(),
                63..69 => self.deviate(),
                69..77 => self.forge(),
                77..89 => self.wait(),
                89..94 => self.change_demand(),
                94..100 => self.change_disk(),
                _ => self.crash(),
            }?;
        }
        Ok(())
    }

    /// Takes several steps in an order that single draws rarely have.
    fn sequence(&mut self) -> Outcome {
        let steps: &[Step<'a>] = match self.rng.below(4) {
            // Enough good views to end a backoff.
            0 => &[Self::notarize as Step<'a>, Self::finalize].repeat(3),
            // Certificates arrive after the validator has given up.
            1 => &[Self::notarize, Self::time_out, Self::finalize, Self::notarize],
            // A nullification arrives long after the timeout.
            2 => &[Self::time_out, Self::wait, Self::nullify],
            // Nullify votes may state a notarization that arrives after them.
            _ => &[Self::propose, Self::nullify, Self::nullify, Self::notarize_late],
        };
        steps.iter().try_for_each(|step| step(self))
    }

    /// Delivers an input that the model accepts, with everything that follows from it.
    fn give(&mut self, input: Input) -> Outcome<Outputs> {
        let (mut all, mut inputs) = (Outputs::default(), vec![input]);
        for _ in 0..MOST_STEPS {
            let count = if self.is_disk_fast { self.it.journal.len() } else { 0 };
            let Some(input) = inputs.pop().or_else(|| self.it.sync(count)) else {
                self.model.at_rest(&self.it)?;
                return Ok(all);
            };
            self.model.input(&self.it, &input);
            let outputs = self.it.give(input)?;
            self.observe(&outputs)?;
            inputs.extend(self.it.requested_blocks(&outputs));
            all.add(outputs);
        }
        Err("it never comes to rest".into())
    }

    fn observe(&mut self, outputs: &Outputs) -> Outcome {
        require(outputs.blamed().is_empty(), "it blames a neighbour for a valid message")?;
        self.model.outputs(&self.it, outputs)?;
        for (vote, _) in outputs.0.iter().filter_map(own_vote) {
            match (vote.statement, voted(&vote)) {
                (Statement::Notarize { view, .. }, Some(hash))
                    if self.it.peers.leader(view) == vote.voter =>
                {
                    self.chosen.insert(view, Parent { view, hash });
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn receive(&mut self, message: Message) -> Outcome<Outputs> {
        let link = pick(&self.it.links, self.rng);
        self.give(Input::Received { link, message })
    }

    /// Whether the voter's budget allows another message. If so, charges it.
    fn spend(&mut self, vote: &Vote, proposes: bool) -> bool {
        let spent = self.spent.entry((vote.view(), vote.voter)).or_default();
        let after = (spent.0 + 1, spent.1 + u8::from(proposes));
        let is_allowed = after.0 <= BUDGET.0 && after.1 <= BUDGET.1;
        if is_allowed {
            *spent = after;
        }
        is_allowed
    }

    fn vote(&mut self, vote: Vote) -> Outcome {
        if !self.spend(&vote, false) {
            return Ok(());
        }
        let is_stored = vote.view() > self.model.root.view && self.model.has_room_for(&vote);
        let outputs = self.receive(Message::Vote(vote))?;
        require(outputs.relays() || !is_stored, "it does not relay a valid vote")
    }

    /// Delivers the votes of some or all of the others, one by one.
    fn votes(&mut self, vote: impl Fn(&mut Self, ValidatorIndex) -> Vote) -> Outcome {
        let mut voters = self.it.peers.voters.clone();
        shuffle(&mut voters, self.rng);
        if self.rng.below(3) == 0 {
            voters.truncate(self.rng.below(voters.len() as u64) as usize);
        }
        voters.into_iter().try_for_each(|voter| {
            let vote = vote(self, voter);
            self.vote(vote)
        })
    }

    fn is_led_by_peer(&self, view: View) -> bool {
        self.it.peers.voters.contains(&self.it.peers.leader(view))
    }

    /// Returns the block that the others notarize in a view, if its leader makes one.
    fn choose(&mut self, view: View) -> Option<Parent> {
        if !self.chosen.contains_key(&view) && self.is_led_by_peer(view) {
            self.chosen.insert(view, self.it.peers.block(view, self.model.highest).as_parent());
        }
        self.chosen.get(&view).copied()
    }
}

/// Valid messages.
impl Walk<'_> {
    fn propose(&mut self) -> Outcome {
        let view = self.model.view;
        let Some(block) = self.choose(view).filter(|_| self.is_led_by_peer(view)) else {
            return Ok(());
        };
        let Proposal { block, vote } = self.it.peers.proposal(&self.it.peers.blocks[&block.hash]);
        match self.rng.below(5) {
            0 => self.vote(vote),
            _ if !self.spend(&vote, true) => Ok(()),
            1 => {
                let Block { header, justification, .. } = block;
                let compact_proposal = CompactProposal { header, justification, vote };
                self.give(Input::Proposed { link: self.it.links[0], compact_proposal }).map(drop)
            }
            _ => self.receive(Message::Proposal(Proposal { block, vote })).map(drop),
        }
    }

    fn notarize(&mut self) -> Outcome {
        let Some(block) = self.choose(self.model.view) else { return Ok(()) };
        match self.rng.below(4) {
            0 => {
                let message = self.it.peers.notarized(block);
                self.receive(message)?;
            }
            1 => {
                let quorum = Quorum::Notarization(self.it.peers.notarization(block));
                let by = self.it.peers.voters[0];
                let outputs = self.receive(Message::Aggregate(Aggregate { by, quorum }))?;
                require(outputs.relays(), "it does not relay a gathered certificate")?;
            }
            _ => self.votes(|walk, voter| walk.it.peers.notarize(voter, block))?,
        }
        if self.model.highest == block {
            self.finalizable.insert(block);
        }
        Ok(())
    }

    /// Nullifies the view, sometimes with an h that the validator does not hold.
    fn nullify(&mut self) -> Outcome {
        let (view, held) = (self.model.view, self.model.highest.view);
        let stated =
            move |rng: &mut TestRng| if rng.below(5) == 0 { View(view.0 - 1) } else { held };
        if self.rng.below(3) > 0 {
            return self.votes(|walk, voter| {
                walk.it.peers.sign(voter, Statement::Nullify { view, highest: stated(walk.rng) })
            });
        }
        let highest = stated(self.rng);
        let shown = self.chosen.get(&highest).copied();
        let shown = shown.filter(|_| highest > held && self.rng.below(2) == 0);
        let shown = shown.map(|block| self.it.peers.notarization(block));
        let nullification = self.it.peers.nullification(view, highest);
        self.receive(Message::Certificate(Certificate::Nullification(nullification, shown)))
            .map(drop)
    }

    fn finalize(&mut self) -> Outcome {
        self.finalizable.retain(|block| block.view > self.model.root.view);
        let blocks: Vec<Parent> = self.finalizable.iter().copied().collect();
        if blocks.is_empty() {
            return Ok(());
        }
        let block = pick(&blocks, self.rng);
        if self.rng.below(3) == 0 {
            let message = self.it.peers.finalized(block);
            return self.receive(message).map(drop);
        }
        let statement = Statement::Finalize { view: block.view, block: block.hash };
        self.votes(|walk, voter| walk.it.peers.sign(voter, statement))
    }

    /// Delivers the notarization of one of the last views.
    fn notarize_late(&mut self) -> Outcome {
        let earlier = self.chosen.range(..self.model.view).map(|(_, block)| *block);
        let Some(block) = earlier.rev().nth(self.rng.below(2) as usize) else { return Ok(()) };
        let message = self.it.peers.notarized(block);
        self.receive(message).map(drop)
    }

    /// Delivers a certificate or a proposal of a later view.
    fn jump(&mut self) -> Outcome {
        let view = View(self.model.view.0 + 1 + self.rng.below(3));
        match self.choose(view) {
            Some(block) if self.rng.below(2) == 0 => {
                self.finalizable.insert(block);
                let message = self.it.peers.notarized(block);
                self.receive(message).map(drop)
            }
            Some(block) => self.offer(self.it.peers.blocks[&block.hash].clone()),
            None => {
                let message = self.it.peers.nullified(view, self.model.highest.view);
                self.receive(message).map(drop)
            }
        }
    }

    /// Delivers one vote that no quorum shares.
    fn deviate(&mut self) -> Outcome {
        let (voter, hash) = (pick(&self.it.peers.voters, self.rng), Hash(self.rng.bytes32()));
        let (view, highest) = (self.model.view, self.model.highest.view);
        let vote = match self.rng.below(3) {
            0 if voter != self.it.peers.leader(view) => {
                self.it.peers.notarize(voter, Parent { view, hash })
            }
            1 => self.it.peers.sign(voter, Statement::Finalize { view, block: hash }),
            _ => self.it.peers.sign(voter, Statement::Nullify { view, highest }),
        };
        self.vote(vote)
    }

    /// Proposes a block that the others do not notarize: an invalid one, or a second valid one.
    fn propose_badly(&mut self) -> Outcome {
        let (view, tip) = (self.model.view, self.model.highest);
        if !self.is_led_by_peer(view) {
            return Ok(());
        }
        let mut block = self.it.peers.block(view, tip);
        let kind = self.rng.below(14);
        match kind {
            0 => block = self.it.peers.block_with(view, tip, INVALID),
            1 => block = self.it.peers.block_with(view, tip, UNWANTED),
            2 => block.header.time.0 += 1,
            3 => block.header.time.0 -= 1,
            4 => block.header.height.0 += 1,
            5 => block.header.epoch.0 += 1,
            6 => block.header.network.0[0] ^= 1,
            7..11 => {
                let Some((parent, justification)) = self.unjustified(&block) else { return Ok(()) };
                block = self.it.peers.assemble(view, parent, justification, block.body);
                if block.header.height <= self.it.node.finalized().height {
                    // It would be discarded, and not start the view timer.
                    return Ok(());
                }
            }
            _ => return self.offer(block),
        }
        let defect = if kind < 7 { Defect::Invalid } else { Defect::Unjustified };
        self.model.defects.insert(block.hash(), defect);
        let block = self.it.peers.add(block);
        self.offer(block)
    }

    /// Returns a parent with valid certificates that do not allow it (S4).
    fn unjustified(&mut self, valid: &Block) -> Option<(Parent, Justification)> {
        let (peers, view, tip) = (&mut self.it.peers, valid.header.view, valid.header.parent);
        let (base, previous, real) = (peers.base, View(view.0 - 1), valid.justification.clone());
        let older = (tip != base).then(|| peers.header(&tip.hash).parent);
        let skipped = real.skipped.clone();
        Some(match self.rng.below(7) {
            0 => (tip, Justification { skipped: None, ..skipped.map(|_| real)? }),
            1 if tip.view.next() < previous => {
                let skipped = Some(peers.nullification(View(previous.0 - 1), tip.view));
                (tip, Justification { skipped, ..real })
            }
            2 => (older?, Justification { skipped: None, ..peers.justification(view, older?) }),
            3 => (older?, Justification { skipped, ..peers.justification(view, older?) }),
            4 => (Parent { hash: older?.hash, ..tip }, real),
            5 => (tip, Justification { parent: None, ..older.map(|_| real)? }),
            _ => {
                (older.map(|_| Parent { view: base.view, ..tip })?, peers.justification(view, base))
            }
        })
    }

    fn offer(&mut self, block: Block) -> Outcome {
        let proposal = self.it.peers.proposal(&block);
        if self.spend(&proposal.vote, true) {
            self.receive(Message::Proposal(proposal))?;
        }
        Ok(())
    }
}

/// Forgeries. The model does not see them, so they must change nothing.
impl Walk<'_> {
    fn forge(&mut self) -> Outcome {
        let forgery = match self.rng.below(3) {
            0 => self.forged_vote(),
            1 => self.forged_certificate(),
            _ => self.forged_proposal()?,
        };
        let Some((what, message)) = forgery else { return Ok(()) };
        let link = pick(&self.it.links, self.rng);
        let outputs = self.it.give(Input::Received { link, message })?;
        if outputs.blamed() != [link] || outputs.relays() {
            return Err(format!("it does not reject {what}"));
        }
        self.model.outputs(&self.it, &outputs)?;
        self.model.at_rest(&self.it)
    }

    fn forged_vote(&mut self) -> Option<(&'static str, Message)> {
        let (peers, view) = (&self.it.peers, self.model.view);
        let voter = pick(&peers.voters, self.rng);
        let mut vote = peers.sign(voter, Statement::Nullify { view, highest: peers.base.view });
        let real = vote;
        let context = Context { epoch: Epoch(peers.context.epoch.0 ^ 1), ..peers.context };
        let what = match self.rng.below(4) {
            0 => {
                vote.signature.0[0] ^= 1;
                "a vote with a wrong signature"
            }
            1 => {
                vote = vote.statement.sign(voter, peers.key(voter), &context).into_inner();
                "a vote of another epoch"
            }
            2 => {
                vote.voter = ValidatorIndex(peers.keys.len() as u16);
                "a vote of a stranger"
            }
            _ => {
                vote = peers.sign(voter, Statement::Nullify { view, highest: view });
                "a nullify vote whose h is its own view"
            }
        };
        self.spend(&real, false).then_some((what, Message::Vote(vote)))
    }

    fn forged_certificate(&mut self) -> Option<(&'static str, Message)> {
        let (view, highest) = (self.model.view, self.model.highest.view);
        let hash = self.chosen.get(&view).map_or(Hash::default(), |block| block.hash);
        let (peers, by) = (&mut self.it.peers, ValidatorIndex(0));
        let kind = self.rng.below(5);
        let votes = peers.votes(|peers, voter| match kind {
            0 | 1 => peers.notarize(voter, Parent { view, hash }),
            2 => peers.sign(voter, Statement::Finalize { view, block: hash }),
            3 => peers.sign(voter, Statement::Nullify { view, highest }),
            _ => peers.sign(voter, Statement::Nullify { view, highest: view }),
        });
        let votes = if kind < 4 { weaken(votes, self.rng) } else { votes };
        let aggregate = |quorum| Message::Aggregate(Aggregate { by, quorum });
        let notarization = Notarization::forge(view, hash, &votes);
        let message = match kind {
            0 => Message::Certificate(Certificate::Notarization(notarization?)),
            1 => aggregate(Quorum::Notarization(notarization?)),
            2 => aggregate(Quorum::Finalization(Finalization::forge(view, hash, &votes)?)),
            _ => {
                let nullification = Nullification::forge(view, &votes)?;
                Message::Certificate(Certificate::Nullification(nullification, None))
            }
        };
        Some(("an invalid certificate", message))
    }

    fn forged_proposal(&mut self) -> Outcome<Option<(&'static str, Message)>> {
        let (view, tip) = (self.model.view, self.model.highest);
        if !self.is_led_by_peer(view) {
            return Ok(None);
        }
        let block = self.it.peers.block(view, tip);
        let mut proposal = self.it.peers.proposal(&block);
        let (peers, leader) = (&self.it.peers, proposal.vote.voter);
        let what = match self.rng.below(8) {
            0 => {
                proposal.block.body = Bytes::new();
                "a proposal with another body"
            }
            1 => {
                proposal.vote.signature.0[0] ^= 1;
                "a proposal with a wrong signature"
            }
            2 => {
                let other = peers.voters.iter().find(|voter| **voter != leader);
                proposal.vote = peers.notarize(*other.expect("n is 4 or more"), block.as_parent());
                "a proposal of another validator than the leader"
            }
            3 => {
                proposal.vote = peers.notarize(leader, Parent { view, ..tip });
                "a proposal whose vote is for another block"
            }
            4 => {
                let later = Parent { view: view.next(), ..block.as_parent() };
                proposal.vote = peers.notarize(leader, later);
                "a proposal whose vote is for another view"
            }
            kind => {
                let Some(weak) = self.weaken_justification(&block)? else { return Ok(None) };
                if kind == 5 {
                    proposal.block.justification = Justification::default();
                } else {
                    let peers = &self.it.peers;
                    proposal = peers.proposal(&peers.assemble(view, tip, weak, block.body));
                }
                "a proposal with an invalid justification"
            }
        };
        let is_due = self.model.view == view && self.spend(&proposal.vote, true);
        Ok(is_due.then_some((what, Message::Proposal(proposal))))
    }

    /// Returns the block's justification with its last certificate made invalid.
    fn weaken_justification(&mut self, block: &Block) -> Outcome<Option<Justification>> {
        let Justification { mut parent, mut skipped } = block.justification.clone();
        if let Some(real) = skipped {
            // The validator accepts the valid certificate in any case.
            if let Some(parent) = parent.clone() {
                self.receive(Message::Certificate(Certificate::Notarization(parent)))?;
            }
            skipped = Nullification::forge(real.view, &weaken(real.votes().collect(), self.rng));
        } else if let Some(real) = parent {
            let votes = weaken(real.votes().collect(), self.rng);
            parent = Notarization::forge(real.view, real.block, &votes);
        } else {
            return Ok(None);
        }
        Ok(Some(Justification { parent, skipped }))
    }
}

/// Time, the disk and crashes.
impl Walk<'_> {
    fn wait(&mut self) -> Outcome {
        let (timers, millis) = (&self.model.timers, Duration::from_millis);
        let end = match self.rng.below(6) {
            0 | 1 => return self.time_out(),
            2 => timers.idle_end() + millis(2),
            3 => self.it.now + millis(self.rng.below(14_000)),
            _ => self.it.now + millis(self.rng.below(300)),
        };
        self.wait_until(end)
    }

    fn time_out(&mut self) -> Outcome {
        self.wait_until(self.model.timers.view_end() + Duration::from_millis(2))
    }

    fn wait_until(&mut self, end: Time) -> Outcome {
        let end = end.max(self.it.now);
        while self.it.sleep(end) {
            self.give(Input::Tick)?;
        }
        self.model.at_rest(&self.it)
    }

    fn change_demand(&mut self) -> Outcome {
        let demand = Demand { content: self.rng.below(3) == 0, brisk: self.rng.below(2) == 0 };
        self.give(Input::Demand(demand)).map(drop)
    }

    /// Makes some records durable, and draws whether the next ones become durable at once.
    fn change_disk(&mut self) -> Outcome {
        self.is_disk_fast = self.rng.below(2) == 0;
        let count = self.surviving_records();
        let input = self.it.sync(count).unwrap_or(Input::Tick);
        self.give(input).map(drop)
    }

    fn surviving_records(&mut self) -> usize {
        let pending = self.it.journal.len() - self.it.durable;
        self.it.durable + self.rng.below(pending as u64 + 1) as usize
    }

    fn crash(&mut self) -> Outcome {
        let Journalled { view, highest, root, .. } =
            Journalled::of(&self.it, self.it.journal.len());
        let known = (self.model.view, self.model.highest, self.model.root);
        expect("its journal's view, notarization and final block", (view, highest, root), known)?;
        let kept = self.surviving_records();
        let outputs = self.it.restart(kept, JournalState::Known)?;
        let defects = std::mem::take(&mut self.model.defects);
        self.model = Model::new(&self.it);
        self.model.defects = defects;
        self.chosen.split_off(&self.model.view.next());
        self.finalizable.retain(|block| *block == self.model.highest);
        self.spent.clear();
        let clock = WALL_CLOCK.plus_millis(self.it.now.as_micros() / 1_000);
        let resumed = self.observe(&outputs).and_then(|()| self.give(Input::WallClock(clock)));
        resumed
            .and_then(|_| self.check_bodies(kept))
            .map_err(|why| format!("after a restart {why}"))
    }

    /// Crashes after a checkpoint that is written while its highest notarization is not the
    /// certificate of its view.
    fn crash_at_checkpoint(&mut self) -> Outcome {
        self.propose()?;
        self.nullify()?;
        self.notarize_late()?;
        self.finalize()?;
        self.crash()
    }

    /// S5: it still has the blocks that it voted for and that may become final.
    fn check_bodies(&self, records: usize) -> Outcome {
        let (root, votes) = (self.model.root, Journalled::of(&self.it, records).votes);
        let is_lost = votes.iter().any(|(_, vote)| {
            let Statement::Notarize { block, .. } = vote.statement else { return false };
            self.it.peers.descends(block, root.hash) && self.it.node.header(&block).is_none()
        });
        require(!is_lost, "it lacks a block that it has voted for (S5)")
    }
}
