//! Repairs a journal from what can be [salvaged](super::salvage) of it, or of one that an earlier
//! repair moved aside.
//!
//! Votes are kept only if everything from the newest complete checkpoint on is intact, because a
//! checkpoint repeats all votes that still bind the validator. Otherwise the new journal records
//! that the old one was lost, and a validator abstains until its peers report the latest view it may
//! have voted in.

use std::io;
use std::path::{Path, PathBuf};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::event::{Label, Record};
use bitcraps_protocol::journal::Entry;

use super::replace::set_aside;
use super::{
    Aside, Findings, JournalError, Loss, Origin, Recovery, Replacement, Salvage, Scanner, Tip,
    check, final_height, origin, tips, trial,
};
use crate::data_dir::DataDir;

/// The result of a repair.
#[derive(Debug)]
pub struct Repaired {
    /// The condition before the repair, with the number of blocks that it keeps.
    pub findings: Findings,
    /// The new location of the damaged files.
    pub aside: PathBuf,
}

/// The plan of a repair.
#[derive(Debug)]
pub struct Repair {
    /// The condition of the journal, with the number of blocks that the repair keeps.
    pub findings: Findings,
    /// The number of the journal's newest final blocks that are lost. Unreadable blocks at its very
    /// end cannot be counted.
    pub lost_blocks: u64,
    /// Whether the validator's votes are kept.
    pub keeps_votes: bool,
    /// The place to which the journal is moved, if there is one to replace.
    pub aside: Option<PathBuf>,
    /// The journals of earlier repairs that hold another branch, with their heights.
    pub branches: Vec<(PathBuf, Height)>,
    directory: PathBuf,
    source: Option<Source>,
}

/// The usable part of a journal.
#[derive(Debug)]
struct Source {
    directory: PathBuf,
    origin: Origin,
    records: usize,
    blocks: u64,
    bytes: u64,
    height: Height,
}

/// Replaces the damaged journal at `directory` with one that holds its recoverable blocks. Returns
/// `None` and changes nothing if it is intact. With `dry_run`, only reports the plan.
///
/// The caller must hold the data directory's lock.
pub fn repair(directory: &Path, dry_run: bool) -> Result<Option<Repaired>, JournalError> {
    Repair::in_place(directory, None, |_| {})?.into_repaired(dry_run)
}

/// Like [`check`] for the journal of `data_dir`, but also reports records that a start rejects.
///
/// The findings then count the blocks that a repair keeps.
pub fn check_start(
    data_dir: &DataDir,
    visit: impl FnMut(&Record),
) -> Result<Findings, JournalError> {
    Ok(Repair::of_data_dir(data_dir, visit)?.findings)
}

/// Like [`repair`], for everything that [`check_start`] finds.
pub fn repair_start(data_dir: &DataDir, dry_run: bool) -> Result<Option<Repaired>, JournalError> {
    Repair::of_data_dir(data_dir, |_| {})?.into_repaired(dry_run)
}

impl Repair {
    /// Plans to rebuild the journal of `data_dir` from the journal at `from`. By default, that is
    /// the one that continues its chain furthest: itself, or one of an earlier repair.
    pub fn plan(
        data_dir: &DataDir,
        genesis: Option<&Genesis>,
        from: Option<&Path>,
    ) -> Result<Self, JournalError> {
        let directory = super::directory(data_dir.directory());
        let mut plan = Self::in_place(&directory, genesis, |_| {})?;
        let own = origin(&directory)?;
        let is_own = |origin: &Origin| {
            own.is_none_or(|own| own == *origin)
                && genesis.is_none_or(|genesis| genesis.network() == origin.network)
        };
        if let Some(from) = from {
            let origin = origin(from)?.filter(is_own);
            let source = origin.map(|origin| Source::read(from, origin, genesis)).transpose()?;
            let source = source.filter(|source| source.height > Height(0)).ok_or_else(|| {
                let reason = "it is not a journal with usable blocks of this node";
                JournalError::io(from, "repair from")(io::Error::other(reason))
            })?;
            let loss = source.loss(&directory)?;
            plan.choose(source, loss, Aside::Replaced)?;
            return Ok(plan);
        }
        for path in Aside::Damaged.list(&directory)? {
            let Some(origin) = origin(&path)?.filter(is_own) else { continue };
            let source = Source::read(&path, origin, genesis)?;
            let loss = source.loss(&directory)?;
            if loss.is_fork {
                plan.branches.push((path, source.height));
            } else if source.height > plan.height() {
                plan.choose(source, loss, Aside::Damaged)?;
            }
        }
        Ok(plan)
    }

