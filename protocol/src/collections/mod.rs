//! An ordered map and set, with the interface and the encodings of `BTreeMap` and `BTreeSet`.
//!
//! The core has about 200 types of map. The standard B-tree is compiled again for each, which made
//! up 40 % of the core's code. These have the same order at a fraction of that code.
//!
//! The entries are in sorted chunks of about 4 kB. A lookup takes logarithmic time. An insertion or
//! a removal also moves part of a chunk and, for one in several, part of the list of chunks. That
//! suits up to about a million entries, whatever their keys.

mod entry;
mod iter;
mod map;
mod set;
#[cfg(test)]
mod tests;
mod traits;

pub use entry::{Entry, OccupiedEntry, VacantEntry};
pub use iter::{IntoIter, IntoKeys, IntoValues, Iter, IterMut, Keys, Values, ValuesMut};
pub use map::SortedMap;
pub use set::SortedSet;
