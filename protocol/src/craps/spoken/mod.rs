//! A lenient parser for bets, amounts and ratios typed by users: `pass line`, `don't pass`,
//! `place 6`, `$10`, `1,000`. It is used for the command line, API requests, hand files and house
//! rules.
//!
//! Storage, the wire and output use the canonical names, and [`FromStr`](core::str::FromStr)
//! accepts only those. Ambiguous input is rejected with an error that names both meanings.

mod amount;
mod name;
mod odds;
mod split;

use alloc::format;
use alloc::string::String;
use core::fmt;

use super::{Bet, Chips};
pub use amount::{chips, odds_multiples, ratio};
pub use odds::SomeOdds;
use split::split;

/// A bet as it was typed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Typed {
    /// This bet.
    Bet(Bet),
    /// Odds whose flat bet was not named; it is inferred from the player's bets at a table.
    Odds(SomeOdds),
}

/// A parse error, with a hint on what to type instead.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ParseError {
    message: String,
    kind: ErrorKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ErrorKind {
    /// The text resembles no bet.
    UnknownBet,
    /// The whole text is the name of either of two bets.
    TwoBets,
    Other,
}

impl ParseError {
    const fn new(message: String) -> Self {
        Self { message, kind: ErrorKind::Other }
    }

    /// Starts the message with the part of the text that it is about.
    fn about(self, part: &str) -> Self {
        Self { message: format!("{part:?}: {}", self.message), ..self }
    }

    /// Whether the text resembles no bet at all, so that the error has no hint.
    pub const fn is_unknown_bet(&self) -> bool {
        matches!(self.kind, ErrorKind::UnknownBet)
    }

    /// Whether the text is a name that two bets have, such as `no 4`.
    pub const fn names_two_bets(&self) -> bool {
        matches!(self.kind, ErrorKind::TwoBets)
    }
}

const MAX_TEXT_BYTES: usize = 100;

/// Parses a bet, such as `pass`, `Place 6`, `6`, `hard8` or `odds`.
pub fn bet(text: &str) -> Result<Typed, ParseError> {
    if let Ok(bet) = text.parse() {
        return Ok(Typed::Bet(bet));
    }
    if text.len() > MAX_TEXT_BYTES {
        return Err(ParseError::new(format!("not a bet: longer than {MAX_TEXT_BYTES} bytes")));
    }
    if split::has_amount(text) {
        return Err(split::ambiguous());
    }
    match odds::read(text) {
        Some(odds) => odds,
        None => name::read(text).map(Typed::Bet),
    }
}

/// Parses a fully specified bet; a bare `odds` is an error.
pub fn whole_bet(text: &str) -> Result<Bet, ParseError> {
    match bet(text)? {
        Typed::Bet(bet) => Ok(bet),
        Typed::Odds(odds) => {
            Err(ParseError::new(format!("specify which odds, such as {}", odds.example())))
        }
    }
}

/// Parses a bet and its stake, such as `place 6 12`, `10 on pass` or `place $10 on the 5`.
pub fn stake(text: &str) -> Result<(Typed, Chips), ParseError> {
    let Some((name, amount)) = split(text)? else {
        let typed = bet(text)?;
        return Err(ParseError::new(match chips(text) {
            Ok(amount) => format!(
                "this could be {typed} without an amount, or {amount} chips on no bet: give both, \
                 such as \"{typed} 12\""
            ),
            Err(_) => format!("how many chips? Add them, such as \"{typed} 12\""),
        }));
    };
    match (bet(&name), chips(amount), bet(text)) {
        (Ok(typed), Ok(amount), _) => Ok((typed, amount)),
        (Err(_), Ok(amount), Ok(whole)) => Err(ParseError::new(format!(
            "this could be {whole} without an amount, or {amount} chips on {name:?} without a \
             number: give both, such as \"{whole} 12\""
        ))),
        (_, Err(_), Ok(whole)) => {
            Err(ParseError::new(format!("how many chips? Add them, such as \"{whole} 12\"")))
        }
        (Ok(_), Err(error), Err(_)) => Err(error.about(amount)),
        (Err(_), _, Err(error)) if error.names_two_bets() => Err(error),
        (Err(error), Ok(_), Err(_)) => Err(error.about(&name)),
        (Err(_), Err(_), Err(error)) => Err(error),
    }
}

/// Parses a bet with an optional amount, such as `place 6` or `place 6 12`.
pub fn part(text: &str) -> Result<(Typed, Option<Chips>), ParseError> {
    let Some((name, amount)) = split(text)? else { return Ok((bet(text)?, None)) };
    if let (Ok(bet), Ok(amount)) = (name.parse(), amount.parse()) {
        return Ok((Typed::Bet(bet), Some(Chips(amount))));
    }
    match (bet(&name), chips(amount), bet(text)) {
        (Ok(typed), Ok(amount), Ok(whole)) => Err(ParseError::new(format!(
            "this could be all of {whole}, or {amount} chips of {typed}: type \"{whole}\" or \
             \"{typed} {amount}\""
        ))),
        (_, _, Ok(whole)) => Ok((whole, None)),
        (Ok(typed), Ok(amount), Err(_)) => Ok((typed, Some(amount))),
        (Ok(_), Err(error), Err(_)) => Err(error.about(amount)),
        (Err(_), _, Err(error)) if error.names_two_bets() => Err(error),
        (Err(error), Ok(_), Err(_)) => Err(error.about(&name)),
        (Err(_), Err(_), Err(error)) => Err(error),
    }
}

/// Rejects an amount of zero.
pub fn some(amount: Chips) -> Result<Chips, ParseError> {
    if amount == Chips::ZERO {
        return Err(ParseError::new("the amount is zero: enter at least one chip".into()));
    }
    Ok(amount)
}

impl fmt::Display for Typed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bet(bet) => bet.fmt(formatter),
            Self::Odds(odds) => odds.fmt(formatter),
        }
    }
}

#[cfg(test)]
mod tests;
