//! Links that silently stop delivering, and slow ones that do not.

use super::*;
use crate::mesh::world::Wired;

/// Advances the time while nothing arrives at the ends in `deaf`. Returns the frames held back.
fn pass_without(world: &mut World, millis: u64, deaf: &[End]) -> Vec<(End, Wired)> {
    let mut held = Vec::new();
    for _ in 0..millis / 100 {
        world.now = world.now + Duration::from_millis(100);
        (0..world.meshes.len()).for_each(|node| world.input(node, Input::Tick));
        loop {
            for end in deaf {
                held.extend(world.transit.remove(end).into_iter().flatten().map(|it| (*end, it)));
            }
            if !world.step() {
                break;
            }
        }
    }
    held
}

/// Two nodes and their link, which node 0 has dialled at the returned endpoint.
fn dialled() -> (World, End, End, Endpoint) {
    let (mut world, place) = (World::new(2), endpoint(LinkId(0)));
    world.input(0, Input::Discovered { endpoint: place.clone() });
    let (near, far) = world.join(0, 1);
    world.pass(Duration::from_secs(1));
    world.forget();
    (world, near, far, place)
}

fn timed_out((_, link): End) -> [Output; 2] {
    [
        Output::PeerDown { link, peer: peer(1) },
        Output::Close { link, reason: CloseReason::TimedOut },
    ]
}

#[test]
fn silent_link_is_redialled_within_five_seconds_and_replaced_from_either_side() {
    for dialler in [0, 1] {
        let (mut world, near, far, endpoint) = dialled();
        world.tell(near, Lane::Votes, Bytes::from("vote"));
        pass_without(&mut world, 3_900, &[near, far]);
        assert_eq!(world.outputs[0], []);
        pass_without(&mut world, 200, &[near, far]);
        assert_eq!(world.forget_of(0), [Output::Dial { endpoint }]);
        let ends = world.join(dialler, 1 - dialler);
        assert_eq!(world.links(0), [if dialler == 0 { ends.0.1 } else { ends.1.1 }]);
    }
}

#[test]
fn stalled_link_survives_an_overloaded_peer() {
    let (mut world, near, far, _) = dialled();
    world.tell(near, Lane::Votes, Bytes::from("vote"));
    for (end, frame) in pass_without(&mut world, 40_000, &[near, far]) {
        world.transit.entry(end).or_default().push_back(frame);
    }
    world.pass(Duration::from_secs(60));
    assert_eq!(world.links(0), [near.1]);
}

#[test]
fn light_node_closes_a_stalled_link_that_its_driver_opened_and_is_not_waited_for() {
    let mut world = World::new(2);
    world.meshes[0].become_client();
    let (near, far) = world.join(0, 1);
    world.tell(far, Lane::Votes, Bytes::from("push"));
    world.pass(Duration::from_secs(30));
    assert_eq!(world.links(1), [far.1]);
    world.forget();
    world.tell(near, Lane::Votes, Bytes::from("query"));
    pass_without(&mut world, 4_100, &[near, far]);
    assert_eq!(world.outputs[0], timed_out(near));
}

#[test]
fn suspended_node_reads_its_backlog_before_it_judges() {
    let (mut world, near, ..) = dialled();
    world.tell(near, Lane::Votes, Bytes::from("vote"));
    world.settle();
    world.now = world.now + Duration::from_secs(30);
    world.input(0, Input::Tick);
    world.input(1, Input::Tick);
    world.pass(Duration::from_secs(5));
    assert_eq!(world.outputs[0], []);
}

#[test]
fn large_message_on_a_slow_link_stalls_neither_side() {
    let (mut world, near, far, _) = dialled();
    for (from, to) in [(near, far), (far, near)] {
        world.tell(from, Lane::Sync, Bytes::from(vec![0; 100_000]));
        world.tell(to, Lane::Votes, Bytes::from("vote"));
        let mut slow = world.transit.remove(&to).unwrap();
        while let Some(frame) = slow.pop_front() {
            let is_large = matches!(&frame, Wired::Frame(frame) if frame.len() > 1_000);
            let held = pass_without(&mut world, if is_large { 20_000 } else { 0 }, &[to]);
            slow.extend(held.into_iter().map(|(_, frame)| frame));
            world.transit.entry(to).or_default().push_back(frame);
            world.settle();
        }
        world.pass(Duration::from_secs(2));
        let others = world.outputs.concat();
        assert!(others.iter().all(|it| matches!(it, Output::Deliver { .. })), "{others:?}");
    }
}

#[test]
fn tcp_link_replaces_an_iroh_link_and_not_the_reverse() {
    for transports in [[Endpoint::IROH, 0], [0, Endpoint::IROH]] {
        for diallers in [[0, 0], [0, 1], [1, 0], [1, 1]] {
            let mut world = World::new(2);
            for (transport, dialler) in transports.into_iter().zip(diallers) {
                let (near, far) = world.connect(dialler, 1 - dialler, LinkKind::Stream, MTU);
                for (node, link) in [near, far] {
                    world.meshes[node].links.get_mut(&link).unwrap().endpoint.transport = transport;
                }
                world.pass(Duration::from_secs(20));
            }
            for mesh in &world.meshes {
                assert_eq!(mesh.peers().map(|it| it.endpoint.transport).collect::<Vec<_>>(), [0]);
            }
        }
    }
}

#[test]
fn endpoints_beyond_an_introduction_reach_the_neighbour() {
    let mut world = World::new(2);
    let endpoints = [0, 0, 2, 2, 2, 2, 3, 3].into_iter().zip(0..);
    let endpoints: Vec<Endpoint> =
        endpoints.map(|(transport, at)| Endpoint { transport, ..endpoint(LinkId(at)) }).collect();
    for endpoint in endpoints.clone() {
        world.input(0, Input::Reachable { endpoint });
    }
    world.join(0, 1);
    assert_eq!(world.meshes[1].announced_by(peer(0)).cloned().collect::<Vec<_>>(), endpoints);
}
