//! The rules with which networks start, and upgrades to the newest ones.

use super::epochs::{await_epoch, change, command, keep_playing, peer, upgrade_to_council};
use super::*;
use crate::chain::{Change, rules};
use crate::identity::Epoch;
use crate::node::common::packet::Packet;
use crate::node::full::epochs::greeting;

const MINUTE: Duration = Duration::from_secs(60);

/// Starts four validators that generate their dice key, each wanting its own rules.
fn begin(wanted: [u32; 4]) -> World {
    let mut world = World::stopped(4, 0, |_, _| true, false);
    for (index, rules) in wanted.into_iter().enumerate() {
        world.first_rules = rules;
        world.start(index);
    }
    world
}

fn assert_rules(world: &World, rules: u32, epoch: u64) {
    for node in world.running() {
        assert_eq!((node.state().rules(), node.state().meta().epoch), (rules, Epoch(epoch)));
    }
}

/// Makes a validator greet the others like a release that supports these rules.
pub(super) fn greet(world: &mut World, index: usize, rules: u32) {
    let Host { node, links, .. } = &mut world.hosts[index];
    for link in links.values() {
        node.as_mut().unwrap().unicast(*link, &Packet::Consensus(greeting(rules)));
    }
    world.deliver(index, Event::Tick);
    world.run_until(Duration::from_secs(1), |_| false);
}

#[test]
fn a_new_network_starts_with_the_chosen_rules_and_one_dice_key() {
    for (rules, epoch) in [(rules::FIRST, 0), (rules::COUNCIL, 1), (rules::HOSTED, 1)] {
        let mut world = begin([rules; 4]);
        await_epoch(&mut world, epoch);
        assert_rules(&world, rules, epoch);
        assert_eq!(world.node(0).state().dice_keys().count(), 1);
    }
}

#[test]
fn a_new_network_without_a_quorum_for_rules_3_plays_under_rules_2() {
    for wanted in [[3, 3, 2, 2], [2, 3, 3, 2], [2, 2, 3, 3]] {
        let mut world = begin(wanted);
        await_epoch(&mut world, 1);
        assert_rules(&world, rules::COUNCIL, 1);
        world.open_table_with_pass_bet(100);
        world.roll(1);
    }
}

#[test]
fn the_newest_rules_wait_for_an_outdated_validator() {
    for supported in [rules::COUNCIL, rules::HOSTED] {
        let mut world = World::new(4, 0);
        world.run_until(Duration::from_secs(1), |_| false);
        greet(&mut world, 3, supported);
        world.kill(3);
        for index in 0..3 {
            command(&mut world, index, Command::Upgrade).unwrap();
        }
        await_epoch(&mut world, 1);
        world.run_until(MINUTE, |_| false);
        assert_rules(&world, supported, 1);
        world.start(3);
        await_epoch(&mut world, 2);
        assert_rules(&world, rules::NEWEST, 2);
    }
}

#[test]
fn a_quorum_upgrades_from_rules_2_whether_it_asks_in_turn_or_at_once() {
    for pause in [Duration::from_secs(5), Duration::ZERO] {
        let mut world = World::new(4, 1);
        world.open_table_with_pass_bet(100);
        upgrade_to_council(&mut world);
        for index in 0..3 {
            assert!(world.node(0).state().next_generation().is_none());
            assert_rules(&world, rules::COUNCIL, 1);
            command(&mut world, index, Command::Upgrade).unwrap();
            world.run_until(pause, |_| false);
        }
        await_epoch(&mut world, 2);
        assert_rules(&world, rules::NEWEST, 2);
        keep_playing(&mut world);
    }
}

#[test]
fn validators_do_not_prepare_rules_that_they_do_not_support() {
    let mut world = begin([rules::NEWEST; 4]);
    await_epoch(&mut world, 1);
    let change = Change { rules: Some(rules::NEWEST + 1), ..change(&world, &[], &[]) };
    let approve = Operation::Approve { proposer: peer(&world, 0), change: change.hash() };
    world.execute(0, Operation::Propose { change: change.into() });
    (1..3).for_each(|index| world.execute(index, approve.clone()));
    world.run_until(Duration::from_secs(2), |_| false);
    assert!(world.node(0).state().next_generation().unwrap().deals.is_empty());
}
