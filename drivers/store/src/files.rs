//! Atomic, durable writes of owner-only files. Files and subdirectories that root creates here
//! belong to the owner of their parent directory.
//!
//! Renames and removals are durable when they return, so a power cut cannot reorder them.

pub mod crash;

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

#[cfg(unix)]
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};

#[cfg(windows)]
use crate::windows;
use crate::{mount, owner};

/// The extension of the temporary files of [`create_whole`].
const UNFINISHED: &str = "unfinished";

/// Returns whether `kind` indicates a full disk or an exceeded quota.
pub const fn is_full(kind: io::ErrorKind) -> bool {
    use io::ErrorKind::{FileTooLarge, QuotaExceeded, StorageFull};
    matches!(kind, StorageFull | QuotaExceeded | FileTooLarge)
}

/// Returns the bytes available to this user on the disk of `directory`, or `u64::MAX` if unknown.
pub fn free_bytes(directory: &Path) -> u64 {
    #[cfg(unix)]
    if let Ok(disk) = rustix::fs::statvfs(directory) {
        return disk.f_bavail.saturating_mul(disk.f_frsize);
    }
    #[cfg(windows)]
    if let Some(free) = windows::free_bytes(directory) {
        return free;
    }
    let _ = directory;
    u64::MAX
}

/// Returns the total size of the files in `directory`, or 0 if it cannot be read.
pub(crate) fn bytes_in(directory: &Path) -> u64 {
    let Ok(entries) = fs::read_dir(directory) else { return 0 };
    // On Windows, the size in a directory entry lags behind that of an open file.
    entries.flatten().filter_map(|entry| Some(entry.path().symlink_metadata().ok()?.len())).sum()
}

/// Durably creates `directory` and any missing parents, accessible to the current user only.
pub fn create_private_directory(directory: &Path) -> io::Result<()> {
    mount::check_links(directory)?;
    let changed = changed_by_creating(directory);
    directory.ancestors().take(changed.len()).try_for_each(check_name)?;
    let mut builder = DirBuilder::new();
    builder.recursive(true);
    #[cfg(unix)]
    builder.mode(0o700);
    builder.create(directory)?;
    #[cfg(windows)]
    directory.ancestors().take(changed.len()).for_each(windows::make_private);
    for parent in changed {
        sync_directory(parent)?;
    }
    Ok(())
}

/// Like [`create_private_directory`], inside an existing data directory. If root creates them, the
/// new directories belong to the owner of the data directory.
pub fn create_subdirectory(directory: &Path) -> io::Result<()> {
    let missing = changed_by_creating(directory).len();
    create_private_directory(directory)?;
    if cfg!(unix) {
        for created in directory.ancestors().take(missing).collect::<Vec<_>>().iter().rev() {
            owner::inherit(&File::open(created)?, created)?;
        }
    }
    Ok(())
}

/// Returns the directories that gain an entry when `directory` and its parents are created. Until
/// they are synced, a power failure can lose everything below them.
fn changed_by_creating(directory: &Path) -> Vec<&Path> {
    let missing = directory.ancestors().take_while(|it| !it.as_os_str().is_empty() && !it.exists());
    missing.filter_map(Path::parent).collect()
}

/// Fails on Windows if the last component of `path` would not name an ordinary file.
pub fn check_name(path: &Path) -> io::Result<()> {
    let problem = || windows_name_problem(&path.file_name()?.to_string_lossy());
    match cfg!(windows).then(problem).flatten() {
        Some(problem) => Err(io::Error::new(io::ErrorKind::InvalidFilename, problem)),
        None => Ok(()),
    }
}

/// Finds the names that Windows accepts with another meaning: `a:b` is a hidden stream of the file
/// `a`, and `nul.txt` can be a device.
fn windows_name_problem(name: &str) -> Option<&'static str> {
    if name.contains(':') {
        return Some("Windows does not allow ':' in a file name; choose another name");
    }
    let stem = name.split('.').next()?.trim_end().to_ascii_lowercase();
    let is_port = matches!(
        stem.as_bytes(),
        [b'c', b'o', b'm', b'1'..=b'9'] | [b'l', b'p', b't', b'1'..=b'9']
    );
    (is_port || ["aux", "con", "nul", "prn"].contains(&&*stem))
        .then_some("Windows reserves this name for a device; choose another name")
}

