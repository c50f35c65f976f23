//! An ordered map from links to their state, for the lookups that every frame causes.
//!
//! With hundreds of links, a B-tree lookup misses the CPU's cache on each level. This map usually
//! reads one index slot and one entry. Insertion and removal take linear time.

use alloc::vec::Vec;
use core::mem;

use crate::link::LinkId;

/// The minimum number of index slots for each entry.
const SLOTS_PER_ENTRY: usize = 4;

/// A map with the interface and the order of a `BTreeMap<LinkId, T>`.
#[derive(Clone, Debug)]
pub(crate) struct LinkMap<T> {
    /// Sorted by link.
    entries: Vec<(LinkId, T)>,
    /// The likely position of a link, by its hash. A wrong one falls back to binary search.
    index: Vec<u16>,
}

impl<T> LinkMap<T> {
    pub(crate) const fn new() -> Self {
        Self { entries: Vec::new(), index: Vec::new() }
    }

    pub(crate) const fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub(crate) fn contains_key(&self, link: &LinkId) -> bool {
        self.position(*link).is_ok()
    }

    #[inline]
    pub(crate) fn get(&self, link: &LinkId) -> Option<&T> {
        Some(&self.entries[self.position(*link).ok()?].1)
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, link: &LinkId) -> Option<&mut T> {
        let position = self.position(*link).ok()?;
        Some(&mut self.entries[position].1)
    }

    pub(crate) fn insert(&mut self, link: LinkId, value: T) -> Option<T> {
        match self.position(link) {
            Ok(position) => Some(mem::replace(&mut self.entries[position].1, value)),
            Err(position) => {
                self.entries.insert(position, (link, value));
                self.reindex(position);
                None
            }
        }
    }

    pub(crate) fn remove(&mut self, link: &LinkId) -> Option<T> {
        let position = self.position(*link).ok()?;
        let (_, value) = self.entries.remove(position);
        self.reindex(position);
        Some(value)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&LinkId, &T)> + Clone {
        self.entries.iter().map(|(link, value)| (link, value))
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (&LinkId, &mut T)> {
        self.entries.iter_mut().map(|(link, value)| (&*link, value))
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &LinkId> {
        self.entries.iter().map(|(link, _)| link)
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &T> + Clone {
        self.entries.iter().map(|(_, value)| value)
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.entries.iter_mut().map(|(_, value)| value)
    }

    pub(crate) fn into_entries(self) -> Vec<(LinkId, T)> {
        self.entries
    }

    fn position(&self, link: LinkId) -> Result<usize, usize> {
        let indexed = self.index.get(slot(link, self.index.len()));
        let likely = indexed.map_or(0, |position| usize::from(*position));
        if self.entries.get(likely).is_some_and(|(key, _)| *key == link) {
            return Ok(likely);
        }
        self.entries.binary_search_by_key(&link, |(key, _)| *key)
    }

    /// Updates the index for the entries from `first` on, which have moved.
    fn reindex(&mut self, mut first: usize) {
        if self.index.len() < SLOTS_PER_ENTRY * self.len() {
            self.index.resize(SLOTS_PER_ENTRY * self.len().next_power_of_two(), 0);
            // Every link has another slot in the larger index.
            first = 0;
        }
        let slots = self.index.len();
        for (position, (link, _)) in self.entries.iter().enumerate().skip(first) {
            self.index[slot(*link, slots)] = position as u16;
        }
    }
}

/// Maps a link to one of `slots` by Fibonacci hashing.
#[inline]
const fn slot(LinkId(link): LinkId, slots: usize) -> usize {
    let hash = link.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
    ((hash * slots as u64) >> 32) as usize
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;

    use super::*;
    use crate::rng::Rng;

    #[test]
    fn behaves_like_a_b_tree_map() {
        let mut rng = Rng::new([1; 32]);
        let links: Vec<_> = (0..100).map(|_| LinkId(rng.below(u64::MAX))).collect();
        let mut map = LinkMap::new();
        let mut model = BTreeMap::new();
        for step in 0..2_000 {
            assert!(links.iter().all(|link| map.get(link) == model.get(link)));
            let link = links[rng.below(100) as usize];
            match rng.below(3) {
                0 => assert_eq!(map.insert(link, step), model.insert(link, step)),
                1 => assert_eq!(map.remove(&link), model.remove(&link)),
                _ => assert_eq!(map.get_mut(&link), model.get_mut(&link)),
            }
            assert!(map.iter().eq(&model));
        }
    }
}
