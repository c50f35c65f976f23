//! Creating snapshots, downloading them, and restarting from them.

use alloc::collections::BTreeSet;

use super::*;
use crate::block::View;
use crate::chain::{PartAnswer, PartId};
use crate::consensus::Statement;
use crate::node::SnapshotConfig;
use crate::node::common::packet::Packet;

/// A network that creates a snapshot every eight blocks, and already has some.
fn old_world(players: usize, height: u64) -> World {
    world_with(8, players, height)
}

fn world_with(interval: u64, players: usize, height: u64) -> World {
    let mut world = World::stopped(4, players, |_, _| true, true);
    world.config.snapshots =
        SnapshotConfig { interval, threshold: 16, ..SnapshotConfig::default() };
    for index in 0..4 {
        world.start(index);
    }
    world.open_table_with_pass_bet(100);
    while world.node(0).status().height < Height(height) {
        play(&mut world);
    }
    keep_betting(&mut world);
    world
}

/// Places a bet if there is none, and rolls.
fn play(world: &mut World) {
    keep_betting(world);
    world.roll(1);
}

fn keep_betting(world: &mut World) {
    if world.node(1).state().table(TABLE).unwrap().table.bets().count() == 0 {
        world.bet(1, "pass", 100);
    }
}

/// The heights of the blocks in a journal.
fn heights(world: &World, index: usize) -> Vec<Height> {
    let decided = entries(world, index).filter_map(|entry| match entry {
        Entry::Decided(decided) => Some(decided.block.header.height),
        _ => None,
    });
    decided.collect()
}

fn snapshots(world: &World, index: usize) -> Vec<Height> {
    let heights = entries(world, index).filter_map(|entry| match entry {
        Entry::Snapshot(certified) => Some(certified.header.height),
        _ => None,
    });
    heights.collect()
}

#[test]
fn a_newcomer_fetches_the_newest_state_and_follows_from_there() {
    let mut world = old_world(1, 150);
    let goal = world.node(0).status().height;
    world.start(4);
    let reached = |world: &World| world.node(4).status().height >= goal;
    assert!(world.run_until(Duration::from_secs(60), reached), "{}", world.why(4));
    world.assert_equal_states();
    let held = heights(&world, 4);
    // The first blocks were in flight before the size of the gap was known.
    let fetched = snapshots(&world, 4).into_iter().rfind(|height| !held.contains(height));
    let fetched = fetched.expect("a state was taken instead of its block");
    assert!(fetched.0 + 16 >= goal.0, "{fetched} of {goal}");

    // It participates from then on, also after a restart.
    let to = world.address(4);
    world.execute(0, Operation::Transfer { to, amount: Chips(500) });
    world.kill(4);
    world.roll(1);
    world.start(4);
    world.assert_equal_states();
    world.execute(4, Operation::Sit { table: TABLE });
    world.bet(4, "field", 5);
    world.roll(1);
    world.assert_equal_states();
}

#[test]
fn a_newcomer_fetches_even_a_recent_state_if_its_only_peer_lacks_old_blocks() {
    for threshold in [16, 1000] {
        let mut world = old_world(1, 40);
        world.hosts[0].journal.iter_mut().take(50).for_each(|old| old.label = Label::Plain);
        world.linked = |one, other| one.max(other) < 4 || one.min(other) == 0;
        world.config.snapshots.threshold = threshold;
        let goal = world.node(0).status().height;
        world.start(4);
        let reached = |world: &World| world.node(4).status().height >= goal;
        assert!(world.run_until(Duration::from_secs(60), reached), "{}", world.why(4));
        assert!(!heights(&world, 4).contains(&Height(1)));
        world.assert_equal_states();
    }
}

