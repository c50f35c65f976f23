//! The call of a roll, and each player's winnings.

use std::format;
use std::string::{String, ToString};
use std::vec::Vec;

use super::super::{Call, RollResult, VigWhen};
use super::{ANNA, BERT, Game};

/// Throws, and puts Anna's result into words.
fn result(game: &mut Game, first: u8, second: u8) -> (String, Vec<String>, i64) {
    let settlement = game.settle(first, second);
    let result = RollResult::of(&settlement, game.table.rules(), ANNA);
    let bets = result.bets.iter().map(|it| format!("{} {:+}", it.bet, it.net)).collect();
    (result.words, bets, result.net)
}

#[test]
fn a_seven_out_takes_the_line_the_odds_and_the_place_bets() {
    let mut game = Game::new();
    game.bet("pass", 10);
    assert_eq!(result(&mut game, 3, 3).0, "Six the hard way, mark the point");
    game.bet("odds:pass", 20).bet("place:8", 24);
    let (words, bets, net) = result(&mut game, 5, 2);
    assert_eq!(words, "Seven out, line away");
    assert_eq!(bets, ["pass -10", "odds:pass -20", "place:8 -24"]);
    assert_eq!(net, -54);
}

#[test]
fn reported_win_excludes_the_stake() {
    let mut game = Game::new();
    game.bet("pass", 10).settle(4, 4);
    game.bet("odds:pass", 10).bet("place:6", 12).bet("field", 5);
    let (words, bets, net) = result(&mut game, 4, 2);
    assert_eq!((words.as_str(), net), ("Easy six", 9));
    assert_eq!(bets, ["field -5", "place:6 +14"]);
    let (words, bets, net) = result(&mut game, 5, 3);
    assert_eq!((words.as_str(), net), ("Easy eight, front line winner", 22));
    assert_eq!(bets, ["pass +10", "odds:pass +12"]);
}

#[test]
fn a_commission_paid_up_front_is_lost_with_the_stake() {
    let mut game = Game::with(|rules| rules.vig.when = VigWhen::Upfront);
    game.point(4, 2).bet("buy:4", 20);
    assert_eq!(game.table.price(ANNA, super::bet("buy:10"), super::Chips(20)).unwrap().0, 21);
    assert_eq!(result(&mut game, 3, 4).1, ["buy:4 -21"]);
}

#[test]
fn a_bet_that_travels_is_neither_won_nor_lost() {
    let mut game = Game::new();
    game.point(4, 2).bet("come", 5);
    let settlement = game.settle(4, 5);
    let anna = RollResult::of(&settlement, game.table.rules(), ANNA);
    let moved: Vec<String> = anna.moved.iter().map(|it| format!("{} {}", it.from, it.to)).collect();
    assert_eq!((anna.net, anna.bets.len(), moved), (0, 0, ["come come:9".to_string()].into()));
    let bert = RollResult::of(&settlement, game.table.rules(), BERT);
    assert!(bert.moved.is_empty(), "Anna's bets are not Bert's");
}

#[test]
fn every_roll_has_its_call() {
    let mut game = Game::new();
    let mut call = |first, second| {
        game.bet("any7", 1);
        let settlement = game.settle(first, second);
        let call = Call::of(&settlement);
        (call, call.words(settlement.dice))
    };
    for (dice, expected, words) in [
        ((1, 1), Call::Craps, "Craps two, line away"),
        ((6, 5), Call::Natural, "Yo-leven, front line winner"),
        ((3, 4), Call::Natural, "Winner seven, front line winner"),
        ((5, 4), Call::PointSet, "Nine, mark the point"),
        ((6, 6), Call::PointStays, "Craps twelve"),
        ((5, 5), Call::PointStays, "Ten the hard way"),
        ((6, 3), Call::PointMade, "Nine, front line winner"),
        ((1, 3), Call::PointSet, "Easy four, mark the point"),
        ((1, 6), Call::SevenOut, "Seven out, line away"),
    ] {
        assert_eq!(call(dice.0, dice.1), (expected, words.into()));
    }
}
