//! Moves a game that nobody has joined, with its key, to `set-aside-N` in its data directory.
//! Nothing is deleted: that folder is a data directory from which the game can still start.
//!
//! The files gather in `set-aside.unfinished`. The identity moves first, which decides the matter:
//! no node starts from what is left, and the next command that needs a key [completes](complete)
//! the move. Settings stay, and so does the record of the backup target, which leads to the wanted
//! game.

use std::io;
use std::path::{Path, PathBuf};

use bitcraps_api::user_file;
use bitcraps_protocol::identity::NetworkId;
use zeroize::Zeroizing;

use super::facts::Journal;
use super::inspect::is_founder;
use super::{Move, is_game};
use crate::backup::{BackupError, Catalog, Directory};
use crate::data_dir::layout::{self, Scope};
use crate::data_dir::{AUDIT_DIRECTORY, DataDir};
use crate::journal::{self, Aside, Origin, Tail};
use crate::{Identity, files, mount};

pub(super) const PREFIX: &str = "set-aside";
pub(super) const IDENTITY: &str = "identity";
const UNFINISHED: &str = layout::UNFINISHED_SET_ASIDE;
/// A marker in that folder: the data directory gets a copy of the identity back.
const KEEP_KEY: &str = "keep-key";
/// The files that belong to the directory, but would mislead another key.
pub(super) const OF_KEY: [&str; 4] =
    [AUDIT_DIRECTORY, "successors", "backup-target", "backup-verified"];

/// Returns whether the directory's key and game may be set aside.
pub(super) fn is_possible(data_dir: &DataDir) -> bool {
    let is_movable = |path: &PathBuf| !path.is_symlink() && !mount::is_mount_point(path);
    is_unjoined(data_dir) && moving(data_dir).is_ok_and(|paths| paths.iter().all(is_movable))
}

/// Returns whether the directory has only an unused key, or an intact game in which nobody but its
/// founder and its bots has an account. In doubt, it returns `false`.
pub(super) fn is_unjoined(data_dir: &DataDir) -> bool {
    let home = data_dir.directory();
    let directory = journal::directory(home);
    let key_in = |path: &Path| Some(Identity::outside(path).ok()??.address.peer);
    let check = || {
        let peer = key_in(home)?;
        if !data_dir.has_genesis() {
            let is_new = journal::is_prepared_for(&directory, peer).ok()?;
            return Some(is_new && !is_game(data_dir) && !data_dir.was_invited());
        }
        let genesis = data_dir.genesis().ok()?;
        let origin = Origin { network: genesis.network(), peer };
        if genesis.inheritance().is_some()
            || !is_founder(&genesis, peer)
            || !Aside::Damaged.list(&directory).ok()?.is_empty()
        {
            return None;
        }
        let reached = Tail::read(&directory, origin).ok()?.replay(&genesis).ok()?;
        let bots = files::entries(&home.join("bots")).ok()?;
        let own: Vec<_> = bots.iter().filter_map(|bot| key_in(bot)).chain([peer]).collect();
        let local = Directory::new(&data_dir.game_backups());
        Some(
            reached.players.iter().all(|player| own.contains(player))
                && reached.validators.len() == 1
                && Journal::read(data_dir, &genesis, origin).ok()?.problem.is_none()
                && Catalog::open(&local, origin, 0).ok()?.height() <= reached.header.height,
        )
    };
    Move::of(data_dir).is_none() && check().unwrap_or_default()
}

/// Sets the key and its game aside, and returns their new place. The caller holds the lock, and has
/// completed any earlier move. With `keeps_key`, the directory retains a copy of the key.
pub(super) fn run(data_dir: &DataDir, keeps_key: bool) -> Result<PathBuf, BackupError> {
    assert!(!is_interrupted(data_dir), "the identity of an earlier move would be overwritten");
    let home = data_dir.directory();
    let unfinished = home.join(UNFINISHED);
    let marker = unfinished.join(KEEP_KEY);
    files::create_subdirectory(&unfinished)
        .and_then(|()| {
            if keeps_key {
                files::create_whole(&marker, &[])
            } else {
                files::ignore_missing(files::remove_file(&marker))
            }
        })
        .and_then(|()| move_into(&[home.join(IDENTITY)], &unfinished))
        .map_err(BackupError::at(&unfinished, "create"))?;
    complete(data_dir)
}

