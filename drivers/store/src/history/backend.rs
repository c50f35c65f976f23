//! redb's file backend, with the same syncs as the journal. redb's own fail on a Mac's network
//! share, which rejects `F_FULLFSYNC`.
//!
//! Large commits are synced in steps. A vote waits for the journal's sync, which would otherwise
//! queue behind a hundred megabytes on the same disk.

use std::fs::File;
use std::io;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};

use redb::backends::FileBackend;
use redb::{BackendError, StorageBackend};

const MAX_UNSYNCED_BYTES: usize = 4 << 20;

/// Delegates everything except syncing to [`FileBackend`].
#[derive(Debug)]
pub(super) struct Backend {
    inner: FileBackend,
    /// A second handle of the same file.
    file: File,
    unsynced_bytes: AtomicUsize,
    /// The number of reads, writes and syncs in progress.
    calls: Arc<AtomicU32>,
    /// Lets a test fill the disk.
    #[cfg(test)]
    is_full: Arc<std::sync::atomic::AtomicBool>,
}

impl Backend {
    pub(super) fn new(file: File, calls: Arc<AtomicU32>) -> io::Result<Self> {
        let inner = FileBackend::new(file.try_clone()?);
        Ok(Self {
            inner,
            file,
            unsynced_bytes: AtomicUsize::new(0),
            calls,
            #[cfg(test)]
            is_full: Arc::default(),
        })
    }

    #[cfg(test)]
    pub(super) fn full_while(self, is_full: Arc<std::sync::atomic::AtomicBool>) -> Self {
        Self { is_full, ..self }
    }

    fn counted<T>(&self, call: impl FnOnce() -> T) -> T {
        self.calls.fetch_add(1, Ordering::Relaxed);
        let result = call();
        self.calls.fetch_sub(1, Ordering::Relaxed);
        result
    }
}

impl StorageBackend for Backend {
    fn sync_data(&self) -> Result<(), BackendError> {
        self.unsynced_bytes.store(0, Ordering::Relaxed);
        Ok(self.counted(|| crate::files::sync_data(&self.file))?)
    }

    fn len(&self) -> Result<u64, BackendError> {
        self.inner.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.counted(|| self.inner.read(offset, out))
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.counted(|| self.inner.set_len(len))
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        #[cfg(test)]
        if self.is_full.load(Ordering::SeqCst) {
            return Err(io::Error::from(io::ErrorKind::StorageFull).into());
        }
        self.counted(|| self.inner.write(offset, data))?;
        let unsynced = self.unsynced_bytes.fetch_add(data.len(), Ordering::Relaxed) + data.len();
        if unsynced >= MAX_UNSYNCED_BYTES { self.sync_data() } else { Ok(()) }
    }

    fn close(&self) -> Result<(), BackendError> {
        self.inner.close()
    }

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.inner.try_lock_range(start, end)
    }

    fn try_lock_shared_range(
        &self,
        start: Bound<u64>,
        end: Bound<u64>,
    ) -> Result<bool, BackendError> {
        self.inner.try_lock_shared_range(start, end)
    }

    fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.inner.lock_range(start, end)
    }

    fn lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.inner.lock_shared_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.inner.unlock_range(start, end)
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.inner.query_lock_range(start, end)
    }
}

#[cfg(test)]
mod tests {
    use redb::{Database, DatabaseError};

    use super::*;

    #[test]
    fn large_writes_are_synced_in_steps() {
        let backend = Backend::new(tempfile::tempfile().unwrap(), Arc::default()).unwrap();
        let unsynced_megabytes = [0, 1, 2, 3, 4].map(|index| {
            backend.write(index << 20, &vec![0; 1 << 20]).unwrap();
            backend.unsynced_bytes.load(Ordering::Relaxed) >> 20
        });
        assert_eq!(unsynced_megabytes, [1, 2, 3, 0, 1]);
    }

    #[test]
    fn the_database_is_locked_while_it_is_open() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let backend = || Backend::new(file.reopen().unwrap(), Arc::default()).unwrap();
        let open = || Database::builder().create_with_backend(backend());
        let first = open().unwrap();
        assert!(matches!(open(), Err(DatabaseError::DatabaseAlreadyOpen)));
        drop(first);
        open().unwrap();
    }
}
