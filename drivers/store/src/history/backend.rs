//! redb's file backend, with the same syncs as the journal. redb's own fail on a Mac's network
//! share, which rejects `F_FULLFSYNC`.

use std::fs::File;
use std::io;
use std::ops::Bound;

use redb::backends::FileBackend;
use redb::{BackendError, StorageBackend};

/// Delegates everything except `sync_data` to [`FileBackend`].
#[derive(Debug)]
pub(super) struct Backend {
    inner: FileBackend,
    /// A second handle of the same file.
    file: File,
}

impl Backend {
    pub(super) fn new(file: File) -> io::Result<Self> {
        Ok(Self { inner: FileBackend::new(file.try_clone()?), file })
    }
}

impl StorageBackend for Backend {
    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(crate::files::sync_data(&self.file)?)
    }

    fn len(&self) -> Result<u64, BackendError> {
        self.inner.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.inner.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.inner.set_len(len)
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.inner.write(offset, data)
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
    fn the_database_is_locked_while_it_is_open() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let backend = || Backend::new(file.reopen().unwrap()).unwrap();
        let open = || Database::builder().create_with_backend(backend());
        let first = open().unwrap();
        assert!(matches!(open(), Err(DatabaseError::DatabaseAlreadyOpen)));
        drop(first);
        open().unwrap();
    }
}
