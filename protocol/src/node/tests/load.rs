//! Floods of transactions must not lock others out, and a waiting bet must not keep a network busy.

use super::epochs::{change, upgrade};
use super::guards::faults_seen_by;
use super::*;
use crate::chain::{Nonce, SignedTransaction, Transaction};
use crate::craps::Phase;
use crate::light::{Objection, Question, Reaction, Reason, Subject};
use crate::mesh::Attempt;
use crate::node::common::mesh_io::{Delivery, FromPeer};
use crate::node::common::packet::Packet;
use crate::node::full::pending::CONGESTED_SHARE;

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);

/// The node that is not a validator.
const OUTSIDER: usize = 4;

pub(super) fn address_of(key: &Keypair) -> Address {
    Address { peer: key.peer(), proof: ProofOfWork::mine(key.peer(), BITS) }
}

pub(super) fn pay(world: &World, chips: u64) -> Operation {
    Operation::Transfer { to: world.address(0), amount: Chips(chips) }
}

impl World {
    /// Creates `count` accounts with `chips` each.
    pub(super) fn accounts(&mut self, count: u32, chips: u64) -> Vec<Keypair> {
        let key = |index: u32| Keypair::from_seed(Hash::of("bitcraps test key", &index).0);
        let keys: Vec<Keypair> = (0..count).map(key).collect();
        for (key, payer) in keys.iter().zip((0..self.genesis.validators.len()).cycle()) {
            self.execute(payer, Operation::Transfer { to: address_of(key), amount: Chips(chips) });
        }
        keys
    }

    pub(super) fn sign(
        &self,
        key: &Keypair,
        nonce: u64,
        operation: Operation,
    ) -> SignedTransaction {
        let (sender, nonce, expires) = (address_of(key), Nonce(nonce), Height(50_000));
        let transaction = Transaction { sender, nonce, expires, operation };
        transaction.sign(key, self.genesis.network()).signed().clone()
    }

    /// Makes the outsider gossip 64 unchecked transfers from each account.
    pub(super) fn flood(&mut self, keys: &[Keypair], chips: u64) {
        for key in keys {
            for nonce in 1..=64 {
                let packet = Packet::Transaction(self.sign(key, nonce, pay(self, chips)));
                self.hosts[OUTSIDER].node.as_mut().unwrap().broadcast(&packet, Attempt::default());
            }
            self.deliver(OUTSIDER, Event::Tick);
            self.run_until(SECOND / 10, |_| false);
        }
    }

    /// Delivers a packet from the outsider directly to node 0, as if from a light node.
    pub(super) fn as_client(&mut self, packet: &Packet) {
        let (link, peer) = (self.hosts[0].links[&OUTSIDER], self.address(OUTSIDER).peer);
        let delivery = Delivery { link, peer, message: packet.encode(), gossip: None, key: None };
        let node = self.hosts[0].node.as_mut().unwrap();
        node.on_peer_event(FromPeer::Message(delivery));
        node.run_until_idle();
    }

    fn pending(&self, index: usize) -> usize {
        self.node(index).chain.mempool_len()
    }

    pub(super) fn height(&self) -> u64 {
        self.node(0).header().height.0
    }

    /// Opens a table with the default timers, and seats nodes 1 and 2.
    fn seat_two(&mut self) {
        let (name, rules) = (Text::new("slow").unwrap(), Rules::default());
        self.execute(0, Operation::OpenTable { name, rules, bank: Chips(5000) });
        (1..3).for_each(|index| self.execute(index, Operation::Sit { table: TABLE }));
    }

    /// How long the shooter has left by the wall clock.
    fn shooter_has(&self) -> Duration {
        let deadline = self.node(0).state().table(TABLE).unwrap().table.deadline().unwrap();
        Duration::from_millis(deadline.0 - self.node(0).wall_clock().0)
    }
}

