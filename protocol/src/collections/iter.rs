//! The iterators of a map. Each has the rest of its first chunk, whole chunks, and the rest of its
//! last one.

use alloc::vec::{self, Vec};
use core::mem;

use super::map::{Place, SortedMap};

/// The entries of a [`SortedMap`], or a range of them.
pub struct Iter<'a, K, V> {
    front: &'a [(K, V)],
    middle: &'a [Vec<(K, V)>],
    back: &'a [(K, V)],
}

/// The entries of a [`SortedMap`], with mutable values.
pub struct IterMut<'a, K, V> {
    front: &'a mut [(K, V)],
    middle: &'a mut [Vec<(K, V)>],
    back: &'a mut [(K, V)],
    len: usize,
}

/// The entries of a [`SortedMap`] that is consumed.
pub struct IntoIter<K, V> {
    front: vec::IntoIter<(K, V)>,
    /// The chunks from the index `next` on are left.
    map: SortedMap<K, V>,
    next: usize,
    len: usize,
}

impl<'a, K, V> Iter<'a, K, V> {
    pub(super) fn all(map: &'a SortedMap<K, V>) -> Self {
        Self { front: &[], middle: &map.earlier, back: &map.last }
    }

    pub(super) fn between(map: &'a SortedMap<K, V>, start: Place, end: Place) -> Self {
        let back = &map.chunk(end.0)[..end.1];
        if start.0 == end.0 {
            return Self { front: &back[start.1..], middle: &[], back: &[] };
        }
        let (front, middle) = (&map.chunk(start.0)[start.1..], &map.earlier[start.0 + 1..end.0]);
        Self { front, middle, back }
    }
}

impl<K, V> Clone for Iter<'_, K, V> {
    fn clone(&self) -> Self {
        Self { ..*self }
    }
}

impl<'a, K, V> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        if self.front.is_empty() {
            match self.middle {
                [chunk, rest @ ..] => (self.front, self.middle) = (chunk, rest),
                [] => (self.front, self.back) = (self.back, &[]),
            }
        }
        let [(key, value), rest @ ..] = self.front else { return None };
        self.front = rest;
        Some((key, value))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let (mut len, mut middle) = (self.front.len() + self.back.len(), self.middle);
        while let [chunk, rest @ ..] = middle {
            (len, middle) = (len + chunk.len(), rest);
        }
        (len, Some(len))
    }

    fn last(mut self) -> Option<Self::Item> {
        self.next_back()
    }
}

impl<K, V> DoubleEndedIterator for Iter<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        if self.back.is_empty() {
            match self.middle {
                [rest @ .., chunk] => (self.back, self.middle) = (chunk, rest),
                [] => (self.back, self.front) = (self.front, &[]),
            }
        }
        let [rest @ .., (key, value)] = self.back else { return None };
        self.back = rest;
        Some((key, value))
    }
}

impl<'a, K, V> IterMut<'a, K, V> {
    pub(super) fn new(map: &'a mut SortedMap<K, V>) -> Self {
        Self { len: map.len(), front: &mut [], middle: &mut map.earlier, back: &mut map.last }
    }
}

impl<'a, K, V> Iterator for IterMut<'a, K, V> {
    type Item = (&'a K, &'a mut V);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        if self.front.is_empty() {
            match mem::take(&mut self.middle) {
                [chunk, rest @ ..] => (self.front, self.middle) = (chunk, rest),
                [] => self.front = mem::take(&mut self.back),
            }
        }
        let [(key, value), rest @ ..] = mem::take(&mut self.front) else { return None };
        (self.front, self.len) = (rest, self.len - 1);
        Some((key, value))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.len, Some(self.len))
    }
}

impl<K, V> DoubleEndedIterator for IterMut<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        if self.back.is_empty() {
            match mem::take(&mut self.middle) {
                [rest @ .., chunk] => (self.back, self.middle) = (chunk, rest),
                [] => self.back = mem::take(&mut self.front),
            }
        }
        let [rest @ .., (key, value)] = mem::take(&mut self.back) else { return None };
        (self.back, self.len) = (rest, self.len - 1);
        Some((key, value))
    }
}

impl<K, V> IntoIter<K, V> {
    pub(super) fn new(mut map: SortedMap<K, V>) -> Self {
        Self { len: map.len(), front: mem::take(map.chunk_mut(0)).into_iter(), map, next: 1 }
    }
}

impl<K, V> Iterator for IntoIter<K, V> {
    type Item = (K, V);

    fn next(&mut self) -> Option<(K, V)> {
        self.len = self.len.checked_sub(1)?;
        if self.front.as_slice().is_empty() {
            self.front = mem::take(self.map.chunk_mut(self.next)).into_iter();
            self.next += 1;
        }
        self.front.next()
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.len, Some(self.len))
    }
}

impl<K, V> DoubleEndedIterator for IntoIter<K, V> {
    fn next_back(&mut self) -> Option<(K, V)> {
        self.len = self.len.checked_sub(1)?;
        if self.map.last.is_empty() && self.map.earlier.len() > self.next {
            self.map.last = self.map.earlier.pop()?;
        }
        self.map.last.pop().or_else(|| self.front.next_back())
    }
}

/// Defines an iterator over one `$field` of the pairs that `$inner` yields.
macro_rules! projection {
    ($(#[$meta:meta])* $name:ident<$($a:lifetime)?>($inner:ident).$field:tt -> $item:ty) => {
        $(#[$meta])*
        pub struct $name<$($a,)? K, V>(pub(super) $inner<$($a,)? K, V>);

        impl<$($a,)? K, V> Iterator for $name<$($a,)? K, V> {
            type Item = $item;

            #[inline]
            fn next(&mut self) -> Option<$item> {
                if let Some(pair) = self.0.next() { Some(pair.$field) } else { None }
            }

            fn size_hint(&self) -> (usize, Option<usize>) {
                self.0.size_hint()
            }

            fn last(mut self) -> Option<$item> {
                self.next_back()
            }
        }

        impl<$($a,)? K, V> DoubleEndedIterator for $name<$($a,)? K, V> {
            fn next_back(&mut self) -> Option<$item> {
                if let Some(pair) = self.0.next_back() { Some(pair.$field) } else { None }
            }
        }

        impl<$($a,)? K, V> ExactSizeIterator for $name<$($a,)? K, V> {}
    };
}

impl<K, V> ExactSizeIterator for Iter<'_, K, V> {}

impl<K, V> ExactSizeIterator for IterMut<'_, K, V> {}

impl<K, V> ExactSizeIterator for IntoIter<K, V> {}

projection! {
    /// The keys of a [`SortedMap`], or the items of a set.
    Keys<'a>(Iter).0 -> &'a K
}
projection! {
    /// The values of a [`SortedMap`].
    Values<'a>(Iter).1 -> &'a V
}
projection! {
    /// The mutable values of a [`SortedMap`].
    ValuesMut<'a>(IterMut).1 -> &'a mut V
}
projection! {
    /// The keys of a [`SortedMap`], or the items of a set, that is consumed.
    IntoKeys<>(IntoIter).0 -> K
}
projection! {
    /// The values of a [`SortedMap`] that is consumed.
    IntoValues<>(IntoIter).1 -> V
}

impl<K, V> Clone for Keys<'_, K, V> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<K, V> Clone for Values<'_, K, V> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}
