//! The calls that a chain makes to a hosted table, for tests of a table without a chain.

use alloc::vec::Vec;

use crate::chain::TableAction;
use crate::craps::{Dice, Moment, Player, Settlement, Table, TableError, TableEvent, Timeouts};

/// Gives access to the methods of a [`Table`] that only a chain calls.
#[derive(Debug)]
pub struct TableAccess<'a>(pub &'a mut Table);

impl TableAccess<'_> {
    /// Converts the table to rules 3. The methods for the owner's requests panic before that.
    pub fn host(self, at: Moment) {
        self.0.host(at);
    }

    /// Records an action of the owner.
    pub fn manage(self, action: TableAction, at: Moment) -> Result<(), TableError> {
        action.apply(self.0, at, Timeouts::RULES)
    }

    /// Records the owner's request to close the table.
    pub fn close(self) {
        self.0.begin_closing();
    }

    /// Notes an accepted action of `player`.
    pub fn attend(self, player: Player, at: Moment) -> Option<TableEvent> {
        self.0.attend(player, at)
    }

    /// Takes the steps that are due.
    pub fn upkeep(self, at: Moment) -> Vec<TableEvent> {
        self.0.upkeep(at, Timeouts::RULES)
    }

    /// Settles the roll in progress, and takes the steps that are due.
    pub fn settle(self, dice: Dice, at: Moment) -> (Settlement, Vec<TableEvent>) {
        self.0.settle_with_upkeep(dice, at, Timeouts::RULES)
    }
}
