//! Storage backends for backups.

use std::fmt;
use std::fs::File;
use std::io::{self, BufReader, Read, Write};
use std::path::{Path, PathBuf};

use bitcraps_api::user_file;

use super::attachment::{SEPARATE_BYTES, attachment_name, orphaned_attachments};
use super::{BackupError, HEADER_BYTES, Header, is_listed};
use crate::{access, files, local_path};

/// The file name suffix of unfinished backups.
const UNFINISHED: &str = ".unfinished";

/// A storage backend for backups. Each backup is stored atomically.
pub trait Target: fmt::Debug + Send + Sync {
    /// Returns its location, for messages.
    fn place(&self) -> String;

    /// Lists all [backups and history files](is_listed) in any order, each with its header or a read
    /// error. The list is empty if the location does not exist yet.
    fn list(&self) -> Result<Vec<Result<Found, BackupError>>, BackupError>;

    /// Lists only their names. Every backup calls it, so it should not read each file.
    fn list_names(&self) -> Result<Vec<String>, BackupError> {
        Ok(self.list()?.into_iter().filter_map(|found| Some(found.ok()?.name)).collect())
    }

    /// Starts writing a backup, which is stored only once it is [finished](Unfinished::finish).
    fn begin(&self, header: &Header) -> Result<Box<dyn Unfinished + '_>, BackupError>;

    /// Fails if it is known that backups cannot be stored or removed. It changes nothing.
    fn check_writable(&self) -> Result<(), BackupError> {
        Ok(())
    }

    /// Opens a backup for reading. Read errors of the kind `InvalidData` mean that it is damaged.
    fn open(&self, name: &str) -> Result<Box<dyn Read + '_>, BackupError>;

    /// Removes a file, with any attachment beside it.
    fn remove(&self, name: &str) -> Result<(), BackupError>;

    /// Lists the unfinished backups started before `began` (Unix seconds), and the attachments
    /// without a backup. They are unusable and not included in [`list`](Self::list).
    fn leftovers(&self, began: u64) -> Result<Vec<String>, BackupError>;

    /// Removes one of the [`leftovers`](Self::leftovers).
    fn remove_leftover(&self, name: &str) -> Result<(), BackupError>;

    /// Reads the attachment stored by 0.5.0 to 0.8.0 beside the backup `name`.
    fn read_attachment(&self, name: &str) -> Result<Option<Vec<u8>>, BackupError> {
        let _ = name;
        Ok(None)
    }
}

/// A backup being written. If dropped unfinished, it tries to remove the partial data.
pub trait Unfinished: Write {
    /// Returns its location, for messages.
    fn place(&self) -> String;

    /// Makes everything durable and stores it as the backup `name`.
    fn finish(self: Box<Self>, name: &str) -> io::Result<()>;
}

/// A backup found in a target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// Its name.
    pub name: String,
    /// Its encoded header, or `None` if the backup is too short.
    pub header: Option<[u8; HEADER_BYTES]>,
    /// Its size in bytes.
    pub bytes: u64,
}

/// A target that stores backups as files in a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Directory(PathBuf);

impl Directory {
    /// Returns the target at `path`. The directory is created with the first backup.
    pub fn new(path: &Path) -> Self {
        Self(path.to_owned())
    }

    /// Fails instead of creating a local directory with the name of a server. One that an earlier
    /// release created stays in use.
    fn check_local(&self) -> Result<(), BackupError> {
        if local_path::is_plain(&self.0.to_string_lossy()) || self.0.is_dir() {
            return Ok(());
        }
        let reason = format!("only directories and s3:// are supported; {}", local_path::ADVICE);
        Err(BackupError::at(&self.0, "back up to")(io::Error::other(reason)))
    }

    pub(super) fn names(&self, suffix: &str) -> Result<Vec<String>, BackupError> {
        let paths = files::entries(&self.0).map_err(BackupError::at(&self.0, "read"))?;
        let names = paths.iter().filter_map(|path| path.file_name()?.to_str());
        // macOS keeps a file's attributes in `._NAME` on network drives and memory sticks.
        let names = names.filter(|name| !name.starts_with("._"));
        Ok(names.filter(|name| name.ends_with(suffix)).map(str::to_owned).collect())
    }
}

impl Target for Directory {
    fn place(&self) -> String {
        self.0.display().to_string()
    }

