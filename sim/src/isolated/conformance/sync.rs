//! Tests how a validator gets and serves what gossip has lost (`protocol/docs/messages.md`, "Vote
//! sync and catch-up"), and where it sends votes for aggregation.

use std::time::Duration;

use bitcraps_protocol::block::{ValidatorIndex, View};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::consensus::{
    Block, Certificate, Config, Input, JournalState, Message, Output, Quorum, Request, Statement,
    Status, Vote, VoteSummary, Voters,
};
use bitcraps_protocol::event::LinkId;

use super::amnesia::convert;
use super::harness::{Harness, Outputs, link_to, own_vote};
use super::peers::list;
use super::{Outcome, expect, pick, require};
use crate::isolated::rng::TestRng;

const SECOND: Duration = Duration::from_secs(1);

pub(super) fn certificates(rng: &mut TestRng) -> Outcome {
    let mut it = Harness::new(&[4, 7], rng)?;
    it.grow(1 + rng.below(2))?;
    check_statuses(&mut it)?;
    let (view, tip, finalized) = (it.node.view(), it.node.tip(), it.node.finalized().height);
    let (ahead, request) = (View(view.0 + 4), Request::Certificate { above: view });
    let mut outputs = Outputs::default();
    for link in it.links.clone() {
        outputs.add(it.receive_on(link, Message::Status(Status { view: ahead, finalized }))?);
    }
    for link in it.links.clone() {
        expect("its requests for a higher view", outputs.requests(), vec![(link, request)])?;
        // A neighbour that keeps claiming a higher view must not be asked again at once.
        it.receive(Message::Status(Status { view: ahead, finalized }))?;
        outputs = it.wait_for(SECOND, |outputs| !outputs.requests().is_empty())?;
    }
    let (link, highest) = (it.links[2], View(ahead.0 - 2));
    let nullify = Statement::Nullify { view: View(ahead.0 - 1), highest };
    let vote = Message::Vote(it.peers.sign(it.peers.voters[0], nullify));
    for message in [vote.clone(), vote, it.peers.nullified(nullify.view(), highest)] {
        it.wait(SECOND)?;
        let requests = it.receive_on(link, message)?.requests();
        let request = (link, Request::Notarization { at_least: highest });
        require(requests.contains(&request), "it does not request the notarization of an h (S2)")?;
    }
    let message = it.peers.nullified(ahead, tip.view);
    it.receive(message)?;
    if rng.below(2) == 0 {
        it.reboot(JournalState::Known)?;
    }
    let mut ask = |request| -> Outcome<Option<(View, Option<View>)>> {
        Ok(it.receive(Message::Request(request))?.sent().find_map(|(_, message)| match message {
            Message::Certificate(Certificate::Notarization(it)) => Some((it.view, None)),
            Message::Certificate(Certificate::Nullification(it, shown)) => {
                Some((it.view, shown.as_ref().map(|it| it.view)))
            }
            _ => None,
        }))
    };
    let served = ask(Request::Certificate { above: ahead })?;
    expect("the certificate of its view", served, Some((ahead, Some(tip.view))))?;
    let served = ask(Request::Notarization { at_least: tip.view })?;
    expect("the notarization that it serves", served, Some((tip.view, None)))
}

fn check_statuses(it: &mut Harness) -> Outcome {
    let status = Status { view: it.node.view(), finalized: it.node.finalized().height };
    let told = |outputs: Outputs| -> SortedSet<LinkId> {
        let sent = outputs.sent().filter(|(_, message)| **message == Message::Status(status));
        sent.map(|(link, _)| link).collect()
    };
    let (all, link) = (SortedSet::from_iter(it.links.clone()), it.links[it.links.len() - 1]);
    it.step(Input::LinkDown { link })?;
    expect("the status on a new link", told(it.step(it.link_up(link))?), [link].into())?;
    let lagging = Message::Status(Status { view: View(status.view.0 - 1), ..status });
    expect(
        "the status for a lagging neighbour",
        told(it.receive_on(link, lagging)?),
        [link].into(),
    )?;
    for _ in 0..2 {
        expect("the links that get its status in 2 s", told(it.wait(2 * SECOND)?), all.clone())?;
    }
    for link in &all {
        it.receive_on(*link, Message::Status(status))?;
    }
    expect("the links that get its status in 10 s", told(it.wait(10 * SECOND)?), all)
}