#[test]
fn a_download_finishes_although_newer_snapshots_appear_meanwhile() {
    let mut world = world_with(2, 1, 8);
    for record in &mut world.hosts[0].journal {
        if record.label == Label::Block(Height(1)) {
            record.label = Label::Plain;
        }
    }
    world.linked = |one, other| one.max(other) < 4 || one.min(other) == 0;
    world.start(4);
    let retry_at = world.now + SnapshotConfig::default().patience;
    let pay = Operation::Transfer { to: world.address(1), amount: Chips(1) };
    while snapshots(&world, 4).is_empty() {
        assert!(world.now < retry_at, "the first download has failed");
        let id = world.submit(0, pay.clone()).unwrap();
        assert!(world.run_until(Duration::from_secs(60), |world| world.done(0, id).is_some()));
    }
    let (fetched, newest) = (snapshots(&world, 4)[0], world.node(0).status().height);
    assert!(fetched.0 + 6 < newest.0, "the chain has not moved on: {fetched} of {newest}");
}

#[test]
fn a_start_from_a_snapshot_leads_to_the_same_state() {
    let mut world = old_world(0, 50);
    let made = snapshots(&world, 2);
    assert!(made.len() >= 5, "{made:?}");
    let before = (world.node(2).status().height, world.node(2).state().root());
    world.run_until(Duration::from_millis(50), |_| false);
    world.kill(2);
    // Blocks below the last snapshot are not executed, so a corrupt one goes unnoticed.
    let last = *made.last().unwrap();
    for record in &mut world.hosts[2].journal {
        if let Ok(Entry::Decided(mut decided)) = Entry::from_bytes(&record.bytes)
            && decided.block.header.height <= last
            && decided.block.header.height.0 + 8 > last.0
        {
            decided.block.body = Bytes::from_static(b"nonsense");
            *record = Entry::Decided(decided).to_record();
        }
    }
    world.start(2);
    assert!(world.node(2).status().height >= before.0);
    world.roll(1);
    world.assert_equal_states();
}

#[test]
fn a_requested_snapshot_is_not_served_to_peers() {
    let mut world = world_with(1_000, 0, 10);
    let before = world.node(0).status();
    assert_eq!(before.snapshot, None);
    world.deliver(0, Event::SnapshotWanted);
    play(&mut world);
    let made = world.node(0).status().snapshot.unwrap();
    assert!(before.height < made, "{made}");
    assert_eq!((snapshots(&world, 0), snapshots(&world, 1)), (vec![made], vec![]));
    world.run_until(Duration::from_millis(50), |_| false);
    world.kill(0);
    let begins = usize::try_from(world.beginning(0).0).unwrap();
    let label = world.hosts[0].journal[begins].label;
    assert_eq!(label, Label::Base { height: made, follows: true }, "nothing before it is read");
    world.start(0);
    assert_eq!(world.node(0).status().snapshot, Some(made));
    play(&mut world);
    world.assert_equal_states();
}

#[test]
fn a_node_does_not_start_from_an_incomplete_snapshot() {
    let mut world = old_world(0, 50);
    world.kill(0);
    let part = world.hosts[0]
        .journal
        .iter()
        .rposition(|record| matches!(Entry::from_bytes(&record.bytes), Ok(Entry::Part { .. })));
    let host = &mut world.hosts[0];
    host.journal.remove(part.unwrap());
    let setup = Setup::new(world.genesis.clone(), host.keypair.clone(), host.proof, [0; 32]);
    let setup = Setup { config: world.config, ..setup };
    let refused = Node::new(setup, world.now, host.journal.clone()).unwrap_err();
    assert!(refused.to_string().contains("snapshot"), "{refused}");
}

/// Every vote of one validator, by view and kind.
fn votes(world: &World, index: usize) -> BTreeMap<(View, u8), BTreeSet<Vec<u8>>> {
    let mut votes: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for entry in entries(world, index) {
        let Entry::Vote(vote) = entry else { continue };
        let kind = match vote.statement {
            Statement::Notarize { .. } => 0,
            Statement::Nullify { .. } => 1,
            Statement::Finalize { .. } => 2,
        };
        let said = crate::wire::encode(&vote.statement);
        votes.entry((vote.view(), kind)).or_default().insert(said);
    }
    votes
}

