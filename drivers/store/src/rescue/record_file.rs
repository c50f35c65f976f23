//! Reads and updates a data directory's [`Record`]. Callers that write hold its lock.

use std::fs;

use super::Problem;
use super::execute::{remove_file, write_file};
use super::released::MARKERS;
use super::state::{Date, GameState, Privacy, Record};
use crate::backup::BackupError;
use crate::backup::attachment::Attachment;
use crate::data_dir::DataDir;
use crate::data_dir::layout::{GAME_STATE, NETWORK_KEYS};

/// Returns the reason not to start, if the network has no keys but is not known to be public.
pub fn privacy_problem(data_dir: &DataDir) -> Option<Problem> {
    #[cfg(test)]
    if super::tests::flaw::Flaw::PrivacyDoubtIsForgotten.is_on() {
        return None;
    }
    if !has_no_keys(data_dir) {
        return None;
    }
    match read(data_dir, None).unwrap_or_default().privacy {
        Some(Privacy::Public) => None,
        Some(Privacy::Private) => Some(Problem::NoKeys),
        None => Some(Problem::PrivacyUnknown),
    }
}

pub(super) fn has_no_keys(data_dir: &DataDir) -> bool {
    data_dir.keys().is_ok_and(|stored| stored.keys.is_empty())
}

/// Returns whether the files are older than the `blocks` that a restore has just written.
pub(super) fn is_stale(data_dir: &DataDir, blocks: Date) -> bool {
    let record = read(data_dir, Some(blocks)).unwrap_or_default();
    GameState::new(record, Attachment::default(), Some(blocks)).is_stale()
}

/// Records that the node starts: its privacy, and that its files follow the blocks from now on.
pub fn record_start(data_dir: &DataDir) -> Result<(), BackupError> {
    if !data_dir.has_genesis() {
        return Ok(());
    }
    write(data_dir, Record { restored: None, ..read(data_dir, None)? })
}

/// Lets a network without keys start.
pub(super) fn declare_public(data_dir: &DataDir) -> Result<(), BackupError> {
    let record = read(data_dir, None).unwrap_or_default();
    write(data_dir, Record { privacy: Some(Privacy::Public), ..record })
}

/// Stores `record`, in place of the markers of earlier releases.
pub(super) fn write(data_dir: &DataDir, record: Record) -> Result<(), BackupError> {
    let (home, content) = (data_dir.directory(), record.encode());
    if fs::read(home.join(GAME_STATE)).ok().as_ref() != Some(&content) {
        write_file(&home.join(GAME_STATE), &content)?;
    }
    let markers = MARKERS.into_iter().map(|name| home.join(name));
    markers.filter(|path| path.exists()).try_for_each(|path| remove_file(&path))
}

fn read(data_dir: &DataDir, blocks: Option<Date>) -> Result<Record, BackupError> {
    let mut files = Attachment::default();
    for name in [GAME_STATE, NETWORK_KEYS].into_iter().chain(MARKERS) {
        files.add(data_dir.directory(), name)?;
    }
    Ok(Record::of(&files, Some(Privacy::Public), blocks))
}
