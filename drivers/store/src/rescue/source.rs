//! Turns whatever is left of a game into folders of backups, so that one restore serves them all.
//!
//! | the operator names | it becomes |
//! |---|---|
//! | a disk, or another parent folder | the backup folders and data directories below it |
//! | a backup file | its folder, which has the earlier blocks |
//! | a data directory | its `game-backups`, and a new backup of its journal and files |
//! | an export | a data directory, into which the caller imports it |
//! | a friend's node | a new backup of the blocks that the caller downloads |
//!
//! The sources are only read. New files go to `restore-source` in the data directory, which is
//! removed on drop unless the advice names a backup in it.

use std::cell::Cell;
use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use bitcraps_api::user_text::line;
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::{Keypair, PeerId};
use bitcraps_protocol::time::BlockTime;

use super::facts::Occupant;
use super::inspect::Inspection;
use super::other_game::OtherGame;
use super::set_aside::{self, IDENTITY, copy_identity};
use super::step::{Argument, Command, Purpose, RestoreMode};
use super::{Effect, Guide, Message, Move, Refusal, Restorer, is_game, markers};
use crate::backup::attachment::Attachment;
use crate::backup::{
    self, BackupError, Directory, HEADER_BYTES, Header, Subject, Target as _, attachment_name,
};
use crate::data_dir::DataDir;
use crate::data_dir::layout::{self, HOST_OPTIONS, HOST_RULES, Saved};
use crate::journal::{self, Origin, Replacement, Salvage, Scanner, Tip};
use crate::lock::{Lock, LockError};
use crate::{Identity, files};

const SCRATCH: &str = "restore-source";
/// The workspace with the copy of the source's identity.
pub(super) const KEY: &str = "key";
/// The folders at the root of a disk that only the operating system can read.
const SYSTEM_FOLDERS: [&str; 2] = ["lost+found", "System Volume Information"];
/// The depth of a search. A default data directory is five folders below the root of its disk.
const MAX_DEPTH: usize = 6;
/// The number of folders after which a search gives up.
const MAX_FOLDERS: usize = if cfg!(test) { 50 } else { 100_000 };

/// The copies of a game that `game restore` is given. The caller holds the data directory's lock.
#[derive(Debug)]
pub struct RestoreSource {
    data_dir: DataDir,
    /// The path that the operator has named.
    path: Option<PathBuf>,
    is_export: bool,
    /// Whether the search has left folders out.
    pub(super) is_partial: bool,
    /// The error of the first folder or backup that the search could not read.
    unread: Option<String>,
    /// The folders with backups of any key.
    folders: Vec<PathBuf>,
    /// Other data directories, each with its key.
    directories: Vec<(DataDir, PeerId)>,
    /// The copies below a named folder that has the key's backups itself. They are only reported.
    unused: Vec<PathBuf>,
    /// Whether a friend's node has sent blocks.
    pub(super) has_friends: bool,
    scratch: DataDir,
    /// Whether this command has created `scratch`, and will remove it.
    owns_scratch: Cell<bool>,
}

impl RestoreSource {
    /// Examines `place`, the value of `--target`. A bucket needs no preparation.
    pub fn find(data_dir: &DataDir, place: Option<&str>) -> Result<Self, BackupError> {
        let path = place.filter(|place| !markers::is_bucket(place)).map(Path::new);
        let mut source = Self {
            data_dir: data_dir.clone(),
            path: path.map(Path::to_owned),
            is_export: false,
            is_partial: false,
            unread: None,
            folders: Vec::new(),
            directories: Vec::new(),
            unused: Vec::new(),
            has_friends: false,
            scratch: DataDir::new(&data_dir.directory().join(SCRATCH)),
            owns_scratch: Cell::new(false),
        };
        match path {
            Some(path) if path.is_file() => source.add_file(path)?,
            Some(path) => source.search(path),
            None => {}
        }
        Ok(source)
    }

    /// Returns whether `path` is a backup or its `.files`.
    pub fn is_backup(path: &Path) -> bool {
        let mut header = [0; HEADER_BYTES];
        let read = File::open(path).and_then(|mut file| file.read_exact(&mut header));
        read.is_ok() && Header::decode(&header).is_some()
            || has_suffix(path, backup::ATTACHMENT_EXTENSION) && header.starts_with(b"BITCRFIL")
    }

    /// Returns the named file if it is no backup, and so can only be an export.
    pub fn export(&self) -> Option<PathBuf> {
        if self.is_export { self.path.clone() } else { None }
    }

