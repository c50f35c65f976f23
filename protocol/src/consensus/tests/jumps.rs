//! Offers, votes and blocks that claim a jump or another branch.

use alloc::vec;

use super::cluster::{context, key, machine};
use super::guards::{BAD_BLOCK, BAD_SIGNATURE, OBSERVER, closing, decided, handle};
use super::steps::{LINK, first_proposal, nullify, ready, receive};
use crate::block::{Closing, Header, ValidatorIndex, View};
use crate::consensus::branches::MIN_JUMP;
use crate::consensus::{
    Config, Consensus, Ended, Entry, Input, JournalState, Message, Output, ViewResponse, Vote,
};
use crate::identity::{Epoch, Signature};
use crate::link::LinkId;
use crate::time::Time;
use crate::wire::List;
use crate::wire::limits::VIEW_WINDOW;

/// A view that only a jump reaches.
const TARGET: u64 = 2 * MIN_JUMP;

fn offer(author: u16, finalized: u64, target: u64) -> Message {
    let (voter, key) = (ValidatorIndex(author), key(author.into()));
    Message::BroadcastViewResponse(ViewResponse::offer(
        voter,
        &key,
        &context(),
        View(finalized),
        View(target),
    ))
}

fn forged(vote: Vote) -> Vote {
    Vote { signature: Signature([7; 64]), ..vote }
}

#[test]
fn own_impossible_and_outdated_offers_are_not_relayed() {
    let mut node = ready(0);
    for ignored in [offer(0, 0, TARGET), offer(1, 0, u64::MAX), offer(1, VIEW_WINDOW + 1, TARGET)] {
        assert_eq!(receive(&mut node, ignored.clone()), [], "{ignored:?}");
    }
    assert_eq!(receive(&mut node, offer(1, VIEW_WINDOW, TARGET)), [Output::Relay]);
}

#[test]
fn a_forged_jump_vote_is_penalised() {
    let mut node = ready(0);
    receive(&mut node, offer(1, 0, TARGET));
    assert_eq!(receive(&mut node, Message::Vote(forged(nullify(1, TARGET, 0)))), [BAD_SIGNATURE]);
}

#[test]
fn a_validator_verifies_a_conflicting_block_only_if_others_may_have_jumped() {
    for (validators, index, view, is_verified) in
        [(1, 0, TARGET, false), (4, 3, 2, false), (4, 3, TARGET, true), (4, OBSERVER, 2, true)]
    {
        let (mut node, first) = (machine(validators, index, Time::ZERO), first_proposal().block);
        let quorum = node.validators().quorum();
        node.restore(Entry::Decided(decided(first.clone(), quorum))).unwrap();
        node.resume(Time::ZERO, 1, JournalState::Known);
        handle(&mut node, Input::LinkUp { link: LINK, peer: key(9).peer() });

        // It has the final block's height, and two votes are a quorum of neither set.
        let mut other = first.clone();
        other.header = Header { view: View(view), parent: first.as_parent(), ..first.header };
        let blocks = List::new(vec![decided(other, 2)]).unwrap();
        let expected = if is_verified { vec![BAD_BLOCK] } else { vec![] };
        let outputs = receive(&mut node, Message::Decided(blocks));
        assert_eq!(outputs, expected, "node {index} of {validators}, view {view}");
    }
}

/// The link to validator 1.
const VOTER: LinkId = LinkId(1);

/// An observer of two validators in epoch 1, whose views are above [`TARGET`].
fn observer_in_second_epoch() -> Consensus {
    let mut block = closing(1);
    let validators = List::new(vec![key(0).peer(), key(1).peer()]).unwrap();
    block.body = Closing { validators, ..block.closing().unwrap() }.to_body();
    block.header.body = Header::body_hash(&block.body);
    let root = Header { epoch: Epoch(1), view: View(2 * TARGET), ..block.header };
    let mut node = machine(2, OBSERVER, Time::ZERO);
    node.begin_in_epoch(root, Ended { end: decided(block, 2), remembers: true }).unwrap();
    for (link, peer) in [(LINK, key(9).peer()), (VOTER, key(1).peer())] {
        handle(&mut node, Input::LinkUp { link, peer });
    }
    node
}

/// Delivers a vote of epoch 0, and returns whether the node has halted.
fn halts_on(node: &mut Consensus, now: Time, link: LinkId, vote: Vote) -> bool {
    node.handle(now, Input::ReceivedIn { link, epoch: Epoch(0), message: Message::Vote(vote) });
    node.halt_cause().is_some()
}

#[test]
fn an_earlier_epochs_jump_to_a_passed_view_counts_only_from_its_voter() {
    let (mut node, vote) = (observer_in_second_epoch(), nullify(1, TARGET, 0));
    assert!(!halts_on(&mut node, Time::ZERO, LINK, vote));
    assert!(halts_on(&mut node, Time::ZERO, VOTER, vote));
}

#[test]
fn verification_of_an_earlier_epochs_jump_votes_is_rate_limited() {
    let (mut node, vote) = (observer_in_second_epoch(), nullify(1, TARGET, 0));
    assert!(!halts_on(&mut node, Time::ZERO, VOTER, forged(vote)));
    assert!(!halts_on(&mut node, Time::ZERO, VOTER, vote));
    assert!(halts_on(&mut node, Time::ZERO + Config::default().answer_timeout, VOTER, vote));
}
