//! One node's backups in a target. They rank by height, not by date: clocks can be wrong, and a
//! node that has lost its journal makes recent backups of nothing.

use std::collections::BTreeSet;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::identity::Keypair;

use super::attachment::Attachment;
use super::pairs::Pairs;
use super::renamed::list_with_key;
use super::{Backup, BackupError, Listing, Target, Unusable, Verified, chain, list, name, verify};
use crate::journal::Origin;

/// The seconds by which a backup's date may be ahead of the clock.
const CLOCK_TOLERANCE: u64 = 5 * 60;
const WEEK: u64 = 7 * 24 * 60 * 60;

/// The backups of one key in one network.
#[derive(Debug)]
pub struct Catalog<'a> {
    /// The backups, oldest first.
    pub backups: Vec<Backup>,
    /// The files in the target that cannot be read. They may belong to any node.
    pub unreadable: Vec<BackupError>,
    pub(crate) target: &'a dyn Target,
    /// The current time, in Unix seconds.
    pub(super) now: u64,
    /// The names of the backups that have turned out to be damaged.
    damaged: BTreeSet<String>,
}

/// A chain of backups from which a node can start.
#[derive(Debug)]
pub struct Intact {
    /// The backups, from a full one on.
    pub chain: Vec<Backup>,
    /// The state at their end.
    pub verified: Verified,
}

/// The default backup.
#[derive(Debug)]
pub struct Choice {
    /// The highest intact backup, if any.
    pub intact: Option<Intact>,
    /// The fault of a backup that may be the one that the operator expects. Only an explicit name
    /// should then select another.
    pub obstacle: Option<Unusable>,
    /// The faults of other files.
    pub warnings: Vec<Unusable>,
}

impl<'a> Catalog<'a> {
    /// Lists the backups of `origin` in `target`. `now` is the time in Unix seconds.
    pub fn open(target: &'a dyn Target, origin: Origin, now: u64) -> Result<Self, BackupError> {
        Ok(Self::of(target, list(target)?, origin, now))
    }

    /// Like [`open`](Self::open), but with a `keypair` it also finds backups that were renamed.
    pub(crate) fn open_with_key(
        target: &'a dyn Target,
        origin: Origin,
        keypair: Option<&Keypair>,
        now: u64,
    ) -> Result<Self, BackupError> {
        let listing = keypair.map_or_else(|| list(target), |it| list_with_key(target, it, None))?;
        Ok(Self::of(target, listing, origin, now))
    }

    /// Like [`open`](Self::open), with an existing listing of `target`.
    pub fn of(target: &'a dyn Target, listing: Listing, origin: Origin, now: u64) -> Self {
        let Listing { mut backups, unreadable } = listing;
        backups.retain(|backup| backup.origin == origin);
        Self { backups, unreadable, target, now, damaged: BTreeSet::new() }
    }

    /// Returns the greatest height that any backup claims.
    pub fn height(&self) -> Height {
        self.backups.iter().map(|backup| backup.newest).max().unwrap_or_default()
    }

    /// Returns the most recent backup that is not dated in the future.
    pub fn latest(&self) -> Option<&Backup> {
        self.backups.iter().rfind(|backup| !self.is_future(backup))
    }

    /// Like [`latest`](Self::latest), for the [cumulative](super::pairs) backups.
    pub(super) fn latest_cumulative(&self) -> Option<&Backup> {
        let pairs = Pairs::of(&self.backups);
        self.backups.iter().rfind(|backup| !self.is_future(backup) && pairs.is_cumulative(backup))
    }

    /// Describes a file that needs the operator's attention, if there is one.
    pub fn problem(&self) -> Option<String> {
        if let Some(error) = self.unreadable.first() {
            return Some(format!("{error}; old backups are not pruned until it is removed"));
        }
        if let Some(name) = self.cut_off() {
            return Some(format!(
                "{name} cannot be restored, because older backups were deleted. If a job or a \
                 bucket's lifecycle rule deletes backups by age, remove it: the node prunes them \
                 itself. This warning ends a week after the next backup"
            ));
        }
        let name = &self.backups.iter().find(|backup| self.is_future(backup))?.name;
        Some(format!(
            "{name} is dated in the future; if the clock is correct, make a new backup, and then \
             remove that one"
        ))
    }

    /// Returns the name of a pair whose predecessor is gone, which pruning never causes. It still
    /// does for a week after the node has backed up those blocks again.
    fn cut_off(&self) -> Option<&str> {
        let pairs = Pairs::of(&self.backups);
        let is_cut_off = |pair: &&Backup| {
            let replaces = |new: &&Backup| new.created > pair.created && new.after < pair.after;
            pair.after > Height(0)
                && !self.is_future(pair)
                && pairs.contains(pair)
                && !self.backups.iter().any(|base| pair.extends(base))
                && (self.backups.iter().find(replaces))
                    .is_none_or(|new| self.now < new.created.saturating_add(WEEK))
        };
        self.backups.iter().find(is_cut_off).map(|pair| pair.name.as_str())
    }

