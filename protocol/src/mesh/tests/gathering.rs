//! Membership: nodes that know only a few others become linked and stay linked.

use alloc::vec::Vec;
use core::time::Duration;

use super::crowd::{Crowd, component, place};
use crate::collections::SortedSet;
use crate::identity::PeerId;
use crate::link::{Direction, Endpoint, LinkId};
use crate::mesh::membership::{self, Contact, Membership, MembershipMessage, SAMPLE};
use crate::mesh::packet::Packet;
use crate::mesh::{Config, Input, Lane};
use crate::rng::Rng;
use crate::time::Time;
use crate::wire::List;

/// A network of this many nodes, which start one after the other and know only the first.
fn gather(nodes: usize, validators: usize, config: Config) -> Crowd {
    let mut crowd = Crowd::new(nodes, 9, config);
    let peers: SortedSet<_> = (0..validators).map(|node| crowd.peer(node)).collect();
    for node in 0..nodes {
        crowd.input(node, Input::Validators { peers: peers.clone() });
        crowd.introduce(node, 0);
        crowd.pass(Duration::from_millis(200));
    }
    crowd.pass(Duration::from_secs(60));
    crowd
}

fn assert_hears_everything(crowd: &mut Crowd, speakers: &[usize]) {
    let mut said = Vec::new();
    for node in speakers {
        said.push(crowd.say(*node));
        crowd.pass(Duration::from_millis(100));
    }
    crowd.pass(Duration::from_secs(10));
    let present: Vec<usize> =
        (0..crowd.meshes.len()).filter(|node| crowd.meshes[*node].is_some()).collect();
    for message in said {
        let reached = &crowd.fates[message].reached;
        let missed: Vec<_> = present.iter().filter(|node| !reached.contains_key(node)).collect();
        assert_eq!(missed, Vec::<&usize>::new(), "message {message}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn one_seed_node_yields_a_bounded_overlay() {
    let config = Config { links: 9, ..Config::default() };
    let mut crowd = gather(60, 0, config.clone());
    let neighbours = crowd.neighbours();
    for (node, near) in neighbours.iter().enumerate() {
        let count = near.len();
        assert!((config.wanted_links / 2..=config.links).contains(&count), "{node}: {count}");
    }
    assert_eq!(component(&neighbours, 0, |_| true).len(), 60);
    assert_hears_everything(&mut crowd, &[0, 17, 42, 59]);
    // Half a minute later nothing has changed: nobody is looking for anything.
    let dials = crowd.dials;
    crowd.pass(Duration::from_secs(30));
    assert!(crowd.dials - dials < 60, "{} dials", crowd.dials - dials);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn validators_are_all_linked_with_one_another() {
    let mut crowd = gather(40, 20, Config { links: 24, ..Config::default() });
    let neighbours = crowd.neighbours();
    for (node, near) in neighbours.iter().enumerate().take(20) {
        let missing: Vec<usize> = (0..20).filter(|it| *it != node && !near.contains(it)).collect();
        assert_eq!(missing, Vec::<usize>::new(), "of validator {node}");
    }
    assert_hears_everything(&mut crowd, &[0, 5, 30]);
}

#[test]
fn validators_keep_links_for_players() {
    let config = Config { links: 5, wanted_links: 4, ..Config::default() };
    let mut from_the_start = gather(10, 6, config.clone());
    let mut after_a_change = gather(10, 4, config);
    let peers: SortedSet<_> = (0..6).map(|node| after_a_change.peer(node)).collect();
    for node in 0..10 {
        after_a_change.input(node, Input::Validators { peers: peers.clone() });
    }
    after_a_change.pass(Duration::from_secs(60));
    for crowd in [&mut from_the_start, &mut after_a_change] {
        assert_eq!(component(&crowd.neighbours(), 0, |_| true).len(), 10);
        assert_hears_everything(crowd, &[0, 9]);
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn links_to_nodes_that_vanish_are_replaced() {
    let mut crowd = gather(40, 0, Config { links: 9, ..Config::default() });
    for node in (0..40).step_by(3) {
        crowd.stop(node);
    }
    crowd.pass(Duration::from_secs(30));
    let present = |node: usize| !node.is_multiple_of(3);
    let neighbours = crowd.neighbours();
    assert_eq!(component(&neighbours, 1, present).len(), 26);
    assert_hears_everything(&mut crowd, &[1, 20, 38]);
}

#[test]
fn validators_reconnect_after_repeated_partitions() {
    let mut crowd = gather(4, 4, Config::default());
    let others = |node: usize| (0..4).filter(|it| *it != node).collect::<SortedSet<usize>>();
    let cuts: [fn(usize, usize) -> bool; 4] = [
        |one, other| (one == 0) != (other == 0),
        |one, other| (one == 1) != (other == 1),
        |one, other| (one == 2) != (other == 2),
        |one, other| (one == 3) != (other == 3),
    ];
    let mut waited = Vec::new();
    for (round, is_cut) in (0..24).zip(cuts.into_iter().cycle()) {
        crowd.is_cut = is_cut;
        crowd.cut(is_cut);
        crowd.pass(Duration::from_secs(2 + round % 5));
        crowd.is_cut = |_, _| false;
        let healed = crowd.now;
        while (0..4).any(|node| crowd.neighbours()[node] != others(node)) {
            crowd.pass(Duration::from_millis(100));
            assert!(crowd.now.since(healed) < Duration::from_secs(60), "never again");
        }
        waited.push(crowd.now.since(healed));
        // Before the links have lived as long as a success does.
        crowd.pass(Duration::from_secs(round % 4));
    }
    let longest = waited.iter().max();
    assert!(longest < Some(&Duration::from_millis(2_500)), "{waited:?}");
}

#[test]
fn guests_return_to_their_host_within_three_seconds_even_if_they_have_each_other() {
    for guests in [1, 12] {
        let mut crowd = gather(1 + guests, 1, Config::default());
        crowd.stop(0);
        crowd.pass(Duration::from_secs(40));
        crowd.start(0);
        crowd.pass(Duration::from_secs(3));
        assert_eq!(crowd.neighbours()[0].len(), guests);
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn partitioned_validators_with_full_views_reconnect() {
    let mut crowd = gather(24, 24, Config { links: 5, ..Config::default() });
    let is_cut = |one: usize, other: usize| one % 2 != other % 2;
    crowd.is_cut = is_cut;
    crowd.cut(is_cut);
    let everybody: Vec<usize> = (0..24).collect();
    for _ in 0..30 {
        everybody.iter().for_each(|node| {
            crowd.say(*node);
        });
        crowd.pass(Duration::from_secs(2));
    }
    assert_eq!(component(&crowd.neighbours(), 0, |_| true).len(), 12);
    crowd.is_cut = |_, _| false;
    for _ in 0..30 {
        everybody.iter().for_each(|node| {
            crowd.say(*node);
        });
        crowd.pass(Duration::from_secs(2));
    }
    assert_eq!(component(&crowd.neighbours(), 0, |_| true).len(), 24);
    assert_hears_everything(&mut crowd, &[0, 1, 12, 23]);
}

#[test]
fn fake_addresses_cause_a_bounded_number_of_dials() {
    let mut crowd = Crowd::new(2, 1, Config::default());
    crowd.connect(0, 1);
    crowd.pass(Duration::from_secs(1));
    for round in 0..100 {
        let contact = |number| Contact { peer: crowd.peer(1), endpoint: place(number) };
        let invented: Vec<Contact> = (0..SAMPLE)
            .map(|it| Contact {
                peer: PeerId([round as u8 + 2; 32]),
                ..contact(1000 + round * SAMPLE + it)
            })
            .collect();
        let message = MembershipMessage::Exchanged(List::new(invented).unwrap());
        if let Some(mesh) = &mut crowd.meshes[1] {
            let packet = Packet::Membership(message).encode();
            mesh.push(crowd.now, LinkId(1), Lane::Control, packet.into());
        }
        crowd.input(1, Input::Tick);
        crowd.pass(Duration::from_millis(100));
    }
    crowd.pass(Duration::from_secs(10));
    // Ten seconds of being told; as many places as the link's allowance, each failing ever more
    // slowly.
    assert!(crowd.dials < 1500, "{} dials", crowd.dials);
    assert_hears_everything(&mut crowd, &[0, 1]);
}

#[test]
fn radio_endpoints_are_not_exchanged() {
    let peer = |number| PeerId([number; 32]);
    let on_radio = |number| Endpoint { transport: 1, ..place(number) };
    let mut membership = Membership::new(peer(0), &Config::default(), Rng::new([1; 32]));
    let mut input = |input| {
        membership.handle(Time::ZERO, input);
        core::iter::from_fn(|| membership.poll()).collect::<Vec<_>>()
    };
    let (radio, stream) = (LinkId(1), LinkId(2));
    for (link, is_radio, endpoint, number) in
        [(radio, true, on_radio(1), 1), (stream, false, place(2), 2)]
    {
        input(membership::Input::Discovered { endpoint: endpoint.clone() });
        let direction = Direction::Outbound;
        input(membership::Input::LinkUp { link, is_radio, direction, endpoint });
        input(membership::Input::Met { link, peer: peer(number) });
    }
    let contact = |number, endpoint| Contact { peer: peer(number), endpoint };
    let told = [contact(3, on_radio(3)), contact(4, place(4))].to_vec();
    let message = MembershipMessage::Exchange(List::new(told).unwrap());
    assert_eq!(
        input(membership::Input::Told { link: stream, message }),
        [
            membership::Output::Tell {
                link: stream,
                message: MembershipMessage::Exchanged(List::new(Vec::new()).unwrap()),
            },
            membership::Output::Dial { endpoint: place(4) },
        ]
    );
    let message = MembershipMessage::Newcomer { contact: contact(5, on_radio(5)), steps: 3 };
    assert_eq!(input(membership::Input::Told { link: stream, message }), []);
    let message = MembershipMessage::Exchange(List::new(Vec::new()).unwrap());
    let [membership::Output::Tell { message: MembershipMessage::Exchanged(sample), .. }] =
        &input(membership::Input::Told { link: radio, message })[..]
    else {
        panic!("an exchange is answered");
    };
    let mut sample = sample.clone().into_vec();
    sample.sort_by_key(|it| it.peer);
    assert_eq!(sample, [contact(2, place(2)), contact(4, place(4))]);
}
