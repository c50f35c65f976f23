//! The lobby, latecomers and equal chips.

use super::*;

impl Night {
    /// Returns a closed night with a limit of one re-buy, after which the players have `stacks`.
    fn closed(stacks: [u64; 3]) -> Self {
        let mut night = Self::new(Settings { rebuys: Some(1), ..Settings::default() });
        for (player, chips) in PLAYERS.into_iter().zip(stacks) {
            *night.member(player) = Member { chips, is_player: true, ..*night.member(player) };
        }
        night.scene.table = None;
        night.tick();
        night
    }

    /// Starts the next night at an empty, paused table, and crashes before the director sees it.
    fn begin_in_lobby(&mut self) {
        self.scene.started_ms += 1;
        self.scene.table = Some(Table { round: 1, is_paused: true, ..Table::default() });
        for member in self.scene.members.values_mut() {
            *member = Member { takes_part: false, bought_in: 0, ..*member };
        }
        self.restart();
        assert_eq!(self.tick(), NOTHING);
    }

    fn contenders(&self) -> Option<String> {
        let keys = self.director.tonight.results.contenders.clone()?;
        Some(names(keys).join(" "))
    }
}

fn top_up(player: &str, amount: u64) -> Action {
    Action::TopUp { player: id(player), amount }
}

#[test]
fn only_the_host_ends_a_lobby_and_a_restart_does_not_reopen_it() {
    let mut night = Night::closed([500; 3]);
    night.begin_in_lobby();
    night.seat("ben");
    assert_eq!(night.ask_for_break("ben"), NOTHING);
    assert_eq!(night.say_back("ben"), NOTHING);
    assert_eq!(night.wait(2 * REST_MS), NOTHING);
    let plan = night.director.plan(&night.scene);
    assert_eq!((plan.lobby, plan.arrivals), (true, [id("ben")].into()));
    assert_eq!(night.send(Input::StartChosen), [Action::Resume]);
    assert_eq!(night.send(Input::StartChosen), NOTHING);
    night.restart();
    assert_eq!(night.send(Input::LobbyChosen), NOTHING);
    night.table().is_paused = true;
    assert_eq!(night.send(Input::StartChosen), [Action::Resume], "after a restore");
    night.ask_for_break("ben");
    assert!(night.director.handle(&night.scene, Input::StartChosen).is_err());
}

#[test]
fn night_that_continues_gets_a_lobby_only_before_its_first_roll() {
    assert_eq!(Night::with_goal(5).send(Input::LobbyChosen), [Action::Pause]);
    let mut night = Night::with_goal(5);
    night.roll(false);
    assert_eq!(night.send(Input::LobbyChosen), NOTHING);
}

#[test]
fn places_close_with_the_last_counted_roll_and_open_with_a_later_goal() {
    let mut night = Night::with_goal(2);
    night.seat("anna").has_bets = true;
    // Cleo takes her bet down before the roll.
    for has_bets in [true, false] {
        night.seat("cleo").has_bets = has_bets;
        night.tick();
    }
    night.roll(false);
    night.seat("anna").has_bets = false;
    assert_eq!(night.contenders(), None, "the last hand is called, but a roll still counts");
    night.member("ben").has_bet = true;
    night.roll(false);
    night.restart();
    night.member("cleo").has_bet = true;
    night.tick();
    assert_eq!(night.contenders().unwrap(), "anna ben");
    night.send(Input::GoalChosen(Some(3)));
    assert_eq!(night.contenders(), None);
    night.roll(false);
    assert_eq!(night.contenders().unwrap(), "anna ben cleo");
}

#[test]
fn closed_night_ignores_later_goals_and_transfers() {
    let mut night = Night::with_goal(1);
    night.member("anna").has_bet = true;
    night.member("anna").received = Some(20);
    night.roll(false);
    night.member("anna").received = None;
    night.roll(true);
    night.member("anna").received = Some(70);
    night.send(Input::GoalChosen(None));
    assert_eq!(night.contenders().unwrap(), "anna");
    assert_eq!(night.director.tonight.results.received[&id("anna")], 20);

    let mut night = Night::closed([500; 3]);
    night.send(Input::GoalChosen(Some(1)));
    assert_eq!(night.contenders(), None);
}

#[test]
fn equal_chips_are_paid_once_on_arrival_whatever_was_given_away() {
    let mut night = Night::closed([900, 300, 0]);
    night.send(Input::RematchChosen { equal_chips: true });
    night.begin_in_lobby();
    night.member("ben").chips = 0;
    for player in ["anna", "ben", "stranger"] {
        night.seat(player);
    }
    night.member("stranger");
    let backup = night.scene.clone();
    assert_eq!(night.tick(), [top_up("ben", 600)]);
    night.restart();
    assert_eq!(night.tick(), NOTHING);
    night.scene = backup;
    assert_eq!(night.tick(), [top_up("ben", 600)]);
    *night.member("dan") =
        Member { takes_part: true, bought_in: 500, chips: 500, ..*night.member("cleo") };
    assert_eq!(night.send(Input::StartChosen), [top_up("dan", 400), Action::Resume]);

    for player in ["anna", "ben", "dan"] {
        night.member(player).wants_rebuy = true;
        assert_eq!(night.tick(), NOTHING, "{player} has one re-buy");
        night.member(player).bought_in += 500;
        assert_eq!(night.tick(), [Action::DeclineRebuy(id(player))]);
    }
    night.begin_in_lobby();
    night.seat("cleo");
    assert_eq!(night.tick(), NOTHING, "the choice was for one night");
}

#[test]
fn equal_chips_that_the_host_cannot_afford_are_refused() {
    let mut night = Night::closed([3_000, 0, 0]);
    let before = night.director.clone();
    let refusal = night
        .director
        .handle(&night.scene, Input::RematchChosen { equal_chips: true })
        .unwrap_err();
    assert_eq!(refusal, ChoiceError::TooFewChips { level: 3_000, cost: 6_000 });
    assert_eq!(night.director, before);
}

#[test]
fn transfers_after_the_close_earn_no_top_up_and_show_in_the_rematch() {
    for equal_chips in [true, false] {
        let mut night = Night::closed([500; 3]);
        night.member("ben").chips = 0;
        night.member("cleo").chips = 1_000;
        night.send(Input::RematchChosen { equal_chips });
        night.begin_in_lobby();
        for player in PLAYERS {
            night.seat(player);
            night.member(player).received = Some(0);
        }
        assert_eq!(night.tick(), NOTHING);
        let received = night.director.tonight.results.received.clone();
        assert_eq!(received, [(id("cleo"), 500)].into());
    }
}

#[test]
fn last_hand_of_the_host_closes_the_places_of_a_contest() {
    for (rolls, contenders) in [(Some(4), Some("anna")), (None, None)] {
        let mut night = Night::new(Settings { rolls, ..Settings::default() });
        night.member("anna").has_bet = true;
        night.table().is_last_hand = true;
        for _ in 0..4 {
            night.roll(false);
            night.member("ben").has_bet = true;
            assert_eq!(night.contenders().as_deref(), contenders);
        }
        night.table().is_last_hand = false;
        night.tick();
        assert_eq!(night.contenders(), None);
    }
}
