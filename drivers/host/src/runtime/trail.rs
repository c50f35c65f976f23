//! Small files with which a start continues where the last run ended: the newest header that a light
//! node knows, and the faults of others. Without them a node begins anew, so errors are only logged.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bitcraps_protocol::time::Time;
use bitcraps_store::files::create_whole;
use bytes::Bytes;

/// How often a file is written at most.
const WRITE_EVERY: Duration = Duration::from_secs(60);

/// A file, and what still has to be written to it.
pub(crate) struct Trail {
    path: PathBuf,
    /// Its content in words.
    what: &'static str,
    unwritten: Option<Bytes>,
    write_at: Time,
}

impl Trail {
    /// The newest header that a quorum signed.
    pub(crate) fn of_headers(data_dir: &Path) -> Self {
        Self::new(data_dir.join("light"), "the newest header")
    }

    /// Points and bans of others.
    pub(crate) fn of_faults(data_dir: &Path) -> Self {
        Self::new(data_dir.join("faults"), "the faults of others")
    }

    fn new(path: PathBuf, what: &'static str) -> Self {
        Self { path, what, unwritten: None, write_at: Time::ZERO }
    }

    /// What an earlier run has written.
    pub(crate) fn read(&self) -> Option<Bytes> {
        match std::fs::read(&self.path) {
            Ok(bytes) => Some(bytes.into()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => {
                tracing::warn!(%error, "cannot read {} as the last run knew it; check the disk", self.what);
                None
            }
        }
    }

    /// Replaces what is to be written next.
    pub(crate) fn keep(&mut self, bytes: Bytes) {
        self.unwritten = Some(bytes);
    }

    /// Whether the last time is long enough ago to write again.
    pub(crate) fn is_due(&self, now: Time) -> bool {
        now >= self.write_at
    }

    /// Writes what is new, if the last time is long enough ago.
    pub(crate) fn write_if_due(&mut self, now: Time) {
        if self.unwritten.is_some() && self.is_due(now) {
            self.write_at = now + WRITE_EVERY;
            self.write();
        }
    }

    /// Writes what is new.
    pub(crate) fn write(&mut self) {
        let Some(bytes) = self.unwritten.take() else { return };
        if let Err(error) = create_whole(&self.path, &bytes) {
            tracing::warn!(%error, "cannot write {}; check the disk", self.what);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_bytes_are_written_at_most_once_a_minute_and_read_back() {
        let directory = tempfile::tempdir().unwrap();
        let mut trail = Trail::of_headers(directory.path());
        let at = |seconds| Time::ZERO + Duration::from_secs(seconds);
        assert_eq!(trail.read(), None);
        trail.keep(Bytes::from_static(b"1"));
        trail.write_if_due(at(0));
        trail.keep(Bytes::from_static(b"2"));
        trail.keep(Bytes::from_static(b"3"));
        trail.write_if_due(at(59));
        assert_eq!(trail.read().unwrap(), "1");
        trail.write_if_due(at(60));
        assert_eq!(trail.read().unwrap(), "3");
        trail.keep(Bytes::from_static(b"4"));
        trail.write();
        assert_eq!(Trail::of_headers(directory.path()).read().unwrap(), "4");
    }
}
