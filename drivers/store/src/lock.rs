//! The lock of a data directory. It ensures that only one process uses a key at a time, because two
//! validators with the same key would contradict each other.

use std::fs::{File, TryLockError};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::{Path, PathBuf};

use crate::files;

/// The exclusive right to use a data directory. It ends when dropped, or when the process ends in
/// any way.
#[derive(Debug)]
pub struct Lock {
    file: File,
}

/// Why a data directory could not be locked.
#[derive(Debug, thiserror::Error)]
pub enum LockError {
    /// Another process uses it.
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
    /// Locks `data_dir`. Creates it, for the owner only, if it does not exist.
    pub fn take(data_dir: &Path) -> Result<Self, LockError> {
        let path = data_dir.join("lock");
        let failed = |source| LockError::Io { path: path.clone(), source };
        files::create_private_directory(data_dir).map_err(failed)?;
        let mut file = files::private()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path)
            .map_err(failed)?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                let process = read_process(&mut file);
                return Err(LockError::Held { path: data_dir.to_owned(), process });
            }
            Err(TryLockError::Error(source)) => return Err(failed(source)),
        }
        write_process(&mut file).map_err(failed)?;
        Ok(Self { file })
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        // Closing is not enough while a child that another thread is starting has a copy of the file.
        // If this fails, the lock ends with the last copy.
        let _ = self.file.unlock();
    }
}

fn write_process(file: &mut File) -> io::Result<()> {
    file.set_len(0)?;
    file.rewind()?;
    writeln!(file, "{}", std::process::id())
}

/// The id in the lock file. It is missing if the holder has not written it yet.
fn read_process(file: &mut File) -> Option<String> {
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
    fn a_second_user_is_told_who_the_first_is() {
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
    fn a_lock_ends_although_a_child_still_has_its_file() {
        let directory = tempfile::tempdir().unwrap();
        let first = Lock::take(directory.path()).unwrap();
        let _inherited = first.file.try_clone().unwrap();
        drop(first);
        Lock::take(directory.path()).unwrap();
    }

    #[test]
    fn a_lock_file_that_names_nobody_is_no_obstacle_to_the_message() {
        let directory = tempfile::tempdir().unwrap();
        let _first = Lock::take(directory.path()).unwrap();
        std::fs::write(directory.path().join("lock"), "garbage\u{1b}[2J").unwrap();
        let refused = Lock::take(directory.path()).unwrap_err();
        assert!(refused.to_string().contains("in use by another process"), "{refused}");
    }
}