#[test]
fn unfunded_transfers_do_not_block_other_transactions() {
    let mut world = World::new(4, 1);
    let keys = world.accounts(70, 1);
    world.flood(&keys, 2);
    world.kill(OUTSIDER);
    assert_eq!([0, 1, 2, 3].map(|index| world.pending(index)), [1024; 4]);
    let began = world.now;
    world.execute(1, pay(&world, 1));
    assert!(world.now - began < SECOND / 10);
    world.run_until(6 * MINUTE, |_| false);
    assert_eq!([0, 1, 2, 3].map(|index| world.pending(index)), [0; 4]);
    assert_eq!(faults_seen_by(&world, 0), []);
}

#[test]
fn junk_is_relayed_at_a_limited_rate() {
    let mut world =
        World::with_links(4, 1, |one, other| one.max(other) < OUTSIDER || one.min(other) == 0);
    let keys = world.accounts(10, 1);
    world.flood(&keys, 2);
    assert_eq!(world.pending(0), 640);
    assert!((256..=256 + 32).contains(&world.pending(1)), "{}", world.pending(1));
}

#[test]
fn an_evicted_transaction_is_fetched_again_once_it_can_be_executed() {
    let mut world = World::new(4, 1);
    let to = world.address(OUTSIDER);
    world.execute(0, Operation::Transfer { to, amount: Chips(100) });
    // Its node holds it although it is unfunded, as if the chips had been spent since.
    let key = world.hosts[OUTSIDER].keypair.clone();
    let signed = world.sign(&key, 1, pay(&world, 200));
    let node = world.hosts[OUTSIDER].node.as_mut().unwrap();
    node.chain.submit(node.chain.verify(signed.clone()).unwrap()).unwrap();
    node.chain.pin(&signed.id());
    world.deliver(OUTSIDER, Event::Tick);
    let is_evicted = |world: &World| (0..4).all(|it| world.node(it).standing().evictions > 0);
    assert!(world.run_until(10 * MINUTE, is_evicted));
    world.execute(0, Operation::Transfer { to, amount: Chips(100) });
    assert!(world.run_until(MINUTE, |world| !world.node(OUTSIDER).is_waiting(&signed.id())));
    assert_eq!(world.node(0).state().account(&to.peer).unwrap().balance, Chips(0));
}

#[test]
fn a_full_mempool_has_room_for_a_change_of_validators() {
    let mut world = World::new(4, 1);
    upgrade(&mut world);
    let keys = world.accounts(65, 500);
    // Without a quorum nothing leaves the mempool.
    (2..4).for_each(|index| world.kill(index));
    world.flood(&keys, 1);
    assert_eq!(world.pending(1), 4096);
    let change = change(&world, &[3], &[]).into();
    let id = world.submit(0, Operation::Propose { change }).unwrap();
    assert!(world.run_until(SECOND, |world| world.node(1).is_waiting(&id)));
    let before = world.height();
    world.kill(OUTSIDER);
    world.start(2);
    assert!(world.run_until(MINUTE, |world| world.done(0, id).is_some()));
    assert!(world.done(0, id).unwrap().0 <= before + 2, "it goes before the backlog");
}

#[test]
fn a_proposed_validator_has_reserved_room_for_its_approval_only() {
    let mut world = World::new(4, 1);
    upgrade(&mut world);
    world.execute(0, Operation::Transfer { to: world.address(OUTSIDER), amount: Chips(1) });
    let change = change(&world, &[], &[OUTSIDER]);
    let (proposer, hash) = (world.address(0).peer, change.hash());
    world.execute(0, Operation::Propose { change: change.into() });
    let key = world.hosts[OUTSIDER].keypair.clone();
    let is_reserved = |world: &World, nonce, change| {
        let signed = world.sign(&key, nonce, Operation::Approve { proposer, change });
        world.node(1).chain.bypasses_congestion(&signed.read().unwrap())
    };
    assert_eq!([hash, Hash::default()].map(|it| is_reserved(&world, 1, it)), [true, false]);
    let first = Command::Submit(world.sign(&key, 1, Operation::Approve { proposer, change: hash }));
    world.hosts[1].node.as_mut().unwrap().submit(world.now, first).unwrap();
    assert!(!is_reserved(&world, 2, hash));
}

