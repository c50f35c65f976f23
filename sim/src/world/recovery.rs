//! The second phase of a run: all faults end, and the network must recover in time.
//!
//! The *core* is the set of nodes that must recover: n − f sound validators, and all sound players and
//! relays.

use std::time::Duration;

use bitcraps_protocol::block::ValidatorIndex;
use bitcraps_protocol::chain::{StateKey, rules};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::craps::{Phase, Table};
use bitcraps_protocol::event::CommandId;
use bitcraps_protocol::light::Query;

use super::deadline::{Deadline, LOOK_EVERY_US};
use super::layout::{self, LIGHT_LINKS};
use super::stranded::{has_stranded_rolls, is_freezing, require_containment, require_removal};
use super::{
    MANY_NODES, World, contacts, exclusion, policies, polling, probes, rollback, withdrawals,
};
use crate::checks::{Check, Violation};
use crate::config::{RunConfig, Script};
use crate::plan::Roles;
use crate::run::Liveness;
use crate::topology::Links;

/// The most transactions that may be pending at the end: twice what a node keeps of stuck senders.
const MOST_PENDING: u32 = 2048;

/// Blocks that a run of the key generation waits in each of its stages, besides one for every
/// member.
const KEY_PATIENCE_BLOCKS: u64 = 32;

/// Longest period, in polls, at which the states of honest nodes are recognised as repeating.
const LASSO_LOOKS: usize = 64;

/// Longest pause of a light node between two requests for headers. It asks its neighbours in turn.
const LIGHT_POLL_US: u64 = 16_000_000;

/// Maximum time until a throw by the house for the run to wait for it.
const DUE_SOON_MS: u64 = 6_000;

/// The further hops of a network that has no block yet. It must first end epoch 0, in which the view
/// timeout needs up to twenty round trips to outgrow a slow link.
const FOUNDING_HOPS: u64 = 40;

/// The time after which a node closes a link whose handshake is incomplete.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// Ends all faults and checks that the network recovers.
pub(crate) fn recover(world: &mut World) -> (Liveness, Result<(), Violation>) {
    let core = heal(world);
    let (liveness, result) = require_progress(world, &core);
    (liveness, result.and_then(|()| require_rest(world, core)))
}

fn require_rest(world: &mut World, mut core: SortedSet<usize>) -> Result<(), Violation> {
    require_changes(world, &core)?;
    require_key(world, &core)?;
    // Each redraw leads to a new key, which another dealer may spoil.
    while has_stranded_rolls(world) {
        require_changes(world, &core)?;
        require_key(world, &core)?;
    }
    require_room(world, &core)?;
    world.is_playing = false;
    withdrawals::require_results(world, &core)?;
    policies::require_end_of_key_wait(world, &core)?;
    require_dice(world, &core)?;
    require_closed(world, &core)?;
    probes::require_first_roll(world, &core)?;
    world.query_stranded_receipts();
    require_light_nodes(world, &core)?;
    probes::run(world, &core)?;
    world.pauses.end();
    polling::require_cheap_refusals(world, &core)?;
    contacts::require_contacts(world, &core)?;
    exclusion::run(world, &mut core)?;
    rollback::run(world)
}

/// Ends all faults, restarts the core, and stops the other honest validators permanently. Hostile
/// nodes go on.
fn heal(world: &mut World) -> SortedSet<usize> {
    let core = choose_core(&world.run_config, &world.roles, &world.links);
    for node in 0..world.nodes.len() {
        if !core.contains(&node) && !world.roles.byzantine.contains(&node) {
            world.stop(node);
            world.nodes[node].gone = true;
        }
    }
    // The views of stopped validators are skipped.
    world.checks.require_timeouts(Duration::ZERO);
    world.heal_links();
    world.owners.finish();
    core.iter().for_each(|node| world.start(*node));
    core
}

