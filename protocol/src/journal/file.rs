//! A journal in a single append-only file, without the I/O.

use alloc::vec;
use alloc::vec::Vec;
use core::convert::Infallible;

use bytes::Bytes;

use super::segment::{Decoder, Encoder, Entry, HEADER_BYTES, Header, HeaderError, WITH_EPOCHS};
use crate::block::Height;
use crate::collections::SortedMap;
use crate::consensus::JournalState;
use crate::identity::{NetworkId, PeerId};
use crate::record::{Label, Position, Record, RecordKey};

/// A journal in a single append-only file. It says what to write, and verifies what is read; the
/// driver only appends, syncs and reads.
///
/// | when | the driver |
/// |---|---|
/// | a key is created | writes [`create`](Self::create) to a new file |
/// | a node starts | locks the file, and calls [`open`](Self::open) |
/// | `Action::Persist` | appends [`append`](Self::append) |
/// | [`unsynced`](Self::unsynced) has a position | syncs, appends [`mark`](Self::mark), and reports `Event::Persisted` |
/// | `Action::Load` | reports [`load`](Self::load) in `Event::Loaded` |
///
/// If a write or a sync fails, stop the node: a second sync may succeed although the data is lost.
///
/// ```
/// use bitcraps_protocol::journal::JournalFile;
/// # use bitcraps_protocol::event::{Label, Position, Record};
/// # let network = bitcraps_protocol::wire::Hash([1; 32]);
/// # let peer = bitcraps_protocol::identity::Keypair::from_seed([2; 32]).peer();
/// # let (salt, position) = ([3; 16], Position(0));
/// # let record = Record { label: Label::Plain, bytes: "a vote".into() };
///
/// // A vector stands in for the file.
/// let mut file = JournalFile::create(network, peer, salt);
/// let (mut journal, _) = JournalFile::open(&file, network, peer)?;
/// file.extend(journal.append(position, &record));
/// assert_eq!(journal.unsynced(), Some(position));
/// file.extend(journal.mark()); // After the sync.
///
/// file.extend(b"a write that a crash interrupted");
/// let (journal, records) = JournalFile::open(&file, network, peer)?;
/// file.truncate(journal.length() as usize);
/// assert_eq!(records, [record]);
/// # Ok::<(), bitcraps_protocol::journal::OpenError>(())
/// ```
///
/// # Limits
///
/// No crash or power cut loses a synced record, and damage to a record is detected if a later mark
/// is intact. A disk that loses synced records together with all later marks leaves what looks like
/// a torn write, and an old copy of the file looks complete. `bitcraps-store` keeps a second file
/// to detect the former.
///
/// The file is never pruned. Each start reads all of it, and the index has an entry for each block.
#[derive(Debug)]
pub struct JournalFile {
    encoder: Encoder,
    decoder: Decoder,
    after_loss: bool,
    next: Position,
    /// The position of the last mark.
    marked: Position,
    blocks: SortedMap<Height, Location>,
}

#[derive(Clone, Copy, Debug)]
struct Location {
    offset: u64,
    size: usize,
}

/// The reason why a node must not start from a file. Each message says what to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum OpenError {
    /// The header is incomplete or damaged, or the file is not a journal.
    #[error("the file does not begin with a journal's header. If it is the right file: {ADVICE}")]
    BadHeader,
    /// The journal has an unsupported format version.
    #[error("the journal has format {found}: use the release that wrote it")]
    Version {
        /// Its format.
        found: u32,
    },
    /// The journal belongs to another network or key.
    #[error("the journal belongs to key {peer} on network {network}: open this node's own file")]
    Foreign {
        /// Its network.
        network: NetworkId,
        /// Its key.
        peer: PeerId,
    },
    /// The file is not the first segment of its journal.
    #[error(
        "the file lacks the records before {}: open its whole directory with `bitcraps-store`",
        .first.0
    )]
    LaterSegment {
        /// The position of its first record.
        first: Position,
    },
    /// A record that was durable is missing or damaged.
    #[error("the journal is damaged at byte {offset}, from record {} on. {ADVICE}", .position.0)]
    Damaged {
        /// The byte at which the damage begins.
        offset: u64,
        /// The first record that is lost.
        position: Position,
    },
}

