//! Well-formed messages that are out of place, or sent in bulk.

use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::cluster::{commitments, context, key, machine};
use super::steps::{
    LINK, block, drain, first_proposal, follower, leader, notarization, notarize, nullify, ready,
    receive, vote,
};
use crate::block::{Closing, Header, Height, Parent, ValidatorIndex, View};
use crate::consensus::amnesia::UNKNOWN;
use crate::consensus::halt::HaltCause;
use crate::consensus::{
    Aggregate, Block, Certificate, Consensus, Decided, Demand, Ended, Entry, Finalization, Input,
    JournalState, Justification, Message, Notarization, Nullification, Output, Proposal, Quorum,
    Request, Statement, Status, Vote,
};
use crate::identity::{Epoch, Signature};
use crate::link::Fault;
use crate::time::Time;
use crate::wire::{Hash, List};

/// The index of a key that is no validator's.
pub(super) const OBSERVER: usize = 8;
pub(super) const BAD_SIGNATURE: Output = Output::Blame { link: LINK, fault: Fault::BadSignature };
pub(super) const BAD_BLOCK: Output = Output::Blame { link: LINK, fault: Fault::BadBlock };
const NULLIFY: Statement = Statement::Nullify { view: View(1), highest: View(0) };

pub(super) fn handle(node: &mut Consensus, input: Input) -> Vec<Output> {
    node.handle(Time::ZERO, input);
    drain(node)
}

fn votes_cast(outputs: &[Output]) -> Vec<Statement> {
    let votes = outputs.iter().filter_map(|output| match output {
        Output::Persist(_, Entry::Vote(vote)) => Some(vote.statement),
        _ => None,
    });
    votes.collect()
}

fn proposal(block: Block) -> Message {
    let View(view) = block.header.view;
    Message::Proposal(Proposal { vote: notarize(leader(view), view, block.hash()), block })
}

/// A block of view 1 that closes epoch 0 and names `next` as the following epoch.
pub(super) fn closing(next: u64) -> Block {
    let Block { header, justification, .. } = first_proposal().block;
    let validators = List::new((0..4).map(|index| key(index).peer()).collect()).unwrap();
    let (last, height, epoch) = (header.parent, Height(0), Epoch(next));
    let body = Closing { last, height, epoch, rules: 2, validators }.to_body();
    Block { header: Header { body: Header::body_hash(&body), ..header }, body, justification }
}

/// The block with certificates signed by the first `signers` validators.
pub(super) fn decided(block: Block, signers: usize) -> Decided {
    let (view, hash) = (block.header.view, block.hash());
    let notarized: Vec<_> = (0..signers).map(|index| notarize(index, view.0, hash)).collect();
    let finalize = |index| vote(index, Statement::Finalize { view, block: hash });
    let finalized: Vec<_> = (0..signers).map(finalize).collect();
    Decided {
        block,
        notarization: Notarization::assemble(view, hash, notarized.iter(), signers).unwrap(),
        finalization: Finalization::assemble(view, hash, finalized.iter(), signers),
    }
}

/// Makes the node request final blocks, and answers with this one.
fn answer_fetch(node: &mut Consensus, decided: Decided) -> Vec<Output> {
    let outputs = receive(node, Message::Status(Status { view: View(1), finalized: Height(9) }));
    let message = Message::Request(Request::Decided { from: Height(1) });
    assert_eq!(outputs, [Output::Send { link: LINK, message }]);
    receive(node, Message::Decided(List::new(vec![decided]).unwrap()))
}

#[test]
fn a_closing_block_gets_a_vote_only_if_it_names_the_next_epoch() {
    for next in [0, 1, 2, u64::MAX] {
        let (mut node, block) = (ready(follower(1)), closing(next).hash());
        let mut outputs = receive(&mut node, proposal(closing(next)));
        outputs.extend(handle(&mut node, Input::Validated { block, valid: true }));
        let notarize = Statement::Notarize { view: View(1), block, time: node.clock(Time::ZERO) };
        assert_eq!(votes_cast(&outputs), [if next == 1 { notarize } else { NULLIFY }], "{next}");
    }
}

