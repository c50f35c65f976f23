//! The member list across key rotations. Node 0 is the only validator.

use super::*;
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
