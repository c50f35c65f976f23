//! The table slots that leaders reserve, so that a guest cannot lock a host out.

use super::*;
use crate::chain::game::GameOperation;
use crate::chain::{OPEN_TABLES, OPEN_TABLES_PER_ACCOUNT};

const HOST: usize = 0;
const GUEST: usize = 1;
const FRIEND: usize = 2;
const UNRESERVED: u32 = OPEN_TABLES - 256;

fn open(bank: u64) -> Operation {
    Operation::OpenTable { name: Text::default(), rules: quick_rules(), bank: Chips(bank) }
}

/// Funds new accounts, which open tables with one chip each until `count` are open.
fn occupy(net: &mut Network, count: u32) {
    let per_account = u32::from(OPEN_TABLES_PER_ACCOUNT);
    for number in 0..=u8::MAX {
        let missing = count - net.node(HOST).state().meta().open_tables;
        if missing == 0 {
            return;
        }
        let puppet = Keypair::from_seed(Hash::of("bitcraps test puppet", &number).0);
        let amount = Chips(per_account.into());
        net.execute(GUEST, Operation::Transfer { to: address(&puppet), amount });
        let batch = missing.min(per_account);
        for nonce in 1..=batch {
            let signed = net.sign(&puppet, nonce.into(), open(1));
            net.command(HOST, Command::Submit(signed)).unwrap();
        }
        let opened = count - missing + batch;
        net.wait_until(MINUTE, |net| net.node(HOST).state().meta().open_tables == opened);
    }
}

/// Starts a game at a new table of `host`, and returns that table.
fn start_game(net: &mut Network, host: usize) -> TableId {
    let table = net.node(HOST).state().meta().next_table;
    net.execute(host, open(100));
    net.execute(host, GameOperation::StartNight { table, buy_in: Chips(0) }.into());
    table
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_guest_cannot_take_the_last_table_slots() {
    let mut net = Network::validators(1).players(2).build();
    net.config.openings.burst = OPEN_TABLES.into();
    net.start_all(0..3);
    net.await_dice_key();
    net.pay(HOST, GUEST, 5_000);
    net.pay(HOST, FRIEND, 500);

    // The validator plays in its friend's game. The guest only lists it as a member.
    let table = start_game(&mut net, FRIEND);
    net.execute(HOST, Operation::Sit { table });
    net.bet(HOST, "pass", 10);
    while net.table(HOST).bets().count() > 0 {
        net.roll(HOST);
    }
    net.execute(HOST, Operation::Stand { table });
    start_game(&mut net, GUEST);
    let player = net.address(HOST);
    net.execute(GUEST, GameOperation::Grant { player, amount: Chips(1) }.into());

    net.crash(FRIEND);
    occupy(&mut net, UNRESERVED);
    net.start(FRIEND);
    net.assert_equal_states();
    assert_eq!(net.submit(GUEST, open(1)), Err(CommandError::Rejected(Rejection::TooManyTables)));
    // A modified node gossips the transaction anyway.
    net.node_mut(GUEST).chain.set_policies(false);
    net.submit(GUEST, open(1)).unwrap();
    net.run_for(SECOND);
    net.execute(HOST, open(1));
    net.execute(FRIEND, open(1));
    assert_eq!(net.node(HOST).state().meta().open_tables, UNRESERVED + 2);
}
