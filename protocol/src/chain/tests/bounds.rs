//! Rules 3: limits on work and on empty accounts, and names.

use alloc::boxed::Box;

use super::*;
use crate::chain::work::Work;
use crate::craps::Bet;
use crate::hooks::{AccountLimits, Scope, Simulation};
use crate::wire::limits;

/// A chain with a dealt dice key and reconfiguration. Players 0 and 1 are funded, and so is
/// validator 0.
struct Bounded {
    net: TestChain,
    /// Applies its thresholds to the whole thread, so only the newest model may be used.
    _hooks: Scope,
}

const VALIDATOR: usize = 8;

fn set_limits(kept: u64, throttled: u64) -> Scope {
    let account_limits = AccountLimits { kept, throttled, ..AccountLimits::default() };
    Simulation { account_limits, ..Simulation::default() }.enter()
}

impl Bounded {
    fn new(rules: u32, kept: u64, throttled: u64) -> Self {
        let mut net = TestChain::with_rules(rules::FIRST, 1, 2);
        net.players.extend((2..VALIDATOR as u8).map(|index| Keypair::from_seed([1 + index; 32])));
        net.players.push(validator(0));
        let genesis = net.genesis.state();
        let keys = (0..tree::BUCKETS).flat_map(|bucket| genesis.tree().keys(bucket));
        let mut entries: SortedMap<_, _> =
            keys.map(|key| (*key, genesis.entry(key).unwrap().clone())).collect();
        let (cards, marks) = (List::new(vec![card(0)]).unwrap(), SortedMap::new());
        let reconfiguration =
            Reconfiguration { rules, cards, preparing: None, next_version: 0, marks };
        entries.insert(
            StateKey::Reconfiguration,
            StateEntry::Reconfiguration(Box::new(reconfiguration)),
        );
        net.adopt(State::from_entries(entries).unwrap());
        let mut bounded = Self { net, _hooks: set_limits(kept, throttled) };
        bounded.pay(0, VALIDATOR, 1).unwrap();
        bounded
    }

    /// Signs a transaction with the longest lifetime, skipping this many nonces.
    fn sign(&self, who: usize, skip: u64, operation: Operation) -> VerifiedTransaction {
        let key = &self.net.players[who];
        let nonce = self.net.chain.next_nonce(&key.peer()).unwrap().0 + skip;
        self.net.sign_as(key, nonce, self.height() + limits::EXPIRY_BLOCKS + 1, operation)
    }

    /// Executes an operation in a block of its own, unless it is rejected.
    fn execute(&mut self, who: usize, operation: Operation) -> Result<(), Rejection> {
        let transaction = self.sign(who, 0, operation);
        self.net.trial(&transaction)?;
        self.net.chain.submit(transaction).unwrap();
        assert_eq!(self.block().effects.executed.len(), 1);
        Ok(())
    }

    fn transfer(&self, to: usize, amount: u64) -> Operation {
        Operation::Transfer { to: address(&self.net.players[to]), amount: Chips(amount) }
    }

    fn pay(&mut self, from: usize, to: usize, amount: u64) -> Result<(), Rejection> {
        self.execute(from, self.transfer(to, amount))
    }

    fn set_name(&mut self, who: usize, name: &str) -> Result<(), Rejection> {
        self.execute(who, Operation::SetName { name: Text::new(name).unwrap() })
    }

    fn name(&self, who: usize) -> Option<&str> {
        self.net.state().name(&self.net.players[who].peer()).map(|it| &*it.name)
    }

    fn block(&mut self) -> Finalized {
        self.net.advance(1000)
    }

    fn height(&self) -> u64 {
        self.net.tip.slot.height.0
    }

    /// Continues as if empty blocks had been made, and makes the block at `height`.
    fn skip_to(&mut self, height: u64) -> Finalized {
        self.net.tip.slot.height = Height(height - 1);
        self.net.adopt(self.net.state().clone());
        self.block()
    }

    fn exists(&self, who: usize) -> bool {
        self.net.state().account(&self.net.players[who].peer()).is_some()
    }

    /// The queue of empty accounts, whose links are checked in both directions.
    fn queue(&self) -> Vec<usize> {
        let state = self.net.state();
        let Some(StateEntry::EmptyAccounts(queue)) = state.entry(&StateKey::EmptyAccounts) else {
            return vec![];
        };
        let (mut order, mut previous, mut next) = (vec![], None, queue.oldest);
        while let Some(peer) = next {
            let Some(StateEntry::EmptyAccount(it)) = state.entry(&StateKey::EmptyAccount(peer))
            else {
                panic!("a link leads nowhere")
            };
            assert_eq!(it.older, previous);
            order.push(self.net.players.iter().position(|key| key.peer() == peer).unwrap());
            (previous, next) = (Some(peer), it.newer);
        }
        assert_eq!((queue.newest, queue.count), (previous, order.len() as u64));
        order
    }

    /// Passes one chip along these players.
    fn pass_chip(&mut self, path: &[usize]) {
        path.windows(2).for_each(|pair| self.pay(pair[0], pair[1], 1).unwrap());
    }

