//! Checks what honest validators keep out of the chain although it is valid: early rolls under a dice
//! key that lacks attestations, and other players' tables in the reserved slots. Hostile validators
//! ignore both policies.

use std::collections::{BTreeMap, BTreeSet};

use bitcraps_protocol::block::{Header, ValidatorIndex};
use bitcraps_protocol::chain::{PendingRoll, State};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::time::BlockTime;

use super::World;
use super::clock::START_UNIX_MS;
use super::deadline::Deadline;
use super::decision::TimedFault;
use super::steps::WALL_CLOCK_MICROS;
use crate::checks::{Check, Violation};
use crate::config::Scaled;

/// The table slots that are not reserved, with `few-table-slots`.
const UNRESERVED_TABLES: usize = 1;

/// The largest error of a wall clock that has not jumped.
const CLOCK_ERROR_MS: u64 = 100;

/// What is known about the age of the newest dice key.
#[derive(Debug, Default)]
pub(super) struct KeyAge {
    /// The newest header that was checked.
    header: Option<Header>,
    /// The time of a block before the one that put the key in force.
    since: BlockTime,
    /// Whether the first roll under the key was checked.
    has_rolled: bool,
    /// The time of each validator's last checked block: by now, and before the key.
    led: BTreeMap<PeerId, BlockTime>,
    led_before: BTreeMap<PeerId, BlockTime>,
    /// Since when each process, by node and life, has been linked to a peer.
    links: BTreeMap<(usize, u32, PeerId), BlockTime>,
}

impl World {
    /// Checks the final state of a sound node, if no other has reached it yet.
    pub(super) fn check_policies(&mut self, index: usize) {
        let Some(header) = self.node(index).map(|node| *node.header()) else { return };
        let before = self.key_age.header;
        if before.is_some_and(|it| header.height <= it.height) {
            return;
        }
        if before.is_none_or(|it| it.commitments.dice_key != header.commitments.dice_key) {
            self.key_age.since = before.map(|it| it.time).unwrap_or_default();
            self.key_age.has_rolled = false;
            self.key_age.led_before = self.key_age.led.clone();
        }
        let validators = self.node(index).map(Node::validators);
        let validators = validators.filter(|(_, context)| context.epoch == header.epoch);
        let leader = validators.and_then(|(set, _)| set.peer(set.leader(header.view)));
        self.key_age.led.extend(leader.map(|peer| (peer, header.time)));
        self.key_age.header = Some(header);
        self.check_key_wait(index);
        self.check_table_slots(index);
    }

    /// Notes that a node has gained or lost a peer.
    pub(super) fn note_peer(&mut self, node: usize, peer: PeerId, is_up: bool) {
        let link = (node, self.places[node].life, peer);
        if is_up {
            let latest = START_UNIX_MS + self.now.as_micros() / 1_000 + CLOCK_ERROR_MS;
            self.key_age.links.insert(link, BlockTime(latest));
        } else {
            self.key_age.links.remove(&link);
        }
    }

    /// The earliest time from which a quorum may count its wait for the key in `state` (F6): the last
    /// block of a validator without an attestation, or the key if that validator is still linked.
    fn key_wait_start(&self, state: &State) -> Option<BlockTime> {
        let KeyAge { since, led_before, links, .. } = &self.key_age;
        let key = state.generation()?;
        let voters = key.members.iter().filter_map(|member| self.node_of_peer(&member.peer));
        let voters: Vec<usize> =
            voters.filter(|node| self.is_sound(*node) && self.node(*node).is_some()).collect();
        let last_seen = |peer: PeerId| {
            let is_linked = |node: &&usize| {
                links.get(&(**node, self.places[**node].life, peer)).is_some_and(|at| at < since)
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
        let has_rolls = self.node(node).map(Node::state).is_some_and(has_unconfirmed_rolls);
        if !has_rolls || std::mem::replace(&mut self.key_age.has_rolled, true) {
            return;
        }
        // A validator whose clock has jumped, or which began with a snapshot, may vote earlier.
        let has_jumps = self.timed.iter().any(|(_, it)| matches!(it, TimedFault::Jump { .. }));
        if has_jumps || self.run_config.snapshot_blocks > 0 {
            return;
        }
        self.count("roll under an unconfirmed key");
        let now = self.places.iter().map(|it| it.clock.unix_ms(self.now)).max().unwrap_or(0);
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

    fn check_table_slots(&mut self, node: usize) {
        // Hostile leaders ignore the reserve, and former validators keep their tables.
        let applies = self.run_config.is_scaled(Scaled::TableSlots)
            && self.run_config.byzantine + self.run_config.changes == 0;
        let Some(state) = self.node(node).map(Node::state).filter(|_| applies) else { return };
        let validators = &self.genesis.validators;
        let is_unprivileged = |owner| {
            validators.iter().all(|it| it.address.peer != owner) && state.game(&owner).is_none()
        };
        let count = state.tables().filter(|(_, entry)| is_unprivileged(entry.owner)).count();
        if count > UNRESERVED_TABLES {
            self.violate(
                Check::Bounds,
                node,
                format!("players own {count} tables, in reserved slots"),
            );
        } else if state.tables().count() > UNRESERVED_TABLES {
            self.count("reserved table slot used");
        }
    }
}

/// Requires that the dice stop waiting for attestations in time.
pub(super) fn require_end_of_key_wait(
    world: &mut World,
    core: &BTreeSet<usize>,
) -> Result<(), Violation> {
    // A clock that is behind agreed time runs up to a sixth slower.
    Deadline::new(world, core, key_wait_us(world) * 6 / 5).wait(world, core, |world| {
        let waits = |node: &&usize| world.node(**node).is_some_and(Node::awaits_attestations);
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
