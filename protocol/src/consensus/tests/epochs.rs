//! One set of validators after the other.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use proptest::prelude::*;

use super::world::{Epochs, World};
use crate::block::Height;
use crate::consensus::{Message, Statement, Vote};
#[cfg(feature = "simulation")]
use crate::hooks::{Flaw, Flaws};
use crate::identity::Epoch;
use crate::testing::sampling::sample;

const SECOND: Duration = Duration::from_secs(1);
const HOP: Duration = Duration::from_millis(10);

/// Blocks in one epoch.
const BLOCKS: u64 = 12;

/// Sets that overlap, grow, shrink, and have nobody in common.
fn sets() -> Vec<Vec<usize>> {
    vec![
        vec![0, 1, 2, 3],
        vec![3, 0, 4, 5, 6, 7, 1],
        vec![4, 5, 6, 7, 8],
        vec![0, 1, 2, 3],
        vec![8],
    ]
}

fn world(seed: u64) -> World<'static> {
    World::with_epochs(9, &[], seed, Epochs { sets: sets(), blocks: BLOCKS })
}

const fn is_finalize(message: &Message) -> bool {
    matches!(message, Message::Vote(Vote { statement: Statement::Finalize { .. }, .. }))
}

/// Runs until somebody has this block.
fn come_to(world: &mut World<'_>, height: u64) {
    while world.greatest_height() < height {
        world.run(Duration::from_millis(2));
    }
}

/// Whether all nodes have come this far.
fn all_at(world: &World<'_>, epoch: u64) -> bool {
    world.epochs.iter().all(|at| *at >= Epoch(epoch))
}

#[test]
fn sets_follow_one_another_on_one_chain() {
    let mut world = world(1);
    assert!(world.run_until(20 * SECOND, |world| all_at(world, 11)));
    world.assert_agreement(&[]);
    assert!(world.accused.is_empty());
    for height in world.decided[0].keys() {
        assert!(world.decided[0].contains_key(&Height(height.0.max(2) - 1)), "no gap at {height}");
    }
    for node in world.nodes.iter().flatten() {
        let (header, epoch) = (node.finalized(), node.epoch());
        assert!(header.height.0 >= epoch.0 * BLOCKS && header.epoch.0 + 1 >= epoch.0);
    }
}

#[test]
fn everybody_may_crash_at_any_moment_of_the_change() {
    for moment in sample(0..24, 3) {
        let mut world = world(2);
        come_to(&mut world, BLOCKS - 1);
        world.run(Duration::from_millis(5 * moment));
        (0..9).for_each(|slot| world.crash(slot, HOP));
        let goes_on = world.run_until(20 * SECOND, |world| all_at(world, 3));
        world.assert_agreement(&[]);
        assert!(world.accused.is_empty(), "moment {moment}: {:?}", world.accused);
        assert!(goes_on, "moment {moment}: {:?}", world.epochs);
    }
}

#[test]
fn who_was_away_for_five_epochs_catches_up() {
    for away in [2, 8] {
        let mut world = World::with_epochs(
            9,
            &[],
            3,
            Epochs {
                sets: vec![vec![0, 1, 2, 3], vec![3, 4, 5, 6], vec![0, 1, 4, 5, 6]],
                blocks: BLOCKS,
            },
        );
        world.network = Box::new(move |from, to, _, _| (from != away && to != away).then_some(HOP));
        let others = |world: &World<'_>| {
            let mut epochs = world.epochs.iter().enumerate();
            epochs.all(|(slot, at)| slot == away || *at >= Epoch(5))
        };
        assert!(world.run_until(60 * SECOND, others), "{:?}", world.epochs);
        assert_eq!(world.epochs[away], Epoch(0));
        world.network = Box::new(|_, _, _, _| Some(HOP));
        assert!(world.run_until(20 * SECOND, |world| all_at(world, 6)), "{:?}", world.epochs);
        world.assert_agreement(&[]);
    }
}

#[test]
fn an_end_that_took_several_closing_blocks_is_understood_by_who_saw_none() {
    let mut world = world(4);
    come_to(&mut world, BLOCKS - 2);
    // Nobody hears a finalize vote for a while, and node 2 hears nothing at all.
    world.network = Box::new(move |from, to, message, _| {
        (from != 2 && to != 2 && !is_finalize(message)).then_some(HOP)
    });
    world.run(2 * SECOND);
    assert_eq!(world.epochs, vec![Epoch(0); 9]);
    world.network = Box::new(|from, to, _, _| (from != 2 && to != 2).then_some(HOP));
    let others = |world: &World<'_>| world.epochs[3] >= Epoch(1);
    assert!(world.run_until(20 * SECOND, others), "{:?}", world.epochs);
    let end = world.nodes[3].as_ref().unwrap().ended().unwrap().end.clone();
    assert!(end.block.header.height.0 > BLOCKS + 2, "it took several");
    world.network = Box::new(|_, _, _, _| Some(HOP));
    assert!(world.run_until(20 * SECOND, |world| all_at(world, 3)), "{:?}", world.epochs);
    world.assert_agreement(&[]);
}

