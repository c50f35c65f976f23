//! Checks that the history is within its limits, and loses no line below them.

use super::History;
use crate::self_check::{Checked, at_most, counted, ensure};

const MAX_LINES: usize = 100;
const MAX_ROOMS: usize = 64;

impl History {
    pub(crate) fn self_check(&self) -> Checked {
        let lengths = || self.rooms.values().map(|room| room.lines.len());
        let longest = lengths().max().unwrap_or(0);
        at_most("chat rooms", self.rooms.len(), MAX_ROOMS)?;
        at_most("lines in a chat room", longest, MAX_LINES)?;
        if self.rooms.len() < MAX_ROOMS && longest < MAX_LINES {
            counted("chat lines", self.said as usize, lengths().sum())?;
        }
        let newest = self.rooms.values().map(|room| room.newest).max().unwrap_or(0);
        ensure!(newest == self.said, "the room of the newest line is not the last to be evicted");
        Ok(())
    }
}
