//! Networks whose validators and rules change.

use super::*;
use crate::block::{Milestone, ValidatorIndex};
use crate::chain::{Change, Offence, rules};
use crate::consensus::{Message, Statement};
use crate::identity::{Context, Epoch, PeerId};
use crate::journal::Entry;
use crate::keyring::NetworkKey;
use crate::mesh::Attempt;
use crate::node::common::packet::{Agreement, Packet};
use crate::node::{Leaving, SnapshotConfig};
use crate::wire::List;

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);

/// Four validators and `players`, with a table at which the second validator plays.
fn playing(players: usize) -> World {
    let mut world = World::new(4, players);
    world.open_table_with_pass_bet(100);
    world
}

pub(super) fn command(
    world: &mut World,
    index: usize,
    command: Command,
) -> Result<CommandId, Refusal> {
    let node = world.hosts[index].node.as_mut().expect("it runs");
    let outcome = node.submit(world.now, command);
    world.perform_actions(index);
    outcome
}

/// Upgrades from the original rules.
pub(super) fn upgrade(world: &mut World) {
    for index in 0..4 {
        command(world, index, Command::Upgrade).unwrap();
    }
    await_epoch(world, 1);
}

/// Upgrades from the original rules to rules 2.
pub(super) fn upgrade_to_council(world: &mut World) {
    for index in 0..4 {
        world.hosts[index].node.as_mut().unwrap().upgrade_to(world.now, rules::COUNCIL).unwrap();
        world.perform_actions(index);
    }
    await_epoch(world, 1);
}

/// Waits until all running nodes are in `epoch` and its dice key is in use.
pub(super) fn await_epoch(world: &mut World, epoch: u64) {
    let is_there = |node: &Node| {
        let status = node.status();
        let meta = node.state().meta();
        status.epoch == Epoch(epoch) && meta.epoch == Epoch(epoch) && meta.dice_key.is_some()
    };
    let all = |world: &World| world.running().all(is_there);
    assert!(world.run_until(5 * MINUTE, all), "{}", world.running().next().unwrap().waiting_for());
}

pub(super) fn peer(world: &World, index: usize) -> PeerId {
    world.hosts[index].keypair.peer()
}

pub(super) fn change(world: &World, leave: &[usize], join: &[usize]) -> Change {
    let card = |index: &usize| {
        let Host { keypair, proof, .. } = &world.hosts[*index];
        ValidatorCard::new(keypair, *proof)
    };
    Change {
        leave: List::new(leave.iter().map(|index| peer(world, *index)).collect()).unwrap(),
        join: List::new(join.iter().map(card).collect()).unwrap(),
        rules: None,
    }
}

/// The first of `present` proposes a change, and all required nodes approve it.
pub(super) fn pass(world: &mut World, present: &[usize], leave: &[usize], join: &[usize]) {
    let change = change(world, leave, join);
    let (proposer, hash) = (peer(world, present[0]), change.hash());
    world.execute(present[0], Operation::Propose { change: change.into() });
    for index in present[1..].iter().chain(join) {
        let approve = Operation::Approve { proposer, change: hash };
        match world.submit(*index, approve) {
            Ok(id) => assert!(world.run_until(MINUTE, |world| world.done(*index, id).is_some())),
            // The change already has enough approvals.
            Err(Refusal::Rejected(Rejection::NoSuchProposal)) => {}
            Err(refusal) => panic!("{refusal}"),
        }
    }
}

fn assert_one_state(world: &World) {
    let height = world.running().map(|node| node.status().height).min().unwrap();
    let roots: Vec<_> = world
        .running()
        .filter(|node| node.status().height == height)
        .map(|node| node.status().state_root)
        .collect();
    assert!(roots.windows(2).all(|pair| pair[0] == pair[1]));
    assert!(world.running().all(|node| node.state().conserved()));
}

#[test]
fn a_quorum_upgrades_the_rules_and_play_continues() {
    let mut world = playing(1);
    world.roll(1);
    for index in 0..2 {
        command(&mut world, index, Command::Upgrade).unwrap();
        world.run_until(MINUTE, |_| false);
        assert_eq!(world.node(0).status().epoch, Epoch(0), "{index}");
    }
    keep_playing(&mut world);
    command(&mut world, 2, Command::Upgrade).unwrap();
    await_epoch(&mut world, 1);
    assert_eq!(world.node(4).state().rules(), rules::NEWEST);
    assert!(matches!(
        command(&mut world, 0, Command::Upgrade),
        Err(Refusal::Rejected(Rejection::BadChange(_)))
    ));
    keep_playing(&mut world);
    assert_one_state(&world);
}

