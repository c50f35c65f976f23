//! An ordered map whose clones share memory. It is stored in small copy-on-write chunks, so a change
//! after a clone copies one chunk instead of the whole map. That makes a snapshot of the state cheap.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;
use core::ops::RangeFrom;

/// The maximum number of entries in a chunk. It is small because a block changes accounts all over
/// the map, and copies a chunk for each.
const CHUNK_ENTRIES: usize = 32;

/// Entries in key order; never empty.
type Chunk<K, V> = Arc<Vec<(K, V)>>;

/// An ordered map with copy-on-write chunks.
#[derive(Clone, Debug)]
pub(super) struct SharedMap<K, V> {
    /// The chunks, by their first keys.
    chunks: BTreeMap<K, Chunk<K, V>>,
}

impl<K: Copy + Ord, V: Clone> SharedMap<K, V> {
    pub(super) const fn new() -> Self {
        Self { chunks: BTreeMap::new() }
    }

    pub(super) fn get(&self, key: &K) -> Option<&V> {
        let (_, chunk) = self.chunks.range(..=key).next_back()?;
        Some(&chunk[search(chunk, key).ok()?].1)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.chunks.values().flat_map(|chunk| chunk.iter()).map(|(key, value)| (key, value))
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    pub(super) fn range(&self, range: RangeFrom<K>) -> impl Iterator<Item = (&K, &V)> {
        let start = range.start;
        let first = self.chunks.range(..=start).next_back().map_or(start, |(first, _)| *first);
        let entries = self.chunks.range(first..).flat_map(|(_, chunk)| chunk.iter());
        entries.skip_while(move |(key, _)| *key < start).map(|(key, value)| (key, value))
    }

    pub(super) fn insert(&mut self, key: K, value: V) -> Option<V> {
        let Some((_, chunk)) = self.chunks.range_mut(..=key).next_back() else {
            // The key is the new minimum.
            let mut entries = vec![(key, value)];
            if let Some(first) = self.chunks.first_entry()
                && first.get().len() < CHUNK_ENTRIES
            {
                entries.extend(Arc::unwrap_or_clone(first.remove()));
            }
            self.chunks.insert(key, Arc::new(entries));
            return None;
        };
        let entries = Arc::make_mut(chunk);
        let at = match search(entries, &key) {
            Ok(at) => return Some(core::mem::replace(&mut entries[at].1, value)),
            Err(at) => at,
        };
        entries.reserve_exact(1);
        entries.insert(at, (key, value));
        if entries.len() > CHUNK_ENTRIES {
            let upper = entries.split_off(CHUNK_ENTRIES / 2);
            entries.shrink_to_fit();
            self.chunks.insert(upper[0].0, Arc::new(upper));
        }
        None
    }

    pub(super) fn remove(&mut self, key: &K) -> Option<V> {
        let (_, chunk) = self.chunks.range_mut(..=key).next_back()?;
        let at = search(chunk, key).ok()?;
        let entries = Arc::make_mut(chunk);
        let (_, value) = entries.remove(at);
        entries.shrink_to_fit();
        if at == 0
            && let Some(chunk) = self.chunks.remove(key)
            && let Some((first, _)) = chunk.first()
        {
            self.chunks.insert(*first, chunk);
        }
        Some(value)
    }
}

impl<K: Copy + Ord, V> From<BTreeMap<K, V>> for SharedMap<K, V> {
    fn from(map: BTreeMap<K, V>) -> Self {
        let mut entries = map.into_iter();
        let chunks = core::iter::from_fn(|| {
            let chunk: Vec<_> = entries.by_ref().take(CHUNK_ENTRIES * 3 / 4).collect();
            Some((chunk.first()?.0, Arc::new(chunk)))
        });
        Self { chunks: chunks.collect() }
    }
}

fn search<K: Ord, V>(entries: &[(K, V)], key: &K) -> Result<usize, usize> {
    entries.binary_search_by(|(other, _)| other.cmp(key))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::Rng;

    #[test]
    fn it_behaves_like_a_btree_map_and_clones_keep_their_content() {
        let mut rng = Rng::new([1; 32]);
        let mut model: BTreeMap<u64, u64> = (200..300).map(|key| (key, 0)).collect();
        let mut map = SharedMap::from(model.clone());
        let mut clones = Vec::new();
        for step in 0..6_000 {
            let (key, inserts) = (rng.below(400), if step < 3_000 { 8 } else { 1 });
            if rng.below(10) < inserts {
                assert_eq!(map.insert(key, step), model.insert(key, step));
            } else {
                assert_eq!(map.remove(&key), model.remove(&key));
            }
            let probe = rng.below(400);
            assert_eq!(map.get(&probe), model.get(&probe));
            assert!(map.range(probe..).take(3).eq(model.range(probe..).take(3)));
            if step % 500 == 0 {
                clones.push((map.clone(), model.clone()));
            }
        }
        assert!(clones.iter().all(|(map, model)| map.iter().eq(model.iter())));
    }

    #[test]
    fn a_change_after_a_clone_copies_one_chunk() {
        let mut map = SharedMap::new();
        for key in (0..5_000).rev().chain(5_000..10_000) {
            map.insert(key, 0);
        }
        let before = map.clone();
        map.insert(1_234, 1);
        let pairs = map.chunks.values().zip(before.chunks.values());
        assert_eq!(pairs.filter(|(one, other)| !Arc::ptr_eq(one, other)).count(), 1);
        assert!(map.chunks.values().all(|chunk| chunk.len() <= CHUNK_ENTRIES));
    }
}
