//! The tournament against the bots.

use std::time::Duration;

use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::craps::{Player, Round, Table};
use bitcraps_protocol::night::{Audit, Report, Roll, Tournament, line_of};
use bitcraps_protocol::node::Node;
use bitcraps_protocol::time::Time;
use bitcraps_sandbox::{Control, NightView, Pace, VALIDATORS};
use serde_json::json;

use crate::visit::{ROLL_PAUSE_MS, Visit};
use crate::{SECOND, repair, seeds};

/// Three minutes, less the time for the page's start and its podium.
const MAX_PLAY: Duration = Duration::from_secs(165);

fn night(visit: &Visit) -> &NightView {
    visit.sandbox.night().unwrap()
}

fn scores(visit: &Visit) -> &Tournament {
    night(visit).plan.tournament.as_ref().unwrap()
}

fn newest(visit: &Visit) -> &Node {
    let nodes = (0..VALIDATORS).filter_map(|validator| visit.sandbox.node(validator));
    nodes.max_by_key(|node| node.header().height).unwrap()
}

fn table(visit: &Visit) -> Option<&Table> {
    Some(&newest(visit).state().table(TableId(night(visit).table))?.table)
}

fn own_key(visit: &mut Visit) -> String {
    let id = night(visit).table;
    visit.retry(json!({"ask": "seat", "id": id}))["player"].as_str().unwrap().to_owned()
}

/// Bets the stake on Pass, and gets ready or throws, each after `delay`. Returns false instead once
/// the table is closing.
fn play_roll(visit: &mut Visit, delay: Duration) -> bool {
    visit.run_until("start", |visit| table(visit).is_none_or(|table| !table.is_paused()));
    visit.run_for(delay);
    let Some(open) = table(visit).filter(|table| !table.is_closing()) else { return false };
    let (id, round, is_come_out) = (night(visit).table, open.round(), open.point().is_none());
    let is_past =
        move |visit: &Visit| table(visit).is_none_or(|now| now.round() > round || now.is_closing());
    // The house may close the table at any moment, so a refusal is normal.
    if is_come_out && !scores(visit).is_over() {
        let amount = scores(visit).stake();
        let bet =
            json!({"type": "bet", "table": id, "round": round.0, "bet": "pass", "amount": amount});
        let _ = visit.submit(bet);
    }
    let mut operation = "ready";
    while !is_past(visit) {
        if !scores(visit).is_over() {
            let _ = visit.submit(json!({"type": operation, "table": id, "round": round.0}));
        }
        operation = "roll";
        visit.run_for(SECOND / 4);
    }
    true
}

/// Plays to the end, and returns the time that this took.
fn play_out(visit: &mut Visit, delay: Duration) -> Duration {
    let since = visit.now;
    while play_roll(visit, delay) {}
    visit.run_until("end", |visit| scores(visit).has_ended);
    visit.now.since(since)
}

/// Scores a validator's receipts under the record that it holds, as a guest does.
fn audit(visit: &Visit, node: &Node) -> Report {
    let dossier = node.all_night_records().find(|own| own.latest().table.0 == night(visit).table);
    let mut audit = Audit::new(dossier.unwrap().clone(), None);
    while let Some(round) = audit.wanted_roll() {
        match node.rolls().material(TableId(night(visit).table), Round(round)) {
            Ok(roll) => audit.add_roll(Roll::of(&roll.receipt(None).unwrap()).unwrap()),
            Err(_) => audit.note_missing_roll(),
        }
    }
    audit.report().unwrap()
}

#[track_caller]
fn assert_has_checked_winner(visit: &Visit) {
    let Report { tournament, check, .. } = audit(visit, newest(visit));
    assert!(check.is_computed && check.alarms.is_empty(), "{check:?}");
    assert_eq!(tournament.standings(), scores(visit).standings());
    let places = Vec::from_iter(tournament.standings().iter().map(|row| row.place));
    assert_eq!(places, [1, 2, 3, 4].map(Some));
}

