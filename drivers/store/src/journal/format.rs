//! The format of a segment: a header, followed by entries. Integers are little-endian.
//!
//! ```text
//! header   magic 8 · version u32 · network 32 · peer 32 · after loss u8 · first position u64
//!          · salt 16 · checksum 16
//! entry    kind u8 · payload length u32 · position u64 · height u64 · checksum 16 · payload
//! ```
//!
//! Checksums are BLAKE3 truncated to 16 bytes. An entry's checksum is keyed by its segment's
//! header, so no entry is valid in another segment. The header's random salt prevents a peer from
//! sending bytes that would parse as an entry once stored inside a record.
//!
//! Since version 4 a payload may hold a record as [pieces](super::dedup). The checksum covers the
//! whole record, including the bytes stored elsewhere.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::{Label, Position, Record};
use bitcraps_protocol::identity::{NetworkId, PeerId};
use bitcraps_protocol::wire::{Hash, Hasher, limits};
use bytes::Bytes;

use super::dedup::{self, Dedup};
use super::{JournalError, segment_path};
use crate::files;

const MAGIC: [u8; 8] = *b"BITCRAPS";
/// The version of new segments in epoch 0. Version 2 added checkpoints.
pub(super) const VERSION: u32 = 2;
/// The version used from the first record of a later epoch on. Releases without epochs reject it
/// by its number. Version 3 is the same without deduplication.
pub(super) const WITH_EPOCHS: u32 = 4;
/// The flag in an entry's kind that marks a payload of pieces.
const IN_PIECES: u8 = 0x80;
/// The oldest readable version. Existing segments are never converted.
const OLDEST: u32 = 1;
/// The size of a segment header.
pub(super) const HEADER_BYTES: usize = SEALED_BYTES + CHECKSUM_BYTES;
const SEALED_BYTES: usize = 8 + 4 + 32 + 32 + 1 + 8 + 16;
const CHECKSUM_BYTES: usize = 16;
/// The size of an entry before its payload.
pub(super) const ENTRY_BYTES: usize = 1 + 4 + 8 + 8 + CHECKSUM_BYTES;
/// The maximum size of a record, which is also the core's decoding limit.
pub(super) const RECORD_BYTES: usize = limits::RECORD_BYTES;

/// The owner of a journal, repeated in every segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Origin {
    /// Its network.
    pub network: NetworkId,
    /// The key whose votes it contains.
    pub peer: PeerId,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header {
    pub(super) version: u32,
    pub(super) origin: Origin,
    /// Whether this journal replaces a lost one.
    pub(super) after_loss: bool,
    /// The position of the segment's first record.
    pub(super) first: Position,
    /// Random.
    pub(super) salt: [u8; 16],
}

/// The key of a segment's entry checksums.
#[derive(Clone, Copy, Debug)]
pub(super) struct SegmentKey([u8; 32]);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Entry {
    /// A record.
    Record { position: Position, record: Record },
    /// All records before `position` were durable when this was written.
    Mark { position: Position },
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Plain = 0,
    Block = 1,
    Mark = 2,
    /// A checkpoint right after the block of its height.
    Checkpoint = 3,
    /// A checkpoint whose state was downloaded.
    FetchedCheckpoint = 4,
    /// The end of a snapshot.
    Whole = 5,
}

/// The fixed-size prefix of an entry, not yet verified.
struct Prefix {
    kind: Kind,
    is_in_pieces: bool,
    length: usize,
    position: Position,
    height: Height,
    checksum: [u8; CHECKSUM_BYTES],
}

impl Header {
    pub(super) fn encode(&self) -> [u8; HEADER_BYTES] {
        let mut bytes = Vec::with_capacity(HEADER_BYTES);
        bytes.extend_from_slice(&MAGIC);
        bytes.extend_from_slice(&self.version.to_le_bytes());
        bytes.extend_from_slice(&self.origin.network.0);
        bytes.extend_from_slice(&self.origin.peer.0);
        bytes.push(u8::from(self.after_loss));
        bytes.extend_from_slice(&self.first.0.to_le_bytes());
        bytes.extend_from_slice(&self.salt);
        let checksum = header_checksum(&bytes);
        bytes.extend_from_slice(&checksum);
        bytes.try_into().expect("the fields above are as long as the header")
    }

