//! Memoization of pure functions that all simulated nodes call with the same input.
//!
//! A hit compares the function and its whole input, so it affects only the running time. Without
//! the feature `simulation`, every call runs the function.

use bytes::Bytes;

/// The words at each end of an input that its hint covers: a message's heading and its signature.
const SAMPLED_WORDS: usize = 16;

/// A cheap summary of an input, which selects its cache slot. A poor one only causes misses.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Hint {
    /// A number that differs between most inputs.
    pub(crate) checksum: u64,
    /// The input's approximate size.
    pub(crate) bytes: usize,
}

impl Hint {
    pub(crate) fn of(bytes: &[u8]) -> Self {
        let words = bytes.as_chunks().0;
        let (head, rest) = words.split_at(words.len().min(SAMPLED_WORDS));
        let mut checksum = bytes.len() as u64;
        for word in head.iter().chain(&rest[rest.len().saturating_sub(SAMPLED_WORDS)..]) {
            checksum = checksum.wrapping_add(u64::from_le_bytes(*word));
        }
        Self { checksum, bytes: bytes.len() }
    }

    /// Adds an optional part of the input.
    pub(crate) fn and(self, part: Option<Self>) -> Self {
        let Self { checksum, bytes } = part.unwrap_or_default();
        Self { checksum: self.checksum.wrapping_add(checksum), bytes: self.bytes + bytes }
    }
}

/// Returns `function(input)`, which simulated nodes compute once unless the input is small.
/// `function` cannot capture anything, so the input is the whole cache key.
#[inline]
pub(crate) fn once<K, V, F>(input: &K, hint: impl FnOnce(&K) -> Hint, function: F) -> V
where
    K: Clone + PartialEq + Send + Sync + 'static,
    V: Clone + Send + Sync + 'static,
    F: FnOnce(&K) -> V + 'static,
{
    const { assert!(size_of::<F>() == 0, "a memoized function must not capture") };
    super::memoize(input, hint, function)
}

/// Like [`once`], for a function of bytes.
#[inline]
pub(crate) fn once_per_bytes<V: Clone + Send + Sync + 'static>(
    bytes: &Bytes,
    function: impl FnOnce(&Bytes) -> V + 'static,
) -> V {
    once(bytes, |bytes| Hint::of(bytes), function)
}