#[test]
fn missing_votes_restart_recovery_in_an_epoch_after_the_loss() {
    for lacks_votes in [false, true] {
        let mut node = machine(4, 3, Time::ZERO);
        let ended = Ended { end: decided(closing(1), 3), remembers: true };
        node.restore(Entry::Ended(ended.into())).unwrap();
        if lacks_votes {
            node.restore(Entry::Barred { maximum: UNKNOWN }).unwrap();
        }
        node.resume(Time::ZERO, 2, JournalState::Lost);
        let is_view_request = |output: &Output| {
            matches!(output, Output::Broadcast { message: Message::ViewRequest(_), .. })
        };
        assert_eq!(drain(&mut node).iter().any(is_view_request), lacks_votes);
    }
}

#[test]
fn not_even_a_quorum_can_restart_or_skip_an_epoch() {
    for next in [0, 1, 2] {
        let (mut node, end) = (ready(3), decided(closing(next), 3));
        assert_eq!(end.verify_end(node.validators(), &context()).is_some(), next == 1);
        let block = end.block.hash();
        answer_fetch(&mut node, end);
        let outputs = handle(&mut node, Input::Validated { block, valid: true });
        let ends = outputs.iter().any(|output| matches!(output, Output::Ended(_)));
        let halts = outputs.iter().any(|output| matches!(output, Output::Halt(_)));
        assert_eq!((ends, halts), (next == 1, next != 1), "{next}");
        assert_eq!(node.halt_cause(), halts.then_some(HaltCause::InvalidEpochEnd));
    }
}

#[test]
fn skipping_to_a_known_end_keeps_the_votes_of_the_new_epoch() {
    let (mut node, end) = (ready(3), decided(closing(1), 3));
    let mut votes = Vec::new();
    for minutes in 1..=2 {
        node.skip_to_end(end.clone());
        node.handle(Time::ZERO + Duration::from_secs(60 * minutes), Input::Tick);
        votes.extend(votes_cast(&drain(&mut node)));
    }
    assert_eq!(votes, [NULLIFY]);
}

#[test]
fn the_parent_of_a_first_block_is_not_fetched_unless_it_is_the_base() {
    let mut first = first_proposal().block;
    first.header.parent = Parent { view: View(0), hash: Hash([7; 32]) };
    let outputs = receive(&mut ready(follower(1)), proposal(first));
    assert_eq!(votes_cast(&outputs), [NULLIFY]);
    assert!(!outputs.iter().any(|output| matches!(output, Output::Send { .. })), "{outputs:?}");
}

#[test]
fn a_requested_block_beyond_the_view_window_is_not_kept() {
    for (view, is_kept) in [(1, true), (u64::MAX, false)] {
        let (mut node, mut block) = (ready(follower(1)), first_proposal().block);
        block.header.view = View(view);
        receive(&mut node, Message::Vote(notarize(leader(1), 1, block.hash())));
        receive(&mut node, Message::Block(block.clone()));
        assert_eq!(node.header(&block.hash()).is_some(), is_kept);
    }
}

#[test]
fn a_requested_block_with_a_forged_justification_is_not_kept_for_neighbours() {
    let (mut node, parent) = (ready(follower(1)), first_proposal().block);
    let why =
        Justification { parent: Some(decided(parent.clone(), 1).notarization), skipped: None };
    let forged = block(2, &parent.header, parent.hash(), why);
    receive(&mut node, Message::Vote(notarize(leader(1), 1, forged.hash())));
    assert_eq!(receive(&mut node, Message::Block(forged.clone())), [BAD_BLOCK]);
    assert_eq!(node.header(&forged.hash()), None);
}

#[test]
fn a_fetched_block_without_a_quorum_is_not_kept() {
    let (mut node, block) = (ready(3), first_proposal().block);
    assert_eq!(answer_fetch(&mut node, decided(block.clone(), 1)).first(), Some(&BAD_BLOCK));
    assert_eq!(node.header(&block.hash()), None);
}

#[test]
fn a_fetched_block_with_a_past_view_does_not_advance_catch_up() {
    let mut block = first_proposal().block;
    block.header.view = View(0);
    let message = Message::Request(Request::Decided { from: Height(1) });
    let asks_again = Output::Send { link: LINK, message };
    assert_eq!(answer_fetch(&mut ready(3), decided(block, 1)), [BAD_BLOCK, asks_again]);
}