#[test]
fn greetings_are_repeated_only_until_both_have_arrived() {
    use crate::node::full::epochs::tracker::Greeting;
    let mut world = World::new(4, 0);
    upgrade(&mut world);
    let are_over = |world: &World| {
        let greetings = |node: &Node| {
            node.mesh.peers().map(|peer| node.epochs.greeting(peer.link)).collect::<Vec<_>>()
        };
        world.running().all(|node| greetings(node) == [Some(Greeting::Mutual); 3])
    };
    assert!(world.run_until(MINUTE, are_over));
    assert!(!world.run_until(MINUTE, |world| !are_over(world)), "somebody greeted again");
    let Host { node, links, .. } = &mut world.hosts[2];
    links.values().for_each(|link| node.as_mut().unwrap().epochs.remove_link(*link));
    assert!(world.run_until(MINUTE, are_over));
}

#[test]
fn a_node_offline_for_epochs_fetches_their_ends_and_a_state_and_restarts_from_it() {
    let mut world = World::stopped(4, 3, |_, _| true, true);
    world.config.snapshots =
        SnapshotConfig { interval: 8, threshold: 16, ..SnapshotConfig::default() };
    (0..7).for_each(|index| world.start(index));
    world.open_table();
    for player in [4, 5] {
        let to = world.address(player);
        world.execute(0, Operation::Transfer { to, amount: Chips(100) });
    }
    world.execute(1, Operation::Sit { table: TABLE });
    world.bet(1, "pass", 100);
    world.kill(6);
    while world.node(0).status().height < Height(400) {
        keep_playing(&mut world);
    }
    upgrade(&mut world);
    pass(&mut world, &[0, 1, 2, 3], &[0], &[4]);
    await_epoch(&mut world, 2);
    pass(&mut world, &[4, 1, 2, 3], &[1], &[5]);
    await_epoch(&mut world, 3);
    let height = world.node(2).status().height.0 + 40;
    assert!(world.run_until(60 * MINUTE, |world| world.node(2).status().height.0 >= height));
    world.start(6);
    await_epoch(&mut world, 3);
    let journal = world.hosts[6].journal.iter().map(|it| Entry::from_bytes(&it.bytes).unwrap());
    let (ends, others): (Vec<Entry>, _) =
        journal.partition(|entry| matches!(entry, Entry::Ended(_)));
    let skips = |entry: &Entry| matches!(entry, Entry::BaseInEpoch { follows: false, .. });
    assert!(ends.is_empty() && others.iter().any(skips), "it has fetched the blocks");
    // It may read all of its journal, or only what follows the newest checkpoint.
    for begins in [Some(Position(0)), None] {
        world.kill(6);
        world.start_at(6, begins);
        await_epoch(&mut world, 3);
    }
    world.execute(2, Operation::Transfer { to: world.address(6), amount: Chips(1) });
    assert_one_state(&world);
}

#[test]
fn a_node_offline_during_validator_and_key_changes_learns_both() {
    let mut world = World::stopped(4, 3, |_, _| true, true);
    for host in &mut world.hosts {
        host.keys = StoredKeys::of(NetworkKey::first(&mut Rng::new([5; 32])));
    }
    (0..7).for_each(|index| world.start(index));
    for player in [4, 5, 6] {
        let to = world.address(player);
        world.execute(0, Operation::Transfer { to, amount: Chips(100) });
    }
    upgrade(&mut world);
    world.kill(6);
    pass(&mut world, &[0, 1, 2, 3], &[0], &[4]);
    await_epoch(&mut world, 2);
    pass(&mut world, &[4, 1, 2, 3], &[1], &[5]);
    await_epoch(&mut world, 3);
    // Only the validators of epoch 3 endorse the new key, and none of the old ones remain.
    let rotate = Command::Rotate { without: vec![], with: vec![] };
    let rotation = command(&mut world, 4, rotate).unwrap();
    world.run_until(SECOND, |_| false);
    command(&mut world, 5, Command::Endorse { rotation }).unwrap();
    world.run_until(2 * MINUTE, |_| false);
    let version = |node: &Node| node.status().private.unwrap().version;
    assert!(world.running().all(|node| version(node) == 1));
    world.start(6);
    await_epoch(&mut world, 3);
    assert!(world.running().all(|node| version(node) == 1));
    assert_one_state(&world);
}

