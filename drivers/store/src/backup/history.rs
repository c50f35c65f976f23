//! Stores the blocks before a backup's snapshot in history files, each without a gap.
//!
//! A new snapshot adds one short file. Once the short files have [`FILE_BLOCKS`] together, they are
//! written again as one, and pruning removes them. A file that is missing or damaged is written again
//! for as long as the journal has its blocks.

use std::cmp::Reverse;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::Label;

use super::create::Durable;
use super::write::Output;
use super::{
    Backup, BackupError, Catalog, HISTORY_EXTENSION, Retention, Subject, chain, check, gaps,
};
use crate::journal::{JournalError, Salvage};

/// The blocks after which a file ends at the next snapshot: about 11 MB on an idle network.
pub(crate) const FILE_BLOCKS: u64 = if cfg!(test) { 24 } else { 16 * 1024 };
/// The number of files that one inspection reads.
const INSPECTED_FILES: usize = 8;

/// Writes the history of one backup.
struct Archiver<'a, 'b> {
    catalog: &'b mut Catalog<'a>,
    output: Output<'b>,
    journal: Durable,
    last: &'b Backup,
    progress: Progress,
}

/// The result of adding history.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// The number of files that could still have been written.
    pub(super) budget: usize,
    /// The last block before damage in the journal, if that has kept blocks out of the history.
    damaged_after: Option<Height>,
}

impl Subject<'_> {
    /// Adds the blocks before `last` that the history lacks. Returns a warning if the journal is
    /// damaged there.
    pub fn add_history(
        &self,
        catalog: &mut Catalog<'_>,
        last: &Backup,
        retention: Retention,
    ) -> Result<Option<String>, BackupError> {
        Ok(self.add_some_history(catalog, last, retention, usize::MAX)?.problem())
    }

    /// Like [`add_history`](Self::add_history), with at most `budget` new files.
    pub(super) fn add_some_history(
        &self,
        catalog: &mut Catalog<'_>,
        last: &Backup,
        retention: Retention,
        budget: usize,
    ) -> Result<Progress, BackupError> {
        let progress = Progress { budget, damaged_after: None };
        let is_wanted = |(_, end): &(Height, Height)| !retention.drops(*end, last);
        let lacking = gaps(&chain(&catalog.history, last));
        if !last.stands_alone() || !lacking.iter().any(is_wanted) {
            return Ok(progress);
        }
        let journal = Durable::open(self.data_dir, self.origin())?;
        if !journal.has_last_block(last)? {
            return Ok(progress);
        }
        let genesis = self.genesis.encode();
        let output = self.output(catalog, &genesis);
        let mut archiver = Archiver { catalog, output, journal, last, progress };
        for (after, end) in lacking.into_iter().rev().filter(is_wanted) {
            let after = archiver.start_of_gap(after, end)?;
            archiver.fill(after, end)?;
        }
        if archiver.progress.damaged_after.is_some() {
            // An earlier backup may have the damaged blocks, and the journal those that follow them.
            let files: Vec<_> = archiver.catalog.files().cloned().collect();
            for (after, end) in gaps(&chain(&files, last)).into_iter().filter(is_wanted) {
                archiver.fill(after, end)?;
            }
        }
        Ok(archiver.progress)
    }

    /// Reads a few of the history files of `last`, other ones each day, and replaces those that are
    /// damaged. One that cannot be read may have been archived, and is left alone.
    pub(super) fn inspect_history(
        &self,
        catalog: &mut Catalog<'_>,
        last: &Backup,
        retention: Retention,
    ) -> Result<(), BackupError> {
        let mut files = chain(&catalog.history, last);
        files.pop();
        let first = (catalog.now / (24 * 60 * 60)) as usize * INSPECTED_FILES;
        let turn = files.iter().cycle().skip(first.checked_rem(files.len()).unwrap_or(0));
        for file in turn.take(INSPECTED_FILES.min(files.len())) {
            let Err(error) = check(catalog.target, file, None) else { continue };
            if !error.is_damage() {
                continue;
            }
            tracing::warn!(%error, "backing up its blocks again; check the target's disk");
            catalog.history.retain(|other| other != file);
            self.add_history(catalog, last, retention)?;
            let overlaps = |(after, end): &(_, _)| file.after < *end && *after < file.newest;
            if !gaps(&chain(&catalog.history, last)).iter().any(overlaps) {
                catalog.target.remove(&file.name)?;
            }
        }
        Ok(())
    }
}

