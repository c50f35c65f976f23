//! Bounds the view timeout by the links and disks, while hostile validators are the only fault
//! (`sim/docs/waits.md`, "The view timeout"). The bound on pauses starts from that timeout.

use std::time::Duration;

use bitcraps_protocol::block::View;
use bitcraps_protocol::identity::Epoch;

use super::World;
use super::pauses::{GOSSIP_REPAIR, SPARE_VIEWS};
use crate::checks::Check;
use crate::process::Process;

// Copies of the values in `protocol/docs/consensus.md`, so that the core cannot move the bound.
const MIN_TIMEOUT: Duration = Duration::from_millis(250);
const FIRST_TIMEOUT: Duration = Duration::from_secs(1);
const TIMEOUT_PER_VIEW: u32 = 4;
const MAX_DOUBLINGS: u64 = 6;

// `protocol/docs/mempool.md`
const OFFER_INTERVAL: Duration = Duration::from_secs(1);
const LINKS_PER_OFFER_INTERVAL: usize = 8;

/// The hops of an honest leader's view: it may enter the view a hop late, proposes, and gets votes.
const VIEW_HOPS: u32 = 3;

/// Covers the difference between two wall clocks at a table's deadline, or the repair of lost gossip.
const USUAL_LAG: Duration = Duration::from_millis(200);

/// The first view that a sound node has entered in the newest epoch.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct EpochStart(Option<(Epoch, View)>);

impl World {
    /// Records and checks the timeout of a sound node that has entered a view.
    pub(super) fn check_view_timeout(&mut self, index: usize, view: View) {
        let Some(node) = self.node(index) else { return };
        let (timeout, (validators, context)) = (node.view_timeout(), node.validators());
        if validators.index(&node.address().peer).is_none() {
            return;
        }
        let adapting_views = 2 * validators.len() as u64 + MAX_DOUBLINGS;
        self.stopwatch.note_timeout(timeout);
        let (epoch, first) = match self.epoch_start.0 {
            Some((epoch, first)) if epoch >= context.epoch => (epoch, first),
            Some(_) | None => *self.epoch_start.0.insert((context.epoch, view)),
        };
        let config = &self.run_config;
        let is_attack = config.byzantine > 0 && config.hostile_players == 0;
        if !is_attack || !self.pauses.has_no_other_fault() || epoch != context.epoch {
            return;
        }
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
        let hides = |node: &usize| match &self.places[*node].process {
            Some(Process::Hostile(hostile)) => hostile.hides_transactions(),
            Some(Process::Honest(_) | Process::Light(_) | Process::Relay(_)) | None => false,
        };
        if self.roles.byzantine.iter().any(hides) {
            // The leader of an idle network learns of the transaction when a voter offers it.
            let links = self.run_config.full_node_count() - 1;
            let intervals = (links / LINKS_PER_OFFER_INTERVAL).max(1) as u32;
            OFFER_INTERVAL * intervals + GOSSIP_REPAIR
        } else if self.run_config.calm_script().is_some() {
            Duration::ZERO
        } else {
            USUAL_LAG
        }
    }

    /// Whether the founders are enough to aggregate their votes.
    pub(super) fn gathers_votes(&self) -> bool {
        usize::from(self.run_config.nodes) >= self.settings.consensus.gathers_from
    }
}
