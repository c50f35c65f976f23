//! Runs a night: feeds the chain, the chat and the host's requests to the [`Director`], carries out
//! its actions, and stores and announces its state.

mod announcer;
mod notices;
mod pace;
mod scene;
mod scorer;
mod terms;
mod top_up;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::Context as _;
use bitcraps_host::api::night::{NightPlan, Term};
use bitcraps_host::api::{
    CauseCode, Code, GroupRenewal, NightRequest, NightSettings, NightState, OperationRequest,
    PendingNightRequest, RequestError,
};
use bitcraps_protocol::chat::LINES;
use bitcraps_protocol::night::Record;
use bitcraps_protocol::night::director::{
    Action, Director, Input, Lobby, MAX_BOTS, Presence, Scene, Settings,
};
use bitcraps_protocol::time::Time;
use bitcraps_tokio::api_client::Client;
use bitcraps_tokio::data_dir::DataDir;
use bitcraps_tokio::runtime::Running;
use futures_util::{Stream, StreamExt as _};
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, sleep_until};

use self::announcer::Announcer;
pub(super) use self::announcer::say;
use self::pace::Pace;
use self::scene::{Entries, Reading};
use self::terms::refusal;
use self::top_up::TopUpGuard;
use super::bots::Wanted;
use super::received::{Scope, Tracker};
use super::start::{Bans, Rematch, close_unplayed};
use super::{signal, stored};
use crate::cli::bot::humans::Humans;
use crate::cli::exit::{cause, sentence};
use crate::cli::game::standings;
use crate::cli::game::unseat::remove_and_readmit;
use crate::cli::log_target;
use crate::cli::output::aside;
use crate::cli::output::hosting::LOBBY;
use crate::cli::requests::{RETRIES, execute};

/// The delay after a block, so that a burst of blocks takes one step.
const BLOCK_DELAY: Duration = Duration::from_millis(20);
/// The minimum intervals between changed notices. The chat takes one line in two seconds.
const SCORES_INTERVAL: Duration = Duration::from_secs(3);
const OFFLINE_INTERVAL: Duration = Duration::from_secs(6);
const RECEIVED_INTERVAL: Duration = Duration::from_secs(10);
/// How long a tournament's table stays open if the chat does not take the final scores.
const FINAL_NOTICE_TIMEOUT: Duration = Duration::from_secs(6);
/// The time that those get to reach the players, because a closed table has no chat.
const DELIVERY_TIME: Duration = Duration::from_millis(400);

/// The [`Director`] of a running node.
pub(crate) struct Driver<'a> {
    running: &'a Running,
    client: Client,
    humans: Humans,
    rematch: Rematch<'a>,
    director: Director,
    /// The state in the file.
    stored: Director,
    has_storage_failed: bool,
    has_approval_failed: bool,
    table: u32,
    bans: Bans,
    bots: watch::Sender<Wanted>,
    breaks_off: bool,
    plan_announcer: Announcer,
    breaks_announcer: Announcer,
    /// For the lobby, equal chips, the contenders, received chips and who is offline.
    term_announcers: [Announcer; 5],
    scores_announcer: Announcer,
    /// The records that the node has signed last.
    published: Vec<Record>,
    /// The time since which the table has been due to close.
    close_due_at: Option<Instant>,
    presence: Presence,
    /// The origin of the times for `presence`.
    started_at: Instant,
    received: Tracker,
    is_lobby_logged: bool,
    /// Whether the host knows that the tournament goes on without most of its players.
    is_absence_told: bool,
    top_ups: TopUpGuard,
    pace: Pace,
    /// The game on the chain and in the API after the latest step.
    entries: Option<Entries>,
    state: Option<NightState>,
}