impl Archiver<'_, '_> {
    /// Returns the block after which the files for the gap from `after` to `end` begin.
    fn start_of_gap(&self, after: Height, end: Height) -> Result<Height, JournalError> {
        // After a restore, names do not show that the earlier files are of this branch.
        let mut inside: Vec<_> = self.catalog.history.iter().collect();
        inside.retain(|file| after < file.newest && file.newest < end);
        inside.sort_by_key(|file| Reverse(file.newest));
        for file in inside {
            if self.journal.has_last_block(file)? {
                return Ok(file.newest);
            }
        }
        if self.journal.block(after.next())?.is_none() {
            return Ok(after);
        }
        let mut start = after;
        for file in chain(&self.catalog.history, self.last).iter().rev().skip(1) {
            let is_short = file.newest.0 - file.after.0 < FILE_BLOCKS;
            if end != self.last.after || file.newest != start || !is_short {
                break;
            }
            if file.branch() != self.last.branch() {
                break;
            }
            start = file.after;
            if end.0 - start.0 >= FILE_BLOCKS {
                return Ok(start);
            }
        }
        Ok(after)
    }

    /// Stores those blocks above `after`, up to `end`, that the journal has.
    fn fill(&mut self, mut after: Height, end: Height) -> Result<(), BackupError> {
        while after < end
            && self.progress.budget > 0
            && let Some(mut records) = self.records_after(after)?
        {
            let base = records.base();
            let mut next = None;
            if base.height < end {
                let mut draft = self.output.begin(base.tagged(), None)?;
                while draft.newest < end
                    && let Some(record) = records.next()
                {
                    let is_long = draft.newest.0 - base.height.0 >= FILE_BLOCKS;
                    if let Label::Base { height, .. } = record.label
                        && (is_long || draft.is_cut_off(&record))
                    {
                        next = Some(height);
                        break;
                    }
                    draft.push(record)?;
                }
                // Damage cuts a join short. Copies of its parts would use up every run's budget.
                let is_new = !self.catalog.history.iter().any(|file| draft.repeats(file));
                if draft.newest > base.height && is_new {
                    let stamp = self.last.stamp().unwrap_or_default();
                    self.catalog.history.push(draft.commit(stamp, HISTORY_EXTENSION)?);
                    self.progress.budget -= 1;
                }
            }
            let damage = records.damaged_after.filter(|height| *height < end);
            self.progress.damaged_after = self.progress.damaged_after.or(damage);
            records.finish()?;
            after = next.unwrap_or(end);
        }
        Ok(())
    }

    /// Reads the journal after the block at `height`, with its snapshot if it has one. Without that
    /// block, the records begin at the next snapshot.
    fn records_after(&self, height: Height) -> Result<Option<Salvage>, JournalError> {
        let mut snapshot = match height {
            Height(0) => None,
            height => Salvage::from_snapshot(height, self.journal.scanner()?)?,
        };
        if snapshot.as_mut().is_some_and(|records| records.base().height == height) {
            return Ok(snapshot);
        }
        match self.journal.block(height)? {
            Some(tip) => Ok(Some(Salvage::after(tip, self.journal.scanner()?))),
            None => Ok(snapshot),
        }
    }
}

impl Progress {
    pub(super) fn problem(&self) -> Option<String> {
        Some(format!(
            "the journal is damaged after block {}, so the backups may lack some old blocks; no chips \
             are affected. Stop the node, and run `bitcraps store check`",
            self.damaged_after?
        ))
    }
}
