//! The exact house edge of every bet under any house rules.
//!
//! Each bet is followed through all rolls until it is decided, using the same function that
//! settles tables. The resulting absorbing Markov chain is solved with exact fractions. A bet that
//! can be called on or off is treated as always on.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use num_bigint::{BigInt, BigUint};
use num_rational::BigRational;

use super::settle::{After, Outcome, decide, next_point};
use super::side_bets::{Memory, Roll};
use super::terms::{Decided, Opens, Terms, Wager};
use super::{Bet, Chips, Dice, Faces, Number, Rules};
use crate::collections::SortedMap;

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
        let [worth, wins, pushes, rolls] = expected(bet, wager, point, rules);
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
    let [worth, ..] = expected(bet, wager, point, rules);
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
struct Rolled {
    /// The next states, and how many rolls lead to each. A state may be listed several times.
    next: Vec<(State, u32)>,
    /// The chips returned, the wins, the pushes and the rolls, summed over all 36 rolls.
    sums: [u128; 4],
}

/// The probabilities that have been followed so far. They share one denominator, because reducing
/// each fraction would take almost all of the time.
struct Progress {
    /// The probability of entering each unsolved state from the solved ones.
    entries: SortedMap<State, BigUint>,
    /// The solved states' part of the expected chips returned, wins, pushes and rolls.
    sums: [BigUint; 4],
    denominator: BigUint,
}

/// The inverse of a matrix of integers.
struct Inverse {
    numerators: Vec<Vec<u64>>,
    determinant: u64,
}

/// Returns the expected chips returned, wins, pushes and rolls of a bet.
///
/// It visits the states in ascending order. Those that differ only in the puck are solved together,
/// because only the puck can return to an earlier value.
fn expected(bet: Bet, wager: Wager, point: Option<Number>, rules: &Rules) -> [BigRational; 4] {
    let follows = follows_the_puck(bet, rules);
    let mut progress = Progress {
        entries: [(State { bet, memory: wager.memory, point }, 1u32.into())].into(),
        sums: Default::default(),
        denominator: 1u32.into(),
    };
    // Thousands of groups share a few matrices.
    let mut inverses = SortedMap::new();
    while !progress.entries.is_empty() {
        let (mut states, entries) = progress.take_first_group();
        let mut rolls: Vec<Rolled> = Vec::new();
        while let Some(&state) = states.get(rolls.len()) {
            let rolled = Rolled::of(state, wager, follows, rules);
            for (next, _) in &rolled.next {
                if next.is_in_group_of(state) && !states.contains(next) {
                    states.push(*next);
                }
            }
            rolls.push(rolled);
        }
        let inverse = inverses
            .entry(matrix(&states, &rolls))
            .or_insert_with_key(|matrix| Inverse::of(matrix, states.len()));
        let visits = progress.visits(inverse, &entries);
        for (rolled, visits) in rolls.iter().zip(&visits) {
            progress.add(states[0], rolled, visits);
        }
    }
    let denominator = BigInt::from(progress.denominator);
    progress.sums.map(|sum| BigRational::new(sum.into(), denominator.clone()))
}

impl State {
    fn is_in_group_of(self, other: Self) -> bool {
        (self.memory, self.bet) == (other.memory, other.bet)
    }
}

impl Rolled {
    fn of(state: State, wager: Wager, follows_the_puck: bool, rules: &Rules) -> Self {
        let State { bet, memory, point } = state;
        let terms = Terms::of(bet, rules, point);
        let (mut worth, mut wins, mut pushes) = (0, 0, 0);
        let mut next: Vec<(State, u32)> = Vec::with_capacity(Faces::ALL.len());
        // No bet depends on the order of the dice.
        for faces in Faces::ALL {
            let (low, high) = faces.get();
            let dice = Dice::new(low, high).expect("these are faces of dice");
            let ways: u32 = if faces.is_hard() { 1 } else { 2 };
            let after = next_point(rules, point, dice);
            match decide(&terms, bet, Wager { memory, ..wager }, Roll { dice, point, after }) {
                After::Decided { result, credited, stays } => {
                    let ways = u128::from(ways);
                    worth += ways * (credited + stays.map_or(0, |up| up.chips()));
                    wins += ways * u128::from(result == Outcome::Win);
                    pushes += ways * u128::from(result == Outcome::Push);
                }
                After::Up(bet, wager) => {
                    let memory = match terms.decided {
                        Decided::ByHistory(side_bet) => side_bet.canonical(wager.memory),
                        Decided::ByRoll { .. } => wager.memory,
                    };
                    let to =
                        State { bet, memory, point: if follows_the_puck { after } else { point } };
                    match next.last_mut() {
                        Some((last, count)) if *last == to => *count += ways,
                        Some(_) | None => next.push((to, ways)),
                    }
                }
            }
        }
        let moves_on = |(to, _): &(State, u32)| (to.bet, to.memory) >= (bet, memory);
        assert!(next.iter().all(moves_on), "bets only move on");
        Self { next, sums: [worth, wins, pushes, 36] }
    }
}

