//! A node's own pending transactions across crashes and withdrawals.

use super::*;
use crate::block::ValidatorIndex;
use crate::chain::{Nonce, Transaction};

const PAID: Chips = Chips(100);

fn balance(world: &World, index: usize) -> Chips {
    let peer = world.address(index).peer;
    world.node(1).state().account(&peer).map_or(Chips::ZERO, |account| account.balance)
}

#[test]
fn transactions_from_before_and_after_a_crash_are_all_executed() {
    let mut world = World::new(2, 1);
    let pay = Operation::Transfer { to: world.address(2), amount: PAID };
    world.execute(0, pay.clone());
    let id = world.submit(0, pay.clone()).unwrap();
    let is_known = |world: &World| world.node(1).is_waiting(&id);
    assert!(world.run_until(Duration::from_secs(1), is_known));
    world.kill(0);
    world.start(0);
    world.execute(0, pay.clone());
    world.execute(0, pay);
    assert_eq!(balance(&world, 2), Chips(400));
    world.assert_equal_states();
}

#[test]
fn a_transaction_withdrawn_in_time_is_never_executed() {
    let mut world = World::new(2, 1);
    let pay = Operation::Transfer { to: world.address(2), amount: PAID };
    world.execute(0, pay.clone());
    // The other validator must propose the next block, and is offline.
    let waits = |world: &World| world.node(0).consensus.progress().leader == ValidatorIndex(1);
    assert!(world.run_until(Duration::from_secs(60), waits));
    world.kill(1);
    let id = world.submit(0, pay).unwrap();
    let [(withdrawn, nothing)] = &world.node(0).withdrawals()[..] else { panic!("one is pending") };
    assert_eq!(*withdrawn, id);
    let nothing = nothing.clone();
    let node = world.hosts[0].node.as_mut().unwrap();
    node.submit(world.now, Command::Submit(nothing)).unwrap();
    world.perform_actions(0);
    assert_eq!(world.node(0).withdrawals(), [], "what does nothing need not be taken back");
    let ends = |world: &World| {
        world.hosts[0].notices.iter().find_map(|notice| match notice {
            Notice::Failed { id: of, rejection } if *of == id => Some(rejection.clone()),
            _ => None,
        })
    };
    // A new peer is sent recent gossip, so wait until the payment is no longer recent.
    world.run_until(Duration::from_secs(60), |_| false);
    assert_eq!(ends(&world), None, "others may still hold it");
    world.start(1);
    let has_ended = world.run_until(Duration::from_secs(60), |world| ends(world).is_some());
    assert!(has_ended, "{}", world.why(0));
    assert_eq!(ends(&world), Some(Rejection::Withdrawn));
    world.assert_equal_states();
    assert_eq!(balance(&world, 2), PAID);
}

/// Submits a transfer from node 0.
fn transfer(
    world: &mut World,
    nonce: Nonce,
    to: usize,
    amount: Chips,
    expires: Height,
) -> Result<CommandId, Refusal> {
    let operation = Operation::Transfer { to: world.address(to), amount };
    let transaction = Transaction { sender: world.address(0), nonce, expires, operation };
    let signed = transaction.sign(&world.hosts[0].keypair, world.genesis.network());
    let node = world.hosts[0].node.as_mut().unwrap();
    node.submit(world.now, Command::Submit(signed.signed().clone()))
}

#[test]
fn a_withdrawal_is_neither_made_nor_replaced_by_a_transaction_that_expires_sooner() {
    let mut world = World::new(2, 0);
    let mut pay = |nonce, to, chips, expires| {
        transfer(&mut world, Nonce(nonce), to, Chips(chips), Height(expires)).map(|_| ())
    };
    let used = Err(Refusal::Rejected(Rejection::NonceUsed { next: Nonce(4) }));
    assert_eq!(pay(3, 1, 1, 1_000), Ok(()));
    assert_eq!(pay(3, 0, 10_000, 999), used);
    assert_eq!(pay(3, 0, 10_000, 1_000), Ok(()));
    // The earlier payment makes the withdrawal invalid, so that it can be replaced.
    assert_eq!(pay(2, 1, 100, 1_000), Ok(()));
    assert_eq!(pay(3, 1, 2, 999), used);
    assert_eq!(pay(3, 1, 2, 1_000), Ok(()));
}

#[test]
fn every_command_in_a_series_of_withdrawals_gets_a_result() {
    let mut world = World::new(2, 0);
    let mut pay = |nonce, to, chips| {
        transfer(&mut world, Nonce(nonce), to, Chips(chips), Height(1_000)).unwrap()
    };
    let first = pay(3, 1, 1);
    // The earlier payment makes this withdrawal invalid, so that it can be replaced.
    pay(3, 0, 10_000);
    pay(2, 1, 100);
    let second = pay(3, 1, 2);
    let last = pay(3, 0, 1);
    world.perform_actions(0);
    assert!(world.run_until(Duration::from_secs(60), |world| world.done(0, last).is_some()));
    let failed = [first, second].map(|id| Notice::Failed { id, rejection: Rejection::Withdrawn });
    assert_eq!(failed.map(|it| world.hosts[0].notices.contains(&it)), [true, true]);
}