#[test]
fn a_validator_without_chips_can_propose_a_limited_number_of_changes_during_a_flood() {
    let mut world = World::new(4, 1);
    upgrade(&mut world);
    let key = world.accounts(1, 1).remove(0);
    let balance = world.node(1).state().account(&world.address(1).peer).unwrap().balance;
    world.execute(1, pay(&world, balance.0));
    let (began, mut proposed) = (world.now, 0);
    for _ in 0..400 {
        let nonce = world.node(2).chain.next_nonce(&key.peer()).unwrap().0;
        let to_self = Operation::Transfer { to: address_of(&key), amount: Chips(1) };
        let flood = Command::Submit(world.sign(&key, nonce, to_self));
        let _ = world.hosts[2].node.as_mut().unwrap().submit(world.now, flood);
        world.perform_actions(2);
        world.execute(1, Operation::Propose { change: change(&world, &[3], &[]).into() });
        proposed += 1;
        if world.now - began > MINUTE {
            break;
        }
    }
    assert!((100..250).contains(&proposed), "{proposed}");
}

#[test]
fn congestion_refuses_only_clients_that_have_their_share_pending() {
    let mut world = World::new(4, 1);
    let keys = world.accounts(25, 500);
    let (client, flooders) = keys.split_first().unwrap();
    (2..4).for_each(|index| world.kill(index));
    world.flood(flooders, 1);
    assert!(world.node(0).standing().is_congested);
    let submit = |world: &mut World, nonce| {
        let command = Command::Submit(world.sign(client, nonce, pay(world, 1)));
        world.hosts[1].node.as_mut().unwrap().submit(world.now, command).err()
    };
    let refusals: Vec<_> = (1..=4).map(|nonce| submit(&mut world, nonce)).collect();
    assert_eq!(refusals, [None, None, None, Some(Refusal::MempoolFull)]);
    for _ in 0..10 {
        world.submit(1, pay(&world, 1)).expect("its own account is limited by its nonces alone");
    }
}

#[test]
fn a_refused_submission_is_not_verified_and_not_overtaken() {
    let mut world = World::new(4, 1);
    let keys = world.accounts(25, 500);
    let (client, flooders) = keys.split_first().unwrap();
    (2..4).for_each(|index| world.kill(index));
    world.flood(flooders, 1);
    world.as_client(&Packet::AskLight(Question { above: Height(0), subject: Subject::Headers }));
    let share = CONGESTED_SHARE as u64;
    let signed: Vec<_> = (1..=share + 3).map(|it| world.sign(client, it, pay(&world, 1))).collect();
    let is_taken = |world: &mut World, index: usize| {
        world.as_client(&Packet::Transaction(signed[index].clone()));
        world.node(0).is_waiting(&signed[index].id())
    };
    assert_eq!([0, 1, 2, 3].map(|index| is_taken(&mut world, index)), [true, true, true, false]);

    let link = world.hosts[0].links[&OUTSIDER];
    let holds = |world: &mut World| world.hosts[0].node.as_mut().unwrap().should_hold_frames(link);
    assert!(!holds(&mut world));
    assert_eq!([3; 16].map(|index| is_taken(&mut world, index)), [false; 16]);
    assert!(holds(&mut world), "it ignores refusals");

    let mut forged = crate::wire::encode(&signed[3]);
    *forged.last_mut().unwrap() ^= 1;
    world.as_client(&Packet::Transaction(crate::wire::decode(&forged, forged.len()).unwrap()));
    world.perform_actions(0);
    assert_eq!(faults_seen_by(&world, 0), [], "its signature was not looked at");

    // The client has room again, but the refused nonce goes first.
    let node = world.hosts[0].node.as_mut().unwrap();
    signed[..3]
        .iter()
        .for_each(|it| node.report_dropped_to_clients(&it.id(), &Objection::MempoolFull));
    assert_eq!([4, 3, 5, 4].map(|index| is_taken(&mut world, index)), [false, true, false, true]);
}

