//! Journal recovery after a shutdown or a crash.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use bitcraps_protocol::event::{Position, Record};
use bitcraps_protocol::journal::segment::{Encoder, Entry, HEADER_BYTES, Header, VERSION};

use super::blocks::Blocks;
use super::checkpoints;
use super::index::Index;
use super::reader::{Found, Reader};
use super::watermark::{self, Watermark};
use super::{
    BUFFER_BYTES, Journal, JournalError, Location, Origin, SEGMENT_BYTES, SegmentFile, UNUSED,
    create_segment, is_prepared_for, random_salt, segment_path, segments, write_at,
};
use crate::files;

/// Recovers a journal: iterate over its records, oldest first, then call [`finish`](Self::finish).
/// It reads from the newest usable checkpoint to the first error, which `finish` returns.
#[derive(Debug)]
pub struct Recovery {
    pub(super) directory: PathBuf,
    pub(super) origin: Origin,
    pub(super) opened: Opened,
    segment_bytes: u64,
    keep: Option<u64>,
    /// The position of the first record that is read.
    pub(super) begins: Position,
    /// The first segment that is needed.
    oldest: Position,
    /// The unread segments, in reverse order.
    waiting: Vec<Position>,
    pub(super) current: Option<Reader>,
    pub(super) next: Position,
    pub(super) blocks: Index,
    /// The watermark: all records before it were durable, regardless of the marks.
    watermark: Position,
    /// Whether the last entry that was read is a mark.
    is_marked: bool,
    /// The offset of the current segment's last mark, or else of its first entry.
    mark: u64,
    is_at_end: bool,
    pub(super) failure: Option<JournalError>,
}

/// The state in which a journal was found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Opened {
    /// There was no journal, and the key has never been used.
    pub fresh: bool,
    /// This journal replaced a lost one, now or earlier, so the key's older votes are unknown.
    pub journal_lost: bool,
}

impl Recovery {
    /// Opens the journal at `directory` at its newest usable checkpoint. If the key's journal is
    /// missing, [`finish`](Self::finish) creates one that records the loss.
    pub fn open(directory: &Path, origin: Origin) -> Result<Self, JournalError> {
        Self::open_at(directory, origin, checkpoints::outline, checkpoints::beginning)
    }

    /// Like [`open`](Self::open), but starts at the first record.
    pub fn open_whole(directory: &Path, origin: Origin) -> Result<Self, JournalError> {
        Self::open_at(directory, origin, checkpoints::outline, |_, _| 0)
    }

    /// Like [`open`](Self::open), but opens no older segment. It must never finish, which would
    /// remove those as leftovers.
    pub(super) fn open_newest(directory: &Path, origin: Origin) -> Result<Self, JournalError> {
        Self::open_at(directory, origin, checkpoints::outline_newest, |_, _| 0)
    }

    fn open_at(
        directory: &Path,
        origin: Origin,
        outline: fn(&Path, &[Position]) -> Vec<checkpoints::Outline>,
        beginning: impl FnOnce(&Path, &[checkpoints::Outline]) -> usize,
    ) -> Result<Self, JournalError> {
        let reading = || JournalError::io(directory, "read");
        // Read this before the segments, because the node may be appending to them.
        let watermark = watermark::read(directory, origin).map_err(reading())?;
        let firsts = segments(directory).map_err(reading())?;
        let was_prepared = is_prepared_for(directory, origin.peer).map_err(reading())?;
        // A missing journal counts as lost unless the marker shows that the key is unused. A
        // validator that simply started again could contradict its earlier votes (S1).
        let fresh = firsts.is_empty() && was_prepared;
        let mut opened = Opened { fresh, journal_lost: firsts.is_empty() && !fresh };
        let outlines = outline(directory, &firsts);
        let outlines = checkpoints::without_leftovers(&outlines);
        let beginning = beginning(directory, outlines);
        if let Some(first) = outlines.get(beginning) {
            let header = Reader::open(&segment_path(directory, first.first))?.header;
            opened.journal_lost = header.after_loss;
        } else if !firsts.is_empty() {
            let directory = directory.to_owned();
            return Err(JournalError::MissingSegment { directory, position: Position(0) });
        }
        let mut blocks = Index::new();
        checkpoints::index(directory, outlines, beginning, &mut blocks);
        let waiting: Vec<_> = outlines[beginning..].iter().rev().map(|it| it.first).collect();
        let begins = waiting.last().copied().unwrap_or_default();
        Ok(Self {
            directory: directory.to_owned(),
            origin,
            opened,
            segment_bytes: SEGMENT_BYTES,
            keep: None,
            begins,
            oldest: outlines.first().map(|it| it.first).unwrap_or_default(),
            waiting,
            current: None,
            next: begins,
            blocks,
            watermark,
            is_marked: false,
            mark: HEADER_BYTES as u64,
            is_at_end: false,
            failure: None,
        })
    }

