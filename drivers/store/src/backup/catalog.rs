//! One node's files in a target.

use std::cell::RefCell;
use std::path::Path;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::identity::Keypair;

use super::attachment::{Attachment, NETWORK_KEYS};
use super::branches::BlockCache;
use super::name::{Tag, Tags};
use super::read::OTHER_BRANCH;
use super::renamed::list_with_key;
use super::{
    Backup, BackupError, Listing, Target, Unusable, Verified, chain, check, list, name, verify,
};
use crate::journal::Origin;

/// The seconds by which a backup's date may be ahead of the clock.
const CLOCK_TOLERANCE: u64 = 5 * 60;

/// The backups of one key in one network.
#[derive(Debug)]
pub struct Catalog<'a> {
    /// The backups, oldest first.
    pub backups: Vec<Backup>,
    /// The history files.
    pub history: Vec<Backup>,
    /// The files that cannot be read, and whose names do not show their node.
    pub unreadable: Vec<BackupError>,
    /// The errors of those backups and history files that are known only by their names.
    faulty: Vec<BackupError>,
    pub(crate) target: &'a dyn Target,
    pub(super) origin: Origin,
    /// The current time, in Unix seconds.
    pub(super) now: u64,
    /// The names of the files that have turned out to be damaged.
    damaged: SortedSet<String>,
    pub(super) blocks: RefCell<BlockCache>,
}

/// A chain of files from which a node can start.
#[derive(Debug)]
pub struct Intact {
    /// The files, with the backup last.
    pub chain: Vec<Backup>,
    /// The state at their end.
    pub verified: Verified,
    /// The faults of the files that it does without.
    pub skipped: Vec<BackupError>,
}

/// The default backup.
#[derive(Debug)]
pub struct Choice {
    /// The last intact backup of the branch that was played last, if any.
    pub intact: Option<Intact>,
    /// The fault of a backup that may be the one that the operator expects. Only an explicit name
    /// should then select another.
    pub obstacle: Option<Unusable>,
    /// The faults of other files.
    pub warnings: Vec<Unusable>,
}

impl<'a> Catalog<'a> {
    /// Lists the files of `origin` in `target`. `now` is the time in Unix seconds.
    pub fn open(target: &'a dyn Target, origin: Origin, now: u64) -> Result<Self, BackupError> {
        Ok(Self::of(target, list(target)?, origin, now))
    }

    /// Like [`open`](Self::open), but from the names alone, which is enough to add a backup. It omits
    /// the backups of releases up to 0.8.0, unless there are no others.
    pub fn of_names(target: &'a dyn Target, origin: Origin, now: u64) -> Result<Self, BackupError> {
        let (names, owner) = (target.list_names()?, Tag::of_origin(origin));
        let own = names.iter().filter_map(|name| Backup::of_name(name, origin, owner));
        let listing: Listing = own.map(Ok).collect();
        if listing.backups.is_empty() {
            return Self::open(target, origin, now);
        }
        Ok(Self::of(target, listing, origin, now))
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
        let Listing { mut backups, mut history, mut unreadable } = listing;
        backups.retain(|backup| backup.origin == origin);
        history.retain(|file| file.origin == origin);
        let owner = Tag::of_origin(origin);
        let own_file = |error: &BackupError| {
            Backup::of_name(Path::new(error.file()?).file_name()?.to_str()?, origin, owner)
        };
        let faulty: Vec<_> = unreadable.extract_if(.., |error| own_file(error).is_some()).collect();
        unreadable
            .retain(|error| error.file().and_then(Tags::of).is_none_or(|it| it.stamp.is_none()));
        let files = backups.into_iter().chain(history).chain(faulty.iter().filter_map(own_file));
        let Listing { backups, history, .. } = files.map(Ok).collect();
        let (damaged, blocks) = Default::default();
        Self { backups, history, unreadable, faulty, target, origin, now, damaged, blocks }
    }

    /// Returns the history files and the backups.
    pub fn files(&self) -> impl Iterator<Item = &Backup> {
        self.history.iter().chain(&self.backups)
    }

    /// Returns the greatest height that any backup claims.
    pub fn height(&self) -> Height {
        self.backups.iter().map(|backup| backup.newest).max().unwrap_or_default()
    }

    /// Returns the backup that was written last.
    pub fn latest(&self) -> Option<&Backup> {
        self.latest_of(&self.backups)
    }

