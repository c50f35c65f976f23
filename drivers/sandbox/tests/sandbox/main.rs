//! Plays in the sandbox with the page's node. `SANDBOX_SEEDS` sets the number of seeds for random
//! controls and for equivocation.
#![allow(clippy::unwrap_used, reason = "tests")]

mod show;
mod tournament;
mod visit;

use std::ops::Range;
use std::time::Duration;

use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::testing::sampling::choose;
use bitcraps_sandbox::{
    Control, Input, MAX_VIEWS, NotOfferedError, Outcome, TracedView, Update, VALIDATORS,
    ValidatorState, VoteKind,
};
use serde_json::json;

use crate::visit::{UNIX_MS, Visit, rng};

const SECOND: Duration = Duration::from_secs(1);
const QUORUM: usize = 3;

fn seeds() -> Range<u64> {
    0..std::env::var("SANDBOX_SEEDS").map_or(choose(6, 20), |count| count.parse().unwrap())
}

fn voters(view: &TracedView, kind: VoteKind) -> SortedSet<usize> {
    view.votes.iter().filter(|vote| vote.kind == kind).map(|vote| vote.validator).collect()
}

fn latest_view(visit: &Visit) -> (u64, u64) {
    *visit.views.last_key_value().unwrap().0
}

fn marked(visit: &Visit, validator: usize) -> Vec<usize> {
    let node = visit.sandbox.node(validator).unwrap();
    let cards = &node.genesis().validators;
    let index = |peer| cards.iter().position(|card| card.address.peer == peer).unwrap();
    node.standing().marked.iter().map(|marked| index(marked.peer)).collect()
}

#[test]
fn visitor_verifies_twenty_rolls_and_a_second_run_is_identical() {
    let run = |seed| {
        let mut visit = Visit::new(seed);
        let rounds: Vec<_> = (0..20).map(|_| visit.play_roll()).collect();
        assert_eq!(rounds, Vec::from_iter(1..=20));
        visit
    };
    let visit = run(1);
    let table = &visit.sandbox.node(0).unwrap().state().table(TableId(1)).unwrap().table;
    let settled: SortedSet<[u8; 2]> = table.history().map(|dice| dice.faces().into()).collect();
    let traced: Vec<_> = visit.views.values().filter_map(|view| view.dice).collect();
    assert_eq!((traced.len(), SortedSet::from_iter(traced)), (20, settled));
    assert_eq!(table.seats().len(), 4);
    let node = visit.sandbox.node(3).unwrap();
    assert_eq!(&*node.state().name(&node.address().peer).unwrap().name, "Validator 4");
    assert!(visit.updates == run(1).updates);
}

#[test]
fn bots_pass_the_dice_to_the_visitor_and_rest_while_it_is_away() {
    let mut visit = Visit::new(2);
    visit.run_for(5 * SECOND);
    let seat = visit.seat();
    assert_eq!(seat["shooter"], seat["player"]);
    visit.run_for(900 * SECOND);
    let round = visit.seat()["round"].clone();
    visit.run_for(120 * SECOND);
    assert_eq!(visit.seat()["round"], round);
    visit.play_roll();
}

#[test]
fn rebuy_is_granted_at_once() {
    let mut visit = Visit::new(3);
    let host = visit.retry(json!({"ask": "membership", "id": 1}))["host"].clone();
    visit.submit(json!({"type": "request_rebuy", "host": host})).unwrap();
    visit.run_for(2 * SECOND);
    assert_eq!(visit.seat()["balance"], 2000);
}

#[test]
fn network_recovers_from_random_controls() {
    let mut used = Vec::new();
    for seed in seeds() {
        let is_early = seed % 4 == 3;
        let mut visit = if is_early { Visit::starting(seed) } else { Visit::new(seed) };
        let mut rng = rng(seed).fork("controls");
        let mut cheat = None;
        for _ in 0..16 {
            let validator = rng.below(VALIDATORS as u64) as usize;
            let offered = &visit.network().validators[validator].controls;
            // The later ones, which repair or are rarely offered, get more weight.
            let index = (0..2).map(|_| rng.below(offered.len() as u64)).max().unwrap();
            let control = offered[index as usize];
            visit.control(validator, control);
            used.push(control);
            cheat = (control == Control::VoteTwice).then_some(validator).or(cheat);
            let pause_ms = [0, 20, 300, 3_000, 20_000][rng.below(5) as usize];
            visit.run_for(Duration::from_millis(rng.below(pause_ms + 1)));
            if rng.below(4) == 0 {
                repair(&mut visit);
            }
        }
        repair(&mut visit);
        if is_early {
            visit.join();
        }
        visit.play_roll();
        assert!(marked(&visit, 0).into_iter().all(|key| Some(key) == cheat), "seed {seed}");
    }
    assert!(Control::ALL.iter().all(|control| used.contains(control)));
}

