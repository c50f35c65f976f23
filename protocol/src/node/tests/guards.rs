//! One faulty validator or peer must not stop the other nodes or turn them against each other.

use super::epochs::{await_epoch, change, pass, upgrade};
use super::*;
use crate::beacon::DiceKeyId;
use crate::beacon::generation::{self, Deal, Generation, SignedRecord};
use crate::block::{Header, ValidatorIndex};
use crate::chain::{Nonce, State, StateKey, Transaction};
use crate::collections::SortedSet;
use crate::consensus::{
    Block, Certified, Decided, Justification, Message, Notarization, Proposal, Statement,
};
use crate::event::Fault;
use crate::identity::{Context, Epoch};
use crate::light::{
    Follower, Found, HeaderChain, Query, Response, Unavailable, Verified, VerifyError,
};
use crate::mesh::{Attempt, Rate};
use crate::node::SnapshotConfig;
use crate::node::common::packet::{Agreement, Packet};
use crate::node::full::sync::snapshots::Snapshots;
use crate::wire::{List, decode, encode};

/// The index of a fifth node, which has not started yet.
const NEWCOMER: usize = 4;

/// Four running validators in epoch 1, under rules 2, where the guards are only voting policy.
fn upgraded() -> Network {
    let mut net = Network::validators(4).players(1).rules(rules::RECONFIGURATION).build();
    net.start_all(0..4);
    net.await_dice_key();
    net
}

/// Sends a packet from one node to all its peers, without handling it there.
pub(super) fn send_from(net: &mut Network, index: usize, packet: &Packet) {
    let links = net.links(index);
    let Some(node) = net.nodes[index].node_mut() else { return };
    links.into_iter().for_each(|link| node.unicast(link, packet));
    net.deliver(index, Event::Tick);
}

/// Delivers a packet to every running node.
fn send_to_all(net: &mut Network, packet: &Packet) {
    (0..net.nodes.len()).for_each(|index| send_from(net, index, packet));
}

/// The faults for which a node has penalised its peers.
pub(super) fn faults_seen_by(net: &Network, index: usize) -> Vec<Fault> {
    let faults = net.nodes[index].notices.iter().filter_map(|notice| match notice {
        Notice::Misbehaved { fault, .. } => Some(*fault),
        _ => None,
    });
    faults.collect()
}

/// Waits until a transfer by this node is final on all running nodes.
fn pay_newcomer(net: &mut Network, index: usize) {
    net.pay(index, NEWCOMER, 1);
}

/// The first leader of epoch 2 proposes the closing body of epoch 1 instead of an opening, and
/// stops. Returns the other validators.
fn repeat_closing(net: &mut Network) -> Vec<usize> {
    pass(net, &[0, 1, 2], &[], &[]);
    let epoch = Epoch(2);
    let has_entered = |node: &Node| node.consensus.epoch() == epoch;
    net.wait_until(MINUTE, |net| net.running().any(has_entered));
    let first = net.running().find(|node| has_entered(node)).unwrap();
    let (end, last) = (first.consensus.ended().unwrap().end.clone(), *first.header());
    let view = last.view.next();
    let leader = first.consensus.validators().leader(view);
    let faulty = usize::from(leader.0);
    net.crash(faulty);
    net.wait_until(MINUTE, |net| net.running().all(has_entered));

    let justification = Justification::default();
    let header = Header {
        epoch,
        view,
        height: last.height.next(),
        parent: end.as_end().unwrap().last,
        time: last.time.plus_millis(1),
        justification: justification.hash(),
        ..end.block.header
    };
    let context = Context { network: net.genesis.network(), epoch };
    let vote = Statement::Notarize { view, block: header.hash(), time: header.time };
    let vote = vote.sign(leader, &net.nodes[faulty].keypair, &context).into_inner();
    let block = Block { header, body: end.block.body, justification };
    let message = Message::Proposal(Proposal { block, vote });
    send_to_all(net, &Packet::of_agreement(epoch, Agreement::Consensus(message)));
    let has_arrived = |node: &Node| node.consensus.header(&header.hash()).is_some();
    net.wait_until(SECOND, |net| net.running().all(has_arrived));
    await_epoch(net, 2);
    (0..4).filter(|index| *index != faulty).collect()
}

