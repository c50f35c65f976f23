//! The chain's part in hosted tables: conversion, closing, upkeep, and crediting the chips that a
//! table pays or returns (`protocol/docs/craps.md`, "Hosted tables").

use std::sync::Arc;

use bitcraps_protocol::chain::{Cause, Operation, TableEffect, TableId};
use bitcraps_protocol::craps::{Chips, Dice, Player, TableEvent};
use bitcraps_protocol::identity::PeerId;

use super::Illegal;
use super::craps::{Settled, Winnings};
use super::model::Model;

/// The number of tables whose upkeep ends a block.
const UPKEEP_GROUP: usize = 16;

impl Model {
    /// Converts the tables of earlier rules, at the start of an epoch's first block.
    pub(super) fn convert_tables(&mut self) {
        let at = self.moment();
        for table in self.tables.values_mut() {
            if self.features.hosted && !table.game.is_hosted() {
                Arc::make_mut(&mut table.game).host(at);
            }
        }
    }

    pub(super) fn close_table(&mut self, id: TableId, by: Player) -> Result<(), Illegal> {
        if self.features.hosted {
            return self.table(id)?.request_close(by);
        }
        let bank = self.table(id)?.close(by)?;
        self.delete_table(id, by, bank);
        Ok(())
    }

    /// Follows an accepted operation, if it is an action at a hosted table.
    pub(super) fn after_action(&mut self, player: Player, operation: &Operation) {
        let at = self.moment();
        if let Some(id) = table_of(operation)
            && let Ok(table) = self.table(id)
        {
            let events = table.after_action(player, at);
            self.apply(id, Cause::Transaction(self.effects.executed.len()), events);
        }
    }

    /// Settles a table's roll and pays for it; the table may be deleted. Returns the net results.
    pub(super) fn settle_table(&mut self, id: TableId, dice: Dice) -> Result<Winnings, Illegal> {
        let at = self.moment();
        let Settled { settlement, events, winnings } = self.table(id)?.settle(dice, at);
        for (player, payout) in settlement.payouts {
            self.credit(PeerId(player.0), payout);
        }
        self.apply(id, Cause::Settlement(self.effects.settled.len()), events);
        Ok(winnings)
    }

    /// The tables whose upkeep ends this block. Call it before the block opens or deletes any.
    pub(super) fn upkeep_group(&self) -> Vec<TableId> {
        let groups = self.tables.len().div_ceil(UPKEEP_GROUP) as u64;
        let group = self.slot.height.0.checked_rem(groups).unwrap_or(0) as usize;
        self.tables.keys().copied().skip(group * UPKEEP_GROUP).take(UPKEEP_GROUP).collect()
    }

    pub(super) fn keep_up_tables(&mut self, group: Vec<TableId>) {
        let at = self.moment();
        for id in group {
            if let Some(table) = self.tables.get_mut(&id).filter(|it| it.game.is_due(at)) {
                let events = Arc::make_mut(&mut table.game).upkeep(at);
                self.apply(id, Cause::Time, events);
            }
        }
    }

    fn apply(&mut self, table: TableId, cause: Cause, events: Vec<TableEvent>) {
        for event in events {
            match event {
                TableEvent::Returned { player, chips, .. } => self.credit(PeerId(player.0), chips),
                TableEvent::Closed { owner, bank } => self.delete_table(table, owner, bank),
                TableEvent::Away { .. }
                | TableEvent::Back { .. }
                | TableEvent::Unseated { .. }
                | TableEvent::Resumed
                | TableEvent::LastHandOver
                | TableEvent::Abandoned => {}
            }
            self.effects.tables.push(TableEffect { table, cause, event });
        }
    }

    fn delete_table(&mut self, id: TableId, owner: Player, bank: Chips) {
        self.tables.remove(&id);
        self.credit(PeerId(owner.0), bank);
        self.account(PeerId(owner.0)).tables -= 1;
    }
}

/// The table at which an operation is an action.
const fn table_of(operation: &Operation) -> Option<TableId> {
    match *operation {
        Operation::CloseTable { table }
        | Operation::Manage { table, .. }
        | Operation::Fund { table, .. }
        | Operation::Draw { table, .. }
        | Operation::Sit { table }
        | Operation::Stand { table }
        | Operation::Bet { table, .. }
        | Operation::TakeDown { table, .. }
        | Operation::SetWorking { table, .. }
        | Operation::Ready { table, .. }
        | Operation::PassDice { table, .. }
        | Operation::Roll { table, .. } => Some(table),
        Operation::Transfer { .. }
        | Operation::OpenTable { .. }
        | Operation::SetName { .. }
        | Operation::Propose { .. }
        | Operation::Approve { .. }
        | Operation::WithdrawApproval { .. }
        | Operation::Accuse { .. }
        | Operation::Game(_) => None,
    }
}
