//! Bounds the wait for the first block, and for each later one, while hostile validators are the
//! only fault (`sim/docs/waits.md`, "Pauses").

use std::time::Duration;

use bitcraps_protocol::block::View;
use bitcraps_protocol::identity::Epoch;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::time::Time;

use super::World;
use super::held_messages::MAX_STARVATION;
use crate::checks::Check;
use crate::config::{RunConfig, Scaled, Script};
use crate::topology::Topology;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

// Copies of the timers in `protocol/docs/timeouts.md`, so that the core cannot move the bound.
pub(super) const MAX_TIMEOUT: Duration = Duration::from_secs(30);
const QUIET: Duration = Duration::from_secs(10);

/// The extra delay of a hop outside a full mesh, for repairing gossip that a hostile node drops.
pub(super) const GOSSIP_REPAIR: Duration = Duration::from_millis(500);

/// The hops of a view: its proposal, and two rounds of votes through an aggregator.
const VIEW_HOPS: u32 = 5;

/// The views that may time out whoever leads them, such as those before all links are up.
pub(super) const SPARE_VIEWS: u32 = 3;

/// Watches the pauses of a run until its first other fault.
#[derive(Debug)]
pub(super) struct Pauses {
    /// `None` once the bound does not apply.
    next_poll: Option<Time>,
    current: Option<Pause>,
    /// The longest delay of a vote between honest nodes, once that has been needed.
    hop: Option<Duration>,
}

/// A time without a new final block or epoch.
#[derive(Clone, Copy, Debug)]
struct Pause {
    height: u64,
    epoch: Epoch,
    since: Time,
    /// The first view that is not final.
    view: View,
    /// The longest view timeout of an honest validator at its start, which the links bound too.
    timeout: Duration,
    polled: Time,
    /// Whether a validator had nothing to order at that poll, and the sum of such times.
    is_idle: bool,
    idle: Duration,
}

/// Returns the longest pause in which `spoiled` views depend on a hostile validator.
///
/// It assumes the worst of the pacemaker: no leader is skipped, and each failed view doubles the
/// `timeout`. Views also fail until that exceeds their hops. Each may first be `idle`.
fn bound(timeout: Duration, hop: Duration, spoiled: u32, idle: Duration) -> Duration {
    let view = hop * VIEW_HOPS;
    let timeouts = || std::iter::successors(Some(timeout), |it| Some(MAX_TIMEOUT.min(*it * 2)));
    let too_short = timeouts().take_while(|it| *it < view.min(MAX_TIMEOUT)).count() as u32;
    let failed = too_short + spoiled + SPARE_VIEWS;
    let waits: Duration = timeouts().take(failed as usize).sum();
    // The handshakes take as long as a view, and so does the view that succeeds.
    let total = waits + view * (failed + 2) + idle.min(QUIET * (failed + 1));
    // The margin is for slow clocks.
    total + total / 8
}

impl Pauses {
    pub(super) fn new(config: &RunConfig) -> Self {
        let has_steady_links = !config.faults.hit_frames()
            && (config.scheme, config.views, config.relays) == (None, None, 0)
            && !config.link.datagram
            && config.link.kilobits_per_second == 0
            && !config.scaled.contains(&Scaled::Budgets)
            && !config.has_script(Script::Overload);
        let applies = has_steady_links
            && super::recovery::slow_handshakes(config).is_none()
            && config.byzantine <= config.tolerated()
            && config.faults.drift_ppm <= 100_000
            && config.calm_script().is_none_or(|script| script == Script::SlowLeaders);
        Self { next_poll: applies.then_some(Time::ZERO), current: None, hop: None }
    }

    /// Whether hostile nodes have been the only fault so far.
    pub(super) const fn has_no_other_fault(&self) -> bool {
        self.next_poll.is_some()
    }

    /// Ends the check, because of another fault.
    pub(super) const fn end(&mut self) {
        self.next_poll = None;
    }
}

impl World {
    /// Ends the check if blocks may depend on this node, which is going offline.
    pub(super) fn excuse_pauses_without(&mut self, node: usize) {
        let RunConfig { nodes, changes, topology, .. } = self.run_config;
        if node < usize::from(nodes) || changes > 0 || topology != Topology::Full {
            self.pauses.end();
        }
    }

