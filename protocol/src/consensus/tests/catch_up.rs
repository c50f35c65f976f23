//! Catching up next to a hostile neighbour.

use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use super::cluster::{context, genesis, key, machine, vote};
use super::guards::{closing, decided};
use super::steps::{LINK, block, drain, first_proposal, leader, notarize, ready};
use crate::block::{Closing, Header, Height, View};
use crate::consensus::{
    Block, Certificate, Consensus, Decided, Input, Justification, Message, Notarization, Output,
    Proposal, Request, Statement, Status,
};
use crate::identity::Epoch;
use crate::link::LinkId;
use crate::time::Time;
use crate::wire::List;

const HOSTILE: LinkId = LINK;
const HONEST: LinkId = LinkId(8);

/// A node whose two neighbours claim to be ahead. It has asked the hostile one for height 1.
fn lagging() -> Consensus {
    let mut node = ready(3);
    assert_eq!(requests(&claim(&mut node, HOSTILE)), [(HOSTILE, 1)]);
    connect(&mut node, HONEST);
    node
}

fn connect(node: &mut Consensus, link: LinkId) {
    node.handle(node.now, Input::LinkUp { link, peer: key(link.0 as usize + 2).peer() });
    claim(node, link);
}

fn claim(node: &mut Consensus, link: LinkId) -> Vec<Output> {
    deliver(node, link, Message::Status(Status { view: View(1), finalized: Height(9) }))
}

fn answer(node: &mut Consensus, link: LinkId, blocks: Vec<Decided>) -> Vec<Output> {
    deliver(node, link, Message::Decided(List::new(blocks).unwrap()))
}

/// Delivers a message, and reports every block that the node wants executed as valid.
fn deliver(node: &mut Consensus, link: LinkId, message: Message) -> Vec<Output> {
    node.handle(node.now, Input::Received { link, message });
    let mut outputs = Vec::new();
    while let Some(output) = node.poll() {
        if let Output::Validate(block) = &output {
            node.handle(node.now, Input::Validated { block: block.hash(), valid: true });
        }
        outputs.push(output);
    }
    outputs
}

fn requests(outputs: &[Output]) -> Vec<(LinkId, u64)> {
    let requests = outputs.iter().filter_map(|output| match output {
        Output::Send { link, message: Message::Request(Request::Decided { from }) } => {
            Some((*link, from.0))
        }
        _ => None,
    });
    requests.collect()
}

fn blamed(outputs: &[Output]) -> Vec<LinkId> {
    let links = outputs.iter().filter_map(|output| match output {
        Output::Blame { link, .. } => Some(*link),
        _ => None,
    });
    links.collect()
}

fn notarized(block: Block) -> Decided {
    Decided { finalization: None, ..decided(block, 3) }
}

fn child(view: u64, parent: &Block) -> Block {
    let why = Justification { parent: Some(notarized(parent.clone()).notarization), skipped: None };
    block(view, &parent.header, parent.hash(), why)
}

fn with_closing(block: Block, closing: &Closing) -> Block {
    let body = closing.to_body();
    Block { header: Header { body: Header::body_hash(&body), ..block.header }, body, ..block }
}

/// The only ordinary block of epoch 0, of view 3, and the end of that epoch.
fn last_and_end() -> (Block, Decided) {
    let last = block(3, &genesis(), context().network, Justification::default());
    let template = closing(1).closing().unwrap();
    let closing = Closing { last: last.as_parent(), height: Height(1), ..template };
    let end = decided(with_closing(child(4, &last), &closing), 3);
    (last, end)
}

#[test]
fn a_closing_block_among_final_blocks_is_blamed_on_its_sender() {
    let (mut node, (last, end)) = (lagging(), last_and_end());
    let outputs = answer(&mut node, HOSTILE, vec![notarized(last), notarized(end.block.clone())]);
    assert_eq!((blamed(&outputs), requests(&outputs)), (vec![HOSTILE], vec![(HONEST, 2)]));
    assert_eq!(blamed(&answer(&mut node, HONEST, vec![end])), []);
    assert_eq!(node.epoch(), Epoch(1));
}

#[test]
fn an_end_below_an_abandoned_fork_is_accepted() {
    let (mut node, (last, end)) = (lagging(), last_and_end());
    let first = first_proposal().block;
    answer(&mut node, HOSTILE, vec![notarized(first.clone()), notarized(child(2, &first))]);
    assert_eq!(requests(&answer(&mut node, HOSTILE, vec![])), [(HONEST, 3)]);
    claim(&mut node, HOSTILE);
    let outputs = answer(&mut node, HONEST, vec![end]);
    assert_eq!((blamed(&outputs), requests(&outputs)), (vec![], vec![(HONEST, 1)]));
    answer(&mut node, HONEST, vec![notarized(last)]);
    assert_eq!(node.epoch(), Epoch(1));
}