    /// Opens tables 1 and 2, at each of which player 1 makes a pass bet.
    fn open_two_tables(&mut self) {
        for table in [TableId(1), TableId(2)] {
            self.execute(0, open(2000)).unwrap();
            self.execute(1, Operation::Sit { table }).unwrap();
            let (round, bet, amount) = (Round(1), Bet::Pass, Chips(10));
            self.execute(1, Operation::Bet { table, round, bet, amount }).unwrap();
        }
        self.block();
        self.block();
    }
}

#[test]
fn a_name_can_be_corrected_at_once_and_removed_from_rules_3() {
    let mut old = Bounded::new(rules::RECONFIGURATION, 9, 9);
    old.set_name(0, "").unwrap();
    assert!(matches!(old.set_name(0, "anna"), Err(Rejection::NameKept { .. })));
    assert_eq!(old.name(0), Some(""));
    let mut new = Bounded::new(rules::HOSTED, 9, 9);
    for (name, stored) in [("anan", Some("anan")), ("anna", Some("anna")), ("", None)] {
        new.set_name(0, name).unwrap();
        assert_eq!(new.name(0), stored);
    }
}

#[test]
fn empty_accounts_are_queued_by_their_last_change() {
    let mut model = Bounded::new(rules::HOSTED, 9, 9);
    model.pass_chip(&[0, 2, 3, 4, 5, 0]);
    assert_eq!(model.queue(), [2, 3, 4, 5]);
    model.set_name(3, "anna").unwrap();
    assert_eq!(model.queue(), [2, 4, 5, 3]);
    for (who, left) in [(5, &[2, 4, 3][..]), (3, &[2, 4]), (2, &[4]), (4, &[])] {
        model.pay(0, who, 1).unwrap();
        assert_eq!(model.queue(), left);
    }
    assert_eq!(model.net.state().entry(&StateKey::EmptyAccounts), None);
}

#[test]
fn rules_2_neither_queue_nor_remove_accounts() {
    let mut model = Bounded::new(rules::RECONFIGURATION, 0, 1);
    model.pass_chip(&[0, 2, 3, 4, 0]);
    model.skip_to(2 * limits::EXPIRY_BLOCKS);
    assert!(model.queue().is_empty() && (2..5).all(|who| model.exists(who)));
}

#[test]
fn only_the_oldest_excess_accounts_are_removed() {
    let mut model = Bounded::new(rules::HOSTED, 2, 9);
    model.pass_chip(&[0, 2, 3, 4, 5, 0]);
    model.skip_to(2 * limits::EXPIRY_BLOCKS);
    assert_eq!([2, 3, 4, 5].map(|who| model.exists(who)), [false, false, true, true]);
    assert_eq!(model.queue(), [4, 5]);
}

#[test]
fn a_removed_account_can_return_but_its_transactions_cannot_be_replayed() {
    let mut model = Bounded::new(rules::HOSTED, 0, 9);
    model.pay(0, 2, 1).unwrap();
    model.set_name(2, "anna").unwrap();
    let last = model.sign(2, 0, model.transfer(0, 1));
    let expires = last.transaction().expires;
    model.net.chain.submit(last.clone()).unwrap();
    model.block();
    model.skip_to(expires.0 - 1);
    assert!(model.exists(2));
    let pending = model.sign(2, 0, model.transfer(0, 1));
    model.net.chain.submit(pending.clone()).unwrap();
    assert_eq!(model.block().dropped, [(pending.id(), Rejection::NoAccount)]);
    assert!(!model.exists(2) && model.name(2).is_none());

    model.pay(0, 2, 1).unwrap();
    let replayed = model.net.trial(&last);
    assert_eq!(replayed, Err(Rejection::Expired { expires }));
    assert_eq!(model.net.chain.next_nonce(&model.net.players[2].peer()), Some(Nonce(1)));
    assert_eq!(model.pay(2, 1, 1), Ok(()));
}

#[test]
fn validators_joiners_owners_and_seated_players_keep_their_accounts() {
    let mut model = Bounded::new(rules::HOSTED, 0, 9);
    model.pay(0, 2, 2000).unwrap();
    model.execute(2, open(2000)).unwrap();
    model.pass_chip(&[VALIDATOR, 3, 4, 5, 0]);
    model.execute(3, Operation::Sit { table: TableId(1) }).unwrap();
    let joiner = &model.net.players[4];
    let join = List::new(vec![ValidatorCard::new(joiner, address(joiner).proof)]).unwrap();
    let change = Box::new(Change { leave: List::new(vec![]).unwrap(), join, rules: None });
    model.execute(VALIDATOR, Operation::Propose { change }).unwrap();
    model.skip_to(2 * limits::EXPIRY_BLOCKS);
    assert_eq!(model.queue(), [2, 4, 3, VALIDATOR]);
    assert_eq!(
        [2, 3, 4, VALIDATOR, 5].map(|who| model.exists(who)),
        [true, true, true, true, false]
    );
}

