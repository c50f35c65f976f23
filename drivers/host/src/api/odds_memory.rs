//! `GET /v1/tables/{id}/odds`: the odds of all bets, computed once for equal rules.

use std::collections::VecDeque;

use bitcraps_protocol::craps::Rules;
use bytes::Bytes;

use super::OddsView;
use super::answer::json;
use crate::sys::sync::{Mutex, lock};

/// How many rules are cached; the oldest are removed first.
const REMEMBERED: usize = 16;

/// A cache of answers.
pub(super) struct OddsMemory {
    known: Mutex<VecDeque<(Rules, Bytes)>>,
}

impl OddsMemory {
    pub(super) fn new() -> Self {
        Self { known: Mutex::new(VecDeque::new()) }
    }

    /// The odds under `rules`. Computing them takes a while; other callers wait meanwhile, so that
    /// nothing is computed twice.
    pub(super) fn of(&self, rules: Rules) -> Bytes {
        let mut known = lock(&self.known);
        if let Some((_, odds)) = known.iter().find(|(other, _)| *other == rules) {
            return odds.clone();
        }
        let odds = json(&OddsView::all(&rules));
        if known.len() == REMEMBERED {
            known.pop_front();
        }
        known.push_back((rules, odds.clone()));
        odds
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_rules_are_worked_out_once() {
        let memory = OddsMemory::new();
        let one = memory.of(Rules::default());
        let again = memory.of(Rules::default());
        assert_eq!(one.as_ptr(), again.as_ptr());
        let odds: Vec<OddsView> = serde_json::from_slice(&one).unwrap();
        let pass = odds.iter().find(|view| view.bet == "pass").unwrap();
        assert_eq!(pass.per_bet_resolved.fraction, "7/495");
        assert_eq!(lock(&memory.known).len(), 1);
    }
}
