//! Replaces a journal with a new one. The old files are moved aside, never deleted.

use std::path::{Path, PathBuf};
use std::{fs, io};

use bitcraps_protocol::event::Record;

use super::{Journal, JournalError, Opened, Origin, Recovery, UNUSED, prepare_for};
use crate::{access, files};

/// The bytes that are written per sync.
const BATCH_BYTES: usize = 8 * 1024 * 1024;

/// The reason why a journal is moved aside, which is part of its new name.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Aside {
    /// Later repairs look for blocks in it.
    Damaged,
    /// The operator chose another chain.
    Replaced,
}

/// A new journal beside the old one. It is removed on drop, unless it was committed.
#[derive(Debug)]
pub(crate) struct Replacement {
    directory: PathBuf,
    /// Declared before `staging`, so that its files are closed before they are removed.
    journal: Journal,
    staging: Staging,
}

#[derive(Debug)]
struct Staging(PathBuf);

impl Replacement {
    /// Fails if a journal of `bytes` cannot be written beside `directory`. It changes nothing.
    pub(crate) fn check(directory: &Path, bytes: u64) -> Result<(), JournalError> {
        let parent = parent(directory);
        access::directory(parent).map_err(JournalError::io(parent, "write to"))?;
        let reclaimed = super::bytes(&staging_path(directory));
        if files::free_bytes(parent).saturating_add(reclaimed) < bytes {
            let reason = format!("it needs {} MB of free space", bytes.div_ceil(1_000_000));
            let source = io::Error::new(io::ErrorKind::StorageFull, reason);
            return Err(JournalError::io(directory, "rebuild")(source));
        }
        Ok(())
    }

    /// Starts the replacement of the journal at `directory`. `after_loss` records that it lacks
    /// some of the key's votes.
    pub(crate) fn begin(
        directory: &Path,
        origin: Origin,
        after_loss: bool,
    ) -> Result<Self, JournalError> {
        let staging = Staging(staging_path(directory));
        let path = &staging.0;
        files::ignore_missing(files::remove_dir_all(path))
            .map_err(JournalError::io(path, "remove"))?;
        if !after_loss {
            prepare_for(path, origin.peer).map_err(JournalError::io(path, "create"))?;
        }
        let journal = Recovery::open(path, origin)?.finish()?;
        Ok(Self { directory: directory.to_owned(), staging, journal })
    }

    pub(crate) fn extend(
        &mut self,
        records: impl Iterator<Item = Record>,
    ) -> Result<(), JournalError> {
        let mut bytes = 0;
        for record in records {
            self.journal.append(self.journal.next(), &record)?;
            bytes += record.bytes.len();
            if bytes > BATCH_BYTES {
                self.journal.sync()?;
                bytes = 0;
            }
        }
        self.journal.sync().map(drop)
    }

    /// Moves the old journal to `aside`, the result of [`Aside::path`], and the new one in its place.
    pub(crate) fn commit(self, aside: Option<&Path>) -> Result<(), JournalError> {
        let Self { directory, staging, journal } = self;
        drop(journal);
        // A crash between the renames leaves no journal, which is treated as lost: equally safe.
        set_aside(&directory, aside)?;
        files::rename(&staging.0, &directory)
            .and_then(|()| files::sync_directory(parent(&directory)))
            .map_err(JournalError::io(&directory, "create"))
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        // Otherwise the next replacement removes it.
        let _ = files::remove_dir_all(&self.0);
    }
}

impl Aside {
    /// Returns the first unused name of `journal.damaged-1`, `-2`, …, or `None` if `directory` holds
    /// nothing to keep.
    pub(crate) fn path(self, directory: &Path) -> Result<Option<PathBuf>, JournalError> {
        let entries = files::entries(directory).map_err(JournalError::io(directory, "read"))?;
        if entries.iter().all(|path| path.ends_with(UNUSED)) {
            return Ok(None);
        }
        Ok(Some(self.unused_path(directory)))
    }

    fn unused_path(self, directory: &Path) -> PathBuf {
        let path = |number| directory.with_extension(format!("{}{number}", self.prefix()));
        let mut paths = (1..u64::MAX).map(path);
        paths.find(|path| path.symlink_metadata().is_err()).expect("a directory has fewer entries")
    }

    /// Lists the journals that were moved away from `directory` for this reason.
    pub(crate) fn list(self, directory: &Path) -> Result<Vec<PathBuf>, JournalError> {
        let parent = parent(directory);
        let mut paths = files::entries(parent).map_err(JournalError::io(parent, "read"))?;
        paths.retain(|path| {
            let extension = path.extension().unwrap_or_default().to_string_lossy();
            path.file_stem() == directory.file_name()
                && extension.starts_with(self.prefix())
                && path.is_dir()
        });
        paths.sort();
        Ok(paths)
    }

    const fn prefix(self) -> &'static str {
        match self {
            Self::Damaged => "damaged-",
            Self::Replaced => "replaced-",
        }
    }
}

/// Moves the journal at `directory` to `aside`, or removes it if it is empty.
pub(super) fn set_aside(directory: &Path, aside: Option<&Path>) -> Result<(), JournalError> {
    let moved = match aside {
        Some(aside) => files::rename(directory, aside),
        None => files::ignore_missing(files::remove_file(directory.join(UNUSED)))
            .and_then(|()| files::ignore_missing(fs::remove_dir(directory))),
    };
    moved
        .and_then(|()| files::sync_directory(parent(directory)))
        .map_err(JournalError::io(directory, "replace"))
}

/// Returns the first unused name of `journal.replaced-1`, `-2`, … beside `directory`.
pub fn replaced_path(directory: &Path) -> PathBuf {
    Aside::Replaced.unused_path(directory)
}

/// Moves the journal at `directory`, if there is one, to `aside`, the result of [`replaced_path`].
/// The files beside it that are named in `siblings` are moved into `aside`.
pub fn move_aside(directory: &Path, siblings: &[&str], aside: &Path) -> io::Result<()> {
    let parent = parent(directory);
    if directory.exists() {
        files::rename(directory, aside)?;
    } else {
        fs::create_dir(aside)?;
    }
    siblings.iter().try_for_each(|name| files::rename(parent.join(name), aside.join(name)))?;
    files::sync_directory(aside)?;
    files::sync_directory(parent)
}

/// Creates a journal at `directory` that records the loss of an earlier one.
pub fn begin_after_loss(directory: &Path, origin: Origin) -> Result<Journal, JournalError> {
    let recovery = Recovery::open(directory, origin)?;
    assert_eq!(recovery.opened(), Opened { fresh: false, journal_lost: true });
    recovery.finish()
}

fn staging_path(directory: &Path) -> PathBuf {
    directory.with_extension("unfinished")
}

fn parent(directory: &Path) -> &Path {
    directory.parent().filter(|path| !path.as_os_str().is_empty()).unwrap_or(Path::new("."))
}
