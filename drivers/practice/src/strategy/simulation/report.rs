//! Summary statistics of a simulation.

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::odds::Odds;
use bitcraps_protocol::craps::{Number, Rules};
use serde::Serialize;

use super::super::{Strategy, Warning};
use super::{Kind, Plan, Tally};

/// The z-score of a 95 % confidence interval.
const Z_95: f64 = 1.96;

/// The results of simulating a strategy.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Report {
    /// The number of hands played.
    pub hands: u64,
    /// The total number of rolls.
    pub rolls: u64,
    /// The seed that reproduces these hands.
    pub seed: u64,
    /// The mean net result per hand.
    pub mean: Interval,
    /// The expected result per hand, from the exact edges; `None` if a bet's edge is unknown.
    pub computed_mean: Option<f64>,
    /// The mean amount bet per hand, including commissions.
    pub bet_per_hand: Option<f64>,
    /// The measured house edge, in percent of the amount bet.
    pub edge_percent: Option<Interval>,
    /// The exact house edge, in percent of the amount bet.
    pub computed_edge_percent: Option<f64>,
    /// The standard deviation of the result per hand.
    pub deviation: f64,
    /// The 5th percentile of the result per hand.
    pub bad_hand: i64,
    /// The median result per hand.
    pub median_hand: i64,
    /// The 95th percentile of the result per hand.
    pub good_hand: i64,
    /// The worst and the best result of a hand.
    pub extremes: [i64; 2],
    /// The median number of rolls per hand.
    pub typical_rolls: u64,
    /// The number of rolls in the longest hand.
    pub most_rolls: u64,
    /// The bankroll of each session.
    pub bankroll: u64,
    /// The number of hands per session.
    pub session_hands: u64,
    /// The number of complete sessions.
    pub sessions: u64,
    /// The number of those sessions in which the bankroll did not cover all bets.
    pub ruined: u64,
    /// The risk of ruin, in percent; `None` without a complete session.
    pub ruin_percent: Option<Interval>,
    /// The chance of reaching the win goal before ruin, the stop-loss or the end of the session, in
    /// percent; `None` without a win goal or a complete session.
    pub goal_before_ruin_percent: Option<Interval>,
    /// The number of hands by net result.
    pub results: SortedMap<i64, u64>,
    /// The complete sessions that stopped early; `None` without a stop-loss or win goal.
    pub stops: Option<Stops>,
    /// The lines that were not played as written in these hands.
    pub warnings: Vec<Warning>,
}

/// The number of sessions that ended at each limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Stops {
    /// The sessions that reached the stop-loss.
    pub stop_loss: u64,
    /// The sessions that reached the win goal, with unlimited chips.
    pub win_goal: u64,
    /// Those of them in which the bankroll covered all bets.
    pub win_goal_before_ruin: u64,
}

/// An estimate with its 95 % confidence interval.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Interval {
    /// The estimate.
    pub value: f64,
    /// The lower bound.
    pub low: f64,
    /// The upper bound.
    pub high: f64,
}

impl Interval {
    fn around(value: f64, standard_error: f64) -> Self {
        let margin = Z_95 * standard_error;
        Self { value, low: value - margin, high: value + margin }
    }

    /// Estimates the proportion `count / all` in percent, with the Wilson score interval, which is
    /// also accurate near 0 and 100.
    fn percent(count: u64, all: u64) -> Option<Self> {
        if all == 0 {
            return None;
        }
        let (count, all) = (count as f64, all as f64);
        let share = count / all;
        let square = Z_95 * Z_95;
        let middle = (share + square / (2.0 * all)) / (1.0 + square / all);
        let spread = (share * (1.0 - share) / all + square / (4.0 * all * all)).sqrt();
        let margin = Z_95 * spread / (1.0 + square / all);
        let [low, high] = [middle - margin, middle + margin].map(|it| it.clamp(0.0, 1.0) * 100.0);
        Some(Self { value: share * 100.0, low, high })
    }
}

/// The total amount bet, and the house's expected win.
struct Computed {
    bet: f64,
    kept: f64,
}

impl Report {
    pub(super) fn of(tally: &Tally, strategy: &Strategy, rules: &Rules, plan: &Plan) -> Self {
        let played: u64 = tally.nets.values().sum();
        let hands = played.max(1) as f64;
        let won: i128 =
            tally.nets.iter().map(|(net, count)| i128::from(*net) * i128::from(*count)).sum();
        let mean = won as f64 / hands;
        let squares =
            tally.nets.iter().map(|(net, count)| (*net as f64 - mean).powi(2) * *count as f64);
        let deviation = (squares.sum::<f64>() / (hands - 1.0).max(1.0)).sqrt();
        let mean = Interval::around(mean, deviation / hands.sqrt());
        let computed = Computed::of(&tally.made, rules)
            .filter(|computed| computed.bet > 0.0 && !tally.is_edge_unknown);
        let percent = |chips: f64| computed.as_ref().map(|it| -chips * hands / it.bet * 100.0);
        let edge = || {
            Some(Interval {
                value: percent(mean.value)?,
                low: percent(mean.high)?,
                high: percent(mean.low)?,
            })
        };
        let ends = |nets: &SortedMap<i64, u64>| {
            [nets.first_key_value(), nets.last_key_value()]
                .map(|end| end.map_or(0, |(net, _)| *net))
        };
        Self {
            hands: played,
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
            goal_before_ruin_percent: strategy
                .win_goal
                .and_then(|_| Interval::percent(tally.stops.win_goal_before_ruin, tally.sessions)),
            results: tally.nets.clone(),
            stops: strategy.has_stops().then_some(tally.stops),
            warnings: tally.notes.warnings(strategy, rules),
        }
    }
}

impl Computed {
    /// Returns `None` if the edge of a bet cannot be computed.
    fn of(made: &SortedMap<Kind, u64>, rules: &Rules) -> Option<Self> {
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

/// Returns the `percent`th percentile of a histogram.
fn quantile<K: Copy + Default>(counts: &SortedMap<K, u64>, percent: u64) -> K {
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
        let counts: SortedMap<i64, u64> = [(-10, 50), (0, 45), (100, 5)].into();
        assert_eq!(
            [5, 49, 50, 94, 95, 100].map(|at| quantile(&counts, at)),
            [-10, -10, 0, 0, 100, 100]
        );
        assert_eq!(quantile(&SortedMap::<i64, u64>::new(), 50), 0);
    }

    #[test]
    fn zero_count_has_a_positive_upper_bound() {
        let Interval { value, low, high } = Interval::percent(0, 100).unwrap();
        assert_eq!((value, low), (0.0, 0.0));
        assert!((3.0..4.0).contains(&high), "{high}");
    }
}
