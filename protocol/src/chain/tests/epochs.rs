//! A test chain that runs through epochs, with every validator's part in the dice keys.

use alloc::boxed::Box;

use super::*;
use crate::beacon::generation::{
    Deal, Generation, Participant, Record, RunId, Statement as Said, Step,
};
use crate::collections::SortedSet;
use crate::consensus::{self, Block, Justification, Statement, Vote};
use crate::identity::Context;
use crate::testing::{finalization, notarization};
use crate::wire::{decode, encode, limits};

mod changes;
mod closing;
mod governance;
mod stages;
mod tables;

/// The number of identities. The first four are the validators of epoch 0.
const PEOPLE: usize = 7;
const FOUNDERS: u8 = 4;

/// A chain, with each identity's participation in key generation.
struct Epochs {
    net: TestChain,
    view: View,
    parts: SortedMap<(Epoch, usize), Participant>,
    /// The identities that have ever broken the rules.
    guilty: SortedSet<PeerId>,
    /// The members of every run of the key generation.
    runs: SortedMap<(Epoch, u32), Vec<PeerId>>,
    /// The end with which the epoch was opened, and the block that it stands on.
    opened_by: Option<(BlockHash, Decided)>,
}

/// An action of one identity.
#[derive(Clone, Debug)]
enum Deed {
    /// Proposes that some leave and others join.
    Propose { who: usize, leave: Vec<usize>, join: Vec<usize> },
    /// Approves what this one proposed.
    Approve { who: usize, proposer: usize },
    /// Withdraws its approval of what this one proposed.
    Withdraw { who: usize, proposer: usize },
    /// Breaks the rules, and is accused.
    Cheat { who: usize, how: Offence },
    /// Is accused of what is no offence.
    Slander { who: usize },
    /// So many blocks, while some sleep and some deal badly.
    Blocks { count: usize, asleep: Vec<usize>, cheats: Vec<usize> },
}

fn vote(key: &Keypair, context: &Context, statement: Statement) -> Vote {
    statement.sign(ValidatorIndex(0), key, context).into_inner()
}

fn notarize(view: u64, block: u8) -> Statement {
    Statement::Notarize { view: View(view), block: Hash([block; 32]), time: BlockTime(9) }
}

fn nullify(view: u64, highest: u64) -> Statement {
    Statement::Nullify { view: View(view), highest: View(highest) }
}

fn finalize(view: u64, block: u8) -> Statement {
    Statement::Finalize { view: View(view), block: Hash([block; 32]) }
}

impl Epochs {
    /// In epoch 1 under rules 2, whose dice key is not made yet.
    fn new() -> Self {
        Self::under(rules::RECONFIGURATION)
    }

    /// Like `new`, under these rules.
    fn under(rules: u32) -> Self {
        let mut epochs = Self::at_genesis();
        epochs.net.chain.want_upgrade_to(rules);
        epochs.end_epoch();
        epochs.block();
        epochs
    }

    fn at_genesis() -> Self {
        let players: Vec<Keypair> = (0..PEOPLE).map(|index| validator(index as u8)).collect();
        let founders: Vec<_> = (0..FOUNDERS).map(validator).collect();
        let genesis = GenesisBuilder::new(&founders).fund(&players, CHIPS).time(1_000_000).build();
        Self {
            net: TestChain::of(genesis, founders, players),
            view: View(0),
            parts: SortedMap::new(),
            guilty: SortedSet::new(),
            runs: SortedMap::new(),
            opened_by: None,
        }
    }

    fn reconfiguration(&self) -> &Reconfiguration {
        self.net.state().reconfiguration().unwrap()
    }

    /// The proposer of the change in preparation.
    fn preparing_for(&self) -> PeerId {
        self.reconfiguration().preparing.as_ref().unwrap().proposer
    }

    fn epoch(&self) -> Epoch {
        self.net.state().meta().epoch
    }

    fn context(&self) -> Context {
        Context { network: self.net.chain.network(), epoch: self.epoch() }
    }

    fn peer(&self, who: usize) -> PeerId {
        self.net.players[who].peer()
    }

    fn slot(&mut self) -> Slot {
        self.view = self.view.next();
        Slot { view: self.view, ..self.net.tip.next(1000) }
    }

