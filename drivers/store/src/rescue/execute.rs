//! Performs the writes of a [`Plan`], in its order. Callers hold the data directory's lock.

use std::path::Path;

use bitcraps_api::user_text::line;
use bitcraps_protocol::collections::SortedSet;

use super::blocks::Source;
use super::facts::{Effect, Occupant, Role, Unreadable};
use super::inspect::Inspection;
use super::plan::{Plan, Write};
use super::{ACCEPTED, Message, is_game, markers, record_file, set_aside};
use crate::backup::attachment::Attachment;
use crate::backup::location::remembered;
use crate::backup::{self, BackupError, Directory, Restore, Subject, Unusable};
use crate::data_dir::layout::{self, Scope};
use crate::data_dir::{AUDIT_DIRECTORY, DataDir};
use crate::journal::{self, Replacement};
use crate::{access, files};

impl Inspection<'_> {
    /// Fails if the permissions or the free space would stop `plan`. It changes nothing.
    pub(super) fn check(&self, plan: &Plan) -> Result<(), BackupError> {
        let data_dir = self.restorer.data_dir;
        let directory = journal::directory(data_dir.directory());
        if let Some(Occupant::Network { place, .. }) = &self.facts.occupant {
            journal::check_move_aside(&directory, &network_files(data_dir))
                .map_err(BackupError::at(place, "create"))?;
        }
        self.source.iter().try_for_each(|source| source.check(&directory))?;
        for path in plan.changed.iter().map(|name| data_dir.directory().join(name)) {
            access::replaceable(&path)
                .and_then(|()| access::replaceable(&files::unfinished(&path)))
                .map_err(BackupError::at(&path, "write"))?;
        }
        Ok(())
    }

    /// Performs `plan`, and returns the warnings. An extra file that it fails to copy is removed
    /// from the plan's result.
    pub(super) fn execute(&self, plan: &mut Plan) -> Result<Vec<Message>, Unusable> {
        let data_dir = self.restorer.data_dir;
        let home = data_dir.directory();
        let directory = journal::directory(home);
        let mut warnings = Vec::new();
        for write in &plan.writes {
            match write {
                Write::SetAside { occupant: Occupant::Game { .. }, keeps_key } => {
                    set_aside::run(data_dir, *keeps_key)?;
                }
                Write::SetAside { occupant: Occupant::Network { place, .. }, .. } => {
                    journal::move_aside(&directory, &network_files(data_dir), place)
                        .map_err(BackupError::at(place, "create"))?;
                }
                Write::Identity(from) => set_aside::copy_identity(from, data_dir)?,
                Write::Record(record) => record_file::write(data_dir, record)?,
                Write::File(name, content) => write_file(&home.join(name), content)?,
                Write::Keep(name, Unreadable { aside, .. }) => {
                    files::rename(home.join(name), aside)
                        .map_err(BackupError::at(aside, "create"))?;
                }
                Write::Remove(name) => remove_file(&home.join(name))?,
                Write::GameBackups => {
                    let path = data_dir.game_backups();
                    files::create_subdirectory(&path).map_err(BackupError::at(&path, "create"))?;
                }
                Write::Journal => {
                    let found = self.source.as_ref().zip(self.facts.effect.as_ref());
                    let (source, effect) = found.expect("a plan has only the chain that was found");
                    source.write(&directory, effect)?;
                }
                Write::AcceptLoss => accept_loss(data_dir)?,
                Write::Extra(name, from) => {
                    if let Err(error) = super::source::copy(from, &home.join(name)) {
                        plan.restored.files.retain(|restored| restored != name);
                        warnings.push(format!("{error}; the game can start without it").into());
                    }
                }
                Write::TakeBack { forgets_votes } => {
                    if *forgets_votes {
                        self.forget_votes()?;
                    }
                    remove_file(&data_dir.moved_marker())?;
                }
                Write::FollowDisk(place) => warnings.extend(follow_disk(data_dir, place)),
            }
        }
        Ok(warnings)
    }

    /// Rebuilds the journal from a new backup of it, which records the loss of the key's votes.
    fn forget_votes(&self) -> Result<(), Unusable> {
        let Self { restorer, genesis, keypair, .. } = self;
        let (data_dir, home) = (restorer.data_dir, restorer.data_dir.directory());
        let subject = Subject::new(home, genesis, keypair);
        // A game keeps the backup, which a repetition needs after a crash. Others have their peers.
        let scratch = home.join("take-back.unfinished");
        let temporary = Directory::new(&scratch);
        let target = if is_game(data_dir) { &restorer.local } else { &temporary };
        let (files, _) = Attachment::collect(home);
        let chain = [subject.copy(target, files.as_ref(), restorer.now)?];
        let reached = backup::verify((target, &chain), keypair)?.reached;
        Restore::plan(home, (target, &chain), keypair, true)?.run()?;
        files::ignore_missing(files::remove_dir_all(&scratch))
            .map_err(BackupError::at(&scratch, "remove"))?;
        if reached.header.height.0 > 0 && Role::of(&reached, keypair.peer()).is_sole() {
            accept_loss(data_dir)?;
        }
        Ok(())
    }
}

