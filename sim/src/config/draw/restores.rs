//! Aimed draws in which several validators go back in time. Their fault phase is short, since the
//! script that follows it is their purpose.

use bitcraps_protocol::chain::rules;
use bitcraps_protocol::rng::Rng;

use super::Aim;
use crate::config::{DiceKeySource, RunConfig, Script};
use crate::latency::Latency;

const RESTORED_QUORUM: Aim =
    Aim::new("restored quorum", &["quorum restored", "restored validator accused"]);
const FAST_CLOCK: Aim = Aim::new("fast clock", &["validator went back after a fast clock"]);

/// A quorum of so many validators is restored. With a relay, two groups of nodes have no other link.
pub(super) fn quorum(seed: u64, nodes: u16, relays: u16, rng: &mut Rng) -> (RunConfig, Aim) {
    let config = short(seed, Script::RestoredQuorum, rng);
    (RunConfig { nodes, relays, private: relays > 0, ..config }, RESTORED_QUORUM)
}

/// One of two validators has a fast clock, and leaves.
pub(super) fn fast_clock(seed: u64, rng: &mut Rng) -> (RunConfig, Aim) {
    (RunConfig { nodes: 2, ..short(seed, Script::FastClock, rng) }, FAST_CLOCK)
}

fn short(seed: u64, script: Script, rng: &mut Rng) -> RunConfig {
    let mut config = RunConfig { seed, faulty_ms: 500, stabilises_ms: 500, ..RunConfig::default() };
    config.scripts.insert(script);
    config.rules = Some(rules::NEWEST);
    config.dice_key = DiceKeySource::Chain;
    config.light = rng.below(2) as u16;
    config.players = config.light + 1;
    config.link.clear = true;
    config.link.latency = Latency::Uniform { least: 1_000, most: 5_000 + rng.below(20_000) };
    config
}
