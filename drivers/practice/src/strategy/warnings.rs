//! Warnings about lines of a strategy that were not played as written.

use std::fmt;

use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::craps::odds::Offer;
use bitcraps_protocol::craps::{Bet, Chips, Number, Rules};
use serde::Serialize;

use super::Strategy;
use super::part::{Part, Wager};

/// A line that was not played as written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Warning {
    /// The line, from 1.
    pub line: u64,
    /// The kind of problem.
    pub kind: WarningKind,
    /// A description for people.
    pub message: String,
}

/// The kind of a [`Warning`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum WarningKind {
    /// The line, or a bet on it, had no effect.
    Unused,
    /// The table allowed less than the line asks for.
    Capped,
    /// Odds were left out because they are below the smallest stake.
    TooSmall,
}

/// A departure from a part, seen during play.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Note {
    Capped { bet: Bet, on: Option<Number>, wanted: Chips, allowed: Chips },
    TooSmall { bet: Bet, number: Number, wanted: Chips, minimum: Chips },
}

/// Observations of play, by the index of the part. They can be merged in any order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Notes {
    used: Vec<bool>,
    notes: SortedSet<(usize, Note)>,
}

impl Notes {
    pub(super) fn mark_used(&mut self, part: usize) {
        if self.used.len() <= part {
            self.used.resize(part + 1, false);
        }
        self.used[part] = true;
    }

    pub(super) fn note(&mut self, part: usize, note: Note) {
        self.notes.insert((part, note));
    }

    pub(super) fn add(&mut self, other: Self) {
        for (part, _) in other.used.iter().enumerate().filter(|(_, is_used)| **is_used) {
            self.mark_used(part);
        }
        self.notes.extend(other.notes);
    }

    /// Returns at most one warning of each kind per line, in the order of the lines.
    pub(super) fn warnings(&self, strategy: &Strategy, rules: &Rules) -> Vec<Warning> {
        let mut found = SortedMap::new();
        for (index, part) in strategy.parts.iter().enumerate() {
            if self.used.get(index) != Some(&true) {
                let key = (part.line, WarningKind::Unused);
                found.entry(key).or_insert_with(|| unused(part, rules));
            }
        }
        for (index, note) in &self.notes {
            let (kind, message) = note.describe();
            found.entry((strategy.parts[*index].line, kind)).or_insert(message);
        }
        found.into_iter().map(|((line, kind), message)| Warning { line, kind, message }).collect()
    }
}

impl Note {
    fn describe(self) -> (WarningKind, String) {
        match self {
            Self::Capped { bet, on, wanted, allowed } => {
                let stake = match on {
                    Some(number) => format!("odds of {wanted} on the {number} were"),
                    None => format!("{bet} {wanted} was"),
                };
                let message =
                    format!("the table caps this bet: for example, {stake} played as {allowed}");
                (WarningKind::Capped, message)
            }
            Self::TooSmall { number, wanted, minimum, .. } => (
                WarningKind::TooSmall,
                format!(
                    "odds of {wanted} on the {number} were not bet: the table takes at least \
                     {minimum}"
                ),
            ),
        }
    }
}

fn unused(part: &Part, rules: &Rules) -> String {
    match &part.what {
        Wager::Flat(flat) => {
            let reason = match Offer::of(flat.bet, rules) {
                None => "this table does not offer it".to_owned(),
                Some(offer) => {
                    format!("it opens {}; check its conditions and the other lines", offer.when)
                }
            };
            format!("{} was never bet: {reason}", flat.bet)
        }
        Wager::Odds { .. } => {
            "these odds were never bet: they need a flat bet that is on a number and has no odds yet"
                .to_owned()
        }
        Wager::Down(_) => "nothing was ever taken down: check its bets and conditions".to_owned(),
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "line {}: {}", self.line, self.message)
    }
}
