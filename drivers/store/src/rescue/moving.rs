//! Moves a game between data directories: a full backup, and the files that are not in the chain.
//! The caller packs and unpacks them, and holds the data directory's lock.
//!
//! An export has three files: an empty one that names the format, the backup, and the identity. All
//! other files are inside the backup, so a passphrase on the identity protects everything. Up to 0.8.0,
//! the first file held the backup's attachment, and most files were also there by themselves.

use std::path::{Path, PathBuf};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::{Keypair, PeerId};

use super::execute::{accept_loss, remove_file, write_file};
use super::facts::Role;
use super::set_aside::IDENTITY;
use super::state::GameState;
use super::{Restorer, blocks, is_game, record_file};
use crate::backup::attachment::{Attachment, BACKUP_TARGET, attachment_name};
use crate::backup::{self, Backup, BackupError, Catalog, Directory, Restore, Subject, Unusable};
use crate::data_dir::layout::{self, Rule};
use crate::data_dir::{DataDir, DataDirError, write_whole};
use crate::{files, journal};

const STAGING: &str = "move.unfinished";
/// Starts the content of the marker `moved` during an import. The backup's name follows.
const IMPORTING: &str = "importing ";
const FORMAT: &str = "bitcraps-game-3";
/// The format stored by 0.8.0 and earlier, whose first file is empty if stored by 0.5.0 or earlier.
const PLAIN_FORMAT: &str = "bitcraps-game-1";
/// The format with encrypted secrets, as stored by 0.6.0 to 0.8.0.
const SEALED_FORMAT: &str = "bitcraps-game-2";

/// A move that keeps a game from starting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Move {
    /// The game has left.
    #[error("this game was exported to another computer")]
    Exported,
    /// The game has not fully arrived.
    #[error("the import of this game was interrupted")]
    Interrupted,
}

/// A directory for files in transit, which is removed on drop.
#[derive(Debug)]
pub struct Staging<'a> {
    data_dir: &'a DataDir,
    path: PathBuf,
}

/// The result of an import.
#[derive(Debug)]
pub struct Imported {
    /// The game's network.
    pub genesis: Genesis,
    /// Its last block.
    pub height: Height,
    /// Whether it is the state with which the game left, so that later nights elsewhere are missing.
    pub is_own_export: bool,
}

/// An error importing a game.
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    /// The files do not include exactly one backup.
    #[error("it has no backup of a game")]
    NoBackup,
    /// The data directory has another key, or a game that the files do not continue.
    #[error("the data directory already has a key or a game")]
    Occupied,
    /// The game has left this data directory with blocks that the files lack.
    #[error("it lacks {0} blocks of the game")]
    Outdated(u64),
    /// The data directory belongs to another network, or cannot be written.
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    /// The backup or the journal cannot be used.
    #[error(transparent)]
    Unusable(#[from] Unusable),
}

impl Move {
    /// Returns the move that `data_dir` takes part in, if any.
    pub fn of(data_dir: &DataDir) -> Option<Self> {
        let is_marked = data_dir.moved_marker().exists();
        // An export has files in transit too, but only in a directory with a game.
        let was_unpacking =
            data_dir.directory().join(STAGING).exists() && (is_marked || !data_dir.has_genesis());
        if was_unpacking || importing(data_dir).is_some() {
            return Some(Self::Interrupted);
        }
        is_marked.then_some(Self::Exported)
    }

    /// Returns whether a restore may end the move of `data_dir`. An import must have reached the
    /// genesis, which follows a private game's keys.
    pub(super) fn can_take_back(data_dir: &DataDir) -> bool {
        Self::of(data_dir).is_some_and(|moved| moved == Self::Exported || data_dir.has_genesis())
    }
}

