//! Runs a night: feeds the chain, the chat and the host's commands to a [`NightHost`], and executes
//! its steps.

mod node;
mod words;

use std::cell::RefCell;
use std::time::Duration;

use anyhow::Context as _;
use bitcraps_api::group::GroupRenewal;
use bitcraps_api::{CauseCode, Code, RequestError};
use bitcraps_host::api::PendingCommand;
use bitcraps_host::runtime::records::NightStart;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::night::NightHost;
use bitcraps_protocol::night::director::{ChoiceError, Director};
use bitcraps_protocol::night::host::{
    Command, Finished, Input, NextNight, Outcome, Setup, Shown, Step,
};
use bitcraps_protocol::time::Time;
use bitcraps_store::data_dir::DataDir;
use bitcraps_tokio::api_client::Client;
use bitcraps_tokio_node::runtime::Running;
use futures_channel::oneshot;
use futures_util::future::LocalBoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, Stream, StreamExt as _};
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, sleep_until};

use self::node::Entries;
use super::bots::{NO_LISTENER, Wanted};
use super::start::{Rematch, night_options};
use super::{received, signal, stored};
use crate::cli::bot::humans::Humans;
use crate::cli::exit::{cause, sentence};
use crate::cli::output::aside;
use crate::cli::requests::RETRIES;

/// The delay after a block, so that a burst of blocks takes one step.
const BLOCK_DELAY: Duration = Duration::from_millis(20);
/// The time after which the outcome of the program's own operations counts as unknown.
const SUBMIT_TIMEOUT: Duration = Duration::from_secs(60);
/// The delay before the program reads a node again that was overloaded.
const READ_DELAY: Duration = Duration::from_millis(200);

/// The machine of this start, once the night is ready. It outlasts its driver, for [`stop`].
pub(crate) type Machine = RefCell<Option<NightHost>>;

/// The executor of a running node's [`NightHost`].
pub(crate) struct Driver<'a> {
    running: &'a Running,
    machine: &'a Machine,
    client: Client,
    humans: Humans,
    rematch: Rematch<'a>,
    /// The origin of the machine's time.
    started_at: Instant,
    /// The steps that are under way.
    tasks: FuturesUnordered<LocalBoxFuture<'a, Done>>,
    replies: SortedMap<u64, oneshot::Sender<Result<Outcome, RequestError>>>,
    /// The number of the latest command, and of the one that is being carried out.
    last_command: u64,
    running_command: Option<u64>,
    /// Held while a command may begin a night, whose backup must wait for its terms.
    starting: Option<NightStart>,
    /// The reason why the next night has not begun.
    failure: Option<RequestError>,
    has_storage_failed: bool,
    has_approval_failed: bool,
    bots: watch::Sender<Wanted>,
    /// The game on the chain at the latest input.
    entries: Entries,
}

/// The end of a step that takes time.
enum Done {
    Answered(Input),
    LinkRenewed(bool, anyhow::Result<()>),
    NightBegun(anyhow::Result<()>),
}

impl<'a> Driver<'a> {
    /// Loads the stored state, applies the options of this start, and takes the first step.
    pub(crate) async fn start(
        running: &'a Running,
        machine: &'a Machine,
        client: &Client,
        humans: &Humans,
        rematch: Rematch<'a>,
        breaks_off: bool,
    ) -> anyhow::Result<Self> {
        let stored =
            stored::load_recent(&DataDir::new(running.data_dir())).unwrap_or_else(|error| {
                let cause = sentence(&error);
                aside(&format!("warning: {cause}; a goal counts its rolls from now"));
                Director::default()
            });
        let host = rematch.host;
        let (has_lobby, has_chosen_approval) = (host.lobby, host.approve || host.no_approve);
        let setup = Setup {
            stored,
            options: night_options(host),
            has_lobby,
            breaks_off,
            has_chosen_approval,
        };
        let (sight, entries) = node::read(running).await.context("the node has stopped")?;
        machine.replace(Some(NightHost::new(setup, Time::ZERO, &sight)));
        let mut driver = Self {
            running,
            machine,
            client: client.with_retries(RETRIES),
            humans: humans.clone(),
            rematch,
            started_at: Instant::now(),
            tasks: FuturesUnordered::new(),
            replies: SortedMap::new(),
            last_command: 0,
            running_command: None,
            starting: None,
            failure: None,
            has_storage_failed: false,
            has_approval_failed: false,
            bots: watch::Sender::default(),
            entries,
        };
        driver.handle(Input::Changed).await;
        while (!driver.with(|machine| machine.is_idle()) || !running.service().night().is_shown())
            && let Some(done) = driver.tasks.next().await
        {
            let input = driver.finish(done);
            driver.handle(input).await;
        }
        Ok(driver)
    }

