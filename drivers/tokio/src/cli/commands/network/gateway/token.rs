//! The gateway's access token, and the lock that keeps the stored token the one in force.
//!
//! A gateway reads the token once, and holds a shared lock while it runs. Only a process that gets
//! the exclusive lock may store another token.

use std::fs::{File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use bitcraps_api::saved_text::decoded;
use bitcraps_api::user_file;
use bitcraps_store::data_dir::write_whole;
use bitcraps_store::files;

use crate::cli::exit::Usage;

/// 80 bits resist online guessing, and keep QR codes small.
const TOKEN_BYTES: usize = 10;

pub(super) struct Token {
    pub(super) value: String,
    is_stored: bool,
    path: PathBuf,
    /// `None` in a read-only directory, where the token cannot be replaced.
    lock: Option<File>,
}

impl Token {
    /// Reads the token in `directory`. If there is none or `replace` is set, creates one, which
    /// [`commit`](Self::commit) stores.
    pub(super) fn open(directory: &Path, replace: bool) -> anyhow::Result<Self> {
        let shown = directory.display();
        let path = directory.join("token");
        let locked = lock(directory).with_context(|| format!("cannot lock {shown}"));
        let (lock, is_in_use) = locked?;
        let stored = if replace { None } else { read(&path)? };
        if stored.is_none() && is_in_use {
            return Err(Usage(format!(
                "a gateway is running with {shown}, and would not accept a new token; stop it, \
                 repeat this command, and start it again"
            ))
            .into());
        }
        let is_stored = stored.is_some();
        Ok(Self { value: stored.map_or_else(generate, Ok)?, is_stored, path, lock })
    }

    /// Reads the token in `directory`, and fails if there is none.
    pub(super) fn stored(directory: &Path) -> anyhow::Result<Self> {
        // Opening waits for a gateway that is starting, but would create the directory.
        if directory.exists() {
            let token = Self::open(directory, false)?;
            if token.is_stored {
                return Ok(token);
            }
        }
        let text = format!(
            "{} has no access token. Use the --data-dir of your gateway, or add --new-token for \
             one that has never run",
            directory.display()
        );
        Err(Usage(text).into())
    }

    /// Stores a new token, and prevents its replacement until `self` is dropped.
    pub(super) fn commit(&self) -> anyhow::Result<()> {
        if !self.is_stored {
            write_whole(&self.path, format!("{}\n", self.value).as_bytes())?;
        }
        if let Some(lock) = &self.lock {
            let shared = lock.unlock().and_then(|()| lock.lock_shared());
            shared.with_context(|| format!("cannot lock {}", self.path.display()))?;
        }
        // No system converts a lock atomically.
        let is_current = read(&self.path)?.as_ref() == Some(&self.value);
        ensure!(is_current, "another process has just replaced the token; repeat this command");
        Ok(())
    }
}

/// Takes the exclusive lock or else the shared one, and returns whether another process holds it.
fn lock(directory: &Path) -> io::Result<(Option<File>, bool)> {
    files::create_private_directory(directory)?;
    let opened = files::private().read(true).write(true).create(true).open(directory.join("lock"));
    let file = match opened {
        Ok(file) => file,
        Err(error) => match error.kind() {
            io::ErrorKind::ReadOnlyFilesystem | io::ErrorKind::PermissionDenied => {
                return Ok((None, false));
            }
            _ => return Err(error),
        },
    };
    match file.try_lock() {
        Ok(()) => Ok((Some(file), false)),
        Err(TryLockError::WouldBlock) => file.lock_shared().map(|()| (Some(file), true)),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

fn read(path: &Path) -> anyhow::Result<Option<String>> {
    let shown = path.display();
    let bytes = match user_file::read(path, user_file::TEXT_BYTES).map_err(|error| error.cause) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        bytes => decoded(&bytes.with_context(|| format!("cannot read {shown}"))?),
    };
    let token = bytes.trim_ascii();
    if token.len() < TOKEN_BYTES || !token.iter().all(u8::is_ascii_alphanumeric) {
        return Err(Usage(format!("{shown} is damaged; replace it with --new-token")).into());
    }
    Ok(Some(String::from_utf8_lossy(token).into_owned()))
}

fn generate() -> anyhow::Result<String> {
    let mut random = [0; TOKEN_BYTES];
    getrandom::fill(&mut random).map_err(|error| anyhow::anyhow!("no randomness: {error}"))?;
    Ok(data_encoding::BASE32_NOPAD.encode(&random).to_ascii_lowercase())
}
