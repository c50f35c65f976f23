//! A state with very many accounts in one bucket is stored, restored, fetched and proved.

use super::*;
use crate::chain::tests::{crowd, crowded_peer};
use crate::chain::{PartId, StateKey};
use crate::journal::Entry;
use crate::light::Subject;
use crate::node::common::packet::Packet;
use crate::node::{LightSetup, SnapshotConfig};
use crate::wire::limits;

const MINUTE: Duration = Duration::from_secs(60);

fn key(number: u32) -> StateKey {
    StateKey::Account(crowded_peer(number))
}

/// One validator that was restarted from a snapshot with `accounts` in one bucket.
fn crowded_world(accounts: u32) -> World {
    let mut world = World::stopped(1, 2, |_, _| true, true);
    world.config.snapshots = SnapshotConfig { interval: 8, ..SnapshotConfig::default() };
    world.start(0);
    let chain = &mut world.hosts[0].node.as_mut().unwrap().chain;
    let (block, slot) = chain.finalized();
    chain.adopt(block, slot, crowd(chain.state(), accounts));
    while world.node(0).status().height < Height(10) {
        world.execute(0, Operation::Transfer { to: world.address(1), amount: Chips(1) });
    }
    world.run_until(Duration::from_millis(50), |_| false);
    world.kill(0);
    // These blocks do not lead from the genesis to the crowded state.
    let pruned = world.beginning(0).0 as usize;
    world.hosts[0].journal[..pruned].iter_mut().for_each(|record| record.label = Label::Plain);
    world.start(0);
    world
}

#[test]
fn a_bucket_of_120_000_accounts_is_restored_fetched_and_proved() {
    let mut world = crowded_world(120_000);
    assert!(world.hosts[0].journal.iter().all(|record| record.bytes.len() < 64 * 1024));
    world.start(1);
    world.assert_equal_states();
    world.run_until(Duration::from_millis(50), |_| false);
    world.kill(1);
    world.start(1);
    assert_eq!(world.node(1).state().accounts().count(), 120_002);

    let host = &mut world.hosts[2];
    let setup = LightSetup::new(world.genesis.clone(), host.keypair.clone(), host.proof, [7; 32]);
    host.light = Some(LightNode::new(setup, world.now));
    world.link_up(2);
    for number in [0, 1, 100_000, 100_001, 239_999, 240_000] {
        let light = world.hosts[2].light.as_mut().unwrap();
        let question = light.ask(world.now, Subject::Entry(key(number))).unwrap();
        world.perform_actions(2);
        assert!(world.run_until(MINUTE, |world| world.hosts[2].answers.contains_key(&question)));
        let answer = &world.hosts[2].answers[&question];
        let Ok(Proven::Entry(_, entry)) = answer else { panic!("{number}: {answer:?}") };
        assert_eq!(entry.is_some(), number % 2 == 1);
    }
}

#[test]
fn a_node_starts_from_a_bucket_that_a_release_stored_in_one_record() {
    let mut world = crowded_world(100_000);
    let root = world.node(0).state().root();
    let bucket = PartId::holding(&key(0));
    let mut whole = world.node(0).state().part(bucket, 0);
    world.kill(0);
    let host = &mut world.hosts[0];
    host.journal.retain_mut(|record| match Entry::from_bytes(&record.bytes).unwrap() {
        Entry::Part { block, part } if part.id() == bucket => {
            whole.take().map(|part| *record = Entry::Part { block, part }.to_record()).is_some()
        }
        _ => true,
    });
    host.durable = host.journal.len();
    assert!(host.journal.iter().any(|record| record.bytes.len() > limits::MESSAGE_BYTES));
    world.start(0);
    assert_eq!(world.node(0).state().root(), root);
}

#[test]
fn requests_for_a_crowded_bucket_in_bulk_are_throttled() {
    let mut world = crowded_world(12_000);
    world.start(1);
    world.assert_equal_states();
    // On a new link it has not announced that it reads slices.
    world.run_until(Duration::from_millis(50), |_| false);
    world.kill(1);
    world.start(1);
    world.run_until(Duration::from_secs(1), |_| false);
    let question = crate::light::Question { above: Height(0), subject: Subject::Entry(key(0)) };
    let link = world.hosts[1].links[&0];
    let node = world.hosts[1].node.as_mut().unwrap();
    (0..600).for_each(|_| node.unicast(link, &Packet::AskLight(question)));
    // It ignores the answers, which a full node would take for unsolicited.
    while let Some(output) = world.hosts[1].node.as_mut().unwrap().mesh.poll() {
        if let crate::mesh::Output::Send { frame, .. } = output {
            let Some(&back) = world.hosts[0].links.get(&1) else { break };
            world.deliver(0, Event::Received { link: back, frame });
            let mesh = &mut world.hosts[1].node.as_mut().unwrap().mesh;
            mesh.handle(world.now, crate::mesh::Input::Sent { link });
        }
    }
    let back = world.hosts[0].links[&1];
    let is_throttled = |at| world.node(0).mesh.is_throttled(at, back, crate::mesh::Work::Requests);
    assert!(is_throttled(world.now));
    assert!(!is_throttled(world.now + Duration::from_millis(50)), "the rest were not served");
}