    /// Creates a temporary directory.
    pub fn workspace(&self, name: &str) -> Result<DataDir, BackupError> {
        let scratch = self.scratch.directory();
        if !self.owns_scratch.replace(true) {
            files::ignore_missing(files::remove_dir_all(scratch))
                .map_err(BackupError::at(scratch, "remove"))?;
        }
        let path = scratch.join(name);
        files::create_subdirectory(&path).map_err(BackupError::at(&path, "create"))?;
        Ok(DataDir::new(&path))
    }

    /// Adds the [`workspace`](Self::workspace) into which the export of `peer` was imported.
    pub fn add_import(&mut self, imported: DataDir, peer: PeerId) {
        self.folders.push(imported.game_backups());
        self.directories.push((imported, peer));
    }

    /// Adds the blocks that a node with another key has downloaded into `node` from a friend.
    /// `time` is that of the last block.
    pub fn add_download(
        &mut self,
        node: &DataDir,
        time: BlockTime,
        genesis: &Genesis,
        keypair: &Keypair,
    ) -> Result<(), BackupError> {
        let downloaded = journal::directory(node.directory());
        let Some(downloader) = journal::origin(&downloaded)? else { return Ok(()) };
        let own = self.workspace("download")?;
        let origin = Origin { network: genesis.network(), peer: keypair.peer() };
        let scanner = Scanner::open(&downloaded, downloader)?;
        let mut records = Salvage::after(Tip::genesis(origin.network), scanner);
        let mut new = Replacement::begin(&journal::directory(own.directory()), origin, true)?;
        new.extend(records.by_ref())?;
        records.finish()?;
        new.commit(None)?;
        self.has_friends = true;
        // An empty attachment would pass for the game's newest files.
        let subject = Subject::new(own.directory(), genesis, keypair);
        subject.copy(&self.staged()?, None, time.as_millis() / 1000).map(drop)
    }

    /// Returns a directory with the source's identity, if the restore needs that one: because the
    /// data directory has none, or because its own is to be `set_aside`.
    pub fn identity(&self, guide: &Guide<'_>, set_aside: bool) -> Result<Option<DataDir>, Refusal> {
        let own = Identity::outside(self.data_dir.directory())?.map(|own| own.address.peer);
        if own.is_some_and(|own| !set_aside || self.directories_of(own).next().is_some()) {
            return Ok(None);
        }
        // A game that has lost only its identity must not get the key of another.
        let lost = if own.is_none() && !self.is_export { owner_of(&self.data_dir) } else { None };
        let is_wanted = |(_, peer): &&(DataDir, PeerId)| lost.is_none_or(|lost| lost == *peer);
        let games: Vec<_> = self.with_identity().filter(is_wanted).collect();
        let Some((first, peer)) = games.first() else { return Ok(None) };
        if games.iter().any(|(_, other)| other != peer) {
            let mode = if set_aside { RestoreMode::SetAside } else { RestoreMode::Plain };
            let choices = games.iter().map(|(game, _)| {
                let place = game.directory().display().to_string();
                let name =
                    game.genesis().map(|genesis| genesis.name.to_string()).unwrap_or_default();
                let text = format!("{} has the game \"{}\".", line(&place), line(&name));
                let command = Command::RestoreGame(Argument::Target(place), mode);
                Message::from(text).and(guide.shell.step(Purpose::RestoreOtherGame, command))
            });
            let cause = Message::from("several games were found; name one.");
            return Err(Refusal::Usage(cause.and(choices.collect::<Message>())));
        }
        // On a memory stick, the original is readable by everybody, and would be refused.
        let copy = self.workspace(KEY)?;
        copy_identity(first.directory(), &copy)?;
        // Without a usable identity, the advice asks for the recovery phrase.
        Ok(Identity::outside(copy.directory()).is_ok().then_some(copy))
    }

