//! Hosted tables, driven as the chain drives them.

mod expected_value;

use alloc::vec;
use alloc::vec::Vec;

use super::super::model::{TICKET, moment};
use super::TableEvent::{Abandoned, Away, Back, Closed, LastHandOver, Resumed, Returned};
use super::*;
use crate::craps::Ratio;
use crate::wire::{decode, encode};

const ANNA: Player = Player([1; 32]);
const BERT: Player = Player([2; 32]);
const OWNER: Player = Player([9; 32]);
const BANK: Chips = Chips(1_000_000);
const MINUTE: u64 = 60_000;

/// A hosted table at which Anna shoots and Bert sits.
struct Game {
    table: Table,
    at: Moment,
}

type Events = Result<Vec<TableEvent>, TableError>;

fn bet(name: &str) -> Bet {
    name.parse().unwrap()
}

fn returned(player: Player, name: &str, chips: u64) -> TableEvent {
    Returned { player, bet: bet(name), chips: Chips(chips) }
}

const fn unseated(player: Player, why: Unseated) -> TableEvent {
    TableEvent::Unseated { player, why }
}

impl Game {
    fn new() -> Self {
        Self::with(Rules::default())
    }

    fn with(rules: Rules) -> Self {
        let at = moment(0, 0);
        let mut game = Self { table: Table::open(rules, OWNER, BANK, at).unwrap(), at };
        game.table.host(at);
        for player in [ANNA, BERT] {
            game.sit(player).unwrap();
        }
        game
    }

    fn act<T>(
        &mut self,
        player: Player,
        action: impl FnOnce(&mut Table, Round, Moment) -> Result<T, TableError>,
    ) -> Events {
        let round = self.table.round();
        action(&mut self.table, round, self.at)?;
        let back = self.table.attend(player, self.at);
        Ok(back.into_iter().chain(self.table.upkeep(self.at, Timeouts::RULES)).collect())
    }

    fn sit(&mut self, player: Player) -> Events {
        self.act(player, |table, _, _| table.sit(player))
    }

    fn try_bet(&mut self, player: Player, bet: Bet, chips: u64) -> Events {
        self.act(player, |table, round, at| table.bet(player, round, bet, Chips(chips), at))
    }

    fn bet(&mut self, player: Player, name: &str, chips: u64) {
        self.try_bet(player, bet(name), chips).unwrap();
    }

    fn call(&mut self, player: Player, bet: Bet, on: bool) -> Events {
        self.act(player, |table, round, _| table.set_working(player, round, bet, on))
    }

    fn pause(&mut self, paused: bool) -> Events {
        self.act(OWNER, |table, _, at| table.set_paused(paused, at, Timeouts::RULES))
    }

    fn remove(&mut self, player: Player) -> Vec<TableEvent> {
        self.table.set_removed(player, true);
        self.table.upkeep(self.at, Timeouts::RULES)
    }

    fn close(&mut self) -> Vec<TableEvent> {
        self.table.begin_closing();
        self.table.upkeep(self.at, Timeouts::RULES)
    }

    /// Lets time pass, with a block every 10 seconds.
    fn wait(&mut self, millis: u64) -> Vec<TableEvent> {
        self.at = moment(self.at.height.0 + millis / 10_000, self.at.time.0 + millis);
        self.table.upkeep(self.at, Timeouts::RULES)
    }

    /// The shooter rolls at the end of the betting window.
    fn roll(&mut self) {
        self.wait(20_000);
        let shooter = self.table.shooter().unwrap();
        self.act(shooter, |table, round, at| table.roll(Some(shooter), round, at, TICKET)).unwrap();
    }

    fn settle(&mut self, first: u8, second: u8) -> Vec<TableEvent> {
        self.table.settle_with_upkeep(Dice::new(first, second).unwrap(), self.at, Timeouts::RULES).1
    }

    fn throw(&mut self, first: u8, second: u8) -> Vec<TableEvent> {
        self.roll();
        self.settle(first, second)
    }

    /// The house rolls at its deadline.
    fn house_rolls(&mut self) {
        let left = self.table.deadline().unwrap().0.saturating_sub(self.at.time.0);
        self.at = moment(self.at.height.0 + 2, self.at.time.0 + left);
        self.table.roll(None, self.table.round(), self.at, TICKET).unwrap();
    }

    fn house_throws(&mut self, first: u8, second: u8) -> Vec<TableEvent> {
        self.house_rolls();
        self.settle(first, second)
    }

    /// Anna bets 10 on pass, and sets the point 4.
    fn with_point(mut self) -> Self {
        self.bet(ANNA, "pass", 10);
        self.throw(2, 2);
        self
    }
}

