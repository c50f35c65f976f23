//! The sandbox as a visitor sees it who only watches.

use std::time::Duration;

use bitcraps_protocol::chain::rules;
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::testing::sampling::choose;
use bitcraps_sandbox::{Control, Outcome, Pace, StallView, Update, VALIDATORS, VoteKind};
use serde_json::json;

use crate::visit::{Visit, rng};
use crate::{QUORUM, SECOND, latest_view, repair, voters};

const SEEDS: u64 = 6;

fn settled_rolls(visit: &Visit) -> usize {
    visit.views.values().filter(|view| !view.shares.is_empty()).count()
}

/// Asserts that the next roll settles within `seconds` of simulated time.
#[track_caller]
fn assert_rolls_within(visit: &mut Visit, seconds: u32, seed: u64) {
    let since = visit.now;
    let rolls = settled_rolls(visit);
    visit.run_until("roll", |visit| settled_rolls(visit) > rolls);
    let waited = visit.now.since(since);
    assert!(waited <= seconds * SECOND, "seed {seed}: {waited:?} after {rolls} rolls");
}

#[test]
fn bots_roll_steadily_on_the_newest_rules_and_each_roll_shows_its_shares() {
    let mut visit = Visit::watching(0);
    assert_eq!(visit.sandbox.node(0).unwrap().state().rules(), rules::NEWEST);
    let count = choose(30, 100);
    for _ in 0..count {
        assert_rolls_within(&mut visit, 5, 0);
    }
    let rolls = Vec::from_iter(visit.views.values().filter(|view| view.has_roll).cloned());
    assert_eq!(rolls.len(), count);
    for view in &rolls[count - 5..] {
        let sharers = SortedSet::from_iter(view.shares.iter().map(|share| share.validator));
        assert_eq!(sharers.len(), QUORUM);
        assert!(sharers.is_subset(&voters(view, VoteKind::Finalize)), "{view:?}");
        let receipt = visit.retry(json!({"ask": "receipt", "table": 1, "round": view.round}));
        assert_eq!(receipt["verdict"]["shows"]["dice"], json!(view.dice));
        let bytes = receipt["receipt"].as_str().unwrap();
        assert!(view.shares.iter().all(|share| bytes.contains(&share.digits)), "{view:?}");
    }
}

#[test]
fn rolls_survive_one_crash_stop_with_two_and_resume_within_three_seconds() {
    for seed in 0..SEEDS {
        let mut visit = Visit::watching(seed);
        let mut rng = rng(seed);
        let mut up_to = |millis| Duration::from_millis(rng.below(millis));
        let first = seed as usize % VALIDATORS;
        let second = (first + 1 + seed as usize % 3) % VALIDATORS;
        assert_rolls_within(&mut visit, 5, seed);
        visit.run_for(up_to(4_000));
        visit.control(first, Control::Crash);
        for _ in 0..3 {
            assert_rolls_within(&mut visit, 6, seed);
        }
        visit.run_for(up_to(4_000));
        visit.control(second, Control::Crash);
        visit.run_for(SECOND);
        let rolls = settled_rolls(&visit);
        visit.run_for(5 * SECOND + up_to(60_000));
        assert_eq!(settled_rolls(&visit), rolls, "seed {seed}");
        visit.control(second, Control::Restart);
        assert_rolls_within(&mut visit, 3, seed);

        repair(&mut visit);
        visit.control(first, Control::VoteTwice);
        visit.run_until("mark", |visit| visit.network().validators[first].is_marked);
        assert_rolls_within(&mut visit, 6, seed);
    }
}

#[test]
fn diagnostics_explain_skipped_views_a_stall_and_a_catch_up() {
    let mut visit = Visit::watching(1);
    visit.run_for(5 * SECOND);
    assert_eq!(visit.network().stalls, []);
    visit.control(1, Control::CutOff);
    visit.run_for(20 * SECOND);
    let skipped = visit.views.values().rfind(|view| view.outcome == Outcome::Nullified).unwrap();
    assert_eq!((skipped.leader, skipped.failure.as_ref().unwrap().reason), (1, "leader_absent"));
    let unheard = visit.views.values().flat_map(|view| &view.votes).filter(|it| it.is_cut_off);
    assert_eq!(SortedSet::from_iter(unheard.map(|vote| vote.validator)), [1].into());

    visit.control(3, Control::Crash);
    visit.run_for(6 * SECOND);
    assert_eq!(visit.network().stalls[0], StallView { reporter: 0, absent: vec![1, 3] });

    let before = visit.updates.len();
    repair(&mut visit);
    let is_fetch = |it: &Update| matches!(it, Update::Fetched { validator: 1, from: Some(_), .. });
    assert!(visit.updates[before..].iter().any(is_fetch));
    let view = latest_view(&visit);
    visit.run_for(5 * SECOND);
    assert!(latest_view(&visit) > view && visit.network().stalls.is_empty());
}

#[test]
fn visitor_who_sits_down_at_any_moment_gets_the_dice_and_time_to_bet() {
    for seed in 0..SEEDS {
        let mut visit = Visit::watching(seed);
        visit.pace(Pace::default());
        visit.run_for(Duration::from_millis(rng(seed).below(4_000)));
        visit.join();
        // A roll that was under way settles.
        visit.run_for(SECOND);
        let round = visit.seat()["round"].clone();
        visit.run_for(15 * SECOND);
        let bet = json!({"type": "bet", "table": 1, "round": round, "bet": "field", "amount": 5});
        assert_eq!(visit.submit(bet).unwrap()["state"], "final", "seed {seed}");
        let seat = visit.seat();
        assert_eq!(seat["shooter"], seat["player"], "seed {seed}");
    }
}

#[test]
fn bet_right_after_sitting_down_is_final_while_the_page_holds_the_bots() {
    for seed in 0..SEEDS {
        let mut visit = Visit::watching(seed);
        visit.run_for(Duration::from_millis(rng(seed).below(4_000)));
        visit.pace(Pace { roll_pause_ms: u32::MAX, needs_visitor: false });
        visit.join();
        let round = visit.seat()["round"].clone();
        let bet = json!({"type": "bet", "table": 1, "round": round, "bet": "field", "amount": 5});
        assert_eq!(visit.submit(bet).unwrap()["state"], "final", "seed {seed}");
    }
}