impl<'a> Driver<'a> {
    /// Loads the stored state, applies the options of this start, and takes the first step.
    pub(crate) async fn start(
        running: &'a Running,
        client: &Client,
        humans: &Humans,
        rematch: Rematch<'a>,
        options: Settings,
        breaks_off: bool,
    ) -> anyhow::Result<Self> {
        let stored =
            stored::load_recent(&DataDir::new(running.data_dir())).unwrap_or_else(|error| {
                let cause = sentence(&error);
                aside(&format!("warning: {cause}; a goal counts its rolls from now"));
                Director::default()
            });
        let reading = scene::read(running.handle(), BTreeSet::new()).await;
        let mut director = stored.clone();
        let scene = reading.context("the node has stopped")?.scene;
        let Scene { started_ms, members, .. } = scene;
        director.start(options, started_ms);
        let last = stored.results().last().cloned().unwrap_or_default();
        // A night without bets has no scores to lose.
        let has_bets = members.values().any(|member| member.has_bet);
        let is_lost = last.started_ms != started_ms && has_bets;
        if is_lost && options.tournament.is_some() {
            aside(
                "warning: the file `nights` lacks this night, so its tournament starts again, unless \
                 a guest has kept its record",
            );
        }
        let had_lobby = stored.lobby() != Lobby::Unused;
        let mut driver = Self {
            running,
            client: client.with_retries(RETRIES),
            humans: humans.clone(),
            rematch,
            presence: Presence::of(&director, Time::ZERO),
            started_at: Instant::now(),
            director,
            stored,
            has_storage_failed: false,
            has_approval_failed: false,
            table: 0,
            bans: Bans::default(),
            bots: watch::Sender::default(),
            breaks_off,
            plan_announcer: Announcer::new(NightPlan::default().notice()),
            breaks_announcer: Announcer::new(String::new()),
            term_announcers: [
                Announcer::new(String::new()),
                Announcer::new(String::new()),
                Announcer::new(Term::Contenders(None).notice())
                    .after_restart(last.contenders.is_some()),
                Announcer::new(Term::Received(BTreeMap::new()).notice())
                    .throttled(RECEIVED_INTERVAL)
                    .after_restart(!last.received.is_empty()),
                Announcer::new(Term::Offline(BTreeSet::new()).notice())
                    .throttled(OFFLINE_INTERVAL)
                    .after_restart(had_lobby),
            ],
            scores_announcer: Announcer::new(Term::Tournament(None).notice())
                .throttled(SCORES_INTERVAL),
            published: Vec::new(),
            close_due_at: None,
            received: Tracker::default(),
            is_lobby_logged: false,
            is_absence_told: false,
            top_ups: TopUpGuard::default(),
            pace: Pace::new(Instant::now()),
            entries: None,
            state: None,
        };
        if driver.rematch.host.approve || driver.rematch.host.no_approve {
            driver.step(Input::ApprovalChosen).await?;
        }
        let wants_lobby = driver.rematch.host.lobby;
        driver.step(if wants_lobby { Input::LobbyChosen } else { Input::Tick }).await?;
        Ok(driver)
    }

    /// Returns the bots that the night needs.
    pub(crate) fn bots(&self) -> watch::Receiver<Wanted> {
        self.bots.subscribe()
    }

    /// Directs the night until it is dropped.
    pub(crate) async fn run(
        mut self,
        mut requests: impl Stream<Item = PendingNightRequest> + Unpin,
    ) -> std::convert::Infallible {
        let lines = Arc::new(AtomicUsize::new(0));
        let handle = self.running.handle();
        let mut chat = notices::requests(handle, lines.clone());
        let mut blocks = signal::blocks(handle);
        let mut activity = notices::activity(handle);
        // A link may have changed since the first step.
        self.pace.on_activity(Instant::now());
        loop {
            // Other nodes read the notices from the chat, which keeps only its latest lines.
            if lines.load(Ordering::Relaxed) >= LINES / 2 {
                lines.store(0, Ordering::Relaxed);
                self.announcers().for_each(Announcer::request);
            }
            let tick_at = self.pace.deadline();
            let input = tokio::select! {
                Some((table, input)) = chat.recv() => {
                    // A request in another table's chat is not meant for this night.
                    if table.is_none_or(|table| table == self.table) { input } else { Input::Tick }
                }
                Some(PendingNightRequest { request, reply }) = requests.next() => {
                    self.pace.on_activity(Instant::now());
                    // A sender who has given up does not expect the request to take effect.
                    if !reply.is_canceled() {
                        let _ = reply.send(self.serve(request).await);
                    }
                    continue;
                }
                Some(()) = blocks.recv() => {
                    sleep(BLOCK_DELAY).await;
                    Input::Tick
                }
                Some(()) = activity.recv() => {
                    self.pace.on_activity(Instant::now());
                    continue;
                }
                () = sleep_until(tick_at.unwrap_or_else(Instant::now)), if tick_at.is_some() => {
                    Input::Tick
                }
            };
            // These inputs fail only if the node is overloaded, or has stopped.
            if self.step(input).await.is_err() {
                self.pace.on_activity(Instant::now());
            }
            self.pace.on_step(Instant::now());
        }
    }

