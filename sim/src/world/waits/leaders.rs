//! The waits while leaders fail on purpose, and until they lead again once they stop; and the
//! waits while they use up the timeout.

use std::time::Duration;

use bitcraps_protocol::block::View;
use bitcraps_protocol::collections::SortedSet;

use super::bound::{BLOCK_REQUEST, FETCH, REVIEW, timer};
use super::outages::ADAPTING_ROUNDS;
use super::play::Seat;
use super::{Calm, Outcome, full_nodes};
use crate::adversary::{
    AGAINST_PROBATION, AGAINST_TIMEOUT, EARLY_VOTER, FRAMING, STARVING, Strategy,
    needs_adjacent_leaders,
};
use crate::checks::Check;
use crate::process::Process;
use crate::world::World;

/// The waits before a leader's probation: two timeouts, and two views that it gives up itself. If
/// those began idle, they are over before half of the voters' timeout.
const WAITS_BEFORE_PROBATION: u64 = 4;

/// The pause between two rounds after the attack, in milliseconds.
const PAUSE_MS: u64 = 1_000;

impl Calm<'_> {
    /// The script `failing-leaders`: f consecutive leaders follow a strategy against probation for
    /// the length of the fault phase, and are honest before and afterwards.
    pub(super) fn failing_leaders(&mut self) -> Outcome {
        self.first_key()?;
        let seat = self.sit(crate::plan::first_honest(&self.world.roles))?;
        for _ in 0..ADAPTING_ROUNDS {
            self.rounds(seat, 1)?;
            self.require_skipped("before any fault", <[usize]>::is_empty)?;
        }
        let strategy = &AGAINST_PROBATION[self.rng.below(AGAINST_PROBATION.len() as u64) as usize];
        self.set_strategy(Some(strategy));
        self.play_under_attack(seat, strategy.name == FRAMING)?;
        self.set_strategy(None);
        let unanswered = FETCH.1 * u32::from(strategy.name == FRAMING);
        self.world.run_until(self.world.now + unanswered)?;
        self.await_all_leaders(seat)?;
        self.require_skipped("after all have led", <[usize]>::is_empty)
    }

    /// The script `slow-leaders`: f consecutive leaders follow a strategy against the timeout for
    /// the length of the fault phase. The world checks the timeout itself.
    pub(super) fn slow_leaders(&mut self) -> Outcome {
        self.first_key()?;
        let seat = self.sit(crate::plan::first_honest(&self.world.roles))?;
        self.rounds(seat, ADAPTING_ROUNDS)?;
        // The others differ only in the leaders' places, which this script sets anyway. One needs
        // slower links than a calm run has.
        let is_distinct = |name| name == EARLY_VOTER || !needs_adjacent_leaders(name);
        let distinct = AGAINST_TIMEOUT.iter().filter(|each| is_distinct(each.name));
        let strategies: Vec<_> = distinct.filter(|each| each.name != STARVING).collect();
        let strategy = strategies[self.rng.below(strategies.len() as u64) as usize];
        self.set_strategy(Some(strategy));
        // A round spans two rotations at most.
        let turns = 2 * self.tolerated() as u32;
        let timeout = timer("longest view timeout", self.world.timeout_limit().as_millis() as u64);
        let bound = self.round_bound(seat.player).blocks(turns).times(turns, timeout);
        let end = self.world.now + Duration::from_millis(self.world.run_config.faulty_ms);
        while self.world.now < end {
            self.round("wait for a roll among slow leaders", seat, &bound)?;
            // Transactions can be hidden only while the leader has no others.
            if self.rng.below(4) == 0 {
                self.pause(0..3 * PAUSE_MS)?;
            }
        }
        Ok(())
    }

    fn set_strategy(&mut self, strategy: Option<&Strategy>) {
        for node in &mut self.world.nodes {
            if let Some(Process::Hostile(hostile)) = &mut node.process {
                hostile.set_strategy(strategy);
            }
        }
    }

    fn play_under_attack(&mut self, seat: Seat, is_framing: bool) -> Outcome {
        let faults = self.tolerated();
        let hostile = self.world.roles.byzantine.clone();
        let length = Duration::from_millis(self.world.run_config.faulty_ms);
        let end = self.world.now + length;
        // A round spans two rotations at most, and a framed leader has to fetch its parent.
        let turns = 2 * faults as u32;
        let bound = self.round_bound(seat.player).blocks(turns).timeouts(2 * turns);
        let bound = bound.times(turns * u32::from(is_framing), BLOCK_REQUEST);
        // Once that is final, it may ask the hostile validators first.
        let bound = bound.times(faults as u32 * u32::from(is_framing), FETCH);
        let allowed =
            faults as u64 * (WAITS_BEFORE_PROBATION + 1 + length.as_secs() / REVIEW.1.as_secs());
        let before = self.world.checks.timed_out_views();
        while self.world.now < end {
            self.round("wait for a roll among failing leaders", seat, &bound)?;
            let count = self.world.checks.timed_out_views() - before;
            // Framing can make more than f leaders fail.
            if count > allowed && !is_framing {
                let message =
                    format!("failing leaders keep their turn: {count} views have timed out");
                return Err(self.world.failure(Check::Liveness, Some(seat.player), message));
            }
            self.require_skipped("during the attack", |nodes| {
                nodes.len() <= faults && (is_framing || nodes.iter().all(|it| hostile.contains(it)))
            })?;
            self.pause(0..PAUSE_MS / 4)?;
        }
        Ok(())
    }

    /// Plays until every validator has led a view whose block is final.
    fn await_all_leaders(&mut self, seat: Seat) -> Outcome {
        let pause = timer("player's pause", PAUSE_MS);
        let count = self.validators().len();
        // Block time lags by a pause, and each round takes at least two views.
        let bound = self.bound().and(REVIEW).times(count as u32, pause).blocks(4 * count as u32);
        let mut leaders = SortedSet::new();
        let start = self.world.now;
        let first = final_view(self.world, seat.player);
        while leaders.len() < count && self.world.now.since(start) <= bound.total() {
            self.world.run_until(self.world.now + pause.1)?;
            let mut play = seat.play_round(self.world);
            let round = self.round_bound(seat.player).timeouts(2 * self.tolerated() as u32);
            self.expect("wait for a roll among failing leaders", seat.player, &round, |world| {
                let view = final_view(world, seat.player);
                leaders.extend(world.checks.leader(seat.player, view).filter(|_| view > first));
                play(world)
            })?;
        }
        self.expect_since(start, "wait for a leader's return", seat.player, &bound, |_| {
            leaders.len() == count
        })
    }

    /// Checks the validators that each node has on probation.
    fn require_skipped(&mut self, when: &str, is_allowed: impl Fn(&[usize]) -> bool) -> Outcome {
        let world = &*self.world;
        let mut on_probation = full_nodes(world).map(|node| -> Vec<usize> {
            let skipped = node.skipped_leaders().into_iter().filter(|it| it.remaining.is_some());
            let peers = skipped.filter_map(|it| node.validators().0.peer(it.validator));
            peers.filter_map(|peer| world.node_of_peer(&peer)).collect()
        });
        let Some(nodes) = on_probation.find(|it| !is_allowed(it)) else { return Ok(()) };
        let message = format!("the nodes {nodes:?} are on probation {when}");
        Err(self.world.failure(Check::Liveness, None, message))
    }
}

/// Returns the view of a node's latest final block.
fn final_view(world: &World, node: usize) -> View {
    world.node(node).expect("no node stops").header().view
}
