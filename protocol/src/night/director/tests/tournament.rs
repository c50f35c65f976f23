use super::*;
use crate::chain::TableId;
use crate::night::Score;
use crate::time::Time;

impl Night {
    /// Returns a tournament with two come-outs per round, just after its start.
    fn tournament() -> Self {
        let mut night = Self::new(Settings { tournament: Some(2), ..Settings::default() });
        for member in night.scene.members.values_mut() {
            (member.is_player, member.chips) = (true, 500);
        }
        assert!(night.director.plan(&night.scene).lobby);
        assert_eq!(night.send(Input::StartChosen), [Action::Resume]);
        night.table().shooter = Some(id("anna"));
        night
    }

    /// Skips to a later come-out.
    fn play(&mut self, come_outs: u32) -> &mut Tournament {
        self.table().round += 1;
        let round = self.table().round;
        let tournament = self.director.tonight.results.tournament.as_mut().unwrap();
        (tournament.played, tournament.next_roll) = (come_outs, Some(round));
        tournament
    }

    fn lose_links(&mut self, players: &[&str]) -> Vec<Action> {
        self.scene.offline = players.iter().map(|&name| id(name)).collect();
        self.tick()
    }
}

#[test]
fn seat_of_an_offline_player_is_freed_only_in_a_tournament_and_between_rolls() {
    assert_eq!(Night::new(Settings::default()).lose_links(&["anna"]), NOTHING);
    let mut night = Night::tournament();
    night.table().is_rolling = true;
    assert_eq!(night.lose_links(&["anna"]), NOTHING);
    night.table().is_rolling = false;
    assert_eq!(night.tick(), [Action::Unseat(id("anna"))]);
    night.table().removed.insert(id("anna"));
    assert_eq!(night.tick(), NOTHING, "a later ban stays");
}

#[test]
fn players_who_drop_out_one_by_one_before_the_first_roll_make_the_table_rest() {
    let mut night = Night::tournament();
    night.table().seats.remove(&id("bot"));
    night.scene.members.remove(&id("bot"));
    assert_eq!(night.lose_links(&["anna"]), [Action::Unseat(id("anna"))]);
    night.table().seats.remove(&id("anna"));
    assert_eq!(night.lose_links(&["anna", "ben"]), [Action::Pause]);
}

#[test]
fn ban_before_the_first_roll_is_signed_at_once() {
    let mut night = Night::tournament();
    night.seat("anna").has_line = true;
    assert_eq!((night.send(Input::BanChosen(id("anna"))), night.tick()), (vec![], vec![]));
    assert_eq!(night.director.tournament().unwrap().banned, [id("anna")].into());
}

#[test]
fn stake_of_an_offline_player_has_its_roll_and_is_waited_for_only_once() {
    let mut night = Night::tournament();
    night.seat("anna").has_line = true;
    assert_eq!((night.lose_links(&["anna"]), night.wait(60_000)), (vec![], vec![]));
    night.restart();
    // A push leaves Don't pass up for the next come-out.
    night.play(1);
    assert_eq!(night.tick(), [Action::Unseat(id("anna"))]);
}

#[test]
fn skip_and_ban_return_no_stake_before_its_come_out() {
    let mut night = Night::tournament();
    night.seat("anna").has_line = true;
    assert_eq!(night.send(Input::SkipChosen(id("anna"))), NOTHING);
    assert_eq!(night.send(Input::BanChosen(id("anna"))), NOTHING);
    night.restart();
    assert_eq!(names(night.director.plan(&night.scene).leaving), ["anna"]);
    night.play(0);
    night.table().has_point = true;
    assert_eq!(night.tick(), [Action::Pause, Action::Ban(id("anna")), Action::Resume]);
}

#[test]
fn bet_that_overtakes_a_skip_keeps_its_seat() {
    for (bets, last) in [(true, &[][..]), (false, &[Action::Unseat(id("anna"))])] {
        let mut night = Night::tournament();
        let actions = night.director.handle(&night.scene, Input::SkipChosen(id("anna")));
        assert_eq!(actions, Ok(vec![Action::Pause]));
        night.seat("anna").has_line = bets;
        night.table().is_paused = true;
        assert_eq!(night.tick(), [last, &[Action::Resume]].concat());
    }
}

