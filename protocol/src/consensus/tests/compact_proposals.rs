//! Proposals without a body: the leader's vote counts, and the body is requested.

use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use super::cluster::key;
use super::steps::*;
use crate::block::View;
use crate::consensus::{
    Block, CompactProposal, Consensus, Evidence, Input, Justification, Message, Output, Proposal,
    Request, Vote,
};
use crate::identity::Signature;
use crate::link::{Fault, LinkId};
use crate::time::Time;
use crate::wire::Hash;

const OTHER: LinkId = LinkId(8);

fn compact_proposal(proposal: &Proposal) -> CompactProposal {
    let Proposal { block: Block { header, justification, .. }, vote } = proposal.clone();
    CompactProposal { header, justification, vote }
}

/// A consensus machine with two neighbours.
fn between_two() -> Consensus {
    let mut node = ready(follower(1));
    node.handle(Time::ZERO, Input::LinkUp { link: OTHER, peer: key(8).peer() });
    drain(&mut node);
    node
}

fn hears(node: &mut Consensus, link: LinkId, compact_proposal: CompactProposal) -> Vec<Output> {
    node.handle(Time::ZERO, Input::Proposed { link, compact_proposal });
    drain(node)
}

fn from(node: &mut Consensus, link: LinkId, message: Message) -> Vec<Output> {
    node.handle(Time::ZERO, Input::Received { link, message });
    drain(node)
}

#[test]
fn body_is_fetched_from_relay_and_forwarded_to_requesters() {
    let mut node = between_two();
    let proposal = first_proposal();
    let (block, hash) = (proposal.block.clone(), proposal.block.hash());
    let request = Message::Request(Request::Block { hash });
    let asks = Output::Send { link: OTHER, message: request.clone() };
    assert_eq!(hears(&mut node, OTHER, compact_proposal(&proposal)), vec![Output::Relay, asks]);
    assert_eq!(from(&mut node, LINK, request), vec![]);

    let message = Message::Block(block.clone());
    let passes_on = Output::Send { link: LINK, message: message.clone() };
    let judges = Output::Validate(Arc::new(block));
    assert_eq!(from(&mut node, OTHER, message), vec![passes_on, judges]);
    // From here on it is handled like any other proposal.
    assert_eq!(hears(&mut node, LINK, compact_proposal(&proposal)), vec![Output::Relay]);
    assert_eq!(from(&mut node, LINK, Message::Proposal(proposal)), vec![Output::Relay]);
}

#[test]
fn disconnected_requester_gets_no_response() {
    let mut node = between_two();
    let proposal = first_proposal();
    hears(&mut node, OTHER, compact_proposal(&proposal));
    let hash = proposal.block.hash();
    from(&mut node, LINK, Message::Request(Request::Block { hash }));
    node.handle(Time::ZERO, Input::LinkDown { link: LINK });
    let judges = Output::Validate(Arc::new(proposal.block.clone()));
    assert_eq!(from(&mut node, OTHER, Message::Block(proposal.block)), vec![judges]);
}

#[test]
fn full_proposal_satisfies_pending_block_requests() {
    let mut node = between_two();
    let proposal = first_proposal();
    let hash = proposal.block.hash();
    hears(&mut node, OTHER, compact_proposal(&proposal));
    from(&mut node, OTHER, Message::Request(Request::Block { hash }));
    let message = Message::Block(proposal.block.clone());
    let passes_on = Output::Send { link: OTHER, message };
    let judges = Output::Validate(Arc::new(proposal.block.clone()));
    let outputs = from(&mut node, LINK, Message::Proposal(proposal));
    assert_eq!(outputs, vec![passes_on, Output::Relay, judges]);
}

#[test]
fn replayed_compact_proposal_does_not_penalise_the_leader() {
    let mut node = between_two();
    let proposal = first_proposal();
    for _ in 0..10 {
        let outputs = hears(&mut node, OTHER, compact_proposal(&proposal));
        let suspects = |output: &Output| matches!(output, Output::Suspect { .. });
        assert!(!outputs.iter().any(suspects), "{outputs:?}");
    }
    let outputs = from(&mut node, LINK, Message::Proposal(proposal.clone()));
    assert!(outputs.contains(&Output::Validate(Arc::new(proposal.block))), "{outputs:?}");
}

#[test]
fn compact_proposal_is_validated_without_its_body() {
    let Proposal { block, vote } = first_proposal();
    let good = compact_proposal(&first_proposal());
    let invented = notarization(&block, follower(1));
    let invented = Justification { parent: Some(invented), skipped: None };
    let of = |vote| CompactProposal { vote, ..good.clone() };
    let cases = [
        (of(nullify(leader(1), 1, 0)), Fault::Malformed),
        (of(notarize(leader(1), 1, Hash([7; 32]))), Fault::BadBlock),
        (of(notarize(leader(1), 2, block.hash())), Fault::BadBlock),
        (of(notarize(follower(1), 1, block.hash())), Fault::BadBlock),
        (CompactProposal { justification: invented, ..good.clone() }, Fault::BadBlock),
        (of(Vote { signature: Signature([9; 64]), ..vote }), Fault::BadSignature),
    ];
    for (bad, fault) in cases {
        let blame = Output::Blame { link: OTHER, fault };
        assert_eq!(hears(&mut between_two(), OTHER, bad.clone()), vec![blame], "{bad:?}");
    }
}

#[test]
fn withheld_bodies_do_not_block_other_block_requests() {
    let mut node = between_two();
    let ask =
        |hash| Output::Send { link: LINK, message: Message::Request(Request::Block { hash }) };
    // More blocks than are requested at a time, and nobody has any of them.
    for number in 0..40 {
        let now = Time::from_micros(number);
        node.handle(now, Input::Tick);
        drain(&mut node);
        let hash = Hash([number as u8; 32]);
        node.request_block_from(hash, LINK);
        node.handle(now, Input::Tick);
        assert!(drain(&mut node).contains(&ask(hash)), "{number}");
    }
    assert_eq!(node.view(), View(1));
}

#[test]
fn a_leaders_second_block_is_neither_requested_nor_kept() {
    let first = first_proposal();
    let mut block = first.block.clone();
    block.header.commitments.state = Hash([9; 32]);
    let hash = block.hash();
    let second = Proposal { vote: notarize(leader(1), 1, hash), block };
    let evidence = Evidence { first: first.vote, second: second.vote };
    for input in [
        Input::Proposed { link: LINK, compact_proposal: compact_proposal(&second) },
        Input::Received { link: LINK, message: Message::Proposal(second) },
    ] {
        let mut node = ready(follower(1));
        receive(&mut node, Message::Proposal(first.clone()));
        node.handle(Time::ZERO, input);
        assert_eq!(drain(&mut node), [Output::Accuse(evidence), Output::Relay]);
        assert_eq!(node.header(&hash), None);
    }
}

#[test]
fn body_of_another_view_is_not_requested() {
    let mut block = first_proposal().block;
    block.header.view = View(2);
    let early = Proposal { vote: notarize(leader(2), 2, block.hash()), block };
    assert_eq!(hears(&mut ready(follower(2)), LINK, compact_proposal(&early)), [Output::Relay]);
}
