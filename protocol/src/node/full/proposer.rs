//! Tracks whether there is anything to propose, and this node's failures to build a valid block.

use alloc::format;
use alloc::string::String;
use core::time::Duration;

use crate::block::{BlockHash, View};
use crate::chain::{Chain, Invalid};
use crate::consensus::{Consensus, Demand};
use crate::time::{BlockTime, Time};

/// The longest wait before demand is measured again. Later deadlines could overflow.
const MAX_WAIT: Duration = Duration::from_secs(3600);

#[derive(Debug, Default)]
pub(super) struct Proposer {
    demand: Demand,
    /// When the passage of time alone may next change the demand.
    deadline: Option<Time>,
    failures: u64,
    last_failure: Option<String>,
}

impl Proposer {
    /// Measures the demand for a block on the tip, at agreed time `clock`. Returns whether it
    /// changed.
    pub(super) fn measure(
        &mut self,
        (now, clock): (Time, BlockTime),
        consensus: &Consensus,
        chain: &mut Chain,
        has_coin_to_record: impl FnOnce(&Chain, &BlockHash) -> bool,
    ) -> bool {
        let before = core::mem::take(&mut self.demand);
        self.deadline = None;
        let tip = consensus.tip().hash;
        if consensus.tip_is_executed() && chain.knows(&tip) {
            let has_coin = has_coin_to_record(chain, &tip);
            let content = chain.has_content(&tip, clock) || has_coin;
            let due = chain.next_check(&tip).filter(|due| *due > clock);
            self.deadline =
                due.map(|due| now + Duration::from_millis(due.0 - clock.0).min(MAX_WAIT));
            self.demand = Demand { content, brisk: chain.is_brisk(&tip) };
        }
        self.demand != before
    }

    pub(super) const fn demand(&self) -> Demand {
        self.demand
    }

    pub(super) const fn deadline(&self) -> Option<Time> {
        self.deadline
    }

    pub(super) fn record_failure(&mut self, view: View, invalid: &Invalid) {
        self.failures += 1;
        self.last_failure =
            Some(format!("this validator built an invalid block in view {view}: {invalid}"));
    }

    /// Returns the number of invalid blocks built, and the latest error.
    pub(super) fn failures(&self) -> (u64, Option<&str>) {
        (self.failures, self.last_failure.as_deref())
    }
}
