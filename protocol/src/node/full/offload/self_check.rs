//! Checks the transactions that wait for their signature checks.

use super::Offload;
use crate::chain::Chain;
use crate::self_check::{Checked, OpenLinks, ensure};

impl Offload {
    pub(crate) fn self_check(&self, chain: &Chain, open: &OpenLinks) -> Checked {
        let is_reset = !self.is_resuming && !self.has_passed_congestion;
        ensure!(is_reset, "new transactions are treated as if they had been parked");
        self.parked.self_check(chain, open)
    }
}