#[test]
fn a_forged_end_with_a_past_view_is_blamed() {
    let mut block = closing(1);
    (block.header.view, block.header.height) = (View(0), Height(0));
    let claimed = Closing { height: Height(1_000), ..block.closing().unwrap() };
    let outputs = answer(&mut lagging(), HOSTILE, vec![decided(with_closing(block, &claimed), 1)]);
    assert_eq!((blamed(&outputs), requests(&outputs)), (vec![HOSTILE], vec![(HONEST, 1)]));
}

#[test]
fn response_without_progress_moves_to_the_next_neighbour() {
    let (last, end) = last_and_end();
    for blocks in [vec![], vec![end], vec![decided(last, 1)]] {
        assert_eq!(requests(&answer(&mut lagging(), HOSTILE, blocks)), [(HONEST, 1)]);
    }
}

#[test]
fn a_claimed_height_ends_with_a_link_that_came_up_twice() {
    let mut node = ready(3);
    connect(&mut node, HONEST);
    assert_eq!(node.finalized_elsewhere(), Height(9));
    node.handle(node.now, Input::LinkUp { link: HONEST, peer: key(10).peer() });
    node.handle(node.now, Input::LinkDown { link: HONEST });
    assert_eq!(node.finalized_elsewhere(), Height(0));
}

#[test]
fn reconnecting_does_not_move_a_neighbour_ahead_of_others() {
    let mut node = lagging();
    answer(&mut node, HOSTILE, vec![]);
    answer(&mut node, HONEST, vec![]);
    claim(&mut node, HOSTILE);
    claim(&mut node, HONEST);
    connect(&mut node, LinkId(9));
    node.handle(Time::ZERO, Input::LinkDown { link: HOSTILE });
    assert_eq!(requests(&drain(&mut node)), [(HONEST, 1)]);
}

/// A node that asks the hostile neighbour again after a timeout, since no other claims to be ahead.
/// The honest one has connected after that timeout.
fn asking_again() -> Consensus {
    let mut node = ready(3);
    claim(&mut node, HOSTILE);
    let later = Time::ZERO + Duration::from_secs(2);
    node.handle(later, Input::Tick);
    node.handle(later, Input::LinkUp { link: HONEST, peer: key(10).peer() });
    assert_eq!(requests(&claim(&mut node, HOSTILE)), [(HOSTILE, 1)]);
    node
}

#[test]
fn another_neighbour_takes_over_from_a_silent_one_but_only_once() {
    let mut node = asking_again();
    assert_eq!(requests(&claim(&mut node, HONEST)), [(HONEST, 1)]);
    assert_eq!(requests(&claim(&mut node, HOSTILE)), []);
    assert_eq!(requests(&answer(&mut node, HONEST, vec![])), [(HOSTILE, 1)]);
    assert_eq!(requests(&claim(&mut node, HONEST)), []);
}

#[test]
fn a_neighbour_that_serves_blocks_again_keeps_its_turn() {
    let mut node = asking_again();
    let blocks = vec![notarized(first_proposal().block)];
    assert_eq!(requests(&answer(&mut node, HOSTILE, blocks)), [(HOSTILE, 2)]);
    assert_eq!(requests(&claim(&mut node, HONEST)), []);
}

/// Validator `me` of four, with a link to each other one that is numbered by its index.
fn linked(me: usize) -> Consensus {
    let mut node = machine(4, me, Time::ZERO);
    for index in (0..4).filter(|index| *index != me) {
        let (link, peer) = (LinkId(index as u64), key(index).peer());
        node.handle(Time::ZERO, Input::LinkUp { link, peer });
    }
    drain(&mut node);
    node
}

/// The notarization of the first block by all validators but `me`.
fn notarized_without(me: usize) -> Notarization {
    let hash = first_proposal().block.hash();
    let others = (0..4).filter(|index| *index != me);
    let votes: Vec<_> = others.map(|index| notarize(index, 1, hash)).collect();
    Notarization::assemble(View(1), hash, votes.iter(), 3).unwrap()
}

/// The messages that a node sends to single validators after the vote `statement` of `voter`.
fn sent_after(node: &mut Consensus, voter: usize, statement: Statement) -> Vec<(usize, Message)> {
    node.handle_unrelayed_vote(node.now, LinkId(voter as u64), vote(voter, statement));
    let sent = drain(node).into_iter().filter_map(|output| match output {
        Output::Send { link, message } => Some((link.0 as usize, message)),
        _ => None,
    });
    sent.collect()
}

