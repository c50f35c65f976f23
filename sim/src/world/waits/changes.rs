//! The waits for dice keys, validator changes and newcomers.

use std::time::Duration;

use bitcraps_protocol::chain::{Operation, rules};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::identity::Epoch;
use bitcraps_protocol::time::Time;

use super::bound::{
    BATCH, BRISK, Bound, GOSSIP_REPAIR, HANDSHAKE, KEY_STAGE, KEY_STEP, KEY_WAIT, timer,
};
use super::play::Seat;
use super::{Calm, HOST, Outcome, full_nodes, host};
use crate::owners::empty_change;
use crate::world::World;

/// The blocks for which a stage of key generation waits for a silent member, besides one per member.
const STAGE_BLOCKS: u32 = 32;

/// The same under rules 5: three for its timer, and the views that the silent member leads.
const TIMED_STAGE_BLOCKS: u32 = 5;

/// The final blocks in one response, at the size that they have in a calm run.
const FETCHED_BLOCKS: u64 = 32;

/// The parts of the state of a calm run. One round trip fetches two.
const SNAPSHOT_PARTS: u32 = 96;

/// For how long the validator of the script `absent-validator` is down before the change.
const ABSENCE: Duration = Duration::from_secs(600);

impl Calm<'_> {
    /// A new network ends epoch 0 and generates its dice key.
    pub(super) fn first_key(&mut self) -> Outcome {
        let mut bound = self.key_bound();
        if self.validators().len() > 1 {
            // The first proposal precedes the links, so it is only announced.
            bound = bound.messages(HANDSHAKE + 2).and(GOSSIP_REPAIR);
        }
        if self.down() > 0 {
            // Once in each of the two epochs.
            bound = self.with_first_timeouts(self.with_first_timeouts(bound));
            bound = bound.blocks(self.deadline_blocks()).times(self.stage_timers(), KEY_STAGE);
        }
        self.expect("wait for the first dice key", HOST, &bound, |world| {
            host(world).state().meta().dice_key.is_some()
        })?;
        self.pause(3_000..4_000)
    }

    /// A key generation in which nobody is silent, with the end of an epoch.
    fn key_bound(&self) -> Bound {
        let count = self.validators().len() as u32;
        let bound = self.bound().blocks(6).times(4 + 2 * count, KEY_STEP);
        if count > 1 { bound.blocks(2).messages(2).times(2, BATCH) } else { bound }
    }

    /// The blocks by which a silent member prolongs a key generation.
    fn deadline_blocks(&self) -> u32 {
        match self.stage_timers() {
            0 => 2 * (STAGE_BLOCKS + self.validators().len() as u32),
            timers => timers * TIMED_STAGE_BLOCKS,
        }
    }

    /// The timers by which a silent member prolongs a key generation.
    fn stage_timers(&self) -> u32 {
        2 * u32::from(self.world.run_config.final_rules() >= rules::TIMED_STAGES)
    }

    /// The validators replace themselves three times, and play goes on at once.
    pub(super) fn changes(&mut self, seat: Seat) -> Outcome {
        for _ in 0..3 {
            let epoch = self.request_change()?;
            // A node that is still checking the old epoch's signatures drops the new epoch's first
            // block. It then exchanges statuses, and fetches that block.
            let catch_up = 4 * u32::from(self.world.run_config.offloading);
            let bound = self.key_bound().blocks(4).messages(2 + catch_up);
            self.expect("wait for a validator change", HOST, &bound, |it| has_left(it, epoch))?;
            let bound = self.round_bound(HOST).and(BATCH);
            self.round("wait for a roll around a validator change", seat, &bound)?;
            self.rest()?;
        }
        Ok(())
    }

    /// Proposes and approves a change that keeps all validators. Returns the epoch that it ends.
    fn request_change(&mut self) -> Outcome<Epoch> {
        let epoch = host(self.world).state().meta().epoch;
        let proposal = Operation::Propose { change: empty_change().into() };
        if self.validators().len() == 1 {
            self.world.submit(HOST, Command::Operate(proposal));
            return Ok(epoch);
        }
        self.prepare(HOST, proposal)?;
        let proposer = self.world.address(HOST).peer;
        for node in self.victims() {
            let approval = Operation::Approve { proposer, change: empty_change().hash() };
            self.world.submit(node, Command::Operate(approval));
        }
        Ok(epoch)
    }

    /// A full and a light node start without any block, several epochs behind.
    pub(super) fn newcomers(&mut self) -> Outcome {
        let height = self.world.nodes[HOST].height;
        let epochs = host(self.world).state().meta().epoch.0 as u32;
        let linked = self.bound().messages(HANDSHAKE);
        let batches = height.0.div_ceil(FETCHED_BLOCKS) as u32;
        let full = linked.clone().messages(6 * epochs + 2 * batches);
        let (name, full) = match self.world.run_config.snapshot_blocks {
            0 => ("wait for a newcomer's blocks", full),
            _ => ("wait for a newcomer's snapshot", full.messages(SNAPSHOT_PARTS)),
        };
        let light = linked.messages(2 * epochs + 4);
        for (name, node, bound) in
            [(name, self.friend, full), ("wait for a light newcomer", self.guest, light)]
        {
            self.world.wipe(node);
            self.world.start(node);
            self.expect(name, node, &bound, |world| world.nodes[node].height >= height)?;
        }
        Ok(())
    }

    /// The script `absent-validator`: one validator is down, from the start or from the first rolls
    /// on. The validators change during play: ten minutes later or, in a quarter of the runs, so soon
    /// that the dice wait for the rest of its minute.
    pub(super) fn absent_validator(&mut self) -> Outcome {
        let absent = self.victims()[0];
        let is_new = self.rng.below(2) == 0;
        let is_recent = !is_new && self.rng.below(2) == 0;
        if is_new {
            self.crash(absent);
        }
        self.first_key()?;
        let seat = self.sit(HOST)?;
        if is_new {
            let bound = self.with_first_timeouts(self.round_bound(HOST).and(KEY_WAIT));
            // The minute begins with its first missed turn, and no view passes while a timer runs.
            let bound = bound.times(self.stage_timers(), KEY_STAGE);
            let poll = seat.play_round(self.world);
            self.expect_since(Time::ZERO, "wait for an unconfirmed key", HOST, &bound, poll)?;
        } else {
            self.leader_crash(seat, absent)?;
        }
        let minute_ends = self.world.now + KEY_WAIT.1;
        self.world.run_until(self.world.now + if is_recent { KEY_WAIT.1 / 2 } else { ABSENCE })?;

        let epoch = self.request_change()?;
        let start = self.world.now;
        let blocks = self.deadline_blocks();
        let change = self.with_first_timeouts(self.key_bound().blocks(blocks).times(blocks, BRISK));
        let change = change.times(self.stage_timers(), KEY_STAGE);
        while !is_recent && !has_left(self.world, epoch) && self.world.now < start + change.total()
        {
            self.round_near_change(seat, minute_ends)?;
            self.pause(0..1_000)?;
        }
        self.expect_since(start, "wait for a change without a validator", HOST, &change, |it| {
            has_left(it, epoch)
        })?;
        (0..4).try_for_each(|_| self.round_near_change(seat, minute_ends))
    }

    fn round_near_change(&mut self, seat: Seat, minute_ends: Time) -> Outcome {
        let rest_ms = minute_ends.since(self.world.now).as_millis() as u64;
        let rest = timer("rest of the wait for attestations", rest_ms);
        let bound = self.round_bound(HOST).blocks(3).times(u32::from(rest_ms > 0), rest);
        let bound = self.with_first_timeouts(bound);
        self.round("wait for a roll around a validator change", seat, &bound)
    }
}

fn has_left(world: &World, epoch: Epoch) -> bool {
    full_nodes(world).all(|node| node.state().meta().epoch > epoch)
}
