use super::*;
use crate::craps::{Bet, Dice, Phase};

fn bet(round: u64, bet: Bet, amount: u64) -> Operation {
    Operation::Bet { table: TABLE, round: Round(round), bet, amount: Chips(amount) }
}

fn roll(round: u64) -> Operation {
    Operation::Roll { table: TABLE, round: Round(round) }
}

/// Player 0 has opened table 1 with a bank of 5,000, player 1 sits there.
fn seated(validators: usize) -> TestChain {
    seat(TestChain::new(validators, 2))
}

fn seat(mut net: TestChain) -> TestChain {
    let opening = net.sign(0, 1, open(5000));
    net.chain.submit(opening.clone()).unwrap();
    let finalized = net.advance(1000);
    let executed = vec![(opening.id(), net.players[0].peer(), Some(TABLE))];
    let balances = vec![Chips(CHIPS - 5000)];
    assert_eq!(finalized.effects, Effects { executed, balances, ..Effects::default() });
    net.chain.submit(net.sign(1, 1, Operation::Sit { table: TABLE })).unwrap();
    net.advance(1000);
    net
}

/// As before, and player 1 has 10 on pass and has thrown the dice of round 1.
fn rolling(validators: usize) -> TestChain {
    throw(seated(validators))
}

fn throw(mut net: TestChain) -> TestChain {
    net.chain.submit(net.sign(1, 2, bet(1, Bet::Pass, 10))).unwrap();
    net.advance(1000);
    net.advance(1000);
    net.chain.submit(net.sign(1, 3, roll(1))).unwrap();
    let finalized = net.advance(1000);
    assert_eq!(finalized.effects.rolled, vec![(TABLE, Round(1))]);
    net
}

#[test]
fn roll_settles_by_the_coin_of_its_view() {
    let mut net = rolling(4);
    let view = net.tip.slot.view;
    assert_eq!(net.chain.unrecorded(&net.tip.hash), vec![view]);
    assert!(net.chain.is_brisk(&net.tip.hash));
    assert_eq!(net.balance(0), CHIPS - 5000);
    assert_eq!(net.balance(1), CHIPS - 10);

    let finalized = net.advance(1000);
    let key = net.state().dice_key(Epoch(1), 0).unwrap();
    let coin = net.coin(view).verify(key, net.genesis.network(), Epoch(1));
    let dice = Dice::from_bytes(coin.unwrap().dice_bytes(TABLE.0, 1));
    assert_eq!(finalized.effects.settled, vec![(TABLE, Round(1), dice)]);
    assert_eq!(net.chain.unrecorded(&net.tip.hash), vec![]);
    let table = &net.state().table(TABLE).unwrap().table;
    assert_eq!(table.round(), Round(2));
    let (player, bank) = (net.balance(1), table.bank().0);
    let expected = match dice.total() {
        7 | 11 => (CHIPS + 10, 4990),
        2 | 3 | 12 => (CHIPS - 10, 5010),
        _ => (CHIPS - 10, 5000),
    };
    assert_eq!((player, bank), expected);
}

#[test]
fn table_is_frozen_during_a_roll() {
    let net = rolling(1);
    let unhosted = throw(seat(TestChain::with_rules(rules::FIRST, 1, 2)));
    let frozen = Err(Rejection::Table(craps::TableError::Rolling));
    for operation in [
        bet(1, Bet::Pass, 10),
        bet(2, Bet::Field, 10),
        Operation::TakeDown { table: TABLE, round: Round(1), bet: Bet::Pass, amount: None },
        Operation::SetWorking { table: TABLE, round: Round(1), bet: Bet::Pass, on: false },
        Operation::Stand { table: TABLE },
        Operation::Ready { table: TABLE, round: Round(1) },
        roll(1),
        roll(2),
    ] {
        let transaction = net.sign(1, 4, operation);
        assert_eq!(
            [net.trial(&transaction), unhosted.trial(&transaction)],
            [frozen.clone(), frozen.clone()]
        );
    }
    // A hosted table closes after the roll.
    let closing = net.sign(0, 2, Operation::CloseTable { table: TABLE });
    assert_eq!([net.trial(&closing), unhosted.trial(&closing)], [Ok(()), frozen]);
}

#[test]
fn bank_is_frozen_during_a_roll() {
    let mut net = rolling(1);
    let (bank, balance) = (net.state().table(TABLE).unwrap().table.bank(), net.balance(0));
    let drawing = Operation::Draw { table: TABLE, amount: Chips(100) };
    net.chain.submit(net.sign(0, 2, drawing)).unwrap();
    // A block in v + 1 without the coin.
    let slot = net.tip.next(1000);
    let (body, commitments) = net.chain.build(&net.tip.hash, slot, vec![], false).unwrap();
    let header = net.header(net.tip, slot, commitments);
    assert_eq!(net.chain.check(&header, &body), Ok(()));
    let finalized = net.chain.finalize(&header.hash());
    assert_eq!(finalized.effects.executed.len(), 1);
    assert_eq!(net.state().table(TABLE).unwrap().table.bank(), bank);
    assert_eq!(net.balance(0), balance);
}

