mod batches;
mod crowd;
mod floods;
mod gathering;
mod keeping_out;
mod liveness;
mod relays;
mod spreading;

use alloc::vec;
use core::time::Duration;

use proptest::prelude::*;

use super::cluster::{End, MTU, MeshCluster, NETWORK, address, endpoint, mesh_on, peer, words};
use super::*;
use crate::link::{Direction, LinkKind, Response};
use crate::rng::Rng;
use crate::wire::Hash;

fn closed_for(link: LinkId, peer: Option<PeerId>, fault: Fault) -> Vec<Output> {
    let mut outputs =
        vec![Output::Misbehaved { link, peer, fault, response: Response::Disconnected }];
    outputs.extend(peer.map(|peer| Output::PeerDown { link, peer }));
    outputs.push(Output::Close { link, reason: CloseReason::Fault(fault) });
    outputs
}

/// Two nodes, and node 0's end of their link, on which sends do not complete.
fn stuck_link() -> (MeshCluster, End) {
    let mut cluster = MeshCluster::new(2);
    let (near, _) = cluster.join(0, 1);
    cluster.forget();
    cluster.stuck.insert(near, 0);
    (cluster, near)
}

#[test]
fn a_handshake_brings_both_peers_up() {
    let mut cluster = MeshCluster::new(2);
    let ((_, near), (_, far)) = cluster.join(0, 1);
    assert_eq!(cluster.outputs[0], [Output::PeerUp { link: near, peer: address(1) }]);
    assert_eq!(cluster.outputs[1], [Output::PeerUp { link: far, peer: address(0) }]);
    let seen: Vec<PeerLink<'_>> = cluster.meshes[1].peers().collect();
    let expected = PeerLink {
        link: far,
        address: address(0),
        endpoint: &endpoint(far),
        direction: Direction::Inbound,
        round_trip: Some(Duration::ZERO),
        points: 0,
    };
    assert_eq!(seen, [expected]);
    assert!(cluster.meshes[0].is_linked(peer(1)) && !cluster.meshes[0].is_linked(peer(0)));
}

#[test]
fn the_longest_message_passes_both_ways() {
    let mut cluster = MeshCluster::new(2);
    let (near, far) = cluster.join(0, 1);
    let message = Bytes::from(vec![3; PAYLOAD_BYTES]);
    cluster.tell(near, Lane::Sync, message.clone());
    cluster.tell(far, Lane::Sync, message.clone());
    cluster.settle();
    let message = [message];
    assert_eq!(cluster.read(0), message);
    assert_eq!(cluster.read(1), message);
}

#[test]
fn gossip_travels_a_line_and_a_new_attempt_travels_it_again() {
    let mut cluster = MeshCluster::new(4);
    (0..3).for_each(|node| cluster.join_all(node, [node + 1]));
    cluster.pass(Duration::from_secs(1));
    cluster.forget();
    cluster.say(0, 0, "hello");
    cluster.say(0, 0, "hello");
    for node in 1..4 {
        assert_eq!(cluster.read(node), [words(0, "hello")]);
    }
    cluster.say(0, 1, "hello");
    assert_eq!(cluster.read(3), Vec::<Bytes>::new(), "too soon after the first");
    cluster.pass(Duration::from_millis(100));
    cluster.say(0, 2, "hello");
    assert_eq!(cluster.read(3), [words(0, "hello")]);
    assert_eq!(cluster.read(0), Vec::<Bytes>::new(), "nobody hears an echo");
}

#[test]
fn in_a_full_mesh_nothing_is_relayed() {
    let mut cluster = MeshCluster::full(5);
    cluster.say(2, 0, "vote");
    assert_eq!(cluster.frames.len(), 4);
    for node in [0, 1, 3, 4] {
        assert_eq!(cluster.read(node), [words(2, "vote")]);
    }
}

#[test]
fn a_neighbour_list_from_before_or_during_a_quiet_time_prevents_relaying() {
    for is_quiet_first in [true, false] {
        let mut cluster = MeshCluster::new(3);
        cluster.join(0, 1);
        let ((_, link), _) = cluster.join(1, 2);
        if is_quiet_first {
            cluster.input(1, Input::Quiet { link });
        }
        cluster.join(0, 2);
        cluster.pass(Duration::from_secs(1));
        cluster.input(1, Input::Quiet { link });
        cluster.input(1, Input::Loud { link });
        for author in [0, 1] {
            cluster.forget();
            cluster.say(author, 0, "vote");
            assert_eq!(cluster.frames.len(), 2, "{is_quiet_first}, {author}");
        }
    }
}

