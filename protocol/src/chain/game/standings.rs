//! Accumulates each roll's results and ranks the members (`docs/games.md`, T1 to T4).

use alloc::vec::Vec;
use core::cmp::Reverse;

use super::{GUESTS, Game, Member, Net};
use crate::chain::TableId;
use crate::chain::execute::Execution;
use crate::collections::SortedMap;
use crate::craps::{Chips, Settlement, Table};
use crate::identity::PeerId;

/// The period that standings cover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Period {
    /// The current night.
    Tonight,
    /// All nights.
    Overall,
}

/// A game's results. The net winnings of the rows, the others and the bank add up to zero.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Standings {
    /// The members who took part in the period, by net winnings (highest first) and then by key.
    pub rows: Vec<Standing>,
    /// The net winnings of all players who are not listed.
    pub others: i128,
    /// The net winnings of the bank.
    pub bank: i128,
}

/// One member's row in the [`Standings`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Standing {
    /// The position, from 1. Members with equal winnings share one.
    pub rank: usize,
    /// The member.
    pub player: PeerId,
    /// The chips received as buy-ins and re-buys.
    pub bought_in: Chips,
    /// The net winnings of decided bets; negative for a loss.
    pub net: i128,
    /// The stakes that are up at the hosted table, without commissions.
    pub staked: Chips,
    /// See [`Member::is_guest`].
    pub is_guest: bool,
    /// See [`Member::wants_rebuy`].
    pub wants_rebuy: bool,
}

impl Game {
    /// Ranks the members. `table` is the hosted table, if it is open.
    pub fn standings(&self, period: Period, table: Option<&Table>) -> Standings {
        let mut stakes: SortedMap<PeerId, Chips> = SortedMap::new();
        for (player, _, stake) in table.into_iter().flat_map(Table::bets) {
            stakes.entry(PeerId(player.0)).or_default().0 += stake.0;
        }
        let took_part = |member: &Member| {
            period == Period::Overall || member.last_night == self.night || member.wants_rebuy
        };
        let listed = self
            .members
            .iter()
            .filter(|(player, member)| took_part(member) || stakes.contains_key(player));
        let row = |(player, member): (&PeerId, &Member)| Standing {
            rank: 0,
            player: *player,
            bought_in: match period {
                Period::Tonight => member.bought_tonight,
                Period::Overall => member.bought_overall,
            },
            net: member.net.of(period),
            staked: stakes.get(player).copied().unwrap_or_default(),
            is_guest: member.is_guest,
            wants_rebuy: member.wants_rebuy,
        };
        let mut rows: Vec<Standing> = listed.map(row).collect();
        // The sort is stable, so tied members stay in key order.
        rows.sort_by_key(|row| Reverse(row.net));
        let mut rank = 1;
        for tied in rows.chunk_by_mut(|one, other| one.net == other.net) {
            tied.iter_mut().for_each(|row| row.rank = rank);
            rank += tied.len();
        }
        Standings { rows, others: self.others.of(period), bank: self.bank.of(period) }
    }

    fn record_result(&mut self, player: PeerId, net: i128) {
        if !self.members.contains_key(&player) && self.guests() >= GUESTS {
            return self.others.add(net);
        }
        let member =
            self.members.entry(player).or_insert(Member { is_guest: true, ..Member::default() });
        member.last_night = self.night;
        member.net.add(net);
    }
}

impl Net {
    /// The winnings in a period.
    pub const fn of(self, period: Period) -> i128 {
        match period {
            Period::Tonight => self.tonight,
            Period::Overall => self.overall,
        }
    }

    const fn add(&mut self, chips: i128) {
        self.tonight = self.tonight.saturating_add(chips);
        self.overall = self.overall.saturating_add(chips);
    }
}

impl Execution<'_> {
    /// Adds a roll to the standings, if a game is hosted at its table, which must still be open.
    /// `funds` is the bank with its deferred deposits before the settlement, and `bank` the bank
    /// after it.
    pub(in crate::chain) fn record_standings(
        &mut self,
        table: TableId,
        settlement: &Settlement,
        funds: Chips,
        bank: Chips,
    ) {
        let (Some(host), Some(entry)) = (self.host_at(table), self.writes.table(table)) else {
            return;
        };
        let mut results: SortedMap<PeerId, i128> = SortedMap::new();
        for bet in &settlement.resolved {
            *results.entry(PeerId(bet.player.0)).or_default() +=
                bet.net(entry.table.rules(), settlement.point_before);
        }
        let game = self.game_mut(host);
        game.bank.add(i128::from(bank.0) + i128::from(settlement.drawn.0) - i128::from(funds.0));
        for (player, net) in results {
            game.record_result(player, net);
        }
    }
}
