//! Checks the components that serve snapshots and light nodes.

use super::StateSync;
use crate::chain::Chain;
use crate::self_check::{Checked, OpenLinks};
use crate::time::Time;

impl StateSync {
    pub(crate) fn self_check(&self, now: Time, chain: &Chain, open: &OpenLinks) -> Checked {
        open.include("a list of capabilities", self.capabilities.keys().copied())?;
        open.include("a page of block leaves", self.pages.keys().copied())?;
        self.snapshots.self_check(open)?;
        self.fetcher.self_check(open)?;
        self.proofs.self_check()?;
        self.clients.self_check(chain, open)?;
        self.subscribers.self_check(now, &OpenLinks::new(self.clients.links()))?;
        self.directory.self_check(now, open)?;
        self.nights.self_check(open)
    }
}