fn repair(visit: &mut Visit) {
    for validator in 0..VALIDATORS {
        for control in [Control::Restart, Control::Reconnect] {
            if visit.network().validators[validator].controls.contains(&control) {
                visit.control(validator, control);
            }
        }
    }
    let height = visit.network().height;
    visit.run_until("recovery", |visit| visit.is_healthy() && visit.network().height > height);
}

#[test]
fn rolls_settle_with_any_one_validator_down_and_it_has_no_votes() {
    let mut visit = Visit::new(4);
    for validator in 0..VALIDATORS {
        visit.control(validator, Control::Crash);
        let since = latest_view(&visit);
        visit.play_roll();
        visit.run_for(10 * SECOND);
        assert!(visit.network().has_quorum);
        let later: Vec<_> = visit.views.range(since..).skip(1).map(|(_, view)| view).collect();
        assert!(later.iter().flat_map(|view| &view.votes).all(|vote| vote.validator != validator));
        let decided = later.iter().filter(|view| view.outcome >= Outcome::Nullified);
        let outcomes = decided.map(|view| (view.leader == validator, view.outcome));
        let expected = [(false, Outcome::Final), (true, Outcome::Nullified)];
        assert_eq!(SortedSet::from_iter(outcomes), expected.into());
        repair(&mut visit);
    }
    let finals: Vec<_> = visit.views.values().filter(|it| it.outcome == Outcome::Final).collect();
    let heights: Vec<_> = finals.iter().map(|view| view.height.unwrap()).collect();
    assert_eq!(heights, Vec::from_iter(1..=visit.network().height));
    for view in finals {
        assert!(voters(view, VoteKind::Notarize).len() >= QUORUM, "{view:?}");
    }
}

#[test]
fn nothing_is_final_with_two_down_and_the_bet_survives() {
    for (down, up) in [(Control::Crash, Control::Restart), (Control::CutOff, Control::Reconnect)] {
        let mut visit = Visit::new(5);
        visit.run_for(5 * SECOND);
        visit.control(1, down);
        visit.control(2, down);
        assert!(!visit.network().has_quorum);
        // Votes that were already sent may still finalize a block.
        visit.run_for(2 * SECOND);
        let height = visit.network().height;
        let bet = json!({"type": "bet", "table": 1, "round": 1, "bet": "field", "amount": 7});
        let request = visit.request(json!({"ask": "submit", "operation": bet})).unwrap();
        visit.run_for(60 * SECOND);
        assert_eq!(visit.network().height, height);
        visit.control(2, up);
        assert_eq!(visit.response(request).unwrap()["state"], "final");
    }
}

#[test]
fn play_resumes_at_full_speed_after_a_long_loss_of_quorum() {
    let mut visit = Visit::new(7);
    visit.control(1, Control::CutOff);
    visit.run_for(10 * SECOND);
    visit.control(2, Control::CutOff);
    visit.run_for(120 * SECOND);
    visit.control(1, Control::Reconnect);
    let height = visit.network().height;
    visit.run_for(30 * SECOND);
    let blocks = visit.network().height - height;
    assert!(blocks >= 12, "{blocks} blocks");
}

#[test]
fn catching_up_from_a_snapshot_keeps_the_traced_transactions() {
    let play = |seed| {
        let mut visit = Box::new(Visit::new(seed));
        visit.control(1, Control::CutOff);
        while visit.network().height < 300 {
            visit.play_roll();
        }
        visit
    };
    let transactions = |visit: &Visit| {
        visit.views.values().find(|view| view.height == Some(256)).unwrap().transactions
    };
    // Whether the snapshot's block has transactions depends on the core's timing.
    let mut visit = (0..16).map(play).find(|visit| transactions(visit) > Some(0)).unwrap();
    let before = transactions(&visit);
    repair(&mut visit);
    assert_eq!(transactions(&visit), before);
}

#[test]
fn wiped_validator_abstains_and_then_votes_again() {
    let mut visit = Visit::new(6);
    // First from blocks, and then from a snapshot, because the others have dropped their oldest.
    for height in [0, 700] {
        while visit.network().height < height {
            visit.run_for(SECOND);
        }
        visit.control(3, Control::Wipe);
        let wiped = &visit.network().validators[3];
        assert_eq!((wiped.state, wiped.height), (ValidatorState::Abstaining, 0));
        assert!(visit.sandbox.node(3).unwrap().status().abstains.is_some());
        assert_eq!(visit.sandbox.control(visit.now, 0, Control::Wipe), Err(NotOfferedError));
        visit.run_until("recovery", Visit::is_healthy);
        // Every quorum now needs its vote.
        visit.control(0, Control::Crash);
        visit.play_roll();
        repair(&mut visit);
    }
}