    /// Returns whether the repair changes anything.
    pub const fn is_needed(&self) -> bool {
        self.findings.damage.is_some() || self.source.is_some()
    }

    /// Returns the height of the journal after the repair.
    pub fn height(&self) -> Height {
        self.findings.newest_block.unwrap_or_default()
    }

    /// Returns the other journal from which the blocks come, if any.
    pub fn from(&self) -> Option<&Path> {
        self.source.as_ref().map(|source| &*source.directory).filter(|path| *path != self.directory)
    }

    /// Performs the repair, or with `dry_run` only its checks. The caller must have held the data
    /// directory's lock since the plan was made.
    pub fn run(&self, dry_run: bool) -> Result<(), JournalError> {
        self.check()?;
        if dry_run { Ok(()) } else { self.write() }
    }

    /// Fails if the permissions or the free space would stop the repair. It changes nothing.
    pub(crate) fn check(&self) -> Result<(), JournalError> {
        if !self.is_needed() {
            return Ok(());
        }
        let bytes = match &self.source {
            Some(source) if self.keeps_votes => source.bytes + source.bytes_with_votes()?,
            Some(source) => source.bytes,
            None => 0,
        };
        Replacement::check(&self.directory, bytes)
    }

    /// Performs the repair, without its [checks](Self::check).
    pub(crate) fn write(&self) -> Result<(), JournalError> {
        match self.source.as_ref().filter(|source| source.height > Height(0)) {
            _ if !self.is_needed() => Ok(()),
            None => set_aside(&self.directory, self.aside.as_deref()),
            Some(source) if self.keeps_votes => source.with_votes()?.commit(self.aside.as_deref()),
            Some(source) => {
                let mut new = Replacement::begin(&self.directory, source.origin, true)?;
                source.visit(|records| new.extend(records))??;
                new.commit(self.aside.as_deref())
            }
        }
    }

    /// Passes the chain that the repair writes to `read`.
    pub(crate) fn visit<T>(
        &self,
        read: impl FnOnce(&mut dyn Iterator<Item = Record>) -> T,
    ) -> Result<T, JournalError> {
        match &self.source {
            Some(source) => source.visit(read),
            None => Ok(read(&mut std::iter::empty())),
        }
    }

    fn of_data_dir(data_dir: &DataDir, visit: impl FnMut(&Record)) -> Result<Self, JournalError> {
        // A missing genesis is not the journal's fault.
        let genesis = data_dir.genesis().ok();
        Self::in_place(&super::directory(data_dir.directory()), genesis.as_ref(), visit)
    }

    /// Plans with the journal's own records. Without `genesis`, only checksums are verified.
    fn in_place(
        directory: &Path,
        genesis: Option<&Genesis>,
        visit: impl FnMut(&Record),
    ) -> Result<Self, JournalError> {
        let mut plan = Self {
            findings: check(directory, visit)?,
            lost_blocks: 0,
            keeps_votes: false,
            aside: None,
            branches: Vec::new(),
            directory: directory.to_owned(),
            source: None,
        };
        let Some(origin) = origin(directory)? else {
            plan.aside = Aside::Damaged.path(directory)?.filter(|_| plan.is_needed());
            return Ok(plan);
        };
        if genesis.is_some_and(|genesis| genesis.network() != origin.network) {
            return Err(JournalError::Foreign { path: directory.to_owned(), origin });
        }
        let obstacle = trial::obstacle(directory, origin, genesis)?;
        let can_start = obstacle.is_none();
        plan.findings.damage = plan.findings.damage.or(obstacle);
        if plan.is_needed() {
            let source = Source::read(directory, origin, genesis)?;
            let loss = source.loss(directory)?;
            plan.choose(source, loss, Aside::Damaged)?;
        }
        plan.keeps_votes = can_start;
        Ok(plan)
    }

    fn choose(&mut self, source: Source, loss: Loss, aside: Aside) -> Result<(), JournalError> {
        self.findings.blocks = source.blocks;
        self.findings.newest_block = Some(source.height).filter(|height| *height > Height(0));
        self.lost_blocks = loss.blocks;
        // The key may have voted since another journal was moved aside.
        self.keeps_votes = false;
        self.aside = aside.path(&self.directory)?;
        self.source = Some(source);
        Ok(())
    }

