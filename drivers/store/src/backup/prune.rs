//! Deletes old backups. Age only makes a backup a candidate: it is deleted once the files that stay
//! have been read, and have all its blocks. Otherwise it becomes a history file, without its secrets.
//!
//! No reading of the clock counts for more than a quarter of the retention period, so a clock that
//! is wrong cannot expire everything.

use std::cmp::Reverse;

use bitcraps_protocol::block::{BlockHash, Height};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::event::Record;
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::journal::Entry;

use super::attachment::Attached;
use super::name::{Stamp, Tag};
use super::write::{Output, new_branch};
use super::{Backup, BackupError, Catalog, HISTORY_EXTENSION, Records, chain, check};

/// The number of recent backups that are never thinned out: two days at five minutes.
const DENSE_BACKUPS: usize = if cfg!(test) { 30 } else { 600 };
const HOUR: u64 = 60 * 60;

/// What a target keeps.
#[derive(Clone, Copy, Debug)]
pub struct Retention {
    /// The age up to which backups stay.
    pub seconds: u64,
    /// The number of blocks that the node keeps, if it prunes its journal.
    pub blocks: Option<u64>,
}

/// The plan to prune one node's files.
#[derive(Debug, Default)]
pub struct Pruning {
    /// The files whose blocks others have, in the order of their deletion.
    pub removed: Vec<Backup>,
    /// The expired backups that become history files, because they have blocks that no other has.
    pub converted: Vec<Backup>,
    /// The number of backups that stay although their dates have expired.
    pub spared: usize,
    /// The names of the files that lead to the best backup.
    main_chain: SortedSet<String>,
}

impl Retention {
    /// Returns whether the block at `height` is no longer wanted at the time of the backup `last`.
    pub(super) fn drops(self, height: Height, last: &Backup) -> bool {
        self.blocks.is_some_and(|blocks| height.0.saturating_add(blocks) <= last.newest.0)
    }
}

