//! A roll that a faulty dealer freezes: its containment and its redraw.

use alloc::boxed::Box;

use super::epochs::{await_epoch, change, command, pass, peer};
use super::*;
use crate::beacon::generation::{self, Deal, Statement};
use crate::block::ValidatorIndex;
use crate::chain::{Body, rules};
use crate::craps::Player;
use crate::identity::Epoch;
use crate::receipt::{Asked, History, Receipt, Trust};
use crate::wire::List;

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);

const VICTIM: usize = 2;
const DEALER: usize = 3;

/// The dealer has given an invalid share to the victim, which has not started yet. Two tables are
/// ready to roll.
fn with_faulty_key(rules: u32) -> World {
    let mut world = World::stopped(4, 0, |_, _| true, false);
    world.first_rules = rules;
    [0, 1, DEALER].into_iter().for_each(|index| world.start(index));
    let epoch = Epoch(u64::from(rules > rules::FIRST));
    assert!(world.run_until(MINUTE, |world| world.node(DEALER).state().meta().epoch == epoch));
    let author = ValidatorIndex(DEALER as u16);
    let network = world.genesis.network();
    let run = world.node(DEALER).state().generation().unwrap();
    let key = &world.hosts[DEALER].keypair;
    let mut deal = Deal::make(&run.run(network), author, &run.sealing_keys(), 3, key);
    let mut sealed = deal.sealed.to_vec();
    sealed[VICTIM] = sealed[0];
    deal.sealed = List::new(sealed).unwrap();
    let statement = Statement::Deal(Box::new(deal));
    let signed = generation::Record { epoch, version: 0, author, statement }.sign(key, network);
    world.hosts[DEALER].node.as_mut().unwrap().chain.submit_record(signed).unwrap();
    await_epoch(&mut world, epoch.0);
    world.open_table_with_pass_bet(10);
    world.open_table();
    world.execute(1, Operation::Sit { table: TableId(2) });
    world
}

/// The dealer stops as the first table rolls. The victim starts, and its complaint retires the key.
fn strand(world: &mut World) {
    world.submit(1, Operation::Roll { table: TABLE, round: Round(1) }).unwrap();
    // Once the roll is notarized, and before the dealer's finalize vote carries its share.
    let is_notarized = |node: &Node| !node.chain.unrecorded(&node.consensus.tip().hash).is_empty();
    assert!(world.run_until(MINUTE, |world| is_notarized(world.node(0))));
    world.kill(DEALER);
    world.start(VICTIM);
    let has_new_key = |world: &World| world.node(0).state().meta().dice_key == Some(1);
    assert!(world.run_until(2 * MINUTE, has_new_key), "{}", world.why(0));
    assert_eq!(world.node(0).state().stranded_rolls().count(), 1);
}

fn with_stranded_roll(rules: u32) -> World {
    let mut world = with_faulty_key(rules);
    strand(&mut world);
    world
}

/// Bets and rolls at the second table. Returns whether the roll is settled within five seconds.
fn rolls_elsewhere(world: &mut World) -> bool {
    let table = TableId(2);
    let current = |world: &World| world.node(0).state().table(table).unwrap().table.round();
    let round = current(world);
    let bet = "pass".parse().unwrap();
    world.execute(1, Operation::Bet { table, round, bet, amount: Chips(10) });
    world.submit(1, Operation::Roll { table, round }).unwrap();
    world.run_until(5 * SECOND, |world| current(world) > round)
}

/// The dealer proposes a change that only removes it, as V3 allows.
fn propose_own_removal(world: &mut World) {
    let propose = Operation::Propose { change: change(world, &[], &[]).into() };
    let signed = world.sign(&world.hosts[DEALER].keypair, 1, propose);
    let id = command(world, 0, Command::Submit(signed)).unwrap();
    assert!(world.run_until(MINUTE, |world| world.done(0, id).is_some()));
}

/// Waits for the settlement of the first roll, and returns its verified receipt.
fn await_receipt(world: &mut World) -> Receipt {
    let material = |world: &World| world.node(0).rolls().material(TABLE, Round(1));
    assert!(world.run_until(5 * MINUTE, |world| material(world).is_ok()), "{}", world.why(1));
    let receipt = material(world).unwrap().receipt(Some(peer(world, 1))).unwrap();
    let receipt = Receipt::decode(&receipt.encode()).unwrap();
    assert_eq!(receipt.verify(Trust::Genesis(&world.genesis), &Asked::default()).end.err(), None);
    receipt
}

/// The dice that a node has reported for the first table, before and with their settlement.
fn reported(world: &World, index: usize) -> Vec<Dice> {
    let dice = |notice: &Notice| match notice {
        Notice::Rolled { table: TABLE, dice, .. } | Notice::Settled { table: TABLE, dice, .. } => {
            Some(*dice)
        }
        _ => None,
    };
    world.hosts[index].notices.iter().filter_map(dice).collect()
}

