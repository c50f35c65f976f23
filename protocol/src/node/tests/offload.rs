//! Nodes whose driver runs signature checks and snapshots as jobs.

use super::guards::faults_seen_by;
use super::load::pay;
use super::*;
use crate::chain::SignedTransaction;
use crate::event::Fault;
use crate::identity::KeyCache;
use crate::light::{Objection, Question, Subject};
use crate::mesh::Attempt;
use crate::node::common::packet::Packet;
use crate::node::{Job, SnapshotConfig};
use crate::wire::{decode, encode};

const MOMENT: Duration = Duration::from_millis(200);
/// The node that is not a validator.
const OUTSIDER: usize = 4;

impl World {
    fn node_mut(&mut self, index: usize) -> &mut Node {
        self.hosts[index].node.as_mut().unwrap()
    }

    fn wait(&mut self) {
        self.run_until(MOMENT, |_| false);
    }

    fn signature_jobs(&mut self) -> Vec<Job> {
        core::iter::from_fn(|| self.node_mut(0).poll_signature_job()).collect()
    }

    /// Runs a job of node 0. Returns the number of its signatures.
    fn finish(&mut self, job: Job) -> usize {
        let (now, signatures) = (self.now, job.signatures());
        self.node_mut(0).finish_job(now, job.run(&mut KeyCache::default()));
        self.perform_actions(0);
        signatures
    }

    /// Runs all signature jobs of node 0, last first. Returns the number of their signatures.
    fn finish_all(&mut self) -> usize {
        self.signature_jobs().into_iter().rev().map(|job| self.finish(job)).sum()
    }

    /// Signs a validator's first `count` transfers.
    fn transfers(&self, from: usize, count: u64) -> Vec<SignedTransaction> {
        let pay = || Operation::Transfer { to: self.address(0), amount: Chips(1) };
        (1..=count).map(|nonce| self.sign(&self.hosts[from].keypair, nonce, pay())).collect()
    }

    fn gossip(&mut self, transactions: &[SignedTransaction]) {
        for signed in transactions {
            let packet = Packet::Transaction(signed.clone());
            self.node_mut(OUTSIDER).broadcast(&packet, Attempt::default());
        }
        self.deliver(OUTSIDER, Event::Tick);
        self.wait();
    }

    fn balance(&self, index: usize) -> Chips {
        self.node(index).state().account(&self.address(0).peer).unwrap().balance
    }
}

/// A network in which node 0 offloads, and only it is linked to the outsider.
fn world() -> World {
    let mut world =
        World::with_links(4, 1, |one, other| one.max(other) < OUTSIDER || one.min(other) == 0);
    world.wait();
    world.node_mut(0).enable_offloading();
    world
}

#[test]
fn a_re_signed_transaction_is_checked_once() {
    let mut world = world();
    let key = world.hosts[1].keypair.clone();
    let unfunded = world.sign(&key, 1, pay(&world, u64::MAX));
    let network = world.genesis.network();
    let copies: Vec<_> = (0..20).map(|it| unfunded.sign_again(&key, network, it)).collect();
    // While the first copy is parked, and once it is pending.
    for (copies, checks) in copies.chunks(10).zip([1, 0]) {
        world.gossip(copies);
        assert_eq!(world.finish_all(), checks);
    }
    assert_eq!(copies.iter().filter(|it| world.node(0).chain.is_verified(it)).count(), 1);
}

#[test]
fn gossip_waits_for_its_checks_and_keeps_its_order() {
    let mut world = world();
    world.gossip(&world.transfers(1, 40));
    let [first, second] = <[Job; 2]>::try_from(world.signature_jobs()).unwrap();
    assert_eq!(world.finish(second), 8);
    assert_eq!(world.node(0).chain.mempool_len(), 0);
    assert_eq!(world.finish(first), 32);
    assert_eq!(world.node(0).chain.mempool_len(), 40);
    // Their sender is a validator that did not publish them, so they spread when offered again.
    let are_final = |world: &World| (0..4).all(|index| world.balance(index) == Chips(10_040));
    assert!(world.run_until(60 * MOMENT, are_final));
    assert_eq!(world.finish_all(), 0);
}

