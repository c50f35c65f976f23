//! A map without values.

use core::borrow::Borrow;
use core::ops::RangeBounds;

use super::iter::Keys;
use super::map::SortedMap;

/// An ordered set. Its methods behave like those of `BTreeSet`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SortedSet<T>(pub(super) SortedMap<T, ()>);

impl<T> SortedSet<T> {
    /// Creates an empty set, without allocating.
    pub const fn new() -> Self {
        Self(SortedMap::new())
    }

    /// Returns the number of items.
    pub const fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns whether there are no items.
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Removes all items.
    pub fn clear(&mut self) {
        self.0.clear();
    }

    /// Returns the items, in order.
    pub fn iter(&self) -> Keys<'_, T, ()> {
        self.0.keys()
    }

    /// Returns the lowest item.
    pub fn first(&self) -> Option<&T> {
        Some(self.0.first_key_value()?.0)
    }

    /// Returns the highest item.
    pub fn last(&self) -> Option<&T> {
        Some(self.0.last_key_value()?.0)
    }

    /// Removes the lowest item.
    pub fn pop_first(&mut self) -> Option<T> {
        Some(self.0.pop_first()?.0)
    }

    /// Removes the highest item.
    pub fn pop_last(&mut self) -> Option<T> {
        Some(self.0.pop_last()?.0)
    }

    /// Removes the items for which `keep` returns `false`. It visits them in order.
    pub fn retain(&mut self, mut keep: impl FnMut(&T) -> bool) {
        self.0.retain(|item, ()| keep(item));
    }

    /// Removes the items for which `is_taken` returns `true`, and returns them.
    pub fn take_if(&mut self, mut is_taken: impl FnMut(&T) -> bool) -> Self {
        Self(self.0.take_if(|item, ()| is_taken(item)))
    }
}

impl<T: Ord> SortedSet<T> {
    /// Returns whether the set has `item`.
    pub fn contains<Q: Ord + ?Sized>(&self, item: &Q) -> bool
    where
        T: Borrow<Q>,
    {
        self.0.contains_key(item)
    }

    /// Returns the stored item that equals `item`.
    pub fn get(&self, item: &T) -> Option<&T> {
        Some(self.0.get_key_value(item)?.0)
    }

    /// Adds `item`, and returns whether it is new.
    pub fn insert(&mut self, item: T) -> bool {
        self.0.insert(item, ()).is_none()
    }

    /// Removes `item`, and returns whether the set had it.
    pub fn remove<Q: Ord + ?Sized>(&mut self, item: &Q) -> bool
    where
        T: Borrow<Q>,
    {
        self.0.remove(item).is_some()
    }

    /// Returns the items in `range`.
    pub fn range(&self, range: impl RangeBounds<T>) -> Keys<'_, T, ()> {
        Keys(self.0.range(range))
    }

    /// Removes the items from `item` on, and returns them.
    pub fn split_off(&mut self, item: &T) -> Self {
        Self(self.0.split_off(item))
    }

    /// Moves all items of `other` here.
    pub fn append(&mut self, other: &mut Self) {
        self.0.append(&mut other.0);
    }

    /// Returns the items that `other` lacks, in order.
    pub fn difference<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a T> + Clone {
        self.iter().filter(|item| !other.contains(item))
    }

    /// Returns the items that `other` has too, in order.
    pub fn intersection<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a T> + Clone {
        let (fewer, more) = if self.len() <= other.len() { (self, other) } else { (other, self) };
        fewer.iter().filter(|item| more.contains(item))
    }

    /// Returns the items of both sets, in order.
    pub fn union<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a T> {
        SortedSet::from_iter(self.iter().chain(other)).into_iter()
    }

    /// Returns whether `other` has all items.
    pub fn is_subset(&self, other: &Self) -> bool {
        self.difference(other).next().is_none()
    }

    /// Returns whether `other` has none of the items.
    pub fn is_disjoint(&self, other: &Self) -> bool {
        self.intersection(other).next().is_none()
    }
}