#[test]
fn those_who_have_left_the_lobby_are_not_entered_and_stop_nothing() {
    let mut night = Night::new(Settings { tournament: Some(2), ..Settings::default() });
    for member in night.scene.members.values_mut() {
        (member.is_player, member.chips) = (true, 500);
    }
    assert_eq!(night.lose_links(&["anna", "ben"]), NOTHING);
    let freed = ["anna", "ben"].map(|name| Action::Unseat(id(name)));
    assert_eq!(night.send(Input::StartChosen), [&[Action::Resume][..], &freed].concat());
    let tournament = night.director.tournament().unwrap();
    assert_eq!(PLAYERS.map(|name| tournament.is_excluded(&id(name))), [true, true, false]);
}

#[test]
fn tournament_needs_a_table_of_its_own_with_the_limits() {
    let mut night = Night::new(Settings::default());
    let refusal = night.director.handle(&night.scene, Input::TournamentChosen(Some(2)));
    assert_eq!(refusal, Err(ChoiceError::OtherTable));
    for (table_id, rules) in [(0, fair_table().rules), (1, Rules::default())] {
        let mut night = Night::tournament();
        (night.scene.started_ms, night.scene.table_id) = (2_000, table_id);
        night.table().rules = rules;
        night.tick();
        assert_eq!(night.director.tournament(), None);
    }
}

#[test]
fn single_entrant_wins_nothing() {
    let mut night = Night::tournament();
    night.play(6).scores.insert(id("anna"), Score::default());
    assert_eq!(night.tick(), [Action::Close]);
    assert_eq!(night.director.plan(&night.scene).wins, [].into());
}

#[test]
fn colours_stay_for_the_night_and_for_the_rematch() {
    let mut night = Night::tournament();
    *night.member("abe") = *night.member("anna");
    night.scene.members.remove(&id("ben"));
    night.tick();
    let colours =
        |night: &Night| Vec::from_iter(night.director.plan(&night.scene).colours.into_values());
    assert_eq!(colours(&night), [3, 0, 1, 2]);
    begin_next_night(&mut night);
    assert_eq!(colours(&night), [3, 0, 2]);
}

#[test]
fn crash_between_removal_and_readmission_bars_nobody() {
    let mut night = Night::tournament();
    night.scene.offline.insert(id("anna"));
    night.director.handle(&night.scene, Input::Tick).unwrap();
    night.table().seats.remove(&id("anna"));
    night.table().removed.insert(id("anna"));
    night.restart();
    assert_eq!(night.tick(), [Action::Readmit(id("anna"))]);
}

#[test]
fn restart_still_expects_a_page_whose_seat_was_freed() {
    let mut night = Night::tournament();
    night.lose_links(&["anna"]);
    assert!(!night.table().seats.contains_key(&id("anna")));
    night.restart();
    assert_eq!(night.director.pages, PLAYERS.map(id).into());
}

#[test]
fn table_rests_while_only_bots_are_connected() {
    let mut night = Night::tournament();
    night.seat("bot");
    assert_eq!(night.lose_links(&PLAYERS), [Action::Pause]);
    assert_eq!(night.hold(), Some(HoldKind::Rest));
    assert_eq!(night.lose_links(&["ben"]), [Action::Resume, Action::Unseat(id("ben"))]);
}

#[test]
fn restart_does_not_end_the_rest_of_a_tournament() {
    let mut night = Night::tournament();
    night.play(1);
    assert_eq!(night.lose_links(&["anna", "ben"]), [Action::Pause]);
    night.restart();
    let mut presence = Presence::of(&night.director, Time::ZERO);
    let mut link = |night: &mut Night, players: &[&str]| {
        let linked = players.iter().map(|&name| (id(name), None)).collect();
        night.scene.offline = presence.update(&night.scene, &linked, Time::ZERO);
        night.tick()
    };
    assert_eq!(link(&mut night, &["cleo"]), NOTHING);
    assert_eq!(link(&mut night, &["ben", "cleo"])[0], Action::Resume);
}

#[test]
fn broke_player_gets_each_stake_but_giving_chips_away_earns_no_more() {
    let mut night = Night::tournament();
    let rich = Score { score: 500, ..Score::default() };
    night.play(2).scores = [(id("anna"), Score::default()), (id("ben"), rich)].into();
    night.member("ben").chips = 0;
    let top_up = |amount| vec![Action::TopUp { player: id("anna"), amount }];
    for expected in [top_up(25), top_up(20), Vec::new()] {
        night.member("anna").chips = 0;
        assert_eq!(night.tick(), expected);
    }
    night.member("anna").wants_rebuy = true;
    assert_eq!(night.tick(), [Action::DeclineRebuy(id("anna"))]);
}

