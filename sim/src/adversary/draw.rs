//! Adds attacks to drawn configurations.

use bitcraps_protocol::mesh::Access;
use bitcraps_protocol::rng::Rng;

use super::pick;
use super::strategies::{Strategy, named, playable};
use crate::config::draw::Aim;
use crate::config::{DiceKeySource, Faults, RunConfig, root};
use crate::decision::TimedFault;
use crate::plan::{self, Roles};

/// The longest fault phase of a run that gets a costly attack.
const SHORT_MS: u64 = 15_000;

const FLOOD: Aim = Aim::new("flood", &["flooded transactions"]);
const MISPLACED_BODY: Aim = Aim::new("misplaced body", &["misplaced-body"]);
const DEPENDANTS: Aim = Aim::new("dependants", &["light node verified an entry"]);
const LATE_COMPLAINT: Aim = Aim::new("late complaint", &["bad dealer left out"]);
const KEY_GENERATION: Aim = Aim::new("attack on key generation", &[]);
const CONSENSUS: Aim = Aim::new("attack on consensus", &[]);

/// Adds attacks to a drawn configuration. Returns their aim, if the configuration was made for them.
pub(crate) fn draw(config: &mut RunConfig, rng: &mut Rng) -> Option<Aim> {
    if rng.fork("players").below(4) == 0 {
        config.players += 1;
        config.hostile_players += 1;
    }
    if config.tolerated() == 0 {
        return None;
    }
    let is_short = config.faulty_ms <= SHORT_MS;
    if is_short && let Some(aim) = draw_focused(config, &mut rng.fork("focus")) {
        return Some(aim);
    }
    match rng.below(100) {
        0..4 if is_short && !config.private => {
            follow_in_calm_network(config, &["unpayable-flood"], 4_000);
            Some(FLOOD)
        }
        4..9 if is_short && !config.private => {
            follow_in_calm_network(config, &["payment-flood"], 7_000);
            Some(FLOOD)
        }
        // It has to lead the first view of an epoch, so many short runs are better than a few long
        // ones.
        9..16 if is_short => {
            follow_in_calm_network(config, &["misplaced-body"], 2_000);
            config.changes = config.changes.max(2);
            Some(MISPLACED_BODY)
        }
        16..24 if is_short => {
            follow_in_calm_network(config, &["misplaced-body", "early-deal"], 4_000);
            config.players = config.players.max(config.light + config.hostile_players + 3);
            config.changes = config.changes.max(8);
            Some(MISPLACED_BODY)
        }
        24..34 if is_short => {
            let name = ["forged-answers", "forged-answers", "sync-lies", "stonewall"];
            follow_in_calm_network(config, &[name[rng.below(4) as usize]], 4_000);
            add_dependants(config, rng);
            Some(DEPENDANTS)
        }
        _ if config.byzantine > 0 || config.faults.rotten > 0 => None,
        42.. => {
            // Each forgery costs a link for a while, so fewer strategies get more attempts each.
            let generic = playable().filter(|it| it.is_generic()).map(|it| it.name);
            let share =
                |name: &str| if ["mutate", "illegal-blocks"].contains(&name) { 4 } else { 3 };
            let names: Vec<_> = generic.filter(|name| rng.below(5) < share(name)).collect();
            follow(config, if names.is_empty() { &["mutate"] } else { &names });
            config.faults.eclipses = rng.below(2) as u16;
            None
        }
        _ => None,
    }
}

