//! The only validator is restored from a backup, and nodes that saw later blocks return.

use alloc::string::String;

use super::epochs::{await_epoch, command};
use super::light::LIGHT;
use super::*;
use crate::block::View;
use crate::consensus::Message;
use crate::node::{Packet, RESTORED_GAME};
use crate::wire::List;

const HOST: usize = 0;
const FULL: usize = 1;
const NEWCOMER: usize = 2;
/// Long enough for the jump, and for several exchanges of statuses.
const PAUSE: Duration = Duration::from_secs(15);

/// Starts a host with a table, and a full node. The harness fails a test in which a link is closed.
fn game() -> World {
    let mut world = World::stopped(1, 4, |_, _| false, true);
    world.start(HOST);
    world.open_table();
    world.start(FULL);
    world.connect(FULL, HOST);
    world
}

fn game_with_light() -> World {
    let mut world = game();
    world.start_light([7; 32]);
    world.connect(LIGHT, HOST);
    world
}

fn wait(world: &mut World) {
    world.run_until(PAUSE, |_| false);
}

fn grow(world: &mut World, blocks: usize) {
    for _ in 0..blocks {
        let to = world.address(FULL);
        let id = world.submit(HOST, Operation::Transfer { to, amount: Chips(10) }).unwrap();
        assert!(world.run_until(PAUSE, |world| world.done(HOST, id).is_some()));
    }
}

fn back_up(world: &World) -> Vec<Record> {
    let entries = world.hosts[HOST].journal.iter().map(|it| Entry::from_bytes(&it.bytes).unwrap());
    let entries = entries.filter(|it| matches!(it, Entry::Decided(_) | Entry::Ended(_)));
    entries.map(|it| it.without_votes().to_record()).collect()
}

/// Restores the host, and restarts it without the override. It has no links afterwards.
fn restore(world: &mut World, backup: &[Record]) {
    world.kill(HOST);
    wait(world);
    let host = &mut world.hosts[HOST];
    host.journal = backup.to_vec();
    host.durable = backup.len();
    host.past = Past::Overridden;
    host.notices.clear();
    world.start(HOST);
    restart(world);
}

fn restart(world: &mut World) {
    world.run_until(Duration::from_millis(100), |_| false);
    world.kill(HOST);
    world.hosts[HOST].past = Past::Lost;
    world.start(HOST);
}

/// Plays on, and then restores the host to its present state.
fn lose(world: &mut World, blocks: usize) {
    let backup = back_up(world);
    grow(world, blocks);
    wait(world);
    restore(world, &backup);
}

fn reconnect(world: &mut World) {
    world.connect(FULL, HOST);
    world.connect(LIGHT, HOST);
    wait(world);
}

fn status(world: &World, index: usize) -> crate::node::Status {
    let light = world.hosts[index].light.as_ref();
    light.map_or_else(|| world.node(index).status(), LightNode::status)
}

fn halts(world: &World) -> [Option<String>; 3] {
    [HOST, FULL, LIGHT].map(|index| status(world, index).halted)
}

fn both_halted() -> [Option<String>; 3] {
    [None, Some(RESTORED_GAME.into()), Some(RESTORED_GAME.into())]
}

#[test]
fn returning_nodes_halt_on_their_own_branch() {
    // The new branch is lower, higher, and higher by more than a trail.
    for new_blocks in [1, 12, 80] {
        let mut world = game_with_light();
        lose(&mut world, 6);
        let before = [FULL, LIGHT].map(|index| status(&world, index).block);
        grow(&mut world, new_blocks);
        world.connect(FULL, HOST);
        world.connect(LIGHT, HOST);
        world.run_until(Duration::from_secs(1), |_| false);
        assert_eq!(halts(&world), both_halted(), "{new_blocks}");
        assert_eq!([FULL, LIGHT].map(|index| status(&world, index).block), before);
        grow(&mut world, 1);
        assert!(!world.hosts[HOST].notices.iter().any(|it| matches!(it, Notice::Evidence { .. })));
    }
}

#[test]
fn a_connected_light_node_halts_at_the_first_new_block() {
    let mut world = game_with_light();
    lose(&mut world, 2);
    let restored = status(&world, HOST).height;
    world.connect(LIGHT, HOST);
    assert!(world.run_until(PAUSE, |world| status(world, HOST).height > restored));
    assert_eq!(status(&world, LIGHT).halted, None, "so far, the host only lags");
    world.run_until(Duration::from_millis(20), |_| false);
    assert_eq!(status(&world, LIGHT).halted.as_deref(), Some(RESTORED_GAME));
}

