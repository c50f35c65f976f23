//! Decides which backup has the game as it was played last.
//!
//! After a return to an earlier state, a target has two branches of the chain, and the abandoned one
//! may be higher. A node that has lost its journal makes recent backups of old blocks. So neither
//! heights nor dates decide alone: the most recent backup wins, unless a higher one continues it.

use std::cmp::Ordering;
use std::rc::Rc;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::{Label, Record};
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::time::BlockTime;

use super::name::Tag;
use super::{Backup, Branch, Catalog, Records, Unusable, chain};
use crate::journal::{Tip, tips};

/// A backup with the other files of its target.
#[derive(Clone, Copy)]
pub(crate) struct Candidate<'a, 'b> {
    pub(crate) catalog: &'b Catalog<'a>,
    pub(crate) backup: &'b Backup,
}

/// The final blocks in one file.
#[derive(Debug, Default)]
pub(super) struct Blocks {
    /// Each sequence without a gap: the height of its first block, and the tags from there on.
    pub(super) runs: Vec<(Height, Vec<Tag>)>,
    /// The time of the last one, which may be that of the snapshot.
    time: Option<BlockTime>,
    /// Whether the file could be read to its end.
    pub(super) is_intact: bool,
}

/// The blocks of the files that were read, by name.
pub(super) type BlockCache = SortedMap<String, Rc<Blocks>>;

impl Catalog<'_> {
    /// Returns the one of `backups`, oldest first, that was played last.
    pub(crate) fn best<'b>(&self, backups: &'b [Backup], keypair: &Keypair) -> Option<&'b Backup> {
        let mut best = self.latest_of(backups)?;
        // A later backup that cannot be used still shows where the game has gone.
        let later = self.latest().filter(|latest| latest.newest > best.newest);
        let is_left = |backup: &Backup| {
            later.is_some_and(|later| {
                backup.newest < later.newest && backup.branch() != later.branch()
                    || self.forks(later, backup, keypair)
            })
        };
        for backup in backups.iter().rev() {
            if backup.newest > best.newest && !self.forks(best, backup, keypair) && !is_left(backup)
            {
                best = backup;
            }
        }
        Some(best)
    }

    /// Returns the height of the branch that was played last.
    pub(crate) fn played_height(&self, keypair: &Keypair) -> Height {
        self.best(&self.backups, keypair).map(|best| best.newest).unwrap_or_default()
    }

    /// Fails if another branch may have been played after that of `chosen`.
    pub(crate) fn confirm(&self, chosen: &Backup, keypair: &Keypair) -> Result<(), Unusable> {
        let may_be_later = |other: &&Backup| match other.serial().cmp(&chosen.serial()) {
            Ordering::Less => other.created > chosen.created && !self.is_future(other),
            Ordering::Equal => self.are_dates_unusable(chosen, other),
            // It could not be restored.
            Ordering::Greater => false,
        };
        let rivals = self.backups.iter().rev().filter(may_be_later);
        let mut rivals = rivals.filter(|other| self.forks(chosen, other, keypair));
        let candidate = |backup| Candidate { catalog: self, backup };
        rivals.next().map_or(Ok(()), |rival| Err(candidate(chosen).undecided(candidate(rival))))
    }

    fn are_dates_unusable(&self, one: &Backup, other: &Backup) -> bool {
        one.created == other.created || self.is_future(one) || self.is_future(other)
    }

    fn forks(&self, one: &Backup, other: &Backup, keypair: &Keypair) -> bool {
        let candidate = |backup| Candidate { catalog: self, backup };
        candidate(one).forks(candidate(other), keypair)
    }

    /// Reads the blocks of `file`, as far as it can be read.
    pub(super) fn blocks(&self, file: &Backup, keypair: &Keypair) -> Rc<Blocks> {
        let read = || {
            let mut records = Records::of_file(self.target, file, keypair);
            let mut blocks = Blocks::default();
            let mut snapshot = None;
            let is_block = |record: &Record| {
                if matches!(record.label, Label::Base { .. }) {
                    snapshot = Tip::of_checkpoint(record);
                }
                matches!(record.label, Label::Block(_))
            };
            tips(records.by_ref().filter(is_block)).for_each(|tip| blocks.push(tip));
            let last = snapshot.filter(|tip| tip.height == file.newest);
            let time = blocks.time.or(last.map(|tip| tip.time));
            Rc::new(Blocks { is_intact: records.finish().is_ok(), time, ..blocks })
        };
        self.blocks.borrow_mut().entry(file.name.clone()).or_insert_with(read).clone()
    }
}

