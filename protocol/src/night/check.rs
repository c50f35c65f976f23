//! The result of checking a tournament's scores, and the sentences for it.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Change, ChangeKind, Score, counted};
use crate::identity::PeerId;

/// A node's verdict on a tournament's scores.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(rename = "ScoreCheck"))]
#[non_exhaustive]
pub struct Check {
    /// Whether this node has computed the scores that it shows from verified receipts. Otherwise
    /// they are the host's word.
    pub is_computed: bool,
    /// The number of rolls whose receipts it has scored.
    pub rolls: u64,
    /// Whether the host has signed the end, and this node has checked every roll up to it.
    pub is_final: bool,
    /// The points in which the host is wrong.
    pub alarms: Vec<Alarm>,
    /// The inputs of the scores that rest on the host's word.
    pub claims: Vec<Claim>,
    /// Whether the tournament began under 0.8.0, whose records leave more to the host's word.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_old_record: bool,
}

/// A point in which the host is wrong.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(rename = "ScoreAlarm"))]
#[serde(tag = "type", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Alarm {
    /// The host has signed another result than the rolls give.
    WrongScore {
        /// The player.
        player: PeerId,
        /// The host's result, if it lists the player.
        signed: Option<Score>,
        /// The result of the same rolls, if the player has entered.
        computed: Option<Score>,
    },
    /// The host has signed another number of decided come-outs than the rolls give.
    WrongCount {
        /// The host's number.
        signed: u32,
        /// The number in the same rolls.
        computed: u32,
    },
    /// The host has signed two records that contradict each other.
    Conflict {
        /// The contradiction.
        change: Change,
    },
    /// The rolls are not from the night that the host's record names.
    OtherNight,
}

/// An input of the scores that no receipt proves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(rename = "HostClaim"))]
#[serde(tag = "type", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Claim {
    /// A line bet that was returned with a freed seat has counted.
    FreedSeat {
        /// The come-out's roll.
        roll: u64,
        /// The player.
        player: PeerId,
        /// The stake on the pass line, minus that on don't pass.
        line: i64,
    },
    /// A player was not on the entry list at this roll, so their bets did not count.
    Excluded {
        /// The roll.
        roll: u64,
        /// The player.
        player: PeerId,
    },
    /// A player is banned, and gets no place.
    Banned {
        /// The player.
        player: PeerId,
    },
    /// A roll does not count, because the host's node lacks it.
    LostRoll {
        /// The roll.
        roll: u64,
    },
    /// The tournament ended before its last come-out, at a time of the host's choice.
    EarlyEnd {
        /// The number of come-outs that were played.
        played: u32,
    },
    /// The record differs from an earlier one, which the host puts down to a restart or a restore.
    Changed {
        /// The difference.
        change: Change,
    },
    /// The host has signed the end, but the table had further rolls, which this node has counted.
    UnsignedRolls {
        /// The first of them.
        roll: u64,
    },
    /// The record is about other rolls than this node's, so the host's scores cannot be compared.
    OtherRolls,
    /// The table had rolls before the tournament's first, as it has if an earlier night used it.
    LateStart {
        /// The first roll that counts.
        roll: u64,
    },
    /// The table has closed, and the record has rolls for which this node finds no receipt.
    MissingRolls {
        /// The first of them.
        roll: u64,
    },
}

/// Returns the name of the player with a key.
pub type Namer<'a> = &'a dyn Fn(&PeerId) -> String;

impl Check {
    /// Returns a sentence for each point that rests on the host's word.
    pub fn unproved(&self, name: Namer<'_>) -> Vec<String> {
        const OLD_RECORD: &str = "The record has the form of release 0.8.0, which proves neither the \
                                  night's number and start, nor that it lists every returned bet.";
        let claims = self.claims.iter().map(|claim| claim.describe(name));
        claims.chain(self.is_old_record.then(|| OLD_RECORD.into())).collect()
    }

