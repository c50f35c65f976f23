//! Betting strategies: short text files that list the bets a player keeps on the table.
//!
//! ```text
//! # 3-point molly: up to three numbers at work, each with odds.
//! pass 10
//! come 10, at most 2
//! odds 2x
//! ```
//!
//! A strategy is independent of nodes and chains. [`Strategy::missing`] lists the bets to place on
//! any table, [`Strategy::next`] picks the next one from a player's view, and [`simulation`] plays
//! many hands. The format is described in `protocol/docs/craps.md`, "Strategies".

#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod read;
pub mod simulation;

use bitcraps_api::PlayerView;
use bitcraps_protocol::craps::{Bet, BetChoice, Chips, Number};

use crate::hands::BadLine;

/// The bets that a player keeps up. Before each roll, the missing ones are placed in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Strategy {
    /// The text of its first comment.
    about: String,
    parts: Vec<Part>,
}

/// One rule of a strategy.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Part {
    /// Its line in the file, from 1.
    line: u64,
    when: Phase,
    what: Wager,
}

/// The phase in which a bet is placed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Whenever the table accepts it.
    Open,
    ComeOut,
    /// While there is a point.
    Point,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Wager {
    /// A bet that does not depend on others.
    Flat {
        bet: Bet,
        amount: Chips,
        /// The maximum number of these bets up at once, including those moved to a number.
        most: usize,
    },
    /// Odds behind each of these bets that is up.
    Odds { among: Vec<Bet>, size: Size },
}

/// The size of an odds bet, rounded down to a stake that the table accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Size {
    Chips(Chips),
    /// A multiple of the flat bet.
    Times(u64),
    /// As large as the table allows.
    Full,
}

/// A bet that a strategy requires and that is not up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Missing {
    /// The bet.
    pub bet: Bet,
    /// The stake.
    pub amount: Chips,
    /// The line of the strategy that requires it, from 1.
    pub line: u64,
}

/// The stakes that a table accepts for a bet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stakes {
    /// Stakes are multiples of this.
    pub unit: Chips,
    /// The minimum stake.
    pub minimum: Chips,
    /// The maximum stake.
    pub maximum: Chips,
}

const BUILT_IN: [(&str, &str); 3] = [
    ("pass line with odds", include_str!("../../strategies/pass line with odds")),
    ("iron cross", include_str!("../../strategies/iron cross")),
    ("3-point molly", include_str!("../../strategies/3-point molly")),
];

impl Strategy {
    /// Returns the names of the built-in strategies.
    pub fn names() -> impl Iterator<Item = &'static str> {
        BUILT_IN.iter().map(|(name, _)| *name)
    }

    /// Returns the built-in strategy `name`, ignoring case, spaces and hyphens.
    pub fn named(name: &str) -> Option<Self> {
        let key = |name: &str| -> String {
            name.chars()
                .filter(|symbol| symbol.is_alphanumeric())
                .collect::<String>()
                .to_lowercase()
        };
        let wanted = key(name);
        let (_, text) = BUILT_IN.iter().find(|(name, _)| key(name) == wanted)?;
        Some(Self::parse(text.as_bytes()).expect("the tests read these files"))
    }

    /// Parses a strategy file, in UTF-8 or UTF-16.
    ///
    /// # Errors
    ///
    /// Returns the first invalid line and the reason.
    pub fn parse(file: &[u8]) -> Result<Self, BadLine> {
        read::strategy(file)
    }

    /// Returns the text of its first comment, or an empty string.
    pub fn about(&self) -> &str {
        &self.about
    }

    /// Returns the missing bets in the order to place them, given the `point` and the bets that
    /// are `up`. `odds` returns the stakes that the table accepts for an odds bet.
    ///
    /// The table may refuse bets that are not open yet. Placing a bet can enable others, so call
    /// this again until it returns nothing new.
    pub fn missing(
        &self,
        point: Option<Number>,
        up: &[(Bet, Chips)],
        mut odds: impl FnMut(Bet) -> Option<Stakes>,
    ) -> Vec<Missing> {
        let mut missing = Vec::new();
        for Part { line, when, what } in &self.parts {
            let is_time = match when {
                Phase::Open => true,
                Phase::ComeOut => point.is_none(),
                Phase::Point => point.is_some(),
            };
            if !is_time {
                continue;
            }
            match what {
                Wager::Flat { bet, amount, most } => {
                    let is_up = up.iter().any(|(up, _)| up == bet);
                    if !is_up && up.iter().filter(|(up, _)| is_kind(*up, *bet)).count() < *most {
                        missing.push(Missing { bet: *bet, amount: *amount, line: *line });
                    }
                }
                Wager::Odds { among, size } => {
                    for (flat, stake) in up {
                        let Some(behind) = flat.odds().filter(|odds| among.contains(odds)) else {
                            continue;
                        };
                        if up.iter().any(|(up, _)| *up == behind) {
                            continue;
                        }
                        let amount = odds(behind).and_then(|stakes| size.of(*stake, stakes));
                        missing.extend(amount.map(|amount| Missing {
                            bet: behind,
                            amount,
                            line: *line,
                        }));
                    }
                }
            }
        }
        missing
    }

    /// Returns the first missing bet that the table accepts and the player can afford.
    pub fn next(&self, view: &PlayerView) -> Option<(Bet, Chips)> {
        let up = view.bets.iter().filter_map(|up| Some((up.bet.parse().ok()?, Chips(up.amount))));
        let up: Vec<(Bet, Chips)> = up.collect();
        let point = view.point.and_then(|point| Number::try_from(point).ok());
        let stakes =
            |bet: Bet| view.choices.iter().find(|choice| choice.bet == bet).map(Stakes::of);
        let missing = self.missing(point, &up, stakes);
        let takes = |wanted: &Missing| stakes(wanted.bet).is_some_and(|it| it.take(wanted.amount));
        missing.into_iter().find(takes).map(|wanted| (wanted.bet, wanted.amount))
    }
}

