//! Tails the journal of a running node, read-only and without a lock.

use std::path::{Path, PathBuf};

use bitcraps_protocol::event::{Label, Position, Record};
use bitcraps_protocol::journal::segment::Entry;

use super::reader::{Found, Reader};
use super::{JournalError, checkpoints, segment_from, segment_path};

/// Reads a journal's records in order, and resumes when more are appended.
///
/// The node may remove unread segments. Reading then continues with the oldest remaining segment,
/// which starts with a checkpoint.
#[derive(Debug)]
pub struct Follower {
    directory: PathBuf,
    reader: Option<Reader>,
    next: Position,
    /// Whether it has reached the newest segment. From then on, only pruning leaves a gap.
    has_caught_up: bool,
}

impl Follower {
    /// Starts at the segment whose first record is at `position`, or the next one that exists.
    pub fn new(directory: &Path, position: Position) -> Self {
        Self { directory: directory.to_owned(), reader: None, next: position, has_caught_up: false }
    }

    /// Returns whether a segment starts at `position`.
    pub fn has(directory: &Path, position: Position) -> bool {
        segment_path(directory, position).exists()
    }

    /// Returns whether the checkpoint of `height` is at `position`, and has a complete snapshot.
    pub(crate) fn has_checkpoint(directory: &Path, position: Position, height: u64) -> bool {
        if checkpoints::at(directory, position).is_none_or(|(found, _)| found.0 != height) {
            return false;
        }
        let mut follower = Self::new(directory, position);
        while let Ok(Some((_, record))) = follower.next() {
            if let Label::Whole(found) = record.label
                && found.0 >= height
            {
                return found.0 == height;
            }
        }
        false
    }

    /// Returns the next record, or `None` if the node has not written one yet.
    #[expect(clippy::should_implement_trait, reason = "it can fail, and resume after `None`")]
    pub fn next(&mut self) -> Result<Option<(Position, Record)>, JournalError> {
        // Set once a later segment exists, which means that this one will not grow.
        let mut successor = None;
        loop {
            let Some(reader) = &mut self.reader else {
                let Some(first) = segment_from(&self.directory, self.next)? else {
                    return Ok(None);
                };
                self.next = first;
                let path = segment_path(&self.directory, first);
                match Reader::open(&path) {
                    Ok(reader) => self.reader = Some(reader),
                    // Removed a moment ago.
                    Err(_) if !path.exists() => {}
                    Err(error) => return Err(error),
                }
                continue;
            };
            let offset = reader.offset;
            match reader.next()? {
                Found::Entry(Entry::Record { position, record }) => {
                    self.next = Position(position.0 + 1);
                    return Ok(Some((position, record)));
                }
                Found::Entry(Entry::Mark { .. }) => {}
                // The node replaces a segment without records, for a newer format or a checkpoint.
                Found::End
                    if self.next == reader.header.first
                        && Reader::with_buffer(&reader.path, 0)
                            .is_ok_and(|new| new.header != reader.header) =>
                {
                    self.reader = None;
                }
                found @ (Found::End | Found::Damage) => {
                    // The node may be in the middle of writing this entry.
                    reader.seek(offset)?;
                    let (path, later) = (reader.path.clone(), reader.successor());
                    match successor {
                        None => {
                            // Listing thousands of segments at every poll would be slow.
                            let is_waiting = self.has_caught_up
                                && found == Found::End
                                && !Self::has(&self.directory, later)
                                && path.exists();
                            if !is_waiting {
                                successor = segment_from(&self.directory, later)?;
                            }
                            if successor.is_none() {
                                self.has_caught_up = true;
                                return Ok(None);
                            }
                        }
                        Some(_) if found == Found::Damage => {
                            let position = self.next;
                            let newest_block = None;
                            return Err(JournalError::Damaged {
                                path,
                                offset,
                                position,
                                newest_block,
                            });
                        }
                        Some(first) => {
                            (self.reader, self.next) = (None, first);
                            successor = None;
                        }
                    }
                }
            }
        }
    }
}
