//! Writes once what records repeat. A final block repeats its proposal and its notarization, and a
//! proposal the notarization of its parent. Such a record is stored as pieces: new bytes, and places
//! in the same segment where bytes stand already. Integers are little-endian.
//!
//! ```text
//! piece    length u32 · offset u64 · the bytes, if the offset is 0
//! ```

use std::collections::VecDeque;
use std::io;
use std::ops::Range;

use bytes::Bytes;
use memchr::memmem;

/// Bytes of a piece before its content.
const PIECE_BYTES: usize = 4 + 8;
/// The offset of a piece that brings its bytes along. The header of the segment stands there.
const HERE: u64 = 0;
/// The shortest passage that is remembered: more than a vote, less than a certificate of three.
const SHORTEST: usize = 128;
/// How many passages are remembered: those of eight views.
const PASSAGES: usize = 16;
/// The first bytes of a record say what kind it is, and are not repeated with the rest.
const KIND_BYTES: usize = 2;

/// The newest passages of the segment that is written, each with its offset.
#[derive(Debug, Default)]
pub(super) struct Repeats(VecDeque<(u64, Bytes)>);

impl Repeats {
    /// The pieces of a record that is about to be stored at `offset`. `None` if it repeats nothing,
    /// and is to be stored as it is.
    pub(super) fn shorten(&mut self, record: &Bytes, offset: u64) -> Option<Vec<u8>> {
        let mut found: Vec<_> = self.find(record).collect();
        if found.is_empty() {
            self.remember(record, 0..record.len(), offset);
            return None;
        }
        found.sort_by_key(|(range, _)| range.start);
        let (mut pieces, mut done) = (Vec::new(), 0);
        for (range, source) in found {
            if range.start >= done {
                self.spell_out(record, done..range.start, offset, &mut pieces);
                begin_piece(range.len(), source, &mut pieces);
                done = range.end;
            }
        }
        self.spell_out(record, done..record.len(), offset, &mut pieces);
        Some(pieces)
    }

    /// Where passages stand in `record`, and where in the segment. Each is compared in one place only,
    /// so that no record takes long.
    fn find(&self, record: &[u8]) -> impl Iterator<Item = (Range<usize>, u64)> {
        let fitting = self.0.iter().filter(|(_, passage)| passage.len() <= record.len());
        fitting.filter_map(|(source, passage)| {
            let at = memmem::find(record, &passage[..SHORTEST])?;
            record[at..].starts_with(passage).then(|| (at..at + passage.len(), *source))
        })
    }

    fn spell_out(&mut self, record: &Bytes, new: Range<usize>, offset: u64, pieces: &mut Vec<u8>) {
        if !new.is_empty() {
            begin_piece(new.len(), HERE, pieces);
            self.remember(record, new.clone(), offset + pieces.len() as u64);
            pieces.extend_from_slice(&record[new]);
        }
    }

    fn remember(&mut self, record: &Bytes, new: Range<usize>, offset: u64) {
        let passage = new.start.max(KIND_BYTES)..new.end;
        if passage.len() >= SHORTEST {
            self.0.truncate(PASSAGES - 1);
            self.0.push_front((offset + (passage.start - new.start) as u64, record.slice(passage)));
        }
    }
}

fn begin_piece(length: usize, offset: u64, pieces: &mut Vec<u8>) {
    let length = u32::try_from(length).expect("a part of one record");
    pieces.extend_from_slice(&length.to_le_bytes());
    pieces.extend_from_slice(&offset.to_le_bytes());
}

/// The record that `pieces` make, of which `read` fetches what stands in the segment. `None` if they
/// are malformed, reach beyond the offset `before`, or make more than `most` bytes.
pub(super) fn join(
    mut pieces: &[u8],
    before: u64,
    most: usize,
    mut read: impl FnMut(u64, &mut [u8]) -> io::Result<()>,
) -> io::Result<Option<Vec<u8>>> {
    let mut record = Vec::new();
    while let Some((&[a, b, c, d, ref offset @ ..], rest)) =
        pieces.split_first_chunk::<PIECE_BYTES>()
    {
        let (length, offset) =
            (u32::from_le_bytes([a, b, c, d]) as usize, u64::from_le_bytes(*offset));
        let done = record.len();
        if length > most - done {
            return Ok(None);
        }
        pieces = rest;
        if offset == HERE {
            let Some(new) = pieces.split_off(..length) else { return Ok(None) };
            record.extend_from_slice(new);
        } else if offset.saturating_add(length as u64) <= before {
            record.resize(done + length, 0);
            read(offset, &mut record[done..])?;
        } else {
            return Ok(None);
        }
    }
    Ok(pieces.is_empty().then_some(record))
}
