//! Private networks: sealing, key rotation and relays.

mod abandoned;
mod members;

use super::light::LIGHT;
use super::*;
use crate::chain::{Nonce, Transaction};
use crate::event::Fault;
use crate::identity::{Epoch, PeerId};
use crate::keyring::{NetworkKey, NoRotation};
use crate::mesh::{self, Attempt, Lane, Rate};
use crate::node::common::mesh_io::{Delivery, FromPeer};
use crate::node::common::packet::Packet;
use crate::node::{RelaySetup, SnapshotConfig};
use crate::wire::{decode, encode};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);

fn key() -> StoredKeys {
    StoredKeys::of(NetworkKey::first(&mut Rng::new([5; 32])))
}

impl World {
    /// Four validators and two players who have a key, and three more identities without.
    fn private(linked: fn(usize, usize) -> bool) -> Self {
        let mut world = Self::stopped(4, 5, linked, true);
        for host in &mut world.hosts[..6] {
            host.keys = key();
        }
        world
    }

    fn start_all(&mut self, indexes: impl IntoIterator<Item = usize>) {
        indexes.into_iter().for_each(|index| self.start(index));
    }

    fn start_relay(&mut self, index: usize) {
        let host = &mut self.hosts[index];
        let setup = RelaySetup {
            network: self.genesis.network(),
            work_bits: BITS,
            keypair: host.keypair.clone(),
            proof: host.proof,
            seed: [index as u8; 32],
            mesh: self.config.mesh.clone(),
        };
        host.relay = Some(Relay::new(setup, self.now));
        self.link_up(index);
    }

    fn ask(&mut self, index: usize, command: Command) -> Result<CommandId, Refusal> {
        let node = self.hosts[index].node.as_mut().expect("it runs");
        let outcome = node.submit(self.now, command);
        self.perform_actions(index);
        outcome
    }

    fn rotate(&mut self, index: usize, without: &[usize]) -> Result<CommandId, Refusal> {
        let without = without.iter().map(|it| self.address(*it).peer).collect();
        self.ask(index, Command::Rotate { without, with: vec![] })
    }

    fn version(&self, index: usize) -> u32 {
        self.node(index).status().private.expect("it is private").version
    }

    fn versions(&self) -> Vec<u32> {
        (0..6).filter(|it| self.hosts[*it].node.is_some()).map(|it| self.version(it)).collect()
    }

    /// Funds both players, so that they have accounts and a rotation includes them.
    fn pay_players(&mut self) {
        for player in [4, 5] {
            let to = self.address(player);
            self.execute(0, Operation::Transfer { to, amount: Chips(100) });
        }
    }
}

/// Two halves of the validators, with a relay between them.
const fn halves(one: usize, other: usize) -> bool {
    matches!((one, other), (0, 1) | (1, 0) | (2, 3) | (3, 2) | (6, _) | (_, 6))
}

#[test]
fn members_play_through_a_relay_that_has_no_key() {
    let mut world = World::private(halves);
    world.start_all(0..4);
    world.start_relay(6);
    world.open_table();
    world.execute(2, Operation::Sit { table: TABLE });
    world.bet(2, "pass", 100);
    world.roll(2);
    world.assert_equal_states();
    let status = world.hosts[6].relay.as_ref().unwrap().status();
    let status = status.relay.unwrap();
    assert!(status.carried > 20, "{status:?}");
    assert_eq!((status.in_the_clear, status.refused), (0, 0));
    assert_eq!(world.node(0).status().private.unwrap().strangers, 1);
}

#[test]
fn halves_that_each_rotated_the_key_agree_again_through_a_relay() {
    // Before and after the grace period of the last key that both halves have.
    for pause in [SECOND, 2 * MINUTE] {
        let mut world = World::private(halves);
        world.start_all(0..4);
        for (proposes, endorses) in [(0, 1), (0, 1), (0, 1), (2, 3), (2, 3)] {
            world.run_until(SECOND, |_| false);
            let id = world.rotate(proposes, &[]).unwrap();
            world.run_until(SECOND, |_| false);
            world.ask(endorses, Command::Endorse { rotation: id }).unwrap();
        }
        world.run_until(pause, |_| false);
        assert_eq!(world.versions(), [3, 3, 2, 2]);
        world.start_relay(6);
        let agree = |world: &World| world.versions() == [3; 4];
        assert!(world.run_until(2 * MINUTE, agree), "{:?}", world.versions());
        world.open_table();
        world.assert_equal_states();
    }
}

#[test]
fn direct_messages_cross_a_relay() {
    let mut world = World::private(halves);
    world.start_all(0..4);
    world.start_relay(6);
    world.run_until(SECOND, |_| false);
    let to = world.address(3).peer;
    let words = crate::chat::Words::new("hello").unwrap();
    let room = crate::chat::Room::Peer(to);
    let id = world.ask(0, Command::Say { room, words }).unwrap();
    let arrived = Notice::Delivered { id, to };
    let done = |world: &World| world.hosts[0].notices.contains(&arrived);
    assert!(world.run_until(MINUTE, done));
}

