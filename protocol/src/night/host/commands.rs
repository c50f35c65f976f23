//! The host's commands. Each is a series of the director's steps, and is answered once a scene shows
//! its effect.

use alloc::collections::VecDeque;

use super::{Command, NextNight, NightHost, Outcome, Step, Task};
use crate::chain::{Operation, TableAction};
use crate::night::director::{Action, ChoiceError, Input, Lobby, Scene};

/// The most steps in which the director can act on one command.
const MAX_STEPS: u8 = 4;

/// A command that is being carried out.
#[derive(Clone, Debug)]
pub(super) struct Running {
    id: u64,
    command: Command,
    phases: VecDeque<Phase>,
    /// Whether the driver could not begin the next night.
    pub(super) has_failed: bool,
}

#[derive(Clone, Copy, Debug)]
enum Phase {
    /// Gives the director an input.
    Direct(Input),
    /// Takes steps until the director has no action, but at most this many.
    Settle(u8),
    /// Waits for a table that has had no roll to close.
    Close(u8),
    /// Has the driver begin the next night.
    Begin { lobby: bool },
}

impl NightHost {
    /// Judges an operation that the host is about to submit.
    pub(super) fn review(
        &mut self,
        scene: &Scene,
        operation: &Operation,
    ) -> Result<(), ChoiceError> {
        let (Operation::Manage { table: id, action }, Some(table)) = (operation, &scene.table)
        else {
            return Ok(());
        };
        match action {
            _ if id.0 != scene.table_id => {}
            TableAction::Pause { paused: true } => {
                self.director.note_host_pause(scene.now_ms);
                self.actions.retain(|own| !matches!(own, Action::Resume | Action::RestartBetting));
            }
            TableAction::Remove { player } if self.director.protects_stake(table, player) => {
                return Err(ChoiceError::StakeIsUp);
            }
            TableAction::Remove { player } | TableAction::Readmit { player } => {
                self.director.leave_seat_to_host(player);
            }
            TableAction::Pause { .. } | TableAction::Mute { .. } | TableAction::LastHand { .. } => {
            }
        }
        Ok(())
    }

    /// Plans a command, or refuses it.
    pub(super) fn begin_command(&mut self, scene: &Scene, id: u64, command: Command) {
        match self.phases(scene, &command) {
            Ok(phases) => self.running = Some(Running { id, command, phases, has_failed: false }),
            Err(error) => self.steps.push_back(Step::Reply(id, Err(error))),
        }
    }

    /// Takes the next step of the running command.
    pub(super) fn continue_command(&mut self, scene: &Scene, mut running: Running) {
        let result = match running.phases.pop_front() {
            None => {
                let outcome = self.outcome(scene, &running);
                return self.steps.push_back(Step::Reply(running.id, outcome));
            }
            Some(Phase::Direct(input)) => self.direct(scene, input),
            Some(Phase::Settle(left)) => self.direct(scene, Input::Tick).inspect(|()| {
                if left > 1 && !self.actions.is_empty() {
                    running.phases.push_front(Phase::Settle(left - 1));
                }
            }),
            Some(Phase::Close(_)) if scene.table.is_none() => Ok(()),
            Some(Phase::Close(0)) => Err(ChoiceError::TableOpen),
            Some(Phase::Close(left)) => {
                running.phases.push_front(Phase::Close(left - 1));
                self.actions.push_back(Action::Close);
                Ok(())
            }
            Some(Phase::Begin { lobby }) => {
                let is_tournament = self.director.settings().tournament.is_some();
                // A tournament always begins in the lobby, so that nobody misses a stake.
                let has_lobby = lobby || is_tournament || self.has_lobby;
                let next = NextNight { has_lobby, is_tournament, ..self.next_night.clone() };
                self.begin(Task::BeginNight, Step::BeginNight(next));
                Ok(())
            }
        };
        match result {
            Ok(()) => self.running = Some(running),
            Err(error) => self.steps.push_back(Step::Reply(running.id, Err(error))),
        }
    }

    fn phases(&self, scene: &Scene, command: &Command) -> Result<VecDeque<Phase>, ChoiceError> {
        let settled = |input| [Phase::Direct(input), Phase::Settle(MAX_STEPS)].into();
        // The choice is stored first, so that a start after a crash completes the rematch with it.
        let again = |lobby, equal_chips| {
            let [chosen, attempted] =
                [Input::RematchChosen { equal_chips }, Input::RematchAttempted];
            [Phase::Direct(chosen), Phase::Begin { lobby }, Phase::Direct(attempted)]
        };
        Ok(match *command {
            Command::SetGoal(rolls) => settled(Input::GoalChosen(rolls)),
            Command::SetRebuys(limit) => settled(Input::RebuysChosen(limit)),
            Command::SetBots(count) => settled(Input::BotsChosen(count)),
            Command::SetTournament(come_outs)
                if self.director.needs_other_table(scene, come_outs) =>
            {
                self.director.check_tournament(scene, come_outs)?;
                let first =
                    [Phase::Close(MAX_STEPS), Phase::Direct(Input::TournamentChosen(come_outs))];
                let lobby = self.director.lobby() == Lobby::Waiting;
                first.into_iter().chain(again(lobby, false)).collect()
            }
            Command::SetTournament(come_outs) => settled(Input::TournamentChosen(come_outs)),
            Command::Start => settled(Input::StartChosen),
            Command::Again { .. } if scene.table.is_some() => return Err(ChoiceError::TableOpen),
            Command::Again { lobby, equal_chips } => again(lobby, equal_chips).into(),
            Command::Skip(player) => settled(Input::SkipChosen(player)),
            Command::Remove(player) => settled(Input::BanChosen(player)),
            Command::Operate(_) | Command::Stop => unreachable!("they are answered at once"),
        })
    }

    fn outcome(&self, scene: &Scene, running: &Running) -> Result<Outcome, ChoiceError> {
        let Some(table) = &scene.table else {
            return if running.has_failed { Err(ChoiceError::Failed) } else { Ok(Outcome::Done) };
        };
        match &running.command {
            _ if running.has_failed => Err(ChoiceError::Failed),
            Command::Start if self.director.lobby() == Lobby::Waiting => {
                Err(ChoiceError::NotResumed)
            }
            Command::Skip(player) | Command::Remove(player)
                if self.director.protects_stake(table, player)
                    && !table.removed.contains(player) =>
            {
                Ok(Outcome::AfterRoll)
            }
            // A table unseats nobody during a roll, and one may have begun meanwhile.
            Command::Skip(player) if table.shooter == Some(*player) => Err(ChoiceError::Rolling),
            Command::Remove(player) if self.director.is_leaving(player) => Ok(Outcome::AfterRoll),
            _ => Ok(Outcome::Done),
        }
    }
}
