//! The results of an inspection. They are plain data, so that a plan cannot read anything else.

use std::path::PathBuf;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::time::BlockTime;

use super::other_game::OtherGame;
use super::state::{Date, GameState, LIVE};
use super::{Move, Problem};
use crate::backup::attachment::Attachment;
use crate::backup::{Backup, Missing};

pub(super) const GENESIS: &str = "genesis";
/// The copy of the network's keys that the game's first bot has.
pub(super) const BOT_KEYS: &str = "bots/1/network-keys";

/// The date of a backup, and the state that it holds.
pub(super) type Snapshot = (Date, GameState);

/// One game in a data directory and its backups.
#[derive(Default)]
pub(super) struct Facts {
    /// The game's encoded genesis.
    pub(super) genesis: Vec<u8>,
    /// The game or network that must make room. The other facts describe the directory without it.
    pub(super) occupant: Option<Occupant>,
    /// The directory's files that can be read, and those that exist but cannot.
    pub(super) files: Attachment,
    pub(super) unreadable: SortedMap<String, Unreadable>,
    /// The errors of the targets, earlier journals and copies that the other facts leave out.
    pub(super) uncompared: Vec<String>,
    pub(super) is_genesis_intact: bool,
    pub(super) is_game: bool,
    pub(super) journal: Journal,
    /// The best chain, if the journal is damaged or lacks some of it.
    pub(super) effect: Option<Effect>,
    /// The backups from which the journal is replaced.
    pub(super) basis: Option<Basis>,
    /// The height that the directory's files have seen, or 0 if that is unknown.
    pub(super) files_height: Height,
    /// The copies of the state on all branches, highest first.
    pub(super) copies: Vec<Snapshot>,
    /// The best copy from a period whose blocks were restored without their files.
    pub(super) overdue: Option<GameState>,
}

/// A file that cannot be read. It may be newer than any copy, so it is never overwritten.
#[derive(Clone, Default)]
pub(super) struct Unreadable {
    pub(super) error: String,
    /// The unused path to which a restore moves it.
    pub(super) aside: PathBuf,
}

/// The content of a data directory that gives way to another game, and moves to `place`.
#[derive(Clone, Debug)]
pub(super) enum Occupant {
    /// A key with its game. An `obstacle` is the reason why they have to stay.
    Game { place: PathBuf, obstacle: Option<&'static str> },
    /// A network without blocks.
    Network { place: PathBuf, name: String },
}

/// The journal of a data directory.
#[derive(Default)]
pub(super) struct Journal {
    /// Its problem, whatever the backups have.
    pub(super) problem: Option<Problem>,
    pub(super) height: Height,
    /// The greatest height of the journals that repairs have moved aside.
    pub(super) earlier_height: Height,
    /// The errors of those that cannot be read.
    pub(super) unreadable: Vec<String>,
    /// The key's role, if the journal has blocks but replaces a lost one, and has no vote since.
    pub(super) voteless: Option<Role>,
}

/// The role of the key at a block.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Role {
    /// The number of validators, if the key is one of them.
    pub(super) validators: Option<usize>,
    /// Whether the key hosts a game.
    pub(super) hosts: bool,
}

/// The state to which a restore returns a journal.
#[derive(Clone, Debug, Default)]
pub struct Effect {
    /// The height of the last restored block.
    pub height: Height,
    /// The time of that block.
    pub time: BlockTime,
    /// The number of later final blocks that are known to have existed.
    pub lost_blocks: u64,
    /// The place to which the existing journal is moved, if there is one.
    pub aside: Option<PathBuf>,
    /// The place and name of a higher backup, if it is of a branch that was abandoned.
    pub other_branch: Option<(String, String)>,
    /// The earlier blocks that the backups lack.
    pub missing: Missing,
    /// The errors of the backups and history files that it does without.
    pub(super) faults: Vec<String>,
    /// The place of the backups that are used, if any.
    pub(super) place: Option<String>,
    pub(super) role: Role,
    pub(super) keeps_votes: bool,
}

