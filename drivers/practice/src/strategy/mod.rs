//! Betting strategies: short text files that list the bets a player keeps on the table.
//!
//! ```text
//! # 3-point molly: up to three numbers at work, each with odds.
//! pass 10
//! come 10, at most 2
//! odds 2x
//! ```
//!
//! A strategy is independent of nodes and chains. [`Seated`] plays one at a real table, and
//! [`simulation`] plays many hands. The format is described in `protocol/docs/craps.md`,
//! "Strategies".

mod bettor;
pub mod calls;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod part;
mod read;
mod seated;
pub mod simulation;
#[cfg(test)]
mod tests;
mod warnings;

use std::fmt;
use std::io::ErrorKind;
use std::path::{Path, is_separator};

use bitcraps_api::{PlayerView, user_file};
use bitcraps_protocol::craps::{Bet, BetChoice, Chips, Number};

use crate::hands::BadLine;
use part::{Counts, Part, Wager};
pub use seated::Seated;
use warnings::Notes;
pub use warnings::{Warning, WarningKind};

/// The bets that a player keeps up, and the rules for changing them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Strategy {
    /// The text of its first comment.
    about: String,
    parts: Vec<Part>,
    stop_loss: Option<Chips>,
    win_goal: Option<Chips>,
}

/// A change to the player's bets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Make a bet, or add to it.
    Bet {
        /// The bet.
        bet: Bet,
        /// The chips to add.
        amount: Chips,
    },
    /// Take down all or part of a bet. The table refuses this for a contract bet.
    TakeDown {
        /// The bet.
        bet: Bet,
        /// The chips to take down.
        amount: Chips,
    },
}

/// The limit that ended a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The stop-loss.
    Loss,
    /// The win goal.
    Win,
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

/// Pairs each name with the text of its file.
macro_rules! built_in {
    ($($name:literal,)+) => { &[$(($name, include_str!(concat!("../../strategies/", $name))),)+] };
}

const BUILT_IN: &[(&str, &str)] = built_in![
    "pass line with odds",
    "iron cross",
    "3-point molly",
    "3-point dolly",
    "pass and two come",
    "pass and place 6-8",
    "place 6-8",
    "place inside",
    "place 6-8 and move",
    "two numbers and two place",
    "iron cross with pass",
    "hammerlock",
    "risk 12",
    "knockout",
    "dice doctor",
    "press and regress",
    "place 6-8 and lay one",
    "world and big 6-8",
    "buy 4-10",
    "lay 5-9",
    "put 6 with odds",
    "squeeze play",
    "double tap",
];

impl Strategy {
    /// The maximum size of a strategy file.
    pub const MAX_BYTES: usize = 64 * 1024;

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

