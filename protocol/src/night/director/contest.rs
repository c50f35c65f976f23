//! The decisions that make a night a fair contest: its lobby, its equal chips, and who has bet in
//! time for a place. Like the director's others, they follow from the [`Scene`].

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Action, ChoiceError, Member, Scene, Table};
use crate::collections::{SortedMap, SortedSet};
use crate::identity::PeerId;
use crate::night::{NightPlan, NightResults};

/// The state of one night's contest.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Contest {
    pub(super) lobby: Lobby,
    /// The members who have come, while the night is in the lobby.
    arrivals: SortedSet<PeerId>,
    /// The number of chips to which members are topped up.
    equal_chips: Option<u64>,
    /// The part of those that each member had at first. Giving chips away later earns no more.
    brought: SortedMap<PeerId, u64>,
    /// The players who were seen with stakes up while rolls counted, with the first such round.
    staked: SortedMap<PeerId, u64>,
    /// Whether the host has called the last hand, which ends the count early.
    pub(super) is_cut_short: bool,
    /// Each member's surplus when the table closed. Later transfers do not affect equal chips.
    closing: SortedMap<PeerId, i128>,
    /// The chips that members got between the last night's close and this rematch.
    head_starts: SortedMap<PeerId, u64>,
}

/// The chips that a rematch starts from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Carryover {
    /// The level of equal chips, if the host has chosen them.
    level: Option<u64>,
    /// Each member's chips, without the transfers since the table closed.
    stacks: SortedMap<PeerId, u64>,
}

/// The state of a night's lobby.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Lobby {
    /// The night has none.
    #[default]
    Unused,
    /// The table is paused until the host starts the night.
    Waiting,
    /// The host has started it.
    Over,
}

impl Contest {
    /// Begins a night. The chain shows a lobby, so that no crash can lose it.
    pub(super) fn begin(scene: &Scene, carryover: Option<Carryover>) -> Self {
        let is_paused = scene.table.as_ref().is_some_and(|table| table.is_paused);
        let has_results = scene.members.values().any(|member| member.has_bet);
        let lobby = if is_paused && !has_results { Lobby::Waiting } else { Lobby::Unused };
        let mut contest = Self { lobby, ..Self::default() };
        if let Some(Carryover { level, stacks }) = carryover {
            contest.equal_chips = level;
            for (key, stack) in stacks {
                let now = scene.members.get(&key).map_or(0, brought);
                if now > stack {
                    contest.head_starts.insert(key, now - stack);
                }
                if let Some(level) = level {
                    contest.brought.insert(key, stack.min(level));
                }
            }
        }
        contest
    }

    /// Returns a member's received chips, once they are known.
    pub(super) fn received(&self, key: &PeerId, member: &Member) -> Option<u64> {
        Some(member.received?.saturating_add(self.head_starts.get(key).copied().unwrap_or(0)))
    }

    /// Changes the level of equal chips, before the first roll.
    pub(super) fn set_level(&mut self, level: Option<u64>) {
        if core::mem::replace(&mut self.equal_chips, level) != level {
            self.brought.clear();
        }
    }

    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    pub(super) fn observe(&mut self, scene: &Scene) {
        if self.lobby == Lobby::Waiting {
            if scene.table.as_ref().is_some_and(|table| table.is_paused) {
                self.arrivals.extend(present(scene).map(|(key, _)| *key));
                self.arrivals
                    .retain(|key| scene.members.get(key).is_some_and(|member| member.is_player));
            } else {
                self.lobby = Lobby::Over;
                self.arrivals.clear();
            }
        }
        self.closing.retain(|key, _| scene.table.is_none() && scene.members.contains_key(key));
        if scene.table.is_none() {
            for (key, member) in &scene.members {
                self.closing.entry(*key).or_insert_with(|| member.surplus());
            }
        }
        if let Some(level) = self.equal_chips {
            self.brought.retain(|key, _| scene.members.contains_key(key));
            for (key, member) in &scene.members {
                self.brought.entry(*key).or_insert_with(|| brought(member).min(level));
            }
        }
    }

    /// Fixes the contenders in the first scene after the last counted roll. A bet in that scene may
    /// have been in time, so it counts. A later goal or a restore opens the places again.
    pub(super) fn follow_count(
        &mut self,
        scene: &Scene,
        table: &Table,
        is_over: bool,
        results: &mut NightResults,
    ) {
        if is_over && results.contenders.is_some() {
            return;
        }
        // A bet that comes down before any roll reserves no place.
        self.staked.retain(|key, round| {
            *round < table.round
                && (scene.members.contains_key(key) || table.seats.contains_key(key))
        });
        for (key, _) in table.seats.iter().filter(|(_, seat)| seat.has_bets) {
            self.staked.entry(*key).or_insert(table.round);
        }
        results.contenders =
            is_over.then(|| self.staked.keys().chain(&results.bettors).copied().collect());
    }

    /// Returns the payments for equal chips that are due. The chain records them as buy-ins, so
    /// each is made once, also across a restart or a restore.
    pub(super) fn top_ups(&self, scene: &Scene) -> Vec<Action> {
        let top_ups = present(scene).filter_map(|(key, member)| {
            let owed = self.equal_chips?.saturating_sub(*self.brought.get(key)?);
            let amount = owed.saturating_sub(member.bought_in);
            if amount == 0 {
                return None;
            }
            Some(Action::TopUp { player: *key, amount })
        });
        top_ups.collect()
    }

    /// Returns a plan with only the contest's terms.
    pub(super) fn plan(&self) -> NightPlan {
        NightPlan {
            lobby: self.lobby == Lobby::Waiting,
            arrivals: self.arrivals.clone(),
            equal_chips: self.equal_chips,
            brought: self.brought.clone(),
            ..NightPlan::default()
        }
    }

    /// Plans a rematch after this night has closed with `results`. The level of equal chips is its
    /// players' largest stack, and at least a buy-in. Fails if too little would be left for a bank.
    pub(super) fn carry_over(
        &self,
        scene: &Scene,
        results: &NightResults,
        equal_chips: bool,
    ) -> Result<Carryover, ChoiceError> {
        let players = scene.members.iter().filter(|(_, member)| member.is_player);
        let stacks = players.map(|(key, member)| {
            let moved = self.closing.get(key).map_or(0, |before| member.surplus() - before);
            (*key, u64::try_from(i128::from(member.chips) - moved).unwrap_or(0))
        });
        let stacks: SortedMap<_, _> = stacks.collect();
        let played = || results.closed.iter().flatten().filter_map(|(key, _)| stacks.get(key));
        let level = played().copied().fold(scene.buy_in.max(scene.link_buy_in), u64::max);
        let cost = played().map(|stack| level - stack).fold(0, u64::saturating_add);
        if equal_chips && cost > scene.host_chips / 2 {
            return Err(ChoiceError::TooFewChips { level, cost });
        }
        Ok(Carryover { level: equal_chips.then_some(level), stacks })
    }
}

/// Returns the players who are seated, or have joined or asked for chips tonight.
pub(super) fn present(scene: &Scene) -> impl Iterator<Item = (&PeerId, &Member)> {
    scene.members.iter().filter(move |(key, member)| {
        let is_seated = scene.table.as_ref().is_some_and(|table| table.seats.contains_key(*key));
        member.is_player && (member.takes_part || is_seated)
    })
}

fn brought(member: &Member) -> u64 {
    u64::try_from(member.surplus()).unwrap_or(0)
}
