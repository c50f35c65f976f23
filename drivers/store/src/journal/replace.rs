//! Replaces a journal with a new one. The old files are moved aside, never deleted.
//!
//! The new and the old journal are beside the journal's directory, or inside it if it has a disk of
//! its own; see [`in_place`].

use std::path::{Path, PathBuf};
use std::{fs, io};

use bitcraps_protocol::event::Record;

use super::{Journal, JournalError, Opened, Origin, Recovery, UNUSED, in_place, prepare_for};
use crate::{access, files, mount};

/// The bytes that are written per sync.
const BATCH_BYTES: usize = 8 * 1024 * 1024;
/// The space for the headers of records, as a fraction of their size, and for everything else.
const OVERHEAD_DIVISOR: u64 = 4;
const OVERHEAD_BYTES: u64 = 64 * 1024;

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
    /// Fails if the journal at `directory` cannot be replaced by one with `bytes` of records. It
    /// changes nothing.
    pub(crate) fn check(directory: &Path, bytes: u64) -> Result<(), JournalError> {
        let workspace = workspace(directory);
        let staging = staging_path(directory);
        // A leftover of an interrupted replacement is removed first, and so is a journal that holds
        // only its marker.
        let marked = Some(directory).filter(|it| it.join(UNUSED).exists());
        for path in [workspace, &staging].into_iter().chain(marked) {
            access::directory(path).map_err(JournalError::io(path, "write to"))?;
        }
        let reclaimed = super::bytes(&staging);
        let bytes = if bytes == 0 { 0 } else { bytes + bytes / OVERHEAD_DIVISOR + OVERHEAD_BYTES };
        if files::free_bytes(workspace).saturating_add(reclaimed) < bytes {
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
        let moved = match in_place::is_needed(&directory) {
            true => in_place::move_in(&staging.0, &directory),
            false => files::rename(&staging.0, &directory),
        };
        moved.map_err(JournalError::io(&directory, "create"))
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
        let entries = match in_place::is_needed(directory) {
            true => in_place::contents(directory),
            false => files::entries(directory),
        };
        let entries = entries.map_err(JournalError::io(directory, "read"))?;
        if entries.iter().all(|path| path.ends_with(UNUSED)) {
            return Ok(None);
        }
        Ok(Some(self.unused_path(directory)))
    }

    fn unused_path(self, directory: &Path) -> PathBuf {
        let stem = Path::new(directory.file_name().unwrap_or_default());
        let is_unused = |name: &PathBuf| {
            [parent(directory), directory]
                .iter()
                .all(|it| it.join(name).symlink_metadata().is_err())
        };
        let mut names = (1..u64::MAX).map(|n| stem.with_extension(format!("{}{n}", self.prefix())));
        let name = names.find(is_unused).expect("a directory has fewer entries");
        match in_place::is_needed(directory) {
            true => directory.join(name),
            false => directory.with_file_name(name),
        }
    }

    /// Lists the journals that were moved away from `directory` for this reason.
    pub(crate) fn list(self, directory: &Path) -> Result<Vec<PathBuf>, JournalError> {
        let parent = parent(directory);
        let mut paths = files::entries(parent).map_err(JournalError::io(parent, "read"))?;
        paths.extend(files::entries(directory).map_err(JournalError::io(directory, "read"))?);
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
    let unmark = || files::ignore_missing(files::remove_file(directory.join(UNUSED)));
    let moved = match (aside, in_place::is_needed(directory)) {
        (Some(aside), true) => in_place::move_out(directory, aside),
        (Some(aside), false) => files::rename(directory, aside),
        (None, true) => unmark(),
        (None, false) => unmark().and_then(|()| files::ignore_missing(fs::remove_dir(directory))),
    };
    moved.map_err(JournalError::io(directory, "replace"))
}

/// Returns the first unused name of `journal.replaced-1`, `-2`, … for the journal at `directory`.
pub fn replaced_path(directory: &Path) -> PathBuf {
    Aside::Replaced.unused_path(directory)
}

/// Moves the journal at `directory`, if there is one, to `aside`, the result of [`replaced_path`].
/// The files beside it that are named in `siblings` are moved into the directory of that name beside
/// them, which is `aside` unless the journal has a disk of its own.
pub fn move_aside(directory: &Path, siblings: &[&str], aside: &Path) -> io::Result<()> {
    let parent = parent(directory);
    if in_place::is_needed(directory) {
        in_place::move_out(directory, aside)?;
        if siblings.is_empty() {
            return Ok(());
        }
    } else if directory.exists() {
        files::rename(directory, aside)?;
    }
    let aside = parent.join(aside.file_name().unwrap_or_default());
    files::create_subdirectory(&aside)?;
    siblings.iter().try_for_each(|name| files::rename(parent.join(name), aside.join(name)))
}

/// Fails if [`move_aside`] would. It changes nothing.
#[doc(hidden)]
pub fn check_move_aside(directory: &Path, siblings: &[&str]) -> io::Result<()> {
    let parent = parent(directory);
    [parent, workspace(directory)].into_iter().try_for_each(access::directory)?;
    match siblings.iter().find(|name| mount::is_mount_point(&parent.join(name))) {
        Some(name) => Err(io::Error::other(format!("`{name}` is a mount point; unmount it first"))),
        None => Ok(()),
    }
}

/// Creates a journal at `directory` that records the loss of an earlier one.
pub fn begin_after_loss(directory: &Path, origin: Origin) -> Result<Journal, JournalError> {
    let recovery = Recovery::open(directory, origin)?;
    assert_eq!(recovery.opened(), Opened { fresh: false, journal_lost: true });
    recovery.finish()
}

fn staging_path(directory: &Path) -> PathBuf {
    match in_place::is_needed(directory) {
        // A start takes every `*.unfinished` in the journal for a file.
        true => directory.join("replacement"),
        false => directory.with_extension("unfinished"),
    }
}

/// Returns the directory in which the new and the old journal are kept.
fn workspace(directory: &Path) -> &Path {
    if in_place::is_needed(directory) { directory } else { parent(directory) }
}

fn parent(directory: &Path) -> &Path {
    directory.parent().filter(|path| !path.as_os_str().is_empty()).unwrap_or(Path::new("."))
}
