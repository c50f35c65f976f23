//! The node's own transactions whose outcome it does not know, for its status.

use bitcraps_api::{Effect, Outcome, Outcomes, UndecidedView};
use bitcraps_protocol::chain::TransactionId;
use bitcraps_protocol::collections::SortedMap;

/// The most that are counted. Further ones are left out.
const CAPACITY: usize = 4096;
/// How long one is listed, if no node ever proves its outcome.
const RETENTION_MS: u64 = 24 * 60 * 60 * 1000;

/// The time of each submission, in Unix milliseconds.
#[derive(Default)]
pub(super) struct Undecided(SortedMap<TransactionId, u64>);

impl Undecided {
    pub(super) fn add(&mut self, id: TransactionId, since_ms: u64, outcomes: &Outcomes) {
        if self.0.len() < CAPACITY && is_open(id, outcomes) {
            self.0.entry(id).or_insert(since_ms);
        }
    }

    pub(super) fn remove(&mut self, id: TransactionId) {
        self.0.remove(&id);
    }

    pub(super) fn view(&mut self, now_ms: u64, outcomes: &Outcomes) -> Option<UndecidedView> {
        self.0.retain(|id, since_ms| {
            now_ms.saturating_sub(*since_ms) < RETENTION_MS && is_open(*id, outcomes)
        });
        let (oldest, since_ms) = self.0.iter().min_by_key(|(_, since_ms)| **since_ms)?;
        Some(UndecidedView::new(self.0.len() as u64, oldest.to_string(), *since_ms))
    }
}

fn is_open(id: TransactionId, outcomes: &Outcomes) -> bool {
    outcomes.effect(id) != Some(Effect::None) && !matches!(outcomes.get(id), Outcome::Final { .. })
}
