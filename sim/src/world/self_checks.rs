//! Runs the self-checks of honest nodes: on a schedule, when a process stops, and at the end of a
//! run. They change nothing, so they do not affect the digest.

use bitcraps_protocol::simulation::SelfCheckSchedule;

use super::World;
use crate::checks::{Check, Violation};
use crate::config::RunConfig;
use crate::process::Process;

/// Returns the schedule of one node. A check visits every link, so larger networks get fewer.
pub(super) fn schedule(config: &RunConfig) -> SelfCheckSchedule {
    SelfCheckSchedule::new(32 + 8 * config.node_count() as u64)
}

impl World {
    /// Counts an event of a node, and runs its self-check if that is due.
    pub(super) fn self_check_if_due(&mut self, node: usize) {
        if self.nodes[node].self_checks.tick() {
            self.self_check(node);
        }
    }

    pub(super) fn self_check(&mut self, node: usize) {
        let result = match &self.nodes[node].process {
            Some(Process::Honest(node)) => node.self_check(),
            Some(Process::Light(node)) => node.self_check(),
            Some(Process::Relay(relay)) => relay.self_check(),
            Some(Process::Hostile(_)) | None => return,
        };
        if let Err(rule) = result {
            self.violate(Check::Differential, node, format!("its self-check fails: {rule}"));
        }
    }

    /// Runs the self-checks of all nodes.
    pub(crate) fn self_check_all(&mut self) -> Result<(), Violation> {
        (0..self.nodes.len()).for_each(|node| self.self_check(node));
        self.checks.violation().map_or(Ok(()), Err)
    }
}
