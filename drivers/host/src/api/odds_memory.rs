//! `GET /v1/tables/{id}/odds`: a cache of the odds of all bets, keyed by house rules.

use std::collections::VecDeque;

use bitcraps_api::OddsView;
use bitcraps_protocol::craps::Rules;
use bytes::Bytes;

use super::answer::json;
use crate::sys::sync::{Mutex, lock};

/// The number of rule sets cached. The oldest is evicted first.
const CAPACITY: usize = 16;

/// A cache of serialized responses.
#[derive(Default)]
pub(super) struct OddsMemory {
    entries: Mutex<VecDeque<(Rules, Bytes)>>,
}

impl OddsMemory {
    /// Returns the odds under `rules`. Computing them is slow; other callers block meanwhile, so
    /// that nothing is computed twice.
    pub(super) fn of(&self, rules: Rules) -> Bytes {
        let mut entries = lock(&self.entries);
        if let Some((_, odds)) = entries.iter().find(|(other, _)| *other == rules) {
            return odds.clone();
        }
        let odds = json(&OddsView::all(&rules));
        if entries.len() == CAPACITY {
            entries.pop_front();
        }
        entries.push_back((rules, odds.clone()));
        odds
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn equal_rules_are_computed_once() {
        let cache = OddsMemory::default();
        let one = cache.of(Rules::default());
        let again = cache.of(Rules::default());
        assert_eq!(one.as_ptr(), again.as_ptr());
        let odds: Vec<OddsView> = serde_json::from_slice(&one).unwrap();
        let pass = odds.iter().find(|view| view.bet == "pass").unwrap();
        assert_eq!(pass.per_bet_resolved.fraction, "7/495");
        assert_eq!(lock(&cache.entries).len(), 1);
    }
}
