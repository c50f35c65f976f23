//! Node backups: the genesis and the journal's blocks and snapshots, encrypted with the node's own
//! key. They contain only verifiable data and therefore none of a validator's votes: a restored
//! validator is treated as having lost its journal.
//!
//! Secrets that the chain does not hold, such as a private network's keys, are stored beside each
//! backup as its attachment, before the backup is committed.
//!
//! An incremental backup contains only what came after a given block, and needs its predecessors
//! back to a full backup. The schedule writes those on which later days depend twice. Restoring
//! requires the identity, so keep its recovery phrase.
//!
//! Backups are stored in a [`Target`]: a [`Directory`], or any other store of named blobs.

pub(crate) mod attachment;
mod catalog;
mod check;
mod create;
mod file;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
#[doc(hidden)]
pub mod location;
pub(crate) mod name;
mod pairs;
mod prune;
mod read;
mod renamed;
mod restore;
mod schedule;
mod shared_keys;
mod target;

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::identity::PeerId;

use crate::journal::{JournalError, Origin, Tip};
pub use attachment::attachment_name;
pub(crate) use catalog::claimed_height;
pub use create::create;
pub use file::{HEADER_BYTES, Header};
use name::{Tag, Tags};
pub use prune::obsolete;
pub use read::{Records, Unusable, Verified, verify};
pub use restore::restore;
pub use schedule::{EVERY, FULL_EVERY, KEPT_DAYS, UNFINISHED_HOURS};
pub use target::{Directory, Found, Target, Unfinished};
#[doc(hidden)]
pub use {
    attachment::{ATTACHMENT_EXTENSION, Attached, orphaned_attachments},
    catalog::{Catalog, Choice, Intact},
    create::Subject,
    prune::Retention,
    renamed::list_with_key,
    restore::Restore,
    schedule::{Run, Schedule},
};

/// The file name suffix of backups.
pub const EXTENSION: &str = ".backup";

/// A backup in a target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backup {
    /// Its name in the target.
    pub name: String,
    /// Its network and key.
    pub origin: Origin,
    /// The creation time, in Unix seconds.
    pub created: u64,
    /// The backup covers the blocks above this height; 0 for a full backup.
    pub after: Height,
    /// The height of the newest block in it, or in the backups before it.
    pub newest: Height,
    /// Its size in bytes.
    pub bytes: u64,
}

/// An error creating or using a backup. Nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// A file or store could not be read or written.
    #[error("cannot {doing} {place}: {source}")]
    Io {
        /// The path or address.
        #[doc(alias = "location")]
        place: String,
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
    /// An earlier backup that it needs is missing.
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
    /// Returns a function that wraps the error of an operation, such as `write`, at `place`.
    pub fn io(place: &str, doing: &'static str) -> impl FnOnce(io::Error) -> Self + use<> {
        let place = place.to_owned();
        move |source| Self::Io { place, doing, source }
    }

    pub(crate) fn at(path: &Path, doing: &'static str) -> impl FnOnce(io::Error) -> Self + use<> {
        Self::io(&path.display().to_string(), doing)
    }
}

/// The content of a target.
#[derive(Debug, Default)]
pub struct Listing {
    /// The backups, oldest first. Their metadata is not verified until they are read.
    pub backups: Vec<Backup>,
    /// The errors for files that are named like backups but cannot be read.
    pub unreadable: Vec<BackupError>,
}

/// Lists the backups in `target`, including unreadable ones.
pub fn list(target: &dyn Target) -> Result<Listing, BackupError> {
    let mut listing = Listing::default();
    for found in target.list()? {
        match found.and_then(parse_backup) {
            Ok(backup) => listing.backups.push(backup),
            Err(error) => listing.unreadable.push(error),
        }
    }
    listing.backups.sort_by_key(|backup| (backup.created, backup.newest));
    Ok(listing)
}

fn parse_backup(found: Found) -> Result<Backup, BackupError> {
    let Found { name, header, bytes } = found;
    let header = header.as_ref().and_then(Header::decode);
    let Some((newest, header)) = name::newest(&name).zip(header) else {
        return Err(BackupError::NotBackup { name });
    };
    // Otherwise it could pass for another node's backup, and be skipped silently.
    if Tags::of(&name).is_some_and(|tags| tags.header != Tag::of_header(&header)) {
        return Err(BackupError::Damaged { name, what: "its header was modified" });
    }
    let Header { origin, created, after, .. } = header;
    // A name such as `2026-12-30.backup` ends with a number too.
    if !name.contains(&format!("-{}-", after.0)) {
        return Err(BackupError::NotBackup { name });
    }
    Ok(Backup { name, origin, created, after, newest, bytes })
}

