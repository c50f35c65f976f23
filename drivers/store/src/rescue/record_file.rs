//! Reads and updates a data directory's [`Record`]. Callers that write hold its lock.

use std::fs;

use super::Problem;
use super::execute::{remove_file, write_file};
use super::released::MARKERS;
use super::state::{Date, GameState, LIVE, Privacy, Record};
use crate::backup::BackupError;
use crate::backup::attachment::Attachment;
use crate::data_dir::DataDir;
use crate::data_dir::layout::{GAME_STATE, NETWORK_KEYS, PRIVACY_UNKNOWN};
use crate::journal;

/// Returns the reason not to start, if the network has no keys but is not known to be public.
pub fn privacy_problem(data_dir: &DataDir) -> Option<Problem> {
    #[cfg(test)]
    if super::tests::flaw::Flaw::PrivacyDoubtIsForgotten.is_on() {
        return None;
    }
    if !has_no_keys(data_dir) {
        return None;
    }
    let Ok(files) = read_files(data_dir) else { return Some(Problem::UnreadableState) };
    if files.get(GAME_STATE).is_some_and(|file| Record::decode(file).is_none()) {
        return Some(Problem::UnreadableState);
    }
    match Record::of(&files, Some(Privacy::Public), None).privacy {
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
    let record = read(data_dir).unwrap_or_default();
    GameState::new(record, Attachment::default(), Some(blocks)).is_stale()
}

/// Records that the node starts: its privacy, and that its files follow the blocks from now on.
pub fn record_start(data_dir: &DataDir) -> Result<(), BackupError> {
    if !data_dir.has_genesis() {
        return Ok(());
    }
    write(data_dir, &Record { restored: None, keeps_settings: false, ..read(data_dir)? })
}

/// Lets a network without keys start.
pub(super) fn declare_public(data_dir: &DataDir) -> Result<(), BackupError> {
    let record = read(data_dir).unwrap_or_default();
    write(data_dir, &Record { privacy: Some(Privacy::Public), ..record })
}

/// Stores `record`, in place of the markers of earlier releases.
pub(super) fn write(data_dir: &DataDir, record: &Record) -> Result<(), BackupError> {
    let (home, content) = (data_dir.directory(), record.encode());
    if fs::read(home.join(GAME_STATE)).ok().as_ref() != Some(&content) {
        write_file(&home.join(GAME_STATE), &content)?;
    }
    let markers = MARKERS.into_iter().map(|name| home.join(name));
    markers.filter(|path| path.exists()).try_for_each(|path| remove_file(&path))
}

fn read(data_dir: &DataDir) -> Result<Record, BackupError> {
    let (files, journal) = (read_files(data_dir)?, journal::directory(data_dir.directory()));
    // Only the importer needs the blocks.
    let blocks = match journal::origin(&journal) {
        Ok(Some(origin)) if files.get(PRIVACY_UNKNOWN).is_some() => {
            Some((journal::highest_block(&journal, origin)?, LIVE))
        }
        Ok(_) | Err(_) => None,
    };
    Ok(Record::of(&files, Some(Privacy::Public), blocks))
}

fn read_files(data_dir: &DataDir) -> Result<Attachment, BackupError> {
    let mut files = Attachment::default();
    for name in [GAME_STATE, NETWORK_KEYS].into_iter().chain(MARKERS) {
        files.add(data_dir.directory(), name)?;
    }
    Ok(files)
}