#[test]
fn only_the_coin_that_a_roll_waits_for_is_recorded() {
    let net = rolling(4);
    let view = net.tip.slot.view;
    let mut follower = rolling(4).chain;
    let mut check = |coins: Vec<CoinProof>| {
        let body = Body { coins: List::new(coins).unwrap(), ..empty_body() };
        let commitments = Commitments { transactions: body.root(), ..Commitments::default() };
        follower.check(&net.header(net.tip, net.tip.next(1000), commitments), &body.encode())
    };
    let good = net.coin(view);
    let other = View(view.0 - 1);
    assert_eq!(check(vec![net.coin(other)]), Err(BlockError::NoPendingRoll { view: other }));
    let bad = Err(BlockError::BadCoin { view });
    assert_eq!(check(vec![net.coin_by(view, 0..2)]), bad, "too few");
    assert_eq!(check(vec![net.coin_by(view, 0..4)]), bad, "too many");
    assert_eq!(check(vec![net.coin_by(view, [1, 1, 2])]), bad, "one twice");
    assert_eq!(check(vec![CoinProof { view, ..net.coin(other) }]), bad, "of another view");
    let twice = Err(BlockError::NoPendingRoll { view });
    assert_eq!(check(vec![good.clone(), good.clone()]), twice, "recorded already");
    assert_eq!(check(vec![good]), Err(BlockError::WrongCommitments), "all is well but the header");
}

#[test]
fn every_choice_of_shares_settles_alike() {
    let mut net = rolling(4);
    let before = net.state().root();
    let mut commit = |members: [u16; 3]| {
        let coin = net.coin_by(net.tip.slot.view, members);
        net.chain.build(&net.tip.hash, net.tip.next(1000), vec![coin], false).unwrap().1.state
    };
    let root = commit([0, 1, 2]);
    assert_ne!(root, before);
    assert_eq!([commit([0, 1, 3]), commit([0, 2, 3]), commit([1, 2, 3])], [root; 3]);
}

#[test]
fn leader_omits_an_invalid_coin() {
    let mut net = rolling(4);
    net.chain.submit(net.transfer(1, 4, 0, 1)).unwrap();
    let bad = net.coin_by(net.tip.slot.view, 0..2);
    let slot = net.tip.next(1000);
    let (body, commitments) = net.chain.build(&net.tip.hash, slot, vec![bad], true).unwrap();
    assert_eq!(Body::decode(&body).unwrap().items().count(), 0);
    assert_eq!(commitments.state, net.state().root());
    let coins = vec![net.coin(net.tip.slot.view)];
    let (body, _) = net.chain.build(&net.tip.hash, slot, coins, true).unwrap();
    let body = Body::decode(&body).unwrap();
    assert_eq!((body.coins.len(), body.transactions.len()), (1, 0));
}

#[test]
fn early_roll_waits_for_the_betting_window() {
    let mut net = seated(1);
    net.chain.submit(net.sign(1, 2, bet(1, Bet::Pass, 10))).unwrap();
    net.chain.submit(net.sign(0, 2, Operation::Sit { table: TABLE })).unwrap();
    net.chain.submit(net.sign(0, 3, bet(1, Bet::Field, 10))).unwrap();
    net.advance(1000);
    net.chain.submit(net.sign(1, 3, roll(1))).unwrap();
    assert!(!net.has_content(), "player 0 may still bet");
    assert!(net.chain.is_brisk(&net.tip.hash));
    net.advance(1000);
    assert!(net.has_content());
    let finalized = net.advance(1000);
    assert_eq!(finalized.effects.rolled, vec![(TABLE, Round(1))]);
}

