//! The file of the active segment.

use std::fs::File;
use std::io::{self, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::files;

/// An open segment file. Clones share the file offset.
#[derive(Clone, Debug)]
pub(super) struct SegmentFile {
    pub(super) path: PathBuf,
    /// `None` after [`close`](Self::close).
    file: Option<Arc<File>>,
}

impl SegmentFile {
    /// Opens the segment at `path` for writing at `offset`.
    pub(super) fn open(path: &Path, offset: u64) -> io::Result<Self> {
        let mut file = files::retry_while_in_use(|| File::options().write(true).open(path))?;
        file.seek(SeekFrom::Start(offset))?;
        Ok(Self { path: path.to_owned(), file: Some(Arc::new(file)) })
    }

    /// Releases the file, so that Windows can replace it.
    pub(super) fn close(&mut self) {
        self.file = None;
    }

    fn file(&self) -> io::Result<&File> {
        self.file.as_deref().ok_or_else(|| io::Error::other("the segment could not be replaced"))
    }

    pub(super) fn truncate(&self, length: u64) -> io::Result<()> {
        self.file()?.set_len(length)
    }

    pub(super) fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        let mut file = self.file()?;
        #[cfg(test)]
        super::cache::written(&self.path, file.stream_position()?, bytes.len());
        #[cfg(test)]
        files::quota::charge(file, bytes)?;
        file.write_all(bytes)
    }

    /// Syncs the data written since the last sync. If that one failed, its data is not retried:
    /// Linux marks the pages that it could not write as clean.
    pub(super) fn sync(&self) -> io::Result<()> {
        #[cfg(test)]
        super::cache::synced(&self.path)?;
        files::sync_data(self.file()?)
    }
}
