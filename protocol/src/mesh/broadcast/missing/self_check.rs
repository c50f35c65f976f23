//! Checks the timers and the holders of missing messages, and each link's count of them.

use core::time::Duration;

use super::Missing;
use crate::self_check::{Checked, OpenLinks, at_most, counted, due_within, ensure};
use crate::time::Time;

impl Missing {
    pub(crate) fn self_check(&self, now: Time, open: &OpenLinks) -> Checked {
        counted("timers of missing messages", self.due.len(), self.messages.len())?;
        let mut unexplained = self.first.clone();
        for (id, wanted) in &self.messages {
            let due = self.due.get(&(wanted.due, *id)).map(|(due, _)| *due);
            due_within("the request for a missing message", due, now, Duration::from_secs(10))?;
            at_most("holders of a missing message", wanted.holders.len(), 8)?;
            open.include("the holder of a missing message", wanted.holders.iter().copied())?;
            // A link that was muted starts counting again, so its count may be too low.
            if let Some(count) = unexplained.get_mut(&wanted.first) {
                *count = count.saturating_sub(1);
            }
        }
        open.include("a count of missing messages", self.first.keys().copied())?;
        for (link, count) in &self.first {
            at_most("missing messages from one link", usize::from(*count), 512)?;
            ensure!(
                unexplained[link] == 0,
                "link {link} is charged for messages that are not missing"
            );
        }
        Ok(())
    }
}
