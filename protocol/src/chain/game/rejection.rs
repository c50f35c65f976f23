//! The reasons why a game operation is rejected.

use serde::{Deserialize, Serialize};

use super::{APPLICANTS, MEMBERS};
use crate::chain::{CardError, Rejection};

/// The reason why a [`GameOperation`](super::GameOperation), or a seat at a hosted table, is
/// refused. It is sent to light nodes by index: append new variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum GameRejection {
    /// The account hosts no game.
    #[error("there is no such game: its host must start a night first")]
    NoGame,
    /// The table belongs to another account.
    #[error("a game needs a table of your own: open one first")]
    NotYourTable,
    /// The number of places is not between 1 and [`MEMBERS`].
    #[error("an invitation needs between 1 and {MEMBERS} places")]
    #[doc(alias = "InvalidMemberLimit")]
    BadPlaces,
    /// The new invitation's expiry is not in the future.
    #[error("the invitation would already have expired: choose a later time")]
    BadExpiry,
    /// The game has no invitation, or one with another key.
    #[error("this is not the game's current invitation: ask the host for a new link")]
    UnknownInvitation,
    /// The invitation's key did not sign the claim for this player, host and network.
    #[error("the invitation's signature is invalid: ask the host for the link again")]
    BadSignature,
    /// The invitation was revoked.
    #[error("the host has revoked this invitation: ask for a new link")]
    Revoked,
    /// The invitation has expired.
    #[error("this invitation has expired: ask the host for a new link")]
    Expired,
    /// All places of the invitation are taken.
    #[error("all places of this invitation are taken: the host can create a new one")]
    Full,
    /// The player is already an invited member.
    #[error("you are already in this game, and the buy-in is paid once: ask for a re-buy instead")]
    AlreadyMember,
    /// The player is already waiting for approval.
    #[error("you have already asked to join: wait for the host to let you in")]
    AlreadyWaiting,
    /// [`WAITING`](super::WAITING) players are waiting for approval.
    #[error("too many players are waiting to join: try again when the host has answered them")]
    TooManyWaiting,
    /// The game has [`MEMBERS`] invited members.
    #[error("this game already has {MEMBERS} members: the host must forget one first")]
    TooManyMembers,
    /// The player is not listed in the game.
    #[error("this player is not a member of the game: join it with the host's link")]
    NotAMember,
    /// The player has no such open request.
    #[error("there is no such request: it was already answered or withdrawn")]
    NoRequest,
    /// The member has already requested a re-buy.
    #[error("you have already asked for a re-buy: wait for the host's answer")]
    AlreadyRequested,
    /// The host cannot be forgotten.
    #[error("the host cannot be removed from its own game")]
    IsHost,
    /// Only invited members may sit at the table.
    #[error("only members may sit at this table: join with the host's link and wait for approval")]
    MembersOnly,
    /// The card is another identity's.
    #[error("you can only apply with your own validator card")]
    NotYourCard,
    /// The card is invalid.
    #[error("the validator card is not accepted: {0}")]
    BadCard(CardError),
    /// The applicant is a validator.
    #[error("you are already a validator")]
    AlreadyValidator,
    /// The applicant has no chips in its account.
    #[error("only players with chips can apply to validate: get a buy-in first")]
    NoChips,
    /// The list is full of applicants with at least as many chips.
    #[error("{APPLICANTS} players have already applied: ask a validator to decline one")]
    TooManyApplicants,
    /// The identity has no current application.
    #[error("there is no such application: it was answered, withdrawn or has expired")]
    NoApplication,
}

impl From<GameRejection> for Rejection {
    fn from(rejection: GameRejection) -> Self {
        Self::Game(rejection)
    }
}
