//! Resolves a bare `odds` to a specific odds bet.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::fmt;

use super::super::{Bet, Number, Player, Table};
use super::name::{self, words};
use super::{ParseError, Typed};

/// An odds bet whose flat bet is ambiguous.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SomeOdds {
    among: Vec<Bet>,
    /// The number that was named.
    on: Option<Number>,
}

/// Parses an odds bet; `None` if the text names another kind of bet.
pub(super) fn read(text: &str) -> Option<Result<Typed, ParseError>> {
    let all = words(text);
    let rest: Vec<&str> = all.iter().map(String::as_str).filter(|word| *word != "odds").collect();
    if rest.len() == all.len() {
        return None;
    }
    let among = |wanted: fn(Bet) -> bool| Bet::all().filter(|bet| wanted(*bet)).collect::<Vec<_>>();
    let some = |among, on| Ok(Typed::Odds(SomeOdds { among, on }));
    let rest = rest.join(" ");
    if rest.is_empty() {
        return Some(some(among(|bet| bet.flat().is_some()), None));
    }
    if let Some(number) = name::number(&rest) {
        let on = |bet: &Bet| match bet {
            Bet::ComeOdds(on) | Bet::DontComeOdds(on) | Bet::PutOdds(on) => *on == number,
            _ => true,
        };
        let among = among(|bet| bet.flat().is_some()).into_iter().filter(on).collect();
        return Some(some(among, Some(number)));
    }
    Some(match name::read(&rest) {
        Ok(Bet::Come) => some(among(|bet| matches!(bet, Bet::ComeOdds(_))), None),
        Ok(Bet::DontCome) => some(among(|bet| matches!(bet, Bet::DontComeOdds(_))), None),
        Ok(behind) => match Bet::all().find(|odds| odds.flat() == Some(behind)) {
            Some(odds) => Ok(Typed::Bet(odds)),
            None => Err(ParseError::new(format!("{behind} takes no odds"))),
        },
        Err(error) => Err(error),
    })
}

impl SomeOdds {
    /// The candidate odds bets.
    pub fn among(&self) -> &[Bet] {
        &self.among
    }

    /// The odds bet that `player` could make at `table`. Fails unless exactly one flat bet
    /// matches.
    pub fn to_make(&self, table: &Table, player: Player) -> Result<Bet, ParseError> {
        let up = bets_of(table, player);
        let found = self.found(table, |odds| odds.flat().is_some_and(|flat| up.contains(&flat)));
        let none = if table.point().is_none() && up.iter().any(|bet| is_line(*bet)) {
            "odds go behind a line bet once there is a point"
        } else {
            "you have no matching flat bet for odds: make that bet first"
        };
        self.only(&found, none)
    }

    /// The odds bet that `player` has up at `table`. Fails unless exactly one matches.
    pub fn that_are_up(&self, table: &Table, player: Player) -> Result<Bet, ParseError> {
        let up = bets_of(table, player);
        self.only(&self.found(table, |odds| up.contains(&odds)), "you have no such odds up")
    }

    fn found(&self, table: &Table, wanted: impl Fn(Bet) -> bool) -> Vec<Bet> {
        let point = table.point();
        let has_number = |odds: &Bet| match odds {
            Bet::PassOdds | Bet::DontPassOdds => {
                point.is_some() && self.on.is_none_or(|on| point == Some(on))
            }
            _ => true,
        };
        self.among.iter().copied().filter(has_number).filter(|odds| wanted(*odds)).collect()
    }

    fn only(&self, found: &[Bet], none: &str) -> Result<Bet, ParseError> {
        match found {
            [] => Err(ParseError::new(none.into())),
            [odds] => Ok(*odds),
            several => {
                let names: Vec<String> = several.iter().map(Bet::to_string).collect();
                Err(ParseError::new(format!("which odds? You could mean {}", names.join(" or "))))
            }
        }
    }

    /// One candidate, for use in error messages.
    pub(super) fn example(&self) -> Bet {
        self.among.first().copied().unwrap_or(Bet::PassOdds)
    }
}

fn is_line(bet: Bet) -> bool {
    matches!(bet, Bet::Pass | Bet::DontPass)
}

fn bets_of(table: &Table, player: Player) -> Vec<Bet> {
    table.bets().filter(|(owner, ..)| *owner == player).map(|(_, bet, _)| bet).collect()
}

impl fmt::Display for SomeOdds {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.on, self.among.first()) {
            (Some(on), _) => write!(formatter, "odds on {on}"),
            (None, Some(Bet::ComeOdds(_))) => formatter.write_str("come odds"),
            (None, Some(Bet::DontComeOdds(_))) => formatter.write_str("dont_come odds"),
            (None, _) => formatter.write_str("odds"),
        }
    }
}
