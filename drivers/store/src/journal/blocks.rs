//! Reads final blocks from a journal's files, which the node may be appending to.
//!
//! Blocks are in height order, so a block that the index lacks is found by scanning from an earlier
//! one. Consecutive blocks cost their size, because the scan continues where the last one ended.

use std::path::{Path, PathBuf};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::{Label, Position};
use bitcraps_protocol::journal::segment::Entry;
use bytes::Bytes;

use super::reader::{Found, Reader};
use super::{JournalError, Location, segment_from, segment_path};

/// The distance between the blocks whose locations a scan remembers.
const STRIDE: u64 = 8;
/// The maximum number of those locations: about 3 MB.
const MAX_PASSED: usize = 65_536;

#[derive(Debug)]
pub(super) struct Blocks {
    directory: PathBuf,
    /// The block that was read last, and a reader at its end.
    last: Option<(Height, Reader)>,
    passed: SortedMap<Height, Location>,
}

impl Blocks {
    pub(super) fn new(directory: &Path) -> Self {
        Self { directory: directory.to_owned(), last: None, passed: SortedMap::new() }
    }

    /// Closes the open segment, so that its removal frees the disk.
    pub(super) fn close(&mut self) {
        self.last = None;
    }

    /// Reads the block at `height`, which is not before the `indexed` location, and verifies its
    /// checksum.
    pub(super) fn load(
        &mut self,
        height: Height,
        indexed: Option<Location>,
    ) -> Result<Option<Bytes>, JournalError> {
        let mut reader = self.reader_before(height, indexed)?;
        while let Some(mut current) = reader {
            loop {
                let location = current.location();
                let record = match current.next()? {
                    Found::Entry(Entry::Record { record, .. }) => record,
                    Found::Entry(Entry::Mark { .. }) => continue,
                    Found::End => break,
                    Found::Damage => {
                        let (path, offset) = (current.path, location.offset);
                        return Err(JournalError::DamagedBlock { path, offset, height });
                    }
                };
                let Label::Block(found) = record.label else { continue };
                self.remember(found, location);
                if found >= height {
                    self.last = Some((found, current));
                    return Ok((found == height).then_some(record.bytes));
                }
            }
            reader = self.open_from(current.successor())?;
        }
        Ok(None)
    }

    /// Returns a reader at the latest known location that is not after the block.
    fn reader_before(
        &mut self,
        height: Height,
        indexed: Option<Location>,
    ) -> Result<Option<Reader>, JournalError> {
        let passed = self.passed.range(..=height).next_back().map(|(_, location)| *location);
        let last = self.last.take();
        let after_last = match &last {
            Some((read, reader)) if *read < height => Some(reader.location()),
            Some(_) | None => None,
        };
        let Some(start) = indexed.max(passed).max(after_last) else {
            return self.open_from(Position(0));
        };
        let mut reader = match last.filter(|(_, reader)| reader.header.first == start.segment) {
            Some((_, reader)) => Some(reader),
            None => self.open_from(start.segment)?,
        };
        if let Some(reader) = &mut reader
            && reader.header.first == start.segment
        {
            reader.skip_to(start.offset)?;
        }
        Ok(reader)
    }

    /// Opens the first segment that starts at or after `position`.
    fn open_from(&self, position: Position) -> Result<Option<Reader>, JournalError> {
        while let Some(first) = segment_from(&self.directory, position)? {
            let path = segment_path(&self.directory, first);
            match Reader::open(&path) {
                // The node has just pruned it.
                Err(_) if path.symlink_metadata().is_err() => {}
                reader => return reader.map(Some),
            }
        }
        Ok(None)
    }

    fn remember(&mut self, height: Height, location: Location) {
        if height.0.is_multiple_of(STRIDE) {
            if self.passed.len() == MAX_PASSED {
                self.passed.clear();
            }
            self.passed.insert(height, location);
        }
    }
}