#[test]
fn a_validator_started_at_a_checkpoint_does_not_contradict_earlier_votes() {
    let mut world = old_world(1, 50);
    for _ in 0..24 {
        let index = (world.node(0).status().height.0 % 4) as usize;
        world.kill(index);
        world.start(index);
        assert!(world.beginning(index) > Position(0), "it starts at a base");
        world.assert_equal_states();
        play(&mut world);
        world.assert_equal_states();
    }
    for index in 0..4 {
        let votes = votes(&world, index);
        assert!(votes.len() > 100);
        assert!(votes.values().all(|said| said.len() == 1), "{index} contradicts itself");
        let accused = |notice: &Notice| matches!(notice, Notice::Evidence { .. });
        assert!(!world.hosts[index].notices.iter().any(accused));
    }
}

#[test]
fn a_snapshot_that_a_crash_interrupted_is_fetched_again() {
    let mut world = old_world(1, 60);
    world.start(4);
    let goal = world.node(0).status().height;
    let fetches = |world: &World| entries(world, 4).any(|it| matches!(it, Entry::Part { .. }));
    assert!(world.run_until(Duration::from_secs(60), fetches), "{}", world.why(4));
    // Everything but its last records was written.
    world.kill(4);
    let part = entries(&world, 4).position(|it| matches!(it, Entry::Part { .. })).unwrap();
    world.hosts[4].journal.truncate(part + 1);
    world.hosts[4].durable = part + 1;
    world.start(4);
    let reached = |world: &World| world.node(4).status().height >= goal;
    assert!(world.run_until(Duration::from_secs(60), reached), "{}", world.why(4));
    world.kill(4);
    world.start(4);
    world.assert_equal_states();
}

#[test]
fn a_stalled_download_looks_for_other_sources() {
    let mut world = old_world(1, 60);
    world.start(4);
    let due = |world: &World| world.node(4).sync.deadline();
    let minute = Duration::from_secs(60);
    assert!(world.run_until(minute, |world| due(world).is_some()), "{}", world.why(4));
    let asks_again = due(&world);
    // The request for a part times out later than the requests for offers.
    assert!(world.run_until(minute, |world| due(world) > asks_again), "{}", world.why(4));
    world.queue.clear();
    world.now = due(&world).unwrap();
    world.deliver(4, Event::Tick);
    assert_eq!(due(&world), Some(world.now + SnapshotConfig::default().patience));
}

#[test]
fn a_node_does_not_start_from_a_checkpoint_without_its_snapshot() {
    let mut world = old_world(0, 50);
    world.kill(0);
    let base = entries(&world, 0).position(|it| matches!(it, Entry::Base { .. })).unwrap();
    let whole = entries(&world, 0).position(|it| matches!(it, Entry::Snapshot(_))).unwrap();
    let host = &world.hosts[0];
    let setup = Setup::new(world.genesis.clone(), host.keypair.clone(), host.proof, [0; 32]);
    let setup = Setup { config: world.config, begins: Position(base as u64), ..setup };
    let refused = Node::new(setup, world.now, host.journal[base..whole].to_vec()).unwrap_err();
    assert!(refused.to_string().contains("lacks the snapshot"), "{refused}");
}

#[test]
fn snapshot_packets_match_their_golden_bytes() {
    let block = Hash([0xab; 32]);
    let part = PartId::all(6).nth(5).unwrap();
    let with = |kind: &[u8], rest: &[u8]| [kind, &[0xab; 32], rest].concat();
    let packets = [
        (Packet::AskSnapshot, vec![8]),
        (Packet::AskPart { block, part }, with(&[10], &[6, 5])),
        (Packet::Part { block, answer: PartAnswer::Split(part) }, with(&[11], &[1, 6, 5])),
        (Packet::Part { block, answer: PartAnswer::Gone }, with(&[11], &[2])),
    ];
    for (packet, bytes) in packets {
        assert_eq!(packet.encode(), bytes);
        assert_eq!(Packet::decode(&bytes), Ok(packet));
    }
}
