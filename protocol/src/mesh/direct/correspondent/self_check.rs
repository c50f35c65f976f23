//! Checks that a pending direct message has a timer, and is given up after 30 seconds.

use core::time::Duration;

use super::Correspondent;
use crate::self_check::{Checked, at_most, due_within, ensure};
use crate::time::Time;

impl Correspondent {
    pub(crate) fn self_check(&self, now: Time) -> Checked {
        at_most("pending direct messages to one peer", self.waiting.len(), 16)?;
        at_most("remembered direct messages of one peer", self.delivered.len(), 64)?;
        if self.waiting.is_empty() {
            let is_reset = self.due.is_none() && self.attempt == 0;
            ensure!(is_reset, "the retries of a direct message outlive it");
            return Ok(());
        }
        at_most("retries of a direct message", usize::from(self.attempt), 3)?;
        let timeout = Duration::from_secs(2 << self.attempt);
        due_within("the retry of a direct message", self.due, now, timeout)
    }
}