impl<'a> Staging<'a> {
    /// The possible names of an export's first file.
    pub const FORMATS: [&'static str; 3] = [FORMAT, PLAIN_FORMAT, SEALED_FORMAT];

    /// Creates it in `data_dir`, empty.
    pub fn new(data_dir: &'a DataDir) -> Result<Self, BackupError> {
        let path = data_dir.directory().join(STAGING);
        files::ignore_missing(files::remove_dir_all(&path))
            .and_then(|()| files::create_subdirectory(&path))
            .map_err(BackupError::at(&path, "create"))?;
        Ok(Self { data_dir, path })
    }

    /// Returns its path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Backs the game up. Returns the backup, and the names and paths of all files to move.
    pub fn export(
        &self,
        genesis: &Genesis,
        keypair: &Keypair,
        now: u64,
    ) -> Result<(Backup, Vec<(String, PathBuf)>), Unusable> {
        let home = self.data_dir.directory();
        let (attachment, fault) = Attachment::collect(home);
        let mut attachment = fault.map_or(Ok(attachment.unwrap_or_default()), Err)?;
        for (_, name) in layout::archived().filter(|(_, name)| name != IDENTITY) {
            attachment.add(home, &name)?;
        }
        let target = Directory::new(&self.path);
        let created = Subject::new(home, genesis, keypair).copy(&target, Some(&attachment), now)?;
        backup::verify((&target, std::slice::from_ref(&created)), keypair)?;
        write_file(&self.path.join(FORMAT), &[])?;
        let staged = [FORMAT, &created.name].map(|name| (name.to_owned(), self.path.join(name)));
        let paths =
            staged.into_iter().chain([(IDENTITY.to_owned(), home.join(IDENTITY))]).collect();
        Ok((created, paths))
    }

    /// Keeps the game from starting here, once its files are stored elsewhere.
    pub fn finish_export(self) -> Result<(), DataDirError> {
        let marker = self.data_dir.moved_marker();
        drop(self);
        write_whole(&marker, &[])
    }

    /// Installs the game whose files were put here. `own` is the data directory's key, if it has one.
    /// Nothing is changed before all checks have passed, and repeating it completes an interrupted
    /// import.
    pub fn import(
        self,
        keypair: &Keypair,
        own: Option<PeerId>,
        now: u64,
    ) -> Result<Imported, ImportError> {
        let data_dir = self.data_dir;
        let home = data_dir.directory();
        let target = Directory::new(&self.path);
        let chain = backup::list(&target)?.backups;
        let [last] = &chain[..] else { return Err(ImportError::NoBackup) };
        let backup::Verified { genesis, height, reached, .. } =
            backup::verify((&target, &chain), keypair)?;
        let attachment = self.attachment(last, keypair)?;
        data_dir.check_network(last.origin.network)?;
        if own.is_some_and(|own| own != keypair.peer()) {
            return Err(ImportError::Occupied);
        }
        let restore = Restore::plan(home, (&target, &chain), keypair, true)?;
        let restorer = Restorer::new(data_dir, None, now);
        let is_repeated = importing(data_dir).is_some_and(|name| name == last.name);
        let known =
            if is_repeated { Height(0) } else { recoverable(&restorer, &genesis, keypair, last)? };
        let lacking = restore.lost_blocks.max(known.0.saturating_sub(height.0));
        let has_left = data_dir.moved_marker().exists();
        let is_unused = restore.aside.is_none() && !is_game(data_dir);
        let is_continued = lacking == 0 && height > known;
        if !has_left && !is_unused && !is_continued {
            return Err(ImportError::Occupied);
        }
        if lacking > 0 {
            return Err(ImportError::Outdated(lacking));
        }

        write_whole(&data_dir.moved_marker(), format!("{IMPORTING}{}\n", last.name).as_bytes())?;
        attachment.iter().try_for_each(|files| self.install_attached(files, last))?;
        for (entry, name) in layout::archived() {
            let is_attached = layout::find(&name).is_some_and(|row| row.saved.is_attached());
            let inside = attachment.as_ref().filter(|_| !is_attached).and_then(|it| it.get(&name));
            match inside {
                Some(content) => write_file(&home.join(name), content)?,
                None if self.path.join(&entry).exists() => {
                    self.install(&entry, &home.join(name))?
                }
                None => {}
            }
        }
        // Even at the same height, the old journal lacks the votes from the other computer.
        restore.run()?;
        if height > Height(0) && Role::of(&reached, keypair.peer()).is_sole() {
            accept_loss(data_dir)?;
        }
        restorer.mark_game(&genesis, keypair)?;
        if is_game(data_dir) {
            let name = attachment_name(&last.name);
            if self.path.join(&name).exists() {
                self.install(&name, &data_dir.game_backups().join(&name))?;
            }
            self.install(&last.name, &data_dir.game_backups().join(&last.name))?;
        }
        remove_file(&data_dir.moved_marker())?;
        Ok(Imported { genesis, height, is_own_export: has_left && height == known })
    }

    /// Reads the export's attachment. That of an earlier release is first put beside its `backup`.
    fn attachment(
        &self,
        backup: &Backup,
        keypair: &Keypair,
    ) -> Result<Option<Attachment>, BackupError> {
        for format in [PLAIN_FORMAT, SEALED_FORMAT] {
            let file = self.path.join(format).metadata();
            if file.is_ok_and(|file| file.len() > 0 || format == SEALED_FORMAT) {
                self.install(format, &self.path.join(attachment_name(&backup.name)))?;
            }
        }
        Attachment::read(&Directory::new(&self.path), backup, keypair)
    }

    fn install_attached(&self, attachment: &Attachment, of: &Backup) -> Result<(), BackupError> {
        // The marker `moved` guards the files until they are complete.
        let state = GameState::of_backup(attachment.clone(), (of.newest, of.created));
        record_file::write(self.data_dir, &state.record())?;
        for (name, rule) in layout::attached().filter(|(_, rule)| *rule != Rule::Record) {
            let path = self.data_dir.directory().join(&name);
            match attachment.0.get(&name) {
                // This computer's own target is the one that it can reach.
                _ if name == BACKUP_TARGET && path.exists() => {}
                Some(content) => write_file(&path, content)?,
                None if rule == Rule::Optional => remove_file(&path)?,
                None => {}
            }
        }
        Ok(())
    }

    fn install(&self, name: &str, path: &Path) -> Result<(), BackupError> {
        let parent = path.parent().map_or(Ok(()), files::create_subdirectory);
        let moved = parent.and_then(|()| files::rename(self.path.join(name), path));
        moved.map_err(BackupError::at(path, "create"))
    }
}

impl Drop for Staging<'_> {
    fn drop(&mut self) {
        // Otherwise the next move removes it.
        let _ = files::remove_dir_all(&self.path);
    }
}