    /// Checks the current pause, if a poll is due.
    pub(super) fn check_pause(&mut self) {
        let now = self.now;
        if self.pauses.next_poll.is_none_or(|at| now < at) {
            return;
        }
        self.pauses.next_poll = Some(now + POLL_INTERVAL);
        let Some((index, mut pause)) = self.begin_pause() else { return };
        let before = self.pauses.current;
        if let Some(same) = before.filter(|it| (it.height, it.epoch) == (pause.height, pause.epoch))
        {
            let is_idle = pause.is_idle;
            let idle = same.idle + now.since(same.polled) * u32::from(same.is_idle || is_idle);
            pause = Pause { polled: now, is_idle, idle, ..same };
        } else if before.is_some_and(|it| it.height == 0) && pause.height > 0 {
            self.count("first block in time");
        }
        self.pauses.current = Some(pause);
        let length = now.since(pause.since);
        if length <= pause.timeout {
            return;
        }
        let hop = self.hop();
        let node = self.node(index).expect("it has just been polled");
        let spoiled = self.spoiled_views(node, pause.view);
        let limit = bound(pause.timeout, hop, spoiled, pause.idle);
        if length > limit {
            let stall = node.stall(self.nodes[index].clock.local(now));
            let cause = stall.map_or_else(|| node.waiting_for(), |it| it.to_string());
            let message = format!(
                "block {} is not final after {length:.1?}; its bound is {limit:.1?}, since hostile \
                 validators could spoil {spoiled} of the views {} to {}: {cause}",
                pause.height + 1,
                pause.view,
                node.current_view(),
            );
            self.violate(Check::Liveness, index, message);
        }
    }

    /// Returns the sound validator that is furthest ahead, and a pause that begins now.
    fn begin_pause(&self) -> Option<(usize, Pause)> {
        let sound = self.checks.validating().iter().filter(|it| self.is_sound(**it));
        let nodes = sound.filter_map(|index| Some((*index, self.node(*index)?)));
        let position = |node: &Node| (node.validators().1.epoch, node.current_view());
        let (index, front) = nodes.clone().max_by_key(|(_, node)| position(node))?;
        let pause = Pause {
            height: self.checks.tally.height,
            epoch: position(front).0,
            since: self.now,
            view: front.header().view.next(),
            timeout: nodes.clone().map(|(_, node)| node.view_timeout()).max()?,
            polled: self.now,
            is_idle: nodes.clone().any(|(_, node)| !node.progress().demand.content),
            idle: Duration::ZERO,
        };
        Some((index, pause))
    }

    /// Counts the views from `first` on that a hostile validator leads or aggregates, within one
    /// rotation.
    fn spoiled_views(&self, node: &Node, first: View) -> u32 {
        let (validators, context) = node.validators();
        let consensus = &self.settings.consensus;
        let gathers = validators.len() >= consensus.gathers_from
            && (consensus.gathers_early || context.epoch > Epoch(0));
        let is_hostile = |view| {
            let leader = validators.peer(validators.leader(View(view)));
            let index = leader.and_then(|peer| self.node_of_peer(&peer));
            index.is_some_and(|index| self.roles.byzantine.contains(&index))
        };
        let views = (first.0..=node.current_view().0).take(validators.len());
        views.filter(|view| (*view..=view + 2 * u64::from(gathers)).any(is_hostile)).count() as u32
    }

    /// Returns the longest delay of a vote between honest nodes.
    pub(super) fn hop(&mut self) -> Duration {
        let hop = self.pauses.hop.unwrap_or_else(|| {
            let config = &self.run_config;
            let mut path = Duration::from_micros(config.link.latency.most());
            if config.starves_finality() {
                path = path.max(MAX_STARVATION);
            }
            if config.topology != Topology::Full {
                let all = 0..config.full_node_count();
                let honest = all.filter(|it| !self.roles.byzantine.contains(it)).collect();
                path = (path + GOSSIP_REPAIR) * self.diameter(&honest);
            }
            path + Duration::from_micros(config.disk.most())
        });
        *self.pauses.hop.insert(hop)
    }
}
