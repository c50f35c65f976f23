//! Node backups, encrypted with the node's own key. Restoring requires the identity, so keep its
//! recovery phrase.
//!
//! A *backup* is one file that restores the node by itself: the newest snapshot, the blocks after it,
//! and the files that the chain does not hold, such as a private network's keys. It has none of a
//! validator's votes: a restored validator is treated as having lost its journal.
//!
//! Older blocks are stored once, in *history* files, which have no secrets. A restore uses those that
//! it can read.
//!
//! ```text
//! history ── history ── history ─┬─ backup
//!                                ├──── backup
//!                                └─────── backup
//! ```
//!
//! A backup of releases up to 0.8.0 may instead continue an earlier one, without a snapshot.
//!
//! Backups are stored in a [`Target`]: a [`Directory`], or any other store of named blobs.

pub(crate) mod attachment;
mod branches;
mod catalog;
mod chain;
mod create;
#[cfg(test)]
pub(crate) mod earlier;
mod file;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod history;
#[doc(hidden)]
pub mod location;
pub(crate) mod name;
mod prune;
mod read;
mod renamed;
mod restore;
mod schedule;
mod shared_keys;
mod target;
#[cfg(test)]
mod tests;
mod verify;
mod write;

use std::io;
use std::path::{Path, PathBuf};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::identity::PeerId;

use crate::journal::{JournalError, Origin, Tip};
pub use attachment::attachment_name;
pub(crate) use branches::Candidate;
pub(crate) use catalog::claimed_height;
pub use chain::{chain, gaps};
pub use create::create;
pub use file::{HEADER_BYTES, Header};
#[cfg(test)]
pub(crate) use history::FILE_BLOCKS;
use name::{Stamp, Tag, Tags};
pub use read::{Missing, Records};
pub use restore::restore;
pub use schedule::{EVERY, KEPT_DAYS, UNFINISHED_HOURS};
pub use target::{Directory, Found, Target, Unfinished};
pub use verify::{Branch, Unusable, Verified, verify};
#[doc(hidden)]
pub use {
    attachment::{ATTACHMENT_EXTENSION, Attached, orphaned_attachments},
    catalog::{Catalog, Choice, Intact},
    create::{Created, Kind, Subject},
    prune::{Pruning, Retention},
    renamed::list_with_key,
    restore::Restore,
    schedule::{Run, Schedule},
    verify::check,
};

/// The file name suffix of backups.
pub const EXTENSION: &str = ".backup";
/// The file name suffix of history files.
pub const HISTORY_EXTENSION: &str = ".history";

/// A backup or a history file in a target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backup {
    /// Its name in the target.
    pub name: String,
    /// Its network and key.
    pub origin: Origin,
    /// The creation time, in Unix seconds.
    pub created: u64,
    /// It has the blocks above this height; 0 for a full backup.
    pub after: Height,
    /// The height of its newest block.
    pub newest: Height,
    /// Its size in bytes.
    pub bytes: u64,
    /// The tags in its name.
    tags: Option<Tags>,
}

/// An error creating or using a backup. Nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// A file or store could not be read or written.
    #[error("cannot {doing} {location}: {source}")]
    Io {
        /// The path or address.
        location: String,
        /// The operation that failed.
        doing: &'static str,
        /// The error.
        source: io::Error,
    },
    /// The journal cannot be read.
    #[error(transparent)]
    Journal(#[from] JournalError),
    /// The file is not a backup or has an unsupported format.
    #[error("{name} is not a backup that this version can read{}", renaming_hint(.name))]
    NotBackup {
        /// Its name.
        name: String,
    },
    /// The backup was created with another key.
    #[error(
        "{name} belongs to key {peer}; first import that identity from its recovery phrase: \
         bitcraps key import"
    )]
    Foreign {
        /// Its name.
        name: String,
        /// The key.
        peer: PeerId,
    },
    /// The backup was modified or is incomplete.
    #[error("{name} is damaged: {what}; use another backup")]
    Damaged {
        /// Its name.
        name: String,
        /// The reason.
        what: &'static str,
    },
    /// It has no snapshot, and an earlier backup that it needs is missing.
    #[error("{name} needs an earlier backup up to height {height}, which is missing")]
    Missing {
        /// Its name.
        name: String,
        /// The height at which the missing backup ends.
        height: Height,
    },
    /// The destination already has a journal.
    #[error(
        "{path} already exists; add --replace to move it aside, or restore into another data \
         directory",
        path = .path.display()
    )]
    Exists {
        /// The path.
        path: PathBuf,
    },
}

fn renaming_hint(name: &str) -> &'static str {
    if name::is_original(name) || !name.ends_with(EXTENSION) {
        return "";
    }
    ", or it was renamed: then only its own identity can use it, with `bitcraps backup verify` or \
     `restore`"
}