#[test]
fn the_certificates_of_a_discarded_proposal_are_not_verified_for_free() {
    let mut node = ready(follower(2));
    let parent = first_proposal().block;
    let child = |why| block(2, &parent.header, parent.hash(), why);
    let forged = Some(decided(parent.clone(), 1).notarization);
    let discarded = child(Justification { parent: forged, skipped: None });
    // A vote that is counted already does not count against the leader's limit again.
    receive(&mut node, Message::Vote(notarize(leader(2), 2, discarded.hash())));
    receive(&mut node, proposal(child(Justification::default())));
    assert_eq!(receive(&mut node, proposal(discarded)), []);
}

#[test]
fn relayed_view_requests_are_rate_limited_per_validator() {
    let mut asker = machine(4, 0, Time::ZERO);
    asker.resume(Time::ZERO, 0, JournalState::Lost);
    let view_request = drain(&mut asker).into_iter().find_map(|output| match output {
        Output::Broadcast { message: message @ Message::ViewRequest(_), .. } => Some(message),
        _ => None,
    });
    let mut node = ready(1);
    let relayed = (0..500).step_by(10).filter(|ms| {
        let input = Input::Received { link: LINK, message: view_request.clone().unwrap() };
        node.handle(Time::ZERO + Duration::from_millis(*ms), input);
        drain(&mut node).contains(&Output::Relay)
    });
    assert_eq!(relayed.collect::<Vec<_>>(), [0, 200, 400]);
}

#[test]
fn a_leader_whose_block_is_invalid_tries_an_empty_one_once() {
    let build = |node: &mut Consensus, body: &'static [u8], valid| {
        let (parent, body) = (context().network, Bytes::from_static(body));
        let commitments = commitments(&parent, &body);
        let outputs = handle(node, Input::Built { parent, body, commitments });
        let [Output::Validate(block)] = &outputs[..] else { panic!("{outputs:?}") };
        (block.hash(), handle(node, Input::Validated { block: block.hash(), valid }))
    };
    for is_empty_valid in [true, false] {
        let mut node = ready(leader(1));
        let outputs = handle(&mut node, Input::Demand(Demand { content: true, brisk: false }));
        assert!(matches!(outputs[..], [Output::Build { empty: false, .. }]), "{outputs:?}");
        let (_, outputs) = build(&mut node, b"full", false);
        assert!(matches!(outputs[..], [Output::Build { empty: true, .. }]), "{outputs:?}");
        let (block, outputs) = build(&mut node, b"", is_empty_valid);
        let notarize = Statement::Notarize { view: View(1), block, time: node.clock(Time::ZERO) };
        assert_eq!(votes_cast(&outputs), [if is_empty_valid { notarize } else { NULLIFY }]);
    }
}

#[test]
fn votes_of_the_finalized_view_are_not_verified_again_in_a_justification() {
    let (mut node, block) = (ready(follower(1)), first_proposal().block);
    let hash = block.hash();
    answer_fetch(&mut node, decided(block.clone(), 3));
    receive(&mut node, Message::Vote(notarize(3, 1, hash)));
    handle(&mut node, Input::Validated { block: hash, valid: true });
    assert_eq!(node.finalized_hash(), hash);
    // Every signature that is verified from now on fails.
    node.context.network = Hash([0; 32]);
    assert!(node.take_notarization(&notarization(&block, 0)));
    let other = Block { header: Header { height: Height(2), ..block.header }, ..block };
    assert!(!node.take_notarization(&notarization(&other, 0)));
}

/// An observer that has finalized view 1 with the votes of validators 0 to 2.
fn observer_after_first_block() -> Consensus {
    let (mut node, block) = (ready(OBSERVER), first_proposal().block);
    let hash = block.hash();
    answer_fetch(&mut node, decided(block, 3));
    handle(&mut node, Input::Validated { block: hash, valid: true });
    assert_eq!(node.finalized_hash(), hash);
    node
}

/// A nullification by all validators but `except`.
fn nullification(view: u64, highest: u64, except: usize) -> Nullification {
    let voters = (0..4).filter(|index| *index != except);
    let votes: Vec<_> = voters.map(|index| nullify(index, view, highest)).collect();
    Nullification::assemble(View(view), votes.iter(), 3).unwrap()
}

