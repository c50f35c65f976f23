//! The journal: a write-ahead log of everything that must survive a crash, stored in append-only
//! segment files, whose format is the core's [`segment`]. Records are opaque to it.
//!
//! Records are appended in batches. Each batch ends with one `fdatasync`, followed by a mark that
//! records the durable position. A record torn by a crash was never reported as durable, so
//! nothing that depends on it was sent, and the next start drops it. A damaged record that *was*
//! durable is never skipped, because a validator that forgets a vote may cast a conflicting one.
//! The marks distinguish the two cases, as does a separate watermark file, which survives the loss
//! of a segment's tail.

mod background;
mod blocks;
#[cfg(test)]
mod cache;
mod check;
mod checkpoints;
mod disk;
mod durable;
mod follow;
mod growth;
mod in_place;
mod index;
mod pages;
mod power;
mod reader;
mod recovery;
mod repair;
mod replace;
mod salvage;
mod scan;
mod tip;
mod trial;
mod watermark;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::{Label, Position, Record, RecordKey};
use bitcraps_protocol::identity::{NetworkId, PeerId};
use bitcraps_protocol::journal;
use bitcraps_protocol::journal::segment::{self, Encoder, HEADER_BYTES, Header};
use bytes::Bytes;

use crate::{access, files};
#[doc(hidden)]
pub use background::Background;
use blocks::Blocks;
pub use check::{Findings, check};
pub(crate) use checkpoints::newest_before;
use disk::SegmentFile;
pub(crate) use durable::durable_end;
#[doc(hidden)]
pub use follow::Follower;
#[doc(hidden)]
pub use growth::daily_growth;
use index::Index;
#[doc(hidden)]
pub use pages::{OnPage, PageRequest};
pub use power::cut_power;
pub use recovery::{Opened, Recovery};
#[doc(hidden)]
pub use repair::Repair;
pub use repair::{Repaired, check_start, repair, repair_start};
pub(crate) use replace::{Aside, Replacement};
#[doc(hidden)]
pub use replace::{begin_after_loss, check_move_aside, move_aside, replaced_path};
pub(crate) use salvage::{Salvage, SnapshotFilter};
pub(crate) use scan::{Scanner, origin};
#[doc(hidden)]
pub use tip::highest_block;
pub(crate) use tip::{Loss, Tip, final_height, tips};
#[doc(hidden)]
pub use trial::replay;
pub(crate) use trial::{Reached, Tail, obstacle, refusal, start};
use watermark::Watermark;

/// The size at which a new segment starts: 64 MiB, a few days of play.
pub const SEGMENT_BYTES: u64 = 64 * 1024 * 1024;

/// The size above which the write buffer is flushed before the batch ends.
const BUFFER_BYTES: usize = 1024 * 1024;

/// The marker file of an empty journal whose key has never been used.
const UNUSED: &str = "unused";
/// The marker's text. The key may follow on a line of its own.
const UNUSED_TEXT: &str = "No journal has begun for this key.\n";

/// The owner of a journal, repeated in every segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Origin {
    /// Its network.
    pub network: NetworkId,
    /// The key whose votes it contains.
    pub peer: PeerId,
}

/// A journal that is open for appending.
#[derive(Debug)]
pub struct Journal {
    directory: PathBuf,
    header: Header,
    disk: SegmentFile,
    watermark: Watermark,
    segment_bytes: u64,
    encoder: Encoder,
    /// The entries that are encoded, but not yet written.
    buffer: Vec<u8>,
    next: Position,
    /// All records before this are durable.
    durable: Position,
    /// The number of newest blocks to retain, or `None` for all.
    keep: Option<u64>,
    /// The height of a snapshot that was completed since the last sync.
    whole: Option<Height>,
    index: Index,
    blocks: Blocks,
}