    /// Starts new segments after `bytes` instead of [`SEGMENT_BYTES`].
    pub fn with_segment_bytes(self, bytes: u64) -> Self {
        Self { segment_bytes: bytes, ..self }
    }

    /// Retains only the newest `blocks` blocks, once a snapshot covers the older ones.
    pub fn keeping(self, blocks: Option<u64>) -> Self {
        Self { keep: blocks, ..self }
    }

    /// Returns the position of the first record read: 0, or that of a checkpoint.
    pub fn begins(&self) -> Position {
        self.begins
    }

    /// Returns the error that ended the iteration, if any. For read-only callers.
    pub fn into_failure(mut self) -> Option<JournalError> {
        self.failure.take()
    }

    /// Returns the state in which the journal was found.
    pub fn opened(&self) -> Opened {
        self.opened
    }

    /// Reads the remaining records without changing anything, and fails if they are damaged.
    pub fn verified(mut self) -> Result<Self, JournalError> {
        while !self.is_at_end {
            self.next();
        }
        self.failure.take().map_or(Ok(self), Err)
    }

    /// Reads the rest, truncates a torn record at the end, and opens the journal for appending.
    /// Syncs everything first, since a killed process or a failed sync may have left data in the
    /// page cache only.
    pub fn finish(self) -> Result<Journal, JournalError> {
        let mut recovery = self.verified()?;
        match recovery.current.take() {
            Some(last) => recovery.continue_segment(last),
            None => recovery.begin(),
        }
    }

    fn continue_segment(self, mut last: Reader) -> Result<Journal, JournalError> {
        let mut disk = write_at(&last.path, self.mark)?;
        disk.truncate(last.offset).map_err(JournalError::io(&last.path, "truncate"))?;
        rewrite(&mut last, self.mark, &mut disk)?;
        disk.sync().map_err(JournalError::io(&last.path, "sync"))?;
        let (oldest, is_marked) = (self.oldest, self.is_marked);
        let mut journal = self.into_journal(last.header, disk, last.offset)?;
        journal.write_watermark()?;
        journal.clean_up(oldest)?;
        // The node takes the replayed records for durable, and sends their votes (S5). Later damage
        // to them must not pass for a torn write.
        if !is_marked {
            journal.mark()?;
        }
        if last.header.version < VERSION {
            drop(last);
            journal.begin_segment()?;
        }
        Ok(journal)
    }

    fn begin(self) -> Result<Journal, JournalError> {
        let creating = || JournalError::io(&self.directory, "create");
        files::create_subdirectory(&self.directory).map_err(creating())?;
        let header = Header {
            version: VERSION,
            network: self.origin.network,
            peer: self.origin.peer,
            // The new journal looks complete, so only this flag tells the next start of the loss.
            after_loss: self.opened.journal_lost,
            first: Position(0),
            salt: random_salt()?,
        };
        // The watermark of a lost journal would make the new one look truncated.
        watermark::forget(&self.directory).map_err(creating())?;
        let disk = create_segment(&self.directory, &header)?;
        let oldest = self.oldest;
        let journal = self.into_journal(header, disk, HEADER_BYTES as u64)?;
        journal.clean_up(oldest)?;
        Ok(journal)
    }

    fn into_journal(
        self,
        header: Header,
        disk: SegmentFile,
        length: u64,
    ) -> Result<Journal, JournalError> {
        let watermark = Watermark::open(&self.directory, self.origin);
        Ok(Journal {
            watermark: watermark.map_err(JournalError::io(&self.directory, "write to"))?,
            blocks: Blocks::new(&self.directory),
            directory: self.directory,
            header,
            disk,
            segment_bytes: self.segment_bytes,
            encoder: Encoder::new(&header, length),
            buffer: Vec::new(),
            next: self.next,
            durable: self.next,
            keep: self.keep,
            whole: None,
            index: self.blocks,
        })
    }