    async fn serve(&mut self, request: NightRequest) -> Result<(), RequestError> {
        let refuse =
            |cause: CauseCode, message: &str| Err(RequestError::new(Code::Refused, cause, message));
        let input = match request {
            NightRequest::SetGoal { rolls } => Input::GoalChosen(rolls),
            NightRequest::SetRebuys { limit } => Input::RebuysChosen(limit),
            NightRequest::SetBots { count: 1.. } if self.running.listens_on().is_none() => {
                return refuse(CauseCode::NO_BOTS, super::bots::NO_LISTENER);
            }
            NightRequest::SetBots { count } => Input::BotsChosen(count),
            NightRequest::SetTournament { come_outs } => {
                return self.choose_tournament(come_outs).await;
            }
            NightRequest::PlayAgain {} => return self.play_again(false, false).await,
            NightRequest::Rematch { lobby, equal_chips } => {
                return self.play_again(lobby, equal_chips).await;
            }
            NightRequest::Start {} => {
                self.step(Input::StartChosen).await?;
                self.step(Input::Tick).await?;
                if self.director.lobby() == Lobby::Waiting {
                    return refuse(CauseCode::PAUSED, "the table has not resumed: try again");
                }
                return Ok(());
            }
            _ => Input::Tick,
        };
        self.step(input).await
    }

    /// A table's limits are fixed, so a choice that needs them, or ends them, replaces the table.
    async fn choose_tournament(&mut self, come_outs: Option<u32>) -> Result<(), RequestError> {
        let input = Input::TournamentChosen(come_outs);
        let scene = self.read().await.ok_or_else(RequestError::halted)?;
        let has_limits = self.director.tournament().is_some_and(|own| own.is_fair);
        let is_same = come_outs == self.director.come_outs();
        if scene.table.is_none() || is_same || come_outs.is_some() == has_limits {
            return self.step(input).await;
        }
        self.director.clone().handle(&scene, input.clone()).map_err(refusal)?;
        let failed = |error| RequestError::new(Code::Failed, cause(&error), sentence(&error));
        let has_lobby = self.director.lobby() == Lobby::Waiting;
        let _starting = self.running.handle().begin_night();
        close_unplayed(&self.client, self.table).await.map_err(failed)?;
        self.step(input).await?;
        self.play_again(has_lobby, false).await
    }

    async fn play_again(&mut self, lobby: bool, equal_chips: bool) -> Result<(), RequestError> {
        self.step(Input::Tick).await?;
        if !self.director.is_closed() {
            let message = "the table is still open: call the last hand first";
            return Err(RequestError::new(Code::Refused, CauseCode::TABLE_OPEN, message));
        }
        // Stored first, so that a start after a crash completes the rematch with them.
        self.step(Input::RematchChosen { equal_chips }).await?;
        // A tournament's rematch always begins in the lobby, so that nobody misses a stake.
        let is_tournament = self.director.settings().tournament.is_some();
        let lobby = lobby || is_tournament;
        let _starting = self.running.handle().begin_night();
        let started = self.rematch.start(&self.client, &self.bans, lobby, is_tournament).await;
        // A night that has begun takes the choice before it is withdrawn.
        self.step(Input::RematchAttempted).await?;
        started.map_err(|error| RequestError::new(Code::Failed, cause(&error), sentence(&error)))
    }

