//! Finds the best chain of a game: the repaired journal, or else the intact backup that was played
//! last and does not contradict the journal, followed by the later blocks that are still readable in
//! a damaged journal. It changes nothing.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::event::{Label, Record};
use bitcraps_protocol::identity::Keypair;

use super::facts::{Effect, Role};
use crate::backup::{
    Backup, BackupError, Candidate, Catalog, Missing, Records, Target, Unusable, claimed_height,
};
use crate::data_dir::DataDir;
use crate::history;
use crate::journal::{
    self, Aside, JournalError, Loss, Origin, Reached, Repair, Salvage, Scanner, Tip, tips,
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
struct Offer<'a> {
    splice: Splice<'a>,
    /// The index of its catalog, and its backup there.
    from: (usize, Backup),
    height: Height,
    /// The number of the journal's blocks that the splice lacks.
    lost_blocks: u64,
    missing: Missing,
    /// The state at the end of its backups.
    verified: Reached,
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
    let mut faults = Vec::new();
    let mut best: Option<Offer<'a>> = None;
    for index in 0..catalogs.len() {
        let offer = Offer::find(catalogs, index, keypair, &directory, &mut faults)?;
        if let Some(offer) = offer.filter(|offer| offer.height > repair.height())
            && best.as_ref().map_or(Ok(true), |best| offer.beats(best, catalogs, keypair))?
        {
            best = Some(offer);
        }
    }
    let height = best.as_ref().map_or(repair.height(), |best| best.height);
    let mut known = history::indexed_height(data_dir.directory(), origin.network);
    for error in catalogs.iter_mut().flat_map(|catalog| catalog.unreadable.drain(..)) {
        let claimed = claimed_height(&error).unwrap_or_default();
        // The next attempt may be able to read it.
        if claimed > height && matches!(error, BackupError::Io { .. }) {
            return Err(error.into());
        }
        known = known.max(claimed);
        faults.extend((claimed > height).then(|| error.to_string()));
    }
    let mut other_branch = None;
    for catalog in catalogs.iter() {
        let forks = |backup: &Backup| {
            let other = Candidate { catalog, backup };
            best.as_ref().is_some_and(|best| best.candidate(catalogs).forks(other, keypair))
        };
        let played = catalog.best(&catalog.backups, keypair).filter(|backup| !forks(backup));
        known = known.max(played.map(|backup| backup.newest).unwrap_or_default());
        let highest =
            catalog.ranked().into_iter().next().filter(|it| it.newest > height && forks(it));
        other_branch = other_branch.or(highest.map(|backup| (catalog.target.place(), backup.name)));
    }
    let verified = best.as_ref().map(|best| best.verified.clone());
    let (source, lost_blocks, missing) = match best {
        Some(best) => {
            best.confirm(catalogs, keypair, &directory)?;
            (Source::Backups(Box::new(best.splice)), best.lost_blocks, best.missing)
        }
        None if repair.is_needed() && height > Height(0) => {
            let lost_blocks = repair.lost_blocks;
            (Source::Journal(Box::new(repair)), lost_blocks, Missing::default())
        }
        None => return Ok(None),
    };
    let start = |records: &mut dyn Iterator<Item = Record>| journal::start(genesis, records);
    let (reached, place, keeps_votes) = match &source {
        Source::Journal(repair) => (repair.visit(start)?, None, repair.keeps_votes),
        Source::Backups(splice) => {
            let reached = match verified.filter(|_| splice.journal.is_none()) {
                Some(reached) => Ok(reached),
                None => splice.visit(start)?,
            };
            (reached, Some(splice.target.place()), false)
        }
    };
    let reached = reached.map_err(|reason| journal::refusal(&directory, reason))?;
    let effect = Effect {
        height,
        time: reached.header.time,
        lost_blocks: lost_blocks.max(known.0.saturating_sub(height.0)),
        aside: Aside::Damaged.path(&directory)?,
        other_branch,
        missing,
        faults,
        place,
        role: Role::of(&reached, origin.peer),
        keeps_votes,
    };
    Ok(Some((effect, source)))
}

impl<'a> Offer<'a> {
    /// Finds the best intact backup of a catalog that does not contradict the journal at `directory`.
    /// Adds the errors of the files that it passes over to `faults`.
    fn find(
        catalogs: &mut [Catalog<'a>],
        index: usize,
        keypair: &'a Keypair,
        directory: &Path,
        faults: &mut Vec<String>,
    ) -> Result<Option<Self>, Unusable> {
        let catalog = &mut catalogs[index];
        // A backup can stand alone, or be continued by the journal or by one that was moved aside.
        let is_used = journal::origin(directory)?.is_some();
        let mut journals = vec![None];
        journals.extend(is_used.then(|| Some(directory.to_owned())));
        journals.extend(Aside::Damaged.list(directory)?.into_iter().map(Some));
        let mut remaining = catalog.backups.clone();
        while let Some(last) = catalog.take_best(&mut remaining, keypair) {
            let intact = match catalog.verify(&last, keypair) {
                Ok(intact) => intact,
                Err(error) if error.is_permanent() => {
                    faults.push(error.to_string());
                    continue;
                }
                Err(error) => return Err(error),
            };
            faults.extend(intact.skipped.iter().map(ToString::to_string));
            let (target, origin) = (catalog.target, last.origin);
            let mut best: Option<Self> = None;
            for journal in journals.iter().cloned() {
                let splice =
                    Splice { target, chain: intact.chain.clone(), origin, keypair, journal };
                let (height, loss) = splice.compare(directory)?;
                if !loss.is_fork && best.as_ref().is_none_or(|best| height > best.height) {
                    let (from, missing) = ((index, last.clone()), intact.verified.missing.clone());
                    let (lost_blocks, verified) = (loss.blocks, intact.verified.reached.clone());
                    best = Some(Self { splice, from, height, lost_blocks, missing, verified });
                }
            }
            if best.is_some() {
                return Ok(best);
            }
        }
        Ok(None)
    }

    fn candidate<'b>(&'b self, catalogs: &'b [Catalog<'a>]) -> Candidate<'a, 'b> {
        Candidate { catalog: &catalogs[self.from.0], backup: &self.from.1 }
    }

    /// Returns whether it is better than the offer of an `other` target.
    fn beats(
        &self,
        other: &Self,
        catalogs: &[Catalog<'a>],
        keypair: &Keypair,
    ) -> Result<bool, Unusable> {
        let (own, rival) = (self.candidate(catalogs), other.candidate(catalogs));
        if own.forks(rival, keypair) {
            return own.is_later(rival);
        }
        let merit = |offer: &Self| (offer.height, Reverse(offer.missing.count()));
        Ok(merit(self) > merit(other))
    }

    /// Fails if another branch may have been played later, unless the journal rules that one out.
    fn confirm(
        &self,
        catalogs: &mut [Catalog<'a>],
        keypair: &Keypair,
        directory: &Path,
    ) -> Result<(), Unusable> {
        let catalog = &mut catalogs[self.from.0];
        let doubt = catalog.confirm(&self.from.1, keypair);
        let Err(Unusable::Undecided(branches)) = &doubt else { return doubt };
        let chain = match catalog.verify(&branches[1].backup, keypair) {
            Err(error) if error.is_permanent() => return Ok(()),
            result => result?.chain,
        };
        let blocks = tips(Records::open(catalog.target, &chain, keypair));
        if Loss::of(directory, self.splice.origin, blocks)?.is_fork { Ok(()) } else { doubt }
    }
}

impl Splice<'_> {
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
