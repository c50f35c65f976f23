//! Rules of honest validators that take several steps to test.

use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::cluster::{commitments, context, genesis, key, machine};
use super::steps::{
    LINK, block, drain, finalizes, first_proposal, follower, leader, notarization, notarize,
    nullify, ready, receive, vote,
};
use crate::block::{Header, Height, View};
use crate::consensus::{
    Block, Certificate, Config, Consensus, Demand, Entry, Input, JournalState, Justification,
    Message, Nullification, Output, Proposal, Request, Statement, Status,
};
use crate::link::{Fault, LinkId};
use crate::record::Position;
use crate::time::{BlockTime, Time};
use crate::wire::{decode, encode};

fn votes(outputs: &[Output]) -> Vec<Statement> {
    let statement = |output: &Output| match output {
        Output::Persist(_, Entry::Vote(vote)) => Some(vote.statement),
        _ => None,
    };
    outputs.iter().filter_map(statement).collect()
}

fn certified(block: &Block, except: usize) -> Message {
    Message::Certificate(Certificate::Notarization(notarization(block, except)))
}

fn proposed(block: &Block) -> Message {
    let view = block.header.view.0;
    let vote = notarize(leader(view), view, block.hash());
    Message::Proposal(Proposal { block: block.clone(), vote })
}

fn child(parent: &Block, except: usize) -> Block {
    let why = Justification { parent: Some(notarization(parent, except)), skipped: None };
    block(parent.header.view.0 + 1, &parent.header, parent.hash(), why)
}

/// A nullification of a view by all validators but `except`.
fn nullified(view: u64, except: usize) -> Message {
    let others = (0..4).filter(|index| *index != except);
    let votes: Vec<_> = others.map(|index| nullify(index, view, 0)).collect();
    let nullification = Nullification::assemble(View(view), votes.iter(), 3).unwrap();
    Message::Certificate(Certificate::Nullification(nullification, None))
}

fn after(node: &mut Consensus, span: Duration) -> Vec<Output> {
    node.handle(Time::ZERO + span, Input::Tick);
    drain(node)
}

fn builds(outputs: &[Output]) -> bool {
    outputs.iter().any(|output| matches!(output, Output::Build { .. }))
}

#[test]
fn nullified_view_is_not_finalized_after_late_notarization() {
    let me = follower(1);
    let mut node = ready(me);
    node.handle(Time::ZERO, Input::Demand(Demand { content: true, brisk: true }));
    let outputs = after(&mut node, Duration::from_secs(1));
    assert_eq!(votes(&outputs), vec![nullify(me, 1, 0).statement]);
    let outputs = receive(&mut node, certified(&first_proposal().block, me));
    assert_eq!(node.view(), View(2));
    assert_eq!(votes(&outputs), vec![]);
}

#[test]
fn a_block_that_skips_a_view_without_its_nullification_is_nullified() {
    let me = follower(2);
    let mut node = ready(me);
    let outputs = receive(&mut node, certified(&first_proposal().block, me));
    assert!(outputs.iter().any(finalizes));
    let skipping = block(2, &genesis(), context().network, Justification::default());
    let outputs = receive(&mut node, proposed(&skipping));
    assert_eq!(votes(&outputs), vec![nullify(me, 2, 1).statement]);
}

#[test]
fn barred_validator_recovers_on_notarization_above_the_bar() {
    let me = leader(4);
    let mut node = machine(4, me, Time::ZERO);
    node.restore(Entry::Barred { maximum: View(1) }).unwrap();
    node.resume(Time::ZERO, 1, JournalState::Lost);
    // As in the process that has received the responses.
    node.jump.end_doubt();
    node.handle(Time::ZERO, Input::LinkUp { link: LINK, peer: key(9).peer() });
    drain(&mut node);
    let first = first_proposal().block;
    let second = child(&first, me);
    let third = child(&second, me);
    let view_request = view_request(leader(1));

    // It does not answer the view request, and does not relay an immediate repetition.
    for (block, relayed) in [(&first, vec![Output::Relay]), (&second, vec![])] {
        assert_eq!(votes(&receive(&mut node, proposed(block))), vec![]);
        assert_eq!(votes(&receive(&mut node, certified(block, me))), vec![]);
        assert_eq!(receive(&mut node, view_request.clone()), relayed);
    }
    assert_eq!(node.view(), View(3));
    receive(&mut node, proposed(&third));
    for block in [&first, &second, &third] {
        let input = Input::Validated { block: block.hash(), valid: true };
        node.handle(Time::ZERO, input);
    }
    let time = BlockTime(0);
    let own = Statement::Notarize { view: View(3), block: third.hash(), time };
    assert_eq!(votes(&drain(&mut node)), vec![own]);
    assert_eq!(votes(&after(&mut node, Duration::from_secs(60))), vec![], "it may not nullify");
    assert!(node.abstains().is_some());

    let outputs = receive(&mut node, certified(&third, me));
    let own = Statement::Finalize { view: View(3), block: third.hash() };
    assert_eq!(votes(&outputs), vec![own]);
    assert_eq!(node.abstains(), None);
    assert!(vouches(&receive(&mut node, view_request)));
}

