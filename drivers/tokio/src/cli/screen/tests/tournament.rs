//! A tournament: the stake, the limit, the automatic steps and the night's condition.

use std::time::{Duration, Instant};

use bitcraps_api::{GameView, HostingView, OperationRequest};
use bitcraps_protocol::night::{Hold, HoldKind, NightPlan, NightResults};
use serde_json::{Value, json};

use super::night::{CLEO, game, picture, sent, show};
use super::{ANNA, BERT, Fixture, Game, Request, Screen, press};
use crate::cli::game::condition::Condition;
use crate::cli::game::standings::{self, Period};
use crate::cli::game::{plan, progress, scores, tournament};
use crate::cli::screen::night::plain;

/// A tournament of two come-outs per round, with the scores of Anna and Bert.
fn night(played: u32, scores: [i64; 2]) -> GameView {
    let [anna, bert] = scores.map(|score| json!({"score": score, "missed": 10, "skipped": 1}));
    let terms = json!({"chips": 500, "stakes": [10, 25, 50], "come_outs": 2, "played": played,
                       "scores": {ANNA.to_string(): anna, BERT.to_string(): bert}});
    let plan: NightPlan = serde_json::from_value(json!({"tournament": terms})).unwrap();
    let mut game = game(CLEO, &[], &[], 500).unwrap();
    game.round = Some(1);
    game.rank(
        &NightResults { tournament: plan.tournament.clone(), ..NightResults::default() },
        &NightResults::default(),
    );
    game.plan = Some(plan);
    game
}

/// Adds the verdict of a node that has scored seven rolls, with these `changes`.
fn checked(mut game: GameView, changes: Value) -> GameView {
    let mut check =
        json!({"is_computed": true, "rolls": 7, "is_final": false, "alarms": [], "claims": []});
    let Value::Object(changes) = changes else { panic!("{changes}") };
    check.as_object_mut().unwrap().extend(changes);
    game.score_check = serde_json::from_value(check).unwrap();
    game
}

/// Anna's view of a table at which she has the dice and Bert is ready.
fn shooting(fixture: &Fixture) -> Game {
    let mut view = fixture.game();
    view.seat.hosting = Some(HostingView::default());
    view
}

/// Her view while Bert has the dice and waits for her.
fn awaited(fixture: &Fixture) -> Game {
    let mut view = shooting(fixture);
    view.seat.shooter = Some(BERT.to_string());
    view.table.shooter = Some(BERT.to_string());
    view.seat.hosting.as_mut().unwrap().waiting_for = vec![ANNA.to_string()];
    view
}

fn screen(view: Game, night: GameView) -> Screen {
    let mut screen = Screen::new(10);
    screen.show(view);
    show(&mut screen, Some(night));
    screen
}

fn bet(round: u64, bet: &str, amount: u64) -> [OperationRequest; 1] {
    [OperationRequest::Bet { table: 1, round, bet: bet.into(), amount }]
}

/// Shows `view`, and returns the first automatic step within 30 s, with its delay.
fn first_step(
    screen: &mut Screen,
    view: Game,
    now: &mut Instant,
) -> Option<(u64, OperationRequest)> {
    screen.show(view);
    (0..30).find_map(|seconds| {
        let step = screen.autoplay(*now);
        *now += Duration::from_secs(1);
        Some((seconds, step?))
    })
}

#[test]
fn one_key_completes_the_stake_once() {
    for (bets, key, expected) in [
        (&[][..], " ", bet(1, "pass", 25)),
        (&[], "P", bet(1, "dont_pass", 25)),
        (&[("dont_pass", 10)], " ", bet(1, "dont_pass", 15)),
        (&[("dont_pass", 10)], "p", bet(1, "pass", 35)),
    ] {
        let mut screen = screen(awaited(&Fixture::new().sit().bet(bets)), night(2, [480, 520]));
        assert_eq!(sent(&mut screen, key), expected);
        assert_eq!(sent(&mut screen, key), [], "the stake is on its way");
    }
}

