//! The script `near-misses`: hostile validators propose the change that honest ones are about to
//! approve by themselves, with one addition. Being first, their proposals are the oldest.

use bitcraps_protocol::chain::{Change, Operation, ValidatorCard, rules};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::wire::List;

use crate::config::{Script, root};
use crate::world::World;

/// Lets a hostile node propose a near miss of the upgrade to `version`, or else of the removal of the
/// marked validators. Does nothing at other nodes, or without the script.
pub(crate) fn propose_near_miss(world: &mut World, node: usize, version: Option<u32>) {
    if world.run_config.has_script(Script::NearMisses)
        && world.roles.byzantine.contains(&node)
        && let Some(change) = near_miss(world, node, version)
        && let Some(Ok(_)) =
            world.submit(node, Command::Operate(Operation::Propose { change: change.into() }))
    {
        world.count(if version.is_some() {
            "near miss of an upgrade"
        } else {
            "near miss of a removal"
        });
    }
}

fn near_miss(world: &World, node: usize, mut version: Option<u32>) -> Option<Change> {
    let state = world.node(node)?.state();
    let council = state.reconfiguration()?;
    // Honest validators may have approved its earlier proposal of the upgrade, and rely on it.
    if state.proposals().any(|(by, it)| {
        by == world.address(node).peer && it.change.rules.is_some_and(|it| it <= rules::NEWEST)
    }) {
        return None;
    }
    let mut leave: Vec<_> = council.marks.keys().copied().filter(|_| version.is_none()).collect();
    let mut join = Vec::new();
    let player = world.nodes.iter().find(|it| !council.has(&it.keypair.peer()));
    match (root(world.run_config.seed).fork(&format!("near miss {node}")).below(3), player) {
        (0, _) => version = Some(rules::NEWEST + 1),
        (1, Some(player)) => join.push(ValidatorCard::new(&player.keypair, player.proof)),
        _ => leave.push(
            council
                .peers()
                .find(|it| world.node_of_peer(it).is_some_and(|it| world.is_sound(it)))?,
        ),
    }
    Some(Change { leave: List::new(leave).ok()?, join: List::new(join).ok()?, rules: version })
}
