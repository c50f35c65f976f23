//! Finds the best state of a hosted game whose journal is missing, damaged or behind its backups.
//!
//! That is the repaired journal, or else the highest intact backup of the journal's branch, followed
//! by the later blocks that are still readable in a damaged journal.
//!
//! Commands use a [`Guide`], which chooses the next step for a stopped game and restores it, and a
//! [`Staging`] directory to move it. A [`RestoreSource`] turns whatever the operator has left of a
//! game into backups. All advice is a [`Message`] of typed steps.

mod advice;
mod commands;
mod compat;
mod elsewhere;
mod guide;
mod markers;
mod moving;
mod other_game;
mod restore;
mod restorer;
mod secrets;
mod set_aside;
mod source;
mod stale;
mod step;
#[cfg(test)]
mod tests;
mod words;

use std::io;
use std::path::{Path, PathBuf};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::event::{Label, Record};
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::time::BlockTime;

pub use self::advice::{Advice, Key, Problem, Remedy, Start};
pub use self::commands::Refusal;
#[expect(deprecated, reason = "released paths")]
pub use self::compat::{Rescue, Trouble, find_genesis};
pub use self::guide::{ASK_FRIENDS, Diagnosis, Guide, Notice};
pub use self::moving::{ImportError, Imported, Move, Staging, portable};
pub use self::restore::{Report, Request, stored_addresses};
pub use self::restorer::{Restored, Restorer, remember_target};
pub use self::source::RestoreSource;
pub use self::stale::keep_settings;
pub use self::step::{ExistingKey, Message};
pub use self::words::{Shell, grouped};
use crate::backup::{Backup, BackupError, Catalog, Records, Target, Unusable, claimed_height};
use crate::data_dir::DataDir;
use crate::journal::{
    self, Aside, JournalError, Loss, Origin, Repair, Replacement, Salvage, Scanner, Tip,
    final_height, tips,
};
use crate::{files, history};

/// The file in a journal that lets its sole validator vote although the votes before it are lost.
const ACCEPTED: &str = "loss-accepted";

/// The plan to restore a game's journal.
#[derive(Debug)]
struct Plan<'a> {
    effect: Effect,
    /// The number of validators at the last restored block, if the key is one of them.
    validators: Option<usize>,
    /// Whether the key hosts a game at that block.
    hosts: bool,
    directory: PathBuf,
    source: Source<'a>,
}

/// The state to which a restore returns a journal.
#[derive(Debug)]
pub struct Effect {
    /// The height of the last restored block.
    pub height: Height,
    /// The time of that block.
    pub time: BlockTime,
    /// The number of later final blocks that are known to have existed.
    pub lost_blocks: u64,
    /// The place to which the existing journal is moved, if there is one.
    pub aside: Option<PathBuf>,
    /// The place and name of the most recent backup, if it is of another branch.
    pub other_branch: Option<(String, String)>,
    /// The place of the backups that are used, if any.
    place: Option<String>,
    /// Whether the key is the only validator at that block.
    is_sole: bool,
}

#[derive(Debug)]
enum Source<'a> {
    Journal(Box<Repair>),
    Backups(Box<Merge<'a>>),
}

/// A chain of backups, and the journals that may continue it.
#[derive(Debug)]
struct Merge<'a> {
    target: &'a dyn Target,
    chain: Vec<Backup>,
    keypair: &'a Keypair,
    origin: Origin,
    journal: Option<PathBuf>,
    height: Height,
    lost_blocks: u64,
}