/// The rolls that the blocks in a node's journal settle.
fn history(world: &World) -> Vec<(TableId, Round, Dice)> {
    let mut history = History::new(Hash::default());
    world.node(0).state().dice_keys().for_each(|(_, key)| history.know(key.hash(), key.version));
    let mut rolls = Vec::new();
    for entry in entries(world, 0) {
        if let Entry::Decided(decided) = entry {
            let body = Body::decode(&decided.block.body).unwrap();
            rolls.extend(history.note(&decided.block.header, &body));
        }
    }
    rolls
}

#[test]
fn one_faulty_dealer_cannot_freeze_a_roll() {
    let mut world = with_stranded_roll(rules::REDRAW);
    let rolled = world.node(0).state().meta().pending[0].view;
    pass(&mut world, &[0, 1, VICTIM], &[DEALER], &[]);
    let receipt = await_receipt(&mut world);
    assert!(receipt.header.view.0 > rolled.0 + 256, "the first coin had its time");
    assert_eq!(receipt.table.table.faulty_dealers(), [Player(peer(&world, DEALER).0)]);
    assert_eq!(receipt.validators.len(), 3);
    assert_eq!(reported(&world, 0), [receipt.claim.dice; 2]);
    assert_eq!(world.node(0).rolls().len(), 1);
    assert_eq!(history(&world), [(TABLE, Round(1), receipt.claim.dice)]);
    assert_eq!(world.node(0).state().table(TABLE).unwrap().table.faulty_dealers(), []);
    world.assert_equal_states();
}

#[test]
fn a_frozen_roll_does_not_stop_the_dice_at_other_tables() {
    for rules in [rules::HOSTED, rules::REDRAW] {
        let mut world = with_stranded_roll(rules);
        propose_own_removal(&mut world);
        world.run_until(MINUTE, |_| false);
        let height = world.height();
        world.run_until(MINUTE, |_| false);
        assert!(world.height() - height <= 6, "an idle network rests under rules {rules}");
        assert!(rolls_elsewhere(&mut world), "rules {rules}");
        assert_eq!(world.round(), Round(1), "the dealer alone causes no redraw");
    }
}

#[test]
fn an_upgrade_redraws_a_roll_frozen_under_earlier_rules() {
    for rules in [rules::FIRST, rules::COUNCIL, rules::HOSTED] {
        let mut world = with_faulty_key(rules);
        // The dealer poses as an old release.
        upgrades::greet(&mut world, DEALER, rules::COUNCIL);
        strand(&mut world);
        if rules > rules::FIRST {
            propose_own_removal(&mut world);
        }
        (0..3).for_each(|index| _ = command(&mut world, index, Command::Upgrade).unwrap());
        let receipt = await_receipt(&mut world);
        assert_eq!(receipt.table.table.faulty_dealers(), [Player(peer(&world, DEALER).0)]);
    }
}

#[test]
fn approvals_from_before_the_complaint_cause_no_redraw() {
    for approvers in [&[0, 1][..], &[0, 1, DEALER]] {
        let mut world = with_faulty_key(rules::REDRAW);
        pass(&mut world, approvers, &[], &[]);
        strand(&mut world);
        let state = world.node(0).state();
        assert_eq!(state.council().unwrap().preparing, None);
        assert_eq!(Vec::from_iter(state.proposals().map(|(_, it)| it.approvals.len())), [0]);
    }
}

#[test]
fn a_late_share_settles_a_frozen_roll_with_its_first_coin() {
    let mut world = with_stranded_roll(rules::REDRAW);
    world.run_until(MINUTE, |_| false);
    world.start(DEALER);
    let receipt = await_receipt(&mut world);
    assert_eq!((receipt.dice_key.version, receipt.table.table.faulty_dealers()), (0, &[][..]));
}

#[test]
fn dice_that_could_be_redrawn_are_reported_with_their_settlement() {
    let mut world = with_faulty_key(rules::REDRAW);
    world.submit(1, Operation::Roll { table: TABLE, round: Round(1) }).unwrap();
    assert!(world.run_until(MINUTE, |world| !reported(world, 0).is_empty()));
    assert_eq!((world.round(), reported(&world, 0).len()), (Round(2), 2));
}

#[test]
fn status_names_the_missing_attestation_and_the_dealer() {
    let mut world = with_faulty_key(rules::HOSTED);
    assert!(world.node(0).status().dice.state.ends_with("; not confirmed by validator 2"));
    assert_eq!(world.node(0).standing().stranded_rolls, None);
    strand(&mut world);
    let expected = alloc::format!(
        "the roll at table 1 is stuck, because validator {} dealt an invalid share of the dice key; \
         it is redrawn once a quorum of validators run `bitcraps network upgrade`",
        peer(&world, DEALER).short()
    );
    assert!(world.run_until(SECOND, |world| world.why(1) == expected), "{}", world.why(1));
    assert_eq!(world.node(0).standing().stranded_rolls, Some(expected));
}

#[test]
#[ignore = "writes into the sources"]
fn write_the_receipt_of_a_redrawn_roll() {
    let mut world = with_stranded_roll(rules::REDRAW);
    pass(&mut world, &[0, 1, VICTIM], &[DEALER], &[]);
    let receipt = await_receipt(&mut world);
    tables::write_golden_receipt(4, &world, &receipt);
}