    /// A closing block becomes final.
    fn end_epoch(&mut self) {
        let slot = self.slot();
        let (header, body) = self.net.propose(self.net.tip, slot);
        let justification = Justification::default();
        let header = Header { justification: justification.hash(), ..header };
        assert_eq!(self.net.chain.check(&header, &body), Ok(()));
        let signers: Vec<PeerId> = match self.net.state().reconfiguration() {
            Some(reconfiguration) => reconfiguration.peers().collect(),
            None => self.net.genesis.validators.iter().map(|card| card.address.peer).collect(),
        };
        let quorum = usize::from(crate::beacon::threshold(signers.len()));
        let key = |peer: &PeerId| self.net.players.iter().find(|key| key.peer() == *peer).unwrap();
        let keys: Vec<_> = signers[..quorum].iter().map(key).cloned().collect();
        let end = Decided {
            block: Block { header, body, justification },
            notarization: notarization(&header, &self.context(), &keys),
            finalization: Some(finalization(&header, &self.context(), &keys)),
        };
        self.opened_by = Some((self.net.tip.hash, end.clone()));
        self.net.chain.end_epoch(end);
    }

    /// A block with everything that is pending, or the end of the epoch.
    fn block(&mut self) {
        if self.net.chain.must_close(&self.net.tip.hash)
            && !self.net.chain.must_open(&self.net.tip.hash)
        {
            self.end_epoch();
        }
        let slot = self.slot();
        let epoch = Epoch(self.epoch().0 + u64::from(self.net.chain.must_open(&self.net.tip.hash)));
        let (header, body) = self.net.propose(self.net.tip, slot);
        self.net.commit(&Header { epoch, ..header }, &body);
        self.check();
    }

    /// Checks the invariants after a block.
    fn check(&mut self) {
        let state = self.net.state();
        assert!(state.conserved());
        let reconfiguration = state.reconfiguration().unwrap();
        assert!((1..=128).contains(&reconfiguration.cards.len()));
        assert!(reconfiguration.marks.keys().all(|marked| reconfiguration.has(marked)));
        assert!(
            reconfiguration.marks.keys().all(|marked| self.guilty.contains(marked)),
            "{reconfiguration:?}"
        );
        let (preparing, next) = (reconfiguration.preparing.as_ref(), state.next_generation());
        if let Some(preparing) = preparing.filter(|_| reconfiguration.rules >= rules::HOSTED) {
            let mut others = state.proposals().filter(|it| it.1.change.hash() != preparing.change);
            assert!(
                others.all(|(_, it)| reconfiguration.lacks(it, None) != (0, vec![])),
                "none can be revived"
            );
        }
        let members = |generation: &Generation| -> Vec<PeerId> {
            generation.members.iter().map(|member| member.peer).collect()
        };
        let prepared = preparing.map(|it| it.cards.iter().map(|card| card.address.peer).collect());
        assert_eq!(prepared, next.map(members), "one preparation at most");
        assert!(prepared.is_none_or(|peers: Vec<_>| (1..=128).contains(&peers.len())));
        for generation in [state.generation(), next].into_iter().flatten() {
            let run = (generation.epoch, generation.version);
            let known = self.runs.entry(run).or_insert_with(|| members(generation));
            assert_eq!(*known, members(generation), "versions are used once");
        }
    }

    /// Lets all identities that are online take part in key generation.
    fn work(&mut self, asleep: &[usize], cheats: &[usize]) {
        for who in (0..PEOPLE).filter(|who| !asleep.contains(who)) {
            while let Some(signed) = self.step(who) {
                let signed = if cheats.contains(&who) { self.spoil(who, signed) } else { signed };
                let _ = self.net.chain.submit_record(signed);
            }
        }
    }

