//! Recent outages of the network, and the grace period that a shooter gets after one
//! (`docs/mempool.md`, "Outages"). This is a leader's policy, not a validity rule. It depends only
//! on block times, so the other validators expect no house roll that the leader holds back.

use core::time::Duration;

use crate::craps::{Phase, Table};
use crate::time::BlockTime;

/// The number of outages in one round that restart the shooter's time. The limit keeps a validator
/// that fails repeatedly from postponing a house roll for ever.
const RESTARTS_PER_ROUND: usize = 3;

/// The time allowed for a view timeout between two blocks of an idle network.
const VIEW_TIMEOUT_MS: u64 = 5000;

/// The longest gap between two block times that is not an outage.
#[derive(Clone, Copy, Debug)]
pub(super) struct MaxGap(u64);

impl MaxGap {
    /// For a chain without a node, whose caller chooses the block times.
    pub(super) const UNLIMITED: Self = Self(u64::MAX);

    /// For a network whose idle leaders wait for `idle`. One silent leader doubles that gap.
    pub(super) fn for_idle_interval(idle: Duration) -> Self {
        let idle_ms = u64::try_from(idle.as_millis()).unwrap_or(u64::MAX);
        Self(idle_ms.saturating_mul(2).saturating_add(VIEW_TIMEOUT_MS))
    }
}

/// The times at which the latest outages before a block ended, newest first; zero for none.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Outages([BlockTime; RESTARTS_PER_ROUND + 1]);

impl Outages {
    /// The outages before a block at `time`, given those before its parent at `parent_time`.
    pub(super) fn extend(mut self, parent_time: BlockTime, time: BlockTime, gap: MaxGap) -> Self {
        if time.0.saturating_sub(parent_time.0) > gap.0 {
            self.0.rotate_right(1);
            self.0[0] = time;
        }
        self
    }

    /// The end of the grace period before a house roll; `None` if `table` has none in this round.
    pub(super) fn grace_until(&self, table: &Table) -> Option<BlockTime> {
        let Phase::Betting { opened } = table.phase() else { return None };
        let in_round = self.0.iter().filter(|end| **end > opened.time).count();
        let has_grace = table.shooter().is_some() && (1..=RESTARTS_PER_ROUND).contains(&in_round);
        has_grace.then(|| self.0[0].plus_millis(table.rules().shooter_ms))
    }
}