#[test]
fn next_leader_requests_the_notarization_and_the_block_behind_a_finalize_vote() {
    let (view, block) = (View(1), first_proposal().block.hash());
    let finalize = Statement::Finalize { view, block };
    let request = |voter, request| (voter, Message::Request(request));
    let notarization = Request::Notarization { at_least: view };
    assert_eq!(sent_after(&mut linked(leader(3)), leader(4), finalize), []);
    let mut node = linked(leader(2));
    assert_eq!(sent_after(&mut node, leader(1), finalize), [request(leader(1), notarization)]);
    for voter in [leader(3), leader(4)] {
        assert_eq!(sent_after(&mut node, voter, notarize(voter, 1, block).statement), []);
    }
    assert_eq!(
        sent_after(&mut node, leader(4), finalize),
        [notarization, Request::Block { hash: block }].map(|asked| request(leader(4), asked))
    );
    assert_eq!(sent_after(&mut node, leader(4), finalize), [], "once per voter");
}

#[test]
fn validator_that_has_timed_out_sends_the_notarization_to_the_next_leader() {
    let message = Message::Certificate(Certificate::Notarization(notarized_without(leader(3))));
    let push = Output::Send { link: LinkId(leader(2) as u64), message: message.clone() };
    for has_timed_out in [false, true] {
        let mut node = linked(leader(3));
        if has_timed_out {
            node.nullify();
        }
        let outputs = deliver(&mut node, LinkId(leader(1) as u64), message.clone());
        assert_eq!(outputs.contains(&push), has_timed_out);
    }
}

/// The validators from which validator `me` requests the first block, at the moment at which the
/// votes of the three others notarize it.
fn asked_for_unseen_block(me: usize, has_radio: bool) -> Vec<usize> {
    let mut node = linked(me);
    node.set_radio(has_radio);
    let hash = first_proposal().block.hash();
    let mut outputs = Vec::new();
    for index in (0..4).filter(|index| *index != me) {
        let vote = Message::Vote(notarize(index, 1, hash));
        outputs.extend(deliver(&mut node, LinkId(index as u64), vote));
    }
    node.handle(Time::ZERO, Input::Tick);
    outputs.extend(drain(&mut node));
    let asked = outputs.into_iter().filter_map(|output| match output {
        Output::Send { link, message: Message::Request(Request::Block { .. }) } => {
            Some(link.0 as usize)
        }
        _ => None,
    });
    // Every node asks the proposer as soon as it sees its vote.
    let mut voters: Vec<usize> = asked.filter(|index| *index != leader(1)).collect();
    voters.sort_unstable();
    voters
}

#[test]
fn only_the_next_leader_asks_two_voters_for_its_parent_at_once() {
    let mut voters = [leader(3), leader(4)];
    voters.sort_unstable();
    assert_eq!(asked_for_unseen_block(leader(2), false), voters);
    assert_eq!(asked_for_unseen_block(leader(2), true).len(), 1, "on a radio link");
    assert_eq!(asked_for_unseen_block(leader(3), false), [0; 0]);
}

#[test]
fn voter_asks_the_leader_for_a_parent_at_once_despite_earlier_requests() {
    let (mut node, first) = (linked(leader(3)), first_proposal());
    let request = Message::Request(Request::Block { hash: first.block.hash() });
    let asked = sent_after(&mut node, leader(1), first.vote.statement);
    assert_eq!(asked, [(leader(1), request.clone())]);
    let why = Justification { parent: Some(notarized_without(leader(3))), skipped: None };
    let block = block(2, &first.block.header, first.block.hash(), why);
    let link = LinkId(leader(2) as u64);
    let proposal = Proposal { vote: notarize(leader(2), 2, block.hash()), block };
    let outputs = deliver(&mut node, link, Message::Proposal(proposal));
    let extra = Output::Send { link, message: request };
    assert_eq!(outputs.iter().filter(|output| **output == extra).count(), 1);
}

#[test]
fn the_latest_final_block_is_still_served_by_its_hash() {
    let (mut node, block) = (lagging(), first_proposal().block);
    answer(&mut node, HOSTILE, vec![decided(block.clone(), 3)]);
    assert_eq!(node.finalized().height, Height(1));
    let request = Message::Request(Request::Block { hash: block.hash() });
    let response = Output::Send { link: HONEST, message: Message::Block(block) };
    assert_eq!(deliver(&mut node, HONEST, request), [response]);
}
