//! Checks the keyring's limits, and that every key but the newest expires.

use core::time::Duration;

use super::Keyring;
use crate::self_check::{Checked, at_most, due_within, ensure};
use crate::time::Time;

/// How long a superseded key stays valid.
const GRACE: Duration = Duration::from_secs(60);

impl Keyring {
    pub(crate) fn self_check(&self, now: Time) -> Checked {
        at_most("network keys", self.held.len(), 8)?;
        at_most("pending rotations", self.pending.len(), 8)?;
        at_most("earlier sets of approvers", self.former.len(), 8)?;
        due_within("the end of a handover", Some(self.handover_until), now, GRACE)?;
        let Some((newest, superseded)) = self.held.split_first() else { return Ok(()) };
        ensure!(newest.until.is_none(), "the newest network key expires");
        for held in superseded {
            due_within("the expiry of a superseded key", held.until, now, GRACE)?;
        }
        Ok(())
    }
}