/// Chooses n − f sound validators and all players and relays, such that they are connected without
/// hostile nodes. If validators change, all sound nodes.
///
/// A validator that lost its disk is added only if it is needed to connect them. It does not replace
/// one of the n − f: it is faulty until it has recovered, and it cannot recover before the others
/// make progress without it.
fn choose_core(config: &RunConfig, roles: &Roles, links: &Links) -> SortedSet<usize> {
    let (faulty, outcasts) = (roles.faulty(), roles.outcasts(config));
    let is_connected = |core: &SortedSet<usize>| {
        layout::is_connected(config, links, core)
            && (outcasts.is_empty() || layout::is_connected(config, links, &(core - &outcasts)))
    };
    let mut core: SortedSet<usize> =
        (0..config.node_count()).filter(|node| !faulty.contains(node)).collect();
    let nodes = usize::from(config.nodes);
    let quorum = nodes - usize::from(config.tolerated());
    if !is_connected(&core) {
        core.extend((0..config.node_count()).filter(|it| !roles.byzantine.contains(it)));
    }
    if config.changes > 0 || config.has_script(Script::RestoredQuorum) {
        // Any node may be needed in some epoch.
        return core;
    }
    let absentee = roles.absentee(config);
    for victim in (0..nodes).rev().filter(|victim| Some(*victim) != absentee) {
        let sound = core.iter().filter(|it| **it < nodes && !faulty.contains(it)).count();
        let needed = !faulty.contains(&victim) && sound <= quorum;
        if needed || !core.remove(&victim) {
            continue;
        }
        if !is_connected(&core) {
            core.insert(victim);
        }
    }
    core
}

/// Requires that the full nodes of the core finalize enough blocks and all pending transfers in time.
fn require_progress(
    world: &mut World,
    core: &SortedSet<usize>,
) -> (Liveness, Result<(), Violation>) {
    let full: SortedSet<usize> =
        core.range(..world.run_config.full_node_count()).copied().collect();
    let goal = world.checks.tally.height + world.run_config.blocks;
    let pending = transfers(world, &full);
    let config = &world.run_config;
    let is_founding = world.checks.tally.height == 0 && world.owners.first_rules > rules::FIRST;
    let founding_us = FOUNDING_HOPS * (config.link.latency.most() + config.disk.most());
    let mut deadline = Deadline::new(world, core, u64::from(is_founding) * founding_us);
    let mut seen = Vec::new();
    world.phase.recovery = Some(format!("every node must reach height {goal}"));
    let result = loop {
        let is_over = match deadline.advance(world, core) {
            Ok(is_over) => is_over,
            Err(violation) => break Err(violation),
        };
        if is_done(world, &full, goal, &pending) {
            break Ok(());
        }
        let elapsed_us = deadline.elapsed_us(world);
        if elapsed_us + LASSO_LOOKS as u64 * 4 * LOOK_EVERY_US > deadline.allowed_us() {
            seen.push(condition(world, &full));
        }
        if is_over {
            let missing = missing(world, &full, goal, &pending).join("; ");
            let cause = slow_handshakes(&world.run_config).unwrap_or_else(|| lasso(&seen));
            let message = format!("after {} ms, {cause}: {missing}", elapsed_us / 1_000);
            break Err(world.failure(Check::Liveness, None, message));
        }
    };
    let liveness = Liveness {
        core: full.len() as u32,
        diameter: world.diameter(core),
        bound_us: deadline.allowed_us(),
        needed_us: deadline.elapsed_us(world),
        waited_us: deadline.extension_us,
    };
    (liveness, result)
}

