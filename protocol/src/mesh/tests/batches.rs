//! Batches of transactions, and the relaying of those that a validator publishes.

use alloc::string::ToString;

use super::*;
use crate::mesh::batch::{DELAY, UNHELD};
use crate::mesh::cluster::Wired;
use crate::mesh::packet::BATCHED;
use crate::wire::List;

const SECOND: Duration = Duration::from_secs(1);
/// An author that is not a node, like the account of a light node.
const ACCOUNT: usize = 9;

fn transactions(numbers: core::ops::Range<usize>) -> Vec<Bytes> {
    numbers.map(|number| words(ACCOUNT, &number.to_string())).collect()
}

fn publish(cluster: &mut MeshCluster, node: usize, messages: &[Bytes]) {
    for message in messages.iter().cloned() {
        let (lane, author, attempt) = (Lane::Transactions, Some(peer(node)), Attempt(0));
        let input = Input::Broadcast { lane, author, serial: None, attempt, message, from: None };
        cluster.input(node, input);
    }
}

/// Two nodes, of which node 0 is busy and knows that node 1 reads batches, and its end.
fn busy() -> (MeshCluster, End) {
    let mut cluster = MeshCluster::in_the_clear(2);
    let (near, _) = cluster.join(0, 1);
    cluster.pass(SECOND);
    publish(&mut cluster, 0, &transactions(9_000..9_020));
    cluster.settle();
    cluster.forget();
    (cluster, near)
}

fn batch_of(messages: &[Bytes]) -> Bytes {
    let packets = messages.iter().map(|it| Packet::Payload(it.clone()).encode());
    Packet::Batch(List::new(packets.collect()).unwrap()).encode()
}

#[test]
fn transactions_share_frames_only_under_load() {
    let (mut cluster, _) = busy();
    let many = transactions(0..2 * BATCHED + 5);
    publish(&mut cluster, 0, &many);
    assert_eq!(cluster.frames.len(), 2, "full batches do not wait");
    cluster.pass(DELAY);
    assert_eq!((cluster.frames.len(), cluster.read(1)), (3, many));

    cluster.pass(SECOND / 10);
    cluster.forget();
    publish(&mut cluster, 0, &transactions(100..100 + UNHELD.burst as usize));
    assert_eq!(cluster.frames.len() as u64, UNHELD.burst);
}

#[test]
fn a_vote_neither_waits_for_held_transactions_nor_overtakes_them() {
    let (mut cluster, _) = busy();
    let mut expected = transactions(0..3);
    publish(&mut cluster, 0, &expected);
    cluster.say(0, 0, "vote");
    expected.push(words(0, "vote"));
    assert_eq!((cluster.frames.len(), cluster.read(1)), (2, expected));
}

#[test]
fn a_message_that_bypasses_the_lanes_is_sent_like_a_queued_one() {
    for bytes in [1, 20_000, 100_000] {
        let [bypassed, queued] = [true, false].map(|bypasses| {
            let (mut cluster, (node, link)) = busy();
            cluster.pass(SECOND);
            let mesh = &mut cluster.meshes[node];
            let packet = Packet::Payload(alloc::vec![7; bytes].into()).encode();
            let known = mesh.links.get_mut(&link).unwrap();
            assert!(known.may_bypass_lanes(&packet));
            if bypasses {
                mesh.push(mesh.now, link, Lane::Votes, packet.into());
            } else {
                known.push(Lane::Votes, packet.into()).unwrap();
                mesh.flush(mesh.now, link);
            }
            alloc::format!("{:?}", (&mesh.outputs, &mesh.links, &mesh.timers))
        });
        assert_eq!(bypassed, queued);
    }
}

#[test]
fn a_vote_overtakes_a_backlog_of_batches() {
    let (mut cluster, near) = busy();
    cluster.stuck.insert(near, 0);
    publish(&mut cluster, 0, &transactions(0..2_000));
    cluster.say(0, 0, "vote");
    let before = cluster.read(1);
    assert_eq!(before.last(), Some(&words(0, "vote")));
    assert!(before.len() < 500, "{} are ahead of the vote", before.len());
    cluster.release(near);
    cluster.pass(DELAY);
    assert_eq!(cluster.read(1), transactions(before.len() - 1..2_000));
}

#[test]
fn a_peer_that_does_not_answer_gets_every_transaction_at_once() {
    let mut cluster = MeshCluster::in_the_clear(2);
    cluster.join(0, 1);
    cluster.forget();
    publish(&mut cluster, 0, &transactions(0..50));
    assert_eq!(cluster.frames.len(), 50 + 1, "and one announcement");
}

#[test]
fn datagram_links_carry_no_batches() {
    let mut cluster = MeshCluster::in_the_clear(2);
    let ((_, near), _) = cluster.connect(0, 1, LinkKind::Datagram, 200);
    cluster.pass(SECOND);
    cluster.meshes[0].on_reads_batches(cluster.now, near);
    cluster.pass(SECOND);
    cluster.forget();
    let many = transactions(0..50);
    publish(&mut cluster, 0, &many);
    assert_eq!(cluster.meshes[0].batching.deadline(), None);
    cluster.pass(SECOND);
    assert_eq!(cluster.read(1), many);
    assert!(cluster.frames.iter().filter(|((node, _), _)| *node == 0).count() >= 50);
}

