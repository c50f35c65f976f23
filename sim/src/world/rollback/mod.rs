//! The last phase of a run in which validators go back in time, again and again
//! (`protocol/docs/going-back.md`). Its [`Step`]s are decisions.
//!
//! The other checks assume one chain, so they end here, and [`Branches`](crate::checks::Branches) takes
//! over. People follow the advice of their nodes: they reset a node that says that the game was
//! restored, and the operator of one of two or three validators overrides a lost journal.

mod copy;
mod draw;
mod history;
mod play;
mod quorum;
mod small;
mod step;

use std::ops::Range;

use bitcraps_protocol::block::{BlockHash, View};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::node::{HaltCause, Node, Status};
use bitcraps_protocol::rng::Rng;

use super::deadline::Deadline;
use super::{NodeKind, World};
use crate::checks::{Check, Violation, is_jump};
use crate::config::{Script, root};
pub(crate) use copy::{Backup, Method};
pub(super) use history::History;
use step::NodeSet;
pub(crate) use step::Step;

/// Largest number of validators that tolerates no fault.
const MAX_VALIDATORS: usize = 3;

const HOUR_MS: i64 = 3_600_000;
/// The time that passes before the phase, which is more than any clock is wrong by.
const NEXT_DAY_MS: i64 = 24 * HOUR_MS;
/// The time that a restore takes.
const RESTORE_MS: i64 = 600_000;

/// Allowance for a restored validator's wait for lost blocks.
const WAIT_US: u64 = 30_000_000;

/// The state of the script.
struct Rollback<'a> {
    world: &'a mut World,
    /// Draws the short pauses and the payments of the current step.
    rng: Rng,
    /// The validator that plays. It is never removed.
    host: usize,
    /// The number of faults that the validators tolerate. Unless it is zero, they do not change.
    faults: usize,
    backups: SortedMap<u8, Backup>,
    last_backup: u8,
    /// The validators that wait for their restore.
    diskless: SortedSet<usize>,
    /// The validators that kept their disks at the last loss.
    intact: Vec<usize>,
    /// The view at the last loss of disks, if a quorum kept running.
    unbroken_view: Option<View>,
    /// Whether some nodes may be on a lost branch.
    is_unsettled: bool,
}

/// Runs the phase, if the configuration has a script that suits the network. Hostile players leave
/// first.
pub(super) fn run(world: &mut World) -> Result<(), Violation> {
    let validators = world.checks.validating();
    let balance = |node: &usize| {
        Some(world.node(*node)?.state().account(&world.address(*node).peer)?.balance)
    };
    let faults = validators.len().saturating_sub(1) / 3;
    let has = |script| world.run_config.has_script(script);
    let has_script = match faults {
        0 => has(Script::Rollback) || has(Script::FastClock),
        _ => has(Script::RestoredQuorum) && validators.iter().all(|it| *it < NodeSet::CAPACITY),
    };
    let is_suitable = has_script
        && validators.iter().all(|node| !world.roles.faulty().contains(node))
        && world.excluded.is_empty()
        && world.nodes.iter().all(|node| !node.gone);
    let Some(host) = validators.iter().copied().max_by_key(balance).filter(|_| is_suitable) else {
        return Ok(());
    };
    for node in world.roles.byzantine.clone() {
        world.stop(node);
        world.nodes[node].gone = true;
    }
    world.begin_branches();
    let mut rng = root(world.run_config.seed).fork("rollback");
    let listed = world.decisions.script_steps();
    let mut script = Rollback {
        world,
        rng: rng.fork("steps"),
        host,
        faults,
        backups: SortedMap::new(),
        last_backup: 0,
        diskless: SortedSet::new(),
        intact: Vec::new(),
        unbroken_view: None,
        is_unsettled: false,
    };
    script.fund_host()?;
    script.pass_time(NEXT_DAY_MS);
    script.world.log(None, format!("The script begins a day later, with node {host} as the host"));
    // A saved run has no steps if it ended before this phase, or is from an earlier release.
    if listed.is_empty() {
        return script.draw_nights(&mut rng);
    }
    let mut steps = listed.into_iter().filter_map(|(nth, it)| Some((nth, Step::from_choice(it)?)));
    steps.try_for_each(|(nth, step)| script.perform(nth, step))
}

