//! Relaying in a dense mesh.

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::{Broadcast, Hops, Input, Limits, Output, Plumtree, Tree};
use crate::identity::PeerId;
use crate::link::LinkId;
use crate::mesh::neighbours::Neighbourhood;
use crate::mesh::packet::Shorthand;
use crate::mesh::{Attempt, Config, Lane};
use crate::time::Time;

fn peer(number: u8) -> PeerId {
    PeerId([number; 32])
}

/// The peers to which a node in a full mesh with 40 others offers a light node's transaction that
/// arrives from the last of them, a player.
fn receivers(validators: u8, hops: Hops) -> Vec<u64> {
    let peers = 40;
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
    let link = LinkId((peers - 1).into());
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