/// Requires that the upgrade, the remaining changes and those that redraw stranded rolls are made,
/// each within as many blocks as two preparations may take: the one that was under way may have
/// failed. Members that are behind catch up by timers, so a fast chain also gets the time of a
/// [`Deadline`].
fn require_changes(world: &mut World, core: &SortedSet<usize>) -> Result<(), Violation> {
    let (mut start, mut made) = (world.checks.tally.height, world.owners.progress());
    let mut catch_up = Deadline::new(world, core, 0);
    let mut is_contained = false;
    while world.owners.waits(world) || has_stranded_rolls(world) {
        if has_stranded_rolls(world) && !world.owners.redraws() {
            if !std::mem::replace(&mut is_contained, true) || is_freezing(world) {
                require_containment(world, core)?;
                start = world.checks.tally.height;
            }
            require_removal(world, core)?;
        }
        let height = world.checks.tally.height;
        if world.owners.progress() != made {
            (start, made) = (height, world.owners.progress());
            catch_up = Deadline::new(world, core, 0);
        }
        let blocks = 2 * 8 * (KEY_PATIENCE_BLOCKS + world.checks.most_validators() as u64 + 1);
        if height > start + blocks {
            if catch_up.has_passed(world)
                && world.is_playing
                && world.run_config.snapshot_blocks > 0
            {
                // With frequent snapshots, a busy chain can outrun every download of a joining
                // node, so that each preparation expires. Retry once without play.
                world.is_playing = false;
                world.count("play stopped for a validator change");
                world.diagnosis.operator_step("play stopped for a validator change");
                catch_up = Deadline::new(world, core, 0);
            } else if catch_up.has_passed(world) {
                let (blocks, missing) = (height - start, world.owners.missing(world));
                let message = format!(
                    "after {blocks} blocks a change of the validators is not over: {missing}"
                );
                return Err(world.failure(Check::Liveness, None, message));
            }
        }
        Deadline::new(world, core, 0).wait(world, core, |world| {
            let is_due = world.owners.waits(world) || has_stranded_rolls(world);
            let is_stuck = world.checks.tally.height == height && is_due;
            is_stuck.then(|| "no block is made while the validators change".to_owned())
        })?;
    }
    Ok(())
}

/// Requires that every full node of the core has a share of a dice key, within as many blocks as the
/// key generation may take: one run of two stages for each of f bad dealers, a good one, and the one
/// that was under way. As for changes, a fast chain also gets the time of a [`Deadline`].
fn require_key(world: &mut World, core: &SortedSet<usize>) -> Result<(), Violation> {
    let start = world.checks.tally.height;
    let n = world.checks.most_validators() as u64;
    let f = n.saturating_sub(1) / 3;
    let blocks = (f + 2) * 2 * (KEY_PATIENCE_BLOCKS + n + 1);
    let missing = |world: &World| {
        let full = core.range(..world.run_config.full_node_count()).copied();
        let lacking: Vec<usize> = full.filter(|index| !has_share(world, *index)).collect();
        let node = world.node(*lacking.first()?);
        let stage = node.and_then(|node| node.state().generation()).map(|it| it.stage);
        Some(format!("nodes {lacking:?} have no share of a dice key; stage {stage:?}"))
    };
    let catch_up = Deadline::new(world, core, 0);
    while let Some(what) = missing(world) {
        let height = world.checks.tally.height;
        if height > start + blocks && catch_up.has_passed(world) {
            let message = format!("after {} blocks, {what}", height - start);
            return Err(world.failure(Check::Liveness, None, message));
        }
        Deadline::new(world, core, 0).wait(world, core, |world| {
            missing(world).filter(|_| world.checks.tally.height == height)
        })?;
    }
    Ok(())
}

/// Whether a node knows an active dice key and, if it is a validator, the chain says that it has a
/// share.
fn has_share(world: &World, node: usize) -> bool {
    let Some(state) = world.node(node).map(|node| node.state()) else { return false };
    let Some(generation) = state.generation() else { return true };
    let own = world.nodes[node].keypair.peer();
    let index = generation.members.iter().position(|member| member.peer == own);
    let has_share = |index: usize| generation.attested.contains(&ValidatorIndex(index as u16));
    state.meta().dice_key.is_some() && index.is_none_or(has_share)
}

/// Requires that no node of the core is left with a crowded mempool.
fn require_room(world: &World, core: &SortedSet<usize>) -> Result<(), Violation> {
    let pending = |node: &usize| Some((world.node(*node)?.status().waiting_transactions, *node));
    match core.iter().filter_map(pending).max() {
        Some((count, node)) if count > MOST_PENDING => {
            let message = format!("{count} transactions stay pending");
            Err(world.failure(Check::Bounds, Some(node), message))
        }
        Some(_) | None => Ok(()),
    }
}