#[test]
fn an_early_roll_waits_for_a_player_without_bets_also_on_an_empty_layout() {
    let mut game = Game::new();
    game.bet(ANNA, "dont_pass", 10);
    let open = |until| Some(TableError::BettingOpen { until });
    assert_eq!(game.table.roll_refusal(Some(ANNA), game.at), open(moment(2, 20_000)));
    assert_eq!(Vec::from_iter(game.table.waiting_for()), [BERT]);
    game.act(BERT, |table, round, _| table.ready(BERT, round)).unwrap();
    assert_eq!(game.table.roll_refusal(Some(ANNA), game.at), None);

    game.throw(2, 2);
    game.act(ANNA, |table, round, _| table.take_down(ANNA, round, Bet::DontPass, None)).unwrap();
    assert_eq!(game.table.roll_refusal(Some(ANNA), game.at), open(moment(4, 40_000)));
    assert_eq!(game.table.betting_until(), Some(moment(4, 40_000)));
}

#[test]
fn timed_out_shooter_is_skipped_until_sitting_again() {
    let mut game = Game::new().with_point();
    assert_eq!(game.house_throws(3, 3), [Away { player: ANNA }]);
    assert_eq!((game.table.shooter(), game.table.waiting_for().count()), (Some(BERT), 0));
    let passed = game.act(BERT, |table, round, at| table.pass_dice(BERT, round, at));
    assert_eq!(passed, Err(TableError::NobodyElse));
    game.throw(3, 4);
    assert_eq!(game.table.shooter(), Some(BERT));
    assert_eq!(game.sit(ANNA), Ok(vec![Back { player: ANNA }]));
    assert_eq!(game.sit(ANNA), Err(TableError::AlreadySeated));
}

#[test]
fn house_rolls_while_all_are_away_and_first_back_shoots() {
    let mut game = Game::new().with_point();
    game.house_throws(3, 3);
    assert_eq!(game.house_throws(3, 3), [Away { player: BERT }]);
    assert_eq!(game.table.deadline(), Some(game.at.time.plus_millis(MINUTE)));
    assert_eq!(game.table.shooter(), Some(BERT));
    game.sit(ANNA).unwrap();
    assert_eq!(game.table.shooter(), Some(ANNA));
}

#[test]
fn a_silent_player_is_away_after_five_rolls_and_keeps_the_seat_longer_with_a_bet() {
    // The rolls take 20 s each, and Bert's last action is just before the first.
    for (has_bet, last_roll) in [(false, 30), (true, 90)] {
        let mut game = Game::new().with_point();
        game.act(BERT, |table, round, _| table.ready(BERT, round)).unwrap();
        if has_bet {
            game.bet(BERT, "place:6", 6);
        }
        let mut events = Vec::new();
        for roll in 1..=last_roll {
            let mut now = game.wait(20_000);
            now.extend(
                game.act(ANNA, |it, round, at| it.roll(Some(ANNA), round, at, TICKET)).unwrap(),
            );
            now.extend(game.settle(1, 1));
            events.extend(now.into_iter().map(|event| (roll, event)));
        }
        let mut expected =
            vec![(5, Away { player: BERT }), (last_roll, unseated(BERT, Unseated::Absent))];
        expected.extend(has_bet.then(|| (last_roll, returned(BERT, "place:6", 6))));
        assert_eq!(events, expected);
        assert_eq!(game.sit(BERT), Ok(vec![]));
    }
}

#[test]
fn a_jump_of_block_time_expires_nothing_but_a_day_of_blocks_closes_the_table() {
    let mut game = Game::new();
    assert_eq!(game.table.upkeep(moment(2, 7 * 24 * 60 * MINUTE), Timeouts::RULES), []);
    game.pause(true).unwrap();
    assert_eq!(game.wait(24 * 60 * MINUTE - 1), []);
    let [anna, bert] = [ANNA, BERT].map(|player| unseated(player, Unseated::Closing));
    assert_eq!(game.wait(1), [Abandoned, anna, bert, Closed { owner: OWNER, bank: BANK }]);
}

#[test]
fn a_bet_that_is_off_lapses_even_if_it_is_called_on_and_off_again() {
    let mut game = Game::new();
    game.bet(BERT, "hard:6", 100);
    for _ in 0..3 {
        game.wait(if game.table.is_asleep() { 4 * MINUTE } else { 0 });
        game.call(BERT, bet("hard:6"), true).unwrap();
        game.call(BERT, bet("hard:6"), false).unwrap();
    }
    game.wait(7 * MINUTE - 1);
    assert_eq!(game.wait(1), [returned(BERT, "hard:6", 100)]);
}

