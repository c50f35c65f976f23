//! The exact house edge of every bet under any house rules.
//!
//! Each bet is followed through all rolls until it is decided, using the same function that
//! settles tables. The resulting absorbing Markov chain is solved with exact fractions. A bet that
//! can be called on or off is treated as always on.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use num_bigint::BigInt;
use num_rational::BigRational;

use super::settle::{After, Outcome, decide, next_point};
use super::side_bets::{Memory, Roll};
use super::terms::{Decided, Opens, Terms, Wager};
use super::{Bet, Chips, Dice, Number, Rules};

/// An exact fraction in lowest terms, written `7/495`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fraction(BigRational);

/// The odds of a bet. House edges are fractions of the bet's price; a negative edge favours the
/// player.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Odds {
    /// The bet.
    pub bet: Bet,
    /// The stake. Payouts are rounded down to whole chips, so other stakes may have a larger edge.
    pub stake: Chips,
    /// The price: the stake plus any vig paid up front.
    pub price: Chips,
    /// The edge per bet made.
    pub per_bet_made: Fraction,
    /// The edge per bet resolved, excluding pushes.
    pub per_bet_resolved: Fraction,
    /// The edge per roll.
    pub per_roll: Fraction,
    /// The probability of a win.
    pub wins: Fraction,
    /// The probability of a push.
    pub pushes: Fraction,
    /// The expected number of rolls until the bet is decided.
    pub rolls: Fraction,
}

/// When a table accepts a bet, and within which limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Offer {
    /// A human-readable description of when the bet can be made.
    pub when: &'static str,
    /// The betting unit; amounts must be multiples of it.
    pub unit: Chips,
    /// The minimum stake.
    pub minimum: Chips,
    /// The maximum stake, not rounded to the unit. Odds are limited by their flat bet instead.
    pub maximum: Chips,
    /// The maximum win.
    pub maximum_win: Chips,
}

impl Offer {
    /// The offer for `bet` at a table with these rules, with the puck on 6 if the bet needs a
    /// point; `None` if the table does not offer it or it cannot be made directly.
    pub fn of(bet: Bet, rules: &Rules) -> Option<Self> {
        let when = match Terms::of(bet, rules, None).opens {
            Opens::NotOffered | Opens::Travels => return None,
            Opens::Always => "at any time",
            Opens::PuckOff => "on the come-out",
            Opens::PuckOn if !matches!(bet, Bet::PassOdds | Bet::DontPassOdds) => {
                "while there is a point"
            }
            Opens::PuckOn | Opens::Behind { .. } => "behind its flat bet",
            Opens::NewHand => "before the first roll of a hand",
            Opens::AfterSeven => "before the first roll of a hand or after a 7",
        };
        let terms = Terms::of(bet, rules, Some(Number::Six));
        Some(Self {
            when,
            unit: Chips(terms.unit()),
            minimum: terms.minimum(),
            maximum: terms.limit.max,
            maximum_win: terms.limit.max_win,
        })
    }

    /// The most that the minimum stake on `bet` can win, with the puck on 6 if it needs a point.
    pub(crate) fn win_at_minimum(bet: Bet, rules: &Rules) -> Chips {
        let terms = Terms::of(bet, rules, Some(Number::Six));
        Chips(u64::try_from(terms.max_profit(terms.minimum())).unwrap_or(u64::MAX))
    }

    /// Describes the payout of `bet` under these rules, such as `7 to 6`, with the puck on 6 if it
    /// needs a point. Unlike a player's view, this also covers bets that are not open.
    pub fn pays(bet: Bet, rules: &Rules) -> String {
        Terms::of(bet, rules, Some(Number::Six)).pays()
    }

    /// The smallest stake that these rules accept and pay without rounding, with the puck on 6 if
    /// the bet needs a point. If there is none, the minimum stake.
    pub fn exact_stake(bet: Bet, rules: &Rules) -> Chips {
        Terms::of(bet, rules, Some(Number::Six)).exact_stake()
    }
}

impl Fraction {
    /// The fraction `over`/`under`.
    ///
    /// # Panics
    ///
    /// If `under` is 0.
    pub fn new(over: i64, under: i64) -> Self {
        Self(BigRational::new(over.into(), under.into()))
    }

    /// Formats as a percentage with `decimals` places, such as `1.414`, rounding half away from 0.
    pub fn percent(&self, decimals: u32) -> String {
        let scale = BigInt::from(10u32).pow(decimals);
        let scaled = (&self.0 * BigRational::from_integer(&scale * 100)).round().to_integer();
        let sign = if scaled < BigInt::ZERO { "-" } else { "" };
        let scaled = scaled.magnitude();
        let (whole, rest) = (scaled / scale.magnitude(), scaled % scale.magnitude());
        if decimals == 0 {
            return alloc::format!("{sign}{whole}");
        }
        let width = decimals as usize;
        alloc::format!("{sign}{whole}.{rest:0>width$}")
    }
}

