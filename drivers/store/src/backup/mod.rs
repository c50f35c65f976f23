//! Node backups: the genesis and the journal's blocks and snapshots, encrypted with the node's own
//! key. They contain only verifiable data and therefore none of a validator's votes: a restored
//! validator is treated as having lost its journal.
//!
//! An incremental backup contains only what came after a given height, and needs its predecessors
//! back to a full backup. Restoring requires the identity, so keep its recovery phrase.
//!
//! Backups are stored in a [`Target`]: a [`Directory`], or any other store of named blobs.

mod file;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod target;

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::{Label, Record};
use bitcraps_protocol::identity::{Keypair, PeerId};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::wire::Hash;

use crate::files;
use crate::journal::{self, JournalError, Origin, Recovery};
use file::{GENESIS, RECORD, Reader, Writer};
pub use file::{HEADER_BYTES, Header};
pub use target::{Directory, Found, Target, Unfinished};

/// The file name suffix of backups.
pub const EXTENSION: &str = ".backup";
/// The number of records restored per sync.
const BATCH: usize = 256;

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
    #[error("{name} is not a backup that this version can read")]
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
    #[error("{path} already exists; restore into another data directory", path = .path.display())]
    Exists {
        /// The path.
        path: PathBuf,
    },
}

impl BackupError {
    /// Returns a function that wraps the error of an operation, such as `write`, at `place`.
    pub fn io(place: &str, doing: &'static str) -> impl FnOnce(io::Error) -> Self + use<> {
        let place = place.to_owned();
        move |source| Self::Io { place, doing, source }
    }

    fn at(path: &Path, doing: &'static str) -> impl FnOnce(io::Error) -> Self + use<> {
        Self::io(&path.display().to_string(), doing)
    }
}

/// Backs up the node in `data_dir`, which may be running, to `target`. The backup covers the
/// blocks above `after`. It is a full backup if `after` is 0 or the node has pruned later blocks.
/// `created` is the current Unix time in seconds.
pub fn create(
    data_dir: &Path,
    genesis: &[u8],
    (keypair, network): (&Keypair, Hash),
    target: &dyn Target,
    after: Height,
    created: u64,
) -> Result<Backup, BackupError> {
    let origin = Origin { network, peer: keypair.peer() };
    let after = if reaches_back_to(data_dir, origin, after)? { after } else { Height(0) };
    let mut salt = [0; 16];
    getrandom::fill(&mut salt)
        .map_err(|error| BackupError::io("entropy", "read")(io::Error::other(error)))?;
    let header = Header { origin, created, after, salt };
    let mut writer = Writer::begin(target.begin(&header)?, header, keypair)?;
    writer.item(GENESIS, genesis)?;
    let mut newest = after;
    let mut recovery = Recovery::open_whole(&journal::directory(data_dir), origin)?;
    let mut checkpoints = BTreeSet::new();
    for record in recovery.by_ref() {
        if let Label::Block(height) = record.label {
            newest = newest.max(height);
        }
        if belongs(&record, after, &mut checkpoints) {
            writer.item(RECORD, &record.bytes)?;
        }
    }
    if let Some(failure) = recovery.into_failure() {
        return Err(failure.into());
    }
    // The salt distinguishes backups created in the same second.
    let salt = u32::from_le_bytes([salt[0], salt[1], salt[2], salt[3]]);
    let name = format!("{created}-{salt:08x}-{}-{}{EXTENSION}", after.0, newest.0);
    let bytes = writer.end(&name)?;
    Ok(Backup { name, origin, created, after, newest, bytes })
}

/// Returns whether the journal still has the block above `after`.
fn reaches_back_to(data_dir: &Path, origin: Origin, after: Height) -> Result<bool, BackupError> {
    let mut recovery = Recovery::open_whole(&journal::directory(data_dir), origin)?;
    let first = recovery.find_map(|record| match record.label {
        Label::Block(height) => Some(height),
        Label::Plain | Label::Base { .. } | Label::Whole(_) => None,
    });
    Ok(first.is_none_or(|first| first <= after.next()))
}