    pub(super) fn decode(path: &Path, bytes: &[u8; HEADER_BYTES]) -> Result<Self, JournalError> {
        let damaged = || JournalError::BadHeader { path: path.to_owned() };
        let mut fields = Fields(bytes);
        if fields.take::<8>() != MAGIC {
            return Err(damaged());
        }
        let version = u32::from_le_bytes(fields.take());
        // Every version keeps this header, so that a damaged number is not taken for a newer one.
        if header_checksum(&bytes[..SEALED_BYTES]) != bytes[SEALED_BYTES..] {
            return Err(damaged());
        }
        if !(OLDEST..=WITH_EPOCHS).contains(&version) {
            return Err(JournalError::Version { path: path.to_owned(), found: version });
        }
        let origin = Origin { network: Hash(fields.take()), peer: PeerId(fields.take()) };
        let [after_loss] = fields.take();
        let first = Position(u64::from_le_bytes(fields.take()));
        Ok(Self { version, origin, after_loss: after_loss != 0, first, salt: fields.take() })
    }

    pub(super) fn key(&self) -> SegmentKey {
        SegmentKey(Hash::of_bytes("bitcraps 2026 journal segment key", &self.encode()).0)
    }
}

fn header_checksum(sealed: &[u8]) -> [u8; CHECKSUM_BYTES] {
    truncate(Hash::of_bytes("bitcraps 2026 journal segment header", sealed))
}

fn truncate(Hash(hash): Hash) -> [u8; CHECKSUM_BYTES] {
    hash[..CHECKSUM_BYTES].try_into().expect("a hash is longer than a checksum")
}

/// Appends the entry of `record`, which must not be larger than [`RECORD_BYTES`], to `buffer`.
pub(super) fn encode_record(
    key: &SegmentKey,
    position: Position,
    record: &Record,
    buffer: &mut Vec<u8>,
) {
    encode(key, Kind::of(record.label), position, &record.bytes, None, buffer);
}

/// Like [`encode_record`], with deduplication, for an entry at `offset` of its segment.
pub(super) fn encode_deduplicated(
    key: &SegmentKey,
    position: Position,
    record: &Record,
    (dedup, offset): (&mut Dedup, u64),
    buffer: &mut Vec<u8>,
) {
    let pieces = dedup.deduplicate(&record.bytes, offset + ENTRY_BYTES as u64);
    encode(key, Kind::of(record.label), position, &record.bytes, pieces.as_deref(), buffer);
}

/// Appends a mark to `buffer`: everything before `position` is durable.
pub(super) fn encode_mark(key: &SegmentKey, position: Position, buffer: &mut Vec<u8>) {
    encode(key, (Kind::Mark, Height(0)), position, &[], None, buffer);
}

fn encode(
    key: &SegmentKey,
    (kind, height): (Kind, Height),
    position: Position,
    record: &[u8],
    pieces: Option<&[u8]>,
    buffer: &mut Vec<u8>,
) {
    assert!(record.len() <= RECORD_BYTES, "a record of {} bytes", record.len());
    let start = buffer.len();
    let (form, payload) = pieces.map_or((0, record), |pieces| (IN_PIECES, pieces));
    buffer.push(kind as u8 | form);
    let length = u32::try_from(payload.len()).expect("at most RECORD_BYTES");
    buffer.extend_from_slice(&length.to_le_bytes());
    buffer.extend_from_slice(&position.0.to_le_bytes());
    buffer.extend_from_slice(&height.0.to_le_bytes());
    let checksum = key.checksum(&buffer[start..], record);
    buffer.extend_from_slice(&checksum);
    buffer.extend_from_slice(payload);
}