#[test]
fn stake_is_not_repeated_before_the_table_shows_it() {
    let now = Instant::now();
    let screen = &mut screen(shooting(&Fixture::new().sit()), night(2, [480, 520]));
    for outcome in [Err("refused".to_owned()), Ok(())] {
        let Some(Request::Act { id, .. }) = press(screen, " ") else { panic!("{outcome:?}") };
        screen.done(id, "your stake", outcome);
    }
    screen.observe_stake(now);
    screen.observe_stake(now + Duration::from_secs(1));
    for key in [" ", "p", "P"] {
        assert_eq!(sent(screen, key), []);
    }
    screen.observe_stake(now + Duration::from_secs(4));
    assert_eq!(sent(screen, " "), bet(1, "pass", 25), "the stake was returned unseen");
}

#[test]
fn space_bar_does_not_bet_just_after_a_roll() {
    let now = Instant::now();
    let table = Fixture::new().sit().bet(&[("pass", 25)]);
    let screen = &mut screen(awaited(&table), night(2, [480, 520]));
    screen.observe_stake(now);
    screen.show(awaited(&table.roll(1, 1)));
    screen.observe_stake(now + Duration::from_secs(5));
    assert_eq!(sent(screen, " "), []);
    assert_eq!(sent(&mut screen.clone(), "P"), bet(2, "dont_pass", 25));
    screen.observe_stake(now + Duration::from_secs(6));
    assert_eq!(sent(screen, " "), bet(2, "pass", 25));
}

#[test]
fn stake_waits_for_the_scores_at_the_end_of_a_round() {
    let now = Instant::now();
    let decided = |played| {
        let table = Fixture::new().sit().bet(&[("pass", 10)]);
        let mut screen = screen(awaited(&table), night(played, [500, 500]));
        screen.observe_stake(now);
        screen.show(awaited(&table.roll(1, 1)));
        screen.observe_stake(now);
        screen
    };
    for played in [1, 5] {
        assert!(!picture(&decided(played)).contains(" due"));
        assert_eq!(sent(&mut decided(played), "p"), []);
    }
    let scored = &mut decided(1);
    show(scored, Some(night(2, [490, 490])));
    assert_eq!(sent(scored, "p"), bet(2, "pass", 25));
    let unscored = &mut decided(1);
    unscored.observe_stake(now + Duration::from_secs(4));
    assert_eq!(sent(unscored, "p"), bet(2, "pass", 10));
}

#[test]
fn crapless_table_offers_the_stake_only_on_pass() {
    let (mut view, night) = (awaited(&Fixture::new().sit()), night(2, [480, 520]));
    view.table.rules.crapless = true;
    assert_eq!(plain::position(&night, &view)[1], "25 due on roll 1. Type stake for Pass");
    let shown = picture(&screen(view, night));
    assert!(shown.contains("25 due: p for Pass") && !shown.contains("P for"), "{shown}");
}

#[test]
fn ordinary_terms_use_the_words_of_the_page() {
    let mut game = game(CLEO, &[], &[], 500).unwrap();
    let plan = json!({"goal": {"rolls": 12, "last_round": 12}, "equal_chips": 740,
                      "rebuys": {"limit": 1, "max_bought_in": 1000}});
    game.plan = Some(serde_json::from_value(plan).unwrap());
    assert_eq!(
        Condition::of(&game).terms,
        ["Win the most chips in 12 rolls, plus the shooter's last turn. \
          You can get more chips once. All are topped up to 740 chips."]
    );
}

