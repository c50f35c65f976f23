//! The time that a healed network is allowed for a task.
//!
//! It has a fixed part, for the retry timers that the faults may have left running and for the
//! latency of links and disks. It is extended while the network waits for a good reason: for a leader
//! that is faulty or stopped, for as long as the view timeout that the nodes really have; and for
//! content, while there is nothing to order.

use bitcraps_protocol::block::View;
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::identity::Epoch;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::time::Time;

use super::{World, layout};
use crate::checks::{Check, Violation};
use crate::topology;

/// The interval between two polls of the progress.
pub(super) const LOOK_EVERY_US: u64 = 50_000;

/// Views that may time out whoever leads them: the one in which the faults end, and the next.
const FIRST_VIEWS: u32 = 2;

/// Views that may take the longest timeout, besides those of f faulty leaders. This limits the
/// extensions.
const VIEWS_BESIDES: u64 = 4;

/// Allowance for retries that need no lost message: one round of status and vote exchange.
const CALM_RETRIES_US: u64 = 5_000_000;

/// Allowance for retries after lost messages: a handshake timeout (10 s), and the longest pause before
/// a transaction is offered again (16 s).
const LOSSY_RETRIES_US: u64 = 26_000_000;

/// Further allowance in a private network: a missed key is requested every 10 s, and a silent circuit
/// is replaced after 20 s.
const PRIVATE_RETRIES_US: u64 = 20_000_000;

/// Further allowance for the backoff of nodes that dial their peers themselves.
const DIAL_RETRIES_US: u64 = 60_000_000;

/// A deadline that is extended while the network waits for a good reason.
#[derive(Debug)]
pub(super) struct Deadline {
    start: Time,
    fixed_us: u64,
    /// The extension so far.
    pub(super) extension_us: u64,
    most_extension_us: u64,
    view: Option<(Epoch, View)>,
    views: u32,
    /// The remaining extensions for the current view.
    idle_us: u64,
    timeout_us: u64,
}

impl Deadline {
    /// Starts a deadline with `more_us` on top of the usual fixed part.
    pub(super) fn new(world: &World, core: &SortedSet<usize>, more_us: u64) -> Self {
        let (config, traffic) = (&world.run_config, &world.network.traffic);
        let lost = traffic.lost + traffic.overflowed + traffic.cut + traffic.dead;
        let is_calm = lost == 0 && world.roles.byzantine.is_empty();
        let retries = if is_calm { CALM_RETRIES_US } else { LOSSY_RETRIES_US }
            + u64::from(config.private) * PRIVATE_RETRIES_US
            + u64::from(world.nodes_choose()) * DIAL_RETRIES_US;
        let hop = config.link.latency.most() + config.disk.most();
        let hops = (config.blocks + 2) * 4 * u64::from(world.diameter(core).max(1));
        let f = world.checks.most_validators().saturating_sub(1) as u64 / 3;
        let timeouts = (f + VIEWS_BESIDES) * world.timeout_max().as_micros() as u64;
        // On slow links views take as long as the traffic of all nodes does.
        let congestion = if config.link.channels.is_some() { timeouts } else { 0 };
        Self {
            start: world.now,
            fixed_us: retries + hops * hop + congestion + more_us,
            extension_us: 0,
            most_extension_us: timeouts + config.blocks * world.idle_us(),
            view: None,
            views: 0,
            idle_us: 0,
            timeout_us: 0,
        }
    }

    /// Returns the time allowed so far, in microseconds.
    pub(super) const fn allowed_us(&self) -> u64 {
        self.fixed_us + self.extension_us
    }

    /// Returns the time since the start, in microseconds.
    pub(super) fn elapsed_us(&self, world: &World) -> u64 {
        (world.now - self.start).as_micros() as u64
    }

    /// Whether the time allowed so far is over.
    pub(super) fn has_passed(&self, world: &World) -> bool {
        self.elapsed_us(world) > self.allowed_us()
    }