impl BackupError {
    /// Returns a function that wraps the error of an operation, such as `write`, at `location`.
    pub fn io(location: &str, doing: &'static str) -> impl FnOnce(io::Error) -> Self + use<> {
        let location = location.to_owned();
        move |source| Self::Io { location, doing, source }
    }

    /// Returns the name or the path of the file that it concerns.
    pub fn file(&self) -> Option<&str> {
        match self {
            Self::NotBackup { name: file }
            | Self::Foreign { name: file, .. }
            | Self::Damaged { name: file, .. }
            | Self::Missing { name: file, .. }
            | Self::Io { location: file, .. } => Some(file),
            Self::Journal(_) | Self::Exists { .. } => None,
        }
    }

    /// Returns whether the file's content is at fault, so that a retry would not help.
    pub const fn is_damage(&self) -> bool {
        matches!(self, Self::Damaged { .. } | Self::NotBackup { .. })
    }

    pub(crate) fn at(path: &Path, doing: &'static str) -> impl FnOnce(io::Error) -> Self + use<> {
        Self::io(&path.display().to_string(), doing)
    }
}

/// The content of a target. The metadata of its files is not verified until they are read.
#[derive(Debug, Default)]
pub struct Listing {
    /// The backups, oldest first.
    pub backups: Vec<Backup>,
    /// The history files.
    pub history: Vec<Backup>,
    /// The errors for files that are named like either but cannot be read.
    pub unreadable: Vec<BackupError>,
}

/// Returns whether `name` is that of a backup or a history file.
pub fn is_listed(name: &str) -> bool {
    name.ends_with(EXTENSION) || name.ends_with(HISTORY_EXTENSION)
}

/// Lists the files in `target`, including unreadable ones.
pub fn list(target: &dyn Target) -> Result<Listing, BackupError> {
    Ok(target.list()?.into_iter().map(|found| parse_backup(found?)).collect())
}

impl FromIterator<Result<Backup, BackupError>> for Listing {
    fn from_iter<I: IntoIterator<Item = Result<Backup, BackupError>>>(files: I) -> Self {
        let mut listing = Self::default();
        for file in files {
            match file {
                Ok(file) if file.is_history() => listing.history.push(file),
                Ok(backup) => listing.backups.push(backup),
                Err(error) => listing.unreadable.push(error),
            }
        }
        listing.backups.sort_by_key(Backup::recency);
        listing.history.sort_by_key(|file| (file.after, file.newest, file.recency()));
        listing
    }
}

fn parse_backup(found: Found) -> Result<Backup, BackupError> {
    let Found { name, header, bytes } = found;
    let header = header.as_ref().and_then(Header::decode);
    let Some((newest, header)) = name::newest(&name).zip(header) else {
        return Err(BackupError::NotBackup { name });
    };
    let Header { origin, created, after, .. } = header;
    let tags = Tags::of(&name);
    let is_modified = |tags: Tags| match tags.stamp {
        Some(_) => tags.owner != Tag::of_origin(origin) || !name.contains(&format!("{created}-")),
        None => tags.owner != Tag::of_header(&header),
    };
    // Otherwise it could pass for another node's backup, and be skipped silently.
    if tags.is_some_and(is_modified) {
        return Err(BackupError::Damaged { name, what: "its header was modified" });
    }
    // A name such as `2026-12-30.backup` ends with a number too.
    if !name.contains(&format!("-{}-", after.0)) {
        return Err(BackupError::NotBackup { name });
    }
    Ok(Backup { name, origin, created, after, newest, bytes, tags })
}

impl Backup {
    /// Returns whether it is a history file.
    pub fn is_history(&self) -> bool {
        self.name.ends_with(HISTORY_EXTENSION)
    }

    /// Returns whether its name shows that it needs no other file.
    pub fn stands_alone(&self) -> bool {
        self.stamp().is_some() && !self.is_history()
    }

    /// Returns whether its name shows another block at the height of `tip`.
    pub(crate) fn contradicts(&self, tip: Tip) -> bool {
        self.newest == tip.height && self.tags.is_some_and(|tags| tags.tip != tip.hash.into())
    }

    /// Returns the key by which the files of a target sort in the order of their writing.
    pub(crate) fn recency(&self) -> (u32, u64, Height) {
        (self.serial(), self.created, self.newest)
    }

    fn stamp(&self) -> Option<Stamp> {
        self.tags?.stamp
    }

    fn serial(&self) -> u32 {
        self.stamp().unwrap_or_default().serial
    }

    fn branch(&self) -> u32 {
        self.stamp().unwrap_or_default().branch
    }
}