impl fmt::Display for Fraction {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

impl Odds {
    /// The odds of `bet` under `rules`, for the smallest stake whose payout never needs rounding
    /// and with the puck on 6 if the bet needs a point; `None` if the bet is not offered or cannot
    /// be made directly. The table's minimum may be higher: see [`Offer::exact_stake`].
    pub fn of(bet: Bet, rules: &Rules) -> Option<Self> {
        Self::of_stake(bet, rules, None, Number::Six)
    }

    /// Like [`Odds::of`], for a given point and stake. The stake may be outside the table limits.
    pub fn of_stake(bet: Bet, rules: &Rules, stake: Option<Chips>, point: Number) -> Option<Self> {
        let point = match Terms::of(bet, rules, None).opens {
            Opens::NotOffered | Opens::Travels => return None,
            Opens::PuckOff | Opens::NewHand | Opens::AfterSeven => None,
            Opens::Always | Opens::PuckOn | Opens::Behind { .. } => Some(point),
        };
        let terms = Terms::of(bet, rules, point);
        let stake = stake.unwrap_or(Chips(terms.exact_unit()));
        let vig = Chips(u64::try_from(terms.vig_up_front(stake)).ok()?);
        let wager = Wager { stake, vig, called: Some(true), memory: Memory::default() };
        let price = Chips(u64::try_from(wager.chips()).ok()?);
        let [worth, wins, pushes, rolls] = Chain::of(bet, wager, point, rules).solve();
        let whole = BigRational::from_integer(price.0.into());
        let made = (&whole - worth) / whole;
        let one = BigRational::from_integer(1.into());
        Some(Self {
            bet,
            stake,
            price,
            per_bet_resolved: Fraction(&made / (one - &pushes)),
            per_roll: Fraction(&made / &rolls),
            per_bet_made: Fraction(made),
            wins: Fraction(wins),
            pushes: Fraction(pushes),
            rolls: Fraction(rolls),
        })
    }

    /// The edge of a pass or don't-pass bet with the maximum odds that `rules` allow, as a
    /// fraction of the combined stake; `None` if the table has no such bet.
    pub fn with_full_odds(bet: Bet, rules: &Rules) -> Option<Fraction> {
        let odds = match bet {
            Bet::Pass => Bet::PassOdds,
            Bet::DontPass => Bet::DontPassOdds,
            _ => return None,
        };
        let flat = Self::of(bet, rules)?;
        let behind = Dice::all().filter_map(|dice| {
            let point = rules.point_of(dice)?;
            match Terms::of(odds, rules, Some(point)).opens {
                Opens::Behind { cap, .. } => {
                    let (over, under) = cap.terms();
                    Some(BigRational::new(over.into(), (under * 36).into()))
                }
                _ => None,
            }
        });
        let both = behind.fold(BigRational::from_integer(1.into()), |sum, part| sum + part);
        Some(Fraction(flat.per_bet_made.0 / both))
    }
}

/// The chips that a bet which is up returns on average, if it stays on until it is decided.
#[cfg(test)]
pub(super) fn worth(bet: Bet, wager: Wager, point: Option<Number>, rules: &Rules) -> BigRational {
    let memory = match Terms::of(bet, rules, point).decided {
        Decided::ByHistory(side_bet) => side_bet.canonical(wager.memory),
        Decided::ByRoll { .. } => wager.memory,
    };
    let wager = Wager { called: Some(true), memory, ..wager };
    let [worth, ..] = Chain::of(bet, wager, point, rules).solve();
    worth
}

/// A state in which the bet is undecided. Apart from the puck, bets only move to greater states.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct State {
    bet: Bet,
    memory: Memory,
    point: Option<Number>,
}

/// The outcomes of a roll from a state, in 36ths.
#[derive(Default)]
struct Rolled {
    /// The next states, and how many rolls lead to each.
    next: BTreeMap<State, u32>,
    /// The chips returned, summed over the rolls that decide the bet.
    worth: u128,
    wins: u128,
    pushes: u128,
}

/// All states that a bet can reach.
struct Chain {
    start: State,
    states: BTreeMap<State, Rolled>,
}

/// Expected values from a state on: chips returned, wins, pushes, and rolls. They share a
/// denominator and are not reduced, because that would take almost all of the time.
struct Expected {
    numerators: [BigInt; 4],
    denominator: BigInt,
}

impl Expected {
    /// Adds `other`, multiplied by `factor`.
    fn add(&mut self, other: &Self, factor: &BigRational) {
        let denominator = &other.denominator * factor.denom();
        // Euclid's algorithm needs few steps, because the two have most factors in common.
        let (mut common, mut rest) = (self.denominator.clone(), denominator.clone());
        while rest != BigInt::ZERO {
            (rest, common) = (common % &rest, rest);
        }
        let own_scale = denominator / &common;
        let other_scale = &self.denominator / common * factor.numer();
        for (own, other) in self.numerators.iter_mut().zip(&other.numerators) {
            *own = &*own * &own_scale + other * &other_scale;
        }
        self.denominator *= own_scale;
    }

    fn divided_by(self, divisor: &BigRational) -> Self {
        Self {
            numerators: self.numerators.map(|numerator| numerator * divisor.denom()),
            denominator: self.denominator * divisor.numer(),
        }
    }