impl Catalog<'_> {
    /// Plans to prune. It changes nothing. Without `keypair`, it goes by names and checksums, and
    /// leaves whatever those do not settle. It fails if the best backup cannot be read now.
    pub fn plan_pruning(
        &self,
        retention: Retention,
        keypair: Option<&Keypair>,
    ) -> Result<Pruning, BackupError> {
        let oldest = self.now.saturating_sub(retention.seconds);
        let spared = self.backups.iter().filter(|backup| backup.created < oldest).count();
        let mut plan = Pruning { spared, ..Pruning::default() };
        let Some(best) = self.best_whole(keypair)? else { return Ok(plan) };
        let mut staying: Vec<_> = self.files().cloned().collect();
        plan.main_chain.extend(chain(&staying, &best).into_iter().map(|file| file.name));
        let mut candidates = self.expired(retention.seconds, &best);
        candidates.extend(self.history.iter().cloned());
        // A file is judged before those that may cover it.
        candidates.sort_by_key(|it| (it.is_history(), it.newest, Reverse(it.after), it.recency()));
        let mut intact = SortedSet::new();
        for file in candidates {
            let is_covered = match keypair {
                Some(keypair) => self.is_covered(&file, &staying, keypair),
                None => staying.iter().filter(|other| other.contains(&file)).any(|other| {
                    intact.contains(&other.name)
                        || check(self.target, other, None).is_ok()
                            && intact.insert(other.name.clone())
                }),
            };
            let is_readable = |key| !file.is_history() && self.blocks(&file, key).is_intact;
            if is_covered || retention.drops(file.newest, &best) {
                staying.retain(|other| *other != file);
                plan.removed.push(file);
            } else if keypair.is_some_and(is_readable) {
                plan.converted.push(file);
            }
        }
        let leaving = plan.removed.iter().chain(&plan.converted);
        plan.spared -= leaving.filter(|it| !it.is_history() && it.created < oldest).count();
        Ok(plan)
    }

    /// Carries out `plan`, which was made with `keypair`. It goes on after an error, and returns the
    /// first one.
    pub fn prune(&self, plan: &Pruning, keypair: Option<&Keypair>) -> Result<(), BackupError> {
        let convert = |(backup, keypair): (&Backup, _)| {
            // The blocks of an abandoned branch must not pass for the history of another.
            let is_known = backup.stands_alone() || plan.main_chain.contains(&backup.name);
            let branch = if is_known { backup.branch() } else { new_branch()? };
            self.convert(backup, Stamp { branch, ..backup.stamp().unwrap_or_default() }, keypair)?;
            self.target.remove(&backup.name)
        };
        let removed = plan.removed.iter().map(|file| self.target.remove(&file.name));
        let converted = plan.converted.iter().zip(keypair.into_iter().cycle()).map(convert);
        removed.chain(converted).fold(Ok(()), Result::and)
    }

    /// Returns the best backup that is intact, stands alone and has its files.
    fn best_whole(&self, keypair: Option<&Keypair>) -> Result<Option<Backup>, BackupError> {
        let mut remaining = self.backups.clone();
        if keypair.is_none() {
            remaining.sort_by_key(|backup| backup.newest);
        }
        while let Some(backup) = match keypair {
            Some(keypair) => self.take_best(&mut remaining, keypair),
            None => remaining.pop(),
        } {
            if !backup.stands_alone() {
                continue;
            }
            match check(self.target, &backup, keypair) {
                Err(error) if error.is_damage() => continue,
                result => result?,
            }
            if !matches!(Attached::of(self.target, &backup, keypair), Attached::Missing) {
                return Ok(Some(backup));
            }
        }
        Ok(None)
    }

    /// Returns the backups that are past `seconds` or thinned out, except for the `best` and the latest.
    fn expired(&self, seconds: u64, best: &Backup) -> Vec<Backup> {
        let (mut later, mut age) = (self.now, 0_i128);
        let (seconds, longest) = (i128::from(seconds), i128::from(seconds / 4));
        let mut expired = Vec::new();
        let mut has_earlier_release = false;
        for (index, backup) in self.backups.iter().rev().enumerate() {
            // A clock that jumps back and forth adds nothing.
            age += (i128::from(later) - i128::from(backup.created)).clamp(-longest, longest);
            let is_thinned = index >= DENSE_BACKUPS
                && backup.stamp().is_some_and(|stamp| stamp.is_scheduled)
                && backup.created / HOUR == later / HOUR;
            later = backup.created;
            // The operator has chosen another name in order to keep the file.
            let is_renamed = !super::name::is_original(&backup.name);
            if (age > seconds || seconds == 0 || is_thinned) && index > 0 && backup != best {
                expired.extend((!is_renamed).then(|| backup.clone()));
            } else {
                has_earlier_release |= backup.stamp().is_none() && !is_renamed;
            }
        }
        // Those depend on each other, so they all go when the last one expires.
        expired.retain(|backup| backup.stamp().is_some() || !has_earlier_release);
        expired
    }

    /// Returns whether intact files among `others` have all blocks of `file`.
    fn is_covered(&self, file: &Backup, others: &[Backup], keypair: &Keypair) -> bool {
        // Only history outlasts history, and one long file replaces several short ones.
        let mut others: Vec<_> = others.iter().filter(|other| *other != file).collect();
        others.retain(|other| !file.is_history() || other.contains(file));
        others.sort_by_key(|other| (!other.is_history(), Reverse(other.newest)));
        let is_run_covered = |first: Height, mut last: (Height, Tag)| {
            while last.0 >= first {
                let (height, tag) = last;
                let mut around =
                    others.iter().filter(|it| it.after < height && height <= it.newest);
                let found = around.find_map(|other| {
                    let blocks = self.blocks(other, keypair);
                    let (start, own) = blocks.run_up_to(height)?;
                    (blocks.is_intact && own == tag).then_some((start, other))
                });
                last = match found {
                    Some((start, _)) if start <= first => return true,
                    Some((start, other)) if start == other.after.next() => match other.tags {
                        Some(tags) => (other.after, tags.base),
                        None => return false,
                    },
                    Some(_) | None => return false,
                };
            }
            true
        };
        match file.tags {
            Some(tags) if tags.stamp.is_some_and(|stamp| !stamp.has_gaps) => {
                is_run_covered(file.after.next(), (file.newest, tags.tip))
            }
            // Blocks beyond damage are lost anyway, but a file that cannot be read may have any.
            Some(_) | None => {
                let blocks = self.blocks(file, keypair);
                let is_damaged =
                    || check(self.target, file, Some(keypair)).is_err_and(|it| it.is_damage());
                (blocks.is_intact || is_damaged())
                    && blocks.runs.iter().all(|(first, tags)| {
                        let height = Height(first.0 + tags.len() as u64 - 1);
                        tags.last().is_none_or(|tag| is_run_covered(*first, (height, *tag)))
                    })
            }
        }
    }

    /// Stores the blocks of `backup` as a history file.
    fn convert(&self, backup: &Backup, stamp: Stamp, keypair: &Keypair) -> Result<(), BackupError> {
        let Self { target, origin, .. } = *self;
        let mut records = Records::of_file(target, backup, keypair);
        let genesis = &records.genesis()?;
        let output = Output { target, genesis, keypair, origin, created: backup.created };
        let mut records = records.peekable();
        let base = match backup.tags {
            Some(tags) => tags.base,
            None => records.peek().and_then(parent_of).unwrap_or(origin.network).into(),
        };
        let mut draft = output.begin((backup.after, base), None)?;
        records.try_for_each(|record| draft.push(record))?;
        // The iteration hides its error, which must not cost the last blocks.
        if draft.newest < backup.newest {
            check(target, backup, Some(keypair))?;
            return Err(BackupError::Damaged {
                name: backup.name.clone(),
                what: "it is incomplete",
            });
        }
        draft.commit(stamp, HISTORY_EXTENSION).map(drop)
    }
}

/// Returns the hash of the block before the one in `record`.
fn parent_of(record: &Record) -> Option<BlockHash> {
    let Entry::Decided(decided) = Entry::from_bytes(&record.bytes).ok()? else { return None };
    Some(decided.block.header.parent.hash)
}

impl Backup {
    /// Returns whether the names show that it has all blocks of `other`, and stays as long.
    fn contains(&self, other: &Self) -> bool {
        let stamps = self.stamp().zip(other.stamp());
        self != other
            && (self.is_history() || !other.is_history())
            && stamps.is_some_and(|(own, other)| own.branch == other.branch && !own.has_gaps)
            && self.after <= other.after
            && other.newest <= self.newest
    }
}
