//! Hosted games (`docs/games.md`): a host's members, invitation and standings, and the players who
//! apply to become validators. All of it requires rules 3.
//!
//! A game only records and gates: it never changes a bet or a payout. `invitation` lets players in,
//! `members` holds the host's other operations, `standings` accumulates and ranks the results, and
//! `applicants` publishes validator cards.

mod applicants;
mod invitation;
mod members;
mod operation;
mod rejection;
mod standings;

use serde::{Deserialize, Serialize};

use super::execute::Execution;
use super::state::{State, StateEntry, StateKey};
use super::{Rejection, TableId};
use crate::collections::SortedMap;
use crate::craps::Chips;
use crate::identity::{Address, PeerId};
use crate::time::BlockTime;

pub use applicants::{APPLICANTS, APPLICATION_MS, Applicant, Applicants};
pub use invitation::{Admission, Claim, Invitation, InvitationTerms, WAITING, claim_outcome};
pub use operation::GameOperation;
pub use rejection::GameRejection;
pub use standings::{Period, Standing, Standings};

/// Maximum number of invited members of a game, including its host.
pub const MEMBERS: usize = 128;

/// Maximum number of guests of a game: members who bet at its table without an invitation.
pub const GUESTS: usize = 32;

/// An account's hosted game.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Game {
    /// The table of the current night. It may have closed since.
    pub table: TableId,
    /// The number of the current night, from 1.
    pub night: u32,
    /// When that night started.
    pub started: BlockTime,
    /// The usual amount of a buy-in or re-buy, as a default for clients.
    pub buy_in: Chips,
    /// The latest invitation, even if it has expired or was revoked.
    pub invitation: Option<Invitation>,
    /// At most [`MEMBERS`] invited members and [`GUESTS`] guests.
    pub members: SortedMap<PeerId, Member>,
    /// The net winnings of all players who are not listed, including forgotten members.
    pub others: Net,
    /// The net winnings of the bank, without deposits and withdrawals.
    pub bank: Net,
}

/// A player who is listed in a game.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Whether the player only bet at the table, and was neither invited nor granted a buy-in.
    pub is_guest: bool,
    /// Whether the player has requested a re-buy.
    pub wants_rebuy: bool,
    /// The last night on which the player joined, bought in or had a bet decided.
    pub last_night: u32,
    /// The chips received as buy-ins and re-buys tonight.
    pub bought_tonight: Chips,
    /// The chips received as buy-ins and re-buys over all nights.
    pub bought_overall: Chips,
    /// The net winnings at the hosted table.
    pub net: Net,
}

/// Net winnings in chips; negative for a loss.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Net {
    /// Since the current night started.
    pub tonight: i128,
    /// Over all nights.
    pub overall: i128,
}

/// Chips that a game operation moved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Movement {
    /// The transaction's zero-based index in its block.
    pub transaction: usize,
    /// The game's host.
    pub host: PeerId,
    /// The source and destination.
    pub kind: MovementKind,
    /// The chips; never zero.
    pub amount: Chips,
}

/// The source and destination of a [`Movement`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MovementKind {
    /// From the host's account into the invitation's escrow.
    Escrow,
    /// From the escrow back to the host's account.
    Refund,
    /// From the escrow to this player's account.
    BuyIn(PeerId),
    /// From the host's account to this player's.
    Grant(PeerId),
}

impl Game {
    /// The chips that its invitation holds.
    pub fn escrow(&self) -> Chips {
        self.invitation.as_ref().map_or(Chips::ZERO, |invitation| invitation.escrow)
    }

    /// Whether `player` is a member other than a guest.
    pub fn is_invited(&self, player: &PeerId) -> bool {
        self.members.get(player).is_some_and(|member| !member.is_guest)
    }

    /// Whether `player` may sit at the hosted table. Revoking an invitation that needs approval
    /// does not open the table to strangers.
    pub fn may_sit(&self, player: &PeerId) -> bool {
        self.is_invited(player)
            || self.invitation.as_ref().is_none_or(|invitation| !invitation.terms.needs_approval)
    }

    /// The players who wait for the host's approval, oldest first.
    pub fn waiting(&self) -> &[PeerId] {
        self.invitation.as_ref().map_or(&[], |invitation| &invitation.waiting)
    }

    fn guests(&self) -> usize {
        self.members.values().filter(|member| member.is_guest).count()
    }

    fn expect_room_for(&self, player: &PeerId) -> Result<(), GameRejection> {
        let has_room = self.is_invited(player) || self.members.len() - self.guests() < MEMBERS;
        if has_room { Ok(()) } else { Err(GameRejection::TooManyMembers) }
    }