#[test]
fn a_block_shares_the_checks_of_parked_transactions() {
    let mut world = world();
    for signed in world.transfers(1, 5) {
        let now = world.now;
        world.node_mut(1).submit(now, Command::Submit(signed)).unwrap();
    }
    world.perform_actions(1);
    assert!(world.run_until(60 * MOMENT, |world| world.balance(1) == Chips(10_005)));
    world.wait();
    assert_eq!(world.balance(0), Chips(10_000), "the block waits for the checks");
    assert_eq!(world.finish_all(), 5);
    world.wait();
    assert_eq!((world.balance(0), world.finish_all()), (Chips(10_005), 0));
}

#[test]
fn a_fetched_block_is_checked_by_jobs_and_late_gossip_is_not_checked_again() {
    let mut world = world();
    world.kill(0);
    world.submit(1, Operation::Transfer { to: world.address(0), amount: Chips(1) }).unwrap();
    assert!(world.run_until(60 * MOMENT, |world| world.balance(1) == Chips(10_001)));
    let blocks = entries(&world, 1).filter_map(|entry| match entry {
        Entry::Decided(decided) => crate::chain::Body::decode(&decided.block.body).ok(),
        _ => None,
    });
    let transactions: Vec<_> = blocks.flat_map(|body| body.transactions.into_vec()).collect();
    world.start(0);
    world.node_mut(0).enable_offloading();
    world.run_until(10 * MOMENT, |_| false);
    assert_eq!((world.balance(0), world.finish_all()), (Chips(10_000), 1));
    world.wait();
    assert_eq!(world.balance(0), Chips(10_001));
    world.gossip(&transactions);
    assert_eq!(world.finish_all(), 0);
}

#[test]
fn a_forged_transaction_is_penalised_after_its_check() {
    let mut world = world();
    world.any_may_close = true;
    let mut bytes = encode(&world.transfers(1, 1)[0]);
    *bytes.iter_mut().nth_back(40).unwrap() ^= 1;
    world.gossip(&[decode(&bytes, 1024).unwrap()]);
    assert_eq!(faults_seen_by(&world, 0), []);
    assert_eq!(world.finish_all(), 1);
    assert_eq!(faults_seen_by(&world, 0), [Fault::ForgedTransaction]);
    assert_eq!(world.node(0).chain.mempool_len(), 0);
}

#[test]
fn the_checks_of_a_closed_link_are_cancelled() {
    let mut world = world();
    world.gossip(&world.transfers(1, 3));
    assert_eq!(world.node(0).chain.unfinished_checks(), 3);
    world.kill(OUTSIDER);
    assert_eq!((world.node(0).chain.unfinished_checks(), world.finish_all()), (0, 0));
}

#[test]
fn parked_submissions_count_against_the_limit_of_their_client() {
    let mut world = world();
    world.any_may_close = true;
    let subject = Subject::Headers;
    world.as_client(&Packet::AskLight(Question { above: Height(0), subject }));
    for signed in [world.transfers(1, 40), world.transfers(2, 40)].concat() {
        world.as_client(&Packet::Transaction(signed));
    }
    let (now, mut checked) = (world.now, 0);
    while let Some(job) = world.node_mut(0).poll_signature_job() {
        checked += job.signatures();
        world.node_mut(0).finish_job(now, job.run(&mut KeyCache::default()));
    }
    assert_eq!((checked, world.node(0).chain.mempool_len()), (64, 64));
}