/// Returns options that create files readable only by their owner.
pub fn private() -> PrivateOptions {
    #[cfg(unix)]
    return PrivateOptions(OpenOptions::new().mode(0o600).clone());
    #[cfg(not(unix))]
    PrivateOptions(OpenOptions::new())
}

/// The [`OpenOptions`] of an owner-only file; see [`private`].
#[derive(Debug)]
pub struct PrivateOptions(OpenOptions);

impl PrivateOptions {
    /// See [`OpenOptions::read`].
    pub fn read(&mut self, read: bool) -> &mut Self {
        self.0.read(read);
        self
    }

    /// See [`OpenOptions::write`].
    pub fn write(&mut self, write: bool) -> &mut Self {
        self.0.write(write);
        self
    }

    /// See [`OpenOptions::append`].
    pub fn append(&mut self, append: bool) -> &mut Self {
        self.0.append(append);
        self
    }

    /// See [`OpenOptions::truncate`].
    pub fn truncate(&mut self, truncate: bool) -> &mut Self {
        self.0.truncate(truncate);
        self
    }

    /// See [`OpenOptions::create`].
    pub fn create(&mut self, create: bool) -> &mut Self {
        self.0.create(create);
        self
    }

    /// See [`OpenOptions::create_new`].
    pub fn create_new(&mut self, create_new: bool) -> &mut Self {
        self.0.create_new(create_new);
        self
    }

    /// Keeps the file from being renamed or deleted while it is open.
    #[cfg(windows)]
    pub(crate) fn deny_delete(&mut self) -> &mut Self {
        std::os::windows::fs::OpenOptionsExt::share_mode(&mut self.0, windows::NO_DELETE);
        self
    }

    /// Opens the file. If root opens it in another user's directory, it must not be a symbolic
    /// link, and then belongs to that user.
    pub fn open(&self, path: impl AsRef<Path>) -> io::Result<File> {
        check_name(path.as_ref())?;
        let file = owner::open(&self.0, path.as_ref())?;
        owner::inherit(&file, path.as_ref())?;
        #[cfg(windows)]
        if file.metadata()?.len() == 0 {
            windows::make_private(path.as_ref());
        }
        Ok(file)
    }
}

/// Durably creates or replaces the file at `path`. A crash leaves the old or the new content.
pub fn create_whole(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let unfinished = unfinished(path);
    ignore_missing(remove_file(&unfinished))?;
    let mut file = private().write(true).create_new(true).open(&unfinished)?;
    #[cfg(test)]
    quota::charge(&file, bytes)?;
    file.write_all(bytes)?;
    sync(&file)?;
    drop(file);
    rename(&unfinished, path)
}

/// A durable [`fs::rename`]. On Windows it waits briefly for programs such as virus scanners, and
/// fails if this process has either path open, or a file below it.
pub fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
    #[cfg(test)]
    quota::change()?;
    let (from, to) = (from.as_ref(), to.as_ref());
    #[cfg(windows)]
    windows::rename(from, to)?;
    #[cfg(not(windows))]
    crash::record_change(|| fs::rename(from, to))?;
    sync_name(to)?;
    // A file system without a journal of its own could otherwise keep both names.
    if from.parent() == to.parent() { Ok(()) } else { sync_name(from) }
}

/// A durable [`fs::remove_file`]. On Windows it waits briefly for other programs to close the file.
pub fn remove_file(path: impl AsRef<Path>) -> io::Result<()> {
    #[cfg(test)]
    quota::change()?;
    crash::record_change(|| retry_while_in_use(|| fs::remove_file(&path)))?;
    sync_name(path.as_ref())
}