#[test]
fn a_restore_without_loss_halts_nobody() {
    for new_blocks in [1, 80] {
        let mut world = game_with_light();
        wait(&mut world);
        let backup = back_up(&world);
        restore(&mut world, &backup);
        grow(&mut world, new_blocks);
        let height = status(&world, HOST).height;
        reconnect(&mut world);
        assert_eq!(halts(&world), [None, None, None]);
        assert!([FULL, LIGHT].iter().all(|index| status(&world, *index).height >= height));
    }
}

#[test]
fn the_host_first_fetches_the_blocks_that_a_peer_has() {
    let mut world = game_with_light();
    lose(&mut world, 70);
    let height = status(&world, FULL).height;
    reconnect(&mut world);
    assert_eq!(halts(&world), [None, None, None]);
    assert!(status(&world, FULL).height > height);
}

#[test]
fn the_old_branch_halts_nobody_on_the_new_one() {
    let mut world = game();
    lose(&mut world, 20);
    grow(&mut world, 1);
    world.start(NEWCOMER);
    world.start_light([7; 32]);
    for index in [LIGHT, NEWCOMER] {
        world.connect(index, HOST);
        wait(&mut world);
        world.connect(index, FULL);
        wait(&mut world);
        let status = status(&world, index);
        assert_eq!(status.halted, None);
        assert!(status.view > View(START_MS), "it stays on the new branch");
    }
}

#[test]
fn a_forged_branch_is_only_its_senders_fault() {
    let mut world = game_with_light();
    world.any_may_close = true;
    wait(&mut world);
    let last = back_up(&world).pop().unwrap();
    let Ok(Entry::Decided(mut forged)) = Entry::from_bytes(&last.bytes) else { panic!() };
    forged.block.header.view = View(START_MS);
    let finalization = forged.finalization.as_mut().unwrap();
    finalization.view = forged.block.header.view;
    finalization.block = forged.block.hash();
    let packet = Packet::Consensus(Message::Decided(List::new(vec![forged]).unwrap()));
    let Host { node, links, .. } = &mut world.hosts[HOST];
    links.values().for_each(|link| node.as_mut().unwrap().unicast(*link, &packet));
    world.deliver(HOST, Event::Tick);
    world.run_until(Duration::from_millis(100), |_| false);
    assert_eq!(halts(&world), [None, None, None]);
    assert!(status(&world, HOST).peers.is_empty());
}

#[test]
fn a_lost_epoch_is_detected() {
    let mut world = game_with_light();
    let backup = back_up(&world);
    command(&mut world, HOST, Command::Upgrade).unwrap();
    await_epoch(&mut world, 1);
    wait(&mut world);
    restore(&mut world, &backup);
    grow(&mut world, 1);
    reconnect(&mut world);
    assert_eq!(halts(&world), both_halted());
    grow(&mut world, 1);
}

#[test]
fn repeated_restores_do_not_repeat_the_dice() {
    let mut world = game();
    grow(&mut world, 20);
    wait(&mut world);
    world.execute(FULL, Operation::Sit { table: TABLE });
    let backup = back_up(&world);
    let nights = [(); 2].map(|()| {
        world.kill(FULL);
        world.hosts[FULL].durable = 0;
        world.hosts[FULL].notices.clear();
        restore(&mut world, &backup);
        world.start(FULL);
        world.connect(FULL, HOST);
        wait(&mut world);
        [(); 4].map(|()| {
            if world.node(FULL).state().table(TABLE).unwrap().table.point().is_none() {
                world.bet(FULL, "pass", 10);
            }
            world.roll(FULL)
        })
    });
    assert_ne!(nights[0], nights[1]);
}

#[test]
fn an_override_outlasts_an_epoch_and_a_restart() {
    let mut world = game();
    world.kill(FULL);
    let node = world.hosts[HOST].node.as_mut().unwrap();
    node.upgrade_to(world.now, crate::chain::rules::COUNCIL).unwrap();
    world.deliver(HOST, Event::Tick);
    await_epoch(&mut world, 1);
    let backup = back_up(&world);
    restore(&mut world, &backup);
    command(&mut world, HOST, Command::Upgrade).unwrap();
    await_epoch(&mut world, 2);
    restart(&mut world);
    grow(&mut world, 1);
}