impl Rollback<'_> {
    fn perform(&mut self, nth: u64, step: Step) -> Result<(), Violation> {
        if !self.applies(step) {
            return Ok(());
        }
        self.rng = root(self.world.run_config.seed).fork(&format!("rollback step {nth}"));
        if self.is_unsettled && step.needs_one_branch() {
            self.perform(nth, Step::Settle)?;
        }
        self.world.log(None, step.to_string());
        match step {
            Step::Roll { rolls } if self.faults > 0 && self.is_unsettled => {
                (0..rolls).try_for_each(|_| self.resume())?;
            }
            Step::Roll { rolls } => self.roll(rolls.into())?,
            Step::BackUp { backup } => {
                self.pause(200_000)?;
                self.backups.insert(backup, Backup::take(self.world, self.host, backup));
                self.last_backup = backup;
            }
            Step::Wait { seconds } => self.world.run_for(u64::from(seconds) * 1_000_000)?,
            Step::Stop { node } => self.world.crash(node.into(), 1_000, 0),
            Step::Restart { node } => {
                self.pause(100_000)?;
                self.world.crash(node.into(), 1_000, 0);
                self.start(node.into());
            }
            Step::RestartValidators { count } => self.restart_validators(count.into())?,
            Step::ShiftClock { node, hours } => {
                self.world.jump_wall_clock(node.into(), i64::from(hours) * HOUR_MS);
            }
            Step::EndEpoch => self.change_validators(None, None)?,
            Step::Join { node } => self.change_validators(Some(node.into()), None)?,
            Step::Leave { node } => self.change_validators(None, Some(node.into()))?,
            Step::AllGoBack { backup, method, is_hidden } => {
                self.go_back(backup, None, method, is_hidden)?;
            }
            Step::OneGoesBack { node, backup, method } => {
                let is_hidden = self.rng.below(3) == 0;
                self.go_back(backup, Some(node.into()), method, is_hidden)?;
            }
            Step::LoseDisks { nodes } => self.lose_disks(nodes.to_vec())?,
            Step::Restore { node, backup } => {
                self.restore(node.into(), Some(backup), Method::Restore);
            }
            Step::AcceptCopy { node, backup } => {
                self.restore(node.into(), Some(backup), Method::AcceptedCopy);
            }
            Step::StartFromCopy { node, backup } => {
                self.restore(node.into(), Some(backup), Method::Copy);
            }
            Step::Newcomer => self.welcome_newcomer()?,
            Step::Settle => self.settle()?,
            Step::Accuse => {
                self.accuse()?;
                self.roll(1)?;
                self.world.check_branch_of(self.host)?;
            }
        }
        Ok(())
    }

    /// Whether a step is possible. It may not be once `shrink` has removed nodes or other steps.
    fn applies(&self, step: Step) -> bool {
        let is_member = |node: u8| usize::from(node) < self.world.run_config.member_count();
        let is_small = self.faults == 0;
        match step {
            Step::Roll { .. }
            | Step::BackUp { .. }
            | Step::Wait { .. }
            | Step::RestartValidators { .. }
            | Step::Settle
            | Step::Accuse => true,
            Step::Stop { node } => {
                let is_outage = !self.diskless.is_empty() && self.unbroken_view.is_none();
                is_member(node)
                    && self.world.nodes[usize::from(node)].process.is_some()
                    && (is_outage || self.players().contains(&node.into()))
            }
            Step::Restart { node } | Step::ShiftClock { node, .. } => is_member(node),
            Step::EndEpoch | Step::Newcomer => is_small,
            Step::Join { node } => is_small && self.can_join(node.into()),
            Step::Leave { node } => {
                is_small
                    && self.host != usize::from(node)
                    && self.validators().contains(&node.into())
            }
            Step::AllGoBack { backup, .. } | Step::OneGoesBack { backup, .. } => {
                is_small && self.backups.contains_key(&backup)
            }
            Step::LoseDisks { .. } => !is_small,
            Step::Restore { node, .. }
            | Step::AcceptCopy { node, .. }
            | Step::StartFromCopy { node, .. } => self.diskless.contains(&node.into()),
        }
    }

    /// Whether a jump from this backup need not pass all lost views: a later jump went beyond the
    /// present clocks of a quorum.
    fn may_fall_short(&self, backup: &Backup) -> bool {
        let highest = self.world.history.highest_view;
        let is_ahead = |node: &usize| {
            is_jump(highest, View(self.world.nodes[*node].clock.unix_ms(self.world.now) * 1_000))
        };
        is_jump(backup.view(), highest)
            && backup.validators().filter(is_ahead).count() <= self.faults
    }

    /// Starts a node, from a backup if it has lost its disk.
    fn start(&mut self, node: usize) {
        self.restore(node, None, Method::Restore);
        self.world.start(node);
    }

    /// Starts all nodes, and requires that each ends on the host's branch, if need be after it has said
    /// that the game was restored.
    fn settle(&mut self) -> Result<(), Violation> {
        let nodes = 0..self.world.run_config.member_count();
        nodes.clone().for_each(|node| self.start(node));
        if std::mem::take(&mut self.is_unsettled) && self.faults > 0 {
            self.resume()?;
        }
        let mut failure = None;
        let result = self.wait(|script| {
            failure = script.reset_halted(nodes.clone()).err();
            nodes.clone().find_map(|node| script.lacks_branch(node)).filter(|_| failure.is_none())
        });
        failure.map_or(result, Err)
    }

    /// Follows the advice of several validators: resets one that has halted, and overrides the lost
    /// journal of one that does not vote, if the rest are no quorum. A sole validator must need
    /// neither.
    fn advise_validators(&mut self) -> Result<(), Violation> {
        let validators = self.validators();
        for node in validators.iter().copied().filter(|_| validators.len() > 1) {
            self.reset_halted(node..node + 1)?;
            self.reset_if_disputed(node);
            if self.needs_override(node) {
                self.world.log(Some(node), "Restarts with --accept-lost-journal".to_owned());
                self.world.count("operator overrode a lost journal");
                self.world.diagnosis.operator_step("lost journal overridden");
                self.world.crash(node, 1_000, 0);
                self.world.nodes[node].overrides = true;
                self.world.start(node);
            }
        }
        Ok(())
    }

    fn needs_override(&self, node: usize) -> bool {
        let abstains = |node: usize| self.status(node).map(|it| it.abstains.is_some());
        let missing = self.validators().into_iter().filter(|it| abstains(*it) != Some(false));
        abstains(node) == Some(true) && missing.count() > self.faults
    }

    /// Resets the nodes that have halted, and checks that they had the reason that they give.
    fn reset_halted(&mut self, nodes: Range<usize>) -> Result<(), Violation> {
        self.choose_host();
        for node in nodes {
            let Some(Status { halted: Some(reason), block, .. }) = self.status(node) else {
                continue;
            };
            let is_lost = !self.is_on_chain(block) || self.epoch(node) > self.epoch(self.host);
            if self.halt_cause(node) != Some(HaltCause::GameRestored) || !is_lost {
                let branch = if is_lost { "a lost" } else { "the host's" };
                let tips = self.describe_tips(block);
                let message = format!("it has halted on {branch} branch, at {tips}: {reason}");
                return Err(self.world.failure(Check::Halted, Some(node), message));
            }
            self.world.count(match self.world.run_config.node_kind(node) {
                NodeKind::Light => "light node was told of a restore",
                NodeKind::Full | NodeKind::Relay => "full node was told of a restore",
            });
            if self.faults > 0 && self.validators().contains(&node) {
                self.world.count("late validator was told of a restore");
            }
            self.reset(node, "it has halted, since the game was restored");
        }
        Ok(())
    }

    /// Describes a node that has not reached the host's branch above its last jump, or does not vote.
    fn lacks_branch(&self, node: usize) -> Option<String> {
        let Status { block, height, view, halted, abstains, waiting_for, .. } =
            self.status(node)?;
        let tip = self.host().header();
        let is_there = self.is_on_chain(block) && height.0 + 2 >= tip.height.0 && halted.is_none();
        (!is_there || self.faults > 0 && abstains.is_some()).then(|| {
            format!("node {node} is in view {view} at {}: {waiting_for}", self.describe_tips(block))
        })
    }

    /// Names a node's final block, and that of the current branch.
    fn describe_tips(&self, block: BlockHash) -> String {
        let [own, tip] = [block, self.tip()].map(|it| self.world.history.branches.describe(it));
        format!("{own}, while the current branch ends in {tip}")
    }

    /// Starts a node without its chain, as `bitcraps store reset` does.
    fn reset(&mut self, node: usize, why: &str) {
        self.world.log(Some(node), format!("Is reset: {why}"));
        self.world.diagnosis.operator_step("node reset");
        self.world.recorder.went_back(self.world.now, node, 0);
        self.world.history.views.remove(&node);
        let keys = self.world.nodes[node].keys.clone();
        self.world.wipe(node);
        self.world.nodes[node].keys = keys;
        self.world.start(node);
    }

    /// Advances all wall clocks, which is cheaper than simulating that time.
    fn pass_time(&mut self, ms: i64) {
        (0..self.world.nodes.len()).for_each(|node| self.world.jump_wall_clock(node, ms));
    }

    /// Runs for a random time below `most_us`.
    fn pause(&mut self, most_us: u64) -> Result<(), Violation> {
        self.world.run_for(self.rng.below(most_us))
    }

    /// Runs until `missing` returns `None`, and fails with its last result if that takes too long.
    fn wait(
        &mut self,
        mut missing: impl FnMut(&mut Self) -> Option<String>,
    ) -> Result<(), Violation> {
        let all: SortedSet<usize> = (0..self.world.nodes.len()).collect();
        let mut deadline = Deadline::new(self.world, &all, WAIT_US);
        while let Some(what) = missing(self) {
            self.advise_validators()?;
            if deadline.advance(self.world, &all)? {
                let message =
                    format!("after {} ms, {what}", deadline.elapsed_us(self.world) / 1_000);
                self.log_validators();
                return Err(self.world.failure(Check::Liveness, None, message));
            }
        }
        Ok(())
    }

    /// Adds the status of each running validator to the events.
    fn log_validators(&mut self) {
        for node in self.validators() {
            let Some(Status { view, height, waiting_for, .. }) = self.status(node) else {
                continue;
            };
            self.world
                .log(Some(node), format!("Is in view {view} at height {height}: {waiting_for}"));
        }
    }

    fn host(&self) -> &Node {
        self.world.node(self.host).expect("the host is stopped only between the steps")
    }

    /// Returns the validators of the host's epoch.
    fn validators(&self) -> Vec<usize> {
        match self.faults {
            0 => copy::validators_of(self.world, self.host()),
            _ => self.world.checks.validating().to_vec(),
        }
    }

    /// Returns the other honest members.
    fn players(&self) -> Vec<usize> {
        let validators = self.validators();
        let is_player = |node: &usize| !validators.contains(node) && !self.world.nodes[*node].gone;
        (0..self.world.run_config.member_count()).filter(is_player).collect()
    }

    /// Returns the end of the current branch. Where faults are tolerated, it can grow without the host.
    fn tip(&self) -> BlockHash {
        let newest = self.world.history.branches.newest().filter(|_| self.faults > 0);
        newest.unwrap_or_else(|| self.host().header().hash())
    }

    fn is_on_chain(&self, block: BlockHash) -> bool {
        self.world.history.branches.contains(self.tip(), block)
    }

    fn status(&self, index: usize) -> Option<Status> {
        let light = self.world.light_node(index).map(|node| node.status());
        light.or_else(|| self.world.node(index).map(Node::status))
    }

    fn halt_cause(&self, index: usize) -> Option<HaltCause> {
        let light = self.world.light_node(index).and_then(|node| node.halted());
        light.or_else(|| self.world.node(index)?.halted()).map(|halt| halt.cause)
    }

    fn epoch(&self, index: usize) -> Option<u64> {
        let light = self.world.light_node(index).map(|node| node.follower().epoch());
        light.or_else(|| Some(self.world.node(index)?.validators().1.epoch)).map(|it| it.0)
    }
}
