//! Draws networks of one, two and three validators. They tolerate no fault, so they mostly replace
//! draws without a hostile validator. They keep the links, disks, crashes, rules, workload and hostile
//! players of the draw.

use bitcraps_protocol::chain::rules;
use bitcraps_protocol::rng::Rng;

use super::{Aim, HOUR_MS, aimed};
use crate::adversary;
use crate::config::{DiceKeySource, RunConfig, Script, root};
use crate::topology::Topology;

const USUAL_GAME: Aim = Aim::new(
    "usual game",
    &[
        "validator started from an old copy",
        "validator restored from a backup",
        "light node was told of a restore",
        "full node was told of a restore",
        "restored validator accused",
    ],
);
const FEW_VALIDATORS: Aim = Aim::new("few validators", &["all validators went back in time"]);

/// Whether a seed draws the usual game. Of the ten seeds that differ only in their last digit, it is
/// the one whose own draw a swarm misses least, or seed 1.
pub(super) fn is_usual_game(seed: u64) -> bool {
    let rarity = |seed: &u64| {
        let (drawn, aim) = RunConfig::drawn_independently(*seed);
        let is_aimed = aimed::draw(&drawn).is_some();
        let is_quiet = drawn.faulty_ms >= HOUR_MS;
        let is_sole = aim.is_none() && draw(drawn.clone()).0.nodes == 1;
        // These two kinds of attack are in about half of all draws.
        let is_common = !drawn.strategies.is_empty()
            && drawn.strategies.iter().all(|name| is_generic(name) || name == "misplaced-body");
        let has_old_rules = drawn.rules < Some(rules::REDRAW);
        (is_aimed, *seed != 1, is_quiet, !is_sole, !is_common, has_old_rules)
    };
    let first = seed - seed % 10;
    (first..=first.saturating_add(9)).min_by_key(rarity) == Some(seed)
}

/// Returns one validator on the newest rules, with light guests, instead of `drawn`.
pub(super) fn usual_game(drawn: RunConfig) -> (RunConfig, Option<Aim>) {
    let rng = &mut root(drawn.seed).fork("drawn small network");
    let config = RunConfig {
        rules: Some(rules::NEWEST),
        upgrade_ms: None,
        dice_key: DiceKeySource::Chain,
        changes: 0,
        ..shrunk(drawn, 1, rng)
    };
    (config, Some(USUAL_GAME))
}

/// Returns another small network instead of `drawn` for some seeds.
pub(super) fn draw(drawn: RunConfig) -> (RunConfig, Option<Aim>) {
    let rng = &mut root(drawn.seed).fork("drawn small network");
    let percent = match drawn.byzantine {
        0 => 80,
        _ if drawn.strategies.iter().any(|name| is_generic(name)) => 0,
        _ => 30,
    };
    if rng.below(100) >= percent || drawn.faulty_ms >= HOUR_MS {
        return (drawn, None);
    }
    let nodes = [1, 1, 1, 1, 2, 2, 3][rng.below(7) as usize];
    (shrunk(drawn, nodes, rng), (nodes > 1).then_some(FEW_VALIDATORS))
}

/// Whether a strategy is generic. These need many runs to reach every rejection.
fn is_generic(name: &str) -> bool {
    adversary::named(name).is_some_and(|it| it.is_generic())
}

fn shrunk(drawn: RunConfig, nodes: u16, rng: &mut Rng) -> RunConfig {
    let light = 1 + rng.below(3) as u16;
    let mut config = RunConfig {
        nodes,
        light,
        players: light + drawn.hostile_players + 1 + rng.below(2) as u16,
        byzantine: 0,
        strategies: Vec::new(),
        // Only a direct link to a validator tells a node of every kind of restore.
        topology: Topology::Full,
        views: None,
        relays: 0,
        exclusions: 0,
        ..drawn
    };
    config.fit_faulty_validators();
    // With more members, a change could lead to a network that tolerates a fault, or needs to.
    if config.full_node_count() > 3 || config.hostile_players > 0 {
        config.changes = 0;
    }
    config.scripts.insert(Script::Rollback);
    config
}
