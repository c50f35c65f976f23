//! A simulated disk with the journal of one node.
//!
//! Records are written at once and become durable later. A crash keeps a prefix of those that are
//! not durable yet. A real disk may also keep a part of the next one, which drivers detect by its
//! checksum and drop; here that is only counted. If a durable record is damaged, the journal is
//! refused.
//!
//! A journal can be pruned at checkpoints, so that runs of hours need bounded memory.

use alloc::vec::Vec;

use bytes::Bytes;

use crate::block::Height;
use crate::collections::{SortedMap, SortedSet};
use crate::event::{Label, Position, Record, RecordKey};
use crate::journal::Beginnings;

/// The disk of one node.
#[derive(Clone, Debug, Default)]
pub struct Disk {
    /// The records that are not pruned, including those that are not durable yet.
    pub records: Vec<Record>,
    /// The number of records that survive a crash, including the pruned ones.
    pub durable: usize,
    /// Whether the disk is full.
    pub full: bool,
    /// Whether reading fails.
    pub unreadable: bool,
    pruned: usize,
    /// The number of records that pruning keeps at least, if the journal is pruned.
    kept: Option<usize>,
    /// The position at which each block was last appended. Tests may have edited the records since.
    blocks: SortedMap<Height, usize>,
    /// The positions of damaged records.
    damaged: SortedSet<usize>,
}

/// A read error or a checksum mismatch. The node must stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the journal is unreadable or damaged")]
pub struct Damaged;

/// The records that a crash loses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Crash {
    /// Share of the records not yet durable that survive, in thousandths.
    pub kept_permille: u32,
    /// Number of records that are lost although the disk had reported them as durable.
    pub lied: u32,
}

impl Disk {
    /// Creates an empty disk that is pruned: it keeps at least this many records, from a checkpoint
    /// on.
    pub fn keeping(records: usize) -> Self {
        Self { kept: Some(records), ..Self::default() }
    }

    /// Writes a record, which is not durable yet. Returns the number of records, or `None` if the
    /// disk is full.
    pub fn append(&mut self, position: Position, record: Record) -> Option<usize> {
        assert_eq!(position, Position(self.end() as u64), "positions are consecutive");
        if self.full {
            return None;
        }
        if let Label::Block(height) = record.label {
            self.blocks.insert(height, self.end());
        }
        let is_checkpoint = matches!(record.label, Label::Whole(_));
        self.records.push(record);
        if let Some(kept) = self.kept
            && is_checkpoint
            && self.records.len() >= kept * 3 / 2
        {
            self.prune(kept);
        }
        Some(self.end())
    }

    /// Makes the first `count` records durable. Returns the last position if that changed anything.
    pub fn synced(&mut self, count: usize) -> Option<Position> {
        self.unsynced(count).inspect(|_| self.durable = count)
    }

    /// Returns the position of the `count`th record, if it exists and is not durable yet.
    pub fn unsynced(&self, count: usize) -> Option<Position> {
        (self.durable < count && count <= self.end()).then(|| Position(count as u64 - 1))
    }

    /// Reads the newest record with this key.
    ///
    /// # Errors
    ///
    /// If the record cannot be read.
    pub fn load(&self, key: &RecordKey) -> Result<Option<Bytes>, Damaged> {
        let RecordKey::Block(height) = *key;
        let is_it = |record: &Record| record.label == Label::Block(height);
        let appended = self.blocks.get(&height).and_then(|at| at.checked_sub(self.pruned));
        let appended = appended.filter(|at| self.records.get(*at).is_some_and(is_it));
        match appended.or_else(|| self.records.iter().rposition(is_it)) {
            Some(at) if self.unreadable || self.damaged.contains(&(self.pruned + at)) => {
                Err(Damaged)
            }
            Some(at) => Ok(Some(self.records[at].bytes.clone())),
            None => Ok(None),
        }
    }

    /// Corrupts a durable record, if there is one. `permille` is the share of older records.
    pub fn rot(&mut self, permille: u32) {
        let at = self.pruned + (self.durable - self.pruned) * permille.min(999) as usize / 1_000;
        if at < self.durable {
            self.damaged.insert(at);
        }
    }

    /// Applies a crash. Returns the numbers of unsynced and of durable records lost.
    pub fn crash(&mut self, crash: Crash) -> (usize, usize) {
        let pending = self.end() - self.durable;
        let kept = pending * crash.kept_permille.min(1_000) as usize / 1_000;
        let lied = (crash.lied as usize).min(self.durable - self.pruned);
        let length = if lied > 0 { self.durable - lied } else { self.durable + kept };
        self.truncate(length);
        (pending - if lied > 0 { 0 } else { kept }, lied)
    }

    /// Deletes everything.
    pub fn wipe(&mut self) {
        self.pruned = 0;
        self.truncate(0);
    }

    /// Returns the journal for a restart: the records from the newest complete checkpoint on, or
    /// all of them, and the position of the first.
    ///
    /// # Errors
    ///
    /// If one of these records is damaged. A driver then refuses the whole journal, since a
    /// validator that has forgotten a vote might contradict it.
    pub fn image(&self) -> Result<(Position, Vec<Record>), Damaged> {
        let begins = self.checkpoint();
        let first = begins.0 as usize;
        if self.damaged.range(first..).next().is_some() {
            return Err(Damaged);
        }
        Ok((begins, self.since(first).to_vec()))
    }

