//! TCP framing: each frame is prefixed with its length as a big-endian `u32`.

use std::io;

use bytes::{Buf as _, Bytes, BytesMut};

/// The maximum frame size and so the MTU of a TCP link. Equals the maximum Noise message size.
pub const FRAME_BYTES: usize = 65_535;

const LENGTH_BYTES: usize = 4;

/// An invalid length: zero, or more than [`FRAME_BYTES`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid frame length {0}: it must be from 1 to {FRAME_BYTES} bytes")]
pub struct BadLength(pub u32);

/// Removes the first frame from `received`, if it is complete.
pub fn take(received: &mut BytesMut) -> Result<Option<Bytes>, BadLength> {
    let Some(length) = first_length(received)? else { return Ok(None) };
    if received.len() < LENGTH_BYTES + length {
        return Ok(None);
    }
    received.advance(LENGTH_BYTES);
    Ok(Some(received.split_to(length).freeze()))
}

/// Returns the number of bytes needed to complete the first frame, or 0 if it is complete.
pub fn missing(received: &[u8]) -> usize {
    let length = first_length(received).ok().flatten().unwrap_or(0);
    (LENGTH_BYTES + length).saturating_sub(received.len())
}

/// Appends `frame` to `outgoing`.
pub fn put(outgoing: &mut Vec<u8>, frame: &[u8]) {
    let length = u32::try_from(frame.len()).expect("frames do not exceed the MTU");
    outgoing.extend_from_slice(&length.to_be_bytes());
    outgoing.extend_from_slice(frame);
}

impl From<BadLength> for io::Error {
    fn from(error: BadLength) -> Self {
        Self::new(io::ErrorKind::InvalidData, error)
    }
}

fn first_length(received: &[u8]) -> Result<Option<usize>, BadLength> {
    let Some(bytes) = received.first_chunk() else { return Ok(None) };
    let length = u32::from_be_bytes(*bytes);
    match usize::try_from(length) {
        Ok(length @ 1..=FRAME_BYTES) => Ok(Some(length)),
        Ok(_) | Err(_) => Err(BadLength(length)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_round_trip_for_any_read_size() {
        let frames = [vec![1; 3], vec![2; FRAME_BYTES], vec![3]];
        let mut stream = Vec::new();
        for frame in &frames {
            put(&mut stream, frame);
        }
        for step in [1, 2, 5, 1000, stream.len()] {
            let (mut received, mut found) = (BytesMut::new(), Vec::new());
            for piece in stream.chunks(step) {
                received.extend_from_slice(piece);
                while let Some(frame) = take(&mut received).unwrap() {
                    found.push(frame.to_vec());
                }
                assert!(missing(&received) > 0);
            }
            assert_eq!(found, frames);
            assert!(received.is_empty());
        }
    }

    #[test]
    fn invalid_lengths_are_rejected_before_the_payload_arrives() {
        for bad in [0, FRAME_BYTES as u32 + 1, u32::MAX] {
            let mut received = BytesMut::from(&bad.to_be_bytes()[..]);
            assert_eq!(take(&mut received), Err(BadLength(bad)));
        }
        assert_eq!(take(&mut BytesMut::from(&[0u8, 0, 0][..])), Ok(None));
    }

    #[test]
    fn missing_returns_the_exact_byte_count() {
        assert_eq!(missing(&[]), 4);
        assert_eq!(missing(&[0, 0, 1]), 1);
        assert_eq!(missing(&[0, 0, 0, 9, 1, 2]), 7);
        assert_eq!(missing(&[0, 0, 0, 1, 1, 2]), 0);
    }
}
