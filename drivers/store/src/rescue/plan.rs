//! Decides what a restore writes, from [`Facts`] alone. It does no I/O.
//!
//! The order of the writes makes a restore safe in a crash: a repetition completes it, and no state
//! in between can start as a public game or pass for another node's directory.

use std::path::PathBuf;

use bitcraps_protocol::collections::{SortedMap, SortedSet};

use super::facts::{Effect, Facts, GENESIS, Occupant, Options, Role, Unreadable};
use super::state::{Privacy, Record};
use super::{Problem, merge};
use crate::backup::attachment::Attachment;
use crate::data_dir::layout::{self, BACKUP_TARGET, GAME_STATE, HOST_OPTIONS, HOST_RULES};

/// The writes of a restore, in order, and their result.
#[derive(Default)]
pub(super) struct Plan {
    pub(super) writes: Vec<Write>,
    pub(super) restored: Restored,
    /// The files that are written or removed.
    pub(super) changed: SortedSet<String>,
    /// Whether the game comes from friends, and neither they nor a backup have its options.
    pub(super) lacks_options: bool,
    /// The unreadable files that stay where they are.
    pub(super) unreadable: SortedMap<String, Unreadable>,
    /// The files that exist after the writes so far.
    present: SortedSet<String>,
    /// Whether the directory is a game's after those writes.
    is_game: bool,
    /// Its record after them.
    record: Record,
}

/// One change to a data directory. It is durable before the next one begins.
pub(super) enum Write {
    /// Moves the occupant away. With `keeps_key`, the directory retains a copy of its key.
    SetAside { occupant: Occupant, keeps_key: bool },
    /// Copies the identity from this directory.
    Identity(PathBuf),
    /// Stores the privacy and the date of the files.
    Record(Record),
    /// Creates or replaces a file.
    File(String, Vec<u8>),
    /// Moves a file that cannot be read out of the way.
    Keep(String, Unreadable),
    /// Removes a file.
    Remove(String),
    /// Makes the directory [a game's](super::is_game).
    GameBackups,
    /// Replaces the journal.
    Journal,
    /// Lets a sole validator vote: it has nobody to ask for its lost votes.
    AcceptLoss,
    /// Copies a file without which the game can still start.
    Extra(String, PathBuf),
    /// Ends a move. With `forgets_votes`, it first records the loss of the other computer's votes.
    TakeBack { forgets_votes: bool },
    /// Records this target in place of one that is absent, as when another computer mounts the same
    /// disk elsewhere.
    FollowDisk(String),
}

/// The result of a restore.
#[derive(Clone, Debug, Default)]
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

/// The reason why a restore changes nothing.
#[derive(Debug)]
pub(super) enum Objection {
    /// A game would be taken back without the nights on the other computer.
    NoLaterBackups,
    /// The link belongs to another game.
    ForeignLink,
    /// The game in the directory has to stay, for this reason.
    Occupied(&'static str),
}

/// Returns the reason to refuse `game restore`, if there is one.
pub(super) fn objection(facts: &Facts, options: &Options) -> Option<Objection> {
    match facts.occupant {
        _ if options.takes_back && options.lacks_backups => Some(Objection::NoLaterBackups),
        _ if options.is_link_foreign => Some(Objection::ForeignLink),
        Some(Occupant::Game { obstacle, .. }) => obstacle.map(Objection::Occupied),
        Some(Occupant::Network { .. }) | None => None,
    }
}

/// Plans a `game restore` that has no [`objection`].
pub(super) fn plan(facts: &Facts, options: &Options) -> Plan {
    let mut plan = Plan::new(facts);
    let unresolved = if facts.effect.is_some() { None } else { facts.journal.problem };
    plan.restored = Restored { effect: facts.effect.clone(), unresolved, ..Restored::default() };
    if let Some(occupant) = facts.occupant.clone() {
        plan.writes.push(Write::SetAside { occupant, keeps_key: options.identity.is_none() });
    }
    if unresolved.is_none() {
        plan.writes.extend(options.identity.clone().map(Write::Identity));
    }
    plan.merge_files(facts, options.link.as_ref());
    if !facts.is_genesis_intact && !plan.changed.contains(GENESIS) {
        plan.restore(GENESIS, facts.genesis.clone());
    }
    plan.announce_game(facts);
    let mut voteless = facts.journal.voteless;
    if let Some(effect) = &facts.effect {
        plan.writes.push(Write::Journal);
        if !effect.keeps_votes {
            voteless = Some(effect.role);
        }
    }
    if unresolved.is_none() {
        if voteless.is_some_and(Role::is_sole) {
            plan.writes.push(Write::AcceptLoss);
        }
        plan.mark_game(voteless);
    }
    if plan.restored.failure().is_none() {
        plan.copy_extras(options);
        if options.takes_back {
            plan.writes.push(Write::TakeBack { forgets_votes: voteless.is_none() });
        }
        // A record that was restored or guessed may name another computer's path.
        let had_guessed = merge::own_record(facts).privacy.is_none();
        if had_guessed || plan.changed.contains(BACKUP_TARGET) {
            plan.writes.extend(options.target.clone().map(Write::FollowDisk));
        }
    }
    plan
}

/// Plans the writes that precede the genesis and the journal of `backup restore`.
pub(super) fn before_replacement(facts: &Facts) -> Plan {
    let mut plan = Plan::new(facts);
    plan.merge_files(facts, None);
    plan.announce_game(facts);
    plan
}

/// Plans the writes that follow the journal of `backup restore` or an import.
pub(super) fn after_replacement(facts: &Facts) -> Plan {
    let mut plan = Plan::new(facts);
    plan.mark_game(facts.journal.voteless);
    plan
}

impl Plan {
    fn new(facts: &Facts) -> Self {
        let unreadable = facts.unreadable.clone();
        let present = facts.files.0.keys().chain(unreadable.keys()).cloned().collect();
        Self {
            present,
            unreadable,
            is_game: facts.is_game,
            record: merge::own_record(facts),
            ..Self::default()
        }
    }

