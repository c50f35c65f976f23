//! The director against a model of a table, without a node.

mod contest;
mod tournament;

use alloc::format;
use alloc::string::{String, ToString as _};

use proptest::prelude::*;

use super::*;
use crate::craps::Rules;
use crate::night::fair_rules;

const FIRST_ROUND: u64 = 7;
const PLAYERS: [&str; 3] = ["anna", "ben", "cleo"];
const NOTHING: [Action; 0] = [];

/// Returns a key that starts with the name.
fn id(name: &str) -> PeerId {
    PeerId(core::array::from_fn(|index| name.as_bytes().get(index).copied().unwrap_or(0)))
}

fn names(keys: impl IntoIterator<Item = PeerId>) -> Vec<String> {
    let name = |key: PeerId| String::from_utf8_lossy(&key.0).replace('\0', "");
    keys.into_iter().map(name).collect()
}

/// Returns a table for a tournament, before its first roll.
fn fair_table() -> Table {
    Table { round: 1, rules: fair_rules(Rules::default(), 500), ..Table::default() }
}

/// A night at which [`PLAYERS`] sit on pages, each with one buy-in of 500.
struct Night {
    director: Director,
    options: Settings,
    scene: Scene,
    /// Whether the shooter has rolled since the last seven-out.
    is_mid_hand: bool,
}

impl Night {
    fn new(options: Settings) -> Self {
        let seat = Seat { is_page: Some(true), ..Seat::default() };
        let member = Member { takes_part: true, bought_in: 500, ..Member::default() };
        let seats = PLAYERS.map(|name| (id(name), seat)).into();
        let table = match options.tournament {
            Some(_) => fair_table(),
            None => Table { round: FIRST_ROUND, ..Table::default() },
        };
        let scene = Scene {
            now_ms: 1_000,
            started_ms: 1_000,
            buy_in: 500,
            link_buy_in: 500,
            host_chips: 10_000,
            table: Some(Table { seats, ..table }),
            members: PLAYERS.map(|name| (id(name), member)).into(),
            bots: [id("bot")].into(),
            ..Scene::default()
        };
        let mut night = Self { director: Director::default(), options, scene, is_mid_hand: false };
        night.restart();
        night.tick();
        night
    }

    fn with_goal(rolls: u32) -> Self {
        Self::new(Settings { rolls: Some(rolls), ..Settings::default() })
    }

    /// Returns a night at which only Anna has bets, and is away.
    fn resting() -> Self {
        let mut night = Self::new(Settings::default());
        *night.seat("anna") = Seat { is_away: true, has_bets: true, ..Seat::default() };
        assert_eq!(night.tick(), [Action::Pause]);
        night
    }

    fn restart(&mut self) {
        self.director =
            serde_json::from_str(&serde_json::to_string(&self.director).unwrap()).unwrap();
        self.director.start(self.options, self.scene.started_ms);
    }

    /// Takes one step and executes its actions, then steps until there are no more.
    fn send(&mut self, input: Input) -> Vec<Action> {
        let mut actions = self.director.handle(&self.scene, input).unwrap();
        actions.iter().for_each(|action| self.execute(action));
        if !actions.is_empty() {
            actions.extend(self.tick());
        }
        actions
    }

    fn tick(&mut self) -> Vec<Action> {
        self.send(Input::Tick)
    }

    fn note_host_pause(&mut self) -> Vec<Action> {
        self.director.note_host_pause(self.scene.now_ms);
        self.tick()
    }

    fn wait(&mut self, ms: u64) -> Vec<Action> {
        self.scene.now_ms += ms;
        self.tick()
    }

    fn ask_for_break(&mut self, player: &str) -> Vec<Action> {
        self.send(Input::BreakRequested(id(player)))
    }

    fn say_back(&mut self, player: &str) -> Vec<Action> {
        self.send(Input::PlayRequested(id(player)))
    }