/// The reason why a block cannot be loaded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LoadError<E> {
    /// The driver could not read the file.
    #[error("cannot read the journal: {0}")]
    Read(E),
    /// The block's bytes have changed since they were appended.
    #[error("block {height} is damaged, at byte {offset} of the journal. {ADVICE}")]
    Damaged {
        /// The byte at which its entry begins.
        offset: u64,
        /// Its height.
        height: Height,
    },
}

const ADVICE: &str = "Do not cut the file or start from an older copy, because the key could \
    contradict its votes. Check the disk. If peers have the chain, move the file aside and replace \
    it with `JournalFile::create_after_loss`";

impl JournalFile {
    /// Returns the content of a new journal for a key that has never voted on this network. `salt`
    /// must be random, and unknown to peers.
    ///
    /// Create the file together with the key and never at a start, so that a missing file always
    /// means a lost journal. Sync it and its directory.
    #[must_use = "write these bytes to a new file"]
    pub fn create(network: NetworkId, peer: PeerId, salt: [u8; 16]) -> Vec<u8> {
        header(network, peer, salt).encode().to_vec()
    }

    /// Returns the content of a journal that replaces a lost or damaged one. Its
    /// [`past`](Self::past) is [`JournalState::Lost`] at every start.
    #[must_use = "write these bytes to a new file"]
    pub fn create_after_loss(network: NetworkId, peer: PeerId, salt: [u8; 16]) -> Vec<u8> {
        Header { after_loss: true, ..header(network, peer, salt) }.encode().to_vec()
    }

    /// Verifies the whole content of the file, and returns the records for `Node::new`.
    ///
    /// The node treats them as durable, and sends its last votes again. So before it starts:
    ///
    /// 1. Cut the file to [`length`](Self::length), which removes a write that a crash interrupted.
    /// 2. Sync, and append [`mark`](Self::mark).
    /// 3. Sync again. After a failed sync, the system may serve records that it will never write.
    ///    With a durable mark, their loss is detected.
    /// 4. Set `Setup::past` to [`past`](Self::past).
    pub fn open(
        bytes: &[u8],
        network: NetworkId,
        peer: PeerId,
    ) -> Result<(Self, Vec<Record>), OpenError> {
        let header = own_header(bytes, network, peer)?;
        let decoder = Decoder::new(&header);
        let (mut records, mut blocks) = (Vec::new(), SortedMap::new());
        let (mut next, mut marked) = (Position(0), Position(0));
        let mut length = HEADER_BYTES;
        loop {
            let offset = length as u64;
            let damaged = OpenError::Damaged { offset, position: next };
            let Some((entry, size)) = entry_at(&decoder, bytes, length) else {
                // S5: a record may be dropped only if it was never reported as durable, because a
                // vote in it may otherwise have been sent.
                if decoder.was_durable(next, &bytes[length..]) {
                    return Err(damaged);
                }
                let (encoder, after_loss) = (Encoder::new(&header, offset), header.after_loss);
                return Ok((Self { encoder, decoder, after_loss, next, marked, blocks }, records));
            };
            match entry {
                Entry::Record { position, record } if position == next => {
                    if let Label::Block(height) = record.label {
                        blocks.insert(height, Location { offset, size });
                    }
                    records.push(record);
                    next = Position(position.0 + 1);
                }
                Entry::Mark { position } if position == next => marked = position,
                // A torn write cannot produce an intact entry with the wrong position.
                Entry::Record { .. } | Entry::Mark { .. } => return Err(damaged),
            }
            length += size;
        }
    }

    /// Returns the length that the file must have: its intact part, and all bytes returned since.
    pub const fn length(&self) -> u64 {
        self.encoder.length()
    }

    /// Returns the value for `Setup::past`: whether this journal replaces a lost one.
    pub const fn past(&self) -> JournalState {
        if self.after_loss { JournalState::Lost } else { JournalState::Known }
    }

