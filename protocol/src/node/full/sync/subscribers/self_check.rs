//! Checks the times of pushes against `docs/subscriptions.md`.

use core::time::Duration;

use super::Subscribers;
use crate::self_check::{Checked, OpenLinks, at_most, due_within, ensure};
use crate::time::Time;

const HEARTBEAT: Duration = Duration::from_secs(8);
/// A hundred pushes per second.
const MIN_INTERVAL: Duration = Duration::from_millis(10);

impl Subscribers {
    pub(crate) fn self_check(&self, now: Time, clients: &OpenLinks) -> Checked {
        clients.include("a subscription", self.all.keys().chain(self.pauses.keys()).copied())?;
        for subscriber in self.all.values() {
            at_most("subscribed entries", subscriber.keys.len(), 4)?;
            due_within("a push", Some(subscriber.due), now, HEARTBEAT)?;
            due_within("the review of pushes", self.due, subscriber.due, Duration::ZERO)?;
            ensure!(subscriber.due >= subscriber.not_before, "a push is due during a pause");
            if subscriber.sent.is_some() {
                let pause = subscriber.not_before.since(subscriber.pushed_at);
                ensure!(pause >= MIN_INTERVAL, "the pause after a push is only {pause:?}");
            }
        }
        Ok(())
    }
}