/// Bets and rolls, after any automatic roll that is due.
pub(super) fn keep_playing(world: &mut World) {
    let is_calm = |node: &Node| {
        let phase = node.state().table(TABLE).unwrap().table.phase();
        matches!(phase, craps::Phase::Betting { .. })
    };
    assert!(world.run_until(MINUTE, |world| world.running().all(is_calm)));
    if world.node(1).state().table(TABLE).unwrap().table.bets().count() == 0 {
        world.bet(1, "pass", 100);
    }
    world.roll(1);
}

#[test]
fn operations_of_newer_rules_are_not_relayed_under_the_original_rules() {
    let mut world = playing(0);
    let name = Text::new("anna").unwrap();
    let refused = world.submit(1, Operation::SetName { name: name.clone() });
    assert_eq!(refused, Err(Refusal::Rejected(Rejection::OldRules)));
    // Another node sends it directly.
    let Host { keypair, .. } = &world.hosts[1];
    let (sender, nonce, expires) = (world.address(1), crate::chain::Nonce(60), Height(500));
    let transaction = crate::chain::Transaction {
        sender,
        nonce,
        expires,
        operation: Operation::SetName { name },
    };
    let signed = transaction.sign(keypair, world.genesis.network());
    let (id, packet) = (signed.id(), Packet::Transaction(signed.signed().clone()));
    let now = world.now;
    world.hosts[1].node.as_mut().unwrap().broadcast(&packet, Attempt::default());
    world.deliver(1, Event::Tick);
    world.run_until(Duration::from_secs(2), |_| false);
    assert!(world.now > now && world.running().all(|node| !node.is_waiting(&id)));
    upgrade(&mut world);
    let name = Text::new("anna").unwrap();
    world.execute(1, Operation::SetName { name });
}

#[test]
fn nodes_begin_at_checkpoints_and_fetch_states_in_later_epochs() {
    let mut world = World::stopped(4, 2, |_, _| true, true);
    world.config.snapshots =
        SnapshotConfig { interval: 8, threshold: 16, ..SnapshotConfig::default() };
    (0..5).for_each(|index| world.start(index));
    world.open_table_with_pass_bet(100);
    upgrade(&mut world);
    world.kill(4);
    let height = world.node(0).status().height.0 + 160;
    while world.node(0).status().height < Height(height) {
        keep_playing(&mut world);
    }
    let begins = |world: &World, index: usize| {
        let record = &world.hosts[index].journal[world.beginning(index).0 as usize];
        Entry::from_bytes(&record.bytes).unwrap()
    };
    assert!(matches!(begins(&world, 2), Entry::BaseInEpoch { .. }));
    for index in 0..4 {
        world.kill(index);
        world.start(index);
    }
    // One went offline during the epoch; the other starts from the genesis, where no snapshot
    // helps.
    world.start(4);
    world.start(5);
    let there = |world: &World| {
        let newest = world.running().map(|node| node.status().height).max().unwrap();
        world.running().all(|node| node.status().height.0 + 2 >= newest.0)
    };
    assert!(world.run_until(MINUTE, there));
    let has_fetched = |world: &World, index: usize| {
        let mut entries = world.hosts[index].journal.iter().map(|it| Entry::from_bytes(&it.bytes));
        entries.any(|entry| matches!(entry, Ok(Entry::BaseInEpoch { follows: false, .. })))
    };
    assert!(has_fetched(&world, 4));
    keep_playing(&mut world);
    assert_one_state(&world);
}

