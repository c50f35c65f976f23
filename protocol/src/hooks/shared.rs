//! A cache that simulated nodes share. Each value is a pure function of its key, so hits and misses
//! affect only the running time.

use alloc::collections::VecDeque;
use alloc::sync::{Arc, Weak};
use alloc::vec::Vec;
use core::any::Any;
use core::fmt;
use core::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};

use super::results::Results;
use super::signatures::{Fingerprint, Verdicts};
use crate::collections::SortedMap;
use crate::wire::Hash;

/// Cached results that nodes share. By default there is no cache, and each node computes its own.
#[derive(Clone, Default)]
pub struct Shared(Option<Arc<Caches>>);

struct Caches {
    verdicts: Verdicts,
    /// A lock-free table in which a new entry replaces the old one. An entry is a tag, a coin and
    /// their checksum, so that one torn by concurrent writes counts as a miss.
    coins: Vec<[AtomicU64; 6]>,
    /// Larger values by name, kept while any node holds them. Sharded, so that threads rarely wait.
    values: [Mutex<Values>; 32],
    /// The newest values of [`Shared::cached`], which are kept even if no node holds them.
    cached: Mutex<VecDeque<Arc<dyn Any + Send + Sync>>>,
    results: Results,
}

#[derive(Default)]
struct Values {
    by_name: SortedMap<Hash, Weak<dyn Any + Send + Sync>>,
    /// The number that remained when the unused ones were last removed.
    live: usize,
}

/// The number of cached values: the records and the decoded deals of two key generations.
const CACHED: usize = 1024;

/// The minimum number of names in a shard at which those of unused values are removed.
const VALUES: usize = 32;

impl Shared {
    /// Creates a cache for 2^16 verdicts, 2^10 coins and about a thousand other results.
    pub fn new() -> Self {
        let coins = (0..1 << 10).map(|_| [const { AtomicU64::new(0) }; 6]).collect();
        Self(Some(Arc::new(Caches {
            verdicts: Verdicts::with_room_for(16),
            coins,
            values: Default::default(),
            cached: Mutex::default(),
            results: Results::new(),
        })))
    }

    pub(crate) const fn is_enabled(&self) -> bool {
        self.0.is_some()
    }

    pub(super) fn results(&self) -> Option<&Results> {
        Some(&self.0.as_ref()?.results)
    }

    /// The verdict on what `digest` names.
    pub(super) fn verdict(
        &self,
        digest: impl FnOnce() -> Hash,
        decide: impl FnOnce() -> bool,
    ) -> bool {
        match &self.0 {
            None => decide(),
            Some(known) => known.verdicts.on(Fingerprint::default().with(&digest().0), decide),
        }
    }

    /// The value that `name` stands for.
    pub(super) fn same<T: Any + Send + Sync>(
        &self,
        name: impl FnOnce() -> Hash,
        make: impl FnOnce() -> Arc<T>,
    ) -> Arc<T> {
        let Some(known) = &self.0 else { return make() };
        let name = name();
        let shard = &known.values[usize::from(name.0[0]) % known.values.len()];
        let values = || shard.lock().unwrap_or_else(PoisonError::into_inner);
        let find = |values: &Values| values.by_name.get(&name)?.upgrade()?.downcast().ok();
        if let Some(value) = find(&values()) {
            return value;
        }
        let value = make();
        let mut values = values();
        // Another thread may have made it meanwhile.
        if let Some(first) = find(&values) {
            return first;
        }
        if values.by_name.len() >= VALUES.max(2 * values.live) {
            values.by_name.retain(|_, value| value.strong_count() > 0);
            values.live = values.by_name.len();
        }
        let shared: Arc<dyn Any + Send + Sync> = value.clone();
        values.by_name.insert(name, Arc::downgrade(&shared));
        value
    }

    /// Like [`same`](Self::same), for a value that nodes need at different times and do not keep.
    pub(super) fn cached<T: Any + Send + Sync>(
        &self,
        name: impl FnOnce() -> Hash,
        make: impl FnOnce() -> T,
    ) -> Arc<T> {
        let Some(known) = &self.0 else { return Arc::new(make()) };
        // Threads agree on the empty cell first, so that only one computes the value.
        let cell = self.same(name, || Arc::new(OnceLock::new()));
        let value = cell.get_or_init(|| {
            let value = Arc::new(make());
            let mut cached = known.cached.lock().unwrap_or_else(PoisonError::into_inner);
            if cached.len() == CACHED {
                cached.pop_front();
            }
            cached.push_back(cell.clone());
            value
        });
        value.clone()
    }

    /// The bytes of the one coin that `name` stands for.
    pub(super) fn coin(
        &self,
        name: impl FnOnce() -> Hash,
        make: impl FnOnce() -> [u8; 32],
    ) -> [u8; 32] {
        let Some(known) = &self.0 else { return make() };
        let Hash(name) = name();
        let [index, tag, ..] = name.as_chunks::<8>().0 else { unreachable!("32 bytes") };
        // Never zero, so that an empty slot is a miss.
        let tag = u64::from_le_bytes(*tag) | 1;
        let slot = &known.coins[u64::from_le_bytes(*index) as usize % known.coins.len()];
        let entry = slot.each_ref().map(|word| word.load(Ordering::Relaxed));
        let mut coin = [0; 32];
        if entry[0] == tag && entry[5] == checksum(&entry) {
            for (bytes, word) in coin.as_chunks_mut().0.iter_mut().zip(&entry[1..5]) {
                *bytes = word.to_le_bytes();
            }
            return coin;
        }
        coin = make();
        let mut entry = [tag, 0, 0, 0, 0, 0];
        for (word, bytes) in entry[1..5].iter_mut().zip(coin.as_chunks::<8>().0) {
            *word = u64::from_le_bytes(*bytes);
        }
        entry[5] = checksum(&entry);
        slot.iter().zip(entry).for_each(|(word, value)| word.store(value, Ordering::Relaxed));
        coin
    }
}

fn checksum(entry: &[u64; 6]) -> u64 {
    const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;
    let add = |sum: u64, word: &u64| (sum.rotate_left(17) ^ word).wrapping_mul(FACTOR);
    entry[..5].iter().fold(0, add)
}

impl fmt::Debug for Shared {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(if self.0.is_some() { "Shared" } else { "Shared(nothing)" })
    }
}

#[cfg(test)]
mod tests {
    use core::cell::Cell;

    use super::*;

    #[test]
    fn coin_is_computed_once_only_when_shared() {
        for (shared, expected) in [(Shared::new(), 2), (Shared::default(), 4)] {
            let made = Cell::new(0);
            for name in [1, 2, 1, 2] {
                let make = || {
                    made.set(made.get() + 1);
                    [name; 32]
                };
                let id = || Hash::of("a test", &name);
                assert_eq!(shared.clone().coin(id, make), [name; 32]);
            }
            assert_eq!(made.get(), expected, "{shared:?}");
        }
    }

    #[test]
    fn threads_compute_a_cached_value_once() {
        let shared = Shared::new();
        let made = AtomicU64::new(0);
        let call = || *shared.cached(Hash::default, || made.fetch_add(1, Ordering::Relaxed));
        let all = std::thread::scope(|scope| {
            [(); 8].map(|()| scope.spawn(call)).map(|thread| thread.join().unwrap())
        });
        assert_eq!((all, made.into_inner()), ([0; 8], 1));
    }
}
