//! Makes a strategy that has not acted yet take its next chance for certain, so that a run which
//! waits for it stays short.

use super::{On, Strategy};

/// Number of attempts at a forgery that must not be missed. Some variants need earlier messages.
const FORGERY_ATTEMPTS: usize = 8;

/// The strategies of one hostile process that must not miss a chance.
#[derive(Debug, Default)]
pub(super) struct Urgency {
    strategies: Vec<&'static str>,
    /// Whether frequent chances count too. Forging the very first vote would get a node banned before
    /// the game begins.
    includes_frequent: bool,
}

impl Urgency {
    /// Covers the chances that come once per key, per roll or per rotation of the leaders.
    pub(super) fn of_rare_chances(strategies: &[&Strategy]) -> Self {
        Self { strategies: strategies.iter().map(|it| it.name).collect(), includes_frequent: false }
    }

    /// Covers every chance.
    pub(super) fn of_all_chances(strategies: &[&Strategy]) -> Self {
        Self { includes_frequent: true, ..Self::of_rare_chances(strategies) }
    }

    /// Whether a rule with this trigger applies regardless of its probability.
    pub(super) fn forces(&self, strategy: &str, on: On) -> bool {
        let is_rare = matches!(
            on,
            On::Proposal | On::Block | On::Aggregate | On::Deal | On::Attest | On::Share
        );
        (is_rare || self.includes_frequent) && self.strategies.contains(&strategy)
    }

    /// Returns how often a strategy tries to forge one message.
    pub(super) fn attempts(&self, strategy: &str) -> usize {
        if self.strategies.contains(&strategy) { FORGERY_ATTEMPTS } else { 1 }
    }

    /// Leaves a strategy to chance from now on.
    pub(super) fn note_action(&mut self, strategy: &str) {
        self.strategies.retain(|it| *it != strategy);
    }
}
