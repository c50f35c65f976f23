//! The host's side of a night, as one pure machine (`docs/nights.md`, The machines).
//!
//! It scores the rolls, asks the [`Director`] what is due, and has that stored, signed and submitted,
//! in this order. Only one step that takes time is under way, so every decision follows from a scene
//! that shows the effects of the last.

mod commands;
mod io;
mod received;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use self::commands::Running;
pub use self::io::{
    Command, Fetched, Finished, Input, Link, News, NextNight, Outcome, Request, Setup, Shown,
    Sight, Step, touches_night,
};
use self::received::Incomes;
pub use self::received::{Income, Movement, MovementKind};
use super::director::{self, Action, ChoiceError, Director, Linked, Lobby, Presence, Scene};
use super::{Audit, Record};
use crate::chain::game::GameOperation;
use crate::chain::{Operation, TableAction, TableId};
use crate::craps::{Chips, Round};
use crate::identity::{Address, ProofOfWork};
use crate::time::Time;

/// The interval between steps while something is in progress.
const TICK_INTERVAL: Duration = Duration::from_secs(1);
/// The time after the last activity for which ticks continue. It outlasts the time that a player gets
/// to come back.
const QUIET_AFTER: Duration = Duration::from_secs(12);
/// The delay before a roll whose block the node lacks is requested again.
const LACK_INTERVAL: Duration = Duration::from_secs(10);
/// The most requests of players that wait. Later ones are dropped.
const MAX_REQUESTS: usize = 64;

/// The host's program, from its start to its stop.
#[derive(Clone, Debug)]
pub struct NightHost {
    director: Director,
    /// The state in the driver's file; `None` if a write has failed.
    stored: Option<Director>,
    published: Vec<Record>,
    shown: Option<Shown>,
    has_lobby: bool,
    breaks_off: bool,
    presence: Presence,
    incomes: Incomes,
    /// The bans of the last open table, which the next night keeps.
    next_night: NextNight,
    /// The director's inputs and the host's commands that wait.
    inputs: VecDeque<director::Input>,
    commands: VecDeque<(u64, Command)>,
    running: Option<Running>,
    /// The actions of the latest step that have not begun.
    actions: VecDeque<Action>,
    task: Option<Task>,
    /// The check of a record that a guest has returned.
    recovery: Option<Audit>,
    /// The time before which no roll is requested.
    fetch_at: Time,
    /// Whether a top-up may be pending, so that another could pay twice.
    is_payment_unsure: bool,
    /// The warnings that are not repeated while their cause lasts.
    warnings: Vec<News>,
    is_due: bool,
    is_stopped: bool,
    stepped_at: Time,
    active_at: Time,
    steps: VecDeque<Step>,
}

/// The step whose answer the machine awaits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Task {
    Fetch(TableId, u64),
    Act(Action),
    BeginNight,
}

impl NightHost {
    /// Starts the program. Its first step follows the first input.
    pub fn new(setup: Setup, now: Time, sight: &Sight) -> Self {
        let Setup { stored, options, has_lobby, breaks_off, has_chosen_approval } = setup;
        let (mut director, scene) = (stored.clone(), &sight.scene);
        director.start(options, scene.started_ms);
        let is_known =
            stored.results().next_back().is_some_and(|own| own.started_ms == scene.started_ms);
        // A night without bets has no scores to lose.
        let is_lost = !is_known && scene.members.values().any(|member| member.has_bet);
        let warning = (is_lost && options.tournament.is_some()).then_some(News::StateLost);
        let inputs = [
            has_chosen_approval.then_some(director::Input::ApprovalChosen),
            has_lobby.then_some(director::Input::LobbyChosen),
        ];
        Self {
            presence: Presence::of(&director, now),
            director,
            stored: Some(stored),
            published: Vec::new(),
            shown: None,
            has_lobby,
            breaks_off,
            incomes: Incomes::default(),
            next_night: NextNight::default(),
            inputs: inputs.into_iter().flatten().collect(),
            commands: VecDeque::new(),
            running: None,
            actions: VecDeque::new(),
            task: None,
            recovery: None,
            fetch_at: now,
            is_payment_unsure: false,
            warnings: Vec::new(),
            is_due: true,
            is_stopped: false,
            stepped_at: now,
            active_at: now,
            steps: warning.map(Step::Tell).into_iter().collect(),
        }
    }

