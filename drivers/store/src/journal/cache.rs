//! A model of Linux's page cache, for tests. Pages that a failed sync did not write are marked
//! clean: they stay readable until a power failure, but no later sync writes them.

use std::cell::RefCell;
use std::io::{self, Seek as _, SeekFrom, Write as _};
use std::ops::Range;
use std::path::{Path, PathBuf};

use bitcraps_protocol::collections::SortedMap;

#[derive(Default)]
struct Cache {
    fails_next: bool,
    /// Bytes that the next sync writes.
    dirty: SortedMap<PathBuf, Vec<Range<u64>>>,
    /// Bytes that no sync writes.
    lost: SortedMap<PathBuf, Vec<Range<u64>>>,
}

thread_local! {
    static CACHE: RefCell<Cache> = RefCell::default();
}

pub(super) fn fail_next_sync() {
    CACHE.with_borrow_mut(|cache| cache.fails_next = true);
}

pub(super) fn written(path: &Path, offset: u64, length: usize) {
    let new = offset..offset + length as u64;
    CACHE.with_borrow_mut(|cache| {
        if let Some(lost) = cache.lost.get_mut(path) {
            let outside = |old: Range<u64>| {
                [old.start..old.end.min(new.start), old.start.max(new.end)..old.end]
            };
            *lost = lost.drain(..).flat_map(outside).filter(|rest| !rest.is_empty()).collect();
        }
        cache.dirty.entry(path.to_owned()).or_default().push(new);
    });
}

pub(super) fn synced(path: &Path) -> io::Result<()> {
    CACHE.with_borrow_mut(|cache| {
        let dirty = cache.dirty.remove(path).unwrap_or_default();
        if std::mem::take(&mut cache.fails_next) {
            cache.lost.entry(path.to_owned()).or_default().extend(dirty);
            return Err(io::Error::other("input/output error"));
        }
        Ok(())
    })
}

/// Simulates a power failure: zeroes all unsynced bytes in this thread's files.
pub(super) fn cut_power() {
    let Cache { dirty, lost, .. } = CACHE.take();
    for (path, ranges) in dirty.into_iter().chain(lost) {
        let mut file = std::fs::File::options().write(true).open(path).unwrap();
        for range in ranges {
            file.seek(SeekFrom::Start(range.start)).unwrap();
            file.write_all(&vec![0; usize::try_from(range.end - range.start).unwrap()]).unwrap();
        }
    }
}
