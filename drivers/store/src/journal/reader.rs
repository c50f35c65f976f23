//! Reads a segment's file, entry by entry. The core's [`Decoder`] interprets the bytes.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use bitcraps_protocol::event::Position;
use bitcraps_protocol::journal::segment::{
    Decoder, ENTRY_BYTES, Entry, HEADER_BYTES, Header, HeaderError,
};
use bytes::Bytes;

use super::{JournalError, Location, Origin, segment_path};
use crate::files;

#[derive(Debug)]
pub(super) struct Reader {
    pub(super) path: PathBuf,
    pub(super) header: Header,
    decoder: Decoder,
    file: BufReader<File>,
    /// The bytes read so far: the header and complete entries.
    pub(super) offset: u64,
    /// The raw bytes of the last entry read.
    pub(super) stored: Bytes,
    /// The position after the record that was read last, unless a seek has followed.
    after_record: Option<Position>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Found {
    Entry(Entry),
    /// The end of the file, after a complete entry or a torn mark that closes the segment.
    End,
    /// Bytes that are not an entry.
    Damage,
}

impl Reader {
    /// Opens the segment at `path`, whose header must be intact.
    pub(super) fn open(path: &Path) -> Result<Self, JournalError> {
        Self::with_buffer(path, 64 * 1024)
    }

    /// Like [`open`](Self::open), but reads only this many `bytes` ahead.
    pub(super) fn with_buffer(path: &Path, bytes: usize) -> Result<Self, JournalError> {
        let mut file = File::open(path).map_err(JournalError::io(path, "open"))?;
        let mut header = [0; HEADER_BYTES];
        if !fill(&mut file, &mut header).map_err(JournalError::io(path, "read"))? {
            return Err(JournalError::BadHeader { path: path.to_owned() });
        }
        let path = path.to_owned();
        let header = match Header::decode(&header) {
            Ok(header) => header,
            Err(HeaderError::Damaged) => return Err(JournalError::BadHeader { path }),
            Err(HeaderError::Version(found)) => return Err(JournalError::Version { path, found }),
        };
        let decoder = Decoder::new(&header);
        let (file, offset) = (BufReader::with_capacity(bytes, file), HEADER_BYTES as u64);
        Ok(Self { path, header, decoder, file, offset, stored: Bytes::new(), after_record: None })
    }

    pub(super) fn origin(&self) -> Origin {
        Origin { network: self.header.network, peer: self.header.peer }
    }

    pub(super) const fn location(&self) -> Location {
        Location { segment: self.header.first, offset: self.offset }
    }

    /// Returns the lowest position at which the next segment can start.
    pub(super) fn successor(&self) -> Position {
        self.after_record.unwrap_or_default().max(Position(self.header.first.0 + 1))
    }

    /// Like [`seek`](Self::seek), but keeps the buffer. The last read must have found an entry.
    pub(super) fn skip_to(&mut self, offset: u64) -> Result<(), JournalError> {
        let distance = offset.wrapping_sub(self.offset).cast_signed();
        self.file.seek_relative(distance).map_err(self.io())?;
        self.moved_to(offset);
        Ok(())
    }

    pub(super) fn seek(&mut self, offset: u64) -> Result<(), JournalError> {
        self.file.seek(SeekFrom::Start(offset)).map_err(self.io())?;
        self.moved_to(offset);
        Ok(())
    }

    fn moved_to(&mut self, offset: u64) {
        if offset != self.offset {
            (self.offset, self.after_record) = (offset, None);
        }
    }

    /// Reads the entry at `offset` and, if it is intact, moves past it.
    pub(super) fn next(&mut self) -> Result<Found, JournalError> {
        let found = self.read().map_err(self.io())?;
        if found == Found::Damage && self.is_at_torn_mark().map_err(self.io())? {
            return Ok(Found::End);
        }
        Ok(found)
    }

    /// Returns whether the rest is the segment's last mark, cut short or with zeros. A mark
    /// stored by 0.6.0 or earlier was not synced. No record is missing if the next segment starts
    /// with the next position.
    fn is_at_torn_mark(&self) -> io::Result<bool> {
        let Some((next, directory)) = self.after_record.zip(self.path.parent()) else {
            return Ok(false);
        };
        let rest = self.file.get_ref().metadata()?.len().saturating_sub(self.offset);
        if rest > ENTRY_BYTES as u64 || !segment_path(directory, next).try_exists()? {
            return Ok(false);
        }
        let mut found = vec![0; rest as usize];
        files::read_at(self.file.get_ref(), self.offset, &mut found)?;
        Ok(self.decoder.is_torn_mark(next, &found))
    }

    fn read(&mut self) -> io::Result<Found> {
        if self.file.fill_buf()?.is_empty() {
            return Ok(Found::End);
        }
        let mut bytes = [0; ENTRY_BYTES];
        if !fill(&mut self.file, &mut bytes)? {
            return Ok(Found::Damage);
        }
        let Some(size) = Decoder::entry_size(&bytes) else { return Ok(Found::Damage) };
        let mut stored = vec![0; size];
        stored[..ENTRY_BYTES].copy_from_slice(&bytes);
        if !fill(&mut self.file, &mut stored[ENTRY_BYTES..])? {
            return Ok(Found::Damage);
        }
        self.stored = stored.into();
        // Bypasses the read buffer, which stays valid for the next entry.
        let read = |offset, bytes: &mut [u8]| files::read_at(self.file.get_ref(), offset, bytes);
        let Some(entry) = self.decoder.decode(self.offset, &self.stored, read)? else {
            return Ok(Found::Damage);
        };
        self.offset += size as u64;
        if let Entry::Record { position, .. } = entry {
            self.after_record = position.0.checked_add(1).map(Position);
        }
        Ok(Found::Entry(entry))
    }

    /// Returns whether a mark after `offset` proves that the record at `position` was durable.
    pub(super) fn was_durable(&mut self, position: Position) -> Result<bool, JournalError> {
        let rest = self.rest()?;
        Ok(self.decoder.was_durable(position, &rest))
    }

    /// Moves to the first intact entry at or after `offset`, and returns whether there is one. The
    /// entry at `offset` is tried again, because the node may have finished writing it.
    pub(super) fn skip_damage(&mut self) -> Result<bool, JournalError> {
        let rest = self.rest()?;
        for offset in self.decoder.candidates(self.offset, &rest) {
            self.seek(offset)?;
            if let Found::Entry(_) = self.next()? {
                return self.seek(offset).map(|()| true);
            }
        }
        Ok(false)
    }

    /// Loads the segment from `offset` on into memory, which happens only at damage.
    fn rest(&mut self) -> Result<Vec<u8>, JournalError> {
        self.seek(self.offset)?;
        let mut rest = Vec::new();
        self.file.read_to_end(&mut rest).map_err(self.io())?;
        Ok(rest)
    }

    fn io(&self) -> impl FnOnce(io::Error) -> JournalError + use<> {
        JournalError::io(&self.path, "read")
    }
}

/// Fills `bytes`. Returns `false` on an early end of file.
fn fill(file: &mut impl Read, bytes: &mut [u8]) -> io::Result<bool> {
    match file.read_exact(bytes) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(false),
        Err(error) => Err(error),
    }
}