    /// Runs the world until the next poll. Returns whether the deadline has passed.
    pub(super) fn advance(
        &mut self,
        world: &mut World,
        core: &SortedSet<usize>,
    ) -> Result<bool, Violation> {
        self.extend(world, core);
        world.run_for(LOOK_EVERY_US)?;
        Ok(self.has_passed(world))
    }

    /// Runs the world until `missing` returns `None`.
    ///
    /// # Errors
    ///
    /// If the deadline passes first, with the last result of `missing`; or if a check fails.
    pub(super) fn wait(
        mut self,
        world: &mut World,
        core: &SortedSet<usize>,
        missing: impl FnMut(&mut World) -> Option<String>,
    ) -> Result<(), Violation> {
        let Some(what) = self.try_wait(world, core, missing)? else { return Ok(()) };
        let message = format!("after {} ms, {what}", self.elapsed_us(world) / 1_000);
        Err(world.failure(Check::Liveness, None, message))
    }

    /// Like [`wait`](Self::wait), but returns the last result of `missing` if the deadline passes.
    pub(super) fn try_wait(
        &mut self,
        world: &mut World,
        core: &SortedSet<usize>,
        mut missing: impl FnMut(&mut World) -> Option<String>,
    ) -> Result<Option<String>, Violation> {
        let mut is_over = false;
        while let Some(what) = missing(world) {
            if is_over {
                return Ok(Some(what));
            }
            world.phase.recovery = Some(what);
            is_over = self.advance(world, core)?;
        }
        Ok(None)
    }

    fn extend(&mut self, world: &World, core: &SortedSet<usize>) {
        let nodes = || core.iter().filter_map(|index| world.node(*index));
        let position = |node: &Node| (node.validators().1.epoch, node.current_view());
        let Some(front) = nodes().max_by_key(|node| position(node)) else { return };
        if self.view.replace(position(front)) != self.view {
            self.views += 1;
            let may_fail = self.views <= FIRST_VIEWS || depends_on_faulty(world, front);
            let timeout = nodes().map(|node| node.view_timeout()).max().filter(|_| may_fail);
            self.timeout_us = timeout.unwrap_or_default().as_micros() as u64;
            self.idle_us = world.idle_us();
        }
        let is_idle = self.idle_us > 0 && !front.progress().demand.content;
        let left = if is_idle { &mut self.idle_us } else { &mut self.timeout_us };
        let granted = LOOK_EVERY_US.min(*left);
        *left -= granted;
        self.extension_us = (self.extension_us + granted).min(self.most_extension_us);
    }
}

/// Whether a faulty or stopped validator leads the view of `node`, has led the one before, or gathers
/// its votes.
fn depends_on_faulty(world: &World, node: &Node) -> bool {
    let (validators, View(view)) = (node.validators().0, node.current_view());
    let gathers = validators.len() >= world.settings.consensus.gathers_from;
    let faulty = world.roles.faulty();
    (view.saturating_sub(1)..=view + u64::from(gathers)).any(|view| {
        let leader = validators.peer(validators.leader(View(view)));
        let index = leader.and_then(|peer| world.node_of_peer(&peer));
        index.is_none_or(|index| faulty.contains(&index) || world.node(index).is_none())
    })
}

impl World {
    /// Runs for this many microseconds.
    pub(super) fn run_for(&mut self, micros: u64) -> Result<(), Violation> {
        self.run_until(Time::from_micros(self.now.as_micros() + micros))
    }

    /// Returns a violation at the current time.
    pub(crate) fn failure(&self, check: Check, node: Option<usize>, message: String) -> Violation {
        Violation { at: self.now.as_micros(), check, node: node.map(|it| it as u16), message }
    }

    /// Returns the greatest distance between two of `nodes` that forward gossip, in links.
    pub(super) fn diameter(&self, nodes: &SortedSet<usize>) -> u32 {
        topology::diameter(&self.links, &layout::backbone(&self.run_config, nodes))
    }

    /// Returns how long a leader with nothing to order waits, in microseconds.
    const fn idle_us(&self) -> u64 {
        self.settings.consensus.idle_quiet.as_micros() as u64
    }
}