#[test]
fn a_repeated_closing_does_not_begin_an_epoch_twice() {
    let mut net = upgraded();
    for index in repeat_closing(&mut net) {
        pay_newcomer(&mut net, index);
        let ended = entries(&net, index).filter_map(|entry| match entry {
            Entry::Ended(ended) => Some(ended.end.block.header.epoch),
            _ => None,
        });
        assert_eq!(ended.collect::<Vec<_>>(), [Epoch(0), Epoch(1)]);
        assert_eq!(net.node(index).standing().marked, []);
    }
}

#[test]
fn a_newcomer_catches_up_after_a_repeated_closing() {
    let mut net = upgraded();
    repeat_closing(&mut net);
    net.start(NEWCOMER);
    await_epoch(&mut net, 2);
}

#[test]
fn a_validator_restarts_and_votes_after_a_repeated_closing() {
    let mut net = upgraded();
    let honest = repeat_closing(&mut net);
    net.crash(honest[0]);
    net.start(honest[0]);
    // The quorum needs all three.
    pay_newcomer(&mut net, honest[1]);
}

/// Public data from the end of epoch 0.
struct Boundary {
    end: Decided,
    /// The state after the last ordinary block, to which the closing header commits too.
    state: State,
    /// Headers of epoch 0, as a node in that epoch serves them.
    header_chain: HeaderChain,
}

/// Four validators that have played in epoch 0 and are in epoch 1. Only node 0 links to the
/// newcomer.
fn after_first_epoch() -> (Network, Boundary) {
    let linked = |one: usize, other: usize| one.max(other) < NEWCOMER || one.min(other) == 0;
    let mut net = Network::validators(4).players(1).links(linked).rules(rules::FIRST).build();
    net.start_all(0..4);
    net.open_table();
    let state = net.node(0).state().clone();
    let header_chain = net.node(0).sync.headers_above(Height(0)).unwrap();
    upgrade(&mut net);
    let end = net.node(0).state().ends().next().unwrap().clone();
    assert_eq!(end.block.header.commitments.state, state.root());
    (net, Boundary { end, state, header_chain })
}

fn show_headers(
    follower: &mut Follower,
    header_chain: HeaderChain,
) -> Result<Verified, VerifyError> {
    let query = Query::Headers;
    let answer = Response { query, header_chain: Some(header_chain), found: Found::Headers };
    follower.verify(&query, Height(0), answer)
}

/// Shows the end of epoch 0 as an honest peer does, and asserts that the follower catches up.
fn assert_catches_up(follower: &mut Follower, net: &Network) {
    let (node, key) = (net.node(0), StateKey::End(Epoch(0)));
    let (entry, proof) = node.state().prove(&key).unwrap();
    let (query, header_chain) = (Query::Entry(key), node.sync.headers_above(Height(0)));
    let answer = Response { query, header_chain, found: Found::Entry(entry.clone().into(), proof) };
    assert_eq!(follower.verify(&query, Height(0), answer).err(), None);
    assert_eq!(follower.tip(), Some(node.header()));
}

#[test]
fn a_closing_header_does_not_halt_a_light_node() {
    let (net, Boundary { end, .. }) = after_first_epoch();
    let headers = List::new(vec![end.block.header]).unwrap();
    let header_chain = HeaderChain { headers, finalization: end.finalization.unwrap() };
    let mut follower = Follower::new(net.genesis.clone());
    let verdict = show_headers(&mut follower, header_chain.clone());
    assert_catches_up(&mut follower, &net);
    assert_eq!(verdict, Err(VerifyError::Unproven(Fault::BadCertificate)));

    // An earlier release may have stored the header.
    let mut restarted = Follower::new(net.genesis.clone());
    restarted.resume(&encode(&header_chain));
    assert_catches_up(&mut restarted, &net);
}

