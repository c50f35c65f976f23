//! The number and size of the blocks that transactions cause.

use super::load::pay;
use super::*;
use crate::chain::rules;
use crate::consensus::{Demand, Input, Statement};

const MILLISECOND: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

impl World {
    /// Four linked validators that have gone idle.
    fn idle(rules: u32) -> Self {
        let mut world = Self::stopped(4, 0, |_, _| true, true);
        world.first_rules = rules;
        (0..4).for_each(|index| world.start(index));
        world.execute(1, pay(&world, 1));
        world.run_until(SECOND, |_| false);
        world
    }

    /// Delays all frames until `span` has passed.
    fn stall(&mut self, span: Duration) {
        let (end, mut held) = (self.now + span, Vec::new());
        while self.now < end {
            for (key, step) in core::mem::take(&mut self.queue) {
                match step {
                    Step::Frame { .. } => held.push(step),
                    _ => drop(self.queue.insert(key, step)),
                }
            }
            self.run_until(MILLISECOND, |_| false);
        }
        held.into_iter().for_each(|step| self.later(Duration::ZERO, step));
    }

    /// The number of transactions in each of node 0's final blocks above `height`.
    fn blocks_above(&self, height: u64) -> Vec<u32> {
        let blocks = self.hosts[0].notices.iter().filter_map(|notice| match notice {
            Notice::Finalized { height: of, transactions, .. } if of.0 > height => {
                Some(*transactions)
            }
            _ => None,
        });
        blocks.collect()
    }

    /// The votes of a validator, from this position of its journal on.
    fn votes_since(&self, index: usize, position: usize) -> Vec<Statement> {
        let votes = entries(self, index).skip(position).filter_map(|entry| match entry {
            Entry::Vote(vote) => Some(vote.statement),
            _ => None,
        });
        votes.collect()
    }
}

#[test]
fn a_lone_transaction_costs_one_block_and_two_votes() {
    for rules in rules::FIRST..=rules::NEWEST {
        let mut world = World::idle(rules);
        for sender in 0..4 {
            let (height, position) = (world.height(), world.hosts[0].journal.len());
            world.execute(sender, pay(&world, 1));
            world.run_until(5 * SECOND, |_| false);
            assert_eq!(world.blocks_above(height), [1], "rules {rules}");
            let votes = world.votes_since(0, position);
            assert!(matches!(votes[..], [Statement::Notarize { .. }, Statement::Finalize { .. }]));
        }
    }
}

#[test]
fn the_block_after_a_roll_settles_it() {
    let mut world = World::idle(rules::NEWEST);
    world.open_table_with_pass_bet(10);
    world.run_until(5 * SECOND, |_| false);
    let (height, began) = (world.height(), world.now);
    world.roll(1);
    assert_eq!(world.blocks_above(height), [1, 0]);
    assert!(world.now - began < 50 * MILLISECOND, "seven hops of 5 ms, and six syncs of 1 ms");
}

#[test]
fn a_block_that_nobody_may_finalize_gets_a_successor_at_once() {
    let mut world = World::idle(rules::NEWEST);
    let height = world.height();
    let positions = [0, 1, 2, 3].map(|index| world.hosts[index].journal.len());
    world.submit(1, pay(&world, 1)).unwrap();
    let have_voted = |world: &World| (0..4).all(|it| world.hosts[it].journal.len() > positions[it]);
    assert!(world.run_until(SECOND, have_voted));
    world.stall(2 * SECOND);
    let votes = world.votes_since(0, positions[0]);
    assert!(matches!(votes[..], [Statement::Notarize { .. }, Statement::Nullify { .. }]));
    world.run_until(50 * MILLISECOND, |_| false);
    assert_eq!(world.blocks_above(height), [1, 0]);
}

#[test]
fn a_block_whose_finalization_is_overdue_gets_a_successor() {
    let mut world = World::idle(rules::NEWEST);
    let (height, view) = (world.height(), world.node(0).consensus.view());
    world.submit(1, pay(&world, 1)).unwrap();
    assert!(world.run_until(SECOND, |world| world.running().all(|it| it.consensus.view() > view)));
    world.stall(world.config.consensus.idle_brisk + 10 * MILLISECOND);
    world.run_until(5 * SECOND, |_| false);
    assert_eq!(world.blocks_above(height), [1, 0]);
}

