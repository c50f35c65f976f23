//! Backups of a node: the genesis, and the blocks and snapshots in its journal, encrypted for the
//! node's own key. They contain nothing that cannot be verified, and so none of a validator's
//! votes: a restored validator counts as one that lost its journal.
//!
//! A full backup contains everything. One *since* a height contains only what came later, and needs
//! the earlier ones back to a full backup. Restoring needs the identity, so keep its recovery
//! phrase.
//!
//! Backups are stored in a [`Target`]: a [`Directory`], or any other store that keeps bytes under a
//! name.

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

/// The ending of the names of backups.
pub const EXTENSION: &str = ".backup";
/// How many records are restored between two syncs.
const BATCH: usize = 256;

/// A backup in a target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backup {
    /// Its name there.
    pub name: String,
    /// Its network and key.
    pub origin: Origin,
    /// When it was made, in seconds since the Unix epoch.
    pub created: u64,
    /// It contains what came after this height; everything if that is 0.
    pub after: Height,
    /// The height of the newest block in it, or in the backups before it.
    pub newest: Height,
    /// Its size in bytes.
    pub bytes: u64,
}

/// Why a backup cannot be made or used. Nothing has changed.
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
    /// It is not a backup, or has a format that this version does not read.
    #[error("{name} is not a backup that this version can read")]
    NotBackup {
        /// Its name.
        name: String,
    },
    /// It was made with another key.
    #[error(
        "{name} belongs to key {peer}; restore with that identity, from its recovery phrase: \
         bitcraps key import"
    )]
    Foreign {
        /// Its name.
        name: String,
        /// The key.
        peer: PeerId,
    },
    /// It was changed or is incomplete.
    #[error("{name} is damaged: {what}; use another backup")]
    Damaged {
        /// Its name.
        name: String,
        /// What is wrong.
        what: &'static str,
    },
    /// An earlier backup that it needs is missing.
    #[error("{name} needs an earlier backup up to height {height}, which is missing")]
    Missing {
        /// Its name.
        name: String,
        /// The height up to which the missing one goes.
        height: Height,
    },
    /// There already is a journal where it would be restored.
    #[error("{path} already exists; restore into another data directory", path = .path.display())]
    Exists {
        /// The path.
        path: PathBuf,
    },
}

impl BackupError {
    /// The error of an operation, such as `write`, at `place`.
    pub fn io(place: &str, doing: &'static str) -> impl FnOnce(io::Error) -> Self + use<> {
        let place = place.to_owned();
        move |source| Self::Io { place, doing, source }
    }

    fn at(path: &Path, doing: &'static str) -> impl FnOnce(io::Error) -> Self + use<> {
        Self::io(&path.display().to_string(), doing)
    }
}

/// Makes a backup of the node in `data_dir`, which may be running, and stores it in `target`. It
/// contains what came after the height `after`, or everything if that is 0 or if the node has
/// removed later blocks. `created` is the present time.
pub fn create(
    data_dir: &Path,
    genesis: &[u8],
    (keypair, network): (&Keypair, Hash),
    target: &dyn Target,
    after: Height,
    created: u64,
) -> Result<Backup, BackupError> {
    let after =
        if reaches_back_to(data_dir, (keypair, network), after)? { after } else { Height(0) };
    let origin = Origin { network, peer: keypair.peer() };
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
    // The salt keeps apart two that are made in the same second.
    let salt = u32::from_le_bytes([salt[0], salt[1], salt[2], salt[3]]);
    let name = format!("{created}-{salt:08x}-{}-{}{EXTENSION}", after.0, newest.0);
    let bytes = writer.end(&name)?;
    Ok(Backup { name, origin, created, after, newest, bytes })
}

/// Whether the node's journal has the block after the height `after`.
fn reaches_back_to(
    data_dir: &Path,
    (keypair, network): (&Keypair, Hash),
    after: Height,
) -> Result<bool, BackupError> {
    let origin = Origin { network, peer: keypair.peer() };
    let mut recovery = Recovery::open_whole(&journal::directory(data_dir), origin)?;
    let first = recovery.find_map(|record| match record.label {
        Label::Block(height) => Some(height),
        Label::Plain | Label::Base { .. } | Label::Whole(_) => None,
    });
    Ok(first.is_none_or(|first| first <= after.next()))
}

/// Whether a record belongs into a backup of what came after a height. A snapshot goes with its
/// checkpoint: `checkpoints` are those in the backup.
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
    /// The backups, oldest first. What they say of themselves is verified only when they are read.
    pub backups: Vec<Backup>,
    /// Why others with the name of a backup cannot be read.
    pub unreadable: Vec<BackupError>,
}

