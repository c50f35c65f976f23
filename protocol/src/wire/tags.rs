//! Precomputed BLAKE3 context keys of the domain tags that are used for every transaction or block.
//! Deriving one costs as much as hashing a Merkle node. Other tags are derived on each use.

use blake3::hazmat::{ContextKey, hash_derive_key_context};

use super::Digest;

/// The tags and their keys, most frequently used first.
const PRECOMPUTED: &[(Digest, ContextKey)] = &[
    (
        "bitcraps 2026 merkle node",
        hex(b"d68f3948825e9d58d44d23237b363eb25ea2d729a78749b0707ed85ed99031c4"),
    ),
    (
        "bitcraps 2026 merkle root",
        hex(b"4f9ced85d651e740bf88a22f9bbdb2ae560e450a82215e2445c896a2560ea8dc"),
    ),
    (
        "bitcraps 2026 state entry",
        hex(b"ef65b38c688e3bde2b2290aac0f32368e291fedc069cce594781d9362e77d260"),
    ),
    (
        "bitcraps 2026 state bucket",
        hex(b"c9f3ebfb5ab12fff7de7ba0d44030c367bcd694aeb7c5eee36fe60a219b0dd16"),
    ),
    (
        "bitcraps 2026 body entry",
        hex(b"174087b311cc9adaa74ab2e3e170d56506b3e30429ef26d4887714c990c99366"),
    ),
    (
        "bitcraps 2026 transaction",
        hex(b"49ae05e748a06e638da7d451f078cc14c5765126bd2d76930e6617c432dbc5c1"),
    ),
    (
        "bitcraps 2026 gossip message",
        hex(b"5c745eff475d83251c90d0b9c11d2af36a92306c4efb70733277625408203d0b"),
    ),
    (
        "bitcraps 2026 block header",
        hex(b"ec3ea6a5fbe9d1c3fa973a8b54d0140af17ba3c827452a78375308c7ab325ac1"),
    ),
    (
        "bitcraps 2026 block body",
        hex(b"691ab4b6e1bc8e84ae6b19653fdff3264fa6c541cd7e86f23d3343458f6cef37"),
    ),
    (
        "bitcraps 2026 justification",
        hex(b"d167b51d2c32340f9487ecd7458f228f634fc245ff944ee4cd7bfa6c8bf50a92"),
    ),
    (
        "bitcraps 2026 identity proof of work",
        hex(b"96ffc433aac4799853a8460d64589fd022d5a89e6783daaafc832b301bc94de9"),
    ),
    (
        "bitcraps 2026 dice",
        hex(b"d562bdc8a815745219c20513b82e235ae1dbe94f47621b06f5e3b4abf921fc20"),
    ),
    (
        "bitcraps 2026 dice key",
        hex(b"7118f608f8c087baa5454173b5180daf07d0f7afaef40ee7a99e23c1faa7afbb"),
    ),
    (
        "bitcraps 2026 journal durable",
        hex(b"1d1cb3572a8c7ccb9d01f0fbd6e8c52949338884ad847dfa50f2d6ba1c1db4bc"),
    ),
];

/// Returns the context key of a domain tag.
#[inline]
pub(super) fn context_key(digest: Digest) -> ContextKey {
    let known = PRECOMPUTED.iter().find(|(tag, _)| *tag == digest);
    known.map_or_else(|| hash_derive_key_context(digest), |(_, key)| *key)
}

/// Decodes lowercase hexadecimal digits at compile time.
const fn hex(digits: &[u8; 64]) -> ContextKey {
    let (mut key, mut at) = ([0; 32], 0);
    while at < digits.len() {
        let value = if digits[at] <= b'9' { digits[at] - b'0' } else { digits[at] - b'a' + 10 };
        key[at / 2] = (key[at / 2] << 4) | value;
        at += 1;
    }
    key
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::Hash;

    #[test]
    fn every_tag_hashes_like_the_key_derivation_mode() {
        for tag in PRECOMPUTED.iter().map(|(tag, _)| *tag).chain(["bitcraps other"]) {
            assert_eq!(context_key(tag), hash_derive_key_context(tag), "{tag}");
            for bytes in [&[][..], &[1; 64], &[2; 5000]] {
                assert_eq!(Hash::of_bytes(tag, bytes).0, blake3::derive_key(tag, bytes), "{tag}");
            }
        }
    }
}
