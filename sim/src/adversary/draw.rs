//! Adds attacks to drawn configurations.

use bitcraps_protocol::mesh::Access;
use bitcraps_protocol::rng::Rng;

use super::strategies::{named, playable};
use crate::config::{Config, Faults};

/// The most validators, and the longest phase with faults, of a run that gets a costly attack.
const SMALL_NODES: u16 = 7;
const SHORT_MS: u64 = 15_000;

/// How long a flood lasts at most.
const FLOOD_MS: u64 = 6_000;

/// Adds attacks to a drawn configuration. Runs that have hostile validators keep their strategies.
pub(crate) fn draw(config: &mut Config, rng: &mut Rng) {
    if rng.fork("players").below(4) == 0 {
        config.players += 1;
        config.hostile_players += 1;
    }
    if config.tolerated() == 0 {
        return;
    }
    let is_small = config.nodes <= SMALL_NODES
        && config.faulty_ms <= SHORT_MS
        && config.link.kilobits_per_second == 0;
    match rng.below(100) {
        _ if config.byzantine > 0 => {}
        0..6 if is_small && !config.private => flood(config, "unpayable-flood"),
        6..12 if is_small && !config.private => flood(config, "payment-flood"),
        12..26 if is_small => {
            follow(config, &["misplaced-body", "early-deal"]);
            config.byzantine = 1;
            config.players = config.players.max(config.light + config.hostile_players + 3);
            config.changes = config.changes.max(5);
        }
        40.. => {
            // Each forgery costs a link for a while, so fewer strategies get more attempts each.
            let generic = playable().filter(|it| it.is_generic()).map(|it| it.name);
            let share =
                |name: &str| if ["mutate", "illegal-blocks"].contains(&name) { 4 } else { 3 };
            let names: Vec<_> = generic.filter(|name| rng.below(5) < share(name)).collect();
            follow(config, if names.is_empty() { &["mutate"] } else { &names });
        }
        _ => {}
    }
}

/// Returns the allow list of all nodes. With generic adversaries nobody is banned, only disconnected:
/// otherwise each could try two forgeries on a neighbour in a whole run.
pub(crate) fn access(config: &Config) -> Access {
    let everybody = ["peer:*", "address:*"].into_iter().filter(|_| never_bans(config));
    let allow = everybody.map(|pattern| pattern.parse().expect("a valid pattern")).collect();
    Access { allow, deny: Vec::new() }
}

pub(super) fn never_bans(config: &Config) -> bool {
    let is_generic = |name: &String| named(name).is_some_and(|it| it.is_generic());
    let is_player_only = config.hostile_players > 0 && config.byzantine == 0;
    is_player_only || config.strategies.iter().any(is_generic)
}

/// Floods a calm network: restarts would empty mempools, and snapshots refill allowances.
fn flood(config: &mut Config, name: &str) {
    config.faults = Faults { drift_ppm: config.faults.drift_ppm, ..Faults::default() };
    (config.scheme, config.absent_ms, config.snapshot_blocks) = (None, 0, 0);
    config.faulty_ms = config.faulty_ms.min(FLOOD_MS);
    config.stabilises_ms = config.stabilises_ms.min(FLOOD_MS);
    follow(config, &[name]);
}

/// Makes validators hostile. If no more may be faulty, one takes the place of a failing disk.
fn follow(config: &mut Config, names: &[&str]) {
    let tolerated = config.tolerated();
    let Faults { liars, wipes, rotten, .. } = &mut config.faults;
    let mut room = tolerated - 1;
    for count in [wipes, liars, rotten] {
        *count = (*count).min(room);
        room -= *count;
    }
    config.byzantine = 1 + room;
    config.strategies = names.iter().map(|name| (*name).to_owned()).collect();
}