#[test]
fn voting_twice_marks_that_key_within_ten_views() {
    // With seed 210, the cheat finds its own conflicting votes.
    for seed in seeds().chain([210]) {
        let mut visit = Visit::new(seed);
        let cheat = seed as usize % VALIDATORS;
        visit.run_for(Duration::from_millis(rng(seed).below(3_000)));
        visit.control(cheat, Control::VoteTwice);
        let (_, since) = latest_view(&visit);
        let other = (cheat + 1) % VALIDATORS;
        assert_eq!(
            visit.sandbox.control(visit.now, other, Control::VoteTwice),
            Err(NotOfferedError)
        );
        visit.run_until("mark", |visit| visit.network().validators[cheat].is_marked);
        let views = latest_view(&visit).1 - since;
        assert!(views <= 10, "seed {seed}: {views} views");

        repair(&mut visit);
        visit.run_for(SECOND);
        assert_eq!(marked(&visit, other), [cheat]);
        let traced = visit.views.values().filter_map(|view| view.equivocator);
        assert_eq!(SortedSet::from_iter(traced), [cheat].into(), "seed {seed}");
        let accused = visit.updates.iter().filter_map(|update| match update {
            Update::Evidence { reporter, validator, .. } => {
                assert_ne!(reporter, validator, "seed {seed}");
                Some(*validator)
            }
            _ => None,
        });
        assert_eq!(SortedSet::from_iter(accused), [cheat].into(), "seed {seed}");
        let proofs = Vec::from_iter(visit.updates.iter().filter_map(|update| match update {
            Update::Conviction(conviction) => Some(&conviction.votes[..]),
            _ => None,
        }));
        let [[first, second]] = proofs[..] else { panic!("seed {seed}: {proofs:?}") };
        assert_eq!([first.validator, second.validator], [cheat; 2]);
        let shown = [first, second].map(|it| (it.kind, &it.block, it.time_ms, it.highest));
        assert_ne!(shown[0], shown[1], "seed {seed}");
        for control in [Control::Wipe, Control::VoteTwice] {
            assert_eq!(visit.sandbox.control(visit.now, other, control), Err(NotOfferedError));
        }
        visit.play_roll();
    }
}

#[test]
fn cheat_is_marked_although_the_reporter_crashes_with_its_accusation() {
    let mut visit = Visit::new(0);
    visit.control(0, Control::VoteTwice);
    let reporter = |visit: &Visit| {
        visit.updates.iter().find_map(|update| match update {
            Update::Evidence { reporter, .. } => Some(*reporter),
            _ => None,
        })
    };
    visit.run_until("evidence", |visit| reporter(visit).is_some());
    visit.control(reporter(&visit).unwrap(), Control::Crash);
    repair(&mut visit);
    assert!(visit.network().validators[0].is_marked);
}

#[test]
fn late_ticks_cause_no_timeouts_and_a_long_gap_is_skipped() {
    let mut visit = Visit::new(7);
    let since = latest_view(&visit);
    for gap in [2, 2, 70, 2] {
        visit.now = visit.now + gap * SECOND;
        visit.sandbox.handle(visit.now, Input::Tick);
        visit.play_roll();
    }
    assert!(visit.views.range(since..).all(|(_, view)| view.outcome != Outcome::Nullified));
    let lead_ms = |visit: &Visit| {
        let chain_ms = visit.sandbox.node(0).unwrap().header().time.0 - UNIX_MS;
        chain_ms.abs_diff(visit.now.as_micros() / 1000)
    };
    assert!(lead_ms(&visit) < 3_000);

    // On some systems, only the wall clock runs during sleep.
    let unix_ms = UNIX_MS + visit.now.as_micros() / 1000 + 600_000;
    visit.sandbox.handle(visit.now, Input::WallClock { unix_ms });
    visit.run_for(5 * SECOND);
    assert!(lead_ms(&visit).abs_diff(600_000) < 3_000);
}

#[test]
fn journals_and_trace_stay_bounded_over_5000_blocks() {
    let mut visit = Visit::new(8);
    let mut peaks = [0; 5];
    while let Some(peak) = peaks.get_mut(visit.network().height as usize / 1000) {
        *peak = visit.sandbox.journal_bytes().max(*peak);
        visit.run_for(SECOND);
    }
    assert!(peaks[2..].iter().all(|peak| *peak < peaks[1] * 5 / 4), "{peaks:?}");

    // Nobody collects the trace for a long time.
    let end = visit.now + 400 * SECOND;
    while let Some(due) = visit.sandbox.deadline().filter(|due| *due < end) {
        visit.sandbox.handle(due, Input::Tick);
    }
    let before = visit.updates.len();
    visit.run_until("outputs", |_| true);
    let views = visit.updates[before..].iter().filter(|it| matches!(it, Update::View(_)));
    assert_eq!(views.count(), MAX_VIEWS);

    // The chain closes a table that has been idle for a day and about 4,300 blocks.
    visit.now = end + 24 * 3_600 * SECOND;
    visit.run_for(10 * SECOND);
    assert!(visit.sandbox.node(0).unwrap().state().table(TableId(1)).is_some());
    visit.play_roll();
}
