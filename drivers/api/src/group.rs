//! Group invitations: the request that creates one, and the steps by which a player claims a place
//! (`protocol/docs/games.md`). Drivers read the game, submit the claim and show the result.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use bitcraps_protocol::block::{Header, Height};
use bitcraps_protocol::chain::game::{
    Game, GameRejection, InvitationTerms, MEMBERS, claim_outcome,
};
use bitcraps_protocol::identity::PeerId;
use serde::{Deserialize, Deserializer, Serialize};

use crate::game::is_full;
use crate::request::optional_amount;
use crate::ticket::GroupPass;

/// The number of consecutive refusals of a claim that the game allows, after which a driver gives up.
pub const MAX_REFUSALS: u32 = 20;

/// A request to create or renew the invitation to this node's game.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
// Generated clients know the schema by this name.
#[cfg_attr(
    feature = "schema",
    derive(schemars::JsonSchema),
    schemars(rename = "GroupInvitationRequest")
)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct GroupRenewal {
    /// The chips that each new member receives; `None` selects the game's buy-in. If omitted, a
    /// renewal keeps the current value, and a first invitation has the game's buy-in.
    #[serde(deserialize_with = "optional_amount", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(with = "Option<crate::schema::Amount>"))]
    pub buy_in: Option<u64>,
    /// The maximum number of new members, from 1 to 128. If omitted, a renewal keeps the current
    /// value, and a first invitation has `8`.
    #[serde(deserialize_with = "not_null", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(with = "u16"))]
    #[doc(alias = "max_members")]
    pub places: Option<u16>,
    /// The time for which the link admits new members, in seconds. If omitted, a renewal keeps the
    /// current value, and a first invitation has `43200`.
    #[serde(deserialize_with = "not_null", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(with = "u64"))]
    pub expires_in_seconds: Option<u64>,
    /// Whether the host must admit each player. If omitted, a renewal keeps the current value, and
    /// a first invitation has `false`.
    #[serde(deserialize_with = "not_null", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(with = "bool"))]
    pub needs_approval: Option<bool>,
    /// Whether to invalidate the current link. Otherwise it is reused, unless it was revoked.
    pub new_link: bool,
    /// Whether to return the current invitation unchanged, even if it is full or has expired,
    /// instead of applying these terms. Fails if it was revoked; `new_link` overrides it.
    pub keep_current: bool,
    /// The game's table. If the node hosts no game yet, one is started there.
    pub table: Option<u32>,
    /// Whether the request had `"buy_in": null`, which asks for the game's buy-in. The node sets it.
    #[serde(skip)]
    pub wants_usual_buy_in: bool,
}

impl GroupRenewal {
    /// Sets a lifetime that is known to be in seconds. One that the API would refuse, because it
    /// looks like milliseconds, is shortened by a second.
    pub fn set_lifetime(&mut self, seconds: Option<u64>) {
        self.expires_in_seconds =
            seconds.map(|seconds| seconds - u64::from(looks_like_ms(seconds)));
    }
}

/// Whether a lifetime is a multiple of five minutes in milliseconds. In seconds, such a number is a
/// whole number of days only every 125 days.
pub const fn looks_like_ms(seconds: u64) -> bool {
    seconds > 0 && seconds.is_multiple_of(300_000)
}

/// Deserializes a term that may be omitted, but not be `null`.
fn not_null<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    deserializer: D,
) -> Result<Option<T>, D::Error> {
    T::deserialize(deserializer).map(Some)
}

/// A group invitation, with its short code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct GroupInvitationView {
    /// The ticket. Anyone who has it can claim a place.
    pub ticket: String,
    /// The game's table.
    pub table: u32,
    /// The chips that each new member receives.
    pub buy_in: u64,
    /// The maximum number of new members.
    #[doc(alias = "max_members")]
    pub places: u16,
    /// The chips set aside for all places: the most that a leaked link can cost.
    pub budget: u64,
    /// The time from which claims are rejected, in Unix milliseconds.
    pub expires_ms: u64,
    /// Whether the host must admit each player.
    pub needs_approval: bool,
    /// Whether this is a new link. If so, earlier links no longer admit new members.
    pub is_new_link: bool,
    /// The node addresses in the ticket.
    pub hints: Vec<String>,
    /// Absent if the invitation has expired, or if links do not lead directly to this node's page
    /// on the local network.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub short_code: Option<ShortCodeView>,
}

/// The short forms of a group link, which work only on the local network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ShortCodeView {
    /// The page's address, such as `192.168.1.20:7713`.
    pub address: String,
    /// The code to type there, such as `K7HM-3XPD`.
    pub code: String,
    /// The URL that combines the address and the code.
    pub link: String,
    /// A longer URL for a QR code. It also works while wrong guesses block the code.
    pub qr_link: String,
}

impl GroupInvitationView {
    /// Describes the invitation with these terms, without a short code.
    pub fn new(
        ticket: String,
        table: u32,
        terms: InvitationTerms,
        is_new_link: bool,
        hints: Vec<String>,
    ) -> Self {
        let InvitationTerms { key: _, buy_in, places, expires, needs_approval } = terms;
        Self {
            ticket,
            table,
            buy_in: buy_in.0,
            places,
            budget: buy_in.0.saturating_mul(places.into()),
            expires_ms: expires.as_millis(),
            needs_approval,
            is_new_link,
            hints,
            short_code: None,
        }
    }
}

