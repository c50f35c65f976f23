//! Light nodes that play and pay through full nodes.

use proptest::prelude::*;

use super::*;
use crate::block::Milestone;
use crate::chain::{Change, Nonce, SignedTransaction, Transaction};
use crate::identity::Epoch;
use crate::light::{Proven, Subject};
use crate::node::LightSetup;
use crate::receipt::{Asked, Receipt, Trust};
use crate::wire::List;

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);
/// The index of the light node.
pub(super) const LIGHT: usize = 4;

/// A transfer to an existing account.
fn pay(world: &World, amount: u64) -> Operation {
    Operation::Transfer { to: world.address(1), amount: Chips(amount) }
}

/// Opens a table, always with the same name.
fn open(bank: u64) -> Operation {
    Operation::OpenTable { name: Text::new("mine").unwrap(), rules: rules(), bank: Chips(bank) }
}

impl World {
    /// Four validators and a funded light node.
    pub(super) fn with_light(chips: u64) -> Self {
        let mut world = Self::stopped(4, 2, |_, _| true, true);
        (0..4).for_each(|index| world.start(index));
        world.start_light([7; 32]);
        let to = world.address(LIGHT);
        world.execute(0, Operation::Transfer { to, amount: Chips(chips) });
        world
    }

    pub(super) fn start_light(&mut self, seed: [u8; 32]) {
        let host = &mut self.hosts[LIGHT];
        let (genesis, keypair) = (self.genesis.clone(), host.keypair.clone());
        let setup = LightSetup::new(genesis, keypair, host.proof, seed);
        let setup = LightSetup { keys: host.keys.clone(), ..setup };
        host.light = Some(LightNode::new(setup, self.now));
        host.submitted.clear();
        self.link_up(LIGHT);
    }

    /// Subscribes to a table, which makes the light node its spectator.
    pub(super) fn watch(&mut self, table: TableId) {
        let light = self.hosts[LIGHT].light.as_mut().expect("it runs");
        let keys = List::new(vec![crate::chain::StateKey::Table(table)]).unwrap();
        light.subscribe(self.now, keys, Some(table));
        self.perform_actions(LIGHT);
        self.run_until(SECOND, |_| false);
    }

    fn kill_light(&mut self) {
        self.hosts[LIGHT].light = None;
        self.kill(LIGHT);
    }

    fn command(&mut self, command: Command) -> SubmissionId {
        let now = self.now;
        let light = self.hosts[LIGHT].light.as_mut().expect("it runs");
        let submission = light.submit(now, command).expect("few wait");
        self.perform_actions(LIGHT);
        submission
    }

    /// Waits for the result of a submission.
    fn answer(&mut self, submission: SubmissionId) -> Result<CommandId, NotTaken> {
        let answered = |world: &Self| world.hosts[LIGHT].submitted.contains_key(&submission);
        assert!(self.run_until(MINUTE, answered), "{submission:?} is answered");
        self.hosts[LIGHT].submitted[&submission].clone()
    }

    pub(super) fn operate(&mut self, operation: Operation) -> Result<CommandId, NotTaken> {
        let submission = self.command(Command::Operate(operation));
        self.answer(submission)
    }

    /// Submits, and waits until it is final.
    pub(super) fn play(&mut self, operation: Operation) -> Height {
        let id = self.operate(operation).unwrap();
        self.end(id)
    }

    fn end(&mut self, id: CommandId) -> Height {
        assert!(self.run_until(MINUTE, |world| world.done(LIGHT, id).is_some()), "{id} is final");
        self.done(LIGHT, id).unwrap()
    }

    /// Waits until a command is done, and returns the table that it is said to have opened.
    fn opened(&mut self, id: CommandId) -> Option<TableId> {
        self.end(id);
        self.hosts[LIGHT].notices.iter().find_map(|notice| match notice {
            Notice::Done { id: of, table, .. } if *of == id => *table,
            _ => None,
        })
    }

    /// The no-op that withdraws the light node's only pending transaction.
    fn withdrawal(&self) -> SignedTransaction {
        self.hosts[LIGHT].light.as_ref().unwrap().withdrawals().remove(0).1
    }

