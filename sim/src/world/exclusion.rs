//! Excludes members of a private network, after it has recovered.
//!
//! The validators rotate the network key without one player, whose node keeps running with the old
//! key. After the grace period none of its transactions and chat lines may be accepted, and it may
//! learn no new block. All others must stay in, including one that was away the whole time.

use bitcraps_protocol::chain::{Operation, TableId};
use bitcraps_protocol::chat::{Room, Words};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::craps::{Chips, Rules};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::identity::{Address, Keypair, ProofOfWork};
use bitcraps_protocol::keyring::GRACE;
use bitcraps_protocol::wire::Text;

use super::deadline::Deadline;
use super::probes::may_chat;
use super::rotation::{RETRY_US, Rotation, key_version};
use super::{World, layout};
use crate::checks::{Check, Violation};

/// Number of times that the excluded member tries to get through, and the pause after each.
const ATTEMPTS: u32 = 3;
const PAUSE_US: u64 = 1_000_000;

/// Chips that a member gets before it is excluded, so that its transactions are valid.
const POCKET_MONEY: Chips = Chips(1_000);

/// Excludes the members that the configuration asks for, one after the other, and removes them from
/// the core.
pub(super) fn run(world: &mut World, core: &mut SortedSet<usize>) -> Result<(), Violation> {
    for outcast in world.roles.outcasts(&world.run_config) {
        let table = prepare(world, core, outcast)?;
        core.remove(&outcast);
        world.excluded.insert(outcast);
        let away = dispensable(world, core);
        let mut present = core.clone();
        if let Some(away) = away {
            present.remove(&away);
            world.stop(away);
        }
        let versions = (0..world.nodes.len()).map(|node| key_version(world, node));
        let version = versions.max().unwrap_or(0) + 1;
        rotate(world, &present, version)?;
        // A hostile node that got the key only now would still be in its own grace period.
        for node in world.roles.byzantine.clone() {
            if key_version(world, node) < version {
                world.stop(node);
            }
        }
        let slowest_clock = 1_000_000 - u64::from(world.run_config.faults.drift_ppm);
        world.run_for(GRACE.as_secs() * 1_000_000 * 1_000_000 / slowest_clock + PAUSE_US)?;
        require_shut_out(world, &present, outcast, table)?;
        if let Some(away) = away {
            world.start(away);
            world.count("member missed an exclusion");
        }
        require_members(world, core, version)?;
        world.count("member excluded");
    }
    Ok(())
}

/// Gives the member chips and a table to chat at. Returns the table, if it has one.
fn prepare(
    world: &mut World,
    core: &SortedSet<usize>,
    outcast: usize,
) -> Result<Option<TableId>, Violation> {
    let to = world.address(outcast);
    pay(world, core, outcast, POCKET_MONEY)?;
    let name = Text::new("last table").expect("a short name");
    let open = Operation::OpenTable { name, rules: Rules::default(), bank: Chips(100) };
    if let Some(Ok(id)) = world.submit(outcast, Command::Operate(open)) {
        Deadline::new(world, core, 0).wait(world, core, |world| {
            let is_open = world.nodes[outcast].commands.contains_key(&id);
            is_open.then(|| format!("node {outcast} waits for its table"))
        })?;
    }
    let tables = world.node(outcast).into_iter().flat_map(|node| node.state().tables());
    Ok(tables.filter(|(_, entry)| may_chat(entry, to.peer)).map(|(id, _)| id).last())
}

/// Lets the richest full node pay `to`, and waits until every node of the core has a newer block.
fn pay(
    world: &mut World,
    core: &SortedSet<usize>,
    to: usize,
    amount: Chips,
) -> Result<(), Violation> {
    let balance = |index: &usize| {
        Some(world.node(*index)?.state().account(&world.address(*index).peer)?.balance)
    };
    let Some(payer) = core.iter().copied().max_by_key(balance) else { return Ok(()) };
    let transfer = Command::Operate(Operation::Transfer { to: world.address(to), amount });
    let id = world.submit(payer, transfer).and_then(Result::ok);
    let mut goal = None;
    Deadline::new(world, core, 0).wait(world, core, |world| {
        if id.is_some_and(|id| world.nodes[payer].commands.contains_key(&id)) {
            return Some(format!("a new transfer of node {payer} is not final"));
        }
        let goal = *goal.get_or_insert(world.nodes[payer].height);
        let mut full = core.range(..world.run_config.full_node_count());
        let behind = full.find(|index| world.nodes[**index].height < goal)?;
        let why = world.node(*behind).map(|node| node.waiting_for()).unwrap_or_default();
        Some(format!("member {behind} does not reach height {goal}: {why}"))
    })
}

