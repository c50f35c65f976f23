//! Checks the chat and the direct messages.

use super::Messenger;
use crate::self_check::{Checked, OpenLinks};
use crate::time::Time;

impl Messenger {
    pub(crate) fn self_check(&self, now: Time, open: &OpenLinks) -> Checked {
        self.chat.self_check()?;
        self.direct.self_check(now, open)
    }
}