#[test]
fn terms_are_fixed_by_the_first_roll_and_the_last_come_out_closes_the_table() {
    let mut night = Night::tournament();
    night.play(5);
    for (input, error) in [
        (Input::TournamentChosen(None), ChoiceError::NightHasBegun),
        (Input::GoalChosen(Some(9)), ChoiceError::InTournament),
    ] {
        assert_eq!(night.director.handle(&night.scene, input), Err(error));
    }
    night.options = Settings::default();
    night.restart();
    assert_eq!(night.tick(), NOTHING);
    night.play(6);
    assert_eq!(night.tick(), [Action::Close]);
    let refusal = night.director.handle(&night.scene, Input::GoalChosen(Some(9)));
    assert_eq!(refusal, Err(ChoiceError::InTournament), "the next night is a tournament too");
    night.send(Input::TournamentChosen(None));
    night.send(Input::GoalChosen(Some(9)));
    assert!(night.director.tournament().unwrap().is_over());
}

#[test]
fn only_invited_members_have_a_score_and_a_new_link_changes_no_terms() {
    let mut night = Night::tournament();
    night.scene.link_buy_in = 2_000;
    assert_eq!(night.tick(), NOTHING);
    night.play(1).scores = ["anna", "stranger"].map(|key| (id(key), Score::default())).into();
    night.tick();
    let Tournament { chips, scores, .. } = night.director.tournament().unwrap();
    assert_eq!((*chips, Vec::from_iter(scores.keys().copied())), (500, vec![id("anna")]));
}

#[test]
fn restore_that_undoes_a_roll_starts_the_scores_again() {
    let mut night = Night::tournament();
    night.play(1);
    night.play(2);
    night.table().round -= 1;
    assert_eq!(night.director.wanted_roll(&night.scene), Some((TableId(0), 1)));
    assert_eq!(night.director.tournament().unwrap().played, 0);
}

/// Returns a tournament in which only Anna has yet to bet, and the betting time of 20 s has begun.
fn anna_reads() -> Night {
    let mut night = Night::tournament();
    for player in ["ben", "cleo"] {
        night.seat(player).line = 10;
    }
    night.table().betting_ends_ms = Some(night.scene.now_ms + 20_000);
    night
}

#[test]
fn betting_time_restarts_for_a_first_stake_and_only_for_90_seconds() {
    let mut night = anna_reads();
    let restarts = (1..=200).filter(|_| night.wait(1_000) == [Action::RestartBetting]);
    assert_eq!(Vec::from_iter(restarts), [15, 30, 45, 60, 75, 90]);
    night.restart();
    assert_eq!(night.tick(), NOTHING, "a restart of the host adds no time");
}

#[test]
fn betting_time_restarts_while_the_games_time_is_ahead() {
    let mut night = anna_reads();
    night.scene.block_ms = 5_000_000;
    night.table().betting_ends_ms = Some(5_020_000);
    assert_eq!([0, 14_000, 1_000].map(|ms| night.wait(ms).len()), [0, 0, 1]);
}

#[test]
fn betting_time_restarts_only_for_a_page_that_has_never_bet_and_is_there() {
    let cases: [fn(&mut Night); 8] = [
        |night| night.seat("anna").line = -10,
        |night| night.seat("anna").is_ready = true,
        |night| night.seat("anna").is_away = true,
        |night| night.seat("anna").is_page = Some(false),
        |night| night.member("anna").is_player = false,
        |night| night.table().has_point = true,
        |night| night.table().rules.window_ms = 1_000,
        |night| _ = night.play(1).scores.insert(id("anna"), Score::default()),
    ];
    for (index, change) in cases.into_iter().enumerate() {
        let mut night = anna_reads();
        change(&mut night);
        assert_eq!(night.wait(15_000), NOTHING, "case {index}");
    }
    let mut latecomer = anna_reads();
    latecomer.play(3);
    assert_eq!(latecomer.wait(15_000), [Action::RestartBetting]);
}

#[test]
fn betting_time_restarts_for_a_reader_although_a_program_may_bet() {
    let mut night = anna_reads();
    night.seat("ben").is_page = Some(false);
    assert_eq!(night.wait(15_000), [Action::RestartBetting]);
}

#[test]
fn page_that_reloads_does_not_cost_a_reader_the_restart() {
    let mut night = anna_reads();
    night.tick();
    night.seat("ben").is_page = None;
    assert_eq!(night.wait(15_000), [Action::RestartBetting]);
}