#[test]
fn one_players_bets_that_are_off_reserve_at_most_a_tenth_of_the_bank() {
    let mut game = Game::new();
    game.table.draw(OWNER, Chips(BANK.0 - 1_009)).unwrap();
    let (place, buy) = (bet("place:6"), bet("buy:4"));
    let refused = Err(TableError::TooMuchOff { limit: Chips(100) });
    // A bet that is off only because of the come-out does not count.
    game.bet(BERT, "place:8", 300);
    assert_eq!(game.call(BERT, bet("place:8"), false), refused);
    // These win 70 and, before the vig, 30.
    game.bet(BERT, "place:6", 60);
    game.bet(BERT, "buy:4", 16);
    game.call(BERT, place, false).unwrap();
    assert_eq!(game.call(BERT, buy, false), refused);
    game.table.take_down(BERT, game.table.round(), buy, Some(Chips(6))).unwrap();
    game.call(BERT, buy, false).unwrap();
    assert_eq!(game.table.choice_of(BERT, buy, BANK).unwrap().maximum, Chips(5));
    game.bet(BERT, "buy:4", 5);
    let full = game.table.clone();
    assert_eq!((game.try_bet(BERT, buy, 1), &game.table), (refused, &full));
    let uncovered = game.try_bet(BERT, place, 600);
    assert!(matches!(uncovered, Err(TableError::BankCannotCover { .. })), "{uncovered:?}");

    game.bet(ANNA, "place:6", 84);
    game.call(ANNA, place, false).unwrap();

    // A smaller bank prevents only further calls off.
    game.table.draw(OWNER, Chips(310)).unwrap();
    assert_eq!(game.call(BERT, place, false), Err(TableError::TooMuchOff { limit: Chips(69) }));
    game.bet(BERT, "place:8", 6);
    game.call(BERT, buy, true).unwrap();
    game.table.take_down(BERT, game.table.round(), place, Some(Chips(6))).unwrap();

    game.table.hand.hosting = None;
    game.table.set_working(BERT, game.table.round(), bet("place:8"), false).unwrap();
}

#[test]
fn closing_returns_fair_bets_and_plays_out_contracts_and_dont_bets_at_once() {
    let mut game = Game::new();
    game.bet(BERT, "dont_pass", 10);
    game.bet(BERT, "small", 1);
    let mut game = game.with_point();
    game.bet(ANNA, "odds:pass", 30);
    game.bet(BERT, "field", 5);
    let [anna, bert] = [ANNA, BERT].map(|player| unseated(player, Unseated::Closing));
    let expected = [anna, returned(ANNA, "odds:pass", 30), bert, returned(BERT, "field", 5)];
    assert_eq!(game.close(), expected);
    assert!(game.table.system_roll_due(game.at));
    let closing = Err(TableError::Closing);
    assert_eq!([game.sit(ANNA), game.try_bet(ANNA, Bet::Field, 5)], [closing.clone(), closing]);
    assert_eq!(
        (game.pause(true), game.table.fund(BANK)),
        (Err(TableError::Closing), Err(TableError::Closing))
    );
    assert_eq!(game.house_throws(3, 4), [Closed { owner: OWNER, bank: Chips(BANK.0 + 1) }]);
}

#[test]
fn a_bet_that_favours_a_removed_player_is_called_on_and_comes_down_after_its_win() {
    let mut rules = Rules { allow_player_edge: true, ..Rules::default() };
    rules.place.six_eight = Ratio::to(2, 1);
    let mut game = Game::with(rules).with_point();
    game.bet(BERT, "place:6", 6);
    game.call(BERT, bet("place:6"), false).unwrap();
    assert_eq!(game.remove(BERT), [unseated(BERT, Unseated::Removed)]);
    assert_eq!(game.call(BERT, bet("place:6"), false), Err(TableError::Removed));
    assert_eq!(game.throw(3, 3), [returned(BERT, "place:6", 6)]);
    assert_eq!((game.table.seats().len(), game.table.bank()), (1, Chips(BANK.0 - 12)));
    assert_eq!(game.sit(BERT), Err(TableError::Removed));
    game.table.set_removed(BERT, false);
    assert_eq!(game.sit(BERT), Ok(vec![]));
}

#[test]
fn requests_during_a_roll_wait_for_its_settlement() {
    let mut game = Game::new().with_point();
    game.bet(BERT, "place:6", 6);
    game.roll();
    let layout = game.table.layout.clone();
    assert_eq!((game.remove(BERT), game.pause(true)), (vec![], Ok(vec![])));
    assert_eq!((game.wait(60 * MINUTE), &game.table.layout), (vec![], &layout));
    assert_eq!(
        game.settle(3, 3),
        [unseated(BERT, Unseated::Removed), returned(BERT, "place:6", 6)]
    );
    assert_eq!((game.table.is_paused(), game.table.bank()), (true, Chips(BANK.0 - 7)));
}