pub(super) fn is_interrupted(data_dir: &DataDir) -> bool {
    data_dir.directory().join(UNFINISHED).join(IDENTITY).exists()
}

/// Moves the files that follow the identity, and returns their place. The caller holds the lock.
pub(super) fn complete(data_dir: &DataDir) -> Result<PathBuf, BackupError> {
    let home = data_dir.directory();
    let (unfinished, aside) = (home.join(UNFINISHED), next_path(data_dir));
    let marker = unfinished.join(KEEP_KEY);
    // If the directory has a key again, the files here are that key's.
    if !home.join(IDENTITY).exists() {
        moving(data_dir)
            .and_then(|paths| move_into(&paths, &unfinished))
            .map_err(BackupError::at(&aside, "create"))?;
        if marker.exists() {
            copy_identity(&unfinished, data_dir)?;
        }
    }
    files::ignore_missing(files::remove_file(&marker))
        .and_then(|()| files::rename(&unfinished, &aside))
        .map_err(BackupError::at(&aside, "create"))?;
    Ok(aside)
}

/// Returns the games that were set aside, oldest first.
pub(super) fn games(data_dir: &DataDir) -> impl Iterator<Item = DataDir> {
    let paths = (1..usize::MAX).map(|number| path(data_dir, number));
    paths.take_while(|path| path.exists()).map(|path| DataDir::new(&path))
}

pub(super) fn networks(data_dir: &DataDir) -> Vec<NetworkId> {
    games(data_dir).filter_map(|game| Some(game.genesis().ok()?.network())).collect()
}

/// Returns the place of the next game that is set aside.
pub(super) fn next_path(data_dir: &DataDir) -> PathBuf {
    path(data_dir, games(data_dir).count() + 1)
}

/// Copies the identity in the directory `from`, sealed or not, to one that has none. The key's
/// journal then counts as lost.
pub(super) fn copy_identity(from: &Path, to: &DataDir) -> Result<(), BackupError> {
    let (source, copy) = (from.join(IDENTITY), to.directory().join(IDENTITY));
    let bytes = user_file::read(&source, user_file::TEXT_BYTES).map(Zeroizing::new);
    let bytes = bytes.map_err(|error| BackupError::at(&source, "read")(error.cause))?;
    files::create_subdirectory(to.directory())
        .and_then(|()| journal::unprepare(&journal::directory(to.directory())))
        .and_then(|()| files::create_whole(&copy, &bytes))
        .map_err(BackupError::at(&copy, "create"))
}

fn path(data_dir: &DataDir, number: usize) -> PathBuf {
    data_dir.directory().join(format!("{PREFIX}-{number}"))
}

/// Returns the directory's entries that belong to its key or its network.
fn moving(data_dir: &DataDir) -> io::Result<Vec<PathBuf>> {
    let mut paths = files::entries(data_dir.directory())?;
    paths.retain(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        OF_KEY.contains(&&*name)
            || layout::find(&name).is_some_and(|row| row.scope != Scope::Directory)
    });
    // These two keep other commands from creating a key, so they leave last.
    let guards = [journal::directory(data_dir.directory()), data_dir.game_backups()];
    paths.sort_by_key(|path| (guards.contains(path), path.clone()));
    Ok(paths)
}

/// Moves `paths` into `directory`, without replacing anything.
fn move_into(paths: &[PathBuf], directory: &Path) -> io::Result<()> {
    for path in paths {
        let moved = directory.join(path.file_name().unwrap_or_default());
        if !moved.exists() {
            files::rename(path, moved)?;
        }
    }
    Ok(())
}