/// Records that are written but not yet durable.
#[derive(Debug)]
struct Batch {
    disk: SegmentFile,
    newest: Position,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Location {
    /// The first position of its segment, after which the file is named.
    segment: Position,
    offset: u64,
}

/// An error accessing a journal. Each message says what to do.
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    /// A file could not be read or written.
    #[error("cannot {doing} {path}: {source}", path = .path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The operation that failed.
        doing: &'static str,
        /// The operating system's error.
        source: io::Error,
    },
    /// A record that was durable is missing or damaged.
    #[error(
        "{path} is damaged at byte {offset}: record {position}, which was safely stored, cannot be \
         read; {} before it is intact. {REPAIR_ADVICE}",
        intact(*.newest_block), path = .path.display(), position = .position.0
    )]
    Damaged {
        /// The segment.
        path: PathBuf,
        /// The byte at which the damage begins.
        offset: u64,
        /// The first record that is lost.
        position: Position,
        /// The highest block before it.
        newest_block: Option<Height>,
    },
    /// A block that was durable can no longer be read.
    #[error(
        "{path} is damaged at byte {offset}: block {height}, which was safely stored, cannot be \
         read. {REPAIR_ADVICE}",
        path = .path.display()
    )]
    DamagedBlock {
        /// The segment.
        path: PathBuf,
        /// The byte at which the damage begins.
        offset: u64,
        /// The height of the block.
        height: Height,
    },
    /// The header of a segment is damaged.
    #[error(
        "{path} is damaged: its header cannot be read. {REPAIR_ADVICE}",
        path = .path.display()
    )]
    BadHeader {
        /// The segment.
        path: PathBuf,
    },
    /// A whole segment is missing.
    #[error(
        "{directory} is damaged: the segment file starting at record {position} is missing. \
         {REPAIR_ADVICE}",
        directory = .directory.display(), position = .position.0
    )]
    MissingSegment {
        /// The journal.
        directory: PathBuf,
        /// The first record that is lost.
        position: Position,
    },
    /// The journal has an unsupported format version.
    #[error(
        "{path} has journal format {found}, but this program reads format {expected}: use the \
         version of the program that wrote it",
        path = .path.display(), expected = segment::WITH_EPOCHS
    )]
    Version {
        /// The segment.
        path: PathBuf,
        /// Its format.
        found: u32,
    },
    /// The journal belongs to another network or key.
    #[error(
        "{path} belongs to key {peer} on network {network}: choose another data directory",
        path = .path.display(), peer = .origin.peer, network = .origin.network
    )]
    Foreign {
        /// The segment.
        path: PathBuf,
        /// Its network and key.
        origin: Origin,
    },
}

/// The end of the message of each [`JournalError`] that reports damage.
#[doc(hidden)]
pub const REPAIR_ADVICE: &str = "Nothing was changed. Check the disk. `bitcraps store check` shows \
    what is intact, and `bitcraps store repair` recovers it. Do not remove records by hand, and do \
    not start this key from an older copy: it could contradict its earlier votes";

fn intact(newest_block: Option<Height>) -> String {
    newest_block
        .map_or("everything".to_owned(), |height| format!("everything up to block {height}"))
}

impl JournalError {
    fn io(path: &Path, doing: &'static str) -> impl FnOnce(io::Error) -> Self + use<> {
        let path = path.to_owned();
        move |source| Self::Io { path, doing, source }
    }

    /// Returns the I/O error kind, if this is an I/O error.
    fn system(&self) -> Option<io::ErrorKind> {
        match self {
            Self::Io { source, .. } => Some(source.kind()),
            Self::Damaged { .. }
            | Self::DamagedBlock { .. }
            | Self::BadHeader { .. }
            | Self::MissingSegment { .. }
            | Self::Version { .. }
            | Self::Foreign { .. } => None,
        }
    }

    /// Returns whether the journal's content is at fault, not the disk or the program's version.
    pub(crate) fn is_damage(&self) -> bool {
        !matches!(self, Self::Version { .. })
            && self.system().is_none_or(|kind| kind == io::ErrorKind::InvalidData)
    }