    /// Submits a transaction of the light node's account elsewhere, as an earlier process might.
    fn submit_elsewhere(&mut self, signed: SignedTransaction) {
        let node = self.hosts[0].node.as_mut().unwrap();
        node.submit(self.now, Command::Submit(signed)).unwrap();
        self.perform_actions(0);
    }

    fn chips(&self, index: usize) -> u64 {
        let peer = self.address(index).peer;
        self.node(1).state().account(&peer).map_or(0, |account| account.balance.0)
    }
}

#[test]
fn a_light_node_sits_bets_rolls_and_is_paid() {
    let mut world = World::with_light(500);
    world.open_table();
    world.play(Operation::Sit { table: TABLE });
    while world.node(0).state().table(TABLE).unwrap().table.history().count() < 3 {
        let round = world.round();
        for bet in ["pass", "field"] {
            let bet = bet.parse().unwrap();
            let amount = Chips(10);
            let _ = world.operate(Operation::Bet { table: TABLE, round, bet, amount });
        }
        world.play(Operation::Roll { table: TABLE, round });
        let settled = |world: &World| {
            world.hosts[LIGHT].notices.iter().find_map(|notice| match notice {
                Notice::Settled { table: TABLE, round: of, dice } if *of == round => Some(*dice),
                _ => None,
            })
        };
        assert!(world.run_until(MINUTE, |world| settled(world).is_some()));
        let table = &world.node(0).state().table(TABLE).unwrap().table;
        assert_eq!(settled(&world), table.history().last());
    }
    world.play(Operation::Stand { table: TABLE });
    world.assert_equal_states();
}

#[test]
fn several_transactions_are_in_flight_at_once_and_report_their_heights() {
    let mut world = World::with_light(500);
    let before = world.chips(1);
    let pay = pay(&world, 3);
    let submissions: Vec<_> =
        (0..20).map(|_| world.command(Command::Operate(pay.clone()))).collect();
    let begins = world.now;
    for submission in submissions {
        let id = world.answer(submission).unwrap();
        let height = world.end(id);
        assert!(height <= world.node(0).status().height);
    }
    assert!(world.now < begins + 5 * SECOND, "they do not wait for one another");
    assert_eq!(world.chips(1), before + 60);
}

#[test]
fn a_refused_transaction_names_its_reason_and_does_not_block_the_next() {
    let mut world = World::with_light(500);
    let begins = world.now;
    let refused = world.operate(pay(&world, 501)).unwrap_err();
    let rejection = Rejection::InsufficientFunds { have: Chips(500), need: Chips(501) };
    assert_eq!(refused, NotTaken::Refused(Refusal::Rejected(rejection)));
    let seat = Operation::Bet {
        table: TABLE,
        round: Round(1),
        bet: "pass".parse().unwrap(),
        amount: Chips(5),
    };
    let rejection = Rejection::NoSuchTable { table: TABLE };
    assert_eq!(world.operate(seat), Err(NotTaken::Refused(Refusal::Rejected(rejection))));
    assert!(world.now < begins + SECOND, "a refusal takes no longer than two messages");
    world.play(pay(&world, 500));
    assert_eq!(world.chips(LIGHT), 0);
}

#[test]
fn a_submission_without_an_account_or_a_peer_fails_with_that_reason() {
    let mut world = World::stopped(4, 2, |_, _| true, true);
    (0..4).for_each(|index| world.start(index));
    world.open_table();
    world.start_light([7; 32]);
    let refused = NotTaken::Refused(Refusal::Rejected(Rejection::NoAccount));
    assert_eq!(world.operate(pay(&world, 1)), Err(refused));
    (0..4).for_each(|index| world.kill(index));
    let alone = NotTaken::Unproven(NoProof::NoNeighbour);
    assert_eq!(world.operate(Operation::Sit { table: TABLE }), Err(alone));
}

#[test]
fn a_light_node_reports_the_id_of_a_table_that_it_opens() {
    let mut world = World::with_light(500);
    world.open_table();
    let id = world.operate(open(400)).unwrap();
    world.operate(pay(&world, 1)).unwrap();
    assert_eq!(world.opened(id), Some(TableId(2)));
}

