//! Checks that a flood cannot make a node's memory grow without limit. The allocator does the
//! measuring, so the check needs no list of a node's buffers.

use super::{Check, Verdict};

/// The factor between the lengths of two floods that are compared.
const FACTOR: u64 = 10;
/// The growth that counts as none. Caches that evict in batches are not equally full at all times,
/// while the smallest leak, a number for each message, takes four times as much.
const TOLERATED_BYTES_PER_MESSAGE: u64 = 2;

/// Drops a value, and returns the heap bytes that this frees. Drop whatever shares memory with it
/// first.
pub(crate) fn bytes_of<T>(value: T) -> u64 {
    allocation_counter::measure(|| drop(value)).bytes_current.unsigned_abs()
}

/// Lengthens a flood tenfold, from `shortest` messages up to `longest`, until that adds no bytes.
/// `held_after` floods a fresh node, and returns the bytes that the node then holds.
pub(crate) fn check_flood(
    (shortest, longest): (u64, u64),
    mut held_after: impl FnMut(u64) -> u64,
) -> Verdict {
    let (mut length, mut held) = (shortest, held_after(shortest));
    let mut message = format!("memory keeps growing: {held} bytes after {length} messages");
    while length * FACTOR <= longest {
        let tolerated = held + (FACTOR - 1) * length * TOLERATED_BYTES_PER_MESSAGE;
        length *= FACTOR;
        held = held_after(length);
        if held <= tolerated {
            return Ok(());
        }
        message += &format!(", {held} after {length}");
    }
    Err(Check::Bounds.broken(message))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn a_buffer_passes_only_if_it_has_a_limit() {
        let flood = |limit: u64| {
            check_flood((10, 10_000), |length| bytes_of(Vec::from_iter(0..length.min(limit))))
        };
        assert_eq!(flood(1_000), Ok(()));
        assert!(flood(u64::MAX).unwrap_err().1.ends_with("8000 after 1000, 80000 after 10000"));
    }

    #[test]
    fn a_slice_counts_with_the_buffer_that_it_keeps_alive() {
        let slice = Bytes::from(vec![0; 4_096]).slice(..1);
        assert!(bytes_of(slice) >= 4_096);
    }
}
