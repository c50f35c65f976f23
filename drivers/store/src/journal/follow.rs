//! Reads a journal from beside the node that writes it, without a lock and without changing it.

use std::path::{Path, PathBuf};

use bitcraps_protocol::event::{Position, Record};

use super::format::{Entry, Found, Reader};
use super::{JournalError, segment_path, segments};

/// Reads the records of a journal in their order, and goes on when there are more.
///
/// The node may remove segments that were not read yet. Reading then continues with the oldest one
/// that is left, which begins with a checkpoint.
#[derive(Debug)]
pub struct Follower {
    directory: PathBuf,
    reader: Option<Reader>,
    next: Position,
}

impl Follower {
    /// Begins with the segment whose first record is at `position`, or the next one that exists.
    pub fn new(directory: &Path, position: Position) -> Self {
        Self { directory: directory.to_owned(), reader: None, next: position }
    }

    /// Whether a segment that begins at `position` exists.
    pub fn has(directory: &Path, position: Position) -> bool {
        segment_path(directory, position).exists()
    }

    /// The next record, or `None` if the node has not written one yet.
    #[expect(clippy::should_implement_trait, reason = "it can fail, and resume after `None`")]
    pub fn next(&mut self) -> Result<Option<(Position, Record)>, JournalError> {
        // Set once a later segment is known to exist: what this one then still lacks never comes.
        let mut successor = None;
        loop {
            let Some(reader) = &mut self.reader else {
                let Some(first) = self.segment_from(self.next)? else { return Ok(None) };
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
                found @ (Found::End | Found::Damage) => {
                    // Half an entry: the node is writing it.
                    reader.seek(offset)?;
                    let (path, first) = (reader.path.clone(), reader.header.first);
                    match successor {
                        None => {
                            successor = self.segment_from(Position(first.0 + 1))?;
                            if successor.is_none() {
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

    /// The first segment that begins at `position` or later.
    fn segment_from(&self, position: Position) -> Result<Option<Position>, JournalError> {
        let firsts = segments(&self.directory);
        let firsts = firsts.map_err(JournalError::io(&self.directory, "read"))?;
        Ok(firsts.into_iter().find(|first| *first >= position))
    }
}