#[test]
fn two_tables_with_one_name_are_not_reported_with_the_same_number() {
    let mut world = World::with_light(500);
    let ids = [100, 200].map(|bank| world.operate(open(bank)).unwrap());
    assert_eq!(ids.map(|id| world.opened(id)), [None, Some(TableId(2))]);
}

#[test]
fn a_table_that_an_earlier_process_opened_is_not_reported() {
    let mut world = World::with_light(500);
    let id = world.operate(open(100)).unwrap();
    let own = world.withdrawal().read().unwrap();
    let later = Transaction { nonce: Nonce(own.nonce.0 + 1), operation: open(200), ..own };
    let later = later.sign(&world.hosts[LIGHT].keypair, world.genesis.network());
    world.submit_elsewhere(later.signed().clone());
    assert_eq!((world.opened(id), world.chips(LIGHT)), (None, 200));
}

#[test]
fn lost_responses_do_not_make_a_replaced_transaction_done() {
    let mut world = World::with_light(500);
    let id = world.operate(pay(&world, 400)).unwrap();
    world.hosts[LIGHT].light.as_mut().unwrap().outbox.ignores_reactions = true;
    let rival = world.withdrawal();
    let next = Nonce(rival.read().unwrap().nonce.0 + 1);
    world.submit_elsewhere(rival);
    let failed = Notice::Failed { id, rejection: Rejection::NonceUsed { next } };
    assert!(world.run_until(MINUTE, |world| world.hosts[LIGHT].notices.contains(&failed)));
    assert_eq!(world.chips(LIGHT), 500);
}

#[test]
fn the_key_of_an_invitation_pays_through_a_light_node() {
    let mut world = World::with_light(1);
    let voucher = world.address(5);
    world.execute(0, Operation::Transfer { to: voucher, amount: Chips(300) });
    let transaction = Transaction {
        sender: voucher,
        nonce: Nonce(1),
        expires: Height(1000),
        operation: Operation::Transfer { to: world.address(LIGHT), amount: Chips(300) },
    };
    let signed = transaction.sign(&world.hosts[5].keypair, world.genesis.network());
    let submission = world.command(Command::Submit(signed.signed().clone()));
    let id = world.answer(submission).unwrap();
    world.end(id);
    assert_eq!(world.chips(LIGHT), 301);
    // It reports the same for a transaction that has long been final.
    let submission = world.command(Command::Submit(signed.signed().clone()));
    assert_eq!(world.answer(submission), Ok(id));
}

#[test]
fn a_light_nodes_transaction_withdrawn_in_time_is_never_executed() {
    let mut world = World::with_light(500);
    // Without a quorum nothing becomes final.
    world.kill(2);
    world.kill(3);
    let id = world.operate(pay(&world, 400)).unwrap();
    let withdrawals = world.hosts[LIGHT].light.as_ref().unwrap().withdrawals();
    let [(of, nothing)] = &withdrawals[..] else { panic!("{withdrawals:?}") };
    assert_eq!(*of, id);
    let submission = world.command(Command::Submit(nothing.clone()));
    world.answer(submission).unwrap();
    world.start(2);
    world.start(3);
    let failed = |world: &World| {
        let failed = Notice::Failed { id, rejection: Rejection::Withdrawn };
        world.hosts[LIGHT].notices.contains(&failed)
    };
    assert!(world.run_until(MINUTE, failed));
    assert_eq!(world.chips(LIGHT), 500);
    world.play(pay(&world, 500));
}

#[test]
fn a_light_node_continues_after_a_restart_with_a_transaction_in_flight() {
    let mut world = World::with_light(500);
    let submission = world.command(Command::Operate(pay(&world, 10)));
    let id = world.answer(submission).unwrap();
    world.kill_light();
    world.start_light([8; 32]);
    let again = world.operate(pay(&world, 20)).unwrap();
    assert!(id != again);
    world.end(again);
    assert_eq!(world.chips(LIGHT), 470, "both count");
}