    /// Returns whether the disk is full or the quota is exceeded.
    pub fn is_disk_full(&self) -> bool {
        self.system().is_some_and(files::is_full)
    }

    /// Returns whether the journal was removed or replaced while it was open for appending.
    #[doc(hidden)]
    pub fn is_removed(&self) -> bool {
        let Self::Io { source, .. } = self else { return false };
        source.get_ref().is_some_and(|cause| cause.is::<disk::Removed>())
    }

    /// Returns whether this is an I/O error, which does not imply damage.
    pub fn is_system(&self) -> bool {
        self.system().is_some()
    }
}

/// Returns the path of the journal in `data_dir`.
pub fn directory(data_dir: &Path) -> PathBuf {
    data_dir.join("journal")
}

/// Returns the size in bytes of the journal at `directory`.
pub fn bytes(directory: &Path) -> u64 {
    files::bytes_in(directory)
}

/// Fails if the journal at `directory` cannot be written. It changes nothing.
pub fn check_access(directory: &Path) -> Result<(), JournalError> {
    access::directory(directory).map_err(JournalError::io(directory, "write to"))?;
    let firsts = segments(directory).map_err(JournalError::io(directory, "read"))?;
    let Some(last) = firsts.last() else { return Ok(()) };
    [segment_path(directory, *last), directory.join(watermark::NAME)]
        .iter()
        .try_for_each(|path| access::writable(path).map_err(JournalError::io(path, "open")))
}

/// Prepares an empty journal at `directory` for a key that has never been used.
///
/// Otherwise a missing journal is treated as lost. [`prepare_for`] also guards against another key
/// being copied into the data directory before the first start.
pub fn prepare(directory: &Path) -> io::Result<()> {
    write_marker(directory, UNUSED_TEXT)
}

/// Prepares an empty journal at `directory` for the new key of `peer`, and for no other key.
pub fn prepare_for(directory: &Path, peer: PeerId) -> io::Result<()> {
    write_marker(directory, &format!("{UNUSED_TEXT}{peer}\n"))
}

fn write_marker(directory: &Path, text: &str) -> io::Result<()> {
    files::create_subdirectory(directory)?;
    files::create_whole(&directory.join(UNUSED), text.as_bytes())
}