#[test]
fn ring_delivers_each_broadcast_once() {
    let mut cluster = MeshCluster::new(6);
    (0..6).for_each(|node| cluster.join_all(node, [(node + 1) % 6]));
    cluster.pass(Duration::from_secs(1));
    cluster.forget();
    for node in 0..6 {
        cluster.say(node, 0, "here");
        // Authors that share a tree may have pruned it apart, which a graft repairs.
        cluster.pass(Duration::from_secs(2));
        for other in (0..6).filter(|other| *other != node) {
            assert_eq!(cluster.read(other), [words(node, "here")]);
        }
    }
}

#[test]
fn relaying_resumes_after_a_direct_link_closes() {
    let mut cluster = MeshCluster::full(3);
    let link = cluster.meshes[0].peers().find(|known| known.address.peer == peer(1)).unwrap().link;
    let far = cluster.opposite[&(0, link)];
    cluster.input(0, Input::LinkDown { link });
    cluster.input(far.0, Input::LinkDown { link: far.1 });
    cluster.pass(Duration::from_millis(200));
    cluster.forget();
    cluster.say(0, 0, "round the corner");
    assert_eq!(cluster.read(1), [words(0, "round the corner")]);
}

#[test]
fn announcements_are_coalesced() {
    let config = Config { exchanges_contacts: false, ..Config::default() };
    let mut cluster =
        MeshCluster::of((0..9).map(|node| mesh_on(NETWORK, node, 0, config.clone())).collect());
    cluster.join_all(0, 1..9);
    cluster.settle();
    let before = cluster.frames.len();
    assert_eq!(before, 8 * (3 + 2), "handshakes and acknowledgements: one peer is no news");
    cluster.pass(Duration::from_secs(1));
    assert_eq!(cluster.frames.len(), before + 8);
}

#[test]
fn a_repeated_record_closes_the_link() {
    let mut cluster = MeshCluster::new(2);
    let (near, (_, link)) = cluster.join(0, 1);
    cluster.tell(near, Lane::Votes, Bytes::from("once"));
    cluster.settle();
    cluster.forget_of(1);
    let (_, frame) = cluster.frames.last().unwrap().clone();
    cluster.input(1, Input::Received { link, frame });
    assert_eq!(cluster.forget_of(1), closed_for(link, Some(peer(0)), Fault::Replay));
    assert!(!cluster.meshes[1].is_linked(peer(0)));
}

#[test]
fn a_message_that_is_no_packet_closes_the_link() {
    let mut cluster = MeshCluster::new(2);
    let (_, (_, link)) = cluster.join(0, 1);
    cluster.forget();
    let long = Bytes::from([&[2, 1, 0][..], &[0; 9]].concat());
    cluster.meshes[1].packet(Time::ZERO, link, &long);
    cluster.input(1, Input::Tick);
    assert_eq!(cluster.forget_of(1), closed_for(link, Some(peer(0)), Fault::Malformed));
}

#[test]
fn peer_of_another_network_is_detected() {
    let config = Config::default();
    let elsewhere = mesh_on(Hash([8; 32]), 1, 0, config.clone());
    let mut cluster = MeshCluster::of(vec![mesh_on(NETWORK, 0, 0, config), elsewhere]);
    let ((_, link), _) = cluster.join(0, 1);
    assert_eq!(cluster.outputs[0], closed_for(link, None, Fault::WrongNetwork));
    assert_eq!(cluster.outputs[1], []);
    assert_eq!(cluster.meshes[1].deadline(), None);
}

#[test]
fn a_link_to_oneself_is_closed_at_both_ends() {
    let mut cluster = MeshCluster::new(1);
    let ((_, near), (_, far)) = cluster.join(0, 0);
    let reason = CloseReason::Oneself;
    assert_eq!(cluster.outputs[0][0], Output::Close { link: near, reason });
    assert_eq!(cluster.links(0), []);
    assert!(!cluster.meshes[0].links.contains_key(&far));
    assert!(!cluster.outputs[0].iter().any(|output| matches!(output, Output::PeerUp { .. })));
}