#[test]
fn latecomer_during_a_point_has_missed_that_come_out_too() {
    let mut night = night(3, [0, 0]);
    let bert = json!({"score": 530, "missed": 0, "skipped": 0});
    let terms = json!({"chips": 500, "stakes": [10, 25, 50], "come_outs": 8, "played": 3,
                       "scores": {BERT.to_string(): bert}});
    night.plan = serde_json::from_value(json!({"tournament": terms})).unwrap();
    let come_out = Fixture::new().sit().bet(&[("bert pass", 10), ("pass", 10)]);
    let state = |table: &Fixture| plain::position(&night, &awaited(table)).remove(0);
    assert_eq!(
        state(&come_out),
        "Round 1 of 3, come-out 4 of 8, stake 10; no score yet, limit 470."
    );
    let point = come_out.roll(3, 3);
    assert_eq!(state(&point), "Round 1 of 3, come-out 4 of 8, stake 10; no score yet, limit 460.");
}

#[test]
fn table_and_standings_show_the_verdict_and_an_alarm() {
    const WARNING: &str =
        "WARNING: The host gives bert a score of 900, but the rolls give a score of";
    let [signed, computed] =
        [900, 520].map(|score| json!({"score": score, "missed": 10, "skipped": 1}));
    let alarm = json!({"type": "wrong_score", "player": BERT.to_string(), "signed": signed,
                       "computed": computed});
    let night = night(2, [480, 520]);
    for (night, at_table, in_standings) in [
        (night.clone(), "Scores: the host's word.", "this computer has not checked them."),
        (
            checked(night.clone(), json!({})),
            "Scores checked.",
            "on this computer, from 7 rolls so far.",
        ),
        (checked(night.clone(), json!({"alarms": [alarm]})), WARNING, WARNING),
        (checked(night, json!({"alarms": [alarm]})), "\n 520.", "The host's record is wrong."),
    ] {
        let mut screen = screen(awaited(&Fixture::new().sit()), night);
        assert!(picture(&screen).contains(at_table), "{}", picture(&screen));
        press(&mut screen, "s");
        assert!(picture(&screen).contains(in_standings), "{}", picture(&screen));
    }
}

#[test]
fn closed_night_shows_its_roll_off_its_ban_and_the_hosts_claims() {
    let closed = |banned: &[String], verdict| {
        let result = json!({"score": 60, "missed": 0, "skipped": 0});
        let terms = json!({"chips": 500, "stakes": [10, 25, 50], "come_outs": 2, "played": 4,
                           "is_fair": true, "has_ended": true, "banned": banned,
                           "scores": {ANNA.to_string(): result, BERT.to_string(): result}});
        let mut game = night(4, [0, 0]);
        game.plan = serde_json::from_value(json!({"tournament": terms})).unwrap();
        let results =
            NightResults { tournament: game.tournament().cloned(), ..NightResults::default() };
        game.rank(&results, &NightResults::default());
        (game.round, game.table_name) = (None, None);
        checked(game, verdict)
    };
    let tied = closed(&[], json!({"is_final": true}));
    assert!(
        tournament::winner(&tied)
            .unwrap()
            .ends_with("wins the tournament with 60, after a roll-off")
    );
    let rows = standings::lines(&tied, Period::Tonight);
    assert!(rows[1..3].iter().all(|row| row.contains("  roll-off ")), "{rows:#?}");

    let claims = json!([{"type": "banned", "player": BERT.to_string()}]);
    let mut banned = closed(&[BERT.to_string()], json!({"is_final": true, "claims": claims}));
    assert_eq!(tournament::winner(&banned).unwrap(), "anna wins the tournament with 60");
    assert_eq!(
        standings::lines(&banned, Period::Tonight)[2],
        "-  bert        500      20  -480     60       0  banned"
    );
    assert_eq!(
        scores::lines(&banned),
        [
            "Final scores checked on this computer, from 7 rolls.",
            "These points rest on the host's word:",
            "- bert is banned, and gets no place."
        ]
    );
    banned.plan.as_mut().unwrap().tournament.as_mut().unwrap().has_ended = false;
    assert_eq!(tournament::winner(&banned), None, "further rolls may change the places");
}

