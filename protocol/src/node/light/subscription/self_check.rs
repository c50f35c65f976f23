//! Checks the leases of a subscription, and the updates that wait for the driver.

use core::time::Duration;

use super::Subscriber;
use crate::light::Query;
use crate::self_check::{Checked, OpenLinks, at_most, due_within, ensure};
use crate::time::Time;

const LEASE: Duration = Duration::from_secs(15);
const MAX_ROUNDS: usize = 64;

impl Subscriber {
    pub(crate) fn self_check(&self, now: Time, open: &OpenLinks) -> Checked {
        open.equal("a subscription's state", self.feeds.keys().copied())?;
        for feed in self.feeds.values() {
            if !self.is_empty() {
                due_within("the renewal of a subscription", feed.renew_at, now, LEASE)?;
            }
            let is_read = feed.sequence.is_some();
            ensure!(is_read || !feed.has_lease, "a peer whose pushes are ignored has a lease");
        }
        at_most("remembered rounds", self.rounds.len(), MAX_ROUNDS)?;
        self.check_updates()
    }

    fn check_updates(&self) -> Checked {
        let queries = || self.updates.iter().map(|(query, _)| query);
        for (index, query) in queries().enumerate() {
            let is_subscribed = match query {
                Query::Entry(key) => self.keys.contains(key),
                Query::Receipt { table, .. } => self.table == Some(*table),
                Query::Headers => false,
            };
            ensure!(is_subscribed, "an update of {query:?} outlives its subscription");
            let is_repeated = queries().take(index).any(|earlier| earlier == query);
            ensure!(!is_repeated, "two updates of {query:?} wait for the driver");
        }
        let receipts = queries().filter(|query| matches!(query, Query::Receipt { .. }));
        at_most("receipts that wait for the driver", receipts.count(), MAX_ROUNDS)
    }
}
