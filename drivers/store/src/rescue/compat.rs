//! Deprecated items, which the parent module re-exports.

#![allow(deprecated, reason = "this module defines them")]

use std::path::PathBuf;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::time::BlockTime;

use super::{ACCEPTED, Plan, Problem, Source, highest_block, is_loss_accepted};
use crate::backup::{self, BackupError, Catalog, Directory, Records, Target, Unusable};
use crate::data_dir::DataDir;
use crate::files;
use crate::journal::{self, Aside, JournalError, Origin};

/// A reason not to start a game from its journal.
#[deprecated(since = "0.5.0", note = "it checks only the journal; run `bitcraps doctor`")]
#[derive(Debug, thiserror::Error)]
pub enum Trouble {
    /// The key has been used, but there is no journal.
    #[error("the game's journal is missing")]
    Missing,
    /// A node cannot start from it.
    #[error("the game's journal is damaged")]
    Damaged,
    /// A backup or an earlier journal claims higher blocks, which may be unusable.
    #[error("the game's journal lacks its newest blocks")]
    Behind,
}

impl Trouble {
    /// Checks the journal of a stopped game. It needs no secret key and changes nothing.
    pub fn find(
        data_dir: &DataDir,
        genesis: &Genesis,
        origin: Origin,
    ) -> Result<Option<Self>, JournalError> {
        let problem = Problem::of_journal(data_dir, genesis, origin)?;
        if problem == Some(Problem::Damaged) {
            return Ok(Some(Self::Damaged));
        }
        if problem == Some(Problem::Missing) {
            return Ok(Some(Self::Missing));
        }
        let directory = journal::directory(data_dir.directory());
        // The schedule reports a directory that cannot be listed; that must not stop the game.
        let target = Directory::new(&data_dir.game_backups());
        let mut known = Catalog::open(&target, origin, 0).map_or(Height(0), |own| own.height());
        for path in Aside::Damaged.list(&directory)? {
            known = known.max(highest_block(&path, origin).unwrap_or_default());
        }
        Ok((highest_block(&directory, origin)? < known).then_some(Self::Behind))
    }
}

/// The plan to restore a game's journal.
#[deprecated(since = "0.5.0", note = "it restores only the journal; run `bitcraps game restore`")]
#[derive(Debug)]
pub struct Rescue<'a> {
    /// The height of the last restored block.
    pub height: Height,
    /// The time of that block.
    pub time: BlockTime,
    /// The number of later final blocks that are known to have existed.
    pub lost_blocks: u64,
    /// The number of validators at that block, if the key is one of them and its votes are lost.
    pub validators: Option<usize>,
    /// The place to which the existing journal is moved, if there is one.
    pub aside: Option<PathBuf>,
    /// The name of the most recent backup, if it is of another branch.
    pub other_branch: Option<String>,
    plan: Plan<'a>,
}

impl<'a> Rescue<'a> {
    /// Plans to restore the game from its journals and from `targets`. Returns `None` if that would
    /// gain nothing. The caller must hold the data directory's lock.
    pub fn plan(
        data_dir: &DataDir,
        genesis: &Genesis,
        keypair: &'a Keypair,
        targets: &[&'a dyn Target],
        now: u64,
    ) -> Result<Option<Self>, Unusable> {
        let Some(plan) = Plan::new(data_dir, genesis, keypair, targets, now)? else {
            return Ok(None);
        };
        let keeps_votes = matches!(&plan.source, Source::Journal(repair) if repair.keeps_votes);
        let is_waiting = !keeps_votes || is_loss_accepted(data_dir);
        Ok(Some(Self {
            height: plan.effect.height,
            time: plan.effect.time,
            lost_blocks: plan.effect.lost_blocks,
            validators: plan.validators.filter(|_| is_waiting),
            aside: plan.effect.aside.clone(),
            other_branch: plan.effect.other_branch.clone().map(|(_, name)| name),
            plan,
        }))
    }

    /// Writes the new journal, or with `dry_run` only checks that it can. A sole validator has
    /// nobody to ask for its lost votes, so this [accepts](is_loss_accepted) their loss.
    pub fn run(&self, dry_run: bool) -> Result<(), BackupError> {
        self.plan.run(dry_run)?;
        if !dry_run && self.validators == Some(1) {
            let path = self.plan.directory.join(ACCEPTED);
            files::create_whole(&path, &[]).map_err(BackupError::at(&path, "create"))?;
        }
        Ok(())
    }
}

/// Returns the genesis in the key's most recent readable backup. If there is a journal, only its
/// network is considered.
#[deprecated(since = "0.5.0", note = "`bitcraps game restore` finds the genesis itself")]
pub fn find_genesis(
    data_dir: &DataDir,
    keypair: &Keypair,
    target: &dyn Target,
) -> Result<Option<Genesis>, BackupError> {
    let origin = journal::origin(&journal::directory(data_dir.directory()))?;
    let backups = backup::list(target)?.backups;
    let own = backups.into_iter().filter(|last| origin.is_none_or(|origin| origin == last.origin));
    Ok(own.rev().find_map(|backup| {
        Genesis::decode(&Records::open(target, &[backup], keypair).genesis().ok()?).ok()
    }))
}