/// Returns whether `record` belongs in a backup of the blocks above `after`. A snapshot is
/// included with its checkpoint; `checkpoints` collects those included so far.
fn belongs(record: &Record, after: Height, checkpoints: &mut BTreeSet<Hash>) -> bool {
    if let Label::Block(height) = record.label {
        return height > after;
    }
    match Entry::from_bytes(&record.bytes) {
        Ok(Entry::Base { header, .. } | Entry::BaseInEpoch { header, .. }) => {
            header.height > after && {
                checkpoints.insert(header.hash());
                true
            }
        }
        Ok(Entry::Part { block, .. }) => after == Height(0) || checkpoints.contains(&block),
        Ok(Entry::Snapshot(certified)) => {
            after == Height(0) || checkpoints.contains(&certified.header.hash())
        }
        Ok(Entry::Ended(ended)) => {
            ended.end.as_end().is_some_and(|closing| closing.height >= after)
        }
        Ok(entry) => entry.proves_itself(),
        Err(_) => false,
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
    let newest = name.strip_suffix(EXTENSION).and_then(|stem| stem.rsplit('-').next());
    let newest = newest.and_then(|number| number.parse().ok()).map(Height);
    match (newest, header.as_ref().and_then(Header::decode)) {
        (Some(newest), Some(Header { origin, created, after, .. })) => {
            Ok(Backup { name, origin, created, after, newest, bytes })
        }
        _ => Err(BackupError::NotBackup { name }),
    }
}

/// Returns the backups needed to restore `last`, from a full backup up to `last` itself.
pub fn chain(backups: &[Backup], last: &Backup) -> Result<Vec<Backup>, BackupError> {
    let mut chain = vec![last.clone()];
    while let Some(first) = chain.last().filter(|first| first.after > Height(0)) {
        let fits = |it: &&Backup| {
            it.origin == first.origin
                && it.newest == first.after
                && it.created <= first.created
                // Backups without a new block can follow each other in either order.
                && chain.iter().all(|later| later.name != it.name)
        };
        let before = backups.iter().rev().find(fits).cloned();
        let (name, height) = (first.name.clone(), first.after);
        chain.push(before.ok_or(BackupError::Missing { name, height })?);
    }
    chain.reverse();
    Ok(chain)
}

/// Returns the backups that can be removed: those created before `oldest` that are needed neither
/// by a later backup nor by the newest one.
pub fn obsolete(backups: &[Backup], oldest: u64) -> Vec<Backup> {
    let mut needed = Vec::new();
    for backup in backups.iter().filter(|it| it.created >= oldest).chain(backups.last()) {
        needed.extend(chain(backups, backup).unwrap_or_else(|_| vec![backup.clone()]));
    }
    backups.iter().filter(|it| it.created < oldest && !needed.contains(it)).cloned().collect()
}

/// An iterator over the records in a chain of backups, which authenticates them as it reads. An
/// error ends the iteration and is returned by [`finish`](Self::finish).
pub struct Records<'a> {
    target: &'a dyn Target,
    waiting: Vec<Backup>,
    keypair: Keypair,
    reader: Option<Reader<'a>>,
    snapshots: journal::SnapshotFilter,
    genesis: Option<Vec<u8>>,
    newest: Height,
    failure: Option<BackupError>,
}

impl<'a> Records<'a> {
    /// Opens a chain of backups in `target`.
    pub fn open(target: &'a dyn Target, chain: &[Backup], keypair: &Keypair) -> Self {
        Self {
            target,
            waiting: chain.iter().rev().cloned().collect(),
            keypair: keypair.clone(),
            reader: None,
            snapshots: journal::SnapshotFilter::default(),
            genesis: None,
            newest: Height(0),
            failure: None,
        }
    }

    /// Reads the genesis, which precedes the first record.
    pub fn genesis(&mut self) -> Result<Vec<u8>, BackupError> {
        let first = self.advance()?;
        assert!(first.is_none() || self.genesis.is_some(), "records come after the genesis");
        self.genesis.clone().ok_or_else(|| BackupError::NotBackup { name: "it".into() })
    }

