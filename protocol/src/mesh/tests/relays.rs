//! Links stay up, with or without a relay at either end, whatever third parties send through them.

use alloc::vec::Vec;
use alloc::{format, vec};
use core::time::Duration;

use bytes::Bytes;

use crate::mesh::CircuitRole::{self, End as Member, Relay};
use crate::mesh::broadcast::{Hops, Tree};
use crate::mesh::cluster::{End, MeshCluster, NETWORK, Wired, mesh_on, peer, words};
use crate::mesh::packet::Packet;
use crate::mesh::{Attempt, Config, Input, Lane, Rate};

const SECOND: Duration = Duration::from_secs(1);
/// The author of hostile gossip, which is no node's neighbour.
const DISTANT: usize = 99;

/// Unlinked nodes with these roles and low rate limits.
fn world_of(roles: &[Option<CircuitRole>]) -> MeshCluster {
    let mut config = Config { repeated: Rate { burst: 50, per_second: 1 }, ..Config::default() };
    config.allowance.frames = Rate { burst: 400, per_second: 200 };
    config.allowance.digests = config.allowance.frames;
    config.allowance.bytes = Rate { burst: 4 << 20, per_second: 1 << 20 };
    let meshes = roles.iter().enumerate().map(|(node, role)| {
        let mut mesh = mesh_on(NETWORK, node, 0, config.clone());
        role.iter().for_each(|role| mesh.take_role(*role));
        mesh
    });
    MeshCluster::of(meshes.collect())
}

fn gossip(attempt: u8, body: Bytes) -> Bytes {
    Packet::Gossip { attempt: Attempt(attempt), hops: Hops(0), tree: Tree::of(None), body }.encode()
}

/// Delivers a packet ahead of the frames in flight on other links.
fn deliver_now(cluster: &mut MeshCluster, end: End, packet: Bytes) {
    cluster.inject(end, packet);
    let far = cluster.opposite[&end];
    for wired in cluster.transit.remove(&far).into_iter().flatten() {
        let Wired::Frame(frame) = wired else { continue };
        cluster.input(far.0, Input::Received { link: far.1, frame });
    }
}

/// Asserts that nodes 0 and 1 are still linked, and that gossip passes between them.
#[track_caller]
fn assert_linked(cluster: &mut MeshCluster, case: &str) {
    cluster.pass(10 * SECOND);
    assert!(cluster.meshes[0].is_linked(peer(1)), "{case}");
    cluster.forget();
    cluster.say(1, 0, "still there");
    assert_eq!(cluster.read(0), [words(1, "still there")], "{case}");
}

#[test]
fn a_relay_between_linked_members_is_not_blamed_for_repeating_their_gossip() {
    let mut cluster = world_of(&[Some(Member), Some(Relay), Some(Member), Some(Member)]);
    (0..4).for_each(|node| cluster.join_all(node, 0..node));
    cluster.pass(SECOND);
    for round in 0..100 {
        for node in [0, 2, 3] {
            // The direct copies arrive before the relay's.
            let vote = gossip(0, words(node, &format!("vote {round}")));
            for link in cluster.links(node) {
                deliver_now(&mut cluster, (node, link), vote.clone());
            }
            cluster.settle();
        }
        cluster.pass(SECOND / 10);
    }
    assert_linked(&mut cluster, "honest members");
    assert!(cluster.meshes[0].tally().repeated > 60, "more duplicates than the limit");
}

#[test]
fn duplicates_that_a_third_party_causes_do_not_close_a_link() {
    for role in [None, Some(Member), Some(Relay)] {
        let mut cluster = world_of(&[role, Some(Relay), None]);
        cluster.join(0, 1);
        let hostile = [0, 1].map(|node| cluster.join(2, node).0);
        cluster.pass(SECOND);
        for number in 0..90 {
            // Each forwards its own attempt, which arrives too soon after the other's.
            for (attempt, end) in (0..).zip(hostile) {
                deliver_now(
                    &mut cluster,
                    end,
                    gossip(attempt, words(DISTANT, &format!("{number}"))),
                );
            }
            cluster.settle();
        }
        assert_linked(&mut cluster, &format!("{role:?}"));
    }
}