    fn advance(&mut self) -> Result<Option<Record>, JournalError> {
        loop {
            let Some(reader) = &mut self.current else {
                let Some(first) = self.waiting.pop() else { return Ok(None) };
                self.current = Some(self.begin_reading(first)?);
                self.mark = HEADER_BYTES as u64;
                continue;
            };
            let location = reader.location();
            match reader.next()? {
                Found::Entry(Entry::Record { position, record }) if position == self.next => {
                    self.next = Position(position.0 + 1);
                    self.is_marked = false;
                    self.blocks.note_record(record.label, location);
                    return Ok(Some(record));
                }
                Found::Entry(Entry::Mark { position }) if position == self.next => {
                    self.is_marked = true;
                    self.mark = location.offset;
                }
                // A torn write cannot produce an intact entry with the wrong position.
                Found::Entry(_) => return Err(self.damage_at(location)),
                Found::End if !self.waiting.is_empty() => self.current = None,
                Found::End if self.next < self.watermark => return Err(self.damage_at(location)),
                Found::End => return Ok(None),
                Found::Damage => {
                    // S5: a record may be dropped only if it was never reported as durable, because
                    // a vote in it may otherwise have been sent.
                    let is_torn = self.waiting.is_empty()
                        && self.next >= self.watermark
                        && !reader.was_durable(self.next)?;
                    return if is_torn { Ok(None) } else { Err(self.damage_at(location)) };
                }
            }
        }
    }

    fn begin_reading(&self, first: Position) -> Result<Reader, JournalError> {
        if first != self.next {
            let directory = self.directory.clone();
            return Err(JournalError::MissingSegment { directory, position: self.next });
        }
        let path = segment_path(&self.directory, first);
        let reader = Reader::open(&path)?;
        let header = reader.header;
        if reader.origin() != self.origin {
            return Err(JournalError::Foreign { path, origin: reader.origin() });
        }
        if header.first != first || header.after_loss != self.opened.journal_lost {
            return Err(JournalError::BadHeader { path });
        }
        Ok(reader)
    }

    fn damage_at(&self, location: Location) -> JournalError {
        JournalError::Damaged {
            path: segment_path(&self.directory, location.segment),
            offset: location.offset,
            position: self.next,
            newest_block: self.blocks.newest(),
        }
    }
}

/// Rewrites the entries from `begin` to the current offset of `segment`. A failed sync may have
/// left them in the page cache only, where another sync would not write them.
fn rewrite(segment: &mut Reader, begin: u64, disk: &mut SegmentFile) -> Result<(), JournalError> {
    let end = segment.offset;
    segment.seek(begin)?;
    let mut buffer = Vec::new();
    while segment.offset < end {
        match segment.next()? {
            Found::Entry(_) => buffer.extend_from_slice(&segment.stored),
            Found::End | Found::Damage => {
                let source = io::Error::other("it changed while it was read");
                return Err(JournalError::io(&segment.path, "read")(source));
            }
        }
        if buffer.len() > BUFFER_BYTES || segment.offset == end {
            disk.write(&buffer).map_err(JournalError::io(&segment.path, "write"))?;
            buffer.clear();
        }
    }
    Ok(())
}

impl Iterator for Recovery {
    type Item = Record;

    fn next(&mut self) -> Option<Record> {
        if self.is_at_end {
            return None;
        }
        let advanced = self.advance().unwrap_or_else(|failure| {
            self.failure = Some(failure);
            None
        });
        self.is_at_end = advanced.is_none();
        advanced
    }
}

impl Journal {
    /// Removes leftovers of interrupted starts and removals.
    fn clean_up(&self, oldest: Position) -> Result<(), JournalError> {
        let removing = || JournalError::io(&self.directory, "clean up");
        // The marker must be gone before the first vote. A later loss of the segments would
        // otherwise pass for an unused key.
        files::ignore_missing(files::remove_file(self.directory.join(UNUSED)))
            .map_err(removing())?;
        for entry in fs::read_dir(&self.directory).map_err(removing())? {
            let path = entry.map_err(removing())?.path();
            if files::is_unfinished(&path) {
                files::remove_file(&path).map_err(removing())?;
            }
        }
        self.remove_before(oldest)?;
        // A killed process may not have synced the name of a new segment, or of the whole journal.
        files::sync_directory(&self.directory).map_err(removing())?;
        files::sync_name(&self.directory).map_err(removing())
    }
}
