//! The page's memory of its player's line bets, with which it checks the host's claims about a freed
//! seat. It tells a [`SeatWitness`] of each operation on a line bet, and keeps it across a reload.

use alloc::vec::Vec;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Operation, TableId};
use bitcraps_protocol::craps::{Bet, Table};
use bitcraps_protocol::identity::{NetworkId, PeerId};
use bitcraps_protocol::night::SeatWitness;
use bitcraps_protocol::wire::{decode, encode};
use serde::{Deserialize, Serialize};

/// The tables of the latest night and of the one before it.
const MAX_TABLES: usize = 2;
const MAX_STORED_BYTES: usize = 64 * 1024;

/// The witnesses of the latest tables. It does nothing until it is [restored](Self::restore),
/// because a stored witness must not miss a bet.
#[derive(Default)]
pub(crate) struct Witnesses {
    memory: Option<Memory>,
    /// The latest proved state of the followed table.
    seen: Option<(TableId, Height, Table)>,
    /// The memory as it was last stored.
    saved: Vec<u8>,
    may_differ: bool,
}

#[derive(Serialize, Deserialize)]
struct Memory {
    network: NetworkId,
    player: PeerId,
    /// The latest table is the last.
    tables: Vec<(TableId, SeatWitness)>,
}

/// An operation that can change a line bet.
#[derive(Clone, Copy)]
pub(crate) struct Change {
    table: TableId,
    round: u64,
}

impl Witnesses {
    /// Starts with the output of [`take_unsaved`](Self::take_unsaved), if it is this player's.
    pub(crate) fn restore(&mut self, network: NetworkId, player: PeerId, bytes: &[u8]) {
        let stored = decode(bytes, MAX_STORED_BYTES).ok();
        let own = stored.filter(|old: &Memory| (old.network, old.player) == (network, player));
        self.memory = Some(own.unwrap_or(Memory { network, player, tables: Vec::new() }));
    }

    /// Returns the witness of a table.
    pub(crate) fn at(&self, table: TableId) -> Option<&SeatWitness> {
        let tables = &self.memory.as_ref()?.tables;
        tables.iter().find(|(id, _)| *id == table).map(|(_, witness)| witness)
    }

    /// Notes a proved state of the followed table.
    pub(crate) fn observe(&mut self, id: TableId, height: Height, table: &Table) {
        if self.memory.is_some() {
            self.seen = Some((id, height, table.clone()));
            self.review();
        }
    }

    /// Notes an operation before it is sent. Returns it if it can change a line bet.
    pub(crate) fn note_operation(&mut self, operation: &Operation) -> Option<Change> {
        let (table, round) = if let Operation::Bet { table, round, bet, .. }
        | Operation::TakeDown { table, round, bet, .. } = operation
            && matches!(bet, Bet::Pass | Bet::DontPass)
        {
            (*table, round.0)
        } else if let (Operation::Stand { table }, Some((.., seen))) = (operation, &self.seen) {
            (*table, seen.round().0)
        } else {
            return None;
        };
        self.memory.as_mut()?.witness(table).note_bet(round);
        self.may_differ = true;
        Some(Change { table, round })
    }

    /// Notes that an operation is in the block at `height`.
    pub(crate) fn note_final(&mut self, change: Change, height: Height) {
        if let Some(memory) = &mut self.memory {
            memory.witness(change.table).note_final(change.round, height);
        }
        self.review();
    }

    /// Returns the memory to store, if it has changed.
    pub(crate) fn take_unsaved(&mut self) -> Option<Vec<u8>> {
        if !core::mem::take(&mut self.may_differ) {
            return None;
        }
        let bytes = encode(self.memory.as_ref()?);
        (core::mem::replace(&mut self.saved, bytes.clone()) != bytes).then_some(bytes)
    }

    /// Shows the latest state to its table's witness.
    fn review(&mut self) {
        let (Some(memory), Some((id, height, table))) = (&mut self.memory, &self.seen) else {
            return;
        };
        memory.witness(*id).observe(table, *height);
        self.may_differ = true;
    }
}

impl Memory {
    /// Returns a table's witness. A new one replaces the oldest.
    fn witness(&mut self, table: TableId) -> &mut SeatWitness {
        let index = self.tables.iter().position(|(id, _)| *id == table).unwrap_or_else(|| {
            if self.tables.len() >= MAX_TABLES {
                self.tables.remove(0);
            }
            self.tables.push((table, SeatWitness::new(self.player)));
            self.tables.len() - 1
        });
        &mut self.tables[index].1
    }
}
