//! Repeats the failed writes of small files that only the next start needs. They must not stop the
//! node, and their content may never change again.

use bitcraps_protocol::collections::SortedMap;
use bitcraps_store::data_dir::DataDirError;

use crate::runtime::services::Services;
use crate::sys::sync::{Mutex, lock};

const SERVICE: &str = "state-files";
const ADVICE: &str = "check the free space and permissions of the data directory before you stop \
    the node; it retries every five seconds";
/// The maximum number of pending additions to one file. The oldest is dropped.
const MAX_ADDITIONS: usize = 16;

/// The failed writes of each file, oldest first. Locked during a write, so that a retry cannot
/// overwrite newer content.
#[derive(Default)]
pub(crate) struct PendingWrites(Mutex<SortedMap<&'static str, Vec<Failed>>>);

struct Failed {
    write: Write,
    error: DataDirError,
}

type Write = Box<dyn Fn() -> Result<(), DataDirError> + Send>;

impl PendingWrites {
    /// Calls `write`, which replaces the file with `what`, and keeps it for a retry if it fails.
    pub(crate) fn replace(
        &self,
        what: &'static str,
        write: impl Fn() -> Result<(), DataDirError> + Send + 'static,
    ) {
        self.write(what, 0, Box::new(write));
    }

    /// Like [`replace`](Self::replace), for a write that does not supersede earlier ones.
    pub(crate) fn add(
        &self,
        what: &'static str,
        write: impl Fn() -> Result<(), DataDirError> + Send + 'static,
    ) {
        self.write(what, MAX_ADDITIONS - 1, Box::new(write));
    }

    fn write(&self, what: &'static str, kept: usize, write: Write) {
        let mut files = lock(&self.0);
        let pending = files.entry(what).or_default();
        let is_first = pending.is_empty();
        pending.drain(..pending.len().saturating_sub(kept));
        let Err(error) = write() else { return };
        if is_first {
            tracing::warn!(%error, "cannot store {what} for the next start; check the disk");
        }
        pending.push(Failed { write, error });
    }

    /// Repeats the failed writes, and reports the first one that still fails.
    pub(crate) fn retry(&self, services: &Services) {
        let mut files = lock(&self.0);
        for pending in files.values_mut() {
            pending.retain_mut(|it| (it.write)().map_err(|error| it.error = error).is_err());
        }
        match files.iter().find_map(|(what, pending)| Some((what, &pending.first()?.error))) {
            Some((what, error)) => {
                services.fails(SERVICE, format!("cannot store {what}: {error}"), ADVICE)
            }
            None => services.works(SERVICE),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use bitcraps_store::data_dir::DataDir;

    use super::*;

    #[test]
    fn retry_writes_the_latest_content_and_every_addition() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("node");
        let (writes, services) = (PendingWrites::default(), Services::default());
        let data_dir = || DataDir::new(&path);
        let replace = |name, text: &'static str| {
            let data_dir = data_dir();
            writes.replace(name, move || data_dir.write(name, text.as_bytes()));
        };
        fs::write(&path, "not a directory").unwrap();
        for (peer, data_dir) in [("a.example:1", data_dir()), ("b.example:1", data_dir())] {
            writes.add("peers", move || data_dir.remember_peer(peer));
        }
        replace("port", "1");
        replace("role", "old");
        writes.retry(&services);
        assert!(services.all()[0].trouble.is_some());

        fs::remove_file(&path).unwrap();
        replace("role", "new");
        writes.retry(&services);
        assert_eq!(services.all()[0].trouble, None);
        assert_eq!(["port", "role"].map(|it| data_dir().read(it).unwrap().unwrap()), ["1", "new"]);
        assert_eq!(data_dir().remembered_peers().unwrap(), ["b.example:1", "a.example:1"]);
    }
}