#[test]
fn narrow_and_excess_links_are_closed() {
    let config = Config { links: 1, extra_links: 0, ..Config::default() };
    let mut mesh = mesh_on(NETWORK, 0, 0, config);
    let mut up = |link, mtu| {
        let (kind, direction) = (LinkKind::Stream, Direction::Inbound);
        let endpoint = endpoint(link);
        mesh.handle(Time::ZERO, Input::LinkUp { link, kind, mtu, direction, endpoint });
        mesh.poll()
    };
    let reason = CloseReason::Fault(Fault::TooLarge);
    assert_eq!(up(LinkId(0), 100), Some(Output::Close { link: LinkId(0), reason }));
    assert_eq!(up(LinkId(1), MTU), None);
    let reason = CloseReason::Full;
    assert_eq!(up(LinkId(2), MTU), Some(Output::Close { link: LinkId(2), reason }));
}

#[test]
fn a_penalised_link_is_closed() {
    let mut cluster = MeshCluster::new(2);
    let ((_, link), far) = cluster.join(0, 1);
    cluster.forget();
    cluster.input(0, Input::Penalise { link, fault: Fault::BadSignature });
    cluster.settle();
    assert_eq!(cluster.outputs[0], closed_for(link, Some(peer(1)), Fault::BadSignature));
    assert_eq!(cluster.outputs[1], [Output::PeerDown { link: far.1, peer: peer(0) }]);
}

#[test]
fn an_unfinished_handshake_times_out() {
    let mut cluster = MeshCluster::new(2);
    let (near, far) = cluster.connect(0, 1, LinkKind::Stream, MTU);
    cluster.transit.clear();
    cluster.pass(Duration::from_secs(9));
    assert_eq!(cluster.outputs, [[], []]);
    cluster.pass(Duration::from_secs(2));
    let closed = |(_, link)| Output::Close { link, reason: CloseReason::TimedOut };
    assert_eq!(cluster.outputs, [[closed(near)], [closed(far)]]);
}

#[test]
fn idle_links_live_by_pings_and_dead_ones_time_out() {
    let mut cluster = MeshCluster::new(2);
    let (near, far) = cluster.join(0, 1);
    cluster.forget();
    cluster.pass(Duration::from_secs(600));
    assert_eq!(cluster.outputs, [[], []]);
    assert_eq!(cluster.frames.len(), 2 * 600 / 15);
    // From now on nothing arrives at either end, though everything leaves.
    cluster.opposite.extend([(near, near), (far, far)]);
    let unplugged = |cluster: &mut MeshCluster| {
        cluster.transit.clear();
        let due = cluster.meshes.iter().filter_map(Mesh::deadline).min();
        due.inspect(|due| cluster.now = *due)
    };
    while unplugged(&mut cluster).is_some() {
        (0..2).for_each(|node| cluster.input(node, Input::Tick));
    }
    let lost = |(_, link): End, peer| {
        let reason = CloseReason::TimedOut;
        vec![Output::PeerDown { link, peer }, Output::Close { link, reason }]
    };
    assert_eq!(cluster.outputs, [lost(near, peer(1)), lost(far, peer(0))]);
}

#[test]
fn a_driver_that_never_sends_loses_the_link() {
    let mut cluster = MeshCluster::new(2);
    let (near, far) = cluster.join(0, 1);
    cluster.forget();
    cluster.stuck.insert(near, 0);
    cluster.tell(near, Lane::Votes, Bytes::from("vote"));
    // The other side keeps sending, so the link does not end by a timeout.
    for _ in 0..6 {
        cluster.pass(Duration::from_secs(9));
        cluster.tell(far, Lane::Votes, Bytes::from("still here"));
    }
    let last = cluster.outputs[0].last();
    let reason = CloseReason::TimedOut;
    assert_eq!(last, Some(&Output::Close { link: near.1, reason }));
}

#[test]
fn a_flooding_link_is_closed() {
    let rate = Rate { burst: 20, per_second: 1 };
    let mut config = Config::default();
    config.allowance.frames = rate;
    config.exchanges_contacts = false;
    let meshes = vec![mesh_on(NETWORK, 0, 0, config.clone()), mesh_on(NETWORK, 1, 0, config)];
    let mut cluster = MeshCluster::of(meshes);
    let (near, (_, link)) = cluster.join(0, 1);
    cluster.forget();
    for number in 0..20u8 {
        cluster.inject(near, Packet::Payload(Bytes::from(vec![number])).encode());
        cluster.settle();
    }
    let outputs = cluster.forget_of(1);
    // The responder has spent three frames on the handshake and the first acknowledgement.
    assert_eq!(outputs.len(), 17 + 3);
    assert_eq!(outputs[17..], closed_for(link, Some(peer(0)), Fault::Flooding));
}

