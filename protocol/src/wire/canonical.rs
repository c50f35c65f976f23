//! Checks that an encoding is canonical, for tests and fuzz targets.

use core::fmt::Debug;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{DecodeError, decode, encode};

/// If `bytes` decode, asserts that they are the value's only encoding, and that decoding fails
/// with a byte added, a byte removed or a smaller limit.
pub(crate) fn assert_canonical<T: Serialize + DeserializeOwned + PartialEq + Debug>(
    bytes: &[u8],
    limit: usize,
) {
    let Ok(value) = decode::<T>(bytes, limit) else { return };
    assert_eq!(encode(&value), bytes, "{value:?} has two encodings");
    assert_eq!(decode::<T>(bytes, bytes.len()).as_ref(), Ok(&value), "decodes at the exact limit");
    let longer = [bytes, &[0]].concat();
    assert!(decode::<T>(&longer, limit).is_err(), "trailing bytes");
    if let Some((_, shorter)) = bytes.split_last() {
        assert!(decode::<T>(shorter, limit).is_err(), "a byte is missing");
        assert_eq!(decode::<T>(bytes, shorter.len()).err(), Some(DecodeError::TooLarge));
    }
}
