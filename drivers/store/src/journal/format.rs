//! The format of a segment: a header, followed by entries. Integers are little-endian.
//!
//! ```text
//! header   magic 8 · version u32 · network 32 · peer 32 · after loss u8 · first position u64
//!          · salt 16 · checksum 16
//! entry    kind u8 · payload length u32 · position u64 · height u64 · checksum 16 · payload
//! ```
//!
//! Checksums are BLAKE3 truncated to 16 bytes. The checksum of an entry is keyed by the header of
//! its segment, so that no entry is valid in another segment. Because of the random salt in the
//! header, nobody can send bytes that would look like an entry once they are stored in a record.
//!
//! From version 4 on a payload may be [pieces](super::repeats) of a record. The checksum is that of the
//! whole record, so it also covers the bytes that stand elsewhere.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::{Label, Position, Record};
use bitcraps_protocol::identity::{NetworkId, PeerId};
use bitcraps_protocol::wire::{Hash, Hasher, limits};
use bytes::Bytes;

use super::JournalError;
use super::repeats::{self, Repeats};

const MAGIC: [u8; 8] = *b"BITCRAPS";
/// The version of new segments in epoch 0. Version 2 added checkpoints.
pub(super) const VERSION: u32 = 2;
/// The version from the first record on that concerns a later epoch. Programs that know no epochs
/// refuse it by its number. Version 3 is the same without records in pieces.
pub(super) const WITH_EPOCHS: u32 = 4;
/// Added to the kind of an entry whose payload is pieces.
const IN_PIECES: u8 = 0x80;
/// The oldest version that can be read. Older segments of a journal are not converted.
const OLDEST: u32 = 1;
/// Bytes of a segment's header.
pub(super) const HEADER_BYTES: usize = SEALED_BYTES + CHECKSUM_BYTES;
const SEALED_BYTES: usize = 8 + 4 + 32 + 32 + 1 + 8 + 16;
const CHECKSUM_BYTES: usize = 16;
/// Bytes of an entry before its payload.
pub(super) const ENTRY_BYTES: usize = 1 + 4 + 8 + 8 + CHECKSUM_BYTES;
/// The size of the largest record, which the core must also be able to decode.
pub(super) const RECORD_BYTES: usize = limits::RECORD_BYTES;

/// The owner of a journal. The same in every segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Origin {
    /// Its network.
    pub network: NetworkId,
    /// The key whose votes it contains.
    pub peer: PeerId,
}

/// The header of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header {
    /// The format of the segment.
    pub(super) version: u32,
    pub(super) origin: Origin,
    /// Whether this journal was begun after an earlier one was lost.
    pub(super) after_loss: bool,
    /// The position of the segment's first record.
    pub(super) first: Position,
    /// Random.
    pub(super) salt: [u8; 16],
}

/// The key of a segment's entry checksums.
#[derive(Clone, Copy, Debug)]
pub(super) struct SegmentKey([u8; 32]);

/// An entry of a segment.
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

/// The part of an entry before its payload, not verified yet.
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

    /// Decodes the header of the segment at `path`.
    pub(super) fn decode(path: &Path, bytes: &[u8; HEADER_BYTES]) -> Result<Self, JournalError> {
        let damaged = || JournalError::BadHeader { path: path.to_owned() };
        let mut fields = Fields(bytes);
        if fields.take::<8>() != MAGIC {
            return Err(damaged());
        }
        let version = u32::from_le_bytes(fields.take());
        let is_intact = header_checksum(&bytes[..SEALED_BYTES]) == bytes[SEALED_BYTES..];
        if !(OLDEST..=WITH_EPOCHS).contains(&version) {
            return Err(JournalError::Version { path: path.to_owned(), found: version });
        }
        if !is_intact {
            return Err(damaged());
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
    cut(Hash::of_bytes("bitcraps 2026 journal segment header", sealed))
}

fn cut(Hash(hash): Hash) -> [u8; CHECKSUM_BYTES] {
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

/// Like [`encode_record`] for an entry at `offset` of its segment, without what the record repeats.
pub(super) fn encode_shortened(
    key: &SegmentKey,
    position: Position,
    record: &Record,
    (repeats, offset): (&mut Repeats, u64),
    buffer: &mut Vec<u8>,
) {
    let pieces = repeats.shorten(&record.bytes, offset + ENTRY_BYTES as u64);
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
        cut(Hash::from(&mut hasher))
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

/// Fixed-size fields, taken off the front.
struct Fields<'a>(&'a [u8]);

impl Fields<'_> {
    fn take<const N: usize>(&mut self) -> [u8; N] {
        let (field, rest) =
            self.0.split_first_chunk().expect("the caller's array holds its fields");
        self.0 = rest;
        *field
    }
}

/// Reads a segment from front to back.
#[derive(Debug)]
pub(super) struct Reader {
    pub(super) path: PathBuf,
    pub(super) header: Header,
    key: SegmentKey,
    file: BufReader<File>,
    /// The bytes read so far: the header and complete entries.
    pub(super) offset: u64,
    /// The entry that was read last, as it is stored.
    pub(super) stored: Bytes,
}

/// What [`Reader::next`] found.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Found {
    /// An intact entry.
    Entry(Entry),
    /// The end of the file, after a complete entry.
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
        Ok(Self { path, header, key, file, offset: HEADER_BYTES as u64, stored: Bytes::new() })
    }

    /// Moves to the entry at `offset`.
    pub(super) fn seek(&mut self, offset: u64) -> Result<(), JournalError> {
        self.file.seek(SeekFrom::Start(offset)).map_err(self.io())?;
        self.offset = offset;
        Ok(())
    }

    /// Reads the entry at `offset` and, if it is intact, moves past it.
    pub(super) fn next(&mut self) -> Result<Found, JournalError> {
        self.read().map_err(self.io())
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
        let record = Record { label, bytes: payload };
        Ok(Found::Entry(Entry::Record { position, record }))
    }

    /// Reads past the buffer, which stays valid for the next entry.
    fn join(&mut self, pieces: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let file = self.file.get_mut();
        let ahead = file.stream_position()?;
        let record = repeats::join(pieces, self.offset, RECORD_BYTES, |offset, bytes| {
            file.seek(SeekFrom::Start(offset))?;
            file.read_exact(bytes)
        });
        file.seek(SeekFrom::Start(ahead))?;
        record
    }

    /// Whether a mark after `offset` shows that the record at `position` was durable. Reads the
    /// rest of the segment into memory, which is needed only after a crash.
    pub(super) fn was_durable(&mut self, position: Position) -> Result<bool, JournalError> {
        self.seek(self.offset)?;
        let mut rest = Vec::new();
        self.file.read_to_end(&mut rest).map_err(self.io())?;
        Ok(rest.windows(ENTRY_BYTES).any(|window| self.is_later_mark(window, position)))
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

    pub(super) fn key(&self) -> SegmentKey {
        self.key
    }

    fn io(&self) -> impl FnOnce(io::Error) -> JournalError + use<> {
        JournalError::io(&self.path, "read")
    }
}

/// Fills `bytes`. Returns false if the file ends before.
fn fill(file: &mut BufReader<File>, bytes: &mut [u8]) -> io::Result<bool> {
    match file.read_exact(bytes) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(false),
        Err(error) => Err(error),
    }
}