    async fn step(&mut self, input: Input) -> Result<(), RequestError> {
        let link = self.running.night();
        // The scene does not show who has paused the table, so the director hears that first.
        if link.take_pause(self.table) {
            Box::pin(self.step(Input::HostPaused)).await?;
        }
        self.top_ups.on_pending(self.running.handle().status().waiting_transactions);
        let scene = self.read().await.ok_or_else(RequestError::halted)?;
        // The player who asks has missed the notice that breaks are off.
        if self.breaks_off && matches!(input, Input::BreakRequested(_)) {
            self.breaks_announcer.request();
        }
        let actions = self.director.handle(&scene, input).map_err(refusal)?;
        // Before the actions, so that a pause always has its reason, also after a crash.
        self.store().await;
        scorer::publish(self.running.handle(), &self.director, &mut self.published);
        let state = self.state(&scene);
        if self.state.as_ref() != Some(&state) {
            self.state = Some(state.clone());
            link.publish(state.clone());
            self.note_change();
        }
        match (std::mem::replace(&mut self.is_lobby_logged, state.plan.lobby), state.plan.lobby) {
            (false, true) => {
                tracing::info!(
                    target: log_target::DIRECTOR,
                    "the night is {LOBBY}: `bitcraps game start`"
                )
            }
            (true, false) => {
                tracing::info!(target: log_target::DIRECTOR, "the night has left the lobby")
            }
            (false, false) | (true, true) => {}
        }
        self.warn_of_absence(&scene);
        self.humans.set_tournament(state.plan.tournament.clone());
        let has_equal_chips = state.plan.equal_chips.is_some();
        let count = self.director.settings().bots;
        let wanted = Wanted { count, table: self.table, buy_in: scene.buy_in, has_equal_chips };
        self.bots.send_if_modified(|bots| std::mem::replace(bots, wanted) != wanted);
        self.announce(&scene, &state).await;
        // If the close is called off, a later one gets the full time for its final notices.
        if !actions.contains(&Action::Close) {
            self.close_due_at = None;
        }
        let is_waiting = self.is_waiting(&state.plan) || !actions.is_empty();
        for action in actions {
            self.perform(action).await;
        }
        if is_waiting {
            self.pace.on_activity(Instant::now());
        }
        Ok(())
    }

    fn note_change(&mut self) {
        self.pace.on_activity(Instant::now());
        self.running.handle().note_game_change();
    }

    /// Whether a later step may have work although no event announces it.
    fn is_waiting(&mut self, plan: &NightPlan) -> bool {
        let notices = self.announcers().map(Announcer::take_waiting).filter(|waits| *waits).count();
        let counts_down = plan.hold.is_some()
            || plan.next_break.as_ref().is_some_and(|next| !next.players.is_empty());
        let has_heartbeats = plan.tournament.is_some()
            && !self.director.is_closed()
            && scene::has_pages(self.running.handle());
        notices > 0 || counts_down || has_heartbeats || self.has_storage_failed
    }

    fn warn_of_absence(&mut self, scene: &Scene) {
        let is_absent = self.director.plays_without_majority(scene);
        if is_absent && !self.is_absence_told {
            aside(
                "warning: over half of the players are offline, and miss their stakes. To wait for \
                 them, type: pause",
            );
        }
        self.is_absence_told = is_absent;
    }

    /// Returns the state for the API. `scene` is that of the latest step.
    fn state(&self, scene: &Scene) -> NightState {
        let (chosen, plan) = (self.director.settings(), self.director.plan(scene));
        let mut settings = NightSettings::default();
        settings.rolls = chosen.rolls;
        settings.rebuys = chosen.rebuys;
        settings.bots = chosen.bots;
        settings.tournament = chosen.tournament;
        let tonight = self.director.tournament().filter(|_| scene.table.is_some());
        settings.is_fair = tonight.map_or(chosen.tournament.is_some(), |own| own.is_fair);
        settings.max_bots = MAX_BOTS;
        settings.in_lobby = plan.lobby;
        let mut results = self.director.results().rev().cloned();
        NightState {
            settings,
            plan,
            results: results.next().unwrap_or_default(),
            previous: results.next(),
            season_bettors: self.director.season_bettors().clone(),
            bots: self.director.bots().clone(),
        }
    }