    fn execute(&mut self, action: &Action) {
        match action {
            Action::CallLastHand if !self.is_mid_hand => self.scene.table = None,
            Action::CallLastHand => self.table().is_last_hand = true,
            Action::CancelLastHand => self.table().is_last_hand = false,
            Action::Close => self.scene.table = None,
            Action::Unseat(player) => self.table().seats.retain(|key, _| key != player),
            Action::Ban(player) => {
                self.table().seats.remove(player);
                self.table().removed.insert(*player);
            }
            Action::Readmit(player) => self.table().removed.retain(|key| key != player),
            Action::RequireApproval(is_needed) => self.scene.link_needs_approval = Some(*is_needed),
            Action::Pause => self.table().is_paused = true,
            Action::Resume => self.table().is_paused = false,
            Action::RestartBetting => {
                // The block comes five seconds before the end, even if its time is ahead.
                let block_ms = self.table().betting_ends_ms.unwrap() - 5_000;
                self.scene.block_ms = block_ms;
                self.table().betting_ends_ms = Some(block_ms + self.table().rules.window_ms);
            }
            Action::DeclineRebuy(player) => {
                self.scene.members.get_mut(player).unwrap().wants_rebuy = false
            }
            Action::TopUp { player, amount } => {
                let member = self.scene.members.get_mut(player).unwrap();
                member.bought_in += amount;
                member.chips += amount;
            }
        }
    }

    /// Rolls a seven or a point number.
    fn roll(&mut self, is_seven: bool) -> Vec<Action> {
        let table = self.table();
        let is_seven_out = is_seven && table.has_point;
        let closes = is_seven_out && table.is_last_hand;
        table.round += 1;
        table.has_point = !is_seven && !table.has_point;
        self.is_mid_hand = !is_seven_out;
        self.scene.table.take_if(|_| closes);
        self.tick()
    }

    fn table(&mut self) -> &mut Table {
        self.scene.table.as_mut().unwrap()
    }

    fn seat(&mut self, player: &str) -> &mut Seat {
        self.table().seats.entry(id(player)).or_default()
    }

    fn member(&mut self, player: &str) -> &mut Member {
        self.scene.members.entry(id(player)).or_default()
    }

    fn hold(&self) -> Option<HoldKind> {
        self.director.plan(&self.scene).hold.map(|hold| hold.kind)
    }
}

#[test]
fn a_break_ends_on_time_after_the_clock_is_set_back() {
    let mut night = Night::new(Settings::default());
    night.wait(100 * REST_MS);
    assert_eq!(night.ask_for_break("anna"), [Action::Pause]);
    night.scene.now_ms = 0;
    night.tick();
    assert_eq!(night.wait(BREAK_MS - 1), NOTHING);
    assert_eq!(night.wait(1), [Action::Resume]);
    night.roll(false);
    night.wait(BREAK_INTERVAL_MS - BREAK_MS);
    assert_eq!(night.ask_for_break("anna"), [Action::Pause]);
}

#[test]
fn last_hand_is_called_before_a_last_roll_that_can_be_a_seven_out() {
    let mut night = Night::with_goal(2);
    assert_eq!(night.roll(false), [Action::CallLastHand]);
    let mut night = Night::with_goal(2);
    assert_eq!(night.roll(true), NOTHING);
    assert_eq!(night.roll(true), [Action::CallLastHand]);
}

#[test]
fn cancelling_the_last_hand_drops_the_goal_also_after_a_restart() {
    let mut night = Night::with_goal(1);
    assert_eq!(night.roll(false), [Action::CallLastHand]);
    night.table().is_last_hand = false;
    assert_eq!(night.tick(), NOTHING);
    night.restart();
    assert_eq!((night.tick(), night.director.settings().rolls), (vec![], None));
}

#[test]
fn later_goal_cancels_only_a_last_hand_that_a_goal_has_called() {
    let mut night = Night::with_goal(1);
    night.roll(false);
    let refusal = night.director.handle(&night.scene, Input::GoalChosen(Some(1))).unwrap_err();
    assert_eq!(
        refusal.to_string(),
        "this night has had 1 roll: choose more, or call the last hand"
    );
    assert_eq!(night.send(Input::GoalChosen(Some(10))), [Action::CancelLastHand]);
    night.table().is_last_hand = true;
    assert_eq!(night.send(Input::GoalChosen(Some(20))), NOTHING);
}