/// Returns the backups needed to restore `last`, from a full backup up to `last` itself.
pub fn chain(backups: &[Backup], last: &Backup) -> Result<Vec<Backup>, BackupError> {
    let mut chain = vec![last];
    let mut visited = BTreeSet::from([&last.name]);
    let mut orphan = None;
    while let Some(&first) = chain.last() {
        if first.after == Height(0) {
            return Ok(chain.into_iter().rev().cloned().collect());
        }
        match backups.iter().rfind(|base| first.extends(base) && visited.insert(&base.name)) {
            Some(base) => chain.push(base),
            None => orphan = orphan.or(chain.pop()),
        }
    }
    let Backup { name, after, .. } = orphan.unwrap_or(last);
    Err(BackupError::Missing { name: name.clone(), height: *after })
}

impl Backup {
    /// Returns whether its name shows another block at the height of `tip`.
    pub(crate) fn contradicts(&self, tip: Tip) -> bool {
        self.newest == tip.height
            && Tags::of(&self.name).is_some_and(|tags| tags.tip != tip.hash.into())
    }

    fn adds_blocks(&self) -> bool {
        self.after < self.newest
    }

    fn extends(&self, base: &Self) -> bool {
        if base.newest != self.after || base.origin != self.origin {
            return false;
        }
        match Tags::of(&self.name).zip(Tags::of(&base.name)) {
            // A backup without a new block would only be another file that can be damaged.
            Some((own, other)) => own.base == other.tip && base.adds_blocks(),
            None => base.created <= self.created,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::slice::from_ref;

    use bitcraps_protocol::identity::Keypair;
    use bitcraps_protocol::journal::Entry;
    use bitcraps_protocol::wire::Hash;

    use super::*;
    use crate::journal::{self, Recovery};

    const NETWORK: Hash = Hash([1; 32]);
    const GENESIS_BYTES: &[u8] = b"genesis";

    fn keypair() -> Keypair {
        Keypair::from_seed([3; 32])
    }

    fn data_dir(records: u64) -> tempfile::TempDir {
        let directory = tempfile::tempdir().unwrap();
        let journal_dir = journal::directory(directory.path());
        journal::prepare(&journal_dir).unwrap();
        append(directory.path(), records);
        directory
    }

    /// Appends `Overridden` entries, which need no network and, like votes, are never backed up.
    fn append(data_dir: &Path, records: u64) {
        let origin = Origin { network: NETWORK, peer: keypair().peer() };
        let recovery = Recovery::open(&journal::directory(data_dir), origin).unwrap();
        let mut journal = recovery.finish().unwrap();
        for _ in 0..records {
            journal.append(journal.next(), &Entry::Overridden.to_record()).unwrap();
        }
        journal.sync().unwrap();
    }

    fn made(data_dir: &Path, target: &Path, created: u64) -> Backup {
        let (keypair, target) = (keypair(), &Directory::new(target));
        create(data_dir, GENESIS_BYTES, (&keypair, NETWORK), target, Height(0), created).unwrap()
    }

    #[test]
    fn a_backup_contains_no_votes_and_a_restored_journal_records_the_loss() {
        let (from, target, to) =
            (data_dir(3), tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let backup = made(from.path(), target.path(), 10);
        let kept = Directory::new(target.path());
        let listing = list(&kept).unwrap();
        assert_eq!(listing.backups, *from_ref(&backup));
        assert!(listing.unreadable.is_empty());
        let mut records = Records::open(&kept, from_ref(&backup), &keypair());
        assert_eq!(records.genesis().unwrap(), GENESIS_BYTES);
        assert_eq!(records.by_ref().count(), 0);
        assert_eq!(records.finish().unwrap(), Height(0));
        restore(to.path(), (&kept, from_ref(&backup)), &keypair()).unwrap();
        let opened = Recovery::open(&journal::directory(to.path()), backup.origin).unwrap();
        assert!(opened.opened().journal_lost);
        let again = restore(to.path(), (&kept, &[backup]), &keypair());
        assert!(matches!(again, Err(BackupError::Exists { .. })));
    }

    #[test]
    fn every_changed_or_missing_byte_is_refused() {
        let (from, target) = (data_dir(1), tempfile::tempdir().unwrap());
        let backup = made(from.path(), target.path(), 10);
        let kept = Directory::new(target.path());
        let path = target.path().join(&backup.name);
        let bytes = fs::read(&path).unwrap();
        let read = |bytes: &[u8]| {
            fs::write(&path, bytes).unwrap();
            Records::open(&kept, from_ref(&backup), &keypair()).finish()
        };
        read(&bytes).unwrap();
        for position in 0..bytes.len() {
            for flip in [0x01, 0x80, 0xff] {
                let mut changed = bytes.clone();
                changed[position] ^= flip;
                assert!(read(&changed).is_err(), "byte {position}");
            }
            assert!(read(&bytes[..position]).is_err(), "cut to {position}");
        }
        assert!(read(&[&bytes[..], b"x"].concat()).is_err());
        let stranger = Keypair::from_seed([4; 32]);
        fs::write(&path, &bytes).unwrap();
        let refused = Records::open(&kept, &[backup], &stranger).finish();
        assert!(matches!(refused, Err(BackupError::Foreign { .. })));
    }

    #[test]
    fn dependencies_of_newer_backups_are_not_obsolete() {
        let origin = Origin { network: NETWORK, peer: keypair().peer() };
        let backup = |created, after, newest| Backup {
            name: format!("{created}"),
            origin,
            created,
            after: Height(after),
            newest: Height(newest),
            bytes: 1,
        };
        let all = [
            backup(1, 0, 10),
            backup(2, 10, 20),
            backup(3, 0, 25),
            backup(4, 25, 30),
            backup(5, 30, 40),
        ];
        let [one, two, three, four, five] = all.clone();
        assert_eq!(chain(&all, &five).unwrap(), [three.clone(), four, five.clone()]);
        assert_eq!(chain(&all, &two).unwrap(), [one.clone(), two.clone()]);
        assert!(matches!(
            chain(&[one.clone(), five.clone()], &five),
            Err(BackupError::Missing { .. })
        ));
        assert_eq!(obsolete(&all, 5), [one.clone(), two]);
        assert_eq!(obsolete(&all, 2), []);
        assert_eq!(obsolete(from_ref(&one), 100), [], "the newest stays");
        assert_eq!(obsolete(&[one.clone(), backup(6, 0, 0)], 100), [], "and the highest");
        let foreign = Backup { origin: Origin { peer: PeerId([9; 32]), ..origin }, ..three };
        assert_eq!(obsolete(&[one, foreign], 100), [], "of each node");
    }

    #[test]
    fn chain_handles_empty_backups_from_the_same_second() {
        let origin = Origin { network: NETWORK, peer: keypair().peer() };
        let backup = |name: &str, after| {
            let (name, after) = (name.to_owned(), Height(after));
            Backup { name, origin, created: 1, after, newest: Height(10), bytes: 1 }
        };
        let all = [backup("full", 0), backup("a", 10), backup("b", 10)];
        assert_eq!(chain(&all, &all[2]).unwrap(), all);
    }

    #[test]
    fn unreadable_backups_are_reported_without_hiding_others() {
        let (from, target) = (data_dir(1), tempfile::tempdir().unwrap());
        let backup = made(from.path(), target.path(), 10);
        let whole = fs::read(target.path().join(&backup.name)).unwrap();
        let put = |name: &str, bytes: &[u8]| fs::write(target.path().join(name), bytes).unwrap();
        put("9-00000000-0-0.backup", &whole[..HEADER_BYTES - 1]);
        put("noise.backup", &whole);
        fs::create_dir(target.path().join("8-00000000-0-0.backup")).unwrap();
        let listing = list(&Directory::new(target.path())).unwrap();
        assert_eq!(listing.backups, [backup]);
        let mut said: Vec<String> =
            listing.unreadable.iter().map(|error| error.to_string()).collect();
        said.sort();
        let place = target.path().join("8-00000000-0-0.backup");
        assert_eq!(said.len(), 3, "{said:?}");
        assert_eq!(said[0], "9-00000000-0-0.backup is not a backup that this version can read");
        assert!(said[1].starts_with(&format!("cannot read {}: ", place.display())), "{said:?}");
        assert!(said[2].starts_with("noise.backup ") && said[2].contains("renamed"), "{said:?}");
    }

    #[test]
    fn unfinished_backups_are_unlisted_and_removable() {
        let target = tempfile::tempdir().unwrap();
        let kept = Directory::new(target.path());
        let origin = Origin { network: NETWORK, peer: keypair().peer() };
        let header = Header { origin, created: 10, after: Height(0), salt: [7; 16] };
        let begin = || {
            let mut begun = kept.begin(&header).unwrap();
            io::Write::write_all(&mut begun, &header.encode()).unwrap();
            begun
        };
        drop(begin());
        assert_eq!(kept.leftovers(11).unwrap(), Vec::<String>::new(), "it cleans up");
        // Simulate a crash.
        std::mem::forget(begin());
        assert!(kept.list().unwrap().is_empty());
        assert_eq!(kept.leftovers(10).unwrap(), Vec::<String>::new(), "it may still be written");
        let left = kept.leftovers(11).unwrap();
        assert_eq!(left, ["10-0707070707070707.unfinished"]);
        kept.remove_leftover(&left[0]).unwrap();
        assert_eq!(kept.leftovers(11).unwrap(), Vec::<String>::new());
    }
}
