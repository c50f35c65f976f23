//! Simulates a power cut, to test that no durable record is lost. A killed process leaves
//! everything that it has written; a power cut leaves only what was synced for certain.

use std::fs;
use std::io::{Seek as _, SeekFrom, Write as _};
use std::path::Path;

use super::format::{Entry, Found, HEADER_BYTES, Reader};
use super::{JournalError, reached, segment_path, segments};

/// The most bytes of garbage at the end of what is left: a sector.
const GARBAGE_BYTES: u64 = 512;

/// Removes what a power cut may remove from the journal at `directory`, which must not be in use: a
/// random part of what was not synced stays, and its end may be garbage. `below` draws a random
/// number below its argument. Returns how many bytes are lost or garbage.
pub fn cut_power(directory: &Path, mut below: impl FnMut(u64) -> u64) -> Result<u64, JournalError> {
    let firsts = segments(directory).map_err(JournalError::io(directory, "read"))?;
    let Some(last) = firsts.last() else { return Ok(0) };
    let path = segment_path(directory, *last);
    let synced = synced_bytes(directory, &path)?;
    let changing = || JournalError::io(&path, "shorten");
    let mut file = fs::File::options().write(true).open(&path).map_err(changing())?;
    let length = file.metadata().map_err(changing())?.len();
    let kept = synced + below(length.saturating_sub(synced) + 1);
    file.set_len(kept).map_err(changing())?;
    let garbage = below((kept - synced).min(GARBAGE_BYTES) + 1);
    file.seek(SeekFrom::Start(kept - garbage)).map_err(changing())?;
    let bytes: Vec<u8> = (0..garbage).map(|_| below(256) as u8).collect();
    file.write_all(&bytes).map_err(changing())?;
    Ok(length - kept + garbage)
}

/// How much of a segment was synced for certain: everything before its last mark, and all records that
/// the journal had reached, because both are written after a sync. A killed process may have written
/// only one of them.
fn synced_bytes(directory: &Path, path: &Path) -> Result<u64, JournalError> {
    let mut reader = Reader::open(path)?;
    let reached = reached::read(directory, reader.header.origin);
    let reached = reached.map_err(JournalError::io(directory, "read"))?;
    let mut synced = HEADER_BYTES as u64;
    loop {
        let at = reader.offset;
        match reader.next()? {
            Found::Entry(Entry::Mark { .. }) => synced = at,
            Found::Entry(Entry::Record { position, .. }) if position < reached => {
                synced = reader.offset;
            }
            Found::Entry(Entry::Record { .. }) => {}
            Found::End | Found::Damage => return Ok(synced),
        }
    }
}
