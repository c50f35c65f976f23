//! The bank's reserve: an upper bound on the cost of the bets on the layout over any sequence of
//! rolls, assuming no further bets (`docs/craps.md`, "The bank").
//!
//! Lost stakes never offset wins, not even in the same roll, because a losing bet may be taken down
//! before the roll. So taking a bet down never raises the reserve, and a roll that pays lowers it
//! by at least what it pays, except for winners that stay up. Those need their next win reserved
//! again, or come down. Every bet is reserved for as if it were on.

use super::terms::{Reserve, Side, Terms, Wager};
use super::{Bet, Dice, Number, Rules};

/// The bank's exposure to a set of bets, grouped by which of them can win together.
#[derive(Clone)]
pub(super) struct Exposure<'a> {
    rules: &'a Rules,
    point: Option<Number>,
    /// Profits of one-roll bets, by outcome of the next roll.
    next_roll: [u128; 36],
    /// Flat bets without a number. One pair is enough: line bets have none only while the puck is
    /// off, and come bets only while it is on.
    undecided: BothSides,
    /// Flat bets and odds by number. The number or the 7 comes first, so only one side wins.
    numbers: [BothSides; 10],
    /// Bets that may be off when a 7 ends the others: they count in full.
    in_full: u128,
}

/// Profits for and against the shooter, of which only one can be paid.
#[derive(Clone, Copy, Default)]
struct BothSides {
    light: u128,
    dark: u128,
}

impl BothSides {
    fn add(&mut self, side: Side, profit: u128) {
        match side {
            Side::Light => self.light += profit,
            Side::Dark => self.dark += profit,
        }
    }

    fn worst(&self) -> u128 {
        self.light.max(self.dark)
    }
}

impl<'a> Exposure<'a> {
    pub(super) fn of(
        bets: impl Iterator<Item = (Bet, Wager)>,
        rules: &'a Rules,
        point: Option<Number>,
    ) -> Self {
        let mut exposure = Self {
            rules,
            point,
            next_roll: [0; 36],
            undecided: BothSides::default(),
            numbers: [BothSides::default(); 10],
            in_full: 0,
        };
        for (bet, wager) in bets {
            exposure.add(bet, &wager);
        }
        exposure
    }

    /// Adds one more bet.
    pub(super) fn add(&mut self, bet: Bet, wager: &Wager) {
        let terms = Terms::of(bet, self.rules, self.point);
        match terms.reserve {
            Reserve::NextRoll => {
                for (cost, dice) in self.next_roll.iter_mut().zip(Dice::all()) {
                    *cost += terms.cost_on(wager, dice);
                }
            }
            Reserve::Undecided(side) => self.undecided.add(side, terms.cost(wager)),
            Reserve::Number(number, side) => {
                self.numbers[number as usize].add(side, terms.cost(wager));
            }
            Reserve::InFull => self.in_full += terms.cost(wager),
        }
    }

    /// The chips that the bank must hold.
    pub(super) fn worst(&self) -> u128 {
        let next_roll = self.next_roll.iter().max().copied().unwrap_or(0);
        let numbers: u128 = self.numbers.iter().map(BothSides::worst).sum();
        next_roll + self.undecided.worst() + numbers + self.in_full
    }
}
