//! The file of the active segment.

use std::fs::{self, File, Metadata};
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

/// The error of a segment whose path no longer leads to what was written.
#[derive(Debug, thiserror::Error)]
#[error("it was removed or replaced while the node was running")]
pub(super) struct Removed;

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

    /// Fails if a start would not find what was written. The system lets writes to a deleted file
    /// succeed.
    pub(super) fn check_in_place(&self) -> io::Result<()> {
        let mut file = self.file()?;
        let own = file.metadata()?;
        let is_same = match fs::metadata(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => false,
            found => file_id(&found?) == file_id(&own),
        };
        // Copying another file over this one keeps its id.
        if is_same && own.len() == file.stream_position()? {
            return Ok(());
        }
        Err(io::Error::other(Removed))
    }

    /// Syncs the data written since the last sync. If that one failed, its data is not retried:
    /// Linux marks the pages that it could not write as clean.
    #[track_caller]
    pub(super) fn sync(&self) -> io::Result<()> {
        #[cfg(test)]
        super::cache::synced(&self.path)?;
        files::sync_data(self.file()?)
    }
}

#[cfg(unix)]
fn file_id(file: &Metadata) -> impl Eq + use<> {
    use std::os::unix::fs::MetadataExt as _;
    (file.dev(), file.ino())
}

/// The standard library has no stable access to a file's id on Windows.
#[cfg(not(unix))]
fn file_id(file: &Metadata) -> impl Eq + use<> {
    file.created().ok()
}
