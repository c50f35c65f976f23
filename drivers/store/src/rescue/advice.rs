//! Chooses the next step for a stopped game from the [`plan`] of its restore. It does no I/O; a
//! [`Guide`](super::Guide) turns the step into commands.

use super::facts::{GENESIS, Options, Role, Survey, Vacancy};
use super::plan::plan;
use super::{Move, state};
use crate::data_dir::layout::{BACKUP_TARGET, NETWORK_KEYS};

/// The largest network in which a validator cannot learn its lost votes from the others.
const MAX_WITHOUT_RECOVERY: usize = 3;

/// A reason not to start a game as it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// The game is on its way to or from another computer.
    #[error(transparent)]
    Moved(Move),
    /// The directory has a game, but not its key.
    #[error("the game's identity is missing")]
    NoIdentity,
    /// The directory is unused, but its target is not. It may be shared with another node.
    #[error("the backup target has backups of another key")]
    OtherKey,
    /// The directory is new. Its name precedes the message.
    #[error("has no network yet")]
    NoNetwork,
    /// There is no network, and the key was imported. Such a key abstains, so a new network would
    /// never start.
    #[error("has no network yet, and its key has been used before")]
    NotRestored,
    /// The key has founded another network before the restore.
    #[error("the network here has no blocks, but the backups have another game of this key")]
    HidesGame,
    /// The key has a game, but the directory has no usable genesis.
    #[error("the game's genesis is missing")]
    NoGenesis,
    /// A start would make a private game public.
    #[error("the game is private, but its network keys are missing")]
    NoKeys,
    /// Nothing shows whether a start would make a private game public.
    #[error(
        "the game may be private: it has no keys, and nothing shows that it is public, as after a \
         restore from backups without their `.files`"
    )]
    PrivacyUnknown,
    /// The same, because the file that would show it cannot be used.
    #[error(
        "the file `game-state` is damaged or unreadable, so the network may be private. If it is \
         public, delete that file"
    )]
    UnreadableState,
    /// The key has been used, but there is no journal.
    #[error("the game's journal is missing")]
    Missing,
    /// The journal was started again from genesis.
    #[error("the game's journal has lost all its blocks")]
    Empty,
    /// A node cannot start from it.
    #[error("the game's journal is damaged")]
    Damaged,
    /// A backup or an earlier journal continues it.
    #[error("the game's journal lacks its newest blocks")]
    Behind,
}

/// The kind of the operator's next step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Remedy {
    /// Start the node.
    Start(Start),
    /// Run `game restore`, with this `--target` if any.
    Restore(Option<String>),
    /// Look for blocks elsewhere, because no known backup is usable.
    FindBackup,
    /// Make the genesis readable, or the network's keys if there is no copy of them.
    FixFiles,
    /// Run `key import`.
    ImportKey,
    /// Run `game import`.
    ImportGame,
}

/// A way to start a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Start {
    /// Whether the command is `host`, and not `node`.
    pub hosts: bool,
    /// Whether it has `--accept-lost-journal`.
    pub accepts_loss: bool,
}

/// The condition of a stopped game, and the next step.
pub(super) struct Advice {
    pub(super) problem: Option<Problem>,
    pub(super) remedy: Remedy,
    pub(super) survey: Survey,
}

impl Advice {
    pub(super) fn of(mut survey: Survey) -> Self {
        let (problem, remedy) = match (survey.moved, survey.vacancy) {
            (Some(moved), _) => (Some(Problem::Moved(moved)), Remedy::ImportGame),
            (None, Some(vacancy)) => without_network(&survey, vacancy),
            (None, None) => with_network(&survey),
        };
        // Another branch is a choice only for a game that can start.
        if problem.is_some() {
            survey.stray = None;
        }
        Self { problem, remedy, survey }
    }