#[test]
fn gossip_from_many_links_does_not_exceed_the_allowance_of_one() {
    let cases = [("frames", 300, 40), ("bytes", 30, 60_000), ("digests", 300, 40)];
    for ((case, count, bytes), role) in
        cases.into_iter().flat_map(|it| [(it, Some(Relay)), (it, None)])
    {
        let mut cluster = world_of(&[Some(Member), role, None, None, None]);
        let (member, _) = cluster.join(0, 1);
        let hostile = [2, 3, 4].map(|node| cluster.join(node, 1).0);
        if case == "digests" {
            cluster.inject(member, Packet::Prune(Tree::of(None)).encode());
        }
        cluster.pass(SECOND);
        for end in hostile {
            for number in 0..count {
                let mut body = words(DISTANT, &format!("{} {number}", end.0)).to_vec();
                body.resize(bytes, 0);
                cluster.inject(end, gossip(0, body.into()));
            }
        }
        assert_linked(&mut cluster, case);
    }
}

#[test]
fn circuit_messages_neither_exceed_the_allowance_nor_displace_gossip() {
    for roles in [[Some(Member), Some(Relay)], [Some(Relay), Some(Member)]] {
        let mut cluster = world_of(&roles);
        let (end, _) = cluster.join(1, 0);
        cluster.pass(SECOND);
        (0..500).for_each(|_| cluster.tell(end, Lane::Votes, Bytes::from_static(b"response")));
        cluster.say(1, 0, "vote");
        assert_eq!(cluster.read(0).last(), Some(&words(1, "vote")), "{roles:?}");
        assert_linked(&mut cluster, &format!("{roles:?}"));
    }
}

#[test]
fn circuit_messages_do_not_overflow_the_control_lane_of_a_slow_link() {
    for roles in [[Some(Member), Some(Relay)], [Some(Relay), Some(Member)]] {
        let mut cluster = world_of(&roles);
        let (end, _) = cluster.join(1, 0);
        cluster.pass(SECOND);
        cluster.stuck.insert(end, 0);
        let message = Bytes::from(vec![0; 60_000]);
        for _ in 0..40 {
            cluster.tell(end, Lane::Control, message.clone());
            cluster.pass(SECOND / 4);
        }
        cluster.release(end);
        assert_linked(&mut cluster, &format!("{roles:?}"));
    }
}

#[test]
fn a_peer_that_poses_as_a_relay_is_still_held_to_the_allowance() {
    let mut cluster = world_of(&[Some(Member), Some(Relay)]);
    let (end, _) = cluster.join(1, 0);
    cluster.pass(SECOND);
    let is_linked: Vec<bool> = (0..2)
        .map(|_| {
            (0..300).for_each(|_| cluster.inject(end, gossip(0, words(DISTANT, "again"))));
            cluster.settle();
            cluster.meshes[0].is_linked(peer(1))
        })
        .collect();
    assert_eq!(is_linked, [true, false]);
}

#[test]
fn a_paced_link_loses_nothing_and_sends_votes_first() {
    let mut cluster = world_of(&[None, None]);
    let (end, _) = cluster.join(1, 0);
    cluster.pass(SECOND);
    (0..1_000).for_each(|_| cluster.tell(end, Lane::Transactions, Bytes::from_static(b"bet")));
    cluster.say(1, 0, "vote");
    cluster.pass(6 * SECOND);
    let received = cluster.read(0);
    assert_eq!(received.len(), 1_001);
    assert!(received[..110].contains(&words(1, "vote")));
}

#[test]
fn duplicates_end_the_protection_of_a_graft() {
    let mut cluster = world_of(&[None, None]);
    let (end, _) = cluster.join(1, 0);
    let body = words(DISTANT, "again");
    cluster.input(1, Input::Remind { lane: Lane::Votes, author: None, message: body.clone() });
    cluster.pass(3 * SECOND);
    let copy = Packet::Gossip { attempt: Attempt(0), hops: Hops(1), tree: Tree::of(None), body };
    for (copies, prunes) in [(50, 0), (1, 1)] {
        cluster.forget();
        (0..copies).for_each(|_| cluster.inject(end, copy.encode()));
        cluster.settle();
        assert_eq!(cluster.frames.iter().filter(|((node, _), _)| *node == 0).count(), prunes);
    }
}