    /// Backs up the key's other data directories. Returns the folder to which its backups last went,
    /// unless that is part of a data directory, and all other folders, the most recent first.
    pub(super) fn folders(
        &self,
        keypair: &Keypair,
        now: u64,
    ) -> Result<(Option<Directory>, Vec<Directory>), Refusal> {
        let peer = keypair.peer();
        let latest = |path: &Path| {
            let backups = backup::list_with_key(&Directory::new(path), keypair, None).ok()?.backups;
            Some(backups.iter().rfind(|backup| backup.origin.peer == peer)?.created)
        };
        for old in self.directories_of(peer) {
            if matches!(Lock::check(old.directory()), Err(LockError::Held { .. })) {
                let text = format!(
                    "a node is running in {}; stop it first, and never start it there again",
                    line(&old.directory().to_string_lossy())
                );
                return Err(Refusal::Unsafe(text.into()));
            }
            if let Some(genesis) = Restorer::new(old, None, now).genesis(keypair)?
                && height_in(old, Origin { network: genesis.network(), peer }) > Height(0)
            {
                // With today's date, an old copy would pass for the branch that was played last.
                let created =
                    latest(&old.game_backups()).map_or(now, |last| last.saturating_add(1));
                let (files, _) = Attachment::collect(old.directory());
                let subject = Subject::new(old.directory(), &genesis, keypair);
                subject.copy(&self.staged()?, files.as_ref(), created)?;
            }
        }
        let staged = self.scratch.game_backups();
        // An earlier command may have left its scratch directory behind.
        let staged = if self.owns_scratch.get() && staged.exists() { Some(staged) } else { None };
        let mut folders: Vec<_> =
            self.folders.iter().chain(&staged).map(|path| (latest(path), path)).collect();
        folders.sort_by(|one, other| other.cmp(one));
        let is_main = |(latest, path): &(Option<u64>, &PathBuf)| {
            latest.is_some() && !markers::is_local(&self.data_dir, &path.to_string_lossy())
        };
        let main =
            folders.iter().position(is_main).map(|index| Directory::new(folders.remove(index).1));
        Ok((main, folders.into_iter().map(|(_, path)| Directory::new(path)).collect()))
    }

    /// Names the places of `peer` that the operator has not named.
    pub(super) fn describe(&self, peer: PeerId) -> Message {
        let folders =
            self.folders.iter().filter(|path| has_backups(path, peer)).map(PathBuf::as_path);
        let found = self.directories_of(peer).map(DataDir::directory).chain(folders);
        found
            .filter(|path| !self.is_export && self.path.as_deref() != Some(path))
            .map(|path| format!("found the game in {}", line(&path.to_string_lossy())).into())
            .collect()
    }

    /// Gives `other` a place from which another command can restore it.
    pub(super) fn locate(&self, other: OtherGame) -> Option<OtherGame> {
        let directory = self.with_identity().find(|(_, peer)| *peer == other.peer);
        let place = directory.map_or(Path::new(&other.place), |(game, _)| game.directory());
        let place = if place.starts_with(self.scratch.directory()) {
            // The scratch directory is removed when this command ends.
            self.place()?
        } else {
            place.display().to_string()
        };
        Some(OtherGame { place, name: None, has_identity: directory.is_some(), ..other })
    }

    /// Returns the files that no backup has and the data directory lacks, each with a copy's path.
    pub(super) fn extras(&self, inspection: &Inspection<'_>) -> Vec<(String, PathBuf)> {
        let (facts, origin) = (&inspection.facts, inspection.origin());
        let Some(effect) = &facts.effect else { return Vec::new() };
        let is_wanted = |name: &String| {
            let leaves = facts.occupant.as_ref().is_some_and(|occupant| occupant.takes(name));
            name != IDENTITY
                && layout::find(name).is_some_and(|row| row.saved == Saved::No)
                && (leaves || !self.data_dir.directory().join(name).exists())
        };
        let mut extras = Vec::new();
        for old in self.directories_of(origin.peer) {
            if height_in(old, origin) == effect.height {
                let names = layout::archived().map(|(_, name)| name).filter(is_wanted);
                extras.extend(names.map(|name| (name.clone(), old.directory().join(name))));
            }
        }
        extras.retain(|(_, path)| path.is_file());
        // The `host` that founded a game of the same name by mistake was the usual command.
        let mut games: Vec<_> = set_aside::games(&self.data_dir).map(|game| (game, None)).collect();
        if let Some(Occupant::Game { place, .. }) = &facts.occupant {
            games.push((self.data_dir.clone(), Some(place.as_path())));
        }
        games.retain(|(game, _)| {
            game.genesis().is_ok_and(|genesis| genesis.name == inspection.genesis.name)
        });
        if self.has_friends
            && let Some((game, moved)) = games.last()
        {
            let names = [HOST_RULES, HOST_OPTIONS].into_iter();
            let names = names.filter(|name| game.directory().join(name).is_file());
            extras.extend(
                names.map(|name| (name.into(), moved.unwrap_or(game.directory()).join(name))),
            );
        }
        extras
    }

