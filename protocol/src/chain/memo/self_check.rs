//! Checks the sizes and the eviction queues of the caches.

use super::{Memo, OVERHEAD_BYTES};
use crate::self_check::{Checked, at_most, counted};

impl Memo {
    pub(crate) fn self_check(&self) -> Checked {
        let sizes =
            self.transactions.values().map(|cached| cached.signed().size() + OVERHEAD_BYTES);
        counted("bytes of verified transactions", self.bytes, sizes.sum())?;
        counted("verified transactions", self.order.len(), self.transactions.len())?;
        counted("verified key records", self.record_order.len(), self.records.len())?;
        counted("verified coins", self.coin_order.len(), self.coins.len())?;
        at_most("bytes of verified transactions", self.bytes, 4 << 20)?;
        at_most("verified key records", self.records.len(), 128)?;
        at_most("verified coins", self.coins.len(), 256)?;
        at_most("coins with verified shares", self.shares.len(), 256)?;
        at_most("combined coins", self.made.len(), 256)
    }
}