#[test]
fn a_node_without_the_key_is_ignored_and_reports_why() {
    let mut world = World::private(|_, _| true);
    world.start_all(0..4);
    world.open_table();
    let fault = CloseReason::Fault(Fault::Unsealed);
    // It is connected to one member, to which it sends an unsealed message.
    world.linked = |one, other| one < 4 && other < 4 || one + other == 7;
    world.closes = Some((0, fault));
    world.start(7);
    world.run_until(SECOND, |_| false);
    assert_eq!(world.closes, None, "it was closed");
    assert_eq!(world.node(7).status().height, Height(0));
    let why = world.why(7);
    assert!(why.contains("this network is private"), "{why}");
}

#[test]
fn a_rotation_needs_two_of_four_validators_and_excludes_unlisted_nodes() {
    let mut world = World::private(|_, _| true);
    world.start_all(0..6);
    world.pay_players();
    assert_eq!(world.rotate(4, &[5]), Err(Refusal::NoRotation(NoRotation::NotAValidator)));
    assert_eq!(world.rotate(0, &[1]), Err(Refusal::NoRotation(NoRotation::LeavesOutValidator)));
    let id = world.rotate(0, &[5]).unwrap();
    world.run_until(SECOND, |_| false);
    assert_eq!(world.versions(), [0; 6], "one alone changes nothing");
    let (version, by, needed) = (1, 1, 2);
    let proposed = Notice::RotationProposed { id, version, by, needed };
    assert!(world.hosts[3].notices.contains(&proposed));
    let pending = world.node(3).status().private.unwrap().pending;
    assert_eq!((pending.len(), pending[0].id, &pending[0].endorsed_by), (1, id, &vec![0]));

    world.ask(3, Command::Endorse { rotation: id }).unwrap();
    world.run_until(SECOND, |_| false);
    assert_eq!(world.versions(), [1, 1, 1, 1, 1, 0]);
    assert!(world.hosts[5].notices.contains(&Notice::LeftOut));
    let unknown = world.ask(2, Command::Endorse { rotation: id });
    assert_eq!(unknown, Err(Refusal::NoRotation(NoRotation::Unknown)));

    // Members continue; the excluded node receives nothing.
    let height = world.node(5).status().height;
    let to = world.address(4);
    let id = world.submit(0, Operation::Transfer { to, amount: Chips(1) }).unwrap();
    assert!(world.run_until(MINUTE, |world| world.done(0, id).is_some()));
    world.run_until(SECOND, |_| false);
    assert!(world.node(4).status().height > height);
    assert_eq!(world.node(5).status().height, height);
    assert!(world.why(5).contains("left out"));
}

#[test]
fn a_returning_node_gets_the_new_key_from_the_first_member_it_connects_to() {
    let mut world = World::private(|_, _| true);
    world.start_all(0..6);
    world.pay_players();
    world.kill(5);
    world.kill(3);
    for (proposes, endorses) in [(0, 1), (1, 2)] {
        let id = world.rotate(proposes, &[]).unwrap();
        world.run_until(SECOND, |_| false);
        world.ask(endorses, Command::Endorse { rotation: id }).unwrap();
        world.run_until(2 * MINUTE, |_| false);
    }
    assert_eq!(world.versions(), [2; 4]);
    // A validator and a player come back with the first key, and a node with the newest from disk.
    world.kill(4);
    world.start_all(3..6);
    let level = |world: &World| world.versions() == [2; 6];
    assert!(world.run_until(MINUTE, level), "{:?}", world.versions());
    world.open_table();
    world.roll_of_nobody();
    world.assert_equal_states();
}

impl World {
    fn roll_of_nobody(&mut self) {
        self.execute(4, Operation::Sit { table: TABLE });
        self.bet(4, "pass", 10);
        self.roll(4);
    }
}

#[test]
fn a_single_validator_rotates_the_key_immediately() {
    let mut world = World::stopped(1, 1, |_, _| true, true);
    for host in &mut world.hosts {
        host.keys = key();
    }
    world.start_all(0..2);
    let with: Vec<PeerId> = vec![world.address(1).peer];
    world.run_until(SECOND, |_| false);
    world.ask(0, Command::Rotate { without: vec![], with }).unwrap();
    world.run_until(SECOND, |_| false);
    assert_eq!((world.version(0), world.version(1)), (1, 1));
    let refusal = World::new(1, 0).rotate(0, &[]);
    assert_eq!(refusal, Err(Refusal::NoRotation(NoRotation::NotPrivate)));
}

