//! Small files that carry state across restarts: a light node's latest header, and peer penalties.
//! A node can start without them, so errors do not stop it.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bitcraps_protocol::time::Time;
use bitcraps_store::data_dir::DataDirError;
use bitcraps_store::files::create_whole;
use bitcraps_store::role::HEADER_FILE;
use bytes::Bytes;

use crate::runtime::pending_writes::PendingWrites;

const WRITE_INTERVAL: Duration = Duration::from_secs(60);

/// A file with rate-limited writes.
pub(crate) struct StateFile {
    path: PathBuf,
    /// A description of the content, for log messages.
    what: &'static str,
    unwritten: Option<Bytes>,
    write_at: Time,
}

impl StateFile {
    /// Returns the file of the latest header certified by a quorum.
    pub(crate) fn of_headers(data_dir: &Path) -> Self {
        Self::new(data_dir.join(HEADER_FILE), "the latest header")
    }

    /// Returns the file of peer scores and bans.
    pub(crate) fn of_faults(data_dir: &Path) -> Self {
        Self::new(data_dir.join("faults"), "the peer penalties")
    }

    fn new(path: PathBuf, what: &'static str) -> Self {
        Self { path, what, unwritten: None, write_at: Time::ZERO }
    }

    /// Reads the file, if it exists.
    pub(crate) fn read(&self) -> Option<Bytes> {
        match std::fs::read(&self.path) {
            Ok(bytes) => Some(bytes.into()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => {
                tracing::warn!(%error, "cannot read {} of the last run; check the disk", self.what);
                None
            }
        }
    }

    pub(crate) fn set(&mut self, bytes: Bytes) {
        self.unwritten = Some(bytes);
    }

    pub(crate) fn is_due(&self, now: Time) -> bool {
        now >= self.write_at
    }

    /// Writes the pending content if the write interval has elapsed.
    pub(crate) fn write_if_due(&mut self, now: Time, writes: &PendingWrites) {
        if self.unwritten.is_some() && self.is_due(now) {
            self.write_at = now + WRITE_INTERVAL;
            self.write(writes);
        }
    }

    /// Writes the pending content.
    pub(crate) fn write(&mut self, writes: &PendingWrites) {
        let Some(bytes) = self.unwritten.take() else { return };
        let path = self.path.clone();
        writes.replace(self.what, move || {
            create_whole(&path, &bytes)
                .map_err(|source| DataDirError::Io { path: path.clone(), source })
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn state_file_writes_are_throttled_and_round_trip() {
        let directory = tempfile::tempdir().unwrap();
        let mut file = StateFile::of_headers(directory.path());
        let writes = PendingWrites::default();
        let at = |seconds| Time::ZERO + Duration::from_secs(seconds);
        assert_eq!(file.read(), None);
        file.set(Bytes::from_static(b"1"));
        file.write_if_due(at(0), &writes);
        file.set(Bytes::from_static(b"2"));
        file.set(Bytes::from_static(b"3"));
        file.write_if_due(at(59), &writes);
        assert_eq!(file.read().unwrap(), "1");
        file.write_if_due(at(60), &writes);
        assert_eq!(file.read().unwrap(), "3");
        file.set(Bytes::from_static(b"4"));
        file.write(&writes);
        assert_eq!(StateFile::of_headers(directory.path()).read().unwrap(), "4");
    }
}
