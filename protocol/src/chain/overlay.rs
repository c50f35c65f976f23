//! Reads the state after an unfinalized block through the deltas above the finalized state, and
//! collects the changes of the next block.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::TableId;
use super::reconfiguration::{Proposal, Reconfiguration};
use super::state::{Meta, Name, State, StateEntry, StateKey, TableEntry};
use super::tree::{TreeDelta, TreeView, bucket_of};
use crate::beacon::generation::{Deal, Generation};
use crate::block::ValidatorIndex;
use crate::collections::SortedMap;
use crate::craps::Chips;
use crate::identity::{Epoch, PeerId};
use crate::ledger::Account;
use crate::wire::Hash;

/// The state changes of one block: entries written or, where `None`, removed.
#[derive(Clone, Debug, Default)]
pub(super) struct Delta {
    pub(super) entries: SortedMap<StateKey, Option<StateEntry>>,
    pub(super) tree: TreeDelta,
}

/// The state after an unfinalized block: the finalized state and the deltas above it, newest first.
#[derive(Clone)]
pub(super) struct Overlay<'a> {
    pub(super) base: &'a State,
    pub(super) deltas: Vec<&'a Delta>,
}

/// The changes of a block that is being executed.
pub(super) struct Writes<'a> {
    below: Overlay<'a>,
    entries: SortedMap<StateKey, Option<StateEntry>>,
    /// Whether [`finish`](Self::finish) leaves the tree and the root to [`State::rehash`].
    pub(super) defers_hashing: bool,
}

impl<'a> Overlay<'a> {
    pub(super) fn entry(&self, key: &StateKey) -> Option<&'a StateEntry> {
        match self.deltas.iter().find_map(|delta| delta.entries.get(key)) {
            Some(change) => change.as_ref(),
            None => self.base.entry(key),
        }
    }

    pub(super) fn meta(&self) -> &'a Meta {
        match self.entry(&StateKey::Meta) {
            Some(StateEntry::Meta(meta)) => meta,
            _ => unreachable!("genesis writes the metadata and nothing removes it"),
        }
    }

    pub(super) fn generation(&self) -> Option<&'a Generation> {
        self.entry(&StateKey::Generation)?.generation()
    }

    pub(super) fn next_generation(&self) -> Option<&'a Generation> {
        self.entry(&StateKey::NextGeneration)?.generation()
    }

    pub(super) fn reconfiguration(&self) -> Option<&'a Reconfiguration> {
        match self.entry(&StateKey::Reconfiguration)? {
            StateEntry::Reconfiguration(reconfiguration) => Some(reconfiguration),
            _ => None,
        }
    }

    pub(super) fn balance(&self, peer: &PeerId) -> Chips {
        self.entry(&StateKey::Account(*peer)).map_or(Chips::ZERO, StateEntry::chips)
    }

    /// The account that pays for the blocks that a table's bets cause: its richest bettor.
    pub(super) fn table_payer(&self, id: TableId) -> Option<PeerId> {
        let players = self.table(id)?.table.bettors().map(|player| PeerId(player.0));
        players.max_by_key(|peer| self.balance(peer))
    }

    pub(super) fn table(&self, id: TableId) -> Option<&'a TableEntry> {
        self.entry(&StateKey::Table(id))?.table()
    }

    fn tree(&self) -> TreeView<'a> {
        let deltas = self.deltas.iter().map(|delta| &delta.tree).collect();
        TreeView { base: self.base.tree(), deltas }
    }
}

impl<'a> Writes<'a> {
    pub(super) const fn new(below: Overlay<'a>) -> Self {
        Self { below, entries: SortedMap::new(), defers_hashing: false }
    }

    pub(super) fn entry(&self, key: &StateKey) -> Option<&StateEntry> {
        match self.entries.get(key) {
            Some(change) => change.as_ref(),
            None => self.below.entry(key),
        }
    }

    pub(super) fn account(&self, peer: &PeerId) -> Option<Account> {
        match self.entry(&StateKey::Account(*peer))? {
            StateEntry::Account(account) => Some(*account),
            _ => None,
        }
    }

    pub(super) fn table(&self, id: TableId) -> Option<&TableEntry> {
        self.entry(&StateKey::Table(id))?.table()
    }

    pub(super) fn meta(&self) -> &Meta {
        match self.entry(&StateKey::Meta) {
            Some(StateEntry::Meta(meta)) => meta,
            _ => unreachable!("genesis writes the metadata and nothing removes it"),
        }
    }

    pub(super) fn generation(&self) -> Option<&Generation> {
        self.entry(&StateKey::Generation)?.generation()
    }

    pub(super) fn next_generation(&self) -> Option<&Generation> {
        self.entry(&StateKey::NextGeneration)?.generation()
    }

    pub(super) fn deal(&self, epoch: Epoch, version: u32, dealer: ValidatorIndex) -> Option<&Deal> {
        self.entry(&StateKey::Deal(epoch, version, dealer))?.deal()
    }

    pub(super) fn reconfiguration(&self) -> Option<&Reconfiguration> {
        match self.entry(&StateKey::Reconfiguration)? {
            StateEntry::Reconfiguration(reconfiguration) => Some(reconfiguration),
            _ => None,
        }
    }

    pub(super) fn proposal(&self, proposer: &PeerId) -> Option<&Proposal> {
        match self.entry(&StateKey::Proposal(*proposer))? {
            StateEntry::Proposal(proposal) => Some(proposal),
            _ => None,
        }
    }

