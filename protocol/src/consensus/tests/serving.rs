//! The rate limit on responses to one neighbour.

use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::cluster::key;
use super::guards::{closing, decided};
use super::steps::{LINK, drain, first_proposal, leader, notarize, ready, receive};
use crate::block::{Header, Height, View};
use crate::consensus::{Block, Consensus, Decided, Input, Message, Output, Request, Status};
use crate::identity::Epoch;
use crate::link::LinkId;
use crate::time::Time;
use crate::wire::limits::BODY_BYTES;
use crate::wire::{List, encode};

const OTHER: LinkId = LinkId(8);

fn large_block() -> Block {
    let (block, body) = (first_proposal().block, Bytes::from(vec![1; BODY_BYTES]));
    Block { header: Header { body: Header::body_hash(&body), ..block.header }, body, ..block }
}

/// The bytes that the node sends in response to `count` copies of an input, all at one time.
fn response_bytes(node: &mut Consensus, now: Time, input: &Input, count: usize) -> usize {
    let outputs = (0..count).flat_map(|_| {
        node.handle(now, input.clone());
        drain(node)
    });
    let sizes = outputs.map(|output| match output {
        Output::Send { message, .. } | Output::SendIn { message, .. } => encode(&message).len(),
        _ => 0,
    });
    sizes.sum()
}

#[test]
fn block_requests_beyond_the_rate_limit_are_dropped_for_that_neighbour_only() {
    let (mut node, block) = (ready(3), large_block());
    node.handle(Time::ZERO, Input::LinkUp { link: OTHER, peer: key(10).peer() });
    receive(&mut node, Message::Vote(notarize(leader(1), 1, block.hash())));
    receive(&mut node, Message::Block(block.clone()));
    let message = Message::Request(Request::Block { hash: block.hash() });
    let from = |link| Input::Received { link, message: message.clone() };
    let mut blocks =
        |now, link, count| response_bytes(&mut node, now, &from(link), count) / BODY_BYTES;
    assert_eq!(blocks(Time::ZERO, LINK, 100), 61);
    assert_eq!(blocks(Time::ZERO, OTHER, 1), 1);
    assert_eq!(blocks(Time::ZERO + Duration::from_secs(1), LINK, 100), 31);
    assert_eq!(blocks(Time::ZERO + Duration::from_secs(1), LinkId(99), 1), 0);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn requests_from_an_earlier_epoch_are_rate_limited_too() {
    let mut node = ready(3);
    node.skip_to_end(decided(closing(1), 3));
    let message = Message::Request(Request::Decided { from: Height(1) });
    let input = Input::ReceivedIn { link: LINK, epoch: Epoch(0), message };
    assert_eq!(response_bytes(&mut node, Time::ZERO, &input, 30_000) / 1_000_000, 15);
}

#[test]
fn final_blocks_beyond_the_rate_limit_are_delayed_but_never_refused() {
    let (mut node, stored) = (ready(3), decided(large_block(), 3));
    receive(&mut node, Message::Status(Status { view: View(1), finalized: Height(1) }));
    let response = Message::Decided(List::<Decided, _>::new(vec![stored.clone()]).unwrap());
    receive(&mut node, response.clone());
    node.handle(Time::ZERO, Input::Validated { block: stored.block.hash(), valid: true });
    drain(&mut node);

    let (mut now, mut delays) = (Time::ZERO, Vec::new());
    for _ in 0..40 {
        let (asked, message) = (now, Message::Request(Request::Decided { from: Height(1) }));
        node.handle(now, Input::Received { link: LINK, message });
        while !drain(&mut node).contains(&Output::Load(Height(1))) {
            now = node.deadline().unwrap();
            node.handle(now, Input::Tick);
        }
        node.handle(now, Input::Loaded { height: Height(1), decided: Some(stored.clone()) });
        assert_eq!(drain(&mut node), [Output::Send { link: LINK, message: response.clone() }]);
        delays.push((now.as_micros() - asked.as_micros()) / 1_000);
    }
    assert_eq!((&delays[..31], &delays[32..]), (&[0; 31][..], &[32; 8][..]));
}
