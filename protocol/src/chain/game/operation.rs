//! The operations of hosts, members and applicants.

use alloc::boxed::Box;

use serde::{Deserialize, Serialize};

use super::{Claim, InvitationTerms};
use crate::chain::allowance::Payment;
use crate::chain::{Operation, TableId, ValidatorCard};
use crate::craps::Chips;
use crate::identity::{Address, PeerId};

/// An operation on a hosted game or on the list of applicants. Unless it names a host, it applies
/// to the sender's own game.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GameOperation {
    /// Starts a night and resets tonight's figures. The first one creates the game.
    StartNight {
        /// One of the sender's tables.
        table: TableId,
        /// The usual amount of a buy-in or re-buy.
        buy_in: Chips,
    },
    /// Replaces the invitation: refunds the old one's escrow, and escrows the new one's budget.
    Invite(InvitationTerms),
    /// Revokes the invitation and refunds its escrow.
    Revoke,
    /// Joins a game with its invitation. This is the only operation that needs no account.
    Claim(Claim),
    /// Admits a waiting player, whose buy-in is paid from the escrow.
    Admit {
        /// The player.
        player: PeerId,
    },
    /// Requests a re-buy as a member, or withdraws the request.
    RequestRebuy {
        /// The game's host.
        host: PeerId,
        /// `false` withdraws the request.
        wanted: bool,
    },
    /// Pays a buy-in or re-buy from the sender's account, and makes the player an invited member.
    Grant {
        /// The player, whose account is created if necessary.
        player: Address,
        /// The chips; may be zero.
        amount: Chips,
    },
    /// Declines a player's request to join or for a re-buy.
    Decline {
        /// The player.
        player: PeerId,
    },
    /// Removes a member from the list. Its winnings are added to those of the others.
    Forget {
        /// The member.
        player: PeerId,
    },
    /// Applies to become a validator, or renews the application.
    Apply {
        /// The sender's own card.
        card: Box<ValidatorCard>,
    },
    /// Withdraws the sender's application or, as a validator, declines another.
    RemoveApplicant {
        /// The applicant.
        applicant: PeerId,
    },
}

impl GameOperation {
    /// The cost of executing it, in the mempool's units: it copies one entry, and may verify
    /// signatures.
    pub(in crate::chain) const fn work(&self) -> usize {
        match self {
            Self::Apply { .. } => 6,
            Self::Claim(_) => 3,
            Self::StartNight { .. }
            | Self::Invite(_)
            | Self::Revoke
            | Self::Admit { .. }
            | Self::RequestRebuy { .. }
            | Self::Grant { .. }
            | Self::Decline { .. }
            | Self::Forget { .. }
            | Self::RemoveApplicant { .. } => 1,
        }
    }

    /// The chips that it moves directly between accounts, given the sender's balance afterwards.
    /// Chips in escrow carry no allowance, like those on a table.
    pub(in crate::chain) fn payment(&self, left: Chips) -> Option<Payment> {
        let Self::Grant { player, amount } = self else { return None };
        (*amount > Chips::ZERO).then_some(Payment { to: player.peer, amount: *amount, left })
    }
}

impl From<GameOperation> for Operation {
    fn from(operation: GameOperation) -> Self {
        Self::Game(operation)
    }
}

impl Operation {
    /// The claim of an invitation, if this is one.
    pub const fn as_claim(&self) -> Option<&Claim> {
        if let Self::Game(GameOperation::Claim(claim)) = self { Some(claim) } else { None }
    }

    /// Whether its sender must already have an account. A claim creates one.
    pub const fn needs_account(&self) -> bool {
        self.as_claim().is_none()
    }
}
