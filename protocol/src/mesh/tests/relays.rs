//! Links stay up, with or without a relay at either end, whatever third parties send through them.

use alloc::vec::Vec;
use alloc::{format, vec};
use core::time::Duration;

use bytes::Bytes;

use crate::mesh::CircuitRole::{self, End as Member, Relay};
use crate::mesh::broadcast::{Hops, Tree};
use crate::mesh::packet::Packet;
use crate::mesh::world::{End, NETWORK, Wired, World, mesh_on, peer, words};
use crate::mesh::{Attempt, Config, Input, Lane, Rate};

const SECOND: Duration = Duration::from_secs(1);
/// The author of hostile gossip, which is no node's neighbour.
const DISTANT: usize = 99;

/// Unlinked nodes with these roles and low rate limits.
fn world_of(roles: &[Option<CircuitRole>]) -> World {
    let mut config = Config { repeated: Rate { burst: 50, per_second: 1 }, ..Config::default() };
    config.allowance.frames = Rate { burst: 400, per_second: 200 };
    config.allowance.digests = config.allowance.frames;
    config.allowance.bytes = Rate { burst: 4 << 20, per_second: 1 << 20 };
    let meshes = roles.iter().enumerate().map(|(node, role)| {
        let mut mesh = mesh_on(NETWORK, node, 0, config.clone());
        role.iter().for_each(|role| mesh.take_role(*role));
        mesh
    });
    World::of(meshes.collect())
}

fn gossip(attempt: u8, body: Bytes) -> Bytes {
    Packet::Gossip { attempt: Attempt(attempt), hops: Hops(0), tree: Tree::of(None), body }.encode()
}

/// Delivers a packet ahead of the frames in flight on other links.
fn deliver_now(world: &mut World, end: End, packet: Bytes) {
    world.inject(end, packet);
    let far = world.opposite[&end];
    for wired in world.transit.remove(&far).into_iter().flatten() {
        let Wired::Frame(frame) = wired else { continue };
        world.input(far.0, Input::Received { link: far.1, frame });
    }
}

/// Asserts that nodes 0 and 1 are still linked, and that gossip passes between them.
#[track_caller]
fn assert_linked(world: &mut World, case: &str) {
    world.pass(10 * SECOND);
    assert!(world.meshes[0].is_linked(peer(1)), "{case}");
    world.forget();
    world.say(1, 0, "still there");
    assert_eq!(world.read(0), [words(1, "still there")], "{case}");
}

#[test]
fn a_relay_between_linked_members_is_not_blamed_for_repeating_their_gossip() {
    let mut world = world_of(&[Some(Member), Some(Relay), Some(Member), Some(Member)]);
    (0..4).for_each(|node| world.join_all(node, 0..node));
    world.pass(SECOND);
    for round in 0..100 {
        for node in [0, 2, 3] {
            // The direct copies arrive before the relay's.
            let vote = gossip(0, words(node, &format!("vote {round}")));
            for link in world.links(node) {
                deliver_now(&mut world, (node, link), vote.clone());
            }
            world.settle();
        }
        world.pass(SECOND / 10);
    }
    assert_linked(&mut world, "honest members");
    assert!(world.meshes[0].tally().repeated > 60, "more duplicates than the limit");
}

#[test]
fn duplicates_that_a_third_party_causes_do_not_close_a_link() {
    for role in [None, Some(Member), Some(Relay)] {
        let mut world = world_of(&[role, Some(Relay), None]);
        world.join(0, 1);
        let hostile = [0, 1].map(|node| world.join(2, node).0);
        world.pass(SECOND);
        for number in 0..90 {
            // Each forwards its own attempt, which arrives too soon after the other's.
            for (attempt, end) in (0..).zip(hostile) {
                deliver_now(&mut world, end, gossip(attempt, words(DISTANT, &format!("{number}"))));
            }
            world.settle();
        }
        assert_linked(&mut world, &format!("{role:?}"));
    }
}

