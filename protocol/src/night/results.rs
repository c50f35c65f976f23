//! A night's results that the chain does not show: who has bet, who was late, and the scores.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;

use serde::{Deserialize, Serialize};

use super::{HostChat, Term, Tournament};

/// The host's record of a night's bettors and closing buy-ins. Players are given by key or,
/// if the record is from notices, by its first digits.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NightResults {
    /// The start of the night, which identifies it.
    pub started_ms: u64,
    /// The players who had a bet decided.
    pub bettors: BTreeSet<String>,
    /// The night's players and their buy-ins when the table closed.
    pub closed: Option<BTreeMap<String, u64>>,
    /// The players who bet in time for a place, once the last counted roll is over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contenders: Option<BTreeSet<String>>,
    /// The chips that players got from outside the game, until the table closed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub received: BTreeMap<String, u64>,
    /// The terms and scores, if the night is a tournament.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tournament: Option<Tournament>,
}

impl NightResults {
    /// Returns the results that the host has announced in `lines`, the chat of the game's table.
    pub fn from_chat<G: HostChat>(game: &G, started_ms: u64, lines: &[G::Line]) -> Self {
        let mut results = Self { started_ms, ..Self::default() };
        for term in game.host_texts(lines).into_iter().rev().filter_map(Term::parse) {
            match term {
                Term::Contenders(keys) => results.contenders = keys,
                Term::Received(chips) => results.received = chips,
                Term::Tournament(latest) => results.tournament = latest,
                Term::Lobby(_) | Term::EqualChips(_) | Term::Offline(_) => {}
            }
        }
        results
    }

    /// Whether the player with this key cannot get a place: for betting too late or, in a
    /// tournament, for skipping too many come-outs or being banned.
    pub fn is_late(&self, key: &str) -> bool {
        if let Some(tournament) = &self.tournament {
            return tournament.score(key).is_some() && !tournament.position(key, false).has_place;
        }
        let is_listed = |keys: &BTreeSet<String>| keys.iter().any(|digits| key.starts_with(digits));
        self.contenders.as_ref().is_some_and(|keys| !is_listed(keys))
    }

    /// Returns the chips that the player with this key has received, if any.
    pub fn received_by(&self, key: &str) -> Option<u64> {
        self.received.iter().find(|(digits, _)| key.starts_with(*digits)).map(|(_, chips)| *chips)
    }
}
