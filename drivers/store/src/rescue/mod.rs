//! Restores and moves a game, and advises the operator of a stopped one.
//!
//! | stage | modules | it |
//! |---|---|---|
//! | inspect | `inspect`, `blocks`, `survey` | reads the data directory and the backups into `facts` |
//! | plan | `plan`, `merge`, `state`, `advice` | decides from those facts, without I/O |
//! | execute | `execute` | performs the plan's writes |
//!
//! A dry run describes the plan, and `status`, `doctor` and every start take their advice from it.
//!
//! Commands use a [`Guide`], which runs these stages, and a [`Staging`] directory to move a game. A
//! [`RestoreSource`] first turns whatever the operator has left of a game into backups. All advice
//! is a [`Message`] of typed steps. Only `released` infers anything from the files of earlier releases.

mod advice;
mod blocks;
mod commands;
mod elsewhere;
mod execute;
mod facts;
mod guide;
mod inspect;
mod markers;
mod merge;
mod moving;
mod other_game;
mod plan;
mod record_file;
mod released;
mod restore;
mod set_aside;
mod source;
mod state;
mod step;
mod survey;
#[cfg(test)]
mod tests;
mod words;

use std::io;

pub use self::advice::{Problem, Start};
pub use self::commands::Refusal;
pub use self::facts::Effect;
pub use self::guide::{ASK_FRIENDS, Diagnosis, Guide, Notice};
pub use self::inspect::Restorer;
pub use self::markers::{remember_target, stored_addresses};
pub use self::moving::{ImportError, Imported, Move, Staging, portable};
pub use self::plan::Restored;
pub use self::record_file::{privacy_problem, record_start};
pub use self::restore::{Report, Request};
pub use self::source::RestoreSource;
pub use self::state::Privacy;
pub use self::step::{ExistingKey, Message};
pub use self::survey::Key;
pub use self::words::Shell;
use crate::data_dir::DataDir;
pub use crate::digits::grouped;
use crate::{files, journal};

/// The file in a journal that lets its sole validator vote although the votes before it are lost.
const ACCEPTED: &str = "loss-accepted";

/// Returns whether `host` has run a game in `data_dir`, or one was restored or imported there.
pub fn is_game(data_dir: &DataDir) -> bool {
    data_dir.game_backups().exists()
}

/// Returns whether a rescue has allowed the validator to vote at its next start.
pub fn is_loss_accepted(data_dir: &DataDir) -> bool {
    journal::directory(data_dir.directory()).join(ACCEPTED).exists()
}

/// Removes that permission, once the node has recorded it in the journal.
pub fn clear_acceptance(data_dir: &DataDir) -> io::Result<()> {
    files::ignore_missing(files::remove_file(
        journal::directory(data_dir.directory()).join(ACCEPTED),
    ))
}
