//! A stopped node's data directory with the targets that may hold its backups, and `game restore`.

use std::path::Path;

use bitcraps_api::ticket::RoutedTicket;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::event::Record;
use bitcraps_protocol::identity::{Keypair, NetworkId, PeerId};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::node::Node;

use super::secrets::Secrets;
use super::{ACCEPTED, Effect, Plan, Problem, is_game, markers, set_aside};
use crate::backup::attachment::BACKUP_TARGET;
use crate::backup::{self, Backup, BackupError, Directory, Records, Target, Unusable};
use crate::data_dir::layout::{PRIVACY_UNKNOWN, STALE_FILES};
use crate::data_dir::{DataDir, DataDirError};
use crate::journal::{self, JournalError, Origin, Recovery};
use crate::{access, files};

/// Examines and restores a stopped node's data directory, from its backup targets.
#[derive(Debug)]
pub struct Restorer<'a> {
    pub(super) data_dir: &'a DataDir,
    /// The current time, in Unix seconds.
    pub(super) now: u64,
    pub(super) local: Directory,
    pub(super) configured: Option<&'a dyn Target>,
    /// The further folders of a [`RestoreSource`](super::RestoreSource).
    pub(super) found: &'a [Directory],
    /// The directory to which the game was last backed up, if it is there and not configured.
    pub(super) remembered: Option<Directory>,
}

/// The result of [`Restorer::restore`].
#[derive(Debug)]
pub struct Restored {
    /// The new state of the journal, unless it is left as it is.
    pub effect: Option<Effect>,
    /// The problem with a journal that is left as it is, because nothing can replace it.
    pub unresolved: Option<Problem>,
    /// The other files that are written.
    pub files: Vec<String>,
    /// Whether the network may have been private, although no key was found.
    pub is_privacy_unknown: bool,
    /// Whether the restored blocks are newer than every copy of the other files.
    pub are_files_stale: bool,
}

impl<'a> Restorer<'a> {
    /// Returns the restorer of `data_dir` with its `configured` target. `now` is in Unix seconds.
    pub fn new(data_dir: &'a DataDir, configured: Option<&'a dyn Target>, now: u64) -> Self {
        let is_configured = |path: &Path| {
            let place = configured.and_then(|target| std::path::absolute(target.place()).ok());
            place.is_some_and(|place| place == path)
        };
        let place = backup::location::remembered(data_dir);
        let path = place.as_deref().map(Path::new);
        let path = path.filter(|path| path.read_dir().is_ok() && !is_configured(path));
        let local = Directory::new(&data_dir.game_backups());
        Self { data_dir, now, local, configured, found: &[], remembered: path.map(Directory::new) }
    }

    /// Returns the targets, with the game's own backups first.
    pub(super) fn targets(&self) -> Vec<&dyn Target> {
        let others = self.found.iter().chain(&self.remembered).map(|target| target as &dyn Target);
        [&self.local as &dyn Target].into_iter().chain(self.configured).chain(others).collect()
    }

    /// Returns the genesis of the data directory, or else that in the key's most recent readable
    /// backup. If there is a journal, only its network is considered.
    pub fn genesis(&self, keypair: &Keypair) -> Result<Option<Genesis>, BackupError> {
        if let Ok(genesis) = self.data_dir.genesis() {
            return Ok(Some(genesis));
        }
        let unwanted = set_aside::networks(self.data_dir);
        match self.backed_up_genesis(keypair, &unwanted)? {
            None if !unwanted.is_empty() => self.backed_up_genesis(keypair, &[]),
            found => Ok(found),
        }
    }

