//! Looks up the effects of final transactions in proven table entries: the ID of a new table, and
//! the dice of a roll.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::block::Height;
use crate::chain::{StateKey, TableEntry, TableId, TransactionId};
use crate::craps::{Dice, Round};
use crate::event::Notice;
use crate::identity::PeerId;
use crate::light::Subject;
use crate::wire::{Text, limits};

/// The number of newest tables searched for one that was opened.
const MAX_TABLES_SEARCHED: u32 = 16;
/// The maximum number of rolls tracked. For further ones, only the transaction is reported.
const MAX_ROLLS: usize = 64;

/// Final transactions whose effects are not known yet.
#[derive(Debug, Default)]
pub(super) struct Effects {
    /// Bounded by the limit on transactions in flight.
    openings: Vec<Opening>,
    /// The transactions that open a table and have no result yet.
    expected: Vec<Expected>,
    /// Unsettled rolls, each with the height at which its table was last checked.
    rolls: BTreeMap<(TableId, Round), Height>,
    /// Rolls whose table has closed since, so that only their receipts have the dice.
    at_closed_tables: BTreeSet<(TableId, Round)>,
}

/// A transaction that will open a table, or has.
#[derive(Debug)]
struct Expected {
    id: TransactionId,
    /// The table's owner and name.
    table: (PeerId, Text<{ limits::NAME_BYTES }>),
    /// Whether another opening has the same owner and name, so that no table ID can be reported.
    is_ambiguous: bool,
}

/// A transaction that opened a table.
#[derive(Debug)]
struct Opening {
    id: TransactionId,
    height: Height,
    owner: PeerId,
    name: Text<{ limits::NAME_BYTES }>,
    /// The next table to check, once the newest is known.
    candidate: Option<TableId>,
    /// The number of tables left to check.
    remaining: u32,
}

impl Effects {
    pub(super) fn is_empty(&self) -> bool {
        self.openings.is_empty() && self.rolls.is_empty() && self.at_closed_tables.is_empty()
    }

    /// The number of openings being searched for.
    pub(super) const fn openings(&self) -> usize {
        self.openings.len()
    }

    /// Registers a signed transaction that opens a table. `is_sent` selects those still in flight.
    pub(super) fn expect(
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

    /// Starts the search for a table that was opened.
    pub(super) fn on_opened(
        &mut self,
        id: TransactionId,
        height: Height,
        owner: PeerId,
        name: Text<{ limits::NAME_BYTES }>,
    ) {
        self.openings.push(Opening {
            id,
            height,
            owner,
            name,
            candidate: None,
            remaining: MAX_TABLES_SEARCHED,
        });
    }

    /// Starts tracking a roll.
    pub(super) fn on_rolled(&mut self, table: TableId, round: Round) {
        if self.rolls.len() + self.at_closed_tables.len() < MAX_ROLLS {
            self.rolls.insert((table, round), Height(0));
        }
    }

    /// Returns the subjects to query, given the height of the newest header.
    pub(super) fn needs(&self, height: Height) -> impl Iterator<Item = Subject> {
        let openings =
            self.openings.iter().map(|it| it.candidate.map_or(StateKey::Meta, StateKey::Table));
        let rolls = self.rolls.iter().filter(move |(_, checked_at)| **checked_at < height);
        let entries = openings.chain(rolls.map(|((table, _), _)| StateKey::Table(*table)));
        let receipt = |&(table, round)| Subject::Receipt { table, round, player: None };
        entries.map(Subject::Entry).chain(self.at_closed_tables.iter().map(receipt))
    }

    /// Handles the dice from a roll's receipt, or `None` if no peer has one.
    pub(super) fn on_receipt(
        &mut self,
        table: TableId,
        round: Round,
        dice: Option<Dice>,
    ) -> Option<Notice> {
        let was_tracked = self.at_closed_tables.remove(&(table, round));
        dice.filter(|_| was_tracked).map(|dice| Notice::Settled { table, round, dice })
    }

    /// Starts the searches at the newest table, which precedes `next`.
    pub(super) fn on_next_table(&mut self, next: TableId) {
        let newest = TableId(next.0.saturating_sub(1));
        self.openings.iter_mut().for_each(|it| it.candidate = it.candidate.or(Some(newest)));
    }

    /// Handles the proof of a table or of its absence at `height`. Returns the resulting notices.
    pub(super) fn on_table(
        &mut self,
        table: TableId,
        height: Height,
        entry: Option<&TableEntry>,
    ) -> Vec<Notice> {
        let mut notices = Vec::new();
        self.openings.retain_mut(|opening| {
            if opening.candidate != Some(table) {
                return true;
            }
            let is_match = |it: &TableEntry| (it.owner, &it.name) == (opening.owner, &opening.name);
            let found = entry.is_some_and(is_match).then_some(table);
            // Search backwards.
            opening.candidate = Some(TableId(table.0.saturating_sub(1)));
            opening.remaining -= 1;
            let is_over =
                found.is_some() || opening.remaining == 0 || opening.candidate == Some(TableId(0));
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
            let rolls_since = entry.map(|entry| entry.table.round().0.saturating_sub(round.0));
            if rolls_since == Some(0) {
                self.rolls.insert((table, round), height);
                continue;
            }
            self.rolls.remove(&(table, round));
            if entry.is_none() {
                self.at_closed_tables.insert((table, round));
            }
            if let Some(dice) =
                entry.zip(rolls_since).and_then(|(entry, age)| past_dice(entry, age))
            {
                notices.push(Notice::Settled { table, round, dice });
            }
        }
        notices
    }
}

/// Returns the dice of a past roll; `age` 1 is the latest.
fn past_dice(entry: &TableEntry, age: u64) -> Option<Dice> {
    let history: Vec<Dice> = entry.table.history().collect();
    let index = history.len().checked_sub(usize::try_from(age).ok()?)?;
    history.get(index).copied()
}
