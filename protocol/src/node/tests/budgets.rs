//! Rate limits per identity, and the notices about peers that exceed them.

use super::*;
use crate::chain::{Nonce, Transaction};
use crate::event::{CloseReason, Fault, Response, Severity, Suspicion};
use crate::identity::PeerId;
use crate::mesh::{Attempt, Rate};
use crate::node::common::mesh_io::{Delivery, FromPeer};
use crate::node::common::packet::Packet;

const GOSSIP: Option<Attempt> = Some(Attempt(0));

fn opening(number: usize) -> Operation {
    let name = Text::new(alloc::format!("table {number}")).unwrap();
    Operation::OpenTable { name, rules: rules(), bank: Chips(10) }
}

fn tables(world: &World, index: usize) -> usize {
    world.hosts[index].node.as_ref().unwrap().state().tables().count()
}

#[test]
fn an_identity_opens_five_tables_at_once_and_then_one_every_twelve_seconds() {
    let mut world = World::new(4, 0);
    for number in 0..5 {
        world.execute(0, opening(number));
    }
    assert_eq!(world.submit(0, opening(5)), Err(Refusal::TooManyTables));
    world.run_until(Duration::from_secs(12), |_| false);
    world.execute(0, opening(5));
    assert_eq!(world.submit(0, opening(6)), Err(Refusal::TooManyTables));
    world.execute(1, opening(7));
}

#[test]
fn peers_enforce_the_opening_rate_limit_on_a_node_that_ignores_it() {
    let mut world = World::stopped(4, 1, |_, _| true, true);
    world.config.openings = Rate { burst: 1_000, per_second: 1_000 };
    world.start(4);
    world.config = Config::default();
    (0..4).for_each(|index| world.start(index));
    let to = world.address(4);
    world.execute(0, Operation::Transfer { to, amount: Chips(1_000) });
    for number in 0..10 {
        world.submit(4, opening(number)).unwrap();
    }
    world.run_until(Duration::from_secs(9), |_| false);
    assert_eq!(tables(&world, 0), 5);
    // It offers the others again, and peers accept them as their rate limit allows.
    world.run_until(Duration::from_secs(27), |_| false);
    assert!((6..=8).contains(&tables(&world, 0)), "{}", tables(&world, 0));
}

/// Delivers a packet and returns the resulting notices of misbehaviour.
fn deliver_packet(
    world: &mut World,
    by: usize,
    to: usize,
    gossip: Option<Attempt>,
    packet: &Packet,
) -> Vec<Notice> {
    let (link, peer) = (world.hosts[to].links[&by], world.hosts[by].keypair.peer());
    let message = packet.encode();
    let node = world.hosts[to].node.as_mut().unwrap();
    let delivery = Delivery { link, peer, message, gossip, key: None };
    node.on_peer_event(FromPeer::Message(delivery));
    node.run_until_idle();
    let actions = core::iter::from_fn(|| node.poll());
    let notices = actions.filter_map(|action| match action {
        Action::Notify(notice @ (Notice::Misbehaved { .. } | Notice::Suspicious { .. })) => {
            Some(notice)
        }
        Action::Close { reason, .. } => {
            assert!(matches!(reason, CloseReason::Fault(_) | CloseReason::Banned));
            None
        }
        _ => None,
    });
    notices.collect()
}

#[test]
fn a_forged_transfer_is_reported_as_suspicious() {
    let mut world = World::new(4, 0);
    world.run_until(Duration::from_secs(1), |_| false);
    let thief: PeerId = world.hosts[1].keypair.peer();
    let transaction = Transaction {
        sender: world.address(2),
        nonce: Nonce(1),
        expires: Height(1_000),
        operation: Operation::Transfer { to: world.address(1), amount: Chips(1_000) },
    };
    let network = world.genesis.network();
    let honest = transaction.sign(&world.hosts[2].keypair, network).signed().clone();
    let mut bytes = crate::wire::encode(&honest);
    *bytes.last_mut().unwrap() ^= 1;
    let forged = crate::wire::decode(&bytes, bytes.len()).unwrap();
    let link = world.hosts[0].links[&1];
    let (peer, response) = (Some(thief), Response::Disconnected);
    let (suspicion, severity) = (Suspicion::UnauthorizedTransfer, Severity::High);
    let fault = Fault::ForgedTransaction;
    assert_eq!(
        deliver_packet(&mut world, 1, 0, GOSSIP, &Packet::Transaction(forged)),
        [
            Notice::Misbehaved { link, peer, fault, response },
            Notice::Suspicious { suspicion, peer, severity, response },
        ]
    );
    assert_eq!(deliver_packet(&mut world, 2, 0, GOSSIP, &Packet::Transaction(honest)), []);
}

#[test]
fn a_flood_of_requests_closes_the_link() {
    let mut world = World::new(4, 0);
    world.run_until(Duration::from_secs(1), |_| false);
    let packet = Packet::AskGenesis;
    let allowed = world.config.mesh.allowance.work.burst / packet.traits().work;
    let (link, thief) = (world.hosts[0].links[&1], world.hosts[1].keypair.peer());
    for _ in 0..allowed {
        assert_eq!(deliver_packet(&mut world, 1, 0, None, &packet), []);
    }
    let (peer, response) = (Some(thief), Response::Disconnected);
    let (suspicion, severity) = (Suspicion::Flooding, Severity::Medium);
    assert_eq!(
        deliver_packet(&mut world, 1, 0, None, &packet),
        [
            Notice::Misbehaved { link, peer, fault: Fault::Flooding, response },
            Notice::Suspicious { suspicion, peer, severity, response },
        ]
    );
}