    /// Handles an event. Call [`poll`](Self::poll) afterwards, until it returns `None`.
    pub fn handle(&mut self, now: Time, sight: &Sight, input: Input) {
        if self.is_stopped {
            return;
        }
        if !matches!(input, Input::Tick | Input::Stored(_)) {
            self.active_at = now;
        }
        let mut scene = self.scene(now, sight);
        match input {
            Input::Tick | Input::Changed => self.is_due = true,
            Input::Request(request) => self.queue(&scene, request),
            Input::Command(id, Command::Operate(operation)) => {
                let result = self.review(&scene, &operation).map(|()| Outcome::Done);
                self.store();
                // The next step must not precede the operation.
                return self.steps.push_back(Step::Reply(id, result));
            }
            Input::Command(id, Command::Stop) => {
                self.director.note_stop(scene.block_ms);
                self.store_and_sign(&scene);
                self.is_stopped = true;
                return self.steps.push_back(Step::Reply(id, Ok(Outcome::Done)));
            }
            Input::Command(id, command) => self.commands.push_back((id, command)),
            Input::Stored(None) => return self.stored = None,
            Input::Stored(Some(archived)) => {
                let states = self.stored.iter_mut().chain([&mut self.director]);
                return states.for_each(|state| state.drop_results(archived));
            }
            Input::Roll(fetched) => self.on_roll(now, &scene, fetched),
            Input::Ledgers(ledgers) => {
                self.incomes.add(&scene, &ledgers);
                self.is_due = true;
            }
            Input::Finished(finished) => self.on_finished(finished),
        }
        self.is_payment_unsure &= sight.has_pending;
        self.advance(now, sight, &mut scene);
    }

    /// Returns the next task for the driver.
    pub fn poll(&mut self) -> Option<Step> {
        self.steps.pop_front()
    }

    /// Returns the time at which [`Input::Tick`] is due; `None` while only an event can cause work.
    pub fn deadline(&self) -> Option<Time> {
        let is_active = !self.is_stopped && self.stepped_at < self.active_at + QUIET_AFTER;
        (is_active && self.is_idle()).then(|| self.stepped_at + TICK_INTERVAL)
    }

    /// Whether the machine awaits no answer that holds it up.
    pub const fn is_idle(&self) -> bool {
        self.task.is_none()
    }

    /// Adds the links and the options to the chain's view.
    fn scene(&mut self, now: Time, sight: &Sight) -> Scene {
        let mut scene = Scene { breaks_off: self.breaks_off, ..sight.scene.clone() };
        for (key, seat) in scene.table.iter_mut().flat_map(|table| &mut table.seats) {
            seat.is_page = sight.links.get(key).map(|link| link.is_page);
        }
        // Pages send heartbeats only in a tournament.
        let has_heartbeats = scene.table.is_some() && self.director.tournament().is_some();
        let links = sight.links.iter();
        let ages = links.map(|(key, link)| (*key, link.heartbeat_age.filter(|_| has_heartbeats)));
        scene.offline = self.presence.update(&scene, &Linked::from_iter(ages), now);
        // A heartbeat can stop without an event.
        if has_heartbeats && sight.links.values().any(|link| link.is_page) {
            self.active_at = now;
        }
        scene
    }

    fn queue(&mut self, scene: &Scene, request: Request) {
        let (input, limit) = match request {
            Request::Break(_, table) | Request::Back(_, table) if table.0 != scene.table_id => {
                return;
            }
            Request::Break(player, _) => (director::Input::BreakRequested(player), MAX_REQUESTS),
            Request::Back(player, _) => (director::Input::PlayRequested(player), MAX_REQUESTS),
            // Any peer can send this, so half of the queue stays free for the table.
            Request::Rematch(player) => {
                (director::Input::RematchRequested(player), MAX_REQUESTS / 2)
            }
        };
        if self.inputs.len() < limit {
            self.inputs.push_back(input);
        }
    }

    /// Works until it must wait for an answer, or nothing is due.
    fn advance(&mut self, now: Time, sight: &Sight, scene: &mut Scene) {
        while self.is_idle() {
            if let Some(action) = self.actions.pop_front() {
                self.act(scene, action);
                continue;
            }
            let has_work =
                self.running.is_some() || !self.commands.is_empty() || !self.inputs.is_empty();
            if !has_work && !self.is_due {
                return;
            }
            self.stepped_at = now;
            if let Some((table, round)) = self.wanted_roll(now, sight, scene) {
                return self.begin(Task::Fetch(table, round), Step::FetchRoll(table, Round(round)));
            }
            // The night's figures become final with the next step.
            let is_closing = scene.table.is_none() && !self.director.is_closed();
            self.steps.extend(self.incomes.request(now, scene, is_closing));
            if is_closing && !self.incomes.is_final() {
                return;
            }
            self.incomes.complete(scene);
            if let Some(running) = self.running.take() {
                self.continue_command(scene, running);
            } else if let Some(input) = self.inputs.pop_front() {
                // Only a choice of the host can be refused.
                let _ = self.direct(scene, input);
            } else if self.is_due {
                let _ = self.direct(scene, director::Input::Tick);
            } else if let Some((id, command)) = self.commands.pop_front() {
                self.begin_command(scene, id, command);
            }
            if self.is_waiting(now, scene) {
                self.active_at = now;
            }
        }
    }