#[test]
fn a_spectator_reads_chat_only_while_it_has_the_key() {
    let mut world = World::stopped(1, LIGHT, |_, _| true, true);
    (world.hosts[0].keys, world.hosts[LIGHT].keys) = (key(), key());
    world.start(0);
    world.start_light([7; 32]);
    world.open_table();
    world.watch(TABLE);
    let room = crate::chat::Room::Table(TABLE);
    world.say(0, room, "members").unwrap();
    world.run_until(SECOND, |_| false);
    assert_eq!(world.node(0).standing().subscribers, 1);
    world.rotate(0, &[LIGHT]).unwrap();
    world.run_until(SECOND, |_| false);
    // The timing of pushes would show when the entries change.
    world.watch(TableId(2));
    assert_eq!(world.node(0).standing().subscribers, 0);
    world.say(0, room, "secret").unwrap();
    world.run_until(SECOND, |_| false);
    assert_eq!(world.lines_seen(LIGHT), [(room, 0, "members".into())]);
}

/// The validators are connected only through the relay.
const fn star(one: usize, other: usize) -> bool {
    one == 6 || other == 6
}

#[test]
fn a_node_behind_a_relay_catches_up_over_circuits() {
    let mut world = World::private(star);
    world.start_all(0..3);
    world.start_relay(6);
    let pay = |world: &mut World| {
        let to = world.address(1);
        world.execute(0, Operation::Transfer { to, amount: Chips(1) });
    };
    let level = |world: &World| world.node(3).status().height == world.node(0).status().height;
    let catches_up = |world: &mut World| {
        // More than the relay's gossip cache holds.
        (0..100).for_each(|_| pay(world));
        world.start(3);
        assert!(world.run_until(MINUTE, level), "{:?}", world.node(3).status());
        world.assert_equal_states();
    };
    catches_up(&mut world);
    world.kill(3);
    catches_up(&mut world);
    let status = world.hosts[6].relay.as_ref().unwrap().status().relay.unwrap();
    assert_eq!((status.in_the_clear, status.refused), (0, 0));
}

#[test]
fn a_node_behind_a_relay_takes_a_snapshot_of_a_later_epoch() {
    let mut world = World::private(star);
    world.config.snapshots =
        SnapshotConfig { interval: 4, threshold: 4, ..SnapshotConfig::default() };
    world.start_all(0..4);
    world.start_relay(6);
    (0..4).for_each(|_| world.pay_players());
    epochs::upgrade(&mut world);
    (0..4).for_each(|_| world.pay_players());
    // Neither recent gossip nor a journal can supply the blocks of the first epoch.
    world.run_until(MINUTE, |_| false);
    let records = world.hosts.iter_mut().flat_map(|host| &mut host.journal);
    records.filter(|it| matches!(it.label, Label::Block(_))).for_each(|it| it.label = Label::Plain);
    world.start(4);
    let goal = world.node(0).status().height;
    let has_followed = |world: &World| world.node(4).state().meta().epoch == Epoch(1);
    assert!(world.run_until(MINUTE, has_followed), "{}", world.why(4));
    assert!(world.node(4).status().height.0 + 8 > goal.0);
}

#[test]
fn a_relay_gets_no_epoch_ends_by_asking_in_its_own_name_or_a_members() {
    let mut world = World::private(star);
    world.start_all(0..2);
    world.start_relay(6);
    world.run_until(SECOND, |_| false);
    let (relay, member) = (world.hosts[0].links[&6], world.address(1).peer);
    let (peer, message) = (world.address(6).peer, Packet::AskEnds(Epoch(0)).encode());
    let node = world.hosts[0].node.as_mut().unwrap();
    node.on_relayed(relay, member, message.clone());
    let request = Delivery { link: relay, peer, message, gossip: None, key: None };
    node.on_peer_event(FromPeer::Message(request));
    node.handle(world.now, Event::Tick);
    assert_eq!(node.poll(), None);
}

#[test]
fn a_transaction_sent_to_an_isolated_relay_later_reaches_the_validators() {
    let mut world = World::private(star);
    world.start_all(0..5);
    world.start_relay(6);
    world.pay_players();
    (0..4).for_each(|index| world.kill(index));
    let to = world.address(0);
    let id = world.submit(4, Operation::Transfer { to, amount: Chips(1) }).unwrap();
    world.run_until(MINUTE, |_| false);
    world.start_all(0..4);
    assert!(world.run_until(MINUTE, |world| world.done(4, id).is_some()), "{}", world.why(4));
}

#[test]
fn relayed_junk_penalises_neither_the_relay_nor_the_claimed_sender() {
    let mut world = World::private(star);
    world.start_all(0..4);
    world.start_relay(6);
    world.run_until(SECOND, |_| false);
    let (relay, peer) = (world.hosts[0].links[&6], world.address(1).peer);
    let node = world.hosts[0].node.as_mut().unwrap();
    for peer in [peer, PeerId([9; 32])].repeat(60_000) {
        node.on_relayed(relay, peer, Bytes::from_static(b"junk"));
    }
    // `World` panics if a link is closed.
    world.pay_players();
}