    /// Returns one sentence about the scores on display. `place` is such as `on this phone`.
    pub fn summary(&self, place: &str) -> String {
        let rolls = counted(self.rolls, "roll");
        if !self.is_computed {
            format!("The scores are the host's word: they are not checked {place} yet.")
        } else if !self.alarms.is_empty() {
            format!("The host's record is wrong. These scores were computed {place}, from {rolls}.")
        } else if self.is_final {
            format!("Final scores checked {place}, from {rolls}.")
        } else {
            format!("Scores checked {place}, from {rolls} so far.")
        }
    }
}

impl Alarm {
    /// Returns one sentence, with both figures.
    pub fn describe(&self, name: Namer<'_>) -> String {
        match self {
            Self::WrongScore { player, signed, computed } => {
                let differs_in_score = signed.map(|own| own.score) != computed.map(|own| own.score);
                let [signed, computed] = [signed, computed].map(|result| match result {
                    None => "no score".into(),
                    Some(result) if differs_in_score => format!("a score of {}", result.score),
                    Some(Score { missed, skipped, .. }) => {
                        format!("{missed} missed and {}", counted(*skipped, "skipped come-out"))
                    }
                });
                format!("The host gives {} {signed}, but the rolls give {computed}.", name(player))
            }
            Self::WrongCount { signed, computed } => format!(
                "The host counts {}, but the rolls show {computed}.",
                counted(*signed, "come-out")
            ),
            Self::Conflict { change } => {
                format!("The host has signed two records that differ in {}.", subject(change, name))
            }
            Self::OtherNight => {
                "The host's record names a night that did not have these rolls.".into()
            }
        }
    }
}

impl Claim {
    fn describe(&self, name: Namer<'_>) -> String {
        match self {
            Self::FreedSeat { roll, player, line: 0 } => {
                format!("{} was offline at roll {roll}, without a line bet.", name(player))
            }
            Self::FreedSeat { roll, player, line } => format!(
                "{} was offline at roll {roll}, with {} that still counted.",
                name(player),
                line_bet(*line)
            ),
            Self::Excluded { roll, player } => {
                format!(
                    "{} was not on the entry list at roll {roll}, and lost any score.",
                    name(player)
                )
            }
            Self::Banned { player } => format!("{} is banned, and gets no place.", name(player)),
            Self::LostRoll { roll } => {
                format!("Roll {roll} does not count, because the host's node lacks it.")
            }
            Self::EarlyEnd { played } => {
                format!("The tournament ended early, after {}.", counted(*played, "come-out"))
            }
            Self::Changed { change } => format!(
                "The host has changed {}, as a restore or a new choice of terms can do.",
                subject(change, name)
            ),
            Self::UnsignedRolls { roll } => format!(
                "The host's record ends before roll {roll}, but the table rolled on. Those rolls \
                 are counted here."
            ),
            Self::OtherRolls => {
                "The host's record is about other rolls than these, as happens after a restore."
                    .into()
            }
            Self::LateStart { roll } => {
                format!("The tournament began with roll {roll} of its table.")
            }
            Self::MissingRolls { roll } => {
                format!("The host's record includes roll {roll}, but no receipt of it was found.")
            }
        }
    }
}

fn subject(Change { kind, roll, player }: &Change, name: Namer<'_>) -> String {
    let player = player.as_ref().map(name).unwrap_or_default();
    match kind {
        ChangeKind::Terms => "the terms".into(),
        ChangeKind::FreedSeat => format!("the freed seat of {player} at roll {roll}"),
        ChangeKind::Admission => format!("whether {player} competes from roll {roll} on"),
        ChangeKind::Rolls => format!("the rolls that count, from roll {roll} on"),
        ChangeKind::End => "the end of the tournament".into(),
    }
}

fn line_bet(line: i64) -> String {
    format!("{} on {}", line.unsigned_abs(), if line > 0 { "Pass" } else { "Don't pass" })
}
