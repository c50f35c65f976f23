//! Subscriptions of light nodes, and the limit on their links.

use super::light::LIGHT;
use super::*;
use crate::chain::{StateEntry, StateKey};
use crate::event::Fault;
use crate::identity::Epoch;
use crate::light::{EntryProof, Push, PushMessage, Subject, Subscription};
use crate::mesh::Lane;
use crate::node::LightSetup;
use crate::wire::List;

const SECOND: Duration = Duration::from_secs(1);

impl World {
    /// One validator with a table, and a light node that has subscribed to it and to the owner's
    /// account.
    fn subscribed() -> Self {
        let mut world = Self::stopped(1, LIGHT, |one, other| one == 0 || other == 0, true);
        world.start(0);
        world.open_table();
        world.execute(0, Operation::Sit { table: TABLE });
        world.start_client(LIGHT);
        let (now, keys) = (world.now, world.subscribed_keys());
        world.client().subscribe(now, keys, Some(TABLE));
        world.perform_actions(LIGHT);
        world.run_until(SECOND, |_| false);
        assert!(world.client().is_subscribed());
        world
    }

    fn start_client(&mut self, index: usize) {
        let host = &mut self.hosts[index];
        let setup =
            LightSetup::new(self.genesis.clone(), host.keypair.clone(), host.proof, [7; 32]);
        host.light = Some(LightNode::new(setup, self.now));
        self.link_up(index);
    }

    fn subscribed_keys(&self) -> List<StateKey, 4> {
        List::new(vec![StateKey::Account(self.address(0).peer), StateKey::Table(TABLE)]).unwrap()
    }

    fn client(&mut self) -> &mut LightNode {
        self.hosts[LIGHT].light.as_mut().unwrap()
    }

    fn quick_roll(&mut self) -> (Round, Dice) {
        let has_point = self.node(0).state().table(TABLE).unwrap().table.point().is_some();
        self.bet(0, if has_point { "field" } else { "pass" }, 5);
        (self.round(), self.roll(0))
    }

    /// Asserts that the pushed entries are the newest ones, and returns the pushed rolls.
    fn pushed_rolls(&mut self) -> Vec<(Round, Dice)> {
        let (mut rolls, mut entries) = (Vec::new(), 0);
        while let Some(update) = self.client().poll_update() {
            match update {
                (Subject::Entry(key), Proven::Entry(_, entry)) => {
                    assert_eq!(entry.as_deref(), self.node(0).state().entry(&key));
                    entries += 1;
                }
                (_, Proven::Receipt(_, it)) => rolls.push((it.round, it.settlement.dice)),
                other => panic!("{other:?}"),
            }
        }
        assert_eq!(entries, 2);
        rolls
    }

    /// Returns the faults that a node has reported.
    fn reported_faults(&self, index: usize) -> Vec<Fault> {
        let faults = self.hosts[index].notices.iter().filter_map(|notice| match notice {
            Notice::Misbehaved { fault, .. } => Some(*fault),
            _ => None,
        });
        faults.collect()
    }
}

#[test]
fn a_change_and_a_roll_are_pushed_without_waiting_for_a_heartbeat() {
    let mut world = World::subscribed();
    assert_eq!(world.pushed_rolls(), []);
    world.execute(0, Operation::Transfer { to: world.address(1), amount: Chips(1) });
    world.run_until(Duration::from_millis(30), |_| false);
    assert_eq!(world.pushed_rolls(), []);
    let roll = world.quick_roll();
    world.run_until(Duration::from_millis(20), |_| false);
    assert_eq!(world.pushed_rolls(), [roll]);
}

#[test]
fn a_subscription_outlasts_its_link_and_its_epoch_and_misses_no_roll() {
    let mut world = World::subscribed();
    let mut rolls = vec![world.quick_roll()];
    world.run_until(SECOND, |_| false);
    world.kill(LIGHT);
    let link = LinkId(world.next_link - 1);
    world.deliver(LIGHT, Event::LinkDown { link });
    assert!(!world.client().is_subscribed());
    rolls.extend((0..6).map(|_| world.quick_roll()));
    world.link_up(LIGHT);
    world.run_until(SECOND, |_| false);
    epochs::command(&mut world, 0, Command::Upgrade).unwrap();
    let has_new_key = |world: &World| {
        let meta = world.node(0).state().meta();
        meta.epoch == Epoch(1) && meta.dice_key.is_some()
    };
    assert!(world.run_until(60 * SECOND, has_new_key));
    rolls.push(world.quick_roll());
    world.run_until(SECOND, |_| false);
    assert_eq!(world.pushed_rolls(), rolls);
    assert!(world.client().is_subscribed());
}