#[test]
fn a_parked_submission_takes_the_room_of_a_throttled_client() {
    let mut world = world();
    let subject = Subject::Headers;
    world.as_client(&Packet::AskLight(Question { above: Height(0), subject }));
    let pending = world.transfers(1, 64);
    pending.iter().for_each(|signed| world.as_client(&Packet::Transaction(signed.clone())));
    let (now, link) = (world.now, world.hosts[0].links[&OUTSIDER]);
    for job in world.signature_jobs() {
        world.node_mut(0).finish_job(now, job.run(&mut KeyCache::default()));
    }
    let next = Packet::Transaction(world.transfers(2, 1).remove(0));
    (0..20).for_each(|_| world.as_client(&next));
    assert!(world.node_mut(0).should_hold_frames(link), "it ignores refusals");

    world.node_mut(0).report_dropped_to_clients(&pending[63].id(), &Objection::MempoolFull);
    assert!(!world.node_mut(0).should_hold_frames(link));
    world.as_client(&next);
    assert_eq!(world.node(0).chain.unfinished_checks(), 1);
    assert!(world.node_mut(0).should_hold_frames(link));
}

/// A stalled network in which a client submits ten transactions, and node 0 becomes congested while
/// they are parked. Returns them, and the client's next one.
fn congested_during_checks(forges_fifth: bool) -> (World, Vec<SignedTransaction>) {
    let mut world = World::new(4, 1);
    let keys = world.accounts(17, 500);
    (2..4).for_each(|index| world.kill(index));
    world.flood(&keys[2..], 1);
    world.node_mut(0).enable_offloading();
    world.as_client(&Packet::AskLight(Question { above: Height(0), subject: Subject::Headers }));
    let sign = |nonce| {
        let mut bytes = encode(&world.sign(&keys[0], nonce, pay(&world, 1)));
        *bytes.last_mut().unwrap() ^= u8::from(forges_fifth && nonce == 5);
        decode(&bytes, bytes.len()).unwrap()
    };
    let signed: Vec<SignedTransaction> = (1..=11).map(sign).collect();
    signed[..10].iter().for_each(|it| world.as_client(&Packet::Transaction(it.clone())));
    for nonce in 1..=54 {
        assert!(!world.node(0).chain.is_congested());
        let other = world.sign(&keys[1], nonce, pay(&world, 1));
        world.node_mut(0).chain.hold_check(&other);
    }
    assert!(world.node(0).chain.is_congested());
    (world, signed)
}

#[test]
fn congestion_refuses_no_submission_that_arrived_before_it() {
    let (mut world, signed) = congested_during_checks(false);
    world.as_client(&Packet::Transaction(signed[10].clone()));
    let (now, job) = (world.now, world.node_mut(0).poll_signature_job().unwrap());
    // Replaces the checks that this job finishes.
    for other in world.transfers(1, 32) {
        world.node_mut(0).chain.hold_check(&other);
    }
    world.node_mut(0).finish_job(now, job.run(&mut KeyCache::default()));
    let admitted = signed.iter().map(|it| world.node(0).is_waiting(&it.id()));
    assert_eq!(Vec::from_iter(admitted), [[true; 10].as_slice(), &[false]].concat());
}

#[test]
fn a_closed_link_is_not_handled_past_its_first_forgery_under_congestion() {
    let (mut world, signed) = congested_during_checks(true);
    let link = world.hosts[0].links[&OUTSIDER];
    world.node_mut(0).unpark(link);
    let admitted = signed.iter().filter(|it| world.node(0).is_waiting(&it.id()));
    assert_eq!(Vec::from_iter(admitted.cloned()), signed[..4]);
}

#[test]
fn one_peer_can_park_only_a_bounded_number_of_transactions() {
    let mut world = world();
    for (from, count) in [(0, 128), (1, 128), (2, 128), (3, 128), (OUTSIDER, 8)] {
        world.gossip(&world.transfers(from, count));
    }
    assert_eq!(world.node(0).chain.unfinished_checks(), 512);
}

