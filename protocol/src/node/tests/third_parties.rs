//! Nothing that a third party sends makes one honest node penalise another.

use super::guards::{faults_seen_by, send_from};
use super::light::LIGHT;
use super::load::pay;
use super::*;
use crate::chain::SignedTransaction;
use crate::mesh::{Attempt, Rate, Work};
use crate::node::common::packet::Packet;

const SECOND: Duration = Duration::from_secs(1);

/// Runs for `span`, and fails if a node has penalised any peer.
#[track_caller]
fn assert_no_penalties(world: &mut World, span: Duration) {
    world.run_until(span, |_| false);
    let faults: Vec<_> = (0..world.hosts.len()).flat_map(|it| faults_seen_by(world, it)).collect();
    assert_eq!(faults, []);
}

/// Starts four validators, and nodes 4 and 5, which are linked to validators 0 and 1.
fn with_outsiders(work: Rate) -> World {
    let linked = |one: usize, other: usize| one.max(other) < 4 || one.abs_diff(other) == 4;
    let mut world = World::stopped(4, 2, linked, true);
    world.config.mesh.allowance.work = work;
    (0..6).for_each(|index| world.start(index));
    world
}

fn gossip(world: &mut World, index: usize, signed: SignedTransaction, attempt: u8) {
    let node = world.hosts[index].node.as_mut().unwrap();
    node.broadcast(&Packet::Transaction(signed), Attempt(attempt));
    world.deliver(index, Event::Tick);
}

/// Starts four validators and a funded light node that is linked to all of them.
fn with_light_node(configure: fn(&mut crate::mesh::Config)) -> World {
    let mut world = World::stopped(4, 1, |_, _| true, true);
    configure(&mut world.config.mesh);
    (0..4).for_each(|index| world.start(index));
    world.start_light([7; 32]);
    world.execute(0, Operation::Transfer { to: world.address(LIGHT), amount: Chips(5_000) });
    world
}

fn used_nonce(world: &World) -> u64 {
    world.node(0).state().account(&world.address(LIGHT).peer).unwrap().nonce.0
}

fn submit_burst(world: &mut World, count: u64) {
    let used = used_nonce(world);
    for nonce in used + 1..=used + count {
        let signed = world.sign(&world.hosts[LIGHT].keypair, nonce, pay(world, 1));
        let light = world.hosts[LIGHT].light.as_mut().unwrap();
        light.submit(world.now, Command::Submit(signed)).unwrap();
    }
    world.perform_actions(LIGHT);
}

#[test]
fn a_light_node_with_several_peers_causes_no_penalty() {
    // The lower limit only shortens the test.
    let mut world = with_light_node(|config| config.repeated.burst = 40);
    for _ in 0..5 {
        submit_burst(&mut world, 63);
        assert_no_penalties(&mut world, 7 * SECOND / 10);
    }
    assert_eq!(used_nonce(&world), 5 * 63);
}

#[test]
fn a_light_node_over_budget_is_refused_and_stays_linked() {
    let mut world = with_light_node(|it| it.allowance.work = Rate { burst: 990, per_second: 500 });
    for accepted in [20, 40] {
        submit_burst(&mut world, 40);
        assert_no_penalties(&mut world, 5 * SECOND);
        assert_eq!(used_nonce(&world), accepted);
    }
}

#[test]
fn a_re_signed_transaction_is_relayed_once() {
    let mut world = with_outsiders(Config::default().mesh.allowance.work);
    let key = world.accounts(1, 1).remove(0);
    let network = world.genesis.network();
    // It can never be executed, so it stays pending and costs nothing.
    let unfunded = world.sign(&key, 1, pay(&world, 2));
    gossip(&mut world, 4, unfunded.clone(), 0);
    assert_no_penalties(&mut world, SECOND);
    assert!(world.node(2).is_waiting(&unfunded.id()));
    let received = world.node(2).gossip_tally().new;
    for burst in 1..=5 {
        gossip(&mut world, 4, unfunded.clone(), burst);
        for number in 0..100 {
            let copy = unfunded.sign_again(&key, network, 100 * u64::from(burst) + number);
            assert!(copy.clone().verify(network).is_ok());
            [4, 5].into_iter().for_each(|index| gossip(&mut world, index, copy.clone(), 0));
        }
        assert_no_penalties(&mut world, SECOND / 10);
    }
    assert_eq!(world.node(2).gossip_tally().new, received);
}

#[test]
fn a_unicast_copy_does_not_suppress_gossip() {
    let mut world = with_outsiders(Config::default().mesh.allowance.work);
    let key = world.accounts(1, 1).remove(0);
    let unfunded = world.sign(&key, 1, pay(&world, 2));
    let has_spread = |world: &World| world.node(2).is_waiting(&unfunded.id());
    send_from(&mut world, 4, &Packet::Transaction(unfunded.clone()));
    assert!(!world.run_until(SECOND, has_spread));
    gossip(&mut world, 4, unfunded.clone(), 0);
    assert!(world.run_until(SECOND, has_spread));
}

#[test]
fn conflicting_transactions_throttle_a_link_but_not_its_votes() {
    let mut world = with_outsiders(Rate { burst: 20, per_second: 1 });
    let key = world.accounts(1, 1_000).remove(0);
    // Validators 0 and 1 each relay what the other has to reject.
    for nonce in 1..=60 {
        for index in [4, 5] {
            let signed = world.sign(&key, nonce, pay(&world, index as u64));
            gossip(&mut world, index, signed, 0);
        }
    }
    let is_throttled = |world: &World| {
        world.node(0).mesh.is_throttled(world.now, world.hosts[0].links[&1], Work::Players)
    };
    assert!(world.run_until(SECOND, is_throttled));
    // A quorum now needs both of them.
    world.kill(3);
    world.execute(2, pay(&world, 1));
    assert_no_penalties(&mut world, SECOND);
}

#[test]
fn a_throttled_link_gets_no_signature_checks() {
    let mut world = with_outsiders(Rate { burst: 20, per_second: 1 });
    let key = world.accounts(1, 1).remove(0);
    let unfunded = world.sign(&key, 1, pay(&world, 2));
    let link = world.hosts[0].links[&4];
    world.hosts[0].node.as_mut().unwrap().mesh.charge(world.now, link, Work::Players, 21);
    for is_verified in [false, true] {
        send_from(&mut world, 4, &Packet::Transaction(unfunded.clone()));
        assert_no_penalties(&mut world, 2 * SECOND);
        assert_eq!(world.node(0).chain.is_verified(&unfunded), is_verified);
    }
}
