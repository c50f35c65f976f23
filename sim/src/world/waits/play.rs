//! The waits of play without any fault.

use bitcraps_protocol::chain::{Operation, TableId};
use bitcraps_protocol::craps::{Bet, Chips, Phase, Round, Rules, Table};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::wire::Text;

use super::bound::{
    BATCH, BUSY_POLL, Bound, CHANGE_PAUSE, COALESCING, HEARTBEAT, LINK_BATCH, PUSH_PAUSE, QUIET,
    timer,
};
use super::{Calm, HOST, Outcome, full_nodes, host};
use crate::world::World;

/// The transfers of a burst: enough for a block after which the leader collects transactions.
const BURST: usize = 24;

/// A player who is alone at a table, and so always its shooter.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seat {
    pub(super) player: usize,
    table: TableId,
}

impl Seat {
    pub(super) fn table(self, world: &World) -> &Table {
        let state = world.state_seen_by(self.player).expect("the player's node runs");
        &state.table(self.table).expect("the table stays open").table
    }

    /// Returns a bet that lets the player throw.
    pub(super) fn bet(self, world: &World) -> Operation {
        let table = self.table(world);
        let bet = if table.point().is_some() { Bet::Field } else { Bet::Pass };
        Operation::Bet { table: self.table, round: table.round(), bet, amount: Chips(5) }
    }

    fn throw(self, world: &World) -> Operation {
        Operation::Roll { table: self.table, round: self.table(world).round() }
    }

    fn has_settled(self, node: &Node, round: Round) -> bool {
        node.state().table(self.table).is_some_and(|entry| entry.table.round() > round)
    }

    /// Returns a poll that plays the current round, and says whether it is settled.
    pub(super) fn play_round(self, world: &World) -> impl FnMut(&mut World) -> bool + use<> {
        let round = self.table(world).round();
        move |world| {
            let table = self.table(world);
            if world.is_waiting(self.player) || matches!(table.phase(), Phase::Rolling { .. }) {
                return false;
            }
            if table.round() > round {
                return true;
            }
            let has_bet = table.bets().next().is_some();
            let operation = if has_bet { self.throw(world) } else { self.bet(world) };
            world.submit(self.player, Command::Operate(operation));
            false
        }
    }
}