#[test]
fn a_light_node_accepts_the_header_of_an_empty_opening() {
    let (net, Boundary { end, .. }) = after_first_epoch();
    let header_chain = net.node(0).sync.headers_above(end.as_end().unwrap().height).unwrap();
    let empty = end.block.header.commitments.transactions;
    assert_eq!(header_chain.headers[0].commitments.transactions, empty);
    let mut follower = Follower::new(net.genesis.clone());
    assert_catches_up(&mut follower, &net);
    assert_eq!(follower.follow(&header_chain), Ok(()));
}

#[test]
fn light_node_tolerates_a_peer_one_epoch_behind() {
    let (net, Boundary { header_chain, .. }) = after_first_epoch();
    let mut follower = Follower::new(net.genesis.clone());
    assert_catches_up(&mut follower, &net);
    assert_eq!(
        show_headers(&mut follower, header_chain),
        Ok(Verified::Nothing(Unavailable::Behind))
    );
}

#[test]
fn an_end_with_a_forged_notarization_is_refused() {
    let (net, Boundary { end, .. }) = after_first_epoch();
    let follower = Follower::new(net.genesis.clone());
    let context = Context { network: net.genesis.network(), epoch: Epoch(0) };
    assert_eq!(end.verify_end(follower.validators(), &context), end.block.closing());
    let mut bytes = encode(&end.notarization);
    *bytes.last_mut().unwrap() ^= 1;
    let notarization: Notarization = decode(&bytes, bytes.len()).unwrap();
    assert_eq!(Decided { notarization, ..end }.verify_end(follower.validators(), &context), None);
}

#[test]
fn a_closing_header_does_not_certify_a_snapshot() {
    let (mut net, Boundary { end, state, .. }) = after_first_epoch();
    net.any_may_close = true;
    let certified = Certified {
        header: end.block.header,
        notarization: end.notarization,
        descendants: List::new(Vec::new()).unwrap(),
        finalization: end.finalization.unwrap(),
    };
    // Node 0 serves this snapshot and no blocks.
    let mut snapshots = Snapshots::new(SnapshotConfig { interval: 1, ..SnapshotConfig::default() });
    snapshots.insert(certified, state);
    net.run_for(SECOND);
    let faulty = &mut net.nodes[0];
    faulty.node_mut().unwrap().sync.replace_snapshots(snapshots);
    faulty.disk.records.iter_mut().for_each(|record| record.label = Label::Block(Height(0)));

    net.start(NEWCOMER);
    net.run_for(SECOND);
    assert_eq!(net.node(NEWCOMER).status().height, Height(0));
    assert_eq!(faults_seen_by(&net, NEWCOMER), [Fault::BadCertificate]);
    net.connect(NEWCOMER, 1);
    await_epoch(&mut net, 1);
}

/// Begins a preparation that cannot finish, because the newcomer joins but does not run. Returns
/// the approval of that change.
fn prepare_absent_newcomer(net: &mut Network) -> Operation {
    pay_newcomer(net, 0);
    let joining = change(net, &[], &[NEWCOMER]);
    let approve = Operation::Approve { proposer: net.peer(0), change: joining.hash() };
    net.execute(0, Operation::Propose { change: joining.into() });
    net.execute(1, approve.clone());
    net.execute(2, approve.clone());
    submit_as_newcomer(net, Nonce(1), approve.clone());
    let all_dealt =
        |node: &Node| node.state().next_generation().is_some_and(|next| next.deals.len() == 4);
    net.wait_until(MINUTE, |net| net.running().all(all_dealt));
    approve
}