/// Returns the matrix of a group, row by row. Its product with the expected visits to the states,
/// each divided by 36, gives the probabilities of entering them from outside.
fn matrix(states: &[State], rolls: &[Rolled]) -> Vec<i8> {
    let size = states.len();
    let mut matrix = alloc::vec![0; size * size];
    for (column, rolled) in rolls.iter().enumerate() {
        matrix[column * size + column] = 36;
        for (next, ways) in &rolled.next {
            if let Some(row) = states.iter().position(|state| state == next) {
                matrix[row * size + column] -= *ways as i8;
            }
        }
    }
    matrix
}

impl Inverse {
    /// Inverts a group's [`matrix`] by fraction-free Gauss-Jordan elimination (Bareiss).
    ///
    /// Every bet is decided eventually, so no pivot is zero and no result is negative. A group has
    /// at most 11 states, so the minors stay below 36^11, and the product of two fits in `i128`.
    fn of(matrix: &[i8], size: usize) -> Self {
        let with_identity = |(index, row): (usize, &[i8])| -> Vec<i128> {
            let identity = (0..size).map(|column| i128::from(column == index));
            row.iter().map(|cell| i128::from(*cell)).chain(identity).collect()
        };
        let mut rows: Vec<_> = matrix.chunks(size).enumerate().map(with_identity).collect();
        let mut last_pivot = 1;
        for index in 0..size {
            let pivot_row = rows[index].clone();
            for (_, row) in rows.iter_mut().enumerate().filter(|(other, _)| *other != index) {
                let factor = row[index];
                for (cell, of_pivot_row) in row.iter_mut().zip(&pivot_row) {
                    *cell = (*cell * pivot_row[index] - factor * of_pivot_row) / last_pivot;
                }
            }
            last_pivot = pivot_row[index];
        }
        let narrow = |cell: &i128| u64::try_from(*cell).expect("a minor is small and not negative");
        let numerators = rows.iter().map(|row| row[size..].iter().map(narrow).collect()).collect();
        Self { numerators, determinant: narrow(&last_pivot) }
    }
}

impl Progress {
    /// Removes the entries into the lowest group, and returns their states and probabilities.
    fn take_first_group(&mut self) -> (Vec<State>, Vec<BigUint>) {
        let (mut states, mut entries) = (Vec::new(), Vec::new());
        while let Some(entry) = self.entries.first_entry()
            && states.first().is_none_or(|first| entry.key().is_in_group_of(*first))
        {
            states.push(*entry.key());
            entries.push(entry.remove());
        }
        (states, entries)
    }

    /// Returns the expected visits to a group's states, divided by 36, given the `entries` into its
    /// first ones. It extends the denominator as far as they need.
    fn visits(&mut self, inverse: &Inverse, entries: &[BigUint]) -> Vec<BigUint> {
        let product = |row: &Vec<u64>| entries.iter().zip(row).map(|(entry, n)| entry * *n).sum();
        let products: Vec<BigUint> = inverse.numerators.iter().map(product).collect();
        // Euclid's algorithm, for the part of the determinant that divides all products.
        let mut common = inverse.determinant;
        for product in &products {
            let mut rest = u64::try_from(product % common).expect("a remainder is small");
            while rest != 0 {
                (common, rest) = (rest, common % rest);
            }
        }
        if common < inverse.determinant {
            let numerators = self.entries.values_mut().chain(&mut self.sums);
            for number in numerators.chain([&mut self.denominator]) {
                *number *= inverse.determinant / common;
            }
        }
        products.into_iter().map(|product| product / common).collect()
    }

    /// Adds the results of the rolls from one state in the group of `member`.
    fn add(&mut self, member: State, rolled: &Rolled, visits: &BigUint) {
        for (sum, own) in self.sums.iter_mut().zip(rolled.sums).filter(|(_, own)| *own > 0) {
            *sum += visits * own;
        }
        for (next, ways) in rolled.next.iter().filter(|(next, _)| !next.is_in_group_of(member)) {
            *self.entries.entry(*next).or_default() += visits * *ways;
        }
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