    fn reduced(self) -> [BigRational; 4] {
        self.numerators.map(|numerator| BigRational::new(numerator, self.denominator.clone()))
    }
}

impl Chain {
    fn of(bet: Bet, wager: Wager, point: Option<Number>, rules: &Rules) -> Self {
        let start = State { bet, memory: wager.memory, point };
        let follows = follows_the_puck(bet, rules);
        let mut chain = Self { start, states: BTreeMap::new() };
        let mut waiting: BTreeSet<State> = [start].into();
        while let Some(state) = waiting.pop_first() {
            let State { bet, memory, point } = state;
            let terms = Terms::of(bet, rules, point);
            let mut rolled = Rolled::default();
            for dice in Dice::all() {
                let after = next_point(rules, point, dice);
                let roll = Roll { dice, point, after };
                match decide(&terms, bet, Wager { memory, ..wager }, roll) {
                    After::Decided { result, credited, stays } => {
                        rolled.worth += credited + stays.map_or(0, |up| up.chips());
                        rolled.wins += u128::from(result == Outcome::Win);
                        rolled.pushes += u128::from(result == Outcome::Push);
                    }
                    After::Up(bet, wager) => {
                        let memory = match terms.decided {
                            Decided::ByHistory(side_bet) => side_bet.canonical(wager.memory),
                            Decided::ByRoll { .. } => wager.memory,
                        };
                        let next =
                            State { bet, memory, point: if follows { after } else { point } };
                        assert!((bet, memory) >= (state.bet, state.memory), "bets only move on");
                        *rolled.next.entry(next).or_default() += 1;
                    }
                }
            }
            let is_new = |next: &&State| **next != state && !chain.states.contains_key(*next);
            waiting.extend(rolled.next.keys().filter(is_new));
            chain.states.insert(state, rolled);
        }
        chain
    }

    /// Solves the states in descending order. States that differ only in the puck are solved
    /// together, because only the puck can return to an earlier value.
    fn solve(mut self) -> [BigRational; 4] {
        let mut solved: BTreeMap<State, Expected> = BTreeMap::new();
        while let Some((last, _)) = self.states.last_key_value() {
            let together = self.states.split_off(&State { point: None, ..*last });
            let values = solve_together(&together, &solved);
            solved.extend(together.into_keys().zip(values));
        }
        solved.remove(&self.start).expect("the start is among the states").reduced()
    }
}

/// Whether a roll's effect on the bet depends on the puck.
fn follows_the_puck(bet: Bet, rules: &Rules) -> bool {
    let decided = |point| match Terms::of(bet, rules, point).decided {
        Decided::ByRoll { pays, loses, pushes, .. } => Some((pays, loses, pushes)),
        Decided::ByHistory(_) => None,
    };
    match Terms::of(bet, rules, None).decided {
        Decided::ByRoll { .. } => Number::ALL.iter().any(|on| decided(Some(*on)) != decided(None)),
        Decided::ByHistory(side_bet) => side_bet.follows_the_puck(),
    }
}

/// Solves `36 x = ways between these states . x + known values` by Gaussian elimination.
fn solve_together(
    states: &BTreeMap<State, Rolled>,
    solved: &BTreeMap<State, Expected>,
) -> Vec<Expected> {
    let integer = |value: u128| BigRational::from_integer(value.into());
    let index: BTreeMap<&State, usize> = states.keys().zip(0..).collect();
    let nothing = integer(0);
    let mut ways: Vec<Vec<BigRational>> = Vec::new();
    let mut known: Vec<Expected> = Vec::new();
    for (row, rolled) in states.values().enumerate() {
        let numerators = [rolled.worth, rolled.wins, rolled.pushes, 36].map(BigInt::from);
        let mut own = Expected { numerators, denominator: 1.into() };
        let mut to = alloc::vec![nothing.clone(); states.len()];
        to[row] = integer(36);
        for (next, count) in &rolled.next {
            let count = integer(u128::from(*count));
            match index.get(next) {
                Some(column) => to[*column] -= count,
                None => own.add(&solved[next], &count),
            }
        }
        ways.push(to);
        known.push(own);
    }
    for pivot in (1..ways.len()).rev() {
        let (above, below) = ways.split_at_mut(pivot);
        let (known_above, known_below) = known.split_at_mut(pivot);
        for (row, known) in above.iter_mut().zip(known_above) {
            let factor = &row[pivot] / &below[0][pivot];
            if factor == nothing {
                continue;
            }
            for (cell, of_pivot) in row.iter_mut().zip(&below[0][..=pivot]) {
                *cell -= &factor * of_pivot;
            }
            known.add(&known_below[0], &-factor);
        }
    }
    let mut values: Vec<Expected> = Vec::new();
    for (ways, mut own) in ways.iter().zip(known) {
        for (factor, value) in ways.iter().zip(&values) {
            if *factor != nothing {
                own.add(value, &-factor);
            }
        }
        values.push(own.divided_by(&ways[values.len()]));
    }
    values
}
