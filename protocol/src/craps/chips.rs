//! Chips, players, rounds and moments.

use core::fmt;

use serde::de::{self, Unexpected, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use super::spoken;

use crate::block::Height;
use crate::time::BlockTime;

/// A whole number of chips.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Chips(pub u64);

impl Chips {
    /// No chips.
    pub const ZERO: Self = Self(0);

    /// Checked addition; `None` on overflow.
    pub const fn checked_add(self, more: Self) -> Option<Self> {
        match self.0.checked_add(more.0) {
            Some(sum) => Some(Self(sum)),
            None => None,
        }
    }

    /// Checked subtraction; `None` if the result would be negative.
    pub const fn checked_sub(self, fewer: Self) -> Option<Self> {
        match self.0.checked_sub(fewer.0) {
            Some(rest) => Some(Self(rest)),
            None => None,
        }
    }
}

impl<'de> Deserialize<'de> for Chips {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            deserializer.deserialize_any(TypedChips)
        } else {
            u64::deserialize(deserializer).map(Self)
        }
    }
}

/// Accepts the forms written by programs, users and spreadsheets: `1000`, `"1,000"` or `1000.0`.
struct TypedChips;

impl Visitor<'_> for TypedChips {
    type Value = Chips;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a whole number of chips")
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<Chips, E> {
        Ok(Chips(number))
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<Chips, E> {
        /// Below this, `f64` represents every integer exactly.
        const EXACT: u64 = 1 << 53;
        let whole = number as u64;
        if whole as f64 == number && whole < EXACT {
            Ok(Chips(whole))
        } else {
            Err(E::invalid_value(Unexpected::Float(number), &self))
        }
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Chips, E> {
        spoken::chips(text).map_err(E::custom)
    }
}

impl fmt::Display for Chips {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// A player's id, opaque to the game.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Player(pub [u8; 32]);

/// The number of a table's roll, from 1. Bets belong to the round of the roll that they are made
/// for.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Round(pub u64);

impl Round {
    /// The round after this one.
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl fmt::Display for Round {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// The block height and consensus timestamp of an action at a table.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Moment {
    /// The block's height.
    pub height: Height,
    /// The block's timestamp.
    pub time: BlockTime,
}
