use bitcraps_protocol::block::View;
use bitcraps_protocol::chain::{Body, Change, Nonce, Operation, Rejection, TableId, Transaction};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::craps::{Bet, Dice, Outcome, Round, Rules, TableEvent};
use bitcraps_protocol::identity::Epoch;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::wire::{Hash, List, Text};

use super::testing::Network;
use super::*;
use crate::checks::differential::{Draws, TablePair};

const TABLE: TableId = TableId(1);
const ROUND: Round = Round(1);

fn at_table() -> Network {
    let mut network = Network::new(1);
    network.open_table();
    network
}

fn bet(round: Round, bet: Bet, amount: u64) -> Operation {
    Operation::Bet { table: TABLE, round, bet, amount: Chips(amount) }
}

/// Returns the oracle's verdict on a final block with this body and honest commitments otherwise.
fn verdict_on(mut network: Network, edit: impl FnOnce(&Network, &mut Body)) -> Finding {
    let mut block = network.build(network.oracle.model.epoch);
    let mut body = Body::decode(&block.body).unwrap();
    edit(&network, &mut body);
    block.body = body.encode();
    block.header.body = Header::body_hash(&block.body);
    block.header.commitments.transactions = body.root();
    network.show(&block).unwrap_err()
}

fn verdict_on_transaction(
    actor: usize,
    operation: Operation,
    edit: fn(&mut Transaction),
) -> Finding {
    let mut network = at_table();
    if matches!(operation, Operation::Bet { bet: Bet::Yo, .. }) {
        network.submit(0, Operation::Roll { table: TABLE, round: ROUND });
    }
    verdict_on(network, |network, body| {
        let mut transaction = network.transaction(actor, operation);
        edit(&mut transaction);
        let signed = transaction.sign(&network.actors[actor].keypair, network.chain.network());
        body.transactions =
            List::new([&body.transactions[..], &[signed.signed().clone()]].concat()).unwrap();
    })
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_model_settles_every_bet_like_the_core_under_drawn_house_rules() {
    let mut outcomes = SortedSet::new();
    for seed in 0..120 {
        let mut rng = Rng::new([seed; 32]);
        let mut below = |end| rng.below(end);
        let draws = &mut Draws(&mut below);
        let mut tables = TablePair::open(draws).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
        for _ in 0..2_000 {
            let settled = tables.step(draws).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
            let resolved = settled.into_iter().flat_map(|it| it.resolved);
            outcomes.extend(resolved.map(|it| (it.bet, it.result == Outcome::Win)));
        }
        assert_eq!(tables.compare(), Ok(()), "seed {seed}");
    }
    // Of a family of bets, some number must have won and some must have lost.
    let kind = crate::sometimes::kind;
    let seen: SortedSet<_> = outcomes.into_iter().map(|(bet, won)| (kind(bet), won)).collect();
    let all: SortedSet<_> =
        Bet::all().flat_map(|bet| [(kind(bet), true), (kind(bet), false)]).collect();
    assert_eq!(all.difference(&seen).collect::<Vec<_>>(), Vec::<&(String, bool)>::new());
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_model_keeps_up_hosted_tables_like_the_core() {
    let mut seen = SortedSet::new();
    for seed in 0..24 {
        let mut rng = Rng::new([seed; 32]);
        let mut below = |end| rng.below(end);
        let draws = &mut Draws(&mut below);
        let mut tables = TablePair::open(draws).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
        for step in 0..2_000 {
            if step == 3 * usize::from(seed) {
                tables.host();
            }
            tables.step(draws).unwrap_or_else(|why| panic!("seed {seed}, step {step}: {why}"));
        }
        assert_eq!(tables.compare(), Ok(()), "seed {seed}");
        seen.extend(tables.events.iter().map(|event| match event {
            TableEvent::Unseated { why, .. } => format!("{why:?}"),
            event => format!("{event:?}").chars().take_while(char::is_ascii_alphabetic).collect(),
        }));
    }
    let all = "Abandoned Absent Away Back Closed Closing LastHandOver Removed Resumed Returned";
    assert_eq!(Vec::from_iter(seen).join(" "), all);
}

#[test]
fn the_standard_preset_is_the_documented_one() {
    assert_eq!(Rules::default(), standard_rules());
}

#[test]
fn an_illegal_operation_in_a_final_block_is_detected() {
    let to = at_table().actors[1].address;
    let cases = [
        (0, bet(ROUND, Bet::Yo, 5), "the dice are in the air"),
        (0, bet(Round(2), Bet::Field, 5), "it is for another round"),
        (1, bet(ROUND, Bet::Field, 5), "the player is not seated"),
        (0, bet(ROUND, Bet::Horn, 5), "the amount does not fit the unit"),
        (0, bet(ROUND, Bet::Come, 5), "the bet cannot be made now"),
        (0, bet(ROUND, Bet::Two, 2_000), "the bank cannot cover it"),
        (1, Operation::Roll { table: TABLE, round: ROUND }, "the player is not the shooter"),
        (1, Operation::Draw { table: TABLE, amount: Chips(1) }, "it is somebody else's table"),
        (0, Operation::CloseTable { table: TABLE }, "bets are up"),
        (2, Operation::Transfer { to, amount: Chips(100_001) }, "it overdraws the account"),
        (5, Operation::Transfer { to, amount: Chips(1) }, "the sender has no account"),
        (0, Operation::SetName { name: Text::default() }, "these rules have no names"),
    ];
    for (actor, operation, why) in cases {
        let (check, message) = verdict_on_transaction(actor, operation, |_| {});
        assert_eq!((check, message.rsplit(": ").next()), (Check::Execution, Some(why)));
    }
    let (_, message) =
        verdict_on(at_table(), |_, body| body.rolls = List::new(vec![TABLE]).unwrap());
    assert!(message.ends_with("the shooter still has time"), "{message}");
}

#[test]
fn a_bad_nonce_expiry_or_signature_is_detected() {
    let legal = || bet(ROUND, Bet::Field, 5);
    assert_eq!(verdict_on_transaction(0, legal(), |it| it.nonce = Nonce(3)).0, Check::DoubleSpend);
    assert_eq!(verdict_on_transaction(0, legal(), |it| it.nonce = Nonce(68)).0, Check::Execution);
    assert_eq!(verdict_on_transaction(0, legal(), |it| it.expires = Height(1)).0, Check::Execution);
    let (check, _) = verdict_on(at_table(), |network, body| {
        let signed =
            network.transaction(0, legal()).sign(&network.actors[0].keypair, Hash([1; 32]));
        body.transactions = List::new(vec![signed.signed().clone()]).unwrap();
    });
    assert_eq!(check, Check::Signature);
}

#[test]
fn a_falsified_header_is_detected() {
    type Edit = fn(&mut Header);
    let cases: [(Edit, Check); 6] = [
        (|it| it.time.0 += 1, Check::BlockTime),
        (|it| it.view = View(3), Check::Linkage),
        (|it| it.commitments.has_rolls = true, Check::StateRoot),
        (|it| it.commitments.validators = Hash::default(), Check::StateRoot),
        (|it| it.commitments.dice_key = Hash::default(), Check::Dice),
        (|it| it.commitments.state = Hash::default(), Check::StateRoot),
    ];
    for (edit, expected) in cases {
        let mut network = at_table();
        let mut block = network.build(Epoch(0));
        edit(&mut block.header);
        let shown = network.show(&block);
        let verdict =
            shown.and_then(|()| network.oracle.state(0, Height(2), network.chain.state(), false));
        assert_eq!(verdict.map_err(|(check, _)| check), Err(expected));
    }
}

#[test]
fn a_state_that_does_not_follow_from_the_blocks_is_detected() {
    let to = at_table().actors[2].address;
    let change = Change {
        leave: List::new(vec![to.peer]).unwrap(),
        join: List::new(vec![]).unwrap(),
        rules: None,
    };
    let cases = [
        (1, Operation::Transfer { to, amount: Chips(1) }, Check::Prediction),
        (1, Operation::Ready { table: TABLE, round: ROUND }, Check::Prediction),
        (4, Operation::Propose { change: Box::new(change) }, Check::Validators),
    ];
    for (validators, operation, expected) in cases {
        let [mut honest, mut other] = [(); 2].map(|()| Network::new(validators));
        for network in [&mut honest, &mut other] {
            if validators == 1 { network.open_table() } else { network.upgrade(2) }
        }
        other.submit(0, operation);
        for network in [&mut honest, &mut other] {
            let block = network.build(network.oracle.model.epoch);
            network.finalize(&block);
        }
        let mut check = |loaded| honest.oracle.state(1, Height(2), other.chain.state(), loaded);
        assert_eq!(check(false).map_err(|(check, _)| check), Err(Check::StateRoot));
        assert_eq!(check(true).map_err(|(check, _)| check), Err(expected));
    }
}

#[test]
fn a_false_missing_or_repeated_notice_is_detected() {
    let roll = Operation::Roll { table: TABLE, round: ROUND };
    let id = at_table().submit(0, roll.clone());
    let done =
        |id, height, table| Notice::Done { id, transaction: id, height: Height(height), table };
    let failed = Notice::Failed { id, transaction: Some(id), error: Rejection::NoRoom.into() };
    let rolled = |round, view, face| Notice::Rolled {
        table: TABLE,
        round: Round(round),
        dice: Dice::new(face, 1).unwrap(),
        view: View(view),
    };
    let settled = Notice::Settled { table: TABLE, round: ROUND, dice: Dice::new(1, 1).unwrap() };
    let truth = done(id, 2, None);
    // Notices before the block is final, notices after it, and whether they are right.
    let cases = [
        (vec![], vec![truth.clone(), rolled(1, 2, 1)], true),
        (vec![truth.clone()], vec![], true),
        (vec![], vec![], false),
        (vec![], vec![truth.clone(), truth.clone()], false),
        (vec![], vec![done(id, 1, None)], false),
        (vec![], vec![done(id, 2, Some(TABLE))], false),
        (vec![done(Hash::default(), 2, None)], vec![truth.clone()], false),
        (vec![failed.clone()], vec![], false),
        (vec![], vec![failed], false),
        (vec![], vec![truth.clone(), rolled(2, 2, 1)], false),
        (vec![], vec![truth.clone(), rolled(1, 1, 1)], false),
        (vec![], vec![truth.clone(), rolled(1, 2, 1), rolled(1, 2, 2)], false),
        (vec![], vec![truth, settled], false),
    ];
    for (before, after, is_right) in cases {
        let mut network = at_table();
        network.submit(0, roll.clone());
        let block = network.build(Epoch(0));
        let Header { height, view, time, .. } = block.header;
        let finalized =
            Notice::Finalized { height, view, hash: block.hash(), time, transactions: 1 };
        let mut play = || {
            network.oracle.submitted(0, id, &Command::Operate(roll.clone()))?;
            before.iter().try_for_each(|notice| network.oracle.notified(0, notice))?;
            network.show(&block)?;
            network.oracle.notified(0, &finalized)?;
            after.iter().try_for_each(|notice| network.oracle.notified(0, notice))?;
            network.oracle.came_to_rest(0)
        };
        let is_roll = matches!(after.last(), Some(Notice::Rolled { .. } | Notice::Settled { .. }));
        let check = if is_roll { Check::Dice } else { Check::Client };
        let expected = if is_right { Ok(()) } else { Err(check) };
        assert_eq!(play().map_err(|(check, _)| check), expected, "{before:?}, then {after:?}");
    }
}

#[test]
fn blocks_that_all_nodes_skip_are_executed_and_can_be_looked_up() {
    let mut network = at_table();
    let (payer, to) = (network.actors[1].address.peer, network.actors[5].address);
    network.submit(1, Operation::Transfer { to, amount: Chips(7) });
    let blocks = [(); 2].map(|()| {
        let block = network.build(Epoch(0));
        network.finalize(&block);
        block
    });
    let mut oracle = at_table().oracle;
    blocks.iter().for_each(|block| oracle.candidate(block));
    oracle.finalized(&blocks[1].header);
    while oracle.advance().unwrap().is_some() {}
    assert_eq!(oracle.header(Height(2)), Some(&blocks[0].header));
    assert_eq!([3, 4].map(|it| oracle.hash(Height(it))), [Some(blocks[1].hash()), None]);
    let balances = |peer| [1, 2, 3, 4].map(|it| oracle.balance(&peer, Height(it)).map(|it| it.0));
    assert_eq!(balances(payer), [Some(100_000), Some(99_993), Some(99_993), None]);
    assert_eq!(balances(to.peer), [None, Some(7), Some(7), None]);
}
