//! Relaying in a dense mesh.

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::{Broadcast, Hops, Input, Limits, Output, Plumtree, Tree};
use crate::identity::PeerId;
use crate::link::LinkId;
use crate::mesh::neighbours::Neighbourhood;
use crate::mesh::packet::Shorthand;
use crate::mesh::{Attempt, Config, Lane, Serial};
use crate::time::Time;

fn peer(number: u8) -> PeerId {
    PeerId([number; 32])
}

/// A node in a full mesh with `peers` others, of which the first are validators.
fn full_mesh(peers: u8, validators: u8) -> Plumtree {
    let Config { seen_messages: seen, attempt_pause, kept_bytes, pulled, repeated, .. } =
        Config::default();
    let mut tree = Plumtree::new(Limits { seen, attempt_pause, kept_bytes, pulled, repeated });
    tree.set_validators((0..validators).map(peer).collect());
    for number in 0..peers {
        let link = LinkId(number.into());
        let hears = Neighbourhood::of((0..peers).map(peer).map(Shorthand::of));
        tree.handle(Time::ZERO, Input::LinkUp { link, peer: peer(number), is_extra: false });
        tree.handle(Time::ZERO, Input::Neighbours { link, hears });
    }
    tree
}

/// The peers to which a node in a full mesh with 40 others offers a light node's transaction that
/// arrives from the last of them, a player.
fn receivers(validators: u8, hops: Hops) -> Vec<u64> {
    let mut tree = full_mesh(40, validators);
    let link = LinkId(39);
    let attempt = Attempt::default();
    let author = Some(peer(200));
    let body = Bytes::from_static(b"bet");
    let lane = Lane::Transactions;
    let said = Broadcast { lane, author, serial: None, attempt, body: body.clone() };
    tree.handle(Time::ZERO, Input::Received { link, attempt, hops, tree: Tree::of(author), body });
    tree.handle(Time::ZERO, Input::Say { said, from: Some(link) });
    tree.handle(Time::ZERO + Duration::from_secs(1), Input::Tick);
    let receiver = |output| match output {
        Output::Push { link, .. } | Output::Announce { link, .. } => Some(link.0),
        _ => None,
    };
    core::iter::from_fn(|| tree.poll()).filter_map(receiver).collect()
}

#[test]
fn a_transaction_that_a_player_sent_to_many_is_relayed_to_two_validators() {
    let sample = receivers(17, Hops(0));
    assert_eq!(sample.len(), 2);
    assert!(sample.iter().all(|link| *link < 17), "{sample:?}");
    assert_eq!(receivers(17, Hops(1)).len(), 39, "the player has not sent it to this node");
    assert_eq!(receivers(16, Hops(0)).len(), 39, "other peers may be Sybils");
}

fn vote(author: u8, number: u8) -> Broadcast {
    Broadcast {
        lane: Lane::Votes,
        author: Some(peer(author)),
        serial: Some(Serial { series: 0, number: number.into() }),
        attempt: Attempt::default(),
        body: Bytes::from(Vec::from([number])),
    }
}

/// Relays a vote whose author has no neighbours, from peer 0. It is pushed to the next 11 peers.
fn relay(tree: &mut Plumtree, now: Time, number: u8) {
    tree.handle(now, Input::Say { said: vote(255, number), from: Some(LinkId(0)) });
}

/// The links that get announcements at the next deadline.
fn next_turn(tree: &mut Plumtree) -> Option<Vec<u64>> {
    tree.handle(tree.deadline()?, Input::Tick);
    let receiver = |output| match output {
        Output::Announce { link, .. } => Some(link.0),
        _ => None,
    };
    Some(core::iter::from_fn(|| tree.poll()).filter_map(receiver).collect())
}

fn frames_per_turn(tree: &mut Plumtree) -> Vec<usize> {
    core::iter::from_fn(|| next_turn(tree)).map(|links| links.len()).collect()
}

#[test]
fn only_many_links_with_many_common_validators_take_turns() {
    let frames = |peers, validators| {
        let mut tree = full_mesh(peers, validators);
        relay(&mut tree, Time::ZERO, 0);
        frames_per_turn(&mut tree)
    };
    assert_eq!(frames(65, 15), [16, 16, 16, 5]);
    assert_eq!(frames(64, 15), [52]);
    assert_eq!(frames(65, 14), [53], "other peers may be Sybils");
}

#[test]
fn new_messages_do_not_starve_a_link_of_its_turn() {
    let mut tree = full_mesh(172, 100);
    let mut now = Time::ZERO;
    let mut links = Vec::new();
    for number in 0..10 {
        relay(&mut tree, now, number);
        now = tree.deadline().unwrap();
        links.extend(next_turn(&mut tree).unwrap());
    }
    links.sort_unstable();
    assert_eq!(links, (12..172).collect::<Vec<_>>());
}

#[test]
fn obsolete_messages_are_not_announced_to_many_links() {
    let mut tree = full_mesh(17, 4);
    relay(&mut tree, Time::ZERO, 0);
    tree.handle(Time::ZERO, Input::Obsolete { series: 0, below: 1 });
    assert_eq!(frames_per_turn(&mut tree), [0]);
}

#[test]
fn reminders_of_other_authors_go_to_changing_samples() {
    let mut tree = full_mesh(200, 100);
    let mut links = Vec::new();
    for offer in 0..200 {
        let now = Time::ZERO + Duration::from_secs(16 * offer);
        tree.handle(now, Input::Remind { said: vote(255, 0), is_own: false });
        links.extend(next_turn(&mut tree).unwrap());
    }
    assert!(links.len() < 200 * 17, "{}", links.len());
    assert!((0..200).all(|link| links.contains(&link)));
}

#[test]
fn gossip_from_a_link_outside_the_trees_is_neither_delivered_nor_marked_as_seen() {
    let mut plumtree = full_mesh(2, 0);
    plumtree.handle(Time::ZERO, Input::LinkDown { link: LinkId(1) });
    let is_delivered = [LinkId(1), LinkId(0)].map(|link| {
        let (attempt, hops, tree) = (Attempt::default(), Hops(0), Tree::of(None));
        let body = Bytes::from_static(b"bet");
        plumtree.handle(Time::ZERO, Input::Received { link, attempt, hops, tree, body });
        let outputs: Vec<_> = core::iter::from_fn(|| plumtree.poll()).collect();
        outputs.iter().any(|output| matches!(output, Output::Deliver { .. }))
    });
    assert_eq!(is_delivered, [false, true]);
}
