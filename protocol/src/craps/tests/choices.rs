//! The table accepts exactly the bets that it offers.

use std::string::{String, ToString};

use super::super::{BetChoice, Number, TableError, VigWhen};
use super::{ANNA, BERT, Chips, Game, bet};
use crate::collections::SortedMap;

impl Game {
    fn choices(&self, chips: u64) -> SortedMap<String, Result<BetChoice, TableError>> {
        let choices = self.table.choices(ANNA, Chips(chips));
        choices.map(|(bet, choice)| (bet.to_string(), choice)).collect()
    }
}

/// Unit, minimum, maximum and pay.
fn terms(choice: &Result<BetChoice, TableError>) -> (u64, u64, u64, &str) {
    let choice = choice.as_ref().unwrap();
    (choice.unit.0, choice.minimum.0, choice.maximum.0, &choice.pays)
}

#[test]
fn the_come_out_offers_the_line_but_no_odds() {
    let game = Game::new();
    let choices = game.choices(1000);
    assert_eq!(terms(&choices["pass"]), (1, 1, 1000, "1 to 1"));
    assert_eq!(terms(&choices["place:6"]), (6, 6, 996, "7 to 6"));
    assert_eq!(terms(&choices["place:5"]), (5, 5, 1000, "7 to 5"));
    assert_eq!(terms(&choices["horn"]).3, "3 to 1 or 27 to 4");
    assert_eq!(terms(&choices["fire"]).3, "24 to 1 up to 999 to 1");
    assert_eq!(terms(&choices["buy:4"]).3, "2 to 1, less commission");
    assert_eq!(choices["come"], Err(TableError::PuckOff));
    assert_eq!(choices["odds:pass"], Err(TableError::PuckOff));
    assert!(!choices.contains_key("come:6"), "nobody makes this bet: it travels");
}

#[test]
fn odds_are_offered_up_to_what_the_flat_bet_still_carries() {
    let mut game = Game::new();
    game.bet("pass", 10).settle(4, 2);
    assert_eq!(terms(&game.choices(1000)["odds:pass"]), (5, 5, 50, "6 to 5"));
    game.bet("odds:pass", 20);
    assert_eq!(terms(&game.choices(1000)["odds:pass"]), (5, 5, 30, "6 to 5"));
    game.bet("odds:pass", 30);
    assert_eq!(game.choices(1000)["odds:pass"], Err(TableError::OverOddsCap { cap: Chips(50) }));
    assert_eq!(game.choices(1000)["pass"], Err(TableError::PuckOn { point: Number::Six }));
}

#[test]
fn offers_are_limited_by_bank_and_balance() {
    let mut game = Game::with(|rules| rules.vig.when = VigWhen::Upfront);
    let buy = game.choices(100)["buy:4"].clone().unwrap();
    let price = |amount| game.table.price(ANNA, bet("buy:4"), amount).unwrap();
    assert!(
        price(buy.maximum) <= Chips(100) && price(Chips(buy.maximum.0 + buy.unit.0)) > Chips(100)
    );
    let poor = game.choices(0)["place:6"].clone().unwrap();
    assert_eq!((poor.minimum, poor.maximum, poor.minimum_price), (Chips(6), Chips(6), Chips(6)));
    // The bank of a million has 30 for each chip on 2, less what Bert's bet may cost.
    game.table.sit(BERT).unwrap();
    game.bet_of(BERT, "two", 100);
    let two = game.choices(u64::MAX)["two"].clone().unwrap();
    game.bet("two", two.maximum.0);
    assert!(game.try_bet("two", two.unit.0).is_err());
}

#[test]
fn offered_limits_match_accepted_bets() {
    let mut game = Game::new();
    game.bet("pass", 10).settle(4, 2);
    game.bet("place:8", 12).bet("odds:pass", 5);
    for (name, choice) in game.choices(100_000) {
        let trial = |amount: Chips| {
            let (mut table, at) = (game.table.clone(), game.at());
            table.bet(ANNA, table.round(), bet(&name), amount, at)
        };
        match choice {
            Ok(choice) => {
                assert_eq!(trial(choice.minimum), Ok(()), "{name}");
                assert_eq!(trial(choice.maximum), Ok(()), "{name}");
                let less = Chips(choice.minimum.0 - choice.unit.0);
                assert!(trial(less).is_err(), "{name} takes less than its minimum");
                let more = Chips(choice.maximum.0 + choice.unit.0);
                assert!(more.0 > 100_000 || trial(more).is_err(), "{name} takes more than {more}");
            }
            Err(why) => {
                let refused = (1..200).map(|amount| trial(Chips(amount)));
                assert!(refused.into_iter().all(|trial| trial.is_err()), "{name}: {why}");
            }
        }
    }
}