#[test]
fn sends_respect_window_and_priority() {
    let (mut cluster, near) = stuck_link();
    let send = |cluster: &mut MeshCluster, lane, number: u8, bytes: usize| {
        cluster.tell(near, lane, Bytes::from(vec![number; bytes]));
    };
    for number in 0..30 {
        send(&mut cluster, Lane::Sync, number, 8);
    }
    assert_eq!(cluster.frames.len(), 16);
    send(&mut cluster, Lane::Control, 100, 8);
    send(&mut cluster, Lane::Votes, 101, 8);
    for _ in 0..2 {
        cluster.input(0, Input::Sent { link: near.1 });
    }
    assert_eq!(cluster.frames.len(), 18);
    cluster.settle();
    let numbers: Vec<u8> = cluster.read(1).iter().map(|message| message[0]).collect();
    assert_eq!(numbers, (0..16).chain([100, 101]).collect::<Vec<u8>>());

    let (mut cluster, _) = stuck_link();
    (0..5).for_each(|number| send(&mut cluster, Lane::Sync, number, 20_000));
    assert_eq!(cluster.frames.len(), 2 * 3, "64 KiB, each message after its notice");
}

#[test]
fn a_message_larger_than_the_window_leaves_alone() {
    let (mut cluster, near) = stuck_link();
    cluster.tell(near, Lane::Sync, Bytes::from(vec![0; PAYLOAD_BYTES]));
    cluster.tell(near, Lane::Votes, Bytes::from("vote"));
    let frames = cluster.frames.len();
    assert_eq!(frames, 1 + PAYLOAD_BYTES.div_ceil(65_000));
    for _ in 0..frames - 1 {
        cluster.input(0, Input::Sent { link: near.1 });
    }
    assert_eq!(cluster.frames.len(), frames + 1);
}

#[test]
fn slow_link_keeps_only_the_newest_votes() {
    let (mut cluster, near) = stuck_link();
    let vote = |number: u32| {
        let mut bytes = number.to_le_bytes().to_vec();
        bytes.resize(10_000, 0);
        Bytes::from(bytes)
    };
    (0..1000).for_each(|number| cluster.tell(near, Lane::Votes, vote(number)));
    let sent = cluster.frames.len();
    assert_eq!(sent, 6);
    let kept = Config::default().lane_bytes / (10_000 + 4 + 64);
    for _ in 0..sent + kept {
        cluster.input(0, Input::Sent { link: near.1 });
    }
    cluster.settle();
    let newest = (0..6).chain(1000 - kept as u32..1000).map(vote).collect::<Vec<_>>();
    assert_eq!(cluster.read(1), newest);
}

#[test]
fn a_full_control_lane_closes_the_link() {
    let (mut cluster, near) = stuck_link();
    (0..200).for_each(|_| cluster.tell(near, Lane::Control, Bytes::from(vec![0; 10_000])));
    let (link, reason) = (near.1, CloseReason::TimedOut);
    let expected = [Output::PeerDown { link, peer: peer(1) }, Output::Close { link, reason }];
    assert_eq!(cluster.outputs[0], expected);
}

#[test]
fn a_datagram_link_carries_everything_in_small_pieces() {
    let mut cluster = MeshCluster::new(20);
    cluster.join_all(0, 1..19);
    let (near, _) = cluster.connect(0, 19, LinkKind::Datagram, 300);
    cluster.pass(Duration::from_secs(1));
    cluster.forget();
    let long = Bytes::from(vec![5; PAYLOAD_BYTES]);
    cluster.tell(near, Lane::Sync, long.clone());
    cluster.say(1, 0, "relayed");
    cluster.pass(Duration::from_secs(60));
    assert_eq!(cluster.read(19), [long, words(1, "relayed")]);
    assert!(cluster.frames.iter().filter(|(end, _)| *end == near).all(|it| it.1.len() <= 300));
}

#[test]
fn stale_links_do_not_block_a_restarted_peer() {
    for (old, new) in [((0, 1), (0, 1)), ((0, 1), (1, 0)), ((1, 0), (0, 1)), ((1, 0), (1, 0))] {
        for restarts in [0, 1] {
            let mut cluster = MeshCluster::new(2);
            let (near, far) = cluster.join(old.0, old.1);
            // The other side does not notice that the first process has ended.
            cluster.opposite.extend([(near, near), (far, far)]);
            cluster.meshes[restarts] = mesh_on(NETWORK, restarts, 1, Config::default());
            cluster.forget();
            cluster.join(new.0, new.1);
            cluster.forget();
            cluster.say(0, 0, "back again");
            cluster.say(1, 0, "welcome back");
            assert_eq!(cluster.read(1), [words(0, "back again")], "{old:?} {new:?} {restarts}");
            assert_eq!(cluster.read(0), [words(1, "welcome back")], "{old:?} {new:?} {restarts}");
            cluster.pass(Duration::from_secs(60));
            assert_eq!(cluster.links(0).len(), 1);
            assert_eq!(cluster.links(1).len(), 1);
        }
    }
}

