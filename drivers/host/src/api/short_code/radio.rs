//! The code that a guest types to join over Bluetooth, such as `K7HM-3XPD-ACDE`.
//!
//! Its first symbol narrows down the networks to ask, ten are secret (44 bits), and the last is a
//! checksum. It is independent of the page's codes, which travel in clear.

use std::fmt;
use std::str::FromStr;

use bitcraps_api::ticket::RoutedTicket;
use bitcraps_protocol::wire::Hash;

use super::{ALPHABET, SPOKEN_SYMBOLS};

const SYMBOLS: usize = 12;
const BASE: u8 = ALPHABET.len() as u8;
/// Text with more unknown, missing or extra symbols than this is not taken for a mistyped code.
const MAX_TYPOS: usize = 2;

/// The Bluetooth code of a group link.
#[derive(Clone, PartialEq, Eq)]
pub struct RadioCode([u8; SYMBOLS]);

/// The reason why text is not a [`RadioCode`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RadioCodeError {
    /// It does not resemble one.
    #[error("this is not a Bluetooth code")]
    Unrelated,
    /// It has the length of the page's code.
    #[error(
        "a code of eight symbols is for browsers. Use the host's link, or the longer code that \
         the host gets with --bluetooth on"
    )]
    ForBrowsers,
    /// It has this many symbols.
    #[error("a Bluetooth code has {SYMBOLS} letters and digits, not {0}: check it with the host")]
    Length(usize),
    /// It has a symbol outside the alphabet.
    #[error("codes never contain \"{0}\": check the code with the host")]
    Symbol(char),
    /// Its checksum is wrong.
    #[error("the code has a typing mistake: check it with the host")]
    Checksum,
}

impl RadioCode {
    /// Returns the code of a group ticket. It depends on a private network's key, or whoever a
    /// rotation excludes could exchange an old code for the new key.
    pub fn of(ticket: &RoutedTicket) -> Option<Self> {
        let pass = ticket.pass.as_ref()?;
        let ticket = &ticket.invitation.ticket;
        let Hash(bytes) =
            Hash::of("bitcraps 2026 bluetooth code", &(ticket.network, pass, &ticket.key));
        let mut number = u128::from_be_bytes(std::array::from_fn(|index| bytes[index]));
        let mut digits = [0; SYMBOLS];
        digits[0] = ticket.network.0[0] % BASE;
        for digit in &mut digits[1..SYMBOLS - 1] {
            *digit = (number % u128::from(BASE)) as u8;
            number /= u128::from(BASE);
        }
        digits[SYMBOLS - 1] = (BASE - checksum(&digits)) % BASE;
        Some(Self(digits))
    }

    /// Whether the code may belong to a network whose id starts with `prefix`.
    pub fn fits(&self, prefix: [u8; 4]) -> bool {
        self.0[0] == prefix[0] % BASE
    }
}

/// Is 0 for a valid code. The weights, 2 and 1 in turn, reveal any wrong symbol and any swap of
/// neighbours.
fn checksum(digits: &[u8; SYMBOLS]) -> u8 {
    let weighted = digits.iter().zip([2, 1].into_iter().cycle());
    weighted.fold(0, |sum, (digit, weight)| (sum + digit * weight) % BASE)
}

impl fmt::Display for RadioCode {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let symbols = self.0.map(|digit| char::from(ALPHABET[usize::from(digit)]));
        let groups: Vec<String> = symbols.chunks(4).map(String::from_iter).collect();
        formatter.write_str(&groups.join("-"))
    }
}

impl fmt::Debug for RadioCode {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("RadioCode(…)")
    }
}

impl FromStr for RadioCode {
    type Err = RadioCodeError;

    /// Ignores case, spaces and punctuation.
    fn from_str(text: &str) -> Result<Self, RadioCodeError> {
        let mut digits = Vec::new();
        let mut unknown = Vec::new();
        for symbol in text.to_uppercase().chars().filter(|symbol| symbol.is_alphanumeric()) {
            match ALPHABET.iter().position(|known| char::from(*known) == symbol) {
                Some(digit) => digits.push(digit as u8),
                None => unknown.push(symbol),
            }
        }
        let length = digits.len() + unknown.len();
        if length == SPOKEN_SYMBOLS && unknown.is_empty() {
            return Err(RadioCodeError::ForBrowsers);
        }
        if unknown.len() + length.abs_diff(SYMBOLS) > MAX_TYPOS {
            return Err(RadioCodeError::Unrelated);
        }
        if let Some(symbol) = unknown.first() {
            return Err(RadioCodeError::Symbol(*symbol));
        }
        let digits = digits.try_into().map_err(|_| RadioCodeError::Length(length))?;
        if checksum(&digits) == 0 { Ok(Self(digits)) } else { Err(RadioCodeError::Checksum) }
    }
}
