//! Reads a chain of files as one sequence of records. After a gap, it continues at the next snapshot.

use std::collections::VecDeque;
use std::fmt;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::{Label, Record};
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::journal::Entry;

use super::file::{ATTACHMENT, GENESIS, RECORD, Reader, VERSION};
use super::{Backup, BackupError, Target};
use crate::digits::grouped;
use crate::journal::{SnapshotFilter, Tip};

/// The fault of a file that does not lead to the next one. It may be intact.
pub(super) const OTHER_BRANCH: &str = "it belongs to another branch";

/// The old blocks that a chain of backups lacks: the first and the last of each gap.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Missing(pub Vec<(Height, Height)>);

/// An iterator over the records in a chain of backups, which authenticates them as it reads. An
/// error ends the iteration and is returned by [`finish`](Self::finish).
pub struct Records<'a> {
    target: &'a dyn Target,
    waiting: Vec<Backup>,
    keypair: Keypair,
    reader: Option<Reader<'a>>,
    /// The height and the last block of the current file so far.
    in_file: (Height, Option<Tip>),
    snapshots: SnapshotFilter,
    /// The search for a snapshot, while blocks are missing before the current file.
    search: Option<Search>,
    /// Whether the records must replay. Otherwise they are returned as they are stored.
    is_chain: bool,
    ready: VecDeque<Record>,
    genesis: Option<Vec<u8>>,
    tip: Option<Tip>,
    missing: Missing,
    failure: Option<BackupError>,
}

/// Releases up to 0.8.0 stored a snapshot some blocks after its checkpoint.
struct Search {
    /// The first file after the gap.
    first: Backup,
    /// The latest checkpoint's height, and the blocks and ends of epochs since.
    checkpoint: Option<(Height, Vec<Entry>)>,
}

impl<'a> Records<'a> {
    /// Opens a [`chain`](super::chain) of files in `target`.
    pub fn open(target: &'a dyn Target, chain: &[Backup], keypair: &Keypair) -> Self {
        Self {
            target,
            waiting: chain.iter().rev().cloned().collect(),
            keypair: keypair.clone(),
            reader: None,
            in_file: (Height(0), None),
            snapshots: SnapshotFilter::default(),
            search: None,
            is_chain: true,
            ready: VecDeque::new(),
            genesis: None,
            tip: None,
            missing: Missing::default(),
            failure: None,
        }
    }

    /// Opens one file, whose records need not replay.
    pub(super) fn of_file(target: &'a dyn Target, file: &Backup, keypair: &Keypair) -> Self {
        Self { is_chain: false, ..Self::open(target, std::slice::from_ref(file), keypair) }
    }

    /// Reads the genesis, which precedes the first record.
    pub fn genesis(&mut self) -> Result<Vec<u8>, BackupError> {
        while self.genesis.is_none() && self.advance()? {}
        self.genesis.clone().ok_or_else(|| BackupError::NotBackup { name: "it".into() })
    }

    /// Reads the rest. Returns the newest block's height, or the error that ended iteration.
    pub fn finish(mut self) -> Result<Height, BackupError> {
        while self.next().is_some() {}
        self.failure.take().map_or(Ok(self.in_file.0), Err)
    }

    /// Returns the highest block so far.
    pub(crate) const fn tip(&self) -> Option<Tip> {
        self.tip
    }

    /// Returns the gaps so far.
    pub(crate) const fn missing(&self) -> &Missing {
        &self.missing
    }

    fn height(&self) -> Height {
        self.tip.map_or(Height(0), |tip| tip.height)
    }

    /// Reads one item, or opens or closes a file. Returns `false` at the end.
    fn advance(&mut self) -> Result<bool, BackupError> {
        let Some(reader) = &mut self.reader else { return self.open_next() };
        match reader.item()? {
            Some((GENESIS, bytes)) => {
                if self.genesis.get_or_insert_with(|| bytes.clone()) != &bytes {
                    return Err(reader.damaged("it belongs to another network"));
                }
            }
            Some(_) if self.genesis.is_none() => {
                return Err(reader.damaged("it does not begin with a genesis"));
            }
            Some((ATTACHMENT, _)) if reader.version == VERSION => {}
            Some((RECORD, bytes)) => {
                let entry = Entry::from_bytes(&bytes)
                    .map_err(|_| reader.damaged("this version cannot read one of its records"))?;
                self.add(entry)?;
            }
            Some(_) => return Err(reader.damaged("it contains an unknown item type")),
            None => self.close()?,
        }
        Ok(true)
    }

    fn open_next(&mut self) -> Result<bool, BackupError> {
        let Some(file) = self.waiting.pop() else {
            return self.search.take().map_or(Ok(false), |Search { first, .. }| {
                Err(BackupError::Missing { name: first.name, height: first.after })
            });
        };
        if self.is_chain && file.after > self.in_file.0 {
            self.search = Some(Search { first: file.clone(), checkpoint: None });
        }
        self.in_file = (file.after, None);
        self.reader = Some(Reader::open(self.target, &file, &self.keypair)?);
        Ok(true)
    }