impl<'a> Plan<'a> {
    /// Plans to restore the game from its journals and from `targets`. Returns `None` if that would
    /// gain nothing. The caller must hold the data directory's lock.
    fn new(
        data_dir: &DataDir,
        genesis: &Genesis,
        keypair: &'a Keypair,
        targets: &[&'a dyn Target],
        now: u64,
    ) -> Result<Option<Self>, Unusable> {
        let directory = journal::directory(data_dir.directory());
        let origin = Origin { network: genesis.network(), peer: keypair.peer() };
        if let Some(origin) = journal::origin(&directory)?.filter(|found| *found != origin) {
            return Err(JournalError::Foreign { path: directory, origin }.into());
        }
        let repair = Repair::plan(data_dir, Some(genesis), None)?;
        let mut height = repair.height();
        let mut known = history::indexed_height(data_dir.directory(), origin.network);
        let is_useful = repair.is_needed() && height > Height(0);
        let mut source = is_useful.then(|| Source::Journal(Box::new(repair)));
        let mut latest = Vec::new();
        for target in targets {
            let mut catalog = Catalog::open_with_key(*target, origin, Some(keypair), now)?;
            known = known.max(catalog.height());
            latest.extend(catalog.latest().map(|backup| (target.place(), backup.clone())));
            let merge = Merge::find(*target, &mut catalog, keypair, &directory)?;
            if let Some(merge) = merge.filter(|merge| merge.height > height) {
                height = merge.height;
                source = Some(Source::Backups(Box::new(merge)));
            }
            for error in catalog.unreadable {
                let claimed = claimed_height(&error).unwrap_or_default();
                // The next attempt may be able to read it.
                if claimed > height && matches!(error, BackupError::Io { .. }) {
                    return Err(error.into());
                }
                known = known.max(claimed);
            }
        }
        let Some(source) = source else { return Ok(None) };
        let latest = latest.into_iter().max_by_key(|(_, backup)| backup.created);
        let mut is_fork = false;
        let start = |records: &mut dyn Iterator<Item = Record>| {
            let compare = |record: &Record| {
                let pair = latest.as_ref().zip(Tip::of_record(record));
                is_fork |= pair.is_some_and(|((_, latest), tip)| latest.contradicts(tip));
            };
            journal::start(genesis, records.inspect(compare))
        };
        let (node, lost_blocks, place) = match &source {
            Source::Journal(repair) => (repair.visit(start)?, repair.lost_blocks, None),
            Source::Backups(merge) => {
                (merge.visit(start)?, merge.lost_blocks, Some(merge.target.place()))
            }
        };
        let node = node.map_err(|reason| journal::refusal(&directory, reason))?;
        let endpoints = node.validator_endpoints();
        let validators = endpoints.contains_key(&origin.peer).then_some(endpoints.len());
        let effect = Effect {
            height,
            time: node.header().time,
            lost_blocks: lost_blocks.max(known.0.saturating_sub(height.0)),
            aside: Aside::Damaged.path(&directory)?,
            other_branch: latest.filter(|_| is_fork).map(|(place, backup)| (place, backup.name)),
            place,
            is_sole: validators == Some(1),
        };
        let hosts = node.state().game(&origin.peer).is_some();
        Ok(Some(Self { effect, validators, hosts, directory, source }))
    }

    /// Writes the new journal, or with `dry_run` only checks that it can.
    fn run(&self, dry_run: bool) -> Result<(), BackupError> {
        let directory = &self.directory;
        match &self.source {
            Source::Journal(repair) => repair.run(dry_run)?,
            Source::Backups(merge) => {
                // The blocks from an old journal need space too.
                let bytes = merge.visit(|records| records.map(|it| it.bytes.len() as u64).sum())?;
                let files = merge.chain.iter().map(|file| file.bytes).sum();
                Replacement::check(directory, u64::max(bytes, files))?;
                if !dry_run {
                    let mut new = Replacement::begin(directory, merge.origin, true)?;
                    merge.visit(|records| new.extend(records))??;
                    new.commit(self.effect.aside.as_deref())?;
                }
            }
        }
        Ok(())
    }
}

impl<'a> Merge<'a> {
    /// Finds the highest intact backup that does not contradict the journal at `directory`.
    fn find(
        target: &'a dyn Target,
        catalog: &mut Catalog<'_>,
        keypair: &'a Keypair,
        directory: &Path,
    ) -> Result<Option<Self>, Unusable> {
        let mut journals = vec![None, Some(directory.to_owned())];
        journals.extend(Aside::Damaged.list(directory)?.into_iter().map(Some));
        for last in catalog.ranked() {
            let chain = match catalog.verify(&last, keypair) {
                Ok(intact) => intact.chain,
                Err(error) if error.is_permanent() => continue,
                Err(error) => return Err(error),
            };
            let mut best: Option<Self> = None;
            for journal in &journals {
                let merge = Self {
                    target,
                    chain: chain.clone(),
                    keypair,
                    origin: last.origin,
                    journal: journal.clone(),
                    height: Height(0),
                    lost_blocks: 0,
                };
                if let Some(merge) = merge.compared_with(directory)?
                    && best.as_ref().is_none_or(|best| merge.height > best.height)
                {
                    best = Some(merge);
                }
            }
            if best.is_some() {
                return Ok(best);
            }
        }
        Ok(None)
    }

