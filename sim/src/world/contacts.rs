//! Checks that a light node that knows one address learns a validator's from that peer.

use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::event::Event;
use bitcraps_protocol::node::{Light, Node};

use super::World;
use super::choice::{DIAL_MICROS, endpoint};
use super::deadline::LOOK_EVERY_US;
use crate::checks::{Check, Violation};

/// Messages in a row until a link is up and both ends have introduced themselves.
const LINK_MESSAGES: u64 = 5;

/// The longest pause between two requests for contacts, and a tenth more for a slow clock.
const REQUEST_US: u64 = 24_750_000;

/// Allowance for the pause between dials, and for links that are still busy.
const SLACK_US: u64 = 1_000_000;

/// A light node, and two of its neighbours that are linked with each other.
#[derive(Clone, Copy)]
struct Triangle {
    light: usize,
    friend: usize,
    validator: usize,
}

/// Takes a light node's links down, and gives it the address of one neighbour. Requires that it
/// links with a validator whose address that neighbour learns only afterwards.
pub(super) fn require_contacts(
    world: &mut World,
    core: &SortedSet<usize>,
) -> Result<(), Violation> {
    // Radios share no addresses, and nodes that choose their links know them already.
    if world.run_config.link.datagram || world.nodes_choose() {
        return Ok(());
    }
    // Hostile nodes keep a network busy, so the wait would cost too much CPU time.
    if !world.roles.byzantine.is_empty() {
        return Ok(());
    }
    let Some(Triangle { light, friend, validator }) = find_triangle(world, core) else {
        return Ok(());
    };
    let latency_us = world.run_config.link.latency.most();
    let link_us = DIAL_MICROS + LINK_MESSAGES * latency_us + SLACK_US;
    world.nodes[light].client.dials_itself = true;
    world.leave(light);
    world.give(light, Event::Discovered { endpoint: endpoint(friend) });
    world.run_for(link_us)?;
    world.give(validator, Event::Reachable { endpoint: endpoint(validator) });

    // The address reaches the neighbour, which then responds to a request.
    let allowed_us = REQUEST_US + 3 * latency_us + link_us;
    let end_us = world.now.as_micros() + allowed_us;
    let peer = world.address(validator).peer;
    let has_address = |node: &Node<Light>| {
        node.validator_endpoints().get(&peer).is_some_and(|announced| !announced.is_empty())
    };
    while !world.light_node(light).is_some_and(has_address) {
        if world.now.as_micros() >= end_us {
            let message = format!(
                "a light node does not find validator {validator} through node {friend} within {} ms",
                allowed_us / 1_000
            );
            return Err(world.failure(Check::Liveness, Some(light), message));
        }
        world.run_for(LOOK_EVERY_US)?;
    }
    world.count("light node found a validator");
    world.nodes[light].client.dials_itself = false;
    world.pairs.of(light).to_vec().into_iter().for_each(|pair| world.dial(pair));
    Ok(())
}

fn find_triangle(world: &World, core: &SortedSet<usize>) -> Option<Triangle> {
    let neighbours = |node: usize| {
        let pairs = world.pairs.of(node).iter().map(|pair| &world.pairs[*pair]);
        let ends = pairs.filter(|pair| pair.is_up()).flat_map(|pair| pair.ends);
        ends.filter(|end| *end != node && core.contains(end)).collect::<SortedSet<usize>>()
    };
    core.iter().find_map(|&light| {
        let validators = world.light_node(light)?.follower().validators();
        let peers = neighbours(light);
        peers.iter().find_map(|&validator| {
            validators.index(&world.address(validator).peer)?;
            let friend = *neighbours(validator).intersection(&peers).next()?;
            Some(Triangle { light, friend, validator })
        })
    })
}