    async fn read(&mut self) -> Option<Scene> {
        let handle = self.running.handle();
        let Reading { mut scene, table, bans, entries } =
            scene::read(handle, self.humans.bots()).await?;
        if self.entries.as_ref() != Some(&entries) {
            self.entries = Some(entries);
            self.note_change();
        }
        self.table = table;
        scene.breaks_off = self.breaks_off;
        let in_tournament = scene.table.is_some() && self.director.tournament().is_some();
        let linked = scene::linked(handle, in_tournament);
        scene.offline =
            self.presence.update(&scene, &linked, Time::ZERO + self.started_at.elapsed());
        let mut is_behind =
            !scorer::recover(handle, &self.client, &mut self.director, &scene).await;
        is_behind |= !scorer::catch_up(&self.client, &mut self.director, &scene).await;
        let host = self.running.address().peer.to_string();
        let players = scene.members.iter().filter(|(key, _)| **key != host);
        let surpluses = players.map(|(key, member)| (key.clone(), member.surplus())).collect();
        let scope = Scope { host, table, started_ms: scene.started_ms };
        // Only an open table has bans. The last ones are kept for a rematch.
        if let Some(bans) = bans {
            self.bans = bans;
            is_behind |= self.received.follow(&self.client, scope, surpluses);
        } else if !self.director.is_closed() {
            self.received.finish(&self.client, scope, surpluses).await;
            // A win and a loss between two steps leave no trace in the standings.
            let even =
                scene.members.iter().filter(|(_, member)| member.takes_part && !member.has_bet);
            let even = even.map(|(key, _)| key.clone()).collect();
            for key in
                standings::bettors(&self.client, table, scene.started_ms..u64::MAX, even).await
            {
                scene.members.entry(key).and_modify(|member| member.has_bet = true);
            }
        }
        for (key, member) in &mut scene.members {
            member.received = self.received.received(key);
        }
        if is_behind {
            self.pace.on_activity(Instant::now());
        }
        Some(scene)
    }

    async fn store(&mut self) {
        if self.director == self.stored {
            return;
        }
        let data_dir = DataDir::new(self.running.data_dir());
        let mut director = self.director.clone();
        let written =
            spawn_blocking(move || stored::store(&data_dir, &mut director).map(|()| director));
        match written.await.expect("writing does not panic") {
            Ok(director) => {
                self.director.clone_from(&director);
                self.stored = director;
                self.has_storage_failed = false;
            }
            // Every step tries again, so only the first failure in a row is reported.
            Err(error) if !std::mem::replace(&mut self.has_storage_failed, true) => {
                let error = sentence(&error);
                aside(&format!("warning: {error}; a restart would lose the night's goal"));
            }
            Err(_) => {}
        }
    }

    /// Most pages can ask for the plan, so they get a notice again only during a pause.
    async fn announce(&mut self, scene: &Scene, state: &NightState) {
        let Some(table) = &scene.table else {
            self.announcers().for_each(Announcer::reset);
            return;
        };
        let seats = table.seats.iter();
        let audience =
            seats.filter(|(key, seat)| table.is_paused || self.director.is_program(key, seat));
        let audience = audience.map(|(key, seat)| (key.clone(), seat.is_page.is_some())).collect();
        let handle = self.running.handle();
        let NightState { plan, results, .. } = state;
        if self.plan_announcer.announce(handle, self.table, &plan.notice(), &audience).await {
            // A page that has only this notice would offer a break.
            self.breaks_announcer.request();
        }
        if let Some(notice) = self.director.breaks_notice(scene) {
            self.breaks_announcer.announce(handle, self.table, notice, &audience).await;
        }
        let post = async |announcer: &mut Announcer, term: Term| {
            announcer.announce(handle, self.table, &term.notice(), &audience).await
        };
        let [lobby, equal_chips, contenders, received, offline] = &mut self.term_announcers;
        if post(&mut self.scores_announcer, Term::Tournament(plan.tournament.clone())).await {
            // The two notices share a tag, and older programs read only the latest.
            contenders.displace();
        }
        let has_lobby = self.director.lobby() != Lobby::Unused;
        // A node that has missed the start would take a later pause for the lobby.
        let may_seem_lobby = table.is_paused || plan.first_round == Some(table.round);
        if has_lobby && (may_seem_lobby || lobby.is_displaced()) {
            post(lobby, Term::Lobby(plan.lobby)).await;
        }
        if let (Some(chips), None) = (plan.equal_chips, &plan.tournament) {
            post(equal_chips, Term::EqualChips(chips)).await;
        }
        post(contenders, Term::Contenders(results.contenders.clone())).await;
        post(received, Term::Received(results.received.clone())).await;
        if has_lobby && post(offline, Term::Offline(plan.offline.clone())).await {
            lobby.displace();
            post(lobby, Term::Lobby(plan.lobby)).await;
        }
    }