/// The view request of a validator that has just lost its journal.
fn view_request(index: usize) -> Message {
    let mut node = machine(4, index, Time::ZERO);
    node.resume(Time::ZERO, 0, JournalState::Lost);
    let asks = drain(&mut node).into_iter().find_map(|output| match output {
        Output::Broadcast { message: Message::ViewRequest(view_request), .. } => Some(view_request),
        _ => None,
    });
    Message::ViewRequest(asks.unwrap())
}

fn vouches(outputs: &[Output]) -> bool {
    outputs
        .iter()
        .any(|output| matches!(output, Output::Send { message: Message::ViewResponse(_), .. }))
}

fn broadcasts_response(outputs: &[Output]) -> bool {
    let is = |output: &Output| {
        matches!(output, Output::Broadcast { message: Message::BroadcastViewResponse(_), .. })
    };
    outputs.iter().any(is)
}

#[test]
fn idle_leader_delay_depends_on_demand() {
    let config = Config::default();
    let tick = Duration::from_micros(1);
    for (brisk, wait) in [(false, config.idle_quiet), (true, config.idle_brisk)] {
        let mut node = ready(leader(1));
        node.handle(Time::ZERO, Input::Demand(Demand { content: false, brisk }));
        assert!(!builds(&drain(&mut node)));
        assert!(!builds(&after(&mut node, wait - tick)));
        assert!(builds(&after(&mut node, wait)), "brisk: {brisk}");
    }
    let mut node = ready(leader(1));
    node.handle(Time::ZERO, Input::Demand(Demand { content: true, brisk: false }));
    assert!(builds(&drain(&mut node)));
}

#[test]
fn restarted_leader_resends_its_proposal_and_builds_no_other() {
    let me = leader(1);
    let content = Input::Demand(Demand { content: true, brisk: false });
    let mut node = ready(me);
    node.handle(Time::ZERO, content.clone());
    let (parent, body) = (context().network, Bytes::from_static(b"mine"));
    let commitments = commitments(&parent, &body);
    node.handle(Time::ZERO, Input::Built { parent, body: body.clone(), commitments });
    let why = Justification::default();
    let header = Header {
        body: Header::body_hash(&body),
        commitments,
        ..block(1, &genesis(), parent, why.clone()).header
    };
    let mine = Block { header, body, justification: why };
    node.handle(Time::ZERO, Input::Validated { block: mine.hash(), valid: true });
    let time = BlockTime(0);
    let own = vote(me, Statement::Notarize { view: View(1), block: mine.hash(), time });
    let journal = [Entry::Block(mine.clone()), Entry::Vote(own)];
    let written = drain(&mut node).into_iter().filter_map(|output| match output {
        Output::Persist(_, entry) => Some(entry),
        _ => None,
    });
    assert_eq!(written.collect::<Vec<_>>(), journal);

    let mut node = machine(4, me, Time::ZERO);
    journal.into_iter().for_each(|entry| node.restore(entry).unwrap());
    node.resume(Time::ZERO, 2, JournalState::Known);
    node.handle(Time::ZERO, content);
    node.handle(Time::ZERO, Input::LinkUp { link: LINK, peer: key(9).peer() });
    let outputs = drain(&mut node);
    let message = Message::Vote(own);
    let says =
        |output: &Output| matches!(output, Output::Broadcast { message: it, .. } if *it == message);
    assert!(outputs.iter().any(says), "{outputs:?}");
    assert!(!builds(&outputs));
    let asked = Message::Request(Request::Block { hash: mine.hash() });
    let given = Output::Send { link: LINK, message: Message::Block(mine) };
    assert_eq!(receive(&mut node, asked), vec![given]);
    assert!(!builds(&after(&mut node, Duration::from_millis(900))));
}

#[test]
fn single_validator_resumes_from_journalled_votes() {
    let mine = first_proposal().block;
    let (notarize, nullify) = (notarize(0, 1, mine.hash()), nullify(0, 1, 0));
    for votes in [vec![notarize], vec![nullify], vec![notarize, nullify]] {
        let mut node = machine(1, 0, Time::ZERO);
        let votes = votes.into_iter().map(Entry::Vote);
        let journal: Vec<Entry> = [Entry::Block(mine.clone())].into_iter().chain(votes).collect();
        journal.iter().for_each(|entry| node.restore(entry.clone()).unwrap());
        node.resume(Time::ZERO, journal.len() as u64, JournalState::Known);
        assert_eq!(node.view(), View(2), "{journal:?}");
    }
}

