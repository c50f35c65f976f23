//! The director's handling of an [`Input`]: the host's choices, and the players' requests.

use super::{
    Action, ChoiceError, Director, Input, Lobby, MAX_BOTS, MAX_REBUYS, MAX_ROLLS, Scene, Table,
    Tonight,
};
use crate::night::{HoldKind, Tournament, has_fair_limits};

impl Director {
    pub(super) fn apply(
        &mut self,
        scene: &Scene,
        input: Input,
    ) -> Result<Option<Action>, ChoiceError> {
        let table = scene.table.as_ref();
        match input {
            Input::Tick => {}
            Input::BreakRequested(player) => {
                if !scene.breaks_off
                    && table.is_some_and(|table| self.may_have_break(table, &player))
                {
                    self.begin_break(scene, player);
                }
            }
            Input::PlayRequested(player) => {
                let is_tournament = self.tournament().is_some();
                let tonight = &mut self.tonight;
                if let Some(hold) = &tonight.hold
                    && table.is_some_and(|table| table.seated(&player).is_some())
                    // One guest must not play a tournament while the others are offline.
                    && (hold.kind == HoldKind::Break || !is_tournament)
                {
                    tonight.is_hold_over = true;
                    if hold.kind == HoldKind::Rest {
                        tonight.is_rest_waived = true;
                        tonight.plays_on = Some(player);
                    }
                }
            }
            Input::RematchRequested(player) => {
                let has_played = self.tournament().is_some_and(|own| {
                    own.scores.contains_key(&player) && !own.banned.contains(&player)
                });
                if table.is_none() && has_played {
                    self.tonight.rematch.insert(player);
                }
            }
            Input::GoalChosen(Some(_)) | Input::RebuysChosen(Some(_))
                if self.is_tournament_chosen(table) =>
            {
                return Err(ChoiceError::InTournament);
            }
            Input::TournamentChosen(come_outs) => {
                self.check_tournament(scene, come_outs)?;
                if self.needs_other_table(scene, come_outs) {
                    return Err(ChoiceError::OtherTable);
                }
                self.settings.tournament = come_outs;
            }
            Input::SkipChosen(player) => self.choose_skip(table, player)?,
            Input::BanChosen(player) => {
                table.ok_or(ChoiceError::TableClosed)?;
                self.tonight.departures.ban(player);
            }
            Input::ApprovalChosen => self.approval.leave_to_host(),
            Input::GoalChosen(rolls) => {
                check("the goal", rolls, 1, MAX_ROLLS)?;
                let first_round = self.tonight.first_round;
                let played = table.map_or(0, |table| table.round.saturating_sub(first_round));
                if rolls.is_some_and(|rolls| u64::from(rolls) <= played) {
                    return Err(ChoiceError::GoalPassed { played });
                }
                self.settings.rolls = rolls;
            }
            Input::RebuysChosen(limit) => {
                check("the limit on re-buys", limit, 0, MAX_REBUYS)?;
                self.settings.rebuys = limit;
            }
            Input::BotsChosen(count) => {
                check("the number of bots", Some(count.into()), 0, MAX_BOTS.into())?;
                self.settings.bots = count;
            }
            Input::LobbyChosen => return Ok(table.and_then(|table| self.open_lobby(table))),
            Input::StartChosen => return self.leave_lobby(table),
            Input::RematchChosen { equal_chips } => {
                let Tonight { contest, results, .. } = &self.tonight;
                // A tournament has equal chips of its own.
                let equal_chips = equal_chips && self.settings.tournament.is_none();
                self.carryover = Some(contest.carry_over(scene, results, equal_chips)?);
            }
            Input::RematchAttempted => self.carryover = None,
        }
        Ok(None)
    }

    /// Notes that the host pauses the table, which the chain does not show during a hold.
    pub(crate) fn note_host_pause(&mut self, now_ms: u64) {
        self.tonight.hold = None;
        self.tonight.first_stakes.yield_pause(now_ms);
        self.tonight.departures.yield_pause();
    }

    /// Whether a choice would begin or end a tournament at the open table, whose limits are fixed.
    pub(in crate::night) fn needs_other_table(
        &self,
        scene: &Scene,
        come_outs: Option<u32>,
    ) -> bool {
        let Some(table) = scene.table.as_ref().filter(|_| come_outs != self.come_outs()) else {
            return false;
        };
        come_outs.is_none() || !self.is_tournament_table(scene, table)
    }

    /// Whether the night's table has a tournament's limits, and has had no other night.
    pub(super) fn is_tournament_table(&self, scene: &Scene, table: &Table) -> bool {
        let is_own = self.previous.as_ref().is_none_or(|earlier| earlier.table != scene.table_id);
        is_own && has_fair_limits(&table.rules, scene.starting_score())
    }

    /// Checks a choice of the kind of night, whichever table it needs.
    pub(in crate::night) fn check_tournament(
        &self,
        scene: &Scene,
        come_outs: Option<u32>,
    ) -> Result<(), ChoiceError> {
        let table = scene.table.as_ref();
        check("the number of come-outs in a round", come_outs, 1, Tournament::MAX_COME_OUTS)?;
        // The first roll fixes the kind of night, but repeating the same choice is no error.
        let has_begun = |table: &Table| table.round != self.tonight.first_round || table.is_rolling;
        if table.is_some_and(has_begun) && self.come_outs() != come_outs {
            return Err(ChoiceError::NightHasBegun);
        }
        Ok(())
    }

    /// Whether the night is a tournament or, once its table has closed, whether the next one is.
    const fn is_tournament_chosen(&self, table: Option<&Table>) -> bool {
        match table {
            Some(_) => self.tournament().is_some(),
            None => self.settings.tournament.is_some(),
        }
    }

    /// Gives a night a lobby, unless it has had one or a roll.
    pub(super) fn open_lobby(&mut self, table: &Table) -> Option<Action> {
        if self.lobby() != Lobby::Unused || table.round != self.tonight.first_round {
            return None;
        }
        Some(self.wait_for_start())
    }

    pub(super) fn wait_for_start(&mut self) -> Action {
        self.tonight.contest.lobby = Lobby::Waiting;
        self.tonight.hold = None;
        Action::Pause
    }

    fn leave_lobby(&self, table: Option<&Table>) -> Result<Option<Action>, ChoiceError> {
        let table = table.ok_or(ChoiceError::TableClosed)?;
        // A restore can undo the start, or leave a tournament waiting for it again.
        let may_wait = table.round == self.tonight.first_round || self.tournament().is_some();
        let is_waiting = self.lobby() == Lobby::Waiting || may_wait && self.tonight.hold.is_none();
        if table.is_paused && !is_waiting {
            return Err(ChoiceError::NotInLobby);
        }
        Ok(table.is_paused.then_some(Action::Resume))
    }
}

fn check(what: &'static str, value: Option<u32>, min: u32, max: u32) -> Result<(), ChoiceError> {
    if value.is_none_or(|value| (min..=max).contains(&value)) {
        return Ok(());
    }
    Err(ChoiceError::OutOfRange { what, min, max })
}
