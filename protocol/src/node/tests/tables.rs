//! Hosted tables in whole networks: the last hand, its receipt, and muted players.

use super::epochs::{await_epoch, change, peer};
use super::light::LIGHT;
use super::*;
use crate::chain::{Change, StateKey, TableAction, rules};
use crate::chat::{Chat, Room, Words};
use crate::identity::{Context, Epoch};
use crate::light::Subject;
use crate::mesh::Attempt;
use crate::node::common::packet::Packet;
use crate::receipt::{Asked, Trust};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);

/// Upgrades a network of this many validators to rules 2, and from there to rules 3.
fn host_tables(world: &mut World, validators: usize) {
    for index in 0..validators {
        world.hosts[index].node.as_mut().unwrap().upgrade_to(world.now, rules::COUNCIL).unwrap();
        world.perform_actions(index);
    }
    await_epoch(world, 1);
    let change = Change { rules: Some(rules::HOSTED), ..change(world, &[], &[]) };
    let approve = Operation::Approve { proposer: peer(world, 0), change: change.hash() };
    world.execute(0, Operation::Propose { change: change.into() });
    for index in 1..usize::from(crate::beacon::threshold(validators)) {
        world.execute(index, approve.clone());
    }
    await_epoch(world, 2);
}

fn manage(world: &mut World, action: TableAction) {
    world.execute(0, Operation::Manage { table: TABLE, action });
}

#[test]
fn a_light_shooter_sees_the_roll_that_closes_the_table_and_its_receipt_holds() {
    let mut world = World::with_light(500);
    world.open_table();
    world.play(Operation::Sit { table: TABLE });
    host_tables(&mut world, 4);
    let mut last = Round(0);
    while let Some(entry) = world.node(0).state().table(TABLE).cloned() {
        let round = entry.table.round();
        if entry.table.point().is_none() {
            let (bet, amount) = (craps::Bet::Pass, Chips(10));
            world.play(Operation::Bet { table: TABLE, round, bet, amount });
        } else if !entry.table.is_last_hand() {
            manage(&mut world, TableAction::LastHand { called: true });
        }
        world.play(Operation::Roll { table: TABLE, round });
        let is_it = |it: &Notice| matches!(it, Notice::Settled { round: of, .. } if *of == round);
        let is_seen = |world: &World, index: usize| world.hosts[index].notices.iter().any(is_it);
        assert!(world.run_until(MINUTE, |world| is_seen(world, LIGHT) && is_seen(world, 0)));
        last = round;
    }
    let receipt = world.node(0).rolls().material(TABLE, last).unwrap().receipt(None).unwrap();
    let proven = receipt.verify(Trust::Genesis(&world.genesis), &Asked::default()).end.unwrap();
    assert!(proven.settlement.seven_out);
    world.assert_equal_states();
}

#[test]
fn lines_of_a_muted_player_are_refused_and_dropped_until_the_owner_unmutes() {
    let mut world = World::with_light(500);
    world.deliver(LIGHT, Event::WallClock { unix_ms: START_MS });
    host_tables(&mut world, 4);
    world.open_table();
    world.execute(1, Operation::Sit { table: TABLE });
    world.play(Operation::Sit { table: TABLE });
    let (room, players) = (Room::Table(TABLE), [1, LIGHT].map(|index| peer(&world, index)));
    let say_light = |world: &mut World| {
        let say = Command::Say { room, words: Words::new("light").unwrap() };
        let refusal = world.hosts[LIGHT].light.as_mut().unwrap().submit(world.now, say).err();
        world.perform_actions(LIGHT);
        world.run_until(SECOND, |_| false);
        refusal
    };
    for player in players {
        manage(&mut world, TableAction::Mute { player, muted: true });
    }
    assert_eq!(world.say(1, room, "full"), Err(Refusal::Muted));
    // The light node has not seen the table yet, so its peers drop the line.
    assert_eq!(say_light(&mut world), None);
    assert_eq!((world.lines_seen(0), world.lines_seen(LIGHT).len()), (vec![], 1));

    let light = world.hosts[LIGHT].light.as_mut().unwrap();
    light.ask(world.now, Subject::Entry(StateKey::Table(TABLE))).unwrap();
    world.perform_actions(LIGHT);
    world.run_until(SECOND, |_| false);
    assert_eq!(say_light(&mut world), Some(Refusal::Muted));

    manage(&mut world, TableAction::Mute { player: players[0], muted: false });
    world.say(1, room, "full").unwrap();
    world.run_until(SECOND, |_| false);
    assert_eq!(world.lines_seen(0), [(room, 1, "full".into())]);
}

#[test]
fn a_spectator_is_not_sent_the_lines_of_a_muted_player() {
    let mut world = World::with_light(500);
    host_tables(&mut world, 4);
    world.open_table();
    world.execute(1, Operation::Sit { table: TABLE });
    world.watch(TABLE);
    let (room, player) = (Room::Table(TABLE), peer(&world, 1));
    manage(&mut world, TableAction::Mute { player, muted: true });
    // A modified node would send the line, although it is muted.
    let context = Context { network: world.genesis.network(), epoch: Epoch(0) };
    let (mut chat, words) = (Chat::new(world.now), Words::new("muted").unwrap());
    chat.wall_clock(START_MS);
    let speaker = (&world.hosts[1].keypair, world.address(1), &context);
    let (line, _) = chat.say(world.now, BlockTime(START_MS), speaker, TABLE, words).unwrap();
    world.hosts[1].node.as_mut().unwrap().broadcast(&Packet::Chat(line), Attempt::default());
    world.perform_actions(1);
    world.say(0, room, "owner").unwrap();
    world.run_until(SECOND, |_| false);
    assert_eq!(world.lines_seen(LIGHT), [(room, 0, "owner".into())]);
}

/// Regenerates the golden receipt of a hosted table. After a format change, run
/// `cargo test -p bitcraps-protocol write_the_receipt_of_a_hosted_table -- --ignored`.
#[test]
#[ignore = "writes into the sources"]
fn write_the_receipt_of_a_hosted_table() {
    let mut world = World::new(2, 1);
    host_tables(&mut world, 2);
    world.open_table_with_pass_bet(10);
    world.bet(1, "place:6", 12);
    let (bet, round) = ("place:6".parse().unwrap(), world.round());
    world.execute(1, Operation::SetWorking { table: TABLE, round, bet, on: false });
    world.roll(1);
    if world.node(0).state().table(TABLE).unwrap().table.point().is_none() {
        world.bet(1, "pass", 10);
    }
    world.bet(1, "field", 5);
    let (player, round) = (peer(&world, 2), world.round());
    for action in [
        TableAction::Remove { player },
        TableAction::Mute { player, muted: true },
        TableAction::Pause { paused: true },
        TableAction::Pause { paused: false },
        TableAction::LastHand { called: true },
    ] {
        manage(&mut world, action);
    }
    world.execute(1, Operation::Roll { table: TABLE, round });
    let material = |world: &World| world.node(1).rolls().material(TABLE, round);
    assert!(world.run_until(MINUTE, |world| material(world).is_ok()));
    let receipt = material(&world).unwrap().receipt(Some(peer(&world, 1))).unwrap();
    write_golden_receipt(3, &world, &receipt);
}

pub(super) fn write_golden_receipt(version: u32, world: &World, receipt: &crate::receipt::Receipt) {
    for (name, bytes) in [("genesis", world.genesis.encode()), ("receipt", receipt.encode())] {
        let path =
            alloc::format!("{}/src/receipt/golden/{version}.{name}", env!("CARGO_MANIFEST_DIR"));
        std::fs::write(path, bytes).unwrap();
    }
}
