//! Runs with [small budgets](Scaled::Budgets): their limits, the backpressure that a driver applies
//! to light nodes, the check that a pending transaction is relayed once, and the counts of exceeded
//! budgets.

use std::collections::VecDeque;
use std::time::Duration;

use bitcraps_protocol::chain::TransactionId;
use bitcraps_protocol::cluster::edge_of;
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::event::{Event, LinkId};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::mesh::{self, Allowance, Rate};
use bitcraps_protocol::simulation::LinkBudget;
use bitcraps_protocol::time::Time;
use bytes::Bytes;

use super::{Task, World};
use crate::checks::Check;
use crate::config::{Faults, RunConfig, Scaled, Script};
use crate::process::Process;

/// The interval at which held frames are offered again.
const RETRY_INTERVAL: Duration = Duration::from_millis(10);
/// The longest time that a frame is held, as in the drivers.
const MAX_HOLD: Duration = Duration::from_secs(3);

/// The budgets for the script `overload`. A paced link may use a quarter of a burst and then send one
/// more message. The rest must cover the largest of such a run: about 48 KiB of blocks or state for
/// a node that catches up.
const OVERLOAD_ALLOWANCE: Allowance = Allowance {
    bytes: Rate { burst: 68 * 1024, per_second: 64 * 1024 },
    frames: Rate { burst: 96, per_second: 1_000 },
    digests: Rate { burst: 96, per_second: 600 },
    work: Rate { burst: 10, per_second: 4 },
};

/// The state that such a run adds to the world.
#[derive(Debug, Default)]
pub(super) struct Budgets {
    /// The held frames of each link, with their arrival times.
    held: SortedMap<LinkId, VecDeque<(Time, Bytes)>>,
    /// The transactions that hostile players have re-signed, each with the nodes that have relayed
    /// it and still hold it.
    re_signed: SortedMap<TransactionId, SortedSet<usize>>,
    /// The budgets that each node's links exceeded after its last event.
    exceeded: SortedMap<usize, Vec<(PeerId, LinkBudget)>>,
}

/// Scales the budgets of links down, if the run asks for that.
pub(super) fn scale(config: &RunConfig, mesh: &mut mesh::Config) {
    // One request of a light node, or the reserve of a relay's link, exceeds this allowance.
    let has_costly_links = config.light > 0 || config.private && config.relays > 0;
    if config.has_script(Script::Overload) && !has_costly_links {
        mesh.allowance = OVERLOAD_ALLOWANCE;
    }
    if !config.is_scaled(Scaled::Budgets) {
        return;
    }
    mesh.repeated = Rate { burst: 40, per_second: 2 };
    // A submission costs fifty times as much as useless gossip.
    mesh.allowance.work = match config.light {
        0 => Rate { burst: 200, per_second: 200 },
        _ => Rate { burst: 4_000, per_second: 1_250 },
    };
    // A burst must cover the backlog of a stalled link, and stalls are not scaled down.
    let Faults { cuts, delay_ppm, loss_ppm, burst_ppm, .. } = config.faults;
    let has_stalls = cuts > 0 || delay_ppm + loss_ppm + burst_ppm > 0 || config.scheme.is_some();
    if !has_stalls && !config.has_timeline() {
        mesh.allowance.frames = Rate { burst: 1_000, per_second: 4_000 };
        mesh.allowance.digests = mesh.allowance.frames;
    }
}

impl World {
    /// Holds a frame if its receiver asks for backpressure. Otherwise returns it.
    pub(super) fn hold_frame(&mut self, node: usize, link: LinkId, frame: Bytes) -> Option<Bytes> {
        if !self.budgets.held.contains_key(&link) {
            if !self.run_config.is_scaled(Scaled::Budgets) || !self.should_hold(node, link) {
                return Some(frame);
            }
            self.count("light node's frames held");
            self.cluster.schedule(self.now + RETRY_INTERVAL, Task::Release { link });
        }
        self.budgets.held.entry(link).or_default().push_back((self.cluster.now, frame));
        None
    }

