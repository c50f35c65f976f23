//! The waits after restarts, partitions and outages.

use std::time::Duration;

use bitcraps_protocol::craps::Rules;
use bitcraps_protocol::event::Command;

use super::bound::{
    BLOCK_REQUEST, Bound, DOUBT, FIRST_TIMEOUT, GOSSIP_REPAIR, HANDSHAKE, OFFER, QUIET, SURVEY,
    VOTE_RETRY, timer,
};
use super::play::Seat;
use super::{Calm, HOST, Outcome};
use crate::network::Cut;
use crate::plan::shuffle;

/// The id of the scripts' partitions.
const CUT: u16 = 0;

/// The time without a quorum in the script `outage`.
const OUTAGE: Duration = Duration::from_secs(120);

/// The blocks for which the first transaction of a process waits for those of the previous one.
const NONCE_GAP_BLOCKS: u32 = 4;

/// Enough rounds for the view timeout to adapt to the network, and for every validator to lead.
pub(super) const ADAPTING_ROUNDS: u64 = 8;

impl Calm<'_> {
    /// A player bets while it is cut off, together with half of the validators.
    pub(super) fn partition(&mut self, seat: Seat) -> Outcome {
        let player = seat.player;
        let count = self.validators().len();
        let side: Vec<usize> = (count.div_ceil(2)..count).chain([player]).collect();
        self.cut_off(&side, true);
        self.world.submit(player, Command::Operate(seat.bet(self.world)));
        // A light node gives a command up after 20 s.
        self.pause(1_000..if player == self.friend { 60_000 } else { 15_000 })?;
        self.world.heal(CUT);
        let mut bound = self.command_bound(player).messages(HANDSHAKE);
        if count > 1 {
            bound = bound.and(VOTE_RETRY).timeouts(2);
        }
        if count > 1 || player == self.friend {
            bound = bound.and(OFFER).and(GOSSIP_REPAIR).messages(2);
        }
        self.expect("wait for a block after a partition", player, &bound, |world| {
            !world.is_waiting(player)
        })?;
        self.pause(3_000..4_000)?;
        self.rounds(seat, 2)
    }

    /// The machine of a sole validator sleeps, for so long that it may lose its links.
    pub(super) fn sleep(&mut self, seat: Seat) -> Outcome {
        if self.validators().len() > 1 {
            return Ok(());
        }
        let end = self.world.now + Duration::from_secs(1 + self.rng.below(120));
        self.world.suspend(HOST, end);
        self.world.run_until(end)?;
        let bound = self.round_bound(seat.player).messages(HANDSHAKE);
        self.round("wait for a roll after a sleep", seat, &bound)?;

        // A shooter whose round an outage has interrupted gets the full time once more.
        let shooter_ms = 3_000 + self.rng.below(3_000);
        self.rest()?;
        let seat = self.sit_with(HOST, Rules { window_ms: 0, shooter_ms, ..Rules::default() })?;
        self.prepare(HOST, seat.bet(self.world))?;
        let end = self.world.now + Duration::from_secs(30);
        self.world.suspend(HOST, end);
        self.world.run_until(end)?;
        let bound = self.round_bound(HOST).blocks(2).and(timer("shooter's time", shooter_ms));
        self.house_rolls("wait for a house roll after a sleep", seat, &bound)
    }

    /// All validators restart, once for each player and once without play. Then the players do.
    pub(super) fn restarts(&mut self, seats: &[Seat]) -> Outcome {
        for seat in seats {
            self.restart(self.validators())?;
            // Four or more wait for somebody to vouch for them, and then jump. Those who have
            // offered more than the target may have to ask again.
            let jumps = u32::from(self.tolerated() > 0);
            let bound = self.restart_bound(seat.player).times(jumps, DOUBT).times(jumps, SURVEY);
            self.round("wait for a roll after a restart", *seat, &bound)?;
        }
        self.restart(self.validators())?;
        let height = self.world.nodes[HOST].height;
        let bound = self.bound().and(QUIET).messages(HANDSHAKE).blocks(2);
        self.expect("wait for an idle block after a restart", HOST, &bound, |world| {
            world.nodes[HOST].height > height
        })?;
        for seat in seats {
            self.restart(seat.player..seat.player + 1)?;
            let bound = self.restart_bound(seat.player);
            self.round("wait for a roll after a player's restart", *seat, &bound)?;
        }
        self.rest()
    }

    fn restart(&mut self, nodes: std::ops::Range<usize>) -> Outcome {
        self.rest()?;
        nodes.clone().for_each(|node| self.crash(node));
        self.pause(100..3_000)?;
        nodes.for_each(|node| self.world.start(node));
        // A driver reports the wall clock before any command.
        self.world.run_for(0)
    }

    fn restart_bound(&self, player: usize) -> Bound {
        let bound = self.round_bound(player).blocks(1 + NONCE_GAP_BLOCKS);
        match (self.validators().len(), player) {
            (1, HOST) => bound,
            (1, _) if player == self.guest => bound.messages(HANDSHAKE),
            _ => bound.messages(HANDSHAKE + 6).and(GOSSIP_REPAIR).and(BLOCK_REQUEST),
        }
    }

    /// A validator crashes during play. That costs one timeout, and then its views are skipped.
    pub(super) fn leader_crash(&mut self, seat: Seat, victim: usize) -> Outcome {
        self.rounds(seat, ADAPTING_ROUNDS)?;
        self.crash(victim);
        let start = self.world.now;
        let mut bound = self.bound().timeouts(1);
        for _ in 0..ADAPTING_ROUNDS {
            bound = bound.messages(2).blocks(6);
            let poll = seat.play_round(self.world);
            self.expect_since(start, "wait for rolls after a leader's crash", HOST, &bound, poll)?;
        }
        Ok(())
    }

    /// The script `outage`: a validator is cut off or falls asleep during play, and f others crash.
    /// It returns after two minutes, and they stay down.
    pub(super) fn quorum_outage(&mut self) -> Outcome {
        self.first_key()?;
        let seat = self.sit(HOST)?;
        self.rounds(seat, ADAPTING_ROUNDS)?;
        let victims = self.victims();
        let absent = victims[0];
        self.world.submit(HOST, Command::Operate(seat.bet(self.world)));
        let moment = self.bound().blocks(1).total().as_micros() as u64;
        self.world.run_for(self.rng.below(moment))?;

        // The others play on for a while.
        let lead = self.round_bound(HOST).blocks(24).timeouts(2).total();
        let lost_at = self.world.now + lead * self.rng.below(5) as u32 / 4;
        self.world.checks.require_timeouts(Duration::ZERO);
        match self.rng.below(3) {
            0 => self.world.suspend(absent, lost_at + OUTAGE),
            kind => self.cut_off(&[absent], kind == 1),
        }
        let mut poll = seat.play_round(self.world);
        while self.world.now < lost_at {
            if poll(self.world) {
                poll = seat.play_round(self.world);
            }
            self.world.run_until(lost_at.min(self.world.now + lead / 32))?;
        }
        victims[1..=self.tolerated()].iter().for_each(|node| self.crash(*node));
        self.rest()?;
        let mut poll = seat.play_round(self.world);
        poll(self.world);
        self.world.run_until(lost_at + OUTAGE)?;
        self.world.heal(CUT);

        let (first, later) = self.outage_bounds();
        self.expect("wait for a roll after the quorum's return", HOST, &first, poll)?;
        (0..2 * ADAPTING_ROUNDS)
            .try_for_each(|_| self.round("wait for a later roll after an outage", seat, &later))
    }

    /// The bounds of the first roll after an outage, and of each later one.
    fn outage_bounds(&self) -> (Bound, Bound) {
        // Each failed view may double the timeout: that of the outage, and one of each absent leader.
        let later = self.round_bound(HOST).timeouts((4 << self.down()) - 4);
        let first = later.clone().messages(HANDSHAKE + 4).and(OFFER).and(GOSSIP_REPAIR);
        (first, later)
    }

    /// Adds the timeouts by which a new process or epoch learns which leaders are down.
    pub(super) fn with_first_timeouts(&self, bound: Bound) -> Bound {
        bound.times((1 << self.down()) - 1, FIRST_TIMEOUT)
    }

    /// Returns the validators other than the host, in a random order.
    pub(super) fn victims(&mut self) -> Vec<usize> {
        let mut victims: Vec<usize> = self.validators().filter(|node| *node != HOST).collect();
        shuffle(&mut victims, &mut self.rng);
        victims
    }

    fn cut_off(&mut self, nodes: &[usize], breaks: bool) {
        self.world.checks.require_timeouts(Duration::ZERO);
        let all = 0..self.world.nodes.len() as u16;
        let (left, right) = all.partition(|node| nodes.contains(&usize::from(*node)));
        self.world.cut(CUT, Cut { left, right, one_way: false, breaks });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::RunConfig;
    use crate::extension::Extensions;
    use crate::world::World;

    #[test]
    fn the_default_network_gets_three_seconds_after_an_outage_and_then_two() {
        let mut world = World::create(RunConfig::dealt(), None, Extensions::default());
        world.stop(3);
        let (first, later) = Calm::new(&mut world).outage_bounds();
        assert!(first.total() <= Duration::from_secs(3), "{first}");
        assert!(later.total() <= Duration::from_secs(2), "{later}");
    }
}