#[test]
fn a_new_peer_is_sent_the_transactions_in_flight() {
    let mut world = World::with_light(500);
    (0..4).for_each(|index| world.kill(index));
    world.kill_light();
    world.linked = |one, other| one != LIGHT && other != LIGHT || one + other == LIGHT;
    (0..4).for_each(|index| world.start(index));
    world.start_light([8; 32]);
    // After a restart, no node can serve proofs until the next block.
    world.run_until(MINUTE, |_| false);
    world.kill(1);
    world.kill(2);
    let id = world.operate(pay(&world, 100)).unwrap();
    // The light node's only peer loses its mempool.
    world.kill(0);
    world.kill(3);
    (0..4).for_each(|index| world.start(index));
    world.end(id);
    assert_eq!(world.chips(LIGHT), 400);
}

#[test]
fn a_light_node_plays_and_recovers_from_a_refusal_with_peers_that_never_respond() {
    let mut world = World::with_light(500);
    world.hosts[LIGHT].light.as_mut().unwrap().outbox.ignores_reactions = true;
    world.play(pay(&world, 100));
    assert_eq!(world.operate(pay(&world, 401)), Err(NotTaken::Silence));
    let submissions = [(); 3].map(|()| world.command(Command::Operate(pay(&world, 100))));
    for submission in submissions {
        let id = world.answer(submission).unwrap();
        world.end(id);
    }
    assert_eq!(world.chips(LIGHT), 100);
}

#[derive(Clone, Debug)]
enum Step {
    Pay(u64),
    Wait(u64),
    Restart(usize),
    Pass,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => (1..200u64).prop_map(Step::Pay),
        3 => (1..400u64).prop_map(Step::Wait),
        1 => (0..4usize).prop_map(Step::Restart),
        1 => Just(Step::Pass),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 12, ..ProptestConfig::default() })]

    /// The transactions that a light node reports as done have moved their chips, and no others
    /// have.
    #[test]
    fn exactly_the_transactions_reported_as_done_move_chips(
        steps in prop::collection::vec(step(), 1..24),
        are_old: bool,
    ) {
        check_payments(steps, are_old);
    }
}

#[test]
fn a_payment_is_done_before_a_restarted_full_node_has_its_block() {
    use self::Step::{Pay, Restart, Wait};
    let mut steps = Vec::from([1, 1, 14, 126, 131, 32].map(Pay));
    steps.extend([Wait(132), Restart(1), Pay(103)]);
    check_payments(steps, false);
}

/// Takes the steps, and compares the light node's reports with its balance on the chain.
fn check_payments(steps: Vec<Step>, are_old: bool) {
    let mut world = World::with_light(1000);
    world.hosts[LIGHT].light.as_mut().unwrap().outbox.ignores_reactions = are_old;
    let mut submissions = Vec::new();
    for step in steps {
        match step {
            Step::Pay(amount) => {
                let operation = pay(&world, amount);
                submissions.push((world.command(Command::Operate(operation)), amount));
            }
            Step::Wait(millis) => {
                world.run_until(Duration::from_millis(millis), |_| false);
            }
            Step::Restart(index) => {
                world.kill(index);
                world.start(index);
            }
            Step::Pass => {
                world.run_until(10 * SECOND, |_| false);
            }
        }
    }
    let mut paid = 0;
    for (submission, amount) in submissions {
        let Ok(id) = world.answer(submission) else { continue };
        let is_over = |world: &World| {
            let notices = world.hosts[LIGHT].notices.iter();
            notices
                .filter(|notice| match notice {
                    Notice::Done { id: of, .. } | Notice::Failed { id: of, .. } => *of == id,
                    _ => false,
                })
                .count()
        };
        assert!(world.run_until(MINUTE, |world| is_over(world) > 0), "{id} ends");
        assert_eq!(is_over(&world), 1);
        let done = |notice: &Notice| matches!(notice, Notice::Done { id: of, .. } if *of == id);
        paid += if world.hosts[LIGHT].notices.iter().any(done) { amount } else { 0 };
    }
    // A full node that has restarted can be behind the light node.
    let height = world.hosts[LIGHT].light.as_ref().unwrap().follower().height();
    assert!(world.run_until(MINUTE, |world| world.node(1).status().height >= height));
    assert_eq!(world.chips(LIGHT), 1000 - paid);
}