pub(super) fn votes(rng: &mut TestRng) -> Outcome {
    let mut it = Harness::new(&[7, 10], rng)?;
    let block = it.next_block()?;
    let view = block.header.view;
    let mut held = vec![it.peers.proposal(&block).vote];
    held.extend(it.propose(&block)?.0.iter().filter_map(own_vote).map(|(vote, _)| vote));
    for voter in it.peers.voters.clone().into_iter().rev().take(it.peers.quorum() - 3) {
        held.push(it.peers.notarize(voter, block.as_parent()));
        it.receive(Message::Vote(held[held.len() - 1]))?;
    }
    held.sort_by_key(|vote| vote.voter);
    held.dedup();
    let (known, lacking): (Vec<Vote>, Vec<Vote>) = held.iter().partition(|_| rng.below(2) == 0);
    let vote_summary = VoteSummary { view, voters: [bitmap(&known), bitmap(&[]), bitmap(&[])] };
    let outputs = it.receive(Message::VoteSummary(list(vec![vote_summary])))?;
    let sent = outputs.sent().filter_map(|(_, message)| match message {
        Message::Vote(vote) => Some(vote.voter),
        _ => None,
    });
    let lacking: Vec<_> = lacking.iter().map(|vote| vote.voter).collect();
    expect("the voters whose votes it sends to a neighbour", sent.collect(), lacking)?;
    let is_own = |it: &VoteSummary| it.view == view && it.voters[0] == bitmap(&held);
    let outputs = it.wait(5 * SECOND * it.links.len() as u32)?;
    let asked = outputs.sent().filter_map(|(link, message)| match message {
        Message::VoteSummary(vote_summary) if vote_summary.iter().any(is_own) => Some(link),
        _ => None,
    });
    expect("the links that get its bitmap", asked.collect(), SortedSet::from_iter(it.links))
}

fn bitmap(votes: &[Vote]) -> Voters {
    let bits = votes.iter().fold(0_u16, |bits, vote| bits | 1 << vote.voter.0);
    convert(&&bits.to_le_bytes()[..(16 - bits.leading_zeros() as usize).div_ceil(8)])
}

pub(super) fn blocks(rng: &mut TestRng) -> Outcome {
    let mut it = Harness::new(&[4, 5], rng)?;
    it.grow(1)?;
    it.serves_blocks = false;
    let block = it.next_block()?;
    let (hash, vote) = (block.hash(), it.peers.proposal(&block).vote);
    it.receive(Message::Block(block.clone()))?;
    require(it.node.header(&hash).is_none(), "it stores a block that it has not requested")?;
    let request = Request::Block { hash };
    let mut outputs = it.receive(Message::Vote(vote))?;
    expect(
        "its first request for a block",
        outputs.requests(),
        vec![(link_to(vote.voter), request)],
    )?;
    outputs.add(it.wait(10 * SECOND)?);
    let asked = outputs.requests().into_iter().map(|(link, _)| link).collect();
    expect("the links that it asks for a block", asked, SortedSet::from_iter(it.links.clone()))?;
    let (waiting, source) = (it.links[1], it.links[0]);
    it.receive_on(waiting, Message::Request(request))?;
    let forged = match rng.below(2) {
        0 => Block { body: vec![1].into(), ..block.clone() },
        _ => Block { justification: Default::default(), ..block.clone() },
    };
    let outputs = it.receive(Message::Block(forged))?;
    require(outputs.blamed() == [source], "it accepts a block that does not match its header")?;
    let response = Message::Block(block);
    let passes = |outputs: Outputs| outputs.sent().any(|sent| sent == (waiting, &response));
    require(passes(it.receive(response.clone())?), "it does not pass a requested block on")?;
    require(passes(it.receive_on(waiting, Message::Request(request))?), "it does not serve a block")
}

/// Votes go to the next two leaders, which broadcast the certificates.
pub(super) fn gathering(rng: &mut TestRng) -> Outcome {
    let (gathers_from, gathers_early) = (pick(&[6, 7, 7, 8], rng), rng.below(4) > 0);
    let config = Config { gathers_from, gathers_early, ..Config::default() };
    let mut it = Harness::with(&[7], config, rng)?;
    let (gathers, own) = (gathers_early && gathers_from <= 7, it.peers.own);
    for _ in 0..3 {
        let block = it.next_block()?;
        let (view, voters) = (block.header.view, it.peers.voters.clone());
        let mut outputs = it.propose(&block)?;
        for voter in &voters {
            outputs.add(it.receive(Message::Vote(it.peers.notarize(*voter, block.as_parent())))?);
        }
        let finalize = Statement::Finalize { view, block: block.hash() };
        for voter in &voters {
            outputs.add(it.receive(Message::Vote(it.peers.sign(*voter, finalize)))?);
        }
        let leader = |after: u64| it.peers.leader(View(view.0 + after));
        let is_handed = |to: &ValidatorIndex| gathers && *to != own && leader(5) != own;
        let expected = [1, 2].map(|after| Some(leader(after)).filter(is_handed).map(link_to));
        let sent = outputs.0.iter().filter(|output| own_vote(output).is_some());
        let links =
            sent.map(|it| if let Output::Hand { link, .. } = it { Some(*link) } else { None });
        expect("the gatherers of its two votes", links.collect(), expected.to_vec())?;
        let aggregate = outputs.0.iter().filter_map(|output| match output {
            Output::Broadcast { message: Message::Aggregate(it), .. } => {
                Some(1 + u64::from(matches!(it.quorum, Quorum::Finalization(_))))
            }
            _ => None,
        });
        let expected = (1..=2).filter(|after| gathers && leader(*after) == own);
        expect("the hops for which it gathers", aggregate.collect(), Vec::from_iter(expected))?;
    }
    Ok(())
}
