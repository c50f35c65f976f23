//! Measures a network that has recovered and is otherwise quiet. Recovery times vary too much to show a
//! slowdown in one run, but a single transaction or gossip message has a predictable path.

use bitcraps_protocol::chain::{Operation, TableEntry, TableId};
use bitcraps_protocol::chat::{Room, Words};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::craps::{Bet, Chips, Player};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::wire::Text;

use super::World;
use super::deadline::{Deadline, LOOK_EVERY_US};
use crate::checks::{Check, Violation};
use crate::config::{Scaled, Script};
use crate::workload::quick_rules;

/// Largest number of full nodes for which the probes are worth their CPU time.
const PROBED_NODES: usize = 64;

/// Number of transfers of which one must be final in time. Faulty leaders delay some of them.
const TRANSFERS: u32 = 32;

/// Lowest balance of a probing account, so that its allowance does not delay it.
const PROBING_CHIPS: u64 = 10_000;

/// Messages in a row until a transaction is final: the transaction, the rest of the current view,
/// the proposal, and two rounds of votes. Each but the first waits for a disk.
const MESSAGES: u64 = 6;

/// Delay of one hop if a message is announced and has to be requested.
const REQUEST_US: u64 = 500_000;

/// Largest number of players that send a chat line at once. Their lines use different trees.
const SPEAKERS: usize = 6;

/// Time allowed for each hop of a chat line. After congestion, nodes wait for seconds before they
/// request an announced message.
const GOSSIP_HOP_US: u64 = 4_000_000;

/// Number of chat lines in a row that must be lost for a violation. One may meet a change of seats or
/// of the network key.
const LINES: u32 = 3;

/// Runs all probes.
pub(super) fn run(world: &mut World, core: &SortedSet<usize>) -> Result<(), Violation> {
    // Radios share the air, so their delays depend on all other traffic.
    if world.run_config.full_node_count() > PROBED_NODES || world.run_config.link.channels.is_some()
    {
        return Ok(());
    }
    require_gossip(world, core)?;
    require_finality(world, core)?;
    require_spectator(world, core)
}

/// With the script `first-roll`, requires that a run without a settled roll can still make one: the
/// richest player bets at a new table, and the house rolls.
pub(super) fn require_first_roll(
    world: &mut World,
    core: &SortedSet<usize>,
) -> Result<(), Violation> {
    let has_rolled = |world: &World| world.checks.tally.rolls.iter().any(|count| *count > 0);
    let balance = |index: &usize| {
        Some(world.node(*index)?.state().account(&world.address(*index).peer)?.balance)
    };
    let is_due = world.run_config.has_script(Script::FirstRoll) && !has_rolled(world);
    let has_slot = |index: &usize| {
        !world.run_config.is_scaled(Scaled::TableSlots) || world.checks.validating().contains(index)
    };
    let richest = core.iter().copied().filter(has_slot).max_by_key(balance);
    let Some(player) = richest.filter(|_| is_due) else {
        return Ok(());
    };
    world.count("roll probe started");
    let name = Text::new("probe").expect("a short name");
    let me = Player(world.address(player).peer.0);
    let rules = quick_rules();
    let mut pending = None;
    Deadline::new(world, core, rules.shooter_ms * 1_000).wait(world, core, |world| {
        let node = world.node(player).filter(|_| !has_rolled(world))?;
        let operation = match node.state().tables().find(|(_, entry)| entry.name == name) {
            None => Some(Operation::OpenTable {
                name: name.clone(),
                rules: rules.clone(),
                bank: Chips(500),
            }),
            Some((table, entry)) if entry.table.seats().iter().all(|seat| seat.player != me) => {
                Some(Operation::Sit { table })
            }
            Some((table, entry)) => entry.table.bets().next().is_none().then(|| {
                let round = entry.table.round();
                Operation::Bet { table, round, bet: Bet::Field, amount: Chips(5) }
            }),
        };
        // Its other commands may stay pending for ever, so only this table's are awaited.
        if let Some(operation) =
            operation.filter(|_| pending.is_none_or(|id| !node.is_waiting(&id)))
        {
            pending = world.submit(player, Command::Operate(operation)).and_then(Result::ok);
        }
        Some(format!("node {player} cannot get a roll at a new table"))
    })
}

