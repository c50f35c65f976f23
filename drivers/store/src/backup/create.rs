//! Creates backups. Each is read from the journal alone, so no damage in the target can affect it.

use std::io;
use std::path::{Path, PathBuf};
use std::slice::from_ref;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::event::Position;
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::wire::Hash;

use super::attachment::{Attachment, NETWORK_KEYS};
use super::name::Stamp;
use super::write::{Draft, Output, new_branch};
use super::{Backup, BackupError, Catalog, EXTENSION, Records, Target, check};
use crate::journal::{self, JournalError, Origin, Salvage, Scanner, Tip};

/// The node to back up, which may be running.
#[derive(Clone, Copy, Debug)]
pub struct Subject<'a> {
    pub(super) data_dir: &'a Path,
    pub(super) genesis: &'a Genesis,
    pub(super) keypair: &'a Keypair,
    is_private: bool,
}

/// The occasion of a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The schedule makes it, and may thin it out.
    Scheduled,
    /// The operator has asked for it.
    Requested,
    /// The same, with the older blocks too. If the journal has gaps in those, it is only `Requested`:
    /// it would hide the files that have them.
    Full,
}

/// A backup that was stored and read back.
#[derive(Debug)]
pub struct Created {
    /// The backup.
    pub backup: Backup,
    /// The fault in the data directory for which it may lack the newest blocks or a file.
    pub fault: Option<BackupError>,
}

/// The durable part of a journal. After a power cut, a backup with more would be ahead of it.
pub(super) struct Durable {
    directory: PathBuf,
    origin: Origin,
    end: Position,
}

impl<'a> Subject<'a> {
    /// Returns the node in `data_dir`.
    pub const fn new(data_dir: &'a Path, genesis: &'a Genesis, keypair: &'a Keypair) -> Self {
        Self { data_dir, genesis, keypair, is_private: false }
    }

    /// Records whether its network is known to be private, so that its keys must not be missing.
    #[must_use]
    pub const fn private(self, is_private: bool) -> Self {
        Self { is_private, ..self }
    }

    /// Returns the height of the newest block in its journal.
    pub(super) fn height(&self) -> Result<Height, JournalError> {
        journal::highest_block(&journal::directory(self.data_dir), self.origin())
    }

    /// Returns its network and key.
    pub fn origin(&self) -> Origin {
        Origin { network: self.genesis.network(), peer: self.keypair.peer() }
    }

    /// Returns the damage after the journal's newest snapshot, if any. A backup may then lack the
    /// newest blocks.
    pub fn damage(&self) -> Result<Option<JournalError>, JournalError> {
        let (journal, origin) = (journal::directory(self.data_dir), self.origin());
        let check = || journal::obstacle(&journal, origin, None);
        // A record that the node is writing, or a segment that it is pruning, can look damaged once.
        if let Ok(None) = check() {
            return Ok(None);
        }
        match check()? {
            Some(foreign @ JournalError::Foreign { .. }) => Err(foreign),
            damage => Ok(damage),
        }
    }

    /// Backs up the readable, durable state, and adds the backup to `catalog`.
    pub fn create(&self, catalog: &mut Catalog<'_>, kind: Kind) -> Result<Created, BackupError> {
        let damage = self.damage()?;
        #[cfg(test)]
        if super::earlier::is_on() {
            let backup = super::earlier::create(self, catalog, kind == Kind::Full)?;
            return Ok(Created { backup, fault: damage.map(Into::into) });
        }
        let journal = Durable::open(self.data_dir, self.origin())?;
        let latest = catalog.backups.last();
        let previous = match latest {
            Some(latest) => journal.has_last_block(latest)?.then_some(latest),
            None => None,
        };
        let stamp = Stamp {
            serial: catalog.files().map(Backup::serial).max().unwrap_or(0).saturating_add(1),
            branch: journal.branch(catalog, previous)?,
            is_scheduled: kind == Kind::Scheduled,
            has_gaps: false,
        };
        // Read after the journal's end, so that it has the secret of every invitation up to there.
        let (mut files, mut fault) = Attachment::collect(self.data_dir);
        // They would restore a public network.
        if files.take_if(|files| self.is_private && files.get(NETWORK_KEYS).is_none()).is_some() {
            let cause =
                io::Error::other("it is gone; stop the node, and run `bitcraps game restore`");
            fault = Some(BackupError::at(&self.data_dir.join(NETWORK_KEYS), "read")(cause));
        }
        let genesis = self.genesis.encode();
        let output = self.output(catalog, &genesis);
        let full = (kind == Kind::Full).then(|| journal.draft_all(output, files.as_ref()));
        let draft = match full.transpose()? {
            Some(full) if !full.has_gaps && damage.is_none() => full,
            Some(_) | None => {
                let spare = previous.filter(|_| damage.is_some());
                journal.draft_newest(output, files.as_ref(), spare)?
            }
        };
        let backup = draft.commit(stamp, EXTENSION)?;
        catalog.backups.push(backup.clone());
        Ok(Created { backup, fault: damage.map(Into::into).or(fault) })
    }

