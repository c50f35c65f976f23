//! Checks what honest validators keep out of the chain although it is valid: early rolls under a dice
//! key that lacks attestations, and other players' tables in the reserved slots. Hostile validators
//! ignore both policies.

use bitcraps_protocol::block::{Header, Height, ValidatorIndex};
use bitcraps_protocol::chain::{PendingRoll, State, TableId};
use bitcraps_protocol::cluster::START_UNIX_MS;
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::time::BlockTime;

use super::World;
use super::deadline::Deadline;
use super::decision::TimedFault;
use super::process::Process;
use super::steps::WALL_CLOCK_MICROS;
use crate::checks::{Check, Violation};
use crate::config::Scaled;

/// The table slots that are not reserved, with `few-table-slots`.
const UNRESERVED_TABLES: usize = 1;

/// The largest error of a wall clock that has not jumped.
const CLOCK_ERROR_MS: u64 = 100;

/// The age of the newest dice key, and the validators' knowledge of it.
#[derive(Debug, Default)]
pub(super) struct KeyAge {
    /// The newest header that was checked.
    header: Option<Header>,
    /// The time of a block before the one that put the key in force.
    since: BlockTime,
    /// The height of that block.
    since_height: Height,
    /// The most by which a block's time was ahead of true time.
    lead_ms: u64,
    /// An upper bound for the height of each node's newest snapshot that replaced blocks.
    snapshots: SortedMap<usize, Height>,
    /// Whether the first roll under the key was checked.
    has_rolled: bool,
    /// The time of each validator's last checked block: by now, and before the key.
    led: SortedMap<PeerId, BlockTime>,
    led_before: SortedMap<PeerId, BlockTime>,
    /// Since when each process, by node and life, has been linked to a peer.
    links: SortedMap<(usize, u32, PeerId), BlockTime>,
}

impl KeyAge {
    /// Notes that a node continues from a snapshot of this height or a lower one.
    pub(super) fn note_snapshot(&mut self, node: usize, height: Height) {
        let newest = self.snapshots.entry(node).or_default();
        *newest = height.max(*newest);
    }
}

/// The last state whose table slots were checked.
#[derive(Debug, Default)]
pub(super) struct TableSlots {
    next_table: Option<TableId>,
    /// The hosts that could use the reserve.
    hosts: SortedSet<PeerId>,
}

impl World {
    /// Checks the final state of a sound node, if no other has reached it yet.
    pub(super) fn check_policies(&mut self, index: usize) {
        let Some(node) = self.cluster.nodes[index].process.as_ref().and_then(Process::node) else {
            return;
        };
        let header = *node.header();
        self.checks.unattended.observe(&header, node.state());
        let before = self.key_age.header;
        if before.is_some_and(|it| header.height <= it.height) {
            return;
        }
        if before.is_none_or(|it| it.commitments.dice_key != header.commitments.dice_key) {
            self.key_age.since = before.map(|it| it.time).unwrap_or_default();
            self.key_age.since_height = before.map(|it| it.height).unwrap_or_default();
            self.key_age.has_rolled = false;
            self.key_age.led_before = self.key_age.led.clone();
        }
        let validators = self.node(index).map(|node| node.validators());
        let validators = validators.filter(|(_, context)| context.epoch == header.epoch);
        let leader = validators.and_then(|(set, _)| set.peer(set.leader(header.view)));
        self.key_age.led.extend(leader.map(|peer| (peer, header.time)));
        self.key_age.header = Some(header);
        let lead_ms = header.time.0.saturating_sub(self.true_ms());
        self.key_age.lead_ms = self.key_age.lead_ms.max(lead_ms);
        self.check_key_wait(index);
        let is_next = header.height == before.map(|it| it.height).unwrap_or_default().next();
        let leader = leader.and_then(|peer| self.node_of_peer(&peer));
        self.check_table_slots(index, leader.filter(|_| is_next));
    }

    const fn true_ms(&self) -> u64 {
        START_UNIX_MS + self.cluster.now.as_micros() / 1_000
    }

    /// Whether a validator must refuse early rolls under the newest key. F6 exempts one whose clock is
    /// fast, or that has started from a later snapshot than the key.
    fn enforces_key_wait(&self, node: usize) -> bool {
        let mut past = self.timed.iter().filter(|(at, _)| *at <= self.now.as_micros());
        let is_fast = past.any(|(_, it)| {
            matches!(it, TimedFault::Jump { node: at, by_ms: 1.. } if usize::from(*at) == node)
        });
        let knows_key = self.key_age.snapshots.get(&node) <= Some(&self.key_age.since_height);
        self.is_sound(node) && knows_key && !is_fast
    }

    /// Notes that a node has gained or lost a peer.
    pub(super) fn note_peer(&mut self, node: usize, peer: PeerId, is_up: bool) {
        let link = (node, self.nodes[node].life, peer);
        if is_up {
            let latest = self.true_ms() + CLOCK_ERROR_MS;
            self.key_age.links.insert(link, BlockTime(latest));
        } else {
            self.key_age.links.remove(&link);
        }
    }

