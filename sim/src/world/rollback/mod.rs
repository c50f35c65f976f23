//! The last phase of a run with the script `rollback`: up to three validators go back in time, again
//! and again (`protocol/docs/consensus.md`, "Going back in time").
//!
//! The other checks assume one chain, so they end here, and [`Branches`] takes over. People follow the
//! advice of their nodes: players reset a node that says that the game was restored, and the operator
//! of one of several validators overrides a lost journal.

mod copy;
mod play;

use std::collections::BTreeSet;
use std::ops::Range;

use bitcraps_protocol::block::{BlockHash, Header};
use bitcraps_protocol::event::{Label, Notice, Record};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::node::{HaltCause, Node, Status};
use bitcraps_protocol::rng::Rng;

use super::deadline::Deadline;
use super::{NodeKind, World};
use crate::checks::{Branches, Check, Violation};
use crate::config::{Script, root};
use crate::network::Cut;
use copy::{Backup, Method};

/// Largest number of validators that tolerates no fault.
const MAX_VALIDATORS: usize = 3;

/// The time that passes before the phase, which is more than any clock is wrong by.
const NEXT_DAY_MS: i64 = 24 * 3_600_000;
/// The time that a restore takes.
const RESTORE_MS: i64 = 600_000;

/// The longest pause between two dials of a real node.
const REDIAL_US: u64 = 15_000_000;
/// Allowance for a restored validator's wait for lost blocks.
const WAIT_US: u64 = 30_000_000;

/// The id of the partitions of this phase.
const CUT: u16 = u16::MAX;

/// What the phase has to know of the whole run.
#[derive(Debug, Default)]
pub(super) struct History {
    branches: Branches,
    has_begun: bool,
    /// The peers that each process, by node and life, was linked to before it had any block.
    early_links: BTreeSet<((usize, u32), PeerId)>,
}

/// The state of the script.
struct Rollback<'a> {
    world: &'a mut World,
    rng: Rng,
    /// The validator that plays, and whose branch counts. It is never removed.
    host: usize,
    backups: Vec<Backup>,
}

/// Runs the phase, if the configuration has its script and the network is small. Hostile players leave
/// first.
pub(super) fn run(world: &mut World) -> Result<(), Violation> {
    let validators = world.checks.validating();
    let balance = |node: &usize| {
        Some(world.node(*node)?.state().account(&world.address(*node).peer)?.balance)
    };
    let is_suitable = world.run_config.has_script(Script::Rollback)
        && validators.len() <= MAX_VALIDATORS
        && validators.iter().all(|node| !world.roles.faulty().contains(node))
        && world.excluded.is_empty()
        && world.places.iter().all(|node| !node.gone);
    let Some(host) = validators.iter().copied().max_by_key(balance).filter(|_| is_suitable) else {
        return Ok(());
    };
    for node in world.roles.byzantine.clone() {
        world.stop(node);
        world.places[node].gone = true;
    }
    world.history.has_begun = true;
    world.checks.end();
    let rng = root(world.run_config.seed).fork("rollback");
    let mut script = Rollback { world, rng, host, backups: Vec::new() };
    script.pass_time(NEXT_DAY_MS);
    (0..2 + script.rng.below(2)).try_for_each(|_| script.night())
}