#[test]
fn a_table_survives_the_replacement_of_all_validators() {
    let mut world = playing(4);
    upgrade(&mut world);
    for index in 4..8 {
        let to = world.address(index);
        world.execute(0, Operation::Transfer { to, amount: Chips(10) });
    }
    keep_playing(&mut world);
    pass(&mut world, &[0, 1, 2, 3], &[], &[4, 5, 6]);
    await_epoch(&mut world, 2);
    let status = world.node(7).status();
    assert_eq!((status.validators, status.dice.members, status.dice_threshold), (7, 7, 5));
    keep_playing(&mut world);
    pass(&mut world, &[4, 1, 2, 3, 5, 6], &[0, 1], &[]);
    await_epoch(&mut world, 3);
    keep_playing(&mut world);
    pass(&mut world, &[5, 6, 2, 3], &[2, 3], &[7]);
    await_epoch(&mut world, 4);
    for index in [0, 2, 3] {
        world.kill(index);
    }
    let members: Vec<_> = world.node(4).state().council().unwrap().peers().collect();
    assert_eq!(members.len(), 4);
    assert!((4..8).all(|index| members.contains(&peer(&world, index))));
    keep_playing(&mut world);
    assert_one_state(&world);
    // Nodes that were offline or start with an empty journal reach the same state.
    world.start(0);
    world.hosts[3].journal.clear();
    world.hosts[3].durable = 0;
    world.start(3);
    await_epoch(&mut world, 4);
    keep_playing(&mut world);
    assert_one_state(&world);
    // So do all nodes after a restart.
    for index in 0..8 {
        if world.hosts[index].node.is_some() {
            world.kill(index);
        }
    }
    (0..8).for_each(|index| world.start(index));
    await_epoch(&mut world, 4);
    keep_playing(&mut world);
    assert_one_state(&world);
}

/// The last validator signs two conflicting votes, which the first one relays.
fn equivocate(world: &mut World) {
    let key = &world.hosts[3].keypair.clone();
    let node = world.hosts[0].node.as_mut().unwrap();
    let (epoch, view) = (node.epochs.current(), node.consensus.view().next());
    let context = Context { network: node.chain.network(), epoch };
    for block in [1, 2] {
        let (block, time) = (Hash([block; 32]), BlockTime(START_MS));
        let vote = Statement::Notarize { view, block, time };
        let vote = vote.sign(ValidatorIndex(3), key, &context).into_inner();
        let packet = Packet::of_agreement(epoch, Agreement::Consensus(Message::Vote(vote)));
        node.broadcast(&packet, Attempt::default());
    }
    world.deliver(0, Event::Tick);
}

/// Waits until every node has marked the last validator and no accusation is pending.
fn is_marked(world: &mut World) {
    let guilty = peer(world, 3);
    let done = |node: &Node| {
        let marked = node.standing().marked;
        matches!(&marked[..], [one] if (one.peer, one.offence) == (guilty, Offence::TwoVotes))
            && node.epochs.queued_accusations() == 0
            && node.status().waiting_transactions == 0
    };
    let is_done = world.run_until(MINUTE, |world| world.running().all(done));
    let state = |node: &Node| (node.standing(), node.epochs.queued_accusations(), node.status());
    assert!(is_done, "{:#?}", world.running().map(state).collect::<Vec<_>>());
}

#[test]
fn an_equivocating_validator_is_marked_and_removed_without_a_vote() {
    let mut world = playing(1);
    upgrade(&mut world);
    equivocate(&mut world);
    is_marked(&mut world);
    assert!(world.running().all(|node| node.standing().leaving.is_none()));
    let change = change(&world, &[], &[]);
    world.execute(1, Operation::Propose { change: change.into() });
    let leaving = world.node(3).standing().leaving;
    assert!(matches!(leaving, Some(Leaving::MustStay { .. })), "{leaving:?}");
    await_epoch(&mut world, 2);
    let leaving: Vec<_> = world.running().map(|node| node.standing().leaving).collect();
    assert_eq!(leaving, [None, None, None, Some(Leaving::MayGo), None]);
    assert_eq!(world.node(0).status().validators, 3);
    assert!(world.running().all(|node| node.standing().marked.is_empty()));
    world.kill(3);
    keep_playing(&mut world);
    assert_one_state(&world);
}

#[test]
fn evidence_from_the_original_rules_counts_after_the_upgrade() {
    let mut world = playing(0);
    equivocate(&mut world);
    world.run_until(MINUTE, |_| false);
    assert!(world.running().all(|node| node.status().waiting_transactions == 0));
    for index in 0..3 {
        command(&mut world, index, Command::Upgrade).unwrap();
    }
    await_epoch(&mut world, 1);
    is_marked(&mut world);
    keep_playing(&mut world);
    assert_one_state(&world);
}

