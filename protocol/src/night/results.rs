//! A night's results that the chain does not show: who has bet, who was late, and the scores.

use serde::{Deserialize, Serialize};

use super::Tournament;
use super::plan::only_in_json;
use crate::collections::{SortedMap, SortedSet};
use crate::identity::PeerId;

/// The inputs of a night's [standings](super::standings), beside the chain's.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NightResults {
    /// The start of the night, which identifies it.
    pub started_ms: u64,
    /// The players who had a bet decided.
    pub bettors: SortedSet<PeerId>,
    /// The night's players and their buy-ins when the table closed.
    pub closed: Option<SortedMap<PeerId, u64>>,
    /// Their net winnings then, which the chain drops if the host forgets a member.
    #[serde(default)]
    pub nets: SortedMap<PeerId, i64>,
    /// The players who bet in time for a place, once the last counted roll is over.
    #[serde(default)]
    pub contenders: Option<SortedSet<PeerId>>,
    /// The chips that players got from outside the game, until the table closed.
    #[serde(default)]
    pub received: SortedMap<PeerId, u64>,
    /// The terms and scores, if the night is a tournament.
    #[serde(default, with = "only_in_json")]
    pub tournament: Option<Tournament>,
}

impl NightResults {
    /// Adds what a restore has `lost` of this night, apart from its tournament. The close is taken
    /// over only if the night `is_over`, and the result says whether it was.
    pub(super) fn recover(&mut self, lost: &Self, is_over: bool) -> bool {
        self.bettors.extend(&lost.bettors);
        let has_close = is_over && lost.closed.is_some();
        if has_close {
            let (bettors, tournament) =
                (core::mem::take(&mut self.bettors), self.tournament.take());
            *self = Self { bettors, tournament, ..lost.clone() };
        } else if self.closed.is_none() && self.contenders.is_none() {
            // The next step drops them if the count is not over.
            self.contenders.clone_from(&lost.contenders);
        }
        has_close
    }
}
