//! Writes a journal from a chain of backups. It records that the key's votes are lost.

use std::path::{Path, PathBuf};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::identity::Keypair;

use super::{Backup, BackupError, Records, Target};
use crate::journal::{self, Aside, JournalError, Loss, Origin, Replacement, tips};

/// The plan of a restore, which has passed all checks.
#[derive(Debug)]
pub struct Restore<'a> {
    /// The number of final blocks in the existing journal that the backups do not lead to.
    pub lost_blocks: u64,
    /// The place to which the existing journal is moved, if there is one.
    pub aside: Option<PathBuf>,
    directory: PathBuf,
    origin: Origin,
    target: &'a dyn Target,
    chain: &'a [Backup],
    keypair: &'a Keypair,
}

/// Writes a new journal in `data_dir` from a verified chain of backups. The journal records that
/// the key's votes are lost. Fails if a journal already exists.
pub fn restore(
    data_dir: &Path,
    backups: (&dyn Target, &[Backup]),
    keypair: &Keypair,
) -> Result<Height, BackupError> {
    Restore::plan(data_dir, backups, keypair, false)?.run()
}

impl<'a> Restore<'a> {
    /// Plans to restore a verified chain of backups. An existing journal is refused, unless
    /// `replace` is set. The caller must hold the data directory's lock.
    pub fn plan(
        data_dir: &Path,
        (target, chain): (&'a dyn Target, &'a [Backup]),
        keypair: &'a Keypair,
        replace: bool,
    ) -> Result<Self, BackupError> {
        let directory = journal::directory(data_dir);
        let is_unused =
            journal::is_unused(&directory).map_err(BackupError::at(&directory, "read"))?;
        let Some(&Backup { origin, .. }) = chain.last().filter(|_| is_unused || replace) else {
            return Err(BackupError::Exists { path: directory });
        };
        if let Some(origin) = journal::origin(&directory)?.filter(|found| *found != origin) {
            return Err(JournalError::Foreign { path: directory, origin }.into());
        }
        Replacement::check(&directory, chain.iter().map(|backup| backup.bytes).sum())?;
        let mut lost_blocks = 0;
        if !is_unused {
            let mut records = Records::open(target, chain, keypair);
            lost_blocks = Loss::of(&directory, origin, tips(records.by_ref()))?.blocks;
            records.finish()?;
        }
        let aside = Aside::Replaced.path(&directory)?;
        Ok(Self { lost_blocks, aside, directory, origin, target, chain, keypair })
    }

    /// Writes the journal, and returns its height.
    pub fn run(&self) -> Result<Height, BackupError> {
        let mut new = Replacement::begin(&self.directory, self.origin, true)?;
        let mut records = Records::open(self.target, self.chain, self.keypair);
        new.extend(records.by_ref())?;
        let newest = records.finish()?;
        new.commit(self.aside.as_deref())?;
        Ok(newest)
    }
}