#[test]
fn choices_out_of_range_change_nothing() {
    let mut night = Night::with_goal(5);
    let before = night.director.clone();
    for input in [
        Input::GoalChosen(Some(0)),
        Input::GoalChosen(Some(10_001)),
        Input::RebuysChosen(Some(101)),
        Input::BotsChosen(9),
    ] {
        let refusal = night.director.handle(&night.scene, input).unwrap_err();
        assert!(matches!(refusal, ChoiceError::OutOfRange { .. }));
        assert_eq!(night.director, before);
    }
}

#[test]
fn restart_keeps_choices_unless_an_option_has_changed_or_the_night_is_new() {
    let mut night = Night::with_goal(20);
    night.send(Input::GoalChosen(Some(30)));
    night.send(Input::BotsChosen(2));
    let mut restart = |rolls, started_ms| {
        night.director.start(Settings { rolls, ..Settings::default() }, started_ms);
        let Settings { rolls, bots, .. } = night.director.settings();
        (rolls, bots)
    };
    assert_eq!(restart(Some(20), 1_000), (Some(30), 2));
    assert_eq!(restart(None, 1_000), (Some(30), 2));
    assert_eq!(restart(Some(40), 1_000), (Some(40), 2));
    assert_eq!(restart(None, 2_000), (None, 0));
}

#[test]
fn rebuy_is_declined_only_beyond_the_limit() {
    let mut night = Night::new(Settings { rebuys: Some(1), ..Settings::default() });
    for (player, bought_in) in [("anna", 0), ("ben", 500), ("cleo", 1_000)] {
        *night.member(player) = Member { bought_in, wants_rebuy: true, ..Member::default() };
    }
    assert_eq!(night.tick(), [Action::DeclineRebuy(id("cleo"))]);
    assert_eq!(night.send(Input::RebuysChosen(Some(0))), [Action::DeclineRebuy(id("ben"))]);
}

#[test]
fn break_is_limited_per_roll_per_player_and_in_length() {
    let mut night = Night::new(Settings::default());
    assert_eq!(night.ask_for_break("stranger"), NOTHING);
    assert_eq!(night.ask_for_break("anna"), [Action::Pause]);
    assert_eq!(night.say_back("stranger"), NOTHING);
    assert_eq!(night.say_back("ben"), [Action::Resume]);
    assert_eq!(night.ask_for_break("ben"), NOTHING);
    night.roll(true);
    assert_eq!(night.ask_for_break("anna"), NOTHING);
    assert_eq!(night.ask_for_break("ben"), [Action::Pause]);
    assert_eq!(night.wait(BREAK_MS - 1), NOTHING);
    assert_eq!(night.wait(1), [Action::Resume]);
    night.roll(true);
    night.wait(BREAK_INTERVAL_MS - BREAK_MS);
    assert_eq!(night.ask_for_break("anna"), [Action::Pause]);
}

#[test]
fn pause_of_the_host_outlasts_a_break() {
    let mut night = Night::new(Settings::default());
    night.ask_for_break("anna");
    night.note_host_pause();
    assert_eq!((night.say_back("anna"), night.wait(BREAK_MS)), (vec![], vec![]));
}

#[test]
fn rest_needs_everybody_with_bets_away_ignores_bots_and_ends_when_one_returns() {
    let mut night = Night::new(Settings::default());
    night.seat("bot").has_bets = true;
    *night.seat("anna") = Seat { is_away: true, has_bets: true, ..Seat::default() };
    night.seat("ben").has_bets = true;
    assert_eq!(night.tick(), NOTHING);
    night.seat("ben").is_away = true;
    assert_eq!((night.tick(), night.hold()), (vec![Action::Pause], Some(HoldKind::Rest)));
    night.seat("anna").is_away = false;
    assert_eq!(night.tick(), [Action::Resume]);
    night.seat("anna").is_away = true;
    assert_eq!(night.tick(), [Action::Pause]);
}

#[test]
fn rest_is_waived_after_three_refused_pauses() {
    let mut night = Night::new(Settings::default());
    *night.seat("anna") = Seat { is_away: true, has_bets: true, ..Seat::default() };
    let steps = [(); 5].map(|()| night.director.handle(&night.scene, Input::Tick).unwrap());
    assert_eq!(steps.concat(), [Action::Pause, Action::Pause, Action::Pause]);
}