#[test]
fn responses_to_a_light_node_are_batched() {
    let mut cluster = MeshCluster::in_the_clear(2);
    let (_, server) = cluster.join(1, 0);
    cluster.meshes[0].accept_clients();
    cluster.meshes[0].make_client(cluster.now, server.1);
    let respond = |cluster: &mut MeshCluster| {
        cluster.forget();
        transactions(0..20).into_iter().for_each(|it| cluster.tell(server, Lane::Control, it));
        cluster.pass(DELAY);
        assert_eq!(cluster.read(1), transactions(0..20));
    };
    respond(&mut cluster);
    respond(&mut cluster);
    // Four are within the rate.
    assert_eq!(cluster.frames.len(), 4 + 1);
}

#[test]
fn a_fault_discards_the_rest_of_a_batch() {
    let (mut cluster, _) = busy();
    cluster.is_forged = |message| message == words(ACCOUNT, "2");
    publish(&mut cluster, 0, &transactions(0..10));
    cluster.pass(DELAY);
    assert_eq!(cluster.read(1), transactions(0..2));
    assert_eq!(cluster.links(1), []);
}

#[test]
fn each_message_of_a_batch_is_charged() {
    let burst = Config::default().allowance.frames.burst as usize;
    for (validators, is_flooding) in [(vec![], true), (vec![peer(0)], false)] {
        let (mut cluster, near) = busy();
        cluster.input(1, Input::Validators { peers: validators.into_iter().collect() });
        let batch = batch_of(&vec![Bytes::new(); BATCHED]);
        (0..=burst / BATCHED).for_each(|_| cluster.inject(near, batch.clone()));
        cluster.settle();
        assert_eq!(cluster.read(1).len() <= burst, is_flooding);
        assert_eq!(cluster.links(1).is_empty(), is_flooding);
    }
}

#[test]
fn a_batch_contains_only_messages() {
    for inner in [batch_of(&transactions(0..2)), Packet::Ping.encode(), Bytes::new()] {
        let batch = Packet::Batch(List::new(vec![inner]).unwrap()).encode();
        assert_eq!(Packet::decode(&batch), Err(DecodeError::Undecodable));
    }
}

/// Four nodes around node 1, and the two ends of a further link between nodes 0 and 2.
fn star_with_a_shortcut() -> (MeshCluster, End, End) {
    let mut cluster = MeshCluster::in_the_clear(4);
    cluster.join_all(1, [0, 2, 3]);
    let (near, far) = cluster.join(0, 2);
    cluster.pass(SECOND);
    (cluster, near, far)
}

/// Returns the nodes to which node 1 relays a transaction of node 0, which is lost at the end `far`.
fn receivers_of_relay(mut cluster: MeshCluster, far: End, validators: &[PeerId]) -> Vec<usize> {
    cluster.input(1, Input::Validators { peers: validators.iter().copied().collect() });
    let message = words(ACCOUNT, "transfer");
    publish(&mut cluster, 0, core::slice::from_ref(&message));
    cluster.transit.remove(&far);
    let (&(_, link), frames) =
        cluster.transit.iter_mut().find(|(_, frames)| !frames.is_empty()).unwrap();
    let Some(Wired::Frame(frame)) = frames.pop_front() else { panic!("it is pushed") };
    let (now, mesh) = (cluster.now, &mut cluster.meshes[1]);
    mesh.handle(now, Input::Received { link, frame });
    let (lane, author, from) = (Lane::Transactions, Some(peer(ACCOUNT)), Some(link));
    let attempt = Attempt(0);
    mesh.handle(now, Input::Broadcast { lane, author, serial: None, attempt, message, from });
    let outputs: Vec<Output> = core::iter::from_fn(|| mesh.poll()).collect();
    let sent = outputs.iter().filter_map(|output| match output {
        Output::Send { link, .. } => Some(cluster.opposite[&(1, *link)].0),
        _ => None,
    });
    sent.collect()
}

#[test]
fn validator_transactions_are_relayed_only_to_its_non_neighbours() {
    for (validators, receivers) in [(vec![peer(0)], vec![3]), (vec![], vec![2, 3])] {
        let (cluster, _, far) = star_with_a_shortcut();
        assert_eq!(receivers_of_relay(cluster, far, &validators), receivers);
    }
}

#[test]
fn validator_transactions_are_relayed_to_a_neighbour_whose_link_has_stalled() {
    let (mut cluster, near, far) = star_with_a_shortcut();
    cluster.tell(far, Lane::Votes, Bytes::from("vote"));
    liveness::pass_without(&mut cluster, 8_000, &[near, far]);
    assert_eq!(cluster.links(2).len(), 2, "the link is still open");
    assert_eq!(receivers_of_relay(cluster, far, &[peer(0)]), [2, 3]);
}
