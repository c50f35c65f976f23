//! The night as the host shows and signs it.

use alloc::vec::Vec;

use super::contest::present;
use super::{Director, Scene};
use crate::collections::SortedSet;
use crate::identity::PeerId;
use crate::night::{NightPlan, NightView, RebuyLimit};

/// The number of nights whose wins count. Drivers keep at least so many results in the state.
const COUNTED_NIGHTS: usize = 100;

impl Director {
    /// Returns the latest night. `scene` is that of the latest step.
    pub(crate) fn view(&self, scene: &Scene) -> NightView {
        let is_hidden =
            |key: &&PeerId| scene.members.get(*key).is_some_and(|own| !own.has_season_net);
        NightView {
            plan: self.plan(scene),
            results: self.tonight.results.clone(),
            bots: self
                .bots
                .iter()
                .filter(|key| scene.members.contains_key(*key))
                .copied()
                .collect(),
            season_bettors: self.season_bettors.iter().filter(is_hidden).copied().collect(),
            lead_ms: scene.lead_ms,
        }
    }

    pub(super) fn plan(&self, scene: &Scene) -> NightPlan {
        let mut plan = self.terms(scene);
        let is_member = |key: &PeerId| scene.members.contains_key(key);
        let finished = self.results().rev().take(COUNTED_NIGHTS).filter_map(|night| {
            // Nobody wins against nobody.
            let scores = night.tournament.as_ref().filter(|own| own.scores.len() > 1)?;
            // The scores of a table that has just closed may lack its last rolls.
            let has_ended_early = night.closed.is_some() && scores.has_ended && scores.played > 0;
            (scores.is_over() || has_ended_early).then_some(scores)
        });
        for (age, scores) in finished.enumerate() {
            for key in scores.leaders().into_iter().filter(is_member) {
                if age == 0 {
                    plan.holders.insert(key);
                }
                *plan.wins.entry(key).or_default() += 1;
            }
        }
        plan.rematch = self.tonight.rematch.iter().copied().filter(is_member).collect();
        plan.colours.clone_from(&self.tonight.colours);
        plan.leaving.clone_from(&self.tonight.departures.bans);
        plan
    }

    /// Returns the part of the plan that rules tonight's play.
    pub(super) fn terms(&self, scene: &Scene) -> NightPlan {
        let mut plan = self.tonight.contest.plan();
        let first_buy_in = plan.equal_chips.unwrap_or(scene.link_buy_in);
        plan.first_round = Some(self.tonight.first_round);
        plan.goal = if scene.table.is_some() { self.goal() } else { None };
        plan.tournament = self.tournament().cloned();
        plan.offline.clone_from(&scene.offline);
        let rebuys = if self.tournament().is_some() { Some(0) } else { self.settings.rebuys };
        plan.rebuys = rebuys.map(|limit| RebuyLimit::new(limit, scene.buy_in, first_buy_in));
        plan.hold = self.tonight.hold.clone();
        plan.next_break =
            if scene.table.is_some() { Some(self.tonight.next_break.clone()) } else { None };
        plan.breaks_off = scene.breaks_off;
        plan
    }

    /// Gives each player who has come a free colour: that of the night before, or else the lowest.
    pub(super) fn assign_colours(&mut self, scene: &Scene) {
        let earlier = self.previous.as_ref().and_then(|recording| recording.view.as_ref());
        let colours = &mut self.tonight.colours;
        let new = Vec::from_iter(present(scene).filter(|(key, _)| !colours.contains_key(*key)));
        for (key, _) in new {
            let taken = SortedSet::from_iter(colours.values().copied());
            let last = earlier.and_then(|view| view.plan.colours.get(key).copied());
            let free = last.into_iter().chain(0..=u8::MAX).find(|colour| !taken.contains(colour));
            colours.extend(free.map(|colour| (*key, colour)));
        }
    }
}
