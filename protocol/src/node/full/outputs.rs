//! What consensus and the beacons put out, and which machine or driver action takes it.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use crate::beacon::{self, Coin, CoinProof, DiceKeyId};
use crate::block::{BlockHash, Header, View};
use crate::chain::{Body, Slot};
use crate::consensus::{self, Block, Demand, Finalization, Message, Proposal, Statement, Voters};
use crate::event::{Action, Notice, RecordKey, Response, Suspicion};
use crate::hooks::Flaw;
use crate::identity::PeerId;
use crate::mesh::{self, Attempt};
use crate::node::common::packet::{self, Agreement, Packet};
#[cfg(feature = "simulation")]
use crate::node::simulated::Variant as _;
use crate::node::{Node, OFFER_INTERVAL};

/// The longest timer for a change of demand. Deadlines can lie too far ahead to add up.
const LONGEST_SLEEP: Duration = Duration::from_secs(3600);

impl Node {
    pub(crate) fn on_consensus(&mut self, output: consensus::Output) {
        match output {
            // It may have stopped because it does not know the rules by which to do this.
            consensus::Output::Build { .. } | consensus::Output::Validate(_)
                if self.halted.is_some() => {}
            consensus::Output::Persist(position, entry) => {
                if let consensus::Entry::Decided(decided) = &entry {
                    self.snapshots.note(decided);
                }
                self.actions.push_back(Action::Persist { position, record: entry.into() });
            }
            consensus::Output::Broadcast { message, attempt } => {
                let packet = Packet::of_agreement(self.epoch(), self.attach(message));
                self.broadcast(&packet, Attempt(attempt));
            }
            consensus::Output::Send { link, message } => {
                self.tell_in_epoch(link, self.epoch(), message);
            }
            consensus::Output::Hand { link, vote } => {
                let agreement = self.attach(Message::Vote(vote));
                self.unicast(link, &Packet::of_agreement(self.epoch(), agreement));
            }
            consensus::Output::SendIn { link, epoch, message } => {
                self.tell_in_epoch(link, epoch, message);
            }
            consensus::Output::Ended(end) => self.on_ended(*end),
            consensus::Output::Relay => self.relay(),
            consensus::Output::Blame { link, fault } => self.penalise_member(link, fault),
            consensus::Output::Build { parent, view, height, time, empty } => {
                let coins = self.coins.values().map(|(_, proof)| proof.clone()).collect();
                let slot = Slot { view, height, time };
                self.chain.set_clock(self.wall_clock());
                let built = self.chain.build(&parent, slot, coins, empty);
                let (body, commitments) = built.expect("consensus builds on what was executed");
                let input = consensus::Input::Built { parent, body, commitments };
                #[cfg(feature = "simulation")]
                let Some(input) = self.hold_block(view, input) else { return };
                self.consensus.handle(self.now, input);
            }
            consensus::Output::Validate(block) => self.validate(&block),
            consensus::Output::Load(height) => {
                self.actions.push_back(Action::Load { key: RecordKey::Block(height) });
            }
            consensus::Output::Decide(block, finalization) => {
                self.decide(&block, finalization.as_ref());
            }
            consensus::Output::Accuse(evidence) => {
                let peer = self.validator(evidence.validator());
                self.on_equivocation(evidence);
                self.suspect(Suspicion::Equivocation, peer, Response::Recorded);
            }
            consensus::Output::Suspect { validator, suspicion } => {
                let peer = self.validator(validator);
                self.suspect(suspicion, peer, Response::Ignored);
            }
            consensus::Output::Entered(view) => {
                self.tell_beacons(beacon::Input::Entered { view });
                let series = packet::views(self.epoch());
                let past = mesh::Input::Past { series, below: view.0.saturating_sub(1) };
                self.mesh.handle(self.now, past);
                self.notify(Notice::Entered { view });
            }
            consensus::Output::Forgotten => {
                let reason = self.consensus.abstains().unwrap_or_default();
                self.notify(Notice::Abstains { reason });
            }
            consensus::Output::Halt(reason) => self.halt(reason),
        }
    }