    /// Returns an identity's next key generation record.
    fn step(&mut self, who: usize) -> Option<SignedRecord> {
        let (state, key) = (self.net.state(), &self.net.players[who]);
        for generation in [state.generation(), state.next_generation()].into_iter().flatten() {
            let at = generation.members.iter().position(|member| member.peer == key.peer());
            let Some(at) = at.map(|at| ValidatorIndex(at as u16)) else { continue };
            let join = || Participant::new(self.net.genesis.network(), at, key);
            let part = self.parts.entry((generation.epoch, who)).or_insert_with(join);
            if part.index() != at {
                *part = join();
            }
            let deals = |version, dealer| state.deal_in(generation.epoch, version, dealer);
            loop {
                match part
                    .step(generation, &deals, |kind| self.net.chain.is_said(generation, at, kind))
                {
                    Step::Idle => break,
                    Step::Opened | Step::Share(..) => {}
                    Step::Say(signed) => return Some(signed),
                }
            }
        }
        None
    }

    /// A deal of which one member cannot open its share.
    fn spoil(&mut self, who: usize, signed: SignedRecord) -> SignedRecord {
        let mut record = signed.read().unwrap();
        let Said::Deal(deal) = &mut record.statement else { return signed };
        let mut sealed = deal.sealed.to_vec();
        if let [first, second, ..] = &mut sealed[..] {
            *first = *second;
            self.guilty.insert(self.peer(who));
        }
        deal.sealed = List::new(sealed).unwrap();
        record.sign(&self.net.players[who], self.net.chain.network())
    }

    fn submit(&mut self, who: usize, operation: Operation) -> Result<(), MempoolError> {
        let account = self.net.state().account(&self.peer(who)).unwrap();
        let nonce = Nonce(account.nonce.0 + 1);
        let expires = Height(self.net.tip.slot.height.0 + 5);
        let sender = address(&self.net.players[who]);
        let transaction = Transaction { sender, nonce, expires, operation };
        let signed = transaction.sign(&self.net.players[who], self.net.chain.network());
        self.net.chain.submit(signed).map(|_| ())
    }

    fn accuse(&mut self, who: usize, accusation: Accusation) -> Result<(), MempoolError> {
        let (validator, accusation) = (self.peer(who), Box::new(accusation));
        self.submit((who + 1) % PEOPLE, Operation::Accuse { validator, accusation })
    }

    fn votes(&self, who: usize, context: &Context, votes: [Statement; 2]) -> Accusation {
        let [first, second] = votes.map(|said| vote(&self.net.players[who], context, said));
        let votes = Box::new(consensus::Evidence { first, second });
        Accusation::Votes { epoch: context.epoch, votes }
    }

    /// Returns an identity's deal for a run with four members.
    fn deal(&self, who: usize, version: u32) -> Record {
        let key = &self.net.players[who];
        let (epoch, author) = (self.epoch(), ValidatorIndex(2));
        let run = RunId { network: self.net.chain.network(), epoch, version };
        let receivers = [0, 1, 2, 3].map(|at| card(at).sealing);
        let deal = Box::new(Deal::make(&run, author, &receivers, 3, key));
        Record { epoch, version, author, statement: Said::Deal(deal) }
    }

    fn signed(&self, who: usize, record: Record) -> SignedRecord {
        record.sign(&self.net.players[who], self.net.chain.network())
    }

    /// Proof of an offence that was committed.
    fn proof(&self, who: usize, how: Offence) -> Accusation {
        let mut record = self.deal(who, 70);
        let Said::Deal(deal) = &mut record.statement else { unreachable!("it is a deal") };
        match how {
            Offence::TwoVotes => self.votes(who, &self.context(), [nullify(5, 2), finalize(4, 1)]),
            Offence::TwoDeals => {
                let first = self.signed(who, self.deal(who, 70));
                deal.sealed = List::new(deal.sealed.iter().rev().copied().collect()).unwrap();
                Accusation::TwoDeals { first, second: self.signed(who, record) }
            }
            Offence::BadDeal | Offence::FalseComplaint | Offence::WrongShare => {
                deal.knows_secret = deal.knows_one_time;
                Accusation::BadDeal { deal: self.signed(who, record) }
            }
        }
    }

