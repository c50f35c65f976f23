//! Finds where recovery starts reading: at the newest checkpoint with a complete snapshot. Each
//! checkpoint starts a segment, so that older segments can be skipped or removed.

use std::path::Path;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::{Label, Position, Record};
use bitcraps_protocol::journal::Beginnings;
use bitcraps_protocol::journal::segment::{Entry, HEADER_BYTES};

use super::index::Index;
use super::reader::{Found, Reader};
use super::{Follower, JournalError, Location, Tip, segment_path, segments};

/// A summary of a segment's first record.
#[derive(Clone, Copy, Debug)]
pub(super) struct Outline {
    pub(super) first: Position,
    /// For a checkpoint: its height, and whether it directly follows that block.
    checkpoint: Option<(Height, bool)>,
}

/// Reads the start of each segment. An unreadable segment is treated as having no checkpoint; the
/// error is reported when it is read in full.
pub(super) fn outline(directory: &Path, firsts: &[Position]) -> Vec<Outline> {
    firsts
        .iter()
        .map(|first| Outline { first: *first, checkpoint: at(directory, *first) })
        .collect()
}

/// Returns the checkpoint that starts the segment `first`, if any, as in [`Outline`].
pub(super) fn at(directory: &Path, first: Position) -> Option<(Height, bool)> {
    let Label::Base { height, follows } = first_record(directory, first)?.label else {
        return None;
    };
    Some((height, follows))
}

fn first_record(directory: &Path, first: Position) -> Option<Record> {
    // A start does this for every segment.
    let mut reader = Reader::with_buffer(&segment_path(directory, first), 1024).ok()?;
    match reader.next().ok()? {
        Found::Entry(Entry::Record { position, record }) if position == first => Some(record),
        Found::Entry(_) | Found::End | Found::Damage => None,
    }
}

/// Returns the position of the newest checkpoint with a complete snapshot whose block `is_early`, or
/// else 0. It opens no older segment.
pub(crate) fn newest_before(
    directory: &Path,
    is_early: &dyn Fn(Tip) -> bool,
) -> Result<Position, JournalError> {
    let firsts = segments(directory).map_err(JournalError::io(directory, "read"))?;
    let is_usable = |first: &Position| {
        let block = first_record(directory, *first).and_then(|record| Tip::of_checkpoint(&record));
        block.is_some_and(|it| {
            is_early(it) && Follower::has_checkpoint(directory, *first, it.height.0)
        })
    };
    Ok(firsts.into_iter().rfind(is_usable).unwrap_or_default())
}

/// Skips the orphaned segments left by an interrupted removal.
pub(super) fn without_leftovers(outlines: &[Outline]) -> &[Outline] {
    let begins = |it: &Outline| it.first == Position(0) || it.checkpoint.is_some();
    let first = outlines.iter().position(begins).unwrap_or(outlines.len());
    &outlines[first..]
}

/// Returns the index of the segment to start from: that of the newest checkpoint with a complete
/// snapshot, or else the first.
pub(super) fn beginning(directory: &Path, outlines: &[Outline]) -> usize {
    (0..outlines.len()).rfind(|index| is_beginning(directory, &outlines[*index..])).unwrap_or(0)
}

/// Like [`outline`], but only from the [`beginning`] on, so its cost does not grow with the chain.
pub(super) fn outline_newest(directory: &Path, firsts: &[Position]) -> Vec<Outline> {
    let mut outlines = Vec::new();
    for &first in firsts.iter().rev() {
        outlines.insert(0, Outline { first, checkpoint: at(directory, first) });
        if is_beginning(directory, &outlines) {
            break;
        }
    }
    outlines
}

/// Returns whether the first of `outlines` is a checkpoint, and they complete a snapshot.
fn is_beginning(directory: &Path, outlines: &[Outline]) -> bool {
    if outlines.first().is_none_or(|outline| outline.checkpoint.is_none()) {
        return false;
    }
    let mut beginnings = Beginnings::default();
    outlines.iter().any(|outline| {
        // Damage is reported when the segment is read for the recovery.
        let _ = read_labels(&segment_path(directory, outline.first), &mut beginnings);
        beginnings.newest().is_some()
    })
}

/// Reads a segment's labels until a snapshot is complete.
fn read_labels(path: &Path, beginnings: &mut Beginnings) -> Result<(), JournalError> {
    let mut reader = Reader::open(path)?;
    while beginnings.newest().is_none() {
        match reader.next()? {
            Found::Entry(Entry::Record { position, record }) => {
                beginnings.note(position, record.label);
            }
            Found::Entry(Entry::Mark { .. }) => {}
            Found::End | Found::Damage => break,
        }
    }
    Ok(())
}

/// Indexes the blocks in the segments before `beginning`. Reads only the first block, and the
/// segments before a downloaded state, where the blocks have a gap.
pub(super) fn index(directory: &Path, outlines: &[Outline], beginning: usize, index: &mut Index) {
    let mut since_checkpoint = 0;
    for (at, outline) in outlines[..beginning].iter().enumerate() {
        if outline.checkpoint.is_some() {
            since_checkpoint = at;
            note(outline, index);
        } else if since_checkpoint == 0
            && outlines[0].checkpoint.is_none()
            && index.newest().is_none()
        {
            // The first segment has no block if epoch 0 ended without one.
            let _ = note_blocks(&segment_path(directory, outline.first), 1, index);
        }
        let ends_here =
            outlines.get(at + 1).is_some_and(|it| matches!(it.checkpoint, Some((_, false))));
        for it in outlines[since_checkpoint..=at].iter().filter(|_| ends_here) {
            let _ = note_blocks(&segment_path(directory, it.first), usize::MAX, index);
        }
    }
}

/// Indexes the checkpoint that starts a segment, if any.
fn note(outline: &Outline, index: &mut Index) {
    if let Some((height, follows)) = outline.checkpoint {
        let location = Location { segment: outline.first, offset: HEADER_BYTES as u64 };
        index.note_checkpoint(height, follows, location);
    }
}

/// Indexes the first `most` blocks of a segment.
fn note_blocks(path: &Path, mut most: usize, index: &mut Index) -> Result<(), JournalError> {
    let mut reader = Reader::open(path)?;
    while most > 0 {
        let location = reader.location();
        match reader.next()? {
            Found::Entry(Entry::Record {
                record: Record { label: Label::Block(height), .. },
                ..
            }) => {
                index.note(height, location);
                most -= 1;
            }
            Found::Entry(_) => {}
            Found::End | Found::Damage => return Ok(()),
        }
    }
    Ok(())
}
