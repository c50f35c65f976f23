//! Chains whose validators change and are accused, whatever anybody proposes, approves and proves.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;

use proptest::prelude::*;

use super::*;
use crate::beacon::generation::{
    Deal, Generation, Participant, Record, RunId, Statement as Said, Step,
};
use crate::consensus::{self, Block, Justification, Statement, Vote};
use crate::identity::Context;
use crate::wire::{decode, encode, limits};

mod governance;

/// Everybody in these worlds: the first four validate in epoch 0.
const PEOPLE: usize = 7;
const FOUNDERS: u8 = 4;

/// A chain, and everybody's part in its dice keys.
struct Epochs {
    net: Net,
    chain: Chain,
    tip: Tip,
    view: View,
    parts: BTreeMap<(Epoch, usize), Participant>,
    /// Who has ever broken the rules.
    guilty: BTreeSet<PeerId>,
    /// The members of every run of the key generation.
    runs: BTreeMap<(Epoch, u32), Vec<PeerId>>,
    /// The end with which the epoch was opened, and the block that it stands on.
    opened_by: Option<(BlockHash, Decided)>,
}

/// What somebody does.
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
        Self::under(rules::COUNCIL)
    }

    /// Like `new`, under these rules.
    fn under(rules: u32) -> Self {
        let mut epochs = Self::at_genesis();
        epochs.chain.want_upgrade_to(rules);
        epochs.end_epoch();
        epochs.block();
        epochs
    }

    fn at_genesis() -> Self {
        let players: Vec<Keypair> = (0..PEOPLE).map(|index| validator(index as u8)).collect();
        let allocations = players.iter().map(|player| (address(player), Chips(CHIPS))).collect();
        let founders = (0..FOUNDERS).map(card).collect();
        let name = Text::new("test").unwrap();
        let genesis = Genesis::new(name, founders, allocations, BlockTime(1_000_000), BITS);
        let net = Net { genesis: genesis.unwrap(), players };
        let (chain, tip) = (net.chain(), net.tip());
        Self {
            net,
            chain,
            tip,
            view: View(0),
            parts: BTreeMap::new(),
            guilty: BTreeSet::new(),
            runs: BTreeMap::new(),
            opened_by: None,
        }
    }

    fn council(&self) -> &Council {
        self.chain.state().council().unwrap()
    }

    /// The proposer of the change in preparation.
    fn preparing_for(&self) -> PeerId {
        self.council().preparing.as_ref().unwrap().proposer
    }

    fn epoch(&self) -> Epoch {
        self.chain.state().meta().epoch
    }

    fn context(&self) -> Context {
        Context { network: self.chain.network(), epoch: self.epoch() }
    }

    fn peer(&self, who: usize) -> PeerId {
        self.net.players[who].peer()
    }

    fn slot(&mut self) -> Slot {
        self.view = self.view.next();
        Slot { view: self.view, ..next(self.tip, 1000) }
    }

    /// A closing block becomes final.
    fn end_epoch(&mut self) {
        let slot = self.slot();
        let (body, commitments) = self.chain.build(&self.tip.hash, slot, vec![], false).unwrap();
        let justification = Justification::default();
        let header = Header {
            epoch: self.epoch(),
            body: Header::body_hash(&body),
            justification: justification.hash(),
            ..self.net.header(self.tip, slot, commitments)
        };
        assert_eq!(self.chain.check(&header, &body), Ok(()));
        let (view, block, time) = (header.view, header.hash(), header.time);
        let signers: Vec<PeerId> = match self.chain.state().council() {
            Some(council) => council.peers().collect(),
            None => self.net.genesis.validators.iter().map(|card| card.address.peer).collect(),
        };
        let quorum = usize::from(crate::beacon::threshold(signers.len()));
        let context = self.context();
        let sign = |statement: Statement| -> Vec<Vote> {
            let voters = (0..).map(ValidatorIndex).zip(&signers[..quorum]);
            let cast = voters.map(|(at, peer)| {
                let key = self.net.players.iter().find(|player| player.peer() == *peer);
                statement.sign(at, key.unwrap(), &context).into_inner()
            });
            cast.collect()
        };
        let notarized = sign(Statement::Notarize { view, block, time });
        let notarized: Vec<_> =
            notarized.iter().map(|vote| (vote.voter, time, vote.signature)).collect();
        let finalized = sign(Statement::Finalize { view, block });
        let finalized: Vec<_> = finalized.iter().map(|vote| (vote.voter, vote.signature)).collect();
        let read = |bytes: Vec<u8>| decode(&bytes, limits::MESSAGE_BYTES).unwrap();
        let end = Decided {
            block: Block { header, body, justification },
            notarization: read(encode(&(view, block, notarized))),
            finalization: Some(decode(&encode(&(view, block, finalized)), 100_000).unwrap()),
        };
        self.opened_by = Some((self.tip.hash, end.clone()));
        self.chain.end_epoch(end);
    }

    /// A block with everything that is pending, or the end of the epoch.
    fn block(&mut self) {
        if self.chain.must_close(&self.tip.hash) && !self.chain.must_open(&self.tip.hash) {
            self.end_epoch();
        }
        let slot = self.slot();
        let epoch = Epoch(self.epoch().0 + u64::from(self.chain.must_open(&self.tip.hash)));
        let (header, body) = self.net.propose(&mut self.chain, self.tip, slot);
        let header = Header { epoch, ..header };
        assert_eq!(self.chain.check(&header, &body), Ok(()));
        self.tip = Tip { hash: header.hash(), slot };
        self.chain.finalize(&self.tip.hash);
        self.check();
    }

    /// What holds after every block.
    fn check(&mut self) {
        let state = self.chain.state();
        assert!(state.conserved());
        let council = state.council().unwrap();
        assert!((1..=128).contains(&council.cards.len()));
        assert!(council.marks.keys().all(|marked| council.has(marked)));
        assert!(council.marks.keys().all(|marked| self.guilty.contains(marked)), "{council:?}");
        let (preparing, next) = (council.preparing.as_ref(), state.next_generation());
        if let Some(preparing) = preparing.filter(|_| council.rules >= rules::HOSTED) {
            let mut others = state.proposals().filter(|it| it.1.change.hash() != preparing.change);
            assert!(others.all(|(_, it)| council.lacks(it) != (0, vec![])), "none can be revived");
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

    /// Everybody who is awake does their part in the dice keys.
    fn work(&mut self, asleep: &[usize], cheats: &[usize]) {
        for who in (0..PEOPLE).filter(|who| !asleep.contains(who)) {
            while let Some(signed) = self.step(who) {
                let signed = if cheats.contains(&who) { self.spoil(who, signed) } else { signed };
                let _ = self.chain.submit_record(signed);
            }
        }
    }

    /// What somebody has to say next about a dice key.
    fn step(&mut self, who: usize) -> Option<SignedRecord> {
        let (state, key) = (self.chain.state(), &self.net.players[who]);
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
                match part.step(generation, &deals, |kind| self.chain.is_said(generation, at, kind))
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
        record.sign(&self.net.players[who], self.chain.network())
    }

    fn submit(&mut self, who: usize, operation: Operation) -> Result<(), SubmitRefusal> {
        let account = self.chain.state().account(&self.peer(who)).unwrap();
        let nonce = Nonce(account.nonce.0 + 1);
        let expires = Height(self.tip.slot.height.0 + 5);
        let sender = address(&self.net.players[who]);
        let transaction = Transaction { sender, nonce, expires, operation };
        let signed = transaction.sign(&self.net.players[who], self.chain.network());
        self.chain.submit(signed).map(|_| ())
    }

    fn accuse(&mut self, who: usize, accusation: Accusation) -> Result<(), SubmitRefusal> {
        let (validator, accusation) = (self.peer(who), Box::new(accusation));
        self.submit((who + 1) % PEOPLE, Operation::Accuse { validator, accusation })
    }

    fn votes(&self, who: usize, context: &Context, votes: [Statement; 2]) -> Accusation {
        let [first, second] = votes.map(|said| vote(&self.net.players[who], context, said));
        let votes = Box::new(consensus::Evidence { first, second });
        Accusation::Votes { epoch: context.epoch, votes }
    }

    /// What somebody deals in a run among four.
    fn deal(&self, who: usize, version: u32) -> Record {
        let key = &self.net.players[who];
        let (epoch, author) = (self.epoch(), ValidatorIndex(2));
        let run = RunId { network: self.chain.network(), epoch, version };
        let receivers = [0, 1, 2, 3].map(|at| card(at).sealing);
        let deal = Box::new(Deal::make(&run, author, &receivers, 3, key));
        Record { epoch, version, author, statement: Said::Deal(deal) }
    }

    fn signed(&self, who: usize, record: Record) -> SignedRecord {
        record.sign(&self.net.players[who], self.chain.network())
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

    fn carry_out(&mut self, deed: &Deed) {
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
                let found = self.chain.state().proposals().find(|(peer, _)| *peer == proposer);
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
                let can_be_marked = self.council().can_mark(&peer);
                assert_eq!(self.accuse(*who, proof).is_ok(), can_be_marked);
            }
            Deed::Slander { who } => {
                let can_be_marked = self.council().can_mark(&self.peer(*who));
                let why =
                    if can_be_marked { Rejection::NotProved } else { Rejection::NothingToProve };
                for accusation in self.slanders(*who) {
                    let refused = self.accuse(*who, accusation);
                    assert_eq!(refused, Err(SubmitRefusal::Rejected(why.clone())));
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
            self.carry_out(&Deed::Blocks { count: 1, asleep: vec![], cheats: vec![] });
            blocks += 1;
        }
    }
}

impl Epochs {
    /// Upgrades to the rules with hosted tables.
    fn host_tables(&mut self) {
        while self.chain.state().meta().dice_key.is_none() {
            self.carry_out(&Deed::Blocks { count: 1, asleep: vec![], cheats: vec![] });
        }
        let (leave, join) = (List::new(vec![]).unwrap(), List::new(vec![]).unwrap());
        let change = Box::new(Change { leave, join, rules: Some(rules::HOSTED) });
        self.submit(0, Operation::Propose { change }).unwrap();
        self.block();
        (1..4).for_each(|who| self.carry_out(&Deed::Approve { who, proposer: 0 }));
        self.settle();
        assert_eq!(self.chain.state().rules(), rules::HOSTED);
    }

    /// Executes a block `millis` after the last one, and returns its events at tables.
    fn table_effects(&mut self, millis: u64) -> Vec<TableEffect> {
        let slot = Slot { time: self.tip.slot.time.plus_millis(millis), ..self.slot() };
        let (header, body) = self.net.propose(&mut self.chain, self.tip, slot);
        let header = Header { epoch: self.epoch(), ..header };
        assert_eq!(self.chain.check(&header, &body), Ok(()));
        self.tip = Tip { hash: header.hash(), slot };
        let effects = self.chain.finalize(&self.tip.hash).effects;
        assert!(self.chain.state().conserved());
        effects.tables
    }

    fn operate(&mut self, who: usize, operation: Operation) -> Vec<TableEffect> {
        self.submit(who, operation).unwrap();
        self.table_effects(1000)
    }

    fn rejection(&self, who: usize, operation: Operation) -> Option<Rejection> {
        let nonce = self.chain.next_nonce(&self.peer(who)).unwrap();
        let transaction = self.net.sign(who, nonce.0, operation);
        self.chain.trial(&self.tip.hash, self.tip.slot.time, &transaction).err()
    }
}

#[test]
fn an_old_table_with_a_bet_that_is_off_can_be_closed_after_the_upgrade() {
    use craps::{Player, TableEvent, Unseated};
    let (mut epochs, table, round) = (Epochs::new(), TableId(1), Round(1));
    let (bet, chips) = ("hard:6".parse().unwrap(), Chips(50));
    epochs.operate(4, open(1000));
    epochs.operate(5, Operation::Sit { table });
    epochs.operate(5, Operation::Bet { table, round, bet, amount: chips });
    epochs.operate(5, Operation::SetWorking { table, round, bet, on: false });
    let pause = Operation::Manage { table, action: TableAction::Pause { paused: true } };
    let close = Operation::CloseTable { table };
    assert_eq!(epochs.submit(4, pause.clone()), Err(SubmitRefusal::Rejected(Rejection::OldRules)));
    assert_eq!(epochs.rejection(4, pause.clone()), Some(Rejection::OldRules));
    assert_eq!(epochs.rejection(4, close.clone()), Some(craps::Refusal::BetsUp.into()));

    epochs.host_tables();
    assert_eq!(epochs.rejection(5, pause), Some(Rejection::NotOwner));
    assert_eq!(epochs.rejection(5, close.clone()), Some(Rejection::NotOwner));
    let (owner, player) = (Player(epochs.peer(4).0), Player(epochs.peer(5).0));
    let expected = [
        TableEvent::Unseated { player, why: Unseated::Closing },
        TableEvent::Returned { player, bet, chips },
        TableEvent::Closed { owner, bank: Chips(1000) },
    ];
    let caused = |event| TableEffect { table, cause: Cause::Transaction(0), event };
    assert_eq!(epochs.operate(4, close), expected.map(caused));
    let state = epochs.chain.state();
    assert_eq!((state.meta().open_tables, state.account(&epochs.peer(4)).unwrap().tables), (0, 0));
    assert_eq!([4, 5].map(|who| epochs.net.balance(&epochs.chain, who)), [CHIPS; 2]);
}

#[test]
fn empty_blocks_run_the_timers_of_every_table_in_turn() {
    let mut epochs = Epochs::new();
    epochs.host_tables();
    for number in 1..=17 {
        epochs.operate(4 + number as usize % 2, open(10));
        epochs.operate(6, Operation::Sit { table: TableId(number) });
    }
    (0..15).for_each(|_| assert_eq!(epochs.table_effects(1), []));
    let turns = [300_000, 1].map(|millis| epochs.table_effects(millis));
    assert_eq!(BTreeSet::from_iter(turns.iter().map(Vec::len)), [1, 16].into());
    let event = craps::TableEvent::Away { player: craps::Player(epochs.peer(6).0) };
    let mut effects = turns.concat();
    effects.sort_by_key(|effect| effect.table);
    let away = |number| TableEffect { table: TableId(number), cause: Cause::Time, event };
    assert_eq!(effects, Vec::from_iter((1..=17).map(away)));
}

fn deeds() -> impl Strategy<Value = Deed> {
    let who = || 0..PEOPLE;
    let some = |most| prop::collection::btree_set(0..PEOPLE, 0..=most);
    let listed = |set: BTreeSet<usize>| set.into_iter().collect::<Vec<_>>();
    let offences = vec![Offence::TwoVotes, Offence::TwoDeals, Offence::BadDeal];
    prop_oneof![
        4 => (who(), some(3), some(3)).prop_map(move |(who, leave, join)| {
            Deed::Propose { who, leave: listed(leave), join: listed(join) }
        }),
        8 => (who(), who()).prop_map(|(who, proposer)| Deed::Approve { who, proposer }),
        1 => (who(), who()).prop_map(|(who, proposer)| Deed::Withdraw { who, proposer }),
        2 => (who(), prop::sample::select(offences)).prop_map(|(who, how)| Deed::Cheat { who, how }),
        1 => who().prop_map(|who| Deed::Slander { who }),
        6 => (prop::sample::select(vec![1, 3, 8]), some(2), some(1)).prop_map(
            move |(count, asleep, cheats)| {
                Deed::Blocks { count, asleep: listed(asleep), cheats: listed(cheats) }
            }
        ),
        1 => Just(Deed::Blocks { count: 330, asleep: (0..PEOPLE).collect(), cheats: vec![] }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]
    #[test]
    fn whatever_is_proposed_approved_and_proved_validators_stay_in_order(
        deeds in prop::collection::vec(deeds(), 1..40),
        rules in rules::COUNCIL..=rules::NEWEST,
    ) {
        let mut epochs = Epochs::under(rules);
        for deed in &deeds {
            epochs.carry_out(deed);
        }
    }
}

#[test]
fn an_end_with_any_byte_changed_is_refused() {
    let mut epochs = Epochs::new();
    epochs.carry_out(&Deed::Blocks { count: 5, asleep: vec![], cheats: vec![] });
    epochs.carry_out(&Deed::Cheat { who: 3, how: Offence::TwoVotes });
    epochs.carry_out(&Deed::Propose { who: 0, leave: vec![], join: vec![] });
    while !epochs.chain.must_close(&epochs.tip.hash) {
        epochs.carry_out(&Deed::Blocks { count: 1, asleep: vec![], cheats: vec![] });
    }
    epochs.end_epoch();
    let (last, end) = epochs.opened_by.clone().unwrap();
    let bytes = encode(&end);
    let judge = |chain: &Chain, bytes: &[u8]| {
        let end: Decided = decode(bytes, limits::MESSAGE_BYTES).ok()?;
        chain.check_end(&last, &end).ok()
    };
    assert!(judge(&epochs.chain, &bytes).is_some());
    // Nor does it help not to have seen the end oneself.
    epochs.chain.end = None;
    assert!(judge(&epochs.chain, &bytes).is_some());
    for position in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[position] ^= 1 << (position % 8);
        assert_eq!(judge(&epochs.chain, &changed), None, "byte {position}");
    }
}

#[test]
fn the_marked_leave_with_the_next_change_and_nobody_need_approve_that() {
    let mut epochs = Epochs::new();
    epochs.carry_out(&Deed::Blocks { count: 5, asleep: vec![], cheats: vec![] });
    for (who, how) in [(1, Offence::TwoVotes), (2, Offence::BadDeal)] {
        epochs.carry_out(&Deed::Cheat { who, how });
        assert_eq!(epochs.council().mark(&epochs.peer(who)), Some(how));
    }
    // Who joins has to be approved all the same.
    epochs.carry_out(&Deed::Propose { who: 0, leave: vec![1], join: vec![5] });
    assert_eq!(epochs.council().preparing, None);
    epochs.carry_out(&Deed::Propose { who: 0, leave: vec![1], join: vec![] });
    epochs.settle();
    let left = |epochs: &Epochs| epochs.council().peers().collect::<Vec<_>>();
    assert_eq!(left(&epochs), [epochs.peer(0), epochs.peer(3)]);
    assert!(epochs.council().marks.is_empty());
    // Somebody who left comes back, innocent: what was long ago counts no more.
    epochs.carry_out(&Deed::Propose { who: 0, leave: vec![], join: vec![1] });
    epochs.carry_out(&Deed::Approve { who: 3, proposer: 0 });
    epochs.carry_out(&Deed::Approve { who: 1, proposer: 0 });
    epochs.settle();
    assert_eq!(left(&epochs), [epochs.peer(0), epochs.peer(3), epochs.peer(1)]);
    assert!(epochs.council().marks.is_empty());
    // The last validator stays, whatever it did.
    for who in [0, 1, 3] {
        epochs.carry_out(&Deed::Cheat { who, how: Offence::TwoDeals });
    }
    epochs.carry_out(&Deed::Propose { who: 3, leave: vec![], join: vec![] });
    epochs.settle();
    assert_eq!(left(&epochs), [epochs.peer(0)]);
    assert_eq!(epochs.council().mark(&epochs.peer(0)), Some(Offence::TwoDeals));
}

#[test]
fn a_complaint_that_holds_marks_the_dealer() {
    let mut epochs = Epochs::new();
    epochs.carry_out(&Deed::Blocks { count: 5, asleep: vec![], cheats: vec![2] });
    assert_eq!(epochs.council().mark(&epochs.peer(2)), Some(Offence::WrongShare));
    assert_eq!(epochs.council().marks.len(), 1);
}

/// Its members had other indexes and were more, so that an honest deal looks forged or invalid.
#[test]
fn nobody_is_blamed_for_a_deal_of_a_change_that_came_to_nothing() {
    let mut epochs = Epochs::new();
    epochs.carry_out(&Deed::Blocks { count: 5, asleep: vec![], cheats: vec![] });
    let prepare = |epochs: &mut Epochs, who, leave, join: Vec<usize>| {
        epochs.carry_out(&Deed::Propose { who, leave, join: join.clone() });
        for other in (0..4).filter(|other| *other != who).chain(join) {
            epochs.carry_out(&Deed::Approve { who: other, proposer: who });
        }
        assert_eq!(epochs.council().preparing.as_ref().unwrap().proposer, epochs.peer(who));
    };
    prepare(&mut epochs, 0, vec![0], vec![4, 5]);
    let deals: Vec<_> = [1, 2, 4, 5].into_iter().filter_map(|who| epochs.step(who)).collect();
    assert_eq!(deals.len(), 4);
    prepare(&mut epochs, 1, vec![2], vec![]);
    for deal in deals {
        let refused = epochs.chain.submit_record(deal).unwrap_err();
        let is_nobodys_fault =
            matches!(refused, RecordRefusal::Untrue(Untrue::Epoch) | RecordRefusal::Bad(_));
        assert!(is_nobodys_fault, "{refused:?}");
    }
}

#[test]
fn proof_of_two_deals_among_128_fits_into_a_transaction() {
    let (key, network) = (validator(0), Hash([1; 32]));
    let receivers = vec![card(0).sealing; 128];
    let run = RunId { network, epoch: Epoch(9), version: 3 };
    let author = ValidatorIndex(127);
    let deal = Box::new(Deal::make(&run, author, &receivers, 86, &key));
    let record = Record { epoch: run.epoch, version: 3, author, statement: Said::Deal(deal) };
    let (first, second) = (record.clone().sign(&key, network), record.sign(&key, network));
    let accusation = Box::new(Accusation::TwoDeals { first, second });
    let transaction = |operation| Transaction {
        sender: address(&key),
        nonce: Nonce(u64::MAX),
        expires: Height(u64::MAX),
        operation,
    };
    let operation = Operation::Accuse { validator: key.peer(), accusation };
    let signed = transaction(operation).sign(&key, network);
    assert_eq!(signed.signed().read().as_ref(), Ok(signed.transaction()));
    // Nothing else may be so long.
    let leave = List::new(vec![key.peer(); 128]).unwrap();
    let join = List::new(vec![card(0); JOINING]).unwrap();
    let change = Box::new(Change { leave, join, rules: None });
    let signed = transaction(Operation::Propose { change }).sign(&key, network);
    assert!(signed.signed().size() > limits::TRANSACTION_BYTES);
    assert_eq!(signed.signed().read(), Err(crate::wire::Malformed::TooLarge));
}

/// Validator 0's change was approved, and then replaced by validator 1's, which removes validator 3.
fn with_replaced_preparation() -> (Epochs, Generation) {
    let mut epochs = Epochs::new();
    let [replaced, _] = [(0, vec![]), (1, vec![3])].map(|(proposer, leave)| {
        epochs.carry_out(&Deed::Propose { who: proposer, leave, join: vec![] });
        epochs.block();
        (0..3).for_each(|who| epochs.carry_out(&Deed::Approve { who, proposer }));
        epochs.block();
        epochs.chain.state().next_generation().unwrap().clone()
    });
    assert_eq!(epochs.preparing_for(), epochs.peer(1));
    (epochs, replaced)
}

#[test]
fn a_pending_record_for_other_members_is_not_proposed() {
    let (mut epochs, replaced) = with_replaced_preparation();
    let (network, key) = (epochs.chain.network(), &epochs.net.players[3]);
    let (epoch, version, author) = (replaced.epoch, replaced.version + 1, ValidatorIndex(3));
    let run = replaced.run_of(network, version);
    let deal = Deal::make(&run, author, &replaced.sealing_keys(), replaced.threshold(), key);
    let record = Record { epoch, version, author, statement: Said::Deal(Box::new(deal)) };
    let verified = record.sign(key, network).verify(network, &replaced).unwrap();
    epochs.chain.next_records.insert(verified, Ok(())).unwrap();
    epochs.block();
    assert_eq!(epochs.chain.state().next_generation().unwrap().deals.len(), 0);
}

#[test]
fn reviving_a_superseded_change_stays_valid_but_gets_no_vote() {
    let (mut epochs, _) = with_replaced_preparation();
    epochs.carry_out(&Deed::Approve { who: 3, proposer: 0 });
    let approval = epochs.chain.waiting_of(&epochs.peer(3)).next().unwrap().signed().clone();
    let (slot, tip, epoch) = (epochs.slot(), epochs.tip, epochs.epoch());
    let (_, honest) = epochs.net.propose(&mut epochs.chain, tip, slot);
    let honest = Body::decode(&honest).unwrap();
    assert!(honest.transactions.is_empty());

    // A faulty leader, or one of an earlier release, includes it.
    let body = Body { transactions: List::new(vec![approval]).unwrap(), ..honest };
    let Chain { terms, blocks, mempool, memo, .. } = &mut epochs.chain;
    let execution = Execution::new(terms, slot, blocks.overlay(&tip.hash).unwrap());
    let commitments = execution.run(&body, mempool, memo).unwrap().commitments;
    let header = Header { epoch, ..epochs.net.header(tip, slot, commitments) };
    let block = Block { header, body: body.encode(), justification: Justification::default() };
    assert_eq!(epochs.chain.check(&header, &block.body), Ok(()));
    assert!(!epochs.chain.supports(&block));
    epochs.tip = Tip { hash: block.hash(), slot };
    epochs.chain.finalize(&block.hash());
    assert_eq!(epochs.preparing_for(), epochs.peer(0));

    // One approval restores the newer change.
    epochs.carry_out(&Deed::Approve { who: 2, proposer: 1 });
    epochs.block();
    assert_eq!(epochs.preparing_for(), epochs.peer(1));
}