#[test]
fn house_rolls_only_after_the_shooter_timeout() {
    let mut net = seated(1);
    assert_eq!(net.chain.next_deadline(&net.tip.hash), None);
    net.chain.submit(net.sign(1, 2, bet(1, Bet::Pass, 10))).unwrap();
    net.advance(1000);
    let deadline = net.tip.slot.time.plus_millis(quick_rules().shooter_ms);
    assert_eq!(net.chain.next_deadline(&net.tip.hash), Some(deadline));
    net.advance(1000);
    net.advance(1000);
    assert!(!net.chain.has_content(&net.tip.hash, BlockTime(deadline.0 - 1)));
    assert!(net.chain.has_content(&net.tip.hash, deadline));

    let body = Body { rolls: List::new(vec![TABLE]).unwrap(), ..empty_body() };
    let commitments = Commitments { transactions: body.root(), ..Commitments::default() };
    let early = Slot { time: BlockTime(deadline.0 - 1), ..net.tip.next(1) };
    let why = Rejection::Table(craps::TableError::ShooterHasTime { until: deadline });
    assert_eq!(
        net.chain.check(&net.header(net.tip, early, commitments), &body.encode()),
        Err(BlockError::SystemRoll { table: TABLE, why })
    );
    let to_go = deadline.0 - net.tip.slot.time.0;
    let finalized = net.advance(to_go);
    assert_eq!(finalized.effects.rolled, vec![(TABLE, Round(1))]);
    let finalized = net.advance(1000);
    assert_eq!(finalized.effects.settled.len(), 1);
}

#[test]
fn shooter_timer_stops_while_bets_are_off() {
    let mut net = seated(1);
    let hard: Bet = "hard:4".parse().unwrap();
    let call = |on| Operation::SetWorking { table: TABLE, round: Round(1), bet: hard, on };
    net.chain.submit(net.sign(1, 2, bet(1, hard, 10))).unwrap();
    net.chain.submit(net.sign(1, 3, call(false))).unwrap();
    net.advance(1000);
    for _ in 0..3 {
        let much_later = net.tip.slot.time.plus_millis(100 * quick_rules().shooter_ms);
        assert!(
            !net.chain.is_brisk(&net.tip.hash) && !net.chain.has_content(&net.tip.hash, much_later)
        );
        let finalized = net.advance(100 * quick_rules().shooter_ms);
        assert_eq!(finalized.effects.rolled, vec![]);
    }
    net.chain.submit(net.sign(1, 4, call(true))).unwrap();
    net.advance(1000);
    let deadline = net.tip.slot.time.plus_millis(quick_rules().shooter_ms);
    assert!(!net.chain.has_content(&net.tip.hash, BlockTime(deadline.0 - 1)));
    assert!(net.chain.has_content(&net.tip.hash, deadline));
    let finalized = net.advance(quick_rules().shooter_ms);
    assert_eq!(finalized.effects.rolled, vec![(TABLE, Round(1))]);
}

#[test]
fn bets_for_a_round_that_has_passed_are_dropped() {
    let mut net = rolling(1);
    let late = net.sign(1, 4, bet(1, Bet::Field, 10));
    net.chain.submit(late.clone()).unwrap();
    let finalized = net.advance(1000);
    let passed = Rejection::Table(craps::TableError::WrongRound { current: Round(2) });
    assert_eq!(finalized.dropped, vec![(late.id(), passed)]);
    assert_eq!(net.chain.mempool_len(), 0);
    assert!(matches!(net.state().table(TABLE).unwrap().table.phase(), Phase::Betting { .. }));
}

#[test]
fn only_the_owner_closes_a_table() {
    let mut net = seated(1);
    let closing = |player, nonce| net.sign(player, nonce, Operation::CloseTable { table: TABLE });
    let trial = net.trial(&closing(1, 2));
    assert_eq!(trial, Err(Rejection::NotOwner));
    assert_eq!(net.state().account(&net.players[0].peer()).unwrap().tables, 1);
    net.chain.submit(closing(0, 2)).unwrap();
    net.chain.submit(net.sign(1, 2, Operation::Ready { table: TABLE, round: Round(2) })).unwrap();
    let finalized = net.advance(1000);
    let gone = Rejection::NoSuchTable { table: TABLE };
    assert_eq!(finalized.dropped.iter().map(|(_, why)| why).collect::<Vec<_>>(), vec![&gone]);
    assert_eq!(net.balance(0), CHIPS);
    let account = net.state().account(&net.players[0].peer()).unwrap();
    assert_eq!((account.tables, net.state().tables().count()), (0, 0));
    assert_eq!(net.state().meta().open_tables, 0);
    assert_eq!(net.state().meta().next_table, TableId(2));
}

#[test]
fn an_account_opens_no_more_tables_than_it_may() {
    let mut net = TestChain::new(1, 1);
    for nonce in 1..=u64::from(OPEN_TABLES_PER_ACCOUNT) {
        net.chain.submit(net.sign(0, nonce, open(1))).unwrap();
    }
    net.advance(1000);
    assert_eq!(net.state().tables().count(), usize::from(OPEN_TABLES_PER_ACCOUNT));
    let one_more = net.sign(0, 17, open(1));
    let refused = net.trial(&one_more);
    assert_eq!(refused, Err(Rejection::TooManyTables));
}