/// Requires that the rolls that are due are settled in time: those that wait for their dice, and those
/// that the house has to throw within [`DUE_SOON_MS`].
fn require_dice(world: &mut World, core: &SortedSet<usize>) -> Result<(), Violation> {
    let nodes = core.iter().filter_map(|index| world.node(*index));
    let Some(front) = nodes.max_by_key(|node| node.header().height) else { return Ok(()) };
    // Hostile nodes keep a network busy, and among hundreds each simulated second costs a CPU minute.
    let horizon_ms = if usize::from(world.run_config.nodes) > MANY_NODES { 0 } else { DUE_SOON_MS };
    let (height, soon) = (front.header().height, front.header().time.plus_millis(horizon_ms));
    let is_rolling = |table: &Table| matches!(table.phase(), Phase::Rolling { .. });
    let tables = front.state().tables().map(|(id, entry)| (id, &entry.table));
    let due: Vec<_> = tables
        .filter(|(_, table)| is_rolling(table) || table.deadline().is_some_and(|at| at <= soon))
        .map(|(id, table)| (id, table.round(), table.deadline()))
        .collect();
    if due.is_empty() {
        return Ok(());
    }
    // After an outage, the shooter gets the full time again.
    let entries = due.iter().filter_map(|(id, ..)| front.state().table(*id));
    let wait_ms = entries.map(|entry| entry.table.rules().shooter_ms).fold(DUE_SOON_MS, u64::max);
    world.count("roll due after recovery");
    Deadline::new(world, core, wait_ms * 1_000).wait(world, core, |world| {
        core.iter().find_map(|index| {
            let node = world.node(*index)?;
            let (table, round, _) = due.iter().find(|(id, round, deadline)| {
                // Players may still move the deadline, or take their bets down.
                let waits = |table: &Table| {
                    table.round() == *round && (is_rolling(table) || table.deadline() == *deadline)
                };
                node.header().height < height
                    || node.state().table(*id).is_some_and(|entry| waits(&entry.table))
            })?;
            let entry = node.state().table(*table);
            let is_thrown = entry.is_some_and(|entry| is_rolling(&entry.table));
            Some(format!(
                "node {index} has not settled round {} at table {}: at its height {}, {}",
                round.0,
                table.0,
                node.header().height,
                if is_thrown { "the coin is missing" } else { "the house has not thrown" },
            ))
        })
    })
}

/// Requires that the tables that are closing are deleted, and that each of their rolls is settled in
/// time. The checks limit the number of those rolls.
fn require_closed(world: &mut World, core: &SortedSet<usize>) -> Result<(), Violation> {
    // As for other rolls, waiting costs too much CPU time.
    if usize::from(world.run_config.nodes) > MANY_NODES {
        return Ok(());
    }
    let closing = |world: &World| {
        let nodes = core.iter().filter_map(|index| world.node(*index));
        let Some(front) = nodes.max_by_key(|node| node.header().height) else { return Vec::new() };
        let tables = front.state().tables().filter(|(_, entry)| entry.table.is_closing());
        tables.map(|(id, entry)| (id, entry.table.round())).collect()
    };
    for (table, _) in closing(world) {
        world.count("table closing after recovery");
        while let Some((_, round)) = closing(world).into_iter().find(|(id, _)| *id == table) {
            Deadline::new(world, core, 0).wait(world, core, |world| {
                let waits = closing(world).contains(&(table, round));
                waits.then(|| format!("closing table {} is still in round {round}", table.0))
            })?;
        }
    }
    Ok(())
}

