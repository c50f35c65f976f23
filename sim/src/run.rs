//! One run: a phase with faults, then a phase in which the healed network must make progress.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::time::Instant;

use bitcraps_protocol::block::ValidatorIndex;
use bitcraps_protocol::event::CommandId;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::time::Time;
use serde::{Deserialize, Serialize};

use crate::checks::{Check, Tally, Violation};
use crate::config::Config;
use crate::decision::Decision;
use crate::network::Traffic;
use crate::owners::Changed;
use crate::plan::Roles;
use crate::recorder::Timeline;
use crate::timing::Timing;
use crate::topology::{self, Links};
use crate::world::World;

/// The most transactions that may be pending at the end: twice what a node keeps of stuck senders.
const MOST_PENDING: u32 = 2048;

/// What to record of a run besides its report.
#[derive(Clone, Copy, Debug, Default)]
pub struct Watch<'a> {
    /// File for a trace of every event.
    pub trace: Option<&'a Path>,
    /// If set, a timeline is kept, with the frames that are sent in this span of microseconds.
    pub timeline: Option<(u64, u64)>,
    /// Called from time to time to show progress.
    pub told: Option<fn(&World)>,
}

/// The result of a run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Report {
    /// The configuration.
    pub config: Config,
    /// Digest of everything that happened, in hexadecimal.
    pub digest: String,
    /// The first violation, if there was one.
    pub violation: Option<Violation>,
    /// Number of events.
    pub events: u64,
    /// Simulated time, in microseconds.
    pub simulated_us: u64,
    /// Real time, in microseconds. It is not part of the digest.
    pub real_us: u64,
    /// What happened to frames.
    pub traffic: Traffic,
    /// The links of honest nodes at the end, if nodes choose their links.
    #[serde(default)]
    pub views: Option<Views>,
    /// Gossip that the honest nodes running at the end have received.
    #[serde(default)]
    pub gossip: bitcraps_protocol::mesh::Tally,
    /// Blocks, rolls, bets and votes of honest nodes.
    pub tally: Tally,
    /// How often each fault and rare state occurred, by name.
    pub counters: BTreeMap<String, u64>,
    /// How often hostile nodes followed each strategy.
    #[serde(default)]
    pub followed: BTreeMap<String, u64>,
    /// The second phase, if it was reached.
    pub liveness: Option<Liveness>,
    /// Changes of the validators.
    #[serde(default)]
    pub changed: Vec<Changed>,
    /// The latencies that players saw.
    #[serde(default)]
    pub timing: Timing,
}

/// How long recovery took, and how long it was allowed to take.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Liveness {
    /// Number of nodes that had to make progress.
    pub core: u32,
    /// Greatest distance between two of them, in links.
    pub diameter: u32,
    /// Time allowed, in microseconds: B = (f + c) · timeout + d · Δ.
    pub bound_us: u64,
    /// Time taken, in microseconds.
    pub needed_us: u64,
}

impl Liveness {
    /// Returns the time taken as a share of the time allowed, in thousandths.
    pub const fn permille(&self) -> u64 {
        match (self.needed_us * 1_000).checked_div(self.bound_us) {
            Some(permille) => permille,
            None => 0,
        }
    }
}

/// The report of a run, and what is needed to repeat and to draw it.
#[derive(Debug)]
pub struct Outcome {
    /// The report.
    pub report: Report,
    /// Every decision made against the network.
    pub decisions: Vec<Decision>,
    /// The timeline, if one was asked for.
    pub timeline: Option<Timeline>,
}

/// The links of honest nodes that choose them themselves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Views {
    /// Fewest links of a node.
    pub least: u32,
    /// Most links of a node.
    pub most: u32,
    /// Greatest distance between two nodes, in links between honest nodes.
    pub diameter: u32,
    /// Whether all of them are connected by such links.
    pub connected: bool,
}

/// Views that may fail, besides those of f faulty leaders, before every view makes a block: the
/// current view, the one that ends the outage, and two because a restarted node has forgotten that
/// it had doubled its timeout.
const VIEWS_BESIDES: u64 = 4;

/// Blocks that a run of the key generation waits in each of its stages, besides one for every
/// member.
const KEY_PATIENCE_BLOCKS: u64 = 32;

/// Time between two looks at the progress.
const LOOK_EVERY_US: u64 = 50_000;