/// Makes a transaction of the absent newcomer final.
fn submit_as_newcomer(net: &mut Network, nonce: Nonce, operation: Operation) {
    let sender = net.address(NEWCOMER);
    let transaction = Transaction { sender, nonce, expires: Height(1_000), operation };
    let transaction = transaction.sign(&net.nodes[NEWCOMER].keypair, net.genesis.network());
    net.command(0, Command::Submit(transaction.signed().clone())).unwrap();
    let is_final = |node: &Node| node.state().account(&sender.peer).unwrap().nonce == nonce;
    net.wait_until(MINUTE, |net| net.running().all(is_final));
}

/// A deal of validator 3 for the members of `generation`, with any version.
fn deal(net: &Network, generation: &Generation, version: u32) -> SignedRecord {
    let (network, key) = (net.genesis.network(), &net.nodes[3].keypair);
    let (run, author) = (generation.run_of(network, version), ValidatorIndex(3));
    let deal = Deal::make(&run, author, &generation.sealing_keys(), generation.threshold(), key);
    let statement = generation::Statement::Deal(deal.into());
    generation::Record { epoch: generation.epoch, version, author, statement }.sign(key, network)
}

/// Validator 3 deals for the version after the one in preparation, stops, and is voted out.
fn deal_early_and_change_members(net: &mut Network) {
    prepare_absent_newcomer(net);
    let next = net.node(0).state().next_generation().unwrap();
    let early = deal(net, next, next.version + 1);
    net.crash(3);
    send_to_all(net, &Packet::KeyGeneration(early));
    net.run_for(SECOND);
    pass(net, &[1, 0, 2], &[3], &[]);
    net.wait_until(30 * SECOND, |net| net.running().all(|node| node.epochs.current() == Epoch(2)));
}

#[test]
fn an_early_deal_does_not_stop_the_chain() {
    let mut net = upgraded();
    deal_early_and_change_members(&mut net);
    assert!(net.running().all(|node| node.last_build_failure().is_none()));
}

#[cfg(feature = "simulation")]
#[test]
fn a_leader_that_builds_an_invalid_block_reports_it_and_recovers() {
    let mut net = Network::validators(4).players(1).build();
    net.simulation.flaws = crate::hooks::Flaw::EarlyRecordsTrusted.into();
    net.start_all(0..4);
    net.await_dice_key();
    deal_early_and_change_members(&mut net);
    let failures = net.running().map(|node| node.standing().build_failures);
    assert_eq!(failures.max(), Some(1), "the record is dropped after the first failure");
    let report = net.running().find_map(|node| node.standing().last_build_failure).unwrap();
    assert!(report.ends_with("its author is not a validator"), "{report}");
}

#[test]
fn deals_for_future_versions_are_dropped_and_throttle_the_link() {
    let mut net = Network::validators(4).build();
    net.config.mesh.allowance.work = Rate { burst: 100, per_second: 1 };
    net.start_all(0..4);
    net.await_dice_key();
    let generation = net.node(0).state().generation().unwrap().clone();
    for version in 2..50 {
        let packet = Packet::KeyGeneration(deal(&net, &generation, version));
        send_from(&mut net, 3, &packet);
    }
    let link = net.link(0, 3);
    let is_throttled =
        |it: &Network| it.node(0).mesh.is_throttled(it.now, link, crate::mesh::Work::Validators);
    net.wait_until(SECOND, is_throttled);
    assert_eq!(net.node(0).chain.records_of(Epoch(1), ValidatorIndex(3)).count(), 0);
}