#[test]
fn a_light_node_submits_an_evicted_transaction_again() {
    let mut world = World::with_light(500);
    (2..4).for_each(|index| world.kill(index));
    let id = world.operate(pay(&world, 1)).unwrap();
    world.run_until(SECOND, |_| false);
    for index in 0..2 {
        let link = world.hosts[index].links[&OUTSIDER];
        let reaction = Reaction::Refused(Reason::of(&Objection::Rejected(Rejection::NoRoom)));
        world.hosts[index].node.as_mut().unwrap().unicast(link, &Packet::Reaction { id, reaction });
        world.deliver(index, Event::Tick);
    }
    world.run_until(SECOND / 10, |_| false);
    let is_taken =
        |world: &World| world.hosts[OUTSIDER].light.as_ref().unwrap().outbox.is_accepted(&id);
    assert!(!is_taken(&world));
    assert!(world.run_until(MINUTE, is_taken));
}

#[test]
fn a_network_sleeps_while_a_bet_waits_and_wakes_for_the_house() {
    let mut world = World::new(4, 0);
    world.seat_two();
    world.bet(1, "pass", 10);
    world.bet(2, "field", 10);
    let (before, deadline) = (world.height(), world.now + world.shooter_has());
    let is_thrown = |world: &World| {
        let table = &world.node(0).state().table(TABLE).unwrap().table;
        matches!(table.phase(), Phase::Rolling { .. })
    };
    assert!(world.run_until(2 * MINUTE, is_thrown));
    assert!((deadline..deadline + SECOND / 10).contains(&world.now));
    // One every ten seconds, two for the end of the betting time and two for the throw.
    assert!(world.height() - before <= 10, "{} blocks", world.height() - before);
    assert_eq!(world.node(0).header().view.0, world.height(), "no view has timed out");
}

#[test]
fn an_early_roll_is_thrown_when_the_betting_time_ends() {
    let mut world = World::new(4, 0);
    world.seat_two();
    world.bet(1, "pass", 10);
    let opened = world.now;
    world.bet(2, "field", 10);
    world.roll(1);
    let waited = world.now - opened;
    assert!((19 * SECOND..21 * SECOND).contains(&waited), "{waited:?}");
}

#[test]
fn timers_that_start_after_a_pause_get_their_full_time() {
    let mut world = World::new(4, 0);
    world.seat_two();
    world.run_until(9 * SECOND, |_| false);
    world.bet(1, "pass", 10);
    assert!(world.shooter_has() > 59 * SECOND, "{:?}", world.shooter_has());
    world.run_until(9 * SECOND, |_| false);
    world.execute(1, Operation::PassDice { table: TABLE, round: Round(1) });
    assert!(world.shooter_has() > 59 * SECOND, "{:?}", world.shooter_has());
}

#[test]
fn a_rate_limited_account_is_reported_and_causes_no_view_timeouts() {
    let mut world = World::new(4, 1);
    let to = world.address(OUTSIDER);
    world.execute(0, Operation::Transfer { to, amount: Chips(1) });
    let to_self = Operation::Transfer { to, amount: Chips(1) };
    while !world.node(OUTSIDER).standing().is_paced {
        let id = world.submit(OUTSIDER, to_self.clone()).unwrap();
        world.run_until(SECOND / 10, |world| world.done(OUTSIDER, id).is_some());
    }
    assert!(world.why(OUTSIDER).starts_with("this account is rate-limited"));
    let began = world.now;
    (0..20).for_each(|_| world.execute(OUTSIDER, to_self.clone()));
    // Each takes a block, so 1.35 kB of the shared 1 kB a second.
    assert!((24 * SECOND..30 * SECOND).contains(&(world.now - began)), "{:?}", world.now - began);
    assert_eq!(world.node(0).header().view.0, world.height());
}
