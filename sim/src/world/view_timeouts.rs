//! Bounds the view timeout while hostile validators are the only fault (`sim/docs/waits.md`, "The
//! view timeout"): from above by the links and disks, and from below by the blocks that are not
//! final.

use std::time::Duration;

use bitcraps_protocol::block::{Height, View};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::identity::Epoch;

use super::World;
use super::pauses::{MAX_TIMEOUT, SPARE_VIEWS};
use crate::checks::Check;

// Copies of the values in `protocol/docs/timeouts.md`, so that the core cannot move the bound.
const MIN_TIMEOUT: Duration = Duration::from_millis(250);
const FIRST_TIMEOUT: Duration = Duration::from_secs(1);
const TIMEOUT_PER_VIEW: u32 = 4;

/// The hops of an honest leader's view: it may enter the view a hop late, proposes, and gets votes.
const VIEW_HOPS: u32 = 3;

/// Covers the difference between two wall clocks at a table's deadline, the repair of lost gossip,
/// or a voter's wait before it reminds the leader of a transaction.
const USUAL_LAG: Duration = Duration::from_millis(200);

/// The notarized views whose finalization may still be on its way, through two aggregators.
const VIEWS_IN_FLIGHT: u32 = 3;

/// What the limits need to know of earlier views.
#[derive(Clone, Debug, Default)]
pub(super) struct ViewTimeouts {
    /// The first view that a sound node has entered in the newest epoch.
    epoch_start: Option<(Epoch, View)>,
    stalls: SortedMap<usize, Stall>,
}

/// The views that a validator has left by their notarization, above one final block.
#[derive(Clone, Copy, Debug, Default)]
struct Stall {
    above: (Epoch, Height),
    latest: View,
    views: u32,
}

impl World {
    /// Records and checks the timeout of a sound node that has entered a view.
    pub(super) fn check_view_timeout(&mut self, index: usize, view: View) {
        let Some(node) = self.node(index) else { return };
        let (timeout, (validators, context)) = (node.view_timeout(), node.validators());
        if validators.index(&node.address().peer).is_none() {
            return;
        }
        let adapting_views = 2 * validators.len() as u64 + 6;
        self.stopwatch.note_timeout(timeout);
        let (epoch, first) = match self.view_timeouts.epoch_start {
            Some((epoch, first)) if epoch >= context.epoch => (epoch, first),
            Some(_) | None => *self.view_timeouts.epoch_start.insert((context.epoch, view)),
        };
        let config = &self.run_config;
        let is_attack = config.byzantine > 0 && config.hostile_players == 0;
        if !is_attack || !self.pauses.has_no_other_fault() || epoch != context.epoch {
            return;
        }
        self.check_backoff(index, timeout);
        let mut limit = self.timeout_limit();
        if view.0 < first.0 + adapting_views {
            // Each epoch begins with the first timeout, and its first views may fail.
            limit = limit.max(FIRST_TIMEOUT * 2) * (1 << SPARE_VIEWS);
        }
        if timeout > limit {
            let message = format!(
                "hostile validators have raised the timeout of view {view} to {timeout:.1?}; \
                 the links and disks allow {limit:.1?}"
            );
            self.violate(Check::Liveness, index, message);
        }
    }

    /// Requires that the timeout has doubled for every f + 1 notarized views without a final block.
    fn check_backoff(&mut self, index: usize, timeout: Duration) {
        let Some(node) = self.node(index) else { return };
        let (view, (validators, context)) = (node.current_view(), node.validators());
        let (above, faults) = ((context.epoch, node.header().height), validators.faults() as u32);
        let is_notarized = node.tip_view().is_some_and(|tip| tip.next() == view);
        let is_level = above.1.0 == self.checks.tally.height;
        let stall = self.view_timeouts.stalls.entry(index).or_default();
        if stall.above != above {
            *stall = Stall { above, latest: view, views: 0 };
        }
        stall.views += u32::from(is_notarized && is_level && stall.latest < view);
        stall.latest = view;
        let views = stall.views;
        let doublings = views.saturating_sub(VIEWS_IN_FLIGHT) / (faults + 1);
        let least = MIN_TIMEOUT.saturating_mul(2_u32.saturating_pow(doublings)).min(MAX_TIMEOUT);
        if timeout < least {
            let message = format!(
                "{views} blocks in a row are notarized but not final, and the timeout of view \
                 {view} is {timeout:.1?}; it must be at least {least:.1?}"
            );
            self.violate(Check::Liveness, index, message);
        }
    }

    /// Returns the longest timeout that f hostile validators may cause, once it has adapted.
    pub(super) fn timeout_limit(&mut self) -> Duration {
        let view = self.hop() * (VIEW_HOPS + u32::from(self.gathers_votes()));
        // Failed views double it once, and again if it is so short that nullify votes seem slow.
        let prompt = (view * TIMEOUT_PER_VIEW).max(MIN_TIMEOUT) * 4;
        let delayed = (view + self.leader_lag()) * TIMEOUT_PER_VIEW * 2;
        prompt.max(delayed)
    }

    /// Returns how much later than a voter an honest leader may have something to order.
    fn leader_lag(&self) -> Duration {
        if self.run_config.calm_script().is_some() { Duration::ZERO } else { USUAL_LAG }
    }

    /// Whether the founders are enough to aggregate their votes.
    pub(super) fn gathers_votes(&self) -> bool {
        usize::from(self.run_config.nodes) >= self.settings.consensus.gathers_from
    }
}