    /// Returns the genesis in the key's most recent readable backup of a network that is not
    /// `unwanted`.
    pub(super) fn backed_up_genesis(
        &self,
        keypair: &Keypair,
        unwanted: &[NetworkId],
    ) -> Result<Option<Genesis>, BackupError> {
        for target in self.targets() {
            let read = |backup: Backup| {
                Genesis::decode(&Records::open(target, &[backup], keypair).genesis().ok()?).ok()
            };
            let mut own =
                self.own_backups(backup::list_with_key(target, keypair, None)?, keypair.peer())?;
            own.retain(|backup| !unwanted.contains(&backup.origin.network));
            // A network without blocks must not hide a game.
            own.sort_by_key(|backup| backup.newest.0 > 0);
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
        let basis = plan.as_ref().and_then(Plan::basis);
        let mut restored = self.write_secrets(genesis, keypair, link, basis, dry_run)?;
        if self.data_dir.genesis().is_err() {
            let name = "genesis";
            self.write(name, &genesis.encode(), dry_run)?;
            restored.files.push(name.into());
        }
        if !dry_run {
            // Before the journal: after a crash, its blocks alone would pass for another node's.
            if basis.is_some() && plan.as_ref().is_some_and(|plan| plan.hosts) {
                self.create_game_backups()?;
            }
            plan.iter().try_for_each(|plan| plan.run(false))?;
            if unresolved.is_none() {
                self.accept_loss(genesis, origin)?;
                self.mark_game(genesis, origin)?;
            }
        }
        Ok(Restored { effect: plan.map(|plan| plan.effect), unresolved, ..restored })
    }

    /// Restores only the files that accompany backups, such as a private network's keys. `basis` is
    /// the chain of backups that is about to replace the journal. If it has a game that the key has
    /// founded, the directory becomes [a game's](is_game) now, so that a crash cannot prevent that.
    pub fn restore_secrets(
        &self,
        genesis: &Genesis,
        keypair: &Keypair,
        link: Option<&RoutedTicket>,
        basis: Option<(&dyn Target, &[Backup])>,
        dry_run: bool,
    ) -> Result<Restored, BackupError> {
        let restored = self.write_secrets(genesis, keypair, link, basis, dry_run)?;
        let peer = keypair.peer();
        // The backups of larger networks are too costly to read once more.
        let is_founder = genesis.validators.iter().all(|card| card.address.peer == peer);
        if let Some((target, chain)) = basis.filter(|_| is_founder && !dry_run)
            && !self.data_dir.game_backups().exists()
            && let Ok(node) = journal::start(genesis, Records::open(target, chain, keypair))
            && node.state().game(&peer).is_some()
        {
            self.create_game_backups()?;
        }
        Ok(restored)
    }

    fn write_secrets(
        &self,
        genesis: &Genesis,
        keypair: &Keypair,
        link: Option<&RoutedTicket>,
        basis: Option<(&dyn Target, &[Backup])>,
        dry_run: bool,
    ) -> Result<Restored, BackupError> {
        let origin = Origin { network: genesis.network(), peer: keypair.peer() };
        let Secrets { mut files, is_privacy_unknown, are_files_stale, stale } =
            Secrets::find(self, origin, keypair, link, basis)?;
        // After a crash, `peers` without a genesis would pass for a relay's directory.
        let peers = files.iter().position(|(name, _)| name == "peers");
        if let Some(index) = peers.filter(|_| !dry_run && !self.data_dir.has_genesis()) {
            files.insert(index, ("genesis".into(), genesis.encode()));
        }
        files.iter().try_for_each(|(name, bytes)| self.write(name, bytes, dry_run))?;
        let files = files.into_iter().map(|(name, _)| name).collect();
        // After the files and before the journal, so that a repetition completes either.
        match stale {
            Some(record) => self.write(STALE_FILES, &record, dry_run)?,
            None if dry_run => {}
            None => self.mark(STALE_FILES, false)?,
        }
        if !dry_run {
            self.mark(PRIVACY_UNKNOWN, is_privacy_unknown)?;
        }
        // The record of the game's target is missing with the attachments.
        let has_record = self.data_dir.directory().join(BACKUP_TARGET).exists();
        if let Some((source, _)) = basis.filter(|_| is_privacy_unknown && !has_record)
            && !markers::is_local(self.data_dir, &source.place())
        {
            let record = markers::full_place(&source.place()) + "\n";
            self.write(BACKUP_TARGET, record.as_bytes(), dry_run)?;
        }
        Ok(Restored { effect: None, unresolved: None, files, is_privacy_unknown, are_files_stale })
    }

    fn mark(&self, name: &str, exists: bool) -> Result<(), BackupError> {
        markers::set(self.data_dir, name, exists)
            .map_err(BackupError::at(self.data_dir.directory(), "write to"))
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

    /// Rebuilds the journal from a new backup of it, unless it was just restored. That records the
    /// loss of the votes that the key has cast on another computer.
    pub(super) fn forget_votes(
        &self,
        genesis: &Genesis,
        keypair: &Keypair,
    ) -> Result<(), Unusable> {
        let home = self.data_dir.directory();
        let subject = backup::Subject::new(home, genesis, keypair);
        let origin = subject.origin();
        if self.node_without_votes(genesis, origin)?.is_some() {
            return Ok(());
        }
        // A game keeps the backup, which a repetition needs after a crash. Others have their peers.
        let scratch = home.join("take-back.unfinished");
        let temporary = Directory::new(&scratch);
        let target = if is_game(self.data_dir) { &self.local } else { &temporary };
        let mut catalog = backup::Catalog::open(target, origin, self.now)?;
        let created = subject.create(&mut catalog, None)?;
        let chain = catalog.verify(&created, keypair)?.chain;
        backup::Restore::plan(home, (target, &chain), keypair, true)?.run()?;
        files::ignore_missing(files::remove_dir_all(&scratch))
            .map_err(BackupError::at(&scratch, "remove"))?;
        Ok(self.accept_loss(genesis, origin)?)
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

    /// Makes the data directory [a game's](is_game), if the key hosts one in its restored
    /// journal.
    pub fn mark_game(&self, genesis: &Genesis, origin: Origin) -> Result<(), BackupError> {
        let node = self.node_without_votes(genesis, origin)?;
        if node.is_some_and(|node| node.state().game(&origin.peer).is_some()) {
            self.create_game_backups()?;
        }
        // Up to 0.5.0, the backups of other public nodes had no attachment.
        if !is_game(self.data_dir) && markers::is_privacy_unknown(self.data_dir) {
            self.mark(BACKUP_TARGET, false)?;
            self.mark(PRIVACY_UNKNOWN, false)?;
        }
        Ok(())
    }

    fn create_game_backups(&self) -> Result<(), BackupError> {
        let path = self.data_dir.game_backups();
        files::create_subdirectory(&path).map_err(BackupError::at(&path, "create"))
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

/// Records the directory or bucket to which a game is backed up. Commands that are not given it can
/// then still notice that the data directory is an old copy.
pub fn remember_target(data_dir: &DataDir, place: &Path) -> Result<(), DataDirError> {
    let text = markers::full_place(&place.to_string_lossy()) + "\n";
    if data_dir.read(BACKUP_TARGET).is_ok_and(|known| known.as_ref() == Some(&text)) {
        return Ok(());
    }
    data_dir.write(BACKUP_TARGET, text.as_bytes())
}
