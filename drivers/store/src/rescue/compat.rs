//! Deprecated items, which the parent module re-exports.

#![allow(deprecated, reason = "this module defines them")]

use std::path::PathBuf;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::time::BlockTime;

use super::blocks::{self, Source};
use super::execute::accept_loss;
use super::facts::Journal;
use super::{Effect, Problem, is_loss_accepted};
use crate::backup::{self, BackupError, Catalog, Directory, Records, Target, Unusable};
use crate::data_dir::DataDir;
use crate::journal::{self, JournalError, Origin};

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
        let own = Journal::read(data_dir, genesis, origin)?;
        // The schedule reports a directory that cannot be listed; that must not stop the game.
        let target = Directory::new(&data_dir.game_backups());
        let known = Catalog::open(&target, origin, 0).map_or(Height(0), |local| local.height());
        Ok(match own.problem {
            Some(Problem::Damaged) => Some(Self::Damaged),
            Some(Problem::Missing) => Some(Self::Missing),
            Some(_) | None => (own.height < known.max(own.earlier_height)).then_some(Self::Behind),
        })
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
    data_dir: DataDir,
    effect: Effect,
    source: Source<'a>,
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
        let origin = Origin { network: genesis.network(), peer: keypair.peer() };
        let open = |target: &&'a _| Catalog::open_with_key(*target, origin, Some(keypair), now);
        let mut catalogs = targets.iter().map(open).collect::<Result<Vec<_>, _>>()?;
        let found = blocks::find(data_dir, genesis, keypair, &mut catalogs)?;
        let Some((effect, source)) = found else { return Ok(None) };
        let is_waiting = !effect.keeps_votes || is_loss_accepted(data_dir);
        Ok(Some(Self {
            height: effect.height,
            time: effect.time,
            lost_blocks: effect.lost_blocks,
            validators: if is_waiting { effect.role.validators } else { None },
            aside: effect.aside.clone(),
            other_branch: effect.other_branch.clone().map(|(_, name)| name),
            data_dir: data_dir.clone(),
            effect,
            source,
        }))
    }

    /// Writes the new journal, or with `dry_run` only checks that it can. A sole validator has
    /// nobody to ask for its lost votes, so this [accepts](is_loss_accepted) their loss.
    pub fn run(&self, dry_run: bool) -> Result<(), BackupError> {
        let directory = journal::directory(self.data_dir.directory());
        self.source.check(&directory)?;
        if dry_run {
            return Ok(());
        }
        self.source.write(&directory, &self.effect)?;
        if self.validators == Some(1) { accept_loss(&self.data_dir) } else { Ok(()) }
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
