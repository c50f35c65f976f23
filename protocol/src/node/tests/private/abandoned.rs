//! Key proposals of validator 0 that the faulty validator 3 completes much later.

use super::super::epochs::{await_epoch, pass, peer, upgrade};
use super::super::guards::send_from;
use super::*;
use crate::block::ValidatorIndex;
use crate::keyring::{Endorsed, Keyring};
use crate::node::{LightNode, LightSetup};

const LATECOMER: usize = 5;

impl World {
    /// A network in epoch 1 with the player 4.
    fn before_proposal(linked: fn(usize, usize) -> bool) -> Self {
        let mut world = Self::private(linked);
        world.start_all(0..LATECOMER);
        world.execute(0, Operation::Transfer { to: world.address(4), amount: Chips(100) });
        upgrade(&mut world);
        world
    }

    /// A proposal of validator 0 that no node has seen.
    pub(super) fn proposal(&self, members: impl Iterator<Item = usize>, seed: u8) -> Endorsed {
        self.proposal_at(self.node(0).status().height, members, seed)
    }

    fn proposal_at(
        &self,
        height: Height,
        members: impl Iterator<Item = usize>,
        seed: u8,
    ) -> Endorsed {
        let own = self.hosts[0].keypair.clone();
        let keys = self.node(0).privacy.keyring().kept();
        let mut ring = Keyring::new(keys, own, self.key_context(), vec![peer(self, 0)], 1);
        let members = members.map(|index| peer(self, index)).collect();
        ring.propose(self.now, &mut Rng::new([seed; 32]), &members, height).unwrap().0
    }

    fn key_context(&self) -> crate::identity::Context {
        self.node(0).privacy.keyring().last_known().0
    }

    /// A completed proposal with a high id, which is at least one block old.
    fn abandon(&mut self) -> Endorsed {
        let proposals = (0..64).map(|seed| self.proposal(0..LATECOMER, seed));
        let mut abandoned = proposals.max_by_key(Endorsed::id).unwrap();
        abandoned.endorse(ValidatorIndex(3), &self.hosts[3].keypair, &self.key_context());
        self.execute(0, Operation::Transfer { to: self.address(1), amount: Chips(1) });
        abandoned
    }

    fn replace(&mut self, abandoned: &Endorsed, without: &[usize]) {
        let rotation = self.rotate(0, without).unwrap();
        assert!(abandoned.id() > rotation);
        self.run_until(SECOND, |_| false);
        self.ask(1, Command::Endorse { rotation }).unwrap();
        self.run_until(2 * MINUTE, |_| false);
    }

    fn invite_latecomer(&mut self) {
        self.hosts[LATECOMER].keys = StoredKeys::of(self.node(0).network_key().unwrap().clone());
        self.start(LATECOMER);
        self.execute(0, Operation::Transfer { to: self.address(LATECOMER), amount: Chips(100) });
    }

    fn revive(&mut self, abandoned: Endorsed) {
        send_from(self, 3, &Packet::Rotation(abandoned));
        self.run_until(SECOND, |_| false);
        self.kill(3);
    }

    fn has_key(&self, index: usize) -> bool {
        self.node(index).network_key() == self.node(0).network_key()
    }
}

#[test]
fn an_excluded_member_is_not_readmitted() {
    let mut world = World::before_proposal(|_, _| true);
    let abandoned = world.abandon();
    world.replace(&abandoned, &[4]);
    world.revive(abandoned);
    assert_eq!([1, 2, 4].map(|index| world.has_key(index)), [true, true, false]);
}

#[test]
fn a_later_validator_is_not_locked_out() {
    for is_replaced in [true, false] {
        let mut world = World::before_proposal(|_, _| true);
        let abandoned = world.abandon();
        if is_replaced {
            world.replace(&abandoned, &[]);
        }
        world.invite_latecomer();
        pass(&mut world, &[0, 1, 2], &[2], &[LATECOMER]);
        await_epoch(&mut world, 2);
        world.deliver(LATECOMER, Event::SnapshotWanted);
        world.run_until(2 * MINUTE, |_| false);
        [2, 4, LATECOMER].into_iter().for_each(|index| world.kill(index));
        world.start(LATECOMER);
        world.run_until(SECOND, |_| false);
        world.revive(abandoned);
        assert!(world.has_key(1) && world.has_key(LATECOMER), "replaced: {is_replaced}");
        world.execute(0, Operation::Transfer { to: world.address(1), amount: Chips(1) });
    }
}

#[test]
fn a_later_member_is_not_excluded() {
    let relayed = |one, other| one != LATECOMER && other != LATECOMER || star(one, other);
    let topologies: [fn(usize, usize) -> bool; 2] = [|_, _| true, relayed];
    for linked in topologies {
        let mut world = World::before_proposal(linked);
        world.start_relay(6);
        let abandoned = world.abandon();
        world.invite_latecomer();
        world.kill(LATECOMER);
        world.revive(abandoned);
        world.run_until(2 * MINUTE, |_| false);
        world.start(LATECOMER);
        assert!(world.run_until(MINUTE, |world| world.has_key(LATECOMER)));
        assert_eq!(world.versions(), [1; 5]);
    }
}

#[test]
fn a_restarted_light_node_follows_a_former_epochs_key() {
    let mut world = World::before_proposal(|_, _| true);
    let abandoned = world.abandon();
    world.kill(LIGHT);
    pass(&mut world, &[0, 1, 2], &[], &[]);
    await_epoch(&mut world, 2);
    world.start_light([7; 32]);
    world.run_until(MINUTE, |_| false);
    let light = world.hosts[LIGHT].light.take().unwrap();
    assert_eq!(light.follower().epoch(), Epoch(2));
    world.kill(LIGHT);
    world.revive(abandoned);

    let host = &mut world.hosts[LIGHT];
    let setup = LightSetup::new(world.genesis.clone(), host.keypair.clone(), host.proof, [8; 32]);
    let kept = light.follower().kept().map(Into::into);
    host.light = Some(LightNode::new(LightSetup { keys: key(), kept, ..setup }, world.now));
    world.link_up(LIGHT);
    world.run_until(SECOND, |_| false);
    assert_eq!(world.hosts[LIGHT].light.as_ref().unwrap().status().private.unwrap().version, 1);
}

#[test]
fn a_misdated_proposal_is_not_endorsed() {
    let mut world = World::before_proposal(|_, _| true);
    let abandoned = world.abandon();
    world.replace(&abandoned, &[4]);
    for height in [Height(1_000), Height(0)] {
        let proposal = world.proposal_at(height, 0..4, 1);
        let rotation = proposal.id();
        send_from(&mut world, 0, &Packet::Rotation(proposal));
        world.run_until(SECOND, |_| false);
        assert_eq!(world.ask(1, Command::Endorse { rotation }), Err(NoRotation::Unsound.into()));
    }
}