    /// Executes a block and gives consensus the verdict. A leader's own block takes the same path.
    fn validate(&mut self, block: &Block) {
        let hash = block.hash();
        let verdict = self.chain.check(&block.header, &block.body);
        #[cfg(feature = "simulation")]
        verdict.as_ref().err().into_iter().for_each(|why| why.count(&self.hooks.coverage));
        self.learn_coins();
        match &verdict {
            Ok(()) if !self.chain.supports(block) => {
                self.consensus.handle(self.now, consensus::Input::Unwanted(hash));
            }
            Err(invalid) if self.consensus.is_candidate(&hash) => {
                self.chain.drop_invalid_record(&block.body, invalid);
                self.note_build_failure(block.header.view, invalid);
            }
            Ok(()) | Err(_) => {}
        }
        let input = consensus::Input::Validated { block: hash, valid: verdict.is_ok() };
        self.consensus.handle(self.now, input);
    }

    pub(crate) fn halt(&mut self, reason: String) {
        self.halted = Some(reason.clone());
        self.notify(Notice::Halted { reason });
    }

    fn suspect(&mut self, suspicion: Suspicion, peer: Option<PeerId>, response: Response) {
        let severity = suspicion.severity();
        self.notify(Notice::Suspicious { suspicion, peer, severity, response });
    }

    /// R1: this node's finalize vote for a block with rolls carries its share of the coin.
    fn attach(&mut self, message: Message) -> Agreement {
        if self.hooks.has(Flaw::ShareOnNotarize)
            && let Message::Vote(vote) | Message::Proposal(Proposal { vote, .. }) = &message
            && let Statement::Notarize { view, block, .. } = vote.statement
        {
            self.share_early(view, block);
        }
        if let Message::Vote(vote) = &message
            && let Statement::Finalize { view, block } = vote.statement
            && let Some(header) = self.consensus.header(&block)
            && header.commitments.has_rolls
        {
            let by_height = self.hooks.has(Flaw::CoinByHeight);
            let view = if by_height { View(header.height.0) } else { view };
            if let Some((key, share)) = self.vote_for_rolls(view, &block) {
                return Agreement::Finalize { vote: *vote, key, share };
            }
        }
        Agreement::Consensus(message)
    }

    /// The effect of [`Flaw::ShareOnNotarize`].
    fn share_early(&mut self, view: View, block: BlockHash) {
        let has_rolls = |header: &Header| header.commitments.has_rolls;
        if self.consensus.header(&block).is_some_and(has_rolls)
            && let Some(index) = self.consensus.index()
            && let Some((key, share)) = self.vote_for_rolls(view, &block)
        {
            self.broadcast(&Packet::Share { view, key, index, share }, Attempt::default());
        }
    }

    pub(crate) fn on_beacon(&mut self, key: DiceKeyId, output: beacon::Output) {
        match output {
            beacon::Output::Release { view, share } => {
                if let Some(index) = self.consensus.index() {
                    let packet = Packet::Share { view, key, index, share };
                    self.broadcast(&packet, Attempt::default());
                }
            }
            beacon::Output::Known { proof, coin } => {
                self.chain.learn_coin(key, proof.view, coin);
                self.take_coin(proof, coin);
            }
            beacon::Output::Blame { link, fault } => self.penalise_member(link, fault),
            beacon::Output::Ask { view, times } => {
                let held = self.known_shares(key, view).into_iter().map(|(index, _)| index);
                let held = Voters::of(held);
                for link in self.to_ask(view, times) {
                    self.unicast(link, &Packet::AskShares { view, key, held: held.clone() });
                }
            }
        }
    }

    /// Takes the coins that this node has first seen in a proposed block: with gathered votes, their
    /// shares went to its leader alone.
    fn learn_coins(&mut self) {
        for (key, proof, coin) in self.chain.take_coins() {
            if !self.coins.contains_key(&proof.view) {
                self.tell_beacon(key, beacon::Input::Learned { view: proof.view });
                self.take_coin(proof, coin);
            }
        }
    }

    fn take_coin(&mut self, proof: CoinProof, coin: Coin) {
        let view = proof.view;
        self.coins.insert(view, (coin, proof));
        self.to_follow = true;
        if self.rolling.contains_key(&view) {
            self.show_dice(view);
        }
    }