#[test]
fn tournament_has_a_checked_winner_in_time_with_raises_and_changes_of_the_lead() {
    let (mut raises, mut changes) = (0, 0);
    for seed in seeds() {
        let mut visit = Visit::tournament(seed);
        let mut leader = None;
        while play_roll(&mut visit, SECOND) {
            let first = scores(&visit).standings().first().map(|row| row.key);
            changes += u64::from(std::mem::replace(&mut leader, first) != leader);
            let Some(table) = table(&visit) else { continue };
            let is_raised =
                |player: Player| line_of(table, player).unsigned_abs() > scores(&visit).stake();
            raises += u64::from(table.seats().iter().any(|seat| is_raised(seat.player)));
        }
        play_out(&mut visit, SECOND);
        assert!(visit.now.since(Time::ZERO) <= MAX_PLAY, "seed {seed}: {:?}", visit.now);
        assert_has_checked_winner(&visit);
        assert!(scores(&visit).is_fair, "seed {seed}");
        assert!(scores(&visit).scores.values().all(|score| score.missed == 0), "seed {seed}");
    }
    // The first leader of each tournament is no change.
    assert!(raises >= seeds().end && changes >= 2 * seeds().end, "{raises} and {changes}");
}

#[test]
fn long_hands_end_the_tournament_early_and_in_time() {
    let is_cut_short = |seed| {
        let mut visit = Visit::tournament(seed);
        // With this delay, each roll takes as long as it can count.
        let took = play_out(&mut visit, 4 * SECOND);
        assert!(took <= MAX_PLAY + 10 * SECOND, "seed {seed}: {took:?}");
        assert_has_checked_winner(&visit);
        !scores(&visit).is_over()
    };
    assert!((0..64).any(is_cut_short));
}

#[test]
fn first_stake_never_runs_out() {
    let mut visit = Visit::tournament(1);
    visit.run_for(200 * SECOND);
    let open = table(&visit).unwrap();
    assert_eq!((open.round(), open.deadline(), open.seats().len()), (Round(1), None, 4));
    let since = visit.now;
    play_roll(&mut visit, Duration::ZERO);
    assert!(visit.now.since(since) <= 2 * SECOND, "{:?}", visit.now.since(since));
    visit.run_for(SECOND);
    let key = own_key(&mut visit);
    assert_eq!(scores(&visit).score(&key.parse().unwrap()).unwrap().missed, 0);
}

#[test]
fn bots_wait_while_the_tab_is_hidden() {
    let mut visit = Visit::tournament(2);
    play_roll(&mut visit, Duration::ZERO);
    visit.pace(Pace { roll_pause_ms: ROLL_PAUSE_MS, needs_visitor: true });
    visit.run_for(50 * SECOND);
    assert_eq!(table(&visit).unwrap().round(), Round(2));
}

#[test]
fn rematch_starts_with_equal_scores_and_only_after_the_close() {
    let mut visit = Visit::tournament(3);
    play_roll(&mut visit, Duration::ZERO);
    visit.sandbox.request_rematch();
    play_out(&mut visit, Duration::ZERO);
    visit.run_for(10 * SECOND);
    assert_eq!(night(&visit).table, 1);
    let winner = scores(&visit).standings()[0].key;

    visit.sandbox.request_rematch();
    visit.run_until("lobby", |visit| night(visit).table == 2);
    assert!(night(&visit).plan.lobby && scores(&visit).scores.is_empty());
    assert_eq!(night(&visit).plan.holders, [winner].into());
    visit.submit(json!({"type": "sit", "table": 2})).unwrap();
    play_out(&mut visit, Duration::ZERO);
    assert_has_checked_winner(&visit);
    assert!(scores(&visit).scores.values().all(|score| score.missed == 0));
    visit.run_for(10 * SECOND);
    assert_eq!(night(&visit).table, 2);
}

#[test]
fn tournament_survives_every_control() {
    let mut visit = Visit::tournament(4);
    visit.control(0, Control::Crash);
    play_roll(&mut visit, Duration::ZERO);
    visit.control(1, Control::CutOff);
    visit.run_for(10 * SECOND);
    repair(&mut visit);
    play_roll(&mut visit, Duration::ZERO);
    visit.control(2, Control::Wipe);
    play_roll(&mut visit, Duration::ZERO);
    repair(&mut visit);
    visit.control(3, Control::VoteTwice);
    play_out(&mut visit, Duration::ZERO);
    assert!(visit.network().validators[3].is_marked);
    assert_has_checked_winner(&visit);

    // A restart loses the records, and the house supplies the latest again.
    visit.control(0, Control::Crash);
    repair(&mut visit);
    let node = visit.sandbox.node(0).unwrap();
    assert_eq!(node.all_night_records().count(), 1);
}