/// Requires that chat lines reach every full node. Nothing but gossip carries them, so no block or
/// retry hides a broken broadcast tree.
fn require_gossip(world: &mut World, core: &SortedSet<usize>) -> Result<(), Violation> {
    // Nodes that choose their links may end up behind hostile ones, which need not relay.
    if world.views().is_some_and(|views| !views.connected) {
        world.count("gossip probe skipped");
        return Ok(());
    }
    let hop_us = GOSSIP_HOP_US + 3 * world.run_config.link.latency.most();
    let allowed_us = u64::from(world.diameter(core).max(1)) * hop_us;
    let mut lost = None;
    for attempt in 0..LINES {
        let words = Words::new(format!("probe {attempt}")).expect("a short line");
        let mut lines = speakers(world, core);
        lines.retain(|(index, table)| {
            let say = Command::Say { room: Room::Table(*table), words: words.clone() };
            matches!(world.submit(*index, say), Some(Ok(_)))
        });
        if lines.is_empty() {
            world.count("gossip probe skipped");
            return Ok(());
        }
        for _ in 0..allowed_us / LOOK_EVERY_US {
            world.run_for(LOOK_EVERY_US)?;
            lost = lines.iter().find_map(|(from, table)| {
                let (author, room) = (world.address(*from).peer, Room::Table(*table));
                let lacks = |node: &Node| {
                    !node.lines(room).any(|line| line.from == author && line.words == words)
                };
                Some((*from, *core.iter().find(|to| world.node(**to).is_some_and(lacks))?))
            });
            if lost.is_none() {
                world.count("gossip probe passed");
                return Ok(());
            }
        }
        world.count("gossip probe repeated");
    }
    let (from, to) = lost.expect("otherwise the probe has passed");
    let message = format!(
        "gossip of node {from} does not arrive within {} ms, in {LINES} attempts",
        allowed_us / 1_000
    );
    Err(world.failure(Check::Liveness, Some(to), message))
}

/// Requires that a light node without a seat receives the chat of the table that it watches.
fn require_spectator(world: &mut World, core: &SortedSet<usize>) -> Result<(), Violation> {
    // A spectator is pushed receipts, which it cannot verify with stand-in signatures.
    if world.run_config.stand_in {
        return Ok(());
    }
    // A hostile neighbour can accept the subscription and then withhold the lines.
    if !world.roles.byzantine.is_empty() || world.views().is_some_and(|views| !views.connected) {
        return Ok(());
    }
    let hop_us = GOSSIP_HOP_US + 3 * world.run_config.link.latency.most();
    let allowed_us = (u64::from(world.diameter(core)) + 1) * hop_us;
    let mut deaf = None;
    for attempt in 0..LINES {
        let Some(&(from, table)) = speakers(world, core).first() else { return Ok(()) };
        let entry = world.node(from).and_then(|node| node.state().table(table));
        let is_spectator = |index: &usize| {
            let peer = world.address(*index).peer;
            world.light_node(*index).is_some() && entry.is_some_and(|it| !may_chat(it, peer))
        };
        let Some(spectator) = core.iter().copied().find(is_spectator) else { return Ok(()) };
        world.watch_table(spectator, table);
        world.run_for(hop_us)?;
        let words = Words::new(format!("spectator probe {attempt}")).expect("a short line");
        let room = Room::Table(table);
        if !matches!(world.submit(from, Command::Say { room, words: words.clone() }), Some(Ok(_))) {
            return Ok(());
        }
        for _ in 0..allowed_us / LOOK_EVERY_US {
            world.run_for(LOOK_EVERY_US)?;
            let node = world.light_node(spectator);
            if node.is_some_and(|node| node.lines(room).any(|line| line.words == words)) {
                world.count("spectator probe passed");
                return Ok(());
            }
        }
        deaf = Some(spectator);
    }
    let message = format!("a spectator receives no chat, in {LINES} attempts");
    Err(world.failure(Check::Liveness, deaf, message))
}

/// Returns full nodes with a table at which all nodes let them chat.
fn speakers(world: &World, core: &SortedSet<usize>) -> Vec<(usize, TableId)> {
    let states = || core.iter().filter_map(|node| world.node(*node)).map(|node| node.state());
    let table_of = |node: &usize| {
        let peer = world.address(*node).peer;
        let mut tables = world.node(*node)?.state().tables().map(|(id, _)| id);
        let allows = |entry: &TableEntry| may_chat(entry, peer) && is_stable(world, entry);
        let is_open = |id: &TableId| states().all(|state| state.table(*id).is_some_and(allows));
        Some((*node, tables.find(is_open)?))
    };
    core.iter().filter_map(table_of).take(SPEAKERS).collect()
}

/// Whether a table is not about to close, and has no hostile owner who can mute its players.
fn is_stable(world: &World, entry: &TableEntry) -> bool {
    let (table, owner) = (&entry.table, world.node_of_peer(&entry.owner));
    let is_honest = owner.is_some_and(|node| !world.roles.byzantine.contains(&node));
    // Play has ended, so short timers are about to close every hosted table.
    let is_ending =
        table.is_closing() || table.is_last_hand() || world.run_config.is_scaled(Scaled::Timers);
    !table.is_hosted() || is_honest && !is_ending
}

/// Whether a player owns a table or has a seat there, and is neither muted nor removed.
pub(super) fn may_chat(entry: &TableEntry, peer: PeerId) -> bool {
    let (table, player) = (&entry.table, Player(peer.0));
    let belongs = entry.owner == peer || table.seats().iter().any(|seat| seat.player == player);
    belongs && !table.is_muted(player) && !table.is_removed(player)
}