/// Requires that every light node catches up, also by pushes, and answers its commands and queries
/// in time.
fn require_light_nodes(world: &mut World, core: &SortedSet<usize>) -> Result<(), Violation> {
    let lights: SortedSet<usize> = core
        .range(world.run_config.full_node_count()..world.run_config.member_count())
        .copied()
        .collect();
    if lights.is_empty() {
        return Ok(());
    }
    let goal = world.checks.tally.height;
    if world.run_config.exceeds_genesis() {
        // Every player looks up its balance. By polling alone, the unluckiest of thousands catches
        // up only after hundreds of further blocks.
        for node in &lights {
            world.diagnosis.operator_step("balance looked up on a light node");
            world.query(*node, Query::Entry(StateKey::Account(world.address(*node).peer)));
        }
    }
    let pending = transfers(world, &lights);
    let ahead = world.beliefs.first_ahead();
    let deadline = Deadline::new(world, core, LIGHT_LINKS as u64 * LIGHT_POLL_US);
    deadline.wait(world, core, |world| {
        let behind = lights.iter().find_map(|node| light_node_lacks(world, *node, goal));
        let open = pending.iter().find(|(node, id)| must_end(world, *node, id));
        let open = open.map(|(node, id)| format!("light node {node} waits for {}", id.short()));
        behind.or(open)
    })?;
    let Some((height, node)) = ahead else { return Ok(()) };
    let message = format!("a light node believes a header of height {height} that is not final");
    let missing =
        |world: &mut World| (world.checks.tally.height < height.0).then(|| message.clone());
    match Deadline::new(world, core, 0).try_wait(world, core, missing)? {
        Some(message) => Err(world.failure(Check::Agreement, Some(node), message)),
        None => Ok(()),
    }
}

fn light_node_lacks(world: &World, index: usize, goal: u64) -> Option<String> {
    let (height, client) = (world.nodes[index].height.0, &world.nodes[index].client);
    if height < goal {
        let why = world.light_node(index).map(|node| node.status().waiting_for).unwrap_or_default();
        return Some(format!("light node {index} is at height {height} of {goal}: {why}"));
    }
    if let Some(pushed) = client.pushed.filter(|pushed| pushed.0 < goal) {
        return Some(format!("light node {index} was pushed height {pushed} of {goal}"));
    }
    let open = client.submissions.len() + client.requests.len();
    (open > 0).then(|| format!("light node {index} has not answered {open} commands and questions"))
}

/// Whether a light node's transaction is open and must end. A hostile neighbour can claim to hold one
/// that all others refuse, and the light node cannot tell before it expires.
fn must_end(world: &World, index: usize, id: &CommandId) -> bool {
    let pairs = world.pairs.of(index).iter();
    let neighbours = pairs.map(|pair| world.pairs[*pair].ends[0]);
    let (sound, others): (Vec<_>, Vec<_>) = neighbours.partition(|it| world.is_sound(*it));
    let is_held = sound.iter().filter_map(|it| world.node(*it)).any(|node| node.is_waiting(id));
    world.nodes[index].commands.contains_key(id) && (others.is_empty() || is_held)
}

/// Returns the transfers that these nodes have accepted and not yet finalized.
fn transfers(world: &World, nodes: &SortedSet<usize>) -> Vec<(usize, CommandId)> {
    let of = |node: &usize| {
        let pending = world.nodes[*node].commands.iter().filter(|(_, transfer)| **transfer);
        pending.map(|(id, _)| (*node, *id)).collect::<Vec<_>>()
    };
    nodes.iter().flat_map(of).collect()
}

/// Whether every node of the core has finalized enough blocks, and no transfer is pending.
fn is_done(
    world: &World,
    core: &SortedSet<usize>,
    goal: u64,
    pending: &[(usize, CommandId)],
) -> bool {
    core.iter().all(|node| world.nodes[*node].height.0 >= goal)
        && pending.iter().all(|(node, id)| !world.nodes[*node].commands.contains_key(id))
}

/// Describes what is missing.
fn missing(
    world: &World,
    core: &SortedSet<usize>,
    goal: u64,
    pending: &[(usize, CommandId)],
) -> Vec<String> {
    let mut missing = Vec::new();
    for index in core {
        let height = world.nodes[*index].height.0;
        if height < goal {
            let why = world.node(*index).map(|node| node.waiting_for()).unwrap_or_default();
            missing.push(format!("node {index} is at height {height} of {goal}: {why}"));
        }
    }
    let open = pending.iter().filter(|(index, id)| world.nodes[*index].commands.contains_key(id));
    missing.extend(open.map(|(index, id)| format!("node {index} waits for {}", id.short())));
    missing
}