#[test]
fn rest_ends_when_a_player_moves_from_a_page_to_a_program() {
    let mut night = Night::resting();
    night.seat("anna").is_page = Some(false);
    assert_eq!(night.tick(), [Action::Resume]);
    night.seat("anna").is_page = None;
    assert_eq!(night.tick(), [Action::Pause], "without a link, no program waits");
}

#[test]
fn absent_player_cannot_hold_the_table() {
    let mut night = Night::resting();
    assert_eq!(night.say_back("ben"), [Action::Resume]);
    for has_bets in [true, false] {
        night.seat("ben").has_bets = has_bets;
        assert_eq!(night.roll(false), NOTHING);
    }
    let mut night = Night::resting();
    assert_eq!(night.wait(REST_MS), [Action::Resume]);
    let mut night = Night::resting();
    night.seat("program").is_page = Some(false);
    assert_eq!(night.tick(), [Action::Resume]);
    let mut night = Night::resting();
    night.table().is_last_hand = true;
    assert_eq!(night.tick(), [Action::Resume]);
    let mut night = Night::resting();
    night.table().is_paused = false;
    assert_eq!((night.tick(), night.roll(false)), (vec![], vec![]));
}

#[test]
fn closed_night_keeps_its_players_and_the_next_one_counts_from_its_own_start() {
    let mut night = Night::with_goal(2);
    night.member("anna").has_bet = true;
    night.roll(false);
    night.member("anna").has_bet = false;
    night.roll(true);
    let closed = night.director.tonight.results.clone();
    assert_eq!(closed.bettors, [id("anna")].into());
    assert_eq!(closed.closed, Some(PLAYERS.map(|name| (id(name), 500)).into()));
    *night.member("late") = Member { takes_part: true, bought_in: 500, ..Member::default() };
    night.member("ben").bought_in = 1_000;
    night.tick();
    night.scene.started_ms += 1;
    night.scene.table = Some(Table { round: 1, ..Table::default() });
    night.tick();
    assert_eq!(night.director.results().next(), Some(&closed));
    let (plan, results) = (night.director.plan(&night.scene), &night.director.tonight.results);
    assert_eq!((plan.goal.unwrap().last_round, results.bettors.len()), (2, 0));
    assert_eq!(night.director.season_bettors, closed.bettors);
}

#[test]
fn recovered_results_close_an_earlier_night_but_not_an_open_table() {
    let (mut lost, mut restored) = (Night::with_goal(2), Night::with_goal(2));
    lost.roll(false);
    lost.roll(true);
    let closed = lost.director.tonight.results.clone();
    assert!(closed.closed.is_some());
    restored.director.recover(&lost.director);
    assert!(!restored.director.is_closed());

    restored.scene.started_ms += 1;
    restored.tick();
    restored.director.recover(&lost.director);
    assert_eq!(restored.director.results().next(), Some(&closed));
}

#[test]
fn turning_breaks_off_ends_and_refuses_breaks_but_not_rests() {
    let mut night = Night::new(Settings::default());
    assert_eq!(night.ask_for_break("anna"), [Action::Pause]);
    night.scene.breaks_off = true;
    night.restart();
    assert_eq!(night.tick(), [Action::Resume]);
    night.roll(false);
    assert_eq!(night.ask_for_break("ben"), NOTHING);

    night.scene.breaks_off = false;
    night.restart();
    assert_eq!(night.ask_for_break("ben"), [Action::Pause]);

    let mut night = Night::resting();
    night.scene.breaks_off = true;
    assert_eq!(night.tick(), NOTHING);
}

#[test]
fn state_stored_by_0_5_0_stays_readable() {
    const GOLDEN: &str = concat!(
        r#"{"options":{"rolls":20,"rebuys":null,"bots":0},"#,
        r#""settings":{"rolls":20,"rebuys":null,"bots":0},"#,
        r#""tonight":{"results":{"started_ms":1000,"bettors":[],"closed":null},"first_round":7,"#,
        r#""called_in":null,"hold":{"kind":"break","by":"ben","until_ms":901000},"#,
        r#""is_hold_over":false,"next_break":{"round":8,"players":{"ben":1801000}},"#,
        r#""is_rest_waived":false,"plays_on":null},"#,
        r#""season_bettors":[],"pages":["anna","ben","cleo"],"bots":["bot"],"earlier":[]}"#,
    );
    let mut night = Night::with_goal(20);
    night.ask_for_break("ben");
    let with_key =
        |json: String, name| json.replace(&format!("\"{name}\""), &format!("\"{}\"", id(name)));
    let json = ["anna", "ben", "cleo", "bot"].into_iter().fold(GOLDEN.into(), with_key);
    // That release had no records, colours or first stakes.
    night.director.tonight.first_stakes = FirstStakes::default();
    night.director.tonight.recording = None;
    night.director.tonight.colours.clear();
    assert_eq!(serde_json::from_str::<Director>(&json).unwrap(), night.director);
}

