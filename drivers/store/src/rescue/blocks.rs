//! Finds the best chain of a game: the repaired journal, or else the highest intact backup of the
//! journal's branch, followed by the later blocks that are still readable in a damaged journal.
//! It changes nothing.

use std::path::{Path, PathBuf};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::event::{Label, Record};
use bitcraps_protocol::identity::Keypair;

use super::facts::{Effect, Role};
use crate::backup::{Backup, BackupError, Catalog, Records, Target, Unusable, claimed_height};
use crate::data_dir::DataDir;
use crate::history;
use crate::journal::{
    self, Aside, JournalError, Loss, Origin, Repair, Salvage, Scanner, Tip, tips,
};

/// The records of a chain.
#[derive(Debug)]
pub(super) enum Source<'a> {
    Journal(Box<Repair>),
    Backups(Box<Splice<'a>>),
}

/// A chain of backups, and the journal that may continue it.
#[derive(Debug)]
pub(super) struct Splice<'a> {
    pub(super) target: &'a dyn Target,
    pub(super) chain: Vec<Backup>,
    pub(super) origin: Origin,
    keypair: &'a Keypair,
    journal: Option<PathBuf>,
}

/// A splice that could replace the journal.
struct Candidate<'a> {
    splice: Splice<'a>,
    height: Height,
    /// The number of the journal's blocks that the splice lacks.
    lost_blocks: u64,
}

/// Searches the game's journals and `catalogs`. Returns `None` if the journal has nothing to gain.
pub(super) fn find<'a>(
    data_dir: &DataDir,
    genesis: &Genesis,
    keypair: &'a Keypair,
    catalogs: &mut [Catalog<'a>],
) -> Result<Option<(Effect, Source<'a>)>, Unusable> {
    let directory = journal::directory(data_dir.directory());
    let origin = Origin { network: genesis.network(), peer: keypair.peer() };
    if let Some(found) = journal::origin(&directory)?
        && found != origin
    {
        return Err(JournalError::Foreign { path: directory, origin: found }.into());
    }
    let repair = Repair::plan(data_dir, Some(genesis), None)?;
    let (mut height, mut lost_blocks) = (repair.height(), repair.lost_blocks);
    let mut known = history::indexed_height(data_dir.directory(), origin.network);
    let is_useful = repair.is_needed() && height > Height(0);
    let mut source = is_useful.then(|| Source::Journal(Box::new(repair)));
    for catalog in catalogs.iter_mut() {
        known = known.max(catalog.height());
        if let Some(candidate) = Splice::find(catalog, keypair, &directory)?
            && candidate.height > height
        {
            (height, lost_blocks) = (candidate.height, candidate.lost_blocks);
            source = Some(Source::Backups(Box::new(candidate.splice)));
        }
        for error in catalog.unreadable.drain(..) {
            let claimed = claimed_height(&error).unwrap_or_default();
            // The next attempt may be able to read it.
            if claimed > height && matches!(error, BackupError::Io { .. }) {
                return Err(error.into());
            }
            known = known.max(claimed);
        }
    }
    let Some(source) = source else { return Ok(None) };
    let latest = catalogs.iter().filter_map(|catalog| Some((catalog.target, catalog.latest()?)));
    let latest = latest.max_by_key(|(_, backup)| backup.created);
    let mut other_branch = None;
    let start = |records: &mut dyn Iterator<Item = Record>| {
        let compare = |record: &Record| {
            if let Some(((target, backup), tip)) = latest.zip(Tip::of_record(record))
                && backup.contradicts(tip)
            {
                other_branch = Some((target.place(), backup.name.clone()));
            }
        };
        journal::start(genesis, records.inspect(compare))
    };
    let (node, place, keeps_votes) = match &source {
        Source::Journal(repair) => (repair.visit(start)?, None, repair.keeps_votes),
        Source::Backups(splice) => (splice.visit(start)?, Some(splice.target.place()), false),
    };
    let node = node.map_err(|reason| journal::refusal(&directory, reason))?;
    let effect = Effect {
        height,
        time: node.header().time,
        lost_blocks: lost_blocks.max(known.0.saturating_sub(height.0)),
        aside: Aside::Damaged.path(&directory)?,
        other_branch,
        place,
        role: Role::of(&node, origin.peer),
        keeps_votes,
    };
    Ok(Some((effect, source)))
}

impl<'a> Splice<'a> {
    /// Finds the highest intact backup that does not contradict the journal at `directory`.
    fn find(
        catalog: &mut Catalog<'a>,
        keypair: &'a Keypair,
        directory: &Path,
    ) -> Result<Option<Candidate<'a>>, Unusable> {
        // A backup can stand alone, or be continued by the journal or by one that was moved aside.
        let mut journals = vec![None, Some(directory.to_owned())];
        journals.extend(Aside::Damaged.list(directory)?.into_iter().map(Some));
        for last in catalog.ranked() {
            let chain = match catalog.verify(&last, keypair) {
                Ok(intact) => intact.chain,
                Err(error) if error.is_permanent() => continue,
                Err(error) => return Err(error),
            };
            let (target, origin) = (catalog.target, last.origin);
            let mut best: Option<Candidate<'a>> = None;
            for journal in journals.iter().cloned() {
                let splice = Self { target, chain: chain.clone(), origin, keypair, journal };
                let (height, loss) = splice.compare(directory)?;
                if !loss.is_fork && best.as_ref().is_none_or(|best| height > best.height) {
                    best = Some(Candidate { splice, height, lost_blocks: loss.blocks });
                }
            }
            if best.is_some() {
                return Ok(best);
            }
        }
        Ok(None)
    }

    /// Returns its height, and what the journal at `directory` would lose.
    fn compare(&self, directory: &Path) -> Result<(Height, Loss), BackupError> {
        let mut height = Height(0);
        let loss = self.visit(|records| {
            let mut blocks = tips(records).inspect(|tip| height = tip.height);
            let loss = Loss::of(directory, self.origin, blocks.by_ref());
            // The comparison may stop early, but the height is that of the last block.
            blocks.for_each(drop);
            loss
        })??;
        Ok((height, loss))
    }

    /// Passes the records to `read`.
    pub(super) fn visit<T>(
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
