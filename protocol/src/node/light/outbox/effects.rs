//! What a light node's owner still wants to know of final transactions: the number of a table that
//! was opened, and the dice of a roll. Proved tables tell both.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::block::Height;
use crate::chain::{StateKey, TableEntry, TableId, TransactionId};
use crate::craps::{Dice, Round};
use crate::event::Notice;
use crate::identity::PeerId;
use crate::wire::{Text, limits};

/// How many of the newest tables are looked at for one that was opened.
const NEWEST_TABLES: u32 = 16;
/// Rolls that are followed; of further ones only the transaction is reported.
const ROLLS: usize = 64;

/// Final transactions of which something is still to be found out.
#[derive(Debug, Default)]
pub(crate) struct Aftermath {
    /// At most as many as transactions may be pending.
    openings: Vec<Opening>,
    /// The transactions that open a table and have no result yet.
    expected: Vec<Expected>,
    /// Rolls that are not settled yet, each with the height at which the table was looked at.
    rolls: BTreeMap<(TableId, Round), Height>,
}

/// A transaction that will open a table, or has.
#[derive(Debug)]
struct Expected {
    id: TransactionId,
    /// The table's owner and name.
    table: (PeerId, Text<{ limits::NAME_BYTES }>),
    /// Whether its table cannot be told from another one's, so that no number is reported.
    is_ambiguous: bool,
}

/// A transaction that opened a table.
#[derive(Debug)]
struct Opening {
    id: TransactionId,
    height: Height,
    owner: PeerId,
    name: Text<{ limits::NAME_BYTES }>,
    /// The table to look at, once the newest is known.
    at: Option<TableId>,
    /// How many more to look at.
    left: u32,
}

impl Aftermath {
    pub(crate) fn is_empty(&self) -> bool {
        self.openings.is_empty() && self.rolls.is_empty()
    }

    /// How many tables are looked for.
    pub(crate) const fn openings(&self) -> usize {
        self.openings.len()
    }

    /// A transaction that opens a table was signed. `is_sent` tells which others still wait for a block.
    pub(crate) fn expect(
        &mut self,
        id: TransactionId,
        table: (PeerId, Text<{ limits::NAME_BYTES }>),
        is_sent: impl Fn(&TransactionId) -> bool,
    ) {
        let is_open = |id| is_sent(&id) || self.openings.iter().any(|it| it.id == id);
        self.expected.retain(|it| it.id != id && is_open(it.id));
        let mut is_ambiguous = false;
        for other in self.expected.iter_mut().filter(|other| other.table == table) {
            (other.is_ambiguous, is_ambiguous) = (true, true);
        }
        self.expected.push(Expected { id, table, is_ambiguous });
    }

    /// A table with this name was opened.
    pub(crate) fn open(
        &mut self,
        id: TransactionId,
        height: Height,
        owner: PeerId,
        name: Text<{ limits::NAME_BYTES }>,
    ) {
        self.openings.push(Opening { id, height, owner, name, at: None, left: NEWEST_TABLES });
    }

    /// The dice were thrown.
    pub(crate) fn roll(&mut self, table: TableId, round: Round) {
        if self.rolls.len() < ROLLS {
            self.rolls.insert((table, round), Height(0));
        }
    }

    /// What has to be proved, if the newest header has this height.
    pub(crate) fn needs(&self, height: Height) -> impl Iterator<Item = StateKey> {
        let openings = self.openings.iter().map(|it| it.at.map_or(StateKey::Meta, StateKey::Table));
        let rolls = self.rolls.iter().filter(move |(_, looked_at)| **looked_at < height);
        openings.chain(rolls.map(|((table, _), _)| StateKey::Table(*table)))
    }

    /// The number of the next table is known.
    pub(crate) fn on_next_table(&mut self, next: TableId) {
        let newest = TableId(next.0.saturating_sub(1));
        self.openings.iter_mut().for_each(|it| it.at = it.at.or(Some(newest)));
    }

    /// A table, or that there is none, was proved for the block of this height. Returns what is known
    /// by that.
    pub(crate) fn on_table(
        &mut self,
        table: TableId,
        height: Height,
        entry: Option<&TableEntry>,
    ) -> Vec<Notice> {
        let mut notices = Vec::new();
        self.openings.retain_mut(|opening| {
            if opening.at != Some(table) {
                return true;
            }
            let is_it = |it: &TableEntry| (it.owner, &it.name) == (opening.owner, &opening.name);
            let found = entry.is_some_and(is_it).then_some(table);
            // If it is not this one, the one before may be.
            opening.at = Some(TableId(table.0.saturating_sub(1)));
            opening.left -= 1;
            let is_over = found.is_some() || opening.left == 0 || opening.at == Some(TableId(0));
            if is_over {
                let Opening { id, height, .. } = *opening;
                let is_ambiguous = self.expected.iter().any(|it| it.id == id && it.is_ambiguous);
                let table = found.filter(|_| !is_ambiguous);
                notices.push(Notice::Done { id, height, table });
            }
            !is_over
        });
        let of_table = (table, Round(0))..=(table, Round(u64::MAX));
        let rolls: Vec<Round> = self.rolls.range(of_table).map(|((_, round), _)| *round).collect();
        for round in rolls {
            // Of a table that was closed in the meantime, only the receipt shows the dice.
            let thrown = entry.map(|entry| entry.table.round().0.saturating_sub(round.0));
            if thrown == Some(0) {
                self.rolls.insert((table, round), height);
                continue;
            }
            self.rolls.remove(&(table, round));
            if let Some(dice) = entry.zip(thrown).and_then(|(entry, back)| newest(entry, back)) {
                notices.push(Notice::Settled { table, round, dice });
            }
        }
        notices
    }
}

/// The dice of the roll that was `back` rolls ago, counted from 1.
fn newest(entry: &TableEntry, back: u64) -> Option<Dice> {
    let history: Vec<Dice> = entry.table.history().collect();
    let index = history.len().checked_sub(usize::try_from(back).ok()?)?;
    history.get(index).copied()
}
