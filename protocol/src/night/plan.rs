//! A night's plan: its goal, limit on re-buys and breaks, and all else that its record tells guests.

use serde::{Deserialize, Serialize};

use super::{NightResults, Tournament};
use crate::collections::{SortedMap, SortedSet};
use crate::identity::PeerId;

/// The chat message with which a seated player asks for a break.
pub const BREAK: &str = "/break";
/// The chat message with which a seated player ends a break or a rest.
pub const BACK: &str = "/back";
/// The direct message with which a player asks the host for another tournament.
pub const REMATCH: &str = "/rematch";

/// All that is known of a night beside the chain.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NightView {
    /// The terms, and the state of play.
    pub plan: NightPlan,
    /// The inputs of the places.
    pub results: NightResults,
    /// The members who are the host's bots.
    pub bots: SortedSet<PeerId>,
    /// The members who have bet on some night, and whose overall winnings do not show it.
    pub season_bettors: SortedSet<PeerId>,
    /// How far block time was ahead of the host's clock when the night started.
    pub lead_ms: u64,
}

/// A night's goal and limit, and the reason for a pause.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct NightPlan {
    /// The round of the night's first roll.
    pub first_round: Option<u64>,
    /// The number of rolls, while the table is open.
    pub goal: Option<NightGoal>,
    /// The limit on re-buys.
    pub rebuys: Option<RebuyLimit>,
    /// Why the table is paused; `None` if it is not, or if the host has paused it.
    pub hold: Option<Hold>,
    /// When players may ask for a break, while the table is open.
    pub next_break: Option<NextBreak>,
    /// Whether the host has turned breaks off, whatever `next_break` says.
    #[serde(default)]
    pub breaks_off: bool,
    /// Whether the table is paused until the host says that everybody is in.
    #[serde(default)]
    pub lobby: bool,
    /// The members who have come to the lobby.
    #[serde(default)]
    pub arrivals: SortedSet<PeerId>,
    /// The number of chips to which the host tops up every member, in a rematch with equal chips.
    pub equal_chips: Option<u64>,
    /// The part of `equal_chips` that each member already had. For the limit on re-buys, it counts
    /// as bought in.
    #[serde(default)]
    pub brought: SortedMap<PeerId, u64>,
    /// The terms and scores, if the night is a tournament.
    #[serde(default, with = "only_in_json")]
    #[cfg_attr(feature = "schema", schemars(with = "Option<Tournament>"))]
    pub tournament: Option<Tournament>,
    /// Tonight's players who have lost their connection to the host.
    #[serde(default)]
    pub offline: SortedSet<PeerId>,
    /// The players whom the host removes once their stake has had its come-out roll.
    #[serde(default)]
    pub leaving: SortedSet<PeerId>,
    /// The number of each player's colour, from 0. It stays for the whole night.
    #[serde(default)]
    pub colours: SortedMap<PeerId, u8>,
    /// The number of tournaments that each member has won in the last 100 nights.
    #[serde(default)]
    pub wins: SortedMap<PeerId, u32>,
    /// The winners of the latest finished tournament.
    #[serde(default)]
    pub holders: SortedSet<PeerId>,
    /// The players who have asked for a rematch since the table closed.
    #[serde(default)]
    pub rematch: SortedSet<PeerId>,
    /// The block time at which the host's program was stopped; `None` once it runs again.
    #[serde(default)]
    pub stopped_ms: Option<u64>,
}

/// A number of rolls, after which the hand is played to its seven-out and the table closes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct NightGoal {
    /// The number of rolls, from the start of the night.
    pub rolls: u32,
    /// The round of the last of them.
    pub last_round: u64,
}

/// A limit on re-buys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct RebuyLimit {
    /// The number of re-buys that a player can get after one buy-in per night.
    pub limit: u32,
    /// The same in chips: a request is declined if tonight's `bought_in` would exceed it.
    pub max_bought_in: u64,
}

/// A pause that players can end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Hold {
    /// The cause.
    pub kind: HoldKind,
    /// The player who asked for the break.
    pub by: Option<PeerId>,
    /// The time at which it ends by itself, on the host's clock.
    pub until_ms: Option<u64>,
}

/// The cause of a [`Hold`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum HoldKind {
    /// A player has asked for a break.
    Break,
    /// Everybody with bets is away or, in a tournament, too many players are offline.
    Rest,
}

/// The earliest moment for the next break.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct NextBreak {
    /// The first round in which anybody may ask.
    pub round: u64,
    /// The time from which each player who has had a break may ask again.
    pub players: SortedMap<PeerId, u64>,
}

/// Whether a line in a table's chat is a request to the host's program, which screens do not show.
pub fn is_request(text: &str) -> bool {
    [BREAK, BACK].iter().any(|request| text.trim().eq_ignore_ascii_case(request))
}

impl NightView {
    /// Replaces the terms and scores.
    pub fn set_tournament(&mut self, tournament: Option<Tournament>) {
        self.plan.tournament.clone_from(&tournament);
        self.results.tournament = tournament;
    }
}

impl NightPlan {
    /// Whether `player`, who has `bought_in` chips tonight, may get a re-buy of `amount`.
    pub fn allows_rebuy(&self, player: &PeerId, bought_in: u64, amount: u64) -> bool {
        let brought = self.brought.get(player).copied().unwrap_or(0);
        self.tournament.is_none()
            && self
                .rebuys
                .is_none_or(|limit| limit.allows(bought_in.saturating_add(brought), amount))
    }
}

impl NightGoal {
    /// Returns the goal of a night whose first roll is in `first_round`.
    pub const fn new(rolls: u32, first_round: u64) -> Self {
        Self { rolls, last_round: first_round.saturating_add(rolls as u64).saturating_sub(1) }
    }

    /// Returns the number of rolls that are left while the table is in `round`.
    pub const fn left(self, round: u64) -> u64 {
        self.last_round.saturating_add(1).saturating_sub(round)
    }
}

impl RebuyLimit {
    /// Returns the limit for a game whose re-buys have `buy_in` chips, and whose link pays
    /// `link_buy_in`.
    pub fn new(limit: u32, buy_in: u64, link_buy_in: u64) -> Self {
        let rebuys = buy_in.saturating_mul(limit.into());
        Self { limit, max_bought_in: rebuys.saturating_add(buy_in.max(link_buy_in)) }
    }

    /// Whether a player who has `bought_in` chips tonight may get `amount` more.
    pub const fn allows(self, bought_in: u64, amount: u64) -> bool {
        bought_in.saturating_add(amount) <= self.max_bought_in
    }
}

impl Hold {
    /// Creates a hold that ends at `until_ms`.
    pub const fn new(kind: HoldKind, by: Option<PeerId>, until_ms: u64) -> Self {
        Self { kind, by, until_ms: Some(until_ms) }
    }
}

/// A record has fields of its own for a tournament, so it takes no bytes in the wire encoding.
pub(super) mod only_in_json {
    use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer};

    use super::Tournament;

    pub(crate) fn serialize<S: Serializer>(
        tournament: &Option<Tournament>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            tournament.serialize(serializer)
        } else {
            serializer.serialize_unit()
        }
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Tournament>, D::Error> {
        if deserializer.is_human_readable() {
            Option::deserialize(deserializer)
        } else {
            <()>::deserialize(deserializer).map(|()| None)
        }
    }
}
