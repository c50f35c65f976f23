//! Read-only checks and repair of a journal.
//!
//! A repair keeps only the blocks and snapshots before the damage, because they are verifiable.
//! The new journal records that the old one was lost, so a validator abstains until its peers
//! report the latest view it may have voted in. The damaged files are moved aside.

use std::fs;
use std::path::{Path, PathBuf};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::{Label, Position, Record};
use bitcraps_protocol::journal::Entry;

use super::format::Reader;
use super::{
    Journal, JournalError, Opened, Origin, Recovery, SnapshotFilter, segment_path, segments,
};
use crate::files;

/// The bytes that a repair writes per sync.
const BATCH_BYTES: usize = 8 * 1024 * 1024;

/// The content and condition of a journal.
#[derive(Debug)]
pub struct Findings {
    /// Its network and key, if its first header is readable.
    pub origin: Option<Origin>,
    /// Whether it replaces a lost journal.
    pub after_loss: bool,
    /// The number of segment files.
    pub segments: u64,
    /// Their size in bytes.
    pub bytes: u64,
    /// The number of records, up to the damage if there is any.
    pub records: u64,
    /// The number of those records that are blocks.
    pub blocks: u64,
    /// The highest of those blocks.
    pub newest_block: Option<Height>,
    /// The size of a torn record that a crash left at the end. It was never reported as durable,
    /// and the next start removes it.
    pub torn_bytes: u64,
    /// The first damage.
    pub damage: Option<JournalError>,
}

/// The result of a repair.
#[derive(Debug)]
pub struct Repaired {
    /// The condition before the repair.
    pub findings: Findings,
    /// The new location of the damaged files.
    pub aside: PathBuf,
}

/// Reads the whole journal at `directory` without modifying it, and passes each intact record to
/// `visit`. The journal must not be in use.
pub fn check(directory: &Path, mut visit: impl FnMut(&Record)) -> Result<Findings, JournalError> {
    let firsts = segments(directory).map_err(JournalError::io(directory, "read"))?;
    let mut findings = Findings {
        origin: None,
        after_loss: false,
        segments: firsts.len() as u64,
        bytes: 0,
        records: 0,
        blocks: 0,
        newest_block: None,
        torn_bytes: 0,
        damage: None,
    };
    for first in &firsts {
        findings.bytes += length(&segment_path(directory, *first))?;
    }
    if firsts.is_empty() {
        return Ok(findings);
    }
    let mut recovery = match begin(directory) {
        Ok(recovery) => recovery,
        Err(error) => return add_damage(findings, error),
    };
    findings.origin = Some(recovery.origin);
    findings.after_loss = recovery.opened.journal_lost;
    for record in recovery.by_ref() {
        findings.blocks += u64::from(matches!(record.label, Label::Block(_)));
        visit(&record);
    }
    findings.records = recovery.next.0 - recovery.begins.0;
    findings.newest_block = recovery.blocks.newest();
    if let Some(failure) = recovery.failure.take() {
        return add_damage(findings, failure);
    }
    if let Some(last) = &recovery.current {
        findings.torn_bytes = length(&last.path)? - last.offset;
    }
    Ok(findings)
}

/// Replaces the damaged journal at `directory` with one that holds the blocks before the damage.
/// Returns `None` and changes nothing if it is intact. With `dry_run`, only reports the plan.
///
/// The caller must hold the data directory's lock.
pub fn repair(directory: &Path, dry_run: bool) -> Result<Option<Repaired>, JournalError> {
    rebuild(directory, check(directory, |_| {})?, dry_run)
}

/// Rebuilds a damaged journal from the verifiable records among its first `findings.records`.
pub(super) fn rebuild(
    directory: &Path,
    findings: Findings,
    dry_run: bool,
) -> Result<Option<Repaired>, JournalError> {
    if findings.damage.is_none() {
        return Ok(None);
    }
    let aside = free_name(directory)?;
    if dry_run {
        return Ok(Some(Repaired { findings, aside }));
    }
    let fresh = directory.with_extension("repaired");
    remove(&fresh)?;
    if findings.blocks > 0 {
        save_blocks(directory, &fresh, findings.records)?;
    }
    // A crash between the renames leaves no journal, which is treated as lost: equally safe.
    let moving = || JournalError::io(directory, "replace");
    let parent = directory.parent().unwrap_or(Path::new("."));
    fs::rename(directory, &aside).map_err(moving())?;
    files::sync_directory(parent).map_err(moving())?;
    if findings.blocks > 0 {
        fs::rename(&fresh, directory).map_err(moving())?;
    }
    files::sync_directory(parent).map_err(moving())?;
    Ok(Some(Repaired { findings, aside }))
}