    /// Returns the position of the newest complete checkpoint, or of the first record.
    pub fn checkpoint(&self) -> Position {
        self.newest_beginning(self.records.len()).unwrap_or_default()
    }

    /// Returns the records from a position on, which must not be pruned.
    pub fn since(&self, position: usize) -> &[Record] {
        &self.records[position - self.pruned..]
    }

    /// Returns the position of the next record.
    pub const fn end(&self) -> usize {
        self.pruned + self.records.len()
    }

    /// Returns the newest complete checkpoint among the first `count` records that are not pruned.
    fn newest_beginning(&self, count: usize) -> Option<Position> {
        let mut beginnings = Beginnings::default();
        for (position, record) in (self.pruned as u64..).map(Position).zip(&self.records[..count]) {
            beginnings.note(position, record.label);
        }
        beginnings.newest()
    }

    /// Drops the records before the newest checkpoint that is followed by `kept` durable ones.
    fn prune(&mut self, kept: usize) {
        let old = (self.durable - self.pruned).saturating_sub(kept);
        let Some(Position(first)) = self.newest_beginning(old) else { return };
        self.records.drain(..first as usize - self.pruned);
        self.pruned = first as usize;
        self.blocks.retain(|_, at| *at >= self.pruned);
        self.damaged.retain(|at| *at >= self.pruned);
    }

    fn truncate(&mut self, length: usize) {
        self.records.truncate(length - self.pruned);
        self.durable = length;
        self.damaged.retain(|at| *at < length);
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;
    use alloc::vec;

    use super::*;

    fn disk(records: usize, durable: usize) -> Disk {
        let mut disk = Disk::default();
        for at in 0..records {
            let record = Record { label: Label::Plain, bytes: Bytes::from(vec![at as u8]) };
            assert_eq!(disk.append(Position(at as u64), record), Some(at + 1));
        }
        assert_eq!(disk.synced(durable), Some(Position(durable as u64 - 1)));
        disk
    }

    #[test]
    fn crash_keeps_durable_records_and_an_unsynced_prefix() {
        let mut disk = disk(10, 4);
        assert_eq!(disk.crash(Crash { kept_permille: 500, lied: 0 }), (3, 0));
        assert_eq!((disk.records.len(), disk.durable), (7, 7));
    }

    #[test]
    fn a_long_journal_is_pruned_at_checkpoints() {
        let mut disk = Disk::keeping(20);
        for position in 0..1_000 {
            let label = match position % 10 {
                0 => Label::Base { height: Height(position), follows: true },
                1 => Label::Whole(Height(position - 1)),
                _ => Label::Block(Height(position)),
            };
            let record = Record { label, bytes: Bytes::from(position.to_string()) };
            let count = disk.append(Position(position), record).expect("it has room");
            disk.synced(count);
            assert!(disk.records.len() <= 50);
        }
        assert_eq!(
            disk.image().map(|(begins, rest)| (begins, rest.len())),
            Ok((Position(990), 10))
        );
        assert_eq!(disk.load(&RecordKey::Block(Height(975))), Ok(Some(Bytes::from("975"))));
        assert_eq!(disk.load(&RecordKey::Block(Height(5))), Ok(None));
    }

    #[test]
    fn false_fsync_loses_durable_records_on_crash() {
        let mut disk = disk(10, 4);
        assert_eq!(disk.crash(Crash { kept_permille: 1_000, lied: 2 }), (6, 2));
        assert_eq!(disk.records.len(), 2);
    }

    #[test]
    fn damaged_journal_is_refused_until_wiped() {
        let mut disk = disk(10, 8);
        let height = Height(1);
        disk.records[4].label = Label::Block(height);
        assert!(disk.image().is_ok());
        assert!(matches!(disk.load(&RecordKey::Block(height)), Ok(Some(_))));
        disk.rot(500);
        assert_eq!(disk.image(), Err(Damaged));
        assert_eq!(disk.load(&RecordKey::Block(height)), Err(Damaged));
        assert_eq!(disk.load(&RecordKey::Block(height.next())), Ok(None));
        disk.wipe();
        assert_eq!(disk.image(), Ok((Position(0), Vec::new())));
        disk.rot(500);
        assert_eq!(disk.image(), Ok((Position(0), Vec::new())), "nothing is durable");
    }

    #[test]
    fn unreadable_disk_fails_loads() {
        let mut disk = disk(3, 3);
        let key = RecordKey::Block(Height(1));
        disk.records[1].label = Label::Block(Height(1));
        disk.unreadable = true;
        assert_eq!(disk.load(&key), Err(Damaged));
    }

    #[test]
    fn full_disk_rejects_appends_and_stale_syncs_are_ignored() {
        let mut disk = disk(3, 2);
        disk.full = true;
        let record = Record { label: Label::Plain, bytes: Bytes::new() };
        assert_eq!(disk.append(Position(3), record), None);
        assert_eq!(disk.synced(2), None);
        assert_eq!(disk.synced(9), None);
    }
}