/// Requires that at least one of several transfers is final as fast as links and disks allow.
fn require_finality(world: &mut World, core: &SortedSet<usize>) -> Result<(), Violation> {
    let allowed_us = finality_us(world, core);
    for attempt in 0..TRANSFERS as usize {
        let can_pay = |index: &usize| {
            let own = world.address(*index).peer;
            let account = world.node(*index).and_then(|node| node.state().account(&own));
            let is_free = world.nodes[*index].commands.is_empty();
            is_free && account.is_some_and(|account| account.balance.0 >= PROBING_CHIPS)
        };
        let payers: Vec<usize> = core.iter().copied().filter(can_pay).collect();
        let Some(&index) = payers.get(attempt % payers.len().max(1)) else {
            world.count("finality probe skipped");
            return Ok(());
        };
        let to = world.address((index + 1) % usize::from(world.run_config.nodes));
        let transfer = Command::Operate(Operation::Transfer { to, amount: Chips(1) });
        let Some(Ok(id)) = world.submit(index, transfer) else { continue };
        let is_open = |world: &World| world.nodes[index].commands.contains_key(&id);
        let end_us = world.now.as_micros() + allowed_us;
        while is_open(world) && world.now.as_micros() < end_us {
            world.run_for(LOOK_EVERY_US.min(end_us - world.now.as_micros()))?;
        }
        if !is_open(world) && world.checks.oracle().has_executed(&id) {
            world.count("finality probe passed");
            return Ok(());
        }
        world.count("finality probe repeated");
        Deadline::new(world, core, 0).wait(world, core, |world| {
            is_open(world).then(|| format!("a new transfer of node {index} is not final"))
        })?;
    }
    let message = format!(
        "none of {TRANSFERS} transfers in the recovered network is final within {} ms",
        allowed_us / 1_000
    );
    Err(world.failure(Check::Liveness, None, message))
}

/// Returns the time to finality with sound leaders and the slowest links and disks, plus a quarter.
fn finality_us(world: &World, core: &SortedSet<usize>) -> u64 {
    let (link, diameter) = (&world.run_config.link, u64::from(world.diameter(core).max(1)));
    let gathers = world.checks.validating().len() >= world.settings.consensus.gathers_from;
    let messages = MESSAGES + 3 * u64::from(gathers);
    let is_direct = diameter == 1 && !world.nodes_choose();
    let is_plain = link.kilobits_per_second == 0 && link.mtu == u32::from(u16::MAX);
    let hop_us = link.latency.most() + if is_direct && is_plain { 0 } else { REQUEST_US };
    (messages * diameter * hop_us + (MESSAGES - 1) * world.run_config.disk.most()) * 5 / 4 + 1_000
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::time::Time;

    use super::*;
    use crate::config::RunConfig;
    use crate::extension::Extensions;
    use crate::latency::Latency;

    /// Probes a network whose links and disks are `factor` times slower than the probe assumes.
    fn probe(factor: u64) -> Result<(), Check> {
        let config = |factor: u64| {
            let mut config = RunConfig::dealt();
            config.link.latency = Latency::Constant { micros: 5_000 * factor };
            RunConfig { disk: Latency::Constant { micros: 0 }, ..config }
        };
        let mut world = World::create(config(factor), None, Extensions::default());
        assert_eq!(world.run_until(Time::from_micros(500_000)), Ok(()));
        (world.run_config, world.is_playing) = (config(1), false);
        require_finality(&mut world, &(0..4).collect()).map_err(|violation| violation.check)
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn a_threefold_slowdown_is_caught() {
        assert_eq!(probe(1), Ok(()));
        assert_eq!(probe(3), Err(Check::Liveness));
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn a_spectator_that_receives_no_chat_is_caught() {
        for is_cut_off in [false, true] {
            let mut world = World::create(
                RunConfig { players: 6, light: 6, ..RunConfig::dealt() },
                None,
                Extensions::default(),
            );
            assert_eq!(world.run_until(Time::from_micros(1_500_000)), Ok(()));
            world.is_playing = false;
            let (full, all) = (world.run_config.full_node_count(), world.run_config.member_count());
            if is_cut_off {
                let (left, right) =
                    ((0..full as u16).collect(), (full as u16..all as u16).collect());
                world.cut(0, crate::network::Cut { left, right, one_way: false, breaks: true });
            }
            let result = require_spectator(&mut world, &(0..all).collect());
            let passed = world.counters.contains_key("spectator probe passed");
            assert_eq!((result.is_err(), passed), (is_cut_off, !is_cut_off));
        }
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn gossip_that_does_not_arrive_is_caught() {
        let mut world = World::create(RunConfig::dealt(), None, Extensions::default());
        assert_eq!(world.run_until(Time::from_micros(1_500_000)), Ok(()));
        world.is_playing = false;
        let core = (0..4).collect();
        assert_eq!(require_gossip(&mut world, &core), Ok(()));
        assert_eq!(world.counters.get("gossip probe passed"), Some(&1));
        let (left, right) = (vec![0, 1, 2], vec![3]);
        // The others rightly skip the views of a leader that is cut off.
        world.checks.require_timeouts(std::time::Duration::ZERO);
        // Lines of the first probe are known everywhere, so the node that is cut off restarts.
        world.cut(0, crate::network::Cut { left, right, one_way: false, breaks: true });
        world.stop(3);
        world.start(3);
        let violation = require_gossip(&mut world, &core).unwrap_err();
        assert!(violation.message.starts_with("gossip of node"), "{violation}");
    }
}