/// A durable [`fs::remove_dir_all`]. On Windows it waits briefly for other programs to close files.
pub fn remove_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    #[cfg(test)]
    quota::change()?;
    crash::record_change(|| retry_while_in_use(|| fs::remove_dir_all(&path)))?;
    sync_name(path.as_ref())
}

/// Runs `operation`. On Windows, repeats it for a moment while another program's handle blocks it.
pub(crate) fn retry_while_in_use<T>(operation: impl Fn() -> io::Result<T>) -> io::Result<T> {
    #[cfg(windows)]
    return windows::retry(operation);
    #[cfg(not(windows))]
    operation()
}

/// Returns whether `error` can mean that another program has the file open. Never on Unix.
pub(crate) fn is_in_use(error: &io::Error) -> bool {
    #[cfg(windows)]
    return windows::is_in_use(error);
    #[cfg(not(windows))]
    {
        let _ = error;
        false
    }
}

/// Treats the removal of something that does not exist as a success.
pub fn ignore_missing(removed: io::Result<()>) -> io::Result<()> {
    match removed {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Returns the paths in `directory`, or none if it does not exist. A broken link is an error.
pub fn entries(directory: &Path) -> io::Result<Vec<PathBuf>> {
    match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            mount::check_links(directory).map(|()| Vec::new())
        }
        entries => entries?.map(|entry| Ok(entry?.path())).collect(),
    }
}

/// Makes it durable that `path` exists, or that it does not. Syncing a new file does not do that.
#[track_caller]
pub fn sync_name(path: &Path) -> io::Result<()> {
    match sync_directory(path.parent().unwrap_or(Path::new("."))) {
        // A directory that can be written but not read cannot be synced.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
        synced => synced,
    }
}

/// Makes created, renamed and removed files in `directory` durable.
#[track_caller]
pub(crate) fn sync_directory(directory: &Path) -> io::Result<()> {
    let directory = if directory.as_os_str().is_empty() { Path::new(".") } else { directory };
    #[cfg(windows)]
    return windows::sync_directory(directory);
    #[cfg(not(windows))]
    match sync(&File::open(directory)?) {
        // Some network file systems neither support nor need this.
        Err(error) if is_unsupported(&error) => Ok(()),
        synced => synced,
    }
}

#[track_caller]
pub(crate) fn sync(file: &File) -> io::Result<()> {
    crash::record_sync(file, || or_fallback(file.sync_all(), || plain_sync(file)))
}

/// Like `sync`, but skips metadata such as the modification time (`fdatasync`).
#[track_caller]
pub fn sync_data(file: &File) -> io::Result<()> {
    crash::record_sync(file, || or_fallback(file.sync_data(), || plain_sync(file)))
}

/// On Apple platforms the standard library flushes the disk's cache (`F_FULLFSYNC`). Network file
/// systems such as SMB reject that but accept a plain `fsync`.
fn or_fallback(
    synced: io::Result<()>,
    fallback: impl FnOnce() -> io::Result<()>,
) -> io::Result<()> {
    match synced {
        Err(error) if is_unsupported(&error) => fallback(),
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

/// Returns whether the operation is unsupported. Any other error is a real failure.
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

/// Returns whether the process or the system has too many open files.
#[cfg(unix)]
pub(crate) fn is_out_of_files(error: &io::Error) -> bool {
    use rustix::io::Errno;
    matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE))
}

#[cfg(not(unix))]
pub(crate) fn is_out_of_files(_: &io::Error) -> bool {
    false
}

/// Returns whether `path` was left by an interrupted [`create_whole`].
pub(crate) fn is_unfinished(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == UNFINISHED)
}

/// Returns the temporary file through which [`create_whole`] writes `path`.
pub(crate) fn unfinished(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".");
    name.push(UNFINISHED);
    name.into()
}

/// Returns `path` with the first numbered `suffix` that no file has.
pub(crate) fn unused(path: &Path, suffix: fn(u64) -> String) -> PathBuf {
    let numbered = |number| {
        let mut name = path.as_os_str().to_owned();
        name.push(suffix(number));
        PathBuf::from(name)
    };
    let mut paths = (1..u64::MAX).map(numbered);
    paths.find(|path| path.symlink_metadata().is_err()).expect("a directory has fewer entries")
}