#[test]
fn a_validator_cannot_cancel_its_removal_by_approving_an_older_change() {
    let mut net = upgraded();
    let approve_older = prepare_absent_newcomer(&mut net);
    pass(&mut net, &[1, 0, 2], &[3], &[]);
    net.wait_until(MINUTE, |net| net.node(3).standing().leaving.is_some());
    let transaction = net.node(3).sign(approve_older).unwrap();
    send_to_all(&mut net, &Packet::Transaction(transaction.signed().clone()));
    await_epoch(&mut net, 2);
    assert_eq!(net.node(0).consensus.validators().index(&net.peer(3)), None);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_displaced_removal_can_be_restored_after_its_target_proposes_again() {
    for repeats_its_change in [false, true] {
        let mut net = upgraded();
        pay_newcomer(&mut net, 0);
        // The newcomer is absent, so neither preparation finishes.
        let (older, removal) = (change(&net, &[], &[NEWCOMER]), change(&net, &[3], &[NEWCOMER]));
        let approve_older = Operation::Approve { proposer: net.peer(3), change: older.hash() };
        let approve = Operation::Approve { proposer: net.peer(0), change: removal.hash() };
        let prepared = |net: &Network| {
            net.node(0).state().reconfiguration().unwrap().preparing.as_ref().map(|it| it.change)
        };
        for (proposer, change, approval) in [(3, &older, &approve_older), (0, &removal, &approve)] {
            net.execute(proposer, Operation::Propose { change: change.clone().into() });
            net.execute(1, approval.clone());
            net.execute(2, approval.clone());
        }
        submit_as_newcomer(&mut net, Nonce(1), approve.clone());
        submit_as_newcomer(&mut net, Nonce(2), approve_older);
        assert_eq!(prepared(&net), Some(older.hash()));

        let next = if repeats_its_change { older } else { change(&net, &[2], &[]) };
        net.execute(3, Operation::Propose { change: next.into() });
        net.execute(1, approve);
        assert_eq!(prepared(&net), Some(removal.hash()));
    }
}

#[test]
fn a_validator_cannot_cancel_its_removal_after_the_proposer_has_moved_on() {
    let mut net = upgraded();
    let approve_older = prepare_absent_newcomer(&mut net);
    let removal = change(&net, &[3], &[NEWCOMER]);
    let approve = Operation::Approve { proposer: net.peer(1), change: removal.hash() };
    net.execute(1, Operation::Propose { change: removal.into() });
    net.execute(0, approve.clone());
    net.execute(2, approve.clone());
    submit_as_newcomer(&mut net, Nonce(2), approve);
    net.execute(1, Operation::Propose { change: change(&net, &[2], &[]).into() });
    let refusal = CommandError::Rejected(Rejection::NoSuchProposal);
    assert_eq!(net.submit(3, approve_older), Err(refusal));
}

#[test]
fn a_vote_repeated_with_different_junk_shares_is_relayed_once() {
    let frames_relayed = |distinct_shares: u32| {
        let (mut net, _) = after_first_epoch();
        net.start(NEWCOMER);
        await_epoch(&mut net, 1);
        let (epoch, view) = (Epoch(1), net.node(0).consensus.view().next().next());
        let context = Context { network: net.genesis.network(), epoch };
        let vote = Statement::Finalize { view, block: Hash([7; 32]) };
        let vote = vote.sign(ValidatorIndex(3), &net.nodes[3].keypair, &context).into_inner();
        let share = decode(&[7; 96], 96).unwrap();
        let mut frames = SortedSet::new();
        for copy in 0..20 {
            let key = DiceKeyId { epoch, version: 100 + copy % distinct_shares };
            let packet = Packet::of_agreement(epoch, Agreement::Finalize { vote, key, share });
            net.node_mut(3).broadcast(&packet, Attempt::default());
            net.deliver(3, Event::Tick);
            net.run_until(SECOND / 10, |net| {
                let receiver = |step: &Step<_>| match step {
                    Step::Frame { link, .. } => net.pairs.peer(*link),
                    _ => None,
                };
                let relayed =
                    net.queue.events.iter().filter(|(_, step)| receiver(*step) == Some(NEWCOMER));
                frames.extend(relayed.map(|(id, _)| *id));
                false
            });
        }
        frames.len()
    };
    assert_eq!(frames_relayed(20), frames_relayed(1));
}
