//! Scripts in which members of a private network need a fallback to learn its key.

use bitcraps_protocol::chain::Operation;
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::event::Command;
use bitcraps_protocol::keyring::GRACE;

use super::{wait_for, without_play};
use crate::checks::Violation;
use crate::config::root;
use crate::world::World;
use crate::world::rotation::{Rotation, key_version};

/// A time after which every node rejects a superseded key, even with a slow clock.
const EXPIRY_US: u64 = GRACE.as_secs() * 1_100_000;

/// A relay returns for this many steps, each followed by gossip. Together they end before a node
/// begins key sync, 250 ms after it connects.
const FLAP_STEPS: u32 = 5;
const FLAP_STEP_US: u64 = 45_000;
/// The time for which it is down again. A node suspects a fork 2 s after the first sign of it.
const FLAP_PAUSE_US: u64 = 2_500_000;

/// Rotates the key after the validator changes, while the absent node stays away. In half of the
/// runs, it returns only when its old key has expired. The recovery restarts it.
pub(super) fn outdate_absent_node(world: &mut World) -> Result<(), Violation> {
    if !world.run_config.private || world.roles.absentee(&world.run_config).is_none() {
        return Ok(());
    }
    wait_for(world, |world| !world.owners.waits(world))?;
    without_play(world, |world| {
        rotate(world, &running(world, 0..world.run_config.full_node_count()))?;
        let expires = root(world.run_config.seed).fork("script").below(2) == 0;
        world.run_for(if expires { EXPIRY_US } else { 0 })
    })
}

/// Stops the relays, lets each side rotate the key, and waits until their common key has expired.
/// The relays then return, at first too briefly for key sync, so that only gossip can join the sides.
pub(super) fn fork(world: &mut World) -> Result<(), Violation> {
    if !world.run_config.private || world.run_config.relays == 0 {
        return Ok(());
    }
    without_play(world, |world| {
        let relays = world.run_config.member_count()..world.nodes.len();
        relays.clone().for_each(|relay| world.stop(relay));
        let full = world.run_config.full_node_count();
        rotate(world, &running(world, 0..full / 2))?;
        rotate(world, &running(world, full / 2..full))?;
        for pause_us in [EXPIRY_US, FLAP_PAUSE_US] {
            relays.clone().for_each(|relay| world.stop(relay));
            world.run_for(pause_us)?;
            relays.clone().for_each(|relay| world.start(relay));
            for _ in 0..FLAP_STEPS {
                world.run_for(FLAP_STEP_US)?;
                for node in running(world, 0..full) {
                    let transfer =
                        Operation::Transfer { to: world.address(node), amount: Chips(1) };
                    world.submit(node, Command::Operate(transfer));
                }
            }
        }
        Ok(())
    })
}

/// Lets the validators among `members` replace the newest key of these nodes.
fn rotate(world: &mut World, members: &SortedSet<usize>) -> Result<(), Violation> {
    let version = members.iter().map(|node| key_version(world, *node)).max().unwrap_or(0) + 1;
    let mut rotation = Rotation::new(world, members, version);
    wait_for(world, |world| rotation.advance(world).is_none()).map(drop)
}

/// Returns those of `nodes` that are sound and running.
fn running(world: &World, nodes: impl Iterator<Item = usize>) -> SortedSet<usize> {
    nodes.filter(|node| world.is_sound(*node) && world.node(*node).is_some()).collect()
}
