//! Creating snapshots, downloading them, and restarting from them.

use super::*;
use crate::block::View;
use crate::chain::{PartAnswer, PartId};
use crate::collections::SortedSet;
use crate::consensus::Statement;
use crate::node::SnapshotConfig;
use crate::node::common::packet::Packet;

/// A network that creates a snapshot every eight blocks, and already has some.
fn old_network(players: usize, height: u64) -> Network {
    network_with(8, players, height)
}

fn network_with(interval: u64, players: usize, height: u64) -> Network {
    let mut net = Network::validators(4).players(players).build();
    net.config.snapshots = SnapshotConfig { interval, threshold: 16, ..SnapshotConfig::default() };
    net.start_all(0..4);
    net.open_table_with_pass_bet(100);
    while net.node(0).status().height < Height(height) {
        play(&mut net);
    }
    keep_betting(&mut net);
    net
}

/// Places a bet if there is none, and rolls.
fn play(net: &mut Network) {
    keep_betting(net);
    net.roll(1);
}

fn keep_betting(net: &mut Network) {
    if net.table(1).bets().count() == 0 {
        net.bet(1, "pass", 100);
    }
}

/// The heights of the blocks in a journal.
fn heights(net: &Network, index: usize) -> Vec<Height> {
    let decided = entries(net, index).filter_map(|entry| match entry {
        Entry::Decided(decided) => Some(decided.block.header.height),
        _ => None,
    });
    decided.collect()
}

