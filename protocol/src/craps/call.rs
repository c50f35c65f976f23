//! The stickman's call after a roll.

use alloc::string::String;
use core::fmt;

use serde::{Deserialize, Serialize};

use super::{Dice, Settlement};

/// A roll's effect on the line bets. Displays as a few words, such as `seven out`, or as an empty
/// string if the roll changed nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Call {
    /// A come-out roll on which pass wins at once.
    Natural,
    /// A come-out roll on which pass loses at once.
    Craps,
    /// A come-out roll that sets the point.
    PointSet,
    /// The point before a 7.
    PointMade,
    /// A 7 before the point, which ends the hand.
    SevenOut,
    /// A roll that neither made the point nor ended the hand.
    PointStays,
}

impl Call {
    /// The call for a settled roll.
    pub const fn of(settlement: &Settlement) -> Self {
        let Settlement { dice, point_before, point_after, .. } = settlement;
        match (point_before, point_after) {
            (None, Some(_)) => Self::PointSet,
            (None, None) if matches!(dice.total(), 7 | 11) => Self::Natural,
            (None, None) => Self::Craps,
            (Some(_), Some(_)) => Self::PointStays,
            (Some(_), None) if dice.total() == 7 => Self::SevenOut,
            (Some(_), None) => Self::PointMade,
        }
    }

    /// The stickman's words, such as `Seven out, line away`.
    pub fn words(self, dice: Dice) -> String {
        let is_point = matches!(self, Self::PointSet | Self::PointMade);
        let rolled = match dice.total() {
            2 if is_point => "Two",
            3 if is_point => "Three",
            12 if is_point => "Twelve",
            2 => "Craps two",
            3 => "Craps three",
            7 if self == Self::SevenOut => "Seven out",
            7 => "Winner seven",
            11 => "Yo-leven",
            12 => "Craps twelve",
            4 if dice.is_hard() => "Four the hard way",
            6 if dice.is_hard() => "Six the hard way",
            8 if dice.is_hard() => "Eight the hard way",
            10 if dice.is_hard() => "Ten the hard way",
            4 => "Easy four",
            5 => "Five",
            6 => "Easy six",
            8 => "Easy eight",
            9 => "Nine",
            _ => "Easy ten",
        };
        let line = match self {
            Self::Natural | Self::PointMade => ", front line winner",
            Self::Craps | Self::SevenOut => ", line away",
            Self::PointSet => ", mark the point",
            Self::PointStays => "",
        };
        [rolled, line].concat()
    }
}

impl fmt::Display for Call {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Natural => "natural",
            Self::Craps => "craps",
            Self::PointSet => "point set",
            Self::PointMade => "point made",
            Self::SevenOut => "seven out",
            Self::PointStays => "",
        })
    }
}