#[test]
fn stale_vote_gets_a_rate_limited_status_reply() {
    let me = follower(1);
    let mut node = ready(me);
    receive(&mut node, nullified(1, me));
    receive(&mut node, nullified(2, me));
    assert_eq!(node.view(), View(3));
    node.handle(Time::ZERO, Input::Persisted(Position(1)));
    drain(&mut node);
    let hash = first_proposal().block.hash();
    let late = Message::Vote(notarize(leader(1), 1, hash));
    let status = Message::Status(Status { view: View(3), finalized: Height(0) });
    let told = Output::Send { link: LINK, message: status };
    assert_eq!(receive(&mut node, late.clone()), vec![told.clone(), Output::Relay]);
    assert_eq!(receive(&mut node, late.clone()), vec![Output::Relay]);
    let later = Time::ZERO + Config::default().answer_timeout;
    node.handle(later, Input::Received { link: LINK, message: late });
    assert_eq!(drain(&mut node), vec![told, Output::Relay]);
}

#[test]
fn peers_claiming_later_views_are_queried_in_turn() {
    const OTHER: LinkId = LinkId(8);
    let me = follower(1);
    let mut node = ready(me);
    node.handle(Time::ZERO, Input::LinkUp { link: OTHER, peer: key(0).peer() });
    drain(&mut node);
    let status = |view| Message::Status(Status { view: View(view), finalized: Height(0) });
    let message = Message::Request(Request::Certificate { above: View(1) });
    let asked = |link| Output::Send { link, message: message.clone() };
    let at = |node: &mut Consensus, millis, input| {
        node.handle(Time::ZERO + Duration::from_millis(millis), input);
        drain(node)
    };
    let says = |link, view| Input::Received { link, message: status(view) };
    assert_eq!(at(&mut node, 0, says(LINK, 1)), vec![]);
    // Such a jump may be a restored validator's new branch, whose blocks would prove it.
    let blocks = Message::Request(Request::Decided { from: Height(0) });
    let proof = Output::Send { link: LINK, message: blocks };
    assert_eq!(at(&mut node, 0, says(LINK, u64::MAX)), vec![proof, asked(LINK)]);
    assert_eq!(at(&mut node, 0, says(OTHER, 3)), vec![]);
    let timeout = Config::default().answer_timeout.as_millis() as u64 / 4;
    assert_eq!(at(&mut node, timeout, Input::Tick), vec![asked(OTHER)]);
    let why = |view| Input::Received { link: OTHER, message: nullified(view, me) };
    assert!(!at(&mut node, timeout, why(1)).contains(&asked(LINK)), "it showed nothing");
    at(&mut node, timeout, why(2));
    assert_eq!(node.view(), View(3));
    assert_eq!(at(&mut node, 2 * timeout, Input::Tick), vec![]);
    let again = at(&mut node, 2 * timeout, says(LINK, 4));
    let message = Message::Request(Request::Certificate { above: View(3) });
    assert_eq!(again, vec![Output::Send { link: LINK, message }]);
}

#[test]
fn lagging_peer_gets_rate_limited_status_and_certificate() {
    let me = follower(1);
    let mut node = ready(me);
    let why = nullified(1, me);
    receive(&mut node, why.clone());
    drain(&mut node);
    let lags = Message::Status(Status { view: View(1), finalized: Height(0) });
    let hint = Message::Status(Status { view: View(2), finalized: Height(0) });
    let sent = |message| vec![Output::Send { link: LINK, message }];
    assert_eq!(receive(&mut node, lags.clone()), sent(hint));
    assert_eq!(receive(&mut node, lags), vec![], "not each time");
    let ask = |view| Message::Request(Request::Certificate { above: View(view) });
    assert_eq!(receive(&mut node, ask(2)), vec![]);
    assert_eq!(receive(&mut node, ask(1)), sent(why));
    assert_eq!(receive(&mut node, ask(1)), vec![], "not each time");
}

/// The number of view responses that are sent over a link.
fn responses_sent(outputs: &[Output], over: LinkId) -> usize {
    let is = |output: &&Output| matches!(output, Output::Send { link, message: Message::ViewResponse(_) } if *link == over);
    outputs.iter().filter(is).count()
}

