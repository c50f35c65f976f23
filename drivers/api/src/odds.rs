//! Bet limits, probabilities and house edges.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use bitcraps_protocol::craps::odds::{Fraction, Odds, Offer};
use bitcraps_protocol::craps::{Bet, Number, Rules};
use serde::{Deserialize, Serialize};

/// The limits and odds of a bet at a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct OddsView {
    /// The kind of bet, such as `place:6`.
    pub bet: String,
    /// A one-sentence explanation of the bet.
    pub help: String,
    /// A human-readable description of when the bet can be made.
    pub when: String,
    /// Stakes must be multiples of this.
    pub unit: u64,
    /// The minimum stake.
    pub minimum: u64,
    /// The maximum stake, not necessarily a multiple of `unit`. Odds bets are limited by their
    /// flat bet instead.
    pub maximum: u64,
    /// The maximum win.
    pub maximum_win: u64,
    /// The stake for which the edges are computed. Its win needs no rounding.
    pub stake: u64,
    /// The cost of `stake`, including any commission paid up front.
    pub price: u64,
    /// The smallest stake within the table's limits whose win needs no rounding.
    #[serde(default)]
    pub possible_stake: u64,
    /// The cost of `possible_stake`.
    #[serde(default)]
    pub possible_price: u64,
    /// The house edge per bet made.
    pub per_bet_made: Share,
    /// The house edge per bet that wins or loses.
    pub per_bet_resolved: Share,
    /// The house edge per roll.
    pub per_roll: Share,
    /// The probability of a win.
    pub wins: Share,
    /// The probability of a push.
    pub pushes: Share,
    /// The average number of rolls until the bet is decided, as a fraction.
    pub rolls: String,
    /// The house edge per bet made at the minimum stake, whose win is rounded down to whole chips.
    pub minimum_per_bet_made: Share,
}

/// A proportion.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Share {
    /// The exact value, such as `7/495`.
    pub fraction: String,
    /// The percentage, rounded to three decimals.
    pub percent: String,
}

impl Share {
    fn of(fraction: &Fraction) -> Self {
        Self { fraction: fraction.to_string(), percent: fraction.percent(3) }
    }
}

impl OddsView {
    /// Computes the odds of one bet, or returns `None` if these rules do not offer it.
    pub fn of(bet: Bet, rules: &Rules) -> Option<Self> {
        let (odds, offer) = (Odds::of(bet, rules)?, Offer::of(bet, rules)?);
        let of_stake = |stake, known: &Odds| match known.stake == stake {
            true => Some(known.clone()),
            false => Odds::of_stake(bet, rules, Some(stake), Number::Six),
        };
        let smallest = of_stake(offer.minimum, &odds)?;
        let possible = Offer::exact_stake(bet, rules);
        let possible = of_stake(possible, if possible == odds.stake { &odds } else { &smallest })?;
        Some(Self {
            bet: bet.to_string(),
            help: bet.help().into(),
            when: offer.when.into(),
            unit: offer.unit.0,
            minimum: offer.minimum.0,
            maximum: offer.maximum.0,
            maximum_win: offer.maximum_win.0,
            stake: odds.stake.0,
            price: odds.price.0,
            possible_stake: possible.stake.0,
            possible_price: possible.price.0,
            per_bet_made: Share::of(&odds.per_bet_made),
            per_bet_resolved: Share::of(&odds.per_bet_resolved),
            per_roll: Share::of(&odds.per_roll),
            wins: Share::of(&odds.wins),
            pushes: Share::of(&odds.pushes),
            rolls: odds.rolls.to_string(),
            minimum_per_bet_made: Share::of(&smallest.per_bet_made),
        })
    }

    /// Computes the odds of all bets that these rules offer. This is CPU-intensive.
    pub fn all(rules: &Rules) -> Vec<Self> {
        Bet::all().filter_map(|bet| Self::of(bet, rules)).collect()
    }
}