/// Longest period, in looks, with which the states of honest nodes are recognised as repeating.
const LASSO_LOOKS: usize = 64;

/// Runs a configuration, with decisions drawn from its seed or exactly those in `listed`.
pub fn run(config: &Config, listed: Option<&[Decision]>, watch: Watch<'_>) -> Outcome {
    let started = Instant::now();
    let mut slot = None;
    let result = catch_unwind(AssertUnwindSafe(|| {
        let world = slot.insert(World::new(config.clone(), listed));
        world.told = watch.told;
        if let Some(path) = watch.trace {
            let file = File::create(path).expect("the trace file can be created");
            world.recorder.trace_into(file).expect("the trace can be written");
        }
        if let Some(span) = watch.timeline {
            world.recorder.keep_timeline(span);
        }
        phases(world)
    }));
    let Some(mut world) = slot else {
        return not_started(config, started, result.err());
    };
    let (violation, liveness) = match result {
        Ok((liveness, Ok(()))) => (None, liveness),
        Ok((liveness, Err(violation))) => (Some(violation), liveness),
        Err(panic) => (Some(panicked(world.now, panic.as_ref())), None),
    };
    world.recorder.finish().expect("the trace can be written");
    crate::coverage::collect(&mut world);
    let reached = world.counters.iter().chain(&world.checks.reached);
    let counters = reached.map(|(name, count)| (name.to_string(), *count));
    let followed = world.followed.iter().map(|(name, count)| (name.to_string(), *count));
    let report = Report {
        digest: format!("{:016x}", world.digest.value()),
        violation,
        events: world.events,
        simulated_us: world.now.as_micros(),
        real_us: started.elapsed().as_micros() as u64,
        traffic: world.network.traffic,
        views: world.views(),
        gossip: world.gossip(),
        tally: world.checks.tally.clone(),
        counters: counters.collect(),
        followed: followed.collect(),
        liveness,
        changed: world.owners.changed.clone(),
        timing: world.stopwatch.timing(),
        config: config.clone(),
    };
    world.recorder.ended(&world.stopwatch, listed.is_some());
    let timeline = world.recorder.take_timeline();
    Outcome { report, decisions: world.decisions.made().to_vec(), timeline }
}

fn not_started(
    config: &Config,
    started: Instant,
    panic: Option<Box<dyn std::any::Any + Send>>,
) -> Outcome {
    let violation = panic.map(|panic| panicked(Time::ZERO, panic.as_ref()));
    let report = Report {
        config: config.clone(),
        digest: String::new(),
        violation,
        events: 0,
        simulated_us: 0,
        real_us: started.elapsed().as_micros() as u64,
        traffic: Traffic::default(),
        views: None,
        gossip: Default::default(),
        tally: Tally::default(),
        counters: BTreeMap::new(),
        followed: BTreeMap::new(),
        liveness: None,
        changed: Vec::new(),
        timing: Timing::default(),
    };
    Outcome { report, decisions: Vec::new(), timeline: None }
}

