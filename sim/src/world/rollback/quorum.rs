//! Restores in a network that tolerates faults. Its validators return one after another.

use bitcraps_protocol::node::Node;

use super::copy::Method;
use super::{RESTORE_MS, Rollback, is_jump};
use crate::checks::{Check, Violation};

/// The time from a running quorum to a settled roll, besides the latency of its messages: one round of
/// offers, and the views of each validator that is still away.
const RESUME_US: u64 = 6_000_000;
const PER_FAULT_US: u64 = 3_000_000;
/// The number of messages and disk writes in a row that the roll may take.
const RESUME_HOPS: u64 = 100;
/// The time after which no offer of an earlier restore adds to the new ones (rule J2).
const OFFERS_END_US: u64 = 65_000_000;

impl Rollback<'_> {
    /// Stops these validators until they are restored.
    pub(super) fn lose_disks(&mut self, mut nodes: Vec<usize>) -> Result<(), Violation> {
        if nodes.len() <= self.faults {
            self.world.run_for(OFFERS_END_US)?;
        }
        self.pass_time(RESTORE_MS);
        // Operators agree on one branch, and take no backup from before a fast clock's jump.
        let mut backups = std::mem::take(&mut self.backups);
        backups
            .retain(|_, it| it.tips().all(|tip| self.is_on_chain(tip)) && !self.may_fall_short(it));
        self.backups = backups;
        if self.backups.is_empty() {
            return Ok(());
        }
        let validators = self.validators();
        nodes.retain(|node| validators.contains(node));
        self.world.count(match nodes.len() {
            lost if lost <= self.faults => "at most f validators restored",
            lost if lost < validators.len() - self.faults => "more than f validators restored",
            _ => "quorum restored",
        });
        self.unbroken_view = (nodes.len() <= self.faults).then(|| self.host().header().view);
        nodes.iter().for_each(|node| self.world.stop(*node));
        self.intact = validators.into_iter().filter(|node| !nodes.contains(node)).collect();
        self.diskless.extend(nodes);
        self.is_unsettled = true;
        Ok(())
    }

    /// Starts a validator that has lost its disk from a backup, or else from the oldest one.
    pub(super) fn restore(&mut self, node: usize, backup: Option<u8>, method: Method) {
        let backup = backup.and_then(|it| self.backups.get(&it)).or(self.backups.values().next());
        let validators = self.world.checks.validating().len();
        if let Some(backup) = backup.filter(|_| self.diskless.remove(&node)) {
            // A documented limit: if the others vouch for it, it may contradict a lost vote of their
            // current view.
            let history = &mut self.world.history;
            let current = self.intact.iter().filter_map(|it| history.views.get(it)).min();
            if let Some(view) = current.filter(|_| self.intact.len() > self.faults) {
                history.branches.excuse_votes(node, *view);
            }
            if method == Method::Copy {
                self.world.count(match self.intact.len() {
                    0 => "all validators of four or more rolled back",
                    intact if intact + 1 < validators => "some validators rolled back",
                    _ => "one of four or more validators rolled back",
                });
            }
            backup.start(self.world, node, method);
        }
    }

    /// Requires a roll soon after a quorum runs. Starts validators until one does.
    pub(super) fn resume(&mut self) -> Result<(), Violation> {
        for node in self.validators() {
            if !self.has_quorum() {
                self.start(node);
            }
        }
        self.choose_host();
        let config = &self.world.run_config;
        let hop_us = config.link.latency.most() + config.disk.most();
        let bound_us = RESUME_US + self.faults as u64 * PER_FAULT_US + RESUME_HOPS * hop_us;
        let is_unlimited = config.link.kilobits_per_second == 0 && !self.world.nodes_choose();
        let start = self.world.now;
        self.roll(1)?;
        let needed_us = self.world.now.since(start).as_micros() as u64;
        if needed_us > bound_us && is_unlimited {
            let [needed, bound] = [needed_us, bound_us].map(|us| us / 1_000);
            let message = format!("a roll after a restore takes {needed} ms, of {bound} allowed");
            return Err(self.world.failure(Check::Liveness, Some(self.host), message));
        }
        if self.unbroken_view.is_some_and(|view| is_jump(view, self.world.history.highest_view)) {
            let message = "a validator has jumped, although a quorum kept running".to_owned();
            return Err(self.world.failure(Check::VoteDiscipline, None, message));
        }
        Ok(())
    }

    /// Resets a validator on a lost branch whose status says to ask the other operators. Behind a relay,
    /// it lacks the confirmations to halt.
    pub(super) fn reset_if_disputed(&mut self, node: usize) {
        let is_advised = |it: &Node| {
            !self.is_on_chain(it.header().hash())
                && it.waiting_for().contains("bitcraps store reset")
        };
        if self.faults > 0 && self.world.node(node).is_some_and(is_advised) {
            self.world.count("late validator reported a dispute");
            self.reset(node, "its status reports that the others are on another branch");
        }
    }

    pub(super) fn has_quorum(&self) -> bool {
        let stopped = self.validators().into_iter().filter(|it| self.world.node(*it).is_none());
        stopped.count() <= self.faults
    }

    /// Lets another validator play if the host is away, or has come too late with its blocks.
    pub(super) fn choose_host(&mut self) {
        let view = |node: usize| {
            let header = self.world.node(node)?.header();
            self.is_on_chain(header.hash()).then_some(header.view)
        };
        if self.faults > 0 && view(self.host).is_none() {
            self.host =
                self.validators().into_iter().max_by_key(|it| view(*it)).unwrap_or(self.host);
        }
    }
}