#[test]
fn a_validator_that_loses_its_journal_at_any_moment_of_the_change_contradicts_nothing() {
    for moment in sample(0..16, 3) {
        let sets = vec![vec![0, 1, 2, 3], vec![1, 2, 3, 4, 5, 6, 7], vec![0, 2, 4, 5]];
        let mut world = World::with_epochs(9, &[], 5, Epochs { sets, blocks: BLOCKS });
        come_to(&mut world, BLOCKS - 1);
        world.run(Duration::from_millis(9 * moment));
        world.crash_and_wipe(2, HOP);
        let goes_on = world.run_until(60 * SECOND, |world| {
            let node = world.nodes[2].as_ref();
            all_at(world, 5) && node.is_some_and(|node| node.abstains().is_none())
        });
        world.assert_agreement(&[]);
        assert!(goes_on, "moment {moment}: {:?}", world.epochs);
        assert!(world.accused.is_empty(), "moment {moment}: {:?}", world.accused);
    }
}

/// Node 5 alone hears that an epoch is over. It votes in the next one, loses its journal, and finds the
/// others still in the old epoch, which goes on with closing blocks.
#[cfg(feature = "simulation")]
fn forget_the_next_epoch(flaws: Flaws) {
    let sets = vec![(0..7).collect()];
    let mut world = World::with_epochs(7, &[], 6, Epochs { sets, blocks: BLOCKS });
    come_to(&mut world, BLOCKS - 1);
    world.network = Box::new(|from, to, message, _| {
        (from != 5 && (to == 5 || !is_finalize(message))).then_some(HOP)
    });
    assert!(world.run_until(20 * SECOND, |world| world.epochs[5] == Epoch(1)));
    world.run(3 * SECOND);
    world.hooks.flaws = flaws;
    world.crash_and_wipe(5, HOP);
    world.network = Box::new(|_, _, message, _| (!is_finalize(message)).then_some(HOP));
    world.run(6 * SECOND);
    assert_eq!(world.epochs, vec![Epoch(0); 7]);
    let node = world.nodes[5].as_ref().unwrap();
    assert_eq!(node.abstains(), None, "it may vote in the old epoch");
    world.network = Box::new(|_, _, _, _| Some(HOP));
    assert!(world.run_until(60 * SECOND, |world| all_at(world, 3)), "{:?}", world.epochs);
    world.assert_agreement(&[]);
}

#[cfg(feature = "simulation")]
#[test]
fn closing_blocks_do_not_show_that_nothing_was_forgotten() {
    forget_the_next_epoch(Flaws::NONE);
}

#[cfg(feature = "simulation")]
#[test]
#[should_panic(expected = "Finalize")]
fn who_takes_closing_blocks_for_proof_contradicts_itself() {
    forget_the_next_epoch(Flaw::ClosingForgives.into());
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 4, ..ProptestConfig::default() })]

    #[test]
    fn any_storm_leaves_one_chain(seed in any::<u64>()) {
        let mut world = world(seed);
        let mut rng = world.rng.fork("storm");
        for round in 0..12 {
            let parts = 1 + rng.below(3);
            let sides: Vec<u64> = (0..9).map(|_| rng.below(parts)).collect();
            let mut fate = rng.fork(["calm", "windy", "wild"][round % 3]);
            world.network = Box::new(move |from, to, _, _| {
                let lost = fate.below(10) == 0 || (sides[from] != sides[to] && fate.below(4) > 0);
                (!lost).then(|| Duration::from_millis(1 + fate.below(60)))
            });
            world.run(Duration::from_millis(rng.below(3_000)));
            let slot = rng.below(9) as usize;
            if world.runs(slot) {
                world.crash(slot, Duration::from_millis(rng.below(2_000)));
            }
        }
        world.network = Box::new(|_, _, _, _| Some(HOP));
        let next = world.epochs.iter().max().unwrap().0 + 3;
        prop_assert!(world.run_until(150 * SECOND, |world| all_at(world, next)), "{:?}", world.epochs);
        world.assert_agreement(&[]);
        prop_assert!(world.accused.is_empty());
    }
}
