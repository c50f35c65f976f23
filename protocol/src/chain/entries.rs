//! The ordered map that holds a state's entries. It is split into shards that clones share, so that
//! a block copies only the shards that it changes while a snapshot holds an earlier state.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use core::ops::RangeFrom;

use super::state::{StateEntry, StateKey};
use crate::identity::PeerId;

/// Entries of a kind that every account can have are sharded by this many bits of its key.
const SHARD_BITS: u32 = 10;

type Shard = BTreeMap<StateKey, Arc<StateEntry>>;

#[derive(Clone, Debug, Default)]
pub(super) struct Entries {
    /// None is empty.
    shards: BTreeMap<u16, Arc<Shard>>,
}

impl Entries {
    pub(super) fn get(&self, key: &StateKey) -> Option<&StateEntry> {
        Some(self.shards.get(&shard_of(key))?.get(key)?)
    }

    pub(super) fn range(
        &self,
        keys: RangeFrom<StateKey>,
    ) -> impl Iterator<Item = (&StateKey, &StateEntry)> {
        let shards = self.shards.range(shard_of(&keys.start)..);
        shards.flat_map(move |(_, shard)| shard.range(keys.clone())).map(|(key, it)| (key, &**it))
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
        let index = shard_of(&key);
        let shard = Arc::make_mut(self.shards.entry(index).or_default());
        let before = match entry {
            Some(entry) => shard.insert(key, Arc::new(entry)),
            None => shard.remove(&key),
        };
        if shard.is_empty() {
            self.shards.remove(&index);
        }
        before
    }
}

/// Never decreases with the key, so the shards are in key order.
fn shard_of(key: &StateKey) -> u16 {
    let prefix = |PeerId([high, low, ..]): &PeerId| {
        u16::from_be_bytes([*high, *low]) >> (u16::BITS - SHARD_BITS)
    };
    let (kind, prefix) = match key {
        StateKey::Meta | StateKey::Generation | StateKey::DiceKey(..) | StateKey::Deal(..) => {
            (0, 0)
        }
        StateKey::Account(peer) => (1, prefix(peer)),
        StateKey::Table(_) => (2, 0),
        StateKey::Council | StateKey::Proposal(_) | StateKey::NextGeneration | StateKey::End(_) => {
            (3, 0)
        }
        StateKey::Name(peer) => (4, prefix(peer)),
        StateKey::Game(peer) => (5, prefix(peer)),
        StateKey::Applicants | StateKey::EmptyAccounts => (6, 0),
        StateKey::EmptyAccount(peer) => (7, prefix(peer)),
    };
    (kind << SHARD_BITS) | prefix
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
        let mut keys = vec![Key::Meta, Key::Generation, Key::Council, Key::NextGeneration];
        keys.extend([Key::DiceKey(Epoch(1), 2), Key::Deal(Epoch(0), 1, ValidatorIndex(0))]);
        keys.extend([Key::Table(TableId(3)), Key::End(Epoch(0))]);
        keys.extend([Key::Applicants, Key::EmptyAccounts]);
        for kind in [Key::Account, Key::Proposal, Key::Name, Key::Game, Key::EmptyAccount] {
            keys.extend([0, 1, 128, 255].map(|byte| kind(PeerId([byte; 32]))));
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
        let pairs = entries.shards.values().zip(before.shards.values());
        assert_eq!(pairs.filter(|(one, other)| !Arc::ptr_eq(one, other)).count(), 1);
        assert_eq!(before.get(&key), Some(&StateEntry::Account(Account::default())));
    }
}