#[test]
fn pauses_hold_a_contract_bet_for_an_hour_per_round_and_cost_no_seat() {
    let mut game = Game::new().with_point();
    game.pause(true).unwrap();
    assert_eq!(game.table.deadline(), None);
    assert_eq!(game.table.roll_refusal(Some(ANNA), game.at), Some(TableError::Paused));
    assert_eq!(game.try_bet(ANNA, Bet::Field, 5), Err(TableError::Paused));
    assert_eq!(game.wait(59 * MINUTE), []);
    assert_eq!((game.pause(false), game.pause(true)), (Ok(vec![]), Ok(vec![])));
    assert_eq!(game.wait(MINUTE), [Resumed]);
    assert_eq!(game.table.deadline(), Some(game.at.time.plus_millis(MINUTE)));
    assert_eq!(game.pause(true), Err(TableError::PauseUsedUp));
    game.throw(3, 3);
    assert_eq!(game.pause(true), Ok(vec![]));
}

#[test]
fn last_hand_ends_on_seven_out_or_deserted_table() {
    let call = |game: &mut Game| game.act(OWNER, |table, _, _| table.set_last_hand(true)).unwrap();
    let [anna, bert] = [ANNA, BERT].map(|player| unseated(player, Unseated::Closing));
    let over = |bank| [LastHandOver, anna, bert, Closed { owner: OWNER, bank: Chips(bank) }];
    assert_eq!(call(&mut Game::new()), over(BANK.0));

    let mut game = Game::new().with_point();
    assert_eq!((call(&mut game), game.throw(2, 2)), (vec![], vec![]));
    let mut deserted = Game { table: game.table.clone(), at: game.at };
    assert_eq!(game.with_point().throw(3, 4), over(BANK.0));
    assert_eq!(deserted.wait(5 * MINUTE)[2..], over(BANK.0 - 10));
}

#[test]
fn the_owner_cannot_draw_the_cover_for_full_odds_not_even_during_the_roll() {
    let mut game = Game::new();
    game.bet(ANNA, "pass", 10);
    game.roll();
    assert_eq!(game.table.draw(OWNER, BANK), Ok(Chips::ZERO));
    game.settle(2, 2);
    // The flat bet wins 10, and three times odds on the 4 win 60.
    assert_eq!(game.table.bank(), Chips(70));
    assert_eq!(game.table.draw(OWNER, Chips(1)), Err(TableError::Reserved { free: Chips::ZERO }));
    game.bet(ANNA, "odds:pass", 30);
    game.table.fund(Chips(5)).unwrap();
    assert_eq!(game.table.drawable(), Chips(5));
}

#[test]
fn a_closing_table_keeps_the_reserve_for_odds_that_are_up() {
    let mut game = Game::new();
    game.bet(ANNA, "pass", 10);
    game.roll();
    game.settle(2, 2);
    game.bet(ANNA, "odds:pass", 10);
    game.roll();
    game.table.begin_closing();
    assert_eq!(game.table.draw(OWNER, BANK), Ok(Chips::ZERO));
    game.table.settle(Dice::new(6, 4).unwrap(), game.at);
    // The flat bet wins 10, and the odds on the 4 win 20.
    assert_eq!((game.table.bank(), game.table.reserve()), (Chips(30), Chips(30)));
}

#[test]
fn a_full_list_drops_its_oldest_player_and_survives_encoding() {
    let mut table = Game::new().table;
    let players = Vec::from_iter((0..=Table::LISTED as u8).map(|index| Player([index; 32])));
    players.iter().for_each(|player| table.set_muted(*player, true));
    assert_eq!(table.muted(), &players[1..]);
    assert_eq!(decode(&encode(&table), 1 << 16), Ok(table));
}

#[test]
fn removing_a_player_does_not_free_the_cover_for_odds() {
    let mut game = Game::new().with_point();
    let drawable = game.table.drawable();
    game.remove(ANNA);
    assert_eq!(game.table.drawable(), drawable);
}

#[test]
fn removed_player_frees_seat_with_last_take_down() {
    let mut game = Game::new();
    game.bet(BERT, "dont_pass", 10);
    let mut game = game.with_point();
    game.remove(BERT);
    assert_eq!(game.table.seats().len(), 2);
    game.act(BERT, |table, round, _| table.take_down(BERT, round, Bet::DontPass, None)).unwrap();
    assert_eq!(game.table.seats().len(), 1);
}

#[test]
fn player_seated_during_a_house_roll_is_not_away() {
    let mut game = Game::new().with_point();
    game.remove(ANNA);
    game.act(BERT, |table, _, at| table.stand(BERT, at)).unwrap();
    game.table.roll(None, game.table.round(), game.at, TICKET).unwrap();
    game.sit(BERT).unwrap();
    assert_eq!(game.settle(3, 3), []);
    assert!(!game.table.is_away(BERT));
}
