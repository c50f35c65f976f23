//! The lock of a data directory. It ensures that only one process uses a key at a time, because two
//! validators with the same key would contradict each other.

use std::fs::{File, TryLockError};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use crate::{access, files, owner};

const FILE: &str = "lock";
/// Holds the process id on Windows, where other processes cannot read a locked file.
const PROCESS_FILE: &str = "lock.pid";
/// A held lock is retried for about 200 ms, because [`Lock::check`] in another process, such as
/// `doctor`, holds it for a moment. Windows can take longer to release the lock of a killed process.
const RETRIES: u32 = if cfg!(windows) { 200 } else { 20 };
const RETRY_INTERVAL: Duration = Duration::from_millis(10);

/// An exclusive lock on a data directory, released on drop or when the process dies.
#[derive(Debug)]
pub struct Lock {
    /// `None` only on a disk where it cannot be created.
    file: Option<File>,
    /// Also locked where the file system allows it, because the file can be deleted.
    directory: Option<File>,
}

/// An error locking a data directory.
#[derive(Debug, thiserror::Error)]
pub enum LockError {
    /// Another process holds the lock.
    #[error("{path} is in use by {}; stop it first", holder(.process.as_deref()), path = .path.display())]
    Held {
        /// The data directory.
        path: PathBuf,
        /// The id of the other process, if known.
        process: Option<String>,
    },
    /// The lock file could not be used.
    #[error("cannot lock {path}: {source}", path = .path.display())]
    Io {
        /// The lock file.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
}

fn holder(process: Option<&str>) -> String {
    process.map_or("another process".to_owned(), |process| format!("process {process}"))
}

impl Lock {
    /// Locks `data_dir`. Creates it, for the owner only, if it does not exist. Blocks for about
    /// 200 ms, or 2 s on Windows, if the lock is held.
    pub fn take(data_dir: &Path) -> Result<Self, LockError> {
        let path = data_dir.join(FILE);
        let failed = |source| LockError::Io { path: path.clone(), source };
        files::create_private_directory(data_dir).map_err(failed)?;
        let mut options = files::private();
        // Windows cannot lock the directory, but it can protect the file.
        #[cfg(windows)]
        options.deny_delete();
        let file = options.read(true).write(true).create(true).truncate(false).open(&path);
        let mut lock = Self::acquire(file.map_err(failed)?, data_dir)?;
        lock.file.iter_mut().try_for_each(|file| write_process(file, data_dir)).map_err(failed)?;
        Ok(lock)
    }

    /// Like [`take`](Self::take), for a caller that only reads. It also works if the disk is
    /// read-only or full.
    #[doc(hidden)]
    pub fn take_for_reading(data_dir: &Path) -> Result<Self, LockError> {
        let unwritable = match Self::take(data_dir) {
            Err(error @ LockError::Io { .. }) if data_dir.is_dir() => error,
            taken => return taken,
        };
        match owner::open(File::options().read(true), &data_dir.join(FILE)) {
            Ok(file) => Self::acquire(file, data_dir),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                Ok(Self { file: None, directory: lock_directory(data_dir)? })
            }
            Err(_) => Err(unwritable),
        }
    }

    /// Fails if [`take`](Self::take) would. It creates and changes nothing.
    pub fn check(data_dir: &Path) -> Result<(), LockError> {
        let path = data_dir.join(FILE);
        let failed = |source| LockError::Io { path: path.clone(), source };
        match owner::open(File::options().read(true).write(true), &path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                if let Some(directory) = lock_directory(data_dir)? {
                    directory.unlock().map_err(failed)?;
                }
                access::directory(data_dir).map_err(failed)
            }
            file => Self::acquire(file.map_err(failed)?, data_dir).map(drop),
        }
    }

    fn acquire(file: File, data_dir: &Path) -> Result<Self, LockError> {
        match retry(|| file.try_lock()) {
            Ok(()) => {
                let mut lock = Self { file: Some(file), directory: None };
                lock.directory = lock_directory(data_dir)?;
                Ok(lock)
            }
            Err(TryLockError::WouldBlock) => {
                let process = match cfg!(windows) {
                    true => File::open(data_dir.join(PROCESS_FILE)).ok(),
                    false => Some(file),
                };
                let process = process.and_then(read_process);
                Err(LockError::Held { path: data_dir.to_owned(), process })
            }
            Err(TryLockError::Error(source)) => {
                Err(LockError::Io { path: data_dir.join(FILE), source })
            }
        }
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        // Closing is not enough while a child spawned by another thread holds a copy of the
        // descriptor. If unlocking fails, the lock is released with the last copy.
        for file in self.directory.iter().chain(&self.file) {
            let _ = file.unlock();
        }
    }
}