    /// Records a buy-in, which makes `player` an invited member and answers its requests.
    fn record_buy_in(&mut self, player: PeerId, amount: Chips) {
        self.stop_waiting(&player);
        let member = self.members.entry(player).or_default();
        (member.is_guest, member.wants_rebuy, member.last_night) = (false, false, self.night);
        for bought in [&mut member.bought_tonight, &mut member.bought_overall] {
            bought.0 = bought.0.saturating_add(amount.0);
        }
    }

    fn stop_waiting(&mut self, player: &PeerId) {
        if let Some(invitation) = &mut self.invitation {
            invitation.waiting.retain(|waiting| waiting != player);
        }
    }
}

impl State {
    /// The game that `host` hosts.
    pub fn game(&self, host: &PeerId) -> Option<&Game> {
        self.entry(&StateKey::Game(*host))?.game()
    }

    /// The game that is hosted at an open table, with its host.
    pub fn game_at(&self, table: TableId) -> Option<(PeerId, &Game)> {
        let host = self.table(table)?.owner;
        Some((host, self.game(&host).filter(|game| game.table == table)?))
    }

    /// All games, by their hosts.
    pub fn games(&self) -> impl Iterator<Item = (PeerId, &Game)> + '_ {
        self.entries_from(StateKey::Game(PeerId([0; 32]))).map_while(|(key, entry)| match key {
            StateKey::Game(host) => Some((*host, entry.game()?)),
            _ => None,
        })
    }

    /// The latest invitation of `host`.
    pub fn invitation(&self, host: &PeerId) -> Option<&Invitation> {
        self.game(host)?.invitation.as_ref()
    }

    /// The players who applied to become validators; `None` if there are none.
    pub fn applicants(&self) -> Option<&Applicants> {
        self.entry(&StateKey::Applicants)?.applicants()
    }
}

impl StateEntry {
    /// The game, if this entry is one.
    pub fn game(&self) -> Option<&Game> {
        if let Self::Game(game) = self { Some(game) } else { None }
    }

    /// The applicants, if this entry lists them.
    pub fn applicants(&self) -> Option<&Applicants> {
        if let Self::Applicants(applicants) = self { Some(applicants) } else { None }
    }
}

impl Execution<'_> {
    pub(super) fn operate_game(
        &mut self,
        address: &Address,
        operation: &GameOperation,
    ) -> Result<(), Rejection> {
        if !self.hosts_tables() {
            return Err(Rejection::OldRules);
        }
        let sender = address.peer;
        match operation {
            GameOperation::StartNight { table, buy_in } => {
                self.start_night(sender, *table, *buy_in)
            }
            GameOperation::Invite(terms) => self.invite(sender, *terms),
            GameOperation::Revoke => self.revoke_invitation(sender),
            GameOperation::Claim(claim) => self.claim_invitation(address, claim),
            GameOperation::Admit { player } => self.admit_player(sender, *player),
            GameOperation::RequestRebuy { host, wanted } => {
                self.request_rebuy(sender, *host, *wanted)
            }
            GameOperation::Grant { player, amount } => self.grant(sender, player, *amount),
            GameOperation::Decline { player } => self.decline_player(sender, *player),
            GameOperation::Forget { player } => self.forget_member(sender, *player),
            GameOperation::Apply { card } => self.apply_as_validator(sender, card),
            GameOperation::RemoveApplicant { applicant } => {
                self.remove_applicant(sender, *applicant)
            }
        }
    }

    fn game(&self, host: PeerId) -> Result<&Game, GameRejection> {
        let entry = self.writes.entry(&StateKey::Game(host));
        entry.and_then(StateEntry::game).ok_or(GameRejection::NoGame)
    }

    /// The host of the game at `table`, if there is one.
    fn host_at(&self, table: TableId) -> Option<PeerId> {
        let owner = self.writes.table(table)?.owner;
        self.game(owner).is_ok_and(|game| game.table == table).then_some(owner)
    }

    /// Mutable access to a game that the caller has found.
    fn game_mut(&mut self, host: PeerId) -> &mut Game {
        match self.writes.entry_mut(StateKey::Game(host)) {
            Some(StateEntry::Game(game)) => game,
            _ => unreachable!("the caller has found the game"),
        }
    }

    fn note_movement(&mut self, host: PeerId, kind: MovementKind, amount: Chips) {
        if amount > Chips::ZERO {
            let transaction = self.effects.executed.len();
            self.effects.movements.push(Movement { transaction, host, kind, amount });
        }
    }
}
