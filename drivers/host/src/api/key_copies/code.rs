//! Return codes, such as `K7Q-M2X-PD4`, by which a host tells one page from another.
//!
//! The first 35 bits are a keyed hash of the player and the page's one-time key, so a page cannot
//! choose its code. The last 10 are a keyed checksum of those and the player, which reveals a typo
//! or a code for another player. The node therefore stores no requests that could be crowded out.

use std::fmt;
use std::str::FromStr;

use bitcraps_api::RequestError;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::wire::Hash;

/// Crockford's base32.
const ALPHABET: &str = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";
const SYMBOLS: usize = 9;
const HASH_BITS: u32 = 35;
const CHECK_BITS: u32 = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::api) struct ReturnCode(u64);

impl ReturnCode {
    /// Returns the code of the page with the key `to`, which has been asking `since` that time.
    pub(super) fn new(secret: &[u8; 32], player: PeerId, to: &[u8; 32], since: u64) -> Self {
        let hash = Hash::of("bitcraps 2026 return code", &(secret, player, to, since));
        Self::with_checksum(secret, player, first_bits(hash, HASH_BITS))
    }

    /// Whether the checksum is that of a code for `player`.
    pub(super) fn is_for(self, secret: &[u8; 32], player: PeerId) -> bool {
        self == Self::with_checksum(secret, player, self.0 >> CHECK_BITS)
    }

    fn with_checksum(secret: &[u8; 32], player: PeerId, bits: u64) -> Self {
        let hash = Hash::of("bitcraps 2026 return code checksum", &(secret, player, bits));
        Self((bits << CHECK_BITS) | first_bits(hash, CHECK_BITS))
    }
}

fn first_bits(Hash(bytes): Hash, bits: u32) -> u64 {
    u64::from_be_bytes(std::array::from_fn(|index| bytes[index])) >> (64 - bits)
}

impl fmt::Display for ReturnCode {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for index in 0..SYMBOLS {
            let symbol = ((self.0 >> (5 * (SYMBOLS - 1 - index))) & 31) as usize;
            let dash = if matches!(index, 3 | 6) { "-" } else { "" };
            write!(formatter, "{dash}{}", &ALPHABET[symbol..=symbol])?;
        }
        Ok(())
    }
}

impl FromStr for ReturnCode {
    type Err = RequestError;

    /// Ignores case, spaces and dashes, and reads `O` as 0 and `I` and `L` as 1.
    fn from_str(text: &str) -> Result<Self, RequestError> {
        let text = text.to_uppercase().replace('O', "0").replace(['I', 'L'], "1");
        let symbols = text.chars().filter(|it| it.is_alphanumeric()).map(|it| ALPHABET.find(it));
        let symbols = symbols.collect::<Option<Vec<_>>>().filter(|it| it.len() == SYMBOLS);
        let message = "a code has nine letters and digits, such as K7Q-M2X-PD4";
        let symbols = symbols.ok_or_else(|| RequestError::invalid(message))?;
        Ok(Self(symbols.into_iter().fold(0, |code, symbol| (code << 5) | symbol as u64)))
    }
}