    fn list(&self) -> Result<Vec<Result<Found, BackupError>>, BackupError> {
        let found = |name: String| {
            let path = self.0.join(&name);
            let mut file = File::open(&path).map_err(BackupError::at(&path, "open"))?;
            let bytes = file.metadata().map_err(BackupError::at(&path, "read"))?.len();
            let mut header = [0; HEADER_BYTES];
            let header = match file.read_exact(&mut header) {
                Ok(()) => Some(header),
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => None,
                Err(error) => return Err(BackupError::at(&path, "read")(error)),
            };
            Ok(Found { name, header, bytes })
        };
        Ok(self.list_names()?.into_iter().map(found).collect())
    }

    fn list_names(&self) -> Result<Vec<String>, BackupError> {
        Ok(self.names("")?.into_iter().filter(|name| is_listed(name)).collect())
    }

    fn begin(&self, header: &Header) -> Result<Box<dyn Unfinished + '_>, BackupError> {
        self.check_local()?;
        files::create_private_directory(&self.0).map_err(BackupError::at(&self.0, "create"))?;
        let salt = u64::from_le_bytes(header.salt[..8].try_into().expect("eight of sixteen"));
        let path = self.0.join(format!("{}-{salt:016x}{UNFINISHED}", header.created));
        let mut options = files::private();
        let file = options.write(true).create_new(true).open(&path);
        let file = file.map_err(BackupError::at(&path, "create"))?;
        let path = PartialPath { path, is_finished: false };
        Ok(Box::new(PartialFile { directory: &self.0, file, path }))
    }

    fn check_writable(&self) -> Result<(), BackupError> {
        self.check_local()?;
        access::directory(&self.0).map_err(BackupError::at(&self.0, "write to"))
    }

    fn open(&self, name: &str) -> Result<Box<dyn Read + '_>, BackupError> {
        let path = self.0.join(name);
        let file = File::open(&path).map_err(BackupError::at(&path, "open"))?;
        Ok(Box::new(BufReader::new(file)))
    }

    fn remove(&self, name: &str) -> Result<(), BackupError> {
        self.remove_leftover(name)?;
        self.remove_leftover(&attachment_name(name))
    }

    fn leftovers(&self, began: u64) -> Result<Vec<String>, BackupError> {
        let mut names = self.names(UNFINISHED)?;
        names.retain(|name| began_at(name).is_some_and(|at| at < began));
        names.extend(orphaned_attachments(self, &self.names("")?, began)?);
        Ok(names)
    }

    fn remove_leftover(&self, name: &str) -> Result<(), BackupError> {
        let path = self.0.join(name);
        files::ignore_missing(files::remove_file(&path)).map_err(BackupError::at(&path, "remove"))
    }

    fn read_attachment(&self, name: &str) -> Result<Option<Vec<u8>>, BackupError> {
        let path = self.0.join(attachment_name(name));
        match user_file::read(&path, SEPARATE_BYTES) {
            Err(error) if error.cause.kind() == io::ErrorKind::NotFound => Ok(None),
            read => read.map(Some).map_err(|error| BackupError::at(&path, "read")(error.cause)),
        }
    }
}

/// Parses the start time from the name of an unfinished backup.
fn began_at(name: &str) -> Option<u64> {
    let end = name.find(|character: char| !character.is_ascii_digit())?;
    name[..end].parse().ok()
}

struct PartialFile<'a> {
    directory: &'a Path,
    /// Declared before `path`, so that it is closed before it is removed.
    file: File,
    path: PartialPath,
}

/// Removes the file on drop, unless it is finished.
struct PartialPath {
    path: PathBuf,
    is_finished: bool,
}

impl Write for PartialFile<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        #[cfg(test)]
        files::quota::charge(&self.file, bytes)?;
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Unfinished for PartialFile<'_> {
    fn place(&self) -> String {
        self.path.path.display().to_string()
    }

    fn finish(self: Box<Self>, name: &str) -> io::Result<()> {
        let Self { directory, file, mut path } = *self;
        files::sync(&file)?;
        drop(file);
        files::rename(&path.path, directory.join(name))?;
        path.is_finished = true;
        Ok(())
    }
}

impl Drop for PartialPath {
    fn drop(&mut self) {
        if !self.is_finished {
            // If it cannot be removed, it is listed as a leftover.
            let _ = files::remove_file(&self.path);
        }
    }
}