    /// Keeps the temporary files, if a step of the `advice` needs them.
    pub(super) fn keep_if_named<'a>(&self, advice: impl Iterator<Item = &'a Message>) {
        let is_temporary = |place: &str| Path::new(place).starts_with(self.scratch.directory());
        let mut commands = advice.flat_map(Message::steps).map(|step| &step.command);
        if commands
            .any(|next| matches!(next, Command::RestoreBackup { place, .. } if is_temporary(place)))
        {
            self.owns_scratch.set(false);
        }
    }

    pub(super) fn unread(&self) -> Option<String> {
        self.unread.clone()
    }

    /// Records that the search cannot open `path`, unless that is usual on any disk.
    fn note_unread(&mut self, path: &Path, error: io::Error) {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_usual = name.starts_with(['.', '$']) || SYSTEM_FOLDERS.contains(&&*name);
        if !is_usual && error.kind() != io::ErrorKind::NotFound {
            self.unread.get_or_insert(BackupError::at(path, "read")(error).to_string());
        }
    }

    pub(super) fn place(&self) -> Option<String> {
        self.path.as_ref().map(|path| path.display().to_string())
    }

    fn add_file(&mut self, path: &Path) -> Result<(), BackupError> {
        if !Self::is_backup(path) {
            self.is_export = true;
        } else if backup::is_listed(&path.to_string_lossy())
            || has_suffix(path, backup::ATTACHMENT_EXTENSION)
        {
            let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
            self.folders.push(parent.unwrap_or(Path::new(".")).to_owned());
        } else {
            // A folder's listing would skip this name.
            let name = format!("renamed{}", backup::EXTENSION);
            let staged = PathBuf::from(self.staged()?.place());
            copy(path, &staged.join(&name))?;
            let attachment =
                path.with_extension(backup::ATTACHMENT_EXTENSION.trim_start_matches('.'));
            if attachment.is_file() {
                copy(&attachment, &staged.join(attachment_name(&name)))?;
            }
        }
        Ok(())
    }

    /// Searches `root` breadth first. Links to folders are skipped.
    fn search(&mut self, root: &Path) {
        let home = self.data_dir.directory();
        let own = Identity::outside(home).ok().flatten().map(|own| own.address.peer);
        let home = home.canonicalize().ok();
        let mut queue = VecDeque::from([(root.to_owned(), 0)]);
        let mut room = MAX_FOLDERS;
        while let Some((path, depth)) = queue.pop_front() {
            let owner = owner_of(&DataDir::new(&path));
            if (owner.is_some() || path.join("lock").exists()) && path.canonicalize().ok() == home {
                continue;
            }
            let mut is_target = false;
            let entries = fs::read_dir(&path).map_err(|error| self.note_unread(&path, error));
            for entry in entries.into_iter().flatten().flatten() {
                let name = entry.file_name().to_string_lossy().into_owned();
                // Other programs use the same suffix.
                if !is_target && name.ends_with(backup::EXTENSION) && entry.path().is_file() {
                    match File::open(entry.path()) {
                        Ok(_) => is_target = Self::is_backup(&entry.path()),
                        Err(error) => self.note_unread(&entry.path(), error),
                    }
                }
                let is_foreign =
                    ["bots", SCRATCH].contains(&&*name) || name.starts_with(set_aside::PREFIX);
                // A data directory at the depth limit still has its backups one level further down.
                let is_wanted = if owner.is_some() {
                    !is_foreign && depth <= MAX_DEPTH
                } else {
                    depth < MAX_DEPTH
                };
                if is_wanted && entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                    if room == 0 {
                        self.is_partial = true;
                    } else {
                        queue.push_back((entry.path(), depth + 1));
                        room -= 1;
                    }
                }
            }
            self.directories.extend(owner.map(|peer| (DataDir::new(&path), peer)));
            if is_target {
                self.folders.push(path);
            }
        }
        // The operator may have moved unwanted backups into a subfolder.
        if own.is_some_and(|own| has_backups(root, own)) {
            let directories = self.directories.drain(..).map(|(old, _)| old.directory().to_owned());
            self.unused =
                self.folders.drain(..).chain(directories).filter(|path| path != root).collect();
        }
    }

    /// Returns the unused copy with the most blocks, if it has any above `height`.
    pub(super) fn later_copy(&self, origin: Origin, height: Height) -> Option<String> {
        let last_block = |path: &Path| {
            let backups =
                backup::list(&Directory::new(path)).into_iter().flat_map(|all| all.backups);
            let backed_up = backups.filter(|backup| backup.origin == origin).map(|own| own.newest);
            backed_up.chain(journal::highest_block(&journal::directory(path), origin).ok()).max()
        };
        let (last, path) = self.unused.iter().map(|path| (last_block(path), path)).max()?;
        (last > Some(height)).then(|| path.display().to_string())
    }

    /// Compares the game's other data directories with `effect`, and returns the warnings. Adds the
    /// blocks that only they have to its loss.
    pub(super) fn compare(&self, origin: Origin, effect: &mut Effect) -> Vec<Message> {
        let mut warnings = Vec::new();
        for old in self.directories_of(origin.peer) {
            let place = line(&old.directory().to_string_lossy());
            let unused = |cause: String| {
                format!(
                    "the journal in {place} {cause}. Before you start, try a later backup or a \
                     friend's node. Never start the game there again"
                )
            };
            warnings.push(
                match journal::highest_block(&journal::directory(old.directory()), origin) {
                    _ if old.genesis().is_ok_and(|other| other.network() != origin.network) => {
                        continue;
                    }
                    Err(error) => unused(format!("cannot be read ({})", line(&error.to_string()))),
                    Ok(last) if last > effect.height => {
                        effect.lost_blocks = effect.lost_blocks.max(last.0 - effect.height.0);
                        unused(format!("reaches block {last}, but is damaged or on another branch"))
                    }
                    Ok(last) if last < effect.height || self.is_export => continue,
                    Ok(_) if Move::of(old).is_some() => format!(
                        "the game in {place} has moved to another computer, which may have later \
                     nights. Never run it on both"
                    ),
                    Ok(_) => format!("never start the game in {place} again: it has the same key"),
                },
            );
        }
        warnings.into_iter().map(Message::from).collect()
    }

    fn directories_of(&self, peer: PeerId) -> impl Iterator<Item = &DataDir> {
        self.directories.iter().filter(move |(_, owner)| *owner == peer).map(|(old, _)| old)
    }

    /// Returns the data directories whose identity a restore may take: games, and one that is named.
    fn with_identity(&self) -> impl Iterator<Item = &(DataDir, PeerId)> {
        self.directories.iter().filter(|(old, _)| {
            let is_named = self.is_export || self.path.as_deref() == Some(old.directory());
            (is_named || is_game(old)) && old.directory().join(IDENTITY).is_file()
        })
    }

    /// Returns the folder for new backups. Its name keeps it from becoming the game's target.
    fn staged(&self) -> Result<Directory, BackupError> {
        Ok(Directory::new(self.workspace("game-backups")?.directory()))
    }
}