/// Locks the directory itself. Returns `None` if that is unsupported, as on NFS.
fn lock_directory(data_dir: &Path) -> Result<Option<File>, LockError> {
    let Ok(directory) = File::open(data_dir) else { return Ok(None) };
    match retry(|| directory.try_lock()) {
        Ok(()) => Ok(Some(directory)),
        Err(TryLockError::WouldBlock) => {
            Err(LockError::Held { path: data_dir.to_owned(), process: None })
        }
        Err(TryLockError::Error(_)) => Ok(None),
    }
}

fn retry(mut try_lock: impl FnMut() -> Result<(), TryLockError>) -> Result<(), TryLockError> {
    for _ in 0..RETRIES {
        match try_lock() {
            Err(TryLockError::WouldBlock) => thread::sleep(RETRY_INTERVAL),
            result => return result,
        }
    }
    try_lock()
}

fn write_process(file: &mut File, data_dir: &Path) -> io::Result<()> {
    if cfg!(windows) {
        return std::fs::write(data_dir.join(PROCESS_FILE), format!("{}\n", std::process::id()));
    }
    file.set_len(0)?;
    file.rewind()?;
    writeln!(file, "{}", std::process::id())
}

/// Reads the process id from the lock file. The holder may not have written it yet.
fn read_process(file: File) -> Option<String> {
    let mut text = String::new();
    file.take(32).read_to_string(&mut text).ok()?;
    let process = text.trim();
    let is_number = !process.is_empty() && process.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| process.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lock_error_names_the_holder() {
        let directory = tempfile::tempdir().unwrap();
        let data_dir = directory.path().join("new");
        let first = Lock::take(&data_dir).unwrap();
        let refused = Lock::take(&data_dir).unwrap_err();
        assert_eq!(
            refused.to_string(),
            format!(
                "{} is in use by process {}; stop it first",
                data_dir.display(),
                std::process::id()
            )
        );
        drop(first);
        Lock::take(&data_dir).unwrap();
    }

    #[test]
    fn deleting_the_file_does_not_release_the_lock() {
        let directory = tempfile::tempdir().unwrap();
        let first = Lock::take(directory.path()).unwrap();
        std::fs::remove_file(directory.path().join(FILE)).unwrap();
        assert!(matches!(Lock::check(directory.path()), Err(LockError::Held { .. })));
        assert!(matches!(Lock::take(directory.path()), Err(LockError::Held { .. })));
        drop(first);
        Lock::take(directory.path()).unwrap();
    }

    #[test]
    fn lock_is_released_while_a_child_holds_its_descriptor() {
        let directory = tempfile::tempdir().unwrap();
        let first = Lock::take(directory.path()).unwrap();
        let _inherited = first.file.as_ref().unwrap().try_clone().unwrap();
        drop(first);
        Lock::take(directory.path()).unwrap();
    }

    #[test]
    fn garbage_in_the_lock_file_yields_a_generic_message() {
        let directory = tempfile::tempdir().unwrap();
        let _first = Lock::take(directory.path()).unwrap();
        std::fs::write(directory.path().join("lock"), "garbage\u{1b}[2J").unwrap();
        let refused = Lock::take(directory.path()).unwrap_err();
        assert!(refused.to_string().contains("in use by another process"), "{refused}");
    }

    #[test]
    fn briefly_held_lock_is_retried() {
        let directory = tempfile::tempdir().unwrap();
        let mut holder = Some(Lock::take(directory.path()).unwrap());
        let file = File::open(directory.path().join(FILE)).unwrap();
        let mut attempts = 0;
        let locked = retry(|| {
            attempts += 1;
            let result = file.try_lock();
            drop(holder.take());
            result
        });
        assert_eq!((locked.is_ok(), attempts), (true, 2));
    }
}
