//! Checks the size of the directory, its links, and the timer of its updates.

use core::time::Duration;

use super::Directory;
use crate::self_check::{Checked, OpenLinks, at_most, due_within, ensure};
use crate::time::Time;

impl Directory {
    pub(crate) fn self_check(&self, now: Time, open: &OpenLinks) -> Checked {
        open.include("a list of page endpoints", self.heard.keys().copied())?;
        open.include("a reader of the directory", self.readers.iter().copied())?;
        for endpoints in self.heard.values().chain([&self.own]) {
            at_most("page endpoints of one node", endpoints.len(), 5)?;
        }
        if let Some(due) = self.due {
            ensure!(due >= self.not_before, "the directory is updated twice in a second");
            due_within("an update of the directory", self.due, now, Duration::from_secs(1))?;
        }
        Ok(())
    }
}