impl Drop for RestoreSource {
    fn drop(&mut self) {
        if self.owns_scratch.get() {
            // Otherwise the next restore that needs the directory removes it.
            let _ = files::remove_dir_all(self.scratch.directory());
        }
    }
}

/// Returns the key of the journal or the local backups in `data_dir`, if it is a data directory.
fn owner_of(data_dir: &DataDir) -> Option<PeerId> {
    if !data_dir.genesis_path().is_file() && !is_game(data_dir) {
        return None;
    }
    let of_backups = || {
        let listing = backup::list(&Directory::new(&data_dir.game_backups())).ok()?;
        Some(listing.backups.last()?.origin)
    };
    let origin = journal::origin(&journal::directory(data_dir.directory())).ok().flatten();
    Some(origin.or_else(of_backups)?.peer)
}

/// An unreadable journal has the height 0 here; [`RestoreSource::compare`] reports it.
fn height_in(data_dir: &DataDir, origin: Origin) -> Height {
    journal::highest_block(&journal::directory(data_dir.directory()), origin).unwrap_or_default()
}

fn has_backups(folder: &Path, peer: PeerId) -> bool {
    let listing = backup::list(&Directory::new(folder));
    listing.is_ok_and(|listing| listing.backups.iter().any(|backup| backup.origin.peer == peer))
}

fn has_suffix(path: &Path, suffix: &str) -> bool {
    path.to_string_lossy().ends_with(suffix)
}

pub(super) fn copy(from: &Path, to: &Path) -> Result<(), BackupError> {
    let unfinished = files::unfinished(to);
    let copy = || {
        let mut file =
            files::private().write(true).create(true).truncate(true).open(&unfinished)?;
        io::copy(&mut File::open(from)?, &mut file)?;
        files::sync(&file)?;
        drop(file);
        files::rename(&unfinished, to)
    };
    copy().map_err(|error| {
        // The first error matters more, but the game needs the space.
        let _ = files::remove_file(&unfinished);
        BackupError::at(from, "copy")(error)
    })
}