#[test]
fn a_seated_light_node_sends_and_receives_table_chat() {
    use crate::chat::{Room, Words};
    let mut world = World::with_light(500);
    world.open_table();
    let unix_ms = START_MS + world.now.as_micros() / 1000;
    world.deliver(LIGHT, Event::WallClock { unix_ms });
    let at = Room::Table(TABLE);
    let say = |room, words| Command::Say { room, words: Words::new(words).unwrap() };
    let told = |world: &World, index: usize| {
        let notices = world.hosts[index].notices.iter();
        let words = notices.filter_map(|notice| match notice {
            Notice::Said { line, .. } => Some(line.words.to_string()),
            _ => None,
        });
        words.collect::<Vec<_>>()
    };
    // Lines from a player without a seat are dropped.
    world.command(say(at, "psst"));
    world.run_until(SECOND, |_| false);
    assert_eq!(told(&world, 0), Vec::<alloc::string::String>::new());
    world.play(Operation::Sit { table: TABLE });
    world.command(say(at, "hello"));
    world.run_until(SECOND, |_| false);
    (0..4).for_each(|index| assert_eq!(told(&world, index), ["hello"]));
    let now = world.now;
    world.hosts[0].node.as_mut().unwrap().submit(now, say(at, "good luck")).unwrap();
    world.perform_actions(0);
    world.run_until(SECOND, |_| false);
    let peer = world.address(3).peer;
    world.command(say(Room::Peer(peer), "between us"));
    world.run_until(SECOND, |_| false);
    assert_eq!(told(&world, 3), ["hello", "good luck", "between us"]);
    assert_eq!(told(&world, LIGHT), ["psst", "hello", "good luck", "between us"]);
}

#[test]
fn a_spectator_receives_the_chat_of_the_table_that_it_has_subscribed_to() {
    let mut world = World::with_light(500);
    world.open_table();
    let room = crate::chat::Room::Table(TABLE);
    for (watched, words) in [(None, "early"), (Some(TABLE), "heard"), (Some(TableId(9)), "late")] {
        if let Some(table) = watched {
            world.watch(table);
        }
        world.say(0, room, words).unwrap();
        world.run_until(SECOND, |_| false);
    }
    assert_eq!(world.lines_seen(LIGHT), [(room, 0, "heard".into())]);
}

#[test]
fn a_light_node_plays_on_after_the_validators_have_changed() {
    let mut world = World::with_light(1_000);
    world.open_table();
    let end = |world: &mut World, epoch: u64| {
        let is_there = |world: &World| {
            let light = world.hosts[LIGHT].light.as_ref().unwrap();
            light.follower().epoch() == Epoch(epoch) && light.follower().height() > Height(0)
        };
        assert!(world.run_until(5 * MINUTE, is_there), "epoch {epoch}");
    };
    for index in 0..4 {
        let node = world.hosts[index].node.as_mut().unwrap();
        node.submit(world.now, Command::Upgrade).unwrap();
        world.perform_actions(index);
    }
    end(&mut world, 1);
    world.play(Operation::Sit { table: TABLE });
    // An empty change: a new dice key.
    let change = Change { leave: none(), join: none(), rules: None };
    let (proposer, hash) = (world.address(0).peer, change.hash());
    world.execute(0, Operation::Propose { change: change.into() });
    for index in [1, 2] {
        world.execute(index, Operation::Approve { proposer, change: hash });
    }
    end(&mut world, 2);
    let round = world.round();
    let bet =
        Operation::Bet { table: TABLE, round, bet: "pass".parse().unwrap(), amount: Chips(5) };
    world.play(bet);
    world.roll_as_light();
    // A light node that starts from the genesis requests one epoch end after another.
    world.kill_light();
    world.start_light([8; 32]);
    end(&mut world, 2);
    let subject = Subject::Receipt { table: TABLE, round, player: None };
    let light = world.hosts[LIGHT].light.as_mut().unwrap();
    let question = light.ask(world.now, subject).unwrap();
    world.perform_actions(LIGHT);
    let proved = |world: &World| world.hosts[LIGHT].answers.contains_key(&question);
    assert!(world.run_until(MINUTE, proved));
    let receipt = match &world.hosts[LIGHT].answers[&question] {
        Ok(Proven::Receipt(receipt, _)) => receipt.clone(),
        other => panic!("{other:?}"),
    };
    assert_eq!(receipt.header.epoch, Epoch(2));
    // A verifier that has only the genesis needs the ends too.
    let whole = world.node(1).rolls().material(TABLE, round).unwrap().receipt(None).unwrap();
    let read = Receipt::decode(&whole.encode()).unwrap();
    assert_eq!((&read, read.ends.len()), (&whole, 2));
    let trust = Trust::Genesis(&world.genesis);
    assert!(read.verify(trust, &Asked::default()).end.is_ok());
    assert!(receipt.verify(trust, &Asked::default()).end.is_ok());
    assert_eq!(receipt.ends, whole.ends);
    let mut bent = whole.clone();
    bent.ends.remove(0);
    assert!(bent.verify(trust, &Asked::default()).end.is_err());
}

