//! The watermark file, which records the journal's durable position.
//!
//! The marks in the segments record it too, but they follow the records that they cover: a disk
//! that loses the tail of a synced segment loses them as well, and the rest looks like a torn
//! write. This file is written after each sync but not synced itself, so it adds no latency. After
//! a power failure it may lag by the operating system's writeback delay, 30 seconds on Linux, but
//! it remains a valid lower bound.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use bitcraps_protocol::event::Position;
use bitcraps_protocol::wire::Hash;

use super::Origin;
use crate::files;

pub(super) const NAME: &str = "durable";
const CHECKSUM_BYTES: usize = 16;
const BYTES: usize = 8 + CHECKSUM_BYTES;

/// The open file.
#[derive(Debug)]
pub(super) struct Watermark {
    file: File,
    origin: Origin,
}

impl Watermark {
    /// Opens the file in `directory`, or creates it.
    pub(super) fn open(directory: &Path, origin: Origin) -> io::Result<Self> {
        let mut options = files::private();
        let file = options.write(true).create(true).truncate(false).open(directory.join(NAME))?;
        Ok(Self { file, origin })
    }

    /// Records that everything before `position` is durable.
    pub(super) fn note(&mut self, position: Position) -> io::Result<()> {
        files::write_at(&self.file, 0, &encode(self.origin, position))
    }
}

/// Reads the position before which all records in `directory` were durable. Returns 0 if the file
/// is missing, corrupt or belongs to another key.
pub(super) fn read(directory: &Path, origin: Origin) -> io::Result<Position> {
    let bytes = match fs::read(directory.join(NAME)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Position(0)),
        bytes => bytes?,
    };
    let position = bytes.first_chunk().map(|first| Position(u64::from_le_bytes(*first)));
    // A crash can tear this file, and 0 is always a valid lower bound.
    Ok(position.filter(|it| encode(origin, *it)[..] == bytes).unwrap_or_default())
}

/// Removes the watermark of an earlier journal in `directory`.
pub(super) fn forget(directory: &Path) -> io::Result<()> {
    files::ignore_missing(files::remove_file(directory.join(NAME)))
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
