//! The map's chunks, and its lookups and changes.

use alloc::vec::Vec;
use core::borrow::Borrow;
use core::cmp::Ordering;
use core::mem;
use core::ops::{Bound, RangeBounds};

use super::entry::{Entry, OccupiedEntry, VacantEntry};
use super::iter::{IntoKeys, IntoValues, Iter, IterMut, Keys, Values, ValuesMut};

/// An ordered map. Its methods behave like those of `BTreeMap`.
#[derive(Clone)]
pub struct SortedMap<K, V> {
    /// The chunks before the last one. Each is at least a quarter full.
    pub(super) earlier: Vec<Vec<(K, V)>>,
    /// The last chunk, and the only one of most maps. It is empty only if the map is.
    pub(super) last: Vec<(K, V)>,
    len: usize,
}

/// The index of a chunk, and an index in it.
pub(super) type Place = (usize, usize);

impl<K, V> SortedMap<K, V> {
    /// The number of entries in a full chunk: a power of two, as a growing vector's capacity is.
    pub(super) const CHUNK: usize = match size_of::<(K, V)>() {
        ..=32 => 128,
        33..=64 => 64,
        65..=128 => 32,
        _ => 16,
    };

    /// Creates an empty map, without allocating.
    pub const fn new() -> Self {
        Self { earlier: Vec::new(), last: Vec::new(), len: 0 }
    }

    /// Returns the number of entries.
    pub const fn len(&self) -> usize {
        self.len
    }

    /// Returns whether there are no entries.
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        *self = Self::new();
    }

    /// Returns the entries, in the order of their keys.
    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter::all(self)
    }

    /// Like [`iter`](Self::iter), with mutable values.
    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        IterMut::new(self)
    }

    /// Returns the keys, in order.
    pub fn keys(&self) -> Keys<'_, K, V> {
        Keys(self.iter())
    }

    /// Returns the values, in the order of their keys.
    pub fn values(&self) -> Values<'_, K, V> {
        Values(self.iter())
    }

    /// Like [`values`](Self::values), but mutable.
    pub fn values_mut(&mut self) -> ValuesMut<'_, K, V> {
        ValuesMut(self.iter_mut())
    }

    /// Like [`keys`](Self::keys), but consumes the map.
    pub fn into_keys(self) -> IntoKeys<K, V> {
        IntoKeys(self.into_iter())
    }

    /// Like [`values`](Self::values), but consumes the map.
    pub fn into_values(self) -> IntoValues<K, V> {
        IntoValues(self.into_iter())
    }

    /// Returns the entry with the lowest key.
    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        let [(key, value), ..] = &self.chunk(0)[..] else { return None };
        Some((key, value))
    }

    /// Returns the entry with the highest key.
    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        let [.., (key, value)] = &self.last[..] else { return None };
        Some((key, value))
    }

    /// Returns the entry with the lowest key, for a change.
    pub const fn first_entry(&mut self) -> Option<OccupiedEntry<'_, K, V>> {
        if self.is_empty() { None } else { Some(OccupiedEntry { map: self, place: (0, 0) }) }
    }

    /// Removes the entry with the lowest key.
    pub fn pop_first(&mut self) -> Option<(K, V)> {
        if self.is_empty() { None } else { Some(self.remove_at((0, 0))) }
    }

    /// Removes the entry with the highest key.
    pub fn pop_last(&mut self) -> Option<(K, V)> {
        let index = self.last.len().checked_sub(1)?;
        Some(self.remove_at((self.earlier.len(), index)))
    }

    /// Removes the entries for which `keep` returns `false`. It visits them in order.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.retain_dyn(&mut keep);
    }

    /// Compiled once for each type of map, and not for each closure.
    fn retain_dyn(&mut self, keep: &mut dyn FnMut(&K, &mut V) -> bool) {
        let mut old = mem::take(self);
        for index in 0..=old.earlier.len() {
            let mut chunk = mem::take(old.chunk_mut(index));
            chunk.retain_mut(|(key, value)| keep(key, value));
            self.push_chunk(chunk);
        }
    }

    /// Removes the entries for which `is_taken` returns `true`, and returns them.
    pub fn take_if(&mut self, mut is_taken: impl FnMut(&K, &mut V) -> bool) -> Self {
        self.take_if_dyn(&mut is_taken)
    }

    fn take_if_dyn(&mut self, is_taken: &mut dyn FnMut(&K, &mut V) -> bool) -> Self {
        let (mut old, mut taken) = (mem::take(self), Self::new());
        for index in 0..=old.earlier.len() {
            let mut chunk = mem::take(old.chunk_mut(index));
            taken.push_chunk(chunk.extract_if(.., |(key, value)| is_taken(key, value)).collect());
            self.push_chunk(chunk);
        }
        taken
    }

    pub(super) fn chunk(&self, index: usize) -> &Vec<(K, V)> {
        if index < self.earlier.len() { &self.earlier[index] } else { &self.last }
    }

    pub(super) fn chunk_mut(&mut self, index: usize) -> &mut Vec<(K, V)> {
        if index < self.earlier.len() { &mut self.earlier[index] } else { &mut self.last }
    }

    pub(super) fn insert_at(&mut self, (mut chunk, mut index): Place, entry: (K, V)) -> &mut V {
        let len = self.chunk(chunk).len();
        if len >= Self::CHUNK {
            // Rising keys leave full chunks behind.
            let middle = if index == len { len } else { len / 2 };
            self.split(chunk, middle);
            if index >= middle {
                (chunk, index) = (chunk + 1, index - middle);
            }
        }
        self.len += 1;
        let chunk = self.chunk_mut(chunk);
        chunk.insert(index, entry);
        &mut chunk[index].1
    }

    pub(super) fn remove_at(&mut self, (chunk, index): Place) -> (K, V) {
        let entry = self.chunk_mut(chunk).remove(index);
        self.len -= 1;
        if chunk < self.earlier.len() && self.earlier[chunk].len() < Self::CHUNK / 4 {
            let lower = self.earlier.remove(chunk);
            let upper = mem::replace(self.chunk_mut(chunk), lower);
            self.extend_chunk(chunk, upper);
        } else if self.last.is_empty() && !self.earlier.is_empty() {
            self.last = self.earlier.remove(self.earlier.len() - 1);
        }
        entry
    }

    /// Adds sorted entries whose keys are above all others.
    fn push_chunk(&mut self, chunk: Vec<(K, V)>) {
        self.len += chunk.len();
        if self.last.is_empty() {
            self.last = chunk;
        } else if self.last.len() < Self::CHUNK / 4 {
            self.extend_chunk(self.earlier.len(), chunk);
        } else if !chunk.is_empty() {
            self.earlier.insert(self.earlier.len(), mem::replace(&mut self.last, chunk));
        }
    }

    fn extend_chunk(&mut self, index: usize, mut entries: Vec<(K, V)>) {
        let chunk = self.chunk_mut(index);
        chunk.append(&mut entries);
        let len = chunk.len();
        if len > Self::CHUNK {
            self.split(index, len / 2);
        }
    }

    fn split(&mut self, index: usize, middle: usize) {
        let chunk = self.chunk_mut(index);
        let upper = chunk.split_off(middle);
        let lower = mem::replace(chunk, upper);
        self.earlier.insert(index, lower);
    }
}

