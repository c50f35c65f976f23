//! Draws networks of one, two and three validators. They tolerate no fault, so they mostly replace
//! draws without a hostile validator. They keep the links, disks, crashes, rules, workload and hostile
//! players of the draw.

use bitcraps_protocol::chain::rules;

use super::{Aim, HOUR_MS};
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

/// Returns a small network instead of `drawn` for some seeds, including the first of a swarm.
pub(super) fn draw(drawn: RunConfig) -> (RunConfig, Option<Aim>) {
    let rng = &mut root(drawn.seed).fork("drawn small network");
    // Generic strategies need many runs to reach every rejection.
    let is_generic = |name: &String| adversary::named(name).is_some_and(|it| it.is_generic());
    let percent = match drawn.byzantine {
        0 => 80,
        _ if drawn.strategies.iter().any(is_generic) => 0,
        _ => 30,
    };
    let is_first = drawn.seed == 1;
    if !is_first && (rng.below(100) >= percent || drawn.faulty_ms >= HOUR_MS) {
        return (drawn, None);
    }
    let nodes = if is_first { 1 } else { [1, 1, 1, 1, 2, 2, 3][rng.below(7) as usize] };
    let light = 1 + rng.below(3) as u16;
    let mut config = RunConfig {
        nodes,
        light,
        players: light + drawn.hostile_players + 1 + rng.below(2) as u16,
        byzantine: 0,
        strategies: Vec::new(),
        // Several validators jump only over direct links, and every node has to hear of it.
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
    let is_usual = nodes == 1 && (is_first || rng.below(4) > 0);
    if is_usual {
        config.rules = Some(rules::NEWEST);
        config.upgrade_ms = None;
        config.dice_key = DiceKeySource::Chain;
        config.changes = 0;
    }
    config.scripts.insert(Script::Rollback);
    let aim = if is_usual { Some(USUAL_GAME) } else { (nodes > 1).then_some(FEW_VALIDATORS) };
    (config, aim)
}