    /// Reads the strategy in the file `name`, or returns the built-in one of that name.
    ///
    /// # Errors
    ///
    /// Fails if there is neither, if the file is invalid, or if there are both and they differ.
    pub fn load(name: &str) -> Result<Self, String> {
        let built_in = Self::named(name);
        let text = match user_file::read_text(Path::new(name), Self::MAX_BYTES) {
            Ok(text) => text,
            Err(error)
                if matches!(
                    error.cause.kind(),
                    ErrorKind::FileTooLarge | ErrorKind::InvalidData
                ) =>
            {
                return Err(error.to_string());
            }
            Err(error) => {
                let names = Self::names().collect::<Vec<_>>().join(", ");
                // `./knockout` names only a file, but `place 6/8` is built in.
                let built_in = built_in.filter(|_| !name.starts_with(['.', '/']));
                return built_in.ok_or_else(|| format!("{error}; give a file, or one of: {names}"));
            }
        };
        let strategy = Self::parse(text.as_bytes()).map_err(|bad| format!("{name}: {bad}"))?;
        if !name.contains(is_separator) && built_in.is_some_and(|built_in| built_in != strategy) {
            return Err(format!(
                "{name:?} is both a file and a built-in strategy: write ./{name} for the file, or \
                 rename it"
            ));
        }
        Ok(strategy)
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
    ///
    /// This keeps no state: conditions are evaluated as at the start of a hand, progressions are at
    /// their first stake, and nothing is taken down. [`Seated`] plays every strategy in full.
    pub fn missing(
        &self,
        point: Option<Number>,
        up: &[(Bet, Chips)],
        odds: impl FnMut(Bet) -> Option<Stakes>,
    ) -> Vec<Missing> {
        let mut missing = Vec::new();
        self.list_missing(point, up, odds, &mut Notes::default(), &mut missing);
        let with_line = |(part, bet, amount): (usize, _, _)| Missing {
            bet,
            amount,
            line: self.parts[part].line,
        };
        missing.into_iter().map(with_line).collect()
    }

    /// Returns the first [missing](Self::missing) bet that the table accepts and the player can
    /// afford.
    pub fn next(&self, view: &PlayerView) -> Option<(Bet, Chips)> {
        let (point, up) = layout(view);
        let stakes = |bet| stakes_in(view, bet);
        let missing = self.missing(point, &up, stakes);
        let takes = |wanted: &Missing| stakes(wanted.bet).is_some_and(|it| it.take(wanted.amount));
        missing.into_iter().find(takes).map(|wanted| (wanted.bet, wanted.amount))
    }

    /// Appends the missing bets to `missing`, each with the index of its part.
    fn list_missing(
        &self,
        point: Option<Number>,
        up: &[(Bet, Chips)],
        mut odds: impl FnMut(Bet) -> Option<Stakes>,
        notes: &mut Notes,
        missing: &mut Vec<(usize, Bet, Chips)>,
    ) {
        let counts = Counts::default();
        for (index, part) in self.parts.iter().enumerate() {
            if !part.applies(point, &counts) {
                continue;
            }
            match &part.what {
                Wager::Flat(flat) => {
                    let is_up = up.iter().any(|(up, _)| *up == flat.bet);
                    if !is_up && flat.has_room(up) && !flat.is_skipped(point, up) {
                        missing.push((index, flat.bet, flat.amount));
                    }
                }
                Wager::Odds { among, size } => {
                    for (bet, flat) in without_odds(among, up) {
                        let note = |note| notes.note(index, note);
                        let amount =
                            odds(bet).and_then(|it| size.stake(bet, flat, point, it, note));
                        missing.extend(amount.map(|amount| (index, bet, amount)));
                    }
                }
                Wager::Down(_) => {}
            }
        }
    }

    /// Returns whether [`Self::missing`] describes it completely.
    fn is_stateless(&self) -> bool {
        !self.has_stops() && self.parts.iter().all(Part::is_stateless)
    }

    const fn has_stops(&self) -> bool {
        self.stop_loss.is_some() || self.win_goal.is_some()
    }

    /// Returns the limit that a session with this net result has reached, if any.
    fn stop_at(&self, net: i128) -> Option<Stop> {
        let (limit, stop) =
            if net < 0 { (self.stop_loss, Stop::Loss) } else { (self.win_goal, Stop::Win) };
        limit.is_some_and(|limit| net.unsigned_abs() >= limit.0.into()).then_some(stop)
    }
}

/// Lists the odds bets of `among` that are not up but whose flat bet is, with its stake.
fn without_odds(among: &[Bet], up: &[(Bet, Chips)]) -> impl Iterator<Item = (Bet, Chips)> {
    let possible = up.iter().filter_map(|(flat, stake)| Some((flat.odds()?, *stake)));
    possible.filter(move |(odds, _)| among.contains(odds) && up.iter().all(|(up, _)| up != odds))
}

/// Returns the point and the player's bets.
fn layout(view: &PlayerView) -> (Option<Number>, Vec<(Bet, Chips)>) {
    let up = view.bets.iter().filter_map(|up| Some((up.bet.parse().ok()?, Chips(up.amount))));
    (view.point.and_then(|point| Number::try_from(point).ok()), up.collect())
}

fn stakes_in(view: &PlayerView, bet: Bet) -> Option<Stakes> {
    view.choices.iter().find(|choice| choice.bet == bet).map(Stakes::of)
}

impl Order {
    /// Returns the bet that it changes.
    pub const fn bet(self) -> Bet {
        match self {
            Self::Bet { bet, .. } | Self::TakeDown { bet, .. } => bet,
        }
    }
}

impl fmt::Display for Stop {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Loss => "stop-loss",
            Self::Win => "win goal",
        })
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