#[test]
fn view_response_is_unicast_and_broadcast_only_on_retry() {
    let requester = leader(1);
    let request = view_request(requester);
    let mut node = ready(follower(1));
    let at = |node: &mut Consensus, millis, message: &Message| {
        let input = Input::Received { link: LINK, message: message.clone() };
        node.handle(Time::ZERO + Duration::from_millis(millis), input);
        drain(node)
    };
    let first = at(&mut node, 0, &request);
    assert!(responses_sent(&first, LINK) == 1 && !broadcasts_response(&first));
    assert!(!vouches(&at(&mut node, 400, &request)), "not each time");
    let again = at(&mut node, 500, &request);
    assert!(responses_sent(&again, LINK) == 1 && broadcasts_response(&again));
    // Another validator that repeats its request waits for the pause of all validators.
    let other = (0..4).find(|it| ![requester, follower(1)].contains(it)).unwrap();
    let another = view_request(other);
    at(&mut node, 500, &another);
    assert!(!broadcasts_response(&at(&mut node, 650, &another)));
    assert!(
        !broadcasts_response(&at(&mut node, 1_600, &request)),
        "others were answered less often"
    );
    assert!(broadcasts_response(&at(&mut node, 1_800, &another)));
    assert!(broadcasts_response(&at(&mut node, 4_000, &request)));

    let mut node = ready(follower(1));
    let neighbour = LinkId(8);
    node.handle(Time::ZERO, Input::LinkUp { link: neighbour, peer: key(requester).peer() });
    drain(&mut node);
    for millis in [0, 500, 2_000] {
        let outputs = at(&mut node, millis, &request);
        assert!(responses_sent(&outputs, neighbour) == 1 && !broadcasts_response(&outputs));
    }
}

#[test]
fn view_response_follows_reverse_path_once_per_request() {
    let (requester, voter) = (leader(1), follower(1));
    let request = view_request(requester);
    let answer = |outputs: Vec<Output>| {
        let is = |output: Output| match output {
            Output::Send { message: Message::ViewResponse(view_response), .. } => {
                Some(view_response)
            }
            _ => None,
        };
        outputs.into_iter().find_map(is).unwrap()
    };
    let view_response = answer(receive(&mut ready(voter), request.clone()));
    let (answer, aloud) =
        (Message::ViewResponse(view_response), Message::BroadcastViewResponse(view_response));
    let between = (0..4).find(|it| ![requester, voter].contains(it)).unwrap();
    let mut node = ready(between);
    assert_eq!(receive(&mut node, answer.clone()), vec![], "nobody asked");
    assert_eq!(receive(&mut node, aloud.clone()), vec![]);
    for _ in 0..2 {
        receive(&mut node, request.clone());
        let mut passes = |message: &Message| {
            let input = Input::Received { link: LinkId(8), message: message.clone() };
            node.handle(Time::ZERO, input);
            responses_sent(&drain(&mut node), LINK)
        };
        assert_eq!([passes(&answer), passes(&answer)], [1, 0]);
        assert_eq!(receive(&mut node, aloud.clone()), vec![Output::Relay]);
        assert_eq!(receive(&mut node, aloud.clone()), vec![]);
    }
    // Replayed requests use up the relay limit, but not a validator's own answers.
    for _ in 0..10 {
        receive(&mut node, request.clone());
        receive(&mut node, answer.clone());
    }
    receive(&mut node, request.clone());
    assert_eq!(responses_sent(&receive(&mut node, answer.clone()), LINK), 0, "enough for now");
    assert_eq!(responses_sent(&receive(&mut node, view_request(voter)), LINK), 1);
    let mut asks = machine(4, requester, Time::ZERO);
    asks.resume(Time::ZERO, 0, JournalState::Lost);
    receive(&mut asks, request);
    assert_eq!(responses_sent(&receive(&mut asks, answer), LINK), 0, "it has arrived");
}

#[test]
fn block_voted_by_leader_is_fetched_and_validated() {
    let me = follower(2);
    let first = first_proposal().block;
    let good = notarization(&first, me);
    let mut forged = encode(&good);
    *forged.last_mut().unwrap() ^= 1;
    let forged = decode(&forged, 1 << 16).unwrap();
    for (parent, is_taken) in [(good, true), (forged, false)] {
        let mut node = ready(me);
        receive(&mut node, certified(&first, me));
        let why = Justification { parent: Some(parent), skipped: None };
        let second = block(2, &first.header, first.hash(), why);
        let hash = second.hash();
        let outputs = receive(&mut node, Message::Vote(notarize(leader(2), 2, hash)));
        let message = Message::Request(Request::Block { hash });
        assert!(outputs.contains(&Output::Send { link: LINK, message }), "{outputs:?}");
        let outputs = receive(&mut node, Message::Block(second));
        let blame = Output::Blame { link: LINK, fault: Fault::BadBlock };
        assert_eq!(!outputs.contains(&blame), is_taken, "{outputs:?}");
        assert_eq!(node.rounds[&View(2)].proposal, is_taken.then_some(hash));
    }
}
