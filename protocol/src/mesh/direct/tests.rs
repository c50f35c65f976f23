use alloc::vec;

use super::cluster::{DirectCluster, author, node, peer, text};
use super::envelope::HopsLeft;
use super::*;
use crate::identity::ProofOfWork;

/// The proof of work of the test identities.
const BITS: u8 = crate::testing::WORK_BITS;
const MINUTE: Duration = Duration::from_secs(60);

#[test]
fn relayed_message_is_encrypted_and_delivered_once() {
    let mut cluster = DirectCluster::line(5);
    let ids = ["first words", "second words"].map(|words| cluster.say(0, 4, words));
    cluster.run(Duration::from_millis(200));
    assert_eq!(cluster.heard(4), ["first words", "second words"]);
    assert_eq!(cluster.delivered[0].1, peer(0));
    assert_eq!(cluster.ends, ids.map(|id| (0, id, true)));
    let seen = cluster.carried.iter().map(|(_, _, direct_message)| encode(direct_message));
    assert!(seen.flatten().collect::<Vec<u8>>().windows(5).all(|bytes| bytes != b"words"));
    // A call and its answer; then each message and its receipt.
    assert_eq!(cluster.carried.len(), 6 * 4);
    assert!(cluster.faults.is_empty() && (1..4).all(|index| cluster.heard(index).is_empty()));
}

#[test]
fn known_route_avoids_a_flood() {
    let mut cluster = DirectCluster::ring(8);
    for at in 0..4 {
        let (link, author) = (LinkId(2 * at as u64), peer(4));
        cluster.handle(at, Input::Heard { link, author });
    }
    cluster.say(0, 4, "hello");
    cluster.run(Duration::from_millis(200));
    assert_eq!(cluster.heard(4), ["hello"]);
    // A call, its answer, the message and its receipt, four links each.
    assert_eq!(cluster.carried.len(), 4 * 4);
}

#[test]
fn black_hole_relay_is_routed_around() {
    let mut cluster = DirectCluster::ring(6);
    cluster.say(0, 3, "before");
    cluster.run(Duration::from_secs(1));
    assert_eq!(cluster.heard(3), ["before"]);
    let next = |it: &&(usize, usize, DirectMessage)| {
        it.0 == 0 && matches!(it.2.envelope.content, Content::Sealed { .. })
    };
    let relay = cluster.carried.iter().find(next).unwrap().1;
    cluster.black_holes.insert(relay);
    let id = cluster.say(0, 3, "after");
    cluster.run(MINUTE);
    assert_eq!(cluster.heard(3), ["before", "after"]);
    assert_eq!(cluster.ends.last(), Some(&(0, id, true)));
}

#[test]
fn unroutable_message_does_not_block_the_next() {
    let mut cluster = DirectCluster::line(3);
    let (lost, next) = (cluster.say(0, 7, "to nobody"), cluster.say(0, 7, "nor this"));
    let other = cluster.say(0, 2, "to somebody");
    cluster.run(2 * MINUTE);
    assert_eq!(cluster.ends, [(0, other, true), (0, lost, false), (0, next, false)]);
    assert_eq!(cluster.nodes[0].deadline(), None);
}

#[test]
fn restarted_peer_gets_only_new_messages() {
    let mut cluster = DirectCluster::line(3);
    cluster.say(0, 2, "before");
    cluster.run(Duration::from_secs(1));
    let old = cluster.carried.clone();
    cluster.replace(2, node(2, 1, 1_050_000));
    cluster.link(1, 2);
    let back = cluster.links[&(2, 1)].0;
    for (_, _, direct_message) in old.iter().filter(|(_, to, _)| *to == 2) {
        cluster.handle(2, Input::Received { link: back, direct_message: direct_message.clone() });
    }
    assert_eq!(cluster.heard(2), ["before"], "nobody repeats it");
    cluster.say(0, 2, "after");
    cluster.say(2, 0, "and back");
    cluster.run(MINUTE);
    assert_eq!(cluster.heard(2), ["before", "after"]);
    assert_eq!(cluster.heard(0), ["and back"]);
}

#[test]
fn replays_are_dropped_and_tampering_is_a_fault() {
    let mut cluster = DirectCluster::line(4);
    cluster.say(0, 3, "once");
    cluster.run(Duration::from_secs(1));
    let (old, before) = (cluster.carried.clone(), cluster.carried.len());
    for (_, to, direct_message) in old.clone() {
        let links: Vec<_> = cluster.links.iter().filter(|((one, _), _)| *one == to).collect();
        let links: Vec<_> = links.into_iter().map(|(_, names)| names.0).collect();
        for link in links {
            let hops = HopsLeft::MOST;
            let direct_message = DirectMessage { hops, ..direct_message.clone() };
            cluster.handle(to, Input::Received { link, direct_message });
        }
    }
    cluster.run(MINUTE);
    assert_eq!((cluster.heard(3), cluster.carried.len()), (vec!["once"], before));
    assert!(cluster.faults.is_empty(), "whoever repeats may have meant well");

    let (_, _, genuine) = old.last().unwrap();
    let link = cluster.links[&(1, 2)].0;
    let mut forged = genuine.clone();
    forged.envelope.number += 1000;
    cluster.handle(1, Input::Received { link, direct_message: forged.clone() });
    assert_eq!(cluster.faults, [(1, Fault::BadSignature)]);
    forged.envelope.from.proof = ProofOfWork(u64::MAX - 3);
    if !forged.envelope.from.is_worth(BITS) {
        cluster.handle(1, Input::Received { link, direct_message: forged });
        assert_eq!(cluster.faults.last(), Some(&(1, Fault::TooLittleWork)));
    }
}