/// Turns a few runs into short ones in which an attack is not hidden by other faults. Returns their
/// aim, if it did.
fn draw_focused(config: &mut RunConfig, rng: &mut Rng) -> Option<Aim> {
    let any = |rng: &mut Rng, is_wanted: fn(&Strategy) -> bool| {
        let names: Vec<_> = playable().filter(|it| is_wanted(it)).map(|it| it.name).collect();
        *pick(&names, rng).expect("there are strategies of each kind")
    };
    match rng.below(100) {
        0..3 => {
            let names = ["bad-shares", "illegal-blocks"];
            follow_in_calm_network(config, &names[..=rng.below(2) as usize], 7_000);
            if rng.fork("two dealers").below(4) == 0 {
                config.nodes = 7;
                config.byzantine = 2;
            }
            // A hostile dealer cheats the first member that has not dealt, so that one is away.
            let node = plan::first_honest(&Roles::draw(config, &root(config.seed))) as u16;
            // It returns about when both stages of key generation have timed out.
            let back_us = 2_500_000 + rng.below(1_000_000);
            config.workload.every_ms = 20;
            let crash = TimedFault::Crash { node, kept_permille: 0, lied: 0 };
            config.timeline = vec![(0, crash), (back_us, TimedFault::Restart { node })];
            config.dice_key = DiceKeySource::Chain;
            config.changes = config.changes.min(1);
            // An illegal block may contain a valid deal, which leaves nothing to complain about.
            Some(if config.strategies.len() == 1 { LATE_COMPLAINT } else { KEY_GENERATION })
        }
        3..7 => {
            let name = if rng.below(2) == 0 { "no-deal" } else { any(rng, Strategy::makes_keys) };
            follow_in_calm_network(config, &[name, "illegal-blocks"], 3_000);
            (config.dice_key, config.changes) = (DiceKeySource::Chain, config.changes.max(1));
            Some(KEY_GENERATION)
        }
        7..15 => {
            // Strategies 1 to 36 attack consensus, catching up and the coin.
            let names = [(); 3].map(|()| any(rng, |it| (2..=36).contains(&it.number)));
            follow_in_calm_network(config, &names, 2_500);
            (config.gathers_from, config.views, config.relays) = (None, None, 0);
            Some(CONSENSUS)
        }
        _ => None,
    }
}

/// Returns the allow list of all nodes. With generic adversaries nobody is banned, only
/// disconnected: otherwise each could try two forgeries on a neighbour in a whole run.
pub(crate) fn access(config: &RunConfig) -> Access {
    let everybody = ["peer:*", "address:*"].into_iter().filter(|_| never_bans(config));
    let allow = everybody.map(|pattern| pattern.parse().expect("a valid pattern")).collect();
    Access { allow, deny: Vec::new() }
}

/// Whether no leader is put on probation. Generic adversaries would get to try few forged blocks,
/// and the listed rounds of twins would not take place.
pub(crate) fn keeps_all_turns(config: &RunConfig) -> bool {
    config.byzantine > 0 && never_bans(config) || config.twins.is_some()
}

pub(super) fn never_bans(config: &RunConfig) -> bool {
    let is_generic = |name: &String| named(name).is_some_and(|it| it.is_generic());
    let is_player_only = config.hostile_players > 0 && config.byzantine == 0;
    is_small(config) && (is_player_only || config.strategies.iter().any(is_generic))
}

/// Whether the network can afford that every forgery costs a reconnect: each one makes both nodes
/// announce all their neighbours to all their neighbours.
pub(super) fn is_small(config: &RunConfig) -> bool {
    config.full_node_count() <= 64
}

/// For attacks that need many blocks and many turns as the leader: a small, fast network without
/// faults. Restarts would also empty mempools, and snapshots refill allowances.
fn follow_in_calm_network(config: &mut RunConfig, names: &[&str], faulty_ms: u64) {
    let calm = RunConfig::default();
    (config.nodes, config.topology, config.disk) = (calm.nodes, calm.topology, calm.disk);
    (config.link.latency, config.link.kilobits_per_second) = (calm.link.latency, 0);
    config.faults = Faults { drift_ppm: config.faults.drift_ppm, ..calm.faults };
    (config.scheme, config.absent_ms, config.snapshot_blocks) = (None, 0, 0);
    (config.faulty_ms, config.stabilises_ms) = (faulty_ms, faulty_ms);
    follow(config, names);
}

/// Adds nodes that depend on their neighbours' answers: light nodes, and one that has to catch up.
fn add_dependants(config: &mut RunConfig, rng: &mut Rng) {
    config.players += 5 - config.light.min(4);
    config.light = config.light.max(4);
    (config.absent_ms, config.snapshot_blocks) = (2_500, [0, 0, 8][rng.below(3) as usize]);
    (config.faults.crashes, config.stabilises_ms) = (4, 3_500);
    (config.faults.eclipses, config.faulty_ms) = (2, 5_000);
    config.workload.every_ms = 20;
}

/// Makes validators hostile. If no more may be faulty, one takes the place of a failing disk.
fn follow(config: &mut RunConfig, names: &[&str]) {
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