/// A chain of backups that replaces the journal.
#[derive(Default)]
pub(super) struct Basis {
    /// The date of its last backup.
    pub(super) date: Date,
    /// Its last intact copy of the state.
    pub(super) state: Option<GameState>,
    /// Whether the journal is on another branch.
    pub(super) is_fork: bool,
    /// Whether it is known that the key hosts a game in it.
    pub(super) hosts: bool,
    /// The full name of its target, unless that is part of a data directory.
    pub(super) target: Option<String>,
}

/// The arguments of `game restore`, and the facts that follow from them.
#[derive(Default)]
pub(super) struct Options {
    /// The secrets in `--link`.
    pub(super) link: Option<Attachment>,
    pub(super) is_link_foreign: bool,
    /// Whether `--take-back` has a move to end.
    pub(super) takes_back: bool,
    /// Whether there is a target, and it has no backup of the key.
    pub(super) lacks_backups: bool,
    /// The place of the target, if it has backups of the game.
    pub(super) target: Option<String>,
    /// The directory with the source's identity, if the data directory needs that.
    pub(super) identity: Option<PathBuf>,
    /// Whether friends' nodes have sent blocks.
    pub(super) has_friends: bool,
    /// The files that no backup has, each with the path of a copy.
    pub(super) extras: Vec<(String, PathBuf)>,
}

/// The facts behind the advice for a stopped node. Every start needs them, so they are limited to
/// what shows whether a restore is needed: the journal, the genesis and the network's keys.
#[derive(Default)]
pub(super) struct Survey {
    pub(super) facts: Facts,
    pub(super) moved: Option<Move>,
    /// The state of a directory that lacks its genesis, or else its key.
    pub(super) vacancy: Option<Vacancy>,
    /// Whether the key is the only validator of the genesis.
    pub(super) is_founder: bool,
    /// Whether the game's own backups show that it was played.
    pub(super) was_played: bool,
    pub(super) is_loss_accepted: bool,
    /// The places of the game's own backups, and of the configured target.
    pub(super) local: String,
    pub(super) configured: Option<String>,
    pub(super) is_configured_unreachable: bool,
    /// The greatest height that a backup or an earlier journal claims.
    pub(super) claimed_height: Height,
    /// The place with the best backups, if a restore may help, but they could not be verified.
    pub(super) unverified: Option<String>,
    /// The place with a game of the key that may replace a network without blocks.
    pub(super) hidden_game: Option<String>,
    /// The backup that was played last in a target, if it is of another branch, and its place.
    pub(super) stray: Option<(String, Backup)>,
    /// Another game in a target, which the operator may have meant.
    pub(super) other_game: Option<OtherGame>,
}

/// A data directory that lacks its genesis, or else its key.
#[derive(Clone, Copy, Default)]
pub(super) struct Vacancy {
    pub(super) has_key: bool,
    /// Whether that key has never voted.
    pub(super) is_key_new: bool,
    /// Whether the directory has a journal or a game's backups.
    pub(super) is_used: bool,
    /// Whether the configured target has the backups of any key.
    pub(super) is_target_used: bool,
}

impl Facts {
    /// Returns the date of the blocks that the directory's files have seen.
    pub(super) fn own_blocks(&self) -> Option<Date> {
        (self.files_height > Height(0)).then_some((self.files_height, LIVE))
    }

    /// Returns whether the directory has the file `name`, readable or not.
    pub(super) fn has(&self, name: &str) -> bool {
        self.files.0.contains_key(name) || self.unreadable.contains_key(name)
    }
}

impl Role {
    /// Returns whether the key is the only validator.
    pub(super) fn is_sole(self) -> bool {
        self.validators == Some(1)
    }
}

impl Survey {
    /// Returns the problem that the journal has, if the claims of the backups are true.
    pub(super) fn symptom(&self) -> Option<Problem> {
        let journal = &self.facts.journal;
        if journal.problem.is_some() {
            return journal.problem;
        }
        if journal.height >= self.claimed_height {
            return None;
        }
        Some(if journal.height == Height(0) { Problem::Empty } else { Problem::Behind })
    }
}