#[test]
fn rest_of_a_tournament_names_its_cause_and_no_player_can_end_it() {
    let playing = checked(night(2, [480, 520]), json!({}));
    let mut resting = playing.clone();
    resting.paused = true;
    resting.plan.as_mut().unwrap().hold = Some(Hold::new(HoldKind::Rest, None, 0));
    let news = format!("{}; to play on, type: resume", plan::TOURNAMENT_REST);
    assert_eq!(progress::news(&playing, &resting), [news]);
    assert!(Condition::of(&resting).progress.starts_with(plan::TOURNAMENT_REST));
    let mut screen = screen(awaited(&Fixture::new().sit()), resting);
    let shown = picture(&screen);
    assert!(shown.contains("Over half are offline: play rests until they return"), "{shown}");
    assert_eq!(sent(&mut screen, "B"), []);
    assert!(screen.notice.text.ends_with("when the host resumes"), "{:?}", screen.notice);
}

#[test]
fn bets_stay_within_the_limit_and_there_are_no_rebuys() {
    let point = Fixture::new().sit().bet(&[("pass", 25)]).roll(3, 3);
    let mut screen = screen(awaited(&point), night(2, [42, 520]));
    assert_eq!(sent(&mut screen, "O"), bet(2, "odds:pass", 15));
    assert_eq!(sent(&mut screen, "f"), []);
    assert_eq!(screen.notice.text, "Field: your limit of 42 leaves room for 2 more");
    assert_eq!(sent(&mut screen, "r"), []);
    assert!(screen.notice.text.starts_with("A tournament has no re-buys"), "{:?}", screen.notice);
}

#[test]
fn screen_shows_the_score_the_stake_and_the_target() {
    let shown = |played| picture(&screen(awaited(&Fixture::new().sit()), night(played, [-5, 60])));
    for (played, expected) in [
        (3, "Round 2 of 3, come-out 2 of 2, stake 25."),
        (3, "score -5, limit 25"),
        (3, "25 due: p for Pass, P for Don't pass"),
        (3, "2nd, 65 behind"),
        (5, "Last come-out, stake 50: to win, gain 66 on bert."),
    ] {
        assert!(shown(played).contains(expected), "no {expected} in:\n{}", shown(played));
    }
}

#[test]
fn ready_waits_for_the_stake_unless_the_last_one_was_skipped() {
    let now = &mut Instant::now();
    let ready = |round| OperationRequest::Ready { table: 1, round };
    let table = Fixture::new().sit().bet(&[("pass", 1)]);
    let screen = &mut screen(awaited(&table), night(2, [500, 500]));
    assert_eq!(first_step(screen, awaited(&table), now), None);
    let table = table.roll(1, 1);
    assert_eq!(first_step(screen, awaited(&table), now), Some((8, ready(2))));
    let table = table.bet(&[("pass", 25)]);
    screen.night.autoplay.on_input(*now);
    assert_eq!(first_step(screen, awaited(&table), now), Some((4, ready(2))));
    let table = table.bet(&[("field", 5)]);
    screen.night.autoplay.on_input(*now);
    assert_eq!(first_step(screen, awaited(&table), now), Some((8, ready(2))));
    let table = table.roll(1, 1);
    assert_eq!(first_step(screen, awaited(&table), now), None);
    show(screen, game(CLEO, &[], &[], 500));
    assert_eq!(first_step(screen, awaited(&table.bet(&[("pass", 25)])), now), None);
}

#[test]
fn idle_shooter_rolls_or_passes_the_dice() {
    let now = &mut Instant::now();
    let table = Fixture::new().sit();
    let screen = &mut screen(shooting(&table), night(0, [500, 500]));
    assert_eq!(first_step(screen, shooting(&table), now), None, "Bert could not roll either");
    let table = table.bet(&[("bert pass", 10)]);
    let mut away = shooting(&table);
    away.seat.hosting.as_mut().unwrap().away = vec![BERT.to_string()];
    assert_eq!(first_step(screen, away, now), None);
    let pass = OperationRequest::PassDice { table: 1, round: 1 };
    assert_eq!(first_step(screen, shooting(&table), now), Some((0, pass)));
    let roll = OperationRequest::Roll { table: 1, round: 1 };
    let mut table = table.bet(&[("pass", 10)]);
    table.seconds += 30;
    assert_eq!(first_step(screen, shooting(&table), now), Some((12, roll)));
}