    /// Returns whether `start` must be refused, because it would abandon blocks that can be
    /// restored, begin again from genesis, or make the game public.
    pub(super) fn refuses(&self, start: Start) -> bool {
        let Self { problem: Some(problem), survey, .. } = self else { return false };
        let can_restore = matches!(self.remedy, Remedy::Restore(_));
        let role = survey.facts.effect.as_ref().map(|effect| effect.role);
        // A node among other validators gets its blocks back from them.
        let needs_blocks = start.hosts || role.map_or(survey.is_founder, Role::is_sole);
        match problem {
            Problem::OtherKey | Problem::NoNetwork => false,
            // The start itself fails on the file, with the exit code for that.
            Problem::NoKeys if self.remedy == Remedy::FixFiles => false,
            // Without the flag, `host` would wait for its own vote forever.
            Problem::NotRestored | Problem::HidesGame => start.hosts && !start.accepts_loss,
            Problem::Moved(_)
            | Problem::NoIdentity
            | Problem::NoGenesis
            | Problem::NoKeys
            | Problem::PrivacyUnknown
            | Problem::UnreadableState
            | Problem::Damaged => true,
            Problem::Behind => needs_blocks && !start.accepts_loss,
            Problem::Missing | Problem::Empty if can_restore => needs_blocks,
            // `node` may fetch the blocks from players, and `host` waits for them after a loss.
            Problem::Missing => start.hosts && (survey.was_played || !start.accepts_loss),
            Problem::Empty => false,
        }
    }
}

fn without_network(survey: &Survey, vacancy: Vacancy) -> (Option<Problem>, Remedy) {
    let has_genesis = survey.facts.has(GENESIS);
    let (problem, remedy) = match vacancy {
        _ if survey.facts.unreadable.contains_key(GENESIS) => {
            (Problem::NoGenesis, Remedy::FixFiles)
        }
        _ if survey.unverified.is_some() => {
            (Problem::NoGenesis, restore_from(survey, survey.unverified.as_ref()))
        }
        Vacancy { is_used: true, has_key: true, .. } => (Problem::NoGenesis, Remedy::FindBackup),
        Vacancy { is_used: true, has_key: false, .. } => (Problem::NoIdentity, Remedy::ImportKey),
        // Only a node that has run, and so had a key, records a target.
        Vacancy { has_key: false, .. } if has_genesis && survey.facts.has(BACKUP_TARGET) => {
            (Problem::NoIdentity, Remedy::ImportKey)
        }
        Vacancy { has_key: true, is_key_new: false, .. } if !has_genesis => {
            (Problem::NotRestored, Remedy::FindBackup)
        }
        Vacancy { is_target_used: true, .. } => (Problem::OtherKey, Remedy::ImportKey),
        Vacancy { .. } => return ((!has_genesis).then_some(Problem::NoNetwork), start(survey)),
    };
    (Some(problem), remedy)
}

fn with_network(survey: &Survey) -> (Option<Problem>, Remedy) {
    let plan = plan(&survey.facts, &Options::default());
    if plan.changed.contains(NETWORK_KEYS) && !state::has_key(&survey.facts.files) {
        return (Some(Problem::NoKeys), restore_from(survey, survey.configured.as_ref()));
    }
    if survey.facts.unreadable.contains_key(NETWORK_KEYS) {
        return (Some(Problem::NoKeys), Remedy::FixFiles);
    }
    let symptom = survey.symptom();
    if let Some(effect) = &plan.restored.effect {
        return (symptom, restore_from(survey, effect.place.as_ref()));
    }
    if survey.unverified.is_some() {
        return (symptom, restore_from(survey, survey.unverified.as_ref()));
    }
    if survey.hidden_game.is_some() {
        return (Some(Problem::HidesGame), Remedy::Restore(survey.hidden_game.clone()));
    }
    match symptom {
        Some(Problem::Damaged) => (symptom, Remedy::FindBackup),
        // Any other node gets its blocks from the validators.
        Some(Problem::Missing | Problem::Empty) if survey.is_founder => {
            (symptom, Remedy::FindBackup)
        }
        Some(_) | None => (None, start(survey)),
    }
}

/// Returns the step that restores the backups in `place`.
fn restore_from(survey: &Survey, place: Option<&String>) -> Remedy {
    if survey.is_configured_unreachable {
        // The flag replaces the setting.
        return Remedy::Restore(Some(survey.local.clone()));
    }
    // `game restore` reads the local backups without being told to.
    Remedy::Restore(place.filter(|place| **place != survey.local).cloned())
}

fn start(survey: &Survey) -> Remedy {
    let role = survey.facts.journal.voteless.unwrap_or_default();
    let hosts = survey.facts.is_game || role.hosts;
    let is_waiting = role.validators.is_some_and(|count| count <= MAX_WITHOUT_RECOVERY);
    Remedy::Start(Start { hosts, accepts_loss: is_waiting && !(hosts && survey.is_loss_accepted) })
}