    /// Returns the bytes to append for an `Action::Persist`.
    ///
    /// # Panics
    ///
    /// If `position` is not the next one: the node was not started from this journal's records, or
    /// an action was skipped.
    #[must_use = "append these bytes to the file"]
    pub fn append(&mut self, position: Position, record: &Record) -> Vec<u8> {
        assert_eq!(position, self.next, "journal positions are consecutive");
        let (offset, mut bytes) = (self.length(), Vec::new());
        self.encoder.record(position, record, &mut bytes);
        if let Label::Block(height) = record.label {
            self.blocks.insert(height, Location { offset, size: bytes.len() });
        }
        self.next = Position(position.0 + 1);
        bytes
    }

    /// Returns the position to report in `Event::Persisted` after a sync, if any record awaits one.
    pub fn unsynced(&self) -> Option<Position> {
        (self.marked < self.next).then(|| Position(self.next.0 - 1))
    }

    /// Returns the bytes to append after a sync, before `Event::Persisted`. They state that all
    /// records are durable, so append none during the sync. They are empty if none was unsynced.
    ///
    /// The mark lets [`open`](Self::open) tell damage from a torn write. It becomes durable with
    /// the next sync.
    #[must_use = "append these bytes to the file"]
    pub fn mark(&mut self) -> Vec<u8> {
        let mut bytes = Vec::new();
        if self.marked < self.next {
            self.encoder.mark(self.next, &mut bytes);
            self.marked = self.next;
        }
        bytes
    }

    /// Answers an `Action::Load`, with the `bytes` for `Event::Loaded`.
    ///
    /// `read` fills a buffer from an offset of the file, including what is not synced yet.
    pub fn load<E>(
        &self,
        key: RecordKey,
        mut read: impl FnMut(u64, &mut [u8]) -> Result<(), E>,
    ) -> Result<Option<Bytes>, LoadError<E>> {
        let RecordKey::Block(height) = key;
        let Some(&Location { offset, size }) = self.blocks.get(&height) else { return Ok(None) };
        let mut stored = vec![0; size];
        read(offset, &mut stored).map_err(LoadError::Read)?;
        match self.decoder.decode(offset, &stored.into(), read).map_err(LoadError::Read)? {
            Some(Entry::Record { record, .. }) if record.label == Label::Block(height) => {
                Ok(Some(record.bytes))
            }
            Some(Entry::Record { .. } | Entry::Mark { .. }) | None => {
                Err(LoadError::Damaged { offset, height })
            }
        }
    }
}

fn header(network: NetworkId, peer: PeerId, salt: [u8; 16]) -> Header {
    // The header never changes, so its version must cover the records of later epochs.
    Header { version: WITH_EPOCHS, network, peer, after_loss: false, first: Position(0), salt }
}

/// Decodes the header, which must begin the journal of this network and key.
fn own_header(bytes: &[u8], network: NetworkId, peer: PeerId) -> Result<Header, OpenError> {
    let bytes = bytes.first_chunk().ok_or(OpenError::BadHeader)?;
    let header = Header::decode(bytes).map_err(|error| match error {
        HeaderError::Damaged => OpenError::BadHeader,
        HeaderError::Version(found) => OpenError::Version { found },
    })?;
    if (header.network, header.peer) != (network, peer) {
        return Err(OpenError::Foreign { network: header.network, peer: header.peer });
    }
    if header.first != Position(0) {
        return Err(OpenError::LaterSegment { first: header.first });
    }
    Ok(header)
}

/// Returns the entry at `offset` of `file` and its size, if it is complete and intact.
fn entry_at(decoder: &Decoder, file: &[u8], offset: usize) -> Option<(Entry, usize)> {
    let rest = &file[offset..];
    let size = Decoder::entry_size(rest.first_chunk()?)?;
    let stored = Bytes::copy_from_slice(rest.get(..size)?);
    // The decoder reads only before `offset`.
    let Ok(entry) = decoder.decode(offset as u64, &stored, |from, buffer| {
        buffer.copy_from_slice(&file[from as usize..][..buffer.len()]);
        Ok::<(), Infallible>(())
    });
    Some((entry?, size))
}

#[cfg(test)]
mod tests;
