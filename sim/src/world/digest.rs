//! The digest of a run: a rolling 64-bit hash of everything that happened. It is cheap enough to be
//! always on, and not cryptographic.

use bitcraps_protocol::time::Time;

/// A digest that is being computed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Digest(u64);

const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;

impl Digest {
    /// Adds a number.
    pub fn word(&mut self, word: u64) {
        let mixed = (self.0.rotate_left(23) ^ word).wrapping_mul(FACTOR);
        self.0 = mixed ^ (mixed >> 29);
    }

    /// Adds bytes and their length.
    pub fn bytes(&mut self, bytes: &[u8]) {
        self.word(bytes.len() as u64);
        let (words, rest) = bytes.as_chunks::<8>();
        words.iter().for_each(|word| self.word(u64::from_le_bytes(*word)));
        let mut last = [0; 8];
        last[..rest.len()].copy_from_slice(rest);
        self.word(u64::from_le_bytes(last));
    }

    /// Adds a time.
    pub fn time(&mut self, time: Time) {
        self.word(time.as_micros());
    }

    /// Returns the digest so far.
    pub const fn value(self) -> u64 {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn order_length_and_every_byte_count() {
        let of = |parts: &[&[u8]]| {
            let mut digest = Digest::default();
            parts.iter().for_each(|part| digest.bytes(part));
            digest.value()
        };
        let all = [
            of(&[b"abc", b"defghijklm"]),
            of(&[b"defghijklm", b"abc"]),
            of(&[b"abcd", b"efghijklm"]),
            of(&[b"abc", b"defghijkln"]),
            of(&[b"abc", b"defghijklm", b""]),
        ];
        for (index, one) in all.iter().enumerate() {
            assert!(all[index + 1..].iter().all(|other| other != one));
        }
    }
}