#[test]
fn a_late_vote_is_verified_only_if_it_is_news_of_a_failed_leader() {
    // Validator 0 is known to have voted in view 1, and validator 3 is not.
    for (voter, has_failed, is_verified) in [(3, false, false), (3, true, true), (0, true, false)] {
        let mut node = observer_after_first_block();
        if has_failed {
            let view = (2..6).find(|view| leader(*view) == voter).unwrap();
            let certificate = Certificate::Nullification(nullification(view, 1, voter), None);
            receive(&mut node, Message::Certificate(certificate));
        }
        let forged = Vote { signature: Signature([7; 64]), ..nullify(voter, 1, 0) };
        let outputs = receive(&mut node, Message::Vote(forged));
        assert_eq!(outputs.contains(&BAD_SIGNATURE), is_verified, "{voter}, {has_failed}");
    }
}

#[test]
fn a_forged_certificate_is_penalised_unless_its_view_is_final() {
    let forged = decided(first_proposal().block, 1).notarization;
    let message = Message::Certificate(Certificate::Notarization(forged));
    let blame = Output::Blame { link: LINK, fault: Fault::BadCertificate };
    assert_eq!(receive(&mut ready(OBSERVER), message.clone()), [blame]);
    assert_eq!(receive(&mut observer_after_first_block(), message), []);
}

#[test]
fn certificates_of_a_final_view_are_not_stored() {
    let (mut node, block) = (observer_after_first_block(), first_proposal().block);
    assert!(node.take_notarization(&notarization(&block, 0)));
    assert!(node.take_nullification(&nullification(1, 0, 0)));
    assert!(node.take_finalization(&decided(block, 3).finalization.unwrap()));
    assert!(node.rounds.is_empty(), "{:?}", node.rounds);
}

#[test]
fn an_aggregate_is_not_relayed_if_its_view_is_certified_or_final() {
    let aggregate = |except| {
        let quorum = Quorum::Notarization(notarization(&first_proposal().block, except));
        Message::Aggregate(Aggregate { by: ValidatorIndex(0), quorum })
    };
    let mut node = ready(OBSERVER);
    assert_eq!(receive(&mut node, aggregate(0)), [Output::Entered(View(2)), Output::Relay]);
    assert_eq!(receive(&mut node, aggregate(1)), []);
    assert_eq!(receive(&mut observer_after_first_block(), aggregate(1)), []);
}

#[test]
fn forged_view_responses_are_penalised_and_do_not_end_recovery() {
    let mut node = machine(4, 0, Time::ZERO);
    node.resume(Time::ZERO, 0, JournalState::Lost);
    let nonce = drain(&mut node).into_iter().find_map(|output| match output {
        Output::Broadcast { message: Message::ViewRequest(request), .. } => Some(request.nonce),
        _ => None,
    });
    let mut response = ready(1).send_view_response(ValidatorIndex(0), nonce.unwrap()).unwrap();
    // Two responses would be enough.
    for voter in [2, 3] {
        response.voter = ValidatorIndex(voter);
        assert_eq!(receive(&mut node, Message::ViewResponse(response)), [BAD_SIGNATURE]);
    }
}

#[test]
fn a_body_is_used_only_if_it_was_requested_for_the_tip() {
    let built = |parent| {
        let body = Bytes::from_static(b"body");
        Input::Built { parent, commitments: commitments(&parent, &body), body }
    };
    let (mut node, tip) = (ready(leader(1)), context().network);
    assert_eq!(handle(&mut node, built(tip)), []);
    handle(&mut node, Input::Demand(Demand { content: true, brisk: false }));
    assert_eq!(handle(&mut node, built(Hash([7; 32]))), []);
    let outputs = handle(&mut node, built(tip));
    assert!(matches!(outputs[..], [Output::Validate(_)]), "{outputs:?}");
}

#[test]
fn a_block_that_was_not_requested_is_not_kept() {
    let (mut node, block) = (ready(follower(1)), first_proposal().block);
    assert_eq!(receive(&mut node, Message::Block(block.clone())), []);
    assert_eq!(node.header(&block.hash()), None);
}

#[test]
fn a_restored_validator_keeps_a_fetched_block_only_if_it_has_the_parent() {
    for (parent, is_kept) in [(context().network, true), (Hash([7; 32]), false)] {
        let mut node = machine(4, 3, Time::ZERO);
        node.resume(Time::ZERO, 0, JournalState::Overridden);
        handle(&mut node, Input::LinkUp { link: LINK, peer: key(9).peer() });
        let mut block = first_proposal().block;
        block.header.parent.hash = parent;
        answer_fetch(&mut node, decided(block.clone(), 3));
        assert_eq!(node.header(&block.hash()).is_some(), is_kept);
    }
}