    /// Reads the rest. Returns the newest block's height, or the error that ended iteration.
    pub fn finish(mut self) -> Result<Height, BackupError> {
        while self.next().is_some() {}
        self.failure.take().map_or(Ok(self.newest), Err)
    }

    /// Returns the next record, or `None` at the end and once after the first genesis.
    fn advance(&mut self) -> Result<Option<Record>, BackupError> {
        loop {
            let Some(reader) = &mut self.reader else {
                let Some(backup) = self.waiting.pop() else { return Ok(None) };
                self.reader = Some(Reader::open(self.target, &backup, &self.keypair)?);
                continue;
            };
            let item = reader.item()?;
            let damaged = |what| BackupError::Damaged { name: reader.backup.name.clone(), what };
            match item {
                Some((GENESIS, bytes)) => {
                    let is_first = self.genesis.is_none();
                    if self.genesis.get_or_insert_with(|| bytes.clone()) != &bytes {
                        return Err(damaged("it belongs to another network"));
                    }
                    if is_first {
                        return Ok(None);
                    }
                }
                Some((RECORD, _)) if self.genesis.is_none() => {
                    return Err(damaged("it does not begin with a genesis"));
                }
                Some((RECORD, bytes)) => {
                    let entry = Entry::from_bytes(&bytes)
                        .map_err(|_| damaged("this version cannot read one of its records"))?;
                    if !self.snapshots.keeps(&entry) {
                        continue;
                    }
                    let record = entry.without_votes().to_record();
                    if let Label::Block(height) = record.label {
                        self.newest = self.newest.max(height);
                    }
                    return Ok(Some(record));
                }
                Some(_) => {
                    return Err(damaged("it contains an unknown item type"));
                }
                None => {
                    if self.newest != reader.backup.newest {
                        return Err(damaged("the height in its name does not match its content"));
                    }
                    self.reader = None;
                }
            }
        }
    }
}

impl Iterator for Records<'_> {
    type Item = Record;

    fn next(&mut self) -> Option<Record> {
        if self.failure.is_some() {
            return None;
        }
        let mut advanced = self.advance();
        if self.reader.is_some() && matches!(advanced, Ok(None)) {
            // That was the genesis.
            advanced = self.advance();
        }
        advanced.unwrap_or_else(|failure| {
            self.failure = Some(failure);
            None
        })
    }
}

/// Writes a new journal in `data_dir` from a verified chain of backups. The journal records that
/// the key's votes are lost. Fails if a journal already exists.
pub fn restore(
    data_dir: &Path,
    (target, chain): (&dyn Target, &[Backup]),
    keypair: &Keypair,
) -> Result<Height, BackupError> {
    let directory = journal::directory(data_dir);
    let is_unused = journal::is_unused(&directory).map_err(BackupError::at(&directory, "read"))?;
    let Some(last) = chain.last().filter(|_| is_unused) else {
        return Err(BackupError::Exists { path: directory });
    };
    let fresh = directory.with_extension("restored");
    files::ignore_missing(fs::remove_dir_all(&fresh)).map_err(BackupError::at(&fresh, "remove"))?;
    let mut journal = journal::begin_after_loss(&fresh, last.origin)?;
    let mut records = Records::open(target, chain, keypair);
    for (count, record) in records.by_ref().enumerate() {
        journal.append(journal.next(), &record)?;
        if count % BATCH == BATCH - 1 {
            journal.sync()?;
        }
    }
    journal.sync()?;
    let newest = records.finish()?;
    drop(journal);
    files::ignore_missing(fs::remove_dir_all(&directory))
        .map_err(BackupError::at(&directory, "replace"))?;
    fs::rename(&fresh, &directory).map_err(BackupError::at(&directory, "create"))?;
    files::sync_directory(data_dir).map_err(BackupError::at(data_dir, "sync"))?;
    Ok(newest)
}

#[cfg(test)]
mod tests {
    use std::slice::from_ref;

    use super::*;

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
        assert_eq!(obsolete(&[one], 100), [], "the newest stays");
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
        assert_eq!(said[2], "noise.backup is not a backup that this version can read");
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