    /// Accusations of what honest validators do, or others did.
    fn slanders(&self, who: usize) -> Vec<Accusation> {
        let now = self.context();
        let at = |epoch| Context { epoch, ..now };
        let guilty = [notarize(3, 1), notarize(3, 2)];
        let honest = [
            [notarize(3, 1), nullify(3, 2)],
            [notarize(3, 1), finalize(3, 1)],
            [notarize(3, 1), notarize(3, 1)],
            [notarize(3, 1), notarize(4, 2)],
            [nullify(5, 3), finalize(3, 1)],
            [nullify(5, 2), finalize(6, 1)],
        ];
        let mut false_ones: Vec<Accusation> =
            honest.map(|votes| self.votes(who, &now, votes)).into_iter().collect();
        let other = (who + 1) % PEOPLE;
        let elsewhere = Context { network: Hash([4; 32]), ..now };
        false_ones.push(self.votes(other, &now, guilty));
        false_ones.push(self.votes(who, &elsewhere, guilty));
        false_ones.push(self.votes(who, &at(Epoch(now.epoch.0 + 1)), guilty));
        if let Some(long_ago) = now.epoch.0.checked_sub(2) {
            false_ones.push(self.votes(who, &at(Epoch(long_ago)), guilty));
        }
        let deal = |who, version| self.signed(who, self.deal(who, version));
        false_ones.push(Accusation::BadDeal { deal: deal(who, 71) });
        false_ones.push(Accusation::TwoDeals { first: deal(who, 71), second: deal(who, 72) });
        false_ones.push(Accusation::TwoDeals { first: deal(who, 71), second: deal(other, 71) });
        false_ones.push(Accusation::TwoDeals { first: deal(who, 71), second: deal(who, 71) });
        false_ones
    }

    fn execute(&mut self, deed: &Deed) {
        match deed {
            Deed::Propose { who, leave, join } => {
                let leave = leave.iter().map(|who| self.peer(*who)).collect();
                let join = join.iter().map(|who| card(*who as u8)).collect();
                let (leave, join) = (List::new(leave).unwrap(), List::new(join).unwrap());
                let change = Box::new(Change { leave, join, rules: None });
                let _ = self.submit(*who, Operation::Propose { change });
            }
            Deed::Approve { who, proposer } | Deed::Withdraw { who, proposer } => {
                let proposer = self.peer(*proposer);
                let found = self.net.state().proposals().find(|(peer, _)| *peer == proposer);
                let Some(change) = found.map(|(_, it)| it.change.hash()) else { return };
                let operation = match deed {
                    Deed::Approve { .. } => Operation::Approve { proposer, change },
                    _ => Operation::WithdrawApproval { proposer, change },
                };
                let _ = self.submit(*who, operation);
            }
            Deed::Cheat { who, how } => {
                let (peer, proof) = (self.peer(*who), self.proof(*who, *how));
                self.guilty.insert(peer);
                let can_be_marked = self.reconfiguration().can_mark(&peer);
                // V5.
                let sizes = self.net.state().ends().map(|it| it.as_end().unwrap().validators.len());
                let sizes: Vec<_> = sizes.collect();
                let is_small = |epoch: u64| {
                    sizes.get(epoch.saturating_sub(1) as usize).is_some_and(|it| *it < 4)
                };
                let Epoch(epoch) = proof.epoch().unwrap();
                let is_excused = match proof {
                    Accusation::Votes { .. } => is_small(epoch),
                    Accusation::TwoDeals { .. } => {
                        is_small(epoch) || is_small(epoch.saturating_sub(1))
                    }
                    Accusation::BadDeal { .. } => false,
                };
                assert_eq!(self.accuse(*who, proof).is_ok(), can_be_marked && !is_excused);
            }
            Deed::Slander { who } => {
                let can_be_marked = self.reconfiguration().can_mark(&self.peer(*who));
                let why =
                    if can_be_marked { Rejection::NotProved } else { Rejection::NothingToProve };
                for accusation in self.slanders(*who) {
                    let refused = self.accuse(*who, accusation);
                    assert_eq!(refused, Err(MempoolError::Rejected(why.clone())));
                }
                return;
            }
            Deed::Blocks { count, asleep, cheats } => {
                for _ in 0..*count {
                    self.work(asleep, cheats);
                    self.block();
                }
                return;
            }
        }
        self.block();
    }

    /// As many blocks as the validators need to change, if all do their part.
    fn settle(&mut self) {
        let (epoch, mut blocks) = (self.epoch(), 0);
        while self.epoch() == epoch && blocks < 20 {
            self.execute(&Deed::Blocks { count: 1, asleep: vec![], cheats: vec![] });
            blocks += 1;
        }
    }
}