impl Source<'_> {
    /// Fails if the chain cannot replace the journal at `directory`. It changes nothing.
    pub(super) fn check(&self, directory: &Path) -> Result<(), BackupError> {
        match self {
            Self::Journal(repair) => Ok(repair.check()?),
            Self::Backups(splice) => {
                // The blocks from an old journal need space too.
                let bytes = splice
                    .visit(|records| records.map(|record| record.bytes.len() as u64).sum())?;
                let files = splice.chain.iter().map(|file| file.bytes).sum();
                Ok(Replacement::check(directory, u64::max(bytes, files))?)
            }
        }
    }

    /// Replaces the journal at `directory` with the chain, which has this `effect`.
    pub(super) fn write(&self, directory: &Path, effect: &Effect) -> Result<(), BackupError> {
        match self {
            Self::Journal(repair) => Ok(repair.write()?),
            Self::Backups(splice) => {
                let mut new = Replacement::begin(directory, splice.origin, true)?;
                splice.visit(|records| new.extend(records))??;
                Ok(new.commit(effect.aside.as_deref())?)
            }
        }
    }
}

/// Lets the validator in `data_dir` vote at its next start, although its votes are lost.
pub(super) fn accept_loss(data_dir: &DataDir) -> Result<(), BackupError> {
    let path = journal::directory(data_dir.directory()).join(ACCEPTED);
    files::create_whole(&path, &[]).map_err(BackupError::at(&path, "create"))
}

pub(super) fn write_file(path: &Path, content: &[u8]) -> Result<(), BackupError> {
    let parent = path.parent().map_or(Ok(()), files::create_subdirectory);
    parent.and_then(|()| files::create_whole(path, content)).map_err(BackupError::at(path, "write"))
}

pub(super) fn remove_file(path: &Path) -> Result<(), BackupError> {
    files::ignore_missing(files::remove_file(path)).map_err(BackupError::at(path, "remove"))
}

/// Returns the files beside the journal that belong to the directory's network.
fn network_files(data_dir: &DataDir) -> Vec<&'static str> {
    let home = data_dir.directory();
    // The audit log is signed for its network, and no other can continue it.
    let names: SortedSet<_> = layout::names(Scope::Network).chain([AUDIT_DIRECTORY]).collect();
    let mut names = Vec::from_iter(names);
    names.retain(|name| home.join(name) != journal::directory(home) && home.join(name).exists());
    // While the genesis is there, another restore moves the rest.
    names.sort_by_key(|name| home.join(name) == data_dir.genesis_path());
    names
}

/// Records `place` if the game's target is absent. Returns a warning, since it may be an old copy.
fn follow_disk(data_dir: &DataDir, place: &str) -> Option<Message> {
    let last = remembered(data_dir)?;
    if !markers::is_absent(&last) || markers::is_local(data_dir, place) {
        return None;
    }
    let warning = match markers::remember_target(data_dir, Path::new(place)) {
        Err(error) => error.to_string(),
        Ok(()) => format!(
            "the game was backed up to {0}. If {1} is only a copy, restore from the original too, \
             which may have later nights. {0} is empty or missing, so new backups go to {1}; \
             --backup changes that",
            line(&last),
            line(place)
        ),
    };
    Some(warning.into())
}
