//! Nights, buy-ins and the list of members (`docs/games.md`, G1 to G7).

use alloc::boxed::Box;

use super::{Game, GameRejection, Member, MovementKind, Net};
use crate::chain::execute::Execution;
use crate::chain::{Operation, Rejection, StateEntry, StateKey, TableId};
use crate::collections::SortedMap;
use crate::craps::Chips;
use crate::identity::{Address, PeerId};

impl Execution<'_> {
    /// Rejects a stranger's attempt to sit at a table that is for members only.
    pub(in crate::chain) fn check_membership(
        &self,
        sender: PeerId,
        operation: &Operation,
    ) -> Result<(), GameRejection> {
        let Operation::Sit { table } = operation else { return Ok(()) };
        let Some(host) = self.host_at(*table) else { return Ok(()) };
        if self.game(host)?.may_sit(&sender) { Ok(()) } else { Err(GameRejection::MembersOnly) }
    }

    pub(super) fn start_night(
        &mut self,
        host: PeerId,
        table: TableId,
        buy_in: Chips,
    ) -> Result<(), Rejection> {
        if self.writes.table(table).ok_or(Rejection::NoSuchTable { table })?.owner != host {
            return Err(GameRejection::NotYourTable.into());
        }
        let started = self.slot.time;
        if self.game(host).is_err() {
            let (members, others, bank) = (SortedMap::new(), Net::default(), Net::default());
            let game =
                Game { table, night: 0, started, buy_in, invitation: None, members, others, bank };
            self.writes.set(StateKey::Game(host), StateEntry::Game(Box::new(game)));
        }
        let game = self.game_mut(host);
        (game.table, game.started, game.buy_in) = (table, started, buy_in);
        game.night = game.night.saturating_add(1);
        (game.others.tonight, game.bank.tonight) = (0, 0);
        for member in game.members.values_mut() {
            (member.wants_rebuy, member.bought_tonight) = (false, Chips::ZERO);
            member.net.tonight = 0;
        }
        game.members.entry(host).or_default().last_night = game.night;
        Ok(())
    }

    pub(super) fn request_rebuy(
        &mut self,
        sender: PeerId,
        host: PeerId,
        wanted: bool,
    ) -> Result<(), Rejection> {
        match (self.member(host, sender)?.wants_rebuy, wanted) {
            (true, true) => Err(GameRejection::AlreadyRequested.into()),
            (false, false) => Err(GameRejection::NoRequest.into()),
            (true, false) | (false, true) => {
                self.game_mut(host)
                    .members
                    .entry(sender)
                    .and_modify(|member| member.wants_rebuy = wanted);
                Ok(())
            }
        }
    }

    pub(super) fn grant(
        &mut self,
        host: PeerId,
        player: &Address,
        amount: Chips,
    ) -> Result<(), Rejection> {
        self.game(host)?.expect_room_for(&player.peer)?;
        self.account(host)?.covers(amount)?;
        self.ensure_account(player)?;
        if player.peer != host {
            self.update(host, |account| account.debit(amount).expect("checked above"));
            self.update(player.peer, |account| account.credit(amount));
            self.note_movement(host, MovementKind::Grant(player.peer), amount);
        }
        self.game_mut(host).record_buy_in(player.peer, amount);
        Ok(())
    }

    pub(super) fn decline_player(&mut self, host: PeerId, player: PeerId) -> Result<(), Rejection> {
        let game = self.game(host)?;
        let wants_rebuy = game.members.get(&player).is_some_and(|member| member.wants_rebuy);
        if !wants_rebuy && !game.waiting().contains(&player) {
            return Err(GameRejection::NoRequest.into());
        }
        let game = self.game_mut(host);
        game.stop_waiting(&player);
        game.members.entry(player).and_modify(|member| member.wants_rebuy = false);
        Ok(())
    }

    pub(super) fn forget_member(&mut self, host: PeerId, player: PeerId) -> Result<(), Rejection> {
        let Net { tonight, overall } = self.member(host, player)?.net;
        if player == host {
            return Err(GameRejection::IsHost.into());
        }
        let game = self.game_mut(host);
        game.members.remove(&player);
        game.others.tonight = game.others.tonight.saturating_add(tonight);
        game.others.overall = game.others.overall.saturating_add(overall);
        Ok(())
    }

    /// Creates an empty account if there is none. It must be an operation's last check.
    pub(super) fn ensure_account(&mut self, address: &Address) -> Result<(), Rejection> {
        if self.writes.account(&address.peer).is_none() {
            let account = self.new_account(address)?;
            self.writes.set_account(address.peer, account);
        }
        Ok(())
    }

    fn member(&self, host: PeerId, player: PeerId) -> Result<&Member, GameRejection> {
        self.game(host)?.members.get(&player).ok_or(GameRejection::NotAMember)
    }
}
