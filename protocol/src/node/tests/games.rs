//! Friends who join a hosted game at the same moment, through full and light nodes.

use super::epochs::{await_epoch, change, command, pass, peer};
use super::*;
use crate::chain::game::{Claim, GameOperation, GameRejection, InvitationTerms};
use crate::chain::{Change, StateKey, rules};
use crate::light::Subject;
use crate::node::LightSetup;

const MINUTE: Duration = Duration::from_secs(60);

/// One validator, two other full nodes and `lights` light nodes, which link only to the first two.
fn network(lights: usize) -> World {
    let mut world = World::stopped(1, 2 + lights, |one, other| one.min(other) < 2, true);
    (0..3).for_each(|index| world.start(index));
    for index in 3..3 + lights {
        let host = &mut world.hosts[index];
        let (genesis, keypair) = (world.genesis.clone(), host.keypair.clone());
        let setup = LightSetup::new(genesis, keypair, host.proof, [index as u8; 32]);
        host.light = Some(LightNode::new(setup, world.now));
        world.link_up(index);
    }
    world.open_table();
    world
}

fn adopt_hosted_rules(world: &mut World) {
    command(world, 0, Command::Upgrade).unwrap();
    await_epoch(world, 1);
    if world.node(0).state().rules() < rules::HOSTED {
        let change = Change { rules: Some(rules::HOSTED), ..change(world, &[], &[]) };
        world.execute(0, Operation::Propose { change: change.into() });
        await_epoch(world, 2);
    }
}

fn submit_light(world: &mut World, index: usize, operation: Operation) -> SubmissionId {
    let light = world.hosts[index].light.as_mut().unwrap();
    let submission = light.submit(world.now, Command::Operate(operation)).unwrap();
    world.perform_actions(index);
    submission
}

fn prove(world: &mut World, index: usize, key: StateKey) -> Result<Proven, NoProof> {
    let light = world.hosts[index].light.as_mut().unwrap();
    let question = light.ask(world.now, Subject::Entry(key)).unwrap();
    world.perform_actions(index);
    assert!(world.run_until(MINUTE, |world| world.hosts[index].answers.contains_key(&question)));
    world.hosts[index].answers[&question].clone()
}

/// The result of a node's only transaction, once it is known.
fn result(host: &Host) -> Option<Result<(), Rejection>> {
    if let Some(Err(NotTaken::Refused(Refusal::Rejected(why)))) = host.submitted.values().next() {
        return Some(Err(why.clone()));
    }
    host.notices.iter().find_map(|notice| match notice {
        Notice::Done { .. } => Some(Ok(())),
        Notice::Failed { rejection, .. } => Some(Err(rejection.clone())),
        _ => None,
    })
}

#[test]
fn simultaneous_claims_need_no_retry_and_an_applicant_becomes_a_validator() {
    let mut world = network(20);
    adopt_hosted_rules(&mut world);
    let (link, host, buy_in) = (Keypair::from_seed([250; 32]), peer(&world, 0), Chips(100));
    let expires = BlockTime(START_MS + 3_600_000);
    let terms =
        InvitationTerms { key: link.peer(), buy_in, places: 20, expires, needs_approval: false };
    world.execute(0, GameOperation::StartNight { table: TABLE, buy_in }.into());
    world.execute(0, GameOperation::Invite(terms).into());
    for index in 1..23 {
        let claim = Claim::sign(&link, world.genesis.network(), host, peer(&world, index));
        if index < 3 {
            world.submit(index, claim.into()).unwrap();
        } else {
            submit_light(&mut world, index, claim.into());
        }
    }
    let is_over = |world: &World| world.hosts[1..].iter().all(|host| result(host).is_some());
    assert!(world.run_until(Duration::from_secs(5), is_over));
    world.assert_equal_states();
    let state = world.node(0).state().clone();
    for friend in &world.hosts[1..] {
        let balance = state.account(&friend.keypair.peer()).map(|account| account.balance);
        let expected = balance.map(|_| ()).ok_or(Rejection::Game(GameRejection::Full));
        assert_eq!((result(friend), balance.unwrap_or(buy_in)), (Some(expected), buy_in));
    }
    assert_eq!(state.game(&host).unwrap().members.len(), 21);
    let Ok(Proven::Entry(_, Some(entry))) = prove(&mut world, 3, StateKey::Game(host)) else {
        panic!("the game is proved")
    };
    assert_eq!(entry.game(), state.game(&host));

    let player = world.address(1);
    world.execute(0, GameOperation::Grant { player, amount: Chips(1) }.into());
    let card = change(&world, &[], &[1]).join[0];
    world.execute(1, GameOperation::Apply { card: card.into() }.into());
    let Ok(Proven::Entry(header, Some(entry))) = prove(&mut world, 3, StateKey::Applicants) else {
        panic!("the applicants are proved")
    };
    assert!(entry.applicants().unwrap().current(header.time).map(|it| it.card).eq([card]));
    pass(&mut world, &[0], &[], &[1]);
    await_epoch(&mut world, header.epoch.0 + 1);
    assert_eq!(world.node(0).state().applicants(), None);
}

#[test]
fn a_light_node_sends_nothing_of_later_rules() {
    let mut world = network(1);
    let (host, player) = (peer(&world, 0), peer(&world, 3));
    let claim = Claim::sign(&Keypair::from_seed([250; 32]), world.genesis.network(), host, player);
    // Without the peers' responses, only the light node itself can refuse the claim.
    world.hosts[3].light.as_mut().unwrap().outbox.ignores_reactions = true;
    submit_light(&mut world, 3, claim.into());
    assert!(world.run_until(MINUTE, |world| result(&world.hosts[3]).is_some()));
    assert_eq!(result(&world.hosts[3]), Some(Err(Rejection::OldRules)));
    assert!(matches!(prove(&mut world, 3, StateKey::Game(host)), Ok(Proven::Entry(_, None))));
}