    fn merge_files(&mut self, facts: &Facts, link: Option<&Attachment>) {
        let (own, mut state) = (merge::own(facts), merge::with_all(facts, link));
        self.restored.are_files_stale = state.is_stale();
        self.restored.is_privacy_unknown = state.privacy.is_none();
        let record = state.record();
        let files = layout::attached().filter_map(|(name, _)| state.files.0.remove_entry(&name));
        let files: Vec<_> =
            files.filter(|(name, new)| own.files.0.get(name) != Some(new)).collect();
        if files.is_empty() && record == own.record() && record.privacy.is_some() {
            return;
        }
        // First the privacy, so that a crash cannot leave a public network behind. The files keep
        // their old date until all are written, so a repetition writes the rest.
        if !files.is_empty() {
            self.store(Record { privacy: record.privacy, ..own.record() });
        }
        for (name, content) in files {
            // After a crash, `peers` without a genesis would pass for a relay's directory.
            if name == "peers" && !facts.has(GENESIS) {
                self.restore(GENESIS, facts.genesis.clone());
            }
            self.restore(&name, content);
        }
        self.store(record);
        // The record of the game's target is missing with the attachments.
        if self.restored.is_privacy_unknown
            && let Some(target) = facts.basis.as_ref().and_then(|basis| basis.target.as_ref())
            && !self.present.contains(BACKUP_TARGET)
        {
            self.write(BACKUP_TARGET, format!("{target}\n").into_bytes());
        }
    }

    fn store(&mut self, record: Record) {
        if self.present.insert(GAME_STATE.into())
            || self.unreadable.contains_key(GAME_STATE)
            || record != self.record
        {
            self.record = record.clone();
            self.change(GAME_STATE, Write::Record(record));
        }
    }

    /// Precedes the journal: after a crash, its blocks alone would pass for another node's.
    fn announce_game(&mut self, facts: &Facts) {
        if facts.basis.as_ref().is_some_and(|basis| basis.hosts) {
            self.become_game();
        }
    }

    /// Follows the journal, in which the key has the `voteless` role if it was just restored.
    fn mark_game(&mut self, voteless: Option<Role>) {
        if voteless.is_some_and(|role| role.hosts) {
            self.become_game();
        }
        // Other public nodes' backups have no attachment if stored by 0.5.0 or earlier.
        if !self.is_game && self.record.privacy.is_none() {
            // The restore that has left the gap had to guess it.
            if self.record.gap.is_some() {
                self.remove(BACKUP_TARGET);
            }
            self.store(Record { privacy: Some(Privacy::Public), ..self.record.clone() });
        }
    }

    fn become_game(&mut self) {
        if !self.is_game {
            self.is_game = true;
            self.writes.push(Write::GameBackups);
        }
    }

    fn copy_extras(&mut self, options: &Options) {
        if self.restored.effect.is_none() {
            return;
        }
        self.lacks_options = options.has_friends && !self.present.contains(HOST_OPTIONS);
        for (name, path) in &options.extras {
            // A rules file belongs to the options that name it.
            let is_wanted = name != HOST_RULES || self.lacks_options;
            if is_wanted && self.present.insert(name.clone()) {
                self.restored.files.push(name.clone());
                self.writes.push(Write::Extra(name.clone(), path.clone()));
            }
        }
    }

    /// Writes a file that the report lists.
    fn restore(&mut self, name: &str, content: Vec<u8>) {
        self.restored.files.push(name.to_owned());
        self.write(name, content);
    }

    fn write(&mut self, name: &str, content: Vec<u8>) {
        self.present.insert(name.to_owned());
        self.change(name, Write::File(name.to_owned(), content));
    }

    fn remove(&mut self, name: &str) {
        if self.present.remove(name) {
            self.change(name, Write::Remove(name.to_owned()));
        }
    }

    fn change(&mut self, name: &str, write: Write) {
        if let Some((name, file)) = self.unreadable.remove_entry(name) {
            self.writes.push(Write::Keep(name, file));
        }
        self.changed.insert(name.to_owned());
        self.writes.push(write);
    }
}

impl Restored {
    /// Returns the problem for which the command fails, although the other files are restored.
    pub(super) fn failure(&self) -> Option<Problem> {
        self.unresolved.filter(|problem| matches!(problem, Problem::Missing | Problem::Damaged))
    }
}
