//! Gives every player of a tournament one award for something that its rolls show.

use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::Roll;
use super::story::ScoreChange;
use crate::craps::Outcome;
use crate::identity::PeerId;
use crate::night::counted;

/// The awards in the order in which they are given out, each with its lowest value.
const KINDS: [(AwardKind, u64); 9] = [
    (AwardKind::BigWin, 1),
    (AwardKind::Comeback, 1),
    (AwardKind::HotShooter, 2),
    (AwardKind::Streak, 2),
    (AwardKind::FrontRunner, 2),
    (AwardKind::Contrarian, 1),
    (AwardKind::HighRoller, 1),
    (AwardKind::HardLuck, 1),
    (AwardKind::Reliable, 1),
];

/// A fact about one player's tournament. Another player may have done better.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Award {
    /// The player's key.
    pub key: PeerId,
    /// The kind of award.
    #[serde(rename = "type")]
    pub kind: AwardKind,
    /// The figure that its type names.
    pub value: u64,
}

/// The subject of an [`Award`], and the meaning of its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum AwardKind {
    /// The chips won on one roll.
    BigWin,
    /// The rise from a score below the player's start.
    Comeback,
    /// The come-outs that Pass won with the player as the shooter.
    HotShooter,
    /// The come-outs won in a row.
    Streak,
    /// The come-outs after which the player was first, and ahead of somebody.
    FrontRunner,
    /// The come-outs played on Don't pass.
    Contrarian,
    /// The chips at stake on one roll.
    HighRoller,
    /// The chips lost on one roll.
    HardLuck,
    /// The stakes that were bet in full.
    Reliable,
    /// Nothing: the player has never bet.
    Spectator,
}

/// One player's value for each kind of award.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Feats {
    /// By [`AwardKind`].
    values: [u64; KINDS.len()],
    start: i64,
    lowest: i64,
    /// The result of the current come-out's rolls so far.
    come_out_net: i64,
    streak: u64,
}

impl Award {
    /// Returns the award's name: `Big win`.
    pub const fn title(&self) -> &'static str {
        match self.kind {
            AwardKind::BigWin => "Big win",
            AwardKind::Comeback => "Comeback",
            AwardKind::HotShooter => "Hot shooter",
            AwardKind::Streak => "Streak",
            AwardKind::FrontRunner => "Front-runner",
            AwardKind::Contrarian => "Contrarian",
            AwardKind::HighRoller => "High roller",
            AwardKind::HardLuck => "Hard luck",
            AwardKind::Reliable => "Reliable",
            AwardKind::Spectator => "Spectator",
        }
    }

    /// Returns the fact for which it is given: `150 on one roll`.
    pub fn fact(&self) -> String {
        let (value, come_outs) = (self.value, counted(self.value, "come-out"));
        match self.kind {
            AwardKind::BigWin => format!("{value} on one roll"),
            AwardKind::Comeback => format!("climbed {value} from a low"),
            AwardKind::HotShooter => format!("won {come_outs} for Pass"),
            AwardKind::Streak => format!("won {come_outs} in a row"),
            AwardKind::FrontRunner => format!("led after {come_outs}"),
            AwardKind::Contrarian => format!("{come_outs} on Don't pass"),
            AwardKind::HighRoller => format!("{value} at stake on one roll"),
            AwardKind::HardLuck => format!("lost {value} on one roll"),
            AwardKind::Reliable => format!("bet {}", counted(value, "stake")),
            AwardKind::Spectator => "watched the dice".into(),
        }
    }

    /// Returns both: `Big win: 150 on one roll`.
    pub fn describe(&self) -> String {
        format!("{}: {}", self.title(), self.fact())
    }
}

impl Feats {
    pub(super) fn new(start: i64) -> Self {
        Self { start, lowest: start, ..Self::default() }
    }

    /// Notes a roll, after which the player with this `key` has this `score`.
    pub(super) fn add_roll(
        &mut self,
        key: &PeerId,
        roll: &Roll,
        change: ScoreChange,
        score: i64,
        is_first: bool,
    ) {
        let turn = roll.turns.get(key).copied().unwrap_or_default();
        let extreme = if change.bets > 0 { AwardKind::BigWin } else { AwardKind::HardLuck };
        self.raise(extreme, change.bets.unsigned_abs());
        self.raise(AwardKind::HighRoller, turn.line.stakes.saturating_add(turn.others.stakes));
        self.lowest = self.lowest.min(score);
        if self.lowest < self.start {
            self.raise(AwardKind::Comeback, score.abs_diff(self.lowest));
        }
        if roll.is_come_out {
            self.count_if(AwardKind::Contrarian, turn.side < 0);
            self.count_if(AwardKind::Reliable, change.missed == 0);
        }
        self.come_out_net = self.come_out_net.saturating_add(change.bets);
        if roll.ends_come_out {
            let has_won = core::mem::take(&mut self.come_out_net) > 0;
            self.streak = if has_won { self.streak + 1 } else { 0 };
            self.raise(AwardKind::Streak, self.streak);
            self.count_if(AwardKind::FrontRunner, is_first);
            let is_shooter = roll.shooter == Some(*key);
            self.count_if(AwardKind::HotShooter, is_shooter && roll.pass == Some(Outcome::Win));
        }
    }

    const fn value(&self, kind: AwardKind) -> u64 {
        self.values[kind as usize]
    }

    fn raise(&mut self, kind: AwardKind, value: u64) {
        self.values[kind as usize] = self.value(kind).max(value);
    }

    fn count_if(&mut self, kind: AwardKind, is_met: bool) {
        self.values[kind as usize] += u64::from(is_met);
    }
}

/// Gives each of the `players` an award, and as few as possible the same kind.
pub(super) fn distribute(players: &[(&PeerId, &Feats)]) -> Vec<Award> {
    let mut kinds = vec![None; players.len()];
    // First, each kind goes to a player whom nobody has beaten at it.
    for (kind, lowest) in KINDS {
        let best = players.iter().map(|(_, feats)| feats.value(kind)).fold(lowest, u64::max);
        let is_due =
            |index: &usize| kinds[*index].is_none() && players[*index].1.value(kind) == best;
        if let Some(index) = (0..players.len()).find(is_due) {
            kinds[index] = Some(kind);
        }
    }
    // The others get the least used kind for which they qualify.
    for (index, (_, feats)) in players.iter().enumerate() {
        if kinds[index].is_none() {
            let earned = KINDS.iter().filter(|(kind, lowest)| feats.value(*kind) >= *lowest);
            let uses = |kind: &AwardKind| kinds.iter().filter(|used| **used == Some(*kind)).count();
            kinds[index] = earned.map(|(kind, _)| *kind).min_by_key(uses);
        }
    }
    let awards = players.iter().zip(kinds).map(|((key, feats), kind)| Award {
        key: **key,
        kind: kind.unwrap_or(AwardKind::Spectator),
        value: kind.map_or(0, |kind| feats.value(kind)),
    });
    awards.collect()
}