    /// Whether a later step may have work although no event announces it.
    fn is_waiting(&self, now: Time, scene: &Scene) -> bool {
        let counts_down = self.shown.as_ref().is_some_and(|Shown { view, .. }| {
            view.plan.hold.is_some()
                || view.plan.next_break.iter().any(|next| !next.players.is_empty())
        });
        counts_down
            || !self.actions.is_empty()
            || self.stored.is_none()
            || now < self.fetch_at
            || self.incomes.is_behind(scene)
    }

    /// Returns the next roll to fetch: for a record that a guest has returned, or else to score it.
    fn wanted_roll(&mut self, now: Time, sight: &Sight, scene: &Scene) -> Option<(TableId, u64)> {
        let may_fetch = now >= self.fetch_at;
        let mut parts = sight.records.iter().flat_map(super::Dossier::parts);
        loop {
            if let Some(audit) = &mut self.recovery {
                let Record { table, next_roll, .. } = *audit.dossier().latest();
                audit.set_round(scene.round_of(table.0));
                match audit.wanted_roll().filter(|round| *round < next_roll) {
                    Some(round) if may_fetch => return Some((table, round)),
                    Some(_) => self.recovery = None,
                    None => self.recover(scene),
                }
            }
            let Some(single) = parts.next() else { break };
            if self.director.hear(scene, single.latest()) {
                self.recovery = Some(Audit::new(single, scene.round_of(scene.table_id)));
            }
        }
        self.director.wanted_roll(scene).filter(|_| may_fetch)
    }

    fn recover(&mut self, scene: &Scene) {
        let recovery = self.recovery.take();
        let is_tonight =
            |audit: &Audit| audit.dossier().night().started.as_millis() == scene.started_ms;
        let Some(audit) = recovery.filter(is_tonight) else { return };
        let before = self.director.tournament().map(|own| own.terms(0));
        let rulings = self.director.tournament().map(super::Tournament::rulings);
        self.director.recover_from(scene, &audit);
        let now = self.director.tournament();
        if (now.map(|own| own.terms(0)), now.map(super::Tournament::rulings)) != (before, rulings) {
            self.steps.push_back(Step::Tell(News::Recovered));
        }
    }

    fn on_roll(&mut self, now: Time, scene: &Scene, fetched: Fetched) {
        let Some(Task::Fetch(table, round)) = self.task.take() else { return };
        self.is_due = true;
        match (fetched, &mut self.recovery) {
            (Fetched::Busy, _) => self.fetch_at = now + TICK_INTERVAL / 10,
            (Fetched::Found(roll, _), Some(audit)) => audit.add_roll(*roll),
            (Fetched::Missing, Some(_)) => self.recover(scene),
            // The scene may have changed since the request.
            (_, None) if self.director.wanted_roll(scene) != Some((table, round)) => {}
            (Fetched::Found(roll, anchor), None) => self.director.add_roll(scene, &roll, anchor),
            (Fetched::Missing, None) => {
                if self.director.note_missing_roll(scene) {
                    self.fetch_at = now + LACK_INTERVAL;
                    self.warn(News::LacksRoll(round), true);
                }
            }
        }
    }

    fn on_finished(&mut self, finished: Finished) {
        match self.task.take() {
            Some(Task::Act(Action::TopUp { .. })) => {
                self.is_payment_unsure |= finished == Finished::Unknown;
                self.warn(News::TopUpRefused, finished == Finished::Refused);
            }
            Some(Task::BeginNight) => {
                if let Some(running) = &mut self.running {
                    running.has_failed = finished != Finished::Done;
                }
            }
            Some(Task::Act(_) | Task::Fetch(..)) | None => {}
        }
        // An action that was refused is repeated at the next tick, and not at once.
        self.is_due |= finished == Finished::Done;
    }

