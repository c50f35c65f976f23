//! Votes that the next leader gathers.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::cell::{Cell, RefCell};
use core::ops::Range;
use core::time::Duration;

use proptest::prelude::*;

use super::cluster::{ConsensusCluster, machine, messages, validators};
use super::steps::drain;
use crate::block::{ValidatorIndex, View};
use crate::collections::SortedSet;
use crate::consensus::{Aggregate, Input, Message, Output, Quorum, Statement};
use crate::identity::PeerId;
use crate::link::{Fault, LinkId};
use crate::rng::Rng;
use crate::time::Time;
use crate::wire::Hash;

const SECOND: Duration = Duration::from_secs(1);
const HOP: Duration = Duration::from_millis(10);

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn aggregation_cuts_messages_at_the_same_block_rate() {
    let run = |mut cluster: ConsensusCluster<'_>| {
        let messages = &*Box::leak(Box::new(Cell::new(0)));
        cluster.network = Box::new(|_, _, _, _| {
            messages.set(messages.get() + 1);
            Some(HOP)
        });
        cluster.run(3 * SECOND);
        cluster.assert_agreement(&[]);
        assert!(cluster.accused.is_empty());
        (cluster.least_height(&[]), messages.get())
    };
    let (height, messages) = run(ConsensusCluster::new(16, &[], 1));
    let (aggregated_height, fewer) = run(ConsensusCluster::gathering(16, &[], 1));
    assert!(aggregated_height + 3 >= height, "{aggregated_height}, not {height}");
    assert!(fewer * 3 < messages, "{fewer} in place of {messages}");
}

#[test]
fn status_rotates_among_validators_and_always_reaches_players() {
    let mut node = machine(100, 0, Time::ZERO);
    let player = LinkId(100);
    for index in 1..=100 {
        let peer = node.validators().peer(ValidatorIndex(index)).unwrap_or(PeerId([1; 32]));
        node.handle(Time::ZERO, Input::LinkUp { link: LinkId(index.into()), peer });
    }
    while node.poll().is_some() {}
    let mut all = SortedSet::new();
    for _ in 0..7 {
        node.spread_status();
        let told = core::iter::from_fn(|| node.poll()).map(|output| match output {
            Output::Send { link, message: Message::Status(_) } => link,
            other => panic!("{other:?}"),
        });
        let told: Vec<LinkId> = told.collect();
        assert!(told.len() <= 17 && told.contains(&player), "{told:?}");
        all.extend(told);
    }
    assert_eq!(all.len(), 100);
}

#[test]
fn many_players_are_sent_the_status_in_turn() {
    let mut node = machine(4, 0, Time::ZERO);
    for index in 10..110 {
        let link = LinkId(index.into());
        node.handle(Time::ZERO, Input::LinkUp { link, peer: PeerId([index; 32]) });
    }
    drain(&mut node);
    let turn = |_| {
        node.spread_status();
        drain(&mut node).len()
    };
    let counts: Vec<usize> = (0..7).map(turn).collect();
    assert!(counts.iter().all(|count| *count <= 16), "{counts:?}");
    assert_eq!(counts.iter().sum::<usize>(), 100);
}

#[test]
fn unchanged_status_is_repeated_every_ten_seconds_among_many_validators() {
    let rounds = |links: u16| {
        let mut node = machine(100, 0, Time::ZERO);
        for index in 1..=links {
            let peer = node.validators().peer(ValidatorIndex(index)).unwrap();
            node.handle(Time::ZERO, Input::LinkUp { link: LinkId(index.into()), peer });
        }
        drain(&mut node);
        let is_sent = |second: &u32| {
            node.now = Time::ZERO + *second * SECOND;
            node.drive_sync();
            !drain(&mut node).is_empty()
        };
        (1..=20).filter(is_sent).count()
    };
    assert_eq!([64, 65].map(rounds), [10, 2]);
}

/// Returns the nullify votes sent until view 1, whose leader is silent, has ended everywhere, and
/// the time that this took. The leaders of the `deaf` views get no nullify votes, and the leader of
/// the view `selective` sends messages only to those.
fn fail_first_view(deaf: Range<u64>, selective: Option<u64>) -> (usize, Time) {
    let mut cluster = ConsensusCluster::gathering(64, &[], 5);
    let set = validators(64);
    let leader = move |view| usize::from(set.leader(View(view)).0);
    let nullify_votes = &*Box::leak(Box::new(Cell::new(0)));
    cluster.network = Box::new(move |from, to, message, _| {
        let is_nullify = matches!(message, Message::Vote(vote)
            if matches!(vote.statement, Statement::Nullify { view: View(1), .. }));
        nullify_votes.set(nullify_votes.get() + usize::from(is_nullify));
        let is_deaf = deaf.clone().any(|view| leader(view) == to);
        let is_withheld = selective.is_some_and(|view| leader(view) == from) && !is_deaf;
        (from != leader(1) && !(is_nullify && is_deaf) && !is_withheld).then_some(HOP)
    });
    let has_ended = |cluster: &ConsensusCluster<'_>| {
        cluster.nodes.iter().flatten().all(|it| it.view() > View(1))
    };
    while !has_ended(&cluster) && cluster.now < Time::ZERO + 30 * SECOND {
        cluster.run(HOP);
    }
    (nullify_votes.get(), cluster.now)
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn nullify_votes_are_broadcast_only_if_three_aggregators_fail() {
    let (votes, ended) = fail_first_view(2..4, None);
    assert!(votes < 6 * 64, "{votes}");
    let (votes, ended_late) = fail_first_view(2..5, None);
    assert!(votes > 60 * 63, "{votes}");
    assert!(ended < ended_late && ended_late < ended + 2 * SECOND, "{ended:?} {ended_late:?}");
}

