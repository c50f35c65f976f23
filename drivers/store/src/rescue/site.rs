//! A stopped node's data directory with the targets that may hold its backups, and `game restore`.

use std::path::Path;

use bitcraps_api::ticket::RoutedTicket;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::event::Record;
use bitcraps_protocol::identity::{Keypair, PeerId};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::node::Node;

use super::secrets::Secrets;
use super::{ACCEPTED, Effect, Plan, Problem};
use crate::backup::attachment::BACKUP_TARGET;
use crate::backup::{self, Backup, BackupError, Directory, Records, Target, Unusable};
use crate::data_dir::{DataDir, DataDirError};
use crate::journal::{self, JournalError, Origin, Recovery};
use crate::{access, files};

/// A stopped node's data directory, and its backup targets.
#[derive(Debug)]
pub struct Site<'a> {
    pub(super) data_dir: &'a DataDir,
    /// The current time, in Unix seconds.
    pub(super) now: u64,
    pub(super) local: Directory,
    pub(super) configured: Option<&'a dyn Target>,
    /// The directory to which the game was last backed up, if it is there and not configured.
    pub(super) remembered: Option<Directory>,
}

/// The result of [`Site::restore`].
#[derive(Debug)]
pub struct Restored {
    /// The new state of the journal, unless it is left as it is.
    pub effect: Option<Effect>,
    /// The trouble with a journal that is left as it is, because nothing can replace it.
    pub unresolved: Option<Problem>,
    /// The other files that are written.
    pub files: Vec<String>,
    /// Whether the network may have been private, although no key was found.
    pub is_privacy_unknown: bool,
}

impl<'a> Site<'a> {
    /// Returns the site of `data_dir` with its `configured` target. `now` is in Unix seconds.
    pub fn new(data_dir: &'a DataDir, configured: Option<&'a dyn Target>, now: u64) -> Self {
        let is_configured = |path: &Path| {
            let place = configured.and_then(|target| std::path::absolute(target.place()).ok());
            place.is_some_and(|place| place == path)
        };
        let text = data_dir.read(BACKUP_TARGET).ok().flatten();
        let path = text.as_deref().map(|text| Path::new(text.trim_end_matches('\n')));
        let path = path.filter(|path| path.read_dir().is_ok() && !is_configured(path));
        let local = Directory::new(&data_dir.game_backups());
        Self { data_dir, now, local, configured, remembered: path.map(Directory::new) }
    }

    /// Returns the targets, with the game's own backups first.
    pub(super) fn targets(&self) -> Vec<&dyn Target> {
        let remembered = self.remembered.iter().map(|target| target as &dyn Target);
        [&self.local as &dyn Target].into_iter().chain(self.configured).chain(remembered).collect()
    }

    /// Returns the genesis of the data directory, or else that in the key's most recent readable
    /// backup. If there is a journal, only its network is considered.
    pub fn genesis(&self, keypair: &Keypair) -> Result<Option<Genesis>, BackupError> {
        if let Ok(genesis) = self.data_dir.genesis() {
            return Ok(Some(genesis));
        }
        for target in self.targets() {
            let read = |backup: Backup| {
                Genesis::decode(&Records::open(target, &[backup], keypair).genesis().ok()?).ok()
            };
            let own =
                self.own_backups(backup::list_with_key(target, keypair, None)?, keypair.peer())?;
            if let Some(genesis) = own.into_iter().rev().find_map(read) {
                return Ok(Some(genesis));
            }
        }
        Ok(None)
    }

    /// Selects the backups of `peer`, in the journal's network if there is a journal.
    pub(super) fn own_backups(
        &self,
        listing: backup::Listing,
        peer: PeerId,
    ) -> Result<Vec<Backup>, BackupError> {
        let origin = journal::origin(&journal::directory(self.data_dir.directory()))?;
        let mut backups = listing.backups;
        backups.retain(|it| it.origin.peer == peer && origin.is_none_or(|own| own == it.origin));
        Ok(backups)
    }

    /// Restores the best state, and the secrets in the backups and in `link`. With `dry_run`, it only
    /// checks that it can. Repeating it completes a restore that was interrupted. The caller must
    /// hold the data directory's lock.
    pub fn restore(
        &self,
        genesis: &Genesis,
        keypair: &Keypair,
        link: Option<&RoutedTicket>,
        dry_run: bool,
    ) -> Result<Restored, Unusable> {
        let origin = Origin { network: genesis.network(), peer: keypair.peer() };
        let plan = Plan::new(self.data_dir, genesis, keypair, &self.targets(), self.now)?;
        let unresolved = match &plan {
            Some(plan) => plan.run(true).map(|()| None)?,
            None => Problem::of_journal(self.data_dir, genesis, origin)?,
        };
        // The keys come first, so that a crash cannot leave a public network behind.
        let mut restored = self.restore_secrets(genesis, keypair, link, dry_run)?;
        if self.data_dir.genesis().is_err() {
            let name = "genesis";
            self.write(name, &genesis.encode(), dry_run)?;
            restored.files.push(name.into());
        }
        if !dry_run {
            plan.iter().try_for_each(|plan| plan.run(false))?;
            if unresolved.is_none() {
                self.accept_loss(genesis, origin)?;
                self.mark_game(genesis, origin)?;
            }
        }
        Ok(Restored { effect: plan.map(|plan| plan.effect), unresolved, ..restored })
    }

