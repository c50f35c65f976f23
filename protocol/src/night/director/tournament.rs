//! The decisions that keep a tournament going: the seats of players who are offline, the stakes of
//! those who are broke, and the close. Like the director's others, they follow from the [`Scene`].

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Action, Scene, Table};
use crate::night::Tournament;

/// The players whose seats are being freed. That takes a removal and a readmission, and a crash
/// between the two must not bar anybody.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Unseating(BTreeSet<String>);

impl Unseating {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Frees the seats of the players who are offline, if somebody waits for them.
    pub(super) fn follow(
        &mut self,
        tournament: &mut Tournament,
        scene: &Scene,
        table: &Table,
    ) -> Vec<Action> {
        self.0.retain(|key| table.removed.contains(key));
        let mut actions: Vec<_> = self.0.iter().cloned().map(Action::Readmit).collect();
        if !table.is_paused && !table.is_rolling && !is_everybody_offline(scene, table) {
            for key in people(scene, table).filter(|key| scene.offline.contains(*key)) {
                if !table.has_point {
                    tournament.free_seat(table.round, key, table.seats[key].line);
                }
                self.0.insert(key.clone());
                actions.push(Action::Unseat(key.clone()));
            }
        }
        actions
    }
}

/// Whether people are seated, and none of them is connected.
pub(super) fn is_everybody_offline(scene: &Scene, table: &Table) -> bool {
    people(scene, table).next().is_some()
        && people(scene, table).all(|it| scene.offline.contains(it))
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
        is_due.then(|| Action::TopUp { player: key.clone(), amount })
    });
    payments.collect()
}

fn people<'a>(scene: &'a Scene, table: &'a Table) -> impl Iterator<Item = &'a String> {
    let keys = table.seats.keys().filter(|key| table.seated(key).is_some());
    keys.filter(|key| !scene.bots.contains(*key))
}