/// Returns whether `up` counts toward the limit of `bet`. Come bets count on any number.
const fn is_kind(up: Bet, bet: Bet) -> bool {
    matches!(
        (up, bet),
        (Bet::Come | Bet::ComeOn(_), Bet::Come)
            | (Bet::DontCome | Bet::DontComeOn(_), Bet::DontCome)
    )
}

impl Size {
    /// Returns the odds behind a stake of `flat`, or `None` if below the table's minimum.
    fn of(self, flat: Chips, stakes: Stakes) -> Option<Chips> {
        let wanted = match self {
            Self::Chips(amount) => amount.0,
            Self::Times(times) => flat.0.saturating_mul(times),
            Self::Full => u64::MAX,
        };
        let most = wanted.min(stakes.maximum.0);
        let amount = Chips(most - most % stakes.unit.0.max(1));
        stakes.take(amount).then_some(amount)
    }
}

impl Stakes {
    /// Returns the stakes that `choice` allows.
    pub const fn of(choice: &BetChoice) -> Self {
        Self { unit: choice.unit, minimum: choice.minimum, maximum: choice.maximum }
    }

    /// Returns whether the table accepts `amount`.
    pub const fn take(self, amount: Chips) -> bool {
        self.minimum.0 <= amount.0
            && amount.0 <= self.maximum.0
            && amount.0 > 0
            && amount.0.is_multiple_of(self.unit.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEN: Stakes = Stakes { unit: Chips(5), minimum: Chips(5), maximum: Chips(50) };

    fn missing(strategy: &str, point: Option<u8>, up: &[(&str, u64)]) -> String {
        let up: Vec<(Bet, Chips)> =
            up.iter().map(|(bet, amount)| (bet.parse().unwrap(), Chips(*amount))).collect();
        let strategy = Strategy::parse(strategy.as_bytes()).unwrap();
        let point = point.map(|point| Number::try_from(point).unwrap());
        let missing = strategy.missing(point, &up, |_| Some(TEN));
        let texts = missing.iter().map(|it| format!("{} {}", it.bet, it.amount));
        texts.collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn missing_bets_are_listed_in_order() {
        let molly = "pass 10\ncome 10, at most 2\nodds 2x";
        assert_eq!(missing(molly, None, &[]), "pass 10, come 10");
        assert_eq!(missing(molly, Some(6), &[("pass", 10)]), "come 10, odds:pass 20");
        let two = [("pass", 10), ("odds:pass", 20), ("come:5", 10), ("come:8", 10)];
        assert_eq!(missing(molly, Some(6), &two), "odds:come:5 20, odds:come:8 20");
        let cross = "come-out: pass 5\npoint: place 5 10, field 5";
        assert_eq!(missing(cross, None, &[]), "pass 5");
        assert_eq!(missing(cross, Some(9), &[("place:5", 10)]), "field 5");
    }

    #[test]
    fn odds_fit_the_table() {
        let odds = |size: &str| missing(&format!("odds {size}"), Some(6), &[("pass", 11)]);
        assert_eq!(odds("2x"), "odds:pass 20");
        assert_eq!(odds("7"), "odds:pass 5");
        assert_eq!(odds("4"), "");
        assert_eq!(odds("full"), "odds:pass 50");
        assert_eq!(
            missing("odds come 5", Some(6), &[("pass", 10), ("come:4", 5)]),
            "odds:come:4 5"
        );
    }

    #[test]
    fn built_in_strategies_are_found_by_name() {
        for name in Strategy::names() {
            assert!(Strategy::named(name).is_some_and(|it| !it.parts.is_empty()), "{name}");
        }
        assert_eq!(Strategy::named("Three"), None);
        assert_eq!(Strategy::named("3 Point Molly"), Strategy::named("3-point molly"));
    }
}