    /// Takes one step of the director.
    fn direct(&mut self, scene: &Scene, input: director::Input) -> Result<(), ChoiceError> {
        let was_in_lobby = self.shown.as_ref().is_some_and(|shown| shown.view.plan.lobby);
        let result = self.director.handle(scene, input);
        self.is_due = result.is_err();
        // Before the actions, so that a pause always has its reason, also after a crash.
        self.store_and_sign(scene);
        let view = self.director.view(scene);
        if let Some(table) = &scene.table {
            self.next_night.removed = table.removed.union(&view.plan.leaving).copied().collect();
            self.next_night.muted.clone_from(&table.muted);
        }
        let is_in_lobby = self.director.lobby() == Lobby::Waiting;
        if is_in_lobby != was_in_lobby {
            self.steps.push_back(Step::Tell(News::Lobby(is_in_lobby)));
            let is_empty = scene.table.as_ref().is_some_and(|table| table.seats.is_empty());
            self.steps.extend((is_empty && was_in_lobby).then_some(Step::Tell(News::EmptyStart)));
        }
        self.warn(News::MostOffline, self.director.plays_without_majority(scene));
        let (settings, is_open) = (self.director.settings(), scene.table.is_some());
        let (table, buy_in) = (TableId(scene.table_id), scene.buy_in);
        let shown = Shown { view, settings, is_open, table, buy_in };
        if self.shown.as_ref() != Some(&shown) {
            self.steps.push_back(Step::Show(Box::new(shown.clone())));
            (self.shown, self.active_at) = (Some(shown), self.stepped_at);
        }
        self.actions.extend(result?);
        Ok(())
    }

    fn store(&mut self) {
        if self.stored.as_ref() != Some(&self.director) {
            self.stored = Some(self.director.clone());
            self.steps.push_back(Step::Store(Box::new(self.director.clone())));
        }
    }

    /// A record is signed only after its revision is stored, so that no crash can reuse the number.
    fn store_and_sign(&mut self, scene: &Scene) {
        self.store();
        let records = Vec::from_iter(self.director.records(scene.host));
        let before = mem::replace(&mut self.published, records.clone());
        let new = records.into_iter().filter(|record| !before.contains(record));
        self.steps.extend(new.map(|record| Step::Publish(Box::new(record))));
    }

    /// Tells the host once, until the warning no longer `holds`.
    fn warn(&mut self, news: News, holds: bool) {
        if !holds {
            self.warnings.retain(|told| *told != news);
        } else if !self.warnings.contains(&news) {
            self.warnings.push(news);
            self.steps.push_back(Step::Tell(news));
        }
    }

    fn begin(&mut self, task: Task, step: Step) {
        self.task = Some(task);
        self.steps.push_back(step);
    }

    fn act(&mut self, scene: &Scene, action: Action) {
        let table = TableId(scene.table_id);
        let manage = |action| Operation::Manage { table, action };
        let pause = |paused| manage(TableAction::Pause { paused });
        let operations = match action {
            Action::CallLastHand => vec![manage(TableAction::LastHand { called: true })],
            Action::CancelLastHand => vec![manage(TableAction::LastHand { called: false })],
            Action::Pause => vec![pause(true)],
            Action::Resume => vec![pause(false)],
            Action::RestartBetting => {
                self.steps.push_back(Step::Tell(News::RestartingBetting));
                vec![pause(true), pause(false)]
            }
            Action::DeclineRebuy(player) => vec![GameOperation::Decline { player }.into()],
            Action::TopUp { .. } if self.is_payment_unsure => return,
            Action::TopUp { player, amount } => {
                // Only a new account needs its proof of work.
                let player = Address { peer: player, proof: ProofOfWork(0) };
                vec![GameOperation::Grant { player, amount: Chips(amount) }.into()]
            }
            // The player has bet while earlier actions were under way.
            Action::Unseat(player) | Action::Ban(player)
                if !scene.offline.contains(&player)
                    && scene
                        .table
                        .as_ref()
                        .is_some_and(|own| self.director.protects_stake(own, &player)) =>
            {
                return;
            }
            Action::Unseat(player) => {
                self.steps.push_back(Step::Tell(News::FreeingSeat(player)));
                [TableAction::Remove { player }, TableAction::Readmit { player }].map(manage).into()
            }
            Action::Readmit(player) => vec![manage(TableAction::Readmit { player })],
            Action::Ban(player) => vec![manage(TableAction::Remove { player })],
            Action::Close => vec![Operation::CloseTable { table }],
            Action::RequireApproval(needs_approval) => {
                return self.begin(Task::Act(action), Step::RenewLink { needs_approval });
            }
        };
        self.begin(Task::Act(action), Step::Submit(operations));
    }
}
