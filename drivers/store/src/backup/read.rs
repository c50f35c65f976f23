//! Reads a chain of backups, and verifies it by replay.

use std::io::{self, BufRead as _, BufReader};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::event::{Label, Record};
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::node::StartError;
use bitcraps_protocol::wire::Hash;

use super::file::{GENESIS, RECORD, Reader};
use super::name::{Tag, Tags, checksum};
use super::{Backup, BackupError, Target};
use crate::journal::{self, JournalError, Tip};

/// An error from [`verify`].
#[derive(Debug, thiserror::Error)]
pub enum Unusable {
    /// The backup cannot be read.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// The backup is readable, but a node cannot start from it.
    #[error("cannot start a node from {name}: {reason}")]
    Refused {
        /// The backup's name.
        name: String,
        /// The reason.
        reason: String,
    },
}

/// The tip of the chain in a verified backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verified {
    /// The network's genesis.
    pub genesis: Genesis,
    /// The height of the last block.
    pub height: Height,
    /// The state root after that block, which matches the block's header.
    pub state_root: Hash,
}

impl From<JournalError> for Unusable {
    fn from(error: JournalError) -> Self {
        Self::Backup(error.into())
    }
}

impl Unusable {
    /// Returns whether the backups are at fault, so that a retry would not help.
    pub(crate) fn is_permanent(&self) -> bool {
        self.culprit().is_some() || matches!(self, Self::Backup(BackupError::Missing { .. }))
    }

    /// Returns the name of the damaged backup, if that is the cause.
    pub(super) fn culprit(&self) -> Option<&str> {
        match self {
            Self::Refused { name, .. }
            | Self::Backup(BackupError::Damaged { name, .. } | BackupError::NotBackup { name }) => {
                Some(name)
            }
            Self::Backup(_) => None,
        }
    }
}

/// Verifies the last backup of `chain`, and those it depends on, by replaying them as a starting
/// node would.
///
/// Checks every state root against its block's header. Does not re-verify the votes.
pub fn verify(backups: (&dyn Target, &[Backup]), keypair: &Keypair) -> Result<Verified, Unusable> {
    replay(backups, keypair, |_| {}, |_| true)
}

/// Like [`verify`], but begins at a snapshot in the backup at the index `first`. Passes each record
/// of that backup and the later ones to `visit`, possibly twice.
pub(super) fn replay_from(
    (target, chain): (&dyn Target, &[Backup]),
    first: usize,
    keypair: &Keypair,
    mut visit: impl FnMut(&Record),
) -> Result<(), Unusable> {
    if first > 0 {
        let end = chain[first].newest;
        let is_start =
            |record: &Record| matches!(record.label, Label::Base { height, .. } if height <= end);
        if replay((target, &chain[first..]), keypair, &mut visit, is_start).is_ok() {
            return Ok(());
        }
    }
    // It may only lack a snapshot, so the whole chain decides.
    replay((target, chain), keypair, visit, |_| true).map(drop)
}

/// Replays the records from the first that `is_start`, and passes all records to `visit`.
fn replay(
    (target, chain): (&dyn Target, &[Backup]),
    keypair: &Keypair,
    visit: impl FnMut(&Record),
    is_start: impl Fn(&Record) -> bool,
) -> Result<Verified, Unusable> {
    let name = chain.last().map(|last| last.name.clone()).unwrap_or_default();
    let refused = |reason: String| Unusable::Refused { name: name.clone(), reason };
    let mut records = Records::open(target, chain, keypair);
    let genesis = Genesis::decode(&records.genesis()?);
    let genesis = genesis.map_err(|malformed| refused(format!("its genesis {malformed}")))?;
    genesis.check().map_err(|refusal| refused(refusal.to_string()))?;
    if chain.iter().any(|backup| backup.origin.network != genesis.network()) {
        return Err(refused("its genesis belongs to another network".into()));
    }
    let replayed = records.by_ref().inspect(visit).skip_while(|record| !is_start(record));
    let node = journal::start(&genesis, replayed);
    let newest = records.finish()?;
    let node = node.map_err(|StartError(reason)| refused(reason))?;
    let status = node.status();
    if status.height < newest {
        return Err(refused(format!("it only reaches height {}", status.height)));
    }
    Ok(Verified { genesis, height: status.height, state_root: node.state().root() })
}

/// Compares each backup with the checksum in its name, which needs no key.
pub(super) fn verify_checksums(target: &dyn Target, chain: &[Backup]) -> Result<(), Unusable> {
    for Backup { name, .. } in chain {
        let damaged =
            || BackupError::Damaged { name: name.clone(), what: "it has no valid checksum" };
        let expected = Tags::of(name).ok_or_else(damaged)?.file;
        let mut file = BufReader::new(target.open(name)?);
        let mut hasher = checksum();
        loop {
            match file.fill_buf() {
                Ok([]) => break,
                Ok(bytes) => hasher.update(bytes),
                Err(error) if error.kind() == io::ErrorKind::InvalidData => Err(damaged())?,
                Err(error) => Err(BackupError::io(name, "read")(error))?,
            };
            file.consume(file.buffer().len());
        }
        if Tag::from(Hash::from(&mut hasher)) != expected {
            return Err(damaged().into());
        }
    }
    Ok(())
}

/// Reads the tag of a backup's last block; `None` if it is damaged or has no block.
pub(super) fn last_block(
    target: &dyn Target,
    backup: &Backup,
    keypair: &Keypair,
) -> Result<Option<Tag>, Unusable> {
    let mut records = Records::open(target, std::slice::from_ref(backup), keypair);
    records.by_ref().for_each(drop);
    match records.failure.map(Unusable::from) {
        None => Ok(records.tip.map(|tip| tip.hash.into())),
        Some(error) if error.is_permanent() => Ok(None),
        Some(error) => Err(error),
    }
}

/// Reads the height of a backup's newest block, whatever its name says. Damage ends the reading, and
/// is left for [`verify`] to report. Returns `None` if the file cannot be read.
pub(super) fn content_height(
    target: &dyn Target,
    backup: &Backup,
    keypair: &Keypair,
) -> Option<Height> {
    let mut records = Records::open(target, std::slice::from_ref(backup), keypair);
    records.by_ref().for_each(drop);
    let is_readable = records.failure.is_none_or(|error| Unusable::from(error).is_permanent());
    is_readable.then_some(records.newest.max(backup.after))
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
    tip: Option<Tip>,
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
            tip: None,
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

    /// Returns the highest block so far.
    pub(crate) const fn tip(&self) -> Option<Tip> {
        self.tip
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
                    let tips = Tip::of_entry(&entry).into_iter().chain(self.tip);
                    self.tip = tips.max_by_key(|tip| tip.height);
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
                    if let Some(tags) = Tags::of(&reader.backup.name) {
                        // It may end with a snapshot, which older names do not count.
                        let tip = self.tip.unwrap_or(Tip::genesis(reader.backup.origin.network));
                        self.newest = tip.height;
                        if tags.tip != tip.hash.into() {
                            return Err(damaged(
                                "the block in its name does not match its content",
                            ));
                        }
                    }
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
