//! What came of a simulation, in figures that people ask for.

use std::collections::BTreeMap;

use bitcraps_protocol::craps::odds::Odds;
use bitcraps_protocol::craps::{Number, Rules};
use serde::Serialize;

use super::{Kind, Plan, Tally};

/// Standard errors on each side of an interval that holds the true value in 95 of 100 cases.
const ERRORS: f64 = 1.96;

/// How a strategy fared.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Report {
    /// How many hands were played.
    pub hands: u64,
    /// How many rolls that took.
    pub rolls: u64,
    /// With it the same hands come again.
    pub seed: u64,
    /// What a hand won on average.
    pub mean: Interval,
    /// What it should win by the exact edges of the bets that were made; none if a bet has no known edge.
    pub computed_mean: Option<f64>,
    /// What was bet in a hand on average, commissions included.
    pub bet_per_hand: Option<f64>,
    /// The house's share of what was bet, in percent.
    pub edge_percent: Option<Interval>,
    /// The same by the exact edges.
    pub computed_edge_percent: Option<f64>,
    /// The standard deviation of what a hand won.
    pub deviation: f64,
    /// What the hand won that was worse than 95 of 100.
    pub bad_hand: i64,
    /// What the middle one of all hands won.
    pub median_hand: i64,
    /// What the hand won that was better than 95 of 100.
    pub good_hand: i64,
    /// The most that a hand lost, and the most that one won.
    pub extremes: [i64; 2],
    /// How many rolls the middle one of all hands had.
    pub typical_rolls: u64,
    /// How many rolls the longest hand had.
    pub most_rolls: u64,
    /// The bankroll of each session.
    pub bankroll: u64,
    /// How many hands a session has.
    pub session_hands: u64,
    /// How many whole sessions were played.
    pub sessions: u64,
    /// In how many of them the bankroll did not pay for all bets.
    pub ruined: u64,
    /// The same in percent; none without a whole session.
    pub ruin_percent: Option<Interval>,
    /// How many hands won how much, by the result.
    pub results: BTreeMap<i64, u64>,
}

/// A measured value, and where the true one is in 95 of 100 cases.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Interval {
    /// What was measured.
    pub value: f64,
    /// The lower end.
    pub low: f64,
    /// The upper end.
    pub high: f64,
}

impl Interval {
    fn around(value: f64, standard_error: f64) -> Self {
        let reach = ERRORS * standard_error;
        Self { value, low: value - reach, high: value + reach }
    }

    /// The chance of what happened `count` times in `all`, in percent (Wilson's interval, which is right
    /// near 0 and 100, too).
    fn percent(count: u64, all: u64) -> Option<Self> {
        if all == 0 {
            return None;
        }
        let (count, all) = (count as f64, all as f64);
        let share = count / all;
        let square = ERRORS * ERRORS;
        let middle = (share + square / (2.0 * all)) / (1.0 + square / all);
        let spread = (share * (1.0 - share) / all + square / (4.0 * all * all)).sqrt();
        let reach = ERRORS * spread / (1.0 + square / all);
        let [low, high] = [middle - reach, middle + reach].map(|it| it.clamp(0.0, 1.0) * 100.0);
        Some(Self { value: share * 100.0, low, high })
    }
}

/// What was bet, and what the house keeps of it on average.
struct Computed {
    bet: f64,
    kept: f64,
}

impl Report {
    pub(super) fn of(tally: &Tally, rules: &Rules, plan: &Plan) -> Self {
        let hands = plan.hands.max(1) as f64;
        let won: i128 =
            tally.nets.iter().map(|(net, count)| i128::from(*net) * i128::from(*count)).sum();
        let mean = won as f64 / hands;
        let squares =
            tally.nets.iter().map(|(net, count)| (*net as f64 - mean).powi(2) * *count as f64);
        let deviation = (squares.sum::<f64>() / (hands - 1.0).max(1.0)).sqrt();
        let mean = Interval::around(mean, deviation / hands.sqrt());
        let computed = Computed::of(&tally.made, rules).filter(|computed| computed.bet > 0.0);
        let percent = |chips: f64| computed.as_ref().map(|it| -chips * hands / it.bet * 100.0);
        let edge = || {
            Some(Interval {
                value: percent(mean.value)?,
                low: percent(mean.high)?,
                high: percent(mean.low)?,
            })
        };
        let ends = |nets: &BTreeMap<i64, u64>| {
            [nets.first_key_value(), nets.last_key_value()]
                .map(|end| end.map_or(0, |(net, _)| *net))
        };
        Self {
            hands: plan.hands,
            rolls: tally.rolls,
            seed: plan.seed,
            mean,
            computed_mean: computed.as_ref().map(|it| -it.kept / hands),
            bet_per_hand: computed.as_ref().map(|it| it.bet / hands),
            edge_percent: edge(),
            computed_edge_percent: computed.as_ref().map(|it| it.kept / it.bet * 100.0),
            deviation,
            bad_hand: quantile(&tally.nets, 5),
            median_hand: quantile(&tally.nets, 50),
            good_hand: quantile(&tally.nets, 95),
            extremes: ends(&tally.nets),
            typical_rolls: quantile(&tally.lengths, 50),
            most_rolls: tally.lengths.last_key_value().map_or(0, |(rolls, _)| *rolls),
            bankroll: plan.bankroll.0,
            session_hands: plan.session,
            sessions: tally.sessions,
            ruined: tally.ruined,
            ruin_percent: Interval::percent(tally.ruined, tally.sessions),
            results: tally.nets.clone(),
        }
    }
}

impl Computed {
    /// `None` if the edge of a bet cannot be computed.
    fn of(made: &BTreeMap<Kind, u64>, rules: &Rules) -> Option<Self> {
        let mut sum = Self { bet: 0.0, kept: 0.0 };
        for ((bet, stake, point), count) in made {
            let odds = Odds::of_stake(*bet, rules, Some(*stake), point.unwrap_or(Number::Six))?;
            let chips = odds.price.0 as f64 * *count as f64;
            let percent: f64 = odds.per_bet_made.percent(9).parse().ok()?;
            sum.bet += chips;
            sum.kept += chips * percent / 100.0;
        }
        Some(sum)
    }
}

/// The value below which `percent` of all are.
fn quantile<K: Copy + Default>(counts: &BTreeMap<K, u64>, percent: u64) -> K {
    let all: u64 = counts.values().sum();
    let mut left = u128::from(all) * u128::from(percent) / 100;
    for (value, count) in counts {
        match left.checked_sub(u128::from(*count)) {
            Some(rest) => left = rest,
            None => return *value,
        }
    }
    counts.keys().next_back().copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_count_every_value() {
        let counts: BTreeMap<i64, u64> = [(-10, 50), (0, 45), (100, 5)].into();
        assert_eq!(
            [5, 49, 50, 94, 95, 100].map(|at| quantile(&counts, at)),
            [-10, -10, 0, 0, 100, 100]
        );
        assert_eq!(quantile(&BTreeMap::<i64, u64>::new(), 50), 0);
    }

    #[test]
    fn a_share_of_nothing_may_still_be_something() {
        let Interval { value, low, high } = Interval::percent(0, 100).unwrap();
        assert_eq!((value, low), (0.0, 0.0));
        assert!((3.0..4.0).contains(&high), "{high}");
    }
}