    pub(super) fn name(&self, peer: &PeerId) -> Option<&Name> {
        match self.entry(&StateKey::Name(*peer))? {
            StateEntry::Name(name) => Some(name),
            _ => None,
        }
    }

    /// The open tables that `peer` owns or has a seat at, among a few others, in no particular
    /// order.
    pub(super) fn tables_near(&self, peer: PeerId) -> impl Iterator<Item = &TableEntry> {
        let changed = self.below.changed_tables().map(|(id, _)| id);
        let changed = changed.chain(tables_in(&self.entries).map(|(id, _)| id));
        let finalized = self.below.base.table_index().tables_of(peer);
        finalized.chain(changed).filter_map(|id| self.table(id))
    }

    /// The accounts that this block has created or changed, in key order.
    pub(super) fn changed_accounts(&self) -> Vec<(PeerId, Account)> {
        let changed = self.entries.iter().filter_map(|(key, entry)| match (key, entry) {
            (StateKey::Account(peer), Some(after @ StateEntry::Account(account))) => {
                (self.below.entry(key) != Some(after)).then_some((*peer, *account))
            }
            _ => None,
        });
        changed.collect()
    }

    /// Mutable access to an open table, which is copied on first access in a block.
    pub(super) fn table_mut(&mut self, id: TableId) -> Option<&mut TableEntry> {
        match self.entry_mut(StateKey::Table(id))? {
            StateEntry::Table(entry) => Some(entry),
            _ => None,
        }
    }

    /// Mutable access to an account, which is created if it does not exist.
    pub(super) fn account_mut(&mut self, peer: PeerId) -> &mut Account {
        let entry = self.slot(StateKey::Account(peer));
        match entry.get_or_insert_with(|| StateEntry::Account(Account::default())) {
            StateEntry::Account(account) => account,
            _ => unreachable!("only accounts are stored under their keys"),
        }
    }

    /// Mutable access to the chain's metadata.
    pub(super) fn meta_mut(&mut self) -> &mut Meta {
        match self.entry_mut(StateKey::Meta) {
            Some(StateEntry::Meta(meta)) => meta,
            _ => unreachable!("genesis writes the metadata and nothing removes it"),
        }
    }

    pub(super) fn set_account(&mut self, peer: PeerId, account: Account) {
        self.entries.insert(StateKey::Account(peer), Some(StateEntry::Account(account)));
    }

    pub(super) fn set_table(&mut self, id: TableId, entry: TableEntry) {
        self.entries.insert(StateKey::Table(id), Some(StateEntry::Table(Box::new(entry))));
    }

    pub(super) fn remove_table(&mut self, id: TableId) {
        self.entries.insert(StateKey::Table(id), None);
    }

    pub(super) fn remove(&mut self, key: StateKey) {
        self.entries.insert(key, None);
    }

    pub(super) fn set(&mut self, key: StateKey, entry: StateEntry) {
        self.entries.insert(key, Some(entry));
    }

    /// The entries that differ from before, and the new state root.
    pub(super) fn finish(self) -> (Delta, Hash) {
        if self.defers_hashing {
            return (Delta { entries: self.entries, tree: TreeDelta::default() }, Hash::default());
        }
        let (tree, mut entries) = (self.below.tree(), self.entries);
        let mut changes = Vec::with_capacity(entries.len());
        entries.retain(|key, entry| {
            let (bucket, after) = (bucket_of(key), entry.as_ref().map(|entry| entry.leaf(key)));
            let differs = after != tree.bucket(bucket).leaf(key);
            if differs {
                changes.push((bucket, (*key, after)));
            }
            differs
        });
        let (tree, root) = tree.change_buckets(changes);
        (Delta { entries, tree }, root)
    }

    pub(super) fn entry_mut(&mut self, key: StateKey) -> Option<&mut StateEntry> {
        self.slot(key).as_mut()
    }

    fn slot(&mut self, key: StateKey) -> &mut Option<StateEntry> {
        let below = &self.below;
        self.entries.entry(key).or_insert_with(|| below.entry(&key).cloned())
    }
}

impl Delta {
    /// The net change in the total of chips; 0 in a correct block.
    pub(super) fn imbalance(&self, below: &Overlay<'_>) -> i128 {
        let held =
            |entry: Option<&StateEntry>| entry.map_or(0, |entry| i128::from(entry.chips().0));
        self.entries.iter().map(|(key, after)| held(after.as_ref()) - held(below.entry(key))).sum()
    }

    /// The tables that were opened or changed and, with `None`, those that were closed.
    pub(super) fn tables(&self) -> impl Iterator<Item = (TableId, Option<&TableEntry>)> {
        tables_in(&self.entries)
    }

    /// Whether a table was opened, changed or closed, or the dice key generation advanced.
    pub(super) fn touches_tables_or_dice(&self) -> bool {
        let first = StateKey::Table(TableId(0));
        self.touches_generation() || self.entries.range(first..).next().is_some()
    }

    /// Whether the dice key generation advanced.
    pub(super) fn touches_generation(&self) -> bool {
        self.entries.contains_key(&StateKey::Generation)
            || self.entries.contains_key(&StateKey::NextGeneration)
    }
}

fn tables_in(
    entries: &SortedMap<StateKey, Option<StateEntry>>,
) -> impl Iterator<Item = (TableId, Option<&TableEntry>)> {
    entries.range(StateKey::Table(TableId(0))..).map_while(|(key, entry)| match key {
        StateKey::Table(id) => Some((*id, entry.as_ref().and_then(StateEntry::table))),
        _ => None,
    })
}