    /// Returns the bots that the night needs.
    pub(crate) fn bots(&self) -> watch::Receiver<Wanted> {
        self.bots.subscribe()
    }

    /// Directs the night until it is dropped.
    pub(crate) async fn run(
        mut self,
        mut commands: impl Stream<Item = PendingCommand> + Unpin,
    ) -> std::convert::Infallible {
        let handle = self.running.handle();
        let mut announcements = self.running.service().night().announcements();
        let mut requests = node::requests(handle);
        let mut blocks = signal::blocks(handle);
        let mut links = node::link_changes(handle);
        // A link may have changed since the first step.
        self.handle(Input::Changed).await;
        loop {
            let deadline = self.with(|machine| machine.deadline());
            let tick_at = self.started_at + deadline.unwrap_or(Time::ZERO).since(Time::ZERO);
            let input = tokio::select! {
                Some(done) = self.tasks.next() => Some(self.finish(done)),
                Some(request) = requests.recv() => Some(Input::Request(request)),
                Some(pending) = announcements.next() => self.accept(pending),
                Some(pending) = commands.next(), if self.running_command.is_none() => {
                    let input = self.accept(pending);
                    self.running_command = input.is_some().then_some(self.last_command);
                    input
                }
                Some(()) = blocks.recv() => {
                    sleep(BLOCK_DELAY).await;
                    Some(Input::Tick)
                }
                Some(()) = links.recv() => Some(Input::Changed),
                () = sleep_until(tick_at), if deadline.is_some() => Some(Input::Tick),
                // The node has stopped, which ends the command.
                else => std::future::pending().await,
            };
            if let Some(input) = input {
                self.handle(input).await;
            }
        }
    }

    fn with<T>(&self, call: impl FnOnce(&mut NightHost) -> T) -> T {
        call(self.machine.borrow_mut().as_mut().expect("the driver has started it"))
    }

    fn accept(&mut self, PendingCommand { command, reply }: PendingCommand) -> Option<Input> {
        if matches!(command, Command::SetBots(1..)) && self.running.listens_on().is_none() {
            let _ =
                reply.send(Err(RequestError::new(Code::Refused, CauseCode::NO_BOTS, NO_LISTENER)));
            return None;
        }
        // A sender who has given up does not expect the command to take effect.
        if reply.is_canceled() {
            return None;
        }
        if matches!(command, Command::Again { .. } | Command::SetTournament(_)) {
            self.starting = Some(self.running.handle().begin_night());
        }
        self.last_command += 1;
        self.replies.insert(self.last_command, reply);
        Some(Input::Command(self.last_command, command))
    }

    async fn handle(&mut self, mut input: Input) {
        let (mut sight, entries) = loop {
            match node::read(self.running).await {
                Some(reading) => break reading,
                None => sleep(READ_DELAY).await,
            }
        };
        if self.entries != entries {
            self.entries = entries;
            self.running.handle().note_game_change();
            if matches!(input, Input::Tick) {
                input = Input::Changed;
            }
        }
        sight.scene.bots = self.humans.bots().iter().filter_map(|key| key.parse().ok()).collect();
        let now = Time::ZERO + self.started_at.elapsed();
        self.with(|machine| machine.handle(now, &sight, input));
        while let Some(step) = self.with(NightHost::poll) {
            if let Some(answer) = self.execute(step).await {
                self.with(|machine| machine.handle(now, &sight, answer));
            }
        }
    }