thread_local! {
    /// Source location of the last panic on this thread.
    static LOCATION: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Installs a panic hook that prints nothing: panics of a run are reported as violations, with
/// their source location.
pub fn quiet_panics() {
    std::panic::set_hook(Box::new(|info| {
        let location = info.location().map(ToString::to_string).unwrap_or_default();
        LOCATION.with(|last| *last.borrow_mut() = location);
    }));
}

fn panicked(now: Time, panic: &(dyn std::any::Any + Send)) -> Violation {
    let text = panic.downcast_ref::<String>().cloned();
    let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
    let text = text.unwrap_or_else(|| "a panic without a message".to_owned());
    let message = LOCATION.with(|location| format!("{text} ({})", location.borrow()));
    Violation { at: now.as_micros(), check: Check::Panic, place: None, message }
}

fn phases(world: &mut World) -> (Option<Liveness>, Result<(), Violation>) {
    let faulty = Time::from_micros(world.config.faulty_ms * 1_000);
    if let Err(violation) = world.run_until(faulty).and_then(|()| crate::workload::complete(world))
    {
        return (None, Err(violation));
    }
    let core = heal(world);
    let (liveness, result) = require_progress(world, &core);
    let result = result
        .and_then(|()| require_change(world))
        .and_then(|()| require_key(world, &core))
        .and_then(|()| require_room(world, &core))
        .and_then(|()| account(world));
    (Some(liveness), result)
}

/// Ends all faults, restarts a core of n − f sound validators, and stops the other honest ones for
/// good. Hostile validators go on.
fn heal(world: &mut World) -> BTreeSet<usize> {
    let core = choose_core(&world.config, &world.roles, &world.links);
    for place in 0..world.places.len() {
        if !core.contains(&place) && !world.roles.byzantine.contains(&place) {
            world.stop(place);
            world.places[place].gone = true;
        }
    }
    world.heal_links();
    world.owners.rest();
    world.invite_again(&core);
    core.iter().for_each(|place| world.start(*place));
    core
}

/// Requires that the core finalizes enough blocks and all pending transfers in time.
fn require_progress(
    world: &mut World,
    core: &BTreeSet<usize>,
) -> (Liveness, Result<(), Violation>) {
    let start = world.now;
    let goal = world.checks.tally.height + world.config.blocks;
    let pending = pending(world, core);
    let diameter = topology::diameter(&world.links, core);
    let bound_us = bound(world, diameter);
    let mut liveness = Liveness { core: core.len() as u32, diameter, bound_us, needed_us: 0 };
    let mut seen = Vec::new();
    loop {
        let next = Time::from_micros(world.now.as_micros() + LOOK_EVERY_US);
        if let Err(violation) = world.run_until(next) {
            return (liveness, Err(violation));
        }
        liveness.needed_us = (world.now - start).as_micros() as u64;
        if is_done(world, core, goal, &pending) {
            return (liveness, Ok(()));
        }
        if liveness.needed_us + LASSO_LOOKS as u64 * 4 * LOOK_EVERY_US > bound_us {
            seen.push(condition(world, core));
        }
        if liveness.needed_us > bound_us {
            let message = format!(
                "after {} ms, {}: {}",
                liveness.needed_us / 1_000,
                lasso(&seen),
                missing(world, core, goal, &pending).join("; ")
            );
            let at = world.now.as_micros();
            let violation = Violation { at, check: Check::Liveness, place: None, message };
            return (liveness, Err(violation));
        }
    }
}

/// Requires that a change of the validators for which everybody is there comes to an end, within as many
/// blocks as two preparations may take: the one that was under way may have been in vain.
fn require_change(world: &mut World) -> Result<(), Violation> {
    let blocks = 2 * 8 * (KEY_PATIENCE_BLOCKS + world.checks.most_validators() as u64 + 1);
    let start = world.checks.tally.height;
    while world.owners.waits(world) {
        if world.checks.tally.height > start + blocks {
            let missing = world.owners.missing(world);
            let message =
                format!("after {blocks} blocks a change of the validators is not over: {missing}");
            let at = world.now.as_micros();
            return Err(Violation { at, check: Check::Liveness, place: None, message });
        }
        let before = world.checks.tally.height;
        let patience = bound(world, 1).max(LOOK_EVERY_US);
        let until = Time::from_micros(world.now.as_micros() + patience);
        while world.checks.tally.height == before && world.owners.waits(world) {
            if world.now >= until {
                let message = "no block is made while the validators change".to_owned();
                let at = world.now.as_micros();
                return Err(Violation { at, check: Check::Liveness, place: None, message });
            }
            world.run_until(Time::from_micros(world.now.as_micros() + LOOK_EVERY_US))?;
        }
    }
    Ok(())
}

/// Requires that every node of the core has a share of a dice key, within as many blocks as the key
/// generation may take: one run of two stages for each of f bad dealers, a good one, and the one
/// that was under way.
fn require_key(world: &mut World, core: &BTreeSet<usize>) -> Result<(), Violation> {
    let start = world.checks.tally.height;
    let n = world.checks.most_validators() as u64;
    let f = n.saturating_sub(1) / 3;
    let blocks = (f + 2) * 2 * (KEY_PATIENCE_BLOCKS + n + 1);
    let patience_us = bound(world, topology::diameter(&world.links, core));
    let (mut height, mut moved) = (start, world.now);
    loop {
        let lacking: Vec<usize> =
            core.iter().copied().filter(|place| !has_share(world, *place)).collect();
        if lacking.is_empty() {
            return Ok(());
        }
        if world.checks.tally.height > height {
            (height, moved) = (world.checks.tally.height, world.now);
        }
        let stuck = (world.now - moved).as_micros() as u64 > patience_us;
        if stuck || height > start + blocks {
            let stands = |place: usize| world.node(place)?.state().generation().map(|it| it.stage);
            let stage = lacking.first().and_then(|place| stands(*place));
            let message = format!(
                "after {} blocks, nodes {lacking:?} have no share of a dice key; stage {stage:?}",
                height - start
            );
            let at = world.now.as_micros();
            return Err(Violation { at, check: Check::Liveness, place: None, message });
        }
        world.run_until(Time::from_micros(world.now.as_micros() + LOOK_EVERY_US))?;
    }
}

/// Requires that no node of the core is left with a crowded mempool.
fn require_room(world: &World, core: &BTreeSet<usize>) -> Result<(), Violation> {
    let pending = |place: &usize| Some((world.node(*place)?.status().waiting_transactions, *place));
    match core.iter().filter_map(pending).max() {
        Some((count, place)) if count > MOST_PENDING => {
            let (at, message) =
                (world.now.as_micros(), format!("{count} transactions stay pending"));
            Err(Violation { at, check: Check::Bounds, place: Some(place as u16), message })
        }
        Some(_) | None => Ok(()),
    }
}

/// Whether a node knows an active dice key and, if it is a validator, the chain says that it has a
/// share.
fn has_share(world: &World, place: usize) -> bool {
    let Some(state) = world.node(place).map(Node::state) else { return false };
    let Some(generation) = state.generation() else { return true };
    let own = world.places[place].keypair.peer();
    let index = generation.members.iter().position(|member| member.peer == own);
    let has_share = |index: usize| generation.attested.contains(&ValidatorIndex(index as u16));
    state.meta().dice_key.is_some() && index.is_none_or(has_share)
}

/// Chooses n − f sound validators and all players, such that they are connected without hostile
/// nodes. If validators change, all sound nodes. A validator that lost its disk is added only if it is needed to connect them. It does not
/// replace one of the n − f: it is faulty until it has recovered, and it cannot recover before the
/// others make progress without it.
fn choose_core(config: &Config, roles: &Roles, links: &Links) -> BTreeSet<usize> {
    let faulty = roles.faulty();
    let mut core: BTreeSet<usize> =
        (0..config.places()).filter(|place| !faulty.contains(place)).collect();
    let nodes = usize::from(config.nodes);
    let quorum = nodes - usize::from(config.tolerated());
    if !topology::connected(links, &core) {
        core.extend((0..config.places()).filter(|it| !roles.byzantine.contains(it)));
    }
    if config.changes > 0 {
        // Everybody may be needed in some epoch.
        return core;
    }
    for victim in (0..nodes).rev() {
        let sound = core.iter().filter(|it| **it < nodes && !faulty.contains(it)).count();
        let needed = !faulty.contains(&victim) && sound <= quorum;
        if needed || !core.remove(&victim) {
            continue;
        }
        if !topology::connected(links, &core) {
            core.insert(victim);
        }
    }
    core
}

/// Returns the time allowed for recovery, B = (f + c) · timeout_max + d · Δ. Δ includes what a slow
/// link still has to send, and the idle interval before each block.
fn bound(world: &World, diameter: u32) -> u64 {
    let f = world.checks.most_validators().saturating_sub(1) as u64 / 3;
    let timeout = world.timeout_max().as_micros() as u64;
    let hop = world.config.link.latency.most() + world.config.disk.most();
    let blocks = world.config.blocks + 2;
    (f + VIEWS_BESIDES) * timeout + blocks * 4 * u64::from(diameter.max(1)) * hop
}

/// Returns the transfers that the core has accepted and not yet finalized.
fn pending(world: &World, core: &BTreeSet<usize>) -> Vec<(usize, CommandId)> {
    let of = |place: &usize| {
        let pending = world.places[*place].commands.iter().filter(|(_, transfer)| **transfer);
        pending.map(|(id, _)| (*place, *id)).collect::<Vec<_>>()
    };
    core.iter().flat_map(of).collect()
}

/// Whether every node of the core has finalized enough blocks, and no transfer is pending.
fn is_done(
    world: &World,
    core: &BTreeSet<usize>,
    goal: u64,
    pending: &[(usize, CommandId)],
) -> bool {
    core.iter().all(|place| world.places[*place].height.0 >= goal)
        && pending.iter().all(|(place, id)| !world.places[*place].commands.contains_key(id))
}

/// Describes what is missing.
fn missing(
    world: &World,
    core: &BTreeSet<usize>,
    goal: u64,
    pending: &[(usize, CommandId)],
) -> Vec<String> {
    let mut missing = Vec::new();
    for place in core {
        let height = world.places[*place].height.0;
        if height < goal {
            let why = world.node(*place).map(|node| node.waiting_for()).unwrap_or_default();
            missing.push(format!("node {place} is at height {height} of {goal}: {why}"));
        }
    }
    let open = pending.iter().filter(|(place, id)| world.places[*place].commands.contains_key(id));
    missing.extend(open.map(|(place, id)| format!("node {place} waits for {}", id.short())));
    missing
}

/// Returns a digest of the states of the core, without view numbers.
fn condition(world: &World, core: &BTreeSet<usize>) -> u64 {
    let mut digest = crate::digest::Digest::default();
    for place in core {
        digest.word(world.places[*place].height.0);
        let why = world.node(*place).map(|node| node.waiting_for()).unwrap_or_default();
        let words: String = why.chars().filter(|letter| !letter.is_ascii_digit()).collect();
        digest.bytes(words.as_bytes());
    }
    digest.value()
}

/// Tells a livelock, in which the last states repeat, from slow progress.
fn lasso(seen: &[u64]) -> String {
    let tail = &seen[seen.len().saturating_sub(4 * LASSO_LOOKS)..];
    let period = (1..=LASSO_LOOKS).find(|period| {
        tail.len() >= 2 * period && tail.windows(period + 1).all(|it| it[0] == it[*period])
    });
    match period {
        Some(period) => {
            format!("livelock with period {} ms", period as u64 * LOOK_EVERY_US / 1_000)
        }
        None => "slow".to_owned(),
    }
}

/// Checks that every frame is accounted for.
fn account(world: &World) -> Result<(), Violation> {
    let at = world.now.as_micros();
    balance(&world.network.traffic, world.in_flight()).map_err(|message| Violation {
        at,
        check: Check::Accounting,
        place: None,
        message,
    })
}

fn balance(traffic: &Traffic, in_flight: u64) -> Result<(), String> {
    let Traffic { sent, duplicated, delivered, lost, overflowed, cut, dead, .. } = *traffic;
    if sent + duplicated == delivered + lost + overflowed + cut + dead + in_flight {
        return Ok(());
    }
    Err(format!(
        "{sent} frames and {duplicated} copies were sent; {delivered} delivered, {lost} lost, \
         {overflowed} dropped, {cut} cut off, {dead} too late, {in_flight} in flight"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_that_is_nowhere_or_in_two_places_is_noticed() {
        let (delivered, lost, overflowed, cut, dead) = (1, 2, 3, 4, 5);
        let traffic = Traffic {
            sent: 18,
            duplicated: 3,
            delivered,
            lost,
            overflowed,
            cut,
            dead,
            ..Traffic::default()
        };
        assert_eq!(balance(&traffic, 6), Ok(()));
        assert!(balance(&traffic, 5).is_err());
        assert!(balance(&Traffic { delivered: 2, ..traffic }, 6).is_err());
    }

    #[test]
    fn a_hub_that_lost_its_disk_joins_n_minus_f_others() {
        let config = Config { nodes: 5, players: 1, ..Config::default() };
        let star = (1..6).map(|node| (0, node)).collect();
        let roles = |wiped| Roles { wiped: [wiped].into(), ..Roles::default() };
        assert_eq!(choose_core(&config, &roles(0), &star), (0..6).collect());
        assert_eq!(choose_core(&config, &roles(4), &star), [0, 1, 2, 3, 5].into());
        assert_eq!(choose_core(&config, &Roles::default(), &star), [0, 1, 2, 3, 5].into());
    }

    #[test]
    fn a_lasso_is_told_from_slow_progress() {
        let turning: Vec<u64> = (0..400).map(|look| look % 3).collect();
        assert_eq!(lasso(&turning), "livelock with period 150 ms");
        let growing: Vec<u64> = (0..400).collect();
        assert_eq!(lasso(&growing), "slow");
    }
}