    /// Stores all readable blocks and the `files` in one backup, which is to be used elsewhere.
    pub(crate) fn copy(
        &self,
        target: &dyn Target,
        files: Option<&Attachment>,
        created: u64,
    ) -> Result<Backup, BackupError> {
        let (genesis, origin) = (&self.genesis.encode(), self.origin());
        let output = Output { target, genesis, keypair: self.keypair, origin, created };
        Durable::open(self.data_dir, origin)?.copy(output, files)
    }

    pub(super) fn output<'b>(&self, catalog: &Catalog<'b>, genesis: &'b [u8]) -> Output<'b>
    where
        'a: 'b,
    {
        let Catalog { target, now: created, .. } = *catalog;
        Output { target, genesis, keypair: self.keypair, origin: self.origin(), created }
    }
}

/// Makes a full backup in `target` of the node in `data_dir`, which may be running. `created` is the
/// current Unix time in seconds.
pub fn create(
    data_dir: &Path,
    genesis: &[u8],
    (keypair, network): (&Keypair, Hash),
    target: &dyn Target,
    created: u64,
) -> Result<Backup, BackupError> {
    let origin = Origin { network, peer: keypair.peer() };
    let journal = Durable::open(data_dir, origin)?;
    if let Some(damage) = journal::obstacle(&journal.directory, origin, None)? {
        return Err(damage.into());
    }
    let (files, fault) = Attachment::collect(data_dir);
    fault.map_or(Ok(()), Err)?;
    journal.copy(Output { target, genesis, keypair, origin, created }, files.as_ref())
}

impl Durable {
    pub(super) fn open(data_dir: &Path, origin: Origin) -> Result<Self, JournalError> {
        let directory = journal::directory(data_dir);
        Ok(Self { end: journal::durable_end(&directory, origin)?, directory, origin })
    }

    pub(super) fn scanner(&self) -> Result<Scanner, JournalError> {
        Ok(Scanner::open(&self.directory, self.origin)?.before(self.end))
    }

    /// Returns the final block at `height`, if the journal has it.
    pub(super) fn block(&self, height: Height) -> Result<Option<Tip>, JournalError> {
        match height {
            Height(0) => Ok(Some(Tip::genesis(self.origin.network))),
            height => Tip::find(&self.directory, self.origin, height),
        }
    }

    pub(super) fn has_last_block(&self, file: &Backup) -> Result<bool, JournalError> {
        let block = self.block(file.newest)?;
        Ok(block.zip(file.tags).is_some_and(|(block, tags)| tags.tip == block.hash.into()))
    }

    /// Returns the branch of a backup that follows `previous`, whose last block the journal has.
    fn branch(&self, catalog: &Catalog<'_>, previous: Option<&Backup>) -> Result<u32, BackupError> {
        let Some(previous) = previous else { return new_branch() };
        // The later backups of that branch may be lost, and the game have returned to this one.
        let history = catalog.history.iter().filter(|file| file.branch() == previous.branch());
        match history.max_by_key(|file| file.newest).filter(|file| file.newest > previous.newest) {
            Some(later) if !self.has_last_block(later)? => new_branch(),
            Some(_) | None => Ok(previous.branch()),
        }
    }

    fn copy(&self, output: Output<'_>, files: Option<&Attachment>) -> Result<Backup, BackupError> {
        let stamp = Stamp { branch: new_branch()?, ..Stamp::default() };
        self.draft_all(output, files)?.commit(stamp, EXTENSION)
    }

    fn draft_all<'a>(
        &self,
        output: Output<'a>,
        files: Option<&Attachment>,
    ) -> Result<Draft<'a>, BackupError> {
        let mut records = Salvage::after(Tip::genesis(self.origin.network), self.scanner()?);
        let draft = output.begin(records.base().tagged(), files)?;
        complete(draft, records)
    }

    /// Drafts the newest snapshot and the blocks after it. An intact `spare` backup that begins at
    /// the same snapshot supplies its blocks, which may be damaged in the journal.
    fn draft_newest<'a>(
        &self,
        output: Output<'a>,
        files: Option<&Attachment>,
        spare: Option<&Backup>,
    ) -> Result<Draft<'a>, BackupError> {
        let Output { target, keypair, .. } = output;
        let mut records = Salvage::from_newest_snapshot(self.scanner()?)?;
        let base = records.base().tagged();
        let is_usable = |spare: &&Backup| {
            (spare.stands_alone() || spare.after == Height(0))
                && (spare.after..=spare.newest).contains(&base.0)
                && check(target, spare, Some(keypair)).is_ok()
        };
        let Some((spare, tags)) = spare.filter(is_usable).and_then(|it| Some((it, it.tags?)))
        else {
            return complete(output.begin(base, files)?, records);
        };
        let mut draft = output.begin((spare.after, tags.base), files)?;
        let mut known = Records::open(target, from_ref(spare), keypair);
        known.by_ref().try_for_each(|record| draft.push(record))?;
        let tip = known.tip().unwrap_or(Tip::genesis(self.origin.network));
        known.finish()?;
        complete(draft, Salvage::after(tip, self.scanner()?))
    }
}

fn complete(mut draft: Draft<'_>, mut records: Salvage) -> Result<Draft<'_>, BackupError> {
    records.by_ref().try_for_each(|record| draft.push(record))?;
    records.finish()?;
    Ok(draft)
}