impl Candidate<'_, '_> {
    /// Returns whether the two are on different branches.
    pub(crate) fn forks(self, other: Self, keypair: &Keypair) -> bool {
        let (lower, higher) =
            if self.backup.newest <= other.backup.newest { (self, other) } else { (other, self) };
        let height = lower.backup.newest;
        if height == Height(0) {
            return false;
        }
        match lower.block(height, keypair).zip(higher.block(height, keypair)) {
            Some((one, other)) => one != other,
            // Block times never decrease along a chain.
            None => lower.time(keypair).zip(higher.time(keypair)).is_some_and(|(a, b)| a > b),
        }
    }

    /// Returns whether it was played after `other`, which is of another branch and another target.
    pub(crate) fn is_later(self, other: Self) -> Result<bool, Unusable> {
        if self.catalog.are_dates_unusable(self.backup, other.backup) {
            return Err(self.undecided(other));
        }
        Ok(self.backup.created > other.backup.created)
    }

    fn branch(self) -> Branch {
        Branch { place: self.catalog.target.place(), backup: self.backup.clone() }
    }

    fn undecided(self, other: Self) -> Unusable {
        Unusable::Undecided(Box::new([self.branch(), other.branch()]))
    }

    /// Returns the block at `height` of its chain, if a file shows it.
    fn block(self, height: Height, keypair: &Keypair) -> Option<Tag> {
        let in_file = |file: &Backup| match file.tags {
            Some(tags) if height == file.newest => Some(tags.tip),
            Some(tags) if height == file.after => Some(tags.base),
            Some(_) | None => self.catalog.blocks(file, keypair).get(height),
        };
        if height >= self.backup.after {
            return in_file(self.backup).or_else(|| self.earlier_block(height, in_file));
        }
        self.earlier_block(height, in_file)
    }

    fn earlier_block(self, height: Height, read: impl Fn(&Backup) -> Option<Tag>) -> Option<Tag> {
        let chain = self.chain();
        // A file may continue on another branch, beyond the block at which the next one begins.
        let mut spans = chain.windows(2).map(|pair| (&pair[0], pair[0].newest.min(pair[1].after)));
        spans.rfind(|(file, end)| (file.after..=*end).contains(&height)).and_then(|it| read(it.0))
    }

    fn time(self, keypair: &Keypair) -> Option<BlockTime> {
        let chain = self.chain();
        let last = chain.iter().rfind(|file| file.after < file.newest || file.stands_alone())?;
        self.catalog.blocks(last, keypair).time.filter(|_| last.newest == self.backup.newest)
    }

    fn chain(self) -> Vec<Backup> {
        chain(&self.catalog.files().cloned().collect::<Vec<_>>(), self.backup)
    }
}

impl Blocks {
    fn push(&mut self, tip: Tip) {
        match self.runs.last_mut() {
            Some((first, tags)) if first.0 + tags.len() as u64 == tip.height.0 => {
                tags.push(tip.hash.into());
            }
            Some(_) | None => self.runs.push((tip.height, vec![tip.hash.into()])),
        }
        self.time = Some(tip.time);
    }

    pub(super) fn get(&self, height: Height) -> Option<Tag> {
        self.run_up_to(height).map(|(_, tag)| tag)
    }

    /// Returns the block at `height`, and the first height of the run that has it.
    pub(super) fn run_up_to(&self, height: Height) -> Option<(Height, Tag)> {
        self.runs.iter().find_map(|(first, tags)| {
            Some((*first, *tags.get(usize::try_from(height.0.checked_sub(first.0)?).ok()?)?))
        })
    }
}