impl Kind {
    fn of(label: Label) -> (Self, Height) {
        match label {
            Label::Plain => (Self::Plain, Height(0)),
            Label::Block(height) => (Self::Block, height),
            Label::Base { height, follows: true } => (Self::Checkpoint, height),
            Label::Base { height, follows: false } => (Self::FetchedCheckpoint, height),
            Label::Whole(height) => (Self::Whole, height),
        }
    }
}

impl SegmentKey {
    fn checksum(&self, fields: &[u8], payload: &[u8]) -> [u8; CHECKSUM_BYTES] {
        let mut hasher = Hasher::new_keyed(&self.0);
        hasher.update(fields).update(payload);
        truncate(Hash::from(&mut hasher))
    }
}

impl Prefix {
    fn decode(bytes: &[u8; ENTRY_BYTES]) -> Option<Self> {
        let mut fields = Fields(bytes);
        let [first] = fields.take();
        let kind = match first & !IN_PIECES {
            0 => Kind::Plain,
            1 => Kind::Block,
            2 => Kind::Mark,
            3 => Kind::Checkpoint,
            4 => Kind::FetchedCheckpoint,
            5 => Kind::Whole,
            _ => return None,
        };
        let length = u32::from_le_bytes(fields.take()) as usize;
        let position = Position(u64::from_le_bytes(fields.take()));
        let height = Height(u64::from_le_bytes(fields.take()));
        // The length determines an allocation before the checksum can be verified.
        (length <= RECORD_BYTES).then(|| Self {
            kind,
            is_in_pieces: first & IN_PIECES != 0,
            length,
            position,
            height,
            checksum: fields.take(),
        })
    }
}

/// A cursor over fixed-size fields.
struct Fields<'a>(&'a [u8]);

impl Fields<'_> {
    fn take<const N: usize>(&mut self) -> [u8; N] {
        let (field, rest) =
            self.0.split_first_chunk().expect("the caller's array holds its fields");
        self.0 = rest;
        *field
    }
}