#[test]
fn gossip_from_many_links_does_not_exceed_the_allowance_of_one() {
    let cases = [("frames", 300, 40), ("bytes", 30, 60_000), ("digests", 300, 40)];
    for ((case, count, bytes), role) in
        cases.into_iter().flat_map(|it| [(it, Some(Relay)), (it, None)])
    {
        let mut world = world_of(&[Some(Member), role, None, None, None]);
        let (member, _) = world.join(0, 1);
        let hostile = [2, 3, 4].map(|node| world.join(node, 1).0);
        if case == "digests" {
            world.inject(member, Packet::Prune(Tree::of(None)).encode());
        }
        world.pass(SECOND);
        for end in hostile {
            for number in 0..count {
                let mut body = words(DISTANT, &format!("{} {number}", end.0)).to_vec();
                body.resize(bytes, 0);
                world.inject(end, gossip(0, body.into()));
            }
        }
        assert_linked(&mut world, case);
    }
}

#[test]
fn circuit_messages_neither_exceed_the_allowance_nor_displace_gossip() {
    for roles in [[Some(Member), Some(Relay)], [Some(Relay), Some(Member)]] {
        let mut world = world_of(&roles);
        let (end, _) = world.join(1, 0);
        world.pass(SECOND);
        (0..500).for_each(|_| world.tell(end, Lane::Votes, Bytes::from_static(b"response")));
        world.say(1, 0, "vote");
        assert_eq!(world.read(0).last(), Some(&words(1, "vote")), "{roles:?}");
        assert_linked(&mut world, &format!("{roles:?}"));
    }
}

#[test]
fn circuit_messages_do_not_overflow_the_control_lane_of_a_slow_link() {
    for roles in [[Some(Member), Some(Relay)], [Some(Relay), Some(Member)]] {
        let mut world = world_of(&roles);
        let (end, _) = world.join(1, 0);
        world.pass(SECOND);
        world.stuck.insert(end, 0);
        let message = Bytes::from(vec![0; 60_000]);
        for _ in 0..40 {
            world.tell(end, Lane::Control, message.clone());
            world.pass(SECOND / 4);
        }
        world.release(end);
        assert_linked(&mut world, &format!("{roles:?}"));
    }
}

#[test]
fn a_peer_that_poses_as_a_relay_is_still_held_to_the_allowance() {
    let mut world = world_of(&[Some(Member), Some(Relay)]);
    let (end, _) = world.join(1, 0);
    world.pass(SECOND);
    let is_linked: Vec<bool> = (0..2)
        .map(|_| {
            (0..300).for_each(|_| world.inject(end, gossip(0, words(DISTANT, "again"))));
            world.settle();
            world.meshes[0].is_linked(peer(1))
        })
        .collect();
    assert_eq!(is_linked, [true, false]);
}

#[test]
fn a_paced_link_loses_nothing_and_sends_votes_first() {
    let mut world = world_of(&[None, None]);
    let (end, _) = world.join(1, 0);
    world.pass(SECOND);
    (0..1_000).for_each(|_| world.tell(end, Lane::Transactions, Bytes::from_static(b"bet")));
    world.say(1, 0, "vote");
    world.pass(6 * SECOND);
    let received = world.read(0);
    assert_eq!(received.len(), 1_001);
    assert!(received[..110].contains(&words(1, "vote")));
}

#[test]
fn duplicates_end_the_protection_of_a_graft() {
    let mut world = world_of(&[None, None]);
    let (end, _) = world.join(1, 0);
    let body = words(DISTANT, "again");
    world.input(1, Input::Remind { lane: Lane::Votes, author: None, message: body.clone() });
    world.pass(3 * SECOND);
    let copy = Packet::Gossip { attempt: Attempt(0), hops: Hops(1), tree: Tree::of(None), body };
    for (copies, prunes) in [(50, 0), (1, 1)] {
        world.forget();
        (0..copies).for_each(|_| world.inject(end, copy.encode()));
        world.settle();
        assert_eq!(world.frames.iter().filter(|((node, _), _)| *node == 0).count(), prunes);
    }
}
