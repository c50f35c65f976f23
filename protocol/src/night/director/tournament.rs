//! The decisions that keep a tournament going: its rests, the approval of new players, and the stakes
//! of those who are broke. Like the director's others, they follow from the [`Scene`].

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Action, Scene, Table};
use crate::collections::SortedSet;
use crate::identity::PeerId;
use crate::night::Tournament;

/// The approval of new players that the fair terms need between the start and the close.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Approval {
    /// The link is as the host has chosen.
    #[default]
    Unused,
    /// The director has asked for approval, and the link does not show it yet.
    Requested,
    /// The link needs approval because of the director, which lifts it afterwards.
    Imposed,
    /// The host has chosen during the tournament, which holds until it ends.
    Overruled,
}

impl Approval {
    pub(super) fn is_unused(&self) -> bool {
        *self == Self::Unused
    }

    pub(super) const fn leave_to_host(&mut self) {
        *self = Self::Overruled;
    }

    pub(super) const fn follow(&mut self, scene: &Scene, is_wanted: bool) -> Option<Action> {
        if matches!(self, Self::Overruled) && !is_wanted {
            *self = Self::Unused;
        }
        // Renewing a link that admits nobody would open it again.
        let Some(is_needed) = scene.link_needs_approval else { return None };
        match (*self, is_wanted, is_needed) {
            (Self::Unused | Self::Requested, true, false) => {
                *self = Self::Requested;
                return Some(Action::RequireApproval(true));
            }
            (Self::Requested | Self::Imposed, false, true) => {
                return Some(Action::RequireApproval(false));
            }
            (Self::Requested, true, true) => *self = Self::Imposed,
            // The host has renewed the link without it.
            (Self::Imposed, true, false) => *self = Self::Overruled,
            (_, false, _) => *self = Self::Unused,
            (Self::Unused | Self::Imposed, true, true) | (Self::Overruled, true, _) => {}
        }
        None
    }
}

/// Whether the table should rest.
pub(super) fn needs_rest(tournament: &Tournament, scene: &Scene, table: &Table) -> bool {
    is_everybody_offline(scene, table) || is_majority_offline(tournament, scene, table)
}

/// Whether over half of the people who compete are offline.
pub(super) fn is_majority_offline(tournament: &Tournament, scene: &Scene, table: &Table) -> bool {
    let entered = entrants(tournament, scene).filter(|key| !scene.bots.contains(*key));
    // Somebody who has left before the start does not compete.
    let seated = people(scene, table)
        .filter(|key| !(scene.offline.contains(*key) && tournament.is_excluded(key)));
    let mut players = SortedSet::from_iter(entered.chain(seated));
    // Strangers must not be able to stop the table, or to keep it going.
    players.retain(|key| scene.may_compete(key) && !tournament.banned.contains(*key));
    let offline = players.iter().filter(|key| scene.offline.contains(**key)).count();
    2 * offline > players.len()
}

/// Lists the players with a score, and those on the entry list, who may have had no roll yet.
pub(super) fn entrants<'a>(
    tournament: &'a Tournament,
    scene: &'a Scene,
) -> impl Iterator<Item = &'a PeerId> {
    let is_listed = |key: &&PeerId| tournament.has_entry_list && !tournament.is_excluded(key);
    tournament.scores.keys().chain(scene.members.keys().filter(is_listed))
}

/// Whether people are seated, and none of them is connected.
pub(super) fn is_everybody_offline(scene: &Scene, table: &Table) -> bool {
    people(scene, table).next().is_some()
        && people(scene, table).all(|key| scene.offline.contains(key))
}

/// Pays each seated player who is broke what they lack for this come-out's stake.
pub(super) fn stakes(tournament: &Tournament, scene: &Scene, table: &Table) -> Vec<Action> {
    if table.has_point || table.is_rolling || tournament.next_roll != Some(table.round) {
        return Vec::new();
    }
    let stake = tournament.stake();
    // This bounds the cost of a player who gives the chips away.
    let budget = tournament.chips.saturating_add(tournament.stakes_through(tournament.played + 1));
    let payments = scene.members.iter().filter_map(|(key, member)| {
        let amount =
            stake.saturating_sub(member.chips).min(budget.saturating_sub(member.bought_in));
        let is_broke = amount > 0 && tournament.limit(key) == stake;
        let is_due = is_broke && member.is_player && table.seated(key).is_some();
        if !is_due {
            return None;
        }
        Some(Action::TopUp { player: *key, amount })
    });
    payments.collect()
}

pub(super) fn people<'a>(scene: &'a Scene, table: &'a Table) -> impl Iterator<Item = &'a PeerId> {
    let keys = table.seats.keys().filter(|key| table.seated(key).is_some());
    keys.filter(|key| !scene.bots.contains(*key))
}
