//! The notices that add to a night's plan (`docs/formats.md`, Night notices). Each is a
//! message of its own, because release 0.5.0 ignores a plan with an unknown part.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::str::FromStr;

use super::plan::PREFIX;
use super::{BACK, BREAK, BREAKS_OFF, BREAKS_ON, Tournament};
use crate::chat::TEXT_BYTES;

const LOBBY: &str = "[lobby] waiting until the host says that everybody is in";
const STARTED: &str = "[lobby] everybody is in";
const OFFLINE: &str = "[lobby] offline: ";
const NOBODY_OFFLINE: &str = "[lobby] offline: nobody";
const NO_TOURNAMENT: &str = "[places] no tournament";
const TOPPED_UP: &str = "[chips] everybody is topped up to ";
const PLACES_FOR: &str = "[places] only for ";
const PLACES_FOR_NOBODY: &str = "[places] only for nobody";
const PLACES_FOR_ALL: &str = "[places] open to everybody";
const RECEIVED: &str = "[received] ";
const RECEIVED_NOTHING: &str = "[received] nothing";
/// The number of digits that stand for a key, if the message has room.
const KEY_DIGITS: usize = 12;
const MIN_KEY_DIGITS: usize = 2;

/// The content of one notice. A parsed one has only the first digits of each key.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(test, derive(serde::Deserialize), serde(rename_all = "snake_case"))]
pub enum Term {
    /// Whether the night waits for the host's start.
    Lobby(bool),
    /// The number of chips to which every member is topped up.
    EqualChips(u64),
    /// The players who can get a place; `None` while anybody can.
    Contenders(Option<BTreeSet<String>>),
    /// The chips that players got from outside the game.
    Received(BTreeMap<String, u64>),
    /// The terms and scores, if the night is a tournament.
    Tournament(Option<Tournament>),
    /// The players who have lost their connection to the host.
    Offline(BTreeSet<String>),
}

impl Term {
    /// Returns the chat message. To fit, it shortens the keys of many contenders, and omits the
    /// smallest of many amounts.
    pub fn notice(&self) -> String {
        match self {
            Self::Lobby(true) => LOBBY.into(),
            Self::Lobby(false) => STARTED.into(),
            Self::EqualChips(chips) => format!("{TOPPED_UP}{chips}"),
            Self::Contenders(None) => PLACES_FOR_ALL.into(),
            Self::Contenders(Some(keys)) if keys.is_empty() => PLACES_FOR_NOBODY.into(),
            Self::Contenders(Some(keys)) => list_keys(PLACES_FOR, keys, PLACES_FOR_ALL),
            Self::Tournament(None) => NO_TOURNAMENT.into(),
            Self::Tournament(Some(tournament)) => tournament.notice(),
            Self::Offline(keys) if keys.is_empty() => NOBODY_OFFLINE.into(),
            Self::Offline(keys) => list_keys(OFFLINE, keys, NOBODY_OFFLINE),
            Self::Received(received) => {
                let mut largest = Vec::from_iter(received);
                largest.sort_by_key(|(_, chips)| Reverse(**chips));
                let parts =
                    largest.iter().map(|(key, chips)| format!("{chips} by {key:.KEY_DIGITS$}"));
                let parts: Vec<_> = parts.collect();
                let notice = |count: usize| format!("{RECEIVED}{}", parts[..count].join("; "));
                first_that_fits((1..=parts.len()).rev().map(notice), RECEIVED_NOTHING)
            }
        }
    }

    /// Parses a chat message of the host.
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            LOBBY | STARTED => return Some(Self::Lobby(text == LOBBY)),
            PLACES_FOR_ALL => return Some(Self::Contenders(None)),
            PLACES_FOR_NOBODY => return Some(Self::Contenders(Some(BTreeSet::new()))),
            RECEIVED_NOTHING => return Some(Self::Received(BTreeMap::new())),
            NO_TOURNAMENT => return Some(Self::Tournament(None)),
            NOBODY_OFFLINE => return Some(Self::Offline(BTreeSet::new())),
            _ => {}
        }
        if let Some(tournament) = Tournament::parse(text) {
            return Some(Self::Tournament(Some(tournament)));
        }
        if let Some(keys) = text.strip_prefix(OFFLINE) {
            return keys.split(' ').map(parse_key).collect::<Option<_>>().map(Self::Offline);
        }
        if let Some(chips) = text.strip_prefix(TOPPED_UP) {
            return parse_number(chips).map(Self::EqualChips);
        }
        if let Some(keys) = text.strip_prefix(PLACES_FOR) {
            let keys = keys.split(' ').map(parse_key).collect::<Option<_>>()?;
            return Some(Self::Contenders(Some(keys)));
        }
        let parts = text.strip_prefix(RECEIVED)?.split("; ").map(|part| {
            let (chips, key) = part.split_once(" by ")?;
            parse_key(key).zip(parse_number(chips))
        });
        parts.collect::<Option<_>>().map(Self::Received)
    }
}

/// Whether a line in a table's chat is meant for programs.
pub fn is_signal(text: &str, is_from_host: bool) -> bool {
    let is_request = [BREAK, BACK].iter().any(|request| text.trim().eq_ignore_ascii_case(request));
    let is_notice = text.starts_with(PREFIX)
        || [BREAKS_OFF, BREAKS_ON].contains(&text)
        || Term::parse(text).is_some();
    is_request || is_from_host && is_notice
}

fn first_that_fits(mut notices: impl Iterator<Item = String>, fallback: &str) -> String {
    notices.find(|notice| notice.len() <= TEXT_BYTES).unwrap_or_else(|| fallback.into())
}

pub(super) fn parse_number<T: FromStr>(text: &str) -> Option<T> {
    // `parse` accepts a plus sign, which no notice has.
    if text.starts_with('+') { None } else { text.parse().ok() }
}

/// Lists `keys` after `prefix`, each with as many digits as fit.
fn list_keys(prefix: &str, keys: &BTreeSet<String>, fallback: &str) -> String {
    let notices = (MIN_KEY_DIGITS..=KEY_DIGITS).rev().map(|digits| {
        let keys: Vec<_> = keys.iter().map(|key| format!("{key:.digits$}")).collect();
        format!("{prefix}{}", keys.join(" "))
    });
    first_that_fits(notices, fallback)
}

pub(super) fn parse_key(text: &str) -> Option<String> {
    let is_hex = text.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'));
    (is_hex && (MIN_KEY_DIGITS..=64).contains(&text.len())).then(|| text.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notices_of_a_full_game_fit_and_keep_every_contender_and_the_largest_amounts() {
        let keys = |bytes| (0..160).map(move |number| format!("{number:02x}").repeat(bytes));
        let places = Term::Contenders(Some(keys(32).collect())).notice();
        assert_eq!(Term::parse(&places), Some(Term::Contenders(Some(keys(1).collect()))));
        let received = Term::Received(keys(32).zip(1..).collect()).notice();
        assert!(received.starts_with("[received] 160 by 9f9f9f9f9f9f; 159 by "), "{received}");
        assert!(places.len().max(received.len()) <= TEXT_BYTES);
    }
}