#[test]
fn crash_during_a_restart_of_the_betting_time_resumes_but_the_hosts_pause_stays() {
    for (is_hosts, expected) in [(false, &[Action::Resume][..]), (true, &[])] {
        let mut night = anna_reads();
        night.scene.now_ms += 15_000;
        let actions = night.director.handle(&night.scene, Input::Tick).unwrap();
        assert_eq!(actions, [Action::RestartBetting]);
        night.table().is_paused = true;
        // Resuming restarts the betting time.
        night.table().betting_ends_ms = Some(night.scene.now_ms + 20_000);
        night.restart();
        assert_eq!(if is_hosts { night.note_host_pause() } else { night.tick() }, expected);
    }
}

#[test]
fn pause_of_a_restart_that_arrives_after_a_crash_is_resumed() {
    let mut night = anna_reads();
    night.scene.now_ms += 15_000;
    night.director.handle(&night.scene, Input::Tick).unwrap();
    night.restart();
    night.seat("anna").line = 10;
    assert_eq!(night.tick(), NOTHING);
    night.table().is_paused = true;
    assert_eq!(night.tick(), [Action::Resume]);
}

#[test]
fn restart_undoes_no_pause_that_is_on_its_way() {
    let mut night = anna_reads();
    night.scene.now_ms += 15_000;
    assert_eq!([night.note_host_pause(), night.wait(1_000)], [NOTHING, NOTHING]);

    let mut night = anna_reads();
    night.scene.now_ms += 15_000;
    assert_eq!(night.ask_for_break("ben"), [Action::Pause]);

    let mut night = Night::new(Settings::default());
    *night.table() = Table { seats: night.table().seats.clone(), ..fair_table() };
    night.director.tonight.first_round = 1;
    night.member("anna").is_player = true;
    night.table().betting_ends_ms = Some(night.scene.now_ms + 20_000);
    night.scene.now_ms += 15_000;
    let actions = night.send(Input::TournamentChosen(Some(2)));
    assert!(!actions.contains(&Action::RestartBetting), "{actions:?}");
    assert!(night.table().is_paused && night.director.lobby() == Lobby::Waiting);
}

#[test]
fn long_betting_time_is_not_restarted_beyond_the_limit() {
    let mut night = anna_reads();
    night.table().rules.window_ms = 80_000;
    night.table().betting_ends_ms = Some(night.scene.now_ms + 80_000);
    let restarts = (1..=200).filter(|_| night.wait(1_000) == [Action::RestartBetting]);
    assert_eq!(Vec::from_iter(restarts), [75]);
}

/// Ends the tournament with these scores of Anna and Ben.
fn finish(night: &mut Night, scores: [i64; 2]) {
    let results = scores.map(|score| Score { score, ..Score::default() });
    night.play(6).scores = ["anna", "ben"].map(id).into_iter().zip(results).collect();
    assert_eq!(night.tick(), [Action::Close]);
}

fn begin_next_night(night: &mut Night) {
    night.scene.started_ms += 1;
    night.scene.table_id += 1;
    night.scene.table = Some(fair_table());
    night.tick();
}

#[test]
fn wins_add_up_across_nights_and_the_latest_winner_holds_the_crown() {
    let mut night = Night::tournament();
    for scores in [[600, 400], [500, 501], [400, 600], [300, 700]] {
        finish(&mut night, scores);
        begin_next_night(&mut night);
        night.restart();
    }
    let plan = night.director.plan(&night.scene);
    assert_eq!(plan.wins, [(id("anna"), 1), (id("ben"), 3)].into());
    assert_eq!(plan.holders, [id("ben")].into());
    night.scene.members.remove(&id("ben"));
    let plan = night.director.plan(&night.scene);
    assert_eq!((plan.wins.len(), plan.holders.len()), (1, 0), "a forgotten member is not shown");
}

#[test]
fn only_a_player_of_the_closed_tournament_can_ask_for_a_rematch() {
    let mut night = Night::tournament();
    let ask = |night: &mut Night, player: &str| {
        assert_eq!(night.send(Input::RematchRequested(id(player))), NOTHING);
        names(night.director.plan(&night.scene).rematch)
    };
    night.play(1).scores.insert(id("anna"), Score::default());
    assert_eq!(ask(&mut night, "anna"), [""; 0], "the table is open");
    finish(&mut night, [600, 400]);
    assert_eq!(ask(&mut night, "cleo"), [""; 0]);
    assert_eq!(ask(&mut night, "ben"), ["ben"]);
    night.restart();
    assert_eq!(ask(&mut night, "ben"), ["ben"]);
    begin_next_night(&mut night);
    assert_eq!(ask(&mut night, "ben"), [""; 0]);
}