#[test]
fn a_peer_that_is_stuck_in_an_earlier_epoch_does_not_hold_a_light_node_there() {
    let mut world = World::with_light(100);
    world.kill_light();
    for index in 1..4 {
        let link = world.hosts[0].links[&index];
        world.cut(0, link);
        world.deliver(0, Event::LinkDown { link });
        epochs::command(&mut world, index, Command::Upgrade).unwrap();
    }
    let has_upgraded = |world: &World| (1..4).all(|it| world.node(it).state().meta().epoch.0 == 1);
    assert!(world.run_until(MINUTE, has_upgraded));
    assert_eq!(world.node(0).status().epoch, Epoch(0));
    // Node 0 is the first peer, and proves with its last header that epoch 0 has no end.
    world.start_light([8; 32]);
    let follows = |world: &World| {
        let tip = world.hosts[LIGHT].light.as_ref().unwrap().follower().tip();
        tip.is_some_and(|tip| tip.epoch == Epoch(1))
    };
    assert!(world.run_until(MINUTE, follows));
}

#[test]
fn a_light_node_trusts_no_epoch_before_that_of_its_ticket() {
    let mut world = World::with_light(100);
    world.kill_light();
    let invite = |world: &mut World, closing: Hash| {
        world.kill_light();
        world.start_light([8; 32]);
        let light = world.hosts[LIGHT].light.as_mut().unwrap();
        light.expect_milestone(Milestone { epoch: Epoch(1), closing });
    };
    // Anyone with the keys of epoch 0 could extend that epoch indefinitely.
    invite(&mut world, Hash([7; 32]));
    let status = |world: &World| world.hosts[LIGHT].light.as_ref().unwrap().status();
    world.run_until(MINUTE, |_| false);
    assert_eq!((status(&world).height, status(&world).halted), (Height(0), None));
    for index in 0..4 {
        let node = world.hosts[index].node.as_mut().unwrap();
        node.submit(world.now, Command::Upgrade).unwrap();
        world.perform_actions(index);
    }
    assert!(world.run_until(MINUTE, |world| status(world).halted.is_some()));
    let milestone = world.node(0).state().ends().last().unwrap().as_end().unwrap().milestone();
    invite(&mut world, milestone.closing);
    assert!(world.run_until(MINUTE, |world| status(world).height > Height(0)));
    assert_eq!((status(&world).epoch, status(&world).halted), (Epoch(1), None));
}

fn none<T, const MAX: usize>() -> List<T, MAX> {
    List::new(Vec::new()).unwrap()
}

impl World {
    /// Rolls as the light node, which is alone at the table.
    fn roll_as_light(&mut self) {
        let round = self.round();
        self.play(Operation::Roll { table: TABLE, round });
        let is_over = |world: &Self| world.round() > round;
        assert!(self.run_until(MINUTE, is_over));
    }
}