impl From<BackupError> for ImportError {
    fn from(error: BackupError) -> Self {
        Self::Unusable(error.into())
    }
}

/// Returns the names in transit and the paths in `home` of the files that can move beside the backup.
pub fn portable(home: &Path) -> impl Iterator<Item = (String, PathBuf)> {
    layout::archived().map(|(entry, name)| (entry, home.join(name)))
}

/// Returns the name of the backup whose import has begun, if any.
fn importing(data_dir: &DataDir) -> Option<String> {
    let text = std::fs::read_to_string(data_dir.moved_marker()).ok()?;
    Some(text.strip_prefix(IMPORTING)?.trim_end().to_owned())
}

/// Returns the highest block that the data directory has or can restore by itself.
fn recoverable(
    restorer: &Restorer<'_>,
    genesis: &Genesis,
    keypair: &Keypair,
    backup: &Backup,
) -> Result<Height, Unusable> {
    let Restorer { data_dir, local, now, .. } = restorer;
    let catalog = Catalog::open_with_key(local, backup.origin, Some(keypair), *now)?;
    let found = blocks::find(data_dir, genesis, keypair, &mut [catalog])?;
    let own = journal::highest_block(&journal::directory(data_dir.directory()), backup.origin)?;
    Ok(found.map_or(own, |(effect, _)| own.max(effect.height)))
}
