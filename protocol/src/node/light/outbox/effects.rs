//! Looks up the effects of final transactions in proven table entries: the ID of a new table, and
//! the dice of a roll.
//!
//! A table does not record which transaction opened it. It is the newest one with the right owner
//! and name, unless the owner has since opened another or closed it. Its ID is therefore reported
//! only if all of the owner's later transactions are known to have done neither.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::MAX_PENDING;
use crate::block::Height;
use crate::chain::{
    Nonce, Operation, StateKey, TableEntry, TableId, TransactionId, VerifiedTransaction,
};
use crate::collections::{SortedMap, SortedSet};
use crate::craps::{Dice, Round};
use crate::event::{CommandId, Notice};
use crate::identity::PeerId;
use crate::light::Query;
use crate::wire::{Text, limits};

/// The number of newest tables searched for one that was opened.
const MAX_TABLES_SEARCHED: u32 = 16;
/// The maximum number of rolls tracked. For further ones, only the transaction is reported.
const MAX_ROLLS: usize = 64;
/// The number of recent final transactions that are remembered.
const MAX_FINISHED: usize = 2 * MAX_PENDING;

type TableName = Text<{ limits::NAME_BYTES }>;

/// Final transactions whose effects are not known yet.
#[derive(Clone, Debug, Default)]
pub(super) struct Effects {
    /// Bounded by the limit on transactions in flight.
    openings: Vec<Opening>,
    /// Recent final transactions that closed no table, oldest first.
    finished: VecDeque<Finished>,
    /// Unsettled rolls, each with the height at which its table was last checked.
    rolls: SortedMap<(TableId, Round), Height>,
    /// Rolls whose table has closed or played on since, so that only their receipts have the dice.
    past_rolls: SortedSet<(TableId, Round)>,
}

#[derive(Clone, Debug)]
struct Finished {
    sender: PeerId,
    nonce: Nonce,
    /// The name of the table that it opened, if any.
    opened: Option<TableName>,
}

/// A transaction that opened a table.
#[derive(Clone, Debug)]
struct Opening {
    id: CommandId,
    transaction: TransactionId,
    height: Height,
    owner: PeerId,
    nonce: Nonce,
    name: TableName,
    search: Search,
    /// The height of the last proof that was used. Older proofs are ignored.
    checked_at: Height,
}

/// The progress of the search for a table.
#[derive(Clone, Copy, Debug)]
enum Search {
    /// The newest table is not known yet.
    Starting,
    /// `table` is checked next, and at most `remaining` tables in total.
    Checking { table: TableId, remaining: u32 },
    /// `table` matches. The owner's account is queried next.
    Found { table: TableId },
    /// `table` matches, and the owner had used the nonces up to `used` by then.
    Confirming { table: TableId, used: Nonce },
    /// No table matches.
    Failed,
}

impl Effects {
    pub(super) fn is_empty(&self) -> bool {
        self.openings.is_empty() && self.rolls.is_empty() && self.past_rolls.is_empty()
    }

    /// The number of openings being searched for.
    pub(super) const fn openings(&self) -> usize {
        self.openings.len()
    }

    /// Records a transaction that is final at `height`. Returns its result, unless it opened a
    /// table, which is searched for first.
    pub(super) fn on_final(
        &mut self,
        id: CommandId,
        height: Height,
        verified: &VerifiedTransaction,
    ) -> Option<Notice> {
        let transaction = verified.transaction();
        let (sender, nonce) = (transaction.sender.peer, transaction.nonce);
        let opened = match &transaction.operation {
            Operation::OpenTable { name, .. } => Some(name.clone()),
            _ => None,
        };
        if !matches!(transaction.operation, Operation::CloseTable { .. }) {
            if self.finished.len() == MAX_FINISHED {
                self.finished.pop_front();
            }
            self.finished.push_back(Finished { sender, nonce, opened: opened.clone() });
        }
        let transaction = verified.id();
        let Some(name) = opened else {
            return Some(Notice::Done { id, transaction, height, table: None });
        };
        let (search, checked_at) = (Search::Starting, height);
        self.openings.push(Opening {
            id,
            transaction,
            height,
            owner: sender,
            nonce,
            name,
            search,
            checked_at,
        });
        None
    }

    /// Starts tracking a roll.
    pub(super) fn on_rolled(&mut self, table: TableId, round: Round) {
        if self.rolls.len() + self.past_rolls.len() < MAX_ROLLS {
            self.rolls.insert((table, round), Height(0));
        }
    }