#[test]
fn a_newcomer_halts_if_the_chain_contradicts_its_milestone() {
    let mut world = playing(2);
    for index in [4, 5] {
        world.kill(index);
        world.hosts[index].journal.clear();
        world.hosts[index].durable = 0;
    }
    upgrade(&mut world);
    let milestone = world.node(0).state().ends().last().unwrap().as_end().unwrap().milestone();
    let forged = Milestone { closing: Hash([7; 32]), ..milestone };
    let invite = |world: &mut World, index: usize, milestone| {
        world.start(index);
        world.hosts[index].node.as_mut().unwrap().expect_milestone(milestone);
    };
    invite(&mut world, 4, milestone);
    invite(&mut world, 5, forged);
    assert!(world.node(4).waiting_for().contains("catching up from epoch 0 to epoch 1"));
    let halted = |world: &World| world.node(5).status().halted;
    assert!(world.run_until(MINUTE, |world| halted(world).is_some()));
    assert!(halted(&world).unwrap().contains("contradicts the ticket"));
    assert!(world.run_until(MINUTE, |world| world.node(4).status().epoch == Epoch(1)));
    assert!(!world.node(4).waiting_for().contains("catching up"));
    // It halts again after a restart, and also if it gets the ticket later.
    world.kill(5);
    invite(&mut world, 5, forged);
    assert!(world.run_until(MINUTE, |world| halted(world).is_some()));
    world.kill(5);
    world.kill(4);
    invite(&mut world, 4, forged);
    assert!(world.node(4).status().halted.is_some());
}

/// Regenerates the golden receipts and journal records of a network whose validators change between
/// rolls. After a format change, run `cargo test -p bitcraps-protocol write_what_later_epochs_leave
/// -- --ignored`.
#[test]
#[ignore = "writes into the sources"]
fn write_what_later_epochs_leave() {
    let mut world = World::new(2, 1);
    world.open_table();
    world.execute(1, Operation::Sit { table: TABLE });
    let to = world.address(2);
    world.execute(0, Operation::Transfer { to, amount: Chips(10) });
    for index in 0..2 {
        world.hosts[index].node.as_mut().unwrap().upgrade_to(world.now, rules::COUNCIL).unwrap();
        world.perform_actions(index);
    }
    await_epoch(&mut world, 1);
    pass(&mut world, &[0, 1], &[0], &[2]);
    await_epoch(&mut world, 2);
    world.bet(1, "pass", 10);
    world.bet(1, "place:6", 12);
    let round = world.round();
    world.roll(1);
    world.deliver(1, Event::SnapshotWanted);
    keep_playing(&mut world);

    let kept = |name: &str| alloc::format!("{}/{name}", env!("CARGO_MANIFEST_DIR"));
    let write = |name: &str, bytes: &[u8]| std::fs::write(kept(name), bytes).unwrap();
    let material = world.node(1).rolls().material(TABLE, round).unwrap();
    write("src/receipt/golden/2.genesis", &world.genesis.encode());
    let receipt = material.clone().receipt(Some(peer(&world, 1))).unwrap();
    write("src/receipt/golden/2.receipt", &receipt.encode());
    write("src/receipt/golden/2-anybody.receipt", &material.receipt(None).unwrap().encode());
    let is_new = |record: &&Record| match Entry::from_bytes(&record.bytes).unwrap() {
        Entry::Ended(_) | Entry::BaseInEpoch { .. } => true,
        Entry::Decided(decided) => !crate::chain::Body::is_ordinary(&decided.block.body),
        _ => false,
    };
    let records = world.hosts[1].journal.iter().filter(is_new);
    let hex = |bytes: &[u8]| data_encoding::HEXLOWER.encode(bytes);
    let lines = records.map(|record| alloc::format!("journal {}\n", hex(&record.bytes)));
    let genesis = alloc::format!("genesis {}\n", hex(&world.genesis.encode()));
    let lines: alloc::string::String = [genesis].into_iter().chain(lines).collect();
    write("tests/golden/epochs.txt", lines.as_bytes());
}