#[test]
fn creating_accounts_slows_down_as_the_backlog_grows() {
    for (throttled, in_eight_blocks) in [(5, 8 * 64), (4, 8), (2, 4), (1, 1)] {
        let mut model = Bounded::new(rules::HOSTED, 0, 9);
        model.pass_chip(&[0, 2, 3, 4, 5, 0]);
        let _hooks = set_limits(0, throttled);
        let mut total = 0;
        for _ in 0..8 {
            let mut block =
                model.net.chain.next_block(&model.net.tip.hash, model.net.tip.slot.time).unwrap();
            let limit = block.new_account_limit();
            for (created, to) in [6, 7].into_iter().enumerate() {
                let verdict = block.transaction(&model.sign(created, 0, model.transfer(to, 1)));
                assert_eq!(verdict.err(), (created >= limit).then_some(Rejection::NoRoom));
            }
            total += limit;
            model.pay(0, 1, 1).unwrap();
        }
        assert_eq!(total, in_eight_blocks, "{throttled}");
    }
}

#[test]
fn transactions_beyond_the_work_limit_are_rejected_from_rules_3() {
    let join = List::new((1..=JOINING as u8).map(card).collect()).unwrap();
    let change = Box::new(Change { leave: List::new(vec![]).unwrap(), join, rules: None });
    for rules in [rules::RECONFIGURATION, rules::HOSTED] {
        let model = Bounded::new(rules, 9, 9);
        let propose =
            |skip| model.sign(VALIDATOR, skip, Operation::Propose { change: change.clone() });
        let weight = admission::weight(model.net.state(), &propose(0));
        let mut block =
            model.net.chain.next_block(&model.net.tip.hash, model.net.tip.slot.time).unwrap();
        block.work = Work::leaving(weight + 1);
        assert_eq!(block.transaction(&propose(0)), Ok(()));
        let is_limited = rules == rules::HOSTED;
        assert_eq!(block.transaction(&propose(1)).err(), is_limited.then_some(Rejection::NoRoom));
        // A rejected transaction uses no work, so a light one still fits, and then nothing does.
        assert_eq!(block.transaction(&model.sign(0, 0, model.transfer(1, 1))), Ok(()));
        let last = block.transaction(&model.sign(1, 0, model.transfer(0, 1)));
        assert_eq!(last.err(), is_limited.then_some(Rejection::NoRoom));
    }
}

#[test]
fn the_heaviest_transaction_and_roll_fit_into_an_empty_block() {
    let model = Bounded::new(rules::HOSTED, 9, 9);
    let bets = usize::from(craps::Rules::MAX_SEATS) * usize::from(craps::Rules::MAX_BETS);
    let settlement = 1 + bets as u64 / 16;
    assert!(settlement <= HOUSE_ROLL_WORK);
    for operation in operations() {
        let weight = admission::weight_with(bets, &model.sign(0, 0, operation));
        let bytes = limits::ACCUSATION_BYTES as u64 / 1024;
        assert!(weight + bytes + settlement <= TRANSACTION_WORK);
    }
}

#[test]
fn a_roll_counts_its_settlement() {
    let mut model = Bounded::new(rules::HOSTED, 9, 9);
    model.open_two_tables();
    let roll = |table: u32| {
        model.sign(
            1,
            u64::from(table) - 1,
            Operation::Roll { table: TableId(table), round: Round(1) },
        )
    };
    let later = model.net.tip.slot.time.plus_millis(3_600_000);
    let mut block = model.net.chain.next_block(&model.net.tip.hash, later).unwrap();
    block.work = Work::leaving(3);
    assert_eq!(
        [1, 2].map(|table| block.transaction(&roll(table))),
        [Ok(()), Err(Rejection::NoRoom)]
    );

    let mut block = model.net.chain.next_block(&model.net.tip.hash, later).unwrap();
    block.work = Work::leaving(1);
    let rolls = [1, 2].map(|table| block.house_roll(TableId(table)));
    assert_eq!(rolls, [Ok(()), Err(Rejection::NoRoom)]);
}

#[test]
fn a_coin_beyond_the_settlement_limit_waits_for_the_next_block() {
    let mut model = Bounded::new(rules::HOSTED, 9, 9);
    model.open_two_tables();
    let mut coins = vec![];
    for table in [TableId(1), TableId(2)] {
        model
            .net
            .chain
            .submit(model.sign(1, 0, Operation::Roll { table, round: Round(1) }))
            .unwrap();
        let slot = model.net.tip.next(1000);
        let (body, commitments) =
            model.net.chain.build(&model.net.tip.hash, slot, vec![], false).unwrap();
        let header = model.net.header(model.net.tip, slot, commitments);
        assert_eq!(model.net.chain.check(&header, &body), Ok(()));
        model.net.tip = Tip::of(&header);
        model.net.chain.finalize(&header.hash());
        coins.push(model.net.coin(slot.view));
    }
    let mut block =
        model.net.chain.next_block(&model.net.tip.hash, model.net.tip.slot.time).unwrap();
    block.work = Work::leaving(1);
    let verdicts: Vec<_> = coins.iter().map(|it| block.record(it, &mut Memo::default())).collect();
    assert_eq!(verdicts, [Ok(()), Err(BlockError::TooManySettlements { view: coins[1].view })]);
    assert_eq!(model.block().effects.settled.len(), 2);
}