#[test]
fn a_peer_cannot_fill_the_table_with_links_of_its_own() {
    let mut cluster = MeshCluster::new(2);
    let (lower, higher) = if peer(0) < peer(1) { (0, 1) } else { (1, 0) };
    let (near, far) = cluster.join(lower, higher);
    // The node with the higher key, which would have to close its own links, does not.
    cluster.opposite.insert(near, near);
    let ends: Vec<(End, End)> = (0..10).map(|_| cluster.join(higher, lower)).collect();
    let (_, (_, newest)) = ends[9];
    assert_eq!(cluster.links(lower), [near.1, newest]);
    assert_eq!(cluster.links(higher), [far.1, ends[9].0.1]);
}

#[test]
fn the_same_seed_and_events_make_the_same_frames() {
    let frames = || {
        let mut cluster = MeshCluster::new(4);
        for dialler in 0..4 {
            cluster.join_all(dialler, 0..dialler);
        }
        cluster.say(0, 0, "same");
        cluster.pass(Duration::from_secs(60));
        (cluster.frames, cluster.outputs)
    };
    assert_eq!(frames(), frames());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn both_sides_keep_the_same_one_of_several_links(
        seed in any::<[u8; 32]>(),
        diallers in proptest::collection::vec((0usize..2, 0usize..4), 1..5),
    ) {
        let mut cluster = MeshCluster::new(2);
        cluster.rng = Rng::new(seed);
        let mut both = [false; 2];
        for &(dialler, steps) in &diallers {
            cluster.connect(dialler, 1 - dialler, LinkKind::Stream, MTU);
            both[dialler] = true;
            for _ in 0..steps {
                cluster.step();
            }
        }
        // One ping later at the latest.
        cluster.pass(Duration::from_secs(20));
        let [near] = cluster.links(0)[..] else { panic!("{:?}", cluster.links(0)) };
        let [far] = cluster.links(1)[..] else { panic!("{:?}", cluster.links(1)) };
        prop_assert_eq!(cluster.opposite[&(0, near)], (1, far));
        let lower = usize::from(peer(1) < peer(0));
        if both[lower] {
            let direction = cluster.meshes[lower].peers().next().unwrap().direction;
            prop_assert_eq!(direction, Direction::Outbound);
        }
        // Once up, neither side was ever without the other.
        for outputs in &cluster.outputs {
            let mut up = 0;
            let mut was_up = false;
            for output in outputs {
                match output {
                    Output::PeerUp { .. } => up += 1,
                    Output::PeerDown { .. } => up -= 1,
                    _ => {}
                }
                prop_assert!(up > 0 || !was_up);
                was_up |= up > 0;
            }
        }
    }

    #[test]
    fn arbitrary_frames_do_not_affect_other_links(
        progress in 0usize..8,
        kind in prop_oneof![Just(LinkKind::Stream), Just(LinkKind::Datagram)],
        tag in 0u8..6,
        body in proptest::collection::vec(any::<u8>(), 0..2000),
        genuine in any::<Option<(prop::sample::Index, prop::sample::Index)>>(),
    ) {
        let mut cluster = MeshCluster::new(3);
        cluster.join(2, 1);
        let (near, (_, link)) = cluster.connect(0, 1, kind, 1000);
        for _ in 0..progress {
            cluster.step();
        }
        let mut frame = [&[tag][..], &body].concat();
        if let Some((which, at)) = genuine {
            let sent: Vec<&Bytes> =
                cluster.frames.iter().filter(|(end, _)| *end == near).map(|(_, f)| f).collect();
            frame = sent[which.index(sent.len())].to_vec();
            let at = at.index(frame.len());
            frame[at] ^= 1;
        }
        cluster.input(1, Input::Received { link, frame: Bytes::from(frame) });
        cluster.settle();
        cluster.pass(Duration::from_secs(20));
        prop_assert!(cluster.meshes[1].is_linked(peer(2)));
        cluster.forget();
        cluster.say(2, 0, "still here");
        prop_assert!(cluster.read(1) == [words(2, "still here")]);
    }
}