#[test]
fn lowered_hop_limit_does_not_block_other_routes() {
    // 0 – 1 – 3 – 4, where 2 brings the message first, with no hops left.
    let mut cluster = DirectCluster::new(5, &[(0, 1), (1, 3), (2, 3), (3, 4)]);
    cluster.say(0, 4, "hello");
    let call = cluster.carried.last().unwrap().2.clone();
    let link = cluster.links[&(3, 2)].0;
    cluster.handle(
        3,
        Input::Received { link, direct_message: DirectMessage { hops: HopsLeft(0), ..call } },
    );
    cluster.run(Duration::from_secs(1));
    assert_eq!(cluster.heard(4), ["hello"]);
}

#[test]
fn flood_stops_at_the_first_relay() {
    let mut cluster = DirectCluster::line(4);
    let hostile = author(9);
    let context = Context { network: hostile.network, epoch: Epoch(0) };
    let link = cluster.links[&(1, 0)].0;
    for number in 0..500 {
        let key = Secret::new(&mut Rng::new([number as u8; 32])).public;
        let envelope = Envelope {
            from: hostile.address,
            to: PeerId([number as u8; 32]),
            number,
            spread: Spread::Flood,
            content: Content::Call { key },
        };
        let direct_message = DirectMessage::new(envelope, &hostile.keypair, &context);
        cluster.handle(1, Input::Received { link, direct_message });
    }
    assert_eq!(cluster.carried.len() as u64, PER_AUTHOR.burst / FLOOD_COSTS);
    cluster.run(Duration::from_secs(1));
    cluster.say(0, 3, "hello");
    cluster.run(Duration::from_secs(1));
    assert_eq!(cluster.heard(3), ["hello"]);
}

#[test]
fn forwarded_handshakes_spare_the_relays_budget() {
    let mut cluster = DirectCluster::line(3);
    let (link, to) = (cluster.links[&(1, 0)].0, peer(2));
    let key = Secret::new(&mut Rng::new([1; 32])).public;
    for caller in (3..43).map(author) {
        let context = Context { network: caller.network, epoch: Epoch(0) };
        for number in 0..PER_AUTHOR.burst {
            let (from, content) = (caller.address, Content::Call { key });
            let envelope = Envelope { from, to, number, spread: Spread::Path, content };
            let direct_message = DirectMessage::new(envelope, &caller.keypair, &context);
            cluster.handle(1, Input::Received { link, direct_message });
        }
    }
    assert_eq!(cluster.carried.len() as u64, FORWARDS_PER_LINK.burst);
    let (budget, work) = (crate::mesh::Config::default().allowance.work, MESSAGE_WORK + CALL_WORK);
    assert!(FORWARDS_PER_LINK.burst * work <= budget.burst / 4);
    assert!(FORWARDS_PER_LINK.per_second * work <= budget.per_second / 4);
}

#[test]
fn inbound_handshakes_do_not_evict_own_conversations() {
    let mut cluster = DirectCluster::line(2);
    cluster.nodes[0].submit(cluster.now, peer(200), text("waits")).unwrap();
    for index in 2..2 + 2 * CORRESPONDENTS {
        let caller = author(index);
        let context = Context { network: caller.network, epoch: Epoch(0) };
        let key = Secret::new(&mut Rng::new([index as u8; 32])).public;
        let (from, to) = (caller.address, peer(0));
        let content = Content::Call { key };
        let envelope = Envelope { from, to, number: 1, spread: Spread::Flood, content };
        let direct_message = DirectMessage::new(envelope, &caller.keypair, &context);
        cluster.handle(0, Input::Received { link: LinkId(0), direct_message });
    }
    assert_eq!(cluster.nodes[0].correspondents.len(), CORRESPONDENTS);
    assert!(cluster.nodes[0].correspondents[&peer(200)].is_busy());
    for _ in 0..15 {
        cluster.nodes[0].submit(cluster.now, peer(200), text("waits")).unwrap();
    }
    assert_eq!(cluster.nodes[0].submit(cluster.now, peer(200), text("too many")), Err(Full));
}

/// A call to a peer that no node has a link to.
fn flooded_call(caller: &Author, number: u64) -> DirectMessage {
    let context = Context { network: caller.network, epoch: Epoch(0) };
    let content = Content::Call { key: Secret::new(&mut Rng::new([1; 32])).public };
    let envelope =
        Envelope { from: caller.address, to: peer(200), number, spread: Spread::Flood, content };
    DirectMessage::new(envelope, &caller.keypair, &context)
}

#[test]
fn own_messages_and_those_from_an_unknown_link_are_ignored() {
    let mut cluster = DirectCluster::line(3);
    let (known, unknown) = (cluster.links[&(1, 0)].0, LinkId(99));
    let relay = &mut cluster.nodes[1];
    for (link, caller, is_handled) in [(known, 1, false), (unknown, 0, false), (known, 0, true)] {
        let direct_message = flooded_call(&author(caller), 0);
        relay.handle(Time::ZERO, Input::Received { link, direct_message });
        assert_eq!(relay.poll().is_some(), is_handled, "author {caller} on link {link}");
    }
}

#[test]
fn floods_from_one_link_are_limited_across_authors() {
    let mut cluster = DirectCluster::line(3);
    let link = cluster.links[&(1, 0)].0;
    for caller in (3..8).map(author) {
        for number in 0..PER_AUTHOR.burst / FLOOD_COSTS {
            let direct_message = flooded_call(&caller, number);
            cluster.handle(1, Input::Received { link, direct_message });
        }
    }
    assert_eq!(cluster.carried.len() as u64, FLOODS_PER_LINK.burst);
}