    /// Verifies `last`, or its copy if it cannot be read, and the backups that it needs.
    pub fn verify(&mut self, last: &Backup, keypair: &Keypair) -> Result<Intact, Unusable> {
        let target = self.target;
        let (chain, verified) = self.read(last, |chain| verify((target, chain), keypair))?;
        Ok(Intact { chain, verified })
    }

    /// Finds the highest backup that verifies.
    pub fn choose(mut self, keypair: &Keypair) -> Result<Choice, Unusable> {
        let mut choice = Choice { intact: None, obstacle: None, warnings: Vec::new() };
        let mut skipped = Vec::new();
        let mut chosen = None;
        for backup in self.ranked() {
            match self.verify(&backup, keypair) {
                Ok(intact) => {
                    let last = intact.chain.last().unwrap_or(&backup);
                    let attachment = Attachment::read(self.target, last, keypair);
                    choice.warnings.extend(attachment.err().map(Into::into));
                    choice.intact = Some(intact);
                    chosen = Some(backup);
                    break;
                }
                Err(error) if error.is_permanent() => skipped.push((backup, error)),
                Err(error) => return Err(error),
            }
        }
        // An intact backup from after the damaged one shows that the node has moved on.
        let created = chosen.as_ref().filter(|backup| !self.is_future(backup));
        let created = created.map(|backup| backup.created);
        let height = chosen.as_ref().map(|backup| backup.newest);
        let unreadable = self.unreadable.into_iter();
        let unreadable = unreadable.map(|error| (claimed_height(&error) > height, error.into()));
        let skipped = skipped.into_iter().map(|(backup, error)| {
            let is_copy = chosen.as_ref().is_some_and(|chosen| chosen.is_same_as(&backup));
            (!is_copy && (Some(backup.created) >= created || height == Some(Height(0))), error)
        });
        for (is_obstacle, error) in unreadable.chain(skipped) {
            if is_obstacle && choice.obstacle.is_none() {
                choice.obstacle = Some(error);
            } else if !matches!(error, Unusable::Backup(BackupError::Missing { .. })) {
                choice.warnings.push(error);
            }
        }
        Ok(choice)
    }

    /// Returns the backups, best first.
    pub(crate) fn ranked(&self) -> Vec<Backup> {
        let mut ranked = self.backups.clone();
        ranked.sort_by_key(|backup| self.rank(backup));
        ranked.reverse();
        ranked
    }

    pub(super) fn rank(&self, backup: &Backup) -> impl Ord + use<> {
        (backup.newest, !self.is_future(backup), backup.created, backup.after == Height(0))
    }

    pub(super) const fn is_future(&self, backup: &Backup) -> bool {
        backup.created > self.now.saturating_add(CLOCK_TOLERANCE)
    }

    /// Calls `read` with the chains that end in `last` until one has no damaged file. A file that
    /// cannot be read is replaced only by its copy, and fails the search unless that succeeds.
    pub(super) fn read<T>(
        &mut self,
        last: &Backup,
        mut read: impl FnMut(&[Backup]) -> Result<T, Unusable>,
    ) -> Result<(Vec<Backup>, T), Unusable> {
        let mut last = last.clone();
        let mut usable = self.backups.clone();
        let mut damage = None;
        let mut unreadable = None;
        let failure = loop {
            usable.retain(|backup| !self.damaged.contains(&backup.name));
            let chain = match chain(&usable, &last) {
                Ok(chain) => chain,
                Err(missing) => break damage.unwrap_or(missing.into()),
            };
            let error = match read(&chain) {
                Ok(result) => return Ok((chain, result)),
                Err(error) => error,
            };
            if let Unusable::Backup(BackupError::Io { place, .. }) = &error
                && let Some(file) = chain.iter().find(|file| place.ends_with(&file.name))
                && let Some(copy) =
                    usable.iter().find(|copy| *copy != file && copy.is_same_as(file))
            {
                if *file == last {
                    last = copy.clone();
                }
                usable.retain(|backup| backup != file);
                unreadable = Some(error);
                continue;
            }
            match error.culprit() {
                Some(name) if self.damaged.insert(name.to_owned()) && name != last.name => {}
                Some(_) | None => break error,
            }
            damage = Some(error);
        };
        Err(unreadable.unwrap_or(failure))
    }
}

/// Returns the height in the name of an unreadable backup.
pub(crate) fn claimed_height(error: &BackupError) -> Option<Height> {
    match error {
        BackupError::Io { place: name, .. }
        | BackupError::NotBackup { name }
        | BackupError::Foreign { name, .. }
        | BackupError::Damaged { name, .. }
        | BackupError::Missing { name, .. } => name::newest(name),
        BackupError::Journal(_) | BackupError::Exists { .. } => None,
    }
}
