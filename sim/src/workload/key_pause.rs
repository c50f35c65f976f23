//! Decides when players pause because the dice wait for a key.
//!
//! A missing validator delays a key for 5 s at each stage, and its first roll for a minute. Players
//! who bet throughout would fill that time with hundreds of blocks that all test the same state.

use std::mem::{Discriminant, discriminant};

use bitcraps_protocol::beacon::DiceKeyId;
use bitcraps_protocol::beacon::generation::Stage;

use super::SMALL_NODES;
use crate::world::World;

/// The views for which play goes on in each stage of a key. Bets and rolls thus meet every stage,
/// and hostile leaders have rolls to propose too early.
const PLAYED_VIEWS: u64 = 4;

/// The progress of a wait for the dice key.
#[derive(Debug, Default)]
pub(super) struct KeyPause {
    /// The latest stage in which nobody could roll.
    stage: Option<(DiceKeyId, Discriminant<Stage>)>,
    /// The view in which that stage began.
    since_view: u64,
}

impl KeyPause {
    /// Whether players who play for rolls pause now. They never do during the timed faults.
    pub(super) fn applies(&mut self, world: &World) -> bool {
        let config = &world.run_config;
        // Here, even a few views cost seconds.
        let is_costly = config.full_node_count() > SMALL_NODES || config.exceeds_genesis();
        if !config.awaits_rolls() || !(is_costly || config.pauses_for_key) {
            return false;
        }
        let Some(key) = world.awaited_key() else { return false };
        let (stage, view) = ((key.key(), discriminant(&key.stage)), world.checks.tally.view);
        if self.stage.replace(stage) != Some(stage) {
            self.since_view = view;
        }
        let is_calm = world.now.as_micros() >= config.faulty_ms * 1_000;
        is_calm && (is_costly || view >= self.since_view + PLAYED_VIEWS)
    }
}

#[cfg(test)]
mod tests {
    use crate::config::RunConfig;

    /// Returns the blocks of a run in which a validator never attests.
    fn blocks(pauses_for_key: bool) -> u64 {
        let mut config = RunConfig {
            byzantine: 1,
            strategies: vec!["no-deal".to_owned()],
            pauses_for_key,
            stand_in: true,
            faulty_ms: 500,
            stabilises_ms: 500,
            ..RunConfig::default()
        };
        config.workload.rolls = 1;
        let report = config.run().report;
        assert_eq!(report.violation, None);
        assert_eq!(report.counters["roll under an unconfirmed key"], 1);
        report.tally.height
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn only_stored_runs_fill_the_wait_for_an_attestation_with_blocks() {
        let (paused, stored) = (blocks(true), blocks(false));
        assert!(4 * paused < stored, "{paused} blocks with the pause, {stored} without");
    }
}
