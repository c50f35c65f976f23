//! The member list across key rotations. Node 0 is the only validator.

use super::*;
use crate::chain::game::{Claim, GameOperation, InvitationTerms};
use crate::journal::Entry;
use crate::node::{MemberChanges, Membership, Sponsors};

const TICKET: usize = 1;
const CHEAT: usize = 2;
const SECOND_KEY: usize = 3;
const GUEST: usize = 4;
const HONEST: usize = 5;
const NEWCOMER: usize = 6;

impl World {
    /// `CHEAT` joined with `TICKET`, sent a chip back to it, and funded `SECOND_KEY` and `GUEST`.
    fn club() -> Self {
        let mut world = Self::stopped(1, 6, |one, other| one.min(other) == 0, true);
        world.hosts.iter_mut().for_each(|host| host.keys = key());
        world.start_all(0..NEWCOMER);
        world.fund(0, TICKET, 100);
        world.fund(TICKET, CHEAT, 100);
        world.fund(CHEAT, TICKET, 1);
        world.fund(CHEAT, SECOND_KEY, 1);
        world.fund(CHEAT, GUEST, 10);
        world.fund(0, HONEST, 100);
        world
    }

    fn fund(&mut self, from: usize, to: usize, chips: u64) {
        let transfer = Operation::Transfer { to: self.address(to), amount: Chips(chips) };
        let id = self.submit(from, transfer).unwrap();
        assert!(self.run_until(MINUTE, |world| world.done(from, id).is_some()));
        self.run_until(SECOND, |_| false);
    }

    /// Rotates, and returns the running nodes that have the new key after the grace period.
    fn holders_after(&mut self, without: &[usize], with: &[usize]) -> Vec<usize> {
        let peers = |indexes: &[usize]| indexes.iter().map(|it| self.address(*it).peer).collect();
        self.ask(0, Command::Rotate { without: peers(without), with: peers(with) }).unwrap();
        self.run_until(2 * MINUTE, |_| false);
        let running = (1..self.hosts.len()).filter(|index| self.hosts[*index].node.is_some());
        running.filter(|index| self.version(*index) == self.version(0)).collect()
    }

    fn invite_newcomer(&mut self) {
        self.hosts[NEWCOMER].keys = StoredKeys::of(self.node(0).network_key().unwrap().clone());
        self.start(NEWCOMER);
        self.fund(HONEST, NEWCOMER, 5);
    }

    fn restart_validator(&mut self) {
        self.kill(0);
        self.start(0);
        self.run_until(SECOND, |_| false);
    }
}

#[test]
fn exclusion_covers_the_used_ticket_and_second_keys_and_lasts() {
    let mut world = World::club();
    world.kill(HONEST);
    assert_eq!(world.holders_after(&[CHEAT], &[GUEST]), [GUEST]);
    world.start(HONEST);
    assert!(world.run_until(MINUTE, |world| world.version(HONEST) == 1));
    world.invite_newcomer();
    world.fund(0, CHEAT, 1);
    world.restart_validator();
    assert_eq!(world.holders_after(&[], &[]), [GUEST, HONEST, NEWCOMER]);
    assert_eq!(world.holders_after(&[CHEAT], &[]), [GUEST, HONEST, NEWCOMER]);
}

#[test]
fn a_second_key_that_got_on_the_list_leaves_with_its_owner() {
    let mut world = World::club();
    assert_eq!(world.holders_after(&[], &[]), [CHEAT, SECOND_KEY, GUEST, HONEST]);
    world.fund(SECOND_KEY, NEWCOMER, 1);
    assert_eq!(world.holders_after(&[CHEAT], &[]), [HONEST]);
    assert_eq!(world.node(0).standing().members.unwrap().len(), 2);
}