    fn into_repaired(self, dry_run: bool) -> Result<Option<Repaired>, JournalError> {
        self.run(dry_run)?;
        Ok(self.aside.map(|aside| Repaired { findings: self.findings, aside }))
    }
}

impl Source {
    /// Finds the longest run of salvaged records that a node accepts. Blocks are executed some time
    /// after they are read, so a failure does not locate the bad record; bisection does.
    fn read(
        directory: &Path,
        origin: Origin,
        genesis: Option<&Genesis>,
    ) -> Result<Self, JournalError> {
        let mut source = Self::measure(directory, origin, usize::MAX)?;
        let Some(genesis) = genesis else { return Ok(source) };
        let all = source.records;
        let mut good = 0;
        let mut bad = all + 1;
        while good < source.records {
            match source.visit(|records| trial::start(genesis, records))? {
                Ok(_) => good = source.records,
                Err(_) => bad = source.records,
            }
            source.records = good.midpoint(bad);
        }
        if good == all { Ok(source) } else { Self::measure(directory, origin, good) }
    }

    fn measure(directory: &Path, origin: Origin, limit: usize) -> Result<Self, JournalError> {
        let directory = directory.to_owned();
        let mut source =
            Self { directory, origin, records: 0, blocks: 0, bytes: 0, height: Height(0) };
        let mut salvage = source.salvage()?;
        for record in salvage.by_ref().take(limit) {
            source.records += 1;
            source.blocks += u64::from(matches!(record.label, Label::Block(_)));
            source.bytes += record.bytes.len() as u64;
            source.height = source.height.max(final_height(&record).unwrap_or_default());
        }
        salvage.finish().map(|_| source)
    }

    /// Compares the journal at `directory` with all blocks up to this height, even those in gaps.
    fn loss(&self, directory: &Path) -> Result<Loss, JournalError> {
        let mut scanner = Scanner::open(&self.directory, self.origin)?;
        let kept =
            tips(scanner.by_ref().filter(|record| final_height(record) <= Some(self.height)));
        let loss = Loss::of(directory, self.origin, kept)?;
        scanner.finish().map(|()| loss)
    }

    /// Returns the size of the records that [`with_votes`](Self::with_votes) copies.
    fn bytes_with_votes(&self) -> Result<u64, JournalError> {
        let records = Recovery::open(&self.directory, self.origin)?;
        Ok(records.map(|record| record.bytes.len() as u64).sum())
    }

    /// Salvages the history before the checkpoint at which a node starts, and copies the rest.
    fn with_votes(&self) -> Result<Replacement, JournalError> {
        let Self { directory, origin, .. } = self;
        let mut rest = Recovery::open(directory, *origin)?;
        let mut new = Replacement::begin(directory, *origin, rest.opened().journal_lost)?;
        let scanner = Scanner::open(directory, *origin)?.before(rest.begins());
        let mut history = Salvage::after(Tip::genesis(origin.network), scanner);
        new.extend(history.by_ref())?;
        let last = history.finish()?;
        let checkpoint = rest.next().map(|record| placed_after(last.height, record));
        new.extend(checkpoint.into_iter().chain(rest.by_ref()))?;
        rest.verified().map(|_| new)
    }

    fn visit<T>(
        &self,
        read: impl FnOnce(&mut dyn Iterator<Item = Record>) -> T,
    ) -> Result<T, JournalError> {
        let mut salvage = self.salvage()?;
        let result = read(&mut salvage.by_ref().take(self.records));
        salvage.finish().map(|_| result)
    }

    fn salvage(&self) -> Result<Salvage, JournalError> {
        let scanner = Scanner::open(&self.directory, self.origin)?;
        Ok(Salvage::after(Tip::genesis(self.origin.network), scanner))
    }
}

/// Marks a checkpoint as following a gap, unless its block is at `height`.
fn placed_after(height: Height, checkpoint: Record) -> Record {
    let Ok(mut entry) = Entry::from_bytes(&checkpoint.bytes) else { return checkpoint };
    if let Entry::Base { header, follows } | Entry::BaseInEpoch { header, follows, .. } = &mut entry
    {
        *follows &= header.height == height;
    }
    entry.to_record()
}