    /// A block is final: executes it on the chain, and tells the machines and people who wait for it.
    fn decide(&mut self, block: &Arc<Block>, finalization: Option<&Finalization>) {
        let hash = block.hash();
        let finalized = self.chain.finalize(&hash);
        self.to_follow = true;
        self.offer_pause = OFFER_INTERVAL;
        self.snapshots.keep_state(&hash, self.chain.state());
        self.rolls.note(&block.header, &block.body, finalization, self.chain.state());
        self.recent.note(&block.header, finalization);
        self.note_sponsors(block);
        let body = Body::decode(&block.body).expect("a final block was executed here");
        self.settled.note(block.header.height, body.to_leaves());
        let effects = finalized.effects;
        if effects.key_generation {
            self.tell_validators();
            self.expect_work();
        }
        for dealer in effects.excluded {
            self.accuse(dealer, "dealt a share that does not fit");
        }
        let series = packet::final_views(block.header.epoch);
        let past = mesh::Input::Past { series, below: block.header.view.0 };
        self.mesh.handle(self.now, past);
        self.notify(Notice::Finalized {
            height: block.header.height,
            view: block.header.view,
            hash,
            time: block.header.time,
            transactions: effects.executed.len() as u32,
        });
        let mut ended = Vec::new();
        for (id, _, table) in effects.executed {
            self.report_final(&id);
            if let Some(table) = table {
                self.count_opening(table);
            }
            if self.commands.remove(&id) {
                self.notify(Notice::Done { id, height: block.header.height, table });
            }
            ended.push(id);
        }
        ended.extend(finalized.dropped.iter().map(|(id, _)| *id));
        self.failed(finalized.dropped);
        ended.iter().for_each(|id| self.end_withdrawal(id));
        let stuck = self.chain.evict_stuck();
        self.report_evicted(stuck);
        for (table, round, dice) in effects.settled {
            self.notify(Notice::Settled { table, round, dice });
        }
        if !self.proofs.is_empty() {
            self.submit_proofs();
        }
    }

    /// Tells the beacons which final rolls wait for their coin, and shows the dice that are known.
    pub(crate) fn follow_rolls(&mut self) {
        self.to_follow = false;
        let pending = self.pending();
        if pending != self.rolling {
            // A beacon that only settled rolls needed is dropped next time.
            self.to_follow = true;
            let before = core::mem::replace(&mut self.rolling, pending.clone());
            for (view, key) in before.iter().filter(|(view, _)| !pending.contains_key(view)) {
                self.tell_beacon(*key, beacon::Input::Recorded { view: *view });
            }
            for (view, key) in pending.into_iter().filter(|(view, _)| !before.contains_key(view)) {
                self.tell_beacon(key, beacon::Input::Final { view });
                self.show_dice(view);
            }
            self.drain();
        }
        let finalized = self.consensus.finalized().view;
        let rolling = &self.rolling;
        self.coins.retain(|view, _| *view > finalized || rolling.contains_key(view));
    }

    fn show_dice(&mut self, view: View) {
        let notices: Vec<Notice> = self.dice(view).collect();
        notices.into_iter().for_each(|notice| self.notify(notice));
    }

    /// What waits to be ordered on the tip. Also notes when time alone may change that.
    pub(crate) fn measure_demand(&mut self) -> Demand {
        self.demand_due = None;
        let tip = self.consensus.tip().hash;
        if !self.consensus.tip_is_executed() || !self.chain.knows(&tip) {
            return Demand::default();
        }
        let clock = self.wall_clock();
        let coin = !self.coins.is_empty()
            && self.chain.unrecorded(&tip).iter().any(|view| self.coins.contains_key(view));
        let content = self.chain.has_content(&tip, clock) || coin;
        if let Some(due) = self.chain.next_check(&tip).filter(|due| *due > clock) {
            let wait = Duration::from_millis(due.0 - clock.0).min(LONGEST_SLEEP);
            self.demand_due = Some(self.now + wait);
        }
        Demand { content, brisk: self.chain.is_brisk(&tip) }
    }
}