    /// Restores only the files that accompany backups, such as a private network's keys.
    pub fn restore_secrets(
        &self,
        genesis: &Genesis,
        keypair: &Keypair,
        link: Option<&RoutedTicket>,
        dry_run: bool,
    ) -> Result<Restored, BackupError> {
        let origin = Origin { network: genesis.network(), peer: keypair.peer() };
        let Secrets { files, is_privacy_unknown } = Secrets::find(self, origin, keypair, link)?;
        files.iter().try_for_each(|(name, bytes)| self.write(name, bytes, dry_run))?;
        let files = files.into_iter().map(|(name, _)| name).collect();
        Ok(Restored { effect: None, unresolved: None, files, is_privacy_unknown })
    }

    fn write(&self, name: &str, bytes: &[u8], dry_run: bool) -> Result<(), BackupError> {
        let path = self.data_dir.directory().join(name);
        if dry_run {
            let mut paths = [path.clone(), files::unfinished(&path)].into_iter();
            let checked = paths.try_for_each(|path| access::replaceable(&path));
            return checked.map_err(BackupError::at(&path, "write"));
        }
        let parent = path.parent().map_or(Ok(()), files::create_subdirectory);
        let written = parent.and_then(|()| files::create_whole(&path, bytes));
        written.map_err(BackupError::at(&path, "write"))
    }

    /// Lets a sole validator vote from a restored journal: it has nobody to ask for its lost votes.
    pub(super) fn accept_loss(&self, genesis: &Genesis, origin: Origin) -> Result<(), BackupError> {
        let node = self.node_without_votes(genesis, origin)?;
        if node.is_some_and(|node| node.validator_endpoints().keys().eq([&origin.peer])) {
            let path = journal::directory(self.data_dir.directory()).join(ACCEPTED);
            files::create_whole(&path, &[]).map_err(BackupError::at(&path, "create"))?;
        }
        Ok(())
    }

    /// Makes the data directory [a game's](super::is_game), if the key hosts one in its restored
    /// journal.
    pub fn mark_game(&self, genesis: &Genesis, origin: Origin) -> Result<(), BackupError> {
        let node = self.node_without_votes(genesis, origin)?;
        if node.is_some_and(|node| node.state().game(&origin.peer).is_some()) {
            let path = self.data_dir.game_backups();
            files::create_subdirectory(&path).map_err(BackupError::at(&path, "create"))?;
        }
        Ok(())
    }

    /// Starts a trial node if the journal has blocks, but replaces a lost one and the key has not
    /// voted since.
    pub(super) fn node_without_votes(
        &self,
        genesis: &Genesis,
        origin: Origin,
    ) -> Result<Option<Node>, JournalError> {
        let directory = journal::directory(self.data_dir.directory());
        let entry = |record: &Record| Entry::from_bytes(&record.bytes).ok();
        let mut recovery = Recovery::open(&directory, origin)?;
        let is_vote = |entry| matches!(entry, Entry::Vote(_) | Entry::Overridden);
        if !recovery.opened().journal_lost || recovery.any(|it| entry(&it).is_some_and(is_vote)) {
            return Ok(None);
        }
        let records = Recovery::open(&directory, origin)?;
        let chain = records.filter(|it| entry(it).is_some_and(|entry| entry.proves_itself()));
        Ok(journal::start(genesis, chain).ok().filter(|node| node.header().height.0 > 0))
    }
}

/// Records the `directory` to which a game is backed up. Commands that are not given it can then
/// still notice that the data directory is an old copy.
pub fn remember_target(data_dir: &DataDir, directory: &Path) -> Result<(), DataDirError> {
    let path = std::path::absolute(directory)
        .map_err(|source| DataDirError::Io { path: directory.to_owned(), source })?;
    let text = format!("{}\n", path.display());
    if data_dir.read(BACKUP_TARGET).is_ok_and(|known| known.as_ref() == Some(&text)) {
        return Ok(());
    }
    data_dir.write(BACKUP_TARGET, text.as_bytes())
}
