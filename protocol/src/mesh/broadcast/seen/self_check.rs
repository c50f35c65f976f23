//! Checks that the duplicate filter holds at most two generations.

use super::Seen;
use crate::self_check::{Checked, at_most};

impl Seen {
    pub(crate) fn self_check(&self, generation: usize) -> Checked {
        let largest = self.newer.len().max(self.older.len());
        at_most("messages in a generation of the duplicate filter", largest, generation.max(1))
    }
}