    /// Returns the queries to send, given the height of the newest header.
    pub(super) fn needs(&self, height: Height) -> impl Iterator<Item = Query> {
        let openings = self.openings.iter().filter_map(|opening| match opening.search {
            Search::Starting => Some(StateKey::Meta),
            Search::Checking { table, .. } => Some(StateKey::Table(table)),
            Search::Found { .. } => Some(StateKey::Account(opening.owner)),
            Search::Confirming { .. } | Search::Failed => None,
        });
        let rolls = self.rolls.iter().filter(move |(_, checked_at)| **checked_at < height);
        let entries = openings.chain(rolls.map(|((table, _), _)| StateKey::Table(*table)));
        let receipt = |&(table, round)| Query::Receipt { table, round, player: None };
        entries.map(Query::Entry).chain(self.past_rolls.iter().map(receipt))
    }

    /// Handles the dice from a roll's receipt, or `None` if no peer has one.
    pub(super) fn on_receipt(
        &mut self,
        table: TableId,
        round: Round,
        dice: Option<Dice>,
    ) -> Option<Notice> {
        if !self.past_rolls.remove(&(table, round)) {
            return None;
        }
        Some(Notice::Settled { table, round, dice: dice? })
    }

    /// Starts the searches at the newest table at `height`, which precedes `next`.
    pub(super) fn on_next_table(&mut self, height: Height, next: TableId) {
        for opening in self.openings.iter_mut().filter(|opening| opening.checked_at <= height) {
            if let Search::Starting = opening.search {
                opening.search = Search::below(next, MAX_TABLES_SEARCHED);
                opening.checked_at = height;
            }
        }
    }

    /// Handles the proof that `owner` has used the nonces up to `used` at `height`.
    pub(super) fn on_account(&mut self, owner: &PeerId, height: Height, used: Nonce) {
        for opening in self.openings.iter_mut().filter(|opening| opening.checked_at <= height) {
            if let Search::Found { table } = opening.search
                && opening.owner == *owner
            {
                opening.search = Search::Confirming { table, used };
            }
        }
    }

    /// Returns the results of the searches that are over. `is_unresolved` says whether a sender has
    /// a transaction in flight with at most this nonce.
    pub(super) fn take_openings(
        &mut self,
        is_unresolved: impl Fn(&PeerId, Nonce) -> bool,
    ) -> Vec<Notice> {
        let mut notices = Vec::new();
        self.openings.retain(|opening| {
            let table = match opening.search {
                Search::Starting | Search::Checking { .. } | Search::Found { .. } => return true,
                Search::Confirming { used, .. } if is_unresolved(&opening.owner, used) => {
                    return true;
                }
                Search::Confirming { table, used } => {
                    opening.is_unambiguous(used, &self.finished).then_some(table)
                }
                Search::Failed => None,
            };
            let Opening { id, transaction, height, .. } = *opening;
            notices.push(Notice::Done { id, transaction, height, table });
            false
        });
        notices
    }

    /// Handles the proof of a table or of its absence at `height`. Returns the resulting notices.
    pub(super) fn on_table(
        &mut self,
        table: TableId,
        height: Height,
        entry: Option<&TableEntry>,
    ) -> Vec<Notice> {
        for opening in self.openings.iter_mut().filter(|opening| opening.checked_at <= height) {
            if let Search::Checking { table: wanted, remaining } = opening.search
                && wanted == table
            {
                let is_match = entry.is_some_and(|entry| {
                    (entry.owner, &entry.name) == (opening.owner, &opening.name)
                });
                opening.search = if is_match {
                    Search::Found { table }
                } else {
                    Search::below(table, remaining - 1)
                };
                opening.checked_at = height;
            }
        }
        let mut notices = Vec::new();
        let of_table = (table, Round(0))..=(table, Round(u64::MAX));
        let rolls: Vec<Round> = self.rolls.range(of_table).map(|((_, round), _)| *round).collect();
        for round in rolls {
            if entry.is_some_and(|entry| entry.table.round() <= round) {
                self.rolls.insert((table, round), height);
                continue;
            }
            self.rolls.remove(&(table, round));
            if let Some(dice) = entry.and_then(|entry| entry.table.dice_of(round)) {
                notices.push(Notice::Settled { table, round, dice });
            } else {
                self.past_rolls.insert((table, round));
            }
        }
        notices
    }
}

impl Opening {
    /// Whether each later nonce up to `used` belongs to a transaction that is known not to have
    /// closed a table or opened one of the same name.
    fn is_unambiguous(&self, used: Nonce, finished: &VecDeque<Finished>) -> bool {
        (self.nonce.0..used.0).map(|before| Nonce(before + 1)).all(|nonce| {
            finished.iter().any(|later| {
                (later.sender, later.nonce) == (self.owner, nonce)
                    && later.opened.as_ref() != Some(&self.name)
            })
        })
    }
}

impl Search {
    /// Continues backwards from `table`, through at most `remaining` tables.
    const fn below(table: TableId, remaining: u32) -> Self {
        if table.0 <= 1 || remaining == 0 {
            return Self::Failed;
        }
        Self::Checking { table: TableId(table.0 - 1), remaining }
    }
}