#[test]
fn the_first_rolls_of_a_table_are_not_lost_with_the_link() {
    let mut world = World::subscribed();
    world.kill(LIGHT);
    let link = LinkId(world.next_link - 1);
    world.deliver(LIGHT, Event::LinkDown { link });
    let rolls: Vec<_> = (0..3).map(|_| world.quick_roll()).collect();
    world.link_up(LIGHT);
    world.run_until(SECOND, |_| false);
    assert_eq!(world.pushed_rolls(), rolls);
}

#[test]
fn nothing_is_queued_behind_the_backlog_of_a_slow_subscriber() {
    let mut world = World::subscribed();
    let link = world.hosts[0].links[&LIGHT];
    // The driver no longer sends this link's frames, so they fill its window.
    world.hosts[0].links.remove(&LIGHT);
    let mut held = Vec::new();
    for _ in 0..30 {
        world.execute(0, Operation::Transfer { to: world.address(1), amount: Chips(1) });
        world.run_until(SECOND / 5, |_| false);
        held.push(world.node(0).mesh.held());
    }
    assert!(world.node(0).mesh.is_backlogged(link, Lane::Sync));
    // The rest of the mesh keeps this node's own transactions, which are smaller than a push.
    let (before, after) = (held[11] - held[1], held[29] - held[19]);
    assert!(before > after + 10 * 500, "{before} and {after} bytes");
}

#[test]
fn invalid_and_unsolicited_pushes_are_faults_and_report_nothing() {
    type Forge = fn(&mut Push, Vec<EntryProof>);
    let forgeries: [(Forge, Fault); 5] = [
        (|push, _| push.id += 1, Fault::Unsolicited),
        (|push, _| push.entries = List::new(vec![]).unwrap(), Fault::BadBlock),
        (
            |push, _| push.entries = List::new(vec![EntryProof::SameState; 2]).unwrap(),
            Fault::BadBlock,
        ),
        (|push, same| push.entries = List::new(same).unwrap(), Fault::BadBlock),
        (|push, _| push.trail.finalization.view.0 += 1, Fault::BadCertificate),
    ];
    for (forge, fault) in forgeries {
        let mut world = World::subscribed();
        world.any_may_close = true;
        world.pushed_rolls();
        let (link, keys) = (world.hosts[0].links[&LIGHT], world.subscribed_keys());
        world.execute(0, Operation::Transfer { to: world.address(1), amount: Chips(1) });
        let node = world.hosts[0].node.as_mut().unwrap();
        let proofs = keys.iter().map(|key| node.state().prove(key).unwrap());
        let (entries, same): (Vec<_>, Vec<_>) = proofs
            .map(|(entry, proof): (&StateEntry, _)| {
                (
                    EntryProof::Entry(entry.clone().into(), proof.clone()),
                    EntryProof::SameEntry(proof),
                )
            })
            .unzip();
        let trail = node.sync.headers_above(node.header().height).unwrap();
        let (entries, receipts) = (List::new(entries).unwrap(), List::new(vec![]).unwrap());
        let mut push = Push { id: 1, sequence: 1, trail, entries, receipts };
        forge(&mut push, same);
        // It overtakes the honest push of the transfer.
        node.send(link, Lane::Sync, true, PushMessage::Push(push.into()).encode());
        world.deliver(0, Event::Tick);
        world.run_until(SECOND, |_| false);
        assert_eq!(world.reported_faults(LIGHT), [fault]);
        assert_eq!((world.client().poll_update(), world.client().is_subscribed()), (None, false));
    }
}

#[test]
fn subscribing_in_a_loop_is_flooding() {
    let mut world = World::subscribed();
    world.any_may_close = true;
    let (link, keys) = (world.hosts[0].links[&LIGHT], world.subscribed_keys());
    let node = world.hosts[0].node.as_mut().unwrap();
    for id in 0..=1000 {
        let (above, keys) = (Height(0), keys.clone());
        let subscription = Subscription { id, above, keys, table: None, from: None };
        node.on_push_message(link, PushMessage::Subscribe(subscription));
    }
    world.deliver(0, Event::Tick);
    assert_eq!(world.reported_faults(0), [Fault::Flooding]);
    assert_eq!(world.node(0).standing().subscribers, 0);
}

#[test]
fn light_nodes_do_not_count_against_the_link_limit() {
    let mut world = World::stopped(1, 8, |one, other| one == 0 || other == 0, true);
    (world.config.mesh.links, world.config.mesh.extra_links) = (2, 1);
    world.config.mesh.exchanges_contacts = false;
    world.start(0);
    world.start(1);
    (2..8).for_each(|index| world.start_client(index));
    world.run_until(SECOND, |_| false);
    world.start(8);
    // The world panics if a link is closed.
    world.run_until(10 * SECOND, |_| false);
    assert_eq!(
        (world.node(0).status().peers.len(), world.node(0).standing().light_clients),
        (8, 6)
    );
}
