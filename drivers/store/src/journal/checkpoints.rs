//! Finds the place at which a start begins to read: the newest checkpoint with a complete snapshot.
//! Each checkpoint begins a segment, so that older segments can be skipped or removed.

use std::path::Path;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::{Label, Position, Record};
use bitcraps_protocol::journal::Beginnings;

use super::format::{Entry, Found, HEADER_BYTES, Reader};
use super::index::Index;
use super::{JournalError, Place, segment_path};

/// What the beginning of a segment shows.
#[derive(Clone, Copy, Debug)]
pub(super) struct Outline {
    pub(super) first: Position,
    /// If its first record is a checkpoint: the height, and whether that block comes right before.
    checkpoint: Option<(Height, bool)>,
}

/// Reads the beginning of each segment. An unreadable one counts as no checkpoint; the error is
/// reported when the segment is read as a whole.
pub(super) fn outline(directory: &Path, firsts: &[Position]) -> Vec<Outline> {
    let checkpoint = |first: &Position| {
        let mut reader = Reader::open(&segment_path(directory, *first)).ok()?;
        match reader.next().ok()? {
            Found::Entry(Entry::Record {
                record: Record { label: Label::Base { height, follows }, .. },
                position,
            }) if position == *first => Some((height, follows)),
            Found::Entry(_) | Found::End | Found::Damage => None,
        }
    };
    firsts.iter().map(|first| Outline { first: *first, checkpoint: checkpoint(first) }).collect()
}

/// Skips the segments that an interrupted removal has left behind, which lack their predecessors.
pub(super) fn without_leftovers(outlines: &[Outline]) -> &[Outline] {
    let begins = |it: &Outline| it.first == Position(0) || it.checkpoint.is_some();
    let first = outlines.iter().position(begins).unwrap_or(outlines.len());
    &outlines[first..]
}

/// The index of the segment at which to begin: that of the newest checkpoint with a complete
/// snapshot, or else the first.
pub(super) fn beginning(directory: &Path, outlines: &[Outline]) -> usize {
    for (index, outline) in outlines.iter().enumerate().rev() {
        if outline.checkpoint.is_none() {
            continue;
        }
        let mut beginnings = Beginnings::default();
        for it in &outlines[index..] {
            // Damage is reported when the segment is read for the recovery.
            let _ = read_labels(&segment_path(directory, it.first), &mut beginnings);
        }
        if let Some(newest) = beginnings.newest() {
            return outlines.iter().position(|it| it.first == newest).unwrap_or(index);
        }
    }
    0
}

fn read_labels(path: &Path, beginnings: &mut Beginnings) -> Result<(), JournalError> {
    let mut reader = Reader::open(path)?;
    loop {
        match reader.next()? {
            Found::Entry(Entry::Record { position, record }) => {
                beginnings.note(position, record.label);
            }
            Found::Entry(Entry::Mark { .. }) => {}
            Found::End | Found::Damage => return Ok(()),
        }
    }
}

/// Adds the blocks in the segments before `beginning` to the index. Reads only what it must: the
/// first block, and the segments before a downloaded state, where the blocks have a gap.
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

/// Adds the checkpoint with which a segment begins, if it does.
fn note(outline: &Outline, index: &mut Index) {
    if let Some((height, follows)) = outline.checkpoint {
        let place = Place { segment: outline.first, offset: HEADER_BYTES as u64 };
        index.note_checkpoint(height, follows, place);
    }
}

/// Adds the first `most` blocks in a segment.
fn note_blocks(path: &Path, mut most: usize, index: &mut Index) -> Result<(), JournalError> {
    let mut reader = Reader::open(path)?;
    while most > 0 {
        let place = Place { segment: reader.header.first, offset: reader.offset };
        match reader.next()? {
            Found::Entry(Entry::Record {
                record: Record { label: Label::Block(height), .. },
                ..
            }) => {
                index.note(height, place);
                most -= 1;
            }
            Found::Entry(_) => {}
            Found::End | Found::Damage => return Ok(()),
        }
    }
    Ok(())
}
