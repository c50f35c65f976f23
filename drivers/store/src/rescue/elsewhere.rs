//! Advice for a data directory that has another key or game than the wanted one.
//!
//! A game that nobody has joined is [set aside](set_aside), so that the wanted one gets the usual
//! directory. Any other stays. The wanted game then goes to a *sibling*, a new directory beside this
//! one, which every later start and status names.

use std::path::{Path, PathBuf};

use bitcraps_api::user_text::line;
use bitcraps_protocol::identity::{NetworkId, PeerId};

use super::other_game::OtherGame;
use super::step::{Argument, Command, Purpose, RestoreMode};
use super::{ExistingKey, Guide, Message, Move, Shell, is_game, set_aside};
use crate::data_dir::DataDir;
use crate::{Identity, backup};

/// The suffix of a sibling's name.
const SIBLING: &str = "-restored";

/// The reason why `--set-aside` is refused.
pub(super) const STAYS: &str = "--set-aside moves only an intact game of your own that nobody has \
    joined, and whose files are on one disk.";

impl Guide<'_> {
    /// Returns the note of a `host` that founds a game, which is a mistake on a new computer.
    pub fn new_game_note(&self) -> Message {
        let text = "note: this is a new game. To continue one from another computer instead, quit \
                    before anybody joins.";
        Message::from(text).and(self.import_step(Purpose::LeaveWrongGame))
    }

    /// Repeats that note's step when such a `host` stops, if nobody has joined.
    pub fn unjoined_note(&self) -> Option<Message> {
        if !is_game(self.data_dir) || !set_aside::is_unjoined(self.data_dir) {
            return None;
        }
        let note = Message::from("note: nobody has joined this new game.");
        Some(note.and(self.import_step(Purpose::LeaveWrongGame)))
    }

    /// Returns the steps for a `place` whose identity, that of `peer`, cannot be unsealed.
    pub fn locked_source(&self, peer: PeerId, place: &str) -> Message {
        self.import_then(Purpose::ReplacePassphrase, peer, Argument::Target(place.into()))
    }

    /// Returns the steps for a `place` that has another game, with the identity of `peer`.
    pub fn other_source(&self, peer: PeerId, place: &str) -> Message {
        self.restore_elsewhere(peer, true, Argument::Target(place.into()))
    }

    /// Describes backups that do not belong to this directory, and how to restore them.
    pub(super) fn other_game(&self, other: &OtherGame) -> Message {
        let OtherGame { place, peer, has_own_key, name, has_identity } = other;
        let whose =
            if *has_own_key { "another game of this key" } else { "another recovery phrase" };
        let cause = Message::from(format!("{} has backups of {whose}.", line(place)));
        let sibling = self.sibling_with(*peer);
        // In a sibling, only a backup's name tells the key's games apart.
        let name = match name {
            Some(name) if sibling.is_some() || !set_aside::is_possible(self.data_dir) => {
                name.clone()
            }
            Some(_) | None => {
                let source = Argument::Target(place.clone());
                return cause.and(self.restore_elsewhere(*peer, *has_identity, source));
            }
        };
        let restore =
            Command::RestoreBackup { place: place.clone(), name, replace: false, dry_run: false };
        cause.and(match sibling {
            Some(shell) if shell.data_dir.iter().any(|path| DataDir::new(path).has_genesis()) => {
                shell.step(Purpose::UseOtherDirectory, Command::Status)
            }
            Some(shell) => shell.step(Purpose::UseOtherDirectory, restore),
            None => {
                let shell = self.new_sibling();
                shell
                    .step(Purpose::ImportOtherKey, Command::ImportKey(ExistingKey::Keep))
                    .and(shell.step(Purpose::ThenRestore, restore))
            }
        })
    }

    /// Returns the steps for an unused directory whose target has the backups of another key.
    pub(super) fn restore_other_key(&self) -> Message {
        let listing = self.backup.and_then(|target| backup::list(target).ok());
        let peer = listing.and_then(|listing| Some(listing.backups.last()?.origin.peer));
        match peer.zip(self.known_target()) {
            Some((peer, place)) => {
                self.import_then(Purpose::ImportOtherKey, peer, Argument::Target(place))
            }
            None => self.import_step(Purpose::ImportOtherKey),
        }
    }

    /// Returns the steps that restore another game, that of `peer`. They need no recovery phrase if
    /// its `source` has the identity.
    pub(super) fn restore_elsewhere(
        &self,
        peer: PeerId,
        has_identity: bool,
        source: Argument,
    ) -> Message {
        let (shell, existing) = self.free_directory();
        let sets_aside = existing == ExistingKey::SetAside;
        let has_identity = has_identity || sets_aside && has_key(self.data_dir.directory(), peer);
        if !has_identity || self.sibling_with(peer).is_some() {
            return self.import_then(Purpose::ImportOtherKey, peer, source);
        }
        let mode = if sets_aside { RestoreMode::SetAside } else { RestoreMode::Plain };
        shell.step(Purpose::RestoreOtherGame, Command::RestoreGame(source, mode))
    }

    /// Returns the steps that import the key of `peer`, unless a sibling has it, and then restore.
    pub(super) fn import_then(&self, purpose: Purpose, peer: PeerId, source: Argument) -> Message {
        if let Some(shell) = self.sibling_with(peer) {
            return shell.restore_step(Purpose::UseOtherDirectory, source);
        }
        let (shell, existing) = self.free_directory();
        shell
            .step(purpose, Command::ImportKey(existing))
            .and(shell.restore_step(Purpose::ThenRestore, source))
    }

    /// Returns the step that imports an unknown key. If a sibling may have it, that is the import
    /// into this directory, whose refusal names the right one.
    pub(super) fn import_step(&self, purpose: Purpose) -> Message {
        let (shell, existing) = self.free_directory();
        let shell = if self.siblings().next().is_some() { &self.shell } else { &shell };
        shell.step(purpose, Command::ImportKey(existing))
    }

    /// Returns the alternatives to an import that was refused, because another key is here.
    pub(super) fn import_choices(&self, tried: ExistingKey) -> Message {
        let here = if set_aside::is_possible(self.data_dir) {
            self.shell.step(Purpose::SetGameAside, Command::ImportKey(ExistingKey::SetAside))
        } else if tried == ExistingKey::SetAside {
            Message::from(STAYS)
        } else {
            Message::default()
        };
        here.and(
            self.new_sibling()
                .step(Purpose::ImportElsewhere, Command::ImportKey(ExistingKey::Keep)),
        )
    }

    /// Names the siblings that have a game, because the usual commands do not reach them.
    pub(super) fn sibling_warnings(&self) -> impl Iterator<Item = Message> {
        self.siblings().filter_map(|path| {
            let sibling = DataDir::new(&path);
            if !is_game(&sibling) || Move::of(&sibling).is_some() {
                return None;
            }
            let genesis = sibling.genesis().ok()?;
            let text = format!(
                "the restored game \"{}\" is in {}, which this command does not use. To make it \
                 the usual game, stop both, move {} away, and give its name to that directory.",
                line(&genesis.name.to_string()),
                line(&path.to_string_lossy()),
                self.home()
            );
            let step = self.shell_in(path).step(Purpose::UseOtherDirectory, Command::Status);
            Some(Message::from(text).and(step))
        })
    }

    /// Returns the notation for the directory into which earlier advice has imported `peer`. Another
    /// import would leave two validators with one key.
    pub(super) fn sibling_with(&self, peer: PeerId) -> Option<Shell> {
        self.siblings().find(|path| has_key(path, peer)).map(|path| self.shell_in(path))
    }

    /// Returns the notation for a directory that can take another key, by preference this one, and
    /// what happens to the key that it has.
    fn free_directory(&self) -> (Shell, ExistingKey) {
        if matches!(Identity::outside(self.data_dir.directory()), Ok(None)) {
            (self.shell.clone(), ExistingKey::Keep)
        } else if set_aside::is_possible(self.data_dir) {
            (self.shell.clone(), ExistingKey::SetAside)
        } else {
            (self.new_sibling(), ExistingKey::Keep)
        }
    }

    fn new_sibling(&self) -> Shell {
        self.shell_in(self.sibling_path(self.siblings().count() + 1))
    }

    fn siblings(&self) -> impl Iterator<Item = PathBuf> {
        (1..usize::MAX).map(|number| self.sibling_path(number)).take_while(|path| path.exists())
    }

    fn sibling_path(&self, number: usize) -> PathBuf {
        let home = self.data_dir.directory();
        let home = std::path::absolute(home).unwrap_or_else(|_| home.to_owned());
        let mut name = home.file_name().unwrap_or_default().to_owned();
        name.push(if number == 1 { SIBLING.into() } else { format!("{SIBLING}-{number}") });
        home.with_file_name(name)
    }

    fn shell_in(&self, path: PathBuf) -> Shell {
        Shell { data_dir: Some(path), ..self.shell.clone() }
    }
}

/// Returns the networks that the operator does not want in `data_dir`: those that were set aside,
/// and those from whose directories earlier advice has led here.
pub(super) fn abandoned_networks(data_dir: &DataDir) -> Vec<NetworkId> {
    let home = data_dir.directory();
    let name = home.file_name().unwrap_or_default().to_string_lossy();
    let earlier = name.match_indices(SIBLING).map(|(end, _)| home.with_file_name(&name[..end]));
    let earlier = earlier.filter_map(|path| Some(DataDir::new(&path).genesis().ok()?.network()));
    earlier.chain(set_aside::networks(data_dir)).collect()
}

pub(super) fn has_key(home: &Path, peer: PeerId) -> bool {
    matches!(Identity::outside(home), Ok(Some(key)) if key.address.peer == peer)
}
