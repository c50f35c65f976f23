//! Writes files that only their owner can read, and that are never left incomplete.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

#[cfg(unix)]
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};

/// The extension of the temporary files of [`create_whole`].
const UNFINISHED: &str = "unfinished";

/// Whether an error of this kind says that the disk or the quota is full.
pub const fn is_full(kind: io::ErrorKind) -> bool {
    use io::ErrorKind::{FileTooLarge, QuotaExceeded, StorageFull};
    matches!(kind, StorageFull | QuotaExceeded | FileTooLarge)
}

/// The bytes that are free for this user on the disk of `directory`; the most there can be if the
/// system does not say.
pub fn free_bytes(directory: &Path) -> u64 {
    #[cfg(unix)]
    if let Ok(disk) = rustix::fs::statvfs(directory) {
        return disk.f_bavail.saturating_mul(disk.f_frsize);
    }
    let _ = directory;
    u64::MAX
}

/// The size of all files in `directory`; 0 if it cannot be read.
pub(crate) fn bytes_in(directory: &Path) -> u64 {
    let Ok(entries) = fs::read_dir(directory) else { return 0 };
    entries.flatten().filter_map(|entry| Some(entry.metadata().ok()?.len())).sum()
}

/// Creates `directory` and its parents durably, for the owner only, unless they exist.
pub fn create_private_directory(directory: &Path) -> io::Result<()> {
    let changed = changed_by_creating(directory);
    let mut builder = DirBuilder::new();
    builder.recursive(true);
    #[cfg(unix)]
    builder.mode(0o700);
    builder.create(directory)?;
    changed.into_iter().try_for_each(sync_directory)
}

/// The directories that get a new entry when `directory` is created with its parents. Until they are
/// synced, a power cut can take everything below it.
fn changed_by_creating(directory: &Path) -> Vec<&Path> {
    let missing = directory.ancestors().take_while(|it| !it.as_os_str().is_empty() && !it.exists());
    missing.filter_map(Path::parent).collect()
}

/// Options that create files which only the owner can read.
pub fn private() -> OpenOptions {
    let mut options = OpenOptions::new();
    #[cfg(unix)]
    options.mode(0o600);
    options
}

/// Writes `bytes` to `path` durably, replacing an existing file. A crash leaves the old or the new
/// content.
pub fn create_whole(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let unfinished = unfinished(path);
    match fs::remove_file(&unfinished) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut file = private().write(true).create_new(true).open(&unfinished)?;
    file.write_all(bytes)?;
    sync(&file)?;
    fs::rename(&unfinished, path)?;
    sync_directory(path.parent().unwrap_or(Path::new(".")))
}

/// Makes created, renamed and removed files in `directory` durable.
pub(crate) fn sync_directory(directory: &Path) -> io::Result<()> {
    if cfg!(not(unix)) {
        return Ok(());
    }
    let is_here = directory.as_os_str().is_empty();
    let directory = File::open(if is_here { Path::new(".") } else { directory })?;
    match sync(&directory) {
        // Some network file systems cannot, and do not need to.
        Err(error) if is_unsupported(&error) => Ok(()),
        synced => synced,
    }
}

/// Makes the content of a file durable.
pub(crate) fn sync(file: &File) -> io::Result<()> {
    or_plainly(file.sync_all(), || plain_sync(file))
}

/// The same without what only tells when the file was changed.
pub fn sync_data(file: &File) -> io::Result<()> {
    or_plainly(file.sync_data(), || plain_sync(file))
}

/// On Apple's systems the standard library has the disk empty its cache (`F_FULLFSYNC`). File systems
/// on a network, such as SMB, refuse that, and take a plain `fsync`.
fn or_plainly(synced: io::Result<()>, plainly: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    match synced {
        Err(error) if is_unsupported(&error) => plainly(),
        synced => synced,
    }
}

#[cfg(unix)]
fn plain_sync(file: &File) -> io::Result<()> {
    Ok(rustix::fs::fsync(file)?)
}

#[cfg(not(unix))]
fn plain_sync(file: &File) -> io::Result<()> {
    file.sync_all()
}

/// Whether the file system does not know the operation. All other errors mean that it failed.
#[cfg(unix)]
fn is_unsupported(error: &io::Error) -> bool {
    use rustix::io::Errno;
    let unsupported = [Errno::NOTSUP, Errno::OPNOTSUPP, Errno::NOSYS, Errno::INVAL, Errno::NOTTY];
    Errno::from_io_error(error).is_some_and(|errno| unsupported.contains(&errno))
}

#[cfg(not(unix))]
fn is_unsupported(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::Unsupported
}

/// Whether `path` is a leftover of an interrupted [`create_whole`].
pub(crate) fn is_unfinished(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == UNFINISHED)
}

fn unfinished(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".");
    name.push(UNFINISHED);
    name.into()
}

#[cfg(all(test, unix))]
mod tests {
    use rustix::io::Errno;

    use super::*;

    #[test]
    fn a_plain_sync_does_where_the_disk_s_cache_cannot_be_emptied() {
        let sync = |errno: Errno| {
            let mut plain = 0;
            let synced = or_plainly(Err(errno.into()), || {
                plain += 1;
                Ok(())
            });
            (synced.is_ok(), plain)
        };
        assert_eq!(sync(Errno::NOTSUP), (true, 1));
        assert_eq!(sync(Errno::INVAL), (true, 1));
        // What a failed sync did not write, a second one would not either.
        assert_eq!(sync(Errno::IO), (false, 0));
        assert_eq!(sync(Errno::NOSPC), (false, 0));
    }

    #[test]
    fn every_directory_that_gets_a_new_one_is_synced() {
        let home = tempfile::tempdir().unwrap();
        let home = home.path();
        let deep = home.join("a/b/c");
        assert_eq!(changed_by_creating(&deep), [home.join("a/b"), home.join("a"), home.into()]);
        create_private_directory(&deep).unwrap();
        assert_eq!(changed_by_creating(&deep), Vec::<&Path>::new());
        assert_eq!(changed_by_creating(Path::new("")), Vec::<&Path>::new());
        assert_eq!(changed_by_creating(Path::new("surely-not-here")), [Path::new("")]);
    }
}