/// Lets a test fill the disk of its thread, or end its writes as a kill would.
#[cfg(test)]
pub(crate) mod quota {
    use std::cell::Cell;

    use super::*;

    thread_local! {
        /// The bytes that can still be written.
        pub(crate) static FREE: Cell<usize> = const { Cell::new(usize::MAX) };
        /// The renames and removals before the kill, or `None` after it.
        pub(crate) static CHANGES: Cell<Option<usize>> = const { Cell::new(Some(usize::MAX)) };
    }

    /// Counts a rename or a removal. After the kill all fail, so that nothing is cleaned up.
    pub(super) fn change() -> io::Result<()> {
        CHANGES.set(CHANGES.get().and_then(|changes| changes.checked_sub(1)));
        if CHANGES.get().is_some() {
            return Ok(());
        }
        FREE.set(0);
        Err(io::Error::other("the process was killed"))
    }

    /// Reserves space for `bytes`, or writes those that fit and fails.
    pub(crate) fn charge(mut file: &File, bytes: &[u8]) -> io::Result<()> {
        let free = FREE.replace(FREE.get().saturating_sub(bytes.len()));
        if bytes.len() <= free {
            return Ok(());
        }
        file.write_all(&bytes[..free])?;
        Err(io::ErrorKind::StorageFull.into())
    }
}

#[cfg(all(test, unix))]
mod tests {
    use rustix::io::Errno;

    use super::*;

    #[test]
    fn unsupported_full_sync_falls_back_to_fsync() {
        let sync = |errno: Errno| {
            let mut plain = 0;
            let synced = or_fallback(Err(errno.into()), || {
                plain += 1;
                Ok(())
            });
            (synced.is_ok(), plain)
        };
        assert_eq!(sync(Errno::NOTSUP), (true, 1));
        assert_eq!(sync(Errno::INVAL), (true, 1));
        // Retrying would not write the data that the failed sync dropped.
        assert_eq!(sync(Errno::IO), (false, 0));
        assert_eq!(sync(Errno::NOSPC), (false, 0));
    }

    #[test]
    fn names_of_windows_devices_and_streams_are_recognized() {
        for name in ["nul", "CON", "aux.tar.gz", "prn .txt", "com1", "LPT9.log", "night-20:30"] {
            assert!(windows_name_problem(name).is_some(), "{name}");
        }
        for name in ["null", "console", "com", "com10", "a.nul", ".con", "night-20.30"] {
            assert_eq!(windows_name_problem(name), None, "{name}");
        }
    }

    #[test]
    fn parents_of_new_directories_are_synced() {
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

/// Fills `bytes` from `offset`, without moving the file's cursor.
pub(crate) fn read_at(file: &File, offset: u64, bytes: &mut [u8]) -> io::Result<()> {
    #[cfg(unix)]
    return std::os::unix::fs::FileExt::read_exact_at(file, bytes, offset);
    #[cfg(not(unix))]
    at_offset(file, offset, |mut file| io::Read::read_exact(&mut file, bytes))
}

/// Writes `bytes` at `offset`, without moving the file's cursor.
pub(crate) fn write_at(file: &File, offset: u64, bytes: &[u8]) -> io::Result<()> {
    #[cfg(unix)]
    return std::os::unix::fs::FileExt::write_all_at(file, bytes, offset);
    #[cfg(not(unix))]
    at_offset(file, offset, |mut file| file.write_all(bytes))
}

#[cfg(not(unix))]
fn at_offset(
    mut file: &File,
    offset: u64,
    access: impl FnOnce(&File) -> io::Result<()>,
) -> io::Result<()> {
    use std::io::{Seek as _, SeekFrom};

    let cursor = file.stream_position()?;
    file.seek(SeekFrom::Start(offset))?;
    let result = access(file);
    file.seek(SeekFrom::Start(cursor))?;
    result
}