/// Writes the blocks before the damage in `damaged` into a new journal at `fresh`.
fn save_blocks(damaged: &Path, fresh: &Path, records: u64) -> Result<(), JournalError> {
    let recovery = begin(damaged)?;
    let mut journal = begin_after_loss(fresh, recovery.origin)?;
    let mut bytes = 0;
    for record in salvage(recovery, records) {
        journal.append(journal.next(), &record)?;
        bytes += record.bytes.len();
        if bytes > BATCH_BYTES {
            journal.sync()?;
            bytes = 0;
        }
    }
    journal.sync()?;
    Ok(())
}

/// Returns the records that a repair keeps of the first `count`: blocks, and what a start needs
/// with them. As in a backup, votes are omitted.
pub(super) fn salvage(recovery: Recovery, count: u64) -> impl Iterator<Item = Record> {
    let mut snapshots = SnapshotFilter::default();
    (0..count).zip(recovery).filter_map(move |(_, record)| {
        if matches!(record.label, Label::Block(_)) {
            return Some(record);
        }
        let entry = Entry::from_bytes(&record.bytes).ok().filter(Entry::proves_itself)?;
        snapshots.keeps(&entry).then(|| entry.without_votes().to_record())
    })
}

/// Creates a journal at `directory` that records the loss of an earlier one.
pub fn begin_after_loss(directory: &Path, origin: Origin) -> Result<Journal, JournalError> {
    let recovery = Recovery::open(directory, origin)?;
    assert_eq!(recovery.opened(), Opened { fresh: false, journal_lost: true });
    recovery.finish()
}

pub(super) fn begin(directory: &Path) -> Result<Recovery, JournalError> {
    // The first segment names the origin. Other missing segments are found while reading.
    let first = segments(directory).map_err(JournalError::io(directory, "read"))?.first().copied();
    let header = Reader::open(&segment_path(directory, first.unwrap_or_default()))?.header;
    Recovery::open_whole(directory, header.origin)
}

/// Adds damage to the findings. Errors that are not damage are returned.
fn add_damage(findings: Findings, error: JournalError) -> Result<Findings, JournalError> {
    match error {
        JournalError::Io { .. } | JournalError::Version { .. } => Err(error),
        JournalError::Damaged { .. }
        | JournalError::DamagedBlock { .. }
        | JournalError::BadHeader { .. }
        | JournalError::MissingSegment { .. }
        | JournalError::Foreign { .. } => Ok(Findings { damage: Some(error), ..findings }),
    }
}

fn length(path: &Path) -> Result<u64, JournalError> {
    Ok(fs::metadata(path).map_err(JournalError::io(path, "read"))?.len())
}

/// Returns the first unused name of `journal.damaged-1`, `-2`, …
fn free_name(directory: &Path) -> Result<PathBuf, JournalError> {
    for number in 1_u32.. {
        let name = directory.with_extension(format!("damaged-{number}"));
        if !name.try_exists().map_err(JournalError::io(&name, "read"))? {
            return Ok(name);
        }
    }
    unreachable!("fewer than 2^32 damaged journals exist")
}

fn remove(directory: &Path) -> Result<(), JournalError> {
    files::ignore_missing(fs::remove_dir_all(directory))
        .map_err(JournalError::io(directory, "remove"))
}

impl Findings {
    /// Describes for the user what can be recovered from a damaged journal, and how.
    pub fn advice(&self) -> String {
        let Position(records) = Position(self.records);
        match (&self.damage, self.newest_block) {
            (None, _) => "no action is needed".to_owned(),
            (Some(_), None) => format!(
                "{records} records before the damage are intact, but none is a block. Restore the \
                 files from a copy made after the node last stopped, or run: bitcraps store \
                 repair. It creates an empty journal. The node then downloads the blocks from its \
                 peers, and a validator abstains until they report the latest view it may have \
                 voted in"
            ),
            (Some(_), Some(height)) => format!(
                "{records} records before the damage are intact, including the blocks up to \
                 height {height}. Restore the files from a copy made after the node last stopped, \
                 or run: bitcraps store repair. It keeps those blocks. The node then downloads \
                 later ones from its peers, and a validator abstains until they report the latest \
                 view it may have voted in"
            ),
        }
    }
}