fn snapshots(net: &Network, index: usize) -> Vec<Height> {
    let heights = entries(net, index).filter_map(|entry| match entry {
        Entry::Snapshot(certified) => Some(certified.header.height),
        _ => None,
    });
    heights.collect()
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_newcomer_fetches_the_newest_state_and_follows_from_there() {
    let mut net = old_network(1, 150);
    let goal = net.node(0).status().height;
    net.start(4);
    net.wait_until(MINUTE, |net| net.node(4).status().height >= goal);
    net.assert_equal_states();
    let held = heights(&net, 4);
    // The first blocks were in flight before the size of the gap was known.
    let fetched = snapshots(&net, 4).into_iter().rfind(|height| !held.contains(height));
    let fetched = fetched.expect("a state was taken instead of its block");
    assert!(fetched.0 + 16 >= goal.0, "{fetched} of {goal}");

    // It participates from then on, also after a restart.
    net.pay(0, 4, 500);
    net.crash(4);
    net.roll(1);
    net.start(4);
    net.assert_equal_states();
    net.execute(4, Operation::Sit { table: TABLE });
    net.bet(4, "field", 5);
    net.roll(1);
    net.assert_equal_states();
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn pruned_peer_forces_state_sync() {
    for threshold in [16, 1000] {
        let mut net = old_network(1, 40);
        net.nodes[0].disk.records.iter_mut().take(50).for_each(|old| old.label = Label::Plain);
        net.linked = |one, other| one.max(other) < 4 || one.min(other) == 0;
        net.config.snapshots.threshold = threshold;
        let goal = net.node(0).status().height;
        net.start(4);
        net.wait_until(MINUTE, |net| net.node(4).status().height >= goal);
        assert!(!heights(&net, 4).contains(&Height(1)));
        net.assert_equal_states();
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_requested_snapshot_is_served_if_the_blocks_below_it_are_gone() {
    // Without and with an older regular snapshot.
    for (interval, height) in [(1024, 1), (32, 33)] {
        let mut net = network_with(interval, 1, height);
        net.deliver(0, Event::SnapshotWanted);
        play(&mut net);
        let requested = *snapshots(&net, 0).last().unwrap();
        assert!(!requested.0.is_multiple_of(interval));
        for record in &mut net.nodes[0].disk.records {
            if matches!(record.label, Label::Block(height) if height <= requested) {
                record.label = Label::Plain;
            }
        }
        net.linked = |one, other| one.max(other) < 4 || one.min(other) == 0;
        net.start(4);
        net.wait_until(7 * SECOND, |net| snapshots(net, 4).contains(&requested));
        net.assert_equal_states();
    }
}

#[test]
fn a_download_finishes_although_newer_snapshots_appear_meanwhile() {
    let mut net = network_with(2, 1, 8);
    for record in &mut net.nodes[0].disk.records {
        if record.label == Label::Block(Height(1)) {
            record.label = Label::Plain;
        }
    }
    net.linked = |one, other| one.max(other) < 4 || one.min(other) == 0;
    net.start(4);
    let retry_at = net.now + SnapshotConfig::default().patience;
    let pay = Operation::Transfer { to: net.address(1), amount: Chips(1) };
    while snapshots(&net, 4).is_empty() {
        assert!(net.now < retry_at, "the first download has failed");
        let id = net.submit(0, pay.clone()).unwrap();
        net.wait_until(MINUTE, |net| net.done(0, id).is_some());
    }
    let (fetched, newest) = (snapshots(&net, 4)[0], net.node(0).status().height);
    assert!(fetched.0 + 6 < newest.0, "the chain has not moved on: {fetched} of {newest}");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_start_from_a_snapshot_leads_to_the_same_state() {
    let mut net = old_network(0, 50);
    let made = snapshots(&net, 2);
    assert!(made.len() >= 5, "{made:?}");
    let before = (net.node(2).status().height, net.node(2).state().root());
    net.run_for(Duration::from_millis(50));
    net.crash(2);
    // Blocks below the last snapshot are not executed, so a corrupt one goes unnoticed.
    let last = *made.last().unwrap();
    for record in &mut net.nodes[2].disk.records {
        if let Ok(Entry::Decided(mut decided)) = Entry::from_bytes(&record.bytes)
            && decided.block.header.height <= last
            && decided.block.header.height.0 + 8 > last.0
        {
            decided.block.body = Bytes::from_static(b"nonsense");
            *record = Entry::Decided(decided).to_record();
        }
    }
    net.start(2);
    assert!(net.node(2).status().height >= before.0);
    net.roll(1);
    net.assert_equal_states();
}

#[test]
fn a_requested_snapshot_is_not_served_to_peers() {
    let mut net = network_with(1_000, 0, 10);
    let before = net.node(0).status();
    assert_eq!(before.snapshot, None);
    net.deliver(0, Event::SnapshotWanted);
    play(&mut net);
    let made = net.node(0).status().snapshot.unwrap();
    assert!(before.height < made, "{made}");
    assert_eq!((snapshots(&net, 0), snapshots(&net, 1)), (vec![made], vec![]));
    net.run_for(Duration::from_millis(50));
    net.crash(0);
    let begins = usize::try_from(net.nodes[0].disk.checkpoint().0).unwrap();
    let label = net.nodes[0].disk.records[begins].label;
    assert_eq!(label, Label::Base { height: made, follows: true }, "nothing before it is read");
    net.start(0);
    assert_eq!(net.node(0).status().snapshot, Some(made));
    play(&mut net);
    net.assert_equal_states();
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_node_does_not_start_from_an_incomplete_snapshot() {
    let mut net = old_network(0, 50);
    net.crash(0);
    let part = net.nodes[0]
        .disk
        .records
        .iter()
        .rposition(|record| matches!(Entry::from_bytes(&record.bytes), Ok(Entry::Part { .. })));
    let host = &mut net.cluster.nodes[0];
    host.disk.records.remove(part.unwrap());
    let setup = Setup::new(net.genesis.clone(), host.keypair.clone(), host.proof, [0; 32]);
    let setup = Setup { config: net.config, ..setup };
    let refused = Node::new(setup, net.cluster.now, host.disk.records.clone()).unwrap_err();
    assert!(refused.to_string().contains("snapshot"), "{refused}");
}

#[test]
fn a_start_does_not_verify_its_own_transactions_again() {
    // The first rules need no second epoch, whose proof is verified.
    let mut net = Network::validators(1).players(1).rules(rules::FIRST).build();
    // The plain node below would refuse these signatures.
    net.simulation.signatures = crate::simulation::Signatures::StandIn([7; 32]);
    net.start_all(0..2);
    net.pay(0, 1, 100);
    let (host, root) = (&net.nodes[0], net.node(0).state().root());
    let setup = Setup::new(net.genesis.clone(), host.keypair.clone(), host.proof, [0; 32]);
    let started: Node = Node::new(setup, net.cluster.now, host.disk.records.clone()).unwrap();
    assert_eq!(started.state().root(), root);
}

/// Every vote of one validator in epoch 1, by view and kind.
fn votes(net: &Network, index: usize) -> SortedMap<(View, u8), SortedSet<Vec<u8>>> {
    let mut votes: SortedMap<_, SortedSet<_>> = SortedMap::new();
    // The views of closing blocks are used again in the next epoch.
    for entry in entries(net, index).skip_while(|entry| !matches!(entry, Entry::Ended(_))) {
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
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_validator_started_at_a_checkpoint_does_not_contradict_earlier_votes() {
    let mut net = old_network(1, 50);
    for _ in 0..24 {
        let index = (net.node(0).status().height.0 % 4) as usize;
        net.crash(index);
        net.start(index);
        assert!(net.nodes[index].disk.checkpoint() > Position(0), "it starts at a base");
        net.assert_equal_states();
        play(&mut net);
        net.assert_equal_states();
    }
    for index in 0..4 {
        let votes = votes(&net, index);
        assert!(votes.len() > 100);
        assert!(votes.values().all(|said| said.len() == 1), "{index} contradicts itself");
        let accused = |notice: &Notice| matches!(notice, Notice::Evidence { .. });
        assert!(!net.nodes[index].notices.iter().any(accused));
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_snapshot_that_a_crash_interrupted_is_fetched_again() {
    let mut net = old_network(1, 60);
    net.start(4);
    let goal = net.node(0).status().height;
    net.wait_until(MINUTE, |net| entries(net, 4).any(|it| matches!(it, Entry::Part { .. })));
    // Everything but its last records was written.
    net.crash(4);
    let part = entries(&net, 4).position(|it| matches!(it, Entry::Part { .. })).unwrap();
    net.nodes[4].disk.records.truncate(part + 1);
    net.nodes[4].disk.durable = part + 1;
    net.start(4);
    net.wait_until(MINUTE, |net| net.node(4).status().height >= goal);
    net.crash(4);
    net.start(4);
    net.assert_equal_states();
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_stalled_download_looks_for_other_sources() {
    let mut net = old_network(1, 60);
    net.start(4);
    let due = |net: &Network| net.node(4).sync.deadline();
    net.wait_until(MINUTE, |net| net.node(4).status().epoch.0 == 1 && due(net).is_some());
    let asks_again = due(&net);
    // The request for a part times out later than the requests for offers.
    net.wait_until(MINUTE, |net| due(net) > asks_again);
    net.retain(|_| false);
    net.now = due(&net).unwrap();
    net.deliver(4, Event::Tick);
    assert_eq!(due(&net), Some(net.now + SnapshotConfig::default().patience));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_node_does_not_start_from_a_checkpoint_without_its_snapshot() {
    let mut net = old_network(0, 50);
    net.crash(0);
    let base = entries(&net, 0).position(|it| matches!(it, Entry::BaseInEpoch { .. })).unwrap();
    let whole = entries(&net, 0).position(|it| matches!(it, Entry::Snapshot(_))).unwrap();
    let host = &net.cluster.nodes[0];
    let setup = Setup::new(net.genesis.clone(), host.keypair.clone(), host.proof, [0; 32]);
    let setup = Setup { config: net.config, begins: Position(base as u64), ..setup };
    let refused =
        Node::new(setup, net.cluster.now, host.disk.records[base..whole].to_vec()).unwrap_err();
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
