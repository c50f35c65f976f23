//! Encoding and decoding of values, and size limits (`docs/formats.md`).
//!
//! Values are encoded with postcard. Decoding accepts only the canonical encoding: no trailing
//! bytes and no overlong integers. Every value thus has exactly one encoding, and a hash or
//! signature over the bytes commits to the value.

mod armor;
mod bounded;
#[cfg(any(test, feature = "fuzzing"))]
mod canonical;
mod hash;
pub mod limits;
pub(crate) mod signal;
mod tags;

use alloc::vec::Vec;
use core::convert::Infallible;

use bytes::Bytes;
use postcard::ser_flavors::{BufferFull, Flavor};
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use armor::{ArmorError, armor, dearmor, is_cut_short, read_armored};
pub use bounded::{LengthError, List, Text};
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) use canonical::assert_canonical;
pub(crate) use hash::compare_keys;
pub use hash::{Digest, Hash, Hasher};

/// The protocol version. Nodes of different versions refuse each other's handshakes.
pub const VERSION: u16 = 1;

/// An error from decoding a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// Longer than the type's limit; nothing was decoded.
    #[error("longer than allowed")]
    TooLarge,
    /// Not a value of this type: truncated, an unknown variant, or beyond a field's limit.
    #[error("not a value of the expected type")]
    Undecodable,
    /// Not the canonical encoding of the value: trailing bytes or an overlong integer.
    #[error("not in canonical form")]
    NotCanonical,
}

/// Initial capacity, enough for most messages.
const TYPICAL_BYTES: usize = 256;

/// Encodes `value` canonically.
pub fn encode<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    postcard::serialize_with_flavor(value, Vec::with_capacity(TYPICAL_BYTES))
        .expect("serialising our own plain data types into memory cannot fail")
}

/// Encodes a value that will be stored or sent into a buffer with no spare capacity.
pub(crate) fn encode_exact<T: Serialize + ?Sized>(value: &T) -> Bytes {
    encode(value).into_boxed_slice().into()
}

/// Decodes a value from its canonical encoding of at most `limit` bytes.
pub fn decode<T: Serialize + DeserializeOwned>(
    bytes: &[u8],
    limit: usize,
) -> Result<T, DecodeError> {
    if bytes.len() > limit {
        return Err(DecodeError::TooLarge);
    }
    let (value, rest) =
        postcard::take_from_bytes::<T>(bytes).map_err(|_| DecodeError::Undecodable)?;
    if !rest.is_empty() || !is_encoding(bytes, &value) {
        return Err(DecodeError::NotCanonical);
    }
    Ok(value)
}

/// Decodes the first value in `bytes`, which are already known to be canonical.
pub(crate) fn decode_prefix<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    postcard::take_from_bytes(bytes).map(|(value, _)| value).map_err(|_| DecodeError::Undecodable)
}

/// Decodes the canonical encoding of a byte string without copying or reading its content.
pub(crate) fn decode_slice(bytes: &[u8]) -> Option<&[u8]> {
    let (length, content) = postcard::take_from_bytes::<u32>(bytes).ok()?;
    // A varint of several bytes that ends in 0 has a shorter encoding.
    let is_overlong = matches!(bytes[..bytes.len() - content.len()], [_, .., 0]);
    (length as usize == content.len() && !is_overlong).then_some(content)
}

/// Whether `bytes` are the encoding of `value`; compares while it encodes.
fn is_encoding<T: Serialize>(bytes: &[u8], value: &T) -> bool {
    postcard::serialize_with_flavor(value, Expected(bytes)) == Ok(true)
}

/// The remaining expected bytes while a value is encoded. Any other byte counts as [`BufferFull`].
struct Expected<'a>(&'a [u8]);

impl Flavor for Expected<'_> {
    type Output = bool;
    type PushError = BufferFull;
    type FinalizeError = Infallible;

    #[inline]
    fn try_push(&mut self, byte: u8) -> Result<(), BufferFull> {
        // Keys and signatures are serialized byte by byte, so this must be inlined.
        let (next, rest) = self.0.split_first().ok_or(BufferFull)?;
        if *next != byte {
            return Err(BufferFull);
        }
        self.0 = rest;
        Ok(())
    }

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> Result<(), BufferFull> {
        self.0 = self.0.strip_prefix(bytes).ok_or(BufferFull)?;
        Ok(())
    }

    fn finalize(self) -> Result<bool, Infallible> {
        Ok(self.0.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    #[test]
    fn only_canonical_bytes_decode() {
        assert_eq!(encode(&5u64), vec![5]);
        assert_eq!(decode::<u64>(&[5], 8), Ok(5));
        assert_eq!(decode::<u64>(&[0x85, 0], 8), Err(DecodeError::NotCanonical));
        assert_eq!(decode::<u64>(&[5, 0], 8), Err(DecodeError::NotCanonical));
        assert_eq!(decode::<u64>(&[0x85], 8), Err(DecodeError::Undecodable));
        assert_eq!(decode::<u64>(&[5], 0), Err(DecodeError::TooLarge));
    }
}