#[test]
fn without_history_an_exclusion_is_refused_until_the_accounts_are_traced() {
    let mut world = World::club();
    world.deliver(0, Event::SnapshotWanted);
    world.fund(0, HONEST, 1);
    world.restart_validator();
    assert_eq!(world.rotate(0, &[CHEAT]), Err(Refusal::NoRotation(NoRotation::Unsound)));

    let mut sponsors =
        Sponsors::starting_at(Height(0), crate::chain::Chain::new(&world.genesis).state());
    for record in &world.hosts[0].journal {
        if let Ok(Entry::Decided(decided)) = Entry::from_bytes(&record.bytes) {
            assert!(sponsors.note(&decided.block));
        }
    }
    let mut roster = world.node(0).roster().unwrap();
    roster.trace(&sponsors);
    let peer = |index| world.address(index).peer;
    let changes = MemberChanges { without: [peer(CHEAT)].into(), ..MemberChanges::default() };
    let expected = [
        (0, Membership::Validator),
        (TICKET, Membership::Ticket),
        (CHEAT, Membership::Excluded),
        (SECOND_KEY, Membership::LinkedTo(peer(CHEAT))),
        (GUEST, Membership::LinkedTo(peer(CHEAT))),
        (HONEST, Membership::InvitedBy(peer(0))),
    ];
    assert_eq!(roster.plan(&changes), expected.map(|(index, it)| (peer(index), it)).into());
}

#[test]
fn a_validator_with_only_the_key_fetches_the_member_list() {
    let mut world = World::club();
    assert_eq!(world.holders_after(&[CHEAT], &[]), [HONEST]);
    world.hosts[0].keys = StoredKeys::of(world.node(0).network_key().unwrap().clone());
    world.restart_validator();
    assert_eq!(world.holders_after(&[], &[]), [HONEST]);
}

#[test]
fn a_first_transfer_of_part_of_the_balance_does_not_make_a_member_a_ticket() {
    let mut world = World::club();
    world.fund(0, HONEST, 1_000);
    world.fund(HONEST, GUEST, 150);
    assert_eq!(world.holders_after(&[CHEAT], &[]), [HONEST]);
}

#[test]
fn a_listed_member_stays_after_a_first_transfer_of_its_whole_balance() {
    for has_history in [true, false] {
        let mut world = World::club();
        assert_eq!(world.holders_after(&[CHEAT], &[GUEST]), [GUEST, HONEST]);
        world.fund(HONEST, GUEST, 100);
        if !has_history {
            world.deliver(0, Event::SnapshotWanted);
            world.fund(0, GUEST, 1);
            world.restart_validator();
        }
        let plan = world.node(0).roster().unwrap().plan(&MemberChanges::default());
        assert_eq!(plan[&world.address(HONEST).peer], Membership::Listed, "{has_history}");
    }
}

#[test]
fn a_ticket_that_was_listed_before_its_use_leaves_with_its_redeemer() {
    for redeemer in [CHEAT, NEWCOMER] {
        // `HONEST` stands for an unused ticket that another node made.
        let mut world = World::club();
        assert_eq!(world.holders_after(&[], &[]), [CHEAT, SECOND_KEY, GUEST, HONEST]);
        world.fund(HONEST, redeemer, 100);
        world.fund(0, HONEST, 1);
        world.fund(HONEST, 0, 1);
        assert!(!world.holders_after(&[redeemer], &[]).contains(&HONEST), "{redeemer}");
    }
}

const ADMITTED: usize = 1;
const GRANTED: usize = 2;
const DECLINED: usize = 3;
const WAITING: usize = 4;
const FORGOTTEN: usize = 5;
const LATE: usize = 6;

impl World {
    /// Node 0 hosts a game that needs approval. All but `LATE` have claimed a place.
    fn game_night() -> Self {
        let mut world = Self::stopped(1, 6, |one, other| one.min(other) == 0, true);
        world.first_rules = crate::chain::rules::HOSTED;
        world.hosts.iter_mut().for_each(|host| host.keys = key());
        world.start_all(0..=LATE);
        epochs::await_epoch(&mut world, 1);
        world.open_table();
        world.host(GameOperation::StartNight { table: TABLE, buy_in: Chips(0) });
        world.invite(true);
        (ADMITTED..LATE).for_each(|index| world.claim(index));
        let player = |index| identity(index).0.peer();
        world.host(GameOperation::Admit { player: player(ADMITTED) });
        world.host(GameOperation::Grant { player: world.address(GRANTED), amount: Chips(0) });
        world.host(GameOperation::Decline { player: player(DECLINED) });
        world.host(GameOperation::Admit { player: player(FORGOTTEN) });
        world.host(GameOperation::Forget { player: player(FORGOTTEN) });
        world
    }

