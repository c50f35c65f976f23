//! The bank's reserve: an upper bound on the cost of the bets on the layout over any sequence of
//! rolls, assuming no further bets (`docs/craps.md`, "The bank").
//!
//! Lost stakes never offset wins, not even in the same roll, because a losing bet may be taken down
//! before the roll. So taking a bet down never raises the reserve, and a roll that pays lowers it
//! by at least what it pays, except for winners that stay up. Those need their next win reserved
//! again, or come down. Every bet is reserved for as if it were on.

use super::terms::{Reserve, Side, Terms, Wager};
use super::{Bet, Chips, Number, Rules};

/// The bank's exposure to a set of bets, grouped by which of them can win together. Every field is
/// a sum, so a bet is added or removed in constant time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Exposure {
    /// Profits of one-roll bets, by outcome of the next roll.
    next_roll: [u128; 36],
    /// Flat bets without a number. One pair is enough: line bets have none only while the puck is
    /// off, and come bets only while it is on.
    undecided: BothSides,
    /// Flat bets and odds by number. The number or the 7 comes first, so only one side wins.
    numbers: [BothSides; 10],
    /// Bets that may be off when a 7 ends the others: they count in full.
    in_full: u128,
    /// The maximum wins of all bets.
    wins: u128,
}

/// Profits for and against the shooter, of which only one can be paid.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct BothSides {
    light: u128,
    dark: u128,
}

impl BothSides {
    const fn side(&mut self, side: Side) -> &mut u128 {
        match side {
            Side::Light => &mut self.light,
            Side::Dark => &mut self.dark,
        }
    }

    fn worst(&self) -> u128 {
        self.light.max(self.dark)
    }
}

impl Exposure {
    pub(super) fn of(
        bets: impl Iterator<Item = (Bet, Wager)>,
        rules: &Rules,
        point: Option<Number>,
    ) -> Self {
        let mut exposure = Self {
            next_roll: [0; 36],
            undecided: BothSides::default(),
            numbers: [BothSides::default(); 10],
            in_full: 0,
            wins: 0,
        };
        for (bet, wager) in bets {
            exposure.add(&Terms::of(bet, rules, point), &wager);
        }
        exposure
    }

    pub(super) fn add(&mut self, terms: &Terms<'_>, wager: &Wager) {
        self.change(terms, wager, |sum, amount| *sum += amount);
    }

    /// Removes a wager that was added with the same terms.
    pub(super) fn remove(&mut self, terms: &Terms<'_>, wager: &Wager) {
        self.change(terms, wager, |sum, amount| *sum -= amount);
    }

    /// Adds `wager` in place of `before`, if there was one.
    pub(super) fn replace(&mut self, terms: &Terms<'_>, before: Option<Wager>, wager: &Wager) {
        if let Some(before) = before {
            self.remove(terms, &before);
        }
        self.add(terms, wager);
    }

    /// The sum of all maximum wins: an upper bound on [`Self::worst`].
    pub(super) const fn wins(&self) -> u128 {
        self.wins
    }

    pub(super) fn is_covered_by(&self, bank: Chips) -> bool {
        // The upper bound usually decides, and is much cheaper than `worst`.
        self.wins <= u128::from(bank.0) || self.worst() <= u128::from(bank.0)
    }

    /// The chips that the bank must hold.
    pub(super) fn worst(&self) -> u128 {
        let next_roll = self.next_roll.iter().max().copied().unwrap_or(0);
        let numbers: u128 = self.numbers.iter().map(BothSides::worst).sum();
        next_roll + self.undecided.worst() + numbers + self.in_full
    }

    fn change(&mut self, terms: &Terms<'_>, wager: &Wager, apply: impl Fn(&mut u128, u128)) {
        let win = terms.max_profit(wager.stake);
        apply(&mut self.wins, win);
        let sum = match terms.reserve {
            Reserve::NextRoll => {
                return terms.for_each_cost(wager, |rolls, cost| {
                    rolls.indexes().for_each(|index| apply(&mut self.next_roll[index], cost));
                });
            }
            Reserve::Undecided(side) => self.undecided.side(side),
            Reserve::Number(number, side) => self.numbers[number as usize].side(side),
            Reserve::InFull => &mut self.in_full,
        };
        apply(sum, terms.cost(wager, win));
    }
}