#[test]
fn aggregator_forwards_another_aggregators_nullification() {
    let (votes, _) = fail_first_view(3..5, Some(2));
    assert!(votes < 6 * 64, "{votes}");
}

#[test]
fn slow_validators_keep_their_turn_to_lead() {
    let mut cluster = ConsensusCluster::gathering(7, &[], 2);
    let nullified = &*Box::leak(Box::new(Cell::new(0)));
    cluster.network = Box::new(|from, _, message, _| {
        if let Message::Vote(vote) = message
            && let Statement::Nullify { .. } = vote.statement
        {
            nullified.set(nullified.get() + 1);
        }
        // Five of seven are a quorum, and come first.
        Some(if from >= 5 { HOP + HOP / 2 } else { HOP })
    });
    cluster.run(5 * SECOND);
    cluster.assert_agreement(&[]);
    assert_eq!(nullified.get(), 0, "no view was skipped");
    assert!(cluster.least_height(&[]) > 100, "{}", cluster.least_height(&[]));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn next_leader_aggregates_for_an_absent_one() {
    let mut cluster = ConsensusCluster::gathering(7, &[], 3);
    cluster.network = Box::new(|from, to, _, _| (from != 3 && to != 3).then_some(HOP));
    cluster.run(10 * SECOND);
    let (before, from) = (cluster.least_height(&[3]), cluster.now);
    cluster.run(10 * SECOND);
    let height = cluster.least_height(&[3]) - before;
    assert!(height > 250, "{height} blocks since {from:?}");
    cluster.assert_agreement(&[3]);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn silent_aggregator_costs_only_a_timeout() {
    let mut cluster = ConsensusCluster::gathering(7, &[], 4);
    cluster.network = Box::new(|from, _, message, _| {
        (from != 3 || !matches!(message, Message::Aggregate(_))).then_some(HOP)
    });
    cluster.run(20 * SECOND);
    cluster.assert_agreement(&[]);
    assert!(cluster.least_height(&[]) > 200, "{}", cluster.least_height(&[]));
}

#[test]
fn invalid_aggregate_is_blamed_on_its_sender() {
    let (_, good) = messages().into_iter().find(|(name, _)| *name == "gathered").unwrap();
    let Message::Aggregate(aggregate) = &good else { unreachable!() };
    let Quorum::Notarization(mut other) = aggregate.quorum.clone() else { unreachable!() };
    other.block = Hash([9; 32]);
    let bad =
        Message::Aggregate(Aggregate { quorum: Quorum::Notarization(other), ..aggregate.clone() });
    let link = LinkId(2);
    for (message, expected) in
        [(good, Output::Relay), (bad, Output::Blame { link, fault: Fault::BadCertificate })]
    {
        let mut node = machine(4, 0, Time::ZERO);
        node.handle(Time::ZERO, Input::Received { link, message });
        let outputs: Vec<Output> = core::iter::from_fn(|| node.poll()).collect();
        let verified = |output: &&Output| matches!(output, Output::Relay | Output::Blame { .. });
        assert_eq!(outputs.iter().filter(verified).collect::<Vec<_>>(), [&expected]);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]
    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn twin_aggregators_do_not_break_agreement(seed in any::<u64>(), loss in 0u64..30) {
        let mut cluster = ConsensusCluster::gathering(7, &[1, 4], seed);
        let rng = &*Box::leak(Box::new(RefCell::new(Rng::new([7; 32]))));
        cluster.network = Box::new(move |_, _, _, now| {
            let mut rng = rng.borrow_mut();
            let is_rough = now < Time::ZERO + 5 * SECOND;
            let is_lost = is_rough && rng.below(100) < loss;
            let delay = Duration::from_millis(1 + rng.below(if is_rough { 400 } else { 20 }));
            (!is_lost).then_some(delay)
        });
        cluster.run(5 * SECOND);
        let before = cluster.least_height(&[1, 4]);
        let goes_on = cluster.run_until(120 * SECOND, |cluster| cluster.least_height(&[1, 4]) > before + 5);
        cluster.assert_agreement(&[1, 4]);
        prop_assert!(goes_on);
    }
}