    /// Compares the file that has ended with its name.
    fn close(&mut self) -> Result<(), BackupError> {
        let Some(reader) = self.reader.take() else { return Ok(()) };
        if let Some(tags) = reader.backup.tags {
            let (height, tip) = &mut self.in_file;
            // It may end with a snapshot, which older names do not count.
            *height = tip.map_or(*height, |tip| tip.height);
            if tags.tip != tip.map_or(tags.base, |tip| tip.hash.into()) {
                return Err(reader.damaged("the block in its name does not match its content"));
            }
        }
        if self.in_file.0 != reader.backup.newest {
            return Err(reader.damaged("the height in its name does not match its content"));
        }
        Ok(())
    }

    fn add(&mut self, entry: Entry) -> Result<(), BackupError> {
        let snapshot = self.snapshots.add(&entry);
        // A start then falls back to the previous snapshot.
        if snapshot.is_none() && matches!(entry, Entry::Snapshot(_)) {
            return Ok(());
        }
        let tip = Tip::of_entry(&entry);
        if let Some(tip) = tip.filter(|tip| tip.height > self.in_file.0) {
            let is_block = matches!(entry, Entry::Decided(_));
            let known = self.in_file.1.filter(|known| known.height > tip.height);
            self.in_file =
                (if is_block { tip.height } else { self.in_file.0 }, known.or(Some(tip)));
        }
        match (&mut self.search, entry) {
            (None, entry) => self.push(entry),
            (Some(search), Entry::Base { header, .. } | Entry::BaseInEpoch { header, .. }) => {
                search.checkpoint = Some((header.height, Vec::new()));
            }
            (Some(search), Entry::Snapshot(certified)) => {
                let height = certified.header.height;
                let found = search.checkpoint.take_if(|(at, _)| *at == height);
                if let Some(((_, later), snapshot)) = found.zip(snapshot) {
                    self.search = None;
                    self.push(snapshot.checkpoint());
                    snapshot.into_entries().chain(later).for_each(|entry| self.push(entry));
                }
            }
            (Some(_), Entry::Part { .. }) => {}
            (Some(search), entry) => search.checkpoint.iter_mut().for_each(|(_, later)| {
                later.push(entry.clone());
            }),
        }
        tip.map_or(Ok(()), |tip| self.hand_over(tip))
    }

    /// Leaves the current file at `tip`, if the next one has all that follows it.
    fn hand_over(&mut self, tip: Tip) -> Result<(), BackupError> {
        let Some((reader, next)) = self.reader.as_ref().zip(self.waiting.last()) else {
            return Ok(());
        };
        let overlaps = next.stands_alone() || next.after < reader.backup.newest;
        if tip.height != next.after || !overlaps && !next.is_history() {
            return Ok(());
        }
        if next.tags.is_some_and(|tags| tags.base != tip.hash.into()) {
            return Err(reader.damaged(OTHER_BRANCH));
        }
        self.in_file.0 = tip.height;
        self.reader = None;
        Ok(())
    }

    fn push(&mut self, mut entry: Entry) {
        if let Entry::Base { header, follows } | Entry::BaseInEpoch { header, follows, .. } =
            &mut entry
        {
            // A file's first snapshot cannot know whether the blocks before it are there.
            *follows |= self.is_chain && self.tip.is_some_and(|tip| tip.hash == header.hash());
        }
        let tip = Tip::of_entry(&entry);
        let record = entry.without_votes().to_record();
        if let Label::Whole(height) = record.label
            && height > self.height()
        {
            self.missing.0.push((self.height().next(), height));
        }
        self.tip = tip.into_iter().chain(self.tip).max_by_key(|tip| tip.height);
        self.ready.push_back(record);
    }
}

impl Iterator for Records<'_> {
    type Item = Record;

    fn next(&mut self) -> Option<Record> {
        while self.ready.is_empty() && self.failure.is_none() {
            match self.advance() {
                Ok(true) => {}
                Ok(false) => break,
                Err(failure) => self.failure = Some(failure),
            }
        }
        self.ready.pop_front()
    }
}

/// Reads the height of a backup's newest block, whatever its name says. Damage ends the reading, and
/// is left for a verification to report. Returns `None` if the file cannot be read.
pub(super) fn content_height(
    target: &dyn Target,
    backup: &Backup,
    keypair: &Keypair,
) -> Option<Height> {
    let mut records = Records::of_file(target, backup, keypair);
    records.by_ref().for_each(drop);
    let is_readable = records.failure.is_none_or(|error| error.is_damage());
    is_readable.then_some(records.in_file.0.max(backup.after))
}

impl Missing {
    /// Returns the number of blocks.
    pub fn count(&self) -> u64 {
        self.0.iter().map(|(first, last)| last.0 - first.0 + 1).sum()
    }

    /// Returns the gaps as numbers.
    pub fn heights(&self) -> Vec<[u64; 2]> {
        self.0.iter().map(|(first, last)| [first.0, last.0]).collect()
    }

    /// Describes the loss, if there is any.
    pub fn warning(&self) -> Option<String> {
        (!self.0.is_empty()).then(|| {
            format!(
                "the backups lack the old blocks {self}. No chips are affected, but their rolls have \
                 no receipts, and `history` omits them"
            )
        })
    }
}

impl fmt::Display for Missing {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let gap = |(first, last): &(Height, Height)| {
            format!("{} to {}", grouped(first.0), grouped(last.0))
        };
        formatter.write_str(&self.0.iter().map(gap).collect::<Vec<_>>().join(", "))
    }
}
