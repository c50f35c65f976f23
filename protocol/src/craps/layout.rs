//! The layout: every player's wagers.

use alloc::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::terms::Wager;
use super::{Bet, Player};

/// Every player's bets, ordered by player and then by bet. Players without bets are left out.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Layout(BTreeMap<Player, BTreeMap<Bet, Wager>>);

impl Layout {
    /// Every bet, in canonical order.
    pub(super) fn bets(&self) -> impl Iterator<Item = (Player, Bet, Wager)> {
        self.0
            .iter()
            .flat_map(|(player, bets)| bets.iter().map(|(bet, wager)| (*player, *bet, *wager)))
    }

    /// The bets of one player, in canonical order.
    pub(super) fn bets_of(&self, player: Player) -> impl Iterator<Item = (Bet, Wager)> {
        self.0.get(&player).into_iter().flatten().map(|(bet, wager)| (*bet, *wager))
    }

    pub(super) fn wager(&self, player: Player, bet: Bet) -> Option<Wager> {
        self.0.get(&player)?.get(&bet).copied()
    }

    pub(super) fn has_bets_of(&self, player: Player) -> bool {
        self.0.contains_key(&player)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Sets the wager that `player` has on `bet`; returns the previous one.
    pub(super) fn put(&mut self, player: Player, bet: Bet, wager: Wager) -> Option<Wager> {
        self.0.entry(player).or_default().insert(bet, wager)
    }

    pub(super) fn remove(&mut self, player: Player, bet: Bet) -> Option<Wager> {
        let bets = self.0.get_mut(&player)?;
        let wager = bets.remove(&bet)?;
        if bets.is_empty() {
            self.0.remove(&player);
        }
        Some(wager)
    }

    pub(super) fn chips(&self) -> u128 {
        self.bets().map(|(.., wager)| wager.chips()).sum()
    }
}
