//! The layout: every player's wagers. They are stored in one flat list, so that copying a table
//! takes the same few allocations however many bets are up.

use alloc::vec::Vec;
use core::ops::Range;

use serde::{Deserialize, Serialize, Serializer};

use super::terms::Wager;
use super::{Bet, Player};
use crate::collections::SortedMap;

/// Every player's bets, ordered by player and then by bet. Players without bets are left out.
/// Encoded as a map of maps.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "Nested")]
pub(super) struct Layout {
    /// Each player, and the length of their run in `bets`.
    players: Vec<(Player, usize)>,
    bets: Vec<(Bet, Wager)>,
    /// The sum of all stakes and prepaid vigs.
    chips: u128,
}

type Nested = SortedMap<Player, SortedMap<Bet, Wager>>;

impl Layout {
    /// Every bet, in canonical order.
    pub(super) fn bets(&self) -> impl Iterator<Item = (Player, Bet, Wager)> {
        self.runs().flat_map(|(player, run)| run.iter().map(|(bet, wager)| (*player, *bet, *wager)))
    }

    /// The bets of one player, in canonical order.
    pub(super) fn bets_of(&self, player: Player) -> impl Iterator<Item = (Bet, Wager)> {
        self.run_of(player).iter().copied()
    }

    /// Every player's wager on `bet`.
    pub(super) fn wagers_on(&self, bet: Bet) -> impl Iterator<Item = (Player, Wager)> {
        self.runs().filter_map(move |(player, run)| Some((*player, wager_in(run, bet)?)))
    }

    pub(super) fn wager(&self, player: Player, bet: Bet) -> Option<Wager> {
        wager_in(self.run_of(player), bet)
    }

    pub(super) fn has_bets_of(&self, player: Player) -> bool {
        self.find(player).is_some()
    }

    pub(super) fn count_of(&self, player: Player) -> usize {
        self.run_of(player).len()
    }

    pub(super) const fn len(&self) -> usize {
        self.bets.len()
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.players.is_empty()
    }

    pub(super) const fn chips(&self) -> u128 {
        self.chips
    }

    /// Sets the wager that `player` has on `bet`; returns the previous one.
    pub(super) fn put(&mut self, player: Player, bet: Bet, wager: Wager) -> Option<Wager> {
        let (index, run) = self.find(player).unwrap_or_else(|| self.add_player(player));
        self.chips += wager.chips();
        match position(&self.bets[run.clone()], bet) {
            Ok(at) => {
                let before = core::mem::replace(&mut self.bets[run.start + at].1, wager);
                self.chips -= before.chips();
                Some(before)
            }
            Err(at) => {
                self.bets.insert(run.start + at, (bet, wager));
                self.players[index].1 += 1;
                None
            }
        }
    }

    pub(super) fn remove(&mut self, player: Player, bet: Bet) -> Option<Wager> {
        let (index, run) = self.find(player)?;
        let at = position(&self.bets[run.clone()], bet).ok()?;
        let (_, wager) = self.bets.remove(run.start + at);
        self.chips -= wager.chips();
        self.players[index].1 -= 1;
        if run.len() == 1 {
            self.players.remove(index);
        }
        Some(wager)
    }

    /// Replaces every bet, in canonical order, with the result of `change`; `None` removes it.
    pub(super) fn update(
        &mut self,
        mut change: impl FnMut(Player, Bet, Wager) -> Option<(Bet, Wager)>,
    ) {
        let (mut read, mut written, mut chips) = (0, 0, 0);
        for (player, count) in &mut self.players {
            let (start, mut is_sorted) = (written, true);
            for at in read..read + *count {
                let (before, wager) = self.bets[at];
                let Some((bet, wager)) = change(*player, before, wager) else { continue };
                is_sorted &= bet == before;
                chips += wager.chips();
                self.bets[written] = (bet, wager);
                written += 1;
            }
            if !is_sorted {
                restore_order(&mut self.bets[start..written]);
            }
            read += *count;
            *count = written - start;
        }
        self.bets.truncate(written);
        self.players.retain(|(_, count)| *count > 0);
        self.chips = chips;
    }

    fn runs(&self) -> impl Iterator<Item = (&Player, &[(Bet, Wager)])> {
        let mut rest = self.bets.as_slice();
        self.players.iter().map(move |(player, count)| {
            let (run, later) = rest.split_at(*count);
            rest = later;
            (player, run)
        })
    }

    fn run_of(&self, player: Player) -> &[(Bet, Wager)] {
        self.find(player).map_or(&[], |(_, run)| &self.bets[run])
    }

    /// A player's index and run. A table has so few seats that a linear search is the fastest.
    fn find(&self, player: Player) -> Option<(usize, Range<usize>)> {
        let mut start = 0;
        for (index, (other, count)) in self.players.iter().enumerate() {
            if *other == player {
                return Some((index, start..start + count));
            }
            start += count;
        }
        None
    }

    fn add_player(&mut self, player: Player) -> (usize, Range<usize>) {
        let index = self.players.partition_point(|(other, _)| *other < player);
        let start = self.players[..index].iter().map(|(_, count)| count).sum();
        self.players.insert(index, (player, 0));
        (index, start..start)
    }
}

fn position(run: &[(Bet, Wager)], bet: Bet) -> Result<usize, usize> {
    run.binary_search_by(|(other, _)| other.cmp(&bet))
}

fn wager_in(run: &[(Bet, Wager)], bet: Bet) -> Option<Wager> {
    run.iter().find(|(other, _)| *other == bet).map(|(_, wager)| *wager)
}

/// An insertion sort: only the come and the don't-come bet can be out of place.
fn restore_order(run: &mut [(Bet, Wager)]) {
    for mut at in 1..run.len() {
        while at > 0 && run[at - 1].0 >= run[at].0 {
            assert_ne!(run[at - 1].0, run[at].0, "a bet travelled onto an undecided bet");
            run.swap(at - 1, at);
            at -= 1;
        }
    }
}

impl From<Nested> for Layout {
    fn from(nested: Nested) -> Self {
        let mut layout = Self::default();
        for (player, bets) in nested {
            layout.players.push((player, bets.len()));
            layout.chips += bets.values().map(Wager::chips).sum::<u128>();
            layout.bets.extend(bets);
        }
        layout
    }
}

impl Serialize for Layout {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.runs().map(|(player, run)| (player, Run(run))))
    }
}

/// One player's bets, encoded as a map.
struct Run<'a>(&'a [(Bet, Wager)]);

impl Serialize for Run<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(bet, wager)| (bet, wager)))
    }
}