#[test]
fn a_members_useless_gossip_is_rate_limited_and_does_not_close_the_relays_link() {
    for is_forged in [false, true] {
        let mut world = World::private(star);
        world.config.mesh.allowance.work = Rate { burst: 200, per_second: 20 };
        world.start_all(0..4);
        world.start_relay(6);
        world.run_until(SECOND, |_| false);
        let (relay, sender) = (world.hosts[0].links[&6], world.address(1));
        for amount in (1..300).map(Chips) {
            let (nonce, expires) = (Nonce(0), Height(1_000));
            let operation = Operation::Transfer { to: sender, amount };
            let stale = Transaction { sender, nonce, expires, operation };
            let mut bytes =
                encode(stale.sign(&world.hosts[1].keypair, world.genesis.network()).signed());
            *bytes.last_mut().unwrap() ^= u8::from(is_forged);
            let packet = Packet::Transaction(decode(&bytes, bytes.len()).unwrap());
            world.hosts[1].node.as_mut().unwrap().broadcast(&packet, Attempt::default());
        }
        world.deliver(1, Event::Tick);
        // `World` panics if a link is closed.
        let is_limited = (0..200).any(|_| {
            world.run_until(SECOND / 200, |_| false);
            let node = world.hosts[0].node.as_mut().unwrap();
            node.privacy.is_over_budget(world.now, relay)
        });
        assert!(is_limited, "forged: {is_forged}");
        world.pay_players();
    }
}

#[test]
fn a_relay_pays_for_every_signature_of_a_bad_certificate_and_cannot_reconnect_to_refill() {
    let mut world = World::private(star);
    world.config.mesh.allowance.work = Rate { burst: 200, per_second: 1 };
    world.start(0);
    let is_over_budget = [18, 1, 0].map(|certificates| {
        world.kill(6);
        world.start_relay(6);
        world.run_until(SECOND / 10, |_| false);
        let (relay, node) = (world.hosts[0].links[&6], world.hosts[0].node.as_mut().unwrap());
        (0..certificates).for_each(|_| node.penalise_member(relay, Fault::BadCertificate));
        node.privacy.is_over_budget(world.now, relay)
    });
    assert_eq!(is_over_budget, [false, true, true]);
}

#[test]
fn gossip_from_a_relay_is_dropped_while_it_is_over_budget() {
    for (certificates, accepted) in [(0, 1), (19, 0)] {
        let mut world = World::private(star);
        world.config.mesh.allowance.work = Rate { burst: 200, per_second: 1 };
        world.start(0);
        world.start_relay(6);
        world.run_until(SECOND / 10, |_| false);
        let (sender, network) = (world.address(1), world.genesis.network());
        let operation = Operation::Transfer { to: sender, amount: Chips(1) };
        let transfer = Transaction { sender, nonce: Nonce(1), expires: Height(100), operation };
        let signed = transfer.sign(&world.hosts[1].keypair, network).signed().clone();
        let (link, peer) = (world.hosts[0].links[&6], world.address(6).peer);
        let node = world.hosts[0].node.as_mut().unwrap();
        (0..certificates).for_each(|_| node.penalise_member(link, Fault::BadCertificate));
        node.on_peer_event(FromPeer::Message(Delivery {
            link,
            peer,
            message: Packet::Transaction(signed).encode(),
            gossip: Some(Attempt::default()),
            key: Some(NetworkKey::first(&mut Rng::new([5; 32])).id(network)),
        }));
        assert_eq!(node.status().waiting_transactions, accepted);
    }
}

#[test]
fn a_relay_limits_tiny_gossip_from_one_link_below_its_outbound_quota() {
    let mut world = World::private(star);
    world.start(0);
    world.start_relay(6);
    world.run_until(SECOND, |_| false);
    // 2,000 messages a second: within the quota, and within the relay's limit in bytes.
    for number in 0..20_000u32 {
        let (node, lane) = (world.hosts[0].node.as_mut().unwrap(), Lane::Votes);
        let message = node.seal_gossip(None, lane, encode(&number).into());
        let (author, serial, attempt, from) = (None, None, Attempt::default(), None);
        let input = mesh::Input::Broadcast { lane, author, serial, attempt, message, from };
        node.mesh.handle(world.now, input);
        world.deliver(0, Event::Tick);
        world.run_until(SECOND / 2_000, |_| false);
    }
    let status = world.hosts[6].relay.as_ref().unwrap().status().relay.unwrap();
    assert!(status.refused > 1_000, "{status:?}");
}