/// Returns a member that neither validates nor connects others.
fn dispensable(world: &World, core: &SortedSet<usize>) -> Option<usize> {
    core.range(..world.run_config.member_count()).copied().find(|node| {
        let rest = core - &SortedSet::from([*node]);
        !world.checks.validating().contains(node)
            && layout::is_connected(&world.run_config, &world.links, &rest)
    })
}

/// Lets the validators propose and approve a key without the excluded members, until every full node
/// in `present` has it.
fn rotate(world: &mut World, present: &SortedSet<usize>, version: u32) -> Result<(), Violation> {
    let mut rotation = Rotation::new(world, present, version);
    Deadline::new(world, present, 2 * RETRY_US).wait(world, present, |world| {
        let lacking = rotation.advance(world)?;
        Some(format!("member {lacking} does not have the new network key"))
    })
}

/// Requires that nothing from the excluded member is accepted, and that it learns no new block.
fn require_shut_out(
    world: &mut World,
    members: &SortedSet<usize>,
    outcast: usize,
    table: Option<TableId>,
) -> Result<(), Violation> {
    let (peer, height) = (world.address(outcast).peer, world.checks.tally.height);
    let words = Words::new("let me in").expect("a short line");
    // This account exists only if one of the transfers is executed.
    let payee = Keypair::from_seed(peer.0).peer();
    let proof = ProofOfWork::mine(payee, world.genesis.proof_of_work_bits);
    let (to, mut sent) = (Address { peer: payee, proof }, Vec::new());
    for attempt in 0..ATTEMPTS {
        if attempt == ATTEMPTS - 1 {
            // New links begin with a greeting and an exchange of heights.
            world.leave(outcast);
            world.run_for(PAUSE_US)?;
        }
        let transfer = Operation::Transfer { to, amount: Chips(1) };
        sent.extend(world.submit(outcast, Command::Operate(transfer)).and_then(Result::ok));
        if let Some(table) = table {
            world.submit(outcast, Command::Say { room: Room::Table(table), words: words.clone() });
        }
        pay(world, members, 0, Chips(1))?;
        world.run_for(PAUSE_US)?;
    }
    if !sent.is_empty() && table.is_some() {
        world.count("excluded member kept sending");
    }
    let nodes = || members.iter().filter_map(|index| world.node(*index));
    let lines =
        nodes().flat_map(|node| table.into_iter().flat_map(|it| node.lines(Room::Table(it))));
    let broken = [
        (
            nodes().any(|node| node.state().account(&payee).is_some()),
            "a transaction of an excluded member became final",
        ),
        (
            nodes().any(|node| sent.iter().any(|id| node.is_waiting(id))),
            "a member accepted a transaction of an excluded member",
        ),
        (
            { lines }.any(|line| line.from == peer && line.words == words),
            "a member shows a chat line of an excluded member",
        ),
        (world.nodes[outcast].height.0 > height, "an excluded member learned a new block"),
    ];
    match broken.into_iter().find(|(is_broken, _)| *is_broken) {
        Some((_, what)) => {
            let message = format!("{what} after the grace period");
            Err(world.failure(Check::Exclusion, Some(outcast), message))
        }
        None => Ok(()),
    }
}

/// Requires that all remaining members have the new key and follow the chain.
fn require_members(
    world: &mut World,
    core: &SortedSet<usize>,
    version: u32,
) -> Result<(), Violation> {
    let goal = world.checks.tally.height;
    Deadline::new(world, core, GRACE.as_micros() as u64).wait(world, core, |world| {
        let is_out = |node: &&usize| {
            key_version(world, **node) < version || world.nodes[**node].height.0 < goal
        };
        let node = core.range(..world.run_config.member_count()).find(is_out)?;
        Some(format!("member {node} does not follow the chain after an exclusion"))
    })
}
