//! Checks that two snapshots are served, and up to two older ones while peers download them.

use super::Snapshots;
use crate::self_check::{Checked, OpenLinks, at_most, ensure};

impl Snapshots {
    pub(crate) fn self_check(&self, open: &OpenLinks) -> Checked {
        open.include("a reader of slices", self.slice_readers.iter().copied())?;
        at_most("served snapshots", self.served.len(), 4)?;
        let is_unread = self.served.iter().rev().skip(2).any(|older| older.read_at.is_none());
        ensure!(!is_unread, "an older snapshot is kept although nobody downloads it");
        let descendants = self.forming.as_ref().map_or(0, |forming| forming.descendants.len());
        at_most("headers that prove a snapshot final", descendants, 64)
    }
}
