//! Remembers which records have been checked. Many nodes write the same record, and it is enough to
//! check it once.

use std::collections::VecDeque;

use bitcraps_protocol::collections::SortedMap;
use bytes::Bytes;

/// Number of records in each of two generations.
const GENERATION: usize = 4_096;

/// Number of large records whose hashes are remembered, and their least size.
const HASHED: usize = 32;
const LARGE_BYTES: usize = 1_024;

/// Recently checked records, by hash.
#[derive(Debug, Default)]
pub(super) struct Written {
    newer: SortedMap<[u8; 32], Bytes>,
    older: SortedMap<[u8; 32], Bytes>,
    hashed: VecDeque<(Bytes, [u8; 32])>,
}

impl Written {
    /// Returns the hash of a record.
    pub(super) fn hash(&mut self, record: &Bytes) -> [u8; 32] {
        let is_equal = |other: &Bytes| std::ptr::eq(&other[..], &record[..]) || other == record;
        if let Some((_, hash)) = self.hashed.iter().find(|(other, _)| is_equal(other)) {
            return *hash;
        }
        let hash = blake3::hash(record).into();
        if record.len() >= LARGE_BYTES {
            self.hashed.truncate(HASHED - 1);
            self.hashed.push_front((record.clone(), hash));
        }
        hash
    }

    /// Returns the stored copy of a record, if it was checked recently.
    pub(super) fn find(&self, hash: &[u8; 32]) -> Option<Bytes> {
        [&self.newer, &self.older].into_iter().find_map(|it| it.get(hash)).cloned()
    }

    /// Adds a checked record.
    pub(super) fn insert(&mut self, hash: [u8; 32], record: Bytes) {
        self.newer.insert(hash, record);
        if self.newer.len() >= GENERATION {
            self.older = std::mem::take(&mut self.newer);
        }
    }
}
