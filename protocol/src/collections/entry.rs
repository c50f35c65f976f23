//! A key's place in a map, which one lookup finds for both reading and changing.

use core::mem;

use super::map::{Place, SortedMap};

/// The result of [`SortedMap::entry`].
pub enum Entry<'a, K, V> {
    /// The key has no value.
    Vacant(VacantEntry<'a, K, V>),
    /// The key has a value.
    Occupied(OccupiedEntry<'a, K, V>),
}

/// The place at which a key belongs.
pub struct VacantEntry<'a, K, V> {
    pub(super) map: &'a mut SortedMap<K, V>,
    pub(super) place: Place,
    pub(super) key: K,
}

/// The place of a key and its value.
pub struct OccupiedEntry<'a, K, V> {
    pub(super) map: &'a mut SortedMap<K, V>,
    pub(super) place: Place,
}

impl<'a, K, V> Entry<'a, K, V> {
    /// Returns the key.
    pub fn key(&self) -> &K {
        match self {
            Self::Vacant(entry) => &entry.key,
            Self::Occupied(entry) => entry.key(),
        }
    }

    /// Returns the value, after inserting `default` if there is none.
    pub fn or_insert(self, default: V) -> &'a mut V {
        match self {
            Self::Vacant(entry) => entry.insert(default),
            Self::Occupied(entry) => entry.into_mut(),
        }
    }

    /// Returns the value, after inserting the result of `default` if there is none.
    pub fn or_insert_with(self, default: impl FnOnce() -> V) -> &'a mut V {
        match self {
            Self::Vacant(entry) => entry.insert(default()),
            Self::Occupied(entry) => entry.into_mut(),
        }
    }

    /// Like [`or_insert_with`](Self::or_insert_with), for a value that depends on the key.
    pub fn or_insert_with_key(self, default: impl FnOnce(&K) -> V) -> &'a mut V {
        match self {
            Self::Vacant(entry) => {
                let value = default(&entry.key);
                entry.insert(value)
            }
            Self::Occupied(entry) => entry.into_mut(),
        }
    }

    /// Returns the value, after inserting the default if there is none.
    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }

    /// Changes the value, if there is one.
    pub fn and_modify(mut self, change: impl FnOnce(&mut V)) -> Self {
        if let Self::Occupied(entry) = &mut self {
            change(entry.get_mut());
        }
        self
    }
}

impl<'a, K, V> VacantEntry<'a, K, V> {
    /// Inserts the key with `value`.
    pub fn insert(self, value: V) -> &'a mut V {
        self.map.insert_at(self.place, (self.key, value))
    }
}

impl<'a, K, V> OccupiedEntry<'a, K, V> {
    /// Returns the key.
    pub fn key(&self) -> &K {
        &self.map.chunk(self.place.0)[self.place.1].0
    }

    /// Returns the value.
    pub fn get(&self) -> &V {
        &self.map.chunk(self.place.0)[self.place.1].1
    }

    /// Returns the value, for a change.
    pub fn get_mut(&mut self) -> &mut V {
        &mut self.map.chunk_mut(self.place.0)[self.place.1].1
    }

    /// Like [`get_mut`](Self::get_mut), for as long as the map is borrowed.
    pub fn into_mut(self) -> &'a mut V {
        &mut self.map.chunk_mut(self.place.0)[self.place.1].1
    }

    /// Replaces the value, and returns the previous one.
    pub fn insert(&mut self, value: V) -> V {
        mem::replace(self.get_mut(), value)
    }

    /// Removes the entry, and returns its value.
    pub fn remove(self) -> V {
        self.remove_entry().1
    }

    /// Removes the entry, and returns it.
    pub fn remove_entry(self) -> (K, V) {
        self.map.remove_at(self.place)
    }
}
