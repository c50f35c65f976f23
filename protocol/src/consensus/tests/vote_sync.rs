//! Vote sync: votes that gossip has lost.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use super::cluster::{ConsensusCluster, key};
use super::steps::{LINK, drain, first_proposal, follower, notarize, ready, receive};
use crate::block::View;
use crate::consensus::{Config, Input, Message, Output, Vote, VoteSummary};
use crate::link::LinkId;
use crate::time::Time;
use crate::wire::{List, decode, encode};

/// The vote summary of a neighbour that has these votes of view 1.
fn vote_summary(votes: &[Vote]) -> Message {
    let mut node = ready(follower(1));
    votes.iter().for_each(|vote| drop(receive(&mut node, Message::Vote(*vote))));
    node.send_vote_summary();
    let asked = drain(&mut node).into_iter().find_map(|output| match output {
        Output::Send { message: Message::VoteSummary(held), .. } => Some(held),
        _ => None,
    });
    Message::VoteSummary(asked.unwrap())
}

#[test]
fn missing_votes_are_sent_at_a_limited_rate() {
    let hash = first_proposal().block.hash();
    let votes = [0, 1].map(|index| notarize(index, 1, hash));
    let mut node = ready(3);
    votes.iter().for_each(|vote| drop(receive(&mut node, Message::Vote(*vote))));

    let sent = |vote| Output::Send { link: LINK, message: Message::Vote(vote) };
    assert_eq!(receive(&mut node, vote_summary(&votes[..1])), vec![sent(votes[1])]);
    assert_eq!(receive(&mut node, vote_summary(&[])), vec![], "not at once again");
    let later = Time::ZERO + Config::default().answer_timeout / 2;
    node.handle(later, Input::Received { link: LINK, message: vote_summary(&[]) });
    assert_eq!(drain(&mut node), votes.map(sent));
    let later = later + Config::default().answer_timeout;
    node.handle(later, Input::Received { link: LINK, message: vote_summary(&votes) });
    assert_eq!(drain(&mut node), vec![]);
}

#[test]
fn vote_summaries_go_to_neighbours_round_robin() {
    let mut node = ready(follower(1));
    node.handle(Time::ZERO, Input::LinkUp { link: LinkId(9), peer: key(0).peer() });
    drain(&mut node);
    let mut told = || {
        node.send_vote_summary();
        drain(&mut node).into_iter().find_map(|output| match output {
            Output::Send { link, message: Message::VoteSummary(_) } => Some(link),
            _ => None,
        })
    };
    let turns: Vec<_> = (0..4).filter_map(|_| told()).collect();
    assert_eq!(turns, [LINK, LinkId(9), LINK, LinkId(9)]);
}

#[test]
fn vote_summary_with_unknown_views_gets_available_votes() {
    let mut node = ready(follower(1));
    let vote = notarize(0, 1, first_proposal().block.hash());
    receive(&mut node, Message::Vote(vote));
    let Message::VoteSummary(held) = vote_summary(&[]) else { unreachable!("it is made so") };
    let none = held.iter().next().unwrap().voters.clone();
    let strange =
        [u64::MAX, 0, 1, 2].map(|view| VoteSummary { view: View(view), voters: none.clone() });
    let message = Message::VoteSummary(List::new(strange.to_vec()).unwrap());
    let message = decode(&encode(&message), 1 << 16).unwrap();
    let votes = receive(&mut node, message).into_iter().filter(
        |output| matches!(output, Output::Send { message: Message::Vote(it), .. } if *it == vote),
    );
    assert_eq!(votes.count(), 1);
}

#[test]
fn line_topology_agrees_without_vote_relaying() {
    let mut cluster = ConsensusCluster::new(7, &[], 11);
    cluster.network = Box::new(|from, to, message, _| {
        let near = usize::abs_diff(from, to) <= 1;
        let passes = match message {
            Message::Proposal(_) | Message::Block(_) | Message::Decided(_) => true,
            _ => near,
        };
        passes.then_some(Duration::from_millis(10))
    });
    assert!(cluster.run_until(Duration::from_secs(240), |cluster| cluster.least_height(&[]) >= 5));
    cluster.assert_agreement(&[]);
    assert!(cluster.accused.is_empty());
}
