//! Shortcuts and running sums agree with the catalogue, and make a bet's cost independent of the
//! other bets.

use core::cell::Cell;

use super::*;
use crate::choices::Choices;
use crate::craps::model::any_house;
use crate::craps::reserve::Exposure;
use crate::craps::settle::next_point;
use crate::craps::side_bets::Roll;
use crate::craps::terms::{Fate, Reserve, Terms, Wager};
use crate::craps::{Number, Ratio, Round, Timeouts};
use crate::rng::Rng;
use crate::wire::encode;

std::thread_local! {
    static TERMS_BUILT: Cell<usize> = const { Cell::new(0) };
}

pub(in crate::craps) fn count_terms() {
    TERMS_BUILT.set(TERMS_BUILT.get() + 1);
}

#[test]
fn shortcuts_agree_with_the_catalogue() {
    let mut rng = Rng::new([0; 32]);
    let wager = Wager { stake: Chips(600), called: Some(true), ..Wager::default() };
    for _ in 0..6 {
        let rules = any_house(&mut Choices::new(&rng.bytes32()));
        let exposure = |bet, point| Exposure::of([(bet, wager)].into_iter(), &rules, point);
        for point in [None, Some(Number::Four), Some(Number::Six), Some(Number::Nine)] {
            for bet in Bet::all() {
                let terms = Terms::of(bet, &rules, point);
                let vig = terms.vig_up_front(wager.stake);
                assert_eq!(bet.vig_up_front(wager.stake, &rules, point), vig, "{bet}");
                assert!(bet.is_on_the_line() || exposure(bet, point) == exposure(bet, None));
                assert!(exposure(bet, point).worst() <= exposure(bet, point).wins(), "{bet}");
                let mut costs = [0; 36];
                terms.for_each_cost(&wager, |rolls, cost| {
                    rolls.indexes().for_each(|index| costs[index] += cost);
                });
                for (dice, cost) in Dice::all().zip(costs) {
                    let roll = Roll { dice, point, after: next_point(&rules, point, dice) };
                    let fate = terms.fate(&wager, roll);
                    if bet
                        .waits_for(point)
                        .is_some_and(|it| ![7, it.total()].contains(&dice.total()))
                    {
                        assert_eq!(fate, Fate::Unchanged, "{bet} on {dice}");
                    }
                    if terms.reserve == Reserve::NextRoll {
                        let paid = if let Fate::Wins(worth) = fate { worth - 600 } else { 0 };
                        assert_eq!(cost, paid, "{bet} on {dice}");
                    }
                }
            }
        }
    }
}

#[test]
fn names_and_ratios_are_encoded_as_they_are_displayed() {
    for bet in Bet::all() {
        assert_eq!(encode(&bet), encode(&bet.to_string()));
    }
    for (over, under) in [(0, 1), (9, 10), (99, 100), (1000, 999), (9999, 10_000)] {
        let ratio = Ratio::to(over, under);
        assert_eq!(encode(&ratio), encode(&ratio.to_string()));
        for chips in [0, 7, u64::MAX / 9999, u64::MAX] {
            let exact = u128::from(chips) * u128::from(over) / u128::from(under);
            assert_eq!(ratio.of(Chips(chips)), exact);
        }
    }
}

#[test]
fn a_bet_builds_one_catalogue_entry_however_many_are_up() {
    for (seats, bets) in [(1, 20), (20, 31)] {
        let mut game = Game::with(|rules| rules.max_seats = 21);
        game.table.host(game.at());
        for player in (0..seats).map(|seat| Player([10 + seat; 32])) {
            game.table.sit(player).unwrap();
            let one_roll = Bet::all().filter(|bet| matches!(bet, Bet::Hop(_) | Bet::Next(_)));
            for bet in one_roll.take(bets) {
                game.table.bet(player, Round(1), bet, Chips(30), game.at()).unwrap();
            }
        }
        assert_eq!(game.table.bet_count(), usize::from(seats) * bets);
        // So close to the bank's limit that the exact reserve decides.
        let spare = game.table.drawable().0 - 100;
        game.table.draw(OWNER, Chips(spare)).unwrap();
        TERMS_BUILT.set(0);
        let (mut table, at) = (game.table.clone(), game.at());
        assert_eq!(table.price(ANNA, Bet::Field, Chips(5)), Ok(Chips(5)));
        table.bet(ANNA, Round(1), Bet::Field, Chips(5), at).unwrap();
        assert_eq!((table.attend(ANNA, at), table.upkeep(at, Timeouts::RULES)), (None, Vec::new()));
        assert!(table.deadline().is_some() && table.reserve() <= table.bank());
        assert_eq!(TERMS_BUILT.get(), 1);
    }
}
