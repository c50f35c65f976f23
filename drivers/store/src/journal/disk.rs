//! The file of the segment that is written.

use std::fs::File;
use std::io::{self, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::files;

/// An open segment. Clones write to the same place.
#[derive(Clone, Debug)]
pub(super) struct Disk {
    pub(super) path: PathBuf,
    file: Arc<File>,
}

impl Disk {
    /// Opens the segment at `path`, to write at `offset` what comes next.
    pub(super) fn open(path: &Path, offset: u64) -> io::Result<Self> {
        let mut file = File::options().write(true).open(path)?;
        file.seek(SeekFrom::Start(offset))?;
        Ok(Self { path: path.to_owned(), file: Arc::new(file) })
    }

    /// Removes everything from `length` on.
    pub(super) fn shorten(&self, length: u64) -> io::Result<()> {
        self.file.set_len(length)
    }

    pub(super) fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        let mut file = &*self.file;
        #[cfg(test)]
        super::cache::written(&self.path, file.stream_position()?, bytes.len());
        file.write_all(bytes)
    }

    /// Makes durable what was written since the last sync. If that had failed, only what was
    /// written after it: Linux takes the pages that it could not write for clean.
    pub(super) fn sync(&self) -> io::Result<()> {
        #[cfg(test)]
        super::cache::synced(&self.path)?;
        files::sync_data(&self.file)
    }
}