    /// The earliest time from which a quorum may count its wait for the key in `state` (F6): the last
    /// block of a validator without an attestation, or the key if that validator is still linked.
    fn key_wait_start(&self, state: &State) -> Option<BlockTime> {
        let KeyAge { since, led_before, links, lead_ms, .. } = &self.key_age;
        let key = state.generation()?;
        let voters = key.members.iter().filter_map(|member| self.node_of_peer(&member.peer));
        let voters: Vec<usize> = voters
            .filter(|node| self.enforces_key_wait(*node) && self.node(*node).is_some())
            .collect();
        let last_seen = |peer: PeerId| {
            let is_linked = |node: &&usize| {
                links
                    .get(&(**node, self.nodes[**node].life, peer))
                    .is_some_and(|at| at.plus_millis(*lead_ms) < *since)
            };
            let others = key.members.len() - voters.iter().filter(is_linked).count();
            // In a private network, a link counts only after a proof that is not visible here.
            if others < crate::oracle::quorum(key.members.len()) && !self.run_config.private {
                return *since;
            }
            led_before.get(&peer).copied().unwrap_or(BlockTime(START_UNIX_MS)).min(*since)
        };
        let members = (0..).map(ValidatorIndex).zip(key.members.iter());
        let missing = members.filter(|(index, _)| !key.attested.contains(index));
        missing.map(|(_, member)| last_seen(member.peer)).max()
    }

    fn check_key_wait(&mut self, node: usize) {
        let has_rolls = self.node(node).map(|node| node.state()).is_some_and(has_unconfirmed_rolls);
        if !has_rolls || std::mem::replace(&mut self.key_age.has_rolled, true) {
            return;
        }
        let Some(key) = self.node(node).and_then(|it| it.state().generation()) else { return };
        let voters = key.members.iter().filter_map(|member| self.node_of_peer(&member.peer));
        let exempt = voters.filter(|voter| !self.enforces_key_wait(*voter)).count();
        if exempt >= crate::oracle::quorum(key.members.len()) {
            return self.count("check of the wait for attestations skipped");
        }
        self.count("roll under an unconfirmed key");
        // A clock that is behind the blocks continues from their time.
        let now = self.true_ms() + self.key_age.lead_ms.max(CLOCK_ERROR_MS);
        // Between two readings of the wall clock, nodes follow their drifting monotonic clocks.
        let drift_us = self.now.as_micros().min(WALL_CLOCK_MICROS)
            * u64::from(self.run_config.faults.drift_ppm)
            / 1_000_000;
        let start = self.node(node).and_then(|node| self.key_wait_start(node.state()));
        let age_ms = (now + drift_us.div_ceil(1_000)).saturating_sub(start.unwrap_or_default().0);
        // Voters wait for five sixths of the time.
        if age_ms < key_wait_us(self) / 1_000 * 5 / 6 {
            let message =
                format!("a roll is final under an unconfirmed key after a wait of {age_ms} ms");
            self.violate(Check::Dice, node, message);
        }
    }

    /// Checks the new tables in a node's state. `leader`, if known, has proposed them all.
    fn check_table_slots(&mut self, node: usize, leader: Option<usize>) {
        let process = self.cluster.nodes[node].process.as_ref().and_then(Process::node);
        let Some(state) = process
            .map(|node| node.state())
            .filter(|_| self.run_config.is_scaled(Scaled::TableSlots))
        else {
            return;
        };
        let cards =
            state.reconfiguration().map_or(&self.genesis.validators[..], |it| &it.cards[..]);
        let validators: Vec<PeerId> = cards.iter().map(|it| it.address.peer).collect();
        let games = state.games().filter(|(_, game)| {
            validators.iter().filter_map(|it| game.members.get(it)).any(|it| it.net.overall != 0)
        });
        let hosts = games.map(|(host, _)| host).collect();
        let slots = TableSlots { next_table: Some(state.meta().next_table), hosts };
        let before = std::mem::replace(&mut self.table_slots, slots);
        let owners: SortedMap<_, _> = state.tables().map(|(id, entry)| (id, entry.owner)).collect();
        // Older tables that are still open were open when a new one took its slot.
        let reserved = owners.into_iter().skip(UNRESERVED_TABLES);
        for (table, owner) in reserved.filter(|(id, _)| Some(*id) >= before.next_table) {
            let is_host = before.hosts.contains(&owner) || self.table_slots.hosts.contains(&owner);
            if is_host || validators.contains(&owner) {
                self.count("reserved table slot used");
            } else if let Some(leader) = leader.filter(|it| !self.roles.byzantine.contains(it)) {
                self.violate(
                    Check::Bounds,
                    leader,
                    format!("it gives a reserved slot to a player's table {}", table.0),
                );
            } else {
                self.count("check of a table slot skipped");
            }
        }
    }
}

/// Requires that the dice stop waiting for attestations in time.
pub(super) fn require_end_of_key_wait(
    world: &mut World,
    core: &SortedSet<usize>,
) -> Result<(), Violation> {
    // A clock that is behind agreed time runs up to a sixth slower.
    Deadline::new(world, core, key_wait_us(world) * 6 / 5).wait(world, core, |world| {
        let waits =
            |node: &&usize| world.node(**node).is_some_and(|node| node.awaits_attestations());
        core.iter().find(waits).map(|node| format!("node {node} still waits for attestations"))
    })
}

/// How long leaders wait for the attestations of a new dice key, in microseconds.
pub(super) fn key_wait_us(world: &World) -> u64 {
    if world.run_config.is_scaled(Scaled::KeyWait) { 1_500_000 } else { 60_000_000 }
}

/// Whether a roll is pending under the current key, although that lacks an attestation.
fn has_unconfirmed_rolls(state: &State) -> bool {
    state.generation().filter(|key| key.attested.len() < key.members.len()).is_some_and(|key| {
        let is_under_key =
            |it: &PendingRoll| (it.epoch, it.key_version) == (key.epoch, key.version);
        state.meta().pending.iter().any(is_under_key)
    })
}