impl Rollback<'_> {
    /// Plays, takes backups on the way, and goes back to one of this night or an earlier one.
    fn night(&mut self) -> Result<(), Violation> {
        self.roll(1)?;
        self.pause(200_000)?;
        self.backups.push(Backup::take(self.world, self.host));
        if self.rng.below(2) == 0 {
            self.restart_validators()?;
        }
        // These fall behind, on the part of the chain that is kept or on that which is lost.
        self.stop_some_players();
        self.roll(2)?;
        if self.rng.below(3) == 0 {
            self.change_validators()?;
        }
        self.backups.push(Backup::take(self.world, self.host));
        self.stop_some_players();
        self.roll(1)?;
        self.go_back()?;
        self.welcome_newcomer()?;
        self.settle()?;
        self.accuse()?;
        self.roll(1)?;
        let (world, host) = (&*self.world, self.host());
        let oracle = world.checks.oracle().renewed(&world.genesis);
        let verdict = world.history.branches.check_state(oracle, host.header(), host.state());
        verdict.map_err(|(check, message)| world.failure(check, Some(self.host), message))
    }

    /// Replaces the disks of all validators of a backup, or of one. Requires that play resumes.
    fn go_back(&mut self) -> Result<(), Violation> {
        // On different branches, one epoch may have different validators. No node can tell that
        // from a forgery.
        self.backups.retain(|backup| {
            self.world.node(self.host).is_some_and(|it| backup.shares_epoch_with(it))
        });
        let backup = self.backups[self.rng.below(self.backups.len() as u64) as usize].clone();
        let is_on_chain = self.is_on_chain(backup.tip());
        let mut nodes: Vec<usize> = backup.validators().collect();
        if is_on_chain && nodes.len() > 1 && self.rng.below(3) == 0 {
            nodes = vec![nodes[self.rng.below(nodes.len() as u64) as usize]];
            self.world.count("one of several validators went back in time");
        } else if nodes.len() > 1 {
            self.world.count("all validators went back in time");
        }
        if !is_on_chain {
            self.world.count("validator returned to an abandoned branch");
        }
        let method = if self.rng.below(2) == 0 { Method::Restore } else { Method::Copy };
        let is_alone = self.validators() == [self.host];
        let players = self.players();
        nodes.iter().for_each(|node| self.world.stop(*node));
        self.pause(2_000_000)?;
        self.pass_time(RESTORE_MS);

        let friends = players.iter().filter_map(|node| self.world.node(*node));
        let newest = friends.map(Node::header).max_by_key(|header| header.height).map(Header::hash);
        self.cut(CUT, &nodes, &players);
        for node in nodes {
            backup.put_back(self.world, node, method);
            self.world.start(node);
        }
        let redial_us = self.rng.below(if method == Method::Restore { REDIAL_US } else { 100_000 });
        self.world.run_for(redial_us)?;
        // A friend may also be away until play has resumed.
        let is_late = self.rng.below(3) == 0;
        if !is_late {
            self.world.heal(CUT);
            self.pause(300_000)?;
        }
        self.roll(3)?;
        self.world.heal(CUT);
        let must_recover = is_alone && is_on_chain && method == Method::Restore && !is_late;
        if newest.is_some_and(|block| must_recover && !self.is_on_chain(block)) {
            let message = "the restore has lost blocks that a running node had".to_owned();
            return Err(self.world.failure(Check::Durability, Some(self.host), message));
        }
        if self.host().recovered_blocks().next().is_some() {
            self.world.count("lost blocks fetched");
        }
        Ok(())
    }

    /// Requires that a new node that is linked to the only validator is not led onto a lost branch by
    /// a node that has not heard of the restore.
    fn welcome_newcomer(&mut self) -> Result<(), Violation> {
        let (host, players) = (self.host, self.players());
        let is_unaware = |node: &usize| {
            let it = &self.world.places[*node];
            let tip = copy::last_block(&it.disk).filter(|_| it.process.is_none());
            tip.is_some_and(|block| !self.is_on_chain(block))
        };
        let Some(unaware) = players.iter().copied().find(is_unaware) else { return Ok(()) };
        let knows_both = |node: &usize| {
            let is_linked =
                |other: usize| self.world.links.contains(&(other.min(*node), other.max(*node)));
            *node != unaware && is_linked(host) && is_linked(unaware)
        };
        let newcomer = players.iter().copied().find(knows_both);
        let Some(newcomer) = newcomer.filter(|_| self.validators() == [host]) else {
            return Ok(());
        };
        let others: Vec<_> =
            (0..self.world.places.len()).filter(|it| *it != unaware && *it != newcomer).collect();
        self.cut(CUT, &[unaware], &others);
        self.world.start(unaware);
        // The link to the host comes up second, but before any block arrives.
        self.cut(CUT - 1, &[newcomer], &[host]);
        self.reset(newcomer);
        self.world.run_for(self.world.run_config.link.latency.typical())?;
        self.world.heal(CUT - 1);
        self.wait(|script| {
            script.lacks_branch(newcomer).filter(|_| script.halt_cause(newcomer).is_none())
        })?;
        let process = (newcomer, self.world.places[newcomer].life);
        let knew_host =
            self.world.history.early_links.contains(&(process, self.world.address(host).peer));
        if knew_host && self.halt_cause(newcomer).is_some() {
            let message =
                "a new node that was linked to the host has followed a lost branch".to_owned();
            return Err(self.world.failure(Check::Halted, Some(newcomer), message));
        }
        if knew_host {
            self.world.count("newcomer met a lost branch");
        }
        self.world.heal(CUT);
        Ok(())
    }

    /// Starts all nodes, and requires that each ends on the host's branch, if need be after it has said
    /// that the game was restored.
    fn settle(&mut self) -> Result<(), Violation> {
        let nodes = 0..self.world.run_config.member_count();
        nodes.clone().for_each(|node| self.world.start(node));
        let mut failure = None;
        let result = self.wait(|script| {
            failure = script.reset_halted(nodes.clone()).err();
            nodes.clone().find_map(|node| script.lacks_branch(node)).filter(|_| failure.is_none())
        });
        failure.map_or(result, Err)
    }

    /// Follows the advice of several validators: resets one that has halted, and overrides the lost
    /// journal of one that does not vote. A sole validator must need neither.
    fn advise_validators(&mut self) -> Result<(), Violation> {
        let validators = self.validators();
        for node in validators.iter().copied().filter(|_| validators.len() > 1) {
            self.reset_halted(node..node + 1)?;
            if self.status(node).is_some_and(|it| it.abstains.is_some()) {
                self.world.count("operator overrode a lost journal");
                self.world.crash(node, 1_000, 0);
                self.world.places[node].overrides = true;
                self.world.start(node);
            }
        }
        Ok(())
    }

    /// Resets the nodes that have halted, and checks that they had the reason that they give.
    fn reset_halted(&mut self, nodes: Range<usize>) -> Result<(), Violation> {
        for node in nodes {
            let Some(Status { halted: Some(reason), block, .. }) = self.status(node) else {
                continue;
            };
            let is_lost = !self.is_on_chain(block) || self.epoch(node) > self.epoch(self.host);
            if self.halt_cause(node) != Some(HaltCause::GameRestored) || !is_lost {
                let branch = if is_lost { "a lost" } else { "the host's" };
                let message = format!("it has halted on {branch} branch: {reason}");
                return Err(self.world.failure(Check::Halted, Some(node), message));
            }
            self.world.count(match self.world.run_config.node_kind(node) {
                NodeKind::Light => "light node was told of a restore",
                NodeKind::Full | NodeKind::Relay => "full node was told of a restore",
            });
            self.reset(node);
        }
        Ok(())
    }

    /// Describes a node that has not reached the host's branch above its last jump.
    fn lacks_branch(&self, node: usize) -> Option<String> {
        let Status { block, height, view, halted, waiting_for, .. } = self.status(node)?;
        let tip = self.host().header();
        let is_there = self.is_on_chain(block) && height.0 + 2 >= tip.height.0 && halted.is_none();
        (!is_there).then(|| {
            format!(
                "node {node} is at height {height} and view {view}, but the host at {} and {}: \
                 {waiting_for}",
                tip.height, tip.view
            )
        })
    }

    /// Crashes and restarts some validators, with their disks intact.
    fn restart_validators(&mut self) -> Result<(), Violation> {
        let mut nodes = self.validators();
        nodes.truncate(1 + self.rng.below(nodes.len() as u64 + 1) as usize);
        for node in &nodes {
            self.world.crash(*node, self.rng.below(1_001) as u32, 0);
        }
        self.pause(500_000)?;
        nodes.into_iter().for_each(|node| self.world.start(node));
        Ok(())
    }

    fn stop_some_players(&mut self) {
        for node in self.players() {
            if self.rng.below(3) == 0 {
                self.world.crash(node, 1_000, 0);
            }
        }
    }

    /// Starts a player's node without its chain, as `bitcraps store reset` does.
    fn reset(&mut self, node: usize) {
        let keys = self.world.places[node].keys.clone();
        self.world.wipe(node);
        self.world.places[node].keys = keys;
        self.world.start(node);
    }

    /// Advances all wall clocks, which is cheaper than simulating that time.
    fn pass_time(&mut self, ms: i64) {
        (0..self.world.places.len()).for_each(|node| self.world.jump_wall_clock(node, ms));
    }

    /// Runs for a random time below `most_us`.
    fn pause(&mut self, most_us: u64) -> Result<(), Violation> {
        self.world.run_for(self.rng.below(most_us))
    }

    fn cut(&mut self, id: u16, left: &[usize], right: &[usize]) {
        let [left, right] = [left, right].map(|side| side.iter().map(|it| *it as u16).collect());
        self.world.cut(id, Cut { left, right, one_way: false, breaks: true });
    }

    /// Runs until `missing` returns `None`, and fails with its last result if that takes too long.
    fn wait(
        &mut self,
        mut missing: impl FnMut(&mut Self) -> Option<String>,
    ) -> Result<(), Violation> {
        let all: BTreeSet<usize> = (0..self.world.places.len()).collect();
        let mut deadline = Deadline::new(self.world, &all, WAIT_US);
        while let Some(what) = missing(self) {
            self.advise_validators()?;
            if deadline.advance(self.world, &all)? {
                let message =
                    format!("after {} ms, {what}", deadline.elapsed_us(self.world) / 1_000);
                return Err(self.world.failure(Check::Liveness, None, message));
            }
        }
        Ok(())
    }

    fn host(&self) -> &Node {
        self.world.node(self.host).expect("the host is stopped only between the steps")
    }

    /// Returns the validators of the host's epoch.
    fn validators(&self) -> Vec<usize> {
        copy::validators_of(self.world, self.host())
    }

    /// Returns the other honest members.
    fn players(&self) -> Vec<usize> {
        let validators = self.validators();
        let is_player = |node: &usize| !validators.contains(node) && !self.world.places[*node].gone;
        (0..self.world.run_config.member_count()).filter(is_player).collect()
    }

    fn is_on_chain(&self, block: BlockHash) -> bool {
        self.world.history.branches.contains(self.host().header().hash(), block)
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

impl World {
    /// Whether validators may have gone back in time, so that the ordinary checks have ended.
    pub(super) const fn has_branches(&self) -> bool {
        self.history.has_begun
    }

    /// Adds a final block that a node writes to the history.
    pub(super) fn note_record(&mut self, node: usize, record: &Record) {
        if matches!(record.label, Label::Block(_))
            && self.run_config.has_script(Script::Rollback)
            && let Ok(Entry::Decided(decided)) = Entry::from_bytes(&record.bytes)
            && let Err((check, message)) = self.history.branches.add(decided)
        {
            self.violate(check, node, message);
        }
    }

    /// Checks a notice of this phase, in which all nodes are honest.
    pub(super) fn note_on_branch(&mut self, index: usize, notice: &Notice) {
        if let Notice::PeerUp { peer, .. } = notice {
            let it = &self.places[index];
            let view =
                self.node(index).map(|node| (node.validators().1.epoch.0, node.current_view().0));
            if it.height.0 == 0 && view.is_none_or(|view| view == (0, 1)) {
                self.history.early_links.insert(((index, it.life), *peer));
            }
        }
        if let Notice::Misbehaved { peer, fault, .. } = notice {
            let culprit = peer.and_then(|peer| self.node_of_peer(&peer));
            self.violate(
                Check::Blame,
                index,
                format!("honest node {culprit:?} is blamed for {fault:?}"),
            );
        }
    }
}
