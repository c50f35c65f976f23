//! The ordered map that holds a state's entries. It is split into shards that clones share, so that
//! a block copies only the shards that it changes while a snapshot holds an earlier state.

use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;
use core::ops::RangeFrom;

use super::state::{StateEntry, StateKey};
use crate::collections::SortedMap;
use crate::identity::PeerId;

/// Entries of a kind that every account can have are sharded by this many bits of its key.
const SHARD_BITS: u32 = 14;
/// The number of kinds that [`shard_of`] distinguishes.
const KINDS: usize = 8;
/// The number of consecutive shards in a group.
const GROUP_SHARDS: usize = 128;

/// Never empty.
type Shard = SortedMap<StateKey, Arc<StateEntry>>;
type Group = [Option<Arc<Shard>>; GROUP_SHARDS];

/// A radix tree of two levels above the shards, so that a lookup compares only the few keys of one.
#[derive(Clone, Debug)]
pub(super) struct Entries {
    groups: Vec<Option<Arc<Group>>>,
}

impl Default for Entries {
    fn default() -> Self {
        Self { groups: vec![None; (KINDS << SHARD_BITS) / GROUP_SHARDS] }
    }
}

impl Entries {
    pub(super) fn get(&self, key: &StateKey) -> Option<&StateEntry> {
        let (group, shard) = shard_of(key);
        Some(self.groups[group].as_ref()?[shard].as_ref()?.get(key)?)
    }

    pub(super) fn range(
        &self,
        keys: RangeFrom<StateKey>,
    ) -> impl Iterator<Item = (&StateKey, &StateEntry)> {
        let shards = self.shards_from(shard_of(&keys.start));
        shards.flat_map(move |shard| shard.range(keys.clone())).map(|(key, entry)| (key, &**entry))
    }

    fn shards_from(&self, (group, shard): (usize, usize)) -> impl Iterator<Item = &Arc<Shard>> {
        let first = self.groups[group].iter().flat_map(move |group| &group[shard..]);
        let later = self.groups[group + 1..].iter().flatten().flat_map(|group| group.iter());
        first.chain(later).flatten()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&StateKey, &StateEntry)> {
        self.range(StateKey::Meta..)
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &StateEntry> {
        self.iter().map(|(_, entry)| entry)
    }

    /// Writes an entry or, with `None`, removes it. Returns the previous one.
    pub(super) fn set(
        &mut self,
        key: StateKey,
        entry: Option<StateEntry>,
    ) -> Option<Arc<StateEntry>> {
        let (group, shard) = shard_of(&key);
        let group = self.groups[group].get_or_insert_with(|| [const { None }; _].into());
        let slot = &mut Arc::make_mut(group)[shard];
        let shard = Arc::make_mut(slot.get_or_insert_default());
        let before = match entry {
            Some(entry) => shard.insert(key, Arc::new(entry)),
            None => shard.remove(&key),
        };
        if shard.is_empty() {
            *slot = None;
        }
        before
    }
}

/// The group of a key's shard, and its position there. The pair never decreases with the key, so
/// the shards are in key order.
fn shard_of(key: &StateKey) -> (usize, usize) {
    let prefix = |PeerId([high, low, ..]): &PeerId| {
        u16::from_be_bytes([*high, *low]) >> (u16::BITS - SHARD_BITS)
    };
    let (kind, prefix) = match key {
        StateKey::Meta | StateKey::Generation | StateKey::DiceKey(..) | StateKey::Deal(..) => {
            (0, 0)
        }
        StateKey::Account(peer) => (1, prefix(peer)),
        StateKey::Table(_) => (2, 0),
        StateKey::Reconfiguration
        | StateKey::Proposal(_)
        | StateKey::NextGeneration
        | StateKey::End(_) => (3, 0),
        StateKey::Name(peer) => (4, prefix(peer)),
        StateKey::Game(peer) => (5, prefix(peer)),
        StateKey::Applicants | StateKey::EmptyAccounts => (6, 0),
        StateKey::EmptyAccount(peer) => (7, prefix(peer)),
    };
    let index = (kind << SHARD_BITS) | usize::from(prefix);
    (index / GROUP_SHARDS, index % GROUP_SHARDS)
}

#[cfg(test)]
mod tests {
    use alloc::vec;
    use alloc::vec::Vec;

    use super::*;
    use crate::block::ValidatorIndex;
    use crate::chain::TableId;
    use crate::identity::Epoch;
    use crate::ledger::Account;

    fn filled() -> (Vec<StateKey>, Entries) {
        use StateKey as Key;
        let mut keys = vec![Key::Meta, Key::Generation, Key::Reconfiguration, Key::NextGeneration];
        keys.extend([Key::DiceKey(Epoch(1), 2), Key::Deal(Epoch(0), 1, ValidatorIndex(0))]);
        keys.extend([Key::Table(TableId(3)), Key::End(Epoch(0))]);
        keys.extend([Key::Applicants, Key::EmptyAccounts]);
        for kind in [Key::Account, Key::Proposal, Key::Name, Key::Game, Key::EmptyAccount] {
            keys.extend([0, 1, 2, 3, 128, 255].map(|byte| kind(PeerId([byte; 32]))));
        }
        keys.sort();
        let mut entries = Entries::default();
        for key in &keys {
            entries.set(*key, Some(StateEntry::Account(Account::default())));
        }
        (keys, entries)
    }

    #[test]
    fn ranges_are_in_key_order() {
        let (keys, entries) = filled();
        for (at, first) in keys.iter().enumerate() {
            assert_eq!(Vec::from_iter(entries.range(*first..).map(|(key, _)| *key)), keys[at..]);
        }
    }

    #[test]
    fn a_change_copies_one_shard_and_leaves_clones_alone() {
        let (_, mut entries) = filled();
        let (before, key) = (entries.clone(), StateKey::Account(PeerId([1; 32])));
        entries.set(key, Some(StateEntry::Account(Account::holding(crate::craps::Chips(1)))));
        let pairs = entries.shards_from((0, 0)).zip(before.shards_from((0, 0)));
        assert_eq!(pairs.filter(|(one, other)| !Arc::ptr_eq(one, other)).count(), 1);
        assert_eq!(before.get(&key), Some(&StateEntry::Account(Account::default())));
    }
}
