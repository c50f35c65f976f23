//! The names of a script's players.

use alloc::string::String;
use core::fmt;
use core::str::FromStr;

use data_encoding::HEXLOWER;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::super::Player;
use super::{HOUSE, UNNAMED};

/// A player's name in a script: up to 31 letters, digits and `-`, `_` or `.`, or the 64 hexadecimal
/// digits of the player's key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name(Player);

/// An error from parsing a player's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "not a player's name: up to {} letters, digits, - _ or ., or 64 hexadecimal digits",
    Name::TEXT_BYTES
)]
pub struct NameError;

impl Name {
    /// Maximum length of a name that is not a key, in bytes.
    pub const TEXT_BYTES: usize = 31;

    /// The player with this name.
    pub const fn player(self) -> Player {
        self.0
    }

    /// The name as text, unless it is a key.
    fn text(&self) -> Option<&str> {
        let bytes = &self.0.0;
        let length = bytes.iter().position(|byte| *byte == 0)?;
        let (text, rest) = bytes.split_at(length);
        let is_text = length > 0 && text.iter().copied().all(is_name_byte);
        if !is_text || rest.iter().any(|byte| *byte != 0) {
            return None;
        }
        core::str::from_utf8(text).ok()
    }
}

const fn is_name_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.')
}

impl From<Player> for Name {
    fn from(player: Player) -> Self {
        Self(player)
    }
}

impl fmt::Display for Name {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.text() {
            Some(text) => formatter.write_str(text),
            None => formatter.write_str(&HEXLOWER.encode(&self.0.0)),
        }
    }
}

impl FromStr for Name {
    type Err = NameError;

    fn from_str(text: &str) -> Result<Self, NameError> {
        let mut bytes = [0; 32];
        if text.len() == 64 {
            let decoded = HEXLOWER.decode(text.as_bytes()).map_err(|_| NameError)?;
            bytes.copy_from_slice(&decoded);
        } else {
            let is_text = (1..=Self::TEXT_BYTES).contains(&text.len());
            if !is_text || !text.bytes().all(is_name_byte) {
                return Err(NameError);
            }
            bytes[..text.len()].copy_from_slice(text.as_bytes());
        }
        let player = Player(bytes);
        if player == HOUSE || player == UNNAMED { Err(NameError) } else { Ok(Self(player)) }
    }
}

impl Serialize for Name {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Name {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use std::string::ToString;

    use super::*;

    #[test]
    fn a_name_is_a_word_or_a_key() {
        let key = "8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c";
        for text in ["anna", "Bert_2.b-c", key] {
            assert_eq!(text.parse::<Name>().unwrap().to_string(), text);
        }
        let long = "a".repeat(32);
        for text in ["", "two words", "Zoë", &long, &key[1..], &key.to_uppercase()] {
            assert_eq!(text.parse::<Name>(), Err(NameError), "{text}");
        }
        let house = "0".repeat(64);
        assert_eq!(house.parse::<Name>(), Err(NameError), "the house plays no bets");
    }
}