    /// Executes a step, or begins it. Returns the answer if there is one already.
    async fn execute(&mut self, step: Step) -> Option<Input> {
        let (running, client) = (self.running, self.client.clone());
        let task = match step {
            Step::Store(director) => {
                let result = store(running, *director).await;
                // Every step tries again, so only the first failure in a row is reported.
                if let (Err(error), false) = (&result, self.has_storage_failed) {
                    aside(&format!(
                        "warning: {}; a restart would lose the night's goal",
                        sentence(error)
                    ));
                }
                self.has_storage_failed = result.is_err();
                return Some(Input::Stored(result.ok()));
            }
            Step::Publish(record) => {
                running.handle().publish_night_record(*record);
                return None;
            }
            Step::Show(shown) => {
                self.show(*shown);
                return None;
            }
            Step::Tell(news) => {
                words::tell(news);
                return None;
            }
            Step::Reply(id, result) => {
                self.reply(id, result);
                return None;
            }
            Step::FetchRoll(table, round) => running
                .service()
                .night_roll(table, round)
                .map(Input::Roll)
                .map(Done::Answered)
                .boxed_local(),
            Step::ReadLedgers(since_ms, players) => {
                let ledgers = received::ledgers(client, since_ms, players);
                ledgers.map(Input::Ledgers).map(Done::Answered).boxed_local()
            }
            Step::Submit(operations) => {
                let finished =
                    running.service().submit_for_night(operations, sleep(SUBMIT_TIMEOUT));
                finished.map(Input::Finished).map(Done::Answered).boxed_local()
            }
            Step::RenewLink { needs_approval } => renew_link(client, needs_approval).boxed_local(),
            Step::BeginNight(next) => begin_night(client, self.rematch.clone(), next).boxed_local(),
        };
        self.tasks.push(task);
        None
    }

    fn finish(&mut self, done: Done) -> Input {
        let result = match done {
            Done::Answered(input) => return input,
            Done::LinkRenewed(needs_approval, result) => {
                match &result {
                    Ok(()) if needs_approval => {
                        aside("From now on, new players need your approval.")
                    }
                    Ok(()) => aside("New players no longer need your approval."),
                    // The next step tries again.
                    Err(error) if !std::mem::replace(&mut self.has_approval_failed, true) => {
                        aside(&format!(
                            "warning: cannot change whether the link needs approval: {error}"
                        ));
                    }
                    Err(_) => {}
                }
                result
            }
            Done::NightBegun(result) => {
                let failed = |error| RequestError::new(Code::Failed, cause(error), sentence(error));
                self.failure = result.as_ref().err().map(failed);
                result
            }
        };
        Input::Finished(if result.is_ok() { Finished::Done } else { Finished::Refused })
    }

    fn reply(&mut self, id: u64, result: Result<Outcome, ChoiceError>) {
        let is_running = self.running_command.take_if(|running| *running == id).is_some();
        self.starting.take_if(|_| is_running);
        let failure = self.failure.take_if(|_| is_running);
        if let Some(reply) = self.replies.remove(&id) {
            let _ = reply
                .send(result.map_err(|error| failure.unwrap_or_else(|| words::refusal(error))));
        }
    }

    fn show(&self, shown: Shown) {
        let plan = &shown.view.plan;
        self.humans.set_tournament(plan.tournament.clone());
        let (count, has_equal_chips) = (shown.settings.bots, plan.equal_chips.is_some());
        let wanted = Wanted { count, table: shown.table.0, buy_in: shown.buy_in, has_equal_chips };
        self.bots.send_if_modified(|bots| std::mem::replace(bots, wanted) != wanted);
        self.running.service().night().show(shown);
        self.running.handle().note_game_change();
    }
}

/// Signs that the program stops. Returns whether there was a night to say so in.
pub(super) async fn stop(running: &Running, machine: &Machine) -> bool {
    let (Some(mut machine), Some((sight, _))) = (machine.take(), node::read(running).await) else {
        return false;
    };
    machine.handle(Time::ZERO, &sight, Input::Command(0, Command::Stop));
    while let Some(step) = machine.poll() {
        match step {
            // The next start is told of a disk that fails.
            Step::Store(director) => drop(store(running, *director).await),
            Step::Publish(record) => running.handle().publish_night_record(*record),
            _ => {}
        }
    }
    true
}

/// Returns the number of results that have moved to the file of earlier nights.
async fn store(running: &Running, director: Director) -> anyhow::Result<usize> {
    let data_dir = DataDir::new(running.data_dir());
    spawn_blocking(move || stored::store(&data_dir, director))
        .await
        .expect("writing does not panic")
}

async fn renew_link(client: Client, needs_approval: bool) -> Done {
    let mut renewal = GroupRenewal::default();
    renewal.needs_approval = Some(needs_approval);
    Done::LinkRenewed(
        needs_approval,
        client.renew_group(&renewal).await.map(drop).map_err(Into::into),
    )
}

async fn begin_night(client: Client, rematch: Rematch<'_>, next: NextNight) -> Done {
    Done::NightBegun(rematch.start(&client, &next).await)
}
