//! The frames of an exchange.
//!
//! ```text
//! frame = 0 ‖ 3 ‖ session ‖ index ‖ 11 bytes               a part of the guest's request
//!       | 0 ‖ 4 ‖ session ‖ offset, u24 ‖ most, u16        the guest reads the response
//!       | 0 ‖ 5 ‖ session ‖ offset, u24 ‖ length ‖ bytes   a chunk of the response
//!       | 0 ‖ 6 ‖ session ‖ reason                         a refusal
//! ```
//!
//! Integers are little-endian. The guest repeats its frames, so the node needs no timer.

use bytes::Bytes;

/// The size of a part, which makes its frame as long as every connection allows.
pub(super) const PART_BYTES: usize = 11;
/// The number of parts with the guest's key share. Its proof follows.
pub(super) const SHARE_PARTS: usize = 3;
pub(super) const PARTS: usize = 5;
pub(super) const CHUNK_HEADER_BYTES: usize = 10;
pub(super) const MAX_CHUNK_BYTES: usize = u8::MAX as usize;
/// The number of chunks that answer a read. macOS and Windows buffer 16 notifications.
pub(super) const WINDOW: usize = 8;

const PART: u8 = 3;
const READ: u8 = 4;
const CHUNK: u8 = 5;
const REFUSAL: u8 = 6;

/// Identifies an exchange, since a notification reaches all subscribers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SessionId(pub(super) [u8; 4]);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Frame<'a> {
    Part { index: usize, bytes: [u8; PART_BYTES] },
    Read { offset: usize, most_bytes: u16 },
    Chunk { offset: usize, bytes: &'a [u8] },
    Refusal(Refusal),
}

/// The reason why a node ends an exchange. It is not authenticated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Refusal {
    NoOffer = 1,
    WrongSecret = 2,
    UnknownSession = 3,
}

impl<'a> Frame<'a> {
    pub(super) fn encode(self, session: SessionId) -> Bytes {
        let frame = |kind: u8, fields: &[&[u8]]| {
            Bytes::from([&[0, kind][..], &session.0, &fields.concat()].concat())
        };
        match self {
            Self::Part { index, bytes } => frame(PART, &[&[index as u8], &bytes]),
            Self::Read { offset, most_bytes } => {
                frame(READ, &[&offset.to_le_bytes()[..3], &most_bytes.to_le_bytes()])
            }
            Self::Chunk { offset, bytes } => {
                frame(CHUNK, &[&offset.to_le_bytes()[..3], &[bytes.len() as u8], bytes])
            }
            Self::Refusal(reason) => frame(REFUSAL, &[&[reason as u8]]),
        }
    }

    /// Returns `None` if the frame is invalid, truncated or not part of an exchange.
    pub(super) fn decode(frame: &'a [u8]) -> Option<(SessionId, Self)> {
        let (&[0, kind, session @ ..], fields) = frame.split_first_chunk::<6>()? else {
            return None;
        };
        let offset = |a, b, c| u32::from_le_bytes([a, b, c, 0]) as usize;
        let frame = match (kind, fields) {
            (PART, &[index, ref bytes @ ..]) if usize::from(index) < PARTS => {
                Self::Part { index: index.into(), bytes: bytes.try_into().ok()? }
            }
            (READ, &[a, b, c, low, high]) => {
                Self::Read { offset: offset(a, b, c), most_bytes: u16::from_le_bytes([low, high]) }
            }
            (CHUNK, &[a, b, c, length @ 1..=u8::MAX, ref bytes @ ..])
                if bytes.len() == usize::from(length) =>
            {
                Self::Chunk { offset: offset(a, b, c), bytes }
            }
            (REFUSAL, [1]) => Self::Refusal(Refusal::NoOffer),
            (REFUSAL, [2]) => Self::Refusal(Refusal::WrongSecret),
            (REFUSAL, [3]) => Self::Refusal(Refusal::UnknownSession),
            _ => return None,
        };
        Some((SessionId(session), frame))
    }
}