    fn host(&mut self, operation: GameOperation) {
        let id = self.submit(0, operation.into()).unwrap();
        assert!(self.run_until(MINUTE, |world| world.done(0, id).is_some()));
        self.run_until(SECOND, |_| false);
    }

    fn invite(&mut self, needs_approval: bool) {
        let (key, expires) = (identity(99).0.peer(), BlockTime(u64::MAX));
        let terms = InvitationTerms { key, buy_in: Chips(0), places: 9, expires, needs_approval };
        self.host(GameOperation::Invite(terms));
    }

    fn claim(&mut self, index: usize) {
        let [host, player] = [0, index].map(|it| self.address(it).peer);
        let claim = Claim::sign(&identity(99).0, self.genesis.network(), host, player);
        self.execute(index, claim.into());
    }

    /// The other nodes whose membership in the next list satisfies `select`.
    fn planned(&self, select: fn(Membership) -> bool) -> Vec<usize> {
        let plan = self.node(0).roster().unwrap().plan(&MemberChanges::default());
        let is_selected = |index| plan.get(&self.address(index).peer).copied().is_some_and(select);
        (1..self.hosts.len()).filter(|index| is_selected(*index)).collect()
    }
}

#[test]
fn a_claim_makes_a_member_only_once_it_is_approved_or_named() {
    let mut world = World::game_night();
    world.fund(0, DECLINED, 1);
    assert_eq!(world.holders_after(&[], &[]), [ADMITTED, GRANTED, FORGOTTEN]);
    // An approval after the rotation counts for the next one.
    world.host(GameOperation::Admit { player: world.address(WAITING).peer });
    assert_eq!(world.planned(Membership::is_member), [ADMITTED, GRANTED, WAITING, FORGOTTEN]);
    let all = [ADMITTED, GRANTED, DECLINED, WAITING, FORGOTTEN];
    assert_eq!(world.holders_after(&[], &[DECLINED]), all);
    assert_eq!(world.planned(Membership::is_member), all);
}

#[test]
fn claims_need_approval_also_on_a_node_that_started_from_a_snapshot() {
    let mut world = World::game_night();
    // An account with one transaction and no chips would be left out as a redeemed ticket.
    world.claim(DECLINED);
    world.deliver(0, Event::SnapshotWanted);
    world.fund(0, ADMITTED, 1);
    world.restart_validator();
    world.claim(LATE);
    assert_eq!(world.planned(Membership::is_member), [ADMITTED, GRANTED]);
    assert_eq!(world.planned(|it| it == Membership::Undecided), [DECLINED]);
    world.invite(false);
    world.claim(LATE);
    assert_eq!(world.planned(Membership::is_member), [ADMITTED, GRANTED, LATE]);
}

#[test]
fn an_open_link_does_not_evade_a_pending_exclusion() {
    for excluded in [DECLINED, LATE] {
        let mut world = World::game_night();
        world.invite(false);
        let rotation = world.proposal((0..=LATE).filter(|it| *it != excluded), 1);
        world.claim(excluded);
        guards::send_from(&mut world, GRANTED, &Packet::Rotation(rotation));
        world.run_until(SECOND, |_| false);
        assert_eq!((world.version(0), world.version(excluded)), (1, 0));
    }
}

#[test]
fn posing_as_a_ticket_does_not_evade_a_pending_exclusion() {
    let mut world = World::club();
    world.start(NEWCOMER);
    let rotation = world.proposal([0, GUEST].into_iter(), 1);
    world.fund(HONEST, 0, 100);
    world.fund(CHEAT, HONEST, 1);
    world.fund(HONEST, NEWCOMER, 1);
    guards::send_from(&mut world, GUEST, &Packet::Rotation(rotation));
    world.run_until(SECOND, |_| false);
    assert_eq!((world.version(0), world.version(NEWCOMER)), (1, 0));
}

#[test]
fn an_excluded_members_ticket_invites_nobody() {
    let mut world = World::club();
    world.start(NEWCOMER);
    world.fund(SECOND_KEY, HONEST, 1);
    world.fund(CHEAT, SECOND_KEY, 1);
    world.fund(SECOND_KEY, NEWCOMER, 1);
    assert_eq!(world.holders_after(&[CHEAT], &[]), [HONEST]);
}