    /// Fills in the height and the loss. Returns `None` if the journal has another branch.
    fn compared_with(self, directory: &Path) -> Result<Option<Self>, BackupError> {
        let mut height = Height(0);
        let loss = self.visit(|records| {
            let mut blocks = tips(records).inspect(|tip| height = tip.height);
            let loss = Loss::of(directory, self.origin, blocks.by_ref());
            blocks.for_each(drop);
            loss
        })??;
        Ok((!loss.is_fork).then_some(Self { height, lost_blocks: loss.blocks, ..self }))
    }

    /// Passes the records to `read`.
    fn visit<T>(
        &self,
        read: impl FnOnce(&mut dyn Iterator<Item = Record>) -> T,
    ) -> Result<T, BackupError> {
        let mut backups = Records::open(self.target, &self.chain, self.keypair);
        let scanner = self.journal.as_ref().map(|path| Scanner::open(path, self.origin));
        let mut scanner = scanner.transpose()?;
        let mut rest = None;
        let next = || {
            backups.next().or_else(|| {
                if let Some(scanner) = scanner.take() {
                    let tip = backups.tip().unwrap_or(Tip::genesis(self.origin.network));
                    rest = Some(Salvage::after(tip, scanner));
                }
                // Only parent hashes show that the journal continues this branch.
                let is_gap = |label| matches!(label, Label::Base { follows: false, .. });
                rest.as_mut()?.next().filter(|record| !is_gap(record.label))
            })
        };
        let result = read(&mut std::iter::from_fn(next).fuse());
        backups.finish()?;
        rest.map(Salvage::finish).transpose()?;
        Ok(result)
    }
}

/// Returns whether `host` has run a game in `data_dir`, or one was restored or imported there.
pub fn is_game(data_dir: &DataDir) -> bool {
    data_dir.game_backups().exists()
}

/// Returns whether a rescue has allowed the validator to vote at its next start.
pub fn is_loss_accepted(data_dir: &DataDir) -> bool {
    journal::directory(data_dir.directory()).join(ACCEPTED).exists()
}

/// Removes that permission, once the node has recorded it in the journal.
pub fn clear_acceptance(data_dir: &DataDir) -> io::Result<()> {
    files::ignore_missing(files::remove_file(
        journal::directory(data_dir.directory()).join(ACCEPTED),
    ))
}

/// Returns the height of the newest readable block in the journal at `directory`.
pub fn highest_block(directory: &Path, origin: Origin) -> Result<Height, JournalError> {
    let mut scanner = Scanner::open(directory, origin)?.near(Height(u64::MAX));
    let height = |record: Record| match record.label {
        Label::Base { height, .. } => Some(height),
        Label::Plain | Label::Block(_) | Label::Whole(_) => final_height(&record),
    };
    let highest = scanner.by_ref().filter_map(height).max();
    scanner.finish().map(|()| highest.unwrap_or_default())
}
