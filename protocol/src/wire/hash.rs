//! 32-byte BLAKE3 hashes, always under a domain tag, so that hashes of different kinds of values
//! never collide.

use alloc::string::String;
use core::cmp::Ordering;
use core::fmt;
use core::str::FromStr;

use blake3::hazmat::HasherExt as _;
use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};

use super::tags::context_key;
use super::{DecodeError, encode};

/// A BLAKE3 hash. Displays as 64 hexadecimal digits.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Hash(pub [u8; 32]);

/// A domain tag: the context string of BLAKE3's key derivation mode.
pub type Digest = &'static str;

/// An incremental BLAKE3 hasher with a domain tag.
pub type Hasher = blake3::Hasher;

impl Hash {
    /// Creates a hasher with the domain tag `digest`.
    #[inline]
    pub fn hasher(digest: Digest) -> Hasher {
        Hasher::new_from_context_key(&context_key(digest))
    }

    /// The hash of `bytes` under the domain tag `digest`.
    pub fn of_bytes(digest: Digest, bytes: &[u8]) -> Self {
        Self::from(Self::hasher(digest).update(bytes))
    }

    /// The hash of `value`'s canonical encoding under the domain tag `digest`.
    pub fn of<T: Serialize + ?Sized>(digest: Digest, value: &T) -> Self {
        Self::of_bytes(digest, &encode(value))
    }

    /// The first eight hexadecimal digits, for display.
    pub fn short(&self) -> String {
        alloc::format!("{self}").chars().take(8).collect()
    }
}

/// Compares lexicographically, like `[u8]`. The first word nearly always decides, which saves map
/// lookups a `memcmp` call per key.
#[inline]
pub(crate) fn compare_keys(left: &[u8; 32], right: &[u8; 32]) -> Ordering {
    let first_word = |bytes: &[u8; 32]| bytes.first_chunk().copied().map(u64::from_be_bytes);
    first_word(left).cmp(&first_word(right)).then_with(|| left.cmp(right))
}

impl Ord for Hash {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        compare_keys(&self.0, &other.0)
    }
}

impl PartialOrd for Hash {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl From<&mut Hasher> for Hash {
    fn from(hasher: &mut Hasher) -> Self {
        Self(*hasher.finalize().as_bytes())
    }
}

impl fmt::Display for Hash {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&HEXLOWER.encode(&self.0))
    }
}

impl fmt::Debug for Hash {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.short())
    }
}

impl FromStr for Hash {
    type Err = DecodeError;

    fn from_str(text: &str) -> Result<Self, DecodeError> {
        let mut bytes = [0; 32];
        if text.len() != 64 {
            return Err(DecodeError::Undecodable);
        }
        HEXLOWER.decode_mut(text.as_bytes(), &mut bytes).map_err(|_| DecodeError::Undecodable)?;
        Ok(Self(bytes))
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[test]
    fn a_hash_reads_back_what_it_displays_and_nothing_else() {
        let hash = Hash::of("bitcraps test", &1u8);
        assert_eq!(hash.to_string().parse(), Ok(hash));
        assert_eq!(hash.to_string().to_uppercase().parse::<Hash>(), Err(DecodeError::Undecodable));
        assert_eq!("00".parse::<Hash>(), Err(DecodeError::Undecodable));
    }

    #[test]
    fn keys_are_ordered_like_their_bytes() {
        let with = |at: usize, byte: u8| core::array::from_fn(|it| if it == at { byte } else { 7 });
        let keys = (0..32).flat_map(|at| [0, 7, 255].map(|byte| with(at, byte)));
        for left in keys.clone() {
            for right in keys.clone() {
                assert_eq!(compare_keys(&left, &right), left.cmp(&right));
            }
        }
    }

    #[test]
    fn domains_separate() {
        assert_ne!(Hash::of("bitcraps a", &1u8), Hash::of("bitcraps b", &1u8));
    }
}