#[derive(Clone, Debug)]
enum Event {
    Roll { is_seven: bool },
    Wait(u64),
    Break(&'static str),
    Back(&'static str),
    Seat { player: &'static str, is_away: bool, has_bets: bool },
    ProgramSits(bool),
    HostPauses(bool),
    Restart,
}

fn event() -> impl Strategy<Value = Event> {
    let player = || prop::sample::select(&PLAYERS[..]);
    prop_oneof![
        6 => any::<bool>().prop_map(|is_seven| Event::Roll { is_seven }),
        2 => (0..REST_MS / 2).prop_map(Event::Wait),
        2 => player().prop_map(Event::Break),
        2 => player().prop_map(Event::Back),
        4 => (player(), any::<bool>(), any::<bool>())
            .prop_map(|(player, is_away, has_bets)| Event::Seat { player, is_away, has_bets }),
        1 => any::<bool>().prop_map(Event::ProgramSits),
        1 => prop::bool::weighted(0.2).prop_map(Event::HostPauses),
        2 => Just(Event::Restart),
    ]
}

proptest! {
    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn night_ends_at_the_first_seven_out_from_its_goal_and_players_cannot_stall_it(
        rolls in 1u32..12,
        events in prop::collection::vec(event(), 0..200),
    ) {
        let mut night = Night::with_goal(rolls);
        let mut is_paused_by_host = false;
        let mut break_rounds = Vec::new();
        let mut held_since_ms = 0;
        for event in events {
            let Table { round, has_point, is_paused, .. } = *night.table();
            let actions = match event {
                Event::Roll { .. } if is_paused => continue,
                Event::Roll { is_seven } => {
                    let actions = night.roll(is_seven);
                    let is_reached = round + 1 - FIRST_ROUND >= u64::from(rolls);
                    let is_closed = night.scene.table.is_none();
                    prop_assert_eq!(is_closed, is_reached && is_seven && has_point);
                    if is_closed {
                        break;
                    }
                    actions
                }
                Event::Wait(ms) => night.wait(ms),
                Event::Break(player) => night.ask_for_break(player),
                Event::Back(player) => night.say_back(player),
                Event::Seat { player, is_away, has_bets } => {
                    *night.seat(player) = Seat { is_away, has_bets, ..Seat::default() };
                    night.tick()
                }
                Event::ProgramSits(sits) => {
                    night.seat("program").is_page = Some(false);
                    night.table().seats.retain(|key, _| sits || *key != id("program"));
                    night.tick()
                }
                Event::HostPauses(pauses) => {
                    is_paused_by_host = pauses;
                    night.table().is_paused = pauses;
                    if pauses { night.note_host_pause() } else { night.tick() }
                }
                Event::Restart => {
                    night.restart();
                    prop_assert_eq!(night.tick(), NOTHING);
                    Vec::new()
                }
            };
            let hold = night.hold();
            if actions.contains(&Action::Pause) {
                held_since_ms = night.scene.now_ms;
                break_rounds.extend((hold == Some(HoldKind::Break)).then_some(round));
            }
            prop_assert!(break_rounds.is_sorted_by(|earlier, later| earlier < later));
            prop_assert_eq!(night.table().is_paused, is_paused_by_host || hold.is_some());
            let held_ms = night.scene.now_ms - held_since_ms;
            match hold {
                Some(HoldKind::Break) => prop_assert!(held_ms < BREAK_MS),
                Some(HoldKind::Rest) => {
                    let seats = &night.table().seats;
                    prop_assert!(held_ms < REST_MS && !seats.contains_key(&id("program")));
                    prop_assert!(seats.values().all(|seat| seat.is_away || !seat.has_bets));
                }
                None => {}
            }
        }
    }
}