impl Calm<'_> {
    /// Seats a player at a new table without a betting time, at which the house does not roll.
    pub(super) fn sit(&mut self, player: usize) -> Outcome<Seat> {
        self.sit_with(player, Rules { window_ms: 0, shooter_ms: 3_600_000, ..Rules::default() })
    }

    pub(super) fn sit_with(&mut self, player: usize, rules: Rules) -> Outcome<Seat> {
        let to = self.world.address(player);
        if host(self.world).state().account(&to.peer).is_none() {
            self.prepare(HOST, Operation::Transfer { to, amount: Chips(20_000) })?;
        }
        let table = host(self.world).state().meta().next_table;
        let bank = Chips(2_000);
        self.prepare(player, Operation::OpenTable { name: Text::default(), rules, bank })?;
        self.watch(player, table);
        self.prepare(player, Operation::Sit { table })?;
        Ok(Seat { player, table })
    }

    /// Makes an operation final everywhere.
    pub(super) fn prepare(&mut self, player: usize, operation: Operation) -> Outcome {
        // A light node looks up the table that it has opened.
        let bound = self.command_bound(player).messages(8 * u32::from(player >= self.guest));
        let bound = bound.blocks(1 + self.down()).and(BATCH);
        self.world.submit(player, Command::Operate(operation));
        self.expect("wait for a command", player, &bound, |world| !world.is_waiting(player))?;
        self.rest()
    }

    /// Lets the blocks and the pauses after a command end.
    pub(super) fn rest(&mut self) -> Outcome {
        let rest = self.bound().blocks(3).messages(2).and(BUSY_POLL);
        self.world.run_until(self.world.now + rest.total())
    }

    fn watch(&mut self, node: usize, table: TableId) {
        if self.world.light_node(node).is_some() {
            self.world.nodes[node].client.table = Some(table);
            self.world.subscribe(node);
            self.world.drain_actions(node);
        }
    }

    /// Returns the number of validators that are down. Skipping a view takes less than a block.
    pub(super) fn down(&self) -> u32 {
        self.validators().filter(|node| self.world.node(*node).is_none()).count() as u32
    }

    /// The messages of a command besides those of its block. A light node also fetches its account
    /// before, and a header afterwards.
    fn path(&self, player: usize) -> u32 {
        match player {
            HOST => u32::from(self.validators().len() > 1),
            _ if player == self.friend => 2,
            _ => 7,
        }
    }

    /// From a command to its result. After a pause, an empty block may first update block time.
    pub(super) fn command_bound(&self, player: usize) -> Bound {
        self.bound().messages(self.path(player)).blocks(2)
    }

    /// From a bet to the settlement of the next roll: two commands, the betting window and the coin.
    pub(super) fn round_bound(&self, player: usize) -> Bound {
        let bound = self.bound().messages(2 * self.path(player)).blocks(5 + self.down());
        bound.times(2 * u32::from(player >= self.guest), PUSH_PAUSE)
    }

    pub(super) fn round(&mut self, name: &'static str, seat: Seat, bound: &Bound) -> Outcome {
        let poll = seat.play_round(self.world);
        self.expect(name, seat.player, bound, poll)
    }

    /// Plays without a pause.
    pub(super) fn rounds(&mut self, seat: Seat, count: u64) -> Outcome {
        let bound = self.round_bound(seat.player);
        (0..count).try_for_each(|_| self.round("wait for a roll at a busy table", seat, &bound))
    }

    /// A player bets and throws at leisure, while a spectator watches.
    pub(super) fn idle_table(&mut self, seat: Seat) -> Outcome {
        let player = seat.player;
        let spectator = self.spectator;
        let is_light = player >= self.guest;
        self.watch(spectator, seat.table);
        self.rest()?;
        self.pause(0..3_000)?;
        let name = if is_light { "wait for a light node's bet" } else { "wait for a bet" };
        self.world.submit(player, Command::Operate(seat.bet(self.world)));
        self.expect(name, player, &self.command_bound(player), |world| !world.is_waiting(player))?;
        self.rest()?;
        if player == HOST {
            self.pushed_bet(seat, self.bound().and(COALESCING))?;
            self.pushed_bet(seat, self.bound().and(CHANGE_PAUSE))?;
            self.rest()?;
        }
        self.pause(0..3_000)?;

        let start = self.world.now;
        let round = seat.table(self.world).round();
        let seen = self.world.stopwatch.to_dice.len();
        self.world.submit(player, Command::Operate(seat.throw(self.world)));
        let (name, bound) = if is_light {
            // It learns the dice from the settlement, and polls if that comes after its first query.
            let bound = self.command_bound(player).blocks(1).messages(4);
            let pause = if player == self.poller { BUSY_POLL } else { PUSH_PAUSE };
            ("wait for a light node's dice", bound.and(pause))
        } else {
            ("wait for the dice", self.command_bound(player))
        };
        self.expect(name, player, &bound, |world| world.stopwatch.to_dice.len() > seen)?;
        let bound = bound.blocks(1).messages(1);
        self.expect_since(start, "wait for a settlement", player, &bound, |world| {
            full_nodes(world).all(|node| seat.has_settled(node, round))
        })?;
        let bound = bound.messages(1).and(PUSH_PAUSE);
        self.expect_since(start, "wait for a pushed roll", spectator, &bound, |world| {
            world.nodes[spectator].client.receipts.newest >= Some(round)
        })?;
        if player == self.poller {
            return Ok(());
        }
        self.rounds(seat, 1)?;
        // This push follows the previous one closely, and a large one prolongs the pause.
        let bound = self.bound().messages(2).times(2, PUSH_PAUSE);
        self.expect("wait for a pushed roll", spectator, &bound, |world| {
            world.nodes[spectator].client.receipts.newest > Some(round)
        })
    }

    /// The spectator sees a further bet of the host after `delay`.
    fn pushed_bet(&mut self, seat: Seat, delay: Bound) -> Outcome {
        let spectator = self.spectator;
        self.world.submit(HOST, Command::Operate(seat.bet(self.world)));
        let bound = self.command_bound(HOST);
        self.expect("wait for a bet", HOST, &bound, |world| !world.is_waiting(HOST))?;
        let height = self.world.nodes[HOST].height;
        self.expect("wait for a pushed bet", spectator, &delay.messages(2), |world| {
            world.nodes[spectator].client.pushed >= Some(height)
        })
    }

    /// Without play, blocks keep coming, and subscribers hear of them.
    pub(super) fn idle_network(&mut self) -> Outcome {
        self.rest()?;
        for _ in 0..2 {
            let height = self.world.nodes[HOST].height;
            let bound = self.bound().and(QUIET).blocks(1);
            self.expect("wait for an idle block", HOST, &bound, |world| {
                world.nodes[HOST].height > height
            })?;
            let spectator = self.spectator;
            let bound = self.bound().and(HEARTBEAT).messages(2);
            self.expect("wait for a heartbeat", spectator, &bound, |world| {
                world.nodes[spectator].client.pushed > Some(height)
            })?;
        }
        Ok(())
    }

    /// A throw waits for the end of the betting time, and the house for that of the shooter's time.
    pub(super) fn table_timers(&mut self) -> Outcome {
        let window_ms = 500 + self.rng.below(2_500);
        let shooter_ms = window_ms + 2_000 + self.rng.below(10_000);
        let window_blocks = 2 + self.rng.below(4) as u32;
        let rules = Rules { window_blocks, window_ms, shooter_ms, ..Rules::default() };
        let seat = self.sit_with(HOST, rules)?;
        // This player is never ready, so the betting time does not end early.
        self.prepare(self.friend, Operation::Sit { table: seat.table })?;
        let bound = self.round_bound(HOST).blocks(window_blocks);
        let window = bound.clone().and(timer("betting time", window_ms));
        self.round("wait for the end of the betting time", seat, &window)?;

        self.world.submit(HOST, Command::Operate(seat.bet(self.world)));
        let bound = bound.and(timer("shooter's time", shooter_ms));
        self.house_rolls("wait for a house roll", seat, &bound)
    }

    /// The house rolls until no bet is left, so that the table disturbs no later wait.
    pub(super) fn house_rolls(&mut self, name: &'static str, seat: Seat, bound: &Bound) -> Outcome {
        loop {
            let round = seat.table(self.world).round();
            self.expect(name, HOST, bound, |world| seat.has_settled(host(world), round))?;
            if seat.table(self.world).bets().next().is_none() {
                return self.rest();
            }
        }
    }

    /// Two bursts of transfers, of which the second meets a leader that collects transactions.
    pub(super) fn burst(&mut self) -> Outcome {
        let to = self.world.address(self.friend);
        let bound = self.command_bound(HOST).blocks(1).and(BATCH);
        let bound = bound.times(self.path(HOST), LINK_BATCH);
        for _ in 0..2 {
            for _ in 0..BURST {
                let transfer = Operation::Transfer { to, amount: Chips(1) };
                self.world.submit(HOST, Command::Operate(transfer));
            }
            self.expect("wait for a burst", HOST, &bound, |world| !world.is_waiting(HOST))?;
        }
        self.rest()
    }
}