    /// Delivers a link's held frames while its receiver has room.
    pub(super) fn release_frames(&mut self, link: LinkId) {
        let node = self.pairs.sender(edge_of(link));
        let mut frames = self.budgets.held.remove(&link).unwrap_or_default();
        while self.pairs.is_open(link)
            && let Some((since, frame)) = frames.pop_front()
        {
            if self.now < since + MAX_HOLD && self.should_hold(node, link) {
                frames.push_front((since, frame));
                self.budgets.held.insert(link, frames);
                return self.cluster.schedule(self.now + RETRY_INTERVAL, Task::Release { link });
            }
            self.give(node, Event::Received { link, frame });
        }
    }

    fn should_hold(&mut self, index: usize, link: LinkId) -> bool {
        let Some(Process::Honest(node)) = &mut self.nodes[index].process else { return false };
        node.should_hold_frames(link)
    }

    /// Starts checking how often this transaction is relayed.
    pub(crate) fn watch_relaying(&mut self, id: TransactionId) {
        self.budgets.re_signed.entry(id).or_default();
    }

    /// Checks that an honest node has not relayed a transaction again while it was pending there.
    pub(super) fn check_relaying(&mut self, index: usize) {
        if !self.run_config.is_scaled(Scaled::Budgets) {
            return;
        }
        let Some(Process::Honest(node)) = &mut self.cluster.nodes[index].process else { return };
        let watched = &mut self.budgets.re_signed;
        for id in node.take_gossiped_transactions() {
            if watched.get_mut(&id).is_some_and(|relayers| !relayers.insert(index)) {
                let message = format!("it relays the pending transaction {} again", id.short());
                self.checks.violate(self.cluster.now, Check::Bounds, index, message);
            }
        }
        for (_, relayers) in watched.iter_mut().filter(|(id, _)| !node.is_waiting(id)) {
            relayers.remove(&index);
        }
    }

    /// Counts the budgets that a link of an honest node has just exceeded.
    pub(super) fn count_exceeded_budgets(&mut self, index: usize) {
        if !self.run_config.is_scaled(Scaled::Budgets)
            && !self.run_config.has_script(Script::Overload)
        {
            return;
        }
        let Some(Process::Honest(node)) = &self.nodes[index].process else { return };
        let exceeded: Vec<_> = node.exceeded_budgets().collect();
        let before = self.budgets.exceeded.insert(index, exceeded.clone()).unwrap_or_default();
        for (peer, budget) in exceeded.into_iter().filter(|it| !before.contains(it)) {
            let is_hostile =
                self.node_of_peer(&peer).is_some_and(|it| self.roles.byzantine.contains(&it));
            self.count(counters(budget)[usize::from(is_hostile)]);
        }
    }
}

/// Returns the counters for an exceeded budget: that for an honest peer, and for a hostile one.
const fn counters(budget: LinkBudget) -> [&'static str; 2] {
    match budget {
        LinkBudget::Requests => {
            ["honest peer throttled: requests", "hostile peer throttled: requests"]
        }
        LinkBudget::Players => {
            ["honest peer throttled: players", "hostile peer throttled: players"]
        }
        LinkBudget::Validators => {
            ["honest peer throttled: validators", "hostile peer throttled: validators"]
        }
        LinkBudget::Proposals => {
            ["honest peer throttled: proposals", "hostile peer throttled: proposals"]
        }
        LinkBudget::Bytes => ["honest peer paced: bytes", "hostile peer paced: bytes"],
        LinkBudget::Frames => ["honest peer paced: frames", "hostile peer paced: frames"],
        LinkBudget::Announcements => {
            ["honest peer paced: announcements", "hostile peer paced: announcements"]
        }
        _ => ["honest peer over another budget", "hostile peer over another budget"],
    }
}
