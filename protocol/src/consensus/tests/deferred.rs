//! Deferred verification of votes, compared with verifying each on arrival.

use alloc::vec::Vec;

use proptest::prelude::*;

use super::cluster::{key, machine, validators};
use super::steps::{drain, notarize, nullify, vote};
use crate::block::{ValidatorIndex, View};
use crate::collections::SortedSet;
use crate::consensus::{Consensus, Input, Message, Output, Statement, Vote, VoteSummary, Voters};
use crate::identity::Signature;
use crate::link::{Fault, LinkId};
use crate::time::{BlockTime, Time};
use crate::wire::{Hash, List};

const BLOCK: Hash = Hash([1; 32]);

/// An observer with a link to each of seven validators, whose id is the validator's index.
fn observer() -> Consensus {
    let mut node = machine(7, 9, Time::ZERO);
    for index in 0..7 {
        let link = LinkId(index as u64);
        node.handle(Time::ZERO, Input::LinkUp { link, peer: key(index).peer() });
    }
    drain(&mut node);
    node
}

/// The validators that do not lead view 1.
fn followers() -> Vec<usize> {
    (0..7).filter(|index| *index != usize::from(validators(7).leader(View(1)).0)).collect()
}

fn deliver(node: &mut Consensus, from: usize, vote: Vote) -> Vec<Output> {
    node.handle_unrelayed_vote(Time::ZERO, LinkId(from as u64), vote);
    drain(node)
}

fn forged(vote: Vote) -> Vote {
    Vote { signature: Signature([7; 64]), ..vote }
}

fn blame(link: usize) -> Output {
    Output::Blame { link: LinkId(link as u64), fault: Fault::BadSignature }
}

/// An observer that has a notarization of view 1, and the follower that has not voted.
fn notarized() -> (Consensus, usize) {
    let mut node = observer();
    let followers = followers();
    for index in &followers[..5] {
        deliver(&mut node, *index, notarize(*index, 1, BLOCK));
    }
    assert_eq!(node.view(), View(2));
    (node, followers[5])
}

#[test]
fn a_forged_vote_in_a_batch_is_blamed_on_its_link_and_not_counted() {
    let mut node = observer();
    let followers = followers();
    let cheat = followers[0];
    assert_eq!(deliver(&mut node, cheat, forged(notarize(cheat, 1, BLOCK))), []);
    for index in &followers[1..4] {
        assert_eq!(deliver(&mut node, *index, notarize(*index, 1, BLOCK)), []);
    }
    assert_eq!(node.progress().notarize.len(), 4, "the status shows unverified votes");
    let outputs = deliver(&mut node, followers[4], notarize(followers[4], 1, BLOCK));
    assert_eq!(outputs, [blame(cheat)]);
    deliver(&mut node, followers[5], notarize(followers[5], 1, BLOCK));
    assert_eq!(node.view(), View(2));
}

#[test]
fn a_late_vote_is_verified_only_when_another_contradicts_it() {
    let (mut node, late) = notarized();
    let first = notarize(late, 1, BLOCK);
    assert_eq!(deliver(&mut node, late, first), []);
    assert!(!node.is_counted(&first));
    let statement = Statement::Notarize { view: View(1), block: BLOCK, time: BlockTime(1) };
    let second = vote(late, statement);
    let relay = followers()[0];
    assert_eq!(deliver(&mut node, relay, forged(second)), [blame(relay)]);
    let outputs = deliver(&mut node, relay, second);
    let Output::Accuse(evidence) = outputs[0] else { panic!("{outputs:?}") };
    assert_eq!((evidence.first, evidence.second), (first, second));
}

#[test]
fn forged_late_vote_neither_accuses_author_nor_displaces_vote() {
    let (mut node, late) = notarized();
    let other_block = forged(notarize(late, 1, Hash([2; 32])));
    let relay = followers()[0];
    assert_eq!(deliver(&mut node, relay, other_block), [blame(relay)]);
    assert_eq!(deliver(&mut node, late, other_block), []);
    let true_vote = notarize(late, 1, BLOCK);
    assert_eq!(deliver(&mut node, late, true_vote), [blame(late), Output::Relay]);
    assert!(node.is_counted(&true_vote));
}

#[test]
fn a_stalled_neighbour_gets_deferred_votes_unless_they_are_forged() {
    let mut node = observer();
    let [honest, cheat, stalled, ..] = followers()[..] else { unreachable!() };
    deliver(&mut node, honest, notarize(honest, 1, BLOCK));
    deliver(&mut node, cheat, forged(notarize(cheat, 1, BLOCK)));
    let voters = [(); 3].map(|()| Voters::of([].into_iter()));
    let held = List::new([VoteSummary { view: View(1), voters }].into()).unwrap();
    let link = LinkId(stalled as u64);
    node.handle(Time::ZERO, Input::Received { link, message: Message::VoteSummary(held) });
    let message = Message::Vote(notarize(honest, 1, BLOCK));
    assert_eq!(drain(&mut node), [blame(cheat), Output::Send { link, message }]);
}

/// A vote and the validator that delivers it. Validators 0 and 1 sign anything, and forge the votes
/// of all. The others notarize view 1 and nullify view 2.
fn deliveries() -> impl Strategy<Value = (usize, Vote)> {
    let honest = (2..7_usize, any::<bool>()).prop_map(|(index, is_first)| {
        (index, if is_first { notarize(index, 1, BLOCK) } else { nullify(index, 2, 1) })
    });
    let statement = (0..3, 1..3_u64, 1..3_u8, 0..2_u64).prop_map(|(kind, view, block, number)| {
        let block = Hash([block; 32]);
        match kind {
            0 => Statement::Notarize { view: View(view), block, time: BlockTime(number) },
            1 => Statement::Nullify { view: View(view), highest: View(number.min(view - 1)) },
            _ => Statement::Finalize { view: View(view), block },
        }
    });
    let signed = (0..2_usize, 0..2_usize, statement.clone())
        .prop_map(|(from, voter, statement)| (from, vote(voter, statement)));
    let unsigned = (0..2_usize, prop_oneof![0..2_usize, 0..7_usize], statement)
        .prop_map(|(from, voter, statement)| (from, forged(vote(voter, statement))));
    prop_oneof![6 => honest, 2 => signed, 1 => unsigned]
}

fn accused(outputs: Vec<Output>) -> SortedSet<ValidatorIndex> {
    let validator = |output| match output {
        Output::Accuse(evidence) => Some(evidence.validator()),
        _ => None,
    };
    outputs.into_iter().filter_map(validator).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]
    #[test]
    fn views_end_and_equivocations_are_reported_at_the_same_vote(
        deliveries in prop::collection::vec(deliveries(), 20..50),
    ) {
        let mut eager = observer();
        let mut deferring = observer();
        for (from, vote) in deliveries {
            let link = LinkId(from as u64);
            eager.handle(Time::ZERO, Input::Received { link, message: Message::Vote(vote) });
            let expected = accused(drain(&mut eager));
            prop_assert_eq!(accused(deliver(&mut deferring, from, vote)), expected);
            prop_assert_eq!(deferring.view(), eager.view());
        }
    }
}

#[test]
fn votes_are_not_tallied_again_if_none_was_deferred() {
    let mut node = observer();
    // A quorum that is stored without a tally shows whether another one takes place.
    for index in 0..5 {
        let verified = notarize(index, 1, BLOCK).verify(&node.validators, &node.context).unwrap();
        node.rounds.entry(View(1)).or_default().keep(verified);
    }
    node.verify_all_deferred(View(1));
    assert_eq!(drain(&mut node), []);
}