/// Returns whether an empty journal was prepared at `directory` for the key of `peer`.
pub fn is_prepared_for(directory: &Path, peer: PeerId) -> io::Result<bool> {
    match fs::read(directory.join(UNUSED)) {
        Ok(text) => {
            Ok(text == UNUSED_TEXT.as_bytes()
                || text == format!("{UNUSED_TEXT}{peer}\n").as_bytes())
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}

/// Undoes [`prepare`], so that a missing journal is treated as lost.
pub(crate) fn unprepare(directory: &Path) -> io::Result<()> {
    files::ignore_missing(files::remove_file(directory.join(UNUSED)))
}

/// Returns whether there are no segments at `directory`.
pub fn is_unused(directory: &Path) -> io::Result<bool> {
    Ok(segments(directory)?.is_empty())
}

/// Returns the first position of each segment at `directory`, in order.
fn segments(directory: &Path) -> io::Result<Vec<Position>> {
    let first = |path: &PathBuf| path.file_name()?.to_str()?.strip_suffix(".journal")?.parse().ok();
    let mut firsts: Vec<_> =
        files::entries(directory)?.iter().filter_map(first).map(Position).collect();
    firsts.sort_unstable();
    Ok(firsts)
}

/// Returns the first segment at `directory` that starts at or after `position`. The directory is
/// listed only if none starts there.
fn segment_from(directory: &Path, position: Position) -> Result<Option<Position>, JournalError> {
    if segment_path(directory, position).exists() {
        return Ok(Some(position));
    }
    let firsts = segments(directory).map_err(JournalError::io(directory, "read"))?;
    Ok(firsts.into_iter().find(|first| *first >= position))
}

impl Batch {
    /// Blocks until the batch is durable. After an error the state on disk is unknown.
    fn sync(&self) -> Result<(), JournalError> {
        // S5: syncing a deleted file succeeds, but no restart would find the votes in it.
        let synced = self.disk.sync().and_then(|()| self.disk.check_in_place());
        synced.map_err(JournalError::io(&self.disk.path, "sync"))
    }
}

fn segment_path(directory: &Path, first: Position) -> PathBuf {
    directory.join(format!("{:020}.journal", first.0))
}

impl Journal {
    /// Returns the position of the next record.
    pub fn next(&self) -> Position {
        self.next
    }

    /// Appends a record, which is durable only after the next [`sync`](Self::sync).
    ///
    /// # Panics
    ///
    /// If `position` is not [`next`](Self::next).
    pub fn append(&mut self, position: Position, record: &Record) -> Result<(), JournalError> {
        assert_eq!(position, self.next, "journal positions are consecutive");
        let is_first_of_epochs =
            self.header.version < segment::WITH_EPOCHS && journal::needs_epochs(record);
        let is_base = matches!(record.label, Label::Base { .. });
        if is_first_of_epochs || is_base && self.encoder.length() > HEADER_BYTES as u64 {
            self.sync()?;
            if is_first_of_epochs {
                self.header.version = segment::WITH_EPOCHS;
            }
            self.begin_segment()?;
        }
        let location = Location { segment: self.header.first, offset: self.encoder.length() };
        self.encoder.record(position, record, &mut self.buffer);
        self.next = Position(position.0 + 1);
        self.index.note_record(record.label, location);
        if let Label::Whole(height) = record.label {
            self.whole = Some(height);
        }
        if self.buffer.len() > BUFFER_BYTES { self.write() } else { Ok(()) }
    }

    /// Returns whether any records await a [`sync`](Self::sync).
    pub fn has_unsynced(&self) -> bool {
        self.durable < self.next
    }

    /// Makes all appended records durable. Returns the position of the newest one, if any.
    ///
    /// After an error the state on disk is unknown, so the process must stop.
    pub fn sync(&mut self) -> Result<Option<Position>, JournalError> {
        let Some(batch) = self.begin_sync()? else { return Ok(None) };
        batch.sync()?;
        self.end_sync()?;
        Ok(Some(batch.newest))
    }

    /// Writes the unsynced records, if any. Nothing may be appended until
    /// [`end_sync`](Self::end_sync).
    fn begin_sync(&mut self) -> Result<Option<Batch>, JournalError> {
        if !self.has_unsynced() {
            return Ok(None);
        }
        self.write()?;
        Ok(Some(Batch { disk: self.disk.clone(), newest: Position(self.next.0 - 1) }))
    }

    /// Records that the batch is durable.
    fn end_sync(&mut self) -> Result<(), JournalError> {
        self.durable = self.next;
        // Only after the sync: a watermark ahead of the disk would make a torn write look like
        // damage.
        self.write_watermark()?;
        if self.encoder.length() >= self.segment_bytes {
            self.begin_segment()?
        } else {
            self.mark()?
        }
        if let (Some(height), Some(keep)) = (self.whole.take(), self.keep) {
            self.remove_history(height, keep)?;
        }
        Ok(())
    }

    /// Returns up to `count` consecutive block heights, from the first at or above `from`.
    pub fn heights(&self, from: Height, count: u64) -> Vec<Height> {
        self.index.heights(from, count).collect()
    }

    /// Loads the record under `key`, durable or not, and verifies its checksum.
    pub fn load(&mut self, key: RecordKey) -> Result<Option<Bytes>, JournalError> {
        let RecordKey::Block(height) = key;
        if self.index.newest().is_none_or(|newest| height > newest) {
            return Ok(None);
        }
        self.flush()?;
        self.blocks.load(height, self.index.before(height))
    }

    /// Lets readers of the files see all appended records.
    fn flush(&mut self) -> Result<(), JournalError> {
        if self.buffer.is_empty() { Ok(()) } else { self.write() }
    }

    fn write(&mut self) -> Result<(), JournalError> {
        // Afterwards, the length would no longer show that the file was overwritten.
        let written = self.disk.check_in_place().and_then(|()| self.disk.write(&self.buffer));
        written.map_err(JournalError::io(&self.disk.path, "write"))?;
        self.buffer.clear();
        Ok(())
    }

    fn write_watermark(&mut self) -> Result<(), JournalError> {
        let noted = self.watermark.note(self.durable);
        noted.map_err(JournalError::io(&self.directory, "record the durable position in"))
    }

    /// Writes a mark with the durable position. The mark itself need not be durable: without it,
    /// damage to the newest batch looks like a torn write.
    fn mark(&mut self) -> Result<(), JournalError> {
        self.encoder.mark(self.durable, &mut self.buffer);
        self.write()
    }

    /// Removes the segments that hold none of the newest `keep` blocks. Called once a snapshot of
    /// this height is complete and durable, so that no start needs anything before its checkpoint.
    fn remove_history(&mut self, height: Height, keep: u64) -> Result<(), JournalError> {
        let Some(checkpoint) = self.index.checkpoint_below(height, keep) else { return Ok(()) };
        self.blocks.close();
        self.remove_before(checkpoint.segment)?;
        self.index.forget_before(checkpoint.segment);
        Ok(())
    }

    /// Removes the segments before the one that begins with `first`, oldest first.
    fn remove_before(&self, first: Position) -> Result<(), JournalError> {
        let reading = JournalError::io(&self.directory, "read");
        for old in segments(&self.directory).map_err(reading)? {
            if old < first {
                let path = segment_path(&self.directory, old);
                match files::remove_file(&path) {
                    // The next removal tries again. Going on would leave a gap.
                    Err(error) if files::is_in_use(&error) => {
                        tracing::warn!(
                            path = %path.display(), %error,
                            "cannot remove an old journal segment; is another program using it?"
                        );
                        break;
                    }
                    removed => removed.map_err(JournalError::io(&path, "remove"))?,
                }
            }
        }
        Ok(())
    }

    /// Continues in a new segment. All records must be durable.
    fn begin_segment(&mut self) -> Result<(), JournalError> {
        // The last mark is not durable yet. Only the newest segment should have a torn end.
        self.disk.sync().map_err(JournalError::io(&self.disk.path, "sync"))?;
        let header = Header {
            version: self.header.version.max(segment::VERSION),
            first: self.next,
            salt: random_salt()?,
            ..self.header
        };
        // An empty segment has the same name as its successor.
        if header.first == self.header.first {
            self.disk.close();
        }
        self.disk = create_segment(&self.directory, &header)?;
        self.encoder = Encoder::new(&header, HEADER_BYTES as u64);
        self.header = header;
        Ok(())
    }
}

/// Creates a durable segment that consists of its header.
fn create_segment(directory: &Path, header: &Header) -> Result<SegmentFile, JournalError> {
    let path = segment_path(directory, header.first);
    files::create_whole(&path, &header.encode()).map_err(JournalError::io(&path, "create"))?;
    write_at(&path, HEADER_BYTES as u64)
}

fn write_at(path: &Path, offset: u64) -> Result<SegmentFile, JournalError> {
    SegmentFile::open(path, offset).map_err(JournalError::io(path, "open"))
}

fn random_salt() -> Result<[u8; 16], JournalError> {
    let mut salt = [0; 16];
    getrandom::fill(&mut salt)
        .map_err(io::Error::other)
        .map_err(JournalError::io(Path::new("the system's random number generator"), "read"))?;
    Ok(salt)
}

#[cfg(test)]
mod tests;