/// Lists the backups in `target`, including unreadable ones.
pub fn list(target: &dyn Target) -> Result<Listing, BackupError> {
    let mut listing = Listing::default();
    for found in target.list()? {
        match found.and_then(look_at) {
            Ok(backup) => listing.backups.push(backup),
            Err(error) => listing.unreadable.push(error),
        }
    }
    listing.backups.sort_by_key(|backup| (backup.created, backup.newest));
    Ok(listing)
}

fn look_at(found: Found) -> Result<Backup, BackupError> {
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

/// The backups needed to restore `last`: a full one, those that follow it, and `last` itself.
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

/// The backups that can be removed: those made before the time `oldest` that neither a later one
/// nor the newest one needs.
pub fn obsolete(backups: &[Backup], oldest: u64) -> Vec<Backup> {
    let mut needed = Vec::new();
    for backup in backups.iter().filter(|it| it.created >= oldest).chain(backups.last()) {
        needed.extend(chain(backups, backup).unwrap_or_else(|_| vec![backup.clone()]));
    }
    backups.iter().filter(|it| it.created < oldest && !needed.contains(it)).cloned().collect()
}

/// Reads the records in a chain of backups, in order. Everything is authenticated as it is read. An
/// error ends the iteration, and [`finish`](Self::finish) returns it.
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
    /// Starts to read a chain of backups in `target`.
    pub fn open(target: &'a dyn Target, chain: &[Backup], keypair: &Keypair) -> Self {
        let mut waiting = chain.to_vec();
        waiting.reverse();
        let keypair = keypair.clone();
        let (reader, genesis, newest) = (None, None, Height(0));
        Self {
            target,
            waiting,
            keypair,
            reader,
            snapshots: journal::SnapshotFilter::default(),
            genesis,
            newest,
            failure: None,
        }
    }

    /// The genesis, which comes before the first record.
    pub fn genesis(&mut self) -> Result<Vec<u8>, BackupError> {
        let first = self.advance()?;
        assert!(first.is_none() || self.genesis.is_some(), "records come after the genesis");
        self.genesis.clone().ok_or_else(|| BackupError::NotBackup { name: "it".into() })
    }

    /// Reads the rest. Returns the height of the newest block, or the error that ended the
    /// iteration.
    pub fn finish(mut self) -> Result<Height, BackupError> {
        while self.next().is_some() {}
        self.failure.take().map_or(Ok(self.newest), Err)
    }

    /// The next record. `None` at the end, and once after the first genesis.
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
                        let reader = self.reader.as_ref().expect("it is being read");
                        let name = reader.backup.name.clone();
                        let what = "it belongs to another network";
                        return Err(BackupError::Damaged { name, what });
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
                    return Err(damaged("it contains items that this version does not know"));
                }
                None => {
                    if self.newest != reader.backup.newest {
                        return Err(damaged("its name shows another height"));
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
/// the key's votes are lost. Fails if there is a journal already.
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
    let removing = |error: io::Error| match error.kind() {
        io::ErrorKind::NotFound => Ok(()),
        _ => Err(BackupError::at(&fresh, "remove")(error)),
    };
    fs::remove_dir_all(&fresh).or_else(removing)?;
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
    match fs::remove_dir_all(&directory) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            return Err(BackupError::at(&directory, "replace")(error));
        }
        _ => {}
    }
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

    /// A data directory whose journal has so many records.
    fn data_dir(records: u64) -> tempfile::TempDir {
        let directory = tempfile::tempdir().unwrap();
        let journal_dir = journal::directory(directory.path());
        journal::prepare(&journal_dir).unwrap();
        append(directory.path(), records);
        directory
    }

    /// Overridden is the one entry that can be made without a whole network; it is a promise's
    /// kin, and so must not be in a backup.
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
    fn what_a_newer_backup_needs_is_kept() {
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
    fn a_chain_passes_backups_of_one_second_without_new_blocks() {
        let origin = Origin { network: NETWORK, peer: keypair().peer() };
        let backup = |name: &str, after| {
            let (name, after) = (name.to_owned(), Height(after));
            Backup { name, origin, created: 1, after, newest: Height(10), bytes: 1 }
        };
        let all = [backup("full", 0), backup("a", 10), backup("b", 10)];
        assert_eq!(chain(&all, &all[2]).unwrap(), all);
    }

    #[test]
    fn what_cannot_be_read_is_named_and_hides_no_other() {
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
    fn what_was_never_finished_is_in_no_list_and_can_be_removed() {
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
        // As a crash leaves it.
        std::mem::forget(begin());
        assert!(kept.list().unwrap().is_empty());
        assert_eq!(kept.leftovers(10).unwrap(), Vec::<String>::new(), "it may still be written");
        let left = kept.leftovers(11).unwrap();
        assert_eq!(left, ["10-0707070707070707.unfinished"]);
        kept.remove_leftover(&left[0]).unwrap();
        assert_eq!(kept.leftovers(11).unwrap(), Vec::<String>::new());
    }
}