/// Returns a digest of the states of the core, without view numbers.
fn condition(world: &World, core: &SortedSet<usize>) -> u64 {
    let mut digest = crate::digest::Digest::default();
    for index in core {
        digest.word(world.nodes[*index].height.0);
        let why = world.node(*index).map(|node| node.waiting_for()).unwrap_or_default();
        let words: String = why.chars().filter(|letter| !letter.is_ascii_digit()).collect();
        digest.bytes(words.as_bytes());
    }
    digest.value()
}

/// Explains why links do not come up, if their latency is the reason.
pub(super) fn slow_handshakes(config: &RunConfig) -> Option<String> {
    let latency = Duration::from_micros(config.link.latency.typical());
    (3 * latency >= HANDSHAKE_TIMEOUT).then(|| {
        format!(
            "a latency of {latency:?} is too high, because the three messages of a handshake must \
             arrive within {HANDSHAKE_TIMEOUT:?}. This is not a bug; lower --latency"
        )
    })
}

/// Distinguishes a livelock, in which the last states repeat, from slow progress.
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

#[cfg(test)]
mod tests {
    use bitcraps_protocol::chain::{Operation, TableId};
    use bitcraps_protocol::event::Command;

    use super::*;
    use crate::extension::Extensions;

    #[test]
    fn a_hub_that_lost_its_disk_joins_n_minus_f_others() {
        let config = RunConfig { nodes: 5, players: 1, ..RunConfig::dealt() };
        let star = (1..6).map(|node| (0, node)).collect();
        let roles = |wiped| Roles { wiped: [wiped].into(), ..Roles::default() };
        assert_eq!(choose_core(&config, &roles(0), &star), (0..6).collect());
        assert_eq!(choose_core(&config, &roles(4), &star), [0, 1, 2, 3, 5].into());
        assert_eq!(choose_core(&config, &Roles::default(), &star), [0, 1, 2, 3, 5].into());
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn a_closing_table_that_does_not_roll_is_caught() {
        let mut config = RunConfig { rules: Some(3), stand_in: true, ..RunConfig::dealt() };
        (config.workload.regulars, config.workload.tables) = (true, 1);
        let (world, id) = (&mut World::create(config, None, Extensions::default()), TableId(1));
        let table = |world: &World| world.node(0).unwrap().state().table(id).cloned();
        let run_until = |world: &mut World, holds: fn(&Table) -> bool| {
            while !table(world).is_some_and(|entry| holds(&entry.table)) {
                assert!(world.now.as_micros() < 5_000_000, "the table never gets there");
                world.run_for(1_000).unwrap();
            }
        };
        run_until(world, |table| table.point().is_some());
        world.is_playing = false;
        let owner = world.node_of_peer(&table(world).unwrap().owner).unwrap();
        world.submit(owner, Command::Operate(Operation::CloseTable { table: id }));
        run_until(world, Table::is_closing);

        // As in `heal`: the views of stopped validators are skipped.
        world.checks.require_timeouts(Duration::ZERO);
        (1..4).for_each(|node| world.stop(node));
        let violation = require_closed(world, &[0].into()).unwrap_err();
        assert!(violation.message.contains("closing table 1 is still in round"), "{violation}");
        (1..4).for_each(|node| world.start(node));
        assert_eq!(require_closed(world, &(0..4).collect()), Ok(()));
        assert_eq!(table(world), None);
    }

    #[test]
    fn livelock_is_distinguished_from_slow_progress() {
        let turning: Vec<u64> = (0..400).map(|look| look % 3).collect();
        assert_eq!(lasso(&turning), "livelock with period 150 ms");
        let growing: Vec<u64> = (0..400).collect();
        assert_eq!(lasso(&growing), "slow");
    }
}