/// The state of a player's claim. Only `Waiting` is followed by another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "state", rename_all = "snake_case")]
pub enum ClaimState {
    /// The player became a member.
    Joined {
        /// The buy-in that it received.
        amount: u64,
        /// The game's table.
        table: u32,
    },
    /// The player was already a member, and receives nothing.
    Member {
        /// The game's table.
        table: u32,
    },
    /// The player waits for the host's approval.
    Waiting,
    /// The host declined the player.
    Declined,
    /// The invitation has expired.
    Expired,
    /// The invitation or the game has no place left. A [`ClaimReport`] says which.
    Full,
    /// Too many players are waiting for approval.
    TooManyWaiting,
    /// The host revoked the invitation.
    Revoked,
    /// The host replaced the link, or no longer has a game.
    Replaced,
}

impl ClaimState {
    /// Whether the player is in the game.
    pub const fn is_member(self) -> bool {
        matches!(self, Self::Joined { .. } | Self::Member { .. })
    }
}

impl fmt::Display for ClaimState {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Joined { amount: 0, .. } => "you are in the game",
            Self::Joined { amount, .. } => {
                return write!(formatter, "you are in the game, with a buy-in of {amount} chips");
            }
            Self::Member { .. } => "welcome back: you are already in this game",
            Self::Waiting => "waiting for the host to let you in",
            Self::Declined => "the host declined your request to join",
            Self::Expired => "this link has expired: ask the host to renew it",
            Self::Full => "this game is full: ask the host for more places",
            Self::TooManyWaiting => "too many players are waiting to join: try again later",
            Self::Revoked => "the host has revoked this link: ask for a new one",
            Self::Replaced => "this link is no longer valid: ask the host for the current one",
        })
    }
}

/// A [`ClaimState`] with the details that decide the player's next step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
#[doc(hidden)]
pub struct ClaimReport {
    /// The state.
    #[serde(flatten)]
    pub state: ClaimState,
    /// Whether the state is `Full` because of the game's member limit, which more places do not
    /// raise.
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    pub at_member_limit: bool,
}

impl fmt::Display for ClaimReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.at_member_limit {
            return self.state.fmt(formatter);
        }
        write!(
            formatter,
            "this game is full, at its limit of {MEMBERS} members: ask the host to make room with \
             `game forget --absent`, then join with the link again"
        )
    }
}

/// Decides a player's next step from successive states of the host's game.
#[derive(Clone, Debug)]
pub struct Claimant {
    key: PeerId,
    player: PeerId,
    /// The terms of the invitation that is known to have accepted a claim of this player.
    accepted_by: Option<InvitationTerms>,
    /// The terms at the last [`Step::Claim`].
    claimed: Option<InvitationTerms>,
    /// States below this height are outdated.
    height: Height,
    /// Whether the game was at its member limit in the last step.
    is_game_full: bool,
}

/// The next step of a [`Claimant`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Submit [`GroupPass::claim`], and call [`Claimant::finalized`] if it succeeds.
    Claim,
    /// Read the game again: this state is outdated.
    Retry,
    /// Show this state.
    Report(ClaimState),
}

impl Claimant {
    /// Starts the claim of `player`, or resumes one from an earlier run.
    pub fn new(pass: &GroupPass, player: PeerId) -> Self {
        let key = pass.keypair().peer();
        Self {
            key,
            player,
            accepted_by: None,
            claimed: None,
            height: Height(0),
            is_game_full: false,
        }
    }

    /// Records that the claim was executed in the block at `height`.
    pub fn finalized(&mut self, height: Height) {
        self.accepted_by = self.claimed;
        self.height = self.height.max(height);
    }

    /// Adds the details to the state that the last step reported.
    #[doc(hidden)]
    pub fn report(&self, state: ClaimState) -> ClaimReport {
        ClaimReport { state, at_member_limit: state == ClaimState::Full && self.is_game_full }
    }

    /// Returns the next step, given the host's game after the block with this header.
    pub fn step(&mut self, header: &Header, game: Option<&Game>) -> Step {
        if header.height < self.height {
            return Step::Retry;
        }
        self.height = header.height;
        let Some(game) = game else { return Step::Report(ClaimState::Replaced) };
        self.is_game_full = is_full(game);
        let (table, terms) = (game.table.0, game.invitation.as_ref().map(|it| it.terms));
        // A player who waits under a newer link must not be turned away for opening an older one.
        if game.waiting().contains(&self.player) {
            self.accepted_by = terms;
            return Step::Report(ClaimState::Waiting);
        }
        Step::Report(match claim_outcome(Some(game), &self.key, &self.player, header.time) {
            Err(GameRejection::AlreadyMember) if self.accepted_by.is_some() => {
                let amount = game.members.get(&self.player).map_or(0, |it| it.bought_overall.0);
                ClaimState::Joined { amount, table }
            }
            Err(GameRejection::AlreadyMember) => ClaimState::Member { table },
            Err(GameRejection::Revoked) => ClaimState::Revoked,
            // Renewing an invitation also empties the waiting list, but changes the terms.
            _ if terms.is_some() && self.accepted_by == terms => ClaimState::Declined,
            Ok(_) => {
                self.claimed = terms;
                return Step::Claim;
            }
            Err(GameRejection::Expired) => ClaimState::Expired,
            Err(GameRejection::Full | GameRejection::TooManyMembers) => ClaimState::Full,
            Err(GameRejection::TooManyWaiting) => ClaimState::TooManyWaiting,
            Err(_) => ClaimState::Replaced,
        })
    }
}