#[test]
fn a_view_that_older_releases_time_out_does_not_delay_the_next_transaction() {
    for older in 1..=3 {
        let mut world = World::idle(rules::FIRST);
        // They start the view's timeout with the demand for the previous block.
        let followers: Vec<_> =
            (0..4).filter(|it| !world.node(*it).consensus.is_leader()).collect();
        for index in followers.into_iter().take(older) {
            let stale = Input::Demand(Demand { content: true, brisk: false });
            world.hosts[index].node.as_mut().unwrap().consensus.handle(world.now, stale);
            world.deliver(index, Event::Tick);
        }
        world.run_until(5 * SECOND, |_| false);
        let began = world.now;
        world.execute(1, pay(&world, 1));
        assert!(world.now - began < 50 * MILLISECOND, "{older} older validators");
    }
}

#[test]
fn one_nullify_vote_fails_only_one_view_if_every_vote_is_needed() {
    let mut world = World::new(3, 0);
    world.execute(1, pay(&world, 1));
    world.run_until(SECOND, |_| false);
    let view = world.node(0).consensus.view();
    let follower = (0..3).find(|it| !world.node(*it).consensus.is_leader()).unwrap();
    let stale = Input::Demand(Demand { content: true, brisk: false });
    world.hosts[follower].node.as_mut().unwrap().consensus.handle(world.now, stale);
    world.deliver(follower, Event::Tick);
    world.run_until(8 * SECOND, |_| false);
    assert_eq!(world.node(0).consensus.view(), view.next());
}

#[test]
fn leaders_collect_transactions_under_moderate_load() {
    let mut world = World::idle(rules::NEWEST);
    let height = world.height();
    for sender in (0..4).cycle().take(160) {
        world.submit(sender, pay(&world, 1)).unwrap();
        world.run_until(MILLISECOND, |_| false);
    }
    world.run_until(100 * MILLISECOND, |_| false);
    let blocks = world.blocks_above(height);
    assert_eq!(blocks.iter().sum::<u32>(), 160);
    // A view takes 12 ms without the delay.
    assert!(
        blocks[3..blocks.len() - 1].iter().all(|count| (18..=26).contains(count)),
        "{blocks:?}"
    );
}

/// The blocks in which a sole validator orders a backlog of 2,560 transfers.
fn blocks_for_backlog(has_radio: bool) -> Vec<u32> {
    let mut world = World::new(1, 0);
    let keys = world.accounts(40, 200);
    if has_radio {
        let endpoint = Endpoint { transport: 1, bytes: Bytes::new() };
        let (link, kind, direction) = (LinkId(99), LinkKind::Datagram, Direction::Inbound);
        world.deliver(0, Event::LinkUp { link, kind, mtu: 512, direction, endpoint });
    }
    let height = world.height();
    for (key, nonce) in keys.iter().flat_map(|key| (1..=64).map(move |nonce| (key, nonce))) {
        let signed = world.sign(key, nonce, pay(&world, 1));
        let chain = &mut world.hosts[0].node.as_mut().unwrap().chain;
        chain.submit(chain.verify(signed).unwrap()).unwrap();
    }
    world.deliver(0, Event::Tick);
    world.run_until(SECOND, |_| false);
    world.blocks_above(height)
}

#[test]
fn blocks_grow_under_a_backlog_unless_a_link_is_a_radio() {
    let (grown, small) = (blocks_for_backlog(false), blocks_for_backlog(true));
    let target = small[0];
    assert!((460..=490).contains(&target), "64 KiB of transfers: {small:?}");
    assert_eq!(small.iter().sum::<u32>(), 2560);
    assert!(small[..5].iter().all(|count| count.abs_diff(target) < 8), "{small:?}");
    assert_eq!(grown.iter().sum::<u32>(), 2560);
    assert!(grown[0] == target && grown[1].abs_diff(2 * target) < 16, "{grown:?}");
    assert_eq!(grown[2], 1024);
}