#[test]
fn a_late_snapshot_is_abandoned_and_an_interrupted_one_is_harmless() {
    let mut world = World::stopped(1, 0, |_, _| true, true);
    world.config.snapshots = SnapshotConfig { interval: 8, ..SnapshotConfig::default() };
    world.start(0);
    world.node_mut(0).enable_offloading();
    let next_job = |world: &mut World| loop {
        world.execute(0, Operation::Transfer { to: world.address(0), amount: Chips(1) });
        if let Some(job) = world.node_mut(0).poll_snapshot_job() {
            break job;
        }
    };
    let complete = |world: &World| {
        let labels = world.hosts[0].journal.iter().map(|record| record.label);
        labels.filter(|label| matches!(label, Label::Whole(_))).collect::<Vec<_>>()
    };
    let (late, timely) = (next_job(&mut world), next_job(&mut world));
    world.finish(late);
    world.wait();
    assert_eq!(complete(&world), []);
    world.finish(timely);
    assert_eq!(complete(&world), [], "the parts are synced first");
    world.wait();
    assert_eq!(complete(&world), [Label::Whole(Height(16))]);

    // A crash after the parts of the next one leaves a journal that opens at either position.
    let interrupted = next_job(&mut world);
    world.finish(interrupted);
    world.hosts[0].durable = world.hosts[0].journal.len();
    let (root, journal) = (world.node(0).state().root(), world.hosts[0].journal.clone());
    assert!(world.beginning(0) > Position(0));
    for begins in [None, Some(Position(0))] {
        world.kill(0);
        world.hosts[0].journal.clone_from(&journal);
        world.start_at(0, begins);
        assert_eq!(world.node(0).state().root(), root);
    }
}

/// A sole validator that offloads, and has just accepted a transfer.
fn leader_with_a_transfer() -> World {
    let mut world = World::new(1, 0);
    world.wait();
    let (now, signed) = (world.now, world.transfers(0, 1).remove(0));
    let node = world.node_mut(0);
    node.enable_offloading();
    node.submit(now, Command::Submit(signed)).unwrap();
    world
}

#[test]
fn building_executing_and_voting_each_wait_for_a_tick() {
    let mut world = leader_with_a_transfer();
    let (now, node) = (world.now, world.node_mut(0));
    let progress = |node: &mut Node| {
        let actions: Vec<_> = core::iter::from_fn(|| node.poll()).collect();
        let has_voted = actions.iter().any(|it| matches!(it, Action::Persist { .. }));
        (node.chain.unfinalized(), has_voted)
    };
    let mut seen = vec![progress(node)];
    for micros in 1..=3 {
        let due = now + Duration::from_micros(micros);
        assert_eq!(node.deadline(), Some(due));
        node.handle(due, Event::WallClock { unix_ms: node.wall_clock().0 });
        assert_eq!(progress(node), (seen.last().unwrap().0, false), "other events take no step");
        node.handle(due, Event::Tick);
        seen.push(progress(node));
    }
    assert_eq!(seen, [(0, false), (0, false), (1, false), (1, true)]);
}

#[test]
fn steps_are_taken_without_ticks_in_the_end() {
    let mut world = leader_with_a_transfer();
    let (now, node) = (world.now, world.node_mut(0));
    let executed = [99, 100, 199, 200].map(|millis| {
        node.handle(now + Duration::from_millis(millis), Event::Sent { link: LinkId(99) });
        node.chain.unfinalized()
    });
    assert_eq!(executed, [0, 0, 0, 1]);
}

#[test]
fn a_node_that_lags_finalizes_each_block_without_waiting_for_later_ones() {
    let mut world = world();
    let mut jobs = Vec::new();
    for (signed, total) in world.transfers(1, 2).into_iter().zip(10_001..) {
        let now = world.now;
        world.node_mut(1).submit(now, Command::Submit(signed)).unwrap();
        world.perform_actions(1);
        assert!(world.run_until(60 * MOMENT, |world| world.balance(1) == Chips(total)));
        world.wait();
        jobs.extend(world.signature_jobs());
    }
    assert_eq!((jobs.len(), world.balance(0)), (2, Chips(10_000)));
    for (job, total) in jobs.into_iter().zip(10_001..) {
        world.finish(job);
        world.wait();
        assert_eq!(world.balance(0), Chips(total));
    }
}