    async fn require_approval(&mut self, is_needed: bool) {
        let mut renewal = GroupRenewal::default();
        renewal.needs_approval = Some(is_needed);
        match self.client.renew_group(&renewal).await {
            Ok(_) if is_needed => aside("From now on, new players need your approval."),
            Ok(_) => aside("New players no longer need your approval."),
            // The next step tries again.
            Err(error) if !std::mem::replace(&mut self.has_approval_failed, true) => {
                aside(&format!("warning: cannot change whether the link needs approval: {error}"));
            }
            Err(_) => {}
        }
    }

    /// Pauses and resumes the table, without waiting between the two.
    async fn restart_betting(&mut self) -> anyhow::Result<()> {
        let (table, link) = (self.table, self.running.night());
        // The host has paused the table since the scene was read.
        if link.take_pause(table) {
            return Ok(Box::pin(self.step(Input::HostPaused)).await?);
        }
        tracing::info!(
            target: log_target::DIRECTOR,
            "restarting the betting time for a player's first stake"
        );
        let paused = self.client.submit(OperationRequest::Pause { table }, false).await;
        // This one was not the host's. A later one is, and stays for the next step.
        link.take_pause(table);
        paused?;
        execute(&self.client, OperationRequest::Resume { table }).await.map(drop)
    }

    fn announcers(&mut self) -> impl Iterator<Item = &mut Announcer> {
        self.term_announcers.iter_mut().chain([
            &mut self.plan_announcer,
            &mut self.breaks_announcer,
            &mut self.scores_announcer,
        ])
    }

    async fn perform(&mut self, action: Action) {
        let is_top_up = matches!(action, Action::TopUp { .. });
        // An earlier top-up may still be pending, and this one would pay it twice.
        if is_top_up && self.top_ups.is_blocked() {
            return;
        }
        let table = self.table;
        let is_pause = action == Action::Pause;
        let operation = match action {
            Action::CallLastHand => OperationRequest::LastHand { table },
            Action::CancelLastHand => OperationRequest::CancelLastHand { table },
            Action::Pause => OperationRequest::Pause { table },
            Action::Resume => OperationRequest::Resume { table },
            Action::RestartBetting => {
                if let Err(error) = self.restart_betting().await {
                    tracing::debug!(
                        target: log_target::DIRECTOR,
                        %error,
                        "the betting time was not restarted"
                    );
                }
                return;
            }
            Action::DeclineRebuy(player) => OperationRequest::Decline { player },
            Action::TopUp { player, amount } => OperationRequest::Grant { player, amount },
            Action::Unseat(player) => {
                tracing::info!(
                    target: log_target::DIRECTOR,
                    %player,
                    "freeing the seat of a player who is offline"
                );
                if let Err(error) = remove_and_readmit(&self.client, table, &player).await {
                    tracing::debug!(target: log_target::DIRECTOR, %error, "the seat was not freed");
                }
                return;
            }
            Action::Readmit(player) => OperationRequest::Readmit { table, player },
            Action::RequireApproval(is_needed) => return self.require_approval(is_needed).await,
            Action::Close => {
                let scores = Term::Tournament(self.director.tournament().cloned()).notice();
                let waited = self.close_due_at.get_or_insert_with(Instant::now).elapsed();
                let [_, _, contenders, ..] = &self.term_announcers;
                let is_told =
                    self.scores_announcer.has_posted(&scores) && !contenders.is_displaced();
                // A closed table has no chat, so the final scores go first.
                if !is_told && waited < FINAL_NOTICE_TIMEOUT {
                    return;
                }
                sleep(DELIVERY_TIME).await;
                OperationRequest::CloseTable { table }
            }
            other => unreachable!("the director and its driver are released together: {other:?}"),
        };
        // The state may have changed since the scene. The next step decides again.
        if let Err(error) = execute(&self.client, operation).await {
            tracing::debug!(
                target: log_target::DIRECTOR,
                %error,
                "an action of the host's program was rejected"
            );
            if is_top_up && self.top_ups.on_error(&error) {
                let cause = sentence(&error);
                aside(&format!("warning: a player lacks equal chips until you can pay: {cause}"));
            }
        }
        if is_pause {
            // This one was not the host's.
            self.running.night().take_pause(table);
        }
    }
}