#[derive(Debug)]
pub(super) struct Reader {
    pub(super) path: PathBuf,
    pub(super) header: Header,
    key: SegmentKey,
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
        let file = File::open(path).map_err(JournalError::io(path, "open"))?;
        let mut file = BufReader::with_capacity(64 * 1024, file);
        let mut header = [0; HEADER_BYTES];
        if !fill(&mut file, &mut header).map_err(JournalError::io(path, "read"))? {
            return Err(JournalError::BadHeader { path: path.to_owned() });
        }
        let header = Header::decode(path, &header)?;
        let (path, key) = (path.to_owned(), header.key());
        let offset = HEADER_BYTES as u64;
        Ok(Self { path, header, key, file, offset, stored: Bytes::new(), after_record: None })
    }

    pub(super) fn seek(&mut self, offset: u64) -> Result<(), JournalError> {
        self.file.seek(SeekFrom::Start(offset)).map_err(self.io())?;
        self.after_record = self.after_record.filter(|_| offset == self.offset);
        self.offset = offset;
        Ok(())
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
        let (mut found, mut mark) = (vec![0; rest as usize], Vec::new());
        files::read_at(self.file.get_ref(), self.offset, &mut found)?;
        encode_mark(&self.key, next, &mut mark);
        Ok(found.iter().zip(mark).all(|(found, written)| *found == 0 || *found == written))
    }

    fn read(&mut self) -> io::Result<Found> {
        if self.file.fill_buf()?.is_empty() {
            return Ok(Found::End);
        }
        let mut bytes = [0; ENTRY_BYTES];
        if !fill(&mut self.file, &mut bytes)? {
            return Ok(Found::Damage);
        }
        let Some(prefix) = Prefix::decode(&bytes) else { return Ok(Found::Damage) };
        let mut stored = vec![0; ENTRY_BYTES + prefix.length];
        stored[..ENTRY_BYTES].copy_from_slice(&bytes);
        if !fill(&mut self.file, &mut stored[ENTRY_BYTES..])? {
            return Ok(Found::Damage);
        }
        self.stored = stored.into();
        let mut payload = self.stored.slice(ENTRY_BYTES..);
        if prefix.is_in_pieces {
            let Some(record) = self.join(&payload)? else { return Ok(Found::Damage) };
            payload = record.into();
        }
        let fields = &bytes[..ENTRY_BYTES - CHECKSUM_BYTES];
        if self.key.checksum(fields, &payload) != prefix.checksum {
            return Ok(Found::Damage);
        }
        self.offset += (ENTRY_BYTES + prefix.length) as u64;
        let Prefix { position, height, .. } = prefix;
        let label = match prefix.kind {
            Kind::Plain => Label::Plain,
            Kind::Block => Label::Block(height),
            Kind::Checkpoint => Label::Base { height, follows: true },
            Kind::FetchedCheckpoint => Label::Base { height, follows: false },
            Kind::Whole => Label::Whole(height),
            Kind::Mark => return Ok(Found::Entry(Entry::Mark { position })),
        };
        self.after_record = position.0.checked_add(1).map(Position);
        let record = Record { label, bytes: payload };
        Ok(Found::Entry(Entry::Record { position, record }))
    }

    /// Reassembles a record. Bypasses the read buffer, which stays valid for the next entry.
    fn join(&self, pieces: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let read = |offset, bytes: &mut [u8]| files::read_at(self.file.get_ref(), offset, bytes);
        dedup::join(pieces, self.offset, RECORD_BYTES, read)
    }

    /// Returns whether a mark after `offset` proves that the record at `position` was durable.
    /// Loads the rest of the segment into memory, which happens only after a crash.
    pub(super) fn was_durable(&mut self, position: Position) -> Result<bool, JournalError> {
        self.seek(self.offset)?;
        let mut rest = Vec::new();
        self.file.read_to_end(&mut rest).map_err(self.io())?;
        // The damage may include a length, so every offset is tried. An intact record would prove
        // nothing: the pages of an unsynced batch can reach the disk in any order.
        Ok(rest.windows(ENTRY_BYTES).any(|window| self.is_later_mark(window, position)))
    }

    /// Moves to the first intact entry at or after `offset`, and returns whether there is one. The
    /// entry at `offset` is tried again, because the node may have finished writing it.
    pub(super) fn skip_damage(&mut self) -> Result<bool, JournalError> {
        let begin = self.offset;
        self.seek(begin)?;
        let mut rest = Vec::new();
        self.file.read_to_end(&mut rest).map_err(self.io())?;
        let first = self.header.first.0;
        let positions = first..=first.saturating_add(begin + rest.len() as u64);
        for (offset, window) in (begin..).zip(rest.windows(ENTRY_BYTES)) {
            let prefix = window.first_chunk().and_then(Prefix::decode);
            let is_plausible = prefix.is_some_and(|prefix| {
                positions.contains(&prefix.position.0) && prefix.checksum != [0; CHECKSUM_BYTES]
            });
            if is_plausible {
                self.seek(offset)?;
                if let Found::Entry(_) = self.next()? {
                    return self.seek(offset).map(|()| true);
                }
            }
        }
        Ok(false)
    }

    fn is_later_mark(&self, window: &[u8], position: Position) -> bool {
        let bytes: &[u8; ENTRY_BYTES] = window.try_into().expect("windows of this length");
        Prefix::decode(bytes).is_some_and(|prefix| {
            prefix.kind == Kind::Mark
                && prefix.length == 0
                && prefix.position > position
                && self.key.checksum(&bytes[..ENTRY_BYTES - CHECKSUM_BYTES], &[]) == prefix.checksum
        })
    }

    fn io(&self) -> impl FnOnce(io::Error) -> JournalError + use<> {
        JournalError::io(&self.path, "read")
    }
}

/// Fills `bytes`. Returns `false` on an early end of file.
fn fill(file: &mut BufReader<File>, bytes: &mut [u8]) -> io::Result<bool> {
    match file.read_exact(bytes) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(false),
        Err(error) => Err(error),
    }
}