    pub(super) fn latest_of<'b>(&self, backups: &'b [Backup]) -> Option<&'b Backup> {
        let is_credible = |backup: &&Backup| backup.serial() > 0 || !self.is_future(backup);
        backups.iter().rfind(is_credible).or(backups.last())
    }

    /// Returns whether the latest backup with files has a private network's keys.
    pub fn is_private(&self, keypair: &Keypair) -> bool {
        let read = |backup| Attachment::read(self.target, backup, keypair).ok().flatten();
        self.backups.iter().rev().find_map(read).is_some_and(|it| it.get(NETWORK_KEYS).is_some())
    }

    /// Describes a file that needs the operator's attention, if there is one. It reads the latest
    /// backup.
    pub fn problem(&self) -> Option<String> {
        // A renamed file, such as a copy that a sync tool has made, does no harm.
        let is_original = |error: &&BackupError| error.file().is_some_and(name::is_original);
        if let Some(error) = self.faulty.iter().chain(&self.unreadable).find(is_original) {
            return Some(format!("{error}; check the disk, and move the file out of the target"));
        }
        let latest = self.latest().filter(|latest| latest.stands_alone())?;
        let error = check(self.target, latest, None).err()?;
        Some(format!("{error}; check the disk, and run `bitcraps backup create`"))
    }

    /// Verifies `last`, with those files of its earlier blocks that can be read.
    pub fn verify(&mut self, last: &Backup, keypair: &Keypair) -> Result<Intact, Unusable> {
        let mut last = last.clone();
        let mut usable: Vec<_> = self.files().cloned().collect();
        usable.retain(|file| !self.damaged.contains(&file.name));
        let mut skipped = Vec::new();
        loop {
            let chain = chain(&usable, &last);
            let error = match verify((self.target, &chain), keypair) {
                Ok(verified) => return Ok(Intact { chain, verified, skipped }),
                Err(Unusable::Backup(missing @ BackupError::Missing { .. })) => {
                    // The cause is more useful, and a file that cannot be read may come back.
                    skipped.sort_by_key(BackupError::is_damage);
                    return Err(skipped.into_iter().next().unwrap_or(missing).into());
                }
                Err(Unusable::Backup(error)) => error,
                Err(Unusable::Refused { .. }) if chain.len() > 1 && last.stands_alone() => {
                    usable.clear();
                    continue;
                }
                Err(error) => return Err(error),
            };
            let is_culprit =
                |file: &&Backup| error.file().is_some_and(|it| it.ends_with(&file.name));
            let Some(culprit) = chain.iter().find(is_culprit) else { return Err(error.into()) };
            usable.retain(|file| file != culprit);
            if matches!(error, BackupError::Damaged { what: OTHER_BRANCH, .. }) {
                continue;
            }
            if error.is_damage() {
                self.damaged.insert(culprit.name.clone());
            } else if *culprit != last {
                // A target that has gone would otherwise fail once for every file.
                self.target.open(&last.name)?;
            }
            if *culprit == last {
                let Some(twin) = usable.iter().find(|file| file.is_twin_of(&last)) else {
                    return Err(error.into());
                };
                last = twin.clone();
            }
            skipped.push(error);
        }
    }

    /// Finds the default backup.
    pub fn choose(mut self, keypair: &Keypair) -> Result<Choice, Unusable> {
        let mut choice = Choice { intact: None, obstacle: None, warnings: Vec::new() };
        let mut failed = Vec::new();
        let mut remaining = self.backups.clone();
        let mut chosen = None;
        while chosen.is_none()
            && let Some(backup) = self.take_best(&mut remaining, keypair)
        {
            match self.verify(&backup, keypair) {
                Ok(intact) => {
                    self.confirm(&backup, keypair)?;
                    let last = intact.chain.last().unwrap_or(&backup);
                    let attachment = Attachment::read(self.target, last, keypair);
                    choice.warnings.extend(attachment.err().map(Into::into));
                    (choice.intact, chosen) = (Some(intact), Some(backup));
                }
                Err(error) if error.is_permanent() => failed.push((backup, error)),
                Err(error) => return Err(error),
            }
        }
        // An intact backup from after the damaged one shows that the node has moved on.
        let recency = chosen.as_ref().filter(|it| it.newest > Height(0)).map(Backup::recency);
        let height = chosen.as_ref().map(|backup| backup.newest);
        let unreadable = self.unreadable.into_iter();
        let unreadable = unreadable.map(|error| (claimed_height(&error) > height, error.into()));
        let failed = failed.into_iter().map(|(it, error)| (Some(it.recency()) >= recency, error));
        for (is_obstacle, error) in unreadable.chain(failed) {
            if is_obstacle && choice.obstacle.is_none() {
                choice.obstacle = Some(error);
            } else if !matches!(error, Unusable::Backup(BackupError::Missing { .. })) {
                choice.warnings.push(error);
            }
        }
        Ok(choice)
    }

    /// Removes the [`best`](Self::best) of the `remaining` backups, and returns it.
    pub(crate) fn take_best(
        &self,
        remaining: &mut Vec<Backup>,
        keypair: &Keypair,
    ) -> Option<Backup> {
        let best = self.best(remaining, keypair)?.clone();
        remaining.retain(|backup| *backup != best);
        Some(best)
    }

    /// Returns the backups, highest first.
    pub(crate) fn ranked(&self) -> Vec<Backup> {
        let mut ranked = self.backups.clone();
        ranked.sort_by_key(|backup| (backup.newest, !self.is_future(backup), backup.recency()));
        ranked.reverse();
        ranked
    }

    pub(super) const fn is_future(&self, backup: &Backup) -> bool {
        backup.created > self.now.saturating_add(CLOCK_TOLERANCE)
    }

    /// Returns a warning if an earlier backup continues the one that was just `created`.
    pub fn shortfall(&self, created: &Backup, keypair: &Keypair) -> Option<String> {
        let height = self.played_height(keypair);
        (created.newest < height).then(|| {
            format!(
                "the newest backup ends at block {}, but an earlier one continues it up to block \
                 {height}. Unless the node is catching up, stop it; `bitcraps doctor` then shows the \
                 next step",
                created.newest,
            )
        })
    }
}

impl Backup {
    /// Returns whether the two are copies of one backup, as 0.8.0 wrote some.
    fn is_twin_of(&self, other: &Self) -> bool {
        let content = |it: &Self| {
            let tags = it.tags.filter(|tags| tags.stamp.is_none())?;
            Some((it.created, it.after, it.newest, tags.base, tags.tip))
        };
        content(self).is_some() && content(self) == content(other)
    }
}

/// Returns the height in the name of an unreadable backup.
pub(crate) fn claimed_height(error: &BackupError) -> Option<Height> {
    name::newest(error.file().filter(|file| file.ends_with(super::EXTENSION))?)
}
