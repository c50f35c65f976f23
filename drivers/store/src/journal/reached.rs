//! The file that remembers how far a journal was durable.
//!
//! The marks in the segments say so too, but they stand behind the records that they vouch for: a
//! disk that loses the end of a synced segment loses them as well, and the rest looks like an
//! incomplete write. This file is written after each sync and not synced itself, so it costs no
//! time. After a power cut it may be older than the journal by as long as the operating system
//! holds writes back, half a minute on Linux. What it says is true all the same.

use std::fs::{self, File};
use std::io::{self, Seek as _, Write as _};
use std::path::Path;

use bitcraps_protocol::event::Position;
use bitcraps_protocol::wire::Hash;

use super::Origin;
use crate::files;

const NAME: &str = "durable";
const CHECKSUM_BYTES: usize = 16;
const BYTES: usize = 8 + CHECKSUM_BYTES;

/// The open file.
#[derive(Debug)]
pub(super) struct Reached {
    file: File,
    origin: Origin,
}

impl Reached {
    /// Opens the file in `directory`, or creates it.
    pub(super) fn open(directory: &Path, origin: Origin) -> io::Result<Self> {
        let mut options = files::private();
        let file = options.write(true).create(true).truncate(false).open(directory.join(NAME))?;
        Ok(Self { file, origin })
    }

    /// Notes that all records before `position` are durable.
    pub(super) fn note(&mut self, position: Position) -> io::Result<()> {
        self.file.rewind()?;
        self.file.write_all(&encode(self.origin, position))
    }
}

/// The position before which all records of the journal in `directory` were durable. The beginning
/// if nothing is known: the file is missing, unreadable or another key's.
pub(super) fn read(directory: &Path, origin: Origin) -> io::Result<Position> {
    let bytes = match fs::read(directory.join(NAME)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Position(0)),
        bytes => bytes?,
    };
    let position = bytes.first_chunk().map(|first| Position(u64::from_le_bytes(*first)));
    Ok(position.filter(|it| encode(origin, *it)[..] == bytes).unwrap_or_default())
}

/// Forgets what an earlier journal in `directory` had reached.
pub(super) fn forget(directory: &Path) -> io::Result<()> {
    match fs::remove_file(directory.join(NAME)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

fn encode(origin: Origin, position: Position) -> [u8; BYTES] {
    let position = position.0.to_le_bytes();
    let mut hasher = Hash::hasher("bitcraps 2026 journal durable");
    hasher.update(&origin.network.0).update(&origin.peer.0).update(&position);
    let Hash(sum) = Hash::from(&mut hasher);
    let mut bytes = [0; BYTES];
    bytes[..8].copy_from_slice(&position);
    bytes[8..].copy_from_slice(&sum[..CHECKSUM_BYTES]);
    bytes
}