impl<K: Ord, V> SortedMap<K, V> {
    /// Returns the value of `key`.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let (chunk, index) = self.find(key).ok()?;
        Some(&self.chunk(chunk)[index].1)
    }

    /// Returns the stored key that equals `key`, and its value.
    pub fn get_key_value(&self, key: &K) -> Option<(&K, &V)> {
        let (chunk, index) = self.find(key).ok()?;
        let (key, value) = &self.chunk(chunk)[index];
        Some((key, value))
    }

    /// Returns the value of `key`, for a change.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let (chunk, index) = self.find(key).ok()?;
        Some(&mut self.chunk_mut(chunk)[index].1)
    }

    /// Returns whether `key` has a value.
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.find(key).is_ok()
    }

    /// Sets the value of `key`, and returns the previous one.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.find(&key) {
            Ok((chunk, index)) => Some(mem::replace(&mut self.chunk_mut(chunk)[index].1, value)),
            Err(place) => {
                self.insert_at(place, (key, value));
                None
            }
        }
    }

    /// Removes `key`, and returns its value.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let place = self.find(key).ok()?;
        Some(self.remove_at(place).1)
    }

    /// Removes `key`, and returns the stored key and its value.
    pub fn remove_entry<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<(K, V)>
    where
        K: Borrow<Q>,
    {
        let place = self.find(key).ok()?;
        Some(self.remove_at(place))
    }

    /// Returns the place of `key`, for a change or an insertion.
    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        match self.find(&key) {
            Ok(place) => Entry::Occupied(OccupiedEntry { map: self, place }),
            Err(place) => Entry::Vacant(VacantEntry { map: self, place, key }),
        }
    }

    /// Returns the entries whose keys are in `range`. A reversed range has none.
    pub fn range(&self, range: impl RangeBounds<K>) -> Iter<'_, K, V> {
        self.between(range.start_bound(), range.end_bound())
    }

    fn between(&self, start: Bound<&K>, end: Bound<&K>) -> Iter<'_, K, V> {
        let place = |key, is_after| match self.find(key) {
            Ok((chunk, index)) => (chunk, index + usize::from(is_after)),
            Err(place) => place,
        };
        let start = match start {
            Bound::Included(key) => place(key, false),
            Bound::Excluded(key) => place(key, true),
            Bound::Unbounded => (0, 0),
        };
        let end = match end {
            Bound::Included(key) => place(key, true),
            Bound::Excluded(key) => place(key, false),
            Bound::Unbounded => (self.earlier.len(), self.last.len()),
        };
        Iter::between(self, start, end.max(start))
    }

    /// Removes the entries from `key` on, and returns them.
    pub fn split_off(&mut self, key: &K) -> Self {
        let (Ok((at, index)) | Err((at, index))) = self.find(key);
        if (at, index) == (0, 0) {
            return mem::take(self);
        }
        let (mut old, mut upper) = (mem::take(self), Self::new());
        upper.push_chunk(old.chunk_mut(at).split_off(index));
        for index in 0..=old.earlier.len() {
            let part = if index <= at { &mut *self } else { &mut upper };
            part.push_chunk(mem::take(old.chunk_mut(index)));
        }
        upper
    }

    /// Moves all entries of `other` here. Its values win.
    pub fn append(&mut self, other: &mut Self) {
        self.extend(mem::take(other));
    }

    /// Returns the place of `key`, or else the place at which it belongs.
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Place, Place>
    where
        K: Borrow<Q>,
    {
        // The first chunk whose last key is not below it.
        let (mut at, mut end) = (0, self.earlier.len());
        while at < end {
            let middle = at.midpoint(end);
            match &self.earlier[middle][..] {
                [.., (last, _)] if last.borrow() < key => at = middle + 1,
                _ => end = middle,
            }
        }
        let chunk = &self.chunk(at)[..];
        let (mut low, mut high) = (0, chunk.len());
        while low < high {
            let middle = low.midpoint(high);
            match chunk[middle].0.borrow().cmp(key) {
                Ordering::Less => low = middle + 1,
                Ordering::Equal => return Ok((at, middle)),
                Ordering::Greater => high = middle,
            }
        }
        Err((at, low))
    }
}