#[test]
fn freed_seat_is_taken_again_but_not_after_a_ban_or_leaving() {
    let now = &mut Instant::now();
    let seated = awaited(&Fixture::new().sit());
    let unseated = awaited(&Fixture::new());
    let mut banned = unseated.clone();
    banned.seat.hosting.as_mut().unwrap().removed = vec![ANNA.to_string()];
    let screen = &mut screen(seated.clone(), night(0, [500, 500]));
    let sit = OperationRequest::Sit { table: 1 };
    assert_eq!(first_step(screen, unseated.clone(), now), Some((1, sit)));
    assert_eq!(screen.notice.text, "Taking your seat again. To leave, press S.");
    assert_eq!(first_step(screen, banned, now), None);
    assert_eq!(first_step(screen, seated, now), None);
    press(screen, "S");
    screen.pending.clear();
    assert_eq!(first_step(screen, unseated, now), None);
}

#[test]
fn condition_says_who_is_offline_and_whom_the_table_waits_for() {
    let online = night(2, [480, 520]);
    let mut offline = online.clone();
    offline.plan.as_mut().unwrap().offline.insert(BERT);
    let view = awaited(&Fixture::new().sit().bet(&[("pass", 25)]));
    let condition = Condition::new(&offline, Some((&view.table, &view.seat.hosting.unwrap())));
    assert_eq!(condition.awaited(), "bert (offline) to bet the stake; anna to be ready");
    assert_eq!(progress::news(&online, &offline), ["bert is offline"]);
    assert_eq!(progress::news(&offline, &online), ["bert is back"]);
    assert_eq!(progress::news(&offline, &offline), [""; 0]);
}

#[test]
fn rounds_standings_and_the_winner_follow_the_score() {
    assert_eq!(
        progress::news(&night(1, [0, 0]), &night(2, [-5, 60])),
        ["Round 2: the stake is 25. Standings: 1. bert 60, 2. anna -5."]
    );
    assert_eq!(
        standings::lines(&night(2, [-5, 60]), Period::Tonight)[..3],
        [
            "#  player  buy-ins   chips   net  score  missed",
            "1  bert        500      20  -480     60      10",
            "2  anna          0   1,120  +120     -5      10",
        ]
    );
    let winner = |scores| {
        let mut closed = night(6, scores);
        closed.table_name = None;
        tournament::winner(&closed).unwrap()
    };
    assert_eq!(winner([-5, 60]), "bert wins the tournament with 60");
    assert_eq!(winner([60, 60]), "anna and bert share first place with 60");
}

#[test]
fn closed_tournament_shows_the_awards_and_offers_a_rematch() {
    let mut closed = night(6, [-5, 60]);
    (closed.round, closed.table_name) = (None, None);
    let awards = json!([{"key": BERT.to_string(), "type": "big_win", "value": 50}]);
    closed.awards = serde_json::from_value(awards).unwrap();
    let host = closed.host.peer.clone();
    let mut screen = screen(shooting(&Fixture::new()), closed);
    press(&mut screen, "s");
    let shown = picture(&screen);
    assert!(shown.contains("Award for bert. Big win: 50 on one roll."), "{shown}");
    assert!(shown.contains("ask for a rematch"), "{shown}");
    let request = press(&mut screen, "a");
    assert!(matches!(&request, Some(Request::Rematch { host: asked, .. }) if *asked == host));
}

#[test]
fn three_names_are_listed_with_a_comma() {
    assert_eq!(crate::cli::output::listed(&["ben", "cleo", "nora"]), "ben, cleo and nora");
}
